//! The registers that gdb sees, the breakpoint instruction and the debug registers. See volume 3B,
//! chapter 18 of Intel's Software Developer's Manual.

use std::mem::offset_of;

use gdbstub::target::ext::breakpoints::WatchKind;
use gdbstub_arch::x86::reg::{X86_64CoreRegs, X86SegmentRegs, X87FpuInternalRegs};
use libc::c_long;
use nix::sys::ptrace::{self, AddressType};
use nix::unistd::Pid;

use crate::system::debugger::Watchpoint;
use crate::system::kernel::sys::{self, Tid};

pub(crate) type Arch = gdbstub_arch::x86::X86_64_SSE;
pub(crate) type GdbRegisters = X86_64CoreRegs;

/// The instruction that raises SIGTRAP, `int3`.
pub(crate) const BREAKPOINT: [u8; 1] = [0xcc];
/// The `si_code` of that SIGTRAP.
pub(crate) const BREAKPOINT_CODE: i32 = libc::SI_KERNEL;
/// `true` if a watchpoint stops a thread before the instruction that accesses the memory.
pub(crate) const WATCHPOINT_PRECEDES_ACCESS: bool = false;

/// The number of watchpoints, which use DR1 to DR3. DR0 holds the breakpoint of the *explorer*,
/// which preempts threads at random to find races.
const WATCHPOINT_COUNT: usize = 3;
const FIRST_WATCH_REGISTER: usize = 1;
const STATUS_REGISTER: usize = 6;
const CONTROL_REGISTER: usize = 7;

/// Sets or clears the hardware breakpoint of a stopped thread, which raises SIGTRAP.
pub(crate) fn set_breakpoint(tid: Tid, address: Option<u64>) {
    // DR0 holds the address of the breakpoint, and DR7 enables it.
    set_debug_register(tid, CONTROL_REGISTER, 0);
    if let Some(address) = address {
        set_debug_register(tid, 0, address);
        set_debug_register(tid, CONTROL_REGISTER, 1);
    }
}

/// Returns a debug register of a stopped thread, or 0 if the thread has died.
fn debug_register(tid: Tid, index: usize) -> u64 {
    let value = ptrace::read_user(Pid::from_raw(tid), debug_register_offset(index));
    value.unwrap_or(0).cast_unsigned()
}

fn set_debug_register(tid: Tid, index: usize, value: u64) {
    let offset = debug_register_offset(index);
    _ = ptrace::write_user(Pid::from_raw(tid), offset, value.cast_signed());
}

fn debug_register_offset(index: usize) -> AddressType {
    (offset_of!(libc::user, u_debugreg) + index * size_of::<c_long>()) as AddressType
}

/// Returns the address of the breakpoint instruction that a thread has just executed.
pub(crate) fn breakpoint_address(tid: Tid) -> u64 {
    sys::registers(tid)
        .instruction_pointer()
        .wrapping_sub(BREAKPOINT.len() as u64)
}

/// Moves a thread back to the breakpoint instruction that it has just executed.
///
/// If the thread has a `hardware_breakpoint` at the same address, that breakpoint has already
/// fired, so it is prevented from firing again.
pub(crate) fn rewind_breakpoint(tid: Tid, hardware_breakpoint: Option<u64>) {
    const RESUME_FLAG: u64 = 1 << 16;

    let Ok(mut registers) = ptrace::getregs(Pid::from_raw(tid)) else {
        return;
    };
    registers.rip -= BREAKPOINT.len() as u64;
    if hardware_breakpoint == Some(registers.rip) {
        registers.eflags |= RESUME_FLAG;
    }
    _ = ptrace::setregs(Pid::from_raw(tid), registers);
}

/// Returns `true` if a single step has raised the SIGTRAP `signal` when a system call returned.
pub(crate) fn is_syscall_step(signal: &libc::siginfo_t) -> bool {
    signal.si_code == libc::TRAP_BRKPT
}

/// Returns the number of watchpoints that a stopped thread can have.
pub(crate) fn watchpoint_count(_: Tid) -> usize {
    WATCHPOINT_COUNT
}

/// Returns `true` if the CPU can watch for this kind of access.
pub(crate) fn can_watch(kind: WatchKind) -> bool {
    kind != WatchKind::Read
}

