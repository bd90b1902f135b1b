//! From what a run left in memory to its report: the workload's verdict, what
//! nodes did wrong, availability, assertions, figures.
//!
//! Pure. Nothing that is rendered later changes a verdict made here.

mod copies;
mod storm;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Duration;

use rustc_hash::FxHashSet;
use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::availability::{self, Availability};
use swelkie_checkers::{
    Anomaly, Figure, Figures, Outcome as Completion, Phase, Validity, Verdict, coverage, silence,
    stats,
};
use swelkie_engine::{Absence, Ended, FinishedRun, OffenceRecord};
use swelkie_network::Role;
use swelkie_network::faults::random_kind;
use swelkie_protocol::text::printable;
use swelkie_protocol::units::short_duration;

use crate::causes::requests::Requests;
use crate::causes::{Cause, Records, causes, count, how_often};
use crate::propagation::{Basis, Propagation};
use crate::report::{LinkReport, OffenceReport};

pub use copies::Copies;

/// The kind of a storm's anomaly.
const STORM: &str = "storm";
/// The kind of anomaly that reports [`Ended::SimulatorLimit`].
pub const SIMULATOR_LIMIT: &str = "simulator-limit";

/// What is asked of a run beyond its workload's promises.
#[derive(Clone, Debug, Default)]
pub struct Demands {
    /// The share of operations that must succeed.
    pub availability: Option<Availability>,
    /// Conditions on figures.
    pub assertions: Vec<Assertion>,
    /// Every offence of a node makes the run invalid.
    pub strict: bool,
    /// The mean latency the user asked for, if the run was live: lateness that
    /// blurs it is worth a warning. Nanoseconds.
    pub live_latency: Option<u64>,
}

/// The judgement of a run.
#[derive(Clone, Debug)]
pub struct Judgement {
    /// Validity, evidence, figures.
    pub verdict: Verdict,
    /// The verdict in one sentence.
    pub headline: String,
    /// The process's exit status.
    pub exit_status: u8,
    /// What nodes did wrong without breaking a promise by it.
    pub offences: Vec<OffenceReport>,
    /// What the reader should know before trusting the figures.
    pub warnings: Vec<String>,
    /// What is behind the anomalies.
    pub causes: Vec<Cause>,
    /// Where the figures called `carried` come from.
    pub carried: Option<Basis>,
}

/// What the message journal says beyond the history: it adds to figures and to
/// evidence, never to the verdict.
#[derive(Default)]
pub struct JournalFacts {
    /// Where elements went, if that was looked for.
    pub propagation: Option<Propagation>,
    /// What nodes asked each other and the services.
    pub requests: Requests,
    /// Every copy of what a storm sent on and on.
    pub storm: Option<Copies>,
    /// The first panic in each node's stderr, by node index.
    pub panics: Vec<Option<String>>,
    /// What the reader of any of these should know.
    pub warnings: Vec<String>,
}

