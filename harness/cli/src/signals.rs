//! Signal handling. The first SIGINT or SIGTERM interrupts the runs in progress, so that partial
//! results can be reported. A later one terminates the process, and so does the end of the [`GRACE`].

use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::{flag, low_level};
use swelkie::ExitStatus;

/// The milliseconds after the first signal within which another one counts as the same. For example,
/// `timeout` signals both its child and the child's process group.
const DUPLICATE_MILLIS: u64 = 200;

/// The time that a command gets to finish after a signal. With [`NOTE_TIMEOUT`] and the exit itself,
/// the process is gone within two seconds.
const GRACE: Duration = Duration::from_millis(1700);

/// The time for which an exit waits for its note to be written.
const NOTE_TIMEOUT: Duration = Duration::from_millis(50);

/// Restores the default action of SIGINT.
///
/// A background job of a shell script inherits SIGINT as ignored, so `kill -INT` would not stop a
/// server or a long run.
pub(crate) fn restore_default_sigint() {
    // SAFETY: this is called at startup, before any handler is installed.
    unsafe { libc::signal(SIGINT, libc::SIG_DFL) };
}

/// A record of the SIGINT or SIGTERM that this process has received, if any.
#[derive(Debug)]
pub(crate) struct Signals {
    is_received: Arc<AtomicBool>,
    /// The number of the latest signal, or 0 if none has arrived.
    number: Arc<AtomicUsize>,
}

impl Signals {
    /// Installs handlers for SIGINT and SIGTERM.
    ///
    /// # Errors
    /// Returns an error if a handler cannot be registered.
    pub(crate) fn install() -> io::Result<Signals> {
        let signals = Signals {
            is_received: Arc::default(),
            number: Arc::default(),
        };
        let first_signal = Arc::new(FirstSignal::new());
        let (alarm, bell) = UnixStream::pair()?;

        for signal in [SIGINT, SIGTERM] {
            let first_signal = Arc::clone(&first_signal);
            // SAFETY: reading the clock, atomics and `emulate_default_handler` are
            // async-signal-safe.
            unsafe {
                low_level::register(signal, move || first_signal.terminate_if_repeated(signal))
            }?;
            flag::register(signal, Arc::clone(&signals.is_received))?;
            flag::register_usize(signal, Arc::clone(&signals.number), signal as usize)?;
            low_level::pipe::register(signal, bell.try_clone()?)?;
        }

        let number = Arc::clone(&signals.number);
        thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || exit_after_grace(alarm, &number))?;
        Ok(signals)
    }

    /// Returns a flag that the first signal sets.
    pub(crate) fn flag(&self) -> &AtomicBool {
        &self.is_received
    }

    /// Returns the exit status of the command if a signal has arrived.
    pub(crate) fn exit_status(&self) -> Option<ExitStatus> {
        self.received().map(ExitStatus::interrupted)
    }

    /// Returns the number of the received signal, if any.
    pub(crate) fn received(&self) -> Option<i32> {
        let signal = i32::try_from(self.number.load(Ordering::Relaxed)).ok()?;
        (signal != 0).then_some(signal)
    }
}

/// Waits until a signal handler writes to `alarm`, and ends the process after the [`GRACE`].
///
/// Checking, storing and rendering a large history do not poll for signals. They are safe to abandon,
/// because the journal is on disk, and the supervisor stops the nodes however this process ends.
fn exit_after_grace(mut alarm: UnixStream, number: &AtomicUsize) {
    if alarm.read_exact(&mut [0]).is_err() {
        return;
    }
    thread::sleep(GRACE);

    // Stderr may be locked, or a full pipe, so this thread must not write to it.
    let _ = thread::Builder::new().spawn(|| {
        let _ = writeln!(
            io::stderr(),
            "\ninterrupted before the results were complete"
        );
    });
    thread::sleep(NOTE_TIMEOUT);

    let status = ExitStatus::interrupted(number.load(Ordering::Relaxed) as i32);
    low_level::exit(status.code().into());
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

    /// Records the arrival of `signal`, and terminates the process unless it counts as the first.
    ///
    /// This runs in a signal handler, so it must be async-signal-safe.
    fn terminate_if_repeated(&self, signal: i32) {
        let now = self.start.elapsed().as_millis() as u64;
        let first = self.millis.fetch_min(now, Ordering::Relaxed);
        if now.saturating_sub(first) > DUPLICATE_MILLIS {
            let _ = low_level::emulate_default_handler(signal);
        }
    }
}
