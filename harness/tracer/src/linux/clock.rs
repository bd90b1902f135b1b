//! The time that one node's processes see.
//!
//! ```text
//!   run ──┬────────┬───────┬──────────────►  stands still while a node runs
//!   node  └─ reads ┘ waits └─ reads … limit  each look at the clock takes a while
//! ```
//!
//! A clock that stood still while a program runs would give equal time stamps, and a program that
//! waits for it to move would wait for ever. So each look moves it on, and by more than a microsecond: .NET
//! does something twice as often again and again until that takes so long.
//! What else a program could do for ever takes no time at first, and after more of it than any program
//! needs to start ever more: so an endless loop gets through a minute in some 200,000 steps, and in a third
//! of them once it has started. Who comes to rest in between may begin anew.
//! At [`Clock::LEAD`] ahead of the run the node has to stop and let the others catch up.

/// What a node's clocks show, in nanoseconds. Times here are the node's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// The time at the first look since the last wait.
    pub(crate) base: u64,
    /// The looks since then.
    pub(crate) looks: u64,
    /// What it did since it last came to rest, but for what clients asked for.
    work: i64,
    /// How much of that takes no time.
    free: i64,
    /// Whether it once did so much that it had to be slowed down.
    pub(crate) is_endless: bool,
    /// Past this the node lets others go on.
    pub(crate) limit: u64,
    /// How much more a wall clock shows.
    pub(crate) wall: u64,
    pace: Pace,
}

/// How the node's time follows the run's: from this moment on, this much faster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Pace {
    run: u64,
    node: u64,
    /// Nanoseconds per millisecond.
    gain: i64,
}

/// When something ends, by one of a node's clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moment {
    pub(crate) time: u64,
    /// The time of day, which may be set meanwhile.
    pub(crate) wall: bool,
}

/// Later than everything.
pub(crate) const NEVER: Moment = Moment {
    time: u64::MAX,
    wall: false,
};

impl Clock {
    /// What a steady clock shows when the run begins: a machine is up for a while already.
    pub(crate) const START: u64 = 1_000_000_000_000;
    /// A wall clock shows 14 November 2023 then, if it is not set.
    const WALL: u64 = 1_700_000_000_000_000_000 - Clock::START;
    /// How far a node may be ahead of the run.
    const LEAD: u64 = 1_000_000;
    /// What one look takes. It is also written down in the functions that run in the node.
    const LOOK: u64 = 1_100;
    /// How many pieces of work are free while a program starts, and later. Each tenth of that more, the
    /// next ones take twice as long, up to a millisecond.
    const FREE: i64 = 100_000;
    const FREE_LATER: i64 = 30_000;
    /// After so many times twice as long a piece takes longer than natively.
    const SLOW: i64 = 4;
    /// Who waits for so long has come to rest.
    const REST: u64 = 1_000_000;
    /// How many pieces each request of a client may cost every node, and each byte more than a request has
    /// that is for one thing: it may ask for thousands.
    const REQUEST: i64 = 200;
    const BYTE: i64 = 20;
    const USUAL: usize = 250;

    pub(crate) fn new() -> Clock {
        let pace = Pace {
            run: 0,
            node: Clock::START,
            gain: 0,
        };
        Clock {
            base: Clock::START,
            looks: 0,
            work: 0,
            free: Clock::FREE,
            is_endless: false,
            limit: 0,
            wall: Clock::WALL,
            pace,
        }
    }

    /// The time now, without a look.
    pub(crate) fn now(&self) -> u64 {
        self.base + Clock::LOOK * self.looks
    }

    /// A look at the clock.
    pub(crate) fn look(&mut self) -> u64 {
        self.looks += 1;
        self.now()
    }

    /// Something that nobody does without end, unless it is in a loop that has none.
    pub(crate) fn work(&mut self, pieces: u64) {
        self.work += pieces as i64;
        let late = self.work - self.free;
        if late >= 0 {
            let slower = late / (self.free / 10);
            self.is_endless |= slower >= Clock::SLOW;
            self.base += pieces * (1_000 << slower.min(10));
        }
    }

    /// It has started: it says something.
    pub(crate) fn speak(&mut self) {
        self.free = Clock::FREE_LATER;
    }

    /// Returns whether the node has written to stdout.
    pub(crate) fn has_started(&self) -> bool {
        self.free == Clock::FREE_LATER
    }

    /// A client asked for something, here or elsewhere: what follows has an end.
    pub(crate) fn request(&mut self, bytes: usize) {
        let more = Clock::BYTE * bytes.saturating_sub(Clock::USUAL) as i64;
        self.work = (self.work - Clock::REQUEST).max(self.work.min(0)) - more;
    }

    /// Something took this long.
    pub(crate) fn spend(&mut self, span: u64) {
        self.base += span;
    }

