//! Derives the timers and the message types of nodes from the journal of a run.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead};
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_engine::journal::SegmentKind;
use swelkie_engine::listed_actions;
use swelkie_faults::Request;
use swelkie_protocol::{Header, NodeId, Time};
use swelkie_spec::RunSpec;
use swelkie_store::journal::{self, Observer, SentMessage, Stamp};

use super::kinds::{MessageKind, Segment, TagOffsets, Transmission};
use super::{MessageRole, median};

/// The maximum number of message types that one run contributes.
const MAX_TYPES: usize = 64;
/// The maximum length of a message type in a profile, in bytes.
const MAX_TYPE_LENGTH: usize = 64;

/// The time after a delivery within which a send counts as a reaction to the delivery.
const REACTION_TIME: Duration = Duration::from_millis(2);
/// The reaction time in a live run, in which computing and syncing take time.
const LIVE_REACTION_TIME: Duration = Duration::from_millis(30);

/// The number of regular intervals that make a timer periodic.
const MIN_PERIODS: usize = 3;
/// The largest factor by which the intervals of a periodic timer may differ. This allows for a
/// jitter of half the period.
const PERIOD_TOLERANCE: f64 = 2.5;

/// A summary of the messages that the nodes sent in one run.
///
/// A send that does not directly follow a delivery is attributed to a timer.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    /// The number of messages of each type to nodes and services.
    pub peer_messages: BTreeMap<MessageKind, u64>,
    /// The number of messages of each type to clients, except during startup.
    pub replies: BTreeMap<MessageKind, u64>,
    /// The names of the services that have replied.
    pub services: BTreeSet<String>,
    /// The operator actions that the nodes have listed.
    pub actions: Vec<Request>,
    /// `true` if any node sent a message to another node.
    pub has_peer_traffic: bool,
    /// `true` if any node accepted a TCP connection from another node.
    pub has_connections: bool,
    /// `true` if the nodes exchange JSON messages or UDP datagrams, which can arrive twice.
    pub has_datagrams: bool,
    /// The time from a node's `init_ok` until its first timer, for the node whose timer fired
    /// first.
    pub first_timer: Option<Duration>,
    /// The intervals between the consecutive timers of each node.
    pub timer_intervals: Vec<Duration>,
    /// The data on sockets, which is not in any count until it is [classified](Traffic::classify).
    pub segments: Vec<Segment>,
    /// The messages of each type to other nodes.
    node_messages: BTreeMap<MessageKind, Vec<Transmission>>,
    /// The time and the size in bytes of each message to a node or a service, in order. Segments do
    /// not count, and neither do the messages after the time limit.
    sizes: Vec<(Time, usize)>,
}

impl Traffic {
    /// Reads the `journal` of a run of `spec`, which reached its time limit at `limit`.
    pub(super) fn read(spec: &RunSpec, limit: Time, journal: impl BufRead) -> io::Result<Traffic> {
        let mut reader = JournalReader::new(spec);
        journal::read(journal, &mut reader)?;

        let mut traffic = reader.traffic;
        // Ignore the sizes after the time limit. The final reads may be repeated many times, and
        // the data does not grow during them.
        traffic.sizes.retain(|&(time, _)| time <= limit);
        traffic.replies.remove(&"init_ok".into());
        traffic.replies.remove(&"topology_ok".into());
        Ok(traffic)
    }

    /// Moves the segments (the data on sockets) into the counts of messages. `offsets` says where
    /// the type of a segment is in its data.
    pub(super) fn classify(&mut self, offsets: &TagOffsets) {
        for segment in std::mem::take(&mut self.segments) {
            self.count_between_nodes(offsets.classify(&segment).as_ref(), segment.transmission);
        }
    }

    fn count_between_nodes(&mut self, kind: Option<&MessageKind>, transmission: Transmission) {
        count(&mut self.peer_messages, kind);
        if let Some(kind) = kind
            && self.peer_messages.contains_key(kind)
        {
            self.node_messages
                .entry(kind.clone())
                .or_default()
                .push(transmission);
        }
    }

