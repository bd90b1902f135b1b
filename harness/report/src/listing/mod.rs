//! The table of runs in a store, for the terminal and the web server. The current time is a
//! parameter, so the output is deterministic.

mod rows;

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use serde::Serialize;
use strum::VariantArray;
use swelkie_checkers::Metric;
use swelkie_protocol::text::{self, excerpt, grouped, three_digits};
use swelkie_protocol::units::short_duration;
use swelkie_store::ExitStatus;
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::archive::{RunState, StoredRun};
use swelkie_store::report::{Report, SuiteTest};

use crate::page::Badge;
use crate::summary::{BAD, FAINT, GOOD, HINT, SummaryWriter, safe};

pub use rows::{CommandRow, Row, commands, newest_first};

/// Maximum length of a target's file name, of the name of a suite or a test, and of the answer of a
/// command or the error of an unreadable run.
const MAX_TARGET_CHARS: usize = 32;
const MAX_NAME_CHARS: usize = 40;
const MAX_HEADLINE_CHARS: usize = 300;

/// The key facts of a run.
#[derive(Clone, Debug, Serialize)]
pub struct RunRow {
    /// The path of the run relative to the store.
    pub name: String,
    /// The run directory.
    pub directory: String,
    /// The verdict, or the state of a run that has none.
    pub verdict: RunState,
    /// The verdict in one sentence, or the reason why the run is unreadable.
    pub headline: String,
    /// The reason why the run does not count toward the result of its suite, if it does not. That
    /// leaves its own verdict unchanged.
    pub skipped: Option<String>,
    /// The exit status, or `None` if the run is unfinished.
    pub exit_status: Option<ExitStatus>,
    /// Whether the run has met the expectation of a test that expects another verdict than Valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub as_expected: Option<bool>,
    /// The start time in RFC 3339 format, in UTC.
    pub started: Option<String>,
    /// Seconds since the start.
    pub age_s: Option<f64>,
    /// Wall-clock duration in seconds. For a run in progress, the time elapsed so far.
    pub duration_s: Option<f64>,
    /// The suite and the test that the run belongs to, if any.
    #[serde(flatten)]
    pub suite_test: Option<SuiteTest>,
    /// The parameters of the run, or `None` if it is unreadable.
    #[serde(flatten)]
    pub plan: Option<RunParameters>,
    /// Number of operations that completed with `ok`.
    pub ok: Option<u64>,
    /// Total number of operations.
    pub operations: Option<u64>,
    /// Number of messages between nodes per operation.
    pub msgs_per_op: Option<f64>,
    /// `true` if `msgs_per_op` is only a lower bound.
    pub still_sending: bool,
    /// The exact time by which the rows are ordered.
    #[serde(skip)]
    time: Option<SystemTime>,
}

/// The parameters of a run that appear in a [`RunRow`].
#[derive(Clone, Debug, Serialize)]
pub struct RunParameters {
    /// The name of the workload.
    pub workload: String,
    /// The name of a built-in node, such as `flood`, or the path of a program.
    pub target: String,
    /// `live` or `sim`.
    pub mode: String,
    /// Number of faults that occurred, or `None` if the run is unfinished.
    pub faults: Option<usize>,
    /// The distinct actions of those faults, such as `kill` and `partition`.
    pub actions: BTreeSet<String>,
    /// The seed of the run.
    pub seed: u64,
}

impl RunRow {
    /// Creates the row for a stored run. `now` determines its age.
    #[must_use]
    pub fn new(entry: &StoredRun, now: SystemTime) -> RunRow {
        let mut row = RunRow {
            name: entry.name.clone(),
            directory: entry.directory.display().to_string(),
            verdict: entry.state(),
            time: None,
            headline: String::new(),
            skipped: None,
            exit_status: None,
            as_expected: None,
            started: None,
            age_s: None,
            duration_s: None,
            suite_test: None,
            plan: None,
            ok: None,
            operations: None,
            msgs_per_op: None,
            still_sending: false,
        };
        match &entry.archive {
            Ok(archive) => row.add_report(&archive.report, now),
            Err(error) => row.headline = error.to_string(),
        }
        row
    }

