//! Time and memory needed to check a million broadcast operations.
//!
//!     cargo bench -p swelkie-checkers --bench broadcast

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
        let verdict = verdict.merge(availability::check(&history, None));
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

/// Builds a history in which values become visible on node k after k ms and reads take 1 ms.
fn history(shape: &Shape, count: usize) -> History {
    let record = |node| NodeRecord {
        name: format!("n{node}"),
        checked: true,
        last_served: u64::MAX,
    };
    let mut history = History {
        nodes: (0..NODES).map(record).collect(),
        ..History::default()
    };
    let mut values = ValueTable::default();
    // The size of each node's last read, its number of reads, and the send time of each value.
    let mut last_len = [0_usize; NODES];
    let mut read_counts = [0_usize; NODES];
    let mut sent: Vec<u64> = Vec::new();
    let read = |sent: &[u64],
                last_len: &mut [usize; NODES],
                read_counts: &mut [usize; NODES],
                node: usize,
                time: u64| {
        read_counts[node] += 1;
        let hidden = shape.empty_node == Some(node)
            || (shape.flapping && node == 1 && read_counts[node] % 2 == 1);
        let arrived = sent.partition_point(|&sent| sent + node as u64 * MILLISECOND <= time);
        let len = if hidden { 0 } else { arrived };
        let previous_len = std::mem::replace(&mut last_len[node], len);
        ReadDiff {
            len: len as u32,
            added: (previous_len as ValueId..len as ValueId).collect(),
            removed: (len as ValueId..previous_len as ValueId).collect(),
            repeated: Vec::new(),
        }
    };
    for index in 0..count {
        let time = index as u64 * OPERATION_INTERVAL;
        let node = index / 3 % NODES;
        let is_read = if shape.read_period == 0 {
            index % 100 != 0
        } else {
            index % shape.read_period == 0
        };
        let (f, input, output) = if is_read {
            let diff = read(&sent, &mut last_len, &mut read_counts, node, time);
            ("read", Value::Nothing, Value::ReadDiff(diff.into()))
        } else {
            sent.push(time);
            (
                "broadcast",
                Value::Interned(values.intern_int(sent.len() as u64 - 1)),
                Value::Nothing,
            )
        };
        history
            .operations
            .push(operation(index, node, Phase::Main, f, input, time, output));
    }
    let end = (count as u64 * OPERATION_INTERVAL) + 1_000 * MILLISECOND;
    for node in 0..NODES {
        read_counts[node] = 1;
        let diff = read(&sent, &mut last_len, &mut read_counts, node, end);
        let index = count + node;
        history.operations.push(operation(
            index,
            node,
            Phase::Final,
            "read",
            Value::Nothing,
            end,
            Value::ReadDiff(diff.into()),
        ));
    }
    history.completions = (0..history.operations.len()).collect();
    history.values = values;
    history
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
