//! The damage that a simulated disk does to a file.

use std::fmt;
use std::num::NonZeroU8;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::text::{excerpt, list};

/// The number of characters that are shown of a path, which the node controls.
const MAX_PATH: usize = 120;

/// The parameters of a `corrupt` fault. Those that are not set are chosen at random for each node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Corruption {
    /// The kind of damage.
    pub mode: DamageMode,
    /// The pattern that selects the candidate files, of which one is damaged. With `None`, every
    /// file is a candidate.
    pub file: Option<FileGlob>,
    /// The position in bytes. A negative position counts backward from the end of the file,
    /// ignoring trailing zero bytes. For example, position -1 is the last nonzero byte.
    pub offset: Option<i64>,
    /// The bits that [`DamageMode::Flip`] inverts.
    pub bits: Option<NonZeroU8>,
    /// The rule that keeps the position away from the latest writes to the file.
    pub synced: Synced,
}

/// A rule that keeps damage away from the latest writes to a file. A correct node may mistake
/// damage there for a torn write, and discard the data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Synced {
    /// Any position qualifies.
    #[default]
    Ignored,
    /// The position must have been synced before the last synced write to its file.
    Required,
    /// Like [`Synced::Required`], but with a fallback if no file has such a position: in a file
    /// that was never synced, any position before the last write qualifies.
    Preferred,
}

/// How well the files of a node suit a [`Corruption`]. The variants are ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Suitability {
    /// Some position in a file meets all conditions of the corruption.
    Full,
    /// Only the fallback of [`Synced::Preferred`] qualifies.
    NeverSynced,
}

/// A way to damage a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DamageMode {
    /// Inverts bits of the byte at the offset.
    #[default]
    Flip,
    /// Removes the bytes from the offset on.
    Truncate,
    /// Replaces the block of 4 KiB that contains the offset with zeros.
    Zero,
}

/// A pattern for paths relative to a data directory, such as `*.wal`. A `*` also matches `/`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String", into = "String")]
#[schemars(with = "String", inline)]
pub struct FileGlob(glob::Pattern);

impl FileGlob {
    /// Creates the pattern that matches only `path`.
    #[must_use]
    pub fn exact(path: &str) -> FileGlob {
        let escaped = glob::Pattern::escape(path);
        FileGlob(glob::Pattern::new(&escaped).expect("an escaped pattern is valid"))
    }

    /// Returns `true` if the pattern matches all of `path`.
    #[must_use]
    pub fn matches(&self, path: &str) -> bool {
        self.0.matches(path)
    }
}

impl TryFrom<String> for FileGlob {
    type Error = String;

    fn try_from(text: String) -> Result<FileGlob, String> {
        match glob::Pattern::new(&text) {
            Ok(pattern) => Ok(FileGlob(pattern)),
            Err(error) => Err(format!("invalid glob: {}", error.msg)),
        }
    }
}

impl From<FileGlob> for String {
    fn from(glob: FileGlob) -> String {
        glob.0.to_string()
    }
}

/// The damage that a file has suffered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Damage {
    /// The file, relative to the data directory. It is not escaped for display.
    pub file: String,
    /// The position in bytes.
    pub offset: u64,
    /// The change at that position.
    #[serde(flatten)]
    pub change: FileChange,
}

/// The effect of a [`DamageMode`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "mode", rename_all = "kebab-case")]
pub enum FileChange {
    /// One byte has changed.
    Flip {
        /// The previous value.
        from: u8,
        /// The new value.
        to: u8,
    },
    /// The file now ends at the offset.
    Truncate {
        /// The number of bytes that were removed.
        bytes: u64,
    },
    /// Zeros have replaced a block.
    Zero {
        /// The offset of the block.
        start: u64,
        /// The length of the block, which the end of the file may cut short.
        bytes: u64,
    },
}

/// The reason why a [`Corruption`] has damaged no file. The variants are ordered by how close the
/// corruption came to finding something to damage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Intact {
    /// No file matches. These are the paths of those that exist, not escaped for display.
    NoMatch(Vec<String>),
    /// The matching files have only zeros, or nothing to damage at the offset.
    NoData,
    /// [`Synced::Required`] rules out the data of the matching files.
    NotSynced,
    /// [`Synced::Preferred`] rules out the data of the matching files.
    OnlyLastWrites,
}

impl Corruption {
    /// Returns a copy of this corruption that repeats `damage`: the file, the offset and the bits
    /// are taken from `damage`, and `mode` and `synced` stay the same.
    #[must_use]
    pub fn pinned_to(&self, damage: &Damage) -> Corruption {
        Corruption {
            file: Some(FileGlob::exact(&damage.file)),
            offset: Some(damage.offset.cast_signed()),
            bits: match damage.change {
                FileChange::Flip { from, to } => NonZeroU8::new(from ^ to),
                FileChange::Truncate { .. } | FileChange::Zero { .. } => None,
            },
            ..self.clone()
        }
    }
}

/// Formats the parameters, such as `(flip in *.wal at byte 12)`.
impl fmt::Display for Corruption {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("(")?;
        self.mode.serialize(&mut *f)?;
        if let Some(file) = &self.file {
            write!(f, " in {}", excerpt(file.0.as_str(), MAX_PATH))?;
        }
        if let Some(offset) = self.offset {
            write!(f, " at byte {offset}")?;
        }
        f.write_str(")")
    }
}

/// Formats a clause such as `byte 12 of log was flipped from 0x31 to 0x30`.
impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let file = excerpt(&self.file, MAX_PATH);
        // Print the offset without thousands separators, so that it can be copied into a schedule.
        let offset = self.offset;
        match self.change {
            FileChange::Flip { from, to } => write!(
                f,
                "byte {offset} of {file} was flipped from {from:#04x} to {to:#04x}"
            ),
            FileChange::Truncate { bytes } => {
                let length = offset + bytes;
                write!(f, "the length of {file} was cut from {length} to {offset}")
            }
            FileChange::Zero { start, bytes } => {
                let last = start + bytes - 1;
                write!(f, "bytes {start} to {last} of {file} were zeroed")
            }
        }
    }
}

/// Formats a clause about the files of a node.
impl fmt::Display for Intact {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        const MAX_LISTED: usize = 5;

        match self {
            Intact::NoMatch(paths) if paths.is_empty() => {
                f.write_str("its data directory, $SWELKIE_DATA, has no files")
            }
            Intact::NoMatch(paths) => {
                let paths: Vec<String> = paths.iter().map(|path| excerpt(path, MAX_PATH)).collect();
                write!(f, "no file matches; it has {}", list(&paths, MAX_LISTED))
            }
            Intact::NoData => f.write_str("no matching file has data to damage there"),
            Intact::NotSynced => f.write_str(
                "no matching file has data there that precedes its last synced write, and other \
                 damage would look like a torn write",
            ),
            Intact::OnlyLastWrites => f.write_str(
                "no matching file has data there but that of its last writes, where damage would \
                 look like a torn write",
            ),
        }
    }
}
