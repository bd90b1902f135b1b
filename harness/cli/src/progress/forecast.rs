//! Estimates how much of a suite is done, and how long the rest will take.
//!
//! The length of a live run follows from its options. That of a simulation depends on the machine
//! and the node, so it is extrapolated from the simulations so far, in proportion to their load.

use std::time::Duration;

use swelkie::RunSpec;
use swelkie::suite::TestCase;
use swelkie_engine::Rate;

/// The wall time of simulations from which their speed is extrapolated.
const MIN_SAMPLE: Duration = Duration::from_secs(1);

/// The time by which a healthy run may exceed its expected length, for its recovery and final reads.
const MAX_OVERRUN: Duration = Duration::from_secs(15);

/// The operations per second that are assumed for `--rate max`.
const ASSUMED_MAX_RATE: f64 = 1000.0;

/// The expected size of each run of a test.
#[derive(Clone, Copy)]
struct RunSize {
    is_simulated: bool,
    /// The length in the run's own time.
    length: Duration,
    /// The seconds of a live run, or the operations times the nodes of a simulation.
    work: f64,
}

impl RunSize {
    fn of(spec: &RunSpec) -> RunSize {
        let recovery = spec.recovery();
        let mut length = spec.time_limit();
        if recovery.fixed || (spec.sim() && spec.workload_properties().converges()) {
            length = length.saturating_add(recovery.timeout);
        }

        let work = if spec.sim() {
            let rate = match spec.rate() {
                // Nodes also work on timers, however few operations there are.
                Rate::PerSecond(rate) => rate.max(1.0),
                Rate::Max => ASSUMED_MAX_RATE,
            };
            spec.time_limit().as_secs_f64() * rate * spec.nodes().len() as f64
        } else {
            length.as_secs_f64()
        };
        RunSize {
            is_simulated: spec.sim(),
            length,
            work,
        }
    }
}

/// The progress of one test, in runs. A run in progress counts as a fraction.
struct TestProgress {
    size: RunSize,
    /// The number of runs, or `None` if it is limited only by time.
    total: Option<u64>,
    executed: f64,
    skipped: f64,
    active: f64,
}

impl TestProgress {
    fn done(&self) -> f64 {
        self.executed + self.skipped + self.active
    }
}

/// The estimated progress of a suite.
pub(super) struct Forecast {
    tests: Vec<TestProgress>,
    /// The sum of the tests' `--stress-duration`, if every test has one.
    duration: Option<Duration>,
    elapsed: Duration,
    /// The part of `elapsed` in which no live run was in progress.
    simulating: Duration,
    /// `true` if an active run has lasted so long that its end cannot be predicted.
    is_overdue: bool,
}

impl Forecast {
    pub(super) fn new(tests: &[TestCase]) -> Forecast {
        let progress = |test: &TestCase| TestProgress {
            size: RunSize::of(&test.spec),
            total: test.len(),
            executed: 0.0,
            skipped: 0.0,
            active: 0.0,
        };
        let duration = tests.iter().try_fold(Duration::ZERO, |sum, test| {
            sum.checked_add(test.seeds.duration()?)
        });
        Forecast {
            tests: tests.iter().map(progress).collect(),
            duration,
            elapsed: Duration::ZERO,
            simulating: Duration::ZERO,
            is_overdue: false,
        }
    }

    /// Returns `true` if the number of runs or their time is limited.
    pub(super) fn has_end(&self) -> bool {
        self.duration.is_some() || self.tests.iter().all(|test| test.total.is_some())
    }

    /// Counts a run of the test at index `test` as finished.
    pub(super) fn finish(&mut self, test: usize, was_executed: bool) {
        if was_executed {
            self.tests[test].executed += 1.0;
        } else {
            self.tests[test].skipped += 1.0;
        }
    }

