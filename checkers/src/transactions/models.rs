//! Consistency models: which imply which, and what each forbids.
//!
//! A row forbids what it names, and whatever the models it implies forbid. Facts from Adya
//! ("Weak Consistency"), Bailis et al. ("Highly Available Transactions"), Cerone et al. ("A
//! Framework for Transactional Consistency Models with Atomic Visibility") and Daudjee and
//! Salem ("Lazy Database Replication with Snapshot Isolation"), as the reference reads them.
//! Strong-session models also keep the order of each process, strong ones real time.

use std::collections::BTreeSet;
use std::fmt;

use swelkie_text::{hint, short};

/// A consistency model that transactions may promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Model(usize);

struct ModelSpec {
    name: &'static str,
    /// Weaker models that hold wherever this one does.
    implies: &'static [&'static str],
    forbids: &'static [&'static str],
}

const fn row(
    name: &'static str,
    implies: &'static [&'static str],
    forbids: &'static [&'static str],
) -> ModelSpec {
    ModelSpec {
        name,
        implies,
        forbids,
    }
}

/// Weakest first: a model implies only what stands above it.
#[rustfmt::skip]
const MODELS: [ModelSpec; 25] = [
    row("read-uncommitted", &[], &["G0", "duplicate-elements", "cyclic-versions", "phantom"]),
    row("read-committed", &["read-uncommitted"], &["G1a", "G1b", "G1c"]),
    row("monotonic-atomic-view", &["read-committed"], &[]),
    row("read-atomic", &["monotonic-atomic-view"], &["internal", "future-read"]),
    row("update-atomic", &["read-atomic"], &["lost-update"]),
    row("causal-cerone", &["read-atomic"], &[]),
    row("prefix", &["causal-cerone"], &[]),
    row("parallel-snapshot-isolation", &["causal-cerone", "update-atomic"], &[]),
    row("monotonic-snapshot-read", &["read-committed"], &[]),
    row("monotonic-view", &["read-committed"], &[]),
    row("cursor-stability", &["read-committed"], &["lost-update"]),
    row("consistent-view", &["cursor-stability", "monotonic-view"], &["G-single-item"]),
    row("forward-consistent-view", &["consistent-view"], &[]),
    row("update-serializable", &["forward-consistent-view"], &[]),
    row("repeatable-read", &["cursor-stability", "monotonic-atomic-view"], &["G2-item"]),
    row("snapshot-isolation",
        &["forward-consistent-view", "monotonic-snapshot-read", "parallel-snapshot-isolation", "prefix"],
        &["G-nonadjacent-item"]),
    row("serializable", &["repeatable-read", "update-serializable", "snapshot-isolation"], &[]),
    row("strong-session-read-uncommitted", &["read-uncommitted"], &["G0-process"]),
    row("strong-session-read-committed",
        &["read-committed", "strong-session-read-uncommitted"], &["G1c-process"]),
    row("strong-session-snapshot-isolation",
        &["snapshot-isolation", "strong-session-read-committed"], &["G-nonadjacent-item-process"]),
    row("strong-session-serializable",
        &["serializable", "strong-session-snapshot-isolation"], &["G2-item-process"]),
    row("strong-read-uncommitted", &["strong-session-read-uncommitted"], &["G0-realtime"]),
    row("strong-read-committed",
        &["strong-session-read-committed", "strong-read-uncommitted"], &["G1c-realtime"]),
    row("strong-snapshot-isolation",
        &["strong-session-snapshot-isolation", "strong-read-committed"], &["G-nonadjacent-item-realtime"]),
    row("strict-serializable",
        &["strong-session-serializable", "strong-snapshot-isolation"], &["G2-item-realtime"]),
];

/// What is also there wherever an anomaly is. Every kind of cycle is, moreover, one that
/// may use the order of processes, and every such one may use real time.
const IMPLIED: [(&str, &str); 7] = [
    ("G0", "G1c"),
    ("G-single-item", "G-nonadjacent-item"),
    ("G-nonadjacent-item", "G2-item"),
    ("lost-update", "G2-item"),
    // Both show what an aborted transaction wrote.
    ("dirty-update", "G1a"),
    ("incompatible-order", "G1a"),
    // Information flows from a transaction to itself.
    ("future-read", "G1c"),
];

