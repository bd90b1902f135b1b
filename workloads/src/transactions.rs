//! The `txn-list-append` and `txn-rw-register` workloads: transactions over a few keys.
//!
//! The request `txn {txn: [["r", 1, null], ["append", 1, 3]]}` has the reply
//! `txn_ok {txn: [["r", 1, [1, 2]], ["append", 1, 3]]}`: the same steps, with the result of each
//! read. For registers, a write is `["w", 1, 3]` and a read returns one value. A key that was never
//! written reads as null. Half of the steps are reads.
//!
//! Most steps use keys that are retired after `--max-writes-per-key` writes. One step in 16 uses a
//! long-lived key, to expose bugs that only affect long lists or old keys. In the final phase,
//! every key is read once, with the keys distributed round-robin over the nodes. If an acknowledged
//! append has not been returned by any node, later rounds read its key through every node. The
//! [progress phase](crate::progress) then retries the keys whose reads failed, and writes and reads
//! a new key.

use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::transactions::{self, DataType, Model};
use swelkie_checkers::{History, Operation, Outcome, Phase, Value, ValueTable, Verdict, stats};
use swelkie_protocol::Body;

use crate::headline::FinalReads;
use crate::json::{items, tuple};
use crate::keys::{KeyConfig, KeyPool, Write};
use crate::options::Options;
use crate::progress::{Probe, ProbeKind};
use crate::properties::{Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, natural};
use crate::steps;
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

/// One in this many active keys is long-lived, rounded down. With fewer keys than this, none is
/// long-lived, because a user who asks for so few keys wants contention on all of them.
const KEYS_PER_LONG_LIVED: usize = 5;
/// One in this many steps uses a long-lived key.
const LONG_LIVED_ONE_IN: u32 = 16;
/// The number of writes after which a long-lived key is retired.
const LONG_LIVED_MAX_WRITES: u64 = 1_000;

/// The number of keys that every node is asked for while the final reads wait for replication.
const WATCHED_KEYS: u64 = 32;

const TXN: &str = "txn";

/// The pool that a key comes from. Each pool numbers its keys from 0.
#[derive(Clone, Copy)]
enum Lifetime {
    Short,
    Long,
}

/// A workload of transactions.
pub(crate) struct Transactions {
    data: DataType,
    reply_format: ReplyFormat,
    models: Vec<Model>,
    /// `true` if the final reads continue until some node has returned a value that was written on
    /// another node.
    awaits_replication: bool,
    /// The maximum number of steps per transaction.
    max_length: usize,
    short_lived: KeyPool,
    long_lived: Option<KeyPool>,
    /// The indices of the nodes over which the final reads are distributed.
    frontends: Vec<usize>,
    /// The number of writes that the progress phase has attempted.
    probe_writes: u64,
    /// The number of extra keys that `probe_other_key` has used, beyond the one from `unused_key`.
    other_keys: u64,
    /// The keys of the transactions that a schedule file lists, with the values written to each. If
    /// there are any, they are used instead of the pools.
    adopted: BTreeMap<u64, BTreeSet<u64>>,
    /// The acknowledged appends that no final read has returned, as keys and values.
    unread: BTreeSet<(u64, u64)>,
    /// The keys that the current round of final reads asks of every node. If there are none, the
    /// round divides all keys among the nodes.
    rereads: Vec<u64>,
}

/// Creates the `txn-list-append` workload.
pub(crate) fn list_append(options: &Options) -> Transactions {
    let description =
        "a `txn_ok` with the requested steps in `txn`, and a list or null in each read";
    Transactions::new(DataType::Lists, description, options)
}

/// Creates the `txn-rw-register` workload.
pub(crate) fn rw_register(options: &Options) -> Transactions {
    let description =
        "a `txn_ok` with the requested steps in `txn`, and a value or null in each read";
    Transactions::new(DataType::Registers, description, options)
}

