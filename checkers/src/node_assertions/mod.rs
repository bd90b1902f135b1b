//! Assertions that nodes evaluate themselves and report as lines of JSON.
//!
//! These are invariants of a node's internal state. Conditions on the metrics of a run (`--assert`)
//! are in [`assertion`](crate::assertion).
//!
//! ```text
//!   {"assert": "always", "name": "term never decreases", "ok": false, "details": {"was": 7}}
//!   {"assert": "agree", "name": "one leader per term", "key": 3, "value": "n1"}
//!   {"assert": "sometimes", "name": "log was truncated", "ok": true}
//!   {"antithesis_assert": {"assert_type": "always", "message": "…", "hit": true, …}}
//! ```
//!
//! [`NodeAssertions`] evaluates each line as it arrives, in bounded memory. If a bound or a
//! syntax error keeps it from checking a report that could have failed, the verdict is
//! [`Validity::Unknown`].

mod malformed;
mod parse;
mod scan;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use rustc_hash::FxHashMap;
use serde::{Deserialize, Serialize};
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_protocol::{NodeId, Time};

use crate::{Anomaly, MAX_EXAMPLES, Metric, Nanos, Validity, Verdict};
use parse::{Claim, Report};
use scan::Found;

/// A substring of every line that reports an assertion. Other lines need not be recorded.
pub const MARKER: &str = "assert";
/// The kind of anomaly that reports a failed assertion.
pub const FAILED: &str = "node-assertion";
/// The kind of anomaly that reports assertions that could not be checked.
pub const UNCHECKED: &str = "unchecked-node-assertions";
/// The metric that counts the reports that could have failed a run.
pub const EVALUATED: &str = "assertions.evaluated";

/// The maximum number of distinct assertions.
const MAX_ASSERTIONS: usize = 10_000;
/// The maximum memory in bytes for names and for the keys and values of `agree`.
const MAX_BYTES: usize = 128 << 20;
/// The approximate memory in bytes that a table entry takes in addition to its text.
const ENTRY_BYTES: usize = 192;
/// The maximum number of failed assertions that become anomalies.
const MAX_ANOMALIES: usize = 32;
/// The number of characters that are kept of a name, and of a key, value or details as evidence.
const NAME_CHARS: usize = 200;
const EVIDENCE_CHARS: usize = 1_000;

/// The condition that an assertion places on a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// Every report is true. At least one report is expected.
    Always,
    /// Every report is true. There may be none.
    AlwaysOrUnreachable,
    /// All reports with the same key have the same value.
    Agree,
    /// There is no report.
    Unreachable,
    /// At least one report is expected to be true.
    Sometimes,
    /// At least one report is expected.
    Reachable,
}

impl Kind {
    /// Returns `true` if a false report makes the run invalid. The other kinds measure coverage.
    #[must_use]
    pub fn is_invariant(self) -> bool {
        !matches!(self, Kind::Sometimes | Kind::Reachable)
    }
}

/// The process that wrote a line, and the time at which it did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The node's id.
    pub node: NodeId,
    /// The node's incarnation, starting at 0.
    pub incarnation: u32,
    /// The time since the start of the run.
    pub time: Time,
}

/// A report that demonstrates a failure. Text from the node is escaped and may be truncated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The name of the node.
    pub node: String,
    /// The node's incarnation, starting at 0.
    pub incarnation: u32,
    /// The time of the report, in nanoseconds since the start of the run.
    pub time_ns: Nanos,
    /// The key of an `agree` report, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// The value of an `agree` report, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The report's details, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<String>,
}

impl Evidence {
    fn new(origin: &Origin, details: Option<String>) -> Evidence {
        Evidence {
            node: origin.node.to_string(),
            incarnation: origin.incarnation,
            time_ns: origin.time.nanos(),
            key: None,
            value: None,
            details,
        }
    }

