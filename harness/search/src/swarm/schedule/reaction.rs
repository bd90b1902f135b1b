//! Draws the faults that strike in the middle of an exchange of messages.

use std::ops::Range;

use itertools::Itertools as _;
use rand::RngExt as _;
use swelkie_faults::FaultKind;
use swelkie_faults::format::{FaultTable, NameList, Selection};
use swelkie_network::Latency;

use super::{ALL_NODES, Aim, MAX_REPETITIONS, SKIPPED_EVENTS, ScheduleBuilder, Start};
use crate::profile::{MessageKind, MessageRole};
use crate::swarm::random::{log_uniform, pick, pick_weighted, round_time};

/// The factor by which a response is more likely to be a trigger than another message. A response
/// is a promise, which its sender must keep and on which its recipient acts.
const RESPONSE_WEIGHT: f64 = 3.0;

/// The probability that a link fault reacts to the send of a rare message, not to its delivery.
const SEND_REACTION_CHANCE: f64 = 0.25;
/// The probability that a reaction waits for a rare log line, if there are also rare messages.
const LOG_REACTION_CHANCE: f64 = 0.4;
/// The maximum number of faults in a reaction to a log line. Each of them searches every line.
const MAX_LOG_STRIKES: usize = 8;
/// The probability that each link fault of a reaction ends when the next one starts.
const HANDOVER_CHANCE: f64 = 0.4;
/// The number of messages that a link fault lets pass after it has reacted to a rare message.
const PASSING_MESSAGES: Range<u64> = 0..8;

/// The probability that a pattern waits for a rare message, if a common one would also do.
const RARE_CHANCE: f64 = 0.4;

/// The factor by which late responses outlast a failover, so that the new leader gets work done.
const LATE_RESPONSE_FACTOR: f64 = 1.6;

// The ranges of the typical durations of faults.
pub(super) const CRASH_SCALES: Range<f64> = 0.005..0.05;
const OUTAGE_SCALES: Range<f64> = 1.0..5.0;

/// A fault that is repeated on several occurrences of an event.
struct Strike {
    kind: FaultKind,
    typical_duration: f64,
}

