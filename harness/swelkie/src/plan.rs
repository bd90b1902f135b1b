//! From options to a plan: names resolved, files read, faults drawn. What is
//! wrong is found here, before any node starts.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::set::Duplicates;
use swelkie_drivers::builtin;
use swelkie_drivers::programs::{
    NodeCommand, NodeSettings, resolve_argument, resolve_program, resolve_wrapped,
};
use swelkie_engine::services::{self, Service};
use swelkie_engine::{Config, JournalConfig, NetworkConfig, Rate};
use swelkie_network::faults::{self, Participants};
use swelkie_nodes::registry as nodes;
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Body, NodeId};
use swelkie_store::catalogue;
use swelkie_store::judge::Demands;
use swelkie_store::report::{CheckerOptions, PlanSummary};
use swelkie_workloads::topology::Topology;
use swelkie_workloads::{Workload, registry as workloads};

use crate::labels;
use crate::options::{Binary, Concurrency, Options, Target, TopologyChoice, UsageError};
use crate::waits::Waits;

/// More clients than this are a mistake.
const MOST_CLIENTS: usize = 1_000_000;

/// A run that can begin.
pub struct Plan {
    /// What was asked for.
    pub options: Options,
    /// What that comes to, for people.
    pub summary: PlanSummary,
    /// The schedule with every target and time resolved, as a file that runs it again.
    pub schedule_toml: String,
    /// The topology, for workloads that have one.
    pub topology: Option<Topology>,
    /// What the user should know though it is not wrong.
    pub warnings: Vec<String>,
    pub(crate) config: Config,
    pub(crate) demands: Demands,
    pub(crate) nodes: Nodes,
    pub(crate) resolution: faults::Plan,
    pub(crate) cluster: Participants,
    pub(crate) header: String,
}

/// How the nodes come to life.
pub(crate) enum Nodes {
    /// As processes, one command per node.
    Processes(Vec<NodeSettings>),
    /// In this process, from this spec.
    InProcess(String),
}

/// What is built before a configuration can be.
struct Parts {
    nodes: Vec<NodeId>,
    workload: Box<dyn Workload>,
    topology: Option<Body>,
    services: Vec<Box<dyn Service>>,
}

impl Options {
    /// Resolves everything.
    ///
    /// # Errors
    /// If anything the user wrote is wrong.
    pub fn plan(&self) -> Result<Plan, UsageError> {
        self.check_numbers()?;
        self.check_trace()?;
        if self.explore && !(self.sim && matches!(self.target, Target::Binary(_))) {
            return Err(UsageError("--explore stops the threads of programs in virtual time: it goes with --sim and --bin".to_owned()));
        }
        let names = self.node_ids()?;
        let options = self.workload_options(&names)?;
        let labels = options.labels.as_ref();
        let labels = labels.map(|labels| labels::Shown(labels).to_string());
        let workload = workloads::build(&self.workload, &options).map_err(|err| err.to_string())?;
        let assertions = self.parse_assertions(&*workload)?;
        let nodes = self.nodes_from(&names)?;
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
        let mut resolution = self.faults(&cluster)?;
        let mut faults = resolution.schedule.faults.iter();
        if let Some(fault) = faults.find(|fault| fault.action.is_virtual())
            && !(self.sim && matches!(self.target, Target::Binary(_)))
        {
            return Err(UsageError(format!(
                "the fault {} is for programs in virtual time: it goes with --sim and --bin",
                fault.name
            )));
        }
        // What the file leaves open is as the options say; the schedule that is
        // written has both.
        let network = &mut resolution.network;
        network.latency.get_or_insert(self.latency);
        network.client_latency.get_or_insert(self.client_latency);
        let header = format!(
            "workload {}, {} nodes, seed {}",
            self.workload,
            names.len(),
            self.seed.0
        );
        let schedule_toml = faults::to_toml(
            &resolution.schedule,
            &resolution.network,
            &cluster,
            &header,
            |_| None,
        );
        let parts = Parts {
            topology: topology.as_ref().map(|topology| topology.body(&names)),
            nodes: names,
            workload,
            services,
        };
        let waits = Waits::of(
            self,
            &*parts.workload,
            &resolution.network,
            topology.as_ref(),
        )?;
        let hasty = waits.warning.clone();
        let config = self.config(parts, &resolution, waits);
        let warnings = resolution.warnings.iter().map(Diagnostic::to_line);
        let warnings = warnings
            .chain(hasty)
            .chain(self.other_conditions())
            .collect();
        Ok(Plan {
            summary: self.summary(&config, &resolution, labels),
            demands: Demands {
                availability: self.availability,
                assertions,
                strict: self.strict,
                live_latency: (!self.sim).then_some(config.network.latency.mean.as_nanos() as u64),
            },
            warnings,
            options: self.clone(),
            schedule_toml,
            topology,
            config,
            nodes,
            resolution,
            cluster,
            header,
        })
    }

