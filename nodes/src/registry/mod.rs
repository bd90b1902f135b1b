//! The [`Registry`], which maps names to nodes.
//!
//! A *spec* selects and configures a node. Its syntax is `NAME` or `NAME:PARAMETER=VALUE,…`:
//!
//! ```
//! use swelkie_nodes::Registry;
//!
//! let registry = Registry::new();
//! assert!(registry.build("flood").is_ok());
//! assert!(registry.build("flood-retry:retry=50ms,batch=16").is_ok());
//! let error = registry.build("flod").err().unwrap().to_string();
//! assert!(error.contains("did you mean `flood`?"), "{error}");
//! ```

mod basic;
#[cfg(test)]
mod declarations;
mod entry;
mod error;
mod families;
mod hidden;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, LazyLock};

use swelkie_protocol::hierarchy::HierarchyShape;
use swelkie_protocol::text::closest;

use crate::lab::{Adjacency, Nodes};
use crate::node::Node;
use crate::panic::catch_panic;
use crate::parameters::Setting;
use crate::strategies::hierarchy::Leader;
use crate::strategies::sample::fanout::share_of;
use crate::strategy::{Among, Strategy};

pub use crate::parameters::{ConfigError, Guarantees, Kind, Parameter, Settings, TopologyUse};
#[doc(hidden)]
pub use entry::LabConstructor;
pub use entry::{Constructor, NodeEntry};
pub use error::{RegisterError, SpecError};

/// Returns the built-in nodes: first the basic nodes, then strategies, then hidden nodes.
#[doc(hidden)]
pub fn builtins() -> impl Iterator<Item = &'static NodeEntry> {
    [basic::ENTRIES, families::STRATEGIES, hidden::ENTRIES]
        .into_iter()
        .flatten()
}

/// The nodes that a spec can name: the built-in ones, and any that a user has added.
///
/// A registry is cheap to clone. This one adds a node that has a parameter:
///
/// ```
/// use std::time::Duration;
///
/// use swelkie_nodes::registry::{Kind, NodeEntry, Parameter, Registry};
/// # use swelkie_nodes::{Context, Message, Node, NodeId};
/// # struct MyRaft { election: Duration }
/// # impl Node for MyRaft {
/// #     fn init(&mut self, _: &[NodeId], _: &mut Context) {}
/// #     fn receive(&mut self, _: &Message, _: &mut Context) {}
/// # }
///
/// let registry = Registry::new().register(NodeEntry {
///     parameters: &[Parameter {
///         name: "election",
///         kind: Kind::Duration,
///         default: "500ms",
///         summary: "the election timeout",
///     }],
///     ..NodeEntry::node("my-raft", |settings| {
///         let election: Duration = settings.duration("election");
///         Ok(Box::new(MyRaft { election }))
///     })
/// })?;
/// assert!(registry.build("my-raft:election=1s").is_ok());
/// # Ok::<(), swelkie_nodes::registry::RegisterError>(())
/// ```
#[derive(Clone)]
pub struct Registry {
    entries: Arc<Vec<NodeEntry>>,
}

/// The node and the parameters that a spec selects.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct ParsedSpec {
    /// The node.
    pub entry: NodeEntry,
    /// The values of all parameters, including defaults.
    pub settings: Settings,
}

impl ParsedSpec {
    /// Returns `true` if every parameter has its default value.
    #[must_use]
    #[doc(hidden)]
    pub fn has_default_settings(&self) -> bool {
        self.entry.parameters.iter().all(|parameter| {
            let default = parameter.kind.parse(parameter.default);
            self.settings.values.get(parameter.name) == default.as_ref()
        })
    }

    /// Returns the name of the parameter that sets the size of the node's random sample, if its
    /// value is so large that the sample contains all `peers`. A value that explicitly asks for all
    /// peers, such as a share of 100%, does not count.
    #[must_use]
    #[doc(hidden)]
    pub fn saturated_parameter(&self, peers: u32) -> Option<&'static str> {
        let ParsedSpec { entry, settings } = self;
        let kind_of = |name| {
            let parameter = entry
                .parameters
                .iter()
                .find(|parameter| parameter.name == name);
            parameter.map(|parameter| parameter.kind)
        };
        if !matches!(kind_of("fanout")?, Kind::Peers | Kind::Number) {
            return None;
        }

