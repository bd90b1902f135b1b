//! Tracking of in-flight messages while a journal is read.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;

use super::{MessageEvent, Record};

/// A map from the id of each in-flight message to caller-defined state.
///
/// An entry is removed once the message and all of its duplicates are delivered or dropped.
pub struct InFlight<T> {
    messages: FxHashMap<u64, Tracked<T>>,
    /// The most recently removed entry, kept so that `update` can return a reference to it.
    last_removed: Option<T>,
}

struct Tracked<T> {
    message: T,
    /// The number of copies in flight, counting the original.
    count: u32,
}

impl<T> Default for InFlight<T> {
    fn default() -> Self {
        InFlight {
            messages: FxHashMap::default(),
            last_removed: None,
        }
    }
}

impl<T> InFlight<T> {
    /// Starts tracking the message `id` with the given state.
    pub fn send(&mut self, id: u64, message: T) {
        self.messages.insert(id, Tracked { message, count: 1 });
    }

    /// Applies `record` and returns the state of its message, or `None` if that is not tracked.
    ///
    /// Call this exactly once for every delivery, drop and duplicate.
    pub fn update(&mut self, record: &Record) -> Option<&mut T> {
        let Entry::Occupied(mut entry) = self.messages.entry(record.id) else {
            return None;
        };
        match record.event {
            MessageEvent::Send(_) => {}
            MessageEvent::Duplicate { .. } => entry.get_mut().count += 1,
            MessageEvent::Deliver(_) | MessageEvent::Drop { .. } => entry.get_mut().count -= 1,
            MessageEvent::Omit(_) => return None,
        }
        if entry.get().count > 0 {
            return Some(&mut entry.into_mut().message);
        }
        Some(self.last_removed.insert(entry.remove().message))
    }

    /// Returns `true` if no tracked message is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tracks_message_until_last_copy_completes() {
        let mut in_flight = InFlight::default();
        in_flight.send(7, "hello");
        let mut update = |event: &str| {
            let line = format!(r#"{{"time":1,"event":{event}}}"#);
            let record = Record::parse(line.as_bytes()).expect("a record");
            in_flight.update(&record).copied()
        };
        assert_eq!(update(r#""duplicate","id":7"#), Some("hello"));
        assert_eq!(update(r#""deliver","id":8"#), None);
        assert_eq!(
            update(r#""drop","id":7,"reason":"partition""#),
            Some("hello")
        );
        assert_eq!(update(r#""deliver","id":7"#), Some("hello"));
        assert_eq!(update(r#""deliver","id":7"#), None);
        assert!(in_flight.is_empty());
    }
}
