//! Turns options into a plan: resolves names, reads input files and draws random faults.
//!
//! Invalid options are detected here, before any node starts.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use swelkie_analysis::check::Requirements;
use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::set::Duplicates;
use swelkie_drivers::builtin;
use swelkie_drivers::checker::Checker;
use swelkie_drivers::programs::{
    NodeCommand, NodeSettings, ProgramError, resolve_argument, resolve_program, resolve_wrapped,
};
use swelkie_drivers::traced;
use swelkie_engine::services::{self, Service};
use swelkie_engine::{Config, JournalConfig, NetworkConfig, Rate};
use swelkie_faults::{self as faults, Participants};
use swelkie_nodes::registry as nodes;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::{Body, NodeId};
use swelkie_store::metric_catalog;
use swelkie_store::report::{CheckerOptions, PlanSummary};
use swelkie_workloads::topology::Topology;
use swelkie_workloads::{Workload, registry as workloads};

use crate::labels;
use crate::options::{Binary, Concurrency, Options, Target, TopologyChoice, UsageError};
use crate::run::live_command;
use crate::timeouts::Timeouts;

/// The maximum number of clients. A larger number is almost certainly a typo.
const MAX_CLIENTS: usize = 1_000_000;
/// The maximum number of clients with `--client`, each of which is a process.
const MAX_CLIENT_PROGRAMS: usize = 1_000;

/// A validated run, ready to be executed with [`Plan::run`].
pub struct Plan {
    /// The options that the plan was built from.
    pub options: Options,
    /// The resolved parameters, as shown in reports.
    pub summary: PlanSummary,
    /// The fault schedule as TOML, with every target and time resolved.
    pub schedule_toml: String,
    /// The topology, for workloads that have one.
    pub topology: Option<Topology>,
    /// Warnings about options that are valid but probably unintended.
    pub warnings: Vec<String>,
    pub(crate) config: Config,
    pub(crate) requirements: Requirements,
    pub(crate) checker: Option<Checker>,
    pub(crate) nodes: Nodes,
    pub(crate) client: Option<NodeCommand>,
    /// The resolved faults.
    pub fault_plan: faults::Plan,
    pub(crate) cluster: Participants,
    pub(crate) header: String,
}

/// The way in which nodes are instantiated.
pub(crate) enum Nodes {
    /// One process per node.
    Processes(Vec<NodeSettings>),
    /// In-process instances of the built-in node with this spec.
    InProcess(String),
}

/// The components from which the engine's [`Config`] is built.
struct Components {
    nodes: Vec<NodeId>,
    workload: Box<dyn Workload>,
    topology: Option<Body>,
    services: Vec<Box<dyn Service>>,
}

