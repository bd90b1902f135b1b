//! The kernel object behind the file descriptor of a simulated socket.
//!
//! A placeholder is a Unix stream socket whose other end the tracer holds. It carries no data of
//! the program. It lets the kernel handle `dup`, `fork`, `close`, `epoll` and the passing of file
//! descriptors, while the tracer keeps its readiness equal to that of the simulated socket. The
//! table shows how each event is raised and cleared:
//!
//! | Event | Raised by the tracer's end | Cleared by the program's end |
//! |---|---|---|
//! | readable | sending a byte, the *mark*, per arrival | receiving the marks |
//! | writable | receiving the *plug* | sending a plug that fills the send buffer |
//! | end of input | shutting down for writing | |
//! | hangup | closing | |
//! | error | closing with an unread byte, the *anchor* | reading `SO_ERROR` |
//!
//! The tracer never holds the program's end, so it sees a hangup when the program closes its last
//! file descriptor. The tracer can still clear events without holding that end. A socket ceases to
//! be ready only during a system call of the program, and the tracer can inject further calls
//! there.

use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::fs::MetadataExt as _;

use rustix::buffer::spare_capacity;
use rustix::event::{PollFlags, Timespec, epoll};
use rustix::io::{Errno, Result};
use rustix::net::{
    self, AddressFamily, RecvFlags, SendFlags, Shutdown, SocketAddrUnix, SocketFlags, SocketType,
};

use super::stack::SocketId;
use crate::system::calls::call::Call;
use crate::system::kernel::inject::{Injector, SCRATCH};
use crate::system::kernel::{fence, proc};
use crate::system::time::vdso;

/// The value of `SO_SNDBUF`, which the kernel doubles. A Unix socket is writable while its unread
/// data takes up at most a quarter of the doubled value, including about 1 KiB of overhead per
/// send.
const SEND_BUFFER: i32 = 8_192;
const PLUG_LEN: usize = 4_096;
const ANCHOR_LEN: usize = 1;
/// The largest number of unread marks, which must fit into the default send buffer.
const MAX_MARKS: usize = 128;

/// The tracer's side of all placeholders of a node.
pub(super) struct Switchboard {
    /// The socket to which new placeholders connect. With `socketpair`, the tracer would need
    /// `pidfd_getfd` to obtain its end, and some hosts deny that call.
    listener: OwnedFd,
    /// The `struct sockaddr_un` of `listener`.
    address: Vec<u8>,
    /// An epoll instance that reports hangups of the tracer's ends.
    pub(super) hangups: OwnedFd,
}

impl Switchboard {
    pub(super) fn new() -> Result<Switchboard> {
        const BACKLOG: i32 = 16;

        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        let listener = net::socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)?;
        // The kernel chooses an unused abstract name.
        net::bind(&listener, &SocketAddrUnix::new_unnamed())?;
        net::listen(&listener, BACKLOG)?;

        let bound = SocketAddrUnix::try_from(net::getsockname(&listener)?)?;
        let name = bound.abstract_name().ok_or(Errno::ADDRNOTAVAIL)?;
        let family = (libc::AF_UNIX as u16).to_ne_bytes();
        Ok(Switchboard {
            listener,
            address: [&family[..], &[0], name].concat(),
            hangups: epoll::create(epoll::CreateFlags::CLOEXEC)?,
        })
    }

    /// Turns the new Unix socket `fd` of the calling process into the placeholder of socket `id`.
    pub(super) fn connect(
        &self,
        call: &Call,
        injector: &mut Injector,
        fd: i32,
        id: SocketId,
    ) -> Result<Placeholder> {
        let address = injector.stage(&self.address);
        let address_len = self.address.len() as u64;
        injector.syscall(libc::SYS_connect, &[fd as u64, address, address_len])?;
        let end = self.accept_from(call)?;
        fence::cover(&end);
        let key = epoll::EventData::new_u64(id.0);
        epoll::add(&self.hangups, &end, key, epoll::EventFlags::HUP)?;

        let size = injector.stage(&SEND_BUFFER.to_ne_bytes());
        let level = libc::SOL_SOCKET as u64;
        let name = libc::SO_SNDBUF as u64;
        let size_len = size_of::<i32>() as u64;
        injector.syscall(
            libc::SYS_setsockopt,
            &[fd as u64, level, name, size, size_len],
        )?;
        send_filler(injector, fd, ANCHOR_LEN)?;

        Ok(Placeholder {
            inode: proc::fd_metadata(call.tid, fd).ok_or(Errno::ACCESS)?.ino(),
            end: Some(end),
            last_fd: fd,
            events: PollFlags::OUT,
            marks: 0,
            marked_arrivals: 0,
        })
    }

    /// Accepts the connection of the calling process. Other connections are dropped, because any
    /// process on the host can connect to the listener.
    fn accept_from(&self, call: &Call) -> Result<OwnedFd> {
        loop {
            let end = net::accept_with(&self.listener, SocketFlags::CLOEXEC)?;
            let peer = net::sockopt::socket_peercred(&end)?;
            if peer.pid.as_raw_nonzero().get() == call.process {
                return Ok(end);
            }
        }
    }

    /// Returns the sockets whose placeholders have a hangup on the tracer's end, in the order of
    /// their ids. `limit` must be at least the number of such sockets.
    pub(super) fn hung_up(&self, limit: usize) -> Vec<SocketId> {
        let mut events = Vec::with_capacity(limit.max(1));
        let no_wait = Timespec::default();
        _ = epoll::wait(&self.hangups, spare_capacity(&mut events), Some(&no_wait));

        let mut ids: Vec<_> = events
            .iter()
            .map(|event| SocketId(event.data.u64()))
            .collect();
        ids.sort_unstable();
        ids
    }

    /// Stops watching a placeholder that the program has closed.
    pub(super) fn disconnect(&self, placeholder: &mut Placeholder) {
        if let Some(end) = placeholder.end.take() {
            _ = epoll::delete(&self.hangups, end.as_fd());
        }
    }
}

