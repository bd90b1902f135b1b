//! A run over time in a terminal: a row for each thing that is counted, and one for each
//! fault, over one axis.
//!
//! ```text
//!   ok 103       ▂▃▅▅▆▇█▇▆▅▅▃▂▂▁     12/s     how high a full bar is
//!   fail 2           ▁     ▁         12/s
//!                │0 s     │5 s
//!   partition-1       ━━━━━━         cut
//! ```

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use anstyle::Style;
use swelkie_checkers::{Element, Nanos, Outcome, Value};
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, grouped, three_digits};
use swelkie_protocol::units::short_duration;
use swelkie_store::archive::{
    Archive, Completion, MessageOutcome, Messages, Operations, Role, StoredOperation, Window,
};
use swelkie_store::propagation::{Follow, Propagation};

use super::glyphs::Glyphs;
use super::{Screen, value};
use crate::summary::{BAD, DOUBTFUL, FAINT, GOOD, HINT, SummaryWriter, safe};

/// Faults that are drawn, unless all are wanted.
const FAULTS: usize = 12;
/// Columns of labels, and of notes at the right.
const LABELS: usize = 26;
const NOTES: usize = 10;
/// Columns between ticks, at least: a label and a blank.
const TICK: usize = 9;

/// Something that was counted, by column of time.
struct TimeSeries {
    label: String,
    values: Vec<f64>,
    style: Style,
    /// What a full bar stands for, out of the highest value.
    note: fn(f64, &Axis) -> String,
}

/// The time of a run over so many columns.
struct Axis {
    end: Nanos,
    columns: usize,
}

impl Axis {
    fn column(&self, at: Nanos) -> usize {
        let column = u128::from(at) * self.columns as u128 / u128::from(self.end);
        (column as usize).min(self.columns - 1)
    }

    /// How many of these moments are in each column.
    fn count(&self, moments: impl Iterator<Item = Nanos>) -> Vec<f64> {
        let mut counts = vec![0.0; self.columns];
        moments.for_each(|at| counts[self.column(at)] += 1.0);
        counts
    }

    /// Ticks at round moments.
    fn ticks(&self, tick: char) -> String {
        let least = self.end as f64 * TICK as f64 / self.columns as f64;
        let decade = 10f64.powi(least.log10().floor() as i32);
        let steps = [1.0, 2.0, 5.0, 10.0].map(|factor| factor * decade);
        let step = steps.into_iter().find(|&step| step >= least);
        let step = (step.unwrap_or(least) as Nanos).max(1);
        let mut line = vec![' '; self.columns + NOTES];
        for at in (0..self.end).step_by(step as usize) {
            let label = format!("{tick}{} s", at as f64 / 1e9);
            let cells = line[self.column(at)..].iter_mut();
            cells.zip(label.chars()).for_each(|(cell, one)| *cell = one);
        }
        line.into_iter().collect()
    }
}

fn per_second(most: f64, axis: &Axis) -> String {
    let seconds = axis.end as f64 / 1e9 / axis.columns as f64;
    format!("{}/s", three_digits(most / seconds))
}

