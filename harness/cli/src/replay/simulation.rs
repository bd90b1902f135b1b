//! Executes a simulated run again, and reports how it differs from the stored run.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Arc;

use anyhow::Result;
use swelkie::replay::{self, Comparison, Difference, Replay};
use swelkie::{ExitStatus, Harness, Report};
use swelkie_engine::Progress;
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt};
use swelkie_report::show::timeline::describe;
use swelkie_report::summary::validity_label;
use swelkie_store::Watcher;
use swelkie_store::archive::Archive;
use swelkie_store::timeline::{Event, EventKind};

use super::ReplayArguments;
use super::gdb::GdbSocket;
use crate::signals::Signals;
use crate::{print, runs};

/// The length at which a headline from `results.json` is truncated.
const MAX_TEXT_LENGTH: usize = 2000;

/// Replays a `stored` simulation. Returns the exit status.
pub(super) fn run(
    stored: &Archive,
    arguments: &ReplayArguments,
    harness: &Harness,
) -> Result<ExitStatus> {
    let harness = runs::restore_environment(stored, harness)?;
    let mut replay = Replay::new(stored, &harness)?;
    let signals = Arc::new(Signals::install()?);

    let mut gdb = None;
    match &arguments.node {
        Some(node) if arguments.gdb => {
            let start = arguments.at.unwrap_or_default();
            let socket = GdbSocket::attach(&mut replay, stored, node, start, &signals)?;
            gdb = Some(socket);
        }
        Some(node) => replay.show_output(node),
        None => {}
    }

    let mut watcher = ReplayWatcher {
        signals: &signals,
        gdb: gdb.as_deref(),
        stored_cutoff: replay::cutoff(stored)?,
        is_past_cutoff: false,
    };
    let replayed = replay.run(&mut watcher)?;
    if let Some(status) = signals.exit_status() {
        return Ok(status);
    }

    if arguments.node.is_some() {
        print("\n")?;
    }
    let status = print_outcome(stored, &replayed.run)?;
    if let Some(gdb) = gdb {
        gdb.check_was_offered()?;
    }
    Ok(status)
}

/// Prints the selected node's output, and ends the replay early if there is a reason to.
struct ReplayWatcher<'a> {
    signals: &'a Signals,
    gdb: Option<&'a GdbSocket>,
    /// The time at which the stored run was cut short, if it was.
    stored_cutoff: Option<Time>,
    is_past_cutoff: bool,
}

impl Watcher for ReplayWatcher<'_> {
    fn progress(&mut self, progress: &Progress) {
        // `elapsed` excludes the nodes' startup, so this test can only end the replay later than
        // the cutoff, and never earlier.
        self.is_past_cutoff = self
            .stored_cutoff
            .is_some_and(|cutoff| progress.elapsed > cutoff);
    }

    fn stop(&mut self) -> Option<i32> {
        if self.is_past_cutoff || self.gdb.is_some_and(GdbSocket::was_killed) {
            return Some(libc::SIGTERM);
        }
        self.signals.received()
    }

    fn line(&mut self, now: Time, line: &str) {
        // Ignore a write error. It occurs again when the outcome is printed, and is reported then.
        _ = print(&format!("{now}  {line}\n"));
    }
}

/// Compares the runs, and prints the result. Returns the exit status.
fn print_outcome(stored: &Archive, replayed: &Archive) -> Result<ExitStatus> {
    let verdicts = format_verdicts(&stored.report, &replayed.report);
    if stored.report.run.records_discarded {
        print(&format!(
            "Not compared: the stored run has no records. When you run several seeds, pass \
             --keep all to keep the records of the valid runs.\n\n{verdicts}"
        ))?;
        return Ok(ExitStatus::Inconclusive);
    }

    let comparison = replay::compare(stored, replayed)?;
    if let Some(differences) = format_differences(&comparison) {
        print(&format!(
            "{differences}\n{verdicts}\n{}\n",
            explanation(&stored.report, &replayed.report)
        ))?;
        return Ok(ExitStatus::Failure);
    }

    let events = counted(comparison.identical, "event", "events");
    match comparison.cutoff {
        None => print(&format!(
            "Identical: the replay repeated the stored run ({events}).\n\n{verdicts}"
        ))?,
        // An incomplete run has no verdict worth comparing.
        Some(cutoff) => print(&format!(
            "Identical up to {cutoff}, where the replay or the stored run was cut short ({events}).\n"
        ))?,
    }
    Ok(ExitStatus::Success)
}

