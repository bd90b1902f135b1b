//! Parses the stack traces and panics in a node's output.
//!
//! A trace starts at a line that announces it, or at the line above its first frame. Its [`layout`]
//! shows where it ends. Each format has a function that tries to parse those lines. It fills in the
//! trace and returns the language, or returns `None` if the format does not match.

pub(super) mod layout;

use std::ops::Range;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use regex_lite::Captures;

use self::layout::is_indented;
use super::regex;

/// Matches the heading of a traceback, or of a thread in a dump.
const PYTHON_HEADING: &str = r"Traceback \(most recent call last\)|\(most recent call first\):$";
/// Matches the report of an uncaught exception from libstdc++ or libc++.
const CPP_HEADING: &str =
    r"terminate called after throwing an instance of '(.*)'|uncaught exception of type (.*)";
/// Matches the functions of common standard packages, because Go may be installed anywhere.
const GO_PACKAGES: &str = "^(?:bufio|bytes|container|context|encoding|fmt|internal|io|log|maps|math|\
    net|os|reflect|runtime|slices|sort|strconv|strings|sync|syscall|time)[./]";
/// The number of lines above its first frame in which the type of an exception is expected.
const MAX_MESSAGE_LINES: usize = 10;

/// A stack trace, or the report of a panic or an exception.
#[derive(Debug, Default)]
pub(super) struct StackTrace<'a> {
    /// The language, or `None` if nothing but the start of the trace was recognized.
    pub language: Option<Language>,
    /// The type of the error, such as `KeyError`. If Java or JavaScript exceptions are chained,
    /// this field, the message and the frames describe the root cause.
    pub error: Option<&'a str>,
    /// The text that describes the error. Only its first or last line is included.
    pub message: Option<&'a str>,
    /// The calls, innermost first. A Rust panic has only its own location.
    pub frames: Vec<Frame<'a>>,
    /// The object that a JVM thread waits to lock, such as `a java.lang.Object`.
    pub monitor: Option<&'a str>,
    /// The indices of the trace's lines.
    pub span: Range<usize>,
}

/// The language whose runtime prints a format of trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    Cpp,
    CSharp,
    Go,
    Java,
    JavaScript,
    Python,
    Ruby,
    Rust,
}

/// One call in a stack trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Frame<'a> {
    /// The name of the function, which is empty if the trace has none.
    pub function: &'a str,
    pub path: &'a str,
    /// The line number. Native and generated code has none.
    pub line: Option<u32>,
    /// `true` if the function belongs to the standard library.
    pub is_library: bool,
}

/// Returns `false` if `output` reports no panic or exception.
///
/// This is a fast filter. All of a node's stderr is searched, and `regex_lite` is far slower than a
/// substring search. Each pattern in [`starts_trace`] therefore has a marker here, which all of its
/// matches contain. The exception is the heading of a goroutine, which contains a marker only if
/// the goroutine is running.
pub(super) fn has_marker(output: &[u8]) -> bool {
    const MARKERS: &str = "(most recent call |Exception in thread |panicked at |panic: |\
        fatal error: |runtime error: |[running]|terminated with exception|:in |\
        terminate called after |uncaught exception of |\tat |  at ";
    static FINDERS: LazyLock<Vec<Finder>> =
        LazyLock::new(|| MARKERS.split('|').map(Finder::new).collect());
    FINDERS.iter().any(|finder| finder.find(output).is_some())
}

/// Returns the traces in `lines`, in order. The lines must not be blank or have colors.
pub(super) fn parse<'a>(lines: &[&'a str]) -> impl Iterator<Item = StackTrace<'a>> {
    let mut next = 0;
    std::iter::from_fn(move || {
        let start = (next..lines.len()).find(|&index| starts_trace(&lines[index..]))?;
        let own_lines = &lines[start..start + layout::leading_len(&lines[start..])];
        let mut trace = StackTrace {
            span: start..start + own_lines.len(),
            ..StackTrace::default()
        };

        // Try C++ and Rust last, because they are recognized by their headings alone. That is less
        // reliable than frames, since a message may quote an error from another language.
        trace.language = python(lines, &mut trace)
            .or_else(|| at_frames(lines, &mut trace))
            .or_else(|| ruby(own_lines, &mut trace))
            .or_else(|| go(lines, &mut trace))
            .or_else(|| cpp(own_lines, &mut trace))
            .or_else(|| rust(own_lines, &mut trace));
        next = trace.span.end;
        Some(trace)
    })
}

