//! A channel of JSON messages and file descriptors (`SCM_RIGHTS`) over a Unix stream socket.
//!
//! A frame is the length of a JSON value, followed by the value. File descriptors are sent with the
//! first byte of a frame. The receiver never reads past the end of a frame, so descriptors cannot
//! be attributed to the wrong message, and the socket is readable while a message is pending.
//!
//! Sending never blocks: data that does not fit is queued until the socket is writable. If both
//! sides could block in `sendmsg`, they could deadlock. The socket holds only 8 KiB on macOS.

use std::collections::VecDeque;
use std::io::{self, IoSlice, IoSliceMut};
use std::marker::PhantomData;
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;

use rustix::event::{PollFd, PollFlags};
use rustix::io::{Errno, FdFlags, fcntl_setfd};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, ReturnFlags, SendAncillaryBuffer,
    SendAncillaryMessage, SendFlags, recvmsg, sendmsg,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{linux, platform};

/// The maximum number of file descriptors per message: stdin, stdout and stderr.
const MAX_FDS: usize = 3;
/// The size of a frame's length prefix in bytes. The prefix is a native `usize`, which is safe
/// because both ends run the same executable.
const HEADER_LEN: usize = size_of::<usize>();

/// One end of a channel, which sends messages of type `S` and receives messages of type `R`.
pub(super) struct Channel<S, R> {
    socket: OwnedFd,
    unsent: VecDeque<Frame>,
    /// The received part of the next frame.
    incoming: Frame,
    /// `true` if the kernel has discarded descriptors of `incoming`.
    lost_fds: bool,
    types: PhantomData<(S, R)>,
}

#[derive(Default)]
struct Frame {
    bytes: Vec<u8>,
    fds: Vec<OwnedFd>,
}

impl Frame {
    /// Returns the number of bytes that are missing from the header or, after that, the payload.
    fn missing_len(&self) -> usize {
        let header = self.bytes.first_chunk().copied();
        HEADER_LEN + header.map_or(0, usize::from_ne_bytes) - self.bytes.len()
    }
}

/// The result of a nonblocking receive.
pub(super) enum Received<R> {
    /// A message and its file descriptors, or `EMFILE` if they exceeded the open file limit.
    Message(R, io::Result<Vec<OwnedFd>>),
    /// No complete message is available yet.
    Empty,
    /// The peer has closed the socket.
    Closed,
}

/// Creates a socket pair with `FD_CLOEXEC`.
pub(super) fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    let (local, remote) = platform::with_spawn_lock(UnixStream::pair)?;
    Ok((local.into(), remote.into()))
}

impl<S: Serialize, R: DeserializeOwned> Channel<S, R> {
    pub(super) fn new(socket: OwnedFd) -> io::Result<Channel<S, R>> {
        platform::set_nonblocking(&socket)?;
        Ok(Channel {
            socket,
            unsent: VecDeque::new(),
            incoming: Frame::default(),
            lost_fds: false,
            types: PhantomData,
        })
    }

    pub(super) fn fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }

    /// Returns a poll entry that is ready when `receive` or `flush` can make progress.
    pub(super) fn poll_fd(&self) -> PollFd<'_> {
        let mut events = PollFlags::IN;
        events.set(PollFlags::OUT, self.has_unsent());
        PollFd::new(&self.socket, events)
    }

    /// Sends a message, and queues the part that does not fit in the socket buffer.
    ///
    /// # Errors
    /// Returns `BrokenPipe` if the peer has closed the socket.
    pub(super) fn send(&mut self, message: &S, fds: Vec<OwnedFd>) -> io::Result<()> {
        let payload = serde_json::to_vec(message)?;
        let bytes = [&payload.len().to_ne_bytes(), &payload[..]].concat();
        self.unsent.push_back(Frame { bytes, fds });
        self.flush()
    }

    /// Returns `true` if data is queued until the socket is writable.
    pub(super) fn has_unsent(&self) -> bool {
        !self.unsent.is_empty()
    }

    /// Sends queued data until the socket buffer is full.
    ///
    /// # Errors
    /// Returns `BrokenPipe` if the peer has closed the socket. Any error discards the queue.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        while let Some(frame) = self.unsent.front_mut() {
            match send_part(self.socket.as_fd(), frame) {
                Ok(len) if len == frame.bytes.len() => {
                    self.unsent.pop_front();
                }
                Ok(len) => {
                    // The descriptors were sent with the first byte.
                    frame.bytes.drain(..len);
                    frame.fds.clear();
                }
                // Linux returns `ETOOMANYREFS` if too many descriptors are in flight. macOS returns
                // `EMSGSIZE` if the buffer has no room for them. Retry after the peer has read.
                Err(Errno::AGAIN | Errno::TOOMANYREFS | Errno::MSGSIZE) => break,
                Err(error) => {
                    self.unsent.clear();
                    return match error {
                        Errno::CONNRESET | Errno::NOTCONN => Err(Errno::PIPE.into()),
                        _ => Err(error.into()),
                    };
                }
            }
        }
        Ok(())
    }

    /// Receives the next message without blocking.
    ///
    /// # Errors
    /// Returns an error if `recvmsg` fails or the frame cannot be deserialized, which is a bug.
    pub(super) fn receive(&mut self) -> io::Result<Received<R>> {
        while self.incoming.missing_len() > 0 {
            match self.receive_part() {
                // `ECONNRESET` means that the peer exited with unread messages in its queue.
                Ok(0) | Err(Errno::CONNRESET) => return Ok(Received::Closed),
                Ok(_) => {}
                Err(Errno::AGAIN) => return Ok(Received::Empty),
                Err(error) => return Err(error.into()),
            }
        }

        let frame = std::mem::take(&mut self.incoming);
        let fds = if std::mem::take(&mut self.lost_fds) {
            Err(Errno::MFILE.into())
        } else {
            Ok(frame.fds)
        };
        let message = serde_json::from_slice(&frame.bytes[HEADER_LEN..])?;
        Ok(Received::Message(message, fds))
    }

    /// Reads once into the incoming frame. Returns the number of bytes.
    fn receive_part(&mut self) -> rustix::io::Result<usize> {
        let mut buffer = [0; 4096];
        // Reading beyond the frame could take descriptors that belong to the next one.
        let len = self.incoming.missing_len().min(buffer.len());
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_FDS))];
        let mut ancillary = RecvAncillaryBuffer::new(&mut space);
        let received = rustix::io::retry_on_intr(|| {
            let slices = &mut [IoSliceMut::new(&mut buffer[..len])];
            recvmsg(&self.socket, slices, &mut ancillary, linux::recv_flags())
        })?;

        self.incoming.bytes.extend(&buffer[..received.bytes]);
        // `CTRUNC` means that the kernel has discarded descriptors, as at the open file limit.
        self.lost_fds |= received.flags.contains(ReturnFlags::CTRUNC);
        for control_message in ancillary.drain() {
            if let RecvAncillaryMessage::ScmRights(fds) = control_message {
                for fd in fds {
                    // Only Linux sets close-on-exec while it receives a descriptor.
                    fcntl_setfd(&fd, FdFlags::CLOEXEC)?;
                    self.incoming.fds.push(fd);
                }
            }
        }
        Ok(received.bytes)
    }
}