    /// Returns the longest regular interval between the sends of timers. Intervals are measured for
    /// each type of message, and for all types together. Returns zero if there is none.
    pub(super) fn longest_period(&self) -> Duration {
        let mut periods = Vec::from_iter(regular_period(&self.timer_intervals));
        for sent in self.node_messages.values() {
            // Measure intervals per sender and not per link, because a timer may choose any
            // recipient. Skip the messages of this type that were sent in answer to another node.
            let timed = sent.iter().filter(|sent| sent.is_from_timer);
            let by_sender = timed.sorted_by_key(|sent| (sent.link[0], sent.time));
            let intervals = by_sender
                .tuple_windows()
                .filter(|(earlier, later)| earlier.link[0] == later.link[0])
                .map(|(earlier, later)| later.time.since(earlier.time))
                // Drop the tiny intervals between the copies of one broadcast.
                .filter(|&interval| interval > REACTION_TIME)
                .collect_vec();
            periods.extend(regular_period(&intervals));
        }
        periods.into_iter().max().unwrap_or_default()
    }

    /// Returns `true` if the largest messages in the last third of the messages are more than 1.5
    /// times as large as the largest in the first third.
    pub(super) fn has_growing_messages(&self) -> bool {
        // Compare the tenth largest of each third. A few messages can be large by chance, for example
        // because a leader has batched the requests that arrived together.
        const RANK: usize = 10;

        let third = self.sizes.len() / 3;
        let sizes = self.sizes.iter().map(|&(_, size)| size);
        let early = sizes.clone().take(third).k_largest(RANK).min().unwrap_or(0);
        let late = sizes.rev().take(third).k_largest(RANK).min().unwrap_or(0);
        2 * late > 3 * early
    }

    /// Returns the role of each type of message between nodes.
    pub(super) fn roles(&self) -> BTreeMap<MessageKind, MessageRole> {
        let mut roles = BTreeMap::new();
        for (kind, sent) in &self.node_messages {
            // Require more than two thirds of the messages to be responses. If a message prompts a
            // node to broadcast, the copy to that message's sender looks like a response. With
            // three nodes, that is half of the copies.
            let responses = sent.iter().filter(|sent| sent.is_response).count();
            let role = if 3 * responses > 2 * sent.len() {
                MessageRole::Response
            } else {
                MessageRole::Request
            };
            roles.insert(kind.clone(), role);
        }
        roles
    }
}

/// Returns the median of `intervals` if they are regular, which means that those between the
/// quartiles are similar. The other intervals are ignored, because they may be due to the startup.
pub(super) fn regular_period(intervals: &[Duration]) -> Option<Duration> {
    let sorted = intervals.iter().copied().sorted().collect_vec();
    let outliers = sorted.len().saturating_sub(1) / 4;
    let [min, .., max] = sorted[outliers..sorted.len() - outliers] else {
        return None;
    };
    let is_regular = sorted.len() >= MIN_PERIODS && max <= min.mul_f64(PERIOD_TOLERANCE);
    median(&sorted).filter(|_| is_regular)
}

/// The state of reading a journal.
struct JournalReader {
    traffic: Traffic,
    names: Vec<String>,
    nodes: Vec<NodeActivity>,
    reaction_time: Duration,
}

/// The ends of a message to a node, as indices of nodes.
#[derive(Clone, Copy)]
struct Route {
    /// `None` for a client or a service.
    sender: Option<usize>,
    recipient: usize,
}

/// The latest activity of a node.
#[derive(Clone, Default)]
struct NodeActivity {
    /// The time of the first send, which is the reply to `init`.
    started: Option<Time>,
    /// The time of the last delivery, or of the last send to a node or service.
    last_event: Time,
    last_timer: Option<Time>,
    /// The node that sent the last delivered message. `None` if no node sent it, or if a timer has
    /// fired since.
    last_sender: Option<usize>,
}

impl Observer for JournalReader {
    type Message = Route;