/// Replaces the watchpoints of a stopped thread.
pub(crate) fn set_watchpoints(tid: Tid, watchpoints: &[Watchpoint]) {
    /// The bit of DR7 that enables DR0.
    const EXPLORER_ENABLED: u64 = 1;

    // Disable the old watchpoints first, because the kernel checks each new address against the
    // length of the old watchpoint.
    let mut control = debug_register(tid, CONTROL_REGISTER) & EXPLORER_ENABLED;
    set_debug_register(tid, CONTROL_REGISTER, control);

    for (register, watchpoint) in (FIRST_WATCH_REGISTER..).zip(watchpoints) {
        set_debug_register(tid, register, watchpoint.address);
        control |= control_bits(register, watchpoint);
    }
    set_debug_register(tid, CONTROL_REGISTER, control);
}

/// Returns the bits of DR7 that enable `watchpoint` in an address `register`.
fn control_bits(register: usize, watchpoint: &Watchpoint) -> u64 {
    let access = match watchpoint.kind {
        WatchKind::Write => 0b01,
        WatchKind::Read | WatchKind::ReadWrite => 0b11,
    };
    let length = match watchpoint.length {
        1 => 0b00,
        2 => 0b01,
        4 => 0b11,
        _ => 0b10,
    };

    let enable = 1 << (2 * register);
    let condition = (length << 2 | access) << (16 + 4 * register);
    enable | condition
}

/// Returns the index of the watchpoint that has raised the SIGTRAP `signal`. The watchpoint may
/// have been removed since.
pub(crate) fn triggered_watchpoint(
    tid: Tid,
    signal: &libc::siginfo_t,
    _: &[Watchpoint],
) -> Option<usize> {
    // A single step can trigger a watchpoint too.
    if !matches!(signal.si_code, libc::TRAP_HWBKPT | libc::TRAP_TRACE) {
        return None;
    }
    let status = debug_register(tid, STATUS_REGISTER);
    (0..WATCHPOINT_COUNT).find(|index| status & (1 << (FIRST_WATCH_REGISTER + index)) != 0)
}

/// Returns the registers of a thread as gdb expects them, or `None` if the thread is not stopped.
pub(crate) fn gdb_registers(tid: Tid) -> Option<GdbRegisters> {
    let general = ptrace::getregs(Pid::from_raw(tid)).ok()?;
    let floating = sys::fp_registers(tid)?;

    // Each x87 and SSE register has a slot of 16 bytes. An x87 register uses the first 10.
    let st = slots::<8>(&floating.st_space).map(|slot| std::array::from_fn(|index| slot[index]));
    let xmm = slots(&floating.xmm_space).map(u128::from_le_bytes);

    // gdb expects the 64-bit instruction and operand pointers as segment and offset halves.
    let fpu = X87FpuInternalRegs {
        fctrl: floating.cwd.into(),
        fstat: floating.swd.into(),
        ftag: full_tag_word(floating.ftw),
        fiseg: (floating.rip >> 32) as u32,
        fioff: floating.rip as u32,
        foseg: (floating.rdp >> 32) as u32,
        fooff: floating.rdp as u32,
        fop: floating.fop.into(),
    };

    Some(GdbRegisters {
        regs: integer_registers(&general),
        eflags: general.eflags as u32,
        rip: general.rip,
        segments: segment_registers(&general),
        st,
        fpu,
        xmm,
        mxcsr: floating.mxcsr,
    })
}

/// Returns the integer registers in gdb's order.
fn integer_registers(raw: &libc::user_regs_struct) -> [u64; 16] {
    [
        raw.rax, raw.rbx, raw.rcx, raw.rdx, raw.rsi, raw.rdi, raw.rbp, raw.rsp, raw.r8, raw.r9,
        raw.r10, raw.r11, raw.r12, raw.r13, raw.r14, raw.r15,
    ]
}

fn segment_registers(raw: &libc::user_regs_struct) -> X86SegmentRegs {
    X86SegmentRegs {
        cs: raw.cs as u32,
        ss: raw.ss as u32,
        ds: raw.ds as u32,
        es: raw.es as u32,
        fs: raw.fs as u32,
        gs: raw.gs as u32,
    }
}

/// Splits a part of the `fxsave` area into `N` slots of 16 bytes.
fn slots<const N: usize>(words: &[u32]) -> [[u8; 16]; N] {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    let (slots, _) = bytes.as_chunks();
    std::array::from_fn(|index| slots[index])
}

/// Expands the tags of `fxsave`, one bit per x87 register in use, to two bits per register.
fn full_tag_word(abridged: u16) -> u32 {
    const EMPTY: u32 = 0b11;

    (0..8)
        .filter(|register| abridged & (1 << register) == 0)
        .map(|register| EMPTY << (2 * register))
        .sum()
}
