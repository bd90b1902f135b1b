//! The table of `swelkie compare`, which has one row for each contender. A contender is a program or
//! a built-in node, and the code calls it `node`.

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_protocol::Priority;
use swelkie_protocol::text::{grouped, table, three_digits};
use swelkie_protocol::units::percent;
use swelkie_report::parts::{Cell, MIN_NAME_WIDTH, Mark, Medium, Table};
use textwrap::core::Word;
use textwrap::{Options, WordSeparator};

use super::choice::{Choice, Shortfall};
use super::contender::{Contender, ContenderOutcome, Spread};
use super::display::MAX_NAMED;
use super::latency::{Latency, MAX, MEDIAN};
use super::{Confirmation, Ranking, RankingKind, RankingMetric, Tolerance, registry_entry};
use crate::suite::figures::RunFigures;
use crate::suite::scorecard::{format_limit, label};
use crate::suite::worst::{TrackedMetric, tracked_metrics};
use crate::suite::{Counts, TestCase, group_anomalies};

/// The width into which the table for the terminal is fitted.
const MAX_WIDTH: usize = 100;

/// The widths at which a terminal wraps the titles of latencies, and those of limits.
const TITLE_WIDTH: usize = 12;
const LIMIT_TITLE_WIDTH: usize = 14;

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
            Figure::Limit(index) => {
                let TrackedMetric { name, limit } = &limits[index];
                let name = wrap_title(&label(name), LIMIT_TITLE_WIDTH);
                return [name].into_iter().chain(limit.map(format_limit)).join("\n");
            }
            Figure::Metric(RankingMetric::Messages) => "messages\nper op",
            Figure::MessagesPerValue => "messages\nper value",
            Figure::Metric(RankingMetric::MedianLatency) => {
                return wrap_title(&latency.label(MEDIAN), TITLE_WIDTH);
            }
            Figure::Metric(RankingMetric::MaxLatency) => {
                return wrap_title(&latency.label(MAX), TITLE_WIDTH);
            }
            Figure::Priority(Priority::Urgent) => "median,\nurgent",
            Figure::Priority(Priority::Normal) => "median,\nnormal",
            Figure::Priority(Priority::Bulk) => "median,\nbulk",
            Figure::Metric(RankingMetric::Bytes) => "bytes\nper op",
            Figure::Metric(RankingMetric::Lost) | Figure::Reach => "values that\nreached all",
            Figure::Successes => "ok\nops",
            Figure::OperationLatency => {
                return wrap_title(&Latency::TimeToReply.label(MEDIAN), TITLE_WIDTH);
            }
        };
        title.to_owned()
    }

    /// Returns the cell of `node`, or `None` if nothing was measured.
    fn cell(self, node: &Contender, latency: Latency) -> Option<Cell> {
        let (metric, spread) = match self {
            Figure::Metric(metric) => (metric, node.measure(metric)?),
            Figure::Priority(priority) => {
                let spread = latency.spread(node, &format!("{}.{MEDIAN}", priority.as_str()))?;
                (RankingMetric::MedianLatency, spread)
            }
            Figure::MessagesPerValue => (RankingMetric::Messages, node.messages_per_value?),
            Figure::Reach => return format_reach(node),
            Figure::Limit(index) => return format_worst(node, index),
            Figure::Successes => {
                let Spread { mean, min, max } = node.successful_operations()?;
                let range = [min, max].map(format_operations);
                return Some(with_range(format_operations(mean.as_f64()), range));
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
            Some(with_range(mean, range))
        } else {
            spread.is_known().then(|| mean.into())
        }
    }
}

