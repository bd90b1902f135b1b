//! Turns a [`Node`] into a process that speaks JSON lines on stdio.
//!
//! One thread, no wake-up without a reason: it sleeps until there is input or the
//! earliest timer is due.
//!
//! ```text
//!         ┌─► wait for input or the earliest timer
//!         │   read what there is (up to the buffer) ─► all whole lines to the node
//!         │   fire the timers that are due
//!         └── append what was stored, then write what was sent: whole lines
//! ```
//!
//! Contract: what a handler stored is in `$SWELKIE_DATA/<node id>/store.jsonl`
//! before anything it sent afterwards is written. "In" means handed to the kernel:
//! it survives a kill of the process, not a crash of the machine. The file is opened at
//! `init`, when the node learns its id. Without `SWELKIE_DATA` nothing is read or written:
//! other harnesses start every node, and every later run, in one and the same directory.
//!
//! Nothing sent is held back while the process waits. The end of stdin ends the process,
//! after what is queued was written.
//!
//! The clock starts with the process. The random stream comes from the environment
//! variable `SWELKIE_SEED` (a whole number; it must differ between incarnations),
//! else from the operating system.
#![expect(
    clippy::disallowed_methods,
    reason = "this is a driver: the process lives in real time"
)]

mod envelope;
mod lines;
mod store;
pub mod trace;

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::hash_map::RandomState;
use std::fs::File;
use std::hash::BuildHasher;
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use swelkie_protocol::{Message, Seed, Time};
use tracing::info_span;

use crate::host::{self, Host};
use crate::node::{Effect, Node, Timer};
use lines::Lines;
use store::NodeStore;
use trace::SpanRecorder;

/// The store, in a directory named after the node.
const STORE: &str = "store.jsonl";
/// The variable that names the directory of these directories.
const DATA: &str = "SWELKIE_DATA";
/// Output is written at the latest when there is more of it than this.
const MUCH: usize = 1 << 20;

