//! Input files: fault schedules, topologies and node lists.
//!
//! An input may be a pipe, or may change during a sweep, so it is read at most once. Each run
//! saves its inputs in the store, and its reproduce command names those copies.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use swelkie_protocol::Seed;
use swelkie_store::regular_file;

use crate::options::{Options, TopologyChoice};
use crate::suite::lock;

/// A text file that is read on first use. Clones share the contents.
#[derive(Clone, Debug)]
pub struct InputFile {
    path: PathBuf,
    text: Arc<OnceLock<io::Result<String>>>,
}

const STDIN: &str = "/dev/stdin";

impl InputFile {
    /// Refers to the file at `path`, or to standard input if `path` is `-`.
    #[must_use]
    pub fn new(path: impl Into<PathBuf>) -> InputFile {
        let path = path.into();
        InputFile {
            path: if path == Path::new("-") {
                STDIN.into()
            } else {
                path
            },
            text: Arc::default(),
        }
    }

    /// Creates an input in memory. `name` appears in diagnostics.
    #[must_use]
    pub fn from_text(name: impl Into<PathBuf>, text: impl Into<String>) -> InputFile {
        InputFile {
            path: name.into(),
            text: Arc::new(Ok(text.into()).into()),
        }
    }

    /// Like [`InputFile::new`], but shares the contents with every other call for `path` in this
    /// process. Several tests of a suite may name the same pipe.
    pub fn shared(path: impl Into<PathBuf>) -> InputFile {
        static FILES: Mutex<BTreeMap<PathBuf, InputFile>> = Mutex::new(BTreeMap::new());
        let file = InputFile::new(path);
        lock(&FILES)
            .entry(file.path.clone())
            .or_insert(file)
            .clone()
    }

    /// Returns the path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the contents.
    ///
    /// # Errors
    /// Returns an error if the file could not be read or is not UTF-8.
    pub fn text(&self) -> Result<&str, &io::Error> {
        let read = || match self.path == Path::new(STDIN) {
            true => io::read_to_string(io::stdin()),
            false => fs::read_to_string(&self.path),
        };
        self.text.get_or_init(read).as_deref()
    }
}

/// The store's copy of an input file.
pub struct StoredInput<'a> {
    /// The option that names the input, without dashes.
    pub option: &'static str,
    /// The path `<store>/inputs/<digest>/<name>`. Runs with identical inputs share one copy.
    pub path: PathBuf,
    text: &'a str,
}

impl StoredInput<'_> {
    /// Writes the copy unless it is already intact. Concurrent runs never see a partial file.
    pub(crate) fn save(&self) -> io::Result<()> {
        if regular_file::read_to_string(&self.path).is_ok_and(|stored| stored == self.text) {
            return Ok(());
        }
        let directory = self.path.parent().expect("the path is inside the store");
        let write = || -> io::Result<()> {
            fs::create_dir_all(directory)?;
            let mut file = tempfile::Builder::new()
                .permissions(Permissions::from_mode(0o666))
                .tempfile_in(directory)?;
            file.write_all(self.text.as_bytes())?;
            file.persist(&self.path)?;
            Ok(())
        };
        write().map_err(|error| {
            let text = format!("cannot write {}: {error}", self.path.display());
            io::Error::new(error.kind(), text)
        })
    }
}

impl Options {
    /// Lists the copies that a run saves. Skips unreadable inputs, which planning reports.
    pub fn stored_inputs(&self) -> impl Iterator<Item = StoredInput<'_>> {
        let topology = match &self.topology {
            TopologyChoice::File(file) => Some(file),
            TopologyChoice::Shape(_) => None,
        };
        let inputs = [
            ("faults", "faults.toml", self.faults.as_ref()),
            ("topology", "topology.json", topology),
            ("nodes-file", "nodes.txt", self.nodes_file.as_ref()),
        ];
        inputs.into_iter().filter_map(|(option, name, file)| {
            let text = file.filter(|_| !self.no_store)?.text().ok()?;
            let digest = Seed(0).child(text).0;
            let path = self.store.join(format!("inputs/{digest:016x}/{name}"));
            Some(StoredInput { option, path, text })
        })
    }
}
