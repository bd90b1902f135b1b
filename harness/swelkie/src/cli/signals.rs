//! Signal handling. The first SIGINT or SIGTERM interrupts the runs in progress, so that partial
//! results can be reported. The second terminates the process.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// Restores the default action of SIGINT.
///
/// A background job of a shell script inherits SIGINT as ignored, so `kill -INT` would not stop a
/// server or a long run.
pub fn restore_default_sigint() {
    // SAFETY: this is called at startup, before any handler is installed.
    unsafe { libc::signal(SIGINT, libc::SIG_DFL) };
}

/// A record of the SIGINT or SIGTERM that this process has received, if any.
pub struct Signals {
    is_received: Arc<AtomicBool>,
    number: Arc<AtomicUsize>,
}

impl Signals {
    /// Installs handlers for SIGINT and SIGTERM.
    ///
    /// # Errors
    /// Returns an error if a handler cannot be registered.
    pub fn install() -> io::Result<Signals> {
        let (number, is_received) = (Arc::default(), Arc::new(AtomicBool::new(false)));
        for signal in [SIGINT, SIGTERM] {
            // The order matters: the first signal finds the flag unset and sets it.
            flag::register_conditional_default(signal, Arc::clone(&is_received))?;
            flag::register(signal, Arc::clone(&is_received))?;
            flag::register_usize(signal, Arc::clone(&number), signal as usize)?;
        }
        Ok(Signals {
            is_received,
            number,
        })
    }

    /// Returns a flag that the first signal sets.
    pub fn flag(&self) -> &AtomicBool {
        &self.is_received
    }

    /// Returns 130 or 143 if a signal has arrived.
    pub fn exit_status(&self) -> Option<u8> {
        u8::try_from(128 + self.received()?).ok()
    }

    /// Returns the number of the received signal, if any.
    pub fn received(&self) -> Option<i32> {
        let signal = i32::try_from(self.number.load(Ordering::Relaxed)).ok()?;
        (signal != 0).then_some(signal)
    }
}
