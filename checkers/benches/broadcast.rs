//! Time and memory needed to check a million broadcast operations.
//!
//!     cargo bench -p swelkie-checkers --bench broadcast

use std::fmt;

use divan::{AllocProfiler, Bencher};
use swelkie_checkers::set::{self, Rules};
use swelkie_checkers::{
    Cause, Element, Elements, History, NodeRecord, Operation, Outcome, Phase, Validity, Value,
    View, availability, stats,
};

#[global_allocator]
static ALLOCATOR: AllocProfiler = AllocProfiler::system();

const OPERATIONS: usize = 1_000_000;
const NODES: usize = 5;
const MILLISECOND: u64 = 1_000_000;
/// One operation every 10 µs.
const PACE: u64 = 10_000;

/// What a history is made of.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    /// One operation in this many is a read.
    reads: usize,
    /// A node that never shows anything.
    deaf: Option<usize>,
    /// Every read of node 1 shows nothing but every second one, and then everything.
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
        reads: 100,
        deaf: None,
        flapping: false,
    },
    Shape {
        name: "half reads",
        reads: 2,
        deaf: None,
        flapping: false,
    },
    Shape {
        name: "half reads, n0 never shows anything",
        reads: 2,
        deaf: Some(0),
        flapping: false,
    },
    Shape {
        name: "99 % reads",
        reads: 0,
        deaf: None,
        flapping: false,
    },
    Shape {
        name: "0.01 % reads, n1 shows all or nothing in turn",
        reads: 10_000,
        deaf: None,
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
    let is_broken = shape.deaf.is_some() || shape.flapping;
    bencher.bench_local(|| {
        let verdict = set::check(&history, &Rules::BROADCAST);
        let verdict = verdict.merge(availability::check(&history, None));
        assert_eq!(verdict.validity == Validity::Invalid, is_broken);
        stats::figures(&history)
    });
}

/// Decides whether the final reads agree.
#[divan::bench(args = SHAPES, sample_count = 3, sample_size = 1)]
fn settled(bencher: Bencher, shape: Shape) {
    let history = history(&shape, OPERATIONS);
    bencher.bench_local(|| {
        assert_eq!(
            set::settled(&history, &Rules::BROADCAST),
            shape.deaf.is_none()
        );
    });
}

/// Elements show on node k after k ms; reads take 1 ms.
fn history(shape: &Shape, count: usize) -> History {
    let record = |node| NodeRecord {
        name: format!("n{node}"),
        judged: true,
        served: u64::MAX,
    };
    let mut history = History {
        nodes: (0..NODES).map(record).collect(),
        ..History::default()
    };
    let mut elements = Elements::default();
    // Per node: how many elements its last read listed; and when each was sent.
    let mut listed = [0_usize; NODES];
    let mut turns = [0_usize; NODES];
    let mut sent: Vec<u64> = Vec::new();
    let read = |sent: &[u64],
                listed: &mut [usize; NODES],
                turns: &mut [usize; NODES],
                node: usize,
                at: u64| {
        turns[node] += 1;
        let hidden =
            shape.deaf == Some(node) || (shape.flapping && node == 1 && turns[node] % 2 == 1);
        let arrived = sent.partition_point(|&sent| sent + node as u64 * MILLISECOND <= at);
        let now = if hidden { 0 } else { arrived };
        let before = std::mem::replace(&mut listed[node], now);
        View {
            len: now as u32,
            added: (before as Element..now as Element).collect(),
            removed: (now as Element..before as Element).collect(),
            repeated: Vec::new(),
        }
    };
    for index in 0..count {
        let at = index as u64 * PACE;
        let node = index / 3 % NODES;
        let reads = if shape.reads == 0 {
            index % 100 != 0
        } else {
            index % shape.reads == 0
        };
        let (f, input, output) = if reads {
            let view = read(&sent, &mut listed, &mut turns, node, at);
            ("read", Value::Nothing, Value::View(view.into()))
        } else {
            sent.push(at);
            (
                "broadcast",
                Value::Element(elements.intern_int(sent.len() as u64 - 1)),
                Value::Nothing,
            )
        };
        history
            .operations
            .push(operation(index, node, Phase::Main, f, input, at, output));
    }
    let end = (count as u64 * PACE) + 1_000 * MILLISECOND;
    for node in 0..NODES {
        turns[node] = 1;
        let view = read(&sent, &mut listed, &mut turns, node, end);
        let index = count + node;
        history.operations.push(operation(
            index,
            node,
            Phase::Final,
            "read",
            Value::Nothing,
            end,
            Value::View(view.into()),
        ));
    }
    history.completions = (0..history.operations.len()).collect();
    history.elements = elements;
    history
}

fn operation(
    index: usize,
    node: usize,
    phase: Phase,
    f: &'static str,
    input: Value,
    at: u64,
    output: Value,
) -> Operation {
    let refused = f == "broadcast" && index % 1_000 == 999;
    Operation {
        process: (index % 100) as u64,
        client: (index % 100) as u32,
        node,
        incarnation: 0,
        phase,
        f,
        input,
        invoked: at,
        after: index,
        completed: Some(at + MILLISECOND),
        // Some are not answered; they arrive all the same.
        outcome: if refused { Outcome::Info } else { Outcome::Ok },
        output,
        cause: refused.then(|| {
            Box::new(Cause {
                kind: "timeout".into(),
                text: String::new(),
                touched: false,
            })
        }),
    }
}
