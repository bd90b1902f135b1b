//! Formats the [`Results`] of a suite as JSON, in version 2 of the format.
//!
//! For given seeds in simulation, everything outside the objects named `run` is byte-identical for
//! any number of jobs, unless a signal or a limit on wall time cuts the suite short.

use serde_json::{Value, json};
use swelkie_lab::interval::Confidence;

use super::{Counts, Results, RunResult, TestCase, TestResults, group_anomalies, warnings, worst};
use crate::portable::portable_here;

/// The version of the format.
pub(super) const VERSION: u32 = 2;

/// Returns the results with every run and the warnings of each test.
#[must_use]
pub fn json(results: &Results) -> Value {
    let mut json = summary_json(results);
    for (index, test) in results.tests.iter().enumerate() {
        let entry = &mut json["tests"][index];
        if let Some(id) = &test.test.id {
            entry["id"] = json!(id);
        }
        entry["spec"] = json!(portable_here(&test.test.spec));
        entry["warnings"] = warnings(test.runs).into();
        if let Some(gap) = test.gap() {
            entry["incomplete"] = gap.to_string().into();
        }
        entry["runs"] = test.runs.iter().map(run_json).collect();
    }
    if results.is_partial() {
        json["partial"] = true.into();
    }
    if let Some(changes) = &results.baseline {
        json["baseline"] = json!(changes);
    }
    json
}

/// Returns the totals of the suite and of each test.
#[must_use]
pub fn summary_json(results: &Results) -> Value {
    let tests = results.tests.iter().map(|test| test_summary(test, results));
    let mut json = json!({
        "version": VERSION,
        "suite": results.name,
        "exit_status": results.exit_status,
        "counts": Counts::from_runs(results.runs()),
        "tests": tests.collect::<Value>(),
        "run": { "wall_s": results.wall.as_secs_f64(), "swelkie": env!("CARGO_PKG_VERSION") },
    });
    if !results.shard_problems.is_empty() {
        json["shard_problems"] = json!(results.shard_problems);
    }
    json
}

/// Returns the totals of one test. `all` supplies the name of the test's dependency.
fn test_summary(results: &TestResults, all: &Results) -> Value {
    let TestResults { test, runs, .. } = *results;
    let failure_rate = results.failure_rate();
    let interval = failure_rate.interval(Confidence::P95);

    json!({
        "name": test.name,
        "workload": test.spec.workload(),
        "target": test.spec.target(),
        "mode": test.spec.mode(),
        "added": test.added,
        "expected": test.expect,
        "needs": test.needs.map(|needed| &all.suite[needed].name),
        "counts": results.counts(),
        "failure_rate": {
            "estimate": failure_rate.estimate(),
            "low": interval.low,
            "high": interval.high,
            "confidence": 0.95,
        },
        "anomalies": group_anomalies(runs),
        "worst": worst_json(test, runs.iter()),
    })
}

/// Returns the worst value of each tracked metric in `runs`, with its seed.
pub(super) fn worst_json<'a>(
    test: &TestCase,
    runs: impl Iterator<Item = &'a RunResult> + Clone,
) -> Value {
    let entries = worst(&test.spec, runs).into_iter();
    entries
        .map(|(name, worst)| (name, json!({ "value": worst.value, "seed": worst.seed })))
        .collect()
}

fn run_json(run: &RunResult) -> Value {
    let mut entry = json!({
        "seed": run.seed,
        "repetition": run.repetition,
        "outcome": run.status().name(),
        "description": run.description(),
        "command": run.command,
    });

    if let Some(summary) = run.summary() {
        entry["validity"] = json!(summary.validity);
        entry["exit_status"] = json!(summary.exit_status);
        entry["anomalies"] = json!(summary.anomalies);
        entry["metrics"] = json!(summary.metrics);
        entry["figures"] = json!(summary.figures);
        entry["metrics_version"] = summary.metrics_version.into();
        if !summary.range_causes.is_empty() {
            entry["range_causes"] = json!(summary.range_causes);
        }
        if summary.still_sending {
            entry["still_sending"] = true.into();
        }
        entry["run"] = json!({ "wall_s": summary.wall_s, "directory": summary.directory });
    } else if let Some(directory) = run.directory() {
        entry["run"] = json!({ "directory": directory });
    }
    entry
}
