//! Command-line tests of `swelkie show`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Stdio;

use crate::common::{command, eventually, redact, split_words, swelkie, text};

/// Runs a command that must succeed, and returns its stdout.
fn stdout(directory: &Path, arguments: &[&str]) -> String {
    let output = swelkie(directory, arguments);
    let out = text(&output.stdout);
    let err = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{arguments:?}\n{out}{err}");
    out
}

/// Runs a command that must fail with a usage error, and returns its stderr.
fn usage_error(directory: &Path, arguments: &[&str]) -> String {
    let output = swelkie(directory, arguments);
    let err = text(&output.stderr);
    assert_eq!(output.status.code(), Some(254), "{arguments:?}\n{err}");
    assert_eq!(text(&output.stdout), "", "{arguments:?}");
    assert!(err.starts_with("error: "), "{err}");
    let mut rest = err.lines().skip(1);
    assert!(rest.all(|line| line.starts_with("help: ")), "{err}");
    err
}

/// Simulates a run with partitions and kills, and returns its name in the store.
fn simulate(directory: &Path, node: &str, seed: &str, extra: &[&str]) -> String {
    let arguments = format!(
        "test -q -w broadcast --builtin {node} --sim --time-limit 10 --latency 20 \
         --nemesis partition,kill --nemesis-interval 2 --seed {seed}"
    );
    let arguments: Vec<&str> = arguments
        .split_whitespace()
        .chain(extra.iter().copied())
        .collect();
    let output = swelkie(directory, &arguments);
    assert!(output.status.code() < Some(3), "{}", text(&output.stderr));
    let link = std::fs::read_link(directory.join("store/latest")).unwrap();
    link.to_string_lossy().into_owned()
}

/// Returns the entries that `swelkie show --timeline --json` prints with these `options`.
fn timeline(directory: &Path, options: &str) -> Vec<serde_json::Value> {
    let mut arguments = vec!["show", "--timeline", "--json"];
    arguments.extend(options.split_whitespace());
    serde_json::from_str(&stdout(directory, &arguments)).unwrap()
}

#[test]
fn timeline_of_a_failed_run_leads_up_to_the_anomaly() {
    let directory = tempfile::tempdir().unwrap();
    simulate(directory.path(), "flood", "3", &[]);
    let excerpt = stdout(directory.path(), &["show", "--timeline"]);
    insta::assert_snapshot!(redact(&excerpt));
}

#[test]
fn long_read_in_the_timeline_shows_the_gap_of_the_lost_value() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let schedule = "fault = [{ kind = 'partition', targets = 'n0', at = '4s', for = '100ms' }]";
    std::fs::write(directory.join("late.toml"), schedule).unwrap();
    let flags = "test -w broadcast --builtin flood --sim --node-count 2 --time-limit 5 --rate 100 \
                 --seed 1 --faults late.toml";
    swelkie(directory, &split_words(flags));

    let excerpt = stdout(directory, &["show", "--timeline"]);
    let (_, rest) = excerpt.split_once("following value ").expect(&excerpt);
    let lost: u64 = rest.split(',').next().unwrap().parse().unwrap();
    assert!(lost > 150, "{excerpt}");
    let mut reads = excerpt.lines().filter(|line| line.contains(": read ["));
    assert!(
        reads.any(|read| read.contains(&format!(",{lost},"))),
        "{excerpt}"
    );
}

