//! The JSON form of [`Results`], version 1.
//!
//! For given seeds in simulation, everything outside the objects named `run` is byte-identical for
//! any number of jobs.

use serde_json::{Map, Value, json};
use swelkie_checkers::Figure;
use swelkie_lab::interval::Confidence;

use super::{Case, Counts, Results, TestResults, evidence, warnings, worst};

/// Returns the results with every run and the warnings of each test.
#[must_use]
pub fn json(results: &Results) -> Value {
    let mut json = summary_json(results);
    for (index, test) in results.tests.iter().enumerate() {
        let entry = &mut json["rungs"][index];
        entry["warnings"] = warnings(test.cases).into();
        entry["cases"] = test.cases.iter().map(case).collect();
    }
    json
}

/// Returns the totals of the suite and of each test.
#[must_use]
pub fn summary_json(results: &Results) -> Value {
    let tests = results.tests.iter().map(|test| test_summary(test, results));
    json!({
        "version": 1,
        "suite": results.name,
        "exit_status": results.exit_status,
        "counts": Counts::of(results.cases()),
        "rungs": tests.collect::<Value>(),
        "run": { "wall_s": results.wall.as_secs_f64(), "swelkie": env!("CARGO_PKG_VERSION") },
    })
}

fn test_summary(results: &TestResults, all: &Results) -> Value {
    let TestResults { test, cases } = *results;
    let worst = worst(&test.options, cases)
        .into_iter()
        .map(|(name, worst)| {
            let value = json!({ "value": number(worst.figure), "seed": worst.seed });
            (name, value)
        });
    let failure_rate = results.failure_rate();
    let interval = failure_rate.interval(Confidence::P95);
    json!({
        "name": test.name,
        "workload": test.options.workload,
        "target": test.options.target.to_string(),
        "mode": if test.options.sim { "sim" } else { "live" },
        "expected": test.expect,
        "needs": test.needs.map(|needed| &all.suite[needed].name),
        "counts": results.counts(),
        "failure_share": {
            "estimate": failure_rate.estimate(),
            "low": interval.low,
            "high": interval.high,
            "confidence": 0.95,
        },
        "evidence": evidence(cases),
        "worst": worst.collect::<Map<String, Value>>(),
    })
}

/// In the unit of `results.json`: durations in milliseconds.
fn number(figure: Figure) -> Value {
    match figure {
        Figure::Count(count) => count.into(),
        other => other.as_f64().into(),
    }
}

fn case(case: &Case) -> Value {
    let mut told = json!({
        "seed": case.seed,
        "repetition": case.repetition,
        "outcome": case.outcome(),
        "story": case.story(),
        "command": case.command,
    });
    if let Some(judged) = case.judged() {
        told["validity"] = json!(judged.validity);
        told["exit_status"] = judged.exit_status.into();
        told["evidence"] = json!(judged.kinds);
        let figures = judged.figures.iter();
        let figures = figures.map(|(name, &figure)| (name.clone(), number(figure)));
        told["figures"] = figures.collect::<Map<String, Value>>().into();
        told["run"] = json!({ "wall_s": judged.wall_s, "directory": judged.directory });
    }
    told
}
