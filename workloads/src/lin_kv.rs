//! The `lin-kv` workload: a linearizable key-value store with compare-and-set.
//!
//! `read {key}` → `read_ok {value}`; `write {key, value}` → `write_ok`; `cas {key, from, to}` →
//! `cas_ok`, or error 20 if the key does not exist, or error 22 if the value is not `from`.
//!
//! Each key has two clients per node, one reader and one writer. With three nodes:
//!
//! ```text
//!   key 0   readers c0 c1 c2   writers c3 c4 c5
//!   key 1   readers c6 c7 c8   writers c9 c10 c11
//! ```
//!
//! On average, writers issue two cas for each write, with values in `0..5`. A key is retired after
//! 20 processes have used it, because each process that timed out leaves an indeterminate
//! operation, which makes the history more expensive to check. With `--unique-values`, checking
//! stays cheap, so keys are never retired, and a cas expects the last observed value. With
//! `--no-cas`, writers issue only writes.
//!
//! The [progress phase](crate::progress) reads every key. It then sends a write, a cas and
//! another read to one of them.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use rand::RngExt;
use rustc_hash::FxHashSet;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::linearizable::keys;
use swelkie_checkers::{
    CauseKind, History, Operation, Outcome, Phase, Value, ValueTable, Verdict, stats,
};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, all_counted};
use crate::imported::ImportedHistory;
use crate::json::tuple;
use crate::options::Options;
use crate::progress::{self, Probe, ProbeKind};
use crate::properties::{Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, natural};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

const READ: &str = "read";
const WRITE: &str = "write";
const CAS: &str = "cas";

const READ_OK: ReplyFormat = ReplyFormat {
    kind: "read_ok",
    field: Some("value"),
    description: "a `read_ok` with `value`",
};
const WRITE_OK: ReplyFormat = ReplyFormat {
    kind: "write_ok",
    field: None,
    description: "a `write_ok`",
};
const CAS_OK: ReplyFormat = ReplyFormat {
    kind: "cas_ok",
    field: None,
    description: "a `cas_ok`",
};

/// The number of processes after which a key is retired. If twice the number of the key's clients
/// is higher, that is the limit instead.
const PROCESSES_PER_KEY: usize = 20;
/// The number of distinct values, unless values are unique.
const VALUE_COUNT: u64 = 5;
/// One in this many operations of a writer is a write, and the others are cas.
const WRITE_ONE_IN: i32 = 3;
/// The number of clients that each key has per node: a reader and a writer.
const CLIENTS_PER_NODE: usize = 2;

/// The clients of one key.
struct Group {
    key: u64,
    /// The processes that have used the key.
    processes: FxHashSet<u64>,
    /// The last observed value. Only tracked if values are unique.
    last_observed: Option<String>,
}

/// A workload of reads, writes and cas.
pub(crate) struct LinKv {
    groups: Vec<Group>,
    /// The first key that has never been used.
    next_key: u64,
    /// The last value that was generated, or `None` unless values are unique.
    last_unique: Option<u64>,
    uses_cas: bool,
    /// The key that the progress phase writes to. It is one that the phase has already read, so
    /// that overwriting it cannot hide a lost write.
    probed_key: Option<u64>,
    /// The last value of `probed_key` that the progress phase has observed.
    probed_value: Option<String>,
}

impl LinKv {
    pub(crate) fn new(options: &Options) -> LinKv {
        LinKv {
            groups: Vec::new(),
            next_key: 0,
            last_unique: options.unique_values.then_some(0),
            uses_cas: !options.no_cas,
            probed_key: None,
            probed_value: None,
        }
    }

    /// Returns the group of a client, after replacing its key if the key is used up.
    fn group(&mut self, cx: &GeneratorContext) -> &mut Group {
        let group_size = (CLIENTS_PER_NODE * cx.frontends.len()).min(cx.slots);
        let group_count = cx.slots / group_size;
        // Leftover clients join the last group.
        let index = (cx.slot / group_size).min(group_count - 1);
        while self.groups.len() <= index {
            self.groups.push(new_group(&mut self.next_key));
        }
        let group = &mut self.groups[index];

        let max_processes = PROCESSES_PER_KEY.max(2 * group_size);
        let is_used_up =
            group.processes.len() >= max_processes && !group.processes.contains(&cx.process);
        let has_unique_values = self.last_unique.is_some();
        if is_used_up && !has_unique_values {
            *group = new_group(&mut self.next_key);
        }

        group.processes.insert(cx.process);
        group
    }

