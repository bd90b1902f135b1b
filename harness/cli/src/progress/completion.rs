//! Tracks how much of a suite is done.
//!
//! The fraction that is done is not an estimate of the time that is left. A run may stop early,
//! wait for a stuck cluster or get slower as its nodes' state grows, and none of that can be
//! predicted.

use std::time::Duration;

use swelkie::RunSpec;
use swelkie::suite::TestCase;

/// The size of a suite, against which its progress is measured.
pub(super) struct Completion {
    /// The expected length of a run of each test. For a simulation, this is virtual time.
    lengths: Vec<Duration>,
    /// The number of runs, or `None` if it is limited only by time.
    total: Option<u64>,
    /// The sum of the tests' `--stress-duration`, if every test has one.
    duration: Option<Duration>,
}

impl Completion {
    pub(super) fn new(tests: &[TestCase]) -> Completion {
        let duration = tests.iter().try_fold(Duration::ZERO, |sum, test| {
            sum.checked_add(test.seeds.duration()?)
        });
        Completion {
            lengths: tests
                .iter()
                .map(|test| expected_length(&test.spec))
                .collect(),
            total: tests.iter().map(TestCase::len).sum(),
            duration,
        }
    }

    /// Returns `true` if the number of runs or their time is limited.
    pub(super) fn has_end(&self) -> bool {
        self.duration.is_some() || self.total.is_some()
    }

    /// Returns the fraction of the runs or of the time that is over, whichever is greater.
    ///
    /// `elapsed` is the wall time. For each run in progress, `active` has the index of its test and
    /// the time that has passed in the run, which is virtual time in a simulation.
    pub(super) fn fraction(
        &self,
        elapsed: Duration,
        finished: u64,
        active: impl Iterator<Item = (usize, Duration)>,
    ) -> f64 {
        let partial: f64 = active
            .map(|(test, time)| time.div_duration_f64(self.lengths[test]).min(1.0))
            .sum();
        let done = finished as f64 + partial;

        let of_runs = self.total.map_or(0.0, |total| done / total as f64);
        let of_time = self
            .duration
            .map_or(0.0, |duration| elapsed.div_duration_f64(duration));
        of_runs.max(of_time).min(1.0)
    }
}

fn expected_length(spec: &RunSpec) -> Duration {
    let recovery = spec.recovery();
    if recovery.is_fixed() || (spec.sim() && spec.workload_properties().converges()) {
        spec.time_limit().saturating_add(recovery.timeout)
    } else {
        spec.time_limit()
    }
}

#[cfg(test)]
mod tests {
    use swelkie::suite::Seeds;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn test() -> TestCase {
        TestCase::new(
            "a",
            RunSpec::builder("echo").time_limit(20 * SECOND).build(),
        )
    }

    #[test]
    fn run_in_progress_counts_as_a_part_of_one() {
        let completion = Completion::new(&[test(), test()]);
        let fraction = |time| completion.fraction(SECOND, 1, [(1, time)].into_iter());
        assert_eq!(fraction(10 * SECOND), 0.75);
        assert_eq!(fraction(60 * SECOND), 1.0);
    }

    #[test]
    fn sweep_without_a_count_ends_with_its_duration() {
        let sweep = |duration| TestCase {
            seeds: Seeds::Consecutive {
                first: 1,
                count: None,
                duration,
            },
            ..test()
        };
        assert!(!Completion::new(&[sweep(None)]).has_end());

        let completion = Completion::new(&[sweep(Some(60 * SECOND))]);
        assert_eq!(completion.fraction(15 * SECOND, 7, [].into_iter()), 0.25);
    }
}
