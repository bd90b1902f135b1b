//! The tracer's ends of a node's stdin, stdout and stderr.

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use swelkie_protocol::DiskCall;

use crate::system::disk::Inode;
use crate::system::kernel::fence;
use crate::system::stdio::output_order::{OutputOrder, Sizes};
use crate::{ClosedStreams, OrderedDiskCall, OutputChunk, Stream};

/// The default capacity of a pipe in bytes.
const PIPE_CAPACITY: usize = 1 << 16;

/// One of the three pipes of a node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StandardPipe {
    Input,
    Output(Stream),
}

/// The nonblocking pipes of a node, with the data that is in transit.
pub(crate) struct Pipes {
    inodes: Vec<(Inode, StandardPipe)>,
    /// `None` once the tracer has closed it.
    stdin: Option<File>,
    stdout: OutputPipe,
    stderr: OutputPipe,
    /// The bytes that have yet to be written to stdin.
    stdin_queue: VecDeque<u8>,
    /// `true` if the stdin pipe holds unread bytes. Unset if that is unknown.
    has_input: OnceCell<bool>,
    /// `true` if the node may write to its own stdin, which it can open through procfs.
    pub(crate) may_write_stdin: bool,
    order: OutputOrder,
    /// The number of bytes that the node has written since its pipes were last drained.
    undrained_bytes: u64,
    closed: ClosedStreams,
    /// The texts to look for in stderr.
    watched_texts: &'static [&'static str],
    /// `true` if the data from stderr contains one of `watched_texts`.
    has_watched_text: bool,
    read_buffer: Vec<u8>,
}

