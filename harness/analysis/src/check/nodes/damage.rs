//! Reports the files that `corrupt` faults have damaged, and what became of their nodes.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, WHOLE_RUN};
use swelkie_checkers::{Anomaly, Class, Crash, History, Verdict};
use swelkie_engine::{FaultNote, FinishedRun};
use swelkie_faults::FaultKind;
use swelkie_protocol::text::{list, log_line, short};
use swelkie_store::report::{Cause, Warning, WarningKind};
use swelkie_workloads::Invocation;

use crate::check::final_state;

/// The maximum number of damaged places in a list.
const MAX_LISTED: usize = 3;
/// The number of characters that are shown of a log line.
const MAX_LINE: usize = 300;

/// Returns an excuse for the missing data, if the nodes that were *written off* (that stopped
/// working after a corruption) account for all of it. They may have had the only copy of the data,
/// or have been on its only path to the other nodes.
///
/// To decide this, the workload's checker is run again on an edited history, which does not require
/// the other nodes to have that data.
pub(crate) fn circumstance(run: &FinishedRun) -> Option<Circumstance> {
    let lost: BTreeSet<usize> = run.write_offs.iter().map(|each| each.node).collect();
    if lost.is_empty() {
        return None;
    }
    let names: Vec<&str> = lost.iter().map(|&node| run.nodes[node].as_str()).collect();
    let names = list(&names, MAX_LISTED);

    let mut history = without_answers(run);
    if run.workload.has_regressed(&history) {
        return None;
    }
    if has_converged(run, &history) {
        let text = format!(
            "the only copy may have been on {names}, which stopped working after a corruption"
        );
        return Some(Circumstance::new(
            CircumstanceKind::OnlyCopy,
            WHOLE_RUN,
            text,
        ));
    }

    // Next, check whether the topology had no other path for the missing data. That is no excuse
    // with `--availability majority`, which requires the remaining nodes to route around the failed
    // ones.
    let topology = run.topology.as_ref().filter(|_| run.majority.is_none())?;
    let stopped = run
        .write_offs
        .iter()
        .filter(|each| each.replaced.is_none())
        .map(|each| each.node)
        .collect();
    final_state::add_cut_off_values(&mut history, topology, &stopped);
    if !has_converged(run, &history) {
        return None;
    }

    let text = format!(
        "{names} stopped working after a corruption, and what is missing had no other copy, or no \
         other path in the topology"
    );
    let help = "pass --availability majority if the undamaged nodes must suffice";
    Some(Circumstance::new(CircumstanceKind::NoPath, WHOLE_RUN, text).with_help(help))
}

/// Returns the history in which the writes and the read-only operations of the nodes that were
/// written off are indeterminate.
fn without_answers(run: &FinishedRun) -> History {
    let mut history = run.history.clone();
    history.make_indeterminate(|operation| {
        if !run.write_offs.iter().any(|each| each.includes(operation)) {
            return false;
        }
        // Keep a read that consumes data, such as a dequeue. If it became indeterminate, it would
        // explain the loss of any item.
        let invocation = Invocation {
            f: operation.f,
            input: operation.input.clone(),
        };
        run.workload.role(operation).writes() || run.workload.is_read_only(&invocation)
    });
    history
}

fn has_converged(run: &FinishedRun, history: &History) -> bool {
    let anomalies = run.workload.check(history).anomalies;
    let is_wrong = |anomaly: &Anomaly| anomaly.class == Class::Convergence && !anomaly.inconclusive;
    !anomalies.iter().any(is_wrong)
}

/// Adds the damage to the evidence for the cause that represents an invalid run.
pub(crate) fn annotate(run: &FinishedRun, verdict: &mut Verdict, causes: &mut [Cause]) {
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
    if clauses.is_empty() {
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
pub(crate) fn warnings(run: &FinishedRun) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for write_off in &run.write_offs {
        let mut text = format!(
            "{} was corrupted and {}",
            run.nodes[write_off.node], write_off.breakdown
        );
        // Name the location of the crash too, because the node's last log line may be only the end
        // of a stack trace.
        let exit = run.exits.iter().rfind(|exit| {
            exit.node == write_off.node && write_off.replaced.is_none_or(|time| exit.time <= time)
        });
        if let Some(crash @ Crash::Location { .. }) =
            exit.and_then(|exit| exit.report.crash.as_ref())
        {
            let _ = write!(text, " ({})", short(crash.to_string()));
        }
        match write_off.replaced {
            Some(time) => {
                let _ = write!(text, ", so it was down until it was wiped at {time}");
            }
            None => text += ", so it counts as down for good",
        }
        if let Some(line) = &write_off.last_line {
            let line = log_line(line, MAX_LINE);
            let _ = write!(text, "; its last log line: {}", line.trim());
        }
        warnings.push(Warning::new(WarningKind::WrittenOff, text));
    }

    // Warn only if all `corrupt` faults are optional. A required one that damaged nothing has
    // already made the run unknown.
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
