//! A trial takes the memory that trials before it left, and no other.
#![allow(missing_docs)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::time::Duration;

use swelkie_lab::{Cluster, Conditions};
use swelkie_network::Latency;
use swelkie_protocol::Seed;

/// Counts how often memory is asked for.
struct Counting;

thread_local! {
    // What other threads ask for, those of the test runner, is not the cluster's.
    static ASKED: Cell<u64> = const { Cell::new(0) };
}

// SAFETY: all is left to the system's allocator.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ASKED.set(ASKED.get() + 1);
        // SAFETY: as the caller promises.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: as the caller promises.
        unsafe { System.dealloc(memory, layout) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;

#[test]
fn trials_allocate_nothing_once_the_cluster_has_its_memory() {
    let mean = Duration::from_millis(100);
    for latency in [Latency::constant(mean), Latency::exponential(mean)] {
        let mut conditions = Conditions::new(25, latency);
        for loss in [0.0, 0.1] {
            conditions.loss = loss;
            let cluster = Cluster::new("sample:fanout=7", &conditions);
            let mut cluster = cluster.expect("there is such a strategy");
            let mut play = || {
                let reached = |seed| cluster.run(Seed(seed)).rumors[0].reached;
                assert!((0..100).map(reached).sum::<u32>() > 2000);
            };
            play();
            let before = ASKED.get();
            play();
            let asked = ASKED.get() - before;
            assert_eq!(asked, 0, "{latency}, loss {loss}");
        }
    }
}
