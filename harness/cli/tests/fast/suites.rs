//! Command-line tests of suites and seed sweeps: output, exit statuses and retained files.

use std::ffi::OsStr;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;

use crate::common::{
    self, command, eventually, nodes_directory, printed_arguments, quoted_node, redact,
    split_words, text,
};

/// Runs `swelkie` in `directory` and returns its exit status, stdout and stderr.
fn swelkie(directory: &Path, arguments: &[impl AsRef<OsStr>]) -> (i32, String, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = common::swelkie(directory, arguments);
    (
        status.code().expect("swelkie should not die from a signal"),
        text(&stdout),
        text(&stderr),
    )
}

/// Returns a temporary directory that contains `text` as `ci.toml`.
fn suite(text: &str) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("ci.toml"), text).unwrap();
    directory
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

/// Serializes results without their `run` objects, which differ between executions.
fn deterministic_json(mut value: Value) -> String {
    fn strip(value: &mut Value) {
        match value {
            Value::Object(fields) => {
                fields.remove("run");
                fields.values_mut().for_each(strip);
            }
            Value::Array(items) => items.iter_mut().for_each(strip),
            _ => {}
        }
    }
    strip(&mut value);
    value.to_string()
}

/// Returns `"SEED OUTCOME"` for each run of the named test.
fn outcomes(suite: &Value, name: &str) -> Vec<String> {
    let tests = suite["tests"].as_array().expect("tests");
    let test = tests.iter().find(|test| test["name"] == name).expect(name);
    let runs = test["runs"].as_array().expect("runs");
    let line = |run: &Value| format!("{} {}", run["seed"], run["outcome"].as_str().unwrap());
    runs.iter().map(line).collect()
}

const FAULT_SUITE: &str = r#"
[suite]
seed = 5
[defaults]
workload = "broadcast"
builtin = "flood-retry"
sim = true
time-limit = "5s"
nemesis-interval = "1s"

[[test]]
name = "fault-free"
[[test]]
name = "kills"
nemesis = ["kill", "partition"]
seeds = "1..=12"
[[test]]
name = "flood under partitions"
builtin = "flood"
nemesis = "partition"
seeds = 6
repeat = 2
"#;

#[test]
#[ignore = "slow"]
fn example_suite_passes() {
    let directory = tempfile::tempdir().unwrap();
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suites/builtin.toml");
    let file = file.to_str().expect("UTF-8");
    let (status, out, err) = swelkie(directory.path(), &["suite", file]);
    assert_eq!(status, 0, "{out}\n{err}");
    assert!(
        out.starts_with("Passed: built-in nodes: 8 tests, 41 of 41 runs as expected ("),
        "{out}"
    );
    assert_eq!(err.matches("\npassed ").count(), 41, "{err}");
    assert!(directory.path().join("store/latest/results.json").exists());
}

#[test]
#[ignore = "slow"]
fn results_are_independent_of_job_count() {
    let directory = suite(FAULT_SUITE);
    for extra in [&[][..], &["--fail-fast"]] {
        let results = ["1", "2", "5"].map(|jobs| {
            let arguments = [&["suite", "ci.toml", "--json", "--jobs", jobs], extra].concat();
            let (status, out, err) = swelkie(directory.path(), &arguments);
            assert_eq!(status, 1, "{out}{err}");
            deterministic_json(json(&out))
        });
        assert_eq!(results[0], results[1], "{extra:?}");
        assert_eq!(results[0], results[2], "{extra:?}");
    }
}

#[test]
#[ignore = "slow"]
fn printed_command_reproduces_failure() {
    let directory = suite(FAULT_SUITE);
    let (_, out, _) = swelkie(directory.path(), &["suite", "ci.toml"]);
    let reproduce = out.lines().find_map(|line| line.strip_prefix("reproduce"));
    let words = shlex::split(reproduce.expect(&out)).expect("a command");
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    let (status, rerun, _) = swelkie(directory.path(), &words);
    assert_eq!(status, 1, "{rerun}");
    let first = out
        .lines()
        .find(|line| line.starts_with("first"))
        .expect(&out);
    let description = first.split(": ").nth(1).expect(first);
    assert!(
        rerun.starts_with(&format!("INVALID: {description}\n")),
        "{first}\n{rerun}"
    );
}