impl Options {
    /// Validates the options and resolves them into a plan.
    ///
    /// # Errors
    /// Returns an error if an option is invalid, options conflict, or an input file or program
    /// cannot be found.
    pub fn plan(&self) -> Result<Plan, UsageError> {
        self.check_numbers()?;
        self.check_trace()?;
        if self.explore && !self.is_simulated_program() {
            return Err(UsageError::ExploreRequiresSimulatedProgram);
        }
        if self.disk_latency.is_some() && !self.is_simulated_program() {
            return Err(UsageError::DiskLatencyRequiresSimulatedProgram);
        }
        if let Some(date) = self.start_date {
            if !self.is_simulated_program() {
                return Err(UsageError::StartDateRequiresSimulatedProgram);
            }
            if !crate::options::is_valid_start_date(date) {
                return Err(UsageError::StartDateOutOfRange);
            }
        }
        let names = self.node_ids()?;
        let options = self.workload_options(&names)?;
        let labels = options.labels.as_ref();
        let labels = labels.map(|labels| labels::DisplayLabels(labels).to_string());
        let workload =
            workloads::build(&self.workload, &options).map_err(UsageError::unresolved)?;
        let assertions = self.parse_assertions(&*workload)?;
        let nodes = self.resolve_nodes(&names)?;
        let client = self.resolve_client()?;
        if self.sim && matches!(nodes, Nodes::Processes(_)) && !traced::is_available() {
            let live_command = live_command(&self.command);
            return Err(UsageError::TracerUnavailable { live_command });
        }
        let topology = if workload.uses_topology() {
            Some(self.topology(&names)?)
        } else {
            None
        };
        let services = services::all();
        let cluster = Participants {
            nodes: names.clone(),
            services: services
                .iter()
                .map(|service| NodeId::from(service.name()))
                .collect(),
            time_limit: self.time_limit,
        };
        let mut fault_plan = self.faults(&cluster)?;
        let mut faults = fault_plan.schedule.faults.iter();
        if let Some(fault) = faults.find(|fault| fault.requires_simulation())
            && !self.is_simulated_program()
        {
            return Err(UsageError::FaultRequiresSimulatedProgram(
                fault.name.clone(),
            ));
        }
        // The options supply any latency that the schedule file does not set, so that the stored
        // schedule is complete.
        let network = &mut fault_plan.network;
        network.latency.get_or_insert(self.latency);
        network.client_latency.get_or_insert(self.client_latency);
        let header = format!(
            "workload {}, {} nodes, seed {}",
            self.workload,
            names.len(),
            self.seed.0
        );
        let schedule_toml = faults::to_toml(
            &fault_plan.schedule,
            &fault_plan.network,
            &cluster,
            &header,
            |_| None,
        );
        let parts = Components {
            topology: topology.as_ref().map(|topology| topology.body(&names)),
            nodes: names,
            workload,
            services,
        };
        let timeouts = Timeouts::new(
            self,
            &*parts.workload,
            &fault_plan.network,
            topology.as_ref(),
        )?;
        let timeout_warning = timeouts.warning.clone();
        let config = self.config(parts, &fault_plan, timeouts);
        let warnings = fault_plan.warnings.iter().map(Diagnostic::to_line);
        let warnings = warnings
            .chain(timeout_warning)
            .chain(self.assertion_warnings())
            .collect();
        Ok(Plan {
            summary: self.summary(&config, &fault_plan, labels),
            requirements: Requirements {
                availability: self.availability,
                assertions,
                strict: self.strict,
                live_latency: (!self.sim).then_some(config.network.latency.mean.as_nanos() as u64),
            },
            checker: self.resolve_checker()?,
            warnings,
            options: self.clone(),
            schedule_toml,
            topology,
            config,
            nodes,
            client,
            fault_plan,
            cluster,
            header,
        })
    }

    fn is_simulated_program(&self) -> bool {
        self.sim && matches!(self.target, Target::Binary(_))
    }

    fn workload_options(&self, names: &[NodeId]) -> Result<workloads::Options, UsageError> {
        Ok(workloads::Options {
            labels: self.labels.resolve(&self.workload, &self.target, names)?,
            keys: self.keys,
            transactions: self.transactions.clone(),
            unique_values: self.unique_values,
            no_cas: self.no_cas,
            duplicates: if self.allow_duplicates {
                Duplicates::Allow
            } else {
                Duplicates::Forbid
            },
        })
    }

    /// Builds the engine's configuration.
    fn config(&self, parts: Components, fault_plan: &faults::Plan, timeouts: Timeouts) -> Config {
        let network = &fault_plan.network;
        let permanent = network.permanent.iter();
        let permanent =
            permanent.map(|permanent| (permanent.links.clone(), permanent.fault.clone()));
        let agreement = self.agreement(&*parts.workload);
        let logs_net = self.log_net_send || self.log_net_recv;
        let has_records = !self.no_store || self.checker.is_some();
        let has_operations = parts.workload.schema().is_checked() || self.client.is_some();
        Config {
            concurrency: self.clients(),
            client_programs: self.client.is_some(),
            nodes: parts.nodes,
            workload: parts.workload,
            topology: parts.topology,
            services: parts.services,
            seed: self.seed,
            simulated: self.sim,
            time_limit: self.time_limit,
            rate: if has_operations {
                self.rate
            } else {
                Rate::PerSecond(0.0)
            },
            init_timeout: timeouts.init,
            rpc_timeout: timeouts.rpc,
            recovery: timeouts.recovery,
            agreement,
            network: NetworkConfig {
                latency: network.latency.unwrap_or(self.latency),
                client_latency: network.client_latency.unwrap_or(self.client_latency),
                permanent_faults: permanent.collect(),
            },
            schedule: fault_plan.schedule.clone(),
            options: self.engine,
            journal: JournalConfig {
                messages: (self.journal_messages && has_records) || logs_net,
                history: has_records,
                body_limit: self.journal_limit,
            },
        }
    }

