//! The checker's decision for each value on each node. Reports display it, and never work out for
//! themselves which values are missing.

use std::iter::repeat_n;

use itertools::Itertools as _;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::history::{History, Value};
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Anomaly;

/// The state of one value on one node. If several apply, the last variant wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Presence {
    /// The run has not decided, for example because the node has no final read.
    NotChecked,
    /// The node lacks the value, and need not have it.
    NotRequired,
    /// The node's last read returned the value.
    Present,
    /// A read during the run lacked the value, although it had to return it.
    Lapsed,
    /// A read returned the value although it must not, or returned it twice.
    WronglyPresent,
    /// A final read lacks the value, although it has to return it.
    Missing,
}

/// The letter that stands for each state in a file, in the order of the variants.
const LETTERS: [(Presence, char); 6] = [
    (Presence::NotChecked, 'u'),
    (Presence::NotRequired, 'n'),
    (Presence::Present, 'p'),
    (Presence::Lapsed, 'l'),
    (Presence::WronglyPresent, 'w'),
    (Presence::Missing, 'm'),
];

/// The limit on the values in a file, which keeps a damaged count from exhausting the memory.
const MAX_STORED_VALUES: usize = 1 << 28;

impl Presence {
    /// Returns `true` if the state makes a run invalid.
    #[must_use]
    pub fn is_wrong(self) -> bool {
        self > Presence::Present
    }

    fn proved_by(anomaly: &Anomaly) -> Option<Presence> {
        match anomaly.kind {
            _ if anomaly.inconclusive || anomaly.from_checker => None,
            AnomalyKind::Lost | AnomalyKind::Partial => Some(Presence::Missing),
            AnomalyKind::Vanished | AnomalyKind::StaleRead => Some(Presence::Lapsed),
            AnomalyKind::Unexpected
            | AnomalyKind::FailedButVisible
            | AnomalyKind::Duplicate
            | AnomalyKind::Leaked => Some(Presence::WronglyPresent),
            _ => None,
        }
    }
}

/// The [`Presence`] of each value on each node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Whereabouts {
    /// One entry for each node, or none if the history is not that of a set.
    pub nodes: Vec<NodeValues>,
    /// The JSON text of the values that an anomaly names, but that no client had added before the
    /// final reads. See [`Whereabouts::for_report`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<String>,
}

/// The states of all values on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeValues {
    /// `true` if the node's final state is checked.
    pub checked: bool,
    /// The states by value. A file has them as runs of equal states, such as `412p 3m`.
    #[serde(serialize_with = "write_runs", deserialize_with = "read_runs")]
    pub states: Vec<Presence>,
}