impl Ranking<'_> {
    /// Returns all columns of numbers, in their order. A figure that has a limit appears only under it.
    pub(super) fn figures(&self) -> Vec<Figure> {
        let limits = self.limits();
        let has_limit = |figure: &Figure| {
            let name = match (figure, self.contenders.first()) {
                (Figure::Metric(metric), Some(node)) => node.metric_name(*metric),
                (Figure::OperationLatency, _) => &Latency::TimeToReply.metric_name("", MEDIAN),
                _ => return false,
            };
            limits.iter().any(|limit| limit.name == name)
        };
        let unlimited = Figure::ALL.into_iter().filter(|figure| !has_limit(figure));
        unlimited
            .chain((0..limits.len()).map(Figure::Limit))
            .collect()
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
        let mut operations = vec![Figure::OperationLatency, Figure::Successes];
        operations.retain(|figure| figures.contains(figure));
        let (mut expendable, telling): (Vec<Figure>, Vec<Figure>) =
            operations.into_iter().partition(|figure| {
                let nodes = self.contenders.iter();
                nodes
                    .map(|node| Some(figure.cell(node, self.latency)?.text))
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
        expendable
            .extend([RankingMetric::MedianLatency, RankingMetric::Messages].map(Figure::Metric));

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
            let mut widths = table.widths();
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
            let cell = figure.cell(&self.contenders[0], self.latency);
            let title = figure.title(self.latency, &[]).replace('\n', " ");
            shared.extend(cell.map(|cell| format!("{title} {}", cell.text)));
        }
        if !shared.is_empty() {
            table.note(&format!(
                "the same for all contenders: {}",
                shared.join(", ")
            ));
        }

        let widths = table.widths();
        let others = table::total_width(&widths) - widths[0];
        table.name_width = MAX_WIDTH.saturating_sub(others).max(MIN_NAME_WIDTH);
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
                    .any(|node| figure.cell(node, self.latency).is_some())
            })
            .collect();

        let mut rows = Vec::new();
        for choice in self.choices() {
            let chosen = self.chosen(&choice);
            for node in choice.nodes {
                let mut row = vec![self.label(node)];
                row.extend(node.test.network.iter().map(|each| Cell::from(&each.value)));
                match self.kind {
                    RankingKind::Comparison => row.push(self.result(node, &choice, chosen)),
                    RankingKind::Survey => row.extend([use_case(node).into(), tolerance(node)]),
                }
                for figure in &figures {
                    row.push(figure.cell(node, self.latency).unwrap_or("–".into()));
                }
                rows.push(row);
            }
        }

        let mut labels = vec!["contender"];
        let conditions = nodes.iter().take(1).flat_map(|node| &node.test.network);
        labels.extend(conditions.map(|each| each.parameter.as_str()));
        match self.kind {
            RankingKind::Comparison => labels.push("result"),
            RankingKind::Survey => labels.extend(["good for", "tolerates"]),
        }
        let limits = self.limits();
        let titles: Vec<String> = figures
            .iter()
            .map(|figure| figure.title(self.latency, &limits))
            .collect();
        let titles: Vec<&str> = titles.iter().map(String::as_str).collect();
        let mut table = Table::new(&labels, &titles, &rows);
        table.label_columns += nodes.first().map_or(0, |node| node.test.network.len());
        self.explain_figures(&mut table, &figures, medium);
        table
    }

    /// Returns the cell that says whether `node` has won, or why it has not. If all cells are empty,
    /// the table has no such column.
    fn result(&self, node: &Contender, choice: &Choice, chosen: Option<&Contender>) -> Cell {
        let mut rivals = choice.eligible.iter();
        let is_beaten = rivals.any(|rival| self.beats(rival, node, choice));

        let (text, mark) = match (node.outcome, choice.shortfall(node)) {
            (ContenderOutcome::Unknown, _) => ("UNKNOWN", Mark::Undecided),
            (ContenderOutcome::Failed, _) => ("FAILED", Mark::Failed),
            (ContenderOutcome::Skipped, _) => ("skipped", Mark::Undecided),
            (_, Some(Shortfall::FailedLater)) => ("failed later", Mark::Failed),
            (_, Some(Shortfall::RefusedValues)) => ("refused values", Mark::Missed),
            (_, Some(Shortfall::LostValues)) => ("lost values", Mark::Missed),
            (_, Some(Shortfall::FewerOperations)) => ("served less", Mark::Missed),
            (_, Some(Shortfall::MissedLimit)) => ("missed limit", Mark::Missed),
            _ if node.is_winner() || node.is_among(chosen.as_slice()) => ("winner", Mark::Winner),
            (ContenderOutcome::LostValues, _) => ("lost values", Mark::Missed),
            _ if self.is_shard => ("", Mark::Plain),
            // A single unbeaten contender is already plain from the conclusion.
            _ if node.is_among(&choice.unbeaten) && choice.unbeaten.len() > 1 => {
                ("unbeaten", Mark::Winner)
            }
            _ if is_beaten && self.has_limits() => ("costs more", Mark::Plain),
            _ if is_beaten => ("beaten", Mark::Plain),
            _ => ("", Mark::Plain),
        };
        // A limit that a fresh seed has missed shows in its own column.
        let failed_test = node
            .confirmation
            .as_ref()
            .and_then(Confirmation::failed_test);
        let anomalies = node
            .later_failure()
            .filter(|run| !run.has_only_limits_against_it());
        let groups = group_anomalies(anomalies);
        let kinds = groups.iter().map(|group| &group.kind).join(", ");
        Cell {
            remark: failed_test
                .map(|test| test.name.clone())
                .or((!kinds.is_empty()).then_some(kinds)),
            ..Cell::marked(text, mark)
        }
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
        if nodes.iter().any(Contender::is_winner) {
            table.note(
                "a winner has also passed fresh seeds, which count only in a column with a limit",
            );
        }
        if figures.contains(&Figure::Successes) {
            table.note("ok ops: the client operations that succeeded in a run");
        }
        if figures.contains(&Figure::Reach) && self.has_losses() {
            table.note(
                "values that reached all: counted over all runs; other runs may lose more or fewer",
            );
        }
        if figures.contains(&Figure::Reach) && nodes.iter().any(Contender::has_uncounted_values) {
            table.note("values that reached all: leaves out unanswered values, and refusals under faults or loss");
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
        let inexact = inexact.unique_by(|node| node.test.contender_name());
        let inexact: Vec<&Contender> = inexact.collect();
        if inexact.is_empty() {
            return;
        }

        let reason = match self.latency {
            Latency::TimeToAll => {
                "only the reads show when values arrived; raise --rate, and pass --recovery-frequent"
            }
            Latency::TimeToReply => "requests timed out; raise --rpc-timeout",
        };
        let names = self.names(&inexact, MAX_NAMED);
        table.note(&format!("no exact latencies for {names}, because {reason}"));
    }
}

