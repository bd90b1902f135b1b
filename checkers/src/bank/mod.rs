//! Checks a bank: transfers move money between accounts, so every read has the same total.
//!
//! | kind | condition | result |
//! |---|---|---|
//! | `unexpected` | a read has an unknown account, or a null balance | invalid |
//! | `wrong-total` | the balances of a read do not sum to the total | invalid |
//! | `negative-balance` | a read has a balance below zero | invalid |
//! | `no-operations` | transfers succeeded, but all reads are equal | unknown |
//!
//! As in `jepsen.tests.bank`, each read is judged on its own. It may be stale, and may omit an empty
//! account. Snapshot isolation is therefore enough to pass.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use itertools::Itertools as _;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::text::{excerpt, list, short};

use crate::catalog::{MetricCatalog, MetricKind};
use crate::excuses::Class;
use crate::history::{History, Operation, Outcome, Phase, Value};
use crate::index::Index;
use crate::kinds::AnomalyKind;
use crate::liveness;
use crate::verdict::{Anomaly, MAX_EXAMPLES, Validity, Verdict};

/// The operation whose input is a [`Transfer`].
pub const TRANSFER: &str = "transfer";
/// The operation whose output is [`Balances`].
pub const READ: &str = "read";

/// The number of characters that are shown of the balances of a read.
const BALANCES_CHARS: usize = 200;

/// The argument of a transfer. An account is any JSON value.
#[derive(Debug, Deserialize)]
pub struct Transfer<'a> {
    /// The account to debit.
    #[serde(borrow)]
    pub from: &'a RawValue,
    /// The account to credit.
    #[serde(borrow)]
    pub to: &'a RawValue,
    /// The amount to move.
    pub amount: i64,
}

/// The balance of each account, which a faulty store may return as null.
#[derive(Debug, Deserialize, PartialEq, Eq)]
pub struct Balances(BTreeMap<String, Option<i64>>);

impl Balances {
    /// Parses an object of balances by account, or returns `None` for any other JSON.
    #[must_use]
    pub fn parse(json: &str) -> Option<Balances> {
        serde_json::from_str(json).ok()
    }

    fn total(&self) -> i128 {
        self.0.values().flatten().copied().map(i128::from).sum()
    }

    fn overdrawn_account(&self) -> Option<&str> {
        let (account, _) = self
            .0
            .iter()
            .find(|(_, balance)| balance.is_some_and(i64::is_negative))?;
        Some(account)
    }
}

/// The properties of the initial state that transfers preserve.
#[derive(Debug)]
pub struct Invariant {
    /// The sum of all balances.
    pub total: i128,
    /// The names of the accounts, if they are known.
    pub accounts: Option<BTreeSet<String>>,
}

impl From<Balances> for Invariant {
    fn from(initial: Balances) -> Invariant {
        Invariant {
            total: initial.total(),
            accounts: Some(initial.0.into_keys().collect()),
        }
    }
}

impl Invariant {
    /// Describes the first entry of `balances` that is not the balance of a known account.
    fn describe_unexpected(&self, balances: &Balances) -> Option<String> {
        for (account, balance) in &balances.0 {
            if self
                .accounts
                .as_ref()
                .is_some_and(|known| !known.contains(account))
            {
                return Some(format!("but there is no account {}", short(account)));
            }
            if balance.is_none() {
                return Some(format!(
                    "in which account {} has no balance",
                    short(account)
                ));
            }
        }
        None
    }
}

/// A successful read.
struct Read<'a> {
    /// The index in [`History::operations`].
    index: usize,
    /// The index in [`History::completions`].
    rank: usize,
    operation: &'a Operation,
    json: &'a str,
    balances: Balances,
}

impl Read<'_> {
    /// Returns an anomaly that quotes the read, and continues with the clause `problem`.
    fn anomaly(&self, history: &History, kind: AnomalyKind, problem: &str) -> Anomaly {
        let text = format!(
            "a read of {} returned {}, {problem}",
            history.describe_origin(self.index),
            excerpt(self.json, BALANCES_CHARS),
        );
        Anomaly::new(kind, text)
            .with_node(history, self.operation.node)
            .with_time(self.operation.end_time())
            .with_operations([self.index])
    }
}

