//! What the reports show about values agrees with the verdict and with the reads, for any design.

use std::time::Duration;

use swelkie_analysis::propagation::{Selection, StoredValues};
use swelkie_checkers::set::Presence;
use swelkie_checkers::{Metrics, Validity, ValueId};
use swelkie_engine::Rate;
use swelkie_protocol::{Seed, Sensitivity};
use swelkie_store::archive::{Archive, Completion};
use swelkie_store::report::{RangeCause, Report};

#[cfg(has_tracer)]
use crate::common::project::Project;
use crate::common::{Run, fault_kinds};

const FAULTS: [&[&str]; 3] = [&[], &["partition"], &["kill"]];

/// Simulates `run`, and checks the data from which its page and `--follow-value` are drawn.
fn audit(run: Run, faults: &[&str]) -> Report {
    let run = run.with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        if options.run_to_end() {
            options.time_limit = Some(Duration::from_secs(3));
        }
        options.recovery = Some(Duration::from_secs(4));
        options.rate = Some(Rate::PerSecond(30.0));
        options.latency = Some(Duration::from_millis(100));
        if !faults.is_empty() {
            options.nemesis = Some(fault_kinds(faults));
            options.nemesis_interval = Some(Duration::from_secs(1));
        }
    });
    let report = run.report_unchecked();
    let command = report.command();

    let archive = Archive::open(report.directory().unwrap()).unwrap();
    let operations = archive.operations().unwrap();
    let mut stored = StoredValues::new(&archive, &operations);
    let propagation = stored.trace(Selection::All, u64::MAX).unwrap();
    let whereabouts = &stored.whereabouts;
    let mut table = stored.history.values.clone();
    let index_of = |name: &String| report.nodes().iter().position(|node| node == name).unwrap();
    assert!(!whereabouts.is_empty(), "{command}");

    // Only an invalid run has red cells, and each anomaly about a value has one.
    let mut states = whereabouts.nodes.iter().flat_map(|node| &node.states);
    assert!(
        report.validity == Validity::Invalid || !states.any(|state| state.is_wrong()),
        "{command}"
    );
    for anomaly in report.anomalies.iter().filter(|each| !each.inconclusive) {
        if let (Some(value), Some(node)) = (&anomaly.value, &anomaly.node_name) {
            let state = whereabouts.get(table.intern(value).unwrap(), index_of(node));
            assert!(state.is_wrong(), "{command}\n{}", anomaly.text);
        }
    }

    let mut reads = Vec::new();
    for read in &operations.all {
        if read.f == "read" && read.completion == Completion::Ok && !read.progress {
            reads.push((
                read,
                table
                    .intern_list(&operations.output(read).unwrap())
                    .unwrap(),
            ));
        }
    }

    // A value has reached its recipients after the last read that lacks it, and by the time that
    // each of them has returned it for good.
    let mut times = Vec::new();
    let mut latest_lacks = Vec::new();
    let mut first_returns = Vec::new();
    for add in operations.all.iter().filter(|add| add.f == "broadcast") {
        let value: ValueId = table.intern(&add.input).unwrap();
        let recipients: Vec<usize> = whereabouts.recipients(value).collect();
        let is_present = |&node: &usize| whereabouts.get(value, node) == Presence::Present;
        if recipients.is_empty() || !recipients.iter().all(is_present) {
            continue;
        }
        times.extend(propagation.time_to_deliver(value, whereabouts));

        let mut lower_bound = add.invoked;
        let mut upper_bound = 0;
        for node in recipients {
            let mut returned = None;
            for (read, values) in reads
                .iter()
                .filter(|(read, _)| index_of(&read.node) == node)
            {
                if values.contains(&value) {
                    returned = returned.or(read.completed);
                } else {
                    lower_bound = lower_bound.max(read.invoked);
                    returned = None;
                }
            }
            upper_bound = upper_bound.max(returned.expect(command));
        }
        latest_lacks.push(lower_bound - add.invoked);
        first_returns.push(upper_bound - add.invoked);
    }

    // The summary stays within those bounds. Where it is exact, the page shows the same times.
    if !report.run.ended_at_violation {
        const NAME: &str = "broadcast.propagation.time-to-all";
        let (mut by_reads, mut on_page) = (Metrics::default(), Metrics::default());
        by_reads.quantiles_between(NAME, latest_lacks, first_returns);
        on_page.quantiles(NAME, times);
        let is_exact = report
            .time_to_all("mean")
            .is_some_and(|time| time.is_exact());
        for (name, bounds) in by_reads.0 {
            let found = report.metrics.get(&name).expect(command);
            let ([low, high], [least, most]) = (found.ends(), bounds.ends());
            assert!(least <= low && high <= most, "{command}\n{name}: {found}");
            if is_exact && report.propagation.is_some() {
                assert_eq!(Some(found), on_page.get(&name), "{command}");
            }
        }
    }
    report
}

fn has_state(report: &Report, state: Presence) -> bool {
    report
        .values
        .nodes
        .iter()
        .any(|node| node.states.contains(&state))
}