#[test]
fn timeline_shows_all_of_a_few_operations() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    // Only the second value is lost, and the final reads make the run too long to show whole.
    let schedule = "
        operation = [
            { at = '1s', node = 'n0', f = 'broadcast', value = '11' },
            { at = '2s', node = 'n0', f = 'broadcast', value = '22' },
            { at = '4s', node = 'n0', f = 'broadcast', value = '33' },
        ]
        fault = [{ kind = 'partition', targets = 'n0', at = '1.5s', for = '1s' }]";
    std::fs::write(directory.join("few.toml"), schedule).unwrap();
    let flags = "test -w broadcast --builtin flood --sim --time-limit 5 --recovery 60 --seed 1 \
                 --faults few.toml";
    swelkie(directory, &split_words(flags));

    assert!(timeline(directory, "").len() < timeline(directory, "--all").len());
    let excerpt = stdout(directory, &["show", "--timeline"]);
    for value in [11, 22, 33] {
        let operation = format!("on n0: broadcast {value}");
        assert_eq!(excerpt.matches(&operation).count(), 2, "{excerpt}");
    }
    assert!(excerpt.contains(r#""message":11"#), "{excerpt}");
}

#[test]
fn timeline_has_one_entry_per_message_with_all_of_its_outcomes() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &["--nemesis", "duplicate"]);
    let journal = std::fs::read_to_string(directory.join("store/latest/messages.jsonl")).unwrap();
    let records = |event: &str| journal.matches(&format!(r#""event":"{event}""#)).count();
    assert!(records("duplicate") > 0 && records("drop") > 0);

    let entries = timeline(directory, "--all");
    assert!(entries.is_sorted_by_key(|entry| entry["time"].as_u64()));
    let outcomes: Vec<usize> = entries
        .iter()
        .filter_map(|entry| entry["outcomes"].as_array())
        .map(Vec::len)
        .collect();
    assert_eq!(outcomes.len(), records("send"));
    assert_eq!(
        outcomes.iter().sum::<usize>(),
        records("deliver") + records("drop")
    );
}

#[test]
fn timeline_filters_combine() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);

    let entries = timeline(directory, "--node n1 --type broadcast --from 1s --to 3s");
    assert!(entries.iter().any(|entry| entry["src"] == "n1"));
    assert!(entries.iter().any(|entry| entry["dest"] == "n1"));
    for entry in &entries {
        assert_eq!(entry["body"]["type"], "broadcast");
        assert!((1_000_000_000..3_000_000_000).contains(&entry["time"].as_u64().unwrap()));
        // An incoming message is placed where it arrived.
        if entry["src"] == "n1" {
            assert_eq!(entry["time"], entry["sent"]);
        } else {
            assert_eq!(entry["dest"], "n1");
            assert_eq!(entry["time"], entry["outcomes"][0]["time"]);
        }
    }

    let all = timeline(directory, "--all");
    let broadcasts = timeline(directory, "--type broadcast");
    let others = timeline(directory, "--skip-type broadcast");
    assert!(!broadcasts.is_empty());
    assert_eq!(others.len(), all.len() - broadcasts.len());

    let dropped = timeline(directory, "--grep node-down --type broadcast");
    assert!(!dropped.is_empty());
    assert!(
        dropped
            .iter()
            .all(|entry| entry["outcomes"][0]["reason"] == "node-down")
    );

    let error = usage_error(directory, &["show", "--timeline", "--node", "n7"]);
    assert!(error.contains("no node, client or service `n7`"), "{error}");
    usage_error(
        directory,
        &["show", "--timeline", "--from", "2", "--to", "1"],
    );
}

#[test]
fn timeline_without_an_event_log_merges_by_time() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let mut expected = timeline(directory, "--all");
    expected.retain(|entry| entry["incarnation"].is_null());

    std::fs::remove_file(directory.join("store/latest/events.jsonl")).unwrap();
    let merged = timeline(directory, "--all");
    assert_eq!(merged.len(), expected.len());
    assert!(merged.is_sorted_by_key(|entry| entry["time"].as_u64()));
}

#[test]
fn all_lists_the_anomalies_that_the_run_only_counted() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let report: serde_json::Value =
        serde_json::from_str(&stdout(directory, &["show", "--all", "--json"])).unwrap();

    let anomalies = report["anomalies"].as_array().unwrap();
    let lost: BTreeSet<&str> = anomalies
        .iter()
        .filter(|anomaly| anomaly["kind"] == "lost")
        .map(|anomaly| anomaly["value"].as_str().unwrap())
        .collect();
    assert!(lost.len() > swelkie_checkers::MAX_EXAMPLES);
    assert_eq!(report["metrics"]["broadcast.anomalies.lost"], lost.len());
}

#[test]
fn shows_the_summary_of_the_latest_run() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let summary = stdout(directory, &["show"]);
    insta::assert_snapshot!(redact(&summary));
    let all = stdout(directory, &["show", "--all"]);
    insta::assert_snapshot!("summary_with_all_anomalies", redact(&all));
    let report = std::fs::read(directory.join("store/latest/results.json")).unwrap();
    assert_eq!(stdout(directory, &["show", "--json"]), text(&report));
    let output = swelkie(directory, &["show", "--exit-status"]);
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn selects_run_by_path_name_or_prefix() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let first = simulate(directory, "flood", "3", &[]);
    let second = simulate(directory, "flood", "4", &[]);
    let short = second.split_once('/').expect("a workload").1;
    let path = format!("store/{second}");
    for name in [
        &*second,
        short,
        &*path,
        "latest",
        "broadcast/latest",
        "store/latest",
    ] {
        let results = stdout(directory, &["show", name, "--json"]);
        let results: serde_json::Value = serde_json::from_str(&results).expect("JSON");
        assert_eq!(results["spec"]["seed"], 4, "{name}");
    }
    let typo = first.replacen("20", "02", 1);
    let errors = [
        usage_error(directory, &["show", "broadcast/2"]),
        usage_error(directory, &["show", &typo]),
        usage_error(directory, &["show", "--store", "none"]),
        usage_error(directory, &["show", "store"]),
        usage_error(directory, &["show", "\u{1b}[31m"]),
    ];
    insta::assert_snapshot!(redact(&errors.join("\n")));
}

