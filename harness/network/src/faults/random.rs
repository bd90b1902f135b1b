//! `[random]` and `--nemesis`: each kind of fault begins and ends, over and over.
//!
//! ```text
//!   at ──┬── gap ──┬── gap ──┬── gap ──┬─ …   gaps uniform on 0…2·interval
//!        │         begin     end       begin
//! ```
//!
//! The kinds run side by side and know nothing of each other. Times and targets come
//! from streams of their own, so that a kind more or less changes no other.
//!
//! In a short run these gaps often yield no fault, or none that heals in time. One fault is then
//! placed in the middle of the run: see [`ensure_full_cycle`].

use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use rustc_hash::FxHashSet;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Rng, Seed};

use super::file::{RandomFaults, Word};
use super::kinds::{FaultEffect, FaultKind};
use super::places::between_nodes;
use super::resolve::{MOST_FAULTS, Resolver, fresh};
use super::{Action, Fault, Scope, describe};
use crate::{EndpointSet, LinkFault, Links};

/// Adds the faults of a section up to its end or the time limit.
pub(super) fn expand(
    section: &RandomFaults,
    operation_gap: Duration,
    resolver: &mut Resolver,
    seed: Seed,
    names: &mut FxHashSet<String>,
    faults: &mut Vec<Fault>,
) {
    let limit = resolver.cluster.time_limit;
    let until = section.until.unwrap_or(limit).min(limit);
    let source = resolver.source;
    // Faults from `--nemesis` have no location.
    let warning = |message: String| match &section.span {
        Some(span) => source.warning(span.clone(), message),
        None => Diagnostic::warning(message),
    };
    for &kind in &section.kinds {
        let seed = seed.child(section.prefix).child(kind.name());
        let words = suiting(section, kind, resolver.cluster.nodes.len());
        if words.is_empty() {
            let n = resolver.cluster.nodes.len();
            let title = format!(
                "there is no random {kind} of {n} node{}",
                if n == 1 { "" } else { "s" }
            );
            resolver.warn(warning(title).with_label("it is left out"));
            continue;
        }
        let timing = Timing {
            window: section.at..until,
            interval: section.interval,
            instant: kind.is_over_at_once(),
        };
        let mut clock = seed.fork("times");
        let mut spans = draw_spans(&timing, &mut clock);
        ensure_full_cycle(&mut spans, &timing, operation_gap, &mut clock);
        let mut number = 0;
        for (count, span) in (1u64..).zip(&spans) {
            if faults.len() > MOST_FAULTS {
                return;
            }
            let at = span.start;
            // A fault that is active at the time limit stays until the final heal.
            let lasts = (!timing.instant && span.end < limit).then(|| span.end - at);
            let mut rng = seed.fork(&count.to_string());
            let action = draw(section, kind, &words, resolver, &mut rng);
            faults.push(Fault {
                name: fresh(&format!("{}-{kind}-", section.prefix), &mut number, names),
                at,
                lasts,
                summary: describe::action(&action, resolver.cluster),
                scope: Scope::of(&action, resolver.cluster),
                action,
            });
        }
        if spans.is_empty() {
            let title = format!("no random {kind} came about in this run");
            let mean = exact_duration(section.interval);
            let end = exact_duration(until);
            let label = format!("{mean} is the mean interval, {end} the end");
            let help = "there is no time for a fault to start and heal; raise --time-limit";
            resolver.warn(warning(title).with_label(label).with_help(help));
        }
    }
}

/// The timing parameters of one kind of fault.
struct Timing {
    /// The part of the run in which faults may be active.
    window: Range<Duration>,
    interval: Duration,
    /// Whether faults end as soon as they start, like a restart.
    instant: bool,
}

/// Draws the start and end of each fault.
fn draw_spans(timing: &Timing, rng: &mut Rng) -> Vec<Range<Duration>> {
    let mut spans = Vec::new();
    let mut now = timing.window.start;
    loop {
        now += gap(timing.interval, rng);
        if now >= timing.window.end || spans.len() > MOST_FAULTS {
            return spans;
        }
        let start = now;
        if !timing.instant {
            now += gap(timing.interval, rng);
        }
        spans.push(start..now.min(timing.window.end));
    }
}

