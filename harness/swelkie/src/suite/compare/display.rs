//! Presents the ranking of `swelkie compare` in the terminal and as an HTML page. Both begin with
//! the conclusion. The table has one row for each contender, which is a program or a built-in node,
//! and which the code calls `node`. A survey is a comparison of all strategies.

use std::path::Path;

use itertools::Itertools as _;
use swelkie_checkers::{AnomalyKind, ViolationKind};
use swelkie_lab::experiment::html::tradeoff::{self, Contender, Tradeoff};
use swelkie_protocol::Priority;
use swelkie_protocol::text::{counted, excerpt, grouped, list, table, three_digits};
use swelkie_protocol::units::percent;
use swelkie_report::page::{Badge, Fact, Page};
use swelkie_report::shell;
use swelkie_report::suite::ComparisonParts;
use swelkie_report::summary::{self, BAD, Overview, SummaryWriter, UNDECIDED, safe};
use swelkie_spec::Key;
use swelkie_store::ExitStatus;

use super::conclusion::Conclusion;
use super::latency::{LatencySource, MEDIAN, Obstacle};
use super::limits::{format_worst, limited_metrics, meets_limits};
use super::{
    ContenderOutcome, Ranking, RankingKind, RankingMetric, Spread, Tolerance, left_topology,
    measure, median_operation_latency, messages_per_value, reach_with_range, reached_all,
    registry_entry, reports, spread, successful_operations,
};
use crate::plan::{describe_saturated_sample, ignored_options};
use crate::suite::aggregate::named_warnings;
use crate::suite::failures::write_skipped;
use crate::suite::table::{Table, describe_ignored, write_seeds, write_verdict};
use crate::suite::{Counts, RunResult, TestResults, group_anomalies, page};

/// The width into which the table for the terminal is fitted.
const MAX_WIDTH: usize = 100;

/// The minimum width to which the column of names is wrapped. If the table is still too wide, other
/// columns are left out.
const MIN_NAME_WIDTH: usize = 20;

/// The length at which a name is truncated. It is long enough for the name of a strategy with its
/// parameters.
const MAX_NAME_LENGTH: usize = 100;

/// The caveat before the results if runs are missing.
const INCOMPLETE: &str = "Some runs are missing, so these results may change.";

/// The maximum number of kinds of anomaly that a line names.
const MAX_NAMED: usize = 2;

/// The place where a table is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Medium {
    /// Shows only the median of the runs.
    Terminal,
    /// Also shows the range of the runs, in a second line of the cell.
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
    /// The number of operations that succeeded.
    Successes,
    /// The median time from a request to its reply.
    OperationLatency,
    /// The worst value of the metric of the limit with this index.
    Limit(usize),
}

impl Figure {
    /// The columns in their order, apart from those of limits. Lost values have no column of their own, because `Reach` shows
    /// them as a share.
    const ALL: [Figure; 11] = [
        Figure::Successes,
        Figure::OperationLatency,
        Figure::Reach,
        Figure::MessagesPerValue,
        Figure::Metric(RankingMetric::Messages),
        Figure::Metric(RankingMetric::MedianLatency),
        Figure::Metric(RankingMetric::MaxLatency),
        Figure::Priority(Priority::Urgent),
        Figure::Priority(Priority::Normal),
        Figure::Priority(Priority::Bulk),
        Figure::Metric(RankingMetric::Bytes),
    ];

    fn of(metric: RankingMetric) -> Figure {
        match metric {
            RankingMetric::Lost => Figure::Reach,
            other => Figure::Metric(other),
        }
    }

