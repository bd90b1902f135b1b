//! Draws the faults on the links between tiers: adapters and their servers, or two roles of nodes.
//!
//! A caller that loses a reply cannot tell whether its request took effect, and may send it again.
//! These faults have their own random streams, so they change nothing else about a run.

use std::ops::Range;

use rand::RngExt as _;
use rand::seq::index;
use swelkie_engine::Interface;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, NameList, Pattern, Selection, TriggerTable};
use swelkie_protocol::units::HumanDuration;
use swelkie_protocol::{Rng, Seed};
use swelkie_spec::RunSpec;

use super::random::{log_uniform, pick_weighted, round_time};
use super::schedule::Setting;

/// The kinds of fault between adapters and servers, with relative weights.
const ADAPTER_KINDS: [(FaultKind, f64); 2] = [(FaultKind::Reset, 2.0), (FaultKind::Hold, 1.0)];
/// The kinds of fault between roles, with relative weights.
const ROLE_KINDS: [(FaultKind, f64); 3] = [
    (FaultKind::Partition, 2.0),
    (FaultKind::Reset, 2.0),
    (FaultKind::Hold, 1.0),
];
/// The probability that a run has faults on one sort of link.
const CHANCE: f64 = 0.4;
/// The number of faults in such a run.
const COUNT: Range<usize> = 2..12;
/// The number of messages that pass first, so that a fault can strike any step of an exchange.
const SKIPPED_MESSAGES: Range<u64> = 0..6;

/// The links on which one tier calls another.
struct Calls {
    callers: NameList,
    /// The called nodes, or `None` for all nodes.
    callees: Option<NameList>,
    /// The messages that carry requests and replies.
    pattern: Pattern,
}

/// Draws the faults of the run with `seed`. They have kinds that the options in `given` allow.
pub(super) fn draw_faults(seed: u64, run: &Setting, given: &RunSpec) -> Vec<FaultTable> {
    let is_allowed = |kind| given.nemesis.as_ref().is_none_or(|all| all.contains(&kind));
    let mut faults = Vec::new();

    let mut interfaces = run.nodes.iter().map(|node| given.interface(node));
    if interfaces.any(|interface| interface == Interface::Adapter) {
        let rng = &mut Seed(seed).fork("adapter-faults");
        let mut kinds = ADAPTER_KINDS.to_vec();
        kinds.retain(|&(kind, _)| is_allowed(kind));
        let calls = Calls {
            callers: "clients".into(),
            callees: None,
            pattern: Pattern::of_type("tcp-data"),
        };
        faults.extend(calls.draw_faults(&kinds, run, rng));
    }

    let tiers = given.tiers(run.nodes);
    if tiers.len() > 1 {
        let rng = &mut Seed(seed).fork("role-faults");
        let has_connections = run.profile.has_connections;
        let mut kinds = ROLE_KINDS.to_vec();
        kinds
            .retain(|&(kind, _)| is_allowed(kind) && (has_connections || kind != FaultKind::Reset));

        // Frontends come first, and are the likely callers.
        let mut pair = index::sample(rng, tiers.len(), 2).into_vec();
        pair.sort_unstable();
        let calls = Calls {
            callers: tiers[pair[0]].clone().into(),
            callees: Some(tiers[pair[1]].clone().into()),
            pattern: if has_connections {
                Pattern::of_type("tcp-data")
            } else {
                Pattern::default()
            },
        };
        faults.extend(calls.draw_faults(&kinds, run, rng));
    }
    faults
}

impl Calls {
    /// Draws no faults, or several of one of the `kinds`, each of which strikes during a call.
    fn draw_faults(
        &self,
        kinds: &[(FaultKind, f64)],
        run: &Setting,
        rng: &mut Rng,
    ) -> Vec<FaultTable> {
        if kinds.is_empty() || !rng.random_bool(CHANCE) {
            return Vec::new();
        }
        let kind = pick_weighted(rng, kinds);
        (0..rng.random_range(COUNT))
            .map(|_| self.draw_fault(kind, run, rng))
            .collect()
    }

    fn draw_fault(&self, kind: FaultKind, run: &Setting, rng: &mut Rng) -> FaultTable {
        let at = round_time(run.time_limit * rng.random_range(0.0..0.8));
        let mut trigger = TriggerTable {
            skip: Some(rng.random_range(SKIPPED_MESSAGES)),
            ..TriggerTable::default()
        };
        let callers = self.callers.clone();
        let callees = self.callees.clone().map(Into::into);

        // A reset overtakes the reply that triggers it, whereas other faults must precede the reply.
        let mut fault;
        if kind == FaultKind::Reset {
            trigger.sent = Some(self.pattern.clone());
            trigger.from = callees;
            trigger.to = Some(callers.clone().into());
            fault = FaultTable::new(kind, at, Selection::between("sender", callers));
        } else {
            trigger.delivered = Some(self.pattern.clone());
            trigger.from = Some(callers.clone().into());
            trigger.to = callees;
            let links = match &self.callees {
                Some(callees) if kind == FaultKind::Partition => {
                    Selection::between(callers, callees.clone())
                }
                _ => Selection::directed("receiver", callers),
            };
            fault = FaultTable::new(kind, at, links);

            // The profile does not reveal the caller's timeout, which a stall must exceed.
            let duration = run.time_limit * log_uniform(rng, 0.05, 0.5);
            fault.duration = Some(HumanDuration(round_time(duration.max(0.001))).into());
        }
        fault.on = Some(trigger.into());
        fault.optional = Some(true);
        fault
    }
}
