//! Draws the length of a run, and the load that its clients generate. All times are in seconds.

use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_protocol::Rng;
use swelkie_spec::{Concurrency, RunSpec};
use swelkie_workloads::{Keys, SearchHints};

use super::random::{log_uniform, pick, pick_weighted, round_time};
use super::scenario::Scenario;
use super::{SMALL_CLUSTER, Stage, Swarm};
use crate::profile::Profile;
use crate::trial::two_digits;

/// The shortest run of a cluster that fails over, in time scales.
const MIN_FAILOVER_SCALES: f64 = 8.0;
/// The longest burst, in paces.
const MAX_BURST_PACES: f64 = 30.0;
/// The number of fault scales that a compressed run lasts.
const FAULT_SCALES_PER_RUN: f64 = 15.0;
/// The shortest fault scale, in time scales. Nodes must have the time to restart between crashes.
const MIN_FAULT_SCALE: f64 = 0.1;

/// The number of events below which a startup is cheap, however little the nodes do afterwards.
const CHEAP_STARTUP_EVENTS: u64 = 10_000;
/// The factor by which the rest of a typical run should cost more than an expensive startup.
const WORK_PER_STARTUP: f64 = 4.0;
const TYPICAL_PACES: f64 = 30.0;
/// The largest factor by which an expensive startup lengthens a run.
const MAX_LENGTHENING: f64 = 4.0;

/// The smallest number of operations of a scenario.
const MIN_OPERATIONS: f64 = 25.0;
const BURST_OPERATIONS: Range<f64> = 100.0..400.0;
/// The smallest number of operations of a bulk run.
const MIN_BULK_OPERATIONS: f64 = 700.0;
/// The probability that all operations of a bulk run arrive within a time scale or two, which
/// overflows batches and per-tick counters.
const FLOOD_CHANCE: f64 = 0.2;

/// The share of the runs of a transactional workload that have contention instead of faults.
const CONTENTION_CHANCE: f64 = 0.3;
/// The highest latency between adapters and servers. The timeouts of client libraries are unknown.
const MAX_CLIENT_LATENCY: f64 = 0.01;

// The ranges of the mean latency, in message scales.
const LATENCY_SCALES: Range<f64> = 0.002..0.12;
const BURST_LATENCY_SCALES: Range<f64> = 0.015..0.12;
const BULK_LATENCY_SCALES: Range<f64> = 0.002..0.02;

/// The shortest timeout of a request, in time scales.
const MIN_TIMEOUT_SCALES: f64 = 5.0;
/// A timeout with which a request outlives several leaders, in time scales.
const LONG_TIMEOUT_SCALES: f64 = 15.0;
const LONG_TIMEOUT_CHANCE: f64 = 0.35;

/// The probability that clients ask all nodes alike, although most of them refuse.
const UNSTICKY_CHANCE: f64 = 0.25;

/// The probability that a run of a queue dequeues only in its final drain.
const DRAIN_ONLY_CHANCE: f64 = 0.4;

/// The kind of a run. Each kind reaches bugs that the others rarely do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// A moderate load, for the time of many faults.
    Steady,
    /// A short run with few faults. Later writes can repair or hide a loss, and every crash leaves
    /// indeterminate operations, which excuse a wrong result.
    Brief,
    /// Operations that overlap, on one key or a few.
    Burst,
    /// Clients that are always busy with a few keys, and no faults.
    Contention,
    /// Thousands of operations, which reach snapshots, full buffers and counters that wrap.
    Bulk,
    /// A long run with one long fault, during which retries run out and timeouts expire.
    LongOutage,
    /// One pattern of faults, instead of the free mix that the other shapes have.
    Scenario(Scenario),
}

impl Shape {
    pub(super) fn name(self) -> &'static str {
        match self {
            Shape::Steady => "steady",
            Shape::Brief => "brief",
            Shape::Burst => "burst",
            Shape::Contention => "contention",
            Shape::Bulk => "bulk",
            Shape::LongOutage => "long-outage",
            Shape::Scenario(Scenario::Bridge { .. }) => "bridge",
            Shape::Scenario(Scenario::CrashLoop { .. }) => "crash-loop",
            Shape::Scenario(Scenario::Churn { .. }) => "churn",
            Shape::Scenario(Scenario::Cascade { .. }) => "cascade",
            Shape::Scenario(Scenario::Flapping { .. }) => "flapping",
            Shape::Scenario(Scenario::Jitter) => "jitter",
            Shape::Scenario(Scenario::LateResponses { .. }) => "late-responses",
        }
    }
}