impl Pipes {
    pub(crate) fn new(
        stdin: OwnedFd,
        stdout: OwnedFd,
        stderr: OwnedFd,
        watched_texts: &'static [&'static str],
    ) -> Pipes {
        let stdin = File::from(stdin);
        let stdout = OutputPipe::new(stdout);
        let stderr = OutputPipe::new(stderr);
        let inodes = [
            (&stdin, StandardPipe::Input),
            (&stdout.file, StandardPipe::Output(Stream::Stdout)),
            (&stderr.file, StandardPipe::Output(Stream::Stderr)),
        ]
        .into_iter()
        .filter_map(|(file, pipe)| Some((Inode::of(&file.metadata().ok()?), pipe)))
        .collect();

        Pipes {
            inodes,
            stdin: Some(stdin),
            stdout,
            stderr,
            stdin_queue: VecDeque::new(),
            has_input: OnceCell::new(),
            may_write_stdin: false,
            order: OutputOrder::default(),
            undrained_bytes: 0,
            closed: ClosedStreams::default(),
            watched_texts,
            has_watched_text: false,
            read_buffer: vec![0; PIPE_CAPACITY],
        }
    }

    pub(crate) fn closed(&self) -> ClosedStreams {
        self.closed
    }

    /// Returns the pipe that `file` is, if it is one of the node's.
    pub(crate) fn identify(&self, file: &Metadata) -> Option<StandardPipe> {
        let &(_, pipe) = self
            .inodes
            .iter()
            .find(|entry| entry.0 == Inode::of(file))?;
        Some(pipe)
    }

    /// Discards what is known about the contents of the pipes, because a thread of the node is
    /// about to run. That knowledge is cached for as long as all threads are stopped.
    pub(crate) fn invalidate(&mut self) {
        // An empty stdin stays empty until somebody writes to it.
        if self.has_input.get() == Some(&true) || self.may_write_stdin {
            self.has_input.take();
        }
        self.stdout.is_known_empty = false;
        self.stderr.is_known_empty = false;
    }

    /// Returns `true` until the tracer closes stdin.
    pub(crate) fn is_stdin_open(&self) -> bool {
        self.stdin.is_some()
    }

    /// Returns the event that ends the node's wait for input, if there is one.
    pub(crate) fn stdin_events(&self) -> PollFlags {
        match &self.stdin {
            None => PollFlags::HUP,
            Some(stdin) if *self.has_input.get_or_init(|| unread_bytes(stdin) > 0) => PollFlags::IN,
            Some(_) => PollFlags::empty(),
        }
    }

    /// Lets the child proceed to `execve`, by sending the byte for which it waits.
    pub(crate) fn allow_exec(&mut self) -> io::Result<()> {
        let stdin = self.stdin.as_mut().expect("stdin is open before `execve`");
        stdin.write_all(&[0])
    }

    /// Waits at the [fence] until no other child process has a copy of the program's ends of the
    /// pipes, which the tracer's caller once held. This must be called after the program's
    /// `execve`, because the program may itself be a child of this process.
    pub(crate) fn wait_for_copies(&self) {
        // Making the fence wait for the tracer's ends also makes it wait for the program's ends,
        // which were opened together with them and have neighboring numbers.
        let outputs = [&self.stdout.file, &self.stderr.file];
        self.stdin.iter().chain(outputs).for_each(fence::cover);
        fence::wait_for_spawns();
    }

    pub(crate) fn queue_stdin(&mut self, bytes: &[u8]) {
        self.stdin_queue.extend(bytes);
    }

    /// Returns the number of bytes of input that the node has yet to read, or `None` once either
    /// side has closed stdin.
    pub(crate) fn unread_input(&self) -> Option<u64> {
        let stdin = self.stdin.as_ref().filter(|_| !self.closed.stdin)?;
        Some((self.stdin_queue.len() + unread_bytes(stdin)) as u64)
    }

    /// Writes queued input until the pipe is full. Returns `true` if any input was consumed.
    pub(crate) fn flush_stdin(&mut self) -> bool {
        let Some(stdin) = &mut self.stdin else {
            return false;
        };

        let queued = self.stdin_queue.len();
        while !self.stdin_queue.is_empty() {
            let (front, _) = self.stdin_queue.as_slices();
            match stdin.write(front) {
                Ok(written) => {
                    self.stdin_queue.drain(..written);
                    self.has_input = OnceCell::from(true);
                }
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                    self.stdin_queue.clear();
                    self.closed.stdin = true;
                }
                Err(_full) => break,
            }
        }
        self.stdin_queue.len() < queued
    }

    /// Closes stdin, after writing as much of the queued input as fits.
    pub(crate) fn close_stdin(&mut self) {
        self.flush_stdin();
        if let Some(writer) = self.stdin.take() {
            fence::close(writer.into());
        }
    }

    /// Records a disk call that follows the output so far.
    pub(crate) fn record_disk_call(&mut self, call: DiskCall) {
        self.order.record_disk_call(self.written(), call);
    }

    pub(crate) fn take_disk_calls(&mut self) -> Vec<OrderedDiskCall> {
        std::mem::take(&mut self.order.disk_calls)
    }

    /// Sets the time of the output that the node writes from now on.
    pub(crate) fn set_time(&mut self, time: u64) {
        self.order.set_time(self.written(), time);
    }

    /// Returns the amount of output that has not been taken, including what is still in the pipes.
    ///
    /// This only measures the pipes. Draining them would affect when the tracer returns to its
    /// caller.
    fn written(&self) -> Sizes {
        Sizes {
            stdout: self.stdout.written(),
            stderr: self.stderr.written(),
        }
    }

    /// Makes room for a write of `bytes` bytes, so that it blocks only if it exceeds the capacity.
    pub(crate) fn prepare_for_write(&mut self, stream: Stream, bytes: u64) {
        const DRAIN_THRESHOLD: u64 = PIPE_CAPACITY as u64 / 2;

        self.order.start_write(stream, |measured| match measured {
            Stream::Stdout => self.stdout.written(),
            Stream::Stderr => self.stderr.written(),
        });

        if self.undrained_bytes > 0 && self.undrained_bytes + bytes > DRAIN_THRESHOLD {
            self.drain();
        }
        self.undrained_bytes += bytes;
    }

    /// Reads all data from the stdout and stderr pipes. Returns `true` if there was any.
    pub(crate) fn drain(&mut self) -> bool {
        let before = self.untaken_bytes();
        self.poll_pipes();
        self.stdout.read_available(&mut self.read_buffer);
        self.read_stderr();
        self.undrained_bytes = 0;
        self.untaken_bytes() > before
    }

    /// Drains the pipes. Returns `true` if there is output that the caller has not taken.
    pub(crate) fn has_output(&mut self) -> bool {
        self.drain();
        self.untaken_bytes() > 0
    }

    /// Returns `true` if there may be output whose time the tracer's caller needs to know.
    pub(crate) fn has_timed_output(&self) -> bool {
        self.undrained_bytes > 0 || !self.stdout.data.is_empty() || self.has_watched_text
    }

    /// Takes the output in the order in which it was written. The pipes must have been drained.
    pub(crate) fn take_output(&mut self) -> Vec<OutputChunk> {
        self.has_watched_text = false;
        let stdout = std::mem::take(&mut self.stdout.data);
        let stderr = std::mem::take(&mut self.stderr.data);
        self.order.take_chunks(&stdout, &stderr)
    }

    /// Returns what has been read from stderr and not yet taken.
    pub(crate) fn stderr_data(&self) -> &[u8] {
        &self.stderr.data
    }

    fn untaken_bytes(&self) -> usize {
        self.stdout.data.len() + self.stderr.data.len()
    }

    /// Finds out which pipes are empty, and whether stdout is closed. Reading would take up to
    /// three system calls to tell the same.
    fn poll_pipes(&mut self) {
        if self.stdout.is_known_empty && self.stderr.is_known_empty {
            return;
        }

        let mut polled = [
            PollFd::new(&self.stdout.file, PollFlags::IN),
            PollFd::new(&self.stderr.file, PollFlags::IN),
        ];
        // Ignore errors. A signal interrupts the call only if neither pipe has an event.
        _ = poll(&mut polled, Some(&Timespec::default()));
        let [stdout_events, stderr_events] = polled.map(|pipe| pipe.revents());

        self.stdout.is_known_empty = !stdout_events.contains(PollFlags::IN);
        self.stderr.is_known_empty = !stderr_events.contains(PollFlags::IN);
        self.closed.stdout |= stdout_events.contains(PollFlags::HUP);
    }

    fn read_stderr(&mut self) {
        let searched = self.stderr.data.len();
        self.stderr.read_available(&mut self.read_buffer);

        for text in self.watched_texts {
            // The text may straddle two reads.
            let unsearched = &self.stderr.data[searched.saturating_sub(text.len())..];
            self.has_watched_text |= String::from_utf8_lossy(unsearched).contains(text);
        }
    }
}

