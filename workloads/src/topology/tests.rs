use proptest::prelude::*;
use swelkie_protocol::{NodeId, Seed};
use swelkie_testing::test_size;

use super::*;

fn members(n: usize) -> Vec<NodeId> {
    (0..n)
        .map(|index| NodeId::from(format!("n{index}")))
        .collect()
}

fn build(shape: &str, n: usize, seed: u64) -> Topology {
    let shape: Shape = shape.parse().unwrap();
    shape.build(n, &mut Seed(seed).fork("topology")).unwrap()
}

fn lists(topology: &Topology) -> Vec<Vec<usize>> {
    (0..topology.len())
        .map(|node| topology.neighbors(node).to_vec())
        .collect()
}

fn degrees(topology: &Topology) -> Vec<usize> {
    (0..topology.len())
        .map(|node| topology.neighbors(node).len())
        .collect()
}

fn parse_error(shape: &str) -> String {
    shape.parse::<Shape>().unwrap_err().to_string()
}

/// Asserts that the topology has `n` nodes, is connected and symmetric, and has no loops.
fn assert_well_formed(topology: &Topology, n: usize) {
    assert_eq!(topology.len(), n);

    // Every node can reach every other.
    assert!(petgraph::algo::tarjan_scc(&topology.graph).len() <= 1);
    for node in 0..n {
        let neighbors = topology.neighbors(node);
        assert!(
            neighbors.is_sorted_by(|a, b| a < b),
            "neighbors are not strictly ascending: {neighbors:?}"
        );
        assert!(!neighbors.contains(&node), "{node} is its own neighbor");
        for &other in neighbors {
            assert!(
                topology.neighbors(other).binary_search(&node).is_ok(),
                "{node}–{other} is one-way"
            );
        }
    }
}

#[test]
fn grid_matches_maelstrom() {
    // n0 n1 n2
    // n3 n4
    let five = lists(&build("grid", 5, 1));
    assert_eq!(
        five,
        [vec![1, 3], vec![0, 2, 4], vec![1], vec![0, 4], vec![1, 3]]
    );
    // As in Maelstrom, rows have 5 nodes for n = 25, and 6 for n = 26.
    assert_eq!(build("grid", 25, 1).neighbors(12), [7, 11, 13, 17]);
    assert_eq!(build("grid", 26, 1).neighbors(12), [6, 13, 18]);
}

#[test]
fn trees_match_maelstrom() {
    //      n0
    //   n1    n2
    // n3 n4  n5
    let six = lists(&build("tree", 6, 1));
    assert_eq!(
        six,
        [
            vec![1, 2],
            vec![0, 3, 4],
            vec![0, 5],
            vec![1],
            vec![1],
            vec![2]
        ]
    );
    assert_eq!(build("tree4", 25, 1).neighbors(0), [1, 2, 3, 4]);
    assert_eq!(build("tree4", 25, 1).neighbors(5), [1, 21, 22, 23, 24]);
    assert_eq!(build("tree3", 25, 1).neighbors(8), [2]);
}

#[test]
fn builds_line_ring_star_and_total() {
    assert_eq!(lists(&build("line", 3, 1)), [vec![1], vec![0, 2], vec![1]]);
    assert_eq!(
        lists(&build("ring", 4, 1)),
        [vec![1, 3], vec![0, 2], vec![1, 3], vec![0, 2]]
    );
    assert_eq!(lists(&build("ring", 2, 1)), [vec![1], vec![0]]);
    assert_eq!(lists(&build("star", 3, 1)), [vec![1, 2], vec![0], vec![0]]);
    assert_eq!(
        lists(&build("total", 3, 1)),
        [vec![1, 2], vec![0, 2], vec![0, 1]]
    );
}

#[test]
fn single_node_has_no_neighbors() {
    for shape in ["line", "grid", "tree", "tree4", "total", "ring", "star"] {
        let body = build(shape, 1, 1).body(&members(1));
        assert_eq!(
            body.as_bytes(),
            r#"{"type":"topology","topology":{"n0":[]}}"#,
            "{shape}"
        );
    }
}

#[test]
fn request_lists_nodes_in_order() {
    let body = build("line", 3, 1).body(&members(3));
    let text = r#"{"type":"topology","topology":{"n0":["n1"],"n1":["n0","n2"],"n2":["n1"]}}"#;
    assert_eq!(body.as_bytes(), text);
}

