//! Aggregates the warnings of one or more runs, for outputs that do not show each run's summary.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use serde::{Deserialize, Serialize};
use swelkie_checkers::AnomalyKind;
use swelkie_checkers::node_assertions::Kind;
use swelkie_engine::ViolationKind;
use swelkie_protocol::text::{counted, grouped, list, printable};
use swelkie_store::report::{Report, WarningKind};

use crate::check::nodes::stderr;

/// Warnings, grouped across runs. Those of one kind and subject form one group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Warnings {
    runs: u64,
    #[serde(with = "pairs")]
    groups: BTreeMap<GroupKey, Group>,
    coverage: Coverage,
}

/// The node assertions that are expected to be true or reached, and whether any run covered them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Coverage(#[serde(with = "pairs")] BTreeMap<(Kind, String), bool>);

impl Coverage {
    /// The maximum number of names in one line.
    const MAX_NAMES: usize = 20;

    /// Collects the coverage of one run.
    #[must_use]
    pub fn from_report(report: &Report) -> Coverage {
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

    /// Returns the labels `never true` and `never reached`, each with the escaped list of such
    /// assertions. A label without assertions is left out.
    #[must_use]
    pub fn gaps(&self) -> Vec<(&'static str, String)> {
        let mut never_true = Vec::new();
        let mut never_reached = Vec::new();
        for ((kind, name), &covered) in &self.0 {
            if covered {
                continue;
            }
            let quoted = format!("`{}`", printable(name).replace('\n', " "));
            if *kind == Kind::Sometimes {
                never_true.push(quoted);
            } else {
                never_reached.push(quoted);
            }
        }

        [("never true", never_true), ("never reached", never_reached)]
            .into_iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(label, names)| (label, list(&names, Self::MAX_NAMES)))
            .collect()
    }
}

/// The identity of a warning across runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum GroupKey {
    Warning {
        kind: WarningKind,
        subject: Option<String>,
        /// The number of earlier warnings with this kind and subject in the same run.
        ordinal: usize,
    },
    /// A protocol violation that left the verdict unchanged.
    Violation(ViolationKind),
    /// The error at this position among the errors from rendering a run.
    RenderError(usize),
}

impl GroupKey {
    const DEAD_THREAD: GroupKey = GroupKey::Violation(ViolationKind::DeadThread);

    fn is_defect(&self) -> bool {
        match self {
            GroupKey::Warning { kind, subject, .. } => kind.is_defect(subject.as_deref()),
            GroupKey::Violation(_) => true,
            GroupKey::RenderError(_) => false,
        }
    }
}

/// The occurrences of one warning.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Group {
    runs: u64,
    /// The lowest seed with this warning.
    seed: u64,
    /// The text of the warning in that run.
    text: String,
    /// The lines below the text, such as a stack trace. Empty for most warnings.
    evidence: String,
}

impl Group {
    fn new(seed: u64, text: String) -> Group {
        Group {
            runs: 1,
            seed,
            text,
            evidence: String::new(),
        }
    }

    fn merge(&mut self, other: &Group) {
        self.runs += other.runs;
        if (other.seed, &other.text, &other.evidence) < (self.seed, &self.text, &self.evidence) {
            self.seed = other.seed;
            self.text.clone_from(&other.text);
            self.evidence.clone_from(&other.evidence);
        }
    }

    /// Formats the warning with its frequency among `total` runs.
    fn line(&self, total: u64) -> String {
        let mut text = self.text.clone();
        if total > 1 {
            let _ = write!(
                text,
                " ({} of {} runs, first with seed {})",
                grouped(self.runs),
                grouped(total),
                self.seed
            );
        }
        stderr::append(&mut text, ":", &self.evidence);
        text
    }
}

