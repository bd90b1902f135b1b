//! The search loop of shrinking.

use std::collections::BTreeSet;
use std::ops::Range;

use swelkie_checkers::AnomalyKind;

use super::messages::{self, Sources};
use super::setup::{FailingRun, Setup};
use super::trials::{ATTEMPTS, Goal, Trials};
use super::{outage, reduce, times};

/// The size up to which a run is not worth a [thorough](Effort::THOROUGH) search.
const SMALL_FAULTS: usize = 3;
const SMALL_OPERATIONS: u64 = 15;
const SMALL_NODES: usize = 3;

/// The number of faults that may replace random or repeating ones. More would be harder to read.
const MAX_SPECIFIC_FAULTS: usize = 8;
/// The number of operations that a schedule may list instead of generating them.
const MAX_LISTED_OPERATIONS: usize = 200;
/// Operations are listed only if the run has at most this many. A longer list would make each trial
/// slow.
const MAX_RECORDED_OPERATIONS: u64 = 10_000;
/// The number of faults up to which each is [narrowed](Step::NarrowFaults).
const MAX_NARROWED_FAULTS: usize = 6;

/// One way to make a run smaller.
#[derive(Clone, Copy)]
enum Step {
    /// Replaces the run with the first of the function's candidates that fails, and repeats that
    /// until none fails.
    Reduce(fn(&FailingRun) -> Vec<Setup>),
    /// Like [`Step::Reduce`], but makes the run shorter. It is skipped if the failure is that no
    /// operation succeeded.
    Shorten(fn(&FailingRun) -> Vec<Setup>),
    RemoveFaults,
    RemoveNodes,
    /// Lists the operations in the schedule, and removes those that are not needed.
    RemoveOperations,
    /// Replaces repeating triggers with the activations that are needed.
    SplitTriggers,
    /// Replaces random drops, duplicates and delays with faults on the individual messages that the
    /// failure needs.
    Isolate(fn(&Setup) -> Option<Sources>),
    /// Narrows a link fault to one burst of messages of one type on one link, if the failure needs
    /// no more than that.
    NarrowFaults,
}

/// The steps in their order. The first ones are cheap, or make later trials faster or likelier to
/// fail. The last ones only make the result easier to read.
const STEPS: [Step; 23] = [
    Step::Reduce(reduce::remove_limits),
    Step::Reduce(reduce::pin_damage),
    Step::Reduce(reduce::remove_unrelated_faults),
    Step::Shorten(times::truncate),
    Step::Reduce(lower_high_rate),
    Step::Reduce(reduce::remove_unrelated_faults),
    Step::Reduce(reduce::simplify_latency),
    Step::Reduce(reduce::remove_random_faults),
    Step::Isolate(Sources::random_faults),
    Step::SplitTriggers,
    Step::RemoveFaults,
    Step::RemoveOperations,
    Step::RemoveNodes,
    Step::Reduce(reduce::lower_rate),
    Step::Shorten(times::compress),
    Step::Shorten(times::start_earlier),
    Step::Isolate(Sources::drawn_latency),
    Step::NarrowFaults,
    Step::Reduce(reduce::simplify_triggers),
    Step::Reduce(times::shorten_faults),
    Step::Reduce(reduce::remove_clients),
    Step::Reduce(reduce::simplify_options),
    Step::Reduce(times::round),
];

/// The steps for a [missed limit](is_missed_limit), which keep the load and the cluster.
const LIMIT_STEPS: [Step; 3] = [
    Step::Reduce(reduce::remove_unrelated_faults),
    Step::Reduce(reduce::remove_random_faults),
    Step::RemoveFaults,
];

/// The work that is spent on each step.
#[derive(Clone, Copy)]
struct Effort {
    /// The number of attempts at each candidate.
    attempts: u64,
    /// The number of chunks beyond which a list is not divided.
    max_chunks: usize,
}

impl Effort {
    const QUICK: Effort = Effort {
        attempts: 1,
        max_chunks: 24,
    };
    const THOROUGH: Effort = Effort {
        attempts: ATTEMPTS,
        max_chunks: 64,
    };
}