#[test]
fn shapes_round_trip() {
    for (text, canonical) in [
        ("grid", "grid"),
        ("tree", "tree2"),
        ("tree3", "tree3"),
        (" total ", "total"),
        ("complete", "total"),
        ("random-regular(4)", "random-regular(4)"),
        ("random-regular:4", "random-regular(4)"),
        ("small-world( 4, 0.25 )", "small-world(4,0.25)"),
        ("small-world:4,1", "small-world(4,1)"),
        ("scale-free:2", "scale-free(2)"),
    ] {
        let shape: Shape = text.parse().unwrap();
        assert_eq!(shape.to_string(), canonical);
        assert_eq!(canonical.parse::<Shape>().unwrap(), shape);
    }
    assert_eq!(Shape::default().to_string(), "grid");
}

#[test]
fn rejects_invalid_shapes() {
    for (text, expected) in [
        ("gird", "did you mean `grid`?"),
        ("tre", "did you mean `tree`?"),
        ("tree1", "unknown topology `tree1`"),
        ("tree+3", "unknown topology `tree+3`"),
        ("random-reglar(4)", "did you mean `random-regular`?"),
        (
            "random-regular",
            "takes 1 argument, as in `random-regular(4)`, found 0",
        ),
        ("random-regular(4", "unclosed parenthesis"),
        (
            "random-regular(-4)",
            "expected a positive integer, found `-4`",
        ),
        ("scale-free(0)", "expected a positive integer, found `0`"),
        (
            "small-world(4)",
            "takes 2 arguments, as in `small-world(4,0.1)`, found 1",
        ),
        ("small-world(3,0.1)", "expected an even number"),
        (
            "small-world(4,1.5)",
            "expected a probability from 0 to 1, found `1.5`",
        ),
        (
            "small-world(4,NaN)",
            "expected a probability from 0 to 1, found `NaN`",
        ),
        ("grid(3)", "topology `grid` takes no arguments"),
        ("", "unknown topology ``"),
    ] {
        let message = parse_error(text);
        assert!(message.contains(expected), "{text}: {message}");
    }
}

#[test]
fn rejects_impossible_sizes() {
    for (text, nodes, reason) in [
        (
            "random-regular(3)",
            5,
            SizeError::OddDegreeSum { n: 5, degree: 3 },
        ),
        ("random-regular(4)", 3, SizeError::TooFewNodes(5)),
        ("random-regular(1)", 4, SizeError::Disconnected),
        ("small-world(4,0.1)", 4, SizeError::TooFewNodes(5)),
        ("scale-free(3)", 3, SizeError::TooFewNodes(4)),
    ] {
        let shape: Shape = text.parse().unwrap();
        let error = shape
            .build(nodes, &mut Seed(1).fork("topology"))
            .unwrap_err();
        assert_eq!(
            error,
            TopologyError::InvalidSize {
                shape,
                nodes,
                reason
            }
        );
    }
}

#[test]
fn random_shapes_depend_on_the_seed() {
    for shape in [
        "random-regular(4)",
        "random-regular(2)",
        "small-world(4,0.5)",
        "scale-free(2)",
    ] {
        let first = lists(&build(shape, 50, 7));
        assert_eq!(first, lists(&build(shape, 50, 7)), "{shape}");
        assert_ne!(first, lists(&build(shape, 50, 8)), "{shape}");
    }
}

#[test]
fn shortcut_count_matches_probability() {
    // 1000 nodes with k = 4 have 2000 ring links, so about 500 shortcuts (standard deviation 19).
    let links = degrees(&build("small-world(4,0.25)", 1000, 7))
        .iter()
        .sum::<usize>()
        / 2;
    assert!((2400..2600).contains(&links), "{links} links");
    let links = degrees(&build("small-world(4,0)", 1000, 7))
        .iter()
        .sum::<usize>()
        / 2;
    assert_eq!(links, 2000);
}

#[test]
fn only_scale_free_has_hubs() {
    // With m = 2 and n = 1000, the largest degree is near m·√n = 63.
    let hub = degrees(&build("scale-free(2)", 1000, 7))
        .into_iter()
        .max()
        .unwrap();
    assert!((40..200).contains(&hub), "the largest degree is {hub}");
    let regular = degrees(&build("random-regular(4)", 1000, 7));
    assert!(regular.iter().all(|&degree| degree == 4));
}

#[test]
fn file_may_be_asymmetric() {
    let json = r#"{"n1": ["n2"], "n0": ["n2", "n1"], "n2": []}"#;
    let topology = Topology::from_json(json, &members(3)).unwrap();
    assert_eq!(lists(&topology), [vec![1, 2], vec![2], vec![]]);
}

