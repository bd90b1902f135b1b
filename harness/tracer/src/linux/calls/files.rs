//! System calls that open, read and write files: those that may block, and those whose results must
//! be deterministic.

use std::path::PathBuf;

use super::disk;
use super::sockets::host;
use crate::Stream;
use crate::system::call::Call;
use crate::system::clock::NEVER;
use crate::system::network::Network;
use crate::system::node::PendingPatch;
use crate::system::thread::{CallAction, Continuation, Interest, Probe, ReadinessBuffers, Wait};
use crate::system::{Tracer, machine, proc, sys, usage, vdso};

/// Runs a read natively if data is available or the file is nonblocking. Otherwise blocks the
/// thread.
pub(super) fn wait_until_readable(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(0);
    let files = tracer.polled_files(call, vec![Interest::readable(fd)], ReadinessBuffers::Read);
    if tracer.is_ready(call, &files) {
        return CallAction::Native;
    }

    let duplicate = match &files.probe {
        Probe::Duplicates(duplicates) => duplicates.first(),
        Probe::Stdin { .. } | Probe::Unavailable => None,
    };
    let is_nonblocking = match duplicate {
        Some(duplicate) => sys::has_flag(duplicate, libc::O_NONBLOCK),
        None => call.fd_has_flag(fd, libc::O_NONBLOCK),
    };
    if is_nonblocking {
        return CallAction::Native;
    }

    let timeout = match duplicate {
        Some(duplicate) => sys::receive_timeout(duplicate),
        None if tracer.is_standard_pipe(call, fd) => None,
        None => host::receive_timeout(call),
    };
    let deadline = tracer.nodes[call.node].clock.after_timeout(timeout);
    CallAction::Wait(Wait::Files(files), deadline)
}

pub(super) fn recvfrom(tracer: &mut Tracer, call: &Call) -> CallAction {
    receive(tracer, call, call.int_argument(3))
}

pub(super) fn recvmsg(tracer: &mut Tracer, call: &Call) -> CallAction {
    receive(tracer, call, call.int_argument(2))
}

fn receive(tracer: &mut Tracer, call: &Call, flags: i32) -> CallAction {
    if flags & libc::MSG_DONTWAIT != 0 {
        return CallAction::Native;
    }

    let waits_for_all = flags & (libc::MSG_WAITALL | libc::MSG_PEEK) == libc::MSG_WAITALL;
    if waits_for_all && call.number() != libc::SYS_recvmmsg && host::may_block(call) {
        return host::receive_all(tracer, call);
    }
    wait_until_readable(tracer, call)
}

/// A range of a thread's memory.
#[derive(Clone, Copy)]
struct Buffer {
    address: u64,
    length: u64,
}

impl Buffer {
    /// Returns the buffer whose address is argument `index`, and whose length is the next argument.
    fn in_arguments(call: &Call, index: usize) -> Buffer {
        Buffer {
            address: call.argument(index),
            length: call.argument(index + 1),
        }
    }

    /// Reads a `struct iovec`.
    fn from_iovec(call: &Call, iovec: u64) -> Buffer {
        let length_offset = std::mem::offset_of!(libc::iovec, iov_len) as u64;
        Buffer {
            address: call.read_u64(iovec).unwrap_or(0),
            length: call.read_u64(iovec + length_offset).unwrap_or(0),
        }
    }

    /// Reads the first MiB.
    fn read_start(self, call: &Call) -> Vec<u8> {
        const MAX_SCAN_LEN: u64 = 1 << 20;

        let mut text = vec![0; self.length.min(MAX_SCAN_LEN) as usize];
        sys::read(call.tid, self.address, &mut text);
        text
    }

    /// Counts the newlines in the first MiB.
    fn count_newlines(self, call: &Call) -> u64 {
        let text = self.read_start(call);
        text.iter().filter(|&&byte| byte == b'\n').count() as u64
    }
}

pub(super) fn write(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.int_argument(0);
    let buffer = Buffer::in_arguments(call, 1);
    if call.is_output() {
        return write_output(tracer, call, &[buffer]);
    }

    let may_block = if buffer.length > disk::SMALL_WRITE.into() {
        proc::is_pipe_or_socket(call.process, fd) && !call.fd_has_flag(fd, libc::O_NONBLOCK)
    } else {
        may_wait_for_socket(tracer, call)
    };
    if !may_block {
        disk::delay(tracer, call)
    } else if host::may_block(call) {
        host::send(tracer, call)
    } else {
        write_chunk(tracer, call, fd, buffer)
    }
}