/// Runs a node on stdin and stdout until stdin ends.
///
/// # Errors
/// If `SWELKIE_SEED` is no number, or stdin, stdout or the store cannot be read or
/// written. A reader that has gone away (a broken pipe) is the end, not an error.
pub fn run(node: Box<dyn Node>) -> io::Result<()> {
    let seed = seed()?;
    let input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let tracer = SpanRecorder::from_environment()?;
    let data = std::env::var_os(DATA).filter(|name| !name.is_empty());
    let host = Host::new(node, seed, Vec::new());
    let process = StdioNode::new(host, data.map(PathBuf::from));
    match serve(process, tracer, input, output) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

fn seed() -> io::Result<Seed> {
    let Some(text) = std::env::var_os("SWELKIE_SEED") else {
        // The hasher's keys are the operating system's randomness, without a crate.
        return Ok(Seed(RandomState::new().hash_one(std::process::id())));
    };
    let number = text.to_str().and_then(|text| text.parse().ok());
    number.map(Seed).ok_or_else(|| {
        let text = format!("SWELKIE_SEED is {text:?}; expected a whole number from 0 to 2^64-1");
        io::Error::new(ErrorKind::InvalidInput, text)
    })
}

/// Runs a node on any input that can be waited for and any output.
fn serve(
    mut process: StdioNode,
    tracer: Option<SpanRecorder>,
    mut input: impl Read + AsFd,
    mut output: impl Write,
) -> io::Result<()> {
    let start = Instant::now();
    let clock = || Time::ZERO + start.elapsed();
    let mut lines = Lines::new();
    loop {
        let due = process.next_timer().map(|at| at.since(clock()));
        if wait(input.as_fd(), due, tracer.as_ref())? {
            let span = info_span!("read").entered();
            let more = lines.fill(&mut input)?;
            drop(span);
            let now = clock();
            while let Some(line) = lines.next() {
                process.line(now, line)?;
                if process.output.len() > MUCH {
                    process.flush(&mut output)?;
                }
            }
            if !more {
                if let Some(rest) = lines.rest() {
                    process.line(now, rest)?;
                }
                return process.flush(&mut output);
            }
        }
        if process.next_timer().is_some() {
            process.fire(clock());
        }
        process.flush(&mut output)?;
    }
}

/// Waits for input like [`readable`]. A traced node flushes its trace first, and records the wait
/// as idle time.
fn wait(
    input: BorrowedFd,
    timeout: Option<Duration>,
    tracer: Option<&SpanRecorder>,
) -> io::Result<bool> {
    let Some(tracer) = tracer else {
        return readable(input, timeout);
    };
    let _span = info_span!(trace::IDLE).entered();
    tracer.flush()?;
    // Block here even without a timer, so that the wait does not count as reading.
    readable(input, Some(timeout.unwrap_or(Duration::MAX)))
}

/// Waits for input, for so long at most; whether there is some (or its end).
fn readable(input: BorrowedFd, patience: Option<Duration>) -> io::Result<bool> {
    let Some(patience) = patience else {
        return Ok(true); // reading waits as well
    };
    let timeout = Timespec::try_from(patience).unwrap_or(Timespec {
        tv_sec: i64::MAX,
        tv_nsec: 0,
    });
    let mut input = [PollFd::new(&input, PollFlags::IN)];
    match poll(&mut input, Some(&timeout)) {
        Ok(ready) => Ok(ready > 0),
        Err(rustix::io::Errno::INTR) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// The node with its timers and what it queued.
struct StdioNode {
    host: Host,
    timers: BinaryHeap<Reverse<(Time, Timer)>>,
    /// Where the store will be opened.
    data: Option<PathBuf>,
    store: Option<NodeStore>,
    output: Vec<u8>,
    lines: u64,
}

impl StdioNode {
    /// A node that keeps what it stores in a directory of its own in `data`, or nowhere.
    fn new(host: Host, data: Option<PathBuf>) -> StdioNode {
        StdioNode {
            host,
            timers: BinaryHeap::new(),
            data,
            store: None,
            output: Vec::new(),
            lines: 0,
        }
    }

    fn next_timer(&self) -> Option<Time> {
        self.timers.peek().map(|Reverse((at, _))| *at)
    }

    /// Hands one line of input to the node.
    fn line(&mut self, now: Time, line: &[u8]) -> io::Result<()> {
        self.lines += 1;
        let span = info_span!("parse").entered();
        let message = envelope::read(line);
        drop(span);
        match message {
            Ok(message) => {
                let _span = info_span!("handle").entered();
                self.restore(&message)?;
                self.host.deliver(now, &message);
                self.carry_out();
            }
            Err(_) if line.trim_ascii().is_empty() => {}
            Err(what) => complain(self.lines, line, &what),
        }
        Ok(())
    }

    /// Opens the store when the message says what the node is called.
    fn restore(&mut self, message: &Message) -> io::Result<()> {
        let Some(data) = &self.data else {
            return Ok(());
        };
        if let Some(id) = host::named(message) {
            let (store, stored) = NodeStore::open(&data.join(id.file_name()).join(STORE))?;
            self.host.restore(stored);
            self.store = Some(store);
            self.data = None;
        }
        Ok(())
    }

    /// Fires the timers that are due.
    fn fire(&mut self, now: Time) {
        while self.next_timer().is_some_and(|at| at <= now) {
            let _span = info_span!("timer").entered();
            let Reverse((_, timer)) = self.timers.pop().expect("there is one");
            self.host.fire(now, timer);
            self.carry_out();
        }
    }

    fn carry_out(&mut self) {
        let id = self.host.id().clone();
        for effect in self.host.drain() {
            match effect {
                Effect::Send { dest, body } => {
                    envelope::write(id.clone(), dest, &body, &mut self.output);
                }
                Effect::SetTimer { timer, at } => self.timers.push(Reverse((at, timer))),
                Effect::Store(line) => {
                    if let Some(store) = &mut self.store {
                        store.pending.extend_from_slice(&line);
                    }
                }
                Effect::Sync => {
                    if let Some(store) = &mut self.store {
                        store.sync = true;
                    }
                }
            }
        }
    }

    /// Appends to the store, then writes to stdout. In this order.
    fn flush(&mut self, output: &mut impl Write) -> io::Result<()> {
        if let Some(store) = self
            .store
            .as_mut()
            .filter(|store| !store.pending.is_empty())
        {
            let _span = info_span!("store").entered();
            store.write()?;
        }
        if self.output.is_empty() {
            return Ok(());
        }
        let _span = info_span!("write").entered();
        let written = output.write_all(&self.output);
        self.output.clear();
        written
    }
}

/// Says on stderr what is wrong with a line of input.
fn complain(number: u64, line: &[u8], what: &serde_json::Error) {
    let shown = String::from_utf8_lossy(&line[..line.len().min(200)]);
    let cut = if line.len() > 200 { "…" } else { "" };
    // Nobody may be listening; then there is nobody to tell that either.
    let _ = writeln!(
        io::stderr(),
        "line {number} of stdin is not a message and is ignored: {what}; expected \
         {{\"src\": string, \"dest\": string, \"body\": object}}, got {} bytes: {}{cut}",
        line.len(),
        shown.escape_debug()
    );
}
