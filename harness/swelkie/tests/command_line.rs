//! The program as a user meets it: exit statuses, streams, what is refused before a
//! node starts.

use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::common::{bounded, program, swelkie, text};

fn status(output: &Output) -> i32 {
    output.status.code().expect("it exits")
}

const SIMULATED: [&str; 8] = [
    "test",
    "-w",
    "broadcast",
    "--builtin",
    "flood",
    "--sim",
    "--time-limit",
    "5",
];

/// A simulated test of flood with more flags.
fn simulated(directory: &Path, more: &[&str]) -> Output {
    swelkie(directory, &[&SIMULATED, more].concat())
}

#[test]
fn a_valid_run_exits_with_0_and_says_so_first() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(directory.path(), &["--seed", "7"]);
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(status(&output), 0, "{out}{err}");
    assert!(out.starts_with("Valid: "), "{out}");
    assert_eq!(
        err,
        "broadcast on 5 nodes of flood, 5s in virtual time, seed 7\n"
    );
    assert!(out.contains("--time-limit 5 --seed 7\n"), "{out}");
    assert!(directory.path().join("store/latest/results.json").exists());
}

#[test]
fn a_broken_promise_exits_with_1_and_json_is_the_results_file() {
    let directory = tempfile::tempdir().unwrap();
    let broken = [
        "test",
        "-w",
        "broadcast",
        "--builtin",
        "broken-never-gossip",
        "--sim",
        "--time-limit",
        "5",
        "--json",
    ];
    let output = swelkie(directory.path(), &broken);
    assert_eq!(status(&output), 1, "{}", text(&output.stderr));
    let written = std::fs::read(directory.path().join("store/latest/results.json")).unwrap();
    assert_eq!(text(&output.stdout), text(&written));
    let printed: serde_json::Value = serde_json::from_slice(&written).unwrap();
    assert_eq!(printed["validity"], "invalid");
}

#[test]
fn a_quiet_valid_run_prints_nothing_and_no_store_writes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(directory.path(), &["-q", "--no-store"]);
    assert_eq!(status(&output), 0);
    assert_eq!(text(&output.stdout) + &text(&output.stderr), "");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn several_runs_go_up_in_seeds_and_stop_at_the_first_that_is_not_valid() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(
        directory.path(),
        &["--no-store", "--seed", "7", "--test-count", "3"],
    );
    let out = text(&output.stdout);
    assert!(
        out.starts_with("Passed: broadcast: 3 of 3 runs as expected ("),
        "{out}"
    );
    assert!(out.contains("\nbroadcast  7…9 "), "{out}");

    let shown = ["--no-store", "--test-count", "2", "--log-net-send"];
    let output = simulated(directory.path(), &shown);
    assert!(text(&output.stderr).contains("\"type\":\"broadcast\""));

    let output = simulated(
        directory.path(),
        &[
            "--no-store",
            "--seed",
            "7",
            "--test-count",
            "3",
            "--assert",
            "ops.ok < 1",
        ],
    );
    let out = text(&output.stdout);
    assert_eq!(status(&output), 1, "{out}");
    assert!(
        out.starts_with("FAILED: broadcast: 0 of 3 runs as expected ("),
        "{out}"
    );
    assert!(
        out.contains("\nSKIPPED  broadcast: 2 runs: `broadcast`, seed 7 failed"),
        "{out}"
    );
}

#[test]
fn without_a_seed_one_is_drawn_and_the_command_repeats_it() {
    let directory = tempfile::tempdir().unwrap();
    let first = text(&simulated(directory.path(), &["--nemesis", "partition,kill"]).stdout);
    let again = first
        .lines()
        .find_map(|line| line.strip_prefix("again"))
        .expect("a command");
    let words = shlex::split(again.trim()).unwrap();
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    let second = text(&swelkie(directory.path(), &words).stdout);
    // The wall time and the directory are no part of it.
    let same = |text: &str| {
        let directory = text.lines().find_map(|line| line.strip_prefix("files"));
        text.replace(directory.expect(text).trim(), "")
            .lines()
            .take_while(|line| !line.starts_with("seed"))
            .collect::<Vec<_>>()
            .join("\n")
    };
    assert_eq!(same(&first), same(&second));
}

