//! The socket options that a program can set. Most only tune the kernel, and are just remembered.

use std::collections::BTreeMap;
use std::time::Duration;

use libc::{IPPROTO_IP, IPPROTO_TCP, IPPROTO_UDP, SOL_NETLINK, SOL_SOCKET};
use rustix::io::{Errno, Result};
use swelkie_protocol::socket::{Keepalive, Timeouts};

use super::Kind;
use crate::system::calls::call::{TimeFormat, field};

/// The level and the number of an option.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OptionName(pub(crate) i32, pub(crate) i32);

impl OptionName {
    pub(crate) const PACKET_INFO: OptionName = OptionName(IPPROTO_IP, libc::IP_PKTINFO);
    pub(crate) const RECEIVE_TIMEOUT: OptionName = OptionName(SOL_SOCKET, libc::SO_RCVTIMEO);
    pub(crate) const SEND_TIMEOUT: OptionName = OptionName(SOL_SOCKET, libc::SO_SNDTIMEO);
    pub(super) const BROADCAST: OptionName = OptionName(SOL_SOCKET, libc::SO_BROADCAST);
    pub(super) const REUSE_ADDRESS: OptionName = OptionName(SOL_SOCKET, libc::SO_REUSEADDR);
    pub(super) const REUSE_PORT: OptionName = OptionName(SOL_SOCKET, libc::SO_REUSEPORT);

    /// Returns the format of the option's value, or `None` if the option is not supported.
    fn format(self) -> Option<Format> {
        let OptionName(level, number) = self;
        match level {
            SOL_SOCKET => socket_format(number),
            IPPROTO_TCP => tcp_format(number),
            IPPROTO_IP => ip_format(number),
            SOL_NETLINK => Some(Format::Flag(false)),
            _ => None,
        }
    }

    /// Returns `true` if the option's level is valid for a socket of this `kind`.
    pub(crate) fn applies_to(self, kind: Kind) -> bool {
        match self.0 {
            SOL_SOCKET => true,
            IPPROTO_IP => kind != Kind::Netlink,
            IPPROTO_TCP => kind == Kind::Tcp,
            IPPROTO_UDP => kind == Kind::Udp,
            SOL_NETLINK => kind == Kind::Netlink,
            _ => false,
        }
    }
}

