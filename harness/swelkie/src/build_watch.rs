//! Notices if a program is edited or rebuilt while a command runs, so that the command does not
//! pool the results of two programs.
//!
//! Only executables and scripts are watched. Any other file that an argument names may be a log,
//! which the nodes can write in any run.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, SystemTime};

use swelkie_drivers::programs::{NodeCommand, is_compiled};
use swelkie_store::RunError;
use swelkie_store::paths::relative_to_current_dir;

use crate::host::{digest, named_files};
use crate::plan::Resolved;

/// The extensions of files that are passed to an interpreter, and so need no `#!` line.
const SCRIPT_EXTENSIONS: &[&str] = &[
    "cjs", "clj", "dll", "exs", "go", "jar", "java", "js", "lua", "mjs", "php", "pl", "py", "rb",
    "sh", "ts",
];

/// The time that a file gets to return to its earlier contents. A linker may be halfway through
/// writing an identical program.
const REWRITE_TIME: Duration = Duration::from_secs(1);

/// The versions of the programs that a command tests. Its clones share them.
///
/// The default watches nothing, because a user of the library may change a program on purpose.
#[derive(Clone, Debug, Default)]
pub struct BuildWatch(Option<Arc<Mutex<Watched>>>);

#[derive(Debug, Default)]
struct Watched {
    files: BTreeMap<PathBuf, Version>,
    started_runs: u64,
    /// The latest file that was written again, but with the same contents.
    rewritten: Option<PathBuf>,
    /// The first file that was found to have changed.
    changed: Option<PathBuf>,
}

#[derive(Debug)]
struct Version {
    /// The size and time with which the file was last seen to have this `digest`.
    stamp: Option<(u64, SystemTime)>,
    digest: Option<String>,
}

impl BuildWatch {
    /// Creates the watch of a command that has not started any run.
    #[must_use]
    pub fn enabled() -> BuildWatch {
        BuildWatch(Some(Arc::default()))
    }

    /// Checks that the programs are still those that the earlier runs have tested. Call this before
    /// planning a run, because planning would take a program that is being rebuilt for a typo.
    ///
    /// # Errors
    /// Returns [`RunError::ProgramChanged`] if a program has changed, now or at an earlier check.
    pub fn check(&self) -> Result<(), RunError> {
        self.lock().map_or(Ok(()), |mut watched| watched.check())
    }

    /// Starts to watch the executable that each command of a run starts, and its first script.
    pub(crate) fn start_run(&self, resolved: &Resolved) {
        let Some(mut watched) = self.lock() else {
            return;
        };
        watched.started_runs += 1;

        let commands = resolved.commands().map(NodeCommand::words);
        for words in commands.collect::<BTreeSet<_>>() {
            let mut files = words.iter().map(Path::new);
            watched.add(Path::new(&words[0]));
            if let Some(script) = files.find(|file| file.is_absolute() && is_script(file)) {
                watched.add(script);
            }
        }
    }

    /// Starts to watch the other programs that the commands of a run name, and then
    /// [checks](BuildWatch::check) them all. The others are added only now, because the script may
    /// be a launcher that builds them on its first start.
    ///
    /// Even an identical program is missing while a linker writes it. After such a rebuild, a run
    /// in which a process `could_not_start` is therefore discarded too.
    pub(crate) fn finish_run(
        &self,
        resolved: &Resolved,
        could_not_start: bool,
    ) -> Result<(), RunError> {
        let Some(mut watched) = self.lock() else {
            return Ok(());
        };

        // Include `arg0`, which may be a link that a build points to a new program.
        let files = resolved
            .commands()
            .flat_map(|command| named_files(command).chain(command.arg0.as_deref()));
        for file in files.collect::<BTreeSet<_>>() {
            if file.is_absolute() && (is_compiled(file) || is_script(file)) {
                watched.add(file);
            }
        }

        // Keep the first run, which is the only run of most commands. If another one follows, the
        // check before that run ends the command.
        if watched.started_runs == 1 {
            return Ok(());
        }
        watched.check()?;
        if could_not_start {
            watched.changed = watched.rewritten.clone();
        }
        watched.check()
    }

    fn lock(&self) -> Option<MutexGuard<'_, Watched>> {
        let watched = self.0.as_ref()?;
        Some(watched.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Watched {
    fn add(&mut self, file: &Path) {
        self.files
            .entry(file.to_owned())
            .or_insert_with(|| Version {
                stamp: stamp(file),
                digest: digest(file).ok(),
            });
    }

    fn check(&mut self) -> Result<(), RunError> {
        if self.changed.is_none() && self.find_change().is_some() {
            thread::sleep(REWRITE_TIME);
            self.changed = self.find_change();
        }
        match &self.changed {
            Some(file) => Err(RunError::ProgramChanged(
                relative_to_current_dir(file).to_owned(),
            )),
            None => Ok(()),
        }
    }

    /// Returns a file whose contents have changed. Reads only files that have a new size or time.
    fn find_change(&mut self) -> Option<PathBuf> {
        for (file, version) in &mut self.files {
            let stamp = stamp(file);
            if stamp == version.stamp {
                continue;
            }
            if digest(file).ok() != version.digest {
                return Some(file.clone());
            }
            version.stamp = stamp;
            self.rewritten = Some(file.clone());
        }
        None
    }
}

/// Returns the size of `file` and the time of its last change, or `None` if it is missing.
fn stamp(file: &Path) -> Option<(u64, SystemTime)> {
    let metadata = file.metadata().ok()?;
    Some((metadata.len(), metadata.modified().ok()?))
}

/// Returns `true` if `file` is a regular file that an interpreter runs.
fn is_script(file: &Path) -> bool {
    // Test the type first, because opening a pipe would block.
    if !file.is_file() {
        return false;
    }
    let extension = file.extension().and_then(OsStr::to_str);
    if extension.is_some_and(|extension| SCRIPT_EXTENSIONS.contains(&extension)) {
        return true;
    }
    let mut start = [0; 2];
    let read = File::open(file).and_then(|mut file| file.read_exact(&mut start));
    read.is_ok() && start == *b"#!"
}
