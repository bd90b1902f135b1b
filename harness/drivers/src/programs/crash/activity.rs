//! Decides whether the last line on stderr can explain the exit of a process, or whether the
//! process carried on after writing it.

use std::time::Duration;

use swelkie_protocol::Time;

use crate::programs::excerpt::without_passing_assertions;

/// The longest time between a fatal message and the exit of its process. A runtime may wait for its
/// threads in between.
const MAX_EXIT_DELAY: Duration = Duration::from_secs(1);
/// Output on stdout shows that the process carried on only if it comes more than this long after
/// the last line on stderr. Some delay is allowed because an exit flushes stdout, and because the
/// two pipes of a live node are not read in the order of the writes.
const MAX_SEND_DELAY: Duration = Duration::from_millis(50);

/// The relation between the last line on stderr and the exit of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LastLine {
    /// The exit followed the line directly.
    Fresh,
    /// The process carried on after the line.
    Stale,
}

/// The times of the latest output of a process.
#[derive(Default)]
pub(crate) struct Activity {
    logged: Time,
    sent: Time,
}

impl Activity {
    /// Records a chunk of stderr. Reports of assertions that held do not count, because a crash is
    /// identified without them.
    pub(crate) fn record_log(&mut self, now: Time, chunk: &[u8]) {
        let text = without_passing_assertions(chunk);
        if !text.trim_ascii().is_empty() {
            self.logged = now;
        }
    }

    /// Records that the process has sent a message, or data on a socket.
    pub(crate) fn record_send(&mut self, now: Time) {
        self.sent = now;
    }

    /// Classifies the last line of a process that has exited at the time `exit`.
    pub(crate) fn last_line(&self, exit: Time) -> LastLine {
        if exit > self.logged + MAX_EXIT_DELAY || self.sent > self.logged + MAX_SEND_DELAY {
            LastLine::Stale
        } else {
            LastLine::Fresh
        }
    }
}
