//! The arguments of socket calls in a thread's memory: addresses, buffers and messages.

use std::mem::offset_of;
use std::net::{Ipv4Addr, SocketAddrV4};

use libc::{iovec, msghdr, sockaddr_in};
use rustix::io::{Errno, Result};

use crate::system::calls::call::{Call, field, set_field};
use crate::system::kernel::sys;

/// The contents of a `struct sockaddr`.
pub(super) struct RawAddress(pub(super) Vec<u8>);

impl RawAddress {
    /// Reads the address whose pointer is argument `index`, and whose length is the next argument.
    pub(super) fn in_arguments(call: &Call, index: usize) -> Result<RawAddress> {
        RawAddress::read(call, call.argument(index), call.int_argument(index + 1))
    }

    fn read(call: &Call, address: u64, len: i32) -> Result<RawAddress> {
        let len = usize::try_from(len).map_err(|_| Errno::INVAL)?;
        if len > size_of::<libc::sockaddr_storage>() {
            return Err(Errno::INVAL);
        }
        Ok(RawAddress(read_bytes(call, address, len)?))
    }

    pub(super) fn from_ip(address: SocketAddrV4) -> RawAddress {
        let mut bytes = (libc::AF_INET as u16).to_ne_bytes().to_vec();
        bytes.extend(address.port().to_be_bytes());
        bytes.extend(address.ip().octets());
        bytes.resize(size_of::<sockaddr_in>(), 0);
        RawAddress(bytes)
    }

    /// Returns the `struct sockaddr_nl` of a port id.
    pub(super) fn from_netlink_port(port: u32) -> RawAddress {
        let mut bytes = (libc::AF_NETLINK as u16).to_ne_bytes().to_vec();
        bytes.resize(offset_of!(libc::sockaddr_nl, nl_pid), 0);
        bytes.extend(port.to_ne_bytes());
        bytes.resize(size_of::<libc::sockaddr_nl>(), 0);
        RawAddress(bytes)
    }

    pub(super) fn family(&self) -> Option<i32> {
        Some(u16::from_ne_bytes(*self.0.first_chunk()?).into())
    }

    /// Parses a `struct sockaddr_in`. The family may be `AF_UNSPEC`, because old programs do not
    /// set it.
    pub(super) fn to_ip(&self) -> Result<SocketAddrV4> {
        if self.0.len() < size_of::<sockaddr_in>() {
            return Err(Errno::INVAL);
        }
        if !matches!(self.family(), Some(libc::AF_INET | libc::AF_UNSPEC)) {
            return Err(Errno::AFNOSUPPORT);
        }
        let port = u16::from_be_bytes(field(&self.0, offset_of!(sockaddr_in, sin_port)));
        let octets: [u8; 4] = field(&self.0, offset_of!(sockaddr_in, sin_addr));
        Ok(SocketAddrV4::new(Ipv4Addr::from(octets), port))
    }
}

pub(super) fn read_bytes(call: &Call, address: u64, len: usize) -> Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    if !sys::read(call.tid, address, &mut bytes) {
        return Err(Errno::FAULT);
    }
    Ok(bytes)
}

/// A buffer for a result of variable length. A `socklen_t` holds the size of the buffer before the
/// call, and the length of the result afterward.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct ResultBuffer {
    pub(super) address: u64,
    pub(super) len_address: u64,
}

impl ResultBuffer {
    /// Returns the buffer whose pointer is argument `index`. The next one points to its length.
    pub(super) fn in_arguments(call: &Call, index: usize) -> ResultBuffer {
        ResultBuffer {
            address: call.argument(index),
            len_address: call.argument(index + 1),
        }
    }

    /// Returns `None` if the pointer is null, by which a program declines an optional result.
    pub(super) fn optional(self) -> Option<ResultBuffer> {
        (self.address != 0).then_some(self)
    }

