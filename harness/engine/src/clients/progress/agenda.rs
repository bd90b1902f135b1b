//! Plans the [progress phase](super) as a sequence of [`Trial`]s.
//!
//! Each trial sends some probes to some nodes, and has one [`Goal`]. A run skips the trials that it
//! does not need. The goals come in this order:
//!
//! 1. `ReadStoredValues`, for each member that has joined.
//! 2. `ClusterWorks`. If that fails, the phase is over.
//! 3. `FirstSuccess`.
//! 4. `MemberReplies` or `SilentMemberReplies`, for each member.
//! 5. `MemberServes`, for each member. A run without faults has `MemberBecomesReady` instead.
//! 6. `ReadStoredValues`, for each member, if the run had faults.
//! 7. `MemberAnswers`, for each member that may have [stopped answering](super::answers) a kind of
//!    request. If that fails, `OthersServe` and `MemberAnswersAfterOthers` confirm the suspicion.
//!
//! The `ClusterWorks` trial passes as soon as any one node serves each probe, which shows that the
//! cluster works. The individual members are tested only after that, because until then a missing
//! leader could explain their silence or their errors.
//!
//! In a run without faults, a member of a broadcast, set or counter may have rejected every write
//! because it was still starting. `MemberBecomesReady` retries a write on that member for up to 10
//! s, before the member counts toward the metric `nodes.never-answering`.

use std::collections::BTreeSet;

use swelkie_checkers::coverage::Role;
use swelkie_checkers::{CauseKind, Operation, Outcome, Phase, liveness};
use swelkie_protocol::Time;
use swelkie_workloads::FinalState;
use swelkie_workloads::progress::{self, Probe, ProbeKind, REJECTION_GRACE, is_success};

use super::goals::Goal;
use crate::clients::operations::Operations;
use crate::cluster::Cluster;
use crate::lifecycle::Fleet;

/// The number of keys that are read through each member at the end of a run.
const SURVEYED_KEYS: usize = 8;

/// A list of probes, and the nodes through which they are attempted, one attempt at a time. Neither
/// list is empty.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    pub goal: Goal,
    pub probes: Vec<Probe>,
    pub nodes: Vec<usize>,
}

impl Trial {
    fn new(goal: Goal, probes: Vec<Probe>, nodes: Vec<usize>) -> Option<Trial> {
        (!probes.is_empty()).then_some(Trial {
            goal,
            probes,
            nodes,
        })
    }
}

/// Returns the trials that precede `main`, which is the [`Goal::ClusterWorks`] trial. They read
/// keys through each member that joined during the run and is not silent. A node is *silent* if it
/// left its last request unanswered.
pub(super) fn joiner_read_trials(
    main: &Trial,
    is_silent: &[bool],
    cluster: &Cluster,
) -> Vec<Trial> {
    let mut reads = main.probes.clone();
    reads.retain(|probe| probe.key().is_some() && !probe.kind.writes());

    main.nodes
        .iter()
        .filter(|&&node| !cluster.fleet.membership().is_founder(node) && !is_silent[node])
        .filter_map(|&node| Trial::new(Goal::ReadStoredValues, reads.clone(), vec![node]))
        .collect()
}

/// Returns trials that read the most recently written keys through every member. The earlier trials
/// have read each key through only one member, but the last fault may have left another member with
/// old values.
pub(super) fn latest_write_trials(
    main: &Trial,
    operations: &Operations,
    cluster: &Cluster,
) -> Vec<Trial> {
    let workload = operations.workload();
    let Some(&read) = main
        .probes
        .iter()
        .find(|probe| probe.kind == ProbeKind::Read)
    else {
        return Vec::new();
    };
    // These reads are not needed in a run without faults, or if the workload checks a final state,
    // which the final reads have already fetched from every member.
    if cluster.nemesis.first_start().is_none() || workload.properties().final_state.is_some() {
        return Vec::new();
    }

    // Choose the keys that were written last, because those are the writes that a lagging member
    // lacks.
    let history = operations.history();
    let writes = history.operations.iter().rev().filter(|operation| {
        operation.phase == Phase::Main
            && operation.outcome != Outcome::Fail
            && workload.role(operation).writes()
    });
    let mut seen = BTreeSet::new();
    let reads: Vec<Probe> = writes
        .flat_map(|write| workload.keys(write))
        .filter(|&key| seen.insert(key))
        .take(SURVEYED_KEYS)
        .map(|key| Probe {
            kind: ProbeKind::ReadKey(key),
            ..read
        })
        .collect();

    let is_silent = liveness::suspects(history);
    main.nodes
        .iter()
        .filter(|&&node| !is_silent[node])
        .filter_map(|&node| Trial::new(Goal::ReadStoredValues, reads.clone(), vec![node]))
        .collect()
}

