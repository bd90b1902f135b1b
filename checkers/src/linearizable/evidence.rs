//! The story of a key whose operations have no order: what cannot be placed, what the value could
//! be by then, and who wrote it.

use std::fmt::Write as _;

use swelkie_text::units::moment;
use swelkie_text::{Arrange as _, counted, either, short};

use super::Position;
use super::accesses::{Accesses, KeyAccess, NO_KEY};
use super::chains::{INITIAL, Promise};
use super::keys::Broken;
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
const DRAWN: usize = 8;
const STEP: usize = 3;

pub(super) fn broken(history: &History, accesses: &Accesses, broken: &Broken) -> Anomaly {
    let name = accesses.keys.text(broken.key);
    let story = Counterexample {
        history,
        accesses,
        entries: of_key(accesses, broken.key),
    };
    let kind = if broken.by_refusal { REFUSAL } else { KIND };
    let Some(found) = &broken.contradiction else {
        let text = format!(
            "the answers about key {} contradict each other, but to say which would take too long",
            short(name)
        );
        return Anomaly::new(kind, text).of(name);
    };
    let failing = story.entry(found.call);
    let operation = &history.operations[found.call];
    let mut text = story.said(failing);
    let values: Vec<String> = found
        .states
        .iter()
        .map(|&value| story.value(value))
        .collect();
    let values: Vec<&str> = values.iter().map(String::as_str).take(NAMED).collect();
    let _ = write!(
        text,
        ", but the value could only be {} by then",
        either(values, "")
    );
    if found.states.len() > NAMED {
        let _ = write!(text, ", or one of {} more", found.states.len() - NAMED);
    }
    if let Some(wanted) = wanted(failing.call.operation)
        && wanted != INITIAL
        && story.writer(wanted, failing).is_none()
    {
        let _ = write!(text, "; nobody had written {}", story.value(wanted));
    }
    if broken.by_refusal {
        text.push_str(". Maelstrom would accept this history: it does not judge refusals");
    } else if let Some(kept) = story.kept() {
        text.push_str(". ");
        text.push_str(&kept);
    }
    let shown = story.shown(failing, &found.states);
    text.push_str(&story.drawn(&shown));
    let others = shown.iter().map(|entry| entry.operation as usize);
    Anomaly::new(kind, text)
        .of(name)
        .on(history, operation.node)
        .when(operation.completed.unwrap_or(operation.invoked))
        .shown_by(std::iter::once(found.call).chain(others.filter(|&one| one != found.call)))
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

/// The value that an operation says was there.
fn wanted(access: Access) -> Option<Value> {
    match access {
        Access::Read(value) | Access::Cas(value, _) => Some(value),
        Access::Write(_) | Access::Not(_) => None,
    }
}

/// The value that an operation leaves behind.
fn written(access: Access) -> Option<Value> {
    match access {
        Access::Write(value) | Access::Cas(_, value) => Some(value),
        Access::Read(_) | Access::Not(_) => None,
    }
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

    fn entry(&self, operation: usize) -> &'a KeyAccess {
        let place = (self.entries).partition_point(|entry| (entry.operation as usize) < operation);
        &self.entries[place]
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

    /// Who may have written a value last, before an operation ended.
    fn writer(&self, value: Value, before: &KeyAccess) -> Option<&'a KeyAccess> {
        let begun =
            (self.entries).partition_point(|entry| Some(entry.call.begin) < before.call.end);
        let writes = |entry: &&KeyAccess| written(entry.call.operation) == Some(value);
        let mut writers = self.entries[..begun].iter().rev().filter(writes);
        writers.find(|entry| entry.operation != before.operation)
    }

    /// What shows that an operation fits nowhere: who wrote what it saw and what there was, who
    /// saw that last.
    fn shown(&self, failing: &'a KeyAccess, states: &[Value]) -> Vec<&'a KeyAccess> {
        let mut shown = vec![failing];
        let mut add = |entry: &'a KeyAccess| {
            let new = shown.iter().all(|one| one.operation != entry.operation);
            if new && shown.len() < DRAWN {
                shown.push(entry);
            }
        };
        let wanted = wanted(failing.call.operation);
        let values = wanted.iter().chain(states.iter().take(NAMED));
        values
            .filter_map(|&value| self.writer(value, failing))
            .for_each(&mut add);
        let begun = (self.entries).partition_point(|entry| entry.call.begin < failing.call.begin);
        let informs = |entry: &&KeyAccess| {
            let ended = entry.call.end.is_some_and(|end| end < failing.call.begin);
            ended && !matches!(entry.call.operation, Access::Not(_))
        };
        self.entries[..begun]
            .iter()
            .rev()
            .filter(informs)
            .take(3)
            .for_each(&mut add);
        shown.arrange_by_key(|entry| entry.operation);
        shown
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
