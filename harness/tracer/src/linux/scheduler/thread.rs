//! The scheduling state of a traced thread.
//!
//! ```text
//!   Ready ──► Running ── blocking call ──► Waiting (timeout, futex, file, signal or child)
//!     ▲          │                            │
//!     ├── yield ─┘                            │
//!     └──────────────── wakeup ───────────────┘
//! ```

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::num::NonZeroU64;
use std::ops::{Index, IndexMut};
use std::os::fd::OwnedFd;
use std::rc::Rc;

use rustc_hash::FxHashMap;
use rustix::event::PollFlags;

use crate::system::arch::{self, Registers};
use crate::system::calls::call::{Call, ThreadId};
use crate::system::calls::locks::LockWait;
use crate::system::calls::{EncodedNames, OpenSocket, Poller};
use crate::system::disk::{DelayedCall, Handling};
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::sys::{self, StopReason, Tid};
use crate::system::network::stack::{SocketId, Stack};
use crate::system::scheduler::spin_loop::SpinLoop;
use crate::system::time::clock::{Deadline, MILLISECOND};

/// The retry interval in nanoseconds for conditions of which the tracer is not notified.
pub(crate) const RETRY_INTERVAL: u64 = MILLISECOND;

/// The affinity mask that contains every simulated CPU.
pub(crate) const ALL_CPUS: u8 = (1 << crate::CPU_COUNT) - 1;

pub(crate) struct Thread {
    pub(crate) tid: Tid,
    pub(crate) process: Tid,
    /// A pidfd for `process`.
    pub(crate) pidfd: Rc<OwnedFd>,
    pub(crate) node: usize,
    /// The identifier of the thread's address space.
    pub(crate) space: u64,
    pub(crate) state: ThreadState,
    /// The `CLONE_CHILD_CLEARTID` address, on which a joining thread waits.
    pub(crate) clear_child_tid: Option<NonZeroU64>,
    /// The address of the [explorer](crate::system::scheduler::explore)'s breakpoint in this thread.
    pub(crate) breakpoint: Option<u64>,
    /// The [sync points](crate::system::program::sync_points) of the thread's program, if the node has
    /// an explorer and they are known.
    pub(crate) sync_points: Option<Rc<[u64]>>,
    /// The nice value that the program sees.
    pub(crate) nice: i32,
    /// The CPU affinity mask that the program sees.
    pub(crate) affinity: u8,

    /// The most recent system call.
    pub(crate) call: Option<Call>,
    /// The work to do when `call` returns.
    pub(crate) continuation: Option<Continuation>,
    /// The progress of `call`, if it has had to wait for a socket, a pipe or a System V object.
    pub(crate) transfer: Option<Transfer>,
    /// The state of the latest `F_SETLKW`, if it had to wait.
    pub(crate) lock_wait: Option<LockWait>,
    /// The number of system calls in the current time slice.
    pub(crate) slice_syscalls: u32,
    /// The state with which the tracer lengthens the short sleeps of a background thread. It is
    /// `None` if the thread may be handling requests, because its sleeps must then end on time.
    pub(crate) poller: Option<Poller>,

    /// The number of times in a row that the watchdog has preempted the thread, without any other
    /// ptrace stop in between.
    pub(crate) preemptions: u32,
    /// CPU time in nanoseconds at the last of those preemptions.
    pub(crate) cpu_time_at_preemption: u64,
    /// CPU time in nanoseconds at the watchdog's last sample.
    pub(crate) cpu_time: u64,
    /// The spin loop in which the thread is parked.
    pub(crate) spin_loop: Option<SpinLoop>,
    /// The number of spin loops that were detected so far, except while the explorer was stalling
    /// another thread.
    pub(crate) spin_count: u32,
    /// The number of steps in the longest spin loop that was detected, or zero.
    pub(crate) longest_spin: u32,
    /// `true` from a stall of the explorer until the thread runs again.
    pub(crate) is_stalled: bool,
    /// `true` if spin loop detection has found no loop since the last ptrace stop.
    pub(crate) is_computing: bool,
    /// `true` if the thread is in a system call at whose exit it stops only to tell the watchdog.
    pub(crate) is_in_watched_call: bool,
    /// `true` if the watchdog has sent an interrupt since the thread last entered a system call.
    pub(crate) was_interrupted: bool,
}

