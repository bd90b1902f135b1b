//! An experiment: which clusters to play, how often, and what is expected of them.
//!
//! A file names a matrix of conditions; every combination of its values is a [`Cell`]. It
//! may ask for thresholds, each a [`Search`]. Both come with what is expected of them, and
//! agree with it, miss it, or leave it open.
//!
//! ```text
//!   experiment.toml ─► file ─► load ─► cells ─► runner ─► results ─► store, table, page
//! ```

mod file;
mod load;
mod matrix;
pub mod page;
pub mod shard;
pub mod shipped;
pub mod store;
pub mod table;
#[cfg(test)]
mod tests;
mod values;

use std::num::NonZeroU64;
use std::path::Path;

use crate::cell::Cell;
use crate::threshold::Search;
use swelkie_protocol::Seed;
use swelkie_protocol::diagnostic::{Diagnostic, Source, Spanned};

use file::ExperimentFile;
pub use file::{Block, SearchBlock, Values};
use load::Loader;

/// The default number of trials per cell.
const DEFAULT_TRIALS: u64 = 10_000;

/// An experiment. See the module.
#[derive(Clone, Debug)]
pub struct Experiment {
    /// What it is called: the file's name without its ending.
    pub name: String,
    /// A headline.
    pub title: String,
    /// What it is about, in paragraphs.
    pub about: String,
    /// Where the numbers to compare with come from.
    pub source: String,
    /// How often each cell is played.
    pub trials: u64,
    /// Where the cells' seeds come from.
    pub seed: Seed,
    /// The combinations, in the order of the file.
    pub cells: Vec<Cell>,
    /// The thresholds it asks for.
    pub searches: Vec<Search>,
}

impl Experiment {
    /// Parses `text`, the contents of the experiment file at `path`.
    ///
    /// Topology files and fault schedules are read relative to `path`.
    ///
    /// # Errors
    /// Returns the first error in the experiment or in a file that it refers to.
    pub fn parse(path: impl AsRef<Path>, text: &str) -> Result<Experiment, Diagnostic> {
        let path = path.as_ref();
        let source = Source::new(&path.to_string_lossy(), text);
        let mut file: ExperimentFile = source.parse_toml()?;
        let mut all = file.all;
        // Without other blocks, `[all]` is the experiment.
        if file.cells.is_empty() && file.threshold.is_empty() {
            let empty = Spanned::new(0..0, Block::default());
            file.cells.push(all.take().unwrap_or(empty));
        }
        let defaults = all.map(Spanned::into_inner).unwrap_or_default();
        let loader = Loader::new(path, source, defaults);
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        Ok(Experiment {
            title: file.title.unwrap_or_else(|| name.to_string()),
            name: name.into_owned(),
            about: file.about,
            source: file.source,
            trials: file.trials.map_or(DEFAULT_TRIALS, NonZeroU64::get),
            seed: Seed(file.seed),
            cells: loader.cells(&file.cells)?,
            searches: loader.searches(&file.threshold)?,
        })
    }

    /// Creates an experiment that consists of one threshold block.
    ///
    /// Topology files and fault schedules are read relative to the current directory.
    ///
    /// # Errors
    /// Returns the first error in the block or in a file that it refers to.
    pub fn from_search(
        name: &str,
        title: String,
        block: SearchBlock,
    ) -> Result<Experiment, Diagnostic> {
        Ok(Experiment {
            name: name.to_owned(),
            title,
            about: String::new(),
            source: String::new(),
            trials: 0,
            seed: Seed(0),
            cells: Vec::new(),
            searches: Loader::default().searches(&[Spanned::new(0..0, block)])?,
        })
    }

    /// Makes it what was asked for: in full, ten times as many trials and what is only for those
    /// with time, or without that.
    pub fn prepare(&mut self, full: bool) {
        if full {
            self.trials *= TIMES;
        } else {
            self.cells.retain(|cell| !cell.full);
            self.searches.retain(|search| !search.cell.full);
        }
    }
}

/// So many times as many trials are played in full.
const TIMES: u64 = 10;
