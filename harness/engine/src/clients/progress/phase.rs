//! Runs the trials of the [progress phase](super), and sends their probes.
//!
//! Each [`Trial`] follows the [`Rules`] of its [`Goal`], and has a [`Prober`]. If the probes keep
//! failing, a simulation applies a steady [`Load`] before it gives up.
//!
//! The probes of the majority phase stay in the history that is checked, because they can affect
//! the final reads.

use std::collections::VecDeque;
use std::time::Duration;

use swelkie_checkers::{Anomaly, History, Operation, liveness};
use swelkie_protocol::Time;
use swelkie_protocol::text::counted;
use swelkie_workloads::Workload;
use swelkie_workloads::progress::{self, Probe, ProbeKind};

use super::agenda::{self, Trial};
use super::answers::{Hang, StuckMember};
use super::goals::{Conditions, Demand, Goal, OnGiveUp, OnHang, OnSuccess, RetryPeriod, Rules};
use super::load::{Load, LoadConfig};
use super::prober::{Prober, Step};
use crate::circumstances;
use crate::clients::operations::{Operations, ProbedKey};
use crate::cluster::Cluster;
use crate::config::Config;
use crate::context::{Context, Effect};
use crate::messaging::Directory;
use crate::violations::ViolationKind;

/// In a simulation, the timeout of the phase is at least this many times the mean link latency. If
/// the network is slow compared to its election timeout, a consensus protocol elects a leader only
/// by luck, but does so eventually.
const LINK_LATENCIES: u32 = 1000;
/// The time by which the phase is extended for a member that is still exiting and restarting.
const EXTENSION: Duration = Duration::from_secs(5);

/// The record of a run's progress phase, or of a round of its majority phase.
#[derive(Clone, Debug)]
pub struct ProgressRecord {
    /// The start of the phase.
    pub start: Time,
    /// The time at which the phase gave up, or else its start.
    pub end: Time,
    /// The indices of the nodes through which the probes were tried.
    pub nodes: Vec<usize>,
    /// The time without any success after which the phase fails, unless a slow network or a clock
    /// step extends it.
    pub base_timeout: Duration,
    /// The index in the history of the first of `operations`.
    pub first_operation: usize,
    /// The index in the history from which no attempt at the `stalled` probes has succeeded.
    pub first_stalled: usize,
    /// The operations of the phase, in order. A majority phase has them only if it gave up.
    pub operations: Vec<Operation>,
    /// Some probes that failed to the end. Empty if the phase succeeded or was cut short.
    pub stalled: Vec<Probe>,
    /// All probes of the failed trial that had not succeeded: those in `stalled`, and also those
    /// that were not tried to the end.
    pub unfinished: Vec<Probe>,
    /// The evidence of a hang, if no attempt at the `stalled` probes got any reply.
    pub hang: Option<Hang>,
    /// The first member that was found to have stopped answering a kind of request.
    pub stuck_member: Option<StuckMember>,
    /// The violations that the operations revealed, if they are not part of the run's history. See
    /// [`progress::split_off_probes`].
    pub revealed: Vec<Anomaly>,
}

/// The settings of the progress phase.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProgressConfig {
    conditions: Conditions,
    /// See [`ProgressRecord::base_timeout`].
    base_timeout: Duration,
    max_timeout: Duration,
    recovery_timeout: Duration,
    /// The mean latency between nodes.
    latency: Duration,
    load: LoadConfig,
}

impl ProgressConfig {
    pub(crate) fn new(config: &Config) -> ProgressConfig {
        ProgressConfig {
            conditions: Conditions {
                is_simulated: config.simulated,
                has_lossy_network: circumstances::has_lossy_network(config),
            },
            base_timeout: config.progress_timeout(),
            max_timeout: config.options.max_progress_wait,
            recovery_timeout: config.recovery.timeout,
            latency: config.network.mean_latency(),
            load: LoadConfig::new(config),
        }
    }

    pub(crate) fn recovery_timeout(&self) -> Duration {
        self.recovery_timeout
    }

