//! `swelkie lab` from the command line: resuming after an interrupt, results that are independent
//! of thread and shard count, and error messages.

mod agreement;
mod recomputed;
mod unfinished;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Child, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use swelkie_nodes::registry;

use crate::common::{command, eventually, obeying_permissions, swelkie, text};

fn lab(directory: &Path, arguments: &[&str]) -> Output {
    swelkie(directory, &[&["lab"], arguments].concat())
}

/// Returns stdout followed by stderr.
fn combined_output(output: &Output) -> String {
    text(&output.stdout) + &text(&output.stderr)
}

fn status(output: &Output) -> i32 {
    output.status.code().expect("the process exits normally")
}

/// Runs `swelkie lab`, asserts that it succeeds, and returns its output.
fn lab_ok(directory: &Path, arguments: &[&str]) -> String {
    let output = lab(directory, arguments);
    assert_eq!(
        status(&output),
        0,
        "{arguments:?}: {}",
        combined_output(&output)
    );
    combined_output(&output)
}

/// Runs `swelkie lab`, asserts that it fails with exactly one usage error, and returns the command
/// and the error for a snapshot.
fn lab_error(directory: &Path, arguments: &[&str]) -> String {
    let output = lab(directory, arguments);
    let stderr = text(&output.stderr);
    assert_eq!(status(&output), 254, "{arguments:?}: {stderr}");
    assert_eq!(stderr.matches("error: ").count(), 1, "{stderr}");
    assert_eq!(text(&output.stdout), "");
    assert!(
        !stderr.contains("panicked") && !stderr.contains('\u{1b}'),
        "{stderr}"
    );
    format!("$ swelkie lab {}\n{stderr}", arguments.join(" "))
}

/// Reads the result files that must be identical on every machine.
fn results(directory: &Path) -> [Vec<u8>; 3] {
    ["cells.jsonl", "metrics.csv", "report.html"].map(|name| {
        let path = directory.join(name);
        fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    })
}

/// An experiment with every source of randomness that could depend on the thread or shard that
/// runs a trial: topology, latency, loss and per-trial faults.
const SMALL: &str = r#"
title = "Small"
conclusion = "A note."
trials = 60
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
broadcasts = 2
every = "20ms"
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

fn small_experiment() -> tempfile::TempDir {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("small.toml"), SMALL).expect("a file");
    fs::write(directory.path().join("faults.toml"), FAULTS).expect("a file");
    directory
}

