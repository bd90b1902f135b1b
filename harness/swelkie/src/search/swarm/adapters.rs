//! Draws the faults on the connections between adapters and servers.
//!
//! A client library that loses a reply cannot tell whether its request took effect, and may send it
//! again. These faults have their own random stream, so they change nothing else about a run.

use std::ops::Range;

use rand::RngExt as _;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, NameList, Pattern, Selection, TriggerTable};
use swelkie_protocol::Seed;
use swelkie_protocol::units::HumanDuration;

use super::random::{log_uniform, pick_weighted, round_time};
use super::schedule::Setting;

/// The kinds of fault, with relative weights.
const KINDS: [(FaultKind, f64); 2] = [(FaultKind::Reset, 2.0), (FaultKind::Hold, 1.0)];
/// The probability that a run has such faults.
const CHANCE: f64 = 0.4;
/// The number of faults in such a run.
const COUNT: Range<usize> = 2..12;
/// The number of segments that pass first, so that a fault can strike any step of an exchange.
const SKIPPED_SEGMENTS: Range<u64> = 0..6;

/// Draws the faults of the run with `seed`. They have one of the kinds that the user has `named`.
pub(super) fn draw_faults(
    seed: u64,
    run: &Setting,
    named: Option<&[FaultKind]>,
) -> Vec<FaultTable> {
    let rng = &mut Seed(seed).fork("adapter-faults");
    let mut kinds = KINDS.to_vec();
    kinds.retain(|(kind, _)| named.is_none_or(|named| named.contains(kind)));
    if kinds.is_empty() || !rng.random_bool(CHANCE) {
        return Vec::new();
    }

    let kind = pick_weighted(rng, &kinds);
    let mut faults = Vec::new();
    for _ in 0..rng.random_range(COUNT) {
        let at = round_time(run.time_limit * rng.random_range(0.0..0.8));
        let mut trigger = TriggerTable {
            skip: Some(rng.random_range(SKIPPED_SEGMENTS)),
            ..TriggerTable::default()
        };
        let data = Some(Pattern::of_type("tcp-data"));
        let clients = Some(NameList::from("clients").into());

        // A reset overtakes the reply that triggers it, whereas a hold must precede the reply.
        let mut fault;
        if kind == FaultKind::Reset {
            trigger.sent = data;
            trigger.to = clients;
            fault = FaultTable::new(kind, at, Selection::between("sender", "clients"));
        } else {
            trigger.delivered = data;
            trigger.from = clients;
            fault = FaultTable::new(kind, at, Selection::directed("receiver", "clients"));
            // The profile does not reveal the library's timeout, which a stall must exceed.
            let duration = run.time_limit * log_uniform(rng, 0.05, 0.5);
            fault.duration = Some(HumanDuration(round_time(duration.max(0.001))).into());
        }
        fault.on = Some(trigger.into());
        fault.optional = Some(true);
        faults.push(fault);
    }
    faults
}
