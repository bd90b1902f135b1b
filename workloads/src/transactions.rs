//! The `txn-list-append` and `txn-rw-register` workloads: transactions over a few keys.
//!
//! The request `txn {txn: [["r", 1, null], ["append", 1, 3]]}` has the reply
//! `txn_ok {txn: [["r", 1, [1, 2]], ["append", 1, 3]]}`: the same steps, with the result of each
//! read. For registers, a write is `["w", 1, 3]` and a read returns one value. A key that was never
//! written reads as null. Half of the steps are reads.
//!
//! Most steps use keys that are retired after `--max-writes-per-key` writes. One step in 16 uses a
//! long-lived key, to expose bugs that only affect long lists or old keys. In the final phase,
//! every key is read once, with the keys distributed round-robin over the nodes. The progress
//! phase retries the keys whose reads failed, and then writes and reads a new key.

use std::collections::BTreeSet;

use rand::RngExt;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::transactions::{self, DataType, Model};
use swelkie_checkers::{History, Operation, Outcome, Phase, Value, ValueTable, Verdict, stats};
use swelkie_protocol::Body;
use swelkie_protocol::text::short;

use crate::json::{items, tuple};
use crate::keys::{KeyConfig, KeyPool};
use crate::progress::{Probe, ProbeKind};
use crate::recorded::Schema;
use crate::registry::Options;
use crate::reply::ReplyFormat;
use crate::workload::{GeneratorContext, Invocation, MalformedReply, Reply, ReplyValue, Workload};

/// One in this many steps uses a long-lived key, which is retired after this many writes.
const LONG_LIVED_ONE_IN: u32 = 16;
const LONG_LIVED_MAX_WRITES: u64 = 1_000;

const TXN: &str = "txn";

/// The name of a read step, as JSON.
const READ: &str = r#""r""#;

/// A workload of transactions.
pub(crate) struct Transactions {
    data: DataType,
    reply_format: ReplyFormat,
    models: Vec<Model>,
    /// The maximum number of steps per transaction.
    max_length: usize,
    keys: KeyPool,
    long_lived: Option<KeyPool>,
    nodes: usize,
    /// The number of writes that the progress phase has attempted.
    probe_writes: u64,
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
    fn new(data: DataType, description: &'static str, options: &Options) -> Transactions {
        // A small key count is meant to create contention, so it gets no long-lived keys.
        let long_lived = options.keys.count / 5;
        let config = |count, writes| KeyConfig {
            count,
            max_writes: writes,
        };
        let keys = config(options.keys.count - long_lived, options.keys.max_writes);
        Transactions {
            data,
            reply_format: ReplyFormat {
                kind: "txn_ok",
                field: Some(TXN),
                description,
            },
            models: options.transactions.models.clone(),
            max_length: options.transactions.max_length.max(1),
            keys: KeyPool::new(keys),
            long_lived: (long_lived > 0)
                .then(|| KeyPool::new(config(long_lived, LONG_LIVED_MAX_WRITES))),
            nodes: 1,
            probe_writes: 0,
        }
    }

    /// Generates a read or a write. If there are long-lived keys, they are odd and the others even.
    fn generate_step(&mut self, cx: &mut GeneratorContext) -> String {
        let is_long_lived = self.long_lived.is_some() && cx.rng.random_ratio(1, LONG_LIVED_ONE_IN);
        let keys = match &mut self.long_lived {
            Some(long_lived) if is_long_lived => long_lived,
            _ => &mut self.keys,
        };
        let (key, written) = match cx.rng.random_bool(0.5) {
            true => (keys.pick(cx.rng), None),
            false => {
                let (key, value) = keys.next_write(cx.rng);
                (key, Some(value))
            }
        };
        let key = match self.long_lived {
            Some(_) => 2 * key + u64::from(is_long_lived),
            None => key,
        };
        match written {
            Some(value) => format!("[\"{}\",{key},{value}]", self.data.write_name()),
            None => format!("[\"r\",{key},null]"),
        }
    }

    /// Returns a key that was never active.
    fn unused_key(&self) -> u64 {
        match self.long_lived {
            Some(_) => 2 * self.keys.used(),
            None => self.keys.used(),
        }
    }

