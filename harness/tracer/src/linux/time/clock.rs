//! The virtual clock of one node.
//!
//! ```text
//!   run ──┬────────┬────────┬──────────────►  does not advance while a node runs
//!   node  └─ reads ┘ blocks └─ reads … limit  each read advances the node's clock
//! ```
//!
//! The *run time* is the virtual time of the whole run, which all nodes share. Each node also has
//! its own clock. A frozen clock would return duplicate timestamps, and a program that polls it
//! would never make progress. Each read therefore advances the clock. The step exceeds 1 µs,
//! because .NET calibrates a loop by doubling its length until two reads of the clock are that far
//! apart.
//!
//! Many programs take their random numbers from the clock, so its last digits must be as irregular
//! as those of a real clock. A node therefore [wakes slightly late](Clock::wakeup_time), and a read
//! costs a prime number of nanoseconds.
//!
//! Other operations that a program could repeat forever count as units of *work*. Work is free up
//! to an allowance that exceeds what most programs need to start. Beyond that, a unit takes a
//! microsecond, which is about the native cost of a system call. An infinite loop would take hours to
//! cover a run at that price, so the scheduler eventually [throttles](Clock::throttle) the node. The
//! count is reset whenever the node becomes idle.
//!
//! A node that is [`Clock::MAX_LEAD`] ahead of the run must stop until the other nodes have caught
//! up.

use rand::RngExt as _;
use rustix::io::{Errno, Result};
use swelkie_protocol::Seed;

use crate::Load;

/// Durations in nanoseconds.
pub(crate) const MICROSECOND: u64 = 1_000;
pub(crate) const MILLISECOND: u64 = 1_000_000;
pub(crate) const SECOND: u64 = 1_000_000_000;
/// The denominator of a drift.
const PPM: i64 = 1_000_000;

/// The clocks of one node. Times are in nanoseconds on the node's monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The index of the node in the tracer.
    node: usize,
    /// The time excluding the cost of `reads`.
    pub(crate) base: u64,
    /// The number of clock reads since the node was last woken.
    pub(crate) reads: u64,
    /// The units of work since the node was last idle, minus the credit for client requests.
    work: i64,
    /// `true` if the node has written to stdout.
    has_started: bool,
    /// The value of `work` at which the node was throttled, if it is. The cost of work grows from
    /// there on.
    throttled_from: Option<i64>,
    pub(crate) peak_load: Load,
    /// The total time in which the node has not run.
    idle_time: u64,
    /// The time after which the node must yield to other nodes.
    pub(crate) limit: u64,
    /// The offset of the wall clock from the monotonic clock.
    pub(crate) wall_offset: u64,
    /// The wall-clock time at the start of the run without skew, in nanoseconds since 1970.
    start_date: u64,
    rate: Rate,
}

/// A linear mapping from run time to node time: a reference point on both clocks, and a drift.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Rate {
    run: u64,
    node: u64,
    /// The drift in parts per million.
    drift_ppm: i64,
}

/// An absolute time on one of a node's clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Deadline {
    pub(crate) time: u64,
    pub(crate) clock: ClockKind,
}

impl Deadline {
    /// Returns `true` if the deadline can be reached while the tracer runs no thread of the node.
    /// `is_spinning` is `true` if one of them is parked in a spin loop.
    pub(crate) fn passes_while_parked(self, is_spinning: bool) -> bool {
        self != NEVER && (is_spinning || self.clock != ClockKind::Cpu)
    }
}

/// The quantity that a clock measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockKind {
    Monotonic,
    /// The date, which may be stepped before a deadline is reached.
    Wall,
    /// The virtual time in which any thread of the node has run. It stands for the CPU time of each
    /// thread and process.
    Cpu,
}

impl ClockKind {
    /// Returns the kind of the clock `id`, or `EINVAL` if there is no such clock.
    pub(crate) fn of(id: libc::clockid_t) -> Result<ClockKind> {
        match id {
            libc::CLOCK_REALTIME
            | libc::CLOCK_REALTIME_COARSE
            | libc::CLOCK_REALTIME_ALARM
            | libc::CLOCK_TAI => Ok(ClockKind::Wall),
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME
            | libc::CLOCK_BOOTTIME_ALARM => Ok(ClockKind::Monotonic),
            // A negative id encodes a process or a thread.
            libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID | ..0 => {
                Ok(ClockKind::Cpu)
            }
            _ => Err(Errno::INVAL),
        }
    }
}

