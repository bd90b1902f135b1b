//! Reads and checks histories recorded by Swelkie or by other tools.
//!
//! ```text
//!   {"process":0,"type":"invoke","f":"write","value":[7,1]}
//!   {"process":0,"type":"ok","f":"write","value":[7,1]}          {:process 0, :type :ok, …}
//! ```
//!
//! Events are in real-time order, and a completion belongs to the last invocation of its process.
//! Every value is canonicalized and validated here, so input that is not understood is an
//! [`Error`] and never reaches a checker. The guide's `results.md` describes the format.

mod edn;
mod event;
mod initial;
mod lags;
mod source;
mod verdict;

use std::collections::BTreeMap;
use std::io::{self, Read};

use rustc_hash::FxHashMap;
use swelkie_checkers::{History, Nanos, NodeRecord, Operation, Outcome, Phase, Value};
use swelkie_protocol::text::alternatives;
use swelkie_protocol::text::short;
use swelkie_workloads::Workload;
use swelkie_workloads::recorded::{DecodeError, Decoder, Schema};

use event::{Event, flag, name};

pub use initial::{InitialValue, ParseInitialValueError};
pub use lags::lags;
use source::Source;
pub use verdict::{check, check_from};

/// The time between two events that have no timestamps.
const TICK: Nanos = 1_000_000;

/// An error from reading a history.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The input could not be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// An event is malformed.
    #[error("line {line}: {message}")]
    Malformed {
        /// The line on which the event starts, from 1.
        line: usize,
        /// A description of the problem and of the expected input.
        message: String,
    },
    /// The run that wrote the history left out a value to save space.
    #[error(
        "the value on line {line} was not recorded; repeat the run with a higher --journal-limit"
    )]
    ValueOmitted {
        /// The line of the first such event, from 1.
        line: usize,
    },
}

/// The reason why an event is rejected. [`Error::Malformed`] adds its line number.
#[derive(Debug, thiserror::Error)]
enum EventError {
    #[error("`{field}` is {found}; expected {expected}")]
    UnexpectedField {
        field: &'static str,
        found: String,
        expected: String,
    },
    #[error("invalid {f}: {source}")]
    InvalidValue {
        f: &'static str,
        source: DecodeError,
    },
    #[error("process {process} invokes {f}, but its {earlier} has not completed")]
    AlreadyPending {
        process: u64,
        f: &'static str,
        earlier: &'static str,
    },
    #[error("process {process} completes {f}, but has invoked nothing")]
    NotInvoked { process: u64, f: &'static str },
    #[error("process {process} completes {f}, but has invoked {invoked}")]
    WrongOperation {
        process: u64,
        f: &'static str,
        invoked: &'static str,
    },
}

/// Reads a history of `workload`.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn read(input: &mut dyn Read, workload: &dyn Workload) -> Result<History, Error> {
    Reader::read(input, workload, None).map(|reader| reader.history)
}

struct Reader<'a> {
    workload: &'a dyn Workload,
    operations: Vec<&'static str>,
    decoder: Decoder,
    history: History,
    /// Node indices by name.
    nodes: FxHashMap<String, usize>,
    /// The placeholder node of each process whose events name no node.
    placeholders: BTreeMap<u64, usize>,
    /// The pending operation of each process.
    pending: FxHashMap<u64, usize>,
    /// The operations marked `recovery`.
    recovery: Vec<usize>,
    /// The incarnation of each operation, where the history states it.
    incarnations: Vec<Option<u32>>,
    /// The number of completions before the first nemesis event.
    first_fault: Option<usize>,
    /// `true` if events have a `process`. The first event decides.
    has_processes: Option<bool>,
    /// `true` if the history marks no final reads, so that only its last read is checked.
    pooled: bool,
    now: Nanos,
    last_timestamp: Nanos,
    time_decreased: bool,
    /// `true` if an event has no timestamp, so that its time is made up.
    time_missing: bool,
}