#[test]
#[ignore = "slow"]
fn live_suite_meets_expectations() {
    let nodes = nodes_directory();
    let nodes = nodes.parent().expect("tests").display();
    // The suite is outside the working directory, to check that paths are relative to the file.
    let directory = suite("");
    std::fs::create_dir(directory.path().join("ci")).unwrap();
    std::os::unix::fs::symlink(nodes.to_string(), directory.path().join("ci/tests")).unwrap();
    let text = r#"
        [suite]
        name = "gossip.py"
        [defaults]
        workload = "broadcast"
        bin = "./tests/nodes/gossip.py"
        time-limit = "1s"
        rate = 20
        node-count = 3
        recovery = "5s"
        seeds = [3]
        [[test]]
        name = "fault-free"
        repeat = 2
        [[test]]
        name = "split"
        needs = "fault-free"
        faults = "split.toml"
        [[test]]
        name = "flood only"
        bin = "tests/nodes/flood.py"
        faults = "split.toml"
        expect = { validity = "invalid", kind = "lost" }
        [[test]]
        name = "arguments and environment"
        bin = "python3"
        args = ["-u", "-c", "exit(3)"]
        env = { A = "b" }
        init-timeout = "30s"
        expect = { validity = "invalid", kind = "crashed" }
    "#;
    std::fs::write(directory.path().join("ci/suite.toml"), text).unwrap();
    let split = r#"
        [[fault]]
        kind = "partition"
        targets = ["n2"]
        at = "200ms"
        for = "500ms"
    "#;
    std::fs::write(directory.path().join("ci/split.toml"), split).unwrap();
    let arguments = ["suite", "ci/suite.toml", "--json", "--junit", "junit.xml"];
    let (status, out, err) = swelkie(directory.path(), &arguments);
    assert_eq!(status, 0, "{out}{err}");
    let results = json(&out);
    assert_eq!(outcomes(&results, "fault-free"), ["3 passed", "3 passed"]);
    assert_eq!(outcomes(&results, "flood only"), ["3 passed"]);
    let command = &results["tests"][1]["runs"][0]["command"];
    let command = command.as_str().expect("a command");
    assert!(
        command.contains("--bin ci/tests/nodes/gossip.py"),
        "{command}"
    );
    let mut words = command.split(' ').skip_while(|word| *word != "--faults");
    let read = |path: &str| std::fs::read_to_string(directory.path().join(path)).expect(command);
    assert_eq!(read(words.nth(1).expect(command)), read("ci/split.toml"));

    let xml = std::fs::read_to_string(directory.path().join("junit.xml")).unwrap();
    let document = roxmltree::Document::parse(&xml).expect("XML");
    let elements = |name| {
        let all = document.descendants();
        all.filter(move |node| node.has_tag_name(name))
            .collect::<Vec<_>>()
    };
    let suites = elements("testsuite");
    let names: Vec<&str> = suites
        .iter()
        .filter_map(|suite| suite.attribute("name"))
        .collect();
    assert_eq!(
        names,
        [
            "fault-free",
            "split",
            "flood only",
            "arguments and environment"
        ]
    );
    assert_eq!(elements("testcase").len(), 5);
    assert!(
        elements("failure").is_empty() && elements("error").is_empty(),
        "{xml}"
    );
}

