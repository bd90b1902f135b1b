//! Explains why a node cannot connect to a local port. Either a server that the node started itself
//! has failed, or the node expects a server on the host.
//!
//! The first case is recognized by a process that fails in the background. A process counts as
//! running in the background if it was started before an attempt to connect, and its parent had not
//! waited for it by the time of that attempt. A failing command that a script runs to completion,
//! such as `grep`, does not count.

use std::collections::BTreeSet;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};

use crate::Exit;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::kernel::proc;
use crate::system::kernel::sys::Tid;

/// The roles of a node's processes.
#[derive(Default)]
pub(super) struct ServerWatch {
    /// The processes that have tried to connect, their ancestors, and the filters in pipelines.
    clients: BTreeSet<Tid>,
    /// The processes that were running during an attempt to connect.
    bystanders: BTreeSet<Tid>,
    /// The processes that have failed before any attempt, each with its parent.
    failed: Vec<(Tid, Tid)>,
}

impl Tracer {
    /// Records a `connect` to an address at which nothing listens.
    pub(crate) fn observe_failed_connect(&mut self, call: &Call) {
        let network = self.nodes[call.node].simulated_network();
        let watch = &mut network.servers;

        let lineage = std::iter::successors(Some(call.process), |process| {
            self.processes.get(process)?.parent
        });
        watch.clients.extend(lineage);

        // Treat a filter, as in `client | grep`, as a client. It fails only because the client
        // does.
        let processes: BTreeSet<Tid> = self
            .threads
            .of_node(call.node)
            .map(|thread| thread.process)
            .collect();
        let outputs: BTreeSet<u64> = processes
            .iter()
            .filter_map(|&process| pipe_at(process, libc::STDOUT_FILENO))
            .collect();
        for process in processes {
            if pipe_at(process, libc::STDIN_FILENO).is_some_and(|input| outputs.contains(&input)) {
                watch.clients.insert(process);
            } else {
                watch.bystanders.insert(process);
            }
        }

        // A failed process that is still a zombie ran in the background. Ignore orphans, because
        // the moment at which they are reaped depends on real time.
        let has_zombie = watch.failed.drain(..).any(|(process, parent)| {
            self.processes.contains_key(&parent) && proc::is_zombie(process)
        });
        if has_zombie {
            network.stack.report_failed_server();
        }
    }

    /// Records the exit of a process, which may have been the node's server.
    pub(crate) fn observe_server_exit(&mut self, node: usize, process: Tid, exit: Exit) {
        let Some(network) = &mut self.nodes[node].network else {
            return;
        };
        let watch = &mut network.servers;
        let is_client = watch.clients.remove(&process);
        let is_bystander = watch.bystanders.remove(&process);

        // These signals do not count as failures, because another process has caused them.
        let has_failed = !matches!(
            exit,
            Exit::Code(0) | Exit::Signal(libc::SIGKILL | libc::SIGTERM | libc::SIGPIPE)
        );
        if is_client || !has_failed {
            return;
        }

        // A death by any other signal counts even if the process did not run in the background,
        // because no helper command reports its result that way.
        if is_bystander || matches!(exit, Exit::Signal(_)) {
            network.stack.report_failed_server();
        } else if let Some(parent) = self.processes.get(&process).and_then(|state| state.parent) {
            watch.failed.push((process, parent));
        }
    }
}

/// Returns the inode of the pipe that a process has open as `fd`, if the file is a pipe.
fn pipe_at(process: Tid, fd: i32) -> Option<u64> {
    let file = proc::fd_metadata(process, fd)?;
    file.file_type().is_fifo().then(|| file.ino())
}