    /// Generates a write or a cas of `key`.
    fn update(
        &mut self,
        key: u64,
        last_observed: Option<String>,
        cx: &mut GeneratorContext,
    ) -> Invocation {
        let prefers_write = cx.rng.random_range(0..WRITE_ONE_IN) == 0;
        // With unique values, a cas needs an observed value to expect. Without one, this is a
        // write.
        let expected = match self.last_unique {
            Some(_) => last_observed,
            None => Some(cx.rng.random_range(0..VALUE_COUNT).to_string()),
        };
        let value = self.next_value(cx);

        match expected {
            Some(expected) if self.uses_cas && !prefers_write => {
                invocation(CAS, key, format_args!("[{expected},{value}]"))
            }
            _ => invocation(WRITE, key, value),
        }
    }

    /// Returns an attempt at a probe. It accesses `spare_key` unless it is a read of a given key.
    fn probe_key(
        &mut self,
        kind: ProbeKind,
        spare_key: u64,
        cx: &mut GeneratorContext,
    ) -> Invocation {
        match kind {
            ProbeKind::ReadKey(key) => read(key),
            ProbeKind::WriteKey(_) | ProbeKind::Write => {
                invocation(WRITE, spare_key, self.next_value(cx))
            }
            ProbeKind::CompareAndSet => {
                let value = self.next_value(cx);
                let expected = self.probed_value.as_deref().unwrap_or("0");
                invocation(CAS, spare_key, format_args!("[{expected},{value}]"))
            }
            ProbeKind::Read | ProbeKind::Auxiliary | ProbeKind::FollowUp => read(spare_key),
        }
    }

    fn next_value(&mut self, cx: &mut GeneratorContext) -> u64 {
        match &mut self.last_unique {
            Some(last_unique) => {
                *last_unique += 1;
                *last_unique
            }
            None => cx.rng.random_range(0..VALUE_COUNT),
        }
    }
}

/// Creates a group with the next unused key.
fn new_group(next_key: &mut u64) -> Group {
    let key = *next_key;
    *next_key += 1;
    Group {
        key,
        processes: FxHashSet::default(),
        last_observed: None,
    }
}

/// Returns `true` if the next operation of a client is a read.
fn is_reader(cx: &mut GeneratorContext) -> bool {
    if cx.slots < CLIENTS_PER_NODE * cx.frontends.len() {
        // There are too few clients to give each a fixed role.
        return cx.rng.random_bool(0.5);
    }
    // The first slot of each node is a reader, the second is a writer, and so on alternately.
    (cx.slot / cx.frontends.len()).is_multiple_of(2)
}

/// Returns an invocation whose input is `[key, argument]`. `argument` must display as JSON.
fn invocation(f: &'static str, key: u64, argument: impl Display) -> Invocation {
    let input = Value::Json(format!("[{key},{argument}]").into());
    Invocation { f, input }
}

fn read(key: u64) -> Invocation {
    invocation(READ, key, "null")
}

/// Splits the input of an invocation, `[key, value]` or `[key, [from, to]]`, into its two parts.
fn split_input(invocation: &Invocation) -> (&str, &str) {
    let Value::Json(text) = &invocation.input else {
        unreachable!("lin-kv inputs are JSON");
    };
    let [key, argument] = tuple(text).expect("the input is a key and an argument");
    (key, argument)
}

/// Returns the largest value in the `input` of an operation, which is zero for a read. Returns
/// `None` if the input is malformed.
fn largest_value(f: &str, input: &str) -> Option<u64> {
    let [key, argument] = tuple(input)?;
    natural(key)?;
    match f {
        READ => (argument == "null").then_some(0),
        WRITE => natural(argument),
        _ => {
            let [from, to] = tuple(argument)?;
            Some(natural(from)?.max(natural(to)?))
        }
    }
}

fn key_of(operation: &Operation) -> Option<u64> {
    let Value::Json(text) = &operation.input else {
        return None;
    };
    let [key, _] = tuple(text)?;
    key.parse().ok()
}

/// Returns the value that an `ok` operation found in its key or left there, as JSON.
fn observed_value(operation: &Operation) -> Option<&str> {
    let pair = match operation.f {
        READ => &operation.output,
        _ => &operation.input,
    };
    let Value::Json(text) = pair else {
        return None;
    };

    let [_key, value] = tuple(text)?;
    match operation.f {
        CAS => tuple(value).map(|[_from, to]| to),
        _ if value == "null" => None,
        _ => Some(value),
    }
}

