//! The configurations of the depth-first search, and the moves between them.
//!
//! A configuration is positioned at the completion of a call that has not taken effect yet, the
//! *target*. Open calls are identified by their *slot*, a small number that is reused.

use super::pools::{LOOKUP, PoolId, Pools};
use super::schedule::Schedule;
use crate::linearizable::register::{Access, Position, Value};
use crate::linearizable::slots::Slots;

/// The cost in steps of sorting and ranking one candidate.
const CANDIDATE: u64 = 6;

#[derive(Clone, Copy)]
pub(super) struct Configuration<const W: usize> {
    /// The index of the target's completion.
    pub event: usize,
    pub value: Value,
    /// The open calls that must still take effect.
    pub required: Slots<W>,
    /// The open writes and cas that can still take effect.
    pub usable: Slots<W>,
}

/// The extent to which the moves from a configuration are tried.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// All moves are tried.
    Full,
    /// The last move was a write that nothing has observed. Overwriting it is pointless, so the
    /// search neither applies another open write nor skips the target. A failure in this scope must
    /// not be memoized, because the same configuration may succeed with all moves.
    AfterUnobservedWrite,
}

pub(super) enum Move {
    /// Linearizes the write or cas in a slot.
    Apply(u32),
    /// Lets an optional target complete without effect.
    Skip,
    Bridge(Bridge),
    /// Expands to a bridge to each value that one indeterminate call can write next.
    AnyBridge,
}

/// Linearizes indeterminate calls until the register holds `goal`.
#[derive(Clone)]
pub(super) struct Bridge {
    pub goal: Value,
    /// The slot of a cas to linearize afterwards.
    pub then: Option<u32>,
    /// The pools that must not be used, because using them has failed.
    pub avoid: Vec<PoolId>,
}

impl Move {
    pub(super) fn bridge(goal: Value, then: Option<u32>) -> Move {
        Move::Bridge(Bridge {
            goal,
            then,
            avoid: Vec::new(),
        })
    }
}

/// The order in which moves are tried. It affects speed, never the answer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    SkipUnneeded,
    Cas,
    WriteForTarget,
    SkipNeeded,
    WriteForOther,
    BridgeForTarget,
    UnneededWrite,
    BridgeForOther,
}

/// An open call that has not taken effect. Sorts by operation, and then by urgency.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    operation: Access,
    /// `true` for an optional cas, which is not interchangeable with an equal required cas. Equal
    /// writes are always interchangeable, because applying either one makes the other optional.
    is_optional_cas: bool,
    deadline: Position,
    slot: u32,
}

/// A move, and the keys by which moves are ordered.
struct RankedMove {
    priority: Priority,
    /// The completion of the call that the move serves, which breaks ties.
    deadline: Position,
    action: Move,
}

/// Pushes the moves from `from` onto `stack`, the most promising one last. The cursor of `schedule`
/// must be at the configuration's event.
pub(super) fn push_moves<const W: usize>(
    stack: &mut Vec<Move>,
    from: &Configuration<W>,
    scope: Scope,
    schedule: &Schedule,
    pools: &Pools,
    steps: &mut u64,
) {
    let candidates = candidates(from, schedule, steps);
    let target = schedule.current().slot;
    let ranking = Ranking::new(target, schedule.operation(target), &candidates);

    let mut moves = Vec::with_capacity(candidates.len() + 1);
    // Only a target that is optional may complete without taking effect.
    if scope == Scope::Full && !from.required.contains(target) {
        moves.push(RankedMove {
            priority: ranking.of_skip(),
            deadline: 0,
            action: Move::Skip,
        });
    }

    for candidate in &candidates {
        let slot = candidate.slot;
        let (priority, action) = match candidate.operation {
            Access::Write(_) if scope == Scope::AfterUnobservedWrite => continue,
            Access::Write(value) => (ranking.of_write(slot, value), Move::Apply(slot)),
            Access::Cas(value, _) if value == from.value => (Priority::Cas, Move::Apply(slot)),
            // The other calls need another value, which takes a bridge of indeterminate calls. Skip
            // them if there are no indeterminate calls.
            _ if pools.all.is_empty() => continue,
            Access::Cas(value, _) => (ranking.of_bridge(slot), Move::bridge(value, Some(slot))),
            Access::Read(value) => (ranking.of_bridge(slot), Move::bridge(value, None)),
            Access::FailedCas(_) => (ranking.of_bridge(slot), Move::AnyBridge),
        };
        moves.push(RankedMove {
            priority,
            deadline: candidate.deadline,
            action,
        });
    }

    moves.sort_by_key(|ranked| (ranked.priority, ranked.deadline));
    stack.extend(moves.into_iter().rev().map(|ranked| ranked.action));
}

/// Returns the calls that can take effect next. Of equal calls, only the one that completes first
/// is included.
fn candidates<const W: usize>(
    from: &Configuration<W>,
    schedule: &Schedule,
    steps: &mut u64,
) -> Vec<Candidate> {
    // The required calls that are not usable are the read-only ones, because every required write
    // or cas is also usable.
    let reads = from
        .required
        .iter()
        .filter(|&slot| !from.usable.contains(slot));
    let mut candidates: Vec<Candidate> = from
        .usable
        .iter()
        .chain(reads)
        .map(|slot| {
            let operation = schedule.operation(slot);
            Candidate {
                operation,
                is_optional_cas: !operation.is_blind_write() && !from.required.contains(slot),
                deadline: schedule.deadline(slot),
                slot,
            }
        })
        .collect();
    *steps += LOOKUP + CANDIDATE * candidates.len() as u64;

    // Candidates sort by the deduplication key and then by deadline, so the earliest one survives.
    candidates.sort_unstable();
    candidates.dedup_by_key(|candidate| (candidate.operation, candidate.is_optional_cas));
    candidates
}

/// The facts that determine the [`Priority`] of a move.
struct Ranking {
    target: u32,
    target_operation: Access,
    /// The values that the candidates expect, sorted.
    needed: Vec<Value>,
}

impl Ranking {
    fn new(target: u32, target_operation: Access, candidates: &[Candidate]) -> Ranking {
        let mut needed: Vec<Value> = candidates
            .iter()
            .filter_map(|candidate| candidate.operation.expected())
            .collect();
        needed.sort_unstable();
        Ranking {
            target,
            target_operation,
            needed,
        }
    }

    fn is_needed(&self, value: Value) -> bool {
        self.needed.binary_search(&value).is_ok()
    }

    fn of_skip(&self) -> Priority {
        match self.target_operation.written() {
            Some(value) if self.is_needed(value) => Priority::SkipNeeded,
            _ => Priority::SkipUnneeded,
        }
    }

    fn of_write(&self, slot: u32, value: Value) -> Priority {
        let serves_target = self.target_operation.observes(value)
            || self.target_operation.expected() == Some(value);
        if slot == self.target || serves_target {
            Priority::WriteForTarget
        } else if self.is_needed(value) {
            Priority::WriteForOther
        } else {
            Priority::UnneededWrite
        }
    }

    fn of_bridge(&self, slot: u32) -> Priority {
        if slot == self.target {
            Priority::BridgeForTarget
        } else {
            Priority::BridgeForOther
        }
    }
}
