//! The values of the keys that exist only in suite files: `seeds` and `expect`.

use std::num::NonZeroU64;

use itertools::Itertools as _;
use schemars::JsonSchema;
use serde::de::{Error as _, IntoDeserializer as _};
use serde::{Deserialize, Deserializer};
use serde_untagged::UntaggedEnumVisitor;
use serde_untagged::de::Error;
use swelkie_checkers::Validity;

use super::setting::{List, Setting, first_line, values};
use super::syntax::Text;
use swelkie::suite::Expectation;

const SEED_FORMS: &str = r#"a count, an array of seeds, or a range such as "1..=20""#;

/// The seeds of a test.
#[derive(Clone, Debug, JsonSchema)]
#[schemars(untagged)]
pub(crate) enum SeedsKey {
    /// A number of consecutive seeds, starting at the base seed.
    Count(NonZeroU64),
    /// A list of distinct seeds.
    List(#[schemars(length(min = 1), extend("uniqueItems" = true))] Vec<u64>),
    /// A range, such as "1..=20" or "1..21".
    Range(#[schemars(with = "String")] SeedRange),
}

/// A non-empty range of seeds.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SeedRange {
    pub first: u64,
    pub count: u64,
}

impl SeedRange {
    fn parse(text: &str) -> Option<SeedRange> {
        let number = |text: &str| text.trim().parse::<u64>().ok();
        let (first, end) = text.split_once("..")?;
        let first = number(first)?;
        let count = match end.strip_prefix('=') {
            Some(last) => number(last)?.checked_sub(first)?.checked_add(1)?,
            None => number(end)?.checked_sub(first)?,
        };
        (count > 0).then_some(SeedRange { first, count })
    }
}

impl<'de> Deserialize<'de> for SeedsKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let invalid = || Error::custom(format_args!("invalid seeds; expected {SEED_FORMS}"));
        UntaggedEnumVisitor::new()
            .expecting(SEED_FORMS)
            .u64(|count| {
                NonZeroU64::new(count)
                    .map(SeedsKey::Count)
                    .ok_or_else(invalid)
            })
            .string(|text| {
                SeedRange::parse(text)
                    .map(SeedsKey::Range)
                    .ok_or_else(invalid)
            })
            .seq(|array| {
                let seeds: Vec<u64> = array.deserialize().map_err(first_line)?;
                match seeds.iter().duplicates().next() {
                    Some(seed) => Err(Error::custom(format_args!(
                        "duplicate seed {seed}; expected `repeat = 2` to run each seed twice"
                    ))),
                    None if seeds.is_empty() => Err(invalid()),
                    None => Ok(SeedsKey::List(seeds.clone())),
                }
            })
            .deserialize(deserializer)
    }
}

/// The expected result of every run of a test.
#[derive(Clone, Debug, JsonSchema)]
#[schemars(untagged)]
pub(crate) enum ExpectKey {
    Verdict(Verdict),
    Table(ExpectTable),
}

/// The verdict of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verdict {
    Valid,
    #[default]
    Invalid,
    Unknown,
}

/// A verdict with a kind of anomaly.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExpectTable {
    /// The verdict; "invalid" by default.
    #[serde(default)]
    validity: Verdict,
    /// Kinds of anomalies, at least one of which must occur.
    #[serde(default, with = "List::<Text>")]
    kind: Option<Vec<Setting<Text>>>,
}

impl<'de> Deserialize<'de> for ExpectKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        UntaggedEnumVisitor::new()
            .expecting("a verdict, or a table with `validity` and `kind`")
            .string(|text| Verdict::deserialize(text.into_deserializer()).map(ExpectKey::Verdict))
            .map(|table| {
                let table: ExpectTable = table.deserialize().map_err(first_line)?;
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

impl From<&ExpectKey> for Expectation {
    fn from(key: &ExpectKey) -> Expectation {
        let (verdict, kinds) = match key {
            ExpectKey::Verdict(verdict) => (*verdict, Vec::new()),
            ExpectKey::Table(table) => (table.validity, values(&table.kind)),
        };
        let validity = match verdict {
            Verdict::Valid => Validity::Valid,
            Verdict::Invalid => Validity::Invalid,
            Verdict::Unknown => Validity::Unknown,
        };
        Expectation { validity, kinds }
    }
}
