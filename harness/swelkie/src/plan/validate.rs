//! Checks that the options of a run are complete, in range and consistent. Checks that need to read
//! files happen later in planning.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_engine::{Rate, services};
use swelkie_protocol::NodeId;
use swelkie_protocol::text::excerpt;
use swelkie_spec::parse::MAX_NODES;
use swelkie_spec::{Key, ModelName, RunSpec, TopologyChoice, UsageError, Variable};
use swelkie_store::store::ensure_linkable;
use swelkie_workloads::registry;

use super::roles;
use crate::harness::Harness;
use crate::names::example_nodes;

/// The maximum number of clients. A larger number is almost certainly a typo.
const MAX_CLIENTS: usize = 1_000_000;
/// The maximum number of clients with `--client`, each of which is a process.
const MAX_CLIENT_PROGRAMS: usize = 1_000;
/// The maximum number of keys that are in use at a time.
const MAX_KEYS: usize = 100_000;
/// The maximum number of reads and writes in a transaction.
const MAX_TXN_LENGTH: usize = 10_000;
/// The maximum number of links in a topology, all of which are sent to every node. The `total`
/// topology of 1,000 nodes has almost this many.
const MAX_LINKS: usize = 500_000;
/// The maximum length of a node's name, in bytes.
const MAX_NAME_LENGTH: usize = 64;

/// Checks that the options are complete, in range and consistent with each other.
pub(super) fn validate(spec: &RunSpec, harness: &Harness) -> Result<(), UsageError> {
    for &key in Key::ALL {
        spec.check_option(key)
            .map_err(|error| UsageError::invalid_value(key, error.text, error.reason))?;
    }
    if spec.node_count.is_some() && !spec.named_nodes().is_empty() {
        return Err(UsageError::NamesWithNodeCount);
    }

    if let Some(list) = &spec.nodes_file
        && spec.named_nodes().is_empty()
    {
        let path = list.file.path().display();
        let reason = "the file is empty, expected one node name per line";
        return Err(UsageError::invalid_value(Key::NodesFile, path, reason));
    }

    if !spec.no_store() {
        ensure_linkable(spec.store(), spec.workload()).map_err(|error| {
            UsageError::invalid_value(Key::Store, spec.store().display(), error)
        })?;
    }

    let nodes = spec.nodes();
    check_sizes(spec, nodes.len())?;
    check_target(spec, harness)?;
    check_server(spec)?;
    check_spares(spec, nodes.len())?;
    roles::validate(spec, &nodes)?;
    check_variables(spec)?;
    check_workload(spec)?;
    check_operations(spec, harness.max_operations)?;
    check_clients(spec, nodes.len())?;
    check_trace(spec)?;
    check_simulation_options(spec)?;
    check_node_names(&nodes)
}

/// Rejects the counts that would exhaust memory. The parsers of the options accept them, so that a
/// stored run can be opened whatever its size.
fn check_sizes(spec: &RunSpec, nodes: usize) -> Result<(), UsageError> {
    if nodes > MAX_NODES {
        let key = match spec.nodes_file {
            Some(_) => Key::NodesFile,
            None => Key::Nodes,
        };
        let reason = format!("found {nodes} names, expected at most {MAX_NODES}");
        return Err(UsageError::invalid(key, reason));
    }

    for (key, count, max) in [
        (Key::KeyCount, spec.key_count, MAX_KEYS),
        (Key::MaxTxnLength, spec.max_txn_length, MAX_TXN_LENGTH),
    ] {
        if let Some(count) = count.filter(|&count| count > max) {
            let reason = format!("expected at most {max}");
            return Err(UsageError::invalid_value(key, count, reason));
        }
    }

    if let Some(TopologyChoice::Shape(shape)) = spec.topology() {
        shape
            .check_links(nodes, MAX_LINKS)
            .map_err(|error| UsageError::invalid(Key::Topology, error))?;
    }
    Ok(())
}

