//! Reports problems with the nodes' sockets, such as an address outside the cluster that they could
//! not reach, or a port on which nobody listened.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind, WHOLE_RUN};
use swelkie_checkers::{Validity, Verdict};
use swelkie_engine::{ClosedPort, Destination, DropReason, FailedAttempt, FinishedRun};
use swelkie_protocol::text::{list, short};
use swelkie_store::report::{Warning, WarningKind};

use crate::check::{Requirements, final_state};

/// The maximum number of nodes or addresses in a list.
const MAX_LISTED: usize = 3;

/// The words in which C libraries and runtimes report that a host name does not resolve.
const LOOKUP_ERRORS: [&str; 9] = [
    "name or service not known",
    "temporary failure in name resolution",
    "name does not resolve",
    "nodename nor servname",
    "failed to lookup address",
    "no such host",
    "getaddrinfo",
    "unknownhostexception",
    "unresolvedaddressexception",
];
/// The words in which C libraries and runtimes report that a port is taken.
const BIND_ERRORS: [&str; 3] = ["address already in use", "address in use", "eaddrinuse"];

/// Returns the warnings about the use of sockets in a run with this final `verdict`.
pub(crate) fn warnings(
    run: &FinishedRun,
    requirements: &Requirements,
    verdict: &Verdict,
) -> Vec<Warning> {
    let mut warnings = Vec::new();

    let mut anomalies = verdict.anomalies.iter();
    let is_reported = anomalies.any(|anomaly| {
        matches!(
            anomaly.excuse,
            Some(CircumstanceKind::UnreachableAddress | CircumstanceKind::UnreachableState)
        )
    });
    if !is_reported && let Some(attempts) = describe_attempts(run) {
        let text = format!("{attempts}: {}", advice(run, requirements));
        warnings.push(Warning::new(WarningKind::UnreachableAddress, text));
    }

    // Warn about closed ports only if the run is not valid. A working node may try a port that it
    // does not need.
    if verdict.validity != Validity::Valid
        && let Some(text) = describe_closed_ports(run)
    {
        warnings.push(Warning::new(WarningKind::UnreachableAddress, text));
    }
    warnings
}

/// Returns advice to use `--sim` for a failed node with real sockets, if its `stderr` mentions an
/// error that comes from running all nodes on one host. The advice does not claim that the error
/// was fatal.
pub(crate) fn suggest_simulation(stderr: &str) -> Option<&'static str> {
    let stderr = stderr.to_lowercase();
    if LOOKUP_ERRORS.iter().any(|error| stderr.contains(error)) {
        Some(
            "its stderr mentions a failed host lookup; node ids resolve only with --sim, and \
             without --host-network",
        )
    } else if BIND_ERRORS.iter().any(|error| stderr.contains(error)) {
        Some(
            "its stderr mentions an address that is in use; each node has its own ports only with \
             --sim, and without --host-network",
        )
    } else {
        None
    }
}

/// Returns a circumstance (a fact that may excuse an anomaly) for each process that could not reach
/// an address. Returns none if any fault had an effect. A node that works until a fault strikes has
/// shown that it does not need the address.
pub(crate) fn circumstances(run: &FinishedRun, requirements: &Requirements) -> Vec<Circumstance> {
    // Check the dropped messages too, because a loss rate that lasts for the whole run has no fault
    // record.
    let had_faults = run.faults.iter().any(|fault| fault.affected > 0)
        || run.traffic.dropped.contains_key(&DropReason::Loss);
    if had_faults {
        return Vec::new();
    }

    let attempts: Vec<&FailedAttempt> = run.sockets.failed_attempts().collect();
    let by_process = attempts.chunk_by(|one, other| one.process == other.process);
    let mut circumstances: Vec<Circumstance> = by_process
        .map(|attempts| {
            let text = describe_process(attempts);
            let process = attempts[0].process;
            Circumstance {
                node: (process < run.nodes.len()).then_some(process),
                help: Some(advice(run, requirements)),
                ..Circumstance::new(CircumstanceKind::UnreachableAddress, WHOLE_RUN, text)
            }
        })
        .collect();

    // Excuse a wrong final state only if the nodes may disagree. An unreachable address can keep
    // nodes apart, but does not explain a wrong state that they all share. Backends (nodes that
    // serve no clients) have no final reads, so we never know whether several of them agree.
    let has_hidden_replicas = run.nodes.len() - run.frontends.len() > 1;
    if let Some(first) = circumstances.first()
        && (has_hidden_replicas || !final_state::is_unanimous(&run.history, &*run.workload))
    {
        circumstances.push(Circumstance {
            kind: CircumstanceKind::UnreachableState,
            ..first.clone()
        });
    }
    circumstances
}

