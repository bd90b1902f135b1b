//! Turns a [`RunSpec`] into a [`Plan`], which has everything that is needed to start the run.
//!
//! Planning creates the workload, finds the programs to run, reads input files such as the fault
//! schedule, and chooses the random faults. Invalid options are detected here, before any node
//! starts.

mod assertions;
mod builtin;
mod faults;
mod labels;
mod operations;
mod programs;
mod roles;
mod timeouts;
mod validate;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use swelkie_analysis::check::{Requirements, Strictness};
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Source;
use swelkie_drivers::checker::Checker;
use swelkie_drivers::programs::NodeCommand;
use swelkie_drivers::traced::{self, DebuggedNode};
use swelkie_engine::{Config, EngineOptions, JournalConfig, NetworkConfig, services};
use swelkie_faults::{NetworkPlan, Participants, ResolvedFaults, Schedule};
use swelkie_network::Latency;
use swelkie_protocol::NodeId;
use swelkie_protocol::text::short;
use swelkie_spec::{Keep, Key, RunSpec, TopologyChoice, UsageError};
use swelkie_store::metric_catalog;
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::labels::Labels;
use swelkie_workloads::topology::Topology;
use swelkie_workloads::{Workload, registry};

pub(crate) use self::assertions::check_measurable;

use self::timeouts::Timeouts;
use crate::harness::Harness;
use crate::harness::container_command;

pub use builtin::sampling_fanout;
pub(crate) use builtin::{describe_saturated_sample, ignored_options, ignores_topology};
pub use labels::ValueLabels;
pub(crate) use programs::{Nodes, command_lines, passed_variables, user_commands};
pub use programs::{model_program, node_command};
pub use validate::check_models;

/// A validated run, ready to be executed with [`Plan::run`].
pub struct Plan {
    /// The part that the engine consumes.
    pub(crate) config: Config,
    pub(crate) resolved: Resolved,
}

/// The part of a plan that is still needed after the engine has started.
pub(crate) struct Resolved {
    pub spec: RunSpec,
    pub harness: Harness,
    pub nodes: Nodes,
    /// The command of each adapter, by the index of its node. An adapter is a program that passes
    /// client requests on to a node of `--server`.
    pub adapters: BTreeMap<usize, NodeCommand>,
    pub client: Option<NodeCommand>,
    pub checker: Option<Checker>,
    pub model: Option<Checker>,
    pub faults: ResolvedFaults,
    pub requirements: Requirements,
    pub warnings: Vec<Warning>,
    /// The only node whose messages and stderr are logged, if the log is restricted.
    pub logged_node: Option<String>,
    pub debugged: Option<DebuggedNode>,
    /// For a replay, the path at which the nodes of the original run saw that run's directory.
    pub earlier_run_dir: Option<PathBuf>,
    /// `true` to leave the records of an invalid run in its directory even with `--keep none`, so
    /// that an identical run can [copy](Plan::adopt) them instead of being executed.
    pub leaves_evidence: bool,
    topology: Option<Topology>,
    labels: Option<ValueLabels>,
}

impl Plan {
    /// Validates `spec` and resolves it into a plan.
    ///
    /// # Errors
    /// Returns an error if an option is missing or invalid, options conflict, or an input file or
    /// program cannot be found.
    pub fn new(spec: &RunSpec) -> Result<Plan, UsageError> {
        Plan::with_harness(spec, &Harness::default())
    }

