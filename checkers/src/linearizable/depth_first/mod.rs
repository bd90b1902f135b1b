//! A depth-first search for one linearization of a register (Wing and Gong, 1993), with Lowe's
//! just-in-time linearization and memoization (2017).
//!
//! A [`Configuration`] is positioned at the completion of a call that has not taken effect yet, the
//! *target*. A move linearizes one open call. These rules keep the number of moves small:
//!
//! - A read takes effect as soon as the register holds a value that it accepts.
//! - Of equal open calls, the one that completes first takes effect first.
//! - A write makes the other open writes optional: they can take effect just before it, unobserved.
//! - Equal indeterminate calls form a [pool](pools). They are used only as a [`Bridge`] to a value
//!   that an open call needs.
//!
//! A configuration that fails is memoized with a [`Shortage`], which says how many calls of each
//! pool must be used up for the failure to recur. Without that, the search would repeat each
//! failure for every combination of indeterminate calls that can lead to it.

mod memo;
mod moves;
mod pools;
mod schedule;

use std::collections::BTreeMap;

use super::register::{Access, Call, Position, Value};
use super::search::{Search, SearchResult};
use super::slots::Slots;
use memo::Memo;
use moves::{Bridge, Configuration, Move, Scope};
use pools::{LOOKUP, PoolId, Pools, Shortage};
use schedule::Schedule;

pub(super) use schedule::Obligation;

/// The approximate maximum size of the stack in bytes. A full stack ends the search.
const STACK_MEMORY: usize = 512 << 20;

/// Starts a search. Returns `None` if more than 4,096 calls that complete are open at once.
pub(super) fn start(
    initial: Value,
    calls: impl IntoIterator<Item = (Call, Obligation)>,
) -> Option<Box<dyn Search>> {
    let (schedule, pools) = partition_calls(calls);

    // The const parameter is the number of 64-bit words in a set of slots.
    match schedule.slot_count() {
        0..=64 => Some(Box::new(DepthFirst::<1>::new(initial, schedule, pools))),
        65..=512 => Some(Box::new(DepthFirst::<8>::new(initial, schedule, pools))),
        513..=4096 => Some(Box::new(DepthFirst::<64>::new(initial, schedule, pools))),
        _ => None,
    }
}

/// Puts the calls that complete into a schedule, and the indeterminate ones into pools.
fn partition_calls(calls: impl IntoIterator<Item = (Call, Obligation)>) -> (Schedule, Pools) {
    let mut completed = Vec::new();
    let mut obligations = Vec::new();
    let mut indeterminate: BTreeMap<Access, Vec<Position>> = BTreeMap::new();
    for (call, obligation) in calls {
        // A cas from a value to itself only observes that value.
        let operation = match call.operation {
            Access::Cas(from, to) if from == to => Access::Read(from),
            operation => operation,
        };

        // A read that need not take effect constrains nothing.
        if operation.is_read_only() && (obligation == Obligation::Optional || call.end.is_none()) {
            continue;
        }
        if call.end.is_some() {
            completed.push(Call { operation, ..call });
            obligations.push(obligation);
        } else {
            indeterminate.entry(operation).or_default().push(call.begin);
        }
    }

    (
        Schedule::new(completed, obligations),
        Pools::new(indeterminate),
    )
}

/// A bridge that is being tried, and the pools that it uses.
struct Crossing {
    bridge: Bridge,
    path: Vec<PoolId>,
}

struct Frame<const W: usize> {
    configuration: Configuration<W>,
    scope: Scope,
    /// The index in [`DepthFirst::moves`] of the frame's untried moves.
    first_move: usize,
    /// The current move, if it is a bridge. Boxed to keep the stack small.
    crossing: Option<Box<Crossing>>,
    /// The condition under which all moves tried so far fail, sorted by pool.
    shortage: Shortage,
}

