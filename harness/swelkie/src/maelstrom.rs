//! The defaults in which `maelstrom test` differs from `swelkie test`.

use swelkie_spec::{Key, RunSpec};
use swelkie_workloads::FinalState;

/// Returns the switches of `spec` that `maelstrom test` turns on, unless the user has set them.
pub fn maelstrom_switches(spec: &mut RunSpec) -> Vec<(Key, &mut Option<bool>)> {
    // Scripts compare `msgs-per-op` with a limit, so count messages for as long as Maelstrom does.
    // In the other workloads, Maelstrom has no final reads, or repeats them.
    let reads_once = spec.workload_properties().final_state == Some(FinalState::PerNode);
    let needs_repeated_reads = spec.agreement.is_some() || spec.wants_frequent_reads();

    let mut switches = vec![(Key::MaelstromTiming, &mut spec.maelstrom_timing)];
    if reads_once && !needs_repeated_reads {
        switches.push((Key::RecoveryFixed, &mut spec.recovery_fixed));
    }
    switches
}
