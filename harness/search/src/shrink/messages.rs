//! A step of shrinking that replaces link faults and random latencies with faults on the individual
//! messages that they affected.
//!
//! A random fault makes one random choice per message, so removing any message changes the fate of
//! all later ones. A fault on one message is independent of the others, and shows which message
//! matters:
//!
//! ```text
//!   kind = "loss"                    kind = "loss"
//!   probability = "22%"      ─►      at = "1.2s"
//!                                    from = "n0"
//!                                    to = "n2"
//!                                    match = { type = "commit" }
//!                                    count = 1
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU64;
use std::time::Duration;

use swelkie_engine::FaultRecord;
use swelkie_faults::format::{Document, FaultTable, Selection};
use swelkie_faults::{Action, Fault, FaultKind, Pattern, ScheduleSpec, Scope};
use swelkie_network::{Latency, LatencyShape, LinkFault};
use swelkie_protocol::Time;
use swelkie_store::archive::{MessageOutcome, Role, Row};

use super::recording::Recording;
use super::setup::{FailingRun, Setup};
use super::times::{UNITS, round_down};

/// The maximum number of single-message faults in one candidate. More would make each trial slow.
const MAX_NEW_FAULTS: usize = 1000;
/// With random latency, the first candidate treats a message as delayed only if it takes at least
/// this multiple of the mean. With exponential latency, 5% of the messages do.
const OUTLIER_FACTOR: u32 = 3;

/// The faults and network conditions that are to be replaced with faults on single messages. They
/// are the *sources* of the drops, duplicates and delays in a run.
#[derive(Default)]
pub(super) struct Sources {
    /// The names of scheduled link faults.
    pub faults: BTreeSet<String>,
    /// `true` to replace the conditions that last for the whole run.
    pub permanent: bool,
    /// `true` to replace the random latency between nodes with its mean.
    pub latency: bool,
}

impl Sources {
    /// Returns the random link faults and the permanent network conditions of `setup`, or `None` if
    /// it has neither.
    pub(super) fn random_faults(setup: &Setup) -> Option<Sources> {
        let faults = setup.scheduled_faults().iter();
        let random = faults.filter(|fault| effect_of(fault).is_some_and(is_random));
        let sources = Sources {
            faults: random.map(|fault| fault.name.clone()).collect(),
            permanent: !setup.faults.plan.network.permanent.is_empty(),
            latency: false,
        };
        (sources.permanent || !sources.faults.is_empty()).then_some(sources)
    }

    /// Returns the latency of `setup`, or `None` if it is constant.
    pub(super) fn drawn_latency(setup: &Setup) -> Option<Sources> {
        is_drawn(setup.latency()).then(|| Sources {
            latency: true,
            ..Sources::default()
        })
    }

    /// Returns `fault` as a source, or `None` if it is not a link fault, is a reset, or is already
    /// limited to a number of messages.
    pub(super) fn broad_fault(fault: &Fault) -> Option<Sources> {
        effect_of(fault)?;
        let filter = fault.reactive.filter.as_ref();
        let is_counted = filter.is_some_and(|filter| filter.count.is_some());
        (!is_counted).then(|| Sources {
            faults: BTreeSet::from([fault.name.clone()]),
            ..Sources::default()
        })
    }

    /// Returns the setup of `failing` without these sources.
    pub(super) fn remove_from(&self, failing: &FailingRun) -> Setup {
        let mut kept = failing.setup.scheduled_faults().to_vec();
        kept.retain(|fault| !self.faults.contains(&fault.name));

        let mut setup = failing.with_faults(kept);
        let network = &mut setup.faults.plan.network;
        if self.permanent {
            network.permanent.clear();
        }
        if self.latency {
            network.latency = Some(Latency::constant(failing.setup.latency().mean));
        }
        setup
    }
}

/// Returns the effect of a fault on messages, if it has one.
fn effect_of(fault: &Fault) -> Option<&LinkFault> {
    match &fault.action {
        Action::Link { fault, .. } if *fault != LinkFault::Reset => Some(fault),
        Action::Link { .. } | Action::Process { .. } | Action::Operator { .. } => None,
    }
}

fn is_random(fault: &LinkFault) -> bool {
    match *fault {
        LinkFault::Loss(probability) | LinkFault::Duplicate(probability) => probability < 1.0,
        LinkFault::Reorder { .. } => true,
        LinkFault::Delay(delay) | LinkFault::Latency(delay) => is_drawn(delay),
        LinkFault::Partition | LinkFault::Hold | LinkFault::Bandwidth(_) | LinkFault::Reset => {
            false
        }
    }
}

