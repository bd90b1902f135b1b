//! Parses the values of the keys that exist only in suite files, such as `seeds` and `expect`.

use std::fmt::Display;
use std::num::NonZeroU64;
use std::time::Duration;

use itertools::Itertools as _;
use schemars::JsonSchema;
use serde::de::{self, DeserializeSeed as _, Error as _, IntoDeserializer as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_untagged::UntaggedEnumVisitor;
use serde_untagged::de::Error;
use swelkie_checkers::Validity;
use swelkie_spec::parse::{self, ValueError};
use swelkie_spec::{Form, Shorthand, strip_context};

use crate::suite::Expectation;

const SEED_FORMS: &str = r#"a count, an array of seeds, or a range such as "1..=20""#;

/// The maximum number of runs per seed.
const MAX_REPEAT: u32 = 100_000;

/// Returns the error for a value that was rejected for `reason`.
pub(super) fn invalid_value<E: de::Error>(text: &str, reason: &dyn Display) -> E {
    // A diagnostic shows an `expected …` clause next to the underlined value.
    E::custom(format_args!("invalid value {text:?}: {reason}"))
}

/// Deserializes a string or a number, and parses it as the command line would.
fn deserialize_with<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    parse: fn(&str) -> Result<T, ValueError>,
) -> Result<T, D::Error> {
    let text = Form::Single.deserialize(deserializer)?.texts().concat();
    parse(&text).map_err(|reason| invalid_value(&text, &reason))
}

/// A positive duration. A bare number means seconds.
#[derive(JsonSchema)]
#[schemars(inline, extend("type" = ["string", "number"]))]
pub(super) struct PositiveSeconds(#[schemars(with = "String")] pub Duration);

impl<'de> Deserialize<'de> for PositiveSeconds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_with(deserializer, parse::positive_seconds).map(PositiveSeconds)
    }
}

/// A positive integer.
#[derive(JsonSchema)]
#[schemars(inline, extend("type" = ["string", "number"]))]
pub(super) struct Count(#[schemars(with = "String")] pub u64);

impl<'de> Deserialize<'de> for Count {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_with(deserializer, parse::count).map(|count| Count(count as u64))
    }
}

/// The number of runs per seed.
#[derive(Clone, Copy, JsonSchema)]
#[schemars(inline)]
pub(super) struct Repeat(#[schemars(range(min = 1, max = MAX_REPEAT))] pub u32);

impl<'de> Deserialize<'de> for Repeat {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let count = i64::deserialize(deserializer)?;
        match u32::try_from(count) {
            Ok(count @ 1..=MAX_REPEAT) => Ok(Repeat(count)),
            _ => {
                let reason = format!("expected a number of runs from 1 to {MAX_REPEAT}");
                Err(invalid_value(&count.to_string(), &reason))
            }
        }
    }
}

