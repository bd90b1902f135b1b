//! The expected result of a test: a valid run, or a particular anomaly from a buggy node.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_checkers::{Anomaly, AnomalyKind, Validity};
use swelkie_spec::RunSpec;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

/// The expected result of every run of a test.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Expectation {
    /// The expected verdict.
    pub validity: Validity,
    /// Kinds of anomalies, at least one of which must occur. If empty, any kind is accepted.
    pub kinds: Vec<String>,
    /// `true` to also accept a vacuous run, which is unknown only because it exercised too little.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_vacuous: bool,
    /// The options that are written in the test itself. Their limits must hold even if the test
    /// expects another anomaly. Inherited limits are meant for working nodes, and need not.
    #[serde(skip)]
    pub own_options: Box<RunSpec>,
}

impl Default for Expectation {
    fn default() -> Expectation {
        Expectation {
            validity: Validity::Valid,
            kinds: Vec::new(),
            allows_vacuous: false,
            own_options: Box::default(),
        }
    }
}

impl Expectation {
    /// Describes how `report` differs from the expectation, or returns `None` if it matches.
    #[must_use]
    pub fn mismatch(&self, report: &Report) -> Option<String> {
        // A usage error or a failure of the harness meets no expectation. An interrupt is not
        // rejected here, because an anomaly found in an interrupted run still counts.
        if matches!(report.exit_status, ExitStatus::Usage | ExitStatus::Internal) {
            return Some(format!("expected {self}; {}", report.headline));
        }

        if self.allows_vacuous && is_vacuous(report) {
            return None;
        }
        if report.validity != self.validity {
            let found = validity_name(report.validity);
            return Some(match self.validity {
                // A valid run is the usual expectation, so the headline alone explains the failure.
                Validity::Valid => report.headline.clone(),
                _ => format!("expected {self}, found {found}: {}", report.headline),
            });
        }

        let mut kinds = report.anomalies.iter().map(|anomaly| &anomaly.kind);
        if !self.kinds.is_empty() && !kinds.any(|kind| self.expects(kind)) {
            let headline = &report.headline;
            return Some(format!(
                "expected {self}, found other anomalies: {headline}"
            ));
        }
        let missed = self.find_missed_limit(report)?;
        Some(format!("expected only {self}, but {missed}"))
    }

    /// Describes one of the test's own limits that does not hold, and is not expected to fail.
    fn find_missed_limit(&self, report: &Report) -> Option<String> {
        let own = &self.own_options;

        if own.availability.is_some() && !self.expects(&AnomalyKind::Unavailable) {
            let mut anomalies = report.anomalies.iter();
            if let Some(missed) = anomalies.find(|each| each.kind == AnomalyKind::Unavailable) {
                return Some(missed.text.clone());
            }
        }
        if self.expects(&AnomalyKind::Assertion) {
            return None;
        }

        // Take the limits from the run, in which a flag may have replaced some.
        let limits = report.spec.assertions().iter();
        limits
            .filter(|limit| {
                own.assertions()
                    .iter()
                    .any(|written| written.text() == limit.text())
            })
            .find_map(|limit| limit.evaluate(&report.metrics).err())
            .map(|(_, missed)| missed.text)
    }

    /// Returns `true` if the test names `kind`, or accepts every kind because it names none.
    fn expects(&self, kind: &AnomalyKind) -> bool {
        self.kinds.is_empty() || self.kinds.iter().any(|name| name == kind.as_str())
    }
}

/// Returns `true` if the verdict is unknown only because the run exercised too little, as can
/// happen to a correct node in a short run.
fn is_vacuous(report: &Report) -> bool {
    report.exit_status == ExitStatus::Inconclusive
        && !report.anomalies.is_empty()
        && report.anomalies.iter().all(|Anomaly { kind, excuse, .. }| {
            // An `Assertion` anomaly, which is about a condition of `--assert`, also shows that the
            // run exercised too little. In an inconclusive run, that anomaly means that the run did
            // not measure the assertion's metric.
            let is_untested = kind.is_unexercised()
                || matches!(kind, AnomalyKind::FaultNeverFired | AnomalyKind::Assertion);
            is_untested && excuse.is_none()
        })
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(validity_name(self.validity))?;
        if self.allows_vacuous {
            f.write_str(" or vacuous")?;
        }
        match self.kinds.as_slice() {
            [] => Ok(()),
            kinds => write!(f, " ({})", kinds.join(" or ")),
        }
    }
}

/// Returns the name of a verdict as used in suite files.
fn validity_name(validity: Validity) -> &'static str {
    match validity {
        Validity::Valid => "valid",
        Validity::Invalid => "invalid",
        Validity::Unknown => "unknown",
    }
}
