//! The command-line interface: exit statuses, output streams, and validation before nodes start.

use std::path::Path;
use std::process::{Output, Stdio};

use insta::assert_snapshot;

use crate::common::{binary, plain_command, program, quote, redact, split_words, swelkie, text};

fn status(output: &Output) -> i32 {
    output.status.code().expect("killed by a signal")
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

/// Runs a simulated test of `flood` with additional flags.
fn simulated(directory: &Path, flags: &[&str]) -> Output {
    swelkie(directory, &[&SIMULATED, flags].concat())
}

#[test]
fn mistyped_options_do_not_reach_the_node_silently() {
    let directory = tempfile::tempdir().unwrap();
    let run = |words: &str| {
        let line = format!("test -w echo --bin cat --dry-run {words}");
        swelkie(directory.path(), &split_words(&line))
    };

    let dash = run("–-nemesis partition");
    assert_eq!(dash.status.code(), Some(254));
    assert_eq!(
        text(&dash.stderr),
        "error: `–-nemesis` has a typographic dash or an invisible character\n\
         help: retype it as `--nemesis`\n"
    );

    let bare = run("node-count 3");
    assert_eq!(bare.status.code(), Some(254));
    assert!(text(&bare.stderr).starts_with("error: unexpected argument `node-count`"));
}

#[test]
fn valid_run_exits_with_0() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(directory.path(), &["--seed", "7"]);
    let out = text(&output.stdout);
    let err = text(&output.stderr);
    assert_eq!(status(&output), 0, "{out}{err}");
    assert_snapshot!(redact(&format!("stderr:\n{err}\nstdout:\n{out}")));
    assert!(directory.path().join("store/latest/results.json").exists());
}

#[test]
fn invalid_run_exits_with_1_and_prints_json() {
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
fn quiet_no_store_run_has_no_output() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(directory.path(), &["-q", "--no-store"]);
    assert_eq!(status(&output), 0);
    assert_eq!(text(&output.stdout) + &text(&output.stderr), "");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn series_increments_seeds_and_stops_on_failure() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(
        directory.path(),
        &["--no-store", "--seed", "7", "--test-count", "3"],
    );
    assert_eq!(status(&output), 0);
    let passed = text(&output.stdout);

    let flags = ["--no-store", "--test-count", "2", "--log-net-send"];
    let output = simulated(directory.path(), &flags);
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
    assert_snapshot!(redact(&format!("{passed}\n{out}")));
}

#[test]
fn reproduce_command_includes_the_random_seed() {
    let directory = tempfile::tempdir().unwrap();
    simulated(directory.path(), &["--nemesis", "partition,kill"]);
    let first = text(&swelkie(directory.path(), &["show"]).stdout);
    let reproduce = first
        .lines()
        .find_map(|line| line.strip_prefix("reproduce"))
        .expect("missing reproduce command");
    let words = shlex::split(reproduce.trim()).unwrap();
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    std::fs::remove_dir_all(directory.path().join("store")).unwrap();
    swelkie(directory.path(), &words);
    let second = text(&swelkie(directory.path(), &["show"]).stdout);
    // Ignore the wall time and the run directory.
    let normalize = |text: &str| {
        let directory = text.lines().find_map(|line| line.strip_prefix("files"));
        text.replace(directory.expect(text).trim(), "")
            .lines()
            .take_while(|line| !line.starts_with("seed"))
            .collect::<Vec<_>>()
            .join("\n")
    };
    assert_eq!(normalize(&first), normalize(&second));
}