    /// Returns the prober of a trial that starts at `now`.
    fn prober(&self, now: Time, trial: &Trial, shared_deadline: Time, cluster: &Cluster) -> Prober {
        let patience = trial.goal.rules(self.conditions).patience;
        let timeout = match patience.timeout {
            RetryPeriod::Zero => Duration::ZERO,
            RetryPeriod::Own => self.timeout(cluster),
            RetryPeriod::Shared => shared_deadline.since(now),
            RetryPeriod::Exactly(period) => period,
        };
        let Trial { probes, nodes, .. } = trial.clone();
        Prober::new(now, probes, nodes, timeout, patience.persistence)
    }

    /// Returns the time without any success after which the phase fails.
    fn timeout(&self, cluster: &Cluster) -> Duration {
        if !self.conditions.is_simulated {
            return self.base_timeout;
        }

        let slow_network = self.latency.saturating_mul(LINK_LATENCIES);
        let timeout = self.base_timeout.max(catch_up(cluster)).max(slow_network);
        timeout.min(self.max_timeout)
    }
}

/// Returns how long a node may stall after a fault has set its clock back, while it waits for the
/// clock to reach its earlier value again.
fn catch_up(cluster: &Cluster) -> Duration {
    cluster.nemesis.largest_clock_step().saturating_mul(2)
}

/// The point in a run at which a [`ProgressPhase`] takes place.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    /// A round of the majority phase, which does not test individual members.
    Round,
    /// The pause between two rounds. A failure ends the majority phase, but is not reported.
    BetweenRounds,
    /// The end of the run.
    End,
}

/// The state of the progress phase, or of a part of the majority phase.
pub(crate) struct ProgressPhase {
    config: ProgressConfig,
    occasion: Occasion,
    record: ProgressRecord,
    trial: Trial,
    /// The index in the history of the first operation of `trial`.
    first_attempt: usize,
    prober: Prober,
    /// The trials after the current one, as far as they are known.
    agenda: VecDeque<Trial>,
    /// The end of [`RetryPeriod::Shared`]. It is set when the cluster works.
    shared_deadline: Time,
    has_failed_member: bool,
    /// `true` once the trials of [`Goal::MemberAnswers`] have been added to the agenda.
    has_answer_trials: bool,
    /// The key of the latest attempt of the trial.
    last_key: ProbedKey,
    /// The client slot of each node.
    slots: Vec<usize>,
    status: Status,
}

enum Status {
    /// The next attempt is due at this time.
    Waiting(Time),
    /// The operation with this index is in flight.
    Probing(usize),
    /// The prober has given up on the `stalled` probes.
    UnderLoad {
        load: Box<Load>,
        stalled: Vec<Probe>,
    },
}

/// What follows once an attempt has been evaluated.
enum Next {
    /// The current trial goes on.
    SameTrial,
    NewTrial,
    EndOfPhase,
}

impl ProgressPhase {
    /// Starts the progress phase, or returns `None` if it could not change the verdict.
    pub(crate) fn start(
        now: Time,
        config: ProgressConfig,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        let mut nodes: Vec<usize> = cluster.fleet.up_nodes().collect();

        // A node is silent if it left its last request unanswered. Skip the phase in a live run if
        // the history already proves that all nodes have hung, because more timeouts would only
        // keep the user waiting.
        let is_silent = liveness::suspects(operations.history());
        if !config.conditions.is_simulated
            && nodes.iter().all(|&node| is_silent[node])
            && !liveness::is_inconclusive(operations.history())
        {
            return None;
        }

        // Silent nodes are tried last, because they may time out again.
        nodes.sort_by_key(|&node| is_silent[node]);

        let main = Trial {
            goal: Goal::ClusterWorks,
            probes: progress::required_probes(operations.workload(), operations.history()),
            nodes,
        };
        let surveys = agenda::joiner_read_trials(&main, &is_silent, cluster);
        ProgressPhase::new(now, config, surveys, main, operations, cluster, cx)
    }

