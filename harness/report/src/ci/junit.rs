//! JUnit XML output.
//!
//! The format has no specification. The output conforms to the schema of Jenkins' xUnit plugin,
//! which rejects unknown elements and attributes, and uses the features that common consumers
//! display:
//!
//! | | GitHub (dorny, mikepenz) | GitLab | Jenkins |
//! |---|---|---|---|
//! | `failure`, `error` | shows `message`, then text | shows only the text | shows both |
//! | duplicate `classname` and `name` | merged | first is kept | all are kept |
//! | `properties` | – | – | only for suites |
//! | `[[ATTACHMENT\|file]]` in `system-out` | – | link | link (JUnit Attachments plugin) |
//!
//! The output follows from this table. The text of a failure repeats its message as the first line.
//! Test names are unique. Properties that all runs of a suite share are suite properties, and the
//! others go to `system-out`.
//!
//! All consumers count both `failure` and `error` as failing. A violated property is a `failure`.
//! An `error` is a run without a verdict: it was undecidable, was interrupted or could not start.
//!
//! XML 1.0 cannot represent some characters, even as references. These, and characters that could
//! affect a terminal or viewer, are written as escapes such as `\u{1b}`.

use std::fmt::Write as _;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Property, TestCase, TestCaseStatus, TestSuite};
use rustc_hash::FxHashMap;
use swelkie_protocol::text::printable;
use swelkie_store::report::Report;

use super::{
    Attachments, Case, CaseOutcome, Results, Status, fault_summary, truncate_bytes, truncate_chars,
};
use crate::summary::summary;
use crate::warnings::Warnings;

/// Name-value pairs, sorted by name.
type Properties = Vec<(String, String)>;

/// Maximum number of faults listed in the text of a failure.
const MAX_FAULTS: usize = 30;
/// Maximum size of one text element. GitLab rejects files larger than 30 MB.
const MAX_TEXT_BYTES: usize = 64 << 10;

/// Renders `results` as JUnit XML. Calls `attachments` once for each case.
#[must_use]
pub fn junit(results: &Results, attachments: &dyn Fn(&Case) -> Attachments) -> String {
    let mut suites: Vec<(&str, Vec<(&Case, String)>)> = Vec::new();
    for (case, name) in results.cases.iter().zip(unique_names(&results.cases)) {
        match suites.iter_mut().find(|suite| suite.0 == case.suite) {
            Some(suite) => suite.1.push((case, name)),
            None => suites.push((&case.suite, vec![(case, name)])),
        }
    }
    let mut report = quick_junit::Report::new(attribute_text(&results.name));
    report.set_time(total_time(&results.cases));
    report.add_test_suites(
        suites
            .iter()
            .map(|(name, cases)| test_suite(name, cases, attachments)),
    );
    let xml = report.to_string().expect("writing to a string cannot fail");
    // quick-junit always writes `skipped` on the root element, where Jenkins' schema forbids it.
    xml.replacen(&format!(" skipped=\"{}\"", report.skipped), "", 1)
}

/// Returns the name of each case, with a numeric suffix if its class and name are not unique.
fn unique_names(cases: &[Case]) -> Vec<String> {
    let mut occurrences: FxHashMap<(&str, &str), u32> = FxHashMap::default();
    let name = |case: &'_ Case, occurrence: u32| match occurrence {
        1 => attribute_text(&case.name),
        _ => attribute_text(&format!("{} ({occurrence})", case.name)),
    };
    let mut names = Vec::new();
    for case in cases {
        let occurrence = occurrences.entry((&case.class, &case.name)).or_default();
        *occurrence += 1;
        names.push(name(case, *occurrence));
    }
    names
}

fn total_time<'a>(cases: impl IntoIterator<Item = &'a Case>) -> Duration {
    cases.into_iter().map(|case| case.duration).sum()
}

