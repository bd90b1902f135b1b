//! The [`Probe`]s that a workload needs in the progress phase, and what counts as their success.
//!
//! `harness/engine/src/clients/progress/mod.rs` defines that phase, and sends the probes.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::coverage::Role;
use swelkie_checkers::{
    Anomaly, AnomalyKind, Class, History, Operation, Outcome, Phase, Validity, Verdict,
};

use crate::workload::Workload;

/// An operation that must succeed in the progress phase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The name of the operation in histories.
    pub f: &'static str,
    /// The access that the operation makes.
    pub kind: ProbeKind,
    /// A noun phrase for the operation, such as `a write`.
    pub description: &'static str,
}

/// The access that a [`Probe`] makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeKind {
    /// A read of a key that was in use during the run.
    ReadKey(u64),
    /// A write to a key that was in use during the run.
    WriteKey(u64),
    /// Any write. Echoes and ID requests count as writes.
    Write,
    /// Any compare-and-set. It succeeds if it makes the comparison, whatever the result.
    CompareAndSet,
    /// Any read.
    Read,
    /// Any request that is [auxiliary](Role::Auxiliary).
    Auxiliary,
    /// The [follow-up request](Workload::follow_up) of any operation, such as the commit after a
    /// poll. Each attempt uses a new client, because it may have to read the same data again.
    FollowUp,
}

impl ProbeKind {
    /// Returns `true` if the access may change the state.
    #[must_use]
    pub fn writes(self) -> bool {
        matches!(
            self,
            ProbeKind::WriteKey(_) | ProbeKind::Write | ProbeKind::CompareAndSet
        )
    }
}

impl Probe {
    pub(crate) fn read_key(f: &'static str, key: u64) -> Probe {
        Probe {
            f,
            kind: ProbeKind::ReadKey(key),
            description: "a read",
        }
    }

    pub(crate) fn write_key(f: &'static str, key: u64) -> Probe {
        Probe {
            f,
            kind: ProbeKind::WriteKey(key),
            description: "a write",
        }
    }

    pub(crate) fn write(f: &'static str, description: &'static str) -> Probe {
        Probe {
            f,
            kind: ProbeKind::Write,
            description,
        }
    }

    pub(crate) fn read(f: &'static str, description: &'static str) -> Probe {
        Probe {
            f,
            kind: ProbeKind::Read,
            description,
        }
    }

    /// Returns the key that the probe must access, if it is tied to one.
    #[must_use]
    pub fn key(&self) -> Option<u64> {
        match self.kind {
            ProbeKind::ReadKey(key) | ProbeKind::WriteKey(key) => Some(key),
            ProbeKind::Write
            | ProbeKind::CompareAndSet
            | ProbeKind::Read
            | ProbeKind::Auxiliary
            | ProbeKind::FollowUp => None,
        }
    }

    /// Returns `true` if `operation` is of the same kind as the probe, whatever its keys.
    #[must_use]
    pub fn is_like(&self, operation: &Operation, workload: &dyn Workload) -> bool {
        if operation.f != self.f {
            return false;
        }
        let role = workload.role(operation);
        match self.kind {
            ProbeKind::WriteKey(_) | ProbeKind::Write => role.writes(),
            ProbeKind::CompareAndSet => true,
            ProbeKind::ReadKey(_) | ProbeKind::Read => role.reads(),
            ProbeKind::Auxiliary => role == Role::Auxiliary,
            ProbeKind::FollowUp => workload.requests(operation).follow_up.is_some(),
        }
    }

    /// Returns `true` if `attempt` has succeeded. For a probe of a follow-up request, that request
    /// must have succeeded too.
    #[must_use]
    pub fn is_served_by(&self, attempt: &Operation, workload: &dyn Workload) -> bool {
        match self.kind {
            // An operation is `ok` even if its follow-up request has failed.
            ProbeKind::FollowUp => attempt.cause.is_none() && self.is_like(attempt, workload),
            _ => is_success(attempt, workload),
        }
    }

    /// Returns the type of the request that the probe tests, such as `send`. That is either the
    /// main request of `attempt` or its follow-up request.
    #[must_use]
    pub fn request(&self, attempt: &Operation, workload: &dyn Workload) -> &'static str {
        let requests = workload.requests(attempt);
        match requests.follow_up {
            Some(follow_up) if self.kind == ProbeKind::FollowUp => follow_up,
            _ => requests.main,
        }
    }
}

/// Returns the probes of `workload` that are required after `history`, in the order in which to
/// try them. An operation that has never worked is not required.
#[must_use]
pub fn required_probes(workload: &dyn Workload, history: &History) -> Vec<Probe> {
    let mut probes = workload.probes(history);

    // Unless the nodes have shown that they can serve a read of a missing key, require only the
    // keys that are known to exist. A node may report a missing key with an error that does not
    // count as a success.
    let operations = history.operations.iter();
    let has_keys = probes.iter().any(|probe| probe.key().is_some());
    if has_keys
        && !operations
            .clone()
            .any(|read| workload.reads_missing_key(read))
    {
        let existing: BTreeSet<u64> = operations
            .filter(|operation| operation.outcome == Outcome::Ok)
            .flat_map(|operation| workload.keys(operation))
            .collect();
        probes.retain(|probe| probe.key().is_none_or(|key| existing.contains(&key)));
    }

    // Call `has_worked` only once for all `ReadKey` probes. There may be thousands of them, and the
    // answer does not depend on the key.
    let mut reads_worked = None;
    probes.retain(|probe| {
        if matches!(probe.kind, ProbeKind::ReadKey(_)) {
            *reads_worked.get_or_insert_with(|| has_worked(probe, workload, history))
        } else {
            has_worked(probe, workload, history)
        }
    });

    // Probe a follow-up request only if, during the final reads, its last attempt failed on every
    // node that got one. Those reads usually show already that it works.
    probes.retain(|probe| {
        probe.kind != ProbeKind::FollowUp || has_failed_everywhere(probe, workload, history)
    });
    probes
}

