//! A leaderless Paxos for the `lin-kv` workload with seeded bugs, for benchmarking `swelkie hunt`.
//!
//! ```text
//! cargo build --release --example buggy_paxos
//! swelkie hunt -w lin-kv --bin target/release/examples/buggy_paxos -- VARIANT [TIMER_SCALE]
//! ```
//!
//! Each key is a register of CASPaxos (Rystsov, 2018). The node that receives a request reads the
//! register from a majority of acceptors, applies the request, and writes the result to a majority.
//! An idle node sends nothing.
//!
//! `VARIANT` is a [`Variant`](variant::Variant) in kebab case, such as `correct` or `blind-retry`.
//! `TIMER_SCALE` multiplies the resend interval (100 ms) and the backoff (20 ms to 2 s).
//!
//! The correct variant tolerates every process and clock fault, power failures, and every fault on
//! the links between nodes. It assumes that the requests of clients are not duplicated. The node has
//! no assertions, so a bug shows only in the replies to clients.

mod acceptor;
mod message;
mod node;
mod proposal;
#[path = "../common/record_file.rs"]
mod record_file;
#[path = "../common/runtime.rs"]
mod runtime;
mod variant;

fn main() -> runtime::Result<()> {
    runtime::run::<node::Paxos>()
}
