//! The forwarding parameters that `hop-limit` and `visited` share.

use crate::parameters::{Kind, Parameter, Settings};
use crate::strategy::{Among, Context, Rumor, Strategy};

pub(super) const FANOUT: Parameter = Parameter {
    name: "fanout",
    kind: Kind::Number,
    default: "0",
    summary: "number of random peers to forward to; 0 for all",
};
pub(super) const AMONG: Parameter = Parameter {
    default: "neighbors",
    ..Among::PARAMETER
};
pub(super) const MEMORY: Parameter = Parameter {
    name: "memory",
    kind: Kind::Choice(&["yes", "no"]),
    default: "yes",
    summary: "whether a node suppresses duplicates instead of forwarding every copy",
};

/// The values of the `fanout`, `among` and `memory` parameters.
#[derive(Clone, Copy, Debug)]
pub(super) struct Forwarding {
    /// The maximum number of peers to forward to.
    pub fanout: u32,
    pub among: Among,
    /// `true` if only the first copy of a rumor is forwarded.
    suppress_duplicates: bool,
}

impl Forwarding {
    pub(crate) fn from_settings(settings: &Settings) -> Forwarding {
        let fanout = match settings.number_u32(FANOUT.name) {
            0 => u32::MAX,
            fanout => fanout,
        };
        Forwarding {
            fanout,
            among: Among::from_settings(settings),
            suppress_duplicates: settings.choice(MEMORY.name) == "yes",
        }
    }

    /// Delivers `rumor`. Returns `true` if it should be forwarded.
    pub(super) fn deliver<S: Strategy>(&self, rumor: Rumor, cx: &mut Context<S>) -> bool {
        cx.deliver(rumor) || !self.suppress_duplicates
    }
}