pub(super) fn is_drawn(latency: Latency) -> bool {
    latency.shape != LatencyShape::Constant && !latency.mean.is_zero()
}

/// Returns the setups in which faults on single messages replace `sources`, smallest first.
///
/// The journal does not say which fault delayed a message. Wherever a source may have caused a
/// delay, every transit time that differs from the network's mean latency is treated as a delay. If
/// the latency is random, the first candidate keeps only the delays that are far above the mean.
pub(super) fn replace(
    failing: &FailingRun,
    recording: &Recording,
    sources: &Sources,
) -> Vec<Setup> {
    let latency = failing.setup.latency();
    let mut thresholds = vec![Duration::ZERO];
    if is_drawn(latency) {
        thresholds.insert(0, latency.mean * OUTLIER_FACTOR);
    }

    let mut candidates = Vec::new();
    for min_transit in thresholds {
        let bursts = Attribution::new(failing, recording, sources, min_transit).bursts();
        if bursts.len() <= MAX_NEW_FAULTS {
            candidates.extend(with_bursts(sources.remove_from(failing), failing, &bursts));
        }
    }
    candidates
}

/// What happened to a message.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Dropped,
    Duplicated,
    /// The message took this long to arrive.
    Delayed(Duration),
}

/// The messages of one type on one link, which a fault can tell apart only by their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Stream<'a> {
    src: &'a str,
    dest: &'a str,
    /// The type, which is empty if the messages have none.
    kind: &'a str,
}

/// Consecutive messages of a stream to which the same thing happened.
struct Burst<'a> {
    stream: Stream<'a>,
    effect: Effect,
    /// The time from which the messages of the stream are counted.
    at: Duration,
    skip: u64,
    count: u64,
}

/// The messages of a stream so far.
#[derive(Default)]
struct StreamState {
    send_times: Vec<Duration>,
    /// The indices of the bursts that contain the latest message.
    open_bursts: Vec<usize>,
}

/// Finds the effects of some sources in the journal.
struct Attribution<'a> {
    failing: &'a FailingRun,
    recording: &'a Recording,
    sources: &'a Sources,
    /// The activations of the scheduled sources.
    activations: Vec<&'a FaultRecord>,
    /// The ids of the messages that were duplicated.
    duplicated: BTreeSet<u64>,
    /// The time in transit below which a message does not count as delayed.
    min_transit: Duration,
}

