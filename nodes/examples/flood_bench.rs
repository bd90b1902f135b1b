//! Measures the time that a flood node spends per message.
//!
//! Run with `cargo run --release --example flood_bench`. In a fully connected cluster of five
//! nodes, a broadcast causes 16 messages, and each node receives the value once as new and three
//! times as a duplicate. The benchmark times both cases and reports their weighted mean.
#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]

use std::hint::black_box;
use std::time::Instant;

use bytes::Bytes;
use swelkie_nodes::{Body, Host, Message, Seed, Time, registry};

const VALUES: usize = 200_000;

fn message(src: &str, body: String) -> Message {
    let body = Body::from_json(Bytes::from(body));
    Message {
        src: src.into(),
        dest: "n0".into(),
        body,
    }
}

fn node() -> Host {
    let mut host = Host::new(
        registry::build("flood").expect("flood"),
        Seed(1),
        Vec::new(),
    );
    let names = r#"["n0","n1","n2","n3","n4"]"#;
    let init = format!(r#"{{"type":"init","msg_id":1,"node_id":"n0","node_ids":{names}}}"#);
    host.deliver(Time::ZERO, &message("c0", init));
    let topology = r#"{"type":"topology","topology":{"n0":["n1","n2","n3","n4"]},"msg_id":2}"#;
    host.deliver(Time::ZERO, &message("c0", topology.to_owned()));
    host.drain();
    host
}

/// Delivers `messages`. Returns the nanoseconds per message and the number of messages sent.
fn measure(host: &mut Host, messages: &[Message]) -> (f64, usize) {
    let start = Instant::now();
    let mut sent = 0;
    for message in messages {
        host.deliver(Time::ZERO, black_box(message));
        sent += host.drain().map(black_box).count();
    }
    (
        start.elapsed().as_nanos() as f64 / messages.len() as f64,
        sent,
    )
}

fn main() {
    let messages_from = |src: &str| -> Vec<Message> {
        let body = |value| format!(r#"{{"type":"broadcast","message":{value}}}"#);
        (0..VALUES).map(|value| message(src, body(value))).collect()
    };
    let (first, duplicates) = (
        messages_from("n1"),
        [
            messages_from("n2"),
            messages_from("n3"),
            messages_from("n4"),
        ],
    );
    let mut best = [f64::INFINITY; 2];
    for _ in 0..7 {
        let mut host = node();
        let (new, sent) = measure(&mut host, &first);
        assert_eq!(sent, 3 * VALUES, "each value is forwarded to three peers");
        let duplicates: Vec<f64> = duplicates
            .iter()
            .map(|batch| measure(&mut host, batch).0)
            .collect();
        let duplicate = duplicates.iter().sum::<f64>() / 3.0;
        best = [best[0].min(new), best[1].min(duplicate)];
    }
    let [new, duplicate] = best;
    let mixed = (new + 3.0 * duplicate) / 4.0;
    println!(
        "best of 7: new {new:.0} ns (3 sends), duplicate {duplicate:.0} ns, mean {mixed:.0} ns per message"
    );
}
