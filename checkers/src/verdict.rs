//! Checker results: validity, anomalies and warnings.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize, Serializer};

use crate::classes::{CircumstanceKind, Class, Scope};
use crate::counterexample::Counterexample;
use crate::crash::Crash;
use crate::history::{History, Nanos, Operation};
use crate::kinds::{AnomalyKind, CaveatKind};
use crate::metrics::Metrics;
use crate::value_table::ValueId;
use crate::violation_kind::ViolationKind;
use crate::whereabouts::Whereabouts;

/// The outcome of a check. Ordered from worst to best, so `min` combines two results.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Validity {
    /// The history violates a property of the workload.
    Invalid,
    /// The history has too little information to decide.
    Unknown,
    /// The history satisfies every property that was checked.
    Valid,
}

/// A finding that makes a verdict invalid or unknown, together with its evidence.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Anomaly {
    /// The violated property, or the reason why a property could not be checked.
    pub kind: AnomalyKind,
    /// A short explanation of what happened, where and when, and what was expected.
    pub text: String,
    /// For a crash, `text` without the time and the last message. Those differ even between nodes
    /// that crash in the same way, so crashes are compared by this text.
    #[serde(skip)]
    #[doc(hidden)]
    pub comparable_text: Option<String>,
    /// The value, key or id involved, as JSON text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The node involved, as an index into [`History::nodes`](crate::History::nodes).
    #[serde(skip)]
    #[doc(hidden)]
    pub node: Option<usize>,
    /// The name of the node involved.
    #[serde(rename = "node", default, skip_serializing_if = "Option::is_none")]
    pub node_name: Option<String>,
    /// The time of the anomaly, in nanoseconds since the start of the run.
    #[serde(rename = "time_ns", default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Nanos>,
    /// The operations that demonstrate the anomaly, by their position among all invocations. For
    /// the file of another tool, they are given by their [numbers](crate::Numbering) in that file.
    // Look them up with `History::operation`, because they may belong to the progress phase.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<usize>,
    /// The name of the node assertion that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assertion: Option<String>,
    /// The name of the metric that did not meet the limit of an assertion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metric: Option<String>,
    /// The signature of the node's crash or data race, or of a panic that the node logged before it
    /// stalled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub crash: Option<Box<Crash>>,
    /// The evidence in structured form, for linearizability and transaction anomalies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub counterexample: Option<Box<Counterexample>>,
    /// If set, this entry is a placeholder for that many anomalies that are not listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub omitted: Option<u64>,
    /// `true` if the anomaly makes a verdict unknown, but not invalid.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inconclusive: bool,
    /// The circumstance that [excuses](crate::excuses) the anomaly, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub excuse: Option<CircumstanceKind>,
    /// The class, which decides what can excuse the anomaly.
    #[serde(default, skip_serializing_if = "is_default")]
    #[doc(hidden)]
    pub class: Class,
    /// `true` if the user's checker reported the anomaly. Its kind is then only a name, which may
    /// equal that of a built-in kind.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[doc(hidden)]
    pub from_checker: bool,
    /// The nodes and the period of the anomaly. A circumstance must apply to them in order to
    /// excuse it.
    #[serde(skip)]
    #[doc(hidden)]
    pub scope: Scope,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Anomaly {
    /// Creates an anomaly. Use the `with_*` methods to attach evidence.
    #[must_use]
    #[doc(hidden)]
    pub fn new(kind: impl Into<AnomalyKind>, text: impl Into<String>) -> Anomaly {
        let kind = kind.into();
        Anomaly {
            class: Class::of(&kind),
            kind,
            text: text.into(),
            comparable_text: None,
            value: None,
            node: None,
            node_name: None,
            time: None,
            operations: Vec::new(),
            assertion: None,
            metric: None,
            crash: None,
            counterexample: None,
            omitted: None,
            inconclusive: false,
            excuse: None,
            from_checker: false,
            scope: Scope::default(),
        }
    }

    /// Returns the number of anomalies that this entry represents.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.omitted.unwrap_or(1)
    }

    /// Returns `true` if the anomaly is a violation of safety that no later event can refute.
    #[must_use]
    #[doc(hidden)]
    pub fn is_irrefutable(&self) -> bool {
        self.class == Class::Safety && !self.inconclusive && !self.kind.is_provisional()
    }

    /// Sets the class, if it does not follow from the anomaly's kind.
    #[must_use]
    #[doc(hidden)]
    pub fn with_class(mut self, class: Class) -> Anomaly {
        self.class = class;
        self
    }

    /// Sets the value involved, given as JSON text.
    #[must_use]
    pub(crate) fn with_value(mut self, value: &str) -> Anomaly {
        self.value = Some(value.to_owned());
        self
    }

    /// Sets the node involved.
    ///
    /// # Panics
    /// Panics if `node` is not an index into `history.nodes`.
    #[must_use]
    pub(crate) fn with_node(mut self, history: &History, node: usize) -> Anomaly {
        self.node = Some(node);
        self.node_name = Some(history.nodes[node].name.clone());
        self
    }

    /// Sets the time of the anomaly.
    #[must_use]
    pub(crate) fn with_time(mut self, time: Nanos) -> Anomaly {
        self.time = Some(time);
        self
    }

    /// Sets the structured evidence.
    #[must_use]
    pub(crate) fn with_counterexample(mut self, counterexample: Counterexample) -> Anomaly {
        self.counterexample = Some(Box::new(counterexample));
        self
    }

    /// Adds the indices of operations that demonstrate the anomaly.
    #[must_use]
    pub(crate) fn with_operations(
        mut self,
        operations: impl IntoIterator<Item = usize>,
    ) -> Anomaly {
        self.operations.extend(operations);
        self
    }
}

