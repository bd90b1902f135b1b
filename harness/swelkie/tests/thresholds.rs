//! `swelkie lab threshold` as a user meets it.

use std::path::Path;
use std::process::Output;

use crate::common::{swelkie, text};

fn threshold(directory: &Path, arguments: &[&str]) -> Output {
    swelkie(directory, &[&["lab", "threshold"], arguments].concat())
}

const SAMPLE: [&str; 8] = [
    "--builtin",
    "sample",
    "--vary",
    "fanout",
    "--target",
    "0.9",
    "--n",
    "5,10",
];

#[test]
fn the_smallest_fan_out_is_printed_beside_theory_and_the_same_command_knows_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let first = threshold(directory.path(), &SAMPLE);
    let (out, err) = (text(&first.stdout), text(&first.stderr));
    assert_eq!(first.status.code(), Some(0), "{out}{err}");
    let row = |nodes: &str| -> Vec<String> {
        let row = out
            .lines()
            .find(|line| line.split_whitespace().next() == Some(nodes));
        let row = row.unwrap_or_else(|| panic!("no row of {nodes} nodes: {out}"));
        row.split_whitespace().map(str::to_owned).collect()
    };
    for (nodes, fanout, share) in [("5", "3", "75.0%"), ("10", "4", "44.4%")] {
        let row = row(nodes);
        assert_eq!(row[..4], [nodes, "0.9", fanout, share], "{out}");
        assert!(row[4..].contains(&fanout.to_owned()), "in theory: {out}");
    }
    let kept = directory.path().join("store/lab/threshold-sample-fanout");
    let notebook = std::fs::read(kept.join("thresholds.jsonl")).expect("a notebook");
    assert!(kept.join("thresholds.csv").exists());
    let again = threshold(directory.path(), &SAMPLE);
    assert_eq!(text(&again.stdout), out);
    let after = std::fs::read(kept.join("thresholds.jsonl")).expect("a notebook");
    assert_eq!(after, notebook, "nothing was played again");
}

#[test]
fn too_few_trials_print_a_range_and_more_of_them_a_value() {
    let directory = tempfile::tempdir().expect("a directory");
    let with = |trials: &str| {
        let flags = "--builtin sample --vary fanout --target 0.99 --n 10 --trials";
        let flags: Vec<&str> = flags.split(' ').chain([trials]).collect();
        let output = threshold(directory.path(), &flags);
        assert_eq!(output.status.code(), Some(0));
        text(&output.stdout)
    };
    let range = with("1300");
    assert!(range.contains('…'), "{range}");
    assert!(!with("60000").contains('…'));
}

#[test]
fn mistakes_are_answered_before_anything_is_played() {
    let directory = tempfile::tempdir().expect("a directory");
    let sample = |vary: &str, more: &[&str]| {
        let flags = [&["--builtin", "sample", "--vary", vary], more].concat();
        threshold(directory.path(), &flags)
    };
    for (output, expected) in [
        (sample("fanot", &[]), "did you mean `fanout`?"),
        (
            sample("among", &[]),
            "there is no count or share of `sample` `among` (known: fanout, share)",
        ),
        (
            sample("fanout", &["--target", "1"]),
            "invalid value `1` for `target`\n |\n = note: expected a probability",
        ),
        (
            sample("fanout", &["--n", "5,x"]),
            "invalid value `x` for `nodes`\n |\n = note: expected an integer",
        ),
        (sample("fanout", &["--n", "1"]), "needs at least 2 nodes"),
        (
            sample("fanout", &["--trials", "0"]),
            "0 trials cannot establish",
        ),
        (
            sample("fanout", &["--resolution", "0.1"]),
            "`resolution` applies only to fractions",
        ),
        (sample("share", &["--resolution", "2"]), "`resolution` is 2"),
        (sample("fanout", &["--topology", "blob"]), "topology"),
        (
            sample("fanout", &["--faults", "none.toml"]),
            "cannot read none.toml",
        ),
        (
            threshold(
                directory.path(),
                &["--builtin", "sample:fanout=3", "--vary", "fanout"],
            ),
            "sets `fanout`, which --vary seeks",
        ),
        (
            threshold(directory.path(), &["--builtin", "echo", "--vary", "fanout"]),
            "`echo` `fanout`",
        ),
    ] {
        let shown = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{shown}");
        assert!(shown.contains(expected), "{expected}\n{shown}");
    }
    assert!(!directory.path().join("store").exists());
}