    /// The run has come so far, and the node may go on. Tells whether it had `waited` for that, or could
    /// have gone on before.
    pub(crate) fn reach(&mut self, run: u64, waited: bool) {
        let time = self.node_time(run);
        self.limit = time + Clock::LEAD;
        if time > self.now() {
            if waited && time - self.now() >= Clock::REST {
                self.work = 0;
            }
            self.base = time;
            self.looks = 0;
        }
    }

    pub(crate) fn is_ahead(&self) -> bool {
        self.now() > self.limit
    }

    /// From this moment of the run on, the time of day is ahead by so much, and all clocks gain so many
    /// nanoseconds per millisecond.
    pub(crate) fn set(&mut self, run: u64, ahead: u64, gain: i64) {
        self.wall = Clock::WALL + ahead;
        self.pace = Pace {
            run,
            node: self.node_time(run),
            gain,
        };
    }

    fn node_time(&self, run: u64) -> u64 {
        let Pace {
            run: since,
            node,
            gain,
        } = self.pace;
        let passed = run.saturating_sub(since);
        let gained = i128::from(passed) * i128::from(gain) / i128::from(MILLISECOND);
        node + passed.saturating_add_signed(gained as i64)
    }

    /// This moment of the run.
    pub(crate) fn moment(&self, run: u64) -> Moment {
        Moment {
            time: self.node_time(run),
            wall: false,
        }
    }

    /// When a moment comes, by the run's time.
    pub(crate) fn run_time(&self, moment: Moment) -> u64 {
        let Pace { run, node, gain } = self.pace;
        let passed = u128::from(self.steady(moment).saturating_sub(node)) * MILLISECOND as u128;
        run + passed.div_ceil((MILLISECOND + gain) as u128) as u64
    }

    /// When a moment comes, by the steady clock.
    pub(crate) fn steady(&self, moment: Moment) -> u64 {
        if moment.wall {
            moment.time.saturating_sub(self.wall)
        } else {
            moment.time
        }
    }

    /// How long it is until then.
    pub(crate) fn rest(&self, moment: Moment) -> u64 {
        self.steady(moment).saturating_sub(self.now())
    }

    /// The moment when so much time has passed.
    pub(crate) fn after(&self, span: u64) -> Moment {
        Moment {
            time: self.now().saturating_add(span),
            wall: false,
        }
    }
}

const MILLISECOND: i64 = 1_000_000;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_look_at_the_clock_shows_a_later_time() {
        let mut clock = Clock::new();
        let looks: Vec<u64> = (0..1_000).map(|_| clock.look()).collect();
        assert!(looks.windows(2).all(|pair| pair[0] + 1_000 < pair[1]));
    }

    #[test]
    fn who_waits_for_the_clock_to_move_does_not_look_at_it_for_long() {
        let mut clock = Clock::new();
        clock.reach(0, true);
        while !clock.is_ahead() {
            clock.look();
        }
        assert!(clock.looks < 1_000, "{} looks", clock.looks);
    }

    #[test]
    fn what_never_ends_gets_through_a_minute_in_some_steps_and_what_does_takes_no_time() {
        let mut clock = Clock::new();
        clock.work(Clock::FREE as u64 - 1);
        assert_eq!(clock.now(), Clock::START);
        let mut steps = 0_u64;
        while clock.now() < Clock::START + 60 * 1_000_000_000 {
            clock.work(1);
            // To wait for a moment is no rest.
            clock.reach(clock.now() - Clock::START + 1_000, true);
            steps += 1;
        }
        assert!((100_000..300_000).contains(&steps), "{steps}");
        clock.reach(70_000_000_000, true);
        clock.work(1);
        assert_eq!(clock.now(), Clock::START + 70_000_000_000);
    }

    #[test]
    fn a_request_for_a_thousand_things_pays_for_the_work_on_each() {
        for (bytes, slowed) in [(80, true), (8_000, false)] {
            let mut clock = Clock::new();
            clock.speak();
            clock.request(bytes);
            clock.work(100_000);
            assert_eq!(clock.is_endless, slowed, "{bytes} bytes");
        }
    }

    #[test]
    fn a_clock_never_goes_back() {
        let mut clock = Clock::new();
        clock.reach(100, true);
        clock.spend(50);
        clock.reach(120, true);
        assert_eq!(clock.now(), Clock::START + 150);
    }

    #[test]
    fn a_clock_that_was_set_and_runs_faster_ends_waits_earlier() {
        let mut clock = Clock::new();
        clock.reach(1_000, true);
        let (span, day) = (
            clock.after(2_000_000),
            Moment {
                time: clock.now() + clock.wall + 2_000_000,
                wall: true,
            },
        );
        assert_eq!(
            [span, day].map(|moment| clock.run_time(moment)),
            [2_001_000; 2]
        );
        clock.set(1_000, 500_000, 1_000_000);
        assert_eq!(
            [span, day].map(|moment| clock.run_time(moment)),
            [1_001_000, 751_000]
        );
        clock.reach(1_001_000, true);
        assert_eq!(clock.now(), span.time);
        clock.set(1_001_000, 0, 0);
        assert_eq!(clock.run_time(clock.after(5)), 1_001_005);
    }
}
