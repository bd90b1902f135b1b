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
use swelkie_checkers::{
    AnomalyKind, CaveatKind, History, Nanos, Numbering, TieRule, Validity, Verdict,
};
use swelkie_protocol::{Rng, Seed};

use super::error::Error;
use super::sequence::{Line, Survey};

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

/// Returns `true` if a `verdict` on one order of the events stands, whatever ties they have.
///
/// That is so if the order shows no violation, unless the workload has final reads. With final
/// reads, the order may have passed only because it puts a read before a write in a tie, so that the
/// read did not count as final.
pub(super) fn is_settled(verdict: &Verdict, has_final_state: bool) -> bool {
    verdict.validity != Validity::Invalid && !has_final_state
}

/// Returns the verdict on `lines`, which are sorted by time, and whose verdict in that order is
/// `as_written`. `check_lines` checks some lines in their order, after it has called
/// [`Order::apply`].
pub(super) fn check(
    mut lines: Vec<Line>,
    survey: &Survey,
    as_written: Verdict,
    has_final_state: bool,
    mut check_lines: impl FnMut(&[Line], &Survey, Order) -> Result<Verdict, Error>,
) -> Result<Verdict, Error> {
    // Trust the order of the lines if the times never advance, because they are no real clock then.
    let start = lines.iter().find(|line| line.is_invocation);
    let has_clock = start
        .zip(lines.last())
        .is_some_and(|(start, end)| start.time < end.time);
    if !has_clock {
        return Ok(as_written);
    }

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

    move_probes_last(&mut lines);
    if has_final_state {
        let verdict = check_lines(&lines, survey, Order::Possible)?;
        if verdict.validity != Validity::Invalid {
            return Ok(verdict);
        }
    }

    let overlapped = check_lines(&lines, survey, Order::Overlapping(&ties))?;
    if overlapped.validity == Validity::Invalid {
        return Ok(overlapped);
    }
    search_orders(lines, survey, &ties, check_lines)
}

/// Moves the probes to the end of their tie, because they follow the final reads.
fn move_probes_last(lines: &mut [Line]) {
    // Count as probes only those at the end of their process. `--availability majority` also sends
    // probes earlier, and moving those lines would reorder the events of a process.
    let mut continuing = BTreeSet::new();
    for line in lines.iter_mut().rev() {
        if !line.is_probe {
            continuing.insert(line.process);
        }
        line.is_probe = !continuing.contains(&line.process);
    }
    lines.sort_by_key(|line| (line.time, line.is_probe));
}

/// Searches for an order of the `ties` without a violation. Each attempt reorders the ties that the
/// violations of the previous one involve.
fn search_orders(
    mut lines: Vec<Line>,
    survey: &Survey,
    ties: &Ties,
    mut check_lines: impl FnMut(&[Line], &Survey, Order) -> Result<Verdict, Error>,
) -> Result<Verdict, Error> {
    let mut rng = Seed(0).rng();
    let ambiguous = reorder(&mut lines, ties, &mut rng);

    // Check again, and treat operations as concurrent only in the ambiguous ties. In the other
    // ties, an operation now follows the previous one of its own process, which may be enough to
    // prove a violation.
    let mut verdict = check_lines(&lines, survey, Order::Overlapping(&ambiguous))?;
    if verdict.validity == Validity::Invalid {
        return Ok(verdict);
    }

    for _ in 0..(MAX_CHECKED_EVENTS / lines.len()).clamp(1, MAX_ORDERS) {
        verdict = check_lines(&lines, survey, Order::Possible)?;
        if verdict.validity != Validity::Invalid {
            verdict.warn(
                CaveatKind::EqualTimes,
                "the history is invalid in one order of the events of different processes with \
                 the same `time`, but not in another; if the lines are in their true order, \
                 remove `time`",
            );
            return Ok(verdict);
        }

        if ambiguous.0.is_empty() {
            break;
        }

        let involved = Ties(&cited_times(&verdict, &lines, survey.numbering) & &ambiguous.0);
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
fn cited_times(verdict: &Verdict, lines: &[Line], numbering: Numbering) -> BTreeSet<Nanos> {
    let mut times = BTreeSet::new();
    let mut cited = BTreeSet::<usize>::new();
    for anomaly in &verdict.anomalies {
        times.extend(anomaly.time);
        cited.extend(&anomaly.operations);
    }

    // An operation is cited by its last event, so remember when each process last invoked one.
    let mut invoked = BTreeMap::new();
    for line in lines.iter().filter(|line| line.process.is_some()) {
        if line.is_invocation {
            invoked.insert(line.process, line.time);
        }
        if cited.contains(&line.place.number(numbering)) {
            times.insert(line.time);
            times.extend(invoked.get(&line.process));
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
