//! Errors in registrations and in node specs (`NAME:PARAMETER=VALUE,…`), with suggestions.

use swelkie_protocol::text::closest;

use super::{ConfigError, Parameter};
use crate::panic::Panic;

/// The form of the names of nodes and parameters, for error messages.
const NAME_SYNTAX: &str = "an ASCII letter followed by letters, digits, `-` and `_`";

/// An error from adding a node to a registry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RegisterError {
    /// The node's use of the topology depends on a parameter that it lacks.
    #[error(
        "the `topology` that `{0}` declares needs the parameter `among`: add `Among::PARAMETER` to \
         its parameters, or declare `TopologyUse::Always` or `Never`"
    )]
    MissingAmong(&'static str),
    /// The name cannot be written in a spec.
    #[error("cannot register `{}`: expected a name that is {NAME_SYNTAX}", .0.escape_debug())]
    InvalidName(&'static str),
    /// A built-in node has the name.
    #[error(
        "cannot register `{0}`: a built-in node has this name\nhelp: choose another name, such as `my-{0}`"
    )]
    BuiltinName(&'static str),
    /// The name was registered before.
    #[error("cannot register `{0}` twice\nhelp: give each node its own name")]
    DuplicateName(&'static str),
    /// The name of a parameter cannot be written in a spec.
    #[error(
        "cannot register `{node}`: invalid parameter name `{}`: expected {NAME_SYNTAX}",
        .parameter.escape_debug()
    )]
    InvalidParameterName {
        /// The name of the node.
        node: &'static str,
        /// The name of the parameter.
        parameter: &'static str,
    },
    /// Two parameters have the same name.
    #[error("cannot register `{node}`: the parameter `{parameter}` is declared twice")]
    DuplicateParameter {
        /// The name of the node.
        node: &'static str,
        /// The name of the parameter.
        parameter: &'static str,
    },
    /// The default of a parameter is not a value of its kind.
    #[error(
        "cannot register `{node}`: invalid default `{}` for `{}`: expected {}",
        .parameter.default.escape_debug(),
        .parameter.name,
        .parameter.kind
    )]
    InvalidDefault {
        /// The name of the node.
        node: &'static str,
        /// The parameter's declaration.
        parameter: Parameter,
    },
}

/// An error from parsing or validating a node spec.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SpecError {
    /// No node has this name.
    #[error(
        "unknown built-in node `{}`{} (expected one of: {})",
        .name.escape_debug(),
        suggestion(*.similar),
        .known.join(", ")
    )]
    UnknownNode {
        /// The unknown name.
        name: String,
        /// The name that was probably meant.
        similar: Option<&'static str>,
        /// The names of the nodes that are not hidden.
        known: Vec<&'static str>,
    },
    /// The node has no such parameter.
    #[error(
        "`{node}` has no parameter `{}`{} ({})",
        .name.escape_debug(),
        suggestion(closest(.name, .known.iter().copied())),
        known_parameters(.known)
    )]
    UnknownParameter {
        /// The name of the node.
        node: &'static str,
        /// The unknown parameter name.
        name: String,
        /// The names of the node's parameters.
        known: Vec<&'static str>,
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
    /// The node panicked while it was being configured or created.
    #[error("`{}` {panic}", .spec.escape_debug())]
    #[doc(hidden)]
    Panicked {
        /// The spec as written.
        spec: String,
        /// The message and location of the panic.
        panic: Panic,
    },
    /// The node is not a gossip strategy.
    #[error(
        "`{name}` is not a gossip strategy (expected one of: {})",
        .strategies.join(", ")
    )]
    NotAStrategy {
        /// The name of the node.
        name: &'static str,
        /// The names of the gossip strategies.
        strategies: Vec<&'static str>,
    },
}

fn suggestion(similar: Option<&str>) -> String {
    match similar {
        Some(similar) => format!("; did you mean `{similar}`?"),
        None => String::new(),
    }
}

fn known_parameters(names: &[&str]) -> String {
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
