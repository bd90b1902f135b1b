//! Draws the specification of each run of a hunt (swarm testing: Groce et al., ISSTA 2012).
//!
//! ```text
//!   seed ───────────────┐
//!   profile ────────────┼─► draw ─► RunSpec, with a fault schedule
//!   the user's RunSpec ─┘
//! ```
//!
//! | module | draws |
//! |---|---|
//! | `scenario` | one pattern of faults that has the run to itself, or none |
//! | `load` | the length of the run, its clients and its latency |
//! | `mix` | the kinds of fault |
//! | `schedule`, `disk`, `services`, `tiers`, `operator` | the times, triggers and targets of the faults |
//!
//! Drawing is a pure function, so a seed means the same run for any `--jobs` and `--shard`. All
//! times are in seconds, and are multiples of the node's [time scale](Profile::time_scale).
//!
//! A correct node must pass every run. Conditions that outlast the final heal (latency and disk
//! latency) therefore stay far below the time scale, link faults spare clients other than adapters,
//! clock rates stay within 5%, no fault wipes a disk, and only one node is corrupted.

mod disk;
mod load;
mod mix;
mod operator;
mod random;
mod scenario;
mod schedule;
mod services;
#[cfg(test)]
mod tests;
mod tiers;

use std::time::Duration;

use rand::RngExt as _;
use swelkie_checkers::availability::Availability;
use swelkie_engine::Rate;
use swelkie_faults::FaultKind;
use swelkie_faults::format::FaultTable;
use swelkie_network::{LatencyShape, node_names};
use swelkie_protocol::{Rng, Seed};
use swelkie_spec::{Concurrency, Key, LatencyDistribution, RunSpec};
use swelkie_workloads::Keys;

use self::load::{Load, Shape};
use self::mix::Mix;
use self::random::{log_uniform, pick_weighted, round_time};
use self::scenario::Scenario;
use self::schedule::{MAX_CLOCK_STEP, ScheduleBuilder, Setting};
use super::profile::{BACKLOG_OPERATIONS, FailedRun, Profile};

/// The options whose defaults a hunt replaces.
pub const DRAWN_OPTIONS: [Key; 16] = [
    Key::NodeCount,
    Key::TimeLimit,
    Key::Rate,
    Key::Concurrency,
    Key::StickyClients,
    Key::RpcTimeout,
    Key::KeyCount,
    Key::MaxWritesPerKey,
    Key::MaxTxnLength,
    Key::Latency,
    Key::LatencyDist,
    Key::ClientLatency,
    Key::NemesisInterval,
    Key::DiskLatency,
    Key::Recovery,
    Key::Agreement,
];

/// Returns `true` if a hunt injects this kind of fault only when `--nemesis` names it.
///
/// A new kind also needs a weight in one of the tables in `mix.rs`.
fn is_opt_in(kind: FaultKind) -> bool {
    match kind {
        FaultKind::Stop
        | FaultKind::Latency
        | FaultKind::Bandwidth
        | FaultKind::DiskError
        | FaultKind::Corrupt => true,
        FaultKind::Partition
        | FaultKind::OneWay
        | FaultKind::Hold
        | FaultKind::Loss
        | FaultKind::Duplicate
        | FaultKind::Reorder
        | FaultKind::Reset
        | FaultKind::Slow
        | FaultKind::Kill
        | FaultKind::Pause
        | FaultKind::Restart
        | FaultKind::Power
        | FaultKind::Clock
        | FaultKind::Operator => false,
    }
}

/// The usual number of nodes, which is the smallest that tolerates a failure.
const SMALL_CLUSTER: usize = 3;
const LARGE_CLUSTER: usize = 5;
/// The other numbers of nodes, whose quorums are special cases. They take turns in every tenth seed.
const UNUSUAL_CLUSTERS: [usize; 3] = [4, 7, 2];

/// Returns the probability of a large cluster, which doubles the cost of a run.
fn large_cluster_chance(shape: Shape) -> f64 {
    match shape {
        // These scenarios leave a node with some peers, but too few for a quorum.
        Shape::Scenario(Scenario::Bridge { .. } | Scenario::Flapping { .. }) => 0.2,
        Shape::Scenario(_) => 0.04,
        Shape::Steady | Shape::Brief | Shape::Burst | Shape::Bulk | Shape::LongOutage => 0.15,
        Shape::Contention => 0.0,
    }
}

