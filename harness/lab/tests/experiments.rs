//! The ready-made experiments reproduce what they cite: of each its cheapest pieces, played
//! less often than usual. All of them: `swelkie lab run all`.

use std::sync::atomic::AtomicBool;

use swelkie_lab::cell::Cell;
use swelkie_lab::estimate::Agreement;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::shipped;
use swelkie_lab::runner::{self, Control};

fn experiment(name: &str) -> Experiment {
    shipped::find(name).unwrap_or_else(|error| panic!("{error}"))
}

/// Plays the cells that are chosen so often, and expects each of their targets to agree.
fn agrees(name: &str, trials: u64, chosen: impl Fn(&Cell) -> bool, cells: usize) {
    let experiment = experiment(name);
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let mut played = 0;
    for cell in experiment.cells.iter().filter(|cell| chosen(cell)) {
        let result = runner::play(cell, experiment.seed, trials, control);
        let result = result.expect("playable").expect("not stopped");
        for comparison in result.comparisons() {
            assert!(
                matches!(comparison.agreement, Agreement::Agrees(_)),
                "{name}, {}, seed {:?}: {comparison:?}",
                cell.key(),
                experiment.seed
            );
        }
        played += usize::from(!cell.expect.is_empty());
    }
    assert_eq!(played, cells, "cells of {name}");
}

#[test]
fn the_least_counts_that_reach_everybody_are_those_of_the_table() {
    let experiment = experiment("threshold");
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let cheap = experiment.searches.iter().filter(|search| {
        let (nodes, target) = (search.cell.nodes, search.target);
        search.seek == "fanout" && (nodes == 5 || (nodes == 10 && target == 0.99))
    });
    let mut asked = 0;
    for search in cheap {
        let threshold = search.run(experiment.seed, control);
        let threshold = threshold.expect("playable").expect("not stopped");
        let agrees = matches!(threshold.judge(), Some(Agreement::Agrees(_)));
        assert!(agrees, "{threshold:?}");
        asked += 1;
    }
    assert_eq!(asked, 3);
}

#[test]
fn a_lost_share_of_messages_counts_as_so_many_fewer() {
    agrees(
        "loss",
        2_000,
        |cell| cell.nodes == 25 && cell.loss < 0.01,
        1,
    );
}

#[test]
fn rounds_of_push_and_pull_together_are_those_of_the_markov_chain() {
    let chosen = |cell: &Cell| cell.nodes == 100 && cell.strategy.contains("push-pull");
    agrees("rounds", 1_000, chosen, 1);
}

#[test]
fn rumor_mongering_leaves_the_residues_of_1987() {
    let cheap = [
        "rumor:direction=push,interest=feedback,loss=counter,k=3",
        "rumor:direction=push,interest=blind,loss=coin,k=2",
    ];
    agrees(
        "demers",
        200,
        |cell| cheap.contains(&cell.strategy.as_str()),
        2,
    );
}

#[test]
fn sixty_three_percent_fail_on_a_small_grid_and_on_trees() {
    let chosen = |cell: &Cell| {
        let tree = !cell.topology.to_string().contains("grid");
        let share = if tree { "share=0.9," } else { "share=0.63," };
        cell.nodes == 25 && cell.strategy.contains(share)
    };
    agrees("sparse", 20_000, chosen, 3);
}

#[test]
fn a_coin_for_each_node_reaches_almost_everybody_on_a_grid() {
    let chosen = |cell: &Cell| cell.strategy.starts_with("gossip:share=0.7,");
    agrees("coin", 1_000, chosen, 1);
}

#[test]
fn neighbourhoods_that_stay_are_good_for_all_messages_or_for_none() {
    let chosen = |cell: &Cell| cell.broadcasts == 20 && !cell.expect.is_empty();
    agrees("neighbourhoods", 200, chosen, 2);
}

#[test]
fn a_share_of_immune_nodes_stops_as_many_rumors_as_a_share_of_links_that_fail() {
    let chosen = |cell: &Cell| cell.immune > 0.0 && !cell.expect.is_empty();
    agrees("hubs", 200, chosen, 1);
}

#[test]
fn random_neighbourhoods_drawn_once_reach_everybody_for_three_messages_a_node() {
    let chosen = |cell: &Cell| cell.nodes <= 100 && cell.broadcasts == 1 && !cell.expect.is_empty();
    agrees("neighbourhoods", 1_000, chosen, 2);
}

#[test]
#[ignore = "takes minutes in a debug build: `swelkie lab run mean` does the same"]
fn the_count_that_is_needed_is_ln_n_plus_c() {
    agrees("mean", 5_000, |_| true, 5);
}
