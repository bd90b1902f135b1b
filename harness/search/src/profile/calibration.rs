//! Runs a few simple tests before a hunt, to measure how the cluster behaves.
//!
//! These tests have to guess how long to wait, so a correct node may fail them, and we do not
//! report their verdicts. If one of them finds a safety violation, the hunt repeats it as a normal
//! test. Like the rest of the hunt, they have only the kinds of fault that `--nemesis` allows.

use std::collections::BTreeSet;
use std::fs;
use std::io::BufReader;
use std::path::Path;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_engine::{EventCount, Rate};
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, NameList, Selection};
use swelkie_protocol::Time;
use swelkie_protocol::units::{HumanDuration, Percentage};
use swelkie_spec::{Concurrency, Keep, RunSpec, UsageError};
use swelkie_store::archive::Archive;
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, RunError, Watcher};

use super::delays::Delays;
use super::journal::Traffic;
use super::logs::Logs;
use super::outage::{
    Attempt, AttemptResult, Outage, is_significant, local_operations, rejects_requests,
};
use super::{Cost, MIN_TIMER_INTERVALS, Profile, median};
use crate::runner::{Rules, Runner};

use crate::hunt::violates_safety;
use crate::trial::run_trial;

/// The factor by which the time limit grows if the fault-free run was too short to measure and has
/// to be repeated.
const RETRY_TIME_FACTOR: u32 = 6;
/// The factor by which pauses grow if the cluster did not fail over during the first ones.
const RETRY_PAUSE_FACTOR: u32 = 8;

/// A simulation of the user's programs counts as expensive if it has at least this many events.
/// Calibration then leaves out some of its runs.
const EXPENSIVE_EVENTS: u64 = 20_000;

/// The kinds of fault that can separate a node from its peers for a while, best first.
const OUTAGES: [FaultKind; 9] = [
    FaultKind::Partition,
    FaultKind::Loss,
    FaultKind::OneWay,
    FaultKind::Hold,
    FaultKind::Pause,
    FaultKind::Kill,
    FaultKind::Stop,
    FaultKind::Power,
    FaultKind::Restart,
];
/// The kinds of fault after which a node starts again, best first.
const RESTARTS: [FaultKind; 4] = [
    FaultKind::Restart,
    FaultKind::Kill,
    FaultKind::Stop,
    FaultKind::Power,
];

/// The largest number of nodes that are paused in turn.
const MAX_PAUSED_NODES: usize = 5;
/// The number of operations that clients invoke during one pause. More operations measure the
/// failover time more precisely.
const OPERATIONS_PER_PAUSE: f64 = 75.0;
/// In a cluster that often rejects requests, an outage counts as a failover only if it spans at
/// least this many operations.
const MIN_FAILOVER_OPERATIONS: usize = 2;
/// The length of a brief pause, as a share of a usual one. A failover that takes longer spans more
/// than twelve operations of the usual pause, which is enough to notice it there.
const BRIEF_PAUSE_SHARE: f64 = 12.0 / OPERATIONS_PER_PAUSE;
/// The factor by which brief pauses grow if an outage outlasted one of them.
const RETRY_BRIEF_PAUSE_FACTOR: u32 = 3;
/// The number of clients per node. It is high enough that some clients stay free while others wait
/// for a timeout.
const CLIENTS_PER_NODE: usize = 16;

/// The number of operations in the simulation that measures recovery, unless the user has set the
/// rate.
pub(crate) const BACKLOG_OPERATIONS: f64 = 400.0;
/// The factor by which the run that measures recovery is shorter than the fault-free run.
const RECOVERY_RUN_TIME_DIVISOR: u32 = 4;
/// The longest time for which a simulation waits for recovery, as a multiple of
/// [`Profile::operation_scale`].
const MAX_RECOVERY_SCALES: u32 = 600;
/// The longest recovery that a profile waits for in a live run, whatever the time scale.
pub(crate) const MAX_LIVE_RECOVERY: Duration = Duration::from_secs(120);

