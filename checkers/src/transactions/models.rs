//! Consistency models: their implications, the anomalies they forbid, and how each is checked.
//!
//! The definitions are those of Adya ("Weak Consistency", 1999), Bailis et al. ("Highly Available
//! Transactions", 2013), Cerone et al. ("A Framework for Transactional Consistency Models with
//! Atomic Visibility", 2015) and Daudjee and Salem ("Lazy Database Replication with Snapshot
//! Isolation", 2006). The names are Elle's. `causal` and the `strong-session-*` models also
//! respect the order of each process, and the other `strong-*` models respect real time.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use Method::{Adya, Bracket, Polygraph, Saturation};
use swelkie_protocol::text::{hint, short};

use super::graph::kind::{PROCESS, REALTIME};
use super::polygraph::Isolation::{self, Prefix, Serializable, Snapshot};
use super::saturation::Visibility::{self, AllReads, Causal, EarlierReads};

/// A transactional consistency model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model(usize);

/// The procedure that decides a model when none of its forbidden anomalies is evident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    /// The model is defined by the absence of those anomalies.
    Adya,
    Saturation(Visibility),
    /// An isolation level, and the kind of edge for the order that it must respect, or 0.
    Polygraph(Isolation, u16),
    /// There is no exact check. The model holds if a stronger one does, and fails if a weaker
    /// one does.
    Bracket,
}

struct ModelSpec {
    name: &'static str,
    method: Method,
    /// Weaker models that hold wherever this one does.
    implies: &'static [&'static str],
    /// Anomalies that this model forbids, in addition to those that the weaker models forbid.
    forbids: &'static [&'static str],
}

const fn row(
    name: &'static str,
    method: Method,
    implies: &'static [&'static str],
    forbids: &'static [&'static str],
) -> ModelSpec {
    ModelSpec {
        name,
        method,
        implies,
        forbids,
    }
}

/// Weakest first: a model only implies models above it.
#[rustfmt::skip]
const MODELS: [ModelSpec; 26] = [
    row("read-uncommitted", Adya, &[], &["G0", "duplicate-elements", "cyclic-versions", "unexpected"]),
    row("read-committed", Adya, &["read-uncommitted"], &["G1a", "G1b", "G1c"]),
    row("strong-session-read-uncommitted", Adya, &["read-uncommitted"], &["G0-process"]),
    row("strong-session-read-committed", Adya,
        &["read-committed", "strong-session-read-uncommitted"], &["G1c-process"]),
    row("strong-read-uncommitted", Adya, &["strong-session-read-uncommitted"], &["G0-realtime"]),
    row("strong-read-committed", Adya,
        &["strong-session-read-committed", "strong-read-uncommitted"], &["G1c-realtime"]),

    row("monotonic-atomic-view", Saturation(EarlierReads),
        &["read-committed"], &["internal", "non-monotonic-view"]),
    row("read-atomic", Saturation(AllReads),
        &["monotonic-atomic-view"], &["non-repeatable-read", "fractured-read"]),
    row("causal-cerone", Saturation(Causal { sessions: false }),
        &["read-atomic"], &["causality-violation"]),
    row("causal", Saturation(Causal { sessions: true }),
        &["causal-cerone", "strong-session-read-committed"], &["causality-violation-process"]),

    row("update-atomic", Bracket, &["read-atomic"], &["lost-update"]),
    row("parallel-snapshot-isolation", Bracket, &["causal-cerone", "update-atomic"], &["G-single-item"]),
    row("monotonic-snapshot-read", Bracket, &["read-committed"], &[]),
    row("monotonic-view", Bracket, &["read-committed"], &[]),
    row("cursor-stability", Bracket, &["read-committed"], &["lost-update"]),
    // Adya's PL-2+ is equivalent to parallel snapshot isolation (Crooks et al. 2017).
    row("consistent-view", Bracket,
        &["cursor-stability", "monotonic-view", "parallel-snapshot-isolation"], &[]),
    row("forward-consistent-view", Bracket, &["consistent-view"], &[]),
    row("update-serializable", Bracket, &["forward-consistent-view"], &[]),

    row("prefix", Polygraph(Prefix, 0), &["causal-cerone"], &["long-fork"]),
    row("snapshot-isolation", Polygraph(Snapshot, 0),
        &["forward-consistent-view", "monotonic-snapshot-read", "prefix"], &["G-nonadjacent-item"]),
    // Repeatable read differs from serializability only for predicate reads, and there are none.
    row("repeatable-read", Polygraph(Serializable, 0),
        &["update-serializable", "snapshot-isolation"], &["G2-item"]),
    row("serializable", Polygraph(Serializable, 0), &["repeatable-read"], &[]),
    row("strong-session-snapshot-isolation", Polygraph(Snapshot, PROCESS),
        &["snapshot-isolation", "causal"], &["G-nonadjacent-item-process"]),
    row("strong-session-serializable", Polygraph(Serializable, PROCESS),
        &["serializable", "strong-session-snapshot-isolation"], &["G2-item-process"]),
    row("strong-snapshot-isolation", Polygraph(Snapshot, REALTIME),
        &["strong-session-snapshot-isolation", "strong-read-committed"], &["G-nonadjacent-item-realtime"]),
    row("strict-serializable", Polygraph(Serializable, REALTIME),
        &["strong-session-serializable", "strong-snapshot-isolation"], &["G2-item-realtime"]),
];

/// Anomalies that imply others. In addition, every kind of cycle implies its `-process` variant,
/// which implies its `-realtime` variant.
const IMPLIED: [(&str, &str); 7] = [
    ("G0", "G1c"),
    ("G-single-item", "G-nonadjacent-item"),
    ("G-nonadjacent-item", "G2-item"),
    ("lost-update", "G2-item"),
    // Both reveal a write of an aborted transaction.
    ("dirty-update", "G1a"),
    ("incompatible-order", "G1a"),
    // Information flows from a transaction to itself.
    ("future-read", "G1c"),
];

