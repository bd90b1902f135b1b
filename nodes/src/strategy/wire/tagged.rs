//! Serde wrappers that put the name of a struct or enum variant in a `type` field.
//!
//! `#[serde(tag = "type")]` has the same format, but it deserializes through a buffer that does not
//! support `RawValue` and rounds integers beyond 64 bits. [`from_str`] reads the text twice
//! instead: once for the `type`, and once for the fields.

use std::borrow::Cow;

use serde::de::value::StrDeserializer;
use serde::de::{
    self, DeserializeSeed, EnumAccess, IgnoredAny, Unexpected, VariantAccess, Visitor,
};
use serde::ser::{self, Impossible, SerializeStruct, SerializeStructVariant};
use serde::{Deserialize, Deserializer, Serialize, Serializer, forward_to_deserialize_any};
use serde_json::Error;
use swelkie_protocol::json::Str;

const TAG: &str = "type";

/// A value that serializes with a `type` field.
pub(crate) struct Tagged<'a, T>(pub &'a T);

impl<T: Serialize> Serialize for Tagged<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(TagSerializer(serializer))
    }
}

/// Deserializes the struct or enum variant that the object's `type` field names.
pub(crate) fn from_str<'de, T: Deserialize<'de>>(json: &'de str) -> Result<T, Error> {
    let mut deserializer = serde_json::Deserializer::from_str(json);
    let value = T::deserialize(TagDeserializer {
        tag: &tag_of(json)?,
        json: &mut deserializer,
    })?;
    deserializer.end()?;
    Ok(value)
}

/// Returns the `type` field of a JSON object.
pub(crate) fn tag_of(json: &str) -> Result<Cow<'_, str>, Error> {
    #[derive(Deserialize)]
    struct Header<'a> {
        #[serde(borrow)]
        r#type: Cow<'a, str>,
    }

    // If the tag comes first, as built-in nodes write it, read it without parsing the other fields.
    if let Some(rest) = json.strip_prefix(r#"{"type":"#) {
        let Str(tag) = Str::deserialize(&mut serde_json::Deserializer::from_str(rest))?;
        return Ok(tag);
    }

    Ok(serde_json::from_str::<Header>(json)?.r#type)
}

struct TagSerializer<S>(S);

/// Implements `Serializer` methods for the shapes that have no name or no named fields.
macro_rules! unsupported {
    ($($method:ident $(<$value:ident>)? ($($argument:ty),*) -> $ok:ty;)*) => {$(
        fn $method $(<$value: Serialize + ?Sized>)? (self, $(_: $argument),*) -> Result<$ok, S::Error> {
            Err(ser::Error::custom("expected a struct or an enum variant with named fields"))
        }
    )*};
}

impl<S: Serializer> Serializer for TagSerializer<S> {
    type Ok = S::Ok;
    type Error = S::Error;
    type SerializeMap = S::SerializeMap;
    type SerializeStruct = S::SerializeStruct;
    type SerializeStructVariant = VariantFields<S::SerializeStruct>;
    type SerializeSeq = Impossible<S::Ok, S::Error>;
    type SerializeTuple = Impossible<S::Ok, S::Error>;
    type SerializeTupleStruct = Impossible<S::Ok, S::Error>;
    type SerializeTupleVariant = Impossible<S::Ok, S::Error>;

    fn serialize_struct(
        self,
        name: &'static str,
        len: usize,
    ) -> Result<S::SerializeStruct, S::Error> {
        let mut fields = self.0.serialize_struct(name, len + 1)?;
        fields.serialize_field(TAG, name)?;
        Ok(fields)
    }

    fn serialize_unit_struct(self, name: &'static str) -> Result<S::Ok, S::Error> {
        self.serialize_struct(name, 0)?.end()
    }

    fn serialize_struct_variant(
        self,
        _enum: &'static str,
        _index: u32,
        variant: &'static str,
        len: usize,
    ) -> Result<Self::SerializeStructVariant, S::Error> {
        self.serialize_struct(variant, len).map(VariantFields)
    }