    /// Returns the title of the column, in two lines.
    fn title(self) -> String {
        let title = match self {
            Figure::Limit(index) => return format!("worst,\nlimit {}", index + 1),
            Figure::Metric(RankingMetric::Messages) => "messages\nper op",
            Figure::MessagesPerValue => "messages\nper value",
            Figure::Metric(RankingMetric::MedianLatency) => "median\nlatency",
            Figure::Metric(RankingMetric::MaxLatency) => "max\nlatency",
            Figure::Priority(Priority::Urgent) => "median,\nurgent",
            Figure::Priority(Priority::Normal) => "median,\nnormal",
            Figure::Priority(Priority::Bulk) => "median,\nbulk",
            Figure::Metric(RankingMetric::Bytes) => "bytes\nper op",
            Figure::Metric(RankingMetric::Lost) | Figure::Reach => "values that\nreached all",
            Figure::Successes => "ok\nops",
            Figure::OperationLatency => "op\nlatency",
        };
        title.to_owned()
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
            Figure::Limit(index) => return format_worst(node, index),
            Figure::Successes => {
                let Spread { median, min, max } = successful_operations(node)?;
                let range = [min, max].map(format_operations);
                return Some(with_range(format_operations(median), range, medium));
            }
            // The column of the median latency already shows this figure.
            Figure::OperationLatency if source == LatencySource::Operations => return None,
            Figure::OperationLatency => (
                RankingMetric::MedianLatency,
                median_operation_latency(node)?,
            ),
        };
        let range = [min, max].map(three_digits);
        Some(with_range(metric.format(median), range, medium))
    }
}

impl RankingMetric {
    pub(super) fn format(self, value: f64) -> String {
        let unit = if self.is_latency() { " ms" } else { "" };
        format!("{}{unit}", three_digits(value))
    }
}

