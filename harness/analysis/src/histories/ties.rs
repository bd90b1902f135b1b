//! Checks histories from other tools in which events of different processes have the same
//! timestamp.
//!
//! Such a *tie* does not show which event came first. Ties occur in logs that were rounded to
//! milliseconds and then merged, for example. The events of each process are still in order.
//! Checkers need one sequence of all events, but any sequence may claim more than the timestamps
//! do. That happens if two processes each complete an operation and invoke the next one in a tie:
//!
//! ```text
//!   process 0   |-- a --|-- b --|      a precedes b, and c precedes d,
//!   process 1   |-- c --|-- d --|      but any sequence also puts a before d, or c before b
//! ```
//!
//! A history is therefore valid if we find an order of its ties that passes the check. It is
//! invalid if it fails even when all operations that meet in a tie are treated as concurrent.
//! Otherwise, the verdict is unknown.
//!
//! A read normally counts as final only if it follows all writes, so ordering a tie could exempt a
//! read from the check of the final state. To prevent that, a read that ties with the last writes
//! can count as final in every order: see [`TieRule`]. If the read lacks only those writes, the
//! verdict is unknown.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rand::seq::SliceRandom as _;
use swelkie_checkers::{AnomalyKind, CaveatKind, History, Nanos, TieRule, Validity, Verdict};
use swelkie_protocol::{Rng, Seed};

use super::error::Error;
use super::event::name;
use super::source::Source;

/// The maximum number of orders to check.
const MAX_ORDERS: usize = 200;
/// The maximum number of events in all of those orders together.
const MAX_CHECKED_EVENTS: usize = 10_000_000;

/// The timestamps of some ties.
#[derive(Default)]
pub(super) struct Ties(BTreeSet<Nanos>);

/// The way in which one check treats the order of the events.
#[derive(Clone, Copy)]
pub(super) enum Order<'a> {
    /// The order is the true one.
    Exact,
    /// The order is one of those that the ties allow.
    Possible,
    /// The operations that begin in one of these ties are concurrent with all that end in it.
    Overlapping(&'a Ties),
}

impl Order<'_> {
    /// Prepares `history` for the check.
    pub(super) fn apply(self, history: &mut History) {
        history.tie_rule = match self {
            Order::Exact => TieRule::Ordered,
            Order::Possible => TieRule::Strict,
            Order::Overlapping(_) => TieRule::Lenient,
        };
        let Order::Overlapping(ties) = self else {
            return;
        };
        for index in 0..history.operations.len() {
            let invoked = history.operations[index].invoked;
            if ties.0.contains(&invoked) {
                let is_earlier = |&other: &usize| history.operations[other].end_time() < invoked;
                let count = history.completions.partition_point(is_earlier);
                history.operations[index].prior_completions = count;
            }
        }
    }
}

/// The text of an event, and what determines its place.
#[derive(Clone, Copy)]
struct Line<'a> {
    text: &'a str,
    time: Nanos,
    /// `None` for the nemesis.
    process: Option<u64>,
    is_invocation: bool,
    /// `true` for a *probe*, which is a request that checks at the end of a run that the cluster
    /// still works. Probes follow the final reads, even in a tie.
    is_probe: bool,
}

/// Returns the verdict on the history in `bytes`. `check_text` checks the events of a text in their
/// order, after it has called [`Order::apply`].
pub(super) fn check(
    bytes: &[u8],
    has_final_state: bool,
    mut check_text: impl FnMut(&[u8], Order) -> Result<Verdict, Error>,
) -> Result<Verdict, Error> {
    // Accept the order of the file if it shows no violation, unless the workload has final reads.
    // With final reads, the order of the file may have passed only because it puts a read before a
    // write in a tie, so that the read did not count as final.
    let as_written = check_text(bytes, Order::Exact)?;
    if as_written.validity != Validity::Invalid && !has_final_state {
        return Ok(as_written);
    }
    let Some(mut lines) = read_lines(bytes) else {
        return Ok(as_written);
    };

    let mut ties = Ties::default();
    for group in lines.chunk_by(|a, b| a.time == b.time) {
        let processes: BTreeSet<u64> = group.iter().filter_map(|line| line.process).collect();
        if processes.len() > 1 {
            ties.0.insert(group[0].time);
        }
    }
    if ties.0.is_empty() {
        return Ok(as_written);
    }

    // Move the probes to the end of their tie, and leave the other events in order. The operations
    // before the probes then keep the numbers that they have in the file.
    lines.sort_by_key(|line| (line.time, line.is_probe));
    let text = join(&lines);
    if has_final_state {
        let verdict = check_text(&text, Order::Possible)?;
        if verdict.validity != Validity::Invalid {
            return Ok(verdict);
        }
    }

    let overlapped = check_text(&text, Order::Overlapping(&ties))?;
    if overlapped.validity == Validity::Invalid {
        return Ok(overlapped);
    }
    search_orders(lines, &ties, check_text)
}

