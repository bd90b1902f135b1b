//! Targets that are resolved when a fault starts, such as `sender` or `busiest`.

use super::reactive::Pattern;
use super::resolve::has_links;
use super::{Action, Fault, Participants, Scope, describe};
use swelkie_network::{EndpointSet, Links};

/// A name whose endpoints are known only during a run.
#[derive(Clone, Debug, PartialEq)]
pub enum Reference {
    /// The sender of the message, or the writer of the log line, that started the fault.
    Sender,
    /// The recipient of the message that started the fault.
    Receiver,
    /// The node that recently sent the most messages to other nodes.
    Busiest,
    /// A dynamic group: the node that most recently sent a matching message.
    LastSent {
        /// The name of the group.
        group: String,
        /// The pattern of the message.
        pattern: Pattern,
    },
    /// The [`Binding::targets`] of the latest activation of the fault with this name.
    Fault(String),
}

impl Reference {
    /// The references that need no definition.
    pub(crate) const BUILT_IN: [Reference; 3] =
        [Reference::Sender, Reference::Receiver, Reference::Busiest];

    /// Returns the name used in schedule files.
    #[must_use]
    pub fn name(&self) -> &str {
        match self {
            Reference::Sender => "sender",
            Reference::Receiver => "receiver",
            Reference::Busiest => "busiest",
            Reference::LastSent { group: name, .. } | Reference::Fault(name) => name,
        }
    }

    /// Explains why the reference selects nothing.
    fn explain_empty(&self) -> String {
        let name = self.name();
        match self {
            Reference::Sender | Reference::Receiver => format!("`{name}` was not a node"),
            Reference::Busiest => {
                "`busiest` was empty, because no node had sent a message to another node".to_owned()
            }
            Reference::LastSent { pattern, .. } => {
                format!("group `{name}` was empty, because no node had sent {pattern}")
            }
            Reference::Fault(_) => format!("`{name}` had not targeted any node"),
        }
    }
}

/// A set of endpoints, some of which may be known only during a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Members {
    /// The endpoints that are known in advance.
    pub fixed: EndpointSet,
    /// The names of the others.
    pub dynamic: Vec<Reference>,
}

impl Members {
    pub(crate) fn is_empty(&self) -> bool {
        self.fixed.is_empty() && self.dynamic.is_empty()
    }
}

/// The selector of a fault whose targets are resolved when it starts. Each variant corresponds to
/// the keys of the same name.
#[derive(Clone, Debug, PartialEq)]
pub enum DynamicTargets {
    /// Nodes, or their links.
    Targets(Members),
    /// The links between two sets, in both directions.
    Between(Members, Members),
    /// The links from one set to another. A missing set stands for all other nodes.
    FromTo(Option<Members>, Option<Members>),
    /// The links between different sides. An endpoint belongs to the first side that has a dynamic
    /// name for it, or else to the side that lists it.
    Sides(Vec<Members>),
}

impl DynamicTargets {
    /// Returns the sets of the selector, in the order in which they are written.
    pub(crate) fn sets(&self) -> Vec<&Members> {
        match self {
            DynamicTargets::Targets(targets) => vec![targets],
            DynamicTargets::Between(a, b) => vec![a, b],
            DynamicTargets::FromTo(from, to) => from.iter().chain(to).collect(),
            DynamicTargets::Sides(sides) => sides.iter().collect(),
        }
    }

    /// Returns a selector of the same shape with each set converted.
    pub(crate) fn map(&self, convert: impl Fn(&Members) -> Members) -> DynamicTargets {
        match self {
            DynamicTargets::Targets(targets) => DynamicTargets::Targets(convert(targets)),
            DynamicTargets::Between(a, b) => DynamicTargets::Between(convert(a), convert(b)),
            DynamicTargets::FromTo(from, to) => {
                DynamicTargets::FromTo(from.as_ref().map(&convert), to.as_ref().map(&convert))
            }
            DynamicTargets::Sides(sides) => {
                DynamicTargets::Sides(sides.iter().map(convert).collect())
            }
        }
    }

    /// Returns the endpoints of each of [`DynamicTargets::sets`].
    fn resolve(
        &self,
        cluster: &Participants,
        lookup: impl Fn(&Reference) -> EndpointSet,
    ) -> Result<Vec<EndpointSet>, String> {
        let is_disjoint = matches!(self, DynamicTargets::Sides(_));
        let mut claimed = cluster.empty_set();
        let mut sets = Vec::new();
        for members in self.sets() {
            let mut set = cluster.empty_set();
            for reference in &members.dynamic {
                let found = lookup(reference);
                if found.is_empty() {
                    return Err(reference.explain_empty());
                }
                set.insert_all(&found);
            }
            if is_disjoint {
                set.remove_all(&claimed);
                claimed.insert_all(&set);
            }
            sets.push(set);
        }
        for (set, members) in sets.iter_mut().zip(self.sets()) {
            let mut fixed = members.fixed.clone();
            fixed.remove_all(&claimed);
            set.insert_all(&fixed);
        }
        Ok(sets)
    }

    /// Returns the selected links, given the result of [`DynamicTargets::resolve`].
    fn links(&self, sets: &[EndpointSet], isolates: bool, cluster: &Participants) -> Links {
        match self {
            DynamicTargets::Targets(_) if isolates => cluster.isolate(sets[0].clone()),
            DynamicTargets::Targets(_) => {
                Links::Both(sets[0].clone(), EndpointSet::nodes(cluster.layout()))
            }
            DynamicTargets::Between(..) => Links::Both(sets[0].clone(), sets[1].clone()),
            DynamicTargets::FromTo(from, to) => cluster.directed(
                from.as_ref().and(sets.first()).cloned(),
                to.as_ref().and(sets.last()).cloned(),
            ),
            DynamicTargets::Sides(_) => cluster.sides(sets),
        }
    }
}

/// One activation of a fault, with concrete targets.
#[derive(Clone, Debug)]
pub struct Binding {
    /// The effect and its targets.
    pub action: Action,
    /// A short description, such as `kill n2`.
    pub summary: String,
    /// A machine-readable form of `summary`.
    pub scope: Scope,
    /// The first set of a dynamic selector, which other faults can target by this fault's name.
    /// Every fault that is targeted in this way has a dynamic selector.
    pub targets: EndpointSet,
}

impl Fault {
    /// Resolves the targets of an activation. `lookup` returns the current endpoints of a name.
    ///
    /// # Errors
    /// Returns an explanation if a name has no endpoints that this fault can target, or if no links
    /// are selected.
    pub fn bind(
        &self,
        cluster: &Participants,
        lookup: impl Fn(&Reference) -> EndpointSet,
    ) -> Result<Binding, String> {
        let mut action = self.action.clone();
        let mut targets = cluster.empty_set();
        if let Some(selector) = &self.reactive.targets {
            let kind = action.effect().kind();
            let mut sets = selector.resolve(cluster, |reference| {
                let mut found = lookup(reference);
                if kind.targets_processes() {
                    found = cluster.node_set(&cluster.nodes_in(&found));
                }
                found
            })?;
            match &mut action {
                Action::Process { nodes, .. } => *nodes = cluster.nodes_in(&sets[0]),
                Action::Link { links, .. } => {
                    *links = selector.links(&sets, kind.is_partitioning(), cluster);
                    if !has_links(links, cluster) {
                        return Err("its targets selected no links".to_owned());
                    }
                }
            }
            targets = sets.swap_remove(0);
        }
        Ok(Binding {
            summary: describe::action(&action, cluster) + &describe::filter(&self.reactive),
            scope: Scope::new(&action, cluster),
            action,
            targets,
        })
    }
}
