//! Records which messages between nodes were dropped by a fault.

use std::collections::BTreeMap;

use swelkie_checkers::Nanos;

/// A message from one node to another.
#[derive(Clone, Debug)]
pub(in crate::causes) struct LinkMessage {
    pub sent: Nanos,
    pub dropped_by: Option<Box<str>>,
}

/// The messages between nodes.
#[derive(Clone, Debug, Default)]
pub(in crate::causes) struct LinkLog {
    /// The index into `links` for each sender and recipient.
    indices: BTreeMap<(String, String), usize>,
    links: Vec<Vec<LinkMessage>>,
}

/// The place of a message in a [`LinkLog`].
#[derive(Clone, Copy)]
pub(super) struct LinkPosition {
    link: usize,
    message: usize,
}

impl LinkLog {
    pub(super) fn on_send(&mut self, time: Nanos, src: &str, dest: &str) -> LinkPosition {
        let route = (src.to_owned(), dest.to_owned());
        let link = *self.indices.entry(route).or_insert_with(|| {
            self.links.push(Vec::new());
            self.links.len() - 1
        });

        let message = self.links[link].len();
        self.links[link].push(LinkMessage {
            sent: time,
            dropped_by: None,
        });
        LinkPosition { link, message }
    }

    /// Records the fault that dropped a message. `None` means that a copy of the message arrived,
    /// or that no fault caused its drop.
    pub(super) fn set_fault(&mut self, position: LinkPosition, fault: Option<&str>) {
        self.links[position.link][position.message].dropped_by = fault.map(Box::from);
    }

    /// Returns the messages that `src` sent to `dest` before `until`, in order.
    pub(in crate::causes) fn sent(&self, src: &str, dest: &str, until: Nanos) -> &[LinkMessage] {
        let Some(&link) = self.indices.get(&(src.to_owned(), dest.to_owned())) else {
            return &[];
        };
        let messages = &self.links[link];
        &messages[..messages.partition_point(|message| message.sent < until)]
    }
}
