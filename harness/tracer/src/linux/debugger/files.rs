//! Lets gdb read files through the remote protocol. gdb reads the memory map of the process in this
//! way, and also its libraries if no `sysroot` is set.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use gdbstub::target::ext::host_io::{
    HostIo, HostIoClose, HostIoCloseOps, HostIoErrno, HostIoError, HostIoOpen, HostIoOpenFlags,
    HostIoOpenMode, HostIoOpenOps, HostIoPread, HostIoPreadOps, HostIoResult,
};

use super::target::Debuggee;
use crate::system::kernel::sys::Tid;

/// The files that gdb has opened, by descriptor.
#[derive(Default)]
pub(super) struct OpenFiles {
    files: BTreeMap<u32, File>,
    last_descriptor: u32,
}

/// Translates a path that gdb asks for. `gdbstub` tells gdb that the process has PID 1, so paths in
/// `/proc/1` must be redirected to the real thread `tid`.
fn real_path(path: &Path, tid: Tid) -> PathBuf {
    for prefix in ["/proc/1/task/1", "/proc/1"] {
        if let Ok(rest) = path.strip_prefix(prefix) {
            return Path::new(&format!("/proc/{tid}")).join(rest);
        }
    }
    path.to_owned()
}

impl HostIo for Debuggee {
    fn support_open(&mut self) -> Option<HostIoOpenOps<'_, Self>> {
        Some(self)
    }

    fn support_close(&mut self) -> Option<HostIoCloseOps<'_, Self>> {
        Some(self)
    }

    fn support_pread(&mut self) -> Option<HostIoPreadOps<'_, Self>> {
        Some(self)
    }
}

impl HostIoOpen for Debuggee {
    fn open(
        &mut self,
        path: &[u8],
        _: HostIoOpenFlags,
        _: HostIoOpenMode,
    ) -> HostIoResult<u32, Self> {
        let path = real_path(Path::new(OsStr::from_bytes(path)), self.any_tid());
        let file = File::open(path)?;

        let open = &mut self.files;
        open.last_descriptor += 1;
        open.files.insert(open.last_descriptor, file);
        Ok(open.last_descriptor)
    }
}

impl HostIoClose for Debuggee {
    fn close(&mut self, descriptor: u32) -> HostIoResult<(), Self> {
        self.files.files.remove(&descriptor);
        Ok(())
    }
}

impl HostIoPread for Debuggee {
    fn pread(
        &mut self,
        descriptor: u32,
        count: usize,
        offset: u64,
        buffer: &mut [u8],
    ) -> HostIoResult<usize, Self> {
        let Some(file) = self.files.files.get(&descriptor) else {
            return Err(HostIoError::Errno(HostIoErrno::EBADF));
        };
        let count = count.min(buffer.len());
        Ok(file.read_at(&mut buffer[..count], offset)?)
    }
}