    /// Returns how long the nodes must keep agreeing.
    ///
    /// Virtual time is cheap, so a simulation observes the entire recovery phase, as Maelstrom
    /// does.
    fn agreement(&self, workload: &dyn Workload) -> Duration {
        let may_diverge = workload.may_diverge_after_recovery();
        let default = match self.sim {
            true if may_diverge || workload.propagates() => Duration::MAX,
            false if may_diverge => Duration::from_secs(2),
            // The nodes cannot diverge again, so a single round of reads suffices.
            _ => Duration::ZERO,
        };
        self.agreement.unwrap_or(default)
    }

    fn summary(
        &self,
        config: &Config,
        fault_plan: &faults::Plan,
        labels: Option<String>,
    ) -> PlanSummary {
        PlanSummary {
            workload: self.workload.clone(),
            target: self.target.to_string(),
            builtin: matches!(self.target, Target::Builtin(_)),
            checker: CheckerOptions {
                consistency_models: self
                    .transactions
                    .models
                    .iter()
                    .map(|model| model.name().to_owned())
                    .collect(),
                allow_duplicates: self.allow_duplicates,
            },
            mode: if self.sim { "sim" } else { "live" }.into(),
            nodes: self.nodes.clone(),
            seed: self.seed.0,
            time_limit_s: self.time_limit.as_secs_f64(),
            rate: match config.rate {
                Rate::PerSecond(rate) => Some(rate),
                Rate::Max => None,
            },
            concurrency: config.concurrency,
            client: self.client.as_ref().map(|path| path.display().to_string()),
            latency: config.network.latency.to_string(),
            topology: config.topology.as_ref().map(|_| self.topology.to_string()),
            labels,
            faults: fault_plan.schedule.faults.len(),
        }
    }

    fn clients(&self) -> usize {
        let workload = workloads::build(&self.workload, &workloads::Options::default());
        let default =
            || Concurrency::PerNode(workload.map_or(1, |workload| workload.clients_per_node()));
        match self.concurrency.unwrap_or_else(default) {
            Concurrency::Clients(count) => count,
            Concurrency::PerNode(per_node) => per_node.saturating_mul(self.nodes.len().max(1)),
        }
    }

    fn check_numbers(&self) -> Result<(), UsageError> {
        match self.rate {
            Rate::PerSecond(rate) if !(rate >= 0.0 && rate.is_finite()) => {
                return Err(UsageError::InvalidRate);
            }
            Rate::Max if self.sim => return Err(UsageError::MaxRateInSimulation),
            // A simulation invokes every operation, however long that takes in wall time.
            Rate::PerSecond(rate)
                if self.sim
                    && rate * self.time_limit.as_secs_f64() > self.engine.max_operations as f64 =>
            {
                return Err(UsageError::TooManyOperations {
                    rate,
                    time_limit: self.time_limit,
                    max: self.engine.max_operations,
                });
            }
            _ => {}
        }
        let max = match self.client {
            Some(_) => MAX_CLIENT_PROGRAMS,
            None => MAX_CLIENTS,
        };
        match self.clients() {
            0 => Err(UsageError::NoClients),
            clients if clients <= max => Ok(()),
            clients => Err(UsageError::TooManyClients {
                clients,
                nodes: self.nodes.len(),
                max,
            }),
        }
    }

    /// Rejects `--trace` unless built-in nodes run live and the run is stored.
    fn check_trace(&self) -> Result<(), UsageError> {
        let Some(format) = self.trace else {
            return Ok(());
        };
        if matches!(self.target, Target::Binary(_)) {
            Err(UsageError::TraceWithProgram(format))
        } else if self.sim {
            Err(UsageError::TraceInSimulation(format))
        } else if self.no_store {
            Err(UsageError::TraceWithoutStore(format))
        } else {
            Ok(())
        }
    }

