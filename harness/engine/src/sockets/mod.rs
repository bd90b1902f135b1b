//! TCP and UDP between nodes, as a state machine that knows neither system calls nor faults.
//!
//! ```text
//!   Command ─► Transport ─► Action::Transmit ─► network ─┬─► Transport::receive ─► Action::Notify
//!                                                        └─► Transport::on_loss
//! ```
//!
//! This is TCP as a program sees it, not as it is on the wire. There is no congestion control, and
//! a sender need not guess what was lost, because the network tells it. Nothing is therefore
//! retransmitted merely because a link is slow, and a write that is not lost needs no timer.
//!
//! # Contract
//! After each call, drain [`Transport::poll_action`]. Pass every copy of a transmitted segment to
//! [`Transport::receive`] or [`Transport::on_loss`] eventually, in any order. Call
//! [`Transport::on_deadline`] at [`Transport::next_deadline`].
//!
//! | module | responsibility |
//! |---|---|
//! | `segment` | what crosses the network, and its description in the journal |
//! | `stream` | retransmission, reassembly and split reads |
//! | `tables` | the ports of nodes and the ends of connections |
//! | `tcp` | one end of a connection |
//! | `usage` | the addresses that nodes could not reach |

mod segment;
mod stream;
mod tables;
mod tcp;
#[cfg(test)]
mod tests;
mod usage;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use swelkie_protocol::socket::{Address, Command, ConnectionId, Event, Protocol};
use swelkie_protocol::{Rng, Time};

use crate::messaging::DropReason;
use segment::{CONNECT_SEQ, Content, EndId, ResetCause, Side, Tcp};
use tables::{Connection, End, EndState, Host, outbox};
use tcp::{Outbox, Socket};

pub(crate) use segment::Segment;
pub use usage::{ClosedPort, Destination, FailedAttempt, SocketUsage};

/// Something that the transport asks its caller to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Put a segment into the network.
    Transmit(Segment),
    /// Pass an event to a node.
    Notify { node: usize, event: Event },
}

/// The sockets of all nodes.
pub(crate) struct Transport {
    hosts: Vec<Host>,
    /// The connections by number, until neither end has anything left to do.
    connections: BTreeMap<u64, Connection>,
    next_connection: u64,
    /// The `timer` of each end that has one.
    timers: BTreeSet<(Time, EndId)>,
    /// The source of the points at which reads are split.
    rng: Rng,
    actions: VecDeque<Action>,
}

impl Transport {
    pub(crate) fn new(node_count: usize, rng: Rng) -> Transport {
        Transport {
            hosts: (0..node_count).map(|_| Host::default()).collect(),
            connections: BTreeMap::new(),
            next_connection: 0,
            timers: BTreeSet::new(),
            rng,
            actions: VecDeque::new(),
        }
    }

    pub(crate) fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Returns the time of the next timer, or [`Time::MAX`] if there is none.
    #[inline]
    pub(crate) fn next_deadline(&self) -> Time {
        self.timers.first().map_or(Time::MAX, |&(time, _)| time)
    }

    /// Handles the timer that is due at [`Transport::next_deadline`].
    pub(crate) fn on_deadline(&mut self, now: Time) {
        let Some((_, id)) = self.timers.pop_first() else {
            return;
        };
        if let Some(end) = self.end_mut(id) {
            end.timer = None;
        }
        self.update(now, id, |_, _| {});
    }

