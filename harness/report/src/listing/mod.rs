//! The table of runs in a store, for the terminal and the web server. The current time is a
//! parameter, so the output is deterministic.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use serde::Serialize;
use swelkie_protocol::text::{excerpt, grouped, three_digits};
use swelkie_protocol::units::short_duration;
use swelkie_store::ExitStatus;
use swelkie_store::archive::{RunState, StoredRun};

use crate::summary::{BAD, FAINT, GOOD, HINT, SummaryWriter, safe};

/// One row of the table: the key facts of a run.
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
    /// The exit status, or `None` if the run is unfinished.
    pub exit_status: Option<ExitStatus>,
    /// The start time in RFC 3339 format, in UTC.
    pub started: Option<String>,
    /// Seconds since the start.
    pub age_s: Option<f64>,
    /// Wall-clock duration in seconds. For a run in progress, the time elapsed so far.
    pub duration_s: Option<f64>,
    /// The parameters of the run, or `None` if it is unreadable.
    #[serde(flatten)]
    pub plan: Option<RunParameters>,
    /// Number of operations that completed with `ok`.
    pub ok: Option<u64>,
    /// Total number of operations.
    pub operations: Option<u64>,
    /// Number of messages between nodes per operation.
    pub msgs_per_op: Option<f64>,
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
    /// Number of planned faults.
    pub faults: usize,
    /// The distinct actions of the faults, such as `kill` and `partition`.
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
            headline: String::new(),
            exit_status: None,
            started: None,
            age_s: None,
            duration_s: None,
            plan: None,
            ok: None,
            operations: None,
            msgs_per_op: None,
        };
        let report = match &entry.archive {
            Ok(archive) => &archive.report,
            Err(error) => {
                row.headline = error.to_string();
                return row;
            }
        };
        row.headline.clone_from(&report.headline);
        let start = humantime::parse_rfc3339(&report.run.started).ok();
        row.started = start.map(|_| report.run.started.clone());
        let age = start.and_then(|start| now.duration_since(start).ok());
        row.age_s = age.map(|age| age.as_secs_f64());
        row.duration_s = match row.verdict {
            RunState::InProgress => row.age_s,
            RunState::Killed => None,
            _ => Some(report.run.wall_s),
        };
        row.exit_status = report.is_finished().then_some(report.exit_status);
        let metric = |name: &str| report.metrics.get(name).map(|value| value.as_f64());
        row.ok = metric("ops.ok").map(|count| count as u64);
        row.operations = metric("ops.count").map(|count| count as u64);
        row.msgs_per_op = metric("net.until-recovery.msgs-per-op");
        let plan = &report.plan;
        let actions = report
            .faults
            .iter()
            .map(|fault| fault.scope.action.clone().into_owned());
        row.plan = Some(RunParameters {
            workload: plan.workload.clone(),
            target: plan.target.clone(),
            mode: plan.mode.clone().into_owned(),
            faults: plan.faults,
            actions: actions.collect(),
            seed: plan.seed,
        });
        row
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