/// Sends a prefix of `frame` with all of its descriptors. Returns the number of bytes.
///
/// This relies on the process to ignore SIGPIPE, as Rust programs and the supervisor do.
fn send_part(socket: BorrowedFd, frame: &Frame) -> rustix::io::Result<usize> {
    let fds: Vec<BorrowedFd> = frame.fds.iter().map(AsFd::as_fd).collect();
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(MAX_FDS))];
    let mut ancillary = SendAncillaryBuffer::new(&mut space);
    if !fds.is_empty() {
        let fits = ancillary.push(SendAncillaryMessage::ScmRights(&fds));
        assert!(fits, "a message carries at most {MAX_FDS} file descriptors");
    }
    let slices = [IoSlice::new(&frame.bytes)];
    rustix::io::retry_on_intr(|| sendmsg(socket, &slices, &mut ancillary, SendFlags::empty()))
}

#[cfg(test)]
mod tests {
    use std::fs::File;

    use super::*;

    fn channels() -> [Channel<String, String>; 2] {
        <[OwnedFd; 2]>::from(pair().unwrap()).map(|socket| Channel::new(socket).unwrap())
    }

    fn open_fds(count: usize) -> Vec<OwnedFd> {
        let open = |_| File::open("/dev/null").unwrap().into();
        (0..count).map(open).collect()
    }

    #[test]
    fn descriptors_stay_with_their_message() {
        let [mut sender, mut receiver] = channels();
        let sent = [(1, 0), (1, 3), (1 << 20, 2), (0, 0), (5000, 1), (1, 0)];
        for (len, fds) in sent {
            sender.send(&"x".repeat(len), open_fds(fds)).unwrap();
        }
        assert!(sender.has_unsent());
        let mut received = Vec::new();
        while received.len() < sent.len() {
            sender.flush().unwrap();
            if let Received::Message(text, fds) = receiver.receive().unwrap() {
                let fds = fds.unwrap();
                for fd in &fds {
                    assert_eq!(rustix::io::fcntl_getfd(fd), Ok(FdFlags::CLOEXEC));
                }
                received.push((text.len(), fds.len()));
            }
        }
        assert_eq!(received, sent);
    }

    #[test]
    fn reports_close_within_a_frame() {
        let [mut sender, mut receiver] = channels();
        sender.send(&"x".repeat(1 << 20), Vec::new()).unwrap();
        assert!(matches!(receiver.receive().unwrap(), Received::Empty));
        rustix::net::shutdown(sender.fd(), rustix::net::Shutdown::Write).unwrap();
        assert!(matches!(receiver.receive().unwrap(), Received::Closed));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn reports_discarded_descriptors() {
        let [sender, mut receiver] = channels();
        // More descriptors than the receiver has room for have the same effect as the file limit.
        let fds = [sender.fd(); 32];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(32))];
        let mut ancillary = SendAncillaryBuffer::new(&mut space);
        assert!(ancillary.push(SendAncillaryMessage::ScmRights(&fds)));
        let header = 2_usize.to_ne_bytes();
        let frame = [IoSlice::new(&header), IoSlice::new(b"\"\"")];
        sendmsg(sender.fd(), &frame, &mut ancillary, SendFlags::empty()).unwrap();
        let received = receiver.receive().unwrap();
        assert!(matches!(received, Received::Message(_, Err(_))));
    }
}
