//! Runs unmodified Linux programs deterministically in virtual time, using `ptrace` and seccomp.
//!
//! A [`Tracer`] owns the processes of all nodes of one run. [`Tracer::run`] runs one node until all
//! of its threads are blocked on input or on a timeout. [`Tracer::next_wakeup`] returns the time of
//! the node's earliest timeout, so that the caller can advance the clock without sleeping.
//!
//! A node that is killed and restarted is attached again, and gets a new index. Each of its lives
//! is called an *incarnation*. The incarnations of a node share its data directory.
//!
//! Only one thread runs at a time. The tracer intercepts the system calls that block, read a clock
//! or return random bytes (see `linux/calls/table.rs`). Harmless calls run natively. Only Linux on
//! x86-64 and aarch64 is supported; on other platforms, [`Tracer::new`] returns an error.
//!
//! The tracer also emulates the IPv4 sockets of a node. The caller carries their traffic, with
//! [`Tracer::take_socket_commands`] and [`Tracer::handle_socket_event`].
//!
//! [`Tracer::debug`] lets gdb debug one node without changing the run.
//!
//! # Contract
//! - A tracer must be used on the thread that created it, and that thread must not wait for other
//!   child processes. When the thread exits for any reason, the kernel kills all tracees.
//! - After [`Tracer::run`], that thread must not spawn a process until [`Tracer::poll_tick`] has
//!   returned `true`. The process would inherit a CPU setting that makes reading the clock fault.
//! - Other threads may spawn processes at any time. The tracer waits for such a child to call `execve`,
//!   for up to about ten seconds, because the child could otherwise keep a node's file open.
//! - On x86-64, the first tracer installs a SIGSEGV handler, which passes real faults to the
//!   previous handler.
//! - Computation takes no virtual time. Reading the clock, writing output and changing the data
//!   directory take a small amount.
//! - Timeouts end 50 µs late, as on Linux. In a long-lived thread that never reads or writes, a series
//!   of sleeps of under 100 µs each may take up to 22 ms longer still.
//! - [`Tracer::nondeterminism`] lists the events that may make the run irreproducible.
//!
//! # Ticks
//! A timer interrupts the tracer every 10 ms of real time, so that it can inspect a thread that does
//! not stop by itself. On a very slow machine, such as an emulated one, ticks are proportionally
//! longer. If a tick leads to anything that depends on its moment, the tracer records
//! [`Nondeterminism`].
//!
//! # Pipes
//! For a user other than root, Linux limits the memory of all pipes together, to 64 MiB by default.
//! Each node needs 96 KiB for its stdin, stdout and stderr, so there is room for about 680 nodes.
//!
//! # Examples
//!
//! Run a node until it exits or blocks indefinitely:
//!
//! ```no_run
//! use swelkie_tracer::{Halt, OutputChunk, Tracee, Tracer};
//!
//! fn run(tracee: Tracee) -> std::io::Result<Vec<OutputChunk>> {
//!     let mut tracer = Tracer::new()?;
//!     let node = tracer.attach(tracee)?;
//!     let mut now = 0;
//!     while tracer.run(node, now, now, &mut || true).halt == Halt::Idle {
//!         match tracer.next_wakeup(node) {
//!             Some(wakeup) => now = now.max(wakeup),
//!             None => break,
//!         }
//!     }
//!     Ok(tracer.take_output(node))
//! }
//! ```

#[cfg(not(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
)))]
#[path = "unsupported.rs"]
mod system;
#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
#[path = "linux/mod.rs"]
mod system;

use std::fmt;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use swelkie_protocol::socket::Command;
use swelkie_protocol::{CallPhase, CrashPoint, DiskCall, DiskError, FailedCall, NodeId, Rng, Time};

pub use system::{Tracer, cpu_limits, is_emulated, lacking_resources, spawn};

/// `true` on the platforms that the tracer supports: Linux on x86-64 and aarch64.
pub const IS_SUPPORTED: bool = system::IS_SUPPORTED;

/// A random number generator that fills a buffer with bytes.
pub type RandomSource = Box<dyn FnMut(&mut [u8])>;

