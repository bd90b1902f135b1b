//! The table of `swelkie compare`, which has one row for each contender. A contender is a program or
//! a built-in node, and the code calls it `node`.

use itertools::Itertools as _;
use swelkie_protocol::Priority;
use swelkie_protocol::text::{grouped, list, table, three_digits};
use swelkie_protocol::units::percent;
use swelkie_store::MESSAGES_PER_OPERATION;

use super::contender::{Contender, ContenderOutcome, Spread};
use super::display::MAX_NAMED;
use super::latency::{Latency, MAX, MEDIAN};
use super::{Ranking, RankingKind, RankingMetric, Tolerance, registry_entry};
use crate::suite::scorecard::{format_limit, label};
use crate::suite::table::Table;
use crate::suite::worst::{TrackedMetric, tracked_metrics};
use crate::suite::{Counts, TestCase};

/// The width into which the table for the terminal is fitted.
const MAX_WIDTH: usize = 100;

/// The minimum width to which the column of names is wrapped. If the table is still too wide, other
/// columns are left out.
const MIN_NAME_WIDTH: usize = 20;

/// The place where a table is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Medium {
    /// Shows only the mean of the runs.
    Terminal,
    /// Also shows the range of the runs, in a second line of the cell.
    Page,
}

/// A column of numbers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Figure {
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
    /// The columns in their order, apart from those of limits. Lost values have no column of their
    /// own, because `Reach` shows them as a share.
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

    /// Returns the title of the column, in two lines. That of one of the `limits` has more.
    fn title(self, latency: Latency, limits: &[TrackedMetric]) -> String {
        let title = match self {
            Figure::Limit(index) => return limit_title(&limits[index]),
            Figure::Metric(RankingMetric::Messages) => "messages\nper op",
            Figure::MessagesPerValue => "messages\nper value",
            Figure::Metric(RankingMetric::MedianLatency) => {
                return two_lines(&latency.label(MEDIAN));
            }
            Figure::Metric(RankingMetric::MaxLatency) => return two_lines(&latency.label(MAX)),
            Figure::Priority(Priority::Urgent) => "median,\nurgent",
            Figure::Priority(Priority::Normal) => "median,\nnormal",
            Figure::Priority(Priority::Bulk) => "median,\nbulk",
            Figure::Metric(RankingMetric::Bytes) => "bytes\nper op",
            Figure::Metric(RankingMetric::Lost) | Figure::Reach => "values that\nreached all",
            Figure::Successes => "ok\nops",
            Figure::OperationLatency => return two_lines(&Latency::TimeToReply.label(MEDIAN)),
        };
        title.to_owned()
    }

    /// Returns the cell of `node`, or `None` if nothing was measured.
    fn cell(self, node: &Contender, medium: Medium, latency: Latency) -> Option<String> {
        let (metric, spread) = match self {
            Figure::Metric(metric) => (metric, node.measure(metric)?),
            Figure::Priority(priority) => {
                let spread = latency.spread(node, &format!("{}.{MEDIAN}", priority.as_str()))?;
                (RankingMetric::MedianLatency, spread)
            }
            Figure::MessagesPerValue => (RankingMetric::Messages, node.messages_per_value?),
            Figure::Reach => return format_reach(node, medium),
            Figure::Limit(index) => return format_worst(node, index),
            Figure::Successes => {
                let Spread { mean, min, max } = node.successful_operations()?;
                let range = [min, max].map(format_operations);
                return Some(with_range(format_operations(mean.as_f64()), range, medium));
            }
            // The column of the median latency already shows this figure.
            Figure::OperationLatency if latency == Latency::TimeToReply => return None,
            Figure::OperationLatency => {
                let spread = Latency::TimeToReply.spread(node, MEDIAN)?;
                (RankingMetric::MedianLatency, spread)
            }
        };

        let mean = metric.format(spread.mean);
        if spread.exact().is_some() {
            let range = [spread.min, spread.max].map(three_digits);
            Some(with_range(mean, range, medium))
        } else {
            spread.is_known().then_some(mean)
        }
    }
}

