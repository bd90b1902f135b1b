//! Reports the probes that have *stalled*, which means that they never succeeded, in the
//! [progress phase](super) or in the majority phase.
//!
//! A finite run cannot prove that a cluster is stuck forever. The cluster's own past can therefore
//! excuse a stall: if it has already recovered from an outage that went on for long while no fault
//! was active, it might recover again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, Scope};
use swelkie_checkers::{
    Anomaly, AnomalyKind, CauseKind, Class, MAX_EXAMPLES, Operation, Outcome, TimeRange,
};
use swelkie_engine::{FaultRecord, FinishedRun, ProgressRecord};
use swelkie_faults::Origin;
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt, list, short};
use swelkie_protocol::units::{short_duration, timestamp};
use swelkie_workloads::progress::{Probe, ProbeKind, is_success};

use super::{earlier_outages, requests};
use crate::check::{MAX_LISTED, list_nodes};
use crate::faults::escape;

/// The shortest time that a request must have waited before a fault, to show that its node had hung.
const MIN_HANG: Duration = Duration::from_millis(100);

/// Returns the `no-progress` anomaly, if the progress phase of `run` failed.
pub(crate) fn check(run: &FinishedRun) -> Option<Anomaly> {
    let stall = Stall::new(run, run.progress.as_ref()?)?;
    let healed = run.milestones.healed.unwrap_or(stall.record.start);
    Some(stall.anomaly(AnomalyKind::NoProgress, "no fault was injected", healed))
}

/// Returns the `unavailable` anomaly, if the majority phase of `run` failed.
pub(crate) fn check_majority(run: &FinishedRun) -> Option<Anomaly> {
    let faults = run.faults.iter();
    let (round, fault) = run
        .majority
        .as_ref()?
        .rounds
        .iter()
        .zip(faults.filter(|fault| fault.origin == Origin::MajorityPhase))
        .find(|(round, _)| !round.progress.stalled.is_empty())?;
    let stall = Stall::new(run, &round.progress)?;

    let members = run.membership.members();
    let spared: BTreeSet<usize> = members
        .filter(|node| !round.minority.contains(node))
        .collect();
    let majority = list_nodes(run, spared.iter().copied());

    let condition = format!(
        "the only new fault ({}) spared the majority {majority}",
        escape(&fault.summary)
    );
    let mut anomaly = stall.anomaly(AnomalyKind::Unavailable, &condition, fault.start?);
    anomaly.scope.nodes = Some(Vec::from_iter(spared));
    Some(anomaly)
}

/// Returns the circumstances (facts that may excuse a stall) that the history shows for the phases
/// that failed.
pub(crate) fn circumstances(run: &FinishedRun) -> Vec<Circumstance> {
    let rounds = run.majority.iter().flat_map(|record| &record.rounds);
    rounds
        .map(|round| &round.progress)
        .chain(&run.progress)
        .filter_map(|record| Stall::new(run, record))
        .flat_map(|stall| stall.circumstances())
        .collect()
}

/// Returns `true` if `run` had a progress phase, and no node replied to any of its requests.
pub(crate) fn was_unanswered(run: &FinishedRun) -> bool {
    run.progress.as_ref().is_some_and(was_silent)
}

/// Returns `true` if no node replied to any request of the progress phase.
fn was_silent(record: &ProgressRecord) -> bool {
    record.operations.iter().all(|operation| {
        let cause = operation.cause.as_ref();
        // Check the outcome too. An operation is `ok` despite a timeout if only its follow-up
        // request timed out.
        operation.outcome != Outcome::Ok
            && cause.is_some_and(|cause| cause.kind == CauseKind::Timeout)
    })
}

/// Returns the time from the final heal until the cluster served a new request. It was ready at
/// some point between the last request that failed and the first one that succeeded.
pub(crate) fn time_to_first_success(run: &FinishedRun) -> Option<TimeRange> {
    // Client programs send no probes, so they may have invoked nothing since the heal.
    if run.client_programs {
        return None;
    }

    let healed = run.milestones.healed?.nanos();
    let operations = requests(run).map(|(_, operation)| operation);
    let (served, failed): (Vec<&Operation>, Vec<&Operation>) = operations
        .filter(|operation| operation.invoked >= healed)
        .partition(|operation| is_success(operation, &*run.workload));
    let first = served
        .into_iter()
        .min_by_key(|operation| operation.end_time())?;

    // A request that was sent at the heal would have taken at least as long as this one did.
    let duration = first.end_time() - first.invoked;
    let invocations = failed.iter().map(|operation| operation.invoked);
    let last_failure = invocations.filter(|&time| time < first.invoked).max();
    let failing = last_failure.map_or(0, |time| time - healed);

    // Nothing can succeed while all nodes are still starting.
    let mut starting = vec![0; run.nodes.len()];
    for downtime in run
        .downtimes
        .iter()
        .filter(|each| each.start.nanos() <= healed)
    {
        starting[downtime.node] = downtime.end.nanos().saturating_sub(healed);
    }
    let at_least = failing.max(duration).max(starting.into_iter().min()?);
    Some(TimeRange::new(at_least, first.end_time() - healed))
}

