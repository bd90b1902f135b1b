//! System calls that give a socket an address or a peer. They run natively.

use std::net::IpAddr;

use crate::Nondeterminism;
use crate::system::Tracer;
use crate::system::call::Call;
use crate::system::thread::CallAction;

/// Notes that a socket can be reached from outside its node.
pub(super) fn bind(tracer: &mut Tracer, call: &Call) -> CallAction {
    let family = address_family(call);
    tracer.uses_sockets |= matches!(family, libc::AF_INET | libc::AF_INET6 | libc::AF_UNIX);
    CallAction::Native
}

/// Like [`bind`], because `listen` chooses an address for a socket that has none.
pub(super) fn listen(tracer: &mut Tracer, _: &Call) -> CallAction {
    tracer.uses_sockets = true;
    CallAction::Native
}

/// Reports network connections as nondeterminism, because the tracer cannot control what a server
/// sends or when. For example, a runtime may query DNS to check for updates.
pub(super) fn connect(tracer: &mut Tracer, call: &Call) -> CallAction {
    // The offsets in `sockaddr_in` and `sockaddr_in6`.
    const PORT: u64 = 2;
    const IPV4_ADDRESS: u64 = 4;
    const IPV6_ADDRESS: u64 = 8;
    const DNS_PORT: u16 = 53;

    let sockaddr = call.argument(1);
    let port = call.read(sockaddr + PORT).map_or(0, u16::from_be_bytes);
    let address: IpAddr = match address_family(call) {
        libc::AF_INET => call
            .read(sockaddr + IPV4_ADDRESS)
            .unwrap_or([0_u8; 4])
            .into(),
        libc::AF_INET6 => call
            .read(sockaddr + IPV6_ADDRESS)
            .unwrap_or([0_u8; 16])
            .into(),
        _ => return CallAction::Native,
    };

    // Connecting to port 0 only looks up the route.
    if port != 0 {
        let is_loopback = address.to_canonical().is_loopback();
        let ipv4 = match address {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        };
        tracer.record_nondeterminism(Nondeterminism::Connection { ipv4, port });
        tracer.uses_sockets = true;
        // A DNS query to a local resolver does not suggest that nodes communicate over TCP.
        tracer.nodes[call.node].has_connected_locally |= is_loopback && port != DNS_PORT;
    }
    CallAction::Native
}

/// Returns the family of the `sockaddr` in the second argument.
fn address_family(call: &Call) -> i32 {
    let family = call.read(call.argument(1)).map_or(0, u16::from_ne_bytes);
    family.into()
}