/// A table column: its heading, its drop priority, and a function that formats a cell.
///
/// If the table is too wide, the column with the highest drop priority is removed first. A column
/// with priority 0 is never removed.
pub type Column = (&'static str, u8, fn(&RunRow) -> String);

/// The columns of the table, from left to right.
pub const COLUMNS: [Column; 12] = [
    ("run", 0, |run| safe(&run.name)),
    ("verdict", 0, |run| state_label(run.verdict)),
    ("when", 0, |run| {
        run.age_s.map_or_else(String::new, format_age)
    }),
    ("start (UTC)", 10, |run| {
        run.started
            .as_deref()
            .map_or_else(String::new, format_start)
    }),
    ("workload", 9, |run| {
        plan_cell(run, |plan| safe(&plan.workload))
    }),
    ("target", 1, |run| {
        plan_cell(run, |plan| short_target(&plan.target))
    }),
    ("mode", 6, |run| plan_cell(run, |plan| safe(&plan.mode))),
    ("faults", 5, |run| plan_cell(run, format_faults)),
    ("seed", 8, |run| {
        plan_cell(run, |plan| plan.seed.to_string())
    }),
    ("ok", 2, |run| match (run.ok, run.operations) {
        (Some(ok), Some(total)) => format!("{} of {}", grouped(ok), grouped(total)),
        _ => String::new(),
    }),
    ("msgs/op", 4, |run| {
        run.msgs_per_op.map_or_else(String::new, three_digits)
    }),
    ("took", 3, |run| {
        let duration = run
            .duration_s
            .and_then(|duration| Duration::try_from_secs_f64(duration).ok());
        match (duration, run.verdict) {
            (None, _) => String::new(),
            (Some(duration), RunState::InProgress) => {
                format!("{} so far", short_duration(duration))
            }
            (Some(duration), _) => short_duration(duration),
        }
    }),
];

fn plan_cell(run: &RunRow, format: impl Fn(&RunParameters) -> String) -> String {
    run.plan.as_ref().map_or_else(String::new, format)
}

/// Shortens the path of a program to its file name. `results.json` has the full path.
fn short_target(short_target: &str) -> String {
    let short = match short_target.rsplit_once('/') {
        Some((_, name)) if !name.is_empty() => name,
        _ => short_target,
    };
    excerpt(short.as_bytes(), 32)
}

/// Formats the number of faults and their actions, such as `3 kill partition`.
fn format_faults(plan: &RunParameters) -> String {
    let actions: Vec<String> = plan.actions.iter().map(|action| safe(action)).collect();
    match (plan.faults, actions.len()) {
        (0, _) => "none".to_owned(),
        (count, 1..=3) => format!("{count} {}", actions.join(" ")),
        (count, 0) => count.to_string(),
        (count, kinds) => format!("{count} of {kinds} kinds"),
    }
}

/// Formats an age, such as `42 s ago`, `3 min ago`, `5 h ago` or `12 days ago`.
fn format_age(seconds: f64) -> String {
    let (seconds, minutes, hours) = (seconds, seconds / 60.0, seconds / 3600.0);
    match seconds {
        ..1.0 => "just now".to_owned(),
        ..100.0 => format!("{seconds:.0} s ago"),
        ..6_000.0 => format!("{minutes:.0} min ago"),
        ..172_800.0 => format!("{hours:.0} h ago"),
        _ => format!("{:.0} days ago", (hours / 24.0).floor()),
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
    let mut columns: Vec<&Column> = COLUMNS.iter().collect();
    let mut text = format_table(runs, &columns);
    let text_width = |text: &str| {
        text.lines()
            .map(|line| line.chars().count())
            .max()
            .unwrap_or(0)
    };
    while width.is_some_and(|width| text_width(&text) > width) {
        let least_important = (0..columns.len()).max_by_key(|&column| columns[column].1);
        let Some(column) = least_important.filter(|&column| columns[column].1 > 0) else {
            break;
        };
        columns.remove(column);
        text = format_table(runs, &columns);
    }
    let mut out = SummaryWriter::new(color);
    for (index, line) in text.lines().enumerate() {
        // The first two lines are the header and its rule.
        let Some(run) = index.checked_sub(2).and_then(|index| runs.get(index)) else {
            let line = out.paint(line, FAINT);
            out.line(&line);
            continue;
        };
        let label = state_label(run.verdict);
        let painted = out.paint(&label, style(run.verdict));
        // Generated run names contain no spaces, so the first match is in the verdict column.
        out.line(&line.replacen(&format!(" {label} "), &format!(" {painted} "), 1));
    }
    let unreadable = runs
        .iter()
        .filter(|run| run.verdict == RunState::Unreadable);
    let mut reasons = unreadable.map(|run| &run.headline).peekable();
    if reasons.peek().is_some() {
        out.blank_line();
    }
    for reason in reasons {
        out.line(&format!("unreadable: {}", excerpt(reason.as_bytes(), 300)));
    }
    out.into_text()
}

fn format_table(runs: &[RunRow], columns: &[&Column]) -> String {
    let mut rows = vec![columns.iter().map(|column| column.0.to_owned()).collect()];
    let row = |run| columns.iter().map(|column| column.2(run)).collect();
    rows.extend(runs.iter().map(row));
    let numeric = ["seed", "ok", "msgs/op", "took"];
    swelkie_protocol::text::table::ruled(&rows, &|index| !numeric.contains(&columns[index].0))
}

fn style(state: RunState) -> anstyle::Style {
    match state {
        RunState::Valid => GOOD,
        RunState::Invalid | RunState::NotRun | RunState::Unreadable => BAD,
        RunState::Unknown | RunState::Killed | RunState::InProgress => HINT,
    }
}

#[cfg(test)]
mod tests;
