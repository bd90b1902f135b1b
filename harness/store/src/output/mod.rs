//! Writes files at paths where the user may already have something.
//!
//! An [`OutputFile`] replaces only an empty file, or what Swelkie wrote earlier as the same
//! [kind](OutputKind) of output. Create it before the work starts, so that a refusal wastes nothing.
//!
//! Nothing tells whether the user has edited a table, a chart or a baseline, so a copy of such a file
//! is [kept](OutputFile::keeping_copies) before it is replaced.
//!
//! A file that the user has named is written in place, as other tools do it. A rename would fail for
//! a file that is mounted by itself, and would change the file's owner and break its hard links. A
//! file in a store is replaced atomically, because `swelkie serve` may be reading it.
//!
//! The directory of a run, a suite or a hunt is new, and has nothing of the user's while its command
//! runs. Those files are written with [`regular_file`].

mod kind;
#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use crate::regular_file;
pub use kind::OutputKind;

/// The length of the start of a file from which its kind is recognized.
const EXAMINED_BYTES: u64 = 64 << 10;

/// The length of the longest chain of symbolic links that is followed, as in Linux.
const MAX_LINKS: usize = 40;

/// A path to which one kind of output may be written.
#[derive(Clone, Debug)]
pub struct OutputFile {
    /// The path as it was given, for messages.
    path: PathBuf,
    /// `true` if the user has named the path, which may then be a link or a stream.
    is_named: bool,
    kind: OutputKind,
    /// The directory for a copy of the contents that are replaced, if one is kept.
    copies: Option<PathBuf>,
}

impl OutputFile {
    /// Checks a `path` that the user has named. It may be a symbolic link, or a stream such as a
    /// pipe or `/dev/stdout`.
    ///
    /// # Errors
    /// Returns an error that names `path` if it has other contents or cannot be written.
    pub fn named(path: &Path, kind: OutputKind) -> io::Result<OutputFile> {
        let output = OutputFile {
            path: path.to_owned(),
            is_named: true,
            kind,
            copies: None,
        };

        if let Some(target) = &output.target() {
            ensure_replaceable(target, kind)
                .and_then(|()| ensure_writable(target))
                .map_err(|error| cannot_write(path, &error))?;
        }
        Ok(output)
    }

    /// Checks a `path` that Swelkie has chosen in a store. Its directory need not exist yet.
    ///
    /// Links and streams are refused, because a store may come from someone else.
    ///
    /// # Errors
    /// Returns an error that names `path` if it has other contents.
    pub fn in_store(path: &Path, kind: OutputKind) -> io::Result<OutputFile> {
        ensure_replaceable(path, kind).map_err(|error| cannot_write(path, &error))?;
        Ok(OutputFile {
            path: path.to_owned(),
            is_named: false,
            kind,
            copies: None,
        })
    }

    /// Keeps a copy of the contents that a write replaces, in `replaced/` in the results directory
    /// `store`, if there is one.
    #[must_use]
    pub fn keeping_copies(mut self, store: Option<&Path>) -> OutputFile {
        self.copies = store.map(|store| store.join("replaced"));
        self
    }

    /// Returns the path as it was given.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns `true` if what is written cannot be replaced later, as in a pipe.
    #[must_use]
    pub fn is_stream(&self) -> bool {
        self.target().is_none()
    }

    /// Returns `true` if a write would replace an earlier output.
    #[must_use]
    pub fn has_earlier_output(&self) -> bool {
        let target = self.target();
        target.is_some_and(|target| target.metadata().is_ok_and(|file| file.len() > 0))
    }

    /// Replaces the contents of the file, or appends to the stream.
    ///
    /// # Errors
    /// Returns an error that names the path if the write fails. If other contents have appeared
    /// there in the meantime, or if the copy fails, the file stays as it is.
    pub fn write(&self, contents: impl AsRef<[u8]>) -> io::Result<()> {
        let contents = contents.as_ref();
        let written = match &self.target() {
            Some(target) => self.replace(target, contents),
            None => open_stream(&self.path).and_then(|mut stream| stream.write_all(contents)),
        };
        written.map_err(|error| cannot_write(&self.path, &error))
    }

    /// Deletes the file, which must be [in a store](OutputFile::in_store).
    ///
    /// # Errors
    /// Returns an error that names the path. If the copy fails, the file stays as it is.
    pub fn remove(&self) -> io::Result<()> {
        self.keep_copy(&self.path, &[])
            .and_then(|_| fs::remove_file(&self.path))
            .map_err(|error| cannot_write(&self.path, &error))
    }

    fn replace(&self, target: &Path, contents: &[u8]) -> io::Result<()> {
        ensure_replaceable(target, self.kind)?;

        let copy = self.keep_copy(target, contents)?;
        let written = if self.is_named {
            fs::write(target, contents)
        } else {
            regular_file::replace(target, contents)
        };
        match (written, copy) {
            (Err(error), Some(copy)) => {
                let text = format!("{error}; its earlier contents are in {}", copy.display());
                Err(io::Error::new(error.kind(), text))
            }
            (written, _) => written,
        }
    }

    /// Keeps a copy of `target`, unless it already has the new `contents`. Returns the copy's path.
    fn keep_copy(&self, target: &Path, contents: &[u8]) -> io::Result<Option<PathBuf>> {
        let Some(directory) = &self.copies else {
            return Ok(None);
        };
        if !self.has_earlier_output() {
            return Ok(None);
        }
        let earlier = regular_file::read(target)?;
        if earlier == contents {
            return Ok(None);
        }

        let copy = save_copy(directory, &self.path, &earlier).map_err(|error| {
            let text = format!("cannot keep a copy in {}: {error}", directory.display());
            io::Error::new(error.kind(), text)
        })?;
        Ok(Some(copy))
    }

