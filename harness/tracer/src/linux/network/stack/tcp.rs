//! TCP sockets: listening, connecting, and the two halves of a stream.

use std::net::SocketAddrV4;

use rustix::event::PollFlags;
use rustix::io::{Errno, Result};
use swelkie_protocol::socket::{Address, Command, ConnectionError, ConnectionId, Timeouts, WINDOW};

use super::socket::State;
use super::{Kind, Route, SocketId, Stack, destination};

/// The size in bytes to which an empty receive buffer shrinks.
const IDLE_CAPACITY: usize = 64 << 10;

impl Stack {
    /// Makes a socket accept connections. The backlog is unlimited.
    pub(crate) fn listen(&mut self, id: SocketId) -> Result<()> {
        match self[id].state {
            _ if self[id].kind != Kind::Tcp => return Err(Errno::OPNOTSUPP),
            State::Listening => return Ok(()),
            State::Unconnected => {}
            _ => return Err(Errno::INVAL),
        }

        self.ensure_bound(id)?;
        if self.has_conflict(id, self[id].local) {
            return Err(Errno::ADDRINUSE);
        }
        self.forget_peer(id);
        self.ports.insert(Kind::Tcp, self[id].local.port(), id);
        self[id].state = State::Listening;
        self.report_listen(id);
        Ok(())
    }

    /// Returns the connection that [`Stack::accept`] would take, and the address of its peer.
    pub(crate) fn next_connection(&self, id: SocketId) -> Result<(SocketId, SocketAddrV4)> {
        let listener = &self[id];
        if listener.kind != Kind::Tcp {
            return Err(Errno::OPNOTSUPP);
        }
        if !listener.is_listening() {
            return Err(Errno::INVAL);
        }

        let &connection = listener.backlog.front().ok_or(Errno::AGAIN)?;
        let peer = self[connection].peer.expect("a connection has a peer");
        Ok((connection, peer))
    }

    /// Removes the [next connection](Stack::next_connection) from the backlog.
    pub(crate) fn accept(&mut self, id: SocketId) {
        if let Some(connection) = self[id].backlog.pop_front() {
            self.notify(connection);
        }
    }

    /// Starts to connect a TCP socket, or returns the result of an earlier attempt.
    ///
    /// # Errors
    /// Returns `EINPROGRESS` if an attempt has started, even if its result is already known, and
    /// `EALREADY` while it has no result.
    pub(crate) fn connect_stream(&mut self, id: SocketId, to: SocketAddrV4) -> Result<()> {
        let socket = &mut self[id];
        match socket.state {
            State::Unconnected => {
                self.start_connecting(id, destination(to))?;
                Err(Errno::INPROGRESS)
            }
            State::Connecting(_) => Err(Errno::ALREADY),
            State::Listening => Err(Errno::ISCONN),
            _ if socket.has_reported_connection => Err(Errno::ISCONN),
            State::Failed => {
                let error = socket.error.take().unwrap_or(Errno::CONNABORTED);
                self.forget_peer(id);
                Err(error)
            }
            State::Remote { .. } | State::Local(_) | State::Orphaned => {
                socket.has_reported_connection = true;
                Ok(())
            }
        }
    }

    fn start_connecting(&mut self, id: SocketId, to: SocketAddrV4) -> Result<()> {
        let source = self.source_ip(id, to)?;
        let route = self.route(to);
        if route == Route::Outside {
            self.report_unreachable(id, to);
            return Err(Errno::NETUNREACH);
        }
        self.ensure_bound(id).map_err(|_| Errno::ADDRNOTAVAIL)?;

        self.forget_peer(id);
        let socket = &mut self[id];
        socket.error = None;
        socket.local.set_ip(source);
        socket.peer = Some(to);

        match route {
            Route::Node(listener) => self.connect_remotely(id, listener),
            _ => self.connect_locally(id, to),
        }
        Ok(())
    }

