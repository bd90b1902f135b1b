//! The fault that leaves only a majority of the nodes working, for `--availability majority`.

use std::time::Duration;

use rand::RngExt as _;
use swelkie_network::{LinkFault, Links};
use swelkie_protocol::Rng;

use crate::action::Action;
use crate::cluster::Participants;
use crate::kinds::ProcessFault;
use crate::plan::{Fault, Origin};
use crate::reactive::Reactive;

impl Fault {
    /// Creates a random fault that impairs the nodes of `minority` until the next heal. It pauses
    /// them, cuts them off from the other nodes in one or both directions or, if `may_kill` is set,
    /// kills them. `round` is the number in the fault's name.
    pub fn on_minority(
        round: usize,
        minority: &[usize],
        may_kill: bool,
        cluster: &Participants,
        rng: &mut Rng,
    ) -> Fault {
        let set = cluster.node_set(minority);
        let action = match rng.random_range(0..5) {
            0 => cut(cluster.directed(Some(set), None)),
            1 => cut(cluster.directed(None, Some(set))),
            2 => on_processes(minority, ProcessFault::Pause),
            3 if may_kill => on_processes(minority, ProcessFault::Kill),
            _ => cut(cluster.isolate(set)),
        };

        Fault::new(
            format!("majority-phase.{round}"),
            Origin::MajorityPhase,
            Duration::ZERO,
            None,
            action,
            Reactive::default(),
            cluster,
        )
    }
}

fn cut(links: Links) -> Action {
    let fault = LinkFault::Partition;
    Action::Link { links, fault }
}

fn on_processes(nodes: &[usize], fault: ProcessFault) -> Action {
    Action::Process {
        nodes: nodes.to_vec(),
        fault,
        forever: false,
        // Keep the data even with `--wipe`. Each round strikes other nodes, so no node would have
        // its data after the last round.
        wipe: Some(false),
    }
}
