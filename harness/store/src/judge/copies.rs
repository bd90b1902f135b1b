//! Every copy of one message, as the journal tells it.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use swelkie_engine::storm::fingerprint::fingerprint;
use swelkie_protocol::{Body, Time};

use crate::journal::{Event, Lines};

/// By how many bytes the number of a request, and its field, may make copies differ.
const NUMBERS: usize = 64;

/// How often nodes sent a message to each other, when, and who.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Copies {
    /// All of them.
    pub total: u64,
    /// When the first one was sent.
    pub first: Time,
    /// When the last one was.
    pub last: Time,
    /// When there were 10, 100, 1,000 … of them.
    pub tenfold: Vec<(u64, Time)>,
    /// When there were half as many as in the end.
    pub half: Time,
    /// By sender.
    pub senders: BTreeMap<String, u64>,
}

impl Copies {
    /// Counts the messages between nodes in a journal that say what this one says.
    ///
    /// # Errors
    /// If the journal cannot be read.
    pub fn read(
        journal: Box<dyn BufRead + '_>,
        message: &Body,
        is_node: &dyn Fn(&str) -> bool,
    ) -> io::Result<Copies> {
        let mut copies = Copies::default();
        let mut times = Vec::new();
        let alike = fingerprint(message.as_bytes());
        // Copies differ in their numbers alone: most other messages need no closer look.
        let near = |body: &[u8]| body.len().abs_diff(message.len()) <= NUMBERS;
        let mut lines = Lines::new(journal);
        while let Some(line) = lines.read()? {
            let Some(record) = line.record() else {
                continue;
            };
            let sent = match &record.event {
                Event::Send(sent) => sent,
                // Some would not be counted.
                Event::Omit(_) => return Ok(Copies::default()),
                _ => continue,
            };
            if !is_node(&sent.src) || !is_node(&sent.dest) {
                continue;
            }
            if (sent.body).is_some_and(|body| near(body) && fingerprint(body) == alike) {
                times.push(record.at);
                copies.count(Time(record.at), &sent.src);
            }
        }
        copies.half = times
            .get(times.len() / 2)
            .map_or(Time::ZERO, |&at| Time(at));
        Ok(copies)
    }

    fn count(&mut self, at: Time, src: &str) {
        if self.total == 0 {
            self.first = at;
        }
        self.total += 1;
        self.last = at;
        let next = self.tenfold.last().map_or(10, |(count, _)| count * 10);
        if self.total == next {
            self.tenfold.push((next, at));
        }
        match self.senders.get_mut(src) {
            Some(count) => *count += 1,
            None => {
                self.senders.insert(src.to_owned(), 1);
            }
        }
    }

    /// Who sent most, and how many.
    pub fn busiest(&self) -> Option<(&str, u64)> {
        let most = self.senders.iter().max_by_key(|(_, count)| **count);
        most.map(|(name, &count)| (name.as_str(), count))
    }
}
