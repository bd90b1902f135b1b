//! Finds *sync points* in machine code: the instructions that use a lock, a channel or an atomic
//! variable, or write to stdout. Threads are stalled there in order to find races.
//!
//! The search for x86-64 needs no disassembler. It tries every offset, and so may also match bytes in
//! the middle of an instruction. That is harmless, because a hardware breakpoint never fires there.

use std::collections::BTreeMap;

/// The side of an operation on which a thread should stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Before,
    /// Used for the release of a lock. A stall before the release would be useless, because no
    /// other thread could take the lock.
    After,
}

/// An instruction of interest.
enum Instruction {
    /// A compare-and-swap, with which inlined code takes a lock, or an atomic addition, with which
    /// Go releases a lock.
    Atomic(Side),
    /// A call, or a load of a function's address. The target is relative to the instruction's start.
    Call { distance: i64 },
}

/// Returns the sync points in `code`, which is for the ELF `machine` and is loaded at `start`.
/// `callees` has the addresses of the functions that synchronize, and of the pointers to them.
pub(super) fn scan(
    machine: u16,
    code: &[u8],
    start: u64,
    callees: &BTreeMap<u64, Side>,
) -> impl Iterator<Item = u64> {
    (0..code.len()).filter_map(move |offset| {
        let (instruction, len) = match machine {
            libc::EM_X86_64 => decode_x86_64(&code[offset..])?,
            libc::EM_AARCH64 if offset % 4 == 0 => (decode_aarch64(&code[offset..])?, 4),
            _ => return None,
        };
        let address = start.wrapping_add(offset as u64);
        let side = match instruction {
            Instruction::Atomic(side) => side,
            Instruction::Call { distance } => {
                *callees.get(&address.wrapping_add_signed(distance))?
            }
        };
        Some(match side {
            Side::Before => address,
            Side::After => address.wrapping_add(len as u64),
        })
    })
}

/// Returns the instruction at the start of `code` and its length. See volume 2, chapter 2 of Intel's
/// Software Developer's Manual.
fn decode_x86_64(code: &[u8]) -> Option<(Instruction, usize)> {
    const LOCK: u8 = 0xf0;
    const CMPXCHG: u8 = 0xb1;
    const XADD: u8 = 0xc1;

    let displacement = match code {
        // `call f` and `call [rip + d]`
        [0xe8, rest @ ..] | [0xff, 0x15, rest @ ..] => rest,
        // `mov r, [rip + d]`
        [0x48 | 0x4c, 0x8b, modrm, rest @ ..] if modrm & 0xc7 == 0x05 => rest,
        [LOCK, 0x0f, opcode @ (CMPXCHG | XADD), operand @ ..]
        | [
            LOCK,
            0x40..=0x4f,
            0x0f,
            opcode @ (CMPXCHG | XADD),
            operand @ ..,
        ] => {
            let side = match *opcode {
                XADD => Side::After,
                _ => Side::Before,
            };
            let len = code.len() - operand.len() + memory_operand_len(operand)?;
            return Some((Instruction::Atomic(side), len));
        }
        _ => return None,
    };
    let len = code.len() - displacement.len() + size_of::<i32>();
    let distance = len as i64 + i64::from(i32::from_le_bytes(*displacement.first_chunk()?));
    Some((Instruction::Call { distance }, len))
}

/// Returns the total length of a ModR/M byte, its SIB byte and its displacement.
fn memory_operand_len(operand: &[u8]) -> Option<usize> {
    let modrm = operand.first()?;
    let has_sib = modrm & 7 == 4;
    let base = operand.get(usize::from(has_sib))? & 7;
    let displacement_len = match (modrm >> 6, base) {
        (0, 5) | (2, _) => 4,
        (1, _) => 1,
        _ => 0,
    };
    Some(1 + usize::from(has_sib) + displacement_len)
}

/// Returns the instruction at the start of `code`. See chapter C6 of the Arm Architecture Reference
/// Manual.
fn decode_aarch64(code: &[u8]) -> Option<Instruction> {
    let word = u32::from_le_bytes(*code.first_chunk()?);
    // `bl` has a signed distance of 26 bits, in units of four bytes.
    if word >> 26 == 0b10_0101 {
        let distance = i64::from((word << 6).cast_signed() >> 4);
        return Some(Instruction::Call { distance });
    }

    // The mask hides the registers and the size of the operand.
    match word & 0xbfe0_fc00 {
        // `casal`, and `ldaxr`, with which older CPUs start every atomic operation
        0x88e0_fc00 | 0x8840_fc00 => Some(Instruction::Atomic(Side::Before)),
        // `ldaddal`
        0xb8e0_0000 => Some(Instruction::Atomic(Side::After)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scans an instruction at 0x100, in a program that locks at 0x40 and unlocks at 0x200.
    fn points(machine: u16, code: &[u8]) -> Vec<u64> {
        let callees = BTreeMap::from([(0x40, Side::Before), (0x200, Side::After)]);
        scan(machine, code, 0x100, &callees).collect()
    }

    #[test]
    fn x86_64_stalls_before_locking_and_after_unlocking() {
        let cases: [(&[u8], &[u64]); 10] = [
            (b"\xf0\x0f\xb1\x0a", &[0x100]), // lock cmpxchg [rdx], ecx
            (b"\xf0\x0f\xc1\x08", &[0x104]), // lock xadd [rax], ecx
            (b"\xf0\x41\x0f\xc1\x4c\x24\x08", &[0x107]), // lock xadd [r12 + 8], ecx
            (b"\xf0\x0f\xc1\x0d\0\0\0\0", &[0x108]), // lock xadd [rip], ecx
            (b"\xe8\x3b\xff\xff\xff", &[0x100]), // call 0x40
            (b"\xe8\xfb\0\0\0", &[0x105]),   // call 0x200
            (b"\xff\x15\x3a\xff\xff\xff", &[0x100]), // call [0x40]
            (b"\x48\x8b\x05\x39\xff\xff\xff", &[0x100]), // mov rax, [0x40]
            (b"\xe8\0\0\0\0", &[]),          // call 0x105
            (b"\xf0\x0f\xc1", &[]),          // truncated
        ];
        for (code, expected) in cases {
            assert_eq!(points(libc::EM_X86_64, code), expected, "{code:x?}");
        }
    }

    #[test]
    fn aarch64_stalls_before_locking_and_after_unlocking() {
        let cases: [(u32, &[u64]); 6] = [
            (0x88fb_fc02, &[0x100]), // casal w27, w2, [x0]
            (0x885f_fc1b, &[0x100]), // ldaxr w27, [x0]
            (0xb8e1_0002, &[0x104]), // ldaddal w1, w2, [x0]
            (0x97ff_ffd0, &[0x100]), // bl 0x40
            (0x9400_0040, &[0x104]), // bl 0x200
            (0x88df_fc01, &[]),      // ldar w1, [x0]
        ];
        for (word, expected) in cases {
            assert_eq!(points(libc::EM_AARCH64, &word.to_le_bytes()), expected);
        }
    }
}
