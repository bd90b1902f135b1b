//! Classifies the messages between nodes, so that a fault can target one kind of message. JSON
//! messages are classified by `type`, and data on sockets by port and leading bytes.
//!
//! Most protocols put the type of a message near its start, after constants, lengths or checksums.
//! The first byte that varies among only a few values is therefore taken as a *tag*. A wrong guess
//! is harmless, because a tag only decides which messages a fault strikes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use itertools::Itertools as _;
use serde::Deserialize;
use swelkie_faults::Pattern;
use swelkie_protocol::Time;

/// The ports that the simulation assigns to clients, which differ from run to run.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=60_999;
/// The number of leading bytes that the journal preserves exactly.
const HEAD_LEN: usize = 32;
/// The largest number of tags on one channel.
const MAX_TAGS: usize = 16;
/// A byte is taken as a tag only if there are at least this many segments per distinct value. With
/// fewer segments, the values may be arbitrary data.
const SEGMENTS_PER_TAG: usize = 4;
/// The minimum number of consecutive letters that count as a word, and not as binary data.
const MIN_WORD_LEN: usize = 3;

/// A class of messages that a fault can select.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MessageKind {
    /// The messages with this `type`.
    Typed(String),
    /// The data on a channel. If there is a tag, only the data with that tag.
    Socket(Channel, Option<Tag>),
}

/// The socket traffic to or from one well-known port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct Channel {
    #[serde(rename = "type")]
    transport: String,
    src_port: Option<u16>,
    dest_port: Option<u16>,
}

/// The part of some data that seems to name its type.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tag {
    Byte {
        offset: usize,
        value: u8,
    },
    /// A word, with any punctuation that delimits it.
    Word(String),
}

impl From<&str> for MessageKind {
    fn from(message_type: &str) -> MessageKind {
        MessageKind::Typed(message_type.to_owned())
    }
}

impl MessageKind {
    /// Returns the pattern that selects these messages.
    pub(crate) fn pattern(&self) -> Pattern {
        let (channel, tag) = match self {
            MessageKind::Typed(message_type) => return Pattern::of_type(message_type),
            MessageKind::Socket(channel, tag) => (channel, tag),
        };

        let mut fields = toml::Table::new();
        fields.insert("type".into(), channel.transport.as_str().into());
        for (key, port) in [
            ("src_port", channel.src_port),
            ("dest_port", channel.dest_port),
        ] {
            if let Some(port) = port {
                fields.insert(key.into(), i64::from(port).into());
            }
        }
        match tag {
            Some(Tag::Byte { offset, value }) => {
                let digits = format!("{}{value:02x}", "??".repeat(*offset));
                fields.insert("hex".into(), digits.into());
            }
            Some(Tag::Word(word)) => {
                fields.insert("text".into(), word.as_str().into());
            }
            None => {}
        }
        Pattern::try_from(fields).expect("JSON has strings and integers")
    }
}

/// One write or datagram between two nodes.
#[derive(Debug)]
pub(super) struct Segment {
    channel: Channel,
    head: Vec<u8>,
    pub transmission: Transmission,
}

/// The circumstances in which one node sent something to another.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Transmission {
    /// The indices of the sender and the recipient.
    pub link: [usize; 2],
    pub time: Time,
    /// `true` if the message directly followed a delivery from its recipient.
    pub is_response: bool,
    /// `true` if no message from any node prompted the message.
    pub is_from_timer: bool,
}

/// The body of a segment in the journal.
#[derive(Deserialize)]
struct Description {
    #[serde(flatten)]
    channel: Channel,
    text: String,
    hex: Option<String>,
}

impl Segment {
    /// Reads the `body` under which a segment appears in the journal.
    pub(super) fn parse(body: &[u8], transmission: Transmission) -> Option<Segment> {
        let Description {
            mut channel,
            text,
            hex,
        } = serde_json::from_slice(body).ok()?;
        channel
            .dest_port
            .take_if(|port| EPHEMERAL_PORTS.contains(port));
        channel
            .src_port
            .take_if(|port| channel.dest_port.is_some() || EPHEMERAL_PORTS.contains(port));

        let head = match hex {
            Some(hex) => (0..hex.len())
                .step_by(2)
                .map(|start| u8::from_str_radix(hex.get(start..start + 2)?, 16).ok())
                .collect::<Option<_>>()?,
            None => text.bytes().take(HEAD_LEN).collect(),
        };
        Some(Segment {
            channel,
            head,
            transmission,
        })
    }

