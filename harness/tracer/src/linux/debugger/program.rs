//! Selects the program to debug among those that a node executes.
//!
//! A node is often started through a wrapper script, which runs `sh`, `env` or `dirname` first.
//! Distributions strip such tools, so the debugger selects the first executable that has a symbol
//! table. If a process writes to the node's stdout before any such executable has run, the debugger
//! selects the executable of that process.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use elf::ElfStream;
use elf::abi::SHT_SYMTAB;
use elf::endian::LittleEndian;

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
    let Ok(file) = File::open(executable) else {
        return false;
    };
    let Ok(elf) = ElfStream::<LittleEndian, _>::open_stream(file) else {
        return false;
    };
    let mut sections = elf.section_headers().iter();
    sections.any(|section| section.sh_type == SHT_SYMTAB)
}
