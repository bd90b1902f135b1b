//! Reduces each entry of a run's timeline to a small [`Digest`]. The digests hold the facts that
//! are needed to choose the entries that lead up to an anomaly.
//!
//! Each anomaly is given as a [`Focus`], and its *subject* is the key or value that it is about.
//! The digests are computed for several anomalies in one pass, because a run can have millions of
//! events.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, Hash};
use std::io;
use std::time::Duration;

use rustc_hash::{FxBuildHasher, FxHashMap};
use swelkie_faults::FaultEdge;
use swelkie_protocol::Time;
use swelkie_store::archive::Archive;
use swelkie_store::timeline::{Activity, EventKind, EventType, Message, ProcessEvent};

use super::entries::{Entries, Entry, Filter};
use super::focus::Focus;
use super::routine::{Changes, Content, Series};
use super::subject::{has_key, numbers};

/// A set of anomalies, with one bit for the index of each [`Focus`].
pub(super) type FocusSet = u16;

/// The maximum number of disk calls that share a line.
const MAX_CALLS_PER_LINE: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// The start of a fault, or the damage that it did to a file.
    FaultStart,
    /// The end of a fault, or a note about omitted records.
    Fault,
    /// An exit or a restart.
    Outage,
    Invocation,
    Completion,
    /// A client's request or the reply to it, which the entries of the operation already show.
    ClientMessage,
    Message,
    Segment,
    Log,
    Disk,
    /// A first start, or an assertion that held.
    Noise,
}

/// The keys and values that an entry is about.
#[derive(Clone, Copy, Default)]
pub(super) struct Topic {
    /// The anomalies whose key or value the entry mentions. An entry can also inherit these from
    /// the message that it reacts to.
    pub subjects: FocusSet,
    /// `true` if the entry is about any key.
    pub has_key: bool,
}

/// The facts about one entry of the timeline.
pub(super) struct Digest {
    /// The index of the event in the run's timeline.
    pub sequence: usize,
    pub time: Time,
    pub class: Class,
    /// The [hashes](hash) of the sender and the recipient. For an entry that is not a message, both
    /// are the hash of its node.
    pub places: [u64; 2],
    /// A hash that identifies similar entries: those of one node that differ only in their numbers
    /// and recipients.
    pub shape: u64,
    /// The fields that differ from the previous entry with these places and this shape.
    pub changes: Changes,
    pub topic: Topic,
    /// The anomalies of which the entry is evidence.
    pub evidence: FocusSet,
    /// `true` for an event of a [featured](Focus::featured) operation.
    pub is_featured: bool,
    /// For a message, the sequence number and the time of its last delivery.
    pub delivery: Option<(usize, Time)>,
    /// `true` for a message of which the network made a copy.
    pub is_duplicated: bool,
    /// For a disk call, the sequence numbers of the calls that the node made right afterward.
    pub further_calls: Vec<usize>,
}

pub(super) fn hash(value: impl Hash) -> u64 {
    FxBuildHasher.hash_one(value)
}

/// Reads the entries up to the last evidence of any of `foci`. There must be no more `foci` than a
/// [`FocusSet`] has bits.
pub(super) fn read(archive: &Archive, foci: &[Focus]) -> io::Result<Vec<Digest>> {
    let end = foci.iter().map(|focus| focus.end).max().unwrap_or_default();
    let filter = Filter {
        // The bound is exclusive.
        to: Some(end + Duration::from_nanos(1)),
        ..Filter::default()
    };
    let mut reader = Reader {
        archive,
        foci,
        digests: Vec::new(),
        in_flight: BTreeMap::new(),
        requests: FxHashMap::default(),
        unanswered: FxHashMap::default(),
        last_received: FxHashMap::default(),
        open_calls: FxHashMap::default(),
        series: Series::default(),
    };
    for entry in Entries::read(archive, &filter) {
        reader.add(&entry?);
    }
    Ok(reader.digests)
}