/// A deadline that is never reached.
pub(crate) const NEVER: Deadline = Deadline {
    time: u64::MAX,
    clock: ClockKind::Monotonic,
};

impl Clock {
    /// The monotonic time at the start of the run, as if the machine had been up for 1,000 s.
    pub(crate) const START: u64 = 1_000_000_000_000;
    /// The maximum time by which a node may be ahead of the run.
    const MAX_LEAD: u64 = 1_000_000;
    /// The time that one clock read takes. It is prime, so that consecutive reads go through all
    /// remainders of an expression such as `nanos % 4`.
    pub(crate) const READ_COST: u64 = 1_163;
    /// The units of work that are free during startup, and after startup.
    const FREE_STARTUP_WORK: i64 = 100_000;
    const FREE_WORK: i64 = 30_000;
    /// The minimum wait after which a node counts as idle.
    const IDLE_THRESHOLD: u64 = 1_000_000;
    /// The units of work that every node may do for free per client request, and per byte by which
    /// the request exceeds a typical size. Large requests earn more because they may ask for
    /// thousands of items.
    const CREDIT_PER_REQUEST: i64 = 200;
    const CREDIT_PER_BYTE: i64 = 20;
    const TYPICAL_REQUEST_BYTES: usize = 250;

    /// Creates the clock of `node` for a run that starts at `start_date`, in nanoseconds since 1970.
    pub(crate) fn new(node: usize, start_date: u64) -> Clock {
        let rate = Rate {
            run: 0,
            node: Clock::START,
            drift_ppm: 0,
        };
        Clock {
            node,
            base: Clock::START,
            reads: 0,
            work: 0,
            has_started: false,
            throttled_from: None,
            peak_load: Load::Normal,
            idle_time: 0,
            limit: 0,
            wall_offset: start_date.saturating_sub(Clock::START),
            start_date,
            rate,
        }
    }

    /// Returns the current time without advancing the clock.
    pub(crate) fn now(&self) -> u64 {
        self.base + Clock::READ_COST * self.reads
    }

    /// Like [`Clock::now`], but returns the wall-clock time.
    pub(crate) fn wall_time(&self) -> u64 {
        self.now() + self.wall_offset
    }

    /// Advances the clock by the cost of one read and returns the new time.
    pub(crate) fn read(&mut self) -> u64 {
        self.reads += 1;
        self.now()
    }

    /// Like [`Clock::read`], but returns the wall-clock time.
    pub(crate) fn read_wall(&mut self) -> u64 {
        self.read() + self.wall_offset
    }

    /// Like [`Clock::read`], for any kind of clock.
    pub(crate) fn read_kind(&mut self, kind: ClockKind) -> u64 {
        self.read();
        self.time_on(kind)
    }

    fn time_on(&self, kind: ClockKind) -> u64 {
        match kind {
            ClockKind::Monotonic => self.now(),
            ClockKind::Wall => self.wall_time(),
            ClockKind::Cpu => self.now() - Clock::START - self.idle_time,
        }
    }

    /// Charges for work that a program could repeat forever in an infinite loop.
    pub(crate) fn charge_work(&mut self, units: u64) {
        const WORK_PER_DOUBLING: i64 = 3_000;
        const MAX_DOUBLINGS: i64 = 10;

        self.work += units as i64;
        if self.work < self.free_work() {
            return;
        }

        let excess = self.throttled_from.map_or(0, |start| self.work - start);
        let doublings = (excess / WORK_PER_DOUBLING).clamp(0, MAX_DOUBLINGS);
        self.base += units * (MICROSECOND << doublings);

        let load = if doublings > 0 {
            Load::Throttled
        } else {
            Load::Busy
        };
        self.peak_load = self.peak_load.max(load);
    }

    /// Returns the units of work since the node was last idle.
    pub(crate) fn work(&self) -> i64 {
        self.work
    }

