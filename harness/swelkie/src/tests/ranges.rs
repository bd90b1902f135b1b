//! Seeded property tests of the rules by which times are measured, over built-in nodes and random
//! faults.

use std::fs;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_analysis::propagation::{AddedValues, Selection, StoredValues};
use swelkie_checkers::{Metric, Nanos, TimeRange, Validity};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Seed;
use swelkie_store::archive::Archive;

use crate::{FaultKind, RunSpec};

const MILLISECOND: Nanos = 1_000_000;

/// Returns a random test of nodes that keep their values on disk, and that tolerate its faults.
fn random_test(seed: u64) -> RunSpec {
    let mut rng = Seed(seed).fork("test");
    let nodes = ["flood-retry", "flood-retry:retry=1500ms", "hub-acked"];
    let faults = [
        "partition",
        "kill",
        "pause",
        "partition,kill",
        "partition,pause,duplicate",
    ];
    let keys = format!(
        "workload = 'broadcast'\nsim = true\nno-report = true\nseed = {seed}\ntime-limit = 5\n\
         nemesis-interval = 1\nbuiltin = '{}'\nnemesis = '{}'\nrate = {}\nlatency = {}",
        nodes.choose(&mut rng).unwrap(),
        faults.choose(&mut rng).unwrap(),
        rng.random_range(5..40),
        rng.random_range(1..100),
    );
    toml::from_str(&keys).unwrap()
}

fn run(spec: RunSpec) -> (tempfile::TempDir, Archive) {
    let directory = tempfile::tempdir().unwrap();
    let spec = RunSpec {
        store: Some(directory.path().to_owned()),
        ..spec
    };
    crate::run(&spec).unwrap();
    let archive = Archive::open(&directory.path().join("latest")).unwrap();
    (directory, archive)
}

#[test]
fn number_in_a_limit_does_not_change_the_history() {
    let metrics = [
        "time.recovery",
        "time.first-success",
        "broadcast.stable-latency.max",
    ];
    for seed in 0..12 {
        let metric = metrics[seed as usize % metrics.len()];
        let mut rng = Seed(seed).fork("limits");
        let histories = [1..500, 500..20_000].map(|millis| {
            let limit = format!("{metric} < {}ms", rng.random_range(millis));
            let (_store, archive) = run(RunSpec {
                assert: Some(vec![limit.into()]),
                ..random_test(seed)
            });
            fs::read(archive.directory.join("history.jsonl")).unwrap()
        });
        assert!(histories[0] == histories[1], "seed {seed}");
    }
}

/// The first delivery of an acknowledged value to a node.
struct Delivery {
    node: String,
    invoked: Nanos,
    acked: Nanos,
    arrived: Nanos,
}

fn deliveries(archive: &Archive) -> Vec<Delivery> {
    let operations = archive.operations().unwrap();
    let mut stored = StoredValues::new(archive, &operations);
    let propagation = stored.trace(Selection::All, u64::MAX).unwrap();
    let added = AddedValues::from_history(&stored.history);

    let mut deliveries = Vec::new();
    for path in propagation.paths() {
        let Some(add) = added.add_times(path.value_id) else {
            continue;
        };
        for (index, node) in archive.report.nodes().iter().enumerate() {
            if let (Some(acked), Some(first)) = (add.acked, path.first_arrival(index)) {
                deliveries.push(Delivery {
                    node: node.clone(),
                    invoked: add.invoked,
                    acked,
                    arrived: path.arrivals[first].at_ns,
                });
            }
        }
    }
    deliveries
}

/// Returns the milliseconds after `end` in which `delivery` was due, and no fault prevented it.
fn true_wait(end: Nanos, delivery: &Delivery, faults: &[FaultRecord]) -> Nanos {
    let period = |fault: &FaultRecord| Some(fault.start?.nanos()..fault.end?.nanos());

    // A node that is killed starts over, and what follows counts toward that kill.
    let kills = faults.iter().filter(|fault| {
        fault.scope.action == FaultKind::Kill && fault.scope.nodes.contains(&delivery.node)
    });
    let next_kill = kills
        .filter_map(period)
        .map(|kill| kill.start)
        .filter(|&start| start > end)
        .min();
    let arrived = delivery.arrived.min(next_kill.unwrap_or(Nanos::MAX));

    let blocked: Vec<_> = faults
        .iter()
        .filter(|fault| fault.scope.action != FaultKind::Duplicate && fault.affected > 0)
        .filter_map(period)
        .filter(|blocked| blocked.end <= arrived)
        .collect();
    let moments = (end..arrived).step_by(MILLISECOND as usize);
    let free = moments.filter(|moment| !blocked.iter().any(|period| period.contains(moment)));
    free.count() as Nanos * MILLISECOND
}