impl<'a> Reader<'a> {
    fn read(
        input: &mut dyn Read,
        workload: &'a dyn Workload,
        initial: Option<&InitialValue>,
    ) -> Result<Reader<'a>, Error> {
        let mut reader = Reader {
            workload,
            operations: workload.schema().operations(),
            decoder: Decoder::new(workload.schema(), initial.map(|value| &*value.0)),
            history: History::default(),
            nodes: FxHashMap::default(),
            placeholders: BTreeMap::new(),
            pending: FxHashMap::default(),
            recovery: Vec::new(),
            incarnations: Vec::new(),
            first_fault: None,
            has_processes: None,
            pooled: false,
            now: 0,
            last_timestamp: 0,
            time_decreased: false,
            time_missing: false,
        };
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes)?;
        let mut source = Source::new(&bytes)?;
        while let Some(event) = source.next_event()? {
            if event.value_omitted == Some("true") {
                return Err(Error::ValueOmitted {
                    line: source.line(),
                });
            }
            reader
                .event(&event)
                .map_err(|error| source.error(error.to_string()))?;
        }
        reader.history.untimed = reader.time_missing || reader.time_decreased;
        Ok(reader)
    }

    fn event(&mut self, event: &Event) -> Result<(), EventError> {
        // Later operations could repair or disturb the final state.
        if self.workload.has_final_state() && flag("progress", event.progress)? {
            return Ok(());
        }

        // Elle's transaction histories may omit `f`, and sequential ones `process` too.
        let is_txn = matches!(self.workload.schema(), Schema::Transactions(_));
        let kind = name(event.kind);
        let f = name(event.f).or(is_txn.then_some("txn".into()));
        let known = self
            .operations
            .iter()
            .copied()
            .find(|&known| f.as_deref() == Some(known));
        let Ok(process) = event.process.map(str::parse).transpose() else {
            // Some tests give their nemesis another name.
            if name(event.process).as_deref() == Some("nemesis")
                || (kind.as_deref() == Some("info") && known.is_none())
            {
                self.first_fault
                    .get_or_insert(self.history.completions.len());
                return Ok(());
            }
            return Err(unexpected(
                "process",
                event.process,
                "a non-negative integer or \"nemesis\"",
            ));
        };
        let process = match (
            process,
            *self
                .has_processes
                .get_or_insert(process.is_some() || !is_txn),
        ) {
            (Some(process), true) => process,
            (None, false) => 0,
            _ => {
                return Err(unexpected(
                    "process",
                    event.process,
                    "a process on every event",
                ));
            }
        };
        let Some(f) = known else {
            let expected = alternatives(self.operations.iter().copied(), "");
            return Err(unexpected("f", f.as_deref(), &expected));
        };
        self.advance(event.time)?;
        let outcome = match kind.as_deref() {
            Some("invoke") => return self.invoke(process, f, event),
            Some("ok") => Outcome::Ok,
            Some("fail") => Outcome::Fail,
            // Jepsen records a deliberate client crash as `info`.
            Some("info") if self.workload.resets_client(f) => Outcome::Ok,
            Some("info") => Outcome::Info,
            other => return Err(unexpected("type", other, "invoke, ok, fail or info")),
        };
        self.complete(process, f, outcome, event)
    }

    /// Sets the time of the current event. It never decreases, because event order wins.
    fn advance(&mut self, time: Option<&str>) -> Result<(), EventError> {
        let text = time.unwrap_or("null");
        if let Ok(timestamp) = text.parse() {
            self.time_decreased |= timestamp < self.last_timestamp;
            self.last_timestamp = timestamp;
            self.now = self.now.max(timestamp);
        } else if text == "null" || text.parse::<f64>().is_ok() {
            // Jepsen writes -1 for no time, and a fraction is not in nanoseconds.
            self.now += TICK;
            self.time_missing = true;
        } else {
            return Err(unexpected("time", time, "nanoseconds"));
        }
        match i64::try_from(self.now) {
            Ok(_) => Ok(()),
            Err(_) => Err(unexpected("time", time, "fewer than 2^63 nanoseconds")),
        }
    }

    fn invoke(&mut self, process: u64, f: &'static str, event: &Event) -> Result<(), EventError> {
        let index = self.history.operations.len();
        if let Some(earlier) = self.pending.insert(process, index) {
            let earlier = self.history.operations[earlier].f;
            return Err(EventError::AlreadyPending {
                process,
                f,
                earlier,
            });
        }
        let input = event.decode(f, |fields| {
            self.decoder.input(f, fields, &mut self.history.values)
        })?;
        let incarnation = name(event.incarnation)
            .map(|number| number.parse())
            .transpose();
        let incarnation = incarnation
            .map_err(|_| unexpected("incarnation", event.incarnation, "a non-negative integer"))?;
        self.incarnations.push(incarnation);
        let client = name(event.client).and_then(|name| name.strip_prefix('c')?.parse().ok());
        let operation = Operation {
            process,
            client: client.unwrap_or(process as u32),
            node: match name(event.node) {
                Some(name) => self.node(&name),
                None => self.placeholder(process),
            },
            incarnation: 0,
            phase: Phase::Main,
            f,
            input,
            invoked: self.now,
            prior_completions: self.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        };
        self.history.operations.push(operation);
        self.mark_final(index, event)
    }

    fn complete(
        &mut self,
        process: u64,
        f: &'static str,
        outcome: Outcome,
        event: &Event,
    ) -> Result<(), EventError> {
        let Some(index) = self.pending.remove(&process) else {
            return Err(EventError::NotInvoked { process, f });
        };
        // Jepsen clients can add fields only to completions.
        if let Some(name) = name(event.node) {
            self.history.operations[index].node = self.node(&name);
        }
        self.mark_final(index, event)?;
        let operation = &mut self.history.operations[index];
        if operation.f != f {
            return Err(EventError::WrongOperation {
                process,
                f,
                invoked: operation.f,
            });
        }
        operation.outcome = outcome;
        operation.completed = Some(self.now);
        if outcome == Outcome::Ok {
            let values = &mut self.history.values;
            operation.output =
                event.decode(f, |fields| self.decoder.output(operation, fields, values))?;
            let served = &mut self.history.nodes[operation.node].last_served;
            *served = (*served).max(operation.invoked);
        } else {
            operation.cause = Some(Box::new(event.cause()));
        }
        self.history.completions.push(index);
        Ok(())
    }

    fn mark_final(&mut self, index: usize, event: &Event) -> Result<(), EventError> {
        let phase = &mut self.history.operations[index].phase;
        let recovery = flag("recovery", event.recovery)?;
        if recovery && *phase == Phase::Main {
            self.recovery.push(index);
        }
        if recovery || flag("final", event.is_final)? {
            *phase = Phase::Final;
        }
        if flag("progress", event.progress)? {
            *phase = Phase::Progress;
        }
        Ok(())
    }

    fn node(&mut self, name: &str) -> usize {
        self.nodes.get(name).copied().unwrap_or_else(|| {
            let node = add_node(&mut self.history, short(name));
            self.nodes.insert(name.to_owned(), node);
            node
        })
    }

    fn placeholder(&mut self, process: u64) -> usize {
        let add = || add_node(&mut self.history, format!("process {process}"));
        *self.placeholders.entry(process).or_insert_with(add)
    }
}

fn add_node(history: &mut History, name: String) -> usize {
    history.nodes.push(NodeRecord {
        name,
        checked: false,
        last_served: 0,
    });
    history.nodes.len() - 1
}

fn unexpected(field: &'static str, found: Option<&str>, expected: &str) -> EventError {
    EventError::UnexpectedField {
        field,
        found: found.map_or("missing".to_owned(), short),
        expected: expected.to_owned(),
    }
}
