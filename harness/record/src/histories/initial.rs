//! Registers that start with a value other than null.
//!
//! The checkers assume null. `lin-kv` gets a write of the initial value before the history.
//! That would be unsound for transactions, because most models may order such a write after other
//! transactions, so their decoder replaces reads of the initial value with null instead.

use std::str::FromStr;

use rustc_hash::FxHashSet;
use swelkie_checkers::{History, Operation, Outcome, Phase, Value, Verdict, canonical};
use swelkie_workloads::Workload;
use swelkie_workloads::recorded::with_value;

use super::{add_node, edn};

/// The value of every register before its first write, as canonical JSON.
#[derive(Clone, Debug)]
pub struct InitialValue(pub(super) String);

impl FromStr for InitialValue {
    type Err = &'static str;

    /// Parses one JSON or EDN value. A bare word is an EDN symbol, and thus a string.
    fn from_str(text: &str) -> Result<InitialValue, Self::Err> {
        let from_edn = || {
            let (mut parser, mut json) = (edn::Parser { rest: text }, String::new());
            parser.form(&mut json, 0).ok()?;
            let is_whole = edn::skip_blanks(parser.rest).is_empty();
            canonical(&json).ok().filter(|_| is_whole)
        };
        let json = canonical(text).ok().or_else(from_edn);
        json.map(InitialValue)
            .ok_or("expected one JSON or EDN value, such as 0 or '\"\"'")
    }
}

/// Checks a `lin-kv` history as if an extra client had first written `initial` to every key.
pub(super) fn check_registers(
    workload: &dyn Workload,
    history: &History,
    initial: &InitialValue,
) -> Verdict {
    let mut extended = History {
        nodes: history.nodes.clone(),
        ..History::default()
    };
    let node = add_node(&mut extended, "the initial state".to_owned());
    let last_client = history.operations.iter().map(|one| one.client).max();
    let (mut keys, mut sessions) = (FxHashSet::default(), FxHashSet::default());
    for operation in &history.operations {
        let (key, value) = with_value(operation, &initial.0);
        if !sessions.insert((operation.process, key)) {
            continue;
        }
        // Evidence also reports on sequential consistency, which ignores real time. A read by
        // each further process keeps the write first in that order too.
        let (f, output) = match keys.insert(key) {
            true => ("write", Value::Nothing),
            false => ("read", value.clone()),
        };
        extended.operations.push(Operation {
            process: operation.process,
            client: last_client.unwrap_or(0).saturating_add(1),
            node,
            incarnation: 0,
            phase: Phase::Main,
            f,
            input: value,
            invoked: 0,
            after: extended.operations.len(),
            completed: Some(0),
            outcome: Outcome::Ok,
            output,
            cause: None,
        });
    }
    let count = extended.operations.len();
    let recorded = history.operations.iter().map(|operation| Operation {
        after: operation.after + count,
        ..operation.clone()
    });
    extended.operations.extend(recorded);
    let completions = history.completions.iter().map(|index| index + count);
    extended.completions = (0..count).chain(completions).collect();

    let mut verdict = workload.check(&extended);
    for anomaly in &mut verdict.anomalies {
        let indices = anomaly.operations.iter();
        anomaly.operations = indices
            .filter_map(|index| index.checked_sub(count))
            .collect();
    }
    verdict
}
