//! System calls on real sockets: Unix sockets, and all sockets of a node on the host's network.
//!
//! The kernel executes these calls. A call that could block after transferring a part of its data
//! is split into nonblocking calls, between which the thread waits in virtual time.

use std::net::{IpAddr, SocketAddr};

use rustix::io::Errno;

use super::memory::{self, Message};
use crate::Nondeterminism;
use crate::system::Tracer;
use crate::system::calls::call::{Call, TimeFormat};
use crate::system::calls::{Handler, pipes};
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::inject::Injector;
use crate::system::kernel::{proc, sys};
use crate::system::scheduler::thread::{CallAction, Interest, ReadinessBuffers, Wait};

/// Notes that a socket can be reached from outside its node.
pub(crate) fn bind(tracer: &mut Tracer, call: &Call) -> CallAction {
    let family = address_family(call);
    tracer.uses_sockets |= matches!(family, libc::AF_INET | libc::AF_INET6 | libc::AF_UNIX);
    if family == libc::AF_UNIX {
        tracer.record_stale_disk(call.node);
    }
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

    // Hide the host's name service cache daemon, which would resolve names as the host does.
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

/// Returns `true` if a call that sends or receives is on a socket, and would wait if the socket
/// were not ready.
pub(crate) fn may_block(call: &Call) -> bool {
    let flags = match call.number() {
        libc::SYS_sendto | libc::SYS_sendmmsg | libc::SYS_recvfrom => call.int_argument(3),
        libc::SYS_sendmsg | libc::SYS_recvmsg => call.int_argument(2),
        _ => 0,
    };
    if flags & libc::MSG_DONTWAIT != 0 {
        return false;
    }

    let fd = call.int_argument(0);
    match Duplicate::of(&call.pidfd, fd) {
        Some(duplicate) => {
            !sys::has_flag(&duplicate, libc::O_NONBLOCK) && sys::is_socket(&duplicate)
        }
        None => {
            proc::socket_inode(call.tid, fd).is_some()
                && !proc::has_flag(call.tid, fd, libc::O_NONBLOCK)
        }
    }
}

/// Returns the handler of a `sendto` or `sendmsg` that [may block](may_block).
pub(crate) fn send_handler(_: &Tracer, call: &Call) -> Option<Handler> {
    may_block(call).then_some(send)
}

/// Handles a variant of `write` or `send` that [may block](may_block).
pub(crate) fn send(tracer: &mut Tracer, call: &Call) -> CallAction {
    with_real_names(tracer, call, |tracer, call| {
        transfer_all(tracer, call, Direction::Send)
    })
}

/// Sends as many messages as fit, once the socket has room for the first one.
pub(crate) fn sendmmsg(tracer: &mut Tracer, call: &Call) -> CallAction {
    if !may_block(call) {
        return CallAction::Native;
    }
    with_real_names(tracer, call, |tracer, call| {
        pipes::attempt_once(tracer, call, Interest::writable(call.int_argument(0)))
    })
}

/// Encodes the abstract socket names of a call, runs a `handler` that executes the call itself, and
/// then decodes the names.
fn with_real_names(tracer: &mut Tracer, call: &Call, handler: Handler) -> CallAction {
    let names = tracer.encode_abstract_names(call);
    let action = handler(tracer, call);
    if let Some(names) = names {
        tracer.decode_abstract_names(call, names, 0);
    }
    action
}

/// Handles a variant of `recv` that [may block](may_block), and has `MSG_WAITALL`.
pub(crate) fn receive_all(tracer: &mut Tracer, call: &Call) -> CallAction {
    transfer_all(tracer, call, Direction::Receive)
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
            Err(Errno::AGAIN) => {
                let interest = match direction {
                    Direction::Send => Interest::writable(fd),
                    Direction::Receive => Interest::readable(fd),
                };
                return suspend(tracer, call, injector, interest, done);
            }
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

/// Makes a call that has transferred `done` bytes wait until it can continue. Only a socket can have
/// a timeout.
pub(crate) fn suspend(
    tracer: &Tracer,
    call: &Call,
    mut injector: Injector,
    interest: Interest,
    done: u64,
) -> CallAction {
    let option = if interest.events == libc::POLLOUT {
        libc::SO_SNDTIMEO
    } else {
        libc::SO_RCVTIMEO
    };
    let wait = wait_for_file(tracer, call, interest);
    let action = tracer.suspend_transfer(call, wait, done, || {
        timeout(&mut injector, interest.fd, option)
    });
    injector.finish(action)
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

    // Transfer the later parts as plain bytes. Only the first part has the address and the
    // ancillary data.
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

/// Returns the wait of a transfer for a real file.
pub(super) fn wait_for_file(tracer: &Tracer, call: &Call, interest: Interest) -> Wait {
    Wait::Files(tracer.polled_files(call, vec![interest], ReadinessBuffers::None))
}
