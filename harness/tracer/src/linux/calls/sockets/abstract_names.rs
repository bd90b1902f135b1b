//! Keeps the abstract names of Unix sockets private to a node. See unix(7).
//!
//! These names belong to the whole host, so the nodes of a run would collide, as would parallel
//! runs. For the duration of a call, the tracer XORs the start of each name with a random key of the
//! node. That keeps the length, so the name can be replaced in the program's memory.

use std::hash::{BuildHasher as _, RandomState};
use std::mem::offset_of;

use libc::{mmsghdr, msghdr};

use super::memory::ResultBuffer;
use crate::system::call::Call;
use crate::system::sys;

/// The offset of the name in `struct sockaddr_un`: after the family and a zero byte.
const NAME_OFFSET: usize = offset_of!(libc::sockaddr_un, sun_path) + 1;
const KEY_LEN: usize = 8;

/// The key of one incarnation of a node.
pub(crate) struct AbstractNames {
    key: [u8; KEY_LEN],
    /// `true` once a program has passed a name to the kernel. Only then can calls return one.
    is_used: bool,
}

/// The addresses that a call passes or returns, which must be decoded when it ends.
#[derive(PartialEq, Eq)]
pub(crate) enum EncodedNames {
    /// The location and the length of each address.
    Passed(Vec<(u64, usize)>),
    /// For each message, the buffer for its address, if there is one, and the buffer's size.
    Returned(Vec<(ResultBuffer, usize)>),
}

impl AbstractNames {
    pub(crate) fn new() -> AbstractNames {
        AbstractNames {
            key: RandomState::new().hash_one(()).to_ne_bytes(),
            is_used: false,
        }
    }

    /// Returns the addresses of a call that are, or may turn out to be, abstract names.
    pub(crate) fn find(&self, call: &Call) -> Option<EncodedNames> {
        let mut passed = passed_addresses(call);
        passed.retain(|&(address, len)| is_abstract(call, address, len));
        passed.sort_unstable();
        passed.dedup_by_key(|(address, _)| *address);
        if !passed.is_empty() {
            return Some(EncodedNames::Passed(passed));
        }
        if !self.is_used {
            return None;
        }

        let returned: Vec<_> = address_buffers(call)
            .into_iter()
            .map(|buffer| (buffer, buffer.capacity(call).unwrap_or(0)))
            .collect();
        let has_buffer = returned.iter().any(|(buffer, _)| buffer.address != 0);
        has_buffer.then_some(EncodedNames::Returned(returned))
    }

    /// Encodes the names of a call that the kernel is about to execute.
    pub(crate) fn encode(&mut self, call: &Call) -> Option<EncodedNames> {
        let names = self.find(call)?;
        if let EncodedNames::Passed(addresses) = &names {
            self.is_used = true;
            for &(address, len) in addresses {
                self.toggle(call, address, len);
            }
        }
        Some(names)
    }

    /// Decodes the names of a call that has returned `result`.
    pub(crate) fn decode(&self, call: &Call, names: EncodedNames, result: i64) {
        match names {
            EncodedNames::Passed(addresses) => {
                for (address, len) in addresses {
                    self.toggle(call, address, len);
                }
            }
            EncodedNames::Returned(_) if result < 0 => {}
            EncodedNames::Returned(mut buffers) => {
                if call.number() == libc::SYS_recvmmsg {
                    buffers.truncate(result as usize);
                }
                for (buffer, capacity) in buffers {
                    let len = buffer.capacity(call).unwrap_or(0).min(capacity);
                    self.toggle(call, buffer.address, len);
                }
            }
        }
    }

    /// Encodes or decodes the `struct sockaddr` at `address`, if it holds an abstract name.
    fn toggle(&self, call: &Call, address: u64, len: usize) {
        if !is_abstract(call, address, len) {
            return;
        }
        let name_address = address + NAME_OFFSET as u64;
        let mut name = vec![0; KEY_LEN.min(len - NAME_OFFSET)];
        sys::read(call.tid, name_address, &mut name);
        for (byte, key) in name.iter_mut().zip(self.key) {
            *byte ^= key;
        }
        // The address may be a constant in read-only memory.
        sys::patch(call.tid, name_address, &name);
    }
}

fn is_abstract(call: &Call, address: u64, len: usize) -> bool {
    let [low, high] = (libc::AF_UNIX as u16).to_ne_bytes();
    address != 0 && len > NAME_OFFSET && call.read(address) == Some([low, high, 0])
}

/// Returns the location and the length of each address that a call passes to the kernel.
fn passed_addresses(call: &Call) -> Vec<(u64, usize)> {
    let in_arguments = |index| {
        (
            call.argument(index),
            call.argument(index + 1) as u32 as usize,
        )
    };
    match call.number() {
        libc::SYS_bind | libc::SYS_connect => vec![in_arguments(1)],
        libc::SYS_sendto => vec![in_arguments(4)],
        libc::SYS_sendmsg | libc::SYS_sendmmsg => names_in_headers(call)
            .into_iter()
            .map(|name| (name.address, name.capacity(call).unwrap_or(0)))
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns the buffers in which a call stores addresses.
fn address_buffers(call: &Call) -> Vec<ResultBuffer> {
    match call.number() {
        libc::SYS_accept | libc::SYS_accept4 | libc::SYS_getsockname | libc::SYS_getpeername => {
            vec![ResultBuffer::in_arguments(call, 1)]
        }
        libc::SYS_recvfrom => vec![ResultBuffer::in_arguments(call, 4)],
        libc::SYS_recvmsg | libc::SYS_recvmmsg => names_in_headers(call),
        _ => Vec::new(),
    }
}

/// Returns the `msg_name` of each `struct msghdr` of a call.
fn names_in_headers(call: &Call) -> Vec<ResultBuffer> {
    let count = match call.number() {
        libc::SYS_sendmmsg | libc::SYS_recvmmsg => call.int_argument(2).clamp(0, libc::UIO_MAXIOV),
        _ => 1,
    };
    (0..count as u64)
        .map(|index| {
            call.argument(1)
                .wrapping_add(index * size_of::<mmsghdr>() as u64)
        })
        .map(|header| ResultBuffer {
            address: call.read_u64(header).unwrap_or(0),
            len_address: header.wrapping_add(offset_of!(msghdr, msg_namelen) as u64),
        })
        .collect()
}
