//! The two network interfaces of a node, as netlink, `ioctl` and procfs describe them.
//!
//! See rtnetlink(7) and netdevice(7) for the formats.

use std::net::Ipv4Addr;

use rustix::io::{Errno, Result};
use swelkie_protocol::socket::PREFIX_LEN;

use crate::system::calls::call::field;

/// The size of `struct ifreq`, which is a name followed by a union.
pub(crate) const REQUEST_LEN: usize = size_of::<libc::ifreq>();
/// The `ioctl` requests that read the configuration of interfaces.
pub(crate) const IOCTL_REQUESTS: [libc::c_ulong; 13] = [
    libc::SIOCGIFCONF,
    libc::SIOCGIFNAME,
    libc::SIOCGIFINDEX,
    libc::SIOCGIFFLAGS,
    libc::SIOCGIFADDR,
    libc::SIOCGIFDSTADDR,
    libc::SIOCGIFBRDADDR,
    libc::SIOCGIFNETMASK,
    libc::SIOCGIFMETRIC,
    libc::SIOCGIFMTU,
    libc::SIOCGIFHWADDR,
    libc::SIOCGIFTXQLEN,
    libc::SIOCGIFMAP,
];

const LOOPBACK_INDEX: u32 = 1;
const ETHERNET_INDEX: u32 = 2;
/// The router of the default route, behind which nothing can be reached.
const GATEWAY: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
/// The mask of both interfaces.
const NETMASK: Ipv4Addr = Ipv4Addr::from_bits(u32::MAX << (32 - PREFIX_LEN));
/// The size of `struct nlmsghdr`.
const HEADER_LEN: usize = 16;
/// The alignment of netlink messages and of their attributes.
const ALIGNMENT: usize = 4;

struct Interface {
    index: u32,
    name: &'static str,
    flags: i32,
    hardware_type: u16,
    hardware_address: [u8; 6],
    mtu: u32,
    ip: Ipv4Addr,
    broadcast: Ipv4Addr,
    scope: u8,
}

/// Returns the interfaces of the node whose address is `ip`.
fn interfaces(ip: Ipv4Addr) -> [Interface; 2] {
    const ACTIVE: i32 = libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP;

    // A locally administered address that ends in the IP address.
    let mut hardware_address = [2, 0, 0, 0, 0, 0];
    hardware_address[2..].copy_from_slice(&ip.octets());

    let loopback = Interface {
        index: LOOPBACK_INDEX,
        name: "lo",
        flags: ACTIVE | libc::IFF_LOOPBACK,
        hardware_type: libc::ARPHRD_LOOPBACK,
        hardware_address: [0; 6],
        mtu: 65_536,
        ip: Ipv4Addr::LOCALHOST,
        broadcast: Ipv4Addr::UNSPECIFIED,
        scope: libc::RT_SCOPE_HOST,
    };
    let ethernet = Interface {
        index: ETHERNET_INDEX,
        name: "eth0",
        flags: ACTIVE | libc::IFF_BROADCAST,
        hardware_type: libc::ARPHRD_ETHER,
        hardware_address,
        mtu: 1_500,
        ip,
        broadcast: ip | !NETMASK,
        scope: libc::RT_SCOPE_UNIVERSE,
    };
    [loopback, ethernet]
}

/// Returns `true` if `ip` stands for all nodes.
pub(super) fn is_broadcast(ip: Ipv4Addr) -> bool {
    ip.is_broadcast() || ip == GATEWAY | !NETMASK
}

/// Returns the index of the interface through which traffic for the local address `ip` arrives.
pub(crate) fn index_of(ip: Ipv4Addr) -> u32 {
    if ip.is_loopback() {
        LOOPBACK_INDEX
    } else {
        ETHERNET_INDEX
    }
}

/// Returns the contents of `path` if it describes the network.
pub(super) fn emulated_file(path: &str, ip: Ipv4Addr) -> Option<String> {
    let text = match path {
        "/proc/sys/net/core/somaxconn" => "4096".to_owned(),
        "/proc/net/route" => {
            let hex = |ip: Ipv4Addr| format!("{:08X}", u32::from_ne_bytes(ip.octets()));
            format!(
                "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n\
                 eth0\t00000000\t{}\t0003\t0\t0\t0\t00000000\t0\t0\t0\n\
                 eth0\t{}\t00000000\t0001\t0\t0\t0\t{}\t0\t0\t0",
                hex(GATEWAY),
                hex(ip & NETMASK),
                hex(NETMASK)
            )
        }
        "/proc/net/dev" => {
            let counters = " 0".repeat(16);
            format!(
                "Inter-| Receive | Transmit\n \
                 face |bytes packets errs drop fifo frame compressed multicast\
                 |bytes packets errs drop fifo colls carrier compressed\n    \
                 lo:{counters}\n  eth0:{counters}"
            )
        }
        _ => return None,
    };
    Some(text + "\n")
}

