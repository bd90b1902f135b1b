//! Shutdown: closes every node's stdin, waits for a grace period, then kills the remaining
//! processes.

use std::time::Duration;

use swelkie_engine::Exit;
use swelkie_protocol::Time;

use super::driver::Driver;
use super::pipes::Flow;
use super::process::{LiveNode, LiveProcess};
use super::{Core, LiveReport};
use crate::platform;
use crate::programs::Error;
use crate::supervisor::FAILURE;

/// The time that nodes have to exit after their stdin is closed.
const SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_millis(200);

impl<C: Core> Driver<'_, C> {
    /// Shuts down the nodes. Further output on stdout is discarded, but logs are still read.
    pub(super) async fn shut_down(&mut self) -> Result<LiveReport, Error> {
        let finished = self.clock.now();
        // Collected first, because many nodes panic when their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.files.stderr.first_panic())
            .collect();

        self.let_exit().await?;
        let survivors = (0..self.nodes.len())
            .filter(|&node| self.nodes[node].is_running())
            .collect();
        self.supervisor
            .shut_down()
            .map_err(|error| Error::new("failed to stop the node processes", error))?;
        self.read_remaining_logs().await?;

        Ok(LiveReport {
            finished,
            survivors,
            panics,
            log_error: self.log_error.as_ref().map(Error::to_string),
        })
    }

    /// Closes every node's stdin, and waits until all have exited or the grace period is over.
    async fn let_exit(&mut self) -> Result<(), Error> {
        for node in 0..self.nodes.len() {
            self.close_stdin(node);
            // A throttled node would block on stdout and not see EOF on stdin in time.
            self.set_throttled(node, false);
        }

        let mut now = self.clock.now();
        let kill_at = now + SHUTDOWN_GRACE_PERIOD;
        while now < kill_at && self.nodes.iter().any(LiveNode::is_running) {
            now = self.turn(Time::MAX, kill_at).await?;
        }
        Ok(())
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
        for node in 0..self.nodes.len() {
            self.finish_logs(node, now)?;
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