/// Judges a run. `spread` is asked about what was found.
#[must_use]
pub fn judge(
    outcome: &FinishedRun,
    demands: &Demands,
    spread: impl FnOnce(&Verdict) -> JournalFacts,
) -> Judgement {
    let operated = outcome.milestones.zero.is_some();
    let mut verdict = conduct(outcome, demands.strict).merge(ending(outcome));
    let mut open = Vec::new();
    if operated {
        let mut kept = outcome.workload.check(&outcome.history);
        kept = kept.merge(availability::check(&outcome.history, demands.availability));
        kept = kept.merge(coverage::check(&outcome.history, |operation| {
            outcome.workload.role(operation)
        }));
        if outcome.ended.is_early() {
            (kept, open) = kept.cut_short();
        }
        verdict = verdict.merge(kept);
        verdict.figures.0.extend(stats::figures(&outcome.history).0);
    }
    let interrupted = matches!(outcome.ended, Ended::Interrupted { .. });
    if interrupted {
        let anomaly = interruption(outcome, demands, &tally(&open, &verdict.figures));
        verdict.blame(Validity::Unknown, anomaly);
    }
    traffic(outcome, &mut verdict.figures);
    times(outcome, &mut verdict.figures);
    let mut spread = spread(&verdict);
    let propagation = spread.propagation.as_ref();
    if let Some(propagation) = propagation {
        let prefix = outcome.workload.name();
        propagation.figures(&outcome.history, prefix, &mut verdict.figures);
        for anomaly in &mut verdict.anomalies {
            let healed = outcome.milestones.healed;
            if let Some(path) = propagation.explain(anomaly, &outcome.faults, healed) {
                let _ = write!(anomaly.text, "\n{path}");
            }
        }
    }
    if let (Ended::Storm(sighting), Some(copies)) = (&outcome.ended, &spread.storm)
        && let Some(anomaly) = (verdict.anomalies.iter_mut()).find(|one| one.kind == STORM)
    {
        anomaly.text = storm::story(outcome, sighting, Some(copies));
    }
    if operated
        && !interrupted
        && !matches!(
            outcome.ended,
            Ended::Orphaned { .. } | Ended::SimulatorLimit { .. }
        )
    {
        for assertion in &demands.assertions {
            if let Err(mut anomaly) = assertion.evaluate(&verdict.figures) {
                let cost = propagation
                    .and_then(|one| one.cost(assertion.name(), &outcome.history, &verdict.figures));
                if let Some(cost) = cost {
                    let _ = write!(anomaly.text, ". {cost}");
                }
                verdict.blame(Validity::Invalid, anomaly);
            }
        }
    }
    for anomaly in &mut verdict.anomalies {
        if let Some(node) = anomaly.node {
            anomaly.node_name = Some(outcome.nodes[node].to_string());
            if silence::KINDS.contains(&&*anomaly.kind)
                && let Some(Some(panic)) = spread.panics.get(node)
            {
                anomaly
                    .text
                    .push_str(". The first panic or traceback in its stderr:");
                for line in printable(&panic.replace('\t', "    ")).lines() {
                    let _ = write!(anomaly.text, "\n  {line}");
                }
                // The thread that sent an unanswered request may be dead rather than waiting.
                spread.requests.waits.remove(outcome.nodes[node].as_str());
            }
        }
    }
    let records = Records {
        history: &outcome.history,
        faults: &outcome.faults,
        propagation,
        requests: &spread.requests,
    };
    let mut warnings = warnings(outcome, demands);
    if outcome.ended == Ended::Complete && verdict.validity != Validity::Invalid {
        warnings.extend(untested_recoveries(outcome));
    }
    warnings.extend(verdict.warnings.iter().map(ToString::to_string));
    warnings.extend(
        propagation
            .into_iter()
            .flat_map(Propagation::warnings)
            .cloned(),
    );
    warnings.extend(storm::suspicion(outcome, &verdict.anomalies).map(str::to_owned));
    Judgement {
        headline: headline(outcome.workload.name(), &verdict),
        exit_status: exit_status(outcome, verdict.validity),
        offences: offences(outcome),
        warnings: [warnings, spread.warnings].concat(),
        causes: causes(&verdict, &records),
        carried: propagation
            .filter(|one| !one.is_left_out())
            .map(Propagation::basis),
        verdict,
    }
}

/// When the run was interrupted, and what is not judged for that reason: `open` are the
/// kinds of what more time could have mended.
fn interruption(outcome: &FinishedRun, demands: &Demands, open: &[String]) -> Anomaly {
    let stage = match (outcome.milestones.zero, outcome.milestones.healed) {
        (None, _) => "while nodes were starting",
        (_, None) => "before the time limit",
        _ => "before the nodes had had their time to recover",
    };
    let mut text = format!("the run was interrupted {stage}");
    if !open.is_empty() {
        let open = open.join(", ");
        let _ = write!(
            text,
            "; what more time could have mended does not count: {open}"
        );
    }
    let assertions = demands.assertions.len();
    if assertions > 0 {
        let _ = write!(text, "; assertions were not evaluated ({assertions})");
    }
    Anomaly::new("interrupted", text)
}

