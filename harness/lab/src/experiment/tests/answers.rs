//! The conclusions of experiments, and the marks of conditions that had no effect.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use super::*;
use crate::result::CellResult;
use crate::runner::{self, Control};
use crate::threshold::Threshold;

static NEVER_STOP: AtomicBool = AtomicBool::new(false);

static CONTROL: Control = Control {
    jobs: 1,
    stop: &NEVER_STOP,
    progress: &|_| {},
};

fn run_cells(experiment: &Experiment) -> Vec<CellResult> {
    let cells = experiment.cells.iter();
    cells
        .map(|cell| {
            runner::run_cell(cell, Seed(1), 50, CONTROL)
                .unwrap()
                .unwrap()
        })
        .collect()
}

fn run(defaults: &str) -> Vec<CellResult> {
    run_cells(&parse(&format!("[defaults]\n{defaults}")).unwrap())
}

/// Returns the label columns of the table, with one string per row.
fn rows(results: &[CellResult]) -> Vec<String> {
    let table = table::brief(results, &[]);
    table.rows.iter().map(|row| row.join(" | ")).collect()
}

#[test]
fn row_says_that_its_strategy_ignored_the_topology() {
    let results = run("nodes = 9\ntopology = 'line'\nuntil = 'reached-all'\n\
         strategy = ['sample', 'sample:among=others', 'hub', 'bloom', 'flood']");
    assert_eq!(
        rows(&results),
        [
            "sample:among=neighbors | line",
            "sample:among=others | line (no effect)",
            "hub | line (no effect)",
            "bloom | line (no effect)",
            "flood | line",
        ]
    );
    assert_eq!(results[0].strategy, "sample:among=neighbors");

    let mut csv = Vec::new();
    table::metrics_csv(&results[2..3], &mut csv).unwrap();
    assert!(
        String::from_utf8(csv)
            .unwrap()
            .contains(",topology,reached-all,")
    );
}

#[test]
fn conclusion_and_notes_state_what_the_rows_leave_out() {
    let results = run("nodes = 5\ntopology = 'line'\nstrategy = ['hub', 'sample:back=yes']");
    let sentence = conclusion::of_cells(&results).unwrap();
    assert!(
        sentence.starts_with("`hub` (which ignores the topology) sent"),
        "{sentence}"
    );

    let results = run("nodes = [4, 5]\nstrategy = 'sample:share=63%'");
    assert_eq!(
        table::notes(&results, &[], &[]),
        ["Each row: 50 trials, complete graph, strategy sample:share=63%."]
    );

    let results = run_cells(&with_restart("0s", "strategy = 'flood'"));
    let notes = table::notes(&results, &[], &[]);
    assert!(notes[0].contains(", faults faults.toml"), "{notes:?}");

    let results = run("nodes = 5\ntopology = 'star'\nstrategy = 'hub'\nimmune-hubs = '20%'");
    assert_eq!(rows(&results), ["hub | star (only picks hubs)"]);
}

#[test]
fn other_conditions_without_effect_are_marked() {
    for (conditions, expected) in [
        ("immune = ['1%', '20%']", ["1% (no effect)", "20%"]),
        ("immune-hubs = ['1%', '0%']", ["1% (no effect)", "0%"]),
        (
            "every = '1s'\nbroadcasts = [1, 2]",
            ["1 | 1s (no effect)", "2 | 1s"],
        ),
        (
            "clocks = ['synchronized', 'unsynchronized']",
            ["synchronized (no effect)", "unsynchronized"],
        ),
    ] {
        let results = run(&format!("nodes = 5\nstrategy = 'flood'\n{conditions}"));
        assert_eq!(rows(&results), expected);
    }

    let with_rounds = run("nodes = 5\nstrategy = 'sample-rounds'\nclocks = 'synchronized'");
    assert_eq!(with_rounds[0].ineffective, []);
}