/// A message that its recipient may react to.
struct Delivery {
    link: [u64; 2],
    /// The hash of the message's type.
    kind: u64,
    topic: Topic,
}

struct Reader<'a> {
    archive: &'a Archive,
    foci: &'a [Focus<'a>],
    digests: Vec<Digest>,
    /// The messages in flight, by the sequence number of their delivery.
    in_flight: BTreeMap<usize, Delivery>,
    /// The topics of requests, by link and `msg_id`.
    requests: FxHashMap<([u64; 2], u64), Topic>,
    /// The last message that was delivered on each link, until its recipient sends something back.
    unanswered: FxHashMap<[u64; 2], Delivery>,
    /// The topic of the last delivery to each node.
    last_received: FxHashMap<u64, Topic>,
    /// For each node whose last action was a disk call, the index of that call's digest.
    open_calls: FxHashMap<u64, usize>,
    series: Series,
}

impl Reader<'_> {
    fn add(&mut self, entry: &Entry) {
        while let Some(delivery) = self.in_flight.first_entry()
            && *delivery.key() < entry.sequence
        {
            let delivery = delivery.remove();
            let [_, dest] = delivery.link;
            self.last_received.insert(dest, delivery.topic);
            // End the recipient's group of disk calls, because later calls may be a reaction to
            // this message.
            self.open_calls.remove(&dest);
            self.unanswered.insert(delivery.link, delivery);
        }

        let mut digest = Digest {
            sequence: entry.sequence,
            time: entry.event.time,
            class: Class::Fault,
            places: [0; 2],
            shape: 0,
            topic: Topic::default(),
            evidence: self.select(|focus| focus.is_evidence(entry)),
            changes: Changes::default(),
            is_featured: false,
            delivery: None,
            is_duplicated: false,
            further_calls: Vec::new(),
        };
        match &entry.event.kind {
            EventKind::Fault(fault) if fault.edge == FaultEdge::Start => {
                digest.class = Class::FaultStart;
            }
            EventKind::Fault(_) | EventKind::Omit(_) => {}
            EventKind::Operation(operation) => {
                digest.class = match operation.kind {
                    EventType::Invoke => Class::Invocation,
                    EventType::Ok | EventType::Fail | EventType::Info => Class::Completion,
                };
                let mut foci = self.foci.iter();
                digest.is_featured = foci.any(|focus| focus.featured.contains(&operation.op));
                digest.places = [hash(&operation.node); 2];
                digest.shape = hash((digest.places, operation.kind.as_str(), &operation.f));
                digest.topic = self.topic(&format!("{} {}", operation.f, operation.value));
            }
            EventKind::Process(process) => self.fill_process(&mut digest, process),
            EventKind::Send(message)
            | EventKind::Deliver(message)
            | EventKind::Duplicate { message, .. }
            | EventKind::Drop { message, .. } => {
                self.fill_message(&mut digest, message, entry);
            }
        }

        let [node, _] = digest.places;
        if digest.class == Class::Disk {
            if let Some(&index) = self.open_calls.get(&node)
                && self.digests[index].further_calls.len() + 1 < MAX_CALLS_PER_LINE
            {
                self.digests[index].further_calls.push(digest.sequence);
                self.digests[index].topic.subjects |= digest.topic.subjects;
                return;
            }
            self.open_calls.insert(node, self.digests.len());
        } else if digest.class != Class::Invocation
            && let Some(index) = self.open_calls.remove(&node)
        {
            // Give the preceding disk calls the subjects of this entry, because a node usually
            // stores the data that it is about to send.
            self.digests[index].topic.subjects |= digest.topic.subjects;
        }
        self.digests.push(digest);
    }

    fn fill_process(&mut self, digest: &mut Digest, process: &ProcessEvent) {
        let node = hash(&process.node);
        let received = self.last_received.get(&node).copied().unwrap_or_default();
        let (class, text) = match &process.activity {
            Activity::Damage(_) => (Class::FaultStart, ""),
            Activity::LogsOmitted => (Class::Fault, ""),
            Activity::Start if process.incarnation == 0 => (Class::Noise, ""),
            Activity::Assertion { failed: false, .. } => (Class::Noise, ""),
            Activity::Start | Activity::Exit { .. } => (Class::Outage, ""),
            Activity::Log { text } | Activity::Assertion { text, .. } => {
                (Class::Log, text.as_str())
            }
            Activity::DiskError(call) => (Class::Log, call.file.as_str()),
            Activity::Disk(call) => (Class::Disk, call.file.as_str()),
        };
        digest.class = class;
        digest.places = [node; 2];
        let content = Content::parse(text);
        digest.shape = hash((node, class as u8, content.shape));
        digest.changes = self
            .series
            .push(digest.places, digest.shape, content.values);

        if class == Class::Disk {
            digest.topic = received;
        } else if class == Class::Log {
            // Leave `has_key` unset for a log line. Setting it could exclude a line about another
            // key from the excerpt, but a rare line is worth showing whichever key it is about.
            let own = self.topic(text);
            digest.topic.subjects = own.subjects;
            if !own.has_key {
                digest.topic.subjects |= received.subjects;
            }
        }
    }

    fn fill_message(&mut self, digest: &mut Digest, message: &Message, entry: &Entry) {
        let body = entry.body().unwrap_or_default();
        let link @ [src, dest] = [hash(&message.src), hash(&message.dest)];
        let has_client =
            self.archive.is_client(&message.src) || self.archive.is_client(&message.dest);
        digest.class = if message.is_segment {
            Class::Segment
        } else if has_client && self.archive.report.spec.client.is_none() {
            Class::ClientMessage
        } else {
            Class::Message
        };
        digest.places = link;
        digest.delivery = entry
            .outcomes
            .iter()
            .rfind(|outcome| matches!(outcome.event.kind, EventKind::Deliver(_)))
            .map(|delivery| (delivery.sequence, delivery.event.time));
        let kind = hash(&message.kind);
        digest.is_duplicated = entry
            .outcomes
            .iter()
            .any(|outcome| matches!(outcome.event.kind, EventKind::Duplicate { .. }));
        if message.is_segment || digest.delivery.is_none() {
            digest.shape = hash((src, kind, digest.delivery.is_some()));
        } else {
            let content = Content::parse(body);
            digest.shape = hash((src, content.shape));
            digest.changes = self.series.push(link, digest.shape, content.values);
        }

        // A reply that names no key is about what its request was about. Without `in_reply_to`,
        // the next message in the other direction counts as the reply if it has another type.
        let own = self.topic(body);
        let previous = self.unanswered.remove(&[dest, src]);
        let request = match message.in_reply_to {
            Some(msg_id) => self.requests.remove(&([dest, src], msg_id)),
            None => match previous {
                Some(previous) if previous.kind != kind => Some(previous.topic),
                _ => None,
            },
        };
        digest.topic = match request {
            Some(request) if !own.has_key && request.has_key => request,
            Some(request) if !own.has_key => Topic {
                subjects: own.subjects | request.subjects,
                has_key: false,
            },
            _ => own,
        };

        // Remember only the topic that the message itself mentions, and not one that it inherited.
        // Otherwise a topic would pass back and forth between two nodes forever.
        if let Some(msg_id) = message.msg_id {
            self.requests.insert((link, msg_id), own);
        }
        if let Some((sequence, _)) = digest.delivery {
            self.in_flight.insert(
                sequence,
                Delivery {
                    link,
                    kind,
                    topic: own,
                },
            );
        }
    }

    fn topic(&self, text: &str) -> Topic {
        let numbers = numbers(text);
        Topic {
            subjects: self.select(|focus| focus.subject.is_in(&numbers)),
            has_key: has_key(&numbers),
        }
    }

    fn select(&self, is_selected: impl Fn(&Focus) -> bool) -> FocusSet {
        self.foci
            .iter()
            .enumerate()
            .filter(|(_, focus)| is_selected(focus))
            .map(|(index, _)| 1 << index)
            .sum()
    }
}