    /// Lets the cost of work grow exponentially, up to a millisecond per unit, until the node is idle.
    pub(crate) fn throttle(&mut self) {
        self.throttled_from.get_or_insert(self.work);
    }

    /// Returns the units of work that take no time.
    fn free_work(&self) -> i64 {
        if self.has_started {
            Clock::FREE_WORK
        } else {
            Clock::FREE_STARTUP_WORK
        }
    }

    /// Marks the end of startup, which is the node's first write to stdout.
    pub(crate) fn mark_started(&mut self) {
        self.has_started = true;
    }

    /// Returns `true` if the node has written to stdout.
    pub(crate) fn has_started(&self) -> bool {
        self.has_started
    }

    /// Allows the node more free work, because a client has sent a request of `bytes` bytes to this
    /// node or to another one.
    pub(crate) fn credit_request(&mut self, bytes: usize) {
        // The fixed credit only cancels work that has already been done. The credit for size can
        // make `work` negative, and so also pays for future work.
        if self.work > 0 {
            self.work = (self.work - Clock::CREDIT_PER_REQUEST).max(0);
        }
        let excess_bytes = bytes.saturating_sub(Clock::TYPICAL_REQUEST_BYTES);
        self.work -= Clock::CREDIT_PER_BYTE * excess_bytes as i64;
    }

    /// Advances the clock by `duration` nanoseconds.
    pub(crate) fn advance(&mut self, duration: u64) {
        self.base += duration;
    }

    /// Like [`Clock::advance`], for time in which the node does not use the CPU.
    pub(crate) fn advance_idle(&mut self, duration: u64) {
        self.base += duration;
        self.idle_time += duration;
    }

    /// Advances the clock to the run time `run`, and allows the node to continue. `was_blocked` is
    /// `true` if the node had no runnable threads until then.
    pub(crate) fn catch_up(&mut self, run: u64, was_blocked: bool) {
        let time = self.node_time(run);
        self.limit = time + Clock::MAX_LEAD;
        if time > self.now() {
            if was_blocked && time - self.now() >= Clock::IDLE_THRESHOLD {
                self.work = 0;
                self.throttled_from = None;
            }

            let wakeup = self.wakeup_time(time);
            self.idle_time += wakeup - self.now();
            self.base = wakeup;
            self.reads = 0;
        }
    }

    /// Returns the time at which the node wakes if it is due at `due`. It is less than 2 µs late.
    ///
    /// The node wakes during the next whole microsecond, whose nanoseconds are dealt out to the nodes
    /// at random. Nodes that are due together thus read the same microsecond, as they may on a real
    /// machine, but never the same nanosecond. Independent random delays would not do, because two
    /// of 25 nodes would get the same delay in every fourth wakeup.
    fn wakeup_time(&self, due: u64) -> u64 {
        /// The largest prime below 1,000. Modulo a prime, every stride gives a permutation, so this
        /// many nodes get different nanoseconds.
        const SLOTS: u64 = 997;

        let microsecond = due.next_multiple_of(MICROSECOND);
        let mut rng = Seed(microsecond ^ self.start_date).rng();
        let first = rng.random_range(0..SLOTS);
        let stride = rng.random_range(1..SLOTS);
        microsecond + (first + stride * self.node as u64) % SLOTS
    }

    /// Like [`Clock::catch_up`], for a node with a thread that has used the CPU in a spin loop.
    pub(crate) fn catch_up_spinning(&mut self, run: u64, was_blocked: bool) {
        let idle_time = self.idle_time;
        self.catch_up(run, was_blocked);
        self.idle_time = idle_time;
    }

    pub(crate) fn is_ahead(&self) -> bool {
        self.now() > self.limit
    }

    /// Sets the wall-clock offset in nanoseconds, and the drift of all clocks in parts per million,
    /// effective from the run time `run`. By then, `elapsed` nanoseconds have passed on the clocks.
    pub(crate) fn set_skew(&mut self, run: u64, elapsed: u64, offset: i128, drift_ppm: i64) {
        // The wall clock cannot be before 1970, and must leave room to advance.
        let wall_offset = i128::from(self.start_date) - i128::from(Clock::START) + offset;
        self.wall_offset = wall_offset.clamp(0, i64::MAX.into()) as u64;
        self.rate = Rate {
            run,
            node: Clock::START + elapsed,
            drift_ppm,
        };
    }

