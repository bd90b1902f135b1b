//! A depth-first search for one linearization of a register (Wing and Gong, 1993), with Lowe's
//! just-in-time linearization and memoization (2017).
//!
//! A [`Configuration`] is positioned at the completion of a call that has not taken effect yet, the
//! *target*. A move linearizes one open call. These rules keep the number of moves small:
//!
//! - A read takes effect as soon as the register holds a value that it accepts.
//! - Of equal open calls, the one that completes first takes effect first.
//! - A write makes the other open writes optional: they can take effect just before it, unobserved.
//! - Equal indeterminate calls form a [`Pool`]. They are used only as a [`Bridge`] to a value that
//!   an open call needs.
//!
//! A configuration that fails is memoized with a [`Shortage`]: the use of the pools that the
//! failure depends on. Without that, the search would repeat each failure for every combination of
//! indeterminate calls that can lead to it.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::models::{Access, Value};
use super::search::{Search, SearchResult};
use super::slots::{Event, Slots, events};
use super::{Call, Position};

/// The approximate maximum sizes in bytes. A full memo is cleared; a full stack ends the search.
const MEMO_MEMORY: usize = 128 << 20;
const STACK_MEMORY: usize = 512 << 20;
/// The cost in steps of an allocation, or of a lookup in a large table.
const LOOKUP: u64 = 16;

/// Starts a search. Returns `None` if more than 4,096 calls that complete are open at once.
///
/// Each call comes with a flag that makes it optional: an optional call takes effect between its
/// invocation and its completion, or never.
pub(super) fn start<'a>(
    initial: Value,
    calls: impl IntoIterator<Item = (&'a Call<Access>, bool)>,
) -> Option<Box<dyn Search>> {
    let (mut bounded, mut optional) = (Vec::new(), Vec::new());
    let mut indeterminate: BTreeMap<Access, Vec<Position>> = BTreeMap::new();
    for (call, is_optional) in calls {
        let operation = match call.operation {
            Access::Cas(from, to) if from == to => Access::Read(from),
            operation => operation,
        };
        if operation.written().is_none() && (is_optional || call.end.is_none()) {
            continue;
        }
        if call.end.is_some() {
            bounded.push(Call { operation, ..*call });
            optional.push(is_optional);
        } else {
            indeterminate.entry(operation).or_default().push(call.begin);
        }
    }
    let (events, slots) = events(&bounded);
    let timeline = Timeline::new(bounded, optional, events, slots);
    let pools = Pools::new(indeterminate);
    Some(match slots {
        0..=64 => Box::new(DepthFirst::<1>::new(initial, timeline, pools)),
        65..=512 => Box::new(DepthFirst::<8>::new(initial, timeline, pools)),
        513..=4096 => Box::new(DepthFirst::<64>::new(initial, timeline, pools)),
        _ => return None,
    })
}

/// The calls that complete, with a cursor that moves through their events in both directions.
struct Timeline {
    calls: Vec<Call<Access>>,
    optional: Vec<bool>,
    /// For each call, the last invocation before its completion that writes the value it expects.
    last_writer: Vec<Position>,
    events: Vec<Event>,
    /// For each slot, the call that is open at the cursor.
    open: Vec<u32>,
    cursor: usize,
}

impl Timeline {
    fn new(
        calls: Vec<Call<Access>>,
        optional: Vec<bool>,
        events: Vec<Event>,
        slots: usize,
    ) -> Self {
        let mut last_writer = vec![0; calls.len()];
        let mut by_value = FxHashMap::default();
        for event in &events {
            let operation = calls[event.call as usize].operation;
            if event.is_invocation {
                by_value.extend(operation.written().map(|value| (value, event.position)));
            } else if let Some(&position) = operation.expected().and_then(|v| by_value.get(&v)) {
                last_writer[event.call as usize] = position;
            }
        }
        Timeline {
            calls,
            optional,
            last_writer,
            events,
            open: vec![0; slots],
            cursor: 0,
        }
    }

    /// Moves the cursor back to an earlier event.
    fn rewind(&mut self, to: usize) {
        for event in self.events[to..self.cursor].iter().rev() {
            self.open[event.slot as usize] = event.call;
        }
        self.cursor = to;
    }

    fn current(&self) -> &Event {
        &self.events[self.cursor]
    }

    fn operation(&self, slot: u32) -> Access {
        self.calls[self.open[slot as usize] as usize].operation
    }

    fn deadline(&self, slot: u32) -> Position {
        let call = &self.calls[self.open[slot as usize] as usize];
        call.end.expect("the timeline has no indeterminate calls")
    }
}

