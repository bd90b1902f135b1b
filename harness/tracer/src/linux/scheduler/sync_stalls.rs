//! Chooses when a thread stalls at a [sync point](crate::system::program::sync_points).
//!
//! A node has one hardware breakpoint, which moves to a random sync point every few milliseconds.
//! While a thread is stalled there, the breakpoint is off, so that the other threads can overtake it.
//!
//! ```text
//!   breakpoint   A    C   B ┐         ┌ B    A   C ┐   ┌ C
//!   stall                   └─────────┘            └───┘
//! ```
//!
//! Each stall is followed by a *rest* of twice its length, in which the node normally does not
//! stall. The node is thus slower than usual, but catches up with its work. With that rule alone,
//! code that runs often, such as request handlers, would get nearly all stalls, and a timer's code
//! hardly any. The first hits of each [`Site`] may therefore stall during a rest. The remainder of
//! the interrupted rest is then *owed*: it is added to the next rest. A node that owes too much
//! does not stall.

use std::collections::BTreeMap;

use rand::RngExt as _;
use rand::seq::IteratorRandom as _;
use swelkie_protocol::Rng;

use crate::system::arch::Registers;
use crate::system::scheduler::explore::Explorer;
use crate::system::scheduler::thread::Thread;
use crate::system::time::clock::MILLISECOND;

/// The maximum length of a *stay*, the time for which the breakpoint remains at one sync point, in
/// nanoseconds.
const MAX_STAY: u64 = 10 * MILLISECOND;
/// The number of hits that end a stay. Each costs a ptrace stop, and a loop may have thousands.
const MAX_HITS_PER_STAY: u32 = 8;
/// The maximum number of lines that other threads write to stdout before a stall ends.
const MAX_LINES_PER_STALL: u32 = 4;
/// The length of the rest after a stall, as a multiple of the length of the stall.
const REST_FACTOR: u64 = 2;
/// The number of hits for which a site counts as new.
const NEW_SITE_HITS: u32 = 2;
/// The maximum rest that a node may owe when it stalls at a new site, in nanoseconds.
const MAX_OWED_REST: u64 = 200 * MILLISECOND;

/// An instruction, and a hint at its callers. Many programs take all their locks in one helper
/// function, and the depth of the stack tells the uses of that function apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Site {
    address: u64,
    /// The stack pointer modulo the alignment of stacks, so that it is the same in every thread.
    depth: u64,
    /// `true` for the first thread of a process. Its stack is not aligned, so its `depth` cannot be
    /// compared with that of other threads.
    is_leader: bool,
}

impl Site {
    /// Returns the site at which a `thread` with these `registers` is stopped.
    pub(crate) fn of(thread: &Thread, registers: &Registers) -> Site {
        /// The size of Go's smallest stacks, in bytes. The stacks of OS threads are aligned to
        /// pages, and thus to this size too.
        const STACK_ALIGNMENT: u64 = 2048;

        Site {
            address: registers.instruction_pointer(),
            depth: registers.stack_pointer() % STACK_ALIGNMENT,
            is_leader: thread.is_leader(),
        }
    }
}

/// The state of one node. Times are in nanoseconds on the node's clock.
pub(crate) struct SyncStalls {
    rng: Rng,
    breakpoint: Option<u64>,
    /// The time at which the breakpoint moves.
    next_move: u64,
    /// The number of hits until the breakpoint is turned off for the rest of its stay.
    hits_left: u32,
    /// The address of the latest stall, until the breakpoint has returned there.
    stall_address: Option<u64>,
    stalled_until: u64,
    /// The number of lines of output that end the current stall early.
    lines_left: u32,
    /// The time at which the node has rested for all stalls so far.
    rested_at: u64,
    hit_counts: BTreeMap<Site, u32>,
}

impl SyncStalls {
    pub(super) fn new(rng: Rng) -> SyncStalls {
        SyncStalls {
            rng,
            breakpoint: None,
            next_move: 0,
            hits_left: 0,
            stall_address: None,
            stalled_until: 0,
            lines_left: 0,
            rested_at: 0,
            hit_counts: BTreeMap::new(),
        }
    }

    /// Returns the address of the breakpoint for a process with these sorted sync `points`.
    pub(super) fn breakpoint(&self, points: &[u64]) -> Option<u64> {
        self.breakpoint
            .filter(|address| points.binary_search(address).is_ok())
    }

    /// Moves the breakpoint if that is due. `points` are those of the thread that is about to run,
    /// and must not be empty.
    pub(super) fn poll(&mut self, now: u64, points: &[u64]) {
        if now < self.next_move.max(self.stalled_until) {
            return;
        }

        // Half of the moves go to code that is known to run. The other half discover more of it.
        let known_site = self.hit_counts.keys().choose(&mut self.rng);
        let candidate = match known_site {
            Some(site) if self.rng.random() => site.address,
            _ => points[self.rng.random_range(0..points.len())],
        };

        // After a stall, put the breakpoint back at the same address, because the thread may take a
        // lock there again.
        self.breakpoint = Some(self.stall_address.take().unwrap_or(candidate));
        self.hits_left = MAX_HITS_PER_STAY;
        self.next_move = now + self.rng.random_range(0..MAX_STAY);
    }

