//! Tracks which pipes of its node the file descriptors 0, 1 and 2 of a process refer to.
//!
//! Most intercepted calls use these descriptors. Inspecting a tracee's descriptor takes three
//! system calls, so the result is kept until the seccomp filter reports a call that can close or
//! replace the descriptor.

use std::cell::OnceCell;
use std::os::fd::OwnedFd;

use crate::Stream;
use crate::system::Tracer;
use crate::system::calls::call::{Call, ThreadId};
use crate::system::calls::row::Syscall;
use crate::system::kernel::duplicate::Duplicate;
use crate::system::stdio::pipes::StandardPipe;

/// The standard file descriptors.
pub(crate) const FDS: [u32; 3] = [0, 1, 2];

/// The standard file descriptors of a process.
#[derive(Default)]
pub(crate) struct StandardFds {
    /// For each one that has been inspected, the node's pipe, or `None` for another file.
    pipes: [OnceCell<Option<StandardPipe>>; FDS.len()],
    /// A duplicate of descriptor 0, which shows its current flags. It must not outlive the original,
    /// or the pipe would stay open.
    stdin: OnceCell<Option<Duplicate>>,
    /// `true` if another process shares the descriptor table. It could close a descriptor, so
    /// nothing may be cached.
    is_shared: bool,
}

impl StandardFds {
    /// Records that another process uses the same table of file descriptors.
    pub(crate) fn share(&mut self) {
        self.is_shared = true;
        self.stdin.take();
    }

    /// Forgets the file descriptors that `call` may close.
    fn observe_call(&mut self, call: &Call) {
        let first = call.argument(0) as u32;
        let second = call.argument(1) as u32;
        let closed = match call.identify() {
            Some(Syscall::close) => first..=first,
            Some(Syscall::close_range) => first..=second,
            Some(Syscall::dup2 | Syscall::dup3) => second..=second,
            _ => return,
        };

        if closed.contains(&0) {
            self.stdin.take();
        }
        for (fd, pipe) in FDS.iter().zip(&mut self.pipes) {
            if closed.contains(fd) {
                pipe.take();
            }
        }
    }
}

impl Tracer {
    /// Returns the system call at whose entry a thread is stopped, and notes what it may close.
    pub(crate) fn read_call(&mut self, id: ThreadId) -> Call {
        let call = self.threads.read_call(id);
        let process = self.process_mut(call.process);
        process.standard_fds.observe_call(&call);
        call
    }

    /// Returns the node's pipe to which `fd` refers, if `fd` is a standard file descriptor.
    pub(crate) fn standard_pipe(&self, call: &Call, fd: i32) -> Option<StandardPipe> {
        let fds = &self.processes[&call.process].standard_fds;
        let known = fds.pipes.get(usize::try_from(fd).ok()?)?;
        if let Some(&pipe) = known.get()
            && !fds.is_shared
        {
            return pipe;
        }

        // Do not cache anything for a closed descriptor, because a call that is not intercepted may
        // reopen it.
        let pipe = self.nodes[call.node].pipes.identify(&call.fd_metadata(fd)?);
        _ = known.set(pipe);
        pipe
    }

    /// Returns a duplicate of descriptor 0, which must be open, if the tracer can keep one.
    pub(crate) fn stdin_duplicate(&self, call: &Call) -> Option<&OwnedFd> {
        let fds = &self.processes[&call.process].standard_fds;
        if fds.is_shared {
            return None;
        }
        fds.stdin
            .get_or_init(|| Duplicate::of(&call.pidfd, libc::STDIN_FILENO))
            .as_deref()
    }

    pub(crate) fn is_standard_pipe(&self, call: &Call, fd: i32) -> bool {
        self.standard_pipe(call, fd).is_some()
    }

    /// Returns the node's output stream to which a call writes, if any, regardless of the file
    /// descriptor that it uses.
    pub(crate) fn output_stream(&self, call: &Call) -> Option<Stream> {
        if !call.is_write() {
            return None;
        }
        let pipe = match call.int_argument(0) {
            fd @ ..=libc::STDERR_FILENO => self.standard_pipe(call, fd),
            _ => self.nodes[call.node].pipes.identify(call.first_file()?),
        };
        match pipe? {
            StandardPipe::Output(stream) => Some(stream),
            StandardPipe::Input => None,
        }
    }
}
