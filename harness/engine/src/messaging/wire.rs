//! Parses the lines that nodes write, and diagnoses those that are not messages.

use std::borrow::Cow;
use std::collections::BTreeMap;

use bytes::Bytes;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use swelkie_protocol::Body;
use swelkie_protocol::envelope::Envelope;
use swelkie_protocol::json::present;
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
    /// The body, which is a JSON object.
    pub body: Body,
    /// A defect of the envelope that Swelkie tolerates but Maelstrom rejects.
    pub violation: Option<ViolationKind>,
}

/// The envelope that Maelstrom accepts.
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
/// Returns an error if the line is not a single valid message.
pub(crate) fn parse(line: &Bytes) -> Result<Parsed<'_>, InvalidLine> {
    let (envelope, violation) = parse_envelope(line)?;

    let body = envelope.body.get().as_bytes();
    if body.first() != Some(&b'{') {
        return Err(InvalidLine {
            kind: ViolationKind::NotAMessage,
            description: format!(
                "wrote a message whose body is not an object: `{}`; expected {EXPECTED}",
                excerpt(line, MAX_QUOTED_MESSAGE)
            ),
        });
    }

    Ok(Parsed {
        src: envelope.src,
        dest: envelope.dest,
        body: Body::from_json(line.slice_ref(body)),
        violation,
    })
}

/// Parses the envelope of a line, and returns it with the reason why Maelstrom would reject it.
fn parse_envelope(line: &[u8]) -> Result<(Envelope<'_>, Option<ViolationKind>), InvalidLine> {
    // Only a line that Maelstrom would reject is parsed a second time, leniently.
    let Ok(strict) = serde_json::from_slice::<StrictEnvelope>(line) else {
        let envelope = serde_json::from_slice(line).map_err(|error| diagnose(line, &error))?;
        return Ok((envelope, Some(ViolationKind::ExtraField)));
    };

    let has_invalid_id = strict.id.is_some_and(|id| !is_integer(id));
    let envelope = Envelope {
        src: strict.src,
        dest: strict.dest,
        body: strict.body,
    };
    Ok((envelope, has_invalid_id.then_some(ViolationKind::InvalidId)))
}

/// Describes the violation in [`Parsed::violation`] for a line.
pub(crate) fn describe_violation(line: &[u8]) -> String {
    let fields: BTreeMap<Cow<str>, IgnoredAny> = serde_json::from_slice(line).unwrap_or_default();
    let known = ["src", "dest", "body", "id"];
    let extra = fields.keys().find(|name| !known.contains(&name.as_ref()));
    let problem = match extra {
        Some(name) => format!(
            "unexpected top-level field `{}`",
            excerpt(name.as_bytes(), MAX_QUOTED_FIELD)
        ),
        None => "expected at most one `id`, which must be an integer".to_owned(),
    };
    format!("wrote `{}`; {problem}", excerpt(line, MAX_QUOTED_MESSAGE))
}

/// Determines why a line failed to parse. This is the cold path.
fn diagnose(line: &[u8], error: &serde_json::Error) -> InvalidLine {
    if line.iter().all(u8::is_ascii_whitespace) {
        return InvalidLine {
            kind: ViolationKind::BlankLine,
            description: format!("wrote a blank line; expected {EXPECTED}"),
        };
    }

    let snippet = excerpt(line, MAX_QUOTED_MESSAGE);

    // Parsing the line as a stream tells several values and one value apart from invalid JSON.
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<&RawValue>();
    match (values.next(), values.next()) {
        (Some(Ok(_)), Some(Ok(_))) => InvalidLine {
            kind: ViolationKind::SeveralObjects,
            description: format!(
                "wrote several JSON values on one line: `{snippet}`; expected {EXPECTED}; print a \
                 newline after each message"
            ),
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
            // A line that starts like a message, or like a line of an indented one, is not a log.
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

    #[test]
    fn preserves_body_bytes() {
        let line = br#"{"id": 18446744073709551999, "src":"n0","dest":"n1","x":[], "body": {"a" : 1e400,"a":"\u00e9"} }"#;
        let line = Bytes::from_static(line);
        let parsed = parse(&line).expect("the line should parse");
        assert_eq!(
            parsed.body.as_bytes(),
            &br#"{"a" : 1e400,"a":"\u00e9"}"#[..]
        );
        assert_eq!((&*parsed.src, &*parsed.dest), ("n0", "n1"));
    }

    #[test]
    fn reports_envelopes_that_maelstrom_rejects() {
        let violation_for = |extra: &str| {
            let line = format!(r#"{{"src": "n0", "dest": "n1", "body": {{}}{extra}}}"#);
            let line = Bytes::from(line);
            let violation = parse(&line).expect("the line should parse").violation;
            violation.map(|kind| (kind, describe_violation(&line)))
        };
        for valid in ["", r#", "id": 7"#, r#", "id": 18446744073709551999"#] {
            assert_eq!(violation_for(valid), None, "{valid}");
        }
        for (extra, kind, expected) in [
            (
                r#", "id": null"#,
                ViolationKind::InvalidId,
                "at most one `id`",
            ),
            (r#", "id": "7""#, ViolationKind::InvalidId, "an integer"),
            (r#", "id": 7.0"#, ViolationKind::InvalidId, "an integer"),
            (
                r#", "x\ty": 7"#,
                ViolationKind::ExtraField,
                "top-level field `x\\ty`",
            ),
        ] {
            let (found, description) = violation_for(extra).expect(extra);
            assert_eq!(found, kind, "{extra}");
            assert!(description.contains(expected), "{description}");
        }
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
            violation_kind(
                br#"{"src":"n0","dest":"n1","body":{}}{"src":"n0","dest":"n1","body":{}}"#
            ),
            ViolationKind::SeveralObjects
        );
        assert_eq!(
            violation_kind(b"{\"src\":\"n0\",\"dest\":\"n1\",\"body\":{\"a\":\"\x00\"}}"),
            ViolationKind::NotJson
        );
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
