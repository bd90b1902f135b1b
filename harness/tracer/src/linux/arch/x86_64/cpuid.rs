//! Emulates `cpuid`, so that programs see the same CPU on every host.
//!
//! Runtimes select code paths by the CPU's features, and libraries use RDRAND if it is available.
//! The emulated CPU is an x86-64-v3 with AES-NI, but without RDRAND and RDSEED. It is only used if
//! the host has all of these features and supports CPUID faulting.

use std::sync::LazyLock;

use crate::CpuLimit;

/// The inputs `(eax, ecx)` of `cpuid`, and its outputs `[eax, ebx, ecx, edx]`.
type Leaf = ((u32, u32), [u32; 4]);

/// The feature bits of the emulated CPU. The host must support each of them.
const FEATURES: [Leaf; 4] = [
    // SSE to 4.2, PCLMUL, FMA, CX16, MOVBE, POPCNT, AES, XSAVE, AVX, F16C; not RDRAND.
    ((1, 0), [0, 0, 0x3ed8_3203, HWCAP & !VME]),
    // BMI 1 and 2, AVX2; not RDSEED, nor RDPID.
    ((7, 0), [0, 0x128, 0, 0]),
    // XSAVEOPT, XSAVEC
    ((0xd, 1), [3, 0, 0, 0]),
    // LAHF, LZCNT; SYSCALL, NX, RDTSCP, 64 bits.
    ((0x8000_0001, 0), [0, 0, 0x21, 0x2810_0800]),
];
/// The feature bits in `edx` of leaf 1, which the kernel also passes as `AT_HWCAP`.
pub(super) const HWCAP: u32 = 0x078b_fbff;
/// The bit for the virtual-8086 extensions. Some hypervisors hide it, and no program can use it.
const VME: u32 = 1 << 1;
/// The value of `AT_MINSIGSTKSZ`: the size of a signal frame with the largest existing register
/// set.
pub(super) const MIN_SIGNAL_STACK_SIZE: u64 = 11_952;

const DESCRIPTION: [Leaf; 17] = [
    // The highest basic leaf, and "GenuineIntel".
    ((0, 0), [0xd, 0x756e_6547, 0x6c65_746e, 0x4965_6e69]),
    // Haswell, with 64-byte cache lines.
    ((1, 0), [0x306c3, 0x1_0800, 0, VME]),
    // Cache descriptors and parameters: 32 KiB L1d, 32 KiB L1i, 256 KiB L2 and 8 MiB L3.
    ((2, 0), [0x2130_2c01, 0xe4, 0, 0]),
    ((4, 0), [0x121, 0x1c0_003f, 63, 0]),
    ((4, 1), [0x122, 0x1c0_003f, 63, 0]),
    ((4, 2), [0x143, 0x1c0_003f, 511, 0]),
    ((4, 3), [0x163, 0x3c0_003f, 8_191, 0]),
    // XSAVE area sizes. The host saves all of its registers, so report the largest existing layout.
    ((0xd, 0), [7, 11_008, 11_008, 0]),
    ((0xd, 2), [256, 576, 0, 0]),
    ((0xd, 3), [64, 960, 0, 0]),
    ((0xd, 5), [64, 1_088, 0, 0]),
    ((0xd, 6), [512, 1_152, 0, 0]),
    ((0xd, 7), [1_024, 1_664, 0, 0]),
    ((0xd, 19), [128, 960, 0, 0]),
    // The highest extended leaf, the L2 cache and the address widths.
    ((0x8000_0000, 0), [0x8000_0008, 0, 0, 0]),
    ((0x8000_0006, 0), [0, 0, 0x100_6040, 0]),
    ((0x8000_0008, 0), [0x3027, 0, 0, 0]),
];

/// Returns the output of `cpuid` for a leaf and subleaf.
pub(super) fn emulate(leaf: u32, subleaf: u32) -> [u32; 4] {
    let has_subleaves = [4, 7, 0xd].contains(&leaf);
    let input = (leaf, if has_subleaves { subleaf } else { 0 });

    let mut merged = [0; 4];
    for (key, outputs) in FEATURES.iter().chain(&DESCRIPTION) {
        if *key == input {
            for (register, bits) in merged.iter_mut().zip(outputs) {
                *register |= bits;
            }
        }
    }
    merged
}

/// Returns the reason why `cpuid` cannot be emulated on this host, if there is one.
pub(super) fn limit() -> Option<CpuLimit> {
    static LIMIT: LazyLock<Option<CpuLimit>> = LazyLock::new(|| {
        if !FEATURES.iter().all(host_supports) {
            Some(CpuLimit::MissingFeatures)
        } else if allow(false) && allow(true) {
            None
        } else {
            Some(CpuLimit::NoCpuidFaulting)
        }
    });
    *LIMIT
}

pub(super) fn is_supported() -> bool {
    limit().is_none()
}

fn host_supports(&((leaf, subleaf), required): &Leaf) -> bool {
    let mut registers = execute(leaf, subleaf).into_iter().zip(required);
    registers.all(|(host, required)| host & required == required)
}

/// The `arch_prctl` operation that enables or disables `cpuid`.
pub(super) const ARCH_SET_CPUID: u64 = 0x1012;

/// Enables or disables `cpuid` for the calling thread. Returns `false` without CPUID faulting.
pub(super) fn allow(allowed: bool) -> bool {
    // SAFETY: `ARCH_SET_CPUID` takes only an integer argument and does not access memory.
    unsafe { libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, u64::from(allowed)) == 0 }
}

/// Executes `cpuid` on the host CPU.
#[allow(unused_unsafe, reason = "the intrinsic is unsafe in older compilers")]
pub(super) fn execute(leaf: u32, subleaf: u32) -> [u32; 4] {
    // SAFETY: every x86-64 CPU supports `cpuid`.
    let result = unsafe { std::arch::x86_64::__cpuid_count(leaf, subleaf) };
    [result.eax, result.ebx, result.ecx, result.edx]
}