/// A simulation of programs with faults is cut short once it has this many times the events of an
/// equally long run without faults, plus [`SPARE_EVENTS`].
const MAX_EVENT_GROWTH: u64 = 5;
/// A constant that is added to the limit on the events of a run with faults, to allow for the
/// events that its operations cause.
const SPARE_EVENTS: u64 = 300_000;

/// The behavior of a cluster without faults.
pub(super) struct Baseline {
    pub exit_status: ExitStatus,
    /// `true` if the run reached its time limit, and showed no violation.
    pub is_working: bool,
    pub traffic: Traffic,
    /// See [`Profile::startup_time`].
    pub startup_time: Duration,
    /// The durations of the answered operations in the second half of the run.
    pub response_times: Vec<Duration>,
    /// `true` if more than a third of the operations in that half failed.
    pub rejects_requests: bool,
    /// See [`Profile::is_diskless`].
    pub is_diskless: bool,
    pub cost: Cost,
    /// The names of the operations that succeed even without a leader, and are therefore ignored
    /// when measuring outages. See [`local_operations`].
    local_operations: BTreeSet<String>,
    logs: Logs,
}

/// The behavior of a cluster whose nodes are paused one at a time.
#[derive(Default)]
pub(super) struct PauseResults {
    /// The messages of each run with pauses. The run with the shortest pauses comes first.
    pub traffic: Vec<Traffic>,
    /// The typical time from the start of a pause until the other nodes serve their clients again.
    /// `None` if no pause interrupted the service, or if the service did not resume during the
    /// pause of some node.
    pub failover: Option<Duration>,
    /// See [`Profile::rare_logs`].
    pub rare_logs: BTreeSet<String>,
}

/// A calibration run that has violated safety.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FailedRun {
    pub spec: RunSpec,
    pub kinds: Vec<FaultKind>,
}

/// The parts of a run's records that a profile is derived from.
struct Records {
    exit_status: ExitStatus,
    /// The time at which operations began.
    operations_start: Time,
    end: Time,
    events: EventCount,
    logs: Logs,
    has_reached_limit: bool,
    traffic: Traffic,
    attempts: Vec<Attempt>,
    uses_disk: bool,
}

/// The pause of one node. Times count from the start of operations.
struct Pause {
    /// The fault that takes the node away, which is another kind if the user allows no pauses.
    kind: FaultKind,
    node: String,
    start: Duration,
    length: Duration,
}

/// The executor of the calibration runs.
pub(super) struct Calibration<'a> {
    /// The user's options.
    given: &'a RunSpec,
    /// The run without faults, from which the other runs are derived.
    fault_free: RunSpec,
    delays: Delays,
    /// The cost of the run without faults, once it is known.
    cost: Option<Cost>,
    /// See [`Profile::failed_run`].
    pub failed_run: Option<FailedRun>,
    runner: &'a dyn Runner,
    watcher: &'a mut dyn Watcher,
}

impl<'a> Calibration<'a> {
    pub(super) fn new(
        given: &'a RunSpec,
        first_run: &RunSpec,
        runner: &'a dyn Runner,
        watcher: &'a mut dyn Watcher,
    ) -> Result<Calibration<'a>, UsageError> {
        let delays = Delays::read(given)?;
        let mut fault_free = RunSpec {
            no_messages: None,
            faults: delays.schedule(Vec::new()),
            nemesis: None,
            loss: None,
            checker: None,
            model: None,
            availability: None,
            explore: None,
            // Remove the disk's latency. A message that is sent after waiting for the disk would be
            // mistaken for one that a timer sent.
            disk_latency: first_run.simulates_programs().then_some(Duration::ZERO),
            ..first_run.clone()
        };
        if given.concurrency.is_none() && given.client.is_none() {
            fault_free.concurrency = Some(Concurrency::PerNode(CLIENTS_PER_NODE));
        }

