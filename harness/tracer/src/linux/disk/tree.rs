//! Reads and writes the files of a data directory on the host.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{
    FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, lchown, symlink,
};
use std::path::{Path, PathBuf};

use rustix::buffer::spare_capacity;
use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps, XattrFlags};
use rustix::io::Errno;

use super::contents::Contents;
use super::model::{Attributes, Entry, FileId, Survivors, Target, Times};
use crate::system::kernel::sys;

/// The name that is displayed for a file that was created with `O_TMPFILE`.
pub(super) const UNNAMED: &str = "(unnamed)";

/// The identity of a file on the host.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Inode {
    pub(crate) device: u64,
    pub(crate) number: u64,
}

impl Inode {
    pub(crate) fn of(file: &Metadata) -> Inode {
        Inode {
            device: file.dev(),
            number: file.ino(),
        }
    }
}

/// Replaces the name that procfs shows for an `O_TMPFILE`, which differs between runs.
pub(super) fn without_inode_number(mut path: PathBuf, file: &Metadata) -> PathBuf {
    if path.ends_with(format!("#{} (deleted)", file.ino())) {
        path.set_file_name(UNNAMED);
    }
    path
}

/// Calls `visit` with the path and metadata of `path` and of everything below it, in sorted order.
pub(crate) fn walk(
    path: &Path,
    visit: &mut impl FnMut(&Path, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    const READ_AND_SEARCH: u32 = 0o500;

    let metadata = path.symlink_metadata()?;
    visit(path, &metadata)?;
    if !metadata.is_dir() {
        return Ok(());
    }

    with_permission(path, &metadata, READ_AND_SEARCH, || {
        let mut children = fs::read_dir(path)?
            .map(|entry| Ok(entry?.path()))
            .collect::<io::Result<Vec<_>>>()?;
        children.sort();
        children.iter().try_for_each(|child| walk(child, visit))
    })
}

/// Like [`walk`], for the path `root` relative to `directory`, which need not exist. `visit` gets each
/// path both as an absolute and as a relative one.
pub(super) fn walk_subtree(
    directory: &Path,
    root: &Path,
    mut visit: impl FnMut(&Path, &Path, &Metadata) -> io::Result<()>,
) -> io::Result<()> {
    // Avoid `join`, which appends a slash if `root` is empty. A trailing slash would make the
    // lookup follow a symbolic link.
    let start: PathBuf = directory.components().chain(root.components()).collect();
    match start.symlink_metadata() {
        // The node may have replaced its directory.
        Ok(metadata) if start == directory && !metadata.is_dir() => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        _ => walk(&start, &mut |path, metadata| {
            let relative = path.strip_prefix(directory);
            visit(path, relative.expect("the walk stays below"), metadata)
        }),
    }
}

/// Runs `action` with the permission `bits` on a file, even if the node has removed them.
fn with_permission<T>(
    path: &Path,
    metadata: &Metadata,
    bits: u32,
    action: impl FnOnce() -> io::Result<T>,
) -> io::Result<T> {
    if metadata.mode() & bits == bits {
        return action();
    }
    fs::set_permissions(path, Permissions::from_mode(metadata.mode() | bits))?;
    let result = action();
    fs::set_permissions(path, metadata.permissions())?;
    result
}

/// Opens a node's file for reading, if possible without updating its access time.
pub(crate) fn open(path: &Path) -> io::Result<File> {
    let mut options = File::options();
    options.read(true).custom_flags(libc::O_NOATIME);
    match options.open(path) {
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            // Only the owner may use `O_NOATIME`.
            with_permission(path, &path.metadata()?, libc::S_IRUSR, || File::open(path))
        }
        result => result,
    }
}

/// Opens a node's file for reading and writing.
pub(super) fn open_writable(path: &Path) -> io::Result<File> {
    let bits = libc::S_IRUSR | libc::S_IWUSR;
    with_permission(path, &path.metadata()?, bits, || {
        File::options().read(true).write(true).open(path)
    })
}

/// Opens the file at the `relative` path below `parent` with `open_file`, even if the node has
/// removed the permission to search the directories on the way.
pub(super) fn open_below(
    parent: &Path,
    relative: &Path,
    open_file: fn(&Path) -> io::Result<File>,
) -> io::Result<File> {
    let mut components = relative.components();
    let Some(child) = components.next() else {
        return open_file(parent);
    };
    with_permission(parent, &parent.metadata()?, libc::S_IXUSR, || {
        open_below(&parent.join(child), components.as_path(), open_file)
    })
}

pub(super) fn read_contents(file: &File) -> io::Result<Contents> {
    let mut contents = Contents::default();
    refresh_contents(file, &mut contents)?;
    Ok(contents)
}

/// Makes `contents` equal to those of `file`, without reading its holes. Returns ranges that
/// cover all differences, and none if there were none.
pub(super) fn refresh_contents(
    file: &File,
    contents: &mut Contents,
) -> io::Result<Vec<Range<u64>>> {
    /// The size of one read, which fits in the CPU's cache.
    const CHUNK: u64 = 128 << 10;

    let length = file.metadata()?.len();
    let mut changes = Vec::new();
    if contents.len() != length {
        // Report the change of length as an empty range, because zeros that extend the file are not
        // data.
        changes.push(length..length);
    }
    contents.set_len(length);

    let mut buffer = vec![0; CHUNK.min(length) as usize];
    let mut position = 0;
    while position < length {
        let data = sys::next_data(file, position).unwrap_or(length..length);
        if contents.erase(position..data.start) {
            changes.push(position..data.start);
        }

        for offset in data.clone().step_by(CHUNK as usize) {
            let chunk = &mut buffer[..CHUNK.min(data.end - offset) as usize];
            file.read_exact_at(chunk, offset)?;
            changes.extend(contents.write(offset, chunk));
        }
        position = data.end;
    }
    Ok(changes)
}

