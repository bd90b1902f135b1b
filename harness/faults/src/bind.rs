//! Resolves the dynamic targets of a fault when it starts.
//!
//! A *dynamic* name, such as `sender` or `busiest`, stands for endpoints that are known only during
//! the run. A *selector* is the part of a fault that names its nodes or links. Each start of a
//! fault is one *activation*.

use swelkie_network::{EndpointSet, Links};

use crate::action::Action;
use crate::cluster::Participants;
use crate::describe;
use crate::dynamic::{DynamicTargets, Reference};
use crate::kinds::FaultKind;
use crate::plan::Fault;
use crate::scope::Scope;

/// One activation of a fault, with concrete targets.
#[derive(Clone, Debug)]
pub struct Binding {
    /// The effect and its targets.
    pub action: Action,
    /// A short description, such as `kill n2`.
    pub summary: String,
    /// A machine-readable form of `summary`.
    pub scope: Scope,
    /// The endpoints that another fault selects if it uses this fault's name as a target. They are
    /// the first set of this fault's dynamic selector. A fault that is used in this way always has
    /// a dynamic selector.
    pub targets: EndpointSet,
}

/// The reason why a fault has no targets, and so cannot start.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum BindError {
    /// A dynamic name has no endpoints that the fault can target.
    #[error("{}", explain_empty(.0))]
    EmptyName(Reference),
    /// A fault on processes has an empty set of targets.
    #[error("its `targets` select no node; name a node, or raise --node-count")]
    NoNodes,
    /// The endpoints do not form any link.
    #[error("it selects no link, because {0}; {help}", help = .0.help())]
    NoLinks(#[from] NoLinks),
}

/// The reason why a selector selects no link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoLinks {
    /// There are no links between nodes.
    #[error("the cluster has only one node")]
    SingleNode,
    /// There are no recipients, as with only `from = "nodes"`.
    #[error("all nodes are senders, and none is a recipient")]
    OnlySenders,
    /// There are no senders, as with only `to = "nodes"`.
    #[error("all nodes are recipients, and none is a sender")]
    OnlyRecipients,
    /// One side is empty, or both sides are the same node.
    #[error("it does not have different nodes on its two sides")]
    OneSide,
}

impl NoLinks {
    pub(crate) fn help(self) -> &'static str {
        match self {
            NoLinks::SingleNode => "raise --node-count",
            NoLinks::OnlySenders => r#"to affect all links, write `to = "nodes"`"#,
            NoLinks::OnlyRecipients => r#"to affect all links, write `from = "nodes"`"#,
            NoLinks::OneSide => r#"put a node on each side, for example with the keyword "one""#,
        }
    }
}

impl Participants {
    /// Checks that `links` connects two different endpoints.
    ///
    /// # Errors
    /// Returns the reason why there is no link.
    pub fn check_links(&self, links: &Links) -> Result<(), NoLinks> {
        match links {
            _ if self.has_links(links) => Ok(()),
            _ if self.nodes.len() == 1 => Err(NoLinks::SingleNode),
            Links::Between { from, .. } if *from == self.all_nodes() => Err(NoLinks::OnlySenders),
            Links::Between { to, .. } if *to == self.all_nodes() => Err(NoLinks::OnlyRecipients),
            _ => Err(NoLinks::OneSide),
        }
    }
}

/// Explains why a reference selects nothing.
fn explain_empty(reference: &Reference) -> String {
    let name = reference.name();
    match reference {
        Reference::Sender | Reference::Receiver => format!("`{name}` was not a node"),
        Reference::Busiest => {
            "`busiest` was empty, because no node had sent a message to another node".to_owned()
        }
        Reference::Victim => {
            format!("`{name}` was empty, because no corruption had found anything to damage")
        }
        Reference::LastSent { pattern, .. } => {
            format!("group `{name}` was empty, because no node had sent {pattern}")
        }
        Reference::Fault(_) => format!("`{name}` had not targeted any node"),
        Reference::Random { .. } => format!("`{name}` was empty, because there are too few nodes"),
    }
}

