//! The tracer's ends of a node's stdin, stdout and stderr.
//!
//! Most output never enters its pipe, because the tracer copies each write from the node's memory.
//! A write of any size therefore completes at once. The pipes carry the output of other calls, such
//! as `splice`.
//!
//! A node can see how full its pipes are, so they must never be filled or drained while one of its
//! threads is running.

use std::cell::OnceCell;
use std::collections::VecDeque;
use std::fs::{File, Metadata};
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::pipe::fcntl_setpipe_size;
use swelkie_protocol::DiskCall;

use crate::system::disk::Inode;
use crate::system::kernel::fence;
use crate::{ClosedStreams, OrderedDiskCall, OutputChunk, Stream};

/// The capacity of stdin in bytes, which is Linux's default.
const INPUT_CAPACITY: usize = 64 << 10;
/// The capacity of stdout and of stderr in bytes. It is small because all pipes of an ordinary user
/// share a quota, which is 64 MiB by default. Sixteen runs of 25 nodes take 37.5 MiB of that.
const OUTPUT_CAPACITY: usize = 16 << 10;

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
    /// `true` if the tracer closes stdin as soon as `stdin_queue` is empty.
    has_input_ended: bool,
    /// The bytes that have yet to be written to stdin.
    stdin_queue: VecDeque<u8>,
    /// `true` if the stdin pipe holds unread bytes. Unset if that is unknown.
    has_input: OnceCell<bool>,
    /// `true` if the node may write to its own stdin, which it can open through procfs.
    pub(crate) may_write_stdin: bool,

    /// The read ends of stdout and stderr, or `None` once the node is dead.
    outputs: Option<[File; 2]>,
    /// `true` if `outputs` have been emptied, and the node has not run since.
    is_drained: bool,
    /// The output that has not been taken, in the order in which it was written.
    chunks: Vec<OutputChunk>,
    /// The disk calls between the `chunks`.
    disk_calls: Vec<OrderedDiskCall>,
    /// The run time that new output gets.
    time: u64,
    /// The texts to look for in stderr.
    watched_texts: &'static [&'static str],
    /// The last bytes of stderr, which may be the start of one of `watched_texts`.
    stderr_tail: Vec<u8>,
    /// `true` if `chunks` contain output on stdout, or one of `watched_texts`.
    has_timed_output: bool,

    closed: ClosedStreams,
}

impl Pipes {
    pub(crate) fn new(
        stdin: OwnedFd,
        stdout: OwnedFd,
        stderr: OwnedFd,
        watched_texts: &'static [&'static str],
    ) -> Pipes {
        let [stdin, stdout, stderr] = [stdin, stdout, stderr].map(File::from);
        let inodes = [
            (&stdin, StandardPipe::Input),
            (&stdout, StandardPipe::Output(Stream::Stdout)),
            (&stderr, StandardPipe::Output(Stream::Stderr)),
        ]
        .into_iter()
        .filter_map(|(file, pipe)| Some((Inode::of(&file.metadata().ok()?), pipe)))
        .collect();

        Pipes {
            inodes,
            stdin: Some(stdin),
            has_input_ended: false,
            stdin_queue: VecDeque::new(),
            has_input: OnceCell::new(),
            may_write_stdin: false,
            outputs: Some([stdout, stderr]),
            is_drained: false,
            chunks: Vec::new(),
            disk_calls: Vec::new(),
            time: 0,
            watched_texts,
            stderr_tail: Vec::new(),
            has_timed_output: false,
            closed: ClosedStreams::default(),
        }
    }

    /// Gives the pipes the capacities that they have in every run.
    ///
    /// # Errors
    /// Returns an error if a pipe stays smaller, because the user's quota is used up.
    pub(crate) fn set_capacities(&self) -> io::Result<()> {
        for output in self.outputs.iter().flatten() {
            fcntl_setpipe_size(output, OUTPUT_CAPACITY)?;
        }
        if let Some(stdin) = &self.stdin {
            fcntl_setpipe_size(stdin, INPUT_CAPACITY)?;
        }
        Ok(())
    }

    /// Closes the pipes of a dead node, which would otherwise count toward the user's quota. The
    /// node's output can still be taken.
    pub(crate) fn release(&mut self) {
        self.drain();
        self.outputs = None;
        self.stdin = None;
        self.stdin_queue = VecDeque::new();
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
        self.is_drained = false;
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
        let outputs = self.outputs.iter().flatten();
        self.stdin.iter().chain(outputs).for_each(fence::cover);
        fence::wait_for_spawns();
    }

    pub(crate) fn queue_stdin(&mut self, bytes: &[u8]) {
        if !self.has_input_ended {
            self.stdin_queue.extend(bytes);
        }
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

        if self.has_input_ended
            && self.stdin_queue.is_empty()
            && let Some(writer) = self.stdin.take()
        {
            fence::close(writer.into());
        }
        self.stdin_queue.len() < queued
    }

    /// Closes stdin as soon as all queued input has been written to it.
    pub(crate) fn close_stdin(&mut self) {
        self.has_input_ended = true;
        self.flush_stdin();
    }

    /// Records a write that the tracer has performed in place of the kernel.
    pub(crate) fn record_write(&mut self, stream: Stream, bytes: Vec<u8>) {
        self.drain();
        self.push_output(stream, bytes);
    }

    /// Records a disk call that follows the output so far.
    pub(crate) fn record_disk_call(&mut self, call: DiskCall) {
        self.drain();
        self.disk_calls.push(OrderedDiskCall {
            time: self.time,
            chunks_before: self.chunks.len(),
            call,
        });
    }

    pub(crate) fn take_disk_calls(&mut self) -> Vec<OrderedDiskCall> {
        std::mem::take(&mut self.disk_calls)
    }

    /// Sets the time of the output that the node writes from now on.
    pub(crate) fn set_time(&mut self, time: u64) {
        self.drain();
        self.time = time;
    }

    /// Reads all data from the stdout and stderr pipes, and notes whether stdout is closed.
    pub(crate) fn drain(&mut self) {
        let Some(outputs) = &self.outputs else {
            return;
        };
        if std::mem::replace(&mut self.is_drained, true) {
            return;
        }

        // Both pipes are usually empty, which a single `poll` can tell. Ignore its errors, because
        // a signal interrupts the call only if neither pipe has an event.
        let mut polled = outputs
            .each_ref()
            .map(|pipe| PollFd::new(pipe, PollFlags::IN));
        _ = poll(&mut polled, Some(&Timespec::default()));
        let [stdout_events, stderr_events] = polled.map(|pipe| pipe.revents());
        self.closed.stdout |= stdout_events.contains(PollFlags::HUP);

        if (stdout_events | stderr_events).contains(PollFlags::IN) {
            let [stdout, stderr] = outputs.each_ref().map(read_available);
            self.push_output(Stream::Stderr, stderr);
            self.push_output(Stream::Stdout, stdout);
        }
    }

    /// Returns `true` if there is output that the tracer's caller has not taken.
    pub(crate) fn has_output(&self) -> bool {
        !self.chunks.is_empty()
    }

    /// Returns `true` if there is output that the tracer's caller must see before time advances.
    pub(crate) fn has_timed_output(&self) -> bool {
        self.has_timed_output
    }

    /// Takes the output in the order in which it was written. The pipes must have been drained.
    pub(crate) fn take_output(&mut self) -> Vec<OutputChunk> {
        self.has_timed_output = false;
        self.disk_calls.clear();
        std::mem::take(&mut self.chunks)
    }

    fn push_output(&mut self, stream: Stream, mut bytes: Vec<u8>) {
        if bytes.is_empty() {
            return;
        }
        self.has_timed_output |= stream == Stream::Stdout || self.search_stderr(&bytes);

        let time = self.time;
        let follows_call = self
            .disk_calls
            .last()
            .is_some_and(|call| call.chunks_before == self.chunks.len());
        match self.chunks.last_mut() {
            Some(last) if last.stream == stream && last.time == time && !follows_call => {
                last.bytes.append(&mut bytes);
            }
            _ => self.chunks.push(OutputChunk {
                stream,
                time,
                bytes,
            }),
        }
    }

    /// Returns `true` if the next `bytes` of stderr contain or complete a watched text.
    fn search_stderr(&mut self, bytes: &[u8]) -> bool {
        let recent = [&self.stderr_tail, bytes].concat();
        let mut is_found = false;
        let mut longest = 0;
        for text in self.watched_texts {
            let start = self.stderr_tail.len().saturating_sub(text.len());
            is_found |= String::from_utf8_lossy(&recent[start..]).contains(text);
            longest = longest.max(text.len());
        }
        self.stderr_tail = recent[recent.len().saturating_sub(longest)..].to_vec();
        is_found
    }
}

