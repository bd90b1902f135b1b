//! The order in which the runs of a hunt start.

use std::collections::VecDeque;
use std::time::Duration;

use super::Seeds;
use super::groups::RunId;
use crate::swarm::{Draw, Stage, Swarm};

/// Runs with crashes are postponed for the first `1 / CRASH_FREE_DIVISOR` of the search's time.
const CRASH_FREE_DIVISOR: u32 = 3;
/// The largest number of postponed runs. Without a limit, looking for a seed without crashes might
/// never end.
const MAX_POSTPONED: usize = 100_000;

/// The runs that have not started yet, by stage and then by seed.
///
/// If the nodes store nothing, runs with crashes are postponed. Such nodes are expected to lose
/// data in a crash, and each of those failures costs an extra run to show that the crash is to
/// blame. Their other bugs matter more.
pub(super) struct RunQueue<'a> {
    swarm: Swarm<'a>,
    stages: &'a [Stage],
    seeds: &'a dyn Seeds,
    /// The stage of the next seed.
    stage: usize,
    /// The position of the next seed in its stage.
    position: u64,
    postponed: VecDeque<RunId>,
    /// The time into the search until which runs with crashes are postponed.
    crash_free_time: Duration,
}

impl<'a> RunQueue<'a> {
    /// Creates the queue of a search that lasts for at least `search_time`, unless its seeds end.
    pub(super) fn new(
        swarm: Swarm<'a>,
        stages: &'a [Stage],
        seeds: &'a dyn Seeds,
        search_time: Duration,
    ) -> RunQueue<'a> {
        let crash_free_time = if swarm.profile.stores_nothing() && swarm.given.nemesis.is_none() {
            search_time.min(seeds.duration().unwrap_or(Duration::MAX)) / CRASH_FREE_DIVISOR
        } else {
            Duration::ZERO
        };
        RunQueue {
            swarm,
            stages,
            seeds,
            stage: 0,
            position: 0,
            postponed: VecDeque::new(),
            crash_free_time,
        }
    }

    /// Takes the run that is next when the search has lasted for `elapsed`.
    pub(super) fn pop(&mut self, elapsed: Duration) -> Option<(RunId, Draw)> {
        let is_overdue = self.seeds.duration().is_some_and(|limit| elapsed >= limit);
        if is_overdue {
            let stages = self.stages;
            self.postponed.retain(|id| stages[id.stage] != Stage::Swarm);
        }

        while elapsed < self.crash_free_time
            && self.postponed.len() < MAX_POSTPONED
            && let Some(id) = self.next_seed(is_overdue)
        {
            let draw = self.draw(id);
            if !draw.kinds.iter().any(|kind| kind.terminates()) {
                return Some((id, draw));
            }
            self.postponed.push_back(id);
        }

        let id = self.postponed.pop_front();
        let id = id.or_else(|| self.next_seed(is_overdue))?;
        Some((id, self.draw(id)))
    }

    fn next_seed(&mut self, is_overdue: bool) -> Option<RunId> {
        while let Some(&stage) = self.stages.get(self.stage) {
            let has_ended = is_overdue && stage == Stage::Swarm;
            if !has_ended && let Some(seed) = self.seeds.get(self.stage, self.position) {
                self.position += 1;
                let stage = self.stage;
                return Some(RunId { stage, seed });
            }
            self.stage += 1;
            self.position = 0;
        }
        None
    }

    fn draw(&self, id: RunId) -> Draw {
        self.swarm.draw(self.stages[id.stage], id.seed)
    }
}
