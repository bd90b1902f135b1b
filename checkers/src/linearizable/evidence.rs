//! Explains why the history of a key is not linearizable, and draws the counterexample.

use std::fmt::Write as _;

use swelkie_protocol::text::{counted, either, short};
use swelkie_protocol::units::moment;

use super::Position;
use super::accesses::{Accesses, KeyAccess, NO_KEY};
use super::chains::{INITIAL, Promise};
use super::excerpt::Excerpt;
use super::keys::{Refusals, Violation};
use super::models::{Access, Value};
use crate::elements::Element;
use crate::history::{History, Operation};
use crate::verdict::Anomaly;

/// No order of the operations explains their answers.
pub(super) const KIND: &str = "not-linearizable";
/// Only what was refused has no explanation.
const REFUSAL: &str = "wrongly-refused";

/// Values and operations that are named.
const NAMED: usize = 4;
/// Operations that are drawn, and how wide one event is.
const DRAWN: usize = 16;
const STEP: usize = 3;

/// Returns the anomaly for a violation. Its operations are a counterexample on their own, and the
/// first one is the operation that the text blames.
pub(super) fn violation(history: &History, accesses: &Accesses, violation: &Violation) -> Anomaly {
    let story = Counterexample {
        history,
        accesses,
        entries: of_key(accesses, violation.key),
    };
    let relevant = |entry: &&KeyAccess| {
        let ignored = entry.refused && violation.refusals == Refusals::Irrelevant;
        entry.call.begin < violation.at && !ignored
    };
    let entries: Vec<&KeyAccess> = story.entries.iter().filter(relevant).collect();
    let calls: Vec<_> = entries.iter().map(|entry| entry.call.clone()).collect();
    let excerpt = Excerpt::new(&calls, violation.at);
    let shown: Vec<&KeyAccess> = excerpt.calls.iter().map(|&index| entries[index]).collect();
    let failing = entries[excerpt.blamed];
    let mut text = story.said(failing);
    if excerpt.possible.is_empty() {
        text.push_str(", but no valid order allows that");
    } else {
        let named = excerpt.possible.iter().take(NAMED);
        let named: Vec<String> = named.map(|&value| story.value(value)).collect();
        let named = either(named.iter().map(String::as_str), "");
        let _ = write!(text, ", but the value could only be {named} by then");
        if excerpt.possible.len() > NAMED {
            let _ = write!(text, ", or one of {} more", excerpt.possible.len() - NAMED);
        }
    }
    text.push_str(", given the operations below and ");
    if excerpt.any_initial_value {
        text.push_str("any initial value");
    } else {
        let _ = write!(text, "the initial value {}", story.value(INITIAL));
    }
    if let Some(expected) = failing.call.operation.expected()
        && expected != INITIAL
        && !story.has_writer(expected, failing)
    {
        let _ = write!(text, "; nobody had written {}", story.value(expected));
    }
    let by_refusal = violation.refusals == Refusals::Essential;
    if by_refusal {
        text.push_str(". Maelstrom would accept this history: it does not judge refusals");
    } else if let Some(kept) = story.kept() {
        text.push_str(". ");
        text.push_str(&kept);
    }
    let hidden = shown.len().saturating_sub(DRAWN);
    if hidden > 0 {
        let hidden = counted(hidden as u64, "earlier operation", "earlier operations");
        let _ = write!(text, "\n  ({hidden} not drawn; the JSON results list all)");
    }
    text.push_str(&story.drawn(&shown[hidden..]));
    let blamed = failing.operation as usize;
    let others = shown.iter().map(|entry| entry.operation as usize);
    let operation = story.operation(failing);
    Anomaly::new(if by_refusal { REFUSAL } else { KIND }, text)
        .of(accesses.keys.text(violation.key))
        .on(history, operation.node)
        .when(operation.completed.unwrap_or(operation.invoked))
        .shown_by(std::iter::once(blamed).chain(others.filter(|&index| index != blamed)))
}

/// A key whose search was given up.
pub(super) fn undecided(
    history: &History,
    accesses: &Accesses,
    key: Element,
    before: Position,
) -> Anomaly {
    let entries = of_key(accesses, key);
    let settled = (entries.iter()).filter(|entry| entry.call.end.is_some_and(|end| end < before));
    let settled = settled.count() as u64;
    let last = entries.iter().find(|entry| entry.call.end == Some(before));
    let at = last.and_then(|entry| history.operations[entry.operation as usize].completed);
    let name = accesses.keys.text(key);
    let text = format!(
        "key {}: too many operations happened at once to try all their orders; {} of {} {} an order",
        short(name),
        settled,
        counted(entries.len() as u64, "operation", "operations"),
        if settled == 1 { "has" } else { "have" },
    );
    let anomaly = Anomaly::new("undecided", text).of(name);
    match at {
        Some(at) => anomaly.when(at),
        None => anomaly,
    }
}