        // A share or a probability replaces the fanout.
        let has_fraction = |name| kind_of(name) == Some(Kind::Fraction) && settings.is_given(name);
        if has_fraction("share") {
            let share = settings.fraction("share");
            (share < 1.0 && share_of(peers, share) == peers).then_some("share")
        } else if has_fraction("probability") {
            None
        } else {
            (settings.number_u32("fanout") >= peers.max(1)).then_some("fanout")
        }
    }

    /// Returns whether the node sends along the links of the topology, or `None` if it does not
    /// declare that.
    #[must_use]
    pub fn follows_topology(&self) -> Option<bool> {
        match self.entry.topology {
            TopologyUse::Undeclared => None,
            TopologyUse::Always => Some(true),
            TopologyUse::Never => Some(false),
            TopologyUse::ByParameter | TopologyUse::WhenNamed => {
                Some(Among::from_settings(&self.settings) == Among::Neighbors)
            }
        }
    }
}

impl Registry {
    /// Returns a registry of the built-in nodes.
    #[must_use]
    pub fn new() -> Registry {
        static BUILTINS: LazyLock<Registry> = LazyLock::new(|| {
            let empty = Registry {
                entries: Arc::default(),
            };
            let registered = builtins().copied().try_fold(empty, Registry::register);
            registered.expect("the built-in entries are valid")
        });
        BUILTINS.clone()
    }