const PROCESS_SUFFIX: &str = "-process";
const REALTIME_SUFFIX: &str = "-realtime";

/// Returns the anomalies and all that they imply.
fn with_implied(anomalies: impl IntoIterator<Item = String>) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    let mut next: Vec<String> = anomalies.into_iter().collect();
    while let Some(anomaly) = next.pop() {
        let (kind, order) = match (
            anomaly.strip_suffix(PROCESS_SUFFIX),
            anomaly.strip_suffix(REALTIME_SUFFIX),
        ) {
            (Some(kind), _) => (kind, PROCESS_SUFFIX),
            (_, Some(kind)) => (kind, REALTIME_SUFFIX),
            _ => (&*anomaly, ""),
        };
        let implied = IMPLIED.iter().filter(|(cause, _)| *cause == kind);
        next.extend(implied.map(|(_, effect)| format!("{effect}{order}")));
        match order {
            "" if kind.starts_with('G') => next.push(format!("{kind}{PROCESS_SUFFIX}")),
            PROCESS_SUFFIX => next.push(format!("{kind}{REALTIME_SUFFIX}")),
            _ => {}
        }
        all.insert(anomaly);
    }
    all
}

impl Model {
    /// The default model.
    pub const STRICT_SERIALIZABLE: Model = Model(MODELS.len() - 1);

    /// Returns every model. No model precedes one that it implies.
    pub fn all() -> impl Iterator<Item = Model> {
        (0..MODELS.len()).map(Model)
    }

    /// Returns the model with this name. `strong-serializable` is an alias of
    /// `strict-serializable`.
    ///
    /// # Errors
    /// Returns an error that lists the known names if there is no such model.
    pub fn from_name(name: &str) -> Result<Model, UnknownModel> {
        if name == "strong-serializable" {
            return Ok(Model::STRICT_SERIALIZABLE);
        }
        let found = Model::all().find(|model| model.name() == name);
        found.ok_or_else(|| UnknownModel(name.to_owned()))
    }

    /// Returns the model's name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        MODELS[self.0].name
    }

    /// Returns `true` if every history that satisfies this model also satisfies `other`.
    #[must_use]
    pub fn implies(self, effect: Model) -> bool {
        // For each model, one bit per model that it implies.
        static IMPLIED_MODELS: LazyLock<Vec<u32>> = LazyLock::new(|| {
            let mut implied: Vec<u32> = Vec::new();
            for (index, spec) in MODELS.iter().enumerate() {
                let weaker = spec.implies.iter().flat_map(|name| Model::from_name(name));
                implied.push(weaker.fold(1 << index, |bits, model| bits | implied[model.0]));
            }
            implied
        });
        IMPLIED_MODELS[self.0] >> effect.0 & 1 == 1
    }

    pub(super) fn method(self) -> Method {
        MODELS[self.0].method
    }

    /// Returns the weakest model with an exact check that implies this one.
    pub(super) fn checked_as(self) -> Model {
        let checked = Model::all().find(|model| model.method() != Bracket && model.implies(self));
        checked.expect("strict serializability implies every model")
    }
}

/// Returns the models that a history with these anomalies violates, weakest first.
pub(super) fn ruled_out<'a>(anomalies: impl IntoIterator<Item = &'a str>) -> Vec<Model> {
    let anomalies = with_implied(anomalies.into_iter().map(str::to_owned));
    let violated = |model: &Model| {
        let mut forbidden = MODELS[model.0].forbids.iter();
        forbidden.any(|kind| anomalies.contains(*kind))
    };
    let violated: Vec<Model> = Model::all().filter(violated).collect();
    let is_ruled_out = |model: &Model| violated.iter().any(|&weaker| model.implies(weaker));
    Model::all().filter(is_ruled_out).collect()
}

/// Returns the models that imply no other of `models`.
pub(super) fn weakest(models: &[Model]) -> Vec<Model> {
    let minimal =
        |&model: &Model| (models.iter()).all(|&effect| effect == model || !model.implies(effect));
    models.iter().copied().filter(minimal).collect()
}

/// An unknown consistency model name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "unknown consistency model `{}`{} (expected one of: {})",
    short(.0),
    hint(.0, Model::all().map(Model::name)),
    Model::all().map(Model::name).collect::<Vec<_>>().join(", ")
)]
pub struct UnknownModel(String);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn models_are_sorted_weakest_first() {
        for model in Model::all() {
            for weaker in MODELS[model.0].implies {
                assert!(
                    Model::from_name(weaker).unwrap() < model,
                    "{}",
                    model.name()
                );
            }
            assert!(Model::STRICT_SERIALIZABLE.implies(model));
            assert!(model.implies(Model::from_name("read-uncommitted").unwrap()));
        }
    }

    #[test]
    fn anomaly_rules_out_stronger_models() {
        let names =
            |anomaly| -> Vec<&str> { ruled_out([anomaly]).into_iter().map(Model::name).collect() };
        assert_eq!(names("G0").len(), MODELS.len());
        assert_eq!(names("G2-item-realtime"), ["strict-serializable"]);
        assert_eq!(
            names("G-single-item-realtime"),
            ["strong-snapshot-isolation", "strict-serializable"]
        );
        assert!(names("G2-item").contains(&"repeatable-read"));
        assert!(!names("G2-item").contains(&"snapshot-isolation"));
        assert!(names("lost-update").contains(&"cursor-stability"));
    }
}
