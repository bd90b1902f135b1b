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
use std::ops::RangeInclusive;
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

/// The accepted values of `TIMER_SCALE`.
const TIMER_SCALES: RangeInclusive<f64> = 0.01..=1000.0;
const INPUT_BUFFER_BYTES: usize = 1 << 16;

/// The command-line arguments.
struct Arguments {
    variant: Variant,
    timer_scale: f64,
}

impl Arguments {
    fn parse() -> Result<Arguments> {
        let mut arguments = std::env::args().skip(1);

        let name = arguments
            .next()
            .ok_or("usage: buggy_raft VARIANT [TIMER_SCALE]")?;
        let variant = serde_json::from_value(Value::String(name))?;

        let timer_scale = match arguments.next().map(|text| text.parse()) {
            None => 1.0,
            Some(Ok(scale)) if TIMER_SCALES.contains(&scale) => scale,
            Some(_) => {
                return Err("invalid TIMER_SCALE: expected a number from 0.01 to 1000".into());
            }
        };
        Ok(Arguments {
            variant,
            timer_scale,
        })
    }
}

#[derive(Deserialize)]
struct Init {
    msg_id: u64,
    node_id: String,
    node_ids: Vec<String>,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse()?;
    let mut input = BufReader::with_capacity(INPUT_BUFFER_BYTES, io::stdin());
    let mut line = String::new();

    input.read_line(&mut line)?;
    let mut raft = start(serde_json::from_str(&line)?, &arguments)?;

    loop {
        flush(&mut raft, arguments.variant)?;

        // Handle all buffered lines together, so that they share one sync.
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

/// Restores the node that `init` names, and queues its `init_ok`.
fn start(init: Envelope<Init>, arguments: &Arguments) -> Result<Raft> {
    let directory = std::env::var_os("SWELKIE_DATA").unwrap_or_else(|| ".".into());
    let storage = Storage::open(directory.into(), arguments.variant)?;

    let mut raft = Raft::new(
        init.body.node_id,
        init.body.node_ids,
        arguments.variant,
        arguments.timer_scale,
        storage,
        Instant::now(),
    );
    let reply = json!({"type": "init_ok", "in_reply_to": init.body.msg_id});
    raft.output(&init.src, reply);
    Ok(raft)
}

/// Makes the node's state durable, and sends its queued messages.
fn flush(raft: &mut Raft, variant: Variant) -> io::Result<()> {
    let messages = std::mem::take(&mut raft.outbox);
    if variant == Variant::AckBeforeStore {
        io::stdout().write_all(&messages)?;
        raft.storage.sync()
    } else {
        // Every message may depend on the state, so the state must be durable first.
        raft.storage.sync()?;
        io::stdout().write_all(&messages)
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
