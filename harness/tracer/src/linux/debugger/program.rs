//! Selects the program to debug among those that a node executes.
//!
//! A node is often started through a wrapper script, which runs `sh`, `env` or `dirname` first.
//! Distributions strip such tools, so the debugger selects the first executable that has a symbol
//! table. If a process writes to the node's stdout before any such executable has run, the debugger
//! selects the executable of that process.

use std::fs::File;
use std::io;
use std::mem::offset_of;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use libc::{Elf64_Ehdr, Elf64_Shdr};

use crate::system::calls::call::field;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};
use crate::system::scheduler::thread::Thread;

/// The current incarnation of the debugged node.
pub(super) struct Incarnation {
    /// The tracer's index of the incarnation.
    pub(super) node: usize,
    /// The inode of the pipe that is the node's stdout.
    stdout: Option<u64>,
}

impl Incarnation {
    /// Inspects a node whose main `process` has not run yet.
    pub(super) fn new(node: usize, process: Tid) -> Incarnation {
        Incarnation {
            node,
            stdout: inode(process, libc::STDOUT_FILENO),
        }
    }

    /// Returns `true` if the system call at whose entry `thread` is stopped writes to stdout.
    pub(super) fn is_writing_stdout(&self, thread: &Thread) -> bool {
        if thread.node != self.node {
            return false;
        }
        let registers = sys::registers(thread.tid);
        let is_write = matches!(
            registers.syscall_number(),
            libc::SYS_write | libc::SYS_writev
        );
        is_write && inode(thread.tid, registers.argument(0) as i32) == self.stdout
    }
}

fn inode(tid: Tid, fd: i32) -> Option<u64> {
    Some(proc::fd_metadata(tid, fd)?.ino())
}

/// Returns `true` if `executable` is a readable ELF file that has not been stripped.
pub(super) fn has_symbols(executable: &Path) -> bool {
    const SHT_SYMTAB: u32 = 2;

    section_types(executable).is_ok_and(|types| types.contains(&SHT_SYMTAB))
}

/// Reads the `SHT_*` type of each section of a 64-bit ELF file.
fn section_types(executable: &Path) -> io::Result<Vec<u32>> {
    let file = File::open(executable)?;

    let mut header = [0; size_of::<Elf64_Ehdr>()];
    file.read_exact_at(&mut header, 0)?;
    let table_offset = u64::from_le_bytes(field(&header, offset_of!(Elf64_Ehdr, e_shoff)));
    let count = u16::from_le_bytes(field(&header, offset_of!(Elf64_Ehdr, e_shnum)));

    let mut table = vec![0; usize::from(count) * size_of::<Elf64_Shdr>()];
    file.read_exact_at(&mut table, table_offset)?;
    let types = table
        .chunks(size_of::<Elf64_Shdr>())
        .map(|section| u32::from_le_bytes(field(section, offset_of!(Elf64_Shdr, sh_type))));
    Ok(types.collect())
}