/// The read end of stdout or stderr.
struct OutputPipe {
    file: File,
    /// The bytes that have been read and not yet taken.
    data: Vec<u8>,
    /// `true` if the pipe was found empty, and the node has not run since.
    is_known_empty: bool,
}

impl OutputPipe {
    fn new(fd: OwnedFd) -> OutputPipe {
        OutputPipe {
            file: fd.into(),
            data: Vec::new(),
            is_known_empty: false,
        }
    }

    /// Returns the number of bytes that have not been taken, including those in the pipe.
    fn written(&self) -> usize {
        if self.is_known_empty {
            return self.data.len();
        }
        self.data.len() + unread_bytes(&self.file)
    }

    /// Moves the contents of the pipe to `data`, through `buffer`.
    fn read_available(&mut self, buffer: &mut [u8]) {
        while !self.is_known_empty {
            // Reading fails only if it would block.
            let length = self.file.read(buffer).unwrap_or(0);
            self.data.extend_from_slice(&buffer[..length]);
            self.is_known_empty = length < buffer.len();
        }
    }
}

/// Returns the number of bytes in a pipe, given either of its ends.
fn unread_bytes(pipe: &File) -> usize {
    rustix::io::ioctl_fionread(pipe).unwrap_or(0) as usize
}

#[cfg(test)]
mod tests {
    use std::io::{PipeReader, PipeWriter};

    use super::*;

    /// The node's ends of its pipes.
    struct Node {
        stdin: PipeReader,
        stdout: PipeWriter,
        stderr: PipeWriter,
    }

    fn connect() -> (Pipes, Node) {
        let (stdin, stdin_writer) = io::pipe().unwrap();
        let (stdout_reader, stdout) = io::pipe().unwrap();
        let (stderr_reader, stderr) = io::pipe().unwrap();
        let pipes = Pipes::new(
            stdin_writer.into(),
            stdout_reader.into(),
            stderr_reader.into(),
            &[],
        );
        (
            pipes,
            Node {
                stdin,
                stdout,
                stderr,
            },
        )
    }

    #[test]
    fn stdin_is_readable_until_the_node_has_read_all_of_it() {
        let (mut pipes, mut node) = connect();
        assert_eq!(pipes.stdin_events(), PollFlags::empty());
        pipes.queue_stdin(b"ab");
        pipes.flush_stdin();

        for _ in 0..2 {
            assert_eq!(pipes.stdin_events(), PollFlags::IN);
            pipes.invalidate();
            node.stdin.read_exact(&mut [0]).unwrap();
        }
        assert_eq!(pipes.stdin_events(), PollFlags::empty());
    }

    #[test]
    fn output_keeps_its_order_with_writes_to_duplicates() {
        let (mut pipes, mut node) = connect();
        pipes.prepare_for_write(Stream::Stdout, 1);
        node.stdout.write_all(b"a").unwrap();
        pipes.prepare_for_write(Stream::Stdout, 1);
        node.stdout.write_all(b"b").unwrap();
        // A write that the tracer does not see.
        node.stderr.write_all(b"c").unwrap();
        pipes.prepare_for_write(Stream::Stdout, 1);
        node.stdout.write_all(b"d").unwrap();
        pipes.prepare_for_write(Stream::Stderr, 1);
        node.stderr.write_all(b"e").unwrap();

        assert!(pipes.drain());
        let chunks = pipes.take_output();
        let texts: Vec<&[u8]> = chunks.iter().map(|chunk| &chunk.bytes[..]).collect();
        assert_eq!(texts, [&b"ab"[..], b"c", b"d", b"e"]);
    }
}