impl Ranking<'_> {
    /// Writes the conclusion, the table, a line for each contender that failed, and the warnings.
    pub fn write(&self, out: &mut SummaryWriter) {
        if self.results.tests.is_empty() {
            write_verdict(out, &self.results);
            return;
        }
        // The conclusion holds only for the runs that took place.
        if !self.is_complete() {
            out.line(&format!(
                "{}: {INCOMPLETE}",
                out.paint("INCOMPLETE", UNDECIDED)
            ));
            for problem in self.results.shard_problems {
                out.wrapped(&format!("  {}", safe(&problem.to_string())), 4);
            }
        }
        let Conclusion { sentences, advice } = self.conclusion();
        for sentence in &sentences {
            out.wrapped(sentence, 2);
        }
        self.terminal_table().write(out);

        out.blank_line();
        for node in self.guaranteed() {
            let label = match ContenderOutcome::of(node) {
                ContenderOutcome::Failed => out.paint("FAILED", BAD),
                ContenderOutcome::Unknown => out.paint("UNKNOWN", UNDECIDED),
                _ => continue,
            };
            out.wrapped(&format!("{label}  {}", describe_failure(node)), 2);
            for line in first_crash(node).unwrap_or_default().lines() {
                out.wrapped(&format!("  {}", safe(line)), 4);
            }
        }
        let example = [
            ("first failure", ContenderOutcome::Failed),
            ("no verdict", ContenderOutcome::Unknown),
            ("first loss", ContenderOutcome::LostValues),
        ]
        .into_iter()
        .find_map(|(label, outcome)| {
            self.guaranteed().find_map(|node| {
                let mut runs = node.runs.iter();
                Some((
                    label,
                    node,
                    runs.find(|run| ContenderOutcome::of_run(run) == outcome)?,
                ))
            })
        });
        if let Some((label, node, run)) = example {
            out.fact(label, &format!("{}, {}", full_name(node), run.name()));
            write_next_command(out, run);
        }
        if let Some(advice) = advice {
            out.fact("more runs", &advice);
        }
        out.fact("conditions", &self.conditions());
        write_seeds(out, &self.results);

        write_skipped(out, self.guaranteed());
        summary::warnings(out, &[self.saturated_samples(), self.warnings()].concat());
    }

    /// Returns the warnings of the contenders that have not crashed. For a contender that has
    /// crashed, the ranking shows only the crash. Its warnings, which may guess at the cause,
    /// appear in the summary of the run instead.
    fn warnings(&self) -> Vec<String> {
        named_warnings(&self.results.tests, |node| first_crash(node).is_some())
    }

    /// Returns the conclusion and the table for a job summary.
    #[must_use]
    pub fn overview(&self) -> Overview {
        if self.results.tests.is_empty() {
            return Overview::default();
        }

        let mut sentences = self.conclusion().sentences;
        if !self.is_complete() {
            sentences.insert(0, INCOMPLETE.to_owned());
        }
        let mut table = self.table(&self.figures(), Medium::Terminal);
        for title in &mut table.rows[0] {
            *title = title.split_whitespace().join(" ");
        }
        table.note(&format!("conditions: {}", self.conditions()));
        Overview {
            sentences,
            rows: table.rows,
            text_columns: table.text_columns,
            notes: table.notes,
        }
    }

    /// Returns the page of the ranking, which belongs in a directory of `store`.
    #[must_use]
    pub fn page(&self, store: &Path) -> Page {
        let table = self.table(&self.figures(), Medium::Page);
        let mut summary = page::summarize(&self.results, Some(table));
        let Conclusion { sentences, advice } = self.conclusion();
        summary.headline = sentences.join("\n");
        summary.warnings = self.warnings();
        if !self.is_complete() {
            summary.headline = format!("{INCOMPLETE}\n{}", summary.headline);
        }
        summary.notes.extend(self.saturated_samples());
        summary
            .notes
            .extend(advice.map(|advice| format!("For more runs, {advice}.")));

        // `summarize` lists the contenders with a failed run, in the order of the ranking.
        let nodes = self.results.tests.iter();
        let nodes = nodes.filter(|node| node.first_failure().is_some());
        let mut lossy = Vec::new();
        for (mut test, node) in std::mem::take(&mut summary.failed).into_iter().zip(nodes) {
            if let Some(crash) = first_crash(node) {
                test.description += &format!(". {}", crash.split_whitespace().join(" "));
            }
            if ContenderOutcome::of(node).is_comparable() {
                lossy.push(test);
            } else {
                summary.failed.push(test);
            }
        }

        let parts = ComparisonParts {
            badge: self.badge(),
            charts: tradeoff::figures(&self.tradeoffs()),
            lossy,
        };
        let mut page = summary.comparison_page(&parts, store);
        page.facts.push(Fact::new("conditions", self.conditions()));
        page
    }

    /// Returns the badge of the page, or `None` unless a contender failed or the results are
    /// incomplete. Lost values and missed limits do not count as failures here.
    fn badge(&self) -> Option<Badge> {
        let mut outcomes = self.guaranteed().map(ContenderOutcome::of);
        if outcomes.any(|outcome| outcome == ContenderOutcome::Failed) {
            return Some(Badge::Failed);
        }

        let is_decided = matches!(
            self.results.exit_status,
            ExitStatus::Success | ExitStatus::Failure
        );
        let is_comparable = self
            .guaranteed()
            .all(|node| ContenderOutcome::of(node).is_comparable());
        (!(self.is_complete() && is_decided && is_comparable)).then_some(Badge::Incomplete)
    }

    /// Returns the charts of the page.
    fn tradeoffs(&self) -> Vec<Tradeoff> {
        let mut tradeoffs = Vec::new();
        if self.has_losses() {
            tradeoffs.push(Tradeoff {
                title: "Reliability against cost",
                axes: [self.cost_unit(), "% of values that reached all nodes"],
                contenders: self.contenders(RankingMetric::Lost, |node| {
                    Some(reach_with_range(node)?.map(|share| share * 100.0))
                }),
            });
        }
        tradeoffs.push(Tradeoff {
            title: if self.source == LatencySource::Operations {
                "Latency against cost, for the operations that succeeded"
            } else {
                "Latency against cost, for the values that reached all nodes"
            },
            axes: [self.cost_unit(), "median latency in ms"],
            contenders: self.contenders(RankingMetric::MedianLatency, |node| {
                measure(node, RankingMetric::MedianLatency, self.source).map(Spread::to_array)
            }),
        });
        tradeoffs
    }

    /// Returns `true` if the workload spreads values, so that a cost is given per value.
    fn spreads_values(&self) -> bool {
        let mut nodes = self.results.tests.iter();
        nodes.any(|node| messages_per_value(node).is_some())
    }

    fn cost_unit(&self) -> &'static str {
        if self.spreads_values() {
            "messages per value"
        } else {
            "messages per operation"
        }
    }

    /// Returns `true` if there are runs, and none is missing.
    fn is_complete(&self) -> bool {
        let counts = Counts::from_runs(self.results.runs());
        counts.total() > 0 && counts.skipped == 0 && self.results.shard_problems.is_empty()
    }

    fn has_losses(&self) -> bool {
        let mut shares = self.results.tests.iter().filter_map(reached_all);
        shares.any(|share| share < 1.0)
    }

    /// Returns a line such as `5 nodes, 100ms latency, 3 runs per contender (59 values in total)`.
    fn conditions(&self) -> String {
        let nodes = &self.results.tests;
        let Some(spec) = nodes.first().map(|node| &node.test.spec) else {
            return String::new();
        };

        let mut parts = vec![counted(spec.nodes().len() as u64, "node", "nodes")];
        if let Some(topology) = spec.topology() {
            let mut part = format!("{} topology", safe(&topology.to_string()));
            let ignoring = nodes.iter().filter(|node| left_topology(node)).count();
            if !self.marks_topology() && ignoring > 0 {
                part += &format!(" (ignored by {ignoring} of the contenders)");
            }
            parts.push(part);
        }
        // Take the network from a run, because a schedule can override the options.
        if let Some(report) = nodes.iter().flat_map(reports).next() {
            parts.push(format!("{} latency", report.spec.latency()));
            parts.extend(report.run.link_conditions.iter().map(|text| safe(text)));
        }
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
        let mut amount = format!("{} per contender", format_counts(&runs, "run", "runs"));
        if values.iter().any(|&count| count > 0) {
            let total = format_counts(&values, "value", "values");
            amount += &format!(" ({total} in total)");
        }
        parts.push(amount);
        parts.join(", ")
    }

    /// Returns all columns of numbers, in their order.
    fn figures(&self) -> Vec<Figure> {
        let limits = self.results.tests.first().map(limited_metrics);
        let limits = (0..limits.unwrap_or_default().len()).map(Figure::Limit);
        Figure::ALL.into_iter().chain(limits).collect()
    }

    /// Returns the table for the terminal, which fits [`MAX_WIDTH`] unless it has too many columns.
    fn terminal_table(&self) -> Table {
        let mut figures = self.figures();

        // The columns about operations go first if they do not tell the contenders apart.
        let operations = [Figure::OperationLatency, Figure::Successes];
        let (mut expendable, telling): (Vec<Figure>, Vec<Figure>) =
            operations.into_iter().partition(|figure| {
                let nodes = self.results.tests.iter();
                nodes
                    .map(|node| figure.cell(node, Medium::Terminal, self.source))
                    .all_equal()
            });
        let uniform = expendable.clone();
        expendable.extend([
            Figure::Metric(RankingMetric::Bytes),
            Figure::Metric(RankingMetric::MaxLatency),
        ]);
        if self.kind == RankingKind::Survey {
            // A survey can also do without these columns. Its recommendations use the messages per
            // operation, and its `tolerates` column says which strategies may miss nodes.
            expendable.extend([Figure::MessagesPerValue, Figure::Reach]);
        }
        expendable.extend(telling);
        expendable.push(Figure::Metric(RankingMetric::MedianLatency));
        expendable.retain(|&figure| figure != Figure::of(self.metric));

        let mut table = self.table(&figures, Medium::Terminal);
        for dropped in expendable {
            let mut widths = table::widths(&table.rows);
            // Drop the uniform columns and the column of bytes rather than wrap a long name. For
            // any other column, try wrapping the names first.
            if !uniform.contains(&dropped) && dropped != Figure::Metric(RankingMetric::Bytes) {
                widths[0] = widths[0].min(MIN_NAME_WIDTH);
            }
            if table::total_width(&widths) <= MAX_WIDTH {
                break;
            }
            figures.retain(|&figure| figure != dropped);
            table = self.table(&figures, Medium::Terminal);
        }

        let mut shared = Vec::new();
        for figure in uniform.iter().filter(|figure| !figures.contains(figure)) {
            let cell = figure.cell(&self.results.tests[0], Medium::Terminal, self.source);
            let title = figure.title().replace('\n', " ");
            shared.extend(cell.map(|cell| format!("{title} {cell}")));
        }
        if !shared.is_empty() {
            table.note(&format!(
                "the same for all contenders: {}",
                shared.join(", ")
            ));
        }

        let widths = table::widths(&table.rows);
        let others = table::total_width(&widths) - widths[0];
        let name_width = MAX_WIDTH.saturating_sub(others).max(MIN_NAME_WIDTH);
        for row in &mut table.rows[1..] {
            row[0] = wrap_name(&row[0], name_width);
        }
        table
    }

    fn table(&self, figures: &[Figure], medium: Medium) -> Table {
        let nodes = &self.results.tests;
        // Leave out the columns that no contender has a figure for. Some figures exist only for
        // workloads that spread values, such as broadcast.
        let figures: Vec<Figure> = figures
            .iter()
            .copied()
            .filter(|figure| {
                nodes
                    .iter()
                    .any(|node| figure.cell(node, medium, self.source).is_some())
            })
            .collect();

        let unbeaten = self.unbeaten();
        let mut rows = Vec::new();
        for node in nodes {
            let is_unbeaten = unbeaten
                .iter()
                .any(|other| other.test.name == node.test.name);
            let mut row = vec![self.label(node)];
            match self.kind {
                // A single unbeaten contender is already plain from the conclusion.
                RankingKind::Comparison if is_unbeaten && unbeaten.len() > 1 => {
                    row.push("unbeaten".to_owned());
                }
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
        let titles: Vec<String> = figures.iter().map(|figure| figure.title()).collect();
        let titles: Vec<&str> = titles.iter().map(String::as_str).collect();
        let mut table = Table::new(labels, &titles, &rows);
        // Add 1 to each index, because the table has the titles in its first row.
        let failed = nodes
            .iter()
            .positions(|node| ContenderOutcome::of(node) == ContenderOutcome::Failed);
        table.failed_rows = failed.map(|index| index + 1).collect();
        self.explain_figures(&mut table, &figures, medium);
        table
    }

    /// Adds the notes that explain the columns with these `figures` to `table`.
    fn explain_figures(&self, table: &mut Table, figures: &[Figure], medium: Medium) {
        let nodes = &self.results.tests;
        let limits = nodes.first().map(limited_metrics).unwrap_or_default();
        for (index, metric) in limits.iter().enumerate() {
            if figures.contains(&Figure::Limit(index)) {
                let name = safe(&metric.name);
                let number = index + 1;
                table.note(&format!(
                    "limit {number}: {name}, in the run in which it was worst"
                ));
            }
        }
        if figures.contains(&Figure::Successes) {
            table.note("ok ops: the client operations that succeeded in a run");
        }
        if figures.contains(&Figure::OperationLatency) {
            table.note("op latency: the median time from a request to its successful reply");
        }
        if figures.contains(&Figure::Reach) && self.has_losses() {
            table.note(
                "values that reached all: counted over all runs; other runs may lose more or fewer",
            );
        }
        if nodes.iter().any(|node| node.counts().completed() > 1) {
            table.note(match medium {
                Medium::Terminal => {
                    "operations, messages, bytes and latencies are the median of the runs"
                }
                Medium::Page => {
                    "operations, messages, bytes and latencies are the median of the runs; below a figure is its range"
                }
            });
        }
        if figures.contains(&Figure::MessagesPerValue) {
            table.note(
                "messages per value: all messages between nodes, including those after the last broadcast",
            );
        }
        if figures.contains(&Figure::Metric(RankingMetric::Messages)) && self.spreads_values() {
            table.note("per op: per client operation, reads included, as the challenges count it");
        }
        if figures
            .iter()
            .any(|figure| matches!(figure, Figure::Metric(metric) if metric.is_latency()))
        {
            table.note(match self.source {
                LatencySource::Reads => "latency: the time from a broadcast until every read returns the value; lost values are left out",
                LatencySource::Messages => "latency: the time until messages had taken a value to all nodes; lost values are left out",
                LatencySource::Operations => "latency: the time from a request to its successful reply",
            });
        }
        let mut sources = nodes
            .iter()
            .flat_map(reports)
            .flat_map(|report| &report.propagation);
        if self.source == LatencySource::Messages && sources.any(|source| source.upper_bounds) {
            table.note("some latencies may be too high, because too few reads show which message delivers a value");
        }
        self.note_missing_latencies(table);
        if self.marks_topology() && nodes.iter().any(left_topology) {
            table.note(
                "ignores topology: sent to more than its neighbors; for equal terms, pass --topology total",
            );
        }
    }

    fn note_missing_latencies(&self, table: &mut Table) {
        let nodes = &self.results.tests;
        for (obstacle, reason) in [
            (Obstacle::NoMessages, "--no-messages is set"),
            (
                Obstacle::NoRoutes,
                "the messages do not show how values spread",
            ),
            (Obstacle::RareReads, "clients read too rarely; raise --rate"),
            (
                Obstacle::ShortLoad,
                "the runs were too short; raise --time-limit",
            ),
        ] {
            let affected = nodes
                .iter()
                .filter(|node| self.source.obstacles(node).any(|other| other == obstacle));
            let names: Vec<String> = affected.map(|node| self.label(node)).collect();
            if !names.is_empty() {
                let names = list(&names, MAX_NAMED);
                table.note(&format!(
                    "latencies are missing for {names}, because {reason}"
                ));
            }
        }

        // Reads stand in for the messages, provided that they can measure every contender.
        let has_obstacle = |source: LatencySource, obstacle| {
            nodes
                .iter()
                .any(|node| source.obstacles(node).any(|other| other == obstacle))
        };
        if has_obstacle(self.source, Obstacle::NoRoutes) {
            let flag = if has_obstacle(LatencySource::Reads, Obstacle::RareReads) {
                "--rate"
            } else {
                "--time-limit"
            };
            table.note(&format!(
                "to measure latencies by the clients' reads instead, raise {flag}"
            ));
        }
    }

    /// Returns a warning for each contender that, in every run, was set to sample so many peers
    /// that it picked all of them.
    fn saturated_samples(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for node in &self.results.tests {
            // Check every run, because a random topology differs between runs.
            let texts: Option<Vec<String>> = reports(node)
                .map(|report| describe_saturated_sample(&report.spec, &node.test.harness.registry))
                .collect();
            if let Some(text) = texts.unwrap_or_default().first() {
                lines.push(format!("{}: {text}", full_name(node)));
            }
        }
        lines
    }

    /// Returns `true` if each contender that ignores the topology is marked. Otherwise, the
    /// conditions say how many do. The rows of a survey have no room for the mark, and it would
    /// tell no two settings apart if all had it.
    fn marks_topology(&self) -> bool {
        let is_uniform = self.is_varied() && self.results.tests.iter().all(left_topology);
        self.kind == RankingKind::Comparison && !is_uniform
    }

    /// Returns the name of `node`, followed by the ways in which its conditions differ from those
    /// that the user named for all nodes.
    pub(super) fn label(&self, node: &TestResults) -> String {
        let is_marked = left_topology(node) && self.marks_topology();
        let mut ignored = Vec::from_iter(is_marked.then_some(Key::Topology));

        let test = node.test;
        let mut remarks = Vec::new();
        let has_simulations = self.results.tests.iter().any(|node| node.test.spec.sim());
        if has_simulations && !test.spec.sim() {
            remarks.push("live".to_owned());
        }
        // Add the options that the node declares as ignored, except for the topology. Whether it
        // ignores the topology was decided above, from the messages that it really sent, which
        // works for programs too.
        let declared = ignored_options(&test.spec, &test.harness.registry);
        ignored.extend(declared.into_iter().filter(|&key| key != Key::Topology));
        remarks.extend(describe_ignored(&ignored));

        let name = full_name(node);
        if remarks.is_empty() {
            name
        } else {
            format!("{name} ({})", remarks.join("; "))
        }
    }

    /// Returns the points of a chart, one for each contender. The cost is the contender's messages.
    /// `benefit` returns the other coordinate as `[value, low, high]`, and `metric` is the metric
    /// that this coordinate stands for.
    fn contenders(
        &self,
        metric: RankingMetric,
        benefit: impl Fn(&TestResults) -> Option<[f64; 3]>,
    ) -> Vec<Contender> {
        // Leave out the contenders that failed or have no verdict. One that crashed early would
        // look cheap.
        let nodes = self.results.tests.iter();
        let measured = nodes.filter(|node| ContenderOutcome::of(node).is_comparable());

        let point = |node: &TestResults| {
            let [value, low, high] = benefit(node)?;
            let cost = if self.spreads_values() {
                messages_per_value(node)
            } else {
                measure(node, RankingMetric::Messages, self.source)
            };
            // In a chart of latency, also show how many values arrived. A contender that loses
            // values would otherwise just look cheap and fast.
            let suffix = match reached_all(node) {
                _ if !meets_limits(node) => " (missed a limit)".to_owned(),
                Some(share) if share < 1.0 && metric.is_latency() => {
                    format!(" ({} arrived)", percent(share))
                }
                _ => String::new(),
            };
            Some(Contender {
                name: self.label(node),
                suffix,
                is_beaten: self.is_beaten(node, metric),
                cost: cost?.median,
                value,
                low,
                high,
            })
        };
        measured.filter_map(point).collect()
    }
}

fn full_name(node: &TestResults) -> String {
    excerpt(&node.test.name, MAX_NAME_LENGTH)
}

/// Breaks `name` into lines of at most `width` characters, preferably between parameters or words.
/// The lines after the first are indented, so that they do not look like other contenders.
fn wrap_name(name: &str, width: usize) -> String {
    const INDENT: &str = "  ";

    let mut lines = Vec::new();
    let mut line = String::new();
    // A remark in parentheses is one piece.
    let (spec, remark) = name.split_at(name.rfind(" (").unwrap_or(name.len()));
    for piece in spec.split_inclusive([',', ':', '/', ' ']).chain([remark]) {
        for (index, character) in piece.chars().enumerate() {
            let needed = if index == 0 { piece.chars().count() } else { 1 };
            if line.chars().count() + needed > width && !line.trim().is_empty() {
                lines.push(std::mem::replace(&mut line, INDENT.to_owned()));
            }
            if character != ' ' || line != INDENT {
                line.push(character);
            }
        }
    }
    lines.push(line);
    lines.join("\n")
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

/// Formats a number of operations. The median of an even number of runs need not be whole.
pub(super) fn format_operations(count: f64) -> String {
    grouped(count.round() as u64)
}

/// Formats the share of the values that reached all nodes. A page also has its range over the runs.
fn format_reach(node: &TestResults, medium: Medium) -> Option<String> {
    // Show no share for a contender that failed. The share leaves out crashed nodes, so it would
    // look too good.
    if ContenderOutcome::of(node) == ContenderOutcome::Failed {
        return None;
    }
    let [share, min, max] = reach_with_range(node)?;
    Some(with_range(percent(share), [min, max].map(percent), medium))
}

/// On a page, adds a second line to `figure` with its range over the runs. Adds nothing if `min`
/// and `max` are the same text.
fn with_range(figure: String, [min, max]: [String; 2], medium: Medium) -> String {
    if medium == Medium::Page && min != max {
        format!("{figure}\n{min} to {max}")
    } else {
        figure
    }
}

/// Returns the cell that says what went wrong. If all cells are empty, the table has no such column.
fn result(node: &TestResults) -> &'static str {
    match ContenderOutcome::of(node) {
        ContenderOutcome::Passed | ContenderOutcome::LostValues if meets_limits(node) => "",
        ContenderOutcome::Passed | ContenderOutcome::LostValues => "missed limit",
        ContenderOutcome::Unknown => "UNKNOWN",
        ContenderOutcome::Failed => "FAILED",
        ContenderOutcome::Skipped => "skipped",
    }
}

fn use_case(node: &TestResults) -> &'static str {
    let use_case = registry_entry(node.test).and_then(|entry| entry.use_case);
    use_case.unwrap_or_default()
}

