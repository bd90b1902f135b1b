//! Draws the events that start faults.
//!
//! A *call* trigger waits for a request from one tier of a system to another: from an adapter to
//! its server, or from the nodes of one role to those of another. Its fault then disturbs the
//! reply.

use rand::RngExt as _;
use rand::seq::index;
use swelkie_engine::Interface;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, NameList, Pattern, Selection, TriggerTable};
use swelkie_protocol::{CrashPoint, FallibleCall};

use super::{ALL_NODES, Cluster, Generator, SeriesDraws, Slot};
use crate::profile::{MessageKind, MessageRole};
use crate::swarm::pattern::{Message, Target, Tier, Trigger};
use crate::swarm::random::{pick, pick_weighted};

/// The factor by which a response is more likely to be a trigger than another message. A response,
/// such as a vote, is something that its sender must remember and that its recipient relies on. A
/// fault at that moment tests whether both do so correctly.
const RESPONSE_WEIGHT: f64 = 3.0;

/// The event that the faults of a series wait for.
pub(super) struct Event {
    pub trigger: Trigger,
    /// The trigger in the schedule, or `None` for a [`Trigger::Time`].
    table: Option<TriggerTable>,
    pub is_rare: bool,
    /// For a call trigger, the links that the fault must affect to disturb the reply.
    pub call: Option<Selection>,
}

impl<'a> Cluster<'a> {
    /// Returns `true` if a fault of this `kind` can wait for the `trigger`.
    pub(super) fn has_trigger(self, trigger: Trigger, kind: FaultKind) -> bool {
        let (given, profile) = (self.swarm.given, self.swarm.profile);
        match trigger {
            Trigger::Time => true,
            Trigger::Sent(class) => !self.messages(class, false).is_empty(),
            Trigger::Delivered(class) => !self.messages(class, true).is_empty(),
            Trigger::Log => !profile.rare_logs.is_empty(),
            Trigger::Disk | Trigger::Maintenance => self.swarm.has_disk(),
            Trigger::Call(Tier::Adapters) => {
                let mut nodes = self.nodes.iter();
                nodes.any(|node| given.interface(node) == Interface::Adapter)
            }
            Trigger::Call(Tier::Role) => {
                given.tiers(self.nodes).len() > 1
                    && (profile.has_connections || kind != FaultKind::Reset)
            }
        }
    }

    /// Returns the types of message in a `class`, with their weights. Those to clients and services
    /// are left out if the recipient `must_be_node`.
    fn messages(self, class: Message, must_be_node: bool) -> Vec<(&'a MessageKind, f64)> {
        let profile = self.swarm.profile;
        let rare = profile.rare_messages();
        let requests = profile.requests();
        let counts = match class {
            Message::Reply => &profile.replies,
            _ => &profile.peer_messages,
        };

        let mut messages = Vec::new();
        for (message, &count) in counts {
            let role = profile.roles.get(message);
            let is_response = role == Some(&MessageRole::Response);
            let is_in_class = match class {
                Message::Common | Message::Rare | Message::Reply => true,
                Message::Request | Message::RareRequest => requests.contains(&message),
                Message::Response | Message::RareResponse => is_response,
            };
            let weight = match class {
                // These two classes are meant to catch the protocol's main exchange, such as
                // heartbeats and their acknowledgments, so prefer the frequent types.
                Message::Request | Message::Response => 1.0 + count as f64,
                // Prefer responses only if the workload orders its operations. Such nodes usually
                // count responses toward a quorum, whereas other nodes treat them like any message.
                _ if is_response && self.swarm.hints().orders_operations => RESPONSE_WEIGHT,
                _ => 1.0,
            };
            let has_frequency = rare.contains(&message) == is_rare(class);
            if is_in_class && has_frequency && (role.is_some() || !must_be_node) {
                messages.push((message, weight));
            }
        }
        messages
    }
}

fn is_rare(class: Message) -> bool {
    matches!(
        class,
        Message::Rare | Message::RareRequest | Message::RareResponse
    )
}

