//! JUnit XML: the format that every CI system reads and nobody has specified. What is
//! written here is valid by the schema of Jenkins' xUnit plugin, which refuses a file
//! with anything else in it, and uses what the usual readers show:
//!
//! | | GitHub (dorny, mikepenz) | GitLab | Jenkins |
//! |---|---|---|---|
//! | `failure`, `error` | both fail; `message`, then the text | both fail; the text alone | both fail; `message` and text |
//! | same `classname` and `name` | merged | the first alone | both |
//! | `properties` | – | – | of suites |
//! | `[[ATTACHMENT\|file]]` in `system-out` | – | a link | a link (JUnit attachments) |
//!
//! So the first line of a failure's text is its message once more; names are unique; what
//! the runs of a suite have in common stands in its properties and the rest in
//! `system-out`; and a broken promise is a `failure`, while an `error` is a run that says
//! nothing about promises: undecidable, interrupted, not possible.
//!
//! XML 1.0 cannot hold every character, not even escaped. Those that it cannot hold, and
//! those that would act on who reads it, are written as `\u{1b}`.

use std::fmt::Write as _;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};
use rustc_hash::FxHashMap;
use swelkie_protocol::text::printable;
use swelkie_store::report::Report;

use super::{Attached, Case, CaseOutcome, Results, Status, head, shortened, troubles};
use crate::summary::summary;
use crate::warnings::Warnings;

/// Names and values, by name.
type Properties = Vec<(String, String)>;

/// So many faults.
const FAULTS: usize = 30;
/// No text of a case is longer than this, in bytes: GitLab refuses files over 30 MB.
const LONGEST: usize = 64 << 10;

/// The results as JUnit XML. `attached` is asked for each case, once.
#[must_use]
pub fn junit(results: &Results, attached: &dyn Fn(&Case) -> Attached) -> String {
    let mut suites: Vec<(&str, Vec<(&Case, String)>)> = Vec::new();
    for (case, name) in results.cases.iter().zip(unique_names(&results.cases)) {
        match suites.iter_mut().find(|suite| suite.0 == case.suite) {
            Some(suite) => suite.1.push((case, name)),
            None => suites.push((&case.suite, vec![(case, name)])),
        }
    }
    let mut report = quick_junit::Report::new(line(&results.name));
    report.set_time(total_time(&results.cases));
    report.add_test_suites(
        suites
            .iter()
            .map(|(name, cases)| test_suite(name, cases, attached)),
    );
    let xml = report.to_string().expect("writing to a string cannot fail");
    // quick-junit always writes `skipped` on the root element, where Jenkins' schema forbids it.
    xml.replacen(&format!(" skipped=\"{}\"", report.skipped), "", 1)
}

/// The names of the cases, told apart where class and name are the same.
fn unique_names(cases: &[Case]) -> Vec<String> {
    let mut seen: FxHashMap<(&str, &str), u32> = FxHashMap::default();
    let name = |case: &'_ Case, times: u32| match times {
        1 => line(&case.name),
        _ => line(&format!("{} ({times})", case.name)),
    };
    let mut names = Vec::new();
    for case in cases {
        let times = seen.entry((&case.class, &case.name)).or_default();
        *times += 1;
        names.push(name(case, *times));
    }
    names
}

fn total_time<'a>(cases: impl IntoIterator<Item = &'a Case>) -> Duration {
    cases.into_iter().map(|case| case.duration).sum()
}

fn test_suite(
    name: &str,
    cases: &[(&Case, String)],
    attached: &dyn Fn(&Case) -> Attached,
) -> TestSuite {
    let all: Vec<&Case> = cases.iter().map(|(case, _)| *case).collect();
    let reports = || all.iter().filter_map(|case| case.report());
    let shared = shared(reports());

    let mut suite = TestSuite::new(line(name));
    suite.set_time(total_time(all.iter().copied()));
    // The start time of a report is already formatted.
    if let Some(first) = reports().next() {
        suite
            .extra
            .insert("timestamp".into(), line(&first.run.started).into());
    }
    if let Some(file) = file(&all) {
        suite.extra.insert("file".into(), line(&file).into());
    }
    suite.add_properties(
        shared
            .iter()
            .map(|(name, value)| Property::new(name, value)),
    );
    for (case, name) in cases {
        suite.add_test_case(test_case(case, name, &shared, &attached(case)));
    }
    suite
}

