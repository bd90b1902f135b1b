//! The scorecard of a suite or a sweep: the result of each test, and its metrics beside their
//! limits.
//!
//! ```text
//! test          result  metric                  measured     limit
//! 3d efficient  FAILED  messages per operation      31.2      < 30  not met
//!                       median stable latency     294 ms  < 400 ms
//! ```

use itertools::Itertools as _;
use swelkie_checkers::assertion::{Limit, Operand};
use swelkie_checkers::{Metric, Validity, catalog};
use swelkie_protocol::text::{excerpt, grouped, three_digits};
use swelkie_protocol::units::{exact_fraction, percent};
use swelkie_report::parts::{Cell, Link, Mark, Medium, Table};
use swelkie_report::summary::baseline::format_mean;
use swelkie_spec::Key;
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::baseline::{LimitOutcome, TestChanges};

use super::figures::AVAILABILITY;
use super::worst::{TrackedMetric, tracked_metrics};
use super::{Results, RunResult, TestResults, group_anomalies};
use crate::plan::ignored_options;

/// The length at which the name of a metric is truncated.
const MAX_METRIC_NAME: usize = 48;

/// The share of successful operations below which a pass or a choice shows that share.
pub(super) const LOW_AVAILABILITY: f64 = 0.9;

const NANOS_PER_MILLI: f64 = 1e6;

/// The line of one metric of a test.
#[derive(Default)]
struct Score {
    label: String,
    measured: String,
    limit: String,
    shortfall: Option<Shortfall>,
    is_lower_bound: bool,
}

/// The reason why a metric does not pass its limit.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shortfall {
    NotMet,
    NotMeasured,
    /// The figure neither meets nor misses the limit.
    Undecided,
}

/// Returns the scorecard, with a row for each metric of each test. Returns `None` if it would add
/// nothing to the verdict, because there is at most one run, without metrics. The terminal leaves out the
/// limits that refer to a baseline, because its table of changes follows directly.
pub(super) fn scorecard(results: &Results, medium: Medium) -> Option<Table> {
    let shows_expected = results
        .tests
        .iter()
        .any(|test| test.test.expect.validity != Validity::Valid);

    let mut rows = Vec::new();
    let mut has_scores = false;
    let mut has_several_values = false;
    let mut has_lower_bound = false;
    for test in &results.tests {
        let mut scores = scores(test);
        scores.extend(low_availability(test, &scores));
        has_several_values |= !scores.is_empty() && test.counts().completed() > 1;
        if medium == Medium::Page {
            scores.extend(test.changes.iter().flat_map(relative_scores));
        }
        has_scores |= !scores.is_empty();
        has_lower_bound |= scores.iter().any(|score| score.is_lower_bound);
        if test.has_failed() {
            lead_with_failure(test, &mut scores);
        }
        if scores.is_empty() {
            scores.push(Score::default());
        }

        let expected = if shows_expected {
            test.test.expect.to_string()
        } else {
            String::new()
        };
        let ignored = ignored_options(&test.test.spec, &test.test.harness.registry);
        let star = if test.test.added.is_some() { " *" } else { "" };
        let name = Cell {
            text: format!("{}{star}", test.test.name),
            remark: describe_ignored(&ignored),
            link: test
                .has_failed()
                .then(|| Link::Section(test.test.name.clone())),
            ..Cell::default()
        };

        // Only the first row of a test has these cells.
        let mut heading = [name, expected.into(), result(test)];
        for score in scores {
            let mut row = Vec::from(std::mem::take(&mut heading));
            row.extend([score.label, score.measured, score.limit].map(Cell::from));
            row.push(match score.shortfall {
                Some(Shortfall::NotMet) => Cell::marked("not met", Mark::Failed),
                Some(Shortfall::NotMeasured) => Cell::marked("not measured", Mark::Undecided),
                Some(Shortfall::Undecided) => Cell::marked("undecided", Mark::Undecided),
                None => Cell::default(),
            });
            rows.push(row);
        }
    }
    if !has_scores && results.runs().count() <= 1 {
        return None;
    }

    let titles = ["test", "expected", "result", "metric"];
    let mut table = Table::new(&titles, &["measured", "limit", ""], &rows);
    if results.tests.iter().any(|test| test.test.added.is_some()) {
        table.note("*: added to the original challenge, to catch mistakes that it can miss");
    }
    if has_several_values {
        table.note("measured: the worst value among a test's runs or, without a limit, among its valid runs");
    }
    if has_lower_bound {
        table.note(
            "at least: the run ended while nodes were still sending; pass --recovery-fixed to count all",
        );
    }
    Some(table)
}