/// The type of an option's value, with its default.
#[derive(Clone, Copy)]
enum Format {
    Flag(bool),
    Int(i32),
    /// An integer from 1 to `max`.
    Count {
        default: i32,
        max: i32,
    },
    /// The size of a buffer, which Linux limits and then doubles.
    BufferSize {
        default: i32,
        min: i32,
    },
    /// A C struct of this size, whose default is all zeros.
    Struct(usize),
    Text(&'static [u8]),
}

fn socket_format(number: i32) -> Option<Format> {
    Some(match number {
        libc::SO_REUSEADDR
        | libc::SO_REUSEPORT
        | libc::SO_KEEPALIVE
        | libc::SO_BROADCAST
        | libc::SO_OOBINLINE
        | libc::SO_DONTROUTE
        | libc::SO_DEBUG
        | libc::SO_NO_CHECK
        | libc::SO_RXQ_OVFL
        | libc::SO_PASSCRED => Format::Flag(false),
        libc::SO_PRIORITY | libc::SO_MARK | libc::SO_BUSY_POLL | libc::SO_INCOMING_CPU => {
            Format::Int(0)
        }
        libc::SO_RCVLOWAT => Format::Int(1),
        // The sizes to which Linux tunes a loopback connection, and its lower limits.
        libc::SO_SNDBUF => Format::BufferSize {
            default: 4 << 20,
            min: 4_608,
        },
        libc::SO_RCVBUF => Format::BufferSize {
            default: 128 << 10,
            min: 2_304,
        },
        libc::SO_RCVTIMEO | libc::SO_SNDTIMEO => Format::Struct(TimeFormat::SIZE),
        libc::SO_LINGER => Format::Struct(size_of::<libc::linger>()),
        libc::SO_BINDTODEVICE => Format::Text(b""),
        _ => return None,
    })
}

fn tcp_format(number: i32) -> Option<Format> {
    let keepalive = Keepalive::default();
    Some(match number {
        libc::TCP_NODELAY | libc::TCP_CORK | libc::TCP_THIN_LINEAR_TIMEOUTS => Format::Flag(false),
        libc::TCP_QUICKACK => Format::Flag(true),
        libc::TCP_USER_TIMEOUT
        | libc::TCP_DEFER_ACCEPT
        | libc::TCP_FASTOPEN
        | libc::TCP_NOTSENT_LOWAT
        | libc::TCP_WINDOW_CLAMP => Format::Int(0),
        libc::TCP_MAXSEG => Format::Int(1_460),
        libc::TCP_SYNCNT => Format::Int(6),
        libc::TCP_LINGER2 => Format::Int(60),
        libc::TCP_KEEPIDLE => Format::Count {
            default: keepalive.idle.as_secs() as i32,
            max: 32_767,
        },
        libc::TCP_KEEPINTVL => Format::Count {
            default: keepalive.interval.as_secs() as i32,
            max: 32_767,
        },
        libc::TCP_KEEPCNT => Format::Count {
            default: keepalive.count as i32,
            max: 127,
        },
        libc::TCP_CONGESTION => Format::Text(b"cubic\0\0\0\0\0\0\0\0\0\0\0"),
        _ => return None,
    })
}

fn ip_format(number: i32) -> Option<Format> {
    Some(match number {
        libc::IP_PKTINFO
        | libc::IP_RECVERR
        | libc::IP_RECVTOS
        | libc::IP_RECVTTL
        | libc::IP_FREEBIND
        | libc::IP_BIND_ADDRESS_NO_PORT => Format::Flag(false),
        libc::IP_MULTICAST_LOOP | libc::IP_MULTICAST_ALL => Format::Flag(true),
        libc::IP_TOS | libc::IP_MULTICAST_IF => Format::Int(0),
        libc::IP_MTU_DISCOVER | libc::IP_MULTICAST_TTL => Format::Int(1),
        libc::IP_TTL => Format::Int(64),
        libc::IP_MTU => Format::Int(1_500),
        libc::IP_OPTIONS => Format::Text(b""),
        _ => return None,
    })
}

impl Format {
    fn default_value(self) -> Vec<u8> {
        let number = match self {
            Format::Struct(size) => return vec![0; size],
            Format::Text(text) => return text.to_vec(),
            Format::Flag(default) => default.into(),
            Format::Int(default)
            | Format::Count { default, .. }
            | Format::BufferSize { default, .. } => default,
        };
        number.to_ne_bytes().to_vec()
    }

    /// Returns what `getsockopt` reports after `value` has been set.
    fn normalize(self, value: &[u8]) -> Result<Vec<u8>> {
        /// The default of `rmem_max` and `wmem_max`.
        const MAX_BUFFER_SIZE: i32 = 212_992;

        let number = match self {
            Format::Struct(size) => return Ok(value.get(..size).ok_or(Errno::INVAL)?.to_vec()),
            Format::Text(_) => return Ok(value.to_vec()),
            _ => i32::from_ne_bytes(*value.first_chunk().ok_or(Errno::INVAL)?),
        };
        let number = match self {
            Format::Flag(_) => (number != 0).into(),
            Format::Count { max, .. } if !(1..=max).contains(&number) => return Err(Errno::INVAL),
            Format::BufferSize { min, .. } => (number.clamp(0, MAX_BUFFER_SIZE) * 2).max(min),
            _ => number,
        };
        Ok(number.to_ne_bytes().to_vec())
    }
}

/// The options that have been set on a socket, as `getsockopt` reports them.
#[derive(Clone, Default)]
pub(crate) struct Options(BTreeMap<OptionName, Vec<u8>>);

impl Options {
    pub(super) fn set(&mut self, kind: Kind, name: OptionName, value: &[u8]) -> Result<()> {
        match name {
            OptionName(SOL_SOCKET, libc::SO_RCVBUFFORCE) => {
                return self.force_buffer(libc::SO_RCVBUF, value);
            }
            OptionName(SOL_SOCKET, libc::SO_SNDBUFFORCE) => {
                return self.force_buffer(libc::SO_SNDBUF, value);
            }
            _ => {}
        }

        let format = name.format().ok_or(Errno::NOPROTOOPT)?;
        if !name.applies_to(kind) {
            return Err(Errno::NOPROTOOPT);
        }

        let value = match *value {
            // The options of IP also accept a single byte.
            [byte] if name.0 == IPPROTO_IP => format.normalize(&i32::from(byte).to_ne_bytes())?,
            _ => format.normalize(value)?,
        };
        self.0.insert(name, value);
        Ok(())
    }

