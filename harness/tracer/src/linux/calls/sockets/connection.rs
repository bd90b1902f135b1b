//! The calls that create simulated sockets and give them addresses and peers. The file descriptor
//! of a simulated socket refers to a real Unix socket, its *placeholder*, which the tracer makes
//! ready whenever the simulated socket is.

use rustix::event::PollFlags;
use rustix::io::Errno;

use super::memory::{RawAddress, ResultBuffer};
use super::{Failure, SocketCall};
use crate::system::calls::call::Call;
use crate::system::kernel::inject::Injector;
use crate::system::kernel::proc;
use crate::system::network::Network;
use crate::system::network::stack::{Kind, SocketId};

/// The flags that `socket` and `accept4` take.
const CREATION_FLAGS: i32 = libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;

/// Returns `true` if a call of `socket` asks for a family that the tracer handles. That is every
/// family except Unix sockets, because any other could reach or reveal the host's network.
pub(super) fn is_simulated_family(call: &Call) -> bool {
    call.int_argument(0) != libc::AF_UNIX
}

/// Creates a socket, and returns its file descriptor.
pub(super) fn socket(
    call: &Call,
    injector: &mut Injector,
    network: &mut Network,
) -> Result<i32, Failure> {
    let kind = requested_kind(call)?;
    let flags = call.int_argument(1) & CREATION_FLAGS;
    let id = network.stack.open(kind);
    open_placeholder(call, injector, network, id, flags).inspect_err(|_| network.stack.close(id))
}

