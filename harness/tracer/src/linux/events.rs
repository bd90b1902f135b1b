//! Handlers for the ptrace stops of the running thread: system calls, `clone`, `execve`, signals
//! and exit. A handler that returns `bool` returns `true` if the thread is still running.

use crate::system::Tracer;
use crate::system::calls::{self, Call};
use crate::system::clock::NEVER;
use crate::system::cpuid;
use crate::system::futexes::{FutexKey, MATCH_ANY};
use crate::system::proc;
use crate::system::schedule::{ERESTARTSYS, RETRY_INTERVAL, SYSCALLS_PER_SLICE};
use crate::system::space;
use crate::system::sys::{self, StopReason, Tid, Until};
use crate::system::thread::{CallAction, Continuation, Resume, ThreadId, ThreadState, Wait};
use crate::{Exit, Halt, UnmodeledStorage};

impl Tracer {
    pub(super) fn handle_syscall_entry(&mut self, call: Call) -> bool {
        let (id, registers) = (call.thread, call.registers);
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let node = &mut self.nodes[thread.node];
        thread.slice_syscalls += 1;
        let should_yield = thread.slice_syscalls > SYSCALLS_PER_SLICE && !node.ready.is_empty();
        if should_yield || node.clock.is_ahead() {
            self.make_ready(id, Resume::Event(StopReason::SyscallEntry));
            return false;
        }
        let (tid, process, node) = (thread.tid, thread.process, thread.node);
        if !call.is_output() {
            self.nodes[node].clock.charge_work(1);
        }
        let Some(entry) = calls::lookup(registers.syscall_number()) else {
            self.record_nondeterminism("a program made 32-bit system calls");
            self.record_unmodeled(node, UnmodeledStorage::ForeignCalls);
            return self.continue_thread(id, Until::Event, 0);
        };
        if let Some(calls) = &mut self.nodes[node].syscall_log {
            calls.push(call.describe(entry.name));
        }
        if let Some((loading_process, attempts)) = self.nodes[node].libstdcxx_patch
            && loading_process == process
        {
            let done = attempts == 0 || space::patch_libstdcxx(tid);
            self.nodes[node].libstdcxx_patch = (!done).then(|| (process, attempts - 1));
        }
        self.nodes[node].refusals.observe(&call);
        let idle_count = self.nodes[node].idle_count;
        let action = match (entry.handler)(self, &call) {
            CallAction::Native if self.nodes[node].halt_after_output && call.is_write() => {
                CallAction::Then(Continuation::HaltAfterOutput)
            }
            action => action,
        };
        if self.nodes[node].idle_count == idle_count {
            self.nodes[node].idle_count = 0;
        }
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        thread.call = Some((call, None));
        match action {
            CallAction::Native => self.continue_thread(id, Until::Event, 0),
            CallAction::Then(continuation) => {
                thread.call.as_mut().expect("the call was set above").1 = Some(continuation);
                self.continue_thread(id, Until::SyscallExit, 0)
            }
            CallAction::Rewrite(registers, continuation) => {
                thread.call.as_mut().expect("the call was set above").1 = Some(continuation);
                sys::set_registers(tid, &registers);
                self.continue_thread(id, Until::SyscallExit, 0)
            }
            CallAction::Return(result) => self.resume(id, Resume::Return(result)),
            CallAction::Wait(wait, deadline) => {
                thread.state = ThreadState::Waiting(wait, deadline);
                false
            }
            CallAction::Yield => {
                self.make_ready(id, Resume::Return(0));
                false
            }
            CallAction::ExitLeader => {
                self.exit_leader(id);
                false
            }
        }
    }

