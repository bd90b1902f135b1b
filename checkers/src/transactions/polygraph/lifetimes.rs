//! Builds the polygraph of a history: the edges that are known, and the *lifetime* of each version
//! whose place in the order of writes is still open. A lifetime lasts from the begin of the
//! version's writer until the version's last read.

use crate::kinds::CycleOrder;
use crate::transactions::accesses::{Access, Accesses};
use crate::transactions::dag::{Dag, Label, Link, Node, WriteOrder};
use crate::transactions::edge::EdgeKind;
use crate::transactions::graph::Graph;
use crate::transactions::log::{NEVER, TransactionId, TransactionLog};
use crate::transactions::proof::Failure;
use crate::transactions::versions::{VersionId, Versions};
use crate::value_table::ValueId;

/// A model that a polygraph can express.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::transactions) enum Isolation {
    Prefix,
    Snapshot,
    Serializable,
}

/// The nodes that delimit the lifetime of one version. Each has a path to the next, or equals it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lifetime {
    pub key: ValueId,
    /// The graph node that must follow the commit of every earlier version.
    pub begin: Node,
    pub commit: Node,
    /// The graph node that follows every reader and must precede the commit of every later version.
    pub release: Node,
}

/// Cycles that together cover every order of the writes that pruning left open.
pub(super) type Refutation = Vec<Vec<Link>>;

pub(super) struct Polygraph {
    pub dag: Dag,
    /// The lifetime of each version in `unordered`, indexed by version.
    pub lifetimes: Vec<Lifetime>,
    /// The versions whose order is to be chosen.
    pub unordered: Vec<VersionId>,
}

impl Polygraph {
    /// Builds the known edges under `isolation`, and the lifetime of each version whose order is
    /// open.
    ///
    /// `order` says whether the model also respects process order or real time.
    pub(super) fn new(
        log: &TransactionLog,
        versions: &Versions,
        graph: &Graph,
        accesses: &Accesses,
        isolation: Isolation,
        order: CycleOrder,
    ) -> Polygraph {
        let mut builder = Builder {
            versions,
            isolation,
            dag: Dag::default(),
            times: Vec::new(),
            begins: (0..graph.nodes).collect(),
            lifetimes: vec![Lifetime::default(); versions.len()],
        };
        builder.add_nodes(log, graph, accesses);
        builder.add_known_edges(graph, order);
        builder.add_lifetimes(accesses);
        for read in &accesses.reads {
            builder.add_read(read);
        }

        // The search starts from the order in real time, which is usually close to a solution.
        builder.dag.prefer(|node| builder.times[node as usize]);

        let written = accesses.writes.iter().map(|write| write.version);
        Polygraph {
            dag: builder.dag,
            lifetimes: builder.lifetimes,
            unordered: written
                .filter(|&version| versions.list_index(version).is_none())
                .collect(),
        }
    }

    pub(super) fn lifetime(&self, version: VersionId) -> Lifetime {
        self.lifetimes[version.get()]
    }

    /// Returns the edges that a write order implies, without redundant ones.
    pub(super) fn edges(&self, order: WriteOrder) -> impl Iterator<Item = (Node, Node)> + use<> {
        let earlier = self.lifetime(order.earlier);
        let later = self.lifetime(order.later);
        let has_readers = earlier.release != earlier.commit;

        // If the later version's begin and commit are the same node, the edge from the earlier
        // release implies the edge from the earlier commit, so leave the latter out.
        let orders_writers = !has_readers || later.begin != later.commit;
        // The last reader may be the later writer itself.
        let orders_readers = has_readers && earlier.release != later.commit;

        let writers = orders_writers.then_some((earlier.commit, later.begin));
        let readers = orders_readers.then_some((earlier.release, later.commit));
        writers.into_iter().chain(readers)
    }

    /// Makes the order of the nodes topological, or fails with a cycle.
    pub(super) fn sort(&mut self) -> Result<(), Failure<Refutation>> {
        self.dag
            .sort()
            .map_err(|cycle| Failure::Refuted(vec![cycle]))
    }
}

struct Builder<'a> {
    versions: &'a Versions,
    isolation: Isolation,
    dag: Dag,
    /// For each node of `dag`, its approximate position in real time.
    times: Vec<u32>,
    /// For each node of the dependency graph, the node at which it reads.
    begins: Vec<Node>,
    lifetimes: Vec<Lifetime>,
}

