//! Resolves the selector of a fault to a set of links.

use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::Diagnostic;

use super::Participants;
use super::choice::{choose_side, majorities_ring};
use super::diagnostics::error_at;
use super::entries::{Keyword, Selection};
use super::format::{NameList, SendersByReceiver, Sides, Spanned};
use super::kinds::FaultKind;
use super::resolve::Resolver;
use swelkie_network::{Endpoint, EndpointSet, Links};

/// Returns the set of all links between nodes.
pub(crate) fn between_nodes(cluster: &Participants) -> Links {
    let nodes = EndpointSet::nodes(cluster.layout());
    Links::Between {
        from: nodes.clone(),
        to: nodes,
    }
}

impl Participants {
    pub(crate) fn empty_set(&self) -> EndpointSet {
        EndpointSet::empty(self.layout())
    }

    pub(crate) fn node_set(&self, nodes: &[usize]) -> EndpointSet {
        let mut set = self.empty_set();
        for &node in nodes {
            set.insert(Endpoint(node as u32));
        }
        set
    }

    /// Returns the indices of the nodes in `set`.
    pub(crate) fn nodes_in(&self, set: &EndpointSet) -> Vec<usize> {
        let nodes = 0..self.nodes.len();
        (nodes.filter(|&node| set.contains(Endpoint(node as u32)))).collect()
    }

    /// Returns the nodes that are not in `targets`.
    pub(crate) fn other_nodes(&self, targets: &EndpointSet) -> EndpointSet {
        let mut rest = EndpointSet::nodes(self.layout());
        rest.remove_all(targets);
        rest
    }

    /// Returns the links between `targets` and all other nodes.
    pub(crate) fn isolate(&self, targets: EndpointSet) -> Links {
        let rest = self.other_nodes(&targets);
        self.sides(&[targets, rest])
    }

    /// Returns the links between disjoint sets. Clients count only if there are two sets.
    pub(crate) fn sides(&self, sides: &[EndpointSet]) -> Links {
        let is_irregular = |set: &EndpointSet| set.is_empty() || set.contains(Endpoint(u32::MAX));
        if let [a, b] = sides
            && (is_irregular(a) || is_irregular(b))
        {
            return Links::Both(a.clone(), b.clone());
        }
        let side = |endpoint| {
            let side = sides
                .iter()
                .position(|set| set.contains(Endpoint(endpoint)));
            side.map_or(Links::NO_SIDE, |side| side as u16)
        };
        let layout = self.layout();
        Links::Sides((0..layout.nodes + layout.services).map(side).collect())
    }

    /// Returns the links from one set to another. A missing set stands for all other nodes.
    pub(crate) fn directed(&self, from: Option<EndpointSet>, to: Option<EndpointSet>) -> Links {
        match (from, to) {
            (Some(from), Some(to)) => Links::Between { from, to },
            (Some(from), None) => Links::Between {
                to: self.other_nodes(&from),
                from,
            },
            (None, Some(to)) => Links::Between {
                from: self.other_nodes(&to),
                to,
            },
            (None, None) => between_nodes(self),
        }
    }
}

impl Resolver<'_> {
    /// Resolves `selection` for a fault of the given kind, or for `[[network.link]]` if `None`.
    pub(crate) fn resolve_links(
        &mut self,
        kind: Option<FaultKind>,
        selection: &Selection,
        rng: &mut Rng,
    ) -> Result<Links, Diagnostic> {
        let nodes = EndpointSet::nodes(self.cluster.layout());
        match selection {
            Selection::AllLinks => Ok(between_nodes(self.cluster)),
            Selection::Targets(names) if kind.is_some_and(FaultKind::is_partitioning) => {
                let is_valid =
                    |keyword: Keyword| kind.is_some_and(|kind| keyword.is_valid_for(kind));
                if let Some(keyword) = self.keyword(names, is_valid)? {
                    return Ok(self.random_partition(keyword, rng));
                }
                let targets = self.resolve_set(kind, names, rng)?;
                Ok(self.cluster.isolate(targets))
            }
            Selection::Targets(names) => {
                Ok(Links::Both(self.resolve_set(kind, names, rng)?, nodes))
            }
            Selection::Between(a, b) => Ok(Links::Both(
                self.resolve_set(kind, a, rng)?,
                self.resolve_set(kind, b, rng)?,
            )),
            Selection::FromTo(from, to) => {
                let mut resolve = |names: &Option<Spanned<NameList>>| {
                    let set = names
                        .as_ref()
                        .map(|names| self.resolve_set(kind, names, rng));
                    set.transpose()
                };
                let (from, to) = (resolve(from)?, resolve(to)?);
                Ok(self.cluster.directed(from, to))
            }
            Selection::Sides(sides) => Ok(self.cluster.sides(&self.sides(sides)?)),
            Selection::Grudge(grudge) => self.grudge(grudge, rng),
        }
    }

    /// Chooses a random partition for `keyword` and returns the links that it blocks.
    pub(crate) fn random_partition(&self, keyword: Keyword, rng: &mut Rng) -> Links {
        let n = self.cluster.nodes.len();
        if keyword == Keyword::MajoritiesRing {
            let mut grudge = vec![self.cluster.empty_set(); n + self.cluster.services.len()];
            for (node, senders) in majorities_ring(n, rng).into_iter().enumerate() {
                senders
                    .iter()
                    .for_each(|&sender| grudge[node].insert(Endpoint(sender as u32)));
            }
            return Links::Grudge(grudge);
        }
        self.cluster
            .isolate(self.cluster.node_set(&choose_side(keyword, n, rng)))
    }

    /// Resolves each side, and checks that the sides are disjoint.
    pub(crate) fn sides(&mut self, sides: &Spanned<Sides>) -> Result<Vec<EndpointSet>, Diagnostic> {
        let clients = Endpoint(u32::MAX);
        let layout = self.cluster.layout();
        let mut side_of = vec![Links::NO_SIDE; (layout.nodes + layout.services) as usize];
        let mut sets = Vec::new();
        let mut client_side = None;
        for (number, names) in sides.get_ref().iter().enumerate() {
            let side = number as u16;
            sets.push(self.resolve_list(names)?);
            for name in names {
                let members = self.resolve_list(std::slice::from_ref(name))?;
                let mut on_two_sides =
                    members.contains(clients) && *client_side.get_or_insert(side) != side;
                for (endpoint, current_side) in side_of.iter_mut().enumerate() {
                    if members.contains(Endpoint(endpoint as u32)) {
                        on_two_sides |= *current_side != Links::NO_SIDE && *current_side != side;
                        *current_side = side;
                    }
                }
                if on_two_sides {
                    let message = format!("`{}` is on two sides", name.get_ref());
                    return Err(error_at(name.span(), message));
                }
            }
        }
        if client_side.is_some() && sets.len() > 2 {
            let message = "`clients` can be on a side only if there are exactly two sides";
            let help = r#"partition them with a separate fault: between = ["clients", "n0"]"#;
            return Err(error_at(sides.span(), message).with_help(help));
        }
        Ok(sets)
    }

    fn grudge(&mut self, grudge: &SendersByReceiver, rng: &mut Rng) -> Result<Links, Diagnostic> {
        let layout = self.cluster.layout();
        let mut senders = vec![self.cluster.empty_set(); (layout.nodes + layout.services) as usize];
        for (receiver, names) in grudge {
            let endpoint = self.cluster.index_of(receiver.get_ref());
            let endpoint = endpoint.ok_or_else(|| self.unknown_name(receiver))?;
            senders[endpoint] = self.resolve_set(None, names, rng)?;
        }
        Ok(Links::Grudge(senders))
    }
}