const PROCESS: &str = "-process";
const REALTIME: &str = "-realtime";

/// The anomalies, and all that they imply.
fn with_implied(anomalies: impl IntoIterator<Item = String>) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    let mut next: Vec<String> = anomalies.into_iter().collect();
    while let Some(anomaly) = next.pop() {
        let (kind, order) = match (
            anomaly.strip_suffix(PROCESS),
            anomaly.strip_suffix(REALTIME),
        ) {
            (Some(kind), _) => (kind, PROCESS),
            (_, Some(kind)) => (kind, REALTIME),
            _ => (&*anomaly, ""),
        };
        let implied = IMPLIED.iter().filter(|(one, _)| *one == kind);
        next.extend(implied.map(|(_, other)| format!("{other}{order}")));
        match order {
            "" if kind.starts_with('G') => next.push(format!("{kind}{PROCESS}")),
            PROCESS => next.push(format!("{kind}{REALTIME}")),
            _ => {}
        }
        all.insert(anomaly);
    }
    all
}

impl Model {
    /// What is promised unless something else is asked for.
    pub const STRICT_SERIALIZABLE: Model = Model(MODELS.len() - 1);

    /// Every model, weakest first.
    pub fn all() -> impl Iterator<Item = Model> {
        (0..MODELS.len()).map(Model)
    }

    /// The model of this name.
    ///
    /// # Errors
    /// If there is none; the message lists those there are.
    pub fn named(name: &str) -> Result<Model, Unknown> {
        if name == "strong-serializable" {
            return Ok(Model::STRICT_SERIALIZABLE);
        }
        let found = Model::all().find(|model| model.name() == name);
        found.ok_or_else(|| Unknown(name.to_owned()))
    }

    /// Its name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        MODELS[self.0].name
    }

    /// Whether whatever keeps this model keeps the other one too.
    #[must_use]
    pub fn implies(self, other: Model) -> bool {
        let weaker = MODELS[self.0].implies.iter().copied();
        let mut weaker = weaker.filter_map(|name| Model::named(name).ok());
        self == other || weaker.any(|model| model.implies(other))
    }
}

/// The models that a history with these anomalies does not keep, weakest first.
pub(super) fn ruled_out<'a>(anomalies: impl IntoIterator<Item = &'a str>) -> Vec<Model> {
    let anomalies = with_implied(anomalies.into_iter().map(str::to_owned));
    let broken = |model: &Model| {
        let mut forbidden = MODELS[model.0].forbids.iter();
        forbidden.any(|kind| anomalies.contains(*kind))
    };
    let broken: Vec<Model> = Model::all().filter(broken).collect();
    let out = |model: &Model| broken.iter().any(|&weaker| model.implies(weaker));
    Model::all().filter(out).collect()
}

/// The models among these that no other one among them implies.
pub(super) fn strongest(models: &[Model]) -> Vec<Model> {
    let covered = |one: Model| (models.iter()).any(|&other| other != one && other.implies(one));
    (models.iter().copied())
        .filter(|&model| !covered(model))
        .collect()
}

/// There is no model of this name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unknown(String);

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let names = || Model::all().map(Model::name);
        let list: Vec<_> = names().collect();
        write!(
            f,
            "no consistency model is called `{}`{} (there are {})",
            short(&self.0),
            hint(&self.0, names()),
            list.join(", ")
        )
    }
}

impl std::error::Error for Unknown {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_model_implies_models_that_stand_before_it() {
        for model in Model::all() {
            for weaker in MODELS[model.0].implies {
                assert!(Model::named(weaker).unwrap() < model, "{}", model.name());
            }
            assert!(Model::STRICT_SERIALIZABLE.implies(model));
            assert!(model.implies(Model::named("read-uncommitted").unwrap()));
        }
    }

    #[test]
    fn an_anomaly_rules_out_the_weakest_model_that_forbids_it_and_all_above() {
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