fn requested_kind(call: &Call) -> Result<Kind, Failure> {
    let socket_type = call.int_argument(1) & !CREATION_FLAGS;
    match (call.int_argument(0), socket_type, call.int_argument(2)) {
        // The kernel would list the host's sockets instead of the node's.
        (libc::AF_NETLINK, _, libc::NETLINK_SOCK_DIAG) => {
            Err(Failure::Unmodeled("socket(NETLINK_SOCK_DIAG)"))
        }
        (libc::AF_NETLINK, _, libc::NETLINK_ROUTE) => Ok(Kind::Netlink),
        // This is how a kernel without IPv6 answers, so runtimes fall back on IPv4.
        (libc::AF_INET6, ..) => Err(Failure::Refused {
            call: "socket(AF_INET6)",
            error: Errno::AFNOSUPPORT,
        }),
        (libc::AF_PACKET, ..) => Err(Failure::Unmodeled("socket(AF_PACKET)")),
        (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => Ok(Kind::Tcp),
        (libc::AF_INET, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP) => Ok(Kind::Udp),
        // This is the answer for an unprivileged process, and libraries probe for it.
        (libc::AF_INET, libc::SOCK_RAW, _) => Err(Failure::Refused {
            call: "socket(SOCK_RAW)",
            error: Errno::PERM,
        }),
        (libc::AF_INET, libc::SOCK_DGRAM, libc::IPPROTO_ICMP) => {
            Err(Failure::Unmodeled("socket(IPPROTO_ICMP)"))
        }
        // Many kernels lack Multipath TCP, SCTP and auditing, and programs probe for them.
        (libc::AF_INET | libc::AF_NETLINK, ..) => Err(Failure::Refused {
            call: "socket",
            error: Errno::PROTONOSUPPORT,
        }),
        // The other families, such as `AF_VSOCK`, are optional modules of the kernel.
        _ => Err(Failure::Refused {
            call: "socket",
            error: Errno::AFNOSUPPORT,
        }),
    }
}

/// Gives the calling process a new file descriptor, with [`CREATION_FLAGS`], for socket `id`.
fn open_placeholder(
    call: &Call,
    injector: &mut Injector,
    network: &mut Network,
    id: SocketId,
    flags: i32,
) -> Result<i32, Failure> {
    let arguments = [libc::AF_UNIX as u64, (libc::SOCK_STREAM | flags) as u64];
    let fd = injector.syscall(libc::SYS_socket, &arguments)? as i32;
    network
        .attach(call, injector, fd, id)
        .map_err(Failure::NoPlaceholder)?;
    network.stack[id].is_nonblocking = flags & libc::SOCK_NONBLOCK != 0;
    Ok(fd)
}

/// Replaces the placeholder of a socket that is reused after a failed connection. The old
/// placeholder has been hung up, so it would report the socket as ready forever.
fn renew_placeholder(context: &mut SocketCall) -> Result<(), Failure> {
    if !context.network.is_detached(context.id) || context.is_resumed {
        return Ok(());
    }

    let flags = if context.socket().is_nonblocking {
        libc::SOCK_NONBLOCK
    } else {
        0
    };
    let injector = &mut context.injector;
    let fd = context.fd as u64;
    let closes_on_exec = injector.syscall(libc::SYS_fcntl, &[fd, libc::F_GETFD as u64])? != 0;
    let fd_flags = if closes_on_exec { libc::O_CLOEXEC } else { 0 };

    let registrations = proc::epoll_registrations(context.call.tid, context.fd);

    let new = open_placeholder(context.call, injector, context.network, context.id, flags)? as u64;
    injector.syscall(libc::SYS_dup3, &[new, fd, fd_flags as u64])?;
    injector.syscall(libc::SYS_close, &[new])?;

    // Add the new placeholder to the epoll sets that contained the old one.
    for registration in registrations {
        // The struct is packed on some architectures, but always ends with the data.
        let mut event = registration.events.to_ne_bytes().to_vec();
        event.resize(size_of::<libc::epoll_event>() - size_of::<u64>(), 0);
        event.extend(registration.data.to_ne_bytes());

        let add = libc::EPOLL_CTL_ADD as u64;
        let arguments = [registration.epoll as u64, add, fd, injector.stage(&event)];
        // Ignore errors. If two file descriptors refer to one epoll instance, the second attempt
        // fails.
        _ = injector.syscall(libc::SYS_epoll_ctl, &arguments);
    }
    Ok(())
}

pub(crate) fn bind(context: &mut SocketCall) -> Result<u64, Failure> {
    let address = RawAddress::in_arguments(context.call, 1)?;
    // Binding a netlink socket has no effect. It already has its port id, and there are no
    // notifications to subscribe to, because the interfaces never change.
    if context.socket().kind != Kind::Netlink {
        context.network.stack.bind(context.id, address.to_ip()?)?;
    }
    Ok(0)
}

pub(crate) fn listen(context: &mut SocketCall) -> Result<u64, Failure> {
    context.network.stack.listen(context.id)?;
    renew_placeholder(context)?;
    Ok(0)
}

/// Handles `accept` and `accept4`.
pub(crate) fn accept(context: &mut SocketCall) -> Result<u64, Failure> {
    let call = context.call;
    let flags = match call.number() {
        libc::SYS_accept4 => call.int_argument(3),
        _ => 0,
    };
    if flags & !CREATION_FLAGS != 0 {
        return Err(Errno::INVAL.into());
    }

    let next = context.network.stack.next_connection(context.id);
    let (id, peer) = next.map_err(|error| context.wait_for(PollFlags::IN, 0, error))?;
    if let Some(buffer) = ResultBuffer::in_arguments(call, 1).optional() {
        buffer.write(call, &RawAddress::from_ip(peer).0)?;
    }

    // Create the descriptor first, so that the connection stays in the backlog if that fails.
    let fd = open_placeholder(call, &mut context.injector, context.network, id, flags)?;
    context.network.stack.accept(context.id);
    Ok(fd as u64)
}

pub(crate) fn connect(context: &mut SocketCall) -> Result<u64, Failure> {
    let address = RawAddress::in_arguments(context.call, 1)?;
    let kind = context.socket().kind;
    let stack = &mut context.network.stack;
    match kind {
        Kind::Netlink => {}
        _ if address.family() == Some(libc::AF_UNSPEC) => stack.disconnect(context.id),
        Kind::Udp => stack.connect_datagrams(context.id, address.to_ip()?)?,
        Kind::Tcp => connect_stream(context, address.to_ip()?)?,
    }
    Ok(0)
}

fn connect_stream(context: &mut SocketCall, to: std::net::SocketAddrV4) -> Result<(), Failure> {
    let mut result = context.network.stack.connect_stream(context.id, to);
    let is_blocking = !context.socket().is_nonblocking;
    if result == Err(Errno::INPROGRESS) {
        renew_placeholder(context)?;
        // A connection within the node succeeds or fails at once, so ask for the result now.
        if is_blocking {
            result = context.network.stack.connect_stream(context.id, to);
        } else {
            // Clear the events, so that edge-triggered `epoll` reports the result even if the
            // attempt took no time.
            context
                .network
                .clear_events(context.id, &mut context.injector, context.fd);
        }
    }

    match result {
        Err(Errno::ALREADY) if is_blocking => Err(Failure::Blocked(PollFlags::OUT)),
        result => Ok(result?),
    }
}

pub(crate) fn shutdown(context: &mut SocketCall) -> Result<u64, Failure> {
    let how = context.call.int_argument(1);
    if !matches!(how, libc::SHUT_RD | libc::SHUT_WR | libc::SHUT_RDWR) {
        return Err(Errno::INVAL.into());
    }
    let reading = how != libc::SHUT_WR;
    let writing = how != libc::SHUT_RD;
    context
        .network
        .stack
        .shutdown(context.id, reading, writing)?;
    Ok(0)
}

pub(crate) fn getsockname(context: &mut SocketCall) -> Result<u64, Failure> {
    let address = match context.socket().kind {
        Kind::Netlink => RawAddress::from_netlink_port(context.id.netlink_port()),
        Kind::Tcp | Kind::Udp => RawAddress::from_ip(context.socket().local),
    };
    ResultBuffer::in_arguments(context.call, 1).write(context.call, &address.0)?;
    Ok(0)
}

pub(crate) fn getpeername(context: &mut SocketCall) -> Result<u64, Failure> {
    let address = RawAddress::from_ip(context.socket().peer_address()?);
    ResultBuffer::in_arguments(context.call, 1).write(context.call, &address.0)?;
    Ok(0)
}