    pub(super) fn handle_syscall_exit(&mut self, id: ThreadId) -> bool {
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        let Some((call, Some(continuation))) = thread.call.take() else {
            return self.continue_thread(id, Until::Event, 0);
        };
        let mut registers = sys::registers(thread.tid);
        let result = registers.result();
        registers.set_arguments(std::array::from_fn(|index| call.argument(index)));
        if continuation == Continuation::ContinueWrite {
            thread.written += result.max(0).cast_unsigned();
            if result > 0 && thread.written < call.argument(2) {
                sys::set_registers(thread.tid, &registers);
                thread.call = Some((call, None));
                return self.resume(id, Resume::Restart);
            }
            let written = std::mem::take(&mut thread.written).cast_signed();
            registers.set_result(if written > 0 { written } else { result });
        }
        sys::set_registers(thread.tid, &registers);
        let wait = match continuation {
            Continuation::WaitForChild if !calls::found_child(&call, result) => {
                (Wait::Child, NEVER)
            }
            Continuation::RetryLock if [libc::EAGAIN, libc::EACCES].contains(&(-result as i32)) => {
                (
                    Wait::Retry(Resume::Restart),
                    self.nodes[call.node].clock.after(RETRY_INTERVAL),
                )
            }
            _ => {
                match continuation {
                    Continuation::RegisterTimer if result == 0 => {
                        calls::register_timer(self, &call)
                    }
                    Continuation::Hostname if result == 0 => calls::write_hostname(&call),
                    Continuation::Disk(effect) => {
                        if let Some((wait, deadline)) = self.finish_disk_call(&call, effect, result)
                        {
                            let thread = self.threads.get_mut(&id).expect("the thread is traced");
                            thread.call = Some((call, None));
                            thread.state = ThreadState::Waiting(wait, deadline);
                            return false;
                        }
                    }
                    Continuation::FillFile(text) if result >= 0 => {
                        let file = proc::fd_path(call.tid, result as i32);
                        if let Err(error) = std::fs::write(file, text) {
                            self.record_nondeterminism(&format!(
                                "failed to fill an emulated /proc file: {error}"
                            ));
                        }
                    }
                    Continuation::RemainingTime(deadline) => {
                        calls::write_remaining_time(
                            &call,
                            self.nodes[call.node].clock.remaining(deadline),
                        );
                    }
                    // The write blocked on a full pipe, and the watchdog interrupted it.
                    Continuation::HaltAfterOutput if result == -ERESTARTSYS => {
                        self.suspend(id, Resume::Run, RETRY_INTERVAL);
                        return false;
                    }
                    _ => {}
                }
                let node = &mut self.nodes[call.node];
                if node.halt_after_output && call.is_write() && node.has_output() {
                    node.must_halt = true;
                    // A thread that has used up the node's lead yields, as it would without halts.
                    if node.clock.is_ahead() {
                        self.make_ready(id, Resume::Run);
                        return false;
                    }
                    node.ready.push_front(id);
                    let thread = self.threads.get_mut(&id).expect("the thread is traced");
                    thread.state = ThreadState::Ready(Resume::AfterOutput);
                    return false;
                }
                return self.continue_thread(id, Until::Event, 0);
            }
        };
        thread.call = Some((call, None));
        thread.state = ThreadState::Waiting(wait.0, wait.1);
        false
    }

    pub(super) fn handle_clone(&mut self, id: ThreadId, is_vfork: bool) -> bool {
        let parent = &self.threads[&id];
        let child = sys::event_tid(parent.tid);
        let registers = sys::registers(parent.tid);
        let (flags, clear_child_tid) = calls::clone_arguments(parent.tid, &registers);
        let (node, mut process, mut space) = (parent.node, child, parent.space);
        if !self.early_children.remove(&child) {
            sys::wait_for_thread(child);
        }
        if flags & libc::CLONE_THREAD as u64 != 0 {
            process = parent.process;
        } else if self.add_process(child).is_err() {
            return self.continue_thread(id, Until::Event, 0);
        }
        if flags & libc::CLONE_VM as u64 == 0 {
            let page = self.spaces.get(&space).cloned();
            space = self.new_id();
            self.spaces.extend(page.map(|page| (space, page)));
        }
        let thread = self.add_thread(child, process, node, space);
        if flags & libc::CLONE_CHILD_CLEARTID as u64 != 0 {
            self.threads
                .get_mut(&thread)
                .expect("the thread was added above")
                .clear_child_tid = clear_child_tid;
        }
        self.make_ready(thread, Resume::Run);
        if is_vfork {
            self.threads
                .get_mut(&id)
                .expect("the thread is traced")
                .state = ThreadState::VforkParent(child);
            self.continue_thread(id, Until::Event, 0);
        }
        !is_vfork && self.continue_thread(id, Until::Event, 0)
    }

    /// Handles a successful `execve`, which has also destroyed the other threads of the process.
    pub(super) fn handle_exec(&mut self, id: ThreadId) -> bool {
        let thread = &self.threads[&id];
        let (tid, process, node) = (thread.tid, thread.process, thread.node);
        self.threads
            .retain(|&other, thread| other == id || thread.process != process);
        self.resume_vfork_parent(process);
        self.nodes[node].timers.disarm_process(process);
        let state = self
            .processes
            .get_mut(&process)
            .expect("the process is traced");
        state.timers.clear();
        state.segv_handler = None;
        let space = self.new_id();
        // The new program is not affected by what its predecessor was refused.
        self.nodes[node].refusals.resolve();
        match space::prepare(tid, &mut self.nodes[node].random) {
            Ok(page) => drop(self.spaces.insert(space, page)),
            Err(error) => {
                let errno = error.raw_os_error();
                self.nodes[node].halt_with(Halt::SetupFailed { errno });
                self.make_ready(id, Resume::Run);
                return false;
            }
        }
        let thread = self.threads.get_mut(&id).expect("the thread is traced");
        (
            thread.space,
            thread.clear_child_tid,
            thread.call,
            thread.breakpoint,
        ) = (space, 0, None, 0);
        if let Some(explorer) = &mut self.nodes[node].explorer {
            explorer.reset();
        }
        self.drop_unused_spaces();
        self.continue_thread(id, Until::Event, 0)
    }

    fn drop_unused_spaces(&mut self) {
        let threads = &self.threads;
        self.spaces
            .retain(|&space, _| threads.values().any(|thread| thread.space == space));
    }

