//! Field codecs for `#[serde(with = "…")]`.
//!
//! The codecs for rumors and peers work only within [`encode`](super::encode) and
//! [`decode`](super::decode), and panic elsewhere.
#![expect(missing_docs, reason = "serde defines these functions' contracts")]

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::value::RawValue;
use swelkie_protocol::NodeId;

use super::{DECODING, ENCODING};
use crate::strategy::{Peer, Rumor};

fn find_peer(id: &str) -> Option<Peer> {
    DECODING.with(|names| names.find_peer(id))
}

/// A rumor, as the exact text of its value.
pub mod rumor {
    use super::{
        DECODING, Deserialize, Deserializer, ENCODING, RawValue, Rumor, Serialize, Serializer, ser,
    };

    pub fn serialize<S: Serializer>(rumor: &Rumor, serializer: S) -> Result<S::Ok, S::Error> {
        ENCODING.with(|names| {
            let json = names.rumor_json(*rumor);
            let value: &RawValue = serde_json::from_str(&json).map_err(ser::Error::custom)?;
            value.serialize(serializer)
        })
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Rumor, D::Error> {
        let value = <&RawValue>::deserialize(deserializer)?;
        Ok(DECODING.with(|names| names.intern_rumor(value.get())))
    }
}

/// A list of rumors. `null` is an empty list.
pub mod rumors {
    use super::{Deserialize, Deserializer, Rumor, Serialize, Serializer, rumor};

    #[derive(Serialize, Deserialize)]
    #[serde(transparent)]
    struct Item(#[serde(with = "rumor")] Rumor);

    pub fn serialize<S: Serializer>(rumors: &[Rumor], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(rumors.iter().copied().map(Item))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Rumor>, D::Error> {
        let items = Option::<Vec<Item>>::deserialize(deserializer)?.unwrap_or_default();
        Ok(items.into_iter().map(|Item(rumor)| rumor).collect())
    }
}

/// A peer, as its node id. An id that belongs to no member is an error.
pub mod peer {
    use super::{
        Deserialize, Deserializer, ENCODING, NodeId, Peer, Serialize, Serializer, de, find_peer,
    };

    pub fn serialize<S: Serializer>(peer: &Peer, serializer: S) -> Result<S::Ok, S::Error> {
        ENCODING.with(|names| names.peer_id(*peer).serialize(serializer))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Peer, D::Error> {
        let id = NodeId::deserialize(deserializer)?;
        find_peer(id.as_str())
            .ok_or_else(|| de::Error::invalid_value(de::Unexpected::Str(id.as_str()), &"a member"))
    }
}

/// A list of peers. Ids that belong to no member are skipped, and `null` is an empty list.
pub mod peers {
    use super::{Deserialize, Deserializer, ENCODING, NodeId, Peer, Serializer, find_peer};

    pub fn serialize<S: Serializer>(peers: &[Peer], serializer: S) -> Result<S::Ok, S::Error> {
        ENCODING.with(|names| serializer.collect_seq(peers.iter().map(|&peer| names.peer_id(peer))))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Peer>, D::Error> {
        let ids = Option::<Vec<NodeId>>::deserialize(deserializer)?.unwrap_or_default();
        let members = ids.iter().filter_map(|id| find_peer(id.as_str()));
        Ok(members.collect())
    }
}

/// Bytes, as a base64 string.
pub mod bytes {
    use base64::prelude::{BASE64_STANDARD, Engine as _};

    use super::{Deserialize, Deserializer, Serialize, Serializer, de};

    pub fn serialize<S: Serializer>(bytes: &[u8], serializer: S) -> Result<S::Ok, S::Error> {
        BASE64_STANDARD.encode(bytes).serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u8>, D::Error> {
        let text = String::deserialize(deserializer)?;
        BASE64_STANDARD.decode(text).map_err(de::Error::custom)
    }
}

/// A list of 64-bit keys or hashes, as little-endian [`bytes`]. They are not sent as numbers,
/// because many JSON libraries round numbers above 2^53.
pub mod keys {
    use super::{Deserializer, Serializer, de};

    pub fn serialize<S: Serializer>(keys: &[u64], serializer: S) -> Result<S::Ok, S::Error> {
        let words: Vec<_> = keys.iter().map(|key| key.to_le_bytes()).collect();
        super::bytes::serialize(words.as_flattened(), serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<u64>, D::Error> {
        let bytes = super::bytes::deserialize(deserializer)?;
        let (words, []) = bytes.as_chunks::<8>() else {
            return Err(de::Error::invalid_length(bytes.len(), &"8 bytes per key"));
        };
        Ok(words.iter().copied().map(u64::from_le_bytes).collect())
    }
}

/// One 64-bit key or hash, encoded like [`keys`].
pub mod key {
    use super::{Deserializer, Serializer, de, keys};

    pub fn serialize<S: Serializer>(key: &u64, serializer: S) -> Result<S::Ok, S::Error> {
        keys::serialize(&[*key], serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
        match keys::deserialize(deserializer)?[..] {
            [key] => Ok(key),
            ref keys => Err(de::Error::invalid_length(keys.len(), &"one key")),
        }
    }
}