    /// Returns a remark on the verdict, if the run's suite does not take it at face value.
    pub(crate) fn remark(&self) -> Option<&'static str> {
        match self.as_expected {
            _ if self.skipped.is_some() => Some("(skipped)"),
            Some(true) => Some("(expected)"),
            Some(false) => Some("(unexpected)"),
            None => None,
        }
    }

    /// Fills in the fields that only a readable run has.
    fn add_report(&mut self, report: &Report, now: SystemTime) {
        self.headline.clone_from(&report.headline);
        self.skipped.clone_from(&report.run.skipped);
        self.as_expected = report.run.as_expected;
        self.suite_test.clone_from(&report.run.suite_test);
        self.exit_status = report.is_finished().then_some(report.exit_status);
        self.plan = Some(RunParameters::new(report));

        if let Some(start) = report.run.start() {
            self.started = Some(report.run.started.clone());
            self.time = Some(start);
            self.age_s = age_s(start, now);
        }
        self.duration_s = match self.verdict {
            RunState::InProgress => self.age_s,
            RunState::Killed => None,
            _ => Some(report.run.wall_s),
        };

        let metrics = &report.metrics;
        self.ok = metrics.get("ops.ok").map(|count| count.as_f64() as u64);
        self.operations = metrics.get("ops.count").map(|count| count.as_f64() as u64);
        self.msgs_per_op = metrics.get(MESSAGES_PER_OPERATION).map(Metric::as_f64);
        self.still_sending = report.still_sending;
    }
}

impl RunParameters {
    fn new(report: &Report) -> RunParameters {
        let spec = &report.spec;
        let occurred = report.faults.iter().filter(|fault| fault.start.is_some());
        let actions = occurred.clone().map(|fault| fault.scope.action.to_string());
        RunParameters {
            workload: spec.workload().to_owned(),
            target: spec.target(),
            mode: spec.mode().to_owned(),
            faults: report.is_finished().then(|| occurred.count()),
            actions: actions.collect(),
            seed: spec.seed().0,
        }
    }
}

/// Returns the seconds from `start` to `now`, or `None` if `start` is in the future.
fn age_s(start: SystemTime, now: SystemTime) -> Option<f64> {
    Some(now.duration_since(start).ok()?.as_secs_f64())
}

/// Returns the label of a state. Failures are in upper case, so they stand out without color.
#[must_use]
pub(crate) fn state_label(state: RunState) -> String {
    let label = state.name().replace('-', " ");
    match state {
        RunState::Invalid | RunState::NotRun => label.to_uppercase(),
        _ => label,
    }
}

/// A column of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, VariantArray)]
pub(crate) enum Column {
    Run,
    Verdict,
    Test,
    Age,
    Start,
    Workload,
    Target,
    Mode,
    Faults,
    Seed,
    Operations,
    MessagesPerOperation,
    Duration,
}

impl Column {
    /// All columns, from left to right.
    pub(crate) const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// The columns that are removed if the table is too wide, starting with the least important.
    const REMOVAL_ORDER: [Column; 10] = [
        Column::Start,
        Column::Workload,
        Column::Seed,
        Column::Mode,
        Column::Faults,
        Column::MessagesPerOperation,
        Column::Duration,
        Column::Operations,
        Column::Target,
        Column::Test,
    ];

    /// Returns the columns of a table of `rows`. It names tests only if a run has one, and leaves out
    /// the columns about runs if there is no run.
    pub(crate) fn for_rows(rows: &[Row]) -> Vec<Column> {
        let mut runs = rows.iter().filter_map(Row::run).peekable();
        if runs.peek().is_none() {
            return vec![Column::Run, Column::Verdict, Column::Age, Column::Start];
        }

        let has_tests = runs.any(|run| run.suite_test.is_some());
        let mut columns = Column::ALL.to_vec();
        columns.retain(|&column| has_tests || column != Column::Test);
        columns
    }

