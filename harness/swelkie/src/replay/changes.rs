//! Finds the inputs that differ between a stored run and its replay.

use std::collections::BTreeSet;
use std::fmt;

use swelkie_store::report::{HostInputs, RunInfo};

/// An input that may explain why a replay differs. It is displayed as a clause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangedInput {
    /// The program or argument at this path has another size or modification time, or is new.
    File(String),
    /// The inherited variable with this name has another value, or is set in only one run.
    Variable(String),
    /// `--env` passes on the variable with this name, so its values cannot be compared.
    UnrecordedVariable(String),
    /// The stored run had the user with this ID.
    User(u32),
    /// The stored run had this version of Swelkie.
    Swelkie(String),
}

impl fmt::Display for ChangedInput {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => write!(f, "{} has been modified or replaced", path.escape_debug()),
            Self::Variable(name) => write!(f, "the variable {} has changed", name.escape_debug()),
            Self::UnrecordedVariable(name) => write!(
                f,
                "the variable {} may have changed: --env passes it on without recording it",
                name.escape_debug()
            ),
            Self::User(id) => write!(f, "the stored run had another user (ID {id})"),
            Self::Swelkie(version) => {
                write!(f, "the stored run had Swelkie {}", version.escape_debug())
            }
        }
    }
}

/// Returns the inputs of `replayed` that differ from those of `stored`, or may do so.
#[must_use]
pub fn changed_inputs(stored: &RunInfo, replayed: &RunInfo) -> Vec<ChangedInput> {
    let mut changes = match (&stored.inputs, &replayed.inputs) {
        (Some(stored), Some(replayed)) => changed_host_inputs(stored, replayed),
        _ => Vec::new(),
    };
    if stored.swelkie != replayed.swelkie {
        changes.push(ChangedInput::Swelkie(stored.swelkie.clone()));
    }
    changes
}

fn changed_host_inputs(stored: &HostInputs, replayed: &HostInputs) -> Vec<ChangedInput> {
    let mut changes: Vec<_> = replayed
        .files
        .iter()
        .filter(|&(path, version)| stored.files.get(path) != Some(version))
        .map(|(path, _)| ChangedInput::File(path.clone()))
        .collect();

    let names: BTreeSet<&String> = stored
        .variables
        .keys()
        .chain(replayed.variables.keys())
        .collect();
    for name in names {
        match (stored.variables.get(name), replayed.variables.get(name)) {
            (Some(None), Some(None)) => {
                changes.push(ChangedInput::UnrecordedVariable(name.clone()));
            }
            (before, after) if before != after => {
                changes.push(ChangedInput::Variable(name.clone()));
            }
            _ => {}
        }
    }

    if stored.user != replayed.user {
        changes.push(ChangedInput::User(stored.user));
    }
    changes
}
