//! What a thread does when it is its turn: system calls, children, other programs, signals, its end.

use crate::Exit;
use crate::system::Tracer;
use crate::system::calls::{self, Call};
use crate::system::clock::NEVER;
use crate::system::futexes::{ANY, FutexKey};
use crate::system::proc;
use crate::system::processor;
use crate::system::schedule::{RETRY, TURN};
use crate::system::space;
use crate::system::sys::{self, StopReason, Tid, Until};
use crate::system::thread::{CallAction, Continuation, Resume, ThreadId, ThreadState, Wait};

impl Tracer {
    pub(super) fn call(&mut self, id: ThreadId) -> bool {
        let thread = self.threads.get_mut(&id).expect("it runs");
        let node = &mut self.nodes[thread.node];
        thread.calls += 1;
        let others = thread.calls > TURN && !node.ready.is_empty();
        if others || node.clock.is_ahead() {
            self.make_ready(id, Resume::Event(StopReason::Call));
            return false;
        }
        let registers = sys::registers(thread.tid);
        let (tid, process, node) = (thread.tid, thread.process, thread.node);
        let call = Call {
            thread: id,
            tid,
            process,
            node,
            registers,
        };
        if !call.is_output() {
            self.nodes[node].clock.work(1);
        }
        let Some(entry) = calls::entry(registers.call()) else {
            self.disturb("a program made system calls for 32-bit addresses");
            return self.go_on(id, Until::Event, 0);
        };
        if let Some(calls) = &mut self.nodes[node].calls {
            calls.push(call.told(entry.name));
        }
        if let Some((loads, tries)) = self.nodes[node].loads_cpp
            && loads == process
        {
            let done = tries == 0 || space::prepare_cpp(tid);
            self.nodes[node].loads_cpp = (!done).then(|| (process, tries - 1));
        }
        let idled = self.nodes[node].idled;
        let action = (entry.handler)(self, &call);
        if self.nodes[node].idled == idled {
            self.nodes[node].idled = 0;
        }
        let thread = self.threads.get_mut(&id).expect("it runs");
        thread.call = Some((call, None));
        match action {
            CallAction::Native => self.go_on(id, Until::Event, 0),
            CallAction::Then(after) => {
                thread.call.as_mut().expect("just set").1 = Some(after);
                self.go_on(id, Until::Return, 0)
            }
            CallAction::Instead(registers, after) => {
                thread.call.as_mut().expect("just set").1 = Some(after);
                sys::set_registers(tid, &registers);
                self.go_on(id, Until::Return, 0)
            }
            CallAction::Return(result) => self.resume(id, Resume::Return(result)),
            CallAction::Wait(wait, until) => {
                thread.state = ThreadState::Waiting(wait, until);
                false
            }
            CallAction::Yield => {
                self.make_ready(id, Resume::Return(0));
                false
            }
            CallAction::Vanish => {
                self.vanish(id);
                false
            }
        }
    }

    pub(super) fn returned(&mut self, id: ThreadId) -> bool {
        let thread = self.threads.get_mut(&id).expect("it runs");
        let Some((call, Some(after))) = thread.call.take() else {
            return self.go_on(id, Until::Event, 0);
        };
        let mut registers = sys::registers(thread.tid);
        let result = registers.result();
        registers.set_arguments(std::array::from_fn(|index| call.argument(index)));
        if after == Continuation::Write {
            thread.written += result.max(0).cast_unsigned();
            if result > 0 && thread.written < call.argument(2) {
                sys::set_registers(thread.tid, &registers);
                thread.call = Some((call, None));
                return self.resume(id, Resume::Again);
            }
            let written = std::mem::take(&mut thread.written).cast_signed();
            registers.set_result(if written > 0 { written } else { result });
        }
        sys::set_registers(thread.tid, &registers);
        let wait = match after {
            Continuation::Child if !calls::found_child(&call, result) => (Wait::Child, NEVER),
            Continuation::Lock if [libc::EAGAIN, libc::EACCES].contains(&(-result as i32)) => (
                Wait::Retry(Resume::Again),
                self.nodes[call.node].clock.after(RETRY),
            ),
            _ => {
                match after {
                    Continuation::TimerMade if result == 0 => calls::made(self, &call),
                    Continuation::HostName if result == 0 => calls::tell_host_name(&call),
                    Continuation::Sync(fd) if result > 0 => _ = calls::sync_file(self, &call, fd),
                    Continuation::Fill(text) if result >= 0 => {
                        let file = proc::descriptor(call.tid, result as i32);
                        if let Err(error) = std::fs::write(file, text) {
                            self.disturb(&format!("a file of /proc stayed empty: {error}"));
                        }
                    }
                    Continuation::Rest(until) => {
                        calls::tell_rest(&call, self.nodes[call.node].clock.rest(until));
                    }
                    _ => {}
                }
                return self.go_on(id, Until::Event, 0);
            }
        };
        thread.call = Some((call, None));
        thread.state = ThreadState::Waiting(wait.0, wait.1);
        false
    }

