//! Infers which fields of a user-written node's messages contain values.
//!
//! Values are usually small integers, and so are hop counts, rounds, terms and sizes. Causality
//! distinguishes them: a node cannot forward a value that it has not received, whereas a counter
//! is independent of what the node has received.
//!
//! ```text
//!   c1 ─ broadcast 0 ─► n0 ─ {"type":"sync","seen":[0],"round":1} ─► n1
//!                                            ▲          ▲
//!                          n0 has 0: possible┘          └ n0 lacks 1: `sync.round` is ruled out
//! ```
//!
//! A field is a message type and a key path, such as `sync.log.*.seen[]`. All positions of an
//! array share one path, as do all keys that are numbers or node names. Strings and keys that
//! consist of digits are treated as integers, because Go encodes sets as `{"3":{}}`. The keys
//! `type`, `msg_id`, `in_reply_to`, `id`, `offset`, `src`, `dest`, `time`, `timestamp` and `ts`
//! are skipped.
//!
//! A field is a *carrier* of values if all of these hold:
//!
//! 1. It never held a value that its sender could not yet have received, either from a client or
//!    through a field that had not been ruled out.
//! 2. At most 5 % of its contents are not values.
//! 3. It does not hold only the oldest values, as a slow counter would. With the `k` values so far
//!    ranked by arrival, the mean rank in the field is at least `k / 4`. This is measured once
//!    `k` reaches 8.
//!
//! The inference has two limits. An acknowledgment that repeats values counts as a carrier, and
//! values embedded in longer strings are not found.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use rustc_hash::FxHashSet;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};
use swelkie_checkers::ValueId;

use super::values::{AddedValues, plain_integer};

/// The keys whose contents are skipped.
const SKIPPED: [&str; 9] = [
    "msg_id",
    "in_reply_to",
    "id",
    "offset",
    "src",
    "dest",
    "time",
    "timestamp",
    "ts",
];
/// The maximum number of distinct key paths. Further paths are merged with their parents.
const MAX_PATHS: usize = 4096;
/// The maximum number of keys per object, and of message types. Further keys count as data.
const MAX_KEYS: usize = 64;

/// The number of values from which the rank test (rule 3) applies.
const MIN_VALUES_FOR_RANK_TEST: u32 = 8;

type KeyPath = u32;
type Kind = u32;

/// A message type and a key path.
pub(super) type Field = (Kind, KeyPath);

/// The message types and key paths seen so far. The paths form a tree.
pub(super) struct Fields {
    known_names: FxHashSet<String>,
    paths: Vec<PathNode>,
    /// Each message type, and `true` if a service sent it.
    kinds: Vec<(String, bool)>,
}

#[derive(Default)]
struct PathNode {
    label: String,
    children: Vec<(String, KeyPath)>,
}

impl Fields {
    const ROOT: KeyPath = 0;

    /// Creates an empty table. `names` are the names of the nodes and services.
    pub(super) fn new<'a>(names: impl Iterator<Item = &'a str>) -> Fields {
        Fields {
            known_names: names.map(str::to_owned).collect(),
            paths: vec![PathNode::default()],
            kinds: Vec::new(),
        }
    }

    fn child(&mut self, parent: KeyPath, key: &str) -> KeyPath {
        let children = &self.paths[parent as usize].children;
        if let Some((_, path)) = children.iter().find(|(name, _)| name == key) {
            return *path;
        }
        let is_data = self.known_names.contains(key)
            || (!key.is_empty() && key.bytes().all(|byte| byte.is_ascii_digit()));
        if key != "*" && (is_data || children.len() >= MAX_KEYS) {
            return self.child(parent, "*");
        }
        if self.paths.len() >= MAX_PATHS {
            return parent;
        }
        let path = self.paths.len() as KeyPath;
        let parent_label = &self.paths[parent as usize].label;
        let dot = if parent_label.is_empty() || key.starts_with(['[', '{']) {
            ""
        } else {
            "."
        };
        let label = format!("{parent_label}{dot}{key}");
        self.paths.push(PathNode {
            label,
            children: Vec::new(),
        });
        self.paths[parent as usize]
            .children
            .push((key.to_owned(), path));
        path
    }

    fn kind(&mut self, name: &str, service: bool) -> Kind {
        let existing = self
            .kinds
            .iter()
            .position(|(kind, from_service)| kind == name && *from_service == service);
        let index = existing.unwrap_or_else(|| {
            if self.kinds.len() < MAX_KEYS {
                self.kinds.push((name.to_owned(), service));
            }
            self.kinds.len() - 1
        });
        index as Kind
    }

    /// Formats a field as `gossip.messages[]`.
    fn label(&self, (kind, path): Field) -> String {
        let (kind, path) = (
            &self.kinds[kind as usize].0,
            &self.paths[path as usize].label,
        );
        let dot = if path.is_empty() || path.starts_with('[') {
            ""
        } else {
            "."
        };
        format!("{kind}{dot}{path}")
    }
}

