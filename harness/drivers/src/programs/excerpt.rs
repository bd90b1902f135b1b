//! Extracts an excerpt of a crashed node's stderr that includes the error message.
//!
//! The position of the message depends on the runtime, so the excerpt keeps the unindented lines of
//! the final stack trace, and both ends of each run of indented lines.

use swelkie_engine::is_passing_assertion;

use super::logs::has_marker;
use super::traces::layout::{is_indented, trailing_lines};

/// The maximum number of lines that are selected for an excerpt. If there are more, those in the
/// middle are omitted.
const MAX_LINES: usize = 16;
/// The number of lines kept at each end of a run of indented lines.
const CONTEXT_FRAMES: usize = 2;
/// The maximum number of characters kept of a line.
const MAX_LINE_WIDTH: usize = 400;
/// The number of bytes kept from the start of a long stack trace. This is more than an excerpt
/// normally shows.
const TRACE_HEAD_BYTES: usize = 4 << 10;
/// Marks removed output. It is indented so that it counts as part of the stack trace.
const TRUNCATION_MARKER: &str = " … ";

/// Returns `log` without the lines that report assertions which held, as they explain no crash.
pub(super) fn without_passing_assertions(log: &[u8]) -> Vec<u8> {
    // Most logs hold no assertion, and need not be split into lines.
    if !has_marker(log) {
        return log.to_vec();
    }

    let mut remaining = Vec::new();
    for line in log.split_inclusive(|&byte| byte == b'\n') {
        if !is_passing_assertion(&String::from_utf8_lossy(line)) {
            remaining.extend_from_slice(line);
        }
    }
    remaining
}

/// Truncates `log` to its last `tail_len` bytes, plus the start of the stack trace they belong to.
///
/// Go dumps every goroutine after some errors, so the message may be megabytes before the end.
pub(super) fn truncate_log(log: &mut Vec<u8>, tail_len: usize) {
    let trace_len: usize = trailing_lines(log.rsplit(|&byte| byte == b'\n'))
        .map(|line| line.len() + 1)
        .sum();
    // The last line was counted with a newline that it lacks.
    let trace_start = log.len() + 1 - trace_len;
    let tail_start = log.len().saturating_sub(tail_len);

    let head_end = trace_start + TRACE_HEAD_BYTES;
    if head_end < tail_start {
        log.splice(
            head_end..tail_start,
            format!("\n{TRUNCATION_MARKER}").into_bytes(),
        );
    }
    log.drain(..trace_start.min(tail_start));
}

/// Summarizes the end of `log` in a few lines. Omitted lines are replaced by `… 7 lines …`.
pub(super) fn excerpt(log: &str) -> String {
    let lines = last_lines(log);
    let mut selected: Vec<usize> = (0..lines.len())
        .filter(|&index| !is_inner_frame(&lines, index))
        .collect();
    if selected.len() > MAX_LINES {
        selected.drain(MAX_LINES / 2..selected.len() - MAX_LINES / 2);
    }

    let mut text = Vec::new();
    let mut next = 0;
    for index in selected {
        if next < index {
            text.push(summarize_omitted(&lines[next..index]));
        }
        text.push(elide_middle(lines[index]));
        next = index + 1;
    }
    text.join("\n")
}

/// Returns the lines of the final stack trace, or the last [`MAX_LINES`] if that is more. Blank
/// lines are then removed.
fn last_lines(log: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = log.trim_end().lines().collect();
    let trace_len = trailing_lines(lines.iter().rev()).count();
    lines.drain(..lines.len().saturating_sub(trace_len.max(MAX_LINES)));
    lines.retain(|line| !line.trim().is_empty());

    // Drop any reports of Go's race detector before the message. They look like the start of the
    // trace, and would push the message out of the excerpt.
    let message = lines
        .iter()
        .position(|line| line.starts_with("fatal error: ") || line.starts_with("panic: "));
    if let Some(message) = message
        && lines[..message].contains(&"WARNING: DATA RACE")
    {
        lines.drain(..message);
    }
    lines
}

/// Returns `true` if a line is indented, and so are the [`CONTEXT_FRAMES`] lines on both sides.
fn is_inner_frame(lines: &[&str], index: usize) -> bool {
    let Some(first) = index.checked_sub(CONTEXT_FRAMES) else {
        return false;
    };
    let window = lines.get(first..=index + CONTEXT_FRAMES);
    window.is_some_and(|window| window.iter().all(is_indented))
}

/// Returns the line that stands for consecutive omitted lines.
fn summarize_omitted(omitted: &[&str]) -> String {
    if let [line] = omitted {
        elide_middle(line)
    } else if omitted
        .iter()
        .any(|line| line.starts_with(TRUNCATION_MARKER))
    {
        // The number of lines that the log has lost is unknown.
        "…".to_owned()
    } else {
        format!("… {} lines …", omitted.len())
    }
}

