//! Resolves names, groups and keywords to sets of endpoints.
//!
//! A string on its own may be a keyword for a random choice, but a string in a list is always a
//! name. Nodes and services take precedence over groups, and groups over `nodes`, `services` and
//! `clients`. Dynamic names come last: see `references.rs`.

use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::{Diagnostic, did_you_mean};
use swelkie_protocol::text::alternatives;

use super::choice::{choose, choose_side};
use super::diagnostics::{error_at, warning_at};
use super::dynamic::Reference;
use super::entries::Keyword;
use super::format::{NameList, Spanned};
use super::kinds::FaultKind;
use super::resolve::Resolver;
use swelkie_network::{Endpoint, EndpointSet};

/// Keywords for fixed sets of endpoints, which are valid wherever a name is.
pub(crate) const SET_KEYWORDS: [&str; 3] = ["nodes", "services", "clients"];

impl Resolver<'_> {
    /// Returns the keyword for a random choice that `names` consists of, if any.
    ///
    /// # Errors
    /// Returns an error if a node has the same name, or if `is_valid` rejects the keyword.
    pub(crate) fn keyword(
        &self,
        names: &Spanned<NameList>,
        is_valid: impl Fn(Keyword) -> bool,
    ) -> Result<Option<Keyword>, Diagnostic> {
        let NameList::One(text) = names.get_ref() else {
            return Ok(None);
        };
        let Some(keyword) = Keyword::parse(text) else {
            return Ok(None);
        };
        if self.cluster.index_of(text).is_some() {
            let message = format!("`{text}` is both a keyword and the name of a node");
            let help = format!("write [\"{text}\"] to select the node");
            return Err(error_at(names.span(), message).with_help(help));
        }
        if !is_valid(keyword) {
            let message = match keyword {
                Keyword::All => "`all` leaves no node on the other side".to_owned(),
                _ => format!("`{text}` is not valid here"),
            };
            let valid = Keyword::ALL
                .into_iter()
                .filter(|keyword| is_valid(*keyword));
            let label = format!(
                "expected names, {}",
                alternatives(valid.map(Keyword::name), "`")
            );
            return Err(error_at(names.span(), message).with_label(label));
        }
        Ok(Some(keyword))
    }

    /// Resolves names, or a keyword for a random choice, to a set of endpoints.
    pub(crate) fn resolve_set(
        &mut self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<EndpointSet, Diagnostic> {
        // A ring is a set of links, not of endpoints.
        let is_valid = |keyword: Keyword| {
            keyword != Keyword::MajoritiesRing && kind.is_none_or(|kind| keyword.is_valid_for(kind))
        };
        let Some(keyword) = self.keyword(names, is_valid)? else {
            return self.resolve_list(&names.to_list());
        };
        let n = self.cluster.nodes.len();
        let is_partitioning = kind.is_some_and(FaultKind::is_partitioning);
        let nodes = if is_partitioning {
            choose_side(keyword, n, rng)
        } else {
            choose(keyword, n, rng)
        };
        Ok(self.cluster.node_set(&nodes))
    }

    /// Resolves a list of names to a set of endpoints.
    pub(crate) fn resolve_list(
        &mut self,
        names: &[Spanned<String>],
    ) -> Result<EndpointSet, Diagnostic> {
        let mut set = self.cluster.empty_set();
        for name in names {
            let text = name.get_ref().as_str();
            let layout = self.cluster.layout();
            if let Some(endpoint) = self.cluster.index_of(text) {
                let endpoint = Endpoint(endpoint as u32);
                if set.contains(endpoint) {
                    let message = format!("duplicate name `{text}`");
                    self.warn(warning_at(name.span(), message));
                }
                set.insert(endpoint);
            } else if let Some(group) = self.groups.get(text) {
                set.insert_all(group);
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

    pub(crate) fn unknown_name(&self, name: &Spanned<String>) -> Diagnostic {
        let text = name.get_ref().as_str();
        if Keyword::parse(text).is_some() {
            return error_at(name.span(), format!("`{text}` is a keyword, not a name"))
                .with_help(format!("write \"{text}\" on its own, outside of a list"));
        }
        if self.references.contains_key(text) {
            return error_at(name.span(), format!("`{text}` is not valid here"))
                .with_label("its nodes are known only when a fault starts");
        }
        let endpoints = self.cluster.nodes.iter().chain(&self.cluster.services);
        let mut candidates: Vec<&str> = endpoints.map(|endpoint| endpoint.as_str()).collect();
        candidates.extend(self.groups.keys().map(String::as_str));
        candidates.extend(self.references.keys().map(String::as_str));
        candidates.extend(SET_KEYWORDS);
        candidates.extend(Keyword::ALL.map(Keyword::name));
        let dynamic_groups = (self.references.values())
            .filter(|reference| matches!(reference, Reference::LastSent { .. }))
            .map(Reference::name);
        let groups = self.groups.keys().map(String::as_str).chain(dynamic_groups);
        let groups = match groups.collect::<Vec<_>>() {
            groups if groups.is_empty() => String::new(),
            groups => format!("; groups: {}", groups.join(" ")),
        };
        error_at(name.span(), format!("unknown node or group `{text}`"))
            .with_label(format!("nodes: {}{groups}", self.known_nodes()))
            .with_suggestion(did_you_mean(text, candidates))
    }

    pub(crate) fn known_nodes(&self) -> String {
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
