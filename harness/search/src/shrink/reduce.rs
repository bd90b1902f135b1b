//! Reductions of the faults and options of a failing run. Most return candidate setups (the inputs
//! of a run), smallest first.

use std::collections::BTreeSet;
use std::time::Duration;

use itertools::Itertools as _;
use strum::VariantArray;
use swelkie_engine::{FaultRecord, Rate};
use swelkie_faults::{Action, Fault, ProcessFault, Reference};
use swelkie_network::Latency;
use swelkie_spec::{Concurrency, Key};

use super::messages::{Sources, is_drawn};
use super::setup::{FailingRun, Setup};
use super::times::{round_down, round_up};
use crate::trial::two_digits;

/// The options with which the user sets limits on metrics and on availability.
const LIMITS: [Key; 2] = [Key::Assert, Key::Availability];

/// The options that only make a run more varied, so that their defaults are simpler.
const VARIATIONS: [Key; 2] = [Key::Explore, Key::DiskLatency];

/// The options of the workload's generator. They hardly matter once the schedule lists the
/// operations.
const GENERATOR_OPTIONS: [Key; 3] = [Key::KeyCount, Key::MaxWritesPerKey, Key::MaxTxnLength];

/// Tries to do without the user's limits on metrics and on availability. They were chosen for the
/// original load, and a correct node may miss them in a smaller run.
pub(super) fn remove_limits(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    for key in LIMITS.into_iter().filter(|&key| setup.spec.is_set(key)) {
        let mut candidate = setup.clone();
        candidate.spec.unset(key);
        candidates.push(candidate);
    }
    candidates
}

/// Rewrites each `corrupt` fault to name the exact damage that it did. Otherwise, each candidate
/// would choose its damage at random again, from files that the other steps of shrinking have
/// changed.
pub(super) fn pin_damage(failing: &FailingRun) -> Vec<Setup> {
    let mut faults = Vec::new();
    for fault in failing.setup.scheduled_faults() {
        let places: Vec<_> = failing
            .records(fault)
            .flat_map(FaultRecord::damage)
            .collect();
        let Action::Process {
            fault: ProcessFault::Corrupt(corruption),
            ..
        } = &fault.action
        else {
            faults.push(fault.clone());
            continue;
        };

        // Damage in several places needs one fault per place. That is impossible if the targets are
        // chosen during the run. If the trigger repeats, a later step splits the fault first.
        let is_divisible = fault.reactive.targets.is_none() && fault.reactive.times() == 1;
        if places.is_empty() || (places.len() > 1 && !is_divisible) {
            faults.push(fault.clone());
            continue;
        }

        for (index, &(node, damage)) in places.iter().enumerate() {
            let mut pinned = fault.clone();
            if index > 0 {
                pinned.name = format!("{}-{node}", fault.name);
            }
            if let Action::Process { nodes, fault, .. } = &mut pinned.action {
                *fault = ProcessFault::Corrupt(corruption.pinned_to(damage));
                let names = failing.setup.spec.nodes();
                nodes.retain(|&each| places.len() == 1 || names[each] == node);
            }
            faults.push(pinned);
        }
    }

    let is_changed = faults != failing.setup.scheduled_faults();
    Vec::from_iter(is_changed.then(|| failing.with_faults(faults)))
}

/// Tries no faults, then the faults that the causes blame, then the faults that had an effect.
pub(super) fn remove_unrelated_faults(failing: &FailingRun) -> Vec<Setup> {
    let causes = failing.report.causes.iter();
    let blamed: BTreeSet<&String> = causes.flat_map(|cause| &cause.faults).collect();
    let guesses = [
        Vec::new(),
        faults_with_record(failing, |record| blamed.contains(&record.name)),
        faults_with_record(failing, |record| record.affected > 0),
    ];
    guesses
        .into_iter()
        .filter(|kept| kept.len() < failing.setup.scheduled_faults().len())
        .dedup()
        .map(|kept| failing.with_faults(kept))
        .collect()
}

/// Returns the faults of which any activation satisfies `predicate`.
fn faults_with_record(
    failing: &FailingRun,
    predicate: impl Fn(&FaultRecord) -> bool,
) -> Vec<Fault> {
    let faults = failing.setup.scheduled_faults().iter();
    faults
        .filter(|fault| failing.records(fault).any(&predicate))
        .cloned()
        .collect()
}

/// Removes all random link faults at once.
pub(super) fn remove_random_faults(failing: &FailingRun) -> Vec<Setup> {
    let sources = Sources::random_faults(&failing.setup);
    Vec::from_iter(sources.map(|sources| sources.remove_from(failing)))
}

/// Tries no latency, and then constant latency. With random latency, removing a message changes the
/// latencies of all later messages.
pub(super) fn simplify_latency(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    if setup.has_latency() {
        candidates.push(with_latency(setup, |_| Latency::ZERO));
    }

    let network = &setup.faults.plan.network;
    if network
        .latency
        .into_iter()
        .chain(network.client_latency)
        .any(is_drawn)
    {
        candidates.push(with_latency(setup, |drawn| Latency::constant(drawn.mean)));
    }
    candidates
}

fn with_latency(setup: &Setup, change: fn(Latency) -> Latency) -> Setup {
    let mut changed = setup.clone();
    let network = &mut changed.faults.plan.network;
    network.latency = network.latency.map(change);
    network.client_latency = network.client_latency.map(change);
    changed
}

