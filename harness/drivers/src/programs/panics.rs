//! Finds the first panic or stack trace in a node's stderr.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use memchr::{memrchr, memrchr_iter};
use regex_lite::Regex;
use swelkie_engine::LoggedPanic;
use swelkie_protocol::text::strip_colors;

use super::crash;
use super::excerpt::{excerpt, without_passing_assertions};

/// Number of bytes kept from the start of a panic.
const MAX_TRACE: usize = 64 << 10;
/// Number of bytes kept between chunks while searching.
const MAX_CONTEXT: usize = 4 << 10;
/// Maximum number of unindented lines before the first stack frame.
const MAX_HEADER_LINES: usize = 4;
const PYTHON_HEADER: &str = "Traceback (most recent call last)";

/// The ways in which a panic begins. A match starts in the first line of the panic.
static SIGNATURES: LazyLock<Vec<Signature>> = LazyLock::new(|| {
    vec![
        // Python
        Signature::new(PYTHON_HEADER, &regex_lite::escape(PYTHON_HEADER)),
        // Python, Java
        Signature::new("Exception in thread ", r"^Exception in thread "),
        // Rust
        Signature::new("panicked at ", r"thread '.*' (\(\d+\) )?panicked at "),
        // Go, including a recovered panic that was logged
        Signature::new("panic: ", r"(^| )panic: "),
        Signature::new("fatal error: ", r"^fatal error: "),
        Signature::new("runtime error: ", r"runtime error: "),
        Signature::new("[running]", r"\n+goroutine \d+ \[running\]"),
        // Ruby
        Signature::new("terminated with exception", r"terminated with exception"),
        Signature::new(":in ", r":\d+:in [`'].*': |\n\s*\S+:\d+:in [`'][^'\n]*'\n"),
        // Java, Node.js, .NET: the message precedes the first frame, which is indented.
        Signature::new("\tat ", r"\n(\x1b\[\d+m)?[ \t]*\tat \S.*(\)|:\d+:\d+)"),
        Signature::new("  at ", r"\n(\x1b\[\d+m)?[ \t]*  at \S.*(\)|:\d+:\d+)"),
    ]
});

/// A pattern, and a text that each of its matches contains.
///
/// All of a node's stderr is searched, and `regex_lite` is far slower than a substring search. The
/// pattern therefore runs only on output that contains the marker.
struct Signature {
    marker: Finder<'static>,
    pattern: Regex,
}

impl Signature {
    fn new(marker: &'static str, pattern: &str) -> Signature {
        Signature {
            marker: Finder::new(marker),
            pattern: Regex::new(&format!("(?m){pattern}")).expect("the pattern is valid"),
        }
    }

    /// Returns the offset of the first match in `output`.
    fn find(&self, output: &[u8]) -> Option<usize> {
        self.marker.find(output)?;

        // The output need not be UTF-8. Replacing single bytes keeps the offsets.
        let ascii: String = output
            .iter()
            .map(|&byte| {
                if byte.is_ascii() {
                    char::from(byte)
                } else {
                    '?'
                }
            })
            .collect();
        Some(self.pattern.find(&ascii)?.start())
    }
}

/// A streaming search for the first panic, in bounded memory.
#[derive(Default)]
pub(super) struct PanicFinder {
    /// The last few lines, or the output from the start of the panic once it is found.
    buffer: Vec<u8>,
    found: bool,
}

impl PanicFinder {
    /// Consumes the next chunk of stderr, which may end in the middle of a line.
    pub(super) fn feed(&mut self, chunk: &[u8]) {
        self.buffer.extend_from_slice(chunk);
        if !self.found {
            let panic_start = SIGNATURES
                .iter()
                .filter_map(|signature| signature.find(&self.buffer))
                .min();
            self.found = panic_start.is_some();

            // Keep the line in which the panic starts. Until then, keep the last few lines, because
            // a pattern can span lines and chunks.
            let (newline, position) = match panic_start {
                Some(start) => (memrchr(b'\n', &self.buffer[..start]), start),
                None => (memrchr_iter(b'\n', &self.buffer).nth(2), self.buffer.len()),
            };
            let start = newline.map_or(0, |index| index + 1);
            self.buffer
                .drain(..start.max(position.saturating_sub(MAX_CONTEXT)));
        }
        self.buffer.truncate(MAX_TRACE);
    }

    /// Returns the first panic.
    pub(super) fn panic(&self) -> Option<LoggedPanic> {
        self.found.then(|| {
            let trace = without_passing_assertions(&self.buffer);
            let text = String::from_utf8_lossy(&trace);
            let text = strip_colors(&text);
            // Drops blank lines, and those that only underline source code.
            let lines: Vec<&str> = text
                .lines()
                .filter(|line| !line.trim().trim_matches(['~', '^']).is_empty())
                .collect();
            let lines = &lines[..trace_length(&lines).min(lines.len())];
            LoggedPanic {
                excerpt: excerpt(&lines.join("\n")),
                crash: crash::find_in_trace(lines),
            }
        })
    }
}

