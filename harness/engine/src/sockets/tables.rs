//! The ports of each node, and the two ends of each connection.

use std::collections::{BTreeMap, VecDeque};

use swelkie_protocol::Time;
use swelkie_protocol::socket::{Address, ConnectionId, Event, Protocol};

use super::Action;
use super::segment::EndId;
use super::tcp::{Outbox, Socket};

/// The machine of a node, which keeps answering segments when the node's process is gone.
#[derive(Default)]
pub(super) struct Host {
    pub is_powered_off: bool,
    /// The number of sockets on each port that peers can reach.
    pub ports: BTreeMap<(Protocol, u16), usize>,
    /// The connections that the node has open.
    pub open: BTreeMap<ConnectionId, EndId>,
}

impl Host {
    pub(super) fn listens(&self, protocol: Protocol, port: u16) -> bool {
        self.ports.contains_key(&(protocol, port))
    }

    pub(super) fn unlisten(&mut self, protocol: Protocol, port: u16) {
        let key = (protocol, port);
        if let Some(count) = self.ports.remove(&key)
            && count > 1
        {
            self.ports.insert(key, count - 1);
        }
    }

    /// Creates the server's socket for the end that `out` belongs to, and tells the node.
    pub(super) fn accept(&mut self, now: Time, out: &mut Outbox) -> Box<Socket> {
        let id = ConnectionId::Incoming(out.end.connection);
        self.open.insert(id, out.end);
        out.notify(Event::Incoming {
            id,
            port: out.local.port,
            from: out.remote,
        });
        Box::new(Socket::accept(now, id))
    }
}

pub(super) struct Connection {
    /// The ends, indexed by their side.
    pub ends: [End; 2],
}

pub(super) struct End {
    pub address: Address,
    pub state: EndState,
    /// The time of this end's timer, which is no later than the socket's next deadline. Most
    /// segments postpone that deadline, and it is cheaper to let the timer fire early than to move
    /// it each time.
    pub timer: Option<Time>,
}

pub(super) enum EndState {
    /// The server has no socket until the handshake is complete.
    Handshake {
        /// `true` if the node's current process has answered the `connect`.
        is_answered: bool,
    },
    Live(Box<Socket>),
    Gone,
}

impl End {
    pub(super) fn new(address: Address, state: EndState) -> End {
        End {
            address,
            state,
            timer: None,
        }
    }

    pub(super) fn is_finished(&self) -> bool {
        match &self.state {
            EndState::Handshake { .. } => false,
            EndState::Live(socket) => socket.is_finished(),
            EndState::Gone => true,
        }
    }
}

pub(super) fn outbox<'a>(
    ends: &[End; 2],
    end: EndId,
    actions: &'a mut VecDeque<Action>,
) -> Outbox<'a> {
    Outbox {
        end,
        local: ends[end.side as usize].address,
        remote: ends[end.peer().side as usize].address,
        actions,
    }
}
