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
mod outcome;
mod parse;
mod scan;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use swelkie_protocol::text::{excerpt, grouped};

use crate::{Anomaly, AnomalyKind, CaveatKind, MAX_EXAMPLES, Metric, Validity, Verdict};
use parse::{Claim, Report};
use scan::Found;

pub use outcome::{Evidence, Kind, NodeAssertion, Origin};

/// Every line that reports or resembles an assertion contains one of these substrings. Other lines
/// need not be recorded.
///
/// These two substrings cover `assert`, `Assert` and `ASSERT` without a case-insensitive search,
/// which would be slower.
pub const MARKERS: [&str; 2] = ["ssert", "SSERT"];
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
/// The number of characters that are shown of a malformed line.
const LINE_CHARS: usize = 120;

/// The meaning of a line that a node wrote. If a line has several reports, the variant that is
/// listed last wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineKind {
    /// The line has no well-formed assertion.
    Log,
    /// The line reports an assertion that does not make the run invalid.
    Assertion,
    /// The line reports an invariant that failed.
    FailedAssertion,
}

/// Returns `true` if `line` reports assertions, and none of them is a failure by itself.
///
/// A report of `agree` is never a failure by itself, because it can fail only by conflicting with
/// another line.
#[must_use]
pub fn is_passing_report(line: &str) -> bool {
    let mut has_assertion = false;
    let mut may_have_failed = false;
    scan::for_each_assertion(line, &mut |found| {
        has_assertion = true;
        may_have_failed |= match found {
            Found::Report(report) => {
                report.kind.is_invariant() && matches!(report.claim, Claim::Condition(false))
            }
            Found::Malformed { .. } => true,
        };
    });
    has_assertion && !may_have_failed
}

/// Returns `true` if `line` reports a value for `key` to the `agree` assertion called `name`. Both
/// are given as in a [`NodeAssertion`] and its [`Evidence`].
#[must_use]
pub fn reports_key(line: &str, name: &str, key: &str) -> bool {
    let mut is_reported = false;
    scan::for_each_assertion(line, &mut |found| {
        if let Found::Report(report) = found
            && let Claim::Value { key: reported, .. } = &report.claim
        {
            is_reported |= excerpt(&report.name, NAME_CHARS) == name
                && excerpt(&**reported, NAME_CHARS) == key;
        }
    });
    is_reported
}

/// A report of an `agree` assertion, without its key.
#[derive(Debug)]
struct ValueReport {
    origin: Origin,
    value: Box<str>,
    details: Option<String>,
}

impl ValueReport {
    fn new(origin: &Origin, value: &str, details: Option<&str>) -> ValueReport {
        ValueReport {
            origin: origin.clone(),
            value: value.into(),
            details: truncate_details(details),
        }
    }

    /// Returns the report as evidence, without the first `skipped` characters of its value.
    fn evidence(&self, key: &str, skipped: usize) -> Evidence {
        let value = match self.value.char_indices().nth(skipped) {
            Some((start @ 1.., _)) => format!("…{}", excerpt(&self.value[start..], EVIDENCE_CHARS)),
            _ => excerpt(&*self.value, EVIDENCE_CHARS),
        };
        Evidence {
            key: Some(excerpt(key, NAME_CHARS)),
            value: Some(value),
            ..Evidence::new(&self.origin, self.details.clone())
        }
    }
}

#[derive(Debug)]
struct Entry {
    outcome: NodeAssertion,
    /// The first report of each key, in canonical form.
    keys: FxHashMap<Box<str>, ValueReport>,
}

/// The memory limit does not allow another key.
struct OutOfMemory;

impl Entry {
    /// Keeps the failure of an invariant as evidence, if it is the first on its node and there is
    /// room.
    fn add_failure(&mut self, origin: &Origin, details: Option<&str>) {
        let NodeAssertion { kind, evidence, .. } = &mut self.outcome;
        let has_room = kind.is_invariant() && evidence.len() < MAX_EXAMPLES;
        if has_room
            && evidence
                .iter()
                .all(|seen| seen.node != origin.node.as_str())
        {
            evidence.push(Evidence::new(origin, truncate_details(details)));
        }
    }

    /// Returns `true` if `value` is the first value of `key`, or equals it. A new key is charged to
    /// `free_bytes`.
    fn agrees(
        &mut self,
        origin: &Origin,
        key: &str,
        value: &str,
        details: Option<&str>,
        free_bytes: &mut usize,
    ) -> Result<bool, OutOfMemory> {
        let Some(first) = self.keys.get(key) else {
            let first = ValueReport::new(origin, value, details);
            let text_bytes = key.len() + value.len() + first.details.as_deref().map_or(0, str::len);
            *free_bytes = free_bytes
                .checked_sub(ENTRY_BYTES + text_bytes)
                .ok_or(OutOfMemory)?;
            self.keys.insert(key.into(), first);
            return Ok(true);
        };

        let agrees = *first.value == *value;
        if !agrees && self.outcome.evidence.is_empty() {
            let second = ValueReport::new(origin, value, details);
            self.outcome.evidence = conflict(key, first, &second);
        }
        Ok(agrees)
    }
}