/// Searches for an order of the `ties` without a violation. Each attempt reorders the ties that the
/// violations of the previous one involve.
fn search_orders(
    mut lines: Vec<Line>,
    ties: &Ties,
    mut check_text: impl FnMut(&[u8], Order) -> Result<Verdict, Error>,
) -> Result<Verdict, Error> {
    let mut rng = Seed(0).rng();
    let ambiguous = reorder(&mut lines, ties, &mut rng);

    // Check again, and treat operations as concurrent only in the ambiguous ties. In the other
    // ties, an operation now follows the previous one of its own process, which may be enough to
    // prove a violation.
    let mut verdict = check_text(&join(&lines), Order::Overlapping(&ambiguous))?;
    if verdict.validity == Validity::Invalid {
        verdict.warn(
            CaveatKind::EqualTimes,
            "operations with the same `time` may be numbered in another order than in the file",
        );
        return Ok(verdict);
    }

    for _ in 0..(MAX_CHECKED_EVENTS / lines.len()).clamp(1, MAX_ORDERS) {
        verdict = check_text(&join(&lines), Order::Possible)?;
        if verdict.validity != Validity::Invalid {
            verdict.warn(
                CaveatKind::EqualTimes,
                "the history is invalid in the order of its lines, but not in another order of the \
                 events of different processes with the same `time`; if the lines are in their \
                 true order, remove `time`",
            );
            return Ok(verdict);
        }

        if ambiguous.0.is_empty() {
            break;
        }

        let involved = Ties(&cited_times(&verdict, &lines) & &ambiguous.0);
        let suspects = if involved.0.is_empty() {
            &ambiguous
        } else {
            &involved
        };
        reorder(&mut lines, suspects, &mut rng);
    }

    let text = format!(
        "events of different processes have the same `time`, so a violation ({}) could be \
         neither proved nor ruled out\n\
         help: record finer times or, if the lines are in their true order, remove `time`",
        verdict.anomalies[0].kind
    );
    Ok(Verdict::unknown(AnomalyKind::Undecided, text))
}

/// Splits a well-formed history into events. Returns `None` if the order of its lines must be
/// trusted, because Swelkie recorded it, or because its timestamps are missing, out of order or all
/// equal.
fn read_lines(bytes: &[u8]) -> Option<Vec<Line<'_>>> {
    let mut source = Source::new(bytes).ok()?;
    let mut lines: Vec<Line> = Vec::new();
    let mut invocations = 0_usize;
    let mut is_own = true;
    while let Some(event) = source.next_event().ok()? {
        let process = event.process?.parse().ok();
        let time = match process {
            Some(_) => event.time?.parse().ok()?,
            None => lines.last().map_or(0, |line| line.time),
        };

        // Swelkie numbers the invocations in order, and names their clients.
        let is_invocation = process.is_some() && name(event.kind).as_deref() == Some("invoke");
        if is_invocation {
            is_own &= event.op.map(str::parse) == Some(Ok(invocations)) && event.client().is_some();
            invocations += 1;
        }
        let is_probe = event.progress == Some("true");
        lines.push(Line {
            text: source.event_text(),
            time,
            process,
            is_invocation,
            is_probe,
        });
    }

    // Count as probes only those at the end of their process. `--availability majority` also sends
    // probes earlier, and moving those lines would reorder the events of a process.
    let mut continuing = BTreeSet::new();
    for line in lines.iter_mut().rev() {
        if !line.is_probe {
            continuing.insert(line.process);
        }
        line.is_probe = !continuing.contains(&line.process);
    }

    let start = lines.iter().find(|line| line.is_invocation)?.time;
    let has_clock = lines.is_sorted_by_key(|line| line.time) && start < lines.last()?.time;
    (has_clock && !is_own).then_some(lines)
}

fn join(lines: &[Line]) -> Vec<u8> {
    let texts: Vec<&str> = lines.iter().map(|line| line.text).collect();
    texts.join("\n").into_bytes()
}

