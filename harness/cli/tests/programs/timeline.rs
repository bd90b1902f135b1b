//! Tests of the nodes' log lines as events, and of `swelkie show --timeline` for programs.

use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::common::project::{Finished, Project};
use crate::common::{binary, nodes_directory, quote, swelkie, text};

/// Runs one node of `logging_echo.py` for a second. `options` may end with the node's arguments.
fn run_echo(directory: &Path, options: &str) -> Output {
    let node = nodes_directory().join("logging_echo.py");
    let mut arguments = vec!["test", "--bin", node.to_str().unwrap()];
    arguments.extend("-w echo --node-count 1 --concurrency 1 --rate 20 --time-limit 1".split(' '));
    arguments.extend(["--seed", "1", "--no-report"]);
    arguments.extend(options.split_whitespace());
    swelkie(directory, &arguments)
}

/// Returns the output of `swelkie show --timeline` with further `options`.
fn show(directory: &Path, options: &str) -> String {
    let mut arguments = vec!["show", "--timeline"];
    arguments.extend(options.split_whitespace());
    let output = swelkie(directory, &arguments);
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout)
}

fn entries(directory: &Path, options: &str) -> Vec<Value> {
    serde_json::from_str(&show(directory, &format!("--json {options}"))).unwrap()
}

/// Returns the type of a message, the text of a log line, or else the kind of an entry.
fn name(entry: &Value) -> &str {
    let field = match entry["event"].as_str().unwrap() {
        "message" => &entry["body"]["type"],
        "log" => &entry["text"],
        _ => &entry["event"],
    };
    field.as_str().unwrap()
}

