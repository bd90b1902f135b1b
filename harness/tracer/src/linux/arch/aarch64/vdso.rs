//! The machine code of the [virtual clock](crate::system::time::vdso).

use std::arch::global_asm;

use crate::system::time::clock::Clock;
use crate::system::time::vdso::Function;

/// The address of the code page in every tracee. It must meet these conditions:
///
/// - It fits into the smallest address space, which has 39 bits.
/// - It lies below Go's heap and the shadow memory of AddressSanitizer. In an address space of 48
///   bits, it also lies below the shadow memory of ThreadSanitizer.
/// - It is a multiple of 2³², as [`jump_to`] requires.
pub(crate) const CODE_ADDRESS: u64 = 0x1_0000_0000;
/// The address of the clock page, which leaves room for a code page of the largest size.
pub(crate) const DATA_ADDRESS: u64 = CODE_ADDRESS + (64 << 10);

// The offsets from x9 are those of the words in the clock page.
global_asm!(
    r#"
    .globl swelkie_clock_begin, swelkie_clock_end
    .globl swelkie_clock_gettime, swelkie_clock_getres, swelkie_gettimeofday
    .globl swelkie_getrandom, swelkie_random_device
    .balign 4
swelkie_clock_begin:
    // Input: x9 is the clock page, and x10 the wall-clock offset or 0. Output: seconds in x11,
    // nanoseconds in x12, and 0 in x0.
2:  ldr x11, [x9, #8]
    add x11, x11, #1
    str x11, [x9, #8]
3:  ldr x12, [x9]
    mov x13, #{read_cost}
    madd x12, x11, x13, x12
    ldr x13, [x9, #24]
    cmp x12, x13
    b.ls 4f
    mov x8, #124 // sched_yield
    svc #0
    ldr x11, [x9, #8]
    b 3b
4:  add x12, x12, x10
    movz x13, #0x3b9a, lsl #16 // 1,000,000,000
    movk x13, #0xca00
    udiv x11, x12, x13
    msub x12, x11, x13, x12
    mov x0, #0
    ret
swelkie_clock_gettime:
    movz x9, #{data_high}, lsl #32
    movk x9, #{data_middle}, lsl #16
    ldr x10, [x9, #16]
    cbz w0, 5f // CLOCK_REALTIME
    cmp w0, #5 // CLOCK_REALTIME_COARSE
    b.eq 5f
    mov x10, #0
    cmp w0, #1 // CLOCK_MONOTONIC
    b.eq 5f
    cmp w0, #4 // CLOCK_MONOTONIC_RAW
    b.eq 5f
    cmp w0, #6 // CLOCK_MONOTONIC_COARSE
    b.eq 5f
    cmp w0, #7 // CLOCK_BOOTTIME
    b.eq 5f
    mov x8, #113 // clock_gettime
    svc #0
    ret
5:  mov x15, x30
    bl 2b
    mov x30, x15
    stp x11, x12, [x1]
    ret
swelkie_clock_getres:
    mov x8, #114 // clock_getres
    svc #0
    ret
swelkie_gettimeofday:
    cbz x0, 6f
    mov x14, x0
    movz x9, #{data_high}, lsl #32
    movk x9, #{data_middle}, lsl #16
    ldr x10, [x9, #16]
    mov x15, x30
    bl 2b
    mov x30, x15
    mov x13, #1000
    udiv x12, x12, x13
    stp x11, x12, [x14]
6:  ret
swelkie_getrandom:
    mov x0, #-38 // ENOSYS: the caller falls back to the system call
    ret
swelkie_random_device:
    sub sp, sp, #16
    mov x0, sp
    mov x1, #4
    mov x2, #0
    mov x8, #278 // getrandom
    svc #0
    ldr w0, [sp]
    add sp, sp, #16
    ret
swelkie_clock_end:
"#,
    read_cost = const Clock::READ_COST,
    data_high = const DATA_ADDRESS >> 32,
    data_middle = const (DATA_ADDRESS >> 16) & 0xffff,
);

unsafe extern "C" {
    safe fn swelkie_clock_gettime();
    safe fn swelkie_clock_getres();
    safe fn swelkie_gettimeofday();
    safe fn swelkie_getrandom();
}

/// The functions of the vDSO, each with its replacement.
pub(crate) const REPLACEMENTS: &[(&str, Function)] = &[
    ("__kernel_clock_gettime", swelkie_clock_gettime),
    ("__kernel_clock_getres", swelkie_clock_getres),
    ("__kernel_gettimeofday", swelkie_gettimeofday),
    ("__kernel_getrandom", swelkie_getrandom),
];

/// Returns machine code that jumps to `offset` in the code page. It replaces the first instructions
/// of a library function.
pub(crate) fn jump_to(offset: u16) -> Vec<u8> {
    /// With branch target identification, an indirect call must land on this instruction.
    const BTI_C: u32 = 0xd503_245f;
    const MOVZ_X16_LSL_32: u32 = 0xd2c0_0010;
    const MOVK_X16: u32 = 0xf280_0010;
    const BR_X16: u32 = 0xd61f_0200;
    const IMMEDIATE_SHIFT: u32 = 5;

    let instructions = [
        BTI_C,
        MOVZ_X16_LSL_32 | ((CODE_ADDRESS >> 32) as u32) << IMMEDIATE_SHIFT,
        MOVK_X16 | u32::from(offset) << IMMEDIATE_SHIFT,
        BR_X16,
    ];
    instructions.map(u32::to_le_bytes).concat()
}
