//! The errors that a simulated disk returns to a program.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::CrashPoint;
use crate::text::counted;

/// The way in which a disk call fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DiskError {
    /// The call fails with `EIO`, as if the device were broken.
    Eio,
    /// The call fails with `ENOSPC`, as if the disk were full.
    Enospc,
    /// A write transfers only its first bytes, and returns their number.
    ShortWrite,
}

/// A kind of disk call that can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FallibleCall {
    /// A write to a file.
    Write,
    /// A sync of a file or a directory.
    Sync,
}

impl FallibleCall {
    /// Returns the kind of the call at a crash point, if such a call can fail.
    #[must_use]
    pub fn at(point: CrashPoint) -> Option<FallibleCall> {
        match point {
            CrashPoint::Write => Some(FallibleCall::Write),
            CrashPoint::Sync => Some(FallibleCall::Sync),
            _ => None,
        }
    }

    /// Returns the ways in which such a call can fail.
    #[must_use]
    pub fn errors(self) -> &'static [DiskError] {
        match self {
            FallibleCall::Write => &[DiskError::Eio, DiskError::Enospc, DiskError::ShortWrite],
            FallibleCall::Sync => &[DiskError::Eio, DiskError::Enospc],
        }
    }
}

/// A disk call that the simulator has made fail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCall {
    /// The kind of call.
    pub call: FallibleCall,
    /// The file, relative to the data directory and escaped for display. Empty for the directory
    /// itself.
    pub file: String,
    /// The way in which the call failed.
    pub error: DiskError,
    /// The number of bytes that the call wrote. Zero except for a short write.
    pub written: u64,
}

/// Formats the error as in a schedule.
impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        self.serialize(f)
    }
}

/// Formats the kind as in a schedule.
impl fmt::Display for FallibleCall {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        self.serialize(f)
    }
}

/// Formats a clause such as `a sync of log failed with EIO`.
impl fmt::Display for FailedCall {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match (self.call, self.file.as_str()) {
            (FallibleCall::Write, file) => write!(f, "a write to {file}")?,
            (FallibleCall::Sync, "") => f.write_str("a sync of the data directory")?,
            (FallibleCall::Sync, file) => write!(f, "a sync of {file}")?,
        }
        match self.error {
            DiskError::Eio => f.write_str(" failed with EIO"),
            DiskError::Enospc => f.write_str(" failed with ENOSPC"),
            DiskError::ShortWrite => {
                let written = counted(self.written, "byte", "bytes");
                write!(f, " was cut short after {written}")
            }
        }
    }
}
