//! A builder for the most common options.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use swelkie_engine::Rate;
use swelkie_faults::FaultKind;
use swelkie_network::Latency;
use swelkie_protocol::Seed;

use crate::options::RunSpec;
use crate::values::{Concurrency, Faults, NodePath, TopologyChoice, Variable};

impl RunSpec {
    /// Starts a specification of the workload with this name, such as `broadcast`.
    /// `swelkie list workloads` lists the names, and the messages that a node must answer.
    ///
    /// The defaults are those of the command line: five nodes in a grid, and five operations per
    /// second (100 for `bank`) for one minute, without faults. Only the seed differs: it is 0.
    pub fn builder(workload: impl Into<String>) -> RunSpecBuilder {
        RunSpecBuilder(RunSpec {
            workload: Some(workload.into()),
            ..RunSpec::default()
        })
    }
}

/// A builder of a [`RunSpec`]. Options without a method are set as fields of the result.
#[derive(Clone, Debug)]
#[must_use]
pub struct RunSpecBuilder(RunSpec);

impl RunSpecBuilder {
    /// Runs `program` on every node. It is a path, or a name to look up in `PATH`.
    pub fn bin(mut self, program: impl Into<PathBuf>) -> Self {
        self.0.bin = Some(vec![NodePath::new(program)]);
        self
    }

    /// Runs the server `program` on every node. This requires [`sim`](Self::sim), and makes
    /// [`bin`](Self::bin) the server's adapter, which passes client requests on to it.
    pub fn server(mut self, program: impl Into<PathBuf>) -> Self {
        self.0.server = Some(vec![NodePath::new(program)]);
        self
    }

    /// Adds arguments for the nodes' program.
    pub fn args(mut self, args: impl IntoIterator<Item = impl Into<OsString>>) -> Self {
        let all = self.0.args.get_or_insert_default();
        all.extend(args.into_iter().map(Into::into));
        self
    }

    /// Adds a variable to the nodes' environment.
    pub fn env(mut self, key: impl Into<OsString>, value: impl Into<OsString>) -> Self {
        let variables = self.0.env.get_or_insert_default();
        variables.push(Variable::new(key, value));
        self
    }

    /// Runs a built-in node, such as `flood` or `flood-retry:retry=50ms`.
    pub fn builtin(mut self, node: impl Into<String>) -> Self {
        self.0.builtin = Some(node.into());
        self
    }

    /// Chooses between simulation in virtual time and a live run, which is the default.
    pub fn sim(mut self, sim: bool) -> Self {
        self.0.sim = Some(sim);
        self
    }

    /// Sets the number of nodes, which are named `n0`, `n1`, ….
    pub fn node_count(mut self, count: usize) -> Self {
        self.0.node_count = Some(count);
        self
    }

    /// Sets the period during which operations are invoked.
    pub fn time_limit(mut self, limit: Duration) -> Self {
        self.0.time_limit = Some(limit);
        self
    }

    /// Sets the mean number of operations per second, over all clients.
    pub fn rate(mut self, per_second: f64) -> Self {
        self.0.rate = Some(Rate::PerSecond(per_second));
        self
    }

    /// Sets the number of clients.
    pub fn concurrency(mut self, concurrency: Concurrency) -> Self {
        self.0.concurrency = Some(concurrency);
        self
    }

    /// Sets the neighbor graph that is sent in `topology` messages.
    pub fn topology(mut self, topology: impl Into<TopologyChoice>) -> Self {
        self.0.topology = Some(topology.into());
        self
    }

    /// Sets the one-way latency between nodes, and between nodes and services.
    pub fn latency(mut self, latency: Latency) -> Self {
        self.0.set_latency(latency);
        self
    }

    /// Makes each link deliver in order and at most once, as TCP does.
    pub fn fifo(mut self) -> Self {
        self.0.fifo = Some(true);
        self
    }

    /// Injects random faults of these kinds.
    pub fn nemesis(mut self, kinds: impl IntoIterator<Item = FaultKind>) -> Self {
        self.0.nemesis = Some(kinds.into_iter().collect());
        self
    }

    /// Sets the mean time between the starts and ends of random faults.
    pub fn nemesis_interval(mut self, interval: Duration) -> Self {
        self.0.nemesis_interval = Some(interval);
        self
    }

    /// Injects the faults of a [`ScheduleSpec`](swelkie_faults::ScheduleSpec), or of a TOML
    /// [`InputFile`](crate::InputFile).
    pub fn faults(mut self, faults: impl Into<Faults>) -> Self {
        self.0.faults = Some(faults.into());
        self
    }

    /// Sets the seed of every random choice.
    pub fn seed(mut self, seed: u64) -> Self {
        self.0.seed = Some(Seed(seed));
        self
    }

    /// Adds a condition on a metric, such as `net.servers.msgs-per-op < 20`.
    pub fn assert(mut self, condition: impl Into<String>) -> Self {
        let text: String = condition.into();
        self.0.assert.get_or_insert_default().push(text.into());
        self
    }

    /// Sets the time that the nodes have to recover after the faults end.
    pub fn recovery(mut self, timeout: Duration) -> Self {
        self.0.recovery = Some(timeout);
        self
    }

    /// Sets the directory in which runs are stored, instead of `store`.
    pub fn store(mut self, directory: impl Into<PathBuf>) -> Self {
        self.0.store = Some(directory.into());
        self
    }

    /// Does not store the run. Programs still get a temporary directory to work in.
    pub fn no_store(mut self) -> Self {
        self.0.no_store = Some(true);
        self
    }

    /// Returns the specification.
    #[must_use]
    pub fn build(self) -> RunSpec {
        self.0
    }
}
