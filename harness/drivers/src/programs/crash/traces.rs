//! Identifies a crash by the stack trace or the panic that a language's runtime has printed.
//!
//! The location of an error is its innermost frame in the node's own code. Unrelated errors would
//! share a frame in the standard library, or in a function such as `check`.

use swelkie_engine::Crash;

use super::{at_location, is_indented, message, regex};

/// The number of lines above its first frame in which the type of an exception is expected.
const MAX_MESSAGE_LINES: usize = 10;

/// A crash that a runtime has reported.
struct Trace {
    /// The index of a line of the report.
    position: usize,
    crash: Crash,
}

/// One call in a stack trace.
struct Frame<'a> {
    function: &'a str,
    path: &'a str,
    line: &'a str,
}

impl<'a> Frame<'a> {
    /// Reads the groups `function`, `path` and `line` of a match.
    fn new(found: &regex_lite::Captures<'a>) -> Frame<'a> {
        Frame {
            function: group(found, "function"),
            path: group(found, "path"),
            line: group(found, "line"),
        }
    }

    /// Returns `true` if the frame is in a standard library, or in a function that only raises
    /// errors for its callers.
    fn is_shared(&self) -> bool {
        let library_path = regex!(
            r"^<|^node:|/lib/python[\d.]*/|/lib/ruby/|^/rustc/|/(?:local|lib|opt)/go[\d.-]*/src/"
        );
        let library_function = regex!(
            r"^(?:[\w.]+/)?(?:java|javax|jdk|sun|kotlin|scala|clojure|System|runtime|log)\."
        );
        let helper = regex!(
            r"(?i)(?:^|[.#])_?(?:assert\w*|check|ensure|require|invariant|must|fail|fatalf?|panicf?|die)$"
        );

        let is_installed_package = self.path.contains("-packages/") || self.path.contains("/gems/");
        (library_path.is_match(self.path) && !is_installed_package)
            || library_function.is_match(self.function)
            || helper.is_match(self.function)
    }
}

fn group<'a>(found: &regex_lite::Captures<'a>, name: &str) -> &'a str {
    found.name(name).map_or("", |group| group.as_str())
}

/// Returns the crash of the last stack trace or panic in `lines`.
pub(in crate::programs) fn find(lines: &[&str]) -> Option<Crash> {
    let parsers = [python, java_or_javascript, ruby, go, rust, cpp];
    let traces = parsers.into_iter().filter_map(|parse| parse(lines));
    let last = traces.max_by_key(|trace| trace.position)?;
    Some(last.crash)
}

/// Returns the crash for an `error` with these `frames`, innermost first.
fn locate(error: &str, frames: &[Frame]) -> Option<Crash> {
    // Any call can be the one that exhausts the stack or the heap.
    let exhaustion = regex!(r"RecursionError|StackOverflow|SystemStackError|MemoryError");
    let own_frame = frames.iter().find(|frame| !frame.is_shared());
    match own_frame.or(frames.first()) {
        Some(frame) if !exhaustion.is_match(error) => at_location(error, frame.path, frame.line),
        _ => message::of_text(error),
    }
}

/// Parses the last traceback: its frames, outermost first, and then the exception.
fn python(lines: &[&str]) -> Option<Trace> {
    let position = lines
        .iter()
        .rposition(|line| line.ends_with("Traceback (most recent call last):"))?;
    let frame = regex!(r#"^\s+File "(?<path>.*)", line (?<line>\d+)(?:, in (?<function>.*))?"#);

    let mut frames = Vec::new();
    for line in &lines[position + 1..] {
        // The members of an exception group have a margin.
        let line = line.trim_start().strip_prefix("| ").unwrap_or(line);
        if let Some(found) = frame.captures(line) {
            frames.push(Frame::new(&found));
        } else if !is_indented(line) {
            frames.reverse();
            let crash = locate(line.split(':').next()?, &frames)?;
            return Some(Trace { position, crash });
        }
    }
    None
}

/// Parses the last run of `at` frames and the exception above it, which is the root cause if
/// exceptions are chained.
fn java_or_javascript(lines: &[&str]) -> Option<Trace> {
    let last = lines.iter().rposition(|line| is_at_frame(line))?;
    let position = lines[..last].iter().rposition(|line| !is_at_frame(line))?;
    let frames: Vec<Frame> = lines[position + 1..=last]
        .iter()
        .filter_map(|line| parse_at_frame(line))
        .collect();
    if frames.is_empty() {
        return None;
    }

    if lines[position].contains("Maximum call stack size exceeded") {
        let crash = message::of_text(lines[position])?;
        return Some(Trace { position, crash });
    }

    let exception = regex!(r"(?:^|[\s.$])(\w*(?:Error|Exception))(?:$|:| \[)");
    let mut heading = lines[..=position].iter().rev().take(MAX_MESSAGE_LINES);
    let found = heading.find_map(|line| exception.captures(line)?.get(1));
    let crash = locate(found.map_or("error", |name| name.as_str()), &frames)?;
    Some(Trace { position, crash })
}

fn is_at_frame(line: &str) -> bool {
    is_indented(line) && line.trim_start().starts_with("at ")
}

/// Parses `at a.B.f(B.java:1)`, `at f (/a.js:1:2)`, `at /a.js:1:2` or `at A.F() in /a.cs:line 1`.
fn parse_at_frame(line: &str) -> Option<Frame<'_>> {
    let formats = [
        regex!(r"at (?<function>[^(]+?) ?\((?<path>[^()]+?):(?<line>\d+)(?::\d+)?\)"),
        regex!(r"at (?<function>[^(]+)\(.*\) in (?<path>.+):line (?<line>\d+)"),
        // Rust's backtraces have this format too, but a panic names its own location.
        regex!(r"at (?:async )?(?<path>\S+\.[cm]?[jt]s):(?<line>\d+):\d+"),
    ];
    let found = formats.iter().find_map(|format| format.captures(line))?;
    Some(Frame::new(&found))
}