/// Returns the trials that follow once `main`, which is the [`Goal::ClusterWorks`] trial, has
/// succeeded. `first_operation` is the index of the first operation of the phase.
pub(super) fn member_trials(
    now: Time,
    main: &Trial,
    first_operation: usize,
    operations: &Operations,
    cluster: &Cluster,
) -> Vec<Trial> {
    let unproven = progress::unproven_probes(operations.workload(), operations.history());
    let members = roll_call(main, &unproven, first_operation, operations, &cluster.fleet);

    let mut trials = Vec::from_iter(Trial::new(Goal::FirstSuccess, unproven, main.nodes.clone()));
    trials.extend(members);
    trials.extend(service_trials(now, main, operations, cluster));
    if cluster.nemesis.first_start().is_none() {
        trials.extend(readiness_trials(main, operations));
    }
    trials
}

/// Returns a trial for each member that has its own copy of the state, but has rejected every write.
/// A short run could not otherwise tell whether the member is broken or only slow to start.
fn readiness_trials(main: &Trial, operations: &Operations) -> Vec<Trial> {
    let workload = operations.workload();
    if workload.properties().final_state != Some(FinalState::PerNode) {
        return Vec::new();
    }

    let mut trials = Vec::new();
    for probe in main.probes.iter().filter(|probe| probe.kind.writes()) {
        let history = operations.history().operations.iter();
        let (served, failed): (Vec<&Operation>, Vec<&Operation>) = history
            .filter(|write| probe.is_like(write, workload) && has_reply(write, operations))
            .partition(|write| is_success(write, workload));
        let Some(first_success) = served.first() else {
            continue;
        };

        for &node in &main.nodes {
            let mut rejected = failed.clone();
            rejected.retain(|write| write.node == node);
            if !rejected.is_empty() && !served.iter().any(|write| write.node == node) {
                rejected.retain(|write| write.invoked >= first_success.end_time());
                let asked = progress::time_asked(&rejected);
                let goal = Goal::MemberBecomesReady(REJECTION_GRACE.saturating_sub(asked));
                trials.extend(Trial::new(goal, vec![*probe], vec![node]));
            }
        }
    }
    trials
}