#[test]
fn exhausted_budget_cancels_and_skips_runs() {
    let directory = suite(&format!(
        r#"
        [suite]
        budget = "3s"
        [defaults]
        workload = "broadcast"
        bin = "{}/gossip.py"
        time-limit = "60s"
        node-count = 2
        seeds = [1, 2]
        [[test]]
        name = "long"
        "#,
        nodes_directory().display()
    ));
    let arguments = ["suite", "ci.toml", "--json", "--junit", "junit.xml"];
    let (status, out, err) = swelkie(directory.path(), &arguments);
    assert_eq!(status, 2, "{out}{err}");
    let results = json(&out);
    assert_eq!(outcomes(&results, "long"), ["1 skipped", "2 skipped"]);
    let description = |index: usize| {
        results["tests"][0]["runs"][index]["description"]
            .as_str()
            .unwrap()
    };
    let reason = "the suite's budget of 3s was exhausted";
    assert!(
        description(0).starts_with(&format!("{reason}; the run was canceled after ")),
        "{out}"
    );
    assert_eq!(description(1), reason);
    let xml = std::fs::read_to_string(directory.path().join("junit.xml")).unwrap();
    assert_eq!(xml.matches("<skipped").count(), 2, "{xml}");
    assert_eq!(xml.matches("<error").count(), 1, "{xml}");
    assert!(
        xml.contains("because 2 runs were skipped: the suite"),
        "{xml}"
    );
}

