//! Decides whether a failure needs messages to overtake each other.
//!
//! Ordering the links changes the times of messages, and any such change can make a rare failure
//! disappear. If latencies are random, a single run that passes with `--fifo` therefore shows
//! nothing, and other seeds have to confirm the difference.

use swelkie_network::Sampler;
use swelkie_protocol::Seed;
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use super::failure::Failure;
use crate::harness::Harness;
use crate::run::Watcher;
use crate::search::shrink::{FailingRun, Setup};
use crate::search::trial::run_trial;

/// The largest number of other seeds that are tried.
const MAX_SEEDS: u64 = 12;
/// The number of other seeds that must fail without `--fifo`, while none fails with it.
const CONFIRMATIONS: usize = 3;

/// Repetitions of a failing run, with and without ordered links.
pub(super) struct OrderExperiment<'a> {
    pub failure: &'a Failure,
    pub failing: &'a FailingRun,
    pub harness: &'a Harness,
    pub watcher: &'a mut dyn Watcher,
}

impl OrderExperiment<'_> {
    /// Returns `true` if the repetitions show that the failure needs reordered messages.
    pub(super) fn needs_reordering(mut self) -> bool {
        let setup = &self.failing.setup;
        let plan = &setup.faults.plan;

        // A live run may pass by chance, and `--fifo` would also remove any duplicates.
        let is_comparable =
            setup.spec.sim() && plan.network.fifo != Some(true) && !plan.has_duplication();
        let seed = setup.spec.seed();
        if !is_comparable || !self.passes_in_order(seed) {
            return false;
        }
        !has_random_latency(setup) || self.is_confirmed_by_other_seeds(seed)
    }

    fn is_confirmed_by_other_seeds(&mut self, first: Seed) -> bool {
        let mut tried = Vec::new();
        let mut failures = 0;
        for offset in 1..=MAX_SEEDS {
            let seed = Seed(first.0.wrapping_add(offset));
            let Some(report) = self.run(&self.failing.setup, seed) else {
                return false;
            };
            tried.push(seed);
            failures += usize::from(self.failure.occurs_in(&report));

            // Repeating only the seeds that failed would favor `--fifo`.
            if failures == CONFIRMATIONS {
                return tried.into_iter().all(|seed| self.passes_in_order(seed));
            }
        }
        false
    }

    /// Returns `true` if the run with `seed` and ordered links ends without the failure.
    fn passes_in_order(&mut self, seed: Seed) -> bool {
        let mut ordered = self.failing.setup.clone();
        ordered.faults.plan.network.fifo = Some(true);
        let report = self.run(&ordered, seed);
        report.is_some_and(|report| !self.failure.occurs_in(&report))
    }

    /// Returns the report of a repetition, or `None` if it was interrupted or could not be run.
    fn run(&mut self, setup: &Setup, seed: Seed) -> Option<Report> {
        let spec = RunSpec {
            seed: Some(seed),
            ..setup.trial_spec()
        };
        let report = run_trial(spec, self.harness, self.watcher).ok()?;
        let has_ended = matches!(
            report.exit_status,
            ExitStatus::Success | ExitStatus::Failure | ExitStatus::Inconclusive
        );
        has_ended.then_some(report)
    }
}

fn has_random_latency(setup: &Setup) -> bool {
    let network = &setup.faults.plan.network;
    let mut latencies = network.latency.iter().chain(&network.client_latency);
    latencies.any(|latency| !matches!(latency.sampler(), Sampler::Constant(_)))
}
