//! Checks a bank: transfers move money between accounts, so every read has the same total.
//!
//! | kind | condition | result |
//! |---|---|---|
//! | `unexpected` | a read has an unknown account, a null balance, or a change to an account that no transfer has named yet | invalid |
//! | `wrong-total` | the balances of a read do not sum to the total | invalid |
//! | `negative-balance` | a read has a balance below zero, and [`NegativeBalances`] forbids that | invalid |
//! | `wrong-balances` | the final reads differ, or the transfers cannot have led to them | invalid |
//! | `no-final-read` | no node returned a final read | unknown |
//! | `no-operations` | transfers succeeded, but no read shows a change | unknown |
//!
//! As in `jepsen.tests.bank`, a read may be stale, and may omit an empty account. Snapshot
//! isolation is therefore enough to pass. Unlike in Jepsen, the final reads must include every
//! acknowledged transfer and no failed one. That check is exact, unless many transfers are
//! indeterminate. In that case, each balance need only lie within the bounds that those transfers
//! allow, and the verdict has a warning.
//!
//! Amounts are not unique, so a read does not identify the transfers that it includes. If a read
//! includes a transfer that had not been invoked yet, that is therefore detected only if the
//! transfer changes an account that no earlier transfer names.

mod final_reads;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use itertools::Itertools as _;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::text::{excerpt, list, short};

use crate::catalog::MetricCatalog;
use crate::history::{History, MAX_EXAMPLES, Operation, Outcome, Phase, Value};
use crate::index::Index;
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::liveness;
use crate::verdict::{Anomaly, Validity, Verdict};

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

impl Transfer<'_> {
    /// Returns the argument of `operation`, if it is a transfer.
    fn of(operation: &Operation) -> Option<Transfer<'_>> {
        match &operation.input {
            Value::Json(json) => serde_json::from_str(json).ok(),
            _ => None,
        }
    }
}

/// Returns the name of an account as a key of [`Balances`], which is always a string.
fn account_name(account: &RawValue) -> String {
    serde_json::from_str(account.get()).unwrap_or_else(|_| account.get().to_owned())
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

    /// Returns the balances other than zero, because a read may omit an empty account.
    fn amounts(&self) -> BTreeMap<String, i128> {
        self.0
            .iter()
            .filter_map(|(account, balance)| Some((account.clone(), i128::from((*balance)?))))
            .filter(|&(_, balance)| balance != 0)
            .collect()
    }

    fn balance(&self, account: &str) -> i64 {
        self.0.get(account).copied().flatten().unwrap_or(0)
    }

    fn overdrawn_account(&self) -> Option<(&str, i64)> {
        let mut accounts = self.0.iter();
        accounts
            .find_map(|(account, balance)| Some((&**account, balance.filter(|each| *each < 0)?)))
    }
}

/// The checker's configuration.
#[derive(Debug)]
pub struct Rules {
    /// The state before the first transfer.
    pub initial: Initial,
    /// The policy for overdrawn accounts.
    pub negative_balances: NegativeBalances,
    /// The reads with which the history ends.
    pub final_reads: FinalReads,
}

/// The way in which a history has read the final balances.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FinalReads {
    /// There are no final reads.
    Absent,
    /// The reads were made once, so an indeterminate transfer may have taken effect between them.
    Once,
    /// The reads were repeated until the nodes agreed, or had had enough time to agree.
    UntilAgreement,
}

/// The policy for a balance below zero.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NegativeBalances {
    /// Such a balance is a `negative-balance` anomaly.
    #[default]
    Forbid,
    /// Accounts may be overdrawn.
    Allow,
}

/// The known part of a bank's initial state.
#[derive(Debug)]
pub enum Initial {
    /// The balance of every account.
    Balances(Balances),
    /// Only the sum of all balances.
    Total(i128),
}

impl Initial {
    fn total(&self) -> i128 {
        match self {
            Initial::Balances(balances) => balances.total(),
            Initial::Total(total) => *total,
        }
    }

    fn balances(&self) -> Option<&Balances> {
        match self {
            Initial::Balances(balances) => Some(balances),
            Initial::Total(_) => None,
        }
    }
}