/// Returns the setup in which each activation of a repeating trigger is a fault of its own, or
/// `None` if no trigger repeats.
pub(super) fn split_triggers(failing: &FailingRun) -> Option<Setup> {
    let faults = failing.setup.scheduled_faults();
    if faults.iter().all(|fault| fault.reactive.times() == 1) {
        return None;
    }

    let mut split = Vec::new();
    for fault in faults {
        if fault.reactive.times() == 1 {
            split.push(fault.clone());
            continue;
        }
        for (earlier, record) in failing.records(fault).enumerate() {
            let mut activation = fault.clone();
            activation.name.clone_from(&record.name);
            if let Some(on) = &mut activation.reactive.on {
                on.skip += earlier as u64;
                on.times = 1;
            }
            split.push(activation);
        }
    }
    Some(failing.with_faults(split))
}

/// Tries, for one fault at a time, each way to make it depend less on the course of the run.
pub(super) fn simplify_triggers(failing: &FailingRun) -> Vec<Setup> {
    let mut candidates = Vec::new();
    for (index, fault) in failing.setup.scheduled_faults().iter().enumerate() {
        for simplification in Simplification::ALL {
            let mut simpler = fault.clone();
            simplification.apply(&mut simpler, failing);
            if simpler != *fault {
                let mut candidate = failing.setup.clone();
                candidate.scheduled_faults_mut()[index] = simpler;
                candidates.push(candidate);
            }
        }
    }
    candidates
}

/// A change to the trigger or the message filter of a fault.
#[derive(Clone, Copy, VariantArray)]
enum Simplification {
    /// Starts the fault at the time at which its trigger fired.
    StartByClock,
    /// Ends the fault after the time for which it lasted. The event of its `until` may no longer
    /// happen in a smaller run.
    EndByClock,
    /// Arms the trigger just before it fired, instead of counting earlier events.
    SkipNoEvent,
    FireOnce,
    SkipNoMessage,
    AffectFirstHalf,
    AffectSecondHalf,
}

impl Simplification {
    const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// Simplifies a `fault` of the `failing` run, unless it lacks the part in question.
    fn apply(self, fault: &mut Fault, failing: &FailingRun) {
        let unit = Duration::from_millis(1);
        let start = failing.start_of(fault).map(|start| round_down(start, unit));
        let duration = failing.duration_of(fault);

        let reactive = &mut fault.reactive;
        let targets_event = reactive
            .references()
            .any(|name| matches!(name, Reference::Sender | Reference::Receiver));

        match (self, &mut reactive.on, &mut reactive.filter, start) {
            (Self::StartByClock, Some(_), _, Some(start)) if !targets_event => {
                reactive.on = None;
                reactive.after = None;
                fault.at = start;
            }
            (Self::EndByClock, ..) if reactive.until.is_some() => {
                reactive.until = None;
                fault.duration = duration.map(|duration| round_up(duration, unit).max(unit));
            }
            (Self::SkipNoEvent, Some(on), _, Some(start)) if on.skip > 0 => {
                on.skip = 0;
                reactive.after = None;
                fault.at = start;
            }
            (Self::FireOnce, Some(on), _, _) => on.times = 1,
            (Self::SkipNoMessage, _, Some(filter), _) => filter.skip = 0,
            (Self::AffectFirstHalf, _, Some(filter), _) => {
                filter.count = filter.count.map(|count| count.div_ceil(2));
            }
            (Self::AffectSecondHalf, _, Some(filter), _) => {
                let half = filter.count.unwrap_or(0) / 2;
                filter.skip += half;
                filter.count = filter.count.map(|count| count - half);
            }
            _ => {}
        }
    }
}

/// Tries lower rates that still invoke an operation, unless the operations are listed.
pub(super) fn lower_rate(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let Rate::PerSecond(rate) = setup.spec.operation_rate() else {
        return Vec::new();
    };
    let mut candidates = Vec::new();
    for divisor in [16.0, 8.0, 4.0, 2.0] {
        let lower = two_digits(rate / divisor);
        let expected_operations = lower * setup.spec.time_limit().as_secs_f64();
        if expected_operations >= 1.0 && setup.operations().is_empty() {
            let mut candidate = setup.clone();
            candidate.spec.rate = Some(Rate::PerSecond(lower));
            candidates.push(candidate);
        }
    }
    candidates
}

/// Tries the workload's default number of clients, and then half as many clients per node.
pub(super) fn remove_clients(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let per_node = setup.spec.clients() / setup.spec.nodes().len();
    let half = Concurrency::PerNode((per_node / 2).max(1));

    let mut candidates = Vec::new();
    for concurrency in [None, setup.spec.concurrency.map(|_| half)] {
        let mut candidate = setup.clone();
        candidate.spec.concurrency = concurrency;
        if candidate.spec.clients() < setup.spec.clients() {
            candidates.push(candidate);
        }
    }
    candidates
}

/// Tries the default of each option that the failure may not need, and fewer generated keys.
pub(super) fn simplify_options(FailingRun { setup, .. }: &FailingRun) -> Vec<Setup> {
    let is_generated = setup.operations().is_empty();
    let mut keys = VARIATIONS.to_vec();
    if !is_generated {
        keys.extend(GENERATOR_OPTIONS);
    }

    let mut candidates = Vec::new();
    for key in keys.into_iter().filter(|&key| setup.spec.is_set(key)) {
        let mut candidate = setup.clone();
        candidate.spec.unset(key);
        candidates.push(candidate);
    }
    if is_generated && let Some(count @ 2..) = setup.spec.key_count {
        let mut candidate = setup.clone();
        candidate.spec.key_count = Some(count / 2);
        candidates.push(candidate);
    }
    candidates
}
