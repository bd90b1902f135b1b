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

use super::polygraph::Isolation::{self, Prefix, Serializable, Snapshot};
use super::saturation::Visibility::{self, AllReads, Causal, EarlierReads};
use crate::kinds::CycleOrder::{self, Data, Process, Realtime};
use crate::kinds::Phenomenon::{G0, G1c, G2, GNonadjacent, GSingle};
use crate::kinds::{AnomalyKind, CycleKind};

/// A transactional consistency model, such as `snapshot-isolation`. The names are those of Elle,
/// and [`Model::all`] returns every model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model(usize);

/// The procedure that decides a model when none of its forbidden anomalies is evident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    /// The model is defined by the absence of those anomalies.
    Adya,
    Saturation(Visibility),
    /// An isolation level, and the order that it must respect.
    Polygraph(Isolation, CycleOrder),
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
    forbids: &'static [AnomalyKind],
}

/// The models, weakest first. A model implies only models that come before it.
const MODELS: &[ModelSpec] = &[
    ModelSpec {
        name: "read-uncommitted",
        method: Adya,
        implies: &[],
        forbids: &[
            G0.with_order(Data),
            AnomalyKind::DuplicateElements,
            AnomalyKind::CyclicVersions,
            AnomalyKind::Unexpected,
        ],
    },
    ModelSpec {
        name: "read-committed",
        method: Adya,
        implies: &["read-uncommitted"],
        forbids: &[AnomalyKind::G1a, AnomalyKind::G1b, G1c.with_order(Data)],
    },
    ModelSpec {
        name: "strong-session-read-uncommitted",
        method: Adya,
        implies: &["read-uncommitted"],
        forbids: &[G0.with_order(Process)],
    },
    ModelSpec {
        name: "strong-session-read-committed",
        method: Adya,
        implies: &["read-committed", "strong-session-read-uncommitted"],
        forbids: &[G1c.with_order(Process)],
    },
    ModelSpec {
        name: "strong-read-uncommitted",
        method: Adya,
        implies: &["strong-session-read-uncommitted"],
        forbids: &[G0.with_order(Realtime)],
    },
    ModelSpec {
        name: "strong-read-committed",
        method: Adya,
        implies: &["strong-session-read-committed", "strong-read-uncommitted"],
        forbids: &[G1c.with_order(Realtime)],
    },
    ModelSpec {
        name: "monotonic-atomic-view",
        method: Saturation(EarlierReads),
        implies: &["read-committed"],
        forbids: &[AnomalyKind::Internal, AnomalyKind::NonMonotonicView],
    },
    ModelSpec {
        name: "read-atomic",
        method: Saturation(AllReads),
        implies: &["monotonic-atomic-view"],
        forbids: &[AnomalyKind::NonRepeatableRead, AnomalyKind::FracturedRead],
    },
    ModelSpec {
        name: "causal-cerone",
        method: Saturation(Causal { sessions: false }),
        implies: &["read-atomic"],
        forbids: &[AnomalyKind::CausalityViolation],
    },
    ModelSpec {
        name: "causal",
        method: Saturation(Causal { sessions: true }),
        implies: &["causal-cerone", "strong-session-read-committed"],
        forbids: &[AnomalyKind::CausalityViolationProcess],
    },
    ModelSpec {
        name: "update-atomic",
        method: Bracket,
        implies: &["read-atomic"],
        forbids: &[AnomalyKind::LostUpdate],
    },
    ModelSpec {
        name: "parallel-snapshot-isolation",
        method: Bracket,
        implies: &["causal-cerone", "update-atomic"],
        forbids: &[GSingle.with_order(Data)],
    },
    ModelSpec {
        name: "monotonic-snapshot-read",
        method: Bracket,
        implies: &["read-committed"],
        forbids: &[],
    },
    ModelSpec {
        name: "monotonic-view",
        method: Bracket,
        implies: &["read-committed"],
        forbids: &[],
    },
    ModelSpec {
        name: "cursor-stability",
        method: Bracket,
        implies: &["read-committed"],
        forbids: &[AnomalyKind::LostUpdate],
    },
    // Adya's PL-2+ is equivalent to parallel snapshot isolation (Crooks et al. 2017).
    ModelSpec {
        name: "consistent-view",
        method: Bracket,
        implies: &[
            "cursor-stability",
            "monotonic-view",
            "parallel-snapshot-isolation",
        ],
        forbids: &[],
    },
    ModelSpec {
        name: "forward-consistent-view",
        method: Bracket,
        implies: &["consistent-view"],
        forbids: &[],
    },
    ModelSpec {
        name: "update-serializable",
        method: Bracket,
        implies: &["forward-consistent-view"],
        forbids: &[],
    },
    ModelSpec {
        name: "prefix",
        method: Polygraph(Prefix, Data),
        implies: &["causal-cerone"],
        forbids: &[AnomalyKind::LongFork],
    },
    ModelSpec {
        name: "snapshot-isolation",
        method: Polygraph(Snapshot, Data),
        implies: &[
            "forward-consistent-view",
            "monotonic-snapshot-read",
            "prefix",
        ],
        forbids: &[GNonadjacent.with_order(Data)],
    },
    // Repeatable read differs from serializability only for predicate reads, and there are none.
    ModelSpec {
        name: "repeatable-read",
        method: Polygraph(Serializable, Data),
        implies: &["update-serializable", "snapshot-isolation"],
        forbids: &[G2.with_order(Data)],
    },
    ModelSpec {
        name: "serializable",
        method: Polygraph(Serializable, Data),
        implies: &["repeatable-read"],
        forbids: &[],
    },
    ModelSpec {
        name: "strong-session-snapshot-isolation",
        method: Polygraph(Snapshot, Process),
        implies: &["snapshot-isolation", "causal"],
        forbids: &[GNonadjacent.with_order(Process)],
    },
    ModelSpec {
        name: "strong-session-serializable",
        method: Polygraph(Serializable, Process),
        implies: &["serializable", "strong-session-snapshot-isolation"],
        forbids: &[G2.with_order(Process)],
    },
    ModelSpec {
        name: "strong-snapshot-isolation",
        method: Polygraph(Snapshot, Realtime),
        implies: &["strong-session-snapshot-isolation", "strong-read-committed"],
        forbids: &[GNonadjacent.with_order(Realtime)],
    },
    ModelSpec {
        name: "strict-serializable",
        method: Polygraph(Serializable, Realtime),
        implies: &["strong-session-serializable", "strong-snapshot-isolation"],
        forbids: &[G2.with_order(Realtime)],
    },
];

