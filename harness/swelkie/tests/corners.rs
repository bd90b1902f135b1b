//! Faults that meet each other, and runs that once did not end.

use std::time::Duration;

use swelkie::options::TopologyChoice;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_workloads::topology::Shape;

use crate::common::{Run, story};

/// A run with this schedule.
fn with_faults(run: Run, toml: &str) -> Run {
    let path = run.directory().join("schedule.toml");
    std::fs::write(&path, toml).expect("written");
    run.with(|options| options.faults = Some(swelkie::InputFile::new(path)))
}

fn flood_retry(toml: &str) -> Run {
    let run = Run::sim("broadcast", "flood-retry").with(|options| {
        options.time_limit = Duration::from_secs(8);
        options.rate = Rate::PerSecond(20.0);
    });
    with_faults(run, toml)
}

#[test]
fn a_fault_that_names_clients_does_not_keep_a_node_from_starting() {
    let toml = r#"
        fault = [
            { kind = "partition", at = "1s", for = "4s", sides = [["n0"], ["clients"]] },
            { kind = "restart", at = "2s", targets = ["n0"] },
        ]
    "#;
    let report = flood_retry(toml).report();
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
}

#[test]
fn as_fast_as_it_goes_ends_although_a_node_is_down() {
    let run = Run::script("echo", "bad.py", &["none"])
        .nodes(2)
        .with(|options| {
            options.rate = Rate::Max;
        });
    let toml = r#"fault = [{ kind = "kill", at = "100ms", targets = ["n0", "n1"] }]"#;
    let report = with_faults(run, toml).report();
    let failed = report.metrics.get("ops.fail").expect("counted").as_f64();
    assert!((1.0..5000.0).contains(&failed), "{}", story(&report));
}

#[test]
fn a_correct_node_has_time_to_answer_and_to_agree_however_slow_the_network_is() {
    let seconds = Duration::from_secs;
    let flood = |nodes| {
        Run::sim("broadcast", "flood")
            .nodes(nodes)
            .with(|options| options.time_limit = seconds(8))
    };
    let far = Run::sim("echo", "echo").with(|options| {
        options.time_limit = seconds(8);
        options.client_latency = Latency::constant(seconds(3));
    });
    let long = || {
        flood(25).with(|options| {
            options.topology = TopologyChoice::Shape(Shape::Line);
            options.latency = Latency::constant(Duration::from_millis(700));
        })
    };
    // What is on its way at the end arrives after the usual 10 s of recovery, or just before.
    let slow = |delay| {
        format!("[[fault]]\nkind = \"slow\"\ndelay = \"{delay}\"\ntargets = \"all\"\nat = \"1s\"\n")
    };
    let late = flood(5).schedule(&slow("25s"));
    let just_in_time = flood(25).schedule(&slow("9.9s")).with(|options| {
        options.latency = Latency::constant(Duration::from_millis(100));
        options.rate = Rate::PerSecond(20.0);
    });
    let read_once = long().with(|options| options.recovery.fixed = true);
    for run in [far, long(), late, just_in_time, read_once] {
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    }
}

#[test]
fn a_time_out_that_no_reply_could_meet_is_refused_before_a_node_starts() {
    let run = Run::sim("echo", "echo").with(|options| {
        options.client_latency = Latency::constant(Duration::from_secs(3));
        options.rpc_timeout = Some(Duration::from_secs(5));
    });
    let error = run.options.plan().err().expect("refused").to_string();
    assert!(
        error.contains("--rpc-timeout 5s") && error.contains("take 6s"),
        "{error}"
    );
}

#[test]
fn a_time_out_too_short_for_nodes_that_ask_others_first_is_pointed_out() {
    let warnings = |reply| {
        let run = Run::sim("broadcast", "flood").with(|options| {
            options.latency = Latency::constant(Duration::from_secs(3));
            options.rpc_timeout = Some(Duration::from_secs(reply));
        });
        run.options.plan().expect("a plan").warnings
    };
    let [warning] = &warnings(6)[..] else {
        panic!("one warning");
    };
    for part in ["--rpc-timeout 6s", "takes 6s"] {
        assert!(warning.contains(part), "{warning}");
    }
    assert_eq!(warnings(7), [""; 0]);
}

/// Most solutions of the g-counter and lin-kv exercises talk to a service only: no rate helps there.
#[test]
fn partitions_of_nodes_that_ask_only_a_service_are_told_from_too_few_messages() {
    let run = Run::sim("lin-kv", "lin-kv-proxy").with(|options| {
        options.nemesis = vec!["partition".to_owned()];
        options.nemesis_interval = Duration::from_secs(1);
    });
    let warnings = &run.report().warnings;
    let told = |warning: &String| warning.contains("the nodes sent each other nothing");
    assert!(warnings.iter().any(told), "{warnings:?}");
}