/// The drawn parameters of a run, other than its faults.
pub(super) struct Load {
    pub shape: Shape,
    pub time_limit: f64,
    /// The operations per second.
    pub rate: f64,
    pub latency: f64,
    /// The unit of the durations of faults and of the gaps between them. It is the time scale,
    /// unless the run is too short for that.
    pub fault_scale: f64,
}

/// The extent of a run, before the node's startup time and the user's options are applied.
struct Extent {
    length: f64,
    operations: f64,
    latency: f64,
}

impl Swarm<'_> {
    pub(super) fn draw_load(self, stage: Stage, rng: &mut Rng) -> Load {
        match stage {
            // The search waits for the profile, and real time is expensive.
            Stage::FaultFree if !self.given.sim() => self.simple_load(50.0 / 3.0),
            // If profiling has not failed under a light load, there is no need to try that again.
            Stage::FaultFree
                if self.profile.is_valid
                    && self.profile.failed_run.is_none()
                    && self.may_contend() =>
            {
                self.contention_load()
            }
            Stage::FaultFree | Stage::Profiling => self.simple_load(50.0),
            Stage::Single(_) => self.simple_load(15.0),
            Stage::Swarm => {
                let is_optional = self.hints().has_transactions && self.given.nemesis.is_none();
                if is_optional && self.may_contend() && rng.random_bool(CONTENTION_CHANCE) {
                    return self.contention_load();
                }

                let shape = self.draw_shape(rng);
                self.load(shape, &self.draw_extent(shape, rng))
            }
        }
    }

    /// Returns the load of a simple stage that lasts for a number of operation scales.
    pub(super) fn simple_load(self, scales: f64) -> Load {
        let extent = Extent {
            length: scales * self.operation_scale(),
            operations: 60.0,
            latency: self.message_scale() / 20.0,
        };
        self.load(Shape::Steady, &extent)
    }

    /// Returns `true` if the user's options leave the hunt to choose the load of a run without faults.
    fn may_contend(self) -> bool {
        let given = self.given;
        let is_unrestricted =
            given.rate.is_none() && given.time_limit.is_none() && given.faults.is_none();
        is_unrestricted && given.has_workload() && given.sim()
    }

    /// Returns a load with one operation per latency, so that several are in progress at any time.
    fn contention_load(self) -> Load {
        // Isolation may fail only once in a thousand transactions. If messages carry the whole
        // database, that many take too long.
        let hints = self.hints();
        let operations = if hints.has_transactions && !self.profile.has_growing_messages {
            f64::from(hints.max_operations)
        } else {
            BURST_OPERATIONS.end
        };
        let latency = (self.message_scale() / 20.0).min(MAX_CLIENT_LATENCY);
        Load {
            shape: Shape::Contention,
            time_limit: operations * latency + 1.5 * self.profile.startup_time.as_secs_f64(),
            rate: two_digits(1.0 / latency),
            latency,
            fault_scale: self.scale(),
        }
    }

    fn draw_shape(self, rng: &mut Rng) -> Shape {
        if let Some(scenario) = self.draw_scenario(rng) {
            return Shape::Scenario(scenario);
        }

        // A cluster without a leader goes on serving during an outage, and has more to reconcile.
        let has_leader = self.profile.has_failover;
        let long_outage = if has_leader { 1.0 } else { 3.0 };
        let mut shapes = vec![(Shape::Steady, 10.0), (Shape::LongOutage, long_outage)];

        // The other shapes need their own rates, at which live nodes could be overloaded.
        if self.given.rate.is_none() && self.given.has_operations() && self.given.sim() {
            // A leader orders concurrent operations, so its bugs need faults more than contention.
            let brief = if has_leader { 1.0 } else { 4.0 };
            let burst = if has_leader { 3.0 } else { 5.0 };
            // A bulk run costs as much as five to ten others, unless operations need no messages.
            let is_cheap = self.profile.has_local_operations();
            let bulk = if is_cheap { 5.0 } else { 1.0 };
            shapes.extend([
                (Shape::Brief, brief),
                (Shape::Burst, burst),
                (Shape::Bulk, bulk),
            ]);
        }
        pick_weighted(rng, &shapes)
    }

    fn draw_extent(self, shape: Shape, rng: &mut Rng) -> Extent {
        let latency_scales = match shape {
            Shape::Burst | Shape::Contention => BURST_LATENCY_SCALES,
            Shape::Steady | Shape::Brief | Shape::LongOutage | Shape::Scenario(_) => LATENCY_SCALES,
            Shape::Bulk => BULK_LATENCY_SCALES,
        };
        let latency =
            self.message_scale() * log_uniform(rng, latency_scales.start, latency_scales.end);

        let paces;
        let operations;
        match shape {
            Shape::Steady => {
                paces = log_uniform(rng, 18.0, 50.0);
                operations = paces * log_uniform(rng, 1.2, 8.0);
            }
            Shape::Brief => {
                paces = log_uniform(rng, 4.0, 14.0);
                operations = log_uniform(rng, 25.0, 120.0);
            }
            Shape::Burst | Shape::Contention => {
                // An operation takes a few latencies, so up to about ten of them overlap.
                let interval = latency * log_uniform(rng, 0.4, 4.0);
                operations = log_uniform(rng, BURST_OPERATIONS.start, BURST_OPERATIONS.end);
                paces = (operations * interval / self.pace()).min(MAX_BURST_PACES);
            }
            Shape::Bulk => {
                paces = if rng.random_bool(FLOOD_CHANCE) {
                    log_uniform(rng, 0.05, 2.0)
                } else {
                    log_uniform(rng, 12.0, 36.0)
                };
                let max_operations = f64::from(self.hints().max_operations);
                operations = log_uniform(rng, MIN_BULK_OPERATIONS, max_operations);
            }
            Shape::LongOutage => {
                // A fast heartbeat sets the pace, but the outage must also span ten to forty periods
                // of the slowest timer.
                let stretch = self.profile.longest_period.as_secs_f64() / (4.0 * self.pace());
                paces = log_uniform(rng, 40.0, 160.0) * stretch.max(1.0);
                operations = log_uniform(rng, 150.0, 800.0);
            }
            Shape::Scenario(scenario) => {
                let (lengths, rates) = self.scenario_extent(scenario);
                paces = log_uniform(rng, lengths.start, lengths.end);
                operations = (paces * log_uniform(rng, rates.start, rates.end)).max(MIN_OPERATIONS);
            }
        }

        let factor = self.lengthening(shape);
        Extent {
            length: factor * paces * self.pace(),
            operations: factor * operations,
            latency,
        }
    }

    /// Returns the whole factor by which a run is longer, so that less of a hunt goes into startups.
    fn lengthening(self, shape: Shape) -> f64 {
        // The other shapes are defined by their size.
        let repeats_faults = matches!(shape, Shape::Steady | Shape::Scenario(_));
        let is_adjustable = repeats_faults && self.given.sim() && self.given.time_limit.is_none();
        let cost = self.profile.cost;
        if !is_adjustable || cost.startup < CHEAP_STARTUP_EVENTS {
            return 1.0;
        }

        let typical_work = cost.per_second as f64 * TYPICAL_PACES * self.pace();
        (WORK_PER_STARTUP * cost.startup as f64 / typical_work)
            .round()
            .clamp(1.0, MAX_LENGTHENING)
    }

    /// Returns the ranges of the length of a scenario in paces, and of its operations per pace.
    fn scenario_extent(self, scenario: Scenario) -> (Range<f64>, Range<f64>) {
        match scenario {
            // The first election is the most even, because all logs are equal.
            Scenario::Bridge { .. } if self.profile.has_failover => (8.0..20.0, 1.5..5.0),
            Scenario::Bridge { .. } => (8.0..25.0, 4.0..14.0),
            Scenario::CrashLoop { .. } if self.hints().orders_operations => (6.0..20.0, 4.0..10.0),
            Scenario::CrashLoop { .. } => (3.0..8.0, 4.0..12.0),
            // These faults need many elections, but only a few operations for each.
            Scenario::Churn { .. } => (20.0..50.0, 1.0..4.0),
            Scenario::Cascade { .. } => (20.0..40.0, 3.0..8.0),
            Scenario::Flapping { .. } => (25.0..50.0, 2.0..6.0),
            Scenario::Jitter => (20.0..40.0, 5.0..10.0),
            // A late response misleads a node only briefly, so it takes frequent operations to
            // observe the mistake.
            Scenario::LateResponses { .. } => (15.0..30.0, 7.0..18.0),
        }
    }

    /// Adapts `extent` to the node and to the user's options.
    fn load(self, shape: Shape, extent: &Extent) -> Load {
        let scale = self.scale();
        let mut length = extent.length;
        if self.profile.has_failover {
            length = length.max(MIN_FAILOVER_SCALES * scale);
        }

        // The time that a cluster needs to start varies.
        let mut time_limit = length + 1.5 * self.profile.startup_time.as_secs_f64();
        let mut rate = extent.operations / time_limit;
        if let Some(limit) = self.given.time_limit {
            time_limit = limit.as_secs_f64();
            rate = extent.operations / time_limit.max(scale);
        }

        // A fault that is shorter than the time scale causes no failover.
        let is_compressed =
            matches!(shape, Shape::Burst | Shape::Bulk) && !self.profile.has_failover;
        let fault_scale = if is_compressed {
            (time_limit / FAULT_SCALES_PER_RUN).clamp(MIN_FAULT_SCALE * scale, scale)
        } else {
            scale
        };

        Load {
            shape,
            time_limit,
            rate: match self.given.rate {
                Some(Rate::PerSecond(given)) => given,
                Some(Rate::Max) | None => two_digits(rate),
            },
            latency: extent.latency,
            fault_scale,
        }
    }

    /// Returns the highest mean latency that a run may be drawn with.
    pub(crate) fn max_latency(self) -> Duration {
        round_time(LATENCY_SCALES.end * self.message_scale())
    }

    /// Returns the timeout for the requests of a slow node, or `None` to keep the default.
    pub(super) fn rpc_timeout(self) -> Option<Duration> {
        let default = self.default_timeout();
        let slowdown = self.operation_scale() / Profile::DEFAULT_TIME_SCALE.as_secs_f64();
        let timeout = (default * slowdown).max(MIN_TIMEOUT_SCALES * self.scale());
        (timeout > default).then(|| round_time(timeout))
    }

    /// Draws the number of clients, their latency and patience, and the keys that they use.
    pub(super) fn vary_clients(self, options: &mut RunSpec, load: &Load, rng: &mut Rng) {
        let shape = load.shape;
        let clients_per_node = pick(rng, self.client_counts(shape));
        options.concurrency = Some(Concurrency::PerNode(clients_per_node));
        options
            .sticky_clients
            .take_if(|_| shape != Shape::Contention && rng.random_bool(UNSTICKY_CHANCE));

        // Without latency, a server executes all statements of a transaction at one instant.
        let needs_overlap = self.hints().has_transactions || shape == Shape::Contention;
        if needs_overlap && self.given.server.is_some() && self.given.faults.is_none() {
            let mean = round_time(load.latency.min(MAX_CLIENT_LATENCY));
            options.client_latency = Some(Latency::exponential(mean));
        }

        let long_timeout = round_time(LONG_TIMEOUT_SCALES * self.scale());
        let default = round_time(self.default_timeout());
        let is_longer = options.rpc_timeout.unwrap_or(default) < long_timeout;
        // With only a few clients, all of them would soon be waiting.
        if is_longer && clients_per_node >= 8 && rng.random_bool(LONG_TIMEOUT_CHANCE) {
            options.rpc_timeout = Some(long_timeout);
        }

        // The fault that loses an item tends to time out a read too, which would excuse the loss.
        if self.hints().has_destructive_reads && rng.random_bool(DRAIN_ONLY_CHANCE) {
            options.drain_only = Some(true);
        }

        let key_counts: &[usize] = match shape {
            Shape::Burst => &[1, 2, 3, 5],
            Shape::Scenario(_) => &[2, 2, 3, 5],
            // With fewer keys, most transactions would abort.
            Shape::Contention => &[5, 10],
            _ => &[2, 4, 10, 10],
        };
        if let Keys::Shared {
            max_writes_per_key,
            max_txn_length,
        } = self.hints().keys
        {
            options.key_count = Some(pick(rng, key_counts));
            if !max_writes_per_key.is_empty() {
                options.max_writes_per_key = Some(pick(rng, max_writes_per_key));
            }
            if !max_txn_length.is_empty() {
                options.max_txn_length = Some(pick(rng, max_txn_length));
            }
        }
    }

    /// Returns the numbers of clients per node to draw from. A repeated number is more likely.
    ///
    /// A client waits for its reply or its timeout, so few clients also limit the backlog of a node
    /// that cannot keep up with the rate.
    fn client_counts(self, shape: Shape) -> &'static [usize] {
        if self.hints().keys != Keys::PerClientGroup {
            return match shape {
                Shape::Burst | Shape::Bulk | Shape::Scenario(_) => &[2, 4, 8],
                Shape::Steady | Shape::Brief | Shape::LongOutage => &[1, 4, 8],
                Shape::Contention if self.nodes(SMALL_CLUSTER).len() == 1 => &[10, 16],
                Shape::Contention => &[4, 8],
            };
        }

        // With many keys, a lost write is likely to be read before it is overwritten, and some
        // clients are free during a failover.
        match (shape, self.profile.has_failover) {
            (Shape::Burst | Shape::Contention, false) => &[2, 2, 3],
            (Shape::Burst | Shape::Contention, true) => &[2, 3, 8, 16, 16],
            (Shape::Bulk, _) => &[4, 8],
            (Shape::Scenario(_), false) => &[8, 16, 16],
            (_, false) => &[2, 4, 16],
            (_, true) => &[8, 16, 16, 16],
        }
    }

    fn default_timeout(self) -> f64 {
        self.given
            .workload_properties()
            .default_timeout
            .as_secs_f64()
    }

    pub(super) fn hints(self) -> SearchHints {
        self.given.workload_properties().search
    }
}