    fn serialize_unit_variant(
        self,
        _enum: &'static str,
        _index: u32,
        variant: &'static str,
    ) -> Result<S::Ok, S::Error> {
        self.serialize_unit_struct(variant)
    }

    /// Serde also calls this method for a struct variant that has a flattened field.
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _enum: &'static str,
        _index: u32,
        variant: &'static str,
        fields: &T,
    ) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct Object<'a, T: ?Sized> {
            r#type: &'static str,
            #[serde(flatten)]
            fields: &'a T,
        }

        let object = Object {
            r#type: variant,
            fields,
        };
        object.serialize(self.0)
    }

    /// A map has no name, so it must contain its own `type` entry.
    fn serialize_map(self, len: Option<usize>) -> Result<S::SerializeMap, S::Error> {
        self.0.serialize_map(len)
    }

    unsupported! {
        serialize_bool(bool) -> S::Ok;
        serialize_i8(i8) -> S::Ok;
        serialize_i16(i16) -> S::Ok;
        serialize_i32(i32) -> S::Ok;
        serialize_i64(i64) -> S::Ok;
        serialize_u8(u8) -> S::Ok;
        serialize_u16(u16) -> S::Ok;
        serialize_u32(u32) -> S::Ok;
        serialize_u64(u64) -> S::Ok;
        serialize_f32(f32) -> S::Ok;
        serialize_f64(f64) -> S::Ok;
        serialize_char(char) -> S::Ok;
        serialize_str(&str) -> S::Ok;
        serialize_bytes(&[u8]) -> S::Ok;
        serialize_unit() -> S::Ok;
        serialize_none() -> S::Ok;
        serialize_some<T>(&T) -> S::Ok;
        serialize_newtype_struct<T>(&'static str, &T) -> S::Ok;
        serialize_seq(Option<usize>) -> Self::SerializeSeq;
        serialize_tuple(usize) -> Self::SerializeTuple;
        serialize_tuple_struct(&'static str, usize) -> Self::SerializeTupleStruct;
        serialize_tuple_variant(&'static str, u32, &'static str, usize) -> Self::SerializeTupleVariant;
    }
}

/// Serializes the fields of an enum variant as the fields of a struct.
struct VariantFields<S>(S);

impl<S: SerializeStruct> SerializeStructVariant for VariantFields<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), S::Error> {
        self.0.serialize_field(name, value)
    }

    fn end(self) -> Result<S::Ok, S::Error> {
        self.0.end()
    }
}

/// Reads a JSON object whose `type` is already known. The derived code skips the `type` field like
/// any other unknown field.
struct TagDeserializer<'a, D> {
    tag: &'a str,
    json: D,
}

impl<D> TagDeserializer<'_, D> {
    fn expect_tag(&self, name: &str) -> Result<(), Error> {
        if self.tag != name {
            return Err(de::Error::invalid_value(Unexpected::Str(self.tag), &name));
        }
        Ok(())
    }
}

impl<'de, D: Deserializer<'de, Error = Error>> Deserializer<'de> for TagDeserializer<'_, D> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.json.deserialize_any(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.expect_tag(name)?;
        self.json.deserialize_map(visitor)
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.expect_tag(name)?;
        IgnoredAny::deserialize(self.json)?;
        visitor.visit_unit()
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_enum(self)
    }

    /// `RawValue` deserializes through this method.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.json.deserialize_newtype_struct(name, visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf
        option unit seq tuple tuple_struct map identifier ignored_any
    }
}

impl<'de, D: Deserializer<'de, Error = Error>> EnumAccess<'de> for TagDeserializer<'_, D> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        let variant = seed.deserialize(StrDeserializer::<Error>::new(self.tag))?;
        Ok((variant, self))
    }
}

impl<'de, D: Deserializer<'de, Error = Error>> VariantAccess<'de> for TagDeserializer<'_, D> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        IgnoredAny::deserialize(self.json).map(drop)
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(self.json)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _len: usize, visitor: V) -> Result<V::Value, Error> {
        Err(de::Error::invalid_type(Unexpected::Map, &visitor))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.json.deserialize_map(visitor)
    }
}