#[test]
fn rejects_invalid_files() {
    for (json, message) in [
        (
            r#"{"n0":["n1"],"n1":["m0"]}"#,
            "in the neighbors of `n1`: unknown node `m0`; did you mean `n0`? (the cluster has 2 nodes, n0 … n1)",
        ),
        (
            r#"{"n0":[],"server":[]}"#,
            "unknown node `server` (the cluster has 2 nodes, n0 … n1)",
        ),
        (
            r#"{"n0":["n1"]}"#,
            "missing entry for `n1`; write \"n1\": [] for a node without neighbors",
        ),
        (
            r#"{}"#,
            "missing entry for `n0` and 1 more; write \"n0\": [] for a node without neighbors",
        ),
        (
            r#"{"n0":["n0"],"n1":[]}"#,
            "in the neighbors of `n0`: a node cannot be its own neighbor",
        ),
        (
            r#"{"n0":["n1","n1"],"n1":[]}"#,
            "in the neighbors of `n0`: `n1` is listed twice",
        ),
        (
            r#"{"n0":[],"n1":[],"n0":[]}"#,
            "duplicate entry for `n0`; list all of its neighbors in one entry",
        ),
        (
            "{\"n0\":\n [\"n1\",]}",
            "trailing comma at line 2 column 8; expected an object that maps each node to its neighbors, such as {\"n0\": [\"n1\"], \"n1\": []}",
        ),
        (
            r#"[["n1"]]"#,
            "invalid type: sequence, expected an object of lists at line 1 column 0; expected an object that maps each node to its neighbors, such as {\"n0\": [\"n1\"], \"n1\": []}",
        ),
    ] {
        let error = Topology::from_json(json, &members(2)).unwrap_err();
        assert_eq!(error.to_string(), message, "{json}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size(20, 60)))]

    #[test]
    fn deterministic_shapes_have_bounded_degree(n in 1usize..=200) {
        for (shape, bound) in [
            ("line", 2), ("ring", 2), ("grid", 4), ("tree2", 3), ("tree3", 4), ("tree4", 5),
            ("star", n - 1), ("total", n - 1),
        ] {
            let topology = build(shape, n, 0);
            assert_well_formed(&topology, n);
            let max_degree = degrees(&topology).into_iter().max();
            prop_assert!(max_degree <= Some(bound), "{shape} of {n}: {max_degree:?}");
        }
        prop_assert!(degrees(&build("total", n, 0)).iter().all(|&degree| degree == n - 1));
    }

    #[test]
    fn random_regular_is_built_whenever_it_exists(n in 2usize..=200, k in 1usize..200, seed: u64) {
        let degree = 1 + k % (n - 1);
        let shape = Shape::RandomRegular { degree };
        let topology = shape.build(n, &mut Seed(seed).fork("topology"));
        let exists = n * degree % 2 == 0 && (degree > 1 || n == 2);
        prop_assert_eq!(topology.is_ok(), exists);
        if let Ok(topology) = topology {
            assert_well_formed(&topology, n);
            prop_assert!(degrees(&topology).into_iter().all(|found| found == degree));
        }
    }

    #[test]
    fn small_world_contains_its_ring(n in 3usize..=200, half in 1usize..100, p in 0.0..=1.0, seed: u64) {
        let nearest = 2 * (1 + half % ((n - 1) / 2));
        let shape = Shape::SmallWorld { nearest, shortcuts: p };
        let topology = shape.build(n, &mut Seed(seed).fork("topology")).unwrap();
        assert_well_formed(&topology, n);
        for node in 0..n {
            prop_assert!(topology.neighbors(node).contains(&((node + 1) % n)));
        }
        prop_assert!(degrees(&topology).into_iter().all(|degree| degree >= nearest));
    }

    #[test]
    fn scale_free_adds_m_links_per_node(n in 2usize..=200, m in 1usize..200, seed: u64) {
        let links = 1 + m % (n - 1);
        let shape = Shape::ScaleFree { links };
        let topology = shape.build(n, &mut Seed(seed).fork("topology")).unwrap();
        assert_well_formed(&topology, n);
        let core = links * (links + 1) / 2;
        let total = degrees(&topology).iter().sum::<usize>() / 2;
        prop_assert_eq!(total, core + (n - links - 1) * links);
        prop_assert!(degrees(&topology).into_iter().all(|degree| degree >= links));
    }
}