#[test]
#[ignore = "slow"]
fn results_are_independent_of_thread_count() {
    let directory = small_experiment();
    for jobs in ["1", "2", "3"] {
        let out = format!("out{jobs}");
        lab(
            directory.path(),
            &["small.toml", "-j", jobs, "--out", &out, "-q"],
        );
    }
    let expected = results(&directory.path().join("out1/small"));
    assert_eq!(
        expected[0].iter().filter(|&&byte| byte == b'\n').count(),
        11
    );
    for other in ["out2/small", "out3/small"] {
        assert!(
            expected == results(&directory.path().join(other)),
            "{other}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn merged_shards_match_unsharded_run() {
    let directory = small_experiment();
    let unsharded = lab(directory.path(), &["small.toml", "--out", "unsharded"]);
    assert_eq!(
        status(&unsharded),
        1,
        "results should disagree: {}",
        combined_output(&unsharded)
    );
    let shards = ["1/4", "2/4", "3/4", "4/4"].map(|shard| {
        lab_ok(
            directory.path(),
            &["small.toml", "--shard", shard, "--out", "shards"],
        )
    });
    let last_lines = Vec::from_iter(shards.iter().filter_map(|output| output.lines().last()));
    insta::assert_snapshot!(last_lines.join("\n"));
    assert!(!directory.path().join("shards/small/cells.jsonl").exists());

    // A merge needs neither the experiment nor the original location of the shards.
    let elsewhere = tempfile::tempdir().unwrap();
    let elsewhere = elsewhere.path();
    fs::rename(directory.path().join("shards"), elsewhere.join("artifacts")).unwrap();

    let merged = swelkie(elsewhere, &["merge", "artifacts"]);
    assert_eq!(status(&merged), 1, "{}", combined_output(&merged));
    let unsharded_output = combined_output(&unsharded).replace("unsharded/", "store/lab/");
    assert_eq!(combined_output(&merged), unsharded_output);
    let expected = results(&directory.path().join("unsharded/small"));
    assert!(expected == results(&elsewhere.join("store/lab/small")));

    // Merging is idempotent.
    swelkie(elsewhere, &["merge", "artifacts"]);
    assert!(expected == results(&elsewhere.join("store/lab/small")));
}

#[test]
fn merge_reports_missing_and_mismatched_shards() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let experiment = "trials = 20\ndefaults = { strategy = 'flood', nodes = [3, 4, 5] }";
    fs::write(directory.join("tiny.toml"), experiment).unwrap();
    lab_ok(directory, &["tiny.toml", "--out", "unsharded"]);

    lab_ok(directory, &["tiny.toml", "--shard", "1/3"]);
    lab_ok(directory, &["tiny.toml", "--shard", "2/3", "--seed", "9"]);
    lab_ok(directory, &["tiny.toml", "--shard", "3/3"]);
    let incomplete = swelkie(directory, &["merge", "--junit", "junit.xml"]);
    assert_eq!(status(&incomplete), 2, "{}", combined_output(&incomplete));
    insta::assert_snapshot!("merge_with_missing_shard", text(&incomplete.stdout));
    let junit = fs::read_to_string(directory.join("junit.xml")).unwrap();
    assert!(junit.contains("shard 2/3 is missing"), "{junit}");

    lab_ok(directory, &["tiny.toml", "--shard", "2/3"]);
    let complete = swelkie(directory, &["merge"]);
    assert_eq!(status(&complete), 0, "{}", combined_output(&complete));
    let expected = results(&directory.join("unsharded/tiny"));
    assert!(expected == results(&directory.join("store/lab/tiny")));
}

/// An experiment with enough slow cells that an interrupt arrives before the last one finishes.
const LONG: &str = r#"
trials = 600
defaults = { strategy = "sample:fanout={f}", nodes = [20, 21, 22, 23, 24, 25, 26, 27, 28, 29], vary = { f = [1, 2, 3, 4, 5] } }
"#;

/// Waits until the cells file at `path` has grown beyond its contents `before`.
fn wait_for_cell(path: &Path, before: &[u8], child: &mut Child) {
    eventually("the file has another cell", || {
        let has_grown = fs::read(path).unwrap_or_default().len() > before.len();
        let exit_status = child.try_wait().expect("wait for the process");
        assert!(has_grown || exit_status.is_none(), "{exit_status:?}");
        has_grown
    });
}

#[test]
#[ignore = "slow"]
fn resumes_after_interrupt() {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(directory.path().join("long.toml"), LONG).expect("a file");
    let unsharded = ["long.toml", "--shard", "1/1", "--out", "unsharded", "-q"];
    lab_ok(directory.path(), &unsharded);
    let expected = results(&directory.path().join("unsharded/long/shard-1-of-1"));

    let arguments = ["lab", "long.toml", "--shard", "1/1", "--out", "out"];
    let cells = directory.path().join("out/long/shard-1-of-1/cells.jsonl");
    for (signal, code) in [(Signal::INT, 130), (Signal::TERM, 143)] {
        let mut command = command(directory.path(), &arguments);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let before = fs::read(&cells).unwrap_or_default();
        let mut child = command.spawn().expect("spawn swelkie");
        wait_for_cell(&cells, &before, &mut child);
        kill_process(Pid::from_child(&child), signal).expect("send the signal");
        let output = child.wait_with_output().expect("wait for the process");
        assert_eq!(status(&output), code, "{}", combined_output(&output));
        let saved = fs::read(&cells).expect("read cells.jsonl");
        assert!(saved.starts_with(&before) && expected[0].starts_with(&saved));
        assert!(!saved.is_empty() && saved.len() < expected[0].len());
        // The number of finished cells depends on timing.
        let stderr = text(&output.stderr);
        let notice = stderr.lines().last().expect("an interrupt notice");
        let notice = notice
            .split(' ')
            .map(|word| word.parse::<u32>().map_or(word, |_| "[N]"));
        insta::allow_duplicates! {
            insta::assert_snapshot!("interrupt_notice", Vec::from_iter(notice).join(" "));
        }
    }
    lab_ok(directory.path(), &arguments[1..]);
    assert!(expected == results(&directory.path().join("out/long/shard-1-of-1")));
}

#[test]
fn recovers_from_truncated_cells_file() {
    let directory = small_experiment();
    lab(directory.path(), &["small.toml", "--out", "out", "-q"]);
    let unsharded = results(&directory.path().join("out/small"));
    let cells = directory.path().join("out/small/cells.jsonl");
    for truncated in [1, 5, 200] {
        fs::write(&cells, &unsharded[0][..unsharded[0].len() - truncated]).expect("a file");
        lab(directory.path(), &["small.toml", "--out", "out", "-q"]);
        assert!(
            unsharded == results(&directory.path().join("out/small")),
            "truncated by {truncated} bytes"
        );
    }
}

#[test]
fn script_is_referred_to_compare() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("node.py"), "#!/usr/bin/env python3\n").expect("a file");
    let error = lab_error(directory.path(), &["run", "node.py"]);
    assert!(error.contains("swelkie compare"), "{error}");
}

