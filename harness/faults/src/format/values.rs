//! Generic wrappers for the values in a schedule file.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::value::SeqAccessDeserializer;
use serde::de::{self, IntoDeserializer as _, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use swelkie_protocol::Synced;
use swelkie_protocol::diagnostic::Span;

/// A value with its location in the file: a [`toml::Spanned`] that implements [`JsonSchema`].
///
/// Create one with [`From`]. Comparisons ignore the location.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Spanned<T>(toml::Spanned<T>);

impl<T> Spanned<T> {
    pub(crate) fn new(span: Span, value: T) -> Spanned<T> {
        Spanned(toml::Spanned::new(span, value))
    }

    pub(crate) fn span(&self) -> Span {
        self.0.span()
    }

    /// Returns the value.
    pub fn get_ref(&self) -> &T {
        self.0.get_ref()
    }

    pub(crate) fn into_inner(self) -> T {
        self.0.into_inner()
    }

    /// Converts the value and keeps its location.
    pub(crate) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Spanned<U> {
        Spanned::new(self.span(), convert(self.into_inner()))
    }
}

/// Wraps a value that was not read from a file, and so has no location.
impl<T> From<T> for Spanned<T> {
    fn from(value: T) -> Spanned<T> {
        Spanned::new(0..0, value)
    }
}

impl<T: JsonSchema> JsonSchema for Spanned<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }
}

/// `true`, `false` or `"preferred"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = r#"expected `true`, `false` or "preferred""#)]
#[schemars(inline)]
pub enum SyncedValue {
    /// Whether the data must have been synced.
    Required(bool),
    /// Synced data if there is any.
    Keyword(SyncedKeyword),
}

/// The string that `synced` accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum SyncedKeyword {
    /// Falls back to a file that was never synced.
    Preferred,
}

impl From<SyncedValue> for Synced {
    fn from(value: SyncedValue) -> Synced {
        match value {
            SyncedValue::Required(false) => Synced::Ignored,
            SyncedValue::Required(true) => Synced::Required,
            SyncedValue::Keyword(SyncedKeyword::Preferred) => Synced::Preferred,
        }
    }
}

impl From<Synced> for SyncedValue {
    fn from(synced: Synced) -> SyncedValue {
        match synced {
            Synced::Ignored => SyncedValue::Required(false),
            Synced::Required => SyncedValue::Required(true),
            Synced::Preferred => SyncedValue::Keyword(SyncedKeyword::Preferred),
        }
    }
}

/// A single string, or an array of strings.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline)]
pub enum OneOrMany<T> {
    /// A single value.
    One(T),
    /// An array of values.
    List(Vec<Spanned<T>>),
}

/// Converts a single name, or a keyword.
impl From<&str> for OneOrMany<String> {
    fn from(name: &str) -> OneOrMany<String> {
        OneOrMany::One(name.to_owned())
    }
}

/// Converts a list of names.
impl<S: Into<String>> From<Vec<S>> for OneOrMany<String> {
    fn from(names: Vec<S>) -> OneOrMany<String> {
        let names = names.into_iter().map(|name| Spanned::from(name.into()));
        OneOrMany::List(names.collect())
    }
}

/// Converts a list of names.
impl<S: Into<String>, const N: usize> From<[S; N]> for OneOrMany<String> {
    fn from(names: [S; N]) -> OneOrMany<String> {
        OneOrMany::from(Vec::from(names))
    }
}

impl<T: Clone> Spanned<OneOrMany<T>> {
    /// Returns the elements with their locations.
    pub(crate) fn to_list(&self) -> Vec<Spanned<T>> {
        match self.get_ref() {
            OneOrMany::One(value) => vec![Spanned::new(self.span(), value.clone())],
            OneOrMany::List(values) => values.clone(),
        }
    }
}

// Implemented by hand, because the derived code for an untagged enum would lose the locations of
// the elements and their error messages.
impl<'de, T: Deserialize<'de>> Deserialize<'de> for OneOrMany<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OneOrManyVisitor(PhantomData))
    }
}

struct OneOrManyVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for OneOrManyVisitor<T> {
    type Value = OneOrMany<T>;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a string or an array of strings")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Self::Value, E> {
        T::deserialize(text.into_deserializer()).map(OneOrMany::One)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, elements: A) -> Result<Self::Value, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(elements)).map(OneOrMany::List)
    }
}
