//! Draws the requests of an operator, and the spares that they need.
//!
//! Requests come in bursts, so that they overlap. Some bursts go to a node that has just been cut off
//! with a minority, which must not turn itself into a majority. The operator has its own random
//! stream, so it changes nothing about the runs of nodes that list no actions.

use std::ops::RangeInclusive;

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
const PARTITION_CHANCE: f64 = 0.35;
const BURSTS: RangeInclusive<usize> = 1..=5;
const REQUESTS_PER_BURST: RangeInclusive<usize> = 1..=3;

/// The operator of one run.
pub(super) struct Operator {
    rng: Rng,
    /// The number of the run's nodes that are spares.
    pub spares: usize,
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
            rng,
            spares,
            may_partition,
        })
    }
}

impl Operator {
    pub(super) fn draw_faults(mut self, run: &Setting) -> Vec<FaultTable> {
        let mut faults = Vec::new();
        for _ in 0..self.rng.random_range(BURSTS) {
            let mut at = run.time_limit * self.rng.random_range(0.05..0.8);

            // Without targets, the operator looks for a member that accepts the request.
            let mut targets = Selection::AllLinks;
            if self.may_partition && self.rng.random_bool(PARTITION_CHANCE) {
                faults.push(self.draw_partition(at, run));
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

    /// Cuts off the busiest node, together with the spares or with one other node.
    fn draw_partition(&mut self, at: f64, run: &Setting) -> FaultTable {
        let mut side = vec!["busiest".to_owned()];
        if self.spares > 0 && self.rng.random_bool(0.7) {
            side.extend_from_slice(&run.nodes[run.nodes.len() - self.spares..]);
        } else {
            side.push(pick(&mut self.rng, run.nodes));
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
