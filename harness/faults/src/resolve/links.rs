//! Resolves the selector of a fault to a set of links.

use std::slice;

use rand::RngExt as _;
use swelkie_network::{Endpoint, EndpointSet, Links};
use swelkie_protocol::diagnostic::{Diagnostic, Span};
use swelkie_protocol::{Rng, Seed};

use super::Resolver;
use crate::diagnostics::{error_at, warning_at};
use crate::format::{NameList, Selection, SendersByReceiver, Sides, Spanned};
use crate::keyword::{Keyword, choose, choose_side, majorities_ring};
use crate::kinds::FaultKind;

/// The maximum number of parts of a selector: the sides of `sides`, the recipients of a grudge, or the
/// nodes of a ring. Each part relates to all others, so the cost grows with the square of that number.
pub(super) const MAX_PARTS: usize = 1000;

impl Resolver<'_> {
    /// Resolves `selection` for a fault of the given kind, or for `[[network.link]]` if `None`.
    pub(super) fn resolve_links(
        &mut self,
        kind: Option<FaultKind>,
        selection: &Selection,
        rng: &mut Rng,
    ) -> Result<Links, Diagnostic> {
        match selection {
            Selection::AllLinks => Ok(self.cluster.between_nodes()),
            Selection::Targets(names) => match kind {
                Some(kind) if kind.blocks_messages() => self.resolve_isolation(kind, names, rng),
                _ => Ok(self.cluster.around(self.resolve_set(kind, names, rng)?)),
            },
            Selection::Between(left, right) => {
                let [left, right] = self.resolve_pair(kind, [left, right], rng)?;
                Ok(Links::Both(left, right))
            }
            Selection::FromTo(Some(from), Some(to)) => {
                let [from, to] = self.resolve_pair(kind, [from, to], rng)?;
                Ok(Links::Between { from, to })
            }
            Selection::FromTo(from, to) => {
                let senders = self.resolve_optional_set(kind, from.as_ref(), rng)?;
                let recipients = self.resolve_optional_set(kind, to.as_ref(), rng)?;
                Ok(self.cluster.directed(senders, recipients))
            }
            Selection::Sides(sides) => Ok(self.cluster.sides(&self.resolve_sides(sides)?)),
            Selection::Grudge(grudge) => self.resolve_grudge(grudge, rng),
        }
    }

    pub(super) fn warn_if_no_links(&mut self, links: &Links, span: Span) {
        if let Err(reason) = self.cluster.check_links(links) {
            let warning = warning_at(span, "no links are selected");
            self.warn(warning.with_label(reason.to_string()));
        }
    }

    /// Resolves two sides. A side that is chosen at random avoids the nodes of the other side.
    pub(super) fn resolve_pair(
        &mut self,
        kind: Option<FaultKind>,
        [left, right]: [&Spanned<NameList>; 2],
        rng: &mut Rng,
    ) -> Result<[EndpointSet; 2], Diagnostic> {
        // Start with the side that has less freedom: names come before keywords, and keywords of a
        // fixed size come before `random`.
        let is_right_first = matches!(
            (
                self.random_keyword(kind, left)?,
                self.random_keyword(kind, right)?
            ),
            (Some(_), None) | (Some(Keyword::Random), _)
        );
        let [first, second] = if is_right_first {
            [right, left]
        } else {
            [left, right]
        };

        // If the first side is random too, it must leave a node for the second.
        let mut reserved = self.cluster.empty_set();
        if self.random_keyword(kind, first)?.is_some() {
            reserved = self
                .cluster
                .node_set(&choose(Keyword::One, self.cluster.nodes.len(), rng));
        }

        let first = self.resolve_opposite(kind, first, &reserved, rng)?;
        let second = self.resolve_opposite(kind, second, &first, rng)?;
        Ok(if is_right_first {
            [second, first]
        } else {
            [first, second]
        })
    }

    /// Like [`Resolver::resolve_set`], but a random choice avoids the nodes in `opposite`.
    fn resolve_opposite(
        &mut self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
        opposite: &EndpointSet,
        rng: &mut Rng,
    ) -> Result<EndpointSet, Diagnostic> {
        match self.random_keyword(kind, names)? {
            Some(keyword) => {
                Ok(keyword.choose_opposite(opposite, self.cluster, Seed(rng.random())))
            }
            None => self.resolve_set(kind, names, rng),
        }
    }

    fn resolve_optional_set(
        &mut self,
        kind: Option<FaultKind>,
        names: Option<&Spanned<NameList>>,
        rng: &mut Rng,
    ) -> Result<Option<EndpointSet>, Diagnostic> {
        let Some(names) = names else {
            return Ok(None);
        };

        // The remaining nodes form the other side, so `random` must leave at least one.
        if self.random_keyword(kind, names)? == Some(Keyword::Random) {
            let nodes = choose_side(Keyword::Random, self.cluster.nodes.len(), rng);
            return Ok(Some(self.cluster.node_set(&nodes)));
        }
        self.resolve_set(kind, names, rng).map(Some)
    }

    /// Resolves the `targets` of a partition or a hold to the links that cut the targets off.
    fn resolve_isolation(
        &mut self,
        kind: FaultKind,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<Links, Diagnostic> {
        if let Some(keyword) = self.keyword(names, |keyword| kind.accepts_keyword(keyword))? {
            if keyword == Keyword::MajoritiesRing {
                check_parts(self.cluster.nodes.len(), "nodes in a ring", names.span())?;
            }
            return Ok(self.random_partition(keyword, rng));
        }
        let targets = self.resolve_list(&names.to_list())?;
        Ok(self.cluster.isolate(targets))
    }

    /// Chooses a random partition for `keyword` and returns the links that it blocks.
    pub(super) fn random_partition(&self, keyword: Keyword, rng: &mut Rng) -> Links {
        let cluster = self.cluster;
        if keyword != Keyword::MajoritiesRing {
            let side = choose_side(keyword, cluster.nodes.len(), rng);
            return cluster.isolate(cluster.node_set(&side));
        }

        let mut grudge: Vec<EndpointSet> = majorities_ring(cluster.nodes.len(), rng)
            .iter()
            .map(|senders| cluster.node_set(senders))
            .collect();
        // The ring covers only nodes. Give each service an empty set of blocked senders.
        grudge.resize(cluster.named_count(), cluster.empty_set());
        Links::Grudge(grudge)
    }

    /// Resolves each side, and checks that the sides are disjoint.
    pub(super) fn resolve_sides(
        &mut self,
        sides: &Spanned<Sides>,
    ) -> Result<Vec<EndpointSet>, Diagnostic> {
        check_parts(sides.get_ref().len(), "sides", sides.span())?;
        let mut sets = Vec::new();
        let mut on_earlier_sides = self.cluster.empty_set();
        for names in sides.get_ref() {
            let side = self.resolve_list(names)?;

            // Resolve the names one by one, so that the error can point at the culprit.
            for name in names {
                let endpoints = self.resolve_list(slice::from_ref(name))?;
                if endpoints.intersects(&on_earlier_sides) {
                    let message = format!("`{}` is on two sides", name.get_ref());
                    return Err(error_at(name.span(), message));
                }
            }
            on_earlier_sides.insert_all(&side);
            sets.push(side);
        }

        if sets.len() > 2 && sets.iter().any(EndpointSet::has_clients) {
            let message = "`clients` can be on a side only if there are exactly two sides";
            let help = r#"partition them with a separate fault: between = ["clients", "n0"]"#;
            return Err(error_at(sides.span(), message).with_help(help));
        }
        Ok(sets)
    }

    fn resolve_grudge(
        &mut self,
        grudge: &SendersByReceiver,
        rng: &mut Rng,
    ) -> Result<Links, Diagnostic> {
        if let Some(first) = grudge.keys().next() {
            check_parts(grudge.len(), "recipients", first.span())?;
        }
        let mut senders = vec![self.cluster.empty_set(); self.cluster.named_count()];
        for (receiver, names) in grudge {
            let Some(index) = self.cluster.index_of(receiver.get_ref()) else {
                return Err(self.unknown_name(receiver));
            };
            let mut recipient = self.cluster.empty_set();
            recipient.insert(Endpoint(index as u32));
            senders[index] = self.resolve_opposite(None, names, &recipient, rng)?;
        }
        Ok(Links::Grudge(senders))
    }
}

/// Rejects a selector with more than [`MAX_PARTS`] parts. `noun` names those parts.
fn check_parts(count: usize, noun: &str, span: Span) -> Result<(), Diagnostic> {
    if count > MAX_PARTS {
        let message = format!("{count} {noun} are too many; the limit is {MAX_PARTS}");
        return Err(error_at(span, message));
    }
    Ok(())
}
