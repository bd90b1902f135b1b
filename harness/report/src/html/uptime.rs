//! Reconstructs the intervals in which each node was up.
//!
//! ```text
//!   init delivered      kill starts   kill ends   init delivered        end of run
//!   ├──── incarnation 1 ─────┤                    ├───── incarnation 2 ──────┤
//! ```
//!
//! An interval starts when `init` is delivered. It ends when a fault stops the node, or at the
//! first message that is dropped as `node-down`, which shows that the node had crashed by then.

use serde::Serialize;
use swelkie_checkers::Nanos;
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_store::archive::{MessageOutcome, Messages};

/// The interval in which one incarnation of a node was up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Uptime {
    /// The time at which the node received `init`.
    pub from: Nanos,
    /// The time at which the node went down, or the end of the run.
    pub to: Nanos,
}

/// Returns the uptime intervals of each node, in chronological order.
pub(crate) fn uptimes(
    nodes: &[String],
    faults: &[FaultRecord],
    messages: &Messages,
    end: Nanos,
) -> Vec<Vec<Uptime>> {
    let mut starts: Vec<Vec<Nanos>> = vec![Vec::new(); nodes.len()];
    let mut drops: Vec<Vec<Nanos>> = vec![Vec::new(); nodes.len()];
    let init = messages.kinds.iter().position(|kind| kind == "init");
    for row in &messages.rows {
        let Some(completed) = row.completed.filter(|_| (row.dest as usize) < nodes.len()) else {
            continue;
        };
        match row.outcome {
            MessageOutcome::Delivered if Some(row.kind as usize) == init => {
                starts[row.dest as usize].push(completed);
            }
            MessageOutcome::Dropped { reason, .. }
                if messages.reasons[reason as usize] == "node-down" =>
            {
                drops[row.dest as usize].push(completed);
            }
            _ => {}
        }
    }
    (nodes.iter().zip(starts).zip(drops))
        .map(|((node, mut starts), mut drops)| {
            starts.sort_by(Ord::cmp);
            drops.sort_by(Ord::cmp);
            node_uptimes(&fault_downtimes(node, faults, end), starts, &drops, end)
        })
        .collect()
}

/// Returns the sorted intervals in which faults kept `node` down.
fn fault_downtimes(node: &str, faults: &[FaultRecord], end: Nanos) -> Vec<(Nanos, Nanos)> {
    let span = |fault: &FaultRecord| {
        let start = fault.start?.nanos();
        Some((start, fault.end.map_or(end, Time::nanos).max(start)))
    };
    let mut downtimes: Vec<_> = (faults.iter().filter(|fault| fault.scope.terminates(node)))
        .filter_map(span)
        .collect();
    downtimes.sort_by(Ord::cmp);
    downtimes
}

fn node_uptimes(
    downtimes: &[(Nanos, Nanos)],
    mut starts: Vec<Nanos>,
    drops: &[Nanos],
    end: Nanos,
) -> Vec<Uptime> {
    if starts.is_empty() {
        // Without a recorded `init`, assume that the node was up whenever no fault kept it down.
        starts.push(0);
        starts.extend(downtimes.iter().map(|down| down.1).filter(|&up| up < end));
    }
    let mut intervals: Vec<Uptime> = Vec::new();
    for (index, &from) in starts.iter().enumerate() {
        let next = starts.get(index + 1).copied().unwrap_or(end);
        let killed = downtimes
            .iter()
            .map(|down| down.0)
            .find(|&time| time >= from);
        let crashed = drops.iter().copied().find(|&time| time >= from);
        let to = next.min(killed.unwrap_or(end)).min(crashed.unwrap_or(end));
        if to > from || index == 0 {
            intervals.push(Uptime { from, to });
        }
    }
    intervals
}

#[cfg(test)]
mod tests {
    use super::*;

    fn uptime(from: Nanos, to: Nanos) -> Uptime {
        Uptime { from, to }
    }

    #[test]
    fn uptime_runs_from_init_to_kill_or_crash() {
        let killed = node_uptimes(&[(50, 60)], vec![5, 62], &[55], 100);
        assert_eq!(killed, [uptime(5, 50), uptime(62, 100)]);
        // The node crashed no later than 70 and was not restarted.
        let crashed = node_uptimes(&[(50, 60)], vec![5, 62], &[55, 70, 80], 100);
        assert_eq!(crashed, [uptime(5, 50), uptime(62, 70)]);
    }

    #[test]
    fn uptime_falls_back_to_faults() {
        let intervals = node_uptimes(&[(50, 60), (90, 100)], Vec::new(), &[], 100);
        assert_eq!(intervals, [uptime(0, 50), uptime(60, 90)]);
    }
}
