//! The settings of the harness itself, and the reproduce command of a run.

use std::ffi::OsString;

use itertools::Itertools as _;
use swelkie_engine::EngineOptions;
use swelkie_report::shell::quote;
use swelkie_spec::{Faults, Key, RunSpec};

use crate::inputs::StoredInputs;

/// The settings that depend on how Swelkie was started, rather than on the run.
///
/// They are not stored with a run. The default suits a test that uses the library.
#[derive(Clone, Debug)]
pub struct Harness {
    /// The name of the `swelkie` binary in reproduce commands.
    pub program: OsString,
    /// `true` to also write the files that scripts for Maelstrom read: `results.edn`,
    /// `history.edn`, `node-logs/` and the store's `current` link.
    pub maelstrom_files: bool,
    /// `true` to log the system calls of simulated programs.
    pub log_syscalls: bool,
    /// The maximum number of operations in a run, all of which are kept in memory.
    pub max_operations: usize,
}

impl Default for Harness {
    fn default() -> Harness {
        Harness {
            program: "swelkie".into(),
            maelstrom_files: false,
            log_syscalls: false,
            max_operations: EngineOptions::default().max_operations,
        }
    }
}

impl Harness {
    /// Returns the shell command that reproduces a run of `spec`.
    ///
    /// The command names the copies of the input files that the run saves in its store.
    #[must_use]
    pub fn command(&self, spec: &RunSpec) -> String {
        self.format_command(&StoredInputs::new(spec).spec)
    }

    /// Like [`Harness::command`], but names the original input files. Use this for a run that has
    /// not been executed, and so has saved no copies.
    #[must_use]
    pub fn format_command(&self, spec: &RunSpec) -> String {
        let mut reproducible = spec.reproducible();
        reproducible.seed = Some(spec.seed());
        let arguments = reproducible.to_arguments().iter().map(quote).join(" ");
        let command = format!("{} test {arguments}", quote(&self.program));

        match &spec.faults {
            // Without a store, there is no file that the command could name.
            Some(Faults::Schedule(schedule)) => {
                format!("printf %s {} | {command}", quote(&*schedule.text()))
            }
            Some(Faults::File(_)) | None => command,
        }
    }

    /// Returns the command for `spec` without the options and random faults that need simulation.
    pub(crate) fn live_command(&self, spec: &RunSpec) -> String {
        let mut live = spec.clone();
        for key in SIMULATION_OPTIONS {
            live.unset(key);
        }
        if let Some(kinds) = &mut live.nemesis {
            kinds.retain(|kind| !kind.requires_simulation());
        }
        self.format_command(&live)
    }
}

/// The options that a live run does not accept.
pub const SIMULATION_OPTIONS: [Key; 4] = [Key::Sim, Key::Explore, Key::DiskLatency, Key::StartDate];