    /// Like [`ProgressPhase::start`], for the pause between two rounds of the majority phase.
    pub(crate) fn start_between_rounds(
        start: Time,
        config: ProgressConfig,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        let mut phase = ProgressPhase::start(start, config, operations, cluster, cx)?;
        phase.occasion = Occasion::BetweenRounds;
        Some(phase)
    }

    /// Schedules a round of the majority phase for `start`, or returns `None` if it could not change
    /// the verdict.
    pub(crate) fn start_on_majority(
        start: Time,
        config: ProgressConfig,
        majority: Vec<usize>,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        // Also try the operations that have never worked so far. If such an operation fails in this
        // round but works once all faults have ended, the cluster does support it, and the failure
        // counts against the round.
        let workload = operations.workload();
        let mut probes = progress::required_probes(workload, operations.history());
        for probe in workload.probes(operations.history()) {
            if probe.key().is_none() && !probes.contains(&probe) {
                probes.push(probe);
            }
        }

        let main = Trial {
            goal: Goal::ClusterWorks,
            probes,
            nodes: majority,
        };
        let mut phase =
            ProgressPhase::new(start, config, Vec::new(), main, operations, cluster, cx)?;
        phase.occasion = Occasion::Round;
        Some(phase)
    }

    fn new(
        now: Time,
        config: ProgressConfig,
        surveys: Vec<Trial>,
        main: Trial,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Option<ProgressPhase> {
        // A crash already makes the run invalid.
        if main.probes.is_empty() || main.nodes.is_empty() || cluster.fleet.any_crashed() {
            return None;
        }

        let nodes = main.nodes.clone();
        let mut agenda = VecDeque::from(surveys);
        agenda.push_back(main);
        let trial = agenda.pop_front()?;

        let first_operation = operations.history().operations.len();
        Some(ProgressPhase {
            config,
            occasion: Occasion::End,
            record: ProgressRecord {
                start: now,
                end: now,
                nodes,
                base_timeout: config.base_timeout,
                first_operation,
                first_stalled: first_operation,
                operations: Vec::new(),
                stalled: Vec::new(),
                unfinished: Vec::new(),
                hang: None,
                stuck_member: None,
                revealed: Vec::new(),
            },
            prober: config.prober(now, &trial, now, cluster),
            trial,
            first_attempt: first_operation,
            agenda,
            shared_deadline: now,
            has_failed_member: false,
            has_answer_trials: false,
            last_key: ProbedKey::Usual,
            slots: operations.add_clients(cx),
            status: Status::Waiting(now),
        })
    }

    /// Returns `true` if the phase has given up on a member, or on an operation that has worked at
    /// some other time.
    pub(crate) fn has_failed(&self, operations: &Operations) -> bool {
        let has_worked =
            |probe| progress::has_worked(probe, operations.workload(), operations.history());
        self.has_failed_member || self.record.stalled.iter().any(has_worked)
    }

    /// Returns the nodes that were found to have stopped answering a kind of request.
    pub(crate) fn stuck_nodes(&self) -> Vec<usize> {
        match (&self.record.stuck_member, &self.record.hang) {
            (Some(stuck), _) => vec![stuck.node],
            (None, Some(hang)) => hang.nodes.clone(),
            (None, None) => Vec::new(),
        }
    }

    /// Describes what the phase is waiting for, if that can take long, such as `n1 to reply`.
    pub(crate) fn describe_wait(&self, directory: &Directory) -> Option<String> {
        // The trials that cannot fail the run are brief.
        let rules = self.rules();
        if rules.on_give_up == OnGiveUp::Continue {
            return None;
        }

        let node = directory.node_name(self.prober.node());
        let operation = self.prober.probe().description;
        Some(match rules.demand {
            Demand::SuccessOnAnyNode => format!("{operation} to succeed"),
            Demand::SuccessOnThisNode => format!("{node} to serve {operation}"),
            Demand::TimelyReply => format!("{node} to reply"),
            Demand::EventualReply => format!("{node} to answer {operation}"),
        })
    }

    /// Returns the rules of the current trial.
    fn rules(&self) -> Rules {
        self.trial.goal.rules(self.config.conditions)
    }

    /// Returns the node of a trial that is about one member.
    fn member(&self) -> usize {
        self.trial.nodes[0]
    }

    /// Returns the time of the next attempt, or [`Time::MAX`] while the phase waits for a reply.
    pub(crate) fn next_deadline(&self) -> Time {
        match &self.status {
            Status::Waiting(time) => *time,
            Status::UnderLoad { load, .. } => load.next_deadline(),
            Status::Probing(_) => Time::MAX,
        }
    }

    /// Makes the attempt that is due.
    pub(crate) fn on_deadline(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        if let Status::UnderLoad { load, .. } = &mut self.status {
            load.on_deadline(now, operations, cluster, cx);
            return;
        }

        let node = self.prober.node();
        let probe = self.prober.probe();

        // A member that ignores requests may be blocked on a single key, so every second attempt
        // uses a new key, if the workload has keys. A trial without retries keeps to the usual key.
        let rules = self.rules();
        let is_ignoring = rules.demand == Demand::EventualReply
            && rules.patience.timeout != RetryPeriod::Zero
            && !operations.answers().recent(&probe, node).ignored.is_empty();
        self.last_key = match self.last_key {
            ProbedKey::Usual if is_ignoring => ProbedKey::Other,
            _ => ProbedKey::Usual,
        };

        let op = operations.invoke_probe(
            now,
            self.slots[node],
            probe.kind,
            self.last_key,
            cluster,
            cx,
        );
        self.status = Status::Probing(op);
    }

    /// Evaluates the attempts that have completed. Returns `true` if the phase is over.
    pub(crate) fn advance(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> bool {
        let Some(step) = self.next_step(now, operations, cluster) else {
            return false;
        };
        // A crash already makes the run invalid, and may explain any lack of progress.
        if cluster.fleet.any_crashed() {
            return true;
        }

        let hung = self.hung_nodes(now, &step, operations, cluster, cx);
        let next = match self.on_hang(&hung, operations) {
            Some(next) => next,
            None => match step {
                Step::AttemptAt(time) => self.retry_at(time, cluster, cx),
                Step::Done => self.on_success(now, operations, cluster),
                Step::GiveUp(stalled) => self.on_give_up(now, stalled, operations, cluster, cx),
            },
        };
        match next {
            Next::SameTrial => false,
            Next::NewTrial => self.start_next_trial(now, operations, cluster, cx),
            Next::EndOfPhase => true,
        }
    }

    /// Applies the trial's rule for the `hung` nodes. Returns `None` if they change nothing.
    fn on_hang(&mut self, hung: &[usize], operations: &mut Operations) -> Option<Next> {
        match self.rules().on_hang {
            OnHang::EndPhase if !hung.is_empty() => {
                for &node in hung {
                    operations.mark_absent(node);
                }
                Some(Next::EndOfPhase)
            }
            OnHang::SkipMember if hung.contains(&self.member()) => {
                self.skip_silent_member(operations);
                Some(Next::NewTrial)
            }
            OnHang::KeepTrying | OnHang::EndPhase | OnHang::SkipMember => None,
        }
    }

    /// Schedules the next attempt of the trial.
    fn retry_at(&mut self, time: Time, cluster: &Cluster, cx: &mut Context) -> Next {
        let period = self.rules().patience.timeout;
        cx.was_shortened |= matches!(period, RetryPeriod::Own | RetryPeriod::Shared)
            && time >= self.prober.deadline()
            && self.config.timeout(cluster) == self.config.max_timeout;
        self.status = Status::Waiting(time);
        Next::SameTrial
    }

    /// Applies the rule for a trial that has succeeded.
    fn on_success(&mut self, now: Time, operations: &Operations, cluster: &Cluster) -> Next {
        if self.rules().on_success == OnSuccess::AskMembers && self.occasion != Occasion::Round {
            let first = self.record.first_operation;
            self.agenda =
                agenda::member_trials(now, &self.trial, first, operations, cluster).into();
            if self.occasion == Occasion::End {
                self.agenda.extend(agenda::latest_write_trials(
                    &self.trial,
                    operations,
                    cluster,
                ));
            }
            self.shared_deadline = now + self.config.timeout(cluster);
        }
        Next::NewTrial
    }

    /// Applies the rule for a trial that has given up on the `stalled` probes, unless it has yet to
    /// try them under load.
    fn on_give_up(
        &mut self,
        now: Time,
        stalled: Vec<Probe>,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Next {
        let rules = self.rules();
        if rules.patience.tries_load && !matches!(self.status, Status::UnderLoad { .. }) {
            let load = Box::new(self.start_load(now, operations, cx));
            self.status = Status::UnderLoad { load, stalled };
            return Next::SameTrial;
        }

        match rules.on_give_up {
            OnGiveUp::Continue => Next::NewTrial,
            OnGiveUp::ReportStall => self.report_stall(now, stalled, operations, cluster, cx),
            OnGiveUp::ReportSilence => self.report_silence(now, operations, cluster, cx),
            OnGiveUp::ReportNotServing => {
                self.report_not_serving(now, stalled[0], operations, cluster, cx)
            }
            OnGiveUp::AskOthers => self.ask_others(now, stalled[0], operations, cluster, cx),
            OnGiveUp::ReportStuck => self.report_stuck(now, stalled[0], operations, cluster, cx),
        }
    }

    /// Starts the next trial of the agenda. Returns `true` if there is none, which ends the phase.
    fn start_next_trial(
        &mut self,
        now: Time,
        operations: &Operations,
        cluster: &Cluster,
        cx: &Context,
    ) -> bool {
        // Plan the `MemberAnswers` trials only when all other trials are over. Any of those may
        // show that a member answers, which makes its `MemberAnswers` trial unnecessary.
        if self.agenda.is_empty() && self.occasion == Occasion::End && !self.has_answer_trials {
            self.has_answer_trials = true;
            let unresponsive =
                operations.unresponsive_nodes(now, self.config.recovery_timeout, cluster, cx);
            let members = &self.record.nodes;
            self.agenda =
                agenda::answer_trials(now, members, &unresponsive, operations, cluster).into();
        }

        let Some(trial) = self.agenda.pop_front() else {
            return true;
        };
        self.prober = self
            .config
            .prober(now, &trial, self.shared_deadline, cluster);
        self.trial = trial;
        self.last_key = ProbedKey::Usual;
        self.first_attempt = operations.history().operations.len();
        self.status = Status::Waiting(now);
        false
    }

    /// Returns the nodes that have hung, if the attempts before `step` have failed through every node
    /// of the trial.
    fn hung_nodes(
        &self,
        now: Time,
        step: &Step,
        operations: &Operations,
        cluster: &Cluster,
        cx: &Context,
    ) -> Vec<usize> {
        // Give up early only if the workload checks a final state, because no later reply makes up
        // for a missed final read. In other workloads, a node that has merely been blocked for a
        // long time can still make the run valid, so it gets the whole wait.
        if operations.workload().properties().final_state.is_none() {
            return Vec::new();
        }

        let has_failed = matches!(step, Step::GiveUp(_)) || self.prober.has_just_failed_sweep();
        let has_caught_up = now.since(self.record.start) >= catch_up(cluster);
        if self.occasion == Occasion::End && has_failed && has_caught_up {
            operations.hung_nodes(now, cluster, cx)
        } else {
            Vec::new()
        }
    }

    /// Returns the next step once the current attempt or the load is over.
    fn next_step(&mut self, now: Time, operations: &Operations, cluster: &Cluster) -> Option<Step> {
        let demand = self.rules().demand;
        let has_passed =
            |op, probe: &Probe| is_met(demand, op, probe, self.first_attempt, operations, cluster);
        match &mut self.status {
            Status::Waiting(_) => None,
            Status::Probing(op) => {
                let attempt = &operations.history().operations[*op];
                if attempt.completed.is_none() {
                    None
                } else if has_passed(*op, &self.prober.probe()) {
                    Some(self.prober.on_success(now))
                } else {
                    Some(self.prober.on_failure(now))
                }
            }
            Status::UnderLoad { load, stalled } => {
                if !load.advance(now, operations, has_passed) {
                    None
                } else if load.pending() == self.prober.pending() {
                    Some(Step::GiveUp(std::mem::take(stalled)))
                } else {
                    // Some probes have succeeded under load. Retry the others one at a time,
                    // because they may have failed only through contention with concurrent
                    // requests.
                    Some(self.prober.continue_with(now, load.pending()))
                }
            }
        }
    }

    fn start_load(&self, now: Time, operations: &mut Operations, cx: &mut Context) -> Load {
        let mut probes = self.trial.probes.iter().copied();
        let write = probes.find(|probe| probe.kind == ProbeKind::Write);
        let pending = self.prober.pending();
        let nodes = &self.trial.nodes;
        Load::start(now, self.config.load, pending, write, nodes, operations, cx)
    }

    /// Records that the `stalled` probes have failed through every node of the trial.
    fn report_stall(
        &mut self,
        now: Time,
        stalled: Vec<Probe>,
        operations: &Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Next {
        let history = operations.history();
        self.record.end = now;
        self.record.hang = operations
            .answers()
            .hang(&stalled, self.record.first_stalled);
        self.record.stalled = stalled;
        self.record.unfinished = self.prober.pending();
        self.record.operations = history.operations[self.record.first_operation..].to_vec();
        circumstances::record_node_states(now, history, &cluster.fleet, cx);
        Next::EndOfPhase
    }

    /// Records that the member of the current trial does not reply.
    fn report_silence(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Next {
        // Repeat the trial for a member that is still exiting and restarting. This cannot go on
        // forever, because a node that keeps exiting eventually counts as crashed.
        if !cluster.fleet.is_stable(self.member()) {
            self.shared_deadline = now + EXTENSION;
            self.agenda.push_front(self.trial.clone());
        } else if self.fail_member(cluster, cx) {
            self.skip_silent_member(operations);
        }
        Next::NewTrial
    }

    /// Records that the member of the current trial has failed every attempt at `probe`.
    fn report_not_serving(
        &mut self,
        now: Time,
        probe: Probe,
        operations: &Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Next {
        if !self.fail_member(cluster, cx) {
            return Next::NewTrial;
        }

        let node = self.member();
        let mut attempts = Vec::from_iter(&operations.history().operations[self.first_attempt..]);
        attempts.retain(|attempt| probe.is_like(attempt, operations.workload()));
        let start = Time(attempts[0].invoked);
        let name = cx.directory.node_name(node);
        cx.violations
            .record(ViolationKind::NotServing, node, start, || {
                format!(
                    "{name} failed all {} at {} from {start} to {now}, although the cluster had \
                 recovered, and all members had served such operations before the first fault; \
                 the last error was {}",
                    counted(attempts.len() as u64, "attempt", "attempts"),
                    probe.description,
                    liveness::describe_error(attempts[attempts.len() - 1]),
                )
            });
        Next::NewTrial
    }

    /// Schedules the trials that confirm that the member of the current trial ignores `probe`.
    fn ask_others(
        &mut self,
        now: Time,
        probe: Probe,
        operations: &Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Next {
        if self.write_off_if_damaged(cluster, cx) {
            return Next::NewTrial;
        }

        // The attempts prove nothing if the network has lost them, or if the member was down.
        let node = self.member();
        let last_fault = cluster.nemesis.last_active(now);
        if operations.answers().is_stuck(&probe, node, last_fault) {
            self.record.first_stalled = self.first_attempt;
            let trials = agenda::confirmation(probe, node, &self.record.nodes, operations);
            for trial in trials.into_iter().rev() {
                self.agenda.push_front(trial);
            }
        }
        Next::NewTrial
    }

    /// Records that the member of the current trial has stopped answering `probe`, if the evidence
    /// suffices.
    fn report_stuck(
        &mut self,
        now: Time,
        probe: Probe,
        operations: &Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) -> Next {
        let node = self.member();
        let last_fault = cluster.nemesis.last_active(now);
        let Some(stuck) = operations.answers().evidence(probe, node, last_fault) else {
            return Next::NewTrial;
        };

        if cluster.fleet.has_adapter(node) {
            circumstances::note_silent_adapter(now..=now, node, cx);
        } else {
            cx.violations.withdraw(ViolationKind::NotServing, node);
        }
        self.record.stuck_member = Some(stuck);

        // End the phase at the first stuck member, because confirming that another member is stuck
        // would take just as long again.
        Next::EndOfPhase
    }

    /// Notes that the member of the current trial has failed it. Returns `true` if that is to be
    /// reported.
    fn fail_member(&mut self, cluster: &Cluster, cx: &mut Context) -> bool {
        if self.write_off_if_damaged(cluster, cx) {
            return false;
        }
        self.has_failed_member = true;

        // The progress phase will ask again, and report what it finds.
        if self.occasion == Occasion::BetweenRounds {
            self.agenda.clear();
            return false;
        }
        true
    }

    /// Writes off the member of the current trial if a fault has damaged its files, which entitles
    /// it to fail. The member then counts as down for good. Returns `true` if it was written off.
    fn write_off_if_damaged(&mut self, cluster: &Cluster, cx: &mut Context) -> bool {
        let node = self.member();
        if !cluster.fleet.is_damaged(node) {
            return false;
        }

        // Also drop all `MemberAnswers` trials, because the other members may need this one in
        // order to answer.
        self.agenda
            .retain(|trial| trial.nodes != [node] && trial.goal != Goal::MemberAnswers);
        self.has_answer_trials = true;
        cx.emit(Effect::WriteOff { node });
        true
    }

    /// Records that the member of the current trial does not reply, and asks nothing more of it.
    fn skip_silent_member(&mut self, operations: &mut Operations) {
        let node = self.member();
        self.agenda.retain(|trial| trial.nodes != [node]);
        operations.mark_absent(node);
    }

    /// Completes the record of the phase. Removes the phase's operations from `history` if the
    /// workload must be checked without them.
    pub(crate) fn into_record(
        self,
        workload: &dyn Workload,
        history: &mut History,
    ) -> ProgressRecord {
        let mut record = self.record;
        if self.occasion == Occasion::Round {
            record
                .stalled
                .retain(|probe| progress::has_worked(probe, workload, history));
        } else {
            record.operations = history.operations[record.first_operation..].to_vec();
            record.revealed = progress::split_off_probes(workload, history);
        }
        record
    }
}

/// Returns `true` if the attempt at `probe` with the index `op` meets `demand`. `first_attempt` is the
/// index of the first attempt of its trial.
fn is_met(
    demand: Demand,
    op: usize,
    probe: &Probe,
    first_attempt: usize,
    operations: &Operations,
    cluster: &Cluster,
) -> bool {
    let history = &operations.history().operations;
    let attempt = &history[op];
    match demand {
        Demand::SuccessOnAnyNode | Demand::SuccessOnThisNode => {
            probe.is_served_by(attempt, operations.workload())
        }
        // Also require that the node stays up. If its server runs behind an adapter process, the
        // adapter replies even when the request has made the server exit.
        Demand::TimelyReply => {
            agenda::has_reply(attempt, operations) && cluster.fleet.is_stable(attempt.node)
        }
        Demand::EventualReply => {
            let start = Time(history[first_attempt].invoked);
            let answers = operations.answers();
            answers.is_working(op, probe, start) || answers.cannot_be_sent(probe, first_attempt)
        }
    }
}
