//! Divides the wall time of a hunt among profiling, the search and shrinking.

use std::time::Duration;

use super::failure::Failure;

/// The number of budgets that profiling may take.
const PROFILING_BUDGETS: u32 = 3;
/// The time that profiling may take however small the budget is.
const MIN_PROFILING_LIMIT: Duration = Duration::from_secs(180);

/// Returns the time after which a hunt with the `requested` budget gives up profiling.
pub(super) fn profiling_limit(requested: Duration) -> Duration {
    requested
        .saturating_mul(PROFILING_BUDGETS)
        .max(MIN_PROFILING_LIMIT)
}

/// The time for the search and for shrinking together.
#[derive(Clone, Copy)]
pub(super) struct SearchBudget {
    /// The time that profiling has left.
    pub available: Duration,
    /// The time that the user has allowed for the whole hunt.
    pub requested: Duration,
}

impl SearchBudget {
    /// Returns the time for the search, once it has found these `failures`. The rest is for
    /// shrinking them.
    ///
    /// The search gets at least half of the requested time, even if profiling took more than that.
    pub(super) fn search_time<'a>(self, failures: impl Iterator<Item = &'a Failure>) -> Duration {
        let reserved = failures.map(|failure| self.shrinking_time(failure)).max();
        (self.available - reserved.unwrap_or_default()).max(self.requested / 2)
    }

    fn shrinking_time(self, failure: &Failure) -> Duration {
        if failure.is_expected() {
            self.available / 10
        } else {
            self.available / 3
        }
    }
}

/// Returns the time for shrinking the first of the `pending` failures, of which the expected ones
/// come last. Those get only the time that the others leave.
pub(super) fn shrinking_share(remaining: Duration, pending: &[&Failure]) -> Duration {
    let unexpected = pending.iter().filter(|failure| !failure.is_expected());
    let sharing = match unexpected.count() {
        0 => pending.len(),
        count => count,
    };
    remaining / u32::try_from(sharing).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::Hazard;

    fn failure(hazard: Option<Hazard>) -> Failure {
        let fields = serde_json::json!({
            "key": "lost", "rank": 0, "is_explained": false, "hazard": hazard,
            "family": {"kind": "lost"},
        });
        serde_json::from_value(fields).unwrap()
    }

    #[test]
    fn search_gets_at_least_half_of_the_budget() {
        let bug = failure(None);
        let expected = failure(Some(Hazard::DisklessCrash));
        for (available, failures, seconds) in [
            (60, &[][..], 60),
            (60, &[&expected], 54),
            (60, &[&expected, &bug], 40),
            (36, &[&bug], 30),
            (0, &[], 30),
        ] {
            let budget = SearchBudget {
                available: Duration::from_secs(available),
                requested: Duration::from_secs(60),
            };
            let time = budget.search_time(failures.iter().copied());
            assert_eq!(time, Duration::from_secs(seconds));
        }
    }

    #[test]
    fn expected_failure_takes_no_time_from_others() {
        let bug = failure(None);
        let expected = failure(Some(Hazard::DisklessCrash));
        let remaining = Duration::from_secs(20);
        assert_eq!(
            shrinking_share(remaining, &[&bug, &bug, &expected]),
            remaining / 2
        );
        assert_eq!(shrinking_share(remaining, &[&expected]), remaining);
    }
}
