//! Describes the changes since a baseline. The terminal, the HTML pages and GitHub's job summary all
//! show the same sentences and the same table.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use itertools::Itertools as _;
use maud::{Html, html};
use swelkie_checkers::assertion::format_change;
use swelkie_checkers::{Metric, TimeRange, catalog};
use swelkie_protocol::text::{counted, excerpt, list, three_digits};
use swelkie_protocol::units::percent;
use swelkie_store::baseline::{Changes, FigureChange, LimitOutcome, TestChanges, Trend, Unit};

use super::{Overview, SummaryWriter, safe, validity_label};
use crate::page;
use crate::parts::{Cell, Link, Mark, Table};

/// The length at which the name of a metric is truncated.
const MAX_NAME: usize = 48;
/// The maximum number of seeds, or of new tests, that a sentence lists.
const MAX_LISTED: usize = 5;
/// The factor by which a figure must change to be named although chance could explain that.
const LARGE_CHANGE: f64 = 1.2;

/// Returns the sentences that say what has changed, with the bad news first.
#[must_use]
pub fn sentences(changes: &Changes) -> Vec<String> {
    let about = |test: &TestChanges| match changes.tests.len() {
        1 => String::new(),
        _ => format!(" in {}", safe(&test.name)),
    };

    let mut lines = Vec::new();
    for test in changes
        .tests
        .iter()
        .filter(|test| !test.anomalies.is_empty())
    {
        let kinds = safe(&list(&test.anomalies, MAX_LISTED));
        lines.push(format!("Anomalies{}: {kinds}.", about(test)));
    }
    for test in &changes.tests {
        let mut groups: BTreeMap<[&str; 2], BTreeSet<u64>> = BTreeMap::new();
        for change in &test.verdicts {
            let labels = [change.baseline, change.current].map(|verdict| validity_label(verdict).0);
            groups.entry(labels).or_default().insert(change.seed);
        }
        for ([old, new], seeds) in groups {
            let seeds: Vec<String> = seeds.iter().map(u64::to_string).collect();
            let noun = if seeds.len() == 1 { "seed" } else { "seeds" };
            let seeds = list(&seeds, MAX_LISTED);
            lines.push(format!(
                "The verdict{} changed from {old} to {new} ({noun} {seeds}).",
                about(test)
            ));
        }
        if let Some([old, new]) = test.fewer_operations {
            lines.push(format!(
                "The nodes served fewer operations{} ({} per run instead of {}), so no figure counts as \
                 better.",
                about(test),
                three_digits(new),
                three_digits(old)
            ));
        }
    }
    for test in &changes.tests {
        lines.extend(limit_sentences(test, &about(test)));
    }
    for claim in Claim::ALL {
        for test in &changes.tests {
            let figures = test
                .figures
                .iter()
                .filter(|figure| Claim::of(figure) == Some(claim));
            let phrases: Vec<String> = figures.map(describe).collect();
            if !phrases.is_empty() {
                let opening = claim.opening();
                lines.push(format!("{opening}{}: {}.", about(test), phrases.join(", ")));
            }
        }
    }
    if lines.is_empty() {
        lines.extend(describe_no_change(changes).map(str::to_owned));
    }

    let new_tests = changes.tests.iter().filter(|test| test.is_new);
    let names: Vec<String> = new_tests.map(|test| safe(&test.name)).collect();
    if !names.is_empty() {
        lines.push(format!(
            "Not compared, because the baseline has no result: {}.",
            list(&names, MAX_LISTED)
        ));
    }
    if let Some(source) = &changes.source {
        lines.push(format!("The baseline is {}.", safe(source)));
    }
    lines
}

/// Returns the sentences about the limits that refer to the baseline, and that `test` has not met.
#[must_use]
pub fn describe_limits(test: &TestChanges) -> Vec<String> {
    limit_sentences(test, "")
}

