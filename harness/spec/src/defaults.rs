//! Accessors for the options of a [`RunSpec`], which return an option's default value if it is not
//! set.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::availability::Availability;
use swelkie_checkers::catalog::Source;
use swelkie_checkers::transactions::REPLICATED;
use swelkie_engine::{EngineOptions, Rate, Recovery, RecoveryKind};
use swelkie_faults::{DEFAULT_INTERVAL, FaultKind};
use swelkie_network::{Latency, LatencyShape, node_names};
use swelkie_protocol::Seed;
use swelkie_workloads::registry::{self, TransactionOptions};
use swelkie_workloads::topology::Shape;
use swelkie_workloads::{KeyConfig, Properties};

use crate::options::RunSpec;
use crate::values::{Concurrency, Keep, LatencyDistribution, ModelName, TopologyChoice};

const DEFAULT_NODE_COUNT: usize = 5;

/// The default latency between simulated nodes, which is about the time of a hop in a live run.
///
/// Computation takes no virtual time. Without latency, operations would therefore hardly ever
/// overlap, and a simulation would pass nodes whose races a live run exposes.
const SIMULATED_LATENCY: Duration = Duration::from_micros(200);

/// The workload that generates no operations.
const NO_WORKLOAD: &str = "none";

/// Defines a method for each switch, which is off unless it is set.
macro_rules! switches {
    ($($field:ident),+) => {$(
        #[doc = concat!("Returns `true` if the switch `", stringify!($field), "` is on.")]
        #[must_use]
        pub fn $field(&self) -> bool {
            self.$field == Some(true)
        }
    )+};
}

#[doc(hidden)]
impl RunSpec {
    switches!(
        sim,
        home,
        fifo,
        explore,
        host_network,
        strict,
        no_store,
        no_report,
        no_messages,
        log_stderr,
        log_net_send,
        log_net_recv
    );

    /// Returns the name of the workload, which is `none` if it is not set.
    #[must_use]
    pub fn workload(&self) -> &str {
        self.workload.as_deref().unwrap_or(NO_WORKLOAD)
    }

    /// Returns the properties of the workload with its default options.
    #[must_use]
    pub fn workload_properties(&self) -> Properties {
        registry::properties(self.workload())
    }

    /// Returns `true` if a workload generates operations.
    #[must_use]
    pub fn has_workload(&self) -> bool {
        self.workload() != NO_WORKLOAD
    }

    /// Returns `true` if a workload or a client program generates operations.
    #[must_use]
    pub fn has_operations(&self) -> bool {
        self.has_workload() || self.client.is_some()
    }

    /// Returns `true` if the workload reads every node after the faults have ended.
    #[must_use]
    pub fn has_final_reads(&self) -> bool {
        registry::build(self.workload(), &registry::Options::default())
            .is_ok_and(|workload| workload.final_invocation(0, 0).is_some())
    }

    /// Returns the arguments of the nodes' program.
    #[must_use]
    pub fn args(&self) -> &[OsString] {
        self.args.as_deref().unwrap_or_default()
    }

    /// Returns the name of the system under test for display: the built-in node or the programs.
    #[must_use]
    pub fn target(&self) -> String {
        if let Some(builtin) = &self.builtin {
            return builtin.clone();
        }
        let programs = match self.server() {
            [] => self.bin(),
            servers => servers,
        };
        let paths = programs.iter().map(|each| each.path.display().to_string());
        paths
            .reduce(|all, path| format!("{all} and {path}"))
            .unwrap_or_else(|| "nothing".to_owned())
    }

