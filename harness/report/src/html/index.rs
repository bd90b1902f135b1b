//! Lookup of the positions that endpoints and messages have in the report's data.

use rustc_hash::FxHashMap;
use serde::Serialize;
use swelkie_checkers::Nanos;
use swelkie_store::archive::{MessageOutcome, Messages, Role, Row};

/// An endpoint in the header of the container.
#[derive(Serialize)]
pub(super) struct Endpoint {
    name: String,
    role: &'static str,
}

/// An interner for the names of all nodes, services and clients in messages and operations.
#[derive(Default)]
pub(super) struct Endpoints {
    all: Vec<Endpoint>,
    index: FxHashMap<String, u32>,
}

impl Endpoints {
    pub(super) fn new(nodes: &[String], messages: &Messages) -> Endpoints {
        let mut endpoints = Endpoints::default();
        // Add the nodes explicitly, because `messages` is empty if the journal was unreadable.
        for node in nodes {
            endpoints.intern(node, Role::Node);
        }
        for (name, &role) in messages.endpoints.iter().zip(&messages.roles) {
            endpoints.intern(name, role);
        }
        endpoints
    }

    /// Returns the index of `name`, and adds it with `role` if it is new.
    pub(super) fn intern(&mut self, name: &str, role: Role) -> u32 {
        if let Some(index) = self.index_of(name) {
            return index;
        }

        let index = self.all.len() as u32;
        self.all.push(Endpoint {
            name: name.to_owned(),
            role: role_name(role),
        });
        self.index.insert(name.to_owned(), index);
        index
    }

    /// Returns the index of `name`, if it has been added.
    pub(super) fn index_of(&self, name: &str) -> Option<u32> {
        self.index.get(name).copied()
    }

    /// Returns the endpoints in the order of their indices.
    pub(super) fn into_list(self) -> Vec<Endpoint> {
        self.all
    }
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Node => "node",
        Role::Service => "service",
        Role::Client => "client",
        Role::Adapter => "adapter",
        Role::Unknown => "unknown",
    }
}

/// An index from message id to rows. A duplicated message has several rows.
pub(super) struct RowIndex<'a> {
    rows: &'a [Row],
    /// Pairs of message id and row, in ascending order.
    order: Vec<(u64, u32)>,
}

impl<'a> RowIndex<'a> {
    pub(super) fn new(rows: &'a [Row]) -> RowIndex<'a> {
        let mut order: Vec<(u64, u32)> = rows.iter().map(|row| row.id).zip(0..).collect();
        // The stable sort is fast on input that is nearly sorted.
        order.sort();
        RowIndex { rows, order }
    }

    pub(super) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the rows of a message and its duplicates.
    pub(super) fn rows_for(&self, message: u64) -> impl Iterator<Item = usize> {
        let first = self.order.partition_point(|&(id, _)| id < message);
        self.order[first..]
            .iter()
            .take_while(move |&&(id, _)| id == message)
            .map(|&(_, row)| row as usize)
    }

    /// Returns the row in which `message` was delivered at `time`.
    pub(super) fn delivered_row(&self, message: u64, time: Nanos) -> Option<u64> {
        self.find_row(message, |row| {
            row.outcome == MessageOutcome::Delivered && row.completed == Some(time)
        })
    }

    /// Returns the first row in which `message` was dropped.
    pub(super) fn dropped_row(&self, message: u64) -> Option<u64> {
        self.find_row(message, |row| {
            matches!(row.outcome, MessageOutcome::Dropped { .. })
        })
    }

    fn find_row(&self, message: u64, predicate: impl Fn(&Row) -> bool) -> Option<u64> {
        self.rows_for(message)
            .find(|&row| predicate(&self.rows[row]))
            .map(|row| row as u64)
    }
}
