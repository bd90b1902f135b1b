//! Checks that negative clock drifts cannot add up to the point where a node's clocks stop.

use std::time::Duration;

use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::text::list;

use crate::action::Action;
use crate::cluster::Participants;
use crate::entries::FaultEntry;
use crate::format::Drift;
use crate::kinds::ProcessFault;
use crate::plan::Fault;

/// The maximum number of fault names that the error lists.
const MAX_LISTED_FAULTS: usize = 5;

/// Returns an error if a node's clocks could stop or run backwards. `entries` are the `[[fault]]`
/// tables that the error can point at, and `entry_names` are their names.
pub(super) fn check(
    faults: &[Fault],
    entries: &[FaultEntry],
    entry_names: &[String],
    cluster: &Participants,
) -> Result<(), Diagnostic> {
    let Some(stopped) = find_stopped_clock(faults, cluster.nodes.len()) else {
        return Ok(());
    };

    let message = format!(
        "the drift of {} can add up to -100% or less on {}, which would stop its clocks",
        list(&stopped.faults, MAX_LISTED_FAULTS),
        cluster.name(stopped.node)
    );
    let last_involved = entry_names
        .iter()
        .rposition(|name| stopped.faults.contains(&name.as_str()));
    Err(Diagnostic::error(message)
        .with_span(last_involved.map(|index| entries[index].kind.span()))
        .with_help("use smaller drifts, or faults that cannot overlap"))
}

/// A node whose clocks could stop.
struct StoppedClock<'a> {
    node: usize,
    /// The names of the faults that slow the node's clocks.
    faults: Vec<&'a str>,
}

/// A clock fault with a negative drift.
struct SlowClock<'a> {
    fault: &'a Fault,
    /// The targets, or `None` if they are resolved during the run.
    nodes: Option<&'a [usize]>,
    /// The fraction by which clocks are slow if all activations of the fault overlap.
    slowdown: f64,
}

impl<'a> SlowClock<'a> {
    fn new(fault: &'a Fault) -> Option<SlowClock<'a>> {
        match &fault.action {
            Action::Process {
                nodes,
                fault: ProcessFault::Clock { drift, .. },
                ..
            } if *drift < 0.0 => Some(SlowClock {
                fault,
                nodes: fault.reactive.targets.is_none().then_some(nodes),
                slowdown: -drift * f64::from(fault.reactive.times()),
            }),
            _ => None,
        }
    }

    fn may_target(&self, node: usize) -> bool {
        self.nodes.is_none_or(|nodes| nodes.contains(&node))
    }
}

/// Finds a node on which the drifts of overlapping faults add up to -100% or less.
///
/// A fault with a trigger is assumed to start at the worst time and on any node that it can target.
fn find_stopped_clock(faults: &[Fault], node_count: usize) -> Option<StoppedClock<'_>> {
    let slow: Vec<SlowClock> = faults.iter().filter_map(SlowClock::new).collect();

    // The total slowdown grows only when one of these faults starts, so check only those moments.
    for starting in &slow {
        let active: Vec<&SlowClock> = slow
            .iter()
            .filter(|other| may_be_active(other.fault, starting.fault, faults))
            .collect();

        for node in (0..node_count).filter(|&node| starting.may_target(node)) {
            let on_node = active.iter().filter(|clock| clock.may_target(node));
            let total: f64 = on_node.clone().map(|clock| clock.slowdown).sum();
            if total >= Drift::STOPPED {
                let faults = on_node.map(|clock| clock.fault.name.as_str()).collect();
                return Some(StoppedClock { node, faults });
            }
        }
    }
    None
}

/// Returns `true` if `fault` can be active at the moment when `starting` starts.
fn may_be_active(fault: &Fault, starting: &Fault, faults: &[Fault]) -> bool {
    if has_fixed_start(fault) && has_fixed_start(starting) {
        let end = fault
            .duration
            .map_or(Duration::MAX, |duration| fault.at + duration);
        return fault.at <= starting.at && starting.at < end;
    }
    !follows(fault, starting, faults) && !follows(starting, fault, faults)
}

fn has_fixed_start(fault: &Fault) -> bool {
    fault.reactive.after.is_none() && fault.reactive.on.is_none()
}

/// Returns `true` if a chain of `after` keys makes `later` wait for the end of `earlier`.
fn follows(later: &Fault, earlier: &Fault, faults: &[Fault]) -> bool {
    // The loop ends because cycles have been rejected.
    let mut current = later;
    while let Some(after) = &current.reactive.after {
        if *after == earlier.name {
            return true;
        }
        match faults.iter().find(|fault| fault.name == *after) {
            Some(predecessor) => current = predecessor,
            None => break,
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;

    use super::*;
    use crate::{parse, resolve};

    /// Returns `true` if a schedule with one clock fault per element of `faults` is accepted.
    fn is_accepted(faults: &[&str]) -> bool {
        let cluster = Participants {
            nodes: vec!["n0".into(), "n1".into()],
            services: Vec::new(),
            time_limit: Duration::from_secs(60),
        };
        let table = |keys: &&str| format!("{{ kind = 'clock', {keys} }}");
        let tables: Vec<String> = faults.iter().map(table).collect();
        let file = parse("faults.toml", &format!("fault = [{}]", tables.join(", ")));
        file.and_then(|file| resolve(&file, &cluster, Seed(1)))
            .is_ok()
    }

    #[test]
    fn overlapping_drifts_add_up() {
        let first = "name = 'a', targets = 'n0', drift = '-60%', for = '2s'";
        for (second, accepted) in [
            ("targets = 'n0', drift = '-39%'", true),
            ("targets = 'n0', drift = '-40%', at = '1s'", false),
            ("targets = 'n0', drift = '-40%', at = '2s'", true),
            ("targets = 'n1', drift = '-40%'", true),
            ("targets = 'busiest', drift = '-40%'", false),
            ("targets = 'n0', drift = '-40%', after = 'a'", true),
            ("targets = 'n0', drift = '-40%', on = { log = 'x' }", false),
            (
                "targets = 'n1', drift = '-50%', on = { log = 'x', times = 2 }",
                false,
            ),
        ] {
            assert_eq!(is_accepted(&[first, second]), accepted, "{second}");
        }
    }
}
