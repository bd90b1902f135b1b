//! Tests of argument parsing, error messages and help. Most errors from planning are tested with
//! the real binary in `tests/fast/command_line.rs`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use clap::{Args as _, CommandFactory as _, Parser as _};
use swelkie::internal::Plan;
use swelkie::suite::SuiteFile;
use swelkie::{
    Availability, Concurrency, Duplicates, FaultKind, Harness, InputFile, Latency, LatencyShape,
    Priority, Rate, Registry, RunSpec, Seed, Sensitivity, Shape, TopologyChoice, TraceFormat,
    names,
};
use swelkie_protocol::diagnostic::Source;
use swelkie_spec::Key;

use crate::error::error_message;
use crate::flags::TestFlags;
use crate::{Cli, Command};

fn words(line: &str) -> Vec<OsString> {
    let words = shlex::split(line).expect("unbalanced quotes");
    words.into_iter().map(OsString::from).collect()
}

/// Parses the arguments of `swelkie test`.
fn options(line: &str) -> Result<RunSpec> {
    let line = words(&format!("swelkie test {line}"));
    match Cli::parse_with(&line, &Registry::new())?.command {
        Command::Test { test, .. } => Ok(test.flags.spec),
        other => panic!("not a test: {other:?}"),
    }
}

/// Parses `line` with a workload and a node added, and expects success.
fn accepted(line: &str) -> RunSpec {
    options(&format!("-w broadcast --builtin flood {line}"))
        .unwrap_or_else(|error| panic!("{line}: {error}"))
}

/// Like [`error_for`], with a workload and a node added.
fn rejected(line: &str) -> String {
    error_for(&format!("-w broadcast --builtin flood {line}"))
}

/// Returns the first paragraph of the error from parsing or planning `line`, without clap's usage hint.
fn error_for(line: &str) -> String {
    let planned = options(line).and_then(|spec| Ok(Plan::new(&spec).map(drop)?));
    let error = error_message(&planned.expect_err(line));
    let paragraph = error.split("\n\n").next().unwrap_or_default();
    paragraph
        .strip_prefix("error: ")
        .unwrap_or(paragraph)
        .to_owned()
}

/// Returns the reproduce command for seed 7.
fn reproduce_command(line: &str) -> String {
    let cli = Cli::try_parse_from(words(&format!("swelkie {line}"))).expect(line);
    let Command::Test { test, .. } = cli.command else {
        panic!("not a test: {line}");
    };
    command_with_seed_7(test.flags.spec)
}

fn command_with_seed_7(mut spec: RunSpec) -> String {
    spec.seed = Some(Seed(7));
    Harness::default().command(&spec)
}

#[test]
fn reproduce_command_pins_seed_omits_output_flags() {
    assert_eq!(
        reproduce_command(
            "test -w echo --seed=3 --json --junit all.xml --ci=github --builtin echo --test-count 9"
        ),
        "swelkie test -w echo --builtin echo --seed 7"
    );
    assert_eq!(
        reproduce_command("test -w echo --nemesis kill,pause --bin './my node' -- --seed 3 -q"),
        "swelkie test -w echo --bin './my node' --nemesis kill,pause --seed 7 -- --seed 3 -q"
    );
}

const fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn clap_definition_is_consistent() {
    Cli::command().debug_assert();
}

#[test]
fn jobs_has_its_short_form_in_every_command() {
    let program = Cli::command();
    let mut commands = vec![&program];
    let mut with_jobs = Vec::new();
    while let Some(command) = commands.pop() {
        commands.extend(command.get_subcommands());

        let mut options = command.get_arguments();
        if let Some(jobs) = options.find(|option| option.get_long() == Some("jobs")) {
            assert_eq!(jobs.get_short(), Some('j'), "{}", command.get_name());
            with_jobs.push(command.get_name());
        }
    }

    for name in ["compare", "shrink", "threshold"] {
        assert!(with_jobs.contains(&name), "{name} is not in {with_jobs:?}");
    }
}

