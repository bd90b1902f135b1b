//! Why elements are missing in the end: what became of the messages that carried them.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{History, Missing, Nanos, Outcome, Phase, Value};
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{counted, list, short};
use swelkie_protocol::units::moment;

use super::{ProvedCause, Records};
use crate::propagation::{Path, Presence, is_concerned, tell};

/// What the records say of an element that is missing on some nodes. Where they say more than
/// one thing of one element the first counts: what comes later may follow from it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LossCause {
    /// A node had it, ended, and came back without it.
    Forgotten,
    /// A node got it and does not show it.
    Ignored,
    /// What carried it was dropped, and nobody sent it again.
    Dropped,
    /// Nobody ever sent it there.
    Untold,
    /// It was under way when the last reads were made.
    Late,
}

impl LossCause {
    fn reason(self) -> &'static str {
        match self {
            LossCause::Forgotten => "forgotten",
            LossCause::Ignored => "not-kept",
            LossCause::Dropped => "not-sent-again",
            LossCause::Untold => "never-sent",
            LossCause::Late => "too-late",
        }
    }
}

/// One missing element, and where it went.
struct MissingElement<'a> {
    missing: &'a Missing,
    path: Path,
}

/// Nodes and faults named in a sentence.
const NAMES: usize = 5;

pub(super) fn find(
    missing: &[&Missing],
    propagation: &crate::propagation::Propagation,
    records: &Records,
) -> Vec<ProvedCause> {
    let last = last_reads(records.history);
    let mut by_fate: BTreeMap<(LossCause, &str), Vec<MissingElement>> = BTreeMap::new();
    for &missing in missing {
        let Some(path) = propagation.path(missing.element) else {
            continue;
        };
        let fates = missing
            .nodes
            .iter()
            .map(|&node| fate(&path, node, last[node]));
        if let Some(fate) = fates.min() {
            let cases = by_fate.entry((fate, missing.kind)).or_default();
            cases.push(MissingElement { missing, path });
        }
    }
    let found = by_fate.into_iter().map(|((fate, _), cases)| {
        let faults = faults_behind(&cases, records.faults);
        let mut text = match fate {
            LossCause::Forgotten => forgotten(&cases, records),
            LossCause::Ignored => ignored(&cases, &last),
            LossCause::Dropped => dropped(&cases, &faults),
            LossCause::Untold => untold(&cases),
            LossCause::Late => format!("{} when the run ended", lacking(&cases, "had not yet got")),
        };
        if !cases[0].path.exact {
            text += " (which messages carried them is a guess)";
        }
        ProvedCause {
            reason: fate.reason(),
            text,
            faults: faults.iter().map(|fault| fault.name.clone()).collect(),
            cases: cases
                .iter()
                .map(|case| (case.missing.kind, case.missing.element))
                .collect(),
        }
    });
    found.collect()
}

/// When each node was asked last what it has.
fn last_reads(history: &History) -> Vec<Nanos> {
    let mut last = vec![Nanos::MAX; history.nodes.len()];
    for operation in &history.operations {
        if operation.phase == Phase::Final {
            last[operation.node] = operation.invoked;
        }
    }
    last
}

fn fate(path: &Path, node: usize, last_read: Nanos) -> LossCause {
    let place = &path.places[node];
    let Some(latest) = place.latest else {
        let stopped = |place: &Presence| place.latest.is_none() && !place.dropped.is_empty();
        return if path
            .places
            .iter()
            .any(|place| place.latest.is_none() && place.in_flight > 0)
        {
            LossCause::Late
        } else if path.places.iter().any(stopped) {
            LossCause::Dropped
        } else {
            LossCause::Untold
        };
    };
    if !place.restarts_ns.is_empty() {
        LossCause::Forgotten
    } else if path.arrivals[latest].at_ns >= last_read {
        LossCause::Late
    } else {
        LossCause::Ignored
    }
}

fn faults_behind<'a>(cases: &[MissingElement], faults: &'a [FaultRecord]) -> Vec<&'a FaultRecord> {
    let behind = |fault: &&FaultRecord| {
        cases.iter().any(|case| {
            let mut lacking = case
                .missing
                .nodes
                .iter()
                .map(|&node| &case.path.places[node]);
            lacking.any(|place| !place.has_it() && is_concerned(fault, &case.path, place))
        })
    };
    faults.iter().filter(behind).collect()
}