#[test]
fn schedule_that_overrides_the_latency_is_marked() {
    let directory = tempfile::tempdir().unwrap();
    let parse_with = |schedule: &str, conditions: &str| {
        std::fs::write(directory.path().join("faults.toml"), schedule).unwrap();
        let text = format!("[defaults]\nstrategy = 'flood'\nfaults = 'faults.toml'\n{conditions}");
        Experiment::parse(directory.path().join("test.toml"), &text, &Registry::new())
    };

    let slow = parse_with("[network]\nlatency = '5ms'", "latency = ['1ms', '9ms']").unwrap();
    assert_eq!(
        rows(&run_cells(&slow)),
        ["1ms (no effect)", "9ms (no effect)"]
    );

    let clock = "[[fault]]\nkind = 'clock'\ntargets = 'one'\nat = '0s'\nahead = '1s'";
    let error = parse_with(clock, "").unwrap_err();
    assert!(error.message().contains("does not model"), "{error}");
}

#[test]
fn variable_that_no_strategy_uses_is_an_error() {
    let error = parse("defaults = { strategy = 'sample', vary = { fanout = [2, 3] } }");
    assert_eq!(error.unwrap_err().message(), "no strategy uses `{fanout}`");
}

#[test]
fn parameters_of_a_single_strategy_are_labels() {
    let results =
        run("nodes = 5\nloss = [0, '5%']\nstrategy = ['rumor:k=1,loss=coin', 'rumor:k=1']");
    assert_eq!(table::brief(&results, &[]).headers, ["loss", "rumor.loss"]);
    assert_eq!(rows(&results), ["0 | coin", "0 | ", "5% | coin", "5% | "]);
}

#[test]
fn conclusion_recommends_only_among_equals() {
    let strategies = "strategy = ['sample:fanout=1', 'sample:fanout=9', 'flood']";
    let sentence = conclusion::of_cells(&run(&format!("nodes = 10\n{strategies}"))).unwrap();
    assert!(
        sentence.starts_with("`flood` sent the fewest messages"),
        "{sentence}"
    );

    // Flooding is cheaper here only because its cluster is smaller.
    let unequal = "[[cells]]\nstrategy = 'flood'\nnodes = 3\n[[cells]]\nstrategy = 'g-set'";
    let sentence = conclusion::of_cells(&run_cells(&parse(unequal).unwrap())).unwrap();
    assert!(
        sentence.starts_with("All nodes were reached in 100% of"),
        "{sentence}"
    );
}

#[test]
fn origin_is_random_unless_the_row_names_it() {
    let two_hops = "nodes = 7\ntopology = 'tree2'\nstrategy = 'hop-limit:hops=2'";
    let reached_all = |results: &[CellResult]| {
        let reaching = results[0].measurements.reaching(crate::Milestone::P100);
        reaching.successes
    };

    let from_anywhere = run(two_hops);
    assert!(reached_all(&from_anywhere) < 25);
    assert_eq!(table::brief(&from_anywhere, &[]).headers, ["strategy"]);

    let from_root = run(&format!("{two_hops}\norigin = 'n0'"));
    assert_eq!(reached_all(&from_root), 50);
    assert!(rows(&from_root)[0].starts_with("n0 | "));

    let (_, found) = search(
        "fanout",
        "strategy = 'sample:fanout={fanout}', origin = 'n1'",
    );
    assert!(table::thresholds(&found).rows[0].contains(&"n1".to_owned()));
}

#[test]
fn counts_that_were_cut_off_are_marked_and_not_ranked() {
    for (end, key) in [
        ("until = 'reached-all'", "when all nodes had the values"),
        ("idle = '300ms'", "`idle`"),
        ("horizon = '1s'", "when all nodes had the values"),
        ("horizon = '1s'\nuntil = 'quiescent'", "time limit"),
    ] {
        // Scuttlebutt never stops, but has sent less than flooding when these trials end.
        let results = run(&format!(
            "nodes = 40\nstrategy = ['flood', 'scuttlebutt']\n{end}"
        ));
        let sentence = conclusion::of_cells(&results).unwrap();
        assert!(!sentence.contains("`scuttlebutt` sent"), "{sentence}");

        let table = table::brief(&results, &[Metric::MessagesPerNode]);
        assert!(table.rows[1][1].starts_with('≥'), "{table:?}");
        let notes = table::notes(&results, &[Metric::MessagesPerNode], &[]);
        assert!(notes[1].contains(key), "{end}");

        // A table without counts has no lower bounds to explain.
        let notes = table::notes(&results, &[Metric::Coverage], &[]);
        assert!(!notes.concat().contains('≥'), "{end}");
    }

    // A count that was cut off can still be too high.
    let results =
        run("nodes = 3\nstrategy = ['flood', 'scuttlebutt']\nhorizon = '5s'\nuntil = 'quiescent'");
    let sentence = conclusion::of_cells(&results).unwrap();
    assert!(
        sentence.starts_with("`flood` sent the fewest"),
        "{sentence}"
    );
}

