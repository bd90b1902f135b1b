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
use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::Validity;
use swelkie_checkers::catalog::is_key_metric;
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{log_line, printable};
use swelkie_store::report::Report;

use super::{
    Attachments, Case, CaseOutcome, Status, fault_summary, truncate_bytes, truncate_chars,
};
use crate::advice;
use crate::show::timeline;
use crate::summary::{safe, summary};

/// Name-value pairs, sorted by name.
pub(super) type Properties = Vec<(String, String)>;

/// Maximum number of faults listed in the text of a failure.
const MAX_FAULTS: usize = 30;
/// Maximum size of one text element.
const MAX_TEXT_BYTES: usize = 64 << 10;

pub(super) fn total_time<'a>(cases: impl IntoIterator<Item = &'a Case>) -> Duration {
    cases.into_iter().map(|case| case.duration).sum()
}

/// Builds the suite for `cases`, without adding them. Also returns the properties that all of its
/// runs share, which are written once, on the suite.
pub(super) fn empty_suite(name: &str, cases: &[&Case]) -> (TestSuite, Properties) {
    let reports: Vec<&Report> = cases.iter().filter_map(|case| case.report()).collect();

    let mut suite = TestSuite::new(attribute_text(name));
    suite.set_time(total_time(cases.iter().copied()));
    // The report's start time is already a string, so set the attribute directly instead of calling
    // `set_timestamp`.
    if let Some(first) = reports.first() {
        let started = attribute_text(&first.run.started);
        suite.extra.insert("timestamp".into(), started.into());
    }
    if let Some(file) = common_file(cases) {
        suite
            .extra
            .insert("file".into(), attribute_text(&file).into());
    }

    let shared = shared_properties(&reports);
    for (name, value) in &shared {
        suite.add_property(Property::new(name, value));
    }
    (suite, shared)
}

/// Returns the path of the script under test, if all `cases` start their nodes in the same way.
fn common_file(cases: &[&Case]) -> Option<String> {
    let first = &cases.first()?.report()?.spec;
    let is_common = cases.iter().all(|case| {
        case.report().is_some_and(|report| {
            report.spec.target() == first.target() && report.spec.args() == first.args()
        })
    });
    if is_common { cases[0].file() } else { None }
}

/// Returns the properties that have the same value in all `reports`.
fn shared_properties(reports: &[&Report]) -> Properties {
    let mut per_run = reports.iter().map(|report| run_properties(report));
    let mut shared = per_run.next().unwrap_or_default();
    for other in per_run {
        shared.retain(|property| other.contains(property));
    }
    shared
}

/// Returns the parameters and key metrics of a run. Metrics have the same names as in
/// `results.json`, and durations are in milliseconds.
fn run_properties(report: &Report) -> Properties {
    let mut properties: Properties = run_parameters(report)
        .into_iter()
        .map(|(name, value)| (name.to_owned(), attribute_text(&value)))
        .collect();
    let mut metrics = report.metrics.clone();
    metrics.0.retain(|name, _| is_key_metric(name));
    for (name, metric) in metrics.numbers() {
        properties.push((attribute_text(&name), metric.as_f64().to_string()));
    }
    properties.sort();
    properties
}

/// Returns the name and the unescaped value of each parameter that a run has.
fn run_parameters(report: &Report) -> Vec<(&'static str, String)> {
    let spec = &report.spec;
    let run = &report.run;
    let validity = match report.validity {
        Validity::Valid => "valid",
        Validity::Invalid => "invalid",
        Validity::Unknown => "unknown",
    };

    let mut parameters = vec![
        ("workload", spec.workload().to_owned()),
        ("target", spec.target()),
        ("mode", spec.mode().to_owned()),
        ("nodes", report.nodes().len().to_string()),
        ("latency", spec.latency().to_string()),
        ("faults", fault_summary(report)),
        ("seed", spec.seed().0.to_string()),
        ("validity", validity.to_owned()),
        ("exit_status", report.exit_status.to_string()),
        ("swelkie", run.swelkie.clone()),
        ("host", run.host.clone()),
    ];
    if let Some(topology) = spec.topology()
        && !run.ignores_topology
    {
        parameters.push(("topology", topology.to_string()));
    }
    if let Some(directory) = &run.directory {
        parameters.push(("directory", directory.display().to_string()));
    }
    if !run.command.is_empty() {
        parameters.push(("command", run.command.clone()));
    }
    parameters
}

/// Builds a case with only its status and, for a failure, the command that reproduces it.
pub(super) fn brief_case(case: &Case, name: &str) -> TestCase {
    let mut description = case.headline().to_owned();
    if let Some(report) = case.report() {
        description.push_str("\n\nThe details are left out to keep this file below 30 MB.\n");
        if !report.run.command.is_empty() {
            let _ = writeln!(description, "reproduce: {}", report.run.command);
        }
    }
    bare_case(case, name, &description)
}

/// Builds a case with all details, except for the `shared` properties.
pub(super) fn test_case(
    case: &Case,
    name: &str,
    shared: &Properties,
    attachments: &Attachments,
) -> TestCase {
    let description = match case.report() {
        Some(report) if case.status() != Status::Passed => failure_text(report),
        _ => case.headline().to_owned(),
    };
    let mut test_case = bare_case(case, name, &description);

    let out = system_out(case, shared, attachments);
    if !out.is_empty() {
        test_case.set_system_out(out);
    }

    let err = system_err(attachments);
    if !err.is_empty() {
        test_case.set_system_err(err);
    }
    test_case
}