/// Parses `a.rb:1:in 'f': message (Error)` and the `from` frames below it.
fn ruby(lines: &[&str]) -> Option<Trace> {
    let frame = regex!(r"^(?:\s+from )?(?<path>\S.*?):(?<line>\d+):in [`'](?<function>[^']*)'");
    let position = lines
        .iter()
        .rposition(|line| !is_indented(line) && line.contains("': ") && frame.is_match(line))?;

    let frames: Vec<Frame> = lines[position..]
        .iter()
        .filter_map(|line| frame.captures(line))
        .map(|found| Frame::new(&found))
        .collect();
    let class = regex!(r"\(([A-Z][\w:]*)\)$").captures(lines[position]);
    let class = class.and_then(|found| found.get(1));
    let crash = locate(class.map_or("error", |name| name.as_str()), &frames)?;
    Some(Trace { position, crash })
}

/// Parses a panic and the stack of its goroutine, in which each call takes two lines.
fn go(lines: &[&str]) -> Option<Trace> {
    let stack = lines
        .iter()
        .position(|line| line.starts_with("goroutine "))?;

    // The runtime reports a deadlock or a race on a map from any of the goroutines involved.
    let heading = &lines[..stack];
    if let Some(error) = heading
        .iter()
        .find(|line| line.starts_with("fatal error: "))
    {
        let crash = message::of_text(error)?;
        return Some(Trace {
            position: stack,
            crash,
        });
    }

    let location = regex!(r"^\t(?<path>.+\.go):(?<line>\d+)");
    let mut frames = Vec::new();
    for call in lines[stack + 1..].chunks_exact(2) {
        let Some(found) = location.captures(call[1]) else {
            break;
        };
        let function = call[0].rsplit_once('(').map_or(call[0], |(name, _)| name);
        frames.push(Frame {
            function,
            ..Frame::new(&found)
        });
    }

    // A deferred function that panics again is above the call that panicked first.
    let first_panic = frames.iter().rposition(|frame| frame.function == "panic");
    let crash = locate("panic", &frames[first_panic.unwrap_or(0)..])?;
    Some(Trace {
        position: stack,
        crash,
    })
}

/// Parses the first panic. Later ones are usually its consequences, such as a poisoned mutex.
fn rust(lines: &[&str]) -> Option<Trace> {
    let position = lines
        .iter()
        .position(|line| line.contains("panicked at "))?;
    let location = regex!(r"panicked at (?:'.*', )?(?<path>[^:]+):(?<line>\d+)");
    let frame = Frame::new(&location.captures(lines[position])?);

    let crash = match lines.get(position + 1) {
        Some(text) if frame.is_shared() => message::of_text(text)?,
        _ => at_location("panic", frame.path, frame.line)?,
    };
    Some(Trace { position, crash })
}

/// Parses the report of an uncaught exception from libstdc++ or libc++, which has no location.
fn cpp(lines: &[&str]) -> Option<Trace> {
    let heading = regex!(
        r"terminate called after throwing an instance of '(.*)'|uncaught exception of type (.*)"
    );
    let position = lines.iter().rposition(|line| heading.is_match(line))?;
    let found = heading.captures(lines[position])?;
    let exception = found.get(1).or(found.get(2))?.as_str();

    let next = lines.get(position + 1);
    let what = next.and_then(|line| line.trim_start().strip_prefix("what():"));
    let crash = message::of_text(&format!("{exception} {}", what.unwrap_or_default()))?;
    Some(Trace { position, crash })
}
