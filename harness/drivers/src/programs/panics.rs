//! Finds the first panic or stack trace in a node's stderr.

use memchr::{memrchr, memrchr_iter};
use swelkie_engine::{LoggedPanic, is_passing_assertion};
use swelkie_protocol::text::strip_colors;

use super::excerpt::excerpt;
use super::{crash, traces};

/// Number of bytes kept from the start of a panic.
const MAX_TRACE: usize = 64 << 10;
/// Number of bytes kept between chunks while searching.
const MAX_CONTEXT: usize = 4 << 10;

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
            let complete_len = memrchr(b'\n', &self.buffer).unwrap_or(0);
            let panic_start = first_panic(&self.buffer[..complete_len]).map(|(start, _)| start);
            self.found = panic_start.is_some();

            // Until then, keep the last few lines, because the first frame may be yet to come.
            let start = panic_start.unwrap_or_else(|| {
                let newline = memrchr_iter(b'\n', &self.buffer).nth(2);
                let last_lines = newline.map_or(0, |index| index + 1);
                last_lines.max(self.buffer.len().saturating_sub(MAX_CONTEXT))
            });
            self.buffer.drain(..start);
        }
        self.buffer.truncate(MAX_TRACE);
    }

    /// Returns the first panic.
    pub(super) fn panic(&self) -> Option<LoggedPanic> {
        first_panic(&self.buffer).map(|(_, panic)| panic)
    }
}

/// Returns the first panic in `output`, and the offset of its first line.
fn first_panic(output: &[u8]) -> Option<(usize, LoggedPanic)> {
    if !traces::has_marker(output) {
        return None;
    }

    let mut offsets = Vec::new();
    let mut texts = Vec::new();
    let mut offset = 0;
    for line in output.split(|&byte| byte == b'\n') {
        let text = strip_colors(&String::from_utf8_lossy(line));
        // A line that only underlines source code counts as blank.
        let is_blank = text.trim().trim_matches(['~', '^']).is_empty();
        if !is_blank && !is_passing_assertion(&text) {
            offsets.push(offset);
            texts.push(text);
        }
        offset += line.len() + 1;
    }

    let lines: Vec<&str> = texts
        .iter()
        .map(|text| text.trim_end_matches('\r'))
        .collect();
    let trace = traces::parse(&lines).next()?;
    let panic = LoggedPanic {
        excerpt: excerpt(&lines[trace.span.clone()].join("\n")),
        crash: crash::of_trace(&trace),
    };
    Some((offsets[trace.span.start], panic))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "received {\"type\":\"error\"}\n  at 12:00 no panic\n\
                       goroutine 12 has batch [1 2]\nn2 panicked at 12:30:45\nsent\n";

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
            "  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\", line 2, in f\n  | ExceptionGroup: a (1 sub-exception)",
            "terminate called after throwing an instance of 'std::out_of_range'\n  what():  map::at",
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
