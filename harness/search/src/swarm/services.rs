//! Draws the faults between nodes and services: lost and late requests and replies.
//!
//! A node whose request to a service times out cannot tell whether the request took effect. These
//! faults have their own random stream, so they change nothing else about a run.

use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, Selection};
use swelkie_network::Latency;
use swelkie_protocol::units::{HumanDuration, Percentage};
use swelkie_protocol::{Rng, Seed};

use super::random::{log_uniform, pick_weighted, round_time};
use super::schedule::Setting;

/// The kinds of fault on the links of services, with relative weights. A `partition` is not among
/// them, because it spares the services in Maelstrom and under `--nemesis`.
const KINDS: [(FaultKind, f64); 3] = [
    (FaultKind::Loss, 2.0),
    (FaultKind::Reorder, 2.0),
    (FaultKind::Hold, 0.5),
];

/// The probability that a run has a fault on the links of services.
const CHANCE: f64 = 0.4;
/// The probability that the fault begins with the run, when the nodes contend for the same keys.
const IMMEDIATE_CHANCE: f64 = 0.6;
/// The part of the run by which the fault has ended. The remaining operations observe the damage.
const END_FRACTION: f64 = 0.75;

/// The share of the messages that are lost or late.
const PERCENT: Range<f64> = 5.0..60.0;
/// The delay of a late message, in time scales. The range is wide because it must exceed the node's
/// timeout, which a profile does not reveal.
const DELAY_SCALES: Range<f64> = 1.0..30.0;
/// The longest delay. A message can still be in flight when the fault ends, and a restarted node
/// must get it within the default `--init-timeout`.
const MAX_DELAY: Duration = Duration::from_secs(8);

/// Draws the fault between nodes and services of the run with `seed`, if the run has one.
///
/// If the user has `named` kinds of fault, the fault has one of those kinds.
pub(super) fn draw_fault(
    seed: u64,
    run: &Setting,
    named: Option<&[FaultKind]>,
) -> Option<FaultTable> {
    let rng = &mut Seed(seed).fork("service-faults");
    let services = Vec::from_iter(run.profile.services.iter().cloned());
    let mut kinds = KINDS.to_vec();
    kinds.retain(|(kind, _)| named.is_none_or(|named| named.contains(kind)));
    if services.is_empty() || kinds.is_empty() || !rng.random_bool(CHANCE) {
        return None;
    }

    let kind = pick_weighted(rng, &kinds);
    let end = run.time_limit * END_FRACTION;
    let start = if rng.random_bool(IMMEDIATE_CHANCE) {
        0.0
    } else {
        end / 2.0 * rng.random::<f64>()
    };
    let duration = round_time(end - start).max(Duration::from_millis(1));

    let mut fault = FaultTable::new(kind, round_time(start), draw_links(services, rng));
    fault.duration = Some(HumanDuration(duration).into());
    fault.optional = Some(true);
    if kind != FaultKind::Hold {
        let percent = log_uniform(rng, PERCENT.start, PERCENT.end).round();
        fault.probability = Some(Percentage(percent / 100.0));
    }
    if kind == FaultKind::Reorder {
        // The node's timeouts do not shrink with the faults of a short run.
        let scale = run.scale.max(run.profile.time_scale.as_secs_f64());
        let delay = scale * log_uniform(rng, DELAY_SCALES.start, DELAY_SCALES.end);
        fault.delay = Some(Latency::constant(round_time(delay).min(MAX_DELAY)));
    }
    Some(fault)
}

/// Selects the replies of `services`, the requests to them, or both.
fn draw_links(services: Vec<String>, rng: &mut Rng) -> Selection {
    let choices = [
        (Selection::directed(services.clone(), "nodes"), 2.0),
        (Selection::directed("nodes", services.clone()), 1.0),
        (Selection::between("nodes", services), 1.0),
    ];
    pick_weighted(rng, &choices)
}