    /// Like [`Plan::new`], with other settings of the harness than the defaults.
    ///
    /// # Errors
    /// Returns the same errors as [`Plan::new`].
    pub fn with_harness(spec: &RunSpec, harness: &Harness) -> Result<Plan, UsageError> {
        validate::validate(spec, harness)?;
        let spec = &make_explicit(spec, harness);
        let names = node_ids(spec);

        let labels = labels::resolve(spec, &names)?;
        let workload = build_workload(spec, labels.clone())?;
        assertions::verify(spec, &*workload)?;

        let nodes = programs::nodes(spec, &names, harness)?;
        let adapters = programs::adapters(spec, &names, harness)?;
        let client = programs::client(spec, harness)?;
        if spec.sim() && matches!(nodes, Nodes::Processes(_)) && !traced::is_available() {
            return Err(UsageError::TracerUnavailable {
                live_command: harness.live_command(spec),
                container_command: container_command(spec),
            });
        }

        let topology = build_topology(spec, &names)?;
        let faults = faults::resolve(spec, participants(spec, names))?;
        let operations = &faults.plan.schedule.operations;
        let mut operation_source = Source::Generator;
        if !operations.is_empty() {
            operations::validate(operations, spec, build_workload(spec, labels.clone())?)?;
            operation_source = Source::Schedule;
        } else if faults.plan.schedule.operations_until.is_some() {
            operation_source = Source::ShortenedGenerator;
        }
        let timeouts = Timeouts::new(spec, &*workload, &faults.plan.network, topology.as_ref())?;
        let live_latency = (!spec.sim()).then(|| latency(&faults.plan.network).mean);

        let resolved = Resolved {
            spec: spec.clone(),
            harness: harness.clone(),
            nodes,
            adapters,
            client,
            checker: programs::checker(spec, harness)?,
            model: model_program(spec, harness)?,
            requirements: Requirements {
                availability: spec.availability().to_vec(),
                assertions: spec.assertions().to_vec(),
                strictness: if spec.strict() {
                    Strictness::All
                } else {
                    Strictness::Fatal
                },
                live_latency: live_latency.map(|mean| mean.as_nanos() as u64),
                has_real_sockets: spec.builtin.is_none() && (!spec.sim() || spec.host_network()),
                has_chosen_cwd: spec.cwd.is_some(),
                has_node_without_client: spec.clients() < spec.frontends().len(),
                disk_latency: spec.disk_latency(),
                has_maelstrom_timing: spec.maelstrom_timing == Some(true),
                omits_messages: spec.no_messages(),
                operation_source,
            },
            warnings: warnings(spec, harness, &faults, &timeouts),
            faults,
            logged_node: None,
            debugged: None,
            earlier_run_dir: None,
            leaves_evidence: false,
            topology,
            labels: labels.as_ref().map(ValueLabels::new),
        };
        let config = resolved.engine_config(workload, &timeouts);
        Ok(Plan { config, resolved })
    }

    /// Returns the specification of the run, including the options that others imply, such as
    /// `among=neighbors` for a named topology.
    #[must_use]
    pub fn spec(&self) -> &RunSpec {
        &self.resolved.spec
    }

    /// Returns the latency between nodes. A fault schedule can override that of the specification.
    #[must_use]
    pub fn latency(&self) -> Latency {
        self.resolved.latency()
    }

    /// Iterates over the descriptions of the conditions that last for the whole run, such as
    /// `loss 1% between nodes`.
    pub fn link_conditions(&self) -> impl Iterator<Item = &str> {
        let permanent = &self.resolved.faults.plan.network.permanent;
        permanent.iter().map(|fault| fault.summary.as_str())
    }

    /// Returns `true` if links keep their order. A fault schedule can override the specification.
    #[must_use]
    pub fn is_fifo(&self) -> bool {
        self.config.network.fifo
    }

    /// Returns the time that is allowed for recovery. On a slow network, it can exceed
    /// `--recovery`.
    #[must_use]
    pub fn recovery(&self) -> Duration {
        self.config.recovery.timeout
    }

    /// Returns the neighbor graph, for workloads that have one.
    #[must_use]
    pub fn topology(&self) -> Option<&Topology> {
        self.resolved.topology.as_ref()
    }

    /// Returns the labels of values, or `None` if values are not labeled.
    #[must_use]
    pub fn labels(&self) -> Option<&ValueLabels> {
        self.resolved.labels.as_ref()
    }

    /// Returns the faults, with every random choice made.
    #[must_use]
    pub fn schedule(&self) -> &Schedule {
        &self.resolved.faults.plan.schedule
    }

