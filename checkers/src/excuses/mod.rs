//! Decides whether the nodes are to blame for an anomaly.
//!
//! Some anomalies have an innocent explanation. For example, a value may be missing from a final
//! read only because the run was interrupted before the nodes had time to recover. Such a fact
//! about a run is a [`Circumstance`].
//!
//! The checkers report anomalies without considering circumstances, and the engine reports
//! circumstances without considering anomalies. [`apply`] then looks up each anomaly in a table,
//! which says which circumstances *excuse* it. The guide has a copy of that table, under "Excuses".
//!
//! To add an excuse, add a [`CircumstanceKind`] and a row in `table.rs`. Then report the
//! circumstance from the code that can observe it.

mod table;
#[cfg(test)]
mod tests;

use std::ops::RangeInclusive;

use crate::history::Nanos;
use crate::verdict::{Anomaly, Validity};
use table::TABLE;

pub use crate::classes::{CircumstanceKind, Class, Scope, WHOLE_RUN};

/// Something that happened in a run, and may excuse an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Circumstance {
    /// The kind.
    pub kind: CircumstanceKind,
    /// The index of the node, or `None` if the circumstance is not about a single node.
    pub node: Option<usize>,
    /// The period in which the circumstance is known to have held.
    pub period: RangeInclusive<Nanos>,
    /// A clause that describes the circumstance, such as `n2 stayed down`.
    pub text: String,
    /// Advice on how to get a conclusive result.
    pub help: Option<&'static str>,
}

impl Circumstance {
    /// Creates a circumstance that is not about a single node.
    #[must_use]
    pub fn new(
        kind: CircumstanceKind,
        period: RangeInclusive<Nanos>,
        text: impl Into<String>,
    ) -> Circumstance {
        Circumstance {
            kind,
            node: None,
            period,
            text: text.into(),
            help: None,
        }
    }

    /// Sets the node.
    #[must_use]
    pub fn with_node(mut self, node: usize) -> Circumstance {
        self.node = Some(node);
        self
    }

    /// Sets the advice.
    #[must_use]
    pub fn with_help(mut self, help: &'static str) -> Circumstance {
        self.help = Some(help);
        self
    }
}

/// What an excuse means for a verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The verdict is unaffected. The anomaly is what a correct node does.
    Expected,
    /// The run is at best unknown. The anomaly is no evidence of a bug, because the nodes had no
    /// time to resolve it.
    Premature,
    /// The run is at best unknown. The anomaly may or may not be a bug.
    Doubt,
}

/// Returns `true` if an anomaly of this `class` is what a correct node does in this `circumstance`.
///
/// The engine asks this during the run, to decide whether the exit of a node is a crash. A node
/// that has crashed is not restarted.
#[must_use]
pub fn is_expected(class: Class, circumstance: CircumstanceKind) -> bool {
    TABLE.iter().any(|row| {
        row.effect == Effect::Expected
            && row.circumstance == circumstance
            && row.classes.contains(&class)
    })
}

/// Returns the excuse for `anomaly`, if it has one. If several apply, the first in the table wins.
#[must_use]
pub fn find<'a>(
    anomaly: &Anomaly,
    circumstances: &'a [Circumstance],
) -> Option<(Effect, &'a Circumstance)> {
    TABLE
        .iter()
        .filter(|row| row.classes.contains(&anomaly.class))
        // An inconclusive anomaly is one that its checker could not confirm. It blames no node, so
        // the only excuse that matters for it is that the run ended too early.
        .filter(|row| !anomaly.inconclusive || row.effect == Effect::Premature)
        .find_map(|row| {
            let mut candidates = circumstances.iter();
            let circumstance = candidates.find(|each| row.applies(each, &anomaly.scope))?;
            Some((row.effect, circumstance))
        })
}

/// An anomaly, together with what excuses it.
#[derive(Clone, Copy, Debug)]
pub struct Assessment<'a> {
    /// The anomaly, as it was reported.
    pub anomaly: &'a Anomaly,
    /// The result of [`find`].
    pub excuse: Option<(Effect, &'a Circumstance)>,
}

impl Assessment<'_> {
    /// Returns the effect of the excuse, if there is one.
    #[must_use]
    pub fn effect(&self) -> Option<Effect> {
        self.excuse.map(|(effect, _)| effect)
    }

    /// Returns the validity of a run that has only this anomaly.
    #[must_use]
    pub fn validity(&self) -> Validity {
        match self.effect() {
            Some(Effect::Expected) => Validity::Valid,
            Some(Effect::Premature | Effect::Doubt) => Validity::Unknown,
            None if self.anomaly.inconclusive => Validity::Unknown,
            None => Validity::Invalid,
        }
    }
}

/// Pairs each anomaly with its excuse, in the order of `anomalies`.
#[must_use]
pub fn apply<'a>(
    anomalies: &'a [Anomaly],
    circumstances: &'a [Circumstance],
) -> Vec<Assessment<'a>> {
    anomalies
        .iter()
        .map(|anomaly| Assessment {
            anomaly,
            excuse: find(anomaly, circumstances),
        })
        .collect()
}