    /// Sets the size of a buffer regardless of its limit. Linux allows that only to root, but a run
    /// must not depend on who starts it.
    fn force_buffer(&mut self, option: i32, value: &[u8]) -> Result<()> {
        let name = OptionName(SOL_SOCKET, option);
        self.set(Kind::Tcp, name, value)?;

        let requested = i32::from_ne_bytes(field(value, 0)).saturating_mul(2);
        let size = requested.max(self.number(SOL_SOCKET, option).cast_signed());
        self.0.insert(name, size.to_ne_bytes().to_vec());
        Ok(())
    }

    pub(crate) fn get(&self, kind: Kind, name: OptionName) -> Result<Vec<u8>> {
        if !name.applies_to(kind) {
            return Err(Errno::OPNOTSUPP);
        }
        self.value(name).ok_or(Errno::NOPROTOOPT)
    }

    fn value(&self, name: OptionName) -> Option<Vec<u8>> {
        match self.0.get(&name) {
            Some(value) => Some(value.clone()),
            None => Some(name.format()?.default_value()),
        }
    }

    /// Returns the value of an integer option, or 0 if it is negative.
    fn number(&self, level: i32, number: i32) -> u32 {
        let value = self.value(OptionName(level, number));
        let value = value.expect("the option is supported");
        i32::from_ne_bytes(field(&value, 0)).max(0).cast_unsigned()
    }

    pub(crate) fn is_set(&self, name: OptionName) -> bool {
        self.number(name.0, name.1) != 0
    }

    /// Returns `SO_RCVTIMEO` or `SO_SNDTIMEO` in nanoseconds, unless it is unlimited.
    pub(crate) fn timeout(&self, name: OptionName) -> Option<u64> {
        let nanos = TimeFormat::Timeval.decode(field(self.0.get(&name)?, 0));
        (nanos > 0).then_some(nanos)
    }

    pub(super) fn send_buffer(&self) -> usize {
        self.number(SOL_SOCKET, libc::SO_SNDBUF) as usize
    }

    pub(super) fn receive_buffer(&self) -> usize {
        self.number(SOL_SOCKET, libc::SO_RCVBUF) as usize
    }

    /// Returns the number of unread bytes from which a stream counts as readable.
    pub(crate) fn receive_low_water_mark(&self) -> usize {
        // Limit `SO_RCVLOWAT` to half of the buffer, because the sender might block before a higher
        // value is reached.
        let limit = self.receive_buffer().min(swelkie_protocol::socket::WINDOW) / 2;
        (self.number(SOL_SOCKET, libc::SO_RCVLOWAT) as usize).clamp(1, limit)
    }

    /// Returns `true` if `SO_LINGER` is enabled with a time of zero.
    pub(super) fn resets_on_close(&self) -> bool {
        let linger = self.0.get(&OptionName(SOL_SOCKET, libc::SO_LINGER));
        linger.is_some_and(|linger| field(linger, 0) != [0; 4] && field(linger, 4) == [0; 4])
    }

    pub(super) fn timeouts(&self) -> Timeouts {
        let keepalive = Keepalive {
            idle: Duration::from_secs(self.number(IPPROTO_TCP, libc::TCP_KEEPIDLE).into()),
            interval: Duration::from_secs(self.number(IPPROTO_TCP, libc::TCP_KEEPINTVL).into()),
            count: self.number(IPPROTO_TCP, libc::TCP_KEEPCNT),
        };
        let keeps_alive = self.number(SOL_SOCKET, libc::SO_KEEPALIVE) != 0;
        let user_timeout = self.number(IPPROTO_TCP, libc::TCP_USER_TIMEOUT);
        Timeouts {
            keepalive: keeps_alive.then_some(keepalive),
            user_timeout: (user_timeout > 0).then(|| Duration::from_millis(user_timeout.into())),
        }
    }
}
