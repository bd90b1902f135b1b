//! Draws the requests of an operator, and the spares that they need.
//!
//! Some runs begin by replacing members in good order, because a stale configuration is harmless
//! until it is two changes old. Other requests come in bursts, so that they overlap. Some bursts go
//! to a node that has just been cut off with a minority, which must not turn itself into a
//! majority. The operator has its own random stream, so it changes nothing about the runs of nodes
//! that list no actions.

use std::ops::RangeInclusive;
use std::time::Duration;

use rand::RngExt as _;
use swelkie_faults::format::{FaultTable, Selection};
use swelkie_faults::{Change, FaultKind, Request};
use swelkie_protocol::units::HumanDuration;
use swelkie_protocol::{Rng, Seed};

use super::random::{log_uniform, pick, round_time};
use super::schedule::Setting;
use super::{LARGE_CLUSTER, SMALL_CLUSTER, Stage, Swarm};

/// The probability that a run has an operator.
const CHANCE: f64 = 0.6;
/// The probability that a burst begins with a partition.
const PARTITION_CHANCE: f64 = 0.5;
/// The probability that the operator's faults have the run to themselves. Other faults often leave
/// nobody to accept a request.
const ALONE_CHANCE: f64 = 0.4;
const BURSTS: RangeInclusive<usize> = 1..=5;
const REQUESTS_PER_BURST: RangeInclusive<usize> = 1..=3;

/// The operator of one run.
pub(super) struct Operator {
    rng: Rng,
    /// The number of the run's nodes that are spares.
    pub spares: usize,
    /// `true` if the run has no other faults.
    pub is_alone: bool,
    may_partition: bool,
}

impl Swarm<'_> {
    /// Draws whether the run with `seed` has an operator, and adds the `nodes` that it needs.
    pub(super) fn draw_operator(
        self,
        stage: Stage,
        seed: u64,
        nodes: &mut Vec<String>,
    ) -> Option<Operator> {
        let mut rng = Seed(seed).fork("operator");
        let actions = &self.profile.actions;
        let is_allowed = self
            .given
            .nemesis
            .as_ref()
            .is_none_or(|named| named.contains(&FaultKind::Operator));
        if stage != Stage::Swarm || actions.is_empty() || !is_allowed || !rng.random_bool(CHANCE) {
            return None;
        }

        let changes: Vec<Change> = actions.iter().filter_map(Request::change).collect();
        let mut spares = self.given.spares.unwrap_or(0);
        if spares == 0 && !changes.is_empty() && !self.may_name_nodes() {
            *nodes = self.nodes(LARGE_CLUSTER);
            if changes.contains(&Change::Add) {
                let most = nodes
                    .len()
                    .saturating_sub(SMALL_CLUSTER)
                    .max((nodes.len() - 1) / 2);
                spares = pick(&mut rng, &[most, most, most.div_ceil(2)]);
            }
        }

        let may_partition = self.profile.has_peer_traffic
            && self
                .available_kinds(nodes.len())
                .contains(&FaultKind::Partition);
        Some(Operator {
            is_alone: rng.random_bool(ALONE_CHANCE),
            rng,
            spares,
            may_partition,
        })
    }
}

impl Operator {
    pub(super) fn draw_faults(mut self, run: &Setting) -> Vec<FaultTable> {
        let mut faults = self.draw_orderly_changes(run);
        let earliest = if faults.is_empty() { 0.05 } else { 0.4 };
        let spares = if faults.is_empty() { self.spares } else { 0 };
        for _ in 0..self.rng.random_range(BURSTS) {
            let mut at = run.time_limit * self.rng.random_range(earliest..0.8);

            // Without targets, the operator looks for a member that accepts the request.
            let mut targets = Selection::AllLinks;
            if self.may_partition && self.rng.random_bool(PARTITION_CHANCE) {
                faults.push(self.draw_partition(at, spares, run));
                targets = Selection::targets(["busiest"]);
            }

            for _ in 0..self.rng.random_range(REQUESTS_PER_BURST) {
                faults.push(FaultTable::new(
                    FaultKind::Operator,
                    round_time(at),
                    targets.clone(),
                ));
                at += run.scale * log_uniform(&mut self.rng, 0.01, 1.0);
                if round_time(at) >= round_time(run.time_limit) {
                    break;
                }
            }
        }

        for fault in &mut faults {
            fault.optional = Some(true);
        }
        faults
    }

    /// Draws either nothing, or a sequence that adds every spare and may then remove as many members.
    fn draw_orderly_changes(&mut self, run: &Setting) -> Vec<FaultTable> {
        let changes: &[Change] = pick(
            &mut self.rng,
            &[&[][..], &[], &[Change::Add], &[Change::Add, Change::Remove]],
        );
        let start = run.profile.startup_time + 2 * run.profile.time_scale;
        let start = start.min(round_time(run.time_limit * 0.3));

        let mut faults: Vec<FaultTable> = Vec::new();
        for &change in changes {
            let Some(request) = run
                .profile
                .actions
                .iter()
                .find(|action| action.change() == Some(change))
            else {
                continue;
            };
            for number in 1..=self.spares {
                let after = faults.last().and_then(|fault| fault.name.clone());
                let at = if after.is_some() {
                    Duration::ZERO
                } else {
                    start
                };
                faults.push(FaultTable {
                    name: Some(format!("{request}-{number}").into()),
                    after,
                    request: Some(request.clone()),
                    ..FaultTable::new(FaultKind::Operator, at, Selection::AllLinks)
                });
            }
        }
        faults
    }

    /// Cuts off the busiest node, together with the remaining `spares` or with one initial member.
    fn draw_partition(&mut self, at: f64, spares: usize, run: &Setting) -> FaultTable {
        let (founders, others) = run.nodes.split_at(run.nodes.len() - self.spares);
        let mut side = vec!["busiest".to_owned()];
        if spares > 0 && self.rng.random_bool(0.7) {
            side.extend_from_slice(others);
        } else {
            side.push(pick(&mut self.rng, founders));
        }

        let duration = run.profile.time_scale.as_secs_f64() * log_uniform(&mut self.rng, 2.0, 10.0);
        FaultTable {
            duration: Some(HumanDuration(round_time(duration)).into()),
            ..FaultTable::new(
                FaultKind::Partition,
                round_time(at),
                Selection::targets(side),
            )
        }
    }
}
