//! Records the values that the keys of the key-value services held, and which of them each node read.

use std::collections::BTreeMap;
use std::hash::BuildHasher as _;

use rustc_hash::{FxBuildHasher, FxHashMap};
use serde_json::Value;
use swelkie_checkers::Nanos;
use swelkie_engine::services::SeqKv;
use swelkie_protocol::text::short;

use super::message::{RequestId, RpcMessage};

/// One key of a service. The key is JSON text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::causes) struct Location {
    pub service: String,
    pub key: String,
}

/// What happened to each key.
pub(in crate::causes) type ServiceLog = BTreeMap<Location, KeyLog>;

/// What happened to one key.
#[derive(Clone, Debug, Default)]
pub(in crate::causes) struct KeyLog {
    /// The writes that took effect, in order. A *version* is an index into this list.
    pub writes: Vec<Write>,
    /// For each node, its reads in the order in which their replies arrived.
    pub reads: BTreeMap<String, Vec<Read>>,
    /// For each node, its `cas` requests in the order in which the service answered them.
    pub attempts: BTreeMap<String, Vec<CasAttempt>>,
}

impl KeyLog {
    /// Returns the reads that `node` sent and completed from `since` to `until`, the latest first.
    pub(in crate::causes) fn reads_between(
        &self,
        node: &str,
        since: Nanos,
        until: Nanos,
    ) -> impl Iterator<Item = &Read> {
        let reads = self.reads.get(node).map_or(&[][..], Vec::as_slice);
        let completed = reads.partition_point(|read| read.received <= until);
        reads[..completed]
            .iter()
            .rev()
            .take_while(move |read| read.received >= since)
            .filter(move |read| read.sent >= since)
    }

    /// Returns the [sum](Write::sum) of a version, or 0 for a key that does not exist.
    pub(in crate::causes) fn sum(&self, version: Option<usize>) -> i128 {
        version.map_or(0, |version| self.writes[version].sum)
    }
}

/// A `write` or `cas` that took effect.
#[derive(Clone, Debug)]
pub(in crate::causes) struct Write {
    pub writer: String,
    pub is_cas: bool,
    /// The time at which the request was sent.
    pub sent: Nanos,
    /// The time at which it took effect.
    pub time: Nanos,
    /// The latest version that the writer had read when it sent the request.
    pub newest_read: Option<usize>,
    /// The value, escaped and truncated for display.
    pub excerpt: String,
    pub is_number: bool,
    /// The sum of the integers in the value, which may be a counter or a map of subtotals.
    pub sum: i128,
    /// The integers that the previous value did not contain.
    pub added: Vec<i64>,
    /// The integers of the previous value that are gone, each with the version that added it.
    pub removed: Vec<(i64, usize)>,
}

/// A `cas` that the service has answered.
#[derive(Clone, Copy, Debug)]
pub(in crate::causes) struct CasAttempt {
    pub sent: Nanos,
    /// The [sum](Write::sum) of the new value, minus that of the expected one.
    pub step: i128,
    pub succeeded: bool,
}

/// A read whose reply was delivered.
#[derive(Clone, Copy, Debug)]
pub(in crate::causes) struct Read {
    /// `true` if the request was a `cas` from a value to itself, which only confirmed that value.
    pub is_cas: bool,
    pub sent: Nanos,
    pub received: Nanos,
    /// The version that was returned, or `None` if the key was not found.
    pub returned: Option<usize>,
    /// The latest version at the time of the reply.
    pub current: Option<usize>,
}

/// A request to a service, or the reply to a read, while it is in flight.
pub(super) enum ServiceMessage {
    Request(RequestId, Request),
    ReadReply(String, Location, Read),
}

/// A `read`, `write` or `cas`.
#[derive(Clone)]
pub(super) struct Request {
    location: Location,
    /// The new value, as JSON text.
    value: Option<String>,
    /// The [step](CasAttempt::step) of a `cas`.
    step: Option<i128>,
    /// `true` if the new value is the one that the request expects.
    keeps_value: bool,
    sent: Nanos,
    newest_read: Option<usize>,
}

