//! System calls on real sockets: Unix sockets, and all sockets of a node on the host's network.
//!
//! The kernel executes these calls. One that could block after a part of its transfer is split into
//! nonblocking ones, between which the thread waits in virtual time.

use std::net::{IpAddr, SocketAddr};

use rustix::event::PollFlags;
use rustix::io::Errno;

use super::memory::{self, Message};
use crate::Nondeterminism;
use crate::system::call::{Call, TimeFormat};
use crate::system::inject::Injector;
use crate::system::thread::{CallAction, Interest, ReadinessBuffers, Transfer, Wait};
use crate::system::{Tracer, proc, sys};

/// Notes that a socket can be reached from outside its node.
pub(crate) fn bind(tracer: &mut Tracer, call: &Call) -> CallAction {
    let family = address_family(call);
    tracer.uses_sockets |= matches!(family, libc::AF_INET | libc::AF_INET6 | libc::AF_UNIX);
    CallAction::Native
}

/// Like [`bind`], because `listen` chooses an address for a socket that has none.
pub(crate) fn listen(tracer: &mut Tracer, _: &Call) -> CallAction {
    tracer.uses_sockets = true;
    CallAction::Native
}

/// Reports network connections as nondeterminism, because the tracer cannot control what a server
/// sends or when. For example, a runtime may query DNS to check for updates.
pub(crate) fn connect(tracer: &mut Tracer, call: &Call) -> CallAction {
    const DNS_PORT: u16 = 53;

    // The name service cache daemon would resolve names as the host does.
    let is_simulated = tracer.nodes[call.node].network.is_some();
    if is_simulated && unix_path(call).is_some_and(|path| path.ends_with("/nscd/socket")) {
        return CallAction::fail(libc::ENOENT);
    }

    let Some(peer) = read_socket_address(call) else {
        return CallAction::Native;
    };
    let port = peer.port();
    if port == 0 {
        // Connecting to port 0 only looks up the route.
        return CallAction::Native;
    }

    let ipv4 = match peer.ip() {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    };
    tracer.record_nondeterminism(Nondeterminism::Connection { ipv4, port });
    tracer.uses_sockets = true;

    // A DNS query to a local resolver does not suggest that nodes communicate over TCP.
    if peer.ip().to_canonical().is_loopback() && port != DNS_PORT {
        tracer.nodes[call.node].has_connected_locally = true;
    }
    CallAction::Native
}

/// Reads the `sockaddr` argument, or returns `None` if it is not an IP address. Unmapped memory
/// counts as zero.
fn read_socket_address(call: &Call) -> Option<SocketAddr> {
    // The offsets in `sockaddr_in` and `sockaddr_in6`.
    const PORT: u64 = 2;
    const IPV4_ADDRESS: u64 = 4;
    const IPV6_ADDRESS: u64 = 8;

    let sockaddr = call.argument(1);
    let ip = match address_family(call) {
        libc::AF_INET => IpAddr::from(call.read::<4>(sockaddr + IPV4_ADDRESS).unwrap_or_default()),
        libc::AF_INET6 => {
            IpAddr::from(call.read::<16>(sockaddr + IPV6_ADDRESS).unwrap_or_default())
        }
        _ => return None,
    };
    let port = call.read(sockaddr + PORT).map_or(0, u16::from_be_bytes);
    Some(SocketAddr::new(ip, port))
}

/// Returns the path in the `sockaddr` argument, if it is that of a Unix socket.
fn unix_path(call: &Call) -> Option<String> {
    let path = call.argument(1) + std::mem::offset_of!(libc::sockaddr_un, sun_path) as u64;
    (address_family(call) == libc::AF_UNIX).then(|| call.read_string(path))
}

/// Returns the family of the `sockaddr` in the second argument.
fn address_family(call: &Call) -> i32 {
    let family = call.read(call.argument(1)).map_or(0, u16::from_ne_bytes);
    family.into()
}

