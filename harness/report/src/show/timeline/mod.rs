//! `swelkie show --timeline`: the events of a run in order, one per line.
//!
//! ```text
//!   events ─► filter, and join each message with its outcomes ─► entries ─► text or JSON
//!                                                                   └─► excerpt around an anomaly
//! ```
//!
//! An *entry* is one line of the timeline: an event, or a sent message together with its deliveries
//! and drops. An *excerpt* is the selection of entries that lead up to an anomaly. The output is
//! streamed, because a run can have millions of events.

mod digest;
mod entries;
mod excerpt;
mod focus;
mod json;
mod logs;
mod routine;
mod subject;
mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::time::Duration;

use swelkie_checkers::Anomaly;
use swelkie_engine::Interface;
use swelkie_protocol::NodeId;
use swelkie_protocol::text::grouped;
use swelkie_store::ExitStatus;
use swelkie_store::archive::{Archive, Operations};
use swelkie_store::report::Report;
use swelkie_store::timeline::{Event, EventKind};

use super::{Terminal, ascii};
use crate::counterexample::Cluster;
use crate::shell;
use crate::summary::{self, Detail, FAINT, SummaryWriter, safe};
use digest::FocusSet;
use entries::{Entries, Entry};
use excerpt::{Excerpt, Relevance};
use focus::{Focus, first_anomaly};

pub use entries::Filter;
pub use logs::last_logs;

/// A failed run with at most this many entries is shown in full, and not as an excerpt.
const MAX_WHOLE: usize = 200;

/// The form in which a timeline is written.
#[derive(Clone, Copy, Debug)]
pub enum Format {
    /// One line per entry. [`Detail::Abridged`] truncates long bodies, values and log lines.
    Text(Terminal, Detail),
    /// An array with one object per entry.
    Json,
}

/// Returns the command that shows the timeline of a failed run, or `None` if the run did not fail
/// or has no records.
#[must_use]
pub fn command(report: &Report) -> Option<String> {
    let has_started = report.exit_status != ExitStatus::Usage;
    if report.anomalies.is_empty() || report.run.records_discarded || !has_started {
        return None;
    }
    let show = shell::for_run(&report.run, "show", report.run.directory.as_deref()?);
    Some(format!("{show} --timeline"))
}

/// Describes one event on one line, without its time. Text that a node controls is escaped.
#[must_use]
pub fn describe(event: &Event) -> String {
    text::Line::for_event(event, Detail::Abridged).to_string()
}

/// Writes the entries that pass `filter`. Returns their number.
///
/// # Errors
/// Returns an error if the run's files cannot be read, or `out` cannot be written.
pub fn write(
    out: &mut dyn Write,
    archive: &Archive,
    filter: &Filter,
    format: Format,
) -> io::Result<usize> {
    let mut printer = Printer::new(out, archive, format);
    for entry in Entries::read(archive, filter) {
        printer.entry(entry?, Relevance::Context)?;
    }
    printer.finish()
}

/// Writes the entries that lead up to the first anomaly of a run, or all entries if the run is short
/// or has no anomaly. Returns their number.
///
/// # Errors
/// Returns an error if the run's files cannot be read, or `out` cannot be written.
pub fn write_default(out: &mut dyn Write, archive: &Archive, format: Format) -> io::Result<usize> {
    let everything = Filter::default();
    let Some(anomaly) = first_anomaly(&archive.report) else {
        return write(out, archive, &everything, format);
    };
    let operations = archive.operations()?;
    let mut focus = Focus::new(&archive.report, &operations, anomaly);
    focus.feature_few_operations(&operations);
    let mut printer = Printer::new(out, archive, format);
    printer.anomaly = Some(anomaly);

    let first_entries: Vec<Entry> = Entries::read(archive, &everything)
        .take(MAX_WHOLE + 1)
        .collect::<io::Result<_>>()?;
    if first_entries.len() <= MAX_WHOLE {
        let heading = "All events (`>` marks the evidence of the first anomaly):";
        printer.paragraph(|out| out.wrapped(heading, 0))?;
        for entry in first_entries {
            let relevance = if focus.is_evidence(&entry) {
                Relevance::Evidence
            } else {
                Relevance::Context
            };
            printer.entry(entry, relevance)?;
        }
        let cluster = Cluster::from(&archive.report);
        printer.paragraph(|out| summary::write_anomaly(out, anomaly, cluster))?;
        return printer.finish();
    }

    let digests = digest::read(archive, std::slice::from_ref(&focus))?;
    let excerpt = Excerpt::new(&digests, &focus, 0);
    printer.paragraph(|out| write_heading(out, &focus))?;
    write_excerpt(&mut printer, archive, &excerpt)?;
    printer.paragraph(|out| write_footer(out, archive, &focus, &excerpt))?;
    printer.finish()
}