/// A failed progress phase.
struct Stall<'a> {
    run: &'a FinishedRun,
    record: &'a ProgressRecord,
    /// The completed requests up to the end of the phase with their indices, in completion order.
    requests: Vec<(usize, &'a Operation)>,
}

impl<'a> Stall<'a> {
    /// Returns `None` if the phase did not fail.
    fn new(run: &'a FinishedRun, record: &'a ProgressRecord) -> Option<Stall<'a>> {
        if record.stalled.is_empty() {
            return None;
        }

        let end = record.first_operation + record.operations.len();
        let mut requests: Vec<_> = requests(run)
            .filter(|&(index, operation)| index < end && operation.completed.is_some())
            .collect();
        requests.sort_by_key(|(_, operation)| operation.completed);
        Some(Stall {
            run,
            record,
            requests,
        })
    }

    /// Returns the anomaly. `condition` says why the cluster should have worked
    /// from the time `since`.
    fn anomaly(&self, kind: AnomalyKind, condition: &str, since: Time) -> Anomaly {
        let end = self.record.end;
        let failure = self.describe_failure();
        let mut lines = vec![format!(
            "{failure}, although {condition} from {since} to {end}"
        )];
        lines.push(self.describe_last_success());

        if let Some(onset) = self.describe_hang_without_fault() {
            lines.push(onset);
        } else {
            lines.extend(self.describe_faults_since_success());
            lines.push(self.describe_errors());
            // Name the value to exceed. A simulation waits for longer than --recovery, so a smaller
            // increase may change nothing.
            let wait = short_duration(end - since);
            lines.push(format!(
                "help: the run waited for {wait}; to wait longer, set --recovery to more than that"
            ));
        }

        let last_success = self.last_success().map(|(_, operation)| operation.invoked);
        let mut anomaly = Anomaly::new(kind, lines.join("\n")).with_class(Class::Stall);
        anomaly.time = Some(self.record.start.nanos());
        anomaly.operations = self.evidence();
        anomaly.scope = Scope {
            nodes: None,
            period: last_success.unwrap_or(since.nanos())..=end.nanos(),
        };
        anomaly
    }

    /// Returns `true` if `operation` needs what `probe` needs: the same key, or else the same kind
    /// of access.
    fn is_instance(&self, probe: &Probe, operation: &Operation) -> bool {
        let workload = &*self.run.workload;
        match probe.key() {
            Some(key) => workload.keys(operation).contains(&key),
            None => probe.is_like(operation, workload),
        }
    }

    /// Returns the stalled probe of which `operation` is an instance, if there is one.
    fn stalled_probe(&self, operation: &Operation) -> Option<&Probe> {
        let mut stalled = self.record.stalled.iter();
        stalled.find(|probe| self.is_instance(probe, operation))
    }

    /// Returns the failed attempts of the stalled probes, with their indices.
    fn attempts(&self) -> impl DoubleEndedIterator<Item = (usize, &'a Operation)> {
        self.requests.iter().copied().filter(|&(index, operation)| {
            index >= self.record.first_stalled
                && self
                    .stalled_probe(operation)
                    .is_some_and(|probe| !probe.is_served_by(operation, &*self.run.workload))
        })
    }

    /// Returns the last operation like a stalled probe that succeeded before the failed attempts
    /// began.
    fn last_success(&self) -> Option<(usize, &'a Operation)> {
        self.requests.iter().copied().rfind(|&(index, operation)| {
            index < self.record.first_stalled
                && self
                    .stalled_probe(operation)
                    .is_some_and(|probe| probe.is_served_by(operation, &*self.run.workload))
        })
    }

    /// Returns the indices of the last success and of the last attempts.
    fn evidence(&self) -> Vec<usize> {
        let last_attempts = self.attempts().rev().take(MAX_EXAMPLES - 1);
        let mut indices: Vec<usize> = last_attempts
            .chain(self.last_success())
            .map(|(index, _)| index)
            .collect();
        indices.sort_unstable();
        indices
    }

    /// Describes which probes never succeeded, how often they were tried, and on which nodes.
    fn describe_failure(&self) -> String {
        let nodes = self.attempts().map(|(_, operation)| operation.node);
        format!(
            "{} never succeeded in {} on {}",
            self.list_stalled_probes(),
            counted(self.attempts().count() as u64, "attempt", "attempts"),
            list_nodes(self.run, BTreeSet::from_iter(nodes)),
        )
    }

    /// Lists the probes that never succeeded. The reads of particular keys share one item, and so do
    /// the writes.
    fn list_stalled_probes(&self) -> String {
        let mut read_keys = BTreeSet::new();
        let mut written_keys = BTreeSet::new();
        for probe in &self.record.stalled {
            match probe.kind {
                ProbeKind::ReadKey(key) => read_keys.insert(key),
                ProbeKind::WriteKey(key) => written_keys.insert(key),
                _ => continue,
            };
        }

        // Leave out a probe without a key if the list already names keys whose reads (or writes, if
        // the probe writes) stalled.
        let mut descriptions = BTreeSet::new();
        for probe in &self.record.stalled {
            let keys = if probe.kind.writes() {
                &written_keys
            } else {
                &read_keys
            };
            if keys.is_empty() {
                descriptions.insert(probe.description.to_owned());
            }
        }

        let subjects: Vec<String> = describe_keys("the read of", "the reads of", &read_keys)
            .into_iter()
            .chain(describe_keys(
                "the write to",
                "the writes to",
                &written_keys,
            ))
            .chain(descriptions)
            .collect();
        list(&subjects, MAX_LISTED)
    }

    fn describe_last_success(&self) -> String {
        let Some((index, operation)) = self.last_success() else {
            return "last success: none on these keys".to_owned();
        };
        let completed = operation.completed.unwrap_or(operation.invoked);
        let request = match self.stalled_probe(operation) {
            Some(probe) => probe.request(operation, &*self.run.workload),
            None => self.run.workload.requests(operation).main,
        };
        format!(
            "last success: {request} on {} at {} (operation {index})",
            self.run.nodes[operation.node],
            timestamp(completed),
        )
    }

    /// Returns a sentence about the time at which a node first hung, if no attempt got a reply and
    /// no fault can have caused that.
    fn describe_hang_without_fault(&self) -> Option<String> {
        let index = self.record.hang.as_ref()?.first_ignored?;
        let request = self.run.timed_out.get(&index)?;
        let onset = format!(
            "no attempt got a reply, and {} has answered no such request since {}",
            self.run.nodes[self.run.history.operation(index).node],
            request.sent,
        );

        let faults = self.run.faults.iter();
        let Some(first_fault) = faults.filter_map(|fault| fault.start).min() else {
            return Some(onset);
        };

        // A fault is no suspect if it was over before that request, and before the last success.
        let last_success = self
            .last_success()
            .map(|(_, operation)| Time(operation.invoked));
        let worked_until = request.sent.min(last_success.unwrap_or(Time::ZERO));
        let faults = self.run.faults.iter();
        let next_fault = faults
            .filter(|fault| fault.end.is_none_or(|end| end >= worked_until))
            .filter_map(|fault| fault.start)
            .min()?;

        // A request that was sent just before the fault may have needed a message that the fault
        // dropped. Rule the fault out only if, before it began, the request had already timed out
        // or had waited much longer than any reply took.
        let slowest_reply = requests(self.run)
            .filter(|(other, operation)| {
                !self.run.timed_out.contains_key(other) && Time(operation.end_time()) < next_fault
            })
            .map(|(_, operation)| Time(operation.end_time()).since(Time(operation.invoked)))
            .max();
        let overdue = request.sent + (slowest_reply.unwrap_or_default() * 2).max(MIN_HANG);
        let which = if next_fault == first_fault {
            "first"
        } else {
            "next"
        };
        (overdue.min(request.timed_out) < next_fault).then(|| {
            format!("{onset}\nthat was before the {which} fault, which began at {next_fault}")
        })
    }

    /// Lists the faults since the last success, if there was a success.
    fn describe_faults_since_success(&self) -> Option<String> {
        let (_, operation) = self.last_success()?;

        // The operation may have taken effect as early as its invocation, so a fault that ended
        // while it was pending may still have come after it.
        let faults: Vec<String> = self
            .run
            .faults
            .iter()
            .filter(|fault| fault.end.is_none_or(|end| end.nanos() >= operation.invoked))
            .filter_map(describe_fault)
            .collect();
        let faults = if faults.is_empty() {
            "none".to_owned()
        } else {
            list(&faults, MAX_LISTED)
        };
        Some(format!("faults since then: {faults}"))
    }

    /// Describes the last error of each node, grouping the nodes with the same error.
    fn describe_errors(&self) -> String {
        let last_attempts: BTreeMap<usize, &Operation> = self
            .attempts()
            .map(|(_, operation)| (operation.node, operation))
            .collect();

        let mut nodes_by_error: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
        for (node, operation) in last_attempts {
            let error = describe_error(operation);
            nodes_by_error.entry(error).or_default().insert(node);
        }

        let mut errors: Vec<String> = nodes_by_error
            .iter()
            .take(MAX_LISTED)
            .map(|(error, nodes)| format!("{}: {error}", list_nodes(self.run, nodes.clone())))
            .collect();
        if nodes_by_error.len() > MAX_LISTED {
            errors.push(format!("and {} more", nodes_by_error.len() - MAX_LISTED));
        }
        format!("last errors: {}", errors.join("; "))
    }

    /// Returns the circumstances that the history up to the end of the phase shows.
    fn circumstances(&self) -> Vec<Circumstance> {
        let end = self.record.end.nanos();
        let at_end =
            |kind, text: &str, help| Circumstance::new(kind, end..=end, text).with_help(help);
        let mut circumstances = Vec::new();

        let mut nodes = self.record.nodes.iter();
        let has_adapters = nodes.all(|&node| self.run.directory.adapter(node).is_some());
        if has_adapters && was_silent(self.record) {
            circumstances.push(at_end(
                CircumstanceKind::AllAdaptersSilent,
                "the adapters may have hung instead of the servers",
                "give the adapter's client library a timeout below --rpc-timeout",
            ));
        }

        let has_worked = requests(self.run).any(|(_, operation)| {
            let mut stalled = self.record.stalled.iter();
            operation.outcome == Outcome::Ok && stalled.any(|probe| probe.f == operation.f)
        });
        if has_adapters && !has_worked {
            circumstances.push(at_end(
                CircumstanceKind::UnprovenAdapter,
                "the adapters have never completed such an operation",
                "see the errors above, and the logs of the adapters",
            ));
        }

        let requests: Vec<&Operation> = self.requests.iter().map(|&(_, request)| request).collect();
        if let Some(outage) = earlier_outages::long_earlier_outage(self.run, self.record, &requests)
        {
            let text = format!(
                "the cluster had recovered from an earlier outage, from {} to {}, and no fault \
                 was active for {} of it",
                timestamp(outage.start),
                timestamp(outage.end),
                short_duration(outage.fault_free),
            );
            let help = "lower --latency, if the nodes' timeouts are short";
            circumstances.push(at_end(CircumstanceKind::EarlierOutage, &text, help));
        }
        circumstances
    }
}

