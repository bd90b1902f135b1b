//! Tests of seeds, grouping, exit statuses and scheduling, using simulated runs.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_report::ci;
use swelkie_report::parts::Medium;
use swelkie_report::summary::SummaryWriter;
use swelkie_store::ExitStatus;

use super::*;
use crate::Keep;
use crate::shards::Shard;

fn test_case(name: &str, builtin: &str, seeds: &[u64]) -> TestCase {
    let mut options = RunSpec::builder("broadcast").builtin(builtin).build();
    options.sim = Some(true);
    options.no_store = Some(true);
    options.time_limit = Some(Duration::from_secs(3));
    TestCase {
        seeds: Seeds::List(seeds.to_vec()),
        ..TestCase::new(name, options)
    }
}

fn limits(jobs: usize) -> SuiteLimits<'static> {
    SuiteLimits {
        jobs,
        budgets: &[],
        fail_fast: false,
        reports: false,
        stop: &|| None,
    }
}

/// Returns one line per run, such as `easy 1 passed`.
fn outcomes(tests: &[TestCase], runs: &[RunResult]) -> Vec<String> {
    let line = |run: &RunResult| {
        let name = &tests[run.test].name;
        format!("{name} {} {}", run.seed, run.status().name())
    };
    runs.iter().map(line).collect()
}

fn results<'a>(tests: &'a [TestCase], runs: &'a [RunResult]) -> Results<'a> {
    Results::new("suite", tests, runs, None, Duration::ZERO)
}

fn skip_reason(run: &RunResult) -> &str {
    match &run.outcome {
        RunOutcome::Canceled { reason, .. } | RunOutcome::Skipped(reason) => reason,
        other => panic!("not skipped: {other:?}"),
    }
}

#[test]
fn seeds_can_be_listed_counted_or_unbounded() {
    let seeds = |count| Seeds::Consecutive {
        first: 5,
        count,
        duration: None,
    };
    assert_eq!(
        (0..3)
            .map_while(|index| seeds(Some(2)).get(index))
            .collect::<Vec<_>>(),
        [5, 6]
    );
    assert_eq!(
        (seeds(None).count(), seeds(None).get(1000)),
        (None, Some(1005))
    );
    let mut test = test_case("a", "flood", &[7, 3]);
    test.repeat = 2;
    let runs: Vec<(u64, u32)> = (0..9).map_while(|index| test.nth_run(index)).collect();
    assert_eq!(runs, [(7, 1), (7, 2), (3, 1), (3, 2)]);
    assert_eq!(test.len(), Some(4));
}

#[test]
fn seeds_format_as_truncated_ranges() {
    assert_eq!(format_seeds([33, 4, 19]), "4, 19, 33");
    assert_eq!(format_seeds(1..=20), "1…20");
    assert_eq!(
        format_seeds([1, 2, 5, 6, 7, u64::MAX]),
        "1, 2, 5…7, 18446744073709551615"
    );
    assert_eq!(
        format_seeds((0..20).map(|n| n * 2)),
        "0, 2, 4, 6, 8, 10, 12, 14 and 12 more"
    );
}

#[test]
fn results_are_independent_of_job_count() {
    let tests = [
        test_case("easy", "flood-retry", &[1, 2, 3, 4, 5]),
        test_case("hard", "broken-never-gossip", &[9, 8, 7]),
    ];
    let json_with_jobs = |jobs| {
        let runs = run_suite(&tests, &limits(jobs), &mut ());
        let mut json = json(&results(&tests, &runs));
        for test in json["tests"].as_array_mut().unwrap() {
            for run in test["runs"].as_array_mut().unwrap() {
                run["run"]["wall_s"].take();
            }
        }
        json.to_string()
    };
    let sequential = json_with_jobs(1);
    assert!(
        sequential.contains("passed") && sequential.contains("failed"),
        "{sequential}"
    );
    for jobs in [2, 7] {
        assert_eq!(json_with_jobs(jobs), sequential, "{jobs} jobs");
    }
}

