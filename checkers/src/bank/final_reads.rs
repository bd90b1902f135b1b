//! Checks that the final balances follow from the transfers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use itertools::Itertools as _;
use serde_json::value::RawValue;
use swelkie_protocol::text::{counted, excerpt, list};

use super::{BALANCES_CHARS, Balances, FinalReads, Read, Rules, TRANSFER, Transfer};
use crate::history::{History, MAX_EXAMPLES, Operation, Outcome, Phase, TieRule};
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::liveness;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// The number of partial sums after which the search for indeterminate transfers gives up. It is
/// enough for any 13 transfers, and for many more if they are small.
const SEARCH_BUDGET: usize = 1 << 14;

/// The number of indeterminate transfers at which the verdict gets a warning. With five accounts,
/// that many hide the loss of one acknowledged transfer in about a quarter of the cases.
const MANY_INDETERMINATE: usize = 12;

/// An amount for each account. Uses `i128` so that sums cannot overflow.
type Amounts = BTreeMap<String, i128>;

/// Checks that the final `reads` agree, and that the transfers can have led to them.
pub(super) fn check(history: &History, rules: &Rules, reads: &[Read], verdict: &mut Verdict) {
    let mut final_reads: Vec<&Read> = reads
        .iter()
        .filter(|read| read.operation.phase == Phase::Final)
        .filter(|read| history.nodes[read.operation.node].checked)
        .collect();
    report_unread_nodes(history, &final_reads, verdict);

    // Leave out the reads with a wrong total, which is already reported and is stronger evidence.
    final_reads.retain(|read| read.balances.total() == rules.initial.total());

    let ledger = match rules.initial.balances() {
        Some(initial) => Some(Ledger::new(history, initial)),
        None => ledger_from_first_read(history, rules, reads),
    };
    let indeterminate = history
        .operations
        .iter()
        .filter(|operation| operation.f == TRANSFER)
        .filter(|transfer| matches!(transfer.outcome, Outcome::Info | Outcome::Pending))
        .count();

    let mut wrong = Findings::default();
    if let Some(ledger) = ledger {
        verdict
            .metrics
            .count("bank.reconciled-count", final_reads.len());
        for (_, equal_reads) in &final_reads.iter().chunk_by(|read| &read.balances) {
            let equal_reads: Vec<_> = equal_reads.collect();
            if !ledger.may_lead_to(&equal_reads[0].balances) {
                for read in equal_reads {
                    let mut lenient = ledger.clone();
                    lenient.allow_missing(history.missable_by(read.index));
                    if !lenient.may_lead_to(&read.balances) {
                        wrong.push(anomaly(history, read, &ledger.describe()));
                    }
                }
            }
        }
    } else if !final_reads.is_empty() {
        verdict.warn(
            CaveatKind::UnknownBalances,
            "the final reads were not compared with the transfers, because the initial balances \
             are unknown; pass them with --initial-value",
        );
    }

    let must_agree = rules.final_reads == FinalReads::UntilAgreement || indeterminate == 0;
    if wrong.count == 0
        && must_agree
        && let Some((first, others)) = final_reads.split_first()
    {
        for read in others {
            if read.balances.amounts() != first.balances.amounts()
                && !differ_by_tie(history, first, read)
            {
                let problem = format!(
                    "but that of {} returned {}",
                    history.describe_origin(first.index),
                    excerpt(first.json, BALANCES_CHARS)
                );
                wrong.push(anomaly(history, read, &problem).with_operations([first.index]));
            }
        }
    }

    if wrong.count == 0 && indeterminate >= MANY_INDETERMINATE && !final_reads.is_empty() {
        let text = format!(
            "{indeterminate} transfers are indeterminate, so the final balances may hide lost or \
             repeated ones; use fewer faults or clients, or a longer --rpc-timeout"
        );
        verdict.warn(CaveatKind::IndeterminateTransfers, text);
    }

    let metric = "bank.anomalies.wrong-balances";
    verdict.add_violations(history, AnomalyKind::WrongBalances, wrong, metric, |each| {
        each
    });
}