#[test]
fn follows_lost_values() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let report: serde_json::Value =
        serde_json::from_str(&stdout(directory, &["show", "--json"])).expect("JSON");
    let lost = report["anomalies"].as_array().expect("anomalies");
    let mut followed = Vec::new();
    for anomaly in lost.iter().filter(|anomaly| anomaly["kind"] == "lost") {
        let Some(value) = anomaly["value"].as_str() else {
            continue;
        };
        followed.push(stdout(directory, &["show", "--follow-value", value]));
        let json = stdout(directory, &["show", "--follow-value", value, "--json"]);
        let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(json["value"], *value);
    }
    assert!(!followed.is_empty(), "the run should have lost a value");
    insta::assert_snapshot!(redact(&followed.join("\n")));
    let errors = [
        usage_error(directory, &["show", "--follow-value", "100000"]),
        usage_error(directory, &["show", "--follow-value", "0", "--node", "n7"]),
    ];
    insta::assert_snapshot!("follow_value_errors", errors.join("\n"));
}

#[test]
fn follows_a_value_that_no_client_added() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);

    // The last read of n2 gets another value.
    let path = directory.join("store/latest/history.jsonl");
    let history = std::fs::read_to_string(&path).unwrap();
    let mut events: Vec<serde_json::Value> = history
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let read = events
        .iter_mut()
        .rfind(|event| event["type"] == "ok" && event["f"] == "read" && event["node"] == "n2")
        .unwrap();
    read["value"].as_array_mut().unwrap().push("odd".into());
    let lines: Vec<String> = events.iter().map(ToString::to_string).collect();
    std::fs::write(&path, lines.join("\n") + "\n").unwrap();

    insta::assert_snapshot!(stdout(directory, &["show", "--follow-value", "odd"]));
}

#[test]
fn metrics_are_selected_by_pattern() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let metrics = stdout(directory, &["show", "--metrics", "broadcast.*"]);
    assert!(
        metrics.lines().all(|line| line.starts_with("broadcast.")),
        "{metrics}"
    );
    assert!(stdout(directory, &["show", "--metrics"]).lines().count() > 60);
    let json = stdout(directory, &["show", "--metrics", "msgs-per-op", "--json"]);
    assert!(json.contains("\"net.servers.msgs-per-op\": "), "{json}");
    let error = usage_error(directory, &["show", "--metrics", "tempo"]);
    insta::assert_snapshot!(redact(&error));
}

#[test]
fn handles_ascii_locale_and_closed_pipe() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let ascii = command(directory, &["show"])
        .env("LC_ALL", "C")
        .env("COLUMNS", "60")
        .output();
    let ascii = text(&ascii.expect("swelkie should start").stdout);
    assert!(ascii.is_ascii(), "{ascii}");
    assert!(ascii.starts_with("INVALID: lost x"), "{ascii}");
    assert!(stdout(directory, &["show", "--ascii", "--follow-value", "0"]).is_ascii());
    let colored = stdout(directory, &["show", "--color", "always"]);
    assert!(colored.contains("\u{1b}["));
    let mut child = command(directory, &["show", "--all"])
        .stdout(Stdio::piped())
        .spawn()
        .expect("swelkie should start");
    drop(child.stdout.take());
    assert_eq!(child.wait().expect("swelkie should exit").code(), Some(0));
}