/// Returns the array of `struct ifreq` with which `SIOCGIFCONF` lists the addresses.
pub(crate) fn configuration(ip: Ipv4Addr) -> Vec<u8> {
    interfaces(ip)
        .iter()
        .flat_map(|interface| interface.ifreq(&sockaddr(interface.ip)))
        .collect()
}

/// Returns the result of one of the other [`IOCTL_REQUESTS`], whose argument is `ifreq`.
pub(crate) fn query(request: libc::c_ulong, ifreq: &[u8], ip: Ipv4Addr) -> Result<Vec<u8>> {
    let name = ifreq[..libc::IFNAMSIZ].split(|&byte| byte == 0).next();
    let index = u32::from_ne_bytes(field(ifreq, libc::IFNAMSIZ));
    let interface = interfaces(ip).into_iter().find(|interface| match request {
        libc::SIOCGIFNAME => interface.index == index,
        _ => Some(interface.name.as_bytes()) == name,
    });
    let interface = interface.ok_or(Errno::NODEV)?;

    let value = match request {
        libc::SIOCGIFNAME | libc::SIOCGIFINDEX => interface.index.to_ne_bytes().to_vec(),
        libc::SIOCGIFFLAGS => (interface.flags as u16).to_ne_bytes().to_vec(),
        libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => sockaddr(interface.ip),
        libc::SIOCGIFBRDADDR => sockaddr(interface.broadcast),
        libc::SIOCGIFNETMASK => sockaddr(NETMASK),
        libc::SIOCGIFMTU => interface.mtu.to_ne_bytes().to_vec(),
        libc::SIOCGIFHWADDR => {
            let family = interface.hardware_type.to_ne_bytes();
            [&family[..], &interface.hardware_address].concat()
        }
        _ => Vec::new(),
    };
    Ok(interface.ifreq(&value))
}

/// Returns the start of a `struct sockaddr_in` with port 0.
fn sockaddr(ip: Ipv4Addr) -> Vec<u8> {
    let family = (libc::AF_INET as u16).to_ne_bytes();
    [&family[..], &[0, 0], &ip.octets()].concat()
}

impl Interface {
    fn ifreq(&self, value: &[u8]) -> Vec<u8> {
        let mut ifreq = self.name.as_bytes().to_vec();
        ifreq.resize(libc::IFNAMSIZ, 0);
        ifreq.extend(value);
        ifreq.resize(REQUEST_LEN, 0);
        ifreq
    }

    fn c_name(&self) -> Vec<u8> {
        [self.name.as_bytes(), &[0]].concat()
    }

    /// Returns a `struct ifinfomsg` with its attributes.
    fn link_message(&self) -> Vec<u8> {
        const CHANGE_MASK: [u8; 4] = [0; 4];

        let mut body = vec![libc::AF_UNSPEC as u8, 0];
        body.extend(self.hardware_type.to_ne_bytes());
        body.extend(self.index.to_ne_bytes());
        body.extend(self.flags.to_ne_bytes());
        body.extend(CHANGE_MASK);
        push_attribute(&mut body, libc::IFLA_IFNAME, &self.c_name());
        push_attribute(&mut body, libc::IFLA_MTU, &self.mtu.to_ne_bytes());
        push_attribute(&mut body, libc::IFLA_ADDRESS, &self.hardware_address);
        body
    }

    /// Returns a `struct ifaddrmsg` with its attributes.
    fn address_message(&self) -> Vec<u8> {
        let flags = libc::IFA_F_PERMANENT as u8;
        let mut body = vec![libc::AF_INET as u8, PREFIX_LEN, flags, self.scope];
        body.extend(self.index.to_ne_bytes());
        push_attribute(&mut body, libc::IFA_ADDRESS, &self.ip.octets());
        push_attribute(&mut body, libc::IFA_LOCAL, &self.ip.octets());
        if !self.broadcast.is_unspecified() {
            push_attribute(&mut body, libc::IFA_BROADCAST, &self.broadcast.octets());
        }
        push_attribute(&mut body, libc::IFA_LABEL, &self.c_name());
        body
    }
}

