//! Rewrites the specification of a run so that it keeps its meaning in another checkout of the
//! user's project.

use std::path::{Path, PathBuf};

use swelkie_drivers::programs::resolve_argument;
use swelkie_spec::{Faults, RunSpec, TopologyChoice};

/// Returns `spec` without its store, with the contents of its input files in place of their paths,
/// and with the paths inside `project` made relative to that directory.
///
/// `spec` must have been planned, so that its input files are known to be valid.
pub(crate) fn portable(spec: &RunSpec, project: &Path) -> RunSpec {
    let mut spec = spec.reproducible();
    spec.store = None;
    spec.no_store = None;
    spec.has_resolved_args = false;
    embed_inputs(&mut spec);
    make_relative(&mut spec, project, project);
    spec
}

/// Like [`portable`], for the project in the current directory.
pub(crate) fn portable_here(spec: &RunSpec) -> RunSpec {
    portable(spec, &std::env::current_dir().unwrap_or_default())
}

/// Replaces the paths of the node list, the topology and the fault schedule with their contents.
fn embed_inputs(spec: &mut RunSpec) {
    if spec.nodes_file.is_some() {
        spec.set_nodes(spec.nodes());
    }
    if let Some(TopologyChoice::File(file)) = &spec.topology
        && let Ok(json) = file.text()
    {
        spec.topology = Some(TopologyChoice::Json(json.trim().to_owned()));
    }
    if let Some(Faults::File(file)) = &spec.faults
        && let Ok(text) = file.text()
        && let Ok(schedule) = swelkie_faults::parse("faults.toml", text)
    {
        spec.faults = Some(schedule.into());
    }
}

/// Makes the paths in `spec` that are inside `project` relative to that directory. `checkout` is the
/// directory in which the project's files are now.
pub(crate) fn make_relative(spec: &mut RunSpec, project: &Path, checkout: &Path) {
    for program in spec.programs_mut() {
        if let Some(relative) = relative_path(program, project) {
            *program = relative;
        }
    }
    for directory in spec.directories_mut() {
        if let Some(relative) = relative_path(directory, project) {
            *directory = relative;
        }
    }

    // Make the wrapper's program and the nodes' arguments relative only if they name a file. Nodes
    // run in other directories, and planning makes a relative word absolute again only if it names
    // a file.
    let wrapper_program = spec.wrap.iter_mut().flatten().take(1);
    let node_arguments = match &mut spec.args {
        Some(arguments) if !spec.has_resolved_args => arguments.as_mut_slice(),
        _ => &mut [],
    };
    for word in wrapper_program.chain(node_arguments) {
        if let Some(relative) = relative_path(Path::new(word), project)
            && checkout.join(&relative).is_file()
        {
            *word = relative.into();
        }
    }
}

/// Returns `path` as `./…` if it is an absolute path inside `project`.
fn relative_path(path: &Path, project: &Path) -> Option<PathBuf> {
    // If the project is the root directory, leave the path alone. The root also contains the
    // system's programs, which are not part of any project.
    project.parent()?;
    let inside = path.strip_prefix(project).ok()?;
    Some(Path::new(".").join(inside))
}

/// Returns the programs of `spec` that are files with a path relative to `project`.
pub(crate) fn local_programs(spec: &RunSpec, project: &Path) -> Vec<PathBuf> {
    let nodes = spec
        .bin()
        .iter()
        .chain(spec.server())
        .map(|program| program.path.as_path());
    let wrapper = spec.wrap.iter().flatten().take(1).map(Path::new);
    nodes
        .chain(spec.client.as_deref())
        .chain(spec.checker.as_deref())
        .chain(spec.model.as_deref())
        .chain(wrapper)
        .filter(|path| path.is_relative() && project.join(path).is_file())
        .map(Path::to_owned)
        .collect()
}

/// Returns the nodes' arguments that are resolved to files in `project`, such as a script.
pub(crate) fn local_arguments(spec: &RunSpec, project: &Path) -> Vec<PathBuf> {
    spec.args()
        .iter()
        .filter(|&argument| Path::new(argument).is_relative())
        .filter(|&argument| resolve_argument(argument, project) != *argument)
        .map(PathBuf::from)
        .collect()
}