impl Fault {
    /// Resolves the targets of an activation. `lookup` returns the current endpoints of a name.
    ///
    /// # Errors
    /// Returns an error if a name has no endpoints that this fault can target, or if no nodes or
    /// links are selected.
    pub fn bind(
        &self,
        cluster: &Participants,
        lookup: impl Fn(&Reference) -> EndpointSet,
    ) -> Result<Binding, BindError> {
        let mut action = self.action.clone();
        let targets = match &self.reactive.targets {
            Some(selector) => set_targets(&mut action, selector, cluster, lookup)?,
            None => cluster.empty_set(),
        };

        match &action {
            Action::Link { links, .. } => cluster.check_links(links)?,
            // A request without `targets` goes to any member.
            Action::Operator { .. } if self.reactive.targets.is_none() => {}
            Action::Process { nodes, .. } | Action::Operator { nodes, .. } => {
                if nodes.is_empty() {
                    return Err(BindError::NoNodes);
                }
            }
        }
        Ok(Binding {
            summary: describe::activation(&action, &self.reactive, cluster),
            scope: Scope::of_action(&action, cluster),
            action,
            targets,
        })
    }
}

/// Sets the nodes or links of `action` from `selector`.
///
/// Every selector has at least one set of endpoints. The first is returned, because that is what
/// the name of this fault means in the selectors of other faults.
fn set_targets(
    action: &mut Action,
    selector: &DynamicTargets,
    cluster: &Participants,
    lookup: impl Fn(&Reference) -> EndpointSet,
) -> Result<EndpointSet, BindError> {
    let kind = action.kind();
    let mut sets = resolve_sets(selector, cluster, |reference| {
        let found = lookup(reference);
        if kind.targets_processes() {
            // Keep only the nodes. The sender or receiver of a message may be a client or a
            // service, which has no process.
            cluster.node_set(&cluster.nodes_in(&found))
        } else {
            found
        }
    })?;

    match action {
        Action::Process { nodes, .. } | Action::Operator { nodes, .. } => {
            *nodes = cluster.nodes_in(&sets[0]);
        }
        Action::Link { links, .. } => *links = select_links(selector, &sets, kind, cluster),
    }
    Ok(sets.swap_remove(0))
}

/// Returns the endpoints of each of [`DynamicTargets::sets`].
fn resolve_sets(
    selector: &DynamicTargets,
    cluster: &Participants,
    lookup: impl Fn(&Reference) -> EndpointSet,
) -> Result<Vec<EndpointSet>, BindError> {
    let mut sets = Vec::new();
    for members in selector.sets() {
        sets.push(resolve_references(&members.dynamic, cluster, &lookup)?);
    }

    // Sides must be disjoint. Dynamic names claim their endpoints before the fixed members are
    // added, so that `[["sender"], ["nodes"]]` separates the sender from the other nodes.
    let mut claimed = cluster.empty_set();
    if matches!(selector, DynamicTargets::Sides(_)) {
        for side in &mut sets {
            side.remove_all(&claimed);
            claimed.insert_all(side);
        }
    }

    for (set, members) in sets.iter_mut().zip(selector.sets()) {
        let mut fixed = members.fixed.clone();
        fixed.remove_all(&claimed);
        set.insert_all(&fixed);
    }
    Ok(sets)
}

/// Returns the union of the endpoints of `references`, none of which may be empty.
fn resolve_references(
    references: &[Reference],
    cluster: &Participants,
    lookup: impl Fn(&Reference) -> EndpointSet,
) -> Result<EndpointSet, BindError> {
    let mut union = cluster.empty_set();
    for reference in references {
        let found = lookup(reference);
        if found.is_empty() {
            return Err(BindError::EmptyName(reference.clone()));
        }
        union.insert_all(&found);
    }
    Ok(union)
}

/// Returns the selected links, given the result of [`resolve_sets`].
fn select_links(
    selector: &DynamicTargets,
    sets: &[EndpointSet],
    kind: FaultKind,
    cluster: &Participants,
) -> Links {
    match selector {
        DynamicTargets::Targets(_) if kind.blocks_messages() => cluster.isolate(sets[0].clone()),
        DynamicTargets::Targets(_) => cluster.around(sets[0].clone()),
        DynamicTargets::Between(..) => Links::Both(sets[0].clone(), sets[1].clone()),
        DynamicTargets::FromTo(from, to) => {
            // `sets` has no element for a missing `from` or `to`, so take the senders from its
            // start and the recipients from its end.
            let senders = from.as_ref().and(sets.first());
            let recipients = to.as_ref().and(sets.last());
            cluster.directed(senders.cloned(), recipients.cloned())
        }
        DynamicTargets::Sides(_) => cluster.sides(sets),
    }
}
