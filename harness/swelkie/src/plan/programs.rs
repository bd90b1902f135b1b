//! Finds the programs of a run: the nodes, the clients, the checker and the model.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use swelkie_drivers::builtin;
use swelkie_drivers::checker::Checker;
use swelkie_drivers::programs::{
    NodeCommand, NodeSettings, ProgramError, resolve_program, resolve_wrapped,
};
use swelkie_engine::Interface;
use swelkie_nodes::registry::{NodeEntry, ParsedSpec, SpecError};
use swelkie_protocol::NodeId;
use swelkie_spec::{Key, RunSpec, UsageError, Variable};

use crate::harness::Harness;
use crate::stored::resolved_args;

/// The way in which nodes are instantiated.
pub(crate) enum Nodes {
    /// One process per node.
    Processes(Vec<NodeSettings>),
    /// In-process instances of a registered node.
    InProcess(ParsedSpec),
}

/// Decides whether the nodes run in this process or as child processes, and resolves their
/// commands. Only the nodes of `--builtin` can run in this process, and only in a simulation.
pub(super) fn nodes(
    spec: &RunSpec,
    names: &[NodeId],
    harness: &Harness,
) -> Result<Nodes, UsageError> {
    let Some(node) = &spec.builtin else {
        let mut processes = Vec::new();
        for name in names {
            processes.push(NodeSettings {
                name: name.clone(),
                command: node_command(spec, name.as_str(), harness)?,
            });
        }
        return Ok(Nodes::Processes(processes));
    };

    let entry = harness.registry.resolve(node).map_err(invalid_node)?;
    if spec.sim() && entry.process_only {
        return Err(UsageError::ProcessOnlyNode(entry.name));
    }
    // With a client program, run the nodes as processes even in a simulation. The driver that
    // simulates programs cannot also run nodes in this process.
    if spec.sim() && spec.client.is_none() {
        let parsed = harness.registry.parse(node).map_err(invalid_node)?;
        return Ok(Nodes::InProcess(parsed));
    }

    let command = registered_command(node, &entry, harness)?;
    let processes = names.iter().map(|name| NodeSettings {
        name: name.clone(),
        command: command.clone(),
    });
    Ok(Nodes::Processes(processes.collect()))
}

fn invalid_node(error: SpecError) -> UsageError {
    UsageError::unresolved(Key::Builtin, error)
}

/// Returns the command that runs the registered node with the spec `node` as a process.
fn registered_command(
    node: &str,
    entry: &NodeEntry,
    harness: &Harness,
) -> Result<NodeCommand, UsageError> {
    if entry.is_builtin() {
        return builtin::command(node).map_err(|error| UsageError::unresolved(Key::Builtin, error));
    }

    let Some(program) = &harness.node_program else {
        return Err(UsageError::NoNodeProgram(entry.name));
    };
    // Make the path absolute, because nodes run in their own directories.
    let program = std::path::absolute(program).map_err(UsageError::CurrentDir)?;
    Ok(builtin::custom_command(&program, node))
}

/// Resolves the command that starts the program of the node named `node`.
///
/// # Errors
/// Returns an error if the node has no program, or if the program or its wrapper does not exist or
/// is not executable.
pub fn node_command(
    spec: &RunSpec,
    node: &str,
    harness: &Harness,
) -> Result<NodeCommand, UsageError> {
    let command = match spec.path_for(spec.server(), node) {
        None => bin_command(spec, node, harness)?,
        Some(server) => server_command(server, spec, harness)?,
    };
    Ok(NodeCommand {
        initial_data: initial_data(spec, node)?,
        ..command
    })
}

fn server_command(
    server: &Path,
    spec: &RunSpec,
    harness: &Harness,
) -> Result<NodeCommand, UsageError> {
    // Give the nodes' arguments and the wrapper to the server only if there is no `--bin`.
    // Otherwise they belong to `--bin`.
    if spec.bin().is_empty() {
        return program_command(Key::Server, server, spec, harness);
    }
    Ok(NodeCommand {
        program: resolve_helper(Key::Server, server, harness)?,
        env: variables(spec),
        cwd: working_directory(spec)?,
        home: spec.home(),
        ..NodeCommand::default()
    })
}

/// Returns the words of each distinct command in `spec`, except those that cannot be resolved and
/// so cannot be started.
///
/// This includes a program that `spec` names, but that no node of this run executes.
pub(crate) fn command_lines(spec: &RunSpec, harness: &Harness) -> Vec<Vec<OsString>> {
    let mut commands = Vec::new();
    for server in spec.server() {
        commands.extend(server_command(&server.path, spec, harness));
    }
    for bin in spec.bin() {
        commands.extend(program_command(Key::Bin, &bin.path, spec, harness));
    }
    let mut lines: Vec<Vec<OsString>> = commands.iter().map(NodeCommand::words).collect();

    let helpers = [
        (Key::Client, &spec.client),
        (Key::Checker, &spec.checker),
        (Key::Model, &spec.model),
    ];
    for (key, name) in helpers {
        if let Some(name) = name
            && let Ok(program) = resolve_helper(key, name, harness)
        {
            lines.push(vec![program.into()]);
        }
    }
    lines.into_iter().unique().collect()
}

