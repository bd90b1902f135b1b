//! Descriptions of the changes that a power failure has undone.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use swelkie_protocol::text::{counted, excerpt};

use super::{Change, EntryChange, FileId, Record, Sequenced};

/// Describes the `lost` changes to the file `name`. Returns `None` if they wrote no bytes.
pub(super) fn describe_lost_writes(lost: &[Sequenced<Change>], name: &str) -> Option<String> {
    let lost_bytes: usize = lost.iter().map(|change| change.item.written_bytes()).sum();
    if lost_bytes == 0 {
        return None;
    }

    Some(describe_lost_bytes(lost_bytes, name))
}

/// Describes the loss of `count` bytes that were written to the file `name`.
pub(crate) fn describe_lost_bytes(count: usize, name: &str) -> String {
    let bytes = counted(count as u64, "byte", "bytes");
    let verb = if count == 1 { "was" } else { "were" };
    format!("{bytes} written to {name} {verb} lost")
}

impl Record {
    /// Names the operation. Returns `None` if it concerns a file that is not among `names`.
    pub(super) fn describe(&self, names: &BTreeMap<FileId, &Path>) -> Option<String> {
        match self {
            Record::Entries(difference) => Some(describe_operation(difference)),
            Record::Resize(id) => Some(format!("truncation of {}", display(names.get(id)?))),
        }
    }
}

impl EntryChange {
    /// Returns `true` if the entry now refers to a file to which it did not refer before.
    fn links(&self) -> bool {
        self.new
            .as_ref()
            .is_some_and(|entry| Some(&entry.target) != self.old_target.as_ref())
    }

    fn name(&self) -> String {
        if self.path.as_os_str().is_empty() {
            "the data directory".to_owned()
        } else {
            display(&self.path)
        }
    }
}

/// Names the directory operation that caused `difference`, which is not empty.
fn describe_operation(difference: &[EntryChange]) -> String {
    let removed = difference.iter().find(|change| change.new.is_none());
    let mut linked = difference.iter().filter(|change| change.links());

    match (removed, linked.next()) {
        (Some(from), Some(to)) => format!("rename of {} to {}", from.name(), to.name()),
        (Some(removed), None) => format!("removal of {}", removed.name()),
        (None, Some(first)) => match linked.next() {
            Some(second) if first.old_target.is_some() && second.old_target.is_some() => {
                format!("exchange of {} and {}", first.name(), second.name())
            }
            _ => format!("creation of {}", first.name()),
        },
        (None, None) => format!("change of the attributes of {}", difference[0].name()),
    }
}

/// Shortens and escapes a path, which the node controls.
pub(crate) fn display(path: &Path) -> String {
    excerpt(path.as_os_str().as_bytes(), 60)
}
