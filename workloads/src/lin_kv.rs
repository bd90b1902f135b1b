//! `lin-kv`: a map from keys to values that is read, written, compared and set, as if there were
//! one copy of it.
//!
//! `read {key}` → `read_ok {value}`; `write {key, value}` → `write_ok`; `cas {key, from, to}` →
//! `cas_ok`, or an error: 20 if there is no such key, 22 if the value is not `from`.
//!
//! ```text
//!   n0 n1 n2   c0 c1 c2 read key 0      c6 c7 c8   read key 1     … twice as many clients as nodes
//!              c3 c4 c5 write and cas   c9 c10 c11 write and cas    for each key
//! ```
//!
//! One write comes on two cas. Values are drawn from 0 to 4, and a key gives way to the next one
//! when twenty processes have used it: each that got no answer could act at any later time, which
//! makes a history hard to judge. Values that are all different do not have this problem: then
//! keys stay, and a cas starts from the value that was seen last.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt;
use rustc_hash::FxHashSet;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::linearizable::keys;
use swelkie_checkers::{Elements, History, Operation, Outcome, Value, Verdict, stats};
use swelkie_protocol::Body;

use crate::json::tuple;
use crate::recorded::Schema;
use crate::reply::Form;
use crate::workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};

const READ: &str = "read";
const WRITE: &str = "write";
const CAS: &str = "cas";

const SHOWN: Form = Form {
    kind: "read_ok",
    field: Some("value"),
    phrase: "a `read_ok` with `value`",
};
const WRITTEN: Form = Form {
    kind: "write_ok",
    field: None,
    phrase: "a `write_ok`",
};
const SET: Form = Form {
    kind: "cas_ok",
    field: None,
    phrase: "a `cas_ok`",
};

/// How many processes use a key, unless its clients are more than half as many.
const PROCESSES: usize = 20;
/// Values that are written again and again.
const FEW: u64 = 5;

/// The clients of one key.
struct Group {
    key: u64,
    /// Who has used it.
    processes: FxHashSet<u64>,
    /// The value that was seen last.
    seen: Option<String>,
}

/// A workload of reads, writes and cas.
pub(crate) struct LinKv {
    groups: Vec<Group>,
    keys: u64,
    /// The last value that was written, if all are different.
    last: Option<u64>,
}

impl LinKv {
    pub(crate) fn new(unique_values: bool) -> LinKv {
        LinKv {
            groups: Vec::new(),
            keys: 0,
            last: unique_values.then_some(0),
        }
    }

    /// The group of a client, with a key that it may use.
    fn group(&mut self, turn: &Turn) -> &mut Group {
        let size = (2 * turn.nodes).min(turn.slots);
        // Who is left over joins the last one.
        let index = (turn.slot / size).min(turn.slots / size - 1);
        while self.groups.len() <= index {
            self.groups.push(next(&mut self.keys));
        }
        let group = &mut self.groups[index];
        let most = PROCESSES.max(2 * size);
        let full = group.processes.len() >= most && !group.processes.contains(&turn.process);
        if full && self.last.is_none() {
            *group = next(&mut self.keys);
        }
        group.processes.insert(turn.process);
        group
    }

    fn value(&mut self, turn: &mut Turn) -> u64 {
        match &mut self.last {
            Some(last) => {
                *last += 1;
                *last
            }
            None => turn.rng.random_range(0..FEW),
        }
    }
}

/// A group with the next key.
fn next(keys: &mut u64) -> Group {
    *keys += 1;
    Group {
        key: *keys - 1,
        processes: FxHashSet::default(),
        seen: None,
    }
}

/// What is asked of a key, and how: `[key, value]`, `[key, [from, to]]`.
fn parts(invocation: &Invocation) -> (&str, &str) {
    let Value::Json(text) = &invocation.input else {
        unreachable!("an invocation of this workload");
    };
    tuple(text).expect("a key and a value").into()
}

