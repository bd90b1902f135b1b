//! What is wrong with a spec, and what was probably meant.

use swelkie_protocol::text::closest;

use super::{ConfigError, NodeEntry, Parameter, entries, find};

/// Why a spec names no node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpecError {
    /// There is no node of this name.
    #[error(
        "there is no built-in node `{}`{} (known: {})",
        .name.escape_debug(),
        suggestion(.name, entries().map(|entry| entry.name)),
        node_names(|entry| !entry.planted)
    )]
    UnknownNode {
        /// The name.
        name: String,
    },
    /// The node has no such parameter.
    #[error(
        "`{node}` has no parameter `{}`{} ({})",
        .name.escape_debug(),
        suggestion(.name, parameter_names(.node)),
        known_parameters(.node)
    )]
    UnknownParameter {
        /// The node.
        node: &'static str,
        /// The parameter.
        name: String,
    },
    /// A parameter is set twice.
    #[error("`{name}` is set twice")]
    Repeated {
        /// The parameter.
        name: &'static str,
    },
    /// A parameter's value is not what it takes.
    #[error("{}", bad_value(.parameter, .value.as_deref()))]
    BadValue {
        /// The parameter.
        parameter: Parameter,
        /// The value; none if there is no `=`.
        value: Option<String>,
    },
    /// The parameters contradict each other.
    #[error("`{}`: {why}", .spec.escape_debug())]
    Contradiction {
        /// The spec.
        spec: String,
        /// How.
        why: ConfigError,
    },
    /// The node is not a dissemination strategy.
    #[error(
        "`{name}` is no dissemination strategy (known: {})",
        node_names(|entry| entry.family.is_some())
    )]
    NoStrategy {
        /// The node.
        name: &'static str,
    },
}

impl SpecError {
    pub(super) fn contradiction(spec: &str, why: ConfigError) -> SpecError {
        let spec = spec.to_owned();
        SpecError::Contradiction { spec, why }
    }
}

fn suggestion(name: &str, known: impl Iterator<Item = &'static str>) -> String {
    closest(name, known).map_or_else(String::new, |name| format!(": did you mean `{name}`?"))
}

fn node_names(include: impl Fn(&NodeEntry) -> bool) -> String {
    let included = entries().filter(|entry| include(entry));
    included
        .map(|entry| entry.name)
        .collect::<Vec<_>>()
        .join(", ")
}

fn parameter_names(node: &str) -> impl Iterator<Item = &'static str> {
    let parameters = find(node).into_iter().flat_map(|entry| entry.parameters);
    parameters.map(|parameter| parameter.name)
}

fn known_parameters(node: &str) -> String {
    let names: Vec<_> = parameter_names(node).collect();
    if names.is_empty() {
        "it has none".to_owned()
    } else {
        format!("known: {}", names.join(", "))
    }
}

fn bad_value(parameter: &Parameter, value: Option<&str>) -> String {
    let Parameter {
        name,
        kind,
        default,
        ..
    } = parameter;
    match value.map(str::escape_debug) {
        Some(value) => format!("`{name}={value}`: `{name}` takes {kind} (default {default})"),
        None => format!("`{name}` takes {kind}: write `{name}={default}`"),
    }
}