/// The findings of one kind. `count` includes those that were not worth keeping as `examples`.
#[derive(Clone, Debug)]
pub(crate) struct Findings<T> {
    pub examples: Vec<T>,
    pub count: usize,
}

impl<T> Default for Findings<T> {
    fn default() -> Self {
        Findings {
            examples: Vec::new(),
            count: 0,
        }
    }
}

impl<T> FromIterator<T> for Findings<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        let mut findings = Findings::default();
        for item in items {
            findings.push(item);
        }
        findings
    }
}

impl<T> Findings<T> {
    pub(crate) fn push(&mut self, finding: T) {
        self.examples.push(finding);
        self.count += 1;
    }

    /// Returns the findings to describe, which are the first `max`.
    pub(crate) fn listed(&self, max: usize) -> &[T] {
        &self.examples[..self.examples.len().min(max)]
    }

    /// Returns the number of findings that are not [listed](Findings::listed).
    pub(crate) fn omitted(&self, max: usize) -> usize {
        self.count - self.listed(max).len()
    }
}

/// A value that is absent from final reads. Recorded even if its anomaly is omitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingValue {
    /// The kind of the corresponding anomaly.
    pub kind: AnomalyKind,
    /// The missing value.
    pub value: ValueId,
    /// The checked nodes whose final reads should contain the value but do not.
    pub nodes: Vec<usize>,
}

/// The last read that lacked a value, which ends the value's stable latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StaleRead {
    /// The value.
    pub value: ValueId,
    /// The read, as an index into [`History::operations`].
    pub read: usize,
    /// `true` if the latency begins with the acknowledgment of the value, and not with an earlier read.
    pub was_acknowledged: bool,
}

/// The latency of one value of a set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Latency {
    pub(crate) nanos: Nanos,
    pub(crate) value: ValueId,
    /// The time from which the latency counts.
    pub(crate) known: Nanos,
    /// The read that ends a stable latency above zero.
    pub(crate) stale_read: Option<StaleRead>,
}

/// An example of the events that a metric counts. If an assertion on the metric fails, its message
/// quotes the example.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricExample {
    /// The name of the metric.
    pub metric: &'static str,
    /// A sentence with the evidence, without a final period.
    pub text: String,
    /// The kind of the warning that reports these events if no assertion does.
    pub warning: Option<CaveatKind>,
    /// The kind of the protocol violation that reports these events if no assertion does.
    pub violation: Option<ViolationKind>,
}

/// A caveat that does not affect validity. Displayed and serialized as `kind: text`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// A stable identifier, such as `no-replication`.
    pub kind: CaveatKind,
    /// A human-readable explanation.
    pub text: String,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.text)
    }
}

