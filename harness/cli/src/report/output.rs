//! Writes an export to stdout, or atomically to a file.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use swelkie::ExitStatus;
use swelkie_protocol::units::short_size;
use tempfile::NamedTempFile;

use crate::error::{bail_usage, usage_error};
use crate::{Signals, terminal};

/// A writer that counts bytes, and fails once a signal has arrived.
pub(crate) struct ExportWriter {
    inner: BufWriter<Box<dyn Write + Send>>,
    bytes: u64,
    /// The signal handlers, installed only for a file so that an interrupt leaves no partial file.
    signals: Option<Signals>,
}

impl ExportWriter {
    fn signal(&self) -> Option<i32> {
        self.signals.as_ref().and_then(Signals::received)
    }
}

impl Write for ExportWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.signal().is_some() {
            return Err(io::Error::other("interrupted"));
        }
        let written = self.inner.write(bytes)?;
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

/// Runs `export` with a writer for `path`, or for stdout if `path` is `None`. Returns the exit
/// status. A file appears only once it is complete.
pub(crate) fn write(
    path: Option<&Path>,
    export: impl FnOnce(&mut ExportWriter) -> io::Result<()>,
) -> Result<ExitStatus> {
    let sink = Sink::new(path)?;
    let signals = match sink {
        Sink::TempFile { .. } => Some(Signals::install()?),
        _ => None,
    };
    let mut output = ExportWriter {
        inner: BufWriter::with_capacity(1 << 18, sink.open()?),
        bytes: 0,
        signals,
    };
    let written = terminal::with_spinner(&format!("writing {}", sink.display_name()), || {
        export(&mut output).and_then(|()| output.flush())
    });
    let (bytes, signal) = (output.bytes, output.signal());
    drop(output.inner.into_parts());
    if let (Err(_), Some(signal)) = (&written, signal) {
        return Ok(ExitStatus::interrupted(signal));
    }
    match written {
        Ok(()) => sink.commit(bytes)?,
        // A closed pipe, as with `| head`, is not an error.
        Err(error) if path.is_none() && error.kind() == io::ErrorKind::BrokenPipe => {}
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            return Err(usage_error(error));
        }
        Err(error) => {
            return Err(error).with_context(|| format!("cannot write {}", sink.display_name()));
        }
    }
    Ok(ExitStatus::Success)
}

/// The destination of an export.
enum Sink {
    Stdout,
    /// A special file that is written in place, such as a pipe, a terminal or `/dev/null`.
    Device(PathBuf),
    /// A temporary file next to `target`, renamed on success.
    TempFile {
        temporary: NamedTempFile,
        target: PathBuf,
        /// The path as the user wrote it.
        name: PathBuf,
    },
}

impl Sink {
    fn new(path: Option<&Path>) -> Result<Sink> {
        let Some(path) = path else {
            return Ok(Sink::Stdout);
        };
        // Replace the target of a symlink, not the symlink itself.
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        match fs::metadata(&target) {
            Ok(metadata) if metadata.is_dir() => {
                bail_usage!(
                    "--out {} is a directory; expected a file, or - for stdout",
                    path.display()
                );
            }
            Ok(metadata) if !metadata.is_file() => return Ok(Sink::Device(target)),
            _ => {}
        }
        let directory = target
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty());
        let directory = directory.unwrap_or(Path::new("."));
        let temporary = tempfile::Builder::new()
            .prefix(".swelkie-export-")
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(directory);
        match temporary {
            Ok(temporary) => Ok(Sink::TempFile {
                temporary,
                target,
                name: path.to_owned(),
            }),
            Err(error) => bail_usage!(
                "cannot write {}: {}\nhelp: choose another path with --out, or - for stdout",
                path.display(),
                // Omit the name of the temporary file, which would confuse the user.
                match error.kind() {
                    io::ErrorKind::NotFound => "no such directory".to_owned(),
                    kind => kind.to_string(),
                }
            ),
        }
    }

    fn open(&self) -> io::Result<Box<dyn Write + Send>> {
        Ok(match self {
            Sink::Stdout => Box::new(io::stdout()),
            Sink::Device(path) => Box::new(File::options().write(true).open(path)?),
            Sink::TempFile { temporary, .. } => Box::new(temporary.reopen()?),
        })
    }

    fn display_name(&self) -> String {
        match self {
            Sink::Stdout => "to stdout".to_owned(),
            Sink::Device(name) | Sink::TempFile { name, .. } => name.display().to_string(),
        }
    }

    /// Moves a completed file into place and prints its size.
    fn commit(self, bytes: u64) -> Result<()> {
        let name = self.display_name();
        if let Sink::TempFile {
            temporary, target, ..
        } = self
        {
            temporary
                .persist(&target)
                .map_err(|error| error.error)
                .with_context(|| format!("cannot write {name}"))?;
            anstream::eprintln!("{name}: {}", short_size(bytes));
        }
        Ok(())
    }
}
