//! One end of a TCP connection: its handshake, flow control, timeouts and closing.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use swelkie_protocol::socket::{
    Address, ConnectionError, ConnectionId, Event, Keepalive, Timeouts, WINDOW,
};
use swelkie_protocol::{Rng, Time};

use super::Action;
use super::segment::{CONNECT_SEQ, Content, EndId, Frame, ResetCause, Segment, Tcp};
use super::stream::{RETRY_INTERVAL, Receiver, Sender};

/// The maximum size of the data in one segment, in bytes. A smaller write is sent as a single
/// segment, so that the pattern of a fault can match it.
const MAX_SEGMENT_LEN: usize = 64 * 1024;
/// The amount of consumed data at which *credit* is returned to the sender. Credit is the
/// permission to send that many more bytes.
const CREDIT_BATCH: usize = WINDOW / 4;

/// The time after which Linux gives up on a connect, with the default `tcp_syn_retries`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(127);
/// The time after which Linux gives up on unacknowledged data, with the default `tcp_retries2`.
const DATA_TIMEOUT: Duration = Duration::from_secs(924);

/// The timing of the probes that a sender sends while its window is full. Without probes, it would
/// wait forever for credit from a peer that has lost the connection.
const WINDOW_PROBES: Keepalive = Keepalive {
    idle: RETRY_INTERVAL,
    interval: RETRY_INTERVAL,
    count: (DATA_TIMEOUT.as_millis() / RETRY_INTERVAL.as_millis()) as u32,
};

/// Collects the segments and events of one end.
pub(super) struct Outbox<'a> {
    pub end: EndId,
    pub local: Address,
    pub remote: Address,
    pub actions: &'a mut VecDeque<Action>,
}

impl Outbox<'_> {
    pub(super) fn send(&mut self, tcp: Tcp) {
        self.actions.push_back(Action::Transmit(Segment {
            from: self.local,
            to: self.remote,
            content: Content::Tcp(self.end, tcp),
        }));
    }

    pub(super) fn notify(&mut self, event: Event) {
        let node = self.local.node;
        self.actions.push_back(Action::Notify { node, event });
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Connecting,
    Established,
    /// The node has closed the socket, but the data that it wrote is still delivered.
    Closed,
    /// The connection has failed or was aborted. The socket must be discarded.
    Dead,
}

/// One end of a connection. Call [`Socket::poll`] after every other method.
pub(super) struct Socket {
    id: ConnectionId,
    state: State,
    sender: Sender,
    receiver: Receiver,
    has_sent_fin: bool,

    /// The bytes that were sent, and for which the peer has not returned credit.
    window_used: usize,
    /// The time since which the window has been full without a sign that the peer is reading.
    closed_since: Option<Time>,
    /// The bytes that the node was given, and has not consumed.
    unconsumed: usize,
    /// The bytes that the node has consumed, and for which no credit has been returned.
    consumed: usize,
    /// `true` if the node has consumed anything since the peer's last probe.
    has_read: bool,

    timeouts: Timeouts,
    last_heard: Time,
    /// The number of probes since `last_heard`.
    probes: u32,
    last_probe: Time,
}

impl Socket {
    fn new(now: Time, id: ConnectionId, state: State, sender: Sender) -> Socket {
        Socket {
            id,
            state,
            sender,
            receiver: Receiver::new(),
            has_sent_fin: false,
            window_used: 0,
            closed_since: None,
            unconsumed: 0,
            consumed: 0,
            has_read: false,
            timeouts: Timeouts::default(),
            last_heard: now,
            probes: 0,
            last_probe: now,
        }
    }

    /// Creates the client's end, which begins the handshake.
    pub(super) fn connect(now: Time, id: ConnectionId) -> Socket {
        let mut sender = Sender::new(CONNECT_SEQ);
        sender.push(now, Frame::Connect);
        Socket::new(now, id, State::Connecting, sender)
    }

    /// Creates the server's end, once the handshake is complete.
    pub(super) fn accept(now: Time, id: ConnectionId) -> Socket {
        Socket::new(now, id, State::Established, Sender::new(CONNECT_SEQ + 1))
    }

    pub(super) fn id(&self) -> ConnectionId {
        self.id
    }

