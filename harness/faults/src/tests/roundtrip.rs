//! Tests that a serialized plan resolves to the same plan for any seed.

use std::collections::BTreeMap;

use proptest::prelude::*;

use swelkie_network::Endpoint;
use swelkie_testing::test_size;

use super::*;

fn serialize(plan: &Plan, cluster: &Participants) -> String {
    to_toml(
        &plan.schedule,
        &plan.network,
        cluster,
        "workload broadcast\nseed 7",
        |number| (number == 0).then(|| "dropped 12 messages".to_owned()),
    )
}

/// Asserts that serializing `plan` and resolving the result with `seed` yields the same plan.
fn assert_round_trip(plan: &Plan, cluster: &Participants, seed: u64) {
    let text = serialize(plan, cluster);
    let restored = plan_with(&text, cluster, seed);
    assert_eq!(with_names(&plan.schedule), restored.schedule, "\n{text}");
    assert_eq!(plan.network, restored.network, "\n{text}");
    assert_eq!(serialize(&restored, cluster), text);
}

const EVERYTHING: &str = r#"
operation = [
  { at = "1.000000001s", node = "n1", f = "txn", value = '[["r", 1, null]]' },
  { at = "0s", node = "n0", f = "read" },
]
[network]
latency = "100ms lognormal sd=33ms"
client-latency = "250us"
fifo = true
loss = "0.1%"
reorder = { probability = "2%", delay = "10ms exponential" }
[[network.link]]
from = "n0"
to = "n1"
latency = "300ms pareto alpha=2.5"
[[network.link]]
loss = "1%"
bandwidth = "10Mbit/s"
[[network.link]]
targets = "n3"
slow = "7ms"
[groups]
left = ["n0", "n1"]
[[fault]]
kind = "partition"
at = "5s"
for = "10s"
targets = "left"
[[fault]]
kind = "kill"
name = "for \"good\" \\ ü"
at = "7s"
targets = "n2"
forever = true
[[fault]]
kind = "hold"
at = "8s"
for = "1500us"
targets = "majorities-ring"
"#;

#[test]
fn written_schedule_has_outcomes_as_comments() {
    let text = EVERYTHING.replace(
        "targets = \"majorities-ring\"",
        "grudge = { n0 = [\"n1\"] }",
    );
    insta::assert_snapshot!(serialize(&plan(&text), &cluster(5)));
}

#[test]
fn all_keys_round_trip() {
    assert_round_trip(&plan(EVERYTHING), &cluster(5), 99);
    assert_round_trip(&Plan::default(), &cluster(5), 99);
}

#[test]
fn end_of_operations_round_trips() {
    let plan = plan("operations-until = '1.5s'\n[network]\nloss = '1%'");
    assert_eq!(
        plan.schedule.operations_until,
        Some(Duration::from_millis(1500))
    );
    assert_round_trip(&plan, &cluster(5), 1);
}

#[test]
fn operator_requests_round_trip_and_need_their_node() {
    let plan = plan(
        r#"fault = [
        { kind = "operator" },
        { kind = "operator", targets = "n0", request = { type = "set", to = { limit = 3 } } },
        { kind = "operator", targets = "busiest", request = { type = "add-node", node = "n4" } },
    ]"#,
    );
    assert_round_trip(&plan, &cluster(5), 99);
    assert_eq!(
        plan.restrict(&cluster(5), &cluster(4))
            .schedule
            .faults
            .len(),
        2
    );
}

#[test]
fn header_cannot_escape_its_comment() {
    let plan = plan(EVERYTHING);
    let header = "swelkie test -- '\r\u{1b}[31m\n[[fault]]\nkind = 1\u{7f}'";
    let text = to_toml(&plan.schedule, &plan.network, &cluster(5), header, |_| {
        Some("a\nb = 1".into())
    });
    let restored = plan_with(&text, &cluster(5), 1);
    assert_eq!(with_names(&plan.schedule), restored.schedule, "\n{text}");
}

#[test]
fn unusual_node_names_round_trip() {
    let mut cluster = cluster(3);
    cluster.nodes = ["nodes", "a \"b\"\\", "one"].map(NodeId::from).to_vec();
    let text = r#"fault = [
        { kind = "hold", at = "1s", targets = "majorities-ring" },
        { kind = "kill", at = "1s", targets = "all" },
        { kind = "loss", at = "1s", probability = "5%", targets = ["one"] },
    ]"#;
    assert_round_trip(&plan_with(text, &cluster, 3), &cluster, 4);
}

#[test]
fn large_cluster_round_trips() {
    let text = r#"fault = [
        { kind = "partition", at = "1s", targets = "majority" },
        { kind = "kill", at = "1s", targets = "minority" },
    ]"#;
    assert_round_trip(&plan_with(text, &cluster(1000), 3), &cluster(1000), 4);
}

