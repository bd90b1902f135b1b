//! Removes directory trees that belong to nodes.

use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The permission bits for the owner to read, write and search a directory.
const OWNER_ACCESS: u32 = 0o700;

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