/// The main process of a node, as started by [`spawn`]. It waits before `execve` until the tracer
/// attaches to it.
pub struct Tracee {
    /// A pidfd for the process.
    pub pidfd: OwnedFd,
    /// The write end of the process's stdin. Must be nonblocking.
    pub stdin: OwnedFd,
    /// The read end of the process's stdout. Must be nonblocking.
    pub stdout: OwnedFd,
    /// The read end of the process's stderr. Must be nonblocking.
    pub stderr: OwnedFd,
    /// The time at which the program starts, in nanoseconds since the start of the run.
    pub start_ns: u64,
    /// The wall-clock time at the start of the run, in nanoseconds since 1970.
    pub start_date_ns: u64,
    /// The source of all random bytes that the program receives.
    pub random: RandomSource,
    /// The source of random preemption points, if threads should be preempted to find races.
    pub explore: Option<RandomSource>,
    /// `true` to log intercepted system calls for [`Tracer::take_syscall_log`].
    pub log_syscalls: bool,
    /// The node's disk. Without one, changes and syncs of files have no disk latency.
    pub disk: Option<DiskSettings>,
    /// The node's place on the simulated network. Without one, the node uses the host's network.
    pub network: Option<NetworkSettings>,
    /// `true` to return from [`Tracer::run`] after every write to stdout or stderr, and every
    /// [send](is_send) to another node, before the program executes another instruction. The caller
    /// should then take the output.
    pub halt_after_output: bool,
    /// Output outside stdout that the caller wants to see as soon as it is written.
    pub watch: Option<Watch>,
}

/// An output stream of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

/// A count of the system calls that the scheduler has handled, for all nodes together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallCount {
    /// The number of calls.
    pub total: u64,
    /// The number of those calls that were writes to stderr.
    pub stderr_writes: u64,
}

/// Bytes that a node wrote to one stream at one time, without writing to the other in between.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputChunk {
    /// The stream that received the bytes.
    pub stream: Stream,
    /// The time of the write, in nanoseconds since the start of the run.
    pub time: u64,
    /// The bytes, which may start and end in the middle of a line.
    pub bytes: Vec<u8>,
}

/// A call that changed or synced the data directory, with its position in the node's output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderedDiskCall {
    /// The time at which the call took effect, in nanoseconds since the start of the run.
    pub time: u64,
    /// The number of chunks of the next [`Tracer::take_output`] that precede the call.
    pub chunks_before: usize,
    /// The call.
    pub call: DiskCall,
}

/// Output that the caller wants to see as soon as it is written. After such output, [`Tracer::run`]
/// returns instead of skipping ahead to the node's next wakeup.
#[derive(Clone, Copy, Debug)]
pub struct Watch {
    /// Texts that the node may write to stderr.
    pub stderr_texts: &'static [&'static str],
    /// The name of a file in any directory. The tracer does not look for individual writes to this
    /// file. Once the node has opened the file, the tracer assumes that the node may have written
    /// to it whenever it has run.
    pub file_name: &'static str,
}

/// The settings of [`Tracer::debug`].
#[derive(Clone, Debug)]
pub struct DebugSettings {
    /// The time from which the tracer waits for gdb. The run proceeds undisturbed until then.
    pub start: Time,
    /// The source of the connection to gdb.
    pub frontend: Arc<dyn DebugFrontend>,
}

/// The user's side of a debugging session. The run stands still while one of its methods runs.
pub trait DebugFrontend: fmt::Debug + Send + Sync {
    /// Waits until gdb connects to debug the executable `program`, which is stopped at the time
    /// `now`. Returns `None` to continue the run without a debugger.
    ///
    /// This is called again if the program replaces itself with another executable.
    fn connect(&self, program: &Path, now: Time) -> Option<UnixStream>;

    /// Returns `true` to disconnect a gdb that is keeping the program stopped.
    fn is_canceled(&self) -> bool;

    /// Receives gdb's `kill` command. The program keeps running, so the caller should end the run.
    fn kill(&self);
}

