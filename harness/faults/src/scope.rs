//! A machine-readable description of a fault, for reports and external tools.

use serde::{Deserialize, Serialize};
use swelkie_network::{EndpointSet, Links};

use crate::action::Action;
use crate::cluster::{Participants, group_by_side};
use crate::kinds::{FaultKind, ProcessFault};
use crate::operator::Request;

/// The kind and targets of a fault, by name. The name `clients` represents all clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// The kind of the fault.
    pub action: FaultKind,
    /// The targets of a process fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// Groups of endpoints. The fault covers the links between different groups, both ways.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sides: Vec<Vec<String>>,
    /// Pairs of `(senders, recipients)`. The fault covers the links from the former to the latter.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<(Vec<String>, Vec<String>)>,
    /// `true` for a clock fault that sets the wall clock back at its start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub behind: bool,
    /// `true` for a clock fault that sets the wall clock ahead, and therefore back at its end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ahead: bool,
    /// The request of an `operator` fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Request>,
}

impl Scope {
    /// Creates a scope without targets.
    #[must_use]
    pub fn new(action: FaultKind) -> Scope {
        Scope {
            action,
            nodes: Vec::new(),
            sides: Vec::new(),
            links: Vec::new(),
            behind: false,
            ahead: false,
            request: None,
        }
    }

    /// Returns `true` if the fault terminates the process of `node`, even if it restarts at once.
    #[must_use]
    pub fn terminates(&self, node: &str) -> bool {
        self.action.terminates() && self.targets(node)
    }

    /// Returns `true` if the fault pauses the process of `node`.
    #[must_use]
    pub fn pauses(&self, node: &str) -> bool {
        self.action == FaultKind::Pause && self.targets(node)
    }

    /// Returns `true` if the fault skews the clock of `node`.
    #[must_use]
    pub fn skews_clock(&self, node: &str) -> bool {
        self.action == FaultKind::Clock && self.targets(node)
    }

    fn targets(&self, node: &str) -> bool {
        self.nodes.iter().any(|name| name == node)
    }

    pub(crate) fn of_action(action: &Action, cluster: &Participants) -> Scope {
        let mut scope = Scope::new(action.kind());
        match action {
            Action::Link { links, .. } => scope.add_links(links, cluster),
            Action::Operator { nodes, request } => {
                scope.nodes = owned(cluster.names_of(nodes));
                scope.request.clone_from(request);
            }
            Action::Process { nodes, fault, .. } => {
                scope.nodes = owned(cluster.names_of(nodes));
                if let ProcessFault::Clock { ahead, behind, .. } = fault {
                    scope.behind = behind > ahead;
                    scope.ahead = ahead > behind;
                }
            }
        }
        scope
    }

    fn add_links(&mut self, links: &Links, cluster: &Participants) {
        match links {
            Links::Between { from, to } => self.add_direction(from, to, cluster),
            Links::Both(left, right) => {
                self.add_direction(left, right, cluster);
                self.add_direction(right, left, cluster);
            }
            Links::Sides(sides) => {
                for side in group_by_side(sides) {
                    self.sides.push(owned(cluster.names_of(&side)));
                }
            }
            Links::Grudge(grudge) => {
                for (recipient, senders) in cluster.names().zip(grudge) {
                    if !senders.is_empty() {
                        let senders = owned(cluster.names_in(senders));
                        self.links.push((senders, vec![recipient.to_owned()]));
                    }
                }
            }
        }
    }

    fn add_direction(&mut self, from: &EndpointSet, to: &EndpointSet, cluster: &Participants) {
        let senders = owned(cluster.names_in(from));
        let recipients = owned(cluster.names_in(to));
        self.links.push((senders, recipients));
    }
}

fn owned(names: Vec<&str>) -> Vec<String> {
    names.into_iter().map(str::to_owned).collect()
}