/// Moves a reason for the failure of `test` to the front of `scores`, because the first score
/// shares its row with the word `FAILED`. The reason is a limit that was not met. If there is
/// none, and the first score would be another limit, the most frequent anomaly is inserted before
/// it. A limit that was not measured is usually a consequence of that anomaly.
fn lead_with_failure(test: &TestResults, scores: &mut Vec<Score>) {
    scores.sort_by_key(|score| score.shortfall != Some(Shortfall::NotMet));
    if let Some(first) = scores.first()
        && !first.limit.is_empty()
        && first.shortfall != Some(Shortfall::NotMet)
        && let Some(anomaly) = group_anomalies(test.runs).first()
    {
        let reason = Score {
            label: format!("({})", excerpt(&anomaly.kind, MAX_METRIC_NAME)),
            ..Score::default()
        };
        scores.insert(0, reason);
    }
}

/// Returns `passed` for a single run, and a text such as `2 passed, 10 FAILED` for several.
fn result(test: &TestResults) -> Cell {
    let counts = test.counts();
    let has_only_passes = counts.passed == counts.total();
    if has_only_passes && test.has_failed() {
        return Cell::marked("FAILED", Mark::Failed);
    }
    if has_only_passes && (test.gap().is_some() || test.relative_validity() == Validity::Unknown) {
        return Cell::marked("INCOMPLETE", Mark::Undecided);
    }

    let undecided = test.runs.iter().filter(|run| run.is_undecided()).count() as u64;
    let outcomes = [
        (counts.passed, "passed"),
        (counts.failed - undecided, "FAILED"),
        (undecided, "UNKNOWN"),
        (counts.skipped, "skipped"),
    ];
    let text = outcomes
        .into_iter()
        .filter(|&(count, _)| count > 0)
        .map(|(count, outcome)| match counts.total() {
            1 => outcome.to_owned(),
            _ => format!("{} {outcome}", grouped(count)),
        })
        .join(", ");
    Cell::marked(text, test.mark())
}

/// Returns a remark such as `ignores topology`, or `None` if there are no `ignored` options.
pub(super) fn describe_ignored(ignored: &[Key]) -> Option<String> {
    let mut names = ignored.iter().map(|key| key.name());
    (!ignored.is_empty()).then(|| format!("ignores {}", names.join(", ")))
}

fn scores(test: &TestResults) -> Vec<Score> {
    if test.summaries().next().is_none() {
        return Vec::new();
    }
    tracked_metrics(&test.test.spec)
        .iter()
        .filter_map(|metric| score(test, metric))
        // For a test that Swelkie has added to a Gossip Glomers challenge, show only the limits
        // that were not met. Such a test has an unusual load, so its other figures say little about
        // the node.
        .filter(|score| test.test.added.is_none() || score.shortfall == Some(Shortfall::NotMet))
        .collect()
}

/// Returns a line for the share of operations that succeeded, if `test` has passed although that share
/// was low in some run, and the other `scores` do not show it.
fn low_availability(test: &TestResults, scores: &[Score]) -> Option<Score> {
    let label = label(AVAILABILITY);
    if test.has_failed() || scores.iter().any(|score| score.label == label) {
        return None;
    }

    let shares = test
        .summaries()
        .filter_map(|run| run.figures.get(AVAILABILITY));
    let lowest = shares.map(Metric::as_f64).reduce(f64::min)?;
    (lowest < LOW_AVAILABILITY).then(|| Score {
        label,
        measured: percent(lowest),
        ..Score::default()
    })
}