/// Returns `true` if ties can explain the difference between two final reads. Under
/// `TieRule::Lenient`, a read may miss the transfers that completed at the very time at which it
/// began.
fn differ_by_tie(history: &History, first: &Read, second: &Read) -> bool {
    let mut ledger = Ledger {
        expected: first.balances.amounts(),
        acknowledged: 0,
        indeterminate: history
            .missable_by(first.index)
            .filter_map(Transfer::of)
            .map(|Transfer { from, to, amount }| Flow::new(from, to, amount))
            .collect(),
    };
    ledger.allow_missing(history.missable_by(second.index));
    !ledger.indeterminate.is_empty() && ledger.may_lead_to(&second.balances)
}

fn anomaly(history: &History, read: &Read, problem: &str) -> Anomaly {
    read.anomaly(history, AnomalyKind::WrongBalances, problem)
}

/// Warns about the checked nodes without a successful final read. The verdict becomes unknown only
/// if no node has such a read, because a correct follower may refuse reads.
fn report_unread_nodes(history: &History, final_reads: &[&Read], verdict: &mut Verdict) {
    if final_reads.is_empty() {
        let mut text =
            "no final read succeeded, so the final balances cannot be checked".to_owned();
        let mut operations = history.operations.iter();
        if let Some(last) = operations.rfind(|read| read.phase == Phase::Final)
            && last.outcome != Outcome::Ok
        {
            let _ = write!(
                text,
                "; the last ended with {}",
                liveness::describe_error(last)
            );
        }
        let anomaly = Anomaly::new(AnomalyKind::NoFinalRead, text);
        verdict.add_anomaly(Validity::Unknown, anomaly);
        return;
    }

    let unread: Vec<&str> = history
        .checked_nodes()
        .filter(|&node| final_reads.iter().all(|read| read.operation.node != node))
        .map(|node| history.nodes[node].name.as_str())
        .collect();
    if !unread.is_empty() {
        let text = format!(
            "the final balances of {} were not checked: no final read succeeded there",
            list(&unread, MAX_EXAMPLES)
        );
        verdict.warn(CaveatKind::UnreadNodes, text);
    }
}

/// Starts a ledger from the first read with the right total. Returns `None` if there is no such
/// read, or if a transfer that may have taken effect began before that read completed.
fn ledger_from_first_read(history: &History, rules: &Rules, reads: &[Read]) -> Option<Ledger> {
    let read = reads
        .iter()
        .find(|read| read.balances.total() == rules.initial.total())?;
    let ties_with_read = |transfer: &Operation| {
        history.tie_rule != TieRule::Ordered && transfer.invoked == read.operation.end_time()
    };

    let first_transfer = history
        .operations
        .iter()
        .find(|operation| operation.f == TRANSFER && operation.outcome != Outcome::Fail);
    if first_transfer
        .is_some_and(|first| first.prior_completions <= read.rank && !ties_with_read(first))
    {
        return None;
    }

    // The read may already reflect the transfers that are simultaneous with it. Make those
    // optional, so that they are not counted twice.
    let mut ledger = Ledger::new(history, &read.balances);
    for (index, transfer) in history.completed() {
        if transfer.outcome == Outcome::Ok
            && ties_with_read(transfer)
            && !history.precedes_in_process(read.index, index)
        {
            ledger.allow_missing([transfer]);
        }
    }
    Some(ledger)
}

/// The effects of the transfers of a history.
#[derive(Clone)]
struct Ledger {
    /// The balances after exactly the acknowledged transfers.
    expected: Amounts,
    acknowledged: u64,
    indeterminate: Vec<Flow<String>>,
}

/// A transfer of a non-negative amount.
#[derive(Clone)]
struct Flow<Account> {
    from: Account,
    to: Account,
    amount: i128,
}

impl Flow<String> {
    fn new(from: &RawValue, to: &RawValue, amount: i64) -> Flow<String> {
        let (from, to) = if amount < 0 { (to, from) } else { (from, to) };
        Flow {
            from: super::account_name(from),
            to: super::account_name(to),
            amount: amount.unsigned_abs().into(),
        }
    }
}

