//! What fails is found, and becomes a small run that fails in the same way.

use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};

use crate::common::{command, eventually, swelkie, text};

#[test]
fn a_run_with_many_faults_comes_down_to_one_on_two_nodes() {
    let place = tempfile::tempdir().unwrap();
    let flags = "test -w broadcast --builtin flood --sim --time-limit 20 --rate 20 --latency 20 \
                 --nemesis partition,pause --nemesis-interval 3 --seed 3 --shrink";
    let run = swelkie(place.path(), &flags.split_whitespace().collect::<Vec<_>>());
    let shown = text(&run.stdout);
    assert_eq!(run.status.code(), Some(1), "{shown}");
    let (_, smallest) = shown.split_once(" → partition n").expect(&shown);
    assert!(smallest.contains(", 2 nodes, "), "{shown}");

    // The command under it is complete.
    let again = smallest
        .lines()
        .find_map(|line| line.strip_prefix("again "));
    let again: Vec<&str> = again.expect(&shown).split_whitespace().skip(1).collect();
    let run = swelkie(place.path(), &again);
    let shown = text(&run.stdout);
    assert!(shown.starts_with("INVALID: lost"), "{shown}");
    assert!(shown.contains("partition n"), "{shown}");
}

#[test]
fn what_does_not_fail_cannot_be_made_smaller() {
    let place = tempfile::tempdir().unwrap();
    let flags = "test -w echo --builtin echo --sim --time-limit 1";
    swelkie(place.path(), &flags.split_whitespace().collect::<Vec<_>>());
    let run = swelkie(place.path(), &["shrink"]);
    let said = text(&run.stderr);
    assert_eq!(run.status.code(), Some(254), "{said}");
    assert!(said.contains("is not invalid"), "{said}");
}

#[test]
fn a_hunt_finds_each_cause_and_the_command_that_repeats_it() {
    let place = tempfile::tempdir().unwrap();
    let flags = "hunt -w broadcast --builtin flood --seed 1 --budget 4";
    let run = swelkie(place.path(), &flags.split_whitespace().collect::<Vec<_>>());
    let shown = text(&run.stdout);
    assert_eq!(run.status.code(), Some(1), "{shown}");
    let directory = place.path().join("store/hunt/1-1");
    let page = std::fs::read_to_string(directory.join("hunt.html")).expect(&shown);
    let links = page.split("href=\"").skip(1);
    let links = links.map(|rest| directory.join(rest.split('"').next().unwrap()));
    assert!(
        links.filter(|report| report.is_file()).count() >= 2,
        "{page}"
    );
    for reason in ["lost/lost-on-restart", "lost/not-retried"] {
        let (_, found) = shown.split_once(&format!("\n{reason}\n")).expect(&shown);
        let again = found.lines().find_map(|line| line.strip_prefix("again "));
        let page = found.lines().find_map(|line| line.strip_prefix("report "));
        assert!(place.path().join(page.expect(&shown).trim()).exists());
        let mut again: Vec<&str> = again.expect(&shown).split_whitespace().skip(1).collect();
        again.push("--json");
        let run = swelkie(place.path(), &again);
        assert!(
            text(&run.stdout).contains(&format!("\"key\": \"{reason}\"")),
            "{shown}"
        );
    }
}

#[test]
fn a_hunt_for_what_is_not_there_finds_nothing() {
    let place = tempfile::tempdir().unwrap();
    let flags = "hunt -w unique-ids --builtin unique-ids --seed 1 --budget 1";
    let run = swelkie(place.path(), &flags.split_whitespace().collect::<Vec<_>>());
    let shown = text(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{shown}");
    assert!(shown.starts_with("Passed: hunt: "), "{shown}");
    assert!(
        !shown.contains(" 0% of the runs had a new order"),
        "{shown}"
    );
}

#[test]
fn a_hunt_in_which_no_run_can_be_judged_does_not_pass() {
    let place = tempfile::tempdir().unwrap();
    let flags = "hunt -w echo --builtin echo --seed 1 --time-limit 0 --budget 100ms";
    let run = swelkie(place.path(), &flags.split_whitespace().collect::<Vec<_>>());
    let shown = text(&run.stdout);
    assert_eq!(run.status.code(), Some(2), "{shown}");
    assert!(shown.contains("undecided (no-operations)"), "{shown}");
}

#[test]
fn hunt_does_not_count_undecided_runs_as_failed() {
    let directory = tempfile::tempdir().unwrap();
    // At this rate, only some runs both write and read.
    let flags = "hunt -w broadcast --builtin flood-retry --sim --seed 1 --rate 0.00001 \
                 --time-limit 1 --stress-count 3";
    let run = swelkie(
        directory.path(),
        &flags.split_whitespace().collect::<Vec<_>>(),
    );
    let shown = text(&run.stdout);
    assert_eq!(run.status.code(), Some(0), "{shown}");
    let header = shown.lines().find(|line| line.starts_with("test "));
    let columns: Vec<&str> = header.expect(&shown).split_whitespace().collect();
    assert_eq!(columns, ["test", "seeds", "passed", "undecided"]);
}

#[test]
fn interrupted_shrink_reports_the_signal() {
    // Crashes in the original run. In later runs it creates `shrinking` and never answers.
    let node = "test -e first || { : > first; exit 1; }; : > shrinking; exec sleep 9999";
    let flags = "test -w echo --bin sh --node-count 1 --init-timeout 100 --cwd";
    for (signal, status, combined) in [(Signal::INT, 130, false), (Signal::TERM, 143, true)] {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path();
        let mut arguments: Vec<&str> = flags.split(' ').collect();
        arguments.extend([directory.to_str().unwrap(), "--", "-c", node]);
        if combined {
            arguments.insert(1, "--shrink");
        } else {
            assert_eq!(swelkie(directory, &arguments).status.code(), Some(1));
            arguments = vec!["shrink"];
        }
        let mut child = command(directory, &arguments)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        eventually("shrinking starts", || directory.join("shrinking").exists());
        kill_process(Pid::from_child(&child), signal).unwrap();
        assert_eq!(child.wait().unwrap().code(), Some(status));
    }
}
