//! Records threads and tasks that die with an uncaught error while their process keeps running.

use std::time::Duration;

use swelkie_protocol::Time;

use super::state::Stdin;
use super::{DeliveredMessage, Fleet};
use crate::context::Context;
use crate::violations::{LoggedPanic, ViolationKind};

/// The time that a runtime may take to exit after its main thread has died.
const EXIT_PERIOD: Duration = Duration::from_secs(1);

/// The first panic or uncaught exception that one incarnation logged for a thread or a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ThreadDeath {
    /// The time at which the runtime's report was first recognized.
    pub time: Time,
    /// The runtime's report.
    pub report: LoggedPanic,
    /// The last message that had been delivered to the incarnation by then, if it had got any.
    pub last_message: Option<DeliveredMessage>,
    /// `true` if the engine had already closed the incarnation's stdin, because `init` had timed out.
    pub is_after_eof: bool,
}

/// The first death of a thread of one node that may count as a violation.
pub(super) struct DeadThread {
    incarnation: u32,
    death: ThreadDeath,
}

impl Fleet {
    /// Records the `report` that a thread has died. A runtime writes its report in pieces, so this
    /// is called again whenever the report grows.
    ///
    /// The death is no violation if the process is shutting down or has a reason to exit.
    pub(crate) fn on_thread_death(
        &mut self,
        now: Time,
        node: usize,
        incarnation: u32,
        report: &LoggedPanic,
    ) {
        if self.incarnation(node) != incarnation {
            return;
        }
        let is_unexpected = self.is_alive(node) && !self.may_exit(now, node);

        let process = self.process_mut(node);
        let death = process.thread_death.get_or_insert_with(|| ThreadDeath {
            time: now,
            report: report.clone(),
            last_message: process.last_message.clone(),
            is_after_eof: process.stdin != Stdin::Open,
        });
        death.report.clone_from(report);
        let death = death.clone();

        let state = &mut self.nodes[node];
        match &mut state.dead_thread {
            Some(dead) if dead.incarnation == incarnation => dead.death = death,
            None if is_unexpected => state.dead_thread = Some(DeadThread { incarnation, death }),
            _ => {}
        }
    }

    /// Forgets a thread that died shortly before its process exited at `now`. That death is part of
    /// the exit, and not a separate violation.
    pub(super) fn forget_dying_thread(&mut self, now: Time, node: usize) {
        let incarnation = self.incarnation(node);
        self.nodes[node].dead_thread.take_if(|dead| {
            dead.incarnation == incarnation && now <= dead.death.time + EXIT_PERIOD
        });
    }

    /// Forgets the death of a thread at or after `since`.
    pub(super) fn forget_dead_thread_since(&mut self, since: Time, node: usize) {
        self.nodes[node]
            .dead_thread
            .take_if(|dead| dead.death.time >= since);
    }

    /// Records the dead threads as violations, unless their process went on to crash. Call this at
    /// the end of the run, when that is known.
    pub(crate) fn report_dead_threads(&self, now: Time, cx: &mut Context) {
        for (node, state) in self.nodes.iter().enumerate() {
            let Some(dead) = &state.dead_thread else {
                continue;
            };
            if self.process(node).has_failed() && self.incarnation(node) == dead.incarnation {
                continue;
            }
            // If all nodes panic at startup, the first exit ends the run. The other nodes have not
            // kept running, but have only not finished exiting yet.
            if self.has_crash_ended_startup() && now <= dead.death.time + EXIT_PERIOD {
                continue;
            }

            let name = cx.directory.node_name(node);
            cx.violations.record(ViolationKind::DeadThread, node, dead.death.time, || {
                format!("{name} kept running after a panic or an uncaught exception in a thread or task")
            });
            cx.violations.attach_thread_death(node, &dead.death);
        }
    }
}
