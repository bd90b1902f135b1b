//! Shutdown, which gives nodes and their profilers the time to write their files.
//!
//! ```text
//!   close stdin ─► wait ─► SIGTERM ─► wait ─► SIGKILL
//! ```
//!
//! Each wait ends as soon as all nodes have exited. It lasts for the shutdown timeout, and is
//! repeated while a node is [visibly exiting](ExitWatch::is_exiting).

use std::time::Duration;

use swelkie_engine::{Exit, ProcessId};
use swelkie_protocol::Time;
use swelkie_store::report::{Warning, WarningKind};

use super::driver::{Driver, supervisor_error};
use super::exiting::ExitWatch;
use super::pipes::Flow;
use super::process::{LiveNode, LiveProcess};
use super::{Core, LiveReport};
use crate::programs::Error;
use crate::supervisor::{FAILURE, Signal};
use crate::{linux, platform};

/// The maximum length of one wait with all of its repetitions, as a multiple of the shutdown
/// timeout.
const MAX_TIMEOUTS: u32 = 5;
/// The maximum length of one wait after an interrupt. It is short, so that there is time left to
/// report the results.
const INTERRUPTED_TIMEOUT: Duration = Duration::from_millis(400);
/// The interval at which process groups are checked for remaining members. Polling is needed
/// because only the exit of a main process causes an event.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl<C: Core> Driver<'_, C> {
    /// Shuts down the nodes. Further output on stdout is discarded, but logs are still read.
    pub(super) async fn shut_down(&mut self) -> Result<LiveReport, Error> {
        let finished = self.clock.now();
        // Collect the panics first, because many nodes panic when their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.files.stderr.first_panic())
            .collect();
        let stacks = self.collect_stacks().await?;

        let mut watches = self.watch_exits();
        self.read_pending_logs().await?;
        self.close_inputs();
        self.let_exit(&mut watches).await?;

        let survivors = ProcessId::all(self.nodes.len())
            .filter(|&process_id| self.nodes[process_id].is_running())
            .collect();
        // Decide on this warning now, so that what a node logs in response to SIGTERM does not count.
        let mut warnings = Vec::from_iter(self.slow_exit_warning(&watches));
        self.terminate(&watches)?;
        self.let_exit(&mut watches).await?;

        self.supervisor
            .shut_down()
            .map_err(|error| Error::new("failed to stop the node processes", error))?;
        self.read_remaining_logs().await?;

        if let Some(error) = &self.log_error {
            warnings.push(Warning::new(WarningKind::Storage, error.to_string()));
        }
        Ok(LiveReport {
            finished,
            survivors,
            panics,
            stacks,
            warnings,
        })
    }

    /// Returns a warning if a node that is still running has logged too much after the test.
    fn slow_exit_warning(&self, watches: &[ExitWatch]) -> Option<Warning> {
        // An interrupted node may have been in the middle of its work.
        if self.core.was_interrupted() {
            return None;
        }

        let process_id = watches
            .iter()
            .filter(|watch| watch.is_running())
            .map(|watch| watch.id.process)
            .find(|&process_id| self.core.has_exceeded_shutdown_log_limit(process_id))?;
        let name = &self.nodes[process_id].files.name;
        let text = format!(
            "{name} kept logging after the test, and Swelkie had to stop it. Let your node exit \
             when its stdin closes, or raise --shutdown-timeout if it needs more time"
        );
        Some(Warning::new(WarningKind::SlowExit, text))
    }

    fn watch_exits(&self) -> Vec<ExitWatch> {
        let table = linux::processes().unwrap_or_default();
        self.nodes
            .iter()
            .filter_map(|node| ExitWatch::start(node, &table))
            .collect()
    }

    /// Reads what is already in the pipes, so that those lines are not marked as logged after the
    /// test. Does not wait for further output.
    async fn read_pending_logs(&mut self) -> Result<(), Error> {
        // In the first turn, tokio finds the pipes that are readable. In the second, their tasks read
        // them.
        for _ in 0..2 {
            self.turn(Time::ZERO, Time::ZERO).await?;
        }
        Ok(())
    }

    fn close_inputs(&mut self) {
        self.core.begin_shutdown();
        for process_id in ProcessId::all(self.nodes.len()) {
            self.nodes[process_id].files.stderr.begin_shutdown();
            self.close_stdin(process_id);
            // Read the node's stdout at full speed again. Otherwise the node could block on stdout,
            // and not see EOF on stdin in time.
            self.set_throttled(process_id, false);
        }
    }

    /// Sends SIGTERM to the process groups that remain, and SIGCONT in case they are stopped.
    fn terminate(&mut self, watches: &[ExitWatch]) -> Result<(), Error> {
        for watch in watches.iter().filter(|watch| watch.is_running()) {
            for signal in [Signal::Terminate, Signal::Continue] {
                self.supervisor
                    .signal(watch.id, signal)
                    .map_err(supervisor_error)?;
            }
        }
        Ok(())
    }

    /// Waits until all nodes have exited. Gives up after a shutdown timeout in which no node has
    /// shown signs of exiting, or after [`MAX_TIMEOUTS`] timeouts.
    async fn let_exit(&mut self, watches: &mut [ExitWatch]) -> Result<(), Error> {
        let timeout = self.settings.shutdown_timeout;
        if self.core.was_interrupted() {
            let deadline = self.clock.now() + timeout.min(INTERRUPTED_TIMEOUT);
            return self.wait_for_exits(watches, deadline).await;
        }

        for _ in 0..MAX_TIMEOUTS {
            let start = self.clock.now();
            self.wait_for_exits(watches, start + timeout).await?;

            // Ignore messages in the first half of the wait, because a node may send its last
            // replies before it exits.
            let quiet_since = start + timeout / 2;
            if !self.is_any_running(watches) || !self.is_any_exiting(watches, quiet_since) {
                break;
            }
        }
        Ok(())
    }

    /// Handles events until all nodes have exited, but at most until `deadline`.
    async fn wait_for_exits(&mut self, watches: &[ExitWatch], deadline: Time) -> Result<(), Error> {
        let mut now = self.clock.now();
        let mut next_poll = now + POLL_INTERVAL;
        while now < deadline && self.is_any_running(watches) {
            now = self.turn(Time::MAX, next_poll.min(deadline)).await?;
            if now >= next_poll {
                next_poll = now + POLL_INTERVAL;
                self.tick(now)?;
            }
        }
        Ok(())
    }

    fn is_any_running(&self, watches: &[ExitWatch]) -> bool {
        self.nodes.iter().any(LiveNode::is_running) || watches.iter().any(ExitWatch::is_running)
    }

    fn is_any_exiting(&self, watches: &mut [ExitWatch], quiet_since: Time) -> bool {
        let table = linux::processes().unwrap_or_default();
        // Every watch must record its observation, so the loop does not stop at the first sign.
        let mut is_any_exiting = false;
        for watch in watches {
            is_any_exiting |= watch.is_exiting(&self.nodes[watch.id.process], &table, quiet_since);
        }
        is_any_exiting
    }

    /// Reads the pipes to their end, after the supervisor has killed all processes.
    async fn read_remaining_logs(&mut self) -> Result<(), Error> {
        for process in self
            .nodes
            .iter_mut()
            .filter_map(|node| node.process.as_mut())
        {
            process.pid = None;
            process.flow.send_replace(Flow::Exited);
        }
        while self.processes().any(|process| process.open_pipes > 0) {
            self.turn(Time::MAX, Time::MAX).await?;
        }

        let now = self.clock.now();
        for process_id in ProcessId::all(self.nodes.len()) {
            self.finish_logs(process_id, now)?;
        }
        self.tick(now)
    }

    fn processes(&self) -> impl Iterator<Item = &LiveProcess> {
        self.nodes.iter().filter_map(|node| node.process.as_ref())
    }

    /// Cleans up after a failed run or the death of the supervisor, and returns the supervisor's
    /// exit status. The supervisor normally kills all nodes. In case it could not, their process
    /// groups are also killed here.
    pub(super) fn abort(&mut self) -> Exit {
        let exit = self.supervisor.shut_down().unwrap_or(Exit::Code(FAILURE));
        for process in self.processes() {
            if process.exit.is_none()
                && let Some(pid) = process.pid
            {
                platform::kill_group(pid);
            }
        }
        exit
    }
}