#[test]
fn value_is_not_required_outside_its_audience() {
    let run = Run::sim("broadcast", "leader")
        .nodes(9)
        .with(|options| options.sensitivities = Some(vec![Sensitivity::Team]));
    let report = audit(run, &[]);
    report.assert_valid();
    assert!(has_state(&report, Presence::NotRequired));
    assert_eq!(report.describe_recipients(), "all recipients");
}

#[test]
fn run_that_stops_early_misses_no_value() {
    let run =
        Run::sim("broadcast", "broken-duplicate-reads").with(|options| options.run_to_end = None);
    let report = audit(run, &[]);
    assert!(report.run.ended_at_violation);
    assert!(has_state(&report, Presence::WronglyPresent));
    assert!(!has_state(&report, Presence::Missing));
}

#[test]
#[ignore = "slow"]
fn time_that_may_be_too_long_fails_no_limit() {
    let run = Run::script("broadcast", "designs.py", &["pull", "list"]).nodes(5);
    let run = run.with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.time_limit = Some(Duration::from_secs(3));
        options.rate = Some(Rate::PerSecond(20.0));
        options.recovery = Some(Duration::from_secs(3));
        options.latency = Some(Duration::ZERO);
    });

    let report = run.report_unchecked();
    assert_eq!(report.range_causes, [RangeCause::Digest].into());
    let mut times = report
        .metrics
        .0
        .iter()
        .filter(|(name, _)| name.contains(".propagation."));
    let (name, time) = times
        .find_map(|(name, time)| Some((name, time.range().filter(|time| !time.is_exact())?)))
        .expect("some time is a range");
    let limit = format!("{name} < {}ns", time.at_least.midpoint(time.upper()));
    let limited = run.with(|options| options.assert = Some(vec![limit.into()]));
    assert_eq!(limited.report_unchecked().validity, Validity::Unknown);
}

#[test]
#[ignore = "slow"]
fn reports_of_builtin_nodes_agree_with_the_reads() {
    for entry in swelkie_nodes::registry::builtins() {
        if !entry.workloads.contains(&"broadcast") || entry.causes_storm || entry.process_only {
            continue;
        }
        for faults in FAULTS {
            let report = audit(Run::sim("broadcast", entry.name), faults);
            if !has_state(&report, Presence::Lapsed) {
                assert_eq!(report.route_doubt, None, "{}", report.command());
            }
        }
    }
}

#[test]
#[ignore = "slow"]
#[cfg(has_tracer)]
fn reports_of_all_designs_and_encodings_agree_with_the_reads() {
    let designs = ["retry", "backoff", "batch", "hub", "sync", "pull", "hybrid"];
    let encodings = ["list", "keys", "ranges", "text", "deltas", "bitmap"];
    for (index, design) in designs.into_iter().enumerate() {
        for (encoding, faults) in encodings.into_iter().zip(FAULTS.iter().cycle().skip(index)) {
            let run = Run::script("broadcast", "designs.py", &[design, encoding]).nodes(3);
            let report = audit(run, faults);
            if faults.is_empty() {
                report.assert_valid();
            }

            // Withholding the routes would satisfy the audit too, so require them where possible.
            if matches!(encoding, "list" | "keys") {
                let command = report.command();
                let source = report.propagation.as_ref().expect(command);
                assert!(!source.carriers.iter().any(|field| field.contains("have")));
            }
        }
    }
}

/// Returns a project with `sluggish.py`, and a command that tests it with rare reads.
#[cfg(has_tracer)]
fn sluggish() -> (Project, &'static str) {
    let project = Project::new();
    project.write("node.py", include_str!("../nodes/sluggish.py"));
    project.write_script("node", r#"exec python3 "${0%/*}/node.py" "$@""#);
    let command = "test -w broadcast --sim --bin ./node --node-count 2 --time-limit 6 --rate 4 \
                   --recovery 2 --no-report";
    (project, command)
}

#[test]
#[ignore = "slow"]
#[cfg(has_tracer)]
fn slow_disk_leaves_a_delivery_before_a_kill_in_doubt_for_longer() {
    let (project, test) = sluggish();
    let kill = "fault = [{ kind = 'kill', targets = 'sender', for = '1ms', on.log = 'storing' }]";
    project.write("kill.toml", kill);

    // With some seeds, a read shows that the node has lost the value, which settles the time.
    let is_in_doubt = (1..=4).any(|seed| {
        let options = format!("--seed {seed} --faults kill.toml --disk-latency 1 --json");
        let results = project.run(&format!("{test} {options} -- store 20")).json();
        results["range_causes"][0] == "restart"
    });
    assert!(is_in_doubt);
}

#[test]
#[ignore = "slow"]
#[cfg(has_tracer)]
fn rare_reads_of_a_late_node_meet_no_limit_on_the_baseline() {
    let (project, test) = sluggish();
    project.run(&format!(
        "{test} --seed 1 --save-baseline base.json -- late 300"
    ));

    let limit = "broadcast.propagation.time-to-all.median<=baseline+10%";
    let gate = project.run(&format!(
        "{test} --baseline base.json --assert {limit} -- late 340"
    ));
    assert!(
        gate.status == 2 && gate.stdout.contains("too rare"),
        "{gate}"
    );
}
