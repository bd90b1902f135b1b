//! Describes the exits of nodes. Also reports those that did not count as crashes during the run,
//! such as the exit of a node that was being removed, or of a node that `--restart` started again.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, Scope};
use swelkie_checkers::{Anomaly, Validity, Verdict, ViolationKind};
use swelkie_engine::{Crash, Exit, FinishedRun, NodeExit};
use swelkie_protocol::text::counted;
use swelkie_store::report::{Warning, WarningKind};

use super::{last_message, stderr};

/// Returns the anomaly `crashed` for an `exit`. `description` is a sentence without a final period.
pub(crate) fn anomaly(run: &FinishedRun, exit: &NodeExit, description: &str) -> Anomaly {
    // Start with the death of a thread. If `main` passes its input to a worker that has died, the
    // process exits only at the next message, which has nothing to do with the bug. Quote that
    // message too, because the two failures may be unrelated.
    let mut facts = Vec::new();
    if let Some(death) = &exit.thread_death {
        facts.push(last_message::describe_thread_death(run, exit.node, death));
    }
    if let Some(message) = &exit.last_message {
        match &exit.thread_death {
            Some(death) if death.last_message == exit.last_message => {}
            Some(_) => facts.push(last_message::describe(run, message, "before the exit")),
            None => facts.push(last_message::describe(run, message, "to it")),
        }
    }

    let tail = &exit.report.stderr_tail;
    let mut text = format!("at {}, {description}", exit.time);
    if facts.is_empty() {
        stderr::append_tail(&mut text, tail);
    } else {
        let _ = write!(text, "\n{}", facts.join("\n"));
        stderr::append(&mut text, "\nThe node's stderr ends with:", tail.trim());
    }

    let mut comparable_text = description.to_owned();
    stderr::append_tail(&mut comparable_text, tail);

    let mut anomaly = Anomaly::new(ViolationKind::Crashed, text).with_class(exit.report.class());
    anomaly.comparable_text = Some(comparable_text);
    anomaly
}

/// The exits of one node in one kind of circumstance.
struct Series<'a> {
    circumstance: CircumstanceKind,
    first: &'a NodeExit,
    count: u64,
}

/// Returns the series of exits, in the order in which they began.
fn series(run: &FinishedRun) -> impl Iterator<Item = Series<'_>> {
    let mut all = BTreeMap::new();
    for exit in &run.exits {
        // Skip an exit if the node also has a violation at the same time. A node can exit, restart
        // and fail within one instant, and the excuse for the exit must not cover the failure.
        let mut violations = run.violations.iter();
        let has_failed =
            violations.any(|each| each.node == exit.node && each.first_time == exit.time);
        if !has_failed && let Some(circumstance) = exit.excuse {
            let series = all.entry((exit.node, circumstance)).or_insert(Series {
                circumstance,
                first: exit,
                count: 0,
            });
            series.count += 1;
        }
    }

    let mut all: Vec<Series> = all.into_values().collect();
    all.sort_by_key(|series| series.first.time);
    all.into_iter()
}

/// Returns an anomaly for each series of exits. A later stage decides whether the circumstance of
/// the exits, such as the removal of their node, excuses the anomaly.
pub(crate) fn check(run: &FinishedRun) -> Verdict {
    let mut verdict = Verdict::valid();
    for Series { first, count, .. } in series(run) {
        let mut text = format!("{} {}", run.nodes[first.node], first.report.status);
        if count > 1 {
            let _ = write!(text, " ({count} exits)");
        }

        let time = first.time.nanos();
        let mut anomaly = anomaly(run, first, &text);
        anomaly.node = Some(first.node);
        anomaly.time = Some(time);
        anomaly.scope = Scope::of_node(first.node, time..=time);
        verdict.add_anomaly(Validity::Invalid, anomaly);
    }
    verdict
}

/// Returns, for each anomaly of [`check`], the circumstance that may excuse it.
pub(crate) fn circumstances(run: &FinishedRun) -> impl Iterator<Item = Circumstance> {
    series(run).map(|series| {
        let text = match series.circumstance {
            CircumstanceKind::Corrupted => "it was corrupted",
            CircumstanceKind::DiskError => "it has had a disk error",
            CircumstanceKind::Leaving => "its removal was requested",
            CircumstanceKind::Joining => "it was joining",
            _ => "it runs with --restart",
        };
        let time = series.first.time.nanos();
        Circumstance::new(series.circumstance, time..=time, text).with_node(series.first.node)
    })
}

/// Warns about the servers that exited while they were joining the cluster, and about the nodes
/// that died of an uncaught error while they were leaving it.
pub(crate) fn warnings(run: &FinishedRun) -> impl Iterator<Item = Warning> {
    let join = warning(run, "while it joined, and was restarted", |exit| {
        exit.excuse == Some(CircumstanceKind::Joining)
    });
    let leave = warning(run, "after an uncaught error while it left", |exit| {
        exit.excuse == Some(CircumstanceKind::Leaving)
            && exit.report.status != Exit::Code(0)
            && matches!(exit.report.crash, Some(Crash::Location { .. }))
    });
    let join = join.map(|text| Warning::new(WarningKind::FailedJoin, text));
    let leave = leave.map(|text| Warning::new(WarningKind::FailedLeave, text));
    join.into_iter().chain(leave)
}

/// Describes the exits that `selects` accepts, if there are any.
fn warning(run: &FinishedRun, occasion: &str, selects: fn(&NodeExit) -> bool) -> Option<String> {
    let mut exits = run.exits.iter().filter(|exit| selects(exit));
    let first = exits.next()?;
    Some(format!(
        "{} {} {occasion}; see its log ({} in this run)",
        run.nodes[first.node],
        first.report.status,
        counted(1 + exits.count() as u64, "such exit", "such exits")
    ))
}