/// Generates the TOML for a selector that is valid for `kind`.
fn selector(kind: FaultKind) -> BoxedStrategy<String> {
    let names = prop_oneof![
        Just("\"one\""),
        Just("\"minority\""),
        Just("\"majority\""),
        Just("\"minority-third\""),
        Just("\"random\""),
        Just("[\"n0\"]"),
        Just("[\"n1\", \"left\"]"),
        Just("\"nodes\""),
        Just("[\"n0\", \"n1\", \"n2\"]"),
        Just("[]"),
    ];
    let other_names = prop_oneof![
        Just("\"clients\""),
        Just("[\"lin-kv\", \"n0\"]"),
        Just("[\"nodes\", \"clients\"]"),
        Just("\"services\""),
        Just("\"left\""),
        Just("\"one\""),
    ];
    let targets = names.clone().prop_map(|names| format!("targets = {names}"));
    if kind.targets_processes() {
        return targets.boxed();
    }
    let endpoints = (names, other_names).prop_map(|(a, b)| (a.to_owned(), b.to_owned()));
    let directed = endpoints.clone().prop_flat_map(|(a, b)| {
        prop_oneof![
            Just(format!("from = {a}\nto = {b}")),
            Just(format!("from = {a}")),
            Just(format!("to = {b}")),
        ]
    });
    if kind == FaultKind::OneWay {
        return directed.boxed();
    }
    let sides = prop_oneof![
        Just("sides = [[\"left\"], [\"n2\"]]".to_owned()),
        Just("sides = [[\"n0\"], [\"n1\", \"lin-kv\"], [\"n2\"]]".to_owned()),
        Just("sides = [[\"n0\", \"clients\"], [\"n2\"]]".to_owned()),
        Just("grudge = { n0 = [\"n1\", \"clients\"], lin-kv = \"nodes\" }".to_owned()),
    ];
    let between = endpoints.prop_map(|(a, b)| format!("between = [{a}, {b}]"));
    let undirected = prop_oneof![targets, between, sides];
    match kind {
        FaultKind::Partition => {
            prop_oneof![undirected, Just("targets = \"majorities-ring\"".to_owned())].boxed()
        }
        _ => prop_oneof![undirected, directed, Just(String::new())].boxed(),
    }
}

fn latency() -> impl Strategy<Value = String> {
    let shape = prop_oneof![
        Just(String::new()),
        Just(" uniform".to_owned()),
        Just(" exponential".to_owned()),
        (1u64..5_000_000_000).prop_map(|sd| format!(" normal sd={sd}ns")),
        (1u64..5_000_000_000).prop_map(|sd| format!(" lognormal sd={sd}ns")),
        (1.01f64..9.0).prop_map(|alpha| format!(" pareto alpha={alpha}")),
    ];
    (0u64..10_000_000_000, shape).prop_map(|(mean, shape)| format!("\"{mean}ns{shape}\""))
}

/// Generates a `[[fault]]` table with an arbitrary kind and parameters.
pub(super) fn any_fault() -> impl Strategy<Value = String> {
    let kind = prop::sample::select(FaultKind::ALL.to_vec());
    let settings = (
        0.0f64..100.0,
        latency(),
        1.0f64..1e9,
        0u64..70_000_000_000,
        any::<(bool, bool)>(),
    );
    (kind, settings).prop_flat_map(|(kind, (percent, latency, rate, at, (timed, forever)))| {
        let percent = swelkie_protocol::units::exact_fraction(percent / 100.0);
        let mut lines = format!("[[fault]]\nkind = \"{kind}\"\nat = \"{at}ns\"\n");
        lines += &match kind {
            FaultKind::Loss | FaultKind::Duplicate => format!("probability = \"{percent}\"\n"),
            FaultKind::Reorder => format!("probability = \"{percent}\"\ndelay = {latency}\n"),
            FaultKind::Slow => format!("delay = {latency}\n"),
            FaultKind::Latency => format!("latency = {latency}\n"),
            FaultKind::Bandwidth => format!(
                "bandwidth = \"{}\"\n",
                swelkie_protocol::units::exact_rate(rate)
            ),
            FaultKind::Kill | FaultKind::Stop | FaultKind::Power if forever => {
                "forever = true\n".to_owned()
            }
            FaultKind::Power => "unsynced = 'lost'\n".to_owned(),
            FaultKind::Clock => format!("ahead = \"{at}ns\"\ndrift = \"{percent}\"\n"),
            FaultKind::Corrupt if forever => {
                "file = 'wal/*.log'\noffset = -3\nbits = 0x81\nsynced = true\n".to_owned()
            }
            FaultKind::Corrupt => "synced = 'preferred'\n".to_owned(),
            FaultKind::DiskError if forever => {
                format!("error = 'enospc'\ncall = 'sync'\nprobability = '{percent}'\n")
            }
            _ => String::new(),
        };
        if kind.is_instantaneous() {
            lines += "every = \"7s\"\n";
        } else if timed && !lines.contains("forever") {
            lines += "for = \"3s\"\nevery = \"11s\"\n";
        }
        selector(kind).prop_map(move |selector| format!("{lines}{selector}\n"))
    })
}

