//! Real nodes that never come to rest: those that multiply what they hear, at any pace, and
//! those that do not.

use std::time::Duration;

use swelkie::options::TopologyChoice;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_engine::storm::DEFAULT_LIMIT;
use swelkie_network::Latency;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, story};

/// Nodes that need so many milliseconds for a message. One bound is soon passed by fast
/// nodes, the other by slow ones.
fn nodes(script: &str, pace: &str) -> Run {
    Run::script("broadcast", script, &[pace])
        .nodes(3)
        .with(|options| {
            options.topology = TopologyChoice::Shape("total".parse().expect("a topology"));
            options.rate = Rate::PerSecond(20.0);
            options.rpc_timeout = Some(Duration::from_secs(1));
            options.recovery.timeout = Duration::from_secs(2);
            options.engine.storm_limit = 500;
        })
}

/// The story of a storm.
fn storm(report: &Report) -> &str {
    let text = story(report);
    let verdict = (report.validity, report.exit_status);
    assert_eq!(verdict, (Validity::Invalid, 1), "{text}");
    assert_eq!(report.anomalies[0].kind, "message-storm", "{text}");
    &report.anomalies[0].text
}

#[test]
fn slow_nodes_have_the_same_storms_as_fast_ones() {
    for pace in ["2", "20"] {
        let report = nodes("storm.py", pace).report();
        let text = storm(&report);
        assert!(
            text.contains(r#"copies of `{"type": "broadcast", "message": "#),
            "{text}"
        );
        assert!(report.anomalies[0].value.is_some(), "{text}");
    }
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn what_goes_round_for_ever_is_no_storm_and_neither_are_heartbeats_nor_errors() {
    for pace in ["0", "2"] {
        let report = nodes("endless.pl", pace).report();
        assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    }
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn virtual_time_has_the_same_storms_in_every_run_and_slows_down_what_goes_round_for_ever() {
    let simulated = |script: &str| {
        nodes(script, "0").with(|options| {
            options.sim = true;
            options.seed = Seed(1);
            options.rate = Rate::PerSecond(5.0);
            options.time_limit = Duration::from_secs(5);
            options.engine.storm_limit = DEFAULT_LIMIT;
        })
    };
    let runs = [0, 1].map(|_| {
        let run = simulated("storm.py");
        storm(&run.report());
        run.bytes("messages.jsonl")
    });
    assert!(runs[0] == runs[1], "another time it is otherwise");
    let report = simulated("endless.pl").report();
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    let [warning] = &report.warnings[..] else {
        panic!("{:?}", report.warnings);
    };
    assert!(warning.contains(" never came to rest"), "{warning}");
}

#[test]
fn a_storm_ends_the_run_with_every_copy_counted() {
    let run = nodes("storm.py", "0").with(|options| {
        options.time_limit = Duration::from_secs(60);
        options.latency = Latency::constant(Duration::from_millis(50));
    });
    let report = run.report();
    let text = storm(&report);
    for part in [
        " times between nodes within ",
        "10 after ",
        "1,000 after ",
        "alone sent",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let zero = report.milestones.zero.expect("it began");
    let end = report.milestones.end.since(zero);
    assert!(end < Duration::from_secs(30), "{text}");
    let journal = run.bytes("messages.jsonl").len();
    assert!(journal < 200 << 20, "{journal} bytes");
}

#[test]
fn under_a_limit_out_of_reach_every_operation_is_answered_or_times_out_and_the_run_ends() {
    let run = Run::script("broadcast", "storm.py", &["0"]).with(|options| {
        options.engine.storm_limit = u64::MAX;
        options.time_limit = Duration::from_secs(2);
        options.rate = Rate::PerSecond(20.0);
        options.rpc_timeout = Some(Duration::from_millis(500));
        options.recovery.timeout = Duration::from_millis(500);
        options.journal_messages = false;
    });
    let report = run.report();
    let count = |name: &str| {
        report
            .metrics
            .get(name)
            .map_or(0.0, |figure| figure.as_f64())
    };
    assert!(count("ops.count") >= 10.0, "{}", story(&report));
    assert_eq!(count("ops.pending"), 0.0, "{}", story(&report));
    assert_ne!(
        report.anomalies.first().map(|anomaly| &*anomaly.kind),
        Some("message-storm")
    );
    assert!(
        report
            .milestones
            .end
            .since(report.milestones.zero.expect("it began"))
            < Duration::from_secs(20)
    );
}