fn test_suite(
    name: &str,
    cases: &[(&Case, String)],
    attachments: &dyn Fn(&Case) -> Attachments,
) -> TestSuite {
    let suite_cases: Vec<&Case> = cases.iter().map(|(case, _)| *case).collect();
    let reports = || suite_cases.iter().filter_map(|case| case.report());
    let shared = shared_properties(reports());

    let mut suite = TestSuite::new(attribute_text(name));
    suite.set_time(total_time(suite_cases.iter().copied()));
    // The start time of a report is already formatted.
    if let Some(first) = reports().next() {
        suite.extra.insert(
            "timestamp".into(),
            attribute_text(&first.run.started).into(),
        );
    }
    if let Some(file) = common_file(&suite_cases) {
        suite
            .extra
            .insert("file".into(), attribute_text(&file).into());
    }
    suite.add_properties(
        shared
            .iter()
            .map(|(name, value)| Property::new(name, value)),
    );
    for (case, name) in cases {
        suite.add_test_case(test_case(case, name, &shared, &attachments(case)));
    }
    suite
}

/// Returns the path of the program under test, if it is the same for all `cases`.
fn common_file(cases: &[&Case]) -> Option<String> {
    let file = cases.first()?.file()?;
    cases
        .iter()
        .all(|case| case.file().as_ref() == Some(&file))
        .then_some(file)
}

/// Returns the properties that have the same value in all `reports`.
fn shared_properties<'a>(reports: impl Iterator<Item = &'a Report>) -> Properties {
    let mut per_run = reports.map(run_properties);
    let mut shared = per_run.next().unwrap_or_default();
    for other in per_run {
        shared.retain(|property| other.contains(property));
    }
    shared
}

/// Returns the parameters and key metrics of a run. Metrics have the same names as in
/// `results.json`, and durations are in milliseconds.
fn run_properties(report: &Report) -> Properties {
    let (plan, run) = (&report.plan, &report.run);
    let validity = format!("{:?}", report.validity).to_lowercase();
    let directory = run
        .directory
        .as_ref()
        .map(|path| path.display().to_string());
    let parameters = [
        ("workload", Some(plan.workload.clone())),
        ("target", Some(plan.target.clone())),
        ("mode", Some(plan.mode.to_string())),
        ("nodes", Some(plan.nodes.len().to_string())),
        ("topology", plan.topology.clone()),
        ("latency", Some(plan.latency.clone())),
        ("faults", Some(fault_summary(report))),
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
    let parameters = parameters
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), attribute_text(&value?))));
    let metrics = report
        .metrics
        .0
        .iter()
        .filter(|(name, _)| is_key_metric(name));
    let metrics = metrics.map(|(name, metric)| (attribute_text(name), metric.as_f64().to_string()));
    let mut properties: Properties = parameters.chain(metrics).collect();
    properties.sort_by(Ord::cmp);
    properties
}

/// Returns `true` if the metric is exported as a property. These are the metrics most often used
/// in assertions: operation outcomes, message costs and tail latencies.
pub(crate) fn is_key_metric(name: &str) -> bool {
    let names = [
        "ops.count",
        "ops.ok",
        "ops.fail",
        "ops.info",
        "time.recovery",
    ];
    let suffixes = [".msgs-per-op", ".p99", "-count"];
    names.contains(&name) || suffixes.iter().any(|suffix| name.ends_with(suffix))
}

fn test_case(case: &Case, name: &str, shared: &Properties, attachments: &Attachments) -> TestCase {
    let mut test_case = TestCase::new(name, test_case_status(case));
    test_case
        .set_classname(attribute_text(&case.class))
        .set_time(case.duration);
    let (out, err) = (
        system_out(case, shared, attachments),
        system_err(attachments),
    );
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
        .map_or_else(|| case.headline().to_owned(), failure_text);
    status
        .set_type(attribute_text(case.kind()))
        .set_message(attribute_text(case.headline()))
        .set_description(element_text(&description));
    status
}

