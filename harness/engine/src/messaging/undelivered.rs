//! Counts the messages that were dropped or held back, although no injected fault applied to them.
//!
//! A failed run lists these messages, because the user cannot tell from their own logs that a message
//! never arrived. Messages that are dropped because of a mistake of their sender, such as an unknown
//! `dest`, are [violations](crate::violations) instead.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use swelkie_protocol::text::excerpt;
use swelkie_protocol::{NodeId, Time};

use super::{Directory, Packet};
use crate::violations::MAX_QUOTED_MESSAGE;

/// The reason why a message was not delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UndeliveredReason {
    /// The message was held back, because its recipient had not answered `init`. It may have been
    /// delivered later.
    AwaitingInit,
    /// The recipient had exited, had failed or had not been started.
    NotRunning,
    /// The recipient is a server without an adapter, which reads no messages.
    NoAdapter,
    /// The recipient is a client that had timed out or had already received a reply.
    NotAwaited,
}

/// The messages that were not delivered for one reason, with one of them as an example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UndeliveredMessages {
    /// The number of messages.
    pub count: u64,
    /// The sender of the example.
    pub src: NodeId,
    /// The recipient of the example.
    pub dest: NodeId,
    /// The period for which the example was held back, or the instant at which it was dropped.
    pub period: RangeInclusive<Time>,
    /// The start of the example's body, escaped for display.
    pub body: String,
}

/// The undelivered messages of a run.
#[derive(Clone, Debug, Default)]
pub struct UndeliveredLog(BTreeMap<UndeliveredReason, UndeliveredMessages>);

impl UndeliveredLog {
    /// Counts a message. The first message for each reason becomes the example.
    pub(crate) fn record(
        &mut self,
        period: RangeInclusive<Time>,
        reason: UndeliveredReason,
        packet: &Packet,
        directory: &Directory,
    ) {
        let messages = self.0.entry(reason).or_insert_with(|| UndeliveredMessages {
            count: 0,
            src: directory.recorded_name(packet.src).clone(),
            dest: directory.recorded_name(packet.dest).clone(),
            period,
            body: excerpt(packet.payload.body.as_bytes(), MAX_QUOTED_MESSAGE),
        });
        messages.count += 1;
    }

    /// Iterates over the reasons that have occurred, each with its messages.
    pub fn iter(&self) -> impl Iterator<Item = (UndeliveredReason, &UndeliveredMessages)> {
        self.0.iter().map(|(&reason, messages)| (reason, messages))
    }
}