#[test]
fn usage_errors_exit_with_254_without_files() {
    let directory = tempfile::tempdir().unwrap();
    let mut errors = String::new();
    let mut record = |flags: &str, output: Output| {
        let err = text(&output.stderr);
        assert_eq!(status(&output), 254, "{flags}: {err}");
        assert_eq!(text(&output.stdout), "", "{flags}");
        errors += &format!("$ {flags}\n{err}\n");
    };
    for flags in [
        ["--node-count", "0"],
        ["--nodes", "a,a"],
        ["--nodes", "c0"],
        ["--nodes", "lin-kv"],
        ["--nodes", "a/b"],
        ["--nodes", "a,,b"],
        ["-n", "2"],
        ["--rate", "max"],
        ["--rate", "1e10"],
        ["--concurrency", "1000000n"],
        ["--faults", "none.toml"],
        ["--topology", "none.json"],
        ["--assert", "ops.ok"],
        ["--zigzag", "1"],
    ] {
        record(&flags.join(" "), simulated(directory.path(), &flags));
    }
    let missing = ["test", "-w", "echo", "--bin", "./missing"];
    record("--bin ./missing", swelkie(directory.path(), &missing));
    assert_snapshot!(redact(&errors));
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn dry_run_only_prints_the_plan() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(
        directory.path(),
        &["--dry-run", "--seed", "7", "--nemesis", "partition"],
    );
    let out = text(&output.stdout);
    assert_eq!(status(&output), 0);
    assert_snapshot!(redact(&out));
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn help_matches_snapshot() {
    for (name, arguments) in [
        ("help", &["--help"][..]),
        ("test_help", &["test", "--help"]),
    ] {
        let output = program()
            .args(arguments)
            .env("COLUMNS", "100")
            .output()
            .unwrap();
        assert_eq!(status(&output), 0, "{arguments:?}");
        assert_snapshot!(name, text(&output.stdout));
    }
}

#[test]
fn list_and_generate_commands_succeed() {
    let directory = tempfile::tempdir().unwrap();
    let cases: [(&[&str], &str); 15] = [
        (&["help"], "Commands:"),
        (&["help", "lab", "run"], "lab run [OPTIONS]"),
        (&["list", "help"], "strategies"),
        (&["list", "nodes"], "flood-retry"),
        (&["list", "nodes", "raft"], "lin-kv"),
        (&["list", "strategies", "sample"], "fanout="),
        (&["list", "faults", "kill"], "kill\n"),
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
    assert_eq!(status(&swelkie(directory.path(), &split_words(""))), 254);
    let output = swelkie(directory.path(), &["generate", "man", "tset"]);
    assert_snapshot!("unknown_man_page", text(&output.stderr));
}

#[test]
fn replay_feeds_the_recorded_input() {
    let directory = tempfile::tempdir().unwrap();
    let output = simulated(directory.path(), &["--seed", "7"]);
    assert_eq!(status(&output), 0);

    let printed = text(&swelkie(directory.path(), &["replay", "--node", "n3", "--print"]).stdout);
    let first = printed.lines().next().unwrap();
    assert!(
        first.contains(r#""dest":"n3""#) && first.contains(r#""type":"init""#),
        "{first}"
    );

    // `cat` echoes its input.
    let fed = swelkie(directory.path(), &["replay", "--node", "n3", "--", "cat"]);
    assert_eq!(text(&fed.stdout), printed);

    // By default, the simulation is repeated, and the node answers as it did in the run.
    let node = swelkie(directory.path(), &["replay", "--node", "n3"]);
    assert_eq!(status(&node), 0, "{}", text(&node.stderr));
    assert_eq!(text(&node.stdout).matches("init_ok").count(), 1);

    let mut errors = String::new();
    for line in [
        "replay --node n9",
        "replay --node n3 --incarnation 1 --print",
        "replay --node n3 --incarnation 1",
        "replay --node n3 --gdb",
        "replay nowhere --node n3",
    ] {
        let output = swelkie(directory.path(), &split_words(line));
        let err = text(&output.stderr);
        assert_eq!(status(&output), 254, "{err}");
        errors += &format!("$ {line}\n{err}\n");
    }
    assert_snapshot!("replay_errors", redact(&errors));
}

#[test]
fn replay_reuses_the_recorded_command() {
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

/// Starts `swelkie node g-counter` as node `id`, sends `add 3` and `read`, and returns the last
/// reply. `data` is the value of `SWELKIE_DATA`.
fn add_and_read(directory: &Path, id: &str, data: Option<&str>) -> String {
    use std::io::Write as _;
    let mut command = program();
    command.args(["node", "g-counter"]).current_dir(directory);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    match data {
        Some(data) => command.env("SWELKIE_DATA", data),
        None => command.env_remove("SWELKIE_DATA"),
    };
    let mut node = command.spawn().expect("failed to start swelkie");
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
    // On a busy machine, the node may also gossip before it exits.
    let read = out.lines().find(|line| line.contains("read_ok"));
    read.unwrap_or_default().to_owned()
}

#[test]
fn standalone_nodes_do_not_share_state() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let three = r#""value":3,"#;
    for id in ["n0", "n1", "n0"] {
        let read = add_and_read(path, id, None);
        assert!(read.contains(three), "{id}: {read}");
    }
    assert_eq!(std::fs::read_dir(path).unwrap().count(), 0);

    for (id, sum) in [("n0", three), ("n1", three), ("n0", r#""value":6,"#)] {
        let read = add_and_read(path, id, Some("state"));
        assert!(read.contains(sum), "{id}: {read}");
    }
    assert!(path.join("state/n1/store.jsonl").exists());
}

#[test]
fn zero_rate_runs_only_final_reads() {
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
        let mentions_final_reads = results.to_string().contains("apart from the final reads");
        assert_eq!(mentions_final_reads, reads > 0, "{results:#}");
    }
}

#[test]
fn maelstrom_alias_prints_maelstrom_verdict_line() {
    let directory = tempfile::tempdir().unwrap();
    let maelstrom = directory.path().join("maelstrom");
    std::os::unix::fs::symlink(binary(), &maelstrom).unwrap();
    for (flags, code, last) in [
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
        let output = plain_command(&maelstrom)
            .args([&SIMULATED, flags].concat())
            .current_dir(directory.path())
            .output()
            .unwrap();
        let out = text(&output.stdout);
        let err = text(&output.stderr);
        assert_eq!(status(&output), code, "{out}{err}");
        assert_eq!(out.lines().last(), Some(last));
        let has_warning = err.contains("--no-ssh is ignored");
        assert_eq!(has_warning, code == 0, "{err}");
    }
    let native = simulated(directory.path(), &[]);
    assert!(!text(&native.stdout).contains("Everything"));

    // A shell node that takes a positional argument and omits fields in its lin-kv requests.
    let line = "test -w g-counter sum --node-count 2 --time-limit 1 --rate 20 --seed 1 --username root \
                --bin";
    let program = crate::common::nodes_directory().join("counter.sh");
    let output = plain_command(&maelstrom)
        .args(split_words(line))
        .arg(program)
        .current_dir(directory.path())
        .output()
        .unwrap();
    let out = text(&output.stdout);
    assert!(
        out.ends_with("Everything looks good! ヽ(‘ー`)ノ\n"),
        "{out}"
    );
    assert!(!out.contains("Maelstrom may reject"), "{out}");
}

#[test]
#[ignore = "needs Perl"]
fn aborted_series_prints_no_stale_verdict() {
    let directory = tempfile::tempdir().unwrap();
    let maelstrom = directory.path().join("maelstrom");
    std::os::unix::fs::symlink(binary(), &maelstrom).unwrap();
    let node = directory.path().join("node");
    let program = crate::common::nodes_directory().join("signal_ancestors.pl");
    let script = format!("#!/bin/sh\nrm \"$0\"\nexec {} none\n", quote(program));
    std::fs::write(&node, script).unwrap();
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(&node, mode).unwrap();
    let line = "test -w echo --node-count 1 --time-limit 1 --test-count 3 --bin ./node";
    let output = plain_command(&maelstrom)
        .args(split_words(line))
        .current_dir(directory.path())
        .output()
        .unwrap();
    let out = text(&output.stdout);
    let err = text(&output.stderr);
    assert_eq!(status(&output), 2, "{out}{err}");
    assert!(
        out.contains("\nINCOMPLETE: echo: 2 of 3 runs skipped")
            && out.contains("node was edited or rebuilt")
            && !out.contains("Everything"),
        "{out}"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn relative_script_argument_is_resolved() {
    let directory = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/nodes/kafka.py");
    std::fs::copy(script, directory.path().join("my_node.py")).unwrap();
    // Some seeds draw no `send` in so short a run, which is then UNKNOWN.
    let line = "test -w kafka --sim --node-count 1 --time-limit 2 --seed 1 --bin python3 -- my_node.py none";
    let words = split_words(line);
    let output = swelkie(directory.path(), &words);
    assert_eq!(status(&output), 0, "{}", text(&output.stdout));
    let output = swelkie(directory.path(), &["show"]);
    assert!(text(&output.stdout).contains("-- my_node.py none\n"));
}

/// An argument that names a local file may also be a subcommand or class name (`deno run`,
/// `java -cp classes`). It is passed unchanged, with a warning if the node then fails.
#[test]
fn ambiguous_path_argument_warns_on_failure() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("run"), "").unwrap();
    let line = "test -w echo --node-count 1 --time-limit 1 --no-store --bin ls -- run";
    let output = swelkie(directory.path(), &split_words(line));
    let stdout = text(&output.stdout);
    assert_eq!(status(&output), 1, "{stdout}");
    assert_snapshot!(redact(
        stdout
            .split("\n\n")
            .find(|block| block.starts_with("warning"))
            .expect(&stdout)
    ));
}

#[test]
fn interrupt_writes_results_and_exits_with_130() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = plain_command(binary());
    let line = "test -w echo --builtin echo --node-count 1 --time-limit 100 --no-report";
    let child = command
        .args(split_words(line))
        .current_dir(directory.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let history = directory.path().join("store/latest/history.jsonl");
    let has_started = || std::fs::metadata(&history).is_ok_and(|file| file.len() > 0);
    crate::common::eventually("operations to start", has_started);
    let pid = rustix::process::Pid::from_child(&child);
    rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(status(&output), 130, "{}", text(&output.stdout));
    let results = std::fs::read_to_string(directory.path().join("store/latest/results.json"));
    assert!(results.unwrap().contains("\"exit_status\": 130"));
}

#[test]
fn unoptimized_binary_says_so_before_a_search_or_an_experiment() {
    let directory = tempfile::tempdir().unwrap();
    let has_note = |line: &str| {
        let output = crate::common::swelkie(directory.path(), &split_words(line));
        String::from_utf8_lossy(&output.stderr).contains(crate::common::UNOPTIMIZED_NOTE)
    };
    for line in [
        "hunt -w echo --builtin echo --budget 1us",
        "lab threshold --builtin sample --vary fanout --target 0.5 --node-count 3 --trials 30",
    ] {
        assert_eq!(has_note(line), cfg!(unoptimized), "{line}");
    }
    assert!(!has_note(
        "test -w echo --builtin echo --sim --time-limit 1"
    ));
}

#[test]
fn only_the_help_of_test_lists_all_shared_options() {
    for command in ["test", "suite", "hunt", "compare"] {
        let help = text(&swelkie(&std::env::temp_dir(), &[command, "--help"]).stdout);
        assert!(help.contains("--bin <PATH>"), "{help}");
        assert_eq!(
            help.contains("--journal-limit"),
            command == "test",
            "{help}"
        );
    }
}

#[test]
fn printed_commands_start_swelkie_as_the_user_did() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let assert_commands = |program: &str, line: &str| {
        std::os::unix::fs::symlink(binary(), directory.join(program)).unwrap();
        let shell = |script: &str| {
            let mut shell = plain_command(Path::new("sh"));
            shell.args(["-c", script]).current_dir(directory);
            text(&shell.output().unwrap().stdout)
        };

        let program = quote(program);
        let summary = shell(&format!("{program} {line}"));
        for label in ["reproduce", "timeline", "example"] {
            let line = summary.lines().rfind(|line| line.trim().starts_with(label));
            let start = line.and_then(|line| Some(&line[line.find(&program)?..]));
            assert_ne!(shell(start.expect(&summary)), "", "{label}: {summary}");
        }
    };

    assert_commands(
        "./my swelkié",
        "test -w broadcast --builtin flood --sim --time-limit 10 --latency 20 --nemesis partition \
         --nemesis-interval 2 --seed 1 --no-report",
    );

    // The program of a downloaded run is on another machine.
    std::fs::rename(directory.join("store"), directory.join("downloaded")).unwrap();
    assert_commands("./other", "show --store downloaded");
}
