//! Tables of the paths of elements.

use std::collections::BTreeMap;
use std::io::{self, Write};

use swelkie_checkers::{History, Nanos, Outcome, Value};
use swelkie_store::propagation::{Follow, Propagation};

use super::tables::millis;
use super::{CsvCell, CsvTable};
use crate::export::ExportSource;

/// The paths of all elements; none if no messages were recorded. With what the reader
/// should know.
fn followed(source: &ExportSource) -> io::Result<(Option<Propagation>, Vec<String>)> {
    if !source.has_messages() {
        return Ok((None, Vec::new()));
    }
    let of = source
        .archive
        .propagation(&source.operations, Follow::All, u64::MAX)?;
    let mut notes = of.warnings().to_vec();
    let basis = of.basis();
    if !basis.exact && !of.is_left_out() {
        notes.push(match basis.carriers.as_slice() {
            [] => "no field of these messages was found to carry elements".to_owned(),
            fields => format!("that {} carry elements is a guess", fields.join(", ")),
        });
    }
    Ok((Some(of).filter(|of| !of.is_left_out()), notes))
}

pub(super) fn propagation<W: Write>(
    source: &ExportSource,
    table: &mut CsvTable<W>,
) -> io::Result<Vec<String>> {
    table.names([
        "element", "node", "life", "time_ns", "hops", "src", "message",
    ])?;
    let (propagation, notes) = followed(source)?;
    for path in propagation.iter().flat_map(Propagation::paths) {
        for arrival in &path.arrivals {
            if !source.window.contains(&arrival.at_ns) {
                continue;
            }
            table.row([
                path.element.as_str().into(),
                arrival.to.as_str().into(),
                (arrival.life.max(1) as u64).into(),
                arrival.at_ns.into(),
                (arrival.hops as u64).into(),
                arrival.from.as_str().into(),
                arrival.message.into(),
            ])?;
        }
    }
    Ok(notes)
}

/// How an element was added, all attempts taken together.
struct Added {
    node: usize,
    invoked: Nanos,
    acknowledged: Option<Nanos>,
    outcome: &'static str,
}

pub(super) fn elements<W: Write>(
    source: &ExportSource,
    table: &mut CsvTable<W>,
) -> io::Result<Vec<String>> {
    table.names([
        "element",
        "node",
        "invoked_ns",
        "acknowledged_ns",
        "outcome",
        "nodes",
        "reached",
        "last_node",
        "last_ns",
        "to_all_ms",
    ])?;
    let (propagation, notes) = followed(source)?;
    let history = source.archive.history(&source.operations);
    let nodes = history.nodes.len() as u64;
    for (element, added) in added(&history) {
        if !source.window.contains(&added.invoked) {
            continue;
        }
        let text = history.elements.text(element);
        let first = |node| propagation.as_ref()?.first(element, node).zip(Some(node));
        let first = (0..history.nodes.len()).filter_map(first);
        let last = first.clone().max_by_key(|(at, _)| *at);
        let reached = first.count() as u64;
        let all = last.filter(|_| reached == nodes);
        let reached: CsvCell = match propagation {
            Some(_) => reached.into(),
            None => CsvCell::Empty,
        };
        table.row([
            text.into(),
            (&*history.nodes[added.node].name).into(),
            added.invoked.into(),
            added.acknowledged.into(),
            added.outcome.into(),
            nodes.into(),
            reached,
            last.map(|(_, node)| &*history.nodes[node].name).into(),
            last.map(|(at, _)| at).into(),
            all.map(|(at, _)| millis(at.saturating_sub(added.invoked)))
                .into(),
        ])?;
    }
    Ok(notes)
}

fn added(history: &History) -> BTreeMap<u32, Added> {
    // The better of two outcomes is what is known of the element.
    const WORDS: [&str; 4] = ["fail", "pending", "info", "ok"];
    let mut all: BTreeMap<u32, Added> = BTreeMap::new();
    for one in &history.operations {
        let Value::Element(element) = one.input else {
            continue;
        };
        let word = match one.outcome {
            Outcome::Pending => "pending",
            Outcome::Ok => "ok",
            Outcome::Fail => "fail",
            Outcome::Info => "info",
        };
        let added = all.entry(element).or_insert(Added {
            node: one.node,
            invoked: one.invoked,
            acknowledged: None,
            outcome: word,
        });
        let rank = |word: &str| WORDS.iter().position(|known| *known == word);
        if rank(word) > rank(added.outcome) {
            added.outcome = word;
        }
        if word == "ok" {
            added.acknowledged = added.acknowledged.into_iter().chain(one.completed).min();
        }
    }
    all
}
