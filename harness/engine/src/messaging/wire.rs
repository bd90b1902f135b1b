//! Parses the lines that nodes write, and diagnoses those that are not messages.
//!
//! A node that works under Maelstrom must work here, so the parser accepts the lines that Maelstrom
//! accepts, even if they are not valid JSON. It reports what was wrong with them as a [`Defect`].

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::Body;
use swelkie_protocol::envelope::Envelope;
use swelkie_protocol::json::{present, split_strings};
use swelkie_protocol::text::encoding::marked_encoding;
use swelkie_protocol::text::excerpt;

use crate::violations::{MAX_QUOTED_FIELD, MAX_QUOTED_MESSAGE, ViolationKind};

const EXPECTED: &str = r#"one {"src": string, "dest": string, "body": object} per line"#;

/// A line that is not a message.
#[derive(Debug)]
pub(crate) struct InvalidLine {
    pub kind: ViolationKind,
    /// A verb phrase whose subject is the writer.
    pub description: String,
}

/// A message that borrows from its line.
#[derive(Debug)]
pub(crate) struct Parsed<'a> {
    /// The stated sender.
    pub src: Cow<'a, str>,
    /// The stated recipient.
    pub dest: Cow<'a, str>,
    /// The body, which is a JSON object in [compact](Body::compact) form.
    pub body: Body,
    /// The defects of the line, in spite of which the message is delivered.
    pub defects: Vec<Defect>,
}

/// A defect of a line that still contains a usable message.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Defect {
    /// The message has a top-level field with this name, which the protocol does not define.
    ExtraField(String),
    /// The top-level `id` is not an integer.
    InvalidId,
    /// The `body` is missing or null. It is replaced with an empty object.
    MissingBody,
    /// A string contains a control character that is not escaped, such as a tab.
    ControlCharacter,
    /// Another JSON object follows the message, and is discarded.
    SeveralObjects,
    /// This text follows the message, and is discarded.
    TrailingText(Bytes),
}

impl Defect {
    pub(crate) fn kind(&self) -> ViolationKind {
        match self {
            Defect::ExtraField(_) => ViolationKind::ExtraField,
            Defect::InvalidId => ViolationKind::InvalidId,
            Defect::SeveralObjects => ViolationKind::SeveralObjects,
            Defect::MissingBody | Defect::ControlCharacter | Defect::TrailingText(_) => {
                ViolationKind::MalformedMessage
            }
        }
    }

    /// Returns `true` if a part of the line is lost.
    pub(crate) fn discards_text(&self) -> bool {
        matches!(self, Defect::SeveralObjects | Defect::TrailingText(_))
    }

    /// Describes this defect of `line`, as a verb phrase whose subject is the writer.
    pub(crate) fn describe(&self, line: &[u8]) -> String {
        let snippet = excerpt(line, MAX_QUOTED_MESSAGE);
        let problem = match self {
            Defect::ExtraField(name) => format!(
                "unexpected top-level field `{}`",
                excerpt(name, MAX_QUOTED_FIELD)
            ),
            Defect::InvalidId => "expected `id` to be an integer".to_owned(),
            Defect::MissingBody => "expected a `body`, and used an empty one".to_owned(),
            Defect::ControlCharacter => {
                "expected the control characters in a string to be escaped".to_owned()
            }
            Defect::SeveralObjects => return describe_several_objects(&snippet),
            Defect::TrailingText(text) => format!(
                "expected a newline after the message, and discarded `{}`",
                excerpt(text, MAX_QUOTED_FIELD)
            ),
        };
        format!("wrote `{snippet}`; {problem}")
    }
}

/// The envelope of a message that has no [`Defect`], except perhaps for its `id`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StrictEnvelope<'a> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(borrow)]
    dest: Cow<'a, str>,
    #[serde(borrow)]
    body: &'a RawValue,
    #[serde(borrow, default, deserialize_with = "present")]
    id: Option<&'a RawValue>,
}