    /// Returns the word that includes or ends at `offset`, or else the byte there.
    fn tag_at(&self, offset: usize) -> Option<Tag> {
        let head = &self.head;
        let value = *head.get(offset)?;
        let mut start = offset - word_len(head[..offset].iter().rev());
        let mut end = offset + word_len(head[offset..].iter());
        let is_text = value.is_ascii_graphic() || value.is_ascii_whitespace();
        if end - start < MIN_WORD_LEN || !is_text {
            return Some(Tag::Byte { offset, value });
        }

        // Include the surrounding punctuation, so that the tag `"vote"` does not match `"vote_ok"`.
        start -= usize::from(head[..start].last().is_some_and(u8::is_ascii_punctuation));
        end += usize::from(head.get(end).is_some_and(u8::is_ascii_punctuation));
        Some(Tag::Word(
            String::from_utf8_lossy(&head[start..end]).into_owned(),
        ))
    }
}

fn word_len<'a>(bytes: impl Iterator<Item = &'a u8>) -> usize {
    bytes
        .take_while(|byte| byte.is_ascii_alphabetic() || **byte == b'_')
        .count()
}

/// The offset of the tag on each channel that has one.
pub(super) struct TagOffsets(BTreeMap<Channel, usize>);

impl TagOffsets {
    /// Infers the offsets from the segments of one run.
    pub(super) fn infer<'a>(segments: impl Iterator<Item = &'a Segment>) -> TagOffsets {
        let mut by_channel: BTreeMap<&Channel, Vec<&Segment>> = BTreeMap::new();
        for segment in segments {
            by_channel
                .entry(&segment.channel)
                .or_default()
                .push(segment);
        }

        let mut offsets = BTreeMap::new();
        for (channel, segments) in by_channel {
            if let Some(offset) = (0..HEAD_LEN).find(|&offset| has_tag_at(&segments, offset)) {
                offsets.insert(channel.clone(), offset);
            }
        }
        TagOffsets(offsets)
    }

    /// Returns the kind of `segment`, or `None` if it is too short for the tag of its channel.
    pub(super) fn classify(&self, segment: &Segment) -> Option<MessageKind> {
        let tag = match self.0.get(&segment.channel) {
            Some(&offset) => Some(segment.tag_at(offset)?),
            None => None,
        };
        Some(MessageKind::Socket(segment.channel.clone(), tag))
    }
}

/// Returns `true` if the bytes at `offset` look like the types of `segments`, which are in order.
fn has_tag_at(segments: &[&Segment], offset: usize) -> bool {
    let mut tags = BTreeSet::new();
    let mut by_link: BTreeMap<[usize; 2], Vec<u8>> = BTreeMap::new();
    for segment in segments {
        if let Some(&value) = segment.head.get(offset) {
            tags.extend(segment.tag_at(offset));
            by_link
                .entry(segment.transmission.link)
                .or_default()
                .push(value);
        }
    }

    let count: usize = by_link.values().map(Vec::len).sum();
    let has_few_values = (2..=MAX_TAGS.min(count / SEGMENTS_PER_TAG)).contains(&tags.len());
    let is_number = by_link.values().flatten().any(u8::is_ascii_digit);
    // Require some value to come back after a different one. That rules out fields such as an
    // address, a restart count or a Raft term, which never return to an earlier value on one link.
    let recurs = by_link
        .values()
        .any(|values| !values.iter().dedup().all_unique());
    2 * count > segments.len() && has_few_values && recurs && !is_number
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the values that the patterns for some datagrams have for `key`, `text` or `hex`.
    fn tags(key: &str, data: impl Fn(usize) -> String) -> Vec<String> {
        let segments = (0..40)
            .map(|index| {
                let mut body =
                    json!({"type": "udp", "src_port": 40_000 + index, "dest_port": 7, "text": ""});
                body[key] = data(index).into();
                Segment::parse(body.to_string().as_bytes(), Transmission::default()).unwrap()
            })
            .collect_vec();

        let offsets = TagOffsets::infer(segments.iter());
        let kinds: BTreeSet<_> = segments
            .iter()
            .filter_map(|segment| offsets.classify(segment))
            .collect();
        kinds
            .iter()
            .filter_map(|kind| Some(kind.pattern().fields().get(key)?.as_str()?.to_owned()))
            .collect()
    }

    #[test]
    fn tag_follows_constants_sequence_numbers_and_terms() {
        let found = tags("hex", |index| {
            format!("ff{index:02x}{:02x}{:02x}", index / 10, index % 2)
        });
        assert_eq!(found, ["??????00", "??????01"]);
    }

    #[test]
    fn tag_of_text_is_a_whole_word() {
        let words = ["ping", "vote", "vote_ok"];
        let found = tags("text", |index| {
            format!("[{},'{}']", index % 2, words[index % 3])
        });
        assert_eq!(found, ["'ping'", "'vote'", "'vote_ok'"]);
    }
}