impl<'a> Attribution<'a> {
    fn new(
        failing: &'a FailingRun,
        recording: &'a Recording,
        sources: &'a Sources,
        min_transit: Duration,
    ) -> Attribution<'a> {
        let records = failing.report.faults.iter();
        let copies = recording
            .messages
            .rows
            .iter()
            .filter(|row| row.is_duplicate);
        Attribution {
            failing,
            recording,
            sources,
            activations: records
                .filter(|record| sources.faults.contains(record.scheduled_name()))
                .collect(),
            duplicated: copies.map(|row| row.id).collect(),
            min_transit,
        }
    }

    /// Returns the effects on the messages that were sent while faults can be active.
    fn bursts(&self) -> Vec<Burst<'a>> {
        let time_limit = self.failing.setup.spec.time_limit();
        let mut streams: BTreeMap<Stream, StreamState> = BTreeMap::new();
        let mut bursts: Vec<Burst> = Vec::new();

        for row in &self.recording.messages.rows {
            let sent = self.recording.schedule_time(row.sent);
            let Some(sent) = sent.filter(|&sent| sent < time_limit && !row.is_duplicate) else {
                continue;
            };
            let Some(stream) = self.stream(row) else {
                continue;
            };

            let state = streams.entry(stream).or_default();
            let previous = std::mem::take(&mut state.open_bursts);
            for effect in self.effects(row, stream) {
                let continued = previous
                    .iter()
                    .find(|&&index| bursts[index].effect == effect);
                let index = continued.copied().unwrap_or(bursts.len());
                if continued.is_none() {
                    bursts.push(Burst::new(stream, effect, &state.send_times, sent));
                }
                bursts[index].count += 1;
                state.open_bursts.push(index);
            }
            state.send_times.push(sent);
        }
        bursts
    }

    /// Returns `None` for a message that never entered the network.
    fn stream(&self, row: &Row) -> Option<Stream<'a>> {
        Some(Stream {
            src: self.endpoint_name(row.src)?,
            dest: self.endpoint_name(row.dest)?,
            kind: &self.recording.messages.kinds[row.kind as usize],
        })
    }

    /// Returns the name by which a schedule refers to an endpoint.
    fn endpoint_name(&self, endpoint: u32) -> Option<&'a str> {
        let messages = &self.recording.messages;
        match messages.roles[endpoint as usize] {
            Role::Node | Role::Service => Some(&messages.endpoints[endpoint as usize]),
            Role::Client | Role::Adapter => Some(CLIENTS),
            Role::Unknown => None,
        }
    }

    fn effects(&self, row: &Row, stream: Stream) -> Vec<Effect> {
        if self.is_dropped_by_source(row) {
            return vec![Effect::Dropped];
        }

        let covering: Vec<FaultKind> = self
            .activations
            .iter()
            .filter(|record| covers(record, row, stream))
            .map(|record| record.scope.action)
            .collect();
        let is_between_servers = stream.src != CLIENTS && stream.dest != CLIENTS;
        let has_condition = self.sources.permanent && is_between_servers;
        let may_duplicate = has_condition || covering.contains(&FaultKind::Duplicate);
        let may_delay = has_condition
            || (self.sources.latency && is_between_servers)
            || covering.iter().copied().any(delays);

        let mut effects = Vec::new();
        if may_duplicate && self.duplicated.contains(&row.id) {
            effects.push(Effect::Duplicated);
        }
        if may_delay && let Some(transit) = self.unusual_transit(row, is_between_servers) {
            effects.push(Effect::Delayed(transit));
        }
        effects
    }

    fn is_dropped_by_source(&self, row: &Row) -> bool {
        let MessageOutcome::Dropped { reason, fault } = row.outcome else {
            return false;
        };
        let messages = &self.recording.messages;
        match messages.faults.get(fault as usize) {
            Some(name) => self.activations.iter().any(|record| record.name == *name),
            // Permanent conditions of the network have no names, so a random loss without the name
            // of a fault is due to such a condition.
            None => {
                self.sources.permanent
                    && messages.reasons[reason as usize]
                        == swelkie_engine::DropReason::Loss.as_str()
            }
        }
    }

    /// Returns the time that a message spent in the network, unless it would take as long anyway.
    fn unusual_transit(&self, row: &Row, is_between_servers: bool) -> Option<Duration> {
        let transit = Duration::from_nanos(row.completed?.checked_sub(row.sent)?);
        let network = &self.failing.setup.faults.plan.network;
        let usual = if is_between_servers {
            network.latency
        } else {
            network.client_latency
        };
        let is_usual = transit == usual.unwrap_or(Latency::ZERO).mean;

        // Ignore a transit time of zero, which is what a lost message has.
        (!is_usual && !transit.is_zero() && transit >= self.min_transit).then_some(transit)
    }
}

/// The name of all clients in a schedule.
const CLIENTS: &str = "clients";

fn delays(kind: FaultKind) -> bool {
    matches!(
        kind,
        FaultKind::Reorder
            | FaultKind::Slow
            | FaultKind::Latency
            | FaultKind::Bandwidth
            | FaultKind::Hold
    )
}

/// Returns `true` if a message was on the links of a fault while the fault was active.
fn covers(record: &FaultRecord, row: &Row, stream: Stream) -> bool {
    // A `hold` fault applies to a message if it is active when the message is due to arrive. The
    // other faults that delay or duplicate a message apply if they are active when it is sent.
    let latest = match record.scope.action {
        FaultKind::Hold => row.completed.unwrap_or(u64::MAX),
        _ => row.sent,
    };
    record.overlaps(Time(row.sent), Time(latest)) && has_link(&record.scope, stream)
}

fn has_link(scope: &Scope, stream: Stream) -> bool {
    let mut links = scope.links.iter();
    if links.any(|(from, to)| contains(from, stream.src) && contains(to, stream.dest)) {
        return true;
    }

    let src_side = scope
        .sides
        .iter()
        .position(|side| contains(side, stream.src));
    let dest_side = scope
        .sides
        .iter()
        .position(|side| contains(side, stream.dest));
    src_side.is_some() && dest_side.is_some() && src_side != dest_side
}

