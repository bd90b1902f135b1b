//! The end of a run: close every stdin, wait a moment, leave nothing behind.

use std::time::Duration;

use swelkie_engine::Exit;

use super::driver::{Driver, EventSource, polling};
use super::{Core, LiveReport};
use crate::platform;
use crate::programs::Error;
use crate::supervisor::FAILURE;

/// How long nodes have to end by themselves after their stdin was closed.
const FAREWELL: Duration = Duration::from_millis(200);

impl<C: Core> Driver<'_, C> {
    /// Ends the nodes. What they still write to stdout is nobody's; their stderr is logged.
    pub(super) fn finish(&mut self) -> Result<LiveReport, Error> {
        let finished = self.clock.now();
        // Collected first, because many nodes panic when their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.home.stderr.first_panic())
            .collect();
        self.close_stdins()?;
        let kill_at = finished + FAREWELL;
        let mut ready = Vec::new();
        loop {
            let now = self.clock.now();
            if now >= kill_at || self.running().next().is_none() {
                break;
            }
            self.wait(kill_at - now, &mut ready)?;
            for ready in &ready {
                self.take(EventSource::of(ready.token))?;
            }
        }
        let survivors = self.running().collect();
        let ended = self.supervisor.end();
        ended.map_err(|error| Error::new("ending the node processes", error))?;
        for node in 0..self.nodes.len() {
            self.read_rest_of_stderr(node)?;
            self.end_stderr_line(node);
        }
        let now = self.clock.now();
        self.tick(now)?;
        Ok(LiveReport {
            finished,
            survivors,
            panics,
            unlogged: self.unlogged.take(),
        })
    }

    fn close_stdins(&mut self) -> Result<(), Error> {
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.waiting.clear();
            let Some(process) = &mut node.process else {
                continue;
            };
            process.stdin = None;
            // A slowed writer would block instead of seeing that its stdin has ended.
            if let Some(stdout) = process
                .stdout
                .as_ref()
                .filter(|_| self.slowed.remove(&index))
            {
                let token = EventSource::Stdout(index).token();
                self.poller.add_reader(stdout, token).map_err(polling)?;
            }
        }
        Ok(())
    }

    fn running(&self) -> impl Iterator<Item = usize> {
        let runs = |node: &usize| {
            let process = self.nodes[*node].process.as_ref();
            process.is_some_and(|process| process.exit.is_none())
        };
        (0..self.nodes.len()).filter(runs)
    }

    /// The run failed, or somebody ended the supervisor. It has killed all there was; should
    /// nothing be left of it, the nodes themselves are killed here.
    pub(super) fn abandon(&mut self) -> Exit {
        let exit = self.supervisor.end().unwrap_or(Exit::Code(FAILURE));
        for process in self.nodes.iter().filter_map(|node| node.process.as_ref()) {
            if let Some(pid) = process.pid.filter(|_| process.exit.is_none()) {
                platform::kill_group(pid);
            }
        }
        exit
    }
}