    fn node_ids(&self) -> Result<Vec<NodeId>, UsageError> {
        if self.nodes.is_empty() {
            return Err(UsageError::NoNodes);
        }
        let mut seen = BTreeSet::new();
        for name in &self.nodes {
            check_node_name(name)?;
            if !seen.insert(name) {
                return Err(UsageError::DuplicateNodeName(name.clone()));
            }
        }
        Ok(self
            .nodes
            .iter()
            .map(|name| NodeId::from(name.as_str()))
            .collect())
    }

    fn resolve_nodes(&self, names: &[NodeId]) -> Result<Nodes, UsageError> {
        match &self.target {
            Target::Builtin(spec) => {
                let entry = nodes::resolve(spec).map_err(UsageError::unresolved)?;
                if self.sim && entry.process_only {
                    return Err(UsageError::ProcessOnlyNode(entry.name));
                }
                // Client programs need the traced driver, which runs only processes.
                if self.sim && self.client.is_none() {
                    return Ok(Nodes::InProcess(spec.clone()));
                }
                let command = builtin::command(spec).map_err(UsageError::unresolved)?;
                let settings = |name: &NodeId| NodeSettings {
                    name: name.clone(),
                    command: command.clone(),
                };
                Ok(Nodes::Processes(names.iter().map(settings).collect()))
            }
            Target::Binary(binary) => {
                let settings = names.iter().map(|name| {
                    let command = binary.command(name.as_str())?;
                    let name = name.clone();
                    Ok(NodeSettings { name, command })
                });
                let unknown_node = binary
                    .programs
                    .keys()
                    .find(|name| !self.nodes.contains(name));
                match unknown_node {
                    Some(name) => Err(UsageError::UnknownNode {
                        name: name.clone(),
                        nodes: self.nodes.clone(),
                    }),
                    None => Ok(Nodes::Processes(
                        settings.collect::<Result<_, UsageError>>()?,
                    )),
                }
            }
        }
    }

    fn resolve_checker(&self) -> Result<Option<Checker>, UsageError> {
        let Some(name) = &self.checker else {
            return Ok(None);
        };
        Ok(Some(Checker {
            name: name.display().to_string(),
            program: resolve_helper("checker", name)?,
            timeout: self.checker_timeout,
        }))
    }

    /// Resolves the command of the client program. Clients share the nodes' `--env`.
    fn resolve_client(&self) -> Result<Option<NodeCommand>, UsageError> {
        let Some(program) = &self.client else {
            return Ok(None);
        };
        if self.workload != "none" {
            return Err(UsageError::ClientWithWorkload(self.workload.clone()));
        }
        Ok(Some(NodeCommand {
            program: resolve_helper("client", program)?,
            env: match &self.target {
                Target::Binary(binary) => binary.env.clone(),
                Target::Builtin(_) => Vec::new(),
            },
            ..NodeCommand::default()
        }))
    }

    fn topology(&self, names: &[NodeId]) -> Result<Topology, UsageError> {
        match &self.topology {
            TopologyChoice::Shape(shape) => {
                let mut rng = self.seed.fork("topology");
                shape
                    .build(names.len(), &mut rng)
                    .map_err(|error| UsageError::invalid("--topology", error))
            }
            TopologyChoice::File(file) => {
                let option = format!("--topology {}", file.path().display());
                let text = file
                    .text()
                    .map_err(|error| UsageError::invalid(&option, error.to_string()))?;
                Topology::from_json(text, names).map_err(|error| UsageError::invalid(option, error))
            }
        }
    }

    fn faults(&self, cluster: &Participants) -> Result<faults::Plan, UsageError> {
        let mut file = faults::ScheduleSpec::default();
        let mut empty_warning = None;
        if let Some(input) = &self.faults {
            let name = input.path().display().to_string();
            let text = input.text().map_err(|error| {
                UsageError::invalid(format!("--faults {name}"), error.to_string())
            })?;
            file = faults::parse(&name, text).map_err(UsageError::unresolved)?;
            empty_warning = file
                .is_empty()
                .then(|| format!("--faults {name}: the schedule is empty and injects no faults"));
        }
        let nemesis = faults::Nemesis::parse_kinds(&self.nemesis.join(","))
            .and_then(|kinds| faults::Nemesis::new(kinds, self.nemesis_interval))
            .map_err(UsageError::unresolved)?;
        let random = faults::RandomOptions {
            nemesis,
            operation_gap: self.rate.max_interval(),
            prefer_crash_points: self.is_simulated_program(),
        };
        let mut plan = faults::resolve_with(&file, &random, cluster, self.seed.child("faults"))
            .map_err(UsageError::unresolved)?;
        plan.warnings.extend(empty_warning.map(Diagnostic::warning));
        Ok(plan)
    }

