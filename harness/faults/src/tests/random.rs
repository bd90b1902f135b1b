//! Tests of `[random]` and `--nemesis`.

use std::collections::BTreeMap;

use swelkie_testing::test_size;

use super::*;
use crate::cluster::group_by_side;

/// Resolves `--nemesis` for five nodes.
fn nemesis(kinds: &str, interval: Duration, limit: Duration, seed: u64) -> Plan {
    let options = nemesis_options(kinds, interval).unwrap();
    let cluster = Participants {
        time_limit: limit,
        ..cluster(5)
    };
    resolve_with(
        &ScheduleSpec::default(),
        &options,
        &cluster,
        &BTreeMap::new(),
        Seed(seed),
    )
    .unwrap()
}

const LONG_RUN: Duration = Duration::from_secs(100_000);

/// Returns the generated faults of one kind.
fn faults_of_kind<'a>(plan: &'a Plan, kind: &str) -> Vec<&'a Fault> {
    let prefix = format!("nemesis-{kind}-");
    plan.schedule
        .faults
        .iter()
        .filter(|fault| fault.name.starts_with(&prefix))
        .collect()
}

#[test]
fn faults_of_one_kind_never_overlap() {
    let plan = nemesis("partition,kill,pause", DEFAULT_INTERVAL, LONG_RUN, 7);
    for kind in ["partition", "kill", "pause"] {
        let faults = faults_of_kind(&plan, kind);
        for pair in faults.windows(2) {
            let end = pair[0].at
                + pair[0]
                    .duration
                    .expect("only the last fault may be open-ended");
            assert!(end <= pair[1].at, "{pair:#?}");
            assert!(pair[0].duration.unwrap() > Duration::ZERO);
        }
        assert!(faults.iter().all(|fault| fault.at < LONG_RUN));
    }
}

#[test]
fn gaps_are_uniform_around_interval() {
    let plan = nemesis("kill", DEFAULT_INTERVAL, LONG_RUN, 7);
    let faults = faults_of_kind(&plan, "kill");
    let mut gaps = Vec::new();
    let mut before = Duration::ZERO;
    for fault in &faults[..faults.len() - 1] {
        let end = fault.at + fault.duration.unwrap();
        gaps.extend([fault.at - before, end - fault.at]);
        before = end;
    }
    let seconds: Vec<f64> = gaps.iter().map(Duration::as_secs_f64).collect();
    let mean = seconds.iter().sum::<f64>() / seconds.len() as f64;
    // For about 10,000 gaps uniform on [0, 20] s, the standard error of the mean is 0.06 s.
    assert!(
        (9.7..10.3).contains(&mean),
        "mean {mean} of {}",
        seconds.len()
    );
    assert!(seconds.iter().all(|gap| *gap <= 20.0));
    let below = seconds.iter().filter(|gap| **gap < 5.0).count() as f64 / seconds.len() as f64;
    assert!(
        (0.22..0.28).contains(&below),
        "expected a quarter of the gaps to be below 5 s, found {below}"
    );
}

#[test]
fn last_fault_may_last_until_final_heal() {
    let mut open = 0;
    for seed in 0..50 {
        let plan = nemesis(
            "pause",
            Duration::from_secs(5),
            Duration::from_secs(30),
            seed,
        );
        let faults = faults_of_kind(&plan, "pause");
        for fault in &faults {
            match fault.duration {
                Some(duration) => assert!(fault.at + duration < Duration::from_secs(30)),
                None => open += 1,
            }
        }
    }
    // On average, half of the runs end during a pause.
    assert!((10..40).contains(&open), "{open}");
}

#[test]
fn adding_kinds_preserves_other_faults() {
    for seed in 0..test_size(1, 5) {
        let alone = nemesis("kill", DEFAULT_INTERVAL, LONG_RUN, seed);
        let together = nemesis("partition,kill,loss", DEFAULT_INTERVAL, LONG_RUN, seed);
        assert_eq!(
            alone.schedule.faults.iter().collect::<Vec<_>>(),
            faults_of_kind(&together, "kill")
        );
    }
}

#[test]
fn kinds_have_independent_times() {
    let plan = nemesis("pause,kill", DEFAULT_INTERVAL, LONG_RUN, 7);
    let times = |kind| {
        faults_of_kind(&plan, kind)
            .iter()
            .map(|fault| fault.at)
            .collect::<Vec<_>>()
    };
    let kills = times("kill");
    let pauses = times("pause");
    let collisions = kills.iter().filter(|time| pauses.contains(time)).count();
    // Each list has 5,000 of 100,000,000 possible times, so 0.25 collisions are expected.
    assert!(collisions < 10, "{collisions} of {}", kills.len());
}

#[test]
fn partition_shapes_match_maelstrom() {
    let plan = nemesis("partition", DEFAULT_INTERVAL, LONG_RUN, 7);
    let mut rings = 0;
    let mut sizes = [0; 5];
    for fault in faults_of_kind(&plan, "partition") {
        match &fault.action {
            Action::Link {
                links: Links::Grudge(_),
                ..
            } => rings += 1,
            Action::Link {
                links: Links::Sides(sides),
                ..
            } => sizes[group_by_side(sides)[0].len()] += 1,
            other => panic!("{other:?}"),
        }
    }
    // `one` and `minority-third` both isolate one of five nodes. `majority` splits them 2 to 3.
    let all = f64::from(rings + sizes[1] + sizes[2]);
    assert_eq!((sizes[0], sizes[3], sizes[4]), (0, 0, 0));
    for (count, expected) in [(rings, 0.25), (sizes[1], 0.5), (sizes[2], 0.25)] {
        let fraction = f64::from(count) / all;
        assert!(
            (fraction - expected).abs() < 0.05,
            "{fraction} for {expected} of {all}"
        );
    }
}