    /// Returns the name of the column in a URL.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Column::Test => "test",
            Column::Start => "start",
            Column::MessagesPerOperation => "msgs-per-op",
            _ => self.heading(),
        }
    }

    pub(crate) fn heading(self) -> &'static str {
        match self {
            Column::Run => "run",
            Column::Verdict => "verdict",
            Column::Test => "suite: test",
            Column::Age => "when",
            Column::Start => "start (UTC)",
            Column::Workload => "workload",
            Column::Target => "target",
            Column::Mode => "mode",
            Column::Faults => "faults",
            Column::Seed => "seed",
            Column::Operations => "ok",
            Column::MessagesPerOperation => "msgs/op",
            Column::Duration => "took",
        }
    }

    pub(crate) fn is_numeric(self) -> bool {
        matches!(
            self,
            Column::Seed | Column::Operations | Column::MessagesPerOperation | Column::Duration
        )
    }

    /// Formats the cell of `row`. The cell is empty if the value is unknown.
    pub(crate) fn cell(self, row: &Row) -> String {
        let run = row.run();
        let plan = run.and_then(|run| run.plan.as_ref());
        let text = match self {
            Column::Run => Some(safe(row.name())),
            Column::Verdict => Some(format_verdict(row)),
            Column::Test => run.and_then(|run| run.suite_test.as_ref()).map(format_test),
            Column::Age => row.age_s().map(format_age),
            Column::Start => row.started().map(format_start),
            Column::Workload => plan.map(|plan| safe(&plan.workload)),
            Column::Target => plan.map(|plan| short_target(&plan.target)),
            Column::Mode => plan.map(|plan| safe(&plan.mode)),
            Column::Faults => plan.and_then(format_faults),
            Column::Seed => plan.map(|plan| plan.seed.to_string()),
            Column::Operations => run.and_then(format_operations),
            Column::MessagesPerOperation => run.and_then(format_messages),
            Column::Duration => run.and_then(format_duration),
        };
        text.unwrap_or_default()
    }

    /// Sorts `rows`, which must be newest first, by this column. Empty cells come last.
    pub(crate) fn sort(self, rows: &mut [Row], is_descending: bool) {
        // Keep the order of the runs that started within one second, which `compare` cannot tell.
        if self == Column::Start && !is_descending {
            rows.reverse();
        }
        rows.sort_by(|a, b| {
            if is_descending {
                self.compare(b, a)
            } else {
                self.compare(a, b)
            }
        });
        rows.sort_by_cached_key(|row| self.cell(row).is_empty());
    }

    fn compare(self, a: &Row, b: &Row) -> Ordering {
        let by_integer = |key: fn(&Row) -> Option<u64>| key(a).cmp(&key(b));
        let by_float = |key: fn(&Row) -> Option<f64>| {
            key(a)
                .unwrap_or_default()
                .total_cmp(&key(b).unwrap_or_default())
        };
        match self {
            Column::Faults => by_integer(|row| Some(row.run()?.plan.as_ref()?.faults? as u64)),
            Column::Seed => by_integer(|row| Some(row.run()?.plan.as_ref()?.seed)),
            Column::Operations => by_integer(|row| row.run()?.ok),
            Column::Age => by_float(Row::age_s),
            Column::MessagesPerOperation => by_float(|row| row.run()?.msgs_per_op),
            Column::Duration => by_float(|row| row.run()?.duration_s),
            Column::Run
            | Column::Verdict
            | Column::Test
            | Column::Start
            | Column::Workload
            | Column::Target
            | Column::Mode => self.cell(a).cmp(&self.cell(b)),
        }
    }
}

fn format_verdict(row: &Row) -> String {
    match row {
        Row::Run(run) => match run.remark() {
            Some(remark) => format!("{} {remark}", state_label(run.verdict)),
            None => state_label(run.verdict),
        },
        Row::Command(command) => match command.page.badge {
            Some(Badge::Failed) => "FAILED".to_owned(),
            Some(badge) => badge.label().to_lowercase(),
            None => String::new(),
        },
    }
}

fn format_messages(run: &RunRow) -> Option<String> {
    let bound = if run.still_sending { "≥" } else { "" };
    Some(format!("{bound}{}", three_digits(run.msgs_per_op?)))
}

fn format_test(SuiteTest { suite, test }: &SuiteTest) -> String {
    format!("{}: {}", excerpt(suite, MAX_NAME_CHARS), safe(test))
}

fn format_operations(run: &RunRow) -> Option<String> {
    Some(format!(
        "{} of {}",
        grouped(run.ok?),
        grouped(run.operations?)
    ))
}

fn format_duration(run: &RunRow) -> Option<String> {
    let duration = short_duration(Duration::try_from_secs_f64(run.duration_s?).ok()?);
    match run.verdict {
        RunState::InProgress => Some(format!("{duration} so far")),
        _ => Some(duration),
    }
}

/// Shortens the path of a program to its file name. `results.json` has the full path.
fn short_target(target: &str) -> String {
    let short = match target.rsplit_once('/') {
        Some((_, name)) if !name.is_empty() => name,
        _ => target,
    };
    excerpt(short.as_bytes(), MAX_TARGET_CHARS)
}

