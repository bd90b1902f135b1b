//! Handles the system calls that the tracer emulates or inspects. The [`table`] says how each call
//! is treated. Both the seccomp filter and the choice of a handler are derived from it.
//!
//! A handler may change the state of the node, but never the state of the calling thread. It
//! returns a [`CallAction`], which determines how the thread continues.

pub(crate) mod call;
mod disk;
mod files;
pub(crate) mod filter;
mod futex;
mod ipc;
pub(crate) mod locks;
pub(crate) mod metadata;
mod pipes;
mod polling;
mod process;
mod random;
pub(crate) mod refusals;
mod refused;
mod resources;
pub(crate) mod row;
mod signals;
mod sleep;
mod sockets;
mod table;
mod time;
mod timer;

use std::sync::LazyLock;

use crate::Halt;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::scheduler::thread::{CallAction, Transfer, Wait};
use crate::system::time::clock::NEVER;
use row::Support;

pub(crate) use files::write_file_system_usage;
pub(crate) use process::{CloneArguments, deny_unmapped_id, finish_wait, write_hostname};
pub(crate) use signals::temporary_mask;
pub(crate) use sleep::{Poller, reports_remaining_time, write_remaining_time};
pub(crate) use sockets::{AbstractNames, EncodedNames, OpenSocket};
pub(crate) use timer::register_timer;

/// A function that decides how a thread continues from the entry of a system call.
pub(crate) type Handler = fn(&mut Tracer, &Call) -> CallAction;

/// The `ioctl` requests `FS_IOC_SETFLAGS`, `FS_IOC_SETVERSION` and `FS_IOC_FSSETXATTR`. An inode
/// flag can make every write to a file synchronous.
const INODE_FLAG_REQUESTS: [u32; 3] = [0x4008_6602, 0x4008_7602, 0x401c_5820];

/// The only `ioctl` requests that are intercepted.
pub(crate) static IOCTL_REQUESTS: LazyLock<Vec<u32>> = LazyLock::new(|| {
    INODE_FLAG_REQUESTS
        .into_iter()
        .chain(sockets::ioctl_requests())
        .collect()
});

impl Tracer {
    /// Returns the handler of a call, or `None` if the kernel must execute the call without any
    /// effect on scheduling.
    pub(crate) fn handler(&mut self, call: &Call) -> Option<Handler> {
        let row = call.row();
        let special = self
            .socket_handler(call)
            .or_else(|| self.random_handler(call))
            .or_else(|| row.exception?(self, call));
        if special.is_some() {
            return special;
        }

        match row.support {
            Support::Native if self.disk_handling(call).is_some() => Some(disk::delay),
            Support::Native => self.abstract_name_handler(call),
            Support::Emulated(handler) => Some(handler),
            Support::Refused(_) => Some(refused::refuse),
            Support::Limit => Some(refused::submit),
        }
    }

    /// Blocks the calling thread forever, and makes the tracer return `halt` to its caller.
    fn halt_in_call(&mut self, call: &Call, halt: Halt) -> CallAction {
        self.nodes[call.node].pending_halt = Some(halt);
        CallAction::Wait(Wait::Time, NEVER)
    }

    /// Blocks a call that has so far transferred `done` bytes or messages. Its handler runs again
    /// when `wait` is over. `timeout` returns the call's timeout in nanoseconds, and is evaluated
    /// only at the first wait of the call.
    fn suspend_transfer(
        &self,
        call: &Call,
        wait: Wait,
        done: u64,
        timeout: impl FnOnce() -> Option<u64>,
    ) -> CallAction {
        let deadline = match self.threads[call.thread].transfer {
            Some(previous) => previous.deadline,
            None => self.nodes[call.node].clock.after_timeout(timeout()),
        };
        let transfer = Transfer {
            socket: self.resumed_socket(call).or(self.simulated_socket(call)),
            done,
            deadline,
        };
        CallAction::Suspend(wait, transfer)
    }
}
