//! Changes that make a minimized run a better regression test.
//!
//! A minimized run has only what the broken program needs to fail. A repaired program may give its
//! messages other names, send them later, or have to wait for a fault to end before it can answer.

use std::time::Duration;

use itertools::Itertools as _;
use swelkie_checkers::{History, ValueTable, canonical, stats};
use swelkie_faults::{Pattern, ScheduledOperation};
use swelkie_workloads::{FinalState, GeneratorContext, registry};

use super::outage::is_permanent;
use super::setup::{FailingRun, Setup};
use super::times::round_up;

/// The time limit of a regression test whose faults wait for single messages. It allows for a
/// repaired program that gossips only every few seconds.
const MESSAGE_WAIT: Duration = Duration::from_secs(10);

/// The time for which a cluster may recover before the closing requests, for example by electing a
/// leader. It begins when the earlier requests have timed out, so that their clients are free.
const CLOSING_DELAY: Duration = Duration::from_secs(10);
/// The time between two closing requests, so that they do not conflict with each other.
const CLOSING_INTERVAL: Duration = Duration::from_secs(1);

/// Tries, for one fault at a time, to leave out its `match`.
pub(super) fn match_any_message(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    for (index, mut fault) in setup.scheduled_faults().iter().cloned().enumerate() {
        if let Some(filter) = &mut fault.reactive.filter
            && filter.pattern != Pattern::default()
        {
            filter.pattern = Pattern::default();
            let mut candidate = setup.clone();
            candidate.scheduled_faults_mut()[index] = fault;
            candidates.push(candidate);
        }
    }
    candidates
}

/// Tries a longer time limit if every fault waits for a number of messages. Shrinking ends a run
/// right after the broken program has sent them, and a repaired one may send them later.
pub(super) fn wait_for_messages(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let faults = setup.scheduled_faults();
    let mut filters = faults.iter().map(|fault| fault.reactive.filter.as_ref());
    let are_counted = filters.all(|filter| filter.is_some_and(|filter| filter.count.is_some()));
    let is_short = setup.spec.time_limit() < MESSAGE_WAIT;
    if faults.is_empty() || !(are_counted && can_be_extended(setup) && is_short) {
        return Vec::new();
    }

    let mut longer = setup.clone();
    longer.spec.time_limit = Some(MESSAGE_WAIT);
    vec![longer]
}

/// Returns `true` if more time would be virtual, and would add no operations.
fn can_be_extended(setup: &Setup) -> bool {
    setup.spec.sim() && !setup.operations().is_empty()
}

/// Returns the setup with *closing requests*: well after the faults, each node gets one more
/// request of each kind that it has had. If a fault makes the only request to a correct node time
/// out, that node could otherwise not show that it works.
pub(super) fn add_closing_requests(failing: &FailingRun) -> Option<Setup> {
    if !can_be_extended(&failing.setup) {
        return None;
    }
    let mut closed = failing.setup.clone();
    let time_limit = closed.spec.time_limit();

    // The time limit will be later, so give a duration to the faults that it has ended so far.
    for fault in closed.scheduled_faults_mut() {
        if !fault.scope.action.is_instantaneous() && !is_permanent(fault) {
            let remaining = time_limit.saturating_sub(failing.start_of(fault).unwrap_or(fault.at));
            fault.duration = Some(fault.duration.unwrap_or(remaining).min(remaining));
        }
    }

    let default_timeout = closed.spec.workload_properties().default_timeout;
    let timeout = closed.spec.rpc_timeout.unwrap_or(default_timeout);
    let mut at = round_up(time_limit + timeout, CLOSING_INTERVAL) + CLOSING_DELAY;
    for request in closing_requests(failing)? {
        let operations = &mut closed.faults.plan.schedule.operations;
        operations.push(ScheduledOperation { at, ..request });
        at += CLOSING_INTERVAL;
    }
    closed.spec.time_limit = Some(at);
    (closed.operations() != failing.setup.operations()).then_some(closed)
}

/// Returns a copy of the first listed operation of each kind on each node that does not stay down.
/// A copy of a write has a fresh value.
///
/// Returns `None` if the requests could hide a lost value, or if the workload rejects an operation.
fn closing_requests(failing: &FailingRun) -> Option<Vec<ScheduledOperation>> {
    let Setup { spec, .. } = &failing.setup;
    let listed = failing.setup.operations();

    // Show the listed operations to the workload, so that it avoids their values. The values do not
    // depend on the client.
    let mut workload = registry::build(spec.workload(), &spec.workload_options()).ok()?;
    let mut context = GeneratorContext {
        process: 0,
        slot: 0,
        node: 0,
        frontends: &[0],
        slots: 1,
        values: &mut ValueTable::default(),
        rng: &mut spec.seed().rng(),
    };
    for operation in listed {
        let value = canonical(operation.json()).ok()?;
        workload.adopt(&operation.f, &value, &mut context).ok()?;
    }
    let mut writes = workload.probes(&History::default());
    writes.retain(|probe| probe.kind.writes());

    // Add no requests if each node has its own copy, and an acknowledged value may have been lost.
    // A node that never resends that value could pass, by sending it along with a later one.
    let has_own_copies = spec.workload_properties().final_state == Some(FinalState::PerNode);
    let has_written = stats::function_counts(&failing.report.metrics)
        .iter()
        .any(|counts| counts.ok > 0 && writes.iter().any(|write| write.f == counts.function));
    if has_own_copies && has_written {
        return None;
    }

    let nodes = spec.nodes();
    let mut requests = Vec::new();
    for operation in listed.iter().unique_by(|each| (each.node, &each.f)) {
        if stays_down(failing, &nodes[operation.node]) {
            continue;
        }
        let mut request = operation.clone();
        if let Some(write) = writes.iter().find(|write| write.f == operation.f) {
            let fresh = workload.probe(write.kind, &mut context);
            let value = fresh.json(context.values);
            request.value = (value != "null").then(|| value.into_owned());
        }
        requests.push(request);
    }
    Some(requests)
}

fn stays_down(failing: &FailingRun, node: &str) -> bool {
    let faults = failing.setup.scheduled_faults().iter();
    faults
        .filter(|fault| is_permanent(fault))
        .flat_map(|fault| failing.records(fault))
        .any(|record| record.scope.terminates(node))
}