impl Serialize for Warning {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The result of a checker.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Verdict {
    /// The overall outcome.
    pub validity: Validity,
    /// The anomalies, most significant first. Non-empty unless the verdict is valid.
    pub anomalies: Vec<Anomaly>,
    /// The excused anomalies that have no bearing on the verdict. See [`crate::excuses`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[doc(hidden)]
    pub excused: Vec<Anomaly>,
    /// Caveats that do not affect validity.
    pub warnings: Vec<Warning>,
    /// The first 1,000 values that are absent from final reads.
    #[serde(skip)]
    #[doc(hidden)]
    pub missing: Vec<MissingValue>,
    /// The state of each value on each node, if the history is that of a set.
    #[serde(skip)]
    #[doc(hidden)]
    pub whereabouts: Whereabouts,
    /// The measurements taken during the check.
    pub metrics: Metrics,
    /// The read that determined each metric of stable latency, by the name of the metric.
    #[serde(skip)]
    #[doc(hidden)]
    pub stale_reads: BTreeMap<String, StaleRead>,
    /// The sorted samples behind those metrics, by the name of their distribution.
    #[serde(skip)]
    #[doc(hidden)]
    pub stable_latencies: BTreeMap<String, Vec<Latency>>,
    /// An example for each nonzero metric of minor mistakes, which are those that do not count as
    /// anomalies.
    #[serde(skip)]
    #[doc(hidden)]
    pub examples: Vec<MetricExample>,
    /// An additional observation about the history, as a phrase for the report's headline.
    #[serde(skip)]
    pub remark: Option<String>,
    /// The kind of anomaly that a metric counts, by the name of the metric.
    #[serde(skip)]
    #[doc(hidden)]
    pub counted_kinds: BTreeMap<String, AnomalyKind>,
    /// `true` if a search used up its budget, which makes the check expensive to repeat.
    #[serde(skip)]
    #[doc(hidden)]
    pub is_out_of_budget: bool,
}

#[doc(hidden)]
impl Verdict {
    /// Creates a valid verdict without anomalies or metrics.
    #[must_use]
    pub fn valid() -> Verdict {
        Verdict {
            validity: Validity::Valid,
            anomalies: Vec::new(),
            excused: Vec::new(),
            warnings: Vec::new(),
            missing: Vec::new(),
            whereabouts: Whereabouts::default(),
            metrics: Metrics::default(),
            stale_reads: BTreeMap::new(),
            stable_latencies: BTreeMap::new(),
            examples: Vec::new(),
            remark: None,
            counted_kinds: BTreeMap::new(),
            is_out_of_budget: false,
        }
    }

    /// Creates an unknown verdict with one anomaly, which gives the reason.
    #[must_use]
    pub fn unknown(kind: impl Into<AnomalyKind>, text: impl Into<String>) -> Verdict {
        let mut verdict = Verdict::valid();
        verdict.add_anomaly(Validity::Unknown, Anomaly::new(kind, text));
        verdict
    }

    /// Returns an unknown verdict if `history` has a write named `f` that is not readable.
    ///
    /// A checker must then give up instead of skipping the write, because correct reads of what it
    /// wrote would look like violations.
    pub(crate) fn of_unreadable_write(
        history: &History,
        f: &str,
        is_readable: impl Fn(&Operation) -> bool,
    ) -> Option<Verdict> {
        let index = history
            .operations
            .iter()
            .position(|operation| operation.f == f && !is_readable(operation))?;
        let place = history.cite(index);
        let text = format!("the argument of the {f} in {place} has an unexpected type");
        Some(Verdict::unreadable(index, text))
    }

    /// Creates the unknown verdict of a check that gives up at the operation with this `index`.
    pub(crate) fn unreadable(index: usize, text: String) -> Verdict {
        let mut verdict = Verdict::unknown(AnomalyKind::Unreadable, text);
        verdict.anomalies[0].operations.push(index);
        verdict
    }

    /// Adds an anomaly and lowers the verdict to at most `validity`.
    pub fn add_anomaly(&mut self, validity: Validity, mut anomaly: Anomaly) {
        anomaly.inconclusive = validity == Validity::Unknown;
        self.validity = self.validity.min(validity);
        self.anomalies.push(anomaly);
    }

    /// Adds a warning.
    pub fn warn(&mut self, kind: CaveatKind, text: impl Into<String>) {
        let text = text.into();
        self.warnings.push(Warning { kind, text });
    }

    /// Adds an anomaly that makes the verdict invalid for each of the first few `findings`, and one
    /// placeholder for the rest. Sets `metric` to the number of findings.
    pub(crate) fn add_violations<T>(
        &mut self,
        history: &History,
        kind: AnomalyKind,
        findings: Findings<T>,
        metric: &str,
        describe: impl Fn(T) -> Anomaly,
    ) {
        self.metrics.count(metric, findings.count);

        let omitted = findings.omitted(history.max_examples());
        for finding in findings.examples.into_iter().take(history.max_examples()) {
            self.add_anomaly(Validity::Invalid, describe(finding));
        }
        self.add_omitted(kind, omitted, metric);
    }

