//! Tests that a run meets a limit on a metric only if its records do.

use swelkie_checkers::{Metric, Validity};

use crate::plan::Plan;
use crate::{Report, RunSpec};

const LATE_PARTITION: &str =
    "faults.fault = [{ kind = 'partition', targets = 'n4', at = '4700ms', for = '300ms' }]";
const EARLY_PARTITION: &str =
    "faults.fault = [{ kind = 'partition', targets = 'n4', at = '1s', for = '2s' }]";

/// Simulates the test that the `keys` of a suite file describe, with a `limit`.
fn simulate(keys: &str, limit: &str) -> Report {
    let text = format!("sim = true\nno-store = true\nseed = 1\nassert = ['{limit}']\n{keys}");
    let spec: RunSpec = toml::from_str(&text).unwrap();
    Plan::new(&spec).unwrap().run(&mut ()).unwrap()
}

/// Returns the keys of a broadcast test whose nodes resend a message after `retry`.
fn retrying(retry: &str, keys: &str) -> String {
    format!("workload = 'broadcast'\nbuiltin = 'flood-retry:retry={retry}'\n{keys}")
}

fn millis(report: &Report, name: &str) -> u64 {
    match report.metrics.get(name) {
        Some(Metric::Duration(nanos)) => nanos / 1_000_000,
        other => panic!("{name} is {other:?}"),
    }
}

#[test]
fn stable_latency_counts_the_reads_of_the_recovery() {
    let keys = format!("time-limit = 5\nrate = 40\n{LATE_PARTITION}");
    for (retry, limit, validity) in [
        ("8s", "500ms", Validity::Invalid),
        // The clients would normally pause before this limit has expired.
        ("8s", "5s", Validity::Invalid),
        ("8s", "15s", Validity::Valid),
        ("100ms", "1s", Validity::Valid),
    ] {
        let limit = format!("broadcast.stable-latency.max < {limit}");
        let report = simulate(&retrying(retry, &keys), &limit);
        assert_eq!(report.validity, validity, "{retry}, {limit}");

        let is_missed = report.anomalies.iter().any(|each| each.metric.is_some());
        assert_eq!(is_missed, validity == Validity::Invalid, "{retry}, {limit}");
    }
}

#[test]
fn recovery_counts_from_a_fault_that_ends_early() {
    let keys = format!("time-limit = 10\nrate = 60\n{EARLY_PARTITION}");
    let slow = simulate(&retrying("3s", &keys), "time.recovery < 2s");
    assert_eq!(slow.validity, Validity::Invalid);
    assert!((2000..4500).contains(&millis(&slow, "time.recovery")));
    assert!(slow.anomalies[0].text.contains("after partition-1 ended"));

    let recovery = slow.metrics.get("time.recovery").and_then(Metric::range);
    assert_eq!(slow.faults[0].catch_up, recovery);

    let fast = simulate(&retrying("100ms", &keys), "time.recovery < 2s");
    assert_eq!(fast.validity, Validity::Valid);
}

#[test]
fn recovery_that_no_read_has_seen_meets_no_limit() {
    for keys in ["rate = 1", "rate = 60\nfaults.operations-until = '2500ms'"] {
        let keys = format!("time-limit = 10\n{keys}\n{EARLY_PARTITION}");
        let report = simulate(&retrying("1s", &keys), "time.recovery < 100ms");
        assert_ne!(report.validity, Validity::Valid, "{keys}");
    }
}

#[test]
fn node_without_a_client_is_timed_by_its_deliveries() {
    let keys = format!("time-limit = 10\nrate = 30\nconcurrency = 4\n{EARLY_PARTITION}");
    let limit = "broadcast.propagation.time-to-all.max < 1s";
    let followed = simulate(&retrying("3s", &keys), limit);
    assert_eq!(followed.validity, Validity::Invalid);

    let by_reads = simulate(
        &retrying("3s", &format!("{keys}\nno-messages = true")),
        limit,
    );
    assert_eq!(by_reads.validity, Validity::Unknown);
    assert!(by_reads.anomalies[0].text.contains("--concurrency"));
}

#[test]
fn advice_for_an_undecided_stable_latency_works() {
    let keys = "workload = 'broadcast'\nbuiltin = 'flood'\ntime-limit = 10\nlatency = 100";
    let limit = "broadcast.stable-latency.median < 250ms";
    let undecided = simulate(keys, limit);
    assert_eq!(undecided.validity, Validity::Unknown);
    let text = &undecided.anomalies[0].text;
    assert!(text.contains("limit broadcast.propagation.time-to-all.p50 instead"));
    assert!(text.contains("--maelstrom-timing"), "{text}");

    let by_messages = simulate(keys, "broadcast.propagation.time-to-all.p50 < 250ms");
    assert_eq!(by_messages.validity, Validity::Invalid);
    let as_maelstrom = simulate(&format!("{keys}\nmaelstrom-timing = true"), limit);
    assert_eq!(as_maelstrom.validity, Validity::Valid);
    assert!(millis(&as_maelstrom, "broadcast.stable-latency.max") <= 300);
}

