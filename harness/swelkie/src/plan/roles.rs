//! Validates the options that can differ from node to node, such as `--role`, `--frontends`,
//! `--bin` and `--server`.

use swelkie_engine::Interface;
use swelkie_faults::is_reserved;
use swelkie_protocol::text::short;
use swelkie_spec::{Key, NodePath, RunSpec, UsageError};

use super::validate::name_problem;

/// Checks that the options name existing nodes, and give each node what it needs exactly once.
pub(super) fn validate(spec: &RunSpec, nodes: &[String]) -> Result<(), UsageError> {
    check_roles(spec, nodes)?;
    check_frontends(spec, nodes)?;
    for (key, paths) in [
        (Key::Server, spec.server()),
        (Key::Bin, spec.bin()),
        (Key::InitialData, spec.initial_data()),
    ] {
        check_paths(spec, key, paths, nodes)?;
    }

    if spec.builtin.is_none() {
        for node in nodes {
            check_programs(spec, node)?;
        }
    }
    Ok(())
}

fn check_roles(spec: &RunSpec, nodes: &[String]) -> Result<(), UsageError> {
    let roles = spec.roles();
    for (index, role) in roles.iter().enumerate() {
        let reason = if let Some(problem) = name_problem(&role.name) {
            problem.to_owned()
        } else if is_reserved(&role.name) {
            "this word is reserved in fault schedules".to_owned()
        } else if nodes.contains(&role.name) {
            "a node has this name, and can be named without a role".to_owned()
        } else if roles[..index].iter().any(|other| other.name == role.name) {
            "the role is defined twice".to_owned()
        } else if let Some(unknown) = role.nodes.iter().find(|node| !nodes.contains(node)) {
            return Err(unknown_node(Key::Role, role, unknown, nodes.to_vec()));
        } else {
            continue;
        };
        return Err(UsageError::invalid_value(Key::Role, role, reason));
    }
    Ok(())
}

fn check_frontends(spec: &RunSpec, nodes: &[String]) -> Result<(), UsageError> {
    let Some(names) = &spec.frontends else {
        return Ok(());
    };
    let value = names.join(",");
    check_names(spec, Key::Frontends, &value, names, nodes)?;

    let founders = &nodes[..nodes.len() - spec.spares.unwrap_or(0)];
    if !founders.iter().any(|node| spec.is_frontend(node)) {
        let reason = "expected a node that is not one of the --spares, which are the last nodes";
        return Err(UsageError::invalid_value(Key::Frontends, value, reason));
    }
    Ok(())
}

/// Checks that each of `names`, which are part of the option's `value`, is a node or a role.
fn check_names(
    spec: &RunSpec,
    key: Key,
    value: &str,
    names: &[String],
    nodes: &[String],
) -> Result<(), UsageError> {
    let roles = spec.roles().iter().map(|role| &role.name);
    let known: Vec<String> = roles.chain(nodes).cloned().collect();
    match names.iter().find(|name| !known.contains(name)) {
        Some(unknown) => Err(unknown_node(key, value, unknown, known)),
        None => Ok(()),
    }
}

fn unknown_node(key: Key, value: impl ToString, name: &str, known: Vec<String>) -> UsageError {
    UsageError::UnknownNode {
        key,
        value: value.to_string(),
        name: short(name),
        known,
    }
}

/// Checks that no two `paths` of an option are for the same node.
fn check_paths(
    spec: &RunSpec,
    key: Key,
    paths: &[NodePath],
    nodes: &[String],
) -> Result<(), UsageError> {
    for (index, second) in paths.iter().enumerate() {
        let value = second.to_argument().display().to_string();
        check_names(spec, key, &value, &second.nodes, nodes)?;

        for first in &paths[..index] {
            let shared = nodes
                .iter()
                .find(|node| spec.selects(&first.nodes, node) && spec.selects(&second.nodes, node));
            if shared.is_some() || (first.nodes.is_empty() && second.nodes.is_empty()) {
                return Err(UsageError::TwoPaths {
                    key,
                    node: shared.cloned(),
                    first: first.path.clone(),
                    second: second.path.clone(),
                });
            }
        }
    }
    Ok(())
}

/// Checks that `node` has a program, and that it has an adapter if and only if it needs one. An
/// adapter is a program of `--bin` that passes client requests on to a node of `--server`.
fn check_programs(spec: &RunSpec, node: &str) -> Result<(), UsageError> {
    match spec.interface(node) {
        Interface::Stdio if spec.path_for(spec.bin(), node).is_none() => {
            let key = if spec.bin().is_empty() {
                Key::Server
            } else {
                Key::Bin
            };
            let node = node.to_owned();
            Err(UsageError::NoProgram { key, node })
        }
        Interface::None if spec.is_frontend(node) && spec.has_operations() => {
            let reason = format!(
                "requests reach the server of {node} through an adapter; pass one with --bin, or \
                 use -w none"
            );
            Err(UsageError::invalid(Key::Server, reason))
        }
        Interface::None if spec.bin().iter().any(|bin| spec.selects(&bin.nodes, node)) => {
            let reason = format!(
                "{node} is a server that is not among the --frontends, so it has no adapter"
            );
            Err(UsageError::invalid(Key::Bin, reason))
        }
        Interface::Stdio | Interface::Adapter | Interface::None => Ok(()),
    }
}
