//! The registry of built-in nodes.
//!
//! A *spec* selects and configures a node. Its syntax is `NAME` or `NAME:PARAMETER=VALUE,…`:
//!
//! ```
//! use swelkie_nodes::registry;
//!
//! assert!(registry::build("flood").is_ok());
//! assert!(registry::build("flood-retry:retry=50ms,batch=16").is_ok());
//! let error = registry::build("flod").err().unwrap().to_string();
//! assert!(error.contains("did you mean `flood`?"), "{error}");
//! ```

mod basic;
mod error;
mod families;
mod hidden;

use std::collections::BTreeMap;

use swelkie_protocol::hierarchy::HierarchyShape;

use crate::node::Node;
use crate::parameters::Setting;
use crate::strategies::hierarchy::Leader;
use crate::strategy::Strategy;

pub use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings};
pub use error::SpecError;

/// The description of a built-in node.
pub struct NodeEntry {
    /// The name used in specs.
    pub name: &'static str,
    /// A one-line description.
    pub summary: &'static str,
    /// The workloads that the node supports.
    pub workloads: &'static [&'static str],
    /// The parameters that a spec can set.
    pub parameters: &'static [Parameter],
    /// The faults under which the node is correct.
    pub guarantees: Guarantees,
    /// `true` for nodes that are not meant for users: buggy nodes and the benchmark load.
    pub hidden: bool,
    /// The family of the gossip strategy, or `None` if the node is not a strategy.
    pub family: Option<&'static str>,
    /// `true` if the node uses real files or locks, so that it cannot run in simulation.
    pub process_only: bool,
    /// `true` if one broadcast can cause an unbounded number of messages.
    pub causes_storm: bool,
    /// The situation that a strategy suits, or `None` if the node is not a strategy.
    use_case: Option<&'static str>,
    construct: Constructor,
}

/// A node constructor, which fails if the parameters conflict.
type Constructor = fn(&Settings) -> Result<Box<dyn Node>, ConfigError>;

/// Returns all built-in nodes: first the basic nodes, then strategies, then hidden nodes.
pub fn entries() -> impl Iterator<Item = &'static NodeEntry> {
    [basic::ENTRIES, families::STRATEGIES, hidden::ENTRIES]
        .into_iter()
        .flatten()
}

/// Returns a short description of a strategy's use case, or `None` for an unknown strategy.
#[must_use]
pub fn use_case(strategy: &str) -> Option<&'static str> {
    find(strategy)?.use_case
}

/// Returns the node with the given name, if there is one.
#[must_use]
pub fn find(name: &str) -> Option<&'static NodeEntry> {
    entries().find(|entry| entry.name == name)
}

/// Validates a spec, including its parameters, and returns the node's entry.
///
/// # Errors
/// Returns an error if the node is unknown, or its parameters are invalid or conflict.
pub fn resolve(spec: &str) -> Result<&'static NodeEntry, SpecError> {
    let (entry, settings) = parse(spec)?;
    (entry.construct)(&settings).map_err(|reason| SpecError::conflict(spec, reason))?;
    Ok(entry)
}

/// Creates the node that a spec describes.
///
/// # Errors
/// Returns an error if the node is unknown, or its parameters are invalid or conflict.
pub fn build(spec: &str) -> Result<Box<dyn Node>, SpecError> {
    let (entry, settings) = parse(spec)?;
    (entry.construct)(&settings).map_err(|reason| SpecError::conflict(spec, reason))
}

/// Parses a spec into the node's name and settings. Does not check for conflicting parameters.
///
/// # Errors
/// Returns an error if the node is unknown or a parameter is invalid.
pub fn settings(spec: &str) -> Result<(&'static str, Settings), SpecError> {
    parse(spec).map(|(entry, settings)| (entry.name, settings))
}

/// Returns the shape of the hierarchy, if `spec` is a valid spec of the `leader` strategy.
#[must_use]
pub fn hierarchy_shape(spec: &str) -> Option<HierarchyShape> {
    let (entry, settings) = parse(spec).ok()?;
    if entry.name != Leader::INFO.name {
        return None;
    }
    let config = Leader::configure(&settings).ok()?;
    Some(config.shape)
}

/// A callback that is generic over the strategy type, for use with [`visit`].
pub trait Visitor {
    /// The result of the callback.
    type Output;

    /// Runs the callback for the strategy `S` with its configuration.
    fn visit<S: Strategy + 'static>(self, config: S::Config) -> Self::Output;
}

/// Calls `visitor` with the type and configuration of the strategy that a spec describes.
///
/// # Errors
/// Returns an error if the node is unknown or not a strategy, or its parameters are invalid or
/// conflict.
pub fn visit<V: Visitor>(spec: &str, visitor: V) -> Result<V::Output, SpecError> {
    let (entry, settings) = parse(spec)?;
    match families::visit(entry.name, &settings, visitor) {
        Some(visited) => visited.map_err(|reason| SpecError::conflict(spec, reason)),
        None => Err(SpecError::NotAStrategy { name: entry.name }),
    }
}