    /// Records the `elapsed` wall time, and the test and the own time of each `active` run.
    pub(super) fn update(
        &mut self,
        elapsed: Duration,
        active: impl Iterator<Item = (usize, Duration)>,
    ) {
        for test in &mut self.tests {
            test.active = 0.0;
        }
        let mut is_live = false;
        self.is_overdue = false;
        for (index, time) in active {
            let test = &mut self.tests[index];
            test.active += time.div_duration_f64(test.size.length).min(1.0);
            is_live |= !test.size.is_simulated;
            self.is_overdue |= time.saturating_sub(test.size.length) > MAX_OVERRUN;
        }

        if !is_live {
            self.simulating += elapsed.saturating_sub(self.elapsed);
        }
        self.elapsed = elapsed;
    }

    /// Returns the fraction of the runs or of the time that is over, whichever is greater.
    pub(super) fn fraction(&self) -> f64 {
        let total: Option<f64> = self.tests.iter().map(|test| Some(test.total? as f64)).sum();
        let done: f64 = self.tests.iter().map(TestProgress::done).sum();
        let of_runs = total.map_or(0.0, |total| done / total);
        let of_time = self
            .duration
            .map_or(0.0, |duration| self.elapsed.div_duration_f64(duration));
        of_runs.max(of_time).min(1.0)
    }

    /// Returns the wall time that the suite still needs, or `None` if that is not known.
    pub(super) fn time_left(&self) -> Option<Duration> {
        let until_deadline = self
            .duration
            .map(|duration| duration.saturating_sub(self.elapsed));
        self.time_for_runs().into_iter().chain(until_deadline).min()
    }

    fn time_for_runs(&self) -> Option<Duration> {
        if self.is_overdue {
            return None;
        }

        let mut seconds = 0.0;
        let mut simulated_work = 0.0;
        let mut work_to_simulate = 0.0;
        for test in &self.tests {
            let work_left = (test.total? as f64 - test.done()).max(0.0) * test.size.work;
            if test.size.is_simulated {
                simulated_work += (test.executed + test.active) * test.size.work;
                work_to_simulate += work_left;
            } else {
                seconds += work_left;
            }
        }

        if work_to_simulate > 0.0 {
            if self.simulating < MIN_SAMPLE {
                return None;
            }
            seconds += self.simulating.as_secs_f64() * work_to_simulate / simulated_work;
        }
        // Before any work is done, the estimate is infinite.
        Duration::try_from_secs_f64(seconds).ok()
    }
}

#[cfg(test)]
mod tests {
    use swelkie::suite::Seeds;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn test(sim: bool, nodes: usize) -> TestCase {
        let spec = RunSpec::builder("broadcast").sim(sim).node_count(nodes);
        TestCase::new("a", spec.time_limit(20 * SECOND).build())
    }

    #[test]
    fn simulations_are_extrapolated_by_load_and_live_runs_are_added() {
        let mut forecast = Forecast::new(&[test(true, 5), test(true, 25), test(false, 5)]);
        forecast.update(2 * SECOND, [(0, Duration::ZERO)].into_iter());
        assert_eq!(forecast.time_left(), None);

        forecast.finish(0, true);
        forecast.update(2 * SECOND, [].into_iter());
        assert_eq!(forecast.time_left(), Some((10 + 20) * SECOND));

        forecast.finish(1, false);
        forecast.update(12 * SECOND, [(2, 10 * SECOND)].into_iter());
        assert_eq!(forecast.time_left(), Some(10 * SECOND));
        assert_eq!(forecast.fraction(), 2.5 / 3.0);

        forecast.update(62 * SECOND, [(2, 60 * SECOND)].into_iter());
        assert_eq!(forecast.time_left(), None, "the run is overdue");
    }

    #[test]
    fn sweep_without_a_count_ends_with_its_duration() {
        let sweep = |duration| TestCase {
            seeds: Seeds::Consecutive {
                first: 1,
                count: None,
                duration,
            },
            ..test(true, 5)
        };
        assert!(!Forecast::new(&[sweep(None)]).has_end());

        let mut forecast = Forecast::new(&[sweep(Some(60 * SECOND))]);
        forecast.update(15 * SECOND, [].into_iter());
        assert_eq!(forecast.time_left(), Some(45 * SECOND));
        assert_eq!(forecast.fraction(), 0.25);
    }
}