/// Returns advice on the addresses that nodes could not reach.
fn advice(run: &FinishedRun, requirements: &Requirements) -> &'static str {
    let mut attempts = run.sockets.failed_attempts();
    if attempts.any(|attempt| matches!(attempt.destination, Destination::Local(..))) {
        // Give both kinds of advice. We cannot tell a server that failed to start from one that
        // runs on the host.
        "if the node starts that server itself, see the node's log for why it did not listen on \
         that port. If the server runs on the host, run without --sim, because a simulated node \
         has its own localhost"
    } else if !requirements.has_chosen_cwd && run.exits.iter().any(|exit| exit.is_before_init) {
        "a simulated node reaches only its peers, by their node ids. A launcher such as npx tries \
         to download your packages if it does not find your project, so pass --cwd with the \
         project's directory. If the node does need the host's network, pass --host-network"
    } else {
        "a simulated node reaches only its peers, by their node ids; pass --host-network to use \
         the host's network instead"
    }
}

/// Returns a clause that names the addresses that could not be reached, if there are any.
fn describe_attempts(run: &FinishedRun) -> Option<String> {
    let attempts: Vec<&FailedAttempt> = run.sockets.failed_attempts().collect();
    let mut by_process = attempts.chunk_by(|one, other| one.process == other.process);

    // Nodes usually run the same program, so one of them stands for all.
    let mut text = describe_process(by_process.next()?);
    let others: BTreeSet<&str> = by_process.map(|each| each[0].name.as_str()).collect();
    if !others.is_empty() {
        let others = list(&Vec::from_iter(others), MAX_LISTED);
        let _ = write!(text, "; {others} made such attempts too");
    }
    Some(text)
}

/// Describes the `attempts` of one process, which must not be empty.
fn describe_process(attempts: &[&FailedAttempt]) -> String {
    let destinations: Vec<String> = attempts
        .iter()
        .map(|attempt| describe_destination(&attempt.destination))
        .collect();
    format!(
        "{} tried to reach {}",
        attempts[0].name,
        list(&destinations, MAX_LISTED)
    )
}

/// Returns a sentence about the ports that nodes never opened to their peers, if there are any.
fn describe_closed_ports(run: &FinishedRun) -> Option<String> {
    let (loopback, others): (Vec<ClosedPort>, Vec<ClosedPort>) = run
        .sockets
        .closed_ports()
        .filter(|port| {
            port.address.node < run.nodes.len() && run.membership.has_joined(port.address.node)
        })
        .partition(|port| port.is_loopback_only);

    if !loopback.is_empty() {
        Some(format!(
            "other hosts tried to reach {}, where the server listened only on localhost; make it listen \
             on 0.0.0.0 or on its node's id",
            list_ports(run, &loopback)
        ))
    } else if !others.is_empty() {
        let ports = list_ports(run, &others);
        Some(format!(
            "other hosts tried to reach {ports}, where nothing ever listened"
        ))
    } else {
        None
    }
}

fn list_ports(run: &FinishedRun, ports: &[ClosedPort]) -> String {
    let mut names = Vec::new();
    for ClosedPort {
        protocol, address, ..
    } in ports
    {
        let node = &run.nodes[address.node];
        names.push(format!("{node}:{} ({protocol})", address.port));
    }
    list(&names, MAX_LISTED)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn simulation_is_suggested_only_for_errors_of_a_shared_host() {
        for (stderr, expected) in [
            ("OSError: [Errno -2] Name or service not known", "lookup"),
            ("dial tcp: lookup n1 on 10.1.1.1:53: no such host", "lookup"),
            ("java.net.UnknownHostException: n1", "lookup"),
            ("Error: getaddrinfo ENOTFOUND n1", "lookup"),
            ("listen tcp :7000: bind: address already in use", "in use"),
        ] {
            let advice = suggest_simulation(stderr).unwrap();
            assert!(advice.contains(expected), "{stderr}: {advice}");
        }
        assert_eq!(suggest_simulation("KeyError: 'n1'"), None);
    }
}