    /// Adds a placeholder for `omitted` unlisted violations like the last one.
    ///
    /// `metric` names the metric that counts all anomalies of that kind. Adds no placeholder if
    /// `omitted` is zero.
    pub(crate) fn add_omitted(&mut self, kind: AnomalyKind, omitted: usize, metric: &str) {
        self.counted_kinds.insert(metric.to_owned(), kind.clone());
        if omitted == 0 {
            return;
        }

        let text =
            format!("and {omitted} more of this kind; the metric {metric} counts all of them");
        let placeholder = Anomaly {
            omitted: Some(omitted as u64),
            ..Anomaly::new(kind, text)
        };
        self.add_anomaly(Validity::Invalid, placeholder);
    }

    /// Records `count` unlisted anomalies like the last one, for a kind that has no metric.
    pub(crate) fn add_omitted_without_metric(&mut self, count: usize) {
        if count > 0
            && let Some(last) = self.anomalies.last()
        {
            self.anomalies.push(Anomaly {
                omitted: Some(count as u64),
                inconclusive: last.inconclusive,
                class: last.class,
                ..Anomaly::new(last.kind.clone(), format!("and {count} more of this kind"))
            });
        }
    }

    /// Combines two verdicts, keeping the worse validity and all anomalies, warnings and metrics.
    #[must_use]
    pub fn merge(mut self, other: Verdict) -> Verdict {
        self.validity = self.validity.min(other.validity);
        self.anomalies.extend(other.anomalies);
        self.excused.extend(other.excused);
        self.warnings.extend(other.warnings);
        self.missing.extend(other.missing);
        if self.whereabouts.is_empty() {
            self.whereabouts = other.whereabouts;
        }
        self.metrics.0.extend(other.metrics.0);
        self.stale_reads.extend(other.stale_reads);
        self.stable_latencies.extend(other.stable_latencies);
        self.examples.extend(other.examples);
        self.remark = self.remark.or(other.remark);
        self.counted_kinds.extend(other.counted_kinds);
        self.is_out_of_budget |= other.is_out_of_budget;
        self
    }

    /// Returns a verdict with only the violations that `is_proved` selects, and the metrics that
    /// count them. It is unknown if there are none.
    ///
    /// Use this for a history that was cut short. Its other anomalies and metrics would be
    /// misleading, for example by counting a value as lost that is still on its way.
    #[must_use]
    pub fn reduce_to(mut self, is_proved: impl Fn(&Anomaly) -> bool) -> Verdict {
        self.anomalies
            .retain(|each| !each.inconclusive && is_proved(each));
        if self.anomalies.is_empty() {
            return Verdict {
                validity: Validity::Unknown,
                whereabouts: self.whereabouts,
                ..Verdict::valid()
            };
        }

        let is_reported = |kind: &AnomalyKind| self.anomalies.iter().any(|each| each.kind == *kind);
        self.metrics
            .0
            .retain(|name, _| self.counted_kinds.get(name).is_some_and(is_reported));
        Verdict {
            validity: Validity::Invalid,
            anomalies: self.anomalies,
            whereabouts: self.whereabouts,
            metrics: self.metrics,
            remark: self.remark,
            counted_kinds: self.counted_kinds,
            ..Verdict::valid()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merge_keeps_worse_validity_and_all_anomalies() {
        let mut unknown = Verdict::valid();
        unknown.add_anomaly(Validity::Unknown, Anomaly::new("no-final-read", ""));
        let mut invalid = Verdict::valid();
        invalid.add_anomaly(Validity::Invalid, Anomaly::new("lost", ""));
        let both = unknown.clone().merge(invalid);
        assert_eq!(
            (both.validity, both.anomalies.len()),
            (Validity::Invalid, 2)
        );
        assert_eq!(unknown.merge(Verdict::valid()).validity, Validity::Unknown);
    }

    #[test]
    fn placeholder_has_the_class_of_the_anomalies_that_it_represents() {
        let mut verdict = Verdict::valid();
        let lost = Anomaly::new("lost", "");
        verdict.add_anomaly(Validity::Invalid, lost);
        verdict.add_omitted(AnomalyKind::Lost, 3, "broadcast.anomalies.lost");
        verdict.add_omitted_without_metric(3);
        let classes: Vec<Class> = verdict.anomalies.iter().map(|each| each.class).collect();
        assert_eq!(classes, [Class::Convergence; 3]);
    }
}
