//! Keeps secrets from the environment out of the stored logs.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::env;

use memchr::{memchr, memchr2};

/// The text before the name of a variable that the JVM announces.
const PREFIX: &str = "Picked up ";

/// The variables that hold the JVM's options. Scripts pass `JAVA_OPTS` to it.
const VARIABLES: [&str; 4] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "_JAVA_OPTIONS",
    "JAVA_OPTS",
];

/// The fields of a crash report that have the options, up to their colons. The first comes with the end
/// of its heading, because other programs may log their command line too.
const REPORT_FIELDS: [&str; 2] = ["-\n\nCommand Line", "\njvm_args"];

/// The length of [`PREFIX`] and the longest name together.
const MAX_ANNOUNCEMENT_LEN: usize = PREFIX.len() + VARIABLES[0].len();

/// A filter for one stream, which removes `: VALUE` from each line such as
/// `Picked up JAVA_TOOL_OPTIONS: VALUE`. It also removes the options from the report of a crash, which
/// a JVM prints if it has `-XX:+ErrorFileToStderr` or cannot write a file.
///
/// The line may be split anywhere, because the C library writes it in pieces. The filter holds
/// nothing back, since only what precedes a byte decides whether that byte is kept.
#[derive(Default)]
pub(super) struct Redactor {
    /// The last bytes that were kept, which may be the start of an announcement.
    recent: Vec<u8>,
    /// While a value is being removed, what is left of the value in Swelkie's own environment.
    value: Option<VecDeque<u8>>,
}

impl Redactor {
    /// Returns what is kept of the next `chunk` of the stream.
    pub(super) fn redact(&mut self, chunk: &[u8]) -> Vec<u8> {
        let mut kept = std::mem::take(&mut self.recent);
        let start = kept.len();

        let mut rest = self.skip_value(chunk);
        while let Some(index) = memchr2(b':', b'=', rest) {
            kept.extend_from_slice(&rest[..index]);
            self.value = expected_value(&kept, rest[index]).map(VecDeque::from);
            if self.value.is_none() {
                kept.push(rest[index]);
            }
            rest = self.skip_value(&rest[index + 1..]);
        }
        kept.extend_from_slice(rest);

        self.recent = kept[kept.len().saturating_sub(MAX_ANNOUNCEMENT_LEN)..].to_vec();
        kept.split_off(start)
    }

    /// Returns `text` from the end of the current value on, or all of it if there is no such value.
    fn skip_value<'a>(&mut self, text: &'a [u8]) -> &'a [u8] {
        let Some(expected) = &mut self.value else {
            return text;
        };

        // Stop at the first newline that is not a part of the expected value. That value may have
        // several lines, but a wrapper may also have set another one.
        for (index, &byte) in text.iter().enumerate() {
            if expected.pop_front() == Some(byte) {
                continue;
            }
            expected.clear();
            if byte == b'\n' {
                self.value = None;
                return &text[index..];
            }
        }
        &[]
    }
}

/// A [`Redactor`] for the stdout of a node, a checker or a model. A script may have redirected the
/// JVM's stderr there, and the results quote output that is not what they expect.
///
/// A line that starts with `{` is a message, and is left as it is.
#[derive(Default)]
pub(crate) struct StdoutRedactor {
    redactor: Redactor,
    /// Whether the current line is a message, or `None` before its first byte.
    is_message: Option<bool>,
}

impl StdoutRedactor {
    /// Returns what is kept of the next `chunk` of the stream. A chunk of messages is not copied.
    pub(crate) fn redact<'a>(&mut self, chunk: &'a [u8]) -> Cow<'a, [u8]> {
        let mut kept = Vec::new();
        let mut copied = 0;
        let mut start = 0;
        while start < chunk.len() {
            let newline = memchr(b'\n', &chunk[start..]);
            let end = newline.map_or(chunk.len(), |index| start + index + 1);

            if !*self.is_message.get_or_insert(chunk[start] == b'{') {
                let mut text = self.redactor.redact(&chunk[start..end]);
                // Keep a newline within a value too, because a message may follow it.
                if newline.is_some() && !text.ends_with(b"\n") {
                    text.push(b'\n');
                }
                kept.extend_from_slice(&chunk[copied..start]);
                kept.append(&mut text);
                copied = end;
            }
            if newline.is_some() {
                self.is_message = None;
            }
            start = end;
        }

        if copied == 0 {
            return Cow::Borrowed(chunk);
        }
        kept.extend_from_slice(&chunk[copied..]);
        Cow::Owned(kept)
    }
}

/// If options follow `text` and its `separator`, returns what they probably start with.
fn expected_value(text: &[u8], separator: u8) -> Option<Vec<u8>> {
    let (prefix, space) = match separator {
        b'=' => ("\n", ""),
        _ if REPORT_FIELDS
            .iter()
            .any(|field| text.ends_with(field.as_bytes())) =>
        {
            return Some(Vec::new());
        }
        _ => (PREFIX, " "),
    };
    let name = VARIABLES.into_iter().find(|name| {
        let before = text.strip_suffix(name.as_bytes());
        before.is_some_and(|before| before.ends_with(prefix.as_bytes()))
    })?;
    let value = env::var_os(name).unwrap_or_default();
    Some([space.as_bytes(), value.as_encoded_bytes()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_removed_wherever_the_line_is_split() {
        for name in VARIABLES {
            let log = format!("a: b\nNOTE: Picked up {name}: -Dpassword=x:y\nPicked up: c");
            let expected = format!("a: b\nNOTE: Picked up {name}\nPicked up: c");
            for size in 1..=log.len() {
                let mut redactor = Redactor::default();
                let chunks = log.as_bytes().chunks(size);
                let kept: Vec<u8> = chunks.flat_map(|chunk| redactor.redact(chunk)).collect();
                assert_eq!(String::from_utf8_lossy(&kept), expected, "{size}");
            }
        }
    }

    #[test]
    fn options_are_removed_from_a_printed_crash_report() {
        let report =
            "Command Line: a=b\n---\n\nCommand Line: X\njvm_args: X\n_JAVA_OPTIONS=X\nA=b\n";
        let mut redactor = Redactor::default();
        let kept = Vec::from_iter(report.bytes().flat_map(|byte| redactor.redact(&[byte])));
        let expected = report.replace(": X", "").replace("=X", "");
        assert_eq!(String::from_utf8_lossy(&kept), expected);
    }

    #[test]
    fn messages_on_stdout_stay_whole_wherever_they_are_split() {
        let text = "Picked up _JAVA_OPTIONS";
        let message = format!("{{\"echo\": \"{text}: -Da=b\"}}\n");
        let output = format!("{message}{text}: {{secret\n{message}{text}: secret");
        let expected = format!("{message}{text}\n{message}{text}");
        for size in 1..=output.len() {
            let mut redactor = StdoutRedactor::default();
            let chunks = output.as_bytes().chunks(size);
            let kept = Vec::from_iter(chunks.map(|chunk| redactor.redact(chunk))).concat();
            assert_eq!(String::from_utf8_lossy(&kept), expected, "{size}");
        }

        let mut redactor = StdoutRedactor::default();
        assert!(matches!(
            redactor.redact(message.as_bytes()),
            Cow::Borrowed(_)
        ));
    }

    #[test]
    fn other_text_is_not_held_back() {
        let mut redactor = Redactor::default();
        for chunk in ["Picked", " up JAVA_TOOL", "BOX: 1\n"] {
            assert_eq!(redactor.redact(chunk.as_bytes()), chunk.as_bytes());
        }
    }
}
