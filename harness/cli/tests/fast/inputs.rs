//! Input files are read once, as people save and type them, and printed commands keep working
//! after later runs.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;

use crate::common::project::Project;
use crate::common::{command, text};

const FLOOD: &str = "-w broadcast --builtin flood --sim --time-limit 5 --seed 1";
const ISOLATE: &str = "[[fault]]\nkind = 'partition'\ntargets = ['n0']\nat = '0s'\n";

/// Runs a `swelkie …` command line with `input` piped to stdin.
fn run(directory: &Path, line: &str, input: &str) -> Output {
    let words = shlex::split(line).unwrap();
    let arguments: Vec<&str> = words[1..].iter().map(String::as_str).collect();
    let (reader, mut writer) = std::io::pipe().unwrap();
    writer.write_all(input.as_bytes()).unwrap();
    drop(writer);
    command(directory, &arguments)
        .stdin(Stdio::from(reader))
        .output()
        .unwrap()
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
}

#[test]
#[ignore = "slow"]
fn piped_inputs_reach_every_run_and_reproduce() {
    for (options, input, status) in [
        ("--faults -", ISOLATE, 1),
        ("--faults /dev/fd/0 --nemesis pause", ISOLATE, 1),
        (
            "--node-count 2 --topology /dev/stdin",
            r#"{"n0":["n1"],"n1":["n0"]}"#,
            0,
        ),
        ("--nodes-file /dev/stdin", "a\nb\n", 0),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let line = format!("swelkie test {FLOOD} {options} --stress-count 2 --json");
        let sweep = json(&run(directory.path(), &line, input));
        let sweep_run = &sweep["tests"][0]["runs"][1];
        assert_eq!(sweep_run["exit_status"], status, "{sweep:#}");

        let reproduce = format!("{} --json", sweep_run["command"].as_str().unwrap());
        let report = json(&run(directory.path(), &reproduce, ""));
        assert_eq!(report["exit_status"], status, "{reproduce}");
        assert_eq!(report["run"]["command"], sweep_run["command"]);
        if options.contains("--nodes-file") {
            assert_eq!(report["spec"]["nodes"], serde_json::json!(["a", "b"]));
        }
    }
}

#[test]
fn tests_share_a_piped_schedule() {
    let directory = tempfile::tempdir().unwrap();
    let suite = "[defaults]\nfaults = '-'\n[[test]]\nname = 'a'\n[[test]]\nname = 'b'\n";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let line = "swelkie suite ./suite.toml -w broadcast --builtin flood --sim --seed 1 --json";
    assert_eq!(
        json(&run(directory.path(), line, ISOLATE))["counts"]["failed"],
        2
    );
}

#[test]
fn sweep_survives_moving_latest_link() {
    let directory = tempfile::tempdir().unwrap();
    run(
        directory.path(),
        &format!("swelkie test {FLOOD} --faults -"),
        ISOLATE,
    );
    let line =
        format!("swelkie test {FLOOD} --faults store/latest/faults.toml --stress-count 8 --json");
    let sweep = json(&run(directory.path(), &line, ""));
    for sweep_run in sweep["tests"][0]["runs"].as_array().unwrap() {
        assert_eq!(sweep_run["exit_status"], 1, "{sweep_run}");
        assert!(!sweep_run["command"].as_str().unwrap().contains("latest"));
    }
}

#[test]
fn suggested_command_names_its_run() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!("swelkie test {FLOOD} --faults - --stress-count 2 --store 'my runs'");
    let stdout = text(&run(directory.path(), &line, ISOLATE).stdout);
    let (_, suggested) = stdout.split_once("example: ").expect(&stdout);
    let suggested = suggested.lines().next().unwrap();
    assert!(run(directory.path(), suggested, "").status.success());
    let (show, _) = suggested.split_once("--follow-value").unwrap();
    let report = json(&run(directory.path(), &format!("{show} --json"), ""));
    assert_eq!(report["spec"]["seed"], 1);
}

