//! Where a fault acts: from names and words to links.

use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::Diagnostic;

use super::Participants;
use super::choice::{choose_side, majorities_ring};
use super::file::{Place, Word};
use super::format::{NameList, SendersByReceiver, Sides, Spanned};
use super::kinds::FaultKind;
use super::resolve::Resolver;
use crate::{Endpoint, EndpointSet, Links};

/// Every link between nodes.
pub(super) fn between_nodes(cluster: &Participants) -> Links {
    let nodes = EndpointSet::nodes(cluster.layout());
    Links::Between {
        from: nodes.clone(),
        to: nodes,
    }
}

impl Resolver<'_> {
    /// The links of a place, for a kind of fault or for the standing network.
    pub(super) fn links(
        &mut self,
        kind: Option<FaultKind>,
        place: &Place,
        rng: &mut Rng,
    ) -> Result<Links, Diagnostic> {
        let nodes = EndpointSet::nodes(self.cluster.layout());
        match place {
            Place::Anywhere => Ok(between_nodes(self.cluster)),
            Place::Targets(names) if kind.is_some_and(FaultKind::separates) => {
                let is_valid = |word: Word| kind.is_some_and(|kind| word.suits(kind));
                if let Some(word) = self.keyword(names, is_valid)? {
                    return Ok(self.separate(word, rng));
                }
                let these = self.set(kind, names, rng)?;
                Ok(self.apart(these))
            }
            Place::Targets(names) => Ok(Links::Both(self.set(kind, names, rng)?, nodes)),
            Place::Between(a, b) => Ok(Links::Both(
                self.set(kind, a, rng)?,
                self.set(kind, b, rng)?,
            )),
            Place::FromTo(from, to) => {
                let mut end = |names: &Option<Spanned<NameList>>| {
                    let set = names.as_ref().map(|names| self.set(kind, names, rng));
                    set.transpose()
                };
                let (from, to) = (end(from)?, end(to)?);
                Ok(match (from, to) {
                    (Some(from), Some(to)) => Links::Between { from, to },
                    (Some(from), None) => Links::Between {
                        to: self.rest(&from),
                        from,
                    },
                    (None, Some(to)) => Links::Between {
                        from: self.rest(&to),
                        to,
                    },
                    (None, None) => between_nodes(self.cluster),
                })
            }
            Place::Sides(sides) => self.sides(sides),
            Place::Deaf(deaf) => self.deaf(deaf, rng),
        }
    }

    /// The links that a random cut separates.
    pub(super) fn separate(&self, word: Word, rng: &mut Rng) -> Links {
        let n = self.cluster.nodes.len();
        if word == Word::MajoritiesRing {
            let mut deaf = vec![self.empty(); n + self.cluster.services.len()];
            for (node, senders) in majorities_ring(n, rng).into_iter().enumerate() {
                senders
                    .iter()
                    .for_each(|&sender| deaf[node].insert(Endpoint(sender as u32)));
            }
            return Links::Deaf(deaf);
        }
        self.apart(self.node_set(&choose_side(word, n, rng)))
    }

    /// These against all other nodes.
    fn apart(&self, these: EndpointSet) -> Links {
        let rest = self.rest(&these);
        self.two_sides(these, rest)
    }

    fn two_sides(&self, a: EndpointSet, b: EndpointSet) -> Links {
        let clients = Endpoint(u32::MAX);
        let nobody = self.empty();
        if a == nobody || b == nobody || a.contains(clients) || b.contains(clients) {
            return Links::Both(a, b);
        }
        let layout = self.cluster.layout();
        let side = |end| match (a.contains(end), b.contains(end)) {
            (true, _) => 0,
            (_, true) => 1,
            _ => Links::NO_SIDE,
        };
        Links::Sides(
            (0..layout.nodes + layout.services)
                .map(|end| side(Endpoint(end)))
                .collect(),
        )
    }

    /// The nodes that are not among these.
    pub(super) fn rest(&self, these: &EndpointSet) -> EndpointSet {
        let nodes = 0..self.cluster.nodes.len();
        let rest: Vec<usize> = nodes
            .filter(|&node| !these.contains(Endpoint(node as u32)))
            .collect();
        self.node_set(&rest)
    }

    pub(super) fn node_set(&self, nodes: &[usize]) -> EndpointSet {
        let mut set = self.empty();
        nodes
            .iter()
            .for_each(|&node| set.insert(Endpoint(node as u32)));
        set
    }

    fn sides(&mut self, sides: &Spanned<Sides>) -> Result<Links, Diagnostic> {
        let clients = Endpoint(u32::MAX);
        let layout = self.cluster.layout();
        let mut side_of = vec![Links::NO_SIDE; (layout.nodes + layout.services) as usize];
        let mut sets = Vec::new();
        let mut clients_at = None;
        for (number, names) in sides.get_ref().iter().enumerate() {
            let side = number as u16;
            sets.push(self.list(names)?);
            for name in names {
                let one = self.list(std::slice::from_ref(name))?;
                let mut twice = one.contains(clients) && *clients_at.get_or_insert(side) != side;
                for (end, at) in side_of.iter_mut().enumerate() {
                    if one.contains(Endpoint(end as u32)) {
                        twice |= *at != Links::NO_SIDE && *at != side;
                        *at = side;
                    }
                }
                if twice {
                    let message = format!("`{}` is on two sides", name.get_ref());
                    return Err(self.source.error(name.span(), message));
                }
            }
        }
        if let [a, b] = &sets[..] {
            return Ok(self.two_sides(a.clone(), b.clone()));
        }
        if clients_at.is_some() {
            let message = "`clients` can be on a side only if there are exactly two sides";
            let help = r#"partition them with a separate fault: between = ["clients", "n0"]"#;
            return Err(self.source.error(sides.span(), message).with_help(help));
        }
        Ok(Links::Sides(side_of))
    }

    fn deaf(&mut self, deaf: &SendersByReceiver, rng: &mut Rng) -> Result<Links, Diagnostic> {
        let layout = self.cluster.layout();
        let mut senders = vec![self.empty(); (layout.nodes + layout.services) as usize];
        for (receiver, names) in deaf {
            let end = self.cluster.find(receiver.get_ref());
            let end = end.ok_or_else(|| self.unknown_name(receiver))?;
            senders[end] = self.set(None, names, rng)?;
        }
        Ok(Links::Deaf(senders))
    }
}
