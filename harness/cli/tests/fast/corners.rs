//! Edge cases: interacting faults, timeouts, and runs that used not to terminate.

use std::time::Duration;

use swelkie::FaultKind;
use swelkie::TopologyChoice;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_workloads::topology::Shape;

use crate::common::warning_text;
use crate::common::{Run, report_json};

fn flood_retry(toml: &str) -> Run {
    let run = Run::sim("broadcast", "flood-retry").with(|options| {
        options.time_limit = Some(Duration::from_secs(8));
        options.rate = Some(Rate::PerSecond(20.0));
    });
    run.schedule(toml)
}

#[test]
fn client_partition_does_not_block_restart() {
    let toml = r#"
        fault = [
            { kind = "partition", at = "1s", for = "4s", sides = [["n0"], ["clients"]] },
            { kind = "restart", at = "2s", targets = ["n0"] },
        ]
    "#;
    let report = flood_retry(toml).report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
}

#[test]
fn max_rate_terminates_with_nodes_down() {
    let run = Run::script("echo", "bad.py", &["none"])
        .nodes(2)
        .with(|options| {
            options.rate = Some(Rate::Max);
        });
    let toml = r#"fault = [{ kind = "kill", at = "100ms", targets = ["n0", "n1"] }]"#;
    let report = run.schedule(toml).report();
    let failed = report.metrics.get("ops.fail").unwrap().as_f64();
    assert!((1.0..5000.0).contains(&failed), "{}", report_json(&report));
}

#[test]
fn timeouts_scale_with_network_latency() {
    let seconds = Duration::from_secs;
    let flood = |nodes| {
        Run::sim("broadcast", "flood")
            .nodes(nodes)
            .with(|options| options.time_limit = Some(seconds(8)))
    };
    let slow_clients = Run::sim("echo", "echo").with(|options| {
        options.time_limit = Some(seconds(8));
        options.client_latency = Some(Latency::constant(seconds(3)));
    });
    let long_line = || {
        flood(25).with(|options| {
            options.topology = Some(TopologyChoice::Shape(Shape::Line));
            options.latency = Some(Duration::from_millis(700));
        })
    };
    // Messages in flight at the end arrive after, or just before, the default 10 s of recovery.
    let slow = |delay| {
        format!("[[fault]]\nkind = \"slow\"\ndelay = \"{delay}\"\ntargets = \"all\"\nat = \"1s\"\n")
    };
    let late = flood(5).schedule(&slow("25s"));
    let just_in_time = flood(25).schedule(&slow("9.9s")).with(|options| {
        options.latency = Some(Duration::from_millis(100));
        options.rate = Some(Rate::PerSecond(20.0));
    });
    let read_once = long_line().with(|options| options.recovery_fixed = Some(true));
    for run in [slow_clients, long_line(), late, just_in_time, read_once] {
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    }
}

#[test]
fn unsatisfiable_rpc_timeout_is_rejected() {
    let run = Run::sim("echo", "echo").with(|options| {
        options.client_latency = Some(Latency::constant(Duration::from_secs(3)));
        options.rpc_timeout = Some(Duration::from_secs(5));
    });
    let error = swelkie::internal::Plan::new(&run.options)
        .err()
        .expect("the plan should be rejected");
    insta::assert_snapshot!(error.to_string());
}

#[test]
fn rpc_timeout_below_peer_round_trip_warns() {
    let warnings = |timeout| {
        let run = Run::sim("broadcast", "flood").with(|options| {
            options.latency = Some(Duration::from_secs(3));
            options.rpc_timeout = Some(Duration::from_secs(timeout));
        });
        swelkie::internal::Plan::new(&run.options)
            .unwrap()
            .warnings()
            .to_vec()
    };
    let [warning] = &warnings(6)[..] else {
        panic!("expected exactly one warning");
    };
    insta::assert_snapshot!(warning.text);
    assert_eq!(warnings(7), []);
}

/// Most g-counter and lin-kv solutions talk only to a service, so a higher rate would not help.
#[test]
fn ineffective_partition_warns_about_service_only_nodes() {
    let run = Run::sim("lin-kv", "lin-kv-proxy").with(|options| {
        options.nemesis = Some(vec![FaultKind::Partition]);
        options.nemesis_interval = Some(Duration::from_secs(1));
    });
    insta::assert_snapshot!(warning_text(&run.report()));
}

#[test]
fn error_that_is_the_correct_answer_counts_as_available() {
    let report = Run::sim("lin-kv", "lin-kv-proxy")
        .with(|options| options.availability = Some(vec![swelkie::Availability::Total]))
        .report();
    assert!(report.metrics.count_of("ops.fail") > 0);
    assert_eq!(report.validity, Validity::Valid);
}