impl Builder<'_> {
    fn add_node(&mut self, transaction: Option<TransactionId>, time: u32) -> Node {
        self.times.push(time);
        self.dag.add_node(transaction)
    }

    /// Adds the nodes of `graph` under the same numbers, with a transaction's node as its commit.
    /// Then adds the begin events.
    fn add_nodes(&mut self, log: &TransactionLog, graph: &Graph, accesses: &Accesses) {
        for id in log.ids() {
            self.add_node(Some(id), log.transaction(id).completed);
        }
        for _ in graph.transactions..graph.nodes {
            self.add_node(None, NEVER);
        }
        if self.isolation == Isolation::Serializable {
            return;
        }

        // Only a transaction with reads gets a separate node for its begin. Any other transaction
        // can begin at its commit.
        for read in &accesses.reads {
            let commit = read.transaction;
            if self.begin(commit) == commit {
                let begin = self.add_node(Some(commit), log.transaction(commit).invoked);
                self.begins[commit as usize] = begin;
                self.dag.add_edge(begin, commit, Label::CONTINUATION);
            }
        }
    }

    fn begin(&self, node: Node) -> Node {
        self.begins[node as usize]
    }

    /// Returns the node of a writer that must follow the commit of the previous writer.
    fn write_begin(&self, writer: Node) -> Node {
        match self.isolation {
            Isolation::Prefix => writer,
            Isolation::Snapshot | Isolation::Serializable => self.begin(writer),
        }
    }

    /// Adds the ww and rw edges of `graph`, and the edges of `order`. The wr edges are left to
    /// `add_read`.
    fn add_known_edges(&mut self, graph: &Graph, order: CycleOrder) {
        for edge in &graph.edges {
            let (from, to) = match (edge.kind, order) {
                (EdgeKind::Ww | EdgeKind::WwIndeterminate, _) => {
                    (edge.from, self.write_begin(edge.to))
                }
                (EdgeKind::Rw | EdgeKind::Continuation, _) => (self.begin(edge.from), edge.to),
                (EdgeKind::Process, CycleOrder::Process)
                | (EdgeKind::Realtime, CycleOrder::Realtime) => (edge.from, self.begin(edge.to)),
                _ => continue,
            };
            self.dag
                .add_edge(from, to, Label::Known(edge.kind, edge.version));
        }
    }

    /// Starts the lifetime of each final write. Until a reader extends it, it ends at the commit.
    fn add_lifetimes(&mut self, accesses: &Accesses) {
        for write in &accesses.writes {
            self.lifetimes[write.version.get()] = Lifetime {
                key: write.key,
                begin: self.write_begin(write.transaction),
                commit: write.transaction,
                release: write.transaction,
            };
        }
        if self.isolation != Isolation::Serializable {
            return;
        }

        // In a serial order, a reader that overwrites a version is its last reader, so that
        // transaction serves as the release. The known anti-dependencies already lead to it from
        // the other readers.
        for read in &accesses.reads {
            let is_initial = self.versions[read.version].writer.is_none();
            if !is_initial && accesses.write_of(read.transaction, read.key).is_some() {
                self.lifetimes[read.version.get()].release = read.transaction;
            }
        }
    }

    /// Orders a read after the writer of the version that it returned. If it is not known which
    /// version comes next, also orders the read before the release of the returned version.
    fn add_read(&mut self, read: &Access) {
        let Some(writer) = self.versions[read.version].writer else {
            return;
        };
        let reader = self.begin(read.transaction);
        self.dag.add_edge(
            writer,
            reader,
            Label::Known(EdgeKind::Wr, Some(read.version)),
        );

        // If a read of a list has revealed the version's place, its successors are known, and its
        // readers have rw edges already.
        if self.versions.list_index(read.version).is_none() {
            self.extend_lifetime(read.version, writer, reader);
        }
    }

    /// Makes the release of `version` follow the node `reader`.
    fn extend_lifetime(&mut self, version: VersionId, writer: Node, reader: Node) {
        // The first reader creates an auxiliary node as the release.
        let mut release = self.lifetimes[version.get()].release;
        if release == writer {
            release = self.add_node(None, 0);
            self.dag.add_edge(writer, release, Label::CONTINUATION);
            self.lifetimes[version.get()].release = release;
        }

        // If the release is a transaction, no edge is needed. That transaction has overwritten the
        // version, and already follows the readers through their anti-dependencies.
        if self.dag.transaction(release).is_none() {
            self.dag.add_edge(reader, release, Label::CONTINUATION);
            self.times[release as usize] =
                self.times[release as usize].max(self.times[reader as usize]);
        }
    }
}