/// The probability that a run of simulated programs also preempts their threads (`--explore`).
const EXPLORE_CHANCE: f64 = 0.1;

/// A stage of a hunt. The simple stages come first, so that the first failure is easy to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// One run without faults.
    FaultFree,
    /// The profiling run that has failed, if any.
    Profiling,
    /// One run with a single fault.
    Single(FaultKind),
    /// Any number of runs, each with its own configuration.
    Swarm,
}

impl Stage {
    /// Returns the name of the stage in the results table.
    pub(super) fn name(self) -> String {
        match self {
            Stage::FaultFree => "fault-free".to_owned(),
            Stage::Profiling => "profiling".to_owned(),
            Stage::Single(kind) => format!("one {kind}"),
            Stage::Swarm => "swarm".to_owned(),
        }
    }
}

/// One drawn run.
pub(super) struct Draw {
    /// The user's options, completed with the drawn options, the faults and the seed.
    pub spec: RunSpec,
    /// The enabled kinds of fault on nodes and on the links between them.
    pub kinds: Vec<FaultKind>,
    /// `true` if the run has a fault between nodes and services.
    pub has_service_fault: bool,
    /// The name of the scenario or the shape of the run, for display.
    pub pattern: &'static str,
}

/// The inputs that all runs of a hunt are drawn from.
#[derive(Clone, Copy)]
pub(super) struct Swarm<'a> {
    /// The user's options, which every run keeps. `sim` must be set.
    pub given: &'a RunSpec,
    pub profile: &'a Profile,
}

