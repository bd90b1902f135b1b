//! Parses the two formats of assertions: Swelkie's own, and the records of the Antithesis SDKs.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use swelkie_protocol::json::Str;
use swelkie_protocol::text::short;

use super::outcome::Kind;
use crate::canonicalize;

pub(super) const OWN_KEY: &str = "assert";
pub(super) const ANTITHESIS_KEY: &str = "antithesis_assert";
/// The name of an assertion that the Go SDK itself reports as failed. It checks a requirement of
/// the Antithesis platform, and says nothing about the node.
const GO_SDK_CHECK: &str = "Go application under test compiled with CGO enabled";

/// One evaluation or declaration of an assertion.
pub(super) struct Report<'a> {
    pub kind: Kind,
    pub name: String,
    pub claim: Claim<'a>,
    /// JSON text for the user, which does not affect the outcome.
    pub details: Option<&'a str>,
}

impl Report<'_> {
    /// Returns `true` if the report is about the Antithesis platform instead of the node.
    pub(super) fn is_go_sdk_check(&self) -> bool {
        self.name == GO_SDK_CHECK
    }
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
#[derive(Deserialize)]
#[serde(transparent)]
pub(super) struct Fields<'a>(#[serde(borrow)] BTreeMap<Str<'a>, &'a RawValue>);

impl<'a> Fields<'a> {
    pub(super) fn values(&self) -> impl Iterator<Item = &'a RawValue> {
        self.0.values().copied()
    }

    /// Returns `true` if `assert` names a kind of assertion.
    pub(super) fn has_known_kind(&self) -> bool {
        let kind = self.string(OWN_KEY);
        matches!(kind.as_deref(), Ok("always" | "agree" | "sometimes"))
    }

    /// Returns `true` if the object has further fields of an assertion, and not just the key
    /// `assert`.
    pub(super) fn has_assertion_fields(&self) -> bool {
        if self.has_known_kind() {
            self.has("name") || self.has("ok") || self.has("key")
        } else {
            self.has(ANTITHESIS_KEY) || (self.has("name") && self.has("ok"))
        }
    }

    /// Returns the assertions whose keys an encoder has capitalized (`Assert`) or prefixed
    /// (`fields.assert`), each as lowercase JSON with the expected keys.
    pub(super) fn renamed_assertions(&self) -> Vec<String> {
        let mut by_prefix: BTreeMap<String, BTreeMap<&str, &RawValue>> = BTreeMap::new();
        for (key, &value) in &self.0 {
            let key = key.0.to_ascii_lowercase();
            for expected in [OWN_KEY, "name", "ok", "key"] {
                if let Some(prefix) = key.strip_suffix(expected) {
                    let group = by_prefix.entry(prefix.to_owned()).or_default();
                    group.insert(expected, value);
                }
            }
        }

        by_prefix
            .values()
            .filter(|group| group.contains_key(OWN_KEY))
            .filter_map(|group| serde_json::to_string(group).ok())
            .map(|json| json.to_ascii_lowercase())
            .filter(|json| {
                serde_json::from_str::<Fields>(json).is_ok_and(|group| group.has_assertion_fields())
            })
            .collect()
    }

    fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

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

/// Parses an object as an assertion, or returns the reason why it is malformed. Returns `None` if
/// the object has the key of neither format.
pub(super) fn report<'a>(fields: &Fields<'a>) -> Option<Result<Report<'a>, String>> {
    if fields.has(OWN_KEY) {
        return Some(own_report(fields));
    }
    fields.raw(ANTITHESIS_KEY).ok().map(antithesis_report)
}

/// Parses an assertion in Swelkie's own format. An error states what was expected.
fn own_report<'a>(fields: &Fields<'a>) -> Result<Report<'a>, String> {
    let (kind, claim) = match &*fields.string(OWN_KEY)? {
        "always" => (Kind::Always, Claim::Condition(fields.boolean("ok")?)),
        "sometimes" => (Kind::Sometimes, Claim::Condition(fields.boolean("ok")?)),
        "agree" => {
            let key = fields.canonical("key")?;
            let value = fields.canonical("value")?;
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
    let fields: Fields = serde_json::from_str(record)
        .map_err(|_| format!("expected an object for `{ANTITHESIS_KEY}`"))?;

    let kind = match (&*fields.string("assert_type")?, fields.boolean("must_hit")?) {
        ("always", true) => Kind::Always,
        ("always", false) => Kind::AlwaysOrUnreachable,
        ("sometimes", _) => Kind::Sometimes,
        ("reachability", true) => Kind::Reachable,
        ("reachability", false) => Kind::Unreachable,
        (other, _) => return Err(format!("unknown `assert_type` `{}`", short(other))),
    };

    // A record that was not hit only declares its assertion. For reachability, the hit itself is
    // the outcome.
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
