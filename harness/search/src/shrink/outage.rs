//! Measures how much of a cluster the faults take down.
//!
//! A correct node may need a running majority, or keep its only other copies on its peers.
//! Shrinking must therefore not make an outage worse. Even a correct node could fail the smaller run,
//! so that run would no longer show the bug.

use std::cmp::Ordering;

use itertools::Itertools as _;
use swelkie_engine::FaultRecord;
use swelkie_faults::{Action, Fault, ProcessFault, Termination};
use swelkie_protocol::Time;
use swelkie_spec::RunSpec;

use super::setup::FailingRun;

/// A part of a [`Group`], from the smallest to the largest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Share {
    /// No node, or less than half of them.
    Minority,
    Half,
    Majority,
    All,
}

impl Share {
    fn new(part: usize, nodes: usize) -> Share {
        match (2 * part).cmp(&nodes) {
            _ if part == 0 => Share::Minority,
            Ordering::Less => Share::Minority,
            Ordering::Equal => Share::Half,
            Ordering::Greater if part < nodes => Share::Majority,
            Ordering::Greater => Share::All,
        }
    }
}

/// What a node loses when a fault takes it down. Each loss includes the ones before it.
///
/// A program may survive a small loss on all nodes, but a large one only on a minority. For example,
/// it may survive a restart of all nodes, but not a wipe of all their disks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Loss {
    /// The node is unavailable for a while, but can save its state first.
    Availability,
    Memory,
    UnsyncedFiles,
    SyncedFiles,
    /// The node never comes back.
    Node,
}

impl Loss {
    /// Returns what this `fault` of the `run` takes from a node, or `None` if the node stays up.
    fn of(fault: &Fault, run: &FailingRun) -> Option<Loss> {
        let Action::Process {
            fault,
            forever,
            wipe,
            ..
        } = &fault.action
        else {
            return None;
        };
        let wipes = wipe.or(run.setup.spec.wipe) == Some(true);
        Some(match fault.termination()? {
            _ if *forever => Loss::Node,
            _ if wipes || matches!(fault, ProcessFault::Corrupt(_)) => Loss::SyncedFiles,
            Termination::PowerLoss(_) => Loss::UnsyncedFiles,
            Termination::Forced => Loss::Memory,
            Termination::Graceful => Loss::Availability,
        })
    }
}

/// Nodes that may keep copies for each other. These are the groups of `--availability majority`, and
/// the whole cluster.
///
/// For example, one node out of three is a minority of the cluster, but it may be the only node of
/// the database.
#[derive(Clone, Copy)]
enum Group<'a> {
    Cluster,
    Role(&'a str),
    WithoutRole { is_frontend: bool },
}

impl Group<'_> {
    fn all_of(spec: &RunSpec) -> Vec<Group<'_>> {
        let mut groups = vec![Group::Cluster];
        groups.extend(spec.roles().iter().map(|role| Group::Role(&role.name)));
        groups.extend([true, false].map(|is_frontend| Group::WithoutRole { is_frontend }));
        groups
    }

    /// Returns the members of the group in a run of `spec`.
    fn nodes(self, spec: &RunSpec) -> Vec<String> {
        let mut nodes = spec.nodes();
        nodes.retain(|node| {
            let mut roles = spec.roles().iter().filter(|role| role.nodes.contains(node));
            match self {
                Group::Cluster => true,
                Group::Role(name) => roles.any(|role| role.name == name),
                Group::WithoutRole { is_frontend } => {
                    roles.next().is_none() && spec.is_frontend(node) == is_frontend
                }
            }
        });
        nodes
    }
}

/// The nodes of a [`Group`] that suffered at least a certain [`Loss`].
struct Outage {
    /// The largest part of the group that was down at the same time.
    at_once: Share,
    /// The part that was down at any time.
    in_total: Share,
}

impl Outage {
    fn measure(run: &FailingRun, loss: Loss, group: Group) -> Outage {
        let faults = run.setup.scheduled_faults().iter();
        let records: Vec<&FaultRecord> = faults
            .filter(|fault| Loss::of(fault, run) >= Some(loss))
            .flat_map(|fault| run.records(fault))
            .filter(|record| record.start.is_some())
            .collect();

        let nodes = group.nodes(&run.setup.spec);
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
        }
    }
}

/// Returns the arguments for [`Outage::measure`] that cover all outages of the `run`.
fn measurements(run: &FailingRun) -> impl Iterator<Item = (Loss, Group<'_>)> {
    let faults = run.setup.scheduled_faults().iter();
    let losses = faults.filter_map(|fault| Loss::of(fault, run)).unique();
    losses.cartesian_product(Group::all_of(&run.setup.spec))
}

/// Returns `true` if some loss hits a larger part of a group in the `smaller` cluster than in the
/// `larger` one.
pub(super) fn is_worse(smaller: &FailingRun, larger: &FailingRun) -> bool {
    measurements(smaller).any(|(loss, group)| {
        let before = Outage::measure(larger, loss, group);
        let after = Outage::measure(smaller, loss, group);
        after.at_once > before.at_once || after.in_total > before.in_total
    })
}

/// Returns `true` if an outage of the `run` would be worse if its nodes went down at the same time.
pub(super) fn is_staggered(run: &FailingRun) -> bool {
    let mut outages = measurements(run).map(|(loss, group)| Outage::measure(run, loss, group));
    outages.any(|outage| outage.in_total > outage.at_once)
}