/// Returns the anomalies that a history with an anomaly of this kind also has, by definition.
fn consequences(kind: &AnomalyKind) -> Vec<AnomalyKind> {
    match *kind {
        AnomalyKind::LostUpdate => vec![G2.with_order(Data)],
        // Both reveal a write of an aborted transaction.
        AnomalyKind::DirtyUpdate | AnomalyKind::IncompatibleOrder => vec![AnomalyKind::G1a],
        // Information flows from a transaction to itself.
        AnomalyKind::FutureRead => vec![G1c.with_order(Data)],
        AnomalyKind::Cycle(CycleKind { order, phenomenon }) => {
            let mut wider = Vec::new();
            match phenomenon {
                G0 => wider.push(G1c.with_order(order)),
                GSingle => wider.push(GNonadjacent.with_order(order)),
                GNonadjacent => wider.push(G2.with_order(order)),
                G1c | G2 => {}
            }
            if let Some(stronger) = order.stronger() {
                wider.push(phenomenon.with_order(stronger));
            }
            wider
        }
        _ => Vec::new(),
    }
}

/// Returns the anomalies and all that they imply.
fn with_consequences(mut pending: Vec<AnomalyKind>) -> BTreeSet<AnomalyKind> {
    let mut all = BTreeSet::new();
    while let Some(kind) = pending.pop() {
        if !all.contains(&kind) {
            pending.extend(consequences(&kind));
            all.insert(kind);
        }
    }
    all
}

/// Returns, for each model, one bit per model that it implies.
fn implication_table() -> Vec<u32> {
    let mut table: Vec<u32> = Vec::new();
    for (index, spec) in MODELS.iter().enumerate() {
        let mut implied = 1 << index;
        for name in spec.implies {
            let weaker = Model::from_name(name).expect("a model implies only known models");
            implied |= table[weaker.0];
        }
        table.push(implied);
    }
    table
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
    pub fn implies(self, other: Model) -> bool {
        static IMPLIED: LazyLock<Vec<u32>> = LazyLock::new(implication_table);
        IMPLIED[self.0] >> other.0 & 1 == 1
    }

    /// Returns `true` if the model orders a transaction after those that completed before it began.
    #[must_use]
    pub fn depends_on_real_time(self) -> bool {
        is_forbidden(&[self], &G0.with_order(Realtime))
    }

    /// Returns `true` if the model orders a transaction after the earlier ones of its process.
    #[must_use]
    pub fn depends_on_sessions(self) -> bool {
        is_forbidden(&[self], &G0.with_order(Process))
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
pub(super) fn ruled_out<'a>(anomalies: impl IntoIterator<Item = &'a AnomalyKind>) -> Vec<Model> {
    let anomalies = with_consequences(anomalies.into_iter().cloned().collect());
    let violated: Vec<Model> = Model::all()
        .filter(|model| {
            MODELS[model.0]
                .forbids
                .iter()
                .any(|kind| anomalies.contains(kind))
        })
        .collect();

    Model::all()
        .filter(|model| violated.iter().any(|&weaker| model.implies(weaker)))
        .collect()
}

/// Returns `true` if one of `models` forbids anomalies of this kind.
pub(super) fn is_forbidden(models: &[Model], kind: &AnomalyKind) -> bool {
    let ruled_out = ruled_out([kind]);
    models.iter().any(|model| ruled_out.contains(model))
}

/// Returns the models that imply no other of `models`.
pub(super) fn weakest(models: &[Model]) -> Vec<Model> {
    models
        .iter()
        .copied()
        .filter(|&model| {
            models
                .iter()
                .all(|&other| other == model || !model.implies(other))
        })
        .collect()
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
        let names = |anomaly: &str| -> Vec<&str> {
            ruled_out([&anomaly.into()])
                .into_iter()
                .map(Model::name)
                .collect()
        };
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
