//! Recognizes the runtimes that can print the stacks of an unmodified program.

use std::fs;

use memchr::memmem;
use rustix::process::Signal;

use crate::linux;

/// A language runtime that can print the stacks of its threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Runtime {
    Go,
    Jvm,
    Python,
}

impl Runtime {
    /// The environment variable that makes Python handle SIGABRT by printing its stacks.
    pub(crate) const PYTHON_VARIABLE: &str = "PYTHONFAULTHANDLER";

    /// Returns the runtime of process `pid`. Returns `None` without the [Linux hardening](linux).
    pub(crate) fn of_process(pid: i32) -> Option<Runtime> {
        let link = linux::executable(pid)?;
        let executable = fs::read_link(&link).ok()?;
        let name = executable.file_name()?.to_string_lossy();

        if is_python(&name) {
            Some(Runtime::Python)
        } else if linux::has_mapped(pid, "libjvm.so") {
            Some(Runtime::Jvm)
        } else if fs::read(&link).is_ok_and(|file| is_go_executable(&file)) {
            Some(Runtime::Go)
        } else {
            None
        }
    }

    /// Returns the signal on which the runtime prints its stacks, if it handles that signal.
    pub(crate) fn signal(self) -> Signal {
        match self {
            Runtime::Go | Runtime::Jvm => Signal::QUIT,
            Runtime::Python => Signal::ABORT,
        }
    }
}

/// Returns `true` for the file name of a Python interpreter, such as `python` or `python3.13t`.
fn is_python(name: &str) -> bool {
    name == "python" || name.starts_with("python3")
}

/// Looks for the header of Go's build information, as `go version FILE` does. Stripped executables
/// have it too.
pub(in crate::programs) fn is_go_executable(file: &[u8]) -> bool {
    const MAGIC: &[u8] = b"\xff Go buildinf:";
    const ALIGNMENT: usize = 16;

    // Swelkie's own executable contains the magic too, but without the pointer size after it.
    memmem::find_iter(file, MAGIC).any(|offset| {
        let pointer_size = file.get(offset + MAGIC.len());
        offset % ALIGNMENT == 0 && matches!(pointer_size, Some(4 | 8))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rust_program_is_not_recognized() {
        assert_eq!(Runtime::of_process(std::process::id().cast_signed()), None);
    }
}
