//! Tests that apply to every anti-entropy strategy, and comparisons of the digests.

use std::time::Duration;

use rand::RngExt as _;
use swelkie_protocol::Seed;
use swelkie_testing::test_size;

use super::{AntiEntropy, Bloom, Digest, FullSet, Merkle, Message, Scuttlebutt, SetHash};
use crate::registry::Registry;
use crate::strategy::probe::Probe;
use crate::strategy::{Peer, Rumor};
use crate::testing::{Cluster, StrategyCluster, line};

/// A digest with the name under which its strategy is registered.
trait Registered: Digest + 'static {
    const NAME: &str;
}

impl Registered for FullSet {
    const NAME: &str = "full-set";
}

impl Registered for SetHash {
    const NAME: &str = "set-hash";
}

impl Registered for Bloom {
    const NAME: &str = "bloom";
}

impl Registered for Merkle {
    const NAME: &str = "merkle";
}

impl Registered for Scuttlebutt {
    const NAME: &str = "scuttlebutt";
}

/// Calls a generic function with every digest's type.
macro_rules! with_every_digest {
    ($test:ident $(, $argument:expr)*) => {
        $test::<FullSet>($($argument),*);
        $test::<SetHash>($($argument),*);
        $test::<Bloom>($($argument),*);
        $test::<Merkle>($($argument),*);
        $test::<Scuttlebutt>($($argument),*);
    };
}

const FLOWS: [&str; 3] = ["push", "pull", "push-pull"];

/// Returns the expected fraction of uninformed nodes after a round, given the fraction before it
/// (CSL-89-1, section 1.3).
fn next_uninformed_fraction(flow: &str, fraction: f64, nodes: f64) -> f64 {
    let not_contacted = libm::pow(1.0 - 1.0 / (nodes - 1.0), nodes * (1.0 - fraction));
    match flow {
        "push" => fraction * not_contacted,
        "pull" => fraction * fraction,
        _ => fraction * fraction * not_contacted,
    }
}

/// Starts with a tenth of the nodes uninformed, and checks each round's count against theory.
fn check_convergence_rate<D: Registered>(nodes: u32) {
    for flow in FLOWS {
        let spec = format!("{}:flow={flow}", D::NAME);
        let mut cluster = StrategyCluster::<AntiEntropy<D>>::from_spec(&spec, nodes, Seed(3));
        for node in 0..nodes - nodes / 10 {
            cluster.nodes.known.insert(Peer(node), Rumor(0));
            cluster.restart(node);
        }

        let mut fraction = 0.1;
        let mut counts = Vec::new();
        while fraction > 0.0 {
            cluster.round(|_| false);
            let n = f64::from(nodes);
            let expected = n * next_uninformed_fraction(flow, fraction, n);
            let uninformed = nodes as usize - cluster.reached(0);

            // The variance is at most Poisson's. Allow 4.5 standard deviations plus half a node.
            let bound = 4.5 * expected.sqrt() + 0.5;
            assert!(
                (uninformed as f64 - expected).abs() <= bound,
                "{spec}: {uninformed} of {nodes} uninformed, expected {expected:.1} ± {bound:.1}"
            );

            fraction = uninformed as f64 / n;
            counts.push(format!("{uninformed} ({expected:.1})"));
            assert!(counts.len() < 20, "{spec}: {counts:?}");
        }
        println!(
            "{spec}, n = {nodes}: uninformed (expected) {}",
            counts.join(" ")
        );
    }
}

#[test]
fn convergence_rate_matches_theory() {
    check_convergence_rate::<FullSet>(test_size(1_000, 10_000));
    with_every_digest!(check_convergence_rate, test_size(200, 1_000));
}

/// Checks that nodes with different sets converge when a quarter of all messages are lost.
fn check_convergence_under_loss<D: Registered>(rumors: u32) {
    for flow in FLOWS {
        for peer in ["random", "round-robin"] {
            let spec = format!("{}:flow={flow},peer={peer}", D::NAME);
            let mut cluster = StrategyCluster::<AntiEntropy<D>>::from_spec(&spec, 12, Seed(5));
            cluster.nodes.message_sizes = Some(Vec::new());
            for rumor in 0..rumors {
                cluster.broadcast(rumor * 7 % 12, rumor);
            }
            let mut rng = Seed(6).rng();
            let mut rounds = 0;
            while !cluster.all_know(rumors) {
                cluster.round(|_| rng.random_bool(0.25));
                rounds += 1;
                assert!(rounds < 60, "{spec}: no convergence in {rounds} rounds");
            }
            println!("{spec}: {rounds} rounds");
        }
    }
}

#[test]
fn converges_under_loss_in_every_direction() {
    with_every_digest!(check_convergence_under_loss, test_size(150, 600));
}

