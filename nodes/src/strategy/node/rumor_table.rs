//! Translates between JSON values and the small integers (rumors) by which a strategy refers to
//! them, and likewise between node ids and peers.
//!
//! A value is interned as soon as it appears in a message. It becomes visible to clients only when
//! the strategy delivers it.

use std::borrow::Cow;
use std::cell::{RefCell, RefMut};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::{NodeId, Seed};

use crate::roster::Roster;
use crate::strategy::{Attributes, Names, Peer, Priority, Rumor, Sensitivity};
use crate::values::{Values, canonical};

/// A node's interned values and the cluster's members.
#[derive(Debug, Default)]
pub(super) struct RumorTable {
    members: Arc<Roster>,
    values: Values,
    /// The key of each rumor, which is a hash of its value. Keys are computed on demand, because
    /// most strategies never use them.
    keys: RefCell<RumorKeys>,
    /// The attributes of the rumors that have non-default ones.
    attributes: FxHashMap<Rumor, Attributes>,
    /// The rumors that are visible to clients.
    visible: Vec<Rumor>,
    /// The visible values as comma-separated JSON.
    visible_json: String,
}

/// The keys of the rumors that had been interned when a key was last needed.
#[derive(Debug, Default)]
struct RumorKeys {
    by_rumor: Vec<u64>,
    by_key: FxHashMap<u64, Rumor>,
}

impl RumorTable {
    /// Computes any missing keys and returns the keys of all rumors.
    fn keys(&self) -> RefMut<'_, RumorKeys> {
        let mut keys = self.keys.borrow_mut();
        let first_missing = keys.by_rumor.len() as u32;
        for index in first_missing..self.values.len() {
            // `Seed::child` serves as a stable hash function, so all nodes compute the same key.
            let Seed(key) = Seed(0).child(&canonical(self.values.text(index)));
            keys.by_rumor.push(key);
            keys.by_key.insert(key, Rumor(index));
        }
        keys
    }

    /// Sets the members of the cluster.
    pub(super) fn set_members(&mut self, members: Arc<Roster>) {
        self.members = members;
    }

    /// Returns the number of members.
    pub(super) fn member_count(&self) -> u32 {
        self.members.names().len() as u32
    }

    /// Returns the member with this node id.
    pub(super) fn peer(&self, id: &NodeId) -> Option<Peer> {
        self.members.index_of(id).map(Peer)
    }

    /// Returns the node id of `peer`.
    pub(super) fn name(&self, peer: Peer) -> &NodeId {
        &self.members.names()[peer.index()]
    }

    /// Returns the JSON text of `rumor`, as it was first received.
    pub(super) fn text(&self, rumor: Rumor) -> &str {
        self.values.text(rumor.0)
    }

    /// Returns the interned values.
    pub(super) fn values(&self) -> &Values {
        &self.values
    }

    /// Returns the number of interned values.
    pub(super) fn len(&self) -> u32 {
        self.values.len()
    }

    /// Makes `rumor` visible to clients.
    pub(super) fn show(&mut self, rumor: Rumor) {
        self.visible.push(rumor);
        self.append_json(rumor);
    }

    /// Hides `rumors` from clients.
    pub(super) fn hide(&mut self, rumors: &[Rumor]) {
        let mut visible = std::mem::take(&mut self.visible);
        visible.retain(|rumor| !rumors.contains(rumor));
        self.visible_json.clear();
        for &rumor in &visible {
            self.append_json(rumor);
        }
        self.visible = visible;
    }

    fn append_json(&mut self, rumor: Rumor) {
        if !self.visible_json.is_empty() {
            self.visible_json.push(',');
        }
        self.visible_json.push_str(self.values.text(rumor.0));
    }

    /// Returns the visible values as comma-separated JSON.
    pub(super) fn visible_json(&self) -> &str {
        &self.visible_json
    }
}