fn check_target(spec: &RunSpec, harness: &Harness) -> Result<(), UsageError> {
    match (&spec.builtin, spec.bin()) {
        (Some(node), []) => check_builtin_options(spec, node, harness),
        (Some(_), _) => Err(UsageError::ProgramWithBuiltin),
        (None, []) if spec.server().is_empty() => {
            // Without a workload, suggest the nodes for `broadcast`. The workload is then called
            // `none`, and every node can run that one, so it would not narrow down the examples.
            let workload = if spec.has_workload() {
                spec.workload()
            } else {
                "broadcast"
            };
            Err(UsageError::NothingToTest {
                examples: example_nodes(workload),
            })
        }
        (None, _) => Ok(()),
    }
}

/// Checks that servers have a simulated network.
fn check_server(spec: &RunSpec) -> Result<(), UsageError> {
    let Some(server) = spec.server().first() else {
        return Ok(());
    };
    let reason = if spec.builtin.is_some() {
        "a built-in node cannot be a server's adapter; use --bin instead of --builtin"
    } else if !spec.sim() {
        "servers and clients have their own hosts only in simulation; add --sim"
    } else if spec.host_network() {
        "servers and clients need their own hosts; remove --host-network"
    } else {
        return Ok(());
    };
    Err(UsageError::invalid_value(
        Key::Server,
        server.to_argument().display(),
        reason,
    ))
}

fn check_spares(spec: &RunSpec, node_count: usize) -> Result<(), UsageError> {
    match spec.spares {
        Some(spares) if spares >= node_count => {
            let reason = format!(
                "expected less than {node_count}, because --node-count includes the spares"
            );
            Err(UsageError::invalid_value(Key::Spares, spares, reason))
        }
        _ => Ok(()),
    }
}

/// Rejects a variable that has two values, one of which the nodes would never see.
fn check_variables(spec: &RunSpec) -> Result<(), UsageError> {
    let mut values = BTreeMap::new();
    for Variable { name, value } in spec.env.iter().flatten() {
        if values
            .insert(name, value)
            .is_some_and(|first| first != value)
        {
            let reason = "expected only one value for each variable";
            return Err(UsageError::invalid_value(Key::Env, name.display(), reason));
        }
    }
    Ok(())
}

/// Rejects the options that apply only to programs.
fn check_builtin_options(spec: &RunSpec, node: &str, harness: &Harness) -> Result<(), UsageError> {
    let key = if spec.env.as_ref().is_some_and(|env| !env.is_empty()) {
        Key::Env
    } else if spec.cwd.is_some() {
        Key::Cwd
    } else if !spec.initial_data().is_empty() {
        Key::InitialData
    } else if spec.home() {
        Key::Home
    } else if spec.wrap.is_some() {
        Key::Wrap
    } else if !spec.args().is_empty() {
        Key::Args
    } else {
        return Ok(());
    };
    Err(UsageError::ProgramOptionWithBuiltin {
        key,
        node: node.to_owned(),
        program: harness.program_name(),
    })
}

fn check_workload(spec: &RunSpec) -> Result<(), UsageError> {
    let workload = spec.workload();
    if spec.workload.is_none() && spec.client.is_none() {
        return Err(UsageError::NoWorkload);
    }
    if spec.client.is_some() && spec.has_workload() {
        return Err(UsageError::ClientWithWorkload(workload.to_owned()));
    }
    if spec.engine_options().majority_phase && !spec.has_workload() {
        let reason = "only a built-in workload has operations that a majority must serve";
        return Err(UsageError::invalid_value(
            Key::Availability,
            "majority",
            reason,
        ));
    }
    check_models(
        spec.consistency_models.as_deref().unwrap_or_default(),
        workload,
    )
}

