//! The verdict at the top of a page.

use maud::{Html, html};
use serde::{Deserialize, Serialize};
use swelkie_checkers::Validity;
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use crate::summary::{BAD, GOOD, SummaryWriter, UNDECIDED};

/// A verdict as pages show it. Runs are valid or invalid, and groups of runs pass or fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Badge {
    /// The run is valid.
    Valid,
    /// The run is invalid.
    Invalid,
    /// The verdict of the run is unknown.
    Unknown,
    /// The run failed before any node started.
    NotRun,
    /// The run is in progress.
    Running,
    /// All results are as expected.
    Passed,
    /// At least one result is not as expected.
    Failed,
    /// Some results are missing or undecided.
    Incomplete,
}

impl Badge {
    /// Returns the badge of a run.
    #[must_use]
    pub fn for_run(report: &Report) -> Badge {
        match report.exit_status {
            ExitStatus::Usage => Badge::NotRun,
            _ => Badge::for_validity(report.validity),
        }
    }

    /// Returns the badge of a checker's verdict.
    #[must_use]
    pub fn for_validity(validity: Validity) -> Badge {
        match validity {
            Validity::Valid => Badge::Valid,
            Validity::Invalid => Badge::Invalid,
            Validity::Unknown => Badge::Unknown,
        }
    }

    /// Returns the badge of a suite, hunt or experiment that ended with `status`.
    #[must_use]
    pub fn for_exit_status(status: ExitStatus) -> Badge {
        match status {
            ExitStatus::Success => Badge::Passed,
            ExitStatus::Failure => Badge::Failed,
            ExitStatus::Inconclusive
            | ExitStatus::Usage
            | ExitStatus::Internal
            | ExitStatus::Interrupted { .. } => Badge::Incomplete,
        }
    }

    /// Renders the icon and the label. The badge has a border in a heading, and none in a table.
    #[must_use]
    pub fn render(self) -> Html {
        html! {
            span.verdict.(self.class()) {
                span.icon aria-hidden="true" { (self.icon()) } " " (self.label())
            }
        }
    }

    /// Returns the word with which the terminal output of a suite or a hunt begins.
    #[must_use]
    pub fn paint(self, out: &SummaryWriter) -> String {
        match self {
            Badge::Passed => out.paint("Passed", GOOD),
            Badge::Failed => out.paint("FAILED", BAD),
            _ => out.paint("INCOMPLETE", UNDECIDED),
        }
    }

    pub(crate) fn label(self) -> &'static str {
        match self {
            Badge::Valid => "Valid",
            Badge::Invalid => "Invalid",
            Badge::Unknown => "Unknown",
            Badge::NotRun => "Not run",
            Badge::Running => "Running",
            Badge::Passed => "Passed",
            Badge::Failed => "Failed",
            Badge::Incomplete => "Incomplete",
        }
    }

    /// Returns the CSS class, which sets the color.
    pub(super) fn class(self) -> &'static str {
        match self {
            Badge::Valid | Badge::Passed => "good",
            Badge::Invalid | Badge::NotRun | Badge::Failed => "bad",
            Badge::Unknown | Badge::Running | Badge::Incomplete => "warn",
        }
    }

    fn icon(self) -> &'static str {
        match self {
            Badge::Valid | Badge::Passed => "✓",
            Badge::Invalid | Badge::NotRun | Badge::Failed => "✗",
            Badge::Unknown | Badge::Incomplete => "?",
            Badge::Running => "…",
        }
    }
}