/// Checks message sizes between a node with `count` rumors and a node with none.
fn check_message_size_bound<D: Registered>(count: u32, batches: &[usize]) {
    for &batch in batches {
        let spec = format!("{}:batch={batch}", D::NAME);
        let mut cluster = StrategyCluster::<AntiEntropy<D>>::from_spec(&spec, 2, Seed(5));
        cluster.nodes.message_sizes = Some(Vec::new());
        for rumor in 0..count {
            cluster.broadcast(0, rumor);
        }

        for _ in 0..20 {
            cluster.round(|message| {
                assert!(!matches!(message, Message::Rumors { rumors, .. } if rumors.len() > batch));
                assert!(!matches!(message, Message::Rumors { wants, .. } if wants.len() > batch));
                false
            });
        }

        // A 64-bit word takes 11 base64 characters, and digests have a minimum size.
        let bound = 300 + 14 * batch.max(60);
        let largest = cluster.nodes.message_sizes.iter().flatten().max().unwrap();
        assert!(*largest <= bound, "{spec}: {largest} > {bound}");
        let transferred = cluster.nodes.known.count(Peer(1)) as usize;
        assert!(
            transferred >= 15 * batch.min(100),
            "{spec}: only {transferred} rumors transferred"
        );
    }
}

#[test]
fn message_size_is_bounded() {
    let count = test_size(300, 2_000);
    let batches: &[usize] = test_size(&[4, 16][..], &[1, 16, 200]);
    with_every_digest!(check_message_size_bound, count, batches);
}

/// Returns the bytes of one exchange, including the rumors. The two sets have `count` rumors in
/// common, and each has half of `differences` additional rumors.
fn exchange_bytes<D: Registered>(count: u32, differences: u32) -> usize {
    let mut cluster = StrategyCluster::<AntiEntropy<D>>::from_spec(D::NAME, 2, Seed(1));
    let batch = std::mem::replace(&mut cluster.nodes.config.batch, 100_000);
    for rumor in 0..count {
        cluster.broadcast(rumor % 2, rumor);
    }
    for _ in 0..3 {
        cluster.exchange(0);
    }
    assert!(cluster.all_know(count));
    for rumor in count..count + differences {
        cluster.broadcast(rumor % 2, rumor);
    }
    cluster.nodes.config.batch = batch;
    cluster.nodes.message_sizes = Some(Vec::new());
    cluster.exchange(0);
    cluster.nodes.message_sizes.unwrap().iter().sum()
}

const DIFFERENCES: [u32; 4] = [0, 1, 10, 100];

/// Prints and returns the exchange sizes for N = 1,000 and 10,000 and each of `DIFFERENCES`.
fn measure_row<D: Registered>() -> [[usize; 4]; 2] {
    let row = [1_000, 10_000].map(|count| DIFFERENCES.map(|d| exchange_bytes::<D>(count, d)));
    let cells: Vec<String> = row
        .iter()
        .flatten()
        .map(|bytes| format!("{bytes:>8}"))
        .collect();
    println!("{:<12}{}", D::NAME, cells.join(""));
    row
}

fn probe<D: Registered>(spec: &str) -> Probe<AntiEntropy<D>> {
    Probe::new(spec, 5)
}

#[test]
fn contacts_one_peer_per_interval() {
    for (spec, expected) in [
        ("full-set:interval=250ms", None),
        ("full-set:interval=250ms,peer=round-robin", Some(4)),
    ] {
        let mut probe = probe::<FullSet>(spec);
        probe.broadcast(1);
        let mut peers = Vec::new();
        for round in 1..=40 {
            let sent = probe.wait();
            assert_eq!(probe.now.nanos(), round * 250_000_000);
            let [(dests, message)] = &sent[..] else {
                panic!("expected one message, found {sent:?}")
            };
            assert!(message.starts_with("Digest"), "{message}");
            peers.extend_from_slice(dests);
        }
        let mut distinct_counts = peers.chunks(4).map(|group| {
            let mut group = group.to_vec();
            group.sort_unstable();
            group.dedup();
            group.len()
        });
        match expected {
            Some(distinct) => assert!(distinct_counts.all(|group| group == distinct), "{peers:?}"),
            None => assert!(distinct_counts.any(|group| group < 4), "{peers:?}"),
        }
    }
}

#[test]
fn contacts_only_neighbors_if_configured() {
    let mut probe = probe::<SetHash>("set-hash:among=neighbors");
    probe.neighbors = vec![Peer(2), Peer(4)];
    let mut contacted: Vec<u32> = (0..40).flat_map(|_| probe.wait().remove(0).0).collect();
    contacted.sort_unstable();
    contacted.dedup();
    assert_eq!(contacted, [2, 4]);
}

