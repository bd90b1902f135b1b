//! The messages of an anti-entropy exchange.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::value::RawValue;

use crate::strategy::wire::tagged::{self, Tagged};
use crate::strategy::{Rumor, Wire, wire};

/// The directions in which rumors are transferred, from the point of view of a message's sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Flow {
    /// `true` if rumors go from the sender to the receiver.
    #[serde(rename = "give")]
    pub push: bool,
    /// `true` if rumors go from the receiver to the sender.
    #[serde(rename = "take")]
    pub pull: bool,
}

impl Flow {
    /// The initiator sends the rumors that the peer lacks.
    pub(crate) const PUSH: Flow = Flow {
        push: true,
        pull: false,
    };
    /// The peer sends the rumors that the initiator lacks.
    pub(crate) const PULL: Flow = Flow {
        push: false,
        pull: true,
    };
    /// Each node sends the rumors that the other lacks.
    pub(crate) const PUSH_PULL: Flow = Flow {
        push: true,
        pull: true,
    };

    /// Returns the same flow from the other node's point of view.
    #[must_use]
    pub(crate) fn reversed(self) -> Flow {
        Flow {
            push: self.pull,
            pull: self.push,
        }
    }
}

/// A message of an exchange. Every message is self-contained, so nodes keep no per-exchange state,
/// and lost, delayed or duplicated messages are harmless.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", bound = "", rename_all = "snake_case")]
pub(crate) enum Message<M> {
    /// A request for the receiver's digest. It gets no reply if the set hashes are equal.
    Ask {
        /// The hash of the sender's set, or `None` if the strategy does not compare hashes.
        #[serde(
            serialize_with = "serialize_hash",
            deserialize_with = "deserialize_hash"
        )]
        hash: Option<u64>,
        /// The directions in which to transfer rumors.
        #[serde(flatten)]
        flow: Flow,
    },
    /// The sender's digest.
    #[serde(skip)]
    Digest {
        /// The directions in which to transfer rumors.
        flow: Flow,
        /// The digest of the sender's set, or of a part of it.
        digest: M,
    },
    /// The rumors that the receiver lacks, and a request for those that the sender lacks.
    Rumors {
        /// The rumors that the receiver lacks.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// The keys of the rumors that the sender lacks.
        #[serde(with = "wire::keys")]
        wants: Vec<u64>,
    },
}

// `Message::Digest` is written as one flat object, which has the digest's own `type`, the digest's
// fields and the fields of the flow. The other variants use the derived code, which
// `remote = "Self"` turns into inherent functions.
impl<M: Wire> Serialize for Message<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct DigestMessage<D> {
            #[serde(flatten)]
            digest: D,
            #[serde(flatten)]
            flow: Flow,
        }
        match *self {
            Message::Digest { flow, ref digest } => {
                let digest = Tagged(digest);
                DigestMessage { digest, flow }.serialize(serializer)
            }
            _ => Message::serialize(self, serializer),
        }
    }
}

impl<'de, M: Wire> Deserialize<'de> for Message<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = <&RawValue>::deserialize(deserializer)?.get();
        Message::from_json(json).map_err(de::Error::custom)
    }
}

impl<M: Wire> Message<M> {
    fn from_json(json: &str) -> serde_json::Result<Self> {
        #[derive(Deserialize)]
        #[serde(transparent, bound = "")]
        struct Derived<M>(#[serde(deserialize_with = "Message::deserialize")] Message<M>);

        match &*tagged::tag_of(json)? {
            "ask" | "rumors" => tagged::from_str(json).map(|Derived(message)| message),
            _ => Ok(Message::Digest {
                digest: tagged::from_str(json)?,
                flow: serde_json::from_str(json)?,
            }),
        }
    }
}

/// Serializes an optional hash as a list of at most one key.
fn serialize_hash<S: Serializer>(hash: &Option<u64>, serializer: S) -> Result<S::Ok, S::Error> {
    wire::keys::serialize(hash.as_slice(), serializer)
}

fn deserialize_hash<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    Ok(wire::keys::deserialize(deserializer)?.first().copied())
}

impl<M: Wire> Wire for Message<M> {
    fn is_valid(&self) -> bool {
        match self {
            Message::Digest { digest, .. } => digest.is_valid(),
            Message::Ask { .. } | Message::Rumors { .. } => true,
        }
    }

    fn rumor_count(&self) -> usize {
        match self {
            Message::Ask { .. } => 0,
            Message::Digest { digest, .. } => digest.rumor_count(),
            Message::Rumors { rumors, .. } => rumors.len(),
        }
    }
}
