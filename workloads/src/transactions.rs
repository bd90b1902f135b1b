//! `txn-list-append` and `txn-rw-register`: transactions that read and write a few keys.
//!
//! `txn {txn: [["r", 1, null], ["append", 1, 3]]}` → `txn_ok {txn: [["r", 1, [1, 2]], ["append",
//! 1, 3]]}`: the same steps, with what reads saw. Registers have `["w", 1, 3]`, and reads see one
//! value. Half of the steps read; a key that was never written to reads null.
//!
//! ```text
//!   most steps   the keys of --key-count, each for --max-writes-per-key
//!   one in 16    keys that last: what is wrong only with long lists, or old keys, shows there
//!   in the end   every key is read once, the nodes taking turns
//! ```

use rand::RngExt;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::transactions::{self, Data, Model};
use swelkie_checkers::{Elements, History, Operation, Outcome, Phase, Value, Verdict, stats};
use swelkie_protocol::Body;
use swelkie_protocol::text::short;

use crate::json::{items, tuple};
use crate::keys::{KeyRange, Keys};
use crate::recorded::Schema;
use crate::registry::Options;
use crate::reply::Form;
use crate::workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};

/// One in so many steps concerns a key that lasts, for so many writes.
const LASTING: u32 = 16;
const LONGEST: u64 = 1_000;

const TXN: &str = "txn";

/// The name of a read step, as JSON.
const READ: &str = r#""r""#;

/// A workload of transactions.
pub(crate) struct Transactions {
    data: Data,
    done: Form,
    models: Vec<Model>,
    /// The most steps of a transaction.
    length: usize,
    keys: Keys,
    lasting: Option<Keys>,
    nodes: usize,
}

/// Transactions on lists.
pub(crate) fn list_append(options: &Options) -> Transactions {
    let phrase = "a `txn_ok` with `txn`, the same steps, in which reads have a list or null";
    Transactions::new(Data::Lists, phrase, options)
}

/// Transactions on registers.
pub(crate) fn rw_register(options: &Options) -> Transactions {
    let phrase = "a `txn_ok` with `txn`, the same steps, in which reads have a value or null";
    Transactions::new(Data::Registers, phrase, options)
}

impl Transactions {
    fn new(data: Data, phrase: &'static str, options: &Options) -> Transactions {
        // Few keys are asked for to have transactions meet on them.
        let lasting = options.keys.count / 5;
        let range = |count, writes| KeyRange { count, writes };
        let keys = range(options.keys.count - lasting, options.keys.writes);
        Transactions {
            data,
            done: Form {
                kind: "txn_ok",
                field: Some(TXN),
                phrase,
            },
            models: options.transactions.models.clone(),
            length: options.transactions.length.max(1),
            keys: Keys::new(keys),
            lasting: (lasting > 0).then(|| Keys::new(range(lasting, LONGEST))),
            nodes: 1,
        }
    }

    /// A read or a write of some key. Keys that last have odd numbers where there are any.
    fn step(&mut self, turn: &mut Turn) -> String {
        let lasts = self.lasting.is_some() && turn.rng.random_ratio(1, LASTING);
        let keys = match &mut self.lasting {
            Some(lasting) if lasts => lasting,
            _ => &mut self.keys,
        };
        let (key, written) = match turn.rng.random_bool(0.5) {
            true => (keys.pick(turn.rng), None),
            false => {
                let (key, value) = keys.write(turn.rng);
                (key, Some(value))
            }
        };
        let key = match self.lasting {
            Some(_) => 2 * key + u64::from(lasts),
            None => key,
        };
        match written {
            Some(value) => format!("[\"{}\",{key},{value}]", self.data.write()),
            None => format!("[\"r\",{key},null]"),
        }
    }

    /// The keys that were ever in use, one after the other.
    fn key(&self, index: u64) -> Option<u64> {
        let lasting = self.lasting.as_ref().map(Keys::used);
        match lasting {
            Some(lasting) if index < lasting => Some(2 * index + 1),
            Some(lasting) => Some(index - lasting)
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

/// Returns whether a transaction, as canonical JSON, has a write step.
pub(crate) fn writes(steps: &str) -> bool {
    parse_steps(steps).any(|[name, ..]| name != READ)
}

/// Returns whether a transaction, as canonical JSON, writes `value` to any key.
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
    #[error("{step} came back as {result}")]
    StepMismatch {
        /// The requested step.
        step: String,
        /// The returned step.
        result: String,
    },
}

/// Checks that canonical JSON is a list of reads and writes.
pub(crate) fn validate_request(data: Data, steps: &str) -> Result<(), RequestError> {
    let write = data.write();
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
pub(crate) fn validate_reply(data: Data, request: &str, reply: &str) -> Result<(), ReplyError> {
    let mut requested = items(request).expect("a valid request");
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
        let fits = match requested_step(step) {
            Some([READ, key, _]) => tuple(result).is_some_and(|[name, read_key, value]| {
                let is_list = value.starts_with('[') || value == "null";
                (name, read_key) == (READ, key) && (is_list || data == Data::Registers)
            }),
            _ => step == result,
        };
        if !fits {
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
            Data::Lists => "txn-list-append",
            Data::Registers => "txn-rw-register",
        }
    }

    fn generate(&mut self, turn: &mut Turn) -> Option<Invocation> {
        self.nodes = turn.nodes;
        let count = turn.rng.random_range(1..=self.length);
        let steps: Vec<String> = (0..count).map(|_| self.step(turn)).collect();
        Some(invocation(&steps))
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        let first = ((step * self.nodes + node) * self.length) as u64;
        let keys = (first..first + self.length as u64).map_while(|index| self.key(index));
        let steps: Vec<String> = keys.map(|key| format!("[\"r\",{key},null]")).collect();
        (!steps.is_empty()).then(|| invocation(&steps))
    }

    fn request(&self, invocation: &Invocation, elements: &Elements) -> Option<Body> {
        let steps = invocation.json(elements);
        Some(Body::concat(&["{\"type\":\"txn\",\"txn\":", &steps, "}"]))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed> {
        let answered = self.done.canonical_field(reply.body)?;
        let asked = reply.invocation.json(reply.elements);
        if let Err(error) = validate_reply(self.data, &asked, &answered) {
            return Err(Malformed {
                expected: self.done.phrase.to_owned(),
                found: error.to_string(),
            });
        }
        Ok(ReplyValue {
            value: Value::Json(answered.as_ref().into()),
            json: answered,
        })
    }

    fn answer(&self, _f: &str) -> Option<&'static str> {
        self.done.field
    }

    fn only_reads(&self, invocation: &Invocation) -> bool {
        matches!(&invocation.input, Value::Json(steps) if !writes(steps))
    }

    /// What was not read in the end is asked for once more.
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
        match (has_step("r"), has_step(self.data.write())) {
            (true, true) => Role::ReadWrite,
            (false, true) => Role::Write,
            (_, false) => Role::Read,
        }
    }

    fn check(&self, history: &History) -> Verdict {
        transactions::check(history, self.data, &self.models)
    }

    fn figures(&self, catalogue: &mut Catalogue) {
        stats::names(catalogue, &[TXN]);
        transactions::names(catalogue);
    }
}

fn invocation(steps: &[String]) -> Invocation {
    Invocation {
        f: TXN,
        input: Value::Json(format!("[{}]", steps.join(",")).into()),
    }
}
