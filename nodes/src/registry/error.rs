//! Errors in node specs, with suggestions.

use swelkie_protocol::text::closest;

use super::{ConfigError, NodeEntry, Parameter, entries, find};

/// An error from parsing or validating a node spec.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SpecError {
    /// No built-in node has this name.
    #[error(
        "unknown built-in node `{}`{} (expected one of: {})",
        .name.escape_debug(),
        suggestion(.name, entries().map(|entry| entry.name)),
        node_names(|entry| !entry.hidden)
    )]
    UnknownNode {
        /// The unknown name.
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
        /// The name of the node.
        node: &'static str,
        /// The unknown parameter name.
        name: String,
    },
    /// A parameter is set twice.
    #[error("`{name}` is set twice")]
    Repeated {
        /// The name of the parameter.
        name: &'static str,
    },
    /// A parameter's value is missing or invalid.
    #[error("{}", invalid_value(.parameter, .value.as_deref()))]
    InvalidValue {
        /// The parameter's declaration.
        parameter: Parameter,
        /// The invalid value, or `None` if the `=` is missing.
        value: Option<String>,
    },
    /// The parameters conflict with each other.
    #[error("`{}`: {reason}", .spec.escape_debug())]
    Conflict {
        /// The spec as written.
        spec: String,
        /// The reason why the parameters conflict.
        reason: ConfigError,
    },
    /// The node is not a gossip strategy.
    #[error(
        "`{name}` is not a gossip strategy (expected one of: {})",
        node_names(|entry| entry.family.is_some())
    )]
    NotAStrategy {
        /// The name of the node.
        name: &'static str,
    },
}

impl SpecError {
    pub(super) fn conflict(spec: &str, reason: ConfigError) -> SpecError {
        let spec = spec.to_owned();
        SpecError::Conflict { spec, reason }
    }
}

fn suggestion(name: &str, known: impl Iterator<Item = &'static str>) -> String {
    match closest(name, known) {
        Some(similar) => format!("; did you mean `{similar}`?"),
        None => String::new(),
    }
}

fn node_names(include: impl Fn(&NodeEntry) -> bool) -> String {
    let names: Vec<&str> = entries()
        .filter(|entry| include(entry))
        .map(|entry| entry.name)
        .collect();
    names.join(", ")
}

fn parameter_names(node: &str) -> impl Iterator<Item = &'static str> {
    let parameters = find(node).into_iter().flat_map(|entry| entry.parameters);
    parameters.map(|parameter| parameter.name)
}

fn known_parameters(node: &str) -> String {
    let names: Vec<_> = parameter_names(node).collect();
    if names.is_empty() {
        "it takes no parameters".to_owned()
    } else {
        format!("expected one of: {}", names.join(", "))
    }
}

fn invalid_value(parameter: &Parameter, value: Option<&str>) -> String {
    let Parameter {
        name,
        kind,
        default,
        ..
    } = parameter;
    match value.map(str::escape_debug) {
        Some(value) => {
            format!("invalid value `{value}` for `{name}`: expected {kind} (default {default})")
        }
        None => format!("missing value for `{name}`: expected {kind}; write `{name}={default}`"),
    }
}