/// Returns `true` if a trace starts at the first of `lines`.
fn starts_trace(lines: &[&str]) -> bool {
    let headings = [
        regex!(PYTHON_HEADING),
        regex!(CPP_HEADING),
        // Python, Java
        regex!(r"^Exception in thread "),
        // Rust
        regex!(r"thread '.*' (\(\d+\) )?panicked at |panicked at .+\.rs:\d+:\d+"),
        // Go, including a recovered panic that was logged
        regex!(r"(^| )panic: |^fatal error: |runtime error: "),
        // Ruby
        regex!(r"terminated with exception|:\d+:in [`'].*': "),
    ];
    // The stack of a goroutine, of Ruby, or of Java, Node.js or .NET can follow any message, or none.
    let stack = regex!(r"^\s*\S+:\d+:in [`'][^']*'$|^\s*(\t|  )at \S.*(\)|:\d+:\d+)");

    let mut first_two = lines.iter().take(2);
    first_two
        .any(|line| starts_goroutine(line) || (has_marker(line.as_bytes()) && stack.is_match(line)))
        || (has_marker(lines[0].as_bytes()) && headings.iter().any(|it| it.is_match(lines[0])))
}

/// Returns `true` for a line such as `goroutine 6 [running]:`.
fn starts_goroutine(line: &str) -> bool {
    line.starts_with("goroutine ") && line.ends_with("]:")
}

/// Reads a Python traceback, or the stack of one thread in a dump. Extends the span of `trace` to
/// include the exception below the frames.
fn python<'a>(lines: &[&'a str], trace: &mut StackTrace<'a>) -> Option<Language> {
    // In an exception group, each member has its own heading, and its lines start with `| `. Use
    // the last heading, and strip that prefix from the lines after it.
    let format = regex!(PYTHON_HEADING);
    let heading = trace.span.clone().rfind(|&i| format.is_match(lines[i]))?;
    let frame = regex!(r#"^\s+File "(?<path>.*)", line (?<line>\d+)(?:,? in (?<function>.*))?"#);

    for (index, line) in lines.iter().enumerate().skip(heading + 1) {
        let line = line.trim_start().strip_prefix("| ").unwrap_or(line);
        if let Some(found) = frame.captures(line) {
            trace.frames.push(read_frame(Language::Python, &found));
        } else if !is_indented(line) {
            if lines[heading].contains("Traceback") {
                trace.frames.reverse();
                trace.error = line.split(':').next();
                trace.message = Some(line);
                trace.span.end = trace.span.end.max(index + 1);
            }
            break;
        }
    }
    Some(Language::Python)
}

/// Reads the last run of `at` frames and the exception above it, which may start before the span.
fn at_frames<'a>(lines: &[&'a str], trace: &mut StackTrace<'a>) -> Option<Language> {
    // A JVM's dump lists the monitors of a frame below it, as in `- locked <0x6c19b18>`.
    let mut span = trace.span.clone();
    let last = span.rfind(|&index| regex!(r"^\s+at ").is_match(lines[index]))?;
    let above = (0..last).rfind(|&index| !regex!(r"^\s+at |^\t- ").is_match(lines[index]))?;
    let stack = &lines[above + 1..trace.span.end];

    // Take the language from a frame with a line number. Without one, the frames of Java and C#
    // look alike.
    let frames: Vec<_> = stack.iter().filter_map(|line| at_frame(line)).collect();
    let &(language, _) = frames.iter().find(|(_, frame)| frame.line.is_some())?;
    trace.frames = frames.into_iter().map(|(_, frame)| frame).collect();

    let monitor = regex!(r"^\t- waiting to lock <\w+> \((?<object>.+)\)");
    trace.monitor = stack
        .iter()
        .find_map(|line| group(&monitor.captures(line)?, "object"));

    let exception = regex!(r"(?:^|[\s.$])(?<type>\w*(?:Error|Exception))(?:$|:| \[)");
    let mut header = lines[..=above].iter().rev().take(MAX_MESSAGE_LINES);
    trace.error = header.find_map(|line| group(&exception.captures(line)?, "type"));
    trace.message = Some(lines[above]);
    Some(language)
}