fn tolerance(node: &TestResults) -> &'static str {
    match Tolerance::from_test(node.test) {
        _ if ContenderOutcome::of(node) == ContenderOutcome::Failed => "FAILED",
        _ if !meets_limits(node) => "missed limit",
        Tolerance::Probabilistic => "may miss nodes",
        _ if ContenderOutcome::of(node) == ContenderOutcome::LostValues => "lost values",
        Tolerance::Unknown => "?",
        Tolerance::LossAndKills => "loss and kills",
        Tolerance::Kills => "kills",
        Tolerance::Loss => "loss",
        Tolerance::FaultFree => "no faults",
    }
}

/// Returns a text such as `mine in 3 of 5 runs: crash`, about the runs that decide the outcome of `node`.
fn describe_failure(node: &TestResults) -> String {
    let outcome = ContenderOutcome::of(node);
    let runs = node.runs.iter();
    let worst = runs.filter(|run| ContenderOutcome::of_run(run) == outcome);
    let groups = group_anomalies(worst.clone());
    let kinds: Vec<&str> = groups.iter().map(|group| group.kind.as_str()).collect();
    format!(
        "{} in {} of {}: {}",
        full_name(node),
        grouped(worst.count() as u64),
        counted(node.counts().completed(), "run", "runs"),
        safe(&list(&kinds, MAX_NAMED))
    )
}

