//! The parts of the summary that list anomalies, protocol violations, warnings and faults.

use std::fmt::Write as _;

use swelkie_checkers::Anomaly;
use swelkie_engine::{FaultRecord, ViolationKind};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, grouped, printable};
use swelkie_store::report::Cause;
use swelkie_store::report::{Report, ViolationReport};

use super::style::{BAD, FAINT, HINT, SummaryWriter, TITLE, safe};
use crate::shell;

/// Maximum number of causes to describe. The rest are only counted.
const MAX_CAUSES: usize = 5;
/// Maximum number of anomalies to print for a cause that has no diagnosis.
const MAX_EXAMPLES: usize = 2;
const MAX_VIOLATION_KINDS: usize = 5;
const MAX_FAULTS: usize = 8;
/// Width reserved for all columns of the fault table except the description.
const FIXED_COLUMNS_WIDTH: usize = 60;

/// Writes the causes of a failed run.
///
/// A cause with a diagnosis is printed as that diagnosis, with a command that shows an example. For
/// any other cause, its first anomalies are printed. If `all` is set, every anomaly is printed.
pub(crate) fn write_causes(out: &mut SummaryWriter, report: &Report, all: bool) {
    if report.causes.is_empty() {
        return;
    }
    out.blank_line();
    let directory = report.run.directory.as_deref();
    let show = directory.map(|directory| safe(&shell::for_run("show", directory)));
    let limit = if all { usize::MAX } else { MAX_CAUSES };
    for cause in report.causes.iter().take(limit) {
        let anomalies = cause
            .anomalies
            .iter()
            .map(|&index| &report.anomalies[index]);
        if cause.text.is_empty() {
            write_examples(
                out,
                anomalies,
                if all { usize::MAX } else { MAX_EXAMPLES },
                cause,
            );
            continue;
        }
        let kinds = out.paint(&safe(&cause.format_counts()), BAD);
        write_item(out, &kinds, &cause.text);
        if let Some(advice) = cause.advice() {
            out.wrapped(&format!("      likely cause: {advice}"), 6);
        }
        if all {
            write_examples(out, anomalies, usize::MAX, cause);
        } else if let Some(value) = anomalies
            .clone()
            .find_map(|anomaly| anomaly.value.as_deref())
            && report.propagation.is_some()
            && !report.run.records_discarded
            && let Some(show) = &show
        {
            let value = safe(&shell::quote(value));
            out.line(&format!("      example: {show} --follow-value {value}"));
        }
    }
    if let Some(rest) = report.causes.get(limit..).filter(|rest| !rest.is_empty()) {
        let rest: Vec<String> = rest.iter().map(Cause::format_counts).collect();
        out.line(&format!("  … and more: {}", safe(&rest.join(", "))));
        if let Some(show) = &show {
            out.line(&format!("      full list: {show} --all"));
        }
    }
}

/// Writes the first `limit` anomalies of a cause, and the number of remaining ones.
fn write_examples<'a>(
    out: &mut SummaryWriter,
    anomalies: impl Iterator<Item = &'a Anomaly>,
    limit: usize,
    cause: &Cause,
) {
    let mut shown = 0;
    for anomaly in anomalies.take(limit) {
        let kind = out.paint(&safe(&anomaly.kind), BAD);
        write_item(out, &kind, &anomaly.text);
        shown += anomaly.count();
    }
    let rest = cause.cases.values().sum::<u64>().saturating_sub(shown);
    if rest > 0 {
        out.line(&format!(
            "  … and {} more: {}",
            grouped(rest),
            safe(&cause.key)
        ));
    }
}

/// Writes anomalies without grouping them by cause, for a history that was checked on its own.
pub(crate) fn write_anomalies(out: &mut SummaryWriter, anomalies: &[Anomaly]) {
    out.blank_line();
    for anomaly in anomalies {
        let kind = out.paint(&safe(&anomaly.kind), BAD);
        write_item(out, &kind, &anomaly.text);
    }
}

/// Writes `  kind: text`, with any further lines of `text` indented below it.
fn write_item(out: &mut SummaryWriter, kind: &str, text: &str) {
    let text = printable(text);
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    out.wrapped(&format!("  {kind}: {first}"), 4);
    for line in lines {
        // A command is not wrapped, so that it can be copied.
        if line.starts_with("$ ") {
            out.line(&format!("      {line}"));
            continue;
        }
        // A traceback keeps its own indentation.
        let line = line.strip_prefix("  ").unwrap_or(line);
        out.wrapped(&format!("      {line}"), 8);
    }
}

/// Writes one example of each kind of protocol violation. Skips violations that are already
/// reported as anomalies, as they are with `--strict`.
pub(crate) fn write_violations(
    out: &mut SummaryWriter,
    violations: &[ViolationReport],
    anomalies: &[Anomaly],
    all: bool,
) {
    let is_anomaly = |violation: &ViolationReport| {
        anomalies.iter().any(|anomaly| {
            let is_same = anomaly.kind.as_str() == violation.kind
                || anomaly.text.starts_with(&violation.description);
            is_same && anomaly.node_name.as_ref() == Some(&violation.node)
        })
    };
    let (late, others): (Vec<_>, Vec<_>) = violations
        .iter()
        .filter(|violation| !is_anomaly(violation))
        .partition(|violation| violation.kind == ViolationKind::LateReply.as_str());
    let mut kinds: Vec<&str> = others.iter().map(|violation| &*violation.kind).collect();
    kinds.dedup();
    if !kinds.is_empty() {
        out.blank_line();
        out.line(&out.paint(
            "Protocol violations (these affect the verdict only with --strict)",
            TITLE,
        ));
    }
    let limit = if all {
        kinds.len()
    } else {
        MAX_VIOLATION_KINDS
    };
    for kind in kinds.iter().take(limit) {
        let same_kind = others
            .iter()
            .copied()
            .filter(|violation| violation.kind == *kind);
        let same_kind: Vec<&ViolationReport> = same_kind.collect();
        let kind = out.paint(kind, HINT);
        let description = safe(&same_kind[0].description);
        write_item(
            out,
            &kind,
            &format!("{description}{}", format_occurrences(&same_kind)),
        );
    }
    if kinds.len() > limit {
        let rest = kinds[limit..].join(", ");
        out.line(&format!("  … and more in results.json: {rest}"));
    }
    write_late_replies(out, &late);
    write_maelstrom_rejections(out, violations);
}

