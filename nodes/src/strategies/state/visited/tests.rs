use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use swelkie_protocol::{Rng, Seed, Time};
use swelkie_testing::test_size;

use super::*;
use crate::node::Clocks;
use crate::registry::Registry;
use crate::strategy::probe::{PlainNames, Probe};
use crate::strategy::{ContextParts, Effects, KnownRumors, Neighbors, Payloads, Scratch};
use crate::testing::Cluster;

fn listed(rumor: u32, visited: &[u32], hops: Option<u32>) -> Message {
    Message {
        rumor: Rumor(rumor),
        visited: visited.iter().copied().map(Peer).collect(),
        hops,
    }
}

fn sent(to: &[u32], message: Message) -> Vec<(Vec<u32>, String)> {
    vec![(to.to_vec(), format!("{message:?}"))]
}

#[test]
fn skips_listed_nodes_and_lists_recipients() {
    let mut probe = Probe::<Visited>::new("visited", 9);
    probe.neighbors = vec![Peer(4), Peer(2), Peer(3)];
    assert_eq!(
        probe.broadcast(5),
        sent(&[4, 2, 3], listed(5, &[0, 2, 3, 4], None))
    );
    let incoming = listed(6, &[2, 5, 7], None);
    let forwarded = sent(&[4, 3], listed(6, &[0, 2, 3, 4, 5, 7], None));
    assert_eq!(probe.receive(2, incoming.clone()), forwarded);
    assert_eq!(probe.receive(5, incoming), []);
    assert_eq!(probe.receive(3, listed(7, &[1, 2, 3, 4], None)), []);
    assert_eq!(probe.known(), [5, 6, 7]);
}

#[test]
fn path_list_works_with_hop_limit() {
    let mut probe = Probe::<Visited>::new("visited:list=path,hops=3", 9);
    probe.neighbors = vec![Peer(2), Peer(3)];
    assert_eq!(probe.broadcast(5), sent(&[2, 3], listed(5, &[0], Some(2))));
    let incoming = listed(6, &[2, 7], Some(1));
    let forwarded = listed(6, &[0, 2, 7], Some(0));
    assert_eq!(probe.receive(2, incoming), sent(&[3], forwarded));
    assert_eq!(probe.receive(2, listed(8, &[2, 7], Some(0))), []);
}

#[test]
fn forwards_duplicates_without_memory() {
    let mut probe = Probe::<Visited>::new("visited:memory=no,list=path", 9);
    probe.neighbors = vec![Peer(2), Peer(3)];
    for from in [2, 3] {
        let incoming = listed(6, &[from], None);
        let forwarded = sent(&[5 - from], listed(6, &[0, from], None));
        assert_eq!(probe.receive(from, incoming), forwarded);
    }
}

#[test]
fn message_round_trips_through_json() {
    let text = |message: &Message| wire::encode(message, &PlainNames::default());
    let short = listed(7, &[], None);
    let long = listed(7, &[0, 12, 3], Some(4));
    assert_eq!(
        text(&short),
        r#"{"type":"broadcast","message":7,"visited":[]}"#
    );
    assert_eq!(
        text(&long),
        r#"{"type":"broadcast","message":7,"visited":["n0","n12","n3"],"hops":4}"#
    );
    for message in [short, long] {
        let decoded: Message = wire::decode(&text(&message), &mut PlainNames::default()).unwrap();
        assert_eq!(decoded.hops, message.hops);
        let mut visited = message.visited.clone();
        visited.sort_unstable();
        assert_eq!(decoded.visited, visited);
    }
}

/// Returns the number of messages for one broadcast on a complete graph, which must reach all.
fn count_messages(spec: &'static str, nodes: usize) -> usize {
    let mut cluster = Cluster::new(7, nodes, move || Registry::new().build(spec).unwrap());
    let others = |node: usize| (0..nodes).filter(|&other| other != node).collect();
    cluster.topology(&(0..nodes).map(others).collect::<Vec<_>>());
    cluster.broadcast(0, 1);
    cluster.run_for(Duration::from_secs(1));
    for node in 0..nodes {
        assert_eq!(cluster.read(node, "messages"), [1], "n{node}");
    }
    cluster.sent()
}

