//! The exit statuses of runs and commands.

use std::fmt;
use std::process::ExitCode;

use serde::{Deserialize, Serialize};
use swelkie_checkers::Validity;

/// By shell convention, the status of a process that a signal ended is this plus the signal.
const SIGNAL_BASE: u8 = 128;

/// The exit status of a run or a command. It is serialized as its [code](ExitStatus::code).
///
/// The variants are ordered by severity, so the status of several runs is their maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "u8", try_from = "u8")]
pub enum ExitStatus {
    /// Code 0: the run is valid, or the command succeeded.
    Success,
    /// Code 2: the verdict is unknown, or the results are incomplete.
    Inconclusive,
    /// Code 1: the run is invalid, or a result is not as expected.
    Failure,
    /// Code 254: an option or input file is invalid, or a program cannot be started.
    Usage,
    /// Code 255: Swelkie itself failed.
    Internal,
    /// Code 128 plus the signal: 130 for SIGINT, and 143 for SIGTERM.
    Interrupted {
        /// The number of the signal.
        signal: u8,
    },
}

impl ExitStatus {
    /// Returns the status of a run or command that `signal` interrupted.
    #[must_use]
    #[doc(hidden)]
    pub fn interrupted(signal: i32) -> ExitStatus {
        match u8::try_from(signal) {
            Ok(signal) => ExitStatus::Interrupted { signal },
            Err(_) => ExitStatus::Internal,
        }
    }

    /// Returns `true` if a signal ended the run or command early.
    #[must_use]
    pub fn is_interrupted(self) -> bool {
        matches!(self, ExitStatus::Interrupted { .. })
    }

    /// Returns the number with which the process exits.
    #[must_use]
    pub fn code(self) -> u8 {
        match self {
            ExitStatus::Success => 0,
            ExitStatus::Failure => 1,
            ExitStatus::Inconclusive => 2,
            ExitStatus::Interrupted { signal } => SIGNAL_BASE.saturating_add(signal),
            ExitStatus::Usage => 254,
            ExitStatus::Internal => 255,
        }
    }
}

impl From<Validity> for ExitStatus {
    fn from(validity: Validity) -> ExitStatus {
        match validity {
            Validity::Valid => ExitStatus::Success,
            Validity::Invalid => ExitStatus::Failure,
            Validity::Unknown => ExitStatus::Inconclusive,
        }
    }
}

impl From<ExitStatus> for u8 {
    fn from(status: ExitStatus) -> u8 {
        status.code()
    }
}

impl From<ExitStatus> for ExitCode {
    fn from(status: ExitStatus) -> ExitCode {
        ExitCode::from(status.code())
    }
}

impl TryFrom<u8> for ExitStatus {
    type Error = String;

    fn try_from(code: u8) -> Result<ExitStatus, String> {
        match code {
            0 => Ok(ExitStatus::Success),
            1 => Ok(ExitStatus::Failure),
            2 => Ok(ExitStatus::Inconclusive),
            254 => Ok(ExitStatus::Usage),
            255 => Ok(ExitStatus::Internal),
            SIGNAL_BASE.. => Ok(ExitStatus::Interrupted {
                signal: code - SIGNAL_BASE,
            }),
            _ => Err(format!("{code} is not an exit status of Swelkie")),
        }
    }
}

impl fmt::Display for ExitStatus {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        self.code().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_round_trip_and_are_ordered_by_severity() {
        let codes = [0, 2, 1, 254, 255, 130, 143];
        let statuses = codes.map(|code| ExitStatus::try_from(code).unwrap());
        assert!(statuses.is_sorted());
        assert_eq!(statuses.map(ExitStatus::code), codes);
        assert!(ExitStatus::try_from(3).is_err());
    }
}
