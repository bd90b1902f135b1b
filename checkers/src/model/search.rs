//! The depth-first search for a linearization of one key.
//!
//! The calls that completed are numbered by *rank*, in completion order. The *frontier* is the
//! lowest rank that is not linearized. Any call that was invoked before the frontier completed can
//! come next. A *configuration* consists of the frontier, the calls beyond it that are linearized,
//! and the state. Its size thus depends on the concurrency, and not on the length of the history.
//!
//! No configuration is explored twice. A configuration is also skipped if the search has already
//! reached it while using only a subset of the same indeterminate calls. Those calls are optional,
//! so having used more of them cannot help.

use std::hash::{BuildHasher as _, Hash, Hasher};

use rustc_hash::{FxBuildHasher, FxHashMap, FxHasher};

use super::Specification;

/// The bytes that a search may use for its configurations and states.
const MEMORY_LIMIT: usize = 512 << 20;
/// The approximate size of a `Visit` in bytes, including its share of the tables, but not its state
/// or large bit sets.
const VISIT_SIZE: usize = 200;
/// The number of bytes of a state that can be copied and hashed for the cost of one step.
const BYTES_PER_STEP: usize = 64;
/// The number of states in which [`Search::can_refuse`] tries the calls.
const PROBED_STATES: usize = 16;

/// An operation and its place in real time.
pub(super) struct Call<Operation> {
    pub operation: Operation,
    /// The index in the operations of the history.
    pub index: usize,
    /// The number of completions of the history that precede the invocation.
    pub prior_completions: usize,
    /// The index in the completions of the history, or `None` if the call is indeterminate.
    pub completion: Option<usize>,
    /// For an indeterminate call, the previous one with the same function and input. The two are
    /// interchangeable, so only the order in which the earlier one comes first is tried.
    pub twin: Option<usize>,
}

/// The result of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conclusion {
    Linearizable,
    NotLinearizable,
    OutOfSteps,
    OutOfMemory,
}

/// The end of the valid order that gets furthest. Each call is an index into the search's calls.
pub(super) struct DeadEnd {
    /// The number of calls at the start of the order that are not listed.
    pub omitted: usize,
    /// The state before the first listed call.
    pub initial: String,
    /// The last calls of the order, each with the state that follows it.
    pub order: Vec<(usize, String)>,
    /// The completed calls that real time allows next, but the model does not. No valid order
    /// reaches the completion of the first one.
    pub refused: Vec<usize>,
    /// The indeterminate calls that were invoked by then, and are not part of the order.
    pub unused: Vec<usize>,
    /// `true` if the model allowed an indeterminate call at some point of the search.
    pub has_allowed_optional: bool,
}

impl DeadEnd {
    /// The maximum number of calls in [`DeadEnd::order`].
    const MAX_ORDER: usize = 12;
}

/// A set of small integers, which allocates only for those above 63.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Bits {
    low: u64,
    /// The further words. The last one is never zero, so that equal sets have equal words.
    high: Vec<u64>,
}

impl Bits {
    fn contains(&self, bit: usize) -> bool {
        let word = match bit / 64 {
            0 => self.low,
            word => self.high.get(word - 1).copied().unwrap_or(0),
        };
        word >> (bit % 64) & 1 == 1
    }

    fn toggle(&mut self, bit: usize) {
        let (word, mask) = (bit / 64, 1 << (bit % 64));
        if word == 0 {
            self.low ^= mask;
            return;
        }

        self.high.resize(self.high.len().max(word), 0);
        self.high[word - 1] ^= mask;
        while self.high.last() == Some(&0) {
            self.high.pop();
        }
    }

    fn is_subset(&self, other: &Bits) -> bool {
        let mut pairs = self.high.iter().zip(&other.high);
        self.low & !other.low == 0
            && self.high.len() <= other.high.len()
            && pairs.all(|(own, other)| own & !other == 0)
    }

    fn len(&self) -> u32 {
        let high: u32 = self.high.iter().map(|word| word.count_ones()).sum();
        self.low.count_ones() + high
    }
}

/// A call that completed, and so must be linearized.
struct Required {
    call: usize,
    /// The lowest frontier at which the call has been invoked.
    opens: usize,
    /// The call's bit in [`Progress::ahead`]. Calls that overlap have different slots.
    slot: usize,
    /// The highest rank of a call that was invoked before this one completed.
    horizon: usize,
}