#[test]
fn name_in_place_of_a_file_is_referred_to_its_command() {
    let directory = tempfile::tempdir().unwrap();
    for (word, command) in [
        ("demers", "lab run demers`"),
        ("hubz.toml", "lab run hubs`"),
        ("treshold", "lab threshold`"),
    ] {
        let error = lab_error(directory.path(), &[word]);
        assert!(error.contains(command), "{error}");
    }
}

#[test]
fn invalid_input_gets_one_error() {
    let directory = small_experiment();
    let path = directory.path();
    fs::create_dir(path.join("directory.toml")).expect("a directory");
    fs::write(path.join("wrong.toml"), "trials = 5\ntrails = 5\n").expect("a file");
    let mut errors = vec![
        lab_error(path, &["directory.toml"]),
        lab_error(path, &["nowhere.toml"]),
        lab_error(path, &["run", "meen"]),
        lab_error(path, &["small.toml", "--shard", "0/4"]),
        lab_error(path, &["small.toml", "-j", "0"]),
        lab_error(path, &["wrong.toml"]),
    ];
    for condition in [
        "nodes = 4_000_000_000",
        "nodes = 10_000, broadcasts = 1_000_000",
        "horizon = \"100h\"",
    ] {
        let text = format!("defaults = {{ strategy = \"flood\", {condition} }}");
        fs::write(path.join("large.toml"), text).expect("a file");
        errors.push(lab_error(path, &["large.toml"]));
    }

    fs::write(path.join("file"), "").expect("a file");
    errors.push(lab_error(path, &["small.toml", "--out", "file"]));
    // The OS error for this path differs between platforms.
    let error = lab_error(path, &["small.toml", "--out", "/proc/none"]);
    assert!(
        error.lines().skip(1).any(|line| line.contains("--out")),
        "{error}"
    );
    let read_only = path.join("read-only");
    fs::create_dir(&read_only).expect("a directory");
    let mut permissions = fs::metadata(&read_only).expect("metadata").permissions();
    permissions.set_readonly(true);
    fs::set_permissions(&read_only, permissions).expect("set permissions");
    let arguments = ["lab", "small.toml", "--out", "read-only"];
    let output = obeying_permissions(command(path, &arguments)).output();
    let output = output.expect("swelkie starts");
    let error = combined_output(&output);
    assert_eq!(status(&output), 254, "{error}");
    assert_eq!(error.matches("error: ").count(), 1, "{error}");
    assert!(
        error.contains("read-only/small/cells.jsonl: Permission denied"),
        "{error}"
    );

    let cells = path.join("garbage/small/cells.jsonl");
    fs::create_dir_all(cells.parent().expect("a parent")).expect("a directory");
    for garbage in [
        "\u{1b}[2J\0\u{7}\n\n{}\n",
        "no newline",
        "{\"version\":99}\n",
    ] {
        fs::write(&cells, garbage).expect("a file");
        errors.push(lab_error(path, &["small.toml", "--out", "garbage"]));
        assert_eq!(
            fs::read(&cells).expect("the file still exists"),
            garbage.as_bytes()
        );
    }
    insta::assert_snapshot!(errors.join("\n"));
}

