//! A machine-readable description of a fault, for reports and external tools.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::describe::members;
use super::{Action, FaultKind, Participants, ProcessFault, group_by_side};
use swelkie_network::{EndpointSet, Links};

/// The kind and targets of a fault, by name. The name `clients` represents all clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// The name of the fault's kind. One-way partitions are also `partition`.
    pub action: Cow<'static, str>,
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
}

impl Scope {
    /// Returns `true` if the fault terminates the process of `node`, even if it restarts at once.
    #[must_use]
    pub fn terminates(&self, node: &str) -> bool {
        let kind = FaultKind::parse(&self.action);
        kind.is_some_and(|kind| kind.takes_down() || kind == FaultKind::Restart)
            && self.nodes.iter().any(|name| name == node)
    }

    /// Returns `true` if the fault skews the clock of `node`.
    #[must_use]
    pub fn skews_clock(&self, node: &str) -> bool {
        FaultKind::parse(&self.action) == Some(FaultKind::Clock)
            && self.nodes.iter().any(|name| name == node)
    }

    pub(crate) fn new(action: &Action, cluster: &Participants) -> Scope {
        let kind_name = action.effect().kind().name();
        match action {
            Action::Link { links, .. } => Scope::for_links(kind_name, links, cluster),
            Action::Process { nodes, fault, .. } => Scope {
                behind: matches!(fault, ProcessFault::Clock { ahead, behind, .. } if behind > ahead),
                ahead: matches!(fault, ProcessFault::Clock { ahead, behind, .. } if ahead > behind),
                action: kind_name.into(),
                nodes: nodes
                    .iter()
                    .map(|&node| cluster.name(node).to_owned())
                    .collect(),
                ..Scope::default()
            },
        }
    }

    fn for_links(kind_name: &'static str, links: &Links, cluster: &Participants) -> Scope {
        let names = |set: &EndpointSet| -> Vec<String> {
            members(set, cluster)
                .into_iter()
                .map(str::to_owned)
                .collect()
        };
        let (mut sides, mut pairs) = (Vec::new(), Vec::new());
        match links {
            Links::Between { from, to } => pairs.push((names(from), names(to))),
            Links::Both(a, b)
            | Links::Incident {
                targets: a,
                peers: b,
            } => {
                pairs.push((names(a), names(b)));
                pairs.push((names(b), names(a)));
            }
            Links::Sides(groups) => {
                let named = |side: Vec<usize>| {
                    let names = side
                        .into_iter()
                        .map(|endpoint| cluster.name(endpoint).to_owned());
                    names.collect()
                };
                sides = group_by_side(groups).into_iter().map(named).collect();
            }
            Links::Grudge(grudge) => {
                for (endpoint, senders) in grudge.iter().enumerate() {
                    let senders = names(senders);
                    if !senders.is_empty() {
                        pairs.push((senders, vec![cluster.name(endpoint).to_owned()]));
                    }
                }
            }
        }
        Scope {
            action: kind_name.into(),
            sides,
            links: pairs,
            ..Scope::default()
        }
    }
}
