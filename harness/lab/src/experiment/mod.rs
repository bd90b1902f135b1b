//! Experiments: the cells to run, the number of trials, and the expected results.
//!
//! An experiment file defines a matrix of conditions. Each combination of its values is a [`Cell`].
//! The file may also request thresholds, each of which is a [`Search`]. Both can have expected
//! values, which the measurements are checked against.
//!
//! ```text
//!   experiment.toml ─► file ─► expand ─► cells ─► runner ─► results ─► store, conclusion, table, html
//! ```

pub mod conclusion;
mod expand;
mod file;
pub mod html;
mod load;
mod matrix;
pub mod shard;
pub mod shipped;
pub mod store;
pub mod table;
#[cfg(test)]
mod tests;
mod values;

use std::num::NonZeroU64;
use std::path::Path;

use swelkie_nodes::Registry;
use swelkie_protocol::Seed;
use swelkie_protocol::diagnostic::{Diagnostic, Source, Spanned};

use crate::cell::Cell;
use crate::measure::Metric;
use crate::result::CellResult;
use crate::sweep::XAxis;
use crate::threshold::Search;
use file::ExperimentFile;
pub use file::{Block, SearchBlock, Values};
use load::Loader;
pub(crate) use matrix::parameter_label;

/// The default number of trials per cell.
const DEFAULT_TRIALS: u64 = 10_000;

/// The factor by which `--full` multiplies the number of trials by default.
const FULL_TRIALS_FACTOR: u64 = 10;

/// A parsed experiment file. See the [module documentation](self).
#[derive(Clone, Debug)]
pub struct Experiment {
    /// The file name without its extension.
    pub name: String,
    /// The title of the report.
    pub title: String,
    /// The file's `conclusion`, if the experiment ships with Swelkie. The conclusion is valid as
    /// long as the measurements agree with the expected values.
    pub conclusion: Option<String>,
    /// The file's `conclusion`, if the file is the user's. It is shown as the author's note and not
    /// as a result, because the conditions may have been edited since it was written.
    pub note: Option<String>,
    /// An introduction, with paragraphs separated by blank lines.
    pub description: String,
    /// The source of the expected values.
    pub source: String,
    /// The metrics that the experiment is about. If empty, they are the default ones.
    pub metrics: Vec<Metric>,
    /// The quantity on the x axis of the charts, if the experiment chooses one.
    pub x: Option<XAxis>,
    /// The number of trials per cell.
    pub trials: u64,
    /// The number of trials per cell with `--full`.
    pub full_trials: u64,
    /// The seed from which all trial seeds are derived.
    pub seed: Seed,
    /// The cells, in file order.
    pub cells: Vec<Cell>,
    /// The threshold searches, in file order.
    pub searches: Vec<Search>,
}

impl Experiment {
    /// Parses `text`, the contents of the experiment file at `path`.
    ///
    /// Topology files and fault schedules are read relative to `path`.
    ///
    /// # Errors
    /// Returns the first error in the experiment or in a file that it refers to.
    pub fn parse(
        path: impl AsRef<Path>,
        text: &str,
        registry: &Registry,
    ) -> Result<Experiment, Diagnostic> {
        let path = path.as_ref();
        let source = Source::new(&path.to_string_lossy(), text);
        let mut file: ExperimentFile = source.parse_toml()?;

        let mut default_block = file.defaults;
        // Without other blocks, `[defaults]` is the only block of cells.
        if file.cells.is_empty() && file.threshold.is_empty() {
            let empty = Spanned::new(0..0, Block::default());
            file.cells.push(default_block.take().unwrap_or(empty));
        }
        let defaults = default_block.map(Spanned::into_inner).unwrap_or_default();
        let loader = Loader::new(path, source, defaults, registry);

        let searched = file
            .threshold
            .iter()
            .map(|block| &block.get_ref().conditions);
        let blocks: Vec<&Block> = file
            .cells
            .iter()
            .map(Spanned::get_ref)
            .chain(searched)
            .collect();
        expand::check_variables(&loader, &blocks)?;

        let cells = expand::cells(&loader, &file.cells)?;
        let x = file.x.map(|x| expand::x_axis(&loader, &x, &cells));

        let trials = file.trials.map_or(DEFAULT_TRIALS, NonZeroU64::get);
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        Ok(Experiment {
            title: file.title.unwrap_or_else(|| name.to_string()),
            name: name.into_owned(),
            conclusion: None,
            note: file.conclusion,
            description: file.description,
            source: file.source,
            metrics: file.metrics,
            x: x.transpose()?,
            trials,
            full_trials: match file.full_trials {
                Some(trials) => trials.get(),
                None => trials.saturating_mul(FULL_TRIALS_FACTOR),
            },
            seed: Seed(file.seed),
            cells,
            searches: expand::threshold_searches(&loader, &file.threshold)?,
        })
    }

    /// Creates an experiment that consists of one threshold block.
    ///
    /// The experiment is called `name`, followed by a digest of the searches. Searches with other
    /// conditions therefore store their results apart. A topology file is read relative to
    /// the current directory.
    ///
    /// # Errors
    /// Returns the first error in the block or in a file that it refers to.
    pub fn from_search(
        name: &str,
        title: String,
        block: SearchBlock,
        seed: Seed,
        registry: &Registry,
    ) -> Result<Experiment, Diagnostic> {
        let loader = Loader::for_command_line(registry);
        let searches = expand::threshold_searches(&loader, &[Spanned::new(0..0, block)])?;

        let digest = digest_searches(&searches, seed);

        Ok(Experiment {
            name: format!("{name}-{digest:08x}"),
            title,
            conclusion: None,
            note: None,
            description: String::new(),
            source: String::new(),
            metrics: Vec::new(),
            x: None,
            trials: 0,
            full_trials: 0,
            seed,
            cells: Vec::new(),
            searches,
        })
    }

    /// Returns the metrics that the table of `results` shows, including a metric on the x axis.
    #[must_use]
    pub fn shown_metrics(&self, results: &[CellResult]) -> Vec<Metric> {
        let mut metrics = table::shown_metrics(&self.metrics, results);
        if let Some(XAxis::Metric(metric)) = self.x
            && !metrics.contains(&metric)
        {
            metrics.push(metric);
        }
        metrics
    }

    /// Applies `--full`. If `full` is set, runs more trials. Otherwise removes the
    /// cells and searches that are marked `full`.
    pub fn prepare(&mut self, full: bool) {
        if full {
            self.trials = self.full_trials;
        } else {
            self.cells.retain(|cell| !cell.full);
            expand::assign_labels(&mut self.cells);
            self.searches.retain(|search| !search.cell.full);
        }
    }
}

/// Returns a short digest of what `searches` measure. More trials only refine a result, so they are
/// not part of the digest.
fn digest_searches(searches: &[Search], seed: Seed) -> u32 {
    let mut digest = seed;
    for search in searches {
        let cell = search.cell.key();
        let Search {
            target, candidates, ..
        } = search;
        digest = digest.child(&format!("{cell} {target} {candidates}"));
    }
    digest.0 as u32
}
