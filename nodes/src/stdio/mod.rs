//! Runs a [`Node`] as a process that speaks JSON lines on stdio.
//!
//! The runtime is single-threaded, and sleeps until input arrives or the earliest timer expires.
//!
//! ```text
//!         ┌─► wait for input or the earliest timer
//!         │   read the available input ─► deliver each complete line to the node
//!         │   fire the expired timers
//!         └── append the stored records, then write the sent messages
//! ```
//!
//! Output is always flushed before the process waits. At the end of stdin, the process flushes
//! and exits. The node's clock starts with the process.
//!
//! # Environment
//!
//! - `SWELKIE_DATA`: the data directory. Records are appended to `<node id>/store.jsonl` in it
//!   before any later message is written. They survive a kill of the process. To make them survive
//!   a crash of the machine too, call [`Context::sync`](crate::Context::sync). The store is opened
//!   at `init`, when the node learns its id. If the variable is unset, nothing is persisted. Other
//!   harnesses start every run in the same directory, so a default location would give a node the
//!   records of earlier runs.
//! - `SWELKIE_SEED`: an unsigned integer that seeds the node's random number generator. It must
//!   differ between incarnations. By default, the seed comes from the operating system.
//! - `SWELKIE_TRACE`: set by `swelkie test --trace flame`, to record the `tracing` spans of the node.
#![expect(clippy::disallowed_methods, reason = "this driver runs in real time")]

mod envelope;
mod lines;
mod store;
#[doc(hidden)]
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

/// The name of the store file, in a directory named after the node.
const STORE_FILE: &str = "store.jsonl";
/// The environment variable that names the data directory.
const DATA_VARIABLE: &str = "SWELKIE_DATA";
/// The number of buffered output bytes above which output is flushed early.
const FLUSH_THRESHOLD: usize = 1 << 20;
/// The longest single wait for input. macOS rejects a timeout above 2^31 ms.
const MAX_POLL_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);
/// The number of bytes of an invalid line that are quoted on stderr.
const MAX_EXCERPT_BYTES: usize = 200;

/// Runs a node on stdin and stdout until stdin ends or stdout is closed.
///
/// # Errors
/// Returns an error if an environment variable is invalid, or if I/O on stdin, stdout or the store
/// fails. A broken pipe is a normal exit and not an error.
pub fn run(node: Box<dyn Node>) -> io::Result<()> {
    let seed = seed()?;

    // Bypass the buffers of `Stdin` and `Stdout`. `poll` cannot see input that is already buffered.
    let input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);

    let recorder = SpanRecorder::from_environment()?;
    let data_directory = std::env::var_os(DATA_VARIABLE)
        .filter(|path| !path.is_empty())
        .map(PathBuf::from);
    let process = StdioNode::new(Host::new(node, seed, Vec::new()), data_directory);

    match serve(process, recorder, input, output) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Returns the seed in `SWELKIE_SEED`, or a random seed if the variable is unset.
fn seed() -> io::Result<Seed> {
    let Some(value) = std::env::var_os("SWELKIE_SEED") else {
        // `RandomState` is seeded by the operating system, which avoids a dependency.
        return Ok(Seed(RandomState::new().hash_one(std::process::id())));
    };

    match value.to_str().map(str::parse) {
        Some(Ok(number)) => Ok(Seed(number)),
        _ => Err(io::Error::new(
            ErrorKind::InvalidInput,
            format!("invalid SWELKIE_SEED {value:?}: expected an integer from 0 to 2^64-1"),
        )),
    }
}

/// Runs a node's event loop on any pollable input and any output.
fn serve(
    mut process: StdioNode,
    recorder: Option<SpanRecorder>,
    mut input: impl Read + AsFd,
    mut output: impl Write,
) -> io::Result<()> {
    let clock = Clock(Instant::now());
    let mut lines = Lines::new();

    loop {
        // Without a pending timer there is no timeout, and the node waits only for input.
        let timeout = process.next_timer().map(|due| due.since(clock.now()));
        if wait(input.as_fd(), timeout, recorder.as_ref())? {
            let is_open = info_span!("read").in_scope(|| lines.fill(&mut input))?;

            let now = clock.now();
            while let Some(line) = lines.next() {
                process.handle_line(now, line)?;
                if process.output.len() > FLUSH_THRESHOLD {
                    process.flush(&mut output)?;
                }
            }

            // At the end of the input, handle a last line without a newline, and exit even if
            // timers are pending.
            if !is_open {
                if let Some(unterminated) = lines.rest() {
                    process.handle_line(now, unterminated)?;
                }
                return process.flush(&mut output);
            }
        }

        // A node without timers does not need to read the clock again.
        if process.next_timer().is_some() {
            process.fire(clock.now());
        }
        process.flush(&mut output)?;
    }
}

/// The node's clock, which reads zero at the given instant.
struct Clock(Instant);

impl Clock {
    fn now(&self) -> Time {
        Time::ZERO + self.0.elapsed()
    }
}

