//! Collects the [stacks] of unresponsive nodes, before they are shut down.

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie_engine::ProcessId;
use swelkie_protocol::Time;

use super::Core;
use super::driver::Driver;
use crate::linux::{self, ProcessEntry};
use crate::platform;
use crate::programs::Error;
use crate::programs::stacks::{self, MAX_NODES, MAX_PROCESSES, Runtime, StackDump};

/// The time that a process has to print its stacks.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The interval at which a dump is checked for completeness.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl<C: Core> Driver<'_, C> {
    /// Returns an excerpt of the stacks of each unresponsive node that prints them, by node index.
    pub(super) async fn collect_stacks(&mut self) -> Result<BTreeMap<usize, String>, Error> {
        let mut excerpts = BTreeMap::new();
        for node in self.core.unresponsive_nodes().into_iter().take(MAX_NODES) {
            let process_id = ProcessId::of_node(node);
            let dumps = self.dump_node(process_id).await?;
            if let Some(excerpt) =
                stacks::save(&dumps, self.nodes[process_id].files.stacks.as_deref())
            {
                excerpts.insert(node, excerpt);
            }
        }
        Ok(excerpts)
    }

    async fn dump_node(&mut self, process_id: ProcessId) -> Result<Vec<StackDump>, Error> {
        let Some(main_pid) = self.nodes[process_id].pid() else {
            return Ok(Vec::new());
        };
        self.set_throttled(process_id, false);
        let table = linux::processes().unwrap_or_default();

        let mut dumps = Vec::new();
        for process in linux::process_tree(&table, main_pid).iter().rev() {
            if dumps.len() < MAX_PROCESSES
                && let Some(dump) = request_dump(process)
            {
                self.nodes[process_id].dump = Some(dump);
                self.wait_for_dump(process_id).await?;
                dumps.extend(self.nodes[process_id].dump.take());
            }
        }
        Ok(dumps)
    }

    /// Reads the output of a node until its dump is complete or the time is up.
    async fn wait_for_dump(&mut self, process_id: ProcessId) -> Result<(), Error> {
        let deadline = self.clock.now() + TIMEOUT;
        while self.clock.now() < deadline {
            let dump = self.nodes[process_id].dump.as_ref();
            let is_complete = dump.is_none_or(StackDump::is_complete);

            // Handle events once more even if the dump is complete, because its end may still be in
            // the pipe.
            self.handle_events_for(POLL_INTERVAL).await?;
            if is_complete {
                break;
            }
        }
        Ok(())
    }

    async fn handle_events_for(&mut self, duration: Duration) -> Result<(), Error> {
        let end = self.clock.now() + duration;
        while self.turn(Time::MAX, end).await? < end {}
        Ok(())
    }
}

/// Signals a process to print its stacks, if it can.
fn request_dump(process: &ProcessEntry) -> Option<StackDump> {
    let pid = process.pid;
    let runtime = Runtime::of_process(pid)?;
    // Check that the process can react to the signal. Options such as `python -E` and `java -Xrs`
    // disable the runtime's handler.
    if process.is_stopped() || !linux::handles_signal(pid, runtime.signal()) {
        return None;
    }

    linux::disable_core_dump(pid);
    platform::signal(pid, runtime.signal());
    Some(StackDump::new(pid, runtime))
}