/// Returns the entry for the file at `path`, whose contents are `target`.
pub(super) fn read_entry(path: &Path, metadata: &Metadata, target: Target) -> io::Result<Entry> {
    let attributes = Attributes {
        mode: metadata.mode(),
        user: metadata.uid(),
        group: metadata.gid(),
        extended: read_extended_attributes(path, metadata)?,
    };
    Ok(Entry {
        target,
        attributes,
        times: read_times(metadata),
    })
}

pub(super) fn read_times(metadata: &Metadata) -> Times {
    Times {
        accessed: (metadata.atime(), metadata.atime_nsec()),
        modified: (metadata.mtime(), metadata.mtime_nsec()),
    }
}

/// Returns the extended attributes of a file by name, without following a symbolic link. The map is
/// empty if the file system does not support them.
fn read_extended_attributes(
    path: &Path,
    metadata: &Metadata,
) -> io::Result<BTreeMap<OsString, Vec<u8>>> {
    /// The kernel's limit for a list of names, and for a value.
    const MAX_SIZE: usize = 64 << 10;

    let mut names = Vec::with_capacity(MAX_SIZE);
    match rustix::fs::llistxattr(path, spare_capacity(&mut names)) {
        Ok(_) | Err(Errno::NOTSUP) => {}
        Err(error) => return Err(error.into()),
    }

    let mut attributes = BTreeMap::new();
    // Each name ends with a NUL, so the last piece is empty.
    for name in names.split(|&byte| byte == 0) {
        if name.is_empty() {
            continue;
        }
        let name = OsStr::from_bytes(name);
        let mut value = Vec::with_capacity(MAX_SIZE);
        with_permission(path, metadata, libc::S_IRUSR, || {
            rustix::fs::lgetxattr(path, name, spare_capacity(&mut value)).map_err(Into::into)
        })?;
        value.shrink_to_fit();
        attributes.insert(name.to_owned(), value);
    }
    Ok(attributes)
}

/// Creates the surviving files in `root`, which must be an empty directory.
pub(super) fn rebuild(root: &Path, survivors: &Survivors) -> io::Result<()> {
    let mut created: BTreeMap<FileId, PathBuf> = BTreeMap::new();
    for (relative, entry) in &survivors.entries {
        let path = root.join(relative);
        match &entry.target {
            Target::Directory => fs::create_dir_all(path)?,
            Target::Symlink(target) => symlink(target, path)?,
            Target::Special { device } => {
                let kind = FileType::from_raw_mode(entry.attributes.mode);
                rustix::fs::mknodat(CWD, path, kind, Mode::RWXU, *device)?;
            }
            Target::File(id) => match created.get(id) {
                Some(existing) => fs::hard_link(existing, path)?,
                None => {
                    write_contents(&File::create(&path)?, &survivors.files[id])?;
                    created.insert(*id, path);
                }
            },
        }
    }

    // This comes last, because creating an entry changes the timestamps of its directory.
    for (relative, entry) in &survivors.entries {
        // Hard links share their attributes, so only the first link of a file is restored.
        let is_further_link = matches!(
            entry.target,
            Target::File(id) if created[&id] != root.join(relative)
        );
        if !is_further_link {
            restore_attributes(&root.join(relative), entry)?;
        }
    }
    Ok(())
}

fn write_contents(file: &File, contents: &Contents) -> io::Result<()> {
    file.set_len(contents.len())?;
    for (offset, bytes) in contents.extents() {
        file.write_all_at(bytes, offset)?;
    }
    Ok(())
}

/// Gives a rebuilt file the owner, extended attributes, permissions and timestamps of `entry`.
fn restore_attributes(path: &Path, entry: &Entry) -> io::Result<()> {
    let attributes = &entry.attributes;
    let created = path.symlink_metadata()?;
    if (created.uid(), created.gid()) != (attributes.user, attributes.group) {
        lchown(path, Some(attributes.user), Some(attributes.group))?;
    }

    for (name, value) in &attributes.extended {
        let result = rustix::fs::lsetxattr(path, name, value, XattrFlags::empty());
        // Ignore errors for security labels. The system sets them on new files itself, and may not
        // allow anyone else to set them.
        if !name.as_bytes().starts_with(b"security.") {
            result?;
        }
    }

    match entry.target {
        // Setting the permissions of a symbolic link would change those of its target.
        Target::Symlink(_) => {}
        // The harness must be able to list and remove the directory.
        Target::Directory => {
            let mode = attributes.mode | libc::S_IRWXU;
            fs::set_permissions(path, Permissions::from_mode(mode))?;
        }
        Target::File(_) | Target::Special { .. } => {
            fs::set_permissions(path, Permissions::from_mode(attributes.mode))?;
        }
    }

    let timespec = |(tv_sec, tv_nsec)| Timespec { tv_sec, tv_nsec };
    let times = Timestamps {
        last_access: timespec(entry.times.accessed),
        last_modification: timespec(entry.times.modified),
    };
    rustix::fs::utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?;
    Ok(())
}
