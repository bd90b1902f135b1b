//! Recovers the specification and the environment of a stored run, for use from any shell.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};

use swelkie_drivers::programs::{resolve_argument, resolve_wrapped};
use swelkie_nodes::Registry;
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_spec::{Faults, InputFile, Key, NodePath, RunSpec, TopologyChoice, UsageError};
use swelkie_store::archive::Archive;
use swelkie_store::paths::relative_to_current_dir;
use swelkie_store::report::Report;

use crate::harness::Harness;
use crate::host;
use crate::portable::{local_arguments, local_programs, make_relative};

/// Checks that `registry` has the node of a stored run, if a user had registered that node.
///
/// # Errors
/// Returns an error that names the program that executed the run.
pub fn check_registered(report: &Report, registry: &Registry) -> Result<(), UsageError> {
    match &report.spec.builtin {
        Some(node) if report.run.custom_node && registry.find(node).is_none() => {
            let error = UnregisteredNode {
                node: node.clone(),
                program: report.run.program.clone(),
            };
            Err(UsageError::unresolved(Key::Builtin, error))
        }
        _ => Ok(()),
    }
}

/// The error for a stored run whose node is registered by another program than the running one.
#[derive(Debug, thiserror::Error)]
#[error(
    "the run tested `{}`, a custom node that this program does not have\n\
     help: repeat the command with the program that registers the node{}",
    .node.escape_debug(),
    program_hint(.program.as_deref())
)]
struct UnregisteredNode {
    /// The spec of the node.
    node: String,
    /// The program that executed the run, or `None` if it is unknown.
    program: Option<String>,
}

fn program_hint(program: Option<&str>) -> String {
    match program {
        Some(program) => format!(": {}", quote(program)),
        None => String::new(),
    }
}

/// The error for a stored run whose `--initial-data` no longer exists.
#[derive(Debug, thiserror::Error)]
#[error(
    "the run started from the initial data in {}, which does not exist, and has no copy of it\n\
     help: restore or rebuild that directory, or change --initial-data in this command: {}",
    .directory.to_string_lossy().escape_debug(),
    safe(.command)
)]
pub struct MissingInitialData {
    /// The path at which the directory was expected.
    pub directory: PathBuf,
    /// The command that reproduces the run.
    pub command: String,
}

/// Returns the directories of `--initial-data` whose contents differ from those that a stored
/// simulation has recorded.
///
/// # Errors
/// Returns an error if a directory does not exist.
pub fn changed_initial_data(run: &Archive) -> Result<Vec<PathBuf>, MissingInitialData> {
    let recorded = run.report.run.inputs.as_ref();
    let recorded = recorded.map(|inputs| &inputs.files);

    let mut changed = Vec::new();
    for NodePath { path, .. } in stored_spec(run).initial_data.unwrap_or_default() {
        if !path.is_dir() {
            return Err(MissingInitialData {
                directory: path,
                command: run.report.run.command.clone(),
            });
        }
        if let Some(files) = recorded.filter(|files| !files.is_empty())
            && let Ok(digest) = host::digest(&path)
            && !files.values().any(|known| *known == digest)
        {
            changed.push(path);
        }
    }
    Ok(changed)
}

/// Returns the specification of a stored run, with paths that are valid in the current directory.
///
/// The run may have been downloaded from CI. Its paths then refer to the store that holds it now, and
/// to the current directory if that is a checkout of the project.
#[must_use]
pub fn stored_spec(run: &Archive) -> RunSpec {
    let mut spec = run.report.spec.clone();
    spec.has_resolved_args = run.report.run.has_resolved_args;
    // Earlier releases did not record the time to exit, which was shorter in a simulation.
    if spec.sim() {
        spec.shorten_shutdown();
    }
    spec.shutdown_timeout
        .take_if(|&mut time| time == RunSpec::SHUTDOWN_TIMEOUT);

    let project = project_directory(run);
    if let Some(recorded) = &run.report.run.working_directory
        && *recorded != project
    {
        make_relative(&mut spec, recorded, &project);
        move_words(&mut spec, recorded, &project);
    }
    let is_elsewhere =
        project.is_absolute() && std::env::current_dir().ok().as_ref() != Some(&project);
    if has_moved(run) {
        move_store(&mut spec, run, is_elsewhere);
    }
    if is_elsewhere {
        make_absolute(&mut spec, &project);
    }
    spec
}

