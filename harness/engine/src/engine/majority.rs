//! The majority phase, which checks that the cluster keeps working while a minority of its members
//! is *impaired* by a fault. It starts at the time limit, and covers each member that the cluster's
//! [`Quorum`](crate::Quorum) can spare.
//!
//! ```text
//!   Settling ─► Impairing ─► Probing ─ last round, or a stall ─► final heal
//!                   ▲           │ otherwise
//!              Recovering ◄─ Healing
//! ```
//!
//! The phase has several rounds, each with a different minority, because a single random minority
//! would usually miss a node that is always the primary. A round starts only when the previous
//! minority is back, so that two minorities are never impaired at once.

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
    /// The reason why the remaining rounds were left out. `None` if all rounds ran, or if the phase
    /// ended because a round failed.
    pub obstacle: Option<MajorityObstacle>,
}

/// The attempt to make progress without one minority.
#[derive(Clone, Debug)]
pub struct MajorityRound {
    /// The indices of the impaired nodes.
    pub minority: Vec<usize>,
    /// The requests that tested whether the other members still work.
    pub progress: ProgressRecord,
}

/// A reason why the majority phase could not impair a minority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MajorityObstacle {
    /// The node with this index may or may not be a member.
    UncertainMember(usize),
    /// Too few members remain for a [quorum](crate::Quorum), because the others are down for good
    /// or have damaged files.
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
    /// The changes of membership that are under way are completing.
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
            // Do not wait for nodes that are restarting, because such a node may need the impaired
            // minority to finish its `init`.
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

        // Wait for the recovery time before probing. A cluster may keep working at first, and break
        // only when its timers detect the fault, so an earlier probe could miss the failure. After
        // a heal, a node that has come back may need just as long to catch up.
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