/// Waits for input like [`readable`]. If the node records spans, this flushes them first, and
/// records the wait as idle time.
fn wait(
    input: BorrowedFd,
    timeout: Option<Duration>,
    recorder: Option<&SpanRecorder>,
) -> io::Result<bool> {
    let Some(recorder) = recorder else {
        return readable(input, timeout);
    };

    let _span = info_span!(trace::IDLE).entered();
    recorder.flush()?;
    // Block here even without a timer. Otherwise the node would block in the following read, and
    // the profile would count the wait as reading.
    readable(input, Some(timeout.unwrap_or(Duration::MAX)))
}

/// Waits up to `timeout`, and returns `true` if input or the end of input is available. Without a
/// `timeout`, returns `true` at once.
fn readable(input: BorrowedFd, timeout: Option<Duration>) -> io::Result<bool> {
    let Some(timeout) = timeout else {
        return Ok(true); // the read itself will block
    };

    // If the wait ends early, the caller finds that nothing is due and waits again.
    let timespec =
        Timespec::try_from(timeout.min(MAX_POLL_TIMEOUT)).expect("a day fits in a timespec");
    let mut fds = [PollFd::new(&input, PollFlags::IN)];
    match poll(&mut fds, Some(&timespec)) {
        Ok(ready) => Ok(ready > 0),
        Err(rustix::io::Errno::INTR) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// A node with its timers and its buffered output.
struct StdioNode {
    host: Host,
    timers: BinaryHeap<Reverse<(Time, Timer)>>,
    /// The data directory, until the store has been opened.
    data: Option<PathBuf>,
    store: Option<NodeStore>,
    output: Vec<u8>,
    line_number: u64,
}

impl StdioNode {
    /// Creates a node that persists its records under `data`, or discards them if that is `None`.
    fn new(host: Host, data: Option<PathBuf>) -> StdioNode {
        StdioNode {
            host,
            timers: BinaryHeap::new(),
            data,
            store: None,
            output: Vec::new(),
            line_number: 0,
        }
    }

    fn next_timer(&self) -> Option<Time> {
        self.timers.peek().map(|Reverse((time, _))| *time)
    }

    /// Parses one line of input and delivers it to the node.
    fn handle_line(&mut self, now: Time, line: &[u8]) -> io::Result<()> {
        self.line_number += 1;

        let parsed = info_span!("parse").in_scope(|| envelope::read(line));
        match parsed {
            Ok(message) => {
                let _span = info_span!("handle").entered();
                self.restore(&message)?;
                self.host.deliver(now, &message);
                self.apply_effects();
            }
            Err(_) if line.trim_ascii().is_empty() => {}
            Err(error) => report_invalid_line(self.line_number, line, &error),
        }
        Ok(())
    }

    /// Opens and restores the store if `message` is the first valid `init`.
    fn restore(&mut self, message: &Message) -> io::Result<()> {
        let Some(data) = &self.data else {
            return Ok(());
        };
        let Some(id) = host::assigned_id(message) else {
            return Ok(());
        };

        let path = data.join(id.file_name()).join(STORE_FILE);
        let (store, records) = NodeStore::open(&path)?;
        self.host.restore(records);
        self.store = Some(store);
        self.data = None;
        Ok(())
    }

    /// Fires the expired timers.
    fn fire(&mut self, now: Time) {
        while self.next_timer().is_some_and(|time| time <= now) {
            let _span = info_span!("timer").entered();
            let Reverse((_, timer)) = self.timers.pop().expect("a timer has expired");
            self.host.fire(now, timer);
            self.apply_effects();
        }
    }

    fn apply_effects(&mut self) {
        let id = self.host.id().clone();
        for effect in self.host.drain() {
            match effect {
                Effect::Send { dest, body } => {
                    envelope::write(id.clone(), dest, &body, &mut self.output);
                }
                Effect::SetTimer { timer, at } => self.timers.push(Reverse((at, timer))),
                Effect::Store(line) => {
                    if let Some(store) = &mut self.store {
                        store.append(&line);
                    }
                }
                Effect::Sync => {
                    if let Some(store) = &mut self.store {
                        store.request_sync();
                    }
                }
            }
        }
    }

    /// Writes the pending records and then the output, so that no reply precedes its record.
    fn flush(&mut self, output: &mut impl Write) -> io::Result<()> {
        if let Some(store) = &mut self.store
            && store.has_pending()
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

/// Reports an invalid line of input on stderr.
fn report_invalid_line(number: u64, line: &[u8], error: &serde_json::Error) {
    let excerpt = String::from_utf8_lossy(&line[..line.len().min(MAX_EXCERPT_BYTES)]);
    let ellipsis = if line.len() > MAX_EXCERPT_BYTES {
        "…"
    } else {
        ""
    };

    // Ignore errors. If stderr is closed, there is nowhere to report them.
    let _ = writeln!(
        io::stderr(),
        "ignoring invalid message on line {number} of stdin: {error}; expected \
         {{\"src\": string, \"dest\": string, \"body\": object}}, got {} bytes: {}{ellipsis}",
        line.len(),
        excerpt.escape_debug()
    );
}