/// Describes the accesses to `keys`, such as `the reads of keys 3 and 7`, unless there are none.
fn describe_keys(singular: &str, plural: &str, keys: &BTreeSet<u64>) -> Option<String> {
    let names: Vec<String> = keys.iter().map(u64::to_string).collect();
    match names.as_slice() {
        [] => None,
        [key] => Some(format!("{singular} key {key}")),
        _ => Some(format!("{plural} keys {}", list(&names, MAX_EXAMPLES))),
    }
}

/// Describes a fault that started, such as `kill-1 (kill n0) at 2.000 s`.
fn describe_fault(fault: &FaultRecord) -> Option<String> {
    let start = fault.start?;
    Some(format!(
        "{} ({}) at {start}",
        short(&fault.name),
        short(&fault.summary)
    ))
}

fn describe_error(operation: &Operation) -> String {
    match operation.cause.as_deref() {
        // Leave out the text of a timeout. It names the node, so the timeouts of different nodes
        // would not be grouped.
        Some(cause) if cause.text.is_empty() || cause.kind == CauseKind::Timeout => {
            short(cause.kind.as_str())
        }
        Some(cause) => format!(
            "{} ({})",
            short(cause.kind.as_str()),
            excerpt(&cause.text, 200)
        ),
        None => "no reply".to_owned(),
    }
}