    pub(super) fn born(&mut self, id: ThreadId, waits: bool) -> bool {
        let parent = &self.threads[&id];
        let child = sys::event_number(parent.tid);
        let registers = sys::registers(parent.tid);
        let (flags, clears) = calls::clone_arguments(parent.tid, &registers);
        let (node, mut process, mut space) = (parent.node, child, parent.space);
        if !self.born.remove(&child) {
            sys::wait_only(child);
        }
        if flags & libc::CLONE_THREAD as u64 != 0 {
            process = parent.process;
        } else if self.begin(child).is_err() {
            return self.go_on(id, Until::Event, 0);
        }
        if flags & libc::CLONE_VM as u64 == 0 {
            let page = self.spaces.get(&space).cloned();
            space = self.new_id();
            self.spaces.extend(page.map(|page| (space, page)));
        }
        let thread = self.add_thread(child, process, node, space);
        if flags & libc::CLONE_CHILD_CLEARTID as u64 != 0 {
            self.threads.get_mut(&thread).expect("just added").clears = clears;
        }
        self.make_ready(thread, Resume::Run);
        if waits {
            self.threads.get_mut(&id).expect("it runs").state = ThreadState::Parent(child);
            self.go_on(id, Until::Event, 0);
        }
        !waits && self.go_on(id, Until::Event, 0)
    }

    /// A program has been loaded; the process's other threads are gone.
    pub(super) fn exec(&mut self, id: ThreadId) -> bool {
        let thread = &self.threads[&id];
        let (tid, process, node) = (thread.tid, thread.process, thread.node);
        self.threads
            .retain(|&other, thread| other == id || thread.process != process);
        self.release(process);
        self.nodes[node].timers.forget(process);
        let state = self.processes.get_mut(&process).expect("it runs");
        state.timers.clear();
        state.fault_handler = None;
        let space = self.new_id();
        match space::prepare(tid, &mut self.nodes[node].random) {
            Ok(page) => drop(self.spaces.insert(space, page)),
            Err(error) => self.disturb(&format!("a program kept the real clock: {error}")),
        }
        let thread = self.threads.get_mut(&id).expect("it runs");
        (thread.space, thread.clears, thread.call, thread.trap) = (space, 0, None, 0);
        if let Some(explorer) = &mut self.nodes[node].explorer {
            explorer.forget();
        }
        self.forget_spaces();
        self.go_on(id, Until::Event, 0)
    }

    fn forget_spaces(&mut self) {
        let threads = &self.threads;
        self.spaces
            .retain(|&space, _| threads.values().any(|thread| thread.space == space));
    }

    /// A child runs another program or has ended: its parent may go on.
    fn release(&mut self, child: Tid) {
        let waits = |thread: &crate::system::thread::Thread| matches!(thread.state, ThreadState::Parent(of) if of == child);
        let found = self.threads.iter().find(|(_, thread)| waits(thread));
        if let Some((&id, thread)) = found {
            let event = sys::wait_only(thread.tid);
            self.make_ready(id, Resume::Event(event));
        }
    }