/// Empties a nonblocking pipe, and returns its contents.
fn read_available(mut pipe: &File) -> Vec<u8> {
    let mut bytes = Vec::new();
    // Reading fails only when it would block.
    _ = pipe.read_to_end(&mut bytes);
    bytes
}

/// Returns the number of bytes in a pipe, given either of its ends.
fn unread_bytes(pipe: &File) -> usize {
    rustix::io::ioctl_fionread(pipe).unwrap_or(0) as usize
}

#[cfg(test)]
mod tests {
    use std::io::{PipeReader, PipeWriter};
    use std::os::fd::AsFd as _;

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
        for end in [
            stdin_writer.as_fd(),
            stdout_reader.as_fd(),
            stderr_reader.as_fd(),
        ] {
            rustix::io::ioctl_fionbio(end, true).unwrap();
        }
        let pipes = Pipes::new(
            stdin_writer.into(),
            stdout_reader.into(),
            stderr_reader.into(),
            &["ALARM"],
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
    fn stdin_closes_only_after_its_whole_backlog() {
        let (mut pipes, mut node) = connect();
        pipes.queue_stdin(&vec![0; 3 * INPUT_CAPACITY]);
        pipes.close_stdin();
        pipes.queue_stdin(b"too late");

        let mut total = 0;
        while let length @ 1.. = node.stdin.read(&mut [0; 4096]).unwrap() {
            total += length;
            pipes.flush_stdin();
        }
        assert_eq!(total, 3 * INPUT_CAPACITY);
    }

    #[test]
    fn watched_text_may_span_several_writes() {
        let (mut pipes, _node) = connect();
        for part in ["this is an AL", "A", "RM"] {
            assert!(!pipes.has_timed_output());
            pipes.record_write(Stream::Stderr, part.into());
        }
        assert!(pipes.has_timed_output());
    }

    #[test]
    fn copied_and_piped_output_keep_their_order() {
        let (mut pipes, mut node) = connect();
        node.stdout.write_all(b"a").unwrap();
        pipes.record_write(Stream::Stdout, b"b".into());
        pipes.invalidate();
        node.stderr.write_all(b"c").unwrap();
        pipes.record_write(Stream::Stdout, b"d".into());
        pipes.invalidate();
        node.stderr.write_all(b"e").unwrap();

        pipes.release();
        let chunks = pipes.take_output();
        let texts: Vec<&[u8]> = chunks.iter().map(|chunk| &chunk.bytes[..]).collect();
        assert_eq!(texts, [&b"ab"[..], b"c", b"d", b"e"]);
    }
}
