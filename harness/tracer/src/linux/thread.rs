//! The scheduling state of a traced thread.
//!
//! ```text
//!   Ready ──► Running ── blocking call ──► Waiting (timeout, futex, file, signal or child)
//!     ▲          │                            │
//!     ├── yield ─┘                            │
//!     └──────────────── wakeup ───────────────┘
//! ```

use std::os::fd::OwnedFd;
use std::rc::Rc;

use crate::system::calls::{Call, DiskEffect};
use crate::system::clock::Deadline;
use crate::system::spin_loop::SpinLoop;
use crate::system::sys::{Registers, StopReason, Tid};

/// A thread identifier that is assigned in creation order. Unlike a TID, it is deterministic.
pub(crate) type ThreadId = u64;

pub(crate) struct Thread {
    pub(crate) tid: Tid,
    pub(crate) process: Tid,
    /// A pidfd for `process`.
    pub(crate) pidfd: Rc<OwnedFd>,
    pub(crate) node: usize,
    /// The identifier of the thread's address space.
    pub(crate) space: u64,
    pub(crate) state: ThreadState,
    /// The most recent system call, and the work to do when it returns.
    pub(crate) call: Option<(Call, Option<Continuation>)>,
    /// The `CLONE_CHILD_CLEARTID` address, on which a joining thread waits. 0 if there is none.
    pub(crate) clear_child_tid: u64,
    /// The number of bytes written so far of a write that was split into chunks.
    pub(crate) written: u64,
    /// The number of system calls in the current time slice.
    pub(crate) slice_syscalls: u32,
    /// The address of the [explorer](crate::system::explore)'s breakpoint in this thread, or 0.
    pub(crate) breakpoint: u64,
    /// The number of consecutive preemptions without any other ptrace stop.
    pub(crate) preemptions: u32,
    /// CPU time in nanoseconds at the watchdog's last sample.
    pub(crate) cpu_time: u64,
    /// The spin loop in which the thread is parked. `spin_count` is the number detected so far.
    pub(crate) spin_loop: Option<SpinLoop>,
    pub(crate) spin_count: u32,
    /// `true` if spin loop detection has found no loop since the last ptrace stop.
    pub(crate) is_computing: bool,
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
    Disk(DiskEffect),
    /// Executes the system call again.
    Restart,
    /// Fails the system call with `ERESTARTSYS`, so that the kernel decides whether to restart it.
    Interrupted,
    /// Handles this deferred ptrace stop first.
    Event(StopReason),
}

/// The event for which a blocked thread waits.
pub(crate) enum Wait {
    Time,
    Futex,
    Files(PolledFiles),
    /// A signal that is not blocked by the given mask, or by the thread's own mask if `None`.
    Signal(Option<u64>),
    Child,
    /// The latency of a disk call. A signal does not interrupt it.
    Disk(DiskEffect),
    /// A memory write by another thread, which may end a spin loop.
    Memory,
    /// An event of which the tracer is not notified. The thread retries at its deadline.
    Retry(Resume),
}

/// The file descriptors on which a thread waits, and the buffers to clear on a timeout.
pub(crate) struct PolledFiles {
    pub(crate) interests: Vec<(i32, i16)>,
    /// The tracer's duplicates. `None` if `pidfd_getfd` is denied or a file descriptor is invalid.
    pub(crate) duplicates: Option<Vec<(OwnedFd, i16)>>,
    pub(crate) results: ReadinessBuffers,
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
        sets: [u64; 3],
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
    Rewrite(Registers, Continuation),
    Return(i64),
    /// Blocks the thread until the event occurs or the deadline is reached.
    Wait(Wait, Deadline),
    /// Moves the thread to the back of the run queue. The call returns 0.
    Yield,
    /// Lets a thread group leader exit, which `waitpid` will not report.
    ExitLeader,
}

/// The work to do when a system call returns.
#[derive(PartialEq, Eq)]
pub(crate) enum Continuation {
    /// Writes these contents to the new memfd.
    FillFile(String),
    /// Records the effect of a disk call.
    Disk(DiskEffect),
    /// Replaces the hostname in the result of `uname`.
    Hostname,
    /// Blocks the thread if no child has changed state.
    WaitForChild,
    /// Retries later if the file lock is held.
    RetryLock,
    /// Halts the node if the write produced output.
    HaltAfterOutput,
    /// Continues a write that was split into chunks.
    ContinueWrite,
    /// Writes the time remaining until this deadline to the call's timeout argument.
    RemainingTime(Deadline),
    /// Records the timer that `timer_create` has created.
    RegisterTimer,
}