/// Returns `true` if the final reads have sent requests like `probe`, and the last one through each
/// node has failed.
fn has_failed_everywhere(probe: &Probe, workload: &dyn Workload, history: &History) -> bool {
    let latest_first = history.operations.iter().rev();
    let mut failed_nodes = BTreeSet::new();
    for read in latest_first.take_while(|operation| operation.phase != Phase::Main) {
        if failed_nodes.contains(&read.node) || !probe.is_like(read, workload) {
            continue;
        }
        if probe.is_served_by(read, workload) {
            return false;
        }
        failed_nodes.insert(read.node);
    }
    !failed_nodes.is_empty()
}

/// Returns a probe for each kind of operation that was attempted in `history`, but has never worked.
#[must_use]
pub fn unproven_probes(workload: &dyn Workload, history: &History) -> Vec<Probe> {
    let mut probes = workload.probes(history);
    probes.retain(|probe| {
        let mut operations = history.operations.iter();
        probe.key().is_none()
            && probe.kind != ProbeKind::FollowUp
            && operations.any(|operation| probe.is_like(operation, workload))
            && !has_worked(probe, workload, history)
    });
    probes
}

/// Returns `true` if an operation of the same kind as `probe` has succeeded.
#[must_use]
pub fn has_worked(probe: &Probe, workload: &dyn Workload, history: &History) -> bool {
    let mut operations = history.operations.iter();
    operations.any(|operation| {
        probe.is_like(operation, workload) && probe.is_served_by(operation, workload)
    })
}

/// Returns `true` if an operation shows that the cluster works. It must be `ok`, or have an error
/// that this workload counts as a read of the state, such as `key-does-not-exist`.
#[must_use]
pub fn is_success(operation: &Operation, workload: &dyn Workload) -> bool {
    operation.outcome == Outcome::Ok || workload.role(operation) == Role::NegativeRead
}

/// The time for which a node may reject a type of request after another node has first served one.
/// The node may still be starting, or looking for its leader.
pub const REJECTION_GRACE: Duration = Duration::from_secs(10);

/// Returns how much of the [`REJECTION_GRACE`] a node has used up with these `requests`, which are
/// in the order of their invocations. Time in which nobody was asking the node does not count.
#[must_use]
pub fn time_asked(requests: &[&Operation]) -> Duration {
    /// The most that the time between two requests counts, unless they are retries.
    const MAX_GAP: Duration = Duration::from_millis(500);

    let mut total = Duration::ZERO;
    for pair in requests.windows(2) {
        let gap = Duration::from_nanos(pair[1].invoked.saturating_sub(pair[0].invoked));
        let is_retry = pair.iter().all(|request| request.phase == Phase::Progress);
        total += if is_retry { gap } else { gap.min(MAX_GAP) };
    }
    total
}

/// Removes the operations of the progress phase from the history of a workload that
/// [has a final state](crate::Properties::final_state), and returns the violations that they
/// revealed.
///
/// The final state must be checked without these operations, because a write of the progress phase
/// has had no time to spread, and a read of that phase must not count in place of a final read. The
/// operations are moved to [`History::probes`], where anomalies can still cite them.
pub fn split_off_probes(workload: &dyn Workload, history: &mut History) -> Vec<Anomaly> {
    let first_probe = history
        .operations
        .iter()
        .rposition(|operation| operation.phase != Phase::Progress)
        .map_or(0, |last| last + 1);
    if workload.properties().final_state.is_none() || first_probe == history.operations.len() {
        return Vec::new();
    }

    // Keep only violations of safety, and the proved hangs of nodes in `history.absentees`. The
    // other anomalies may just be about values that have not spread yet.
    let mut revealed = workload.check(history).anomalies;
    revealed.retain(|anomaly| {
        let is_absent = |node| history.absentees.contains(&node);
        is_safety_violation(anomaly) || (is_hang(anomaly) && anomaly.node.is_some_and(is_absent))
    });

    history.probes = history.operations.split_off(first_probe);
    history.completions.retain(|&index| index < first_probe);
    revealed
}

fn is_safety_violation(anomaly: &Anomaly) -> bool {
    anomaly.class == Class::Safety && !anomaly.inconclusive
}

fn is_hang(anomaly: &Anomaly) -> bool {
    anomaly.kind == AnomalyKind::Unresponsive && !anomaly.inconclusive
}

/// Adds the violations from [`split_off_probes`] to the `verdict` on the rest of the history.
#[must_use]
pub fn with_revealed(mut verdict: Verdict, revealed: &[Anomaly]) -> Verdict {
    // The proof that a node has hung replaces what the rest of the history says about its silence.
    for hang in revealed.iter().filter(|anomaly| is_hang(anomaly)) {
        let anomalies = &mut verdict.anomalies;
        anomalies.retain(|other| other.class != Class::Silence || other.node != hang.node);
        verdict.add_anomaly(Validity::Invalid, hang.clone());
    }

    // If the verdict already has a violation of safety, add no more, because they would mostly
    // repeat it.
    if verdict.anomalies.iter().any(is_safety_violation) {
        return verdict;
    }
    let mut violations = Verdict::valid();
    for anomaly in revealed
        .iter()
        .filter(|anomaly| is_safety_violation(anomaly))
    {
        violations.add_anomaly(Validity::Invalid, anomaly.clone());
    }
    violations.merge(verdict)
}
