//! The path of one element: who asked for it, from node to node, where it stopped, who
//! shows it in the end.
//!
//! ```text
//!   c3 → n0           1.210 s            message 12      a client brought it
//!   ├─ n0 → n1        1.310 s  +100 ms   message 15      n1 had it from n0
//!   │  └─ n1 → n4     …
//!   └─ n0 → n2        …
//! ```

mod page;
mod stops;
mod tree;

use std::io;

use serde::Serialize;
use serde_json::value::RawValue;
use swelkie_checkers::{Element, Elements, History, Nanos};
use swelkie_engine::FaultRecord;
use swelkie_protocol::NodeId;
use swelkie_protocol::text::excerpt;
use swelkie_store::archive::{Archive, Completion, Operations};
use swelkie_store::propagation::{Follow, Path};

use super::value;

pub use page::page;

/// Everything about one element.
#[derive(Clone, Debug, Serialize)]
pub struct Following {
    /// The element, JSON text.
    pub element: String,
    /// Who asked for it to be added.
    pub asked: Vec<AddRequest>,
    /// Its path; none if the messages do not tell.
    pub path: Option<Path>,
    /// The nodes that it is for.
    pub audience: Vec<String>,
    /// The last read of each node that had one.
    pub last_reads: Vec<LastRead>,
    /// The one node that is asked about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Who could have told that node, and since when they had it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub neighbours: Vec<(NodeId, Option<Nanos>)>,
    /// What faults are behind what happened, by name.
    pub faults: Vec<FaultRecord>,
    /// What the reader should know.
    pub notes: Vec<String>,
}

/// A request to add the element.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AddRequest {
    /// The operation.
    pub op: usize,
    /// Who asked.
    pub client: String,
    /// Whom.
    pub node: String,
    /// When.
    pub invoked_ns: Nanos,
    /// When it ended.
    pub completed_ns: Option<Nanos>,
    /// `ok`, `fail`, `info` or `pending`.
    pub ended: &'static str,
    /// Why it did not end ok.
    pub error: Option<(String, String)>,
}

/// What a node showed last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LastRead {
    /// The node.
    pub node: String,
    /// When the read ended.
    pub at_ns: Nanos,
    /// Whether the element was in it; none if that was not recorded.
    pub shows_it: Option<bool>,
}

/// An error from [`Following::read`]. Values and names are already escaped.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The run's clients added no values.
    #[error("the run has no values to follow; expected a broadcast or g-set run")]
    NoValues,
    /// No client added the requested value.
    #[error("value {value} is not among the {count} values of this run; the nearest: {}", .nearest.join(", "))]
    UnknownValue {
        /// The requested value.
        value: String,
        /// The number of values in the run.
        count: usize,
        /// The most similar values, nearest first.
        nearest: Vec<String>,
    },
    /// The requested node is not part of the run.
    #[error("there is no node {node}; the run's nodes are {}", .nodes.join(", "))]
    UnknownNode {
        /// The requested node.
        node: String,
        /// The run's nodes.
        nodes: Vec<String>,
    },
    /// The run's files cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Following {
    /// Follows the element that `text` names (JSON, or a plain word for a string); `node`
    /// restricts what is shown to one node.
    ///
    /// # Errors
    /// If there is no such element or node, or reading fails.
    pub fn read(archive: &Archive, text: &str, node: Option<&str>) -> Result<Following, Error> {
        let operations = archive.operations()?;
        let history = archive.history(&operations);
        let nodes = &archive.report.plan.nodes;
        let element = value::find(text, &history)?;
        let number = node.map(|node| number_of(node, nodes)).transpose()?;
        let json = history.elements.text(element).to_owned();
        let mut following = Following {
            asked: asked(&operations, &history, element),
            path: None,
            audience: value::audience(&json, nodes)
                .into_iter()
                .map(|node| nodes[node].clone())
                .collect(),
            last_reads: last_reads(&operations, nodes, &json),
            node: node.map(str::to_owned),
            neighbours: Vec::new(),
            faults: archive.report.faults.clone(),
            notes: Vec::new(),
            element: json,
        };
        let journal = archive.directory.join("messages.jsonl");
        if !journal.metadata().is_ok_and(|file| file.len() > 0) {
            let note = "the path between nodes is not known: the run recorded no messages";
            following.notes.push(note.to_owned());
            return Ok(following);
        }
        let texts = [following.element.as_str()];
        let spread = archive.propagation(&operations, Follow::Elements(&texts), u64::MAX)?;
        following.path = spread.path(element);
        let path = following.path.as_ref().zip(number);
        following.neighbours =
            path.map_or_else(Vec::new, |(path, node)| spread.tellers(path, node));
        following.notes.extend_from_slice(spread.warnings());
        Ok(following)
    }

    /// What a node showed last.
    fn last_read(&self, node: &str) -> Option<&LastRead> {
        self.last_reads.iter().find(|read| read.node == node)
    }
}

fn number_of(node: &str, nodes: &[String]) -> Result<usize, Error> {
    let index = nodes.iter().position(|name| name == node);
    index.ok_or_else(|| Error::UnknownNode {
        node: excerpt(node, 64),
        nodes: nodes.iter().map(|name| excerpt(name, 64)).collect(),
    })
}

fn asked(operations: &Operations, history: &History, element: Element) -> Vec<AddRequest> {
    let mut elements = history.elements.clone();
    let mut found = Vec::new();
    for one in &operations.all {
        if !matches!(&*one.f, "broadcast" | "add")
            || elements.intern(operations.input(one)).ok() != Some(element)
        {
            continue;
        }
        found.push(AddRequest {
            op: one.op,
            client: one.client.clone(),
            node: one.node.clone(),
            invoked_ns: one.invoked,
            completed_ns: one.completed,
            ended: one.completion.word(),
            error: one.error.clone(),
        });
    }
    found
}

fn last_reads(operations: &Operations, nodes: &[String], element: &str) -> Vec<LastRead> {
    let last = |node: &String| {
        let mut reads = operations.all.iter().rev();
        let read = reads
            .find(|one| one.f == "read" && one.completion == Completion::Ok && one.node == *node)?;
        Some(LastRead {
            node: node.clone(),
            at_ns: read.completed.unwrap_or(read.invoked),
            shows_it: contains(operations.output(read), element),
        })
    };
    nodes.iter().filter_map(last).collect()
}

/// Whether a JSON list has an element in it; none if it is no list.
fn contains(list: &str, element: &str) -> Option<bool> {
    let values: Vec<&RawValue> = serde_json::from_str(list).ok()?;
    let mut spelling = Elements::default();
    let wanted = spelling.intern(element).ok()?;
    let mut values = values.into_iter();
    Some(values.any(|value| spelling.intern(value.get()).ok() == Some(wanted)))
}
