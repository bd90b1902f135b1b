//! A node that does not answer gains nothing by it in a limit on a time.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;

use crate::common::Run;

fn limited(workload: &str, script: &str, arguments: &[&str], limit: &str) -> Run {
    Run::script(workload, script, arguments)
        .nodes(3)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.time_limit = Some(Duration::from_secs(7));
            options.rate = Some(Rate::PerSecond(30.0));
            options.rpc_timeout = Some(Duration::from_secs(1));
            options.recovery = Some(Duration::from_secs(10));
            options.assert = Some(vec![limit.into()]);
        })
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn slow_restart_is_part_of_the_recovery() {
    let kill = "fault = [{ kind = 'kill', targets = 'n2', at = '1s', for = '1s' }]";
    for (arguments, expected) in [
        (["boot", "0.1"], Validity::Valid),
        (["boot", "3"], Validity::Invalid),
        (["warm", "3"], Validity::Invalid),
    ] {
        let run = limited(
            "broadcast",
            "reluctant.py",
            &arguments,
            "time.recovery < 1s",
        );
        assert_eq!(
            run.schedule(kill).report().validity,
            expected,
            "{arguments:?}"
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn refused_reads_do_not_shorten_the_stable_latency() {
    let limit = "broadcast.stable-latency.max < 500ms";
    for (seconds, expected) in [("0", Validity::Valid), ("2", Validity::Unknown)] {
        let report = limited("broadcast", "reluctant.py", &["refuse", seconds], limit).report();
        assert_eq!(report.validity, expected, "{seconds}");
        let mut kinds = report.anomalies.iter().map(|anomaly| anomaly.kind.as_str());
        assert!(kinds.all(|kind| kind == "assertion"));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn request_that_times_out_took_as_long_as_the_client_waited() {
    let arguments = ["--out", "2", "2.2", "--silent"];
    let run = limited("echo", "stalling.py", &arguments, "ops.latency.max < 500ms");
    let report = run.nodes(1).report();
    assert_eq!(report.validity, Validity::Invalid);
    let latency = report.metrics.get("ops.latency.max").unwrap();
    assert_eq!(latency.to_string(), "at least 1.00 s");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn fault_elsewhere_excuses_no_timeout() {
    let arguments = ["--out", "2", "4", "--silent"];
    for schedule in [
        "network = { loss = '10%' }",
        "fault = [{ kind = 'pause', targets = 'n0' }]",
    ] {
        let run = limited("echo", "stalling.py", &arguments, "ops.latency.max < 500ms");
        let report = run.schedule(schedule).report();
        assert_eq!(report.validity, Validity::Invalid, "{schedule}");
        assert!(report.anomalies.iter().any(|each| each.metric.is_some()));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn delivery_is_no_arrival_if_a_node_applies_values_late() {
    for (seconds, is_met) in [("0", true), ("0.7", false)] {
        let run = limited(
            "broadcast",
            "reluctant.py",
            &["defer", seconds],
            "time.recovery < 500ms",
        )
        .with(|options| options.recovery_fixed = Some(true))
        .schedule("fault = [{ kind = 'partition', targets = 'n2', at = '2s', for = '1s' }]");
        assert_eq!(
            run.report().validity == Validity::Valid,
            is_met,
            "{seconds}"
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn slow_reads_do_not_hide_a_partition() {
    let limit = "broadcast.stable-latency.max < 1s";
    let run = limited("broadcast", "reluctant.py", &["dawdle", "2.5"], limit)
        .with(|options| options.rpc_timeout = Some(Duration::from_secs(10)))
        .schedule("fault = [{ kind = 'partition', targets = 'n2', at = '3s', for = '2s' }]");
    assert_ne!(run.report().validity, Validity::Valid);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn nothing_succeeds_while_all_nodes_are_starting() {
    let limit = "time.first-success < 1s";
    let run = limited("broadcast", "reluctant.py", &["boot", "3"], limit)
        .schedule("fault = [{ kind = 'kill', targets = 'all', at = '6s' }]");
    let report = run.report();
    assert_eq!(report.validity, Validity::Invalid);
    assert!(report.metrics.get("time.first-success").unwrap().ends()[0] >= 3000.0);
}