#[test]
fn runs_are_listed_newest_first_and_filtered() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    insta::assert_snapshot!("empty_list", stdout(directory, &["show", "--list"]));
    let invalid = simulate(directory, "flood", "3", &[]);
    let valid = simulate(directory, "flood-retry", "5", &[]);
    std::fs::create_dir_all(directory.join("store/lab/threshold")).unwrap();
    std::fs::create_dir_all(directory.join("store/echo/2026-01-01T00-00-00-1")).unwrap();
    std::fs::write(
        directory.join("store/echo/2026-01-01T00-00-00-1/results.json"),
        "{\"a\":",
    )
    .unwrap();
    let all = stdout(directory, &["show", "--list"]);
    assert_eq!(all.lines().count(), 2 + 3 + 2, "{all}");
    assert!(all.find(&valid) < all.find(&invalid), "{all}");
    assert!(
        all.contains("unreadable: store/echo/") && !all.contains("threshold"),
        "{all}"
    );
    let filtered = stdout(
        directory,
        &["show", "--list", "--verdict", "invalid", "--json"],
    );
    let filtered: serde_json::Value = serde_json::from_str(&filtered).expect("JSON");
    assert_eq!(filtered.as_array().map(Vec::len), Some(1));
    assert_eq!(
        (&filtered[0]["name"], &filtered[0]["seed"]),
        (&invalid.clone().into(), &3.into())
    );
    let newest = stdout(directory, &["show", "--list", "--limit", "1"]);
    assert!(
        newest.contains(&valid) && !newest.contains(&invalid),
        "{newest}"
    );
    let unmatched = [
        stdout(directory, &["show", "--list", "-w", "g-set"]),
        usage_error(directory, &["show", "--list", "-w", "brodcast"]),
    ];
    insta::assert_snapshot!("unmatched_list_filters", unmatched.join("\n"));
}

#[test]
fn distinguishes_running_from_killed() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let test = "test -q -w broadcast --builtin flood --time-limit 600 --rate 50 --latency 5 --seed 1 \
                --nemesis partition --nemesis-interval 200ms";
    let test = split_words(test);
    let mut harness = command(directory, &test)
        .stderr(Stdio::null())
        .spawn()
        .expect("swelkie should start");
    let has_run = || {
        let history = std::fs::read_to_string(directory.join("store/latest/history.jsonl"));
        history.is_ok_and(|history| history.lines().count() > 100)
    };
    eventually("enough history to follow a value", has_run);
    let running = stdout(directory, &["show", "--list"]);
    let summary = stdout(directory, &["show"]);
    harness.kill().expect("failed to kill swelkie");
    harness.wait().expect("swelkie should exit");
    assert!(
        running.contains(" in progress ") && running.contains(" so far"),
        "{running}"
    );
    assert!(
        summary.starts_with("Running: the run is still in progress")
            && summary.contains("messages "),
        "{summary}"
    );
    // The supervisor may briefly keep holding the lock.
    eventually("the run is listed as killed", || {
        stdout(directory, &["show", "--list"]).contains(" killed ")
    });
    let summary = stdout(directory, &["show"]);
    assert!(
        summary.contains("Swelkie was killed") && summary.contains("\nmessages "),
        "{summary}"
    );
    assert!(stdout(directory, &["show", "--follow-value", "0"]).contains("not checked"));
    insta::assert_snapshot!(usage_error(directory, &["show", "--metrics"]));
}

#[test]
fn shows_run_without_journal() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &["--no-messages"]);
    let summary = stdout(directory, &["show"]);
    assert!(summary.contains("operations  "), "{summary}");
    let followed = stdout(directory, &["show", "--follow-value", "0"]);
    std::fs::remove_file(directory.join("store/latest/messages.jsonl")).unwrap();
    std::fs::remove_file(directory.join("store/latest/history.jsonl")).unwrap();
    assert!(stdout(directory, &["show"]).starts_with("INVALID"));
    let error = usage_error(directory, &["show", "--follow-value", "0"]);
    insta::assert_snapshot!(redact(&format!("{followed}\n{error}")));
}

#[test]
fn tolerates_truncated_journal_without_bodies() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &["--journal-limit", "20000"]);
    let path = directory.join("store/latest/messages.jsonl");
    let mut journal = std::fs::read(&path).unwrap();
    assert!(
        text(&journal).contains("\"bytes\":"),
        "some bodies should be omitted"
    );
    journal.truncate(journal.len() - 7);
    journal.extend_from_slice(b"\n\xff\xfe garbage\n{\"time\":1");
    std::fs::write(&path, journal).unwrap();
    assert!(stdout(directory, &["show"]).starts_with("INVALID"));
    insta::assert_snapshot!(redact(&stdout(directory, &["show", "--follow-value", "0"])));
}

#[test]
fn flags_of_different_views_cannot_be_mixed() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    for arguments in [
        &["show", "--node", "n0"][..],
        &["show", "--verdict", "invalid"],
        &["show", "--all", "--limit", "1"],
        &["show", "--list", "latest"],
        &["show", "--list", "--follow-value", "0"],
    ] {
        let output = swelkie(directory, arguments);
        assert_eq!(output.status.code(), Some(254), "{arguments:?}");
    }
}
