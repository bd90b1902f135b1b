//! Option values that clap and serde parse with the same function.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::error::Error;
use std::ffi::{OsStr, OsString};
use std::fmt::Debug;
use std::marker::PhantomData;

use clap::builder::{OsStringValueParser, PossibleValue, TypedValueParser, ValueParserFactory};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_untagged::UntaggedEnumVisitor;

/// The error of a value parser, in the form that clap accepts.
pub(crate) type ParseError = Box<dyn Error + Send + Sync>;

/// The syntax of an option's value.
pub(crate) trait Syntax: Clone + Debug + Send + Sync + 'static {
    /// The parsed value.
    type Value: Clone + Debug + Send + Sync;

    /// The additional way in which a suite file may write a list of these values.
    const SHORTHAND: Option<Shorthand> = None;

    /// Parses one value.
    fn parse(text: &OsStr) -> Result<Self::Value, ParseError>;

    /// Returns the known values and their descriptions, for help, completions and the schema.
    fn known_values() -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }
}

/// An alternative to a TOML array.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shorthand {
    /// `"a,b"` means `["a", "b"]`.
    Commas,
    /// `{ a = "b" }` means `["a=b"]`.
    Table,
}

/// A parsed value and its original text. Reproduce commands repeat the text.
#[derive(Clone, Debug)]
pub(crate) struct Setting<S: Syntax> {
    text: OsString,
    value: S::Value,
}

impl<S: Syntax> Setting<S> {
    /// Parses `text`.
    pub(crate) fn parse(text: impl Into<OsString>) -> Result<Self, ParseError> {
        let text = text.into();
        let value = S::parse(&text)?;
        Ok(Setting { text, value })
    }

    /// Returns the original text.
    pub(crate) fn text(&self) -> &OsStr {
        &self.text
    }

    /// Returns the parsed value.
    pub(crate) fn value(&self) -> S::Value {
        self.value.clone()
    }

    fn from_scalar<E: serde::de::Error>(Scalar(text): Scalar) -> Result<Self, E> {
        Setting::parse(&text).map_err(|error| {
            let error = error.to_string();
            // A diagnostic shows an `expected …` clause next to the underlined value.
            let separator = if error.starts_with("expected ") {
                ';'
            } else {
                ':'
            };
            E::custom(format_args!("invalid value {text:?}{separator} {error}"))
        })
    }
}

/// Returns the value of an option, if it is set.
pub(crate) fn value<S: Syntax>(option: &Option<Setting<S>>) -> Option<S::Value> {
    option.as_ref().map(Setting::value)
}

/// Returns the values of a list option. An unset option has none.
pub(crate) fn values<S: Syntax>(option: &Option<Vec<Setting<S>>>) -> Vec<S::Value> {
    option.iter().flatten().map(Setting::value).collect()
}

/// The clap parser of a [`Setting`].
#[derive(Clone)]
pub(crate) struct SettingParser<S>(PhantomData<S>);

impl<S: Syntax> ValueParserFactory for Setting<S> {
    type Parser = SettingParser<S>;

    fn value_parser() -> SettingParser<S> {
        SettingParser(PhantomData)
    }
}

impl<S: Syntax> TypedValueParser for SettingParser<S> {
    type Value = Setting<S>;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        text: &OsStr,
    ) -> Result<Setting<S>, clap::Error> {
        OsStringValueParser::new()
            .try_map(Setting::parse)
            .parse_ref(command, argument, text)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let known = S::known_values();
        if known.is_empty() {
            return None;
        }
        let describe = |(name, help)| PossibleValue::new(name).help(help);
        Some(Box::new(known.into_iter().map(describe)))
    }
}

/// Reduces an error from inside an array or a table to its message.
///
/// `serde_untagged` converts nested errors to text, and `toml` appends lines of context to it.
pub(crate) fn first_line(error: serde_untagged::de::Error) -> serde_untagged::de::Error {
    serde::de::Error::custom(error.to_string().lines().next().unwrap_or_default())
}

