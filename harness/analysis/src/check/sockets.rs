//! Reports nodes that needed something beyond the simulated network, or a peer that was gone.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, AnomalyKind, Validity, Verdict};
use swelkie_engine::{Destination, DropReason, EndReason, FailedAttempt, FinishedRun};
use swelkie_protocol::text::{list, short};
use swelkie_store::report::{Warning, WarningKind};

/// The maximum number of nodes or addresses in a list.
const MAX_LISTED: usize = 3;

const HELP: &str = "a simulated node has its own localhost, and reaches only its peers, by their \
                    node ids; pass --host-network to use the host's network instead";

/// Returns the warnings about the use of sockets in a run with this final `verdict`.
pub(super) fn warnings(run: &FinishedRun, verdict: &Verdict) -> Vec<Warning> {
    let mut warnings = Vec::new();

    let mut anomalies = verdict.anomalies.iter();
    let is_limit = anomalies.any(|anomaly| anomaly.kind == AnomalyKind::SimulatorLimit);
    let is_reported = is_limit && may_be_limited(run);
    if !is_reported && let Some(attempts) = describe_attempts(run) {
        let text = format!("{attempts}: {HELP}");
        warnings.push(Warning::new(WarningKind::UnreachableAddress, text));
    }

    if !run.stranded.is_empty() {
        let nodes = run.stranded.iter();
        let names: Vec<&str> = nodes.map(|&node| run.nodes[node].as_str()).collect();
        let text = format!(
            "{} restarted, but did not reply to init while a peer was down for good; a node with \
             sockets may be waiting for its cluster, so it is stopped and not checked",
            list(&names, MAX_LISTED)
        );
        warnings.push(Warning::new(WarningKind::StrandedNode, text));
    }
    warnings
}

/// Returns the verdict that replaces the failure of a run without faults, if the run may have
/// failed only because a node could not reach an address outside the simulation.
pub(super) fn excuse(run: &FinishedRun, verdict: &Verdict) -> Option<Verdict> {
    let failure = verdict.anomalies.iter().find(|each| is_failure(each))?;
    if !may_be_limited(run) {
        return None;
    }

    let mut text = describe_attempts(run)?;
    let _ = write!(
        text,
        ". That may be why the run failed without any fault\n{}: {}\nhelp: {HELP}",
        failure.kind, failure.text
    );

    let mut excused = Verdict::valid();
    excused.metrics = verdict.metrics.clone();
    let anomaly = Anomaly::new(AnomalyKind::SimulatorLimit, text);
    excused.add_anomaly(Validity::Unknown, anomaly);
    Some(excused)
}

/// Returns `false` for the anomalies that concern the test rather than the nodes.
fn is_failure(anomaly: &Anomaly) -> bool {
    !matches!(
        anomaly.kind,
        AnomalyKind::FaultNeverFired | AnomalyKind::NothingChecked
    )
}

/// Returns `true` if neither a fault nor an outside event can explain a failure of the run.
fn may_be_limited(run: &FinishedRun) -> bool {
    let was_cut_short = matches!(
        run.end_reason,
        EndReason::Interrupted { .. }
            | EndReason::ReaperExited { .. }
            | EndReason::SimulatorLimit { .. }
            | EndReason::SpawnFailed { .. }
    );
    // The network's baseline loss has no record.
    let had_faults = run.faults.iter().any(|fault| fault.affected > 0)
        || run.traffic.dropped.contains_key(&DropReason::Loss);
    !was_cut_short && !had_faults
}

/// Returns a clause that names the addresses that could not be reached, if there are any.
fn describe_attempts(run: &FinishedRun) -> Option<String> {
    let attempts: Vec<&FailedAttempt> = run.sockets.failed_attempts().collect();
    let first = attempts.first()?;

    // Nodes usually run the same program, so one of them stands for all.
    let destinations: Vec<String> = attempts
        .iter()
        .filter(|attempt| attempt.process == first.process)
        .map(|attempt| describe_destination(&attempt.destination))
        .collect();
    let mut text = format!(
        "{} tried to reach {}",
        first.name,
        list(&destinations, MAX_LISTED)
    );

    let others: BTreeSet<&str> = attempts
        .iter()
        .filter(|attempt| attempt.process != first.process)
        .map(|attempt| attempt.name.as_str())
        .collect();
    if !others.is_empty() {
        let others = list(&Vec::from_iter(others), MAX_LISTED);
        let _ = write!(text, "; {others} made such attempts too");
    }
    Some(text)
}

fn describe_destination(destination: &Destination) -> String {
    match destination {
        Destination::Local(protocol, address) => {
            format!("{address} ({protocol}, on which it never listened)")
        }
        Destination::Outside(protocol, address) => {
            format!("{address} ({protocol}, outside the cluster)")
        }
        Destination::Host(name) => format!("the host `{}` (outside the cluster)", short(name)),
    }
}