/// Reads `at A.F() in /a.cs:line 1`, `at a.B.f(B.java:1)`, `at f (/a.js:1:2)` or `at /a.js:1:2`.
fn at_frame(line: &str) -> Option<(Language, Frame<'_>)> {
    let csharp = regex!(r"^\s+at (?<function>[^(]+)\(.*\) in (?<path>.+):line (?<line>\d+)");
    // In a dump, the file follows a module, as in `java.base@17/Thread.java`.
    let java =
        regex!(r"^\s+at (?<function>[^(]*[^( ])\((?:[^()]*/)?(?<path>[^:()]+)(?::(?<line>\d+))?\)");
    let named = regex!(r"at (?<function>[^(]+?) ?\((?<path>[^()]+?):(?<line>\d+)(?::\d+)?\)");
    // Require the extension of a JavaScript file, because Rust's backtraces have this format too.
    // Their frames are not needed, since a panic names its own location.
    let anonymous = regex!(r"at (?:async )?(?<path>\S+\.[cm]?[jt]s):(?<line>\d+):\d+");

    let formats = [
        (Language::CSharp, csharp),
        (Language::Java, java),
        (Language::JavaScript, named),
        (Language::JavaScript, anonymous),
    ];
    formats.into_iter().find_map(|(language, format)| {
        Some((language, read_frame(language, &format.captures(line)?)))
    })
}

/// Reads `a.rb:1:in 'f': message (Error)` and the `from` frames below it.
fn ruby<'a>(lines: &[&'a str], trace: &mut StackTrace<'a>) -> Option<Language> {
    let frame = regex!(r"^(?:\s+from )?(?<path>\S.*?):(?<line>\d+):in [`'](?<function>[^']*)'");
    let heading = lines
        .iter()
        .rposition(|line| !is_indented(line) && line.contains("': ") && frame.is_match(line))?;

    for found in lines[heading..].iter().filter_map(|it| frame.captures(it)) {
        trace.frames.push(read_frame(Language::Ruby, &found));
    }
    let class = regex!(r"\((?<class>[A-Z][\w:]*)\)$").captures(lines[heading]);
    trace.error = class.and_then(|found| group(&found, "class"));
    trace.message = lines[heading].split_once("': ").map(|(_, text)| text);
    Some(Language::Ruby)
}

/// Reads the stack of a goroutine, in which each call takes two lines, and the panic above it.
fn go<'a>(lines: &[&'a str], trace: &mut StackTrace<'a>) -> Option<Language> {
    let later_lines = &lines[trace.span.end..];
    let lines = &lines[trace.span.clone()];

    // Require a tab before the location. The race detector indents its stacks with spaces, and they
    // do not belong to a panic.
    for call in lines.windows(2).filter(|call| call[1].starts_with('\t')) {
        trace.frames.extend(go_frame(call[0], call[1]));
    }
    // Accept a fatal error without frames if stacks follow later, because other goroutines can log
    // in between.
    let precedes_stacks = lines[0].starts_with("fatal error: ")
        && later_lines.iter().any(|line| starts_goroutine(line));
    if trace.frames.is_empty() && !precedes_stacks {
        return None;
    }

    let heading = regex!(r"^(?:fatal error|panic): ");
    trace.message = lines.iter().copied().rfind(|line| heading.is_match(line));
    trace.error = trace.message.and_then(|line| line.split(':').next());
    Some(Language::Go)
}

