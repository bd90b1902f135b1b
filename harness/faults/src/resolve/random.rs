//! Generates the random faults that `--nemesis` or the `[random]` table of a schedule asks for.
//!
//! Each kind of fault starts and ends repeatedly. The time from one start or end to the next is
//! chosen uniformly at random, between zero and twice the configured interval:
//!
//! ```text
//!   ──┬── wait ──┬── wait ──┬── wait ──┬─ …
//!     at         start      end        start
//! ```
//!
//! Faults of different kinds are independent, and may overlap. Each kind has its own random streams
//! for times and targets, so adding or removing a kind does not change the others.
//!
//! Three rules adjust the random choices:
//!
//! - A short run often gets no fault in this way, or none that ends in time. One fault is then
//!   placed in the middle of the run. See [`Timing::ensure_full_cycle`].
//! - A kill at a random time rarely interrupts a short sequence of disk calls. Most kills and power
//!   failures therefore wait until the node reaches a *crash point*, such as a write to its disk.
//!   See [`draw_crash_point`].
//! - All faults that corrupt files strike the same node, because a restart does not repair the
//!   damage. See [`Reference::Victim`].

use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use swelkie_network::Links;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{CallPhase, CrashPoint, Rng, Seed};

use super::Resolver;
use super::links::MAX_PARTS;
use crate::action::Action;
use crate::cluster::Participants;
use crate::dynamic::{DynamicTargets, Members, Reference};
use crate::entries::RandomFaults;
use crate::keyword::{Keyword, choose, choose_side};
use crate::kinds::{FaultEffect, FaultKind, ProcessFault};
use crate::nemesis::RandomOptions;
use crate::plan::{Fault, MAX_FAULTS, Origin};
use crate::reactive::{Reactive, Trigger, TriggerEvent};

/// The largest cluster in which a random partition can be a ring, unless the user has asked for one.
/// The cost of all other partitions is linear in the number of nodes.
const MAX_DEFAULT_RING_NODES: usize = 100;

/// The longest time that a crash waits for a crash point.
const MAX_CRASH_POINT_WAIT: Duration = Duration::from_secs(1);

/// The largest number of crash points that a crash skips. The first call after a random time
/// usually begins an update, and skipping reaches the later calls of that update.
const MAX_SKIPPED_CRASH_POINTS: u64 = 7;

