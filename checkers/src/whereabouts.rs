//! The checker's decision for each value on each node. Reports display it, and never work out for
//! themselves which values are missing.

use std::iter::repeat_n;

use itertools::Itertools as _;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::value_table::ValueId;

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
    pub(crate) fn mark(&mut self, value: ValueId, node: usize, state: Presence) {
        let cell = &mut self.nodes[node].states[value as usize];
        *cell = state.max(*cell);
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