#[test]
fn advice_for_an_undecided_time_to_all_nodes_works() {
    let keys = "workload = 'broadcast'\nbuiltin = 'hub:down=6s'\nno-messages = true\n\
                time-limit = 3";
    let limit = "broadcast.propagation.time-to-all.max < 8s";
    let undecided = simulate(&format!("{keys}\nrate = 100"), limit);
    assert!(undecided.anomalies[0].text.contains("--recovery-frequent"));
    let frequent = simulate(
        &format!("{keys}\nrate = 100\nrecovery-frequent = true"),
        limit,
    );
    assert_eq!(frequent.validity, Validity::Valid);

    let keys = "workload = 'broadcast'\nbuiltin = 'flood'\nno-messages = true\ntime-limit = 30";
    let limit = "broadcast.propagation.time-to-all.median < 500ms";
    assert!(simulate(keys, limit).anomalies[0].text.contains("--rate"));
    let busy = simulate(&format!("{keys}\nrate = 100"), limit);
    assert_eq!(busy.validity, Validity::Valid);
}

#[test]
fn stable_latency_is_shown_only_on_request() {
    let keys = "workload = 'broadcast'\nbuiltin = 'flood'\ntime-limit = 2\nlatency = 100";
    for (more, limit, is_shown) in [
        ("", "ops.ok > 0", false),
        ("no-messages = true", "ops.ok > 0", false),
        ("maelstrom-timing = true", "ops.ok > 0", true),
        ("", "broadcast.stable-latency.max < 1m", true),
    ] {
        let report = simulate(&format!("{keys}\n{more}"), limit);
        let summary = swelkie_report::summary::summary(&report, false);
        assert!(summary.contains("\npropagation "), "{summary}");
        assert_eq!(summary.contains("\nstable after "), is_shown, "{summary}");
    }
}

#[test]
fn overlapping_faults_are_no_slow_recovery() {
    const KILLED_TWICE: &str = "{ kind = 'kill', targets = 'n0', at = '2s', for = '3s' }, \
                                { kind = 'kill', targets = 'n0', at = '4s', for = '5s' }";
    // The node is killed again before the partition has let it catch up.
    const CUT_OFF: &str = "{ kind = 'kill', targets = 'n0', at = '1s', for = '1s' }, \
                           { kind = 'partition', targets = 'n0', at = '1500ms', for = '8s' }, \
                           { kind = 'kill', targets = 'n0', at = '7s', for = '1s' }";
    for (workload, node) in [
        ("broadcast", "flood-retry"),
        ("broadcast", "g-set"),
        ("g-counter", "g-counter"),
    ] {
        for faults in [KILLED_TWICE, CUT_OFF] {
            let keys = format!(
                "workload = '{workload}'\nbuiltin = '{node}'\ntime-limit = 12\nrate = 20\n\
                 faults.fault = [{faults}]"
            );
            let report = simulate(&keys, "time.recovery < 2500ms");
            assert_eq!(report.validity, Validity::Valid, "{keys}");
        }
    }
}

#[test]
fn recovery_just_within_its_limit_is_valid() {
    // The last values need three hops.
    let keys =
        "workload = 'broadcast'\nbuiltin = 'flood'\ntime-limit = 2\nrate = 200\nlatency = 250";
    let report = simulate(keys, "time.recovery < 1s");
    assert_eq!(report.validity, Validity::Valid);
    assert!(millis(&report, "time.recovery") > 640);
}

#[test]
fn recovery_covers_a_fault_that_another_one_outlasts() {
    let faults = "faults.fault = [{ kind = 'partition', targets = 'n4', at = '1s', for = '2s' }, \
                  { kind = 'duplicate', probability = '5%' }]";
    let keys = format!("time-limit = 10\nrate = 50\n{faults}");
    let report = simulate(&retrying("5s", &keys), "time.recovery < 1s");
    assert_eq!(report.validity, Validity::Invalid);
}

#[test]
fn values_that_a_fault_delays_past_the_last_read_decide_only_the_median() {
    let keys = format!("time-limit = 5\nrate = 50\nrecovery-fixed = true\n{LATE_PARTITION}");
    for (statistic, validity) in [("max", Validity::Unknown), ("p50", Validity::Valid)] {
        let limit = format!("broadcast.stable-latency.{statistic} < 1s");
        let report = simulate(&retrying("5s", &keys), &limit);
        assert_eq!(report.validity, validity, "{limit}");
    }
}

#[test]
fn rare_polls_are_no_lag() {
    let keys = "workload = 'kafka'\nbuiltin = 'kafka'\ntime-limit = 20";
    let report = simulate(keys, "kafka.lag.p50 < 1s");
    assert_ne!(report.validity, Validity::Invalid);
    assert_eq!(report.metrics.get("kafka.lag.max").unwrap().ends()[0], 0.0);
}

#[test]
fn raft_that_keeps_clients_waiting_in_a_partition_misses_a_limit_on_the_latency() {
    let keys = "workload = 'lin-kv'\nbuiltin = 'raft'\nnemesis = 'partition'\ntime-limit = 20\n\
                rate = 50";
    let report = simulate(keys, "ops.latency.max < 500ms");
    assert!(report.metrics.count_of("ops.fail.timeout") > 0);
    assert_eq!(report.validity, Validity::Invalid);

    let report = simulate(keys, "time.first-success < 500ms");
    assert_ne!(report.validity, Validity::Invalid);
}