    fn on_send(&mut self, at: Stamp, message: &SentMessage) -> Option<Route> {
        // Segments to or from an adapter are traffic between a server and its clients, so do not
        // count them as messages between nodes.
        let ends = [&message.src, &message.dest];
        if message.is_segment && ends.iter().any(|name| NodeId::server_of(name).is_some()) {
            return Some(Route {
                sender: None,
                recipient: self.index_of(&message.dest)?,
            });
        }

        let [sender, recipient] =
            ends.map(|name| self.index_of(NodeId::server_of(name).unwrap_or(name)));
        if let Some(sender) = sender {
            self.count_send(Time(at.time), message, sender, recipient);
        } else if !NodeId::is_client(&message.src) {
            self.traffic.services.insert(message.src.to_string());
        }
        recipient.map(|recipient| Route { sender, recipient })
    }

    fn on_deliver(&mut self, at: Stamp, route: &mut Route) {
        let node = &mut self.nodes[route.recipient];
        node.last_event = Time(at.time);
        node.last_sender = route.sender;
    }
}

impl JournalReader {
    fn new(spec: &RunSpec) -> JournalReader {
        let names = spec.nodes();
        JournalReader {
            traffic: Traffic::default(),
            nodes: vec![NodeActivity::default(); names.len()],
            names,
            reaction_time: if spec.sim() {
                REACTION_TIME
            } else {
                LIVE_REACTION_TIME
            },
        }
    }

    /// Counts the type of a message that a node sent, and records what caused the send.
    fn count_send(
        &mut self,
        now: Time,
        message: &SentMessage,
        sender: usize,
        recipient: Option<usize>,
    ) {
        // Count only segments with new data. Handshakes would look like rare messages, and
        // retransmissions like timers.
        let segment = message.segment();
        if let Some(segment) = &segment {
            self.traffic.has_connections |= segment.kind == SegmentKind::TcpAccept;
            // If a timer opens a new connection for each exchange, the timer fired when the
            // connection was requested, and not when the data was sent.
            if segment.kind == SegmentKind::TcpConnect
                && !segment.retransmission
                && self.traffic.has_connections
                && let Some(started) = self.nodes[sender].started
            {
                self.detect_timer(sender, started, now);
            }
            if segment.bytes == 0 || segment.retransmission {
                return;
            }
        }

        let started = *self.nodes[sender].started.get_or_insert(now);

        let body = message.body.unwrap_or_default();
        let kind = plain_type(body).map(MessageKind::Typed);
        let kind = kind.as_ref();
        if recipient.is_none() && NodeId::is_client(&message.dest) {
            count(&mut self.traffic.replies, kind);
            if kind == Some(&"init_ok".into()) {
                self.add_actions(message);
            }
            return;
        }

        if !message.is_segment {
            self.traffic.sizes.push((now, body.len()));
        }
        self.detect_timer(sender, started, now);
        let Some(peer) = recipient.filter(|&recipient| recipient != sender) else {
            count(&mut self.traffic.peer_messages, kind);
            return;
        };

        self.traffic.has_peer_traffic = true;
        self.traffic.has_datagrams |=
            segment.is_none_or(|segment| segment.kind == SegmentKind::Udp);
        let transmission = Transmission {
            link: [sender, peer],
            time: now,
            is_response: self.nodes[sender].last_sender == recipient,
            is_from_timer: self.nodes[sender].last_sender.is_none(),
        };
        if message.is_segment {
            self.traffic
                .segments
                .extend(Segment::parse(body, transmission));
        } else {
            self.traffic.count_between_nodes(kind, transmission);
        }
    }

    /// Attributes a send at time `now` to a timer, unless `sender` has just been active.
    fn detect_timer(&mut self, sender: usize, started: Time, now: Time) {
        let node = &mut self.nodes[sender];

        // Each send updates `last_event`, so a burst of sends counts as at most one timer.
        let is_timer = now > node.last_event.max(started) + self.reaction_time;
        if is_timer {
            self.traffic.first_timer.get_or_insert(now - started);
            if let Some(previous) = node.last_timer.replace(now) {
                self.traffic.timer_intervals.push(now - previous);
            }
            node.last_sender = None;
        }
        node.last_event = now;
    }

    fn add_actions(&mut self, init_ok: &SentMessage) {
        for action in init_ok.body.and_then(listed_actions).unwrap_or_default() {
            if !self.traffic.actions.contains(&action) {
                self.traffic.actions.push(action);
            }
        }
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|node| node == name)
    }
}

