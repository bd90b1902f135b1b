//! Makes CPython print the stacks of its threads.
//!
//! `faulthandler` prints them on SIGABRT, but only if it was enabled when the interpreter started.
//! Enabling it takes system calls, which would shift the timing of every simulation of a Python
//! program. The tracer instead makes a thread call `Py_FatalError`, as a debugger would. That
//! function is part of Python's stable ABI, needs no lock, prints the same text, and then aborts.

use std::ffi::CStr;
use std::{fs, io};

use crate::system::Tracer;
use crate::system::arch::RED_ZONE;
use crate::system::calls::call::ThreadId;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};
use crate::system::program::elf;
use crate::system::scheduler::thread::Flow;

const FUNCTION: &str = "Py_FatalError";
const MESSAGE: &CStr = c"aborted by Swelkie";

impl Tracer {
    /// Makes a Python `process` of `node` print its stacks to stderr and abort when the node next
    /// runs.
    ///
    /// # Errors
    /// Returns `NotFound`, and does nothing, if the process does not export `Py_FatalError`.
    pub fn abort_python(&mut self, node: usize, process: i32) -> io::Result<()> {
        let address = find_fatal_error(process).ok_or(io::ErrorKind::NotFound)?;

        // The signal only serves to stop a thread outside a system call. It is never delivered.
        self.nodes[node].python_fatal_error = Some(address);
        self.signal(node, process, libc::SIGABRT);
        Ok(())
    }

    /// Makes a thread that has stopped for a signal call `Py_FatalError`, which is at `address`.
    pub(crate) fn call_python_fatal_error(&mut self, id: ThreadId, address: u64) -> Flow {
        let tid = self.threads[id].tid;
        let mut registers = sys::registers(tid);

        let message = MESSAGE.to_bytes_with_nul();
        let message_address = registers.stack_pointer() - RED_ZONE - message.len() as u64;
        sys::write(tid, message_address, message);

        registers.enter_function(address, message_address);
        registers.set_argument(0, message_address);
        sys::set_registers(tid, &registers);
        self.continue_thread(id)
    }
}

/// Returns the address of `Py_FatalError`, which is in the executable or in `libpython`.
fn find_fatal_error(process: Tid) -> Option<u64> {
    // The first mapping of a file is at its base address.
    let mut files = proc::mappings(process);
    files.dedup_by(|next, first| next.path == first.path);

    for mapping in files {
        let Some(path) = &mapping.path else {
            continue;
        };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if (name.starts_with("python") || name.starts_with("libpython"))
            && let Ok(file) = fs::read(proc::rooted(process, path))
            && let Some(symbols) = elf::dynamic_symbols(&file)
            && let Some(symbol) = symbols.iter().find(|symbol| symbol.name == FUNCTION)
        {
            return Some(mapping.range.start + symbol.offset);
        }
    }
    None
}
