//! Tells a node whose own server has failed from one that needs a server on the host.
//!
//! Both connect in vain to a local port. Only in the first case does a process fail in the
//! background: it was started before an attempt to connect, and nobody had waited for its end. The
//! failure of a command that a script has run to completion, such as `grep`, means nothing.

use std::collections::BTreeSet;

use crate::Exit;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::kernel::proc;
use crate::system::kernel::sys::Tid;

/// The roles of a node's processes.
#[derive(Default)]
pub(super) struct ServerWatch {
    /// The processes that have tried to connect, and their ancestors.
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
        let threads = self.threads.of_node(call.node);
        watch
            .bystanders
            .extend(threads.map(|thread| thread.process));

        // An orphan is reaped at a moment that depends on real time.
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

        // With these signals, another process has ended this one.
        let has_failed = !matches!(
            exit,
            Exit::Code(0) | Exit::Signal(libc::SIGKILL | libc::SIGTERM | libc::SIGPIPE)
        );
        if is_client || !has_failed {
            return;
        }

        if is_bystander {
            network.stack.report_failed_server();
        } else if let Some(parent) = self.processes.get(&process).and_then(|state| state.parent) {
            watch.failed.push((process, parent));
        }
    }
}
