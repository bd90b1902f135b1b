//! Measures how much of a cluster the faults take down.
//!
//! A correct node may need a running majority, or keep its only other copies on its peers.
//! Shrinking must therefore not make an outage worse, or the repaired program would fail too.

use itertools::Itertools as _;
use swelkie_engine::FaultRecord;
use swelkie_faults::{Action, Fault, FaultKind};
use swelkie_protocol::Time;

use super::setup::FailingRun;

/// A part of a cluster, from the smallest to the largest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Share {
    /// Every majority has a node outside this part.
    AtMostHalf,
    Majority,
    All,
}

impl Share {
    fn new(part: usize, nodes: usize) -> Share {
        if part == nodes {
            Share::All
        } else if 2 * part > nodes {
            Share::Majority
        } else {
            Share::AtMostHalf
        }
    }
}

/// What a fault does to each of its nodes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Kind {
    action: FaultKind,
    wipe: Option<bool>,
}

impl Kind {
    fn of(fault: &Fault) -> Kind {
        let action = fault.scope.action;
        match fault.action {
            Action::Process { wipe, .. } => Kind { action, wipe },
            _ => Kind { action, wipe: None },
        }
    }
}

/// The nodes that some of the faults of a run took down.
pub(super) struct Outage {
    /// The largest part of the cluster that was down at the same time.
    at_once: Share,
    /// The part that was down at any time.
    in_total: Share,
    /// `true` if at least half of the nodes never come back, so that no majority can answer again.
    loses_majority: bool,
}

impl Outage {
    /// Measures the outage that all faults of the `run` caused together.
    pub(super) fn of(run: &FailingRun) -> Outage {
        Outage::of_kind(run, None)
    }

    /// Measures the outage that the faults of one `kind` caused, or that of all faults for `None`.
    fn of_kind(run: &FailingRun, kind: Option<Kind>) -> Outage {
        let mut records = Vec::new();
        let mut permanent = Vec::new();
        let faults = run.setup.scheduled_faults().iter();
        for fault in faults.filter(|fault| kind.is_none_or(|kind| kind == Kind::of(fault))) {
            for record in run.records(fault).filter(|record| record.start.is_some()) {
                records.push(record);
                if is_permanent(fault) {
                    permanent.push(record);
                }
            }
        }

        let nodes = run.setup.spec.nodes();
        let down_at = |time: Time| {
            let mut active = records.clone();
            active.retain(|record| {
                record.start <= Some(time) && record.end.is_none_or(|end| time <= end)
            });
            count_down(&nodes, &active)
        };
        let starts = records.iter().filter_map(|record| record.start);
        Outage {
            at_once: Share::new(starts.map(down_at).max().unwrap_or(0), nodes.len()),
            in_total: Share::new(count_down(&nodes, &records), nodes.len()),
            loses_majority: 2 * count_down(&nodes, &permanent) >= nodes.len(),
        }
    }

    /// Returns `true` if the outage would be worse if all its nodes went down at the same time.
    pub(super) fn is_staggered(&self) -> bool {
        self.in_total > self.at_once
    }

    fn exceeds(&self, other: &Outage) -> bool {
        self.at_once > other.at_once
            || self.in_total > other.in_total
            || (self.loses_majority && !other.loses_majority)
    }
}

/// Returns `true` if the faults take down more of the `smaller` cluster than of the `larger` one.
///
/// The faults are compared all together, and also by kind. For example, a program may survive a
/// restart of all nodes, but not a wipe of all their disks.
pub(super) fn is_worse(smaller: &FailingRun, larger: &FailingRun) -> bool {
    let kinds = smaller.setup.scheduled_faults().iter().map(Kind::of);
    let mut groups = kinds.unique().map(Some).chain([None]);
    groups.any(|kind| Outage::of_kind(smaller, kind).exceeds(&Outage::of_kind(larger, kind)))
}

