//! Shutdown: closes every node's stdin, waits for a grace period, then kills the remaining
//! processes.

use std::time::Duration;

use swelkie_engine::Exit;

use super::driver::{Driver, EventSource, poll_error};
use super::{Core, LiveReport};
use crate::platform;
use crate::programs::Error;
use crate::supervisor::FAILURE;

/// The time that nodes have to exit after their stdin is closed.
const SHUTDOWN_GRACE_PERIOD: Duration = Duration::from_millis(200);

impl<C: Core> Driver<'_, C> {
    /// Shuts down the nodes. Further output on stdout is discarded, but logs are still read.
    pub(super) fn shut_down(&mut self) -> Result<LiveReport, Error> {
        let finished = self.clock.now();
        // Collected first, because many nodes panic when their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.files.stderr.first_panic())
            .collect();
        self.close_stdins()?;
        let kill_at = finished + SHUTDOWN_GRACE_PERIOD;
        let mut ready = Vec::new();
        loop {
            let now = self.clock.now();
            if now >= kill_at || self.running_nodes().next().is_none() {
                break;
            }
            self.poll(kill_at - now, &mut ready)?;
            for ready in &ready {
                self.handle_event(EventSource::from_token(ready.token))?;
            }
        }
        let survivors = self.running_nodes().collect();
        let result = self.supervisor.shut_down();
        result.map_err(|error| Error::new("failed to stop the node processes", error))?;
        let now = self.clock.now();
        for node in 0..self.nodes.len() {
            self.finish_logs(node, now)?;
        }
        self.tick(now)?;
        Ok(LiveReport {
            finished,
            survivors,
            panics,
            log_error: self.log_error.take(),
        })
    }

    fn close_stdins(&mut self) -> Result<(), Error> {
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.deferred.clear();
            let Some(process) = &mut node.process else {
                continue;
            };
            process.stdin = None;
            // A throttled node would block on stdout and never see EOF on stdin.
            if let Some(stdout) = process
                .stdout
                .as_ref()
                .filter(|_| self.throttled.remove(&index))
            {
                let token = EventSource::Stdout(index).token();
                self.poller.add_reader(stdout, token).map_err(poll_error)?;
            }
        }
        Ok(())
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
        for process in self.nodes.iter().filter_map(|node| node.process.as_ref()) {
            if let Some(pid) = process.pid.filter(|_| process.exit.is_none()) {
                platform::kill_group(pid);
            }
        }
        exit
    }
}