    /// Returns the key at `index` among all keys that were ever active, long-lived keys first.
    fn nth_key(&self, index: u64) -> Option<u64> {
        let long_lived = self.long_lived.as_ref().map(KeyPool::used);
        match long_lived {
            Some(long_lived) if index < long_lived => Some(2 * index + 1),
            Some(long_lived) => Some(index - long_lived)
                .filter(|&key| key < self.keys.used())
                .map(|key| 2 * key),
            None => Some(index).filter(|&key| key < self.keys.used()),
        }
    }
}

/// Returns the name, key and value of a requested step. A read may omit its value.
fn requested_step(step: &str) -> Option<[&str; 3]> {
    tuple(step).or_else(|| tuple(step).map(|[name, key]| [name, key, "null"]))
}

/// Returns `true` if a transaction, as canonical JSON, has a write step.
pub(crate) fn has_write(steps: &str) -> bool {
    parse_steps(steps).any(|[name, ..]| name != READ)
}

/// Returns `true` if a transaction, as canonical JSON, writes `value` to any key.
pub(crate) fn writes_value(steps: &str, value: &str) -> bool {
    parse_steps(steps).any(|[name, _, written]| name != READ && written == value)
}

/// Returns a transaction, as canonical JSON, with null in every step that has `value`.
pub(crate) fn replace_with_null(steps: &str, value: &str) -> String {
    let replace = |[name, key, found]: [&str; 3]| {
        let found = if found == value { "null" } else { found };
        format!("[{name},{key},{found}]")
    };
    let steps: Vec<String> = parse_steps(steps).map(replace).collect();
    format!("[{}]", steps.join(","))
}

/// Returns the name, key and value of each step of a transaction, as canonical JSON.
fn parse_steps(steps: &str) -> impl Iterator<Item = [&str; 3]> {
    items(steps)
        .into_iter()
        .flatten()
        .filter_map(requested_step)
}

/// A transaction that is not a list of reads and writes.
#[derive(Debug, thiserror::Error)]
#[error(r#"found {found}; expected a list of steps ["r", key, null] and ["{write}", key, non-null value]"#)]
pub struct RequestError {
    found: String,
    write: &'static str,
}

/// A transaction's result that does not match its request.
#[derive(Debug, thiserror::Error)]
pub enum ReplyError {
    /// The result is not a list.
    #[error("`txn` is {0}")]
    NotAList(String),
    /// The result has a different number of steps.
    #[error("`txn` has {returned} steps instead of {requested}")]
    StepCount {
        /// The number of steps in the result.
        returned: usize,
        /// The number of steps in the request.
        requested: usize,
    },
    /// A step differs from the requested step in more than the value read.
    #[error("step {step} was returned as {result}")]
    StepMismatch {
        /// The requested step.
        step: String,
        /// The returned step.
        result: String,
    },
}

/// Checks that canonical JSON is a list of reads and writes.
pub(crate) fn validate_request(data: DataType, steps: &str) -> Result<(), RequestError> {
    let write = data.write_name();
    let is_valid = |[name, _, value]: [&str; 3]| {
        name == READ || (name.trim_matches('"') == write && value != "null")
    };
    let invalid = items(steps).map_or(Some(steps), |mut steps| {
        steps.find(|step| !requested_step(step).is_some_and(is_valid))
    });
    invalid.map_or(Ok(()), |found| {
        Err(RequestError {
            found: short(found),
            write,
        })
    })
}

/// Checks that `reply` repeats the steps of the valid `request`, with a result in each read.
/// Both are canonical JSON.
pub(crate) fn validate_reply(data: DataType, request: &str, reply: &str) -> Result<(), ReplyError> {
    let mut requested = items(request).expect("the request was validated");
    let mut returned = items(reply).ok_or_else(|| ReplyError::NotAList(short(reply)))?;
    loop {
        let (step, result) = match (requested.next(), returned.next()) {
            (Some(step), Some(result)) => (step, result),
            (None, None) => return Ok(()),
            _ => {
                let count = |steps| items(steps).map_or(0, Iterator::count);
                return Err(ReplyError::StepCount {
                    returned: count(reply),
                    requested: count(request),
                });
            }
        };
        let matches = match requested_step(step) {
            Some([READ, key, _]) => tuple(result).is_some_and(|[name, read_key, value]| {
                let is_list = value.starts_with('[') || value == "null";
                (name, read_key) == (READ, key) && (is_list || data == DataType::Registers)
            }),
            _ => step == result,
        };
        if !matches {
            return Err(ReplyError::StepMismatch {
                step: short(step),
                result: short(result),
            });
        }
    }
}

