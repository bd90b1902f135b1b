//! Tests that simulate many runs: hunts, shrinking, comparisons and the lab.

mod compare;
mod custom_nodes;
mod interrupts;
mod invariants;
mod lab;
mod merge;
mod minimized;
mod networks;
mod profile;
mod random_options;
mod regressions;
mod repairs;
mod shrink;
mod strategies;
mod swarm;
mod thresholds;
mod vary;
mod views;
