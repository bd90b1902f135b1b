//! Root-cause analysis: each defect maps to a cause key that is stable across seeds.

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie::{Concurrency, FaultKind};
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_report::advice;
use swelkie_report::summary::summary;
use swelkie_store::report::{Reason, Report};
use swelkie_testing::test_size;

use crate::common::{Run, report_json};

/// Built-in nodes with one seeded bug each, as (workload, node, nemesis, expected cause key).
const BUGGY_NODES: [(&str, &str, &str, &str); 5] = [
    ("broadcast", "flood", "partition", "lost/not-retried"),
    ("broadcast", "broken-never-gossip", "", "lost/never-sent"),
    ("broadcast", "broken-drops-every-7th", "", "lost/not-stored"),
    (
        "broadcast",
        "broken-forgets-on-kill",
        "kill",
        "lost/lost-on-restart",
    ),
    ("kafka", "broken-kafka-reuses-offsets", "", "overwritten"),
];

/// Python nodes with typical beginner bugs, as (workload, bug, nemesis, expected cause key).
const BEGINNER_BUGS: [(&str, &str, &str, &str); 6] = [
    (
        "unique-ids",
        "duplicate-id",
        "kill",
        "duplicate-id/state-reset",
    ),
    (
        "unique-ids",
        "trusted-clock",
        "clock",
        "duplicate-id/clock-rollback",
    ),
    ("broadcast", "keys", "", "lost/type-mismatch"),
    (
        "broadcast",
        "waits",
        "partition",
        "unresponsive/blocked-on-reply",
    ),
    // This node always has a request in flight, but each is answered, so it is not blocked.
    ("broadcast", "polls", "", "unresponsive"),
    ("broadcast", "crash", "", "crashed/KeyError@beginner.py:49"),
];

fn simulate(run: Run, seed: u64, nemesis: &str) -> Report {
    let run = run.with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(seed));
        options.rate = Some(Rate::PerSecond(20.0));
        options.latency = Some(Duration::from_millis(20));
        options.nemesis = Some(
            nemesis
                .split_terminator(',')
                .map(|kind| swelkie::FaultKind::parse(kind).unwrap())
                .collect(),
        );
        options.nemesis_interval = Some(Duration::from_secs(2));
    });
    run.report()
}

/// Asserts that each anomaly has exactly one cause, and that the causes' counts match the headline.
fn assert_causes_cover_anomalies(report: &Report) {
    let json = report_json(report);
    let mut cause_counts = vec![0; report.anomalies.len()];
    let mut cases: BTreeMap<&str, u64> = BTreeMap::new();
    for cause in &report.causes {
        (cause.anomalies.iter()).for_each(|&index| cause_counts[index] += 1);
        let kind = cause.main_kind(&report.anomalies).unwrap();
        *cases.entry(kind.as_str()).or_default() += cause.cases[kind];
    }
    assert!(cause_counts.iter().all(|&causes| causes == 1), "{json}");
    for (kind, count) in cases {
        let counted = match count {
            1 => kind.to_owned(),
            _ => format!("{kind} ×{count}"),
        };
        assert!(report.headline.contains(&counted), "{counted} in {json}");
    }
}