pub(super) fn any_network() -> impl Strategy<Value = String> {
    (
        latency(),
        latency(),
        0.0f64..1.0,
        selector(FaultKind::Loss),
        any::<[bool; 4]>(),
    )
        .prop_map(|(network_latency, link_latency, probability, selector, [latency, loss, link, both])| {
            let percent = swelkie_protocol::units::exact_fraction(probability);
            let mut text = "[network]\n".to_owned();
            if latency {
                text += &format!("latency = {network_latency}\n");
            }
            if loss {
                text += &format!("duplicate = \"{percent}\"\nloss = \"{percent}\"\n");
            }
            if link {
                text += &format!("[[network.link]]\nlatency = {link_latency}\n{selector}\n");
            }
            if both {
                text += &format!(
                    "[[network.link]]\nloss = \"{percent}\"\nslow = {link_latency}\nbandwidth = \"1MB/s\"\n"
                );
            }
            text
        })
}

/// Asserts that a schedule resolves to the same plan after it has been stored as JSON, and after it
/// has been rebuilt from its tables.
fn assert_value_is_equivalent(file: &ScheduleSpec, cluster: &Participants, seed: Seed) {
    let json = serde_json::to_string(file).unwrap();
    let stored: ScheduleSpec = serde_json::from_str(&json).unwrap();
    let rebuilt = ScheduleSpec::new(file.document().clone()).unwrap();
    let rewritten = parse("faults.toml", &rebuilt.text()).unwrap();

    let expected = resolve(file, cluster, seed).unwrap();
    for value in [stored, rebuilt, rewritten] {
        assert_eq!(value, *file);
        let plan = resolve(&value, cluster, seed).unwrap();
        assert_eq!(plan.schedule, expected.schedule);
        assert_eq!(plan.network, expected.network);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size(50, 300)))]

    #[test]
    fn arbitrary_plan_round_trips(
        faults in prop::collection::vec(any_fault(), 0..6),
        network in any_network(),
        random in prop::sample::subsequence(FaultKind::ALL.to_vec(), 0..4),
        nodes in 3usize..9,
        seed in any::<u64>(),
    ) {
        let cluster = cluster(nodes);
        let text = format!("{network}[groups]\nleft = [\"n0\", \"n1\"]\n{}", faults.concat());
        let file = parse("faults.toml", &text).unwrap_or_else(|error| panic!("{error}\n{text}"));
        let kinds: Vec<&str> = random.iter().map(|kind| kind.name()).collect();
        let options = nemesis_options(&kinds.join(","), Duration::from_secs(5)).unwrap();
        assert_value_is_equivalent(&file, &cluster, Seed(seed));
        let plan = resolve_with(&file, &options, &cluster, &BTreeMap::new(), Seed(seed)).unwrap_or_else(|error| panic!("{error}\n{text}"));
        assert_round_trip(&plan, &cluster, !seed);
        // Removing a node must not change the faults on the remaining nodes.
        let mut fewer = cluster.clone();
        fewer.nodes.remove(seed as usize % nodes);
        let restricted = plan.restrict(&cluster, &fewer);
        assert_round_trip(&restricted, &fewer, !seed);
        assert_same_effects(&plan, &cluster, &restricted, &fewer);
    }
}

/// Asserts that each fault affects the remaining endpoints exactly as it did before restriction.
fn assert_same_effects(
    plan: &Plan,
    cluster: &Participants,
    restricted: &Plan,
    fewer: &Participants,
) {
    for fault in &plan.schedule.faults {
        let remaining = restricted
            .schedule
            .faults
            .iter()
            .find(|other| other.name == fault.name);
        for src in fewer.names() {
            for dest in fewer.names() {
                let before = fault.at < cluster.time_limit && affects(fault, src, dest, cluster);
                let after = remaining.is_some_and(|fault| affects(fault, src, dest, fewer));
                assert_eq!(before, after, "{}: {src} and {dest}", fault.summary);
            }
        }
    }
}

/// Returns `true` if `fault` affects the link from `src` to `dest`, or the process of `src`.
fn affects(fault: &Fault, src: &str, dest: &str, cluster: &Participants) -> bool {
    let src = cluster.index_of(src).unwrap();
    let dest = cluster.index_of(dest).unwrap();
    match &fault.action {
        Action::Link { links, .. } => links.contains(Endpoint(src as u32), Endpoint(dest as u32)),
        Action::Process { nodes, .. } | Action::Operator { nodes, .. } => nodes.contains(&src),
    }
}
