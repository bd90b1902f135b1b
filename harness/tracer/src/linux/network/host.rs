//! Keeps track of the sockets that the real kernel handles: Unix sockets, and all sockets of a node
//! on the host's network.
//!
//! Data on a loopback socket normally arrives before the call that sent it returns, so virtual time
//! does not matter. TCP also holds data back until a timer expires: for Nagle's algorithm,
//! `TCP_CORK`, a closed window or a full backlog. Those timers run in real time, in which a
//! simulated minute may take less than one delayed acknowledgment.

use std::net::SocketAddr;
use std::os::fd::OwnedFd;

use crate::system::Tracer;
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, TcpState};
use crate::system::scheduler::thread::{Probe, Wait};

/// The state of a TCP socket of a node.
struct TcpSocket {
    node: usize,
    local: SocketAddr,
    peer: Option<SocketAddr>,
    state: TcpState,
    has_unsent_data: bool,
}

impl TcpSocket {
    fn inspect(node: usize, socket: &OwnedFd) -> Option<TcpSocket> {
        let peer = rustix::net::getpeername(socket).ok().flatten();
        Some(TcpSocket {
            node,
            local: rustix::net::getsockname(socket).ok()?.try_into().ok()?,
            peer: peer.and_then(|peer| peer.try_into().ok()),
            state: sys::tcp_state(socket),
            has_unsent_data: sys::unsent_bytes(socket) > 0,
        })
    }

    fn is_loopback(&self) -> bool {
        let address = self.local.ip();
        address.to_canonical().is_loopback() || self.peer.is_some_and(|peer| peer.ip() == address)
    }

    /// Returns `true` if the socket waits for a kernel timer, or for a process that is not traced.
    fn depends_on_real_time(&self, all: &[TcpSocket]) -> bool {
        let is_traced =
            |peer: SocketAddr| all.iter().any(|other| other.local.port() == peer.port());
        match self.state {
            TcpState::Connecting => true,
            TcpState::Established => self.has_unsent_data || !self.peer.is_none_or(is_traced),
            TcpState::Other => self.has_unsent_data,
        }
    }
}

impl Tracer {
    /// Returns `true` if any node has bound a real socket or connected one to a network address.
    /// From then on, [`Tracer::run`] does not skip ahead to a node's next wakeup. The caller should
    /// use [`Tracer::poll_files`] and [`Tracer::stalled_on_tcp`] before it advances the time
    /// itself.
    #[must_use]
    pub fn uses_sockets(&self) -> bool {
        self.uses_sockets
    }

    /// Wakes the threads of `nodes` whose file descriptors have become ready since they last ran, as
    /// when another node has written to a socket. Returns the nodes that had such threads.
    pub fn poll_files(&mut self, mut nodes: Vec<usize>) -> Vec<usize> {
        if self.are_quiet(&nodes) {
            return Vec::new();
        }
        nodes.retain(|&node| self.wake_ready_files(node));
        nodes
    }

    /// Returns `true` if a single poll shows that [`Tracer::wake_ready_files`] would do nothing for
    /// any of `nodes`, which is the usual case.
    fn are_quiet(&self, nodes: &[usize]) -> bool {
        let mut polled = Vec::new();
        for &node in nodes {
            let host = &self.nodes[node];
            // These nodes may need a poll to be injected into their threads, so the shortcut does
            // not apply.
            if host.has_signalfd || self.pidfd_getfd_denied {
                return false;
            }

            if let Some(network) = &host.network {
                if !network.is_settled() {
                    return false;
                }
                if let Some(switchboard) = &network.switchboard {
                    polled.push((&switchboard.hangups, libc::POLLIN));
                }
            }

            for blocked in self.threads.blocked(node) {
                if let Wait::Files(files) = blocked.wait
                    && let Probe::Duplicates(duplicates) = &files.probe
                    && files.sockets.is_empty()
                {
                    let events = files.interests.iter().map(|interest| interest.events);
                    polled.extend(duplicates.iter().zip(events));
                } else if self.has_ready_file(&blocked) {
                    return false;
                }
            }
        }

        let results = sys::poll_ready(polled.into_iter());
        results.iter().all(|&events| events == 0)
    }

    /// Returns a node whose loopback TCP connection is waiting for something that happens only in
    /// real time, such as a kernel timer.
    #[must_use]
    pub fn stalled_on_tcp(&self) -> Option<usize> {
        let mut sockets = Vec::new();
        for leader in self.threads.values().filter(|thread| thread.is_leader()) {
            // A node on the simulated network cannot create a real TCP socket.
            if self.nodes[leader.node].network.is_some() {
                continue;
            }
            for fd in proc::tcp_sockets(leader.process) {
                match Duplicate::of(&leader.pidfd, fd) {
                    Some(socket) => sockets.extend(TcpSocket::inspect(leader.node, &socket)),
                    // Without `pidfd_getfd`, a stall cannot be ruled out.
                    None if self.nodes[leader.node].has_connected_locally => {
                        return Some(leader.node);
                    }
                    None => {}
                }
            }
        }

        sockets
            .iter()
            .find(|socket| socket.is_loopback() && socket.depends_on_real_time(&sockets))
            .map(|socket| socket.node)
    }
}
