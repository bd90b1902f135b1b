//! The parts of the summary that list anomalies, protocol violations, warnings and faults.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, AnomalyKind, Validity};
use swelkie_engine::{FaultRecord, ViolationKind};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, grouped, list, log_line, printable, table};
use swelkie_store::report::Cause;
use swelkie_store::report::{LogLine, Report, ViolationReport};

use super::Detail;
use super::style::{BAD, FAINT, HINT, SummaryWriter, TITLE, safe};
use crate::counterexample::{self, Cluster};
use crate::{advice, shell};

/// Maximum number of causes to describe. The rest are only counted.
const MAX_CAUSES: usize = 5;
const MAX_BRIEF_CAUSES: usize = 3;
/// Maximum number of anomalies to print for a cause that has no diagnosis (a text that explains all
/// its anomalies).
const MAX_EXAMPLES: usize = 2;
const MAX_VIOLATION_KINDS: usize = 5;
/// Maximum number of further nodes to name for a kind of violation, if the rest are counted.
const MAX_OTHER_NODES: usize = 4;
const MAX_FAULTS: usize = 8;
/// The heading of the column that says how long the nodes took to catch up after each fault.
pub(crate) const CATCH_UP_HEADING: &str = "caught up in";
/// The range of the width of the description.
const MIN_DESCRIPTION_WIDTH: usize = 20;
const MAX_DESCRIPTION_WIDTH: usize = 48;

/// Writes the causes of a failed run.
pub(crate) fn write_causes(out: &mut SummaryWriter, report: &Report, detail: Detail) {
    if report.causes.is_empty() {
        return;
    }

    out.blank_line();
    let max_causes = if detail == Detail::Brief {
        MAX_BRIEF_CAUSES
    } else {
        detail.limit(MAX_CAUSES)
    };
    let mut rest = Vec::new();
    for (index, cause) in report.causes.iter().enumerate() {
        // Each assertion is a different requirement of the user, so the limit applies neither to
        // `--assert` nor to the assertions in a node's code. One cause can hold several `--assert`
        // conditions, so that cause is not abridged either.
        if is_from_assert_option(cause) {
            write_cause(out, report, cause, Detail::Full);
        } else if index < max_causes || cause.is_node_assertion() {
            write_cause(out, report, cause, detail);
        } else {
            rest.push(cause.label(&report.anomalies));
        }
    }

    if !rest.is_empty() {
        out.line(&format!("  … and more: {}", safe(&rest.join(", "))));
        if let Some(show) = show_command(report) {
            out.line(&format!("      full list: {show} --all"));
        }
    }
    if let Some(command) = &report.run.live_command {
        // The command is not wrapped, so that it can be copied.
        out.line(&format!("      help: run the test live: {}", safe(command)));
    }
}

/// Writes what the nodes of an anomaly logged last.
pub(super) fn write_last_logs(out: &mut SummaryWriter, report: &Report) {
    if report.run.last_logs.is_empty() {
        return;
    }
    out.blank_line();
    out.line(&out.paint("Last distinct log lines of the involved nodes", TITLE));
    for line in format_logs(&report.run.last_logs) {
        out.line(&format!("  {line}"));
    }
}

/// Formats and escapes log lines. Those from the shutdown come last, below a heading, because a
/// harmless panic at the end of stdin would otherwise look like the cause of the failure.
pub(crate) fn format_logs(logs: &[LogLine]) -> Vec<String> {
    let mut during_test = Vec::new();
    let mut after_test = Vec::new();
    for log in logs {
        let line = format!("{}: {}", safe(&log.node), safe(&log.text));
        if log.at_shutdown {
            after_test.push(line);
        } else {
            during_test.push(line);
        }
    }

    if !after_test.is_empty() {
        after_test.insert(
            0,
            "Logged after the test, when stdin was closed:".to_owned(),
        );
    }
    [during_test, after_test].concat()
}

/// Returns `true` if `cause` consists of conditions from `--assert` that do not hold.
fn is_from_assert_option(cause: &Cause) -> bool {
    cause.cases.contains_key(&AnomalyKind::Assertion)
}

/// Writes the anomalies that no cause lists. Only `swelkie show --all` finds any.
pub(super) fn write_further_anomalies(out: &mut SummaryWriter, report: &Report) {
    let listed: BTreeSet<usize> = report
        .causes
        .iter()
        .flat_map(|cause| cause.anomalies.iter().copied())
        .collect();
    let further: Vec<usize> = (0..report.anomalies.len())
        .filter(|index| !listed.contains(index))
        .collect();
    if further.is_empty() {
        return;
    }

    out.blank_line();
    out.line(&out.paint("Further anomalies", TITLE));
    for index in further {
        write_anomaly(out, &report.anomalies[index], report.into());
    }
}

