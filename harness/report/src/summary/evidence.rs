//! What went wrong: anomalies, offences, warnings, and what the faults did.

use std::fmt::Write as _;

use swelkie_checkers::Anomaly;
use swelkie_engine::{FaultRecord, Offence};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, grouped, printable};
use swelkie_store::causes::Cause;
use swelkie_store::report::{OffenceReport, Report};

use super::style::{BAD, FAINT, HINT, SummaryWriter, TITLE, safe};
use crate::shell;

/// As many are told; the rest is counted.
const CAUSES: usize = 5;
/// So many cases of one that is not proved.
const ALIKE: usize = 2;
const OFFENCES: usize = 5;
const FAULTS: usize = 8;
/// Columns of the table of faults beside what they were.
const OTHERS: usize = 60;

/// What is behind the evidence: a cause that is proved in its own words, with a command that
/// shows one of its cases; of others the first cases themselves. `all` shows every case.
pub fn causes(page: &mut SummaryWriter, report: &Report, all: bool) {
    if report.causes.is_empty() {
        return;
    }
    page.gap();
    let directory = report.run.directory.as_deref();
    let show = directory.map(|directory| safe(&shell::for_run("show", directory)));
    let most = if all { usize::MAX } else { CAUSES };
    for cause in report.causes.iter().take(most) {
        let told = cause
            .anomalies
            .iter()
            .map(|&index| &report.anomalies[index]);
        if cause.text.is_empty() {
            cases(page, told, if all { usize::MAX } else { ALIKE }, cause);
            continue;
        }
        let kinds = page.paint(&safe(&cause.tally()), BAD);
        item(page, &kinds, &cause.text);
        if let Some(advice) = cause.advice() {
            page.prose(&format!("      likely cause: {advice}"), 6);
        }
        if all {
            cases(page, told, usize::MAX, cause);
        } else if let Some(element) = told.clone().find_map(|one| one.element.as_deref())
            && report.carried.is_some()
            && !report.run.dropped
            && let Some(show) = &show
        {
            let element = safe(&shell::quote(element));
            page.line(&format!(
                "      One of them: {show} --follow-value {element}"
            ));
        }
    }
    if let Some(rest) = report.causes.get(most..).filter(|rest| !rest.is_empty()) {
        let rest: Vec<String> = rest.iter().map(Cause::tally).collect();
        page.line(&format!("  … and more: {}", safe(&rest.join(", "))));
        if let Some(show) = &show {
            page.line(&format!("      All of them: {show} --all"));
        }
    }
}

/// The first cases, and how many more there are.
fn cases<'a>(
    page: &mut SummaryWriter,
    told: impl Iterator<Item = &'a Anomaly>,
    most: usize,
    cause: &Cause,
) {
    let mut shown = 0;
    for anomaly in told.take(most) {
        let kind = page.paint(&safe(&anomaly.kind), BAD);
        item(page, &kind, &anomaly.text);
        shown += anomaly.count();
    }
    let rest = cause.cases.values().sum::<u64>().saturating_sub(shown);
    if rest > 0 {
        page.line(&format!(
            "  … and {} more: {}",
            grouped(rest),
            safe(&cause.key)
        ));
    }
}

/// What a history shows that was judged by itself.
pub fn anomalies(page: &mut SummaryWriter, anomalies: &[Anomaly]) {
    page.gap();
    for anomaly in anomalies {
        let kind = page.paint(&safe(&anomaly.kind), BAD);
        item(page, &kind, &anomaly.text);
    }
}

/// `  kind: text`, further lines of the text indented below.
fn item(page: &mut SummaryWriter, kind: &str, text: &str) {
    let text = printable(text);
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    page.prose(&format!("  {kind}: {first}"), 4);
    for line in lines {
        // A command is not wrapped, so that it can be copied.
        if line.starts_with("$ ") {
            page.line(&format!("      {line}"));
            continue;
        }
        // A traceback keeps its own indentation.
        let line = line.strip_prefix("  ").unwrap_or(line);
        page.prose(&format!("      {line}"), 8);
    }
}

/// What nodes did wrong without breaking a promise by it: one story of each kind. What
/// a strict run tells as an anomaly is not told twice.
pub fn offences(
    page: &mut SummaryWriter,
    offences: &[OffenceReport],
    anomalies: &[Anomaly],
    all: bool,
) {
    let told = |offence: &OffenceReport| {
        anomalies.iter().any(|anomaly| {
            let is_it = anomaly.kind == offence.kind || anomaly.text.starts_with(&offence.story);
            is_it && anomaly.node_name.as_ref() == Some(&offence.node)
        })
    };
    let (late, wrong): (Vec<_>, Vec<_>) = offences
        .iter()
        .filter(|offence| !told(offence))
        .partition(|offence| offence.kind == Offence::LateReply.word());
    let mut kinds: Vec<&str> = wrong.iter().map(|offence| &*offence.kind).collect();
    kinds.dedup();
    if !kinds.is_empty() {
        page.gap();
        page.line(&page.paint(
            "Wrong, though it changes the verdict only with --strict",
            TITLE,
        ));
    }
    let most = if all { kinds.len() } else { OFFENCES };
    for kind in kinds.iter().take(most) {
        let alike = wrong
            .iter()
            .copied()
            .filter(|offence| offence.kind == *kind);
        let alike: Vec<&OffenceReport> = alike.collect();
        let kind = page.paint(kind, HINT);
        let story = safe(&alike[0].story);
        item(page, &kind, &format!("{story}{}", often(&alike)));
    }
    if kinds.len() > most {
        let rest = kinds[most..].join(", ");
        page.line(&format!("  … and in results.json: {rest}"));
    }
    late_replies(page, &late);
    refused_by_maelstrom(page, offences);
}