#[test]
fn every_strategy_runs_in_small_clusters() {
    let directory = small_experiment();
    let strategies =
        registry::builtins().filter(|entry| entry.family.is_some() && !entry.causes_storm);
    let names: Vec<&str> = strategies.map(|entry| entry.name).collect();
    let text = format!(
        "trials = 1\ndefaults = {{ strategy = {names:?}, nodes = [1, 4], \
         faults = [\"none\", \"faults.toml\"], broadcasts = 3, horizon = \"2s\" }}"
    );
    fs::write(directory.path().join("every.toml"), text).expect("a file");
    lab_ok(directory.path(), &["every.toml", "-q"]);
    let [cells, ..] = results(&directory.path().join("store/lab/every"));
    let lines = cells.iter().filter(|&&byte| byte == b'\n').count();
    assert_eq!(lines, names.len() * 4);
}

/// Runs `experiment` and returns the rows of `metrics.csv`, one per cell and metric.
fn measure(directory: &Path, experiment: &str) -> Vec<BTreeMap<String, String>> {
    fs::write(directory.join("some.toml"), experiment).expect("a file");
    lab_ok(directory, &["some.toml", "--from-scratch", "-q"]);
    read_metrics(directory)
}

fn read_metrics(directory: &Path) -> Vec<BTreeMap<String, String>> {
    let file = directory.join("store/lab/some/metrics.csv");
    let mut csv = csv::Reader::from_path(file).expect("open metrics.csv");
    csv.deserialize().map(|row| row.expect("a row")).collect()
}

/// Returns the value of the metric `name` in an experiment with a single cell.
fn metric(rows: &[BTreeMap<String, String>], name: &str) -> f64 {
    let row = rows.iter().find(|row| row["metric"] == name);
    row.expect(name)["value"].parse().expect("a number")
}

