//! The calls that configure and inspect simulated sockets and interfaces.

use std::mem::offset_of;
use std::net::Ipv4Addr;

use libc::{IPPROTO_IP, IPPROTO_TCP, SOL_SOCKET, c_ulong};
use rustix::io::Errno;

use super::memory::{ResultBuffer, read_bytes};
use super::{Failure, SocketCall};
use crate::system::Tracer;
use crate::system::calls::Handler;
use crate::system::calls::call::{Call, field};
use crate::system::kernel::proc;
use crate::system::network::interfaces;
use crate::system::network::stack::{Kind, OptionName, Socket};
use crate::system::scheduler::thread::CallAction;

const SIOCATMARK: c_ulong = 0x8905;
/// The `ioctl` requests that depend on the state of a socket, or change it.
const SOCKET_REQUESTS: [c_ulong; 6] = [
    libc::FIONBIO,
    libc::FIOASYNC,
    libc::FIONREAD,
    libc::TIOCOUTQ,
    libc::SIOCOUTQNSD,
    SIOCATMARK,
];

/// Iterates over the `ioctl` requests that the socket layer must see.
pub(crate) fn ioctl_requests() -> impl Iterator<Item = u32> {
    SOCKET_REQUESTS
        .into_iter()
        .chain(interfaces::IOCTL_REQUESTS)
        .map(|request| request as u32)
}

/// Returns the request of an `ioctl`, of which the kernel uses only 32 bits.
fn request(call: &Call) -> c_ulong {
    c_ulong::from(call.argument(1) as u32)
}

pub(super) fn is_socket_request(call: &Call) -> bool {
    SOCKET_REQUESTS.contains(&request(call))
}

/// Returns the handler of an `ioctl` that asks about simulated interfaces.
pub(crate) fn interface_handler(tracer: &Tracer, call: &Call) -> Option<Handler> {
    let is_simulated = tracer.nodes[call.node].network.is_some();
    let is_about_interfaces = interfaces::IOCTL_REQUESTS.contains(&request(call));
    (is_simulated && is_about_interfaces).then_some(query_interfaces)
}

/// Handles the [`SOCKET_REQUESTS`].
pub(crate) fn ioctl(context: &mut SocketCall) -> Result<u64, Failure> {
    let call = context.call;
    let address = call.argument(2);
    let is_enabled = call.read_u32(address).ok_or(Errno::FAULT)? != 0;
    let answer = match request(call) {
        libc::FIOASYNC if is_enabled => return Err(Failure::Unmodeled("ioctl(FIOASYNC)")),
        libc::FIOASYNC => return Ok(0),
        libc::FIONBIO => {
            context.socket().is_nonblocking = is_enabled;
            return run_on_placeholder(context);
        }
        libc::FIONREAD if context.socket().is_listening() => return Err(Errno::INVAL.into()),
        libc::FIONREAD => context.socket().unread_len() as i32,
        // There is no urgent data, and sent data leaves the socket at once.
        _ => 0,
    };
    call.try_write(address, &answer.to_ne_bytes())?;
    Ok(0)
}

/// Handles `fcntl` with `F_SETFL`.
pub(crate) fn set_status_flags(context: &mut SocketCall) -> Result<u64, Failure> {
    let flags = context.call.int_argument(2);
    if flags & libc::O_ASYNC != 0 {
        return Err(Failure::Unmodeled("fcntl(F_SETFL, O_ASYNC)"));
    }
    let result = run_on_placeholder(context)?;
    context.socket().is_nonblocking = flags & libc::O_NONBLOCK != 0;
    Ok(result)
}

fn run_on_placeholder(context: &mut SocketCall) -> Result<u64, Failure> {
    let arguments = context.call.registers.arguments();
    Ok(context
        .injector
        .syscall(context.call.number(), &arguments)?)
}

fn option_name(call: &Call) -> OptionName {
    OptionName(call.int_argument(1), call.int_argument(2))
}

pub(crate) fn setsockopt(context: &mut SocketCall) -> Result<u64, Failure> {
    /// An upper bound on the length of the supported options.
    const MAX_LEN: usize = 64;

    let call = context.call;
    let name = option_name(call);
    match name {
        OptionName(IPPROTO_IP, libc::IP_ADD_MEMBERSHIP | libc::IP_ADD_SOURCE_MEMBERSHIP) => {
            return Err(Failure::Unmodeled("setsockopt(IP_ADD_MEMBERSHIP)"));
        }
        OptionName(IPPROTO_IP, libc::MCAST_JOIN_GROUP | libc::MCAST_JOIN_SOURCE_GROUP) => {
            return Err(Failure::Unmodeled("setsockopt(MCAST_JOIN_GROUP)"));
        }
        _ => {}
    }

    let len = usize::try_from(call.int_argument(4)).map_err(|_| Errno::INVAL)?;
    let value = read_bytes(call, call.argument(3), len.min(MAX_LEN))?;
    let result = context.network.stack.set_option(context.id, name, &value);
    result.map_err(|error| option_failure(context, name, error))?;
    Ok(0)
}

