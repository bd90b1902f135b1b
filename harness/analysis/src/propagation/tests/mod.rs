//! Test helpers. Journals are written in a shorthand with one event per line and times in
//! milliseconds:
//!
//! ```text
//!   10 send 1 c3 n0 {"type":"broadcast","message":17,"msg_id":1}
//!   10 deliver 1
//!   90 drop 2 partition partition-1
//!   95 duplicate 3 dup-1
//! ```

mod inference;
mod metrics;
mod paths;
mod reads;

use std::io::BufRead;

use swelkie_checkers::set::{NodeValues, Presence, Whereabouts};
use swelkie_checkers::{
    Anomaly, AnomalyKind, History, MissingValue, Nanos, NodeRecord, Operation, Outcome, Phase,
    Value, ValueId, Verdict,
};
use swelkie_engine::FaultRecord;

use super::{Path, Propagation, Query, Selection};
use crate::causes::explain_values;

/// Converts milliseconds to nanoseconds.
pub(super) fn ms(milliseconds: u64) -> Nanos {
    milliseconds * 1_000_000
}

/// The inputs of a propagation analysis.
pub(super) struct Run {
    pub history: History,
    pub journal: String,
    pub builtin: bool,
    pub services: Vec<&'static str>,
}

impl Run {
    /// Creates a run of `nodes` built-in nodes from events in shorthand.
    pub(super) fn new(nodes: usize, events: &str) -> Run {
        let record = |index| NodeRecord {
            name: format!("n{index}"),
            checked: true,
            last_served: 0,
        };
        let history = History {
            nodes: (0..nodes).map(record).collect(),
            ..History::default()
        };
        Run {
            history,
            journal: journal(events),
            builtin: true,
            services: Vec::new(),
        }
    }

    /// Marks the nodes as external programs, so that carriers must be inferred.
    pub(super) fn external(self) -> Run {
        Run {
            builtin: false,
            ..self
        }
    }

    /// Appends an add of `json` to `node`, invoked at `time_ms` and acknowledged 1 ms later.
    pub(crate) fn with_add(mut self, node: usize, json: &str, time_ms: u64) -> Run {
        let value = self.history.values.intern(json).unwrap();
        self.history.completions.push(self.history.operations.len());
        self.history.operations.push(Operation {
            process: 0,
            client: 0,
            node,
            incarnation: 0,
            phase: Phase::Main,
            f: "broadcast",
            input: Value::Interned(value),
            invoked: ms(time_ms),
            prior_completions: 0,
            completed: Some(ms(time_ms + 1)),
            outcome: Outcome::Ok,
            output: Value::Nothing,
            cause: None,
        });
        self
    }

    /// Runs the analysis, tracing the values that `anomalies` refer to.
    pub(crate) fn analyze_for(&self, anomalies: &[Anomaly]) -> Propagation {
        let mut verdict = Verdict::valid();
        verdict.anomalies = anomalies.to_vec();
        let query = Query {
            history: &self.history,
            services: &self.services,
            builtin: self.builtin,
            selection: Selection::Missing(&verdict),
            source: None,
        };
        let open = || Ok(Box::new(self.journal.as_bytes()) as Box<dyn BufRead>);
        Propagation::read(&query, &open).expect("reading memory does not fail")
    }

    pub(super) fn analyze(&self) -> Propagation {
        self.analyze_for(&[])
    }

    /// Returns the decision of a checker that found every value on every node.
    pub(super) fn all_present(&self) -> Whereabouts {
        let nodes = self.history.nodes.iter().map(|node| NodeValues {
            checked: node.checked,
            states: vec![Presence::Present; self.history.values.len()],
        });
        Whereabouts {
            nodes: nodes.collect(),
            others: Vec::new(),
        }
    }

    /// Returns the id of a value.
    pub(super) fn value(&self, json: &str) -> ValueId {
        self.history.values.clone().intern(json).unwrap()
    }

    /// Returns the time in milliseconds at which a value first reached each node.
    pub(crate) fn first_arrivals(&self, json: &str) -> Vec<Option<u64>> {
        let propagation = self.analyze();
        let value = self.value(json);
        let first = |node| {
            propagation
                .first_arrival(value, node)
                .map(|time| time / 1_000_000)
        };
        (0..self.history.nodes.len()).map(first).collect()
    }

    /// Returns the path of a value.
    pub(super) fn path(&self, json: &str) -> Path {
        let path = self.analyze_for(&[lost(json, 0)]).path(self.value(json));
        path.expect("the value is traced")
    }

    /// Describes the hops that brought a value to a node, as in `c3 → n0 → n1`.
    pub(super) fn route(&self, json: &str, node: usize) -> String {
        let path = self.path(json);
        let mut names = Vec::new();
        let mut next = path.endpoints[node].latest;
        while let Some(index) = next {
            let arrival = &path.arrivals[index];
            names.push(arrival.to.as_str());
            next = arrival.parent;
            if next.is_none() {
                names.push(arrival.from.as_str());
            }
        }
        names.reverse();
        names.join(" → ")
    }

    /// Explains why a node lacks a value.
    pub(super) fn explain(&self, json: &str, node: usize, faults: &[FaultRecord]) -> String {
        let missing = MissingValue {
            kind: AnomalyKind::Lost,
            value: self.value(json),
            nodes: vec![node],
        };
        let propagation = self.analyze_for(&[lost(json, node)]);
        explain_values(&[&missing], &propagation, &self.history, faults)
            .concat()
            .concat()
    }
}

/// Returns the anomaly that reports a value as lost on a node.
pub(super) fn lost(json: &str, node: usize) -> Anomaly {
    Anomaly {
        value: Some(json.to_owned()),
        node: Some(node),
        ..Anomaly::new("lost", "")
    }
}

/// Expands events in shorthand to the lines of `messages.jsonl`.
pub(super) fn journal(events: &str) -> String {
    events
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .map(line)
        .collect()
}

fn line(event: &str) -> String {
    let mut tokens = event.splitn(6, ' ');
    let mut token = || tokens.next().unwrap_or_default();
    let time = token().parse().map(ms).unwrap();
    let event = token();
    let id = token();
    let head = format!(r#"{{"time":{time},"event":"{event}","id":{id}"#);
    let first = token();
    let second = token();
    let rest = token();
    match event {
        "send" if rest.starts_with('{') => {
            format!("{head},\"src\":\"{first}\",\"dest\":\"{second}\",\"body\":{rest}}}\n")
        }
        "send" => format!("{head},\"src\":\"{first}\",\"dest\":\"{second}\",{rest}}}\n"),
        "drop" if second.is_empty() => format!("{head},\"reason\":\"{first}\"}}\n"),
        "drop" => format!("{head},\"reason\":\"{first}\",\"fault\":\"{second}\"}}\n"),
        "duplicate" => format!("{head},\"fault\":\"{first}\"}}\n"),
        _ => format!("{head}}}\n"),
    }
}