/// Returns the description of the first crash of `node`, which has its signal or exit status. The
/// text is not escaped.
fn first_crash<'a>(node: &'a TestResults) -> Option<&'a str> {
    let mut anomalies = reports(node).flat_map(|report| &report.anomalies);
    let crashed = AnomalyKind::Violation(ViolationKind::Crashed);
    Some(&anomalies.find(|anomaly| anomaly.kind == crashed)?.text)
}

/// Writes the command that explains what went wrong in `run`.
fn write_next_command(out: &mut SummaryWriter, run: &RunResult) {
    if let Some(report) = run.report()
        && let Some(directory) = &report.run.directory
    {
        let show = shell::for_run(&report.run, "show", directory);
        out.fact_unwrapped("details", &safe(&show));
    } else {
        out.fact("", &safe(run.description()));
        out.fact_unwrapped("reproduce", &safe(&run.command));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_name_is_wrapped_between_its_parts() {
        for (name, wrapped) in [
            ("flood", "flood"),
            (
                "sample:fanout=7,among=neighbors",
                "sample:fanout=7,\n  among=neighbors",
            ),
            (
                "./my-node 3 (ignores topology)",
                "./my-node 3\n  (ignores topology)",
            ),
            (
                "abcdefghijklmnopqrstuvwxyz",
                "abcdefghijklmnopqrst\n  uvwxyz",
            ),
        ] {
            assert_eq!(wrap_name(name, 20), wrapped);
        }
    }
}