/// Like [`describe_limits`]. `about` names the test, as in ` in cost`.
fn limit_sentences(test: &TestChanges, about: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for figure in test.figures.iter().filter(|figure| figure.missed_limit) {
        let limits = test.limits.iter();
        let mut missed = limits
            .filter(|limit| limit.metric == figure.metric && limit.outcome == LimitOutcome::Missed);

        let mut line = format!("Limit not met{about}: {}", describe(figure));
        if let Some(limit) = missed.next() {
            line += &format!(", but it must be {}", safe(&limit.condition));
            if limit.could_be_chance {
                let count = test.paired_runs.saturating_mul(4).max(20);
                line += &format!(
                    ". Chance could explain that. To find out, save a baseline of your earlier node \
                     with --stress-count {count}, and pass that flag here too"
                );
            }
        }
        lines.push(line + ".");
    }

    let limits = test.limits.iter().map(|limit| limit.outcome).unique();
    for (outcome, (reason, help)) in limits.filter_map(|each| Some((each, obstacle(each)?))) {
        let limits = test.limits.iter().filter(|limit| limit.outcome == outcome);
        let labels: BTreeSet<String> = limits.map(|limit| label(&limit.metric)).collect();
        let labels = list(&Vec::from_iter(labels), MAX_LISTED);
        lines.push(format!(
            "Limit undecided{about}, because {reason}: {labels}.{help}"
        ));
    }
    lines
}

/// Returns the reason why a limit with this `outcome` is neither met nor missed, and a sentence with
/// advice, which may be empty.
fn obstacle(outcome: LimitOutcome) -> Option<(&'static str, &'static str)> {
    Some(match outcome {
        LimitOutcome::Met | LimitOutcome::Missed => return None,
        LimitOutcome::Undecided => (
            "only one end of a range meets it",
            " A higher --rate, also in the baseline, narrows the range.",
        ),
        LimitOutcome::Blind => (
            "the reads were too rare to time the values",
            " Raise --rate, also in the baseline.",
        ),
        LimitOutcome::Mismatched => (
            "messages timed the values on only one side",
            " For some seed, the other side has only the reads to go by.",
        ),
        LimitOutcome::NotInBaseline => (
            "the baseline lacks the test or the figure",
            " To make a new baseline, pass --save-baseline FILE in place of --baseline.",
        ),
        LimitOutcome::ServesLess => ("the nodes served less than in the baseline", ""),
        LimitOutcome::Unchecked => ("a run has failed, is missing or lacks the figure", ""),
    })
}

/// Returns a headline that says why the first undecided limit of `test` is undecided, if it has one.
#[must_use]
pub fn undecided_headline(test: &TestChanges) -> Option<String> {
    let mut limits = test.limits.iter();
    let (reason, _) = limits.find_map(|limit| obstacle(limit.outcome))?;
    Some(format!("a limit is undecided, because {reason}"))
}

/// Formats the mean of `metric` in `test` with its change, as in `155 ms on average (+12%)`.
#[must_use]
pub fn format_mean(test: &TestChanges, metric: &str) -> String {
    let mut figures = test.figures.iter();
    let Some(figure) = figures.find(|figure| figure.metric == metric && figure.current.is_some())
    else {
        return "–".to_owned();
    };

    let mut text = format_value(figure.current, figure.current_range, figure.unit);
    if test.paired_runs > 1 {
        text += " on average";
    }
    if let Some(change) = percentage(figure) {
        text += &format!(" ({change})");
    }
    text
}

/// What a sentence says about a figure.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Claim {
    Worse,
    Changed,
    Better,
    /// The figure has moved a lot, but the seeds do not rule out chance.
    Moved,
}

impl Claim {
    /// The claims in the order of their sentences.
    const ALL: [Claim; 4] = [Claim::Worse, Claim::Changed, Claim::Better, Claim::Moved];

    fn of(figure: &FigureChange) -> Option<Claim> {
        match figure.trend {
            // The sentence about the limit already has the change.
            _ if figure.missed_limit => None,
            Trend::Worse => Some(Claim::Worse),
            Trend::Changed => Some(Claim::Changed),
            Trend::Better => Some(Claim::Better),
            Trend::Unclear if has_moved_a_lot(figure) => Some(Claim::Moved),
            Trend::Same | Trend::Unclear | Trend::NotComparable => None,
        }
    }