/// Builds a case without any output. The `description` is shown unless the case has passed.
fn bare_case(case: &Case, name: &str, description: &str) -> TestCase {
    let mut test_case = TestCase::new(name, test_case_status(case, description));
    test_case
        .set_classname(attribute_text(&case.class))
        .set_time(case.duration);
    test_case
}

fn test_case_status(case: &Case, description: &str) -> TestCaseStatus {
    let mut status = match case.status() {
        Status::Passed => return TestCaseStatus::success(),
        Status::Failed => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Status::Error => TestCaseStatus::non_success(NonSuccessKind::Error),
        Status::Skipped => TestCaseStatus::skipped(),
    };

    status
        .set_type(attribute_text(case.kind()))
        .set_message(attribute_text(case.headline()))
        .set_description(element_text(description));
    status
}

/// Returns the text of a failure: its causes, the faults, and how to reproduce the run.
fn failure_text(report: &Report) -> String {
    let mut text = format!("{}\n", report.headline);
    for cause in &report.causes {
        let description = cause.description(&report.anomalies);
        let _ = write!(
            text,
            "\n{}: {description}\n",
            cause.label(&report.anomalies)
        );
        if let Some(advice) = advice::for_cause(report, cause) {
            let _ = writeln!(text, "likely cause: {advice}");
        }
    }
    // Truncate the causes to leave room for the text below, which tells how to reproduce the run.
    text.truncate(truncate_bytes(&text, MAX_TEXT_BYTES / 2).len());

    write_faults(&mut text, &report.faults);

    let _ = writeln!(text, "\nseed: {}", report.spec.seed().0);
    if !report.run.command.is_empty() {
        let _ = writeln!(text, "reproduce: {}", report.run.command);
    }
    if let Some(command) = timeline::command(report) {
        let _ = writeln!(text, "timeline: {command}");
    }
    if let Some(directory) = &report.run.directory {
        let _ = writeln!(text, "files: {}", directory.display());
    }
    text
}

fn write_faults(text: &mut String, faults: &[FaultRecord]) {
    if faults.is_empty() {
        return;
    }

    text.push_str("\nfaults:\n");
    for fault in faults.iter().take(MAX_FAULTS) {
        let period = match (fault.start, fault.end) {
            (Some(start), Some(end)) => format!("{start} to {end}"),
            (Some(start), None) => format!("{start} to the end"),
            (None, _) => "never started".to_owned(),
        };
        let _ = writeln!(text, "  {}: {}, {period}", fault.name, fault.summary);
    }
    if faults.len() > MAX_FAULTS {
        let _ = writeln!(
            text,
            "  … and {} more in faults.toml",
            faults.len() - MAX_FAULTS
        );
    }
}

/// Returns the headline of `case`, followed by one line per warning.
fn headline_and_warnings(case: &Case, warnings: &[String]) -> String {
    let mut text = format!("{}\n", element_text(case.headline()));
    for warning in warnings {
        let _ = writeln!(text, "warning: {}", attribute_text(warning));
    }
    text
}

/// Returns the `system-out` text of a case: the summary (only the headline and warnings if the
/// case passed), the properties that the suite does not share, and the attachment markers.
fn system_out(case: &Case, shared: &Properties, attachments: &Attachments) -> String {
    let report = match &case.outcome {
        CaseOutcome::Checked(report) => report,
        CaseOutcome::Aggregate { warnings, .. } => return headline_and_warnings(case, warnings),
        CaseOutcome::NotRun(_) | CaseOutcome::Skipped { .. } | CaseOutcome::Unfinished(_) => {
            return String::new();
        }
    };

    let mut text = match case.status() {
        Status::Passed => headline_and_warnings(case, &Warnings::from_report(report).lines()),
        _ => {
            let color = false;
            element_text(&summary(report, color))
        }
    };
    text.push('\n');

    for (name, value) in run_properties(report) {
        if shared.iter().all(|(shared_name, _)| *shared_name != name) {
            let _ = writeln!(text, "{name} = {}", escape_attachment_markers(&value));
        }
    }
    for file in &attachments.files {
        let path = attribute_text(&file.display().to_string());
        let _ = writeln!(text, "[[ATTACHMENT|{path}]]");
    }
    text
}

fn system_err(attachments: &Attachments) -> String {
    let mut text = String::new();
    for tail in &attachments.stderr {
        let node = attribute_text(&tail.node);
        if tail.len > tail.text.len() as u64 {
            let _ = writeln!(text, "{node} (end of a log of {} bytes):", tail.len);
        } else {
            let _ = writeln!(text, "{node}:");
        }

        let stderr = String::from_utf8_lossy(&tail.text);
        for line in stderr.trim_end().lines() {
            let _ = writeln!(text, "  {}", element_text(&log_line(line, usize::MAX)));
        }
    }
    text
}

/// Escapes and truncates `text` for use as a single-line attribute value.
pub(super) fn attribute_text(text: &str) -> String {
    /// A length limit that exceeds any name or headline that Swelkie generates.
    const MAX_CHARS: usize = 4000;
    truncate_chars(&escape_attachment_markers(&safe(text)), MAX_CHARS)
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