    fn workload_options(&self, names: &[NodeId]) -> Result<workloads::Options, UsageError> {
        Ok(workloads::Options {
            labels: self.labels.resolve(&self.workload, &self.target, names)?,
            keys: self.keys,
            transactions: self.transactions.clone(),
            unique_values: self.unique_values,
            duplicates: if self.allow_duplicates {
                Duplicates::Allow
            } else {
                Duplicates::Forbid
            },
        })
    }

    /// What the engine is told.
    fn config(&self, parts: Parts, resolution: &faults::Plan, waits: Waits) -> Config {
        let network = &resolution.network;
        let standing = network.standing.iter();
        let standing = standing.map(|standing| (standing.links.clone(), standing.fault.clone()));
        let agreement = self.agreement(&*parts.workload);
        let logs_net = self.log_net_send || self.log_net_recv;
        Config {
            concurrency: self.clients(),
            nodes: parts.nodes,
            workload: parts.workload,
            topology: parts.topology,
            services: parts.services,
            seed: self.seed,
            time_limit: self.time_limit,
            rate: self.rate,
            init_timeout: waits.init,
            rpc_timeout: waits.reply,
            recovery: waits.recovery,
            agreement,
            network: NetworkConfig {
                latency: network.latency.unwrap_or(self.latency),
                client_latency: network.client_latency.unwrap_or(self.client_latency),
                always: standing.collect(),
            },
            schedule: resolution.schedule.clone(),
            options: self.engine,
            journal: JournalConfig {
                messages: (self.journal_messages && !self.no_store) || logs_net,
                history: !self.no_store,
                body_limit: self.journal_limit,
            },
        }
    }

    /// How long the nodes must go on agreeing. Virtual time costs little: there all is seen,
    /// and counted, that the reference waits for.
    fn agreement(&self, workload: &dyn Workload) -> Duration {
        let falls = workload.may_fall_out_of_agreement();
        let usual = match self.sim {
            true if falls || workload.spreads() => Duration::MAX,
            false if falls => Duration::from_secs(2),
            // What was read once says it all.
            _ => Duration::ZERO,
        };
        self.agreement.unwrap_or(usual)
    }

