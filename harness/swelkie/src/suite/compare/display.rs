//! Presents a ranking in the terminal and as a page. Both begin with the conclusion.

use std::path::Path;

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_lab::experiment::html::tradeoff::{self, Better, Contender};
use swelkie_protocol::Priority;
use swelkie_protocol::text::{counted, grouped, list, table, three_digits};
use swelkie_protocol::units::percent;
use swelkie_report::page::Page;
use swelkie_report::shell;
use swelkie_report::summary::{self, BAD, SummaryWriter, safe};
use swelkie_spec::Key;

use super::latency::{LatencySource, MEDIAN, Obstacle, obstacles};
use super::{
    Ranking, RankingKind, RankingMetric, Spread, Tolerance, measure, messages_per_value,
    reach_with_range, reached_all, registry_entry, reports, spread, validity,
};
use crate::plan::{describe_saturated_sample, ignored_options, ignores_topology};
use crate::suite::failures::write_skipped;
use crate::suite::table::{Table, describe_ignored, short_name, write_seeds, write_verdict};
use crate::suite::{Counts, RunResult, TestResults, group_anomalies, page};

/// The width into which the table for the terminal is fitted, by leaving out columns.
const MAX_WIDTH: usize = 100;

/// The maximum number of kinds of anomaly that a line names.
const MAX_NAMED: usize = 2;

/// The place where a table is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Medium {
    /// Shows only the median of the runs.
    Terminal,
    /// Also shows the range of the runs.
    Page,
}

/// A column of numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Figure {
    Metric(RankingMetric),
    /// The messages between nodes, per acknowledged value.
    MessagesPerValue,
    /// The median latency of the values with one priority.
    Priority(Priority),
    /// The fraction of acknowledged values that reached all nodes.
    Reach,
}

impl Figure {
    /// The columns in their order. The number of lost values appears as the reach.
    const ALL: [Figure; 9] = [
        Figure::Metric(RankingMetric::Messages),
        Figure::MessagesPerValue,
        Figure::Metric(RankingMetric::MedianLatency),
        Figure::Metric(RankingMetric::MaxLatency),
        Figure::Priority(Priority::Urgent),
        Figure::Priority(Priority::Normal),
        Figure::Priority(Priority::Bulk),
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
            Figure::MessagesPerValue => "messages\nper value",
            Figure::Metric(RankingMetric::MedianLatency) => "median\nlatency",
            Figure::Metric(RankingMetric::MaxLatency) => "max\nlatency",
            Figure::Priority(Priority::Urgent) => "median,\nurgent",
            Figure::Priority(Priority::Normal) => "median,\nnormal",
            Figure::Priority(Priority::Bulk) => "median,\nbulk",
            Figure::Metric(RankingMetric::Bytes) => "bytes\nper op",
            Figure::Metric(RankingMetric::Lost) | Figure::Reach => "values that\nreached all",
        }
    }

    /// Returns the cell of `node`, or `None` if nothing was measured.
    fn cell(self, node: &TestResults, medium: Medium, source: LatencySource) -> Option<String> {
        let (metric, Spread { median, min, max }) = match self {
            Figure::Metric(metric) => (metric, measure(node, metric, source)?),
            Figure::MessagesPerValue => (RankingMetric::Messages, messages_per_value(node)?),
            Figure::Priority(priority) => (
                RankingMetric::MedianLatency,
                spread(node, |report| {
                    source.latency(report, Some(priority), MEDIAN)
                })?,
            ),
            Figure::Reach => return format_reach(node, medium),
        };
        let mut text = metric.format(median);
        if medium == Medium::Page && min < max {
            text += &format!(" ({} to {})", three_digits(min), three_digits(max));
        }
        Some(text)
    }
}

impl RankingMetric {
    pub(super) fn format(self, value: f64) -> String {
        let unit = if self.is_latency() { " ms" } else { "" };
        format!("{}{unit}", three_digits(value))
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
        out.fact("conditions", &self.conditions());
        write_seeds(out, &self.results);

        for node in self.guaranteed() {
            write_skipped(out, node);
        }
        summary::warnings(
            out,
            &[self.saturated_samples(), self.results.warnings()].concat(),
        );
    }

