//! Presents a ranking in the terminal and as a page. Both begin with the conclusion.

use std::io;
use std::path::{Path, PathBuf};

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_lab::estimate::Estimate;
use swelkie_lab::experiment::html::tradeoff::{self, Better, Contender};
use swelkie_lab::interval::Interval;
use swelkie_protocol::text::{counted, grouped, list, table, three_digits};
use swelkie_protocol::units::percent;
use swelkie_report::shell;
use swelkie_report::summary::{self, BAD, SummaryWriter, safe};
use swelkie_spec::Key;

use super::{
    Ranking, RankingKind, RankingMetric, Spread, Tolerance, measure, reached_all, registry_entry,
    validity,
};
use crate::plan::{ignored_options, ignores_topology};
use crate::suite::failures::write_skipped;
use crate::suite::table::{Table, describe_ignored, short_name, write_seeds, write_verdict};
use crate::suite::{Counts, RunResult, TestResults, group_anomalies, page};

/// The width into which the table for the terminal is fitted, by leaving out columns.
const MAX_WIDTH: usize = 100;

/// The maximum number of nodes, or of kinds of anomaly, that a sentence names.
const MAX_NAMED: usize = 2;

/// The place where a table is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Medium {
    /// Shows only the central values.
    Terminal,
    /// Also shows ranges and confidence intervals.
    Page,
}

/// A column of numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Figure {
    Metric(RankingMetric),
    /// The fraction of acknowledged values that reached all nodes.
    Reach,
}

impl Figure {
    /// The columns in their order. The number of lost values appears as the reach.
    const ALL: [Figure; 5] = [
        Figure::Metric(RankingMetric::Messages),
        Figure::Metric(RankingMetric::MedianLatency),
        Figure::Metric(RankingMetric::MaxLatency),
        Figure::Metric(RankingMetric::Bytes),
        Figure::Reach,
    ];

    fn of(metric: RankingMetric) -> Figure {
        match metric {
            RankingMetric::Lost => Figure::Reach,
            other => Figure::Metric(other),
        }
    }

    /// Returns the title of the column, in two lines.
    fn title(self) -> &'static str {
        match self {
            Figure::Metric(RankingMetric::Messages) => "messages\nper op",
            Figure::Metric(RankingMetric::MedianLatency) => "median\nlatency",
            Figure::Metric(RankingMetric::MaxLatency) => "max\nlatency",
            Figure::Metric(RankingMetric::Bytes) => "bytes\nper op",
            Figure::Metric(RankingMetric::Lost) | Figure::Reach => "values that\nreached all",
        }
    }

    /// Returns the cell of `node`, or `None` if nothing was measured.
    fn cell(self, node: &TestResults, medium: Medium) -> Option<String> {
        let Figure::Metric(metric) = self else {
            return Some(format_reach(&reached_all(node)?, medium));
        };
        let Spread { median, min, max } = measure(node, metric)?;
        let mut text = metric.format(median);
        if medium == Medium::Page && min < max {
            text += &format!(" ({} to {})", three_digits(min), three_digits(max));
        }
        Some(text)
    }
}

impl RankingMetric {
    fn format(self, value: f64) -> String {
        let unit = if self.is_latency() { " ms" } else { "" };
        format!("{}{unit}", three_digits(value))
    }

    /// Describes the best `value` of the metric, as the predicate of a sentence.
    fn describe_best(self, value: f64) -> String {
        let value = self.format(value);
        match self {
            RankingMetric::Messages => format!("sent the fewest messages, {value} per operation"),
            RankingMetric::MedianLatency => format!("had the lowest median latency, {value}"),
            RankingMetric::MaxLatency => format!("had the lowest max latency, {value}"),
            RankingMetric::Bytes => format!("sent the fewest bytes, {value} per operation"),
            RankingMetric::Lost => format!("lost the fewest values, {value}"),
        }
    }
}

