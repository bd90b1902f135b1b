//! Draws the requests of an operator, and the spares that they need.
//!
//! Some runs begin by replacing members in good order, because a stale configuration is harmless
//! until it is two changes old. Other requests come in bursts, so that they overlap. Some bursts go
//! to a node that has just been cut off with a minority, which must not turn itself into a
//! majority. The operator has its own random stream, so it changes nothing about the runs of nodes
//! that list no actions.

use std::ops::{Range, RangeInclusive};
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
/// The part of the run by which the bursts have ended.
const END_FRACTION: f64 = 0.85;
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
        let has_spares = faults.is_empty() && self.spares > 0;

        // Partitions that overlap, or that last until the time limit, would leave runs undecided.
        let end = run.time_limit * END_FRACTION;
        let mut at = run.time_limit * self.rng.random_range(earliest..0.5);
        for _ in 0..self.rng.random_range(BURSTS) {
            let length =
                run.profile.time_scale.as_secs_f64() * log_uniform(&mut self.rng, 2.0, 10.0);
            faults.extend(self.draw_burst(at..end.min(at + length), has_spares, run));

            at += length * self.rng.random_range(1.0..2.0);
            if at >= end {
                break;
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
            let Some(request) = listed(change, run) else {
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

    /// Draws requests in quick succession, which may follow a partition that lasts for the `period`.
    fn draw_burst(
        &mut self,
        period: Range<f64>,
        has_spares: bool,
        run: &Setting,
    ) -> Vec<FaultTable> {
        let start = round_time(period.start);
        let mut faults = Vec::new();

        // Without targets, the operator looks for a member that accepts the request.
        let mut request = FaultTable::new(FaultKind::Operator, start, Selection::AllLinks);
        if self.may_partition && self.rng.random_bool(PARTITION_CHANCE) {
            // A minority can become a majority by adding the spares on its side, or by removing others.
            let (founders, spares) = run.nodes.split_at(run.nodes.len() - self.spares);
            let mut side = vec!["busiest".to_owned()];
            let change = if has_spares {
                side.extend_from_slice(spares);
                Change::Add
            } else {
                side.push(pick(&mut self.rng, founders));
                Change::Remove
            };

            let duration = round_time((period.end - period.start).max(0.001));
            faults.push(FaultTable {
                duration: Some(HumanDuration(duration).into()),
                ..FaultTable::new(FaultKind::Partition, start, Selection::targets(side))
            });

            request = FaultTable::new(FaultKind::Operator, start, Selection::targets(["busiest"]));
            if self.rng.random_bool(0.6) {
                request.request = listed(change, run).cloned();
            }
        }

        let mut at = period.start;
        for _ in 0..self.rng.random_range(REQUESTS_PER_BURST) {
            request.at = Some(HumanDuration(round_time(at)).into());
            faults.push(request.clone());
            at = period
                .end
                .min(at + run.scale * log_uniform(&mut self.rng, 0.01, 1.0));
        }
        faults
    }
}

/// Returns the request for `change`, if the nodes list it.
fn listed<'a>(change: Change, run: &Setting<'a>) -> Option<&'a Request> {
    run.profile
        .actions
        .iter()
        .find(|action| action.change() == Some(change))
}
