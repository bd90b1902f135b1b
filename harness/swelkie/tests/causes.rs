//! What stands behind a red run is named, by a key that any run with this defect has.

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, story};

/// Nodes that are broken in one way each, under which faults, and what the records prove.
const BROKEN: [(&str, &str, &str, &str); 5] = [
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

/// The same in Python, by a beginner; and what the first sentence has to say.
const MISTAKES: [(&str, &str, &str, &str, &str); 6] = [
    (
        "unique-ids",
        "duplicate-id",
        "kill",
        "duplicate-id/state-reset",
        "was ended by nemesis-kill-1",
    ),
    (
        "unique-ids",
        "trusted-clock",
        "clock",
        "duplicate-id/clock-rollback",
        "had its clock set back as nemesis-clock-",
    ),
    (
        "broadcast",
        "keys",
        "",
        "lost/type-mismatch",
        r#"0 was given, reads show "0""#,
    ),
    (
        "broadcast",
        "waits",
        "partition",
        "no-final-read/blocked-on-reply",
        "asked n",
    ),
    // It has always just asked, and is always answered.
    ("broadcast", "polls", "", "unresponsive", ""),
    (
        "broadcast",
        "crash",
        "",
        "crashed/KeyError",
        "\n  KeyError: 'n0'\nn1, n2, n3 and n4 did",
    ),
];

fn under(run: Run, seed: u64, nemesis: &str) -> Report {
    let run = run.with(|options| {
        options.sim = true;
        options.seed = Seed(seed);
        options.rate = Rate::PerSecond(20.0);
        options.latency.mean = Duration::from_millis(20);
        options.nemesis = nemesis.split_terminator(',').map(str::to_owned).collect();
        options.nemesis_interval = Duration::from_secs(2);
    });
    run.report()
}

/// Every case belongs to one cause, and those that people see counted are counted alike.
fn adds_up(report: &Report) {
    let told = story(report);
    let mut belongs = vec![0; report.anomalies.len()];
    let mut cases: BTreeMap<&str, u64> = BTreeMap::new();
    for cause in &report.causes {
        (cause.anomalies.iter()).for_each(|&index| belongs[index] += 1);
        for (kind, count) in &cause.cases {
            *cases.entry(kind).or_default() += count;
        }
    }
    assert!(belongs.iter().all(|&causes| causes == 1), "{told}");
    for (kind, count) in cases {
        let counted = match count {
            1 => kind.to_owned(),
            _ => format!("{kind} ×{count}"),
        };
        assert!(report.headline.contains(&counted), "{counted} in {told}");
    }
}

#[test]
fn each_defect_has_its_cause_whatever_the_seed_and_every_case_belongs_to_one() {
    for (workload, node, nemesis, key) in BROKEN {
        for seed in 1..4 {
            let report = under(Run::sim(workload, node), seed, nemesis);
            let keys: Vec<&str> = report.causes.iter().map(|cause| &*cause.key).collect();
            assert_eq!(keys, [key], "{node}, seed {seed}: {}", story(&report));
            let cause = &report.causes[0];
            assert!(cause.advice().is_some(), "{key} has no advice");
            assert_eq!(cause.faults.is_empty(), nemesis.is_empty(), "{cause:?}");
            let is_it = |name: &String| name.contains(nemesis);
            assert!(cause.faults.iter().all(is_it), "{cause:?}");
            adds_up(&report);
        }
    }
}

#[test]
fn a_beginners_mistake_is_named_by_the_first_sentence() {
    for (workload, mistake, nemesis, key, sentence) in MISTAKES {
        let node = match workload {
            "unique-ids" => "planted/ids.py",
            _ => "beginner.py",
        };
        let run = Run::script(workload, node, &[mistake]);
        let run = run.with(|options| options.time_limit = Duration::from_secs(9));
        let report = under(run, 1, nemesis);
        let cause = &report.causes[0];
        assert_eq!(cause.key, key, "{mistake}: {}", story(&report));
        assert!(cause.text.contains(sentence), "{mistake}: {}", cause.text);
        adds_up(&report);
    }
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Node.js")]
fn a_sum_that_rests_on_an_old_value_of_seq_kv_is_told_with_that_value() {
    // The last read of each node shows the newest value or an older one, by chance.
    let mut reports = (1..10).map(|seed| {
        let run = Run::script("g-counter", "counter.js", &[]).nodes(3);
        let run = run.with(|options| options.recovery.fixed = true);
        under(run, seed, "")
    });
    let report = reports.find(|report| report.exit_status != 0);
    let report = report.expect("one in two is wrong");
    assert_eq!(report.causes[0].key, "wrong-sum/stale-read");
    let told = &report.causes[0].text;
    assert!(told.contains(". seq-kv gave it "), "{told}");
    adds_up(&report);
}

#[test]
fn a_wrong_merge_is_told_from_what_a_restart_may_have_lost() {
    for (nemesis, key) in [("", "wrong-sum/converged-wrong"), ("kill", "wrong-sum")] {
        let run = Run::script("g-counter", "planted/counter.py", &["wrong-merge"]).nodes(2);
        let run = run.with(|options| options.time_limit = Duration::from_secs(9));
        let report = under(run, 1, nemesis);
        assert_eq!(report.causes[0].key, key, "{}", story(&report));
        adds_up(&report);
    }
}

/// A `#[test]` that fails says why, and where to read on.
#[test]
#[should_panic(expected = "nobody sent them again")]
fn a_test_of_a_run_that_is_not_valid_fails_with_the_cause() {
    let run = Run::sim("broadcast", "flood");
    let run = run.with(|options| options.nemesis = vec!["partition".to_owned()]);
    run.report().assert_valid();
}

#[test]
fn headline_counts_unlisted_anomalies() {
    let restart = "[[fault]]\nkind = 'restart'\ntargets = 'all'\nat = '10s'";
    let mut run = Run::script("unique-ids", "planted/ids.py", &["duplicate-id"])
        .nodes(1)
        .schedule(restart);
    (run.options.sim, run.options.time_limit) = (true, Duration::from_secs(20));
    let report = run.report();
    let count = report
        .metrics
        .get("unique-ids.duplicated-count")
        .unwrap()
        .as_f64();
    assert!(count > 9.0, "{count}");
    assert_eq!(report.headline, format!("duplicate-id ×{count}"));
}