    /// What the run comes to, for people.
    fn summary(
        &self,
        config: &Config,
        resolution: &faults::Plan,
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
            rate: match self.rate {
                Rate::PerSecond(rate) => Some(rate),
                Rate::Max => None,
            },
            concurrency: config.concurrency,
            latency: config.network.latency.to_string(),
            topology: config.topology.as_ref().map(|_| self.topology.to_string()),
            labels,
            faults: resolution.schedule.faults.len(),
        }
    }

    fn clients(&self) -> usize {
        let workload = workloads::build(&self.workload, &workloads::Options::default());
        let usual = || Concurrency::PerNode(workload.map_or(1, |one| one.clients_per_node()));
        match self.concurrency.unwrap_or_else(usual) {
            Concurrency::Clients(count) => count,
            Concurrency::PerNode(each) => each.saturating_mul(self.nodes.len().max(1)),
        }
    }

    fn check_numbers(&self) -> Result<(), UsageError> {
        let refuse = |text: &str| Err(UsageError(text.to_owned()));
        match self.rate {
            Rate::PerSecond(rate) if !(rate >= 0.0 && rate.is_finite()) => {
                return refuse("--rate wants operations per second, or `max`");
            }
            Rate::Max if self.sim => {
                return refuse(
                    "--rate max does not go with --sim: virtual time stands still while clients are free; name a number, such as --rate 10000",
                );
            }
            // In virtual time every operation takes place, however long that takes.
            Rate::PerSecond(rate)
                if self.sim
                    && rate * self.time_limit.as_secs_f64()
                        > self.engine.most_operations as f64 =>
            {
                return Err(UsageError(format!(
                    "--rate {rate} for {} comes to {:.0} operations, and a run keeps all of them in memory: {} at most; take a lower --rate or a shorter --time-limit",
                    exact_duration(self.time_limit),
                    rate * self.time_limit.as_secs_f64(),
                    self.engine.most_operations
                )));
            }
            _ => {}
        }
        match self.clients() {
            0 => refuse(
                "--concurrency wants at least one client: a number, or `2n` for two per node",
            ),
            1..=MOST_CLIENTS => Ok(()),
            more => Err(UsageError(format!(
                "--concurrency comes to {more} clients for {} nodes; {MOST_CLIENTS} are the most",
                self.nodes.len()
            ))),
        }
    }

    /// Only built-in nodes know their spans, and only time that passes can be measured.
    fn check_trace(&self) -> Result<(), UsageError> {
        let Some(format) = self.trace else {
            return Ok(());
        };
        let why = if matches!(self.target, Target::Binary(_)) {
            "does not go with --bin: it shows the spans that built-in nodes have in them; to see inside a program of your own start it under a profiler: --wrap 'perf record -g'"
        } else if self.sim {
            "does not go with --sim: in virtual time nothing takes any time; leave out --sim"
        } else if self.no_store {
            "does not go with --no-store: it is written to the run's directory; leave out --no-store"
        } else {
            return Ok(());
        };
        Err(UsageError(format!("--trace {format} {why}")))
    }

    fn node_ids(&self) -> Result<Vec<NodeId>, UsageError> {
        if self.nodes.is_empty() {
            return Err(UsageError(
                "there must be at least one node: --node-count 1".to_owned(),
            ));
        }
        let mut seen = BTreeSet::new();
        for name in &self.nodes {
            check_node_name(name)?;
            if !seen.insert(name) {
                return Err(UsageError(format!(
                    "--nodes names {name} twice; every node needs a name of its own"
                )));
            }
        }
        Ok(self
            .nodes
            .iter()
            .map(|name| NodeId::from(name.as_str()))
            .collect())
    }

    fn nodes_from(&self, names: &[NodeId]) -> Result<Nodes, UsageError> {
        match &self.target {
            Target::Builtin(spec) => {
                let entry = nodes::resolve(spec).map_err(|err| err.to_string())?;
                if self.sim && entry.process_only {
                    return Err(UsageError(format!(
                        "--sim does not go with --builtin {}: its nodes share a real file under a real lock, and a simulation has neither; leave out --sim",
                        entry.name
                    )));
                }
                if self.sim {
                    return Ok(Nodes::InProcess(spec.clone()));
                }
                let command = builtin::command(spec).map_err(|err| err.to_string())?;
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
                let stranger = binary
                    .programs
                    .keys()
                    .find(|name| !self.nodes.contains(name));
                match stranger {
                    Some(name) => Err(UsageError(format!(
                        "--bin {name}=…: there is no node {name}; the nodes are {}",
                        self.nodes.join(", ")
                    ))),
                    None => Ok(Nodes::Processes(
                        settings.collect::<Result<_, UsageError>>()?,
                    )),
                }
            }
        }
    }

    fn topology(&self, names: &[NodeId]) -> Result<Topology, UsageError> {
        match &self.topology {
            TopologyChoice::Shape(shape) => {
                let mut rng = self.seed.fork("topology");
                shape
                    .build(names.len(), &mut rng)
                    .map_err(|err| UsageError(format!("--topology: {err}")))
            }
            TopologyChoice::File(file) => {
                let shown = file.path().display();
                let text = file
                    .text()
                    .map_err(|err| format!("--topology {shown}: {err}"))?;
                Topology::from_lists(text, names)
                    .map_err(|err| UsageError(format!("--topology {shown}: {err}")))
            }
        }
    }

    fn faults(&self, cluster: &Participants) -> Result<faults::Plan, UsageError> {
        let mut file = faults::File::empty();
        let mut empty = None;
        if let Some(input) = &self.faults {
            let name = input.path().display().to_string();
            let text = input
                .text()
                .map_err(|err| format!("--faults {name}: {err}"))?;
            file = faults::parse(&name, text).map_err(|err| err.to_string())?;
            empty = file
                .is_empty()
                .then(|| format!("--faults {name}: the schedule is empty and injects no faults"));
        }
        file.add_nemesis(&self.nemesis.join(","), self.nemesis_interval)
            .map_err(|err| err.to_string())?;
        file.set_operation_gap(self.rate.longest_gap());
        let mut plan = faults::resolve(&file, cluster, self.seed.child("faults"))
            .map_err(|err| err.to_string())?;
        plan.warnings.extend(empty.map(Diagnostic::warning));
        Ok(plan)
    }

    fn parse_assertions(&self, workload: &dyn Workload) -> Result<Vec<Assertion>, UsageError> {
        let catalogue = catalogue(workload);
        let parse = |text: &String| {
            let assertion: Assertion = text.parse().map_err(|err| format!("--assert: {err}"))?;
            assertion
                .verify(&catalogue)
                .map_err(|err| format!("--assert: {err}"))?;
            Ok(assertion)
        };
        let parsed: Result<_, String> = self.conditions().iter().map(parse).collect();
        Ok(parsed?)
    }
}

