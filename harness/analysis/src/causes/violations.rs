//! Groups identical protocol violations of different nodes, such as crashes with one traceback.

use std::collections::BTreeMap;

use swelkie_checkers::{Anomaly, History};
use swelkie_protocol::text::list;

use super::Cause;

/// The maximum number of nodes to list by name.
const MAX_NAMES: usize = 8;

/// Returns one cause for each group of similar protocol violations.
pub(super) fn find(anomalies: &[Anomaly], history: &History) -> Vec<Cause> {
    let mut groups: BTreeMap<(&str, String), Vec<usize>> = BTreeMap::new();
    for (index, anomaly) in anomalies.iter().enumerate() {
        // Anomalies from checkers refer to operations, to a value or to an assertion.
        let is_violation =
            anomaly.operations.is_empty() && anomaly.value.is_none() && anomaly.assertion.is_none();
        if is_violation && anomaly.node_name.is_some() {
            let key = (&*anomaly.kind, signature(anomaly));
            groups.entry(key).or_default().push(index);
        }
    }
    let causes = groups.into_iter().map(|((kind, _), indices)| {
        let first = &anomalies[indices[0]];
        let others = indices[1..].iter();
        let others: Vec<&str> = others
            .filter_map(|&index| anomalies[index].node_name.as_deref())
            .collect();
        // The signature ignores numbers, which can be times and ids, but also exit statuses.
        let is_identical = indices
            .iter()
            .map(|&index| &anomalies[index])
            .all(|other| outline(other) == outline(first));
        let what = if is_identical {
            "the same"
        } else {
            "something similar"
        };
        let text = match others.as_slice() {
            [] => String::new(),
            others => format!(
                "{}\n{what} happened on {}",
                first.text,
                list(others, MAX_NAMES)
            ),
        };
        Cause {
            key: match exception_name(&first.text) {
                Some(exception) => format!("{kind}/{exception}"),
                None => kind.to_owned(),
            },
            cases: [(kind.to_owned(), indices.len() as u64)].into(),
            text,
            faults: Vec::new(),
            anomalies: indices,
        }
    });
    let mut causes: Vec<Cause> = causes.collect();
    // If all nodes crashed, attribute the missing final reads and failed operations to the crash.
    let all_crashed = anomalies
        .iter()
        .position(|anomaly| anomaly.kind == "all-crashed");
    if let Some(crash) = (causes.iter_mut())
        .find(|cause| all_crashed.is_some() && cause.cases.contains_key("crashed"))
    {
        let is_consequence = |anomaly: &Anomaly| {
            let was_down = |&index: &usize| {
                let cause = history.operations[index].cause.as_ref();
                cause.is_some_and(|cause| cause.kind == "node-down")
            };
            match &*anomaly.kind {
                "all-crashed" => true,
                "no-final-read" => anomaly.node_name.is_none(),
                "never-succeeded" => anomaly.operations.iter().all(was_down),
                _ => false,
            }
        };
        for (index, anomaly) in anomalies
            .iter()
            .enumerate()
            .filter(|(_, anomaly)| is_consequence(anomaly))
        {
            crash.anomalies.push(index);
            *crash.cases.entry(anomaly.kind.to_string()).or_default() += 1;
        }
    }
    causes
}

/// Returns the first and last lines of an anomaly's text, with the node's name masked.
fn outline(anomaly: &Anomaly) -> String {
    let first = anomaly.text.lines().next().unwrap_or_default();
    let last = anomaly.text.lines().next_back().unwrap_or_default();
    let lines = format!("{first}\n{last}");
    match &anomaly.node_name {
        Some(node) => lines.replace(node, "#"),
        None => lines,
    }
}

/// Returns the part of an anomaly that is the same on every node: its outline without numbers.
fn signature(anomaly: &Anomaly) -> String {
    let lines = outline(anomaly);
    let mut masked = String::new();
    for c in lines.chars() {
        match c.is_ascii_digit() {
            true if masked.ends_with('#') => {}
            true => masked.push('#'),
            false => masked.push(c),
        }
    }
    masked
}

/// Returns the name of the exception that ends a traceback, such as `KeyError`.
fn exception_name(text: &str) -> Option<&str> {
    let last = text.lines().skip(1).last()?.trim();
    let name = last.split(':').next()?;
    let is_name = name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._".contains(c));
    let has_suffix = ["Error", "Exception"]
        .iter()
        .any(|suffix| name.ends_with(suffix));
    (is_name && has_suffix).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_exit_statuses_are_not_the_same() {
        let crash = |node: &str, status| Anomaly {
            node_name: Some(node.to_owned()),
            ..Anomaly::new("crashed", format!("{node} exited with status {status}"))
        };
        for (status, expected) in [(1, "the same happened"), (2, "something similar happened")] {
            let causes = find(&[crash("n0", 1), crash("n1", status)], &History::default());
            assert!(causes[0].text.contains(expected), "{causes:?}");
        }
    }
}
