//! Generates the faults for `[random]` and `--nemesis`. Each kind starts and ends repeatedly.
//!
//! ```text
//!   at ──┬── gap ──┬── gap ──┬── gap ──┬─ …   gaps are uniform on [0, 2 · interval]
//!        │         start     end       start
//! ```
//!
//! Kinds are independent and may overlap. Each has its own random streams for times and targets, so
//! adding or removing a kind does not change the others.
//!
//! In a short run these gaps often yield no fault, or none that heals in time. One fault is then
//! placed in the middle of the run: see [`ensure_full_cycle`].
//!
//! A kill at a random time rarely lands inside a short sequence of disk calls. Most kills and power
//! failures therefore wait for a crash point: see [`draw_crash_point`].

use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use rustc_hash::FxHashSet;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{CrashPoint, Rng, Seed};

use super::entries::{Keyword, RandomFaults};
use super::kinds::{FaultEffect, FaultKind, ProcessFault};
use super::links::between_nodes;
use super::nemesis::RandomOptions;
use super::resolve::{MAX_FAULTS, Resolver, unique_name};
use super::{Action, Event, Fault, Members, Participants, Reactive, Trigger};
use swelkie_network::{EndpointSet, LinkFault, Links};

/// Appends the faults of `section` to `faults`, up to its `until` or the time limit.
pub(crate) fn expand(
    section: &RandomFaults,
    options: &RandomOptions,
    resolver: &mut Resolver,
    seed: Seed,
    names: &mut FxHashSet<String>,
    faults: &mut Vec<Fault>,
) {
    let limit = resolver.cluster.time_limit;
    let until = section.until.unwrap_or(limit).min(limit);
    // Faults from `--nemesis` have no location.
    let warning = |message: String| Diagnostic::warning(message).with_span(section.span.clone());
    for &kind in &section.kinds {
        let seed = seed.child(section.prefix).child(kind.name());
        let keywords = usable_keywords(section, kind, resolver.cluster.nodes.len());
        if keywords.is_empty() {
            let n = resolver.cluster.nodes.len();
            let message = format!(
                "cannot generate a random {kind} with {n} node{}",
                if n == 1 { "" } else { "s" }
            );
            resolver.warn(warning(message).with_label("this kind is skipped"));
            continue;
        }
        let timing = Timing {
            window: section.at..until,
            interval: section.interval,
            instant: kind.is_instantaneous(),
        };
        let mut time_rng = seed.fork("times");
        let mut spans = draw_spans(&timing, &mut time_rng);
        ensure_full_cycle(&mut spans, &timing, options.operation_gap, &mut time_rng);
        let mut number = 0;
        for (count, span) in (1u64..).zip(&spans) {
            if faults.len() > MAX_FAULTS {
                return;
            }
            let at = span.start;
            // A fault that is active at the time limit stays until the final heal.
            let duration = (!timing.instant && span.end < limit).then(|| span.end - at);
            let mut rng = seed.fork(&count.to_string());
            let action = draw_action(section, kind, &keywords, resolver, &mut rng);
            let name = unique_name(&format!("{}-{kind}-", section.prefix), &mut number, names);
            let (mut reactive, cluster) = (Reactive::default(), resolver.cluster);
            if options.prefer_crash_points {
                // A late start also delays the end, which must stay ahead of the next start.
                let next = spans.get(count as usize).map_or(until, |next| next.start);
                let slack = next - duration.map_or(at, |duration| at + duration);
                reactive.on = draw_crash_point(&action, slack / 2, cluster, &mut rng);
                reactive.optional = reactive.on.is_some();
            }
            faults.push(Fault::new(name, (at, duration), action, reactive, cluster));
        }
        if spans.is_empty() {
            let message = format!("no random {kind} was generated for this run");
            let mean = exact_duration(section.interval);
            let end = exact_duration(until);
            let label = format!("the mean interval is {mean} and faults end at {end}");
            let help = "there is no time for a fault to start and heal; raise --time-limit";
            resolver.warn(warning(message).with_label(label).with_help(help));
        }
    }
}

/// Draws the crash point for which a fault waits, for at most `slack`. Returns `None` for a quarter
/// of the crashes, which keep their random time, and for all other faults.
fn draw_crash_point(
    action: &Action,
    slack: Duration,
    cluster: &Participants,
    rng: &mut Rng,
) -> Option<Trigger> {
    const MAX_WAIT: Duration = Duration::from_secs(1);
    /// The first call after a random time usually begins an update. Skipping reaches the others.
    const MAX_SKIP: u64 = 7;
    let Action::Process { nodes, fault, .. } = action else {
        return None;
    };
    let point = match fault {
        // Unsynced changes survive a kill.
        ProcessFault::Kill | ProcessFault::Restart => CrashPoint::Call,
        ProcessFault::Power => CrashPoint::Any,
        _ => return None,
    };
    (!slack.is_zero() && rng.random_ratio(3, 4)).then(|| Trigger {
        event: Event::Disk(point),
        from: Some(Members {
            fixed: cluster.node_set(nodes),
            dynamic: Vec::new(),
        }),
        to: None,
        skip: rng.random_range(0..=MAX_SKIP),
        times: 1,
        within: Some(slack.min(MAX_WAIT)),
    })
}

