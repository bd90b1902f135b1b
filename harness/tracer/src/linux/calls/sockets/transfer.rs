//! The calls that send and receive data on simulated sockets.

use std::mem::offset_of;
use std::net::Ipv4Addr;

use libc::mmsghdr;
use rustix::event::PollFlags;
use rustix::io::Errno;

use super::memory::{Message, RawAddress};
use super::{Failure, SocketCall};
use crate::system::kernel::sys;
use crate::system::network::interfaces;
use crate::system::network::stack::{Kind, MAX_DATAGRAM_LEN, OptionName};

/// Handles the variants of `write` and `send`.
pub(crate) fn send(context: &mut SocketCall) -> Result<u64, Failure> {
    let message = Message::of(context.call)?;
    check_send_flags(context, message.flags)?;
    if context.socket().kind != Kind::Tcp {
        return send_datagram(context, &message);
    }

    // A blocking call returns only when the socket has taken all bytes.
    loop {
        context.done += send_part(context, &message, context.done as usize)?;
        if context.done as usize >= message.buffers.len() {
            return Ok(context.done);
        }
    }
}

fn check_send_flags(context: &mut SocketCall, flags: i32) -> Result<(), Failure> {
    let is_stream = context.socket().kind == Kind::Tcp;
    if flags & libc::MSG_OOB != 0 && is_stream {
        Err(Failure::Unmodeled("send(MSG_OOB)"))
    } else if flags & libc::MSG_MORE != 0 && !is_stream {
        Err(Failure::Unmodeled("send(MSG_MORE)"))
    } else if flags & libc::MSG_FASTOPEN != 0 {
        // This is how Linux answers if TCP Fast Open is disabled.
        Err(Failure::Refused {
            call: "send(MSG_FASTOPEN)",
            error: Errno::OPNOTSUPP,
        })
    } else if flags & libc::MSG_OOB != 0 {
        Err(Errno::OPNOTSUPP.into())
    } else {
        Ok(())
    }
}

/// Returns the number of bytes, at least 1, that a call with the `MSG_*` flags `flags` can add to
/// the stream.
pub(super) fn room_in_stream(context: &mut SocketCall, flags: i32) -> Result<usize, Failure> {
    // A call that has sent something succeeds, and leaves the error to the next call.
    if context.done > 0
        && let Some(error) = context.socket().error
    {
        return Err(error.into());
    }

    let result = context.network.stack.check_send(context.id);
    if result == Err(Errno::PIPE) && context.done == 0 && flags & libc::MSG_NOSIGNAL == 0 {
        sys::signal(context.call.process, Some(context.call.tid), libc::SIGPIPE);
    }
    result.map_err(|error| context.wait_for(PollFlags::OUT, flags, error))
}

/// Adds as much of a message from `offset` on to the stream as fits. Returns the number of bytes.
fn send_part(context: &mut SocketCall, message: &Message, offset: usize) -> Result<u64, Failure> {
    let room = match room_in_stream(context, message.flags) {
        // Sending nothing needs no room.
        Err(Failure::Blocked(_) | Failure::Error(Errno::AGAIN)) if message.buffers.len() == 0 => 0,
        result => result?,
    };
    let data = message.buffers.read(context.call, offset, room)?;
    let len = data.len() as u64;
    context.network.stack.send(context.id, data);
    Ok(len)
}

fn send_datagram(context: &mut SocketCall, message: &Message) -> Result<u64, Failure> {
    let len = message.buffers.len();
    if len > MAX_DATAGRAM_LEN {
        return Err(Errno::MSGSIZE.into());
    }

    let data = message.buffers.read(context.call, 0, len)?;
    if context.socket().kind == Kind::Netlink {
        context.network.stack.send_netlink(context.id, &data);
    } else {
        let recipient = message.recipient(context.call)?;
        let to = recipient.as_ref().map(RawAddress::to_ip).transpose()?;
        context.network.stack.send_datagram(context.id, to, data)?;
    }
    Ok(len as u64)
}

pub(crate) fn sendmmsg(context: &mut SocketCall) -> Result<u64, Failure> {
    let flags = context.call.int_argument(3);
    check_send_flags(context, flags)?;

    while let Some(entry) = next_entry(context) {
        let message = Message::from_header(context.call, entry, flags)?;
        let len = match context.socket().kind {
            Kind::Tcp => send_part(context, &message, 0)?,
            Kind::Udp | Kind::Netlink => send_datagram(context, &message)?,
        };
        complete_entry(context, entry, len)?;

        // Stop after a message that was sent only in part, or the stream would have a gap.
        if (len as usize) < message.buffers.len() {
            break;
        }
    }
    Ok(context.done)
}

/// Returns the address of the first `struct mmsghdr` that the call has not handled, if any is left.
fn next_entry(context: &SocketCall) -> Option<u64> {
    let count = (context.call.argument(2) as u32).min(libc::UIO_MAXIOV as u32);
    let offset = context.done * size_of::<mmsghdr>() as u64;
    (context.done < count.into()).then_some(context.call.argument(1).wrapping_add(offset))
}

fn complete_entry(context: &mut SocketCall, entry: u64, len: u64) -> Result<(), Errno> {
    let address = entry + offset_of!(mmsghdr, msg_len) as u64;
    context
        .call
        .try_write(address, &(len as u32).to_ne_bytes())?;
    context.done += 1;
    Ok(())
}

