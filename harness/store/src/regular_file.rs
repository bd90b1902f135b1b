//! Opens files in a run directory, where nodes, clients and checkers can replace any of them.
//!
//! Opening a FIFO blocks until another process opens it too, and reading a device may never end.
//! These functions therefore accept only regular files, and do not follow a symbolic link in the
//! last component of a path. Use them instead of [`std::fs`] for every file of a run.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use rustix::fs::OFlags;
use tempfile::NamedTempFile;

use crate::tree::remove_tree;

/// Opens a regular file with `options`.
///
/// # Errors
/// Returns an error if the file cannot be opened or is not a regular file.
pub fn open_with(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    // Check the type before opening the file, because merely opening a device can have side
    // effects.
    if path.symlink_metadata().is_ok_and(|entry| !entry.is_file()) {
        return Err(not_regular());
    }

    // The file may have been replaced since that check, so open it without blocking, and check
    // again. `O_NONBLOCK` has no effect on a regular file.
    let flags = OFlags::NONBLOCK | OFlags::NOFOLLOW | OFlags::NOCTTY;
    let file = options.custom_flags(flags.bits() as i32).open(path)?;
    if !file.metadata()?.is_file() {
        return Err(not_regular());
    }
    Ok(file)
}

/// Opens a regular file for reading.
///
/// # Errors
/// Returns the errors of [`open_with`].
pub fn open(path: &Path) -> io::Result<File> {
    open_with(File::options().read(true), path)
}

/// Returns the contents of a regular file.
///
/// # Errors
/// Returns an error if the file cannot be read or is not a regular file.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut contents = Vec::new();
    open(path)?.read_to_end(&mut contents)?;
    Ok(contents)
}

/// Returns the contents of a regular file as text.
///
/// # Errors
/// Returns an error if the file cannot be read, is not a regular file, or is not UTF-8.
pub fn read_to_string(path: &Path) -> io::Result<String> {
    io::read_to_string(open(path)?)
}

/// Creates an empty regular file in place of whatever is at `path`.
///
/// # Errors
/// Returns an error if the old entry cannot be removed or the file cannot be created.
pub fn create(path: &Path) -> io::Result<File> {
    remove(path)?;
    File::create_new(path)
}

/// Writes a regular file in place of whatever is at `path`, even a directory.
///
/// # Errors
/// Returns an error if the old entry cannot be removed or the file cannot be written.
pub fn write(path: &Path, contents: impl AsRef<[u8]>) -> io::Result<()> {
    if path.symlink_metadata().is_ok_and(|entry| entry.is_dir()) {
        remove_tree(path)?;
    }
    replace(path, contents)
}

/// Creates or replaces a regular file atomically, so that a reader sees either the old contents or
/// the new ones. A replaced file keeps its permissions.
///
/// # Errors
/// Returns an error if the file cannot be written. The old file is then intact.
pub fn replace(path: &Path, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let mut draft = create_draft(path)?;
    if let Ok(old) = path.symlink_metadata()
        && old.is_file()
    {
        // Ignore an error, because some file systems have no permissions.
        let _ = draft.as_file().set_permissions(old.permissions());
    }
    draft.as_file_mut().write_all(contents.as_ref())?;
    draft.persist(path)?;
    Ok(())
}

/// Creates a temporary file that can be renamed to `path`. It is in the same directory, because a
/// rename cannot cross file systems.
pub(crate) fn create_draft(path: &Path) -> io::Result<NamedTempFile> {
    let directory = path.parent().ok_or(io::ErrorKind::IsADirectory)?;
    // Unlike `tempfile_in`, this gives the usual permissions, and errors that omit the draft's name.
    tempfile::Builder::new().make_in(directory, |draft| File::create_new(draft))
}

/// Removes whatever is at `path`, if there is anything.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match path.symlink_metadata() {
        Ok(entry) if entry.is_dir() => remove_tree(path),
        Ok(_) => fs::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

fn not_regular() -> io::Error {
    io::Error::other("not a regular file")
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;
    use std::os::unix::net::UnixListener;
    use std::process::Command;

    use super::*;

    #[test]
    fn special_files_are_refused_and_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let mkfifo = Command::new("mkfifo").arg(root.join("fifo")).status();
        assert!(mkfifo.unwrap().success());
        UnixListener::bind(root.join("socket")).unwrap();
        fs::create_dir_all(root.join("directory/child")).unwrap();
        fs::write(root.join("target"), "unchanged").unwrap();
        symlink("fifo", root.join("fifo-link")).unwrap();
        symlink("/dev/zero", root.join("device-link")).unwrap();
        symlink("target", root.join("file-link")).unwrap();

        for name in [
            "fifo-link",
            "device-link",
            "file-link",
            "fifo",
            "socket",
            "directory",
        ] {
            let path = root.join(name);
            let error = open(&path).unwrap_err();
            assert_eq!(error.to_string(), "not a regular file", "{name}");

            write(&path, "new").unwrap();
            assert_eq!(read(&path).unwrap(), b"new", "{name}");
        }
        assert_eq!(read(&root.join("target")).unwrap(), b"unchanged");
    }
}
