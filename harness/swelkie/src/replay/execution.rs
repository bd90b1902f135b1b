//! Lists the programs that a stored run would make Swelkie execute, so that the user can review a
//! run that came from someone else.

use std::ffi::OsString;
use std::path::PathBuf;

use itertools::Itertools as _;
use swelkie_spec::{RunSpec, Variable};

use crate::harness::Harness;
use crate::plan::command_lines;

/// The parts of a run that decide which code is executed.
#[derive(Clone, Debug)]
pub struct Execution {
    /// The words of each distinct command, with its program resolved. A node of `--builtin` is not
    /// listed, because its code is part of this program.
    pub commands: Vec<Vec<OsString>>,
    /// The variables that the programs get in addition to, or in place of, those of this process.
    pub variables: Vec<Variable>,
    /// The directories that the nodes run in or start with a copy of. An interpreter may load code
    /// from there.
    pub directories: Vec<PathBuf>,
}

impl Execution {
    /// Returns what a run of `spec` executes. The result also covers any smaller run that
    /// `swelkie shrink` derives from `spec`.
    #[must_use]
    pub fn new(spec: &RunSpec, harness: &Harness) -> Execution {
        let mut variables = harness.added_variables(spec);
        variables.extend(spec.env.iter().flatten().cloned());

        let initial_data = spec.initial_data().iter().map(|data| &data.path);
        let directories = spec.cwd.iter().chain(initial_data).unique();
        Execution {
            commands: command_lines(spec, harness),
            variables,
            directories: directories.cloned().collect(),
        }
    }
}
