//! The form of a specification in files: a map from the names of options to their values.
//!
//! The serde traits are implemented by hand so that a suite file can mix these keys with its own.
//! `#[serde(flatten)]` would lose the locations of errors.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};

use serde::de::{self, DeserializeSeed, MapAccess, Visitor};
use serde::ser::SerializeMap as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_untagged::UntaggedEnumVisitor;
use swelkie_faults::ScheduleSpec;

use crate::options::{Key, RunSpec};
use crate::syntax::{Form, InvalidValue, Shorthand, Written};
use crate::values::Faults;

/// The value of an option as it is written in a file. Deserialize it with a [`Form`] as the seed.
#[derive(Debug)]
pub enum RawValue {
    /// The text of a single value, or of each element of a list.
    Texts(Vec<OsString>),
    /// An inline fault schedule.
    Schedule(Box<ScheduleSpec>),
}

impl RawValue {
    /// Returns the texts, with bytes that are not UTF-8 replaced. An inline schedule has none.
    #[must_use]
    pub fn texts(&self) -> Vec<String> {
        match self {
            RawValue::Texts(texts) => texts
                .iter()
                .map(|text| text.display().to_string())
                .collect(),
            RawValue::Schedule(_) => Vec::new(),
        }
    }

    /// Parses the value, and sets the option `key` of `spec` to it.
    ///
    /// # Errors
    /// Returns an error if the option does not accept the value.
    pub fn assign(self, key: Key, spec: &mut RunSpec) -> Result<(), InvalidValue> {
        match self {
            RawValue::Texts(texts) => spec.parse_option(key, &texts),
            RawValue::Schedule(schedule) => {
                spec.faults = Some(Faults::Schedule(schedule));
                Ok(())
            }
        }
    }

    fn single(text: impl ToString) -> RawValue {
        RawValue::Texts(vec![text.to_string().into()])
    }
}

impl<'de> DeserializeSeed<'de> for Form {
    type Value = RawValue;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<RawValue, D::Error> {
        // Build the visitors in separate functions that are not generic. With closures in this
        // generic function, each crate that reads a specification would compile the parser of
        // schedules again.
        match self {
            Form::Switch => bool::deserialize(deserializer).map(RawValue::single),
            Form::Single | Form::Choice(_) => {
                Text::deserialize(deserializer).map(|Text(text)| RawValue::Texts(vec![text]))
            }
            Form::List(shorthand) => list_visitor(shorthand)
                .deserialize(deserializer)
                .map(RawValue::Texts),
            Form::Schedule => schedule_visitor().deserialize(deserializer),
        }
    }
}

fn schedule_visitor<'de>() -> UntaggedEnumVisitor<'de, 'de, RawValue> {
    UntaggedEnumVisitor::new()
        .expecting("a path, or a table with a fault schedule")
        .string(|path| Ok(RawValue::single(path)))
        .map(|table| {
            let schedule = table.deserialize().map_err(strip_context)?;
            Ok(RawValue::Schedule(schedule))
        })
}

/// The text of a string, a number or a [`TextTable`].
struct Text(OsString);

/// A single value that a file presents as a table.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum TextTable {
    /// A path or an argument that is not UTF-8, which neither JSON nor TOML allows in a string.
    Bytes { bytes: Vec<u8> },
    /// A TOML date.
    Date(toml::value::Datetime),
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        text_visitor().deserialize(deserializer)
    }
}

fn text_visitor<'de>() -> UntaggedEnumVisitor<'de, 'de, Text> {
    const EXPECTED: &str = "a string or a number";
    UntaggedEnumVisitor::new()
        .expecting(EXPECTED)
        .string(|text| Ok(Text(text.into())))
        .i128(|number| Ok(Text(number.to_string().into())))
        .f64(|number| Ok(Text(number.to_string().into())))
        .map(|table| match table.deserialize() {
            Ok(TextTable::Bytes { bytes }) => Ok(Text(OsString::from_vec(bytes))),
            Ok(TextTable::Date(date)) => Ok(Text(date.to_string().into())),
            Err(_) => Err(de::Error::invalid_type(de::Unexpected::Map, &EXPECTED)),
        })
}

