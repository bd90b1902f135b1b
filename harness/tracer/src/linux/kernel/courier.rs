//! Duplicates a tracee's file descriptor on hosts that deny `pidfd_getfd`, such as Docker
//! containers. The tracer makes the tracee send the descriptor over a Unix socket.

use std::io::IoSliceMut;
use std::mem::{MaybeUninit, offset_of};
use std::os::fd::OwnedFd;

use libc::{cmsghdr, msghdr};
use rustix::io::{Errno, Result};
use rustix::net::{
    self, AddressFamily, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SocketAddrUnix,
    SocketFlags, SocketType,
};

use crate::system::calls::call::{Call, set_field};
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::inject::{Injector, SCRATCH};

/// Returns a duplicate of the file descriptor `fd` of a thread, which stays at the entry of `call`.
///
/// # Errors
/// Returns `EBADF` if `fd` is not open, and another error if a socket cannot be created.
pub(crate) fn fetch(call: &Call, fd: i32) -> Result<Duplicate> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let mailbox = net::socket_with(AddressFamily::UNIX, SocketType::DGRAM, flags, None)?;
    net::sockopt::set_socket_passcred(&mailbox, true)?;
    // The kernel chooses an unused abstract name.
    net::bind(&mailbox, &SocketAddrUnix::new_unnamed())?;
    let address = SocketAddrUnix::try_from(net::getsockname(&mailbox)?)?;
    let name = address.abstract_name().ok_or(Errno::ADDRNOTAVAIL)?;

    let mut injector = Injector::new(call);
    let sent = send(&mut injector, fd, name);
    injector.return_to_entry();
    sent?;
    receive(&mailbox, call).map(Duplicate::new)
}

/// Makes a thread send `fd` to the socket with this abstract `name`.
fn send(injector: &mut Injector, fd: i32, name: &[u8]) -> Result<()> {
    let kind = libc::SOCK_DGRAM | libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK;
    let socket = injector.syscall(libc::SYS_socket, &[libc::AF_UNIX as u64, kind as u64])?;

    let result = if socket == fd as u64 {
        // The new socket got the number `fd`, so `fd` was not open.
        Err(Errno::BADF)
    } else {
        let header = injector.stage(&message(fd, name));
        injector.syscall(libc::SYS_sendmsg, &[socket, header])
    };
    injector.syscall(libc::SYS_close, &[socket])?;
    result.map(drop)
}

/// Returns the contents of [`SCRATCH`] for an empty message that carries `fd` to the abstract `name`:
///
/// ```text
///   msghdr │ cmsghdr │ fd │ sockaddr_un
/// ```
fn message(fd: i32, name: &[u8]) -> Vec<u8> {
    const CONTROL: usize = size_of::<msghdr>();
    const FD: usize = CONTROL + size_of::<cmsghdr>();
    const ADDRESS: usize = FD + size_of::<i32>();

    let family = (libc::AF_UNIX as u16).to_ne_bytes();
    let address = [&family[..], &[0], name].concat();
    let control_len = (ADDRESS - CONTROL).to_ne_bytes();

    let fields: [(usize, &[u8]); 8] = [
        (
            offset_of!(msghdr, msg_name),
            &(SCRATCH + ADDRESS as u64).to_ne_bytes(),
        ),
        (
            offset_of!(msghdr, msg_namelen),
            &(address.len() as u32).to_ne_bytes(),
        ),
        (
            offset_of!(msghdr, msg_control),
            &(SCRATCH + CONTROL as u64).to_ne_bytes(),
        ),
        (offset_of!(msghdr, msg_controllen), &control_len),
        (CONTROL + offset_of!(cmsghdr, cmsg_len), &control_len),
        (
            CONTROL + offset_of!(cmsghdr, cmsg_level),
            &libc::SOL_SOCKET.to_ne_bytes(),
        ),
        (
            CONTROL + offset_of!(cmsghdr, cmsg_type),
            &libc::SCM_RIGHTS.to_ne_bytes(),
        ),
        (FD, &fd.to_ne_bytes()),
    ];
    let mut bytes = vec![0; ADDRESS];
    for (offset, value) in fields {
        set_field(&mut bytes, offset, value);
    }
    bytes.extend(address);
    bytes
}

/// Receives the file descriptor from the process of `call`. Messages from other senders are
/// ignored, because any process on the host can send to the mailbox.
fn receive(mailbox: &OwnedFd, call: &Call) -> Result<OwnedFd> {
    loop {
        let mut space =
            [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1), ScmCredentials(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let no_data = &mut [IoSliceMut::new(&mut [])];
        net::recvmsg(mailbox, no_data, &mut control, RecvFlags::CMSG_CLOEXEC)?;

        let mut file = None;
        let mut sender = None;
        for part in control.drain() {
            match part {
                RecvAncillaryMessage::ScmRights(mut files) => file = files.next(),
                RecvAncillaryMessage::ScmCredentials(peer) => sender = Some(peer.pid),
                _ => {}
            }
        }
        if sender.is_some_and(|pid| pid.as_raw_nonzero().get() == call.process) {
            // The kernel drops a file for which the tracer has no descriptor to spare.
            return file.ok_or(Errno::MFILE);
        }
    }
}