/// Returns the text of a failure: its causes, the faults, and how to reproduce the run.
fn failure_text(report: &Report) -> String {
    let mut text = format!("{}\n", report.headline);
    for cause in &report.causes {
        let description = cause.description(&report.anomalies);
        let _ = write!(text, "\n{}: {description}\n", cause.format_counts());
        if let Some(advice) = cause.advice() {
            let _ = writeln!(text, "likely cause: {advice}");
        }
    }
    text.truncate(truncate_bytes(&text, MAX_TEXT_BYTES / 2).len());
    if !report.faults.is_empty() {
        text.push_str("\nfaults:\n");
    }
    for fault in report.faults.iter().take(MAX_FAULTS) {
        let _ = write!(text, "  {}: {}", fault.name, fault.summary);
        let _ = match (fault.start, fault.end) {
            (Some(start), Some(end)) => writeln!(text, ", {start} to {end}"),
            (Some(start), None) => writeln!(text, ", {start} to the end"),
            (None, _) => writeln!(text, ", never started"),
        };
    }
    let rest = report.faults.len().saturating_sub(MAX_FAULTS);
    if rest > 0 {
        let _ = writeln!(text, "  … and {rest} more in faults.toml");
    }
    let _ = writeln!(text, "\nseed: {}", report.plan.seed);
    if !report.run.command.is_empty() {
        let _ = writeln!(text, "reproduce: {}", report.run.command);
    }
    if let Some(directory) = &report.run.directory {
        let _ = writeln!(text, "files: {}", directory.display());
    }
    text
}

/// Returns the `system-out` text of a case: the summary (only the headline and warnings if the
/// case passed), the properties that the suite does not share, and the attachment markers.
fn system_out(case: &Case, shared: &Properties, attachments: &Attachments) -> String {
    let brief = |warnings: &[String]| {
        let mut text = format!("{}\n", element_text(case.headline()));
        for warning in warnings {
            let _ = writeln!(text, "warning: {}", attribute_text(warning));
        }
        text
    };
    let report = match &case.outcome {
        CaseOutcome::Checked(report) => report,
        CaseOutcome::Aggregate { warnings, .. } => return brief(warnings),
        CaseOutcome::NotRun(_) | CaseOutcome::Skipped(_) => return String::new(),
    };
    let mut text = match case.status() {
        Status::Passed => brief(&Warnings::from_report(report).lines()),
        _ => element_text(&summary(report, false)),
    };
    text.push('\n');
    for (name, value) in run_properties(report) {
        if shared.iter().all(|property| property.0 != name) {
            let _ = writeln!(text, "{name} = {}", escape_attachment_markers(&value));
        }
    }
    for file in &attachments.files {
        let _ = writeln!(
            text,
            "[[ATTACHMENT|{}]]",
            attribute_text(&file.display().to_string())
        );
    }
    text
}

fn system_err(attachments: &Attachments) -> String {
    let mut text = String::new();
    for tail in &attachments.stderr {
        let node = attribute_text(&tail.node);
        let _ = match tail.len > tail.text.len() as u64 {
            true => writeln!(text, "{node} (end of a log of {} bytes):", tail.len),
            false => writeln!(text, "{node}:"),
        };
        let stderr = String::from_utf8_lossy(&tail.text);
        for line in stderr.trim_end().lines() {
            let _ = writeln!(text, "  {}", element_text(line));
        }
    }
    text
}

/// Escapes and truncates `text` for use as a single-line attribute value.
fn attribute_text(text: &str) -> String {
    /// A length limit that exceeds any name or headline that Swelkie generates.
    const MAX_CHARS: usize = 4000;
    truncate_chars(
        &escape_attachment_markers(&printable(text).replace('\n', " ")),
        MAX_CHARS,
    )
}

/// Escapes and truncates `text` for use as element content.
fn element_text(text: &str) -> String {
    let kept = truncate_bytes(text, MAX_TEXT_BYTES);
    let ellipsis = if kept.len() < text.len() { "…\n" } else { "" };
    // Tracebacks are indented with tabs, which `printable` would escape.
    escape_attachment_markers(&printable(&kept.replace('\t', "    "))) + ellipsis
}

/// Escapes attachment markers, so that node output cannot attach a file. Consumers recognize the
/// marker anywhere in a text.
fn escape_attachment_markers(text: &str) -> String {
    text.replace("[[ATTACHMENT", "[\\u{5b}ATTACHMENT")
}
