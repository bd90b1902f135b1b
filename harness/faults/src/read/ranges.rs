//! Checks the numbers of a schedule that was built in code. In a file, the parser of each quantity
//! rejects the same values.

use swelkie_network::{Latency, LatencyShape, LinkFault};
use swelkie_protocol::diagnostic::Diagnostic;

use crate::entries::Entries;
use crate::format::Drift;
use crate::kinds::{FaultEffect, ProcessFault};

/// Returns an error for the first parameter that is out of range.
pub(super) fn check(entries: &Entries) -> Result<(), Diagnostic> {
    let network = &entries.network;
    for &latency in network.latency.iter().chain(&network.client_latency) {
        check_latency(latency)?;
    }

    let link_faults = network.links.iter().flat_map(|link| &link.faults);
    for fault in network.all_links.iter().chain(link_faults) {
        check_link_fault(fault)?;
    }

    let scheduled = entries.faults.iter().map(|fault| &fault.effect);
    let random = entries.random.iter().flat_map(|random| &random.effects);
    for effect in scheduled.chain(random) {
        match effect {
            FaultEffect::Link(fault) => check_link_fault(fault)?,
            FaultEffect::Process(fault) => check_process_fault(fault)?,
            FaultEffect::Operator(_) => {}
        }
    }
    Ok(())
}

fn check_link_fault(fault: &LinkFault) -> Result<(), Diagnostic> {
    match *fault {
        LinkFault::Partition | LinkFault::Hold | LinkFault::Reset => Ok(()),
        LinkFault::Loss(probability) | LinkFault::Duplicate(probability) => {
            check_probability(probability)
        }
        LinkFault::Reorder { probability, delay } => {
            check_probability(probability)?;
            check_latency(delay)
        }
        LinkFault::Delay(latency) | LinkFault::Latency(latency) => check_latency(latency),
        LinkFault::Bandwidth(rate) if rate.is_finite() && rate > 0.0 => Ok(()),
        LinkFault::Bandwidth(rate) => Err(out_of_range("bandwidth", rate, "above 0")),
    }
}

fn check_process_fault(fault: &ProcessFault) -> Result<(), Diagnostic> {
    match *fault {
        ProcessFault::Kill
        | ProcessFault::Stop
        | ProcessFault::Pause
        | ProcessFault::Restart
        | ProcessFault::Power(_)
        | ProcessFault::Corrupt(_) => Ok(()),
        ProcessFault::DiskError(errors) => check_probability(errors.probability),
        ProcessFault::Clock { drift, .. } if Drift(drift).is_in_range() => Ok(()),
        ProcessFault::Clock { drift, .. } => {
            Err(out_of_range("drift", drift, "above -1 and up to 1"))
        }
    }
}

fn check_probability(probability: f64) -> Result<(), Diagnostic> {
    if !(0.0..=1.0).contains(&probability) {
        return Err(out_of_range("probability", probability, "from 0 to 1"));
    }
    Ok(())
}

fn check_latency(latency: Latency) -> Result<(), Diagnostic> {
    match latency.shape {
        LatencyShape::Pareto { alpha } if !alpha.is_finite() || alpha <= 1.0 => {
            Err(out_of_range("alpha", alpha, "above 1"))
        }
        _ => Ok(()),
    }
}

fn out_of_range(name: &str, value: f64, range: &str) -> Diagnostic {
    Diagnostic::error(format!("invalid {name} {value}"))
        .with_label(format!("expected a number {range}"))
}