impl Resolver<'_> {
    /// Adds the faults of `section`, up to its `until` or the time limit.
    pub(super) fn expand_random(
        &mut self,
        section: &RandomFaults,
        options: &RandomOptions,
        seed: Seed,
    ) {
        for &kind in &section.kinds {
            self.expand_random_kind(section, kind, options, seed);
        }
    }

    /// Adds the faults of one `kind`. There may be too few nodes or too little time for them. A
    /// required kind gets a fault even if it cannot fire, so that the run reports it, and so does a
    /// run of the saved schedule. Any other kind is skipped.
    fn expand_random_kind(
        &mut self,
        section: &RandomFaults,
        kind: FaultKind,
        options: &RandomOptions,
        run_seed: Seed,
    ) {
        let seed = run_seed.child(section.prefix).child(kind.name());
        let node_count = self.cluster.nodes.len();
        let mut keywords = usable_keywords(section, kind, node_count);
        if keywords.is_empty() {
            self.warn(too_few_nodes(section, kind, node_count));
            if !section.is_required {
                return;
            }
            keywords = usable_keywords(section, kind, usize::MAX);
        }

        let timing = Timing::new(section, kind, self.cluster.time_limit);
        let mut spans = timing.draw_spans(options.operation_gap, &mut seed.fork("times"));
        if spans.is_empty() && section.is_required {
            // The window is too short for a random choice, so use all of it.
            spans.push(timing.window.clone());
        }
        if spans.is_empty() || timing.window.is_empty() {
            self.warn(too_little_time(section, kind, timing.window.end));
        }

        // Name the faults of a required kind as repeats, because it is enough that one fires.
        let separator = if section.is_required { '.' } else { '-' };
        let name_prefix = format!("{}-{kind}{separator}", section.prefix);
        let mut last_number = 0;
        for (index, slot) in timing.slots(&spans).iter().enumerate() {
            // Stop generating faults. The caller reports that the schedule has too many.
            if self.faults.len() > MAX_FAULTS {
                return;
            }

            let name = self.next_name(&name_prefix, &mut last_number);
            let mut rng = seed.fork(&(index + 1).to_string());
            let action = self.draw_action(section, kind, &keywords, &mut rng);
            let mut fault = self.draw_fault(name, slot, action, options, &mut rng);
            fault.reactive.optional &= !section.is_required;
            self.faults.push(fault);
        }
    }

    /// Creates the fault that performs `action` in `slot`, and draws its crash point, if any.
    fn draw_fault(
        &self,
        name: String,
        slot: &TimeSlot,
        mut action: Action,
        options: &RandomOptions,
        rng: &mut Rng,
    ) -> Fault {
        let mut reactive = Reactive::default();
        if options.prefer_crash_points {
            // Wait for at most half of the following gap. A late start also delays the end, which
            // must stay well ahead of the next start.
            reactive.on = draw_crash_point(&action, slot.gap_after / 2, self.cluster, rng);
        }
        // Mark the faults that may never fire as optional. An operator may have no node to add or
        // remove, and the nodes may have no files to corrupt.
        let kind = action.kind();
        reactive.optional =
            reactive.on.is_some() || matches!(kind, FaultKind::Operator | FaultKind::Corrupt);

        // Replace the drawn targets of a corruption with the run's single victim. This does not
        // contradict a keyword such as `minority`: for a corruption, the keyword only limits the
        // number of targets, and every usable keyword allows at least one node.
        if let (FaultKind::Corrupt, Action::Process { nodes, .. }) = (kind, &mut action)
            && !nodes.is_empty()
        {
            nodes.clear();
            reactive.targets = Some(DynamicTargets::Targets(Members {
                fixed: self.cluster.empty_set(),
                dynamic: vec![Reference::Victim],
            }));
        }

        Fault::new(
            name,
            Origin::Random,
            slot.start,
            slot.duration.or(kind.default_duration()),
            action,
            reactive,
            self.cluster,
        )
    }

    /// Draws the action of one fault: first a keyword, then the targets for that keyword.
    fn draw_action(
        &self,
        section: &RandomFaults,
        kind: FaultKind,
        keywords: &[Keyword],
        rng: &mut Rng,
    ) -> Action {
        let keyword = keywords[rng.random_range(0..keywords.len())];
        match section.effect(kind) {
            FaultEffect::Operator(request) => Action::Operator {
                nodes: Vec::new(),
                request,
            },
            FaultEffect::Process(fault) => Action::Process {
                nodes: choose(keyword, self.cluster.nodes.len(), rng),
                fault,
                forever: false,
                wipe: None,
            },
            FaultEffect::Link(fault) => Action::Link {
                links: self.draw_links(kind, keyword, rng),
                fault,
            },
        }
    }

    fn draw_links(&self, kind: FaultKind, keyword: Keyword, rng: &mut Rng) -> Links {
        let cluster = self.cluster;
        let node_count = cluster.nodes.len();

        if kind == FaultKind::OneWay {
            let targets = cluster.node_set(&choose_side(keyword, node_count, rng));
            let blocks_outgoing: bool = rng.random();
            if blocks_outgoing {
                cluster.directed(Some(targets), None)
            } else {
                cluster.directed(None, Some(targets))
            }
        } else if kind.blocks_messages() {
            self.random_partition(keyword, rng)
        } else if keyword == Keyword::All {
            cluster.between_nodes()
        } else {
            cluster.around(cluster.node_set(&choose(keyword, node_count, rng)))
        }
    }
}

fn too_few_nodes(section: &RandomFaults, kind: FaultKind, node_count: usize) -> Diagnostic {
    let noun = if node_count == 1 { "node" } else { "nodes" };
    Diagnostic::warning(format!(
        "cannot generate a random {kind} with {node_count} {noun}"
    ))
    .with_span(section.span.clone())
    .with_label("this kind is skipped")
}

fn too_little_time(section: &RandomFaults, kind: FaultKind, end: Duration) -> Diagnostic {
    let mean = exact_duration(section.interval);
    let end = exact_duration(end);
    Diagnostic::warning(format!("no random {kind} fits into this run"))
        .with_span(section.span.clone())
        .with_label(format!(
            "the mean interval is {mean} and faults end at {end}"
        ))
        .with_help("there is no time for a fault to start and heal; raise --time-limit")
}

