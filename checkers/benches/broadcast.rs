//! Time and memory needed to check a million broadcast operations.
//!
//!     cargo bench -p swelkie-checkers --bench broadcast
//!
//! # Results
//! The cases take 0.2 to 0.9 s on a virtual machine with two AMD EPYC cores.

use std::fmt;

use divan::{AllocProfiler, Bencher};
use swelkie_checkers::set::{self, Rules};
use swelkie_checkers::{
    Cause, History, NodeRecord, Operation, Outcome, Phase, ReadDiff, Validity, Value, ValueId,
    ValueTable, availability, stats,
};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

const OPERATIONS: usize = 1_000_000;
const NODES: usize = 5;
const MILLISECOND: u64 = 1_000_000;
/// One operation every 10 µs.
const OPERATION_INTERVAL: u64 = 10_000;

/// The parameters of a synthetic history.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    /// One in this many operations is a read. Zero means that 99% are reads.
    read_period: usize,
    /// A node whose reads are always empty.
    empty_node: Option<usize>,
    /// `true` if the reads of node 1 alternate between empty and complete.
    flapping: bool,
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.name)
    }
}

const SHAPES: [Shape; 5] = [
    Shape {
        name: "1 % reads",
        read_period: 100,
        empty_node: None,
        flapping: false,
    },
    Shape {
        name: "half reads",
        read_period: 2,
        empty_node: None,
        flapping: false,
    },
    Shape {
        name: "half reads, n0 always empty",
        read_period: 2,
        empty_node: Some(0),
        flapping: false,
    },
    Shape {
        name: "99 % reads",
        read_period: 0,
        empty_node: None,
        flapping: false,
    },
    Shape {
        name: "0.01 % reads, n1 alternately empty",
        read_period: 10_000,
        empty_node: None,
        flapping: true,
    },
];

fn main() {
    divan::main();
}

/// Builds the history. The allocation profile shows its size.
#[divan::bench(args = SHAPES, sample_count = 1, sample_size = 1)]
fn build_history(shape: Shape) -> History {
    history(&shape, OPERATIONS)
}

/// Computes the verdict and the statistics.
#[divan::bench(args = SHAPES, sample_count = 3, sample_size = 1)]
fn check(bencher: Bencher, shape: Shape) {
    let history = history(&shape, OPERATIONS);
    let is_broken = shape.empty_node.is_some() || shape.flapping;
    bencher.bench_local(|| {
        let verdict = set::check(&history, &Rules::BROADCAST);
        let verdict = verdict.merge(availability::check(&history, &[], |operation| {
            operation.outcome == Outcome::Ok
        }));
        assert_eq!(verdict.validity == Validity::Invalid, is_broken);
        stats::metrics(&history)
    });
}

/// Decides whether the final reads agree.
#[divan::bench(args = SHAPES, sample_count = 3, sample_size = 1)]
fn convergence(bencher: Bencher, shape: Shape) {
    let history = history(&shape, OPERATIONS);
    bencher.bench_local(|| {
        assert_eq!(
            set::has_converged(&history, &Rules::BROADCAST),
            shape.empty_node.is_none()
        );
    });
}

/// The state of a cluster in which values become visible on node k after k ms.
#[derive(Default)]
struct Cluster {
    /// The send time of each value.
    sent: Vec<u64>,
    /// The size of each node's last read.
    last_len: [usize; NODES],
    read_counts: [usize; NODES],
}

impl Cluster {
    fn read(&mut self, shape: &Shape, node: usize, time: u64) -> Value {
        self.read_counts[node] += 1;
        let is_flapping = shape.flapping && node == 1 && self.read_counts[node] % 2 == 1;
        let len = if shape.empty_node == Some(node) || is_flapping {
            0
        } else {
            self.sent
                .partition_point(|&sent| sent + node as u64 * MILLISECOND <= time)
        };

        let previous_len = std::mem::replace(&mut self.last_len[node], len);
        Value::ReadDiff(Box::new(ReadDiff {
            len: len as u32,
            added: (previous_len as ValueId..len as ValueId).collect(),
            removed: (len as ValueId..previous_len as ValueId).collect(),
            repeated: Vec::new(),
        }))
    }
}

/// Builds a history of `count` operations that take 1 ms each, followed by the final reads.
fn history(shape: &Shape, count: usize) -> History {
    let mut cluster = Cluster::default();
    let mut values = ValueTable::default();
    let mut operations = Vec::new();

    for index in 0..count {
        let time = index as u64 * OPERATION_INTERVAL;
        let node = index / 3 % NODES;
        let is_read = match shape.read_period {
            0 => index % 100 != 0,
            period => index % period == 0,
        };

        let (f, input, output) = if is_read {
            ("read", Value::Nothing, cluster.read(shape, node, time))
        } else {
            let value = values.intern_int(cluster.sent.len() as u64);
            cluster.sent.push(time);
            ("broadcast", Value::Interned(value), Value::Nothing)
        };
        operations.push(operation(index, node, Phase::Main, f, input, time, output));
    }

    let end = (count as u64 * OPERATION_INTERVAL) + 1_000 * MILLISECOND;
    for node in 0..NODES {
        // The final read of a flapping node is complete.
        cluster.read_counts[node] = 1;
        let output = cluster.read(shape, node, end);
        operations.push(operation(
            count + node,
            node,
            Phase::Final,
            "read",
            Value::Nothing,
            end,
            output,
        ));
    }

    let nodes = (0..NODES).map(|node| NodeRecord {
        name: format!("n{node}"),
        checked: true,
        last_served: u64::MAX,
    });
    History {
        nodes: nodes.collect(),
        completions: (0..operations.len()).collect(),
        operations,
        values,
        ..History::default()
    }
}

fn operation(
    index: usize,
    node: usize,
    phase: Phase,
    f: &'static str,
    input: Value,
    time: u64,
    output: Value,
) -> Operation {
    let timed_out = f == "broadcast" && index % 1_000 == 999;
    Operation {
        process: (index % 100) as u64,
        client: (index % 100) as u32,
        node,
        incarnation: 0,
        phase,
        f,
        input,
        invoked: time,
        prior_completions: index,
        completed: Some(time + MILLISECOND),
        // Some broadcasts time out but still take effect.
        outcome: if timed_out {
            Outcome::Info
        } else {
            Outcome::Ok
        },
        output,
        cause: timed_out.then(|| {
            Box::new(Cause {
                kind: "timeout".into(),
                text: String::new(),
                affected: false,
            })
        }),
    }
}