/// Returns `true` if `json` is an integer of any size.
pub(crate) fn is_integer(json: &RawValue) -> bool {
    let text = json.get();
    let digits = text.strip_prefix('-').unwrap_or(text);
    digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns `true` for the line that the Antithesis SDKs for Python and Java print on stdout.
pub(crate) fn is_antithesis_banner(line: &[u8]) -> bool {
    line.starts_with(b"Assertion output will be sent to: \"")
}

/// Parses a line as a message.
///
/// # Errors
/// Returns an error if the line does not start with a message.
pub(crate) fn parse(line: &Bytes) -> Result<Parsed<'_>, InvalidLine> {
    let envelope = match serde_json::from_slice::<StrictEnvelope>(line) {
        Ok(envelope) if is_object(envelope.body) && envelope.id.is_none_or(is_integer) => envelope,
        _ => return parse_leniently(line),
    };

    let body = line.slice_ref(envelope.body.get().as_bytes());
    Ok(Parsed {
        src: envelope.src,
        dest: envelope.dest,
        body: Body::from_json(body).compact(),
        defects: Vec::new(),
    })
}

fn is_object(json: &RawValue) -> bool {
    json.get().starts_with('{')
}

/// Parses a line that is not a flawless message. This is the cold path.
fn parse_leniently(line: &[u8]) -> Result<Parsed<'static>, InvalidLine> {
    let mut defects = Vec::new();

    let escaped;
    let (mut fields, rest) = match split_first_object(line) {
        Some(parts) => parts,
        None => {
            defects.push(Defect::ControlCharacter);
            escaped = escape_control_characters(line).ok_or_else(|| diagnose(line))?;
            split_first_object(escaped.as_bytes()).ok_or_else(|| diagnose(line))?
        }
    };

    let mut take_name = |field| serde_json::from_str::<String>(fields.remove(field)?.get()).ok();
    let (Some(src), Some(dest)) = (take_name("src"), take_name("dest")) else {
        return Err(diagnose(line));
    };
    if fields.remove("id").is_some_and(|id| !is_integer(id)) {
        defects.push(Defect::InvalidId);
    }

    let body = match fields.remove("body").filter(|body| body.get() != "null") {
        Some(body) if is_object(body) => body.get(),
        None if fields.is_empty() => {
            defects.push(Defect::MissingBody);
            "{}"
        }
        // Reject a body that is not an object. Also reject a line that has other fields instead of
        // a body, because substituting an empty body would hide that mistake.
        _ => return Err(diagnose(line)),
    };
    if let Some((name, _)) = fields.pop_first() {
        defects.push(Defect::ExtraField(name));
    }

    if rest.starts_with(b"{") {
        defects.push(Defect::SeveralObjects);
    } else if !rest.is_empty() {
        defects.push(Defect::TrailingText(Bytes::copy_from_slice(rest)));
    }

    Ok(Parsed {
        src: src.into(),
        dest: dest.into(),
        body: Body::concat(&[body]).compact(),
        defects,
    })
}

/// Returns the fields of the JSON object with which `line` starts, and the text after that object.
/// If a field is repeated, its last value counts.
fn split_first_object(line: &[u8]) -> Option<(BTreeMap<String, &RawValue>, &[u8])> {
    let mut objects = serde_json::Deserializer::from_slice(line).into_iter();
    let fields = objects.next()?.ok()?;
    Some((fields, line[objects.byte_offset()..].trim_ascii()))
}

/// Escapes the control characters in the JSON strings of `line`. Returns `None` if the line is not
/// UTF-8.
fn escape_control_characters(line: &[u8]) -> Option<String> {
    let mut escaped = String::with_capacity(line.len());
    for (before, string) in split_strings(str::from_utf8(line).ok()?) {
        escaped.push_str(before);
        let mut characters = string.chars();
        while let Some(character) = characters.next() {
            if character < ' ' {
                let _ = write!(escaped, "\\u{:04x}", u32::from(character));
            } else {
                escaped.push(character);
            }
            // Copy an escape sequence unchanged, so that an invalid one stays invalid.
            if character == '\\' {
                escaped.extend(characters.next());
            }
        }
    }
    Some(escaped)
}