/// Lists the violations that Maelstrom would reject. Users who target both tools need this with or
/// without `--strict`.
fn write_maelstrom_rejections(out: &mut SummaryWriter, violations: &[ViolationReport]) {
    let kinds = ViolationReport::rejected_by_maelstrom(violations);
    if !kinds.is_empty() {
        out.blank_line();
        out.line(&format!(
            "Maelstrom would reject this: {}",
            kinds.join(", ")
        ));
    }
}

/// Formats the count, first time and other nodes of one kind of violation, such as
/// ` (36 times, first at 0.227 s; also n1 and n2)`.
fn format_occurrences(same_kind: &[&ViolationReport]) -> String {
    let first = same_kind[0];
    let mut parts = Vec::new();
    if first.count > 1 {
        let times = counted(first.count, "time", "times");
        parts.push(format!("{times}, first at {}", Time(first.first_ns)));
    }
    let others = &same_kind[1..];
    if let Some((last, before)) = others.split_last() {
        let shown: Vec<String> = before
            .iter()
            .take(4)
            .map(|other| safe(&other.node))
            .collect();
        parts.push(match before.len() {
            0 => format!("also {}", safe(&last.node)),
            1..=4 => format!("also {} and {}", shown.join(", "), safe(&last.node)),
            _ => format!(
                "also {} and {} more",
                shown.join(", "),
                others.len() - shown.len()
            ),
        });
    }
    if parts.is_empty() {
        String::new()
    } else {
        format!(" ({})", parts.join("; "))
    }
}

/// Writes the number of late replies. They are listed apart from violations, because the network or
/// a pause may have caused them.
fn write_late_replies(out: &mut SummaryWriter, late: &[&ViolationReport]) {
    let count: u64 = late.iter().map(|violation| violation.count).sum();
    if count > 0 {
        let replies = counted(count, "reply", "replies");
        let nodes = counted(late.len() as u64, "node", "nodes");
        out.blank_line();
        out.line(&format!(
            "{replies} from {nodes} arrived after the client's timeout or as duplicates"
        ));
    }
}

/// Writes each warning as a `warning:` line.
pub fn warnings(out: &mut SummaryWriter, warnings: &[impl ToString]) {
    if warnings.is_empty() {
        return;
    }
    out.blank_line();
    for warning in warnings {
        let label = out.paint("warning", HINT);
        out.wrapped(&format!("{label}: {}", safe(&warning.to_string())), 4);
    }
}

/// Writes the fault table: when each fault was active and how many messages or nodes it affected.
pub(super) fn write_faults(out: &mut SummaryWriter, faults: &[FaultRecord], all: bool) {
    if faults.is_empty() {
        return;
    }
    out.blank_line();
    let limit = if all { faults.len() } else { MAX_FAULTS };
    let shown = &faults[..faults.len().min(limit)];
    let heading = ["fault", "description", "start", "end", "affected"].map(str::to_owned);
    let mut rows = vec![heading.to_vec()];
    // The description of a partition names every node, so truncate it. `faults.toml` has all of it.
    let max_width = out
        .width()
        .saturating_sub(FIXED_COLUMNS_WIDTH)
        .clamp(20, 48);
    rows.extend(shown.iter().map(|fault| fault_row(fault, max_width)));
    out.table(2, &rows);
    if faults.len() > shown.len() {
        let rest = &faults[shown.len()..];
        let idle = rest.iter().filter(|fault| fault.affected == 0).count();
        let mut line = format!("… and {} more in faults.toml", rest.len());
        if idle > 0 {
            let _ = write!(line, ", {idle} of them without effect");
        }
        out.line(&out.paint(&line, FAINT));
    }
    for fault in shown {
        for note in &fault.notes {
            out.line(&out.paint(&format!("  {}: {}", safe(&fault.name), safe(note)), FAINT));
        }
    }
}

fn fault_row(fault: &FaultRecord, max_width: usize) -> Vec<String> {
    let mut description = safe(&fault.summary);
    if description.chars().count() > max_width {
        description = description.chars().take(max_width - 1).collect();
        description.push('…');
    }
    let (start, end, affected) = match fault.start {
        None => ("never".to_owned(), String::new(), String::new()),
        Some(start) => {
            let end = fault
                .end
                .map_or_else(|| "end of run".to_owned(), |time| time.to_string());
            (start.to_string(), end, format_affected(fault))
        }
    };
    vec![safe(&fault.name), description, start, end, affected]
}

fn format_affected(fault: &FaultRecord) -> String {
    match (fault.on_links, fault.affected) {
        (true, 0) => "0 messages".to_owned(),
        (true, count) => counted(count, "message", "messages"),
        (false, 0) => "0 nodes".to_owned(),
        (false, count) => counted(count, "node", "nodes"),
    }
}
