//! Runs the Figure 8 recipe of the guide. The `guide` tests run the other recipes, which need no
//! program besides `swelkie`.

use std::fs;

use serde_json::Value;
use swelkie_testing::test_size;

use crate::common::buggy_raft::PROGRAM;
use crate::common::{command, text};

/// Returns the first code block of the recipe in `language`.
fn code_block(language: &str) -> &'static str {
    let page = include_str!("../../../guide/recipes.md");
    let (_, recipe) = page.split_once("\n## Figure 8").expect("missing recipe");
    let (_, rest) = recipe.split_once(&format!("```{language}\n")).unwrap();
    rest.split_once("```").unwrap().0
}

/// Runs the recipe's command with another variant and seed, and returns the results.
fn simulate(variant: &str, seed: u64) -> Value {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("figure8.toml"), code_block("toml")).unwrap();
    let (_, line) = code_block("bash").split_once("\nswelkie ").unwrap();
    let (options, _) = line.split_once("--seed").unwrap();
    let options = format!("{options} --seed {seed} --no-store --json -- {variant}");
    let arguments: Vec<&str> = (options.split_whitespace())
        .filter(|word| *word != "\\")
        .map(|word| {
            if word.ends_with("/buggy_raft") {
                PROGRAM.to_str().unwrap()
            } else {
                word
            }
        })
        .collect();
    let output = command(directory.path(), &arguments).output().unwrap();
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
}

/// Asserts that at most one of the first `seeds` seeds misses the bug.
fn assert_bug_is_exposed(seeds: u64) {
    let is_exposed = |seed: &u64| {
        let results = simulate("figure-8", *seed);
        let anomalies = results["anomalies"].as_array().expect("missing anomalies");
        (anomalies.iter()).any(|anomaly| anomaly["kind"] == "not-linearizable")
    };
    let missed: Vec<u64> = (1..=seeds).filter(|seed| !is_exposed(seed)).collect();
    assert!(missed.len() <= 1, "missed with seeds {missed:?}");
}

#[test]
#[ignore = "slow"]
fn figure_8_exposes_the_bug() {
    assert_bug_is_exposed(2);
}

#[test]
#[ignore = "nightly"]
fn nightly_figure_8_exposes_the_bug_with_more_seeds() {
    assert_bug_is_exposed(10);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn figure_8_passes_without_the_bug() {
    for seed in 1..=test_size(1, 10) {
        let results = simulate("log-reads", seed);
        assert_eq!(results["validity"], "valid", "seed {seed}");
    }
}