impl Thread {
    pub(crate) fn new(tid: Tid, process: Tid, pidfd: Rc<OwnedFd>, node: usize, space: u64) -> Self {
        Thread {
            tid,
            process,
            pidfd,
            node,
            space,
            state: ThreadState::Running,
            clear_child_tid: None,
            breakpoint: None,
            sync_points: None,
            nice: 0,
            affinity: ALL_CPUS,
            call: None,
            continuation: None,
            transfer: None,
            lock_wait: None,
            slice_syscalls: 0,
            poller: None,
            preemptions: 0,
            cpu_time_at_preemption: 0,
            cpu_time: 0,
            spin_loop: None,
            spin_count: 0,
            longest_spin: 0,
            is_stalled: false,
            is_computing: false,
            is_in_watched_call: false,
            was_interrupted: false,
        }
    }

    /// Returns `true` for the thread group leader, whose TID is the PID of its process.
    pub(crate) fn is_leader(&self) -> bool {
        self.tid == self.process
    }

    pub(crate) fn is_exiting(&self) -> bool {
        matches!(self.state, ThreadState::Exiting)
    }

    /// Records the system call in which the thread is stopped, without a continuation.
    pub(crate) fn enter_call(&mut self, call: Call) {
        self.call = Some(call);
        self.continuation = None;
        self.transfer = None;
    }

    /// Returns `true` if the thread is in a call that has had to wait for this simulated socket.
    pub(crate) fn is_using(&self, id: SocketId) -> bool {
        let socket = self.transfer.and_then(|transfer| transfer.socket);
        socket.is_some_and(|socket| socket.id == id)
    }

    /// Returns the system call of a thread that is stopped in one.
    pub(crate) fn current_call(&self) -> &Call {
        self.call.as_ref().expect("the thread is in a system call")
    }

    /// Makes the kernel skip the current system call, which then returns `result`.
    pub(crate) fn set_result(&self, result: i64) {
        // The thread has not run since these registers were saved, except for injected calls.
        let mut registers = self.current_call().registers;
        registers.skip_syscall(result);
        sys::set_registers(self.tid, &registers);
    }

    /// Makes a thread that is at the exit of its system call execute the call again.
    pub(crate) fn rewind_call(&self) {
        let mut registers = self.current_call().registers;
        registers.rewind_syscall();
        sys::set_registers(self.tid, &registers);
    }

    /// Removes the explorer's breakpoint if it would keep the thread from executing its next
    /// instruction. The scheduler restores the breakpoint when it resumes the thread.
    pub(crate) fn lift_repeating_breakpoint(&mut self) {
        if arch::BREAKPOINT_REPEATS && self.breakpoint.take().is_some() {
            arch::set_breakpoint(self.tid, None);
        }
    }

    /// Discards what referred to the previous program.
    pub(crate) fn reset_after_exec(&mut self, space: u64) {
        self.space = space;
        self.clear_child_tid = None;
        self.breakpoint = None;
        self.call = None;
        self.continuation = None;
    }
}

/// The threads of all nodes, in creation order. Indexing panics for a thread that has exited.
#[derive(Default)]
pub(crate) struct Threads {
    /// A hash map for speed, because each ptrace stop looks up threads many times. `ids` has the
    /// order.
    by_id: FxHashMap<ThreadId, Box<Thread>>,
    ids: BTreeSet<ThreadId>,
    /// The threads of each node, in the order of `ids`.
    by_node: Vec<Vec<ThreadId>>,
}

/// A thread in the state [`ThreadState::Waiting`].
pub(crate) struct BlockedThread<'a> {
    pub(crate) id: ThreadId,
    pub(crate) thread: &'a Thread,
    pub(crate) wait: &'a Wait,
    pub(crate) deadline: Deadline,
}

