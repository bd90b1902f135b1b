//! Checks that the shipped experiments reproduce the results they cite.
//!
//! Only the cheapest cells run here, with fewer trials. `swelkie lab run all` runs all of them.

use std::sync::atomic::AtomicBool;

use swelkie_lab::cell::Cell;
use swelkie_lab::estimate::Agreement;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shipped;
use swelkie_lab::runner::{self, Control};

fn experiment(name: &str) -> Experiment {
    shipped::find(name).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs the cells that match `filter` and asserts that they agree with their expected values.
/// `cells` is the number of matching cells that must have expected values.
fn assert_agrees(name: &str, trials: u64, filter: impl Fn(&Cell) -> bool, cells: usize) {
    let experiment = experiment(name);
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let mut checked = 0;
    for cell in experiment.cells.iter().filter(|cell| filter(cell)) {
        let result = runner::run_cell(cell, experiment.seed, trials, control);
        let result = result
            .expect("the cell is valid")
            .expect("the run was not canceled");
        for comparison in result.comparisons() {
            assert!(
                matches!(comparison.agreement, Agreement::Agrees(_)),
                "{name}, {}, seed {:?}: {comparison:?}",
                cell.key(),
                experiment.seed
            );
        }
        checked += usize::from(!cell.expect.is_empty());
    }
    assert_eq!(checked, cells, "cells of {name}");
}

#[test]
fn fanout_thresholds_match_table() {
    let experiment = experiment("threshold");
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let cheap = experiment.searches.iter().filter(|search| {
        let (nodes, target) = (search.cell.nodes, search.target);
        search.parameter == "fanout" && (nodes == 5 || (nodes == 10 && target == 0.99))
    });
    let mut checked = 0;
    for search in cheap {
        let threshold = search.run(experiment.seed, control);
        let threshold = threshold
            .expect("the search is valid")
            .expect("the run was not canceled");
        let agrees = matches!(threshold.check(), Some(Agreement::Agrees(_)));
        assert!(agrees, "{threshold:?}");
        checked += 1;
    }
    assert_eq!(checked, 3);
}

#[test]
fn loss_acts_like_reduced_fanout() {
    assert_agrees(
        "loss",
        2_000,
        |cell| cell.nodes == 25 && cell.loss < 0.01,
        1,
    );
}

#[test]
fn push_pull_rounds_match_markov_chain() {
    let filter = |cell: &Cell| cell.nodes == 100 && cell.strategy.contains("push-pull");
    assert_agrees("rounds", 1_000, filter, 1);
}

#[test]
fn rumor_mongering_matches_demers() {
    let cheap = [
        "rumor:direction=push,interest=feedback,loss=counter,k=3",
        "rumor:direction=push,interest=blind,loss=coin,k=2",
    ];
    assert_agrees(
        "demers",
        200,
        |cell| cheap.contains(&cell.strategy.as_str()),
        2,
    );
}

#[test]
fn sampling_fails_on_sparse_graphs() {
    let filter = |cell: &Cell| {
        let tree = !cell.topology.to_string().contains("grid");
        let share = if tree { "share=0.9," } else { "share=0.63," };
        cell.nodes == 25 && cell.strategy.contains(share)
    };
    assert_agrees("sparse", 20_000, filter, 3);
}

#[test]
fn probabilistic_flooding_covers_most_of_grid() {
    let filter = |cell: &Cell| cell.strategy.starts_with("gossip:share=0.7,");
    assert_agrees("coin", 1_000, filter, 1);
}

#[test]
fn static_views_correlate_broadcast_outcomes() {
    let filter = |cell: &Cell| cell.broadcasts == 20 && !cell.expect.is_empty();
    assert_agrees("neighborhoods", 200, filter, 2);
}

#[test]
fn immune_nodes_act_like_failed_links() {
    let filter = |cell: &Cell| cell.immune > 0.0 && !cell.expect.is_empty();
    assert_agrees("hubs", 200, filter, 1);
}

#[test]
fn static_views_cost_three_messages_per_node() {
    let filter = |cell: &Cell| cell.nodes <= 100 && cell.broadcasts == 1 && !cell.expect.is_empty();
    assert_agrees("neighborhoods", 1_000, filter, 2);
}

#[test]
#[ignore = "takes minutes in a debug build; use `swelkie lab run mean` instead"]
fn required_fanout_is_ln_n_plus_c() {
    assert_agrees("mean", 5_000, |_| true, 5);
}
