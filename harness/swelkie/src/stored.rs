//! Recovers the specification and the environment of a stored run, for use from any shell.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use swelkie_drivers::programs::resolve_argument;
use swelkie_nodes::Registry;
use swelkie_report::shell::quote;
use swelkie_spec::{Faults, InputFile, RunSpec, TopologyChoice};
use swelkie_store::archive::Archive;
use swelkie_store::report::Report;

use crate::harness::Harness;

/// The error for a stored run whose node is registered by another program than the running one.
#[derive(Debug, thiserror::Error)]
#[error(
    "the run tested `{}`, a custom node that this program does not have\n\
     help: repeat the command with the program that registers the node{}",
    .node.escape_debug(),
    program_hint(.program.as_deref())
)]
pub struct UnregisteredNode {
    /// The spec of the node.
    pub node: String,
    /// The program that executed the run, or `None` if it is unknown.
    pub program: Option<String>,
}

fn program_hint(program: Option<&str>) -> String {
    match program {
        Some(program) => format!(": {}", quote(program)),
        None => String::new(),
    }
}

/// Checks that `registry` has the node of a stored run, if a user had registered that node.
///
/// # Errors
/// Returns an error that names the program that executed the run.
pub fn check_registered(report: &Report, registry: &Registry) -> Result<(), UnregisteredNode> {
    match &report.spec.builtin {
        Some(node) if report.run.custom_node && registry.find(node).is_none() => {
            Err(UnregisteredNode {
                node: node.clone(),
                program: report.run.program.clone(),
            })
        }
        _ => Ok(()),
    }
}

/// Returns the specification of a stored run, with paths that are valid in the current directory.
///
/// Relative paths refer to the directory in which the run was started. If that directory no longer
/// exists, for example because the run was downloaded from CI, they are left unchanged. Input
/// files are read from the store that holds the run now, which may have been moved.
#[must_use]
pub fn stored_spec(run: &Archive) -> RunSpec {
    let report = &run.report;
    let mut spec = report.spec.clone();
    if let Some(directory) = &report.run.working_directory
        && directory.is_dir()
        && std::env::current_dir().ok().as_ref() != Some(directory)
    {
        make_absolute(&mut spec, directory);
    }
    if let Some(store) = current_store(run) {
        relocate_inputs(&mut spec, store);
    }
    spec
}

/// Returns `harness` with the environment that the programs of a stored simulation inherited.
///
/// A variable keeps its current value if the recorded one has a path that no longer exists. The names
/// of those variables are returned too.
#[must_use]
pub fn stored_harness(report: &Report, harness: &Harness) -> (Harness, Vec<String>) {
    let Some(inputs) = &report.run.inputs else {
        return (harness.clone(), Vec::new());
    };
    let (environment, replaced) = harness.environment.restore(inputs);
    (
        Harness {
            environment,
            ..harness.clone()
        },
        replaced,
    )
}

/// Returns the store that contains a run's directory, which is `<store>/<workload>/<name>`.
fn current_store(run: &Archive) -> Option<&Path> {
    run.directory.parent()?.parent()
}

/// Replaces the inputs that are missing from the original store with their copies in `store`.
fn relocate_inputs(spec: &mut RunSpec, store: &Path) {
    let original_store = spec.store().to_owned();
    if let Some(Faults::File(file)) = &mut spec.faults {
        relocate(file, &original_store, store);
    }
    if let Some(TopologyChoice::File(file)) = &mut spec.topology {
        relocate(file, &original_store, store);
    }
}

fn relocate(file: &mut InputFile, original_store: &Path, store: &Path) {
    if !file.path().exists()
        && let Ok(relative) = file.path().strip_prefix(original_store)
        && store.join(relative).exists()
    {
        *file = InputFile::new(store.join(relative));
    }
}

/// Resolves the paths in `spec` against the absolute `directory`, as planning would in there.
fn make_absolute(spec: &mut RunSpec, directory: &Path) {
    // The default store is a relative path too.
    spec.store = Some(spec.store().to_owned());
    resolve_paths(spec, directory);
}

/// Resolves the paths that `spec` sets against the absolute `directory`, including the nodes'
/// arguments and the programs that are named without a slash.
pub(crate) fn resolve_paths(spec: &mut RunSpec, directory: &Path) {
    spec.rebase_paths(directory);

    for program in spec.programs_mut() {
        if let Some(local) = local_file(directory, program) {
            *program = local;
        }
    }
    if let Some(wrapper) = spec.wrap.iter_mut().flatten().next()
        && let Some(local) = local_file(directory, wrapper.as_ref())
    {
        *wrapper = OsString::from(local);
    }
    for argument in spec.args.iter_mut().flatten() {
        *argument = resolve_argument(argument, directory);
    }
}

/// Returns the file in `directory` that a program name refers to. It takes precedence over `PATH`.
fn local_file(directory: &Path, program: &Path) -> Option<PathBuf> {
    let path = directory.join(program);
    path.is_file().then_some(path)
}