/// Returns the target keywords that select something in a cluster of `node_count` nodes.
fn usable_keywords(section: &RandomFaults, kind: FaultKind, node_count: usize) -> Vec<Keyword> {
    let (keywords, max_ring_nodes) = match &section.targets {
        Some(targets) => (targets.as_slice(), MAX_PARTS),
        None => (kind.default_targets(), MAX_DEFAULT_RING_NODES),
    };
    keywords
        .iter()
        .copied()
        .filter(|&keyword| kind.accepts_keyword(keyword) && node_count >= min_nodes(keyword, kind))
        .filter(|&keyword| keyword != Keyword::MajoritiesRing || node_count <= max_ring_nodes)
        .collect()
}

/// Returns the size of the smallest cluster in which `keyword` selects something for `kind`.
fn min_nodes(keyword: Keyword, kind: FaultKind) -> usize {
    match keyword {
        Keyword::MinorityThird => 4,
        Keyword::Minority | Keyword::MajoritiesRing => 3,
        _ if !kind.targets_processes() => 2,
        Keyword::One | Keyword::Majority | Keyword::Random | Keyword::All => 1,
    }
}

/// Draws a trigger that delays a crash until a target reaches a crash point, such as a disk write.
/// `slack` is the longest acceptable delay.
///
/// Returns `None` unless `action` is a kill, a restart or a power failure, and `slack` is positive.
/// A random quarter of those crashes also get no trigger, so that some crashes happen at arbitrary
/// times.
fn draw_crash_point(
    action: &Action,
    slack: Duration,
    cluster: &Participants,
    rng: &mut Rng,
) -> Option<Trigger> {
    let Action::Process { nodes, fault, .. } = action else {
        return None;
    };
    let point = match fault {
        // Killing a process does not lose its unsynced writes, so only disk calls are of interest.
        // After a power loss, it also matters what the node sent before it synced.
        ProcessFault::Kill | ProcessFault::Restart => CrashPoint::Call,
        ProcessFault::Power(_) => CrashPoint::Any,
        ProcessFault::Stop
        | ProcessFault::Pause
        | ProcessFault::Clock { .. }
        | ProcessFault::DiskError(_)
        | ProcessFault::Corrupt(_) => return None,
    };
    if slack.is_zero() || !rng.random_ratio(3, 4) {
        return None;
    }

    Some(Trigger {
        event: TriggerEvent::Disk(point, CallPhase::Started),
        from: Some(Members {
            fixed: cluster.node_set(nodes),
            dynamic: Vec::new(),
        }),
        to: None,
        skip: rng.random_range(0..=MAX_SKIPPED_CRASH_POINTS),
        times: 1,
        within: Some(slack.min(MAX_CRASH_POINT_WAIT)),
    })
}

/// The time at which one random fault is active.
struct TimeSlot {
    start: Duration,
    /// `None` if the fault is instantaneous, or lasts until the final heal.
    duration: Option<Duration>,
    /// The time until the next fault or the end of the window. It counts from the end of the fault,
    /// or from its start if it has no `duration`.
    gap_after: Duration,
}

/// The timing parameters of one kind of fault.
struct Timing {
    /// The part of the run in which faults may be active.
    window: Range<Duration>,
    time_limit: Duration,
    /// The mean duration of a fault, and of the gap between faults.
    interval: Duration,
    /// `true` if faults end as soon as they start, like a restart.
    is_instantaneous: bool,
}

impl Timing {
    fn new(section: &RandomFaults, kind: FaultKind, time_limit: Duration) -> Timing {
        let end = section.until.unwrap_or(time_limit).min(time_limit);
        Timing {
            window: section.at..end,
            time_limit,
            interval: section.interval,
            is_instantaneous: kind.is_instantaneous(),
        }
    }

    /// Returns the time slot of each fault, given the start and end of each in ascending order.
    fn slots(&self, spans: &[Range<Duration>]) -> Vec<TimeSlot> {
        let mut slots = Vec::new();
        for (index, span) in spans.iter().enumerate() {
            // A fault that is active at the time limit stays until the final heal.
            let has_end = !self.is_instantaneous && span.end < self.time_limit;
            let duration = has_end.then(|| span.end - span.start);

            let next_start = spans
                .get(index + 1)
                .map_or(self.window.end, |next| next.start);
            slots.push(TimeSlot {
                start: span.start,
                duration,
                gap_after: next_start.saturating_sub(span.start + duration.unwrap_or_default()),
            });
        }
        slots
    }