/// Returns the line of `metric`, or `None` if it has neither a limit nor a value worth showing.
fn score(test: &TestResults, metric: &TrackedMetric) -> Option<Score> {
    // Show a metric of a run that is not valid only if the metric has a limit. A node that loses
    // values would otherwise look cheap and fast.
    let is_relevant = |run: &&RunResult| {
        run.summary()
            .is_some_and(|summary| metric.limit.is_some() || summary.validity == Validity::Valid)
    };
    let runs: Vec<&RunResult> = test.runs.iter().filter(is_relevant).collect();
    let summaries = || runs.iter().filter_map(|run| run.summary());
    let worst = metric.worst(runs.iter().copied()).map(|worst| worst.value);

    let shortfall = match (metric.limit, worst) {
        (None, None) => return None,
        // Omit a zero that has no limit. A single node, for example, sends no messages and has no
        // latency.
        (None, Some(value)) if value.as_f64() == 0.0 => return None,
        (None, Some(_)) => None,
        (Some(limit), Some(value)) if limit.judge(value) == Validity::Invalid => {
            Some(Shortfall::NotMet)
        }
        (Some(limit), Some(value)) if limit.judge(value) == Validity::Unknown => {
            Some(Shortfall::Undecided)
        }
        (Some(_), _) if summaries().all(|run| run.metrics.get(&metric.name).is_some()) => None,
        (Some(_), _) => Some(Shortfall::NotMeasured),
    };

    let is_lower_bound =
        metric.name == MESSAGES_PER_OPERATION && summaries().any(|run| run.still_sending);
    let measured = match worst {
        Some(value) if is_lower_bound => format!("at least {value}"),
        Some(value) => format_value(value, metric.limit),
        None => "–".to_owned(),
    };
    Some(Score {
        label: label(&metric.name),
        measured,
        limit: metric.limit.map(format_limit).unwrap_or_default(),
        shortfall,
        is_lower_bound,
    })
}

/// Returns the lines of the limits that refer to the baseline.
fn relative_scores(changes: &TestChanges) -> impl Iterator<Item = Score> {
    changes.limits.iter().map(|limit| Score {
        label: label(&limit.metric),
        measured: format_mean(changes, &limit.metric),
        limit: limit.condition.clone(),
        shortfall: match limit.outcome {
            LimitOutcome::Met => None,
            LimitOutcome::Missed => Some(Shortfall::NotMet),
            LimitOutcome::Unchecked => Some(Shortfall::NotMeasured),
            LimitOutcome::Undecided
            | LimitOutcome::Blind
            | LimitOutcome::Mismatched
            | LimitOutcome::NotInBaseline
            | LimitOutcome::ServesLess => Some(Shortfall::Undecided),
        },
        is_lower_bound: false,
    })
}

pub(super) fn label(metric: &str) -> String {
    catalog::label(metric).unwrap_or_else(|| excerpt(metric, MAX_METRIC_NAME))
}

/// Formats a measured value. Durations are in milliseconds even without a limit, so that the rows
/// are easy to compare.
fn format_value(value: Metric, limit: Option<Limit>) -> String {
    match (limit, value) {
        (Some(limit), _) => limit.format_measured(value),
        // Use milliseconds unless the duration is between 0 and 1 ms, where they would be too
        // coarse.
        (None, Metric::Duration(0 | 1_000_000..)) => format!("{} ms", three_digits(value.as_f64())),
        (None, Metric::Range { range, .. }) => {
            range.format(|nanos| format_value(Metric::Duration(nanos), None))
        }
        (None, _) => value.to_string(),
    }
}

/// Formats a limit, such as `< 1,075 ms`.
pub(super) fn format_limit(limit: Limit) -> String {
    let value = match limit.operand() {
        Operand::Plain(number) => number.to_string(),
        Operand::Percent(fraction) => exact_fraction(fraction),
        Operand::Time(nanos) if nanos % NANOS_PER_MILLI == 0.0 => {
            format!("{} ms", grouped((nanos / NANOS_PER_MILLI) as u64))
        }
        Operand::Time(nanos) => format!("{} ms", nanos / NANOS_PER_MILLI),
    };
    format!("{} {value}", limit.operator())
}
