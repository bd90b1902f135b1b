//! The laboratory as a user meets it: what is kept when it is interrupted, that no number
//! of threads or machines changes a byte, and what is refused.

mod recomputed;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Child, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use swelkie_nodes::registry;

use crate::common::{command, swelkie, text};

fn lab(directory: &Path, arguments: &[&str]) -> Output {
    swelkie(directory, &[&["lab"], arguments].concat())
}

fn said(output: &Output) -> String {
    text(&output.stdout) + &text(&output.stderr)
}

fn status(output: &Output) -> i32 {
    output.status.code().expect("it exits")
}

/// Played, and exit status 0.
fn played(directory: &Path, arguments: &[&str]) -> String {
    let output = lab(directory, arguments);
    assert_eq!(status(&output), 0, "{arguments:?}: {}", said(&output));
    said(&output)
}

/// Refused: exit status 254 and one message, the rest of it given.
fn refused(directory: &Path, arguments: &[&str], expected: &str) {
    let output = lab(directory, arguments);
    let said = said(&output);
    assert_eq!(status(&output), 254, "{arguments:?}: {said}");
    assert_eq!(said.matches("error: ").count(), 1, "{said}");
    assert!(output.stdout.is_empty(), "{said}");
    assert!(said.contains(expected), "{expected:?} in {said}");
    assert!(
        !said.contains("panicked") && !said.contains('\u{1b}'),
        "{said}"
    );
}

/// The files of an experiment's results that do not depend on where it was played.
fn results(directory: &Path) -> [Vec<u8>; 3] {
    ["cells.jsonl", "metrics.csv", "report.html"].map(|name| {
        let path = directory.join(name);
        fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    })
}

/// Random topology, random latency, faults of every trial, curves: what could depend on
/// who plays it.
const SMALL: &str = r#"
title = "Small"
trials = 300
[defaults]
nodes = [3, 9, 20]
[[cells]]
strategy = "sample:fanout={f}"
vary = { f = [1, 2, 3] }
expect = { reached-all = "1.0" }
[[cells]]
strategy = "flood"
topology = "random-regular(2)"
nodes = [8, 12]
latency = "5ms exponential"
loss = "5%"
faults = "faults.toml"
"#;

const FAULTS: &str = r#"
[[fault]]
kind = "partition"
targets = "minority"
at = "5ms"
for = "10ms"
[random]
kinds = ["kill", "pause"]
interval = "20ms"
until = "1s"
"#;

fn with_small() -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("small.toml"), SMALL).expect("a file");
    fs::write(directory.path().join("faults.toml"), FAULTS).expect("a file");
    directory
}

#[test]
fn the_number_of_threads_changes_no_byte() {
    let home = with_small();
    for jobs in ["1", "2", "3"] {
        let out = format!("out{jobs}");
        lab(
            home.path(),
            &["small.toml", "-j", jobs, "--out", &out, "-q"],
        );
    }
    let one = results(&home.path().join("out1/small"));
    assert_eq!(one[0].iter().filter(|&&byte| byte == b'\n').count(), 11);
    for other in ["out2/small", "out3/small"] {
        assert!(one == results(&home.path().join(other)), "{other}");
    }
}

#[test]
fn parts_put_together_are_byte_for_byte_what_one_machine_writes() {
    let home = with_small();
    let whole = lab(home.path(), &["small.toml", "--out", "whole"]);
    assert_eq!(status(&whole), 1, "targets are missed: {}", said(&whole));
    for part in ["1/4", "2/4", "3/4", "4/4"] {
        let arguments = ["small.toml", "--shard", part, "--out", "parts"];
        let said = played(home.path(), &arguments);
        assert!(said.contains(&format!("part {part} is done")), "{said}");
    }
    assert!(!home.path().join("parts/small/cells.jsonl").exists());

    let merged = lab(home.path(), &["merge", "small.toml", "--out", "parts"]);
    assert_eq!(status(&merged), 1, "{}", said(&merged));
    let whole_said = said(&whole).replace("whole/", "parts/");
    assert_eq!(said(&merged), whole_said);
    let expected = results(&home.path().join("whole/small"));
    assert!(expected == results(&home.path().join("parts/small")));

    // Again.
    lab(home.path(), &["merge", "small.toml", "--out", "parts"]);
    assert!(expected == results(&home.path().join("parts/small")));
}

