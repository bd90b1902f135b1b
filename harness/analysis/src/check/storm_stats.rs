//! Statistics on the message that a storm repeats, read from the journal.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use swelkie_engine::storm::fingerprint::fingerprint;
use swelkie_protocol::{Body, Time};

use swelkie_store::journal::{Lines, MessageEvent, Record};

/// The maximum size difference in bytes between copies, which can differ in their message ids.
const MAX_SIZE_DIFFERENCE: usize = 64;

/// Statistics on how often nodes sent each other copies of one message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StormStats {
    /// The number of copies.
    pub total: u64,
    /// The send time of the first copy.
    pub first: Time,
    /// The send time of the last copy.
    pub last: Time,
    /// Each power of ten (10, 100, …) that the count reached, with the time at which it did.
    pub powers_of_ten: Vec<(u64, Time)>,
    /// The time at which half of the copies had been sent.
    pub half: Time,
    /// The number of copies per sender.
    pub senders: BTreeMap<String, u64>,
}

impl StormStats {
    /// Counts the messages between nodes that have the same fingerprint as `message`.
    ///
    /// Returns empty statistics if the journal is incomplete.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be read.
    pub fn read(
        journal: Box<dyn BufRead + '_>,
        message: &Body,
        is_node: &dyn Fn(&str) -> bool,
    ) -> io::Result<StormStats> {
        let mut stats = StormStats::default();
        let mut times = Vec::new();
        let wanted = fingerprint(message.as_bytes());

        let mut lines = Lines::new(journal);
        while let Some(line) = lines.read()? {
            let Some(record) = Record::parse(line.text) else {
                continue;
            };
            let sent = match &record.event {
                MessageEvent::Send(sent) => sent,
                // The count would be too low.
                MessageEvent::Omit(_) => return Ok(StormStats::default()),
                _ => continue,
            };

            // Copies differ only in their ids, so the size rules out most other messages cheaply.
            if is_node(&sent.src)
                && is_node(&sent.dest)
                && let Some(body) = sent.body
                && body.len().abs_diff(message.len()) <= MAX_SIZE_DIFFERENCE
                && fingerprint(body) == wanted
            {
                times.push(record.time);
                stats.record(Time(record.time), &sent.src);
            }
        }

        stats.half = times
            .get(times.len() / 2)
            .map_or(Time::ZERO, |&time| Time(time));
        Ok(stats)
    }

    /// Counts a copy that `src` sent at `time`.
    fn record(&mut self, time: Time, src: &str) {
        if self.total == 0 {
            self.first = time;
        }
        self.total += 1;
        self.last = time;

        let next_power = self
            .powers_of_ten
            .last()
            .map_or(10, |(count, _)| count * 10);
        if self.total == next_power {
            self.powers_of_ten.push((next_power, time));
        }

        // The entry API would allocate the name for each of millions of copies.
        match self.senders.get_mut(src) {
            Some(count) => *count += 1,
            None => {
                self.senders.insert(src.to_owned(), 1);
            }
        }
    }

    /// Returns the node that sent the most copies, and their number.
    pub(super) fn busiest(&self) -> Option<(&str, u64)> {
        let busiest = self.senders.iter().max_by_key(|(_, count)| **count);
        busiest.map(|(name, &count)| (name.as_str(), count))
    }
}