#[test]
fn longer_lists_need_fewer_messages() {
    assert_eq!(count_messages("flood", 5), 4 + 4 * 3);
    assert_eq!(count_messages("visited:list=path", 5), 4 + 4 * 3);
    assert_eq!(
        count_messages("visited", 5),
        4,
        "the origin lists all nodes"
    );
    // One message per simple path: 4 + 4·3 + 4·3·2 + 4·3·2·1.
    assert_eq!(count_messages("visited:list=path,memory=no", 5), 64);
    assert_eq!(count_messages("visited:list=path,memory=no,hops=2", 5), 16);
    assert_eq!(count_messages("visited:memory=no", 5), 4);
}

/// Returns `true` if one rumor reaches all `n` nodes when messages arrive in the order sent.
fn reaches_all(config: &Config, n: u32, rng: &mut Rng) -> bool {
    let mut known = KnownRumors::new(n, 1);
    let names = PlainNames::default();
    let mut scratch = Scratch::default();

    // The sender, recipient and message of each delivery. The first is the client's broadcast.
    let mut queue = VecDeque::from([(Peer(0), Peer(0), None::<Rc<Message>>)]);
    while let Some((from, id, message)) = queue.pop_front() {
        let mut effects = Effects::default();
        let mut payloads = Payloads::<Visited>::default();
        let others = Neighbors::Others {
            except: id,
            size: n,
        };
        if message.is_none() {
            known.insert(id, Rumor(0));
        }

        let mut cx = Context::new(ContextParts {
            config,
            id,
            size: n,
            now: Time::ZERO,
            clocks: Clocks::Synchronized,
            neighbors: others,
            rng,
            known: &mut known,
            row: id,
            names: &names,
            effects: &mut effects,
            payloads: &mut payloads,
            scratch: &mut scratch,
        });
        match message {
            None => Visited.on_broadcast(Rumor(0), &mut cx),
            Some(message) => Visited.on_receive(from, &message, &mut cx),
        }

        for multicast in payloads.multicasts {
            let message = Rc::new(multicast.message);
            let dests = effects.dests.iter();
            queue.extend(dests.map(|&dest| (id, dest, Some(message.clone()))));
        }
    }

    (0..n).all(|node| known.contains(Peer(node), Rumor(0)))
}

/// Returns the fraction of trials that reach all 25 nodes, and the half-width of its 99.9%
/// confidence interval.
fn reliability(spec: &str, trials: u32) -> (f64, f64) {
    let settings = Registry::new().parse(spec).unwrap().settings;
    let config = Visited::configure(&settings).unwrap();
    let mut rng = Seed(25).rng();
    let reached = (0..trials)
        .filter(|_| reaches_all(&config, 25, &mut rng))
        .count();

    let fraction = reached as f64 / f64::from(trials);
    let margin = 3.29 * (fraction * (1.0 - fraction) / f64::from(trials)).sqrt();
    println!("{spec}: {fraction} ± {margin}");
    (fraction, margin)
}

/// With 25 nodes, a list of the path and its recipients reaches all nodes with probability 0.986 at
/// fanout 4 and 0.9996 at fanout 5. Only the first copy at each node is forwarded.
#[test]
fn recipient_list_is_reliable_at_low_fanout() {
    let measure = |list: &str, fanout: u32| {
        let spec = format!("visited:list={list},fanout={fanout},among=others");
        reliability(&spec, test_size(3_000, 10_000))
    };

    // Failures at fanout 5 are too rare to measure with few trials.
    let cases = [(4, 0.986, 0.001), (5, 0.9996, 0.0001)];
    for &(fanout, target, unit) in &cases[..test_size(1, 2)] {
        let (fraction, margin) = measure("sent", fanout);
        assert!(
            (fraction - target).abs() <= margin + unit / 2.0,
            "{fraction}"
        );
        let (path, margin) = measure("path", fanout);
        assert!(path + margin < target - 0.01, "list=path: {path}");
    }
}
