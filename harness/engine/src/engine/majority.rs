//! The majority phase: at the time limit, the cluster must work without each member that its
//! [`Quorum`](crate::Quorum) can spare.
//!
//! ```text
//!   Settling ─► Impairing ─► Probing ─ last round, or a stall ─► final heal
//!                   ▲           │ otherwise
//!              Recovering ◄─ Healing
//! ```
//!
//! A single minority would miss a fixed primary in most runs. The phase therefore has rounds, and
//! the next one starts only when the previous minority is back, so that no two minorities add up.

use std::collections::VecDeque;

use swelkie_checkers::History;
use swelkie_protocol::Time;
use swelkie_workloads::Workload;

use crate::clients::{Operations, ProgressConfig, ProgressPhase, ProgressRecord};
use crate::cluster::Cluster;
use crate::context::Context;

/// The record of a run's majority phase.
#[derive(Clone, Debug)]
pub struct MajorityRecord {
    /// The rounds that were completed, in order.
    pub rounds: Vec<MajorityRound>,
    /// The reason why further rounds were left out, unless it is that a round has failed.
    pub obstacle: Option<MajorityObstacle>,
}

/// The attempt to make progress without one minority.
#[derive(Clone, Debug)]
pub struct MajorityRound {
    /// The indices of the impaired nodes.
    pub minority: Vec<usize>,
    /// The probes of the other members.
    pub progress: ProgressRecord,
}

/// A reason why the majority phase could not impair a minority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MajorityObstacle {
    /// The node with this index may or may not be a member.
    UncertainMember(usize),
    /// The members that are neither down for good nor damaged are no [quorum](crate::Quorum).
    NoMajority,
    /// The cluster cannot spare any member.
    TooFewMembers,
    /// The cluster, or one of its members, did not work again after a round.
    NoRecovery,
    /// A node has crashed.
    Crash,
}

/// The state of the majority phase.
pub(super) struct MajorityPhase {
    config: ProgressConfig,
    step: Step,
    /// The minorities of the current round and of the later ones.
    minorities: VecDeque<Vec<usize>>,
    rounds: Vec<(Vec<usize>, ProgressPhase)>,
    obstacle: Option<MajorityObstacle>,
}

enum Step {
    /// The operator is completing its changes of membership.
    Settling,
    /// The fault is about to start, and the operations in flight are completing.
    Impairing,
    /// The majority must serve the probes.
    Probing(ProgressPhase),
    /// The minority is starting again.
    Healing,
    /// All members must show that they work again.
    Recovering(ProgressPhase),
    Over,
}

impl MajorityPhase {
    pub(super) fn new(config: ProgressConfig) -> MajorityPhase {
        MajorityPhase {
            config,
            step: Step::Settling,
            minorities: VecDeque::new(),
            rounds: Vec::new(),
            obstacle: None,
        }
    }

    /// Returns the progress phase that is sending requests, if there is one.
    pub(super) fn active_progress(&mut self) -> Option<&mut ProgressPhase> {
        match &mut self.step {
            Step::Probing(phase) | Step::Recovering(phase) => Some(phase),
            Step::Settling | Step::Impairing | Step::Healing | Step::Over => None,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.step, Step::Over)
    }

    /// Takes the next step if the current one is complete. Returns `true` if it did, after which the
    /// caller must apply the effects, and call this again.
    pub(super) fn advance(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &mut Cluster,
        cx: &mut Context,
    ) -> bool {
        let is_complete = match &mut self.step {
            Step::Settling => cluster.nemesis.settle_membership(now, &cluster.fleet),
            // Restarts are not waited for, because a node may need the minority to finish its `init`.
            Step::Impairing => {
                cluster.nemesis.next_deadline() > now && operations.slots().is_idle()
            }
            Step::Probing(phase) | Step::Recovering(phase) => {
                phase.advance(now, operations, cluster, cx)
            }
            Step::Healing => cluster.fleet.is_settled(),
            Step::Over => false,
        };
        if !is_complete {
            return false;
        }

        let completed = std::mem::replace(&mut self.step, Step::Over);
        match self.step_after(completed, now, operations, cluster, cx) {
            Ok(step) => self.step = step,
            Err(obstacle) => self.obstacle = Some(obstacle),
        }
        true
    }