#[test]
fn horizon_is_blamed_only_for_the_trials_that_it_cut_off() {
    let results = run("strategy = 'flood'\ntopology = 'line'\nnodes = [3, 30]\nhorizon = '5ms'");
    let sentence = conclusion::of_cells(&results).unwrap();
    assert!(sentence.contains("cut off 50 of 100 trials"), "{sentence}");

    let metrics = table::shown_metrics(&[Metric::Hops], &results);
    let table = table::brief(&results, &metrics);
    assert_eq!([&table.rows[0][2], &table.rows[1][2]], ["0%", "100%"]);
}

#[test]
fn horizon_is_not_blamed_for_a_value_that_has_died_out() {
    for conditions in [
        "strategy = 'views:picks=1,links=directed,redraw=200ms'",
        // These nodes answer links with all their values for a while, which reach no new node.
        "strategy = 'views:picks=1,redraw=200ms'\nlatency = '100ms'\nnodes = 10",
    ] {
        let results = run(&format!("{conditions}\nhorizon = '4s'"));
        assert!(results[0].measurements.cut_off.horizon > 0, "{conditions}");
        assert_eq!(results[0].measurements.timed_out, 0, "{conditions}");
    }

    // The wait begins when the partition ends. By its second half, the value has died out.
    let partition = "kind = 'partition'\ntargets = 'n0'\nat = '2s'\nfor = '1s'";
    let rest = "strategy = 'views:picks=1,links=directed,redraw=200ms'\nhorizon = '4s'\n\
                broadcasts = 2\nevery = '2.5s'";
    let results = run_cells(&with_fault(partition, rest));
    assert_eq!(results[0].measurements.timed_out, 0);
}

#[test]
fn horizon_is_blamed_if_it_comes_before_the_last_broadcast() {
    let results = run("strategy = 'flood'\nhorizon = '5s'\nbroadcasts = 2\nevery = '9s'");
    assert_eq!(results[0].measurements.timed_out, 50);
}

#[test]
fn silence_counts_only_after_the_faults_that_end() {
    let rest = "strategy = 'bloom'\nidle = '1s'\nhorizon = '9s'";
    for fault in [
        "kind = 'partition'\ntargets = 'n0'\nfor = '3s'",
        "kind = 'restart'\ntargets = 'n0'\nat = '3s'\nwipe = true",
    ] {
        let results = run_cells(&with_unchecked_fault(fault, rest));
        assert_eq!(value(&results[0], Metric::ValuesReachedAll), 1.0, "{fault}");
    }

    let results = run_cells(&with_fault("kind = 'partition'\ntargets = 'n0'", rest));
    assert_eq!(results[0].measurements.cut_off.idle, 50);
}

#[test]
fn recurring_faults_end_with_the_last_broadcast() {
    let rest = "strategy = 'flood'\nstart = '1s'\nbroadcasts = 11\nevery = '1s'";
    for (schedule, last_end) in [
        ("[random]\nkinds = ['kill']", 11),
        ("[random]\nkinds = ['loss']\nuntil = '30s'", 30),
        (
            "[[fault]]\nkind = 'loss'\nprobability = '9%'\nfor = '1s'\nevery = '3s'",
            10,
        ),
    ] {
        let cell = &with_schedule(schedule, rest).unwrap().cells[0];
        let plans = (0..50).map(|seed| cell.draw_faults(Seed(seed)).unwrap().unwrap());
        let faults = plans.flat_map(|plan| plan.schedule.faults);
        let ends = faults.map(|fault| fault.at + fault.duration.unwrap());
        assert_eq!(
            ends.max(),
            Some(Duration::from_secs(last_end)),
            "{schedule}"
        );
    }
}