/// What nodes did that breaks a promise by itself.
fn conduct(outcome: &FinishedRun, strict: bool) -> Verdict {
    let mut verdict = Verdict::valid();
    for charge in outcome.conduct.charges() {
        let blamed = charge.kind.is_fatal() || (strict && charge.kind.is_offence());
        if blamed {
            let mut anomaly = Anomaly::new(charge.kind.word(), story(charge));
            anomaly.node = Some(charge.node);
            anomaly.at = Some(charge.first.nanos());
            verdict.blame(Validity::Invalid, anomaly);
        }
    }
    verdict
}

/// A charge's story with the tail of stderr, which often says why.
fn story(charge: &OffenceRecord) -> String {
    let mut text = charge.story.clone();
    if charge.count > 1 {
        let _ = write!(text, " ({} times)", charge.count);
    }
    let tail = printable(charge.stderr_tail.trim());
    if !tail.is_empty() {
        text.push_str("; the last it wrote to stderr:");
        for line in tail.lines() {
            let _ = write!(text, "\n  {line}");
        }
    }
    text
}

/// What the way the run ended says.
fn ending(outcome: &FinishedRun) -> Verdict {
    let mut verdict = Verdict::valid();
    match &outcome.ended {
        Ended::Complete
        | Ended::SpawnFailed { .. }
        | Ended::StartFailed { .. }
        | Ended::Interrupted { .. } => {}
        Ended::AllCrashed => {
            let text = "no node is left: every one of them had crashed, so the run ended early";
            verdict.blame(Validity::Invalid, Anomaly::new("all-crashed", text));
        }
        Ended::Overload { story } => {
            verdict.blame(Validity::Invalid, Anomaly::new("overload", story.clone()));
        }
        Ended::SimulatorLimit { node, reason } => {
            let (name, at) = (&outcome.nodes[*node], outcome.milestones.end);
            let text = format!("{name} cannot be simulated beyond {at}: {reason}");
            let mut anomaly = Anomaly::new(SIMULATOR_LIMIT, text);
            anomaly.node = Some(*node);
            anomaly.at = Some(at.nanos());
            verdict.blame(Validity::Unknown, anomaly);
        }
        Ended::Storm(sighting) => {
            let mut anomaly = Anomaly::new(STORM, storm::story(outcome, sighting, None));
            anomaly.element = storm::element(&sighting.body, &outcome.history);
            anomaly.node = Some(sighting.src.index());
            anomaly.at = Some(sighting.at.nanos());
            verdict.blame(Validity::Invalid, anomaly);
        }
        Ended::Orphaned { exit } => {
            let at = outcome.milestones.end;
            let text = format!(
                "the process above the nodes {exit} at {at}, which ended them and the run: a node does that by killing its parent, the system when memory runs out, or a person"
            );
            verdict.blame(Validity::Unknown, Anomaly::new("orphaned", text));
        }
    }
    verdict
}

fn exit_status(outcome: &FinishedRun, validity: Validity) -> u8 {
    match (&outcome.ended, validity) {
        (Ended::SpawnFailed { .. }, _) => 254,
        (Ended::Interrupted { signal }, _) => 128 + u8::try_from(*signal).unwrap_or(2),
        (_, Validity::Valid) => 0,
        (_, Validity::Invalid) => 1,
        (_, Validity::Unknown) => 2,
    }
}

/// A verdict on this workload in one line, without its first word.
#[must_use]
pub fn headline(workload: &str, verdict: &Verdict) -> String {
    let remark = verdict.remark.as_ref();
    let remark = remark.map_or_else(String::new, |remark| format!("; {remark}"));
    if verdict.validity == Validity::Valid {
        let done = verdict.figures.get("ops.ok").map_or(0.0, Figure::as_f64);
        return format!(
            "every promise of {workload} was kept ({done} of {} operations succeeded){remark}",
            verdict.figures.get("ops.count").map_or(0.0, Figure::as_f64),
        );
    }
    let kinds = tally(&verdict.anomalies, &verdict.figures);
    let more = if kinds.len() > 4 { ", …" } else { "" };
    format!("{}{more}{remark}", kinds[..kinds.len().min(4)].join(", "))
}

/// Each kind of anomaly once, with how many there were: `lost ×27`.
fn tally(anomalies: &[Anomaly], figures: &Figures) -> Vec<String> {
    let mut seen = FxHashSet::default();
    let kinds = anomalies.iter().map(|anomaly| &*anomaly.kind);
    let told = |kind: &str| how_often(kind, count(anomalies, figures, kind));
    kinds.filter(|kind| seen.insert(*kind)).map(told).collect()
}

