//! Ends a run that cannot continue, either because a node misbehaves, for example by looping
//! forever, or because the simulator has reached one of its limits.

use std::env::consts::ARCH;
use std::io;
use std::time::Duration;

use swelkie_engine::{Exit, Input, Observation, ProcessId, ProcessInput};
use swelkie_protocol::Time;
use swelkie_tracer::{ForeignProgram, Halt, Load, RefusedCall};

use super::driver::Driver;
use super::host::{NAMESPACES_HELP, describe_shared_file};
use super::node::TracedProcess;
use crate::programs::Error;
use crate::sim::describe_full_network;

/// The maximum number of steps at one instant of virtual time. More steps indicate an endless storm
/// of messages.
const MAX_STEPS_PER_INSTANT: u64 = 1_000_000;
/// The virtual time for which a loopback TCP connection may be stalled, which means that it waits
/// for something that happens in real time, such as a timer of the kernel.
const MAX_TCP_STALL: Duration = Duration::from_millis(100);
/// The virtual time for which a process may busy-wait without being reported. Some programs
/// busy-wait while they start.
const MIN_BUSY_WAIT: Duration = Duration::from_millis(500);

/// The state of the periodic inspection of TCP connections.
#[derive(Default)]
pub(super) struct TcpWatch {
    /// The time from which the connections are inspected again.
    next_check: Time,
    /// `true` if a connection was stalled at the last inspection.
    was_stalled: bool,
}

/// Returns an error if Swelkie runs under an emulator.
pub(super) fn reject_emulator() -> Result<(), Error> {
    if !swelkie_tracer::is_emulated() {
        return Ok(());
    }
    let reason = format!(
        "this build of Swelkie is for {ARCH}, and runs under an emulator such as Rosetta or QEMU\n\
         help: use the build or the container image for this machine's own architecture, or omit \
         --sim to run in real time"
    );
    Err(Error::wrong_architecture(
        "cannot simulate programs",
        reason,
    ))
}