/// Returns the successful reads in completion order. An error is the index of an unreadable one.
fn reads(history: &History) -> impl Iterator<Item = Result<Read<'_>, usize>> {
    history
        .completed()
        .enumerate()
        .filter(|(_, (_, operation))| operation.f == READ && operation.outcome == Outcome::Ok)
        .map(|(rank, (index, operation))| {
            let Value::Json(json) = &operation.output else {
                return Err(index);
            };
            let balances = Balances::parse(json).ok_or(index)?;
            Ok(Read {
                index,
                rank,
                operation,
                json,
                balances,
            })
        })
}

/// Returns the total of each successful read, in completion order.
pub fn totals(history: &History) -> impl Iterator<Item = i128> {
    reads(history).flatten().map(|read| read.balances.total())
}

/// Checks that every read satisfies `invariant`. Inputs and outputs must be [`Value::Json`].
///
/// Reports the anomalies in the [module documentation](self), and those of [`liveness`].
#[must_use]
pub fn check(history: &History, invariant: &Invariant) -> Verdict {
    let (reads, unreadable): (Vec<Read>, Vec<usize>) = reads(history).partition_result();
    let mut verdict = Verdict::valid();

    let unexpected = reads
        .iter()
        .filter_map(|read| Some((read, invariant.describe_unexpected(&read.balances)?)));
    verdict.add_violations(
        history,
        AnomalyKind::Unexpected,
        unexpected.collect(),
        "bank.anomalies.unexpected",
        |(read, problem)| read.anomaly(history, AnomalyKind::Unexpected, &problem),
    );

    let wrong_totals = reads
        .iter()
        .filter(|read| read.balances.total() != invariant.total);
    verdict.add_violations(
        history,
        AnomalyKind::WrongTotal,
        wrong_totals.enumerate().collect(),
        "bank.anomalies.wrong-total",
        |(position, read)| {
            let problem = format!(
                "whose total is {} instead of {}",
                read.balances.total(),
                invariant.total
            );
            let mut anomaly = read.anomaly(history, AnomalyKind::WrongTotal, &problem);
            // Later reads may only inherit the error of the first.
            if position == 0 {
                add_context(&mut anomaly, history, &reads, read, invariant.total);
            }
            anomaly
        },
    );

    let overdrawn = reads
        .iter()
        .filter_map(|read| Some((read, read.balances.overdrawn_account()?)));
    verdict.add_violations(
        history,
        AnomalyKind::NegativeBalance,
        overdrawn.collect(),
        "bank.anomalies.negative-balance",
        |(read, account)| {
            let problem = format!("in which account {} is overdrawn", short(account));
            read.anomaly(history, AnomalyKind::NegativeBalance, &problem)
        },
    );

    liveness::check(history, &mut verdict);
    if let Some(&index) = unreadable.first() {
        let text = format!("{} reads returned no object of balances", unreadable.len());
        let anomaly = Anomaly::new(AnomalyKind::Unreadable, text).with_operations([index]);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    check_exercised(history, &reads, &mut verdict);
    verdict
}

/// Adds to the anomaly of the first `wrong` read the read before it, the recent transfers,
/// and whether the error lasted.
fn add_context(
    anomaly: &mut Anomaly,
    history: &History,
    reads: &[Read],
    wrong: &Read,
    total: i128,
) {
    let previous = reads
        .iter()
        .rfind(|read| read.rank < wrong.operation.prior_completions);
    if let Some(previous) = previous {
        let _ = write!(
            anomaly.text,
            "\nprevious read: {} from {}",
            excerpt(previous.json, BALANCES_CHARS),
            history.describe_origin(previous.index),
        );
        anomaly.operations.push(previous.index);
    }

    // A transfer since the previous read may have overwritten one that completed before that read.
    let since = previous.map_or(0, |read| read.operation.prior_completions);
    let start = history.completions[since..wrong.rank]
        .iter()
        .map(|&index| &history.operations[index])
        .filter(|operation| operation.f == TRANSFER && operation.outcome == Outcome::Ok)
        .fold(since, |start, transfer| {
            start.min(transfer.prior_completions)
        });

    let ranks = history.completion_ranks();
    let mut transfers = Vec::new();
    for (index, operation) in history.operations.iter().enumerate() {
        let is_in_period = operation.prior_completions <= wrong.rank
            && ranks[index].is_none_or(|rank| rank.get() >= start);
        if is_in_period && let Some(description) = describe_transfer(index, operation) {
            if transfers.len() < MAX_EXAMPLES {
                anomaly.operations.push(index);
            }
            transfers.push(description);
        }
    }
    anomaly.operations.sort_unstable();
    if !transfers.is_empty() {
        let _ = write!(
            anomaly.text,
            "\nrecent transfers: {}",
            list(&transfers, MAX_EXAMPLES)
        );
    }

    // A lost update changes the total for good, whereas read skew affects only its own read.
    let later = reads
        .iter()
        .filter(|read| read.operation.prior_completions > wrong.rank);
    let later_count = later.clone().count();
    if later_count > 0 {
        let correct = later.filter(|read| read.balances.total() == total).count();
        let _ = write!(
            anomaly.text,
            "\nlater reads with the right total: {correct} of {later_count}"
        );
    }
}

/// Describes an operation if it is a transfer that may have taken effect.
fn describe_transfer(index: usize, operation: &Operation) -> Option<String> {
    let Value::Json(json) = &operation.input else {
        return None;
    };
    let Transfer { from, to, amount } = serde_json::from_str(json).ok()?;
    let outcome = match operation.outcome {
        Outcome::Ok => "",
        Outcome::Info | Outcome::Pending => ", indeterminate",
        Outcome::Fail => return None,
    };
    Some(format!(
        "{amount} from {} to {} (operation {index}{outcome})",
        short(from.get()),
        short(to.get())
    ))
}

/// Reports a history whose reads could not have revealed a lack of isolation.
fn check_exercised(history: &History, reads: &[Read], verdict: &mut Verdict) {
    let operations = &history.operations;
    let ranks = history.completion_ranks();

    let mut transfers = 0;
    let mut concurrent = 0;
    for (index, operation) in operations.iter().enumerate() {
        if operation.f != TRANSFER
            || operation.outcome != Outcome::Ok
            || operation.phase == Phase::Progress
        {
            continue;
        }
        let overlaps_earlier = operation.prior_completions < index;
        let overlaps_later = operations
            .get(index + 1)
            .is_some_and(|next| Some(next.prior_completions) <= ranks[index].map(Index::get));
        transfers += 1;
        concurrent += usize::from(overlaps_earlier || overlaps_later);
    }
    verdict.metrics.count("bank.concurrent-count", concurrent);

    // The check of coverage reports a history without transfers or reads.
    if verdict.validity != Validity::Valid || transfers == 0 || reads.is_empty() {
        return;
    }
    if reads.iter().map(|read| &read.balances).all_equal() {
        let text = "all reads returned the same balances, so no transfer was seen to take effect";
        let anomaly = Anomaly::new(AnomalyKind::NoOperations, text).with_class(Class::Shortfall);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    } else if concurrent == 0 {
        verdict.warn(
            "no-contention",
            "no successful transfer overlapped another operation, so isolation was not tested; \
             use a higher rate, more latency or more clients",
        );
    }
}

/// Registers the metrics that [`check`] sets. `bank.concurrent-count` is the number of successful
/// transfers that overlapped another operation.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = [
        "anomalies.unexpected",
        "anomalies.wrong-total",
        "anomalies.negative-balance",
        "concurrent-count",
    ];
    catalog.add_all(MetricKind::Count, "bank", &counts);
}
