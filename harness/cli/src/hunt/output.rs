//! The results of a hunt as text, as JSON and as test cases for CI. A hunt has one finding for each
//! cause of failure, with a run that it has shrunk to a small example.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use serde_json::{Value, json};
use swelkie::search::{Coverage, Finding, HuntReport, OptionalFault};
use swelkie::shards::ShardProblem;
use swelkie::suite::{self, Results};
use swelkie::{Harness, RunSpec};
use swelkie_checkers::AnomalyKind;
use swelkie_faults::FaultKind;
use swelkie_protocol::text::{alternatives, counted, grouped};
use swelkie_protocol::units::short_duration;
use swelkie_report::ci;
use swelkie_report::hunt::{HuntFinding, HuntSummary};
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;

use crate::search::{headline, regression_command};

/// The advice after a hunt that found nothing in a node without assertions.
const ADD_ASSERTIONS: &str = "many bugs corrupt a node's state long before a client can tell; \
assertions in the node find them sooner (see \"Assertions\" in the guide)";

/// The warning after a hunt in which no fault had any effect.
const NO_EFFECT: &str = "no fault affected any message, connection or node, so this hunt tested \
no fault tolerance; check that the kinds in --nemesis apply to the node";

/// The note on a finding that disappears if links keep their order.
const NEEDS_REORDERING: &str = "this run does not fail unless messages are reordered; if the node \
may assume that links keep their order, as with TCP, pass --fifo";

/// The note on a finding that may be harmless.
const NEEDS_STRICT: &str = "this may be harmless, so it fails a single run only with --strict";

/// The note on a finding whose minimized run could not be confirmed to fail.
const UNCONFIRMED: &str = "the confirmation of the smaller run was cut short, so its nodes may only \
be slow; the original run, under `related`, failed after the full wait";

/// The kinds of fault to suggest for a node that stores nothing on disk, and so cannot survive a
/// crash.
const WITHOUT_CRASHES: [FaultKind; 6] = [
    FaultKind::Partition,
    FaultKind::OneWay,
    FaultKind::Hold,
    FaultKind::Slow,
    FaultKind::Loss,
    FaultKind::Pause,
];

/// Describes the hunt of `spec` for the terminal and the HTML page.
pub(super) fn summary(
    report: &HuntReport,
    shard_problems: &[ShardProblem],
    spec: &RunSpec,
    harness: &Harness,
) -> HuntSummary {
    let coverage = &report.coverage;
    let needs_assertions = report.findings.is_empty()
        && !report.is_budget_too_short
        && !coverage.is_mostly_undecided()
        && !coverage.has_assertions
        && spec.bin.is_some()
        && spec.server.is_none();

    let mut warnings: Vec<String> = shard_problems.iter().map(ToString::to_string).collect();
    let advice = match report.signal {
        Some(_) => "",
        None => "; raise --budget, or --recovery if the nodes are only slow",
    };
    for key in report.unconfirmed.keys() {
        warnings.push(format!(
            "a run showed {}, but the hunt had no time to confirm it{advice}",
            safe(key)
        ));
    }

    let mut unconfirmed: BTreeMap<String, String> = report
        .unconfirmed
        .iter()
        .map(|(key, run)| (key.clone(), run.command.clone()))
        .collect();
    if let Some(run) = &coverage.undecided.failed_assertion {
        warnings.push("an assertion failed in a run that ended without a verdict".to_owned());
        unconfirmed.insert(AnomalyKind::NodeAssertion.to_string(), run.command.clone());
    }
    warnings.extend(coverage.warnings.lines());

    // Warn here about faults that had no effect. The hunt sets `optional = true` on the faults in
    // its schedules, so no single run warns about them.
    let missing = coverage.kinds.missing();
    if report.findings.is_empty() {
        if let Some(reason) = &coverage.undecided.first_reason
            && coverage.is_mostly_undecided()
        {
            warnings.push(format!("in the first undecided run, {reason}"));
        }
        for reason in missing.iter().map(|&(_, reason)| reason).unique() {
            let kinds = missing.iter().filter(|(_, other)| *other == reason);
            let kinds = alternatives(kinds.map(|(kind, _)| kind.name()), "`");
            warnings.push(format!("the {kinds} faults tested nothing: {reason}"));
        }
        if missing.is_empty() && coverage.runs_with_faults > 0 && coverage.faults.is_empty() {
            warnings.push(NO_EFFECT.to_owned());
        }
    }

    let findings = report.findings.iter();
    HuntSummary {
        workload: spec.workload().to_owned(),
        target: spec.target(),
        headline: headline(coverage, report.findings.len()) + caveat(report, shard_problems),
        warnings,
        coverage: describe_coverage(coverage, spec),
        advice: needs_assertions.then_some(ADD_ASSERTIONS),
        seed: spec.seed().0,
        unconfirmed,
        causes: findings
            .map(|finding| describe_finding(finding, coverage, spec, harness))
            .collect(),
    }
}

