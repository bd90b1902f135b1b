//! A thread of a node: it runs, is ready to, or waits for something that the tracer knows.
//!
//! ```text
//!              ┌──────────── a call that waits ──────────────┐
//!   Ready ──► Running ──► a call that is answered ─┐         ▼
//!     ▲          ▲└────────────────────────────────┘      Waiting ── for time, a futex, files, a signal, a child
//!     └──────────┴── another one's turn ─── what it waits for ──┘
//! ```

use std::os::fd::OwnedFd;

use crate::system::calls::Call;
use crate::system::circles::Circle;
use crate::system::clock::Moment;
use crate::system::sys::{Registers, StopReason, Tid};

/// Threads in the order of their birth, which is the same in each run; their numbers may not be.
pub(crate) type ThreadId = u64;

pub(crate) struct Thread {
    pub(crate) tid: Tid,
    pub(crate) process: Tid,
    pub(crate) node: usize,
    /// Which memory it runs in.
    pub(crate) space: u64,
    pub(crate) state: ThreadState,
    /// The call it made last, and what is left to do when it comes back.
    pub(crate) call: Option<(Call, Option<Continuation>)>,
    /// An address that becomes 0 when it ends; who joins it waits there.
    pub(crate) clears: u64,
    /// How much of a long write is done.
    pub(crate) written: u64,
    /// Calls since it was its turn.
    pub(crate) calls: u32,
    /// The address at which it stops for the [explorer](crate::system::explore), or 0.
    pub(crate) trap: u64,
    /// How often it was interrupted because it computed for long, since it did anything else.
    pub(crate) spun: u32,
    /// CPU time in nanoseconds at the watchdog's last sample.
    pub(crate) cpu_time: u64,
    /// The [way round](Circle) that it was on last, and how often it got onto one.
    pub(crate) circle: Option<Circle>,
    pub(crate) circled: u32,
    /// It is on none, but computes, since its last call.
    pub(crate) computes: bool,
}

pub(crate) enum ThreadState {
    Ready(Resume),
    Running,
    Waiting(Wait, Moment),
    /// Until this child runs another program or ends.
    Parent(Tid),
    /// Its process is ending.
    Dying,
    /// It has ended, and the kernel keeps quiet about it until its process does.
    Vanished,
}

/// How a thread goes on.
pub(crate) enum Resume {
    /// It does what it was about to do. A signal that is there interrupts it.
    Run,
    /// Its call returns this.
    Return(i64),
    /// It makes its call again, from the beginning.
    Again,
    /// Its call was interrupted by a signal; the kernel knows whether that means again.
    Interrupted,
    /// This has yet to be seen to.
    Event(StopReason),
}

/// What a thread waits for.
pub(crate) enum Wait {
    Time,
    Futex,
    Files(PolledFiles),
    /// One that is not among the blocked ones: the thread's own, or these.
    Signal(Option<u64>),
    Child,
    /// Another thread, which may write what it looks for.
    Memory,
    /// Nobody tells of it: the thread tries again.
    Retry(Resume),
}

/// Descriptors, and what has to be written if none gets ready in time.
pub(crate) struct PolledFiles {
    pub(crate) wanted: Vec<(i32, i16)>,
    /// The same ones, for the tracer to look at; none if it may not, or if there are no such ones.
    pub(crate) duplicates: Option<Vec<(OwnedFd, i16)>>,
    pub(crate) results: ReadinessBuffers,
}

/// Where a call tells which descriptors are ready.
pub(crate) enum ReadinessBuffers {
    None,
    /// Nowhere: it reads, or fails.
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

/// What becomes of a call.
pub(crate) enum CallAction {
    /// The kernel answers it, at once.
    Native,
    /// As [`CallAction::Native`], and then something is to be done.
    Then(Continuation),
    /// As [`CallAction::Then`], with other arguments. The program does not see them.
    Instead(Registers, Continuation),
    Return(i64),
    /// The thread waits, until then at most.
    Wait(Wait, Moment),
    /// Others first.
    Yield,
    /// The thread ends, and nobody will tell.
    Vanish,
}

/// What is to be done when a call comes back.
#[derive(PartialEq, Eq)]
pub(crate) enum Continuation {
    /// The file that was made is to have this in it.
    Fill(String),
    /// What was written to this descriptor is safe.
    Sync(i32),
    /// The machine has another name than the kernel told.
    HostName,
    /// If no child had ended the thread waits for one.
    Child,
    /// If somebody else had the lock the thread tries again later.
    Lock,
    /// It was one part of a long write.
    Write,
    /// What is left of a wait that was to last until then is to be written.
    Rest(Moment),
    /// Remember the timer that was made.
    TimerMade,
}
