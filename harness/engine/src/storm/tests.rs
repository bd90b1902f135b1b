//! Tests that distinguish message storms from heavy but bounded traffic.

use std::time::Duration;

use serde_json::json;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

use super::{DEFAULT_LIMIT, StormDetector, StormEvidence};

const NODE: Endpoint = Endpoint(0);
const OTHER: Endpoint = Endpoint(1);
const CLIENT: Endpoint = Endpoint(9);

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
            (0..fanout).for_each(|_| self.detector.on_peer_send(NODE));
            let body = Body::encode(&body(number));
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
        self.detector.ongoing_storm(|_| true).is_some()
    }
}

#[test]
fn detection_is_independent_of_node_speed() {
    for read_time in [Duration::from_micros(5), Duration::from_millis(50)] {
        let mut fixture = Fixture::new(read_time);
        for copies in [0, 1, 20, 80, 300] {
            assert_eq!(fixture.request(copies, 2), None);
            assert_eq!(fixture.has_storm(), copies > 60, "{copies}");
        }
        let evidence = fixture
            .request(2 * DEFAULT_LIMIT, 2)
            .expect("the limit should be exceeded");
        assert_eq!(evidence.copies, DEFAULT_LIMIT + 1);
        assert_eq!((evidence.src, evidence.dest), (OTHER, NODE));
    }
}

#[test]
fn subsided_burst_is_not_a_storm() {
    let mut fixture = Fixture::new(Duration::from_millis(1));
    fixture.request(80, 2);
    fixture.request(2000, 2);
    assert!(fixture.has_storm());
    fixture.request(3, 2);
    assert!(!fixture.has_storm());
}

#[test]
fn steady_circulation_is_not_a_storm() {
    let mut fixture = Fixture::new(Duration::from_millis(1));
    for copies in [600, 640, 610, 620, 640, 600] {
        fixture.request(copies, 1);
    }
    assert!(!fixture.has_storm());
}

#[test]
fn retries_to_hung_node_are_ignored() {
    let mut fixture = Fixture::new(Duration::from_millis(50));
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
    let mut fixture = Fixture::new(Duration::from_millis(50));
    fixture.request(1, 1);
    fixture
        .detector
        .on_client_request(fixture.now, NODE, CLIENT);
    for _ in 0..DEFAULT_LIMIT {
        let body = Body::encode(&json!({"type": "gossip", "messages": [1, 2]}));
        fixture.detector.on_peer_send(NODE);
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