/// A run over time, `all` with every fault; empty if nothing was recorded.
///
/// # Errors
/// What reading gives.
pub fn page(archive: &Archive, screen: &Screen, all: bool) -> io::Result<String> {
    let operations = archive.operations()?;
    let messages = archive.messages(&Window::ALL)?;
    let faults = archive.faults()?;
    let axis = Axis {
        end: archive.end(&operations, &messages).max(1000),
        columns: screen.width.saturating_sub(LABELS + NOTES + 1).max(16),
    };
    let mut notes = left_out(&operations, &messages);
    let mut rows = of_operations(&operations, &axis);
    rows.extend(of_messages(&messages, &axis));
    if !messages.rows.is_empty() {
        let spread = archive.propagation(&operations, Follow::Elements(&[]), u64::MAX)?;
        // The warnings of a run that is over stand in its report.
        if spread.is_left_out() && !archive.report.is_over() {
            notes.extend_from_slice(spread.warnings());
        }
        rows.extend(reached(archive, &operations, &spread, &axis));
    }
    let mut page = SummaryWriter::new(screen.color);
    let glyphs = Glyphs::choose(screen.ascii);
    for row in &rows {
        let most = row.values.iter().copied().fold(0.0, f64::max);
        let bars: String = row
            .values
            .iter()
            .map(|&value| glyphs.bar(value, most))
            .collect();
        line(
            &mut page,
            &row.label,
            (&bars, row.style),
            &(row.note)(most, &axis),
        );
    }
    if !rows.is_empty() {
        line(&mut page, "", (&axis.ticks(glyphs.tick), Style::new()), "");
        draw_faults(
            &mut page,
            &faults,
            &axis,
            glyphs,
            if all { usize::MAX } else { FAULTS },
        );
    }
    if !notes.is_empty() {
        page.gap();
    }
    for note in notes {
        let note = page.paint(&note, FAINT);
        page.line(&note);
    }
    Ok(screen.finish(page))
}

fn line(page: &mut SummaryWriter, label: &str, (cells, style): (&str, Style), note: &str) {
    let label: String = safe(label).chars().take(LABELS - 1).collect();
    let (cells, note) = (page.paint(cells, style), page.paint(note, FAINT));
    page.line(&format!("{label:<LABELS$}{cells} {note}"));
}

fn draw_faults(
    page: &mut SummaryWriter,
    faults: &[FaultRecord],
    axis: &Axis,
    glyphs: &Glyphs,
    most: usize,
) {
    let began = |fault: &&FaultRecord| fault.began.is_some();
    let faults: Vec<&FaultRecord> = faults.iter().filter(began).collect();
    for fault in faults.iter().take(most) {
        let from = axis.column(fault.began.map_or(0, Time::nanos));
        let ended = fault.ended.map_or(axis.end, Time::nanos);
        let to = axis.column(ended.saturating_sub(1)).max(from);
        let cell = |column| {
            if (from..=to).contains(&column) {
                glyphs.fault
            } else {
                ' '
            }
        };
        let cells: String = (0..axis.columns).map(cell).collect();
        line(
            page,
            &fault.name,
            (&cells, HINT),
            &safe(&fault.scope.action),
        );
    }
    if faults.len() > most {
        let more = format!("… and {} more faults: --all", faults.len() - most);
        let more = page.paint(&more, FAINT);
        page.line(&more);
    }
}

/// What is not shown and why.
fn left_out(operations: &Operations, messages: &Messages) -> Vec<String> {
    let mut notes = Vec::new();
    if messages.rows.is_empty() {
        notes.push("nothing of the network: the run recorded no messages".to_owned());
    }
    if let Some((since, what)) = messages.left_out.messages {
        notes.push(format!("from {} on {what}", Time(since)));
    }
    let unread = [
        (operations.unread, "history.jsonl"),
        (messages.left_out.lines, "messages.jsonl"),
    ];
    for (lines, file) in unread.into_iter().filter(|(lines, _)| *lines > 0) {
        let lines = counted(lines, "line", "lines");
        notes.push(format!(
            "passed over, torn or none of Swelkie's: {lines} of {file}"
        ));
    }
    notes
}

/// Operations by how they ended, and the slowest that ended ok.
fn of_operations(operations: &Operations, axis: &Axis) -> Vec<TimeSeries> {
    let endings = [
        (Completion::Ok, GOOD),
        (Completion::Fail, BAD),
        (Completion::Info, DOUBTFUL),
        (Completion::Pending, FAINT),
    ];
    // Swelkie's own reads while it waits for recovery come as fast as they can: they stand apart.
    let counted = endings.map(|(ending, style)| (ending.word(), Some(ending), style));
    let mut rows = Vec::new();
    for (word, ending, style) in counted.into_iter().chain([("final reads", None, FAINT)]) {
        let is_meant = |one: &&_| is_so(one, ending);
        let moments = operations.all.iter().filter(is_meant);
        let values = axis.count(moments.map(|one| one.completed.unwrap_or(one.invoked)));
        rows.extend(row(word, values, style));
    }
    let mut slowest = vec![0.0; axis.columns];
    for one in operations
        .all
        .iter()
        .filter(|one| is_so(one, Some(Completion::Ok)))
    {
        let at = one.completed.unwrap_or(one.invoked);
        let cell: &mut f64 = &mut slowest[axis.column(at)];
        *cell = cell.max(at.saturating_sub(one.invoked) as f64);
    }
    if slowest.iter().any(|&latency| latency > 0.0) {
        rows.push(TimeSeries {
            label: "slowest ok".to_owned(),
            values: slowest,
            style: Style::new(),
            note: |most, _| short_duration(Duration::from_nanos(most as Nanos)),
        });
    }
    rows
}

