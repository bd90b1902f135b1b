//! The log lines that the summary of a failed run quotes.

use std::collections::VecDeque;
use std::io::{self, BufReader, Seek as _, SeekFrom};

use swelkie_checkers::AnomalyKind;
use swelkie_engine::journal::{EventRecord, LoggedEvent};
use swelkie_protocol::text::log_line;
use swelkie_store::archive::Archive;
use swelkie_store::journal::Lines;
use swelkie_store::report::LogLine;
use swelkie_store::timeline::Activity;

use super::focus::{Focus, first_anomaly};
use super::routine::Content;

const MAX_LINES: usize = 5;
const MAX_LINE_CHARS: usize = 200;
/// The size of the end of the event log that is searched, in bytes.
const MAX_SEARCHED: u64 = 32 << 20;

/// The properties that similar lines have in common.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Shape {
    /// The hash of the line without its numbers.
    hash: u64,
    at_shutdown: bool,
}

/// Returns the last lines that the nodes involved in an anomaly logged, up to the time of the
/// anomaly's last piece of evidence.
///
/// The node that the anomaly is about comes first, and the others share the remaining lines.
/// Lines that differ only in numbers count once, so that routine lines do not displace a warning.
/// A line from the shutdown does not replace a similar one from the test.
///
/// # Errors
/// Returns an error if the run's files cannot be read.
pub fn last_logs(archive: &Archive) -> io::Result<Vec<LogLine>> {
    // Prefer an anomaly about a node that stopped answering. The history cannot show why it
    // stopped, so its log is the most useful.
    let mut anomalies = archive.report.anomalies.iter();
    let silence = anomalies.find(|each| {
        matches!(
            each.kind,
            AnomalyKind::Unresponsive | AnomalyKind::StoppedAnswering
        ) && !each.inconclusive
    });
    let Some(anomaly) = silence.or_else(|| first_anomaly(&archive.report)) else {
        return Ok(Vec::new());
    };
    // Quote nothing if the anomaly has no evidence that points to a node, or if it is a crash,
    // whose text already quotes stderr.
    let has_evidence = !anomaly.operations.is_empty() || anomaly.assertion.is_some();
    if !has_evidence || anomaly.crash.is_some() {
        return Ok(Vec::new());
    }
    let focus = Focus::new(&archive.report, &archive.operations()?, anomaly);

    let mut file = archive.events_file()?;
    let start = file.metadata()?.len().saturating_sub(MAX_SEARCHED);
    file.seek(SeekFrom::Start(start))?;
    let mut lines = Lines::new(BufReader::new(file));

    let mut own: VecDeque<(Shape, LogLine)> = VecDeque::new();
    let mut others: VecDeque<(Shape, LogLine)> = VecDeque::new();
    while let Some(line) = lines.read()? {
        if let Some(record) = EventRecord::parse(line.text)
            && record.time <= focus.end
            && let LoggedEvent::Process(process) = record.event
            && let Activity::Log { text } = &process.activity
            && focus.nodes.contains(&process.node)
            && !text.trim().is_empty()
        {
            let is_own = anomaly.node_name.as_ref() == Some(&process.node);
            let last = if is_own { &mut own } else { &mut others };
            let shape = Shape {
                hash: Content::parse(text).shape,
                at_shutdown: process.at_shutdown,
            };
            last.retain(|(other, _)| *other != shape);
            if last.len() == MAX_LINES {
                last.pop_front();
            }
            let text = log_line(text.trim_end(), MAX_LINE_CHARS);
            last.push_back((
                shape,
                LogLine {
                    node: process.node,
                    text,
                    at_shutdown: process.at_shutdown,
                },
            ));
        }
    }

    others.retain(|(shape, _)| own.iter().all(|(other, _)| other != shape));
    let surplus = (own.len() + others.len()).saturating_sub(MAX_LINES);
    let quoted = own.into_iter().chain(others.into_iter().skip(surplus));
    Ok(quoted.map(|(_, line)| line).collect())
}
