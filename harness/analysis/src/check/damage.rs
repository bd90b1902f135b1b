//! Reports the files that `corrupt` faults have damaged, and what became of their nodes.

use std::fmt::Write as _;

use swelkie_checkers::{Validity, Verdict};
use swelkie_engine::{FaultNote, FinishedRun};
use swelkie_faults::FaultKind;
use swelkie_protocol::text::{excerpt, list, short, strip_colors};
use swelkie_store::report::{Cause, Warning, WarningKind};

/// The maximum number of damaged places in a list.
const MAX_LISTED: usize = 3;
/// The number of characters that are shown of a log line.
const MAX_LINE: usize = 300;

/// Adds the damage to the evidence for the cause that represents an invalid run.
pub(super) fn annotate(run: &FinishedRun, verdict: &mut Verdict, causes: &mut [Cause]) {
    let mut clauses = Vec::new();
    for fault in &run.faults {
        if let Some(time) = fault.start {
            let name = short(&fault.name);
            clauses.extend(
                fault
                    .damage()
                    .map(|(node, damage)| format!("on {node}, {damage} ({name} at {time})")),
            );
        }
    }
    if clauses.is_empty() || verdict.validity != Validity::Invalid {
        return;
    }

    let Some(cause) = causes.first_mut() else {
        return;
    };
    let text = match (&mut cause.text, cause.anomalies.first()) {
        (Some(text), _) => text,
        (None, Some(&index)) => &mut verdict.anomalies[index].text,
        (None, None) => return,
    };
    let _ = write!(
        text,
        "\nDamaged files: {}.\nnote: not every system claims to detect corruption",
        list(&clauses, MAX_LISTED)
    );
}

/// Returns a warning for each node that was written off, or one if no fault found anything to damage.
pub(super) fn warnings(run: &FinishedRun) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for write_off in &run.write_offs {
        let mut text = format!(
            "{} was corrupted and {}, so it counts as down from {} on",
            run.nodes[write_off.node], write_off.breakdown, write_off.time
        );
        if let Some(line) = &write_off.last_line {
            let line = excerpt(strip_colors(line).trim(), MAX_LINE);
            let _ = write!(text, "; its last log line: {line}");
        }
        warnings.push(Warning::new(WarningKind::WrittenOff, text));
    }

    // A required fault without any damage has made the run unknown.
    let faults = || {
        let faults = run.faults.iter();
        faults.filter(|fault| fault.scope.action == FaultKind::Corrupt)
    };
    let mut notes = faults().flat_map(|fault| &fault.notes);
    if faults().all(|fault| fault.optional && fault.affected == 0)
        && let Some(note) = notes.rfind(|note| matches!(note, FaultNote::Undamaged { .. }))
    {
        let text = format!("this run's corrupt faults tested nothing: {note}");
        warnings.push(Warning::new(WarningKind::IneffectiveFaults, text).about(FaultKind::Corrupt));
    }
    warnings
}