    /// Draws the start and end of each fault, in ascending order. `operation_gap` is the longest
    /// time between two client operations.
    fn draw_spans(&self, operation_gap: Duration, rng: &mut Rng) -> Vec<Range<Duration>> {
        let mut spans = Vec::new();
        let mut now = self.window.start;
        loop {
            now += self.draw_gap(rng);

            // One span more than `MAX_FAULTS` is enough for the schedule to be rejected.
            if now >= self.window.end || spans.len() > MAX_FAULTS {
                break;
            }

            let start = now;
            if !self.is_instantaneous {
                // The length of a fault has the same distribution as the gap between two faults.
                now += self.draw_gap(rng);
            }
            spans.push(start..now.min(self.window.end));
        }

        // At least one fault should have client operations before, during and after it. Ensuring
        // this may remove spans. Skip it if there are too many, so that the schedule is still
        // rejected.
        if spans.len() <= MAX_FAULTS {
            self.ensure_full_cycle(&mut spans, operation_gap, rng);
        }
        spans
    }

    /// Draws a duration uniformly from `[0, 2 · interval]`.
    ///
    /// If the interval is at least 100 ms, the result is rounded to milliseconds for readability.
    /// It is never zero, so that time always advances.
    fn draw_gap(&self, rng: &mut Rng) -> Duration {
        const NANOS_PER_MILLI: u64 = 1_000_000;

        let mean_nanos = self.interval.as_nanos().min(u128::from(u64::MAX / 2)) as u64;
        let nanos = rng.random_range(0..=2 * mean_nanos);

        let is_long = self.interval >= Duration::from_millis(100);
        let granularity = if is_long { NANOS_PER_MILLI } else { 1 };
        let rounded = nanos / granularity * granularity;
        Duration::from_nanos(rounded.max(granularity))
    }

    /// Ensures that some fault has time for operations before, during and after it.
    ///
    /// If no fault in `spans` does, adds one and removes those too close to it. Does nothing in a
    /// window of only a few milliseconds.
    fn ensure_full_cycle(
        &self,
        spans: &mut Vec<Range<Duration>>,
        operation_gap: Duration,
        rng: &mut Rng,
    ) {
        // The fault must lie in the middle of the window. The margin on each side is 10% to 40% of
        // the window.
        let tenth = self.window.end.saturating_sub(self.window.start) / 10;
        let margin = operation_gap.clamp(tenth, tenth * 4);
        let middle = self.window.start + margin..self.window.end - margin;

        // The time to leave for one operation. It is at most the interval, because the user may
        // have asked for faults in quicker succession.
        let room = operation_gap.min(margin).min(self.interval);
        if self.has_full_cycle(spans, &middle, room) {
            return;
        }

        let Some(added) = self.draw_span_within(&middle, rng) else {
            return;
        };
        spans.retain(|other| other.end + room < added.start || added.end + room < other.start);
        let index = spans.partition_point(|other| other.start < added.start);
        spans.insert(index, added);
    }

    /// Draws a span that starts in the first third of `range`, and lasts for one to two thirds of
    /// it, but at most twice the mean interval. Returns `None` if `range` is shorter than 3 ms.
    fn draw_span_within(&self, range: &Range<Duration>, rng: &mut Rng) -> Option<Range<Duration>> {
        // Whole milliseconds keep the schedule readable.
        let third_ms = (range.end.saturating_sub(range.start).as_millis() / 3) as u64;
        if third_ms == 0 {
            return None;
        }

        let start_ms = range.start.as_millis() as u64 + rng.random_range(1..=third_ms);
        let start = Duration::from_millis(start_ms);
        let duration = Duration::from_millis(rng.random_range(third_ms..=2 * third_ms));
        if self.is_instantaneous {
            Some(start..start)
        } else {
            Some(start..start + duration.min(self.interval.saturating_mul(2)))
        }
    }

    /// Returns `true` if a fault lies within `middle`, and leaves `room` for an operation both
    /// during the fault and before the next one.
    fn has_full_cycle(
        &self,
        spans: &[Range<Duration>],
        middle: &Range<Duration>,
        room: Duration,
    ) -> bool {
        spans.iter().enumerate().any(|(index, span)| {
            let is_within = middle.start <= span.start && span.end <= middle.end;
            let has_room_during = self.is_instantaneous || span.start + room <= span.end;
            let has_room_after = spans
                .get(index + 1)
                .is_none_or(|next| span.end + room <= next.start);
            is_within && has_room_during && has_room_after
        })
    }
}
