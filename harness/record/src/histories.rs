//! Histories that anything wrote: one event a line, as JSON or as Jepsen's EDN.
//!
//! ```text
//!   {"process":0,"type":"invoke","f":"write","value":[7,1]}
//!   {"process":0,"type":"ok","f":"write","value":[7,1]}          {:process 0, :type :ok, …}
//! ```
//!
//! `process`, `type`, `f` and `value` are needed. `time` (nanoseconds), `node`, `client` and
//! `error` ([word, story]) are taken where they are there. A completion belongs to the last
//! invocation of its process; the order of events is that of the lines. Other fields, empty
//! lines and the nemesis are passed over.

mod edn;
mod event;

use std::fmt;
use std::io::BufRead;

use rustc_hash::FxHashMap;
use swelkie_checkers::{Cause, History, Nanos, NodeRecord, Operation, Outcome, Phase, Value};
use swelkie_text::short;
use swelkie_workloads::Workload;

use event::HistoryEvent;

/// Between two lines of a history without times.
const LINE: Nanos = 1_000_000;

const EXAMPLE: &str = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;

/// Why a history cannot be read.
#[derive(Debug)]
pub struct Error {
    /// In which line, from 1.
    pub line: usize,
    /// What is wrong and what was expected.
    pub story: String,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.story)
    }
}

/// Reads a history of a workload.
///
/// # Errors
/// If a line is no event, or does not fit those before it.
pub fn read(input: &mut dyn BufRead, workload: &dyn Workload) -> Result<History, Error> {
    let mut reader = HistoryReader {
        workload,
        history: History::default(),
        nodes: FxHashMap::default(),
        nameless: ByProcess::default(),
        waiting: ByProcess::default(),
    };
    let (mut text, mut line) = (String::new(), 0);
    let mut json = String::new();
    loop {
        line += 1;
        let fail = |story: String| Error { line, story };
        let read = input.read_line(&mut text);
        let ended = read.map_err(|error| fail(error.to_string()))? == 0;
        let event = text.trim();
        // EDN has comments, which JSON cannot begin with.
        if matches!(event.as_bytes(), [] | [b';', ..]) && !ended {
            text.clear();
            continue;
        }
        if event.is_empty() {
            return Ok(reader.history);
        }
        if let [b'[', ..] = event.as_bytes() {
            return Err(fail(
                "expected one event a line, not a list of them".to_owned(),
            ));
        }
        let event = match edn::is_edn(event) {
            false => event,
            true => {
                json.clear();
                match edn::to_json(event, &mut json) {
                    Ok(()) => &json,
                    // A form may take several lines.
                    Err(edn::Error::Open) if !ended => continue,
                    Err(error) => return Err(fail(error.to_string())),
                }
            }
        };
        reader.event(event, line).map_err(fail)?;
        text.clear();
    }
}

type ByProcess = FxHashMap<u64, usize>;

struct HistoryReader<'a> {
    workload: &'a dyn Workload,
    history: History,
    nodes: FxHashMap<String, usize>,
    /// By process.
    nameless: ByProcess,
    /// By process: its operation that has not completed.
    waiting: ByProcess,
}

impl HistoryReader<'_> {
    fn event(&mut self, text: &str, line: usize) -> Result<(), String> {
        let event = HistoryEvent::parse(text).map_err(|error| {
            let why = error.to_string().replace("at line 1 column", "at column");
            format!("this is no event; expected {EXAMPLE} ({why})")
        })?;
        let Ok(process) = event.process.parse() else {
            // The nemesis has a name, and does other things than clients.
            let is_nemesis = event.process == r#""nemesis""#;
            if is_nemesis || !self.workload.recordable().contains(&&*event.f) {
                return Ok(());
            }
            let process = short(event.process);
            return Err(format!(
                "process is {process}; expected a number from 0, or \"nemesis\""
            ));
        };
        let time = event.time.unwrap_or(line as Nanos * LINE);
        let outcome = match &*event.kind {
            "invoke" => return self.invoke(process, time, &event),
            "ok" => Outcome::Ok,
            "fail" => Outcome::Fail,
            // A client that ends as it was told has done what it should.
            "info" if self.workload.ends_client(&event.f) => Outcome::Ok,
            "info" => Outcome::Info,
            other => {
                return Err(format!(
                    "type is {}; expected invoke, ok, fail or info",
                    short(other)
                ));
            }
        };
        let Some(index) = self.waiting.remove(&process) else {
            return Err(format!(
                "process {process} completes {}, but has invoked nothing",
                short(&*event.f)
            ));
        };
        let operation = &mut self.history.operations[index];
        if operation.f != event.f {
            let (asked, got) = (operation.f, short(&*event.f));
            return Err(format!(
                "process {process} completes {got}, but has invoked {asked}"
            ));
        }
        operation.outcome = outcome;
        operation.completed = Some(time);
        if outcome == Outcome::Ok {
            operation.output = value(&event);
            let served = &mut self.history.nodes[operation.node].served;
            *served = (*served).max(operation.invoked);
        } else {
            operation.cause = Some(Box::new(cause(event.error)));
        }
        self.history.completions.push(index);
        Ok(())
    }

    fn invoke(&mut self, process: u64, time: Nanos, event: &HistoryEvent) -> Result<(), String> {
        let Some(&f) = self.workload.recordable().iter().find(|&&f| f == event.f) else {
            let known = self.workload.recordable().join(", ");
            return Err(format!(
                "there is no operation {}; expected {known}",
                short(&*event.f)
            ));
        };
        let index = self.history.operations.len();
        if let Some(before) = self.waiting.insert(process, index) {
            let before = self.history.operations[before].f;
            return Err(format!(
                "process {process} invokes {f}, but its {before} has not completed"
            ));
        }
        let node = self.node(process, event.node.as_deref());
        let client = event
            .client
            .as_deref()
            .and_then(|name| name.strip_prefix('c')?.parse().ok());
        let operation = Operation {
            process,
            client: client.unwrap_or(process as u32),
            node,
            incarnation: 0,
            phase: Phase::Main,
            f,
            input: value(event),
            invoked: time,
            after: self.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        };
        self.history.operations.push(operation);
        Ok(())
    }

    /// The node that was asked; without a name each process has one of its own.
    fn node(&mut self, process: u64, name: Option<&str>) -> usize {
        let known = match name {
            Some(name) => self.nodes.get(name),
            None => self.nameless.get(&process),
        };
        if let Some(&node) = known {
            return node;
        }
        let node = self.history.nodes.len();
        match name {
            Some(name) => drop(self.nodes.insert(name.to_owned(), node)),
            None => drop(self.nameless.insert(process, node)),
        }
        self.history.nodes.push(NodeRecord {
            name: name.map_or_else(|| format!("process {process}"), str::to_owned),
            // Faults are not written there, so nobody is blamed for silence.
            judged: false,
            served: 0,
        });
        node
    }
}

fn value(event: &HistoryEvent) -> Value {
    Value::Json(event.value.unwrap_or("null").into())
}

/// Why an operation did not end ok: a word, or a list that begins with one.
fn cause(error: Option<&str>) -> Cause {
    let json = error.unwrap_or("null");
    let (kind, text) = match serde_json::from_str(json) {
        Ok(both) => both,
        Err(_) => (serde_json::from_str(json).unwrap_or_default(), short(json)),
    };
    Cause {
        kind,
        text,
        touched: false,
    }
}
