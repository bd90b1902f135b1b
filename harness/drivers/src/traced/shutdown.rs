//! Shutdown: closes each node's stdin, waits for a grace period, and then kills the node.

use swelkie_engine::{ProcessId, ProcessInput};
use swelkie_protocol::Time;
use swelkie_protocol::text::counted;
use swelkie_store::report::{Determinism, VirtualTime};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_tracer::{Halt, Nondeterminism};

use super::TracedReport;
use super::driver::Driver;
use super::node::TracedProcess;
use crate::programs::Error;

/// The number of system calls after which a node gets no more time to exit or to print its stacks.
/// Unlike a limit in real time, this ends the node at the same point in every run.
const MAX_CALLS: u64 = 100_000;
/// Once nodes have wasted this many system calls in loops instead of exiting, the remaining nodes are
/// killed at once, because they probably have the same loop.
const MAX_WASTED_CALLS: u64 = 3_500;
/// The least that a busy node counts toward that limit, because a loop without system calls takes
/// time too. This leaves room for the five nodes of a default test.
const MIN_WASTED_CALLS: u64 = MAX_WASTED_CALLS / 5;

/// The state of a process at the end of its grace period.
enum Ending {
    /// The process has exited, or was only waiting.
    Quiet,
    /// The process was still busy when its time was up, and had made this many system calls.
    Busy { calls: u64 },
    /// The process did so much work that it did not get all of its time.
    Runaway,
}

