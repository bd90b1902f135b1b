//! Computes an identity for a crash, so that repetitions of one crash can be distinguished from
//! different crashes.
//!
//! The identity is the first of these that is available:
//!
//! 1. the location in a [stack trace or panic](location) at the end of stderr,
//! 2. the location in the last error message, as in a failed C assertion,
//! 3. the words of that message, and
//! 4. the signal or the exit status.
//!
//! If the process exits with a status, a message counts only if the process [did not carry
//! on](activity) after writing it.

mod activity;
mod location;
mod message;
#[cfg(test)]
mod tests;

use swelkie_engine::{Crash, Exit, ExitReport};

use super::excerpt::excerpt;
use super::regex;
use super::traces::layout::is_frame;
use super::traces::{self, Language};

pub(super) use activity::Activity;
pub(crate) use activity::LastLine;
pub(super) use location::of_trace;

/// How far from the end of stderr the cause of a crash is searched for, in lines that are not part
/// of a stack trace. An earlier error is assumed to have been handled.
const MAX_PLAIN_LINES: usize = 12;

/// Returns the report of an exit. `stderr` is the end of the process's stderr, without colors.
pub(crate) fn report(status: Exit, stderr: &str, last_line: LastLine) -> Box<ExitReport> {
    Box::new(ExitReport {
        status,
        stderr_tail: excerpt(stderr),
        crash: Some(identify(status, stderr, last_line)),
        has_panicked: has_panicked(status, stderr),
    })
}

/// Returns `true` if a panic of Rust or Go has ended the process.
fn has_panicked(status: Exit, stderr: &str) -> bool {
    const GO_PANIC: Exit = Exit::Code(2);
    const RUST_PANIC: Exit = Exit::Code(101);

    let has_trace = |lines: &[&str], language| {
        traces::parse(lines).any(|trace| trace.language == Some(language))
    };
    let lines = nonblank_lines(stderr);
    match status {
        Exit::Code(0) => false,
        GO_PANIC if has_trace(&lines, Language::Go) => true,
        RUST_PANIC => has_trace(&lines, Language::Rust),
        // With any other status, look for a Rust panic at the very end. A panic hook, or a thread
        // that joins the panicked thread, can choose its own exit status.
        _ => has_trace(&lines[start_of_last_words(&lines)..], Language::Rust),
    }
}

/// Returns `true` if `stderr` ends in a stack trace, apart from what runtimes print below one.
pub(super) fn ends_in_trace(stderr: &str) -> bool {
    let epilogue = regex!(r"^\s|^\}$|^Node\.js v|^exit status \d|^note: ");
    let lines = nonblank_lines(stderr);
    traces::parse(&lines).any(|trace| {
        let mut rest = lines[trace.span.end..].iter();
        match trace.language {
            // The exception's message comes last, and can have any number of lines.
            Some(Language::Python) => true,
            Some(_) => rest.all(|line| epilogue.is_match(line)),
            None => false,
        }
    })
}

fn nonblank_lines(text: &str) -> Vec<&str> {
    text.lines()
        .filter(|line| !line.trim().is_empty())
        .collect()
}

/// Returns the identity of an `exit`.
fn identify(mut exit: Exit, stderr: &str, last_line: LastLine) -> Crash {
    let mut lines = nonblank_lines(stderr);

    // If a wrapper script reports that its program has aborted, identify the abort instead.
    // Otherwise all aborts would get the identity of the script's notice.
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
    // Count neither the frames nor the line above a frame, which is the heading of the trace.
    let mut plain_lines = (0..lines.len())
        .rev()
        .filter(|&index| !is_frame(lines, index) && !is_frame(lines, index + 1));
    plain_lines
        .nth(MAX_PLAIN_LINES)
        .map_or(0, |index| index + 1)
}

/// Returns the crash at `line` of the file at `path`.
pub(super) fn at_location(error: &str, path: &str, line: u32) -> Crash {
    let file = path.rsplit(['/', '\\']).next().unwrap_or(path);
    Crash::Location {
        error: message::identifier(error),
        file: message::identifier(file),
        line,
    }
}