/// Replaces the middle of a long line with an ellipsis.
fn elide_middle(line: &str) -> String {
    let characters: Vec<char> = line.chars().collect();
    if characters.len() <= MAX_LINE_WIDTH {
        return line.to_owned();
    }
    let head: String = characters[..MAX_LINE_WIDTH / 2].iter().collect();
    let tail: String = characters[characters.len() - MAX_LINE_WIDTH / 2..]
        .iter()
        .collect();
    format!("{head}…{tail}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns ten ordinary log lines followed by `output`, in which `~` is replaced by 40 copies
    /// of `frame`.
    fn crash(output: &str, frame: &str) -> String {
        let log: String = (0..10)
            .map(|line| format!("12:00:00 got message {line}\n"))
            .collect();
        log + &output.replace('~', &frame.repeat(40))
    }

    #[test]
    fn includes_error_message_of_each_runtime() {
        for (language, output, frame, messages) in [
            (
                "node",
                "/srv/a.js:2\nfunction deep(n){ if(n===0) throw new Error(\"no disk left\"); deep(n-1) }\n                            ^\n\nError: no disk left\n~\nNode.js v20.20.2\n",
                "    at deep (/srv/a.js:2:62)\n",
                &["Error: no disk left"][..],
            ),
            (
                "go",
                "panic: assignment to entry in nil map\n\ngoroutine 6 [running]:\n~created by main.main\n\t/srv/a.go:5 +0xc5\nexit status 2\n",
                "main.handle(0x0?, 0x0?)\n\t/srv/a.go:4 +0x5e\n",
                &["panic: assignment to entry in nil map"],
            ),
            (
                "go -race",
                "WARNING: DATA RACE\nRead at 0x1 by goroutine 6:\n~Previous write at 0x1 by goroutine 7:\n~==================\nfatal error: concurrent map writes\n\ngoroutine 6 [running]:\n~goroutine 7 [runnable]:\n~",
                "  main.handle()\n      /srv/a.go:4 +0x5e\n",
                &["fatal error: concurrent map writes"],
            ),
            (
                "java",
                "Exception in thread \"main\" java.lang.IllegalStateException: no disk left\n~Caused by: java.io.IOException: disk is full\n~",
                "\tat A.f(A.java:1)\n",
                &[
                    "IllegalStateException: no disk left",
                    "Caused by: java.io.IOException: disk is full",
                ],
            ),
            (
                "rust",
                "\nthread 'main' (2706) panicked at a.rs:1:94:\nindex out of bounds: the len is 0 but the index is 3\nstack backtrace:\n~note: Some details are omitted, run with `RUST_BACKTRACE=full` for a verbose backtrace.\n",
                "   1: core::panicking::panic_fmt\n             at /rustc/library/core/src/panicking.rs:80:14\n",
                &["index out of bounds: the len is 0 but the index is 3"],
            ),
            (
                "python",
                "Traceback (most recent call last):\n~KeyError: 'disk'\n",
                "  File \"/srv/a.py\", line 2, in f\n    return f(n - 1)\n",
                &["KeyError: 'disk'"],
            ),
            (
                "ruby",
                "a.rb:1:in `f': no disk (RuntimeError)\n~",
                "\tfrom a.rb:1:in `f'\n",
                &["no disk (RuntimeError)"],
            ),
            (
                "perl",
                "no disk at a.pl line 3, <STDIN> line 4.\n",
                "",
                &["no disk at a.pl line 3"],
            ),
        ] {
            let text = excerpt(&crash(output, frame));
            for message in messages {
                assert!(text.contains(message), "{language}: {text}");
            }
            assert!(text.lines().count() <= MAX_LINES + 3, "{language}: {text}");
        }
    }

    #[test]
    fn counts_omitted_lines() {
        let text = excerpt("a\n b1\n b2\n b3\n b4\n b5\n b6\n b7\n\nc\n");
        assert_eq!(text, "a\n b1\n b2\n… 3 lines …\n b6\n b7\nc");
        assert_eq!(
            excerpt("a\n b1\n b2\n b3\n b4\n b5\nc\n"),
            "a\n b1\n b2\n b3\n b4\n b5\nc"
        );
        let log: String = (0..100).map(|line| format!("{line}\n")).collect();
        let last: Vec<String> = (84..100).map(|line| line.to_string()).collect();
        assert_eq!(excerpt(&log), last.join("\n"));
    }

    #[test]
    fn elides_middle_of_long_line() {
        let line = format!("é{}ü", "x".repeat(1000));
        let text = excerpt(&line);
        assert_eq!(text.chars().count(), MAX_LINE_WIDTH + 1);
        assert!(text.starts_with("éx") && text.ends_with("xü"));
    }
}