/// Writes the diagnosis of a cause, with a command that shows an example. If the cause has no
/// diagnosis, writes its first anomalies instead.
fn write_cause(out: &mut SummaryWriter, report: &Report, cause: &Cause, detail: Detail) {
    let Some(text) = &cause.text else {
        write_examples(out, report, cause, detail);
        return;
    };

    let kinds = out.paint(&safe(&cause.label(&report.anomalies)), BAD);
    let heading = counterexample::cause_heading(cause, &report.anomalies, report.into());
    write_item(out, &kinds, heading.as_deref(), text);
    if let Some(advice) = advice::for_cause(report, cause) {
        out.wrapped(&format!("      likely cause: {advice}"), 6);
    }

    let mut listed = cause.anomalies.iter();
    let first_value = listed.find_map(|&index| report.anomalies[index].value.as_deref());
    let value = cause.example.as_deref().or(first_value);
    if detail == Detail::Full {
        write_examples(out, report, cause, detail);
    } else if let Some(command) = follow_command(report, value) {
        out.line(&format!("      example: {command}"));
    }
}

/// Returns the command that shows the run, if it is stored.
fn show_command(report: &Report) -> Option<String> {
    let directory = report.run.directory.as_deref()?;
    Some(safe(&shell::for_run(&report.run, "show", directory)))
}

/// Returns the command that shows the path of `value`, if the run's records allow it.
fn follow_command(report: &Report, value: Option<&str>) -> Option<String> {
    if report.propagation.is_none() || report.run.records_discarded {
        return None;
    }
    let show = show_command(report)?;
    Some(format!(
        "{show} --follow-value {}",
        safe(&shell::quote(value?))
    ))
}

/// Writes the first anomalies of a cause, and the number of remaining ones.
fn write_examples(out: &mut SummaryWriter, report: &Report, cause: &Cause, detail: Detail) {
    // Even a brief summary shows several `never-succeeded` anomalies, because each is about a
    // different kind of operation.
    let is_uniform = cause.kind != Some(AnomalyKind::NeverSucceeded);
    let max_examples = if detail == Detail::Brief && is_uniform {
        1
    } else {
        detail.limit(MAX_EXAMPLES)
    };
    let mut shown = 0;
    for &index in cause.anomalies.iter().take(max_examples) {
        let anomaly = &report.anomalies[index];
        write_anomaly(out, anomaly, report.into());
        if anomaly.kind == AnomalyKind::Assertion
            && let Some(command) = follow_command(report, anomaly.value.as_deref())
        {
            out.line(&format!("      its path: {command}"));
        }
        // One entry can represent several anomalies.
        shown += anomaly.count();
    }

    // Count the anomalies that were not shown. The count is labeled with `cause.key`, so if the key
    // names a kind of anomaly, count only that kind. A cause can include other kinds too, such as
    // the anomalies that a crash led to.
    let named_kind_count = cause.kind.as_ref().and_then(|kind| cause.cases.get(kind));
    let total: u64 = match named_kind_count {
        Some(&count) => count,
        None => cause.cases.values().sum(),
    };
    let rest = total.saturating_sub(shown);
    if rest > 0 && detail == Detail::Abridged {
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
        write_anomaly(out, anomaly, Cluster::default());
    }
}

/// Writes the kind, the heading and the text of one anomaly.
pub(crate) fn write_anomaly(out: &mut SummaryWriter, anomaly: &Anomaly, cluster: Cluster) {
    let kind = out.paint(&safe(anomaly.kind.as_str()), BAD);
    let heading = counterexample::heading(anomaly, cluster);
    write_item(out, &kind, heading.as_deref(), &anomaly.text);
}

/// Writes `  kind: text`, with any further lines of `text` indented below it. An escaped `heading`
/// takes the place after the kind, and the text then starts on the next line.
fn write_item(out: &mut SummaryWriter, kind: &str, heading: Option<&str>, text: &str) {
    let text = printable(text);
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    if let Some(heading) = heading {
        out.wrapped(&format!("  {kind}: {}", out.paint(heading, TITLE)), 4);
        out.wrapped(&format!("    {first}"), 4);
    } else {
        out.wrapped(&format!("  {kind}: {first}"), 4);
    }

    for line in lines {
        // A traceback keeps its own indentation.
        let line = line.strip_prefix("  ").unwrap_or(line);
        out.wrapped(&format!("      {line}"), 8);
    }
}

