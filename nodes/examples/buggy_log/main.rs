//! A primary-backup log for the `kafka` workload with seeded bugs, for benchmarking `swelkie hunt`.
//!
//! ```text
//! cargo build --release --example buggy_log
//! swelkie hunt -w kafka --bin target/release/examples/buggy_log -- VARIANT [TIMER_SCALE]
//! ```
//!
//! The protocol follows Kafka's replication and PacificA (Lin et al., 2008). The `lin-kv` service
//! holds a [configuration](message::Config), which names the primary and the replicas that are in
//! sync. An entry is committed when all of those replicas have stored it, so any of them can take
//! over. Every node compacts its log into a snapshot after 16 committed entries.
//!
//! `VARIANT` is a [`Variant`](variant::Variant) in kebab case, such as `correct` or `early-shrink`.
//! `TIMER_SCALE` multiplies the heartbeat interval (100 ms) and the failure detector's timeout (1 s).
//!
//! The correct variant tolerates every process and clock fault, power failures, and every fault on
//! the links between nodes and to `lin-kv`. It is unavailable while all in-sync replicas are down.
//! The node has no assertions, so a bug shows only in the replies to clients.

mod coordinator;
mod message;
mod node;
mod primary;
#[path = "../common/record_file.rs"]
mod record_file;
#[path = "../common/runtime.rs"]
mod runtime;
mod state;
mod storage;
mod variant;

fn main() -> runtime::Result<()> {
    runtime::run::<node::Replica>()
}