impl Transactions {
    /// Creates the workload, and divides its keys into a long-lived and a short-lived pool.
    /// `description` states the expected form of a reply, for errors.
    fn new(data: DataType, description: &'static str, options: &Options) -> Transactions {
        let long_lived = KeyConfig {
            count: options.keys.count / KEYS_PER_LONG_LIVED,
            max_writes: LONG_LIVED_MAX_WRITES,
        };
        let short_lived = KeyConfig {
            count: options.keys.count - long_lived.count,
            max_writes: options.keys.max_writes,
        };

        Transactions {
            data,
            reply_format: ReplyFormat {
                kind: "txn_ok",
                field: Some(TXN),
                description,
            },
            models: options.transactions.models.clone(),
            awaits_replication: options.transactions.awaits_replication,
            max_length: options.transactions.max_length.max(1),
            short_lived: KeyPool::new(short_lived),
            long_lived: (long_lived.count > 0).then(|| KeyPool::new(long_lived)),
            frontends: vec![0],
            probe_writes: 0,
            other_keys: 0,
            adopted: BTreeMap::new(),
            unread: BTreeSet::new(),
            rereads: Vec::new(),
        }
    }

    /// Returns the key that nodes see for a key of one pool. If there are long-lived keys, they are
    /// odd and the others even.
    fn external_key(&self, lifetime: Lifetime, key: u64) -> u64 {
        match lifetime {
            Lifetime::Long => 2 * key + 1,
            Lifetime::Short if self.long_lived.is_some() => 2 * key,
            Lifetime::Short => key,
        }
    }

    /// Generates a read or a write.
    fn generate_step(&mut self, cx: &mut GeneratorContext) -> String {
        let (lifetime, pool) = if let Some(pool) = &mut self.long_lived
            && cx.rng.random_ratio(1, LONG_LIVED_ONE_IN)
        {
            (Lifetime::Long, pool)
        } else {
            (Lifetime::Short, &mut self.short_lived)
        };

        if cx.rng.random_bool(0.5) {
            let key = pool.pick(cx.rng);
            read_step(self.external_key(lifetime, key))
        } else {
            let Write { key, value } = pool.next_write(cx.rng);
            self.write_step(self.external_key(lifetime, key), value)
        }
    }

    fn write_step(&self, key: u64, value: u64) -> String {
        format!(r#"["{}",{key},{value}]"#, self.data.write_name())
    }

    /// Records the key and the value of a step. Returns `None` if the step is invalid.
    fn adopt_step(&mut self, step: &str) -> Option<()> {
        let [_, key, value] = tuple(step)?;
        let key = natural(key)?;
        if step == read_step(key) {
            self.adopted.entry(key).or_default();
            return Some(());
        }

        let value = natural(value)?;
        let is_write = step == self.write_step(key, value);
        (is_write && self.adopted.entry(key).or_default().insert(value)).then_some(())
    }

    /// Returns a key that was never active.
    fn unused_key(&self) -> u64 {
        if let Some(last) = self.adopted.keys().next_back() {
            return last + 1;
        }
        self.external_key(Lifetime::Short, self.short_lived.used())
    }

    /// Returns an attempt at a probe. It accesses `new_key` unless it is a read of a given key.
    ///
    /// A probe writes only to a new key. Under a model without real-time order, a write to an old
    /// key could be ordered before an earlier read, and so hide an anomaly.
    fn probe_key(&mut self, kind: ProbeKind, new_key: u64) -> Invocation {
        let step = match kind {
            ProbeKind::ReadKey(key) => read_step(key),
            ProbeKind::Read | ProbeKind::Auxiliary | ProbeKind::FollowUp => read_step(new_key),
            ProbeKind::WriteKey(_) | ProbeKind::Write | ProbeKind::CompareAndSet => {
                self.probe_writes += 1;
                self.write_step(new_key, self.probe_writes)
            }
        };
        invocation(&[step])
    }

    /// Returns the key at `index` among all keys that were ever active, long-lived keys first.
    fn nth_key(&self, index: u64) -> Option<u64> {
        if !self.adopted.is_empty() {
            return self.adopted.keys().nth(index as usize).copied();
        }

        let long_lived_count = self.long_lived.as_ref().map_or(0, KeyPool::used);
        if index < long_lived_count {
            return Some(self.external_key(Lifetime::Long, index));
        }

        let key = index - long_lived_count;
        if key < self.short_lived.used() {
            return Some(self.external_key(Lifetime::Short, key));
        }
        None
    }
}

impl Workload for Transactions {
    fn name(&self) -> &'static str {
        match self.data {
            DataType::Lists => "txn-list-append",
            DataType::Registers => "txn-rw-register",
        }
    }

