//! The runs of a store as a table, in a terminal or a browser: pure, time is an argument.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use serde::Serialize;
use swelkie_protocol::text::{excerpt, grouped, three_digits};
use swelkie_protocol::units::short_duration;
use swelkie_store::archive::{RunState, StoredRun};

use crate::summary::{BAD, FAINT, GOOD, HINT, SummaryWriter, safe};

/// A run in a line.
#[derive(Clone, Debug, Serialize)]
pub struct RunRow {
    /// Its name below the store.
    pub name: String,
    /// Its directory.
    pub directory: String,
    /// How it stands.
    pub verdict: RunState,
    /// The verdict in a sentence, or why it cannot be read.
    pub headline: String,
    /// The exit status it had; none while it is not over.
    pub exit_status: Option<u8>,
    /// When it began, UTC.
    pub started: Option<String>,
    /// How long ago that was, seconds.
    pub age_s: Option<f64>,
    /// How long it took or, if it is running, has taken; seconds.
    pub took_s: Option<f64>,
    /// What was run; none if that cannot be read.
    #[serde(flatten)]
    pub plan: Option<Planned>,
    /// Operations that ended ok.
    pub ok: Option<u64>,
    /// All operations.
    pub operations: Option<u64>,
    /// Messages between nodes per operation.
    pub msgs_per_op: Option<f64>,
}

/// What was run.
#[derive(Clone, Debug, Serialize)]
pub struct Planned {
    /// The workload.
    pub workload: String,
    /// `flood` or the program.
    pub target: String,
    /// `live` or `sim`.
    pub mode: String,
    /// How many faults.
    pub faults: usize,
    /// What they did: `cut`, `kill`.
    pub actions: BTreeSet<String>,
    /// The seed.
    pub seed: u64,
}

impl RunRow {
    /// A run of a store; `now` is when it is listed.
    #[must_use]
    pub fn of(entry: &StoredRun, now: SystemTime) -> RunRow {
        let mut listed = RunRow {
            name: entry.name.clone(),
            directory: entry.directory.display().to_string(),
            verdict: entry.state(),
            headline: String::new(),
            exit_status: None,
            started: None,
            age_s: None,
            took_s: None,
            plan: None,
            ok: None,
            operations: None,
            msgs_per_op: None,
        };
        let report = match &entry.archive {
            Ok(archive) => &archive.report,
            Err(error) => {
                listed.headline = error.to_string();
                return listed;
            }
        };
        listed.headline.clone_from(&report.headline);
        let begun = humantime::parse_rfc3339(&report.run.started).ok();
        listed.started = begun.map(|_| report.run.started.clone());
        let age = begun.and_then(|begun| now.duration_since(begun).ok());
        listed.age_s = age.map(|age| age.as_secs_f64());
        listed.took_s = match listed.verdict {
            RunState::InProgress => listed.age_s,
            RunState::Killed => None,
            _ => Some(report.run.wall_s),
        };
        listed.exit_status = report.is_over().then_some(report.exit_status);
        let count = |name: &str| report.figures.get(name).map(|figure| figure.as_f64());
        listed.ok = count("ops.ok").map(|count| count as u64);
        listed.operations = count("ops.count").map(|count| count as u64);
        listed.msgs_per_op = count("net.until-recovery.msgs-per-op");
        let plan = &report.plan;
        let actions = report
            .faults
            .iter()
            .map(|fault| fault.scope.action.clone().into_owned());
        listed.plan = Some(Planned {
            workload: plan.workload.clone(),
            target: plan.target.clone(),
            mode: plan.mode.clone().into_owned(),
            faults: plan.faults,
            actions: actions.collect(),
            seed: plan.seed,
        });
        listed
    }
}

/// The word for a state; what is bad stands out without colours.
#[must_use]
pub fn word(state: RunState) -> String {
    let word = state.name().replace('-', " ");
    match state {
        RunState::Invalid | RunState::NotRun => word.to_uppercase(),
        _ => word,
    }
}