fn offences(outcome: &FinishedRun) -> Vec<OffenceReport> {
    let minor = outcome
        .conduct
        .charges()
        .filter(|charge| !charge.kind.is_fatal());
    minor
        .map(|charge| OffenceReport {
            kind: charge.kind.word().into(),
            node: outcome.nodes[charge.node].to_string(),
            count: charge.count,
            first_ns: charge.first.nanos(),
            story: charge.story.clone(),
            stderr_tail: charge.stderr_tail.clone(),
        })
        .collect()
}

/// Figures of the network, under the reference's way of counting.
///
/// `net.servers.msgs-per-op` is the reference's and counts its whole wait for recovery, in
/// which nodes may gossip on; a run that ends sooner has none. What every run has is
/// `net.until-recovery.msgs-per-op`.
fn traffic(outcome: &FinishedRun, figures: &mut Figures) {
    let traffic = &outcome.traffic;
    let judged = |phase| phase != Phase::Recovery;
    let operations = outcome.history.operations.iter();
    let operations = operations
        .filter(|operation| judged(operation.phase))
        .count() as u64;
    let per_op = |count: u64| Figure::Number(count as f64 / operations.max(1) as f64);
    for (name, tally) in [("clients", traffic.clients), ("servers", traffic.servers)] {
        figures.set(format!("net.{name}.msgs"), Figure::Count(tally.messages));
        figures.set(format!("net.{name}.bytes"), Figure::Count(tally.bytes));
    }
    let until_recovery = match outcome.milestones.recovered {
        Some(_) => traffic.at_recovery,
        None => traffic.servers,
    };
    let whole = outcome.waited_out.then_some(("servers", traffic.servers));
    for (name, tally) in [("until-recovery", until_recovery)]
        .into_iter()
        .chain(whole)
    {
        figures.set(format!("net.{name}.msgs-per-op"), per_op(tally.messages));
        figures.set(format!("net.{name}.bytes-per-op"), per_op(tally.bytes));
    }
    let all = traffic.clients.messages + traffic.servers.messages;
    figures.set("net.all.msgs", Figure::Count(all));
    figures.set(
        "net.servers.delivered",
        Figure::Count(traffic.servers_delivered),
    );
    figures.set("net.duplicates", Figure::Count(traffic.duplicates));
    figures.set("net.in-flight-at-end", Figure::Count(outcome.in_flight));
    figures.set("net.dropped", Figure::Count(traffic.dropped.values().sum()));
    for (reason, count) in &traffic.dropped {
        figures.set(
            format!("net.dropped.{}", reason.word()),
            Figure::Count(*count),
        );
    }
}

fn times(outcome: &FinishedRun, figures: &mut Figures) {
    let milestones = &outcome.milestones;
    for (name, q) in [("p50", 0.5), ("p99", 0.99), ("max", 1.0)] {
        let late = Figure::Duration(outcome.traffic.lateness(q));
        figures.set(format!("harness.lateness.{name}"), late);
    }
    if let Some(zero) = milestones.zero {
        figures.set("time.start-up", Figure::Duration(zero.nanos()));
    }
    if let (Some(healed), Some(recovered)) = (milestones.healed, milestones.recovered) {
        let span = recovered.nanos() - healed.nanos();
        figures.set("time.recovery", Figure::Duration(span));
    }
    figures.count("recovery.rounds", outcome.rounds as usize);
    figures.set("nodes.restarts", Figure::Count(outcome.restarts));
    let fatal = outcome
        .conduct
        .charges()
        .filter(|charge| charge.kind.is_fatal());
    let crashed: FxHashSet<usize> = fatal.map(|charge| charge.node).collect();
    figures.count("nodes.crashed", crashed.len());
}

