//! Draws the nodes and links that faults affect.
//!
//! The *subject* of a fault is the node at which its trigger fires, or else the busiest node. The
//! *victim* is one node that stays the same throughout a run.

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::format::{NameList, Selection};
use swelkie_faults::{FaultKind, Reference, victim_rank};

use super::{ALL_NODES, Cluster, Generator, SeriesDraws, Slot};
use crate::swarm::SMALL_CLUSTER;
use crate::swarm::pattern::{Target, Trigger};
use crate::swarm::random::pick;

impl Cluster<'_> {
    /// Returns `true` if a fault of this `kind` and `trigger` can have the `target`.
    pub(super) fn has_target(self, target: Target, kind: FaultKind, trigger: Trigger) -> bool {
        let (given, profile) = (self.swarm.given, self.swarm.profile);
        let is_available = match target {
            // Allow these targets only if the user has no schedule. A run can have only one
            // schedule, so with the user's, the hunt keeps only the kinds of the faults that it
            // draws, and passes them as `--nemesis`. That option cannot aim a fault at the links of
            // services or of a call.
            Target::Services | Target::Call => given.faults.is_none() && self.swarm.allows(kind),
            _ => self.swarm.is_available(kind, self.nodes.len()),
        };
        let exists = match (target, trigger) {
            (Target::Peer, Trigger::Sent(class) | Trigger::Delivered(class)) => {
                self.has_trigger(Trigger::Delivered(class), kind)
            }
            (Target::Peer, _) => false,
            (Target::All, _) => kind.targets_processes(),
            (Target::Link, _) => !kind.targets_processes(),
            (Target::Stream, _) => !profile.roles.is_empty(),
            (Target::Half(_) | Target::Bridge, _) => self.victim().1.len() >= 2,
            (Target::Services, _) => !profile.services.is_empty(),
            _ => true,
        };
        is_available && exists
    }

    /// Returns the victim (see [`Target::Victim`]), and the other nodes of its quorum group in
    /// random order. A quorum group is a set of nodes of which a majority must work. Some series of
    /// faults cut off or kill half of the returned nodes, so that a majority needs the victim. The
    /// nodes of other groups are left out, because such faults on them could stop the cluster
    /// instead.
    ///
    /// If possible, the victim is in a group that can spare a node. Nodes are ordered by
    /// `victim_rank`. A `corrupt` fault does not name its node, because only the run shows which
    /// nodes have files to damage. The engine breaks ties between such nodes by the same rank, so
    /// it usually chooses this victim too.
    pub(super) fn victim(self) -> (String, Vec<String>) {
        let quorum = self.swarm.given.quorum(self.nodes);
        let mut groups: Vec<Vec<String>> = quorum
            .groups()
            .map(|group| group.iter().map(|&node| self.nodes[node].clone()).collect())
            .collect();
        groups.retain(|group| !group.is_empty());
        for group in &mut groups {
            group.sort_by_key(|node| victim_rank(self.seed, node));
        }

        let mut group = groups
            .into_iter()
            .min_by_key(|group| {
                (
                    group.len() < SMALL_CLUSTER,
                    victim_rank(self.seed, &group[0]),
                )
            })
            .unwrap_or_else(|| self.nodes.to_vec());
        (group.remove(0), group)
    }

    /// Returns half the number of streams. A *stream* is one type of message on one directed link.
    pub(super) fn streams(self) -> usize {
        self.nodes.len() * (self.nodes.len() - 1) * self.swarm.profile.roles.len() / 2
    }
}

impl Generator<'_> {
    /// Draws the processes or links that one fault of a series affects.
    pub(super) fn draw_selection(&mut self, shared: &SeriesDraws, slot: Slot) -> Selection {
        let cluster = self.run.cluster;
        let nodes = cluster.nodes;
        let busiest = if cluster.swarm.profile.has_peer_traffic {
            "busiest".to_owned()
        } else {
            pick(&mut self.rng, nodes)
        };
        let (subject, peer) = match shared.event.trigger {
            Trigger::Time => (busiest, ""),
            Trigger::Delivered(_) => ("receiver".to_owned(), "sender"),
            _ => ("sender".to_owned(), "receiver"),
        };

        let targets = match shared.target {
            Target::Subject => vec![subject],
            Target::Peer => vec![peer.to_owned()],
            Target::All => vec![ALL_NODES.to_owned()],
            Target::Minority => self.draw_minority(subject),
            Target::Random => {
                let node = pick(&mut self.rng, nodes);
                self.draw_minority(node)
            }
            Target::SubjectAndSpares => {
                [&[subject], &nodes[nodes.len() - cluster.spares..]].concat()
            }
            Target::Followed => vec![self.name_of(slot.followed.expect("the series follows one"))],
            Target::Victim if shared.kind == FaultKind::Corrupt => {
                vec![Reference::Victim.name().to_owned()]
            }
            Target::Victim => vec![cluster.victim().0],
            Target::Half(index) => halves(cluster)[index].clone(),
            Target::Bridge => {
                let [left, right] = halves(cluster);
                return Selection::between(left, right);
            }
            // Put the subject on the second side. A later fault that refers to this one by name
            // targets its first side, which must be the other nodes.
            Target::Others => {
                let sides = vec![vec![ALL_NODES.to_owned().into()], vec![subject.into()]];
                return Selection::Sides(sides.into());
            }
            Target::Link | Target::Stream => {
                let ends = nodes.sample(&mut self.rng, 2).collect_vec();
                return self.draw_links(shared, vec![ends[0].clone()], ends[1]);
            }
            Target::Services => {
                let services = Vec::from_iter(cluster.swarm.profile.services.iter().cloned());
                return self.draw_links(shared, services, ALL_NODES);
            }
            Target::Cluster => return Selection::AllLinks,
            Target::Call => return shared.event.call.clone().expect("the trigger is a call"),
        };

        if shared.kind.targets_processes() || shared.kind == FaultKind::Partition {
            Selection::targets(targets)
        } else {
            self.draw_links(shared, targets, ALL_NODES)
        }
    }

    /// Returns the node `first` and some random nodes. The random nodes never bring the total above
    /// half of the cluster.
    fn draw_minority(&mut self, first: String) -> Vec<String> {
        let nodes = self.run.cluster.nodes;
        let mut targets = vec![first];
        for _ in 1..nodes.len() / 2 {
            if self.rng.random_bool(0.85) {
                targets.push(pick(&mut self.rng, nodes));
            }
        }
        targets.into_iter().unique().collect()
    }

    /// Selects the links between `near` and `far`, in one or both directions.
    fn draw_links(&mut self, shared: &SeriesDraws, near: Vec<String>, far: &str) -> Selection {
        let near = NameList::from(near);
        if !shared.is_one_way && shared.target != Target::Stream {
            Selection::between(near, far)
        } else if self.rng.random_bool(0.6) {
            Selection::directed(near, far)
        } else {
            Selection::directed(far, near)
        }
    }
}

/// Splits the other nodes of the victim's quorum group into two halves.
fn halves(cluster: Cluster) -> [Vec<String>; 2] {
    let (_, mut first) = cluster.victim();
    let second = first.split_off(first.len() / 2);
    [first, second]
}