/// Updates the paths and commands in the report of a stored run, so that they work from this shell.
/// Does nothing unless the run has been moved, or had other environment variables than this
/// process. `program` is the name by which this shell has started Swelkie.
pub fn update_moved_run(run: &mut Archive, program: &OsStr) {
    let spec = stored_spec(run);
    let (mut harness, _) = stored_harness(&run.report, &Harness::default());
    let is_moved = has_moved(run);
    if !is_moved && harness.added_variables(&spec).is_empty() {
        return;
    }

    let info = &mut run.report.run;
    // Keep the recorded program for a custom node, because no other program may have that node.
    if !info.custom_node {
        info.program = Some(program.to_string_lossy().into_owned());
    }
    if let Some(program) = &info.program {
        harness.program = program.into();
    }
    info.command = harness.format_command(&spec);
    if info.live_command.is_some() {
        info.live_command = Some(harness.live_command(&spec));
    }
    if !is_moved {
        return;
    }

    let directory = relative_to_current_dir(&run.directory);
    let Some(recorded) = info.directory.replace(directory.to_owned()) else {
        return;
    };
    let trace = info.trace.iter_mut().map(|trace| &mut trace.file);
    for file in info.report.iter_mut().chain(trace) {
        if let Ok(name) = file.strip_prefix(&recorded) {
            *file = directory.join(name);
        }
    }
}

/// Returns `true` if a run is no longer in the store to which it was written.
fn has_moved(run: &Archive) -> bool {
    let started_in = run.report.run.working_directory.clone().unwrap_or_default();
    let store = started_in.join(run.report.spec.store()).canonicalize();
    match (store, run.directory.canonicalize()) {
        (Ok(store), Ok(directory)) => directory.ancestors().nth(2) != Some(&store),
        _ => true,
    }
}

/// Returns the directory that the relative paths of a stored run refer to.
///
/// That is normally the directory in which the run was started. A run that has been moved may come
/// from another machine, however, and a path such as `/work` may exist here by chance. For such a
/// run, the current directory is used if it has at least as many of the run's programs and scripts.
pub(crate) fn project_directory(run: &Archive) -> PathBuf {
    let current = std::env::current_dir().unwrap_or_default();
    let Some(recorded) = &run.report.run.working_directory else {
        return current;
    };
    if !recorded.is_dir() {
        return current;
    }

    let count_files = |project: &Path| {
        let mut spec = run.report.spec.clone();
        make_relative(&mut spec, recorded, project);
        local_programs(&spec, project).len() + local_arguments(&spec, project).len()
    };
    if has_moved(run) && count_files(&current) >= count_files(recorded) {
        current
    } else {
        recorded.clone()
    }
}

/// Returns `harness` with the environment that the programs of a stored simulation inherited.
///
/// If the recorded value of a variable has a path that no longer exists, the variable keeps its
/// current value. The names of the variables that then differ from the record are returned too.
#[must_use]
pub fn stored_harness(report: &Report, harness: &Harness) -> (Harness, Vec<String>) {
    let mut restored = harness.clone();
    let Some(inputs) = &report.run.inputs else {
        return (restored, Vec::new());
    };

    let (environment, replaced) = harness.environment.restore(inputs);
    restored.environment = environment;
    (restored, replaced)
}

