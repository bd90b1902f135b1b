//! Records threads and tasks that die with an uncaught error while their process keeps running.

use std::time::Duration;

use swelkie_protocol::Time;

use super::Fleet;
use crate::context::Context;
use crate::violations::{LoggedPanic, ViolationKind};

/// The first death of a thread of one node.
pub(super) struct DeadThread {
    incarnation: u32,
    time: Time,
    report: LoggedPanic,
}

impl Fleet {
    /// Records the `report` that a thread has died, unless the process is shutting down or has a
    /// reason to exit.
    pub(crate) fn on_thread_death(
        &mut self,
        now: Time,
        node: usize,
        incarnation: u32,
        report: &LoggedPanic,
    ) {
        let may_exit = self.may_exit(now, node);
        let is_running = self.incarnation(node) == incarnation && self.is_alive(node);
        let state = &mut self.nodes[node];

        match &mut state.dead_thread {
            Some(dead) if dead.incarnation == incarnation => dead.report.clone_from(report),
            None if is_running && !may_exit => {
                state.dead_thread = Some(DeadThread {
                    incarnation,
                    time: now,
                    report: report.clone(),
                });
            }
            _ => {}
        }
    }

    /// Forgets a thread that died shortly before its process exited at `now`. That death is part of
    /// the exit, and not a separate violation.
    pub(super) fn forget_dying_thread(&mut self, now: Time, node: usize) {
        /// The time that a runtime may take to exit after its main thread has died.
        const EXIT_PERIOD: Duration = Duration::from_secs(1);

        let incarnation = self.incarnation(node);
        self.nodes[node]
            .dead_thread
            .take_if(|dead| dead.incarnation == incarnation && now <= dead.time + EXIT_PERIOD);
    }

    /// Forgets the death of a thread at or after `since`.
    pub(super) fn forget_dead_thread_since(&mut self, since: Time, node: usize) {
        self.nodes[node]
            .dead_thread
            .take_if(|dead| dead.time >= since);
    }

    /// Records the dead threads as violations, unless their process went on to crash. Call this at
    /// the end of the run, when that is known.
    pub(crate) fn report_dead_threads(&self, cx: &mut Context) {
        for (node, state) in self.nodes.iter().enumerate() {
            let Some(dead) = &state.dead_thread else {
                continue;
            };
            if self.process(node).has_failed() && self.incarnation(node) == dead.incarnation {
                continue;
            }

            let name = cx.directory.node_name(node);
            cx.violations.record(ViolationKind::DeadThread, node, dead.time, || {
                format!("{name} kept running after a panic or an uncaught exception in a thread or task")
            });
            cx.violations.attach_thread_report(node, &dead.report);
        }
    }
}
