//! A channel of JSON messages and file descriptors (`SCM_RIGHTS`) over a `SOCK_SEQPACKET` socket.
//!
//! Sending never blocks: a packet that does not fit is queued until the socket is writable. If both
//! sides could block in `sendmsg`, they could deadlock.

use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut};
use std::marker::PhantomData;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use rustix::io::Errno;
use rustix::net::{
    AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, ReturnFlags,
    SendAncillaryBuffer, SendAncillaryMessage, SendFlags, SocketFlags, SocketType, recvmsg,
    sendmsg, socketpair, sockopt,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::platform;

/// The maximum number of file descriptors per packet: stdin, stdout and stderr.
const MAX_FDS: usize = 3;
/// The maximum packet size in bytes. The kernel's limit may be lower or higher.
const MAX_PACKET_SIZE: usize = 512 * 1024;

/// One end of a channel, which sends messages of type `S` and receives messages of type `R`.
pub(super) struct Channel<S, R> {
    socket: OwnedFd,
    unsent: VecDeque<Packet>,
    buffer: Vec<u8>,
    types: PhantomData<(S, R)>,
}

struct Packet {
    payload: Vec<u8>,
    fds: Vec<OwnedFd>,
}

/// The result of a nonblocking receive.
pub(super) enum Received<R> {
    /// A message and its file descriptors.
    Message(R, Vec<OwnedFd>),
    /// No message is available yet.
    Empty,
    /// The peer has closed the socket.
    Closed,
}

/// Creates a socket pair with `SOCK_CLOEXEC`.
pub(super) fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    let (local, remote) = socketpair(
        AddressFamily::UNIX,
        SocketType::SEQPACKET,
        SocketFlags::CLOEXEC,
        None,
    )?;
    Ok((local, remote))
}

impl<S: Serialize, R: DeserializeOwned> Channel<S, R> {
    pub(super) fn new(socket: OwnedFd) -> io::Result<Channel<S, R>> {
        platform::set_nonblocking(&socket)?;
        // Allow long command lines. The kernel caps the size at `net.core.wmem_max`.
        sockopt::set_socket_send_buffer_size(&socket, MAX_PACKET_SIZE)?;
        Ok(Channel {
            socket,
            unsent: VecDeque::new(),
            buffer: vec![0; MAX_PACKET_SIZE],
            types: PhantomData,
        })
    }

    pub(super) fn fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }

    /// Sends a message, or queues it if the socket buffer is full.
    ///
    /// # Errors
    /// Returns `EMSGSIZE` if the message does not fit in a packet, in which case the channel
    /// remains usable. Also returns an error if the peer has closed the socket.
    pub(super) fn send(&mut self, message: &S, fds: Vec<OwnedFd>) -> io::Result<()> {
        let payload = serde_json::to_vec(message)?;
        if payload.len() > MAX_PACKET_SIZE {
            return Err(Errno::MSGSIZE.into());
        }
        let packet = Packet { payload, fds };
        if !self.unsent.is_empty() || !self.try_send(&packet)? {
            self.unsent.push_back(packet);
        }
        Ok(())
    }

    /// Returns `true` if packets are queued until the socket is writable.
    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Sends queued packets until the socket buffer is full.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        while let Some(packet) = self.unsent.pop_front() {
            if !self.try_send(&packet)? {
                self.unsent.push_front(packet);
                break;
            }
        }
        Ok(())
    }

    /// Tries to send a packet. Returns `false` if the call would block.
    fn try_send(&self, packet: &Packet) -> io::Result<bool> {
        let fds: Vec<BorrowedFd> = packet.fds.iter().map(AsFd::as_fd).collect();
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_FDS))];
        let mut ancillary = SendAncillaryBuffer::new(&mut space);
        if !fds.is_empty() {
            let fits = ancillary.push(SendAncillaryMessage::ScmRights(&fds));
            assert!(fits, "a packet carries at most {MAX_FDS} file descriptors");
        }
        let sent = rustix::io::retry_on_intr(|| {
            sendmsg(
                &self.socket,
                &[IoSlice::new(&packet.payload)],
                &mut ancillary,
                SendFlags::NOSIGNAL,
            )
        });
        match sent {
            // Too many file descriptors are in flight. Retry after the peer has received some.
            Err(Errno::TOOMANYREFS) => Ok(false),
            sent => Ok(platform::would_block(sent)?.is_some()),
        }
    }

    /// Receives the next message without blocking.
    ///
    /// # Errors
    /// Returns an error if `recvmsg` fails or the packet cannot be deserialized, which is a bug.
    pub(super) fn receive(&mut self) -> io::Result<Received<R>> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_FDS))];
        let mut ancillary = RecvAncillaryBuffer::new(&mut space);
        let received = rustix::io::retry_on_intr(|| {
            recvmsg(
                &self.socket,
                &mut [IoSliceMut::new(&mut self.buffer)],
                &mut ancillary,
                RecvFlags::CMSG_CLOEXEC,
            )
        });
        let message = match received {
            // The peer exited with unread messages in its queue.
            Err(Errno::CONNRESET) => return Ok(Received::Closed),
            received => match platform::would_block(received)? {
                None => return Ok(Received::Empty),
                Some(message) if message.bytes == 0 => return Ok(Received::Closed),
                Some(message) => message,
            },
        };
        assert!(
            !message.flags.contains(ReturnFlags::TRUNC),
            "a packet is shorter than {MAX_PACKET_SIZE} bytes"
        );
        let mut fds = Vec::new();
        for control_message in ancillary.drain() {
            if let RecvAncillaryMessage::ScmRights(rights) = control_message {
                fds.extend(rights);
            }
        }
        let value = serde_json::from_slice(&self.buffer[..message.bytes])?;
        Ok(Received::Message(value, fds))
    }
}