/// Returns a trial for each member that has not shown that it is alive since the faults healed.
fn roll_call(
    main: &Trial,
    unproven: &[Probe],
    first_operation: usize,
    operations: &Operations,
    fleet: &Fleet,
) -> Vec<Trial> {
    let history = operations.history();
    let workload = operations.workload();
    let (earlier, probes) = history.operations.split_at(first_operation);
    let final_reads = earlier
        .iter()
        .rev()
        .take_while(|operation| matches!(operation.phase, Phase::Recovery | Phase::Final))
        .filter(|operation| workload.role(operation) != Role::Local);

    let was_read: BTreeSet<usize> = final_reads.clone().map(|read| read.node).collect();
    let has_replied: BTreeSet<usize> = final_reads
        .chain(probes)
        .filter(|operation| has_reply(operation, operations))
        .map(|operation| operation.node)
        .collect();
    let is_silent = liveness::suspects(history);

    // Give a silent node another chance if the cluster did not work at once, because the node may
    // have dropped its requests only for lack of a leader. Do not do so if the workload checks a
    // final state, because no later reply makes up for a missed final read.
    let worked_at_once = probes.iter().all(|probe| is_success(probe, workload));
    let has_final_state = workload.properties().final_state.is_some();
    let deserves_recheck = !worked_at_once && !has_final_state;
    let unresponsive = liveness::unresponsive_nodes(history);

    let mut each_kind = [&main.probes, unproven].concat();
    each_kind.retain(|probe| probe.key().is_none());
    // One request is enough to show that a member is alive. It is a read, if the workload has one.
    let read = main
        .probes
        .iter()
        .rposition(|probe| probe.kind == ProbeKind::Read);
    let position = read.unwrap_or(main.probes.len() - 1);
    let last = &main.probes[position..=position];

    let mut trials = Vec::new();
    for &node in &main.nodes {
        let (goal, probes) = if is_silent[node] && was_read.contains(&node) {
            if has_final_state && !unresponsive.contains(&node) {
                // Ask the node again, because it has ignored too few final reads to prove a hang.
                (Some(Goal::MemberReplies), last)
            } else {
                (deserves_recheck.then_some(Goal::SilentMemberReplies), last)
            }
        } else if fleet.exits().iter().any(|exit| exit.node == node) {
            // Send each kind of request to a node that has exited and been restarted. One kind may
            // be what makes it exit, and it looks healthy until it gets that request.
            (Some(Goal::MemberReplies), &each_kind[..])
        } else {
            (
                (!has_replied.contains(&node)).then_some(Goal::MemberReplies),
                last,
            )
        };
        trials.extend(goal.and_then(|goal| Trial::new(goal, probes.to_vec(), vec![node])));
    }
    trials
}

/// Returns the `MemberServes` trials. They cover each kind of operation that all members served
/// before the faults, and each member that has not shown since the last fault that it still serves
/// that kind.
fn service_trials(
    now: Time,
    main: &Trial,
    operations: &Operations,
    cluster: &Cluster,
) -> Vec<Trial> {
    // Skip these trials if a member is down for good, because the others may depend on it. Also
    // skip each member whose data was wiped, which may rightly refuse requests. A failure would be
    // excused in both cases, so a trial would only make the run longer.
    let fleet = &cluster.fleet;
    if fleet.lost_members().next().is_some() {
        return Vec::new();
    }
    let members = main.nodes.iter().filter(|&&node| !fleet.was_wiped(node));

    let last_fault = cluster.nemesis.last_active(now);
    let expected: Vec<(Probe, BTreeSet<usize>)> = main
        .probes
        .iter()
        .filter(|probe| probe.kind.writes() || probe.kind == ProbeKind::Read)
        .filter(|probe| probe.key().is_none() && was_served_by_all(probe, operations, cluster))
        .map(|probe| (*probe, still_serving(probe, last_fault, operations)))
        .collect();

    members
        .filter_map(|node| {
            let missing = expected
                .iter()
                .filter(|(_, serving)| !serving.contains(node))
                .map(|&(probe, _)| probe);
            Trial::new(Goal::MemberServes, missing.collect(), vec![*node])
        })
        .collect()
}

/// Returns `true` if there were several members before the first fault, and each served operations
/// like `probe` without any failure. Otherwise the system may have followers that refuse them.
fn was_served_by_all(probe: &Probe, operations: &Operations, cluster: &Cluster) -> bool {
    let Some(first_fault) = cluster.nemesis.first_start() else {
        return false;
    };
    let workload = operations.workload();
    let attempts = operations
        .history()
        .operations
        .iter()
        .take_while(|operation| operation.invoked < first_fault.nanos())
        .filter(|operation| operation.end_time() < first_fault.nanos())
        .filter(|operation| probe.is_like(operation, workload));

    let mut served = BTreeSet::new();
    for attempt in attempts {
        if !is_success(attempt, workload) {
            return false;
        }
        served.insert(attempt.node);
    }

    let fleet = &cluster.fleet;
    let mut founders = (0..fleet.len())
        .filter(|&node| fleet.membership().is_founder(node) && fleet.has_clients(node));
    served.len() >= 2 && founders.all(|node| served.contains(&node))
}