/// Returns one group for each warning of a run.
fn warning_groups(report: &Report, seed: u64) -> BTreeMap<GroupKey, Group> {
    let mut groups = BTreeMap::new();
    let warnings = report.shown_warnings();
    for (index, warning) in warnings.iter().enumerate() {
        let ordinal = warnings[..index]
            .iter()
            .filter(|earlier| earlier.kind == warning.kind && earlier.subject == warning.subject)
            .count();
        let key = GroupKey::Warning {
            kind: warning.kind,
            subject: warning.subject.clone(),
            ordinal,
        };
        groups.insert(key, Group::new(seed, warning.text.clone()));
    }
    groups
}

/// Returns one group for each kind of protocol violation for which a node is to blame, but that is
/// not reported as an anomaly. The violations of all nodes share that group.
fn violation_groups(report: &Report, seed: u64) -> BTreeMap<GroupKey, Group> {
    let mut groups = BTreeMap::new();
    for violation in &report.violations {
        let kind = violation.kind.as_str();
        let is_anomaly = report
            .anomalies
            .iter()
            .any(|anomaly| anomaly.kind == AnomalyKind::Violation(violation.kind));
        if !is_anomaly && violation.kind.blames_node() {
            groups
                .entry(GroupKey::Violation(violation.kind))
                .or_insert_with(|| Group {
                    evidence: Vec::from_iter(violation.evidence()).join("\n"),
                    ..Group::new(seed, format!("{kind}: {}", violation.description))
                });
        }
    }
    groups
}

impl Warnings {
    /// Collects a run's warnings, including protocol violations that left the verdict unchanged.
    #[must_use]
    pub fn from_report(report: &Report) -> Warnings {
        let seed = report.spec.seed().0;

        let mut groups = warning_groups(report, seed);
        groups.extend(violation_groups(report, seed));
        for (index, error) in report.run.render_errors.iter().enumerate() {
            groups.insert(
                GroupKey::RenderError(index),
                Group::new(seed, error.clone()),
            );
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
            self.groups
                .entry(key.clone())
                .and_modify(|group| group.merge(other_group))
                .or_insert_with(|| other_group.clone());
        }
    }

    /// Keeps only the warnings that indicate a defect in the nodes, and that are not also in
    /// `known`.
    pub fn retain_new_defects(&mut self, known: &Warnings) {
        self.groups
            .retain(|key, _| key.is_defect() && !known.groups.contains_key(key));
    }

    /// Returns the [group lines](Warnings::group_lines), followed by the
    /// [coverage lines](Warnings::coverage_lines).
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        [self.group_lines(None), self.coverage_lines()].concat()
    }

    /// Returns lines that list the node assertions that no run made true or reached.
    #[must_use]
    pub fn coverage_lines(&self) -> Vec<String> {
        let runs = counted(self.runs, "run", "runs");
        self.coverage
            .gaps()
            .into_iter()
            .map(|(label, names)| format!("assertions {label} in {runs}: {names}"))
            .collect()
    }

    /// Returns `true` if a thread of a node has died in one of the runs.
    #[must_use]
    pub fn has_dead_thread(&self) -> bool {
        self.groups.contains_key(&GroupKey::DEAD_THREAD)
    }

    /// Returns the text of each group, which may contain unescaped text from nodes. The warning
    /// about a dead thread ends with `dead_thread_run`, the directory of the run that it quotes.
    #[must_use]
    pub fn group_lines(&self, dead_thread_run: Option<&Path>) -> Vec<String> {
        let mut lines = Vec::new();
        for (key, group) in &self.groups {
            let mut line = group.line(self.runs);
            if *key == GroupKey::DEAD_THREAD
                && let Some(directory) = dead_thread_run
            {
                let _ = write!(line, "\nThe run is stored in {}", directory.display());
            }
            lines.push(line);
        }
        lines
    }
}

/// Serializes a map as a list of pairs, because JSON allows only strings as keys.
mod pairs {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(
        map: &BTreeMap<impl Serialize, impl Serialize>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    pub(super) fn deserialize<'de, D, K, V>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        D: Deserializer<'de>,
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
    {
        let pairs = Vec::<(K, V)>::deserialize(deserializer)?;
        Ok(pairs.into_iter().collect())
    }
}
