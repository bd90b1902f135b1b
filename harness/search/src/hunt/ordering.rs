//! Decides whether a failure needs messages to overtake each other.
//!
//! Ordering the links changes the times of messages, and any such change can make a rare failure
//! disappear. If latencies are random, a single run that passes with `--fifo` therefore shows
//! nothing, and other seeds have to confirm the difference.

use swelkie_faults::{self as faults, Action};
use swelkie_network::{Latency, LinkFault, Sampler};
use swelkie_protocol::Seed;
use swelkie_spec::RunSpec;
use swelkie_store::report::Report;
use swelkie_store::{ExitStatus, RunError, Watcher};

use super::failure::Failure;
use crate::runner::{Rules, Runner};
use crate::shrink::{FailingRun, Setup};
use crate::trial::run_trial;

/// The largest number of other seeds that are tried.
const MAX_SEEDS: u64 = 12;
/// The number of other seeds that must fail without `--fifo`, while none fails with it.
const CONFIRMATIONS: usize = 3;

/// Repetitions of a failing run, with and without ordered links.
pub(super) struct OrderExperiment<'a> {
    pub failure: &'a Failure,
    /// The minimized run.
    pub failing: &'a FailingRun,
    /// The run from which `failing` was derived.
    pub original: &'a FailingRun,
    pub rules: Rules,
    pub runner: &'a dyn Runner,
    pub watcher: &'a mut dyn Watcher,
}

impl OrderExperiment<'_> {
    /// Returns `true` if the repetitions show that the failure needs reordered messages.
    pub(super) fn needs_reordering(mut self) -> Result<bool, RunError> {
        let setup = &self.failing.setup;
        let plan = &setup.faults.plan;

        // Skip the experiment for a live run, which may pass by chance, and for a run whose links
        // are already ordered. Also skip it for a run with duplicates, because `--fifo` would
        // remove those as well.
        let is_comparable =
            setup.spec.sim() && plan.network.fifo != Some(true) && !plan.has_duplication();
        let seed = setup.spec.seed();
        if !is_comparable || !self.passes_in_order(seed)? {
            return Ok(false);
        }
        if has_random_latency(plan) && !self.is_confirmed_by_other_seeds(seed)? {
            return Ok(false);
        }

        // Check the original run too. Shrinking prefers to delay a single message, which the next
        // message then overtakes. The minimized run can therefore need reordering although the bug
        // does not.
        Ok(!self.original_fails_in_order()?)
    }

    fn original_fails_in_order(&mut self) -> Result<bool, RunError> {
        let mut ordered = self.original.setup.clone();
        ordered.faults.plan.network.fifo = Some(true);
        let report = self.run(&ordered, ordered.spec.seed())?;
        Ok(report.is_some_and(|report| self.failure.occurs_in(&report)))
    }

    fn is_confirmed_by_other_seeds(&mut self, first: Seed) -> Result<bool, RunError> {
        let mut tried = Vec::new();
        let mut failures = 0;
        for offset in 1..=MAX_SEEDS {
            let seed = Seed(first.0.wrapping_add(offset));
            let Some(report) = self.run(&self.failing.setup, seed)? else {
                return Ok(false);
            };
            tried.push(seed);
            failures += usize::from(self.failure.occurs_in(&report));

            // Repeat all tried seeds with ordered links, and not only those that failed. Ordered
            // links would otherwise get fewer chances to fail.
            if failures == CONFIRMATIONS {
                for seed in tried {
                    if !self.passes_in_order(seed)? {
                        return Ok(false);
                    }
                }
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns `true` if the run with `seed` and ordered links shows that the failure is gone.
    fn passes_in_order(&mut self, seed: Seed) -> Result<bool, RunError> {
        let mut ordered = self.failing.setup.clone();
        ordered.faults.plan.network.fifo = Some(true);
        let report = self.run(&ordered, seed)?;
        Ok(report.is_some_and(|report| self.failure.is_ruled_out_by(&report)))
    }

    /// Returns the report of a repetition, or `None` if it was interrupted, the harness failed
    /// during it, or its options are invalid.
    fn run(&mut self, setup: &Setup, seed: Seed) -> Result<Option<Report>, RunError> {
        let spec = RunSpec {
            seed: Some(seed),
            ..setup.trial_spec()
        };
        let report = match run_trial(&spec, self.rules, self.runner, self.watcher) {
            Ok(report) => report,
            Err(RunError::Usage(_)) => return Ok(None),
            Err(error) => return Err(error),
        };
        let has_ended = matches!(
            report.exit_status,
            ExitStatus::Success | ExitStatus::Failure | ExitStatus::Inconclusive
        );
        Ok(has_ended.then_some(report))
    }
}

/// Returns `true` if the time that any message takes depends on the seed.
fn has_random_latency(plan: &faults::Plan) -> bool {
    let network = &plan.network;
    let mut defaults = network.latency.iter().chain(&network.client_latency);
    let mut permanent = network.permanent.iter();
    let mut scheduled = plan.schedule.faults.iter();

    defaults.any(is_random)
        || permanent.any(|condition| delays_randomly(&condition.fault))
        || scheduled.any(|fault| match &fault.action {
            Action::Link { fault, .. } => delays_randomly(fault),
            Action::Process { .. } | Action::Operator { .. } => false,
        })
}

fn delays_randomly(fault: &LinkFault) -> bool {
    match fault {
        LinkFault::Delay(latency) | LinkFault::Latency(latency) => is_random(latency),
        LinkFault::Reorder { probability, delay } => *probability < 1.0 || is_random(delay),
        LinkFault::Partition
        | LinkFault::Hold
        | LinkFault::Loss(_)
        | LinkFault::Duplicate(_)
        | LinkFault::Bandwidth(_)
        | LinkFault::Reset => false,
    }
}

fn is_random(latency: &Latency) -> bool {
    !matches!(latency.sampler(), Sampler::Constant(_))
}

#[cfg(test)]
mod tests {
    use swelkie_spec::InputFile;

    use super::*;
    use crate::testing::Planner;

    #[test]
    fn latency_of_single_links_and_faults_can_be_random() {
        for (fault, expected) in [
            ("kind = 'latency', latency = '9ms'", false),
            ("kind = 'latency', latency = '9ms exponential'", true),
            ("kind = 'slow', delay = '9ms exponential'", true),
            ("kind = 'reorder', probability = '9%', delay = '9ms'", true),
        ] {
            let schedule = format!("fault = [{{ {fault}, from = 'n0', to = 'n1' }}]");
            let spec = RunSpec {
                workload: Some("echo".to_owned()),
                builtin: Some("echo".to_owned()),
                node_count: Some(2),
                faults: Some(InputFile::from_text("faults.toml", schedule).into()),
                ..RunSpec::default()
            };
            let setup = Setup::plan(&spec, &Planner).unwrap();
            assert_eq!(has_random_latency(&setup.faults.plan), expected, "{fault}");
        }
    }
}