/// Returns the number of leading `lines` that belong to the panic: a header and the stack frames.
/// The result may exceed the number of lines.
fn trace_length(lines: &[&str]) -> usize {
    // The first line is always part of the header.
    let Some(header_length) = (1..=MAX_HEADER_LINES).find(|&index| is_frame(lines, index)) else {
        // Rust prints the message below the location, which ends with a colon.
        let has_message_line = lines.first().is_some_and(|line| line.ends_with(':'));
        return if has_message_line { 2 } else { 1 };
    };

    let frame_count = (header_length..lines.len())
        .take_while(|&index| is_frame(lines, index))
        .count();
    let length = header_length + frame_count;

    // Python prints the exception below the frames.
    let header = &lines[..header_length];
    let is_python = header.iter().any(|line| line.contains(PYTHON_HEADER));
    if is_python { length + 1 } else { length }
}

/// Returns `true` if there is a line at `index`, and it belongs to a stack frame.
fn is_frame(lines: &[&str], index: usize) -> bool {
    let Some(line) = lines.get(index) else {
        return false;
    };

    let is_indented = line.starts_with([' ', '\t']);
    let is_java_cause = line.starts_with("Caused by");
    let is_ruby_frame = line.contains(":in ");
    // Go prints a function without indentation, and its location on the next line.
    let is_go_function = lines
        .get(index + 1)
        .is_some_and(|next| next.starts_with('\t') && next.contains(".go:"));
    is_indented || is_java_cause || is_ruby_frame || is_go_function
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "received {\"type\":\"error\"}\n  at 12:00 no panic\nsent\n";

    fn excerpt(stderr: &str, chunk_size: usize) -> Option<String> {
        let mut finder = PanicFinder::default();
        for chunk in stderr.as_bytes().chunks(chunk_size) {
            finder.feed(chunk);
        }
        finder.panic().map(|panic| panic.excerpt)
    }

    #[test]
    fn quotes_exactly_the_first_panic() {
        for panic in [
            "Exception in thread Thread-1:\nTraceback (most recent call last):\n  File \"a.py\", line 2, in f\n    d[1]\nKeyError: 1",
            "Traceback (most recent call last):\n  File \"a.py\", line 2, in f\nKeyError: 1",
            "thread 'worker' (7) panicked at src/main.rs:4:9:\nattempt to divide by zero",
            "thread '<unnamed>' panicked at 'no leader', src/main.rs:4:9",
            "panic: no leader\ngoroutine 6 [running]:\nmain.f()\n\t/a.go:4 +0x5e\ncreated by main.main\n\t/a.go:9 +0xc5",
            "recovered: no leader\ngoroutine 6 [running]:\nmain.f()\n\t/a.go:4 +0x5e",
            "Exception in thread \"worker\" java.lang.Error: a\n\tat A.f(A.java:1)\nCaused by: java.io.IOException: b\n\t... 1 more",
            "java.lang.NullPointerException\n\tat A.f(A.java:1)",
            "TypeError: f is not a function\n    at /a.js:2:62\n    at run (/a.js:3:1)",
            "#<Thread:0x1 a.rb:1 run> terminated with exception (report_on_exception is true):\na.rb:1:in `/': divided by 0 (ZeroDivisionError)\n\tfrom a.rb:1:in `f'",
            "a.rb:1:in 'Integer#/': divided by 0 (ZeroDivisionError)",
        ] {
            let stderr = format!("{LOG}{panic}\n{}panic: second\n", "sent\n".repeat(5));
            for chunk_size in [1, 7, stderr.len()] {
                assert_eq!(excerpt(&stderr, chunk_size).as_deref(), Some(panic));
            }
        }
    }

    #[test]
    fn ignores_ordinary_logs() {
        assert_eq!(excerpt(LOG, 5), None);
    }

    #[test]
    fn finds_a_panic_after_invalid_utf8() {
        let mut finder = PanicFinder::default();
        finder.feed(b"\xff\xfe\xff\xfe\xff\xfe\xff\xfe\npanic: \xc3\xa9\nsent\n");
        assert_eq!(finder.panic().unwrap().excerpt, "panic: é");
    }

    #[test]
    fn finds_a_panic_inside_a_long_log() {
        let log = "sent\n".repeat(MAX_TRACE);
        let found = excerpt(&format!("{log}panic: no leader\n{log}"), 100_000);
        assert_eq!(found.as_deref(), Some("panic: no leader"));
    }
}
