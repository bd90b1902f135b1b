//! Keeps the end of a run cheap if a node loops forever once its stdin is closed.
//!
//! Maelstrom kills its nodes, so many of them never handle EOF. The tracer recognizes three kinds of
//! loop:
//!
//! - A thread reads EOF again and again.
//! - A thread makes system calls in a [cycle](super::throttling), for example to log an error.
//! - A thread is in a [spin loop](super::spin_loop), for example on a closed channel.
//!
//! The thread is then paused or parked, so that the node's time to exit passes quickly. The node is
//! not killed yet, because another thread or a timer may still have real work to do.

use std::collections::BTreeMap;

use crate::Nondeterminism;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::stdio::pipes::StandardPipe;
use crate::system::time::clock::MILLISECOND;

/// The number of reads of EOF that count as a loop. Layers of buffering may cause a few such reads.
const MAX_EOF_READS: u32 = 32;
/// The virtual time for which a thread is paused each time that it is found in a loop.
const PAUSE: u64 = 50 * MILLISECOND;

/// The state of a node that is expected to exit.
#[derive(Default)]
pub(crate) struct Shutdown {
    /// The number of bytes that may still be in stdin. Each read takes at least one of them.
    unread_input: u64,
    /// The number of times that the node has read EOF from stdin since the last pause.
    eof_reads: u32,
    /// `true` if a thread has been paused.
    has_looped: bool,
    /// `true` if the node has written to stdout or stderr during the shutdown.
    pub(super) has_written: bool,
    /// The run's sources of nondeterminism at the start of the shutdown.
    earlier_nondeterminism: BTreeMap<Nondeterminism, u64>,
}

impl Tracer {
    /// Closes a node's stdin because the test has ended. The caller may then [run](Tracer::run) this
    /// node, and must [kill](Tracer::kill) it before running another node.
    pub fn begin_shutdown(&mut self, node: usize) {
        let unread_input = self.unread_input(node).unwrap_or(0);
        self.close_stdin(node);
        self.halt_at_disk_calls(node, &[]);
        self.nodes[node].shutdown = Some(Shutdown {
            unread_input,
            earlier_nondeterminism: self.nondeterminism.clone(),
            ..Shutdown::default()
        });
    }

    /// Returns `true` if a node is still working, or was found in a loop during its shutdown.
    #[must_use]
    pub fn is_busy(&self, node: usize) -> bool {
        let host = &self.nodes[node];
        let has_looped = host.shutdown.as_ref().is_some_and(|state| state.has_looped);
        has_looped || !host.ready.is_empty() || self.has_spinning_thread(node)
    }

    /// Counts a `call` that reads `fd`, if that is the exhausted stdin of a node that should exit.
    pub(crate) fn count_read_of_eof(&mut self, call: &Call, fd: i32) {
        let reads_stdin = self.nodes[call.node].shutdown.is_some()
            && self.standard_pipe(call, fd) == Some(StandardPipe::Input);
        if reads_stdin && let Some(shutdown) = &mut self.nodes[call.node].shutdown {
            // Do not ask the pipe whether it is empty, which a container may not allow.
            match shutdown.unread_input.checked_sub(1) {
                Some(rest) => shutdown.unread_input = rest,
                None => shutdown.eof_reads += 1,
            }
        }
    }

    /// Returns the nanoseconds for which to pause a thread before `call`, if the thread is looping
    /// instead of exiting. `closes_cycle` is `true` if its process has returned to an earlier state.
    pub(super) fn pause_of_loop(&mut self, call: &Call, closes_cycle: bool) -> Option<u64> {
        let host = &mut self.nodes[call.node];
        let shutdown = host.shutdown.as_mut()?;
        if !closes_cycle && shutdown.eof_reads < MAX_EOF_READS {
            return None;
        }

        shutdown.eof_reads = 0;
        shutdown.has_looped = true;
        host.streak = None;
        Some(PAUSE)
    }

    /// Forgets the nondeterminism of a shutdown in which the node wrote nothing. The records of the
    /// run are then the same wherever the watchdog has interrupted the node.
    pub(crate) fn end_shutdown(&mut self, node: usize) {
        let host = &mut self.nodes[node];
        if let Some(shutdown) = host.shutdown.take()
            && !shutdown.has_written
            && !host.opened_watched_file
        {
            self.nondeterminism = shutdown.earlier_nondeterminism;
        }
    }
}