/// Whether a client's operation ended so; with no ending, whether it is one of the final reads.
fn is_so(one: &StoredOperation, ending: Option<Completion>) -> bool {
    ending.map_or(one.recovery, |ending| {
        !one.recovery && one.completion == ending
    })
}

/// A row of what happened at all.
fn row(word: &str, values: Vec<f64>, style: Style) -> Option<TimeSeries> {
    let total: f64 = values.iter().sum();
    (total > 0.0).then(|| TimeSeries {
        label: format!("{word} {}", grouped(total as u64)),
        values,
        style,
        note: per_second,
    })
}

/// Messages between nodes and services when they were sent, and dropped ones by reason.
fn of_messages(messages: &Messages, axis: &Axis) -> Vec<TimeSeries> {
    let inside = |end: u32| matches!(messages.roles[end as usize], Role::Node | Role::Service);
    let between = messages
        .rows
        .iter()
        .filter(|row| inside(row.src) && inside(row.dest) && !row.copy);
    let mut rows = Vec::from_iter(row(
        "messages",
        axis.count(between.map(|row| row.sent)),
        Style::new(),
    ));
    for (number, reason) in (0..).zip(&messages.reasons) {
        let dropped = messages
            .rows
            .iter()
            .filter(|row| matches!(row.fate, MessageOutcome::Dropped { why, .. } if why == number));
        let values = axis.count(dropped.filter_map(|row| row.ended));
        rows.extend(row(&format!("dropped: {}", safe(reason)), values, BAD));
    }
    rows
}

/// The share of nodes that have each message that was asked for by then.
fn reached(
    archive: &Archive,
    operations: &Operations,
    spread: &Propagation,
    axis: &Axis,
) -> Option<TimeSeries> {
    let history = archive.history(operations);
    let mut asked: BTreeMap<Element, Nanos> = BTreeMap::new();
    for one in &history.operations {
        if let (Value::Element(element), false) = (&one.input, one.outcome == Outcome::Fail) {
            let first = asked.entry(*element).or_insert(one.invoked);
            *first = one.invoked.min(*first);
        }
    }
    let nodes = &archive.report.plan.nodes;
    let (mut wanted, mut there) = (Vec::new(), Vec::new());
    for (&element, &asked) in asked.iter().filter(|_| !spread.is_left_out()) {
        for node in value::audience(history.elements.text(element), nodes) {
            wanted.push(asked);
            there.extend(spread.first(element, node).map(|at| at.max(asked)));
        }
    }
    let share = three_digits(there.len() as f64 / wanted.len().max(1) as f64 * 100.0);
    let is_empty = wanted.is_empty();
    let (mut sum, mut had) = (0.0, 0.0);
    let both = axis
        .count(wanted.into_iter())
        .into_iter()
        .zip(axis.count(there.into_iter()));
    let shares = both.map(|(wanted, there)| {
        (sum, had) = (sum + wanted, had + there);
        if sum > 0.0 { had / sum } else { 0.0 }
    });
    let guess = if spread.basis().exact { "" } else { "≈ " };
    (!is_empty).then(|| TimeSeries {
        label: format!("reached {guess}{share}%"),
        values: shares.collect(),
        style: GOOD,
        note: |most, _| format!("{}%", three_digits(most * 100.0)),
    })
}