#[test]
fn a_merge_tells_what_is_missing_and_a_part_played_later_completes_it() {
    let home = with_small();
    lab(home.path(), &["small.toml", "--out", "whole", "-q"]);
    let merge = ["merge", "small.toml", "--out", "parts"];
    refused(home.path(), &merge, "no parts can be read in parts/small");
    for part in ["1/3", "3/3"] {
        played(
            home.path(),
            &["small.toml", "--shard", part, "--out", "parts", "-q"],
        );
    }
    let output = lab(home.path(), &merge);
    assert!([1, 2].contains(&status(&output)), "{}", said(&output));
    let said = said(&output);
    assert!(said.contains("of 11 cells are missing"), "{said}");
    assert!(said.contains("--shard 2/3\n"), "{said}");

    played(
        home.path(),
        &["small.toml", "--shard", "2/3", "--out", "parts", "-q"],
    );
    let complete = lab(home.path(), &merge);
    assert_eq!(status(&complete), 1, "the targets are missed, nothing else");
    let expected = results(&home.path().join("whole/small"));
    assert!(expected == results(&home.path().join("parts/small")));
}

/// Many cells, each long enough that an interrupt comes before the last one.
const LONG: &str = r#"
trials = 600
defaults = { strategy = "sample:fanout={f}", nodes = [20, 21, 22, 23, 24, 25, 26, 27, 28, 29], vary = { f = [1, 2, 3, 4, 5] } }
"#;

/// Waits until one more cell is finished than are in `before`.
fn wait_for_a_cell(path: &Path, before: &[u8], child: &mut Child) {
    while fs::read(path).unwrap_or_default().len() <= before.len() {
        let ended = child.try_wait().expect("its status");
        assert!(ended.is_none(), "{ended:?}");
        std::thread::sleep(Duration::from_millis(2));
    }
}

#[test]
fn an_interrupt_keeps_finished_cells_and_the_same_command_goes_on_to_the_same_files() {
    let home = tempfile::tempdir().expect("a directory");
    fs::write(home.path().join("long.toml"), LONG).expect("a file");
    let whole = ["long.toml", "--shard", "1/1", "--out", "whole", "-q"];
    played(home.path(), &whole);
    let expected = results(&home.path().join("whole/long/shard-1-of-1"));

    let arguments = ["lab", "long.toml", "--shard", "1/1", "--out", "out"];
    let cells = home.path().join("out/long/shard-1-of-1/cells.jsonl");
    for signal in [Signal::INT, Signal::TERM] {
        let mut command = command(home.path(), &arguments);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let before = fs::read(&cells).unwrap_or_default();
        let mut child = command.spawn().expect("it starts");
        wait_for_a_cell(&cells, &before, &mut child);
        kill_process(Pid::from_child(&child), signal).expect("it runs");
        let output = child.wait_with_output().expect("it ends");
        assert_eq!(status(&output), 130, "{}", said(&output));
        let kept = fs::read(&cells).expect("the notebook");
        assert!(kept.starts_with(&before) && expected[0].starts_with(&kept));
        assert!(!kept.is_empty() && kept.len() < expected[0].len());
        let said = said(&output);
        assert!(
            said.contains("the same command goes on from there"),
            "{said}"
        );
    }
    played(home.path(), &arguments[1..]);
    assert!(expected == results(&home.path().join("out/long/shard-1-of-1")));
}

#[test]
fn a_kill_in_the_middle_of_a_line_costs_that_cell_alone() {
    let home = with_small();
    lab(home.path(), &["small.toml", "--out", "out", "-q"]);
    let whole = results(&home.path().join("out/small"));
    let cells = home.path().join("out/small/cells.jsonl");
    for cut in [1, 5, 200] {
        fs::write(&cells, &whole[0][..whole[0].len() - cut]).expect("a file");
        lab(home.path(), &["small.toml", "--out", "out", "-q"]);
        assert!(
            whole == results(&home.path().join("out/small")),
            "cut by {cut}"
        );
    }
}