impl Ranking<'_> {
    /// Writes the conclusion, the table, a line for each node that failed, and the warnings.
    pub fn write(&self, out: &mut SummaryWriter) {
        // The conclusion holds only for the runs that took place.
        if !self.is_complete() {
            write_verdict(out, &self.results);
        }
        if self.results.tests.is_empty() {
            return;
        }
        for sentence in self.conclusion() {
            out.wrapped(&sentence, 0);
        }
        self.terminal_table().write(out);

        out.blank_line();
        for node in self.guaranteed().filter(|node| node.counts().failed > 0) {
            let label = out.paint("FAILED", BAD);
            out.line(&format!("{label}  {}", describe_failure(node)));
        }
        if let Some(run) = self.guaranteed().find_map(TestResults::first_failure) {
            write_next_command(out, run);
        }
        write_seeds(out, &self.results);

        for node in self.guaranteed() {
            write_skipped(out, node);
        }
        summary::warnings(out, &self.results.warnings());
    }

    /// Saves the page of the ranking in a new directory of `store`. Returns the path of the page.
    ///
    /// # Errors
    /// Returns an error if the directory or the page cannot be written.
    pub fn save_page(&self, store: &Path) -> io::Result<PathBuf> {
        let mut table = self.table(&Figure::ALL, Medium::Page);
        table.notes.push(
            "A figure is the median of a contender's runs, followed by their range. The values that \
             reached all nodes have a 95% confidence interval.",
        );
        let mut summary = page::summarize(&self.results, Some(table));
        let conclusion = self.conclusion().join(" ");
        summary.headline = if self.is_complete() {
            conclusion
        } else {
            format!("{}. {conclusion}", summary.headline)
        };

        let mut charts = Vec::new();
        if self.has_losses() {
            charts.extend(tradeoff::figure(
                "Reliability against cost",
                [
                    "messages per operation",
                    "% of values that reached all nodes",
                ],
                Better::Higher,
                &self.contenders(reach_in_percent),
            ));
        }
        charts.extend(tradeoff::figure(
            "Latency against cost, in runs that lost no value",
            ["messages per operation", "median latency in ms"],
            Better::Lower,
            &self.contenders(|node| measure(node, RankingMetric::MedianLatency)),
        ));

        let directory = page::create_directory(&self.results, store)?;
        summary.comparison_page(&charts, store).save(&directory)
    }

    /// Returns `true` if there are runs, and none is missing.
    fn is_complete(&self) -> bool {
        let counts = Counts::from_runs(self.results.runs());
        counts.total() > 0 && counts.skipped == 0 && self.results.shard_problems.is_empty()
    }

    fn has_losses(&self) -> bool {
        let mut estimates = self.results.tests.iter().filter_map(reached_all);
        estimates.any(|estimate| estimate.value < 1.0)
    }

    /// Returns a few sentences on which nodes were correct, and which of those was the best.
    fn conclusion(&self) -> Vec<String> {
        let nodes = &self.results.tests;
        let (correct, others): (Vec<&TestResults>, Vec<&TestResults>) = nodes
            .iter()
            .filter(|node| node.counts().completed() > 0)
            .partition(|node| node.counts().failed == 0);

        match (correct.as_slice(), others.len()) {
            ([], 0) => Vec::new(),
            ([], _) => {
                let failure = match others.as_slice() {
                    [only] => format!("{} failed.", short_name(only.test)),
                    _ => "No contender passed.".to_owned(),
                };
                [failure].into_iter().chain(closest(&others)).collect()
            }
            ([only], 0) => vec![format!("{} passed{}.", self.name(only), cost(only))],
            ([only], _) => vec![format!("Only {} passed{}.", self.name(only), cost(only))],
            (_, failed) => {
                let count = correct.len();
                let tally = match failed {
                    0 if count == 2 => "Both contenders passed.".to_owned(),
                    0 => format!("All {count} contenders passed."),
                    _ => format!("{count} of {} contenders passed.", count + failed),
                };
                let among = if failed == 0 { "" } else { "Of those, " };

                // The trade-off is between the metric that the user sorts by and the messages.
                let metrics = match self.metric {
                    RankingMetric::Messages | RankingMetric::Lost => {
                        [RankingMetric::Messages, RankingMetric::MedianLatency]
                    }
                    other => [other, RankingMetric::Messages],
                };
                let winners = metrics
                    .into_iter()
                    .filter_map(|metric| self.best(&correct, metric))
                    .map(|sentence| format!("{among}{sentence}"));
                [tally].into_iter().chain(winners).collect()
            }
        }
    }

    /// Returns a sentence about the `nodes` with the lowest `metric`, or `None` if none has a value.
    fn best(&self, nodes: &[&TestResults], metric: RankingMetric) -> Option<String> {
        let measured = nodes
            .iter()
            .filter_map(|node| Some((self.name(node), measure(node, metric)?.median)));
        let best = measured.min_set_by(|(_, a), (_, b)| a.total_cmp(b));

        let &(_, value) = best.first()?;
        let names: Vec<String> = best.into_iter().map(|(name, _)| name).collect();
        Some(format!(
            "{} {}.",
            list(&names, MAX_NAMED),
            metric.describe_best(value)
        ))
    }

    /// Returns the table with as many figures as fit [`MAX_WIDTH`].
    fn terminal_table(&self) -> Table {
        let sorted_by = Figure::of(self.metric);
        let mut figures = Figure::ALL.to_vec();
        if !self.has_losses() {
            figures.retain(|&figure| figure != Figure::Reach);
        }

        let mut expendable = vec![
            Figure::Metric(RankingMetric::Bytes),
            Figure::Metric(RankingMetric::MaxLatency),
        ];
        if self.kind == RankingKind::Survey {
            // A survey says which strategies may miss nodes.
            expendable.push(Figure::Reach);
        }
        expendable.push(Figure::Metric(RankingMetric::MedianLatency));

        let mut table = self.table(&figures, Medium::Terminal);
        for dropped in expendable.into_iter().filter(|&figure| figure != sorted_by) {
            if table::total_width(&table::widths(&table.rows)) <= MAX_WIDTH {
                break;
            }
            figures.retain(|&figure| figure != dropped);
            table = self.table(&figures, Medium::Terminal);
        }
        table
    }

    fn table(&self, figures: &[Figure], medium: Medium) -> Table {
        let nodes = &self.results.tests;
        // Other workloads than broadcast lack some of the figures.
        let figures: Vec<Figure> = figures
            .iter()
            .copied()
            .filter(|figure| nodes.iter().any(|node| figure.cell(node, medium).is_some()))
            .collect();

        let mut rows = Vec::new();
        for node in nodes {
            let mut row = vec![self.name(node)];
            match self.kind {
                RankingKind::Comparison => row.push(result(node).to_owned()),
                RankingKind::Survey => {
                    row.extend([use_case(node), tolerance(node)].map(str::to_owned));
                }
            }
            for figure in &figures {
                row.push(figure.cell(node, medium).unwrap_or_else(|| "–".to_owned()));
            }
            rows.push(row);
        }

        let labels: &[&str] = match self.kind {
            RankingKind::Comparison => &["\ncontender", "\nresult"],
            RankingKind::Survey => &["\ncontender", "\ngood for", "\ntolerates"],
        };
        let titles: Vec<&str> = figures.iter().map(|figure| figure.title()).collect();
        let mut table = Table::new(labels, &titles, &rows);
        if figures.contains(&Figure::Metric(RankingMetric::MedianLatency)) {
            let note = "latency: the time until all reads return a value, in runs that lost none";
            table.notes.push(note);
        }
        table
    }

    /// Returns the name of `node`, followed by the ways in which its conditions differ from those
    /// that the user named for all nodes.
    fn name(&self, node: &TestResults) -> String {
        let test = node.test;
        let mut remarks = Vec::new();
        let has_simulations = self.results.tests.iter().any(|node| node.test.spec.sim());
        if has_simulations && !test.spec.sim() {
            remarks.push("live".to_owned());
        }
        // Beside a node that follows the default topology, a node that does not would look better
        // than it is. A survey has no room for that remark, and is not about any topology.
        let registry = &test.harness.registry;
        let mut ignored = ignored_options(&test.spec, registry);
        let is_comparison = self.kind == RankingKind::Comparison;
        if is_comparison
            && !ignored.contains(&Key::Topology)
            && ignores_topology(&test.spec, registry)
        {
            ignored.insert(0, Key::Topology);
        }
        remarks.extend(describe_ignored(&ignored));

        let name = short_name(test);
        if remarks.is_empty() {
            name
        } else {
            format!("{name} ({})", remarks.join("; "))
        }
    }

    /// Returns the points of a chart: the messages of each node, and its `benefit` if it has one.
    fn contenders(&self, benefit: fn(&TestResults) -> Option<Spread>) -> Vec<Contender> {
        let point = |node: &TestResults| {
            let Spread { median, min, max } = benefit(node)?;
            Some(Contender {
                name: self.name(node),
                cost: measure(node, RankingMetric::Messages)?.median,
                value: median,
                low: min,
                high: max,
            })
        };
        self.results.tests.iter().filter_map(point).collect()
    }
}