#[test]
fn recurring_faults_need_time_during_and_after_the_broadcasts() {
    let random = "[random]\nkinds = ['kill']";
    let repeating = "[[fault]]\nkind = 'restart'\ntargets = 'one'\nevery = '2s'";
    let errors = [
        (random, ""),
        (random, "broadcasts = 10\nevery = '1s'"),
        (
            &format!("{random}\nat = '5s'"),
            "broadcasts = 11\nevery = '1s'",
        ),
        (repeating, ""),
        (&format!("{random}\nuntil = '2s'"), ""),
        (
            &format!("{random}\nuntil = '1h'"),
            "broadcasts = 11\nevery = '1s'",
        ),
    ]
    .map(|(schedule, rest)| {
        let error = with_schedule(schedule, &format!("strategy = 'flood'\n{rest}")).unwrap_err();
        format!(
            "{}\nhelp: {}",
            error.message(),
            error.help().unwrap_or("none")
        )
    });
    assert_snapshot!(errors.join("\n"));
}

/// A partition from 1 s to 4 s.
const CUT: &str = "[[fault]]\nkind = 'partition'\ntargets = 'n0'\nat = '1s'\nfor = '3s'\n";

#[test]
fn broadcasts_must_overlap_with_every_fault() {
    let restart = "[[fault]]\nkind = 'restart'\ntargets = 'n0'\n";
    let random = "[random]\nkinds = ['kill']\nuntil = '2s'\n";
    for (schedule, keys, is_accepted) in [
        (CUT, "", false),
        (CUT, "start = '1s'", true),
        (CUT, "start = '3.9s'", true),
        (CUT, "start = '4s'", false),
        // On average, 11 of these values follow the start of the partition, and then 12.
        (CUT, "broadcasts = 112", false),
        (CUT, "broadcasts = 113", true),
        (CUT, "broadcasts = 113\nevery = '0s'", false),
        // The second value comes at a random time up to 1.1 s, so it is usually too early.
        (CUT, "broadcasts = 2\nevery = '1.1s'", false),
        (&format!("{CUT}{restart}at = '9s'"), "start = '1s'", false),
        (&format!("{restart}at = '1h'"), "broadcasts = 1000", false),
        (restart, "", true),
        (restart, "start = '1ms'", false),
        (random, "broadcasts = 300", true),
        (random, "broadcasts = 300\nstart = '2s'", false),
    ] {
        let result = with_schedule(schedule, &format!("strategy = 'flood'\n{keys}"));
        assert_eq!(result.is_ok(), is_accepted, "{schedule}\n{keys}");
    }
}

#[test]
fn suggested_broadcasts_are_accepted_and_expose_flooding() {
    let lasting = "[[fault]]\nkind = 'partition'\ntargets = 'n0'\n";
    let mut errors = Vec::new();
    for (schedule, keys) in [
        (CUT, ""),
        (CUT, "start = '5s'"),
        (CUT, "horizon = '4.5s'"),
        (&format!("{lasting}at = '7ms'"), ""),
        (&format!("{lasting}at = '2s'\nfor = '1h'"), ""),
        (&format!("{lasting}at = '20m'"), ""),
        (
            &format!("{CUT}[random]\nkinds = ['loss']\ninterval = '100ms'"),
            "",
        ),
    ] {
        let error = with_schedule(schedule, &format!("strategy = 'flood'\n{keys}")).unwrap_err();
        let help = error.help().unwrap();
        errors.push(format!("{}\nhelp: {help}", error.message()));

        let suggested = help.split('`').filter(|part| part.contains('='));
        let keys: Vec<&str> = suggested.chain(["strategy = 'flood'"]).collect();
        let results = run_cells(&with_schedule(schedule, &keys.join("\n")).unwrap());
        assert!(value(&results[0], Metric::ValuesReachedAll) < 0.5, "{help}");
    }
    assert_snapshot!(errors.join("\n"));
}