impl Threads {
    pub(crate) fn get(&self, id: ThreadId) -> Option<&Thread> {
        self.by_id.get(&id).map(Box::as_ref)
    }

    pub(crate) fn get_mut(&mut self, id: ThreadId) -> Option<&mut Thread> {
        self.by_id.get_mut(&id).map(Box::as_mut)
    }

    /// Adds a thread, whose `id` must exceed all earlier ones.
    pub(crate) fn insert(&mut self, id: ThreadId, thread: Thread) {
        if self.by_node.len() <= thread.node {
            self.by_node.resize_with(thread.node + 1, Vec::new);
        }
        self.by_node[thread.node].push(id);
        self.ids.insert(id);
        self.by_id.insert(id, Box::new(thread));
    }

    pub(crate) fn remove(&mut self, id: ThreadId) -> Thread {
        let thread = self.by_id.remove(&id).expect("the thread is traced");
        self.ids.remove(&id);
        self.by_node[thread.node].retain(|&other| other != id);
        *thread
    }

    pub(crate) fn retain(&mut self, keep: impl Fn(ThreadId, &Thread) -> bool) {
        let removed: Vec<ThreadId> = self
            .iter()
            .filter(|&(id, thread)| !keep(id, thread))
            .map(|(id, _)| id)
            .collect();
        for id in removed {
            self.remove(id);
        }
    }