#[test]
fn wait_for_a_paused_node_is_no_latency() {
    let keys = "workload = 'echo'\nbuiltin = 'echo'\nrate = 20\ntime-limit = 5\n\
                faults.fault = [{ kind = 'pause', targets = 'n0', at = '1s', for = '2s' }]";
    let report = simulate(keys, "ops.latency.max < 500ms");
    assert_eq!(report.validity, Validity::Valid);
    assert_eq!(
        report.metrics.get("ops.ok"),
        report.metrics.get("ops.count")
    );
}

#[test]
fn request_that_cannot_reach_its_node_is_no_latency() {
    for faults in [
        "{ kind = 'pause', targets = 'n0', at = '1s', for = '1s' }, \
         { kind = 'pause', targets = 'n0', at = '1500ms', for = '12s' }",
        "{ kind = 'loss', probability = '50%', from = 'clients' }",
    ] {
        let keys = format!(
            "workload = 'echo'\nbuiltin = 'echo'\nrate = 20\ntime-limit = 15\n\
             faults.fault = [{faults}]"
        );
        let report = simulate(&keys, "ops.latency.max < 500ms");
        assert!(report.metrics.get("ops.ok") != report.metrics.get("ops.count"));
        assert_eq!(report.validity, Validity::Valid, "{faults}");
    }
}

#[test]
fn requests_to_a_killed_node_are_no_outage() {
    for nodes in 3..9 {
        let keys = format!(
            "workload = 'echo'\nbuiltin = 'echo'\nnemesis = 'kill'\nnode-count = {nodes}\ntime-limit = 30"
        );
        let report = simulate(&keys, "time.longest-outage < 100ms");
        assert_ne!(report.validity, Validity::Invalid, "{nodes} nodes");
    }
}

#[test]
fn idle_clients_are_no_outage() {
    let keys = "workload = 'echo'\nbuiltin = 'echo'\ntime-limit = 10\nrate = 1";
    let report = simulate(keys, "time.longest-outage < 1ms");
    assert_eq!(report.validity, Validity::Valid);
}

#[test]
fn rate_includes_the_time_in_which_all_clients_wait() {
    let keys = "workload = 'echo'\nbuiltin = 'echo'\nnode-count = 1\ntime-limit = 4\nrate = 100\n\
                faults.fault = [{ kind = 'pause', targets = 'n0', at = '1s' }]";
    let report = simulate(keys, "ops.rate > 80");
    assert_eq!(report.validity, Validity::Invalid);
    let rate = report.metrics.get("ops.rate").unwrap().as_f64();
    assert!((20.0..30.0).contains(&rate), "{rate}");
}

#[test]
fn outage_is_not_measured_if_faults_always_touch_a_majority() {
    let keys = "workload = 'echo'\nbuiltin = 'echo'\nnode-count = 1\ntime-limit = 2\n\
                faults.fault = [{ kind = 'pause', targets = 'n0', at = '0s' }]";
    let report = simulate(keys, "time.longest-outage < 1s");
    assert_eq!(report.metrics.get("time.longest-outage"), None);
    assert_eq!(report.validity, Validity::Unknown);
}

#[test]
fn lost_count_is_that_of_the_verdict() {
    let keys = "workload = 'broadcast'\nbuiltin = 'sample:fanout=4'\nnode-count = 10\n\
                topology = 'total'\nrate = 100\ntime-limit = 5";
    let report = simulate(keys, "broadcast.lost-count == 0");
    let lost = report.anomalies.iter().filter(|each| each.kind == "lost");
    let count: u64 = lost.map(|each| each.count()).sum();
    assert_eq!(report.metrics.count_of("broadcast.lost-count"), count);

    // Maelstrom's rule finds fewer, because it pools the reads of all nodes.
    let unstable = report.metrics.count_of("broadcast.attempt-count")
        - report.metrics.count_of("broadcast.stable-count");
    assert!(unstable < count, "{unstable} of {count}");
}

#[test]
fn busiest_node_is_the_hub() {
    let keys = "workload = 'broadcast'\nbuiltin = 'hub'\nnode-count = 9\ntime-limit = 2\nrate = 50";
    let report = simulate(keys, "net.busiest-node.msgs < 10");
    assert_eq!(report.validity, Validity::Invalid);

    let from_hub = || report.links.iter().filter(|link| link.src == "n0");
    let messages: u64 = from_hub().map(|link| link.messages).sum();
    let bytes: u64 = from_hub().map(|link| link.bytes).sum();
    assert_eq!(report.metrics.count_of("net.busiest-node.msgs"), messages);
    assert_eq!(report.metrics.count_of("net.busiest-node.bytes"), bytes);

    let summary = swelkie_report::summary::summary(&report, false);
    let line = format!("busiest node  n0 sent {messages} messages");
    assert!(summary.contains(&line), "{summary}");
}
