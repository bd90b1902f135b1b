//! Where an export goes: a file that is there whole or not at all, or stdout.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use swelkie_protocol::units::short_size;
use tempfile::NamedTempFile;

use crate::cli::{Failure, Signals, screen};

/// What an export is written to. Counts, and ends when a signal comes.
pub struct ExportWriter {
    to: BufWriter<Box<dyn Write + Send>>,
    bytes: u64,
    /// For a file: the first signal ends the writing, so that no half of it stays.
    signals: Option<Signals>,
}

impl ExportWriter {
    fn signal(&self) -> Option<i32> {
        self.signals.as_ref().and_then(Signals::came)
    }
}

impl Write for ExportWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.signal().is_some() {
            return Err(io::Error::other("interrupted"));
        }
        let written = self.to.write(bytes)?;
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.to.flush()
    }
}

/// Writes to a file, or to stdout; returns the exit status. The file is there only when
/// all of it is.
pub fn write(
    path: Option<&Path>,
    export: impl FnOnce(&mut ExportWriter) -> io::Result<()>,
) -> Result<u8, Failure> {
    let place = Sink::find(path)?;
    let signals = match place {
        Sink::Fresh { .. } => Some(Signals::install()?),
        _ => None,
    };
    let mut output = ExportWriter {
        to: BufWriter::with_capacity(1 << 18, place.open()?),
        bytes: 0,
        signals,
    };
    let written = screen::patiently(&format!("writing {}", place.shown()), || {
        export(&mut output).and_then(|()| output.flush())
    });
    let (bytes, signal) = (output.bytes, output.signal());
    drop(output.to.into_parts());
    if let (Err(_), Some(number)) = (&written, signal) {
        return Ok(128 + number as u8);
    }
    match written {
        Ok(()) => place.keep(bytes)?,
        // A reader that has seen enough is no failure.
        Err(error) if path.is_none() && error.kind() == io::ErrorKind::BrokenPipe => {}
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
            return Err(Failure::Usage(error.to_string()));
        }
        Err(error) => {
            return Err(Failure::Ours(format!(
                "cannot write {}: {error}",
                place.shown()
            )));
        }
    }
    Ok(0)
}

/// Where bytes go.
enum Sink {
    Stdout,
    /// Something that is written to as it is: a pipe, a terminal, /dev/null.
    Device(PathBuf),
    /// A file beside the one it becomes.
    Fresh {
        fresh: NamedTempFile,
        target: PathBuf,
        /// As the user names it.
        name: PathBuf,
    },
}

impl Sink {
    fn find(path: Option<&Path>) -> Result<Sink, Failure> {
        let Some(path) = path else {
            return Ok(Sink::Stdout);
        };
        // What a link points to is replaced, not the link.
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        match fs::metadata(&target) {
            Ok(there) if there.is_dir() => {
                return Err(Failure::Usage(format!(
                    "--out {} is a directory; expected a file, or - for stdout",
                    path.display()
                )));
            }
            Ok(there) if !there.is_file() => return Ok(Sink::Device(target)),
            _ => {}
        }
        let directory = target
            .parent()
            .filter(|parent| !parent.as_os_str().is_empty());
        let directory = directory.unwrap_or(Path::new("."));
        let fresh = tempfile::Builder::new()
            .prefix(".swelkie-export-")
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(directory);
        match fresh {
            Ok(fresh) => Ok(Sink::Fresh {
                fresh,
                target,
                name: path.to_owned(),
            }),
            Err(error) => Err(Failure::Usage(format!(
                "cannot write {}: {}; --out names another place, - is stdout",
                path.display(),
                // Without the name that nobody gave.
                io::Error::from(error.kind())
            ))),
        }
    }

    fn open(&self) -> io::Result<Box<dyn Write + Send>> {
        Ok(match self {
            Sink::Stdout => Box::new(io::stdout()),
            Sink::Device(path) => Box::new(File::options().write(true).open(path)?),
            Sink::Fresh { fresh, .. } => Box::new(fresh.reopen()?),
        })
    }

    fn shown(&self) -> String {
        match self {
            Sink::Stdout => "to stdout".to_owned(),
            Sink::Device(name) | Sink::Fresh { name, .. } => name.display().to_string(),
        }
    }

    /// All of it was written.
    fn keep(self, bytes: u64) -> Result<(), Failure> {
        let shown = self.shown();
        if let Sink::Fresh { fresh, target, .. } = self {
            fresh
                .persist(&target)
                .map_err(|error| Failure::Ours(format!("cannot write {shown}: {}", error.error)))?;
            anstream::eprintln!("{shown}: {}", short_size(bytes));
        }
        Ok(())
    }
}
