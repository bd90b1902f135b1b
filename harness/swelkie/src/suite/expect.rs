//! The expected result of a test: a valid run, or a particular anomaly from a buggy node.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_checkers::{Anomaly, AnomalyKind, Validity};
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

/// The expected result of every run of a test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expectation {
    /// The expected verdict.
    pub validity: Validity,
    /// Kinds of anomalies, at least one of which must occur. If empty, any kind is accepted.
    pub kinds: Vec<String>,
    /// `true` to also accept a vacuous run, which is unknown only because it exercised too little.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub allows_vacuous: bool,
}

impl Default for Expectation {
    fn default() -> Expectation {
        Expectation {
            validity: Validity::Valid,
            kinds: Vec::new(),
            allows_vacuous: false,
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

        if self.accepts_anomalies(report) {
            return None;
        }
        Some(format!(
            "expected {self}, found other anomalies: {}",
            report.headline
        ))
    }

    fn accepts_anomalies(&self, report: &Report) -> bool {
        if self.kinds.is_empty() {
            return true;
        }
        report
            .anomalies
            .iter()
            .any(|anomaly| self.kinds.iter().any(|kind| kind == anomaly.kind.as_str()))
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
