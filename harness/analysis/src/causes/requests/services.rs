//! Finds lost updates and stale reads by following the contents of the key-value services.
//!
//! This is a lost update, because n0 overwrites n2's 7 without having read it:
//!
//! ```text
//!   n0  read ─► 5 ─────────────── write 8 ─►
//!   n2     read ─► 5 ── write 7 ─►
//! ```

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};
use swelkie_checkers::{Anomaly, AnomalyKind, History, Nanos};
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::timestamp;
use swelkie_store::report::{Cause, Reason};

use super::message::{RequestId, RpcMessage};
use crate::causes::{count_anomalies, positions};

/// One key of a service. Keys and values are JSON text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Location {
    service: String,
    key: String,
}

/// A write or cas that took effect.
#[derive(Clone, Debug)]
struct Write {
    writer: String,
    value: String,
    time: Nanos,
}

/// The lost updates of one key.
#[derive(Clone, Debug)]
pub(super) struct LostUpdates {
    /// The first write that was lost, and the write that replaced it without reading it.
    lost: Write,
    replacement: Write,
    count: u64,
}

/// A read from a service that returned an overwritten value.
#[derive(Clone, Debug)]
pub(super) struct StaleRead {
    location: Location,
    returned: String,
    /// The time of the reply.
    time: Nanos,
    /// The write of the value that was current at that time.
    current: Write,
}

/// The lost updates and stale reads of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct ServiceFindings {
    pub lost_updates: BTreeMap<Location, LostUpdates>,
    /// For each node, the last stale value that a service returned to it.
    pub stale_reads: BTreeMap<String, StaleRead>,
}

/// The current value of one key of a service.
struct StoredValue {
    write: Write,
    /// The nodes that have seen this value.
    seen_by: FxHashSet<String>,
}

/// A write or cas whose reply has not been delivered.
#[derive(Clone)]
struct PendingWrite {
    key: String,
    value: String,
}

/// A model of the services' contents, and of what each node knows about them.
#[derive(Default)]
pub(super) struct ServiceTracker {
    findings: ServiceFindings,
    stored: FxHashMap<Location, StoredValue>,
    /// The key of each read whose reply has not been delivered.
    reads: FxHashMap<RequestId, String>,
    writes: FxHashMap<RequestId, PendingWrite>,
    /// The number of reads minus that of writes and `cas`, by node and location, since it started.
    reads_minus_writes: FxHashMap<(String, Location), i64>,
}

impl ServiceTracker {
    /// Records that a new incarnation of `node` starts, which knows none of the earlier reads.
    pub(super) fn on_start(&mut self, node: &str) {
        self.reads.retain(|request, _| request.sender != node);
        self.reads_minus_writes
            .retain(|(reader, _), _| reader != node);
    }

    /// Records that a service received a request.
    pub(super) fn on_request_delivered(&mut self, time: Nanos, message: RpcMessage) {
        let Some(key) = message.key else {
            return;
        };
        match (&*message.kind, message.value) {
            ("read", _) => {
                self.reads.insert(message.request, key);
            }
            // Only the reply shows whether a cas took effect.
            ("cas", Some(value)) => {
                // A cas uses up a read, but need not follow one: it may create the key.
                let sender = message.request.sender.clone();
                let location = Location::new(&message.server, &key);
                if let Some(unmatched @ 1..) = self.reads_minus_writes.get_mut(&(sender, location))
                {
                    *unmatched -= 1;
                }
                self.writes
                    .insert(message.request, PendingWrite { key, value });
            }
            ("write", Some(value)) => {
                let location = Location::new(&message.server, &key);
                let write = Write {
                    writer: message.request.sender.clone(),
                    value: value.clone(),
                    time,
                };
                self.writes
                    .insert(message.request, PendingWrite { key, value });
                self.check_for_lost_update(&location, &write);
                self.store(location, write);
            }
            _ => {}
        }
    }