#[test]
fn schedule_that_a_trial_would_change_is_refused() {
    let kill = "[[fault]]\nkind = 'kill'\ntargets = 'n1'\nat = '1s'\nfor = '5s'";
    for (schedule, expected) in [
        (kill, "the faults go on for 6s, so `horizon` must be longer"),
        ("operations-until = '1s'", "controls the clients"),
    ] {
        let error = with_schedule(schedule, "strategy = 'flood'\nhorizon = '5s'").unwrap_err();
        assert!(error.message().contains(expected), "{error}");
    }

    let lasting = "[[fault]]\nkind = 'loss'\nprobability = '10%'\nfor = '1h'";
    assert!(with_schedule(lasting, "strategy = 'flood'").is_ok());
}

#[test]
fn broadcasts_are_evenly_spaced_only_without_a_schedule() {
    let second = Duration::from_secs(1);
    let times = |experiment: &Experiment| experiment.cells[0].broadcast_times(3, second, Seed(1));

    let fault_free = parse("defaults.strategy = 'flood'").unwrap();
    assert_eq!(times(&fault_free), [Duration::ZERO, second, 2 * second]);

    let random = times(&with_restart("0s", "strategy = 'flood'"));
    assert_eq!(random[0], Duration::ZERO);
    assert!(random[1] < second && second < random[2] && random[2] < 2 * second);
}

#[test]
fn search_with_several_broadcasts_says_that_all_values_must_arrive() {
    let conditions = "strategy = 'sample:fanout={fanout}', broadcasts = 2";
    let (experiment, found) = search("fanout", conditions);
    let sentence = conclusion::of_thresholds(&experiment.searches, &found).concat();
    assert!(
        sentence.contains("for all 2 values to reach all nodes in 90% of the trials"),
        "{sentence}"
    );
}

#[test]
fn several_broadcasts_are_ranked_by_values() {
    // About 99.4% of the values reach all nodes with a fanout of 5, but only half of the trials.
    let results = run("nodes = 10\nbroadcasts = 100\nstrategy = ['sample:fanout=5', 'flood']");
    assert_eq!(
        conclusion::of_cells(&results).unwrap(),
        "`sample:fanout=5` sent the fewest messages of the strategies that reached all nodes for \
         about 99% or more of the values."
    );
    assert_eq!(
        table::shown_metrics(&[], &results)[0],
        Metric::ValuesReachedAll
    );
}

#[test]
#[ignore = "slow"]
fn silence_does_not_end_a_trial() {
    // The center of the star often asks in vain for dozens of rounds.
    let results = run(
        "strategy = 'rumor:k=0,direction=pull'\ntopology = 'star'\nnodes = 10\n\
         loss = '50%'\nhorizon = '60s'",
    );
    assert_eq!(results[0].measurements.cut_off.reached_all, 50);
}

/// Like [`with_fault`], with a fault that kills n0 `at` some time for a second.
fn with_restart(at: &str, rest: &str) -> Experiment {
    let kill = format!("kind = 'kill'\ntargets = 'n0'\nat = '{at}'\nfor = '1s'");
    with_fault(&kill, rest)
}

/// Parses an experiment with 5 nodes and a fault that has these `keys`. `rest` continues the defaults.
fn with_fault(keys: &str, rest: &str) -> Experiment {
    with_schedule(&format!("[[fault]]\n{keys}"), rest).unwrap()
}

/// Like [`with_fault`], but allows a fault that starts after the broadcasts.
fn with_unchecked_fault(keys: &str, rest: &str) -> Experiment {
    let schedule = swelkie_faults::parse("", &format!("[[fault]]\n{keys}")).unwrap();
    let mut experiment = parse(&format!("[defaults]\nnodes = 5\n{rest}")).unwrap();
    experiment.cells[0].faults = Some(crate::cell::ScheduleFile {
        name: "faults.toml".to_owned(),
        spec: schedule.into(),
    });
    experiment
}

