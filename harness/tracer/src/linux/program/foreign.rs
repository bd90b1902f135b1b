//! Recognizes programs for another architecture, and an emulator around the tracer itself.
//!
//! With `binfmt_misc`, the kernel runs a foreign program by loading an emulator in its place, such
//! as Rosetta or QEMU. The tracer would then control the emulator, which has its own clocks and
//! threads, and would blame the node for the emulator's behavior.

use std::fs::{self, File};
use std::io::Read as _;
use std::mem::offset_of;
use std::path::{Path, PathBuf};

use libc::Elf64_Ehdr;

use crate::ForeignProgram;
use crate::system::arch;
use crate::system::calls::call::field;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{self, Tid};

/// Returns `true` if this process runs under an emulator, in which case a tracer cannot work.
#[must_use]
pub fn is_emulated() -> bool {
    // Compare with the kernel's own architecture. Emulators falsify `uname`, but not this file,
    // which exists since Linux 6.1.
    let kernel = fs::read_to_string("/proc/sys/kernel/arch");
    kernel.is_ok_and(|name| name.trim_end() != std::env::consts::ARCH) || sys::lacks_ptrace()
}

/// The format of an executable file.
#[derive(Debug, PartialEq, Eq)]
enum Format {
    Native,
    /// An ELF file for the architecture with this name.
    Foreign(&'static str),
    Script,
}

impl Format {
    /// The number of bytes that determine the format.
    const HEADER_LEN: usize = offset_of!(Elf64_Ehdr, e_version);

    /// Returns `None` if the file is unreadable or has another format.
    fn of_file(path: &Path) -> Option<Format> {
        // Opening a FIFO would block.
        if !path.is_file() {
            return None;
        }
        let mut header = Vec::new();
        let mut start = File::open(path).ok()?.take(Format::HEADER_LEN as u64);
        start.read_to_end(&mut header).ok()?;
        Format::from_header(&header)
    }

    fn from_header(header: &[u8]) -> Option<Format> {
        if header.starts_with(b"#!") {
            return Some(Format::Script);
        }
        if header.len() < Format::HEADER_LEN || !header.starts_with(b"\x7fELF") {
            return None;
        }

        let machine = u16::from_le_bytes(field(header, offset_of!(Elf64_Ehdr, e_machine)));
        let is_64_bit = header[libc::EI_CLASS] == libc::ELFCLASS64;
        Some(match (machine, is_64_bit) {
            (arch::ELF_MACHINE, true) => Format::Native,
            (libc::EM_386 | libc::EM_X86_64, false) => Format::Foreign("32-bit x86"),
            (libc::EM_ARM, _) => Format::Foreign("32-bit ARM"),
            _ if machine == libc::EM_X86_64 => Format::Foreign("x86-64"),
            _ if machine == libc::EM_AARCH64 => Format::Foreign("aarch64"),
            _ => Format::Foreign("another architecture"),
        })
    }
}

/// Returns the foreign program that a thread, which has just called `execve`, is about to run.
pub(crate) fn find_program(tid: Tid) -> Option<ForeignProgram> {
    // Check the executable itself first, because the kernel runs 32-bit programs without an
    // emulator.
    if let Some(Format::Foreign(architecture)) = Format::of_file(&proc::executable_link(tid)) {
        let path = proc::executable(tid);
        return Some(ForeignProgram { path, architecture });
    }

    let arguments = proc::arguments(tid);
    let (name, rest) = arguments.split_first()?;
    if is_emulator(name) {
        return rest.iter().find_map(|path| foreign_program(tid, path));
    }

    // If the first argument is a foreign program, check that it is about to be run. That is the
    // case for an interpreter from `binfmt_misc`, and for the shell that `execvp` falls back on if
    // there is no interpreter. Other programs, such as `cp`, take it as data.
    let program = foreign_program(tid, rest.first()?)?;
    (name == Path::new("/bin/sh") || is_interpreter(tid)).then_some(program)
}

/// Returns `true` if `name` is that of an emulator, which the user may also start explicitly.
fn is_emulator(name: &Path) -> bool {
    let name = name.file_name().unwrap_or_default().to_string_lossy();
    name.starts_with("qemu-") || name == "rosetta"
}

/// Returns `true` if the kernel has loaded another program than the one named in `execve`.
fn is_interpreter(tid: Tid) -> bool {
    let format = executed_path(tid).and_then(|path| format_in_thread(tid, &path));
    format.is_some_and(|format| format != Format::Native)
}

/// Returns the path that a thread has passed to `execve`.
fn executed_path(tid: Tid) -> Option<PathBuf> {
    let address = proc::auxiliary_value(tid, libc::AT_EXECFN)?;
    Some(sys::read_path(tid, address))
}

fn foreign_program(tid: Tid, path: &Path) -> Option<ForeignProgram> {
    match format_in_thread(tid, path)? {
        Format::Foreign(architecture) => Some(ForeignProgram {
            path: path.to_owned(),
            architecture,
        }),
        Format::Native | Format::Script => None,
    }
}

/// Returns the format of the file that a thread knows as `path`.
fn format_in_thread(tid: Tid, path: &Path) -> Option<Format> {
    if path.is_absolute() {
        Format::of_file(&proc::rooted(tid, path))
    } else {
        Format::of_file(&proc::cwd_path(tid).join(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_executable_is_native() {
        let format = Format::of_file(Path::new("/proc/self/exe"));
        assert_eq!(format, Some(Format::Native));
        assert!(!is_emulated());
    }

    #[test]
    fn x32_program_is_foreign() {
        let header = b"\x7fELF\x01\x01\x01\0\0\0\0\0\0\0\0\0\x02\0\x3e\0";
        assert_eq!(
            Format::from_header(header),
            Some(Format::Foreign("32-bit x86"))
        );
        assert_eq!(Format::from_header(&header[..19]), None);
    }
}
