//! Measures for how long a cluster does not serve its clients, from their operations alone.
//!
//! ```text
//!   ok ok │ -- -- ok -- -- │ ok ok ok -- ok ok ok ok ok ok
//!         └ node lost      └ service restored
//! ```
//!
//! Some operations succeed during an outage, such as local reads, and some fail without one. The
//! end of an outage is therefore estimated as a change point, with a cumulative sum (Page, 1954).

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools as _;
use swelkie_protocol::{ErrorCode, Time};
use swelkie_store::archive::{Completion, StoredOperation};

/// The number of served operations that it takes to cancel out one *disturbed* operation, which is
/// one that failed or was answered late.
const DISTURBANCE_WEIGHT: i64 = 3;
/// An outage has ended only if at least this many operations are served after it. Each later
/// disturbed operation requires this many more.
const CONFIRMING_OPERATIONS: usize = 8;

/// The errors that even a working cluster returns, so that they count as service.
const ANSWERS: [ErrorCode; 3] = [
    ErrorCode::NotSupported,
    ErrorCode::KeyDoesNotExist,
    ErrorCode::PreconditionFailed,
];

/// What the result of an operation says about the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptResult {
    /// The cluster executed the operation, whatever its result.
    Served,
    /// The operation conflicted with another one, which may be running or stuck.
    Conflict,
    Disturbed,
}

/// An operation of the main phase of a run.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub node: String,
    /// The name of the operation, such as `read`.
    pub f: String,
    pub invoked: Time,
    /// The time until the operation completed in any way.
    pub duration: Duration,
    pub result: AttemptResult,
}

impl Attempt {
    /// Returns `None` for an operation that is pending, or that follows the main phase.
    pub(super) fn new(operation: &StoredOperation) -> Option<Attempt> {
        if operation.recovery || operation.progress {
            return None;
        }

        let result = match &operation.error {
            _ if operation.completion == Completion::Ok => AttemptResult::Served,
            Some((kind, _)) if ANSWERS.iter().any(|code| code.name() == kind) => {
                AttemptResult::Served
            }
            Some((kind, _)) if kind == ErrorCode::TxnConflict.name() => AttemptResult::Conflict,
            _ => AttemptResult::Disturbed,
        };
        let invoked = Time(operation.invoked);
        Some(Attempt {
            node: operation.node.clone(),
            f: operation.f.clone(),
            invoked,
            duration: Time(operation.completed?) - invoked,
            result,
        })
    }

    /// Returns the result for a client that waits no longer than `patience`.
    fn result_within(&self, patience: Duration) -> AttemptResult {
        if self.duration <= patience {
            self.result
        } else {
            AttemptResult::Disturbed
        }
    }

    pub(super) fn completed(&self) -> Time {
        self.invoked + self.duration
    }
}

/// The interruption of service at the start of a sequence of operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// The cluster served its clients from the start.
    None,
    /// The cluster served its clients again after this number of operations.
    Ended { operations: usize },
    /// The cluster did not serve its clients again.
    Lasting,
}

impl Outage {
    /// Finds the outage at the start of `attempts`, which are in the order of their invocations.
    ///
    /// An answer that takes longer than `patience` counts as a disturbance, because a node may hold
    /// requests back until there is a leader.
    pub(super) fn find(attempts: &[Attempt], patience: Duration) -> Outage {
        let results = attempts
            .iter()
            .map(|attempt| attempt.result_within(patience))
            .collect_vec();

        let mut sum = 0;
        let mut highest_sum = 0;
        let mut operations = 0;
        for (index, result) in results.iter().enumerate() {
            sum += match result {
                AttemptResult::Served => -1,
                AttemptResult::Conflict => 0,
                AttemptResult::Disturbed => DISTURBANCE_WEIGHT,
            };
            if sum > highest_sum {
                highest_sum = sum;
                operations = index + 1;
            }
        }

        if operations == 0 {
            return Outage::None;
        }

        // Check that the service really works after the peak. If some keys stay unavailable, the
        // sum can peak by chance while the outage goes on.
        let later = &results[operations..];
        let served = count(later, AttemptResult::Served);
        let disturbed = count(later, AttemptResult::Disturbed);
        if served >= CONFIRMING_OPERATIONS * (1 + disturbed) {
            Outage::Ended { operations }
        } else {
            Outage::Lasting
        }
    }

    /// Finds the outage of a cluster that fails many requests even when it works, for example
    /// because its followers reject them. The first success ends such an outage.
    pub(super) fn find_first_success(attempts: &[Attempt], patience: Duration) -> Outage {
        let first = attempts
            .iter()
            .position(|attempt| attempt.result_within(patience) == AttemptResult::Served);
        match first {
            Some(0) => Outage::None,
            Some(operations) => Outage::Ended { operations },
            None => Outage::Lasting,
        }
    }
}