    fn connect_remotely(&mut self, id: SocketId, to: Address) {
        let connection = ConnectionId::Outgoing(self.new_number());
        self.connections.insert(connection, id);
        self[id].state = State::Connecting(connection);
        self.commands.push(Command::Connect {
            id: connection,
            port: self[id].local.port(),
            to,
        });
        self.report_initial_timeouts(id);
    }

    fn connect_locally(&mut self, id: SocketId, to: SocketAddrV4) {
        match self.enqueue_connection(self[id].local, to, State::Local(id)) {
            Some(accepted) => self.notify(id).state = State::Local(accepted),
            None => {
                self.report_unreachable(id, to);
                self.fail(id, Errno::CONNREFUSED);
            }
        }
    }

    /// Adds a new socket to the backlog of the listener at `to`, if there is one.
    fn enqueue_connection(
        &mut self,
        from: SocketAddrV4,
        to: SocketAddrV4,
        state: State,
    ) -> Option<SocketId> {
        let listener = self.find_receiver(Kind::Tcp, from, to)?;
        let options = self[listener].options.clone();
        let id = self.open(Kind::Tcp);
        self.ports.insert_accepted(to.port(), id);

        let socket = &mut self[id];
        socket.options = options;
        socket.local = to;
        socket.peer = Some(from);
        socket.state = state;
        socket.has_reported_connection = true;

        let listener = self.notify(listener);
        listener.arrivals += 1;
        listener.backlog.push_back(id);
        Some(id)
    }

    /// Returns the number of bytes that [`Stack::send`] can take, which is at least 1.
    pub(crate) fn check_send(&mut self, id: SocketId) -> Result<usize> {
        let socket = &mut self[id];
        socket.check_error()?;
        if socket.is_write_shut || matches!(socket.state, State::Unconnected | State::Listening) {
            return Err(Errno::PIPE);
        }
        match self.send_window(id).free {
            0 => Err(Errno::AGAIN),
            free => Ok(free),
        }
    }

    /// Appends `data` to the outgoing stream, after [`Stack::check_send`] has allowed it.
    pub(crate) fn send(&mut self, id: SocketId, data: Vec<u8>) {
        if data.is_empty() {
            return;
        }
        match &mut self[id].state {
            State::Remote { id, credit } => {
                *credit -= data.len();
                let id = *id;
                let data = data.into();
                self.commands.push(Command::Send { id, data });
            }
            &mut State::Local(peer) => self.append(peer, &data),
            // The closed peer answers with a reset, which only the next call notices.
            _ => self.fail(id, Errno::CONNRESET),
        }
    }

    /// Returns up to `len` unread bytes of the stream. An empty result means the end of the stream,
    /// unless `len` is 0.
    pub(crate) fn peek(&mut self, id: SocketId, len: usize) -> Result<Vec<u8>> {
        let socket = &mut self[id];
        if !socket.received.is_empty() || socket.has_eof {
            let (front, back) = socket.received.as_slices();
            let front = &front[..len.min(front.len())];
            let back = &back[..(len - front.len()).min(back.len())];
            return Ok([front, back].concat());
        }

        socket.check_error()?;
        match socket.state {
            _ if socket.is_read_shut => Ok(Vec::new()),
            State::Unconnected | State::Listening => Err(Errno::NOTCONN),
            _ => Err(Errno::AGAIN),
        }
    }

    /// Discards the first `len` bytes that [`Stack::peek`] has returned. The peer may send more.
    pub(crate) fn consume(&mut self, id: SocketId, len: usize) {
        if len == 0 {
            return;
        }
        self.unread_bytes -= len;
        let received = &mut self[id].received;
        received.drain(..len);
        // An idle connection must not keep the memory of an earlier burst.
        if received.is_empty() {
            received.shrink_to(IDLE_CAPACITY);
        }

        match self[id].state {
            State::Remote { id, .. } => self.commands.push(Command::Consumed { id, len }),
            State::Local(peer) => _ = self.notify(peer),
            _ => {}
        }
    }

