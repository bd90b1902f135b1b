//! `swelkie show` as a user meets them.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use crate::common::{command, swelkie, text};

/// What a command that goes well prints.
fn out(directory: &Path, arguments: &[&str]) -> String {
    let output = swelkie(directory, arguments);
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    assert_eq!(output.status.code(), Some(0), "{arguments:?}\n{out}{err}");
    out
}

/// What a user who asked for the wrong thing is told.
fn refused(directory: &Path, arguments: &[&str]) -> String {
    let output = swelkie(directory, arguments);
    let err = text(&output.stderr);
    assert_eq!(output.status.code(), Some(254), "{arguments:?}\n{err}");
    assert_eq!(text(&output.stdout), "", "{arguments:?}");
    assert!(
        err.starts_with("error: ") && err.lines().count() == 1,
        "{err}"
    );
    err
}

/// A simulation under partitions and kills; returns its name in the store.
fn simulate(directory: &Path, node: &str, seed: &str, more: &[&str]) -> String {
    let arguments = format!(
        "test -q -w broadcast --builtin {node} --sim --time-limit 10 --latency 20 \
         --nemesis partition,kill --nemesis-interval 2 --seed {seed}"
    );
    let arguments: Vec<&str> = arguments
        .split_whitespace()
        .chain(more.iter().copied())
        .collect();
    let output = swelkie(directory, &arguments);
    assert!(output.status.code() < Some(3), "{}", text(&output.stderr));
    let link = std::fs::read_link(directory.join("store/latest")).expect("a link");
    link.to_string_lossy().into_owned()
}

#[test]
fn shows_the_summary_of_the_latest_run() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let shown = out(directory, &["show"]);
    assert!(shown.starts_with("INVALID: lost "), "{shown}");
    for part in [
        "  lost ×18: n2 ",
        "\n      One of them: swelkie show store/broadcast/",
        " --follow-value 0\n",
        "operations  ok",
        "fault   ",
        "\nseed          3",
    ] {
        assert!(shown.contains(part), "{part} in {shown}");
    }
    let all = out(directory, &["show", "--all"]);
    assert!(
        all.len() > shown.len() && !all.contains("One of them"),
        "{all}"
    );
    let report = std::fs::read(directory.join("store/latest/results.json")).expect("there");
    assert_eq!(out(directory, &["show", "--json"]), text(&report));
    let output = swelkie(directory, &["show", "--exit-status"]);
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn a_run_is_named_by_its_directory_its_name_or_the_beginning_of_one() {
    let directory = tempfile::tempdir().expect("a directory");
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
        assert!(
            out(directory, &["show", name]).contains("\nseed          4 "),
            "{name}"
        );
    }
    let ambiguous = refused(directory, &["show", "broadcast/2"]);
    assert!(
        ambiguous.contains("2 runs of store begin with broadcast/2"),
        "{ambiguous}"
    );
    let slip = first.replacen("20", "02", 1);
    let unknown = refused(directory, &["show", &slip]);
    assert!(unknown.contains("did you mean broadcast/"), "{unknown}");
    assert!(refused(directory, &["show", "--store", "none"]).contains("`swelkie test` makes one"));
    assert!(refused(directory, &["show", "store"]).contains("expected the directory of a run"));
    assert!(refused(directory, &["show", "\u{1b}[31m"]).contains("\\u{1b}[31m"));
}

#[test]
fn a_message_that_is_lost_is_followed_to_where_it_stopped() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let report: serde_json::Value =
        serde_json::from_str(&out(directory, &["show", "--json"])).expect("JSON");
    let lost = report["anomalies"].as_array().expect("evidence");
    let mut followed = 0;
    for anomaly in lost.iter().filter(|one| one["kind"] == "lost") {
        let Some(element) = anomaly["value"].as_str() else {
            continue;
        };
        let page = out(directory, &["show", "--follow-value", element]);
        assert!(page.starts_with(&format!("{element}\nasked ")), "{page}");
        assert!(
            page.contains("never got it") || page.contains("forgot it"),
            "{page}"
        );
        let not_shown = page.lines().find(|line| line.starts_with("not shown by"));
        assert!(
            not_shown.is_some_and(|line| line.contains(anomaly["node"].as_str().expect("a node"))),
            "{page}"
        );
        let json = out(directory, &["show", "--follow-value", element, "--json"]);
        let json: serde_json::Value = serde_json::from_str(&json).expect("JSON");
        assert_eq!(json["value"], *element);
        followed += 1;
    }
    assert!(followed > 0, "the run lost something");
    let unknown = refused(directory, &["show", "--follow-value", "100000"]);
    assert!(unknown.contains("the nearest"), "{unknown}");
    assert!(
        refused(directory, &["show", "--follow-value", "0", "--node", "n7"]).contains("n0, n1")
    );
}

#[test]
fn metrics_are_selected_by_pattern() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let figures = out(directory, &["show", "--metrics", "broadcast.*"]);
    assert!(
        figures.lines().all(|line| line.starts_with("broadcast.")),
        "{figures}"
    );
    assert!(out(directory, &["show", "--metrics"]).lines().count() > 60);
    let json = out(directory, &["show", "--metrics", "msgs-per-op", "--json"]);
    assert!(json.contains("\"net.servers.msgs-per-op\": "), "{json}");
    assert!(refused(directory, &["show", "--metrics", "tempo"]).contains("`tempo`"));
}

