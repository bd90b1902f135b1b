//! What came of an experiment: files, tables and a verdict.

use std::fs::File;
use std::io::BufWriter;
use std::path::Path;

use swelkie_lab::estimate::Agreement;
use swelkie_lab::result::CellResult;
use swelkie_lab::threshold::Threshold;

use super::ExperimentFlags;
use crate::cli::{Failure, print};
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::page::page;
use swelkie_lab::experiment::table;

/// What came of an experiment.
pub struct ExperimentResults {
    pub cells: Vec<CellResult>,
    pub thresholds: Vec<Threshold>,
}

impl ExperimentResults {
    /// How many targets agree, are missed, and cannot be judged.
    pub fn counts(&self) -> [usize; 3] {
        let comparisons = self.cells.iter().flat_map(CellResult::comparisons);
        let agreements = comparisons.map(|comparison| comparison.agreement);
        let mut counts = [0; 3];
        for agreement in agreements.chain(self.thresholds.iter().filter_map(Threshold::judge)) {
            counts[match agreement {
                Agreement::Agrees(_) => 0,
                Agreement::Misses(_) => 1,
                Agreement::Undecided(_) => 2,
            }] += 1;
        }
        counts
    }
}

/// Writes what was found and says it. Returns the exit status.
pub fn conclude(
    experiment: &Experiment,
    results: &ExperimentResults,
    what: &ExperimentFlags,
    directory: &Path,
) -> Result<u8, Failure> {
    let ExperimentResults { cells, thresholds } = results;
    let file = |name: &str| File::create(directory.join(name)).map(BufWriter::new);
    if !cells.is_empty() {
        table::figures_csv(cells, file("figures.csv")?)?;
    }
    if !thresholds.is_empty() {
        table::thresholds_csv(thresholds, file("thresholds.csv")?)?;
    }
    let report = directory.join("report.html");
    if !cells.is_empty() || !thresholds.is_empty() {
        std::fs::write(&report, page(experiment, cells, thresholds))?;
    }
    let [agree, missed, undecided] = results.counts();
    let all = agree + missed + undecided;
    let (status, verdict) = match (missed, undecided) {
        (0, 0) => (0, format!("all {all} targets agree")),
        (0, _) => (
            2,
            format!("{undecided} of {all} targets cannot be judged by so few trials"),
        ),
        _ => (1, format!("{missed} of {all} targets are missed")),
    };
    let mut out = String::new();
    if !what.quiet {
        out += &format!("{}\n{}", experiment.title, tables(results, what));
    }
    if all > 0 && (!what.quiet || status != 0) {
        out += &format!("\n{}: {verdict}\n", experiment.name);
    }
    if !what.quiet {
        out += &format!("results in {}\n", directory.display());
        out += &format!("charts in {}\n", report.display());
    }
    print(&out)?;
    Ok(status)
}

fn tables(results: &ExperimentResults, what: &ExperimentFlags) -> String {
    let ExperimentResults { cells, thresholds } = results;
    let mut figures = what.figures.clone();
    if figures.is_empty() {
        figures = table::usual(cells);
    }
    let tables = [
        table::figures(cells, &figures),
        table::targets(cells),
        table::thresholds(thresholds),
    ];
    let shown = tables.iter().filter(|table| !table.rows.is_empty());
    let mut out: String = shown.map(|table| format!("\n{table}\n")).collect();
    for cell in cells.iter().filter(|cell| cell.measures.storms > 0) {
        let (storms, trials) = (cell.measures.storms, cell.trials());
        out += &format!(
            "{}: {storms} of {trials} trials were storms and cut short\n",
            cell.strategy
        );
    }
    out
}
