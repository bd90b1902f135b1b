//! The per-node state of the tracer: clock, timers, pipes and run queue.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd as _;
use std::path::Path;

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::system::calls::TimerAction;
use crate::system::clock::Clock;
use crate::system::disk::DataDir;
use crate::system::explore::Explorer;
use crate::system::output::OutputMeter;
use crate::system::refusals::RefusalLog;
use crate::system::sys::Tid;
use crate::system::thread::ThreadId;
use crate::system::timers::Timers;
use crate::{DiskCall, Exit, Halt, RandomSource, Tracee, Watch};

pub(crate) struct VirtualHost {
    /// The PID of the node's main process.
    pub(crate) main_pid: Tid,
    pub(crate) exit: Option<Exit>,
    pub(crate) clock: Clock,
    pub(crate) timers: Timers<TimerAction>,
    /// The run queue.
    pub(crate) ready: VecDeque<ThreadId>,
    /// Threads that are parked in a spin loop.
    pub(crate) spinning: Vec<ThreadId>,
    /// Stopped processes, each with the threads that can run once it is continued.
    pub(crate) stopped: BTreeMap<Tid, Vec<ThreadId>>,
    pub(crate) stdout_meter: OutputMeter,
    pub(crate) stderr_meter: OutputMeter,
    pub(crate) random: RandomSource,
    pub(crate) data_dir: Option<DataDir>,
    /// `true` if the scheduler sees even small writes to pipes, sockets and other files.
    pub(crate) schedules_all_writes: bool,
    pub(crate) halt_at_disk_calls: bool,
    /// The disk call at which the node has halted.
    pub(crate) disk_call: Option<DiskCall>,
    pub(crate) halt_after_output: bool,
    /// `true` if a thread has just written output or begun a disk call, and the tracer must
    /// return to its caller.
    pub(crate) must_halt: bool,
    /// The reason for the pending halt, unless it is [`Halt::Idle`].
    pub(crate) halt_reason: Option<Halt>,
    pub(crate) refusals: RefusalLog,
    /// `true` if the node has connected to a loopback address, other than to look up a name.
    pub(crate) has_connected_locally: bool,
    pub(crate) explorer: Option<Explorer>,
    pub(crate) syscall_log: Option<Vec<String>>,
    pub(crate) watch: Option<Watch>,
    /// `true` if the node has opened the file named by [`Watch::file_name`].
    pub(crate) opened_watched_file: bool,
    /// `true` if `stderr_buffer` contains [`Watch::stderr_text`].
    pub(crate) has_watched_text: bool,
    /// `true` if the node has opened `/dev/random` or `/dev/urandom`.
    pub(crate) opened_random_device: bool,
    /// A process that has opened libstdc++, and the remaining attempts to patch that library.
    pub(crate) libstdcxx_patch: Option<(Tid, u32)>,
    /// The number of consecutive calls of [`VirtualHost::charge_idle`] without other activity.
    pub(crate) idle_count: u64,
    /// `true` if a blocked thread may have a pending signal.
    pub(crate) signal_pending: bool,
    /// The bytes that have yet to be written to stdin.
    pub(crate) stdin_buffer: VecDeque<u8>,
    pub(crate) stdout_buffer: Vec<u8>,
    pub(crate) stderr_buffer: Vec<u8>,
    /// The number of bytes that the node has written since its pipes were last drained.
    pub(crate) undrained_bytes: u64,
    /// `true` if all read ends of stdin are closed.
    pub(crate) stdin_closed: bool,
    /// `true` if all write ends of stdout are closed.
    pub(crate) stdout_closed: bool,
    /// The read buffer.
    read_buffer: Vec<u8>,
    stdin: Option<File>,
    stdout: File,
    stderr: File,
}

impl VirtualHost {
    pub(crate) fn new(main_pid: Tid, tracee: Tracee) -> VirtualHost {
        VirtualHost {
            main_pid,
            exit: None,
            clock: Clock::new(tracee.start_date_ns),
            timers: Timers::new(),
            ready: VecDeque::new(),
            spinning: Vec::new(),
            stopped: BTreeMap::new(),
            stdout_meter: OutputMeter::default(),
            stderr_meter: OutputMeter::default(),
            random: tracee.random,
            // Output may also be written to a duplicate of stdout or stderr.
            schedules_all_writes: tracee.halt_after_output
                || (tracee.disk.as_ref()).is_some_and(|disk| disk.tracks_unsynced),
            data_dir: tracee.disk.map(DataDir::new),
            halt_at_disk_calls: false,
            disk_call: None,
            halt_after_output: tracee.halt_after_output,
            must_halt: false,
            halt_reason: None,
            refusals: RefusalLog::default(),
            has_connected_locally: false,
            explorer: tracee.explore.map(Explorer::new),
            syscall_log: tracee.log_syscalls.then(Vec::new),
            watch: tracee.watch,
            opened_watched_file: false,
            has_watched_text: false,
            opened_random_device: false,
            libstdcxx_patch: None,
            idle_count: 0,
            signal_pending: false,
            stdin_buffer: VecDeque::new(),
            stdout_buffer: Vec::new(),
            stderr_buffer: Vec::new(),
            undrained_bytes: 0,
            read_buffer: vec![0; 1 << 16],
            stdin_closed: false,
            stdout_closed: false,
            stdin: Some(tracee.stdin.into()),
            stdout: tracee.stdout.into(),
            stderr: tracee.stderr.into(),
        }
    }