/// `8 messages never got to n4`, `7 messages never got to n1 and n2, 5 to n0`
fn lacking(cases: &[MissingElement], verb: &str) -> String {
    let mut by_node: BTreeMap<usize, usize> = BTreeMap::new();
    for &node in cases.iter().flat_map(|case| &case.missing.nodes) {
        *by_node.entry(node).or_default() += 1;
    }
    let mut by_count: BTreeMap<usize, Vec<&str>> = BTreeMap::new();
    for (node, count) in by_node {
        let name = cases[0].path.places[node].name.as_str();
        by_count.entry(count).or_default().push(name);
    }
    let noun = cases[0].missing.noun;
    let parts = by_count.into_iter().rev().enumerate();
    let parts = parts.map(|(index, (count, names))| {
        let names = list(&names, NAMES);
        match index {
            0 if cases.len() == 1 => format!("{} {verb} to {names}", elements(cases)),
            0 => format!("{} {verb} to {names}", plural(count, noun)),
            _ => format!("{count} to {names}"),
        }
    });
    parts.collect::<Vec<_>>().join(", ")
}

/// `message 17`, `29 messages`
fn elements(cases: &[MissingElement]) -> String {
    let noun = cases[0].missing.noun;
    match cases {
        [one] => format!("{noun} {}", short(&one.path.element)),
        many => plural(many.len(), noun),
    }
}

fn plural(count: usize, noun: &str) -> String {
    counted(count as u64, noun, &format!("{noun}s"))
}

fn them(cases: &[MissingElement]) -> &'static str {
    if cases.len() == 1 { "it" } else { "them" }
}

fn dropped(cases: &[MissingElement], faults: &[&FaultRecord]) -> String {
    let them = them(cases);
    let by = match faults {
        [] => "the network".to_owned(),
        [_] => tell(faults),
        many => {
            let names: Vec<String> = many.iter().map(|fault| short(&fault.name)).collect();
            list(&names, NAMES)
        }
    };
    format!(
        "{}. What carried {them} was dropped by {by}, and nobody sent {them} again",
        lacking(cases, "never got")
    )
}

fn untold(cases: &[MissingElement]) -> String {
    let them = them(cases);
    format!(
        "{}. No message that carried {them} was sent there",
        lacking(cases, "never got")
    )
}

fn ignored(cases: &[MissingElement], last: &[Nanos]) -> String {
    let names: BTreeSet<usize> = (cases.iter())
        .flat_map(|case| {
            let nodes = case.missing.nodes.iter().copied();
            nodes.filter(|&node| fate(&case.path, node, last[node]) == LossCause::Ignored)
        })
        .collect();
    let (case, place) = (&cases[0], |node: usize| {
        cases[0].path.places[node].name.as_str()
    });
    let names: Vec<&str> = names.into_iter().map(place).collect();
    let node = case.missing.nodes.iter().copied();
    let mut node = node.filter(|&node| fate(&case.path, node, last[node]) == LossCause::Ignored);
    let example = node.next().and_then(|node| {
        let arrival = &case.path.arrivals[case.path.places[node].latest?];
        let (from, to) = (arrival.from.as_str(), arrival.to.as_str());
        let (element, at) = (short(&case.path.element), moment(arrival.at_ns));
        Some(format!(": {from} brought {element} to {to} at {at}"))
    });
    format!(
        "{} got {} and does not show {}{}",
        list(&names, NAMES),
        elements(cases),
        them(cases),
        example.unwrap_or_default(),
    )
}

/// `n1 acknowledged message 0 at 1.194 s, was ended by kill-1 at 2.422 s, and came back at …`
fn forgotten(cases: &[MissingElement], records: &Records) -> String {
    let mut told = cases.iter().filter_map(|case| memory_loss(case, records));
    let text = told.next().unwrap_or_default();
    match cases.len() {
        1 => text,
        more => format!("{text}. {} more went the same way", more - 1),
    }
}

fn memory_loss(case: &MissingElement, records: &Records) -> Option<String> {
    let places = (case.missing.nodes.iter()).map(|&node| (node, &case.path.places[node]));
    let forgot = places.filter_map(|(node, place)| {
        let arrival = &case.path.arrivals[place.latest?];
        Some((node, place.restarts_ns.first()?, arrival))
    });
    // The one that a client gave it to has promised something.
    let (node, restart, had) = forgot.min_by_key(|(_, _, had)| had.hops)?;
    let name = had.to.as_str();
    let acknowledged = records.history.operations.iter().find(|operation| {
        let added = operation.input == Value::Element(case.missing.element);
        added && operation.node == node && operation.outcome == Outcome::Ok
    });
    let (how, since) = match acknowledged.and_then(|operation| operation.completed) {
        Some(at) => ("acknowledged", at),
        None => ("got", had.at_ns),
    };
    let ended = records.faults.iter().find_map(|fault| {
        let began = fault.began.filter(|_| fault.scope.ends(name))?;
        let between = (had.at_ns..=*restart).contains(&began.nanos());
        between.then(|| format!("was ended by {} at {began}, ", short(&fault.name)))
    });
    Some(format!(
        "{name} {how} {} {} at {}, {}and came back at {} without it",
        case.missing.noun,
        short(&case.path.element),
        moment(since),
        ended.unwrap_or_default(),
        moment(*restart),
    ))
}