/// Returns a map from the index of each of the first few anomalies to the events that lead up to
/// it. Events are indices into the run's timeline. Skips an anomaly if it has no time, or if the
/// propagation path of its value can be shown instead.
pub(crate) fn excerpts(
    archive: &Archive,
    operations: &Operations,
) -> io::Result<BTreeMap<usize, BTreeSet<usize>>> {
    let report = &archive.report;
    // Take the first anomaly of every cause before the second anomaly of any cause.
    let mut ranked: Vec<(usize, &usize)> = report
        .causes
        .iter()
        .flat_map(|cause| cause.anomalies.iter().enumerate())
        .collect();
    ranked.sort_unstable();
    let (indices, foci): (Vec<usize>, Vec<Focus>) = ranked
        .into_iter()
        .filter_map(|(_, &index)| Some((index, report.anomalies.get(index)?)))
        .filter(|(_, anomaly)| {
            anomaly.time.is_some() && (report.propagation.is_none() || anomaly.value.is_none())
        })
        .take(FocusSet::BITS as usize)
        .map(|(index, anomaly)| (index, Focus::new(report, operations, anomaly)))
        .unzip();

    let digests = digest::read(archive, &foci)?;
    let excerpts = foci.iter().enumerate().map(|(index, focus)| {
        Excerpt::new(&digests, focus, index)
            .shown
            .into_keys()
            .collect()
    });
    Ok(indices.into_iter().zip(excerpts).collect())
}

fn write_excerpt(printer: &mut Printer, archive: &Archive, excerpt: &Excerpt) -> io::Result<()> {
    // Collect the entries in a map to sort them. A late delivery is read together with its send,
    // but is printed at its own position.
    let mut shown = BTreeMap::new();
    for entry in Entries::read(archive, &Filter::default()) {
        let entry = entry?;
        for part in entry.outcomes.iter().chain([&entry]) {
            if excerpt.shown.contains_key(&part.sequence) {
                shown.insert(part.sequence, part.clone());
            }
        }
        if shown.len() == excerpt.shown.len() {
            break;
        }
    }

    let mut previous = 0;
    for (sequence, mut entry) in shown {
        entry.folded = excerpt.folded.get(&sequence).copied().unwrap_or(0);
        printer.gap(excerpt.cut.range(previous..sequence).count() as u64)?;
        printer.entry(entry, excerpt.shown[&sequence])?;
        previous = sequence;
    }
    Ok(())
}

fn write_heading(out: &mut SummaryWriter, focus: &Focus) {
    let selection = if !focus.featured.is_empty() {
        "All operations before the recovery, and other events".to_owned()
    } else if let Some(name) = focus.subject.name() {
        format!("Events before the first anomaly, following {name}")
    } else {
        "Events before the first anomaly".to_owned()
    };
    let heading = format!("{selection}, without routine ones (`>` marks evidence):");
    out.wrapped(&heading, 0);
}

/// Writes the anomaly, and the command that shows all events of the excerpt's period.
fn write_footer(out: &mut SummaryWriter, archive: &Archive, focus: &Focus, excerpt: &Excerpt) {
    summary::write_anomaly(out, focus.anomaly, Cluster::from(&archive.report));
    out.blank_line();

    let report = super::with_current_paths(archive);
    let directory = report.run.directory.as_ref().unwrap_or(&archive.directory);
    let show = safe(&shell::for_run(&report.run, "show", directory));
    let from = text::seconds(excerpt.start);
    // Times are printed rounded down, and `--to` is exclusive.
    let to = text::seconds(focus.end + Duration::from_micros(1));
    out.fact_unwrapped(
        "without gaps",
        &format!("{show} --timeline --from {from} --to {to}"),
    );
    out.fact("search", "add --node, --type, --skip-type or --grep");
}