#[test]
fn defaults_match_maelstrom() {
    let options = accepted("");
    assert_eq!(options.nodes(), ["n0", "n1", "n2", "n3", "n4"]);
    assert_eq!(options.time_limit(), s(60));
    assert_eq!(options.rate(), Rate::PerSecond(5.0));
    assert_eq!(options.clients(), 5);
    assert_eq!(options.latency(), Latency::ZERO);
    assert_eq!(options.topology(), Some(Shape::Grid.into()));
    assert_eq!(options.nemesis_interval(), s(10));
    assert_eq!(options.recovery().timeout, s(10));
    assert!(!options.recovery().is_fixed());
    assert_eq!(options.store(), Path::new("store"));
    assert!(options.nemesis().is_empty());
    assert!(options.availability.is_none() && options.rpc_timeout.is_none());
}

#[test]
fn durations_accept_units_and_bare_numbers() {
    for (line, time) in [
        ("20", s(20)),
        ("0", s(0)),
        ("1m", s(60)),
        ("500ms", ms(500)),
        ("1.5", ms(1500)),
        ("1m30s", s(90)),
    ] {
        assert_eq!(
            accepted(&format!("--time-limit {line}")).time_limit(),
            time,
            "{line}"
        );
    }
    for (line, time) in [
        ("100", ms(100)),
        ("0.5", Duration::from_micros(500)),
        ("2s", s(2)),
    ] {
        assert_eq!(
            accepted(&format!("--latency {line}")).latency().mean,
            time,
            "{line}"
        );
    }
    assert_eq!(accepted("--nemesis-interval 3").nemesis_interval(), s(3));
    assert_eq!(accepted("--init-timeout 30").init_timeout(), s(30));
    assert_eq!(accepted("--rpc-timeout 250ms").rpc_timeout, Some(ms(250)));
    let recovery = accepted("--recovery 20s --recovery-fixed").recovery();
    assert_eq!((recovery.timeout, recovery.is_fixed()), (s(20), true));
    assert_eq!(accepted("--agreement 0").agreement, Some(Duration::ZERO));
}

#[test]
fn rate_and_concurrency_are_parsed() {
    for (line, rate) in [
        ("100", Rate::PerSecond(100.0)),
        ("0.5", Rate::PerSecond(0.5)),
        ("0", Rate::PerSecond(0.0)),
        ("max", Rate::Max),
    ] {
        assert_eq!(accepted(&format!("--rate {line}")).rate(), rate, "{line}");
    }
    for (line, concurrency) in [
        ("10", Concurrency::Clients(10)),
        ("2n", Concurrency::PerNode(2)),
        ("1n", Concurrency::PerNode(1)),
    ] {
        assert_eq!(
            accepted(&format!("--concurrency {line}"))
                .concurrency
                .unwrap(),
            concurrency,
            "{line}"
        );
    }
}

#[test]
fn latency_parameters_accept_every_syntax() {
    let shape = |line: &str| accepted(&format!("--latency 100 {line}")).latency().shape;
    assert_eq!(shape("--latency-dist uniform"), LatencyShape::Uniform);
    assert_eq!(
        shape("--latency-dist exponential"),
        LatencyShape::Exponential
    );
    assert_eq!(
        shape("--latency-dist normal"),
        LatencyShape::Normal { sd: ms(25) }
    );
    assert_eq!(
        shape("--latency-dist 'normal(sd=20ms)'"),
        LatencyShape::Normal { sd: ms(20) }
    );
    assert_eq!(
        shape("--latency-dist 'lognormal sd=20'"),
        LatencyShape::LogNormal { sd: ms(20) }
    );
    assert_eq!(
        shape("--latency '2ms normal sd=10'"),
        LatencyShape::Normal { sd: ms(10) }
    );
    assert_eq!(
        shape("--latency-dist 'pareto(alpha=2.5)'"),
        LatencyShape::Pareto { alpha: 2.5 }
    );
    assert_eq!(
        shape("--latency '2 pareto(alpha=4)' --latency-dist 'pareto alpha=4'"),
        LatencyShape::Pareto { alpha: 4.0 }
    );
    assert_eq!(
        accepted("--latency '2ms exponential'").latency(),
        Latency::exponential(ms(2))
    );
    assert_eq!(
        accepted("--client-latency '5ms exponential'").client_latency(),
        Latency::exponential(ms(5))
    );
}