    /// Returns the faults and the network conditions as a schedule file.
    #[must_use]
    pub fn schedule_toml(&self) -> String {
        self.resolved.schedule_toml(|_| None)
    }

    /// Returns warnings about options that are valid but probably unintended.
    #[must_use]
    pub fn warnings(&self) -> &[Warning] {
        &self.resolved.warnings
    }
}

impl Resolved {
    /// Iterates over the commands of the nodes, the adapters and the client program.
    pub(crate) fn commands(&self) -> impl Iterator<Item = &NodeCommand> {
        let nodes = match &self.nodes {
            Nodes::Processes(nodes) => nodes.as_slice(),
            Nodes::InProcess(_) => &[],
        };
        nodes
            .iter()
            .map(|node| &node.command)
            .chain(self.adapters.values())
            .chain(&self.client)
    }

    pub(crate) fn latency(&self) -> Latency {
        latency(&self.faults.plan.network)
    }

    /// Returns the contents of `faults.toml`. `comment` takes the index of a fault, and returns the
    /// comment to write with it.
    pub(crate) fn schedule_toml(&self, comment: impl Fn(usize) -> Option<String>) -> String {
        let header = format!(
            "workload {}, {} nodes, seed {}",
            self.spec.workload(),
            self.faults.cluster.nodes.len(),
            self.spec.seed().0
        );
        self.faults.to_toml(&header, comment)
    }

    fn engine_config(&self, workload: Box<dyn Workload>, timeouts: &Timeouts) -> Config {
        let spec = &self.spec;
        Config {
            nodes: spec.node_configs(&spec.nodes()),
            concurrency: spec.clients(),
            client_programs: spec.client.is_some(),
            topology: self.topology.clone(),
            services: services::all(),
            seed: spec.seed(),
            simulated: spec.sim(),
            time_limit: spec.time_limit(),
            rate: spec.operation_rate(),
            init_timeout: timeouts.init,
            rpc_timeout: timeouts.rpc,
            recovery: timeouts.recovery,
            agreement: agreement(spec, &*workload),
            workload,
            network: network_config(&self.faults.plan.network),
            schedule: self.faults.plan.schedule.clone(),
            options: EngineOptions {
                max_operations: self.harness.max_operations,
                ..spec.engine_options()
            },
            journal: journal_config(spec),
        }
    }
}

/// Returns `spec` with the options that other options imply, so that the stored specification
/// states what really ran.
fn make_explicit(spec: &RunSpec, harness: &Harness) -> RunSpec {
    let mut explicit = spec.clone();
    explicit.builtin = builtin::resolve_node(spec, &harness.registry);
    explicit.make_recovery_explicit();
    explicit
}

/// Returns the names and kinds of the metrics that a run of `spec` can report.
pub(crate) fn catalog(spec: &RunSpec) -> Result<MetricCatalog, UsageError> {
    let workload = build_workload(spec, labels::resolve(spec, &node_ids(spec))?)?;
    Ok(metric_catalog(&*workload))
}

fn node_ids(spec: &RunSpec) -> Vec<NodeId> {
    spec.nodes().into_iter().map(NodeId::from).collect()
}

fn build_workload(spec: &RunSpec, labels: Option<Labels>) -> Result<Box<dyn Workload>, UsageError> {
    let options = registry::Options {
        labels,
        ..spec.workload_options()
    };
    registry::build(spec.workload(), &options)
        .map_err(|error| UsageError::unresolved(Key::Workload, error))
}

fn build_topology(spec: &RunSpec, names: &[NodeId]) -> Result<Option<Topology>, UsageError> {
    let topology = match spec.topology() {
        None => return Ok(None),
        Some(TopologyChoice::Shape(shape)) => shape
            .build(names.len(), &mut spec.seed().fork("topology"))
            .map_err(|error| UsageError::invalid(Key::Topology, error))?,
        Some(TopologyChoice::Json(json)) => Topology::from_json(&json, names)
            .map_err(|error| UsageError::invalid(Key::Topology, error))?,
        Some(TopologyChoice::File(file)) => {
            let path = file.path().display();
            let text = file
                .text()
                .map_err(|error| UsageError::invalid_value(Key::Topology, &path, error))?;
            Topology::from_json(text, names)
                .map_err(|error| UsageError::invalid_value(Key::Topology, &path, error))?
        }
    };
    Ok(Some(topology))
}

