//! The round trips of a specification through its reproduce command and through JSON.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use clap::Parser as _;
use proptest::collection::vec;
use proptest::option::of as maybe;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use swelkie::{
    Availability, Concurrency, Duplicates, FaultKind, Harness, InputFile, Latency,
    LatencyDistribution, LatencyShape, ModelName, NegativeBalances, NodePath, Priority, Rate, Role,
    RunSpec, Seed, Sensitivity, Shape, TopologyChoice, TraceFormat, Variable,
};
use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::transactions::Model;
use swelkie_spec::Key;

use crate::{Cli, Command};

/// Text with the characters that a shell, clap or a list could misread.
const TEXT: &str = r#"[-a-c ,='"$\\*#é\n]{0,6}"#;

/// A flag cannot turn a switch off, so `Some(false)` has no command of its own.
fn switch() -> impl Strategy<Value = Option<bool>> {
    maybe(Just(true))
}

/// A flag cannot set an empty list either.
fn list<T: std::fmt::Debug>(
    element: impl Strategy<Value = T>,
) -> impl Strategy<Value = Option<Vec<T>>> {
    maybe(vec(element, 1..4))
}

fn text() -> impl Strategy<Value = OsString> {
    TEXT.prop_map(OsString::from)
}

fn variable() -> impl Strategy<Value = Variable> {
    ("[-A-C]{1,3}", maybe(text())).prop_map(|(name, value)| Variable {
        name: name.into(),
        value,
    })
}

fn path() -> impl Strategy<Value = PathBuf> {
    r#"[-a-c ,'"$/]{1,6}x"#.prop_map(PathBuf::from)
}

fn duration() -> impl Strategy<Value = Duration> {
    prop_oneof![
        (1..u64::MAX).prop_map(Duration::from_nanos),
        (1..10_000_u64).prop_map(Duration::from_secs),
        (1..10_000_u64).prop_map(Duration::from_micros),
    ]
}

fn size() -> impl Strategy<Value = u64> {
    (1..100_000_u64, 0..40).prop_map(|(count, shift)| count << shift)
}

fn shape() -> impl Strategy<Value = LatencyShape> {
    prop_oneof![
        select(vec![
            LatencyShape::Constant,
            LatencyShape::Uniform,
            LatencyShape::Exponential
        ]),
        duration().prop_map(|sd| LatencyShape::Normal { sd }),
        duration().prop_map(|sd| LatencyShape::LogNormal { sd }),
        (1.001..9.0).prop_map(|alpha| LatencyShape::Pareto { alpha }),
    ]
}

fn topology() -> impl Strategy<Value = TopologyChoice> {
    prop_oneof![
        select(vec![Shape::Line, Shape::Grid, Shape::Total]).prop_map(TopologyChoice::from),
        (2..9_usize).prop_map(|branching| Shape::Tree { branching }.into()),
        (0.0..1.0).prop_map(|shortcuts| Shape::SmallWorld {
            nearest: 4,
            shortcuts
        }
        .into()),
        path().prop_map(|path| TopologyChoice::File(InputFile::new(path.with_extension("json")))),
    ]
}

fn node_path() -> impl Strategy<Value = NodePath> {
    (vec("n[0-9]", 0..3), path()).prop_map(|(nodes, path)| NodePath { nodes, path })
}

prop_compose! {
    fn nodes()(
        workload in maybe(select(vec!["echo", "lin-kv", "none"])),
        (bin, server, initial_data) in (list(node_path()), list(node_path()), list(node_path())),
        role in list(("[a-c]", vec("n[0-9]", 1..3)).prop_map(|(name, nodes)| Role { name, nodes })),
        builtin in maybe(select(vec!["flood", "flood-retry:retry=50ms"])),
        args in list(text()),
        names in list("[-a-c]{1,3}"),
        count in maybe(1..100_000_usize),
        env in list(variable()),
        cwd in maybe(path()),
        (frontends, spares) in (list("n[0-9]"), maybe(1..100_usize)),
        wrap in list(text()),
        (init_timeout, shutdown_timeout) in (maybe(duration()), maybe(duration())),
        (sim, home, wipe, restart) in (switch(), switch(), switch(), switch()),
    ) -> RunSpec {
        RunSpec {
            workload: workload.map(String::from),
            builtin: builtin.map(String::from),
            // These two flags conflict.
            node_count: if names.is_some() { None } else { count },
            nodes: names,
            bin, args, env, cwd, wrap, init_timeout, shutdown_timeout, sim, home, wipe,
            server, initial_data, spares, role, frontends, restart,
            ..RunSpec::default()
        }
    }
}

prop_compose! {
    fn operations()(
        (time_limit, rpc_timeout) in (maybe(duration()), maybe(duration())),
        rate in maybe(prop_oneof![Just(Rate::Max), (0.0..1e6).prop_map(Rate::PerSecond)]),
        concurrency in maybe(prop_oneof![
            (1..1000_usize).prop_map(Concurrency::Clients),
            (1..1000_usize).prop_map(Concurrency::PerNode),
        ]),
        client in maybe(path()),
        topology in maybe(topology()),
        (key_count, max_txn_length) in (maybe(1..usize::MAX), maybe(1..99_usize)),
        max_writes_per_key in maybe(1..u64::MAX),
        (unique_values, no_cas, drain_only, sticky_clients) in (switch(), switch(), switch(), switch()),
        priorities in list(select(vec![Priority::Urgent, Priority::Normal, Priority::Bulk])),
        sensitivities in list(select(vec![Sensitivity::Team, Sensitivity::Level(7), Sensitivity::Everyone])),
        (team_size, branching) in (maybe(1..u32::MAX), maybe(1..9_u32)),
    ) -> RunSpec {
        RunSpec {
            time_limit, rpc_timeout, rate, concurrency, client, topology, key_count, max_txn_length,
            max_writes_per_key, unique_values, no_cas, drain_only, sticky_clients, priorities, sensitivities,
            team_size, branching,
            ..RunSpec::default()
        }
    }
}