    /// Executes a command of `node`.
    pub(crate) fn execute(&mut self, now: Time, node: usize, command: Command) {
        let host = &mut self.hosts[node];
        if host.is_powered_off {
            return;
        }

        match command {
            Command::Listen {
                protocol,
                port,
                is_loopback: false,
            } => *host.ports.entry((protocol, port)).or_default() += 1,
            Command::Unlisten {
                protocol,
                port,
                is_loopback: false,
            } => host.unlisten(protocol, port),
            Command::Listen { .. }
            | Command::Unlisten { .. }
            | Command::Unreachable { .. }
            | Command::ServerFailed
            | Command::UnknownHost { .. } => {}
            Command::Connect { id, port, to } => self.connect(now, id, Address { node, port }, to),
            Command::Send { id, data } => {
                self.update_open(now, node, id, |socket, _| socket.write(now, data));
            }
            Command::Consumed { id, len } => {
                self.update_open(now, node, id, |socket, _| socket.consume(now, len));
            }
            Command::Shutdown { id } => {
                self.update_open(now, node, id, |socket, _| socket.shut_down(now));
            }
            Command::Close { id } => self.update_open(now, node, id, |socket, _| socket.close(now)),
            Command::Abort { id } => self.update_open(now, node, id, |socket, out| {
                socket.abort(ResetCause::Aborted, out);
            }),
            Command::SetTimeouts { id, timeouts } => {
                self.update_open(now, node, id, |socket, _| socket.set_timeouts(timeouts));
            }
            Command::SendDatagram { port, to, data } => {
                self.actions.push_back(Action::Transmit(Segment {
                    from: Address { node, port },
                    to,
                    content: Content::Datagram(data),
                }));
            }
        }
    }

    /// Closes the sockets of a node whose process has exited.
    pub(crate) fn on_exit(&mut self, now: Time, node: usize) {
        let host = &mut self.hosts[node];
        host.ports.clear();
        for end in std::mem::take(&mut host.open).into_values() {
            self.update(now, end, |socket, _| socket.close(now));
        }
        self.forget_handshakes(node);
    }

    /// Keeps the next process of `node` from completing the handshakes that its current process has
    /// begun.
    fn forget_handshakes(&mut self, node: usize) {
        for connection in self.connections.values_mut() {
            let server = &mut connection.ends[Side::Server as usize];
            if server.address.node == node
                && let EndState::Handshake { is_answered } = &mut server.state
            {
                *is_answered = false;
            }
        }
    }

    /// Makes a node forget its connections without telling its peers, and ignore all segments.
    pub(crate) fn power_off(&mut self, node: usize) {
        self.hosts[node] = Host {
            is_powered_off: true,
            ..Host::default()
        };

        // This includes the sockets that were closed, but are still delivering their data.
        let on_node: Vec<EndId> = self
            .live_ends()
            .filter(|(_, address, _)| address.node == node)
            .map(|(id, _, _)| id)
            .collect();
        for id in on_node {
            self.discard(id);
        }
        self.forget_handshakes(node);
    }

    pub(crate) fn power_on(&mut self, node: usize) {
        self.hosts[node].is_powered_off = false;
    }

    /// Returns a reset in each direction for every connection that a node has open. Delivering both
    /// resets ends the connection, as a firewall would.
    pub(crate) fn forge_resets(&self) -> Vec<[Segment; 2]> {
        let open: BTreeSet<u64> = self
            .live_ends()
            .filter(|(_, _, socket)| socket.is_established())
            .map(|(id, _, _)| id.connection)
            .collect();

        let reset = Tcp::Reset {
            cause: ResetCause::Fault,
            seq: None,
        };
        let resets = open.into_iter().map(|connection| {
            let ends = &self.connections[&connection].ends;
            [Side::Client, Side::Server].map(|side| {
                let id = EndId { connection, side };
                Segment {
                    from: ends[id.side as usize].address,
                    to: ends[id.peer().side as usize].address,
                    content: Content::Tcp(id, reset.clone()),
                }
            })
        });
        resets.collect()
    }