/// Who develops for both wants to know, strict or not.
fn refused_by_maelstrom(page: &mut SummaryWriter, offences: &[OffenceReport]) {
    let kinds = OffenceReport::refused_by_maelstrom(offences);
    if !kinds.is_empty() {
        page.gap();
        page.line(&format!(
            "Maelstrom would refuse this: {}",
            kinds.join(", ")
        ));
    }
}

/// How often, when first, and who else: ` (36 times, first at 0.227 s; n1 and n2 too)`
fn often(alike: &[&OffenceReport]) -> String {
    let first = alike[0];
    let mut parts = Vec::new();
    if first.count > 1 {
        let times = counted(first.count, "time", "times");
        parts.push(format!("{times}, first at {}", Time(first.first_ns)));
    }
    let others = &alike[1..];
    if let Some((last, before)) = others.split_last() {
        let shown: Vec<String> = before
            .iter()
            .take(4)
            .map(|other| safe(&other.node))
            .collect();
        parts.push(match before.len() {
            0 => format!("{} too", safe(&last.node)),
            1..=4 => format!("{} and {} too", shown.join(", "), safe(&last.node)),
            _ => format!(
                "{} and {} more too",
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

/// No offence: the network or a pause may have been to blame.
fn late_replies(page: &mut SummaryWriter, late: &[&OffenceReport]) {
    let count: u64 = late.iter().map(|offence| offence.count).sum();
    if count > 0 {
        let replies = counted(count, "reply", "replies");
        let nodes = counted(late.len() as u64, "node", "nodes");
        page.gap();
        page.line(&format!(
            "{replies} of {nodes} came after the client had given up, or once more"
        ));
    }
}

/// What the reader should know before trusting the figures.
pub fn warnings(page: &mut SummaryWriter, warnings: &[impl ToString]) {
    if warnings.is_empty() {
        return;
    }
    page.gap();
    for warning in warnings {
        let word = page.paint("warning", HINT);
        page.prose(&format!("{word}: {}", safe(&warning.to_string())), 4);
    }
}

/// When each fault acted and how much it touched.
pub fn faults(page: &mut SummaryWriter, faults: &[FaultRecord], all: bool) {
    if faults.is_empty() {
        return;
    }
    page.gap();
    let most = if all { faults.len() } else { FAULTS };
    let shown = &faults[..faults.len().min(most)];
    let heading = ["fault", "what", "began", "ended", "touched"].map(str::to_owned);
    let mut rows = vec![heading.to_vec()];
    // A split of a large cluster names every node: the file has it in full.
    let room = page.width().saturating_sub(OTHERS).clamp(20, 48);
    rows.extend(shown.iter().map(|fault| row(fault, room)));
    page.table(2, &rows);
    if faults.len() > shown.len() {
        let rest = &faults[shown.len()..];
        let idle = rest.iter().filter(|fault| fault.touched == 0).count();
        let mut line = format!("… and {} more in faults.toml", rest.len());
        if idle > 0 {
            let _ = write!(line, ", {idle} of them without effect");
        }
        page.line(&page.paint(&line, FAINT));
    }
    for fault in shown {
        for note in &fault.notes {
            page.line(&page.paint(&format!("  {}: {}", safe(&fault.name), safe(note)), FAINT));
        }
    }
}

fn row(fault: &FaultRecord, room: usize) -> Vec<String> {
    let mut what = safe(&fault.summary);
    if what.chars().count() > room {
        what = what.chars().take(room - 1).collect();
        what.push('…');
    }
    let (began, ended, touched) = match fault.began {
        None => ("never".to_owned(), String::new(), String::new()),
        Some(began) => {
            let ended = fault
                .ended
                .map_or_else(|| "the end".to_owned(), |time| time.to_string());
            (began.to_string(), ended, touched(fault))
        }
    };
    vec![safe(&fault.name), what, began, ended, touched]
}

fn touched(fault: &FaultRecord) -> String {
    match (fault.on_links, fault.touched) {
        (true, 0) => "no message".to_owned(),
        (true, count) => counted(count, "message", "messages"),
        (false, 0) => "no node".to_owned(),
        (false, count) => counted(count, "node", "nodes"),
    }
}