/// The scalars in one body, each with its key path and, if it is an added value, its id.
#[derive(Default)]
pub(super) struct Candidates {
    kind: Kind,
    values: Vec<(KeyPath, Option<ValueId>)>,
}

impl Candidates {
    /// Returns the added values with their key paths, sorted and deduplicated.
    fn sorted_values(&mut self) -> Box<[(KeyPath, ValueId)]> {
        self.values.sort_unstable();
        self.values.dedup();
        self.values
            .iter()
            .filter_map(|&(path, value_id)| Some((path, value_id?)))
            .collect()
    }
}

/// Collects the candidates in `body` into `found`. Returns `false` if the body is malformed.
pub(super) fn scan(
    body: &[u8],
    service: bool,
    added: &AddedValues,
    paths: &mut Fields,
    found: &mut Candidates,
) -> bool {
    found.values.clear();
    let mut kind = None;
    let scanner = Scanner {
        paths,
        added,
        values: &mut found.values,
        kind: &mut kind,
        path: Fields::ROOT,
        is_top_level: true,
    };
    let mut json = serde_json::Deserializer::from_str(str::from_utf8(body).unwrap_or_default());
    let parsed = scanner.deserialize(&mut json).is_ok();
    found.kind = paths.kind(kind.as_deref().unwrap_or(""), service);
    parsed
}

struct Scanner<'a, 'de> {
    paths: &'a mut Fields,
    added: &'a AddedValues,
    values: &'a mut Vec<(KeyPath, Option<ValueId>)>,
    kind: &'a mut Option<Cow<'de, str>>,
    path: KeyPath,
    is_top_level: bool,
}

impl<'de> Scanner<'_, 'de> {
    fn below(&mut self, key: &str) -> Scanner<'_, 'de> {
        let path = self.paths.child(self.path, key);
        self.at_path(path)
    }

    fn at_path(&mut self, path: KeyPath) -> Scanner<'_, 'de> {
        Scanner {
            path,
            paths: self.paths,
            added: self.added,
            values: self.values,
            kind: self.kind,
            is_top_level: false,
        }
    }

    fn push(&mut self, value_id: Option<ValueId>) {
        self.values.push((self.path, value_id));
    }

    fn push_json(&mut self, value: &(impl Serialize + ?Sized)) {
        let text = || serde_json::to_string(value).ok();
        let value_id = if self.added.has_others() {
            text().and_then(|text| self.added.find(&text))
        } else {
            None
        };
        self.push(value_id);
    }
}

impl<'de> DeserializeSeed<'de> for Scanner<'_, 'de> {
    type Value = ();
    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Scanner<'_, 'de> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_u64<E>(mut self, value: u64) -> Result<(), E> {
        let value_id = self.added.find_integer(value);
        self.push(value_id);
        Ok(())
    }

    fn visit_i64<E>(mut self, value: i64) -> Result<(), E> {
        self.push_json(&value);
        Ok(())
    }

    fn visit_f64<E>(mut self, value: f64) -> Result<(), E> {
        self.push_json(&value);
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(mut self, value: &str) -> Result<(), E> {
        match plain_integer(value.as_bytes()).and_then(|integer| self.added.find_integer(integer)) {
            Some(value_id) => self.push(Some(value_id)),
            None => self.push_json(value),
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<(), A::Error> {
        let entries = self.paths.child(self.path, "[]");
        while list.next_element_seed(self.at_path(entries))?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        while let Some(ObjectKey(key)) = map.next_key()? {
            if self.is_top_level && key == "type" {
                let kind: TypeField = map.next_value()?;
                *self.kind = kind.0;
            } else if SKIPPED.contains(&&*key) {
                map.next_value::<IgnoredAny>()?;
            } else {
                if let Some(integer) = plain_integer(key.as_bytes()) {
                    let value_id = self.added.find_integer(integer);
                    self.below("{}").push(value_id);
                }
                map.next_value_seed(self.below(&key))?;
            }
        }
        Ok(())
    }
}

#[derive(Deserialize)]
struct ObjectKey<'a>(#[serde(borrow)] Cow<'a, str>);

/// A `type` field, or `None` if it is not a string, which some programs send.
struct TypeField<'a>(Option<Cow<'a, str>>);

impl<'de> Deserialize<'de> for TypeField<'de> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        let raw: &'de serde_json::value::RawValue = Deserialize::deserialize(json)?;
        Ok(TypeField(
            serde_json::from_str::<ObjectKey>(raw.get())
                .ok()
                .map(|key| key.0),
        ))
    }
}

/// Statistics on the contents of one field.
#[derive(Clone, Copy, Default)]
struct FieldCounts {
    /// The number of values that the sender could have received.
    possible: u64,
    /// The number of values that the sender could not have received.
    impossible: u64,
    /// The number of scalars that are not added values.
    others: u64,
    /// The number of possible values that were included in the rank test.
    ranked: u64,
    /// The sum of their relative ranks: rank by arrival, divided by the number of values so far.
    rank_sum: f64,
}

impl FieldCounts {
    fn is_carrier(&self) -> bool {
        let values = self.possible + self.others;
        self.impossible == 0
            && self.possible > 0
            && self.others * 20 <= values
            && self.rank_sum * 4.0 >= self.ranked as f64
    }
}

