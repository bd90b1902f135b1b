//! Scans a node's stderr for the first panic or stack trace, and for the first report that a thread
//! has died of an uncaught error.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use memchr::{memrchr, memrchr_iter};
use swelkie_engine::{LoggedPanic, is_passing_assertion};
use swelkie_protocol::text::strip_colors;

use super::excerpt::excerpt;
use super::traces::layout::is_indented;
use super::{crash, regex, traces};

/// Number of bytes kept from the start of a panic.
const MAX_TRACE: usize = 64 << 10;
/// The maximum number of bytes that are kept of the report of a thread's death. The limit is low
/// because runtimes write the report in pieces, and it is parsed again after each piece.
const MAX_REPORT: usize = 16 << 10;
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

            // Until a panic is found, keep the last few lines. They may be the heading of a trace
            // whose first frame has not arrived yet.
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

/// A streaming search for the first message in which a runtime reports that a thread or a task has
/// died.
#[derive(Default)]
pub(super) struct DeathFinder {
    /// The lines from the start of the report.
    report: Vec<u8>,
    /// The number of consecutive unindented lines at the end of `report`.
    unindented: usize,
}

impl DeathFinder {
    /// Consumes complete `lines` of stderr. Returns the report so far if they have extended it.
    pub(super) fn feed(&mut self, lines: &[u8]) -> Option<LoggedPanic> {
        /// A trace is considered to be over after this many consecutive unindented lines.
        const MAX_UNINDENTED: usize = 6;

        let previous_len = self.report.len();
        if previous_len == 0 && !has_death_marker(lines) {
            return None;
        }

        for line in lines.split_inclusive(|&byte| byte == b'\n') {
            if self.unindented == MAX_UNINDENTED || self.report.len() >= MAX_REPORT {
                break;
            }
            if self.report.is_empty() && !reports_death(line) {
                continue;
            }
            self.report
                .extend_from_slice(&line[..line.len().min(MAX_REPORT)]);
            self.unindented = if is_indented(line) {
                0
            } else {
                self.unindented + 1
            };
        }

        if self.report.len() == previous_len {
            return None;
        }
        first_panic(&self.report).map(|(_, panic)| panic)
    }
}

/// Returns `false` if no line of `output` can [report a death](reports_death). This check is far
/// faster than the regular expressions.
fn has_death_marker(output: &[u8]) -> bool {
    static FINDERS: LazyLock<[Finder; 2]> =
        LazyLock::new(|| ["xception", "panicked at "].map(Finder::new));
    FINDERS.iter().any(|finder| finder.find(output).is_some())
}

/// Returns `true` if `line` starts the report that a runtime prints for an error which nothing has
/// handled. Go, C++, .NET and Node.js are left out, because there such an error ends the whole
/// process, and not just one thread.
fn reports_death(line: &[u8]) -> bool {
    if !has_death_marker(line) {
        return false;
    }

    let headings = [
        // Python
        regex!(r"^Exception in thread .*:$|^Exception ignored in thread started by"),
        // Python's asyncio, which reports through the program's logger
        regex!(r"Task exception was never retrieved$"),
        // Python, after a line that another thread has not finished
        regex!(r"Exception in thread Thread-\d+.*:$"),
        // Java
        regex!(r#"Exception in thread ""#),
        // Rust
        regex!(r"^thread '.*' (\(\d+\) )?panicked at "),
        // Ruby
        regex!(r"^#<Thread:.*> terminated with exception"),
    ];
    let text = strip_colors(&String::from_utf8_lossy(line));
    headings
        .iter()
        .any(|heading| heading.is_match(text.trim_end()))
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
    let mut traces = traces::parse(&lines);
    let mut trace = traces.next()?;
    let start = trace.span.start;

    // Python prints the exceptions of a chain in order, so the last one is the uncaught one.
    let link = regex!(r"^During handling of the above exception|^The above exception was the");
    while lines
        .get(trace.span.end)
        .is_some_and(|line| link.is_match(line))
        && let Some(next) = traces.next()
    {
        trace = next;
    }

    let panic = LoggedPanic {
        excerpt: excerpt(&lines[trace.span.clone()].join("\n")),
        crash: crash::of_trace(&trace),
    };
    Some((offsets[start], panic))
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

    fn death(stderr: &str) -> Option<LoggedPanic> {
        let mut finder = DeathFinder::default();
        let mut latest = None;
        for line in stderr.split_inclusive('\n') {
            latest = finder.feed(line.as_bytes()).or(latest);
        }
        latest
    }

    #[test]
    fn only_reports_of_runtimes_are_deaths() {
        let traceback =
            "Traceback (most recent call last):\n  File \"a.py\", line 2, in f\nKeyError: 1";
        let handled = format!(
            "{LOG}request failed\n{traceback}\n\
             WARN Exception in thread pool\njava.lang.Error: a\n\tat B.f(B.java:9)\n\
             http: panic serving n1: a\ngoroutine 6 [running]:\nmain.f()\n\t/a.go:4 +0x5e\n\
             =CRASH REPORT====\n  crasher:\n    exception error: badarg\n\
             n1 said: thread 'a' panicked at src/b.rs:1:1:\n"
        );
        assert_eq!(death(&handled), None);

        let chain = format!(
            "working...Exception in thread Thread-2:\n{traceback}\n\n\
             During handling of the above exception, another exception occurred:\n\n{}",
            traceback.replace("KeyError", "OSError")
        );
        for (report, expected) in [
            (&*chain, "OSError@a.py:2"),
            (
                &*format!("Exception in thread Thread-1 (f):\n{traceback}"),
                "KeyError@a.py:2",
            ),
            (
                &format!(
                    "ERROR:asyncio:Task exception was never retrieved\nfuture: <Task>\n{traceback}"
                ),
                "KeyError@a.py:2",
            ),
            (
                "thread 'main' (7) panicked at src/a.rs:4:9:\nno leader",
                "panic@a.rs:4",
            ),
            (
                "Exception in thread \"a\" java.lang.Error: a\n\tat A.f(A.java:1)",
                "Error@A.java:1",
            ),
            (
                "#<Thread:0x1 run> terminated with exception:\na.rb:1:in `f': a (IOError)",
                "IOError@a.rb:1",
            ),
        ] {
            let found = death(&format!("{handled}{report}\nsent\n")).expect(report);
            assert_eq!(found.crash.expect(report).to_string(), expected);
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