/// An integer within a value, with a hash of the names of the fields that lead to it.
type Element = (u64, i64);

#[derive(Default)]
struct KeyState {
    log: KeyLog,
    /// The latest version with each value, by the hash of the value.
    versions: FxHashMap<u64, usize>,
    /// For each element of the current value, the version that added each of its occurrences.
    origins: BTreeMap<Element, Vec<usize>>,
    /// The latest version that each node has read.
    newest_reads: BTreeMap<String, Option<usize>>,
}

/// Builds the [`ServiceLog`] from the messages of a run.
#[derive(Default)]
pub(super) struct ServiceTracker {
    keys: BTreeMap<Location, KeyState>,
    /// The requests that a service has received, but not answered.
    received: FxHashMap<RequestId, Request>,
}

impl ServiceTracker {
    /// Records a message to or from a service. Returns the state to pass to `on_deliver` when the
    /// message arrives.
    pub(super) fn on_send(&mut self, time: Nanos, message: &RpcMessage) -> Option<ServiceMessage> {
        let node = &message.request.sender;
        if !message.is_reply {
            let location = Location {
                service: message.server.clone(),
                key: message.key.clone()?,
            };
            let state = self.keys.get(&location);
            let step = (message.kind == "cas")
                .then(|| sum(message.value.as_deref()) - sum(message.from.as_deref()));
            let request = Request {
                step,
                keeps_value: message.from == message.value,
                newest_read: state.and_then(|state| *state.newest_reads.get(node)?),
                location,
                value: message.value.clone(),
                sent: time,
            };
            return Some(ServiceMessage::Request(message.request.clone(), request));
        }

        // Only the reply shows whether a request took effect.
        let request = self.received.remove(&message.request)?;
        let state = self.keys.entry(request.location.clone()).or_default();
        if let Some(step) = request.step {
            let attempts = state.log.attempts.entry(node.clone()).or_default();
            attempts.push(CasAttempt {
                sent: request.sent,
                step,
                succeeded: message.kind == "cas_ok",
            });
        }

        let returned = match (&*message.kind, &request.value) {
            // Treat a `cas` from a value to itself as a read, because `seq-kv` may answer it from
            // an old state. If the key has never held the value, the `cas` has created the key.
            ("cas_ok", Some(value))
                if request.keeps_value
                    && request.location.service == SeqKv::NAME
                    && state.version_of(value).is_some() =>
            {
                state.version_of(value)
            }
            ("write_ok" | "cas_ok", Some(value)) => {
                state.store(time, message, &request, value);
                return None;
            }
            ("read_ok", _) => Some(state.version_of(message.value.as_deref()?)?),
            (_, None) if message.is_not_found => None,
            _ => return None,
        };
        let read = Read {
            is_cas: message.kind == "cas_ok",
            sent: request.sent,
            received: time,
            returned,
            current: state.log.writes.len().checked_sub(1),
        };
        Some(ServiceMessage::ReadReply(
            node.clone(),
            request.location,
            read,
        ))
    }

    /// Records the delivery of one copy of a message. A service executes every copy of a request.
    pub(super) fn on_deliver(&mut self, time: Nanos, message: &ServiceMessage) {
        match message {
            ServiceMessage::Request(id, request) => {
                self.received.insert(id.clone(), request.clone());
            }
            ServiceMessage::ReadReply(node, location, read) => {
                let state = self.keys.entry(location.clone()).or_default();
                let newest = state.newest_reads.entry(node.clone()).or_default();
                *newest = read.returned.max(*newest);

                let reads = state.log.reads.entry(node.clone()).or_default();
                reads.push(Read {
                    received: time,
                    ..*read
                });
            }
        }
    }

    pub(super) fn finish(self) -> ServiceLog {
        self.keys
            .into_iter()
            .map(|(location, state)| (location, state.log))
            .collect()
    }
}

impl KeyState {
    /// Returns the latest version whose value is `text`, if the key has ever held that value.
    fn version_of(&self, text: &str) -> Option<usize> {
        self.versions.get(&FxBuildHasher.hash_one(text)).copied()
    }