impl Driver<'_> {
    /// Counts a step of the main loop, and ends the run if the nodes produce work without bound.
    pub(super) fn check_overload(&mut self) {
        self.steps += 1;
        let bytes = self.engine.in_flight_bytes();
        let description = if bytes > self.settings.queue_limit {
            describe_full_network(bytes)
        } else if self.steps > MAX_STEPS_PER_INSTANT {
            format!(
                "nodes replied to each other {MAX_STEPS_PER_INSTANT} times at {} without virtual \
                 time advancing; set a nonzero --latency",
                self.now
            )
        } else {
            return self.check_unread_data(bytes);
        };
        self.report(Input::Overload { description });
    }

    /// Ends the run if the unread data in sockets and the `in_flight` bytes together exceed the queue
    /// limit. That is not a node's fault, because Linux would have made the senders wait.
    fn check_unread_data(&mut self, in_flight: u64) {
        let unread = self.nodes.iter().filter_map(|state| {
            let process = state.process.as_ref()?;
            let bytes = self.tracer.unread_socket_bytes(process.tracer_index);
            Some((bytes, process.id.process))
        });
        let total: u64 = unread.clone().map(|(bytes, _)| bytes).sum();
        if total + in_flight > self.settings.queue_limit
            && let Some((bytes, process_id)) = unread.max()
        {
            let reason = format!(
                "its sockets hold {bytes} unread bytes, which takes the run beyond --queue-limit"
            );
            self.report_limit(process_id, reason);
        }
    }

    pub(super) fn check_load(&mut self, process: &TracedProcess) {
        let load = self.tracer.take_peak_load(process.tracer_index);
        if load > Load::Normal {
            let is_throttled = load == Load::Throttled;
            self.report(Input::Process(
                process.id,
                ProcessInput::NeverIdle { is_throttled },
            ));
        }
    }

    /// Reports the first process that has been busy-waiting for more than half of the run so far.
    pub(super) fn check_busy_wait(&mut self, process: &TracedProcess) {
        let waited = Duration::from_nanos(self.tracer.busy_wait_time(process.tracer_index));
        let is_most = waited > MIN_BUSY_WAIT.max(self.now.since(Time::ZERO) / 2);
        if is_most && !self.has_reported_busy_wait {
            self.has_reported_busy_wait = true;
            self.report(Input::Observation(process.id, Observation::BusyWaiting));
        }
    }

    /// Ends the run if a system call that the tracer refused may be the reason for an `exit`.
    pub(super) fn check_refusals(&mut self, process: &TracedProcess, exit: Option<Exit>) {
        let node = &mut self.nodes[process.id.process];
        let refusals = self.tracer.refusals(process.tracer_index);
        // If the node has coped with at least this many refused calls before, even in an earlier
        // incarnation, assume that the program has a fallback for them.
        let has_fallback = refusals.count <= node.tolerated_refusals;
        node.tolerated_refusals = node.tolerated_refusals.max(refusals.tolerated);

        let was_asked_to_exit = process.signaled || process.is_dismissed;
        if has_fallback || was_asked_to_exit {
            return;
        }
        if let (Some(exit), Some(call)) = (exit, refusals.unresolved) {
            let reason = format!("it {exit} right after {}", describe_refusal(call));
            self.report_limit(process.id.process, reason);
        }
    }

    /// Ends the run if a system call that the tracer refused may be the reason why a node has not
    /// replied to `init`. The error may have ended only the thread that made the call.
    pub(super) fn check_refusals_of_silent_node(&mut self, process_id: ProcessId) {
        if let Some(process) = &self.nodes[process_id].process
            && let Some(call) = self.tracer.refusals(process.tracer_index).stuck
        {
            let reason = format!("it did not reply to init after {}", describe_refusal(call));
            self.report_limit(process_id, reason);
        }
    }

    /// Ends the run unless the node can continue after `halt`.
    ///
    /// # Errors
    /// Returns an error if the node is about to run a program for another architecture.
    pub(super) fn report_halt(&mut self, process_id: ProcessId, halt: Halt) -> Result<(), Error> {
        match halt {
            Halt::Idle | Halt::Interrupted => {}
            Halt::InfiniteLoop => self.report_runaway(
                process_id,
                "ran for several seconds without blocking, and may be in an infinite loop",
            ),
            Halt::MemoryLimit => self.report_runaway(
                process_id,
                "uses more than 2 GiB of memory, and may have a memory leak",
            ),
            Halt::BusyWait => self.report_limit(
                process_id,
                "a thread ran for several seconds without blocking. It may be busy-waiting for \
                 another thread, a timer or a message, which the simulator holds back while the \
                 thread runs",
            ),
            Halt::Blocked { call } => {
                let name = call.map(|call| format!(" (`{call}`)")).unwrap_or_default();
                let reason = format!(
                    "a thread is blocked in a system call{name}, waiting for an event that the \
                     simulator does not model"
                );
                self.report_limit(process_id, reason);
            }
            Halt::NoFallback { call } => {
                let reason =
                    format!("it relies on `{call}`, which the simulator refuses with ENOSYS");
                self.report_limit(process_id, reason);
            }
            Halt::Unmodeled { call } => {
                let reason = format!("it called `{call}`, which the simulator does not model");
                self.report_limit(process_id, reason);
            }
            Halt::SocketSetupFailed { errno } => {
                let cause = io::Error::from_raw_os_error(errno);
                let reason = format!("the simulator cannot set up another socket: {cause}");
                self.report_limit(process_id, reason);
            }
            Halt::TimerfdSetupFailed { errno } => {
                let cause = io::Error::from_raw_os_error(errno);
                let reason = format!(
                    "the simulator cannot control a timerfd: {cause}. Allow `pidfd_getfd`, as \
                     `docker run --cap-add SYS_PTRACE` does"
                );
                self.report_limit(process_id, reason);
            }
            Halt::SharedFile(path) => {
                let reason = format!(
                    "it opened another node's file, because {}. To avoid that, {NAMESPACES_HELP}",
                    describe_shared_file(&path)
                );
                self.report_limit(process_id, reason);
            }
            Halt::SetupFailed { errno } => {
                let cause = errno
                    .map(|errno| format!(": {}", io::Error::from_raw_os_error(errno)))
                    .unwrap_or_default();
                let reason = format!("the virtual clock cannot be installed in a program{cause}");
                self.report_limit(process_id, reason);
            }
            Halt::Foreign(program) => return Err(self.foreign_program_error(process_id, &program)),
        }
        Ok(())
    }

    fn foreign_program_error(&self, process_id: ProcessId, program: &ForeignProgram) -> Error {
        let ForeignProgram { path, architecture } = program;
        let reason = format!(
            "{path:?} is built for {architecture}, and only native programs can be simulated, not \
             those under Rosetta or QEMU\n\
             help: build it for {ARCH} Linux, or omit --sim if this machine has such an emulator"
        );
        let context = format!("cannot simulate {}", self.nodes[process_id].files.name);
        Error::wrong_architecture(context, reason)
    }

    /// Ends the run, and blames the node for its `behavior`.
    fn report_runaway(&mut self, process_id: ProcessId, behavior: &str) {
        self.report_event(process_id, ProcessInput::Runaway(behavior.to_owned()));
    }

    /// Ends the run without blaming the node.
    pub(super) fn report_limit(&mut self, process_id: ProcessId, reason: impl Into<String>) {
        let reason = reason.into();
        let stderr_tail = self.nodes[process_id].files.stderr.tail_excerpt();
        self.report_event(
            process_id,
            ProcessInput::SimulatorLimit {
                reason,
                stderr_tail,
            },
        );
    }

    /// Inspects the nodes' sockets before the time advances to `next`. Returns `true` if it must
    /// not advance, because a node has become runnable or the run has ended.
    pub(super) fn attend_to_sockets(&mut self, next: Time) -> bool {
        if !self.tracer.uses_sockets() {
            return false;
        }
        if self.wake_socket_readers() {
            return true;
        }

        let Some(process_id) = self.find_tcp_stall(next) else {
            return false;
        };
        self.report_limit(
            process_id,
            "a loopback TCP connection is stalled. It depends on the kernel's timers, such as that \
             of delayed acknowledgments, or on a program outside the simulation. Both run in real \
             time",
        );
        true
    }

    /// Wakes the nodes to whose sockets others have written. Returns `true` if there were any.
    fn wake_socket_readers(&mut self) -> bool {
        let active = self
            .nodes
            .iter()
            .filter_map(|node| Some(node.active_process()?.tracer_index))
            .collect();
        let woken = self.tracer.poll_files(active);

        for node in &mut self.nodes {
            if let Some(process) = &mut node.process
                && woken.contains(&process.tracer_index)
            {
                process.woken = true;
            }
        }
        !woken.is_empty()
    }

    /// Returns a node whose TCP connection would have been stalled for too long at the time `next`.
    fn find_tcp_stall(&mut self, next: Time) -> Option<ProcessId> {
        if next < self.tcp_watch.next_check {
            return None;
        }

        // A stall is too long if the previous inspection also found one, or if this jump in time
        // alone reaches the limit.
        let is_long = self.tcp_watch.was_stalled || next - self.now >= MAX_TCP_STALL;
        let stalled = self.tracer.stalled_on_tcp();
        self.tcp_watch = TcpWatch {
            next_check: next + MAX_TCP_STALL,
            was_stalled: stalled.is_some(),
        };
        if !is_long {
            return None;
        }

        let tracer_index = stalled?;
        self.nodes
            .iter()
            .filter_map(|node| node.process.as_ref())
            .find(|process| process.tracer_index == tracer_index)
            .map(|process| process.id.process)
    }
}

fn describe_refusal(RefusedCall { name, errno }: RefusedCall) -> String {
    let error = errno_name(errno);
    format!("the simulator refused its `{name}` call with {error}")
}

/// Returns the name of an error with which the tracer refuses calls.
fn errno_name(errno: i32) -> &'static str {
    match errno {
        libc::ENOSYS => "ENOSYS",
        libc::EAFNOSUPPORT => "EAFNOSUPPORT",
        libc::EPROTONOSUPPORT => "EPROTONOSUPPORT",
        libc::ENOPROTOOPT => "ENOPROTOOPT",
        libc::EOPNOTSUPP => "EOPNOTSUPP",
        libc::EINVAL => "EINVAL",
        libc::EPERM => "EPERM",
        _ => "an error",
    }
}