impl Workload for LinKv {
    fn name(&self) -> &'static str {
        "lin-kv"
    }

    fn properties(&self) -> Properties {
        Properties {
            clients_per_node: CLIENTS_PER_NODE,
            default_timeout: Duration::from_secs(1),
            is_linearizable: true,
            search: SearchHints {
                orders_operations: true,
                max_operations: 3000,
                keys: Keys::PerClientGroup,
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        let group = self.group(cx);
        let key = group.key;
        if is_reader(cx) {
            return Some(read(key));
        }

        let last_observed = group.last_observed.clone();
        Some(self.update(key, last_observed, cx))
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        _cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        let (f, shape) = match f {
            READ => (READ, "[key, null], with a natural number"),
            WRITE => (WRITE, "[key, value], with natural numbers"),
            CAS => (CAS, "[key, [from, to]], with natural numbers"),
            _ => return Err(AdoptError::UnknownFunction(self.schema().operations())),
        };
        let largest =
            largest_value(f, value).ok_or_else(|| AdoptError::invalid_value(value, shape))?;

        if let Some(last_unique) = &mut self.last_unique {
            *last_unique = largest.max(*last_unique);
        }
        let input = Value::Json(value.into());
        Ok(Invocation { f, input })
    }

    fn probes(&self, history: &History) -> Vec<Probe> {
        let keys: BTreeSet<u64> = history.operations.iter().filter_map(key_of).collect();
        let mut probes: Vec<Probe> = keys
            .into_iter()
            .map(|key| Probe::read_key(READ, key))
            .collect();

        probes.push(Probe::write(WRITE, "a write"));
        // Probe a cas only if the history has one. `uses_cas` is not a reliable sign of that,
        // because a schedule file can list a cas despite `--no-cas`, or list none without that
        // option.
        if history.operations.iter().any(|each| each.f == CAS) {
            probes.push(Probe {
                f: CAS,
                kind: ProbeKind::CompareAndSet,
                description: "a cas",
            });
        }
        probes.push(Probe::read(READ, "a read"));
        probes
    }

    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        self.probe_key(kind, self.probed_key.unwrap_or(self.next_key), cx)
    }

    fn probe_other_key(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        self.next_key += 1;
        self.probe_key(kind, self.next_key, cx)
    }

    fn keys(&self, operation: &Operation) -> Vec<u64> {
        key_of(operation).into_iter().collect()
    }

    fn reads_missing_key(&self, operation: &Operation) -> bool {
        operation.f == READ
            && progress::is_success(operation, self)
            && observed_value(operation).is_none()
    }

    fn request(&self, invocation: &Invocation, _values: &ValueTable) -> Option<Body> {
        let (key, value) = split_input(invocation);
        let body = match invocation.f {
            READ => format!(r#"{{"type":"read","key":{key}}}"#),
            WRITE => format!(r#"{{"type":"write","key":{key},"value":{value}}}"#),
            _ => {
                let [from, to] = tuple(value).expect("the argument of a cas is [from, to]");
                format!(r#"{{"type":"cas","key":{key},"from":{from},"to":{to}}}"#)
            }
        };
        Some(Body::from_json(body.into()))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        match reply.invocation.f {
            WRITE => WRITE_OK.acknowledgment(reply.body),
            CAS => CAS_OK.acknowledgment(reply.body),
            _ => {
                let (key, _) = split_input(reply.invocation);
                let value = READ_OK.canonical_field(reply.body)?;
                Ok(ReplyValue::from_json(format!("[{key},{value}]")))
            }
        }
    }

    /// Records the observed value of the key, for the next cas.
    fn completed(&mut self, operation: &Operation) {
        if operation.phase == Phase::Progress {
            if self.probed_key.is_none() && progress::is_success(operation, self) {
                self.probed_key = key_of(operation);
            }
            if operation.outcome == Outcome::Ok && key_of(operation) == self.probed_key {
                self.probed_value = observed_value(operation).map(str::to_owned);
            }
            return;
        }

        if self.last_unique.is_some()
            && operation.outcome == Outcome::Ok
            && let Some(key) = key_of(operation)
            && let Some(value) = observed_value(operation)
            && let Some(group) = self.groups.iter_mut().find(|group| group.key == key)
        {
            group.last_observed = Some(value.to_owned());
        }
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        if f == READ { READ_OK.field } else { None }
    }

    fn is_read_only(&self, invocation: &Invocation) -> bool {
        invocation.f == READ
    }

    fn schema(&self) -> Schema {
        Schema::Registers
    }

    fn role(&self, operation: &Operation) -> Role {
        let error = operation.cause.as_ref().map(|cause| &cause.kind);
        match (operation.f, error) {
            (READ | CAS, Some(CauseKind::KeyDoesNotExist))
            | (CAS, Some(CauseKind::PreconditionFailed)) => Role::NegativeRead,
            (READ, _) => Role::Read,
            (CAS, _) => Role::ReadWrite,
            _ => Role::Write,
        }
    }

    fn check(&self, history: &History) -> Verdict {
        keys::check(history)
    }

    fn check_imported(&self, imported: &mut ImportedHistory) -> Verdict {
        match imported.initial {
            Some(initial) => keys::check_from(imported.history, initial),
            None => keys::check(imported.history),
        }
    }

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        match verdict.metrics.count_of("lin-kv.key-count") {
            0 => None,
            1 => Some("the history is linearizable".to_owned()),
            count => {
                let keys = all_counted(count, "key");
                Some(format!("the history is linearizable for {keys}"))
            }
        }
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[READ, WRITE, CAS]);
        keys::register_metrics(catalog);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use swelkie_checkers::Phase;
    use swelkie_protocol::{Rng, Seed};

    const NODES: usize = 3;

    fn context<'a>(
        process: u64,
        slot: usize,
        rng: &'a mut Rng,
        values: &'a mut ValueTable,
    ) -> GeneratorContext<'a> {
        GeneratorContext {
            process,
            slot,
            node: slot % NODES,
            frontends: &[0, 1, 2],
            slots: 4 * NODES,
            values,
            rng,
        }
    }

    fn lin_kv(unique_values: bool) -> LinKv {
        LinKv::new(&Options {
            unique_values,
            ..Options::default()
        })
    }

    #[test]
    fn key_has_reader_and_writer_per_node() {
        let mut workload = lin_kv(false);
        let mut rng = Seed(1).rng();
        let mut values = ValueTable::default();

        let mut counts: BTreeMap<(usize, String, &str), usize> = BTreeMap::new();
        for round in 0..3_000 {
            let slot = round % (4 * NODES);
            let cx = &mut context(slot as u64, slot, &mut rng, &mut values);
            let invocation = workload.generate(cx).unwrap();
            let key = split_input(&invocation).0.to_owned();
            *counts.entry((slot / NODES, key, invocation.f)).or_default() += 1;
        }
        let count = |row, key: &str, f| counts.get(&(row, key.to_owned(), f)).copied().unwrap_or(0);
        assert_eq!((count(0, "0", READ), count(2, "1", READ)), (750, 750));
        for (row, key) in [(1, "0"), (3, "1")] {
            let writes = count(row, key, WRITE);
            let cas = count(row, key, CAS);
            assert!(
                writes + cas == 750 && (200..300).contains(&writes),
                "{counts:?}"
            );
        }
    }

    #[test]
    fn key_is_retired_after_twenty_processes() {
        let mut rng = Seed(1).rng();
        let mut values = ValueTable::default();
        for (unique, expected) in [(false, ["0", "0", "1", "1"]), (true, ["0"; 4])] {
            let mut workload = lin_kv(unique);
            let mut key = |process| {
                let invocation = workload.generate(&mut context(process, 0, &mut rng, &mut values));
                split_input(&invocation.unwrap()).0.to_owned()
            };
            let keys: Vec<String> = (0..22).map(&mut key).collect();
            assert_eq!([&*keys[0], &*keys[19], &*keys[20], &*key(21)], expected);
        }
    }

    /// Applies an operation to a sequential store, and returns its outcome and result.
    fn apply(store: &mut BTreeMap<String, String>, invocation: &Invocation) -> (Outcome, Value) {
        let (key, value) = split_input(invocation);
        let current = store.get(key).map_or("null", String::as_str);
        let result = Value::Json(format!("[{key},{current}]").into());
        let value = match (invocation.f, value.trim_matches(['[', ']']).split_once(',')) {
            (READ, _) => return (Outcome::Ok, result),
            (_, Some((from, _))) if from != current => return (Outcome::Fail, Value::Nothing),
            (_, Some((_, to))) => to,
            (_, None) => value,
        };
        store.insert(key.to_owned(), value.to_owned());
        (Outcome::Ok, Value::Nothing)
    }

    /// Simulates clients that are always busy, with steps interleaved uniformly at random.
    #[test]
    fn unique_value_cas_often_succeeds() {
        let mut workload = lin_kv(true);
        let mut rng = Seed(1).rng();
        let mut values = ValueTable::default();
        let mut store = BTreeMap::new();
        // For each slot, the open invocation and its result once the store has applied it.
        let mut open: Vec<Option<Invocation>> = vec![None; 4 * NODES];
        let mut results: Vec<Option<(Outcome, Value)>> = vec![None; 4 * NODES];
        let mut tried = 0;
        let mut succeeded = 0;

        for _ in 0..60_000 {
            let slot = rng.random_range(0..open.len());
            let Some(invocation) = &open[slot] else {
                let cx = &mut context(slot as u64, slot, &mut rng, &mut values);
                open[slot] = workload.generate(cx);
                continue;
            };
            let Some((outcome, output)) = results[slot].take() else {
                results[slot] = Some(apply(&mut store, invocation));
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
                prior_completions: 0,
                completed: Some(0),
                outcome,
                output,
                cause: None,
            });
            open[slot] = None;
        }

        assert!(
            5 * succeeded >= tried && tried > 1_000,
            "{succeeded} of {tried}"
        );
    }
}