/// Resolves the command of each adapter, by the index of its node. An adapter is a program of
/// `--bin` that passes client requests on to a node of `--server`.
pub(super) fn adapters(
    spec: &RunSpec,
    names: &[NodeId],
    harness: &Harness,
) -> Result<BTreeMap<usize, NodeCommand>, UsageError> {
    let mut adapters = BTreeMap::new();
    for (node, name) in names.iter().map(NodeId::as_str).enumerate() {
        if spec.interface(name) == Interface::Adapter {
            adapters.insert(node, bin_command(spec, name, harness)?);
        }
    }
    Ok(adapters)
}

/// Returns the commands of the user's nodes, adapters and clients, without those that cannot be
/// resolved.
pub(crate) fn user_commands(spec: &RunSpec, harness: &Harness) -> Vec<NodeCommand> {
    let mut commands = Vec::new();
    for node in spec.nodes() {
        commands.extend(node_command(spec, &node, harness));
        if spec.interface(&node) == Interface::Adapter {
            commands.extend(bin_command(spec, &node, harness));
        }
    }
    commands.extend(client(spec, harness).ok().flatten());
    commands
}

/// Resolves the directory of `--cwd`. It must be absolute, because simulated nodes are started from
/// the root directory.
fn working_directory(spec: &RunSpec) -> Result<Option<PathBuf>, UsageError> {
    let Some(path) = &spec.cwd else {
        return Ok(None);
    };
    // The `.` makes this fail if the path names a file.
    let directory = path.join(".");
    directory
        .metadata()
        .and_then(|_| directory.canonicalize())
        .map(Some)
        .map_err(|error| UsageError::invalid_value(Key::Cwd, path.display(), error))
}

/// Resolves the directory of `--initial-data` for `node`.
fn initial_data(spec: &RunSpec, node: &str) -> Result<Option<PathBuf>, UsageError> {
    let Some(path) = spec.path_for(spec.initial_data(), node) else {
        return Ok(None);
    };
    let invalid = |reason| UsageError::invalid_value(Key::InitialData, path.display(), reason);

    let directory = path
        .read_dir()
        .and_then(|_| path.canonicalize())
        .map_err(|error| UsageError::invalid_value(Key::InitialData, path.display(), error))?;

    // Reject a directory that contains the store or the temporary directory. The data is copied
    // into one of those, so the copying would never end.
    let store = std::path::absolute(spec.store()).map_err(UsageError::CurrentDir)?;
    for runs in [store, std::env::temp_dir()] {
        let existing = runs.ancestors().find_map(|path| path.canonicalize().ok());
        if existing.is_some_and(|existing| existing.starts_with(&directory)) {
            let reason = format!(
                "expected a directory that does not contain {}",
                runs.display()
            );
            return Err(invalid(reason));
        }
    }

    if let Some(link) = find_outside_link(&directory, &directory) {
        let reason = format!(
            "expected {} to be a relative link within the directory, because all nodes would \
             share its target",
            link.display()
        );
        return Err(invalid(reason));
    }
    Ok(Some(directory))
}

/// Returns a symbolic link below `directory` that is absolute or leads out of `root`. In a copy of
/// `root`, such a link would point outside the copy.
fn find_outside_link(root: &Path, directory: &Path) -> Option<PathBuf> {
    directory.read_dir().ok()?.flatten().find_map(|entry| {
        let kind = entry.file_type().ok()?;
        let path = entry.path();
        if kind.is_dir() {
            return find_outside_link(root, &path);
        }

        let is_outside = kind.is_symlink()
            && (path.read_link().ok()?.is_absolute()
                || !path.canonicalize().ok()?.starts_with(root));
        is_outside.then_some(path)
    })
}

fn bin_command(spec: &RunSpec, node: &str, harness: &Harness) -> Result<NodeCommand, UsageError> {
    let Some(name) = spec.path_for(spec.bin(), node) else {
        return Err(UsageError::NoProgram {
            key: Key::Bin,
            node: node.to_owned(),
        });
    };
    program_command(Key::Bin, name, spec, harness)
}