    /// Returns the events that `poll` reports for a socket of any kind.
    pub(crate) fn poll(&self, id: SocketId) -> PollFlags {
        let socket = &self[id];
        let has_input = socket.received.len() >= socket.options.receive_low_water_mark()
            || !socket.datagrams.is_empty()
            || !socket.backlog.is_empty();
        let is_writable = match socket.state {
            _ if socket.is_write_shut => true,
            State::Listening | State::Connecting(_) => false,
            _ => self.send_window(id).is_open(),
        };
        let is_unconnected = socket.kind == Kind::Tcp && socket.state == State::Unconnected;

        let mut events = PollFlags::empty();
        events.set(PollFlags::IN, has_input || socket.is_read_shut);
        events.set(PollFlags::OUT, is_writable);
        events.set(PollFlags::RDHUP, socket.is_read_shut);
        events.set(PollFlags::HUP, socket.has_hung_up() || is_unconnected);
        events.set(PollFlags::ERR, socket.error.is_some());
        events
    }

    fn send_window(&self, id: SocketId) -> Window {
        let socket = &self[id];
        match socket.state {
            State::Connecting(_) => Window::new(0, WINDOW),
            State::Remote { credit, .. } => Window::new(credit, WINDOW),
            State::Local(peer) => {
                let peer = &self[peer];
                let size = socket.options.send_buffer() + peer.options.receive_buffer();
                Window::new(size.saturating_sub(peer.received.len()), size)
            }
            // Accept at most one buffer of data. On Linux, the closed peer's reset would arrive
            // before more could be sent.
            State::Orphaned => {
                let size = socket.options.send_buffer().min(WINDOW);
                Window::new(size, size)
            }
            _ => Window::new(WINDOW, WINDOW),
        }
    }

    pub(super) fn shut_down_stream(
        &mut self,
        id: SocketId,
        reading: bool,
        writing: bool,
    ) -> Result<()> {
        match self[id].state {
            State::Unconnected => return Err(Errno::NOTCONN),
            _ if self[id].is_finished() => return Err(Errno::NOTCONN),
            State::Listening if !reading => return Ok(()),
            State::Listening => {
                self.stop_listening(id);
                self[id].is_write_shut = true;
            }
            State::Connecting(_) => {
                self.end_connection(id);
                self.fail(id, Errno::CONNRESET);
            }
            _ if !writing || self[id].is_write_shut => {}
            State::Remote { id, .. } => self.commands.push(Command::Shutdown { id }),
            State::Local(peer) => self.end_input(peer),
            State::Orphaned | State::Failed => {}
        }

        let socket = self.notify(id);
        socket.is_read_shut |= reading;
        socket.is_write_shut |= writing;
        Ok(())
    }

    /// Resets the connections that a listener has not accepted. Does nothing for other sockets.
    pub(super) fn stop_listening(&mut self, id: SocketId) {
        if !self[id].is_listening() {
            return;
        }
        self.report_unlisten(id);
        self[id].state = State::Unconnected;
        for connection in std::mem::take(&mut self[id].backlog) {
            self.reset_connection(connection);
            self.close(connection);
        }
    }

    /// Tells the peer, if there is one, that a socket is being closed.
    pub(super) fn end_connection(&mut self, id: SocketId) {
        let socket = &self[id];
        if !socket.received.is_empty() || socket.options.resets_on_close() {
            return self.reset_connection(id);
        }
        match socket.state {
            State::Connecting(id) | State::Remote { id, .. } => {
                self.connections.remove(&id);
                self.commands.push(Command::Close { id });
            }
            State::Local(peer) => {
                self.end_input(peer);
                self[peer].state = State::Orphaned;
            }
            _ => {}
        }
    }

    /// Sends a reset to the peer, if there is one.
    pub(super) fn reset_connection(&mut self, id: SocketId) {
        match std::mem::replace(&mut self[id].state, State::Unconnected) {
            State::Connecting(id) | State::Remote { id, .. } => {
                self.connections.remove(&id);
                self.commands.push(Command::Abort { id });
            }
            State::Local(peer) => self.fail(peer, Errno::CONNRESET),
            _ => {}
        }
    }