#[test]
fn fail_fast_skips_all_later_runs() {
    let tests = [
        test_case("easy", "flood", &[1, 2]),
        test_case("hard", "broken-never-gossip", &[5, 6, 7, 8]),
        test_case("later", "flood", &[1]),
    ];
    for jobs in [1, 4] {
        let limits = SuiteLimits {
            fail_fast: true,
            ..limits(jobs)
        };
        let runs = run_suite(&tests, &limits, &mut ());
        assert_eq!(
            outcomes(&tests, &runs),
            [
                "easy 1 passed",
                "easy 2 passed",
                "hard 5 failed",
                "hard 6 skipped",
                "hard 7 skipped",
                "hard 8 skipped",
                "later 1 skipped"
            ]
        );
        assert_eq!(
            skip_reason(&runs[6]),
            "an earlier run failed (`hard`, seed 5)"
        );
    }
}

#[test]
fn unmet_dependency_skips_the_test() {
    let mut tests = [
        test_case("easy", "flood", &[1]),
        test_case("hard", "broken-never-gossip", &[1]),
        test_case("harder", "flood", &[1]),
        test_case("hardest", "flood", &[1]),
        test_case("beside", "flood", &[1]),
    ];
    (tests[1].needs, tests[2].needs, tests[3].needs) = (Some(0), Some(1), Some(2));
    tests[4].needs = Some(0);
    let runs = run_suite(&tests, &limits(2), &mut ());
    assert_eq!(
        outcomes(&tests, &runs),
        [
            "easy 1 passed",
            "hard 1 failed",
            "harder 1 skipped",
            "hardest 1 skipped",
            "beside 1 passed"
        ]
    );
    assert_eq!(skip_reason(&runs[2]), "dependency `hard` failed");
    assert_eq!(skip_reason(&runs[3]), "dependency `harder` was skipped");
    assert_eq!(exit_status(&runs, None).code(), 1);
}

#[test]
fn expectation_decides_whether_a_run_passes() {
    let expect = |validity, kinds: &[&str]| Expectation {
        validity,
        kinds: kinds.iter().map(|&kind| kind.to_owned()).collect(),
        ..Expectation::default()
    };
    for (builtin, expected, status) in [
        (
            "broken-never-gossip",
            expect(Validity::Invalid, &["lost"]),
            0,
        ),
        (
            "broken-never-gossip",
            expect(Validity::Invalid, &["unexpected", "lost"]),
            0,
        ),
        (
            "broken-never-gossip",
            expect(Validity::Invalid, &["unexpected"]),
            1,
        ),
        ("broken-never-gossip", expect(Validity::Valid, &[]), 1),
        ("flood", expect(Validity::Invalid, &[]), 1),
        ("flood", expect(Validity::Unknown, &[]), 1),
    ] {
        let mut test = test_case("one", builtin, &[1]);
        test.expect = expected;
        let runs = run_suite(std::slice::from_ref(&test), &limits(1), &mut ());
        assert_eq!(
            exit_status(&runs, None).code(),
            status,
            "{builtin}, {test:?}"
        );
        let reported = ci_case(&test, &runs[0]);
        let failed = (reported.as_ref()).is_some_and(|run| run.status() == ci::Status::Failed);
        assert_eq!(failed, status == 1, "{reported:?}");
    }
}

#[test]
fn planning_error_fails_only_its_run() {
    let mut tests = [
        test_case("wrong", "flood", &[1]),
        test_case("right", "flood", &[1]),
    ];
    tests[0].spec.builtin = Some("no-such-node".to_owned());
    let runs = run_suite(&tests, &limits(1), &mut ());
    assert_eq!(
        outcomes(&tests, &runs),
        ["wrong 1 failed", "right 1 passed"]
    );
    assert_eq!(exit_status(&runs, None).code(), 254);
    assert_eq!(group_anomalies(&runs)[0].kind, "not-run");
}

#[test]
fn exit_status_is_the_most_severe() {
    let tests = [
        test_case("easy", "flood", &[1]),
        test_case("hard", "broken-never-gossip", &[1]),
    ];
    let mut runs = run_suite(&tests, &limits(1), &mut ());
    assert_eq!(exit_status(&runs[..1], None).code(), 0);
    assert_eq!(exit_status(&runs, None).code(), 1);
    assert_eq!(exit_status(&runs, Some(2)).code(), 130);
    assert_eq!(exit_status(&[], None).code(), 2);
    runs[0].outcome = RunOutcome::Skipped("the budget was exhausted".to_owned());
    assert_eq!(exit_status(&runs[..1], None).code(), 2);
    assert_eq!(exit_status(&runs, None).code(), 1);
    runs[0].outcome = RunOutcome::Error {
        reason: "the disk is full".to_owned(),
        exit_status: ExitStatus::Internal,
    };
    assert_eq!(exit_status(&runs, None).code(), 255);
}