#[test]
fn kills_target_any_number_of_nodes() {
    let plan = nemesis("kill", DEFAULT_INTERVAL, LONG_RUN, 7);
    let mut sizes: Vec<usize> = plan
        .schedule
        .faults
        .iter()
        .map(|fault| match &fault.action {
            Action::Process {
                nodes,
                fault: ProcessFault::Kill,
                forever: false,
                wipe: None,
            } => nodes.len(),
            other => panic!("{other:?}"),
        })
        .collect();
    sizes.sort_unstable();
    sizes.dedup();
    assert_eq!(sizes, [1, 2, 3, 4, 5]);
}

#[test]
fn every_kind_generates_faults_with_targets() {
    for kind in FaultKind::ALL {
        let plan = nemesis(kind.name(), DEFAULT_INTERVAL, LONG_RUN / 10, 7);
        assert!(plan.schedule.faults.len() > 300, "{kind}");
        assert_eq!(plan.warnings, [], "{kind}");
        for fault in &plan.schedule.faults {
            assert!(
                !fault.summary.contains("(none)"),
                "{kind}: {}",
                fault.summary
            );
            assert_eq!((fault.scope.action, fault.origin), (kind, Origin::Random));
            assert!(!kind.is_instantaneous() || fault.duration.is_none());
        }
    }
}

#[test]
fn random_table_sets_parameters_and_window() {
    let plan = plan(
        r#"
        [random]
        kinds = ["loss", "slow", "kill"]
        at = "10s"
        until = "30s"
        interval = "1s"
        loss = "50%"
        slow = "70ms exponential"
        targets = ["minority"]
        "#,
    );
    for fault in &plan.schedule.faults {
        let end = fault.at + fault.duration.expect("every fault ends by `until`");
        assert!(fault.at >= Duration::from_secs(10) && end <= Duration::from_secs(30));
        let is_expected = match &fault.action {
            Action::Process { nodes, .. } => nodes.len() == 2,
            _ if fault.summary.starts_with("loss 50% around n") => true,
            _ => fault
                .summary
                .starts_with("slow by 70ms exponential around n"),
        };
        assert!(is_expected, "{}", fault.summary);
    }
    assert!(plan.schedule.faults.len() > 10);
}

#[test]
fn partitioning_single_node_warns() {
    let options = nemesis_options("partition,kill", DEFAULT_INTERVAL).unwrap();
    let plan = resolve_with(
        &ScheduleSpec::default(),
        &options,
        &cluster(1),
        &BTreeMap::new(),
        Seed(7),
    )
    .unwrap();
    assert!(
        plan.schedule
            .faults
            .iter()
            .all(|fault| fault.name.starts_with("nemesis-kill"))
    );
    assert_eq!(
        warnings(&plan),
        ["cannot generate a random partition with 1 node; this kind is skipped"]
    );
}

#[test]
fn run_too_short_for_nemesis_warns() {
    let short = Duration::from_millis(2);
    let plan = nemesis("kill", DEFAULT_INTERVAL, short, 7);
    assert_eq!(
        warnings(&plan),
        [
            "no random kill fits into this run; the mean interval is 10s and faults end \
             at 2ms; there is no time for a fault to start and heal; raise --time-limit"
        ]
    );
}

#[test]
fn invalid_nemesis_is_rejected() {
    let error = |kinds, interval| nemesis_options(kinds, interval).unwrap_err();
    assert_eq!(
        error("kill,kill", DEFAULT_INTERVAL),
        NemesisError::DuplicateKind(FaultKind::Kill)
    );
    assert_eq!(error("kill", Duration::ZERO), NemesisError::ZeroInterval);
}

#[test]
fn every_kind_starts_and_heals() {
    let kinds = FaultKind::ALL.map(FaultKind::name);
    for limit in [50, 1_000, 5_000, 30_000].map(Duration::from_millis) {
        for seed in 0..50 {
            let plan = nemesis(&kinds.join(","), DEFAULT_INTERVAL, limit, seed);
            for kind in kinds {
                let end = |fault: &Fault| match fault.duration {
                    Some(duration) => fault.at + duration,
                    None if matches!(kind, "restart" | "reset" | "operator") => fault.at,
                    None => limit,
                };
                let inside =
                    |fault: &&Fault| fault.at >= limit / 10 && end(fault) <= limit / 10 * 9;
                let faults = faults_of_kind(&plan, kind);
                assert!(faults.iter().any(inside), "{kind}, {limit:?}, seed {seed}");
                assert!(faults.windows(2).all(|pair| end(pair[0]) < pair[1].at));
            }
        }
    }
}

#[test]
fn nemesis_requires_no_fault_without_targets() {
    for (kind, size) in FaultKind::ALL
        .into_iter()
        .flat_map(|kind| (1..6).map(move |size| (kind, size)))
    {
        let options = nemesis_options(kind.name(), Duration::from_secs(1)).unwrap();
        let cluster = cluster(size);
        let empty = ScheduleSpec::default();
        let plan = resolve_with(&empty, &options, &cluster, &BTreeMap::new(), Seed(7)).unwrap();
        for fault in plan.schedule.faults {
            let binding = fault.bind(&cluster, |_| cluster.empty_set());
            assert!(fault.reactive.optional || binding.is_ok(), "{fault:?}");
        }
    }
}
