//! Preempts threads in order to find races.
//!
//! Normally, one thread runs at a time and is only descheduled when it blocks, so threads rarely
//! interleave. The explorer stalls a thread for a while, as Linux may do at any instruction. The other
//! threads and the network continue meanwhile.
//!
//! If the [sync points](crate::system::program::sync_points) of a program are known, its threads stall
//! there, as [`SyncStalls`] decides. The threads of any other program stall before they write to
//! stdout, and at addresses that the explorer learns:
//!
//! ```text
//!   learn   single-step a thread after a system call, and record the instruction addresses
//!   trap    set a hardware breakpoint at a random recorded address, and stall the thread there
//! ```
//!
//! Single-stepping is slow and breakpoints are free, so each node learns for only a few thousand
//! steps. This method therefore misses code that runs long after a system call, such as a handler
//! whose request is decoded first.

use std::collections::BTreeSet;

use swelkie_protocol::Seed;

use crate::RandomSource;
use crate::system::arch::Registers;
use crate::system::scheduler::sync_stalls::{Site, SyncStalls};
use crate::system::scheduler::thread::Thread;
use crate::system::time::clock::Clock;

pub(crate) struct Explorer {
    random: RandomSource,
    sync_stalls: SyncStalls,
    /// The node time after which the next stall occurs.
    next_stall: u64,
    /// Once the time of the next stall has come, threads are resumed this many more times before
    /// the stall occurs.
    resumptions_left: u64,
    /// The recorded instruction addresses.
    addresses: BTreeSet<u64>,
    /// The remaining budget of single steps.
    steps_left: u64,
    breakpoint: Option<Breakpoint>,
}

/// A breakpoint that stalls a thread for `delay` nanoseconds, after ignoring `skips` hits.
struct Breakpoint {
    address: u64,
    skips: u64,
    delay: u64,
}

/// A request to single-step a thread and then stall it for `delay` nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Stall {
    pub(crate) instructions: u64,
    pub(crate) delay: u64,
}

impl Explorer {
    /// The maximum time between two stalls, in nanoseconds.
    const MAX_INTERVAL: u64 = 50_000_000;
    const MAX_RESUMPTIONS: u64 = 20;
    /// The maximum number of single steps per stall, and per node.
    const MAX_STEPS_PER_STALL: u64 = 4_000;
    const STEP_BUDGET: u64 = 8_000;
    const MAX_SKIPS: u64 = 4;
    /// The maximum duration of a stall, in nanoseconds.
    pub(super) const MAX_DELAY: u64 = 30_000_000;

    pub(crate) fn new(mut random: RandomSource) -> Explorer {
        let mut seed = [0; 8];
        random(&mut seed);
        let mut explorer = Explorer {
            random,
            sync_stalls: SyncStalls::new(Seed(u64::from_le_bytes(seed)).rng()),
            next_stall: Clock::START,
            resumptions_left: 0,
            addresses: BTreeSet::new(),
            steps_left: Explorer::STEP_BUDGET,
            breakpoint: None,
        };
        explorer.schedule_next_stall(Clock::START);
        explorer
    }

    fn random_below(&mut self, bound: u64) -> u64 {
        let mut bytes = [0; 8];
        (self.random)(&mut bytes);
        u64::from_le_bytes(bytes) % bound
    }

    fn schedule_next_stall(&mut self, now: u64) {
        self.next_stall = now + self.random_below(Explorer::MAX_INTERVAL);
        self.resumptions_left = self.random_below(Explorer::MAX_RESUMPTIONS);
    }

    /// Called before a thread resumes. Returns a stall if the thread should be single-stepped.
    ///
    /// Single steps are slow. Once their budget is spent, a breakpoint at one of the addresses that
    /// they reached takes the place of the stall.
    pub(crate) fn poll_stall(&mut self, now: u64, thread: &Thread) -> Option<Stall> {
        if let Some(points) = &thread.sync_points {
            self.sync_stalls.poll(now, points);
            return None;
        }
        if now < self.next_stall {
            return None;
        }
        // Skip a random number of resumptions, so that the stall does not always hit the first one
        // after a wakeup.
        if self.resumptions_left > 0 {
            self.resumptions_left -= 1;
            return None;
        }

        self.schedule_next_stall(now);
        let delay = 1 + self.random_below(Explorer::MAX_DELAY);
        if self.steps_left == 0 {
            self.choose_breakpoint(delay);
            return None;
        }

        let wanted = self.random_below(Explorer::MAX_STEPS_PER_STALL);
        Some(Stall {
            instructions: wanted.min(self.steps_left),
            delay,
        })
    }

    /// Moves the breakpoint to a random recorded address, if there is any.
    fn choose_breakpoint(&mut self, delay: u64) {
        let index = self.random_below(self.addresses.len().max(1) as u64);
        if let Some(&address) = self.addresses.iter().nth(index as usize) {
            self.breakpoint = Some(Breakpoint {
                address,
                skips: self.random_below(Explorer::MAX_SKIPS),
                delay,
            });
        }
    }

    /// Records an address that a single step has reached.
    pub(crate) fn record_address(&mut self, address: u64) {
        self.steps_left = self.steps_left.saturating_sub(1);
        self.addresses.insert(address);
    }

    /// Returns the address of the breakpoint that `thread` should have.
    pub(crate) fn breakpoint(&self, thread: &Thread) -> Option<u64> {
        match &thread.sync_points {
            Some(points) => self.sync_stalls.breakpoint(points),
            None => Some(self.breakpoint.as_ref()?.address),
        }
    }

    /// Handles a write to stdout. Returns the delay in nanoseconds if the thread should stall first.
    pub(crate) fn handle_output(&mut self, now: u64, site: Site) -> Option<u64> {
        self.sync_stalls.choose_delay(now, site)
    }

    /// Records a line on stdout. Returns `true` if the node's stalled threads should continue.
    pub(crate) fn observe_line(&mut self, now: u64) -> bool {
        self.sync_stalls.observe_line(now)
    }

    /// Handles a SIGTRAP of `thread`. Returns the delay in nanoseconds if the thread should stall.
    pub(crate) fn handle_trap(
        &mut self,
        now: u64,
        thread: &Thread,
        registers: &Registers,
    ) -> Option<u64> {
        if thread.sync_points.is_some() {
            return self
                .sync_stalls
                .handle_trap(now, Site::of(thread, registers));
        }

        let breakpoint = self.breakpoint.as_mut()?;
        if breakpoint.address != registers.instruction_pointer() {
            return None;
        }
        if breakpoint.skips > 0 {
            breakpoint.skips -= 1;
            return None;
        }
        self.breakpoint.take().map(|breakpoint| breakpoint.delay)
    }

    /// Requests no further stalls.
    pub(super) fn stop(&mut self) {
        self.next_stall = u64::MAX;
        self.sync_stalls.stop();
        self.breakpoint = None;
    }

    /// Discards the recorded addresses after an `execve`.
    pub(crate) fn reset(&mut self) {
        self.addresses.clear();
        self.breakpoint = None;
    }
}