/// An indeterminate call.
struct Optional {
    call: usize,
    /// The lowest frontier at which the call has been invoked.
    opens: usize,
    /// The index of [`Call::twin`] among the optional calls.
    twin: Option<usize>,
}

/// The completed calls that are linearized.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Progress {
    frontier: usize,
    /// The slots of the linearized calls beyond the frontier.
    ahead: Bits,
}

/// A configuration, and the way in which the search has reached it.
struct Visit {
    progress: Progress,
    /// The index in [`Search::states`].
    state: u32,
    /// The optional calls that are linearized.
    used: Bits,
    /// The previous visit and the call that led from it to this one, or `None` at the start.
    parent: Option<(u32, u32)>,
    /// The previous visit whose configuration has the same hash.
    earlier: Option<u32>,
}

/// A visit whose successors have not all been tried.
struct Frame {
    visit: usize,
    /// The rank of the next call to try.
    next_rank: usize,
}

/// A hasher that also measures its input, which is the only generic way to size a state.
#[derive(Default)]
struct MeasuringHasher {
    inner: FxHasher,
    bytes: usize,
}

impl Hasher for MeasuringHasher {
    fn write(&mut self, bytes: &[u8]) {
        self.bytes += bytes.len();
        self.inner.write(bytes);
    }

    fn finish(&self) -> u64 {
        self.inner.finish()
    }
}

pub(super) struct Search<'a, S: Specification> {
    specification: &'a mut S,
    calls: &'a [Call<S::Operation>],
    /// The calls that completed, by rank.
    required: Vec<Required>,
    /// The indeterminate calls, in invocation order.
    optional: Vec<Optional>,

    /// The states of the visits. A visit whose call left the state unchanged shares the entry of
    /// its parent.
    states: Vec<S::State>,
    visits: Vec<Visit>,
    /// The latest visit for each hash of a configuration.
    memo: FxHashMap<u64, u32>,
    stack: Vec<Frame>,
    /// A buffer for the results of a step.
    next_states: Vec<S::State>,

    /// The index of the first visit that got furthest: it has the highest frontier and, among
    /// those, the most linearized calls beyond the frontier.
    furthest: usize,
    /// `true` if the model has refused a call that completed.
    has_refused: bool,
    /// `true` if the model has allowed an indeterminate call.
    has_allowed_optional: bool,
    steps: u64,
    bytes: usize,
}

impl<'a, S: Specification> Search<'a, S> {
    /// Prepares a search of `calls`, which are in invocation order.
    pub(super) fn new(specification: &'a mut S, calls: &'a [Call<S::Operation>]) -> Self {
        let (required, optional) = schedule(calls);
        let initial = specification.initial();
        let mut search = Search {
            specification,
            calls,
            required,
            optional,
            states: Vec::new(),
            visits: Vec::with_capacity(calls.len() + 1),
            memo: FxHashMap::with_capacity_and_hasher(calls.len() + 1, FxBuildHasher),
            stack: Vec::with_capacity(calls.len() + 1),
            next_states: Vec::new(),
            furthest: 0,
            has_refused: false,
            has_allowed_optional: false,
            steps: 0,
            bytes: 0,
        };
        search.visit(&Progress::default(), initial, &Bits::default(), None);
        search
    }

    /// Returns the steps that the search has taken.
    pub(super) fn steps(&self) -> u64 {
        self.steps
    }

    /// Returns the number of completed calls in the valid order that gets furthest.
    pub(super) fn linearized(&self) -> usize {
        let progress = &self.visits[self.furthest].progress;
        progress.frontier + progress.ahead.len() as usize
    }

    /// Searches until there is a result, or until about `limit` steps have been taken.
    pub(super) fn run(&mut self, limit: u64) -> Result<Conclusion, S::Error> {
        while self.visits[self.furthest].progress.frontier < self.required.len() {
            let Some(frame) = self.stack.last() else {
                return Ok(Conclusion::NotLinearizable);
            };
            if self.steps >= limit {
                return Ok(Conclusion::OutOfSteps);
            }
            if self.bytes > MEMORY_LIMIT {
                return Ok(Conclusion::OutOfMemory);
            }

            // Try the calls in the order of their completions, because the earliest one is the most
            // likely to be next. Try the indeterminate calls last.
            let progress = &self.visits[frame.visit].progress;
            let next = self.candidates(progress, frame.next_rank).next();
            match next {
                Some(rank) => self.try_required(rank)?,
                None => self.try_optional()?,
            }
        }
        Ok(Conclusion::Linearizable)
    }

