//! Emulates the aarch64 CPU that programs see.
//!
//! The kernel answers reads of the ID registers itself, so the tracer cannot hide the real CPU.
//! Most programs learn the CPU's features from the auxiliary vector, though, and the tracer limits
//! that to [`FEATURES`]. Since Linux 6.12, the tracer can also make reads of the cycle counter
//! fault, and emulates them.

use std::sync::LazyLock;

use libc::c_ulong;

use super::{bits, read_instruction};
use crate::CpuLimit;
use crate::system::arch::SetupCall;
use crate::system::kernel::sys::{self, Tid};
use crate::system::time::clock::{Clock, SECOND};

/// The lines that describe each CPU in `/proc/cpuinfo`. The implementer 0 is reserved for software.
pub(crate) const DESCRIPTION: &str = "model name\t: Swelkie\n\
                                      BogoMIPS\t: 2000.00\n\
                                      Features\t: fp asimd\n\
                                      CPU implementer\t: 0x00\n\
                                      CPU architecture: 8\n\
                                      CPU variant\t: 0x0\n\
                                      CPU part\t: 0x000\n\
                                      CPU revision\t: 0\n";

/// The bits of `AT_HWCAP` that programs see if the host has them. They are those of a Neoverse N1,
/// without `HWCAP_CPUID`, which invites programs to read the ID registers.
const FEATURES: c_ulong = libc::HWCAP_FP
    | libc::HWCAP_ASIMD
    | libc::HWCAP_AES
    | libc::HWCAP_PMULL
    | libc::HWCAP_SHA1
    | libc::HWCAP_SHA2
    | libc::HWCAP_CRC32
    | libc::HWCAP_ATOMICS
    | libc::HWCAP_FPHP
    | libc::HWCAP_ASIMDHP
    | libc::HWCAP_ASIMDRDM
    | libc::HWCAP_LRCPC
    | libc::HWCAP_DCPOP
    | libc::HWCAP_ASIMDDP;

/// The keys with which pointers are signed.
const POINTER_KEYS: u64 =
    libc::PR_PAC_APIAKEY | libc::PR_PAC_APIBKEY | libc::PR_PAC_APDAKEY | libc::PR_PAC_APDBKEY;

/// `true` if the kernel can make reads of the counter fault.
static TRAPS_COUNTER: LazyLock<bool> = LazyLock::new(|| {
    let mut setting: libc::c_int = 0;
    // SAFETY: `PR_GET_TSC` writes one `c_int`.
    unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut setting) == 0 }
});

/// `true` if the CPU has pointer authentication, and the kernel can disable it.
static HAS_POINTER_KEYS: LazyLock<bool> = LazyLock::new(|| {
    const UNUSED: c_ulong = 0;
    let option = libc::PR_PAC_GET_ENABLED_KEYS;
    // SAFETY: this option takes only integer arguments and does not access memory.
    unsafe { libc::prctl(option, UNUSED, UNUSED, UNUSED, UNUSED) >= 0 }
});

/// The counterpart of the x86-64 type that makes the cycle counter fault in the tracer's own
/// thread. It does nothing here, because switching between threads with different settings is cheap
/// on this architecture.
pub(crate) struct Faulting(());

impl Faulting {
    pub(crate) fn new() -> Faulting {
        Faulting(())
    }

    pub(crate) fn set(&self, _enabled: bool) {}
}

/// Returns the reasons why programs can observe the host's CPU.
pub(crate) fn limits() -> Vec<CpuLimit> {
    let mut limits = vec![CpuLimit::IdRegisters];
    if !*TRAPS_COUNTER {
        limits.push(CpuLimit::RealCounter);
    }
    limits
}

/// Returns the calls that make the counter fault, and that disable pointer authentication.
pub(crate) fn setup_calls() -> Vec<SetupCall> {
    let mut calls = Vec::new();
    if *TRAPS_COUNTER {
        calls.push(SetupCall {
            number: libc::SYS_prctl,
            arguments: &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64],
        });
    }
    // Disable pointer authentication, because its keys are random and would show in every return
    // address on the stack.
    if *HAS_POINTER_KEYS {
        calls.push(SetupCall {
            number: libc::SYS_prctl,
            arguments: &[libc::PR_PAC_SET_ENABLED_KEYS as u64, POINTER_KEYS, 0],
        });
    }
    calls
}

/// Returns the entries of the auxiliary vector that describe the emulated CPU, as types and values.
pub(crate) fn auxiliary_entries() -> Vec<(u64, u64)> {
    // SAFETY: `getauxval` has no preconditions.
    let host_features = unsafe { libc::getauxval(libc::AT_HWCAP) };

    // Hide all features in `AT_HWCAP2` and later entries. They include hardware random numbers, and
    // memory tagging with random tags.
    vec![
        (libc::AT_HWCAP, host_features & FEATURES),
        (libc::AT_HWCAP2, 0),
        (libc::AT_HWCAP3, 0),
        (libc::AT_HWCAP4, 0),
    ]
}

/// Emulates the instruction at which a thread has received SIGSEGV. Returns `false` if the
/// instruction is not an emulated one. The counter counts nanoseconds.
pub(crate) fn emulate_instruction(tid: Tid, clock: &mut Clock) -> bool {
    // `mrs` with each of these system registers. The lowest bits name the destination.
    const CNTFRQ_EL0: u32 = 0xd53b_e000;
    const CNTVCT_EL0: u32 = 0xd53b_e040;
    const CNTVCTSS_EL0: u32 = 0xd53b_e0c0;
    const DESTINATION_MASK: u32 = 0x1f;

    let mut registers = sys::registers(tid);
    let Some(instruction) = read_instruction(tid, registers.instruction_pointer()) else {
        return false;
    };
    let value = match instruction & !DESTINATION_MASK {
        CNTFRQ_EL0 => SECOND,
        CNTVCT_EL0 | CNTVCTSS_EL0 => clock.read(),
        _ => return false,
    };

    registers.complete_instruction(bits(instruction, 0, 5), value);
    sys::set_registers(tid, &registers);
    true
}
