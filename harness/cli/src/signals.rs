//! Handles the signals that ask Swelkie to stop, such as the SIGINT of Ctrl-C.
//!
//! The first SIGINT, SIGTERM or SIGHUP abandons unfinished work. The command then stores and prints
//! its results, however long that takes, and renders its HTML last. A further SIGINT or SIGTERM
//! terminates the process.

use std::io::{self, Read as _};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::low_level;
use swelkie::ExitStatus;
use swelkie::internal::Interrupt;

use crate::terminal;

/// A second signal that arrives within this many milliseconds of the first counts as a duplicate,
/// and does not terminate the process. For example, `timeout` signals both its child and the
/// child's process group.
const DUPLICATE_MILLIS: u64 = 200;

/// The time after a signal at which a command that is still busy says so.
const NOTE_DELAY: Duration = Duration::from_secs(1);

/// The first signal that this process has received.
pub(crate) static INTERRUPT: Interrupt = Interrupt::new();

/// `true` once [`INTERRUPT`] has a signal.
static IS_RECEIVED: AtomicBool = AtomicBool::new(false);

/// Restores the default action of SIGINT.
///
/// A background job of a shell script inherits SIGINT as ignored, so `kill -INT` would not stop a
/// server or a long run.
pub(crate) fn restore_default_sigint() {
    // SAFETY: this is called at startup, before any handler is installed.
    unsafe { libc::signal(SIGINT, libc::SIG_DFL) };
}

/// Renders the HTML reports that have been postponed. Call this after printing the results.
pub(crate) fn render_postponed() {
    terminal::warn_all(&INTERRUPT.render_postponed());
}

/// A handle for checking whether a signal has arrived. Holding one proves that the handlers are
/// installed.
#[derive(Debug)]
pub(crate) struct Signals(());

impl Signals {
    /// Installs the handlers, unless an earlier step of the command has done so.
    ///
    /// # Errors
    /// Returns an error if a handler cannot be registered.
    pub(crate) fn install() -> io::Result<Signals> {
        static IS_INSTALLED: AtomicBool = AtomicBool::new(false);
        if IS_INSTALLED.swap(true, Ordering::Relaxed) {
            return Ok(Signals(()));
        }

        let first_signal = Arc::new(FirstSignal::new());
        let (alarm, bell) = UnixStream::pair()?;
        for signal in [SIGINT, SIGTERM, SIGHUP] {
            // Leave SIGHUP ignored if it already is, as under `nohup`, where the command is meant
            // to outlive its terminal.
            if signal == SIGHUP && is_ignored(signal) {
                continue;
            }

            let first_signal = Arc::clone(&first_signal);
            let handler = move || {
                first_signal.terminate_if_repeated(signal);
                INTERRUPT.raise(signal);
                IS_RECEIVED.store(true, Ordering::SeqCst);
            };
            // SAFETY: reading the clock, atomics and `emulate_default_handler` are
            // async-signal-safe.
            unsafe { low_level::register(signal, handler) }?;
            low_level::pipe::register(signal, bell.try_clone()?)?;
        }

        thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || note_if_busy(alarm))?;
        Ok(Signals(()))
    }

    /// Returns a flag that the first signal sets.
    pub(crate) fn flag(&self) -> &AtomicBool {
        &IS_RECEIVED
    }

    /// Returns the exit status of the command if a signal has arrived.
    pub(crate) fn exit_status(&self) -> Option<ExitStatus> {
        self.received().map(ExitStatus::interrupted)
    }

    /// Returns the number of the received signal, if any.
    pub(crate) fn received(&self) -> Option<i32> {
        INTERRUPT.signal()
    }
}

fn is_ignored(signal: i32) -> bool {
    // SAFETY: a `sigaction` of zeros is valid. Without a new action, the call only reads the current one.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal, std::ptr::null(), &raw mut action);
        action.sa_sigaction == libc::SIG_IGN
    }
}

/// Waits until a signal handler writes to `alarm`. If the process is still running [`NOTE_DELAY`]
/// later, tells the user that it is stopping.
fn note_if_busy(mut alarm: UnixStream) {
    if alarm.read_exact(&mut [0]).is_err() {
        return;
    }
    thread::sleep(NOTE_DELAY);

    // The cursor may be at the end of a status line.
    if terminal::is_stderr_interactive() {
        eprintln!();
    }
    terminal::note("still stopping and saving; a second Ctrl-C or SIGTERM quits at once");
}

/// The arrival time of the first signal.
struct FirstSignal {
    start: Instant,
    /// The milliseconds since `start`, or `u64::MAX` until a signal arrives. A signal handler must
    /// not lock, so this cannot be a mutex around an `Option`.
    millis: AtomicU64,
}

impl FirstSignal {
    #[expect(clippy::disallowed_methods, reason = "signals arrive in real time")]
    fn new() -> FirstSignal {
        FirstSignal {
            start: Instant::now(),
            millis: AtomicU64::new(u64::MAX),
        }
    }

    /// Records the arrival of `signal`. Terminates the process if the first signal arrived more
    /// than [`DUPLICATE_MILLIS`] earlier.
    ///
    /// This runs in a signal handler, so it must be async-signal-safe.
    fn terminate_if_repeated(&self, signal: i32) {
        let now = self.start.elapsed().as_millis() as u64;
        let first = self.millis.fetch_min(now, Ordering::Relaxed);
        // A SIGHUP never terminates the process here, because a terminal that closes sends it
        // twice, possibly after a Ctrl-C.
        if signal != SIGHUP && now.saturating_sub(first) > DUPLICATE_MILLIS {
            let _ = low_level::emulate_default_handler(signal);
        }
    }
}
