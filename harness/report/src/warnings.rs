//! Aggregates the warnings of one or more runs, for outputs that do not show each run's summary.

use std::collections::BTreeMap;

use swelkie_engine::ViolationKind;
use swelkie_protocol::text::grouped;
use swelkie_store::report::Report;

/// Warnings, grouped across runs. Texts that differ only in their numbers form one group.
#[derive(Clone, Debug, Default)]
pub struct Warnings {
    runs: u64,
    groups: BTreeMap<GroupKey, Group>,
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
            example: (report.plan.seed, text),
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
            let is_anomaly = report.anomalies.iter().any(|anomaly| anomaly.kind == *kind);
            // A late reply may be the network's fault.
            if !is_anomaly && kind != ViolationKind::LateReply.as_str() {
                groups
                    .entry((kind.to_string(), 0))
                    .or_insert_with(|| group(format!("{kind}: {}", violation.description)));
            }
        }
        Warnings { runs: 1, groups }
    }

    /// Adds the warnings of other runs. The result does not depend on the order of calls.
    pub fn merge(&mut self, other: &Warnings) {
        self.runs += other.runs;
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

    /// Returns one line per group. The lines may contain unescaped text from nodes.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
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