    /// Returns the ranks from `start` on of the calls that real time allows after `progress`.
    fn candidates(&self, progress: &Progress, start: usize) -> impl Iterator<Item = usize> {
        let frontier = progress.frontier;
        (start..self.required[frontier].horizon + 1).filter(move |&rank| {
            let call = &self.required[rank];
            call.opens <= frontier && !progress.ahead.contains(call.slot)
        })
    }

    /// Tries to extend the top frame with the completed call of `rank`.
    fn try_required(&mut self, rank: usize) -> Result<(), S::Error> {
        let frame = self.stack.last_mut().expect("the caller has seen a frame");
        frame.next_rank = rank + 1;
        let parent = frame.visit;

        let Required { call, slot, .. } = self.required[rank];
        if !self.step(self.visits[parent].state, call)? {
            self.has_refused = true;
            return Ok(());
        }

        let mut progress = self.visits[parent].progress.clone();
        progress.ahead.toggle(slot);
        while let Some(next) = self.required.get(progress.frontier)
            && progress.ahead.contains(next.slot)
        {
            progress.ahead.toggle(next.slot);
            progress.frontier += 1;
        }

        let used = self.visits[parent].used.clone();
        while let Some(state) = self.next_states.pop() {
            self.visit(&progress, state, &used, Some((parent as u32, call as u32)));
        }
        Ok(())
    }

    /// Replaces the top frame with its extensions by each indeterminate call.
    ///
    /// All extensions are memoized before any is explored. Otherwise, the search would try every
    /// sequence of writes before it finds that the last one alone leads to the same state.
    fn try_optional(&mut self) -> Result<(), S::Error> {
        let parent = self.stack.pop().expect("the caller has seen a frame").visit;
        let progress = self.visits[parent].progress.clone();
        let mut used = self.visits[parent].used.clone();

        // Charge for scanning the calls, because even those that are skipped take some time.
        let invoked = self
            .optional
            .partition_point(|call| call.opens <= progress.frontier);
        self.steps += invoked as u64 / 8;

        for index in 0..invoked {
            let Optional { call, twin, .. } = self.optional[index];
            let is_available = !used.contains(index) && twin.is_none_or(|twin| used.contains(twin));
            if !is_available || !self.step(self.visits[parent].state, call)? {
                continue;
            }

            self.has_allowed_optional = true;
            used.toggle(index);
            while let Some(state) = self.next_states.pop() {
                self.visit(&progress, state, &used, Some((parent as u32, call as u32)));
            }
            used.toggle(index);
        }
        Ok(())
    }

    /// Sets `next_states` to the results of `call` in `state`. Returns `true` if there are any.
    fn step(&mut self, state: u32, call: usize) -> Result<bool, S::Error> {
        self.next_states.clear();
        self.steps += self.specification.step(
            &self.states[state as usize],
            &self.calls[call].operation,
            &mut self.next_states,
        )?;
        Ok(!self.next_states.is_empty())
    }

    /// Pushes a frame for a configuration, unless it has been visited with a subset of `used`.
    fn visit(
        &mut self,
        progress: &Progress,
        state: S::State,
        used: &Bits,
        parent: Option<(u32, u32)>,
    ) {
        let mut hasher = MeasuringHasher::default();
        state.hash(&mut hasher);
        let state_hash = hasher.finish();
        self.steps += (hasher.bytes / BYTES_PER_STEP) as u64;

        let visit = self.visits.len() as u32;
        let hash = FxBuildHasher.hash_one((progress, state_hash));
        let latest = self.memo.entry(hash).or_insert(visit);
        let earlier = (*latest != visit).then_some(*latest);

        let mut other = earlier;
        while let Some(index) = other {
            let known = &self.visits[index as usize];
            if known.used.is_subset(used)
                && known.progress == *progress
                && self.states[known.state as usize] == state
            {
                return;
            }
            other = known.earlier;
            self.steps += 1;
        }
        *latest = visit;

        let previous_state = parent.map(|(parent, _)| self.visits[parent as usize].state);
        let state = match previous_state {
            Some(index) if self.states[index as usize] == state => index,
            _ => {
                self.bytes += size_of::<S::State>() + hasher.bytes;
                self.states.push(state);
                self.states.len() as u32 - 1
            }
        };

        self.bytes += VISIT_SIZE + 8 * (progress.ahead.high.len() + used.high.len());
        self.visits.push(Visit {
            progress: progress.clone(),
            state,
            used: used.clone(),
            parent,
            earlier,
        });
        self.stack.push(Frame {
            visit: visit as usize,
            next_rank: progress.frontier,
        });

        let furthest = &self.visits[self.furthest].progress;
        if (progress.frontier, progress.ahead.len()) > (furthest.frontier, furthest.ahead.len()) {
            self.furthest = visit as usize;
        }
    }