impl Generator<'_> {
    /// Draws the event for a series of faults of one `kind` and `target`.
    pub(super) fn draw_event(
        &mut self,
        trigger: Trigger,
        kind: FaultKind,
        target: Target,
    ) -> Event {
        let cluster = self.run.cluster;
        let profile = cluster.swarm.profile;
        let nodes = Some(NameList::from(ALL_NODES).into());
        // If the fault targets the victim (one node that is fixed for the whole run), wait for an
        // event at that node.
        let subjects = match target {
            Target::Victim => Some(NameList::from(vec![cluster.victim().0]).into()),
            _ => nodes.clone(),
        };

        let mut table = TriggerTable::default();
        let mut call = None;
        match trigger {
            Trigger::Time => {}
            Trigger::Sent(class) => {
                let messages = cluster.messages(class, target == Target::Peer);
                let message = pick_weighted(&mut self.rng, &messages);
                table.sent = Some(message.pattern());
                table.from = subjects;
                if profile.roles.contains_key(message) {
                    table.to = nodes;
                }
            }
            Trigger::Delivered(class) => {
                let message = pick_weighted(&mut self.rng, &cluster.messages(class, true));
                table.delivered = Some(message.pattern());
                table.from = nodes;
                table.to = subjects;
            }
            Trigger::Log => {
                table.log = Some(pick(&mut self.rng, &profile.rare_logs).into());
                table.from = subjects;
            }
            Trigger::Disk => {
                // Only a power failure can undo or tear a write that is not synced.
                let unsynced = if kind == FaultKind::Power { 2.0 } else { 0.0 };
                let points = [
                    (CrashPoint::Call, 2.0),
                    (CrashPoint::Write, 1.5),
                    (CrashPoint::Sync, 0.5 + unsynced),
                    (CrashPoint::UnsyncedSend, unsynced),
                ];
                table.disk = Some(pick_weighted(&mut self.rng, &points));
                table.from = subjects;
            }
            // The disk call is drawn separately for each fault, in `draw_trigger`.
            Trigger::Maintenance => table.from = subjects,
            Trigger::Call(tier) => call = Some(self.draw_call(tier, kind, &mut table)),
        }

        Event {
            trigger,
            table: (trigger != Trigger::Time).then_some(table),
            is_rare: match trigger {
                Trigger::Sent(class) | Trigger::Delivered(class) => is_rare(class),
                _ => trigger == Trigger::Log,
            },
            call,
        }
    }

    /// Makes `table` wait for a call, and returns the links that a fault must affect to disturb the
    /// reply to that call.
    ///
    /// With `Tier::Adapters`, the callers are the adapters, which a schedule names `clients`. With
    /// `Tier::Role`, the callers and the callees are the nodes of two random roles.
    fn draw_call(&mut self, tier: Tier, kind: FaultKind, table: &mut TriggerTable) -> Selection {
        let cluster = self.run.cluster;
        let mut callers = NameList::from("clients");
        let mut callees = NameList::from(ALL_NODES);
        let mut pattern = Pattern::of_type("tcp-data");
        if tier == Tier::Role {
            // Frontends come first, and are the likely callers.
            let tiers = cluster.swarm.given.tiers(cluster.nodes);
            let mut pair = index::sample(&mut self.rng, tiers.len(), 2).into_vec();
            pair.sort_unstable();
            callers = tiers[pair[0]].clone().into();
            callees = tiers[pair[1]].clone().into();
            if !cluster.swarm.profile.has_connections {
                pattern = Pattern::default();
            }
        }

        // A reset can be triggered by the reply itself, because the reset overtakes it. Other
        // faults must start before the reply is sent, so the request triggers them.
        if kind == FaultKind::Reset {
            table.sent = Some(pattern);
            table.from = Some(callees.into());
            table.to = Some(callers.clone().into());
            return Selection::between("sender", callers);
        }
        table.delivered = Some(pattern);
        table.from = Some(callers.clone().into());
        table.to = Some(callees.clone().into());
        if kind == FaultKind::Partition {
            Selection::between(callers, callees)
        } else {
            Selection::directed("receiver", callers)
        }
    }

    /// Makes `fault` wait for the event of its series.
    pub(super) fn draw_trigger(
        &mut self,
        shared: &SeriesDraws,
        slot: Slot,
        is_until_next: bool,
        fault: &mut FaultTable,
    ) {
        let Some(mut table) = shared.event.table.clone() else {
            return;
        };
        if is_until_next {
            fault.until = Some(table.clone().into());
        }

        // Skip a few events, so that a fault can strike at any step of an exchange.
        let skipped = pick(&mut self.rng, &[0, 0, 0, 1, 1, 2, 3, 5]);
        table.skip = Some(slot.occurrence.unwrap_or(skipped));
        if shared.event.is_rare && !shared.kind.targets_processes() && shared.target != Target::Peer
        {
            // Let a few messages pass before the link fault takes effect. A rare event often marks
            // an election, and this cuts off the new leader at varying steps of its first exchange.
            fault.skip = Some(self.rng.random_range(0..8)).filter(|&count| count > 0);
        }

        if shared.event.trigger == Trigger::Maintenance {
            let calls = [
                CrashPoint::Create,
                CrashPoint::Rename,
                CrashPoint::Truncate,
                CrashPoint::Remove,
            ];
            table.disk = Some(pick(&mut self.rng, &calls));
            table.completed = self.rng.random_bool(0.5).then(|| true.into());
            table.skip = Some(skipped / 2);
        }

        // If a disk call triggers a disk error, end the fault after one call has failed.
        if let (Some(call), Some(_)) = (fault.call, table.disk) {
            let failing = match call {
                FallibleCall::Write => CrashPoint::Write,
                FallibleCall::Sync => CrashPoint::Sync,
            };
            if shared.event.trigger == Trigger::Disk {
                table.disk = Some(failing);
            }
            // The call that starts a fault is affected by it, and the call that ends a fault is not.
            let until = TriggerTable {
                disk: Some(failing),
                from: Some(NameList::from("sender").into()),
                skip: (table.disk != Some(failing)).then_some(1),
                ..TriggerTable::default()
            };
            fault.until = Some(until.into());
            fault.probability = None;
        }
        fault.on = Some(table.into());
    }
}
