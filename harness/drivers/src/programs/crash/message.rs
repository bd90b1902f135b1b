//! Identifies a crash by an error message that has no stack trace.

use swelkie_engine::Crash;

use super::at_location;
use crate::programs::regex;

/// The number of words that identify a message. Later words are more likely to be data that varies
/// between runs.
const MAX_WORDS: usize = 8;
/// The maximum length of a word, a type or a file name, in characters.
const MAX_IDENTIFIER_LENGTH: usize = 60;
/// The number of characters of a line that are examined.
const MAX_LINE_LENGTH: usize = 1000;

/// Returns the crash that the last of `lines` describes, if that line contains a word such as
/// "error" or "fatal". The summary of a sanitizer or a failed assertion is used even if it is not
/// the last line, because a backtrace may follow it.
pub(super) fn find_error(lines: &[&str]) -> Option<Crash> {
    let fatal = regex!(r"^SUMMARY: |Assertion .*failed|Check failed");
    let fatal_line = lines.iter().rfind(|line| fatal.is_match(shorten(line)));
    let line = shorten(fatal_line.or(lines.last())?);

    let error = regex!(
        r"(?i)assert|fatal|panic|abort|error|exception|fail|invariant|violat|corrupt|overflow|double free|invalid|sanitizer"
    );
    if !error.is_match(&without_data(line)) {
        return None;
    }
    find_location(line).or_else(|| of_text(line))
}

/// Returns the crash that the last line describes, unless the process has logged a similar line
/// before.
///
/// A process can exit with any message, as in Python's `sys.exit("log is full")`. Such a message
/// differs from the lines of an ordinary log in that it has not been written before.
pub(super) fn find_farewell(earlier: &[&str], last: &[&str]) -> Option<Crash> {
    let (line, preceding) = last.split_last()?;
    let crash = of_text(line)?;

    let mut others = earlier.iter().chain(preceding).rev();
    if others.any(|other| of_text(other).as_ref() == Some(&crash)) {
        return None;
    }
    find_location(shorten(line)).or(Some(crash))
}

/// Returns `true` for the line with which `sh` or `bash` reports that a command has aborted.
pub(super) fn is_abort_notice(line: &str) -> bool {
    regex!(r"^Aborted(?: \(core dumped\))?$|: line \d+: +\d+ Abort").is_match(line)
}

/// Returns the source location that a message names.
fn find_location(line: &str) -> Option<Crash> {
    let formats = [
        // glibc, glog, sanitizers and most custom macros: `log.c:80`.
        regex!(r"([\w.+-]+\.[A-Za-z]{1,4}):(\d+)\b"),
        // macOS and the BSDs: `file log.c, line 80`. Perl: `at node.pl line 80`.
        regex!(r"\b(?:file|at) (\S+?),? line (\d+)"),
        // musl: `(log.c: catch_up: 80)`.
        regex!(r"\((\S+): \S+: (\d+)\)$"),
    ];
    let found = formats.iter().find_map(|format| format.captures(line))?;

    let is_assertion = regex!(r"(?i)assert|check failed").is_match(line);
    let error = if is_assertion { "assert" } else { "error" };
    Some(at_location(error, &found[1], found[2].parse().ok()?))
}

/// Returns the crash with the message `text`, or `None` if the message consists only of data.
pub(super) fn of_text(text: &str) -> Option<Crash> {
    let text = without_data(shorten(text));
    let words: Vec<String> = text
        .split(|c: char| c.is_whitespace() || "=,;()".contains(c))
        // Drop the words that vary between runs: numbers, addresses, times, paths and node names.
        .filter(|word| !word.contains(|c: char| c.is_ascii_digit() || c == '/'))
        .map(|word| identifier(word.trim_matches(|c: char| !c.is_alphanumeric())))
        .filter(|word| !word.is_empty())
        .take(MAX_WORDS)
        .collect();
    (!words.is_empty()).then_some(Crash::Message { words })
}

/// Removes the objects, lists and quoted strings from a message. A structured log record is
/// reduced to its message first.
fn without_data(text: &str) -> String {
    let record = regex!(r#"^\{.*"(?:msg|message)": ?"((?:[^"\\]|\\.)*)""#);
    let message = record.captures(text).and_then(|fields| fields.get(1));
    let text = message.map_or(text, |message| message.as_str());

    // An apostrophe within a word does not start a quotation.
    let data = regex!(r#"\{.*\}|\[[^\]]*\]|"[^"]*"|\B['`][^'`]*['`]"#);
    data.replace_all(text, " ").into_owned()
}

/// Returns the characters of `text` that are safe to use in the key that identifies a crash.
pub(super) fn identifier(text: &str) -> String {
    text.chars()
        .filter(|&c| c.is_alphanumeric() || "_.:$+-".contains(c))
        .take(MAX_IDENTIFIER_LENGTH)
        .collect()
}

fn shorten(line: &str) -> &str {
    let end = line.char_indices().nth(MAX_LINE_LENGTH);
    end.map_or(line, |(index, _)| &line[..index])
}