/// The inference state. Sends and deliveries must be reported in journal order.
pub(super) struct Learner {
    counts: BTreeMap<Field, FieldCounts>,
    /// For each endpoint, a bit set of the values that it could have received.
    may_know: Vec<Vec<u64>>,
    /// For each value, its rank by arrival starting at 1, or 0 if it has not arrived.
    ranks: Vec<u32>,
    arrived_count: u32,
    /// The number of messages between nodes and services that contained any candidate.
    messages: u64,
}

/// The values that an in-flight message may be delivering.
pub(super) struct CandidateValues {
    kind: Kind,
    values: Box<[(KeyPath, ValueId)]>,
}

impl CandidateValues {
    /// Returns `true` if the message contains no added values.
    pub(super) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }
}

impl Learner {
    pub(super) fn new(endpoints: usize, values: usize) -> Learner {
        Learner {
            counts: BTreeMap::new(),
            may_know: vec![vec![0; values.div_ceil(64)]; endpoints],
            ranks: vec![0; values],
            arrived_count: 0,
            messages: 0,
        }
    }

    /// Records that a client request delivered a value to `dest`.
    pub(crate) fn on_request(&mut self, dest: u32, value_id: ValueId) {
        let rank = &mut self.ranks[value_id as usize];
        if *rank == 0 {
            self.arrived_count += 1;
            *rank = self.arrived_count;
        }
        self.mark_known(dest, value_id);
    }

    /// Records a message sent by a node or service, and returns the values that it may deliver.
    pub(super) fn on_send(&mut self, src: u32, found: &mut Candidates) -> CandidateValues {
        self.messages += u64::from(!found.values.is_empty());
        let known = &self.may_know[src as usize];
        for group in found.values.chunk_by(|a, b| a.0 == b.0) {
            let stats = self.counts.entry((found.kind, group[0].0)).or_default();
            for &(_, value_id) in group {
                let Some(value_id) = value_id else {
                    stats.others += 1;
                    continue;
                };
                if known[value_id as usize / 64] >> (value_id % 64) & 1 == 1 {
                    let rank = self.ranks[value_id as usize];
                    stats.possible += 1;
                    if self.arrived_count >= MIN_VALUES_FOR_RANK_TEST {
                        stats.ranked += 1;
                        stats.rank_sum += f64::from(rank) / f64::from(self.arrived_count);
                    }
                } else {
                    stats.impossible += 1;
                }
            }
        }
        CandidateValues {
            kind: found.kind,
            values: found.sorted_values(),
        }
    }

    /// Records the delivery of a message from a node or service.
    pub(super) fn on_deliver(&mut self, dest: u32, message: &CandidateValues) {
        for group in message.values.chunk_by(|a, b| a.0 == b.0) {
            let stats = self.counts.get(&(message.kind, group[0].0));
            if stats.is_some_and(|stats| stats.impossible == 0) {
                group
                    .iter()
                    .for_each(|&(_, value_id)| self.mark_known(dest, value_id));
            }
        }
    }

    fn mark_known(&mut self, dest: u32, value_id: ValueId) {
        self.may_know[dest as usize][value_id as usize / 64] |= 1 << (value_id % 64);
    }

    /// Returns the fields that were inferred to be carriers.
    pub(super) fn carriers(&self, paths: Fields) -> Carriers {
        let carriers = self.counts.iter().filter(|(_, stats)| stats.is_carrier());
        let fields: BTreeSet<Field> = carriers.map(|(&field, _)| field).collect();
        Carriers {
            fields,
            paths,
            found: Candidates::default(),
            saw_data: self.messages > 0,
        }
    }
}

/// The fields that were inferred to contain values.
pub(super) struct Carriers {
    fields: BTreeSet<Field>,
    paths: Fields,
    found: Candidates,
    saw_data: bool,
}

impl Carriers {
    /// Appends the values in the carriers of `body` to `into`. Returns `false` if it is malformed.
    pub(super) fn extract(
        &mut self,
        body: &[u8],
        service: bool,
        added: &AddedValues,
        into: &mut Vec<ValueId>,
    ) -> bool {
        let parsed = scan(body, service, added, &mut self.paths, &mut self.found);
        let kind = self.found.kind;
        for group in self.found.values.chunk_by(|a, b| a.0 == b.0) {
            if self.fields.contains(&(kind, group[0].0)) {
                into.extend(group.iter().filter_map(|value| value.1));
            }
        }
        parsed
    }

    /// Returns the carriers' names, such as `gossip.messages[]`.
    pub(super) fn labels(&self) -> Vec<String> {
        let mut labels: Vec<String> = self
            .fields
            .iter()
            .map(|&field| self.paths.label(field))
            .collect();
        labels.dedup();
        labels
    }

    /// Returns `true` if messages contained data, but no field qualified as a carrier.
    pub(crate) fn inference_failed(&self) -> bool {
        self.saw_data && self.fields.is_empty()
    }
}