/// Resolves the program `name` of the option `key`, with the run's arguments and wrapper.
fn program_command(
    key: Key,
    name: &Path,
    spec: &RunSpec,
    harness: &Harness,
) -> Result<NodeCommand, UsageError> {
    let current_dir = std::env::current_dir().map_err(UsageError::CurrentDir)?;
    let search_path = harness.environment.get("PATH");

    // The first word of `--wrap` is the wrapper's program, and the rest are its arguments.
    let mut wrap: Vec<OsString> = spec.wrap.clone().unwrap_or_default();
    let lookup = if let Some(wrapper) = wrap.first_mut() {
        *wrapper = resolve_program(wrapper, &current_dir, search_path)
            .map_err(|error| UsageError::invalid(Key::Wrap, error))?
            .into();
        resolve_wrapped(name.as_os_str(), &current_dir, search_path)
    } else {
        resolve_program(name.as_os_str(), &current_dir, search_path)
    };
    let given_path = match lookup {
        Ok(program) => program,
        // Run the file with `/bin/sh`, as shells and Maelstrom do. Some build tools rely on that.
        Err(ProgramError::NeedsShell(script)) => {
            wrap.push("/bin/sh".into());
            script
        }
        Err(error) => return Err(UsageError::invalid(key, error)),
    };

    // If `--bin` is a symbolic link, follow it as Maelstrom does, so that a script can find its
    // files through `dirname "$0"`. The path of the link is passed as `argv[0]`, because a compiled
    // program may need it. For example, the Python interpreter of a virtual environment finds that
    // environment through the link.
    //
    // Do not follow the link if there is a wrapper, which could not pass that `argv[0]` on. Do not
    // follow it for `--server` either, whose script often decides by its own name what to start.
    let program = if key == Key::Bin && spec.wrap.is_none() {
        given_path
            .canonicalize()
            .unwrap_or_else(|_| given_path.clone())
    } else {
        given_path.clone()
    };

    Ok(NodeCommand {
        program,
        arg0: Some(given_path),
        args: resolved_args(spec, &current_dir),
        env: variables(spec),
        cwd: working_directory(spec)?,
        home: spec.home(),
        wrap,
        initial_data: None,
    })
}

/// Returns the variables of `--env`. A variable that is given without a value takes its value from
/// this process, and is omitted if it is not set here.
fn variables(spec: &RunSpec) -> Vec<(OsString, OsString)> {
    spec.env
        .iter()
        .flatten()
        .filter_map(|Variable { name, value }| {
            let value = value.clone().or_else(|| std::env::var_os(name))?;
            Some((name.clone(), value))
        })
        .collect()
}

/// Iterates over the names of the variables that `--env` passes on without giving a value.
pub(crate) fn passed_variables(spec: &RunSpec) -> impl Iterator<Item = &OsString> {
    spec.env
        .iter()
        .flatten()
        .filter(|variable| variable.value.is_none())
        .map(|variable| &variable.name)
}

/// Resolves the command of the client program. Clients share the nodes' `--env`.
pub(super) fn client(spec: &RunSpec, harness: &Harness) -> Result<Option<NodeCommand>, UsageError> {
    let Some(name) = &spec.client else {
        return Ok(None);
    };
    Ok(Some(NodeCommand {
        program: resolve_helper(Key::Client, name, harness)?,
        env: variables(spec),
        ..NodeCommand::default()
    }))
}

pub(super) fn checker(spec: &RunSpec, harness: &Harness) -> Result<Option<Checker>, UsageError> {
    own_check(Key::Checker, spec.checker.as_deref(), spec, harness)
}

/// Resolves the program of `--model`, if `spec` has one.
///
/// # Errors
/// Returns an error if the program cannot be found or is not executable.
pub fn model_program(spec: &RunSpec, harness: &Harness) -> Result<Option<Checker>, UsageError> {
    own_check(Key::Model, spec.model.as_deref(), spec, harness)
}

fn own_check(
    key: Key,
    name: Option<&Path>,
    spec: &RunSpec,
    harness: &Harness,
) -> Result<Option<Checker>, UsageError> {
    let Some(name) = name else {
        return Ok(None);
    };
    Ok(Some(Checker {
        name: name.display().to_string(),
        program: resolve_helper(key, name, harness)?,
        timeout: spec.checker_timeout(),
    }))
}

/// Resolves the program of `--checker`, `--model`, `--client` or `--server`.
fn resolve_helper(key: Key, name: &Path, harness: &Harness) -> Result<PathBuf, UsageError> {
    let current_dir = std::env::current_dir().map_err(UsageError::CurrentDir)?;
    let search_path = harness.environment.get("PATH");
    match resolve_program(name.as_os_str(), &current_dir, search_path) {
        Ok(program) => Ok(program),
        Err(ProgramError::ContainsArguments { lookup, .. }) => {
            let role = key.name();
            let reason =
                format!("{lookup}; a {role} takes no arguments, so wrap the command in a script");
            Err(UsageError::invalid(key, reason))
        }
        Err(error) => Err(UsageError::invalid(key, error)),
    }
}