        Ok(Calibration {
            given,
            fault_free,
            delays,
            cost: None,
            failed_run: None,
            runner,
            watcher,
        })
    }

    /// Executes a run without faults, and measures it.
    ///
    /// The run is repeated once with a longer time limit in two cases. The first is that it was
    /// undecided, for example because no leader was elected in time. The second is that it was
    /// cheap, and its nodes use sockets, but their timers fired too rarely to be measured.
    pub(super) fn run_baseline(&mut self) -> Result<Baseline, RunError> {
        let mut spec = self.fault_free.clone();
        let mut records = self.run(&spec)?;
        // Repeat only a run that reached its time limit. A longer limit cannot help a run that
        // ended earlier.
        if records.exit_status == ExitStatus::Inconclusive && records.has_reached_limit {
            spec.time_limit = Some(spec.time_limit() * RETRY_TIME_FACTOR);
            records = self.run(&spec)?;
        } else if records.has_reached_limit
            && !self.is_expensive(records.events.total)
            && !records.traffic.segments.is_empty()
            && records.traffic.timer_intervals.len() < MIN_TIMER_INTERVALS
        {
            spec.time_limit = Some(spec.time_limit() * RETRY_TIME_FACTOR);
            spec.recovery = Some(spec.recovery().timeout * RETRY_TIME_FACTOR);
            if let Some(Rate::PerSecond(rate)) = &mut spec.rate {
                *rate /= f64::from(RETRY_TIME_FACTOR);
            }
            records = self.run(&spec)?;
        }

        let local_operations = local_operations(&records.attempts);
        records
            .attempts
            .retain(|attempt| !local_operations.contains(&attempt.f));
        let second_half = &records.attempts[records.attempts.len() / 2..];
        let response_times = second_half
            .iter()
            .filter(|attempt| attempt.result == AttemptResult::Served)
            .map(|attempt| attempt.duration)
            .collect_vec();
        let has_no_violation = matches!(
            records.exit_status,
            ExitStatus::Success | ExitStatus::Inconclusive
        );

        let startup_time = records.startup_time(patience(&response_times));
        let cost = records.cost(startup_time);
        self.cost = Some(cost);
        Ok(Baseline {
            exit_status: records.exit_status,
            is_working: records.has_reached_limit && has_no_violation,
            startup_time,
            response_times,
            rejects_requests: rejects_requests(&records.attempts),
            cost,
            local_operations,
            logs: records.logs,
            is_diskless: self.fault_free.has_programs() && !records.uses_disk,
            traffic: records.traffic,
        })
    }

    fn is_expensive(&self, events: u64) -> bool {
        self.fault_free.simulates_programs() && events >= EXPENSIVE_EVENTS
    }

    /// Returns the first of `kinds` that the user allows.
    fn first_allowed(&self, kinds: &[FaultKind]) -> Option<FaultKind> {
        let named = self.given.nemesis.as_ref();
        let mut kinds = kinds.iter().copied();
        kinds.find(|kind| named.is_none_or(|named| named.contains(kind)))
    }

    /// Measures failover by pausing each node in turn for the `expected` failover time. If the
    /// cluster does not fail over during some pause, a second run pauses only that node, for much
    /// longer.
    ///
    /// If several pauses were too short, only the first of those nodes is paused again, because the
    /// later outages may be aftereffects of the first. For example, Redis Sentinel takes no part in
    /// a failover for 30 s after it was paused.
    ///
    /// We prefer pauses because a partition would still let a node renew its lease with a service,
    /// and a kill would erase the state of a node that stores nothing. If the user allows no pauses,
    /// one of the other [`OUTAGES`] takes their place.
    pub(super) fn run_pauses(
        &mut self,
        baseline: &Baseline,
        expected: Duration,
    ) -> Result<PauseResults, RunError> {
        let pause = self.first_allowed(&[FaultKind::Pause]);
        let Some(kind) = pause.or(self.first_allowed(&OUTAGES)) else {
            return Ok(PauseResults::default());
        };

        let mut lengths = vec![expected];
        if self.fault_free.sim() && !baseline.response_times.is_empty() {
            lengths.push(expected * RETRY_PAUSE_FACTOR);
        }
        // Limit the pauses to the user's time limit, because no run of the hunt could show a longer
        // failover.
        let limit = self.given.time_limit.unwrap_or(Duration::MAX);
        let lengths = lengths.into_iter().map(|length| length.min(limit));

        let all_nodes = self.fault_free.nodes();
        let quorum = self.fault_free.quorum(&all_nodes);
        let mut nodes = all_nodes.clone();
        nodes.truncate(MAX_PAUSED_NODES);

        let mut pause_results = PauseResults::default();
        let mut outages = Vec::new();
        for length in lengths.dedup().filter(|length| !length.is_zero()) {
            let pauses = plan_pauses(kind, nodes, baseline.startup_time, length);
            let records = self.run(&self.pausing_spec(&pauses))?;
            let first_fault = records.operations_start + pauses[0].start;
            pause_results
                .rare_logs
                .extend(records.logs.rare(first_fault, &baseline.logs));

            let mut first_missed = None;
            for pause in pauses {
                match records.outage_during(&pause, baseline) {
                    // The service was not interrupted, as is usual when a follower is paused.
                    Some(Duration::ZERO) => {}
                    Some(outage) => outages.push(outage),
                    None => first_missed = first_missed.or(Some(pause.node)),
                }
            }
            pause_results.traffic.push(records.traffic);

            let Some(node) = first_missed else {
                if outages.is_empty() {
                    let brief = expected.min(limit).mul_f64(BRIEF_PAUSE_SHARE);
                    outages = self.run_brief_pauses(kind, baseline, brief)?;
                }
                pause_results.failover = typical_outage(&outages, baseline);
                break;
            };
            // Do not try a longer pause if the cluster has no quorum without this node, because it
            // can never fail over. Frontends are not needed for a quorum.
            let paused = all_nodes.iter().positions(|name| *name == node).collect();
            if !quorum.can_spare(&paused) && !self.fault_free.is_frontend(&node) {
                break;
            }
            nodes = vec![node];
        }
        Ok(pause_results)
    }

    /// Looks for a failover that is so quick that few operations of the usual pauses fall into it.
    /// Pauses each node for only `length`, but at a higher rate, and returns the outages.
    ///
    /// This is skipped for nodes that rarely have a leader: those that never talk to each other, or
    /// do not order their operations.
    fn run_brief_pauses(
        &mut self,
        kind: FaultKind,
        baseline: &Baseline,
        length: Duration,
    ) -> Result<Vec<Duration>, RunError> {
        let hints = self.fault_free.workload_properties().search;
        if !hints.orders_operations || !baseline.traffic.has_peer_traffic {
            return Ok(Vec::new());
        }

        let mut nodes = self.fault_free.nodes();
        nodes.truncate(MAX_PAUSED_NODES);

        // Pause each node in a simulation of its own, where that is cheap. These runs are the same
        // until the pause, so one of them hits the leader. If nodes are paused in turn, one that
        // has resumed can win an election, and the pauses may miss every leader.
        let can_repeat = self.fault_free.sim() && !self.is_expensive(baseline.cost.startup);
        let nodes_per_run = if can_repeat { 1 } else { nodes.len() };

        for length in [length, length * RETRY_BRIEF_PAUSE_FACTOR] {
            let mut has_lasting_outage = false;
            for nodes in nodes.chunks(nodes_per_run) {
                let pauses = plan_pauses(kind, nodes.to_vec(), baseline.startup_time, length);
                let mut spec = self.pausing_spec(&pauses);
                // Add clients, because an outage holds up more of them at this rate.
                if self.given.concurrency.is_none() && self.given.client.is_none() {
                    spec.concurrency = Some(Concurrency::PerNode(4 * CLIENTS_PER_NODE));
                }
                let records = self.run(&spec)?;

                let mut outages = Vec::new();
                for pause in &pauses {
                    match records.outage_during(pause, baseline) {
                        Some(Duration::ZERO) => {}
                        Some(outage) => outages.push(outage),
                        None => has_lasting_outage = true,
                    }
                }
                if !outages.is_empty() {
                    return Ok(outages);
                }
            }

            // Try longer pauses only if an outage did not end. Either the election needed several
            // rounds, or the rate was too high for the cluster.
            if !has_lasting_outage {
                break;
            }
        }
        Ok(Vec::new())
    }

    /// Returns a run that has the `pauses`, followed by a restart of the last node if the user allows
    /// one. The restart reveals the types of message that a node sends when it recovers.
    fn pausing_spec(&self, pauses: &[Pause]) -> RunSpec {
        let mut faults = Vec::new();
        for pause in pauses {
            let length = Some(pause.length);
            faults.push(outage_of(&pause.node, pause.kind, pause.start, length));
        }

        let last = pauses.last().expect("a cluster has a node");
        let restart_time = last.start + last.length + last.length / 8;
        if let Some(kind) = self.first_allowed(&RESTARTS) {
            let downtime = Some(last.length / 32);
            faults.push(outage_of(&last.node, kind, restart_time, downtime));
        }

        RunSpec {
            faults: self.delays.schedule(faults),
            time_limit: Some(restart_time + last.length / 4),
            rate: Some(self.rate(OPERATIONS_PER_PAUSE, last.length)),
            // Do not wait for recovery, because only the main phase is measured.
            recovery: Some(Duration::ZERO),
            ..self.fault_free.clone()
        }
    }

    /// Measures how long the cluster takes to recover. One node is isolated while the clients are
    /// active. The result is the time from the end of that outage until the final reads agree.
    ///
    /// Returns zero if the workload has no final reads, if the user allows no outage, or if the
    /// nodes do not agree before the run ends. The measurement is also skipped if runs are expensive
    /// and the workload orders its operations, because such nodes have little to catch up on.
    pub(super) fn measure_recovery(&mut self, profile: &Profile) -> Result<Duration, RunError> {
        let mut spec = self.fault_free.clone();
        let is_ordered = spec.workload_properties().search.orders_operations;
        if !spec.has_final_reads() || (is_ordered && self.is_expensive(profile.cost.total)) {
            return Ok(Duration::ZERO);
        }

        let Some(kind) = self.first_allowed(&OUTAGES) else {
            return Ok(Duration::ZERO);
        };

        let outage = outage_of("one", kind, profile.startup_time, None);
        let time_limit = profile.startup_time + spec.time_limit() / RECOVERY_RUN_TIME_DIVISOR;
        spec.faults = self.delays.schedule(vec![outage]);
        spec.time_limit = Some(time_limit);

        // Turn off `--recovery-fixed`. A fixed recovery phase reads only at its end, so it would
        // not show when the nodes agreed.
        spec.recovery_fixed = None;
        if spec.sim() {
            spec.recovery = Some(profile.operation_scale() * MAX_RECOVERY_SCALES);
            let backlog_rate = self.rate(BACKLOG_OPERATIONS, time_limit);
            spec.rate = self.given.rate.or(Some(backlog_rate));
        } else {
            // Keep the rate of a live run, which has too few operations to build up a backlog
            // anyway.
            spec.recovery = Some(MAX_LIVE_RECOVERY);
        }

        let rules = self.rules(&spec);
        let report = run_trial(&spec, rules, self.runner, self.watcher)?;
        self.record(&spec, &report);

        let milestones = report.milestones;
        Ok(match (milestones.healed, milestones.recovered) {
            (Some(healed), Some(recovered)) => recovered.since(healed),
            _ => Duration::ZERO,
        })
    }

    /// Returns the rate for a number of `operations` in a `time`, or the user's rate if it is lower.
    fn rate(&self, operations: f64, time: Duration) -> Rate {
        let rate = operations / time.max(Profile::DEFAULT_TIME_SCALE).as_secs_f64();
        match self.given.rate {
            Some(Rate::PerSecond(given)) => Rate::PerSecond(rate.min(given)),
            Some(Rate::Max) | None => Rate::PerSecond(rate),
        }
    }

    /// Returns rules that end a run if its faults cause a storm of messages between programs.
    fn rules(&self, spec: &RunSpec) -> Rules {
        let mut rules = Rules::default();
        if let Some(cost) = self.cost
            && spec.simulates_programs()
        {
            let seconds = (spec.time_limit() + spec.recovery().timeout).as_secs();
            let usual = cost.per_second.saturating_mul(seconds).max(cost.total);
            rules.max_events = Some(
                usual
                    .saturating_mul(MAX_EVENT_GROWTH)
                    .saturating_add(SPARE_EVENTS),
            );
        }
        rules
    }

    /// Remembers the first run that violates safety, so that the hunt can repeat it as a normal test.
    /// A run does not count if it lacks the faults of the user's schedule.
    fn record(&mut self, spec: &RunSpec, report: &Report) {
        if self.failed_run.is_none() && self.given.faults.is_none() && violates_safety(report) {
            let kinds = report.faults.iter().map(|fault| fault.scope.action);
            self.failed_run = Some(FailedRun {
                spec: spec.clone(),
                kinds: kinds.unique().collect(),
            });
        }
    }

    /// Executes a run in a temporary store, and reads its records.
    fn run(&mut self, original: &RunSpec) -> Result<Records, RunError> {
        let mut spec = original.clone();
        let store = self.runner.scratch(&spec)?;
        spec.store = Some(store.path().to_owned());
        spec.keep = Some(Keep::All);
        spec.no_report = Some(true);
        let report = self.runner.run(&spec, self.rules(&spec), self.watcher)?;
        self.record(original, &report);

        let directory = report.run.directory.clone();
        let directory = directory.unwrap_or_else(|| store.path().to_owned());
        let archive = Archive::new(directory, report);

        // Treat missing records as empty. The run may have recorded nothing, or a node may have
        // replaced a file.
        let traffic = match archive.journal() {
            Ok(journal) => Traffic::read(&spec, archive.report.milestones.limit, journal)?,
            Err(_) => Traffic::default(),
        };
        let operations = archive.operations().unwrap_or_default();

        let report = &archive.report;
        let nodes = spec.nodes();
        let end = report.milestones.end;
        let logs = match archive.events_file() {
            Ok(file) => Logs::read(BufReader::new(file), &nodes, end),
            Err(_) => Logs::default(),
        };
        Ok(Records {
            end,
            events: report.run.events,
            logs,
            exit_status: report.exit_status,
            operations_start: report.milestones.zero.unwrap_or_default(),
            has_reached_limit: report.milestones.healed.is_some(),
            traffic,
            attempts: operations.all.iter().filter_map(Attempt::new).collect(),
            uses_disk: nodes.iter().any(|node| has_data(&archive.directory, node)),
        })
    }
}