/// The program that all cases of a suite test.
fn file(cases: &[&Case]) -> Option<String> {
    let file = cases.first()?.file()?;
    cases
        .iter()
        .all(|case| case.file().as_ref() == Some(&file))
        .then_some(file)
}

/// The properties that all runs have in common.
fn shared<'a>(reports: impl Iterator<Item = &'a Report>) -> Properties {
    let mut all = reports.map(properties_of);
    let mut shared = all.next().unwrap_or_default();
    for other in all {
        shared.retain(|property| other.contains(property));
    }
    shared
}

/// What a machine may want of a run: the figures that assertions are made of most, under
/// their names in `results.json`, times in milliseconds.
fn properties_of(report: &Report) -> Properties {
    let (plan, run) = (&report.plan, &report.run);
    let validity = format!("{:?}", report.validity).to_lowercase();
    let directory = run
        .directory
        .as_ref()
        .map(|path| path.display().to_string());
    let facts = [
        ("workload", Some(plan.workload.clone())),
        ("target", Some(plan.target.clone())),
        ("mode", Some(plan.mode.to_string())),
        ("nodes", Some(plan.nodes.len().to_string())),
        ("topology", plan.topology.clone()),
        ("latency", Some(plan.latency.clone())),
        ("faults", Some(troubles(report))),
        ("seed", Some(plan.seed.to_string())),
        ("validity", Some(validity)),
        ("exit_status", Some(report.exit_status.to_string())),
        ("directory", directory),
        (
            "command",
            (!run.command.is_empty()).then(|| run.command.clone()),
        ),
        ("swelkie", Some(run.swelkie.clone())),
        ("host", Some(run.host.clone())),
    ];
    let facts = facts
        .into_iter()
        .filter_map(|(name, fact)| Some((name.to_owned(), line(&fact?))));
    let figures = report.figures.0.iter().filter(|(name, _)| is_told(name));
    let figures = figures.map(|(name, figure)| (line(name), figure.as_f64().to_string()));
    let mut all: Properties = facts.chain(figures).collect();
    all.sort_by(Ord::cmp);
    all
}

/// Whether a figure is one of those: how operations ended, what a message cost, worst cases.
pub fn is_told(name: &str) -> bool {
    let whole = [
        "ops.count",
        "ops.ok",
        "ops.fail",
        "ops.info",
        "time.recovery",
    ];
    let ends = [".msgs-per-op", ".p99", "-count"];
    whole.contains(&name) || ends.iter().any(|end| name.ends_with(end))
}

fn test_case(case: &Case, name: &str, shared: &Properties, attached: &Attached) -> TestCase {
    let mut test_case = TestCase::new(name, test_case_status(case));
    test_case
        .set_classname(line(&case.class))
        .set_time(case.duration);
    let (out, err) = (system_out(case, shared, attached), system_err(attached));
    if !out.is_empty() {
        test_case.set_system_out(out);
    }
    if !err.is_empty() {
        test_case.set_system_err(err);
    }
    test_case
}

fn test_case_status(case: &Case) -> TestCaseStatus {
    let mut status = match case.status() {
        Status::Passed => return TestCaseStatus::success(),
        Status::Failed => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Status::Error => TestCaseStatus::non_success(NonSuccessKind::Error),
        Status::Skipped => TestCaseStatus::skipped(),
    };
    let description = case
        .report()
        .map_or_else(|| case.headline().to_owned(), story);
    status
        .set_type(line(case.kind()))
        .set_message(line(case.headline()))
        .set_description(paragraph(&description));
    status
}