impl ScheduleBuilder<'_> {
    /// Adds a fault for most messages of one rare type, such as a vote, or for a rare log line.
    ///
    /// A crash restarts the sender almost immediately. A link fault lets a few more messages pass,
    /// so it can cut off a new leader at any step of its first exchange.
    pub(super) fn add_reaction(&mut self, kind: FaultKind) {
        let profile = self.run.profile;
        let rare = profile.rare_messages();
        if !profile.rare_logs.is_empty()
            && (rare.is_empty() || self.rng.random_bool(LOG_REACTION_CHANCE))
        {
            return self.add_log_reaction(kind);
        }

        let message = self.draw_message(&rare);
        let role = profile.roles.get(&message).copied();
        let is_delivery =
            !kind.terminates() && role.is_some() && !self.rng.random_bool(SEND_REACTION_CHANCE);
        let start = if is_delivery {
            Start::Delivered(message)
        } else {
            self.send_of(message)
        };

        let strike = self.draw_reaction(kind);

        // If each leader is cut off only until the next is elected, there is always a quorum, and
        // leadership moves as fast as it can.
        let may_elect = is_delivery && role == Some(MessageRole::Response);
        let hands_over = may_elect && self.rng.random_bool(HANDOVER_CHANCE);
        let probability = if hands_over {
            1.0
        } else {
            pick(self.rng, &[0.5, 0.8, 1.0])
        };

        for occurrence in self.draw_occurrences(probability) {
            let fault = self.add_strike(&strike, &start, occurrence);
            if hands_over {
                fault.until = start.trigger(0);
            }
        }
    }

    fn add_log_reaction(&mut self, kind: FaultKind) {
        let start = Start::Logged(pick(self.rng, &self.run.profile.rare_logs));
        let strike = self.draw_reaction(kind);
        let probability = pick(self.rng, &[0.5, 1.0]);
        for occurrence in self
            .draw_occurrences(probability)
            .into_iter()
            .take(MAX_LOG_STRIKES)
        {
            self.add_strike(&strike, &start, occurrence);
        }
    }

    fn draw_reaction(&mut self, kind: FaultKind) -> Strike {
        // A crashed node returns while the exchange is still going on.
        let scales = if kind.terminates() {
            CRASH_SCALES
        } else {
            OUTAGE_SCALES
        };
        Strike {
            kind,
            typical_duration: self.time(scales),
        }
    }

    /// Adds faults that delay all messages of a node as soon as one of its requests has arrived.
    ///
    /// The responses reach the node when it has begun another round, or has been replaced. It must
    /// not take them for votes in that round, or for a sign that it still leads.
    pub(super) fn add_late_responses(&mut self, kind: FaultKind) {
        let profile = self.run.profile;
        let (requests, is_rare) = self.draw_rare_or_common(&profile.requests());
        // The most frequent request is the one that a node relies on, such as a heartbeat.
        let weighted = requests
            .iter()
            .map(|&request| (request, 1.0 + profile.count_of(request) as f64))
            .collect_vec();
        let start = Start::Delivered(pick_weighted(self.rng, &weighted).clone());

        let typical_duration = LATE_RESPONSE_FACTOR * self.time(self.decisive_outage_scales());
        for (at, skip) in self.draw_triggers(is_rare, typical_duration) {
            let duration = self.vary(typical_duration);
            let requester = NameList::from(vec![self.target(Aim::Peer, &start)]);
            let links = Selection::Between(requester.into(), NameList::from(ALL_NODES).into());

            let fault = self.add(kind, at, duration, links);
            fault.on = start.trigger(skip);
            if kind == FaultKind::Slow {
                // A delay that outlasted the fault would let newer messages arrive first.
                fault.delay = Some(Latency::constant(round_time(0.65 * duration)));
            }
        }
    }

    /// Returns the range of the outages after which the other nodes have moved on.
    pub(super) fn decisive_outage_scales(&self) -> Range<f64> {
        if self.run.profile.has_failover {
            2.0..5.0
        } else {
            0.7..4.0
        }
    }

    /// Keeps either the rare or the common types among `messages`, which must not be empty. Returns
    /// those types, and `true` if they are the rare ones.
    pub(super) fn draw_rare_or_common<'m>(
        &mut self,
        messages: &[&'m MessageKind],
    ) -> (Vec<&'m MessageKind>, bool) {
        let all_rare = self.run.profile.rare_messages();
        let (rare, common): (Vec<&MessageKind>, Vec<&MessageKind>) = messages
            .iter()
            .copied()
            .partition(|kind| all_rare.contains(kind));
        if common.is_empty() || (!rare.is_empty() && self.rng.random_bool(RARE_CHANCE)) {
            (rare, true)
        } else {
            (common, false)
        }
    }

    /// Draws the time from which each repetition of an `outage` waits for its event, and the number
    /// of events that it skips.
    fn draw_triggers(&mut self, is_rare: bool, outage: f64) -> Vec<(f64, usize)> {
        if is_rare {
            let probability = pick(self.rng, &[0.4, 0.7]);
            let occurrences = self.draw_occurrences(probability);
            return occurrences.into_iter().map(|skip| (0.0, skip)).collect();
        }

        // The cluster must work again between two repetitions.
        let mut triggers = Vec::new();
        let mut time = self.warm_up() * self.rng.random_range(0.5..1.0);
        while time < self.end {
            triggers.push((time, self.rng.random_range(SKIPPED_EVENTS)));
            let period = outage * log_uniform(self.rng, 1.3, 2.0);
            time += period.max(self.min_period());
        }
        triggers
    }

    /// Draws one of `messages`, with a preference for responses.
    pub(super) fn draw_message(&mut self, messages: &[&MessageKind]) -> MessageKind {
        let roles = &self.run.profile.roles;
        let weighted = messages
            .iter()
            .map(|&message| match roles.get(message) {
                Some(MessageRole::Response) => (message, RESPONSE_WEIGHT),
                Some(MessageRole::Request) | None => (message, 1.0),
            })
            .collect_vec();
        pick_weighted(self.rng, &weighted).clone()
    }

    /// Draws the occurrences of a rare message that get a fault, each with the given `probability`.
    /// The first always gets one, because it may be the only one.
    fn draw_occurrences(&mut self, probability: f64) -> Vec<usize> {
        // Expect one message of the type per two time scales.
        let time_scales = self.end / self.run.scale;
        let expected = ((time_scales / 2.0) as usize).clamp(1, MAX_REPETITIONS);
        (0..expected)
            .filter(|&occurrence| occurrence == 0 || self.rng.random_bool(probability))
            .collect()
    }

    /// Adds a fault of the node at which `start` happens, after `skip` such events have passed.
    fn add_strike(&mut self, strike: &Strike, start: &Start, skip: usize) -> &mut FaultTable {
        let duration = self.vary(strike.typical_duration);
        let target = self.subject(start);
        let selection = self.selection(strike.kind, vec![target]);
        let passing_messages = self.rng.random_range(PASSING_MESSAGES);

        let fault = self.add(strike.kind, 0.0, duration, selection);
        fault.on = start.trigger(skip);
        if passing_messages > 0 && !strike.kind.targets_processes() {
            fault.skip = Some(passing_messages);
        }
        fault
    }
}