    fn properties(&self) -> Properties {
        Properties {
            search: SearchHints {
                orders_operations: true,
                has_transactions: true,
                // The limit is low because checking transactions can require an expensive search.
                max_operations: 2000,
                keys: Keys::Shared {
                    // Prefer short-lived keys. The first write to each new key is an insert, which
                    // can race with the updates of that key.
                    max_writes_per_key: &[4, 4, 16],
                    max_txn_length: &[2, 4, 4, 6],
                },
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        cx.frontends.clone_into(&mut self.frontends);
        let count = cx.rng.random_range(1..=self.max_length);
        let steps: Vec<String> = (0..count).map(|_| self.generate_step(cx)).collect();
        Some(invocation(&steps))
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        if f != TXN {
            return Err(AdoptError::UnknownFunction(self.schema().operations()));
        }
        cx.frontends.clone_into(&mut self.frontends);

        let steps: Vec<&str> = items(value).into_iter().flatten().collect();
        if steps.is_empty() {
            return Err(AdoptError::invalid_value(value, "a list of steps"));
        }
        for step in steps {
            self.adopt_step(step).ok_or_else(|| {
                let expected = "reads of null and writes of values that are new to their keys, \
                                with natural numbers";
                AdoptError::invalid_value(value, expected)
            })?;
        }
        let input = Value::Json(value.into());
        Ok(Invocation { f: TXN, input })
    }

    fn repeat_final_reads(&mut self) {
        self.rereads = self.unread.iter().map(|&(key, _)| key).collect();
        self.rereads.dedup();

        // To detect replication, have all nodes read the same keys. If the keys were divided among
        // the nodes, each might read only values that it wrote itself. Use the oldest keys, which
        // have had the most time to spread.
        if self.rereads.is_empty() && self.awaits_replication {
            self.rereads = (0..WATCHED_KEYS)
                .map_while(|index| self.nth_key(index))
                .collect();
        }
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        if !self.rereads.is_empty() {
            let keys = self.rereads.chunks(self.max_length).nth(step)?;
            let reads: Vec<String> = keys.iter().copied().map(read_step).collect();
            return Some(invocation(&reads));
        }

        // The frontends take turns reading the next `max_length` keys.
        let turn = self.frontends.binary_search(&node).unwrap_or(0);
        let first = (step * self.frontends.len() + turn) * self.max_length;
        let reads: Vec<String> = (first..first + self.max_length)
            .map_while(|index| self.nth_key(index as u64))
            .map(read_step)
            .collect();

        if reads.is_empty() {
            return None;
        }
        Some(invocation(&reads))
    }

    fn probes(&self, history: &History) -> Vec<Probe> {
        let already_read: BTreeSet<u64> = history
            .operations
            .iter()
            .filter(|operation| matches!(operation.phase, Phase::Recovery | Phase::Final))
            .filter(|operation| operation.outcome == Outcome::Ok)
            .flat_map(|operation| self.keys(operation))
            .collect();

        (0..)
            .map_while(|index| self.nth_key(index))
            .filter(|key| !already_read.contains(key))
            .map(|key| Probe::read_key(TXN, key))
            .chain([
                Probe::write(TXN, "a transaction that writes"),
                Probe::read(TXN, "a transaction that reads"),
            ])
            .collect()
    }

    fn probe(&mut self, kind: ProbeKind, _cx: &mut GeneratorContext) -> Invocation {
        self.probe_key(kind, self.unused_key())
    }

    fn probe_other_key(&mut self, kind: ProbeKind, _cx: &mut GeneratorContext) -> Invocation {
        self.other_keys += 1;
        let key = match self.adopted.keys().next_back() {
            Some(_) => self.unused_key() + self.other_keys,
            None => self.external_key(Lifetime::Short, self.short_lived.used() + self.other_keys),
        };
        self.probe_key(kind, key)
    }

    fn keys(&self, operation: &Operation) -> Vec<u64> {
        steps::parse(steps_of(&operation.input))
            .filter_map(|step| step.key.parse().ok())
            .collect()
    }

    fn reads_missing_key(&self, operation: &Operation) -> bool {
        steps::parse(steps_of(&operation.output)).any(|step| matches!(step.value, "null" | "[]"))
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        let steps = invocation.json(values);
        Some(Body::concat(&["{\"type\":\"txn\",\"txn\":", &steps, "}"]))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let returned = self.reply_format.canonical_field(reply.body)?;
        let requested = reply.invocation.json(reply.values);
        steps::validate_reply(self.data, &requested, &returned)
            .map_err(|error| self.reply_format.malformed(error.to_string()))?;
        Ok(ReplyValue::from_json(returned))
    }

    fn completed(&mut self, operation: &Operation) {
        // Track unread writes only for lists. A register can be overwritten, so its final value
        // does not show whether a write was lost.
        if self.data != DataType::Lists {
            return;
        }
        for step in steps::parse(steps_of(&operation.output)) {
            let Ok(key) = step.key.parse() else {
                continue;
            };
            match operation.phase {
                Phase::Main if !step.is_read() => {
                    self.unread
                        .extend(step.value.parse().map(|value| (key, value)));
                }
                Phase::Final => {
                    let list = items(step.value).into_iter().flatten();
                    for value in list.filter_map(|value| value.parse().ok()) {
                        self.unread.remove(&(key, value));
                    }
                }
                _ => {}
            }
        }
    }

    fn result_field(&self, _f: &str) -> Option<&'static str> {
        self.reply_format.field
    }

    fn is_read_only(&self, invocation: &Invocation) -> bool {
        matches!(&invocation.input, Value::Json(steps) if !steps::has_write(steps))
    }

    /// Returns `true` if every final read since the main phase succeeded.
    fn recovered(&self, history: &History) -> bool {
        history
            .operations
            .iter()
            .rev()
            .take_while(|operation| operation.phase != Phase::Main)
            .filter(|operation| operation.phase == Phase::Final)
            .all(|read| read.outcome == Outcome::Ok)
    }

    fn has_caught_up(&self, history: &History) -> bool {
        self.unread.is_empty()
            && (!self.awaits_replication || transactions::is_replicated(history, self.data))
    }

    fn schema(&self) -> Schema {
        Schema::Transactions(self.data)
    }

    fn session_model(&self) -> Option<&'static str> {
        let mut models = self.models.iter();
        let model = models.find(|model| model.depends_on_sessions())?;
        Some(model.name())
    }

