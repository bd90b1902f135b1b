//! Emulates the x86-64 CPU that programs see. The tracer makes `rdtsc` fault, and `cpuid` too if
//! the host supports that, and then supplies their results.

use super::cpuid;
use crate::CpuLimit;
use crate::system::arch::SetupCall;
use crate::system::kernel::sys::{self, Tid};
use crate::system::time::clock::Clock;

pub(crate) use super::faulting::Faulting;

/// The lines that describe each CPU in `/proc/cpuinfo`.
pub(crate) const DESCRIPTION: &str = "vendor_id\t: GenuineIntel\n\
                                      model name\t: Swelkie\n\
                                      cpu MHz\t\t: 2000.000\n\
                                      physical id\t: 0\n\
                                      cpu cores\t: 4\n\
                                      flags\t\t: fpu sse sse2\n";
/// The frequency of the time stamp counter, which matches [`DESCRIPTION`].
const CYCLES_PER_NANOSECOND: u64 = 2;

/// Returns the reasons why programs can observe the host's CPU.
pub(crate) fn limits() -> Vec<CpuLimit> {
    cpuid::limit().into_iter().collect()
}

/// Returns the calls that make the emulated instructions fault.
pub(crate) fn setup_calls() -> Vec<SetupCall> {
    let mut calls = vec![SetupCall {
        number: libc::SYS_prctl,
        arguments: &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64],
    }];
    if cpuid::is_supported() {
        calls.push(SetupCall {
            number: libc::SYS_arch_prctl,
            arguments: &[cpuid::ARCH_SET_CPUID, 0],
        });
    }
    calls
}

/// Returns the entries of the auxiliary vector that describe the emulated CPU, as types and values.
pub(crate) fn auxiliary_entries() -> Vec<(u64, u64)> {
    if !cpuid::is_supported() {
        return Vec::new();
    }
    vec![
        (libc::AT_HWCAP, u64::from(cpuid::HWCAP)),
        (libc::AT_HWCAP2, 0),
        (libc::AT_MINSIGSTKSZ, cpuid::MIN_SIGNAL_STACK_SIZE),
    ]
}

/// An instruction that faults in a traced program.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Instruction {
    Rdtsc,
    Rdtscp,
    Cpuid,
}

impl Instruction {
    /// The length of the longest opcode in bytes.
    const MAX_LENGTH: usize = 3;

    /// Returns the instruction with which `code` starts, if it is emulated.
    fn decode(code: &[u8]) -> Option<Instruction> {
        [Instruction::Rdtsc, Instruction::Rdtscp, Instruction::Cpuid]
            .into_iter()
            .find(|instruction| code.starts_with(instruction.opcode()))
    }

    fn opcode(self) -> &'static [u8] {
        match self {
            Instruction::Rdtsc => &[0x0f, 0x31],
            Instruction::Rdtscp => &[0x0f, 0x01, 0xf9],
            Instruction::Cpuid => &[0x0f, 0xa2],
        }
    }
}

/// Emulates the instruction at which a thread has received SIGSEGV. Returns `false` if the
/// instruction is not an emulated one.
pub(crate) fn emulate_instruction(tid: Tid, clock: &mut Clock) -> bool {
    let mut registers = sys::registers(tid);
    let mut code = [0; Instruction::MAX_LENGTH];
    sys::read(tid, registers.instruction_pointer(), &mut code);
    let Some(instruction) = Instruction::decode(&code) else {
        return false;
    };

    let raw = &mut registers.0;
    match instruction {
        Instruction::Cpuid => {
            let outputs = cpuid::emulate(raw.rax as u32, raw.rcx as u32);
            [raw.rax, raw.rbx, raw.rcx, raw.rdx] = outputs.map(u64::from);
        }
        Instruction::Rdtsc | Instruction::Rdtscp => {
            let cycles = clock.read() * CYCLES_PER_NANOSECOND;
            raw.rax = cycles & u64::from(u32::MAX);
            raw.rdx = cycles >> 32;
            if instruction == Instruction::Rdtscp {
                // The ID of the processor.
                raw.rcx = 0;
            }
        }
    }
    raw.rip += instruction.opcode().len() as u64;
    sys::set_registers(tid, &registers);
    true
}