    /// Starts and returns the step that follows `completed`.
    fn step_after(
        &mut self,
        completed: Step,
        now: Time,
        operations: &mut Operations,
        cluster: &mut Cluster,
        cx: &mut Context,
    ) -> Result<Step, MajorityObstacle> {
        if cluster.fleet.any_crashed() && !matches!(completed, Step::Probing(_)) {
            return Err(MajorityObstacle::Crash);
        }

        // A cluster may stop working only once its timers have detected the fault, and a node that
        // is back may need as long to catch up.
        let start = now + self.config.recovery_timeout();
        match completed {
            Step::Settling => {
                self.minorities = draw_minorities(cluster)?.into();
                Ok(self.impair(now, cluster, cx))
            }
            Step::Impairing => {
                let fleet = &cluster.fleet;
                let majority = (0..fleet.len())
                    .filter(|&node| fleet.has_clients(node) && !self.minorities[0].contains(&node))
                    .collect();
                ProgressPhase::start_on_majority(
                    start,
                    self.config,
                    majority,
                    operations,
                    cluster,
                    cx,
                )
                .map(Step::Probing)
                .ok_or(MajorityObstacle::NoMajority)
            }
            Step::Probing(phase) => {
                let has_failed = phase.has_failed(operations);
                let minority = self.minorities.pop_front().expect("a round has a minority");
                self.rounds.push((minority, phase));
                if has_failed || self.minorities.is_empty() {
                    return Ok(Step::Over);
                }
                cluster.heal(now, cx);
                Ok(Step::Healing)
            }
            Step::Healing => {
                ProgressPhase::start_between_rounds(start, self.config, operations, cluster, cx)
                    .map(Step::Recovering)
                    .ok_or(MajorityObstacle::NoRecovery)
            }
            Step::Recovering(phase) if phase.has_failed(operations) => {
                Err(MajorityObstacle::NoRecovery)
            }
            Step::Recovering(_) => Ok(self.impair(now, cluster, cx)),
            Step::Over => Ok(Step::Over),
        }
    }

    fn impair(&self, now: Time, cluster: &mut Cluster, cx: &Context) -> Step {
        let Cluster { nemesis, fleet, .. } = cluster;
        nemesis.impair_minority(now, self.rounds.len() + 1, &self.minorities[0], fleet, cx);
        Step::Impairing
    }

    pub(super) fn into_record(
        self,
        workload: &dyn Workload,
        history: &mut History,
    ) -> MajorityRecord {
        let rounds = self
            .rounds
            .into_iter()
            .map(|(minority, phase)| MajorityRound {
                minority,
                progress: phase.into_record(workload, history),
            });
        MajorityRecord {
            rounds: rounds.collect(),
            obstacle: self.obstacle,
        }
    }
}

/// Returns the minority of each round. There is at least one.
fn draw_minorities(cluster: &Cluster) -> Result<Vec<Vec<usize>>, MajorityObstacle> {
    let fleet = &cluster.fleet;
    if let Some(node) = fleet.membership().uncertain().next() {
        return Err(MajorityObstacle::UncertainMember(node));
    }
    let reliable = match fleet.quorum().without(&fleet.unreliable_members()) {
        Some(reliable) if !fleet.has_lost_quorum() => reliable,
        _ => return Err(MajorityObstacle::NoMajority),
    };

    let minorities = cluster.nemesis.draw_minorities(&reliable, fleet);
    if minorities.is_empty() {
        return Err(MajorityObstacle::TooFewMembers);
    }
    Ok(minorities)
}