    /// Formats the report, such as `n1 at 1.250 s after 1 restart: 7, details {"term": 2}`.
    fn describe(&self) -> String {
        let mut text = format!("{} at {}", self.node, Time(self.time_ns));
        if self.incarnation > 0 {
            let restarts = counted(self.incarnation.into(), "restart", "restarts");
            let _ = write!(text, " after {restarts}");
        }
        let _ = match (&self.value, &self.details) {
            (Some(value), Some(details)) => write!(text, ": {value}, details {details}"),
            (Some(only), None) | (None, Some(only)) => write!(text, ": {only}"),
            (None, None) => Ok(()),
        };
        text
    }
}

/// The outcome of one assertion, over all nodes and incarnations of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAssertion {
    /// The name, escaped and truncated for display.
    pub name: String,
    /// The kind.
    pub kind: Kind,
    /// The number of reports that were true, or that agreed with the first value of their key.
    pub passed: u64,
    /// The number of other reports.
    pub failed: u64,
    /// The first failure on each of several nodes or, for `agree`, the first conflicting pair.
    /// Empty unless the assertion makes the run invalid.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evidence: Vec<Evidence>,
}

impl NodeAssertion {
    /// Returns whether the run reached the situation that the assertion expects, or `None` if the
    /// assertion does not expect one.
    #[must_use]
    pub fn is_covered(&self) -> Option<bool> {
        match self.kind {
            Kind::Always => Some(self.passed + self.failed > 0),
            Kind::Sometimes | Kind::Reachable => Some(self.passed > 0),
            Kind::AlwaysOrUnreachable | Kind::Agree | Kind::Unreachable => None,
        }
    }

    /// Returns the report that made the assertion fail.
    fn first_failure(&self) -> Option<&Evidence> {
        self.evidence.get(usize::from(self.kind == Kind::Agree))
    }

    fn anomaly(&self, failure: &Evidence) -> Anomaly {
        let mut text = format!("`{}` ", self.name);
        let times = counted(self.failed, "time", "times");
        let _ = match &failure.key {
            Some(key) if self.failed == 1 => write!(text, "has two values for key {key}"),
            Some(key) => write!(text, "failed {times}, first with two values for key {key}"),
            None if self.kind == Kind::Unreachable => write!(text, "was reached {times}"),
            None => write!(text, "was false {times}"),
        };
        for evidence in &self.evidence {
            let _ = write!(text, "\n{}", evidence.describe());
        }
        Anomaly {
            node_name: Some(failure.node.clone()),
            assertion: Some(self.name.clone()),
            ..Anomaly::new(FAILED, text).with_time(failure.time_ns)
        }
    }
}

/// The first report of one key of an `agree` assertion.
#[derive(Debug)]
struct FirstReport {
    origin: Origin,
    value: Box<str>,
    details: Option<String>,
}

#[derive(Debug)]
struct Entry {
    outcome: NodeAssertion,
    /// The first report of each key, in canonical form.
    keys: FxHashMap<Box<str>, FirstReport>,
}

/// The number of occurrences of a problem, and a description of the first.
#[derive(Debug, Default)]
struct Occurrences {
    count: u64,
    first: String,
}

impl Occurrences {
    fn add(&mut self, describe: impl FnOnce() -> String) {
        if self.count == 0 {
            self.first = describe();
        }
        self.count += 1;
    }

    fn describe(&self) -> Option<String> {
        match self.count {
            0 => None,
            1 => Some(self.first.clone()),
            count => Some(format!("{} ({} times)", self.first, grouped(count))),
        }
    }
}

/// The assertions that the nodes of one run have reported.
#[derive(Debug)]
pub struct NodeAssertions {
    entries: BTreeMap<(Kind, String), Entry>,
    /// The memory that is still available, in bytes.
    free_bytes: usize,
    /// The number of failed assertions that were added although the table was full.
    extra_entries: usize,
    evaluated: u64,
    /// Malformed reports that cannot have failed.
    malformed: Occurrences,
    /// Malformed reports that might have failed.
    unreadable: Occurrences,
    /// Reports that might have failed, but were not checked.
    unchecked: Occurrences,
    /// Reports that cannot change the verdict, and whose names did not fit into the table.
    unlisted: Occurrences,
}

