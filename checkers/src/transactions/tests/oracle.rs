//! Decides small histories by brute force, from the definitions of the models.
//!
//! Following Cerone et al. (2015), a history satisfies a model if there is a commit order and, for
//! each read, a set of visible transactions that explain every result and obey the model's axioms.
//! Nothing here uses dependency graphs.
//!
//! The search tries every commit order, but only the smallest visible set that fits a read. The
//! sets that fit are closed under intersection, and a smaller set leaves later reads more freedom.

use std::iter::successors;

use itertools::Itertools as _;

use crate::history::Outcome;
use crate::transactions::log::{DataType, TransactionLog};
use crate::value_table::ValueId;

/// A set of transactions, one bit each.
type Set = u32;

/// A constraint on visibility or on the commit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Axiom {
    /// A read sees what the earlier reads of its transaction saw.
    Monotonic,
    /// All reads of a transaction see the same transactions.
    Atomic,
    /// Visibility is transitive.
    Transitive,
    /// If a transaction is visible, so is every transaction that committed before it.
    Prefix,
    /// Of two transactions that write the same key, one sees the other.
    NoConflict,
    /// Every transaction that commits earlier is visible.
    Total,
    /// A transaction follows and sees the earlier transactions of its process.
    Session,
    /// A transaction follows and sees those that completed before it was invoked.
    RealTime,
}

/// Returns `true` if some execution that obeys `axioms` produces `log`.
pub(super) fn satisfies(log: &TransactionLog, axioms: &[Axiom]) -> bool {
    let has = |axiom| axioms.contains(&axiom);
    let all = || 0..log.transactions.len();
    let written_keys = |index: usize| {
        let steps = log.steps_of(index as u32).map(|step| log.steps[step]);
        steps.filter(|step| step.is_write).map(|step| step.key)
    };
    let precedes = |earlier: usize, later: usize| {
        let earlier = &log.transactions[earlier];
        let later = &log.transactions[later];
        (has(Axiom::RealTime) || (has(Axiom::Session) && earlier.process == later.process))
            && earlier.outcome == Outcome::Ok
            && earlier.completed < later.invoked
    };
    let must_see = |index, other| {
        let conflicts = written_keys(index).any(|key| written_keys(other).contains(&key));
        has(Axiom::Total)
            || (has(Axiom::NoConflict) && conflicts)
            // Without atomic visibility, the orders only constrain commits.
            || (has(Axiom::Atomic) && precedes(other, index))
    };
    let select = |keep: &dyn Fn(usize) -> bool| all().filter(|&i| keep(i)).map(|i| 1 << i).sum();
    Execution {
        log,
        axioms,
        required: select(&|index| log.transactions[index].outcome == Outcome::Ok),
        aborted: select(&|index| log.transactions[index].outcome == Outcome::Fail),
        predecessors: all().map(|i| select(&|other| precedes(other, i))).collect(),
        must_see: all().map(|i| select(&|other| must_see(i, other))).collect(),
        commits: Vec::new(),
        writes: Vec::new(),
    }
    .extend(0)
}

/// A prefix of an execution.
struct Execution<'a> {
    log: &'a TransactionLog,
    axioms: &'a [Axiom],
    /// The transactions that must commit. Indeterminate ones need not.
    required: Set,
    aborted: Set,
    /// For each transaction, those that must commit before it.
    predecessors: Vec<Set>,
    /// For each transaction, those that it must see if they commit before it.
    must_see: Vec<Set>,
    /// Each committed transaction, with those that are visible wherever it is.
    commits: Vec<(usize, Set)>,
    /// The transaction, key and value of each write, in commit order.
    writes: Vec<(usize, ValueId, ValueId)>,
}

/// Returns the sets between `lower` and `upper`, each before its supersets.
fn between(lower: Set, upper: Set) -> impl Iterator<Item = Set> {
    let free = upper & !lower;
    let next = move |&set: &Set| (set != free).then(|| set.wrapping_sub(free) & free);
    successors(Some(0), next).map(move |set| set | lower)
}

impl Execution<'_> {
    fn has(&self, axiom: Axiom) -> bool {
        self.axioms.contains(&axiom)
    }

    fn extend(&mut self, committed: Set) -> bool {
        if self.required & !committed == 0 {
            return true;
        }
        for next in 0..self.log.transactions.len() {
            if (committed | self.aborted) >> next & 1 == 1
                || self.predecessors[next] & !committed != 0
            {
                continue;
            }
            let Some(visible) = self.visible(next, committed) else {
                continue;
            };
            let implied = match (self.has(Axiom::Prefix), self.has(Axiom::Transitive)) {
                (true, _) => committed,
                (_, true) => visible,
                _ => 0,
            };
            let log = self.log;
            let length = self.writes.len();
            let writes = log
                .steps_of(next as u32)
                .filter(|&step| log.steps[step].is_write);
            self.writes
                .extend(writes.map(|step| (next, log.steps[step].key, log.values(step)[0])));
            self.commits.push((next, implied));
            if self.extend(committed | 1 << next) {
                return true;
            }
            self.commits.pop();
            self.writes.truncate(length);
        }
        false
    }

    /// Returns the transactions that `index` sees, if its reads can be explained.
    fn visible(&self, index: usize, committed: Set) -> Option<Set> {
        let mut reads = self
            .log
            .steps_of(index as u32)
            .filter(|&step| !self.log.steps[step].is_write);
        if self.has(Axiom::Atomic) {
            return between(self.must_see[index] & committed, committed).find(|&seen| {
                let closed = |&(other, implied): &(usize, Set)| {
                    seen >> other & 1 == 0 || implied & !seen == 0
                };
                self.commits.iter().all(closed)
                    && reads.clone().all(|read| self.returns(index, read, seen))
            });
        }
        reads.try_fold(0, |earlier, read| {
            let lower = if self.has(Axiom::Monotonic) {
                earlier
            } else {
                0
            };
            between(lower, committed).find(|&seen| self.returns(index, read, seen))
        })
    }

    /// Returns `true` if a read of transaction `index` has its result if it sees `seen`.
    fn returns(&self, index: usize, read: usize, seen: Set) -> bool {
        let log = self.log;
        let key = self.log.steps[read].key;
        // Whatever the commit order, a node knows only the requests that it has received.
        let is_known = |writer: usize| {
            !log.is_timed || log.transactions[writer].invoked < log.transactions[index].completed
        };
        let values = |seen: Set| {
            let others = self
                .writes
                .iter()
                .filter(move |write| write.1 == key && seen >> write.0 & 1 == 1);
            let own = (log.steps_of(index as u32).start..read)
                .filter(|&step| log.steps[step].is_write && log.steps[step].key == key);
            others
                .map(|write| &write.2)
                .chain(own.map(|step| &log.values(step)[0]))
        };
        let result = log.values(read);
        let mut sources = self
            .writes
            .iter()
            .filter(|write| write.1 == key && result.contains(&write.2));
        if !sources.all(|write| is_known(write.0)) {
            return false;
        }
        match log.data {
            DataType::Registers => values(seen).next_back() == result.first(),
            // A read returns a version of the list, so it cannot skip an append.
            DataType::Lists => {
                values(seen).eq(result) && values(Set::MAX).take(result.len()).eq(result)
            }
        }
    }
}