/// Ensures that some fault has time for operations before, during and after it.
///
/// If no fault in `spans` does, adds one and removes those too close to it. Does nothing in a
/// window of only a few milliseconds.
fn ensure_full_cycle(
    spans: &mut Vec<Range<Duration>>,
    timing: &Timing,
    operation_gap: Duration,
    rng: &mut Rng,
) {
    let length = timing.window.end.saturating_sub(timing.window.start);
    let margin = operation_gap.clamp(length / 10, length / 10 * 4);
    let (earliest, latest) = (timing.window.start + margin, timing.window.end - margin);
    // An interval shorter than the gap between operations is what the user asked for.
    let room = operation_gap.min(margin).min(timing.interval);
    let is_full_cycle = |(index, span): (usize, &Range<Duration>)| {
        earliest <= span.start
            && span.end <= latest
            && (timing.instant || span.start + room <= span.end)
            && spans
                .get(index + 1)
                .is_none_or(|next| span.end + room <= next.start)
    };
    let third = (latest.saturating_sub(earliest).as_millis() / 3) as u64;
    if third == 0 || spans.len() > MOST_FAULTS || spans.iter().enumerate().any(is_full_cycle) {
        return;
    }
    // Whole milliseconds keep the schedule readable.
    let start = Duration::from_millis(earliest.as_millis() as u64 + rng.random_range(1..=third));
    let lasts = Duration::from_millis(rng.random_range(third..=2 * third));
    let end = match timing.instant {
        true => start,
        false => start + lasts.min(timing.interval.saturating_mul(2)),
    };
    spans.retain(|other| other.end + room < start || end + room < other.start);
    let index = spans.partition_point(|other| other.start < start);
    spans.insert(index, start..end);
}

/// Returns the kind of a randomly generated fault, given its name (`nemesis-kill-3`).
#[must_use]
pub fn random_kind(name: &str) -> Option<FaultKind> {
    let name = name
        .strip_prefix("nemesis-")
        .or_else(|| name.strip_prefix("random-"))?;
    FaultKind::parse(name.rsplit_once('-')?.0)
}

/// A time uniform on 0…2·mean, in milliseconds where that is fine enough: people
/// read it. Never zero, so that time goes on.
fn gap(mean: Duration, rng: &mut Rng) -> Duration {
    let nanos = rng.random_range(0..=mean.as_nanos().min(u128::from(u64::MAX / 2)) as u64 * 2);
    let grain = if mean >= Duration::from_millis(100) {
        1_000_000
    } else {
        1
    };
    Duration::from_nanos((nanos / grain * grain).max(grain))
}

/// The words that mean anybody among so many nodes.
fn suiting(section: &RandomFaults, kind: FaultKind, n: usize) -> Vec<Word> {
    use Word::{All, MajoritiesRing, Majority, Minority, MinorityThird, One, Random};
    let least = |word: &Word| match word {
        MinorityThird => 4,
        Minority | MajoritiesRing => 3,
        One | Majority | Random if kind.separates() => 2,
        All if !kind.on_processes() => 2,
        _ => 1,
    };
    let words = section.targets.as_deref().unwrap_or(kind.words());
    let words = words
        .iter()
        .filter(|word| word.suits(kind) && n >= least(word));
    words.copied().collect()
}

/// One fault: a word, then whom it means.
fn draw(
    section: &RandomFaults,
    kind: FaultKind,
    words: &[Word],
    resolver: &Resolver,
    rng: &mut Rng,
) -> Action {
    let word = words[rng.random_range(0..words.len())];
    let n = resolver.cluster.nodes.len();
    match section.effect(kind) {
        FaultEffect::Process(fault) => Action::Process {
            nodes: super::choice::choose(word, n, rng),
            fault,
            forever: false,
        },
        FaultEffect::Link(fault) => Action::Link {
            links: links(kind, &fault, word, resolver, rng),
            fault,
        },
    }
}

fn links(
    kind: FaultKind,
    fault: &LinkFault,
    word: Word,
    resolver: &Resolver,
    rng: &mut Rng,
) -> Links {
    let n = resolver.cluster.nodes.len();
    match (kind, fault) {
        (FaultKind::OneWay, _) => {
            let these = resolver.node_set(&super::choice::choose_side(word, n, rng));
            let others = resolver.rest(&these);
            if rng.random() {
                Links::Between {
                    from: these,
                    to: others,
                }
            } else {
                Links::Between {
                    from: others,
                    to: these,
                }
            }
        }
        (_, LinkFault::Cut | LinkFault::Hold) => resolver.separate(word, rng),
        _ if word == Word::All => between_nodes(resolver.cluster),
        _ => {
            let these = resolver.node_set(&super::choice::choose(word, n, rng));
            Links::Both(these, EndpointSet::nodes(resolver.cluster.layout()))
        }
    }
}
