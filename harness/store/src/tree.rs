//! Copies and removes directory trees that belong to nodes.

use std::fs;
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use crate::sparse;

/// The permission bits for the owner to read, write and search a directory.
const OWNER_ACCESS: u32 = 0o700;

/// A temporary directory. Dropping it removes even what a node has write-protected in it.
#[derive(Debug)]
pub struct Scratch(PathBuf);

impl Scratch {
    /// Creates a directory in `parent`, with a name that starts with `prefix`.
    ///
    /// # Errors
    /// Returns an error that names the path if the directory cannot be created.
    pub fn create(
        parent: &Path,
        prefix: &str,
        permissions: fs::Permissions,
    ) -> io::Result<Scratch> {
        let directory = tempfile::Builder::new()
            .prefix(prefix)
            .permissions(permissions)
            .tempdir_in(parent)?;
        Ok(Scratch(directory.keep()))
    }

    /// Returns the absolute path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // Ignore errors. A node may have made files undeletable, and that should not fail its run.
        let _ = remove_tree(&self.0);
    }
}

/// Copies the directories, regular files and symbolic links in `source` into the directory `target`.
/// Leaves out the files that a node has made unreadable.
pub(crate) fn copy_tree(source: &Path, target: &Path) -> io::Result<()> {
    let mut pending = vec![(source.to_owned(), target.to_owned())];
    while let Some((source, target)) = pending.pop() {
        let metadata = source.symlink_metadata()?;
        if restore_access(&source) {
            fs::create_dir_all(&target)?;
            for entry in fs::read_dir(&source)? {
                let name = entry?.file_name();
                pending.push((source.join(&name), target.join(&name)));
            }
        } else if metadata.is_symlink() {
            symlink(source.read_link()?, &target)?;
        } else if metadata.is_file() && fs::File::open(&source).is_ok() {
            sparse::copy(&source, &target)?;
            fs::set_permissions(&target, metadata.permissions())?;
        }
    }
    Ok(())
}

/// Removes a directory tree in which a node may have write-protected directories.
///
/// # Errors
/// Returns the errors of [`fs::remove_dir_all`].
pub fn remove_tree(root: &Path) -> io::Result<()> {
    let mut pending = vec![root.to_owned()];
    while let Some(path) = pending.pop() {
        if restore_access(&path)
            && let Ok(entries) = fs::read_dir(path)
        {
            pending.extend(entries.flatten().map(|entry| entry.path()));
        }
    }
    fs::remove_dir_all(root)
}

/// Gives the owner full access to a directory, without following a symbolic link.
/// Returns `true` if `path` is now an accessible directory.
pub fn restore_access(path: &Path) -> bool {
    let Ok(metadata) = path.symlink_metadata() else {
        return false;
    };
    if !metadata.is_dir() {
        return false;
    }
    let mode = metadata.permissions().mode();
    mode & OWNER_ACCESS == OWNER_ACCESS
        || fs::set_permissions(path, fs::Permissions::from_mode(mode | OWNER_ACCESS)).is_ok()
}
