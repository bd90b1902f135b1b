//! Shutdown: closes every node's stdin, waits for a grace period, then kills the remaining
//! processes.

use std::time::Duration;

use swelkie_engine::Exit;
use swelkie_protocol::Time;

use super::driver::Driver;
use super::pipes::Flow;
use super::process::LiveProcess;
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
        for node in 0..self.nodes.len() {
            self.close_stdin(node);
            // A throttled node would block on stdout and not see EOF on stdin in time.
            self.set_throttled(node, false);
        }
        let mut now = self.clock.now();
        let kill_at = now + SHUTDOWN_GRACE_PERIOD;
        while now < kill_at && self.running_nodes().next().is_some() {
            now = self.turn(Time::MAX, kill_at).await?;
        }
        let survivors = self.running_nodes().collect();
        let result = self.supervisor.shut_down();
        result.map_err(|error| Error::new("failed to stop the node processes", error))?;
        for process in (self.nodes.iter_mut()).filter_map(|node| node.process.as_mut()) {
            process.pid = None;
            process.flow.send_replace(Flow::Exited);
        }
        while self.processes().any(|process| process.open_pipes > 0) {
            self.turn(Time::MAX, Time::MAX).await?;
        }
        let now = self.clock.now();
        (0..self.nodes.len()).try_for_each(|node| self.finish_logs(node, now))?;
        self.tick(now)?;
        Ok(LiveReport {
            finished,
            survivors,
            panics,
            log_error: self.log_error.take(),
        })
    }

    fn processes(&self) -> impl Iterator<Item = &LiveProcess> {
        self.nodes.iter().filter_map(|node| node.process.as_ref())
    }

    fn running_nodes(&self) -> impl Iterator<Item = usize> {
        let is_running = |node: &usize| {
            let process = self.nodes[*node].process.as_ref();
            process.is_some_and(|process| process.exit.is_none())
        };
        (0..self.nodes.len()).filter(is_running)
    }

    /// Cleans up after a failed run or the death of the supervisor, and returns the supervisor's
    /// exit status. The supervisor normally kills all nodes. In case it could not, their process
    /// groups are also killed here.
    pub(super) fn abort(&mut self) -> Exit {
        let exit = self.supervisor.shut_down().unwrap_or(Exit::Code(FAILURE));
        for process in self.processes() {
            if let Some(pid) = process.pid.filter(|_| process.exit.is_none()) {
                platform::kill_group(pid);
            }
        }
        exit
    }
}
