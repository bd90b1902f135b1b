//! Aggregates the warnings of one or more runs, for outputs that do not show each run's summary.

use std::collections::BTreeMap;

use swelkie_checkers::node_assertions::Kind;
use swelkie_engine::ViolationKind;
use swelkie_protocol::text::{counted, grouped, list};
use swelkie_store::report::Report;

use crate::summary::safe;

/// Warnings, grouped across runs. Texts that differ only in their numbers form one group.
#[derive(Clone, Debug, Default)]
pub struct Warnings {
    runs: u64,
    groups: BTreeMap<GroupKey, Group>,
    coverage: Coverage,
}

/// The node assertions that are expected to be true or reached, and whether any run covered them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage(BTreeMap<(Kind, String), bool>);

impl Coverage {
    /// The maximum number of names in one line.
    const MAX_NAMES: usize = 20;

    pub(crate) fn from_report(report: &Report) -> Coverage {
        let entries = report.assertions.iter().filter_map(|assertion| {
            let covered = assertion.is_covered()?;
            Some(((assertion.kind, assertion.name.clone()), covered))
        });
        Coverage(entries.collect())
    }

    fn merge(&mut self, other: &Coverage) {
        for (assertion, covered) in &other.0 {
            *self.0.entry(assertion.clone()).or_default() |= covered;
        }
    }

    /// Returns the escaped lists of the assertions that were `never true` and `never reached`.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = (&'static str, String)> {
        let labels = [("never true", true), ("never reached", false)];
        labels.into_iter().filter_map(|(label, is_sometimes)| {
            let names: Vec<String> = (self.0.iter())
                .filter(|&((kind, _), covered)| {
                    !covered && (*kind == Kind::Sometimes) == is_sometimes
                })
                .map(|((_, name), _)| format!("`{}`", safe(name)))
                .collect();
            (!names.is_empty()).then(|| (label, list(&names, Self::MAX_NAMES)))
        })
    }
}

/// A pattern, and an ordinal that keeps similar warnings of the same run apart.
type GroupKey = (String, usize);

#[derive(Clone, Debug)]
struct Group {
    runs: u64,
    /// The lowest seed with this warning, and its text in that run.
    example: (u64, String),
}

impl Warnings {
    /// Collects a run's warnings, including protocol violations that left the verdict unchanged.
    #[must_use]
    pub fn from_report(report: &Report) -> Warnings {
        let group = |text| Group {
            runs: 1,
            example: (report.spec.seed().0, text),
        };
        let mut groups = BTreeMap::new();
        for text in report.warnings.iter().chain(&report.run.render_errors) {
            let mut key = (pattern(text), 0);
            while groups.contains_key(&key) {
                key.1 += 1;
            }
            groups.insert(key, group(text.clone()));
        }
        for violation in &report.violations {
            let kind = &violation.kind;
            let is_anomaly = report
                .anomalies
                .iter()
                .any(|anomaly| anomaly.kind.as_str() == *kind);
            // A late reply may be the network's fault.
            if !is_anomaly && kind != ViolationKind::LateReply.as_str() {
                groups
                    .entry((kind.to_string(), 0))
                    .or_insert_with(|| group(format!("{kind}: {}", violation.description)));
            }
        }
        Warnings {
            runs: 1,
            groups,
            coverage: Coverage::from_report(report),
        }
    }

    /// Adds the warnings of other runs. The result does not depend on the order of calls.
    pub fn merge(&mut self, other: &Warnings) {
        self.runs += other.runs;
        self.coverage.merge(&other.coverage);
        for (key, other_group) in &other.groups {
            let merge = |group: &mut Group| {
                group.runs += other_group.runs;
                if other_group.example < group.example {
                    group.example.clone_from(&other_group.example);
                }
            };
            let entry = self.groups.entry(key.clone());
            entry
                .and_modify(merge)
                .or_insert_with(|| other_group.clone());
        }
    }

    /// Returns the [group lines](Warnings::group_lines), followed by the
    /// [coverage lines](Warnings::coverage_lines).
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        [self.group_lines(), self.coverage_lines()].concat()
    }

    /// Returns lines that list the node assertions that no run made true or reached.
    #[must_use]
    pub fn coverage_lines(&self) -> Vec<String> {
        let runs = counted(self.runs, "run", "runs");
        let line = |(label, names)| format!("assertions {label} in {runs}: {names}");
        self.coverage.gaps().map(line).collect()
    }

    /// Returns one line per group. The lines may contain unescaped text from nodes.
    #[must_use]
    pub fn group_lines(&self) -> Vec<String> {
        let line = |group: &Group| {
            let (seed, text) = &group.example;
            if self.runs == 1 {
                return text.clone();
            }
            let (runs, total) = (grouped(group.runs), grouped(self.runs));
            format!("{text} ({runs} of {total} runs, first with seed {seed})")
        };
        self.groups.values().map(line).collect()
    }
}

/// Removes the numbers from a text, along with units of time, which vary with the magnitude.
fn pattern(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphabetic());
    words
        .filter(|word| !["ns", "µs", "ms", "s"].contains(word))
        .collect()
}
