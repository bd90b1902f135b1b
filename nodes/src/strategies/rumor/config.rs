//! The parameters of rumor mongering.

use std::time::Duration;

use crate::parameters::{Kind, Parameter, Settings};

/// The parameters of rumor mongering, covering all variants in section 1.4 of Demers et al.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// `true` if the caller sends its hot rumors.
    pub(super) push: bool,
    /// `true` if the caller requests the peer's hot rumors.
    pub(super) pull: bool,
    /// `true` if only unnecessary contacts reduce interest, and `false` if all do (blind).
    pub(super) feedback: bool,
    /// `true` to lose interest with probability 1/k (coin), and `false` after k cycles (counter).
    pub(super) coin: bool,
    /// The coin's or counter's parameter. If 0, interest is never lost.
    pub(super) k: u32,
    pub(super) interval: Duration,
    /// `true` if peers are chosen only from the topology's neighbors.
    pub(super) neighbors_only: bool,
    /// The connection limit: the number of calls that a node accepts per cycle, or 0 for no limit.
    pub(super) limit: u32,
    /// The hunt limit: the number of rejected calls that a node may replace per cycle.
    pub(super) hunt: u32,
}

impl Config {
    /// Reads the parameters of a node spec.
    pub(super) fn from_settings(settings: &Settings) -> Config {
        let number = |name| u32::try_from(settings.number(name)).unwrap_or(u32::MAX);
        let direction = settings.choice("direction");
        Config {
            push: direction != "pull",
            pull: direction != "push",
            feedback: settings.choice("interest") == "feedback",
            coin: settings.choice("loss") == "coin",
            k: number("k"),
            interval: settings.duration("interval"),
            neighbors_only: settings.choice("among") == "neighbours",
            limit: number("limit"),
            hunt: number("hunt"),
        }
    }

    /// Returns `true` if a receiver must report which rumors it already knew.
    pub(super) fn needs_feedback(&self) -> bool {
        self.feedback && self.k > 0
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
    Parameter {
        name: "among",
        kind: Kind::Choice(&["others", "neighbours"]),
        default: "others",
        summary: "peers to call: all other nodes, or the topology's neighbors",
    },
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
