//! What is a storm and what is only chatty.

use std::time::Duration;

use serde_json::json;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Time};

use super::{LIMIT, StormEvidence, Watch};

const NODE: Endpoint = Endpoint(0);
const OTHER: Endpoint = Endpoint(1);
const CLIENT: Endpoint = Endpoint(9);

/// What a node is handed and sends.
struct Bench {
    watch: Watch,
    now: Time,
    /// How long it takes to read a message.
    pace: Duration,
}

impl Bench {
    fn new(pace: Duration) -> Bench {
        let watch = Watch::new(LIMIT, 2);
        let now = Time::ZERO;
        Bench { watch, now, pace }
    }

    /// A client asks the node, which reads so many copies and is handed as many others, sends
    /// `answers` for each of them, and then answers.
    fn ask(&mut self, copies: u64, answers: u64) -> Option<StormEvidence> {
        let copy = |number| json!({"type": "tell", "message": 7, "msg_id": number});
        self.ask_with(copies, answers, copy)
    }

    fn ask_with(
        &mut self,
        copies: u64,
        answers: u64,
        body: impl Fn(u64) -> serde_json::Value,
    ) -> Option<StormEvidence> {
        self.watch.asked(self.now, NODE, CLIENT);
        for number in 0..copies {
            self.now = self.now + self.pace;
            (0..answers).for_each(|_| self.watch.said(NODE));
            let body = Body::encode(&body(number));
            let sighting = self.watch.heard(self.now, (OTHER, NODE), &body);
            if sighting.is_some() {
                return sighting;
            }
        }
        self.watch.answered(NODE, CLIENT);
        None
    }

    fn rages(&self) -> bool {
        self.watch.rages().is_some()
    }
}

#[test]
fn copies_are_counted_and_never_time() {
    for pace in [Duration::from_micros(5), Duration::from_millis(50)] {
        let mut bench = Bench::new(pace);
        for copies in [0, 1, 20, 80, 300] {
            assert_eq!(bench.ask(copies, 2), None);
            assert_eq!(bench.rages(), copies > 60, "{copies}");
        }
        let sighting = bench.ask(2 * LIMIT, 2).expect("a storm");
        assert_eq!(sighting.copies, LIMIT + 1);
        assert_eq!((sighting.src, sighting.dest), (OTHER, NODE));
    }
}

#[test]
fn a_storm_that_is_over_was_none() {
    let mut bench = Bench::new(Duration::from_millis(1));
    bench.ask(80, 2);
    bench.ask(2000, 2);
    assert!(bench.rages());
    bench.ask(3, 2);
    assert!(!bench.rages());
}

#[test]
fn what_goes_round_without_becoming_more_is_none() {
    let mut bench = Bench::new(Duration::from_millis(1));
    for copies in [600, 640, 610, 620, 640, 600] {
        bench.ask(copies, 1);
    }
    assert!(!bench.rages());
}

#[test]
fn a_node_that_reads_and_answers_nothing_any_more_hangs_whatever_others_send_it() {
    let mut bench = Bench::new(Duration::from_millis(50));
    bench.ask(1, 1);
    bench.watch.asked(bench.now, NODE, CLIENT);
    for _ in 0..2 * LIMIT {
        let body = Body::encode(&json!({"type": "tell", "message": 7}));
        assert_eq!(bench.watch.heard(bench.now, (OTHER, NODE), &body), None);
    }
    assert!(!bench.rages());
}

#[test]
fn a_node_that_answers_nobody_while_its_timers_go_on_is_silent_and_no_storm() {
    let mut bench = Bench::new(Duration::from_millis(50));
    bench.ask(1, 1);
    bench.watch.asked(bench.now, NODE, CLIENT);
    for _ in 0..LIMIT {
        let body = Body::encode(&json!({"type": "gossip", "messages": [1, 2]}));
        bench.watch.said(NODE);
        assert_eq!(bench.watch.heard(bench.now, (OTHER, NODE), &body), None);
    }
    assert!(!bench.rages());
}

#[test]
fn ever_different_messages_and_answers_are_none_however_many() {
    let mut bench = Bench::new(Duration::from_micros(5));
    for copies in [10, 100, 1000, 5 * LIMIT] {
        let ever_new = |number| json!({"type": "tell", "message": number, "term": 4});
        assert_eq!(bench.ask_with(copies, 2, ever_new), None);
        let answer = |number| json!({"type": "tell_ok", "in_reply_to": number});
        assert_eq!(bench.ask_with(copies, 2, answer), None);
        let error = |_| json!({"type": "error", "code": 11});
        assert_eq!(bench.ask_with(copies, 2, error), None);
    }
    assert!(!bench.rages());
}
