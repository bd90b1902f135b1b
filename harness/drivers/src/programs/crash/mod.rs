//! Identifies a crash, so that its repetitions can be told from other crashes.
//!
//! The identity is the first of these that is available:
//!
//! 1. the location in a [stack trace or panic](location) at the end of stderr,
//! 2. the location in the last error message, as in a failed C assertion,
//! 3. the words of that message, and
//! 4. the signal or the exit status.
//!
//! A message explains an exit only if the process [did not carry on](activity) after writing it.

mod activity;
mod location;
mod message;
#[cfg(test)]
mod tests;

use swelkie_engine::{Crash, Exit};

use super::traces::layout::is_frame;

pub(super) use activity::Activity;
pub(crate) use activity::LastLine;
pub(super) use location::of_trace;

/// The number of lines outside of stack frames that are searched at the end of stderr. An error
/// before those was handled, and did not end the process.
const MAX_PLAIN_LINES: usize = 12;

/// Returns the identity of an `exit`. `stderr` is the end of the process's stderr, without colors.
pub(crate) fn identify(mut exit: Exit, stderr: &str, last_line: LastLine) -> Crash {
    let mut lines: Vec<&str> = stderr.lines().collect();
    lines.retain(|line| !line.trim().is_empty());

    // A wrapper script would otherwise give all aborts of its program the same identity.
    if lines
        .last()
        .is_some_and(|line| message::is_abort_notice(line))
    {
        lines.pop();
        exit = Exit::Signal(libc::SIGABRT);
    }

    let (earlier, last) = lines.split_at(start_of_last_words(&lines));

    let reported = match exit {
        Exit::Code(_) if last_line == LastLine::Stale => location::find(last),
        Exit::Code(_) => location::find(last)
            .or_else(|| message::find_error(last))
            .or_else(|| message::find_farewell(earlier, last)),
        // A process raises these signals itself, usually after it has said why.
        Exit::Signal(libc::SIGABRT | libc::SIGILL | libc::SIGTRAP) => {
            location::find(last).or_else(|| message::find_error(last))
        }
        Exit::Signal(_) => None,
    };
    reported.unwrap_or_else(|| of_status(exit))
}

fn of_status(exit: Exit) -> Crash {
    match exit {
        Exit::Code(status) => Crash::Exit { status },
        Exit::Signal(signal) => {
            let name = signal_hook::low_level::signal_name(signal);
            let name = name.map_or_else(|| format!("signal-{signal}"), str::to_owned);
            Crash::Signal { name }
        }
    }
}

/// Returns the index of the first line that may explain the end of the process.
fn start_of_last_words(lines: &[&str]) -> usize {
    // The line above a frame is its heading.
    let mut plain_lines = (0..lines.len())
        .rev()
        .filter(|&index| !is_frame(lines, index) && !is_frame(lines, index + 1));
    plain_lines
        .nth(MAX_PLAIN_LINES)
        .map_or(0, |index| index + 1)
}

/// Returns the crash at `line` of the file at `path`.
fn at_location(error: &str, path: &str, line: u32) -> Crash {
    let file = path.rsplit(['/', '\\']).next().unwrap_or(path);
    Crash::Location {
        error: message::identifier(error),
        file: message::identifier(file),
        line,
    }
}