    fn opening(self) -> &'static str {
        match self {
            Claim::Worse => "Worse",
            Claim::Changed => "Changed",
            Claim::Better => "Better",
            Claim::Moved => "Changed a lot, but too few seeds to rule out chance",
        }
    }
}

fn has_moved_a_lot(figure: &FigureChange) -> bool {
    let [[old_low, old_high], [new_low, new_high]] = [
        (figure.baseline, figure.baseline_range),
        (figure.current, figure.current_range),
    ]
    .map(|(number, range)| match range {
        Some(range) => Metric::within(range).ends(),
        None => [number.unwrap_or_default(); 2],
    });
    new_low > old_high * LARGE_CHANGE || old_low > new_high * LARGE_CHANGE
}

/// Returns the sentence for results of which nothing can be claimed, if any were compared.
fn describe_no_change(changes: &Changes) -> Option<&'static str> {
    let figures = changes.tests.iter().flat_map(|test| &test.figures);
    let trends: Vec<Trend> = figures.map(|figure| figure.trend).collect();
    if trends.is_empty() {
        None
    } else if changes.tests.iter().any(has_unjudged_times) {
        Some("No clear difference from the baseline, but the times of live runs are not judged.")
    } else if trends.contains(&Trend::NotComparable) {
        Some("Some figures cannot be compared with the baseline.")
    } else if !trends.contains(&Trend::Unclear) {
        Some("The figures are the same as in the baseline.")
    } else {
        Some("No clear difference from the baseline.")
    }
}

/// Returns a phrase such as `bytes per operation +12%`.
fn describe(figure: &FigureChange) -> String {
    let label = label(&figure.metric);
    match percentage(figure) {
        Some(change) => format!("{label} {change}"),
        None => format!(
            "{label} was {} and is now {}",
            format_value(figure.baseline, figure.baseline_range, figure.unit),
            format_value(figure.current, figure.current_range, figure.unit)
        ),
    }
}

fn percentage(figure: &FigureChange) -> Option<String> {
    if figure.baseline_range.or(figure.current_range).is_some() {
        return None;
    }
    format_change(figure.baseline?, figure.current?)
}

fn label(metric: &str) -> String {
    catalog::label(metric).unwrap_or_else(|| excerpt(metric, MAX_NAME))
}

fn format_value(value: Option<f64>, range: Option<TimeRange>, unit: Unit) -> String {
    if let Some(range) = range {
        return range
            .format(|nanos| format_value(Some(Metric::Duration(nanos).as_f64()), None, unit));
    }
    match (value, unit) {
        (None, _) => "–".to_owned(),
        (Some(number), Unit::Number) => three_digits(number),
        (Some(millis), Unit::Milliseconds) => format!("{} ms", three_digits(millis)),
        (Some(share), Unit::Share) => percent(share),
    }
}

/// Returns the sentences and the table, for a job summary.
#[must_use]
pub fn overview(changes: &Changes) -> Overview {
    table(changes).overview(sentences(changes))
}

/// Returns the table of the figures that were compared.
fn table(changes: &Changes) -> Table {
    let mut rows = Vec::new();
    for test in &changes.tests {
        // Only the first row of a test has its name, and only if there are other tests.
        let mut name = (changes.tests.len() > 1).then(|| test.name.clone());
        for figure in &test.figures {
            rows.push(vec![
                name.take().unwrap_or_default().into(),
                label(&figure.metric).into(),
                format_value(figure.baseline, figure.baseline_range, figure.unit).into(),
                format_value(figure.current, figure.current_range, figure.unit).into(),
                percentage(figure).unwrap_or_default().into(),
                remark(test, figure),
            ]);
        }
    }

    let mut table = Table::new(
        &["test", "metric"],
        &["baseline", "now", "change", ""],
        &rows,
    );
    table.notes = notes(changes);
    table
}