/// Returns `true` if the nodes of `fault` never come back.
pub(super) fn is_permanent(fault: &Fault) -> bool {
    matches!(fault.action, Action::Process { forever: true, .. })
}

/// Returns how many of the `nodes` the faults with these `records` took down.
fn count_down(nodes: &[String], records: &[&FaultRecord]) -> usize {
    let is_down = |node: &&String| records.iter().any(|record| record.scope.terminates(node));
    nodes.iter().filter(is_down).count()
}

#[cfg(test)]
mod tests {
    use swelkie_spec::{InputFile, RunSpec};
    use swelkie_store::report::{Report, RunInfo};

    use super::*;
    use crate::shrink::setup::Setup;
    use crate::testing::Planner;

    /// Returns a run that has stopped before its final heal, so that a fault without a duration has
    /// no end.
    fn run_of(setup: Setup) -> FailingRun {
        let mut report = Report::in_progress(setup.spec.clone(), RunInfo::default());
        for fault in setup.scheduled_faults() {
            let start = Time::default() + fault.at;
            report.faults.push(FaultRecord {
                start: Some(start),
                end: fault.duration.map(|duration| start + duration),
                ..FaultRecord::new(&fault.name, "", fault.scope.clone())
            });
        }
        FailingRun {
            setup,
            report,
            evidence: None,
        }
    }

    /// Returns the smallest size to which a cluster of five nodes with these `faults` may shrink.
    fn fewest_nodes(faults: &[&str]) -> usize {
        let schedule = format!("fault = [{{ {} }}]", faults.join(" }, { "));
        let spec = RunSpec {
            faults: Some(InputFile::from_text("faults.toml", schedule).into()),
            ..RunSpec::builder("broadcast").node_count(5).build()
        };
        let original = run_of(Setup::plan(&spec, &Planner).unwrap());

        let is_fair = |&size: &usize| {
            let nodes = spec.nodes()[..size].to_vec();
            let smaller = original.setup.spec.with_only(nodes).unwrap();
            let trial = original.setup.restricted_to(smaller).trial_spec();
            !is_worse(&run_of(Setup::plan(&trial, &Planner).unwrap()), &original)
        };
        (1..=5).find(is_fair).unwrap()
    }

    const KILL: &str = "kind = 'kill', targets = 'n0', at = '1s', for = '100ms'";
    const KILL_FOR_GOOD: &str = "kind = 'kill', targets = 'n0', at = '1s', forever = true";
    const KILL_ALL: &str = "kind = 'kill', targets = 'all', at = '500ms', for = '100ms'";

    #[test]
    fn killed_node_keeps_a_peer() {
        assert_eq!(fewest_nodes(&[KILL]), 2);
        assert_eq!(fewest_nodes(&["kind = 'kill', targets = 'n0'"]), 2);
        assert_eq!(fewest_nodes(&["kind = 'pause', targets = 'n0'"]), 1);
    }

    #[test]
    fn permanent_kill_leaves_a_majority() {
        assert_eq!(fewest_nodes(&[KILL_FOR_GOOD]), 3);
        assert_eq!(fewest_nodes(&[KILL_ALL, KILL_FOR_GOOD]), 3);
    }

    #[test]
    fn kills_in_turn_spare_half_of_the_nodes() {
        let next = "kind = 'kill', targets = 'n1', at = '1200ms', for = '100ms'";
        assert_eq!(fewest_nodes(&[KILL, next]), 4);
    }

    #[test]
    fn kill_of_all_nodes_does_not_hide_a_fault_that_loses_data() {
        let wipe = format!("{KILL}, wipe = true");
        let stop_all = KILL_ALL.replace("kill", "stop");
        assert_eq!(fewest_nodes(&[KILL_ALL, KILL]), 1);
        assert_eq!(fewest_nodes(&[KILL_ALL, &wipe]), 2);
        assert_eq!(fewest_nodes(&[&stop_all, KILL]), 2);
    }
}