fn describe_several_objects(snippet: &str) -> String {
    format!(
        "wrote several JSON values on one line: `{snippet}`; expected {EXPECTED}; print a newline \
         after each message, and if several threads print, hold one lock for both"
    )
}

/// Determines why a line is not a message.
fn diagnose(line: &[u8]) -> InvalidLine {
    if line.iter().all(u8::is_ascii_whitespace) {
        return InvalidLine {
            kind: ViolationKind::BlankLine,
            description: format!("wrote a blank line; expected {EXPECTED}"),
        };
    }

    let snippet = excerpt(line, MAX_QUOTED_MESSAGE);
    if let Some(encoding) = marked_encoding(line) {
        return InvalidLine {
            kind: ViolationKind::NotJson,
            description: format!(
                "wrote a line that starts with a byte order mark ({encoding}): `{snippet}`; set \
                 the encoding of stdout to UTF-8 without BOM"
            ),
        };
    }

    let Err(error) = serde_json::from_slice::<Envelope>(line) else {
        return InvalidLine {
            kind: ViolationKind::NotAMessage,
            description: format!(
                "wrote a message whose body is not an object: `{snippet}`; expected {EXPECTED}"
            ),
        };
    };

    // Parse the line as a stream of JSON values, to distinguish several values on one line, a
    // single value that is not a message, and invalid JSON.
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<&RawValue>();
    match (values.next(), values.next()) {
        (Some(Ok(_)), Some(Ok(_))) => InvalidLine {
            kind: ViolationKind::SeveralObjects,
            description: describe_several_objects(&snippet),
        },
        (Some(Ok(_)), None) => InvalidLine {
            kind: ViolationKind::NotAMessage,
            description: format!(
                "wrote JSON that is not a message: `{snippet}` ({error}); expected {EXPECTED}"
            ),
        },
        _ if line.starts_with(b"{'") => InvalidLine {
            kind: ViolationKind::NotJson,
            description: format!(
                "wrote a Python dict, not JSON: `{snippet}`; use `print(json.dumps(message))` \
                 instead"
            ),
        },
        (Some(Err(error)), _) if error.is_eof() && line.trim_ascii_start().starts_with(b"{") => {
            InvalidLine {
                kind: ViolationKind::NotJson,
                description: format!(
                    "wrote a line that ends inside a JSON object: `{snippet}`; expected \
                     {EXPECTED}; a message cannot span several lines, as indented JSON does"
                ),
            }
        }
        _ => {
            // Advise the user to log to stderr, unless the line starts like a message or like a
            // line of an indented message.
            let is_meant_as_json = match line.trim_ascii() {
                [b'{', rest @ ..] => rest.trim_ascii_start().starts_with(b"\""),
                [b'"' | b'}' | b']', ..] => true,
                _ => false,
            };
            let advice = if is_meant_as_json {
                ""
            } else {
                "; write logs to stderr, not stdout"
            };
            InvalidLine {
                kind: ViolationKind::NotJson,
                description: format!(
                    "wrote a line that is not JSON: `{snippet}` ({error}); expected \
                     {EXPECTED}{advice}"
                ),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violation_kind(line: &'static [u8]) -> ViolationKind {
        match parse(&Bytes::from_static(line)) {
            Ok(_) => panic!("the line should be rejected"),
            Err(invalid) => invalid.kind,
        }
    }

    /// Returns the body and the defects of a line from n0 to n1, which continues with `rest`.
    fn body_and_defects(rest: &str) -> (String, Vec<Defect>) {
        let line = Bytes::from(format!(r#"{{"src": "n0", "dest": "n1"{rest}"#));
        let parsed = parse(&line).expect(rest);
        assert_eq!((&*parsed.src, &*parsed.dest), ("n0", "n1"));
        (parsed.body.text().to_owned(), parsed.defects)
    }

    #[test]
    fn byte_order_mark_is_named() {
        for line in [&b"\xef\xbb\xbf{\"src\":\"n0\"}"[..], b"\xff\xfe{\0"] {
            let description = parse(&Bytes::from_static(line)).unwrap_err().description;
            assert!(description.contains("byte order mark"), "{description}");
        }
    }

    #[test]
    fn compacts_the_body() {
        for envelope in ["", r#", "id": 18446744073709551999"#, r#", "src": "n0""#] {
            let rest = format!(r#"{envelope}, "body": {{"a": 1, "b" : 1e400, "a": "\u00e9"}} }}"#);
            let (body, defects) = body_and_defects(&rest);
            assert_eq!(body, r#"{"b":1e400,"a":"\u00e9"}"#);
            assert_eq!(defects, []);
        }
    }

    #[test]
    fn accepts_messages_with_defects() {
        let trailing = |text: &'static str| Defect::TrailingText(Bytes::from(text));
        for (rest, defect) in [
            (r#", "body": {}, "id": null}"#, Defect::InvalidId),
            (r#", "body": {}, "id": "7"}"#, Defect::InvalidId),
            (r#", "body": {}, "id": 7.0}"#, Defect::InvalidId),
            (r#", "body": {}, "x": 7}"#, Defect::ExtraField("x".into())),
            ("}", Defect::MissingBody),
            (r#", "body": null}"#, Defect::MissingBody),
            (", \"body\": {}}\0", trailing("\0")),
            (r#", "body": {}}}"#, trailing("}")),
            (r#", "body": {}} {"src": "n0""#, Defect::SeveralObjects),
        ] {
            assert_eq!(body_and_defects(rest), ("{}".into(), vec![defect]));
        }

        let (body, defects) = body_and_defects(",\t\"body\": {\"a\": \"\\\"\t\\\\\",\t\"b\": 1}}");
        assert_eq!(body, r#"{"a":"\"\u0009\\","b":1}"#);
        assert_eq!(defects, [Defect::ControlCharacter]);
    }

    #[test]
    fn description_of_a_defect_is_escaped() {
        let description = Defect::ExtraField("x\ty".into()).describe(b"\x1b");
        assert!(description.contains("field `x\\ty`"), "{description}");
        assert!(!description.contains('\x1b'), "{description}");
    }

    #[test]
    fn classifies_invalid_lines() {
        assert_eq!(violation_kind(b"hello"), ViolationKind::NotJson);
        assert_eq!(violation_kind(b"{\"src\":\"n0\""), ViolationKind::NotJson);
        assert_eq!(violation_kind(b"\xff\xfe{}"), ViolationKind::NotJson);
        assert_eq!(violation_kind(b"  "), ViolationKind::BlankLine);
        assert_eq!(violation_kind(b"{}"), ViolationKind::NotAMessage);
        assert_eq!(violation_kind(b"[1]"), ViolationKind::NotAMessage);
        assert_eq!(
            violation_kind(br#"{"src":"n0","dest":"n1","body":[]}"#),
            ViolationKind::NotAMessage
        );
        assert_eq!(
            violation_kind(br#"{"src":"n0","dest":"c1","type":"init_ok"}"#),
            ViolationKind::NotAMessage
        );
        assert_eq!(violation_kind(b"{}{}"), ViolationKind::SeveralObjects);
    }

    #[test]
    fn advice_fits_the_line() {
        for (line, is_log, is_unfinished) in [
            ("got a message", true, false),
            ("{n0 n1 map[]}", true, false),
            ("[debug] got", true, false),
            ("{", false, true),
            ("{\r", false, true),
            (r#"{"src": "n0","#, false, true),
            (r#"  "src": "n0","#, false, false),
            ("  },", false, false),
            (r#"{"src": "n0", "body": {"value": NaN}}"#, false, false),
        ] {
            let text = parse(&Bytes::from(line)).unwrap_err().description;
            assert_eq!(text.contains("stderr"), is_log, "{text}");
            assert_eq!(text.contains("indented"), is_unfinished, "{text}");
        }
    }

    #[test]
    fn deep_nesting_does_not_overflow_the_stack() {
        let deep = format!(
            r#"{{"src":"n0","dest":"n1","body":{{"a":{}{}}}}}"#,
            "[".repeat(1_000_000),
            "]".repeat(1_000_000)
        );
        assert!(parse(&Bytes::from(deep)).is_ok());
    }
}