/// Rewrites the paths in the nodes' arguments, wrapper and variables that lie inside the project at
/// `recorded`, so that they point into `checkout`. The paths stay absolute. Planning would make a
/// relative path absolute again only if it named a file, so a relative path to a directory, as in a
/// class path, would break.
fn move_words(spec: &mut RunSpec, recorded: &Path, checkout: &Path) {
    // Rewrite nothing if the project was the root directory, because every path is inside the root.
    if recorded.parent().is_none() {
        return;
    }

    let arguments = spec.args.iter_mut().chain(&mut spec.wrap).flatten();
    let variables = spec.env.iter_mut().flatten();
    let values = variables.filter_map(|variable| variable.value.as_mut());
    for word in arguments.chain(values) {
        let paths = std::env::split_paths(word).map(|path| match path.strip_prefix(recorded) {
            Ok(inside) => checkout.iter().chain(inside).collect(),
            Err(_) => path,
        });
        if let Ok(moved) = std::env::join_paths(paths) {
            *word = moved;
        }
    }
}

/// Makes `spec` refer to the store that holds a `run` that has been moved, and to its input files.
/// The paths are relative to the current directory where possible, unless the project `is_elsewhere`.
fn move_store(spec: &mut RunSpec, run: &Archive, is_elsewhere: bool) {
    // A run that was copied on its own is in no store, so further runs go to the default one.
    let parent = run.directory.parent();
    let store = parent
        .filter(|parent| parent.ends_with(spec.workload()))
        .and_then(Path::parent)
        .map(|store| match relative_to_current_dir(store) {
            _ if is_elsewhere => store,
            relative if relative.as_os_str().is_empty() => Path::new("."),
            relative => relative,
        });
    let original_store = spec.store().to_owned();
    spec.store = store.map(Path::to_owned);

    let Some(store) = store else {
        return;
    };
    if let Some(Faults::File(file)) = &mut spec.faults {
        move_input(file, &original_store, store);
    }
    if let Some(TopologyChoice::File(file)) = &mut spec.topology {
        move_input(file, &original_store, store);
    }
}

fn move_input(file: &mut InputFile, original_store: &Path, store: &Path) {
    if let Ok(relative) = file.path().strip_prefix(original_store)
        && store.join(relative).exists()
    {
        *file = InputFile::new(store.join(relative));
    }
}

/// Resolves the paths in `spec` against the absolute `directory`, as planning would if that were
/// the current directory.
fn make_absolute(spec: &mut RunSpec, directory: &Path) {
    // The default store is a relative path too.
    spec.store = Some(spec.store().to_owned());
    resolve_paths(spec, directory);
}

/// Resolves the paths that `spec` sets against `directory`, including the nodes' arguments and the
/// programs that are named without a slash. An empty `directory` stands for the current one.
pub(crate) fn resolve_paths(spec: &mut RunSpec, directory: &Path) {
    if directory.as_os_str().is_empty() {
        return;
    }
    spec.rebase_paths(directory);

    for program in spec.programs_mut() {
        *program = resolve_bare_name(program, directory);
    }
    if let Some(wrapper) = spec.wrap.iter_mut().flatten().next() {
        *wrapper = OsString::from(resolve_bare_name(wrapper.as_ref(), directory));
    }
    if spec.args.is_some() {
        spec.args = Some(resolved_args(spec, directory));
        spec.has_resolved_args = true;
    }
}

/// Returns the nodes' arguments, with absolute paths for the files in `directory`. Arguments that
/// have been resolved before stay as they are, so that only one directory decides what they mean.
pub(crate) fn resolved_args(spec: &RunSpec, directory: &Path) -> Vec<OsString> {
    if spec.has_resolved_args {
        return spec.args().to_vec();
    }
    spec.args()
        .iter()
        .map(|argument| resolve_argument(argument, directory))
        .collect()
}

/// Returns the program that a name without a slash refers to in `directory`. A file in that directory
/// takes precedence over `PATH`. Any other `program` is returned unchanged.
fn resolve_bare_name(program: &Path, directory: &Path) -> PathBuf {
    if program.parent() != Some(Path::new("")) {
        return program.to_owned();
    }

    let local = directory.join(program);
    if local.is_file() {
        local
    } else if program.is_file() {
        // Search `PATH` now, because planning would prefer the unrelated file of the same name in
        // the current directory.
        let search_path = std::env::var_os("PATH");
        resolve_wrapped(program.as_os_str(), directory, search_path.as_deref()).unwrap_or(local)
    } else {
        program.to_owned()
    }
}