impl Ranking<'_> {
    /// Returns all columns of numbers, in their order.
    pub(super) fn figures(&self) -> Vec<Figure> {
        let limits = (0..self.limits().len()).map(Figure::Limit);
        Figure::ALL.into_iter().chain(limits).collect()
    }

    /// Returns the metric of each limit. All contenders have the same limits.
    pub(super) fn limits(&self) -> Vec<TrackedMetric> {
        self.results
            .suite
            .first()
            .map(limited_metrics)
            .unwrap_or_default()
    }

    /// Returns the table for the terminal, which fits [`MAX_WIDTH`] unless it has too many columns.
    pub(super) fn terminal_table(&self) -> Table {
        let mut figures = self.figures();

        // The columns about operations go first if they do not tell the contenders apart.
        let operations = [Figure::OperationLatency, Figure::Successes];
        let (mut expendable, telling): (Vec<Figure>, Vec<Figure>) =
            operations.into_iter().partition(|figure| {
                let nodes = self.contenders.iter();
                nodes
                    .map(|node| figure.cell(node, Medium::Terminal, self.latency))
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
        if self
            .limits()
            .iter()
            .any(|limit| limit.name == MESSAGES_PER_OPERATION)
        {
            expendable.insert(uniform.len(), Figure::Metric(RankingMetric::Messages));
        }
        expendable.extend(telling);
        expendable.push(Figure::Metric(RankingMetric::MedianLatency));

        // Keep the column by which the table is sorted. For messages, that is the one per value.
        let sorted_by = match self.metric {
            RankingMetric::Messages
                if self.kind == RankingKind::Comparison && self.spreads_values() =>
            {
                Figure::MessagesPerValue
            }
            metric => Figure::of(metric),
        };
        expendable.retain(|&figure| figure != sorted_by);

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
            let cell = figure.cell(&self.contenders[0], Medium::Terminal, self.latency);
            let title = figure.title(self.latency, &[]).replace('\n', " ");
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

    pub(super) fn table(&self, figures: &[Figure], medium: Medium) -> Table {
        let nodes = &self.contenders;
        // Leave out the columns that no contender has a figure for. Some figures exist only for
        // workloads that spread values, such as broadcast.
        let figures: Vec<Figure> = figures
            .iter()
            .copied()
            .filter(|figure| {
                nodes
                    .iter()
                    .any(|node| figure.cell(node, medium, self.latency).is_some())
            })
            .collect();

        let unbeaten = self.choice().unbeaten;
        let mut rows = Vec::new();
        for node in nodes {
            let mut row = vec![self.label(node)];
            match self.kind {
                RankingKind::Comparison if self.is_winner(node) => row.push("winner".to_owned()),
                RankingKind::Comparison if self.is_rejected(node) => {
                    row.push("failed later".to_owned());
                }
                // A single unbeaten contender is already plain from the conclusion.
                RankingKind::Comparison if node.is_among(&unbeaten) && unbeaten.len() > 1 => {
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
                        .cell(node, medium, self.latency)
                        .unwrap_or_else(|| "–".to_owned()),
                );
            }
            rows.push(row);
        }

        let labels: &[&str] = match self.kind {
            RankingKind::Comparison => &["\ncontender", "\nresult"],
            RankingKind::Survey => &["\ncontender", "\ngood for", "\ntolerates"],
        };
        let limits = self.limits();
        let titles: Vec<String> = figures
            .iter()
            .map(|figure| figure.title(self.latency, &limits))
            .collect();
        let titles: Vec<&str> = titles.iter().map(String::as_str).collect();
        let mut table = Table::new(labels, &titles, &rows);

        // Align the titles at the bottom.
        let heights = table.rows[0].iter().map(|title| title.lines().count());
        let height = heights.max().unwrap_or_default();
        for title in &mut table.rows[0] {
            title.insert_str(0, &"\n".repeat(height - title.lines().count()));
        }

        // Add 1 to each index, because the table has the titles in its first row.
        let failed = nodes
            .iter()
            .positions(|node| node.outcome == ContenderOutcome::Failed || self.is_rejected(node));
        table.failed_rows = failed.map(|index| index + 1).collect();
        self.explain_figures(&mut table, &figures, medium);
        table
    }

    /// Adds the notes that explain the columns with these `figures` to `table`.
    fn explain_figures(&self, table: &mut Table, figures: &[Figure], medium: Medium) {
        let nodes = &self.contenders;
        if figures
            .iter()
            .any(|figure| matches!(figure, Figure::Limit(_)))
        {
            table.note("a column with a limit shows the figure of the worst run");
        }
        if figures.contains(&Figure::Successes) {
            table.note("ok ops: the client operations that succeeded in a run");
        }
        if figures.contains(&Figure::Reach) && self.has_losses() {
            table.note(
                "values that reached all: counted over all runs; other runs may lose more or fewer",
            );
        }
        if nodes
            .iter()
            .any(|node| Counts::from_runs(node.runs).completed() > 1)
        {
            table.note(match medium {
                Medium::Terminal => {
                    "operations, messages, bytes and latencies are the mean of the runs"
                }
                Medium::Page => {
                    "operations, messages, bytes and latencies are the mean of the runs; below a figure is its range"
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
            table.note(match self.latency {
                Latency::TimeToAll => "time to all nodes: from a request until every node had its value; lost values are left out",
                Latency::TimeToReply => "time to reply: from a request to its successful reply",
            });
        }
        self.note_ranges(table);
        if self.marks_topology && nodes.iter().any(|node| node.left_topology) {
            table.note(
                "ignores topology: sent to more than its neighbors; for equal terms, pass --topology total",
            );
        }
    }

    /// Names the contenders whose latency is a range, and says what narrows it.
    fn note_ranges(&self, table: &mut Table) {
        let inexact = self.contenders.iter().filter(|node| {
            let max = node.measure(RankingMetric::MaxLatency);
            let median = node.measure(RankingMetric::MedianLatency);
            max.into_iter()
                .chain(median)
                .any(|spread| spread.exact().is_none())
        });
        let names: Vec<String> = inexact.map(|node| self.label(node)).collect();
        if names.is_empty() {
            return;
        }

        let reason = match self.latency {
            Latency::TimeToAll => {
                "only the reads show when values arrived; raise --rate, and pass --recovery-frequent"
            }
            Latency::TimeToReply => "requests timed out; raise --rpc-timeout",
        };
        let names = list(&names, MAX_NAMED);
        table.note(&format!("no exact latencies for {names}, because {reason}"));
    }
}

/// Returns the title of the column of a limit, such as `max stable latency < 600 ms`, in lines.
fn limit_title(metric: &TrackedMetric) -> String {
    const WIDTH: usize = 14;

    let mut lines = vec![String::new()];
    for piece in label(&metric.name).split_inclusive([' ', '.']) {
        match lines.last_mut() {
            Some(line) if line.is_empty() || line.len() + piece.trim_end().len() <= WIDTH => {
                line.push_str(piece);
            }
            _ => lines.push(piece.to_owned()),
        }
    }
    lines.extend(metric.limit.map(format_limit));
    lines.iter().map(|line| line.trim_end()).join("\n")
}

/// Breaks `title` after its second word.
fn two_lines(title: &str) -> String {
    match title.match_indices(' ').nth(1) {
        Some((index, _)) => format!("{}\n{}", &title[..index], &title[index + 1..]),
        None => format!("\n{title}"),
    }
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

/// Returns the metric of each limit of `test`.
fn limited_metrics(test: &TestCase) -> Vec<TrackedMetric> {
    let mut metrics = tracked_metrics(&test.spec);
    metrics.retain(|metric| metric.limit.is_some());
    metrics
}

/// Formats the worst value that `node` had for the limit at `index`, if any run measured it.
fn format_worst(node: &Contender, index: usize) -> Option<String> {
    let metric = limited_metrics(node.test).into_iter().nth(index)?;
    let worst = metric.worst(node.runs)?;
    Some(metric.limit?.format_measured(worst.value))
}

/// Formats a number of operations. The mean of several runs need not be whole.
pub(super) fn format_operations(count: f64) -> String {
    grouped(count.round() as u64)
}

/// Formats the share of the values that reached all nodes. A page also has its range over the runs.
fn format_reach(node: &Contender, medium: Medium) -> Option<String> {
    // Show no share for a contender that failed. The share leaves out crashed nodes, so it would
    // look too good.
    if node.outcome == ContenderOutcome::Failed {
        return None;
    }
    let Spread { mean, min, max } = node.reach()?;
    Some(with_range(
        percent(mean.as_f64()),
        [min, max].map(percent),
        medium,
    ))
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
fn result(node: &Contender) -> &'static str {
    match node.outcome {
        ContenderOutcome::Passed | ContenderOutcome::LostValues if node.meets_limits => "",
        ContenderOutcome::Passed | ContenderOutcome::LostValues => "missed limit",
        ContenderOutcome::Unknown => "UNKNOWN",
        ContenderOutcome::Failed => "FAILED",
        ContenderOutcome::Skipped => "skipped",
    }
}

fn use_case(node: &Contender) -> &'static str {
    let use_case = registry_entry(node.test).and_then(|entry| entry.use_case);
    use_case.unwrap_or_default()
}

fn tolerance(node: &Contender) -> &'static str {
    match Tolerance::from_test(node.test) {
        _ if node.outcome == ContenderOutcome::Failed => "FAILED",
        _ if !node.meets_limits => "missed limit",
        Tolerance::Probabilistic => "may miss nodes",
        _ if node.outcome == ContenderOutcome::LostValues => "lost values",
        Tolerance::Unknown => "?",
        Tolerance::LossAndKills => "loss and kills",
        Tolerance::Kills => "kills",
        Tolerance::Loss => "loss",
        Tolerance::FaultFree => "no faults",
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