impl Swarm<'_> {
    /// Returns the stages that apply to the user's options.
    pub(super) fn stages(self) -> Vec<Stage> {
        let available = self.available_kinds(self.nodes(SMALL_CLUSTER).len());
        let mut stages = vec![Stage::FaultFree, Stage::Profiling];
        for kind in [FaultKind::Kill, FaultKind::Partition] {
            if available.contains(&kind) {
                stages.push(Stage::Single(kind));
            }
        }
        stages.push(Stage::Swarm);
        stages
    }

    /// Draws the run with `seed`. Changing the order of the draws changes the meaning of every
    /// seed.
    pub(super) fn draw(self, stage: Stage, seed: u64) -> Draw {
        if stage == Stage::Profiling
            && let Some(failed) = &self.profile.failed_run
        {
            return self.repeat(failed);
        }

        let rng = &mut Seed(seed).fork("swarm");
        let load = self.draw_load(stage, rng);
        let mut nodes = self.draw_nodes(stage, seed, load.shape, rng);
        if load.shape == Shape::Contention {
            return self.draw_contention(seed, &load, nodes.len(), rng);
        }

        let operator = self.draw_operator(stage, seed, &mut nodes);
        let setting = self.setting(&nodes, &load);
        let mix = match &operator {
            Some(operator) if operator.is_alone => Mix::default(),
            _ => self.draw_mix(stage, &setting, rng),
        };

        let pattern = match (stage, &operator) {
            (Stage::FaultFree | Stage::Profiling | Stage::Single(_), _) => "simple",
            (Stage::Swarm, Some(operator)) if operator.is_alone => "operator",
            (Stage::Swarm, _) => load.shape.name(),
        };

        let mut spec = self.draw_options(stage, &load, &mix, nodes.len(), rng);
        spec.seed = Some(Seed(seed));

        let mut kinds = mix.kinds();
        let service_fault = self.draw_service_fault(stage, seed, &setting);
        let has_service_fault = service_fault.is_some();

        let mut extra_faults = Vec::from_iter(service_fault);
        if stage == Stage::Swarm {
            extra_faults.extend(tiers::draw_faults(seed, &setting, self.given));
        }
        if let Some(operator) = operator {
            spec.spares = (operator.spares > 0).then_some(operator.spares);
            kinds.push(FaultKind::Operator);
            extra_faults.extend(operator.draw_faults(&setting));
        }

        if kinds.is_empty() && extra_faults.is_empty() {
            return Draw {
                spec,
                kinds,
                has_service_fault,
                pattern,
            };
        }

        if self.given.faults.is_some() {
            // A run has only one schedule. To keep the user's, add the drawn kinds as `--nemesis`.
            spec.nemesis = Some(kinds.clone());
            spec.nemesis_interval = Some(self.draw_nemesis_interval(rng));
        } else {
            let mut builder = ScheduleBuilder::new(rng, Seed(seed), setting);
            for fault in extra_faults {
                builder.include(fault);
            }
            let schedule = match stage {
                Stage::Single(kind) => builder.single(kind),
                _ => builder.random(&mix, self.gap()),
            };
            spec.faults = Some(schedule.into());
        }
        Draw {
            spec,
            kinds,
            has_service_fault,
            pattern,
        }
    }

    /// Returns a profiling run, with the time to recover that any other run gets.
    fn repeat(self, failed: &FailedRun) -> Draw {
        let load = Load {
            time_limit: failed.spec.time_limit().as_secs_f64(),
            ..self.simple_load(1.0)
        };
        let recovery = round_time(self.recovery(&load, &Mix::default()));
        let repeated = RunSpec {
            recovery: Some(self.given.recovery.unwrap_or(recovery)),
            ..failed.spec.clone()
        };
        Draw {
            spec: RunSpec {
                nemesis: None,
                nemesis_interval: None,
                ..repeated.or(self.given)
            },
            kinds: failed.kinds.clone(),
            has_service_fault: false,
            pattern: "profiling",
        }
    }

    /// Draws a run without faults, which would only take time from the operations.
    fn draw_contention(self, seed: u64, load: &Load, node_count: usize, rng: &mut Rng) -> Draw {
        let mut spec = self.draw_options(Stage::Swarm, load, &Mix::default(), node_count, rng);
        spec.seed = Some(Seed(seed));
        Draw {
            spec,
            kinds: Vec::new(),
            has_service_fault: false,
            pattern: load.shape.name(),
        }
    }

    /// Draws a fault between nodes and services. Such a fault needs a schedule, so a run that keeps
    /// the user's schedule has none.
    fn draw_service_fault(self, stage: Stage, seed: u64, setting: &Setting) -> Option<FaultTable> {
        if stage != Stage::Swarm || self.given.faults.is_some() {
            return None;
        }
        services::draw_fault(seed, setting, self.given.nemesis.as_deref())
    }

    /// Returns the user's options, completed with drawn options but not yet with faults.
    fn draw_options(
        self,
        stage: Stage,
        load: &Load,
        mix: &Mix,
        node_count: usize,
        rng: &mut Rng,
    ) -> RunSpec {
        let mut drawn = self.base_options(load, mix);
        drawn.node_count = Some(node_count);
        if stage == Stage::Swarm {
            self.vary_options(&mut drawn, load, rng);
        }
        if self.profile.overrides_latency {
            drawn.latency = None;
            drawn.latency_dist = None;
        }
        let mut spec = self.given.or(&drawn);
        spec.drop_unused(|key| !self.given.is_set(key));

        // The drawn faults replace `--nemesis`. The kinds that need a second node stay there, so
        // that the run warns about them.
        spec.nemesis_interval = None;
        if let Some(named) = &mut spec.nemesis {
            named.retain(|kind| node_count == 1 && !kind.targets_processes());
        }
        spec
    }

    /// Returns the user's time between faults, or else draws one of a few time scales.
    fn draw_nemesis_interval(self, rng: &mut Rng) -> Duration {
        let seconds = self
            .gap()
            .unwrap_or_else(|| self.scale() * log_uniform(rng, 1.0, 6.0));
        round_time(seconds)
    }

    /// Returns the node's time scale.
    fn scale(self) -> f64 {
        self.stretch(self.profile.time_scale)
    }

    /// Returns the node's [message scale](Profile::message_scale).
    fn message_scale(self) -> f64 {
        self.stretch(self.profile.message_scale)
    }

    /// Returns the node's [operation scale](Profile::operation_scale).
    fn operation_scale(self) -> f64 {
        self.stretch(self.profile.operation_scale())
    }

    /// Returns `scale` in seconds, or more if the user has set a high latency.
    fn stretch(self, scale: Duration) -> f64 {
        let latency = self.given.latency.unwrap_or_default();
        let latency = latency.max(self.profile.scheduled_latency);
        scale.max(latency * 4).as_secs_f64()
    }

    /// Returns the unit of the length of a run.
    ///
    /// The number of faults that fit into a run follows the time scale, but the cost of a run follows
    /// the number of heartbeats. Where the two differ, their geometric mean is a compromise.
    fn pace(self) -> f64 {
        (self.scale() * self.operation_scale()).sqrt()
    }

    /// Returns the time between faults, if the user chose it.
    fn gap(self) -> Option<f64> {
        self.given
            .nemesis_interval
            .as_ref()
            .map(Duration::as_secs_f64)
    }

    /// Returns the names of the user's nodes, or else of `default_count` members and the spares.
    fn nodes(self, default_count: usize) -> Vec<String> {
        let named = self.given.named_nodes();
        if named.is_empty() {
            let spares = self.given.spares.unwrap_or(0);
            node_names(
                self.given
                    .node_count
                    .unwrap_or(default_count.saturating_add(spares)),
            )
        } else {
            named
        }
    }

    /// Returns the kinds of fault that a [`Mix`] can have.
    fn available_kinds(self, node_count: usize) -> Vec<FaultKind> {
        FaultKind::ALL
            .into_iter()
            .filter(|&kind| kind != FaultKind::Operator)
            .filter(|kind| match &self.given.nemesis {
                Some(named) => named.contains(kind),
                None => {
                    !is_opt_in(*kind)
                        && !self.is_ruled_out_by_fifo(*kind)
                        && (*kind != FaultKind::Reset || self.profile.has_connections)
                }
            })
            .filter(|kind| self.given.simulates_programs() || !kind.requires_simulation())
            .filter(|kind| node_count > 1 || kind.targets_processes())
            .collect()
    }

    /// Returns `true` if the links keep their order, and `kind` is meant to break that order.
    fn is_ruled_out_by_fifo(self, kind: FaultKind) -> bool {
        self.given.fifo() && matches!(kind, FaultKind::Duplicate | FaultKind::Reorder)
    }

    fn setting<'s>(&'s self, nodes: &'s [String], load: &Load) -> Setting<'s> {
        let quorum = self.given.quorum(nodes);
        let groups = quorum.groups();
        Setting {
            profile: self.profile,
            nodes,
            groups: groups
                .map(|group| group.iter().map(|&node| nodes[node].clone()).collect())
                .collect(),
            shape: load.shape,
            scale: load.fault_scale,
            time_limit: load.time_limit,
            orders_operations: self.hints().orders_operations,
            has_final_reads: self.given.has_final_reads(),
            has_disk: self.given.simulates_programs() && !self.profile.is_diskless,
        }
    }

    /// Returns the names of the nodes. The swarm stage occasionally draws another number of them,
    /// unless the user's options may depend on that number.
    fn draw_nodes(self, stage: Stage, seed: u64, shape: Shape, rng: &mut Rng) -> Vec<String> {
        if stage != Stage::Swarm || self.may_name_nodes() {
            return self.nodes(SMALL_CLUSTER);
        }

        let is_large = rng.random_bool(large_cluster_chance(shape));
        let unusual = UNUSUAL_CLUSTERS[(seed / 10) as usize % UNUSUAL_CLUSTERS.len()];
        // A bridge has a node on each side, a corrupted node needs a quorum to repair it, and two
        // nodes have no majority without one of them.
        let needs_three = matches!(shape, Shape::Scenario(Scenario::Bridge { .. }))
            || self.given.nemesis().contains(&FaultKind::Corrupt)
            || self.given.availability().contains(&Availability::Majority);
        let count = if seed % 10 == 9 && (unusual > SMALL_CLUSTER || !needs_three) {
            unusual
        } else if is_large {
            LARGE_CLUSTER
        } else {
            SMALL_CLUSTER
        };
        self.nodes(count)
    }

    /// Returns `true` if files or roles may fit only one number of nodes.
    fn may_name_nodes(self) -> bool {
        self.given.faults.is_some() || self.given.topology.is_some() || self.given.names_nodes()
    }

    fn draw_mix(self, stage: Stage, run: &Setting, rng: &mut Rng) -> Mix {
        match stage {
            Stage::FaultFree | Stage::Profiling => Mix::default(),
            Stage::Single(kind) => Mix {
                series: vec![kind],
                ..Mix::default()
            },
            Stage::Swarm => Mix::draw(&self.available_kinds(run.nodes.len()), run, rng),
        }
    }

    /// Returns the shortest time for recovery that any run allows.
    pub(super) fn min_recovery(self) -> f64 {
        (20.0 * self.scale()).max(10.0)
    }

    /// Returns the time that a correct node may need to recover from the faults of `mix`.
    fn recovery(self, load: &Load, mix: &Mix) -> f64 {
        let scale = self.scale();
        let mut recovery = (50.0 * self.pace()).max(self.min_recovery());
        // Retries with exponential backoff can pause for about as long as the faults have lasted.
        recovery += 2.0 * load.time_limit;

        // Under other faults, a value may need several retries, or one on each of several hops. A
        // node that sends batches of a limited size needs more time for a larger backlog.
        let backlogs = load.rate * load.time_limit / BACKLOG_OPERATIONS;
        recovery += (5.0 + 3.0 * backlogs) * self.profile.recovery_time.as_secs_f64();

        if mix.conditions.contains(&FaultKind::Clock) {
            // A retry that is due at a time of day is late if the clock has stepped back.
            recovery += MAX_CLOCK_STEP * scale;
        }
        recovery
    }

    /// Returns the options that follow from the load, in every stage.
    fn base_options(self, load: &Load, mix: &Mix) -> RunSpec {
        let mut options = RunSpec {
            time_limit: Some(round_time(load.time_limit)),
            rate: Some(Rate::PerSecond(load.rate)),
            latency: Some(round_time(load.latency)),
            latency_dist: Some(LatencyDistribution::Exact(LatencyShape::Exponential)),
            rpc_timeout: self.rpc_timeout(),
            recovery: Some(round_time(self.recovery(load, mix))),
            // Nodes that have converged rarely diverge again.
            agreement: Some(round_time((3.0 * self.scale()).max(0.5))),
            sticky_clients: self.prefers_sticky_clients().then_some(true),
            ..RunSpec::default()
        };
        let properties = self.given.workload_properties();
        if properties.search.keys == Keys::PerClientGroup {
            // With many keys, a lost write is likely to be read before it is overwritten.
            options.concurrency = Some(Concurrency::PerNode(16));
        }
        if properties.is_linearizable {
            // With unique values, histories of any length can be checked.
            options.unique_values = Some(true);
        }
        options
    }

    /// Returns `true` if many requests would be refused, and the user has no condition on that.
    fn prefers_sticky_clients(self) -> bool {
        let mut availability = self.given.availability().iter();
        let is_measured =
            self.given.assert.is_some() || availability.any(|each| each.fraction().is_some());
        self.profile.rejects_requests && !is_measured
    }

    /// Draws the options that vary only in the swarm stage.
    fn vary_options(self, options: &mut RunSpec, load: &Load, rng: &mut Rng) {
        self.vary_clients(options, load, rng);

        // With varying latencies, a fault can strike when only some nodes have received a message.
        let shapes = [
            (LatencyShape::Exponential, 3.0),
            (LatencyShape::Constant, 1.0),
        ];
        options.latency_dist = Some(LatencyDistribution::Exact(pick_weighted(rng, &shapes)));

        if self.given.simulates_programs() {
            options.disk_latency = Some(self.draw_disk_latency(load, rng));
            if rng.random_bool(EXPLORE_CHANCE) {
                options.explore = Some(true);
            }
        }
    }

    /// Draws a latency that lets a node keep up even if it syncs several times per operation.
    fn draw_disk_latency(self, load: &Load, rng: &mut Rng) -> Duration {
        const SYNCS_PER_MESSAGE_SCALE: f64 = 30.0;
        /// The largest fraction of the time between two operations that one sync may take.
        const MAX_FRACTION_OF_OPERATION: f64 = 0.1;

        // A server may sync hundreds of times as it starts, and `--init-timeout` does not scale.
        let mut scale = self.message_scale();
        if self.profile.uses_sockets {
            scale = scale.min(Profile::DEFAULT_TIME_SCALE.as_secs_f64());
        }
        let limit_for_timers = scale / SYNCS_PER_MESSAGE_SCALE;
        let limit_for_load = MAX_FRACTION_OF_OPERATION / load.rate;
        round_time(limit_for_timers.min(limit_for_load) * log_uniform(rng, 0.1, 1.0))
    }
}