/// Orders each of the `ties` so that as many operations overlap as the order within each process
/// allows. If a tie has several such orders, one is chosen at random. Returns those ambiguous ties.
fn reorder(lines: &mut [Line], ties: &Ties, rng: &mut Rng) -> Ties {
    let mut ambiguous = Ties::default();
    let groups = lines.chunk_by_mut(|a, b| a.time == b.time && a.is_probe == b.is_probe);
    for tie in groups.filter(|group| ties.0.contains(&group[0].time)) {
        // Faults come first, and so do the invocations that follow no completion of their process.
        let mut ordered = Vec::new();
        let mut remaining: BTreeMap<u64, VecDeque<Line>> = BTreeMap::new();
        let mut turns = Vec::new();
        for &line in &*tie {
            match line.process {
                Some(process) if !line.is_invocation || remaining.contains_key(&process) => {
                    remaining.entry(process).or_default().push_back(line);
                    if line.is_invocation {
                        turns.push(process);
                    }
                }
                _ => ordered.push(line),
            }
        }

        // In each turn, a process completes one operation and invokes the next.
        if turns.iter().any(|&process| process != turns[0]) {
            ambiguous.0.insert(tie[0].time);
            turns.shuffle(rng);
        }
        for process in turns {
            ordered.extend(remaining.entry(process).or_default().drain(..2));
        }

        ordered.extend(remaining.into_values().flatten());
        tie.copy_from_slice(&ordered);
    }
    ambiguous
}

/// Returns the times of the anomalies in `verdict`, and of the events of their operations.
///
/// With independent keys, operations are numbered per key, so these times may be wrong. That makes
/// the search less efficient, but cannot make its verdict wrong.
fn cited_times(verdict: &Verdict, lines: &[Line]) -> BTreeSet<Nanos> {
    let mut times = BTreeSet::new();
    let mut cited = BTreeSet::<usize>::new();
    for anomaly in &verdict.anomalies {
        times.extend(anomaly.time);
        cited.extend(&anomaly.operations);
    }

    // The index of the latest operation of each process.
    let mut latest = BTreeMap::new();
    let mut invocations = 0;
    for line in lines {
        if line.is_invocation {
            latest.insert(line.process, invocations);
            invocations += 1;
        }
        if latest
            .get(&line.process)
            .is_some_and(|index| cited.contains(index))
        {
            times.insert(line.time);
        }
    }
    times
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use swelkie_workloads::registry::{self, Options};

    use super::*;

    /// Checks a history of one register. An event such as `5:0>w1` has a time, a process, `>` for an
    /// invocation or `<` for its completion, and a write or a read with its value.
    fn verdict(events: &str, is_own: bool) -> Verdict {
        let mut text = String::new();
        let mut invocations = 0;
        for event in events.split(' ').map(str::as_bytes) {
            let is_invocation = event[3] == b'>';
            let mut line = json!({
                "time": event[0] - b'0',
                "process": event[2] - b'0',
                "type": if is_invocation { "invoke" } else { "ok" },
                "f": if event[4] == b'w' { "write" } else { "read" },
                "value": [0, event.get(5).map(|digit| digit - b'0')],
            });
            if is_own && is_invocation {
                line["op"] = invocations.into();
                line["client"] = "c1".into();
                invocations += 1;
            }
            text += &line.to_string();
        }
        let workload = registry::build("lin-kv", &Options::default()).unwrap();
        crate::histories::check(&mut text.as_bytes(), &*workload).unwrap()
    }

    #[test]
    fn tie_of_different_processes_shows_no_order_in_a_foreign_history() {
        for events in [
            "1:0>r 2:0<r1 2:1>w1 3:1<w1",
            "1:0>w1 2:0<w1 2:1>r 3:1<r",
            "1:0>r 1:1>r 2:0<r1 2:0>r 2:1<r 2:1>w1 3:0<r1 3:1<w1",
            "1:1>r 1:0>r 2:1<r1 2:1>r 2:0<r 2:0>w1 3:1<r1 3:0<w1",
        ] {
            let foreign = verdict(events, false);
            assert_eq!(foreign.validity, Validity::Valid, "{events}");
            assert!(
                foreign
                    .warnings
                    .iter()
                    .any(|each| each.kind == CaveatKind::EqualTimes)
            );
            assert_eq!(
                verdict(events, true).validity,
                Validity::Invalid,
                "{events}"
            );
        }

        let unaffected = verdict("1:0>w1 2:0<w1 2:1>r 3:1<r1", false);
        assert!(
            unaffected
                .warnings
                .iter()
                .all(|each| each.kind != CaveatKind::EqualTimes)
        );
    }

    #[test]
    fn ties_hide_no_violation() {
        for (events, expected) in [
            ("1:0>r 1:0<r1 1:1>w1 1:1<w1", Validity::Invalid),
            ("1:0>w1 1:1>r 2:0<w1 2:1<r 3:1>r 4:1<r", Validity::Invalid),
            // A process misses its own write, while another one does more and more in the same tie.
            ("1:0>w1 2:0<w1 2:0>r 3:0<r", Validity::Invalid),
            ("1:0>w1 2:0<w1 2:1>r 2:0>r 3:0<r 3:1<r", Validity::Invalid),
            (
                "1:0>w1 1:1>r 2:0<w1 2:1<r 2:1>r 2:0>r 3:0<r 3:1<r",
                Validity::Unknown,
            ),
        ] {
            assert_eq!(verdict(events, false).validity, expected, "{events}");
        }
    }
}