/// Returns the type of a message, unless it has none, or the type is too long or would need
/// escaping in a schedule.
fn plain_type(body: &[u8]) -> Option<String> {
    let Header { kind, .. } = serde_json::from_slice(body).ok()?;
    let is_plain = (1..=MAX_TYPE_LENGTH).contains(&kind.len())
        && kind
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\'));
    is_plain.then(|| kind.into_owned())
}

/// Counts a message, unless it has no usable type or there are too many types.
fn count(counts: &mut BTreeMap<MessageKind, u64>, kind: Option<&MessageKind>) {
    if let Some(kind) = kind
        && (counts.len() < MAX_TYPES || counts.contains_key(kind))
    {
        *counts.entry(kind.clone()).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_transmission_of_socket_data_counts() {
        let journal = [
            r#""type":"tcp-connect""#,
            r#""type":"tcp-accept""#,
            r#""type":"tcp-data","bytes":5,"text":"hello""#,
            r#""type":"tcp-data","bytes":5,"text":"hello","retransmission":true"#,
        ]
        .map(|fields| {
            let route = r#""src":"n0","dest":"n1","socket":true"#;
            format!(r#"{{"time":0,"event":"send","id":0,{route},"body":{{{fields}}}}}"#) + "\n"
        })
        .concat();

        let spec = RunSpec::builder("lin-kv").node_count(2).build();
        let traffic = Traffic::read(&spec, Time::MAX, journal.as_bytes()).unwrap();
        assert!(traffic.has_connections && traffic.has_peer_traffic);
        assert!(!traffic.has_datagrams);
        assert_eq!(traffic.segments.len(), 1);
    }

    #[test]
    fn sends_on_sockets_show_timers() {
        let journal = [0, 3, 6]
            .map(|seconds: u64| {
                let time = seconds * 1_000_000_000;
                let route = r#""src":"n0","dest":"n1","socket":true"#;
                let body = r#"{"type":"udp","bytes":1,"text":"a"}"#;
                format!(r#"{{"time":{time},"event":"send","id":{seconds},{route},"body":{body}}}"#)
                    + "\n"
            })
            .concat();

        let spec = RunSpec::builder("g-set").node_count(2).build();
        let traffic = Traffic::read(&spec, Time::MAX, journal.as_bytes()).unwrap();
        assert_eq!(traffic.timer_intervals, [Duration::from_secs(3)]);
    }

    #[test]
    fn frequent_messages_hide_no_slow_timer() {
        let mut traffic = Traffic::default();
        for (kind, times) in [
            ("keepalive", [0, 100, 200, 300, 400]),
            ("probe", [0, 0, 2000, 4000, 6000]),
            ("update", [0, 3000, 8000, 12_000, 20_000]),
        ] {
            for millis in times {
                let transmission = Transmission {
                    time: Time::ZERO + Duration::from_millis(millis),
                    is_from_timer: true,
                    ..Transmission::default()
                };
                traffic.count_between_nodes(Some(&kind.into()), transmission);
            }
        }
        assert_eq!(traffic.longest_period(), Duration::from_secs(2));
    }

    #[test]
    fn timer_with_jitter_and_random_targets_has_a_period() {
        let mut traffic = Traffic::default();
        let mut time = Time::ZERO;
        for round in 0..30 {
            time = time + Duration::from_millis([700, 1000, 1300][round % 3]);
            // Probes and their answers look alike.
            for (delay, is_from_timer) in [(0, true), (40, false)] {
                let transmission = Transmission {
                    link: [0, 1 + round % 2],
                    time: time + Duration::from_millis(delay),
                    is_response: !is_from_timer,
                    is_from_timer,
                };
                traffic.count_between_nodes(Some(&"packet".into()), transmission);
            }
        }
        assert_eq!(traffic.longest_period(), Duration::from_secs(1));
    }

    #[test]
    fn types_that_need_escaping_are_ignored() {
        let kinds = ["vote", r#"a\"b"#, r"\u001b", ""]
            .map(|kind| plain_type(format!(r#"{{"type":"{kind}"}}"#).as_bytes()));
        assert_eq!(kinds, [Some("vote".to_owned()), None, None, None]);
    }
}