/// Shrinks `original` until no step has an effect or the `trials` must stop. Returns `None` if no
/// smaller run fails.
pub(super) fn shrink(trials: &Trials, original: &FailingRun) -> Option<FailingRun> {
    let mut failing = original.clone();

    // Remember the latest run that has no more operations than the original. Removing faults can
    // add operations, because clients wait less. Such a run is a useful intermediate step, but must
    // not be the result.
    let mut smallest = None;
    let mut on_change = |run: &FailingRun| {
        if run.operation_count() <= original.operation_count() {
            smallest = Some(run.clone());
        }
    };

    let steps: &[Step] = if is_missed_limit(original, trials.cause) {
        &LIMIT_STEPS
    } else {
        &STEPS
    };

    // Skip the quick pass for a live run. It fails only by chance, so one attempt at each candidate
    // says little.
    let is_simulated = failing.setup.spec.sim();
    if is_simulated {
        let effort = Effort::QUICK;
        Shrinker { trials, effort }.repeat_steps(steps, &mut failing, &mut on_change);
    }
    if !(is_simulated && is_small(&failing)) {
        let effort = Effort::THOROUGH;
        Shrinker { trials, effort }.repeat_steps(steps, &mut failing, &mut on_change);
    }
    smallest
}

/// Returns `true` if the `cause` is a missed limit on a statistic of the whole run, such as
/// availability. The load of such a run must not be shrunk, because even correct nodes could miss
/// the limit in a few selected operations.
fn is_missed_limit(run: &FailingRun, cause: &str) -> bool {
    let mut conditions = run.setup.spec.availability().iter();
    let allows_failures = conditions.any(|each| each.fraction().is_some_and(|share| share < 1.0));
    cause == AnomalyKind::Assertion.as_str()
        || (cause == AnomalyKind::Unavailable.as_str() && allows_failures)
}

/// Lowers the rate, but only for a run with many operations, which make every trial slow. A smaller
/// run keeps its rate for now, because more operations make the failure likelier to survive the
/// other steps.
fn lower_high_rate(run: &FailingRun) -> Vec<Setup> {
    if run.operation_count() > MAX_LISTED_OPERATIONS as u64 {
        reduce::lower_rate(run)
    } else {
        Vec::new()
    }
}

fn is_small(run: &FailingRun) -> bool {
    run.setup.scheduled_faults().len() <= SMALL_FAULTS
        && run.operation_count() <= SMALL_OPERATIONS
        && run.setup.spec.nodes().len() <= SMALL_NODES
}

/// A list in a setup from which elements can be removed.
#[derive(Clone, Copy)]
enum List<'a> {
    /// The faults, except for those with these names.
    FaultsExcept(&'a BTreeSet<String>),
    Operations,
    Nodes,
}

impl List<'_> {
    fn len(self, setup: &Setup) -> usize {
        match self {
            List::FaultsExcept(spared) => setup.fault_names().difference(spared).count(),
            List::Operations => setup.operations().len(),
            List::Nodes => setup.spec.nodes().len(),
        }
    }

    /// Returns the setup of `failing` without the elements in `range`, or `None` if no node is left.
    fn without(self, failing: &FailingRun, range: Range<usize>) -> Option<Setup> {
        let setup = &failing.setup;
        match self {
            List::FaultsExcept(spared) => {
                let mut faults = setup.scheduled_faults().to_vec();
                let listed = faults.iter().filter(|fault| !spared.contains(&fault.name));
                let chunk = listed.skip(range.start).take(range.len());
                let removed: BTreeSet<String> = chunk.map(|fault| fault.name.clone()).collect();
                faults.retain(|fault| !removed.contains(&fault.name));
                Some(failing.with_faults(faults))
            }
            List::Operations => {
                let mut operations = setup.operations().to_vec();
                operations.drain(range);
                Some(setup.with_operations(operations))
            }
            List::Nodes => {
                let mut nodes = setup.spec.nodes();
                let first_spare = nodes.len() - setup.spec.spares.unwrap_or(0);
                let spares = (first_spare..nodes.len())
                    .filter(|node| !range.contains(node))
                    .count();
                nodes.drain(range);
                if nodes.len() == spares {
                    return None;
                }
                let mut spec = setup.spec.with_only(nodes)?;
                spec.spares = (spares > 0).then_some(spares);

                // Close the gap in the usual names, because a program may build a tree or choose a
                // hub by those names. Even a correct one could fail in a cluster of `n2` and `n3`.
                // Other names stay as they are.
                let mut smaller = setup.restricted_to(spec);
                if let Some(first) = setup.spec.first_node_number() {
                    smaller.renumber_nodes(first);
                }
                Some(smaller)
            }
        }
    }
}

