//! Tests of runs that stop at a violation of safety, against the same runs with `--run-to-end`.

use std::time::Duration;

use swelkie_checkers::{Anomaly, AnomalyKind, History, Outcome, Phase, Validity, Value};
use swelkie_engine::EndReason;
use swelkie_faults::FaultKind;

use super::mutations::{DEFECTS, Defect, guide_rows, simulate, spec};
use crate::{Concurrency, RunSpec};

/// Returns a run that is checked once during its load, with several operations pending.
fn stopping_spec(workload: &str, option: &str, defect: Option<Defect>, seed: u64) -> RunSpec {
    RunSpec {
        run_to_end: None,
        time_limit: Some(Duration::from_secs(4)),
        latency: Some(Duration::from_millis(20)),
        ..spec(workload, option, defect, seed)
    }
}

fn to_end(spec: &RunSpec) -> RunSpec {
    RunSpec {
        run_to_end: Some(true),
        ..spec.clone()
    }
}

/// Returns `history` as it was just before the operation with index `end` was invoked.
fn prefix(history: &History, end: usize) -> History {
    let mut prefix = history.clone();
    prefix.operations.truncate(end);
    let completed = history.operations[end].prior_completions;
    for index in prefix.completions.split_off(completed) {
        if let Some(operation) = prefix.operations.get_mut(index) {
            operation.outcome = Outcome::Pending;
            operation.completed = None;
            operation.output = Value::Nothing;
            operation.cause = None;
        }
    }
    prefix
}

/// Asserts that a run of `spec` is invalid if any `step`th prefix of its load could have stopped it.
/// Returns `true` if one could have.
fn assert_prefixes_are_sound(spec: &RunSpec, defect: Option<Defect>, step: usize) -> bool {
    let (run, result) = simulate(&to_end(spec), defect);
    let operations = run.history.operations.iter();
    let load = operations
        .take_while(|each| each.phase == Phase::Main)
        .count();

    let violation = (0..load).step_by(step).find_map(|end| {
        let verdict = run.workload.check(&prefix(&run.history, end));
        verdict.anomalies.into_iter().find(Anomaly::is_irrefutable)
    });
    let is_confirmed = defect.is_some() && result.verdict.validity == Validity::Invalid;
    assert!(
        violation.is_none() || is_confirmed,
        "{defect:?} in {spec:?}: {violation:#?}"
    );
    violation.is_some()
}

fn assert_correct_store_is_never_stopped(seed: u64, step: usize) {
    for row in guide_rows() {
        let mut spec = stopping_spec(&row.workload, &row.option, None, seed);
        spec.faults = None;
        spec.nemesis = Some(vec![FaultKind::Partition, FaultKind::Pause]);
        spec.nemesis_interval = Some(Duration::from_millis(300));
        assert_prefixes_are_sound(&spec, None, step);
    }
}

#[test]
fn no_prefix_stops_a_correct_store_under_faults() {
    assert_correct_store_is_never_stopped(1, 10);
}

fn assert_only_invalid_runs_are_stopped(seed: u64) {
    assert_correct_store_is_never_stopped(seed + 1, 1);
    let mut stopped = 0;
    for row in guide_rows() {
        for defect in DEFECTS.map(Some) {
            let spec = stopping_spec(&row.workload, &row.option, defect, seed);
            stopped += usize::from(assert_prefixes_are_sound(&spec, defect, 7));
        }
    }
    // Many defects show only in the final state, but the property must not hold vacuously.
    assert!(stopped >= 20, "{stopped}");
}

#[test]
#[ignore = "slow"]
fn prefix_stops_only_runs_that_end_invalid() {
    assert_only_invalid_runs_are_stopped(1);
}

#[test]
#[ignore = "slow"]
fn nightly_prefix_stops_only_runs_that_end_invalid_with_another_seed() {
    assert_only_invalid_runs_are_stopped(2);
}