/// The simulated disk that holds a node's data directory.
pub struct DiskSettings {
    /// The data directory, as the tracer sees it.
    pub directory: PathBuf,
    /// The directory with all files of the run, as the node sees it.
    pub run_directory: PathBuf,
    /// The directories that should be private to the node, but that all nodes share on this host.
    pub shared_directories: Vec<PathBuf>,
    /// The mean duration of a sync in nanoseconds. Other changes take a tenth as long.
    pub sync_latency_ns: u64,
    /// The random number generator that chooses the duration of each call.
    pub rng: Rng,
    /// `true` to track unsynced changes, for [`Tracer::lose_power`], [`Tracer::has_unsynced`],
    /// [`Tracer::corrupt`] and [`Tracer::discard_failed_writes`]. Must be the same for all incarnations of a node.
    pub tracks_unsynced: bool,
    /// `true` if the caller has emptied the directory for this incarnation.
    pub is_wiped: bool,
}

/// A file outside the run's directory that a node has created or has tried to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostFile {
    /// The canonical path.
    pub path: PathBuf,
    /// The [data directory](DiskSettings::directory) of the node that created the file or first
    /// tried to write it.
    pub writer: PathBuf,
    /// `true` if the file did not exist before.
    pub is_created: bool,
    /// `true` if the path existed before the nodes first changed it.
    pub was_found: bool,
    /// `true` if the file has changed since the start of the run.
    pub has_changed: bool,
}

/// The place of a node on the simulated network.
#[derive(Clone, Debug)]
pub struct NetworkSettings {
    /// The index that determines the node's [address](swelkie_protocol::socket::node_ip). If the
    /// index is not a valid index of `nodes`, the program can reach only itself.
    pub index: usize,
    /// The node's host name.
    pub name: NodeId,
    /// The names of the nodes on the network, by index.
    pub nodes: Arc<[NodeId]>,
    /// A random number that selects the first ephemeral port.
    pub port_seed: u64,
    /// The maximum number of [unread bytes](Tracer::unread_socket_bytes) in the node's sockets. If
    /// a call on a socket leaves more than that, its thread is blocked forever, and [`Tracer::run`]
    /// returns. The caller must then end the run.
    pub unread_limit: u64,
}

/// Returns `true` if `command` passes data to another node.
#[must_use]
pub fn is_send(command: &Command) -> bool {
    matches!(command, Command::Send { .. } | Command::SendDatagram { .. })
}

/// An event in a data directory, at which [`Tracer::run`] has returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskEvent {
    /// A call that changes or syncs the directory has reached a
    /// [watched phase](Tracer::halt_at_disk_calls).
    Call {
        /// The kind of call.
        kind: CrashPoint,
        /// The phase that the call has reached.
        phase: CallPhase,
        /// The file, relative to the data directory and escaped for display.
        file: String,
    },
    /// A call has failed [on request](Tracer::fail_disk_call).
    Failure {
        /// The [`DiskFailure::tag`] of the request.
        tag: usize,
        /// The call and its error.
        call: FailedCall,
    },
}

/// A request to make a disk call fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskFailure {
    /// The way in which the call fails.
    pub error: DiskError,
    /// A number that the caller chooses to identify the request. The tracer includes it when it
    /// reports the failed call and any lost writes.
    pub tag: usize,
}

/// Writes to one file that have vanished because their sync had failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostWrites {
    /// The [`DiskFailure::tag`] of the sync.
    pub tag: usize,
    /// A description that is escaped for display.
    pub description: String,
}

/// Something that a node did in its data directory, after which the tracer cannot determine what
/// would survive a power failure.
///
/// It is displayed as a clause about the node, such as `its data directory cannot be read`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnmodeledStorage {
    /// The node has set inode flags, which can make writes synchronous.
    InodeFlags,
    /// This file, escaped for display, has a hard link outside the directory.
    OutsideLink(String),
    /// The node has synced a file descriptor that the tracer may not inspect.
    UnidentifiedSync,
    /// This file, escaped for display, has appeared or changed without a call that the tracer
    /// observes, so the tracer does not know whether the change was synced.
    UnobservedChange(String),
    /// The tracer failed to read the directory.
    Unreadable(io::ErrorKind),
}

impl fmt::Display for UnmodeledStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InodeFlags => f.write_str("it set inode flags, as `chattr` does"),
            Self::OutsideLink(file) => {
                write!(f, "{file} has a hard link outside the data directory")
            }
            Self::UnidentifiedSync => f.write_str("it synced a file that cannot be inspected"),
            Self::UnobservedChange(file) => {
                write!(
                    f,
                    "{file} was changed in a way that the simulator does not observe"
                )
            }
            Self::Unreadable(error) => write!(f, "its data directory cannot be read ({error})"),
        }
    }
}