#[test]
fn remaining_flags_set_their_options() {
    let options = accepted(
        "--nodes a,b,c --nemesis partition,kill --faults f.toml --strict --duplicates allow --wipe --store s \
         --no-messages --queue-limit 64MiB --line-limit 1MB --journal-limit 5000 --spawn-limit 4 --log-stderr \
         --log-net-send --log-net-recv --availability total --assert 'ops.ok > 3' --assert 'ops.fail < 1' --sim \
         --storm-limit 77 --trace flame",
    );
    assert_eq!(options.nodes(), ["a", "b", "c"]);
    assert_eq!(options.nemesis(), [FaultKind::Partition, FaultKind::Kill]);
    assert_eq!(options.faults, Some(InputFile::new("f.toml").into()));
    assert!(options.strict() && options.no_messages() && options.sim());
    assert_eq!(options.duplicates, Some(Duplicates::Allow));
    assert_eq!(options.store(), Path::new("s"));
    assert_eq!(options.queue_limit(), 64 << 20);
    assert_eq!(options.line_limit(), 1_000_000);
    assert_eq!(options.journal_limit(), 5000);

    let engine = options.engine_options();
    assert_eq!(
        (engine.wipe, engine.spawn_limit, engine.storm_limit),
        (true, 4, 77)
    );
    assert_eq!(options.trace, Some(TraceFormat::Flame));
    assert!(options.log_stderr() && options.log_net_send() && options.log_net_recv());
    assert_eq!(options.availability, Some(vec![Availability::Total]));
    assert_eq!(
        options.assertions(),
        ["ops.ok > 3".into(), "ops.fail < 1".into()]
    );

    assert_eq!(
        accepted("--availability majority --availability 99.9%").availability(),
        [Availability::Majority, Availability::AtLeast(0.999)]
    );
    assert_eq!(
        accepted("--topology graph.json").topology,
        Some(TopologyChoice::File(InputFile::new("graph.json")))
    );
    assert_eq!(
        accepted("--topology tree4").topology,
        Some(Shape::Tree { branching: 4 }.into())
    );
}

#[test]
fn program_takes_arguments_environment_and_overrides() {
    let line = "-w echo --bin ./node --bin n0=./old --node-count 2 --env A=b=c --cwd d --home --wrap 'strace -f' -- -x --seed 3";
    let options = options(line).unwrap();
    assert_eq!(
        options.path_for(options.bin(), "n0"),
        Some(Path::new("./old"))
    );
    assert_eq!(
        options.path_for(options.bin(), "n1"),
        Some(Path::new("./node"))
    );
    assert_eq!(options.args(), words("-x --seed 3"));
    assert_eq!(options.env, Some(vec![swelkie::Variable::new("A", "b=c")]));
    assert_eq!(options.cwd, Some(PathBuf::from("d")));
    assert!(options.home());
    assert_eq!(options.wrap, Some(words("strace -f")));
}

#[test]
fn maelstrom_flags_are_accepted() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("nodes");
    std::fs::write(&file, "a\n b \n\n").unwrap();
    let file = file.display();
    for (line, names) in [
        ("-n a --node b".to_owned(), &["a", "b"][..]),
        ("--nodes 'a, b'".to_owned(), &["a", "b"]),
        (format!("--nodes-file {file} -n c"), &["a", "b", "c"]),
    ] {
        assert_eq!(accepted(&line).nodes(), names, "{line}");
    }
    let repeated = accepted("--rate 5 --nemesis 'partition, kill' --rate 7");
    assert_eq!(repeated.nemesis(), [FaultKind::Partition, FaultKind::Kill]);
    assert_eq!(
        repeated.rate(),
        Rate::PerSecond(7.0),
        "the last value should win"
    );
    let missing = error_for("-w echo --bin ./x --nodes-file none");
    assert!(missing.contains("one node name per line"), "{missing}");

    let line = words("./maelstrom test -w echo --bin ./node serve --time-limit 3 fast -- -x");
    let Command::Test { test, .. } = Cli::parse_with(&line, &Registry::new()).unwrap().command
    else {
        panic!("expected `maelstrom test`");
    };
    assert_eq!(test.flags.spec.args(), words("serve fast -x"));

    let ignored = "test -w echo --username root --password s3cret --ssh-private-key k --no-ssh \
                --strict-host-key-checking --leave-db-running --logging-json";
    let line = words(&format!("swelkie {ignored}"));
    let Command::Test { test, .. } = Cli::try_parse_from(&line).unwrap().command else {
        panic!("expected `swelkie test`");
    };
    assert_eq!(test.maelstrom.warnings.len(), 7);
    assert_eq!(
        test.maelstrom.warnings[1],
        "--password is ignored: nodes run as local processes"
    );
    assert_eq!(reproduce_command(ignored), "swelkie test -w echo --seed 7");
}