impl Ledger {
    fn new(history: &History, initial: &Balances) -> Ledger {
        let mut ledger = Ledger {
            expected: initial.amounts(),
            acknowledged: 0,
            indeterminate: Vec::new(),
        };
        for operation in &history.operations {
            let Some(Transfer { from, to, amount }) = Transfer::of(operation) else {
                continue;
            };
            let flow = Flow::new(from, to, amount);
            match operation.outcome {
                Outcome::Ok => {
                    ledger.acknowledged += 1;
                    *ledger.expected.entry(flow.from).or_default() -= flow.amount;
                    *ledger.expected.entry(flow.to).or_default() += flow.amount;
                }
                Outcome::Info | Outcome::Pending => ledger.indeterminate.push(flow),
                Outcome::Fail => {}
            }
        }
        ledger
    }

    /// Makes the acknowledged transfers among `operations` optional, by allowing their reversal.
    fn allow_missing<'a>(&mut self, operations: impl IntoIterator<Item = &'a Operation>) {
        for Transfer { from, to, amount } in operations.into_iter().filter_map(Transfer::of) {
            self.indeterminate.push(Flow::new(to, from, amount));
        }
    }

    /// Returns `false` only if no subset of the indeterminate transfers leads to `balances`.
    fn may_lead_to(&self, balances: &Balances) -> bool {
        let mut differences = balances.amounts();
        for (account, expected) in &self.expected {
            *differences.entry(account.clone()).or_default() -= expected;
        }
        differences.retain(|_, difference| *difference != 0);

        let flows = self.indeterminate.iter();
        let accounts: Vec<&String> = flows
            .flat_map(|flow| [&flow.from, &flow.to])
            .chain(differences.keys())
            .sorted()
            .dedup()
            .collect();
        let index = |account| accounts.partition_point(|&other| other < account);

        let flows = self.indeterminate.iter().map(|flow| Flow {
            from: index(&flow.from),
            to: index(&flow.to),
            amount: flow.amount,
        });
        let target = accounts
            .iter()
            .map(|&account| differences.get(account).copied().unwrap_or(0));
        may_sum_to(flows.collect(), target.collect())
    }

    /// Returns a clause with the expected balances.
    fn describe(&self) -> String {
        let expected = serde_json::to_string(&self.expected).expect("the keys are strings");
        let mut text = format!(
            "but {} would leave {}",
            counted(
                self.acknowledged,
                "acknowledged transfer",
                "acknowledged transfers"
            ),
            excerpt(&expected, BALANCES_CHARS)
        );
        match self.indeterminate.len() {
            0 => {}
            1 => text += ", and the indeterminate one does not explain the difference",
            count => {
                let _ = write!(
                    text,
                    ", and no subset of the {count} indeterminate ones explains the difference"
                );
            }
        }
        text
    }
}

/// Returns `false` only if no subset of `flows` changes each account by its entry in `target`.
///
/// This is the subset sum problem for vectors, solved by dynamic programming. A partial sum is
/// dropped if some account needs more than the remaining flows can move. If the budget runs out,
/// these bounds are all that was checked.
fn may_sum_to(mut flows: Vec<Flow<usize>>, target: Vec<i128>) -> bool {
    // Sort the flows so that one account is finished at a time. The bounds of an account become
    // exact after its last flow, which prunes more partial sums.
    flows.sort_by_key(|flow| (flow.from.min(flow.to), flow.from.max(flow.to)));

    let mut max_debit = vec![0; target.len()];
    let mut max_credit = vec![0; target.len()];
    for flow in &flows {
        max_debit[flow.from] += flow.amount;
        max_credit[flow.to] += flow.amount;
    }

    // Each entry is what remains of the target after some subset of the flows so far.
    let mut remainders = BTreeSet::from([target]);
    let mut flows = flows.into_iter();
    let mut steps = 0;
    loop {
        remainders.retain(|remainder| {
            itertools::izip!(remainder, &max_debit, &max_credit)
                .all(|(change, &debit, &credit)| (-debit..=credit).contains(change))
        });
        if remainders.is_empty() {
            return false;
        }

        steps += remainders.len();
        let Some(flow) = flows.next().filter(|_| steps <= SEARCH_BUDGET) else {
            return true;
        };
        max_debit[flow.from] -= flow.amount;
        max_credit[flow.to] -= flow.amount;
        for mut remainder in remainders.clone() {
            remainder[flow.from] += flow.amount;
            remainder[flow.to] -= flow.amount;
            remainders.insert(remainder);
        }
    }
}
