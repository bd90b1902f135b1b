//! Input files: fault schedules, topologies and node lists.

use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use swelkie_protocol::text::encoding;

const STDIN: &str = "/dev/stdin";

/// A text file that is read on first use.
///
/// Clones share the contents, so the file is read only once. A pipe cannot be read twice, and a
/// regular file may change between the runs of a sweep. Two inputs are equal if their paths are.
#[derive(Clone, Debug)]
pub struct InputFile {
    path: PathBuf,
    text: Arc<OnceLock<Result<String, ReadError>>>,
}

/// The parts of an [`io::Error`], which cannot be cloned for each reader.
#[derive(Debug)]
struct ReadError {
    kind: io::ErrorKind,
    message: String,
}

impl InputFile {
    /// Refers to the file at `path`, or to standard input if `path` is `-`.
    #[must_use]
    pub fn new(path: impl Into<PathBuf>) -> InputFile {
        let mut path = path.into();
        if path == Path::new("-") {
            path = STDIN.into();
        }
        InputFile {
            path,
            text: Arc::default(),
        }
    }

    /// Creates an input whose contents are already known. The file at `path` is never read.
    #[must_use]
    pub fn from_text(path: impl Into<PathBuf>, text: impl Into<String>) -> InputFile {
        InputFile {
            path: path.into(),
            text: Arc::new(OnceLock::from(Ok(text.into()))),
        }
    }

    /// Like [`InputFile::new`], but shares the contents with every other call for `path` in this
    /// process. Several tests of a suite may name the same pipe.
    pub(crate) fn shared(path: impl Into<PathBuf>) -> InputFile {
        static FILES: Mutex<BTreeMap<PathBuf, InputFile>> = Mutex::new(BTreeMap::new());

        let file = InputFile::new(path);
        let mut files = FILES.lock().unwrap_or_else(PoisonError::into_inner);
        files.entry(file.path.clone()).or_insert(file).clone()
    }

    /// Returns the path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the contents.
    ///
    /// # Errors
    /// Returns an error if the file could not be read or decoded.
    pub fn text(&self) -> io::Result<&str> {
        self.text
            .get_or_init(|| self.read())
            .as_deref()
            .map_err(|error| io::Error::new(error.kind, error.message.clone()))
    }

    pub(crate) fn is_stdin(&self) -> bool {
        self.path == Path::new(STDIN)
    }

    fn read(&self) -> Result<String, ReadError> {
        let result = if self.is_stdin() {
            read_stdin()
        } else {
            encoding::read_file(&self.path)
        };
        result.map_err(|error| ReadError {
            kind: error.kind(),
            message: error.to_string(),
        })
    }
}

fn read_stdin() -> io::Result<String> {
    let mut bytes = Vec::new();
    io::stdin().read_to_end(&mut bytes)?;
    Ok(encoding::decode(&bytes)?.into_owned())
}

impl PartialEq for InputFile {
    fn eq(&self, other: &InputFile) -> bool {
        self.path == other.path
    }
}