    /// Returns the page of the ranking, which belongs in a directory of `store`.
    #[must_use]
    pub fn page(&self, store: &Path) -> Page {
        let table = self.table(&Figure::ALL, Medium::Page);
        let mut summary = page::summarize(&self.results, Some(table));
        let conclusion = self.conclusion().join(" ");
        summary.headline = if self.is_complete() {
            conclusion
        } else {
            format!("{}. {conclusion}", summary.headline)
        };
        summary
            .notes
            .insert(0, format!("Conditions: {}.", self.conditions()));
        summary.notes.extend(self.saturated_samples());

        let mut charts = Vec::new();
        if self.has_losses() {
            charts.extend(tradeoff::figure(
                "Reliability against cost",
                [
                    "messages per operation",
                    "% of values that reached all nodes",
                ],
                Better::Higher,
                &self.contenders(|node| Some(reach_with_range(node)?.map(|share| share * 100.0))),
            ));
        }
        charts.extend(tradeoff::figure(
            "Latency against cost, for the values that reached all nodes",
            ["messages per operation", "median latency in ms"],
            Better::Lower,
            &self.contenders(|node| {
                measure(node, RankingMetric::MedianLatency, self.source).map(Spread::to_array)
            }),
        ));

        summary.comparison_page(&charts, store)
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

    /// Returns a line such as `25 nodes, grid topology, 100ms latency, 1,003 values in 1 run each`.
    fn conditions(&self) -> String {
        let nodes = &self.results.tests;
        let Some(spec) = nodes.first().map(|node| &node.test.spec) else {
            return String::new();
        };

        let mut parts = vec![counted(spec.nodes().len() as u64, "node", "nodes")];
        if let Some(topology) = spec.topology() {
            let mut part = format!("{} topology", safe(&topology.to_string()));
            // The rows of a survey have no room for this remark.
            let ignoring = nodes
                .iter()
                .filter(|node| ignores_topology(&node.test.spec, &node.test.harness.registry))
                .count();
            if self.kind == RankingKind::Survey && ignoring > 0 {
                part += &format!(" (ignored by {ignoring})");
            }
            parts.push(part);
        }
        parts.push(format!("{} latency", spec.latency()));
        parts.extend(spec.nemesis().iter().map(|kind| kind.name().to_owned()));
        if spec.is_set(Key::Faults) {
            parts.push("scheduled faults".to_owned());
        }

        let acknowledged = format!("{}.acknowledged-count", spec.workload());
        let values: Vec<u64> = nodes
            .iter()
            .map(|node| {
                reports(node)
                    .map(|report| report.metrics.count_of(&acknowledged))
                    .sum()
            })
            .collect();
        let runs: Vec<u64> = nodes.iter().map(|node| node.counts().completed()).collect();
        let mut amount = format!("{} each", format_counts(&runs, "run", "runs"));
        if values.iter().any(|&count| count > 0) {
            amount = format!("{} in {amount}", format_counts(&values, "value", "values"));
        }
        parts.push(amount);
        parts.join(", ")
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
            Figure::MessagesPerValue,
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
            .filter(|figure| {
                nodes
                    .iter()
                    .any(|node| figure.cell(node, medium, self.source).is_some())
            })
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
                row.push(
                    figure
                        .cell(node, medium, self.source)
                        .unwrap_or_else(|| "–".to_owned()),
                );
            }
            rows.push(row);
        }

        let labels: &[&str] = match self.kind {
            RankingKind::Comparison => &["\ncontender", "\nresult"],
            RankingKind::Survey => &["\ncontender", "\ngood for", "\ntolerates"],
        };
        let titles: Vec<&str> = figures.iter().map(|figure| figure.title()).collect();
        let mut table = Table::new(labels, &titles, &rows);
        if nodes.iter().any(|node| node.counts().completed() > 1) {
            table.notes.push(match medium {
                Medium::Terminal => {
                    "each cost and latency, even a maximum, is the median of a contender's runs"
                }
                Medium::Page => {
                    "A figure is the median of a contender's runs, followed by their range."
                }
            });
        }
        if figures.contains(&Figure::MessagesPerValue) {
            table.notes.push(
                "messages per value: includes all that nodes send in the wait after the load",
            );
        }
        if figures
            .iter()
            .any(|figure| matches!(figure, Figure::Metric(metric) if metric.is_latency()))
        {
            table.notes.push(match self.source {
                LatencySource::Reads => "latency: the time until all reads return a value, for the values that reached all",
                LatencySource::Messages => "latency: the time until messages took a value to all nodes, if they did",
            });
        }
        for obstacle in obstacles(nodes) {
            table.notes.push(match obstacle {
                Obstacle::RareReads => {
                    "reads were too rare or slow to measure every latency; see --rate"
                }
                Obstacle::ShortLoad => {
                    "the load was too short for reads to measure every latency; see --time-limit"
                }
            });
        }
        if figures.contains(&Figure::Reach) {
            table
                .notes
                .push("reached all: of all values in these runs; other runs may lose more");
        }
        table
    }

    /// Returns a line for each contender whose sample was all of its peers, in every run.
    fn saturated_samples(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for node in &self.results.tests {
            // A random topology differs between runs.
            let texts: Option<Vec<String>> = reports(node)
                .map(|report| describe_saturated_sample(&report.spec, &node.test.harness.registry))
                .collect();
            if let Some(text) = texts.unwrap_or_default().first() {
                lines.push(format!("{}: {text}", short_name(node.test)));
            }
        }
        lines
    }

    /// Returns the name of `node`, followed by the ways in which its conditions differ from those
    /// that the user named for all nodes.
    pub(super) fn name(&self, node: &TestResults) -> String {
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

    /// Returns the points of a chart: the messages of each node, and any `benefit` with its range.
    fn contenders(&self, benefit: impl Fn(&TestResults) -> Option<[f64; 3]>) -> Vec<Contender> {
        let point = |node: &TestResults| {
            let [value, low, high] = benefit(node)?;
            Some(Contender {
                name: self.name(node),
                cost: measure(node, RankingMetric::Messages, self.source)?.median,
                value,
                low,
                high,
            })
        };
        self.results.tests.iter().filter_map(point).collect()
    }
}

/// Formats the range of `counts`, such as `1 run` or `98 to 103 values`.
fn format_counts(counts: &[u64], singular: &str, plural: &str) -> String {
    let (&min, &max) = counts.iter().minmax().into_option().unwrap_or((&0, &0));
    if min == max {
        counted(max, singular, plural)
    } else {
        format!("{} to {} {plural}", grouped(min), grouped(max))
    }
}

/// Formats the share of the values that reached all nodes. A page also has its range over the runs.
fn format_reach(node: &TestResults, medium: Medium) -> Option<String> {
    let [share, min, max] = reach_with_range(node)?;
    let mut text = percent(share);
    if medium == Medium::Page && min < max {
        text += &format!(" ({} to {})", percent(min), percent(max));
    }
    Some(text)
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