impl Default for NodeAssertions {
    fn default() -> NodeAssertions {
        NodeAssertions {
            entries: BTreeMap::new(),
            free_bytes: MAX_BYTES,
            extra_entries: 0,
            evaluated: 0,
            malformed: Occurrences::default(),
            unreadable: Occurrences::default(),
            unchecked: Occurrences::default(),
            unlisted: Occurrences::default(),
        }
    }
}

impl NodeAssertions {
    /// Evaluates the assertions in a line that a node wrote. Ordinary log lines are ignored.
    ///
    /// A malformed assertion makes the verdict unknown if it may have failed, and otherwise
    /// becomes a warning.
    pub fn record(&mut self, origin: &Origin, line: &[u8]) {
        let text = String::from_utf8_lossy(line);
        scan::for_each_assertion(&text, &mut |found| match found {
            Found::Report(report) => self.evaluate(origin, report),
            Found::Malformed {
                problem,
                may_have_failed,
            } => {
                let Origin { node, time, .. } = origin;
                let source = || format!("`{}` from {node} at {time}", excerpt(line, 120));
                if may_have_failed {
                    self.unreadable.add(|| {
                        let source = source();
                        format!("{source} may be a failed assertion, but cannot be read: {problem}")
                    });
                } else {
                    self.malformed
                        .add(|| format!("ignored {}: {problem}", source()));
                }
            }
        });
    }

    /// Records that output which may have contained assertions was lost. `reason` is a verb phrase
    /// whose subject is the node.
    pub fn record_loss(&mut self, origin: &Origin, reason: &str) {
        let Origin { node, time, .. } = origin;
        self.unchecked.add(|| format!("at {time}, {node} {reason}"));
    }

    fn evaluate(&mut self, origin: &Origin, report: Report) {
        let (kind, id) = (report.kind, (report.kind, report.name));
        if !self.entries.contains_key(&id) && !self.insert(&id, &report.claim) {
            let describe = || {
                format!(
                    "`{}` exceeds the limit of {} names or {} MiB; use constant names, and put \
                     what varies into `key` or `details`",
                    excerpt(&id.1, NAME_CHARS),
                    grouped(MAX_ASSERTIONS as u64),
                    MAX_BYTES >> 20
                )
            };
            match report.claim {
                Claim::Value { .. } => return self.unchecked.add(describe),
                Claim::Condition(_) => self.evaluated += u64::from(kind.is_invariant()),
                Claim::Declaration => {}
            }
            return self.unlisted.add(describe);
        }
        let Entry { outcome, keys } = self.entries.get_mut(&id).expect("the entry was inserted");
        let details = || report.details.map(|text| excerpt(text, EVIDENCE_CHARS));
        let passed = match report.claim {
            Claim::Declaration => return,
            Claim::Condition(ok) => {
                let evidence = &mut outcome.evidence;
                let is_new = |seen: &Evidence| seen.node != origin.node.as_str();
                let has_room = kind.is_invariant() && evidence.len() < MAX_EXAMPLES;
                if !ok && has_room && evidence.iter().all(is_new) {
                    evidence.push(Evidence::new(origin, details()));
                }
                ok
            }
            Claim::Value { key, value } => match keys.get(&*key) {
                Some(first) if *first.value == *value => true,
                Some(first) => {
                    if outcome.evidence.is_empty() {
                        let second = FirstReport {
                            origin: origin.clone(),
                            value: value.into(),
                            details: details(),
                        };
                        outcome.evidence = conflict(&key, [first, &second]);
                    }
                    false
                }
                None => {
                    let details = details();
                    let text_bytes =
                        key.len() + value.len() + details.as_deref().map_or(0, str::len);
                    let Some(free) = self.free_bytes.checked_sub(ENTRY_BYTES + text_bytes) else {
                        return self.unchecked.add(|| {
                            format!(
                                "from {}, new keys of `{}` were not compared, because `agree` \
                                 assertions exceeded {} MiB of memory; report fewer keys, or a \
                                 hash of each value",
                                origin.time,
                                outcome.name,
                                MAX_BYTES >> 20
                            )
                        });
                    };
                    self.free_bytes = free;
                    let first = FirstReport {
                        origin: origin.clone(),
                        value: value.into(),
                        details,
                    };
                    keys.insert(key.into(), first);
                    true
                }
            },
        };
        self.evaluated += u64::from(kind.is_invariant());
        outcome.passed += u64::from(passed);
        outcome.failed += u64::from(!passed);
    }

