//! The messages and operations of a run, from which shrinking derives more explicit schedules.

use std::time::Duration;

use swelkie_faults::ScheduledOperation;
use swelkie_protocol::Time;
use swelkie_spec::{Keep, RunSpec};
use swelkie_store::archive::{Archive, Messages, Operations, Window};
use swelkie_store::{RunError, Watcher};

use super::setup::Setup;
use crate::runner::{Rules, Runner};
use crate::trial::run_unimpeded;

/// The maximum number of messages that are read from the journal.
const MAX_MESSAGES: usize = 200_000;

/// The records of a simulated run.
pub(super) struct Recording {
    /// The time at which operations started.
    zero: Time,
    pub messages: Messages,
    operations: Operations,
}

impl Recording {
    /// Executes `setup` and reads its records.
    pub(super) fn of(
        setup: &Setup,
        rules: Rules,
        runner: &dyn Runner,
        watcher: &mut dyn Watcher,
    ) -> Result<Recording, RunError> {
        let store = runner.scratch(&setup.spec)?;
        // Run without the user's checker, which could replace the files, and whose verdict is not
        // needed. If there was a checker, do not end early, so that the run is as long as the one
        // that the checker examined.
        let trial = setup.trial_spec();
        let rules = Rules {
            ends_at_violation: rules.ends_at_violation && trial.checker.is_none(),
            ..rules
        };
        let spec = RunSpec {
            checker: None,
            run_to_end: Some(trial.run_to_end()),
            store: Some(store.path().to_owned()),
            keep: Some(Keep::All),
            no_report: Some(true),
            no_messages: None,
            ..trial
        };
        let report = run_unimpeded(&spec, rules, runner, watcher)?;

        // If the nodes did not start, use `Time::MAX`, so that `schedule_time` finds no time at
        // which anything could be scheduled.
        let zero = report.milestones.zero.unwrap_or(Time::MAX);
        let directory = report.run.directory.clone();
        let archive = Archive::new(directory.unwrap_or_else(|| store.path().to_owned()), report);
        Ok(Recording {
            zero,
            messages: archive.messages(&Window::first(MAX_MESSAGES))?,
            operations: archive.operations()?,
        })
    }

    /// Converts the nanoseconds since the start of the run to a time in its schedule. Returns
    /// `None` for a time before operations started.
    pub(super) fn schedule_time(&self, nanos: u64) -> Option<Duration> {
        nanos
            .checked_sub(self.zero.nanos())
            .map(Duration::from_nanos)
    }

    /// Returns the operations before the final heal, as a schedule for `nodes` would list them.
    pub(super) fn main_operations(&self, nodes: &[String]) -> Vec<ScheduledOperation> {
        let mut listed = Vec::new();
        for operation in &self.operations.all {
            let is_main = !operation.recovery && !operation.progress;
            if is_main
                && let Some(at) = self.schedule_time(operation.invoked)
                && let Some(node) = nodes.iter().position(|node| *node == operation.node)
            {
                let input = operation.input.as_str();
                listed.push(ScheduledOperation {
                    at,
                    node,
                    f: operation.f.clone(),
                    value: (input != "null").then(|| input.to_owned()),
                });
            }
        }
        listed
    }
}
