//! The table of runs in a store, for the terminal and the web server. The current time is a
//! parameter, so the output is deterministic.

mod rows;

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::path::Path;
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

use crate::page::{Badge, PageEntry};
use crate::summary::{BAD, FAINT, GOOD, HINT, SummaryWriter, safe};

pub use rows::{commands, newest_first};

/// Maximum length of a target's file name, of the name of a suite or a test, and of the answer of a
/// command or the error of an unreadable run.
const MAX_TARGET_CHARS: usize = 32;
const MAX_NAME_CHARS: usize = 40;
const MAX_HEADLINE_CHARS: usize = 300;

/// One row of the table: the key facts of a run, or of a command that has saved a page.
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
    /// The page of a command. Its badge takes the place of `verdict`, and its end that of the start.
    #[serde(skip)]
    pub(crate) page: Option<PageEntry>,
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
        let mut row = RunRow::empty(entry.name.clone(), &entry.directory, entry.state());
        match &entry.archive {
            Ok(archive) => row.add_report(&archive.report, now),
            Err(error) => row.headline = error.to_string(),
        }
        row
    }

    fn empty(name: String, directory: &Path, verdict: RunState) -> RunRow {
        RunRow {
            name,
            directory: directory.display().to_string(),
            verdict,
            page: None,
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
        }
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

        if let Ok(start) = humantime::parse_rfc3339(&report.run.started) {
            self.started = Some(report.run.started.clone());
            self.time = Some(
                start + Duration::from_nanos(report.run.started_subsec_ns.unwrap_or(0).into()),
            );
            self.age_s = now.duration_since(start).ok().map(|age| age.as_secs_f64());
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

    /// Returns the columns of a table of `runs`. It names their tests only if any of them has one.
    pub(crate) fn for_runs(runs: &[RunRow]) -> Vec<Column> {
        let has_tests = runs.iter().any(|run| run.suite_test.is_some());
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

    /// Formats the cell of `run`. The cell is empty if the value is unknown.
    pub(crate) fn cell(self, run: &RunRow) -> String {
        let plan = run.plan.as_ref();
        let text = match self {
            Column::Run => Some(safe(&run.name)),
            Column::Verdict => Some(format_verdict(run)),
            Column::Test => run.suite_test.as_ref().map(format_test),
            Column::Age => run.age_s.map(format_age),
            Column::Start => run.started.as_deref().map(format_start),
            Column::Workload => plan.map(|plan| safe(&plan.workload)),
            Column::Target => plan.map(|plan| short_target(&plan.target)),
            Column::Mode => plan.map(|plan| safe(&plan.mode)),
            Column::Faults => plan.and_then(format_faults),
            Column::Seed => plan.map(|plan| plan.seed.to_string()),
            Column::Operations => format_operations(run),
            Column::MessagesPerOperation => {
                let bound = if run.still_sending { "≥" } else { "" };
                run.msgs_per_op
                    .map(|ratio| format!("{bound}{}", three_digits(ratio)))
            }
            Column::Duration => format_duration(run),
        };
        text.unwrap_or_default()
    }

    /// Sorts `runs`, which must be newest first, by this column. Empty cells come last.
    pub(crate) fn sort(self, runs: &mut [RunRow], is_descending: bool) {
        // Keep the order of the runs that started within one second, which `compare` cannot tell.
        if self == Column::Start && !is_descending {
            runs.reverse();
        }
        runs.sort_by(|a, b| {
            if is_descending {
                self.compare(b, a)
            } else {
                self.compare(a, b)
            }
        });
        runs.sort_by_cached_key(|run| self.cell(run).is_empty());
    }

    fn compare(self, a: &RunRow, b: &RunRow) -> Ordering {
        let by_integer = |key: fn(&RunRow) -> Option<u64>| key(a).cmp(&key(b));
        let by_float = |key: fn(&RunRow) -> Option<f64>| {
            key(a)
                .unwrap_or_default()
                .total_cmp(&key(b).unwrap_or_default())
        };
        match self {
            Column::Faults => by_integer(|run| Some(run.plan.as_ref()?.faults? as u64)),
            Column::Seed => by_integer(|run| Some(run.plan.as_ref()?.seed)),
            Column::Operations => by_integer(|run| run.ok),
            Column::Age => by_float(|run| run.age_s),
            Column::MessagesPerOperation => by_float(|run| run.msgs_per_op),
            Column::Duration => by_float(|run| run.duration_s),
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

fn format_verdict(run: &RunRow) -> String {
    let label = match run.page.as_ref().map(|page| page.badge) {
        None => state_label(run.verdict),
        Some(Some(Badge::Failed)) => "FAILED".to_owned(),
        Some(Some(badge)) => badge.label().to_lowercase(),
        Some(None) => String::new(),
    };
    match run.remark() {
        Some(remark) => format!("{label} {remark}"),
        None => label,
    }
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

/// Formats an RFC 3339 timestamp as `2026-11-22 12:18:54`.
fn format_start(started: &str) -> String {
    safe(started.trim_end_matches('Z')).replace('T', " ")
}

/// Renders the table, followed by the error of each unreadable run. If `width` is given, drops
/// columns until the table fits.
#[must_use]
pub fn table(runs: &[RunRow], width: Option<usize>, color: bool) -> String {
    /// The headings, and the rule below them.
    const HEADER_LINES: usize = 2;

    let mut out = SummaryWriter::new(color).with_width(width.unwrap_or(usize::MAX));
    let text = fit_table(runs, width.unwrap_or(usize::MAX));
    let mut lines = text.lines();
    for line in lines.by_ref().take(HEADER_LINES) {
        out.line(&out.paint(line, FAINT));
    }
    for (line, run) in lines.zip(runs) {
        out.line(&paint_verdict(&out, line, run));
        if run.page.is_some() {
            out.wrapped(
                &format!("  {}", excerpt(&run.headline, MAX_HEADLINE_CHARS)),
                2,
            );
        }
    }

    let unreadable: Vec<&RunRow> = runs
        .iter()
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
fn fit_table(runs: &[RunRow], width: usize) -> String {
    let mut columns = Column::for_runs(runs);
    for least_important in Column::REMOVAL_ORDER {
        let text = format_table(runs, &columns);
        if text.lines().all(|line| line.chars().count() <= width) {
            return text;
        }
        columns.retain(|&column| column != least_important);
    }
    format_table(runs, &columns)
}

/// Colors the verdict in the formatted `line` of `run`. Call this after the table has been laid
/// out, because escape sequences would count toward the width of the column.
fn paint_verdict(out: &SummaryWriter, line: &str, run: &RunRow) -> String {
    // The verdict is the second cell, so it is the first text after the name.
    let name = Column::Run.cell(run);
    let Some(rest) = line.strip_prefix(&name) else {
        return line.to_owned();
    };
    let label = Column::Verdict.cell(run);
    name + &rest.replacen(&label, &out.paint(&label, style(run)), 1)
}

fn format_table(runs: &[RunRow], columns: &[Column]) -> String {
    let headings = columns.iter().map(|column| column.heading().to_owned());
    let mut rows = vec![headings.collect()];
    for run in runs {
        rows.push(columns.iter().map(|column| column.cell(run)).collect());
    }
    text::table::ruled(&rows, &|index| !columns[index].is_numeric())
}

fn style(run: &RunRow) -> anstyle::Style {
    let badge = run.page.as_ref().and_then(|page| page.badge);
    match run.verdict {
        _ if run.as_expected == Some(true) || badge == Some(Badge::Passed) => GOOD,
        _ if run.as_expected == Some(false) || badge == Some(Badge::Failed) => BAD,
        RunState::Valid => GOOD,
        RunState::Invalid | RunState::NotRun | RunState::Unreadable => BAD,
        RunState::Unknown | RunState::Killed | RunState::InProgress => HINT,
    }
}

#[cfg(test)]
mod tests;
