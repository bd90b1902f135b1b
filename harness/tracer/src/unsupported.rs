//! A stub for the platforms on which the tracer is not supported.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::process::Command;

use swelkie_protocol::{CallPhase, Corruption, Damage, Intact, Rng, Suitability, Unsynced, socket};

use crate::{
    ClosedStreams, CpuLimit, DebugSettings, DiskEvent, DiskFailure, Exit, LostWrites,
    Nondeterminism, Refusals, Stop, Tracee, UnmodeledStorage,
};

pub(crate) const IS_SUPPORTED: bool = false;

/// Returns no limits, because no program is traced on this platform.
#[must_use]
pub fn cpu_limits() -> Vec<CpuLimit> {
    Vec::new()
}

/// Returns `false`, because emulation makes no difference on this platform.
#[must_use]
pub fn is_emulated() -> bool {
    false
}

/// Returns no resources, because no program is traced on this platform.
#[must_use]
pub fn lacking_resources() -> Vec<&'static str> {
    Vec::new()
}

/// Starts nothing on this platform.
///
/// # Errors
/// Always returns `Unsupported`.
pub fn spawn(
    _: &Command,
    _: &std::ffi::OsStr,
    _: &[OwnedFd; 3],
    _: &mut dyn FnMut(OwnedFd) -> io::Result<()>,
) -> io::Result<i32> {
    Err(io::ErrorKind::Unsupported.into())
}

/// An uninhabited stand-in for the tracer. [`Tracer::new`] always returns `Unsupported`.
pub struct Tracer(Infallible);

#[allow(
    missing_docs,
    reason = "the methods are documented in the Linux implementation"
)]
impl Tracer {
    pub fn new() -> io::Result<Tracer> {
        let message = "simulating programs is only supported on Linux, on x86-64 and aarch64";
        Err(io::Error::new(io::ErrorKind::Unsupported, message))
    }
    pub fn attach(&mut self, _: Tracee) -> io::Result<usize> {
        match self.0 {}
    }
    pub fn debug(&mut self, _: usize, _: &DebugSettings) {
        match self.0 {}
    }
    pub fn poll_tick(&mut self) -> bool {
        match self.0 {}
    }
    pub fn write_stdin(&mut self, _: usize, _: &[u8]) {
        match self.0 {}
    }
    pub fn record_request(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn begin_shutdown(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn is_busy(&self, _: usize) -> bool {
        match self.0 {}
    }
    pub fn close_stdin(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn take_disk_calls(&mut self, _: usize) -> Vec<crate::OrderedDiskCall> {
        match self.0 {}
    }
    pub fn take_output(&mut self, _: usize) -> Vec<crate::OutputChunk> {
        match self.0 {}
    }
    pub fn take_syscall_log(&mut self, _: usize) -> Vec<String> {
        match self.0 {}
    }
    pub fn closed_streams(&self, _: usize) -> ClosedStreams {
        match self.0 {}
    }
    pub fn unread_input(&self, _: usize) -> Option<u64> {
        match self.0 {}
    }
    pub fn has_stalled_threads(&self) -> bool {
        match self.0 {}
    }
    pub fn busy_wait_time(&self, _: usize) -> u64 {
        match self.0 {}
    }
    pub fn take_peak_load(&mut self, _: usize) -> crate::Load {
        match self.0 {}
    }
    pub fn has_opened_watched_file(&self, _: usize) -> bool {
        match self.0 {}
    }
    pub fn exit_status(&self, _: usize) -> Option<Exit> {
        match self.0 {}
    }
    pub fn terminate(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn signal(&mut self, _: usize, _: i32, _: i32) {
        match self.0 {}
    }
    pub fn processes(&self, _: usize) -> Vec<i32> {
        match self.0 {}
    }
    pub fn abort_python(&mut self, _: usize, _: i32) -> io::Result<()> {
        match self.0 {}
    }
    pub fn kill(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn continue_stopped(&mut self, _: usize) -> bool {
        match self.0 {}
    }
    pub fn postpone_start(&mut self, _: usize, _: u64) {
        match self.0 {}
    }
    pub fn halt_at_disk_calls(&mut self, _: usize, _: &'static [CallPhase]) {
        match self.0 {}
    }
    pub fn fail_disk_call(&mut self, _: usize, _: DiskFailure) {
        match self.0 {}
    }
    pub fn discard_failed_writes(&mut self, _: &Path, _: &mut Rng) -> io::Result<Vec<LostWrites>> {
        match self.0 {}
    }
    pub fn take_disk_events(&mut self, _: usize) -> Vec<DiskEvent> {
        match self.0 {}
    }
    pub fn has_unsynced(&self, _: &Path) -> bool {
        match self.0 {}
    }
    pub fn unmodeled_storage(&self, _: &Path) -> Option<UnmodeledStorage> {
        match self.0 {}
    }
    pub fn file_outside(&self, _: &Path) -> Option<String> {
        match self.0 {}
    }
    pub fn host_files(&self) -> Vec<crate::HostFile> {
        match self.0 {}
    }
    pub fn shared_path(&self) -> Option<&Path> {
        match self.0 {}
    }
    pub fn uses_ipc_key(&self) -> bool {
        match self.0 {}
    }
    pub fn resolve_refusals(&mut self, _: usize) {
        match self.0 {}
    }
    pub fn refusals(&self, _: usize) -> Refusals {
        match self.0 {}
    }
    pub fn handle_socket_event(&mut self, _: usize, _: socket::Event) {
        match self.0 {}
    }
    pub fn take_socket_commands(&mut self, _: usize) -> Vec<socket::Command> {
        match self.0 {}
    }
    pub fn unread_socket_bytes(&self, _: usize) -> u64 {
        match self.0 {}
    }
    pub fn uses_sockets(&self) -> bool {
        match self.0 {}
    }
    pub fn poll_files(&mut self, _: Vec<usize>) -> Vec<usize> {
        match self.0 {}
    }
    pub fn stalled_on_tcp(&self) -> Option<usize> {
        match self.0 {}
    }
    pub fn corrupt(
        &mut self,
        _: &Path,
        _: &Corruption,
        _: &mut Rng,
    ) -> io::Result<Result<Damage, Intact>> {
        match self.0 {}
    }
    pub fn inspect(&mut self, _: &Path, _: &Corruption) -> io::Result<Result<Suitability, Intact>> {
        match self.0 {}
    }
    pub fn lose_power(&mut self, _: &Path, _: Unsynced, _: &mut Rng) -> io::Result<Vec<String>> {
        match self.0 {}
    }
    pub fn run(&mut self, _: usize, _: u64, _: u64, _: &mut dyn FnMut() -> bool) -> Stop {
        match self.0 {}
    }
    pub fn next_wakeup(&self, _: usize) -> Option<u64> {
        match self.0 {}
    }
    pub fn set_clock(&mut self, _: usize, _: u64, _: u64, _: i128, _: i64) {
        match self.0 {}
    }
    pub fn take_call_count(&mut self) -> crate::CallCount {
        match self.0 {}
    }
    pub fn nondeterminism(&self) -> &BTreeMap<Nondeterminism, u64> {
        match self.0 {}
    }
}