/// Returns `true` if a small write has waited for room in a real socket, or may have to.
pub(super) fn may_wait_for_socket(tracer: &mut Tracer, call: &Call) -> bool {
    // Most small writes go to the disk, or wake another thread, so the cheap tests come first.
    let has_waited = tracer.threads[call.thread].transfer.is_some();
    tracer.nodes[call.node].has_blocking_sockets
        && tracer.disk_handling(call).is_none()
        && (has_waited || !host::is_writable(call))
        && host::may_block(call)
}

/// Writes the next part of a large buffer to a pipe, once that cannot block.
fn write_chunk(tracer: &mut Tracer, call: &Call, fd: i32, buffer: Buffer) -> CallAction {
    let files = tracer.polled_files(call, vec![Interest::writable(fd)], ReadinessBuffers::None);
    if !tracer.is_ready(call, &files) {
        return CallAction::Wait(Wait::Files(files), NEVER);
    }

    // A writable pipe has room for at least `PIPE_BUF` bytes. The call restarts with its original
    // arguments for each chunk, so `written` tracks the position.
    let written = tracer.threads[call.thread].written;
    let mut registers = call.registers;
    registers.set_argument(1, buffer.address + written);
    registers.set_argument(2, (buffer.length - written).min(libc::PIPE_BUF as u64));
    CallAction::Rewrite(Box::new(registers), Continuation::ContinueWrite)
}

pub(super) fn writev(tracer: &mut Tracer, call: &Call) -> CallAction {
    const IOVEC_SIZE: u64 = size_of::<libc::iovec>() as u64;

    if !call.is_output() {
        let handler = if host::may_block(call) {
            host::send
        } else {
            disk::delay
        };
        return handler(tracer, call);
    }

    let count = call.argument(2).min(libc::UIO_MAXIOV as u64);
    let buffers: Vec<_> = (0..count)
        .map(|index| Buffer::from_iovec(call, call.argument(1) + index * IOVEC_SIZE))
        .collect();
    write_output(tracer, call, &buffers)
}

pub(super) fn sendfile(tracer: &mut Tracer, call: &Call) -> CallAction {
    if host::may_block(call) {
        host::send_file(tracer, call)
    } else {
        disk::delay(tracer, call)
    }
}

/// Handles a write to a standard stream.
///
/// Charges virtual time for the output, and makes room for it in the pipe.
fn write_output(tracer: &mut Tracer, call: &Call, buffers: &[Buffer]) -> CallAction {
    /// An upper bound on the number of bytes that Linux transfers in one call.
    const MAX_WRITE: u64 = 1 << 31;

    let bytes = buffers
        .iter()
        .map(|buffer| buffer.length.min(MAX_WRITE))
        .sum();
    let newlines = buffers
        .iter()
        .map(|buffer| buffer.count_newlines(call))
        .sum();
    // Only output on stdout counts as progress for the watchdog.
    let stream = if call.int_argument(0) == libc::STDOUT_FILENO {
        tracer.stagnation.reset();
        Stream::Stdout
    } else {
        Stream::Stderr
    };

    let node = &mut tracer.nodes[call.node];
    // The node's replies show whether it has coped with the system calls that were refused.
    if matches!(stream, Stream::Stdout) && node.refusals.has_unresolved() {
        for buffer in buffers {
            node.refusals.observe_stdout(&buffer.read_start(call));
        }
    }
    node.charge_output(stream, bytes, newlines);
    node.pipes.prepare_for_write(stream, bytes);

    if tracer.is_standard_pipe(call, call.int_argument(0)) {
        return CallAction::Native;
    }
    // The node may have redirected the stream to a socket or a file.
    if host::may_block(call) {
        return host::send(tracer, call);
    }
    disk::delay(tracer, call)
}

pub(super) fn open(tracer: &mut Tracer, call: &Call) -> CallAction {
    handle_open(tracer, call, OpenedPath::Plain, call.int_argument(1))
}

pub(super) fn creat(tracer: &mut Tracer, call: &Call) -> CallAction {
    let flags = libc::O_CREAT | libc::O_WRONLY | libc::O_TRUNC;
    handle_open(tracer, call, OpenedPath::Plain, flags)
}

