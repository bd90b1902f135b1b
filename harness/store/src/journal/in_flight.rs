//! Messages in flight, and what their reader remembers of them.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;

use super::{Event, Record};

/// Messages in flight, by number. A message leaves when all of its copies were delivered or
/// dropped.
pub struct InFlight<T> {
    messages: FxHashMap<u64, Copies<T>>,
    /// The last one that left.
    left: Option<T>,
}

struct Copies<T> {
    message: T,
    /// One, and one more for each duplicate.
    count: u32,
}

impl<T> Default for InFlight<T> {
    fn default() -> Self {
        InFlight {
            messages: FxHashMap::default(),
            left: None,
        }
    }
}

impl<T> InFlight<T> {
    /// A message was sent: what is to be remembered of it.
    pub fn send(&mut self, id: u64, message: T) {
        self.messages.insert(id, Copies { message, count: 1 });
    }

    /// What was remembered of the message that a record is about; none if that was nothing.
    /// Every delivery, drop and duplicate is to be followed once.
    pub fn follow(&mut self, record: &Record) -> Option<&mut T> {
        let Entry::Occupied(mut copies) = self.messages.entry(record.id) else {
            return None;
        };
        match record.event {
            Event::Send(_) => {}
            Event::Duplicate => copies.get_mut().count += 1,
            Event::Deliver(_) | Event::Drop { .. } => copies.get_mut().count -= 1,
            Event::Omit(_) => return None,
        }
        if copies.get().count > 0 {
            return Some(&mut copies.into_mut().message);
        }
        Some(self.left.insert(copies.remove().message))
    }

    /// Whether nothing is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_known_until_its_last_copy_was_delivered_or_dropped() {
        let mut in_flight = InFlight::default();
        in_flight.send(7, "hello");
        let mut follow = |event: &str| {
            let line = format!(r#"{{"time":1,"event":{event}}}"#);
            let record = Record::parse(line.as_bytes()).expect("a record");
            in_flight.follow(&record).copied()
        };
        assert_eq!(follow(r#""duplicate","id":7"#), Some("hello"));
        assert_eq!(follow(r#""deliver","id":8"#), None);
        assert_eq!(follow(r#""drop","id":7,"why":"cut""#), Some("hello"));
        assert_eq!(follow(r#""deliver","id":7"#), Some("hello"));
        assert_eq!(follow(r#""deliver","id":7"#), None);
        assert!(in_flight.is_empty());
    }
}