fn with_schedule(schedule: &str, rest: &str) -> Result<Experiment, Diagnostic> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("faults.toml"), schedule).unwrap();
    let text = format!("[defaults]\nnodes = 5\nfaults = 'faults.toml'\n{rest}");
    Experiment::parse(directory.path().join("test.toml"), &text, &Registry::new())
}

fn value(result: &CellResult, metric: Metric) -> f64 {
    let estimate = result.estimate(metric, crate::interval::Confidence::P95);
    estimate.unwrap().value
}

#[test]
fn rejected_values_lower_neither_reliability_nor_cost() {
    let reached_all = Metric::Reached(crate::Milestone::P100);
    for result in run_cells(&with_restart(
        "0s",
        "strategy = 'flood-retry'\nbroadcasts = [1, 4]",
    )) {
        assert!(value(&result, Metric::Rejected) > 0.0);
        assert_eq!(value(&result, reached_all), 1.0);
        assert_eq!(result.trials(), 50);
    }

    // The origin sends 4 messages, and the 3 other nodes that are up send 3 each.
    for result in run_cells(&with_restart(
        "0s",
        "strategy = 'flood'\nbroadcasts = [1, 4]",
    )) {
        assert_eq!(value(&result, Metric::MessagesPerBroadcast), 13.0);
    }

    let results = run_cells(&with_restart("0s", "strategy = 'flood'\norigin = 'n0'"));
    assert_eq!(
        table::brief(&results, &[reached_all]).rows[0]
            .last()
            .unwrap(),
        table::NO_DATA
    );
    assert!(
        conclusion::of_cells(&results)
            .unwrap()
            .starts_with("Nothing was measured")
    );
}

#[test]
fn every_accepted_value_has_the_same_weight() {
    // If the fault hits n0, the second value may be rejected. In every trial, only the third value,
    // which follows the fault, reaches all nodes.
    let kill = "kind = 'kill'\ntargets = 'one'\nat = '50s'\nfor = '50s'";
    let rest = "strategy = 'flood'\norigin = 'n0'\nbroadcasts = 3\nevery = '100s'";
    let result = &run_cells(&with_fault(kill, rest))[0];

    let accepted = 3.0 * (1.0 - value(result, Metric::Rejected));
    assert!(accepted < 3.0);
    assert!((value(result, Metric::ValuesReachedAll) - 1.0 / accepted).abs() < 1e-6);
}

#[test]
fn threshold_search_counts_only_accepted_values() {
    let experiment = with_restart(
        "0s",
        "[[threshold]]\nparameter = 'picks'\ntarget = 0.9\ntrials = 300\n\
         conditions = { strategy = 'views:picks={picks}', origin = ['random', 'n0'] }",
    );
    let outcome = experiment.searches[0].run(Seed(1), CONTROL, &|_| {});
    let found = outcome.unwrap().finished().unwrap();
    assert!(found.sufficient().unwrap().empty > 0);

    let outcome = experiment.searches[1].run(Seed(1), CONTROL, &|_| {});
    assert!(matches!(
        outcome,
        Err(crate::cell::CellError::NothingAccepted)
    ));
}

#[test]
fn setup_is_not_charged_to_the_values() {
    for conditions in ["", "start = '1s'", "latency = '2s'", "horizon = '50ms'"] {
        let results = run(&format!(
            "strategy = 'views:picks=3'\nnodes = 4\n{conditions}"
        ));
        // All nodes are linked, so this is the cost of flooding.
        assert_eq!(
            value(&results[0], Metric::MessagesPerBroadcast),
            9.0,
            "{conditions}"
        );
    }

    let (_, found) = search("picks", "strategy = 'views:picks={picks}'");
    assert!(found[0].messages_per_value().unwrap() < 9.0);
}

#[test]
fn views_that_change_within_a_round_trip_stop_sending_the_value() {
    let results = run(
        "strategy = 'views:redraw=100ms'\nnodes = 10\nlatency = '100ms'\n\
         idle = '200ms'\nhorizon = '5s'",
    );
    assert_eq!(results[0].measurements.cut_off.idle, 50);
}