impl Records {
    fn cost(&self, startup_time: Duration) -> Cost {
        let EventCount { total, startup, .. } = self.events;
        let seconds = self
            .end
            .since(self.operations_start + startup_time)
            .as_secs_f64();
        Cost {
            total,
            startup,
            per_second: ((total - startup) as f64 / seconds) as u64,
        }
    }

    /// Returns the time from the start of operations until the cluster had begun to serve its
    /// clients and all earlier requests had completed. An answer counts as served only if it came
    /// within `patience`.
    fn startup_time(&self, patience: Duration) -> Duration {
        let ready = match Outage::find(&self.attempts, patience) {
            Outage::None => None,
            Outage::Ended { operations } => {
                let until_first_success = &self.attempts[..=operations];
                until_first_success.iter().map(Attempt::completed).max()
            }
            // The outage seems never to end if some kind of operation never works. Use the first
            // operation that was served instead.
            Outage::Lasting => {
                let first_answer = self
                    .attempts
                    .iter()
                    .find(|attempt| attempt.result == AttemptResult::Served);
                first_answer.map(|attempt| attempt.invoked)
            }
        };
        ready.map_or(Duration::ZERO, |ready| ready.since(self.operations_start))
    }

    /// Returns how long `pause` kept the other nodes from serving their clients, or `None` if they
    /// did not serve them again before the pause ended.
    fn outage_during(&self, pause: &Pause, baseline: &Baseline) -> Option<Duration> {
        let patience = patience(&baseline.response_times);
        let start = self.operations_start + pause.start;
        // Ignore the requests from just before the end of the pause. They could be held until the
        // node resumes, and still be answered quickly enough to count as served.
        let end = start + pause.length.saturating_sub(patience);
        let attempts = self
            .attempts
            .iter()
            .filter(|attempt| attempt.node != pause.node && (start..end).contains(&attempt.invoked))
            .filter(|attempt| !baseline.local_operations.contains(&attempt.f))
            .cloned()
            .collect_vec();

        let outage = if baseline.rejects_requests {
            Outage::find_first_success(&attempts, patience)
        } else {
            Outage::find(&attempts, patience)
        };
        let operations = match outage {
            Outage::None => return Some(Duration::ZERO),
            Outage::Lasting => return None,
            Outage::Ended { operations } => operations,
        };

        let is_failover = if baseline.rejects_requests {
            operations >= MIN_FAILOVER_OPERATIONS
        } else {
            is_significant(&attempts, operations, patience)
        };
        let end_of_outage = if is_failover {
            attempts[operations].invoked
        } else {
            start
        };
        Some(end_of_outage - start)
    }
}

