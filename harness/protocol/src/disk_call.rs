//! The record of a call that changes or syncs a data directory.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::CrashPoint;

/// A call that has changed or synced the data directory of a simulated node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskCall {
    /// The kind of call.
    pub call: CrashPoint,
    /// The file, relative to the data directory and escaped for display. Empty for the directory
    /// itself.
    pub file: String,
    /// The new name, for a rename within the data directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// Formats the call as `sync log` or `rename state.tmp to state`.
impl fmt::Display for DiskCall {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match (self.file.as_str(), &self.to) {
            ("", _) => write!(f, "{} the data directory", self.call),
            (file, None) => write!(f, "{} {file}", self.call),
            (file, Some(to)) => write!(f, "{} {file} to {to}", self.call),
        }
    }
}
