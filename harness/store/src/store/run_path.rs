//! The directories of runs, and the symbolic links to the newest ones.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use super::files::{create_dirs, path_error};
use crate::layout::RESULTS;
use crate::regular_file;

/// The file in a store that repeats the target of `latest`, if a command has pointed that link back
/// to an earlier run. An artifact of CI keeps files, but not links.
const RELINKED: &str = "latest-run.txt";

/// The directories of the runs that belong to one command. Its clones share them.
#[derive(Clone, Debug, Default)]
pub struct OwnRuns(Arc<Mutex<Vec<PathBuf>>>);

impl OwnRuns {
    /// Adds the run in `directory`.
    pub fn add(&self, directory: &Path) {
        let mut directories = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        directories.push(directory.to_owned());
    }

    /// Returns the names of the runs that are in the store `root`. A run in another store, such as a
    /// trial of a hunt, is left out, because some other run in `root` may have the same name.
    #[must_use]
    pub fn names_in(&self, root: &Path) -> BTreeSet<String> {
        let root = root.canonicalize().unwrap_or_else(|_| root.to_owned());
        let directories = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let names = directories.iter().filter_map(|directory| {
            let store = directory.ancestors().nth(2)?;
            let name = directory.strip_prefix(store).ok()?;
            (store.canonicalize().ok()? == root).then(|| name.display().to_string())
        });
        names.collect()
    }
}

/// The location of a run's directory: `<root>/<workload>/<name>`.
#[derive(Clone, Debug)]
pub struct RunPath {
    /// The store directory, such as `store`.
    pub root: PathBuf,
    /// The name of the workload's subdirectory.
    pub workload: String,
    /// The name of the run's directory. A numeric suffix is added if it already exists.
    pub name: String,
    /// The list to which the directory is added when it is created.
    pub owner: OwnRuns,
}

impl RunPath {
    /// Returns the directory name of a run, such as `2026-11-22T12-18-54-1` for seed 1.
    #[must_use]
    pub fn name(started: SystemTime, seed: u64) -> String {
        let time = humantime::format_rfc3339_seconds(started).to_string();
        format!("{}-{seed}", time.replace(':', "-").trim_end_matches('Z'))
    }

    /// Creates the directory and points the `latest` links to it. A lock orders the runs of this
    /// process, so that `latest` is the directory that was created last.
    pub(super) fn create(&self) -> io::Result<PathBuf> {
        static LOCK: Mutex<()> = Mutex::new(());

        let parent = self.root.join(&self.workload);
        create_dirs(&parent)?;

        let _guard = LOCK.lock().unwrap_or_else(PoisonError::into_inner);
        let directory = create_unique_dir(&parent, &self.name)?;
        self.owner.add(&directory);
        link_latest(&self.root, &directory)?;
        Ok(directory)
    }
}

/// Checks that the `latest` links for a run of `workload` would replace no file in the store `root`.
///
/// # Errors
/// Returns an error that names the file.
pub fn ensure_linkable(root: &Path, workload: &str) -> io::Result<()> {
    ensure_no_file(&root.join("latest"))?;
    ensure_no_file(&root.join(workload).join("latest"))
}

fn ensure_no_file(link: &Path) -> io::Result<()> {
    match link.symlink_metadata() {
        Ok(entry) if entry.is_file() && entry.len() > 0 => {
            let text = format!(
                "cannot link {} to the newest run, because a file has that name\n\
                 help: move the file, or use --store to choose another location",
                link.display()
            );
            Err(io::Error::new(io::ErrorKind::AlreadyExists, text))
        }
        _ => Ok(()),
    }
}

/// Points the `latest` links of the store `root` to the run in `directory`.
fn link_latest(root: &Path, directory: &Path) -> io::Result<()> {
    let name = directory.file_name().expect("a run directory has a name");
    replace_symlink(&directory.with_file_name("latest"), Path::new(name))?;
    let relative = directory.strip_prefix(root).unwrap_or(directory);
    let _ = fs::remove_file(root.join(RELINKED));
    replace_symlink(&root.join("latest"), relative)
}

/// Points the links of the store `root` back to the earlier run in `directory`: `latest`, the
/// workload's `latest`, and `current` if it exists.
///
/// # Errors
/// Returns an error that names the link if it cannot be replaced.
pub fn relink(root: &Path, directory: &Path) -> io::Result<()> {
    link_latest(root, directory)?;
    let relative = directory.strip_prefix(root).unwrap_or(directory);
    let note = root.join(RELINKED);
    regular_file::write(&note, relative.as_os_str().as_encoded_bytes())
        .map_err(|error| path_error("write", &note, &error))?;

    let current = root.join("current");
    if current.is_symlink() {
        replace_symlink(&current, &fs::read_link(root.join("latest"))?)?;
    }
    Ok(())
}

/// Returns the run to which [`relink`] has pointed the links of the store `root`, even if they are
/// gone. Returns `None` if another run has started since.
#[must_use]
pub fn relinked_run(root: &Path) -> Option<PathBuf> {
    let relative = String::from_utf8(regular_file::read(&root.join(RELINKED)).ok()?).ok()?;
    Some(root.join(relative)).filter(|run| run.join(RESULTS).is_file())
}

/// Removes those links of the store `root` that a run of `workload` would replace. Ignores errors.
pub fn unlink(root: &Path, workload: &str) {
    let in_workload = root.join(workload).join("latest");
    for link in [root.join("latest"), root.join("current"), in_workload] {
        if link.is_symlink() {
            let _ = fs::remove_file(link);
        }
    }
}

/// Creates `parent/name` or, if that exists, the first free one of `name-2`, `name-3` and so on.
fn create_unique_dir(parent: &Path, name: &str) -> io::Result<PathBuf> {
    let mut directory = parent.join(name);
    let mut attempt = 1;
    loop {
        match fs::create_dir(&directory) {
            Ok(()) => return Ok(directory),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                attempt += 1;
                directory = parent.join(format!("{name}-{attempt}"));
            }
            Err(error) => return Err(path_error("write", &parent.join(name), &error)),
        }
    }
}

/// Creates or atomically replaces a symbolic link. If processes race, the last one wins.
pub(super) fn replace_symlink(link: &Path, target: &Path) -> io::Result<()> {
    static COUNT: AtomicU64 = AtomicU64::new(0);

    // Leave the path alone if it is a copy of a run instead of a link. An archiver that follows
    // links creates such a copy, and we must not delete it.
    if !link.is_symlink() && link.join(RESULTS).is_file() {
        return Ok(());
    }
    ensure_no_file(link)?;

    let count = COUNT.fetch_add(1, Ordering::Relaxed);
    let name = format!(".latest-{}-{count}", std::process::id());
    let temporary = link.with_file_name(name);

    // An earlier process with the same id may have left the temporary link behind.
    let _ = fs::remove_file(&temporary);
    symlink(target, &temporary)
        .and_then(|()| fs::rename(&temporary, link))
        .map_err(|error| path_error("link", link, &error))
}
