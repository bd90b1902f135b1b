//! The members of a cluster in the order in which `init` lists them, found by name.
//!
//! Nodes in one process that are told the same list share one copy of it: otherwise each of
//! ten thousand nodes would hold ten thousand names.

use std::cell::RefCell;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use swelkie_protocol::NodeId;

/// See the module.
#[derive(Debug, Default)]
pub struct Roster {
    names: Vec<NodeId>,
    places: FxHashMap<NodeId, u32>,
}

impl From<Vec<NodeId>> for Roster {
    fn from(names: Vec<NodeId>) -> Roster {
        let places = names.iter().cloned().zip(0..).collect();
        Roster { names, places }
    }
}

impl Roster {
    /// Reads a JSON list of names.
    ///
    /// # Errors
    /// If it is none.
    pub fn read(json: &str) -> serde_json::Result<Arc<Roster>> {
        thread_local! {
            static LAST: RefCell<(String, Arc<Roster>)> = RefCell::default();
        }
        LAST.with_borrow_mut(|(text, roster)| {
            if text != json {
                *roster = Arc::new(serde_json::from_str::<Vec<NodeId>>(json)?.into());
                json.clone_into(text);
            }
            Ok(Arc::clone(roster))
        })
    }

    /// All of them.
    #[must_use]
    pub fn names(&self) -> &[NodeId] {
        &self.names
    }

    /// Where a member stands in the list.
    #[must_use]
    pub fn place(&self, id: &NodeId) -> Option<u32> {
        self.places.get(id).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_found_by_name_whatever_they_are_called() {
        let roster = Roster::read(r#"["n1","n0","α","n3"]"#).expect("a list");
        for (at, name) in (0..).zip(["n1", "n0", "α", "n3"]) {
            assert_eq!(roster.place(&name.into()), Some(at));
        }
        for name in ["n2", "", "c1", "n", "n4"] {
            assert_eq!(roster.place(&name.into()), None);
        }
    }

    #[test]
    fn who_is_told_the_same_list_shares_it() {
        let read = |json| Roster::read(json).expect("a list");
        let (first, second) = (read(r#"["n0","n1"]"#), read(r#"["n0","n1"]"#));
        assert!(Arc::ptr_eq(&first, &second));
        assert_eq!(read(r#"["n1"]"#).names(), ["n1".into()]);
        assert!(Roster::read("7").is_err());
    }
}