/// A writer of entries in either format.
struct Printer<'a> {
    out: &'a mut dyn Write,
    format: Format,
    /// The anomaly whose evidence is marked.
    anomaly: Option<&'a Anomaly>,
    /// The width of the column of nodes.
    name_width: usize,
    /// The number of entries so far.
    count: usize,
    /// For each node, the disk calls that are held back to be printed on one line with its next
    /// call.
    continued: BTreeMap<String, Vec<Entry>>,
}

impl<'a> Printer<'a> {
    fn new(out: &'a mut dyn Write, archive: &Archive, format: Format) -> Printer<'a> {
        /// The width of a client's name, such as `c12`.
        const MIN_NAME_WIDTH: usize = 3;

        let report = &archive.report;
        let widths = report.nodes().iter().map(|node| {
            if report.spec.interface(node) == Interface::Adapter {
                NodeId::from(node.as_str()).adapter().as_str().len()
            } else {
                node.len()
            }
        });
        Printer {
            out,
            format,
            anomaly: None,
            name_width: widths.fold(MIN_NAME_WIDTH, usize::max),
            count: 0,
            continued: BTreeMap::new(),
        }
    }

    fn entry(&mut self, entry: Entry, relevance: Relevance) -> io::Result<()> {
        self.count += 1;
        match self.format {
            Format::Text(terminal, detail) => {
                let mut earlier = Vec::new();
                if let EventKind::Process(process) = &entry.event.kind {
                    let line = self.continued.entry(process.node.clone()).or_default();
                    if relevance == Relevance::Continued {
                        line.push(entry);
                        return Ok(());
                    }
                    earlier = std::mem::take(line);
                }

                let is_evidence = relevance == Relevance::Evidence;
                let row = text::row(
                    &earlier,
                    &entry,
                    if is_evidence { self.anomaly } else { None },
                    detail,
                    self.name_width,
                    terminal.color,
                );
                let row = if terminal.ascii { ascii(&row) } else { row };
                writeln!(self.out, "{}", row.trim_end())
            }
            Format::Json => {
                let separator = if self.count == 1 { "[" } else { "," };
                writeln!(self.out, "{separator}")?;
                Ok(serde_json::to_writer(
                    &mut self.out,
                    &json::Object::new(&entry, relevance),
                )?)
            }
        }
    }

    /// Notes that `count` entries are left out here. JSON has only entries.
    fn gap(&mut self, count: u64) -> io::Result<()> {
        let Format::Text(terminal, _) = self.format else {
            return Ok(());
        };
        if count == 0 {
            return Ok(());
        }
        let mut writer = SummaryWriter::new(terminal.color);
        writer.line(&writer.paint(
            &format!("{:>12}  {} more related", "…", grouped(count)),
            FAINT,
        ));
        self.out.write_all(terminal.finish(writer).as_bytes())
    }

    /// Writes text before or after the entries, with a blank line in between. JSON has only entries.
    fn paragraph(&mut self, write: impl FnOnce(&mut SummaryWriter)) -> io::Result<()> {
        let Format::Text(terminal, _) = self.format else {
            return Ok(());
        };
        let mut writer = SummaryWriter::new(terminal.color).with_width(terminal.width);
        write(&mut writer);

        let text = terminal.finish(writer);
        if self.count == 0 {
            writeln!(self.out, "{text}")
        } else {
            write!(self.out, "\n{text}")
        }
    }

    /// Completes the output. Returns the number of entries.
    fn finish(self) -> io::Result<usize> {
        match self.format {
            Format::Json if self.count == 0 => writeln!(self.out, "[]")?,
            Format::Json => writeln!(self.out, "\n]")?,
            Format::Text(..) => {}
        }
        self.out.flush()?;
        Ok(self.count)
    }
}