/// Returns `true` if more than a third of the later half of `attempts` failed.
pub(super) fn rejects_requests(attempts: &[Attempt]) -> bool {
    let second_half = &attempts[attempts.len() / 2..];
    let failures = second_half
        .iter()
        .filter(|attempt| attempt.result == AttemptResult::Disturbed);
    3 * failures.count() > second_half.len()
}

/// Returns the names of the operations that were always served in a run without faults, although the
/// cluster [rejects](rejects_requests) the others. Such operations need no leader, so their success
/// does not end an outage.
pub(super) fn local_operations(attempts: &[Attempt]) -> BTreeSet<String> {
    let mut local: BTreeSet<String> = attempts.iter().map(|attempt| attempt.f.clone()).collect();
    for attempt in attempts
        .iter()
        .filter(|attempt| attempt.result != AttemptResult::Served)
    {
        local.remove(&attempt.f);
    }

    let mut others = attempts.to_vec();
    others.retain(|attempt| !local.contains(&attempt.f));
    let can_succeed = others
        .iter()
        .any(|attempt| attempt.result == AttemptResult::Served);
    if can_succeed && rejects_requests(&others) {
        local
    } else {
        BTreeSet::new()
    }
}

/// Returns `true` if chance does not explain an outage during the first `operations` of `attempts`.
///
/// The later attempts show how often an operation is disturbed anyway. Two failures followed by fifty
/// successes are significant, but a few scattered failures among other scattered failures are not.
pub(super) fn is_significant(attempts: &[Attempt], operations: usize, patience: Duration) -> bool {
    const MAX_CHANCE: f64 = 0.002;

    let results = attempts
        .iter()
        .map(|attempt| attempt.result_within(patience))
        .collect_vec();
    let (during, after) = results.split_at(operations);
    // Laplace's rule of succession keeps this estimate above zero.
    let usual = (count(after, AttemptResult::Disturbed) + 1) as f64 / (after.len() + 2) as f64;

    // The chance of at least k disturbances in n operations is at most C(n, k) · usual^k.
    let chance: f64 = (0..count(during, AttemptResult::Disturbed))
        .map(|index| usual * (operations - index) as f64 / (index + 1) as f64)
        .product();
    chance < MAX_CHANCE
}

fn count(results: &[AttemptResult], wanted: AttemptResult) -> usize {
    results.iter().filter(|result| **result == wanted).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Finds the outage in operations that succeed (`+`), fail (`-`), conflict (`x`) or are late (`~`).
    fn find(outcomes: &str) -> Outage {
        let attempts = outcomes.chars().map(|outcome| Attempt {
            node: "n0".to_owned(),
            f: "write".to_owned(),
            invoked: Time::ZERO,
            duration: Duration::from_secs(if outcome == '~' { 2 } else { 1 }),
            result: match outcome {
                '-' => AttemptResult::Disturbed,
                'x' => AttemptResult::Conflict,
                _ => AttemptResult::Served,
            },
        });
        Outage::find(&Vec::from_iter(attempts), Duration::from_secs(1))
    }

    #[test]
    fn outage_ends_where_most_operations_succeed_again() {
        let after_five = Outage::Ended { operations: 5 };
        assert_eq!(find("-----++++++++"), after_five);
        assert_eq!(find("~~~~~++++++++"), after_five);
        assert_eq!(find("+-++-++++++-++++++++++"), after_five);
    }

    #[test]
    fn reads_are_local_if_followers_reject_only_writes() {
        let mut attempts = (0..60)
            .map(|index| Attempt {
                node: "n0".to_owned(),
                f: ["write", "read"][index % 2].to_owned(),
                invoked: Time::ZERO,
                duration: Duration::ZERO,
                result: if matches!(index % 6, 0 | 2) {
                    AttemptResult::Disturbed
                } else {
                    AttemptResult::Served
                },
            })
            .collect_vec();
        assert!(local_operations(&attempts).iter().eq(["read"]));

        attempts[1].result = AttemptResult::Disturbed;
        assert!(local_operations(&attempts).is_empty());
    }

    #[test]
    fn occasional_failures_are_no_outage() {
        assert_eq!(find("++++-++++++-++"), Outage::None);
        assert_eq!(find(""), Outage::None);
    }

    #[test]
    fn outage_lasts_while_some_operations_keep_failing() {
        assert_eq!(find("-+-++--+-+-++-+-++"), Outage::Lasting);
        assert_eq!(find("---++++-++++-++++"), Outage::Lasting);
        assert_eq!(find("~~~xxxxxxxxxxxx"), Outage::Lasting);
    }
}
