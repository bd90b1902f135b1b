//! The members of a cluster.
//!
//! Nodes on one thread that receive the same list share one copy of it. Otherwise, each of ten
//! thousand simulated nodes would hold ten thousand ids.

use std::cell::RefCell;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use swelkie_protocol::NodeId;

/// The ids of a cluster's members in the order of `init`, with a reverse index.
#[derive(Debug, Default)]
pub(crate) struct Roster {
    names: Vec<NodeId>,
    indices: FxHashMap<NodeId, u32>,
}

impl From<Vec<NodeId>> for Roster {
    fn from(names: Vec<NodeId>) -> Roster {
        let indices = names.iter().cloned().zip(0..).collect();
        Roster { names, indices }
    }
}

impl Roster {
    /// Parses a JSON array of ids, or returns the previous roster if the text is the same.
    ///
    /// # Errors
    /// Returns an error if `json` is not an array of strings.
    pub(crate) fn parse(json: &str) -> serde_json::Result<Arc<Roster>> {
        thread_local! {
            static LAST: RefCell<(String, Arc<Roster>)> = RefCell::default();
        }

        LAST.with_borrow_mut(|(last_json, roster)| {
            if last_json != json {
                let names: Vec<NodeId> = serde_json::from_str(json)?;
                *roster = Arc::new(Roster::from(names));
                json.clone_into(last_json);
            }
            Ok(Arc::clone(roster))
        })
    }

    /// Returns the ids of all members.
    #[must_use]
    pub(crate) fn names(&self) -> &[NodeId] {
        &self.names
    }

    /// Returns the index of a member, or `None` if `id` is not a member.
    #[must_use]
    pub(crate) fn index_of(&self, id: &NodeId) -> Option<u32> {
        self.indices.get(id).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_members_by_id() {
        let roster = Roster::parse(r#"["n1","n0","α","n3"]"#).expect("a list");
        for (index, name) in (0..).zip(["n1", "n0", "α", "n3"]) {
            assert_eq!(roster.index_of(&name.into()), Some(index));
        }
        for name in ["n2", "", "c1", "n", "n4"] {
            assert_eq!(roster.index_of(&name.into()), None);
        }
    }

    #[test]
    fn identical_lists_share_a_roster() {
        let parse = |json| Roster::parse(json).expect("a list");
        let first = parse(r#"["n0","n1"]"#);
        let second = parse(r#"["n0","n1"]"#);
        assert!(Arc::ptr_eq(&first, &second));
        assert_eq!(parse(r#"["n1"]"#).names(), ["n1".into()]);
        assert!(Roster::parse("7").is_err());
    }
}