/// Names become parts of file names, JSON and TOML, and must not look like a
/// client's or a service's.
fn check_node_name(name: &str) -> Result<(), UsageError> {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    let client = name
        .strip_prefix('c')
        .is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_digit()));
    let service = services::all().iter().any(|service| service.name() == name);
    let why = if name.is_empty()
        || name.len() > 64
        || !name.bytes().all(plain)
        || name.starts_with('.')
    {
        "a node's name has 1 to 64 letters, digits, `-`, `_` and `.`, and does not begin with a dot"
    } else if client {
        "c and a number names a client"
    } else if matches!(name, "nodes" | "services" | "clients") {
        "schedules use that word for all of a kind"
    } else if service {
        "that is the name of a service"
    } else {
        return Ok(());
    };
    let shown = swelkie_protocol::text::excerpt(name.as_bytes(), 70);
    Err(UsageError(format!(
        "`{shown}` cannot be a node's name: {why}; n0, n1, … are usual"
    )))
}

impl Binary {
    /// What a node's process is started with.
    ///
    /// # Errors
    /// If there is no such program, or the system cannot start it.
    pub fn command(&self, node: &str) -> Result<NodeCommand, UsageError> {
        let here = std::env::current_dir()
            .map_err(|err| UsageError(format!("the current directory: {err}")))?;
        let path = std::env::var_os("PATH");
        let program = self.programs.get(node).unwrap_or(&self.program).as_os_str();
        let usage = |flag: &'static str| move |err| UsageError(format!("{flag}: {err}"));
        let (program, wrap) = match self.wrap.split_first() {
            None => {
                let program = resolve_program(program, &here, path.as_deref());
                (program.map_err(usage("--bin"))?, Vec::new())
            }
            Some((wrapper, rest)) => {
                let wrapper =
                    resolve_program(wrapper, &here, path.as_deref()).map_err(usage("--wrap"))?;
                let wrapper = std::iter::once(wrapper.into_os_string());
                let program = resolve_wrapped(program, &here, path.as_deref());
                (
                    program.map_err(usage("--bin"))?,
                    wrapper.chain(rest.iter().cloned()).collect(),
                )
            }
        };
        Ok(NodeCommand {
            program,
            args: (self.args.iter())
                .map(|argument| resolve_argument(argument, &here))
                .collect(),
            env: self.env.clone(),
            cwd: self.cwd.clone(),
            home: self.home,
            wrap,
        })
    }
}