/// Writes one example of each kind of protocol violation. Skips violations that are already
/// reported as anomalies, as they are with `--strict`.
pub(crate) fn write_violations(out: &mut SummaryWriter, report: &Report, detail: Detail) {
    let violations = &report.violations;
    let (late, others): (Vec<_>, Vec<_>) = violations
        .iter()
        .filter(|violation| !is_reported(violation, &report.anomalies))
        .partition(|violation| violation.kind == ViolationKind::LateReply);

    write_violation_kinds(out, &others, detail);
    // Write late replies only for a valid run, because a failed run already has a warning about
    // them.
    if detail != Detail::Brief && report.validity == Validity::Valid {
        write_late_replies(out, &late);
    }
    write_maelstrom_rejections(out, violations);
}

/// Returns `true` if one of `anomalies` quotes `violation`, or is about the same event.
pub(crate) fn is_reported(violation: &ViolationReport, anomalies: &[Anomaly]) -> bool {
    violation.quoted
        || anomalies.iter().any(|anomaly| {
            anomaly.kind == AnomalyKind::Violation(violation.kind)
                && anomaly.node_name.as_ref() == Some(&violation.node)
        })
}

/// Writes one item per kind of violation, under a heading.
fn write_violation_kinds(out: &mut SummaryWriter, violations: &[&ViolationReport], detail: Detail) {
    if violations.is_empty() {
        return;
    }
    out.blank_line();
    out.line(&out.paint(
        "Protocol violations (by themselves, these fail the run only with --strict)",
        TITLE,
    ));

    // The violations are sorted by kind, most severe first, so `dedup` removes all repetitions.
    let mut kinds: Vec<ViolationKind> = violations.iter().map(|violation| violation.kind).collect();
    kinds.dedup();
    let (shown, rest) = detail.split(&kinds, MAX_VIOLATION_KINDS);

    for kind in shown {
        let same_kind: Vec<&ViolationReport> = violations
            .iter()
            .copied()
            .filter(|violation| violation.kind == *kind)
            .collect();
        let label = out.paint(kind.as_str(), HINT);
        let mut text = safe(&same_kind[0].description) + &format_occurrences(&same_kind);
        for line in same_kind[0].evidence() {
            text.push_str("\n  ");
            text.push_str(&log_line(line, usize::MAX));
        }
        write_item(out, &label, None, &text);
    }
    if !rest.is_empty() {
        let names: Vec<&str> = rest.iter().map(|kind| kind.as_str()).collect();
        out.line(&format!(
            "  … and more in results.json: {}",
            names.join(", ")
        ));
    }
}

/// Lists the violations that Maelstrom may reject. Users who target both tools need this with or
/// without `--strict`.
fn write_maelstrom_rejections(out: &mut SummaryWriter, violations: &[ViolationReport]) {
    let kinds = ViolationReport::rejected_by_maelstrom(violations);
    if !kinds.is_empty() {
        out.blank_line();
        out.line(&format!("Maelstrom may reject this: {}", kinds.join(", ")));
    }
}

/// Formats the count, first time and other nodes of one kind of violation, such as
/// ` (36 times, first at 0.227 s; n1 and n2 did this too)`.
///
/// `same_kind` has one report per node, and must not be empty. The count and the time are those of
/// the first node, whose description the text follows. The other nodes are only named.
fn format_occurrences(same_kind: &[&ViolationReport]) -> String {
    let first = same_kind[0];
    let mut parts = Vec::new();
    if first.count > 1 {
        let times = counted(first.count, "time", "times");
        parts.push(format!("{times}, first at {}", Time(first.first_ns)));
    }

    let others: Vec<String> = same_kind[1..]
        .iter()
        .map(|other| safe(&other.node))
        .collect();
    if !others.is_empty() {
        parts.push(format!("{} did this too", list(&others, MAX_OTHER_NODES)));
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
        let text = printable(&warning.to_string());
        let mut lines = text.lines();
        let first = lines.next().unwrap_or_default();
        out.wrapped(&format!("{label}: {first}"), 4);

        for line in lines {
            out.wrapped(&format!("    {line}"), 6);
        }
    }
}

