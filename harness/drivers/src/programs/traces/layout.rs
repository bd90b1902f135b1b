//! Finds the extent of a stack trace from its indentation, which also works for unknown runtimes.
//!
//! ```text
//!   Node.js, Java, Ruby   message, then indented frames
//!   Python                indented frames, then message
//!   Go                    message, then pairs of an unindented and an indented line
//! ```

/// The maximum number of lines before the first frame of a trace.
const MAX_HEADER_LINES: usize = 4;
/// The maximum number of consecutive unindented lines in a trace that ends a log.
const MAX_UNINDENTED_LINES: usize = 3;

/// Returns the number of lines of the header and the frames with which `lines` start.
pub(super) fn leading_len(lines: &[&str]) -> usize {
    match (1..=MAX_HEADER_LINES).find(|&index| is_frame(lines, index)) {
        Some(first) => (first..lines.len())
            .find(|&index| !is_frame(lines, index))
            .unwrap_or(lines.len()),
        // Rust prints the message below the location, which ends with a colon.
        None if lines[0].ends_with(':') => lines.len().min(2),
        None => 1,
    }
}

/// Returns the lines that may belong to a trace at the end of a log: the longest suffix that has
/// only short runs of unindented lines. `lines` must be in reverse order.
pub(in crate::programs) fn trailing_lines<L: AsRef<[u8]>>(
    lines: impl Iterator<Item = L>,
) -> impl Iterator<Item = L> {
    let mut unindented = 0;
    lines.take_while(move |line| {
        unindented = if is_indented(line) { 0 } else { unindented + 1 };
        unindented <= MAX_UNINDENTED_LINES
    })
}

/// Returns `true` if there is a line at `index`, and it belongs to a stack frame.
pub(in crate::programs) fn is_frame(lines: &[&str], index: usize) -> bool {
    let Some(line) = lines.get(index) else {
        return false;
    };

    let is_java_cause = line.starts_with("Caused by");
    let is_ruby_frame = line.contains(":in ");
    // Go prints a function without indentation, and its location on the next line.
    let is_go_function = lines.get(index + 1).is_some_and(|next| {
        next.starts_with('\t') && (next.contains(".go:") || next.contains(".s:"))
    });
    is_indented(line) || is_java_cause || is_ruby_frame || is_go_function
}

/// Returns `true` if `line` is empty or starts with whitespace.
pub(in crate::programs) fn is_indented(line: impl AsRef<[u8]>) -> bool {
    line.as_ref().first().is_none_or(u8::is_ascii_whitespace)
}