/// Returns the `struct rtmsg` of the default route, with its attributes.
fn route_message(ip: Ipv4Addr) -> Vec<u8> {
    // The zeros are the lengths of the destination and source prefixes, and the type of service.
    let mut body = vec![libc::AF_INET as u8, 0, 0, 0];
    body.extend([
        libc::RT_TABLE_MAIN,
        libc::RTPROT_STATIC,
        libc::RT_SCOPE_UNIVERSE,
        libc::RTN_UNICAST,
    ]);
    body.extend(0_u32.to_ne_bytes());
    push_attribute(&mut body, libc::RTA_GATEWAY, &GATEWAY.octets());
    push_attribute(&mut body, libc::RTA_PREFSRC, &ip.octets());
    push_attribute(&mut body, libc::RTA_OIF, &ETHERNET_INDEX.to_ne_bytes());
    body
}

fn push_attribute(body: &mut Vec<u8>, kind: u16, value: &[u8]) {
    const ATTRIBUTE_HEADER_LEN: usize = 4;

    body.extend(((ATTRIBUTE_HEADER_LEN + value.len()) as u16).to_ne_bytes());
    body.extend(kind.to_ne_bytes());
    body.extend(value);
    body.resize(body.len().next_multiple_of(ALIGNMENT), 0);
}

/// Returns the datagrams that answer the netlink messages in `requests`, which the socket with the
/// id `port` has sent. Listings are supported. Changes fail with `EPERM`, and other requests with
/// `EOPNOTSUPP`.
pub(super) fn answer(mut requests: &[u8], port: u32, ip: Ipv4Addr) -> Vec<Vec<u8>> {
    let mut datagrams = Vec::new();
    while requests.len() >= HEADER_LEN {
        let len = u32::from_ne_bytes(field(requests, 0)) as usize;
        let Some(bytes) = requests.get(..len.max(HEADER_LEN)) else {
            break;
        };
        datagrams.extend(Request { bytes, port }.answer(ip));

        let next = bytes.len().next_multiple_of(ALIGNMENT);
        requests = requests.get(next..).unwrap_or_default();
    }
    datagrams
}

/// A netlink message, including its header.
struct Request<'a> {
    bytes: &'a [u8],
    port: u32,
}

impl Request<'_> {
    fn answer(&self, ip: Ipv4Addr) -> Vec<Vec<u8>> {
        let kind = u16::from_ne_bytes(field(self.bytes, 4));
        let flags = i32::from(u16::from_ne_bytes(field(self.bytes, 6)));
        // Reject everything but a get request. The message types come in groups of four: new,
        // delete, get and set.
        if kind % 4 != libc::RTM_GETLINK % 4 {
            return vec![self.error(Errno::PERM)];
        }
        if flags & libc::NLM_F_DUMP == 0 {
            return vec![self.error(Errno::OPNOTSUPP)];
        }

        let family = self.bytes.get(HEADER_LEN).copied().unwrap_or(0);
        let includes_ipv4 = matches!(family.into(), libc::AF_UNSPEC | libc::AF_INET);
        let interfaces = interfaces(ip);
        let (reply_kind, bodies) = match kind {
            libc::RTM_GETLINK => {
                let links = interfaces.iter().map(Interface::link_message);
                (libc::RTM_NEWLINK, links.collect())
            }
            libc::RTM_GETADDR if includes_ipv4 => {
                let addresses = interfaces.iter().map(Interface::address_message);
                (libc::RTM_NEWADDR, addresses.collect())
            }
            libc::RTM_GETROUTE if includes_ipv4 => (libc::RTM_NEWROUTE, vec![route_message(ip)]),
            _ => (kind, Vec::new()),
        };

        let mut datagrams: Vec<Vec<u8>> = bodies
            .iter()
            .map(|body| self.reply(reply_kind, libc::NLM_F_MULTI, body))
            .collect();
        let status = 0_i32.to_ne_bytes();
        datagrams.push(self.reply(libc::NLMSG_DONE as u16, libc::NLM_F_MULTI, &status));
        datagrams
    }

    fn error(&self, error: Errno) -> Vec<u8> {
        let code = (-error.raw_os_error()).to_ne_bytes();
        let body = [&code, &self.bytes[..HEADER_LEN]].concat();
        self.reply(libc::NLMSG_ERROR as u16, 0, &body)
    }

    fn reply(&self, kind: u16, flags: i32, body: &[u8]) -> Vec<u8> {
        let sequence_number: [u8; 4] = field(self.bytes, 8);
        let mut message = ((HEADER_LEN + body.len()) as u32).to_ne_bytes().to_vec();
        message.extend(kind.to_ne_bytes());
        message.extend((flags as u16).to_ne_bytes());
        message.extend(sequence_number);
        message.extend(self.port.to_ne_bytes());
        message.extend(body);
        message
    }
}