pub(crate) fn getsockopt(context: &mut SocketCall) -> Result<u64, Failure> {
    let call = context.call;
    let name = option_name(call);
    let buffer = ResultBuffer::in_arguments(call, 3);
    let capacity = buffer.capacity(call)?;

    let socket = context.socket();
    let value = match state_option(socket, name) {
        Some(value) => Ok(value),
        None => socket.options.get(socket.kind, name),
    };
    let mut value = value.map_err(|error| option_failure(context, name, error))?;
    value.truncate(capacity);
    buffer.write(call, &value)?;
    Ok(0)
}

/// Converts the `error` of `getsockopt` or `setsockopt` to a failure. If the simulator does not
/// know the option, but its level is valid for the socket, Linux may have the option. The call is
/// then recorded as refused, in case the node fails because of it. Any other error is an ordinary
/// one.
fn option_failure(context: &mut SocketCall, name: OptionName, error: Errno) -> Failure {
    if error == Errno::NOPROTOOPT && name.applies_to(context.socket().kind) {
        let call = context.call.name();
        return Failure::Refused { call, error };
    }
    Failure::Error(error)
}

/// Returns the value of an option that reports the state of a socket, and cannot be set.
fn state_option(socket: &mut Socket, name: OptionName) -> Option<Vec<u8>> {
    let (domain, socket_type, protocol) = match socket.kind {
        Kind::Tcp => (libc::AF_INET, libc::SOCK_STREAM, IPPROTO_TCP),
        Kind::Udp => (libc::AF_INET, libc::SOCK_DGRAM, libc::IPPROTO_UDP),
        Kind::Netlink => (libc::AF_NETLINK, libc::SOCK_RAW, libc::NETLINK_ROUTE),
    };
    let number = match name {
        OptionName(SOL_SOCKET, libc::SO_DOMAIN) => domain,
        OptionName(SOL_SOCKET, libc::SO_TYPE) => socket_type,
        OptionName(SOL_SOCKET, libc::SO_PROTOCOL) => protocol,
        OptionName(SOL_SOCKET, libc::SO_ACCEPTCONN) => socket.is_listening().into(),
        OptionName(SOL_SOCKET, libc::SO_ERROR) => {
            socket.error.take().map_or(0, Errno::raw_os_error)
        }
        // Report that the peer's process, user and group are unknown. Only a Unix socket has them.
        OptionName(SOL_SOCKET, libc::SO_PEERCRED) => {
            return Some([0, -1, -1].map(i32::to_ne_bytes).concat());
        }
        OptionName(IPPROTO_TCP, libc::TCP_INFO) if socket.kind == Kind::Tcp => {
            // The state is the first byte of `struct tcp_info`. The statistics are all zero.
            let mut info = vec![0; size_of::<libc::tcp_info>()];
            info[0] = socket.tcp_state();
            return Some(info);
        }
        _ => return None,
    };
    Some(number.to_ne_bytes().to_vec())
}

/// Handles the `ioctl` requests about interfaces, which work on a socket of any family.
fn query_interfaces(tracer: &mut Tracer, call: &Call) -> CallAction {
    if proc::socket_inode(call.tid, call.int_argument(0)).is_none() {
        return CallAction::Native;
    }

    let ip = tracer.nodes[call.node].simulated_network().stack.ip();
    let result = match request(call) {
        libc::SIOCGIFCONF => list_addresses(call, ip),
        request => describe_interface(call, request, ip),
    };
    result.map(|()| 0).into()
}

fn describe_interface(call: &Call, request: c_ulong, ip: Ipv4Addr) -> Result<(), Errno> {
    let address = call.argument(2);
    let ifreq = read_bytes(call, address, interfaces::REQUEST_LEN)?;
    call.try_write(address, &interfaces::query(request, &ifreq, ip)?)
}

/// Fills a `struct ifconf`. Without a buffer, it receives only the length that is needed.
fn list_addresses(call: &Call, ip: Ipv4Addr) -> Result<(), Errno> {
    let address = call.argument(2);
    let ifconf = read_bytes(call, address, size_of::<libc::ifconf>())?;
    let capacity = i32::from_ne_bytes(field(&ifconf, 0)).max(0) as usize;
    let buffer = u64::from_ne_bytes(field(&ifconf, offset_of!(libc::ifconf, ifc_ifcu)));

    let mut list = interfaces::configuration(ip);
    if buffer != 0 {
        list.truncate(capacity - capacity % interfaces::REQUEST_LEN);
        call.try_write(buffer, &list)?;
    }
    call.try_write(address, &(list.len() as i32).to_ne_bytes())
}
