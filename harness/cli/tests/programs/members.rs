//! Every member is asked and every operation is tried, or the run says that it was not.

use std::time::Duration;

use swelkie::{Availability, FaultKind};
use swelkie_checkers::Validity;
use swelkie_engine::{Rate, ViolationKind};
use swelkie_protocol::Seed;
use swelkie_store::report::{Report, WarningKind};

use crate::common::{Run, quoted_node, report_json, split_words, swelkie, text};

const PAUSE: &str = r#"fault = [{ kind = "pause", targets = ["n1"], at = "1s", for = "1.5s" }]"#;

fn shortened(run: Run) -> Run {
    run.with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.time_limit = Some(Duration::from_secs(3));
        options.rate = Some(Rate::PerSecond(30.0));
        options.recovery = Some(Duration::from_secs(1));
        options.no_report = Some(true);
    })
}

fn shared_store(workload: &str, arguments: &str) -> Run {
    let arguments: Vec<&str> = arguments.split_whitespace().collect();
    shortened(Run::script(workload, "shared_store.py", &arguments).nodes(3))
}

/// Returns a schedule with one operator's request for each action and node, at the time `at`.
fn requests(at: &str, requests: &[(&str, &str)]) -> String {
    let faults: Vec<String> = requests
        .iter()
        .map(|(action, node)| {
            let request = format!(r#"{{ type = "{action}", node = "{node}" }}"#);
            format!(r#"{{ kind = "operator", at = "{at}", request = {request} }}"#)
        })
        .collect();
    format!("fault = [{}]", faults.join(", "))
}

/// Lets n2 join too late for any operation of the workload.
fn with_late_joiner(run: Run) -> Run {
    run.with(|options| options.spares = Some(1))
        .schedule(&requests("2.999s", &[("add-node", "n2")]))
}

fn with_majority_phase(run: Run) -> Run {
    run.with(|options| options.availability = Some(vec![Availability::Majority]))
}

/// Asserts the validity of a run and the kinds of its anomalies.
#[track_caller]
fn assert_result(run: &Run, validity: Validity, kinds: &[&str]) -> Report {
    let report = run.report_unchecked();
    let found: Vec<&str> = report
        .anomalies
        .iter()
        .map(|each| each.kind.as_str())
        .collect();
    assert_eq!(
        (report.validity, &found[..]),
        (validity, kinds),
        "{}",
        report_json(&report)
    );
    report
}

#[test]
#[ignore = "slow"]
fn late_joiner_must_answer() {
    for workload in ["lin-kv", "kafka"] {
        let correct = with_late_joiner(shared_store(workload, ""));
        let report = assert_result(&correct, Validity::Valid, &[]);
        assert!(report.violations.is_empty() && report.warnings.is_empty());

        let silent = with_late_joiner(shared_store(workload, "--silent n2"))
            .with(|options| options.recovery = Some(Duration::from_secs(20)));
        let report = assert_result(&silent, Validity::Invalid, &["unresponsive"]);
        assert_eq!(report.anomalies[0].node, Some(2));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn late_joiner_is_read_before_a_probe_repairs_it() {
    let run = with_late_joiner(shared_store("lin-kv", "--empty n2"));
    assert_result(&run, Validity::Invalid, &["wrongly-rejected"]);
}

#[test]
#[ignore = "slow"]
fn member_that_stops_serving_fails_only_strict_runs() {
    let run = shared_store("lin-kv", "--poisoned n1").schedule(PAUSE);
    let report = assert_result(&run, Validity::Valid, &[]);
    let mut violations = report.violations.iter();
    let violation = violations.find(|each| each.kind == ViolationKind::NotServing);
    assert_eq!(violation.unwrap().node, "n1");

    let strict = run.with(|options| options.strict = Some(true));
    assert_result(&strict, Validity::Invalid, &["not-serving"]);
}

#[test]
#[ignore = "slow"]
fn hunt_reports_a_member_that_stops_serving() {
    let directory = tempfile::tempdir().unwrap();
    let schedule = directory.path().join("pause.toml");
    std::fs::write(schedule, PAUSE).unwrap();
    let arguments = format!(
        "hunt -w lin-kv --faults pause.toml --nemesis partition --time-limit 3 --rate 30 \
         --recovery 1 --seed 1 --stress-count 1 --budget 5m --bin {} -- --poisoned n1",
        quoted_node("shared_store.py")
    );
    let arguments = split_words(&arguments);
    let output = swelkie(directory.path(), &arguments);

    let stdout = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{stdout}");
    assert!(stdout.contains("\nnot-serving"), "{stdout}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn probe_shows_that_an_operation_works_but_tests_nothing() {
    let run = |writer: &str| {
        let schedule = format!(
            r#"operation = [
                {{ at = "0s", node = "{writer}", f = "write", value = "[0, 1]" }},
                {{ at = "1s", node = "n1", f = "cas", value = "[0, [1, 2]]" }},
                {{ at = "2s", node = "n2", f = "read", value = "[0, null]" }},
            ]"#
        );
        shared_store("lin-kv", "--leader n2").schedule(&schedule)
    };
    assert_result(&run("n2"), Validity::Valid, &[]);
    assert_result(&run("n0"), Validity::Unknown, &["no-operations"]);
}

#[test]
#[ignore = "slow"]
fn majority_must_serve_every_log() {
    for seed in 0..3 {
        let run = with_majority_phase(shared_store("kafka", "--sharded"))
            .with(|options| options.seed = Some(Seed(seed)));
        let report = assert_result(&run, Validity::Invalid, &["unavailable"]);
        assert!(report.anomalies[0].text.starts_with("the write"));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn uncertain_membership_leaves_the_majority_untested() {
    let run = with_late_joiner(shared_store("lin-kv", "--unsure"))
        .nodes(3)
        .with(|options| options.init_timeout = Some(Duration::from_secs(1)));
    assert_result(&run, Validity::Valid, &[]);

    let run = with_majority_phase(run);
    let report = assert_result(&run, Validity::Unknown, &["fault-never-fired"]);
    assert!(report.anomalies[0].text.contains("whether n2 is a member"));
}

#[test]
fn headline_names_the_members_that_were_never_left_out() {
    let run = with_majority_phase(shortened(Run::sim("lin-kv", "lin-kv-proxy")).nodes(3));
    let headline = assert_result(&run, Validity::Valid, &[]).headline;
    assert!(
        headline.ends_with("3 rounds that left out each member"),
        "{headline}"
    );

    let kill = r#"fault = [{ kind = "kill", targets = ["n1"], at = "1s", forever = true }]"#;
    let headline = assert_result(&run.schedule(kill), Validity::Valid, &[]).headline;
    assert!(
        headline.ends_with("1 round that left out n1, but never n0 and n2"),
        "{headline}"
    );
}

#[test]
#[ignore = "slow"]
fn majority_phase_kills_only_nodes_that_store_data_and_were_killed_before() {
    let kills = |workload, node, schedule| {
        (0..8).any(|seed| {
            let run = with_majority_phase(shortened(Run::sim(workload, node)))
                .schedule(schedule)
                .with(|options| options.seed = Some(Seed(seed)));
            let faults = assert_result(&run, Validity::Valid, &[]).faults;
            faults[1..]
                .iter()
                .any(|fault| fault.scope.action == FaultKind::Kill)
        })
    };
    let kill = r#"fault = [{ kind = "kill", targets = "all", at = "2s", for = "0.1s" }]"#;
    let kill_one = r#"fault = [{ kind = "kill", targets = "n1", at = "2s", for = "0.1s" }]"#;
    assert!(kills("lin-kv", "raft", kill));
    assert!(!kills("lin-kv", "raft", kill_one));
    assert!(!kills("lin-kv", "raft", PAUSE));
    assert!(!kills("echo", "echo", kill));
}

#[test]
fn action_that_no_node_supports_has_not_fired() {
    let run = shortened(Run::sim("broadcast", "merkle"))
        .with(|options| options.spares = Some(1))
        .schedule(&requests(
            "1s",
            &[("add-node", "n4"), ("remove_node", "n0")],
        ));
    let report = assert_result(&run, Validity::Unknown, &["fault-never-fired"]);
    assert!(report.anomalies[0].text.contains("`remove_node`"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn action_that_is_always_refused_causes_a_warning() {
    let run = shared_store("lin-kv", "--leader n2")
        .with(|options| options.spares = Some(1))
        .schedule(&requests("1s", &[("compact", "n0"), ("add-node", "n2")]));
    let report = run.report_unchecked();
    let mut warnings = report.warnings.iter();
    assert!(
        warnings.any(|warning| warning.text.starts_with("no `compact` request succeeded")),
        "{}",
        report_json(&report)
    );
}

#[test]
fn spares_that_nothing_adds_cause_a_warning() {
    let warning = |added: &[(&str, &str)]| {
        let run = shortened(Run::sim("broadcast", "merkle"))
            .with(|options| options.spares = Some(2))
            .schedule(&requests("1s", added));
        let mut warnings = run.report_unchecked().warnings.into_iter();
        let warning = warnings.find(|warning| warning.kind == WarningKind::MissingFault)?;
        Some(warning.text)
    };
    assert!(warning(&[]).unwrap().contains("kept n3 and n4 out"));
    assert!(
        warning(&[("add-node", "n4")])
            .unwrap()
            .contains("kept n3 out")
    );
    assert_eq!(warning(&[("add-node", "n4"), ("add-node", "n3")]), None);
}
