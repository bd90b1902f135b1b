//! Puts virtual inode numbers and timestamps into the results of `stat`, `statx` and `getdents64`.
//! They come from the *record* that the tracer keeps for each file that a node has created or
//! changed.

use std::hash::BuildHasher as _;
use std::mem::offset_of;
use std::os::unix::fs::MetadataExt as _;

use libc::{dirent64, stat, statx};
use rustc_hash::FxBuildHasher;

use crate::system::calls::call::{Call, TimeFormat, field, set_field};
use crate::system::disk::Inode;
use crate::system::disk::inodes::{FileRecord, Inodes};
use crate::system::kernel::sys;
use crate::system::time::clock::SECOND;

/// A C struct with the status of a file.
#[derive(Clone, Copy)]
pub(super) enum Status {
    Stat,
    Statx,
}

/// The size of a [`Status`], and the offsets of its fields. All times have the layout of a
/// `timespec`, because the padding of a `statx_timestamp` is zero.
struct Layout {
    size: usize,
    mode: usize,
    number: usize,
    accessed: usize,
    modified: usize,
    changed: usize,
    born: Option<usize>,
}

impl Status {
    fn layout(self) -> Layout {
        match self {
            Status::Stat => Layout {
                size: size_of::<stat>(),
                mode: offset_of!(stat, st_mode),
                number: offset_of!(stat, st_ino),
                accessed: offset_of!(stat, st_atime),
                modified: offset_of!(stat, st_mtime),
                changed: offset_of!(stat, st_ctime),
                born: None,
            },
            Status::Statx => Layout {
                size: size_of::<statx>(),
                mode: offset_of!(statx, stx_mode),
                number: offset_of!(statx, stx_ino),
                accessed: offset_of!(statx, stx_atime),
                modified: offset_of!(statx, stx_mtime),
                changed: offset_of!(statx, stx_ctime),
                born: Some(offset_of!(statx, stx_btime)),
            },
        }
    }

    fn device(self, bytes: &[u8]) -> u64 {
        match self {
            Status::Stat => u64::from_le_bytes(field(bytes, offset_of!(stat, st_dev))),
            Status::Statx => libc::makedev(
                u32::from_le_bytes(field(bytes, offset_of!(statx, stx_dev_major))),
                u32::from_le_bytes(field(bytes, offset_of!(statx, stx_dev_minor))),
            ),
        }
    }
}

/// Replaces the inode number and the times in the `status` at `address`, if the file has a record.
pub(super) fn replace_status(inodes: &mut Inodes, call: &Call, address: u64, status: Status) {
    let layout = status.layout();
    let mut bytes = vec![0; layout.size];
    if !sys::read(call.tid, address, &mut bytes) {
        return;
    }

    let inode = Inode {
        device: status.device(&bytes),
        number: u64::from_le_bytes(field(&bytes, layout.number)),
    };
    let mode = u16::from_le_bytes(field(&bytes, layout.mode));
    if let Some(record) = inodes.get(inode, mode.into()) {
        apply_record(&mut bytes, &layout, record, inodes.real_start);
        call.write(address, &bytes);
    }
}

/// Stores `record` in the `bytes` of a status, but keeps the times that a program has chosen.
fn apply_record(bytes: &mut [u8], layout: &Layout, record: FileRecord, real_start: u64) {
    const DAY: u64 = 86_400 * SECOND;

    let accessed = read_time(bytes, layout.accessed);
    let modified = read_time(bytes, layout.modified);
    let changed = read_time(bytes, layout.changed);

    // Replace the modification time only if the kernel has set it during the run. In that case, it
    // is not after the change time, which the kernel sets too.
    if (real_start..=changed).contains(&modified) {
        write_time(bytes, layout.modified, record.modified);
    }
    // Likewise for the access time. A read updates only that time, so it may be after the change
    // time, but no run lasts long enough for the difference to reach a day.
    if (real_start..changed + DAY).contains(&accessed) {
        write_time(bytes, layout.accessed, record.accessed);
    }
    write_time(bytes, layout.changed, record.modified);

    if let Some(birth) = record.birth {
        set_field(bytes, layout.number, &birth.number.to_le_bytes());
        if let Some(offset) = layout.born {
            write_time(bytes, offset, birth.time);
        }
    }
}

fn read_time(bytes: &[u8], offset: usize) -> u64 {
    TimeFormat::Timespec.decode(field(bytes, offset))
}

fn write_time(bytes: &mut [u8], offset: usize, nanos: u64) {
    set_field(bytes, offset, &TimeFormat::Timespec.encode(nanos));
}

/// Replaces the inode numbers and the order of the entries in the `len` bytes that `getdents64` has
/// stored, if the directory has a record.
///
/// The real order depends on the file system, and often on its secret hash key. The entries are
/// therefore ordered by a fixed hash of their names. Sorting them by name would hide the bugs of
/// programs that assume a sorted listing.
pub(super) fn replace_entries(inodes: &mut Inodes, call: &Call, len: usize) {
    /// The distance in bits between `d_type` and the same type in a mode.
    const TYPE_SHIFT: u32 = 12;

    let Some(directory) = call.fd_metadata(call.int_argument(0)) else {
        return;
    };
    let mut bytes = vec![0; len];
    let has_record = inodes.get(Inode::of(&directory), libc::S_IFDIR).is_some();
    if !has_record || !sys::read(call.tid, call.argument(1), &mut bytes) {
        return;
    }

    // Reorder the entries but not their `d_off` fields, so that the last `d_off` still leads to the
    // next batch.
    let mut entries = split_entries(&bytes);
    let positions: Vec<[u8; 8]> = entries
        .iter()
        .map(|entry| field(entry, offset_of!(dirent64, d_off)))
        .collect();
    entries.sort_by_cached_key(|entry| rank(entry));

    for (entry, position) in entries.iter_mut().zip(positions) {
        set_field(entry, offset_of!(dirent64, d_off), &position);

        let inode = Inode {
            device: directory.dev(),
            number: u64::from_le_bytes(field(entry, offset_of!(dirent64, d_ino))),
        };
        let mode = u32::from(entry[offset_of!(dirent64, d_type)]) << TYPE_SHIFT;
        if let Some(birth) = inodes.get(inode, mode).and_then(|record| record.birth) {
            let number = birth.number.to_le_bytes();
            set_field(entry, offset_of!(dirent64, d_ino), &number);
        }
    }
    call.write(call.argument(1), &entries.concat());
}

/// Splits the result of `getdents64` into its instances of `struct dirent64`.
fn split_entries(mut bytes: &[u8]) -> Vec<Vec<u8>> {
    const MIN_LEN: usize = offset_of!(dirent64, d_name);

    let mut entries = Vec::new();
    while bytes.len() >= MIN_LEN {
        let len = u16::from_le_bytes(field(bytes, offset_of!(dirent64, d_reclen)));
        let (entry, rest) = bytes.split_at(usize::from(len).clamp(MIN_LEN, bytes.len()));
        entries.push(entry.to_vec());
        bytes = rest;
    }
    entries
}

/// Returns the key by which a directory entry is sorted.
fn rank(entry: &[u8]) -> u64 {
    let mut pieces = entry[offset_of!(dirent64, d_name)..].split(|&byte| byte == 0);
    match pieces.next().unwrap_or_default() {
        b"." => 0,
        b".." => 1,
        name => FxBuildHasher.hash_one(name),
    }
}