    /// Handles a segment that has reached its destination.
    ///
    /// # Errors
    /// Returns the reason if no socket took the segment. The caller need not pass such a segment to
    /// [`Transport::on_loss`].
    pub(crate) fn receive(&mut self, now: Time, segment: Segment) -> Result<(), DropReason> {
        if self.hosts[segment.to.node].is_powered_off {
            self.on_loss(now, &segment);
            return Err(DropReason::NodeDown);
        }

        let Segment { from, to, content } = segment;
        let port = to.port;
        let is_bound = self.hosts[to.node].listens(Protocol::Udp, port);
        let event = match content {
            Content::Tcp(sender, tcp) => return self.receive_tcp(now, sender.peer(), tcp),
            Content::Datagram(data) if is_bound => Event::Datagram { port, from, data },
            Content::PortUnreachable if is_bound => Event::DatagramRefused { port, to: from },
            Content::Datagram(_) => {
                self.actions.push_back(Action::Transmit(Segment {
                    from: to,
                    to: from,
                    content: Content::PortUnreachable,
                }));
                return Err(DropReason::NoSocket);
            }
            Content::PortUnreachable => return Err(DropReason::NoSocket),
        };
        let node = to.node;
        self.actions.push_back(Action::Notify { node, event });
        Ok(())
    }

    /// Handles a segment that the network has dropped.
    pub(crate) fn on_loss(&mut self, now: Time, segment: &Segment) {
        let Content::Tcp(sender, ref tcp) = segment.content else {
            return;
        };

        // Treat a lost answer as the loss of the frame that it answers, because the frame's sender
        // cannot tell the difference.
        let (end, seq) = match *tcp {
            Tcp::Frame { seq, .. } => (sender, seq),
            Tcp::Ack { seq } | Tcp::Reset { seq: Some(seq), .. } => (sender.peer(), seq),
            Tcp::Accept => (sender.peer(), CONNECT_SEQ),
            Tcp::Probe | Tcp::ProbeAck { .. } | Tcp::Reset { seq: None, .. } => return,
        };
        self.update(now, end, |socket, _| socket.on_loss(now, seq));
    }

    fn connect(&mut self, now: Time, id: ConnectionId, from: Address, to: Address) {
        let end = EndId {
            connection: self.next_connection,
            side: Side::Client,
        };
        self.next_connection += 1;

        let socket = Box::new(Socket::connect(now, id));
        let ends = [
            End::new(from, EndState::Live(socket)),
            End::new(to, EndState::Handshake { is_answered: false }),
        ];
        self.connections.insert(end.connection, Connection { ends });
        self.hosts[from.node].open.insert(id, end);
        self.update(now, end, |_, _| {});
    }

    /// Handles a segment for the end `id`.
    fn receive_tcp(&mut self, now: Time, id: EndId, tcp: Tcp) -> Result<(), DropReason> {
        // If the connection is forgotten, nobody is left to send a reset to.
        let connection = self.connections.get_mut(&id.connection);
        let ends = &mut connection.ok_or(DropReason::NoSocket)?.ends;
        let mut out = outbox(ends, id, &mut self.actions);
        let end = &mut ends[id.side as usize];

        match end.state {
            EndState::Live(_) => {}
            EndState::Gone => return Err(reject(&tcp, ResetCause::NoSocket, &mut out)),
            EndState::Handshake { is_answered } => {
                let host = &mut self.hosts[end.address.node];
                let is_listening = host.listens(Protocol::Tcp, end.address.port);

                if matches!(
                    tcp,
                    Tcp::Frame {
                        seq: CONNECT_SEQ,
                        ..
                    }
                ) {
                    if !is_listening {
                        return Err(reject(&tcp, ResetCause::Refused, &mut out));
                    }
                    end.state = EndState::Handshake { is_answered: true };
                    out.send(Tcp::Accept);
                    return Ok(());
                }

                if !is_listening || !is_answered || matches!(tcp, Tcp::Reset { .. }) {
                    let reason = reject(&tcp, ResetCause::NoSocket, &mut out);
                    self.discard(id);
                    return Err(reason);
                }

                // The connect has been answered, so any further segment from the client completes
                // the handshake, even if it has overtaken `Frame::Established`.
                end.state = EndState::Live(host.accept(now, &mut out));
            }
        }

        self.update(now, id, |socket, out| socket.receive(now, tcp, out));
        Ok(())
    }

