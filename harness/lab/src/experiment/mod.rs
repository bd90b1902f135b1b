//! An experiment: which clusters to play, how often, and what is expected of them.
//!
//! A file names a matrix of conditions; every combination of its values is a [`Cell`]. It
//! may ask for thresholds, each a [`Search`]. Both come with what is expected of them, and
//! agree with it, miss it, or leave it open.
//!
//! ```text
//!   experiment.toml ─► file ─► matrix ─► cells ─► the lab ─► results ─► store, table, page
//! ```

mod file;
mod matrix;
pub mod page;
mod search;
pub mod shard;
pub mod shipped;
pub mod store;
pub mod table;
#[cfg(test)]
mod tests;
mod values;

use std::path::Path;

use crate::cell::Cell;
use crate::threshold::Search;
use swelkie_protocol::Seed;

pub use file::Block;
pub use matrix::Values;
pub use search::SearchBlock;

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
    /// Reads the text of the file at `path`, which messages name. The files that it names are
    /// looked for beside it.
    ///
    /// # Errors
    /// If the text is no experiment.
    pub fn parse(path: impl AsRef<Path>, text: &str) -> Result<Experiment, String> {
        file::parse(path.as_ref(), text)
    }

    /// An experiment that asks for thresholds and nothing else. `directory` is where a fault
    /// schedule is looked for.
    ///
    /// # Errors
    /// If what is asked makes no sense: what, and what was expected.
    pub fn asking(
        name: &str,
        title: String,
        asked: &SearchBlock,
        directory: &Path,
    ) -> Result<Experiment, String> {
        let searches = asked.searches(&Block::default(), directory);
        Ok(Experiment {
            name: name.to_owned(),
            title,
            about: String::new(),
            source: String::new(),
            trials: 0,
            seed: Seed(0),
            cells: Vec::new(),
            searches: file::labelled(searches.map_err(file::Refusal::into_inner)?),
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