#[test]
fn labels_are_parsed_and_validated() {
    let labels = accepted(
        "--priorities urgent,bulk,bulk --sensitivities team,3,everyone --team-size 5 --branching 2",
    );
    assert_eq!(
        labels.priorities.unwrap(),
        [Priority::Urgent, Priority::Bulk, Priority::Bulk]
    );
    assert_eq!(
        labels.sensitivities.unwrap(),
        [
            Sensitivity::Team,
            Sensitivity::Level(3),
            Sensitivity::Everyone
        ]
    );
    assert_eq!((labels.team_size, labels.branching), (Some(5), Some(2)));
    for (line, expected) in [
        ("--priorities loud", "expected urgent, normal or bulk"),
        ("--sensitivities 0", "a level from 1 to 255"),
        ("--team-size 0", "expected a positive integer"),
    ] {
        let text = error_for(&format!("-w broadcast --builtin flood {line}"));
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn per_node_programs_are_validated() {
    let options = options("-w echo --nodes a,b --bin a=./x --bin b=/y=z").unwrap();
    assert_eq!(
        options.path_for(options.bin(), "b"),
        Some(Path::new("/y=z"))
    );
    insta::assert_snapshot!(error_for("-w echo --nodes a,b --bin a=./x"), @"
    no program for node b
    help: pass --bin b=PATH for this node, or --bin PATH for all remaining nodes
    ");
    insta::assert_snapshot!(error_for("-w echo --node-count 2 --bin ./x --bin n7=./y"), @"
    --bin n7=./y: unknown node `n7` (expected one of: n0, n1)
    help: define it with --nodes or --role; if this is a file name, write ./n7=./y
    ");
    insta::assert_snapshot!(error_for("-w echo --bin ./x --bin ./y"), @"
    --bin has two paths for all nodes: ./x and ./y
    help: give each node one path; NODES=PATH overrides a PATH without names
    ");
}

#[test]
fn missing_and_conflicting_options_are_rejected() {
    insta::assert_snapshot!(error_for("--builtin flood"), @"
    no workload specified; pass -w with one of echo, unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv, kafka, txn-list-append, txn-rw-register, bank, queue, none
    help: `swelkie list workloads` describes them; Maelstrom's default is lin-kv
    help: for operations of your own, pass a program with --client
    ");
    insta::assert_snapshot!(error_for("-w broadcast"), @"
    nothing to test
    help: pass your program with --bin ./my-node, or a built-in node with --builtin (flood, flood-retry, shared-file, full-set, …; see `swelkie list strategies`)
    ");
    insta::assert_snapshot!(rejected("--bin ./x"), @"
    --bin cannot be used with --builtin
    help: to mix nodes, start the built-in node as a program: --bin n0=swelkie … -- node flood
    ");
    insta::assert_snapshot!(rejected("--wrap strace"), @"
    --wrap cannot be used with --builtin, which takes its parameters in its spec (see `swelkie list nodes`)
    help: start the built-in node as a program: --bin swelkie -- node flood
    ");
    insta::assert_snapshot!(rejected("--latency '2ms uniform' --latency-dist normal"), @"`latency` and `latency-dist` name different distributions");
}

#[test]
fn invalid_values_are_rejected() {
    let lines = [
        "--node-count 0",
        "--node-count -3",
        "--rate -1",
        "--concurrency 0",
        "--time-limit 20x",
        "--nemesis-interval 0",
        "--queue-limit 1XiB",
        "--seed x",
        "--availability 2%0",
        "--env =A",
        "--wrap \"strace '-f\"",
    ];
    insta::assert_snapshot!(lines.map(rejected).join("\n"), @r#"
    invalid value '0' for '--node-count <N>': expected a number of nodes from 1 to 10000
    invalid value '-3' for '--node-count <N>': expected a number of nodes from 1 to 10000
    invalid value '-1' for '--rate <HZ>': expected operations per second, such as 10 or 0.5 (0 for only final reads), or `max` for no limit
    invalid value '0' for '--concurrency <CLIENTS>': expected a positive number of clients, such as 10, or `2n` for two per node
    invalid value '20x' for '--time-limit <TIME>': "x" in "20x" is not a unit of time; expected a duration such as "250ms", "1.5s" or "1m30s" (units: h, m, s, ms, us, ns)
    invalid value '0' for '--nemesis-interval <TIME>': expected a positive duration
    invalid value '1XiB' for '--queue-limit <SIZE>': "1XiB" is not a size; expected a size above 0, such as "500B", "1KB" or "64KiB"
    invalid value 'x' for '--seed <N>': expected an integer from 0 to 18446744073709551615
    invalid value '2%0' for '--availability <FRACTION>': "2%0" is not a fraction; expected `total`, `majority`, a fraction such as `0.999` or a percentage such as `99.9%`
    invalid value '=A' for '--env <NAME[=VALUE]>': expected NAME=VALUE or NAME, such as RUST_LOG=debug
    invalid value 'strace '-f' for '--wrap <COMMAND>': expected a shell command with balanced quotes, such as 'strace -f'
    "#);
}

#[test]
fn mistyped_names_get_suggestions() {
    let lines = [
        "-w brodcast --builtin flood",
        "-w echo --builtin flod",
        "-w broadcast --builtin flood --topology grdi",
        "-w broadcast --builtin flood --nemesis partition,kil",
        "-w broadcast --builtin flood --latency-dist expnential",
    ];
    insta::assert_snapshot!(lines.map(error_for).join("\n"), @r#"
    invalid value 'brodcast' for '--workload <NAME>': unknown workload `brodcast`; did you mean `broadcast`? (expected one of: echo, unique-ids, broadcast, g-set, g-counter, pn-counter, lin-kv, kafka, txn-list-append, txn-rw-register, bank, queue, none)
    invalid value 'flod' for '--builtin <SPEC>': unknown built-in node `flod`; did you mean `flood`? (expected one of: echo, unique-ids, g-counter, pn-counter, lin-kv-proxy, raft, kafka, txn, bank, queue, shared-file, full-set, set-hash, bloom, merkle, scuttlebutt, flood, flood-forever, own-file, flood-retry, g-set, sample, sample-rounds, gossip, views, rumor, leader, expiring, strangers, shared-with, hop-limit, visited, hub, hub-acked, plumtree)
    invalid value 'grdi' for '--topology <SHAPE>': unknown topology `grdi`; did you mean `grid`? (expected one of: line, grid, tree, tree3, tree4, total, ring, star, random-regular(4), small-world(4,0.1), scale-free(2)); for a custom topology, pass a path that ends in .json
    invalid value 'kil' for '--nemesis <KINDS>': unknown fault kind; did you mean `kill`? (expected one of: partition, one-way, hold, loss, duplicate, reorder, latency, slow, bandwidth, reset, kill, stop, pause, restart, power, clock, disk-error, corrupt, operator)
    invalid value 'expnential' for '--latency-dist <NAME>': unknown distribution "expnential"; expected constant, uniform, exponential, normal, lognormal or pareto; did you mean "exponential"?
    "#);
    let error = options("-w broadcast --builtin flood --node-conut 3").unwrap_err();
    assert!(error.to_string().contains("'--node-count'"), "{error}");
}

/// Returns the help of `swelkie test` as a pipe receives it, whichever terminal runs the tests.
fn help(flag: &str) -> String {
    Cli::definition(&Registry::new())
        .term_width(crate::terminal::DEFAULT_WIDTH)
        .try_get_matches_from(["swelkie", "test", flag])
        .expect_err("help stops parsing")
        .to_string()
}

#[test]
fn short_help_is_short_and_lists_faults() {
    let help = help("-h");
    let is_option = |line: &&str| line.starts_with("      --") || line.starts_with("  -");
    assert!(help.lines().filter(is_option).count() <= 25, "{help}");
    assert!(help.lines().count() <= 80, "{help}");
    let words: Vec<&str> = help.split([' ', '\n', ',', ']']).collect();
    for kind in names::known(Key::Nemesis).iter().map(|known| known.name) {
        assert!(words.contains(&kind), "{kind} is missing from\n{help}");
    }
}

#[test]
fn long_help_has_every_option_in_groups() {
    let help = help("--help");
    let headings: Vec<&str> = help
        .lines()
        .filter(|line| !line.starts_with(' '))
        .filter_map(|line| line.strip_suffix(':'))
        .collect();
    assert_eq!(
        headings,
        [
            "Options",
            "Node under test",
            "Nodes",
            "Operations",
            "Network",
            "Faults",
            "Verdict",
            "Output",
            "Multiple runs",
            "Limits",
            "Examples"
        ]
    );
    let definition = TestFlags::augment_args(clap::Command::new("test"));
    let visible = definition
        .get_arguments()
        .filter(|option| !option.is_hide_set());
    for long in visible.filter_map(clap::Arg::get_long) {
        assert!(help.contains(&format!(" --{long}")), "{long} is missing");
    }
    for long in ["priorities", "sensitivities", "team-size", "branching"] {
        assert!(help.contains(&format!(" --{long} <")), "{long} is missing");
    }
}

/// Describes the value of every option that has a fixed default.
fn effective_values(spec: &RunSpec) -> String {
    let load = (
        spec.nodes(),
        spec.time_limit(),
        spec.rate(),
        spec.topology(),
        spec.workload_options(),
    );
    let network = (
        spec.latency(),
        spec.loss.unwrap_or_default(),
        spec.client_latency(),
        spec.nemesis_interval(),
    );
    let timeouts = (
        spec.init_timeout(),
        spec.shutdown_timeout(),
        spec.checker_timeout(),
        spec.recovery(),
    );
    let limits = (
        spec.queue_limit(),
        spec.line_limit(),
        spec.journal_limit(),
        spec.engine_options(),
    );
    format!("{:?}", (load, network, timeouts, limits, spec.store()))
}

#[test]
fn documented_defaults_match_the_library() {
    let defaults = effective_values(&accepted(""));
    let definition = TestFlags::augment_args(clap::Command::new("test"));
    let mut checked = 0;
    for option in definition.get_arguments() {
        let help = option
            .get_help()
            .expect("every option has help")
            .to_string();
        let default = help
            .split_once("[default: ")
            .and_then(|(_, rest)| rest.strip_suffix(']'))
            // The usual default comes first, as in `1s, or 200ms with --sim`.
            .and_then(|defaults| defaults.split(", or ").next());
        // A default with spaces is a description.
        if let Some(default) = default.filter(|default| !default.contains(' ')) {
            let line = format!("--{} {default}", option.get_long().unwrap());
            assert_eq!(effective_values(&accepted(&line)), defaults, "{line}");
            checked += 1;
        }
    }
    assert_eq!(checked, 25);
}

/// A test that uses every form of value, and the equivalent command line.
const EVERY_FORM: [&str; 2] = [
    r#"
    [defaults]
    builtin = "flood"
    node-count = 9
    strict = true
    nemesis = "kill"
    sensitivities = "team"
    [[test]]
    name = "a"
    workload = "broadcast"
    bin = { a = "./old", b = "./new" }
    args = ["-x", 3]
    nodes = "a,b"
    env = { A = "b c" }
    wrap = "strace -f"
    strict = false
    home = true
    rate = 0.5
    time-limit = 20
    nemesis = ["partition", "pause"]
    sensitivities = []
    assert = "ops.ok > 1"
    duplicates = "allow"
    keep = "none"
    "#,
    "-w broadcast --bin a=./old --bin b=./new --nodes a,b --env 'A=b c' --home --wrap 'strace -f' \
     --time-limit 20s --rate 0.5 --nemesis partition,pause --assert 'ops.ok > 1' --duplicates allow \
     --seed 7 -- -x 3",
];

#[test]
fn suite_keys_match_flags() {
    let [text, line] = EVERY_FORM;
    let file = SuiteFile::parse(&Source::new("ci.toml", text)).unwrap();
    let spec = file.tests[0].spec.clone();
    assert_eq!(
        command_with_seed_7(spec.clone()),
        format!("swelkie test {line}")
    );

    // A flag can neither turn a switch off nor set an empty list.
    let expected = RunSpec {
        strict: Some(false),
        sensitivities: Some(Vec::new()),
        seed: None,
        ..options(&format!("--keep none {line}")).unwrap()
    };
    assert_eq!(spec, expected);
}

/// Records whether the schema must accept `document`, if `SWELKIE_SCHEMA_CASES` names a directory.
/// `harness/cli/tests/exports/check.py` checks the cases with a JSON Schema validator.
fn record_schema_case(document: &serde_json::Value, is_valid: bool) {
    use std::io::Write as _;

    let Some(directory) = std::env::var_os("SWELKIE_SCHEMA_CASES") else {
        return;
    };
    let path = std::path::Path::new(&directory).join("suite.jsonl");
    let mut file = std::fs::File::options()
        .create(true)
        .append(true)
        .open(path)
        .unwrap();

    // Write each line at once, because tests append concurrently.
    let case = serde_json::json!({ "document": document, "valid": is_valid });
    file.write_all(format!("{case}\n").as_bytes()).unwrap();
}

#[test]
fn schema_agrees_with_the_parser() {
    let check = |text: &str, is_valid: bool| {
        let source = Source::new("ci.toml", text);
        assert_eq!(SuiteFile::parse(&source).is_ok(), is_valid, "{text}");
        record_schema_case(&source.parse_toml().unwrap(), is_valid);
    };
    check(EVERY_FORM[0], true);
    check(include_str!("../tests/suites/builtin.toml"), true);
    for (_, text) in swelkie::suite::BUILTIN_SUITES {
        check(text, true);
    }
    for text in [
        "",
        "test = []",
        "[[test]]",
        "[defaults]\nname = 'a'\n[[test]]\nname = 'a'",
    ] {
        check(text, false);
    }
    for key in [
        "json = true",
        "test-count = 3",
        "log-stderr = true",
        "nodes-file = 'nodes'",
        "sim = 'yes'",
        "builtin = ['flood', 'hub']",
        "nemesis = { kind = 'kill' }",
        "keep = 'some'",
        "repeat = 0",
        "seeds = []",
        "seeds = [1, 1]",
        "expect = { knd = 'lost' }",
    ] {
        check(&format!("[[test]]\nname = 'a'\n{key}"), false);
    }
}

#[test]
fn serve_defaults_to_maelstrom_port() {
    let parse = |line| match Cli::try_parse_from(words(line)).ok()?.command {
        Command::Serve(serve) => Some(serve.address().ok()?.to_string()),
        other => panic!("not a server: {other:?}"),
    };
    assert_eq!(parse("swelkie serve").unwrap(), "127.0.0.1:8080");
    assert_eq!(parse("swelkie serve -p 9000").unwrap(), "127.0.0.1:9000");
    assert_eq!(parse("swelkie serve --listen box:80").unwrap(), "box:80");
    assert_eq!(parse("swelkie serve --listen box:80 --port 81"), None);
    assert_eq!(parse("swelkie serve --host box").unwrap(), "box:8080");
    assert_eq!(parse("swelkie serve -b ::1 -p 80").unwrap(), "[::1]:80");
    assert_eq!(parse("swelkie serve --host box:80"), None);
    assert_eq!(parse("swelkie serve --host box --listen 80"), None);
}

#[test]
fn faults_and_limits_among_the_arguments_of_a_node_cause_a_warning() {
    let warnings = |line: &str| crate::flags::passed_to_nodes(&words(line));
    for option in ["--nemesis kill", "--faults=a.toml", "--assert ops.ok>1"] {
        let found = warnings(&format!("test --bin python3 -- node.py {option}"));
        let flag = option.split([' ', '=']).next().unwrap();
        assert!(matches!(&found[..], [only] if only.starts_with(flag)));
    }
    let harmless = "test --nemesis kill -- --seed 1 --asserts nemesis";
    assert_eq!(warnings(harmless), [""; 0]);
}

#[test]
fn overridden_value_causes_a_warning() {
    let warnings = |line: &str| {
        let line = words(&format!("swelkie {line}"));
        assert!(Cli::parse_with(&line, &Registry::new()).is_ok(), "{line:?}");
        crate::flags::overridden(Cli::definition(&Registry::new()), &line)
    };
    for (command, flag, first, last) in [
        ("test", "--faults", "a.toml", "b.toml"),
        ("test", "--builtin", "merkle", "flood"),
        ("hunt", "--budget", "1m", "2m"),
        ("doctor audit --bin a", "--seed", "1", "2"),
    ] {
        assert_eq!(
            warnings(&format!("{command} {flag} {first} --sim {flag}={last}")),
            [format!(
                "{flag} {first} has no effect, because {flag} {last} overrides it"
            )]
        );
    }
    for line in [
        "test --rate 5 --sim --rate 5 --sim --nemesis kill --nemesis pause -- --rate 7",
        "compare --builtin merkle --builtin flood",
    ] {
        assert_eq!(warnings(line), [""; 0]);
    }
}

#[test]
fn variable_with_two_values_is_rejected() {
    let error = error_for("-w echo --bin true --env A=1 --env B=2 --env A=3");
    assert!(error.contains("only one value"), "{error}");
}

#[test]
fn only_simulations_have_latency_by_default() {
    let directory = tempfile::tempdir().unwrap();
    let schedule = directory.path().join("faults.toml");
    std::fs::write(&schedule, r#"network = { latency = "0s" }"#).unwrap();
    let scheduled = format!("--sim --faults {}", schedule.display());

    for (line, micros) in [
        ("", 0),
        ("--sim", 200),
        ("--sim --latency 0", 0),
        (scheduled.as_str(), 0),
    ] {
        let spec = options(&format!("-w echo --builtin echo {line}")).unwrap();
        let plan = Plan::new(&spec).unwrap();
        let expected = Latency::constant(Duration::from_micros(micros));
        assert_eq!(plan.latency(), expected, "{line}");
        assert_eq!(spec.client_latency(), Latency::ZERO, "{line}");
        assert!(plan.warnings().is_empty(), "{line}");
    }
}

#[test]
fn option_without_effect_causes_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let schedule = directory.path().join("faults.toml");
    std::fs::write(
        &schedule,
        r#"network = { latency = "9ms", loss = "1%", fifo = false }"#,
    )
    .unwrap();
    let overriding = format!("-w echo --faults {}", schedule.display());

    let warned_about = |line: &str| -> Vec<String> {
        let spec = options(&format!("--builtin echo --sim {line}")).unwrap();
        let warnings = Plan::new(&spec).unwrap().warnings().to_vec();
        warnings
            .into_iter()
            .filter_map(|each| each.subject)
            .collect()
    };
    for (key, value, unused, used) in [
        ("topology", "line", "-w g-set", "-w broadcast"),
        ("key-count", "3", "-w lin-kv", "-w kafka"),
        ("max-writes-per-key", "3", "-w bank", "-w txn-list-append"),
        ("max-txn-length", "3", "-w kafka", "-w txn-rw-register"),
        (
            "consistency-models",
            "serializable",
            "-w lin-kv",
            "-w txn-list-append",
        ),
        ("unique-values", "", "-w txn-rw-register", "-w lin-kv"),
        ("no-cas", "", "-w kafka", "-w lin-kv"),
        ("duplicates", "allow", "-w kafka", "-w queue"),
        ("drain-only", "", "-w kafka", "-w queue"),
        ("negative-balances", "allow", "-w g-counter", "-w bank"),
        ("agreement", "1", "-w lin-kv", "-w g-set"),
        ("agreement", "1", "-w g-set --recovery-fixed", "-w g-set"),
        ("concurrency", "3", "-w none", "-w echo"),
        ("rate", "3", "-w none", "-w echo"),
        (
            "latency-dist",
            "exponential",
            "-w echo --latency 0",
            "-w echo",
        ),
        ("nemesis-interval", "1", "-w echo", "-w echo --nemesis kill"),
        ("checker-timeout", "1", "-w echo", "-w echo --checker true"),
        ("store", "runs", "-w echo --no-store", "-w echo"),
        (
            "wipe",
            "",
            "-w echo --nemesis pause",
            "-w echo --nemesis kill",
        ),
        ("latency", "5", &overriding, "-w echo"),
        ("loss", "5%", &overriding, "-w echo"),
        ("fifo", "", &overriding, "-w echo"),
    ] {
        assert_eq!(warned_about(&format!("{unused} --{key} {value}")), [key]);
        assert_eq!(warned_about(&format!("{used} --{key} {value}")), [""; 0]);
    }
    assert_eq!(warned_about(&format!("{overriding} --latency 9")), [""; 0]);
}