/// The seeds of a test.
#[derive(Clone, Debug, JsonSchema)]
#[schemars(untagged)]
pub(super) enum SeedsKey {
    /// A number of consecutive seeds, starting at the base seed.
    Count(NonZeroU64),
    /// A list of distinct seeds.
    List(#[schemars(length(min = 1), extend("uniqueItems" = true))] Vec<u64>),
    /// A range, such as "1..=20" or "1..21".
    Range(#[schemars(with = "String")] SeedRange),
}

/// A non-empty range of seeds.
#[derive(Clone, Copy, Debug)]
pub(super) struct SeedRange {
    pub first: u64,
    pub count: u64,
}

impl SeedRange {
    fn parse(text: &str) -> Option<SeedRange> {
        let (first, end) = text.split_once("..")?;
        let first: u64 = first.trim().parse().ok()?;
        let count = match end.strip_prefix('=') {
            Some(last) => last
                .trim()
                .parse::<u64>()
                .ok()?
                .checked_sub(first)?
                .checked_add(1)?,
            None => end.trim().parse::<u64>().ok()?.checked_sub(first)?,
        };
        (count > 0).then_some(SeedRange { first, count })
    }
}

fn invalid_seeds() -> Error {
    Error::custom(format_args!("invalid seeds; expected {SEED_FORMS}"))
}

fn seed_list(seeds: Vec<u64>) -> Result<SeedsKey, Error> {
    if seeds.is_empty() {
        return Err(invalid_seeds());
    }
    if let Some(seed) = seeds.iter().duplicates().next() {
        return Err(Error::custom(format_args!(
            "duplicate seed {seed}; expected `repeat = 2` to run each seed twice"
        )));
    }
    Ok(SeedsKey::List(seeds))
}

impl<'de> Deserialize<'de> for SeedsKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        UntaggedEnumVisitor::new()
            .expecting(SEED_FORMS)
            .u64(|count| {
                NonZeroU64::new(count)
                    .map(SeedsKey::Count)
                    .ok_or_else(invalid_seeds)
            })
            .string(|text| {
                SeedRange::parse(text)
                    .map(SeedsKey::Range)
                    .ok_or_else(invalid_seeds)
            })
            .seq(|array| seed_list(array.deserialize().map_err(strip_context)?))
            .deserialize(deserializer)
    }
}

/// The expected result of every run of a test.
#[derive(Clone, Debug, JsonSchema)]
#[schemars(untagged)]
pub(super) enum ExpectKey {
    Word(Expected),
    Table(ExpectTable),
}

/// A verdict, or "valid-or-vacuous", which also accepts a run that exercised too little for one.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Expected {
    Valid,
    Invalid,
    Unknown,
    ValidOrVacuous,
}

/// The verdict of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum Verdict {
    Valid,
    #[default]
    Invalid,
    Unknown,
}

/// A verdict with a kind of anomaly.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ExpectTable {
    /// The verdict; "invalid" by default.
    #[serde(default)]
    validity: Verdict,
    /// Kinds of anomalies, at least one of which must occur.
    kind: Option<Kinds>,
}

#[derive(Clone, Debug, JsonSchema)]
#[schemars(inline, extend("type" = ["string", "array"]))]
struct Kinds(Vec<String>);

impl<'de> Deserialize<'de> for Kinds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Form::List(Shorthand::None).deserialize(deserializer)?;
        Ok(Kinds(value.texts()))
    }
}

impl<'de> Deserialize<'de> for ExpectKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        UntaggedEnumVisitor::new()
            .expecting("a verdict, or a table with `validity` and `kind`")
            .string(|text| Expected::deserialize(text.into_deserializer()).map(ExpectKey::Word))
            .map(|table| {
                let table: ExpectTable = table.deserialize().map_err(strip_context)?;
                if table.validity == Verdict::Valid && table.kind.is_some() {
                    return Err(Error::custom(
                        r#"a valid run has no anomalies; expected `validity = "invalid"` with `kind`"#,
                    ));
                }
                Ok(ExpectKey::Table(table))
            })
            .deserialize(deserializer)
    }
}

impl From<Verdict> for Validity {
    fn from(verdict: Verdict) -> Validity {
        match verdict {
            Verdict::Valid => Validity::Valid,
            Verdict::Invalid => Validity::Invalid,
            Verdict::Unknown => Validity::Unknown,
        }
    }
}

impl From<&ExpectKey> for Expectation {
    fn from(key: &ExpectKey) -> Expectation {
        let mut expectation = Expectation::default();
        match key {
            ExpectKey::Word(Expected::Valid) => {}
            ExpectKey::Word(Expected::Invalid) => expectation.validity = Validity::Invalid,
            ExpectKey::Word(Expected::Unknown) => expectation.validity = Validity::Unknown,
            ExpectKey::Word(Expected::ValidOrVacuous) => expectation.allows_vacuous = true,
            ExpectKey::Table(table) => {
                expectation.validity = table.validity.into();
                if let Some(Kinds(kinds)) = &table.kind {
                    expectation.kinds.clone_from(kinds);
                }
            }
        }
        expectation
    }
}
