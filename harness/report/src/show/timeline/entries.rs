//! Turns the events of a run into the entries of `swelkie show --timeline`: filters the events, and
//! joins each sent message with its deliveries and drops.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::iter::Enumerate;

use swelkie_engine::Omitted;
use swelkie_protocol::Time;
use swelkie_store::archive::Archive;
use swelkie_store::timeline::{Event, EventKind, Timeline};

use super::text::Line;
use crate::summary::Detail;

/// A selection of events. An event must meet every condition that is set.
///
/// A message appears at the time of its send if the filter selects both its sender and that time.
/// Otherwise it appears at each selected delivery or drop. If one node is selected, its events are
/// therefore in the order in which it saw them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// The names of nodes, clients or services. Faults are selected regardless of their targets.
    pub nodes: Vec<String>,
    /// The earliest time, inclusive.
    pub from: Option<Time>,
    /// The latest time, exclusive.
    pub to: Option<Time>,
    /// The types of messages. If there are any, only messages of these types and notes about
    /// omitted records are selected.
    pub message_types: Vec<String>,
    /// The types of messages to leave out, such as heartbeats.
    pub skipped_types: Vec<String>,
    /// A text that the unabridged line of the entry contains.
    pub text: Option<String>,
}

impl Filter {
    fn accepts_event(&self, event: &Event) -> bool {
        let is_early = self.from.is_some_and(|from| event.time < from);
        !is_early
            && !self.ends_before(event.time)
            && self.accepts_place(&event.kind)
            && self.accepts_type(&event.kind)
    }

    fn ends_before(&self, time: Time) -> bool {
        self.to.is_some_and(|to| time >= to)
    }

    fn accepts_place(&self, kind: &EventKind) -> bool {
        if self.nodes.is_empty() {
            return true;
        }
        match kind {
            EventKind::Operation(operation) => {
                self.nodes.contains(&operation.node) || self.nodes.contains(&operation.client)
            }
            EventKind::Send(message) | EventKind::Duplicate { message, .. } => {
                self.nodes.contains(&message.src)
            }
            EventKind::Deliver(message) | EventKind::Drop { message, .. } => {
                // If the send was not recorded, show the delivery or drop among the sender's events
                // instead.
                let stands_for_send = message.sent.is_none() && self.nodes.contains(&message.src);
                stands_for_send || self.nodes.contains(&message.dest)
            }
            EventKind::Process(process) => self.nodes.contains(&process.node),
            EventKind::Fault(_) | EventKind::Omit(_) => true,
        }
    }

    fn accepts_type(&self, kind: &EventKind) -> bool {
        let message_type = kind.message().and_then(|message| message.kind.as_ref());
        if message_type.is_some_and(|name| self.skipped_types.contains(name)) {
            return false;
        }

        // Keep notes about omitted records whatever the type, because they explain why messages are
        // missing.
        if self.message_types.is_empty() || matches!(kind, EventKind::Omit(_)) {
            return true;
        }
        message_type.is_some_and(|name| self.message_types.contains(name))
    }

    fn accepts_text(&self, entry: &Entry) -> bool {
        match &self.text {
            Some(text) => Line::for_entry(entry, Detail::Full)
                .to_string()
                .contains(text),
            None => true,
        }
    }
}

/// One line of a timeline.
#[derive(Clone)]
pub(super) struct Entry {
    pub event: Event,
    /// The index of the event in the run's [`Timeline`].
    pub sequence: usize,
    /// For a send, the duplications, deliveries and drops of the message, in order.
    pub outcomes: Vec<Entry>,
    /// For a send in an excerpt, the number of similar sends that are hidden behind this one.
    pub folded: usize,
}

impl Entry {
    /// Returns the body of the entry's message. Once the journal exceeds its size limit, sends have
    /// no body. The first delivery of a value to a node still has one, so the outcomes are searched
    /// too.
    pub(super) fn body(&self) -> Option<&str> {
        let mut entries = std::iter::once(self).chain(&self.outcomes);
        entries.find_map(|entry| entry.event.kind.message()?.body.as_deref())
    }
}