impl Names for RumorTable {
    fn rumor_json(&self, rumor: Rumor) -> Cow<'_, str> {
        self.text(rumor).into()
    }

    fn peer_id(&self, peer: Peer) -> NodeId {
        self.name(peer).clone()
    }

    fn intern_rumor(&mut self, json: &str) -> Rumor {
        let inserted = self.values.insert(json);
        let rumor = Rumor(inserted.index);
        if inserted.new
            && json.starts_with('{')
            && let Some(attributes) = parse_attributes(json)
        {
            self.attributes.insert(rumor, attributes);
        }
        rumor
    }

    fn find_peer(&self, name: &str) -> Option<Peer> {
        self.peer(&name.into())
    }

    fn key(&self, rumor: Rumor) -> u64 {
        self.keys().by_rumor[rumor.index()]
    }

    fn find(&self, key: u64) -> Option<Rumor> {
        self.keys().by_key.get(&key).copied()
    }

    fn attributes(&self, rumor: Rumor) -> Attributes {
        self.attributes.get(&rumor).copied().unwrap_or_default()
    }
}

/// Parses the attributes of an object value. A missing or unrecognized field gets its default.
/// Returns `None` if both attributes have their defaults.
fn parse_attributes(json: &str) -> Option<Attributes> {
    #[derive(Deserialize)]
    struct Labels<'a> {
        #[serde(borrow, default)]
        priority: Option<&'a RawValue>,
        #[serde(borrow, default)]
        sensitivity: Option<&'a RawValue>,
    }

    let labels: Labels = serde_json::from_str(json).ok()?;
    let priority = labels
        .priority
        .and_then(|label| Priority::parse(&unquote(label)));
    let sensitivity = labels
        .sensitivity
        .and_then(|label| Sensitivity::parse(&unquote(label)));

    let attributes = Attributes {
        priority: priority.unwrap_or_default(),
        sensitivity: sensitivity.unwrap_or_default(),
    };
    (attributes != Attributes::default()).then_some(attributes)
}

/// Returns the contents of a JSON string, or the text of any other value.
fn unquote(json: &RawValue) -> Cow<'_, str> {
    serde_json::from_str(json.get()).unwrap_or(Cow::Borrowed(json.get()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_attributes_from_values() {
        let mut table = RumorTable::default();
        let mut parse = |json: &str| {
            let rumor = table.intern_rumor(json);
            table.attributes(rumor)
        };
        assert_eq!(parse("7"), Attributes::default());
        assert_eq!(parse(r#"{"priority":"loud"}"#), Attributes::default());
        assert_eq!(parse(r#"{"priority":7}"#), Attributes::default());
        let urgent = parse(r#"{"id":1,"priority":"urgent","sensitivity":"team"}"#);
        assert_eq!(
            (urgent.priority, urgent.sensitivity),
            (Priority::Urgent, Sensitivity::Team)
        );
        let leveled = parse(r#"{"id":2,"sensitivity":3,"priority":7}"#);
        assert_eq!(leveled.sensitivity, Sensitivity::Level(3));
        assert_eq!(leveled.priority, Priority::Normal);
        assert_eq!(parse(r#"{"id":3,"sensitivity":0}"#), Attributes::default());
        assert_eq!(
            parse(r#"{"id":4,"sensitivity":["team"]}"#),
            Attributes::default()
        );
    }

    #[test]
    fn equal_values_have_equal_keys() {
        let mut first = RumorTable::default();
        let object = first.intern_rumor(r#"{"a":1,"b":2}"#);
        let number = first.intern_rumor("5");

        let mut second = RumorTable::default();
        second.intern_rumor("\"x\"");
        let same_object = second.intern_rumor(r#"{"b": 2,"a": 1}"#);

        assert_eq!(first.key(object), second.key(same_object));
        assert_ne!(first.key(object), first.key(number));
        assert_eq!(second.find(first.key(object)), Some(same_object));
        assert_eq!(second.find(first.key(number)), None);
    }
}