#[test]
fn what_cannot_be_played_or_kept_is_answered_in_one_message() {
    let home = with_small();
    let path = home.path();
    fs::create_dir(path.join("directory.toml")).expect("a directory");
    refused(path, &["directory.toml"], "directory.toml cannot be read");
    refused(path, &["nowhere.toml"], "nowhere.toml cannot be read");
    refused(path, &["run", "meen"], "there is no experiment `meen`");
    refused(path, &["small.toml", "--shard", "0/4"], "counted from 1/8");
    refused(path, &["small.toml", "-j", "0"], "at least 1 thread");
    fs::write(path.join("wrong.toml"), "trials = 5\ntrails = 5\n").expect("a file");
    refused(path, &["wrong.toml"], "--> wrong.toml:2:1\n");
    for (condition, expected) in [
        (
            "nodes = 4_000_000_000",
            "invalid value `4000000000` for `nodes`\n --> large.toml:1:37",
        ),
        (
            "nodes = 10_000, broadcasts = 1_000_000",
            "expected at most 1000000000",
        ),
        ("horizon = \"100h\"", "expected at most 78h"),
    ] {
        let text = format!("defaults = {{ strategy = \"flood\", {condition} }}");
        fs::write(path.join("large.toml"), text).expect("a file");
        refused(path, &["large.toml"], expected);
    }

    fs::write(path.join("file"), "").expect("a file");
    let inside = ["small.toml", "--out", "file"];
    refused(path, &inside, "results cannot be kept in file/small");
    refused(path, &["small.toml", "--out", "/proc/none"], "--out");
    let closed = path.join("closed");
    fs::create_dir(&closed).expect("a directory");
    let mut rights = fs::metadata(&closed).expect("rights").permissions();
    rights.set_readonly(true);
    fs::set_permissions(&closed, rights).expect("rights");
    // Root may write anywhere.
    if fs::write(closed.join("probe"), "").is_err() {
        refused(
            path,
            &["small.toml", "--out", "closed"],
            "closed/small: Permission denied",
        );
    }

    let cells = path.join("garbage/small/cells.jsonl");
    fs::create_dir_all(cells.parent().expect("one")).expect("a directory");
    for garbage in [
        "\u{1b}[2J\0\u{7}\n\n{}\n",
        "no newline",
        "{\"version\":99}\n",
    ] {
        fs::write(&cells, garbage).expect("a file");
        let arguments = ["small.toml", "--out", "garbage"];
        refused(path, &arguments, "cells.jsonl: line 1");
        refused(path, &arguments, "--out");
        assert_eq!(
            fs::read(&cells).expect("it is left alone"),
            garbage.as_bytes()
        );
    }
}

#[test]
fn every_strategy_can_be_played_in_the_smallest_clusters_and_under_faults() {
    let home = with_small();
    let strategies =
        registry::entries().filter(|entry| entry.family.is_some() && !entry.causes_storm);
    let names: Vec<&str> = strategies.map(|entry| entry.name).collect();
    let text = format!(
        "trials = 1\nall = {{ strategy = {names:?}, nodes = [1, 4], \
         faults = [\"none\", \"faults.toml\"], horizon = \"2s\" }}"
    );
    fs::write(home.path().join("every.toml"), text).expect("a file");
    played(home.path(), &["every.toml", "-q"]);
    let [cells, ..] = results(&home.path().join("store/lab/every"));
    let lines = cells.iter().filter(|&&byte| byte == b'\n').count();
    assert_eq!(lines, names.len() * 4);
}

/// The figures of an experiment, by the strategy's cell and the figure's name.
fn figures(home: &Path, experiment: &str) -> Vec<BTreeMap<String, String>> {
    fs::write(home.join("some.toml"), experiment).expect("a file");
    played(home, &["some.toml", "--from-scratch", "-q"]);
    let file = home.join("store/lab/some/metrics.csv");
    let mut csv = csv::Reader::from_path(file).expect("written");
    csv.deserialize().map(|row| row.expect("a row")).collect()
}