    /// Resumes the `vfork` parent of a child that has called `execve` or exited.
    fn resume_vfork_parent(&mut self, child: Tid) {
        let is_vfork_parent = |thread: &crate::system::thread::Thread| matches!(thread.state, ThreadState::VforkParent(awaited) if awaited == child);
        let found = self
            .threads
            .iter()
            .find(|(_, thread)| is_vfork_parent(thread));
        if let Some((&id, thread)) = found {
            let event = sys::wait_for_thread(thread.tid);
            self.make_ready(id, Resume::Event(event));
        }
    }

    pub(super) fn handle_signal(&mut self, id: ThreadId, signal: i32) -> bool {
        if signal == libc::SIGSEGV && self.emulate_instruction(id) {
            // A loop around `rdtsc` must let time pass and other threads run.
            let clock = &mut self.nodes[self.threads[&id].node].clock;
            clock.charge_work(1);
            if clock.is_ahead() {
                self.make_ready(id, Resume::Run);
                return false;
            }
            return self.continue_thread(id, Until::Event, 0);
        }
        let thread = &self.threads[&id];
        if signal == libc::SIGTRAP
            && let Some(explorer) = &mut self.nodes[thread.node].explorer
        {
            let address = sys::registers(thread.tid).instruction_pointer();
            if let Some(delay) = explorer.handle_breakpoint(address) {
                self.suspend(id, Resume::Run, delay);
                return false;
            }
            // Not the breakpoint, but possibly a pending single-step trap.
            return self.continue_thread(id, Until::Event, 0);
        }
        self.continue_thread(id, Until::Event, signal)
    }

    /// Emulates `rdtsc`, `rdtscp` or `cpuid`. Returns `false` if another instruction caused the
    /// fault.
    fn emulate_instruction(&mut self, id: ThreadId) -> bool {
        let thread = &self.threads[&id];
        let mut registers = sys::registers(thread.tid);
        let mut code = [0; 3];
        sys::read(thread.tid, registers.instruction_pointer(), &mut code);
        let mut read_tsc = |core| {
            let count = self.nodes[thread.node].clock.read() * 2;
            [Some(count as u32), None, core, Some((count >> 32) as u32)]
        };
        let (leaf, subleaf) = registers.cpuid_inputs();
        let (length, outputs) = match code {
            [0x0f, 0x31, _] => (2, read_tsc(None)),       // rdtsc
            [0x0f, 0x01, 0xf9] => (3, read_tsc(Some(0))), // rdtscp
            [0x0f, 0xa2, _] => (2, cpuid::emulate(leaf, subleaf).map(Some)), // cpuid
            _ => return false,
        };
        registers.set_outputs(outputs);
        registers.set_instruction_pointer(registers.instruction_pointer() + length);
        sys::set_registers(thread.tid, &registers);
        if let Some(handler) = &self.processes[&thread.process].segv_handler {
            space::restore_segv_handler(thread.tid, handler);
        }
        true
    }

    /// Handles a thread group leader that exits before the other threads.
    fn exit_leader(&mut self, id: ThreadId) {
        let tid = self.threads[&id].tid;
        sys::resume(tid, Until::Event, 0);
        while !matches!(proc::state(tid), 'Z' | 'X') {
            std::thread::yield_now();
        }
        self.wake_joiner(id);
        self.threads
            .get_mut(&id)
            .expect("the thread is traced")
            .state = ThreadState::Zombie;
    }

    /// Performs the `CLONE_CHILD_CLEARTID` futex wake, which unblocks a thread that joins this one.
    fn wake_joiner(&mut self, id: ThreadId) {
        let thread = &self.threads[&id];
        if thread.clear_child_tid != 0 {
            self.wake_futex(
                FutexKey::Private(thread.space, thread.clear_child_tid),
                1,
                MATCH_ANY,
            );
        }
    }

    pub(super) fn handle_thread_exit(&mut self, id: ThreadId, exit: Exit) {
        if !matches!(self.threads[&id].state, ThreadState::Zombie) {
            self.wake_joiner(id);
        }
        let thread = self.threads.remove(&id).expect("the thread is traced");
        self.futexes.remove(id);
        if let Exit::Signal(_) = exit {
            self.mark_exiting(thread.process);
        }
        if thread.tid == thread.process {
            self.handle_process_exit(thread.process, thread.node, exit);
        }
        self.drop_unused_spaces();
    }

    fn handle_process_exit(&mut self, process: Tid, node: usize, exit: Exit) {
        self.processes.remove(&process);
        self.threads.retain(|_, thread| thread.process != process);
        self.resume_vfork_parent(process);
        let state = &mut self.nodes[node];
        state.timers.disarm_process(process);
        state.stopped.remove(&process);
        if state.main_pid == process {
            state.exit = Some(exit);
        }
        self.notify_parents(node);
    }

    /// Wakes the threads that wait for a child process, after one has exited or stopped.
    pub(super) fn notify_parents(&mut self, node: usize) {
        self.nodes[node].signal_pending = true;
        let parents = self.threads.iter().filter(|(_, thread)| {
            thread.node == node && matches!(thread.state, ThreadState::Waiting(Wait::Child, _))
        });
        for id in parents.map(|(&id, _)| id).collect::<Vec<_>>() {
            self.make_ready(id, Resume::Restart);
        }
    }
}