fn count(entries: &[Value], wanted: &str) -> usize {
    entries.iter().filter(|entry| name(entry) == wanted).count()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulated_log_lines_have_their_exact_order_and_time() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    run_echo(directory, "--sim");
    let entries = entries(directory, "--node n0");

    // The node writes the last three within one step, at one virtual time.
    let names: Vec<&str> = entries.iter().map(name).collect();
    let exchange = ["echo", "handling echo", "echo_ok", "answered echo"];
    for pair in exchange.windows(2) {
        let relevant: Vec<&str> = names
            .iter()
            .copied()
            .filter(|name| pair.contains(name))
            .collect();
        assert!(relevant.len() > 20, "{names:?}");
        assert!(relevant.chunks(2).all(|next| next == pair), "{names:?}");
    }

    let tick_times: Vec<u64> = entries
        .iter()
        .filter(|entry| name(entry).starts_with("tick"))
        .map(|entry| entry["time"].as_u64().unwrap())
        .collect();
    assert!(tick_times.len() >= 3, "{names:?}");
    for pair in tick_times.windows(2) {
        let milliseconds = (pair[1] - pair[0]) / 1_000_000;
        assert!((249..=251).contains(&milliseconds), "{tick_times:?}");
    }

    assert_eq!(names.last(), Some(&"last line without a newline"));
    assert!(show(directory, "--grep tick").contains(r"tick \u{7}"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn log_stderr_is_in_order_with_the_messages() {
    let directory = tempfile::tempdir().unwrap();
    let options = "--sim --no-store --log-stderr --log-net-send";
    let log = text(&run_echo(directory.path(), options).stderr);

    let expected = [
        r#"{"type":"init""#,
        "n0: handling init",
        "init_ok",
        "n0: answered init",
    ];
    let positions = expected.map(|part| log.find(part).expect(part));
    assert!(positions.is_sorted(), "{log}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn log_lines_belong_to_their_incarnation() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let schedule = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '300ms'\nfor = '100ms'\n";
    std::fs::write(directory.join("kill.toml"), schedule).unwrap();
    run_echo(directory, "--sim --faults kill.toml");

    let entries = entries(directory, "--all");
    let lifecycle: Vec<String> = entries
        .iter()
        .filter(|entry| ["start", "exit", "fault", "handling init"].contains(&name(entry)))
        .map(|entry| format!("{} {}", name(entry), entry["incarnation"]))
        .collect();
    let expected = [
        "start 0",
        "handling init 0",
        "fault null",
        "exit 0",
        "fault null",
        "start 1",
        "handling init 1",
    ];
    assert_eq!(lifecycle, expected);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn only_log_lines_from_the_shutdown_are_marked() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let console = text(&run_echo(directory, "--sim --log-stderr").stderr);

    let entries = entries(directory, "--all");
    let last_lines: Vec<&str> = entries
        .iter()
        .filter(|entry| entry["at_shutdown"] == true)
        .map(name)
        .collect();
    assert_eq!(last_lines, ["last line without a newline"]);

    for output in [console, show(directory, "--all")] {
        assert_eq!(output.matches("after the test").count(), 1, "{output}");
        assert!(output.contains("was closed) last line"), "{output}");
    }
}

/// Runs a node that writes `before` to stderr when it starts, and `after` when its stdin has closed.
/// Both are formats of `printf`.
fn run_with_split_line(mode: &str, before: &str, after: &str) -> (Project, Finished) {
    let project = Project::new();
    let node = format!(
        "printf '{before}' >&2\n{} node echo\nprintf '{after}' >&2",
        quote(binary())
    );
    project.write_script("node", &node);
    let run = project.run(&format!(
        "test -w echo --bin ./node --node-count 1 --time-limit 0.5 --rate 20 --seed 1 --no-report \
         --init-timeout 60 --rpc-timeout 60 --shutdown-timeout 60 --log-stderr {mode}"
    ));
    (project, run)
}

fn assert_line_is_marked_by_its_start(mode: &str) {
    let mark = "n0: (after the test, when stdin was closed) ";
    for (before, after, expected) in [
        ("early", "", "n0: early\n".to_owned()),
        ("ear", r"ly\nlate", format!("n0: early\n{mark}late\n")),
        (r"early\n", "late", format!("n0: early\n{mark}late\n")),
    ] {
        let (_, run) = run_with_split_line(mode, before, after);
        let lines = run.stderr.split_inclusive('\n');
        let without_times: String = lines
            .filter_map(|line| Some(&line[line.find("n0: ")?..]))
            .collect();
        assert_eq!(without_times, expected, "{run}");
    }
}

#[test]
fn live_line_is_marked_by_its_start() {
    assert_line_is_marked_by_its_start("");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulated_line_is_marked_by_its_start() {
    assert_line_is_marked_by_its_start("--sim");
}

#[test]
fn assertion_that_is_completed_after_the_test_is_final() {
    let start = r#"{"assert": "always", "name": "done", "#;
    let (project, run) = run_with_split_line("", start, r#""ok": false}\n"#);
    assert!(run.stdout.starts_with("INVALID: node-assertion"), "{run}");
    assert!(!run.stderr.contains("after the test"), "{run}");

    let results = project.read("store/latest/results.json");
    assert!(results.contains("is_at_shutdown"), "{results}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn summary_quotes_the_log_of_the_shutdown_separately() {
    // The node loses values, and logs a line at its start and another at its end.
    let project = Project::new();
    let node = format!(
        "echo starting >&2\n{} node broken-never-gossip\necho 'unexpected end' >&2",
        quote(binary())
    );
    project.write_script("node", &node);
    let run =
        project.run("test -w broadcast --bin ./node --sim --node-count 2 --time-limit 2 --seed 1");

    let lines: Vec<&str> = run.stdout.lines().map(str::trim).collect();
    let heading = lines
        .iter()
        .position(|line| line.contains("after the test"));
    let heading = heading.expect(&run.stdout);
    assert!(lines[heading - 1].ends_with(": starting"), "{run}");
    assert!(lines[heading + 1].ends_with(": unexpected end"), "{run}");
}

#[test]
fn log_lines_are_shown_without_colors_tabs_and_carriage_returns() {
    let project = Project::new();
    let node = r"printf '\033[32m INFO\033[0m\tready\r\n\033creset\n' >&2; exit 1";
    project.write_script("node", node);
    let run = project.run(
        "test -w echo --bin ./node --node-count 1 --init-timeout 60 --log-stderr --junit x.xml",
    );

    let timeline = show(project.root(), "--all");
    let junit = project.read("x.xml");
    for output in [&run.stderr, &run.stdout, &timeline, &junit] {
        assert!(output.contains("INFO    ready\n"), "{output}");
        assert!(!output.contains(r"\u{1b}["), "{output}");
        assert!(output.contains(r"\u{1b}creset"), "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn finding_of_a_hunt_has_its_log_lines() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let node = nodes_directory().join("logging_echo.py");
    let mut arguments = vec!["hunt", "--bin", node.to_str().unwrap()];
    arguments.extend("-w echo --node-count 1 --seed 1 --stress-count 1 -- mismatch".split(' '));
    let summary = text(&swelkie(directory, &arguments).stdout);

    assert!(summary.contains(" --timeline"), "{summary}");
    assert!(count(&entries(directory, ""), "handling echo") >= 5);
}

#[test]
fn live_log_lines_are_recorded() {
    let directory = tempfile::tempdir().unwrap();
    run_echo(directory.path(), "");

    // The node logs each request before it replies, so none of those lines is from the shutdown.
    let mut entries = entries(directory.path(), "--all");
    entries.retain(|entry| entry["at_shutdown"] != true);
    assert!(count(&entries, "echo_ok") > 0);
    assert!(count(&entries, "handling echo") >= count(&entries, "echo_ok"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn journal_limit_ends_the_log_lines() {
    let directory = tempfile::tempdir().unwrap();
    run_echo(directory.path(), "--sim --journal-limit 2000");

    let entries = entries(directory.path(), "--all");
    let omission = entries
        .iter()
        .position(|entry| name(entry) == "logs-omitted");
    let (before, after) = entries.split_at(omission.unwrap() + 1);
    assert!(count(before, "handling echo") > 0);
    assert!(after.iter().all(|entry| entry["incarnation"].is_null()));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn crash_is_shown_with_its_reason_and_without_passing_assertions() {
    let directory = tempfile::tempdir().unwrap();
    let summary = text(&run_echo(directory.path(), "--sim -- crash").stdout);
    assert!(summary.contains("fatal: the log has a gap"), "{summary}");
    assert!(!summary.contains(r#""assert""#), "{summary}");

    let entries = entries(directory.path(), "");
    let names: Vec<&str> = entries.iter().map(name).collect();
    let expected = ["fatal: the log has a gap", "exit", "operation"];
    assert!(names.ends_with(&expected), "{names:?}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn both_reports_of_a_conflict_are_evidence() {
    let directory = tempfile::tempdir().unwrap();
    run_echo(directory.path(), "--sim -- disagree");

    let mut evidence = entries(directory.path(), "");
    evidence.retain(|entry| entry["evidence"] == true);
    let [first, second] = evidence.as_slice() else {
        panic!("{evidence:?}");
    };
    assert!(first["text"].as_str().unwrap().contains("first"));
    assert_eq!(first["failed"], false);
    assert_eq!(second["failed"], true);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn failure_prints_a_command_that_ends_at_the_anomaly() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let summary = text(&run_echo(directory, "--sim --time-limit 3 -- mismatch").stdout);
    let run = std::fs::read_link(directory.join("store/latest")).unwrap();
    let command = format!("swelkie show store/{} --timeline", run.display());
    assert!(summary.contains(&command), "{summary}");

    let entries = entries(directory, "");
    assert!((1..=5).contains(&count(&entries, "handling echo")));
    assert_eq!(entries.last().unwrap()["evidence"], true);
    let last_evidence = entries.iter().rfind(|entry| entry["evidence"] == true);
    assert_eq!(last_evidence.unwrap()["value"], "something else");
}

/// Runs `chatty_kv.py`, which fails at a read of key 7, with `other_writes` writes to other keys
/// before it. Returns the summary.
fn run_chatty(directory: &Path, other_writes: u64, options: &str) -> String {
    let operation = |millis: u64, node: &str, f: &str, value: &str| {
        format!("[[operation]]\nat = '{millis}ms'\nnode = '{node}'\nf = '{f}'\nvalue = '{value}'\n")
    };
    let mut schedule = operation(0, "n0", "write", "[7, 1]");
    for index in 1..=other_writes {
        let value = if index == 25 { "[9, 1]" } else { "[8, 1]" };
        schedule += &operation(10 * index, "n0", "write", value);
    }
    schedule += &operation(900, "n1", "read", "[7, null]");
    schedule += "[[fault]]\nkind = 'kill'\ntargets = 'n2'\nat = '700ms'\nfor = '10ms'\n";
    std::fs::write(directory.join("schedule.toml"), schedule).unwrap();

    let node = nodes_directory().join("chatty_kv.py");
    let mut arguments = vec!["test", "--bin", node.to_str().unwrap()];
    arguments.extend("-w lin-kv --sim --node-count 3 --time-limit 1 --seed 1".split(' '));
    arguments.extend(["--faults", "schedule.toml", "--no-report", "--no-cas"]);
    arguments.extend(options.split_whitespace());
    let output = swelkie(directory, &arguments);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    text(&output.stdout)
}

#[test]
#[ignore = "slow"]
fn long_run_follows_the_key_on_all_nodes() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let summary = run_chatty(directory, 50, "");
    assert!(summary.contains("kill-1 took down n2"), "{summary}");
    assert!(
        summary.contains(r"warning: \u{7} replication is off"),
        "{summary}"
    );
    assert_eq!(summary.matches(": request ").count(), 1, "{summary}");

    let timeline = show(directory, "");
    let entries = entries(directory, "");
    for name in ["copy", "ignored", "exit"] {
        assert_eq!(count(&entries, name), 1, "{name}: {timeline}");
    }
    assert!(count(&entries, "heartbeat") < 10, "{timeline}");

    // The calls precede the write of the key, and the rare message.
    let calls = "write data.tmp, sync data.tmp, rename data.tmp to data";
    assert_eq!(timeline.matches(calls).count(), 2, "{timeline}");
}

#[test]
#[ignore = "slow"]
fn log_lines_replace_socket_traffic() {
    let directory = tempfile::tempdir().unwrap();
    let summary = run_chatty(directory.path(), 50, "-- udp");
    assert!(
        summary.contains("not-json") && !summary.contains("Maelstrom"),
        "{summary}"
    );

    assert!(count(&entries(directory.path(), "--all"), "udp") > 100);
    let entries = entries(directory.path(), "");
    assert_eq!(count(&entries, "udp"), 0);
    assert!(count(&entries, "stored") > 0);
}

#[test]
#[ignore = "slow"]
fn short_run_is_shown_whole_with_its_disk_calls_in_order() {
    for options in ["", "--disk-latency 0"] {
        let directory = tempfile::tempdir().unwrap();
        run_chatty(directory.path(), 0, options);
        let shown = entries(directory.path(), "");
        assert_eq!(shown.len(), entries(directory.path(), "--all").len());

        let names: Vec<&str> = shown
            .iter()
            .map(|entry| entry["call"].as_str().unwrap_or(name(entry)))
            .collect();
        let expected = [
            "storing", "create", "truncate", "write", "sync", "rename", "stored", "copy",
        ];
        assert!(
            names
                .windows(expected.len())
                .any(|window| window == expected),
            "{names:?}"
        );
        assert!(!names.contains(&"remove"), "the removal failed");
    }
}

/// Runs `late_grant.py` with `fault`, and returns the lines of its timeline that contain `text`.
fn late_grant_lines(fault: &str, text: &str) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let operations = "operation = [
        { at = '0.1s', node = 'n0', f = 'write', value = '[0, 1]' },
        { at = '0.2s', node = 'n0', f = 'write', value = '[0, 2]' },
        { at = '2.5s', node = 'n0', f = 'read', value = '[0, null]' },
    ]";
    std::fs::write(
        directory.join("schedule.toml"),
        format!("{operations}\n{fault}"),
    )
    .unwrap();

    let node = nodes_directory().join("late_grant.py");
    let mut arguments = vec!["test", "--bin", node.to_str().unwrap()];
    arguments.extend("-w lin-kv --sim --node-count 2 --time-limit 3 --seed 1".split(' '));
    arguments.extend(["--faults", "schedule.toml", "--no-report", "--no-cas"]);
    assert_eq!(swelkie(directory, &arguments).status.code(), Some(1));

    let timeline = show(directory, "");
    let lines = timeline.lines().filter(|line| line.contains(text));
    lines.map(str::to_owned).collect()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn routine_message_is_shown_if_it_prompts_the_evidence() {
    let votes = late_grant_lines("", "granted");
    assert!(votes.last().unwrap().contains(" 2.5"), "{votes:#?}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn disk_calls_for_different_messages_have_their_own_lines() {
    let calls = late_grant_lines("", " disk ");
    assert_eq!(calls.len(), 2, "{calls:#?}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn message_that_differs_in_more_than_a_counter_is_not_routine() {
    let votes = late_grant_lines("", "granted");
    assert!(
        votes.iter().any(|vote| vote.contains(r#""granted":1"#)),
        "{votes:#?}"
    );
    assert!(votes.len() < 15, "{votes:#?}");
}

#[test]
#[ignore = "slow"]
fn delayed_and_duplicated_messages_are_shown_where_they_arrive_and_folded() {
    for (kind, outcome) in [
        ("kind = 'hold'", "delivered"),
        ("kind = 'duplicate'\nprobability = '100%'", "duplicated"),
    ] {
        let fault = format!("[[fault]]\n{kind}\nfrom = 'n1'\nto = 'n0'\nat = '0.5s'\nfor = '1.9s'");
        let votes = late_grant_lines(&fault, "granted");
        let count = |parts: [&str; 2]| {
            let has_parts = |line: &&String| parts.iter().all(|part| line.contains(part));
            votes.iter().filter(has_parts).count()
        };
        // The refusals before the grant are one run, and those after it another.
        assert_eq!(count([outcome, " similar"]), 2, "{votes:#?}");
        assert_eq!(count(["receive", r#""granted":1"#]), 1, "{votes:#?}");
        assert!(votes.len() < 20, "{votes:#?}");
    }
}