#[test]
fn loads_topology_from_file() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path();
    fs::create_dir(path.join("graphs")).expect("a directory");
    let graph = path.join("graphs/chain.json");
    fs::write(
        &graph,
        r#"{"n0": ["n1"], "n1": ["n2"], "n2": [], "n3": ["n0"]}"#,
    )
    .expect("a file");
    let cell = |nodes: u32| {
        format!(
            "trials = 2\ndefaults = {{ strategy = \"flood\", topology = \"graphs/chain.json\", nodes = {nodes}, origin = \"n0\" }}"
        )
    };
    let rows = measure(path, &cell(4));
    assert_eq!(metric(&rows, "coverage"), 0.75);
    assert_eq!(
        (metric(&rows, "reached-50"), metric(&rows, "reached-90")),
        (1.0, 0.0)
    );
    assert_eq!(
        (metric(&rows, "hops"), metric(&rows, "last-time")),
        (2.0, 2.0)
    );
    assert_eq!(rows[0]["topology"], "graphs/chain.json");
    fs::write(path.join("some.toml"), cell(3)).expect("a file");
    insta::assert_snapshot!(lab_error(path, &["some.toml"]));
    // Editing the graph file invalidates the stored results.
    fs::write(&graph, r#"{"n0": ["n1"], "n1": []}"#).expect("a file");
    fs::write(path.join("some.toml"), cell(2)).expect("a file");
    lab_ok(path, &["some.toml", "-q"]);
    fs::write(&graph, r#"{"n0": [], "n1": []}"#).expect("a file");
    lab_ok(path, &["some.toml", "-q"]);
    assert_eq!(metric(&read_metrics(path), "coverage"), 0.5);
}

#[test]
fn csv_has_column_for_every_condition() {
    let directory = tempfile::tempdir().expect("a directory");
    let experiment = "trials = 2\n[defaults]\nstrategy = ['sample:fanout=4', 'rumor:loss=counter', \
        'views:picks=2,redraw=never']\n\
        nodes = 9\nloss = \"5%\"\nlatency = \"10ms exponential\"\nuplink = \"1MB/s\"\npayload = \"1KB\"";
    let rows = measure(directory.path(), experiment);
    let row_for = |strategy: &str| {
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
        assert_eq!(row_for(strategy)[column], expected, "{strategy}, {column}");
    }

    // A share replaces the default fanout, so the row must not claim that fanout.
    let rules = "trials = 1\ndefaults.strategy = ['sample:share=63%', 'sample:fanout=3']";
    let rows = measure(directory.path(), rules);
    assert_eq!([&rows[0]["share"], &rows[0]["fanout"]], ["0.63", ""]);
    assert!(!rows[0].contains_key("probability"));
}

#[test]
fn uplink_serializes_messages() {
    let directory = tempfile::tempdir().expect("a directory");
    // Any schedule selects the other transport.
    let harmless = "[[fault]]\nkind = \"loss\"\nprobability = \"0.0001%\"\n";
    fs::write(directory.path().join("harmless.toml"), harmless).expect("a file");
    for (faults, uplink, expected_ms) in [
        ("none", "", 10.0),
        ("none", "uplink = \"1MB/s\"", 100.0),
        ("harmless.toml", "uplink = \"1MB/s\"", 100.0),
    ] {
        // The hub sends 10 kB to each of nine nodes: 10 ms per message on the uplink, plus 10 ms
        // of latency.
        let experiment = format!(
            "trials = 300\n[defaults]\nstrategy = \"flood\"\ntopology = \"star\"\nnodes = 10\n\
             origin = \"n0\"\nlatency = \"10ms\"\npayload = \"10KB\"\nfaults = \"{faults}\"\n{uplink}"
        );
        let found = metric(&measure(directory.path(), &experiment), "time-100");
        assert!(
            (expected_ms..1.01 * expected_ms).contains(&found),
            "{faults}, {uplink}: {found}"
        );
    }
}

#[test]
fn bandwidth_fault_slows_every_trial() {
    let directory = tempfile::tempdir().expect("a directory");
    let slow = "[[fault]]\nkind = \"bandwidth\"\nbandwidth = \"100kB/s\"\nat = \"0s\"\n";
    fs::write(directory.path().join("slow.toml"), slow).expect("a file");
    let experiment = "trials = 600\n[defaults]\nstrategy = \"flood\"\nnodes = 2\nlatency = \"10ms\"\n\
        payload = \"1KB\"\nfaults = \"slow.toml\"";
    let found = metric(&measure(directory.path(), experiment), "time-100");
    assert!((20.0..20.5).contains(&found), "{found}");
}

#[test]
fn immune_hubs_block_propagation() {
    let directory = tempfile::tempdir().expect("a directory");
    let star = |immune: &str| {
        let experiment = format!(
            "trials = 400\n[defaults]\nstrategy = \"flood\"\ntopology = \"star\"\nnodes = 11\n\
             {immune}"
        );
        measure(directory.path(), &experiment)
    };
    assert_eq!(metric(&star(""), "coverage"), 1.0);
    let hubs = star("immune-hubs = \"10%\"");
    assert_eq!(
        (metric(&hubs, "coverage"), metric(&hubs, "rejected")),
        (0.1, 0.0)
    );
    // One random node of 11 is immune. Coverage is 0.1 if it is the hub, and 1 otherwise.
    let any = metric(&star("immune = \"10%\""), "coverage");
    assert!((any - (10.0 + 0.1) / 11.0).abs() < 0.06, "{any}");
}

#[test]
fn non_quiescent_strategy_needs_stop_condition() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path();
    let write_experiment = |until: &str| {
        let text = format!(
            "trials = 1\ndefaults = {{ strategy = \"flood-forever\", nodes = 5, until = \"{until}\" }}"
        );
        fs::write(path.join("forever.toml"), text).expect("a file");
    };
    write_experiment("quiescent");
    insta::assert_snapshot!(lab_error(path, &["forever.toml"]));
    write_experiment("reached-all");
    lab_ok(path, &["forever.toml"]);
}

