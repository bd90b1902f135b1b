//! The messages of rumor mongering. A rumor is *hot* at a node that is still spreading it.

use serde::{Deserialize, Serialize};

use crate::strategy::{Rumor, Wire, wire};

/// A message of a contact between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Contact {
    /// The caller's message, which pushes rumors, pulls them, or both.
    #[serde(rename = "rumor_call")]
    Call {
        /// The hot rumors that the caller pushes.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// `true` if the caller requests the receiver's hot rumors.
        #[serde(rename = "asks")]
        pull: bool,
    },
    /// A reply with pulled rumors, feedback, or both.
    #[serde(rename = "rumor_answer")]
    Answer {
        /// The hot rumors that the caller pulled.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// Feedback on the rumors that the sender received.
        #[serde(flatten)]
        feedback: Feedback,
    },
    /// A rejection of a call, because the sender has reached its connection limit.
    #[serde(rename = "rumor_busy")]
    Busy,
}

/// Feedback on the rumors received in a contact, by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Feedback {
    /// The rumors that the node first learned in this cycle.
    #[serde(with = "wire::keys")]
    pub needed: Vec<u64>,
    /// The rumors that the node already knew when the cycle started.
    #[serde(rename = "in_vain", with = "wire::keys")]
    pub unnecessary: Vec<u64>,
}

impl Feedback {
    /// Returns `true` if there is no feedback on any rumor.
    pub(crate) fn is_empty(&self) -> bool {
        self.needed.is_empty() && self.unnecessary.is_empty()
    }
}

impl Wire for Contact {
    fn rumor_count(&self) -> usize {
        match self {
            Contact::Call { rumors, .. } | Contact::Answer { rumors, .. } => rumors.len(),
            Contact::Busy => 0,
        }
    }
}
