//! Builds the fault schedule of a run from the user's schedule, if there is one, and from the
//! random faults that `--nemesis` asks for.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use swelkie_engine::Interface;
use swelkie_faults::{
    Action, FaultKind, Nemesis, NemesisError, Participants, RandomOptions, ResolvedFaults,
    ScheduleSpec,
};
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_spec::{Faults, Key, Role, RunSpec, UsageError};
use swelkie_store::report::{Warning, WarningKind};

use super::unused_option;

/// Resolves the scheduled and the random faults of `spec`.
pub(super) fn resolve(spec: &RunSpec, cluster: Participants) -> Result<ResolvedFaults, UsageError> {
    let schedule = spec.read_schedule()?;
    let random = random_options(spec)?;
    let seed = spec.seed().child("faults");
    let mut plan = swelkie_faults::resolve_with(&schedule, &random, &cluster, &roles(spec), seed)
        .map_err(UsageError::Schedule)?;
    check_supported(spec, &plan)?;
    let mut faults = plan.schedule.faults.iter();
    let mut interfaces = cluster
        .nodes
        .iter()
        .map(|node| spec.interface(node.as_str()));
    if interfaces.all(|interface| interface == Interface::None)
        && faults.any(|fault| fault.scope.action == FaultKind::Operator)
    {
        return Err(UsageError::invalid(
            Key::Server,
            "an operator's requests reach a server through an adapter; pass one with --bin",
        ));
    }

    // Warn about an empty schedule, unless it changes the latency. A schedule that only removes the
    // latency looks empty, but has an effect.
    let latency = plan.network.latency.unwrap_or(spec.latency());
    if let Some(faults) = &spec.faults
        && schedule.is_empty()
        && latency == spec.latency()
    {
        plan.warnings.push(empty_schedule_warning(faults));
    }

    // The options supply any latency that the schedule does not set, so that the stored
    // schedule is complete.
    plan.network.latency = Some(latency);
    plan.network
        .client_latency
        .get_or_insert(spec.client_latency());
    if let Some(loss) = spec.loss
        && loss > 0.0
        && scheduled_loss(&schedule).is_none()
    {
        plan.network.add_loss(loss, &cluster);
    }
    if spec.fifo() {
        plan.network.fifo.get_or_insert(true);
    }

    if plan.network.fifo == Some(true) && plan.has_duplication() {
        let warning = "`duplicate` has no effect, because `fifo` links deliver at most once";
        plan.warnings.push(Diagnostic::warning(warning));
    }
    Ok(ResolvedFaults { plan, cluster })
}

/// Returns the `loss` in the `[network]` table of a schedule, which overrides `--loss`.
fn scheduled_loss(schedule: &ScheduleSpec) -> Option<f64> {
    Some(schedule.document().network.as_ref()?.loss?.0)
}

/// Returns a warning for each option that the schedule's `[network]` table overrides with another
/// value.
pub(super) fn overridden_options(
    faults: &ResolvedFaults,
    spec: &RunSpec,
) -> impl Iterator<Item = Warning> {
    let network = &faults.plan.network;
    let latency = network.latency.unwrap_or(spec.latency());
    let schedule = spec.read_schedule().ok();
    let loss = schedule.and_then(|schedule| scheduled_loss(&schedule));
    let differences = [
        (Key::Latency, latency.mean != spec.latency().mean),
        (Key::LatencyDist, latency.shape != spec.latency().shape),
        (Key::Loss, loss.is_some() && loss != spec.loss),
        (
            Key::ClientLatency,
            network.client_latency != spec.client_latency,
        ),
        (Key::Fifo, network.fifo.unwrap_or(false) != spec.fifo()),
    ];
    let reason = "the schedule's `[network]` overrides it";
    differences
        .into_iter()
        .filter(|&(key, differs)| differs && spec.is_set(key))
        .map(|(key, _)| unused_option(WarningKind::Option, key, reason))
}

/// Warns if `--wipe` applies to none of the faults.
pub(super) fn unused_wipe(faults: &ResolvedFaults, spec: &RunSpec) -> Option<Warning> {
    let is_used = faults.plan.schedule.faults.iter().any(|fault| {
        matches!(
            &fault.action,
            Action::Process { fault, forever: false, wipe: None | Some(true), .. }
                if fault.can_wipe()
        )
    });
    let reason = "no fault restarts a node and leaves wiping to this option";
    (spec.engine_options().wipe && !is_used)
        .then(|| unused_option(WarningKind::MissingFault, Key::Wipe, reason))
}

/// Returns the indices of the nodes of each role.
fn roles(spec: &RunSpec) -> BTreeMap<String, Vec<usize>> {
    let nodes = spec.nodes();
    let members = |role: &Role| {
        nodes
            .iter()
            .positions(|node| role.nodes.contains(node))
            .collect()
    };
    let roles = spec.roles().iter();
    roles
        .map(|role| (role.name.clone(), members(role)))
        .collect()
}

fn random_options(spec: &RunSpec) -> Result<RandomOptions, UsageError> {
    let nemesis =
        Nemesis::new(spec.nemesis().to_vec(), spec.nemesis_interval()).map_err(|error| {
            let key = match error {
                NemesisError::ZeroInterval => Key::NemesisInterval,
                _ => Key::Nemesis,
            };
            UsageError::unresolved(key, error)
        })?;
    Ok(RandomOptions {
        nemesis,
        operation_gap: spec.rate().max_interval(),
        prefer_crash_points: spec.simulates_programs(),
    })
}

/// Rejects the faults that need control over a program's system calls, unless the nodes are
/// simulated programs.
fn check_supported(spec: &RunSpec, plan: &swelkie_faults::Plan) -> Result<(), UsageError> {
    if spec.simulates_programs() {
        return Ok(());
    }
    let mut faults = plan.schedule.faults.iter();
    let Some(fault) = faults.find(|fault| fault.requires_simulation()) else {
        return Ok(());
    };

    let is_nemesis_at_fault = spec.nemesis().iter().any(|kind| kind.requires_simulation());
    Err(UsageError::FaultRequiresSimulatedProgram {
        key: if is_nemesis_at_fault {
            Key::Nemesis
        } else {
            Key::Faults
        },
        name: fault.name.clone(),
    })
}

fn empty_schedule_warning(faults: &Faults) -> Diagnostic {
    let warning = "the schedule is empty and injects no faults";
    match faults {
        Faults::File(file) => {
            Diagnostic::warning(format!("--faults {}: {warning}", file.path().display()))
        }
        Faults::Schedule(_) => Diagnostic::warning(warning),
    }
}
