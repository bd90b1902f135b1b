//! Counts the messages between nodes by their `type`, to show where the cost of a design goes.

use std::borrow::Cow;

use swelkie_protocol::Body;

use super::Volume;

/// The number of types that are counted, and the length of the longest one. A node may put an id or
/// a whole value into the `type` of each message.
const MAX_TYPES: usize = 64;
const MAX_TYPE_BYTES: usize = 100;

/// The volume of each type of message, in the order in which the types were first sent.
#[derive(Clone, Debug, Default)]
pub(super) struct VolumeByType(Vec<(String, Volume)>);

impl VolumeByType {
    /// Counts a message, unless it has no type or exceeds a limit.
    pub(super) fn record(&mut self, body: &Body) {
        let known = self
            .0
            .iter_mut()
            .find(|(name, _)| starts_with_type(body, name));
        if let Some((_, volume)) = known {
            volume.add(body.len());
            return;
        }

        let name = body.header().map_or(Cow::from(""), |header| header.kind);
        let index = match self.0.iter().position(|(known, _)| *known == name) {
            Some(index) => index,
            None if self.0.len() < MAX_TYPES && (1..=MAX_TYPE_BYTES).contains(&name.len()) => {
                self.0.push((name.into_owned(), Volume::default()));
                self.0.len() - 1
            }
            None => return,
        };
        self.0[index].1.add(body.len());
    }

    /// Iterates over the types and their volumes.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, Volume)> {
        self.0.iter().map(|(name, volume)| (name.as_str(), *volume))
    }
}

/// Returns `true` if the first field of `body` is the type `name`. That is the case for most nodes,
/// and saves parsing each of their messages.
fn starts_with_type(body: &Body, name: &str) -> bool {
    let rest = body.as_bytes().strip_prefix(br#"{"type":""#);
    rest.and_then(|rest| rest.strip_prefix(name.as_bytes()))
        .is_some_and(|rest| rest.starts_with(b"\""))
        // A backslash in the body starts an escape, and is not a part of the name.
        && !name.contains('\\')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn type_is_found_wherever_it_stands() {
        let mut types = VolumeByType::default();
        for text in [
            r#"{"type":"a"}"#,
            r#"{"type":"a","n":1}"#,
            r#"{"type":"a_ok"}"#,
            r#"{"inner":{"type":"a"},"type":"a_ok"}"#,
            r#"{"type":"\u0061"}"#,
            r#"{"type":7}"#,
            "{}",
        ] {
            types.record(&Body::concat(&[text]));
        }
        let totals: Vec<_> = types
            .iter()
            .map(|(name, sum)| (name, sum.messages, sum.bytes))
            .collect();
        assert_eq!(totals, [("a", 3, 12 + 18 + 17), ("a_ok", 2, 15 + 36)]);
    }

    #[test]
    fn number_of_types_is_bounded() {
        let mut types = VolumeByType::default();
        for id in 0..1000 {
            types.record(&Body::concat(&[&format!(r#"{{"type":"t{id}"}}"#)]));
        }
        assert_eq!(types.iter().count(), MAX_TYPES);
    }
}
