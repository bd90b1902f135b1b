//! Command-line tests of `swelkie lab threshold`.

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
fn prints_and_caches_minimum_fanout() {
    let directory = tempfile::tempdir().unwrap();
    let first = threshold(directory.path(), &SAMPLE);
    let out = text(&first.stdout);
    let err = text(&first.stderr);
    assert_eq!(first.status.code(), Some(0), "{out}{err}");
    insta::assert_snapshot!(out);
    let results_dir = directory.path().join("store/lab/threshold-sample-fanout");
    let saved = std::fs::read(results_dir.join("thresholds.jsonl")).expect("saved results");
    assert!(results_dir.join("thresholds.csv").exists());
    let second = threshold(directory.path(), &SAMPLE);
    assert_eq!(text(&second.stdout), out);
    let after = std::fs::read(results_dir.join("thresholds.jsonl")).expect("saved results");
    assert_eq!(after, saved, "no trial should be rerun");
}

#[test]
fn too_few_trials_give_a_range() {
    let directory = tempfile::tempdir().unwrap();
    let with_trials = |trials: &str| {
        let flags = "--builtin sample --vary fanout --target 0.99 --n 10 --trials";
        let flags: Vec<&str> = flags.split(' ').chain([trials]).collect();
        let output = threshold(directory.path(), &flags);
        assert_eq!(output.status.code(), Some(0));
        text(&output.stdout)
    };
    let range = with_trials("1300");
    assert!(range.contains('…'), "{range}");
    assert!(!with_trials("60000").contains('…'));
}

#[test]
fn rejects_invalid_arguments_before_running() {
    let directory = tempfile::tempdir().unwrap();
    let sample = |vary: &str, extra: &[&str]| {
        let flags = [&["--builtin", "sample", "--vary", vary], extra].concat();
        threshold(directory.path(), &flags)
    };
    let outputs = [
        sample("fanot", &[]),
        sample("among", &[]),
        sample("fanout", &["--target", "1"]),
        sample("fanout", &["--n", "5,x"]),
        sample("fanout", &["--n", "1"]),
        sample("fanout", &["--trials", "0"]),
        sample("fanout", &["--resolution", "0.1"]),
        sample("share", &["--resolution", "2"]),
        sample("fanout", &["--topology", "blob"]),
        sample("fanout", &["--faults", "none.toml"]),
        threshold(
            directory.path(),
            &["--builtin", "sample:fanout=3", "--vary", "fanout"],
        ),
        threshold(directory.path(), &["--builtin", "echo", "--vary", "fanout"]),
    ];
    let errors = outputs.map(|output| {
        assert_eq!(output.status.code(), Some(254), "{output:?}");
        text(&output.stderr)
    });
    insta::assert_snapshot!(errors.join("\n"));
    assert!(!directory.path().join("store").exists());
}