prop_compose! {
    fn network_and_faults()(
        latency in maybe(duration()),
        latency_dist in maybe(prop_oneof![
            select(vec![LatencyDistribution::Normal, LatencyDistribution::LogNormal]),
            shape().prop_map(LatencyDistribution::Exact),
        ]),
        loss in maybe(0.0..1.0),
        client_latency in maybe((duration(), shape()).prop_map(|(mean, shape)| Latency { mean, shape })),
        nemesis in list(select(FaultKind::ALL.to_vec())),
        (nemesis_interval, disk_latency) in (maybe(duration()), maybe(duration())),
        faults in maybe(prop_oneof![path(), Just("-".into())].prop_map(|path| InputFile::new(path).into())),
        (fifo, maelstrom_timing, explore, host_network) in (switch(), switch(), switch(), switch()),
        start in maybe(40_000_000_000_000_000..7_000_000_000_000_000_000_u64),
        seed in any::<u64>(),
    ) -> RunSpec {
        RunSpec {
            start_date: start.map(|nanos| SystemTime::UNIX_EPOCH + Duration::from_nanos(nanos)),
            seed: Some(Seed(seed)),
            latency, latency_dist, loss, client_latency, nemesis,
            nemesis_interval, disk_latency, faults, fifo, maelstrom_timing, explore, host_network,
            ..RunSpec::default()
        }
    }
}

prop_compose! {
    fn verdict_and_limits()(
        availability in list(prop_oneof![Just(Availability::Total), Just(Availability::Majority), (0.0..1.0).prop_map(Availability::AtLeast)]),
        assert in list(TEXT.prop_map(Assertion::from)),
        (checker, model, store) in (maybe(path()), maybe(path()), maybe(path())),
        (checker_timeout, recovery, agreement) in (maybe(duration()), maybe(duration()), maybe(duration())),
        (strict, recovery_fixed, run_to_end, no_store, no_messages) in (switch(), switch(), switch(), switch(), switch()),
        recovery_frequent in switch(),
        duplicates in maybe(select(vec![Duplicates::Allow, Duplicates::Forbid])),
        negative_balances in maybe(select(vec![NegativeBalances::Allow, NegativeBalances::Forbid])),
        consistency_models in list(select(vec![
            ModelName::Linearizable,
            ModelName::Transactional(Model::STRICT_SERIALIZABLE),
        ])),
        trace in maybe(Just(TraceFormat::Flame)),
        (queue_limit, line_limit, journal_limit) in (maybe(size()), maybe(size()), maybe(size())),
        (storm_limit, spawn_limit) in (maybe(1..u64::MAX), maybe(1..99_usize)),
    ) -> RunSpec {
        RunSpec {
            availability, assert, checker, model, store, checker_timeout, recovery, agreement, strict,
            recovery_fixed, no_store, no_messages, duplicates, negative_balances, consistency_models, trace,
            queue_limit, line_limit, journal_limit, storm_limit, spawn_limit, run_to_end, recovery_frequent,
            ..RunSpec::default()
        }
    }
}

/// Generates specifications whose input files do not exist, so that commands name the originals.
fn spec() -> impl Strategy<Value = RunSpec> {
    let groups = (
        nodes(),
        operations(),
        network_and_faults(),
        verdict_and_limits(),
    );
    groups.prop_map(|(nodes, operations, faults, verdict)| {
        let mut spec = verdict.or(&nodes).or(&operations).or(&faults);
        // With a store, the command would read standard input in order to copy it.
        if spec.faults == Some(InputFile::new("-").into()) {
            spec.no_store = Some(true);
        }
        spec
    })
}

fn parse(command: &str) -> RunSpec {
    let words = shell_words(command);
    match Cli::try_parse_from(words).map(|cli| cli.command) {
        Ok(Command::Test { test, .. }) => test.flags.spec,
        other => panic!("{command}\n{other:?}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn reproduce_command_parses_to_the_same_spec(spec in spec()) {
        let command = Harness::default().command(&spec);
        prop_assert_eq!(parse(&command), spec, "{}", command);
    }

    #[test]
    fn stored_form_parses_to_the_same_spec(spec in spec()) {
        let json = serde_json::to_string(&spec).unwrap();
        prop_assert_eq!(serde_json::from_str::<RunSpec>(&json).unwrap(), spec, "{}", json);
    }
}

/// Fails for a new option until the strategies above generate it.
#[test]
fn round_trips_cover_every_option() {
    let mut runner = TestRunner::deterministic();
    let specs: Vec<RunSpec> = (0..50)
        .map(|_| spec().new_tree(&mut runner).unwrap().current())
        .collect();
    // `--nodes-file` needs a file, so `tests/fast/inputs.rs` covers it.
    for &key in Key::ALL
        .iter()
        .filter(|key| key.is_reproduced() && **key != Key::NodesFile)
    {
        assert!(specs.iter().any(|spec| spec.is_set(key)), "{key}");
    }
}

/// Returns the words into which a shell splits `command`.
fn shell_words(command: &str) -> Vec<String> {
    let script = format!("printf '%s\\0' {command}");
    let output = std::process::Command::new("bash")
        .args(["-c", &script])
        .output()
        .unwrap();
    assert!(output.status.success(), "{command}");

    let words = String::from_utf8(output.stdout).unwrap();
    words.split_terminator('\0').map(str::to_owned).collect()
}