    pub(super) fn is_connecting(&self) -> bool {
        self.state == State::Connecting
    }

    /// Returns `true` if the node can use the connection.
    pub(super) fn is_established(&self) -> bool {
        self.state == State::Established
    }

    pub(super) fn is_dead(&self) -> bool {
        self.state == State::Dead
    }

    /// Returns `true` if the node has closed the socket, and the peer has received everything.
    pub(super) fn is_finished(&self) -> bool {
        self.state == State::Closed && self.sender.unacked_since().is_none()
    }

    pub(super) fn set_timeouts(&mut self, timeouts: Timeouts) {
        self.timeouts = timeouts;
    }

    pub(super) fn write(&mut self, now: Time, mut data: Bytes) {
        if !self.is_established() || self.has_sent_fin {
            return;
        }
        self.window_used += data.len();
        if self.window_used >= WINDOW {
            self.closed_since.get_or_insert(now);
        }

        while !data.is_empty() {
            let piece = data.split_to(data.len().min(MAX_SEGMENT_LEN));
            self.sender.push(now, Frame::Data(piece));
        }
    }

    pub(super) fn consume(&mut self, now: Time, len: usize) {
        let len = len.min(self.unconsumed);
        self.unconsumed -= len;
        self.consumed += len;
        self.has_read = true;
        if self.consumed >= CREDIT_BATCH {
            let credit = std::mem::take(&mut self.consumed);
            self.sender.push(now, Frame::Credit(credit));
        }
    }

    pub(super) fn shut_down(&mut self, now: Time) {
        if self.is_established() && !self.has_sent_fin {
            self.has_sent_fin = true;
            self.sender.push(now, Frame::Fin);
        }
    }

    pub(super) fn close(&mut self, now: Time) {
        if self.is_connecting() {
            self.state = State::Dead;
            return;
        }

        // Return the credit for unread data. A peer that is blocked on a full window can then send
        // again, and learns from the resulting reset that the socket is closed.
        self.consume(now, self.unconsumed);
        self.shut_down(now);
        self.state = State::Closed;
    }

    /// Discards the socket and tells the peer, but not the node.
    pub(super) fn abort(&mut self, cause: ResetCause, out: &mut Outbox) {
        self.state = State::Dead;
        out.send(Tcp::Reset { cause, seq: None });
    }

    /// Handles a segment from the peer.
    pub(super) fn receive(&mut self, now: Time, tcp: Tcp, out: &mut Outbox) {
        self.last_heard = now;
        self.probes = 0;

        match tcp {
            Tcp::Frame {
                frame: Frame::Connect,
                ..
            } => out.send(Tcp::Accept),
            Tcp::Frame { seq, frame, .. } => {
                self.receiver.insert(seq, frame);
                out.send(Tcp::Ack { seq });
            }
            Tcp::Ack { seq } => self.sender.on_ack(now, seq),
            Tcp::Accept if self.is_connecting() => {
                self.state = State::Established;
                self.sender.on_ack(now, CONNECT_SEQ);
                self.sender.push(now, Frame::Established);
                out.notify(Event::Connected { id: self.id });
            }
            Tcp::Probe => {
                let has_read = std::mem::take(&mut self.has_read);
                out.send(Tcp::ProbeAck { has_read });
            }
            // The peer is reading, so restart the timeout of the full window. The window is still
            // full here only because credit is returned in batches. On Linux, the read would
            // already have opened the window.
            Tcp::ProbeAck { has_read: true } if self.closed_since.is_some() => {
                self.closed_since = Some(now);
            }
            Tcp::Reset { .. } if self.is_connecting() => self.fail(ConnectionError::Refused, out),
            // Ignore these, because they answer a duplicate of the connect.
            Tcp::Accept
            | Tcp::Reset {
                seq: Some(CONNECT_SEQ),
                ..
            } => {}
            Tcp::Reset { .. } => self.fail(ConnectionError::Reset, out),
            Tcp::ProbeAck { .. } => {}
        }
    }

    /// Handles the loss of the frame `seq`, or of its answer.
    pub(super) fn on_loss(&mut self, now: Time, seq: u64) {
        self.sender.on_loss(now, seq);
    }

