//! Ctrl-C while runs go on: the first one ends them, so that there is something to say in
//! the end; the second one ends the program as usual.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::flag;

/// Has SIGINT do what it does by default. A script's background job inherits it ignored,
/// and with it a server or a long run that `kill -INT` does not end.
pub fn heed_interrupts() {
    // SAFETY: it replaces no handler: the program has none yet.
    unsafe { libc::signal(SIGINT, libc::SIG_DFL) };
}

/// Whether a signal came, and which.
pub struct Signals {
    came: Arc<AtomicBool>,
    which: Arc<AtomicUsize>,
}

impl Signals {
    /// Replaces this process's handlers of SIGINT and SIGTERM.
    ///
    /// # Errors
    /// If the system refuses.
    pub fn install() -> io::Result<Signals> {
        let (which, came) = (Arc::default(), Arc::new(AtomicBool::new(false)));
        for signal in [SIGINT, SIGTERM] {
            // The order matters: the first signal finds the flag unset and sets it.
            flag::register_conditional_default(signal, Arc::clone(&came))?;
            flag::register(signal, Arc::clone(&came))?;
            flag::register_usize(signal, Arc::clone(&which), signal as usize)?;
        }
        Ok(Signals { came, which })
    }

    /// Set by the first signal.
    pub fn flag(&self) -> &AtomicBool {
        &self.came
    }

    /// Returns 130 or 143 if a signal has arrived.
    pub fn exit_status(&self) -> Option<u8> {
        u8::try_from(128 + self.came()?).ok()
    }

    /// The signal that came, if one did.
    pub fn came(&self) -> Option<i32> {
        let signal = i32::try_from(self.which.load(Ordering::Relaxed)).ok()?;
        (signal != 0).then_some(signal)
    }
}
