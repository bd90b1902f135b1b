//! Writes the results of an experiment: CSV files, the HTML report, tables and a verdict.

use std::fs::File;
use std::io::BufWriter;
use std::path::Path;

use anyhow::Result;
use swelkie::ExitStatus;
use swelkie_lab::estimate::Agreement;
use swelkie_lab::result::CellResult;
use swelkie_lab::threshold::Threshold;

use super::ExperimentFlags;
use crate::print;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::experiment::html::render;
use swelkie_lab::experiment::table;

/// The results of an experiment.
pub(crate) struct ExperimentResults {
    pub cells: Vec<CellResult>,
    pub thresholds: Vec<Threshold>,
}

impl ExperimentResults {
    /// Returns the number of results that agree, disagree and are inconclusive, in that order.
    pub(crate) fn counts(&self) -> [usize; 3] {
        let comparisons = self.cells.iter().flat_map(CellResult::comparisons);
        let agreements = comparisons.map(|comparison| comparison.agreement);
        let mut counts = [0; 3];
        for agreement in agreements.chain(self.thresholds.iter().filter_map(Threshold::check)) {
            counts[match agreement {
                Agreement::Agrees(_) => 0,
                Agreement::Disagrees(_) => 1,
                Agreement::Inconclusive(_) => 2,
            }] += 1;
        }
        counts
    }
}

/// Writes the result files and prints the tables and the verdict. Returns the exit status.
pub(crate) fn report_results(
    experiment: &Experiment,
    results: &ExperimentResults,
    flags: &ExperimentFlags,
    directory: &Path,
) -> Result<ExitStatus> {
    let ExperimentResults { cells, thresholds } = results;
    let file = |name: &str| File::create(directory.join(name)).map(BufWriter::new);
    if !cells.is_empty() {
        table::metrics_csv(cells, file("metrics.csv")?)?;
    }
    if !thresholds.is_empty() {
        table::thresholds_csv(thresholds, file("thresholds.csv")?)?;
    }
    let report = directory.join("report.html");
    if !cells.is_empty() || !thresholds.is_empty() {
        std::fs::write(&report, render(experiment, cells, thresholds))?;
    }
    let [agree, disagree, inconclusive] = results.counts();
    let total = agree + disagree + inconclusive;
    let (status, verdict) = match (disagree, inconclusive) {
        (0, 0) => (
            ExitStatus::Success,
            format!("{agree} of {total} results agree with their expected values"),
        ),
        (0, _) => (
            ExitStatus::Inconclusive,
            format!("{inconclusive} of {total} results are inconclusive: too few trials"),
        ),
        _ => (
            ExitStatus::Failure,
            format!("{disagree} of {total} results disagree with their expected values"),
        ),
    };
    let mut out = String::new();
    if !flags.quiet {
        out += &format!("{}\n{}", experiment.title, format_tables(results, flags));
    }
    if total > 0 && (!flags.quiet || status != ExitStatus::Success) {
        out += &format!("\n{}: {verdict}\n", experiment.name);
    }
    if !flags.quiet {
        out += &format!("results in {}\n", directory.display());
        out += &format!("charts in {}\n", report.display());
    }
    print(&out)?;
    Ok(status)
}

fn format_tables(results: &ExperimentResults, flags: &ExperimentFlags) -> String {
    let ExperimentResults { cells, thresholds } = results;
    let mut metrics = flags.metrics.clone();
    if metrics.is_empty() {
        metrics = table::default_metrics(cells);
    }
    let tables = [
        table::metrics(cells, &metrics),
        table::comparisons(cells),
        table::thresholds(thresholds),
    ];
    let non_empty = tables.iter().filter(|table| !table.rows.is_empty());
    let mut out: String = non_empty.map(|table| format!("\n{table}\n")).collect();
    for cell in cells.iter().filter(|cell| cell.measurements.storms > 0) {
        let (storms, trials) = (cell.measurements.storms, cell.trials());
        out += &format!(
            "{}: {storms} of {trials} trials ended early as message storms\n",
            cell.strategy
        );
    }
    out
}
