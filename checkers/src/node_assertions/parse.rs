//! Parses the two formats of assertions: Swelkie's own, and the records of the Antithesis SDKs.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use swelkie_protocol::json::Str;
use swelkie_protocol::text::short;

use super::{Kind, MARKER};
use crate::canonicalize;

const OWN_KEY: &str = "assert";
const ANTITHESIS_KEY: &str = "antithesis_assert";
/// An assertion that the Go SDK fails by itself, about a requirement of the Antithesis platform.
const GO_SDK_CHECK: &str = "Go application under test compiled with CGO enabled";

/// One evaluation or declaration of an assertion.
pub(super) struct Report<'a> {
    pub kind: Kind,
    pub name: String,
    pub claim: Claim<'a>,
    /// JSON text for the user, which does not affect the outcome.
    pub details: Option<&'a str>,
}

/// The statement that a report makes.
pub(super) enum Claim<'a> {
    /// The assertion exists, but has not been evaluated.
    Declaration,
    /// The assertion's condition had this value.
    Condition(bool),
    /// The key has this value. Both are canonical JSON.
    Value {
        key: Cow<'a, str>,
        value: Cow<'a, str>,
    },
}

/// The fields of a JSON object.
struct Fields<'a>(BTreeMap<Str<'a>, &'a RawValue>);

impl<'a> Fields<'a> {
    fn raw(&self, name: &str) -> Result<&'a str, String> {
        let value = self.0.get(name).map(|&value| value.get());
        value.ok_or_else(|| format!("missing field `{name}`"))
    }

    fn get<T: DeserializeOwned>(&self, name: &str, expected: &str) -> Result<T, String> {
        let raw = self.raw(name)?;
        serde_json::from_str(raw)
            .map_err(|_| format!("expected {expected} for `{name}`, found `{}`", short(raw)))
    }

    fn string(&self, name: &str) -> Result<String, String> {
        self.get(name, "a string")
    }

    fn boolean(&self, name: &str) -> Result<bool, String> {
        self.get(name, "true or false")
    }

    fn canonical(&self, name: &str) -> Result<Cow<'a, str>, String> {
        canonicalize(self.raw(name)?).map_err(|error| format!("invalid `{name}`: {error}"))
    }

    fn details(&self) -> Option<&'a str> {
        let details = self.raw("details").ok();
        details.filter(|details| !["null", "{}"].contains(details))
    }
}

/// Calls `visit` with each assertion in `line`, or with the reason why it is malformed.
///
/// A line can hold several objects, or other text before them, because threads may write a text and
/// its newline separately.
pub(super) fn for_each_report<'a>(
    line: &'a str,
    mut visit: impl FnMut(Result<Report<'a>, String>),
) {
    if !line.contains(MARKER) {
        return;
    }
    let mut objects = serde_json::Deserializer::from_str(line).into_iter();
    loop {
        let rest = &line[objects.byte_offset()..];
        match objects.next().map(|object| object.map(Fields)) {
            Some(Ok(fields)) if fields.0.contains_key(OWN_KEY) => visit(own_report(&fields)),
            Some(Ok(fields)) => match fields.raw(ANTITHESIS_KEY).map(antithesis_report) {
                Ok(Ok(report)) if report.name == GO_SDK_CHECK => {}
                Ok(report) => visit(report),
                Err(_missing) => {}
            },
            Some(Err(error)) if has_assertion_key(rest) => {
                if let Some(objects) = trailing_objects(rest) {
                    return for_each_report(objects, visit);
                }
                return visit(Err(match rest.trim_start().starts_with('{') {
                    true => format!("invalid JSON ({error})"),
                    false => "expected a JSON object at the end of the line".to_owned(),
                }));
            }
            Some(Err(_)) | None => return,
        }
    }
}

/// Returns the longest suffix of `text` that consists of JSON objects and has an assertion key.
///
/// Source code that a stack trace quotes does not qualify, because it ends in other characters.
fn trailing_objects(text: &str) -> Option<&str> {
    /// Bounds the time that a line full of braces takes.
    const MAX_ATTEMPTS: usize = 64;
    let starts = text.match_indices("{\"").take(MAX_ATTEMPTS);
    starts.map(|(start, _)| &text[start..]).find(|suffix| {
        let mut objects = serde_json::Deserializer::from_str(suffix).into_iter();
        objects.all(|object| object.map(Fields).is_ok()) && has_assertion_key(suffix)
    })
}

/// Returns `true` if `text`, which is not valid JSON, was probably meant to be an assertion.
fn has_assertion_key(text: &str) -> bool {
    const QUOTES: [char; 2] = ['"', '\''];
    let mut found = [OWN_KEY, ANTITHESIS_KEY]
        .into_iter()
        .flat_map(|key| text.match_indices(key));
    found.any(|(start, key)| {
        let after = text[start + key.len()..].strip_prefix(QUOTES);
        text[..start].ends_with(QUOTES)
            && after.is_some_and(|after| after.trim_start().starts_with(':'))
    })
}

fn own_report<'a>(fields: &Fields<'a>) -> Result<Report<'a>, String> {
    let (kind, claim) = match &*fields.string(OWN_KEY)? {
        "always" => (Kind::Always, Claim::Condition(fields.boolean("ok")?)),
        "sometimes" => (Kind::Sometimes, Claim::Condition(fields.boolean("ok")?)),
        "agree" => {
            let (key, value) = (fields.canonical("key")?, fields.canonical("value")?);
            (Kind::Agree, Claim::Value { key, value })
        }
        other => {
            let other = short(other);
            return Err(format!(
                "expected `always`, `agree` or `sometimes` for `assert`, found `{other}`"
            ));
        }
    };
    Ok(Report {
        kind,
        name: fields.string("name")?,
        claim,
        details: fields.details(),
    })
}

/// Parses the object under `antithesis_assert`, as defined by version 1 of the SDK protocol.
fn antithesis_report(record: &str) -> Result<Report<'_>, String> {
    let fields = serde_json::from_str(record).map(Fields);
    let fields = fields.map_err(|_| format!("expected an object for `{ANTITHESIS_KEY}`"))?;
    let kind = match (&*fields.string("assert_type")?, fields.boolean("must_hit")?) {
        ("always", true) => Kind::Always,
        ("always", false) => Kind::AlwaysOrUnreachable,
        ("sometimes", _) => Kind::Sometimes,
        ("reachability", true) => Kind::Reachable,
        ("reachability", false) => Kind::Unreachable,
        (other, _) => return Err(format!("unknown `assert_type` `{}`", short(other))),
    };
    let claim = match kind {
        _ if !fields.boolean("hit")? => Claim::Declaration,
        Kind::Reachable => Claim::Condition(true),
        Kind::Unreachable => Claim::Condition(false),
        _ => Claim::Condition(fields.boolean("condition")?),
    };
    Ok(Report {
        kind,
        name: fields.string("message")?,
        claim,
        details: fields.details(),
    })
}