#[test]
#[ignore = "slow"]
fn interrupted_suite_reports_partial_results() {
    let directory = suite(&format!(
        r#"
        [defaults]
        workload = "broadcast"
        bin = "{}/gossip.py"
        time-limit = "60s"
        node-count = 2
        [[test]]
        name = "quick"
        builtin = "flood"
        sim = true
        [[test]]
        name = "long"
        seeds = [1, 2]
        "#,
        nodes_directory().display()
    ));
    for (signal, expected) in [
        (rustix::process::Signal::INT, 130),
        (rustix::process::Signal::TERM, 143),
    ] {
        let mut child = command(directory.path(), &["suite", "ci.toml", "--json"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("swelkie should start");
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        let passed = lines.find(|line| {
            let line = line.as_ref().expect("UTF-8");
            line.starts_with("passed  quick")
        });
        assert!(passed.is_some(), "the simulation should run first");
        // The live run creates its directory when it starts.
        let has_started = || {
            let runs = std::fs::read_dir(directory.path().join("store/broadcast"));
            let has_node_dir = |run: std::fs::DirEntry| run.path().join("nodes/n0").exists();
            runs.is_ok_and(|mut runs| runs.any(|run| run.is_ok_and(has_node_dir)))
        };
        eventually("the live run starts", has_started);
        let pid = rustix::process::Pid::from_child(&child);
        rustix::process::kill_process(pid, signal).unwrap();
        let rest: Vec<String> = lines.map_while(Result::ok).collect();
        let mut out = String::new();
        let stdout = child.stdout.as_mut().unwrap();
        stdout.read_to_string(&mut out).expect("UTF-8");
        let status = child.wait().expect("swelkie should exit");
        assert_eq!(status.code(), Some(expected), "{out}{rest:?}");
        let results = json(&out);
        assert_eq!(outcomes(&results, "quick").len(), 1);
        assert_eq!(outcomes(&results, "long"), ["1 skipped", "2 skipped"]);
        let description = results["tests"][1]["runs"][0]["description"]
            .as_str()
            .unwrap();
        assert!(
            description.starts_with("the suite was interrupted (signal "),
            "{description}"
        );
        std::fs::remove_dir_all(directory.path().join("store")).unwrap();
    }
}

#[test]
#[ignore = "slow"]
fn invalid_suites_get_one_located_error() {
    let defaults = "[defaults]\nworkload = \"broadcast\"\nbuiltin = \"flood\"\nsim = true\n\n";
    let keys = [
        "time-limt = \"5s\"",
        "time-limit = \"5 lightyears\"",
        "node-count = 0",
        "nemesis = [\"partition\", \"kil\"]",
        "sim = \"yes\"",
        "needs = \"b\"\n[[test]]\nname = \"b\"",
        "[[test]]\nname = \"a\"",
        "seeds = \"9..3\"",
        "seeds = [1, 1]",
        "seeds = [1, \"2\"]",
        "repeat = 0",
        "budget = 0",
        "quiet = true",
        "nodes = \"a,b\"\nnode-count = 2",
        "assert = [\"net.servers.msg-per-op < 20\"]",
        "bin = \"./nope\"\nsim = false",
        "expect = { validity = \"invalid\", knd = \"lost\" }",
        "expect = { validity = \"valid\", kind = \"lost\" }",
        "expect = \"valdi\"",
    ];
    let tests = keys.map(|key| format!("[[test]]\nname = \"a\"\n{key}\n"));
    let tables = [
        "[test]\nname = \"a\"\n",
        "[[tests]]\nname = \"a\"\n",
        "[[test]]\n",
    ];
    let mut errors = Vec::new();
    for test in tests.iter().map(String::as_str).chain(tables) {
        let directory = suite(&format!("{defaults}{test}"));
        let (status, out, err) = swelkie(directory.path(), &["suite", "ci.toml"]);
        assert_eq!((status, out.as_str()), (254, ""), "{test}\n{err}");
        assert!(
            !directory.path().join("store").exists(),
            "nothing should run"
        );
        let path = directory.path().canonicalize().unwrap();
        errors.push(err.replace(path.to_str().expect("UTF-8"), "[DIR]"));
    }
    insta::assert_snapshot!(errors.join("\n"));
}

#[test]
fn schedule_error_names_the_schedule_and_the_test() {
    let directory = suite(
        "[[test]]\nname = \"a\"\nworkload = \"broadcast\"\nbuiltin = \"flood\"\nfaults = \"faults.toml\"\n",
    );
    let schedule = "[[fault]]\nkind = \"kil\"\n";
    std::fs::write(directory.path().join("faults.toml"), schedule).unwrap();
    let (status, _, err) = swelkie(directory.path(), &["suite", "ci.toml"]);
    assert_eq!(status, 254);
    insta::assert_snapshot!(redact(&err));
}

/// Commands that run many tests, each with a fixed set of runs.
const COMMANDS: [&str; 4] = [
    "suite ci.toml --only fault-free kills",
    "test -w echo --builtin echo --sim --time-limit 1 --stress-count 5",
    "compare --builtin flood --builtin hub --node-count 3 --time-limit 1 --rate 5 --stress-count 2",
    "hunt -w echo --builtin echo --node-count 2 --time-limit 1 --rate 5 --stress-count 2",
];

/// Runs a command with `--json` and `--junit`. Returns the JSON and the number of JUnit cases.
fn run_with_reports(directory: &Path, line: &str) -> (Value, usize) {
    let line = format!("{line} --seed 1 --jobs 2 --json --junit junit.xml");
    let (status, out, err) = swelkie(directory, &split_words(&line));
    assert_ne!(status, 254, "{line}: {err}");
    let results = json(&out);
    assert_eq!(results["exit_status"], status, "{line}");
    let xml = std::fs::read_to_string(directory.join("junit.xml")).unwrap();
    let document = roxmltree::Document::parse(&xml).expect("XML");
    let cases = document
        .descendants()
        .filter(|node| node.has_tag_name("testcase"));
    (results, cases.count())
}

#[test]
#[ignore = "slow"]
fn shards_add_up_for_every_command() {
    let directory = suite(FAULT_SUITE);
    // A hunt does not list its runs, so each of them counts as the name of its scenario.
    let runs = |results: &Value| {
        let mut runs = Vec::new();
        for test in results["tests"].as_array().expect("a list") {
            let passed = test["counts"]["passed"].as_u64().expect("a number") as usize;
            let seeds = (0..passed).map(|index| &test["runs"][index]["seed"]);
            runs.extend(seeds.map(|seed| format!("{} {seed}", test["name"])));
        }
        runs
    };
    for line in COMMANDS {
        let (unsharded, junit_cases) = run_with_reports(directory.path(), line);
        assert_eq!(unsharded["exit_status"], 0, "{unsharded:#}");
        let mut expected = runs(&unsharded);
        assert_eq!(
            junit_cases,
            if line.starts_with("hunt") {
                1
            } else {
                expected.len()
            }
        );
        let mut sharded = Vec::new();
        for part in 1..=3 {
            let (shard, _) =
                run_with_reports(directory.path(), &format!("{line} --shard {part}/3"));
            assert_eq!(shard["exit_status"], 0, "{shard:#}");
            sharded.extend(runs(&shard));
        }
        expected.sort();
        sharded.sort();
        assert_eq!(sharded, expected, "{line}");
    }
}

#[test]
fn empty_shard_does_not_pass() {
    let directory = suite(FAULT_SUITE);
    for line in COMMANDS {
        let line = format!("{line} --shard 99/99");
        let (results, _) = run_with_reports(directory.path(), &line);
        assert_eq!(results["exit_status"], 2, "{line}");
        assert_eq!(results["tests"], serde_json::json!([]), "{line}");
        let line = format!("{line} --seed 1 -q");
        let (_, out, _) = swelkie(directory.path(), &split_words(&line));
        assert!(out.starts_with("INCOMPLETE: "), "{line}: {out}");
    }
}

#[test]
fn shard_requires_a_seed_unless_the_suite_has_one() {
    let directory = suite(FAULT_SUITE);
    for (line, expected) in COMMANDS.into_iter().zip([0, 254, 254, 254]) {
        let line = format!("{line} --shard 1/2 --dry-run");
        let (status, _, err) = swelkie(directory.path(), &split_words(&line));
        assert_eq!(status, expected, "{line}: {err}");
    }
}

#[test]
fn hunt_reports_each_cause_in_json_and_junit() {
    let directory = suite("");
    let line = "hunt -w broadcast --builtin broken-never-gossip --stress-count 1 --shard 1/99";
    let (results, junit_cases) = run_with_reports(directory.path(), line);
    assert_eq!(results["exit_status"], 1);
    assert_eq!(results["findings"][0]["cause"], "lost/never-sent");
    assert_eq!(junit_cases, 2, "the search and its cause");
    let command = results["findings"][0]["command"]
        .as_str()
        .expect("a command");
    let arguments = printed_arguments(command);
    assert_eq!(swelkie(directory.path(), &arguments).0, 1, "{command}");
}

#[test]
fn dry_run_lists_selected_tests() {
    let directory = suite(FAULT_SUITE);
    let (status, out, _) = swelkie(
        directory.path(),
        &["suite", "ci.toml", "--dry-run", "--only", "kills"],
    );
    assert_eq!(status, 0, "{out}");
    assert!(!directory.path().join("store").exists(), "{out}");
    let (status, _, err) = swelkie(directory.path(), &["suite", "ci.toml", "--only", "kils"]);
    assert_eq!(status, 254, "{err}");
    insta::assert_snapshot!(redact(&format!("{out}\n{err}")));
}

#[test]
#[ignore = "slow"]
fn sweep_continues_and_groups_failures() {
    let directory = tempfile::tempdir().unwrap();
    let line = "test -w broadcast --builtin flood --sim --time-limit 5 --nemesis loss \
                --seed 1 --stress-count 12";
    let arguments = split_words(line);
    let (status, out, err) = swelkie(directory.path(), &arguments);
    assert_eq!(status, 1, "{out}{err}");
    let (_, results, _) = swelkie(directory.path(), &split_words(&format!("{line} --json")));
    let results = json(&results);
    let failed = results["counts"]["failed"].as_u64().expect("a number");
    assert!(
        failed > 0 && failed < 12,
        "some seeds should pass and some should fail: {out}"
    );
    insta::assert_snapshot!(redact(&out));
    assert_eq!(err.matches("\nfailed  ").count() as u64, failed, "{err}");
    let failure_rate = &results["tests"][0]["failure_rate"];
    let number = |name: &str| failure_rate[name].as_f64().expect("a number");
    assert!(number("low") < number("estimate") && number("estimate") < number("high"));
    // Each run is equivalent to `swelkie test` with that seed.
    let runs = results["tests"][0]["runs"].as_array().expect("runs");
    let failed_run = runs
        .iter()
        .find(|run| run["outcome"] == "failed")
        .expect("a failed run");
    let reproduce = failed_run["command"].as_str().expect("a command");
    assert!(
        reproduce.ends_with(&format!("--seed {}", failed_run["seed"]))
            && !reproduce.contains("stress")
    );
    let words = shlex::split(reproduce).expect("a command");
    let words: Vec<&str> = words.iter().skip(1).map(String::as_str).collect();
    let (status, rerun, _) = swelkie(directory.path(), &words);
    assert_eq!(status, 1);
    let description = failed_run["description"].as_str().expect("UTF-8");
    assert!(
        rerun.starts_with(&format!("INVALID: {description}\n")),
        "{rerun}"
    );
}

#[test]
fn sweep_stops_after_stress_duration() {
    let directory = tempfile::tempdir().unwrap();
    let line = "test -w broadcast --builtin flood --sim --time-limit 5 --seed 1 --no-store \
                --stress-duration 1s";
    let arguments = split_words(line);
    let (status, out, err) = swelkie(directory.path(), &arguments);
    assert_eq!(status, 0, "{out}{err}");
    assert!(out.starts_with("Passed: "), "{out}");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

/// Returns the number of stored runs, and the number of those that kept their messages.
fn count_stored_runs(directory: &Path) -> (usize, usize) {
    let runs = std::fs::read_dir(directory.join("store/broadcast")).expect("runs");
    let runs = runs.map(|run| run.expect("a run").path());
    let runs: Vec<_> = runs.filter(|run| !run.is_symlink()).collect();
    for run in &runs {
        assert!(run.join("results.json").exists() && run.join("faults.toml").exists());
        assert_eq!(
            run.join("history.jsonl").exists(),
            run.join("messages.jsonl").exists()
        );
        assert_eq!(
            run.join("nodes").exists(),
            run.join("messages.jsonl").exists()
        );
    }
    for latest in ["store/latest", "store/broadcast/latest"] {
        assert!(directory.join(latest).join("results.json").exists());
    }
    let complete = runs
        .iter()
        .filter(|run| run.join("messages.jsonl").exists());
    (runs.len(), complete.count())
}

#[test]
#[ignore = "slow"]
fn only_failed_runs_keep_records() {
    let sweep = "--seed 1 --stress-count 12 --jobs 4";
    let series = "--seed 1 --test-count 12 --jobs 1";
    for (flags, runs, complete) in [
        (
            format!("{sweep} --nemesis partition --nemesis-interval 8"),
            12,
            None,
        ),
        (sweep.to_owned(), 12, Some(0)),
        (format!("{sweep} --keep all"), 12, Some(12)),
        (
            format!("{sweep} --keep none --assert ops.ok<1"),
            12,
            Some(0),
        ),
        (format!("{sweep} --assert ops.ok<1"), 12, Some(12)),
        (series.to_owned(), 12, Some(0)),
        (format!("{series} --assert ops.ok<1"), 1, Some(1)),
        ("--seed 1".to_owned(), 1, Some(1)),
        ("--seed 1 --keep failed".to_owned(), 1, Some(0)),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let line = format!("test -w broadcast --builtin flood --sim --time-limit 5 --json {flags}");
        let arguments = split_words(&line);
        let (_, out, err) = swelkie(directory.path(), &arguments);
        let failed = || json(&out)["counts"]["failed"].as_u64().expect("a number") as usize;
        let complete = complete.unwrap_or_else(failed);
        assert_eq!(
            count_stored_runs(directory.path()),
            (runs, complete),
            "{flags}\n{err}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn valid_live_runs_discard_logs_and_data() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!(
        "test -w broadcast --bin {} --node-count 2 --time-limit 0.5 --rate 20 \
         --concurrency 20 --seed 1 --stress-count 2",
        quoted_node("gossip.py")
    );
    let arguments = split_words(&line);
    let (status, out, err) = swelkie(directory.path(), &arguments);
    assert_eq!(status, 0, "{out}{err}");
    assert_eq!(count_stored_runs(directory.path()), (2, 0));
    let latest = std::fs::read_dir(directory.path().join("store/latest")).expect("a run");
    let mut names: Vec<_> = latest
        .map(|file| file.expect("a file").file_name())
        .collect();
    names.sort();
    assert_eq!(names, ["faults.toml", "results.json"]);
}

#[test]
fn planning_error_points_at_the_option_that_causes_it() {
    let directory = tempfile::tempdir().unwrap();
    let common = "[[test]]\nname = 'a'\nworkload = 'broadcast'\nbuiltin = 'flood'\nsim = true\n";
    // The first two messages mention `--sim`, which is not the mistake.
    for mistake in [
        "nemesis = 'power'",
        "faults = { fault = [{ kind = 'power', at = '1s', targets = 'n0' }] }",
        "faults = { fault = [{ kind = 'kill', at = '1s', targets = 'n9' }] }",
        "nodes = 'a,c1'",
        "args = ['x']",
    ] {
        std::fs::write(
            directory.path().join("ci.toml"),
            format!("{common}{mistake}\n"),
        )
        .unwrap();
        let output = crate::common::swelkie(directory.path(), &["suite", "ci.toml"]);
        let stderr = crate::common::text(&output.stderr);
        assert!(stderr.contains("ci.toml:6:"), "{stderr}");
    }
}

#[test]
fn env_flag_keeps_the_other_variables_of_the_project() {
    let directory = tempfile::tempdir().unwrap();
    let suite = "[defaults]\nworkload = 'echo'\nbin = 'false'\nenv = ['KEPT=1', 'SET=1']\n\
                 [[test]]\nname = 'own'";
    std::fs::write(directory.path().join("suite.toml"), suite).unwrap();

    for name in ["suite.toml", "glomers/1"] {
        let output = crate::common::swelkie(directory.path(), &["suite", name, "--env", "SET=2"]);
        let out = crate::common::text(&output.stdout);
        assert!(out.contains("--env KEPT=1 --env SET=2"), "{out}");
    }
}

#[test]
fn joint_name_selects_both_challenges() {
    let directory = tempfile::tempdir().unwrap();
    let name = "3d+3e long partition";
    let arguments = [
        "suite",
        "glomers/3",
        "--builtin",
        "hub",
        "--dry-run",
        "--only",
        name,
    ];
    let output = crate::common::swelkie(directory.path(), &arguments);
    let out = crate::common::text(&output.stdout);
    assert!(out.contains(name) && !out.contains("efficient"), "{out}");
}

#[test]
fn page_links_to_each_run() {
    let directory = suite(
        r#"
        [defaults]
        workload = "broadcast"
        sim = true
        time-limit = "1s"
        builtin = "flood"

        [[test]]
        name = "discarded"
        seeds = 2

        [[test]]
        name = "kept"

        [[test]]
        name = "failed"
        builtin = "broken-never-gossip"
        "#,
    );
    let (status, stdout, stderr) = swelkie(directory.path(), &["suite", "ci.toml", "--seed", "1"]);
    assert_eq!(status, 1, "{stdout}{stderr}");

    let page = directory.path().join("store/suite/ci-1/report.html");
    let html = std::fs::read_to_string(&page).unwrap();
    let mut files = Vec::new();
    for rest in html.split("href=\"../").skip(1) {
        let (url, _) = rest.split_once('"').unwrap();
        assert!(page.with_file_name("..").join(url).is_file(), "{url}");
        files.push(url.rsplit('/').next().unwrap());
    }
    assert_eq!(files, ["report.html", "report.html"]);
    assert!(html.contains("<li>seed 2: "), "{html}");
}

#[test]
fn failure_to_start_is_explained_once() {
    let directory = suite(
        r#"
        [defaults]
        workload = "echo"
        node-count = 1
        bin = "false"

        [[test]]
        name = "first"

        [[test]]
        name = "second"

        [[test]]
        name = "other program"
        bin = "true"
        "#,
    );
    let (status, stdout, stderr) = swelkie(directory.path(), &["suite", "ci.toml", "--seed", "1"]);
    assert_eq!(status, 1, "{stdout}{stderr}");

    assert_eq!(
        stdout.matches("exited with status 1").count(),
        1,
        "{stdout}"
    );
    assert_eq!(
        stdout.matches("exited with status 0").count(),
        1,
        "{stdout}"
    );
    assert!(
        stdout.contains("second, seed 1: crashed, as in first\n"),
        "{stdout}"
    );
}

#[test]
fn valid_runs_of_a_test_that_expects_a_failure_are_kept_and_marked() {
    let project = common::project::Project::new();
    let suite = r#"
        defaults = { workload = "broadcast", sim = true, time-limit = "2s", expect = "invalid" }
        test = [
            { name = "broken", builtin = "broken-never-gossip", seeds = [1] },
            { name = "fixed", builtin = "flood", seeds = [2, 3] },
        ]
    "#;
    project.write("ci.toml", suite);
    let result = project.run("suite ci.toml");
    assert_eq!(result.status, 1, "{result}");

    let page = project.read(result.fact("suite report"));
    for link in [
        "-2/report.html\">Open the run</a>",
        "-3/report.html\">seed 3</a>",
    ] {
        assert!(page.contains(link), "{page}");
    }
    let list = project.run("show --list --all").stdout;
    assert_eq!(list.matches("INVALID (expected)").count(), 1, "{list}");
    assert_eq!(list.matches("valid (unexpected)").count(), 2, "{list}");
}

#[test]
fn run_without_a_verdict_is_not_a_failure() {
    let project = common::project::Project::new();
    let name = "a test with a name that is longer than any that used to fit into the table";
    project.write(
        "ci.toml",
        &format!(
            "[[test]]\nname = '{name}'\nworkload = 'kafka'\nbuiltin = 'kafka'\nsim = true\n\
             seeds = [1, 2]\ntime-limit = '20s'\nassert = ['kafka.lag.max < 2s']"
        ),
    );

    let result = project.run("suite ci.toml");
    assert_eq!(result.status, 2, "{result}");
    let expected =
        format!("INCOMPLETE: ci: {name} left the limit on kafka.lag.max undecided in 2 of 2");
    assert!(result.stdout.starts_with(&expected), "{result}");
    let page = project.read(result.fact("suite report"));
    for text in [result.to_string(), page] {
        assert!(
            text.contains("2 UNKNOWN") && !text.contains("FAILED"),
            "{text}"
        );
    }

    let test = &project.run("suite ci.toml --json").json()["tests"][0];
    assert_eq!(test["counts"]["failed"], 2);
    assert!(test["failure_rate"]["estimate"].is_null(), "{test}");
}

#[test]
fn first_line_does_not_count_the_runs_that_fail_fast_has_skipped() {
    let project = common::project::Project::new();
    project.write(
        "suite.toml",
        "test = [{ name = 'a', workload = 'echo', builtin = 'broken-echo-garbles', sim = true, seeds = 12 }]",
    );
    let run = project.run("suite suite.toml --seed 1 --fail-fast --no-store");
    let first_line = run.stdout.lines().next().unwrap();
    assert!(first_line.contains("a failed ("), "{run}");
}