impl<const W: usize> Frame<W> {
    /// Adds the condition under which one more move fails.
    fn add_shortage(&mut self, shortage: Shortage, steps: &mut u64) {
        for usage in shortage {
            if usage.count == 0 {
                continue;
            }

            *steps += 3;
            match self
                .shortage
                .binary_search_by_key(&usage.pool, |known| known.pool)
            {
                Ok(index) => {
                    let known = &mut self.shortage[index];
                    known.count = known.count.max(usage.count);
                }
                Err(index) => self.shortage.insert(index, usage),
            }
        }
    }
}

struct DepthFirst<const W: usize> {
    schedule: Schedule,
    pools: Pools,
    /// The initial configuration, until the search has entered it.
    initial: Option<Configuration<W>>,
    stack: Vec<Frame<W>>,
    /// The untried moves of all frames. The last one is next.
    moves: Vec<Move>,
    memo: Memo<W>,
    /// The heap memory of the shortages on the stack, in bytes.
    shortages_size: usize,
    /// The latest completion that a configuration has reached.
    reached: Position,
    /// The latest completion that a failure depends on.
    horizon: Position,
}

impl<const W: usize> Search for DepthFirst<W> {
    /// Tries one move or backtracks once. Returns a result only if this ends the search.
    fn advance(&mut self, steps: &mut u64) -> Option<SearchResult> {
        // Each step accesses the memo, and copies a configuration whose sets have `W` words.
        *steps += LOOKUP + W as u64;

        if let Some(initial) = self.initial.take() {
            return self.enter(initial, Scope::Full, steps);
        }

        let stack_size =
            size_of_val(&self.stack[..]) + size_of_val(&self.moves[..]) + self.shortages_size;
        if stack_size > STACK_MEMORY {
            return Some(SearchResult::Unknown {
                before: self.reached,
            });
        }

        let Some(frame) = self.stack.last() else {
            // Every move of the initial configuration has failed. The prefix that proves this must
            // include each completion that was reached, and each that a failure relied on.
            let prefix_end = self.horizon.max(self.reached);
            return Some(SearchResult::NotLinearizable { prefix_end });
        };

        let has_untried_moves = self.moves.len() > frame.first_move;
        if has_untried_moves {
            self.try_next_move(frame.configuration, steps)
        } else {
            self.backtrack(steps);
            None
        }
    }

    fn progress(&self) -> Position {
        self.reached
    }
}

impl<const W: usize> DepthFirst<W> {
    fn new(initial: Value, schedule: Schedule, pools: Pools) -> Self {
        DepthFirst {
            schedule,
            pools,
            initial: Some(Configuration {
                event: 0,
                value: initial,
                required: Slots::EMPTY,
                usable: Slots::EMPTY,
            }),
            stack: Vec::new(),
            moves: Vec::new(),
            memo: Memo::default(),
            shortages_size: 0,
            reached: 0,
            horizon: 0,
        }
    }

    /// Makes the next move of the top frame. `next` is a copy of the configuration of that frame.
    ///
    /// The *target* is the call that completes next, and a *bridge* is a sequence of indeterminate
    /// calls that leads to a needed value.
    ///
    /// Returns a result only if the move ends the search.
    fn try_next_move(
        &mut self,
        mut next: Configuration<W>,
        steps: &mut u64,
    ) -> Option<SearchResult> {
        self.schedule.rewind(next.event);
        let target = self.schedule.current().slot;

        let mut scope = Scope::Full;
        match self.moves.pop().expect("the frame has moves") {
            Move::Apply(slot) => {
                // If this write is not the target and no read observes it, it can be useful only to
                // a following cas. Limit the next moves accordingly.
                let is_observed = self.apply(&mut next, slot, steps);
                if !is_observed && slot != target && self.schedule.operation(slot).is_blind_write()
                {
                    scope = Scope::AfterUnobservedWrite;
                }
            }
            Move::Skip => next.usable.remove(target),
            Move::Bridge(bridge) => {
                if let Err(shortage) = self.cross(&mut next, bridge, steps) {
                    self.fail_move(shortage, steps);
                    return None;
                }
            }
            Move::AnyBridge => {
                self.push_bridges_from(next.value, steps);
                return None;
            }
        }
        self.enter(next, scope, steps)
    }