/// Breaks `title` into lines, at spaces and after the dots in the name of a metric.
fn wrap_title(title: &str, width: usize) -> String {
    let words =
        WordSeparator::Custom(|line| Box::new(line.split_inclusive([' ', '.']).map(Word::from)));
    textwrap::fill(
        title,
        Options::new(width).word_separator(words).break_words(false),
    )
}

/// Returns the metric of each limit of `test`.
fn limited_metrics(test: &TestCase) -> Vec<TrackedMetric> {
    let mut metrics = tracked_metrics(&test.spec);
    metrics.retain(|metric| metric.limit.is_some());
    metrics
}

/// Formats the worst value that `node` had for the limit at `index`, if any run measured it.
fn format_worst(node: &Contender, index: usize) -> Option<Cell> {
    let metric = limited_metrics(node.test).into_iter().nth(index)?;
    let worst = node.worst(&metric)?;
    let limit = metric.limit?;
    let mark = match limit.judge(worst.value) {
        Validity::Valid => Mark::Plain,
        Validity::Unknown => Mark::Undecided,
        Validity::Invalid => Mark::Missed,
    };
    Some(Cell::marked(limit.format_measured(worst.value), mark))
}

/// Formats a number of operations. The mean of several runs need not be whole.
fn format_operations(count: f64) -> String {
    grouped(count.round() as u64)
}

/// Formats the share of the values that reached all nodes. A page also has its range over the runs.
fn format_reach(node: &Contender) -> Option<Cell> {
    // Show no share for a contender that failed. The share leaves out crashed nodes, so it would
    // look too good.
    if node.outcome == ContenderOutcome::Failed {
        return None;
    }
    // The runs of the comparison do not show what a fresh seed has lost.
    if let Some(run) = node
        .confirmation
        .as_ref()
        .and_then(Confirmation::failed_fresh_run)
        && let Some(reach) = RunFigures::of_run(run)?.reach(node.test.spec.workload())
        && let Some(share) = reach.estimate().filter(|&share| share < 1.0)
    {
        let text = format!("{} (seed {})", percent(share), run.seed);
        return Some(Cell::marked(text, Mark::Missed));
    }
    let Spread { mean, min, max } = node.reach()?;
    Some(with_range(percent(mean.as_f64()), [min, max].map(percent)))
}

/// Returns the cell of `figure`, with its range over the runs unless both ends are the same text.
fn with_range(figure: String, [min, max]: [String; 2]) -> Cell {
    Cell {
        range: (min != max).then(|| format!("{min} to {max}")),
        ..figure.into()
    }
}

fn use_case(node: &Contender) -> &'static str {
    let use_case = registry_entry(node.test).and_then(|entry| entry.use_case);
    use_case.unwrap_or_default()
}

fn tolerance(node: &Contender) -> Cell {
    match Tolerance::from_test(node.test) {
        _ if node.outcome == ContenderOutcome::Failed => Cell::marked("FAILED", Mark::Failed),
        _ if !node.meets_limits => Cell::marked("missed limit", Mark::Missed),
        Tolerance::Probabilistic => "may miss nodes".into(),
        _ if node.outcome == ContenderOutcome::LostValues => {
            Cell::marked("lost values", Mark::Missed)
        }
        Tolerance::Unknown => "?".into(),
        Tolerance::LossAndKills => "loss and kills".into(),
        Tolerance::Kills => "kills".into(),
        Tolerance::Loss => "loss".into(),
        Tolerance::FaultFree => "no faults".into(),
    }
}