/// A figure of the only cell.
fn figure(rows: &[BTreeMap<String, String>], name: &str) -> f64 {
    let row = rows.iter().find(|row| row["metric"] == name);
    row.expect(name)["value"].parse().expect("a number")
}

#[test]
fn a_graph_of_ones_own_is_read_as_for_a_test_of_a_node() {
    let home = tempfile::tempdir().expect("a directory");
    let here = home.path();
    fs::create_dir(here.join("graphs")).expect("a directory");
    let graph = here.join("graphs/way.json");
    fs::write(
        &graph,
        r#"{"n0": ["n1"], "n1": ["n2"], "n2": [], "n3": ["n0"]}"#,
    )
    .expect("a file");
    let cell = |nodes: u32| {
        format!(
            "trials = 2\nall = {{ strategy = \"flood\", topology = \"graphs/way.json\", nodes = {nodes} }}"
        )
    };
    let rows = figures(here, &cell(4));
    assert_eq!(figure(&rows, "coverage"), 0.75);
    assert_eq!(
        (figure(&rows, "reached-50"), figure(&rows, "reached-90")),
        (1.0, 0.0)
    );
    assert_eq!(
        (figure(&rows, "hops"), figure(&rows, "last-time")),
        (2.0, 2.0)
    );
    assert_eq!(rows[0]["topology"], "graphs/way.json");
    fs::write(here.join("some.toml"), cell(3)).expect("a file");
    let wrong = "graphs/way.json does not fit 3 nodes: no node is called `n3`";
    refused(here, &["some.toml"], wrong);
    // Another graph under the same name is played, not taken for the one before.
    fs::write(&graph, r#"{"n0": ["n1"], "n1": []}"#).expect("a file");
    fs::write(here.join("some.toml"), cell(2)).expect("a file");
    played(here, &["some.toml", "-q"]);
    fs::write(&graph, r#"{"n0": [], "n1": []}"#).expect("a file");
    let said = played(here, &["some.toml", "--metrics", "coverage"]);
    assert!(said.contains("0.5 [no variance]"), "{said}");
}

#[test]
fn every_condition_is_a_number_in_a_column_whether_it_varies_or_not() {
    let home = tempfile::tempdir().expect("a directory");
    let experiment = "trials = 2\n[defaults]\nstrategy = [\"sample:fanout=4\", \"rumor\", \"views\"]\n\
        nodes = 9\nloss = \"5%\"\nlatency = \"10ms exponential\"\nuplink = \"1MB/s\"\npayload = \"1KB\"";
    let rows = figures(home.path(), experiment);
    let of = |strategy: &str| {
        let row = rows.iter().find(|row| row["strategy"] == strategy);
        row.expect(strategy)
    };
    for (strategy, column, expected) in [
        ("sample", "nodes", "9"),
        ("sample", "loss", "0.05"),
        ("sample", "latency-ms", "10"),
        ("sample", "latency-shape", "exponential"),
        ("sample", "uplink", "1000000"),
        ("sample", "payload", "1000"),
        ("sample", "immune", "0"),
        ("sample", "fanout", "4"),
        ("sample", "picks", ""),
        ("rumor", "rumor.loss", "counter"),
        ("views", "picks", "2"),
        ("views", "redraw-ms", "inf"),
    ] {
        assert_eq!(of(strategy)[column], expected, "{strategy}, {column}");
    }
}

#[test]
fn an_uplink_lets_messages_out_one_after_the_other_faults_or_not() {
    let home = tempfile::tempdir().expect("a directory");
    let calm = "[[fault]]\nkind = \"kill\"\ntargets = [\"n1\"]\nat = \"1h\"\n";
    fs::write(home.path().join("late.toml"), calm).expect("a file");
    for (faults, uplink, last) in [
        ("none", "", 10.0),
        ("none", "uplink = \"1MB/s\"", 100.0),
        ("late.toml", "uplink = \"1MB/s\"", 100.0),
    ] {
        // The middle of a star tells nine others 10 kB each, which take 10 ms and 10 ms more.
        let experiment = format!(
            "trials = 300\n[defaults]\nstrategy = \"flood\"\ntopology = \"star\"\nnodes = 10\n\
             latency = \"10ms\"\npayload = \"10KB\"\nhorizon = \"2h\"\nfaults = \"{faults}\"\n{uplink}"
        );
        let found = figure(&figures(home.path(), &experiment), "time-100");
        assert!(
            (last..1.01 * last).contains(&found),
            "{faults}, {uplink}: {found}"
        );
    }
}

#[test]
fn a_bandwidth_fault_slows_every_trial_and_not_only_those_that_are_measured_closely() {
    let home = tempfile::tempdir().expect("a directory");
    let slow = "[[fault]]\nkind = \"bandwidth\"\nbandwidth = \"100kB/s\"\nat = \"0s\"\n";
    fs::write(home.path().join("slow.toml"), slow).expect("a file");
    let experiment = "trials = 600\n[defaults]\nstrategy = \"flood\"\nnodes = 2\nlatency = \"10ms\"\n\
        payload = \"1KB\"\nfaults = \"slow.toml\"";
    let found = figure(&figures(home.path(), experiment), "time-100");
    assert!((20.0..20.5).contains(&found), "{found}");
}

#[test]
fn nothing_spreads_past_immune_hubs_and_nobody_waits_for_them() {
    let home = tempfile::tempdir().expect("a directory");
    let star = |immune: &str| {
        let experiment = format!(
            "trials = 400\n[defaults]\nstrategy = \"flood\"\ntopology = \"star\"\nnodes = 11\n\
             origin = \"random\"\n{immune}"
        );
        figures(home.path(), &experiment)
    };
    assert_eq!(figure(&star(""), "coverage"), 1.0);
    let hubs = star("immune-hubs = \"10%\"");
    assert_eq!(
        (figure(&hubs, "coverage"), figure(&hubs, "rejected")),
        (0.1, 0.0)
    );
    // Any one of eleven: that is the middle, or all others hear.
    let any = figure(&star("immune = \"10%\""), "coverage");
    assert!((any - (10.0 + 0.1) / 11.0).abs() < 0.06, "{any}");
}

#[test]
fn a_strategy_that_never_rests_is_refused_unless_something_ends_its_trials() {
    let home = tempfile::tempdir().expect("a directory");
    let here = home.path();
    let file = |until: &str| {
        let text = format!(
            "trials = 1\nall = {{ strategy = \"flood-forever\", nodes = 5, until = \"{until}\" }}"
        );
        fs::write(here.join("forever.toml"), text).expect("a file");
    };
    file("quiescent");
    refused(
        here,
        &["forever.toml"],
        "`flood-forever` does not come to rest",
    );
    file("reached-all");
    played(here, &["forever.toml"]);
}

#[test]
fn a_search_is_not_shared_out_to_parts_and_whoever_asks_for_one_is_told() {
    let directory = tempfile::tempdir().expect("a directory");
    let here = directory.path();
    let search = "[[threshold]]\nparameter = \"fanout\"\ntarget = 0.9\n\
                  conditions = { strategy = \"sample:fanout={fanout}\", nodes = 3 }\n";
    fs::write(here.join("search.toml"), search).expect("a file");
    let part = played(here, &["search.toml", "--shard", "1/2"]);
    let told = "search: thresholds are not shared out to parts";
    assert!(part.contains(told), "{part}");
}

#[test]
fn a_target_says_how_exactly_it_agrees_and_in_full_there_are_ten_times_as_many_trials() {
    let home = tempfile::tempdir().expect("a directory");
    // 63/64.
    let experiment = "trials = 700\n\
        defaults = { strategy = \"sample:fanout=3\", nodes = 5, expect = { reached-all = \".98\" } }";
    fs::write(home.path().join("five.toml"), experiment).expect("a file");
    for (arguments, trials) in [
        (["five.toml", "-j1"], " 700 "),
        (["five.toml", "--full"], " 7000 "),
    ] {
        let said = played(home.path(), &arguments);
        let line = said.lines().find(|line| line.contains("agrees to ±0.0"));
        let line = line.unwrap_or_else(|| panic!("{said}"));
        assert!(line.contains(trials) && line.contains(" .98 "), "{line}");
    }
}
