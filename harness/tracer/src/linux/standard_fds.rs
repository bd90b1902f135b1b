//! Tracks whether file descriptors 0, 1 and 2 of a process refer to the pipes of its node.
//!
//! Most intercepted calls use these descriptors. Inspecting a tracee's descriptor takes three
//! system calls, which the tracer can skip for a pipe that it already knows. A descriptor is
//! inspected after `execve`, and the seccomp filter reports the calls that can close or replace it.

use libc::c_long;

use crate::system::arch::LegacyCall;
use crate::system::call::{Call, ThreadId};
use crate::system::pipes::Pipes;
use crate::system::sys::Tid;
use crate::system::{Tracer, proc};

/// The standard file descriptors.
pub(crate) const FDS: [u32; 3] = [0, 1, 2];

/// Iterates over the calls that close file descriptors, each with the index of the argument that
/// holds the lowest one. Only a call on one of [`FDS`] is intercepted, and it has no effect on
/// scheduling.
pub(crate) fn closing_calls() -> impl Iterator<Item = (c_long, usize)> {
    let dup2 = LegacyCall::Dup2.number().map(|number| (number, 1));
    [
        (libc::SYS_close, 0),
        (libc::SYS_close_range, 0),
        (libc::SYS_dup3, 1),
    ]
    .into_iter()
    .chain(dup2)
}

pub(crate) fn is_closing_call(number: c_long) -> bool {
    closing_calls().any(|(closing, _)| closing == number)
}

/// For each standard file descriptor of a process, `true` if it is known to refer to its pipe.
#[derive(Default)]
pub(crate) struct StandardFds([bool; FDS.len()]);

impl StandardFds {
    /// Compares the file descriptors of thread `tid` with the `pipes` of its node.
    pub(crate) fn inspect(tid: Tid, pipes: &Pipes) -> StandardFds {
        StandardFds(
            FDS.map(u32::cast_signed).map(|fd| {
                proc::fd_metadata(tid, fd).is_some_and(|file| pipes.is_pipe_of(fd, &file))
            }),
        )
    }

    /// Forgets the file descriptors that `call` may close.
    fn observe_call(&mut self, call: &Call) {
        let first = call.argument(0) as u32;
        let second = call.argument(1) as u32;
        let closed = match call.number() {
            libc::SYS_close => first..=first,
            libc::SYS_close_range => first..=second,
            libc::SYS_dup3 => second..=second,
            _ if call.legacy() == Some(LegacyCall::Dup2) => second..=second,
            _ => return,
        };

        for (fd, is_known) in FDS.iter().zip(&mut self.0) {
            *is_known &= !closed.contains(fd);
        }
    }
}

impl Tracer {
    /// Returns the system call at whose entry a thread is stopped, and notes what it may close.
    pub(super) fn read_call(&mut self, id: ThreadId) -> Call {
        let call = self.threads.read_call(id);
        let process = self.process_mut(call.process);
        process.standard_fds.observe_call(&call);
        call
    }

    /// Returns `true` if `fd` is a standard file descriptor of the process that makes `call`, and
    /// is known to refer to the node's pipe for that stream.
    pub(super) fn is_standard_pipe(&self, call: &Call, fd: i32) -> bool {
        let StandardFds(known) = &self.processes[&call.process].standard_fds;
        usize::try_from(fd).is_ok_and(|index| known.get(index) == Some(&true))
    }
}