    fn append(&mut self, id: SocketId, data: &[u8]) {
        // A socket that has been shut down in both directions rejects data like a closed one.
        if self[id].has_hung_up() {
            self.reset_connection(id);
            return self.fail(id, Errno::CONNRESET);
        }

        let socket = self.notify(id);
        socket.arrivals += 1;
        socket.received.extend(data);
        self.unread_bytes += data.len();
    }

    fn end_input(&mut self, id: SocketId) {
        let socket = self.notify(id);
        socket.has_eof = true;
        socket.is_read_shut = true;
    }

    /// Ends a connection with an `error`. The data that has arrived can still be read.
    fn fail(&mut self, id: SocketId, error: Errno) {
        // Discard the data beyond the receive buffer, and any end of stream that follows it. On
        // Linux, they would still be in the sender's buffer, and be lost with the connection.
        let socket = &mut self[id];
        let unsent = socket
            .received
            .len()
            .saturating_sub(socket.options.receive_buffer());
        if unsent > 0 {
            socket.received.truncate(socket.options.receive_buffer());
            socket.has_eof = false;
            self.unread_bytes -= unsent;
        }

        let socket = self.notify(id);
        if !socket.is_finished() {
            let follows_eof = error == Errno::CONNRESET && socket.has_eof;
            socket.error = Some(if follows_eof { Errno::PIPE } else { error });
        }
        socket.state = State::Failed;
        socket.is_read_shut = true;
        socket.is_write_shut = true;
    }

    fn report_initial_timeouts(&mut self, id: SocketId) {
        if self[id].options.timeouts() != Timeouts::default() {
            self.report_timeouts(id);
        }
    }

    pub(super) fn report_timeouts(&mut self, id: SocketId) {
        let timeouts = self[id].options.timeouts();
        if let State::Connecting(id) | State::Remote { id, .. } = self[id].state {
            self.commands.push(Command::SetTimeouts { id, timeouts });
        }
    }

    pub(super) fn handle_connected(&mut self, connection: ConnectionId) {
        if let Some(&id) = self.connections.get(&connection) {
            self.notify(id).state = established(connection);
        }
    }

    pub(super) fn handle_incoming(&mut self, connection: ConnectionId, port: u16, from: Address) {
        let to = SocketAddrV4::new(self.ip(), port);
        match self.enqueue_connection(from.into(), to, established(connection)) {
            Some(id) => {
                self.connections.insert(connection, id);
                self.report_initial_timeouts(id);
            }
            None => self.commands.push(Command::Abort { id: connection }),
        }
    }

    pub(super) fn handle_data(&mut self, connection: ConnectionId, data: &[u8]) {
        if let Some(&id) = self.connections.get(&connection) {
            self.append(id, data);
        }
    }

    pub(super) fn handle_eof(&mut self, connection: ConnectionId) {
        if let Some(&id) = self.connections.get(&connection) {
            self.end_input(id);
        }
    }

    pub(super) fn handle_credit(&mut self, connection: ConnectionId, len: usize) {
        if let Some(&id) = self.connections.get(&connection)
            && let State::Remote { credit, .. } = &mut self.notify(id).state
        {
            *credit += len;
        }
    }

    pub(super) fn handle_failure(&mut self, connection: ConnectionId, error: ConnectionError) {
        let error = match error {
            ConnectionError::Refused => Errno::CONNREFUSED,
            ConnectionError::Reset => Errno::CONNRESET,
            ConnectionError::TimedOut => Errno::TIMEDOUT,
        };
        if let Some(id) = self.connections.remove(&connection) {
            self.fail(id, error);
        }
    }
}

fn established(id: ConnectionId) -> State {
    State::Remote { id, credit: WINDOW }
}

/// The room for outgoing data, in bytes.
struct Window {
    free: usize,
    size: usize,
}

impl Window {
    fn new(free: usize, size: usize) -> Window {
        Window { free, size }
    }

    /// Returns `true` if the socket counts as writable. As in Linux, a good part of the window must
    /// be free, so that a writer does not wake for every few bytes.
    fn is_open(&self) -> bool {
        self.free >= self.size / 4
    }
}