/// Handles the variants of `read` and `recv`.
pub(crate) fn receive(context: &mut SocketCall) -> Result<u64, Failure> {
    let message = Message::of(context.call)?;
    let len = message.buffers.len();
    if len == 0 && matches!(context.call.number(), libc::SYS_read | libc::SYS_readv) {
        return Ok(0);
    }
    check_receive_flags(context, message.flags)?;
    if context.socket().kind != Kind::Tcp {
        return receive_datagram(context, &message);
    }

    let wanted = if message.has_flag(libc::MSG_WAITALL) {
        len
    } else {
        len.min(context.socket().options.receive_low_water_mark())
    };
    loop {
        // `MSG_PEEK` leaves the bytes in the socket, so each attempt copies from the start again.
        let peeks = message.has_flag(libc::MSG_PEEK);
        if peeks {
            context.done = 0;
        }

        let received = receive_part(context, &message, context.done as usize)?;
        context.done += received;
        if received == 0 || context.done as usize >= wanted {
            return Ok(context.done);
        }
        if peeks && context.socket().is_read_shut {
            return Ok(context.done);
        }
        if peeks {
            return Err(context.wait_for(PollFlags::IN, message.flags, Errno::AGAIN));
        }
    }
}

fn check_receive_flags(context: &mut SocketCall, flags: i32) -> Result<(), Errno> {
    // Neither urgent data nor extended errors are ever queued.
    if flags & libc::MSG_ERRQUEUE != 0 {
        Err(Errno::AGAIN)
    } else if flags & libc::MSG_OOB != 0 && context.socket().kind == Kind::Tcp {
        Err(Errno::INVAL)
    } else {
        Ok(())
    }
}

/// Copies unread bytes of the stream into a message from `offset` on. Returns their number, which
/// is 0 at the end of the stream.
fn receive_part(
    context: &mut SocketCall,
    message: &Message,
    offset: usize,
) -> Result<u64, Failure> {
    // A call that has received something succeeds, and leaves the error to the next call.
    let socket = context.socket();
    if offset > 0 && socket.error.is_some() && socket.unread_len() == 0 {
        return Ok(0);
    }

    let room = message.buffers.len().saturating_sub(offset);
    let data = context.network.stack.peek(context.id, room);
    let data = data.map_err(|error| context.wait_for(PollFlags::IN, message.flags, error))?;

    // On a stream, `MSG_TRUNC` discards the data instead of copying it.
    if !message.has_flag(libc::MSG_TRUNC) {
        message.buffers.write(context.call, offset, &data)?;
    }
    message.write_details(context.call, &[], &[], 0)?;
    if !message.has_flag(libc::MSG_PEEK) {
        context.network.stack.consume(context.id, data.len());
    }
    Ok(data.len() as u64)
}

fn receive_datagram(context: &mut SocketCall, message: &Message) -> Result<u64, Failure> {
    const KERNEL_PORT: u32 = 0;

    let peeks = message.has_flag(libc::MSG_PEEK);
    let datagram = context.network.stack.receive_datagram(context.id, peeks);
    let datagram =
        datagram.map_err(|error| context.wait_for(PollFlags::IN, message.flags, error))?;
    let Some(datagram) = datagram else {
        message.write_details(context.call, &[], &[], 0)?;
        return Ok(0);
    };

    let socket = context.socket();
    let sender = match socket.kind {
        Kind::Netlink => RawAddress::from_netlink_port(KERNEL_PORT),
        Kind::Tcp | Kind::Udp => RawAddress::from_ip(datagram.from),
    };
    let control = if socket.options.is_set(OptionName::PACKET_INFO) {
        packet_info(*datagram.to.ip())
    } else {
        Vec::new()
    };

    let len = datagram.data.len();
    let copied = len.min(message.buffers.len());
    let flags = if copied < len { libc::MSG_TRUNC } else { 0 };
    message.buffers.write(context.call, 0, &datagram.data)?;
    message.write_details(context.call, &sender.0, &control, flags)?;

    // With this flag, a program asks for the length of the whole datagram.
    let reports_full_len = message.has_flag(libc::MSG_TRUNC);
    Ok(if reports_full_len { len } else { copied } as u64)
}

/// Returns the `IP_PKTINFO` control message of a datagram that was sent to `ip`. See cmsg(3).
fn packet_info(ip: Ipv4Addr) -> Vec<u8> {
    let len = size_of::<libc::cmsghdr>() + size_of::<libc::in_pktinfo>();
    let mut control = len.to_ne_bytes().to_vec();
    control.extend(libc::IPPROTO_IP.to_ne_bytes());
    control.extend(libc::IP_PKTINFO.to_ne_bytes());
    control.extend(interfaces::index_of(ip).to_ne_bytes());
    // The local address and the destination in the header, which differ only for broadcasts.
    control.extend(ip.octets().repeat(2));
    control.resize(len.next_multiple_of(size_of::<usize>()), 0);
    control
}

pub(crate) fn recvmmsg(context: &mut SocketCall) -> Result<u64, Failure> {
    let mut flags = context.call.int_argument(3);
    check_receive_flags(context, flags)?;
    // Linux checks the timeout only after each message. Treat it as expired at the first check, so
    // that a call with a timeout waits for one message only.
    let has_timeout = context.call.read_timeout(4)?.is_some();
    let waits_for_one = flags & libc::MSG_WAITFORONE != 0 || has_timeout;

    while let Some(entry) = next_entry(context) {
        if context.done > 0 && context.socket().error.is_some() {
            break;
        }
        if context.done > 0 && waits_for_one {
            flags |= libc::MSG_DONTWAIT;
        }

        let message = Message::from_header(context.call, entry, flags)?;
        let len = match context.socket().kind {
            Kind::Tcp => receive_part(context, &message, 0)?,
            Kind::Udp | Kind::Netlink => receive_datagram(context, &message)?,
        };
        complete_entry(context, entry, len)?;
    }
    Ok(context.done)
}
