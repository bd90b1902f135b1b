//! Tests of `swelkie replay` with programs that change between the run and its replay.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use crate::common::{quote, split_words, swelkie, text};

/// An echo node in which `HOOK` stands for a command that runs before the second echo is answered.
const NODE: &str = r#"#!/bin/sh
count=0
while read -r line; do
    src=${line#*'"src":"'}; id=${line#*'"msg_id":'}
    case $line in
        *'"init"'*) type=init_ok echo='""' ;;
        *) type=echo_ok echo=${line#*'"echo":'}; count=$((count + 1)) ;;
    esac
    if [ $count = 2 ]; then HOOK; fi
    printf '{"src":"%s","dest":"%s","body":{"type":"%s","in_reply_to":%s,"echo":%s}}\n' \
        "$SWELKIE_NODE" "${src%%'"'*}" $type "${id%%[,\}]*}" "${echo%%[,\}]*}"
done
"#;
const RUN: &str = "test -w echo --bin ./node --rate 20 --time-limit 0.5 --seed 1 --no-report";

fn write_node(directory: &Path, hook: &str) {
    let path = directory.join("node");
    fs::write(&path, NODE.replace("HOOK", hook)).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Runs a command line, asserts its exit status, and returns its stdout followed by its stderr.
#[track_caller]
fn run(directory: &Path, line: &str, expected_status: i32) -> String {
    let output = swelkie(directory, &split_words(line));
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(expected_status), "{printed}");
    printed
}

/// Returns the contents of the files below `directory`, and no contents for other entries.
fn snapshot(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut entries = BTreeMap::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            entries.extend(snapshot(&path));
        }
        entries.insert(path.clone(), fs::read(path).unwrap_or_default());
    }
    entries
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulation_repeats_from_any_directory_without_touching_the_store() {
    let project = tempfile::tempdir().unwrap();
    let elsewhere = tempfile::tempdir().unwrap();
    write_node(project.path(), "echo second >&2; echo saved > file");
    run(project.path(), &format!("{RUN} --sim --node-count 2"), 0);
    let before = snapshot(project.path());

    let line = format!("replay {}/store/latest --node n1", quote(project.path()));
    let output = run(elsewhere.path(), &line, 0);
    assert!(output.contains("Identical: "), "{output}");
    assert!(
        output.contains("n1: second") && output.contains("send n1 ->"),
        "{output}"
    );
    assert!(
        !output.contains("n0: second") && !output.contains("send n0 ->"),
        "{output}"
    );

    assert_eq!(snapshot(project.path()), before);
    assert!(snapshot(elsewhere.path()).is_empty());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn changed_program_is_reported_at_its_first_difference() {
    let project = tempfile::tempdir().unwrap();
    write_node(project.path(), r#"echo='"wrong"'"#);
    run(project.path(), &format!("{RUN} --sim --node-count 1"), 1);
    assert!(run(project.path(), "replay", 0).contains("INVALID"));

    write_node(project.path(), ":");
    let fixed = run(project.path(), "replay", 1);
    // The exact time depends on the system calls of this machine's shell.
    let time = regex_lite::Regex::new(r"\d\.\d{9} s").unwrap();
    let directory = project.path().canonicalize().unwrap();
    let fixed = fixed.replace(directory.to_str().unwrap(), "[project]");
    // A restricted machine adds its own reasons.
    let restriction = r"  (in both runs, .*(PIDs|address|counter)|the nodes' directories).*\n";
    let restriction = regex_lite::Regex::new(restriction).unwrap();
    let fixed = restriction.replace_all(&fixed, "");
    insta::assert_snapshot!("fixed_program", time.replace_all(&fixed, "[time]"));

    write_node(project.path(), r#"echo='"wrong"'; sleep 0.005"#);
    let delayed = run(project.path(), "replay", 1);
    assert!(delayed.contains("Only the times differ"), "{delayed}");
}

#[test]
fn built_in_simulation_is_compared_with_its_records() {
    let project = tempfile::tempdir().unwrap();
    let test = "test -w broadcast --builtin flood-retry --sim --time-limit 2 --seed 1 --no-report \
                --nemesis kill,partition --nemesis-interval 0.5";
    for options in [" --no-messages", ""] {
        swelkie(
            project.path(),
            &Vec::from_iter(format!("{test}{options}").split_whitespace()),
        );
        assert!(run(project.path(), "replay", 0).contains("Identical: "));
    }

    // A finished run whose journal lacks its last message differs at its very end.
    let path = project.path().join("store/latest/messages.jsonl");
    let journal = fs::read_to_string(&path).unwrap();
    let (shortened, _) = journal.trim_end().rsplit_once('\n').unwrap();
    fs::write(&path, format!("{shortened}\n")).unwrap();
    assert!(run(project.path(), "replay", 1).contains("DIFFERENT"));

    run(
        project.path(),
        "test -w echo --builtin echo --sim --time-limit 1 --keep none",
        0,
    );
    assert!(run(project.path(), "replay", 2).contains("Not compared"));
}

#[test]
fn live_node_is_fed_and_its_first_different_output_is_reported() {
    let project = tempfile::tempdir().unwrap();
    write_node(project.path(), "echo saved > file");
    // No operation has to wait for a free client, so a slow node receives all of them.
    run(
        project.path(),
        &format!("{RUN} --node-count 1 --concurrency 20"),
        0,
    );
    let before = snapshot(&project.path().join("store"));

    let same = run(project.path(), "replay --node n0", 0);
    assert!(same.contains("timers and randomness will differ"), "{same}");
    assert!(same.contains("the output is the same"), "{same}");
    assert_eq!(snapshot(&project.path().join("store")), before);

    write_node(project.path(), r#"echo='"wrong"'"#);
    let changed = run(project.path(), "replay --node n0", 0);
    assert!(
        changed.contains("differs from the run after 2 messages"),
        "{changed}"
    );

    assert!(run(project.path(), "replay", 254).contains("--node"));
    assert!(run(project.path(), "replay --node n0 --gdb", 254).contains("--sim"));
}