/// The timing parameters of one kind of fault.
struct Timing {
    /// The part of the run in which faults may be active.
    window: Range<Duration>,
    interval: Duration,
    /// `true` if faults end as soon as they start, like a restart.
    instant: bool,
}

/// Draws the start and end of each fault.
fn draw_spans(timing: &Timing, rng: &mut Rng) -> Vec<Range<Duration>> {
    let mut spans = Vec::new();
    let mut now = timing.window.start;
    loop {
        now += draw_gap(timing.interval, rng);
        if now >= timing.window.end || spans.len() > MAX_FAULTS {
            return spans;
        }
        let start = now;
        if !timing.instant {
            now += draw_gap(timing.interval, rng);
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
    if third == 0 || spans.len() > MAX_FAULTS || spans.iter().enumerate().any(is_full_cycle) {
        return;
    }
    // Whole milliseconds keep the schedule readable.
    let start = Duration::from_millis(earliest.as_millis() as u64 + rng.random_range(1..=third));
    let duration = Duration::from_millis(rng.random_range(third..=2 * third));
    let end = match timing.instant {
        true => start,
        false => start + duration.min(timing.interval.saturating_mul(2)),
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

/// Draws a duration uniformly from `[0, 2 · mean]`.
///
/// If the mean is at least 100 ms, the result is rounded to milliseconds for readability. It is
/// never zero, so that time always advances.
fn draw_gap(mean: Duration, rng: &mut Rng) -> Duration {
    let nanos = rng.random_range(0..=mean.as_nanos().min(u128::from(u64::MAX / 2)) as u64 * 2);
    let granularity = if mean >= Duration::from_millis(100) {
        1_000_000
    } else {
        1
    };
    Duration::from_nanos((nanos / granularity * granularity).max(granularity))
}

/// Returns the target keywords that select something in a cluster of `n` nodes.
fn usable_keywords(section: &RandomFaults, kind: FaultKind, n: usize) -> Vec<Keyword> {
    use Keyword::{All, MajoritiesRing, Majority, Minority, MinorityThird, One, Random};
    let min_nodes = |keyword: &Keyword| match keyword {
        MinorityThird => 4,
        Minority | MajoritiesRing => 3,
        One | Majority | Random if kind.is_partitioning() => 2,
        All if !kind.targets_processes() => 2,
        _ => 1,
    };
    let keywords = section.targets.as_deref().unwrap_or(kind.default_targets());
    let keywords = keywords
        .iter()
        .filter(|keyword| keyword.is_valid_for(kind) && n >= min_nodes(keyword));
    keywords.copied().collect()
}

/// Draws the action of one fault: first a keyword, then the targets for that keyword.
fn draw_action(
    section: &RandomFaults,
    kind: FaultKind,
    keywords: &[Keyword],
    resolver: &Resolver,
    rng: &mut Rng,
) -> Action {
    let keyword = keywords[rng.random_range(0..keywords.len())];
    let n = resolver.cluster.nodes.len();
    match section.effect(kind) {
        FaultEffect::Process(fault) => Action::Process {
            nodes: super::choice::choose(keyword, n, rng),
            fault,
            forever: false,
            wipe: None,
        },
        FaultEffect::Link(fault) => Action::Link {
            links: draw_links(kind, &fault, keyword, resolver, rng),
            fault,
        },
    }
}

fn draw_links(
    kind: FaultKind,
    fault: &LinkFault,
    keyword: Keyword,
    resolver: &Resolver,
    rng: &mut Rng,
) -> Links {
    let n = resolver.cluster.nodes.len();
    match (kind, fault) {
        (FaultKind::OneWay, _) => {
            let targets = resolver
                .cluster
                .node_set(&super::choice::choose_side(keyword, n, rng));
            let others = resolver.cluster.other_nodes(&targets);
            if rng.random() {
                Links::Between {
                    from: targets,
                    to: others,
                }
            } else {
                Links::Between {
                    from: others,
                    to: targets,
                }
            }
        }
        (_, LinkFault::Partition | LinkFault::Hold) => resolver.random_partition(keyword, rng),
        _ if keyword == Keyword::All => between_nodes(resolver.cluster),
        _ => {
            let targets = resolver
                .cluster
                .node_set(&super::choice::choose(keyword, n, rng));
            Links::Both(targets, EndpointSet::nodes(resolver.cluster.layout()))
        }
    }
}