/// The text of a TOML string, number or date.
struct Scalar(String);

impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        const EXPECTED: &str = "a string or a number";
        UntaggedEnumVisitor::new()
            .expecting(EXPECTED)
            .string(|text| Ok(Scalar(text.to_owned())))
            .i128(|number| Ok(Scalar(number.to_string())))
            .f64(|number| Ok(Scalar(number.to_string())))
            // `toml` presents a date as a table.
            .map(|table| match table.deserialize::<toml::value::Datetime>() {
                Ok(date) => Ok(Scalar(date.to_string())),
                Err(_) => Err(serde::de::Error::invalid_type(
                    serde::de::Unexpected::Map,
                    &EXPECTED,
                )),
            })
            .deserialize(deserializer)
    }
}

impl<'de, S: Syntax> Deserialize<'de> for Setting<S> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Setting::from_scalar(Scalar::deserialize(deserializer)?)
    }
}

impl<S: Syntax> Serialize for Setting<S> {
    fn serialize<W: Serializer>(&self, serializer: W) -> Result<W::Ok, W::Error> {
        serializer.serialize_str(&self.text.to_string_lossy())
    }
}

impl<S: Syntax> JsonSchema for Setting<S> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let names: Vec<&str> = S::known_values().iter().map(|(name, _)| *name).collect();
        if names.is_empty() {
            json_schema!({ "type": ["string", "number"] })
        } else {
            json_schema!({ "type": "string", "examples": names })
        }
    }
}

/// The serde adapter of list options. It accepts an array, a single value or a [`Shorthand`].
pub(crate) struct List<S>(PhantomData<S>);

impl<S: Syntax> List<S> {
    pub(crate) fn serialize<W: Serializer>(
        list: &Option<Vec<Setting<S>>>,
        serializer: W,
    ) -> Result<W::Ok, W::Error> {
        list.serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Vec<Setting<S>>>, D::Error> {
        let mut visitor = UntaggedEnumVisitor::new()
            .expecting("a string, a number or an array of them")
            .string(|text| match S::SHORTHAND {
                Some(Shorthand::Commas) => {
                    Ok(text.split(',').map(str::to_owned).map(Scalar).collect())
                }
                _ => Ok(vec![Scalar(text.to_owned())]),
            })
            .i128(|number| Ok(vec![Scalar(number.to_string())]))
            .f64(|number| Ok(vec![Scalar(number.to_string())]))
            .seq(|array| array.deserialize().map_err(first_line));
        if S::SHORTHAND == Some(Shorthand::Table) {
            visitor = visitor.map(|table| {
                let table: BTreeMap<String, Scalar> = table.deserialize().map_err(first_line)?;
                let pair = |(key, Scalar(value))| Scalar(format!("{key}={value}"));
                Ok(table.into_iter().map(pair).collect())
            });
        }
        let items: Vec<Scalar> = visitor.deserialize(deserializer)?;
        let list: Result<_, _> = items.into_iter().map(Setting::from_scalar).collect();
        list.map(Some)
    }
}

impl<S: Syntax> JsonSchema for List<S> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        std::any::type_name::<Self>().into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let item = generator.subschema_for::<Setting<S>>();
        let mut forms = vec![json_schema!({ "type": "array", "items": item })];
        if S::SHORTHAND == Some(Shorthand::Table) {
            forms.push(json_schema!({ "type": "object", "additionalProperties": item }));
        }
        forms.push(item);
        json_schema!({ "anyOf": forms })
    }
}

/// Deserializes an option that may be repeated on the command line, but not in a suite file.
pub(crate) fn single<'de, D: Deserializer<'de>, S: Syntax>(
    deserializer: D,
) -> Result<Option<Vec<Setting<S>>>, D::Error> {
    Setting::deserialize(deserializer).map(|setting| Some(vec![setting]))
}