/// Checks that `workload` can be checked against the consistency `models`.
///
/// # Errors
/// Returns an error if `linearizable` is requested of a workload that does not check it.
pub fn check_models(models: &[ModelName], workload: &str) -> Result<(), UsageError> {
    let mut supported = registry::names_where(|each| each.schema().supports_linearizable());
    if models.contains(&ModelName::Linearizable) && !supported.any(|name| name == workload) {
        return Err(UsageError::LinearizabilityUnsupported(workload.to_owned()));
    }
    Ok(())
}

/// Rejects a simulation with an unlimited rate or too many operations. A simulation invokes every
/// operation, however long that takes in wall time, so it might otherwise never end.
fn check_operations(spec: &RunSpec, max: usize) -> Result<(), UsageError> {
    if !spec.sim() {
        return Ok(());
    }
    let Rate::PerSecond(rate) = spec.rate() else {
        return Err(UsageError::MaxRateInSimulation);
    };
    let time_limit = spec.time_limit();
    if rate * time_limit.as_secs_f64() > max as f64 {
        return Err(UsageError::TooManyOperations {
            rate,
            time_limit,
            max,
        });
    }
    Ok(())
}

fn check_clients(spec: &RunSpec, nodes: usize) -> Result<(), UsageError> {
    let clients = spec.clients();
    let max = match spec.client {
        Some(_) => MAX_CLIENT_PROGRAMS,
        None => MAX_CLIENTS,
    };
    if clients > max {
        return Err(UsageError::TooManyClients {
            clients,
            nodes,
            max,
        });
    }
    Ok(())
}

/// Rejects `--trace` unless the nodes run live and the run is stored.
fn check_trace(spec: &RunSpec) -> Result<(), UsageError> {
    if spec.trace.is_none() {
        Ok(())
    } else if spec.sim() {
        Err(UsageError::TraceInSimulation)
    } else if spec.no_store() {
        Err(UsageError::TraceWithoutStore)
    } else {
        Ok(())
    }
}

/// Rejects the options that need control over a program's system calls, unless the nodes are
/// simulated programs.
fn check_simulation_options(spec: &RunSpec) -> Result<(), UsageError> {
    if spec.simulates_programs() {
        return Ok(());
    }
    let (key, reason) = if spec.explore() {
        (
            Key::Explore,
            "it preempts the threads of simulated programs",
        )
    } else if spec.disk_latency.is_some() {
        (
            Key::DiskLatency,
            "only simulated programs have a virtual disk",
        )
    } else if spec.start_date.is_some() {
        (
            Key::StartDate,
            "only simulated programs have a virtual date",
        )
    } else if spec.host_network() {
        (
            Key::HostNetwork,
            "only simulated programs have a virtual network to turn off",
        )
    } else {
        return Ok(());
    };
    Err(UsageError::RequiresSimulatedProgram { key, reason })
}

fn check_node_names(nodes: &[String]) -> Result<(), UsageError> {
    let mut seen = BTreeSet::new();
    for name in nodes {
        if let Some(reason) = name_problem(name) {
            let name = excerpt(name.as_bytes(), 70);
            return Err(UsageError::InvalidNodeName { name, reason });
        }
        if !seen.insert(name) {
            return Err(UsageError::DuplicateNodeName(name.clone()));
        }
    }
    Ok(())
}

/// Returns the reason why `name` is unsafe in file names, JSON or TOML, or could be confused with
/// the name of a client, an adapter or a service.
pub(super) fn name_problem(name: &str) -> Option<&'static str> {
    let is_well_formed = (1..=MAX_NAME_LENGTH).contains(&name.len())
        && !name.starts_with('.')
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));

    if !is_well_formed {
        Some("expected 1 to 64 letters, digits, `-`, `_` or `.`, not starting with a dot")
    } else if NodeId::is_client(name) {
        Some("`c` followed by a number is reserved for clients")
    } else if NodeId::server_of(name).is_some() {
        Some("this ending is reserved for adapters")
    } else if matches!(name, "nodes" | "services" | "clients") {
        Some("this word is reserved in fault schedules")
    } else if services::all().iter().any(|service| service.name() == name) {
        Some("a service has this name")
    } else {
        None
    }
}