#[test]
fn what_is_wrong_before_a_node_starts_exits_with_254_and_leaves_no_directory() {
    let directory = tempfile::tempdir().unwrap();
    let cases: [(&[&str], &str); 14] = [
        (
            &["--node-count", "0"],
            "expected a number of nodes from 1 to 100000",
        ),
        (
            &["--nodes", "a,a"],
            "--nodes names a twice; every node needs a name of its own",
        ),
        (
            &["--nodes", "c0"],
            "`c0` cannot be a node's name: c and a number names a client; n0, n1, … are usual",
        ),
        (
            &["--nodes", "lin-kv"],
            "`lin-kv` cannot be a node's name: that is the name of a service",
        ),
        (
            &["--nodes", "a/b"],
            "`a/b` cannot be a node's name: a node's name has 1 to 64 letters",
        ),
        (&["--nodes", "a,,b"], "cannot be a node's name"),
        (&["-n", "2"], "for 2 nodes write --node-count 2"),
        (&["--rate", "max"], "--rate max does not go with --sim"),
        (
            &["--rate", "1e10"],
            "comes to 50000000000 operations, and a run keeps all of them in memory: 10000000 at most",
        ),
        (
            &["--concurrency", "1000000n"],
            "--concurrency comes to 5000000 clients for 5 nodes; 1000000 are the most",
        ),
        (&["--faults", "none.toml"], "none.toml"),
        (&["--topology", "none.json"], "none.json"),
        (
            &["--assert", "ops.ok"],
            "--assert: `ops.ok`: expected a figure",
        ),
        (&["--frobnicate"], "unexpected argument '--frobnicate'"),
    ];
    for (flags, expected) in cases {
        let output = simulated(directory.path(), flags);
        let err = text(&output.stderr);
        assert_eq!(status(&output), 254, "{flags:?}: {err}");
        assert!(
            err.starts_with("error: ") && err.contains(expected),
            "{flags:?}: {err}"
        );
        assert_eq!(text(&output.stdout), "", "{flags:?}");
    }
    let output = swelkie(
        directory.path(),
        &["test", "-w", "echo", "--bin", "./missing"],
    );
    let err = text(&output.stderr);
    assert_eq!(status(&output), 254, "{err}");
    assert!(err.contains("missing"), "{err}");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn a_dry_run_shows_the_plan_and_runs_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(
        directory.path(),
        &["--dry-run", "--seed", "7", "--nemesis", "partition"],
    );
    let out = text(&output.stdout);
    assert_eq!(status(&output), 0);
    for expected in [
        "workload      broadcast\n",
        "              n0: n1 n3\n",
        "seed          7\n",
    ] {
        assert!(out.contains(expected), "{expected:?} in\n{out}");
    }
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn help_and_lists_exit_with_0_and_name_what_there_is() {
    let directory = tempfile::tempdir().unwrap();
    let cases: [(&[&str], &str); 11] = [
        (&["--help"], "Commands:"),
        (&["test", "--help"], "What is tested:"),
        (&["list", "nodes"], "flood-retry"),
        (&["list", "faults"], "partition"),
        (&["list", "workloads"], "init_ok"),
        (&["list", "workloads", "broadcast"], "broadcast_ok"),
        (&["list", "services", "lin-kv"], "cas_ok"),
        (
            &["generate", "schema", "faults"],
            "https://json-schema.org/draft/2020-12/schema",
        ),
        (&["generate", "completions", "bash"], "--nemesis-interval"),
        (&["generate", "man"], ".TH swelkie 1"),
        (&["generate", "man", "test"], "swelkie\\-test"),
    ];
    for (arguments, expected) in cases {
        let output = swelkie(directory.path(), arguments);
        let out = text(&output.stdout);
        assert_eq!(status(&output), 0, "{arguments:?}");
        assert!(out.contains(expected), "{arguments:?}: {out}");
    }
    assert_eq!(status(&swelkie(directory.path(), &[])), 254);
    let output = swelkie(directory.path(), &["generate", "man", "tset"]);
    assert!(text(&output.stderr).contains("there is no command `tset`; there are test,"));
}

#[test]
fn replay_hands_a_node_the_very_input_it_had() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(directory.path(), &["--seed", "7"]);
    assert_eq!(status(&output), 0);

    let printed = text(&swelkie(directory.path(), &["replay", "--node", "n3", "--print"]).stdout);
    let first = printed.lines().next().unwrap();
    assert!(
        first.contains(r#""dest":"n3""#) && first.contains(r#""type":"init""#),
        "{first}"
    );

    // cat shows what it is fed.
    let fed = swelkie(directory.path(), &["replay", "--node", "n3", "--", "cat"]);
    assert_eq!(text(&fed.stdout), printed);

    // The recorded command: flood answers as it did in the run.
    let node = swelkie(directory.path(), &["replay", "--node", "n3"]);
    assert_eq!(status(&node), 0, "{}", text(&node.stderr));
    assert_eq!(text(&node.stdout).matches("init_ok").count(), 1);

    for (arguments, expected) in [
        (
            &["replay", "--node", "n9"][..],
            "nothing was handed to n9; the run's nodes are n0, n1, n2, n3, n4",
        ),
        (
            &["replay", "--node", "n3", "--incarnation", "1"],
            "n3 has no incarnation 1; the last is 0",
        ),
        (
            &["replay", "nowhere", "--node", "n3"],
            "nowhere/messages.jsonl: No such file or directory",
        ),
    ] {
        let output = swelkie(directory.path(), arguments);
        let err = text(&output.stderr);
        assert_eq!(status(&output), 254, "{err}");
        assert!(err.contains(expected), "{err}");
    }
}

#[test]
fn replay_starts_the_program_that_was_tested_with_its_arguments() {
    let directory = tempfile::tempdir().unwrap();
    let program = env!("CARGO_BIN_EXE_swelkie");
    let live = [
        "test",
        "-w",
        "echo",
        "--bin",
        program,
        "--node-count",
        "1",
        "--time-limit",
        "0.5",
        "--wrap",
        "env -u X",
    ];
    let output = swelkie(
        directory.path(),
        &[&live[..], &["--env", "A=b c", "--", "node", "echo"]].concat(),
    );
    assert_eq!(
        status(&output),
        0,
        "{}{}",
        text(&output.stdout),
        text(&output.stderr)
    );

    let node = swelkie(directory.path(), &["replay", "--node", "n0"]);
    let replies = text(&node.stdout);
    assert_eq!(status(&node), 0, "{}", text(&node.stderr));
    assert!(
        replies.contains("init_ok") && replies.contains("echo_ok"),
        "{replies}"
    );
}

/// What `swelkie node g-counter` answers a client as node `id`, in a directory that it may
/// share with others. It is told to add 3 and then read.
fn counted(directory: &Path, id: &str, data: Option<&str>) -> String {
    use std::io::Write as _;
    let mut command = program();
    command.args(["node", "g-counter"]).current_dir(directory);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    match data {
        Some(data) => command.env("SWELKIE_DATA", data),
        None => command.env_remove("SWELKIE_DATA"),
    };
    let mut node = command.spawn().expect("the program starts");
    let mut stdin = node.stdin.take().unwrap();
    for body in [
        format!(r#""type":"init","node_id":"{id}","node_ids":["n0","n1"]"#),
        r#""type":"add","delta":3"#.to_owned(),
        r#""type":"read""#.to_owned(),
    ] {
        writeln!(
            stdin,
            r#"{{"src":"c1","dest":"{id}","body":{{"msg_id":1,{body}}}}}"#
        )
        .unwrap();
    }
    drop(stdin);
    let out = text(&node.wait_with_output().unwrap().stdout);
    out.lines().last().unwrap_or_default().to_owned()
}

#[test]
fn built_in_nodes_of_another_harness_share_a_directory_and_no_state() {
    let directory = tempfile::tempdir().unwrap();
    let (here, three) = (directory.path(), r#""value":3,"#);
    for id in ["n0", "n1", "n0"] {
        let read = counted(here, id, None);
        assert!(read.contains(three), "{id}: {read}");
    }
    assert_eq!(std::fs::read_dir(here).unwrap().count(), 0);

    for (id, sum) in [("n0", three), ("n1", three), ("n0", r#""value":6,"#)] {
        let read = counted(here, id, Some("state"));
        assert!(read.contains(sum), "{id}: {read}");
    }
    assert!(here.join("state/n1/store.jsonl").exists());
}

#[test]
fn a_rate_of_zero_invokes_only_the_final_reads_and_shows_nothing() {
    let directory = tempfile::tempdir().unwrap();
    for (workload, node, reads) in [("g-counter", "g-counter", 5), ("echo", "echo", 0)] {
        let run = [
            "test",
            "-w",
            workload,
            "--builtin",
            node,
            "--sim",
            "--rate",
            "0",
            "--json",
        ];
        let output = swelkie(directory.path(), &run);
        let results: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(status(&output), 2, "{results:#}");
        assert_eq!(results["headline"], "no-operations");
        assert_eq!(results["metrics"]["ops.count"], reads);
    }
}

#[test]
fn called_as_maelstrom_it_ends_with_the_line_that_scripts_look_for() {
    let directory = tempfile::tempdir().unwrap();
    let maelstrom = directory.path().join("maelstrom");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_swelkie"), &maelstrom).unwrap();
    for (more, code, last) in [
        (&["--no-ssh"][..], 0, "Everything looks good! ヽ(‘ー`)ノ"),
        (
            &["--assert", "ops.ok < 1"],
            1,
            "Analysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻",
        ),
        (
            &["--rate", "0"],
            2,
            "Errors occurred during analysis, but no anomalies found. ಠ~ಠ",
        ),
    ] {
        let output = bounded(Command::new(&maelstrom))
            .args([&SIMULATED, more].concat())
            .current_dir(directory.path())
            .output()
            .unwrap();
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        assert_eq!(status(&output), code, "{out}{err}");
        assert_eq!(out.lines().last(), Some(last));
        let told = err.contains("warning: --no-ssh is ignored: nodes are processes");
        assert_eq!(told, code == 0, "{err}");
    }
    let own = simulated(directory.path(), &[]);
    assert!(!text(&own.stdout).contains("Everything"));

    // A program in shell with an argument of its own, whose requests to lin-kv lack fields.
    let line =
        "test -w g-counter sum --node-count 2 --time-limit 1 --rate 20 --username root --bin";
    let program = crate::common::nodes_directory().join("counter.sh");
    let output = bounded(Command::new(&maelstrom))
        .args(line.split(' '))
        .arg(program)
        .current_dir(directory.path())
        .output()
        .unwrap();
    let out = text(&output.stdout);
    assert!(
        out.ends_with("Everything looks good! ヽ(‘ー`)ノ\n"),
        "{out}"
    );
    assert!(!out.contains("Maelstrom would refuse"), "{out}");
}

#[test]
#[cfg_attr(not(feature = "external-tools"), ignore = "needs Perl")]
fn a_series_that_could_not_go_on_does_not_end_with_the_verdict_of_the_run_before() {
    let directory = tempfile::tempdir().unwrap();
    let maelstrom = directory.path().join("maelstrom");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_swelkie"), &maelstrom).unwrap();
    let node = directory.path().join("node");
    let program = crate::common::nodes_directory().join("above.pl");
    let once = format!("#!/bin/sh\nrm \"$0\"\nexec '{}' none\n", program.display());
    std::fs::write(&node, once).unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&node, mode).unwrap();
    let line = "test -w echo --node-count 1 --time-limit 1 --test-count 3 --bin ./node";
    let output = bounded(Command::new(&maelstrom))
        .args(line.split(' '))
        .current_dir(directory.path())
        .output()
        .unwrap();
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(status(&output), 254, "{out}{err}");
    assert!(
        out.starts_with("FAILED: echo: 1 of 3 runs as expected (")
            && out.contains("./node does not exist")
            && !out.contains("Everything"),
        "{out}"
    );
}

#[test]
fn a_script_is_found_where_the_user_stands_though_nodes_run_elsewhere() {
    let directory = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/nodes/kafka.py");
    std::fs::copy(script, directory.path().join("my_node.py")).unwrap();
    let line = "test -w kafka --sim --node-count 1 --time-limit 2 --bin python3 -- my_node.py none";
    let words: Vec<&str> = line.split(' ').collect();
    let output = swelkie(directory.path(), &words);
    assert_eq!(status(&output), 0, "{}", text(&output.stdout));
    assert!(text(&output.stdout).contains("-- my_node.py none\n"));
}

/// `deno run`, `java -cp classes`
#[test]
fn a_word_that_may_be_a_command_stays_and_a_node_that_looked_for_it_in_vain_is_explained() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("run"), "").unwrap();
    let line = "test -w echo --node-count 1 --time-limit 1 --no-store --bin ls -- run";
    let output = swelkie(directory.path(), &line.split(' ').collect::<Vec<_>>());
    let shown = text(&output.stdout);
    assert_eq!(status(&output), 1, "{shown}");
    assert!(
        shown.contains("warning: `run` is here, but nodes"),
        "{shown}"
    );
}

#[test]
fn an_interrupted_run_writes_its_results_and_ends_with_130() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = bounded(Command::new(env!("CARGO_BIN_EXE_swelkie")));
    let line = "test -w echo --builtin echo --node-count 1 --time-limit 100 --no-report";
    let child = command
        .args(line.split(' '))
        .current_dir(directory.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let history = directory.path().join("store/latest/history.jsonl");
    let begun = || std::fs::metadata(&history).is_ok_and(|file| file.len() > 0);
    crate::common::eventually("operations begin", begun);
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(status(&output), 130, "{}", text(&output.stdout));
    let results = std::fs::read_to_string(directory.path().join("store/latest/results.json"));
    assert!(results.unwrap().contains("\"exit_status\": 130"));
}
