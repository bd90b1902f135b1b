//! Replacements for the vDSO functions. See vdso(7).
//!
//! Programs read the clock through the vDSO, without a system call. The replacements read the
//! node's [`Clock`](crate::system::clock::Clock) from a page that is shared with the tracer, and
//! are as fast as the originals. Once the clock passes its limit, they call `sched_yield`, which
//! the tracer completes after the other nodes have caught up.

use std::arch::global_asm;

use crate::system::elf::dynamic_symbols;
use crate::system::sys::{PAGE_SIZE, vdso};

/// The address of the clock page in every tracee. The code page follows it.
pub(crate) const DATA_ADDRESS: u64 = 0x6f00_0000_0000;
pub(crate) const CODE_ADDRESS: u64 = DATA_ADDRESS + PAGE_SIZE;

/// The indices of the 64-bit words in the clock page.
pub(crate) const BASE: usize = 0;
pub(crate) const READS: usize = 1;
pub(crate) const WALL_OFFSET: usize = 2;
pub(crate) const LIMIT: usize = 3;
/// The number of bytes of the clock page that are in use.
pub(crate) const DATA_LEN: u64 = 4 * 8;

// The offsets are the indices above times 8. The constant 1100 is `Clock::READ_COST`.
global_asm!(
    r#"
    .globl swelkie_clock_begin, swelkie_clock_end
    .globl swelkie_clock_gettime, swelkie_clock_getres, swelkie_gettimeofday, swelkie_time
    .globl swelkie_getcpu, swelkie_getrandom, swelkie_random_device
swelkie_clock_begin:
    // Input: r8 is the wall-clock offset or 0. Output: seconds in rax, nanoseconds in rdx.
2:  movabs r9, 0x6f0000000000
    mov rax, [r9 + 8]
    inc rax
    mov [r9 + 8], rax
3:  imul rax, rax, 1100
    add rax, [r9]
    cmp rax, [r9 + 24]
    jbe 4f
    mov eax, 24 // sched_yield
    syscall
    mov rax, [r9 + 8]
    jmp 3b
4:  add rax, r8
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret
swelkie_clock_gettime:
    movabs r9, 0x6f0000000000
    mov r8, [r9 + 16]
    test edi, edi // CLOCK_REALTIME
    jz 5f
    cmp edi, 5 // CLOCK_REALTIME_COARSE
    je 5f
    xor r8d, r8d
    cmp edi, 1 // CLOCK_MONOTONIC
    je 5f
    cmp edi, 4 // CLOCK_MONOTONIC_RAW
    je 5f
    cmp edi, 6 // CLOCK_MONOTONIC_COARSE
    je 5f
    cmp edi, 7 // CLOCK_BOOTTIME
    je 5f
    mov eax, 228 // clock_gettime
    syscall
    ret
5:  call 2b
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret
swelkie_clock_getres:
    mov eax, 229 // clock_getres
    syscall
    ret
swelkie_gettimeofday:
    test rdi, rdi
    jz 6f
    movabs r9, 0x6f0000000000
    mov r8, [r9 + 16]
    call 2b
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [rdi + 8], rax
6:  xor eax, eax
    ret
swelkie_time:
    movabs r9, 0x6f0000000000
    mov r8, [r9 + 16]
    call 2b
    test rdi, rdi
    jz 7f
    mov [rdi], rax
7:  ret
swelkie_getcpu:
    test rdi, rdi
    jz 8f
    mov dword ptr [rdi], 0
8:  test rsi, rsi
    jz 9f
    mov dword ptr [rsi], 0
9:  xor eax, eax
    ret
swelkie_getrandom:
    mov rax, -38 // ENOSYS: the caller falls back to the system call
    ret
swelkie_random_device:
    sub rsp, 24
    mov rdi, rsp
    mov esi, 4
    xor edx, edx
    mov eax, 318 // getrandom
    syscall
    mov eax, [rsp]
    add rsp, 24
    ret
swelkie_clock_end:
"#
);

unsafe extern "C" {
    safe fn swelkie_clock_begin();
    safe fn swelkie_clock_end();
    safe fn swelkie_clock_gettime();
    safe fn swelkie_clock_getres();
    safe fn swelkie_gettimeofday();
    safe fn swelkie_time();
    safe fn swelkie_getcpu();
    safe fn swelkie_getrandom();
    safe fn swelkie_random_device();
}

type Function = extern "C" fn();

/// Returns the machine code of the replacement functions.
pub(crate) fn code() -> &'static [u8] {
    let start = swelkie_clock_begin as Function as usize;
    let end = swelkie_clock_end as Function as usize;
    // SAFETY: the labels enclose one `global_asm!` block, which is readable and never changes.
    unsafe { std::slice::from_raw_parts(start as *const u8, end - start) }
}

/// Machine code to write over the start of a function in a library.
pub(crate) struct Patch {
    /// The offset of the function from the library's base address.
    pub(crate) offset: u64,
    pub(crate) code: Vec<u8>,
}

/// Returns the jumps that redirect the vDSO functions to their replacements.
pub(crate) fn patches() -> Vec<Patch> {
    redirect(
        vdso(),
        &[
            ("__vdso_clock_gettime", swelkie_clock_gettime),
            ("__vdso_clock_getres", swelkie_clock_getres),
            ("__vdso_gettimeofday", swelkie_gettimeofday),
            ("__vdso_time", swelkie_time),
            ("__vdso_getcpu", swelkie_getcpu),
            ("__vdso_getrandom", swelkie_getrandom),
        ],
    )
}

/// Part of the path of libstdc++, whose `std::random_device` uses RDRAND, which cannot be
/// intercepted.
pub(crate) const LIBSTDCXX: &str = "/libstdc++.so";

/// Like [`patches`], but for the given contents of libstdc++.
pub(crate) fn libstdcxx_patches(library: &[u8]) -> Vec<Patch> {
    let function = "_ZNSt13random_device9_M_getvalEv";
    redirect(library, &[(function, swelkie_random_device)])
}

fn redirect(library: &[u8], replacements: &[(&str, Function)]) -> Vec<Patch> {
    let mut patches = Vec::new();
    for symbol in dynamic_symbols(library) {
        let replacement = replacements
            .iter()
            .find(|(name, _)| name.as_bytes() == symbol.name);
        if let Some(&(_, function)) = replacement {
            patches.push(Patch {
                offset: symbol.offset,
                code: jump_to(function),
            });
        }
    }
    patches
}

/// Returns machine code that jumps to a tracee's copy of a replacement function.
fn jump_to(function: Function) -> Vec<u8> {
    let offset = function as usize - swelkie_clock_begin as Function as usize;
    let target = CODE_ADDRESS + offset as u64;

    let mut jump = vec![0x48, 0xb8]; // movabs rax, target
    jump.extend(target.to_le_bytes());
    jump.extend([0xff, 0xe0]); // jmp rax
    jump
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_and_patches_host_vdso() {
        let names: Vec<String> = dynamic_symbols(vdso())
            .into_iter()
            .map(|symbol| String::from_utf8_lossy(symbol.name).into_owned())
            .collect();
        for name in ["__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time"] {
            assert!(
                names.iter().any(|found| found == name),
                "{name} is not in {names:?}"
            );
        }
        assert!(patches().len() >= 3);
        assert!(code().len() < 0x1000);
    }
}