    fn real_time_model(&self) -> Option<&'static str> {
        let mut models = self.models.iter();
        let model = models.find(|model| model.depends_on_real_time())?;
        Some(model.name())
    }

    fn role(&self, operation: &Operation) -> Role {
        let requested = steps_of(&operation.input);
        match (steps::has_read(requested), steps::has_write(requested)) {
            (true, true) => Role::ReadWrite,
            (false, true) => Role::Write,
            (true, false) => Role::Read,
            // Only a recorded history can have an empty transaction, which observes nothing.
            (false, false) => Role::Auxiliary,
        }
    }

    fn check(&self, history: &History) -> Verdict {
        transactions::check(history, self.data, &self.models)
    }

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        // The checker's remark names the consistency models and says if the check was complete.
        verdict.remark.clone()
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[TXN]);
        transactions::register_metrics(catalog);
    }
}

/// Returns the steps in the input or the output of a transaction, as JSON.
fn steps_of(input: &Value) -> &str {
    match input {
        Value::Json(steps) => steps,
        _ => "[]",
    }
}

fn read_step(key: u64) -> String {
    format!(r#"["r",{key},null]"#)
}

fn invocation(steps: &[String]) -> Invocation {
    Invocation {
        f: TXN,
        input: Value::Json(format!("[{}]", steps.join(",")).into()),
    }
}