fn remark(test: &TestChanges, figure: &FigureChange) -> Cell {
    match figure.trend {
        _ if figure.missed_limit => Cell::marked("limit not met", Mark::Failed)
            .linked(Some(Link::Section(test.name.clone()))),
        Trend::Same => Cell::default(),
        Trend::Unclear => "unclear".into(),
        Trend::Better => "better".into(),
        Trend::Worse => Cell::marked("worse", Mark::Missed),
        Trend::Changed => "changed".into(),
        Trend::NotComparable => "not comparable".into(),
    }
}

fn notes(changes: &Changes) -> Vec<String> {
    let tests = || changes.tests.iter();
    let figures = || tests().flat_map(|test| &test.figures);
    let is_unclear = |figure: &FigureChange| figure.trend == Trend::Unclear && !figure.missed_limit;
    let unpaired: u64 = tests().map(|test| test.unpaired_runs).sum();
    let unpaired_runs = counted(unpaired, "run", "runs");

    let notes = [
        (
            tests().any(|test| test.paired_runs > 1),
            "each figure is the mean over a test's runs",
        ),
        (
            figures().any(is_unclear),
            "unclear: the change is too small to tell, or could be chance; more seeds may decide it",
        ),
        (
            tests().any(has_unjudged_times),
            "live times are not comparable, because they follow the load of the machine; use --sim",
        ),
        (
            tests().any(has_misleading_figures),
            "not comparable: a run failed, served less, lacks the figure, or measured it in another way",
        ),
        (
            tests().any(limits_a_range),
            "a limit compares two ranges end by end, and cannot see a change inside them",
        ),
        (
            figures().any(|figure| figure.is_cut_short),
            "a run ended while nodes were still sending; pass --recovery-fixed to count all messages",
        ),
        (
            tests().any(|test| test.has_other_recovery),
            "the baseline had another kind of recovery, so the figures that this changes are not judged",
        ),
        (
            unpaired > 0,
            &format!("left out: {unpaired_runs} that the baseline lacks"),
        ),
    ];
    let applicable = notes.into_iter().filter(|(applies, _)| *applies);
    applicable.map(|(_, note)| note.to_owned()).collect()
}

/// Returns `true` if `figure` is not judged because it is a time of a live run of `test`.
fn is_live_time(test: &TestChanges, figure: &FigureChange) -> bool {
    test.is_live && figure.unit == Unit::Milliseconds
}

fn limits_a_range(test: &TestChanges) -> bool {
    let mut ranges = test
        .figures
        .iter()
        .filter(|figure| figure.current_range.is_some());
    ranges.any(|figure| {
        test.limits
            .iter()
            .any(|limit| limit.metric == figure.metric)
    })
}

fn incomparable(test: &TestChanges) -> impl Iterator<Item = &FigureChange> {
    let figures = test.figures.iter();
    figures.filter(|figure| figure.trend == Trend::NotComparable)
}

fn has_unjudged_times(test: &TestChanges) -> bool {
    incomparable(test).any(|figure| is_live_time(test, figure))
}

/// Returns `true` if a figure of `test` is not comparable for a reason without a note of its own.
fn has_misleading_figures(test: &TestChanges) -> bool {
    !test.has_other_recovery && incomparable(test).any(|figure| !is_live_time(test, figure))
}

/// Writes the sentences of the [`overview`], as a continuation of the verdict.
pub fn write_sentences(out: &mut SummaryWriter, changes: &Changes) {
    for sentence in sentences(changes) {
        out.wrapped(&format!("  {sentence}"), 4);
    }
}

/// Writes the table of the [`overview`] as a paragraph.
pub fn write_table(out: &mut SummaryWriter, changes: &Changes) {
    let table = table(changes);
    if !table.is_empty() {
        table.write(out);
        out.blank_line();
    }
}

/// Renders the table of the [`overview`] as a section. For `store`, see [`Cell::render`].
#[must_use]
pub fn render_table(changes: &Changes, store: Option<&Path>) -> Html {
    let table = table(changes);
    html! {
        @if !table.is_empty() {
            (page::section("baseline", "Compared with the baseline", table.render(store)))
        }
    }
}