/// Returns the end of the headline if the hunt did not test enough.
fn caveat(report: &HuntReport, shard_problems: &[ShardProblem]) -> &'static str {
    let coverage = &report.coverage;
    let lacks_verdicts = coverage.undecided.runs_with_faults > 0 && coverage.is_mostly_undecided();
    if report.signal.is_some() {
        " (interrupted)"
    } else if !shard_problems.is_empty() {
        "; the shards are incomplete, see the warnings"
    } else if report.findings.is_empty() && !report.unconfirmed.is_empty() {
        "; a failure is unconfirmed"
    } else if report.is_budget_too_short {
        "; too few runs with faults finished, so raise --budget"
    } else if report.findings.is_empty() && lacks_verdicts {
        "; most runs with faults had no verdict"
    } else if report.findings.is_empty() && !coverage.kinds.missing().is_empty() {
        "; some kinds of fault were not tested, see the warnings"
    } else {
        ""
    }
}

/// Describes what the runs covered, such as `12 runs, 80s simulated; faults: 31 kill, 9 pause`.
fn describe_coverage(coverage: &Coverage, spec: &RunSpec) -> String {
    let runs = counted(coverage.runs, "run", "runs");
    let mode = if spec.sim() { "simulated" } else { "live" };
    let mut parts = vec![format!(
        "{runs}, {} {mode}",
        short_duration(coverage.run_time)
    )];

    if !coverage.faults.is_empty() {
        let counts = faults_by_name(coverage)
            .into_iter()
            .map(|(name, count)| format!("{} {name}", grouped(count)))
            .join(", ");
        parts.push(format!("faults: {counts}"));
    }
    if !coverage.sometimes.is_empty() {
        let covered = coverage
            .sometimes
            .values()
            .filter(|was_true| **was_true)
            .count();
        let total = coverage.sometimes.len();
        parts.push(format!(
            "`sometimes` assertions: {covered} of {total} were true"
        ));
    }
    parts.join("; ")
}

fn faults_by_name(coverage: &Coverage) -> BTreeMap<&'static str, u64> {
    let counts = coverage.faults.iter();
    counts.map(|(kind, count)| (kind.name(), *count)).collect()
}

/// Converts a finding for display. If shrinking stopped early, includes the command that continues
/// shrinking from the stored run.
fn describe_finding(
    finding: &Finding,
    coverage: &Coverage,
    spec: &RunSpec,
    harness: &Harness,
) -> HuntFinding {
    let program = harness.program_name();
    let original = finding.symptoms.get(finding.cause());
    let shrink_command = match finding.report.run.directory.as_ref().or(original) {
        Some(run) if !finding.is_minimized => Some(format!("{program} shrink {}", quote(run))),
        _ => None,
    };

    let mut related: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (key, run) in &finding.symptoms {
        let command = format!("{program} show {}", quote(run));
        related.entry(command).or_default().push(key.clone());
    }

    HuntFinding {
        key: finding.cause().to_owned(),
        found_after: finding.found_after,
        runs: finding.run_count(),
        sizes: [
            finding.original_size.clone(),
            finding.minimized_size.clone(),
        ],
        shrink_command,
        regression_command: regression_command(harness, &finding.regression_test),
        reproduced: finding
            .reproduction
            .map(|repeated| (repeated.failed, repeated.runs)),
        notes: notes(finding, coverage, spec),
        related,
        report: finding.report.clone(),
    }
}

