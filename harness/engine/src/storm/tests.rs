//! Tests that distinguish message storms from heavy but bounded traffic.

use std::time::Duration;

use serde_json::json;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

use super::{DEFAULT_LIMIT, StormDetector, StormEvidence};

const NODE: Endpoint = Endpoint(0);
const OTHER: Endpoint = Endpoint(1);
const CLIENT: Endpoint = Endpoint(9);
/// A time per message at which the messages can keep a node busy.
const BUSY_READ_TIME: Duration = Duration::from_micros(50);

/// A detector that observes a single node.
struct Fixture {
    detector: StormDetector,
    now: Time,
    /// The time that the node takes to read one message.
    read_time: Duration,
}

impl Fixture {
    fn new(read_time: Duration) -> Fixture {
        let detector = StormDetector::new(DEFAULT_LIMIT, 2);
        let now = Time::ZERO;
        Fixture {
            detector,
            now,
            read_time,
        }
    }

    /// Simulates one client request. Before replying, the node receives `copies` copies of a
    /// message and sends `fanout` messages for each.
    fn request(&mut self, copies: u64, fanout: u64) -> Option<StormEvidence> {
        let copy = |number| json!({"type": "tell", "message": 7, "msg_id": number});
        self.request_with(copies, fanout, copy)
    }

    fn request_with(
        &mut self,
        copies: u64,
        fanout: u64,
        body: impl Fn(u64) -> serde_json::Value,
    ) -> Option<StormEvidence> {
        self.detector.on_client_request(self.now, NODE, CLIENT);
        for number in 0..copies {
            self.now = self.now + self.read_time;
            let body = Body::encode(&body(number));
            (0..fanout).for_each(|_| self.detector.on_peer_send((NODE, OTHER), &body));
            let evidence = self
                .detector
                .on_peer_receive(self.now, (OTHER, NODE), &body);
            if evidence.is_some() {
                return evidence;
            }
        }
        self.detector.on_client_reply(NODE, CLIENT);
        None
    }

    fn has_storm(&self) -> bool {
        self.detector.storm_of_busy_node(self.now).is_some()
    }
}

#[test]
fn backlog_of_a_slow_node_is_only_a_suspicion() {
    for (read_time, is_storm) in [(BUSY_READ_TIME, true), (Duration::from_millis(50), false)] {
        let mut fixture = Fixture::new(read_time);
        for copies in [0, 1, 20, 80, 300] {
            assert_eq!(fixture.request(copies, 2), None);
            let backlogs = fixture.detector.large_backlogs();
            assert_eq!(backlogs.count() > 0, copies > 60, "{copies}");
        }

        let evidence = fixture.request(2 * DEFAULT_LIMIT, 2);
        assert_eq!(
            evidence.map(|storm| (storm.copies, storm.src, storm.dest)),
            is_storm.then_some((DEFAULT_LIMIT + 1, OTHER, NODE))
        );
    }
}

#[test]
fn subsided_burst_is_not_a_storm() {
    let mut fixture = Fixture::new(BUSY_READ_TIME);
    fixture.request(80, 2);
    fixture.request(2000, 2);
    assert!(fixture.has_storm());
    fixture.request(3, 2);
    assert!(!fixture.has_storm());
}

#[test]
fn steady_circulation_is_not_a_storm() {
    let mut fixture = Fixture::new(BUSY_READ_TIME);
    for copies in [600, 640, 610, 620, 640, 600] {
        fixture.request(copies, 1);
    }
    assert!(!fixture.has_storm());
}

#[test]
fn retries_to_hung_node_are_ignored() {
    let mut fixture = Fixture::new(BUSY_READ_TIME);
    fixture.request(1, 1);
    fixture
        .detector
        .on_client_request(fixture.now, NODE, CLIENT);
    for _ in 0..2 * DEFAULT_LIMIT {
        let body = Body::encode(&json!({"type": "tell", "message": 7}));
        assert_eq!(
            fixture
                .detector
                .on_peer_receive(fixture.now, (OTHER, NODE), &body),
            None
        );
    }
    assert!(!fixture.has_storm());
}

#[test]
fn gossip_to_unresponsive_node_is_ignored() {
    let mut fixture = Fixture::new(BUSY_READ_TIME);
    fixture.request(1, 1);
    fixture
        .detector
        .on_client_request(fixture.now, NODE, CLIENT);
    for _ in 0..DEFAULT_LIMIT {
        let body = Body::encode(&json!({"type": "gossip", "messages": [1, 2]}));
        fixture.detector.on_peer_send((NODE, OTHER), &body);
        assert_eq!(
            fixture
                .detector
                .on_peer_receive(fixture.now, (OTHER, NODE), &body),
            None
        );
    }
    assert!(!fixture.has_storm());
}

#[test]
fn answered_copies_are_ignored() {
    let mut detector = StormDetector::new(100, 2);
    detector.on_client_request(Time::ZERO, NODE, CLIENT);
    for id in 0..1000 {
        // The messages in between need no reply, and are no copies.
        let gossip = Body::encode(&json!({"type": "gossip", "round": id, "msg_id": 1000 + id}));
        detector.on_peer_receive(Time::ZERO, (OTHER, NODE), &gossip);

        let request = Body::encode(&json!({"type": "get", "msg_id": id}));
        let evidence = detector.on_peer_receive(Time::ZERO, (OTHER, NODE), &request);
        assert_eq!(evidence, None);

        let reply = Body::encode(&json!({"type": "get_ok", "in_reply_to": id}));
        detector.on_peer_send((NODE, OTHER), &reply);
    }
    assert_eq!(detector.large_backlogs().count(), 0);
}

#[test]
fn distinct_messages_and_replies_are_ignored() {
    let mut fixture = Fixture::new(Duration::from_micros(5));
    for copies in [10, 100, 1000, 5 * DEFAULT_LIMIT] {
        let distinct = |number| json!({"type": "tell", "message": number, "term": 4});
        assert_eq!(fixture.request_with(copies, 2, distinct), None);
        let reply = |number| json!({"type": "tell_ok", "in_reply_to": number});
        assert_eq!(fixture.request_with(copies, 2, reply), None);
        let error = |_| json!({"type": "error", "code": 11});
        assert_eq!(fixture.request_with(copies, 2, error), None);
    }
    assert!(!fixture.has_storm());
}

#[test]
fn busy_node_may_be_polling_or_catching_up() {
    let mut polling = Fixture::new(Duration::from_millis(10));
    polling.request(300, 2);
    assert_eq!(polling.detector.storm_of_busy_node(polling.now), None);

    let mut flooded = Fixture::new(Duration::from_micros(50));
    flooded.request(300, 2);
    assert!(flooded.detector.storm_of_busy_node(flooded.now).is_some());

    flooded.detector.on_fault_end(flooded.now);
    assert_eq!(flooded.detector.storm_of_busy_node(flooded.now), None);
}