    /// Returns the regular file to replace, or `None` for a stream. Looks at the path each time,
    /// because it can change during a long command.
    fn target(&self) -> Option<PathBuf> {
        if !self.is_named {
            return Some(self.path.clone());
        }
        (!is_stream(&self.path)).then(|| follow_links(&self.path))
    }
}

/// Saves the `contents` of the file at `path` in `directory`, and returns the path of the copy.
///
/// The name has a checksum, as in `table-3f2a09c1.csv`. The same contents are therefore kept only once,
/// and no copy has a name such as `results.json`, by which other commands recognize a result.
fn save_copy(directory: &Path, path: &Path, contents: &[u8]) -> io::Result<PathBuf> {
    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{:08x}", crc32fast::hash(contents)));
    let copy = directory.join(name);

    fs::create_dir_all(directory)?;
    let extension = path.extension().unwrap_or_default();
    write_keeping_earlier(&copy.with_added_extension(extension), contents)
}

/// Saves `contents` without replacing anything, for a file that the user may have edited. Returns
/// the file's path.
///
/// For `a.toml`, that is the first of `a.toml`, `a-2.toml`, `a-3.toml` and so on that is unused,
/// is empty, or has these contents already.
///
/// # Errors
/// Returns an error that names the path if the file cannot be written.
pub fn write_keeping_earlier(path: &Path, contents: impl AsRef<[u8]>) -> io::Result<PathBuf> {
    let contents = contents.as_ref();
    let mut candidate = path.to_owned();
    for next_number in 2.. {
        match candidate.symlink_metadata() {
            Ok(entry) if entry.is_symlink() || (entry.is_file() && entry.len() > 0) => {}
            _ => break,
        }
        if regular_file::read(&candidate).is_ok_and(|earlier| earlier == contents) {
            return Ok(candidate);
        }

        let mut name = path.file_stem().unwrap_or_default().to_owned();
        name.push(format!("-{next_number}."));
        name.push(path.extension().unwrap_or_default());
        candidate.set_file_name(name);
    }

    regular_file::replace(&candidate, contents)
        .map_err(|error| cannot_write(&candidate, &error))?;
    Ok(candidate)
}

/// Checks that `path` is unused, is an empty file, or has an earlier output of `kind`.
fn ensure_replaceable(path: &Path, kind: OutputKind) -> io::Result<()> {
    if path.as_os_str().as_encoded_bytes().ends_with(b"/") || path.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    let entry = match path.symlink_metadata() {
        Ok(entry) => entry,
        Err(error) if error.kind() == io::ErrorKind::InvalidFilename => return Err(error),
        // Any other problem is with the directory, and creating a file there reports it.
        Err(_) => return Ok(()),
    };

    let mut start = Vec::new();
    let file = regular_file::open(path)?;
    file.take(EXAMINED_BYTES).read_to_end(&mut start)?;
    if !start.is_empty() && !kind.matches(&String::from_utf8_lossy(&start)) {
        let reason = format!("the file exists, and is not {kind} that Swelkie wrote");
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, reason));
    }

    // Check the permissions with which the user has protected the file, because they stop neither
    // a rename nor root.
    if entry.permissions().readonly() {
        let reason = "the file is read-only";
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
    }
    Ok(())
}

/// Checks that the file at `path` can be written or created, and leaves it as it is.
fn ensure_writable(path: &Path) -> io::Result<()> {
    if path.exists() {
        File::options().write(true).open(path)?;
    } else {
        regular_file::create_draft(path)?;
    }
    Ok(())
}

/// Returns the file to which `path` leads, which need not exist.
fn follow_links(path: &Path) -> PathBuf {
    let mut path = path.to_owned();
    for _ in 0..MAX_LINKS {
        let Ok(target) = path.read_link() else {
            break;
        };
        path.set_file_name(target);
    }
    path
}

/// Returns `true` for a pipe, a terminal, or an open descriptor such as `/dev/fd/3`. A descriptor
/// counts even if it leads to a regular file, because that file may be a log that must not be
/// replaced.
fn is_stream(path: &Path) -> bool {
    let Ok(file) = fs::metadata(path) else {
        return false;
    };
    let is_descriptor =
        path.starts_with("/dev/fd") || (path.starts_with("/proc") && path.is_symlink());
    is_descriptor
        || own_output(path).is_some()
        || file.file_type().is_fifo()
        || file.file_type().is_char_device()
}

fn open_stream(path: &Path) -> io::Result<File> {
    match own_output(path) {
        Some(output) => Ok(output),
        None => File::options().append(true).open(path),
    }
}

/// Returns a duplicate of stdout or stderr, if `path` leads to one of them. Opening `path` again
/// would create a separate file offset, and later output would then overwrite what was written
/// there.
fn own_output(path: &Path) -> Option<File> {
    let target = fs::metadata(path).ok()?;
    for descriptor in [io::stdout().as_fd(), io::stderr().as_fd()] {
        let file = File::from(descriptor.try_clone_to_owned().ok()?);
        let own = file.metadata().ok()?;
        if own.dev() == target.dev() && own.ino() == target.ino() {
            return Some(file);
        }
    }
    None
}

/// Returns `error` with a message that names the `path` that could not be written.
#[must_use]
pub fn cannot_write(path: &Path, error: &io::Error) -> io::Error {
    let text = format!("cannot write {}: {error}", path.display());
    io::Error::new(error.kind(), text)
}