    /// Linearizes the write or cas in `slot`. Returns `true` if a read observes the new value.
    fn apply(&self, next: &mut Configuration<W>, slot: u32, steps: &mut u64) -> bool {
        let operation = self.schedule.operation(slot);
        next.required.remove(slot);
        next.usable.remove(slot);
        next.value = operation.written().expect("usable calls write");
        self.release(next, Some(operation), steps)
    }

    /// Updates the required calls after the value has changed, through the open call `writer` or
    /// through a bridge. Returns `true` if a read observes the new value.
    ///
    /// Such reads take effect. A write also makes the other open writes optional.
    fn release(
        &self,
        next: &mut Configuration<W>,
        writer: Option<Access>,
        steps: &mut u64,
    ) -> bool {
        let hides_writes = writer.is_some_and(Access::is_blind_write);
        let mut observed = false;
        for slot in next.required.iter() {
            *steps += 1;
            let operation = self.schedule.operation(slot);
            if operation.observes(next.value) {
                next.required.remove(slot);
                observed = true;
            } else if hides_writes && operation.is_blind_write() {
                next.required.remove(slot);
            }
        }
        observed
    }

    /// Linearizes the calls of `bridge`, and records them in the top frame so that they can be
    /// undone. Fails with the shortage that prevents this.
    fn cross(
        &mut self,
        next: &mut Configuration<W>,
        bridge: Bridge,
        steps: &mut u64,
    ) -> Result<(), Shortage> {
        let now = self.schedule.current().position;
        let path = self
            .pools
            .path(next.value, bridge.goal, &bridge.avoid, now, steps)?;
        for &pool in &path {
            self.pools.all[pool].used += 1;
        }

        next.value = bridge.goal;
        self.release(next, None, steps);
        if let Some(slot) = bridge.then {
            self.apply(next, slot, steps);
        }

        let frame = self.stack.last_mut().expect("a frame is being searched");
        frame.crossing = Some(Box::new(Crossing { bridge, path }));
        Ok(())
    }

    /// Pushes a bridge to each value with which one indeterminate call can replace `current`.
    fn push_bridges_from(&mut self, current: Value, steps: &mut u64) {
        let now = self.schedule.current().position;
        *steps += self.pools.all.len() as u64;
        for pool in self.pools.all.iter().rev() {
            if pool.invocations[0] <= now
                && let Some(goal) = pool.operation.apply(current)
                && goal != current
            {
                self.moves.push(Move::bridge(goal, None));
            }
        }
    }

    /// Advances `next` to its target and pushes its frame, unless it is certain to fail.
    ///
    /// Returns a result only if this ends the search.
    fn enter(
        &mut self,
        mut next: Configuration<W>,
        scope: Scope,
        steps: &mut u64,
    ) -> Option<SearchResult> {
        let Some(position) = self.advance_to_target(&mut next, steps) else {
            // No call is left that has to take effect.
            return Some(SearchResult::Linearizable);
        };
        self.reached = self.reached.max(position);

        // The configuration fails if it lacks the indeterminate calls that it is known to need.
        let shortage = self
            .memo
            .find(&next, &self.pools, steps)
            .or_else(|| self.look_ahead(&next, steps));
        if let Some(shortage) = shortage {
            self.fail_move(shortage, steps);
            return None;
        }

        self.stack.push(Frame {
            configuration: next,
            scope,
            first_move: self.moves.len(),
            crossing: None,
            shortage: Shortage::new(),
        });
        moves::push_moves(
            &mut self.moves,
            &next,
            scope,
            &self.schedule,
            &self.pools,
            steps,
        );
        None
    }

