//! Decides in which order to check the events of a history.
//!
//! The lines of a file claim one order, and its times may claim another. Jepsen's clients read the
//! clock just before they append to a shared log, so its times can decrease slightly, and both
//! orders are about right. But if the logs of two clients were joined, only the times are right,
//! and if their clocks disagree, only the lines are. The file does not say which case applies, so
//! we check both orders, and give a verdict only if they agree.

use std::collections::BTreeMap;

use swelkie_checkers::{CaveatKind, Validity, Verdict};

use super::clock::{Clock, Timestamp};
use super::error::Error;
use super::sequence::{Line, Sequence, Survey, read_lines};
use super::ties::{self, Order};

/// The kind of the anomaly for a history whose order is ambiguous.
const UNORDERED_TIMES: &str = "unordered-times";

/// Returns the verdict on the history in `text`. `check_sequence` checks the events in their order,
/// after it has called [`Order::apply`].
pub(super) fn check(
    text: &str,
    has_final_state: bool,
    mut check_sequence: impl FnMut(Sequence, Order) -> Result<(Verdict, Survey), Error>,
) -> Result<Verdict, Error> {
    let (by_lines, mut survey) = match check_sequence(Sequence::File(text), Order::Exact) {
        Ok(checked) => checked,
        Err(error) => return error.into_verdict(),
    };
    let mut check_lines = |lines: &[Line], survey: &Survey, order: Order| {
        let (verdict, _) = check_sequence(Sequence::Reordered(lines, survey), order)?;
        Ok(verdict)
    };

    let Some(decrease) = survey.clock.first_decrease else {
        // Swelkie's own lines are in their true order even in a tie. So are those of a history that
        // has too few times to be sorted by them.
        let may_have_ties = !survey.numbering.is_own() && survey.clock.confirms_order();
        if !may_have_ties || ties::is_settled(&by_lines, has_final_state) {
            return Ok(by_lines);
        }
        let mut lines = Vec::new();
        read_lines(text, |line, _| lines.push(line))?;
        return ties::check(lines, &survey, by_lines, has_final_state, check_lines);
    };

    if let Some(missing) = survey.clock.first_missing {
        let text = format!(
            "`time` decreases on line {decrease}, and is missing on line {missing}, so the order \
             of the events is unknown\n\
             help: give every event a `time` and sort the file by it or, if the lines are in \
             their true order, leave out `time`"
        );
        return Ok(Verdict::unknown(UNORDERED_TIMES, text));
    }

    let lines;
    (lines, survey.clock) = sort_by_time(text)?;
    let mut by_times = check_lines(&lines, &survey, Order::Exact)?;
    if !ties::is_settled(&by_times, has_final_state) {
        by_times = ties::check(lines, &survey, by_times, has_final_state, check_lines)?;
    }
    Ok(reconcile(&by_lines, by_times, decrease))
}

/// Combines the verdicts on the two orders of a history whose time first decreases on `line`.
fn reconcile(by_lines: &Verdict, mut by_times: Verdict, line: usize) -> Verdict {
    // Report the evidence for the order of the times, because only that order has true durations.
    if by_lines.validity == by_times.validity {
        let text = format!(
            "`time` decreases on line {line}, so the events were checked in the order of their \
             times; the order of the lines gives the same verdict"
        );
        by_times.warn(CaveatKind::UnorderedTimes, text);
        return by_times;
    }

    let text = format!(
        "`time` decreases on line {line}. The history is {} in the order of its lines, but {} in \
         the order of its times\n\
         help: sort the file by `time` or, if the lines are in their true order, leave out `time`",
        describe(by_lines),
        describe(&by_times)
    );
    Verdict::unknown(UNORDERED_TIMES, text)
}

/// Describes a verdict in a few words, such as `invalid (lost)`.
fn describe(verdict: &Verdict) -> String {
    match verdict.validity {
        Validity::Valid => "valid".to_owned(),
        Validity::Invalid => format!("invalid ({})", verdict.anomalies[0].kind),
        Validity::Unknown => format!("undecided ({})", verdict.anomalies[0].kind),
    }
}

/// Returns the events of the file `text` in the order of their times, and the clock after them.
/// The file must be well-formed, and each event of a client must have a time.
fn sort_by_time(text: &str) -> Result<(Vec<Line<'_>>, Clock), Error> {
    // Only a fault at the start of the file can lack a timestamp here. It stays at the start.
    let mut lines = Vec::new();
    let mut by_process: BTreeMap<Option<u64>, Vec<(Timestamp, Line)>> = BTreeMap::new();
    read_lines(text, |line, timestamp| match timestamp {
        Some(timestamp) => {
            let events = by_process.entry(line.process).or_default();
            events.push((timestamp, line));
        }
        None => lines.push(line),
    })?;

    // Sort the operations of each process as wholes. If its clock was set back, sorting its single
    // events would pair a completion with the wrong invocation. An invocation that never completed
    // stays last for the same reason.
    let mut timed: Vec<(Timestamp, usize, Line)> = Vec::new();
    for events in by_process.values() {
        let mut operations: Vec<_> = events.chunk_by(|(_, line), _| line.is_invocation).collect();
        operations.sort_by_key(|operation| {
            let (start, _) = operation[0];
            let (_, last) = operation[operation.len() - 1];
            (last.is_invocation, start.value)
        });

        // Delay any event that would still precede the previous one of its process. The events take
        // over the positions that the process has in the file, which decide the order in a tie.
        let (mut latest, _) = operations[0][0];
        let positions = events.iter().map(|(_, line)| line.place.position);
        for (&(timestamp, line), position) in operations.into_iter().flatten().zip(positions) {
            if timestamp.value >= latest.value {
                latest = timestamp;
            }
            timed.push((latest, position, line));
        }
    }

    timed.sort_unstable_by_key(|&(timestamp, position, _)| (timestamp.value, position));
    let mut clock = Clock::default();
    for (timestamp, _, mut line) in timed {
        clock.advance(Some(timestamp), line.place.line);
        line.time = clock.now;
        lines.push(line);
    }
    Ok((lines, clock))
}