    pub(crate) fn find(&self, matches: impl Fn(&Thread) -> bool) -> Option<ThreadId> {
        let (id, _) = self.iter().find(|(_, thread)| matches(thread))?;
        Some(id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (ThreadId, &Thread)> {
        self.ids.iter().map(|&id| (id, &self[id]))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &Thread> {
        self.ids.iter().map(|&id| &self[id])
    }

    pub(crate) fn update_all(&mut self, update: impl Fn(&mut Thread)) {
        for id in &self.ids {
            update(self.by_id.get_mut(id).expect("the thread is traced"));
        }
    }

    /// Returns the number of threads of a node.
    pub(crate) fn count(&self, node: usize) -> usize {
        self.by_node.get(node).map_or(0, Vec::len)
    }

    pub(crate) fn ids_of_node(&self, node: usize) -> impl Iterator<Item = ThreadId> {
        let ids = self.by_node.get(node).map_or(&[][..], Vec::as_slice);
        ids.iter().copied()
    }

    pub(crate) fn of_node(&self, node: usize) -> impl Iterator<Item = &Thread> {
        self.ids_of_node(node).map(|id| &self[id])
    }

    /// Iterates over the blocked threads of a node.
    pub(crate) fn blocked(&self, node: usize) -> impl Iterator<Item = BlockedThread<'_>> {
        self.ids_of_node(node).filter_map(|id| {
            let thread = &self[id];
            let ThreadState::Waiting(wait, deadline) = &thread.state else {
                return None;
            };
            Some(BlockedThread {
                id,
                thread,
                wait,
                deadline: *deadline,
            })
        })
    }

    /// Marks all threads of a process as exiting. The scheduler waits for them before it continues.
    pub(crate) fn mark_exiting(&mut self, process: Tid) {
        self.update_all(|thread| {
            if thread.process == process {
                thread.state = ThreadState::Exiting;
            }
        });
    }

    /// Returns the system call at whose entry a thread is stopped.
    pub(crate) fn read_call(&self, id: ThreadId) -> Call {
        let thread = &self[id];
        Call {
            thread: id,
            tid: thread.tid,
            process: thread.process,
            node: thread.node,
            registers: sys::registers(thread.tid),
            pidfd: Rc::clone(&thread.pidfd),
            disk_handling: OnceCell::new(),
            pollfds: OnceCell::new(),
            socket: OnceCell::new(),
            first_file: OnceCell::new(),
        }
    }
}

impl Index<ThreadId> for Threads {
    type Output = Thread;

    fn index(&self, id: ThreadId) -> &Thread {
        self.get(id).expect("the thread is traced")
    }
}

impl IndexMut<ThreadId> for Threads {
    fn index_mut(&mut self, id: ThreadId) -> &mut Thread {
        self.get_mut(id).expect("the thread is traced")
    }
}

/// The state of the running thread after the tracer has handled one of its stops.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flow {
    /// The thread was resumed, and the tracer must wait for its next stop.
    Running,
    /// The thread has blocked, yielded or exited.
    Descheduled,
}

pub(crate) enum ThreadState {
    Ready(Resume),
    Running,
    Waiting(Wait, Deadline),
    /// Blocked in `vfork` until this child calls `execve` or exits.
    VforkParent(Tid),
    /// The thread's process is exiting.
    Exiting,
    /// A thread group leader that has exited. `waitpid` reports this only when the process exits.
    Zombie,
}

/// The way in which a ready thread resumes.
pub(crate) enum Resume {
    /// Continues unchanged. A pending signal interrupts its system call.
    Run,
    /// Like [`Resume::Run`], but continues the time slice in which the thread wrote output.
    AfterOutput,
    /// Skips the system call, which returns this value.
    Return(i64),
    /// Lets a disk call take effect.
    Disk(DelayedCall),
    /// Runs the handler of the system call again, because a file descriptor has become ready.
    Reenter,
    /// Executes the system call again.
    Restart,
    /// Fails the system call with this `ERESTART*` error, so that the kernel decides whether to
    /// restart it.
    Interrupted(i64),
    /// Handles this deferred ptrace stop first.
    Event(StopReason),
}

impl Resume {
    /// Skips the system call, which fails with `errno`.
    pub(crate) fn fail(errno: i32) -> Resume {
        Resume::Return(-i64::from(errno))
    }
}

/// The event for which a blocked thread waits.
pub(crate) enum Wait {
    Time,
    /// The end of a very short sleep, which is `extension` nanoseconds later than the thread asked for.
    ShortSleep {
        extension: u64,
    },
    Futex,
    Files(PolledFiles),
    Socket(SocketWait),
    /// A signal that is not blocked, or is in the set `awaited`.
    Signal {
        awaited: u64,
    },
    /// A change of a System V object. `changes` is the node's count of such changes at the start of
    /// the wait.
    Ipc {
        changes: u64,
    },
    Child,
    /// The latency of a disk call. A signal does not interrupt it.
    Disk(DelayedCall),
    /// A memory write by another thread, which may end a spin loop.
    Memory,
    /// An event of which the tracer is not notified. The thread retries at its deadline.
    Retry(Resume),
}

/// A call on a socket, a pipe or a System V object that is waiting. Its handler runs again when the wait ends.
#[derive(Clone, Copy)]
pub(crate) struct Transfer {
    /// The socket, if it is simulated.
    pub(crate) socket: Option<OpenSocket>,
    /// The number of bytes or messages that the call has transferred.
    pub(crate) done: u64,
    /// The end of the call's timeout.
    pub(crate) deadline: Deadline,
}

/// A wait for a simulated socket. It ends once the socket has changed since the start of the wait,
/// and has one of `events`.
pub(crate) struct SocketWait {
    id: SocketId,
    events: PollFlags,
    /// The socket's number of notifications at the start of the wait.
    notifications: u64,
}

impl SocketWait {
    pub(crate) fn new(id: SocketId, events: PollFlags, stack: &Stack) -> SocketWait {
        SocketWait {
            id,
            events: events | PollFlags::ERR | PollFlags::HUP,
            notifications: stack[id].notifications,
        }
    }

    pub(crate) fn is_over(&self, stack: &Stack) -> bool {
        stack[self.id].notifications != self.notifications
            && stack.poll(self.id).intersects(self.events)
    }
}

/// A file descriptor of a thread, and the `POLL*` events for which the thread waits on it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Interest {
    pub(crate) fd: i32,
    pub(crate) events: i16,
}

impl Interest {
    pub(crate) fn readable(fd: i32) -> Interest {
        Interest {
            fd,
            events: libc::POLLIN,
        }
    }

