//! Replacements for the vDSO functions. See vdso(7).
//!
//! Programs read the clock through the vDSO, without a system call. The replacements read the
//! node's [`Clock`](crate::system::time::clock::Clock) from a page that is shared with the tracer,
//! and are as fast as the originals. Once the clock passes its limit, which means that the node is
//! too far ahead of the run, they call `sched_yield`, which the tracer completes after the other
//! nodes have caught up.

use crate::system::arch::vdso::{REPLACEMENTS, jump_to};
use crate::system::kernel::sys::vdso;
use crate::system::program::elf::dynamic_symbols;

pub(crate) use crate::system::arch::vdso::{CODE_ADDRESS, DATA_ADDRESS};

/// The indices of the 64-bit words in the clock page.
pub(crate) const BASE: usize = 0;
pub(crate) const READS: usize = 1;
pub(crate) const WALL_OFFSET: usize = 2;
pub(crate) const LIMIT: usize = 3;
/// The number of bytes of the clock page that are in use.
pub(crate) const DATA_LEN: u64 = 4 * 8;

// These labels are in the machine code of each architecture.
unsafe extern "C" {
    safe fn swelkie_clock_begin();
    safe fn swelkie_clock_end();
    safe fn swelkie_random_device();
}

pub(crate) type Function = extern "C" fn();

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
    redirect(vdso(), REPLACEMENTS)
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
    for symbol in dynamic_symbols(library).unwrap_or_default() {
        let replacement = replacements.iter().find(|(name, _)| *name == symbol.name);
        if let Some(&(_, function)) = replacement {
            patches.push(Patch {
                offset: symbol.offset,
                code: jump_to(offset_in_code(function)),
            });
        }
    }
    patches
}

/// Returns the position of a replacement function in the code page.
fn offset_in_code(function: Function) -> u16 {
    let offset = function as usize - swelkie_clock_begin as Function as usize;
    offset.try_into().expect("the code fits into a page")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::kernel::sys::MIN_PAGE_SIZE;

    #[test]
    fn every_clock_of_the_host_vdso_is_replaced() {
        for symbol in dynamic_symbols(vdso()).unwrap() {
            let name = symbol.name;
            let is_replaced = REPLACEMENTS.iter().any(|entry| entry.0 == name);
            let is_clock = name.starts_with("__") && name.contains("time");
            assert!(is_replaced || !is_clock, "{name}");
        }
        assert!(patches().len() >= 3);
        assert!(code().len() as u64 <= MIN_PAGE_SIZE);
    }
}