/// Returns a sentence about the most reliable of `nodes`, unless it lost no value.
fn closest(nodes: &[&TestResults]) -> Option<String> {
    let (node, reach) = nodes
        .iter()
        .filter_map(|node| Some((node, reached_all(node)?)))
        .max_by(|(_, a), (_, b)| a.value.total_cmp(&b.value))?;
    if reach.value == 1.0 {
        return None;
    }
    if reach.value == 0.0 {
        return Some("No value reached all nodes.".to_owned());
    }

    let reach = format_reach(&reach, Medium::Terminal);
    Some(match nodes {
        [_] => format!("{reach} of its values reached all nodes."),
        _ => format!(
            "{} came closest: {reach} of its values reached all nodes.",
            short_name(node.test)
        ),
    })
}

/// Returns a clause such as `, with 1.66 messages per operation and a median latency of 281 ms`.
fn cost(node: &TestResults) -> String {
    let median = |metric: RankingMetric| Some(metric.format(measure(node, metric)?.median));
    let Some(messages) = median(RankingMetric::Messages) else {
        return String::new();
    };
    let mut text = format!(", with {messages} messages per operation");
    if let Some(latency) = median(RankingMetric::MedianLatency) {
        text += &format!(" and a median latency of {latency}");
    }
    text
}

