//! Judges and reports the protocol violations of the nodes.

use std::fmt::Write as _;

use swelkie_checkers::excuses::{self, Circumstance, Effect, Scope};
use swelkie_checkers::{Anomaly, Validity, Verdict};
use swelkie_engine::{FinishedRun, Violation, ViolationKind};
use swelkie_store::report::{Cause, Reason, ViolationReport};

use super::sockets;
use crate::causes::discarded_reply;
use crate::check::nodes::{exits, last_message, stderr};
use crate::check::observations::Observations;
use crate::check::{Requirements, circumstances};

/// The protocol violations that make a run invalid.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strictness {
    /// Only the violations that end their node, such as a crash.
    #[default]
    Fatal,
    /// [Partial failures](ViolationKind::is_partial_failure) too.
    PartialFailures,
    /// All violations for which the node is to blame.
    All,
}

impl Strictness {
    fn rejects(self, kind: ViolationKind) -> bool {
        match self {
            Strictness::Fatal => kind.is_fatal(),
            Strictness::PartialFailures => kind.is_fatal() || kind.is_partial_failure(),
            Strictness::All => kind.blames_node(),
        }
    }
}

/// Returns the verdict on protocol violations.
pub(crate) fn check(run: &FinishedRun, requirements: &Requirements) -> Verdict {
    // List the crashes in the order in which they happened, because one may have led to the next.
    let mut violations: Vec<&Violation> = run.violations.iter().collect();
    violations.sort_by_cached_key(|violation| (violation.kind, find_exit(run, violation)));

    let mut verdict = Verdict::valid();
    for violation in violations {
        if requirements.strictness.rejects(violation.kind) {
            let mut anomaly = match find_exit(run, violation) {
                Some(index) => exits::anomaly(run, &run.exits[index], &violation.description),
                None => anomaly(run, violation),
            };
            if requirements.has_real_sockets
                && let Some(advice) = sockets::suggest_simulation(&violation.stderr_tail)
            {
                let _ = write!(anomaly.text, "\nhelp: {advice}");
            }

            anomaly.node = Some(violation.node);
            anomaly.time = Some(violation.first_time.nanos());
            anomaly.crash.clone_from(&violation.crash);
            anomaly.scope = scope(run, violation);
            verdict.add_anomaly(Validity::Invalid, anomaly);
        }
    }
    verdict
}

/// If `violation` is a crash, returns the index of its exit in `run.exits`.
fn find_exit(run: &FinishedRun, violation: &Violation) -> Option<usize> {
    if violation.kind != ViolationKind::Crashed {
        return None;
    }
    let mut exits = run.exits.iter();
    exits.rposition(|exit| exit.node == violation.node)
}

fn scope(run: &FinishedRun, violation: &Violation) -> Scope {
    // `NotServing` lasts until the end of the run. All other violations happen in an instant.
    let end = match violation.kind {
        ViolationKind::NotServing => run.milestones.end,
        _ => violation.first_time,
    };
    Scope::of_node(violation.node, circumstances::until(run, end))
}

/// Returns the violations to list in the report, whether or not they fail the run. A violation is
/// left out only if it is one of liveness, and is to be expected in the run's `circumstances`. An
/// error that a node has raised is always listed.
fn listed<'a>(
    run: &'a FinishedRun,
    circumstances: &'a [Circumstance],
) -> impl Iterator<Item = &'a Violation> {
    run.violations.iter().filter(move |violation| {
        let mut anomaly = Anomaly::new(violation.kind, "");
        anomaly.scope = scope(run, violation);
        let effect = excuses::find(&anomaly, circumstances).map(|(effect, _)| effect);
        !anomaly.class.is_liveness() || effect != Some(Effect::Expected)
    })
}

/// Returns `true` if some nodes lag behind the others, and each of them already has a listed
/// `NotServing` violation.
pub(crate) fn blames_all_lagging_nodes(run: &FinishedRun, circumstances: &[Circumstance]) -> bool {
    let is_blamed = |node| {
        let mut violations = listed(run, circumstances);
        violations.any(|each| each.kind == ViolationKind::NotServing && each.node == node)
    };
    let lagging = run.workload.lagging_nodes(&run.history);
    !lagging.is_empty() && lagging.iter().all(|each| is_blamed(each.node))
}

/// Returns the anomaly for a `violation` other than a crash.
fn anomaly(run: &FinishedRun, violation: &Violation) -> Anomaly {
    let plain_text = describe(violation);
    let Some(context) = context(run, violation) else {
        return Anomaly::new(violation.kind, plain_text);
    };

    let mut text = format!("{}\n{context}", violation.description);
    stderr::append(&mut text, "", &violation.stderr_tail);
    let mut anomaly = Anomaly::new(violation.kind, text);
    anomaly.comparable_text = Some(plain_text);
    anomaly
}

/// Returns the lines that introduce the error of a dead thread. They say when the thread died, and
/// quote the last message before that.
fn context(run: &FinishedRun, violation: &Violation) -> Option<String> {
    let death = violation.thread_death.as_ref()?;
    let facts = last_message::describe_thread_death(run, violation.node, death);
    Some(format!("{facts}\nThe error was:"))
}

/// Formats a violation with the end of the node's stderr, which often shows the reason.
fn describe(violation: &Violation) -> String {
    let mut text = violation.description.clone();
    if violation.count > 1 {
        let _ = write!(text, " ({} times)", violation.count);
    }
    stderr::append_tail(&mut text, &violation.stderr_tail);
    text
}

/// Returns the violations that did not end their node.
pub(crate) fn non_fatal(
    run: &FinishedRun,
    observed: &Observations,
    causes: &[Cause],
    anomalies: &[Anomaly],
) -> Vec<ViolationReport> {
    let mut quoted = observed.quoted_violations.clone();
    for cause in causes {
        match cause.reason {
            Some(Reason::MalformedReply) => quoted.push(ViolationKind::MalformedReply),
            Some(Reason::DiscardedReply) => {
                let first = &anomalies[cause.anomalies[0]];
                let example = discarded_reply(first, &run.history, &run.violations);
                quoted.extend(example.map(|violation| violation.kind));
            }
            _ => {}
        }
    }

    listed(run, &observed.circumstances)
        .filter(|violation| !violation.kind.is_fatal())
        .map(|violation| ViolationReport {
            kind: violation.kind,
            node: run.nodes[violation.node].to_string(),
            count: violation.count,
            first_ns: violation.first_time.nanos(),
            description: violation.description.clone(),
            stderr_tail: violation.stderr_tail.clone(),
            context: context(run, violation),
            quoted: violation.is_quoted || quoted.contains(&violation.kind),
            fails_in_maelstrom: crate::check::suits_maelstrom(run)
                && ViolationKind::REJECTED_BY_MAELSTROM.contains(&violation.kind),
        })
        .collect()
}
