//! The queue from which worker threads take the runs of a wave.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::Rung;
use super::clock::used_up;

/// The order in which the runs of several tests are started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunOrder {
    /// All runs of one test, then all runs of the next test.
    ByTest,
    /// One run of each test in turn.
    RoundRobin,
}

/// A run that is to be played now.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// The index of its rung.
    pub rung: usize,
    /// Its seed.
    pub seed: u64,
    /// Which run with this seed, from 1.
    pub repetition: u32,
    /// Its place in the order of the wave.
    pub order: u64,
    /// When its rung began and what budget that has, if any.
    pub deadline: Option<(Instant, Duration)>,
}

/// The runs of a wave that have not begun.
pub struct RunQueue<'a> {
    rungs: &'a [Rung],
    wave: Vec<Queued>,
    /// The indices in `wave` of the tests that may have runs left. The first one is next.
    pending: VecDeque<usize>,
    run_order: RunOrder,
    order: u64,
    closed: bool,
}

/// A rung of a wave.
struct Queued {
    rung: usize,
    /// How many of its runs have begun, and when the first did.
    begun: u64,
    since: Option<Instant>,
    /// Its budget is used up.
    spent: bool,
}

impl<'a> RunQueue<'a> {
    pub fn new(rungs: &'a [Rung], wave: &[usize], run_order: RunOrder) -> RunQueue<'a> {
        let place = |&rung: &usize| Queued {
            rung,
            begun: 0,
            since: None,
            spent: false,
        };
        RunQueue {
            rungs,
            wave: wave.iter().map(place).collect(),
            pending: (0..wave.len()).collect(),
            run_order,
            order: 0,
            closed: false,
        }
    }

    /// Gives nothing more.
    pub fn close(&mut self) {
        self.closed = true;
    }

    /// The next run.
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn next(&mut self) -> Option<Job> {
        while !self.closed
            && let Some(&index) = self.pending.front()
        {
            let place = &mut self.wave[index];
            let rung = &self.rungs[place.rung];
            let since = *place.since.get_or_insert_with(Instant::now);
            let gone = since.elapsed();
            let next = rung.turn(place.begun);
            place.spent |= next.is_some() && rung.budget.is_some_and(|budget| gone >= budget);
            let enough = rung.seeds.during().is_some_and(|during| gone >= during);
            // One run is played in any case, however short the time.
            let over = place.spent || enough && place.begun > 0;
            let Some((seed, repetition)) = next.filter(|_| !over) else {
                self.pending.pop_front();
                continue;
            };
            if self.run_order == RunOrder::RoundRobin {
                self.pending.rotate_left(1);
            }
            place.begun += 1;
            self.order += 1;
            return Some(Job {
                rung: place.rung,
                seed,
                repetition,
                order: self.order,
                deadline: rung.budget.map(|budget| (since, budget)),
            });
        }
        None
    }

    /// Why a rung was not played to its end, if that is its own doing.
    pub fn why_closed(&self, rung: usize) -> Option<String> {
        let place = self.wave.iter().find(|place| place.rung == rung)?;
        let rung = &self.rungs[place.rung];
        let budget = rung.budget.filter(|_| place.spent)?;
        Some(used_up(rung, budget))
    }
}