/// Formats the number of faults and their actions, such as `3 kill partition`.
fn format_faults(plan: &RunParameters) -> Option<String> {
    let actions: Vec<String> = plan.actions.iter().map(|action| safe(action)).collect();
    Some(match (plan.faults?, actions.len()) {
        (0, _) => "none".to_owned(),
        (count, 1..=3) => format!("{count} {}", actions.join(" ")),
        (count, kinds) => format!("{count} of {kinds} kinds"),
    })
}

/// Formats an age, such as `42 s ago`, `3 min ago`, `5 h ago` or `12 days ago`.
fn format_age(seconds: f64) -> String {
    let minutes = seconds / 60.0;
    let hours = seconds / 3600.0;
    if seconds < 1.0 {
        "just now".to_owned()
    } else if seconds < 100.0 {
        format!("{seconds:.0} s ago")
    } else if minutes < 100.0 {
        format!("{minutes:.0} min ago")
    } else if hours < 48.0 {
        format!("{hours:.0} h ago")
    } else {
        format!("{:.0} days ago", (hours / 24.0).floor())
    }
}

/// Formats a time in UTC, as in `2026-11-22 12:18:54`.
fn format_start(started: SystemTime) -> String {
    let timestamp = humantime::format_rfc3339_seconds(started).to_string();
    timestamp.trim_end_matches('Z').replace('T', " ")
}

/// Renders the table, followed by the error of each unreadable run. If `width` is given, drops
/// columns until the table fits.
#[must_use]
pub fn table(rows: &[Row], width: Option<usize>, color: bool) -> String {
    /// The headings, and the rule below them.
    const HEADER_LINES: usize = 2;

    let mut out = SummaryWriter::new(color).with_width(width.unwrap_or(usize::MAX));
    let text = fit_table(rows, width.unwrap_or(usize::MAX));
    let mut lines = text.lines();
    for line in lines.by_ref().take(HEADER_LINES) {
        out.line(&out.paint(line, FAINT));
    }
    for (line, row) in lines.zip(rows) {
        out.line(&paint_verdict(&out, line, row));
        if let Row::Command(command) = row {
            out.wrapped(
                &format!("  {}", excerpt(command.headline(), MAX_HEADLINE_CHARS)),
                2,
            );
        }
    }

    let unreadable: Vec<&RunRow> = rows
        .iter()
        .filter_map(Row::run)
        .filter(|run| run.verdict == RunState::Unreadable)
        .collect();
    if !unreadable.is_empty() {
        out.blank_line();
    }
    for run in unreadable {
        let reason = excerpt(run.headline.as_bytes(), MAX_HEADLINE_CHARS);
        out.line(&format!("unreadable: {reason}"));
    }
    out.into_text()
}

/// Formats the table with as many columns as fit in `width`.
fn fit_table(rows: &[Row], width: usize) -> String {
    let mut columns = Column::for_rows(rows);
    for least_important in Column::REMOVAL_ORDER {
        let text = format_table(rows, &columns);
        if text.lines().all(|line| line.chars().count() <= width) {
            return text;
        }
        columns.retain(|&column| column != least_important);
    }
    format_table(rows, &columns)
}

/// Colors the verdict in the formatted `line` of `row`. Call this after the table has been laid
/// out, because escape sequences would count toward the width of the column.
fn paint_verdict(out: &SummaryWriter, line: &str, row: &Row) -> String {
    // The verdict is the second cell, so it is the first text after the name.
    let name = Column::Run.cell(row);
    let Some(rest) = line.strip_prefix(&name) else {
        return line.to_owned();
    };
    let label = Column::Verdict.cell(row);
    name + &rest.replacen(&label, &out.paint(&label, style(row)), 1)
}

fn format_table(rows: &[Row], columns: &[Column]) -> String {
    let headings = columns.iter().map(|column| column.heading().to_owned());
    let mut cells = vec![headings.collect()];
    for row in rows {
        cells.push(columns.iter().map(|column| column.cell(row)).collect());
    }
    text::table::ruled(&cells, &|index| !columns[index].is_numeric())
}

fn style(row: &Row) -> anstyle::Style {
    match row {
        Row::Command(command) => match command.page.badge {
            Some(Badge::Passed) => GOOD,
            Some(Badge::Failed) => BAD,
            _ => HINT,
        },
        Row::Run(run) => match (run.as_expected, run.verdict) {
            (Some(true), _) | (None, RunState::Valid) => GOOD,
            (None, RunState::Unknown | RunState::Killed | RunState::InProgress) => HINT,
            (Some(false), _)
            | (None, RunState::Invalid | RunState::NotRun | RunState::Unreadable) => BAD,
        },
    }
}

#[cfg(test)]
mod tests;