/// Reads the two lines of a call in Go. The race detector indents both, with spaces.
pub(super) fn go_frame<'a>(call: &'a str, location: &'a str) -> Option<Frame<'a>> {
    // The last pair of lines, `created by main.main`, has no arguments and is not a call.
    let (function, _arguments) = call.trim_start().strip_suffix(')')?.rsplit_once('(')?;
    let found = regex!(r"^\s+(?<path>.+\.(?:go|s)):(?<line>\d+)").captures(location)?;

    let mut frame = read_frame(Language::Go, &found);
    frame.function = function;
    frame.is_library |= regex!(GO_PACKAGES).is_match(function);
    Some(frame)
}

/// Reads the report of an uncaught exception, which has no frames.
fn cpp<'a>(lines: &[&'a str], trace: &mut StackTrace<'a>) -> Option<Language> {
    let heading = regex!(CPP_HEADING);
    let found = lines.iter().find_map(|line| heading.captures(line))?;
    let mut texts = lines.iter().map(|line| line.trim_start());
    trace.error = found.get(1).or(found.get(2)).map(|name| name.as_str());
    trace.message = texts.find_map(|line| line.strip_prefix("what():"));
    Some(Language::Cpp)
}

/// Reads a panic. Its message is below its location, before it (until Rust 1.73), or after it (in
/// a simulated built-in node).
fn rust<'a>(lines: &[&'a str], trace: &mut StackTrace<'a>) -> Option<Language> {
    let heading = lines.iter().position(|it| it.contains("panicked at "))?;
    let format = regex!(
        r"panicked at (?:'(?<before>.*)', )?(?<path>[^:]+):(?<line>\d+)(?::\d+: (?<after>.+))?"
    );
    let found = format.captures(lines[heading])?;

    let inline = group(&found, "before").or(group(&found, "after"));
    trace.error = Some("panic");
    trace.message = inline.or(lines.get(heading + 1).copied());
    trace.frames.push(read_frame(Language::Rust, &found));
    Some(Language::Rust)
}

/// Reads the groups `function`, `path` and `line` of a match.
fn read_frame<'a>(language: Language, found: &Captures<'a>) -> Frame<'a> {
    let function = group(found, "function").unwrap_or_default();
    let path = group(found, "path").unwrap_or_default();

    let library_path = regex!(
        r"^<frozen |^node:|/lib(?:64)?/python[\d.]*t?/|/lib/ruby/|^/rustc/|/(?:local|lib|opt)/go[\d.-]*/src/"
    );
    let library_class =
        regex!(r"^(?:[\w.]+/)?(?:java|javax|jdk|sun|kotlin|scala|clojure|System)\.");
    // An installed package does not count as the standard library, because the node itself may be
    // one.
    let is_installed = path.contains("-packages/") || path.contains("/gems/");
    let is_library = match language {
        Language::CSharp | Language::Java => library_class.is_match(function),
        _ => library_path.is_match(path) && !is_installed,
    };

    Frame {
        function,
        path,
        line: group(found, "line").and_then(|line| line.parse().ok()),
        is_library,
    }
}

fn group<'a>(found: &Captures<'a>, name: &str) -> Option<&'a str> {
    found.name(name).map(|group| group.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn yields_each_trace_with_its_innermost_frame_first() {
        let lines = [
            "sent 1",
            "Traceback (most recent call last):",
            "  File \"a.py\", line 9, in main",
            "  File \"a.py\", line 4, in handle",
            "KeyError: 1",
            "sent 2",
            "panic: no leader",
            "goroutine 6 [running]:",
            "main.(*Raft).step(0xc0)",
            "\t/srv/raft.go:41 +0x5e",
            "goroutine 7 [sleep]:",
            "time.Sleep(0x5)",
            "\t/go/src/runtime/time.go:195",
            "panicked at src/a.rs:4:9: log is full",
        ];
        let traces: Vec<_> = parse(&lines)
            .map(|trace| {
                (
                    trace.language.unwrap(),
                    trace.message,
                    trace.frames[0].line,
                    trace.span,
                )
            })
            .collect();
        assert_eq!(
            traces,
            [
                (Language::Python, Some("KeyError: 1"), Some(4), 1..5),
                (Language::Go, Some("panic: no leader"), Some(41), 6..10),
                (Language::Go, None, Some(195), 10..13),
                (Language::Rust, Some("log is full"), Some(4), 13..14),
            ]
        );
    }
}