/// The facts about the accounts that hold for every read.
struct Accounts<'a> {
    /// The balances of all accounts, if they are known.
    initial: Option<&'a Balances>,
    total: i128,
    /// For each account that a transfer names, the number of operations that had completed when the
    /// first such transfer was invoked. The account is *active* from then on.
    active_from: BTreeMap<String, usize>,
    /// The first read with the right total, which shows the balances of the accounts that were
    /// not active yet.
    reference: Option<&'a Read<'a>>,
}

impl<'a> Accounts<'a> {
    fn new(history: &History, initial: &'a Initial, reads: &'a [Read]) -> Accounts<'a> {
        let mut active_from = BTreeMap::new();
        for operation in &history.operations {
            if let Some(Transfer { from, to, .. }) = Transfer::of(operation) {
                for account in [from, to] {
                    active_from
                        .entry(account_name(account))
                        .or_insert(operation.prior_completions);
                }
            }
        }

        Accounts {
            initial: initial.balances(),
            total: initial.total(),
            active_from,
            reference: reads
                .iter()
                .find(|read| read.balances.total() == initial.total()),
        }
    }

    /// Describes the first entry of `read` that cannot be right.
    fn describe_unexpected(&self, history: &History, read: &Read) -> Option<String> {
        for (account, balance) in &read.balances.0 {
            let exists = match self.initial {
                Some(initial) => initial.0.contains_key(account),
                // Without a list of accounts, reject only `null`. That is Jepsen's `nil`, which a
                // client gets from a row without an id.
                None => account != "null",
            };
            if !exists {
                return Some(format!("but there is no account {}", short(account)));
            }
            let Some(balance) = *balance else {
                return Some(format!(
                    "in which account {} has no balance",
                    short(account)
                ));
            };

            // Skip this check if the total is wrong, because that is reported as `wrong-total`.
            let is_active = self
                .active_from
                .get(account)
                .is_some_and(|&from| from <= read.rank);
            if !is_active
                && read.balances.total() == self.total
                && let Some(problem) = self.describe_change(history, account, balance)
            {
                return Some(problem);
            }
        }
        None
    }

    /// Describes the `balance` of an account that is not active yet, if it has changed.
    fn describe_change(&self, history: &History, account: &str, balance: i64) -> Option<String> {
        let (expected, source) = match (self.initial, self.reference?) {
            (Some(initial), _) => (initial.balance(account), "initially".to_owned()),
            (None, read) => (
                read.balances.balance(account),
                format!("in {}", history.cite(read.index)),
            ),
        };
        (balance != expected).then(|| {
            format!(
                "but account {} had {expected} {source}, and no transfer had named it yet",
                short(account)
            )
        })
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
        let read = match self.operation.phase {
            Phase::Final => "the final read",
            _ => "a read",
        };
        let text = format!(
            "{read} of {} returned {}, {problem}",
            history.describe_origin(self.index),
            excerpt(self.json, BALANCES_CHARS),
        );
        Anomaly::new(kind, text)
            .with_node(history, self.operation.node)
            .with_time(self.operation.end_time())
            .with_operations([self.index])
    }
}

/// Returns the successful reads in completion order. A read whose output cannot be parsed yields
/// `Err` with its index.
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