impl Driver<'_> {
    /// Lets each node exit, kills the processes that remain, and returns the report of the run.
    pub(super) fn shut_down(mut self) -> Result<TracedReport, Error> {
        // Panics and stored data are noted first, because many nodes panic or save their state when
        // their stdin closes.
        let panics = self
            .nodes
            .iter()
            .map(|node| node.files.stderr.first_panic())
            .collect();
        self.report_nodes_with_data();
        let shared_state = self.shared_state();
        let paused_threads = self.tracer.has_stalled_threads();

        let unread_input = self.collect_unread_input();
        let stacks = self.collect_stacks();
        let busy_node = self.stop_nodes();
        self.remove_volatile_files(None);
        self.supervisor
            .shut_down()
            .map_err(|error| Error::new("failed to stop the node processes", error))?;

        // Call the caller's `Hooks::tick` callback one last time, so that the callback also sees
        // what the nodes logged while they exited.
        self.tick()?;

        Ok(TracedReport {
            time: VirtualTime {
                determinism: self.determinism(),
                processors: swelkie_tracer::CPU_COUNT,
                paused_threads,
                shared_directories: self.layout.shared_directories.clone(),
                run_directory: self.layout.run_dir.clone(),
                left_behind: self.left_behind(),
            },
            warnings: self.warnings(busy_node),
            shared_state,
            panics,
            stacks,
            unread_input,
        })
    }

    /// Tells the engine which nodes have stored data that would survive a restart.
    pub(super) fn report_nodes_with_data(&mut self) {
        for process_id in ProcessId::all(self.nodes.len()) {
            if self.nodes[process_id].files.has_data() {
                self.report_event(process_id, ProcessInput::DataStored);
            }
        }
    }

    /// Gives each node the chance to exit, and then kills it. Leaves the time unchanged.
    ///
    /// If any process did not get all of its time, returns the first one that kept working.
    fn stop_nodes(&mut self) -> Option<ProcessId> {
        self.engine.begin_shutdown();

        let end = self.now;
        let mut wasted_calls = 0;
        let mut first_busy = None;
        let mut is_cut_short = false;
        for process_id in ProcessId::all(self.nodes.len()) {
            let Some(mut process) = self.nodes[process_id].process.take() else {
                continue;
            };

            // Do not wait for a real server, which does not exit when its stdin closes.
            if !self.is_server(process_id) {
                // Put up with loops in nodes that make assertions, because one at EOF may fail the run.
                is_cut_short |=
                    wasted_calls >= MAX_WASTED_CALLS && !self.engine.has_node_assertions();
                if !is_cut_short {
                    match self.let_exit(&mut process) {
                        Ending::Quiet => {}
                        Ending::Busy { calls } => wasted_calls += calls.max(MIN_WASTED_CALLS),
                        Ending::Runaway => is_cut_short = true,
                    }
                } else if self.engine.has_node_assertions() {
                    let reason = "was killed before it could make any assertion at EOF, because \
                                  another node did not exit";
                    self.report_event(process_id, ProcessInput::AssertionsLost(reason.into()));
                }
                if is_cut_short || wasted_calls > 0 {
                    first_busy.get_or_insert(process_id);
                }
            }
            self.tracer.kill(process.tracer_index);
            self.report_output(&mut process);
            self.finish_logs(process.id);

            // The nodes no longer interact, so each one gets the same grace period in turn.
            self.now = end;
        }
        if is_cut_short { first_busy } else { None }
    }

    /// Closes a process's stdin, and runs it until it exits or its time is up. Advances the time.
    fn let_exit(&mut self, process: &mut TracedProcess) -> Ending {
        let index = process.tracer_index;
        self.tracer.begin_shutdown(index);

        let deadline = self.now + self.settings.shutdown_timeout;
        let earlier_preemptions = self.preemptions();
        let mut calls = 0;
        loop {
            let may_continue = self.run_at_instant(index, self.now, &mut calls);
            self.report_output(process);

            if self.tracer.exit_status(index).is_some() {
                return Ending::Quiet;
            }
            if !may_continue || self.preemptions() > earlier_preemptions {
                return Ending::Runaway;
            }
            match self.tracer.next_wakeup(index).map(Time) {
                Some(wakeup) if wakeup <= deadline => self.now = self.now.max(wakeup),
                _ if self.tracer.is_busy(index) => {
                    return Ending::Busy { calls };
                }
                _ => return Ending::Quiet,
            }
        }
    }

    /// Runs the node with this index in the tracer until it halts, without skipping ahead from
    /// `now` to its next wakeup. Adds the node's system calls to `calls`.
    ///
    /// Returns `false` if the node cannot continue, or has reached [`MAX_CALLS`].
    pub(super) fn run_at_instant(&mut self, index: usize, now: Time, calls: &mut u64) -> bool {
        let until = now;
        let stop = self.tracer.run(index, now.0, until.0, &mut || true);
        *calls += self.tracer.take_call_count();
        stop.halt == Halt::Idle && *calls < MAX_CALLS
    }

    /// Returns how often a thread has computed for so long that the tracer had to preempt it.
    fn preemptions(&self) -> u64 {
        let sources = self.tracer.nondeterminism();
        sources
            .get(&Nondeterminism::LongComputation)
            .copied()
            .unwrap_or(0)
    }

    fn determinism(&self) -> Determinism {
        if !self.tracer.nondeterminism().is_empty() {
            Determinism::BestEffort
        } else if swelkie_tracer::cpu_limits().is_empty() {
            Determinism::Exact
        } else {
            Determinism::SameMachine
        }
    }

    /// Returns the warnings about nondeterminism, about a `busy_node` that did not exit, about a log
    /// that could not be written, and about a file that a node wrote outside its data directory.
    /// Simulated power failures do not undo unsynced changes to such a file, so they cannot reveal a
    /// missing sync.
    fn warnings(&self, busy_node: Option<ProcessId>) -> Vec<Warning> {
        let mut warnings = Vec::new();
        let sources = self.tracer.nondeterminism();
        let was_halted = sources.contains_key(&Nondeterminism::Watchdog);
        for (source, &count) in sources {
            // An endless loop is first preempted and then halted. One warning is enough.
            if was_halted && *source == Nondeterminism::LongComputation {
                continue;
            }
            let times = counted(count, "time", "times");
            let text =
                format!("this run may not be reproducible from its seed: {source} ({times})");
            warnings.push(Warning::new(WarningKind::Nondeterminism, text).about(source));
        }

        if let Some(process_id) = busy_node {
            let name = &self.nodes[process_id].files.name;
            let text = format!(
                "{name} kept working after the test had ended, so Swelkie stopped waiting for the \
                 nodes to exit. Their logs may lack the last lines. Let your node exit when its \
                 stdin closes"
            );
            warnings.push(Warning::new(WarningKind::SlowExit, text));
        }
        if let Some(text) = &self.outside_file_warning {
            warnings.push(Warning::new(WarningKind::UntestedFile, text));
        }
        if let Some(error) = &self.log_error {
            warnings.push(Warning::new(WarningKind::Storage, error.to_string()));
        }
        warnings
    }
}