    /// Like [`Transport::update`], for a connection that `node` has open.
    fn update_open(
        &mut self,
        now: Time,
        node: usize,
        id: ConnectionId,
        change: impl FnOnce(&mut Socket, &mut Outbox),
    ) {
        if let Some(&end) = self.hosts[node].open.get(&id) {
            self.update(now, end, change);
        }
    }

    /// Applies `change` to the socket of an end if it has one, and then does whatever is due.
    fn update(&mut self, now: Time, id: EndId, change: impl FnOnce(&mut Socket, &mut Outbox)) {
        let Some(Connection { ends }) = self.connections.get_mut(&id.connection) else {
            return;
        };
        let mut out = outbox(ends, id, &mut self.actions);
        let end = &mut ends[id.side as usize];
        let EndState::Live(socket) = &mut end.state else {
            return;
        };

        let was_connecting = socket.is_connecting();
        change(socket, &mut out);
        socket.poll(now, &mut self.rng, &mut out);

        if !socket.is_connecting() && !socket.is_established() {
            // Remove the id only if it still refers to this end. A later incarnation of the node
            // may be using the same id for another connection.
            let open = &mut self.hosts[end.address.node].open;
            if open.get(&socket.id()) == Some(&id) {
                open.remove(&socket.id());
            }
        }
        if socket.is_dead() {
            self.discard(id);
            if was_connecting {
                self.discard(id.peer());
            }
            return;
        }

        if let Some(deadline) = socket.next_deadline()
            && end.timer.is_none_or(|timer| deadline < timer)
        {
            if let Some(timer) = end.timer.replace(deadline) {
                self.timers.remove(&(timer, id));
            }
            self.timers.insert((deadline, id));
        }
        self.forget_if_finished(id.connection);
    }

    /// Makes an end forget its connection.
    fn discard(&mut self, id: EndId) {
        if let Some(end) = self.end_mut(id) {
            end.state = EndState::Gone;
        }
        self.forget_if_finished(id.connection);
    }

    fn forget_if_finished(&mut self, connection: u64) {
        let Some(Connection { ends }) = self.connections.get(&connection) else {
            return;
        };
        if !ends.iter().all(End::is_finished) {
            return;
        }

        for side in [Side::Client, Side::Server] {
            if let Some(timer) = ends[side as usize].timer {
                self.timers.remove(&(timer, EndId { connection, side }));
            }
        }
        self.connections.remove(&connection);
    }

    fn end_mut(&mut self, id: EndId) -> Option<&mut End> {
        let connection = self.connections.get_mut(&id.connection)?;
        Some(&mut connection.ends[id.side as usize])
    }

    /// Iterates over the ends that have a socket.
    fn live_ends(&self) -> impl Iterator<Item = (EndId, Address, &Socket)> {
        self.connections.iter().flat_map(|(&connection, each)| {
            [Side::Client, Side::Server]
                .into_iter()
                .zip(&each.ends)
                .filter_map(move |(side, end)| match &end.state {
                    EndState::Live(socket) => {
                        Some((EndId { connection, side }, end.address, &**socket))
                    }
                    EndState::Handshake { .. } | EndState::Gone => None,
                })
        })
    }
}

/// Answers a segment for which there is no socket with a reset, unless it is itself an answer.
fn reject(tcp: &Tcp, cause: ResetCause, out: &mut Outbox) -> DropReason {
    match *tcp {
        Tcp::Frame { seq, .. } => out.send(Tcp::Reset {
            cause,
            seq: Some(seq),
        }),
        Tcp::Probe => out.send(Tcp::Reset { cause, seq: None }),
        Tcp::Ack { .. } | Tcp::Accept | Tcp::ProbeAck { .. } | Tcp::Reset { .. } => {}
    }
    DropReason::NoSocket
}
