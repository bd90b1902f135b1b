//! The parameters of rumor mongering.
//!
//! A rumor is *hot* at a node until the node loses interest in spreading it. In each *cycle*, a
//! node can *call* one peer to exchange hot rumors. Such an exchange is a *contact*.

use std::time::Duration;

use crate::parameters::{Kind, Parameter, Settings};
use crate::strategy::Among;

/// The parameters of rumor mongering, covering all variants in section 1.4 of Demers et al.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Config {
    /// `true` if the caller sends its hot rumors.
    pub(super) push: bool,
    /// `true` if the caller requests the peer's hot rumors.
    pub(super) pull: bool,
    pub(super) interest: Interest,
    pub(super) loss: Loss,
    /// The length of a cycle.
    pub(super) interval: Duration,
    pub(super) among: Among,
    /// The connection limit, if any: the number of calls that a node accepts per cycle.
    pub(super) limit: Option<u32>,
    /// The hunt limit: the number of rejected calls that a node may replace per cycle.
    pub(super) hunt: u32,
}

/// The rule for which cycles reduce a node's interest in a rumor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Interest {
    /// The cycles in which every contact was unnecessary, because the peer already knew the rumor.
    Feedback,
    /// All cycles with a contact.
    Blind,
}

/// The rule by which a node loses interest in a rumor, in the cycles that [`Interest`] selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    /// Interest is never lost.
    Never,
    /// Interest is lost after `k` such cycles.
    Counter { k: u32 },
    /// Interest is lost with probability 1/`k` in each such cycle.
    Coin { k: u32 },
}

impl Config {
    /// Reads the parameters of a node spec.
    pub(super) fn from_settings(settings: &Settings) -> Config {
        let direction = settings.choice("direction");
        let interest = match settings.choice("interest") {
            "blind" => Interest::Blind,
            _ => Interest::Feedback,
        };
        let loss = match (settings.choice("loss"), settings.number_u32("k")) {
            (_, 0) => Loss::Never,
            ("coin", k) => Loss::Coin { k },
            (_, k) => Loss::Counter { k },
        };
        let limit = settings.number_u32("limit");

        Config {
            push: direction != "pull",
            pull: direction != "push",
            interest,
            loss,
            interval: settings.duration("interval"),
            among: Among::from_settings(settings),
            limit: (limit > 0).then_some(limit),
            hunt: settings.number_u32("hunt"),
        }
    }

    /// Returns `true` if a receiver must report which rumors it already knew.
    pub(super) fn needs_feedback(&self) -> bool {
        self.interest == Interest::Feedback && self.loss != Loss::Never
    }
}

pub(super) const PARAMETERS: &[Parameter] = &[
    Parameter {
        name: "direction",
        kind: Kind::Choice(&["push", "pull", "push-pull"]),
        default: "push",
        summary: "whether the caller sends hot rumors, requests them, or both",
    },
    Parameter {
        name: "interest",
        kind: Kind::Choice(&["feedback", "blind"]),
        default: "feedback",
        summary: "contacts that reduce interest: only unnecessary ones, or all",
    },
    Parameter {
        name: "loss",
        kind: Kind::Choice(&["counter", "coin"]),
        default: "counter",
        summary: "lose interest after k such contacts in a row, or with probability 1/k on each",
    },
    Parameter {
        name: "k",
        kind: Kind::Number,
        default: "4",
        summary: "persistence of interest in a rumor; 0 never loses interest",
    },
    Parameter {
        name: "interval",
        kind: Kind::Duration,
        default: "100ms",
        summary: "length of a cycle, in which a node makes one call",
    },
    Among::PARAMETER,
    Parameter {
        name: "limit",
        kind: Kind::Number,
        default: "0",
        summary: "number of calls that a node accepts per cycle; 0 for no limit",
    },
    Parameter {
        name: "hunt",
        kind: Kind::Number,
        default: "0",
        summary: "number of other peers to try in the same cycle if a call is rejected",
    },
];