/// The system calls that the tracer has refused to one incarnation of a node. A refused call fails
/// as it would on a system that lacks the feature.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Refusals {
    /// The number of refused calls.
    pub count: u64,
    /// The number of refused calls after which the node has shown that it can continue, for example
    /// by sending a message.
    pub tolerated: u64,
    /// The latest refused call that the node has not yet shown it can continue without.
    pub unresolved: Option<RefusedCall>,
    /// Like `unresolved`, but only for a refusal that can explain why a running node is silent:
    /// the thread that made the call has exited, or keeps repeating the call.
    pub stuck: Option<RefusedCall>,
}

/// A system call that the tracer has refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RefusedCall {
    /// The name of the call. It may include the argument that was refused, as in
    /// `socket(AF_INET6)`.
    pub name: &'static str,
    /// The error with which the call failed.
    pub errno: i32,
}

/// The amount of work that a node has done without becoming idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Load {
    /// No more than most programs need for their input.
    Normal,
    /// More than most programs need. Each system call takes about as long as it would natively.
    Busy,
    /// So much that the work may be endless. Each system call takes up to a millisecond.
    Throttled,
}

/// The standard streams that all processes of a node have closed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClosedStreams {
    /// `true` if a write has found stdin closed.
    pub stdin: bool,
    /// `true` if stdout has reached EOF.
    pub stdout: bool,
}

/// The result of [`Tracer::run`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The reason why the node stopped running.
    pub halt: Halt,
    /// The time that the node has reached, in nanoseconds since the start of the run.
    pub time: u64,
}

/// The reason why [`Tracer::run`] returned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Halt {
    /// The node has exited, or has nothing to do until a later time or more input, or has
    /// [halted after output](Tracee::halt_after_output) or
    /// [at a disk call](Tracer::take_disk_events).
    Idle,
    /// The node has computed for seconds in a loop that no external event could end.
    InfiniteLoop,
    /// A thread keeps running in a loop that another thread, a timer or input could end. The tracer
    /// cannot tell how much virtual time the loop should take.
    BusyWait,
    /// A thread keeps blocking in a system call that the tracer does not model.
    Blocked {
        /// The name of the system call, if known.
        call: Option<&'static str>,
    },
    /// A thread relies on a kernel feature although the tracer has refused to set it up.
    NoFallback {
        /// The name of the system call.
        call: &'static str,
    },
    /// A thread has asked for a feature of sockets that is not modeled.
    Unmodeled {
        /// The name of the system call, with the argument that asks for the feature.
        call: &'static str,
    },
    /// The tracer failed to create the file descriptor of a simulated socket.
    SocketSetupFailed {
        /// The error of the system call that failed.
        errno: i32,
    },
    /// The tracer failed to take control of a timerfd on a host that denies `pidfd_getfd`.
    TimerfdSetupFailed {
        /// The error of the system call that failed.
        errno: i32,
    },
    /// A thread is about to read the file at this path, which another node has written in a
    /// [shared directory](DiskSettings::shared_directories).
    SharedFile(PathBuf),
    /// The tracer failed to install the virtual clock in a new program.
    SetupFailed {
        /// The error of the system call that failed, if one did.
        errno: Option<i32>,
    },
    /// A process of the node is about to run a program for another architecture.
    Foreign(ForeignProgram),
    /// A process of the node has exceeded the memory limit of 2 GiB.
    MemoryLimit,
    /// The caller's callback returned `false`.
    Interrupted,
}

/// A program for another architecture, which the tracer cannot control even if the system runs it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignProgram {
    /// The path of the program, as the node knows it.
    pub path: PathBuf,
    /// The name of its architecture, such as `x86-64`.
    pub architecture: &'static str,
}

/// A reason why programs can observe the host's CPU. See [`cpu_limits`].
///
/// It is displayed as a clause about the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CpuLimit {
    /// The x86-64 CPU or its hypervisor cannot make the `cpuid` instruction fault.
    NoCpuidFaulting,
    /// The x86-64 CPU lacks a feature of the emulated one.
    MissingFeatures,
    /// The CPU is an aarch64 one. The kernel answers reads of its ID registers, so the tracer
    /// cannot intercept them.
    IdRegisters,
    /// The aarch64 kernel cannot make reads of the counter fault. Runs are then
    /// [not certain to be reproducible](Nondeterminism::RealCounter).
    RealCounter,
}