/// Returns a fault of this `kind` that separates the `target` from its peers. Without a `length`, it
/// lasts until the final heal.
fn outage_of(target: &str, kind: FaultKind, at: Duration, length: Option<Duration>) -> FaultTable {
    let selection = match kind {
        FaultKind::OneWay => Selection::FromTo(Some(NameList::from(target).into()), None),
        _ => Selection::targets(target),
    };
    let mut fault = FaultTable::new(kind, at, selection);
    if kind == FaultKind::Loss {
        fault.probability = Some(Percentage(1.0));
    }
    if !kind.is_instantaneous() {
        fault.duration = length.map(|length| HumanDuration(length).into());
    }
    fault
}

/// Returns a pause of the given `length` for each of the `nodes`, with time to catch up in between.
fn plan_pauses(
    kind: FaultKind,
    nodes: Vec<String>,
    startup_time: Duration,
    length: Duration,
) -> Vec<Pause> {
    let mut pauses = Vec::new();
    let mut start = startup_time + length / 4;
    for node in nodes {
        pauses.push(Pause {
            kind,
            node,
            start,
            length,
        });
        start += length + length / 4;
    }
    pauses
}

/// Returns the failover time that `outages` show, or `None` if there are none.
fn typical_outage(outages: &[Duration], baseline: &Baseline) -> Option<Duration> {
    if baseline.rejects_requests {
        // Take the longest outage. In a cluster that often rejects requests, the short ones may be
        // only a few rejections in a row.
        outages.iter().copied().max()
    } else {
        median(outages)
    }
}

/// Returns the time after which an answer is late, given the `response_times` without faults.
fn patience(response_times: &[Duration]) -> Duration {
    /// The minimum patience. Nodes that usually answer at once can be slower while they start up.
    const MIN_PATIENCE: Duration = Duration::from_millis(50);

    let slowest = response_times.iter().copied().max().unwrap_or_default();
    (slowest * 2).max(MIN_PATIENCE)
}

/// Returns `true` if `node` left anything in its data directory in the run at `directory`.
fn has_data(directory: &Path, node: &str) -> bool {
    let data = directory.join("nodes").join(node).join("data");
    fs::read_dir(data).is_ok_and(|mut entries| entries.next().is_some())
}