#[test]
fn signal_cancels_current_and_remaining_runs() {
    let mut tests = [
        test_case("long", "flood-retry", &[1, 2]),
        test_case("next", "flood", &[1]),
    ];
    // This run would take minutes of wall time.
    tests[0].spec.time_limit = Some(Duration::from_secs(1_000_000));
    tests[1].needs = Some(0);
    let polls = AtomicU64::new(0);
    let stop = || (polls.fetch_add(1, Ordering::Relaxed) > 10).then_some(15);
    let limits = SuiteLimits {
        stop: &stop,
        ..limits(2)
    };
    let runs = run_suite(&tests, &limits, &mut ());
    assert_eq!(
        outcomes(&tests, &runs),
        ["long 1 skipped", "long 2 skipped", "next 1 skipped"]
    );
    let reason = "the suite was interrupted (signal 15)";
    assert!(skip_reason(&runs[0]).starts_with(reason), "{runs:?}");
    assert_eq!(skip_reason(&runs[2]), reason);
}

#[test]
fn canceled_run_keeps_its_warnings_and_its_directory() {
    /// Asks for the cancellation once a run has had enough messages for a warning.
    struct Impatient<'a>(&'a AtomicBool);

    impl Watcher for Impatient<'_> {
        fn on_progress(&mut self, state: &SuiteState) {
            let mut progress = state.active.iter().filter_map(|run| run.progress.as_ref());
            if progress.any(|progress| progress.messages > 5000) {
                self.0.store(true, Ordering::Relaxed);
            }
        }
    }

    // Each value bounces back and forth between the two nodes.
    let store = tempfile::tempdir().unwrap();
    let mut tests = [
        test_case("endless", "flood-forever", &[1]),
        test_case("second", "flood", &[1]),
        test_case("third", "flood", &[1, 2]),
    ];
    let spec = &mut tests[0].spec;
    spec.node_count = Some(2);
    spec.latency = Some(Duration::from_millis(1));
    spec.time_limit = Some(Duration::from_secs(1_000_000));
    spec.no_store = None;
    spec.no_report = Some(true);
    spec.store = Some(store.path().to_owned());

    let is_canceled = AtomicBool::new(false);
    let limits = SuiteLimits {
        stop: &|| is_canceled.load(Ordering::Relaxed).then_some(2),
        ..limits(1)
    };
    let runs = run_suite(&tests, &limits, &mut Impatient(&is_canceled));
    let directory = runs[0].directory().unwrap();
    assert!(directory.join("results.json").exists());

    let mut out = SummaryWriter::new(false);
    write_suite(&mut out, &results(&tests, &runs));
    let text = out.into_text();
    for expected in [
        "in the last second of the run",
        directory.to_str().unwrap(),
        "SKIPPED  second and 1 other test: the suite was interrupted",
    ] {
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn comparison_excludes_skipped_runs() {
    let tests = [test_case("hard", "broken-never-gossip", &[5, 6, 7])];
    let mut runs = run_suite(&tests, &limits(1), &mut ());
    runs[2].outcome = RunOutcome::Skipped("the suite was interrupted".to_owned());
    let comparison = Ranking::new(
        results(&tests, &runs),
        Rules::new(
            RankingMetric::Messages,
            RankingKind::Comparison,
            &tests,
            false,
        ),
        Extent::Merged,
    );
    let node = &comparison.json()["nodes"][0];
    assert_eq!((&node["runs"], &node["failed"]), (&2.into(), &2.into()));
    assert_eq!(comparison.json()["counts"]["skipped"], 1);
}

#[test]
fn list_of_skipped_runs_is_capped() {
    let mut test = test_case("many", "flood", &[]);
    test.seeds = Seeds::Consecutive {
        first: 1,
        count: Some(1_000_000_000),
        duration: None,
    };
    let limits = SuiteLimits {
        stop: &|| Some(2),
        ..limits(2)
    };
    let runs = run_suite(&[test], &limits, &mut ());
    assert_eq!(runs.len(), 10_000);
    assert_eq!(Counts::from_runs(&runs).total(), 1_000_000_000);
    let last = skip_reason(&runs[9_999]);
    assert!(
        last.ends_with("(and 999990000 more runs, not listed)"),
        "{last}"
    );
}

#[test]
fn exhausted_budget_cancels_runs() {
    let long = |name| {
        let mut test = test_case(name, "flood-retry", &[1, 2]);
        test.spec.time_limit = Some(Duration::from_secs(1_000_000));
        test
    };
    let mut tests = [long("slow"), test_case("quick", "flood", &[1])];
    tests[0].budget = Some(Duration::from_millis(300));
    let runs = run_suite(&tests, &limits(1), &mut ());
    let expected = ["slow 1 skipped", "slow 2 skipped", "quick 1 passed"];
    assert_eq!(outcomes(&tests, &runs), expected);
    let reason = "`slow` exhausted its budget of 300ms";
    assert!(skip_reason(&runs[0]).starts_with(reason), "{runs:?}");
    assert_eq!(skip_reason(&runs[1]), reason);
    assert_eq!(exit_status(&runs, None).code(), 2);

    let tests = [long("slow")];
    let limits = SuiteLimits {
        budgets: &[SuiteBudget {
            tests: 0..1,
            limit: Duration::from_millis(300),
        }],
        ..limits(1)
    };
    let runs = run_suite(&tests, &limits, &mut ());
    let reason = "the suite's budget of 300ms was exhausted";
    assert!(skip_reason(&runs[0]).starts_with(reason), "{runs:?}");
    assert_eq!(skip_reason(&runs[1]), reason);
}

#[test]
fn anomalies_are_grouped_by_kind() {
    let tests = [test_case("hard", "broken-never-gossip", &[33, 4, 19])];
    let runs = run_suite(&tests, &limits(2), &mut ());
    let grouped = group_anomalies(&runs);
    assert_eq!(grouped.len(), 1, "{grouped:?}");
    assert_eq!(grouped[0].to_string(), "lost in 3 runs (seeds 4, 19, 33)");
    let json = json(&results(&tests, &runs));
    let rate = &json["tests"][0]["failure_rate"];
    assert_eq!(
        (&rate["estimate"], &rate["high"]),
        (&1.0.into(), &1.0.into())
    );
    assert!(
        (rate["low"].as_f64().unwrap() - 0.29).abs() < 0.01,
        "{rate}"
    );
}

#[test]
fn results_table() {
    let mut tests = [
        test_case("passes", "flood", &[1, 2, 3]),
        test_case("fails", "broken-never-gossip", &[4]),
        test_case("dependent", "flood", &[1]),
    ];
    tests[2].needs = Some(1);
    let mut runs = run_suite(&tests, &limits(2), &mut ());
    for run in &mut runs {
        if let RunOutcome::Completed(summary) = &mut run.outcome {
            summary.wall_s = 1.0;
            if let Some(report) = &mut summary.report {
                report.run.wall_s = 1.0;
            }
        }
    }
    let mut out = SummaryWriter::new(false);
    write_suite(&mut out, &results(&tests, &runs));
    insta::assert_snapshot!(out.into_text());
}

#[test]
fn scorecard_shows_each_limit_with_the_worst_value() {
    let mut tests = [
        test_case("limits", "flood", &[1, 2, 3]),
        test_case("unmeasured", "flood", &[1]),
        test_case("ends early", "set-hash", &[1]),
        test_case("rare reads", "flood", &[1]),
        test_case("loses", "broken-never-gossip", &[1]),
    ];
    let limits_of_test = [
        "net.servers.msgs-per-op < 1.5",
        "broadcast.stable-latency.median <= 1075ms",
        "ops.ok > 1",
        "ops.ok < 1000",
        "availability >= 99.9%",
    ];
    tests[0].spec.assert = Some(limits_of_test.map(Into::into).to_vec());
    tests[0].spec.latency = Some(Duration::from_millis(100));
    tests[1].spec.assert = Some(vec!["broadcast.stable-latency.max < 1.5ms".into()]);
    tests[1].spec.time_limit = Some(Duration::ZERO);
    tests[2].spec.agreement = Some(Duration::ZERO);
    tests[3].spec.assert = Some(vec!["broadcast.stable-latency.max < 10ms".into()]);
    tests[3].spec.no_messages = Some(true);
    for test in &mut tests[2..] {
        test.spec.availability = Some(vec!["total".parse().unwrap()]);
    }

    let runs = run_suite(&tests, &limits(2), &mut ());
    let mut out = SummaryWriter::new(false);
    let table = scorecard::scorecard(&results(&tests, &runs), Medium::Terminal).unwrap();
    table.write(&mut out);
    insta::assert_snapshot!(out.into_text());
}

#[test]
fn watcher_sees_which_runs_are_active() {
    struct Active(Vec<Vec<usize>>);
    impl Watcher for Active {
        fn on_progress(&mut self, state: &SuiteState) {
            self.0
                .push(state.active.iter().map(|run| run.test).collect());
        }
    }

    let tests = [test_case("a", "flood", &[1]), test_case("b", "flood", &[1])];
    let mut active = Active(Vec::new());
    run_suite(&tests, &limits(1), &mut active);
    active.0.dedup();
    assert!(
        active.0.ends_with(&[vec![0], vec![], vec![1], vec![]]),
        "{:?}",
        active.0
    );
}

#[test]
fn shards_are_disjoint_complete_and_balanced() {
    let runs = |shard: Option<Shard>| {
        let mut tests = [
            test_case("a", "flood", &[1]),
            test_case("b", "flood", &[1]),
            test_case("c", "flood", &[7, 3, 9]),
            test_case("d", "flood", &[1, 2, 3, 4, 5]),
        ];
        tests[2].repeat = 2;
        if let Some(shard) = shard {
            select_shard(&mut tests, shard);
        }
        let mut runs = Vec::new();
        for test in &tests {
            let test_runs: Vec<_> = (0..).map_while(|index| test.nth_run(index)).collect();
            assert_eq!(test.len(), Some(test_runs.len() as u64));
            runs.extend(test_runs.into_iter().map(|run| (test.name.clone(), run)));
        }
        runs
    };
    let mut all = runs(None);
    all.sort();
    for of in 1..=all.len() + 2 {
        let shards: Vec<_> = (1..=of)
            .map(|part| {
                runs(Some(Shard {
                    count: of,
                    index: part,
                }))
            })
            .collect();
        assert!(
            shards
                .iter()
                .all(|shard| shard.len() <= all.len().div_ceil(of))
        );
        let mut joined = shards.concat();
        joined.sort();
        assert_eq!(joined, all, "{of} shards");
    }
}

#[test]
fn worst_tracks_asserted_or_default_metrics() {
    let mut test = test_case("one", "flood", &[1, 2, 3]);
    test.spec.assert = Some(vec!["ops.ok>=1".into(), "ops.read.ok < 99".into()]);
    let runs = run_suite(std::slice::from_ref(&test), &limits(2), &mut ());
    let metric = |seed: u64, name: &str| {
        let run = runs.iter().find(|run| run.seed == seed).unwrap();
        run.summary().unwrap().metrics.0[name].as_f64()
    };
    let found = worst(&test.spec, &runs);
    let names: Vec<&str> = found.keys().map(String::as_str).collect();
    assert_eq!(names, ["ops.ok", "ops.read.ok"]);
    for seed in [1, 2, 3] {
        assert!(found["ops.ok"].value.as_f64() <= metric(seed, "ops.ok"));
        assert!(found["ops.read.ok"].value.as_f64() >= metric(seed, "ops.read.ok"));
    }
    test.spec.assert = None;
    assert_eq!(
        worst::tracked_metrics(&test.spec)
            .into_iter()
            .map(|metric| metric.name)
            .collect::<Vec<_>>(),
        [
            "net.servers.msgs-per-op",
            "broadcast.propagation.time-to-all.max"
        ]
    );
}

#[test]
fn verdict_is_independent_of_retention() {
    let directory = tempfile::tempdir().unwrap();
    for builtin in ["flood", "broken-never-gossip"] {
        let reports = [Keep::All, Keep::Failed, Keep::None].map(|keep| {
            let mut options = test_case("one", builtin, &[1]).spec;
            options.no_store = Some(false);
            options.keep = Some(keep);
            options.store = Some(directory.path().to_owned());
            let mut report = crate::run(&options).unwrap();
            let is_kept = keep == Keep::All || (keep == Keep::Failed && builtin != "flood");
            let run_directory = report.run.directory.take().unwrap();
            assert_eq!(run_directory.join("messages.jsonl").exists(), is_kept);
            assert!(
                run_directory.join("results.json").exists()
                    && run_directory.join("faults.toml").exists()
            );
            assert_eq!(report.run.records_discarded, !is_kept);
            report.run = Default::default();
            serde_json::to_string(&report).unwrap()
        });
        assert_eq!(reports[0], reports[1], "{builtin}");
        assert_eq!(reports[0], reports[2], "{builtin}");
    }
}

#[test]
fn added_tests_show_each_defect_of_the_node_once() {
    // The values bounce back and forth forever, and the option has no effect.
    let test = |name: &str, is_added: bool| {
        let mut spec = RunSpec::builder("broadcast")
            .builtin("flood-forever")
            .build();
        spec.sim = Some(true);
        spec.no_store = Some(true);
        spec.node_count = Some(2);
        spec.time_limit = Some(Duration::from_millis(300));
        spec.rate = Some(swelkie_engine::Rate::PerSecond(50.0));
        spec.latency = Some(Duration::from_micros(200));
        spec.key_count = Some(3);
        TestCase {
            added: is_added.then(String::new),
            seeds: Seeds::List(vec![1]),
            ..TestCase::new(name, spec)
        }
    };
    let warnings_of = |tests: &[TestCase]| {
        let runs = run_suite(tests, &limits(1), &mut ());
        assert!(runs.iter().all(RunResult::passed));
        results(tests, &runs).warnings()
    };

    let only_added = warnings_of(&[test("first", true), test("second", true)]);
    assert_eq!(only_added.len(), 1, "{only_added:?}");
    assert!(only_added[0].contains("in the last second of the run"));

    let with_original = warnings_of(&[test("added", true), test("original", false)]);
    assert_eq!(with_original.len(), 2, "{with_original:?}");
    assert!(
        with_original
            .iter()
            .all(|line| line.starts_with("original: "))
    );
}

/// A watcher that records the test and the status of each run that is announced.
#[derive(Default)]
struct Announcements(Vec<String>);

impl Watcher for Announcements {
    fn on_run_finished(&mut self, test: &TestCase, run: &RunResult) {
        self.0
            .push(format!("{} {}", test.name, run.status().name()));
    }
}

fn added_test(name: &str, builtin: &str) -> TestCase {
    TestCase {
        added: Some(String::new()),
        originals: vec![0],
        ..test_case(name, builtin, &[1])
    }
}

#[test]
fn failed_original_test_skips_its_added_tests_with_any_number_of_jobs() {
    let mut tests = [
        test_case("original", "broken-never-gossip", &[1]),
        added_test("short", "broken-never-gossip"),
        added_test("endless", "flood"),
        test_case("unrelated", "flood", &[1]),
    ];
    tests[0].spec.time_limit = Some(Duration::from_secs(100));
    tests[2].spec.time_limit = Some(Duration::from_secs(1_000_000));

    for jobs in [1, 4] {
        let mut announced = Announcements::default();
        let runs = run_suite(&tests, &limits(jobs), &mut announced);
        announced.0.sort();
        assert_eq!(
            announced.0,
            [
                "endless skipped",
                "original failed",
                "short skipped",
                "unrelated passed"
            ]
        );

        let mut out = SummaryWriter::new(false);
        write_suite(&mut out, &results(&tests, &runs));
        let text = out.into_text();
        let line = "SKIPPED  short and 1 other test: the original test `original` failed\n";
        assert!(text.contains(line), "{text}");
    }
}

#[test]
fn missed_limit_skips_no_added_test() {
    let mut tests = [
        test_case("original", "flood", &[1]),
        added_test("added", "flood"),
    ];
    tests[0].spec.assert = Some(vec!["ops.ok < 1".into()]);

    let runs = run_suite(&tests, &limits(1), &mut ());
    assert_eq!(
        outcomes(&tests, &runs),
        ["original 1 failed", "added 1 passed"]
    );
}
