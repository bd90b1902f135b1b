//! The settings that all runs share, and the formatting of the command that reproduces a run.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use swelkie_engine::EngineOptions;
use swelkie_nodes::Registry;
use swelkie_report::shell::quote;
use swelkie_spec::{Faults, Key, RunSpec, Variable};
use swelkie_store::report::SuiteTest;
use swelkie_store::store::OwnRuns;

use crate::build_watch::BuildWatch;
use crate::environment::Environment;
use crate::inputs::StoredInputs;
use crate::interrupt::Interrupt;
use crate::maelstrom::maelstrom_switches;
use crate::suite::Expectation;

/// The settings that all runs share, such as the [`Registry`] with your own nodes.
///
/// The default suits a test of a program or of a built-in node.
#[derive(Clone, Debug)]
pub struct Harness {
    /// The name of the `swelkie` binary in the commands that Swelkie prints.
    pub program: OsString,
    /// The nodes that `builtin` can name.
    pub registry: Registry,
    /// The program that runs the user's registered nodes as processes, as `PROGRAM node SPEC`.
    ///
    /// Live runs of these nodes need it. In an integration test of a crate whose `main` runs
    /// `swelkie_cli::App`, it is `env!("CARGO_BIN_EXE_<name>")`.
    pub node_program: Option<PathBuf>,
    /// The variables that simulated programs inherit. A run stores them, so that it can be repeated
    /// from another shell.
    #[doc(hidden)]
    pub environment: Environment,
    /// `true` to also write the files that scripts for Maelstrom read: `results.edn`,
    /// `history.edn`, `node-logs/` and the store's `current` link.
    #[doc(hidden)]
    pub maelstrom_files: bool,
    /// `true` to log the system calls of simulated programs.
    #[doc(hidden)]
    pub log_syscalls: bool,
    /// The maximum number of operations in a run, all of which are kept in memory.
    pub max_operations: usize,
    /// The signal state of this process. Set it only if the process handles signals, and exits
    /// after receiving one.
    #[doc(hidden)]
    pub interrupt: Option<&'static Interrupt>,
    /// The versions of the programs that the runs so far have tested.
    #[doc(hidden)]
    pub build: BuildWatch,
    /// The runs that have been started with these settings, or with a clone of them.
    #[doc(hidden)]
    pub own_runs: OwnRuns,
    /// The test that the runs belong to, which their results record.
    #[doc(hidden)]
    pub suite_test: Option<SuiteTest>,
    /// The result that the test expects, unless that is a valid run.
    #[doc(hidden)]
    pub expectation: Option<Expectation>,
    /// `true` to leave the records of a valid run on disk under `--keep failed`, although its
    /// results say that they are gone. The caller decides later whether the run has failed after all.
    #[doc(hidden)]
    pub postpones_discard: bool,
}

impl Default for Harness {
    fn default() -> Harness {
        Harness {
            program: "swelkie".into(),
            registry: Registry::new(),
            node_program: None,
            environment: Environment::current(),
            maelstrom_files: false,
            log_syscalls: false,
            max_operations: EngineOptions::default().max_operations,
            interrupt: None,
            build: BuildWatch::default(),
            own_runs: OwnRuns::default(),
            suite_test: None,
            expectation: None,
            postpones_discard: false,
        }
    }
}

impl Harness {
    /// Returns the default settings, with the nodes of `registry`.
    #[must_use]
    pub fn new(registry: Registry) -> Harness {
        Harness {
            registry,
            ..Harness::default()
        }
    }

    /// Returns the first word of the commands that Swelkie prints, quoted for a shell.
    #[must_use]
    #[doc(hidden)]
    pub fn program_name(&self) -> String {
        quote(&self.program)
    }

    /// Returns `true` if `spec` tests a node that the user has registered.
    pub(crate) fn tests_custom_node(&self, spec: &RunSpec) -> bool {
        let Some(node) = &spec.builtin else {
            return false;
        };
        self.registry
            .find(node)
            .is_some_and(|entry| !entry.is_builtin())
    }

    /// Returns the shell command that reproduces a run of `spec`.
    ///
    /// The command names the copies of the input files that the run saves in its store.
    #[must_use]
    #[doc(hidden)]
    pub fn command(&self, spec: &RunSpec) -> String {
        self.format_command(&StoredInputs::new(spec).spec)
    }