    /// Adds the gossip strategy `S` under `name`.
    ///
    /// # Errors
    /// Returns the same errors as [`Registry::register`].
    pub fn strategy<S: Strategy + 'static>(
        self,
        name: &'static str,
    ) -> Result<Registry, RegisterError> {
        self.register(NodeEntry::strategy::<S>(name))
    }

    /// Adds the node `N` under `name`. Each incarnation starts as `N::default()`.
    ///
    /// # Errors
    /// Returns the same errors as [`Registry::register`].
    pub fn node<N: Node + Default + 'static>(
        self,
        name: &'static str,
    ) -> Result<Registry, RegisterError> {
        self.register(NodeEntry::node(name, |_| Ok(Box::new(N::default()))))
    }

    /// Adds a node or a strategy. Use this for a [`Node`] with parameters or a description.
    ///
    /// # Errors
    /// Returns an error if the name is malformed or taken, if a parameter is declared incorrectly,
    /// or if the entry's `topology` needs an `among` parameter that the entry lacks.
    pub fn register(mut self, entry: NodeEntry) -> Result<Registry, RegisterError> {
        if !is_valid_name(entry.name) {
            return Err(RegisterError::InvalidName(entry.name));
        }
        match self.find(entry.name) {
            Some(taken) if taken.is_builtin() => {
                return Err(RegisterError::BuiltinName(entry.name));
            }
            Some(_) => return Err(RegisterError::DuplicateName(entry.name)),
            None => {}
        }
        check_parameters(&entry)?;

        Arc::make_mut(&mut self.entries).push(entry);
        Ok(self)
    }

    /// Returns all nodes, in the order in which they were added.
    #[doc(hidden)]
    pub fn entries(&self) -> impl Iterator<Item = &NodeEntry> {
        self.entries.iter()
    }

    /// Returns `true` if a user has added a node.
    #[must_use]
    #[doc(hidden)]
    pub fn has_custom_nodes(&self) -> bool {
        self.entries.len() > builtins().count()
    }

    /// Returns the node that `spec` names, if there is one. Ignores the parameters of `spec`.
    #[must_use]
    #[doc(hidden)]
    pub fn find(&self, spec: &str) -> Option<&NodeEntry> {
        let (name, _) = split_spec(spec);
        self.entries().find(|entry| entry.name == name)
    }

    /// Like [`Registry::find`], but fails with an error that lists the alternatives.
    ///
    /// # Errors
    /// Returns an error if the node is unknown.
    #[doc(hidden)]
    pub fn get(&self, spec: &str) -> Result<&NodeEntry, SpecError> {
        if let Some(entry) = self.find(spec) {
            return Ok(entry);
        }

        let (name, _) = split_spec(spec);
        let visible = self.entries().filter(|entry| !entry.hidden);
        Err(SpecError::UnknownNode {
            name: name.to_owned(),
            similar: closest(name, self.entries().map(|entry| entry.name)),
            known: visible.map(|entry| entry.name).collect(),
        })
    }

    /// Returns the spec to run if the user names a topology. If the node follows a
    /// [named](TopologyUse::WhenNamed) topology and `spec` does not set `among`, this adds
    /// `among=neighbors`. Otherwise it returns `spec` unchanged.
    ///
    /// Does not validate `spec`, so its values may be placeholders.
    #[must_use]
    #[doc(hidden)]
    pub fn for_named_topology(&self, spec: &str) -> String {
        let among = Among::PARAMETER.name;
        let follows = self
            .find(spec)
            .is_some_and(|entry| entry.topology == TopologyUse::WhenNamed);
        if follows && assignments(spec).all(|(name, _)| name != among) {
            with_parameter(spec, among, "neighbors")
        } else {
            spec.to_owned()
        }
    }

    /// Parses a spec. Does not check for conflicting parameters.
    ///
    /// # Errors
    /// Returns an error if the node is unknown or a parameter is invalid.
    #[doc(hidden)]
    pub fn parse(&self, spec: &str) -> Result<ParsedSpec, SpecError> {
        let entry = *self.get(spec)?;
        let settings = parse_settings(&entry, spec)?;
        Ok(ParsedSpec { entry, settings })
    }

    /// Validates a spec, including its parameters, and returns the node's entry.
    ///
    /// # Errors
    /// Returns the same errors as [`Registry::build`].
    #[doc(hidden)]
    pub fn resolve(&self, spec: &str) -> Result<NodeEntry, SpecError> {
        let ParsedSpec { entry, settings } = self.parse(spec)?;
        construct(spec, || (entry.construct)(&settings))?;
        Ok(entry)
    }

    /// Creates the node that a spec describes.
    ///
    /// # Errors
    /// Returns an error if the node is unknown, its parameters are invalid or conflict, or its
    /// constructor panics.
    pub fn build(&self, spec: &str) -> Result<Box<dyn Node>, SpecError> {
        let ParsedSpec { entry, settings } = self.parse(spec)?;
        construct(spec, || (entry.construct)(&settings))
    }

    /// Creates the nodes of a cluster in the lab. Without `neighbors`, the graph is complete.
    ///
    /// # Errors
    /// Returns the same errors as [`Registry::build`], and an error if the node is not a strategy.
    #[doc(hidden)]
    pub fn build_for_lab(
        &self,
        spec: &str,
        neighbors: Option<Arc<Adjacency>>,
    ) -> Result<Box<dyn Nodes>, SpecError> {
        let ParsedSpec { entry, settings } = self.parse(spec)?;
        let Some(constructor) = entry.construct_for_lab else {
            let strategies = self.entries().filter(|entry| entry.is_strategy());
            return Err(SpecError::NotAStrategy {
                name: entry.name,
                strategies: strategies.map(|entry| entry.name).collect(),
            });
        };
        construct(spec, || constructor(&settings, neighbors))
    }
}

impl Default for Registry {
    fn default() -> Registry {
        Registry::new()
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let names = self.entries().map(|entry| entry.name);
        f.debug_set().entries(names).finish()
    }
}

/// Returns the shape of the hierarchy, if `spec` is a valid spec of the `leader` strategy.
#[must_use]
#[doc(hidden)]
pub fn hierarchy_shape(spec: &str) -> Option<HierarchyShape> {
    let ParsedSpec { entry, settings } = Registry::new().parse(spec).ok()?;
    if entry.name != families::LEADER {
        return None;
    }
    let config = Leader::configure(&settings).ok()?;
    Some(config.shape)
}