fn participants(spec: &RunSpec, nodes: Vec<NodeId>) -> Participants {
    let services = services::all();
    Participants {
        nodes,
        services: services
            .iter()
            .map(|service| service.name().into())
            .collect(),
        time_limit: spec.time_limit(),
    }
}

fn warnings(
    spec: &RunSpec,
    harness: &Harness,
    faults: &ResolvedFaults,
    timeouts: &Timeouts,
) -> Vec<Warning> {
    let about_faults = faults
        .plan
        .warnings
        .iter()
        .map(|diagnostic| Warning::new(WarningKind::Schedule, diagnostic.to_line()));
    let about_variables = passed_variables(spec)
        .filter(|name| std::env::var_os(name).is_none())
        .map(|name| {
            let text = format!(
                "--env {} has no effect, because the variable is not set",
                short(name.as_encoded_bytes())
            );
            Warning::new(WarningKind::Option, text).about(name.display())
        });

    let about_unused = spec
        .unused_options()
        .into_iter()
        .map(|(key, reason)| unused_option(WarningKind::Option, key, reason));
    about_faults
        .chain(about_variables)
        .chain(about_unused)
        .chain(builtin::warnings(spec, &harness.registry))
        .chain(faults::overridden_options(faults, spec))
        .chain(faults::unused_wipe(faults, spec))
        .chain(timeouts.warning.clone())
        .collect()
}

fn unused_option(kind: WarningKind, key: Key, reason: &str) -> Warning {
    Warning::new(kind, format!("{key} has no effect, because {reason}")).about(key.name())
}

/// Returns how long the nodes must keep agreeing before the run ends.
fn agreement(spec: &RunSpec, workload: &dyn Workload) -> Duration {
    let properties = workload.properties();
    if let Some(agreement) = spec.agreement {
        return agreement;
    }

    if spec.sim() && properties.converges() {
        // Virtual time is cheap, so observe the entire recovery phase, as Maelstrom does.
        Duration::MAX
    } else if properties.may_diverge_after_recovery {
        Duration::from_secs(2)
    } else {
        // The nodes cannot diverge again, so a single round of reads suffices.
        Duration::ZERO
    }
}

fn latency(network: &NetworkPlan) -> Latency {
    network.latency.unwrap_or(Latency::ZERO)
}

fn network_config(network: &NetworkPlan) -> NetworkConfig {
    let permanent = network.permanent.iter();
    NetworkConfig {
        latency: latency(network),
        client_latency: network.client_latency.unwrap_or(Latency::ZERO),
        fifo: network.fifo.unwrap_or(false),
        permanent_faults: permanent
            .map(|permanent| (permanent.links.clone(), permanent.fault.clone()))
            .collect(),
    }
}

fn journal_config(spec: &RunSpec) -> JournalConfig {
    /// Replies get this fraction of the journal's limit. By default, that is 32 MiB.
    const REPLY_LIMIT_DIVISOR: u64 = 32;

    let logs_messages = spec.log_net_send() || spec.log_net_recv();
    // A run that keeps no records skips the event log, so that heavy logging does not slow it down.
    let may_keep_records = !spec.no_store() && spec.keep() != Keep::None;
    JournalConfig {
        messages: !spec.no_messages() || logs_messages,
        events: may_keep_records || spec.log_stderr(),
        body_limit: spec.journal_limit(),
        // Keep every reply for the user's checker, which may look for it in the journal.
        reply_limit: match spec.checker {
            Some(_) => u64::MAX,
            None => spec.journal_limit() / REPLY_LIMIT_DIVISOR,
        },
    }
}