    /// Like [`Harness::command`], but names the original input files. Use this for a run that has
    /// not been executed, and so has saved no copies.
    #[must_use]
    #[doc(hidden)]
    pub fn format_command(&self, spec: &RunSpec) -> String {
        self.format_command_with(spec, Vec::new())
    }

    /// Like [`Harness::format_command`], with further `flags`, which are quoted already.
    pub(crate) fn format_command_with(&self, spec: &RunSpec, mut flags: Vec<String>) -> String {
        let mut spec = spec.clone();
        if spec.sim() {
            let mut variables = self.added_variables(&spec);
            variables.extend(spec.env.into_iter().flatten());
            spec.env = Some(variables);
        }

        // `maelstrom test` has other defaults than the command that may have planned this run, such
        // as `maelstrom suite`. Give the number of nodes, and turn off what the run did not use.
        if is_maelstrom_alias(&self.program) {
            if !spec.specifies_nodes() {
                spec.node_count = Some(spec.nodes().len());
            }
            for (key, switch) in maelstrom_switches(&mut spec) {
                if *switch != Some(true) {
                    flags.push(format!("{key}=false"));
                }
            }
        }
        test_command(&self.program_name(), &flags, &spec)
    }

    /// Returns the variables that the simulated programs of `spec` inherit from this harness, but
    /// would not inherit from this process. The two can differ if the harness has the environment
    /// of a stored run.
    pub(crate) fn added_variables(&self, spec: &RunSpec) -> Vec<Variable> {
        if !spec.has_programs() && spec.client.is_none() {
            return Vec::new();
        }

        let mut added = Vec::new();
        for (name, value) in self.environment.to_pairs() {
            // Skip a variable that `--home` or `--env` overrides. `--env NAME` without a value
            // passes on the value from this process, so it overrides nothing if there is none.
            let mut own = spec.env.iter().flatten().filter(|own| own.name == name);
            let is_overridden = (spec.home() && name == "HOME")
                || own.any(|own| own.value.is_some() || std::env::var_os(&name).is_some());
            if !is_overridden && std::env::var_os(&name).as_ref() != Some(&value) {
                let value = Some(value);
                added.push(Variable { name, value });
            }
        }
        added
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

/// Returns `true` if `program` starts Swelkie under the name `maelstrom`, for example through a
/// symbolic link.
#[must_use]
pub fn is_maelstrom_alias(program: &OsStr) -> bool {
    Path::new(program).ends_with("maelstrom")
}

/// Returns the command that executes `spec` in a Linux container.
pub(crate) fn container_command(spec: &RunSpec) -> String {
    test_command(SWELKIE_IN_CONTAINER, &[], spec)
}

/// Returns the command for `spec`, given the shell words that start `swelkie`, and further `flags`.
fn test_command(swelkie: &str, flags: &[String], spec: &RunSpec) -> String {
    let mut reproducible = spec.reproducible();
    reproducible.seed = Some(spec.seed());
    let arguments = reproducible.to_arguments().iter().map(quote).join(" ");
    let flags = flags.iter().map(|flag| format!(" {flag}")).join("");
    let command = format!("{swelkie} test{flags} {arguments}");

    match &spec.faults {
        // Pipe the schedule into the command. A run without a store has no file that the command
        // could name.
        Some(Faults::Schedule(schedule)) => {
            format!("printf %s {} | {command}", quote(&*schedule.text()))
        }
        Some(Faults::File(_)) | None => command,
    }
}

/// The shell words that start `swelkie` in a Linux container, in the current directory.
///
/// The security options let Swelkie create namespaces, mount `/proc` and fix memory addresses.
/// Without `--user`, the results would belong to root.
pub const SWELKIE_IN_CONTAINER: &str = "docker run --rm -i -v \"$PWD:/work\" \
    --user \"$(id -u):$(id -g)\" \
    --security-opt seccomp=unconfined --security-opt systempaths=unconfined swelkie";

/// The options that a live run does not accept.
pub const SIMULATION_OPTIONS: [Key; 5] = [
    Key::Sim,
    Key::Explore,
    Key::DiskLatency,
    Key::StartDate,
    Key::HostNetwork,
];