#[test]
fn endless_gossip_ends_once_no_node_can_lose_the_value() {
    let wipe = "kind = 'kill'\ntargets = 'n0'\nat = '1s'\nfor = '1s'\nwipe = true";
    let results = run_cells(&with_unchecked_fault(
        wipe,
        "strategy = 'bloom'\nhorizon = '20s'",
    ));
    assert_eq!(results[0].measurements.cut_off.reached_all, 50);
    // The node gets the value again after its restart.
    assert!(value(&results[0], Metric::LastTime) >= 2000.0);
}

#[test]
fn mean_allows_for_a_failure_that_no_trial_had() {
    // The origin's only message is lost in one of 1,000 trials, but in none of these 50.
    let results = run("strategy = 'flood'\ntopology = 'line'\nnodes = 2\nloss = '0.1%'");
    for (metric, truth) in [
        (Metric::Coverage, 0.9995),
        (Metric::Residue, 0.0005),
        (Metric::LastTime, 0.999),
    ] {
        let estimate = results[0]
            .estimate(metric, crate::interval::Confidence::P95)
            .unwrap();
        assert_ne!(estimate.value, truth);
        assert!(estimate.interval.contains(truth), "{metric}: {estimate}");
    }
}

fn search(parameter: &str, conditions: &str) -> (Experiment, Vec<Threshold>) {
    let text = format!(
        "[[threshold]]\nparameter = '{parameter}'\ntarget = 0.9\ntrials = 1000\n\
         conditions = {{ nodes = 4, {conditions} }}"
    );
    let experiment = parse(&text).unwrap();
    let threshold = experiment.searches[0].run(Seed(1), CONTROL, &|_| {});
    let found = Vec::from_iter(threshold.unwrap().finished());
    (experiment, found)
}

#[test]
fn sentence_gives_each_duration_a_unit() {
    let experiment = parse(
        "[defaults]\nstrategy = 'flood'\nnodes = 5\nlatency = 100\nstart = 20\nhorizon = '2s'",
    );
    assert_eq!(
        conclusion::describe_conditions(&experiment.unwrap().cells[0], &[]),
        "On a complete graph of 5 nodes with latency 100ms, start 20ms and horizon 2s"
    );
}

#[test]
fn threshold_is_a_sentence_about_the_conditions_that_had_an_effect() {
    let fanout = "strategy = 'sample:fanout={fanout}'";
    let sentences = [
        search("fanout", fanout),
        search(
            "fanout",
            &format!("{fanout}, topology = 'line', loss = '1%'"),
        ),
        search(
            "fanout",
            &format!("{fanout}, topology = 'line', loss = '50%'"),
        ),
        search(
            "fanout",
            "strategy = 'sample:fanout={fanout},among=others', topology = 'line'",
        ),
        search(
            "probability",
            "strategy = 'sample:probability={probability}', topology = 'star'",
        ),
        search(
            "share",
            "strategy = 'sample:share={share}', topology = 'star'",
        ),
        search(
            "probability",
            "strategy = 'gossip:probability={probability}', topology = 'line'",
        ),
    ]
    .map(|(experiment, found)| conclusion::of_thresholds(&experiment.searches, &found).join(" "));
    assert_snapshot!(sentences.join("\n"));
}

#[test]
fn page_of_a_threshold_opens_with_its_curve() {
    let (experiment, found) = search(
        "probability",
        "strategy = 'sample:probability={probability}'",
    );
    let page = html::render(&experiment, &[], &found).0.into_string();
    let (first_figure, _) = page.split_once("</figure>").unwrap();
    for text in [
        "probability (%)",
        "reached all (%)",
        "target 90%: smallest probability",
        "undecided for the target 90%",
    ] {
        assert!(first_figure.contains(text), "{text}");
    }
    assert!(first_figure.matches("<circle").count() > 12);
    assert_eq!(page.matches("<figure>").count(), 1);
}