fn reach_in_percent(node: &TestResults) -> Option<Spread> {
    let reach = reached_all(node)?;
    Some(Spread {
        median: reach.value * 100.0,
        min: reach.interval.low * 100.0,
        max: reach.interval.high * 100.0,
    })
}

/// Formats a fraction as a percentage, which on a page is followed by its interval.
fn format_reach(reach: &Estimate, medium: Medium) -> String {
    let value = reach.format_percent();
    match medium {
        Medium::Terminal => value,
        Medium::Page => {
            let Interval { low, high } = reach.interval;
            format!("{value} ({} to {})", percent(low), percent(high))
        }
    }
}

fn result(node: &TestResults) -> &'static str {
    let counts = node.counts();
    if counts.failed > 0 {
        "FAILED"
    } else if counts.passed > 0 {
        "passed"
    } else {
        "skipped"
    }
}

fn use_case(node: &TestResults) -> &'static str {
    let use_case = registry_entry(node.test).and_then(|entry| entry.use_case);
    use_case.unwrap_or_default()
}

fn tolerance(node: &TestResults) -> &'static str {
    match Tolerance::from_test(node.test) {
        Tolerance::Probabilistic => "may miss nodes",
        _ if validity(node) == Validity::Invalid => "INVALID",
        Tolerance::Unknown => "?",
        Tolerance::LossAndKills => "loss and kills",
        Tolerance::Kills => "kills",
        Tolerance::Loss => "loss",
        Tolerance::FaultFree => "no faults",
    }
}

/// Returns a text such as `p63 in 3 of 5 runs: lost`.
fn describe_failure(node: &TestResults) -> String {
    let counts = node.counts();
    let groups = group_anomalies(node.runs);
    let kinds: Vec<&str> = groups.iter().map(|group| group.kind.as_str()).collect();
    format!(
        "{} in {} of {}: {}",
        short_name(node.test),
        grouped(counts.failed),
        counted(counts.completed(), "run", "runs"),
        safe(&list(&kinds, MAX_NAMED))
    )
}

/// Writes the command that explains the failure of `run`.
fn write_next_command(out: &mut SummaryWriter, run: &RunResult) {
    if let Some(report) = run.report()
        && let Some(directory) = &report.run.directory
    {
        let show = shell::for_run(&report.run, "show", directory);
        out.fact_unwrapped("first failure", &safe(&show));
    } else {
        out.fact("first failure", &safe(run.description()));
        out.fact_unwrapped("reproduce", &safe(&run.command));
    }
}