/// Applies steps to a run. The methods that implement a step return `true` if they have replaced
/// the run.
#[derive(Clone, Copy)]
struct Shrinker<'a> {
    trials: &'a Trials<'a>,
    effort: Effort,
}

impl Shrinker<'_> {
    /// Cycles through the steps until a whole round has no effect. One pass is not enough, because
    /// a later step can enable an earlier one.
    fn repeat_steps(
        self,
        steps: &[Step],
        failing: &mut FailingRun,
        on_change: &mut impl FnMut(&FailingRun),
    ) {
        let mut untried = steps.len();
        for &step in steps.iter().cycle() {
            if untried == 0 || self.trials.should_stop() {
                return;
            }
            untried -= 1;
            if self.apply(step, failing) {
                on_change(failing);
                untried = steps.len();
            }
        }
    }

    fn apply(self, step: Step, failing: &mut FailingRun) -> bool {
        // If the failure is that no operation succeeded, do not shorten the run or remove
        // operations. Any short enough run would fail in that way.
        let needs_operations = self.trials.cause == AnomalyKind::NeverSucceeded.as_str();
        match step {
            Step::Shorten(_) | Step::RemoveOperations if needs_operations => false,
            Step::Reduce(candidates) | Step::Shorten(candidates) => {
                self.reduce(failing, candidates)
            }
            Step::RemoveFaults => self.minimize(failing, List::FaultsExcept(&BTreeSet::new())),
            Step::RemoveNodes => self.minimize(failing, List::Nodes),
            Step::RemoveOperations => self.remove_operations(failing),
            Step::SplitTriggers => {
                let candidates = Vec::from_iter(reduce::split_triggers(failing));
                self.specialize_faults(failing, &candidates)
            }
            Step::Isolate(sources) => match sources(&failing.setup) {
                Some(sources) => {
                    let candidates = self.single_message_setups(failing, &sources);
                    self.specialize_faults(failing, &candidates)
                }
                None => false,
            },
            Step::NarrowFaults => self.narrow_faults(failing),
        }
    }

    fn first_failing(
        self,
        current: &FailingRun,
        candidates: &[Setup],
    ) -> Option<(usize, FailingRun)> {
        let goal = Goal::preserving(current);
        self.trials
            .first_failing(candidates, goal, self.effort.attempts)
    }

    fn reduce(self, failing: &mut FailingRun, candidates: fn(&FailingRun) -> Vec<Setup>) -> bool {
        let mut is_reduced = false;
        while let Some((_, reduced)) = self.first_failing(failing, &candidates(failing)) {
            *failing = reduced;
            is_reduced = true;
        }
        is_reduced
    }

    /// Removes ever smaller chunks from `list`, as in delta debugging (Zeller and Hildebrandt,
    /// 2002), but without starting over after each success. Isolating k of n elements takes about
    /// 2 k log n trials.
    fn minimize(self, failing: &mut FailingRun, list: List) -> bool {
        let original_len = list.len(&failing.setup);
        let mut size = original_len.div_ceil(2);
        while size > 0 && list.len(&failing.setup).div_ceil(size) <= self.effort.max_chunks {
            self.remove_chunks(failing, list, size);
            if size == 1 {
                break;
            }
            size = size.min(list.len(&failing.setup)).div_ceil(2);
        }
        list.len(&failing.setup) < original_len
    }

    /// Tries once to remove each chunk of `size` elements. Later chunks come first, because their
    /// removal changes less of the run.
    fn remove_chunks(self, failing: &mut FailingRun, list: List, size: usize) {
        let mut end = list.len(&failing.setup);
        loop {
            let mut starts = Vec::new();
            let mut candidates = Vec::new();
            for chunk_end in (1..=end).rev().step_by(size) {
                let start = chunk_end.saturating_sub(size);
                if let Some(candidate) = list.without(failing, start..chunk_end) {
                    starts.push(start);
                    candidates.push(candidate);
                }
            }

            let Some((index, reduced)) = self.first_failing(failing, &candidates) else {
                return;
            };
            if !(matches!(list, List::Nodes) && self.has_another_problem(&reduced, failing)) {
                *failing = reduced;
            }
            // Removing a fault also removes those that depend on it.
            end = starts[index].min(list.len(&failing.setup));
        }
    }

    /// Returns `true` if the `smaller` cluster may fail for another reason than the `larger` one.
    fn has_another_problem(self, smaller: &FailingRun, larger: &FailingRun) -> bool {
        if outage::is_worse(smaller, larger) {
            return true;
        }

        // If only the smaller cluster fails without faults, the program may rely on a removed node,
        // for example as the seed node that the others join.
        // A canceled trial says nothing, so the larger cluster is kept.
        (!self.needs_faults(smaller) && self.needs_faults(larger)) || self.trials.should_stop()
    }

    fn needs_faults(self, failing: &FailingRun) -> bool {
        if failing.setup.scheduled_faults().is_empty() {
            return false;
        }
        let fault_free = [failing.with_faults(Vec::new())];
        self.trials
            .first_failing(&fault_free, Goal::Fail, 1)
            .is_none()
    }

    /// Finds the first of `expansions` that fails, and minimizes its `list`. An *expansion*
    /// describes the same run as `failing`, but with more elements in `list`, which can then be
    /// removed one by one.
    ///
    /// Returns the minimized expansion, which the caller may still reject.
    fn minimize_expansion(
        self,
        failing: &FailingRun,
        expansions: &[Setup],
        list: List,
    ) -> Option<FailingRun> {
        let (_, mut expanded) =
            self.trials
                .first_failing(expansions, Goal::preserving(failing), 1)?;
        self.minimize(&mut expanded, list);
        Some(expanded)
    }

    fn remove_operations(self, failing: &mut FailingRun) -> bool {
        if !failing.setup.operations().is_empty() {
            return self.minimize(failing, List::Operations);
        }
        if failing.operation_count() > MAX_RECORDED_OPERATIONS {
            return false;
        }
        let Some(recording) = self.trials.record(failing) else {
            return false;
        };
        let operations = recording.main_operations(&failing.setup.spec.nodes());
        if operations.is_empty() {
            return false;
        }

        let expansions = [failing.setup.with_operations(operations)];
        match self.minimize_expansion(failing, &expansions, List::Operations) {
            Some(listed) if listed.setup.operations().len() <= MAX_LISTED_OPERATIONS => {
                *failing = listed;
                true
            }
            _ => false,
        }
    }

    fn single_message_setups(self, failing: &FailingRun, sources: &Sources) -> Vec<Setup> {
        match self.trials.record(failing) {
            Some(recording) => messages::replace(failing, &recording, sources),
            None => Vec::new(),
        }
    }

    /// Minimizes the faults that `expansions` add, and keeps the result if few of them remain.
    fn specialize_faults(self, failing: &mut FailingRun, expansions: &[Setup]) -> bool {
        self.replace_faults(failing, expansions, MAX_SPECIFIC_FAULTS)
    }

    fn replace_faults(
        mut self,
        failing: &mut FailingRun,
        expansions: &[Setup],
        max_new: usize,
    ) -> bool {
        // Limit the number of chunks, to give up early if more than `max_new` faults are needed.
        // The limit is about twice `max_new`, because each remaining chunk is halved in the next
        // round.
        self.effort.max_chunks = self.effort.max_chunks.min(2 * max_new + 2);

        let existing = failing.setup.fault_names();
        let new_faults = List::FaultsExcept(&existing);
        match self.minimize_expansion(failing, expansions, new_faults) {
            Some(specific) if new_faults.len(&specific.setup) <= max_new => {
                *failing = specific;
                true
            }
            _ => false,
        }
    }

    fn narrow_faults(self, failing: &mut FailingRun) -> bool {
        let faults = failing.setup.scheduled_faults().to_vec();
        if faults.len() > MAX_NARROWED_FAULTS {
            return false;
        }

        let mut is_narrowed = false;
        for sources in faults.iter().filter_map(Sources::broad_fault) {
            let expansions = self.single_message_setups(failing, &sources);
            is_narrowed |= self.replace_faults(failing, &expansions, 1);
        }
        is_narrowed
    }
}
