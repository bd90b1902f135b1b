//! The machine code of the [virtual clock](crate::system::time::vdso).

use std::arch::global_asm;

use crate::system::time::clock::Clock;
use crate::system::time::vdso::Function;

/// The address of the clock page in every tracee. ThreadSanitizer aborts if anything is mapped
/// outside the ranges that it leaves to the program. This is the start of the range in which Linux
/// puts position-independent executables, which begin at `0x5555_5555_4000`.
pub(crate) const DATA_ADDRESS: u64 = 0x5500_0000_0000;
/// The address of the code page, which follows the clock page.
pub(crate) const CODE_ADDRESS: u64 = DATA_ADDRESS + (4 << 10);

// The offsets from r9 are those of the words in the clock page.
global_asm!(
    r#"
    .globl swelkie_clock_begin, swelkie_clock_end
    .globl swelkie_clock_gettime, swelkie_clock_getres, swelkie_gettimeofday, swelkie_time
    .globl swelkie_getcpu, swelkie_getrandom, swelkie_random_device
swelkie_clock_begin:
    // Input: r8 is the wall-clock offset or 0. Output: seconds in rax, nanoseconds in rdx.
2:  movabs r9, {data}
    mov rax, [r9 + 8]
    inc rax
    mov [r9 + 8], rax
3:  imul rax, rax, {read_cost}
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
    movabs r9, {data}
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
    movabs r9, {data}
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
    movabs r9, {data}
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
"#,
    read_cost = const Clock::READ_COST,
    data = const DATA_ADDRESS,
);

unsafe extern "C" {
    safe fn swelkie_clock_gettime();
    safe fn swelkie_clock_getres();
    safe fn swelkie_gettimeofday();
    safe fn swelkie_time();
    safe fn swelkie_getcpu();
    safe fn swelkie_getrandom();
}

/// The functions of the vDSO, each with its replacement.
pub(crate) const REPLACEMENTS: &[(&str, Function)] = &[
    ("__vdso_clock_gettime", swelkie_clock_gettime),
    ("__vdso_clock_getres", swelkie_clock_getres),
    ("__vdso_gettimeofday", swelkie_gettimeofday),
    ("__vdso_time", swelkie_time),
    ("__vdso_getcpu", swelkie_getcpu),
    ("__vdso_getrandom", swelkie_getrandom),
];

/// Returns machine code that jumps to `offset` in the code page. It replaces the first instructions
/// of a library function.
pub(crate) fn jump_to(offset: u16) -> Vec<u8> {
    let target = CODE_ADDRESS + u64::from(offset);

    let mut jump = vec![0x48, 0xb8]; // movabs rax, target
    jump.extend(target.to_le_bytes());
    jump.extend([0xff, 0xe0]); // jmp rax
    jump
}