/// What went wrong, under which faults, and how to see it again.
fn story(report: &Report) -> String {
    let mut text = format!("{}\n", report.headline);
    for cause in &report.causes {
        let story = cause.story(&report.anomalies);
        let _ = write!(text, "\n{}: {story}\n", cause.tally());
        if let Some(advice) = cause.advice() {
            let _ = writeln!(text, "likely cause: {advice}");
        }
    }
    text.truncate(head(&text, LONGEST / 2).len());
    if !report.faults.is_empty() {
        text.push_str("\nfaults:\n");
    }
    for fault in report.faults.iter().take(FAULTS) {
        let _ = write!(text, "  {}: {}", fault.name, fault.summary);
        let _ = match (fault.began, fault.ended) {
            (Some(began), Some(ended)) => writeln!(text, ", {began} to {ended}"),
            (Some(began), None) => writeln!(text, ", {began} to the end"),
            (None, _) => writeln!(text, ", never began"),
        };
    }
    let rest = report.faults.len().saturating_sub(FAULTS);
    if rest > 0 {
        let _ = writeln!(text, "  … and {rest} more in faults.toml");
    }
    let _ = writeln!(text, "\nseed: {}", report.plan.seed);
    if !report.run.command.is_empty() {
        let _ = writeln!(text, "again: {}", report.run.command);
    }
    if let Some(directory) = &report.run.directory {
        let _ = writeln!(text, "files: {}", directory.display());
    }
    text
}

/// The summary (of a valid run its headline and warnings), what is particular to this case,
/// and the files that belong to it.
fn system_out(case: &Case, shared: &Properties, attached: &Attached) -> String {
    let brief = |warnings: &[String]| {
        let mut text = format!("{}\n", paragraph(case.headline()));
        for warning in warnings {
            let _ = writeln!(text, "warning: {}", line(warning));
        }
        text
    };
    let report = match &case.outcome {
        CaseOutcome::Judged(report) => report,
        CaseOutcome::Aggregate { warnings, .. } => return brief(warnings),
        CaseOutcome::NotRun(_) | CaseOutcome::Skipped(_) => return String::new(),
    };
    let mut text = match case.status() {
        Status::Passed => brief(&Warnings::of(report).lines()),
        _ => paragraph(&summary(report, false)),
    };
    text.push('\n');
    for (name, value) in properties_of(report) {
        if shared.iter().all(|property| property.0 != name) {
            let _ = writeln!(text, "{name} = {}", inert(&value));
        }
    }
    for file in &attached.files {
        let _ = writeln!(text, "[[ATTACHMENT|{}]]", line(&file.display().to_string()));
    }
    text
}

fn system_err(attached: &Attached) -> String {
    let mut text = String::new();
    for tail in &attached.stderr {
        let node = line(&tail.node);
        let _ = match tail.len > tail.text.len() as u64 {
            true => writeln!(text, "{node}, the end of {} bytes:", tail.len),
            false => writeln!(text, "{node}:"),
        };
        let written = String::from_utf8_lossy(&tail.text);
        for written in written.trim_end().lines() {
            let _ = writeln!(text, "  {}", paragraph(written));
        }
    }
    text
}

/// Text for an attribute: on one line.
fn line(text: &str) -> String {
    /// Longer than any name or headline of ours.
    const LINE: usize = 4000;
    shortened(&inert(&printable(text).replace('\n', " ")), LINE)
}

/// Text for an element.
fn paragraph(text: &str) -> String {
    let first = head(text, LONGEST);
    let cut = if first.len() < text.len() {
        "…\n"
    } else {
        ""
    };
    // Tracebacks are indented by tabs, which would be escaped.
    inert(&printable(&first.replace('\t', "    "))) + cut
}

/// What a node wrote attaches no file: readers look for this anywhere in a text.
fn inert(text: &str) -> String {
    text.replace("[[ATTACHMENT", "[\\u{5b}ATTACHMENT")
}
