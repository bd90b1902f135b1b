//! The tasks that read the nodes' pipes and watch the supervisor's socket.
//!
//! Each task yields after each event, so a node that floods a pipe cannot starve the others.

use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use swelkie_engine::{IncarnationId, Input};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::net::unix::pipe::Receiver;
use tokio::sync::{mpsc, watch};
use tokio::task::yield_now;
use tokio::time::{sleep, timeout};

use crate::platform;

/// The time to wait in three situations: for a process to exit after it has closed a pipe, for its
/// descendants to close a pipe after it has exited, and for the rest of an incomplete line.
pub(super) const GRACE_PERIOD: Duration = Duration::from_millis(100);
/// The interval at which throttled nodes are read and the set of throttled nodes is updated.
pub(super) const THROTTLE_INTERVAL: Duration = Duration::from_millis(10);
/// The maximum size of a chunk in bytes, which is the default capacity of a pipe.
const READ_SIZE: usize = 64 * 1024;

/// A notification for the main loop.
pub(super) enum Event {
    /// Bytes were read from a pipe.
    Chunk(IncarnationId, Stream, Vec<u8>),
    /// Stdout has been empty for [`GRACE_PERIOD`] in the middle of a line.
    Idle(IncarnationId),
    /// A pipe has reached EOF, or was still open [`GRACE_PERIOD`] after the process exited.
    End(IncarnationId, Stream),
    /// Stdin or stdout was closed [`GRACE_PERIOD`] ago. The input is passed to the engine only if
    /// the process is still alive.
    Closed(IncarnationId, Input),
    /// The spawn request could not be sent to the supervisor.
    SpawnFailed(IncarnationId, String),
    /// The supervisor's socket has become readable or writable.
    Supervisor,
    /// A deadline of the engine is imminent.
    Alarm,
}

/// An output pipe of a process.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

/// The state of a process, as far as it affects reading.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flow {
    Normal,
    /// Stdout is read only once per [`THROTTLE_INTERVAL`], to slow down a node that sends too much.
    Throttled,
    Exited,
}

/// Spawns a task that sends [`Event::Supervisor`] until the supervisor closes `socket`.
pub(super) fn watch_supervisor(socket: BorrowedFd, events: mpsc::Sender<Event>) -> io::Result<()> {
    let socket = socket.try_clone_to_owned()?;
    // SAFETY: an `OwnedFd` keeps its file descriptor open until it is dropped.
    let socket = unsafe { AsyncFd::register(socket) }?;
    tokio::spawn(async move {
        while let Ok(mut guard) = socket.ready(Interest::READABLE | Interest::WRITABLE).await {
            let is_closed = guard.ready().is_read_closed();
            guard.clear_ready();
            if events.send(Event::Supervisor).await.is_err() || is_closed {
                return;
            }
            yield_now().await;
        }
    });
    Ok(())
}

/// Spawns a task that sends the chunks of a pipe, and finally [`Event::End`].
pub(super) fn read(
    pipe: Receiver,
    id: IncarnationId,
    stream: Stream,
    flow: &watch::Sender<Flow>,
    events: mpsc::Sender<Event>,
) {
    let reader = PipeReader {
        pipe,
        id,
        stream,
        flow: flow.subscribe(),
        events,
    };

    let flow = flow.subscribe();
    tokio::spawn(async move {
        // An error ends the stream just as EOF does.
        let _ = tokio::select! {
            biased;
            result = reader.read_to_end() => result,
            // A descendant may keep the pipe open after the process has exited.
            () = grace_period_after_exit(flow) => reader.drain().await,
        };
        reader.send(Event::End(id, stream)).await
    });
}

/// Waits until the process has exited, and then for [`GRACE_PERIOD`].
async fn grace_period_after_exit(mut flow: watch::Receiver<Flow>) {
    // An error means that the driver has dropped the process, which also counts as an exit.
    let _ = flow.wait_for(|&flow| flow == Flow::Exited).await;
    sleep(GRACE_PERIOD).await;
}

struct PipeReader {
    pipe: Receiver,
    id: IncarnationId,
    stream: Stream,
    flow: watch::Receiver<Flow>,
    events: mpsc::Sender<Event>,
}

impl PipeReader {
    /// Sends chunks until EOF or an error. No bytes are lost if the future is canceled.
    async fn read_to_end(&self) -> io::Result<()> {
        let is_stdout = self.stream == Stream::Stdout;
        let mut is_mid_line = false;
        loop {
            // Report it if the node stops writing to stdout in the middle of a line. Do not report
            // the line again until more output has arrived.
            if is_mid_line && self.is_line_stalled().await {
                self.send(Event::Idle(self.id)).await?;
                is_mid_line = false;
            }

            // Room in the channel is reserved first, so that no chunk is held across an await.
            self.pipe.readable().await?;
            let permit = self.reserve().await?;
            let chunk = match self.pipe.try_io(|| self.read_chunk()) {
                Ok(chunk) if chunk.is_empty() => return Ok(()),
                Ok(chunk) => chunk,
                Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error),
            };
            is_mid_line = is_stdout && !chunk.ends_with(b"\n");
            permit.send(Event::Chunk(self.id, self.stream, chunk));

            // Yield, so that a node that floods its pipe cannot starve the other readers.
            yield_now().await;
            if is_stdout && self.is_throttled() {
                sleep(THROTTLE_INTERVAL).await;
            }
        }
    }

    /// Waits for more output. Returns `true` if the node writes none for [`GRACE_PERIOD`].
    async fn is_line_stalled(&self) -> bool {
        while timeout(GRACE_PERIOD, self.pipe.readable()).await.is_err() {
            // The node is not to blame if the harness has yet to read the rest of the line, or has
            // just blocked the node's write by throttling it.
            if platform::unread_bytes(&self.pipe) == 0 && !self.is_throttled() {
                return true;
            }
        }
        false
    }

    /// Sends the bytes that are in the pipe now. Stops there, as a descendant may keep writing.
    async fn drain(&self) -> io::Result<()> {
        let mut remaining = platform::unread_bytes(&self.pipe);
        while remaining > 0 {
            let chunk = self.read_chunk()?;
            if chunk.is_empty() {
                break;
            }
            remaining = remaining.saturating_sub(chunk.len() as u64);
            self.send(Event::Chunk(self.id, self.stream, chunk)).await?;
        }
        Ok(())
    }

    async fn send(&self, event: Event) -> io::Result<()> {
        self.reserve().await?.send(event);
        Ok(())
    }

    /// Waits for room for one event. Returns `BrokenPipe` if the main loop has ended.
    async fn reserve(&self) -> io::Result<mpsc::Permit<'_, Event>> {
        self.events
            .reserve()
            .await
            .map_err(|_| ErrorKind::BrokenPipe.into())
    }

    /// Reads once, even if the runtime has not noticed that the pipe is readable. The chunk is
    /// empty at EOF.
    fn read_chunk(&self) -> io::Result<Vec<u8>> {
        let mut buffer = [MaybeUninit::uninit(); READ_SIZE];
        let (chunk, _) = rustix::io::read(&self.pipe, &mut buffer)?;
        Ok(chunk.to_vec())
    }

    fn is_throttled(&self) -> bool {
        *self.flow.borrow() == Flow::Throttled
    }
}
