//! Checks that the shipped experiments reproduce the results they cite.
//!
//! Only the cheapest cells run here, with fewer trials. `swelkie lab run all` runs all of them.
//!
//! By default, there are only enough trials to detect a clear disagreement. If
//! `SWELKIE_FULL_TESTS` is set, there are enough to confirm each expected value.

use std::sync::atomic::AtomicBool;

use swelkie_lab::cell::Cell;
use swelkie_lab::estimate::Agreement;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::{shipped, table};
use swelkie_lab::runner::{self, Control};
use swelkie_testing::test_size;

/// The factor by which the number of trials is reduced by default.
const QUICK_DIVISOR: u64 = 10;

static NEVER_STOP: AtomicBool = AtomicBool::new(false);

fn is_full_size() -> bool {
    test_size(false, true)
}

fn control() -> Control<'static> {
    Control {
        jobs: 2,
        stop: &NEVER_STOP,
        progress: &|_| {},
    }
}

fn experiment(name: &str) -> Experiment {
    shipped::find(name).unwrap_or_else(|error| panic!("{error}"))
}

/// Runs the cells that match `filter` and asserts that they agree with their expected values.
/// `cells` is the number of matching cells that must have expected values.
fn assert_agrees(name: &str, full_trials: u64, filter: impl Fn(&Cell) -> bool, cells: usize) {
    let experiment = experiment(name);
    let trials = if is_full_size() {
        full_trials
    } else {
        full_trials / QUICK_DIVISOR
    };

    let mut checked = 0;
    for cell in experiment.cells.iter().filter(|cell| filter(cell)) {
        let result = runner::run_cell(cell, experiment.seed, trials, control())
            .expect("the cell is valid")
            .expect("the run was not canceled");
        for comparison in result.comparisons() {
            let is_acceptable = match comparison.agreement {
                Agreement::Agrees(_) => true,
                Agreement::Inconclusive(_) => !is_full_size() && comparison.estimate.is_some(),
                Agreement::Disagrees(_) => false,
            };
            assert!(
                is_acceptable,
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
    let nodes_and_targets: &[(u32, f64)] = if is_full_size() {
        &[(5, 0.99), (5, 0.999), (10, 0.99)]
    } else {
        &[(5, 0.99)]
    };

    for &(nodes, target) in nodes_and_targets {
        let search = experiment
            .searches
            .iter()
            .find(|search| {
                search.parameter == "fanout"
                    && search.cell.nodes == nodes
                    && search.target == target
            })
            .expect("the experiment has this search");
        let threshold = search
            .run(experiment.seed, control(), &|_| {})
            .expect("the search is valid")
            .finished()
            .expect("the run was not canceled");
        let agrees = matches!(threshold.check(), Some(Agreement::Agrees(_)));
        assert!(agrees, "{threshold:?}");
    }
}

#[test]
fn loss_acts_like_reduced_fanout() {
    let filter = |cell: &Cell| cell.nodes == 25 && !cell.full && !cell.expect.is_empty();
    assert_agrees("loss", 2_000, filter, 7);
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
        let tree = cell.topology.to_string().contains("tree");
        let setting = if tree { "probability=90%" } else { "=63%" };
        cell.nodes == 25 && cell.strategy.contains(setting)
    };
    assert_agrees("sparse", 20_000, filter, 5);
}

#[test]
fn one_message_per_node_covers_63_percent() {
    assert_agrees("coverage", 2_000, |cell| cell.nodes <= 1000, 3);
}

#[test]
fn probabilistic_flooding_covers_most_of_grid() {
    let filter = |cell: &Cell| cell.strategy.starts_with("gossip:probability=70%,");
    assert_agrees("coin", 1_000, filter, 1);
}

#[test]
fn static_views_correlate_broadcast_outcomes() {
    let filter = |cell: &Cell| cell.broadcasts == 20 && !cell.expect.is_empty();
    assert_agrees("neighborhoods", 200, filter, 3);
}

#[test]
fn immune_nodes_act_like_failed_links() {
    let filter = |cell: &Cell| cell.immune > 0.0 && !cell.expect.is_empty();
    assert_agrees("hubs", 200, filter, 1);
}

#[test]
fn uplink_delays_the_center_of_a_star() {
    assert_agrees("uplink", 100, |cell| cell.broadcasts == 1, 1);
}

#[test]
fn static_views_cost_three_messages_per_node() {
    let filter = |cell: &Cell| cell.nodes <= 100 && cell.strategy == "views";
    assert_agrees("neighborhoods", 1_000, filter, 2);
}

#[test]
#[ignore = "takes minutes in a debug build; use `swelkie lab run mean` instead"]
fn nightly_required_fanout_is_ln_n_plus_c() {
    assert_agrees("mean", 5_000, |cell| !cell.expect.is_empty(), 5);
}

#[test]
#[ignore = "slow"]
fn every_experiment_has_one_table_at_100_columns() {
    for (name, _) in shipped::list() {
        let mut experiment = experiment(name);
        experiment.prepare(false);
        assert!(
            experiment.cells.len() <= 24,
            "{name} is too long for a screen"
        );

        // The smallest cells are enough to give each label and each metric its column.
        let cells = experiment.cells.iter();
        let results: Vec<_> = cells
            .filter(|cell| cell.nodes <= 1024)
            .map(|cell| {
                runner::run_cell(cell, experiment.seed, 1, control())
                    .unwrap()
                    .unwrap()
            })
            .collect();

        let metrics = experiment.shown_metrics(&results);
        let text = table::brief(&results, &metrics).render(Some(100));
        assert!(!text.contains("\n\n"), "{}:\n{text}", experiment.name);
    }
}
