//! Tests of the transport between a client and a server, over a network that the test controls.

mod properties;
mod scenarios;

use std::time::Duration;

use bytes::Bytes;
use swelkie_protocol::Seed;
use swelkie_protocol::socket::{ConnectionError, WINDOW};

use super::*;

const CLIENT: usize = 0;
const SERVER: usize = 1;
const LISTENER: Address = Address {
    node: SERVER,
    port: 80,
};

/// What a node knows of its connection.
#[derive(Default)]
struct Peer {
    /// `None` unless the connection is open.
    id: Option<ConnectionId>,
    was_established: bool,
    written: Vec<u8>,
    credit: usize,
    received: Vec<u8>,
    reads: usize,
    unconsumed: usize,
    has_eof: bool,
    failure: Option<(Time, ConnectionError)>,
    datagram_events: Vec<Event>,
}

impl Peer {
    /// Records an event, and checks that it is allowed at this point.
    fn on_event(&mut self, now: Time, event: Event) {
        match event {
            Event::Connected { id } | Event::Incoming { id, .. } => {
                assert!(!self.was_established, "established twice");
                self.was_established = true;
                self.id = Some(id);
                self.credit = WINDOW;
            }
            Event::Data { id, data } => {
                assert!(self.id == Some(id) && !self.has_eof && !data.is_empty());
                self.received.extend_from_slice(&data);
                self.reads += 1;
                self.unconsumed += data.len();
            }
            Event::Eof { id } => {
                assert!(self.id == Some(id) && !self.has_eof);
                self.has_eof = true;
            }
            Event::Credit { id, len } => {
                assert_eq!(self.id, Some(id));
                self.credit += len;
            }
            Event::Failed { id, error } => {
                assert_eq!(self.id.take(), Some(id));
                self.failure = Some((now, error));
            }
            Event::Datagram { .. } | Event::DatagramRefused { .. } => {
                self.datagram_events.push(event);
            }
        }
    }

    fn error(&self) -> Option<ConnectionError> {
        self.failure.map(|(_, error)| error)
    }
}

struct World {
    transport: Transport,
    now: Time,
    in_flight: VecDeque<Segment>,
    transmitted: usize,
    /// The senders whose segments [`World::run`] drops.
    is_cut: [bool; 2],
    peers: [Peer; 2],
}

impl World {
    fn new(seed: u64) -> World {
        World {
            transport: Transport::new(2, Seed(seed).rng()),
            now: Time::ZERO,
            in_flight: VecDeque::new(),
            transmitted: 0,
            is_cut: [false; 2],
            peers: Default::default(),
        }
    }

    fn connecting(seed: u64) -> World {
        let mut world = World::new(seed);
        world.listen(LISTENER, Protocol::Tcp);
        world.connect();
        world
    }

    fn connected() -> World {
        let mut world = World::connecting(1);
        world.run(Duration::ZERO);
        world
    }

    fn listen(&mut self, address: Address, protocol: Protocol) {
        let listen = Command::Listen {
            protocol,
            port: address.port,
            is_loopback: false,
        };
        self.execute(address.node, listen);
    }

    fn connect(&mut self) {
        let id = ConnectionId::Outgoing(0);
        self.peers[CLIENT].id = Some(id);
        let connect = Command::Connect {
            id,
            port: 40_000,
            to: LISTENER,
        };
        self.execute(CLIENT, connect);
    }

    fn execute(&mut self, node: usize, command: Command) {
        self.transport.execute(self.now, node, command);
        self.collect();
    }

    /// Executes a command on the connection of `node`, if it has one.
    fn command(&mut self, node: usize, command: impl FnOnce(ConnectionId) -> Command) {
        if let Some(id) = self.peers[node].id {
            self.execute(node, command(id));
        }
    }

    /// Writes up to `len` bytes, as far as the credit allows. The bytes depend on their position.
    fn write(&mut self, node: usize, len: usize) {
        let peer = &mut self.peers[node];
        let len = len.min(peer.credit);
        if peer.id.is_none() || len == 0 {
            return;
        }

        let start = peer.written.len();
        let data: Bytes = (start..start + len).map(|at| (at % 251) as u8).collect();
        peer.credit -= len;
        peer.written.extend_from_slice(&data);
        self.command(node, |id| Command::Send { id, data });
    }

    fn consume(&mut self, node: usize) {
        let len = std::mem::take(&mut self.peers[node].unconsumed);
        self.command(node, |id| Command::Consumed { id, len });
    }

    fn close(&mut self, node: usize) {
        self.command(node, |id| Command::Close { id });
        self.peers[node].id = None;
    }

    fn abort(&mut self, node: usize) {
        self.command(node, |id| Command::Abort { id });
        self.peers[node].id = None;
    }

    fn kill(&mut self, node: usize) {
        self.peers[node].id = None;
        self.transport.on_exit(self.now, node);
        self.collect();
    }

    fn power_off(&mut self, node: usize) {
        self.transport.power_off(node);
        self.kill(node);
    }

    fn collect(&mut self) {
        while let Some(action) = self.transport.poll_action() {
            match action {
                Action::Transmit(segment) => {
                    self.transmitted += 1;
                    self.in_flight.push_back(segment);
                }
                Action::Notify { node, event } => self.peers[node].on_event(self.now, event),
            }
        }
    }

    fn deliver(&mut self, segment: Segment) {
        let _ = self.transport.receive(self.now, segment);
        self.collect();
    }

    fn lose(&mut self, segment: &Segment) {
        self.transport.on_loss(self.now, segment);
        self.collect();
    }

    /// Fires the next timer if it is due by `end`. Otherwise advances to `end` and returns `false`.
    fn fire_timer(&mut self, end: Time) -> bool {
        let deadline = self.transport.next_deadline();
        self.now = deadline.min(end).max(self.now);
        if deadline > end {
            return false;
        }
        self.transport.on_deadline(self.now);
        self.collect();
        true
    }

    /// Lets `duration` pass on a network without latency.
    fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        loop {
            match self.in_flight.pop_front() {
                Some(segment) if self.is_cut[segment.from.node] => self.lose(&segment),
                Some(segment) => self.deliver(segment),
                None if self.fire_timer(end) => {}
                None => return,
            }
        }
    }

    fn run_secs(&mut self, seconds: u64) {
        self.run(Duration::from_secs(seconds));
    }

    /// Returns `true` if each node has received everything that the other has written.
    fn is_in_sync(&self) -> bool {
        let [client, server] = &self.peers;
        client.written == server.received && server.written == client.received
    }

    fn assert_nothing_is_left(&self) {
        assert!(self.transport.connections.is_empty());
        assert!(self.transport.timers.is_empty());
        assert!(self.transport.hosts.iter().all(|host| host.open.is_empty()));
    }
}