/// Checks that every read satisfies `rules`. Inputs and outputs must be [`Value::Json`].
///
/// Reports the anomalies in the [module documentation](self), and those of [`liveness`].
#[must_use]
pub fn check(history: &History, rules: &Rules) -> Verdict {
    if let Some(verdict) =
        Verdict::of_unreadable_write(history, TRANSFER, |each| Transfer::of(each).is_some())
    {
        return verdict;
    }

    let (reads, unreadable): (Vec<Read>, Vec<usize>) = reads(history).partition_result();
    let mut verdict = Verdict::valid();

    let total = rules.initial.total();
    let accounts = Accounts::new(history, &rules.initial, &reads);
    let unexpected = reads
        .iter()
        .filter_map(|read| Some((read, accounts.describe_unexpected(history, read)?)));
    verdict.add_violations(
        history,
        AnomalyKind::Unexpected,
        unexpected.collect(),
        "bank.anomalies.unexpected",
        |(read, problem)| read.anomaly(history, AnomalyKind::Unexpected, &problem),
    );

    let wrong_totals = reads.iter().filter(|read| read.balances.total() != total);
    verdict.add_violations(
        history,
        AnomalyKind::WrongTotal,
        wrong_totals.enumerate().collect(),
        "bank.anomalies.wrong-total",
        |(position, read)| {
            let problem = format!(
                "whose total is {} instead of {}",
                read.balances.total(),
                total
            );
            let mut anomaly = read.anomaly(history, AnomalyKind::WrongTotal, &problem);
            // Add context only for the first wrong read, because the later ones may just have
            // inherited its error.
            if position == 0 {
                add_context(&mut anomaly, history, &reads, read, total);
            }
            anomaly
        },
    );

    let overdrawn = reads
        .iter()
        .filter(|_| rules.negative_balances == NegativeBalances::Forbid)
        .filter_map(|read| Some((read, read.balances.overdrawn_account()?)));
    verdict.add_violations(
        history,
        AnomalyKind::NegativeBalance,
        overdrawn.collect(),
        "bank.anomalies.negative-balance",
        |(read, (account, balance))| {
            let account = short(account);
            let problem = format!("in which account {account} is overdrawn, at {balance}");
            read.anomaly(history, AnomalyKind::NegativeBalance, &problem)
        },
    );

    liveness::check(history, &mut verdict);
    if rules.final_reads != FinalReads::Absent {
        final_reads::check(history, rules, &reads, &mut verdict);
    }
    if let Some(&index) = unreadable.first() {
        let text = format!("{} reads returned no object of balances", unreadable.len());
        let anomaly = Anomaly::new(AnomalyKind::Unreadable, text).with_operations([index]);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    check_exercised(history, rules, &reads, &mut verdict);
    verdict
}

/// Adds context to the anomaly of `wrong`, the first read with a wrong total: the read before it,
/// the recent transfers, and how many later reads had the right total.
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

    // List the transfers since the previous read began, and also the transfers that overlap those.
    // A recent transfer may have overwritten a concurrent one that completed before that read.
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
        if is_in_period && let Some(description) = describe_transfer(history, index) {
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

    // Count the later reads that are right. This distinguishes a lost update, which changes the
    // total for good, from read skew, which affects only one read.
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
fn describe_transfer(history: &History, index: usize) -> Option<String> {
    let operation = &history.operations[index];
    let Transfer { from, to, amount } = Transfer::of(operation)?;
    let outcome = match operation.outcome {
        Outcome::Ok => "",
        Outcome::Info | Outcome::Pending => ", indeterminate",
        Outcome::Fail => return None,
    };
    Some(format!(
        "{amount} from {} to {} ({}{outcome})",
        short(from.get()),
        short(to.get()),
        history.cite(index)
    ))
}

/// Reports a history whose reads could not have revealed a lack of isolation.
fn check_exercised(history: &History, rules: &Rules, reads: &[Read], verdict: &mut Verdict) {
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

    // A history without transfers or reads is left to the `coverage` checker.
    if verdict.validity != Validity::Valid || transfers == 0 || reads.is_empty() {
        return;
    }
    let states = reads.iter().map(|read| &read.balances);
    let mut states = states
        .chain(rules.initial.balances())
        .map(Balances::amounts);
    if states.all_equal() {
        let text = "all reads returned the same balances, so no transfer was seen to take effect";
        let anomaly = Anomaly::new(AnomalyKind::NoOperations, text);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    } else if concurrent == 0 {
        verdict.warn(
            CaveatKind::NoContention,
            "no successful transfer overlapped another operation, so isolation was not tested; \
             use a higher rate, more latency or more clients",
        );
    }
}

/// Registers the metrics that [`check`] sets. `bank.concurrent-count` is the number of successful
/// transfers that overlapped another operation, and `bank.reconciled-count` that of the final reads
/// that were compared with the transfers.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = [
        "anomalies.unexpected",
        "anomalies.wrong-total",
        "anomalies.negative-balance",
        "anomalies.wrong-balances",
        "concurrent-count",
        "reconciled-count",
    ];
    catalog.add_all("bank", &counts);
}
