//! The values of the `[groups]` table.

use std::fmt;

use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use super::values::Spanned;
use crate::pattern::Pattern;

/// A group whose node is determined each time a fault starts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct DynamicGroupTable {
    /// Selects the node that most recently sent a message whose body contains these fields.
    pub last_sent: Pattern,
}

/// The members of a group: a list of names, or a rule that is evaluated during the run.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum GroupValue {
    /// A list of names.
    List(Vec<Spanned<String>>),
    /// A rule that selects a node during the run.
    Dynamic(DynamicGroupTable),
}

// Implemented by hand, because the derived code for an untagged enum would lose the locations of
// the elements and their error messages.
impl<'de> Deserialize<'de> for GroupValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(GroupVisitor)
    }
}

struct GroupVisitor;

impl<'de> Visitor<'de> for GroupVisitor {
    type Value = GroupValue;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(r#"an array of names, or a table such as { last-sent = { type = "ping" } }"#)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, elements: A) -> Result<GroupValue, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(elements)).map(GroupValue::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<GroupValue, A::Error> {
        DynamicGroupTable::deserialize(MapAccessDeserializer::new(fields)).map(GroupValue::Dynamic)
    }
}