/// Returns the remarks on a finding, such as whether it needs reordered messages, or an optional
/// fault. An optional fault is one that the node may not have to tolerate, such as a duplicated
/// message.
fn notes(finding: &Finding, coverage: &Coverage, spec: &RunSpec) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(optional_fault) = finding.optional_fault()
        && finding.needs_optional_fault
    {
        notes.push(explain(optional_fault).to_owned());
    }

    let user_chose_faults = spec.nemesis.is_some() || spec.faults.is_some();
    if let Some(optional_fault) = finding.avoided_fault()
        && !user_chose_faults
    {
        let faults = match optional_fault {
            OptionalFault::DisklessCrash => "crashes",
            OptionalFault::Duplication => "duplicates",
            OptionalFault::ServiceFault => "faults between nodes and services",
        };
        notes.push(format!("the rest of the search injected no {faults}"));
        if optional_fault == OptionalFault::DisklessCrash {
            // Do not suggest the kinds that had no effect in this hunt. A hunt is inconclusive if a
            // kind that the user names in `--nemesis` has no effect.
            let kinds = WITHOUT_CRASHES.into_iter();
            let mut kinds = kinds.filter(|&kind| !coverage.kinds.is_ineffective(kind));
            notes.push(format!(
                "if the node need not survive crashes, name the faults that it must survive, as \
                 in --nemesis {}",
                kinds.join(",")
            ));
        }
    }

    if finding.needs_strict() {
        notes.push(NEEDS_STRICT.to_owned());
    }
    if finding.needs_reordering {
        notes.push(NEEDS_REORDERING.to_owned());
    }
    if !finding.is_confirmed {
        notes.push(UNCONFIRMED.to_owned());
    }
    notes
}

fn explain(optional_fault: OptionalFault) -> &'static str {
    match optional_fault {
        OptionalFault::DisklessCrash => {
            "this failure needs a crash, and the node writes nothing to its data directory, so it \
             restarts empty"
        }
        OptionalFault::Duplication => {
            "this run does not fail without duplicated messages, which Maelstrom never produces"
        }
        OptionalFault::ServiceFault => {
            "this run does not fail without lost or late messages between nodes and services, \
             which Maelstrom never produces"
        }
    }
}

/// Returns the JSON of a suite, with the findings instead of the individual runs.
pub(super) fn json(results: &Results, report: &HuntReport, summary: &HuntSummary) -> Value {
    let coverage = &report.coverage;
    let findings = report.findings.iter().zip(&summary.causes);

    let mut json = suite::summary_json(results);
    json["seed"] = json!(summary.seed);
    json["findings"] = findings
        .map(|(finding, text)| finding_json(finding, text))
        .collect();
    json["unconfirmed"] = json!(summary.unconfirmed);
    json["coverage"] = json!({
        "runs": coverage.runs,
        "undecided": coverage.undecided.runs,
        "runs_with_faults": coverage.runs_with_faults,
        "undecided_with_faults": coverage.undecided.runs_with_faults,
        "run_time_s": coverage.run_time.as_secs_f64(),
        "faults": faults_by_name(coverage),
        "sometimes": coverage.sometimes,
    });
    json["warnings"] = json!(summary.warnings);
    json
}

fn finding_json(finding: &Finding, text: &HuntFinding) -> Value {
    let reproduced = finding
        .reproduction
        .map(|repeated| json!({"failed": repeated.failed, "runs": repeated.runs}));
    json!({
        "cause": finding.cause(),
        "runs": finding.run_count(),
        "pattern": finding.pattern,
        "original": finding.original_size,
        "minimized": finding.minimized_size,
        "shrink_command": text.shrink_command,
        "reproduced": reproduced,
        "notes": text.notes,
        "command": finding.report.run.command,
        "regression_test": finding.regression_test.to_string_lossy(),
        "run": {
            "found_after_s": finding.found_after.as_secs_f64(),
            "directory": finding.report.run.directory,
            "related": finding.symptoms,
        },
    })
}

/// Returns one case for the whole search, one for the minimized run of each cause, and one for each
/// problem with merged shards.
///
/// A case per run would add thousands of cases whose names change with the speed of the machine.
pub(super) fn ci_cases(results: &Results, spec: &RunSpec, summary: &HuntSummary) -> Vec<ci::Case> {
    let mut warnings = summary.warnings.clone();
    for (key, command) in &summary.unconfirmed {
        warnings.push(safe(&format!("to repeat the run with {key}: {command}")));
    }

    let mut cases = vec![ci::Case {
        suite: results.name.to_owned(),
        class: ci::class_name(spec.workload(), &spec.target()),
        name: results.name.to_owned(),
        outcome: ci::CaseOutcome::Aggregate {
            status: results.exit_status.into(),
            headline: summary.headline.clone(),
            warnings,
        },
        duration: results.wall,
        expected: ci::Expected::Valid,
    }];
    for finding in &summary.causes {
        cases.push(ci::Case {
            name: finding.key.clone(),
            ..ci::Case::from_report(results.name, finding.report.clone())
        });
    }
    cases.extend(results.shard_problems.iter().map(ShardProblem::ci_case));
    cases
}