impl Workload for Transactions {
    fn name(&self) -> &'static str {
        match self.data {
            DataType::Lists => "txn-list-append",
            DataType::Registers => "txn-rw-register",
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        self.nodes = cx.nodes;
        let count = cx.rng.random_range(1..=self.max_length);
        let steps: Vec<String> = (0..count).map(|_| self.generate_step(cx)).collect();
        Some(invocation(&steps))
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        let first = ((step * self.nodes + node) * self.max_length) as u64;
        let keys = (first..first + self.max_length as u64).map_while(|index| self.nth_key(index));
        let steps: Vec<String> = keys.map(|key| format!("[\"r\",{key},null]")).collect();
        (!steps.is_empty()).then(|| invocation(&steps))
    }

    fn probes(&self, history: &History) -> Vec<Probe> {
        let already_read: BTreeSet<u64> = history
            .operations
            .iter()
            .filter(|operation| operation.phase != Phase::Main && operation.outcome == Outcome::Ok)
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
        // Models without real-time order would let a write to an old key justify an earlier read.
        let new_key = self.unused_key();
        let step = match kind {
            ProbeKind::ReadKey(key) => format!(r#"["r",{key},null]"#),
            ProbeKind::Write => {
                self.probe_writes += 1;
                let write = self.data.write_name();
                format!(r#"["{write}",{new_key},{}]"#, self.probe_writes)
            }
            ProbeKind::Read => format!(r#"["r",{new_key},null]"#),
        };
        invocation(&[step])
    }

    fn keys(&self, operation: &Operation) -> Vec<u64> {
        let Value::Json(steps) = &operation.input else {
            return Vec::new();
        };
        parse_steps(steps)
            .filter_map(|[_, key, _]| key.parse().ok())
            .collect()
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        let steps = invocation.json(values);
        Some(Body::concat(&["{\"type\":\"txn\",\"txn\":", &steps, "}"]))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let returned = self.reply_format.canonical_field(reply.body)?;
        let requested = reply.invocation.json(reply.values);
        if let Err(error) = validate_reply(self.data, &requested, &returned) {
            return Err(MalformedReply {
                expected: self.reply_format.description.to_owned(),
                found: error.to_string(),
            });
        }
        Ok(ReplyValue {
            value: Value::Json(returned.as_ref().into()),
            json: returned,
        })
    }

    fn result_field(&self, _f: &str) -> Option<&'static str> {
        self.reply_format.field
    }

    fn is_read_only(&self, invocation: &Invocation) -> bool {
        matches!(&invocation.input, Value::Json(steps) if !has_write(steps))
    }

    /// Returns `true` if every final read since the main phase succeeded.
    fn recovered(&self, history: &History) -> bool {
        let last = history.operations.iter().rev();
        let mut last = last.take_while(|operation| operation.phase != Phase::Main);
        last.all(|operation| operation.phase != Phase::Final || operation.outcome == Outcome::Ok)
    }

    fn schema(&self) -> Schema {
        Schema::Transactions(self.data)
    }

    fn role(&self, operation: &Operation) -> Role {
        let has_step = |name: &str| matches!(&operation.input, Value::Json(steps) if steps.contains(&format!("[\"{name}\"")));
        match (has_step("r"), has_step(self.data.write_name())) {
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

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[TXN]);
        transactions::register_metrics(catalog);
    }
}

fn invocation(steps: &[String]) -> Invocation {
    Invocation {
        f: TXN,
        input: Value::Json(format!("[{}]", steps.join(",")).into()),
    }
}
