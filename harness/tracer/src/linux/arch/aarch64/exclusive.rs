//! Single-steps through load-exclusive/store-exclusive sequences.
//!
//! ```text
//!   retry:  ldxr  x1, [x0]       load, and reserve the address
//!           add   x1, x1, #1
//!           stxr  w2, x1, [x0]   store, unless the reservation was lost
//!           cbnz  w2, retry
//! ```
//!
//! Every ptrace stop clears the reservation, so single steps would never leave such a loop. The
//! whole sequence therefore counts as one step, and the tracer performs the store itself. No other
//! thread runs during a step, so the store may always succeed.

use super::{Registers, SVC, bits, read_instruction};
use crate::system::arch::Step;
use crate::system::kernel::sys::{self, StopReason, Tid};

/// The maximum number of instructions in a sequence. The architecture guarantees progress only if
/// the load and the store are within 128 bytes. The limit is needed because a failed
/// compare-and-swap never reaches its store.
const MAX_SEQUENCE_LEN: usize = 32;

/// The role of an instruction in an exclusive sequence.
#[derive(Debug, PartialEq, Eq)]
enum Role {
    Load,
    Store(Store),
    /// The instruction clears the reservation.
    End,
    Other,
}

/// A `stxr`, `stxp` or one of their variants. The fields other than `size` are register numbers.
#[derive(Debug, PartialEq, Eq)]
struct Store {
    /// The number of bytes that are stored from each source register.
    size: usize,
    source: usize,
    second_source: Option<usize>,
    base: usize,
    status: usize,
}

impl Role {
    fn decode(instruction: u32) -> Role {
        const CLASS_MASK: u32 = 0x3f80_0000;
        const EXCLUSIVE_CLASS: u32 = 0x0800_0000;
        const CLREX: u32 = 0xd503_3f5f;

        if instruction == SVC || instruction == CLREX {
            return Role::End;
        }

        let size = 1 << bits(instruction, 30, 2);
        let is_pair = bits(instruction, 21, 1) == 1;
        // `casp` is not exclusive, but is encoded like an exclusive pair of bytes or halfwords.
        if instruction & CLASS_MASK != EXCLUSIVE_CLASS || (is_pair && size < 4) {
            return Role::Other;
        }
        if bits(instruction, 22, 1) == 1 {
            return Role::Load;
        }
        Role::Store(Store {
            size,
            source: bits(instruction, 0, 5),
            second_source: is_pair.then(|| bits(instruction, 10, 5)),
            base: bits(instruction, 5, 5),
            status: bits(instruction, 16, 5),
        })
    }

    fn of_next_instruction(tid: Tid, registers: &Registers) -> Role {
        read_instruction(tid, registers.instruction_pointer()).map_or(Role::Other, Role::decode)
    }
}

impl Store {
    /// Performs the store. If the memory is not writable, the thread is left to fault by itself.
    fn emulate(&self, tid: Tid, mut registers: Registers) {
        /// The CPU ignores the top byte of an address.
        const ADDRESS_MASK: u64 = u64::MAX >> 8;
        const SUCCESS: u64 = 0;

        let mut bytes = Vec::new();
        for source in std::iter::once(self.source).chain(self.second_source) {
            bytes.extend(&registers.operand(source).to_le_bytes()[..self.size]);
        }

        let address = registers.base_address(self.base) & ADDRESS_MASK;
        if sys::write(tid, address, &bytes) {
            registers.complete_instruction(self.status, SUCCESS);
            sys::set_registers(tid, &registers);
        }
    }
}

/// Uses `single_step` to advance a stopped thread by one instruction, or by one whole exclusive
/// sequence.
pub(crate) fn step(tid: Tid, single_step: Step) -> Result<(), StopReason> {
    let registers = sys::registers(tid);
    // A step from within a system call only completes that call.
    let starts_sequence =
        registers.syscall_number() < 0 && Role::of_next_instruction(tid, &registers) == Role::Load;
    single_step()?;
    if !starts_sequence {
        return Ok(());
    }

    for _ in 1..MAX_SEQUENCE_LEN {
        let registers = sys::registers(tid);
        match Role::of_next_instruction(tid, &registers) {
            Role::Store(store) => {
                store.emulate(tid, registers);
                break;
            }
            Role::End => break,
            Role::Load | Role::Other => single_step()?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_exclusive_stores() {
        // stlxrh w2, w1, [x0]
        let single = Store {
            size: 2,
            source: 1,
            second_source: None,
            base: 0,
            status: 2,
        };
        assert_eq!(Role::decode(0x4802_fc01), Role::Store(single));

        // stxp w4, x2, x3, [sp]
        let pair = Store {
            size: 8,
            source: 2,
            second_source: Some(3),
            base: 31,
            status: 4,
        };
        assert_eq!(Role::decode(0xc824_0fe2), Role::Store(pair));
    }

    #[test]
    fn other_atomic_instructions_start_no_sequence() {
        // ldaxr x1, [x0] and ldxp x2, x3, [x0]
        for instruction in [0xc85f_fc01, 0xc87f_0c02] {
            assert_eq!(Role::decode(instruction), Role::Load);
        }
        // ldar x1, [x0], stlr x1, [x0], casal x1, x2, [x0] and caspa x2, x3, x4, x5, [x0]
        for instruction in [0xc8df_fc01, 0xc89f_fc01, 0xc8e1_fc02, 0x4862_7c04] {
            assert_eq!(Role::decode(instruction), Role::Other);
        }
    }
}
