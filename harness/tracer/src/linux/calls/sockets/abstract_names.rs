//! Keeps the abstract names of Unix sockets private to a node. See unix(7).
//!
//! These names are shared by the whole host, so two nodes that use the same name would collide,
//! even in different runs. For the duration of a call, the tracer XORs the start of each name with
//! a random key of the node. That keeps the length, so the name can be replaced in the program's
//! memory.
//!
//! The kernel also makes up names itself, of five random hexadecimal digits ("autobind"). The program
//! sees consecutive numbers in their place.

use std::hash::{BuildHasher as _, RandomState};
use std::mem::offset_of;

use libc::{mmsghdr, msghdr};

use super::memory::ResultBuffer;
use crate::system::calls::call::Call;
use crate::system::kernel::sys;

/// The offset of the name in `struct sockaddr_un`: after the family and a zero byte.
const NAME_OFFSET: usize = offset_of!(libc::sockaddr_un, sun_path) + 1;
const KEY_LEN: usize = 8;
const AUTOBOUND_LEN: usize = 5;

/// The state with which the names of one incarnation of a node are encoded and decoded.
pub(crate) struct AbstractNames {
    key: [u8; KEY_LEN],
    /// `true` once a socket may have a name. Only then can calls return one.
    is_used: bool,
    /// The names that the kernel has chosen, in the order in which the program has learned of them.
    autobound: Vec<Vec<u8>>,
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
        let mut key = RandomState::new().hash_one(()).to_ne_bytes();
        // Set the top bit of the fifth byte, so that no encoded ASCII name can look like the five
        // hexadecimal digits that the kernel chooses.
        key[AUTOBOUND_LEN - 1] |= 0x80;
        AbstractNames {
            key,
            is_used: false,
            autobound: Vec::new(),
        }
    }

    /// Returns the addresses of a call that are, or may turn out to be, abstract names.
    pub(crate) fn find(&self, call: &Call) -> Option<EncodedNames> {
        let mut passed = passed_addresses(call);
        passed.retain(|&(address, len)| is_abstract(call, address, len));
        passed.sort_unstable();
        passed.dedup_by_key(|(address, _)| *address);
        if !passed.is_empty() || may_autobind(call) {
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
                replace_name(call, address, len, |name| self.real_name(name));
            }
        }
        Some(names)
    }

    /// Decodes the names of a call that has returned `result`.
    pub(crate) fn decode(&mut self, call: &Call, names: EncodedNames, result: i64) {
        match names {
            EncodedNames::Passed(addresses) => {
                for (address, len) in addresses {
                    replace_name(call, address, len, |name| self.virtual_name(name));
                }
            }
            EncodedNames::Returned(_) if result < 0 => {}
            EncodedNames::Returned(mut buffers) => {
                if call.number() == libc::SYS_recvmmsg {
                    buffers.truncate(result as usize);
                }
                for (buffer, capacity) in buffers {
                    let len = buffer.capacity(call).unwrap_or(0).min(capacity);
                    replace_name(call, buffer.address, len, |name| self.virtual_name(name));
                }
            }
        }
    }

    /// Converts the start of a name from the form that the program sees to the form that the kernel
    /// sees.
    fn real_name(&self, name: &[u8]) -> Vec<u8> {
        match (0..self.autobound.len()).find(|&index| autobound_name(index) == name) {
            Some(index) => self.autobound[index].clone(),
            None => self.apply_key(name),
        }
    }

    /// Converts the start of a name from the form that the kernel sees to the form that the program
    /// sees.
    fn virtual_name(&mut self, name: &[u8]) -> Vec<u8> {
        if name.len() != AUTOBOUND_LEN || !name.iter().all(u8::is_ascii_hexdigit) {
            return self.apply_key(name);
        }
        let known = self.autobound.iter().position(|real| real == name);
        autobound_name(known.unwrap_or_else(|| {
            self.autobound.push(name.to_vec());
            self.autobound.len() - 1
        }))
    }

    fn apply_key(&self, name: &[u8]) -> Vec<u8> {
        name.iter()
            .zip(self.key)
            .map(|(byte, key)| byte ^ key)
            .collect()
    }
}

/// Returns the name under which a program sees its autobound socket with this index.
fn autobound_name(index: usize) -> Vec<u8> {
    /// The first number. It is arbitrary, but large, because a program may use small numbers as
    /// names itself.
    const FIRST: usize = 0x5_e1c0;
    const COUNT: usize = 1 << (4 * AUTOBOUND_LEN);

    format!("{:05x}", (FIRST + index) % COUNT).into_bytes()
}

/// Replaces the start of the name in the `struct sockaddr` at `address`, if it is an abstract one.
fn replace_name(call: &Call, address: u64, len: usize, convert: impl FnOnce(&[u8]) -> Vec<u8>) {
    if !is_abstract(call, address, len) {
        return;
    }
    let name_address = address + NAME_OFFSET as u64;
    let mut name = vec![0; KEY_LEN.min(len - NAME_OFFSET)];
    sys::read(call.tid, name_address, &mut name);
    // Use `patch` instead of `write`, because the address may be a constant in read-only memory.
    sys::patch(call.tid, name_address, &convert(&name));
}

/// Returns `true` if the kernel chooses a name for the socket in this call, or in a later one.
fn may_autobind(call: &Call) -> bool {
    match call.number() {
        libc::SYS_bind => call.int_argument(2) as usize == size_of::<libc::sa_family_t>(),
        libc::SYS_setsockopt => {
            (call.int_argument(1), call.int_argument(2)) == (libc::SOL_SOCKET, libc::SO_PASSCRED)
        }
        _ => false,
    }
}

/// Returns `true` if a call passes the abstract name of length zero, which no key can make private.
pub(super) fn passes_empty_name(call: &Call) -> bool {
    passed_addresses(call)
        .into_iter()
        .any(|(address, len)| len == NAME_OFFSET && is_abstract(call, address, len))
}

fn is_abstract(call: &Call, address: u64, len: usize) -> bool {
    let [low, high] = (libc::AF_UNIX as u16).to_ne_bytes();
    address != 0 && len >= NAME_OFFSET && call.read(address) == Some([low, high, 0])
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