    /// Moves `next` and the cursor to the next completion of a call that has not taken effect.
    /// Returns its position, or `None` at the end of the history.
    fn advance_to_target(
        &mut self,
        next: &mut Configuration<W>,
        steps: &mut u64,
    ) -> Option<Position> {
        loop {
            *steps += 2;
            let event = *self.schedule.events.get(next.event)?;

            if event.is_invocation {
                let obligation = self.schedule.open(event);
                let operation = self.schedule.operation(event.slot);
                if !operation.is_read_only() {
                    next.usable.insert(event.slot);
                }
                if obligation == Obligation::Required && !operation.observes(next.value) {
                    next.required.insert(event.slot);
                }
            } else if next.required.contains(event.slot) || next.usable.contains(event.slot) {
                self.schedule.cursor = next.event;
                return Some(event.position);
            }
            next.event += 1;
        }
    }

    /// Returns a shortage if a required call expects a value that nothing can write in time.
    fn look_ahead(&mut self, next: &Configuration<W>, steps: &mut u64) -> Option<Shortage> {
        for slot in next.required.iter() {
            *steps += 1;
            let Some(value) = self.schedule.operation(slot).expected() else {
                continue;
            };
            let needs_indeterminate_call = value != next.value
                && !self.schedule.has_upcoming_writer(slot)
                && !self.has_usable_writer(next, value, steps);
            if !needs_indeterminate_call {
                continue;
            }

            let deadline = self.schedule.deadline(slot);
            if let Some(shortage) = self.pools.shortage_of(value, deadline, steps) {
                // The failure depends on this call's completion, which the search may never reach.
                self.horizon = self.horizon.max(deadline);
                return Some(shortage);
            }
        }
        None
    }

    fn has_usable_writer(&self, next: &Configuration<W>, value: Value, steps: &mut u64) -> bool {
        for slot in next.usable.iter() {
            *steps += 1;
            if self.schedule.operation(slot).written() == Some(value) {
                return true;
            }
        }
        false
    }

    /// Pops a frame whose moves have all failed.
    fn backtrack(&mut self, steps: &mut u64) {
        let frame = self.stack.pop().expect("a frame is being searched");
        self.shortages_size -= size_of_val(&frame.shortage[..]);

        if frame.scope == Scope::Full {
            self.memo
                .insert(&frame.configuration, &frame.shortage, steps);
        }
        self.fail_move(frame.shortage, steps);
    }

    /// Undoes the current move of the top frame, which fails under the condition `shortage`.
    fn fail_move(&mut self, mut shortage: Shortage, steps: &mut u64) {
        if let Some(crossing) = self
            .stack
            .last_mut()
            .and_then(|frame| frame.crossing.take())
        {
            self.undo_crossing(&crossing, &mut shortage, steps);
        }

        if let Some(frame) = self.stack.last_mut() {
            self.shortages_size -= size_of_val(&frame.shortage[..]);
            frame.add_shortage(shortage, steps);
            self.shortages_size += size_of_val(&frame.shortage[..]);
        }
    }

    /// Returns the calls of a failed bridge to their pools, and removes them from `shortage`.
    ///
    /// Also queues the bridges that may still succeed. Another path to the same value can succeed
    /// only if it avoids a pool whose last use contributed to the failure, so one bridge is queued
    /// for each such pool.
    fn undo_crossing(&mut self, crossing: &Crossing, shortage: &mut Shortage, steps: &mut u64) {
        for &pool in &crossing.path {
            *steps += 1 + shortage.len() as u64;
            let last_use = self.pools.usage(pool);
            self.pools.all[pool].used -= 1;

            if let Some(usage) = shortage.iter_mut().find(|usage| **usage == last_use) {
                usage.count -= 1;
                let mut detour = crossing.bridge.clone();
                detour.avoid.push(pool);
                self.moves.push(Move::Bridge(detour));
            }
        }
    }
}
