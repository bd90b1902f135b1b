//! Caveats about a run that leave its verdict unchanged.

use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_checkers::CaveatKind;

/// A caveat about a run. It is displayed as its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warning {
    /// The problem.
    #[doc(hidden)]
    pub kind: WarningKind,
    /// What the warning is about, such as a kind of fault, if a run can have several of its kind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[doc(hidden)]
    pub subject: Option<String>,
    /// The explanation. It may contain unescaped text from nodes.
    pub text: String,
}

/// The problem that a [`Warning`] reports. A suite prints its warnings in the order of this list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WarningKind {
    /// The nodes may have had a message storm, or were still gossiping fast when the run ended.
    HeavyTraffic,
    /// The fault schedule is valid, but probably not what was intended.
    Schedule,
    /// An option is valid, but probably has another effect than was intended.
    Option,
    /// Some faults had no effect, such as faults on links that affected no message.
    IneffectiveFaults,
    /// An option had no effect, because it needs a fault that the run did not have.
    MissingFault,
    /// The run ended before some faults started.
    UnstartedFaults,
    /// No random fault of some kind healed while operations were still being invoked.
    UntestedRecovery,
    /// A power failure did not affect a file outside the node's data directory.
    UntestedFile,
    /// The harness was stopped or suspended.
    HarnessStalled,
    /// The harness delivered messages late.
    DistortedLatency,
    /// The journal exceeded its size limit.
    TruncatedJournal,
    /// The run reached the maximum number of operations.
    OperationLimit,
    /// A hunt (a search for failures over many runs) cut the run short because the run had too many
    /// events.
    EventLimit,
    /// The nodes recovered only when a hunt gave them more time.
    SlowRecovery,
    /// Some operations never completed.
    PendingOperations,
    /// A node never answered some requests, although nothing could have lost them.
    Unanswered,
    /// The nodes converged too late for Maelstrom's single final read.
    LateConvergence,
    /// The nodes converged only because they were read repeatedly.
    NeededReads,
    /// No operation succeeded for a long time, although a majority was up and connected.
    Outage,
    /// The workload's checker has a caveat.
    Checker,
    /// The propagation of values could not be analyzed in full.
    Propagation,
    /// A simulated node did something that the seed does not determine.
    Nondeterminism,
    /// The machine does not let the simulator control something, such as the PIDs of the nodes.
    /// Every simulation on that machine has this warning, and most programs repeat all the same, so
    /// summaries and reports leave it out.
    RestrictedMachine,
    /// A simulated node tried to reach an address that the simulation does not contain, or a port
    /// that was never open.
    UnreachableAddress,
    /// Messages of a failed run were not delivered, although no injected fault applied to them.
    UndeliveredMessages,
    /// A server exited while it joined, and was restarted.
    FailedJoin,
    /// An uncaught error ended a node whose removal had been requested.
    FailedLeave,
    /// A node stopped working after one of its files was damaged, and counts as down.
    WrittenOff,
    /// A simulated node never became idle.
    Throttled,
    /// A node kept working or logging after its stdin was closed, and had to be stopped.
    SlowExit,
    /// The nodes could not be profiled.
    Trace,
    /// A file of the run could not be written.
    Storage,
}

#[doc(hidden)]
impl Warning {
    /// Creates a warning without a subject.
    pub fn new(kind: WarningKind, text: impl Into<String>) -> Warning {
        Warning {
            kind,
            subject: None,
            text: text.into(),
        }
    }

    /// Sets the subject, which tells the warning apart from others of its kind.
    #[must_use]
    pub fn about(self, subject: impl fmt::Display) -> Warning {
        Warning {
            subject: Some(subject.to_string()),
            ..self
        }
    }
}

impl WarningKind {
    /// Returns `true` if a warning of this kind names a reason why another simulation with the same
    /// seed may differ.
    #[must_use]
    #[doc(hidden)]
    pub fn is_nondeterminism(self) -> bool {
        matches!(
            self,
            WarningKind::Nondeterminism | WarningKind::RestrictedMachine
        )
    }

    /// Returns `true` if a warning of this kind about `subject` points to a defect of the nodes. The
    /// other warnings are about the test's options, its faults or the harness.
    #[must_use]
    #[doc(hidden)]
    pub fn is_defect(self, subject: Option<&str>) -> bool {
        match self {
            WarningKind::Outage
            | WarningKind::Unanswered
            | WarningKind::NeededReads
            | WarningKind::FailedJoin
            | WarningKind::FailedLeave
            | WarningKind::HeavyTraffic
            | WarningKind::Throttled
            | WarningKind::SlowExit
            | WarningKind::UnreachableAddress => true,
            WarningKind::Checker => subject.is_some_and(|name| CaveatKind::from(name).is_defect()),
            // A test may allow more time than Maelstrom does, so using that time is no defect.
            WarningKind::LateConvergence | WarningKind::SlowRecovery => false,
            WarningKind::Schedule
            | WarningKind::Option
            | WarningKind::IneffectiveFaults
            | WarningKind::MissingFault
            | WarningKind::UnstartedFaults
            | WarningKind::UntestedRecovery
            | WarningKind::UntestedFile
            | WarningKind::HarnessStalled
            | WarningKind::DistortedLatency
            | WarningKind::TruncatedJournal
            | WarningKind::OperationLimit
            | WarningKind::EventLimit
            | WarningKind::PendingOperations
            | WarningKind::Propagation
            | WarningKind::Nondeterminism
            | WarningKind::RestrictedMachine
            | WarningKind::UndeliveredMessages
            | WarningKind::WrittenOff
            | WarningKind::Trace
            | WarningKind::Storage => false,
        }
    }
}

impl From<&swelkie_checkers::Warning> for Warning {
    fn from(warning: &swelkie_checkers::Warning) -> Warning {
        Warning::new(WarningKind::Checker, warning.to_string()).about(&warning.kind)
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(&self.text)
    }
}