    pub(crate) fn writable(fd: i32) -> Interest {
        Interest {
            fd,
            events: libc::POLLOUT,
        }
    }

    /// Returns the events that `poll` reports, which always include errors and hangups.
    pub(crate) fn reported_events(self) -> PollFlags {
        PollFlags::from_bits_retain(self.events.cast_unsigned()) | PollFlags::ERR | PollFlags::HUP
    }
}

/// The file descriptors on which a thread waits, and the buffers to clear on a timeout.
pub(crate) struct PolledFiles {
    /// The simulated sockets, with the events of interest.
    pub(crate) sockets: Vec<(SocketId, PollFlags)>,
    /// All other files.
    pub(crate) interests: Vec<Interest>,
    pub(crate) probe: Probe,
    pub(crate) results: ReadinessBuffers,
}

/// The means by which the tracer finds out whether the file descriptors of a thread are ready.
pub(crate) enum Probe {
    /// The thread waits only for the stdin of this node, so the tracer inspects its own end of that
    /// pipe.
    Stdin { node: usize },
    /// The tracer's duplicate for each interest.
    Duplicates(Duplicate<Vec<OwnedFd>>),
    /// There is no way to tell, because `pidfd_getfd` is denied or a file descriptor is invalid.
    Unavailable,
}

/// The buffers in which a system call reports ready file descriptors.
pub(crate) enum ReadinessBuffers {
    None,
    /// No buffers. The call is a read, which fails with `EAGAIN` on a timeout.
    Read,
    Poll {
        address: u64,
        count: usize,
    },
    Select {
        /// The addresses of the sets for reading, writing and exceptions.
        sets: [Option<u64>; 3],
        count: usize,
    },
}

/// The decision of a system call handler.
pub(crate) enum CallAction {
    /// Lets the kernel execute the call, which will not block.
    Native,
    /// Lets the kernel execute the call, and then runs a continuation.
    Then(Continuation),
    /// Like [`CallAction::Then`], but with modified registers. The arguments are restored
    /// afterward.
    Rewrite(Box<Registers>, Continuation),
    Return(i64),
    /// Blocks the thread until the event occurs or the deadline is reached.
    Wait(Wait, Deadline),
    /// Blocks a transfer until the event occurs or its timeout ends.
    Suspend(Wait, Transfer),
    /// Moves the thread to the back of the run queue. The call returns 0.
    Yield,
    /// Lets a thread group leader exit, which `waitpid` will not report.
    ExitLeader,
}

impl CallAction {
    /// Skips the system call, which fails with `errno`.
    pub(crate) fn fail(errno: i32) -> CallAction {
        CallAction::Return(-i64::from(errno))
    }
}

impl From<rustix::io::Errno> for CallAction {
    fn from(error: rustix::io::Errno) -> CallAction {
        CallAction::fail(error.raw_os_error())
    }
}

impl From<rustix::io::Result<i64>> for CallAction {
    /// Skips the system call, which has this result.
    fn from(result: rustix::io::Result<i64>) -> CallAction {
        result.map_or_else(CallAction::from, CallAction::Return)
    }
}

/// The work to do when a system call returns.
#[derive(PartialEq, Eq)]
pub(crate) enum Continuation {
    /// Writes these contents to the new memfd.
    FillFile(String),
    /// Records the effect of a disk call.
    Disk(Handling),
    /// Lets the signal that the call has sent take effect.
    SentSignal,
    /// Decodes the abstract names of Unix sockets.
    DecodeNames(EncodedNames),
    /// Replaces the usage of the file system in the result of `statfs`.
    FileSystemUsage,
    /// Replaces the hostname in the result of `uname`.
    Hostname,
    /// Blocks the thread if no child has changed state, unless the call has `WNOHANG`.
    WaitForChild,
    /// Retries later if the file lock is held.
    RetryLock,
    /// Does nothing but restore the arguments.
    RestoreArguments,
    /// Writes the time remaining until this deadline to the call's timeout argument.
    RemainingTime(Deadline),
    /// Records the timer that `timer_create` has created.
    RegisterTimer,
}