impl Workload for LinKv {
    fn name(&self) -> &'static str {
        "lin-kv"
    }

    fn clients_per_node(&self) -> usize {
        2
    }

    fn patience(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn generate(&mut self, turn: &mut Turn) -> Option<Invocation> {
        let group = self.group(turn);
        let (key, seen) = (group.key, group.seen.clone());
        let reads = if turn.slots < 2 * turn.nodes {
            turn.rng.random_bool(0.5)
        } else {
            (turn.slot / turn.nodes).is_multiple_of(2)
        };
        let (f, input) = if reads {
            (READ, format!("[{key},null]"))
        } else {
            let writes = turn.rng.random_range(0..3) == 0;
            let from = match self.last {
                Some(_) => seen,
                None => Some(turn.rng.random_range(0..FEW).to_string()),
            };
            let to = self.value(turn);
            match from {
                Some(from) if !writes => (CAS, format!("[{key},[{from},{to}]]")),
                _ => (WRITE, format!("[{key},{to}]")),
            }
        };
        Some(Invocation {
            f,
            input: Value::Json(input.into()),
        })
    }

    fn request(&self, invocation: &Invocation, _elements: &Elements) -> Option<Body> {
        let (key, value) = parts(invocation);
        let body = match invocation.f {
            READ => format!(r#"{{"type":"read","key":{key}}}"#),
            WRITE => format!(r#"{{"type":"write","key":{key},"value":{value}}}"#),
            _ => {
                let [from, to] = tuple(value).expect("two values");
                format!(r#"{{"type":"cas","key":{key},"from":{from},"to":{to}}}"#)
            }
        };
        Some(Body::from_json(Bytes::from(body)))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed> {
        match reply.invocation.f {
            WRITE => return WRITTEN.acknowledgement(reply.body),
            CAS => return SET.acknowledgement(reply.body),
            _ => {}
        }
        let (key, _) = parts(reply.invocation);
        let shown = format!("[{key},{}]", SHOWN.canonical_field(reply.body)?);
        Ok(ReplyValue {
            value: Value::Json(shown.as_str().into()),
            json: Cow::Owned(shown),
        })
    }

    /// Remembers what a key holds now, for the next cas.
    fn completed(&mut self, operation: &Operation) {
        if self.last.is_none() || operation.outcome != Outcome::Ok {
            return;
        }
        let said = match operation.f {
            READ => &operation.output,
            _ => &operation.input,
        };
        let Value::Json(text) = said else { return };
        let Some([key, value]) = tuple(text).filter(|[_, value]| *value != "null") else {
            return;
        };
        let value = match operation.f {
            CAS => tuple(value).map_or(value, |[_, to]| to),
            _ => value,
        };
        let mut groups = self.groups.iter_mut();
        if let Some(group) = groups.find(|group| group.key.to_string() == key) {
            group.seen = Some(value.to_owned());
        }
    }

    fn answer(&self, f: &str) -> Option<&'static str> {
        SHOWN.field.filter(|_| f == READ)
    }

    fn only_reads(&self, invocation: &Invocation) -> bool {
        invocation.f == READ
    }

    fn schema(&self) -> Schema {
        Schema::Registers
    }

    fn role(&self, operation: &Operation) -> Role {
        let error = operation.cause.as_ref().map(|cause| &*cause.kind);
        match (operation.f, error) {
            (READ | CAS, Some("key-does-not-exist")) | (CAS, Some("precondition-failed")) => {
                Role::NegativeRead
            }
            (READ, _) => Role::Read,
            (CAS, _) => Role::ReadWrite,
            _ => Role::Write,
        }
    }

    fn check(&self, history: &History) -> Verdict {
        keys::check(history)
    }

    fn figures(&self, catalogue: &mut Catalogue) {
        stats::names(catalogue, &[READ, WRITE, CAS]);
        keys::names(catalogue);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use swelkie_checkers::Phase;
    use swelkie_protocol::{Rng, Seed};

    const NODES: usize = 3;

    fn turn<'a>(
        process: u64,
        slot: usize,
        rng: &'a mut Rng,
        elements: &'a mut Elements,
    ) -> Turn<'a> {
        Turn {
            process,
            slot,
            node: slot % NODES,
            nodes: NODES,
            slots: 4 * NODES,
            elements,
            rng,
        }
    }

    #[test]
    fn a_key_has_two_clients_of_each_node_one_that_reads_and_one_that_writes() {
        let (mut workload, mut rng, mut elements) =
            (LinKv::new(false), Seed(1).rng(), Elements::default());
        let mut counts: BTreeMap<(usize, String, &str), usize> = BTreeMap::new();
        for round in 0..3_000 {
            let slot = round % (4 * NODES);
            let turn = &mut turn(slot as u64, slot, &mut rng, &mut elements);
            let invocation = workload.generate(turn).unwrap();
            let key = parts(&invocation).0.to_owned();
            *counts.entry((slot / NODES, key, invocation.f)).or_default() += 1;
        }
        let count = |row, key: &str, f| counts.get(&(row, key.to_owned(), f)).copied().unwrap_or(0);
        assert_eq!((count(0, "0", READ), count(2, "1", READ)), (750, 750));
        for (row, key) in [(1, "0"), (3, "1")] {
            let (writes, sets) = (count(row, key, WRITE), count(row, key, CAS));
            assert!(
                writes + sets == 750 && (200..300).contains(&writes),
                "{counts:?}"
            );
        }
    }

    #[test]
    fn a_key_that_twenty_processes_have_used_gives_way_to_the_next_one() {
        let (mut rng, mut elements) = (Seed(1).rng(), Elements::default());
        for (unique, expected) in [(false, ["0", "0", "1", "1"]), (true, ["0"; 4])] {
            let mut workload = LinKv::new(unique);
            let mut key = |process| {
                let invocation = workload.generate(&mut turn(process, 0, &mut rng, &mut elements));
                parts(&invocation.unwrap()).0.to_owned()
            };
            let keys: Vec<String> = (0..22).map(&mut key).collect();
            assert_eq!([&*keys[0], &*keys[19], &*keys[20], &*key(21)], expected);
        }
    }

    /// What a store answers: whether it did it, and what it shows.
    fn serve(store: &mut BTreeMap<String, String>, invocation: &Invocation) -> (Outcome, Value) {
        let (key, value) = parts(invocation);
        let now = store.get(key).map_or("null", String::as_str);
        let shown = Value::Json(format!("[{key},{now}]").into());
        let value = match (invocation.f, value.trim_matches(['[', ']']).split_once(',')) {
            (READ, _) => return (Outcome::Ok, shown),
            (_, Some((from, _))) if from != now => return (Outcome::Fail, Value::Nothing),
            (_, Some((_, to))) => to,
            (_, None) => value,
        };
        store.insert(key.to_owned(), value.to_owned());
        (Outcome::Ok, Value::Nothing)
    }

    /// All clients are busy all the time, and each step takes as long as any other.
    #[test]
    fn of_cas_that_start_from_the_value_seen_last_a_fifth_succeeds_at_least() {
        let (mut workload, mut rng, mut elements) =
            (LinKv::new(true), Seed(1).rng(), Elements::default());
        let mut store = BTreeMap::new();
        // By slot: what it asked, and what the store answered.
        let mut asked: Vec<Option<Invocation>> = vec![None; 4 * NODES];
        let mut answers: Vec<Option<(Outcome, Value)>> = vec![None; 4 * NODES];
        let (mut tried, mut succeeded) = (0, 0);
        for _ in 0..60_000 {
            let slot = rng.random_range(0..asked.len());
            let Some(invocation) = &asked[slot] else {
                let turn = &mut turn(slot as u64, slot, &mut rng, &mut elements);
                asked[slot] = workload.generate(turn);
                continue;
            };
            let Some((outcome, output)) = answers[slot].take() else {
                answers[slot] = Some(serve(&mut store, invocation));
                continue;
            };
            if invocation.f == CAS {
                tried += 1;
                succeeded += usize::from(outcome == Outcome::Ok);
            }
            workload.completed(&Operation {
                process: slot as u64,
                client: 0,
                node: 0,
                incarnation: 0,
                phase: Phase::Main,
                f: invocation.f,
                input: invocation.input.clone(),
                invoked: 0,
                after: 0,
                completed: Some(0),
                outcome,
                output,
                cause: None,
            });
            asked[slot] = None;
        }
        assert!(
            5 * succeeded >= tried && tried > 1_000,
            "{succeeded} of {tried}"
        );
    }
}
