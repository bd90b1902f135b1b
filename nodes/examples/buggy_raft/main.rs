//! A durable Raft for the `lin-kv` workload with seeded bugs, for benchmarking `swelkie hunt`.
//!
//! ```text
//! cargo build --release --example buggy_raft
//! swelkie hunt -w lin-kv --bin target/release/examples/buggy_raft -- VARIANT [TIMER_SCALE]
//! ```
//!
//! `VARIANT` is a [`Variant`] in kebab case, such as `log-reads` or `figure-8`. `TIMER_SCALE`
//! multiplies the heartbeat interval (50 ms) and the election timeout (150 to 300 ms).
//!
//! The correct variants tolerate every process and clock fault, power failures, and every fault on
//! the links between nodes. They exit if their file is damaged. They assume that the requests of clients are not duplicated.
//!
//! The node tolerates the states that its bugs cause, so a bug shows only in the replies to clients.
//! The exception is `stale-count`, which has an assertion.
//!
//! To learn Raft, read the built-in `raft` node instead.

mod message;
mod raft;
#[path = "../common/runtime.rs"]
mod runtime;
mod storage;
mod variant;

use std::time::Instant;

use serde_json::{Value, json};

use crate::raft::Raft;
use crate::runtime::{Envelope, Protocol, Result, Setup};
use crate::storage::Storage;
use crate::variant::Variant;

fn main() -> Result<()> {
    runtime::run::<Raft>()
}

impl Protocol for Raft {
    type Variant = Variant;

    fn actions(variant: &Variant) -> &'static [&'static str] {
        if variant.has_operator() {
            &["add-node", "remove-node", "compact"]
        } else {
            &[]
        }
    }

    fn start(setup: Setup<Variant>) -> Result<Raft> {
        let storage = Storage::open(
            setup.directory.clone(),
            setup.variant,
            setup.members.clone(),
        )?;
        Ok(Raft::new(setup, storage))
    }

    fn flush(&mut self) -> Result<()> {
        if self.variant == Variant::AckBeforeStore {
            self.outbox.flush()?;
            self.storage.sync()?;
        } else {
            // Every message may depend on the state, so the state must be durable first.
            self.storage.sync()?;
            self.outbox.flush()?;
        }
        Ok(())
    }

    fn deadline(&self) -> Option<Instant> {
        Some(self.next_timeout())
    }

    fn receive(&mut self, now: Instant, envelope: Envelope<Value>) -> Result<()> {
        Ok(self.on_input(now, envelope)?)
    }

    fn tick(&mut self, now: Instant) -> Result<()> {
        self.on_tick(now);
        Ok(())
    }

    fn finish(&self) {
        if self.variant == Variant::StaleCount {
            let end = self.storage.log_end();
            let assertion = json!({
                "assert": "agree",
                "name": "same log, same count",
                "key": [end.term, end.index],
                "value": end.index + self.miscounted,
            });
            eprintln!("{assertion}");
        }
    }
}