/// Describes where the replay differs, or returns `None` if it does not.
pub(super) fn format_differences(comparison: &Comparison) -> Option<String> {
    let first = comparison.first.as_ref()?;
    let identical = counted(comparison.identical, "identical event", "identical events");
    let mut text =
        format!("DIFFERENT: the replay differs from the stored run after {identical}:\n\n");
    text += &format_difference(first);
    if !first.is_only_in_time() {
        return Some(text);
    }

    match &comparison.first_in_content {
        Some(difference) => {
            text += "\nOnly the times differ there. The first other difference is:\n\n";
            text += &format_difference(difference);
        }
        None => text += "\nOnly the times differ. The same events happen in the same order.\n",
    }
    Some(text)
}

fn format_difference(difference: &Difference) -> String {
    let stored = format_event(difference.stored.as_ref());
    let replayed = format_event(difference.replayed.as_ref());
    let mut text = format!("  stored    {stored}\n  replayed  {replayed}\n");

    // The descriptions abridge long bodies, which can hide the difference.
    if stored == replayed
        && let Some(stored_body) = body(difference.stored.as_ref())
        && let Some(replayed_body) = body(difference.replayed.as_ref())
    {
        text += &format_body_difference(stored_body, replayed_body);
    }
    text
}

/// Returns the body of the message that `event` sends.
fn body(event: Option<&Event>) -> Option<&str> {
    match &event?.kind {
        EventKind::Send(message) => message.body.as_deref(),
        _ => None,
    }
}

/// Shows the surroundings of the first character at which two bodies differ.
fn format_body_difference(stored: &str, replayed: &str) -> String {
    const CONTEXT: usize = 40;

    let pairs = stored.chars().zip(replayed.chars());
    let common = pairs.take_while(|(left, right)| left == right).count();
    let start = common.saturating_sub(CONTEXT);

    let stored: String = stored.chars().skip(start).collect();
    let replayed: String = replayed.chars().skip(start).collect();
    format!(
        "\nThe bodies differ after {common} characters:\n\n  stored    …{}\n  replayed  …{}\n",
        excerpt(stored, 2 * CONTEXT),
        excerpt(replayed, 2 * CONTEXT)
    )
}

fn format_event(event: Option<&Event>) -> String {
    const NANOS_PER_SECOND: u64 = 1_000_000_000;

    let Some(event) = event else {
        return "(no more events)".to_owned();
    };
    // Show nanoseconds, because the times may differ by less than the millisecond that is usually
    // shown.
    let seconds = event.time.nanos() / NANOS_PER_SECOND;
    let nanos = event.time.nanos() % NANOS_PER_SECOND;
    format!("{seconds}.{nanos:09} s  {}", describe(event))
}

/// Formats the verdict of the replay, and also that of the stored run if the two differ.
fn format_verdicts(stored: &Report, replayed: &Report) -> String {
    let mut text = String::new();
    let stored = format_verdict(stored);
    let replayed = format_verdict(replayed);
    if stored != replayed {
        _ = writeln!(text, "stored verdict  {stored}");
    }
    _ = writeln!(text, "verdict         {replayed}");
    text
}

fn format_verdict(report: &Report) -> String {
    let (label, _) = validity_label(report.validity);
    format!("{label}: {}", excerpt(&report.headline, MAX_TEXT_LENGTH))
}

/// Returns the possible reasons for a difference.
fn explanation(stored: &Report, replayed: &Report) -> String {
    const UNRECORDED: &str =
        "Files that the program loads, and the build of Swelkie, are not recorded.";

    let mut changes = replay::changed_rules(stored);
    changes.extend(replay::changed_inputs(&stored.run, &replayed.run));
    let mut reasons: Vec<String> = changes
        .iter()
        .map(|change| excerpt(change.to_string(), MAX_TEXT_LENGTH))
        .collect();

    let stored_sources = nondeterminism(stored);
    let replayed_sources = nondeterminism(replayed);
    for source in stored_sources.union(&replayed_sources) {
        let runs = if !replayed_sources.contains(source) {
            "the stored run"
        } else if !stored_sources.contains(source) {
            "the replay"
        } else {
            "both runs"
        };
        reasons.push(format!("in {runs}, {}", excerpt(source, MAX_TEXT_LENGTH)));
    }

    if reasons.is_empty() {
        return format!("No recorded input has changed. {UNRECORDED}");
    }
    format!(
        "Possible reasons:\n  {}\n{UNRECORDED}",
        reasons.join("\n  ")
    )
}

/// Returns the sources of nondeterminism that a run has reported.
fn nondeterminism(report: &Report) -> BTreeSet<&str> {
    report
        .warnings
        .iter()
        .filter(|warning| warning.kind.is_nondeterminism())
        .filter_map(|warning| warning.subject.as_deref())
        .collect()
}
