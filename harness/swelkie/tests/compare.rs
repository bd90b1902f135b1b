//! `swelkie compare` as a user meets it.

use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::common::{nodes_directory, program, text};

fn compare(directory: &Path, line: &str) -> Output {
    let mut command = program();
    command
        .arg("compare")
        .args(shlex::split(line).expect("quotes are closed"));
    command.current_dir(directory);
    command.output().expect("the program starts")
}

const SHORT: &str = "--node-count 5 --time-limit 2 --recovery 2 --rate 20 --seed 7";

#[test]
fn simulated_strategies_stand_beside_a_program_the_best_first() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let program = nodes_directory().join("gossip.py");
    let line = format!(
        "--builtin flood --builtin flood-retry --bin {} --json --sort median --csv board.csv {SHORT}",
        program.display()
    );
    let output = compare(directory.path(), &line);
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(0), "{out}{err}");
    let json: Value = serde_json::from_str(&out).expect("it is JSON");
    assert_eq!(json["seed"], 7);
    let rows = json["nodes"].as_array().expect("a list");
    let number = |row: &Value, name: &str| row[name].as_f64().expect(name);
    for row in rows {
        let live = row["node"].as_str().expect("text").ends_with("/gossip.py");
        assert_eq!(row["mode"], if live { "live" } else { "sim" }, "{row}");
        assert_eq!(row["validity"], "valid");
        assert!(
            number(row, "msgs") > 1.0 && number(row, "max") > 0.0,
            "{row}"
        );
    }
    let medians = rows.iter().map(|row| number(row, "median"));
    assert!(rows.len() == 3 && medians.is_sorted(), "{out}");
    let csv = std::fs::read_to_string(directory.path().join("board.csv")).expect("written");
    assert_eq!(csv.lines().count(), 4);
    assert!(csv.starts_with("node,mode,validity,runs,failed,msgs,msgs_low,msgs_high,median,"));
}

#[test]
fn a_strategy_that_loses_messages_comes_last_with_the_command_that_repeats_it() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let line = format!("--builtin broken-never-gossip --builtin flood --stress-count 3 {SHORT}");
    let output = compare(directory.path(), &line);
    let out = text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(1),
        "{out}{}",
        text(&output.stderr)
    );
    let rows: Vec<Vec<&str>> = out
        .lines()
        .map(|line| line.split_whitespace().collect())
        .collect();
    assert_eq!(
        rows[2][..6],
        ["test", "mode", "seeds", "passed", "failed", "msgs/op"]
    );
    assert_eq!(rows[3][..4], ["flood", "sim", "7…9", "3"]);
    assert_eq!(rows[4][..4], ["broken-never-gossip", "sim", "7…9", "3"]);
    // Lost values have no latency, so none is shown.
    assert_eq!(rows[4][5..7], ["–", "–"], "{out}");
    let again = out.lines().find_map(|line| line.strip_prefix("again"));
    let words = shlex::split(again.expect(&out)).expect("a command");
    let again = program()
        .args(&words[1..])
        .current_dir(directory.path())
        .output();
    let again = text(&again.expect("it starts").stdout);
    let story = out
        .lines()
        .find_map(|line| line.strip_prefix("first failure"))
        .expect(&out);
    let story = story.split(": ").nth(1).expect(story);
    assert!(
        again.starts_with(&format!("INVALID: {story}\n")),
        "{story}\n{again}"
    );
}

#[test]
fn a_quiet_comparison_prints_its_table_and_the_seed_that_repeats_it() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let line = "--builtin flood --builtin flood-retry --time-limit 2 -q";
    let output = compare(directory.path(), line);
    let out = text(&output.stdout);
    assert_eq!(text(&output.stderr), "");
    // The first line has the wall time.
    let table = |out: &str| out.split_once("\n\n").expect(out).1.to_owned();
    let row = out.lines().find(|line| line.starts_with("flood "));
    let seed = row
        .and_then(|row| row.split_whitespace().nth(2))
        .expect(&out);
    let again = compare(directory.path(), &format!("{line} --seed {seed}"));
    assert_eq!(table(&text(&again.stdout)), table(&out));
}

#[test]
fn every_strategy_does_the_task_of_the_scoreboard() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let output = compare(directory.path(), "--all --dry-run --seed 1");
    let out = text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{out}{}",
        text(&output.stderr)
    );
    let strategies = program()
        .args(["list", "strategies"])
        .output()
        .expect("it starts");
    let strategies = text(&strategies.stdout);
    let names = strategies.lines().filter_map(|line| line.split_once("  ["));
    let names: Vec<&str> = names.map(|(name, _)| name).collect();
    assert!(names.len() > 20, "{strategies}");
    for name in &names {
        assert!(
            out.contains(&format!("{name}: expected valid, seeds 1\n")),
            "{name}\n{out}"
        );
    }
    let task = "operations    100 per second for 20s from 25 clients\n";
    assert_eq!(out.matches(task).count(), names.len(), "{out}");
}

#[test]
fn somebody_who_knows_no_strategy_finds_one_in_the_table_of_all() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let line = "--all -q --node-count 5 --time-limit 1 --recovery 2 --rate 5 --seed 7";
    let output = compare(directory.path(), line);
    let out = text(&output.stdout);
    let rows: Vec<&str> = out
        .lines()
        .skip(2)
        .take_while(|line| !line.starts_with('('))
        .collect();
    assert!(
        rows[0].starts_with("test ") && rows[0].contains("good for"),
        "{out}"
    );
    let survives = |row: &&str| {
        let words = [
            "loss and kills",
            "kills",
            "loss",
            "calm only",
            "misses some",
        ];
        words
            .iter()
            .position(|word| row.contains(&format!("  {word}  ")))
    };
    let order: Vec<Option<usize>> = rows[1..].iter().map(survives).collect();
    assert!(
        order.len() > 20 && order.iter().all(Option::is_some),
        "{out}"
    );
    assert!(order.is_sorted(), "the sturdiest first: {out}");
    // Whoever may miss somebody has not failed.
    assert!(!out.contains("FAILED"), "{out}");
    assert_eq!(output.status.code(), Some(0), "{out}");
}

#[test]
fn mistakes_are_found_before_anything_runs() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (line, expected) in [
        (
            "--builtin leader --builtin leader:team=5 --sensitivities team",
            "leader and leader:team=5 would do different tasks",
        ),
        (
            "",
            "nothing to compare: name built-in nodes with --builtin, programs with --bin",
        ),
        ("--builtin flod", "did you mean `flood`?"),
        ("--bin ./x", "--bin: ./x does not exist"),
        (
            "--builtin flood --env A=b",
            "--env: only for programs given by --bin",
        ),
        (
            "--builtin flood --sort speed",
            "[possible values: msgs, median, max, bytes, lost]",
        ),
        ("--builtin shared-file --sim", "leave out --sim"),
        (
            "--builtin flood --csv /nowhere/x",
            "/nowhere/x cannot be written",
        ),
        (
            "--builtin flood --rate max",
            "--rate max does not go with --sim",
        ),
    ] {
        let output = compare(directory.path(), line);
        let err = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{line}: {err}");
        assert!(err.contains(expected), "{line}: {err}");
        assert!(err.starts_with("error: "), "{line}: {err}");
    }
    let left = std::fs::read_dir(directory.path()).expect("readable");
    assert_eq!(left.count(), 0, "nothing was left behind");
}
