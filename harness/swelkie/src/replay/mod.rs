//! Replays stored runs.
//!
//! A [`Replay`] executes a simulated run again from its stored specification, and [`compare`] finds
//! the first event that differs. A live run cannot be repeated. Instead, [`read_input`] recovers the
//! input of one of its nodes, and an [`OutputMatcher`] checks what the node does with that input.

mod changes;
mod comparison;
mod execution;
mod input;
mod output;

use std::path::PathBuf;

use swelkie_drivers::traced::DebuggedNode;
use swelkie_spec::Keep;
use swelkie_store::archive::Archive;
use swelkie_store::store::Scratch;
use swelkie_store::{RunError, Watcher};

use crate::harness::Harness;
use crate::plan::{Nodes, Plan};
use crate::stored::{stored_harness, stored_spec};

pub use changes::{ChangedInput, changed_inputs, changed_rules};
pub use comparison::{Comparison, Difference, compare, cutoff};
pub use execution::Execution;
pub use input::{Delivery, RecordedInput, SentOutput, read_input};
pub use output::{Message, OutputDifference, OutputMatcher};
pub use swelkie_drivers::traced::{DebugFrontend, DebugSettings};

/// A simulated run that is ready to be executed again. It writes only to a temporary directory.
pub struct Replay {
    plan: Plan,
    store: Scratch,
}

/// The records of a finished [`Replay`]. Dropping it deletes them.
pub struct Replayed {
    /// The new run.
    pub run: Archive,
    _store: Scratch,
}

impl Replay {
    /// Plans the replay of a `stored` run. This works from any directory, and restores the run's
    /// [environment](crate::stored::stored_harness).
    ///
    /// # Errors
    /// Returns an error if a program or input file of the run no longer exists, or if the temporary
    /// directory cannot be created.
    pub fn new(stored: &Archive, harness: &Harness) -> Result<Replay, RunError> {
        let store = swelkie_drivers::scratch::create()?;

        let mut spec = stored_spec(stored);
        spec.store = Some(store.path().to_owned());
        spec.keep = Some(Keep::All);
        spec.no_report = Some(true);
        // Always record messages, so that a node's messages can be shown even if the stored run did
        // not record them.
        spec.no_messages = None;

        let (harness, _) = stored_harness(&stored.report, harness);
        let mut plan = Plan::with_harness(&spec, &harness)?;
        plan.config.options.ends_at_violation = stored.report.run.ended_at_violation;
        if let Some(time) = &stored.report.run.virtual_time {
            plan.resolved.earlier_run_dir = Some(time.run_directory.clone());
        }
        Ok(Replay { plan, store })
    }

    /// Returns the directory from which the records can be read while the replay is in progress.
    #[must_use]
    pub fn directory(&self) -> PathBuf {
        self.store.path().join("latest")
    }

    /// Returns `false` if the nodes are built in and run inside this process.
    #[must_use]
    pub fn has_processes(&self) -> bool {
        matches!(self.plan.resolved.nodes, Nodes::Processes(_))
    }

    /// Passes the messages that `node` sends and the lines of its stderr to [`Watcher::line`].
    pub fn show_output(&mut self, node: &str) {
        let resolved = &mut self.plan.resolved;
        resolved.spec.log_net_send = Some(true);
        resolved.spec.log_stderr = Some(true);
        resolved.logged_node = Some(node.to_owned());
    }

    /// Lets gdb debug `node`. This has no effect unless the replay
    /// [has processes](Replay::has_processes).
    pub fn debug(&mut self, node: &str, settings: DebugSettings) {
        self.plan.resolved.debugged = Some(DebuggedNode {
            name: node.into(),
            settings,
        });
    }

    /// Executes the run.
    ///
    /// # Errors
    /// Returns an error if the harness itself fails.
    pub fn run(self, watcher: &mut dyn Watcher) -> Result<Replayed, RunError> {
        let directory = self.directory();
        let report = self.plan.run(watcher)?;
        Ok(Replayed {
            run: Archive::new(directory, report),
            _store: self.store,
        })
    }
}