fn of_key(accesses: &Accesses, key: Element) -> &[KeyAccess] {
    let entries = &accesses.entries;
    let begin = entries.partition_point(|entry| entry.key < key);
    let end = entries.partition_point(|entry| entry.key <= key);
    &entries[begin..end]
}

struct Counterexample<'a> {
    history: &'a History,
    accesses: &'a Accesses,
    /// Of the key, in the order of invocation.
    entries: &'a [KeyAccess],
}

impl<'a> Counterexample<'a> {
    fn operation(&self, entry: &KeyAccess) -> &'a Operation {
        &self.history.operations[entry.operation as usize]
    }

    fn value(&self, value: Value) -> String {
        short(self.accesses.values.text(value))
    }

    /// Which weaker promises were kept, if that can be said: clients may only have been late.
    fn kept(&self) -> Option<String> {
        let answered = || self.entries.iter().filter(|entry| !entry.refused);
        let calls: Vec<_> = answered().map(|entry| entry.call.clone()).collect();
        let processes: Vec<u64> = answered()
            .map(|entry| self.operation(entry).process)
            .collect();
        let values = self.accesses.values.len();
        let holds = |promise: Promise| promise.holds(&calls, &processes, values);
        if holds(Promise::Sequential)? {
            let late = "Whoever looks at each client alone finds an order: answers were late, not wrong (sequential consistency holds)";
            return Some(late.to_owned());
        }
        let mut story = "Sequential consistency does not hold either".to_owned();
        if !holds(Promise::MonotonicReads)? {
            story.push_str(": a client read an older value after a newer one (no monotonic reads)");
        }
        if !holds(Promise::ReadYourWrites)? {
            story.push_str(": a client did not read what it had written (no read-your-writes)");
        }
        Some(story)
    }

    /// What an operation did, in a few words.
    fn deed(&self, entry: &KeyAccess) -> String {
        match entry.call.operation {
            Access::Read(value) => format!("read {}", self.value(value)),
            Access::Write(value) => format!("write {}", self.value(value)),
            Access::Cas(from, to) => format!("cas {} to {}", self.value(from), self.value(to)),
            Access::Not(from) => format!("cas {} refused", self.value(from)),
        }
    }

    fn said(&self, entry: &KeyAccess) -> String {
        let operation = self.operation(entry);
        let node = &self.history.nodes[operation.node].name;
        let key = match self.accesses.keys.text(entry.key) {
            NO_KEY => "the register".to_owned(),
            key => format!("key {}", short(key)),
        };
        let asked = match entry.call.operation {
            Access::Read(_) if entry.refused => format!("said that {key} does not exist"),
            Access::Read(value) => {
                format!("answered a read of {key} with {}", self.value(value))
            }
            Access::Write(value) => format!("wrote {} to {key}", self.value(value)),
            Access::Cas(from, to) => {
                let (from, to) = (self.value(from), self.value(to));
                format!("set {key} from {from} to {to}")
            }
            Access::Not(from) => {
                format!(
                    "refused a cas of {key} because it was not {}",
                    self.value(from)
                )
            }
        };
        format!(
            "{node} {asked} (asked at {}, answered at {})",
            moment(operation.invoked),
            moment(operation.completed.unwrap_or(operation.invoked)),
        )
    }

    /// Returns whether another operation that writes `value` was invoked before `reader` completed.
    fn has_writer(&self, value: Value, reader: &KeyAccess) -> bool {
        self.entries.iter().any(|entry| {
            entry.call.operation.written() == Some(value)
                && Some(entry.call.begin) < reader.call.end
                && entry.operation != reader.operation
        })
    }

    /// Operations as tracks of their clients: a column for each beginning and each end, in order.
    fn drawn(&self, shown: &[&KeyAccess]) -> String {
        let ends = shown.iter().filter_map(|entry| entry.call.end);
        let mut places: Vec<Position> = shown
            .iter()
            .map(|entry| entry.call.begin)
            .chain(ends)
            .collect();
        places.sort_unstable();
        places.dedup();
        let column = |place| places.partition_point(|&one| one < place) * STEP;
        let labels = shown
            .iter()
            .map(|entry| format!("c{} {}", self.operation(entry).client, self.deed(entry)));
        let labels: Vec<String> = labels.collect();
        let width = labels
            .iter()
            .map(|label| label.chars().count())
            .max()
            .unwrap_or(0);
        let mut text = String::new();
        for (entry, label) in shown.iter().zip(&labels) {
            let begin = column(entry.call.begin);
            let track = match entry.call.end {
                Some(end) => format!("|{}|", "-".repeat(column(end) - begin - 1)),
                None => format!("|{}", "·".repeat(places.len() * STEP - begin - 1)),
            };
            let _ = write!(text, "\n  {label:width$}  {:begin$}{track}", "");
        }
        text
    }
}
