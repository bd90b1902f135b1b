//! The event loop of the nodes with seeded bugs.
//!
//! Unlike a [`swelkie_nodes::Node`], these nodes manage their own files, because many of their bugs
//! are in how they do that.

#![expect(clippy::disallowed_methods, reason = "a real process reads the clock")]

use std::error::Error;
use std::io::{self, BufRead, BufReader, Write};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The accepted values of `TIMER_SCALE`.
const TIMER_SCALES: RangeInclusive<f64> = 0.01..=1000.0;
const INPUT_BUFFER_BYTES: usize = 1 << 16;

/// A node. The runtime repeats three steps: `flush`, `receive` for each available message, and
/// `tick`. An error ends the process.
pub(crate) trait Protocol: Sized {
    /// The choice of a bug, which is the first argument of the program.
    type Variant: DeserializeOwned;

    /// Returns the operator actions that `init_ok` lists.
    fn actions(_variant: &Self::Variant) -> &'static [&'static str] {
        &[]
    }

    /// Restores the node from its data directory.
    fn start(setup: Setup<Self::Variant>) -> Result<Self>;

    /// Makes the node's state durable, and sends its queued messages.
    fn flush(&mut self) -> Result<()>;

    /// Returns the time by which `tick` must be called, if any.
    fn deadline(&self) -> Option<Instant>;

    /// Handles a message from a peer, a client or a service.
    fn receive(&mut self, now: Instant, envelope: Envelope<Value>) -> Result<()>;

    /// Handles expired timers, and any work that a batch of messages shares.
    fn tick(&mut self, now: Instant) -> Result<()>;

    /// Reports any assertions about the final state, once the input has ended.
    fn finish(&self) {}
}

/// The inputs of a starting node.
pub(crate) struct Setup<V> {
    pub(crate) variant: V,
    /// The factor by which the node multiplies all its timers.
    pub(crate) timer_scale: f64,
    pub(crate) id: String,
    /// The IDs of all nodes, including this one.
    pub(crate) nodes: Vec<String>,
    /// The nodes that were members when the cluster first started.
    #[allow(dead_code, reason = "only some examples change their membership")]
    pub(crate) members: Vec<String>,
    /// The directory that survives restarts.
    pub(crate) directory: PathBuf,
    /// An outbox that already holds `init_ok`.
    pub(crate) outbox: Outbox,
    pub(crate) now: Instant,
}

/// A message with its sender and recipient.
#[derive(Serialize, Deserialize)]
pub(crate) struct Envelope<B> {
    pub(crate) src: String,
    pub(crate) dest: String,
    pub(crate) body: B,
}

/// The messages that a node has yet to send.
pub(crate) struct Outbox {
    id: String,
    lines: Vec<u8>,
}

impl Outbox {
    /// Queues a message.
    pub(crate) fn push(&mut self, dest: &str, body: impl Serialize) {
        let envelope = Envelope {
            src: self.id.clone(),
            dest: dest.to_owned(),
            body,
        };
        serde_json::to_writer(&mut self.lines, &envelope).expect("messages have only string keys");
        self.lines.push(b'\n');
    }

    /// Sends the queued messages.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        io::stdout().write_all(&std::mem::take(&mut self.lines))
    }
}

#[derive(Deserialize)]
struct Init {
    msg_id: u64,
    node_id: String,
    node_ids: Vec<String>,
    members: Option<Vec<String>>,
}

/// Runs a node until its input ends. The arguments of the program are `VARIANT [TIMER_SCALE]`.
pub(crate) fn run<P: Protocol>() -> Result<()> {
    let mut arguments = std::env::args().skip(1);
    let name = arguments
        .next()
        .ok_or("expected the arguments VARIANT [TIMER_SCALE]")?;
    let variant = serde_json::from_value(Value::String(name))?;
    let timer_scale = parse_timer_scale(arguments.next())?;

    let mut input = BufReader::with_capacity(INPUT_BUFFER_BYTES, io::stdin());
    let mut line = String::new();
    input.read_line(&mut line)?;
    let init = serde_json::from_str(&line)?;
    let mut node = P::start(setup::<P>(init, variant, timer_scale))?;

    loop {
        node.flush()?;

        // Handle all buffered lines together, so that they share one sync.
        let timeout = node
            .deadline()
            .map(|deadline| deadline.saturating_duration_since(Instant::now()));
        let mut has_input = !input.buffer().is_empty() || wait_for_input(timeout)?;
        while has_input {
            line.clear();
            if input.read_line(&mut line)? == 0 {
                node.finish();
                return Ok(());
            }
            node.receive(Instant::now(), serde_json::from_str(&line)?)?;
            has_input = !input.buffer().is_empty();
        }

        node.tick(Instant::now())?;
    }
}

fn parse_timer_scale(argument: Option<String>) -> Result<f64> {
    match argument.map(|text| text.parse()) {
        None => Ok(1.0),
        Some(Ok(scale)) if TIMER_SCALES.contains(&scale) => Ok(scale),
        Some(_) => Err("invalid TIMER_SCALE: expected a number from 0.01 to 1000".into()),
    }
}

fn setup<P: Protocol>(
    init: Envelope<Init>,
    variant: P::Variant,
    timer_scale: f64,
) -> Setup<P::Variant> {
    let mut outbox = Outbox {
        id: init.body.node_id.clone(),
        lines: Vec::new(),
    };
    let mut reply = json!({"type": "init_ok", "in_reply_to": init.body.msg_id});
    let actions = P::actions(&variant);
    if !actions.is_empty() {
        reply["actions"] = actions.into();
    }
    outbox.push(&init.src, reply);

    let directory = std::env::var_os("SWELKIE_DATA").unwrap_or_else(|| ".".into());
    Setup {
        variant,
        timer_scale,
        id: init.body.node_id,
        nodes: init.body.node_ids.clone(),
        members: init.body.members.unwrap_or(init.body.node_ids),
        directory: directory.into(),
        outbox,
        now: Instant::now(),
    }
}

/// Waits until stdin is readable. Returns `false` after `timeout` or a signal.
fn wait_for_input(timeout: Option<Duration>) -> Result<bool> {
    let stdin = io::stdin();
    let mut fds = [PollFd::new(&stdin, PollFlags::IN)];
    let timeout = timeout.map(Timespec::try_from).transpose()?;
    match poll(&mut fds, timeout.as_ref()) {
        Err(Errno::INTR) => Ok(false),
        ready => Ok(ready? > 0),
    }
}