#[test]
fn a_narrow_terminal_a_plain_locale_and_a_closed_pipe_are_put_up_with() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    simulate(directory, "flood", "3", &[]);
    let ascii = command(directory, &["show"])
        .env("LC_ALL", "C")
        .env("COLUMNS", "60")
        .output();
    let ascii = text(&ascii.expect("it starts").stdout);
    assert!(ascii.is_ascii(), "{ascii}");
    assert!(ascii.starts_with("INVALID: lost x"), "{ascii}");
    assert!(out(directory, &["show", "--ascii", "--follow-value", "0"]).is_ascii());
    let colored = out(directory, &["show", "--color", "always"]);
    assert!(colored.contains("\u{1b}["));
    let mut child = command(directory, &["show", "--all"])
        .stdout(Stdio::piped())
        .spawn()
        .expect("it starts");
    drop(child.stdout.take());
    assert_eq!(child.wait().expect("it ends").code(), Some(0));
}

#[test]
fn runs_are_listed_newest_first_and_filtered() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    assert!(out(directory, &["show", "--list"]).contains("no runs in store"));
    let invalid = simulate(directory, "flood", "3", &[]);
    let valid = simulate(directory, "flood-retry", "5", &[]);
    std::fs::create_dir_all(directory.join("store/lab/threshold")).expect("made");
    std::fs::create_dir_all(directory.join("store/echo/2026-01-01T00-00-00-1")).expect("made");
    std::fs::write(
        directory.join("store/echo/2026-01-01T00-00-00-1/results.json"),
        "{\"a\":",
    )
    .expect("written");
    let all = out(directory, &["show", "--list"]);
    assert_eq!(all.lines().count(), 2 + 3 + 2, "{all}");
    assert!(all.find(&valid) < all.find(&invalid), "{all}");
    assert!(
        all.contains("unreadable: store/echo/") && !all.contains("threshold"),
        "{all}"
    );
    let some = out(
        directory,
        &["show", "--list", "--verdict", "invalid", "--json"],
    );
    let some: serde_json::Value = serde_json::from_str(&some).expect("JSON");
    assert_eq!(some.as_array().map(Vec::len), Some(1));
    assert_eq!(
        (&some[0]["name"], &some[0]["seed"]),
        (&invalid.clone().into(), &3.into())
    );
    let newest = out(directory, &["show", "--list", "--limit", "1"]);
    assert!(
        newest.contains(&valid) && !newest.contains(&invalid),
        "{newest}"
    );
    assert!(out(directory, &["show", "--list", "-w", "g-set"]).contains("None of the 3 runs"));
    assert!(refused(directory, &["show", "--list", "-w", "brodcast"]).contains("no workload"));
}

#[test]
fn a_run_that_goes_on_is_told_from_one_whose_harness_was_killed() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    let test = "test -q -w broadcast --builtin flood --time-limit 60 --rate 50 --latency 5 --seed 1 \
                --nemesis partition --nemesis-interval 200ms";
    let test: Vec<&str> = test.split_whitespace().collect();
    let mut harness = command(directory, &test)
        .stderr(Stdio::null())
        .spawn()
        .expect("it starts");
    let has_run = || {
        let history = std::fs::read_to_string(directory.join("store/latest/history.jsonl"));
        history.is_ok_and(|history| history.lines().count() > 100)
    };
    // Enough to follow, on however slow a machine.
    for _ in 0..1000 {
        if has_run() {
            break;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    let running = out(directory, &["show", "--list"]);
    let shown = out(directory, &["show"]);
    harness.kill().expect("it is killed");
    harness.wait().expect("it ends");
    assert!(
        running.contains(" in progress ") && running.contains(" so far"),
        "{running}"
    );
    assert!(
        shown.starts_with("UNKNOWN: the run is not over yet") && shown.contains("messages "),
        "{shown}"
    );
    let killed = out(directory, &["show", "--list"]);
    assert!(killed.contains(" killed "), "{killed}");
    let shown = out(directory, &["show"]);
    assert!(
        shown.contains("Swelkie was killed") && shown.contains("\nmessages "),
        "{shown}"
    );
    assert!(out(directory, &["show", "--follow-value", "0"]).contains("came to"));
    assert!(refused(directory, &["show", "--metrics"]).contains("not over"));
}

#[test]
fn a_run_without_messages_is_shown_as_far_as_it_is_known() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    simulate(directory, "flood", "3", &["--no-messages"]);
    let shown = out(directory, &["show"]);
    assert!(shown.contains("operations  "), "{shown}");
    assert!(out(directory, &["show", "--follow-value", "0"]).contains("recorded no messages"));
    std::fs::remove_file(directory.join("store/latest/messages.jsonl")).expect("removed");
    std::fs::remove_file(directory.join("store/latest/history.jsonl")).expect("removed");
    assert!(out(directory, &["show"]).starts_with("INVALID"));
    assert!(refused(directory, &["show", "--follow-value", "0"]).contains("no value"));
}

#[test]
fn a_torn_journal_without_bodies_is_no_obstacle() {
    let directory = tempfile::tempdir().expect("a directory");
    let directory = directory.path();
    simulate(directory, "flood", "3", &["--journal-limit", "20000"]);
    let path = directory.join("store/latest/messages.jsonl");
    let mut journal = std::fs::read(&path).expect("there");
    assert!(
        text(&journal).contains("\"bytes\":"),
        "some bodies were left out"
    );
    journal.truncate(journal.len() - 7);
    journal.extend_from_slice(b"\n\xff\xfe none of ours\n{\"time\":1");
    std::fs::write(&path, journal).expect("written");
    assert!(out(directory, &["show"]).starts_with("INVALID"));
    assert!(out(directory, &["show", "--follow-value", "0"]).contains("holds no bodies"));
}

#[test]
fn flags_of_different_views_cannot_be_mixed() {
    let directory = tempfile::tempdir().expect("a directory");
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