/// Returns the nodes whose latest operation like `probe` was invoked after `since`, and succeeded.
fn still_serving(probe: &Probe, since: Time, operations: &Operations) -> BTreeSet<usize> {
    let workload = operations.workload();
    let history = &operations.history().operations;
    let first = history.partition_point(|operation| operation.invoked <= since.nanos());

    let mut serving = BTreeSet::new();
    for operation in &history[first..] {
        if !probe.is_like(operation, workload) {
            continue;
        }
        if is_success(operation, workload) {
            serving.insert(operation.node);
        } else {
            serving.remove(&operation.node);
        }
    }
    serving
}

/// Returns the [`Goal::MemberAnswers`] trials. They cover each kind of request that all `members`
/// have answered before, and each member that has not shown since the last fault that it still
/// answers that kind. The `unresponsive` members are left out, because they have already failed.
pub(super) fn answer_trials(
    now: Time,
    members: &[usize],
    unresponsive: &[usize],
    operations: &Operations,
    cluster: &Cluster,
) -> Vec<Trial> {
    // Skip these trials if a member is down for good, because the others may be waiting for it.
    // Also skip them if the membership is uncertain, because a member may have been removed.
    let fleet = &cluster.fleet;
    let membership = fleet.membership();
    if fleet.lost_members().next().is_some() || membership.uncertain().next().is_some() {
        return Vec::new();
    }

    let mut founders: BTreeSet<usize> = members.iter().copied().collect();
    founders.retain(|&node| membership.is_founder(node));
    let answers = operations.answers();
    let mut probes = operations.workload().probes(operations.history());
    let outages = cluster.nemesis.process_fault_periods(now);
    probes.retain(|probe| {
        probe.key().is_none() && answers.answered_by_all(probe, &founders, &outages)
    });

    let last_fault = cluster.nemesis.last_active(now);
    let mut trials = Vec::new();
    for &node in members {
        // Skip a member whose data was wiped, because it may be unable to serve requests.
        if unresponsive.contains(&node) || fleet.was_wiped(node) {
            continue;
        }
        for &probe in &probes {
            // Skip a node that joined during the run and has never served such a request. It may
            // have a role in which it is not meant to.
            if !membership.is_founder(node) && !answers.has_served(&probe, node) {
                continue;
            }
            let recent = answers.recent(&probe, node);
            // Do not start a trial just to test a follow-up request, which is the second request of
            // an operation, and depends on the reply to the first. The final reads have already
            // sent every follow-up request that the member's replies called for.
            let is_untested = recent.working_at < last_fault && probe.kind != ProbeKind::FollowUp;
            if is_untested || !recent.ignored.is_empty() {
                trials.extend(Trial::new(Goal::MemberAnswers, vec![probe], vec![node]));
            }
        }
    }
    trials
}

/// Returns the trials that follow once `node` has failed its [`Goal::MemberAnswers`] for `probe`.
pub(super) fn confirmation(
    probe: Probe,
    node: usize,
    members: &[usize],
    operations: &Operations,
) -> [Trial; 2] {
    let mut others = members.to_vec();
    others.retain(|&other| other != node);
    // The members that ignore such requests too are tried last.
    others.sort_by_cached_key(|&other| operations.answers().recent(&probe, other).ignored.len());

    [
        (Goal::OthersServe, others),
        (Goal::MemberAnswersAfterOthers, vec![node]),
    ]
    .map(|(goal, nodes)| Trial {
        goal,
        probes: vec![probe],
        nodes,
    })
}

/// Returns `true` if the node of `operation` replied in time to its main request.
pub(super) fn has_reply(operation: &Operation, operations: &Operations) -> bool {
    match operation.cause_kind() {
        _ if operation.outcome == Outcome::Ok => true,
        Some(CauseKind::NodeDown) => false,
        // A `timeout` error that the node itself sent is a reply. It can be recognized because it
        // completes the operation before the client's own timeout.
        Some(CauseKind::Timeout) => {
            Time(operation.end_time()) - Time(operation.invoked) < operations.timeout()
        }
        _ => true,
    }
}
