//! From a line that a node wrote to a message, or to what is wrong with it.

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

use crate::violations::Offence;

/// A line, taken apart without a copy.
#[derive(Debug)]
pub struct Parsed<'a> {
    /// The sender it names.
    pub src: Cow<'a, str>,
    /// The destination it names.
    pub dest: Cow<'a, str>,
    /// Its body, a JSON object.
    pub body: Body,
    /// What is odd about it beside these three, and matters to the reference alone.
    pub odd: Option<Offence>,
}

/// A message as the reference wants it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Listed<'a> {
    #[serde(borrow)]
    src: Cow<'a, str>,
    #[serde(borrow)]
    dest: Cow<'a, str>,
    #[serde(borrow)]
    body: &'a RawValue,
    #[serde(borrow, default, deserialize_with = "present")]
    id: Option<&'a RawValue>,
}

/// Whether JSON is an integer, of whatever size.
pub fn is_integer(json: &RawValue) -> bool {
    let text = json.get();
    let digits = text.strip_prefix('-').unwrap_or(text);
    digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Takes a line apart.
///
/// # Errors
/// With the kind of offence and its story.
pub fn parse<'a>(line: &'a Bytes) -> Result<Parsed<'a>, (Offence, String)> {
    let (envelope, odd) = match serde_json::from_slice(line) {
        Ok(Listed {
            src,
            dest,
            body,
            id,
        }) => {
            let odd = id.is_some_and(|id| !is_integer(id));
            (Envelope { src, dest, body }, odd.then_some(Offence::OddId))
        }
        Err(_) => {
            let envelope = serde_json::from_slice(line);
            let envelope: Envelope<'a> = envelope.map_err(|err| explain(line, &err))?;
            (envelope, Some(Offence::ExtraField))
        }
    };
    let body = envelope.body.get().as_bytes();
    if body.first() != Some(&b'{') {
        let story = format!(
            "wrote a message whose body is not an object: `{}`; expected {SHAPE}",
            excerpt(line, 120)
        );
        return Err((Offence::NotAMessage, story));
    }
    Ok(Parsed {
        src: envelope.src,
        dest: envelope.dest,
        body: Body::from_json(line.slice_ref(body)),
        odd,
    })
}

/// What is odd about a message, for its author.
pub fn oddity(line: &[u8]) -> String {
    let fields: BTreeMap<Cow<str>, IgnoredAny> = serde_json::from_slice(line).unwrap_or_default();
    let listed = ["src", "dest", "body", "id"];
    let extra = fields.keys().find(|name| !listed.contains(&&***name));
    let what = match extra {
        Some(name) => format!("has no field `{}`", excerpt(name.as_bytes(), 60)),
        None => "has one `id`, an integer, or none".to_owned(),
    };
    format!("wrote `{}`; a message {what}", excerpt(line, 120))
}

const SHAPE: &str = r#"one {"src": string, "dest": string, "body": object} per line"#;

/// The cold path: why a line is no message.
fn explain(line: &[u8], err: &serde_json::Error) -> (Offence, String) {
    let shown = excerpt(line, 120);
    if line.iter().all(u8::is_ascii_whitespace) {
        return (
            Offence::BlankLine,
            format!("wrote a blank line; expected {SHAPE}"),
        );
    }
    let mut values = serde_json::Deserializer::from_slice(line).into_iter::<&RawValue>();
    let first = values.next();
    let more = values.next();
    match (first, more) {
        (Some(Ok(_)), Some(Ok(_))) => (
            Offence::SeveralObjects,
            format!(
                "wrote several JSON values on one line: `{shown}`; expected {SHAPE}: print a newline after each"
            ),
        ),
        (Some(Ok(_)), None) => (
            Offence::NotAMessage,
            format!("wrote JSON that is not a message: `{shown}` ({err}); expected {SHAPE}"),
        ),
        _ if line.starts_with(b"{'") => (
            Offence::NotJson,
            format!("wrote a Python dict, not JSON: `{shown}`; print(json.dumps(message)) instead"),
        ),
        _ => (
            Offence::NotJson,
            format!(
                "wrote a line that is not JSON: `{shown}` ({err}); expected {SHAPE}: write logs to stderr, not stdout"
            ),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offence(line: &'static [u8]) -> Offence {
        match parse(&Bytes::from_static(line)) {
            Ok(_) => panic!("accepted"),
            Err((kind, _)) => kind,
        }
    }

    #[test]
    fn a_body_is_passed_on_to_the_byte() {
        let line = br#"{"id": 18446744073709551999, "src":"n0","dest":"n1","x":[], "body": {"a" : 1e400,"a":"\u00e9"} }"#;
        let line = Bytes::from_static(line);
        let parsed = parse(&line).expect("a message");
        assert_eq!(
            parsed.body.as_bytes(),
            &br#"{"a" : 1e400,"a":"\u00e9"}"#[..]
        );
        assert_eq!((&*parsed.src, &*parsed.dest), ("n0", "n1"));
    }

    #[test]
    fn what_the_reference_would_refuse_about_a_message_is_told() {
        let odd = |more: &str| {
            let line = format!(r#"{{"src": "n0", "dest": "n1", "body": {{}}{more}}}"#);
            let line = Bytes::from(line);
            let odd = parse(&line).expect("a message").odd;
            odd.map(|kind| (kind, oddity(&line)))
        };
        for usual in ["", r#", "id": 7"#, r#", "id": 18446744073709551999"#] {
            assert_eq!(odd(usual), None, "{usual}");
        }
        for (more, kind, expected) in [
            (
                r#", "id": null"#,
                Offence::OddId,
                "one `id`, an integer, or none",
            ),
            (r#", "id": "7""#, Offence::OddId, "an integer"),
            (r#", "id": 7.0"#, Offence::OddId, "an integer"),
            (r#", "x\ty": 7"#, Offence::ExtraField, "no field `x\\ty`"),
        ] {
            let (found, story) = odd(more).expect(more);
            assert_eq!(found, kind, "{more}");
            assert!(story.contains(expected), "{story}");
        }
    }

    #[test]
    fn each_way_to_write_garbage_has_its_own_name() {
        assert_eq!(offence(b"hello"), Offence::NotJson);
        assert_eq!(offence(b"{\"src\":\"n0\""), Offence::NotJson);
        assert_eq!(offence(b"\xff\xfe{}"), Offence::NotJson);
        assert_eq!(offence(b"  "), Offence::BlankLine);
        assert_eq!(offence(b"{}"), Offence::NotAMessage);
        assert_eq!(offence(b"[1]"), Offence::NotAMessage);
        assert_eq!(
            offence(br#"{"src":"n0","dest":"n1","body":[]}"#),
            Offence::NotAMessage
        );
        assert_eq!(
            offence(br#"{"src":"n0","dest":"n1","body":{}}{"src":"n0","dest":"n1","body":{}}"#),
            Offence::SeveralObjects
        );
        assert_eq!(
            offence(b"{\"src\":\"n0\",\"dest\":\"n1\",\"body\":{\"a\":\"\x00\"}}"),
            Offence::NotJson
        );
    }

    #[test]
    fn deeply_nested_bodies_do_not_overflow_the_stack() {
        let deep = format!(
            r#"{{"src":"n0","dest":"n1","body":{{"a":{}{}}}}}"#,
            "[".repeat(1_000_000),
            "]".repeat(1_000_000)
        );
        assert!(parse(&Bytes::from(deep)).is_ok());
    }
}