#[test]
#[ignore = "slow"]
fn cause_keys_are_stable_across_seeds() {
    for (workload, node, nemesis, key) in BUGGY_NODES {
        for seed in 1..=test_size(1, 3) {
            let report = simulate(Run::sim(workload, node), seed, nemesis);
            let keys: Vec<&str> = report.causes.iter().map(|cause| &*cause.key).collect();
            assert_eq!(keys, [key], "{node}, seed {seed}: {}", report_json(&report));
            let cause = &report.causes[0];
            let has_one_common_cause = ["lost/not-retried", "overwritten"].contains(&key);
            assert_eq!(
                advice::for_cause(&report, cause).is_some(),
                has_one_common_cause,
                "{key}"
            );
            assert_eq!(cause.faults.is_empty(), nemesis.is_empty(), "{cause:?}");
            let matches_nemesis = |name: &String| name.contains(nemesis);
            assert!(cause.faults.iter().all(matches_nemesis), "{cause:?}");
            assert_causes_cover_anomalies(&report);
        }
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn misspelled_field_is_reported_once() {
    let run = Run::script("broadcast", "beginner.py", &["typo"]).with(|options| {
        options.node_count = Some(2);
        options.time_limit = Some(Duration::from_secs(1));
        options.recovery = Some(Duration::from_secs(1));
    });
    let report = simulate(run, 1, "");
    assert_causes_cover_anomalies(&report);

    let text = summary(&report, false);
    assert_eq!(text.matches("`messages` is missing").count(), 1, "{text}");
    assert!(text.contains("mesages"), "{text}");
}

#[test]
#[ignore = "slow"]
fn silence_before_the_first_fault_blames_none_and_quotes_its_node() {
    let run = Run::script("broadcast", "beginner.py", &["deaf"]).with(|options| {
        options.node_count = Some(3);
        options.time_limit = Some(Duration::from_secs(4));
        options.rpc_timeout = Some(Duration::from_millis(500));
        options.recovery = Some(Duration::from_secs(1));
    });
    let report = simulate(run, 1, "partition");

    let text = summary(&report, false);
    assert!(text.contains("No fault was involved"), "{text}");
    let logs = &report.run.last_logs;
    assert!(logs.iter().all(|line| line.node == "n0"), "{text}");
    assert!(text.contains("n0: ignoring"), "{text}");
}

#[test]
fn losses_in_a_large_cluster_are_not_counted_node_by_node() {
    let run = Run::sim("broadcast", "broken-never-gossip").with(|options| {
        options.node_count = Some(12);
        options.time_limit = Some(Duration::from_secs(10));
    });
    let report = simulate(run, 1, "");

    let text = report.causes[0].description(&report.anomalies);
    assert!(text.contains("never reached one or more of n"), "{text}");
    assert_eq!(text.matches("never reached").count(), 1, "{text}");
}

#[test]
fn counts_and_examples_of_a_cause_agree() {
    let clause = regex_lite::Regex::new(r"(?:^|; )(\d+) (?:values? )?never reached").unwrap();
    let named_value = regex_lite::Regex::new(r"[Vv]alue (\d+)").unwrap();
    let mut has_split_placeholder = false;

    for seed in 1..=4 {
        let run = Run::sim("broadcast", "flood").with(|options| {
            options.time_limit = Some(Duration::from_secs(10));
        });
        let report = simulate(run, seed, "partition,kill");
        let printed = summary(&report, false);
        assert_causes_cover_anomalies(&report);

        for cause in &report.causes {
            let total: u64 = cause.cases.values().sum();
            let listed = cause
                .anomalies
                .iter()
                .map(|&index| report.anomalies[index].count());
            assert_eq!(listed.sum::<u64>(), total, "{cause:?}");

            let Some(text) = &cause.text else { continue };
            let counts = clause
                .captures_iter(text)
                .map(|found| found[1].parse::<u64>().unwrap());
            assert!([0, total].contains(&counts.sum()), "{cause:?}");
            if let Some(found) = named_value.captures(text) {
                let command = format!("--follow-value {}\n", &found[1]);
                assert!(printed.contains(&command), "{printed}");
            }
        }
        let placeholders = report
            .anomalies
            .iter()
            .filter_map(|anomaly| anomaly.omitted);
        has_split_placeholder |= placeholders.count() > 1;
    }
    assert!(has_split_placeholder);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn vanished_value_lists_no_later_fault() {
    let run = Run::script("broadcast", "forgets_once.py", &[]).with(|options| {
        options.time_limit = Some(Duration::from_secs(3));
        options.run_to_end = Some(true);
    });
    let schedule = "[[fault]]\nkind = 'pause'\ntargets = ['n0']\nat = '2.5s'\nfor = '1ms'";
    let report = simulate(run.nodes(1).schedule(schedule), 1, "");

    let text = &report.anomalies[0].text;
    assert!(text.contains("No fault had affected"), "{text}");
}

#[test]
fn failed_latency_limit_offers_the_path_of_the_measured_value() {
    let run = Run::sim("broadcast", "flood").with(|options| {
        options.time_limit = Some(Duration::from_secs(2));
        options.assert = Some(vec!["broadcast.stable-latency.max < 1ms".into()]);
    });
    let report = simulate(run, 1, "");

    let value = report.anomalies[0].value.as_ref().unwrap();
    let text = summary(&report, false);
    assert!(text.contains(&format!("after value {value} was")), "{text}");
    assert!(text.contains(&format!("--follow-value {value}")), "{text}");
}

#[test]
#[ignore = "slow"]
fn beginner_bugs_are_explained() {
    let mut output = String::new();
    for (workload, bug, nemesis, key) in BEGINNER_BUGS {
        let node = match workload {
            "unique-ids" => "buggy/ids.py",
            _ => "beginner.py",
        };
        // A node that polls all the time is slow to simulate, and needs no peers.
        let node_count = if bug == "polls" { 1 } else { 5 };
        let run = Run::script(workload, node, &[bug]).nodes(node_count);
        let run = run.with(|options| options.time_limit = Some(Duration::from_secs(9)));
        let report = simulate(run, 1, nemesis);
        // A deadlock is also a lack of progress, which has no explanation of its own.
        let explained = report.causes.iter().find(|cause| cause.text.is_some());
        let cause = explained.unwrap_or(&report.causes[0]);
        assert_eq!(cause.key, key, "{bug}: {}", report_json(&report));
        output += &format!("{bug}: {}\n\n", cause.description(&report.anomalies));
        assert_causes_cover_anomalies(&report);
    }
    // Tracebacks vary with the Python version; keep only their last line.
    let frames = regex_lite::Regex::new(r"(?m)^(    .*|  Traceback.*)\n").unwrap();
    let output = frames.replace_all(&output, "");
    // Virtual timestamps may vary with the interpreter too.
    let times = regex_lite::Regex::new(r"\d+\.\d+ s|\d{10}").unwrap();
    insta::assert_snapshot!(times.replace_all(&output, "[time]"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn drift_is_not_a_clock_rollback() {
    let schedule = r#"fault = [
        { name = "drift", kind = "clock", targets = "n0", drift = "1%", for = "4900ms" },
        { name = "step", kind = "clock", targets = "n0", behind = "3s", at = "5s" },
    ]"#;
    let run = Run::script("unique-ids", "buggy/ids.py", &["trusted-clock"]).nodes(1);
    let run = run.with(|options| options.time_limit = Some(Duration::from_secs(9)));
    let report = simulate(run.schedule(schedule), 1, "");
    assert_eq!(report.causes[0].key, "duplicate-id/clock-rollback");
    assert_eq!(report.causes[0].faults, ["step"]);
}

#[test]
#[ignore = "needs Node.js"]
fn wrong_sum_cites_stale_seq_kv_read() {
    // Each node's last read randomly returns the latest value or a stale one.
    let mut reports = (1..10).map(|seed| {
        let run = Run::script("g-counter", "counter.js", &[]).nodes(3);
        let run = run.with(|options| options.recovery_fixed = Some(true));
        simulate(run, seed, "")
    });
    let report = reports.find(|report| report.exit_status.code() != 0);
    let report = report.expect("about half of the seeds should fail");
    assert_eq!(report.causes[0].key, "wrong-sum/stale-read");
    let text = report.causes[0].text.as_ref().unwrap();
    assert!(text.contains("seq-kv"), "{text}");
    assert_causes_cover_anomalies(&report);
}

#[test]
#[ignore = "slow"]
fn wrong_merge_is_distinguished_from_restart_loss() {
    for (nemesis, key) in [("", "wrong-sum/converged-wrong"), ("kill", "wrong-sum")] {
        let run = Run::script("g-counter", "buggy/counter.py", &["wrong-merge"]).nodes(2);
        let run = run.with(|options| options.time_limit = Some(Duration::from_secs(9)));
        let report = simulate(run, 1, nemesis);
        assert_eq!(report.causes[0].key, key, "{}", report_json(&report));
        assert_causes_cover_anomalies(&report);

        let text = &report.anomalies[0].text;
        assert_eq!(
            text.contains("kill-1 took down"),
            nemesis == "kill",
            "{text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn mistakes_with_a_service_are_told_from_their_lookalikes() {
    for (bug, key) in [
        ("no-retry", "wrong-sum/failed-cas"),
        ("no-fours", "wrong-sum/converged-wrong"),
        ("blocks", "unresponsive/unread-reply"),
        ("gives-up", "no-final-read/unread-reply"),
        ("sleeps", "unresponsive"),
    ] {
        let run = Run::script("g-counter", "buggy/kv_counter.py", &[bug]).nodes(2);
        let run = run.with(|options| {
            options.time_limit = Some(Duration::from_secs(5));
            options.concurrency = Some(Concurrency::Clients(4));
        });
        let report = simulate(run, 1, "");
        assert_eq!(report.causes[0].key, key, "{}", report_json(&report));
        assert_causes_cover_anomalies(&report);
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn error_13_is_not_called_a_crash() {
    let run = Run::script("lin-kv", "errors.py", &["cas", "13"]).nodes(1);
    let run = run.with(|options| options.time_limit = Some(Duration::from_secs(1)));
    assert!(simulate(run, 1, "").metrics.count_of("ops.info.error-13") > 0);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn bad_result_of_a_handler_has_one_headline_and_names_the_handler() {
    let run = Run::script("broadcast", "returns_set.py", &[]).nodes(2);
    let report = simulate(run, 1, "");
    assert_eq!(report.headline, "crashed ×2");
    let text = &report.anomalies[0].text;
    assert!(
        text.contains(", in read") && !text.contains("runtime.py"),
        "{text}"
    );
}

#[test]
fn assert_valid_panics_with_the_cause() {
    let run = Run::sim("broadcast", "flood");
    let run = run.with(|options| options.nemesis = Some(vec![FaultKind::Partition]));
    let report = run.report();
    assert_eq!(report.causes[0].key, "lost/not-retried");
    let panic = std::panic::catch_unwind(|| report.assert_valid()).unwrap_err();
    insta::assert_snapshot!(crate::common::redact(
        panic.downcast_ref::<String>().unwrap()
    ));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn headline_counts_unlisted_anomalies() {
    let restart = "[[fault]]\nkind = 'restart'\ntargets = 'all'\nat = '10s'";
    let mut run = Run::script("unique-ids", "buggy/ids.py", &["duplicate-id"])
        .nodes(1)
        .schedule(restart);
    run.options.sim = Some(true);
    run.options.time_limit = Some(Duration::from_secs(20));
    let report = run.report();
    let count = report
        .metrics
        .get("unique-ids.duplicated-count")
        .unwrap()
        .as_f64();
    assert!(count > 9.0, "{count}");
    assert_eq!(report.headline, format!("duplicate-id ×{count}"));
}

/// Simulates three nodes for three seconds under the schedule `fault = [faults]`.
fn simulate_faults(run: Run, faults: &str) -> Report {
    let run = run.nodes(3).schedule(&format!("fault = [{faults}]"));
    let report = simulate(
        run.with(|options| {
            options.time_limit = Some(Duration::from_secs(3));
            options.recovery = Some(Duration::from_secs(2));
        }),
        1,
        "",
    );
    assert_causes_cover_anomalies(&report);
    report
}

/// Returns the key and the text of each cause, without times, values and totals.
fn explanations(report: &Report) -> String {
    let causes = report.causes.iter();
    let text: Vec<String> = causes
        .map(|cause| {
            format!(
                "{}: {}\n",
                cause.key,
                cause.text.as_deref().unwrap_or_default()
            )
        })
        .collect();
    let varying = regex_lite::Regex::new(r"\d+\.\d+ s|\d+( values| never| messages)|(value )\d+");
    let varying = varying.unwrap();
    varying
        .replace_all(&text.concat(), "${2}#${1}")
        .into_owned()
}

#[test]
#[ignore = "slow"]
fn outbox_bugs_are_explained() {
    let partition = "{ kind = 'partition', targets = ['n0'], at = '500ms', for = '2s' }";
    let restart = |node, at| format!("{{ kind = 'restart', targets = ['{node}'], at = '{at}' }}");
    let between_writes = "{ kind = 'kill', targets = 'sender', at = '1s', for = '100ms', \
                          on = { log = 'stored the number', from = ['n1'] } }";
    let on_delivery = "{ kind = 'kill', targets = ['n0'], at = '500ms', for = '2s', \
                       on = { delivered = { type = 'gossip' }, to = ['n0'] } }";
    let both = on_delivery
        .replace("targets = ['n0']", "targets = 'all'")
        .replace("2s", "1s");
    let cases = [
        ("give-up", partition.to_owned()),
        // n0 is killed before it can acknowledge a value, so its restart has lost nothing.
        ("give-up", on_delivery.to_owned()),
        (
            "volatile-outbox",
            format!("{partition}, {}", restart("n0", "2s")),
        ),
        ("volatile-outbox", both),
        // The second restart comes after n1 has ignored the values, and is not to blame.
        (
            "reused-numbers",
            format!("{}, {}", restart("n0", "1s"), restart("n1", "2900ms")),
        ),
        ("number-first", between_writes.to_owned()),
    ];
    let mut output = String::new();
    for (bug, faults) in cases {
        let report = simulate_faults(Run::script("broadcast", "outbox.py", &[bug]), &faults);
        output += &format!("{bug}\n{}\n", explanations(&report));
    }
    insta::assert_snapshot!(output);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn restart_is_blamed_if_the_nodes_ignore_the_topology() {
    let faults = "{ kind = 'restart', targets = 'next', at = '100ms', every = '130ms' }";
    let run = Run::script("broadcast", "hub_queue.py", &[]).with(|options| {
        options.topology = Some(swelkie::TopologyChoice::Shape("total".parse().unwrap()));
    });
    let report = simulate_faults(run, faults);
    let keys: Vec<&str> = report
        .causes
        .iter()
        .map(|cause| cause.key.as_str())
        .collect();
    assert_eq!(keys, ["lost/not-resumed"], "{}", explanations(&report));
}

#[test]
fn restart_is_not_blamed_if_the_nodes_never_pass_a_value_on() {
    let faults = "{ kind = 'restart', targets = 'next', at = '500ms', every = '500ms' }";
    let report = simulate_faults(Run::sim("broadcast", "broken-never-gossip"), faults);
    let cause = report
        .causes
        .iter()
        .find(|cause| cause.key == "lost/never-sent");
    assert!(
        cause.unwrap().faults.is_empty(),
        "{}",
        explanations(&report)
    );
}

#[test]
fn values_beyond_the_traced_ones_are_not_said_to_have_no_cause() {
    let run = Run::sim("broadcast", "broken-never-gossip").nodes(2);
    let run = run.with(|options| {
        options.rate = Some(Rate::PerSecond(2500.0));
        options.time_limit = Some(Duration::from_secs(1));
    });
    let text = report_json(&run.report()).to_string();
    assert!(text.contains("examined only the first 1,000"), "{text}");
}

#[test]
fn permanent_kill_is_not_a_missing_retry() {
    let kill =
        |node| format!("{{ kind = 'kill', targets = ['{node}'], at = '1s', forever = true }}");
    let isolate = "{ kind = 'partition', targets = ['n2'], at = '500ms', for = '1s' }";
    let mut output = String::new();
    // The topology is n1, n0, n2.
    for faults in [kill("n0"), format!("{isolate}, {}", kill("n2"))] {
        let report = simulate_faults(Run::sim("broadcast", "flood-retry"), &faults);
        output += &format!("{}\n", explanations(&report));
    }
    insta::assert_snapshot!(output);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn restart_that_kept_the_value_is_not_blamed() {
    let faults = "{ name = 'harmless', kind = 'restart', targets = ['n0'], at = '1s' }, \
                  { name = 'culprit', kind = 'kill', targets = 'sender', at = '2s', \
                    on = { disk = 'write' }, for = '100ms' }";
    let run = Run::script("g-set", "durable.py", &["in-place"]).nodes(1);
    let run = run.schedule(&format!("fault = [{faults}]"));
    let report = simulate(
        run.with(|it| it.time_limit = Some(Duration::from_secs(3))),
        1,
        "",
    );
    assert_eq!(report.causes[0].key, "lost/lost-on-restart");
    assert_eq!(report.causes[0].faults, ["culprit"]);
}

#[test]
#[ignore = "slow"]
fn transactions_get_no_counter_advice() {
    let run = Run::script("txn-list-append", "transactions.py", &["blind-write"]).nodes(3);
    let report = simulate(
        run.with(|it| it.time_limit = Some(Duration::from_secs(3))),
        1,
        "",
    );
    let cause = report.causes.iter().find(|it| it.key == "overwritten");
    let advice = advice::for_cause(&report, cause.unwrap()).unwrap();
    assert!(!advice.contains("per node"), "{advice}");
}

#[test]
fn restart_at_the_instant_of_a_reply_is_blamed() {
    for reply in ["broadcast_ok", "read_ok"] {
        let faults = format!(
            "{{ kind = 'restart', targets = 'sender', on = {{ sent.type = '{reply}', times = 5 }} }}"
        );
        let run = Run::sim("broadcast", "broken-forgets-on-kill").nodes(1);
        let run = run.schedule(&format!("fault = [{faults}]"));
        let report = simulate(
            run.with(|it| it.time_limit = Some(Duration::from_secs(1))),
            1,
            "",
        );
        let keys = Vec::from_iter(report.causes.iter().map(|cause| &*cause.key));
        assert_eq!(keys, ["lost/lost-on-restart"], "{reply}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn stall_cites_the_last_reply_and_the_faults_around_it() {
    // Each node waits for its peers before it answers, and never retries.
    let partition = "{ kind = 'partition', targets = ['n1'], at = '1s', for = '1s' }";
    let run = Run::script("broadcast", "beginner.py", &["waits"]).nodes(2);
    let run = run.schedule(&format!("fault = [{partition}]"));
    let report = simulate(
        run.with(|it| it.time_limit = Some(Duration::from_secs(30))),
        1,
        "",
    );
    let stall = report.anomalies.iter().find(|it| it.kind == "unresponsive");
    let text = &stall.expect("a node should stall").text;
    assert!(
        text.contains("stopped answering after its reply to "),
        "{text}"
    );
    assert!(text.contains("around that time: partition-1"), "{text}");
}

/// Returns a simulation of a bug of `lookalikes.py` on three busy nodes, with one round of final reads.
fn lookalike(workload: &str, bug: &str, seed: u64, faults: &str) -> Run {
    let run = Run::script(workload, "lookalikes.py", &[bug]).nodes(3);
    let run = run.schedule(&format!("fault = [{faults}]"));
    run.with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(seed));
        options.rate = Some(Rate::PerSecond(100.0));
        options.concurrency = Some(Concurrency::Clients(9));
        options.latency = Some(Duration::from_millis(10));
        options.time_limit = Some(Duration::from_secs(2));
        options.recovery_fixed = Some(true);
    })
}

fn simulate_lookalike(workload: &str, bug: &str, seed: u64, faults: &str) -> Report {
    let report = lookalike(workload, bug, seed, faults).report();
    assert_causes_cover_anomalies(&report);
    report
}

/// Returns the reasons of the causes that have advice.
fn advised(report: &Report) -> Vec<Reason> {
    let causes = report.causes.iter();
    causes
        .filter(|cause| advice::for_cause(report, cause).is_some())
        .filter_map(|cause| cause.reason)
        .collect()
}

#[test]
#[ignore = "slow"]
fn cas_is_advised_only_for_the_race_behind_the_anomaly() {
    for (workload, bug, expected) in [
        ("g-counter", "shared-key", &[Reason::Overwritten][..]),
        ("g-counter", "own-key", &[Reason::Overwritten]),
        ("g-counter", "ignores-cas", &[Reason::FailedCas]),
        ("kafka", "shared-offset", &[Reason::Overwritten]),
        ("kafka", "ignored-offset", &[]),
    ] {
        let report = simulate_lookalike(workload, bug, 1, "");
        let text = summary(&report, false);
        assert_eq!(report.validity, Validity::Invalid, "{bug}: {text}");
        assert_eq!(advised(&report), expected, "{bug}: {text}");
    }
}

#[test]
fn overwritten_message_is_the_one_that_was_lost() {
    let run = Run::sim("kafka", "broken-kafka-reuses-offsets").with(|options| {
        options.time_limit = Some(Duration::from_secs(10));
        options.concurrency = Some(Concurrency::Clients(10));
    });
    let report = simulate(run, 1, "");

    let text = report.causes[0].description(&report.anomalies);
    let pattern = r#"^value (\d+) of key (\d+) .* wrote value (\d+) to key "log/(\d+)""#;
    let found = regex_lite::Regex::new(pattern).unwrap().captures(text);
    let found = found.unwrap_or_else(|| panic!("{text}"));
    assert_eq!((&found[1], &found[2]), (&found[3], &found[4]), "{text}");
}

#[test]
#[ignore = "slow"]
fn stale_read_is_blamed_only_if_the_stored_sum_is_right() {
    // A read is stale by chance.
    let first_failure = |bug, key| {
        let mut reports = (1..20).map(|seed| simulate_lookalike("g-counter", bug, seed, ""));
        let report = reports.find(|report| report.causes.iter().any(|cause| cause.key == key));
        report.unwrap_or_else(|| panic!("{bug} should fail with {key}"))
    };
    for bug in ["stale", "from-memory"] {
        let report = first_failure(bug, "wrong-sum/stale-read");
        assert_eq!(report.causes.len(), 1, "{}", summary(&report, false));
    }

    // A `cas` from a value to itself is a read, so the key last changed with an add.
    let report = first_failure("confirms", "wrong-sum/stale-read");
    let text = report.causes[0].description(&report.anomalies);
    let pattern = r"accepted a `cas` from the stale value \d+ to itself .* since ([\d.]+) s";
    let found = regex_lite::Regex::new(pattern).unwrap().captures(text);
    let since: f64 = found.unwrap_or_else(|| panic!("{text}"))[1]
        .parse()
        .unwrap();
    assert!(since < 5.0, "{text}");

    // All of these sums are too low, but only a stale read makes them differ.
    for seed in 1..=4 {
        let report = simulate_lookalike("g-counter", "ignores-cas", seed, "");
        assert_eq!(advised(&report), [Reason::FailedCas]);
    }
}

#[test]
#[ignore = "slow"]
fn dropped_gossip_is_blamed_only_if_it_accounts_for_the_sum() {
    let partition = |name, at, length| {
        format!(
            "{{ name = '{name}', kind = 'partition', targets = ['n0'], at = '{at}', for = '{length}' }}"
        )
    };
    let early = partition("early", "500ms", "500ms");
    let both = format!("{early}, {}", partition("late", "1700ms", "1s"));
    for (bug, faults, expected) in [
        ("sends-state", &both, &["late"][..]),
        ("sends-delta", &early, &["early"]),
        ("sends-delta", &both, &["early", "late"]),
        ("skips-adds", &both, &[]),
    ] {
        let report = simulate_lookalike("g-counter", bug, 1, faults);
        let text = summary(&report, false);
        assert_eq!(report.causes.len(), 1, "{bug}: {text}");
        assert_eq!(report.causes[0].faults, expected, "{bug}: {text}");
        assert_eq!(advised(&report).is_empty(), expected.is_empty(), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn hang_comes_first_and_is_not_blamed_on_dropped_messages() {
    // Only the messages of n0 are dropped, and it hangs before the end of the fault.
    let drops =
        "{ kind = 'loss', from = 'n0', probability = '100%', at = '100ms', for = '1800ms' }";
    let run = lookalike("broadcast", "hangs", 1, drops).with(|options| {
        options.time_limit = Some(Duration::from_secs(3));
        options.rpc_timeout = Some(Duration::from_millis(200));
    });
    let report = run.report();

    let keys = Vec::from_iter(report.causes.iter().map(|cause| &*cause.key));
    assert_eq!(keys, ["unresponsive", "lost"], "{}", report_json(&report));
    assert!(report.headline.starts_with("unresponsive, lost"));
}