    fn node_time(&self, run: u64) -> u64 {
        let elapsed = run.saturating_sub(self.rate.run);
        let drift = i128::from(elapsed) * i128::from(self.rate.drift_ppm) / i128::from(PPM);
        self.rate.node + elapsed.saturating_add_signed(drift as i64)
    }

    /// Converts a run time to a deadline on the node's monotonic clock.
    pub(crate) fn deadline_at(&self, run: u64) -> Deadline {
        Deadline {
            time: self.node_time(run),
            clock: ClockKind::Monotonic,
        }
    }

    /// Converts a deadline to run time.
    pub(crate) fn run_time(&self, deadline: Deadline) -> u64 {
        let node_elapsed = self.to_monotonic(deadline).saturating_sub(self.rate.node);
        let speed_ppm = (PPM + self.rate.drift_ppm) as u128;
        let run_elapsed = (u128::from(node_elapsed) * PPM as u128).div_ceil(speed_ppm);

        // On a slow clock, a distant deadline may be beyond the range of run times.
        self.rate
            .run
            .saturating_add(u64::try_from(run_elapsed).unwrap_or(u64::MAX))
    }

    /// Returns the run time that corresponds to the node's current time.
    pub(crate) fn current_run_time(&self) -> u64 {
        self.run_time(self.after(0))
    }

    /// Converts a deadline to monotonic time. For CPU time, the node is assumed to keep running.
    pub(crate) fn to_monotonic(self, deadline: Deadline) -> u64 {
        match deadline.clock {
            ClockKind::Monotonic => deadline.time,
            ClockKind::Wall => deadline.time.saturating_sub(self.wall_offset),
            ClockKind::Cpu => deadline.time.saturating_add(Clock::START + self.idle_time),
        }
    }

    /// Returns the time remaining until a deadline.
    pub(crate) fn remaining(&self, deadline: Deadline) -> u64 {
        self.to_monotonic(deadline).saturating_sub(self.now())
    }

    /// Returns the deadline that is `duration` nanoseconds from now.
    pub(crate) fn after(&self, duration: u64) -> Deadline {
        Deadline {
            time: self.now().saturating_add(duration),
            clock: ClockKind::Monotonic,
        }
    }

    /// Returns the deadline of a sleep or a timer on a clock of this `kind`. A relative `time` is not
    /// affected by steps of the wall clock.
    pub(crate) fn deadline(&self, kind: ClockKind, time: u64, is_absolute: bool) -> Deadline {
        match kind {
            _ if is_absolute => Deadline { time, clock: kind },
            ClockKind::Monotonic | ClockKind::Wall => self.after(time),
            ClockKind::Cpu => Deadline {
                time: self.time_on(kind).saturating_add(time),
                clock: kind,
            },
        }
    }