    /// Returns `sim` or `live`, for display.
    #[must_use]
    pub fn mode(&self) -> &'static str {
        if self.sim() { "sim" } else { "live" }
    }

    /// Returns `true` if the nodes are simulated programs, whose disks and clocks can have faults.
    #[must_use]
    pub fn simulates_programs(&self) -> bool {
        self.sim() && self.has_programs()
    }

    /// Returns `true` if the nodes are the user's programs, and not built in.
    #[must_use]
    pub fn has_programs(&self) -> bool {
        !self.server().is_empty() || !self.bin().is_empty()
    }

    /// Returns the names that `nodes_file` and `nodes` list.
    #[must_use]
    pub fn named_nodes(&self) -> Vec<String> {
        let from_file = self.nodes_file.iter().flat_map(|list| &list.names);
        from_file
            .chain(self.nodes.iter().flatten())
            .cloned()
            .collect()
    }

    /// Returns `true` if an option gives the number of nodes or their names.
    #[must_use]
    pub fn specifies_nodes(&self) -> bool {
        self.node_count.is_some() || self.nodes.is_some() || self.nodes_file.is_some()
    }

    /// Returns the names of the nodes, which are `n0` to `n4` by default.
    #[must_use]
    pub fn nodes(&self) -> Vec<String> {
        let named = self.named_nodes();
        if named.is_empty() {
            node_names(self.node_count.unwrap_or(DEFAULT_NODE_COUNT))
        } else {
            named
        }
    }

    /// Replaces the nodes. The usual names `n0`, `n1`, … are stored as a count.
    pub fn set_nodes(&mut self, names: Vec<String>) {
        self.nodes_file = None;
        if names == node_names(names.len()) {
            self.node_count = Some(names.len());
            self.nodes = None;
        } else {
            self.node_count = None;
            self.nodes = Some(names);
        }
    }

    /// Returns the seed. It is 0 by default, whereas the command line sets a random seed.
    #[must_use]
    pub fn seed(&self) -> Seed {
        self.seed.unwrap_or(Seed(0))
    }

    /// Returns the period during which operations are invoked.
    #[must_use]
    pub fn time_limit(&self) -> Duration {
        self.time_limit.unwrap_or(Duration::from_secs(60))
    }

    /// Returns the rate of operations over all clients.
    #[must_use]
    pub fn rate(&self) -> Rate {
        self.rate
            .unwrap_or_else(|| Rate::PerSecond(self.workload_properties().default_rate))
    }

    /// Returns the rate at which operations are actually invoked, which is zero if there are none.
    #[must_use]
    pub fn operation_rate(&self) -> Rate {
        if self.has_operations() {
            self.rate()
        } else {
            Rate::PerSecond(0.0)
        }
    }

    /// Returns the total number of clients.
    #[must_use]
    pub fn clients(&self) -> usize {
        let concurrency = self
            .concurrency
            .unwrap_or_else(|| Concurrency::PerNode(self.workload_properties().clients_per_node));
        match concurrency {
            Concurrency::Clients(count) => count,
            Concurrency::PerNode(count) => count.saturating_mul(self.frontends().len()),
        }
    }

    /// Returns the neighbor graph, or `None` if the workload sends no `topology` messages.
    #[must_use]
    pub fn topology(&self) -> Option<TopologyChoice> {
        if !self.workload_properties().uses_topology {
            return None;
        }
        Some(self.topology.clone().unwrap_or(Shape::Grid.into()))
    }

    /// Returns the options of the workload and its checker, without the priorities and
    /// sensitivities of values. The `swelkie` crate adds those when it plans the run, because they
    /// depend on the members of the cluster and on the hierarchy of the built-in node, if there is
    /// one.
    #[must_use]
    pub fn workload_options(&self) -> registry::Options {
        let default = registry::Options::default();
        let models = match &self.consistency_models {
            Some(names) => names
                .iter()
                .filter_map(|name| name.isolation_level())
                .collect(),
            None => default.transactions.models,
        };
        registry::Options {
            labels: None,
            keys: KeyConfig {
                count: self.key_count.unwrap_or(default.keys.count),
                max_writes: self.max_writes_per_key.unwrap_or(default.keys.max_writes),
            },
            transactions: TransactionOptions {
                max_length: self
                    .max_txn_length
                    .unwrap_or(default.transactions.max_length),
                models,
                awaits_replication: self.asserts_on(|metric| metric == REPLICATED),
            },
            unique_values: self.unique_values == Some(true),
            no_cas: self.no_cas == Some(true),
            duplicates: self.duplicates,
            fresh_reads: self
                .consistency_models
                .iter()
                .flatten()
                .any(|model| *model == ModelName::Linearizable),
            negative_balances: self.negative_balances.unwrap_or_default(),
            drain_only: self.drain_only == Some(true),
        }
    }

    /// Returns the latency between nodes, which combines `latency` and `latency-dist`.
    #[must_use]
    pub fn latency(&self) -> Latency {
        let mean = match self.latency {
            Some(mean) => mean,
            None if self.sim() => SIMULATED_LATENCY,
            None => Duration::ZERO,
        };
        let shape = match self.latency_dist {
            Some(distribution) => distribution.shape(mean),
            None => LatencyShape::Constant,
        };
        Latency { mean, shape }
    }

    /// Replaces `latency` and `latency-dist`.
    pub fn set_latency(&mut self, latency: Latency) {
        self.latency = Some(latency.mean);
        self.latency_dist = Some(LatencyDistribution::Exact(latency.shape));
    }

    /// Returns the latency of links with a client at either end.
    #[must_use]
    pub fn client_latency(&self) -> Latency {
        self.client_latency.unwrap_or(Latency::ZERO)
    }

    /// Returns the kinds of random faults.
    #[must_use]
    pub fn nemesis(&self) -> &[FaultKind] {
        self.nemesis.as_deref().unwrap_or_default()
    }

    /// Returns the mean time between the starts and ends of random faults.
    #[must_use]
    pub fn nemesis_interval(&self) -> Duration {
        self.nemesis_interval.unwrap_or(DEFAULT_INTERVAL)
    }

    /// Returns the mean duration of a simulated sync. The default is typical of a fast SSD.
    #[must_use]
    pub fn disk_latency(&self) -> Duration {
        self.disk_latency.unwrap_or(Duration::from_micros(200))
    }

    /// Returns the timeout for `init` and `topology`. Planning raises it on a slow network.
    #[must_use]
    pub fn init_timeout(&self) -> Duration {
        self.init_timeout.unwrap_or(Duration::from_secs(10))
    }

    /// Returns the time that nodes have to exit at the end of the run.
    #[must_use]
    pub fn shutdown_timeout(&self) -> Duration {
        self.shutdown_timeout.unwrap_or(RunSpec::SHUTDOWN_TIMEOUT)
    }

    /// The default of [`RunSpec::shutdown_timeout`].
    pub const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

    /// Returns `true` if the run starts any process, and so has a shutdown.
    #[must_use]
    pub fn has_processes(&self) -> bool {
        !self.sim() || self.simulates_programs()
    }

    /// Gives the nodes only a short time to exit, unless the user has chosen one. Many nodes never exit
    /// by themselves, and would use up the whole timeout in each of the lab's many runs.
    pub fn shorten_shutdown(&mut self) {
        if self.has_processes() {
            self.shutdown_timeout
                .get_or_insert(Duration::from_millis(200));
        }
    }

    /// Returns the settings of the recovery phase. Planning raises the timeout on a slow network.
    #[must_use]
    pub fn recovery(&self) -> Recovery {
        Recovery {
            timeout: self.recovery.unwrap_or(Duration::from_secs(10)),
            kind: self.recovery_kind(),
        }
    }

    /// Returns the kind of recovery. It depends on the metrics that have limits, but never on the
    /// numbers in those limits, so that a limit cannot change the figure that it judges.
    fn recovery_kind(&self) -> RecoveryKind {
        // Always wait for the whole recovery time in a simulation without clients. No read can show
        // when the nodes have converged, and virtual time is cheap.
        let must_wait = self.sim() && !self.has_workload() && self.client.is_none();
        if self.recovery_fixed == Some(true) || must_wait || self.limits_traffic() {
            RecoveryKind::Fixed
        } else if self.wants_frequent_reads() && self.has_final_reads() {
            RecoveryKind::Frequent
        } else {
            RecoveryKind::Default
        }
    }

    /// Returns `true` if a limit on messages needs a recovery of fixed length, as in Maelstrom.
    ///
    /// If the phase ended early, a node that gossips on a timer would send fewer messages, and could
    /// meet the limit unfairly. Repeated reads can cost messages, but do not count as operations, so
    /// they could make a node miss it unfairly. A limit that refers to a baseline does not count,
    /// because its run has to be measured as the baseline was.
    fn limits_traffic(&self) -> bool {
        let mut limits = self.assertions().iter();
        limits.any(|limit| limit.metric().source == Source::Traffic && !limit.is_relative())
            && self.has_final_reads()
    }

    /// Returns `true` if the user has asked for a frequent recovery, or limits a time that it measures.
    #[must_use]
    pub fn wants_frequent_reads(&self) -> bool {
        let mut limits = self.assertions().iter();
        self.recovery_frequent == Some(true)
            || limits.any(|limit| limit.metric().source == Source::Reads)
    }

    /// Sets the option for the kind of recovery that the limits imply, so that the kind remains if
    /// the limits are removed.
    pub fn make_recovery_explicit(&mut self) {
        if self.limits_traffic() {
            self.recovery_fixed = Some(true);
        } else if self.recovery_kind() == RecoveryKind::Frequent {
            self.recovery_frequent = Some(true);
        }
    }

    /// Returns the requirements on availability, all of which must hold.
    #[must_use]
    pub fn availability(&self) -> &[Availability] {
        self.availability.as_deref().unwrap_or_default()
    }

    /// Returns `true` if the user has set a limit on a statistic of the whole run: an assertion, or
    /// a share of the operations that must succeed.
    #[must_use]
    pub fn has_limits(&self) -> bool {
        let mut availability = self.availability().iter();
        self.assert.is_some() || availability.any(|each| each.fraction().is_some())
    }

    /// Returns the assertions on metrics, such as `net.servers.msgs-per-op < 20`.
    #[must_use]
    pub fn assertions(&self) -> &[Assertion] {
        self.assert.as_deref().unwrap_or_default()
    }

    /// Returns `true` if there is an assertion on a metric whose name satisfies `is_wanted`.
    #[must_use]
    pub fn asserts_on(&self, is_wanted: impl Fn(&str) -> bool) -> bool {
        self.assertions()
            .iter()
            .any(|assertion| is_wanted(assertion.name()))
    }

    /// Returns `true` if a checker or a model of the user needs the run's records.
    #[must_use]
    pub fn has_own_checks(&self) -> bool {
        self.checker.is_some() || self.model.is_some()
    }

    /// Returns the wall time for which to wait for a checker, or for an answer of a model.
    #[must_use]
    pub fn checker_timeout(&self) -> Duration {
        self.checker_timeout.unwrap_or(Duration::from_secs(60))
    }

    /// Returns `true` if the run continues after a violation of safety. `--checker` implies this,
    /// because the user's checker examines only complete runs.
    #[must_use]
    pub fn run_to_end(&self) -> bool {
        self.run_to_end == Some(true) || self.checker.is_some()
    }

    /// Returns the engine's options, as far as this specification determines them.
    #[must_use]
    pub fn engine_options(&self) -> EngineOptions {
        let default = EngineOptions::default();
        EngineOptions {
            majority_phase: self.availability().contains(&Availability::Majority),
            stops_early: !self.run_to_end(),
            sticky_clients: self.sticky_clients == Some(true),
            maelstrom_timing: self.maelstrom_timing == Some(true),
            wipe: self.wipe == Some(true),
            spares: self.spares.unwrap_or(0),
            restart: self.restart == Some(true),
            storm_limit: self.storm_limit.unwrap_or(default.storm_limit),
            spawn_limit: self.spawn_limit.unwrap_or(default.spawn_limit),
            ..default
        }
    }

    /// Returns the directory in which runs are stored.
    #[must_use]
    pub fn store(&self) -> &Path {
        self.store.as_deref().unwrap_or(Path::new("store"))
    }

    /// Returns the retention policy for the run's records.
    #[must_use]
    pub fn keep(&self) -> Keep {
        self.keep.unwrap_or_default()
    }

    /// Returns the number of queued bytes beyond which the run ends as overloaded.
    #[must_use]
    pub fn queue_limit(&self) -> u64 {
        self.queue_limit.unwrap_or(1 << 30)
    }

    /// Returns the maximum length of a line written by a node, in bytes.
    #[must_use]
    pub fn line_limit(&self) -> usize {
        let bytes = self.line_limit.unwrap_or(64 << 20);
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }

    /// Returns the journal size in bytes beyond which message bodies are omitted.
    #[must_use]
    pub fn journal_limit(&self) -> u64 {
        self.journal_limit.unwrap_or(1 << 30)
    }
}
