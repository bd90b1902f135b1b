//! The table of `swelkie compare`, which has one row for each contender. A contender is a program or
//! a built-in node, and the code calls it `node`.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use swelkie_checkers::Validity;
use swelkie_engine::RecoveryKind;
use swelkie_protocol::Priority;
use swelkie_protocol::text::{grouped, table, three_digits};
use swelkie_protocol::units::percent;
use swelkie_report::parts::{Cell, MIN_NAME_WIDTH, Mark, Medium, Table};
use swelkie_store::report::RangeCause;
use textwrap::core::Word;
use textwrap::{Options, WordSeparator};

use super::contender::{Contender, reports};
use super::decision::Standing;
use super::display::MAX_NAMED;
use super::entry::{Outcome, Spread};
use super::latency::{Latency, MAX, MEDIAN};
use super::{Confirmation, Ranking, RankingKind, RankingMetric, Tolerance, registry_entry};
use crate::suite::scorecard::{format_limit, label};
use crate::suite::worst::{TrackedMetric, tracked_metrics};
use crate::suite::{Counts, TestCase};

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
            Figure::Metric(metric) => (metric, node.entry.measure(metric)?),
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
            let name = match (figure, self.results.suite.first()) {
                (Figure::Metric(metric), Some(test)) => metric.name(&test.spec),
                (Figure::OperationLatency, _) => Latency::TimeToReply.metric_name("", MEDIAN),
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
                self.nodes()
                    .map(|node| Some(figure.cell(node, self.latency)?.text))
                    .all_equal()
            });
        let uniform = expendable.clone();
        expendable.extend([
            Figure::Metric(RankingMetric::Bytes),
            Figure::Metric(RankingMetric::MaxLatency),
        ]);
        if self.rules.kind == RankingKind::Survey {
            // A survey can also do without these columns. Its recommendations use the messages per
            // operation, and its `tolerates` column says which strategies may miss nodes.
            expendable.extend([Figure::MessagesPerValue, Figure::Reach]);
        }
        expendable.extend(telling);
        expendable
            .extend([RankingMetric::MedianLatency, RankingMetric::Messages].map(Figure::Metric));

        // Keep the column by which the table is sorted. For messages, that is the one per value.
        let sorted_by = match self.rules.sort {
            RankingMetric::Messages
                if self.rules.kind == RankingKind::Comparison && self.spreads_values() =>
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
            let cell = figure.cell(&self.networks[0].nodes[0], self.latency);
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
        // Leave out the columns that no contender has a figure for. Some figures exist only for
        // workloads that spread values, such as broadcast.
        let mut figures = figures.to_vec();
        figures.retain(|figure| {
            self.nodes()
                .any(|node| figure.cell(node, self.latency).is_some())
        });

        // In a terminal, a survey has no room for a column of results.
        let is_survey = self.rules.kind == RankingKind::Survey;
        let has_results = !is_survey || medium == Medium::Page;

        let mut rows = Vec::new();
        for (node, standing) in self.rows() {
            let mut row = vec![self.label(node)];
            row.extend(node.test.network.iter().map(|each| Cell::from(&each.value)));
            row.extend(has_results.then(|| result(node, standing)));
            if is_survey {
                row.extend([
                    use_case(node).into(),
                    tolerance(
                        node,
                        if has_results {
                            Standing::Passed
                        } else {
                            standing
                        },
                    ),
                ]);
            }
            for figure in &figures {
                row.push(figure.cell(node, self.latency).unwrap_or("–".into()));
            }
            rows.push(row);
        }

        let conditions = self.nodes().take(1).flat_map(|node| &node.test.network);
        let mut labels = vec!["contender"];
        labels.extend(conditions.map(|each| each.parameter.as_str()));
        let label_columns = labels.len();
        labels.extend(has_results.then_some("result"));
        if is_survey {
            labels.extend(["good for", "tolerates"]);
        }
        let limits = self.limits();
        let titles: Vec<String> = figures
            .iter()
            .map(|figure| figure.title(self.latency, &limits))
            .collect();
        let titles: Vec<&str> = titles.iter().map(String::as_str).collect();
        let mut table = Table::new(&labels, &titles, &rows);
        table.label_columns = label_columns;
        let mut start = 0;
        for network in &self.networks {
            table.group_starts.extend((start > 0).then_some(start));
            start += network.nodes.len();
        }
        if medium == Medium::Page {
            self.define_figures(&mut table, &figures);
        }

        if figures.contains(&Figure::Reach) && self.nodes().any(Contender::has_uncounted_values) {
            table.note("values that reached all: leaves out unanswered values, and refusals under faults or loss");
        }
        self.note_ranges(&mut table);
        if self.marks_topology && self.nodes().any(|node| node.left_topology) {
            table.note(
                "ignores topology: sent to more than its neighbors; for equal terms, pass --topology total",
            );
        }
        table
    }

    /// Adds the definitions of the columns with these `figures` to `table`.
    fn define_figures(&self, table: &mut Table, figures: &[Figure]) {
        if figures
            .iter()
            .any(|figure| matches!(figure, Figure::Limit(_)))
        {
            table.note("a column with a limit shows the figure of the worst run");
        }
        if self.nodes().any(|node| node.confirmation.is_some()) {
            table.note("the runs with fresh seeds count only for the limits and the values that reached all");
        }
        if figures.contains(&Figure::Successes) {
            table.note("ok ops: the client operations that succeeded in a run");
        }
        if figures.contains(&Figure::Reach) && self.has_losses() {
            table.note(
                "values that reached all: counted over all runs; other runs may lose more or fewer",
            );
        }
        if self
            .nodes()
            .any(|node| Counts::from_runs(node.runs).completed() > 1)
        {
            table.note("operations, messages, bytes and latencies are the mean of the runs; below a figure is its range");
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
    }

    /// Names the contenders whose latency is a range, and says what narrows it.
    fn note_ranges(&self, table: &mut Table) {
        let inexact = self.nodes().filter(|node| {
            let max = node.entry.measure(RankingMetric::MaxLatency);
            let median = node.entry.measure(RankingMetric::MedianLatency);
            max.into_iter()
                .chain(median)
                .any(|spread| spread.exact().is_none())
        });
        let inexact = inexact.unique_by(|node| node.test.contender_name());
        let inexact: Vec<&Contender> = inexact.collect();
        if inexact.is_empty() {
            return;
        }

        // The shards of earlier releases do not have the causes of their ranges.
        const ONLY_READS: &str = "only the reads show when values arrived";
        let is_frequent = inexact[0].test.spec.recovery().kind == RecoveryKind::Frequent;
        let (fallback, advice) = match self.latency {
            Latency::TimeToAll if is_frequent => (ONLY_READS, "raise --rate"),
            Latency::TimeToAll => (ONLY_READS, "raise --rate, and pass --recovery-frequent"),
            Latency::TimeToReply => ("requests timed out", "raise --rpc-timeout"),
        };
        let mut by_reason: BTreeMap<String, Vec<&Contender>> = BTreeMap::new();
        for node in inexact {
            let causes = reports(node.runs).flat_map(|report| report.range_causes.clone());
            let reason = RangeCause::describe(&causes.collect()).unwrap_or(fallback.to_owned());
            by_reason.entry(reason).or_default().push(node);
        }

        // The conclusion has the advice if a contender lacks a verdict.
        let mut networks = self.networks.iter();
        let mut advice = networks
            .all(|network| network.decision.undecided.is_empty())
            .then_some(advice);
        for (reason, nodes) in by_reason {
            let names = self.names(&nodes, MAX_NAMED);
            let ending = advice
                .take()
                .map(|text| format!("; {text}"))
                .unwrap_or_default();
            table.note(&format!(
                "no exact latencies for {names}, because {reason}{ending}"
            ));
        }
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
pub(super) fn limited_metrics(test: &TestCase) -> Vec<TrackedMetric> {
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
    if node.entry.outcome == Outcome::Failed {
        return None;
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

/// Returns the cell of a `standing`. If a confirmation has decided it, its remark says where.
fn result(node: &Contender, standing: Standing) -> Cell {
    let mark = match standing {
        Standing::Winner | Standing::Unbeaten => Mark::Winner,
        Standing::Failed => Mark::Failed,
        Standing::NoVerdict | Standing::Skipped => Mark::Undecided,
        _ if standing.is_ruled_out() => Mark::Missed,
        _ => Mark::Plain,
    };
    Cell {
        remark: node
            .confirmation
            .as_ref()
            .and_then(Confirmation::describe_place),
        ..Cell::marked(standing.name(), mark)
    }
}

/// Returns the faults that a strategy tolerates, or else how it has fallen short of that promise.
fn tolerance(node: &Contender, standing: Standing) -> Cell {
    match node.entry.tolerance {
        Tolerance::Probabilistic
            if standing <= Standing::CostsMore || standing == Standing::LostValues =>
        {
            "may miss nodes".into()
        }
        _ if standing > Standing::CostsMore => result(node, standing),
        Tolerance::Unknown => "?".into(),
        Tolerance::LossAndKills => "loss and kills".into(),
        Tolerance::Kills => "kills".into(),
        Tolerance::Loss => "loss".into(),
        Tolerance::FaultFree | Tolerance::Probabilistic => "no faults".into(),
    }
}
