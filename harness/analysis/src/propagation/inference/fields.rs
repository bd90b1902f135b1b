//! Numbers the message types and key paths that occur in a journal.

use rustc_hash::FxHashSet;
use swelkie_protocol::NodeId;
pub(super) use swelkie_store::report::MessageField as Field;

use crate::propagation::endpoints::EndpointKind;

/// The maximum number of distinct key paths. Further paths are merged with their parents.
const MAX_PATHS: usize = 4096;
/// The maximum number of keys per object, and of message types. Further keys count as data.
const MAX_KEYS: usize = 64;

/// The key that stands for all keys that are data, such as numbers and node names.
const ANY_KEY: &str = "*";
/// The key that stands for the entries of an array.
pub(super) const ENTRIES: &str = "[]";
/// The key that stands for the numeric keys of an object, as opposed to their values.
pub(super) const NUMERIC_KEYS: &str = "{}";

/// The index of a key path.
pub(super) type KeyPath = u32;
/// The index of a message type.
pub(crate) type MessageType = u32;

/// The message types and key paths seen so far. The paths form a tree.
pub(super) struct Fields {
    /// The names of the nodes and services.
    endpoint_names: FxHashSet<String>,
    paths: Vec<PathNode>,
    /// Each message type with the kind of its sender, because a node's `read_ok` and a service's
    /// have nothing in common.
    message_types: Vec<(String, EndpointKind)>,
}

#[derive(Default)]
struct PathNode {
    label: String,
    children: Vec<(String, KeyPath)>,
}

impl Fields {
    pub(super) const ROOT: KeyPath = 0;

    pub(super) fn new(endpoints: &[NodeId]) -> Fields {
        let endpoint_names = endpoints.iter().map(|name| name.as_str().to_owned());
        Fields {
            endpoint_names: endpoint_names.collect(),
            paths: vec![PathNode::default()],
            message_types: Vec::new(),
        }
    }

    /// Returns the path of `key` within `parent`, which is added if it is new.
    pub(super) fn child(&mut self, parent: KeyPath, key: &str) -> KeyPath {
        let children = &self.paths[parent as usize].children;
        if let Some((_, path)) = children.iter().find(|(name, _)| name == key) {
            return *path;
        }

        // Keys that are data share one path, so that their contents are judged as one field.
        let is_number = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_digit());
        let is_data = is_number || self.endpoint_names.contains(key) || children.len() >= MAX_KEYS;
        if is_data && key != ANY_KEY {
            return self.child(parent, ANY_KEY);
        }

        // Past the limit, new keys are merged with their parent.
        if self.paths.len() >= MAX_PATHS {
            return parent;
        }
        self.add_child(parent, key)
    }

    /// Adds a path for `key` within `parent`, and returns it.
    fn add_child(&mut self, parent: KeyPath, key: &str) -> KeyPath {
        let path = self.paths.len() as KeyPath;
        let parent = &mut self.paths[parent as usize];
        parent.children.push((key.to_owned(), path));
        let label = if parent.label.is_empty() || key.starts_with(['[', '{']) {
            format!("{}{key}", parent.label)
        } else {
            format!("{}.{key}", parent.label)
        };
        self.paths.push(PathNode {
            label,
            children: Vec::new(),
        });
        path
    }

    /// Returns the index of a message type. Types beyond the limit share the last index.
    pub(super) fn message_type(&mut self, name: &str, sender: EndpointKind) -> MessageType {
        let known = self
            .message_types
            .iter()
            .position(|(other, other_sender)| other == name && *other_sender == sender);
        if known.is_none() && self.message_types.len() < MAX_KEYS {
            self.message_types.push((name.to_owned(), sender));
        }
        known.unwrap_or(self.message_types.len() - 1) as MessageType
    }

    /// Returns `true` if the name of `message_type` marks a reply, as in `gossip_ok`.
    pub(super) fn is_reply(&self, message_type: MessageType) -> bool {
        self.message_types[message_type as usize].0.ends_with("_ok")
    }

    /// Formats a field as `gossip.messages[]`. Returns `None` if the field has not occurred, which
    /// is possible if a stored journal has been damaged.
    pub(super) fn label(&self, field: Field) -> Option<String> {
        let (message_type, _) = self.message_types.get(field.message_type as usize)?;
        let path = &self.paths.get(field.path as usize)?.label;
        Some(if path.is_empty() || path.starts_with('[') {
            format!("{message_type}{path}")
        } else {
            format!("{message_type}.{path}")
        })
    }
}