    pub(super) fn capacity(self, call: &Call) -> Result<usize> {
        let capacity = call.read_u32(self.len_address).ok_or(Errno::FAULT)?;
        usize::try_from(capacity.cast_signed()).map_err(|_| Errno::INVAL)
    }

    /// Stores as much of `value` as fits, and its full length.
    pub(super) fn write(self, call: &Call, value: &[u8]) -> Result<()> {
        let len = value.len().min(self.capacity(call)?);
        call.try_write(self.address, &value[..len])?;
        call.try_write(self.len_address, &(value.len() as u32).to_ne_bytes())
    }
}

/// A range of a thread's memory.
#[derive(Clone, Copy)]
pub(crate) struct Buffer {
    pub(crate) address: u64,
    pub(crate) len: usize,
}

/// The buffers of a transfer, which form one sequence of bytes.
pub(crate) struct Buffers(Vec<Buffer>);

impl Buffers {
    /// The number of bytes above which Linux shortens a transfer (`MAX_RW_COUNT`).
    pub(crate) const MAX_LEN: u64 = 0x7fff_f000;

    pub(crate) fn single(address: u64, len: u64) -> Buffers {
        let len = len.min(Buffers::MAX_LEN) as usize;
        Buffers(vec![Buffer { address, len }])
    }

    /// Reads an array of `struct iovec`.
    pub(crate) fn from_iovecs(call: &Call, address: u64, count: u64) -> Result<Buffers> {
        if count > libc::UIO_MAXIOV as u64 {
            return Err(Errno::INVAL);
        }
        let bytes = read_bytes(call, address, count as usize * size_of::<iovec>())?;
        let (entries, _) = bytes.as_chunks::<{ size_of::<iovec>() }>();
        let buffers = entries.iter().map(|entry| Buffer {
            address: word(entry, offset_of!(iovec, iov_base)),
            len: word(entry, offset_of!(iovec, iov_len)).min(Buffers::MAX_LEN) as usize,
        });
        Ok(Buffers(buffers.collect()))
    }

    pub(crate) fn len(&self) -> usize {
        self.0.iter().map(|buffer| buffer.len).sum()
    }

    /// Returns the nonempty buffers that hold up to `len` bytes from `offset` on.
    pub(crate) fn range(&self, mut offset: usize, mut len: usize) -> Vec<Buffer> {
        let mut parts = Vec::new();
        for buffer in &self.0 {
            let skipped = offset.min(buffer.len);
            let part = Buffer {
                address: buffer.address.wrapping_add(skipped as u64),
                len: len.min(buffer.len - skipped),
            };
            offset -= skipped;
            len -= part.len;
            if part.len > 0 {
                parts.push(part);
            }
        }
        parts
    }

    /// Reads up to `len` bytes from `offset` on.
    pub(crate) fn read(&self, call: &Call, offset: usize, len: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for part in self.range(offset, len) {
            bytes.append(&mut read_bytes(call, part.address, part.len)?);
        }
        Ok(bytes)
    }

    /// Stores as many of `bytes` as fit from `offset` on.
    pub(crate) fn write(&self, call: &Call, offset: usize, mut bytes: &[u8]) -> Result<()> {
        for part in self.range(offset, bytes.len()) {
            let (start, rest) = bytes.split_at(part.len);
            call.try_write(part.address, start)?;
            bytes = rest;
        }
        Ok(())
    }
}

/// The arguments of any call that sends or receives one message.
pub(crate) struct Message {
    pub(crate) buffers: Buffers,
    /// The `MSG_*` flags of the call.
    pub(super) flags: i32,
    /// The address of the `struct msghdr`, if the call has one.
    header: Option<u64>,
    /// The pointer to the address of the peer, which may be null.
    name: u64,
}