/// Equal indeterminate calls. They are interchangeable, so they are used in invocation order.
struct Pool {
    operation: Access,
    invocations: Vec<Position>,
    used: u32,
}

impl Pool {
    fn is_available(&self, position: Position) -> bool {
        let next = self.invocations.get(self.used as usize);
        next.is_some_and(|&invocation| invocation <= position)
    }
}

/// The condition of a failure, as pairs of a pool and a count: the failure recurs whenever at least
/// that many calls of each pool are used. An empty shortage means that the failure is
/// unconditional.
type Shortage = Vec<(usize, u32)>;

struct Pools {
    all: Vec<Pool>,
    /// The pools that write each value.
    by_value: FxHashMap<Value, Vec<usize>>,
}

impl Pools {
    fn new(calls: BTreeMap<Access, Vec<Position>>) -> Pools {
        let (mut all, mut by_value) = (Vec::new(), FxHashMap::<_, Vec<_>>::default());
        // In reverse, cas precedes write. A write applies to any value, so it is worth saving.
        for (operation, mut invocations) in calls.into_iter().rev() {
            invocations.sort_unstable();
            let value = operation.written().expect("reads are not pooled");
            by_value.entry(value).or_default().push(all.len());
            all.push(Pool {
                operation,
                invocations,
                used: 0,
            });
        }
        Pools { all, by_value }
    }

    fn writing(&self, value: Value) -> &[usize] {
        self.by_value.get(&value).map_or(&[], Vec::as_slice)
    }

    /// Returns the pools of a shortest sequence of calls that takes the register from `from` to the
    /// goal of `bridge`, or the shortage that prevents every such sequence.
    fn path(
        &self,
        from: Value,
        bridge: &Bridge,
        position: Position,
        steps: &mut u64,
    ) -> Result<Vec<usize>, Shortage> {
        let mut shortage = Shortage::new();
        let mut seen = FxHashSet::default();
        // Searches backwards. Each entry is a value and the path from there to the goal.
        let mut queue = vec![(bridge.goal, Vec::new())];
        let mut next = 0;
        while let Some((value, rest)) = queue.get_mut(next).map(std::mem::take) {
            next += 1;
            *steps += LOOKUP;
            for &index in self.writing(value) {
                *steps += 1 + bridge.avoid.len() as u64;
                let pool = &self.all[index];
                if bridge.avoid.contains(&index) {
                    continue;
                }
                if !pool.is_available(position) {
                    shortage.extend((pool.used > 0).then_some((index, pool.used)));
                    continue;
                }
                let path = || [&rest[..], &[index]].concat();
                match pool.operation.expected() {
                    Some(source) if source != from => {
                        if source != bridge.goal && seen.insert(source) {
                            *steps += LOOKUP + rest.len() as u64;
                            queue.push((source, path()));
                        }
                    }
                    _ => return Ok(path()),
                }
            }
        }
        Err(shortage)
    }
}

#[derive(Clone, Copy)]
struct Configuration<const W: usize> {
    /// The index of the target's completion.
    event: usize,
    value: Value,
    /// The open calls that must still take effect.
    required: Slots<W>,
    /// The open writes and cas that can still take effect.
    usable: Slots<W>,
}

impl<const W: usize> Configuration<W> {
    /// Returns the memo key. Dominance is tested only among configurations with equal keys.
    fn key(&self) -> (usize, Value, Slots<W>) {
        (
            self.event,
            self.value,
            self.required.intersection(&self.usable),
        )
    }
}

/// A configuration from which the rest of the history has no linearization.
struct Failure<const W: usize> {
    required: Slots<W>,
    usable: Slots<W>,
    shortage: Shortage,
}