    /// Like [`Clock::after`], but returns [`NEVER`] if there is no timeout.
    pub(crate) fn after_timeout(&self, timeout: Option<u64>) -> Deadline {
        timeout.map_or(NEVER, |timeout| self.after(timeout))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const START_DATE: u64 = 2_000_000_000_000_000_000;

    #[test]
    fn each_read_advances_the_clock() {
        let mut clock = Clock::new(0, START_DATE);
        let reads: Vec<u64> = (0..1_000).map(|_| clock.read()).collect();
        assert!(reads.windows(2).all(|pair| pair[0] + 1_000 < pair[1]));
    }

    #[test]
    fn nodes_wake_slightly_late_and_never_at_the_same_nanosecond() {
        for millisecond in 1..100 {
            let mut wakeups = BTreeSet::new();
            for node in 0..500 {
                // Some nodes are due together, and others almost together.
                let due = millisecond * MILLISECOND + node as u64 / 10 * 37;
                let mut clock = Clock::new(node, START_DATE);
                clock.catch_up(due, true);

                assert!((due..due + 2 * MICROSECOND).contains(&clock.current_run_time()));
                assert!(wakeups.insert(clock.now()));
            }
        }
    }

    #[test]
    fn last_digits_are_evenly_distributed() {
        const SAMPLES_PER_REMAINDER: u64 = 400;

        for pause in [0, 100 * MILLISECOND] {
            for modulus in [2, 3, 4, 5, 24, 100] {
                let mut clock = Clock::new(0, START_DATE);
                let mut counts = vec![0; modulus as usize];
                for sample in 0..SAMPLES_PER_REMAINDER * modulus {
                    clock.catch_up(sample * pause, true);
                    counts[(clock.read() % modulus) as usize] += 1;
                }
                // The bounds are five standard deviations from the mean.
                let is_even = counts.iter().all(|count| (300..500).contains(count));
                assert!(is_even, "every {pause} ns: {counts:?}");
            }
        }
    }

    #[test]
    fn polling_the_clock_reaches_the_limit() {
        let mut clock = Clock::new(0, START_DATE);
        clock.catch_up(0, true);
        while !clock.is_ahead() {
            clock.read();
        }
        assert!(clock.reads < 1_000, "{} reads", clock.reads);
    }

    #[test]
    fn only_excess_work_takes_time() {
        let mut clock = Clock::new(0, START_DATE);
        clock.charge_work(Clock::FREE_STARTUP_WORK as u64 - 1);
        assert_eq!(clock.now(), Clock::START);
        for _ in 0..1_000_000 {
            clock.charge_work(1);
        }
        assert_eq!(clock.now(), Clock::START + SECOND);
        assert_eq!(clock.peak_load, Load::Busy);

        clock.throttle();
        let mut steps = 0_u64;
        while clock.now() < Clock::START + 60 * SECOND {
            clock.charge_work(1);
            // Such a short wait does not count as idle.
            clock.catch_up(clock.now() - Clock::START + 1_000, true);
            steps += 1;
        }
        assert!(steps < 100_000, "{steps}");
        assert_eq!(clock.peak_load, Load::Throttled);
        clock.catch_up(70_000_000_000, true);
        let woken_at = clock.now();
        clock.charge_work(1);
        assert_eq!(clock.now(), woken_at);
    }

    #[test]
    fn large_request_earns_more_credit() {
        for (bytes, load) in [(80, Load::Busy), (8_000, Load::Normal)] {
            let mut clock = Clock::new(0, START_DATE);
            clock.mark_started();
            clock.credit_request(bytes);
            clock.charge_work(100_000);
            assert_eq!(clock.peak_load, load, "{bytes} bytes");
        }
    }

    #[test]
    fn clock_is_monotonic() {
        let mut clock = Clock::new(0, START_DATE);
        clock.catch_up(100, true);
        clock.advance(50);
        let before = clock.now();
        clock.catch_up(120, true);
        assert_eq!(clock.now(), before);
    }

    #[test]
    fn slow_clock_reaches_its_deadlines() {
        let mut clock = Clock::new(0, START_DATE);
        clock.set_skew(0, 0, -5_000, -999_999);
        assert_eq!(clock.run_time(clock.after(u64::MAX / 2)), u64::MAX);
        let deadline = clock.after(7);
        assert_eq!(clock.run_time(deadline), 7_000_000);
        clock.catch_up(7_000_000, true);
        assert_eq!(clock.remaining(deadline), 0);
    }

    #[test]
    fn skew_and_drift_move_deadlines() {
        let mut clock = Clock::new(0, START_DATE);
        clock.advance(1_000);
        let monotonic = clock.after(2_000_000);
        let wall = Deadline {
            time: clock.now() + clock.wall_offset + 2_000_000,
            clock: ClockKind::Wall,
        };
        assert_eq!(
            [monotonic, wall].map(|deadline| clock.run_time(deadline)),
            [2_001_000; 2]
        );
        clock.set_skew(1_000, 1_000, 500_000, 1_000_000);
        assert_eq!(
            [monotonic, wall].map(|deadline| clock.run_time(deadline)),
            [1_001_000, 751_000]
        );
        assert_eq!(clock.deadline_at(1_001_000), monotonic);
        clock.advance(2_000_000);
        clock.set_skew(1_001_000, 2_001_000, 0, 0);
        assert_eq!(clock.run_time(clock.after(5)), 1_001_005);
    }
}
