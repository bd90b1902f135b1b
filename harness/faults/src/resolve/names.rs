//! Resolves names, groups and keywords to sets of endpoints.
//!
//! A string on its own may be a keyword for a random choice, but a string in a list is always a
//! name. Nodes and services take precedence over groups, and groups over `nodes`, `services` and
//! `clients`. Dynamic names come last: see `references.rs`.

use swelkie_network::{Endpoint, EndpointSet};
use swelkie_protocol::Rng;
use swelkie_protocol::diagnostic::{Diagnostic, Span, did_you_mean};
use swelkie_protocol::text::alternatives;

use super::Resolver;
use crate::diagnostics::{error_at, warning_at};
use crate::dynamic::Reference;
use crate::format::{NameList, Spanned};
use crate::keyword::{Keyword, NEXT, SET_KEYWORDS, choose, choose_side};
use crate::kinds::FaultKind;

/// The maximum number of nodes that an error lists. For a larger cluster, the error shows only the
/// first and the last node.
const MAX_LISTED_NODES: usize = 8;

impl Resolver<'_> {
    /// Interprets `names` as a keyword, such as `one` or `majority`. Returns `None` if `names` is
    /// not a keyword.
    ///
    /// # Errors
    /// Returns an error if a node has the same name, or if `is_valid` rejects the keyword.
    pub(super) fn keyword(
        &self,
        names: &Spanned<NameList>,
        is_valid: impl Fn(Keyword) -> bool,
    ) -> Result<Option<Keyword>, Diagnostic> {
        let Some(keyword) = names.get_ref().keyword() else {
            return Ok(None);
        };

        let text = keyword.name();
        if self.cluster.index_of(text).is_some() {
            let message = format!("`{text}` is both a keyword and the name of a node");
            let help = format!("write [\"{text}\"] to select the node");
            return Err(error_at(names.span(), message).with_help(help));
        }

        if !is_valid(keyword) {
            let message = match keyword {
                // Only faults that split the cluster reject `all`.
                Keyword::All => "`all` leaves no node on the other side".to_owned(),
                _ => format!("`{text}` is not valid here"),
            };
            let valid = Keyword::ALL
                .into_iter()
                .filter(|&other| is_valid(other))
                .map(Keyword::name);
            let label = format!("expected names, {}", alternatives(valid, "`"));
            return Err(error_at(names.span(), message).with_label(label));
        }
        Ok(Some(keyword))
    }

    /// Resolves names, or a keyword for a random choice, to a set of endpoints.
    ///
    /// `kind` is the kind of fault that targets the set. It is `None` for other sets, such as those
    /// of a trigger or of `[[network.link]]`.
    pub(super) fn resolve_set(
        &mut self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<EndpointSet, Diagnostic> {
        let Some(keyword) = self.keyword(names, |keyword| selects_set(keyword, kind))? else {
            return self.resolve_list(&names.to_list());
        };

        let node_count = self.cluster.nodes.len();
        let nodes = if kind.is_some_and(FaultKind::blocks_messages) {
            choose_side(keyword, node_count, rng)
        } else {
            choose(keyword, node_count, rng)
        };
        Ok(self.cluster.node_set(&nodes))
    }

    /// Returns the keyword in `names`, if it chooses a set of nodes at random.
    pub(super) fn random_keyword(
        &self,
        kind: Option<FaultKind>,
        names: &Spanned<NameList>,
    ) -> Result<Option<Keyword>, Diagnostic> {
        let keyword = self.keyword(names, |keyword| selects_set(keyword, kind))?;
        Ok(keyword.filter(|&keyword| keyword != Keyword::All))
    }

    /// Resolves a list of names to a set of endpoints.
    pub(super) fn resolve_list(
        &mut self,
        names: &[Spanned<String>],
    ) -> Result<EndpointSet, Diagnostic> {
        let mut set = self.cluster.empty_set();
        for name in names {
            let text = name.get_ref().as_str();
            if let Some(index) = self.cluster.index_of(text) {
                let endpoint = Endpoint(index as u32);
                if set.contains(endpoint) {
                    self.warn(warning_at(name.span(), format!("duplicate name `{text}`")));
                }
                set.insert(endpoint);
            } else if let Some(group) = self.groups.get(text) {
                set.insert_all(group);
            } else {
                match text {
                    "nodes" => set.insert_all(&self.cluster.all_nodes()),
                    "services" => set.insert_all(&self.cluster.all_services()),
                    "clients" => set.insert_clients(),
                    _ => return Err(self.unknown_name(name)),
                }
            }
        }
        Ok(set)
    }

    /// Resolves the targets of a process fault to node indices.
    pub(super) fn resolve_nodes(
        &mut self,
        kind: FaultKind,
        names: &Spanned<NameList>,
        rng: &mut Rng,
    ) -> Result<Vec<usize>, Diagnostic> {
        let set = self.resolve_set(Some(kind), names, rng)?;
        self.check_only_nodes(kind, &set, names.span())?;

        let nodes = self.cluster.nodes_in(&set);
        if nodes.is_empty() {
            let message = format!("this `{kind}` fault targets no nodes");
            let node_count = self.cluster.nodes.len();
            let label = match names.get_ref() {
                NameList::One(keyword) => format!("`{keyword}` selects 0 of {node_count} nodes"),
                NameList::List(_) => "the list is empty".to_owned(),
            };
            self.warn(warning_at(names.span(), message).with_label(label));
        }
        Ok(nodes)
    }

    /// Rejects services and clients among the targets of a process fault.
    pub(super) fn check_only_nodes(
        &self,
        kind: FaultKind,
        targets: &EndpointSet,
        span: Span,
    ) -> Result<(), Diagnostic> {
        let problem = match self.cluster.first_service_in(targets) {
            Some(service) => format!("`{service}` is a service"),
            None if targets.has_clients() => "`clients` are not processes".to_owned(),
            None => return Ok(()),
        };
        let message = format!("a `{kind}` fault can only target nodes, but {problem}");
        Err(error_at(span, message).with_label(format!("expected nodes: {}", self.known_nodes())))
    }

    /// Returns the error for a `name` that does not stand for a fixed set of endpoints.
    pub(super) fn unknown_name(&self, name: &Spanned<String>) -> Diagnostic {
        let text = name.get_ref().as_str();
        if Keyword::parse(text).is_some() {
            return error_at(name.span(), format!("`{text}` is a keyword, not a name"))
                .with_help(format!("write \"{text}\" on its own, outside of a list"));
        }
        if self.references.contains_key(text) {
            return error_at(name.span(), format!("`{text}` is not valid here"))
                .with_label("its nodes are known only when a fault starts");
        }
        if text == NEXT {
            return error_at(name.span(), "`next` is not valid here")
                .with_help(r#"it needs a kind of fault that has targets, as in targets = "next""#);
        }

        // The name has no meaning at all, so list the valid names and suggest the closest one.
        let mut label = format!("nodes: {}", self.known_nodes());
        let groups = self.known_groups();
        if !groups.is_empty() {
            label += &format!("; groups: {}", groups.join(" "));
        }

        let mut candidates: Vec<&str> = self.cluster.names().collect();
        candidates.extend(self.groups.keys().map(String::as_str));
        candidates.extend(self.references.keys().map(String::as_str));
        candidates.extend(SET_KEYWORDS);
        candidates.push(NEXT);
        candidates.extend(Keyword::ALL.map(Keyword::name));

        error_at(name.span(), format!("unknown node or group `{text}`"))
            .with_label(label)
            .with_suggestion(did_you_mean(text, candidates))
    }

    /// Lists the nodes for an error message.
    pub(super) fn known_nodes(&self) -> String {
        let names: Vec<&str> = self
            .cluster
            .nodes
            .iter()
            .map(|node| node.as_str())
            .collect();
        match &names[..] {
            [first, .., last] if names.len() > MAX_LISTED_NODES => format!("{first} … {last}"),
            _ => names.join(" "),
        }
    }

    /// Returns the names of the fixed groups, followed by those of the dynamic groups.
    fn known_groups(&self) -> Vec<&str> {
        let dynamic = self
            .references
            .values()
            .filter(|reference| matches!(reference, Reference::LastSent { .. }))
            .map(Reference::name);
        self.groups
            .keys()
            .map(String::as_str)
            .chain(dynamic)
            .collect()
    }
}

/// Returns `true` if `keyword` can select a set of endpoints for a fault of this `kind`.
fn selects_set(keyword: Keyword, kind: Option<FaultKind>) -> bool {
    // A ring is a set of links, not of endpoints.
    keyword != Keyword::MajoritiesRing && kind.is_none_or(|kind| kind.accepts_keyword(keyword))
}
