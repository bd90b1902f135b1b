//! The JSON names of rumors and peers in the lab.

use std::borrow::Cow;

use swelkie_protocol::{NodeId, Peer, Seed};

use crate::strategy::{Attributes, Names, Rumor};

/// Names rumor 7 `7` and peer 7 `n7`, as the broadcast workload does. Message sizes and rumor keys
/// (the hashes of the rumors' JSON) therefore match those of a real run.
#[derive(Clone, Debug)]
pub struct NumberedNames {
    peers: u32,
    keys: Vec<u64>,
    /// The rumors, sorted by key.
    by_key: Vec<(u64, Rumor)>,
}

impl NumberedNames {
    /// Creates names for the given numbers of peers and rumors.
    #[must_use]
    pub fn new(peers: u32, rumors: u32) -> NumberedNames {
        let keys: Vec<u64> = (0..rumors)
            .map(|rumor| Seed(0).child(&rumor.to_string()).0)
            .collect();
        let mut by_key: Vec<(u64, Rumor)> = keys.iter().copied().zip((0..).map(Rumor)).collect();
        by_key.sort_unstable();
        NumberedNames {
            peers,
            keys,
            by_key,
        }
    }
}

impl Names for NumberedNames {
    fn rumor_json(&self, rumor: Rumor) -> Cow<'_, str> {
        rumor.0.to_string().into()
    }

    fn peer_id(&self, peer: Peer) -> NodeId {
        format!("n{}", peer.0).into()
    }

    fn intern_rumor(&mut self, json: &str) -> Rumor {
        let rumor = json.parse().expect("the lab encodes rumors as integers");
        assert!((rumor as usize) < self.keys.len(), "unknown rumor {rumor}");
        Rumor(rumor)
    }

    fn find_peer(&self, name: &str) -> Option<Peer> {
        let peer = name.strip_prefix('n')?.parse().ok()?;
        (peer < self.peers).then_some(Peer(peer))
    }

    fn key(&self, rumor: Rumor) -> u64 {
        self.keys[rumor.index()]
    }

    fn find(&self, key: u64) -> Option<Rumor> {
        let index = self
            .by_key
            .binary_search_by_key(&key, |&(key, _)| key)
            .ok()?;
        Some(self.by_key[index].1)
    }

    fn attributes(&self, _rumor: Rumor) -> Attributes {
        Attributes::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_broadcast_workload() {
        let mut names = NumberedNames::new(12, 3);
        assert_eq!(names.rumor_json(Rumor(2)), "2");
        assert_eq!(names.peer_id(Peer(11)).as_str(), "n11");
        assert_eq!(names.intern_rumor("2"), Rumor(2));
        assert_eq!(names.find_peer("n11"), Some(Peer(11)));
        assert_eq!(names.find_peer("n12"), None);
        let keys: Vec<u64> = (0..3).map(|rumor| names.key(Rumor(rumor))).collect();
        assert!((0..3).all(|rumor| names.find(keys[rumor as usize]) == Some(Rumor(rumor))));
        assert_eq!(names.find(keys[0] ^ 1), None);
    }
}