#[test]
fn files_from_windows_give_the_same_result() {
    let suite = "[defaults]\nbuiltin = 'echo'\n[[test]]\nname = 'é'\nworkload = 'echo'\nseed = 1\n";
    let experiment =
        "trials = 2\n[[cells]]\nstrategy = 'flood'\nnodes = 2\ntopology = 'graph.json'\n";
    let files = [
        ("faults.toml", ISOLATE),
        ("graph.json", "{\"n0\": [\"n1\"],\n\"n1\": [\"n0\"]}\n"),
        ("nodes.txt", "n0\nn1\n"),
        ("suite.toml", suite),
        ("lab.toml", experiment),
    ];
    let test = format!(
        "test {FLOOD} --faults faults.toml --topology graph.json --nodes-file nodes.txt --dry-run"
    );

    let outputs = |encode: fn(&str) -> Vec<u8>| {
        let project = Project::new();
        for (name, contents) in files {
            fs::write(project.path(name), encode(contents)).unwrap();
        }
        let lab = project.run("lab run lab.toml");
        assert_eq!(lab.status, 0, "{lab}");

        let commands = [
            &test,
            "suite suite.toml --dry-run",
            "suite glomers/1 --seed 1 --dry-run",
        ];
        commands.map(|line| {
            let run = project.run(line);
            assert_eq!(run.status, 0, "{run}");
            run.stdout
        })
    };

    fn with_mark_and_crlf(text: &str) -> String {
        format!("\u{feff}{}", text.replace('\n', "\r\n"))
    }
    fn utf16(text: &str) -> Vec<u8> {
        let text = with_mark_and_crlf(text);
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }
    let plain = outputs(|text| text.into());
    assert_eq!(outputs(|text| with_mark_and_crlf(text).into()), plain);
    assert_eq!(outputs(utf16), plain);
}

#[test]
fn latencies_may_have_a_space_before_their_unit() {
    let project = Project::new();
    let plan = |space: &str| {
        let schedule = format!("fault = [{{ kind = 'slow', delay = '200{space}ms uniform' }}]");
        project.write("faults.toml", &schedule);
        let run = project.run(&format!(
            "test {FLOOD} --faults faults.toml --latency '1{space}s normal(sd=5{space}ms)' \
             --client-latency '2{space}ms' --dry-run"
        ));
        assert_eq!(run.status, 0, "{run}");
        run.stdout
    };
    assert_eq!(plan(" "), plan(""));
}

#[test]
fn loss_of_a_bare_one_is_refused() {
    let project = Project::new();
    project.write("suite.toml", "[[test]]\nname = 'a'\nloss = 1\n");
    project.write(
        "lab.toml",
        "[[cells]]\nstrategy = 'flood'\nloss = [0.5, 1]\n",
    );
    for line in [
        &format!("test {FLOOD} --loss 1"),
        "suite suite.toml",
        "lab run lab.toml",
        "lab threshold --builtin sample --vary fanout --loss 1",
    ] {
        let run = project.run(line);
        assert_eq!(run.status, 254, "{run}");
        assert!(run.stderr.contains(r#""1%" or "100%""#), "{run}");
    }

    let run = project.run(&format!(
        "test {FLOOD} --loss 0.1 --availability 1 --dry-run"
    ));
    assert_eq!(run.fact("network"), "loss 10% between nodes");
}

#[test]
fn empty_list_of_nodes_is_refused() {
    let project = Project::new();
    project.write("nodes.txt", "\n");
    let run = project.run(&format!("test {FLOOD} --nodes-file nodes.txt"));
    assert_eq!(run.status, 254, "{run}");
    assert!(run.stderr.contains("the file is empty"), "{run}");
}

#[test]
fn total_loss_is_not_blamed_on_the_node() {
    let project = Project::new();
    project.write(
        "cut.toml",
        "[[network.link]]\ntargets = 'n0'\nloss = '100%'\n",
    );
    for node in ["flood", "flood-retry"] {
        for loss in ["--loss 100%", "--faults cut.toml"] {
            let run = project.run(&format!(
                "test -w broadcast --builtin {node} --sim --time-limit 3 --seed 1 --no-store {loss}"
            ));
            assert!(
                run.stdout
                    .contains("likely cause: links with a loss of 100%"),
                "{run}"
            );
            assert!(!run.stdout.contains("Gossip more often"), "{run}");
        }
    }
}