/// Parses a spec into the node's entry and a value for each of its parameters.
fn parse(spec: &str) -> Result<(&'static NodeEntry, Settings), SpecError> {
    let (name, assignments) = spec.split_once(':').unwrap_or((spec, ""));
    let name = name.trim();
    let Some(entry) = find(name) else {
        return Err(SpecError::UnknownNode {
            name: name.to_owned(),
        });
    };

    let mut settings = BTreeMap::new();
    for assignment in assignments.split(',') {
        if assignment.trim().is_empty() {
            continue;
        }
        let (name, setting) = parse_assignment(entry, assignment)?;
        if settings.insert(name, setting).is_some() {
            return Err(SpecError::Repeated { name });
        }
    }

    for parameter in entry.parameters {
        settings.entry(parameter.name).or_insert_with(|| {
            let default = parameter.kind.parse(parameter.default);
            default.expect("a default is valid")
        });
    }
    Ok((entry, Settings(settings)))
}

/// Parses `PARAMETER=VALUE` into the name and value of one of the node's parameters.
fn parse_assignment(
    entry: &NodeEntry,
    assignment: &str,
) -> Result<(&'static str, Setting), SpecError> {
    let (name, value) = match assignment.split_once('=') {
        Some((name, value)) => (name.trim(), Some(value.trim())),
        None => (assignment.trim(), None),
    };

    let parameter = entry
        .parameters
        .iter()
        .find(|parameter| parameter.name == name)
        .ok_or_else(|| SpecError::UnknownParameter {
            node: entry.name,
            name: name.to_owned(),
        })?;

    let setting = value
        .and_then(|value| parameter.kind.parse(value))
        .ok_or_else(|| SpecError::InvalidValue {
            parameter: *parameter,
            value: value.map(str::to_owned),
        })?;

    Ok((parameter.name, setting))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(spec: &str) -> String {
        build(spec).err().expect("the spec is invalid").to_string()
    }

    #[test]
    fn every_node_builds_and_has_unique_name() {
        for entry in entries() {
            assert!(build(entry.name).is_ok(), "{}", entry.name);
            assert_eq!(
                entries().filter(|other| other.name == entry.name).count(),
                1
            );
            let hidden = entry.name.starts_with("broken-") || entry.name == "circulate";
            assert_eq!(entry.hidden, hidden);
            let assignments: Vec<String> = entry
                .parameters
                .iter()
                .map(|parameter| format!("{}={}", parameter.name, parameter.default))
                .collect();
            assert!(build(&format!("{}:{}", entry.name, assignments.join(","))).is_ok());
        }
    }

    #[test]
    fn errors_suggest_valid_alternatives() {
        let unknown = message("flood-rety:retry=1s");
        let expected =
            "unknown built-in node `flood-rety`; did you mean `flood-retry`? (expected one of: ";
        assert!(unknown.starts_with(expected), "{unknown}");
        assert!(unknown.contains(", sample") && !unknown.contains("broken-"));
        assert_eq!(
            message("flood-retry:rety=1s"),
            "`flood-retry` has no parameter `rety`; did you mean `retry`? (expected one of: retry, batch)"
        );
        assert_eq!(
            message("flood:batch=3"),
            "`flood` has no parameter `batch` (it takes no parameters)"
        );
        assert_eq!(
            message("flood-retry:batch=0"),
            "invalid value `0` for `batch`: expected a positive integer (default 1000)"
        );
        assert_eq!(
            message("g-set:gossip=5\u{7}furlongs"),
            "invalid value `5\\u{7}furlongs` for `gossip`: expected a positive duration, such as \
             `200ms` or `1.5s` (default 100ms)"
        );
        assert_eq!(
            message("sample:share=1.5"),
            "invalid value `1.5` for `share`: expected a fraction from 0 to 1, such as `0.3` or \
             `30%` (default 0)"
        );
        assert_eq!(
            message("sample:among=all"),
            "invalid value `all` for `among`: expected one of others, neighbours (default others)"
        );
        assert_eq!(
            message("flood-retry:retry=1s,retry=2s"),
            "`retry` is set twice"
        );
        assert_eq!(
            message("flood-retry:batch"),
            "missing value for `batch`: expected a positive integer; write `batch=1000`"
        );
        assert!(!message("xyzzy").contains("did you mean"));
    }

    #[test]
    fn only_strategies_can_be_visited_by_type() {
        struct Name;
        impl Visitor for Name {
            type Output = &'static str;
            fn visit<S: Strategy + 'static>(self, _config: S::Config) -> &'static str {
                S::INFO.name
            }
        }
        for entry in entries() {
            match visit(entry.name, Name) {
                Ok(name) => assert_eq!(name, entry.name),
                Err(error) => {
                    assert!(entry.family.is_none());
                    let start = format!(
                        "`{}` is not a gossip strategy (expected one of: ",
                        entry.name
                    );
                    assert!(error.to_string().starts_with(&start), "{error}");
                }
            }
        }
    }
}