fn contains(names: &[String], name: &str) -> bool {
    names.iter().any(|other| other == name)
}

impl<'a> Burst<'a> {
    /// Creates an empty burst whose first message is `sent` after those at the `earlier` times.
    fn new(stream: Stream<'a>, effect: Effect, earlier: &[Duration], sent: Duration) -> Burst<'a> {
        let at = arming_time(earlier.last().copied(), sent);
        let skipped = earlier.iter().rev().take_while(|&&time| time >= at);
        Burst {
            stream,
            effect,
            at,
            skip: skipped.count() as u64,
            count: 0,
        }
    }

    /// Returns the fault that repeats the burst, with a name that is not among the `taken` ones.
    fn to_table(&self, taken: &mut Names) -> FaultTable {
        let (kind, prefix) = match self.effect {
            Effect::Dropped => (FaultKind::Loss, "drop"),
            Effect::Duplicated => (FaultKind::Duplicate, "duplicate"),
            Effect::Delayed(_) => (FaultKind::Latency, "delay"),
        };
        let link = Selection::directed(self.stream.src, self.stream.dest);

        let mut table = FaultTable::new(kind, self.at, link);
        table.name = Some(taken.add(prefix).into());
        table.pattern = (!self.stream.kind.is_empty()).then(|| Pattern::of_type(self.stream.kind));
        table.skip = Some(self.skip);
        table.count = NonZeroU64::new(self.count);
        // Make the fault optional, because a corrected program may no longer send this message.
        table.optional = Some(true);
        if let Effect::Delayed(transit) = self.effect {
            table.latency = Some(Latency::constant(transit));
        }
        table
    }
}

/// Returns the time at which to arm a fault for the message that is `sent` after the `previous`
/// one. This is a round time about halfway between them, so that the fault still selects the right
/// message if both move a little. If they are too close for that, the time is before both.
fn arming_time(previous: Option<Duration>, sent: Duration) -> Duration {
    let Some(previous) = previous else {
        return Duration::ZERO;
    };
    let middle = (previous + sent) / 2;
    let margin = (sent - previous) / 4;
    let nearest = UNITS.map(|unit| round_down(middle + unit / 2, unit));
    nearest
        .into_iter()
        .find(|&time| time > previous && time.abs_diff(middle) <= margin)
        .unwrap_or_else(|| round_down(previous, Duration::from_millis(1)))
}

/// The names of the faults of a schedule.
struct Names {
    taken: BTreeSet<String>,
    last_number: usize,
}

impl Names {
    /// Returns an unused name, such as `drop-3`.
    fn add(&mut self, prefix: &str) -> String {
        loop {
            self.last_number += 1;
            let name = format!("{prefix}-{}", self.last_number);
            if !self.taken.contains(&name) {
                return name;
            }
        }
    }
}

/// Adds a fault for each of `bursts` to `setup`, with names that `original` does not use. Returns
/// `None` if a schedule cannot express them.
fn with_bursts(mut setup: Setup, original: &FailingRun, bursts: &[Burst]) -> Option<Setup> {
    let mut names = Names {
        taken: original.setup.fault_names(),
        last_number: 0,
    };
    let document = Document {
        fault: bursts
            .iter()
            .map(|burst| burst.to_table(&mut names))
            .collect(),
        ..Document::default()
    };

    let schedule = ScheduleSpec::new(document).ok()?;
    let plan = swelkie_faults::resolve(&schedule, &setup.faults.cluster, setup.spec.seed()).ok()?;
    setup.scheduled_faults_mut().extend(plan.schedule.faults);
    Some(setup)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn burst_selects_its_first_message() {
        let stream = Stream {
            src: "n0",
            dest: "n1",
            kind: "vote",
        };
        for (earlier, sent, at, skip) in [
            (&[][..], 1_234_567, 0, 0),
            (&[1_010_000], 1_390_000, 1_200_000, 0),
            (&[1_003_000], 1_009_000, 1_006_000, 0),
            (&[900_000, 1_003_100, 1_003_200], 1_003_200, 1_003_000, 2),
        ] {
            let earlier: Vec<Duration> =
                earlier.iter().copied().map(Duration::from_micros).collect();
            let burst = Burst::new(
                stream,
                Effect::Dropped,
                &earlier,
                Duration::from_micros(sent),
            );
            assert_eq!((burst.at, burst.skip), (Duration::from_micros(at), skip));
        }
    }
}