/// Returns how many of the `nodes` the faults with these `records` took down.
fn count_down(nodes: &[String], records: &[&FaultRecord]) -> usize {
    let is_down = |node: &&String| records.iter().any(|record| record.scope.terminates(node));
    nodes.iter().filter(is_down).count()
}

#[cfg(test)]
mod tests {
    use swelkie_spec::{InputFile, Role};
    use swelkie_store::report::{Report, RunInfo};

    use super::*;
    use crate::shrink::setup::Setup;
    use crate::testing::Planner;

    /// Returns a run that has stopped before its final heal, so that a fault without a duration has
    /// no end.
    fn run_of(spec: &RunSpec) -> FailingRun {
        let setup = Setup::plan(spec, &Planner).unwrap();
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

    /// Returns the options for five nodes with these `faults`.
    fn spec_with(faults: &[&str]) -> RunSpec {
        let schedule = format!("fault = [{{ {} }}]", faults.join(" }, { "));
        RunSpec {
            faults: Some(InputFile::from_text("faults.toml", schedule).into()),
            ..RunSpec::builder("broadcast")
                .bin("./node")
                .sim(true)
                .node_count(5)
                .build()
        }
    }

    /// Returns `true` if a run of `spec` may lose all nodes but the first `size`.
    fn may_shrink(spec: &RunSpec, size: usize) -> bool {
        let original = run_of(spec);
        let nodes = spec.nodes()[..size].to_vec();
        let smaller = original.setup.spec.with_only(nodes).unwrap();
        let trial = original.setup.restricted_to(smaller).trial_spec();
        !is_worse(&run_of(&trial), &original)
    }

    /// Returns the smallest size to which a cluster of five nodes with these `faults` may shrink.
    fn fewest_nodes(faults: &[&str]) -> usize {
        let spec = spec_with(faults);
        (1..=5).find(|&size| may_shrink(&spec, size)).unwrap()
    }

    const KILL: &str = "kind = 'kill', targets = 'n0', at = '1s', for = '100ms'";
    const KILL_FOR_GOOD: &str = "kind = 'kill', targets = 'n0', at = '1s', forever = true";
    const KILL_ALL: &str = "kind = 'kill', targets = 'all', at = '500ms', for = '100ms'";
    const WIPE: &str = "kind = 'kill', targets = 'n0', at = '1s', for = '100ms', wipe = true";

    #[test]
    fn kill_of_a_minority_leaves_a_majority() {
        assert_eq!(fewest_nodes(&[KILL]), 3);
        assert_eq!(fewest_nodes(&[KILL_FOR_GOOD]), 3);
        assert_eq!(fewest_nodes(&["kind = 'kill', targets = 'n0'"]), 3);
        assert_eq!(fewest_nodes(&["kind = 'pause', targets = 'n0'"]), 1);
    }

    #[test]
    fn kills_in_turn_add_up() {
        let next = "kind = 'kill', targets = 'n1', at = '1200ms', for = '100ms'";
        assert_eq!(fewest_nodes(&[KILL, next]), 5);
    }

    #[test]
    fn small_loss_on_all_nodes_does_not_hide_a_larger_one() {
        let stop_all = KILL_ALL.replace("kill", "stop");
        let power = KILL.replace("kill", "power");
        assert_eq!(fewest_nodes(&[KILL_ALL, KILL]), 1);
        assert_eq!(fewest_nodes(&[&stop_all, KILL]), 3);
        assert_eq!(fewest_nodes(&[KILL_ALL, &power]), 3);
        assert_eq!(fewest_nodes(&[KILL_ALL, WIPE]), 3);
        assert_eq!(fewest_nodes(&[KILL_ALL, KILL_FOR_GOOD]), 3);
    }

    #[test]
    fn disks_that_different_faults_destroy_add_up() {
        for other in [&WIPE.replace("kill", "power"), KILL_FOR_GOOD] {
            let other = other.replace("n0", "n1");
            assert_eq!(fewest_nodes(&[KILL_ALL, WIPE, &other]), 5, "{other}");
        }
    }

    #[test]
    fn kill_of_all_nodes_does_not_hide_wipes_in_turn() {
        let second = WIPE.replace("n0", "n1").replace("1s", "2s");
        let third = WIPE.replace("n0", "n2").replace("1s", "3s");
        let is_in_turn = |faults: &[&str]| is_staggered(&run_of(&spec_with(faults)));
        assert!(is_in_turn(&[KILL_ALL, WIPE, &second, &third]));
        assert!(!is_in_turn(&[KILL_ALL, WIPE, &second]));
    }

    #[test]
    fn wipe_of_a_minority_of_a_group_leaves_a_majority_of_that_group() {
        let database = Role {
            name: "db".to_owned(),
            nodes: ["n0", "n2", "n3"].map(String::from).to_vec(),
        };
        let with_role = RunSpec {
            role: Some(vec![database]),
            ..spec_with(&[WIPE])
        };
        let with_frontends = RunSpec {
            frontends: Some(["n1", "n4"].map(String::from).to_vec()),
            ..spec_with(&[WIPE])
        };
        for spec in [with_role, with_frontends] {
            assert!(may_shrink(&spec, 4));
            assert!(!may_shrink(&spec, 3));
        }
    }
}