enum Move {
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
struct Bridge {
    goal: Value,
    /// The slot of a cas to linearize afterwards.
    then: Option<u32>,
    /// The pools that must not be used, because using them has failed.
    avoid: Vec<usize>,
}

impl Move {
    fn bridge(goal: Value, then: Option<u32>) -> Move {
        let avoid = Vec::new();
        Move::Bridge(Bridge { goal, then, avoid })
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

struct Frame<const W: usize> {
    configuration: Configuration<W>,
    /// `true` if the last move was a write that nothing has observed. Overwriting it is pointless,
    /// so the frame tries only some moves, and its failure must not be memoized.
    unobserved: bool,
    /// The index in [`DepthFirst::moves`] of the frame's untried moves.
    moves: usize,
    /// The bridge that is being tried, and the pools that it uses.
    bridge: Option<Box<(Bridge, Vec<usize>)>>,
    /// The condition under which all moves tried so far fail, sorted by pool.
    shortage: Shortage,
}

struct DepthFirst<const W: usize> {
    timeline: Timeline,
    pools: Pools,
    /// The initial configuration, until the search has entered it.
    initial: Option<Configuration<W>>,
    stack: Vec<Frame<W>>,
    /// The untried moves of all frames. The last one is next.
    moves: Vec<Move>,
    memo: FxHashMap<(usize, Value, Slots<W>), Vec<Failure<W>>>,
    /// The heap memory of the memo, and of the shortages on the stack, in bytes.
    memo_size: usize,
    shortages_size: usize,
    /// The latest completion that a configuration has reached.
    reached: Position,
    /// The latest completion that a failure depends on.
    horizon: Position,
}

impl<const W: usize> Search for DepthFirst<W> {
    fn advance(&mut self, steps: &mut u64) -> Option<SearchResult> {
        *steps += LOOKUP + W as u64;
        if let Some(initial) = self.initial.take() {
            return self.enter(initial, false, steps);
        }
        let size = size_of_val(&self.stack[..]) + size_of_val(&self.moves[..]);
        if size + self.shortages_size > STACK_MEMORY {
            let before = self.reached;
            return Some(SearchResult::Unknown { before });
        }
        let Some(frame) = self.stack.last() else {
            let position = self.horizon.max(self.reached);
            return Some(SearchResult::NotLinearizable {
                prefix_end: position,
            });
        };
        if self.moves.len() == frame.moves {
            self.backtrack(steps);
            return None;
        }
        let mut next = frame.configuration;
        self.timeline.rewind(next.event);
        let (target, now) = (
            self.timeline.current().slot,
            self.timeline.current().position,
        );
        let mut unobserved = false;
        match self.moves.pop().expect("the frame has moves") {
            Move::Apply(slot) => {
                let observed = self.apply(&mut next, slot, steps);
                let is_write = matches!(self.timeline.operation(slot), Access::Write(_));
                unobserved = is_write && !observed && slot != target;
            }
            Move::Skip => next.usable.remove(target),
            Move::Bridge(bridge) => match self.pools.path(next.value, &bridge, now, steps) {
                Ok(path) => {
                    for &pool in &path {
                        self.pools.all[pool].used += 1;
                    }
                    self.store(&mut next, bridge.goal, false, steps);
                    if let Some(slot) = bridge.then {
                        self.apply(&mut next, slot, steps);
                    }
                    let frame = self.stack.last_mut().expect("checked above");
                    frame.bridge = Some(Box::new((bridge, path)));
                }
                Err(shortage) => {
                    self.fail_move(shortage, steps);
                    return None;
                }
            },
            Move::AnyBridge => {
                *steps += self.pools.all.len() as u64;
                for pool in self.pools.all.iter().rev() {
                    let applies = pool.operation.expected().is_none_or(|v| v == next.value);
                    let goal = pool.operation.written().filter(|&v| v != next.value);
                    if applies && pool.invocations[0] <= now {
                        self.moves.extend(goal.map(|goal| Move::bridge(goal, None)));
                    }
                }
                return None;
            }
        }
        self.enter(next, unobserved, steps)
    }

    fn progress(&self) -> Position {
        self.reached
    }
}

impl<const W: usize> DepthFirst<W> {
    fn new(initial: Value, timeline: Timeline, pools: Pools) -> Self {
        DepthFirst {
            timeline,
            pools,
            initial: Some(Configuration {
                event: 0,
                value: initial,
                required: Slots::EMPTY,
                usable: Slots::EMPTY,
            }),
            stack: Vec::new(),
            moves: Vec::new(),
            memo: FxHashMap::default(),
            memo_size: 0,
            shortages_size: 0,
            reached: 0,
            horizon: 0,
        }
    }

    /// Linearizes the write or cas in `slot`. Returns `true` if a read observes the new value.
    fn apply(&self, next: &mut Configuration<W>, slot: u32, steps: &mut u64) -> bool {
        let operation = self.timeline.operation(slot);
        next.required.remove(slot);
        next.usable.remove(slot);
        let value = operation.written().expect("usable calls write");
        self.store(next, value, matches!(operation, Access::Write(_)), steps)
    }

    /// Sets the value and linearizes the reads that accept it. Returns `true` if there are any.
    fn store(
        &self,
        next: &mut Configuration<W>,
        value: Value,
        hides_writes: bool,
        steps: &mut u64,
    ) -> bool {
        next.value = value;
        let mut observed = false;
        for slot in next.required.iter() {
            *steps += 1;
            let operation = self.timeline.operation(slot);
            let observes = observes(operation, value);
            if observes || (hides_writes && matches!(operation, Access::Write(_))) {
                next.required.remove(slot);
            }
            observed |= observes;
        }
        observed
    }

    /// Advances `next` to its target and pushes its frame, unless it is certain to fail.
    fn enter(
        &mut self,
        mut next: Configuration<W>,
        unobserved: bool,
        steps: &mut u64,
    ) -> Option<SearchResult> {
        let timeline = &mut self.timeline;
        loop {
            *steps += 2;
            let Some(event) = timeline.events.get(next.event) else {
                return Some(SearchResult::Linearizable);
            };
            if event.is_invocation {
                timeline.open[event.slot as usize] = event.call;
                let operation = timeline.operation(event.slot);
                if operation.written().is_some() {
                    next.usable.insert(event.slot);
                }
                if !timeline.optional[event.call as usize] && !observes(operation, next.value) {
                    next.required.insert(event.slot);
                }
            } else if next.required.contains(event.slot) || next.usable.contains(event.slot) {
                self.reached = self.reached.max(event.position);
                break;
            }
            next.event += 1;
        }
        timeline.cursor = next.event;
        match self
            .memoized_failure(&next, steps)
            .or_else(|| self.look_ahead(&next, steps))
        {
            Some(shortage) => self.fail_move(shortage, steps),
            None => {
                self.stack.push(Frame {
                    configuration: next,
                    unobserved,
                    moves: self.moves.len(),
                    bridge: None,
                    shortage: Shortage::new(),
                });
                self.push_moves(&next, unobserved, steps);
            }
        }
        None
    }

    /// Returns the shortage of a memoized failure that dominates `next`.
    fn memoized_failure(&self, next: &Configuration<W>, steps: &mut u64) -> Option<Shortage> {
        let dominates = |failure: &&Failure<W>| {
            *steps += 1 + W as u64 / 8;
            let mut shortage = failure.shortage.iter().inspect(|_| *steps += 1);
            failure.required.is_subset(&next.required)
                && next.usable.is_subset(&failure.usable)
                && shortage.all(|&(pool, count)| self.pools.all[pool].used >= count)
        };
        let failure = self.memo.get(&next.key())?.iter().rev().find(dominates)?;
        Some(failure.shortage.clone())
    }

    /// Returns a shortage if a required call expects a value that nothing can write in time.
    fn look_ahead(&mut self, next: &Configuration<W>, steps: &mut u64) -> Option<Shortage> {
        let timeline = &self.timeline;
        let now = timeline.current().position;
        for slot in next.required.iter() {
            *steps += 1;
            let Some(value) = timeline.operation(slot).expected() else {
                continue;
            };
            let last_writer = timeline.last_writer[timeline.open[slot as usize] as usize];
            let mut usable = next.usable.iter().inspect(|_| *steps += 1);
            if value == next.value
                || last_writer > now
                || usable.any(|slot| timeline.operation(slot).written() == Some(value))
            {
                continue;
            }
            let (pools, deadline) = (self.pools.writing(value), timeline.deadline(slot));
            *steps += 4 + pools.len() as u64;
            let pools = pools.iter().map(|&index| (index, &self.pools.all[index]));
            if !pools.clone().any(|(_, pool)| pool.is_available(deadline)) {
                self.horizon = self.horizon.max(deadline);
                let used = pools.map(|(index, pool)| (index, pool.used));
                return Some(used.filter(|&(_, used)| used > 0).collect());
            }
        }
        None
    }

    /// Pushes the moves from `from`, the most promising one last.
    fn push_moves(&mut self, from: &Configuration<W>, unobserved: bool, steps: &mut u64) {
        let timeline = &self.timeline;
        let target = timeline.current().slot;
        let is_write = |operation| matches!(operation, Access::Write(_));
        // A required cas is not interchangeable with an optional one. Writes are, because either
        // makes the other optional.
        let call = |slot| {
            let operation = timeline.operation(slot);
            let optional = !is_write(operation) && !from.required.contains(slot);
            (operation, optional, timeline.deadline(slot), slot)
        };
        let reads = from
            .required
            .iter()
            .filter(|&slot| !from.usable.contains(slot));
        let mut calls: Vec<_> = from.usable.iter().chain(reads).map(call).collect();
        *steps += LOOKUP + 6 * calls.len() as u64;
        calls.sort_unstable();
        calls.dedup_by_key(|&mut (operation, optional, ..)| (operation, optional));
        let expected = calls.iter().filter_map(|call| call.0.expected());
        let mut needed: Vec<Value> = expected.collect();
        needed.sort_unstable();
        let is_needed = |value| needed.binary_search(&value).is_ok();
        let goal = timeline.operation(target);
        let mut moves = Vec::with_capacity(calls.len() + 1);
        if !from.required.contains(target) && !unobserved {
            let priority = match goal.written().is_some_and(is_needed) {
                true => Priority::SkipNeeded,
                false => Priority::SkipUnneeded,
            };
            moves.push((priority, 0, Move::Skip));
        }
        for &(operation, _, deadline, slot) in &calls {
            let bridge = match slot == target {
                true => Priority::BridgeForTarget,
                false => Priority::BridgeForOther,
            };
            let (priority, next) = match operation {
                Access::Write(_) if unobserved => continue,
                Access::Write(value) => {
                    let serves_target = observes(goal, value) || goal.expected() == Some(value);
                    let priority = if slot == target || serves_target {
                        Priority::WriteForTarget
                    } else if is_needed(value) {
                        Priority::WriteForOther
                    } else {
                        Priority::UnneededWrite
                    };
                    (priority, Move::Apply(slot))
                }
                Access::Cas(value, _) if value == from.value => (Priority::Cas, Move::Apply(slot)),
                _ if self.pools.all.is_empty() => continue,
                Access::Cas(value, _) => (bridge, Move::bridge(value, Some(slot))),
                Access::Read(value) => (bridge, Move::bridge(value, None)),
                Access::FailedCas(_) => (bridge, Move::AnyBridge),
            };
            moves.push((priority, deadline, next));
        }
        moves.sort_by_key(|&(priority, deadline, _)| (priority, deadline));
        let moves = moves.into_iter().rev();
        self.moves.extend(moves.map(|(.., next)| next));
    }

    /// Pops a frame whose moves have all failed.
    fn backtrack(&mut self, steps: &mut u64) {
        let frame = self.stack.pop().expect("a frame is being searched");
        let shortage_size = size_of_val(&frame.shortage[..]);
        self.shortages_size -= shortage_size;
        if !frame.unobserved {
            if self.memo_size > MEMO_MEMORY {
                self.memo.clear();
                self.memo_size = 0;
            }
            *steps += 2 * LOOKUP;
            // A vector starts with room for four entries.
            self.memo_size += 4 * size_of::<Failure<W>>() + shortage_size;
            let failures = self.memo.entry(frame.configuration.key()).or_default();
            failures.push(Failure {
                required: frame.configuration.required,
                usable: frame.configuration.usable,
                shortage: frame.shortage.clone(),
            });
        }
        self.fail_move(frame.shortage, steps);
    }

    /// Undoes the current move of the top frame, which fails under the condition `shortage`.
    fn fail_move(&mut self, mut shortage: Shortage, steps: &mut u64) {
        let Some(frame) = self.stack.last_mut() else {
            return;
        };
        if let Some((bridge, path)) = frame.bridge.take().map(|tried| *tried) {
            for pool in path {
                *steps += 1 + shortage.len() as u64;
                let used = &mut self.pools.all[pool].used;
                // Another path leads to the same configuration. It can only succeed if it avoids a
                // pool whose last use contributed to the failure.
                if let Some(entry) = shortage.iter_mut().find(|entry| **entry == (pool, *used)) {
                    entry.1 -= 1;
                    let mut detour = bridge.clone();
                    detour.avoid.push(pool);
                    self.moves.push(Move::Bridge(detour));
                }
                *used -= 1;
            }
        }
        self.shortages_size -= size_of_val(&frame.shortage[..]);
        for (pool, count) in shortage.into_iter().filter(|&(_, count)| count > 0) {
            *steps += 3;
            match frame.shortage.binary_search_by_key(&pool, |entry| entry.0) {
                Ok(index) => frame.shortage[index].1 = count.max(frame.shortage[index].1),
                Err(index) => frame.shortage.insert(index, (pool, count)),
            }
        }
        self.shortages_size += size_of_val(&frame.shortage[..]);
    }
}

/// Returns `true` if `operation` is read-only and accepts `value`.
fn observes(operation: Access, value: Value) -> bool {
    match operation {
        Access::Read(read) => read == value,
        Access::FailedCas(excluded) => excluded != value,
        Access::Write(_) | Access::Cas(..) => false,
    }
}