    /// Handles a SIGTRAP at `site`. Returns the delay if the thread should stall.
    pub(super) fn handle_trap(&mut self, now: u64, site: Site) -> Option<u64> {
        if self.breakpoint != Some(site.address) {
            return None;
        }

        let delay = self.choose_delay(now, site);
        self.hits_left -= 1;
        if delay.is_some() {
            self.stall_address = self.breakpoint.take();
            self.next_move = now;
        } else if self.hits_left == 0 {
            self.breakpoint = None;
        }
        delay
    }

    /// Counts a hit of `site`. Returns the delay if the thread should stall there.
    pub(super) fn choose_delay(&mut self, now: u64, site: Site) -> Option<u64> {
        const MAX_DELAY: u64 = Explorer::MAX_DELAY;

        if now < self.stalled_until {
            return None;
        }
        let hit_count = self.hit_counts.entry(site).or_default();
        *hit_count = hit_count.saturating_add(1);
        let owed_rest = self.rested_at.saturating_sub(now);

        let delay = if *hit_count <= NEW_SITE_HITS && owed_rest <= MAX_OWED_REST {
            // A new site may never be hit again, so stall long enough for another request to
            // arrive.
            self.rng.random_range(MAX_DELAY / 2..=MAX_DELAY)
        } else if owed_rest == 0 && self.rng.random_ratio(1, 3) {
            // Stall at only a third of the hits. Otherwise only the first lock of a handler would
            // ever stall. Most of these stalls are short, so that there is time for many.
            let limit = MAX_DELAY >> self.rng.random_range(0..5);
            self.rng.random_range(1..=limit)
        } else {
            return None;
        };
        self.stalled_until = now + delay;
        self.rested_at = self.stalled_until + owed_rest + REST_FACTOR * delay;
        self.lines_left = self.rng.random_range(1..=MAX_LINES_PER_STALL);
        Some(delay)
    }

    /// Records a line on stdout. Returns `true` if that ends the stall.
    ///
    /// A few lines show that other threads have overtaken the stalled one. A busy node thus has many
    /// short stalls, and a quiet node has few long ones.
    pub(super) fn observe_line(&mut self, now: u64) -> bool {
        if now >= self.stalled_until || self.lines_left == 0 {
            return false;
        }
        self.lines_left -= 1;
        if self.lines_left > 0 {
            return false;
        }

        let unused = self.stalled_until - now;
        self.stalled_until = now;
        self.rested_at -= (1 + REST_FACTOR) * unused;
        true
    }

    /// Requests no further stalls.
    pub(super) fn stop(&mut self) {
        self.stalled_until = u64::MAX;
        self.lines_left = 0;
        self.breakpoint = None;
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;

    use super::*;
    use crate::system::time::clock::{MICROSECOND, SECOND};

    fn site(address: u64) -> Site {
        Site {
            address,
            depth: 0,
            is_leader: false,
        }
    }

    #[test]
    fn node_runs_most_of_the_time_even_if_every_site_is_new() {
        let mut stalls = SyncStalls::new(Seed(1).rng());
        let mut now = 0;
        let mut stalled_time = 0;
        while now < 10 * SECOND {
            let delay = stalls.choose_delay(now, site(now)).unwrap_or(0);
            assert!(delay <= Explorer::MAX_DELAY);
            stalled_time += delay;
            now += delay + 100 * MICROSECOND;
        }
        assert!(
            (3 * SECOND..7 * SECOND / 2).contains(&stalled_time),
            "{stalled_time}"
        );
    }

    #[test]
    fn rare_site_stalls_while_a_frequent_one_rests() {
        let mut stalls = SyncStalls::new(Seed(1).rng());
        let now: u64 =
            (0..NEW_SITE_HITS).fold(0, |now, _| now + stalls.choose_delay(now, site(1)).unwrap());
        assert_eq!(stalls.choose_delay(now, site(1)), None);
        assert!(stalls.choose_delay(now, site(2)).is_some());
    }

    #[test]
    fn output_of_other_threads_ends_a_stall() {
        let mut stalls = SyncStalls::new(Seed(1).rng());
        stalls.poll(0, &[7]);
        assert!(stalls.handle_trap(0, site(7)).is_some());
        assert_eq!(stalls.breakpoint(&[7]), None);

        assert!((0..MAX_LINES_PER_STALL).any(|_| stalls.observe_line(MILLISECOND)));
        assert_eq!(stalls.rested_at, (1 + REST_FACTOR) * MILLISECOND);
        stalls.poll(MILLISECOND, &[7]);
        assert_eq!(stalls.breakpoint(&[7]), Some(7));
    }
}