#[test]
fn transaction_that_may_abort_stops_no_run_that_allows_aborted_reads() {
    let defect = Some(Defect::AbortsLate);
    // With the shorter timeout, the clients never learn of the aborts.
    for timeout in [2000, 500] {
        let spec = |model| {
            let option = format!("--consistency-models {model}");
            RunSpec {
                concurrency: Some(Concurrency::Clients(30)),
                rpc_timeout: Some(Duration::from_millis(timeout)),
                ..stopping_spec("txn-list-append", &option, defect, 1)
            }
        };
        for model in ["read-uncommitted", "strong-read-uncommitted"] {
            assert!(
                !assert_prefixes_are_sound(&spec(model), defect, 20),
                "{model}"
            );
        }

        // The same prefixes do have a cycle of writes, if the transactions are assumed to commit.
        let (run, _) = simulate(&to_end(&spec("read-committed")), defect);
        let mut anomalies = (0..run.history.operations.len())
            .step_by(20)
            .flat_map(|end| run.workload.check(&prefix(&run.history, end)).anomalies);
        assert!(
            anomalies.any(|each| each.kind.as_str() == "G0"),
            "{timeout}"
        );
    }
}

#[test]
fn stopped_run_is_a_prefix_and_reports_only_what_it_has_proved() {
    for (workload, defect) in [
        ("unique-ids", Defect::DropsWrite),
        ("broadcast", Defect::AppliesFailedWrite),
        ("kafka", Defect::DropsWrite),
        ("lin-kv", Defect::ServesStaleReads),
        ("txn-list-append", Defect::DropsWrite),
        ("queue", Defect::AppliesFailedWrite),
    ] {
        let mut spec = stopping_spec(workload, "", Some(defect), 1);
        spec.assert = Some(vec!["ops.count > 1000000".into()]);
        let (stopped, result) = simulate(&spec, Some(defect));
        assert_eq!(stopped.end_reason, EndReason::SafetyViolated, "{workload}");
        assert!(stopped.milestones.healed.is_none(), "{workload}");

        let verdict = result.verdict;
        assert_eq!(verdict.validity, Validity::Invalid, "{workload}");
        assert!(
            verdict.anomalies.iter().all(Anomaly::is_irrefutable),
            "{verdict:#?}"
        );
        assert!(
            verdict.excused.is_empty() && result.warnings.is_empty(),
            "{verdict:#?}"
        );
        let mut metrics = verdict.metrics.0.keys();
        assert!(!metrics.any(|name| name.ends_with("lost-write") || name.contains("stable")));

        let (whole, result) = simulate(&to_end(&spec), Some(defect));
        assert_eq!(whole.end_reason, EndReason::Complete, "{workload}");
        assert!(result.verdict.anomalies.iter().any(Anomaly::is_irrefutable));
        let history = &stopped.history;
        for (index, operation) in history.completed() {
            assert_eq!(*operation, whole.history.operations[index], "{workload}");
        }
    }
}

#[test]
fn loss_alone_stops_nothing() {
    let defect = Some(Defect::DropsWrite);
    let (run, result) = simulate(&stopping_spec("broadcast", "", defect, 1), defect);
    assert!(run.end_reason == EndReason::Complete && run.progress.is_some());
    assert_eq!(result.verdict.anomalies[0].kind, AnomalyKind::Lost);
}

#[test]
fn late_violation_has_its_final_reads_but_no_progress_phase() {
    // The restart follows the only check of the load.
    let defect = Some(Defect::ForgetsInRestart);
    let spec = stopping_spec("broadcast", "", defect, 1);
    let (run, result) = simulate(&spec, defect);
    assert!(run.has_skipped_progress && run.progress.is_none());

    let (whole, expected) = simulate(&to_end(&spec), defect);
    assert!(whole.progress.is_some());
    assert_eq!(result.headline, expected.headline);
    assert!(result.headline.contains("lost"), "{}", result.headline);
}