    /// Records that a node or service sent a reply.
    pub(super) fn on_reply_sent(&mut self, time: Nanos, reply: &RpcMessage) {
        match (&*reply.kind, &reply.value) {
            ("cas_ok", _) => {
                if let Some(cas) = self.writes.get(&reply.request).cloned() {
                    let write = Write {
                        writer: reply.request.sender.clone(),
                        value: cas.value,
                        time,
                    };
                    self.store(Location::new(&reply.server, &cas.key), write);
                }
            }
            ("read_ok", Some(value)) => self.check_for_stale_read(time, reply, value),
            _ => {}
        }
    }

    /// Records what a node learned from a reply.
    pub(super) fn on_reply_delivered(&mut self, reply: RpcMessage) {
        let node = &reply.request.sender;

        if let Some(write) = self.writes.remove(&reply.request)
            && let Some(current) =
                self.stored_if_current(&Location::new(&reply.server, &write.key), &write.value)
        {
            // A writer has seen its own write.
            current.seen_by.insert(node.clone());
        } else if let Some(key) = self.reads.remove(&reply.request) {
            self.on_read_completed(&reply, Location::new(&reply.server, &key));
        }
    }

    /// Records that a node received the `reply` to its read of `location`.
    fn on_read_completed(&mut self, reply: &RpcMessage, location: Location) {
        let node = &reply.request.sender;

        // A reader has seen the stored value, unless the reply is an error or is outdated by now.
        if reply.kind == "read_ok"
            && let Some(value) = &reply.value
            && let Some(current) = self.stored_if_current(&location, value)
        {
            current.seen_by.insert(node.clone());
        }

        // Even a failed read can begin a read-modify-write, since the key may not exist yet.
        *self
            .reads_minus_writes
            .entry((node.clone(), location))
            .or_default() += 1;
    }

    /// Returns the entry for `location`, if it currently holds `value`.
    fn stored_if_current(&mut self, location: &Location, value: &str) -> Option<&mut StoredValue> {
        let stored = self.stored.get_mut(location)?;
        (stored.write.value == value).then_some(stored)
    }

    fn check_for_stale_read(&mut self, time: Nanos, reply: &RpcMessage, returned: &str) {
        let Some(key) = self.reads.get(&reply.request) else {
            return;
        };
        let location = Location::new(&reply.server, key);
        if let Some(current) = self.stored.get(&location)
            && current.write.value != returned
        {
            let stale = StaleRead {
                location,
                returned: returned.to_owned(),
                time,
                current: current.write.clone(),
            };
            let node = reply.request.sender.clone();
            self.findings.stale_reads.insert(node, stale);
        }
    }

    /// Counts a lost update if `write` is part of a read-modify-write, and replaces a different
    /// value that its writer has not seen.
    fn check_for_lost_update(&mut self, location: &Location, write: &Write) {
        let follows_read = self.match_with_read(&write.writer, location);
        if !follows_read {
            return;
        }

        let Some(current) = self.stored.get(location) else {
            return;
        };
        if current.seen_by.contains(&write.writer) || current.write.value == write.value {
            return;
        }

        let updates = self
            .findings
            .lost_updates
            .entry(location.clone())
            .or_insert_with(|| LostUpdates {
                lost: current.write.clone(),
                replacement: write.clone(),
                count: 0,
            });
        updates.count += 1;
    }

    /// Counts a write, and returns `true` if `writer` had read `location` more often than written
    /// it. A node that reads before each write means to preserve the value, even if it wrote it.
    fn match_with_read(&mut self, writer: &str, location: &Location) -> bool {
        let key = (writer.to_owned(), location.clone());
        let balance = self.reads_minus_writes.entry(key).or_default();
        let has_unmatched_read = *balance > 0;
        *balance -= 1;
        has_unmatched_read
    }