impl fmt::Display for CpuLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoCpuidFaulting => "the CPU or its hypervisor cannot intercept `cpuid`",
            Self::MissingFeatures => "the CPU lacks features of x86-64-v3",
            Self::IdRegisters => "Linux cannot hide the model of an aarch64 CPU",
            Self::RealCounter => "Linux before 6.12 cannot intercept the aarch64 cycle counter",
        })
    }
}

/// The exit status of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// The process exited with this status code.
    Code(i32),
    /// The process was killed by this signal.
    Signal(i32),
}

/// An event that may make a run irreproducible. See [`Tracer::nondeterminism`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Nondeterminism {
    /// A node does not have its own PID namespace, or no `/proc` for that namespace.
    HostPids,
    /// The system does not allow ASLR to be disabled.
    Aslr,
    /// Programs can read the real cycle counter, and the tracer cannot tell whether they do.
    RealCounter,
    /// The tracer could not start to intercept the calls that report the times of files.
    FileMetadata,
    /// The host's hard limit of a resource is below the limit that programs see.
    HostLimit {
        /// The name of the resource, as in `/proc/self/limits`.
        resource: &'static str,
    },
    /// The pipes of a node are smaller than usual, because the user's quota is used up.
    SmallPipes,
    /// The tracer could not wait until a child of another thread had closed its copies of files.
    InheritedFiles,
    /// A thread changed memory in a spin loop, which was interrupted after a period of real time.
    CountingSpinLoop,
    /// A thread was preempted after a period of real time.
    LongComputation,
    /// A thread ran for too long in real time while another was suspended in the search for races,
    /// so the tracer gave up that search.
    ExplorationStopped,
    /// The watchdog halted a node, at a point that depends on real time.
    Watchdog,
    /// A thread blocked in a system call that the tracer does not emulate.
    BlockedInRealTime {
        /// The name of the system call, if known.
        call: Option<&'static str>,
    },
    /// A program connected to a network address.
    Connection {
        /// The address, or `None` if it is an IPv6 address.
        ipv4: Option<Ipv4Addr>,
        /// The port.
        port: u16,
    },
    /// The contents of an emulated file in `/proc` could not be written.
    EmulatedFile {
        /// The message of the operating system.
        error: String,
    },
}

impl fmt::Display for Nondeterminism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HostPids => f.write_str("programs see the host's PIDs"),
            Self::Aslr => f.write_str("address space layout randomization cannot be disabled"),
            Self::RealCounter => f.write_str("programs can read the real cycle counter"),
            Self::FileMetadata => f.write_str("a program can see the real times of its files"),
            Self::HostLimit { resource } => {
                write!(
                    f,
                    "this shell's hard limit on {resource} is below that of a simulated node"
                )
            }
            Self::SmallPipes => f.write_str(
                "a node got smaller pipes than usual, because your quota of memory for pipes \
                 (fs.pipe-user-pages-soft) was used up",
            ),
            Self::InheritedFiles => {
                f.write_str("a child of the harness's process may have kept a node's file open")
            }
            Self::CountingSpinLoop => f.write_str("a thread changed memory while it busy-waited"),
            Self::LongComputation => {
                f.write_str("a thread ran for a long time without a system call")
            }
            Self::ExplorationStopped => f.write_str("--explore gave up on a node, because a thread kept running while another was suspended"),
            Self::Watchdog => f.write_str("a node was stopped after a period of real time"),
            Self::BlockedInRealTime { call } => {
                write!(
                    f,
                    "{} blocked in real time",
                    call.unwrap_or("a system call")
                )
            }
            Self::Connection {
                ipv4: Some(address),
                port,
            } => {
                write!(f, "a program connected to {address}:{port}")
            }
            Self::Connection { ipv4: None, port } => {
                write!(f, "a program connected to port {port}")
            }
            Self::EmulatedFile { error } => {
                write!(f, "failed to fill an emulated /proc file: {error}")
            }
        }
    }
}

/// The number of CPUs that programs see on every host. Runtimes size their thread pools by it.
pub const CPU_COUNT: u32 = 4;