    /// Does everything that is due at `now`.
    pub(super) fn poll(&mut self, now: Time, rng: &mut Rng, out: &mut Outbox) {
        while !self.is_dead()
            && let Some(frame) = self.receiver.poll_read(now, rng)
        {
            self.read(frame, out);
        }
        if self.is_dead() {
            return;
        }

        let limits = [self.give_up_at(), self.window_expires_at()];
        if limits.into_iter().flatten().any(|time| time <= now) {
            self.time_out(out);
            return;
        }
        while let Some(tcp) = self.sender.poll_transmit(now) {
            out.send(tcp);
        }
        if self.next_probe().is_some_and(|time| time <= now) {
            self.probe(now, out);
        }
    }

    /// Returns the time at which [`Socket::poll`] next has something to do.
    pub(super) fn next_deadline(&self) -> Option<Time> {
        let deadlines = [
            self.receiver.resume_at(),
            self.sender.next_retry(),
            self.give_up_at(),
            self.window_expires_at(),
            self.next_probe(),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Passes the next frame of the incoming stream to the node.
    fn read(&mut self, frame: Frame, out: &mut Outbox) {
        let id = self.id;
        match frame {
            Frame::Data(_) if self.state == State::Closed => self.abort(ResetCause::NoSocket, out),
            _ if self.state == State::Closed => {}
            Frame::Data(data) => {
                self.unconsumed += data.len();
                out.notify(Event::Data { id, data });
            }
            Frame::Credit(len) => {
                self.window_used -= len;
                self.closed_since = (self.window_used >= WINDOW).then_some(self.last_heard);
                out.notify(Event::Credit { id, len });
            }
            Frame::Fin => out.notify(Event::Eof { id }),
            Frame::Connect | Frame::Established => {}
        }
    }

    /// Discards the socket and tells the node, but not the peer.
    fn fail(&mut self, error: ConnectionError, out: &mut Outbox) {
        if self.state != State::Closed {
            // First pass on the data that arrived before the failure, some of which may have been
            // held back to split a read.
            while let Some(frame) = self.receiver.pop() {
                self.read(frame, out);
            }
            out.notify(Event::Failed { id: self.id, error });
        }
        self.state = State::Dead;
    }

    fn time_out(&mut self, out: &mut Outbox) {
        self.fail(ConnectionError::TimedOut, out);
        self.abort(ResetCause::TimedOut, out);
    }

    /// Returns the time at which the connection fails unless a frame is acknowledged.
    fn give_up_at(&self) -> Option<Time> {
        let default = if self.is_connecting() {
            CONNECT_TIMEOUT
        } else {
            DATA_TIMEOUT
        };
        Some(self.sender.unacked_since()? + self.timeouts.user_timeout.unwrap_or(default))
    }

    /// Returns the time at which the connection fails unless the peer reads. As in Linux, the user
    /// timeout also applies to a peer that answers probes, but keeps its window closed.
    fn window_expires_at(&self) -> Option<Time> {
        // The timeout does not apply to a closed socket. It sends no probes, so it cannot tell a
        // slow reader from a stuck one.
        if !self.is_established() {
            return None;
        }
        Some(self.closed_since? + self.timeouts.user_timeout?)
    }

    /// Returns the timing of probes. There are none while retransmissions test the peer anyway.
    fn probing(&self) -> Option<Keepalive> {
        if !self.is_established() || self.sender.unacked_since().is_some() {
            None
        } else if self.window_used >= WINDOW {
            Some(WINDOW_PROBES)
        } else {
            self.timeouts.keepalive
        }
    }

    fn next_probe(&self) -> Option<Time> {
        let probing = self.probing()?;
        Some(match self.probes {
            0 => self.last_heard + probing.idle,
            _ => self.last_probe + probing.interval,
        })
    }

    /// Sends a probe, or fails if the earlier ones went unanswered.
    fn probe(&mut self, now: Time, out: &mut Outbox) {
        // As in Linux, the user timeout overrides the number of probes.
        let has_expired = match self.timeouts.user_timeout {
            Some(timeout) => self.probes > 0 && now - self.last_heard >= timeout,
            None => self.probing().is_some_and(|each| self.probes >= each.count),
        };
        if has_expired {
            self.time_out(out);
            return;
        }

        self.probes += 1;
        self.last_probe = now;
        out.send(Tcp::Probe);
    }
}
