//! Identifies a crash by the stack trace or the panic that a language's runtime has printed.
//!
//! The location of an error is its innermost frame in the node's own code. Frames in the standard
//! library, or in a helper function such as `check`, are skipped, because unrelated errors share
//! them.

use swelkie_engine::Crash;

use super::{at_location, message};
use crate::programs::regex;
use crate::programs::traces::{self, Frame, Language, StackTrace};

/// Returns the crash of the last stack trace or panic in `lines`.
pub(super) fn find(lines: &[&str]) -> Option<Crash> {
    let mut crashes: Vec<(Language, Crash)> = traces::parse(lines)
        .filter_map(|trace| Some((trace.language?, of_trace(&trace)?)))
        .collect();
    let (language, last) = crashes.pop()?;

    // For Go and Rust, use the first trace. Go lists the failing goroutine first. In Rust, later
    // panics are usually consequences of the first, such as a poisoned mutex.
    if matches!(language, Language::Go | Language::Rust)
        && let Some((_, first)) = crashes.into_iter().find(|(other, _)| *other == language)
    {
        return Some(first);
    }
    Some(last)
}

/// Returns the crash that `trace` reports, if any.
pub(in crate::programs) fn of_trace(trace: &StackTrace) -> Option<Crash> {
    let frames = &trace.frames[..];
    let text = trace.message.unwrap_or_default();
    match trace.language? {
        Language::Cpp => message::of_text(&format!("{} {text}", trace.error?)),
        // Identify a fatal error by its message. The runtime reports a deadlock or a race on a map
        // from any of the goroutines involved, so the location varies.
        Language::Go if trace.error == Some("fatal error") => message::of_text(text),
        Language::Go => {
            // Start at the outermost `panic` frame. If a deferred function panics again, its frames
            // come before those of the original panic.
            let first_panic = frames.iter().rposition(|frame| frame.function == "panic");
            locate("panic", &frames[first_panic.unwrap_or(0)..])
        }
        Language::JavaScript if text.contains("Maximum call stack size exceeded") => {
            message::of_text(text)
        }
        Language::CSharp | Language::Java | Language::JavaScript | Language::Ruby => {
            locate(trace.error.unwrap_or("error"), frames)
        }
        Language::Rust if trace.message.is_some() && frames.iter().all(is_shared) => {
            message::of_text(text)
        }
        Language::Python | Language::Rust => locate(trace.error?, frames),
    }
}

/// Returns the crash for an `error` with these `frames`, innermost first.
fn locate(error: &str, frames: &[Frame]) -> Option<Crash> {
    // If the stack or the heap is exhausted, identify the crash without a location, because any
    // call can be the one that fails.
    let exhaustion = regex!(r"RecursionError|StackOverflow|SystemStackError|MemoryError");
    let mut located = frames.iter().filter(|frame| frame.line.is_some());
    let own_frame = located.clone().find(|frame| !is_shared(frame));
    match own_frame.or(located.next()) {
        Some(frame) if !exhaustion.is_match(error) => {
            Some(at_location(error, frame.path, frame.line?))
        }
        _ => message::of_text(error),
    }
}

/// Returns `true` if `frame` is in a standard library, in code without a file, or in a function
/// that only raises errors for its callers.
fn is_shared(frame: &Frame) -> bool {
    let helper = regex!(
        r"(?i)(?:^|[.#])_?(?:assert\w*|check|ensure|require|invariant|must|fail|fatalf?|panicf?|die)$"
    );
    frame.is_library || frame.path.starts_with('<') || helper.is_match(frame.function)
}