impl Message {
    /// Reads the arguments of a variant of `read`, `write`, `recv` or `send`.
    pub(crate) fn of(call: &Call) -> Result<Message> {
        let address = call.argument(1);
        let len = call.argument(2);
        let (buffers, flags, name) = match call.number() {
            libc::SYS_sendmsg | libc::SYS_recvmsg => {
                return Message::from_header(call, address, call.int_argument(2));
            }
            libc::SYS_sendto | libc::SYS_recvfrom => (
                Buffers::single(address, len),
                call.int_argument(3),
                call.argument(4),
            ),
            libc::SYS_read | libc::SYS_write => (Buffers::single(address, len), 0, 0),
            _ => (Buffers::from_iovecs(call, address, len)?, 0, 0),
        };
        Ok(Message {
            buffers,
            flags,
            header: None,
            name,
        })
    }

    /// Reads the `struct msghdr` at `address`.
    pub(super) fn from_header(call: &Call, address: u64, flags: i32) -> Result<Message> {
        let header = read_bytes(call, address, size_of::<msghdr>())?;
        let iovecs = word(&header, offset_of!(msghdr, msg_iov));
        let count = word(&header, offset_of!(msghdr, msg_iovlen));
        Ok(Message {
            buffers: Buffers::from_iovecs(call, iovecs, count)?,
            flags,
            header: Some(address),
            name: word(&header, offset_of!(msghdr, msg_name)),
        })
    }

    pub(super) fn has_flag(&self, flag: i32) -> bool {
        self.flags & flag != 0
    }

    /// Reads the recipient of a message that is being sent.
    pub(super) fn recipient(&self, call: &Call) -> Result<Option<RawAddress>> {
        let len = match self.header_field(offset_of!(msghdr, msg_namelen)) {
            Some(address) => call.read_u32(address).ok_or(Errno::FAULT)?.cast_signed(),
            None => call.int_argument(5),
        };
        if self.name == 0 || len == 0 {
            return Ok(None);
        }
        RawAddress::read(call, self.name, len).map(Some)
    }

    /// Stores what a program learns about a received message other than its bytes: the address of
    /// the `sender`, ancillary data, and the `MSG_*` flags.
    pub(super) fn write_details(
        &self,
        call: &Call,
        sender: &[u8],
        mut control: &[u8],
        mut flags: i32,
    ) -> Result<()> {
        let len_field = self.header_field(offset_of!(msghdr, msg_namelen));
        let name = ResultBuffer {
            address: self.name,
            len_address: len_field.unwrap_or(call.argument(5)),
        };
        if let Some(name) = name.optional() {
            name.write(call, sender)?;
        }

        let Some(address) = self.header else {
            return Ok(());
        };
        let mut header = read_bytes(call, address, size_of::<msghdr>())?;
        if control.len() as u64 > word(&header, offset_of!(msghdr, msg_controllen)) {
            control = &[];
            flags |= libc::MSG_CTRUNC;
        }
        call.try_write(word(&header, offset_of!(msghdr, msg_control)), control)?;

        let control_len = control.len().to_ne_bytes();
        set_field(
            &mut header,
            offset_of!(msghdr, msg_controllen),
            &control_len,
        );
        set_field(
            &mut header,
            offset_of!(msghdr, msg_flags),
            &flags.to_ne_bytes(),
        );
        call.try_write(address, &header)
    }

    fn header_field(&self, offset: usize) -> Option<u64> {
        Some(self.header? + offset as u64)
    }
}

/// Returns a `struct msghdr` that has only the `count` buffers at `iovecs`.
pub(super) fn header_for(iovecs: u64, count: u64) -> Vec<u8> {
    let mut header = vec![0; size_of::<msghdr>()];
    set_field(
        &mut header,
        offset_of!(msghdr, msg_iov),
        &iovecs.to_ne_bytes(),
    );
    set_field(
        &mut header,
        offset_of!(msghdr, msg_iovlen),
        &count.to_ne_bytes(),
    );
    header
}

/// Returns the pointer or `size_t` at `offset` in a C struct.
fn word(bytes: &[u8], offset: usize) -> u64 {
    u64::from_ne_bytes(field(bytes, offset))
}