    /// Charges time for a nonblocking poll or a yield. A thread that does nothing else while no
    /// other thread is runnable is waiting for time to pass. The cost therefore starts at the
    /// native cost and grows quadratically.
    pub(crate) fn charge_idle(&mut self) {
        const BASE_COST: u64 = 1_000;
        const MAX_COST: u64 = 1_000_000;
        const POLLS_PER_STEP: u64 = 128;
        if self.ready.is_empty() {
            self.idle_count += 1;
            let growth = (self.idle_count / POLLS_PER_STEP).pow(2).max(1);
            self.clock.advance(MAX_COST.min(growth * BASE_COST));
        } else {
            self.clock.read();
        }
    }

    /// Returns the data directory if its unsynced changes are tracked.
    pub(crate) fn tracked_directory(&self) -> Option<&Path> {
        let settings = &self.data_dir.as_ref()?.settings;
        settings.tracks_unsynced.then_some(&*settings.directory)
    }

    /// Discards the cached paths of the files in the data directory.
    pub(crate) fn forget_paths(&mut self) {
        if let Some(data_dir) = &mut self.data_dir {
            data_dir.forget_paths();
        }
    }

    /// Makes the tracer return `reason` to its caller as soon as the running thread stops.
    pub(crate) fn halt_with(&mut self, reason: Halt) {
        self.must_halt = true;
        self.halt_reason = Some(reason);
    }

    /// Lets the child proceed to `execve`.
    pub(crate) fn allow_exec(&mut self) -> io::Result<()> {
        self.stdin
            .as_ref()
            .expect("stdin is open before `execve`")
            .write_all(&[0])
    }

    /// Writes queued input until the pipe is full. Returns `true` if any input was consumed.
    pub(crate) fn flush_stdin(&mut self) -> bool {
        let Some(mut stdin) = self.stdin.as_ref() else {
            return false;
        };
        let mut progressed = false;
        while !self.stdin_buffer.is_empty() {
            match stdin.write(self.stdin_buffer.as_slices().0) {
                Ok(written) => drop(self.stdin_buffer.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                    self.stdin_buffer.clear();
                    self.stdin_closed = true;
                }
                Err(_full) => break,
            }
            progressed = true;
        }
        progressed
    }

    /// Closes stdin, and waits until the node can see EOF. A child that another thread of the
    /// harness is spawning holds a copy of the pipe until it calls `execve`.
    pub(crate) fn close_stdin(&mut self) {
        const MAX_POLLS: u32 = 500;
        const POLL_TIMEOUT: Timespec = Timespec {
            tv_sec: 0,
            tv_nsec: 10_000_000,
        };
        self.flush_stdin();
        let Some(writer) = self.stdin.take() else {
            return;
        };
        let Ok(reader) = File::open(format!("/proc/self/fd/{}", writer.as_raw_fd())) else {
            return;
        };
        drop(writer);
        for _ in 0..MAX_POLLS {
            let mut hangup = [PollFd::new(&reader, PollFlags::HUP)];
            if poll(&mut hangup, Some(&POLL_TIMEOUT)) == Ok(1) {
                return;
            }
        }
    }

    /// Like [`VirtualHost::drain`], but skips stderr if no write has been intercepted. Stdout is
    /// always read, because writes to a duplicate of it are not intercepted.
    pub(crate) fn poll_output(&mut self) {
        if self.undrained_bytes > 0 {
            self.drain();
        } else {
            self.stdout_closed |=
                read_available(&self.stdout, &mut self.stdout_buffer, &mut self.read_buffer);
        }
    }

    /// Drains the pipes. Returns `true` if there is output that the caller has not taken.
    pub(crate) fn has_output(&mut self) -> bool {
        self.drain();
        !self.stdout_buffer.is_empty() || !self.stderr_buffer.is_empty()
    }

    /// Reads all data from the stdout and stderr pipes. Returns `true` if there was any.
    pub(crate) fn drain(&mut self) -> bool {
        let before = self.stdout_buffer.len() + self.stderr_buffer.len();
        self.stdout_closed |=
            read_available(&self.stdout, &mut self.stdout_buffer, &mut self.read_buffer);
        let searched = self.stderr_buffer.len();
        read_available(&self.stderr, &mut self.stderr_buffer, &mut self.read_buffer);
        if let Some(Watch { stderr_text, .. }) = self.watch {
            let new = &self.stderr_buffer[searched.saturating_sub(stderr_text.len())..];
            self.has_watched_text |= String::from_utf8_lossy(new).contains(stderr_text);
        }
        self.undrained_bytes = 0;
        self.stdout_buffer.len() + self.stderr_buffer.len() > before
    }
}

/// Appends the available data of a pipe to `output`. Returns `true` at EOF.
fn read_available(mut pipe: &File, output: &mut Vec<u8>, chunk: &mut [u8]) -> bool {
    loop {
        match pipe.read(chunk) {
            Ok(0) => return true,
            Ok(length) => {
                output.extend_from_slice(&chunk[..length]);
                // A short read means that the pipe is empty.
                if length < chunk.len() {
                    return false;
                }
            }
            Err(_would_block) => return false,
        }
    }
}