    fn parse_assertions(&self, workload: &dyn Workload) -> Result<Vec<Assertion>, UsageError> {
        let catalog = metric_catalog(workload);
        let parse = |text: &String| {
            let assertion: Assertion = text
                .parse()
                .map_err(|error| UsageError::invalid("--assert", error))?;
            assertion
                .verify(&catalog)
                .map_err(|error| UsageError::invalid("--assert", error))?;
            Ok(assertion)
        };
        self.effective_assertions().iter().map(parse).collect()
    }
}

/// Resolves the program of `--checker` or `--client`. `role` is the name of the flag.
fn resolve_helper(role: &str, name: &Path) -> Result<PathBuf, UsageError> {
    let current_dir = std::env::current_dir().map_err(UsageError::CurrentDir)?;
    let path = std::env::var_os("PATH");
    let flag = format!("--{role}");
    resolve_program(name.as_os_str(), &current_dir, path.as_deref()).map_err(|error| match error {
        ProgramError::ContainsArguments { lookup, .. } => UsageError::invalid(
            flag,
            format!("{lookup}; a {role} takes no arguments, so wrap the command in a script"),
        ),
        error => UsageError::invalid(flag, error),
    })
}

/// Checks that `name` is safe in file names, JSON and TOML, and cannot be confused with the name
/// of a client or a service.
fn check_node_name(name: &str) -> Result<(), UsageError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    let is_client = name
        .strip_prefix('c')
        .is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit()));
    let is_service = services::all()
        .iter()
        .any(|is_service| is_service.name() == name);
    let reason = if name.is_empty()
        || name.len() > 64
        || !name.bytes().all(is_allowed)
        || name.starts_with('.')
    {
        "expected 1 to 64 letters, digits, `-`, `_` or `.`, not starting with a dot"
    } else if is_client {
        "`c` followed by a number is reserved for clients"
    } else if matches!(name, "nodes" | "services" | "clients") {
        "this word is reserved in fault schedules"
    } else if is_service {
        "a service has this name"
    } else {
        return Ok(());
    };
    let name = swelkie_protocol::text::excerpt(name.as_bytes(), 70);
    Err(UsageError::InvalidNodeName { name, reason })
}

impl Binary {
    /// Resolves the command that starts the node named `node`.
    ///
    /// # Errors
    /// Returns an error if the program or its wrapper does not exist or is not executable.
    pub fn command(&self, node: &str) -> Result<NodeCommand, UsageError> {
        let current_dir = std::env::current_dir().map_err(UsageError::CurrentDir)?;
        let path = std::env::var_os("PATH");
        let program = self.programs.get(node).unwrap_or(&self.program).as_os_str();
        let invalid = |flag: &'static str| move |error| UsageError::invalid(flag, error);
        let (program, wrap) = match self.wrap.split_first() {
            None => {
                let program = resolve_program(program, &current_dir, path.as_deref());
                (program.map_err(invalid("--bin"))?, Vec::new())
            }
            Some((wrapper, rest)) => {
                let wrapper = resolve_program(wrapper, &current_dir, path.as_deref())
                    .map_err(invalid("--wrap"))?;
                let wrapper = std::iter::once(wrapper.into_os_string());
                let program = resolve_wrapped(program, &current_dir, path.as_deref());
                (
                    program.map_err(invalid("--bin"))?,
                    wrapper.chain(rest.iter().cloned()).collect(),
                )
            }
        };
        Ok(NodeCommand {
            program,
            args: (self.args.iter())
                .map(|argument| resolve_argument(argument, &current_dir))
                .collect(),
            env: self.env.clone(),
            cwd: self.cwd.clone(),
            home: self.home,
            wrap,
        })
    }
}