    /// Adds an assertion to the table. Returns `false` if the table is full. The first few
    /// failures are added even then, so that a full table cannot hide that the run is invalid.
    fn insert(&mut self, id: &(Kind, String), claim: &Claim) -> bool {
        let (kind, name) = id;
        let free = self.free_bytes.checked_sub(ENTRY_BYTES + name.len());
        let is_failure = kind.is_invariant() && matches!(claim, Claim::Condition(false));
        match free.filter(|_| self.entries.len() < MAX_ASSERTIONS) {
            Some(free) => self.free_bytes = free,
            None if is_failure && self.extra_entries < MAX_EXAMPLES => self.extra_entries += 1,
            None => return false,
        }
        let outcome = NodeAssertion {
            name: excerpt(name, NAME_CHARS),
            kind: *kind,
            passed: 0,
            failed: 0,
            evidence: Vec::new(),
        };
        let keys = FxHashMap::default();
        self.entries.insert(id.clone(), Entry { outcome, keys });
        true
    }

    /// Returns the outcome of each assertion, ordered by kind and name.
    pub fn outcomes(&self) -> impl Iterator<Item = &NodeAssertion> {
        self.entries.values().map(|entry| &entry.outcome)
    }

    /// Returns the verdict, with one anomaly for each failed assertion, earliest first.
    ///
    /// The metric [`EVALUATED`] is set only if a node reported or declared an assertion.
    #[must_use]
    pub fn check(&self) -> Verdict {
        let mut verdict = Verdict::valid();
        let mut failures: Vec<_> = (self.outcomes())
            .filter_map(|outcome| Some((outcome, outcome.first_failure()?)))
            .collect();
        failures.sort_by_key(|(_, failure)| failure.time_ns);
        for (outcome, failure) in failures.iter().take(MAX_ANOMALIES) {
            verdict.add_anomaly(Validity::Invalid, outcome.anomaly(failure));
        }
        verdict.add_omitted_without_metric(failures.len().saturating_sub(MAX_ANOMALIES));
        verdict.remark = failures.first().map(|(first, _)| match failures.len() {
            1 => format!("`{}` failed", first.name),
            _ => format!("`{}` failed first", first.name),
        });
        for occurrences in [&self.unreadable, &self.unchecked] {
            if let Some(text) = occurrences.describe() {
                verdict.add_anomaly(Validity::Unknown, Anomaly::new(UNCHECKED, text));
            }
        }
        if let Some(text) = self.malformed.describe() {
            verdict.warn("malformed-assertion", text);
        }
        if let Some(text) = self.unlisted.describe() {
            verdict.warn("unlisted-assertions", text);
        }
        if !self.entries.is_empty() {
            verdict
                .metrics
                .set(EVALUATED, Metric::Count(self.evaluated));
        }
        verdict
    }
}

/// Returns the evidence that two reports give `key` different values. A long common prefix is left
/// out of the values, so that truncation does not hide the difference.
fn conflict(key: &str, reports: [&FirstReport; 2]) -> Vec<Evidence> {
    const CONTEXT_CHARS: usize = 100;
    let [first, second] = reports.map(|report| report.value.chars());
    let common = first.zip(second).take_while(|(a, b)| a == b).count();
    let evidence = |report: &FirstReport| {
        let mut starts = report.value.char_indices().map(|(start, _)| start);
        let value = match starts.nth(common.saturating_sub(CONTEXT_CHARS)) {
            Some(start @ 1..) => format!("…{}", excerpt(&report.value[start..], EVIDENCE_CHARS)),
            _ => excerpt(&*report.value, EVIDENCE_CHARS),
        };
        Evidence {
            key: Some(excerpt(key, NAME_CHARS)),
            value: Some(value),
            ..Evidence::new(&report.origin, report.details.clone())
        }
    };
    reports.map(evidence).into()
}