/// Writes the fault table: when each fault was active and how many messages or nodes it affected.
pub(super) fn write_faults(out: &mut SummaryWriter, report: &Report, detail: Detail) {
    if report.faults.is_empty() {
        return;
    }
    let (shown, rest) = split_faults(report, detail.limit(MAX_FAULTS));

    let heading = ["fault", "description", "start", "end", "affected"].map(str::to_owned);
    let mut rows = vec![heading.to_vec()];
    rows.extend(shown.iter().map(|fault| fault_row(fault)));
    if has_catch_up(&report.faults) {
        let times = shown.iter().map(|fault| format_catch_up(fault));
        let column = std::iter::once(CATCH_UP_HEADING.to_owned()).chain(times);
        for (row, cell) in rows.iter_mut().zip(column) {
            row.push(cell);
        }
    }
    shorten_descriptions(&mut rows, out.width());

    out.blank_line();
    let left_aligned_columns = 2;
    out.table(left_aligned_columns, &rows);

    if !rest.is_empty() {
        out.line(&out.paint(&describe_unlisted_faults(&rest), FAINT));
    }

    for fault in shown {
        for note in &fault.notes {
            let line = format!("  {}: {}", safe(&fault.name), safe(&note.to_string()));
            out.line(&out.paint(&line, FAINT));
        }
    }
}

/// Splits the faults into the `count` that are most relevant to the first anomaly, and the others.
/// The most relevant are those that the first cause names, and then those closest before the
/// anomaly. If the anomaly has no time, the first `count` faults are taken. Both lists keep the
/// original order.
fn split_faults(report: &Report, count: usize) -> (Vec<&FaultRecord>, Vec<&FaultRecord>) {
    let blamed = report.causes.first().map_or(&[][..], |cause| &cause.faults);
    let time = report
        .anomalies
        .first()
        .and_then(|anomaly| anomaly.time)
        .map(Time);

    let mut ranked: Vec<(usize, &FaultRecord)> = report.faults.iter().enumerate().collect();
    if let Some(time) = time {
        ranked.sort_by_cached_key(|(_, fault)| {
            // A fault that starts after the anomaly cannot have caused it.
            let is_later = fault.start.is_none_or(|start| start > time);
            let distance = fault
                .end
                .filter(|&end| end < time)
                .map(|end| time.since(end));
            (!blamed.contains(&fault.name), is_later, distance)
        });
    }
    let rest = ranked.split_off(count.min(ranked.len()));
    ranked.sort_by_key(|&(index, _)| index);

    let [shown, rest] =
        [ranked, rest].map(|part| part.into_iter().map(|(_, fault)| fault).collect());
    (shown, rest)
}

fn describe_unlisted_faults(faults: &[&FaultRecord]) -> String {
    let mut line = format!("… and {} more in faults.toml", faults.len());
    let without_effect = faults.iter().filter(|fault| fault.affected == 0).count();
    if without_effect > 0 {
        let _ = write!(line, ", {without_effect} of them without effect");
    }
    line
}

/// Truncates the descriptions in the `rows` of the fault table, so that the table fits `width`. The
/// description of a partition names every node. `faults.toml` has all of it.
fn shorten_descriptions(rows: &mut [Vec<String>], width: usize) {
    const DESCRIPTION: usize = 1;

    let mut other_columns = table::widths(rows);
    other_columns.remove(DESCRIPTION);
    let reserved: usize = other_columns.iter().map(|width| width + table::GAP).sum();
    let available = width
        .saturating_sub(reserved)
        .clamp(MIN_DESCRIPTION_WIDTH, MAX_DESCRIPTION_WIDTH);

    for row in rows {
        let description = &mut row[DESCRIPTION];
        if description.chars().count() > available {
            *description = description.chars().take(available - 1).collect();
            description.push('…');
        }
    }
}

fn fault_row(fault: &FaultRecord) -> Vec<String> {
    let mut row = vec![safe(&fault.name), safe(&fault.summary)];
    row.extend(match fault.start {
        Some(start) => [
            start.to_string(),
            format_fault_end(fault),
            fault.describe_affected(),
        ],
        None => ["never".to_owned(), String::new(), String::new()],
    });
    row
}

/// Returns `true` if a table of `faults` needs the column of catch-up times.
pub(crate) fn has_catch_up(faults: &[FaultRecord]) -> bool {
    faults.iter().any(|fault| fault.catch_up.is_some())
}

/// Formats the time that the nodes took to catch up after `fault`, or nothing if it never ended.
pub(crate) fn format_catch_up(fault: &FaultRecord) -> String {
    fault
        .catch_up
        .map(|time| time.to_string())
        .unwrap_or_default()
}

/// Formats the end time of a fault that started.
pub(crate) fn format_fault_end(fault: &FaultRecord) -> String {
    match fault.end {
        Some(end) => end.to_string(),
        None => "end of run".to_owned(),
    }
}