#[test]
fn sharding_warns_about_threshold_searches() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path();
    let search = "[[threshold]]\nparameter = \"fanout\"\ntarget = 0.9\n\
                  conditions = { strategy = \"sample:fanout={fanout}\", nodes = 3 }\n";
    fs::write(path.join("search.toml"), search).expect("a file");
    insta::assert_snapshot!(lab_ok(path, &["search.toml", "--shard", "1/2"]));
}

#[test]
fn full_flag_multiplies_trials_by_ten() {
    let directory = tempfile::tempdir().expect("a directory");
    // The exact probability is 63/64.
    let experiment = "trials = 700\n\
        defaults = { strategy = \"sample:fanout=3\", nodes = 5, expect = { reached-all = \".98\" } }";
    fs::write(directory.path().join("five.toml"), experiment).expect("a file");
    let outputs = ["-j1", "--full"].map(|flag| lab_ok(directory.path(), &["five.toml", flag]));
    insta::assert_snapshot!(outputs.join("\n"));
}

#[test]
fn full_flag_can_have_its_own_trials() {
    let directory = tempfile::tempdir().expect("a directory");
    let experiment = "trials = 7\nfull-trials = 11\ndefaults = { strategy = 'flood' }";
    fs::write(directory.path().join("few.toml"), experiment).expect("a file");
    assert!(lab_ok(directory.path(), &["few.toml", "--full"]).contains("Each row: 11 trials"));
}

#[test]
fn interval_of_a_fraction_stays_within_zero_and_one() {
    let directory = tempfile::tempdir().expect("a directory");
    // Only a cell in which very few trials miss a node has an interval that needs clamping.
    let experiment = "trials = 20\n[defaults]\nstrategy = 'sample:probability={p}'\nnodes = 5\n\
        vary = { p = ['55%', '60%', '63%', '66%', '70%', '75%'] }";
    fs::write(directory.path().join("five.toml"), experiment).expect("a file");
    lab_ok(directory.path(), &["five.toml"]);
    let page = fs::read_to_string(directory.path().join("store/lab/five/report.html")).unwrap();
    assert!(page.contains(", 1.000]") && page.contains("[0, "), "{page}");
}

#[test]
fn written_conclusion_is_a_note_below_the_measured_sentence() {
    let directory = tempfile::tempdir().expect("a directory");
    let outputs = ["0.98", "0.50"].map(|expected| {
        let experiment = format!(
            "conclusion = 'Three are enough.'\nmetrics = ['reached-all', 'hops']\ntrials = 300\n\
             defaults = {{ strategy = 'sample:fanout=3', nodes = 5, expect.reached-all = '{expected}' }}"
        );
        fs::write(directory.path().join("five.toml"), experiment).expect("a file");
        text(&lab(directory.path(), &["five.toml"]).stdout)
    });
    insta::assert_snapshot!(outputs.join("\n"));

    let page = fs::read_to_string(directory.path().join("store/lab/five/report.html")).unwrap();
    assert_eq!(page.matches("Three are enough.").count(), 1);
    assert!(page.contains("note: Three are enough."));
    assert!(page.contains(r#"five</h1><p class="prose headline">All nodes"#));
}

#[test]
fn program_is_referred_to_compare() {
    let directory = tempfile::tempdir().expect("a directory");
    fs::write(
        directory.path().join("my.toml"),
        "defaults = { strategy = './my.py' }",
    )
    .expect("a file");
    for arguments in [
        &["my.toml"][..],
        &["threshold", "--builtin", "./my.py", "--vary", "p"],
    ] {
        let output = combined_output(&lab(directory.path(), arguments));
        assert!(output.contains("swelkie lab threshold --bin"), "{output}");
    }
}
