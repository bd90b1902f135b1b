//! The requests of `operator` faults.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Map, Value};

use crate::action::Action;
use crate::cluster::Participants;
use crate::describe;
use crate::pattern::{Pattern, inline_toml};
use crate::plan::{Fault, Origin};
use crate::reactive::Reactive;
use crate::scope::Scope;

/// The maximum length of the name of an action, in bytes.
const MAX_NAME_LEN: usize = 64;

/// The body of an operator's request. Its `type` names the action.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(try_from = "Pattern")]
#[schemars(extend("required" = ["type"]))]
pub struct Request(Pattern);

/// An action that adds a node to the cluster or removes one. The request names that node in its
/// `node` field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// `add-node`: a spare node, which is not yet part of the cluster, becomes a member.
    Add,
    /// `remove-node`: a member leaves for good.
    Remove,
}

impl Change {
    /// Returns the `type` of the request.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Change::Add => "add-node",
            Change::Remove => "remove-node",
        }
    }
}

impl Request {
    /// Returns the request that has only a `type`, or `None` if `name` is not 1 to 64 letters, digits,
    /// `_` or `-`.
    #[must_use]
    pub fn named(name: &str) -> Option<Request> {
        Request::try_from(Pattern::of_type(name)).ok()
    }

    /// Returns the fields of the body.
    #[must_use]
    pub fn fields(&self) -> &Map<String, Value> {
        self.0.fields()
    }

    /// Returns the name of the action.
    #[must_use]
    pub fn name(&self) -> &str {
        self.fields()["type"].as_str().unwrap_or_default()
    }

    /// Returns the change of membership that the request asks for, if any.
    #[must_use]
    pub fn change(&self) -> Option<Change> {
        [Change::Add, Change::Remove]
            .into_iter()
            .find(|change| change.name() == self.name())
    }

    /// Returns the node to add or remove, or `None` if the request names none.
    #[must_use]
    pub fn subject(&self) -> Option<&str> {
        self.change()?;
        self.fields().get("node")?.as_str()
    }

    /// Returns the request with `node` as the node to add or remove.
    #[must_use]
    pub fn with_subject(&self, node: &str) -> Request {
        Request(self.0.with_field("node", node.into()))
    }

    /// Returns the node to add or remove, if it is not a node of `cluster`.
    pub(crate) fn unknown_subject(&self, cluster: &Participants) -> Option<&str> {
        let subject = self.subject()?;
        let is_known = cluster.nodes.iter().any(|node| node.as_str() == subject);
        (!is_known).then_some(subject)
    }
}

impl TryFrom<Pattern> for Request {
    type Error = &'static str;

    fn try_from(body: Pattern) -> Result<Request, &'static str> {
        let name = body.fields().get("type").and_then(Value::as_str);
        if !name.is_some_and(is_plain) {
            return Err("expected a `type` of 1 to 64 letters, digits, `_` or `-`");
        }
        if body.fields().contains_key("msg_id") {
            return Err("expected no `msg_id`, because Swelkie sets it");
        }

        let request = Request(body);
        let has_node = request.change().is_some() && request.fields().contains_key("node");
        if has_node && request.subject().is_none() {
            return Err("expected the name of one node as `node`");
        }
        Ok(request)
    }
}

/// Writes the `type` first, as a person would.
impl Serialize for Request {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = Vec::from_iter(self.fields());
        fields.sort_by_key(|(key, _)| *key != "type");
        serializer.collect_map(fields)
    }
}

fn is_plain(name: &str) -> bool {
    (1..=MAX_NAME_LEN).contains(&name.len())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// Formats the request as `compact` or `add-node n3`, or as a table if it has other fields.
impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match (self.fields().len(), self.subject()) {
            (1, _) => f.write_str(self.name()),
            (2, Some(subject)) => write!(f, "{} {subject}", self.name()),
            _ => f.write_str(&inline_toml(self)),
        }
    }
}

impl Fault {
    /// Creates an `operator` fault that repeats the change of membership of the fault `original`.
    #[must_use]
    pub fn retry(original: &str, request: Request, cluster: &Participants) -> Fault {
        let action = Action::Operator {
            nodes: Vec::new(),
            request: Some(request),
        };
        Fault::new(
            format!("{original}.retry"),
            Origin::Retry,
            Duration::ZERO,
            None,
            action,
            Reactive::default(),
            cluster,
        )
    }

    /// Replaces the request of an `operator` fault. Does nothing to other faults.
    pub fn set_request(&mut self, chosen: Request, cluster: &Participants) {
        if let Action::Operator { request, .. } = &mut self.action {
            *request = Some(chosen);
            self.summary = describe::fault(&self.action, &self.reactive, cluster);
            self.scope = Scope::of_action(&self.action, cluster);
        }
    }
}