    /// Returns `true` if the model refuses some completed call in some state. If it does not, the
    /// calls would be linearizable in any order, as those of a history without reads are.
    ///
    /// The search of a sequential history may never see a refusal, so this method also tries the
    /// calls in a sample of the other states that the search has reached.
    pub(super) fn can_refuse(&mut self) -> Result<bool, S::Error> {
        if self.has_refused {
            return Ok(true);
        }

        let stride = self.states.len().div_ceil(PROBED_STATES);
        for state in (0..self.states.len()).step_by(stride) {
            for rank in 0..self.required.len() {
                if !self.step(state as u32, self.required[rank].call)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the evidence of a search that has found no linearization.
    pub(super) fn dead_end(&self) -> DeadEnd {
        let last = &self.visits[self.furthest];
        let frontier = last.progress.frontier;

        // Follow the visits back to the start.
        let mut order = Vec::new();
        let mut omitted = 0;
        let mut first_listed = last;
        let mut visit = last;
        while let Some((parent, call)) = visit.parent {
            let parent = &self.visits[parent as usize];
            if order.len() < DeadEnd::MAX_ORDER {
                order.push((call as usize, self.describe_state(visit)));
                first_listed = parent;
            } else {
                omitted += 1;
            }
            visit = parent;
        }
        order.reverse();

        let refused = self.candidates(&last.progress, frontier);
        let optional = self.optional.iter().enumerate();
        DeadEnd {
            omitted,
            has_allowed_optional: self.has_allowed_optional,
            initial: self.describe_state(first_listed),
            order,
            refused: refused.map(|rank| self.required[rank].call).collect(),
            unused: optional
                .filter(|&(index, call)| call.opens <= frontier && !last.used.contains(index))
                .map(|(_, optional)| optional.call)
                .collect(),
        }
    }

    fn describe_state(&self, visit: &Visit) -> String {
        self.specification
            .describe(&self.states[visit.state as usize])
    }
}

/// Splits `calls` into the completed ones, by rank, and the indeterminate ones.
fn schedule<Operation>(calls: &[Call<Operation>]) -> (Vec<Required>, Vec<Optional>) {
    let mut completions: Vec<(usize, usize)> = calls
        .iter()
        .enumerate()
        .filter_map(|(index, call)| Some((call.completion?, index)))
        .collect();
    completions.sort_unstable();

    // For each call, its index among the required or among the optional calls.
    let mut numbers = vec![0; calls.len()];
    let mut required = Vec::with_capacity(completions.len());
    for (rank, &(_, call)) in completions.iter().enumerate() {
        numbers[call] = rank;
        required.push(Required {
            call,
            opens: 0,
            slot: 0,
            horizon: 0,
        });
    }

    // Replay the events. `frontier` counts the completions so far.
    let mut optional = Vec::new();
    let mut free_slots = Vec::new();
    let mut slot_count = 0;
    let mut frontier = 0;
    let mut horizon = 0;
    for (index, call) in calls.iter().enumerate() {
        while let Some(&(completion, _)) = completions.get(frontier)
            && completion < call.prior_completions
        {
            required[frontier].horizon = horizon;
            free_slots.push(required[frontier].slot);
            frontier += 1;
        }

        if call.completion.is_none() {
            numbers[index] = optional.len();
            optional.push(Optional {
                call: index,
                opens: frontier,
                twin: call.twin.map(|twin| numbers[twin]),
            });
            continue;
        }

        let rank = numbers[index];
        horizon = horizon.max(rank);
        required[rank].opens = frontier;
        required[rank].slot = free_slots.pop().unwrap_or_else(|| {
            slot_count += 1;
            slot_count - 1
        });
    }
    for call in &mut required[frontier..] {
        call.horizon = horizon;
    }
    (required, optional)
}