    /// Records that `reply` confirms the `request` to store `text`.
    fn store(&mut self, time: Nanos, reply: &RpcMessage, request: &Request, text: &str) {
        let version = self.log.writes.len();
        self.versions.insert(FxBuildHasher.hash_one(text), version);

        let value = serde_json::from_str(text).unwrap_or_default();
        let mut counts = BTreeMap::new();
        count_elements(&value, 0, &mut counts);

        let mut sum = 0;
        let mut added = Vec::new();
        for (&(path, number), &count) in &counts {
            sum += i128::from(number) * count as i128;
            let origins = self.origins.entry((path, number)).or_default();
            if origins.len() < count {
                origins.resize(count, version);
                added.push(number);
            }
        }

        let mut removed = Vec::new();
        self.origins.retain(|element, origins| {
            let count = counts.get(element).copied().unwrap_or(0);
            removed.extend(origins.drain(count..).map(|origin| (element.1, origin)));
            count > 0
        });

        self.log.writes.push(Write {
            writer: reply.request.sender.clone(),
            is_cas: reply.kind == "cas_ok",
            sent: request.sent,
            time,
            newest_read: request.newest_read,
            excerpt: short(text),
            is_number: text.trim_matches('"').parse::<i64>().is_ok(),
            sum,
            added,
            removed,
        });
    }
}

/// Returns the sum of the integers in a JSON text, or 0 if the text is missing or has no integers.
fn sum(json: Option<&str>) -> i128 {
    let value = serde_json::from_str(json.unwrap_or("null")).unwrap_or_default();
    let mut counts = BTreeMap::new();
    count_elements(&value, 0, &mut counts);
    counts
        .iter()
        .map(|(&(_, number), &count)| i128::from(number) * count as i128)
        .sum()
}

/// Counts the occurrences of each integer in `value`. `path` is a hash of the names of the fields
/// that lead to `value`. Integers are counted per path, because the logs of different keys contain
/// the same small integers.
fn count_elements(value: &Value, path: u64, counts: &mut BTreeMap<Element, usize>) {
    match value {
        Value::Number(number) => {
            if let Some(number) = number.as_i64() {
                *counts.entry((path, number)).or_default() += 1;
            }
        }
        // Many nodes serialize a value before they store it.
        Value::String(text) => {
            if let Ok(inner) = serde_json::from_str(text) {
                count_elements(&inner, path, counts);
            }
        }
        Value::Array(items) => {
            for item in items {
                count_elements(item, path, counts);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                count_elements(field, FxBuildHasher.hash_one((path, name)), counts);
            }
        }
        Value::Null | Value::Bool(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the log of a key on which n0 has made a successful `cas` for each pair of values.
    fn log_after(service: &str, changes: &[(u64, u64)]) -> KeyLog {
        let mut tracker = ServiceTracker::default();
        for (msg_id, (from, to)) in (0..).zip(changes) {
            let message = |kind: &str, is_reply| RpcMessage {
                request: RequestId {
                    sender: "n0".to_owned(),
                    msg_id,
                },
                server: service.to_owned(),
                is_reply,
                kind: kind.to_owned(),
                key: Some("0".to_owned()),
                value: Some(to.to_string()),
                from: Some(from.to_string()),
                is_not_found: false,
            };
            for message in [message("cas", false), message("cas_ok", true)] {
                if let Some(in_flight) = tracker.on_send(0, &message) {
                    tracker.on_deliver(0, &in_flight);
                }
            }
        }
        tracker.finish().pop_first().unwrap().1
    }

    #[test]
    fn cas_to_the_same_value_is_a_read_only_of_an_existing_key_of_seq_kv() {
        // The first `cas` creates the key.
        let log = log_after("seq-kv", &[(1, 1), (1, 2), (1, 1)]);
        assert_eq!(log.writes.len(), 2);
        let [read] = log.reads["n0"][..] else {
            panic!("{log:?}");
        };
        assert_eq!((read.returned, read.current), (Some(0), Some(1)));

        let log = log_after("lww-kv", &[(1, 2), (2, 2)]);
        assert_eq!((log.writes.len(), log.reads.len()), (2, 0));
    }
}
