//! Where a fault acts, in names: for pages and programs that draw it.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::describe::members;
use super::{Action, FaultKind, Participants, sides_of};
use crate::{EndpointSet, Links};

/// What a fault does and where. `clients` stands for all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// The name of its kind; `cut` for those that cut.
    pub action: Cow<'static, str>,
    /// The nodes that it is about, for faults of nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// It acts between these groups, both ways.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sides: Vec<Vec<String>>,
    /// It acts from each of these to each of those.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<(Vec<String>, Vec<String>)>,
}

impl Scope {
    /// Whether it ends the process of the node of this name, for whatever time.
    #[must_use]
    pub fn ends(&self, node: &str) -> bool {
        let kind = FaultKind::parse(&self.action);
        kind.is_some_and(|kind| kind.takes_down() || kind == FaultKind::Restart)
            && self.nodes.iter().any(|name| name == node)
    }

    /// Whether it sets the clock of the node of this name.
    #[must_use]
    pub fn sets_clock(&self, node: &str) -> bool {
        FaultKind::parse(&self.action) == Some(FaultKind::Clock)
            && self.nodes.iter().any(|name| name == node)
    }

    /// Where an action acts.
    pub(super) fn of(action: &Action, cluster: &Participants) -> Scope {
        let word = action.effect().word();
        match action {
            Action::Link { links, .. } => Scope::of_links(word, links, cluster),
            Action::Process { nodes, .. } => Scope {
                action: word.into(),
                nodes: nodes
                    .iter()
                    .map(|&node| cluster.name(node).to_owned())
                    .collect(),
                ..Scope::default()
            },
        }
    }

    fn of_links(word: &'static str, links: &Links, cluster: &Participants) -> Scope {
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
            | Links::Touching {
                these: a,
                others: b,
            } => {
                pairs.push((names(a), names(b)));
                pairs.push((names(b), names(a)));
            }
            Links::Sides(groups) => {
                let named = |side: Vec<usize>| {
                    let names = side.into_iter().map(|end| cluster.name(end).to_owned());
                    names.collect()
                };
                sides = sides_of(groups).into_iter().map(named).collect();
            }
            Links::Deaf(deaf) => {
                for (end, senders) in deaf.iter().enumerate() {
                    let senders = names(senders);
                    if !senders.is_empty() {
                        pairs.push((senders, vec![cluster.name(end).to_owned()]));
                    }
                }
            }
        }
        Scope {
            action: word.into(),
            nodes: Vec::new(),
            sides,
            links: pairs,
        }
    }
}