pub(super) struct Placeholder {
    /// The inode of the program's end, which identifies it in any process.
    pub(super) inode: u64,
    /// The tracer's end, or `None` after a hangup.
    end: Option<OwnedFd>,
    /// The file descriptor through which the program has used its end last.
    pub(super) last_fd: i32,
    /// The events that the kernel reports for the program's end.
    pub(super) events: PollFlags,
    /// The number of marks that the program's end has not received.
    marks: usize,
    /// The number of *arrivals*, the times that data or a connection had reached the simulated
    /// socket, when the last mark was sent.
    marked_arrivals: u64,
}

impl Placeholder {
    /// Returns `true` if the tracer has given up its end. The placeholder then stays ready, and
    /// the tracer no longer sees when it is closed.
    pub(super) fn is_detached(&self) -> bool {
        self.end.is_none()
    }

    /// Makes the placeholder readable or writable if `events`, the current events of its socket,
    /// say so.
    pub(super) fn raise(&mut self, events: PollFlags, arrivals: u64) {
        let Some(end) = &self.end else {
            return;
        };
        let missing = events - self.events;

        if missing.contains(PollFlags::OUT) {
            // Receive the old anchor and the plug. The new anchor that was sent after the plug
            // stays unread.
            _ = net::recv(end, &mut [0; ANCHOR_LEN + PLUG_LEN], RecvFlags::DONTWAIT);
            self.events |= PollFlags::OUT;
        }

        let is_new = self.marks == 0 || arrivals != self.marked_arrivals;
        if missing.contains(PollFlags::RDHUP) {
            _ = net::shutdown(end, Shutdown::Write);
            self.events |= PollFlags::IN | PollFlags::RDHUP;
        } else if has_input(events) && is_new && self.marks < MAX_MARKS {
            let sent = net::send(end, &[0], SendFlags::DONTWAIT | SendFlags::NOSIGNAL);
            self.marks += sent.unwrap_or(0);
            self.marked_arrivals = arrivals;
            self.events |= PollFlags::IN;
        }
    }

    /// Returns `true` if [`Placeholder::lower`] must remove marks to make room for new ones.
    pub(super) fn is_crowded(&self) -> bool {
        self.marks > MAX_MARKS / 2
    }

    /// Closes the tracer's end, which makes the placeholder ready for all events forever. It
    /// reports an error too if `has_error` is `true`.
    pub(super) fn hang_up(&mut self, has_error: bool) {
        self.raise(PollFlags::OUT, self.marked_arrivals);
        let Some(end) = self.end.take() else {
            return;
        };
        if !has_error {
            _ = net::recv(&end, &mut [0; ANCHOR_LEN], RecvFlags::DONTWAIT);
        }
        fence::close(end);
        self.events = PollFlags::IN | PollFlags::OUT | PollFlags::RDHUP | PollFlags::HUP;
        self.events.set(PollFlags::ERR, has_error);
    }

    /// Clears the events of the placeholder that are not among `events`, the current events of its
    /// socket. The calling thread has the placeholder open as `fd`.
    pub(super) fn lower(&mut self, events: PollFlags, injector: &mut Injector, fd: i32) {
        self.last_fd = fd;
        let excess = self.events - events;
        if excess.contains(PollFlags::ERR) {
            _ = injector.socket_option::<4>(fd, libc::SO_ERROR);
            self.events -= PollFlags::ERR;
        }
        if self.is_detached() {
            return;
        }

        if excess.contains(PollFlags::OUT) {
            _ = send_filler(injector, fd, PLUG_LEN);
            _ = send_filler(injector, fd, ANCHOR_LEN);
            self.events -= PollFlags::OUT;
        }

        // While input remains, marks are only removed to make room for new ones.
        let kept = match self.marks {
            _ if !has_input(events) => 0,
            _ if self.is_crowded() => 1,
            marks => marks,
        };
        if kept < self.marks {
            let len = (self.marks - kept) as u64;
            let flags = libc::MSG_DONTWAIT as u64;
            _ = injector.syscall(libc::SYS_recvfrom, &[fd as u64, SCRATCH, len, flags]);
            self.marks = kept;
            let is_readable = kept > 0 || self.events.contains(PollFlags::RDHUP);
            self.events.set(PollFlags::IN, is_readable);
        }
    }
}

/// Returns `true` if a read would not block. A placeholder cannot show an error without a hangup,
/// so the error of a UDP socket makes it readable instead.
fn has_input(events: PollFlags) -> bool {
    events.intersects(PollFlags::IN | PollFlags::ERR)
}

/// Makes the program's end send `len` arbitrary bytes, at most a page.
fn send_filler(injector: &mut Injector, fd: i32, len: usize) -> Result<u64> {
    let flags = (libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL) as u64;
    let arguments = [fd as u64, vdso::DATA_ADDRESS, len as u64, flags];
    injector.syscall(libc::SYS_sendto, &arguments)
}