/// Returns a visitor that takes the elements of a list from an array, a single value, or the form
/// that `shorthand` allows.
fn list_visitor<'de>(shorthand: Shorthand) -> UntaggedEnumVisitor<'de, 'de, Vec<OsString>> {
    let mut visitor = UntaggedEnumVisitor::new()
        .expecting("a string, a number or an array of them")
        .string(move |text| match shorthand {
            Shorthand::Commas => Ok(text.split(',').map(OsString::from).collect()),
            Shorthand::None | Shorthand::Table | Shorthand::TableOfLists => Ok(vec![text.into()]),
        })
        .i128(|number| Ok(vec![number.to_string().into()]))
        .f64(|number| Ok(vec![number.to_string().into()]))
        .seq(|array| {
            let elements: Vec<Text> = array.deserialize().map_err(strip_context)?;
            Ok(elements.into_iter().map(|Text(text)| text).collect())
        });

    if shorthand == Shorthand::Table {
        visitor = visitor.map(|table| {
            let table: BTreeMap<String, Text> = table.deserialize().map_err(strip_context)?;
            let assignments = table.into_iter().map(|(key, Text(value))| {
                let mut assignment = OsString::from(format!("{key}="));
                assignment.push(value);
                assignment
            });
            Ok(assignments.collect())
        });
    } else if shorthand == Shorthand::TableOfLists {
        visitor = visitor.map(|table| {
            let table: BTreeMap<String, Texts> = table.deserialize().map_err(strip_context)?;
            let assignments = table.into_iter().map(|(key, Texts(values))| {
                let mut assignment = OsString::from(format!("{key}="));
                assignment.push(values.join(",".as_ref()));
                assignment
            });
            Ok(assignments.collect())
        });
    }
    visitor
}

/// An array of values, or a single one.
struct Texts(Vec<OsString>);

impl<'de> Deserialize<'de> for Texts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Texts, D::Error> {
        list_visitor(Shorthand::None)
            .deserialize(deserializer)
            .map(Texts)
    }
}

/// Reduces an error from inside an array or a table to its message.
///
/// `serde_untagged` converts nested errors to text, and `toml` appends lines of context to it.
#[must_use]
pub fn strip_context(error: serde_untagged::de::Error) -> serde_untagged::de::Error {
    de::Error::custom(error.to_string().lines().next().unwrap_or_default())
}

impl<'de> Deserialize<'de> for RunSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RunSpec, D::Error> {
        deserializer.deserialize_map(SpecVisitor)
    }
}

struct SpecVisitor;

impl<'de> Visitor<'de> for SpecVisitor {
    type Value = RunSpec;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a map of options")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<RunSpec, A::Error> {
        let mut spec = RunSpec::default();
        while let Some(name) = map.next_key::<String>()? {
            let Some(key) = Key::from_name(&name) else {
                return Err(de::Error::custom(format_args!("unknown option {name:?}")));
            };
            let value = map.next_value_seed(key.form())?;
            value.assign(key, &mut spec).map_err(|error| {
                de::Error::custom(format_args!("invalid {name} {:?}: {error}", error.text))
            })?;
        }
        Ok(spec)
    }
}

impl Serialize for RunSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        for &key in Key::ALL {
            let Some(written) = self.write_option(key) else {
                continue;
            };
            match &written[..] {
                [value] if !matches!(key.form(), Form::List(_)) => {
                    map.serialize_entry(key.name(), value)?;
                }
                elements => map.serialize_entry(key.name(), elements)?,
            }
        }
        map.end()
    }
}

impl Serialize for Written {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Written::Boolean(value) => serializer.serialize_bool(*value),
            Written::Integer(value) => serializer.serialize_u64(*value),
            Written::Text(text) => match text.to_str() {
                Some(text) => serializer.serialize_str(text),
                None => {
                    let bytes = text.as_bytes().to_vec();
                    TextTable::Bytes { bytes }.serialize(serializer)
                }
            },
            Written::Schedule(schedule) => schedule.serialize(serializer),
        }
    }
}