/// A column: its heading, how soon it is left out where there is no room (0: never), and
/// what it says.
pub type Column = (&'static str, u8, fn(&RunRow) -> String);

/// What is told of a run.
pub const COLUMNS: [Column; 12] = [
    ("run", 0, |run| safe(&run.name)),
    ("verdict", 0, |run| word(run.verdict)),
    ("when", 0, |run| run.age_s.map_or_else(String::new, ago)),
    ("began, UTC", 10, |run| {
        run.started.as_deref().map_or_else(String::new, absolute)
    }),
    ("workload", 9, |run| {
        planned(run, |plan| safe(&plan.workload))
    }),
    ("target", 1, |run| planned(run, |plan| target(&plan.target))),
    ("mode", 6, |run| planned(run, |plan| safe(&plan.mode))),
    ("faults", 5, |run| planned(run, faults)),
    ("seed", 8, |run| planned(run, |plan| plan.seed.to_string())),
    ("ok", 2, |run| match (run.ok, run.operations) {
        (Some(ok), Some(all)) => format!("{} of {}", grouped(ok), grouped(all)),
        _ => String::new(),
    }),
    ("msgs/op", 4, |run| {
        run.msgs_per_op.map_or_else(String::new, three_digits)
    }),
    ("took", 3, |run| {
        let took = run
            .took_s
            .and_then(|took| Duration::try_from_secs_f64(took).ok());
        match (took, run.verdict) {
            (None, _) => String::new(),
            (Some(took), RunState::InProgress) => format!("{} so far", short_duration(took)),
            (Some(took), _) => short_duration(took),
        }
    }),
];

fn planned(run: &RunRow, word: impl Fn(&Planned) -> String) -> String {
    run.plan.as_ref().map_or_else(String::new, word)
}

/// A program by its name: its directory is in the results.
fn target(target: &str) -> String {
    let short = match target.rsplit_once('/') {
        Some((_, name)) if !name.is_empty() => name,
        _ => target,
    };
    excerpt(short.as_bytes(), 32)
}

/// `3 cut kill`
fn faults(plan: &Planned) -> String {
    let actions: Vec<String> = plan.actions.iter().map(|action| safe(action)).collect();
    match (plan.faults, actions.len()) {
        (0, _) => "none".to_owned(),
        (count, 1..=3) => format!("{count} {}", actions.join(" ")),
        (count, 0) => count.to_string(),
        (count, kinds) => format!("{count} of {kinds} kinds"),
    }
}

/// `42 s ago`, `3 min ago`, `5 h ago`, `12 days ago`
fn ago(seconds: f64) -> String {
    let (seconds, minutes, hours) = (seconds, seconds / 60.0, seconds / 3600.0);
    match seconds {
        ..1.0 => "just now".to_owned(),
        ..100.0 => format!("{seconds:.0} s ago"),
        ..6_000.0 => format!("{minutes:.0} min ago"),
        ..172_800.0 => format!("{hours:.0} h ago"),
        _ => format!("{:.0} days ago", (hours / 24.0).floor()),
    }
}

/// `2026-11-22 12:18:54`
fn absolute(started: &str) -> String {
    safe(started.trim_end_matches('Z')).replace('T', " ")
}

/// The table, in as many columns as fit into `width` (none: all of them), and why some
/// cannot be read.
#[must_use]
pub fn table(runs: &[RunRow], width: Option<usize>, color: bool) -> String {
    let mut columns: Vec<&Column> = COLUMNS.iter().collect();
    let mut text = draw(runs, &columns);
    let wide = |text: &str| {
        text.lines()
            .map(|line| line.chars().count())
            .max()
            .unwrap_or(0)
    };
    while width.is_some_and(|width| wide(&text) > width) {
        let dispensable = (0..columns.len()).max_by_key(|&column| columns[column].1);
        let Some(column) = dispensable.filter(|&column| columns[column].1 > 0) else {
            break;
        };
        columns.remove(column);
        text = draw(runs, &columns);
    }
    let mut page = SummaryWriter::new(color);
    for (index, line) in text.lines().enumerate() {
        // A heading and its rule come first.
        let Some(run) = index.checked_sub(2).and_then(|index| runs.get(index)) else {
            let line = page.paint(line, FAINT);
            page.line(&line);
            continue;
        };
        let word = word(run.verdict);
        let painted = page.paint(&word, style(run.verdict));
        // The name before it has no blanks of our making.
        page.line(&line.replacen(&format!(" {word} "), &format!(" {painted} "), 1));
    }
    let unreadable = runs
        .iter()
        .filter(|run| run.verdict == RunState::Unreadable);
    let mut reasons = unreadable.map(|run| &run.headline).peekable();
    if reasons.peek().is_some() {
        page.gap();
    }
    for reason in reasons {
        page.line(&format!("unreadable: {}", excerpt(reason.as_bytes(), 300)));
    }
    page.text()
}

fn draw(runs: &[RunRow], columns: &[&Column]) -> String {
    let mut rows = vec![columns.iter().map(|column| column.0.to_owned()).collect()];
    let row = |run| columns.iter().map(|column| column.2(run)).collect();
    rows.extend(runs.iter().map(row));
    let numbers = ["seed", "ok", "msgs/op", "took"];
    swelkie_protocol::text::table::ruled(&rows, &|at| !numbers.contains(&columns[at].0))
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