/// Calls a node's constructor, and attributes its error or its panic to `spec`.
fn construct<T>(
    spec: &str,
    constructor: impl FnOnce() -> Result<T, ConfigError>,
) -> Result<T, SpecError> {
    match catch_panic(constructor) {
        Ok(Ok(constructed)) => Ok(constructed),
        Ok(Err(reason)) => Err(SpecError::Conflict {
            spec: spec.to_owned(),
            reason,
        }),
        Err(panic) => Err(SpecError::Panicked {
            spec: spec.to_owned(),
            panic,
        }),
    }
}

/// Returns `true` if `name` needs no quoting in specs, commands and file names.
fn is_valid_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
}

/// Checks that a spec can set each parameter of `entry`, and that each default is valid.
fn check_parameters(entry: &NodeEntry) -> Result<(), RegisterError> {
    let node = entry.name;
    let mut declared = BTreeSet::new();
    for &parameter in entry.parameters {
        if !is_valid_name(parameter.name) {
            let parameter = parameter.name;
            return Err(RegisterError::InvalidParameterName { node, parameter });
        }
        if !declared.insert(parameter.name) {
            let parameter = parameter.name;
            return Err(RegisterError::DuplicateParameter { node, parameter });
        }
        if parameter.kind.parse(parameter.default).is_none() {
            return Err(RegisterError::InvalidDefault { node, parameter });
        }
    }

    let needs_among = matches!(
        entry.topology,
        TopologyUse::ByParameter | TopologyUse::WhenNamed
    );
    let has_among = entry.parameters.iter().any(|parameter| {
        parameter.name == Among::PARAMETER.name && parameter.kind == Among::PARAMETER.kind
    });
    if needs_among && !has_among {
        return Err(RegisterError::MissingAmong(node));
    }
    Ok(())
}

/// Splits a spec into the name of its node and its assignments.
fn split_spec(spec: &str) -> (&str, &str) {
    let (name, assignments) = spec.split_once(':').unwrap_or((spec, ""));
    (name.trim(), assignments)
}

/// Returns the name of each parameter that `spec` sets, with its value as written. The value is
/// `None` if the `=` is missing.
#[doc(hidden)]
pub fn assignments(spec: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    let (_, assignments) = split_spec(spec);
    assignments
        .split(',')
        .filter(|assignment| !assignment.trim().is_empty())
        .map(|assignment| match assignment.split_once('=') {
            Some((name, value)) => (name.trim(), Some(value.trim())),
            None => (assignment.trim(), None),
        })
}

/// Returns `spec` with the assignment `name=value` appended.
#[must_use]
#[doc(hidden)]
pub fn with_parameter(spec: &str, name: &str, value: &str) -> String {
    let (node, assignments) = split_spec(spec);
    match assignments.trim() {
        "" => format!("{node}:{name}={value}"),
        assignments => format!("{node}:{assignments},{name}={value}"),
    }
}

/// Parses the assignments of `spec` into a value for each parameter of `entry`.
fn parse_settings(entry: &NodeEntry, spec: &str) -> Result<Settings, SpecError> {
    let mut values = BTreeMap::new();
    for (name, value) in assignments(spec) {
        let (name, setting) = parse_assignment(entry, name, value)?;
        if values.insert(name, setting).is_some() {
            return Err(SpecError::Repeated { name });
        }
    }
    let given = values.keys().copied().collect();

    for parameter in entry.parameters {
        values.entry(parameter.name).or_insert_with(|| {
            let default = parameter.kind.parse(parameter.default);
            default.expect("`register` has checked the default")
        });
    }
    Ok(Settings { values, given })
}

/// Parses one assignment into the name and value of one of the node's parameters.
fn parse_assignment(
    entry: &NodeEntry,
    name: &str,
    value: Option<&str>,
) -> Result<(&'static str, Setting), SpecError> {
    let parameter = entry
        .parameters
        .iter()
        .find(|parameter| parameter.name == name)
        .ok_or_else(|| SpecError::UnknownParameter {
            node: entry.name,
            name: name.to_owned(),
            known: entry.parameters.iter().map(|known| known.name).collect(),
        })?;

    let setting = value
        .and_then(|value| parameter.kind.parse(value))
        .ok_or_else(|| SpecError::InvalidValue {
            parameter: *parameter,
            value: value.map(str::to_owned),
        })?;

    Ok((parameter.name, setting))
}