pub(super) fn openat(tracer: &mut Tracer, call: &Call) -> CallAction {
    handle_open(tracer, call, OpenedPath::At, call.int_argument(2))
}

pub(super) fn openat2(tracer: &mut Tracer, call: &Call) -> CallAction {
    // The flags are the first field of `struct open_how`.
    let flags = call.read_u32(call.argument(2)).unwrap_or(0).cast_signed();
    handle_open(tracer, call, OpenedPath::At, flags)
}

/// The way in which a variant of `open` names its file.
#[derive(Clone, Copy)]
enum OpenedPath {
    /// The first argument is the path.
    Plain,
    /// The first argument is a directory, and the second one the path.
    At,
}

impl OpenedPath {
    fn address(self, call: &Call) -> u64 {
        match self {
            OpenedPath::Plain => call.argument(0),
            OpenedPath::At => call.argument(1),
        }
    }

    /// Returns a path through which the tracer reaches the file.
    fn resolve(self, call: &Call) -> PathBuf {
        match self {
            OpenedPath::Plain => disk::path(call, 0),
            OpenedPath::At => disk::path_at(call, 0),
        }
    }
}

/// Emulates or hides the files that describe the host, protects those that configure it, and notes
/// the files whose later use needs special handling. Except for the protection, paths are compared as
/// the program spells them.
fn handle_open(tracer: &mut Tracer, call: &Call, opened: OpenedPath, flags: i32) -> CallAction {
    let path = call.read_string(opened.address(call));
    let node = &mut tracer.nodes[call.node];
    if node
        .watch
        .is_some_and(|watch| path.ends_with(watch.file_name))
    {
        node.opened_watched_file = true;
    }
    node.opened_random_device |= path.ends_with("random");
    if path.contains(vdso::LIBSTDCXX) {
        node.libstdcxx_patch = Some(PendingPatch::new(call.process));
    }

    let is_writing = flags & libc::O_ACCMODE != libc::O_RDONLY;
    if is_writing && machine::is_kernel_setting(&opened.resolve(call)) {
        return CallAction::fail(libc::EPERM);
    }
    if let Some(text) = emulated_file(tracer, call, &path) {
        return open_emulated_file(call, opened.address(call), flags, text);
    }

    let is_simulated = tracer.nodes[call.node].network.is_some();
    if machine::is_hidden(&path) || (is_simulated && Network::hides(&path)) {
        return CallAction::fail(libc::ENOENT);
    }
    // A node has no controlling terminal, even if Swelkie has one.
    if path == "/dev/tty" && proc::shares_terminal(call.tid) {
        return CallAction::fail(libc::ENXIO);
    }
    disk::delay(tracer, call)
}

/// Returns the contents of `path` if the file is emulated.
fn emulated_file(tracer: &mut Tracer, call: &Call, path: &str) -> Option<String> {
    if path == "/proc/self/limits" {
        return Some(tracer.processes[&call.process].limits.describe());
    }

    let node = &mut tracer.nodes[call.node];
    node.network
        .as_ref()
        .and_then(|network| network.emulated_file(path))
        .or_else(|| machine::emulated_file(path, &node.clock, &mut node.random))
        .or_else(|| usage::emulated_file(path, call.process, call.tid))
}

/// Substitutes a memfd with the contents `text` for the file that a call opens.
fn open_emulated_file(call: &Call, path_address: u64, flags: i32, text: String) -> CallAction {
    let memfd_flags = if flags & libc::O_CLOEXEC == 0 {
        0
    } else {
        libc::MFD_CLOEXEC
    };

    let mut registers = call.registers;
    registers.set_syscall_number(libc::SYS_memfd_create);
    registers.set_arguments([path_address, memfd_flags.into(), 0, 0, 0, 0]);
    CallAction::Rewrite(Box::new(registers), Continuation::FillFile(text))
}

/// Handles `statfs` and `fstatfs`.
pub(super) fn statfs(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::Then(Continuation::FileSystemUsage)
}

/// Overwrites the usage of the file system in the result of `statfs`.
pub(crate) fn write_file_system_usage(call: &Call) {
    let address = call.argument(1);
    if let Some(mut result) = call.read::<{ size_of::<libc::statfs>() }>(address) {
        usage::hide_in_statfs(&mut result);
        call.write(address, &result);
    }
}
