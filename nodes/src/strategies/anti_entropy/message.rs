//! What two nodes of an exchange say to each other.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::value::RawValue;

use crate::strategy::wire::tagged::{self, Tagged};
use crate::strategy::{Rumor, Wire, wire};

/// Which way rumors are to go, as the sender of a message sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flow {
    /// From the sender to the other.
    pub give: bool,
    /// From the other to the sender.
    pub take: bool,
}

impl Flow {
    /// The one who begins tells the other what it lacks.
    pub const PUSH: Flow = Flow {
        give: true,
        take: false,
    };
    /// The other tells the one who begins.
    pub const PULL: Flow = Flow {
        give: false,
        take: true,
    };
    /// Both tell each other.
    pub const BOTH: Flow = Flow {
        give: true,
        take: true,
    };

    /// As the other sees it.
    #[must_use]
    pub fn turned(self) -> Flow {
        Flow {
            give: self.take,
            take: self.give,
        }
    }
}

/// One message of an exchange. Each says all that its receiver needs, so that one lost,
/// late or repeated does no harm and nodes keep nothing of an exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self", bound = "", rename_all = "snake_case")]
pub enum Message<M> {
    /// What do you have? To be answered with digests unless the set's hash is the same.
    Ask {
        /// The hash of what the sender has.
        #[serde(
            serialize_with = "serialize_hash",
            deserialize_with = "deserialize_hash"
        )]
        hash: Option<u64>,
        /// Which way rumors are to go.
        #[serde(flatten)]
        flow: Flow,
    },
    /// Here is what I have.
    #[serde(skip)]
    Digest {
        /// Which way rumors are to go.
        flow: Flow,
        /// What the sender has, or a part of it.
        digest: M,
    },
    /// Here is what you lack, and this I lack.
    Rumors {
        /// What the receiver lacks.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// The keys of what the sender lacks.
        #[serde(with = "wire::keys")]
        wants: Vec<u64>,
    },
}

// A digest message has the digest's own `type`, and the flow next to the digest's fields. The other
// variants use the derived code, which `remote = "Self"` turns into inherent functions.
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

    fn carried(&self) -> usize {
        match self {
            Message::Ask { .. } => 0,
            Message::Digest { digest, .. } => digest.carried(),
            Message::Rumors { rumors, .. } => rumors.len(),
        }
    }
}
