//! The registers that gdb sees, the breakpoint instruction and the debug registers. See chapter D2
//! of the Arm Architecture Reference Manual.

use gdbstub::target::ext::breakpoints::WatchKind;
use gdbstub_arch::aarch64::reg::AArch64CoreRegs;

use super::Registers;
use super::registers::{read_register_set, write_register_set};
use crate::system::debugger::Watchpoint;
use crate::system::kernel::sys::{self, Tid};

pub(crate) type GdbRegisters = AArch64CoreRegs;

/// The description of the architecture for `gdbstub`. The one in `gdbstub_arch` is unsuitable,
/// because it announces about a thousand system registers that a process does not have.
pub(crate) enum Arch {}

impl gdbstub::arch::Arch for Arch {
    type Usize = u64;
    type Registers = GdbRegisters;
    type BreakpointKind = usize;
    type RegId = ();

    fn target_description_xml() -> Option<&'static str> {
        Some(r#"<target version="1.0"><architecture>aarch64</architecture></target>"#)
    }
}

/// The instruction that raises SIGTRAP, `brk #0`.
pub(crate) const BREAKPOINT: [u8; 4] = 0xd420_0000_u32.to_le_bytes();
/// The `si_code` of that SIGTRAP.
pub(crate) const BREAKPOINT_CODE: i32 = libc::TRAP_BRKPT;
/// `true` if a watchpoint stops a thread before the instruction that accesses the memory.
pub(crate) const WATCHPOINT_PRECEDES_ACCESS: bool = true;

// The register sets with the hardware breakpoints and watchpoints.
const NT_ARM_HW_BREAK: usize = 0x402;
const NT_ARM_HW_WATCH: usize = 0x403;
/// The size of the fields that precede the slots in those sets. The first byte counts the slots.
const HEADER_LEN: usize = 8;

/// The setting of one hardware breakpoint or watchpoint. The default is disabled.
#[derive(Clone, Copy, Default)]
struct Slot {
    address: u64,
    control: u64,
}

impl Slot {
    /// Returns a slot that covers `length` bytes, which must not cross a multiple of 8. `access`
    /// is 0 for execution, and otherwise has bit 0 for loads and bit 1 for stores.
    fn new(address: u64, length: u64, access: u64) -> Slot {
        const ENABLED_IN_USER_MODE: u64 = 0b101;

        let selected_bytes = (1 << length) - 1;
        Slot {
            address,
            control: selected_bytes << 5 | access << 3 | ENABLED_IN_USER_MODE,
        }
    }

    fn watching(watchpoint: &Watchpoint) -> Slot {
        let access = match watchpoint.kind {
            WatchKind::Read => 0b01,
            WatchKind::Write => 0b10,
            WatchKind::ReadWrite => 0b11,
        };
        Slot::new(watchpoint.address, watchpoint.length, access)
    }
}

/// Writes the first slots of a `struct user_hwdebug_state`.
fn write_slots(tid: Tid, set: usize, slots: &[Slot]) {
    let mut bytes = vec![0; HEADER_LEN];
    for slot in slots {
        bytes.extend(slot.address.to_le_bytes());
        bytes.extend(slot.control.to_le_bytes());
    }
    write_register_set(tid, set, &bytes);
}

/// Sets or clears the hardware breakpoint of a stopped thread, which raises SIGTRAP.
pub(crate) fn set_breakpoint(tid: Tid, address: Option<u64>) {
    const EXECUTION: u64 = 0;

    let length = super::INSTRUCTION_LEN as u64;
    let slot = address.map(|address| Slot::new(address, length, EXECUTION));
    write_slots(tid, NT_ARM_HW_BREAK, &[slot.unwrap_or_default()]);
}

/// Returns the address of the breakpoint instruction at which a thread has stopped.
pub(crate) fn breakpoint_address(tid: Tid) -> u64 {
    sys::registers(tid).instruction_pointer()
}

/// Does nothing, because a thread stops before a breakpoint instruction.
pub(crate) fn rewind_breakpoint(_: Tid, _hardware_breakpoint: Option<u64>) {}

/// Returns `true` if a single step has raised the SIGTRAP `signal` when a system call returned.
pub(crate) fn is_syscall_step(signal: &libc::siginfo_t) -> bool {
    // SAFETY: a signal with the code `SI_USER` has a sender. The kernel's own has none.
    signal.si_code == libc::SI_USER && unsafe { signal.si_pid() } == 0
}

/// Returns the number of watchpoints that a stopped thread can have. A hypervisor may provide none.
pub(crate) fn watchpoint_count(tid: Tid) -> usize {
    let mut header = [0; HEADER_LEN];
    read_register_set(tid, NT_ARM_HW_WATCH, &mut header);
    header[0].into()
}

/// Returns `true` if the CPU can watch for this kind of access.
pub(crate) fn can_watch(_: WatchKind) -> bool {
    true
}

/// Replaces the watchpoints of a stopped thread.
pub(crate) fn set_watchpoints(tid: Tid, watchpoints: &[Watchpoint]) {
    // Disable the old watchpoints first, because the kernel checks each new address against the
    // length of the old watchpoint.
    let disabled = vec![Slot::default(); watchpoint_count(tid)];
    write_slots(tid, NT_ARM_HW_WATCH, &disabled);

    let slots: Vec<Slot> = watchpoints.iter().map(Slot::watching).collect();
    write_slots(tid, NT_ARM_HW_WATCH, &slots);
}

/// Returns the index in `watchpoints` of the watchpoint that has raised the SIGTRAP `signal`.
pub(crate) fn triggered_watchpoint(
    tid: Tid,
    signal: &libc::siginfo_t,
    watchpoints: &[Watchpoint],
) -> Option<usize> {
    if signal.si_code != libc::TRAP_HWBKPT {
        return None;
    }
    // SAFETY: a signal with the code `TRAP_HWBKPT` has an address.
    let address = unsafe { signal.si_addr() } as u64;
    let is_hardware_breakpoint = address == sys::registers(tid).instruction_pointer();
    if is_hardware_breakpoint {
        return None;
    }

    // Choose the nearest watchpoint. The CPU may report any address that the instruction accesses,
    // even one that is not watched.
    (0..watchpoints.len()).min_by_key(|&index| {
        let Watchpoint {
            address: first,
            length,
            ..
        } = watchpoints[index];
        address.abs_diff(address.clamp(first, first + length - 1))
    })
}

/// Returns the registers of a thread as gdb expects them, or `None` if the thread is not stopped.
pub(crate) fn gdb_registers(tid: Tid) -> Option<GdbRegisters> {
    let general = Registers::read(tid)?.raw;
    let floating = sys::fp_registers(tid)?;
    Some(GdbRegisters {
        x: general.regs,
        sp: general.sp,
        pc: general.pc,
        cpsr: general.pstate as u32,
        v: floating.vregs,
        // Swap these two, because `gdbstub_arch` sends them in the wrong order for gdb.
        fpcr: floating.fpsr,
        fpsr: floating.fpcr,
    })
}
