//! Who is meant: from names, groups and words to sets of endpoints.
//!
//! A string that stands alone may be a word for a random choice; in a list a name
//! is a name. Nodes and services go before groups, groups before `nodes`, `services`
//! and `clients`.

use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::{Diagnostic, did_you_mean};
use swelkie_protocol::text::either;

use super::choice::{choose, choose_side};
use super::file::Word;
use super::format::{NameList, Spanned};
use super::kinds::FaultKind;
use super::resolve::Resolver;
use crate::{Endpoint, EndpointSet};

/// Keywords for fixed sets of endpoints, which are valid wherever a name is.
pub(super) const SETS: [&str; 3] = ["nodes", "services", "clients"];

impl Resolver<'_> {
    /// Returns the keyword for a random choice that `names` consists of, if any.
    ///
    /// # Errors
    /// Returns an error if a node has the same name, or if `is_valid` rejects the keyword.
    pub(super) fn keyword(
        &self,
        names: &Spanned<NameList>,
        is_valid: impl Fn(Word) -> bool,
    ) -> Result<Option<Word>, Diagnostic> {
        let NameList::One(text) = names.get_ref() else {
            return Ok(None);
        };
        let Some(word) = Word::parse(text) else {
            return Ok(None);
        };
        if self.cluster.find(text).is_some() {
            let message = format!("`{text}` is both a keyword and the name of a node");
            let help = format!("write [\"{text}\"] to select the node");
            return Err(self.source.error(names.span(), message).with_help(help));
        }
        if !is_valid(word) {
            let message = match word {
                Word::All => "`all` leaves no node on the other side".to_owned(),
                _ => format!("`{text}` is not valid here"),
            };
            let valid = Word::ALL.into_iter().filter(|word| is_valid(*word));
            let label = format!("expected names, {}", either(valid.map(Word::name), "`"));
            return Err(self.source.error(names.span(), message).with_label(label));
        }
        Ok(Some(word))
    }

    /// Resolves names, or a keyword for a random choice, to a set of endpoints.
    pub(super) fn set(
        &mut self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<EndpointSet, Diagnostic> {
        // A ring is a set of links, not of endpoints.
        let is_valid =
            |word: Word| word != Word::MajoritiesRing && kind.is_none_or(|kind| word.suits(kind));
        let Some(word) = self.keyword(names, is_valid)? else {
            return self.list(&names.to_list());
        };
        let n = self.cluster.nodes.len();
        let separates = kind.is_some_and(FaultKind::separates);
        let nodes = if separates {
            choose_side(word, n, rng)
        } else {
            choose(word, n, rng)
        };
        Ok(self.node_set(&nodes))
    }

    /// Resolves a list of names to a set of endpoints.
    pub(super) fn list(&mut self, names: &[Spanned<String>]) -> Result<EndpointSet, Diagnostic> {
        let mut set = self.empty();
        for name in names {
            let text = name.get_ref().as_str();
            let layout = self.cluster.layout();
            if let Some(end) = self.cluster.find(text) {
                let end = Endpoint(end as u32);
                if set.contains(end) {
                    let message = format!("duplicate name `{text}`");
                    self.warn(self.source.warning(name.span(), message));
                }
                set.insert(end);
            } else if let Some(group) = self.groups.get(text) {
                union(&mut set, group, layout.nodes + layout.services);
            } else {
                match text {
                    "nodes" => (0..layout.nodes).for_each(|node| set.insert(Endpoint(node))),
                    "services" => (layout.nodes..layout.nodes + layout.services)
                        .for_each(|service| set.insert(Endpoint(service))),
                    "clients" => set.insert_clients(),
                    _ => return Err(self.unknown_name(name)),
                }
            }
        }
        Ok(set)
    }

    pub(super) fn unknown_name(&self, name: &Spanned<String>) -> Diagnostic {
        let text = name.get_ref().as_str();
        if Word::parse(text).is_some() {
            return self
                .source
                .error(name.span(), format!("`{text}` is a keyword, not a name"))
                .with_help(format!("write \"{text}\" on its own, outside of a list"));
        }
        let ends = self.cluster.nodes.iter().chain(&self.cluster.services);
        let mut candidates: Vec<&str> = ends.map(|end| end.as_str()).collect();
        candidates.extend(self.groups.keys().map(String::as_str));
        candidates.extend(SETS);
        candidates.extend(Word::ALL.map(Word::name));
        let groups = match self.groups.len() {
            0 => String::new(),
            _ => format!(
                "; groups: {}",
                self.groups.keys().cloned().collect::<Vec<_>>().join(" ")
            ),
        };
        self.source
            .error(name.span(), format!("unknown node or group `{text}`"))
            .with_label(format!("nodes: {}{groups}", self.known_nodes()))
            .with_suggestion(did_you_mean(text, candidates))
    }

    pub(super) fn known_nodes(&self) -> String {
        let names: Vec<&str> = self
            .cluster
            .nodes
            .iter()
            .map(|node| node.as_str())
            .collect();
        match &names[..] {
            [first, .., last] if names.len() > 8 => format!("{first} … {last}"),
            _ => names.join(" "),
        }
    }
}

fn union(set: &mut EndpointSet, more: &EndpointSet, bound: u32) {
    let ends = (0..bound).map(Endpoint).filter(|&end| more.contains(end));
    ends.for_each(|end| set.insert(end));
    if more.contains(Endpoint(u32::MAX)) {
        set.insert_clients();
    }
}