    pub(super) fn signal(&mut self, id: ThreadId, signal: i32) -> bool {
        if signal == libc::SIGSEGV && self.emulate(id) {
            // A loop around `rdtsc` must let time pass and other threads run.
            let clock = &mut self.nodes[self.threads[&id].node].clock;
            clock.work(1);
            if clock.is_ahead() {
                self.make_ready(id, Resume::Run);
                return false;
            }
            return self.go_on(id, Until::Event, 0);
        }
        let thread = &self.threads[&id];
        if signal == libc::SIGTRAP
            && let Some(explorer) = &mut self.nodes[thread.node].explorer
        {
            let position = sys::registers(thread.tid).position();
            if let Some(span) = explorer.trapped(position) {
                self.hold(id, Resume::Run, span);
                return false;
            }
            // Or a step that was on its way.
            return self.go_on(id, Until::Event, 0);
        }
        self.go_on(id, Until::Event, signal)
    }

    /// Does what a thread was about to do, if that is an instruction which it is not allowed to execute.
    fn emulate(&mut self, id: ThreadId) -> bool {
        let thread = &self.threads[&id];
        let mut registers = sys::registers(thread.tid);
        let mut code = [0; 3];
        sys::read(thread.tid, registers.position(), &mut code);
        let mut counter = |core| {
            let count = self.nodes[thread.node].clock.look() * 2;
            [Some(count as u32), None, core, Some((count >> 32) as u32)]
        };
        let (leaf, part) = registers.question();
        let (length, answer) = match code {
            [0x0f, 0x31, _] => (2, counter(None)),       // rdtsc
            [0x0f, 0x01, 0xf9] => (3, counter(Some(0))), // rdtscp
            [0x0f, 0xa2, _] => (2, processor::answer(leaf, part).map(Some)), // cpuid
            _ => return false,
        };
        registers.answer(answer);
        registers.set_position(registers.position() + length);
        sys::set_registers(thread.tid, &registers);
        if let Some(handler) = &self.processes[&thread.process].fault_handler {
            space::keep_fault_handler(thread.tid, handler);
        }
        true
    }

    /// The first thread of a process ends before the others.
    fn vanish(&mut self, id: ThreadId) {
        let tid = self.threads[&id].tid;
        sys::go_on(tid, Until::Event, 0);
        while !matches!(proc::state(tid), 'Z' | 'X') {
            std::thread::yield_now();
        }
        self.cleared(id);
        self.threads.get_mut(&id).expect("it ran").state = ThreadState::Vanished;
    }

    /// Wakes who waits for the end of a thread.
    fn cleared(&mut self, id: ThreadId) {
        let thread = &self.threads[&id];
        if thread.clears != 0 {
            self.wake(FutexKey::Private(thread.space, thread.clears), 1, ANY);
        }
    }

    pub(super) fn ended(&mut self, id: ThreadId, exit: Exit) {
        if !matches!(self.threads[&id].state, ThreadState::Vanished) {
            self.cleared(id);
        }
        let thread = self.threads.remove(&id).expect("it ran");
        self.futexes.forget(id);
        if let Exit::Signal(_) = exit {
            self.doom(thread.process);
        }
        if thread.tid == thread.process {
            self.process_ended(thread.process, thread.node, exit);
        }
        self.forget_spaces();
    }

    fn process_ended(&mut self, process: Tid, node: usize, exit: Exit) {
        self.processes.remove(&process);
        self.threads.retain(|_, thread| thread.process != process);
        self.release(process);
        let state = &mut self.nodes[node];
        state.timers.forget(process);
        state.stopped.remove(&process);
        if state.main == process {
            state.exit = Some(exit);
        }
        self.notify_parents(node);
    }

    /// Wakes the threads that wait for a child process, after one has exited or stopped.
    pub(super) fn notify_parents(&mut self, node: usize) {
        self.nodes[node].signalled = true;
        let parents = self.threads.iter().filter(|(_, thread)| {
            thread.node == node && matches!(thread.state, ThreadState::Waiting(Wait::Child, _))
        });
        for id in parents.map(|(&id, _)| id).collect::<Vec<_>>() {
            self.make_ready(id, Resume::Again);
        }
    }
}
