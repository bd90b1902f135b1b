//! The record of a shard: the file in which one part of a command that was split with `--shard`
//! stores its results.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::hash::Hasher as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use rustc_hash::FxHasher;
use serde::{Deserialize, Serialize};
use swelkie_store::output::{self, OutputFile, OutputKind};
use swelkie_store::paths::slug;

use super::ShardResults;
use super::settings::Settings;
use super::shard::Shard;
use crate::portable::{local_programs, portable};

/// The name of a record's file.
pub(super) const FILE_NAME: &str = "shard.json";

/// The version of the format.
pub(super) const VERSION: u32 = 2;

/// The number of levels between a store and the record of a suite or a hunt in it, as in
/// `shards/ci-0123abcd/shard-1-of-3/shard.json`.
pub(super) const DEPTH_IN_STORE: usize = 4;

/// The progress of a shard. The variants are ordered by completeness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShardState {
    /// The shard has started. It stays in this state if it is killed.
    Started,
    /// A signal stopped the shard, which has partial results.
    Interrupted,
    /// The shard ran to its end, whatever its verdict.
    Finished,
}

/// The work and the results of one shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct ShardRecord {
    version: u32,
    /// The version of Swelkie.
    pub(super) swelkie: String,
    /// The name of the suite, hunt or experiment.
    pub(super) name: String,
    pub(super) shard: Shard,
    pub(super) state: ShardState,
    pub(super) wall: Duration,
    /// The store that the paths in the results refer to. An experiment has no such paths.
    pub(super) store: Option<PathBuf>,
    /// A digest of each of the user's programs, by its path.
    pub(super) programs: BTreeMap<String, String>,
    /// The results so far.
    pub results: ShardResults,
    /// The directory in which the record is saved.
    #[serde(skip)]
    directory: PathBuf,
}

impl ShardRecord {
    /// Records that a shard of a suite or a hunt has started. `work` has no runs yet.
    ///
    /// The record's directory in `store` depends only on the command's settings and on the shard.
    /// Running the same shard again therefore replaces its record, but a command with other
    /// settings does not.
    ///
    /// # Errors
    /// Returns an error if a program cannot be read, or the record cannot be written.
    pub fn start_in_store(
        store: &Path,
        name: &str,
        shard: Shard,
        work: ShardResults,
    ) -> io::Result<ShardRecord> {
        let mut record = ShardRecord::new(name, shard, work);
        record.store = Some(store.to_owned());
        record.make_portable(&std::env::current_dir()?)?;

        let group = format!("{}-{}", slug(name), Settings::of(&record).digest());
        record.directory = store.join("shards").join(group).join(shard.directory());
        record.save()?;
        Ok(record)
    }

    /// Records in `directory` that a shard of an experiment has started. `work` has no results yet.
    ///
    /// # Errors
    /// Returns an error if the record cannot be written.
    pub fn start_in_directory(
        directory: &Path,
        name: &str,
        shard: Shard,
        work: ShardResults,
    ) -> io::Result<ShardRecord> {
        let mut record = ShardRecord::new(name, shard, work);
        record.directory = directory.to_owned();
        record.save()?;
        Ok(record)
    }

    /// Saves the [results](ShardRecord::results) of a shard that ended after `wall`.
    ///
    /// # Errors
    /// Returns an error if the record cannot be written. The shard then counts as unfinished.
    pub fn end(mut self, state: ShardState, wall: Duration) -> io::Result<()> {
        self.state = state;
        self.wall = wall;
        self.save()
    }

    fn new(name: &str, shard: Shard, results: ShardResults) -> ShardRecord {
        ShardRecord {
            version: VERSION,
            swelkie: env!("CARGO_PKG_VERSION").to_owned(),
            name: name.to_owned(),
            shard,
            state: ShardState::Started,
            wall: Duration::ZERO,
            store: None,
            programs: BTreeMap::new(),
            results,
            directory: PathBuf::new(),
        }
    }

    /// Makes the specifications independent of the location of the `project`, so that shards from
    /// different checkouts compare equal. The digests of the programs tell builds apart instead.
    fn make_portable(&mut self, project: &Path) -> io::Result<()> {
        for spec in self.results.specs_mut() {
            *spec = portable(spec, project);
            for program in local_programs(spec, project) {
                if let Entry::Vacant(entry) = self.programs.entry(program.display().to_string()) {
                    entry.insert(digest(&fs::read(&program)?));
                }
            }
        }
        Ok(())
    }

    /// Replaces the file atomically, because a merge may read it at any time.
    fn save(&self) -> io::Result<()> {
        let path = self.directory.join(FILE_NAME);
        fs::create_dir_all(&self.directory).map_err(|error| output::cannot_write(&path, &error))?;
        OutputFile::in_store(&path, OutputKind::ShardRecord)?.write(serde_json::to_vec(self)?)
    }
}

/// Returns a digest that is long enough to tell inputs apart, unless they were made to collide.
pub(super) fn digest(bytes: &[u8]) -> String {
    let mut hasher = FxHasher::default();
    hasher.write(bytes);
    format!("{:016x}", hasher.finish())
}
