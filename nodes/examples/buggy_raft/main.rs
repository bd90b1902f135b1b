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
//! the links between nodes. They assume that the requests of clients are not duplicated.
//!
//! The node has no assertions and tolerates the states that its bugs cause, so a bug shows only in
//! the replies to clients. To learn Raft, read the built-in `raft` node instead.

#![expect(clippy::disallowed_methods, reason = "a real process reads the clock")]

mod message;
mod raft;
mod storage;
mod variant;

use std::error::Error;
use std::io::{self, BufRead, BufReader, Write};
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::message::Envelope;
use crate::raft::Raft;
use crate::storage::Storage;
use crate::variant::Variant;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[derive(Deserialize)]
struct Init {
    msg_id: u64,
    node_id: String,
    node_ids: Vec<String>,
}

fn main() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let name = arguments
        .next()
        .ok_or("usage: buggy_raft VARIANT [TIMER_SCALE]")?;
    let variant: Variant = serde_json::from_value(Value::String(name))?;
    let scale = arguments
        .next()
        .map_or(Ok(1.0), |scale| scale.parse::<f64>());
    let scale = scale.ok().filter(|scale| (0.01..=1000.0).contains(scale));
    let scale = scale.ok_or("invalid TIMER_SCALE: expected a number from 0.01 to 1000")?;
    let directory = std::env::var_os("SWELKIE_DATA").unwrap_or_else(|| ".".into());

    let mut input = BufReader::with_capacity(1 << 16, io::stdin());
    let mut line = String::new();
    input.read_line(&mut line)?;
    let Envelope::<Init> {
        src, body: init, ..
    } = serde_json::from_str(&line)?;
    let storage = Storage::open(directory.into(), variant)?;
    let mut raft = Raft::new(
        init.node_id,
        init.node_ids,
        variant,
        scale,
        storage,
        Instant::now(),
    );
    raft.output(&src, json!({"type": "init_ok", "in_reply_to": init.msg_id}));

    loop {
        // Every message may depend on the state, so the state must be durable first.
        if variant != Variant::AckBeforeStore {
            raft.storage.sync()?;
        }
        io::stdout().write_all(&std::mem::take(&mut raft.outbox))?;
        if variant == Variant::AckBeforeStore {
            raft.storage.sync()?;
        }

        let timeout = raft.deadline().saturating_duration_since(Instant::now());
        let mut has_input = !input.buffer().is_empty() || wait_for_input(timeout)?;
        while has_input {
            line.clear();
            if input.read_line(&mut line)? == 0 {
                return Ok(());
            }
            raft.receive(Instant::now(), serde_json::from_str(&line)?)?;
            has_input = !input.buffer().is_empty();
        }
        raft.tick(Instant::now());
    }
}

/// Waits until stdin is readable. Returns `false` after `timeout` or a signal.
fn wait_for_input(timeout: Duration) -> Result<bool> {
    let stdin = io::stdin();
    let mut fds = [PollFd::new(&stdin, PollFlags::IN)];
    match poll(&mut fds, Some(&Timespec::try_from(timeout)?)) {
        Err(Errno::INTR) => Ok(false),
        ready => Ok(ready? > 0),
    }
}