/// Asserts that `range` contains `truth`. The oracle counts in whole milliseconds, and ignores the
/// 10 ms that a restart takes.
#[track_caller]
fn assert_contains(range: TimeRange, truth: Nanos, context: &str) {
    let tolerance = 15 * MILLISECOND;
    let is_within =
        range.at_least <= truth + tolerance && truth <= range.upper().saturating_add(tolerance);
    assert!(
        is_within,
        "{context}: {range} lacks {}",
        TimeRange::exact(truth)
    );
}

#[test]
fn every_range_contains_the_time_that_the_journal_shows() {
    let mut narrowed = 0;
    for seed in 0..24 {
        let spec = RunSpec {
            recovery_frequent: Some(seed % 3 == 1),
            recovery_fixed: Some(seed % 3 == 2),
            ..random_test(seed)
        };
        let (_store, archive) = run(spec.clone());
        assert_eq!(archive.report.validity, Validity::Valid, "seed {seed}");
        let deliveries = deliveries(&archive);

        // Without the messages, the same run has only its reads to go by.
        let (_other_store, by_reads) = run(RunSpec {
            no_messages: Some(true),
            ..spec
        });

        let faults = &archive.report.faults;
        let healed = archive.report.milestones.healed.unwrap().nanos();
        let catch_up = |end| {
            let due = deliveries.iter().filter(|each| each.acked <= end);
            due.map(|each| true_wait(end, each, faults))
                .max()
                .unwrap_or(0)
        };
        let truths: Vec<Nanos> = faults
            .iter()
            .map(|fault| catch_up(fault.end.unwrap().nanos()))
            .collect();
        let recovery = truths.iter().copied().fold(catch_up(healed), Nanos::max);

        // The values that a fault has delayed well beyond the time limit.
        let last_fault = faults
            .iter()
            .filter(|fault| fault.affected > 0)
            .filter_map(|fault| fault.end)
            .max();
        let is_late = |each: &&Delivery| {
            each.arrived > healed + 600 * MILLISECOND
                && last_fault.is_some_and(|end| each.invoked <= end.nanos())
        };
        let latency = |each: &Delivery| each.arrived.saturating_sub(each.acked);
        let slowest = deliveries.iter().map(latency).max().unwrap_or(0);
        let slowest_late = deliveries
            .iter()
            .filter(is_late)
            .map(latency)
            .max()
            .unwrap_or(0);

        for report in [&archive.report, &by_reads.report] {
            let context = format!("seed {seed}, no messages: {}", report.spec.no_messages());
            for (fault, &truth) in report.faults.iter().zip(&truths) {
                assert_contains(
                    fault.catch_up.unwrap(),
                    truth,
                    &format!("{context}, {}", fault.name),
                );
            }

            let range = |name| report.metrics.get(name).and_then(Metric::range).unwrap();
            assert_contains(range("time.recovery"), recovery, &context);

            // Maelstrom's definition allows for the time between two reads.
            let stable = range("broadcast.stable-latency.max");
            assert!(stable.at_least <= slowest, "{context}: {stable}");
            let upper = stable.upper().saturating_add(250 * MILLISECOND);
            assert!(
                slowest_late <= upper,
                "{context}: {stable} lacks {slowest_late}"
            );
        }

        let widths = [&archive, &by_reads].map(|run| {
            let time = run.report.metrics.get("time.recovery").unwrap().ends();
            time[1] - time[0]
        });
        narrowed += usize::from(widths[0] < widths[1]);
    }
    assert!(
        narrowed >= 20,
        "the messages narrowed only {narrowed} ranges"
    );
}