/// Returns `true` if a call that sends or receives is on a socket, and waits for it.
pub(crate) fn may_block(call: &Call) -> bool {
    let flags = match call.number() {
        libc::SYS_sendto | libc::SYS_recvfrom => call.int_argument(3),
        libc::SYS_sendmsg | libc::SYS_recvmsg => call.int_argument(2),
        _ => 0,
    };
    if flags & libc::MSG_DONTWAIT != 0 {
        return false;
    }

    let fd = call.int_argument(0);
    match sys::duplicate_fd(&call.pidfd, fd) {
        Some(duplicate) => {
            !sys::has_flag(&duplicate, libc::O_NONBLOCK) && sys::is_socket(&duplicate)
        }
        None => {
            proc::socket_inode(call.tid, fd).is_some()
                && !proc::has_flag(call.tid, fd, libc::O_NONBLOCK)
        }
    }
}

/// Returns `true` if a call creates a socket, or a pair of them, without `SOCK_NONBLOCK`.
pub(crate) fn creates_blocking_socket(call: &Call) -> bool {
    matches!(call.number(), libc::SYS_socket | libc::SYS_socketpair)
        && call.int_argument(1) & libc::SOCK_NONBLOCK == 0
}

/// Returns `true` if the file to which a call writes is known to have room.
pub(crate) fn is_writable(call: &Call) -> bool {
    let Some(duplicate) = sys::duplicate_fd(&call.pidfd, call.int_argument(0)) else {
        return false;
    };
    sys::poll_ready([(&duplicate, libc::POLLOUT)].into_iter()) != [0]
}

/// Handles a variant of `write` or `send` that [may block](may_block).
pub(crate) fn send(tracer: &mut Tracer, call: &Call) -> CallAction {
    let names = tracer.encode_abstract_names(call);
    let action = transfer_all(tracer, call, Direction::Send);
    if let Some(names) = names {
        tracer.decode_abstract_names(call, names, 0);
    }
    action
}

/// Handles a variant of `recv` that [may block](may_block), and has `MSG_WAITALL`.
pub(crate) fn receive_all(tracer: &mut Tracer, call: &Call) -> CallAction {
    transfer_all(tracer, call, Direction::Receive)
}

/// Handles a `sendfile` that [may block](may_block).
pub(crate) fn send_file(tracer: &mut Tracer, call: &Call) -> CallAction {
    let previous = tracer.threads[call.thread].transfer;
    let mut done = previous.map_or(0, |transfer| transfer.done);

    let mut injector = Injector::new(call);
    loop {
        let len = match send_part_of_file(call, &mut injector, done) {
            Ok(len) => len,
            Err(Errno::AGAIN) => return suspend(tracer, call, injector, Direction::Send, done),
            // An error is reported only if nothing was transferred before it.
            Err(_) if done > 0 => 0,
            Err(error) => return CallAction::fail(error.raw_os_error()),
        };
        done += len;
        if len == 0 || done >= call.argument(3) {
            return CallAction::Return(done.cast_signed());
        }
    }
}

/// Continues a `sendfile` after its first `done` bytes, as far as is possible without blocking.
fn send_part_of_file(call: &Call, injector: &mut Injector, done: u64) -> Result<u64, Errno> {
    const SET_FLAGS: u64 = libc::F_SETFL as u64;

    // The call has no `MSG_DONTWAIT`. No other thread runs while the socket is nonblocking.
    let [fd, input, offset, len, ..] = call.registers.arguments();
    let flags = injector.syscall(libc::SYS_fcntl, &[fd, libc::F_GETFL as u64])?;
    let nonblocking = flags | libc::O_NONBLOCK as u64;
    injector.syscall(libc::SYS_fcntl, &[fd, SET_FLAGS, nonblocking])?;
    let result = injector.syscall(libc::SYS_sendfile, &[fd, input, offset, len - done]);
    injector.syscall(libc::SYS_fcntl, &[fd, SET_FLAGS, flags])?;
    result
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Send,
    Receive,
}

/// Continues a transfer until it is complete or the thread has to wait.
fn transfer_all(tracer: &mut Tracer, call: &Call, direction: Direction) -> CallAction {
    // The kernel reports bad arguments without blocking.
    let Ok(message) = Message::of(call) else {
        return CallAction::Native;
    };
    let fd = call.int_argument(0);
    let previous = tracer.threads[call.thread].transfer;
    let mut done = previous.map_or(0, |transfer| transfer.done);

    let mut injector = Injector::new(call);
    loop {
        let len = match transfer_part(call, &mut injector, &message, direction, done) {
            Ok(len) => len,
            Err(Errno::AGAIN) => return suspend(tracer, call, injector, direction, done),
            // An error is reported only if nothing was transferred before it.
            Err(_) if done > 0 => 0,
            Err(error) => return CallAction::fail(error.raw_os_error()),
        };
        done += len;
        if len == 0 || done as usize >= message.buffers.len() || !is_stream(&mut injector, fd) {
            return CallAction::Return(done.cast_signed());
        }
    }
}