fn truncate_details(details: Option<&str>) -> Option<String> {
    details.map(|text| excerpt(text, EVIDENCE_CHARS))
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
    pub fn record(&mut self, origin: &Origin, line: &[u8]) -> LineKind {
        let text = String::from_utf8_lossy(line);
        let mut kind = LineKind::Log;
        scan::for_each_assertion(&text, &mut |found| match found {
            Found::Report(report) => kind = kind.max(self.evaluate(origin, report)),
            Found::Malformed {
                problem,
                may_have_failed,
            } => {
                if may_have_failed {
                    self.unreadable.add(|| {
                        let source = describe_line(origin, line);
                        format!("{source} may be a failed assertion, but cannot be read: {problem}")
                    });
                } else {
                    self.malformed
                        .add(|| format!("ignored {}: {problem}", describe_line(origin, line)));
                }
            }
        });
        kind
    }

    /// Records that output which may have contained assertions was lost. `reason` is a verb phrase
    /// whose subject is the node.
    pub fn record_loss(&mut self, origin: &Origin, reason: &str) {
        let Origin { node, time, .. } = origin;
        self.unchecked.add(|| format!("at {time}, {node} {reason}"));
    }

    /// Counts a report as passed or failed, unless it is a declaration or exceeds a limit.
    fn evaluate(&mut self, origin: &Origin, report: Report) -> LineKind {
        let Report {
            kind,
            name,
            claim,
            details,
        } = report;
        let id = (kind, name);
        if !self.entries.contains_key(&id) {
            let was_inserted = self.insert(&id, &claim);
            if !was_inserted {
                self.record_overflow(&id, &claim);
                return LineKind::Assertion;
            }
        }
        let entry = self.entries.get_mut(&id).expect("the entry was inserted");

        let passed = match claim {
            Claim::Declaration => return LineKind::Assertion,
            Claim::Condition(true) => true,
            Claim::Condition(false) => {
                entry.add_failure(origin, details);
                false
            }
            Claim::Value { key, value } => {
                let Ok(agrees) = entry.agrees(origin, &key, &value, details, &mut self.free_bytes)
                else {
                    // There is no room to remember another key, so the report has no outcome.
                    self.unchecked
                        .add(|| describe_key_limit(origin, &entry.outcome.name));
                    return LineKind::Assertion;
                };
                agrees
            }
        };

        if passed {
            entry.outcome.passed += 1;
        } else {
            entry.outcome.failed += 1;
        }

        // Only invariants count as evaluated, because the other kinds can never fail a run.
        self.evaluated += u64::from(kind.is_invariant());
        if kind.is_invariant() && !passed {
            LineKind::FailedAssertion
        } else {
            LineKind::Assertion
        }
    }

    /// Records a report whose assertion did not fit into the table.
    fn record_overflow(&mut self, (kind, name): &(Kind, String), claim: &Claim) {
        let occurrences = match claim {
            // Only the comparison with other reports could tell whether it failed.
            Claim::Value { .. } => &mut self.unchecked,
            Claim::Condition(_) => {
                self.evaluated += u64::from(kind.is_invariant());
                &mut self.unlisted
            }
            Claim::Declaration => &mut self.unlisted,
        };

        occurrences.add(|| {
            format!(
                "`{}` exceeds the limit of {} names or {} MiB; use constant names, and put what \
                 varies into `key` or `details`",
                excerpt(name, NAME_CHARS),
                grouped(MAX_ASSERTIONS as u64),
                MAX_BYTES >> 20
            )
        });
    }

    /// Adds an assertion to the table. Returns `false` if the table is full. The first few
    /// failures are added even then, so that a full table cannot hide that the run is invalid.
    fn insert(&mut self, id: &(Kind, String), claim: &Claim) -> bool {
        let (kind, name) = id;
        let bytes = ENTRY_BYTES + name.len();
        let is_failure = kind.is_invariant() && matches!(claim, Claim::Condition(false));
        if bytes <= self.free_bytes && self.entries.len() < MAX_ASSERTIONS {
            self.free_bytes -= bytes;
        } else if is_failure && self.extra_entries < MAX_EXAMPLES {
            self.extra_entries += 1;
        } else {
            return false;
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
        self.add_failures(&mut verdict);

        for occurrences in [&self.unreadable, &self.unchecked] {
            if let Some(text) = occurrences.describe() {
                verdict.add_anomaly(
                    Validity::Unknown,
                    Anomaly::new(AnomalyKind::UncheckedNodeAssertions, text),
                );
            }
        }

        if let Some(text) = self.malformed.describe() {
            verdict.warn(CaveatKind::MalformedAssertion, text);
        }
        if let Some(text) = self.unlisted.describe() {
            verdict.warn(CaveatKind::UnlistedAssertions, text);
        }
        if !self.entries.is_empty() {
            verdict
                .metrics
                .set(EVALUATED, Metric::Count(self.evaluated));
        }
        verdict
    }

    /// Adds an anomaly for each failed assertion, earliest first, and names the first in the
    /// remark.
    fn add_failures(&self, verdict: &mut Verdict) {
        let mut failures: Vec<_> = self
            .outcomes()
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
    }
}

/// Returns the evidence that two reports give `key` different values. A long common prefix is left
/// out of the values, so that truncation does not hide the difference.
fn conflict(key: &str, first: &ValueReport, second: &ValueReport) -> Vec<Evidence> {
    const CONTEXT_CHARS: usize = 100;

    let common = first
        .value
        .chars()
        .zip(second.value.chars())
        .take_while(|(a, b)| a == b)
        .count();
    let skipped = common.saturating_sub(CONTEXT_CHARS);
    vec![first.evidence(key, skipped), second.evidence(key, skipped)]
}

fn describe_line(origin: &Origin, line: &[u8]) -> String {
    let Origin { node, time, .. } = origin;
    format!("`{}` from {node} at {time}", excerpt(line, LINE_CHARS))
}

fn describe_key_limit(origin: &Origin, name: &str) -> String {
    format!(
        "from {}, new keys of `{name}` were not compared, because `agree` assertions exceeded \
         {} MiB of memory; report fewer keys, or a hash of each value",
        origin.time,
        MAX_BYTES >> 20
    )
}
