//! Runs unchanged Linux programs in virtual time: the same seed, the same output, and nobody waits.
//!
//! A [`Tracer`] holds the processes of one run's nodes. [`Tracer::run`] lets one node go on at a moment
//! of the run's time until all its threads wait for something that is not there: input, or a later
//! time. [`Tracer::next`] says when that is. Whoever drives it lets the clock jump.
//!
//! One thread of a node runs at a time, and only system calls that wait, tell the time or give random
//! numbers are answered here (`linux/calls.rs`); all else is the kernel's, at full speed.
//!
//! Contract
//! - The thread that made a tracer uses it, and waits for no child processes of its own meanwhile. When it
//!   ends, however it does, the kernel kills all that is traced.
//! - What a program computes takes no time; looks at the clock and writing take a little.
//! - [`Tracer::disturbances`] tells what may be otherwise next time.

#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
#[path = "elsewhere.rs"]
mod system;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
#[path = "linux/mod.rs"]
mod system;

use std::os::fd::OwnedFd;
use std::path::PathBuf;

pub use system::{Tracer, gate};

/// Fills bytes with the next random numbers.
pub type Random = Box<dyn FnMut(&mut [u8])>;

/// A node's first process, which waits at its [`gate`].
pub struct Start {
    /// A handle of it.
    pub process: OwnedFd,
    /// Our end of its stdin.
    pub stdin: OwnedFd,
    /// Our end of its stdout.
    pub stdout: OwnedFd,
    /// Our end of its stderr.
    pub stderr: OwnedFd,
    /// When its program begins, in nanoseconds of the run.
    pub begins: u64,
    /// Where its random numbers come from.
    pub random: Random,
    /// Where the moments come from at which its threads are stopped, if they are, to find races.
    pub explore: Option<Random>,
    /// Whether its calls are kept for [`Tracer::take_calls`].
    pub calls: bool,
    /// Its directory, if its power may fail.
    pub disk: Option<PathBuf>,
}

/// Why a node does not go on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Halt {
    /// It waits, or has ended.
    Waits,
    /// The node has computed for seconds, and nothing outside the loop could end it.
    Spins,
    /// A thread keeps running in a loop that another thread, a timer or input could end. The tracer
    /// cannot tell how much virtual time the loop should take.
    BusyWaits,
    /// A thread keeps blocking in a system call that the tracer does not model.
    Blocked {
        /// The name of the system call, if known.
        call: Option<&'static str>,
    },
    /// It uses ever more memory.
    Swells,
    /// The caller did not want to wait for it.
    Interrupted,
}

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// With this status.
    Code(i32),
    /// By this signal.
    Signal(i32),
}

/// A [disturbance](Tracer::disturbances): the nodes were not started in a process namespace of their own.
pub const MACHINES_NUMBERS: &str = "programs see the machine's process numbers";
/// Another one: the system does not let their memory be laid out in the same way each time.
const RANDOM_ADDRESSES: &str = "programs get other addresses each time";

/// The number of CPUs that programs see on every host. Runtimes size their thread pools by it.
pub const PROCESSORS: u32 = 4;