impl Whereabouts {
    /// Returns `true` if no set was checked.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Returns `true` if every node is known to have ended up with all values that it must have.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        let mut states = self.nodes.iter().flat_map(|row| &row.states);
        !self.is_empty()
            && !states.any(|state| matches!(state, Presence::Missing | Presence::NotChecked))
    }

    /// Returns the state of `value` on `node`. Unknown values and nodes count as not checked.
    #[must_use]
    pub fn get(&self, value: ValueId, node: usize) -> Presence {
        let row = self.nodes.get(node);
        let state = row.and_then(|row| row.states.get(value as usize));
        state.copied().unwrap_or(Presence::NotChecked)
    }

    /// Returns the checked nodes, except those that rightly lack `value`.
    pub fn recipients(&self, value: ValueId) -> impl Iterator<Item = usize> {
        let checked = self.nodes.iter().positions(|row| row.checked);
        checked.filter(move |&node| self.get(value, node) != Presence::NotRequired)
    }

    /// Records that `state` applies to `value` on `node`.
    pub(super) fn mark(&mut self, value: ValueId, node: usize, state: Presence) {
        let cell = &mut self.nodes[node].states[value as usize];
        *cell = state.max(*cell);
    }

    /// Returns the states that agree with the `anomalies` of the final verdict. For example, a
    /// missing value counts as not checked if its loss was excused.
    ///
    /// The result numbers the values in the order in which clients added them, followed by
    /// [`Whereabouts::others`]. The reader of a stored run then need not parse the reads to know
    /// the numbers.
    #[must_use]
    pub fn for_report(&self, history: &History, anomalies: &[Anomaly]) -> Whereabouts {
        let mut report = Whereabouts::default();
        if self.is_empty() {
            return report;
        }

        // For each value of the report, its id in `history` if it has one, and the reverse.
        let mut ids = Vec::new();
        let mut numbers = vec![None; history.values.len()];
        for operation in &history.operations {
            if let Value::Interned(id) = operation.input
                && numbers[id as usize].is_none()
            {
                numbers[id as usize] = Some(ids.len());
                ids.push(Some(id));
            }
        }

        // Also mark the cell of each listed anomaly, because other checks can have found it, such
        // as that of the reads which follow the final ones.
        let added_count = ids.len();
        let mut marks = Vec::new();
        for anomaly in anomalies {
            let (Some(state), Some(text), Some(node)) =
                (Presence::proved_by(anomaly), &anomaly.value, anomaly.node)
            else {
                continue;
            };
            let id = history.values.find(text);
            let number = if let Some(number) = id.and_then(|id| numbers[id as usize]) {
                number
            } else if let Some(index) = report.others.iter().position(|other| other == text) {
                added_count + index
            } else {
                report.others.push(text.clone());
                ids.push(id);
                ids.len() - 1
            };
            marks.push((number as ValueId, node, state));
        }

        let proved = anomalies.iter().filter_map(Presence::proved_by);
        let proved: Vec<Presence> = proved.dedup().collect();
        for (node, row) in self.nodes.iter().enumerate() {
            let states = ids.iter().map(|id| match id.map(|id| self.get(id, node)) {
                Some(state) if !state.is_wrong() || proved.contains(&state) => state,
                _ => Presence::NotChecked,
            });
            report.nodes.push(NodeValues {
                checked: row.checked,
                states: states.collect(),
            });
        }
        for (value, node, state) in marks {
            report.mark(value, node, state);
        }
        report
    }
}

fn write_runs<S: Serializer>(states: &[Presence], serializer: S) -> Result<S::Ok, S::Error> {
    let runs = states.chunk_by(Presence::eq).map(|run| {
        let (_, letter) = LETTERS[run[0] as usize];
        format!("{}{letter}", run.len())
    });
    serializer.collect_str(&runs.format(" "))
}

fn read_runs<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Presence>, D::Error> {
    let mut states = Vec::new();
    for run in String::deserialize(deserializer)?.split_whitespace() {
        let (state, count): (Presence, usize) = LETTERS
            .iter()
            .find_map(|&(state, letter)| Some((state, run.strip_suffix(letter)?.parse().ok()?)))
            .filter(|&(_, count)| count <= MAX_STORED_VALUES - states.len())
            .ok_or_else(|| D::Error::custom("expected runs of states, such as `412p 3m`"))?;
        states.extend(repeat_n(state, count));
    }
    Ok(states)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Phase::Final;
    use crate::set::{Rules, check};
    use crate::testing::{HistoryBuilder, fail, info, ok};

    #[test]
    fn report_marks_only_what_the_verdict_proves() {
        let mut builder = HistoryBuilder::new(3);
        builder.add(0, 0, ok(1, 2));
        builder.add(0, 2, info(3, 4));
        builder.add(0, 3, info(5, 6));
        builder.add(0, 4, fail(7, 8));
        // Nobody has added the value 1, and n2 has no final read.
        builder.read(0, Final, ok(10, 11), &[0, 1, 2]);
        builder.read(1, Final, ok(10, 11), &[0]);
        let history = builder.build();
        let verdict = check(&history, &Rules::G_SET);

        let stored = |anomalies: &[Anomaly]| {
            let report = verdict.whereabouts.for_report(&history, anomalies);
            let json = serde_json::to_value(&report).unwrap();
            assert_eq!(Whereabouts::deserialize(&json).unwrap(), report);
            [0, 1, 2].map(|node| json["nodes"][node]["states"].clone())
        };
        assert_eq!(
            stored(&verdict.anomalies),
            ["2p 2n 1w", "1p 1m 3n", "2u 3n"]
        );
        assert_eq!(stored(&[]), ["2p 2n", "1p 1u 2n", "2u 2n"]);
    }
}