    fn store(&mut self, location: Location, write: Write) {
        // Writing the current value again changes nothing that a reader could have missed.
        let current = self.stored.get(&location);
        if current.is_none_or(|current| current.write.value != write.value) {
            let seen_by = FxHashSet::default();
            self.stored.insert(location, StoredValue { write, seen_by });
        }
    }

    pub(super) fn finish(self) -> ServiceFindings {
        self.findings
    }
}

impl Location {
    fn new(service: &str, key: &str) -> Location {
        Location {
            service: service.to_owned(),
            key: key.to_owned(),
        }
    }
}

impl ServiceFindings {
    /// Attributes every anomaly that a lost update can produce to the lost updates of one key.
    /// Returns `None` if there are no lost updates or no such anomalies.
    pub(super) fn lost_update_cause(&self, anomalies: &[Anomaly]) -> Option<Cause> {
        // Prefer the key with the longest value, so that a log is chosen over an offset into it.
        let (location, updates) = self
            .lost_updates
            .iter()
            .max_by_key(|(_, updates)| (updates.lost.value.len(), updates.count))?;

        let explained = positions(anomalies, |anomaly| anomaly.kind.may_follow_lost_update());
        let first = &anomalies[*explained.first()?];
        let symptom = first.text.lines().next().unwrap_or_default();
        let cases = explained
            .iter()
            .map(|&index| &anomalies[index].kind)
            .map(|kind| (kind.clone(), count_anomalies(anomalies, kind)))
            .collect();

        Some(Cause {
            // The key omits the anomaly kind, which varies from run to run.
            key: Reason::Overwritten.name().to_owned(),
            kind: None,
            reason: Some(Reason::Overwritten),
            cases,
            text: Some(format!("{symptom}. {}", updates.describe(location))),
            faults: Vec::new(),
            anomalies: explained,
        })
    }

    /// Returns the cause of the wrong sums that a node computed while a service returned a stale
    /// value to it, or `None` if there are none.
    pub(super) fn stale_read_cause(
        &self,
        anomalies: &[Anomaly],
        history: &History,
    ) -> Option<Cause> {
        let explained = positions(anomalies, |anomaly| {
            self.stale_read_behind(anomaly, history).is_some()
        });
        let first = &anomalies[*explained.first()?];
        let stale = self.stale_read_behind(first, history)?;

        let text = format!(
            "{}. {} returned the stale value {} for key {}, which had been {} since {}",
            first.text,
            stale.location.service,
            short(&stale.returned),
            short(&stale.location.key),
            short(&stale.current.value),
            timestamp(stale.current.time),
        );
        let group = Cause::unexplained(AnomalyKind::WrongSum, explained.len() as u64, explained);
        Some(group.explained_by(Reason::StaleRead, text))
    }

    /// Returns the stale read that a node made while it computed a wrong sum.
    fn stale_read_behind(&self, anomaly: &Anomaly, history: &History) -> Option<&StaleRead> {
        if anomaly.kind != AnomalyKind::WrongSum {
            return None;
        }
        let stale = self.stale_reads.get(anomaly.node_name.as_deref()?)?;
        let read = &history.operations[*anomaly.operations.first()?];
        let during = read.invoked..=read.completed.unwrap_or(Nanos::MAX);
        during.contains(&stale.time).then_some(stale)
    }
}

impl LostUpdates {
    fn describe(&self, location: &Location) -> String {
        let owner = if self.lost.writer == self.replacement.writer {
            "its own".to_owned()
        } else {
            format!("{}'s", self.lost.writer)
        };
        format!(
            "In {}, {} to key {} replaced a value that the writer had not read, first at {}: \
             {} wrote {} over {owner} {}, written at {}",
            location.service,
            counted(self.count, "write", "writes"),
            short(&location.key),
            timestamp(self.replacement.time),
            self.replacement.writer,
            short(&self.replacement.value),
            short(&self.lost.value),
            timestamp(self.lost.time),
        )
    }
}