/// An iterator over the entries that pass a filter.
pub(super) struct Entries<'a> {
    /// `None` once no further event can change the result.
    events: Option<Enumerate<Timeline>>,
    filter: &'a Filter,
    /// The time at which the run ended, or zero if it is unfinished.
    end: Time,
    /// The entries that have not been returned, because the first one awaits an outcome.
    queue: VecDeque<Entry>,
    /// The number of entries that have left the queue.
    dequeued: usize,
    /// The queued sends that await an outcome, by message id.
    in_flight: BTreeMap<u64, PendingSend>,
}

struct PendingSend {
    /// The number of entries that precede the send, including those that have left the queue.
    position: usize,
    /// The number of copies in flight, counting the original.
    copies: u32,
}

impl<'a> Entries<'a> {
    pub(super) fn read(archive: &Archive, filter: &'a Filter) -> Entries<'a> {
        Entries {
            events: Some(archive.timeline().enumerate()),
            filter,
            end: archive.report.milestones.end,
            queue: VecDeque::new(),
            dequeued: 0,
            in_flight: BTreeMap::new(),
        }
    }

    fn next_entry(&mut self) -> io::Result<Option<Entry>> {
        loop {
            while let Some(entry) = self.dequeue() {
                if self.filter.accepts_text(&entry) {
                    return Ok(Some(entry));
                }
            }

            let Some(events) = &mut self.events else {
                return Ok(None);
            };
            match events.next() {
                Some((_, Err(error))) => return Err(error),
                Some((sequence, Ok(event))) if !self.is_done_at(event.time) => self.add(Entry {
                    event,
                    sequence,
                    outcomes: Vec::new(),
                    folded: 0,
                }),
                _ => {
                    self.events = None;
                    self.in_flight.clear();
                }
            }
        }
    }

    /// Returns `true` if no event from `time` on can add to the entries.
    fn is_done_at(&self, time: Time) -> bool {
        // Cap `time` at the end of the run. The events after the end need not be in order of time,
        // so one that is too late for the filter may be followed by one that is not.
        self.filter.ends_before(time.min(self.end)) && self.in_flight.is_empty()
    }

    /// Removes the first entry of the queue, unless it awaits an outcome.
    fn dequeue(&mut self) -> Option<Entry> {
        if let EventKind::Send(message) = &self.queue.front()?.event.kind
            && self.in_flight.contains_key(&message.id)
        {
            return None;
        }
        self.dequeued += 1;
        self.queue.pop_front()
    }

    /// Adds the `entry` of one event to the queue.
    ///
    /// An outcome of a message in flight joins the entry of that message's send. Any other event
    /// becomes a new entry if the filter accepts the event.
    fn add(&mut self, entry: Entry) {
        let event = &entry.event;
        if let Some(message) = event.kind.message()
            && self.in_flight.contains_key(&message.id)
        {
            self.add_outcome(message.id, entry);
            return;
        }

        // From here on, the journal lacks the outcomes of most messages, so stop waiting for them.
        if matches!(
            event.kind,
            EventKind::Omit(Omitted::Messages | Omitted::Everything)
        ) {
            self.in_flight.clear();
        }
        if !self.filter.accepts_event(event) {
            return;
        }

        if let EventKind::Send(message) = &event.kind {
            let position = self.dequeued + self.queue.len();
            self.in_flight.insert(
                message.id,
                PendingSend {
                    position,
                    copies: 1,
                },
            );
        }
        self.queue.push_back(entry);
    }

    /// Adds a duplication, delivery or drop to the entry of the message `id`, which is in flight.
    fn add_outcome(&mut self, id: u64, outcome: Entry) {
        let send = self
            .in_flight
            .get_mut(&id)
            .expect("the message is in flight");
        if matches!(outcome.event.kind, EventKind::Duplicate { .. }) {
            send.copies += 1;
        } else {
            send.copies -= 1;
        }

        self.queue[send.position - self.dequeued]
            .outcomes
            .push(outcome);
        if send.copies == 0 {
            self.in_flight.remove(&id);
        }
    }
}

impl Iterator for Entries<'_> {
    type Item = io::Result<Entry>;

    fn next(&mut self) -> Option<io::Result<Entry>> {
        self.next_entry().transpose()
    }
}
