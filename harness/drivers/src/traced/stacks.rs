//! Collects the [stacks] of unresponsive nodes, before they are shut down.

use std::collections::BTreeMap;
use std::time::Duration;

use swelkie_engine::ProcessId;
use swelkie_protocol::Time;
use swelkie_tracer::{Halt, Stream};

use super::driver::Driver;
use crate::linux;
use crate::programs::stacks::{self, MAX_NODES, MAX_PROCESSES, Runtime, StackDump};

/// The virtual time that a process has to print its stacks.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The number of system calls after which a process gets no more time to print its stacks. Unlike a
/// limit in real time, this ends the dump at the same point in every run.
const MAX_CALLS: u64 = 100_000;

impl Driver<'_> {
    /// Returns an excerpt of the stacks of each unresponsive node that prints them, by node index.
    /// Leaves the time unchanged.
    pub(super) fn collect_stacks(&mut self) -> BTreeMap<usize, String> {
        let mut excerpts = BTreeMap::new();
        for node in self.engine.unresponsive_nodes().into_iter().take(MAX_NODES) {
            let Some(process) = &self.nodes[ProcessId::of_node(node)].process else {
                continue;
            };
            let dumps = self.dump_node(process.tracer_index);
            if let Some(excerpt) = stacks::save(
                &dumps,
                self.nodes[ProcessId::of_node(node)].files.stacks.as_deref(),
            ) {
                excerpts.insert(node, excerpt);
            }
        }
        excerpts
    }

    /// Dumps the processes of the node with this index in the tracer.
    fn dump_node(&mut self, index: usize) -> Vec<StackDump> {
        self.tracer.halt_at_disk_calls(index, &[]);

        let mut dumps = Vec::new();
        for pid in self.tracer.processes(index).into_iter().rev() {
            if dumps.len() < MAX_PROCESSES
                && let Some(mut dump) = self.request_dump(index, pid)
            {
                self.run_until_dumped(index, &mut dump);
                dumps.push(dump);
            }
        }
        dumps
    }

    /// Makes process `pid` print its stacks when it next runs, if it can.
    fn request_dump(&mut self, index: usize, pid: i32) -> Option<StackDump> {
        let runtime = Runtime::of_process(pid)?;
        let signal = runtime.signal();
        match runtime {
            Runtime::Python => self.tracer.abort_python(index, pid).ok()?,
            _ if linux::handles_signal(pid, signal) => {
                self.tracer.signal(index, pid, signal.as_raw());
            }
            _ => return None,
        }

        linux::disable_core_dump(pid);
        Some(StackDump::new(pid, runtime))
    }

    /// Runs a node until its dump is complete or its time is up. Discards its other output.
    fn run_until_dumped(&mut self, index: usize, dump: &mut StackDump) {
        let dump_stream = if dump.is_on_stdout() {
            Stream::Stdout
        } else {
            Stream::Stderr
        };
        let deadline = self.now + TIMEOUT;

        // Only this node's time advances, so that a dump does not lengthen the run.
        let mut now = self.now;
        let mut calls = 0;
        loop {
            let stop = self.tracer.run(index, now.0, now.0, &mut || true);
            calls += self.tracer.take_call_count().total;
            for chunk in self.tracer.take_output(index) {
                if chunk.stream == dump_stream {
                    dump.push(&chunk.bytes);
                }
            }
            if stop.halt != Halt::Idle || calls >= MAX_CALLS || dump.is_complete() {
                return;
            }

            match self.tracer.next_wakeup(index).map(Time) {
                Some(wakeup) if wakeup <= deadline => now = now.max(wakeup),
                _ => return,
            }
        }
    }
}