#[test]
fn empty_push_only_node_sends_nothing() {
    let mut probe = probe::<FullSet>("full-set:flow=push");
    assert_eq!(probe.wait(), []);
    probe.broadcast(3);
    let expected = "Ask { hash: None, flow: Flow { push: true, pull: false } }";
    assert_eq!(probe.wait()[0].1, expected);
}

fn assert_all_read(cluster: &mut Cluster, name: &str, count: i64) {
    for node in 0..7 {
        let expected: Vec<i64> = (0..count).collect();
        assert_eq!(cluster.read(node, "messages"), expected, "{name}: n{node}");
    }
}

fn broadcast_five(cluster: &mut Cluster, node: usize, next_value: &mut u32) {
    for _ in 0..5 {
        cluster.broadcast(node, *next_value);
        *next_value += 1;
    }
}

/// Checks convergence when nodes are killed before they send, and wiped after they have sent.
fn check_kills_and_wipes<D: Registered>() {
    let mut cluster = Cluster::new(11, 7, || Registry::new().build(D::NAME).unwrap());
    cluster.topology(&line(7));
    let mut next_value = 0;

    for node in 0..7 {
        broadcast_five(&mut cluster, node, &mut next_value);
        cluster.restart(node);
    }
    cluster.run_for(Duration::from_secs(2));
    assert_all_read(&mut cluster, D::NAME, 35);

    // An origin loses its storage, including its own sequence numbers.
    for round in 0..3 {
        if round == 1 {
            cluster.restart(2);
        } else {
            cluster.wipe(2);
        }
        broadcast_five(&mut cluster, 2, &mut next_value);
        cluster.run_for(Duration::from_secs(2));
        assert_all_read(&mut cluster, D::NAME, 40 + round * 5);
    }
}

#[test]
fn recovers_from_kills_and_wipes() {
    with_every_digest!(check_kills_and_wipes);
}

/// Checks that converged nodes send only requests or digests.
fn check_steady_state_cost<D: Registered>() {
    let mut cluster = StrategyCluster::<AntiEntropy<D>>::from_spec(D::NAME, 5, Seed(7));
    for rumor in 0..50 {
        cluster.broadcast(rumor % 5, rumor);
    }
    for _ in 0..40 {
        cluster.round(|_| false);
    }
    assert!(cluster.all_know(50));

    let sent_before = cluster.sent();
    let rumors_before = cluster.nodes.rumors_sent;
    cluster.round(|_| false);

    // One message per node, without rumors.
    let name = D::NAME;
    assert_eq!(cluster.sent() - sent_before, 5, "{name}");
    assert_eq!(cluster.nodes.rumors_sent, rumors_before, "{name}");
}

#[test]
fn equal_sets_cost_one_message_per_round() {
    with_every_digest!(check_steady_state_cost);
}

#[test]
fn exchange_size_scales_as_documented() {
    println!("bytes per exchange, push-pull, as JSON, rumors included");
    println!("{:<12}{:>32}{:>32}", "", "N = 1,000", "N = 10,000");
    let d: String = DIFFERENCES
        .map(|d| format!("{:>8}", format!("d={d}")))
        .concat();
    println!("{:<12}{d}{d}", "");

    let full = measure_row::<FullSet>();
    let hash = measure_row::<SetHash>();
    let bloom = measure_row::<Bloom>();
    let merkle = measure_row::<Merkle>();
    let scuttlebutt = measure_row::<Scuttlebutt>();

    // `full-set` is linear in N, regardless of the differences.
    for (small, large) in full[0].into_iter().zip(full[1]) {
        assert!((8..12).contains(&(large / small)));
    }

    // `set-hash` costs one hash for equal sets, and all keys for any difference.
    for n in 0..2 {
        assert!(hash[n][0] < 100);
        assert!(hash[n][1] > full[n][1] * 9 / 10);
    }

    // A Bloom filter is also linear in N, but a sixth of the size.
    for (n, count) in [1_000, 10_000].into_iter().enumerate() {
        assert!((count..count * 2).contains(&bloom[n][0]));
        assert!(bloom[n][3] < full[n][3] / 2);
    }

    // A Merkle tree grows with the differences, and by one level when N grows 16-fold.
    assert!(merkle[1][0] < 100 && merkle[1][1] < 2 * merkle[0][1]);
    assert!(merkle[1][1] < merkle[1][2] && merkle[1][2] < merkle[1][3]);
    assert!(merkle[1][2] < bloom[1][2] / 4 && merkle[1][3] < full[1][3] / 3);

    // Scuttlebutt sends one number per origin, and each difference once.
    for [d0, d1, _, d100] in scuttlebutt {
        assert!(d0 < 150 && d1 < d0 + 300 && d100 < d1 + 100 * 8);
    }
    // Version vectors are the cheapest digest when many rumors differ.
    assert!(scuttlebutt[1][3] < merkle[1][3] / 3);
}
