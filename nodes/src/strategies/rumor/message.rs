//! What rumor mongers say.

use serde::{Deserialize, Serialize};

use crate::strategy::{Rumor, Wire, wire};

/// A message of a contact.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Contact {
    /// This is hot here; and, if asked, what is there?
    #[serde(rename = "rumor_call")]
    Call {
        /// What the caller pushes.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// Whether it pulls.
        asks: bool,
    },
    /// This is hot here, and that is what I think of yours.
    #[serde(rename = "rumor_answer")]
    Answer {
        /// What the caller asked for.
        #[serde(with = "wire::rumors")]
        rumors: Vec<Rumor>,
        /// What I was told.
        #[serde(flatten)]
        opinion: Feedback,
    },
    /// Too many call me.
    #[serde(rename = "rumor_busy")]
    Busy,
}

/// What a contact was good for: the keys of the rumors told.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feedback {
    /// Those that were news in this cycle.
    #[serde(with = "wire::keys")]
    pub needed: Vec<u64>,
    /// Those that were known when it began.
    #[serde(with = "wire::keys")]
    pub in_vain: Vec<u64>,
}

impl Feedback {
    /// Whether it says nothing.
    pub fn is_empty(&self) -> bool {
        self.needed.is_empty() && self.in_vain.is_empty()
    }
}

impl Wire for Contact {
    fn carried(&self) -> usize {
        match self {
            Contact::Call { rumors, .. } | Contact::Answer { rumors, .. } => rumors.len(),
            Contact::Busy => 0,
        }
    }
}