fn warnings(outcome: &FinishedRun, demands: &Demands) -> Vec<String> {
    let mut warnings = Vec::new();
    fault_warnings(outcome, &mut warnings);
    warnings.extend(absences(&outcome.absences));
    let late = outcome.traffic.lateness(0.99);
    if let Some(latency) = demands
        .live_latency
        .filter(|&latency| latency > 0 && late > latency / 10)
    {
        warnings.push(format!(
            "the harness was late: 1% of the messages came {} or more after their time, which blurs the simulated latency of {}; use fewer nodes, a lower rate or an idle machine",
            short_duration(Duration::from_nanos(late)),
            short_duration(Duration::from_nanos(latency))
        ));
    }
    if outcome.omitted > 0 {
        warnings.push(format!(
            "the journal grew past its bound (--journal-limit): {} bodies, messages and read results were left out of messages.jsonl and history.jsonl",
            outcome.omitted
        ));
    }
    let pending = outcome.history.operations.iter();
    let pending = pending
        .filter(|operation| operation.outcome == Completion::Pending)
        .count();
    if pending > 0 && outcome.ended == Ended::Complete {
        warnings.push(format!("{pending} operations never completed"));
    }
    warnings
}

/// The harness did not run for a while, which it does not hold against the nodes.
fn absences(absences: &[Absence]) -> Option<String> {
    const SHOWN: usize = 3;
    let told = |absence: &Absence| {
        let lasted = short_duration(absence.lasted);
        format!("for {lasted} at {} of the run", absence.at)
    };
    let mut told: Vec<String> = absences.iter().take(SHOWN).map(told).collect();
    if absences.len() > SHOWN {
        told.push(format!("{} times more", absences.len() - SHOWN));
    }
    (!told.is_empty()).then(|| {
        format!(
            "the harness was away {}: it was stopped, or the machine stood still or had too much to do; its clock stood still too, so that no time-out ran, though nodes may have gone on",
            told.join(", ")
        )
    })
}

/// Faults that tested nothing; the table of faults says of each what it touched.
fn fault_warnings(outcome: &FinishedRun, warnings: &mut Vec<String>) {
    let began = || outcome.faults.iter().filter(|fault| fault.began.is_some());
    let on_links: Vec<_> = began().filter(|fault| fault.on_links).collect();
    if !on_links.is_empty() && on_links.iter().all(|fault| fault.touched == 0) {
        let is_node = |end| outcome.directory.role(end) == Role::Node;
        let between_nodes = |(src, dest, _)| src != dest && is_node(src) && is_node(dest);
        let why = if outcome.traffic.links().any(between_nodes) {
            "try a higher --rate or longer faults"
        } else {
            "the nodes sent each other nothing, and services are cut off only by a schedule that names them"
        };
        warnings.push(format!(
            "this run's link faults hit no message, so they tested nothing: {why}"
        ));
    }
    let never = outcome
        .faults
        .iter()
        .filter(|fault| fault.began.is_none())
        .count();
    if never > 0 {
        warnings.push(format!(
            "{never} planned faults never began: the run ended before"
        ));
    }
}

/// Warns about each kind of random fault that never healed before the last operation, which
/// happens if the rate is very low or all clients are waiting for replies.
fn untested_recoveries(outcome: &FinishedRun) -> impl Iterator<Item = String> {
    let mut operations = outcome.history.operations.iter();
    let last = operations.rfind(|operation| operation.phase == Phase::Main);
    let mut tested: BTreeMap<&str, bool> = BTreeMap::new();
    for fault in &outcome.faults {
        if let Some(kind) = random_kind(&fault.name) {
            let healed = fault
                .ended
                .zip(last)
                .is_some_and(|(end, last)| end.nanos() <= last.invoked);
            *tested.entry(kind.name()).or_default() |= healed;
        }
    }
    tested.retain(|_, tested| !*tested);
    tested.into_keys().map(|kind| format!("no random {kind} healed before the last operation, so recovery under load was not tested; raise --time-limit or --rate"))
}

/// What every link between nodes and services carried.
#[must_use]
pub fn links(outcome: &FinishedRun) -> Vec<LinkReport> {
    let name = |end| outcome.directory.name(end).to_string();
    outcome
        .traffic
        .links()
        .map(|(src, dest, tally)| LinkReport {
            src: name(src),
            dest: name(dest),
            messages: tally.messages,
            bytes: tally.bytes,
        })
        .collect()
}