/// Makes a call that has transferred `done` bytes wait until it can continue.
fn suspend(
    tracer: &mut Tracer,
    call: &Call,
    mut injector: Injector,
    direction: Direction,
    done: u64,
) -> CallAction {
    let fd = call.int_argument(0);
    let (events, timeout_option) = match direction {
        Direction::Send => (PollFlags::OUT, libc::SO_SNDTIMEO),
        Direction::Receive => (PollFlags::IN, libc::SO_RCVTIMEO),
    };
    let deadline = match tracer.threads[call.thread].transfer {
        Some(transfer) => transfer.deadline,
        None => {
            let timeout = timeout(&mut injector, fd, timeout_option);
            tracer.nodes[call.node].clock.after_timeout(timeout)
        }
    };
    let transfer = Transfer {
        socket: None,
        done,
        deadline,
    };
    let wait = wait_for_file(tracer, call, fd, events);
    injector.finish(CallAction::Suspend(wait, transfer))
}

/// Transfers as much of a message after its first `done` bytes as is possible without blocking.
fn transfer_part(
    call: &Call,
    injector: &mut Injector,
    message: &Message,
    direction: Direction,
    done: u64,
) -> Result<u64, Errno> {
    let [fd, address, len, ..] = call.registers.arguments();
    let flags = (message.flags | libc::MSG_DONTWAIT) as u64;

    // The address and the ancillary data belong to the first part.
    if done > 0 {
        let rest = message.buffers.range(done as usize, usize::MAX);
        let Some(buffer) = rest.first() else {
            return Ok(0);
        };
        let (number, flags) = match direction {
            Direction::Send => (libc::SYS_sendto, flags | libc::MSG_NOSIGNAL as u64),
            Direction::Receive => (libc::SYS_recvfrom, flags),
        };
        return injector.syscall(number, &[fd, buffer.address, buffer.len as u64, flags]);
    }

    match call.number() {
        libc::SYS_write => injector.syscall(libc::SYS_sendto, &[fd, address, len, flags]),
        libc::SYS_writev => {
            let header = injector.stage(&memory::header_for(address, len));
            injector.syscall(libc::SYS_sendmsg, &[fd, header, flags])
        }
        number @ (libc::SYS_sendmsg | libc::SYS_recvmsg) => {
            injector.syscall(number, &[fd, address, flags])
        }
        number => {
            let mut arguments = call.registers.arguments();
            arguments[3] = flags;
            injector.syscall(number, &arguments)
        }
    }
}

/// Returns the `SO_RCVTIMEO` of the file from which a call reads, without `pidfd_getfd`.
pub(crate) fn receive_timeout(call: &Call) -> Option<u64> {
    let fd = call.int_argument(0);
    proc::socket_inode(call.tid, fd)?;

    let mut injector = Injector::new(call);
    let timeout = timeout(&mut injector, fd, libc::SO_RCVTIMEO);
    injector.return_to_entry();
    timeout
}

/// Returns the `option` `SO_RCVTIMEO` or `SO_SNDTIMEO` in nanoseconds, unless it is unlimited.
fn timeout(injector: &mut Injector, fd: i32, option: i32) -> Option<u64> {
    let nanos = TimeFormat::Timeval.decode(injector.socket_option(fd, option).ok()?);
    (nanos > 0).then_some(nanos)
}

fn is_stream(injector: &mut Injector, fd: i32) -> bool {
    injector.socket_option(fd, libc::SO_TYPE) == Ok(libc::SOCK_STREAM.to_ne_bytes())
}

/// Returns the wait of a [`Transfer`] until the real file `fd` has `events`.
pub(super) fn wait_for_file(tracer: &mut Tracer, call: &Call, fd: i32, events: PollFlags) -> Wait {
    let events = events.bits().cast_signed();
    let interests = vec![Interest { fd, events }];
    Wait::Files(tracer.polled_files(call, interests, ReadinessBuffers::None))
}
