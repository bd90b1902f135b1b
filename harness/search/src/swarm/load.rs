//! Draws the length of a run, and the load that its clients generate. All times are in seconds,
//! unless they are given in *time scales*. A time scale is the time in which the cluster reacts to
//! a fault, as measured by profiling.

use std::time::Duration;

use rand::RngExt as _;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_protocol::Rng;
use swelkie_spec::{Concurrency, RunSpec};
use swelkie_workloads::{Keys, SearchHints};

use super::Swarm;
use super::pattern::{Length, Load, Operations};
use super::random::{log_uniform, pick, round_time};
use super::table::STEADY;
use crate::profile::Profile;
use crate::trial::two_digits;

/// The shortest run of a cluster that fails over, in time scales.
const MIN_FAILOVER_SCALES: f64 = 8.0;

/// A startup with fewer events than this is cheap, and never causes a run to be lengthened.
const CHEAP_STARTUP_EVENTS: u64 = 10_000;
/// The factor by which the rest of a typical run should cost more than an expensive startup.
const WORK_PER_STARTUP: f64 = 4.0;
/// The length of a typical run, in [paces](Swarm::pace).
const TYPICAL_PACES: f64 = 30.0;
/// The largest factor by which an expensive startup lengthens a run.
const MAX_LENGTHENING: f64 = 4.0;

const MIN_OPERATIONS: f64 = 25.0;
/// The usual number of operations in a *saturated* run, which invokes operations so quickly that
/// several are always in progress.
const SATURATED_OPERATIONS: f64 = 400.0;
/// The highest latency between adapters and servers. It is low because we do not know the timeouts
/// of the adapters' client libraries.
const MAX_CLIENT_LATENCY: f64 = 0.01;

/// The shortest timeout of a request, in time scales.
const MIN_TIMEOUT_SCALES: f64 = 5.0;
/// A timeout with which a request outlives several leaders, in time scales.
const LONG_TIMEOUT_SCALES: f64 = 15.0;
const LONG_TIMEOUT_CHANCE: f64 = 0.35;

/// The probability that a run turns off `--sticky-clients`, with which clients prefer the nodes
/// that have served them. A hunt otherwise sets that option if the nodes refuse many requests.
const UNSTICKY_CHANCE: f64 = 0.25;

/// The probability that a run of a queue dequeues only in its final drain.
const DRAIN_ONLY_CHANCE: f64 = 0.4;

/// The drawn parameters of a run, other than its faults.
pub(super) struct Extent {
    pub time_limit: f64,
    /// The operations per second.
    pub rate: f64,
    pub latency: f64,
}

impl Swarm<'_> {
    /// Returns `true` if the user's options leave the hunt to choose this `load`.
    pub(super) fn allows_load(self, load: &Load) -> bool {
        let given = self.given;
        let has_free_rate = given.rate.is_none() && given.has_operations() && given.sim();
        if matches!(load.length, Length::Saturated) {
            let has_free_length = given.time_limit.is_none() && given.faults.is_none();
            return has_free_rate && has_free_length && given.has_workload();
        }
        has_free_rate || !load.is_heavy
    }

    pub(super) fn draw_extent(self, load: &Load, rng: &mut Rng) -> Extent {
        let latency = self.message_scale() * log_uniform(rng, &load.latency);
        let (Operations::PerPace(range) | Operations::Total(range)) = &load.operations;
        let most = range.end.min(f64::from(self.hints().max_operations));
        let mut operations = log_uniform(rng, &(range.start.min(most)..most));

        let mut paces = match &load.length {
            Length::Paces(paces) => log_uniform(rng, paces),
            Length::Scales(scales) => log_uniform(rng, scales) * self.scale() / self.pace(),
            Length::Timers(paces) => {
                let stretch = self.profile.longest_period.as_secs_f64() / (4.0 * self.pace());
                log_uniform(rng, paces) * stretch.max(1.0)
            }
            Length::Saturated => return self.saturated_extent(),
        };

        // Lengthen the run only if its operations are given per pace. A load with a fixed total
        // keeps its size.
        if matches!(load.operations, Operations::PerPace(_)) {
            paces *= self.lengthening();
            operations = (operations * paces).max(MIN_OPERATIONS);
        }

        self.extent(paces * self.pace(), operations, latency)
    }

    /// Returns the extent of a run whose `length` and number of `operations` are fixed, and not
    /// drawn.
    pub(super) fn simple_extent(self, length: f64, operations: f64) -> Extent {
        self.extent(length, operations, self.message_scale() / 20.0)
    }

    /// Returns an extent with one operation per latency, so that several are in progress at any time.
    fn saturated_extent(self) -> Extent {
        // Use the most operations only for transactions, and only if messages do not grow. If each
        // message carries the whole database, thousands of transactions take too long.
        let hints = self.hints();
        let operations = if hints.has_transactions && !self.profile.has_growing_messages {
            f64::from(hints.max_operations)
        } else {
            SATURATED_OPERATIONS
        };
        let latency = (self.message_scale() / 20.0).min(MAX_CLIENT_LATENCY);
        Extent {
            time_limit: operations * latency + 1.5 * self.profile.startup_time.as_secs_f64(),
            rate: two_digits(1.0 / latency),
            latency,
        }
    }

    /// Returns the whole number by which to multiply the length of a run. If starting the nodes is
    /// expensive, longer runs spend a smaller share of the hunt on startups.
    fn lengthening(self) -> f64 {
        let is_adjustable = self.given.sim() && self.given.time_limit.is_none();
        let cost = self.profile.cost;
        if !is_adjustable || cost.startup < CHEAP_STARTUP_EVENTS {
            return 1.0;
        }

        let typical_work = cost.per_second as f64 * TYPICAL_PACES * self.pace();
        (WORK_PER_STARTUP * cost.startup as f64 / typical_work)
            .round()
            .clamp(1.0, MAX_LENGTHENING)
    }

    /// Adapts the `length` of a run to the node and to the user's options.
    fn extent(self, mut length: f64, operations: f64, latency: f64) -> Extent {
        let scale = self.scale();
        if self.profile.has_failover {
            length = length.max(MIN_FAILOVER_SCALES * scale);
        }

        // Add the startup time with a margin, because it varies from run to run.
        let mut time_limit = length + 1.5 * self.profile.startup_time.as_secs_f64();
        // Leave time for the user's own faults to start, and to have an effect.
        time_limit = time_limit.max(1.25 * self.profile.last_scheduled_fault.as_secs_f64());
        let mut rate = operations / time_limit;
        if let Some(limit) = self.given.time_limit {
            time_limit = limit.as_secs_f64();
            rate = operations / time_limit.max(scale);
        }

        Extent {
            time_limit,
            rate: match self.given.rate {
                Some(Rate::PerSecond(given)) => given,
                Some(Rate::Max) | None => two_digits(rate),
            },
            latency,
        }
    }

    /// Returns the highest mean latency that a run may be drawn with.
    pub(crate) fn max_latency(self) -> Duration {
        round_time(STEADY.latency.end * self.message_scale())
    }

    /// Returns the timeout for the requests of a slow node, or `None` to keep the default.
    pub(super) fn rpc_timeout(self) -> Option<Duration> {
        let default = self.default_timeout();
        let slowdown = self.operation_scale() / Profile::DEFAULT_TIME_SCALE.as_secs_f64();
        let timeout = (default * slowdown).max(MIN_TIMEOUT_SCALES * self.scale());
        (timeout > default).then(|| round_time(timeout))
    }

    /// Draws the number of clients, their latency and patience, and the keys that they use.
    pub(super) fn vary_clients(
        self,
        options: &mut RunSpec,
        load: &Load,
        extent: &Extent,
        rng: &mut Rng,
    ) {
        let is_saturated = matches!(load.length, Length::Saturated);
        let mut clients_per_node = pick(rng, load.clients);
        if self.hints().keys == Keys::PerClientGroup {
            clients_per_node = pick(rng, load.grouped_clients);
            if self.profile.has_failover {
                // Take the larger of two draws, so that some clients are still free while others
                // wait for a failed leader.
                clients_per_node = clients_per_node.max(pick(rng, load.grouped_clients));
            }
        } else if is_saturated && options.node_count == Some(1) {
            clients_per_node *= 2;
        }
        options.concurrency = Some(Concurrency::PerNode(clients_per_node));
        options
            .sticky_clients
            .take_if(|_| !is_saturated && rng.random_bool(UNSTICKY_CHANCE));

        // Add latency between clients and a real server. Without it, the server executes all
        // statements of a transaction at one instant, and transactions never overlap.
        let needs_overlap = self.hints().has_transactions || is_saturated;
        if needs_overlap && self.given.server.is_some() && self.given.faults.is_none() {
            let mean = round_time(extent.latency.min(MAX_CLIENT_LATENCY));
            options.client_latency = Some(Latency::exponential(mean));
        }

        let long_timeout = round_time(LONG_TIMEOUT_SCALES * self.scale());
        let default = round_time(self.default_timeout());
        let is_longer = options.rpc_timeout.unwrap_or(default) < long_timeout;
        // Use the long timeout only with many clients. If there were only a few, all of them would
        // soon be waiting.
        if is_longer && clients_per_node >= 8 && rng.random_bool(LONG_TIMEOUT_CHANCE) {
            options.rpc_timeout = Some(long_timeout);
        }

        // Sometimes dequeue only in the final drain. A fault that loses an item tends to make a
        // dequeue time out too. The checker would have to assume that this dequeue took the item,
        // and could not report the loss.
        if self.hints().has_destructive_reads && rng.random_bool(DRAIN_ONLY_CHANCE) {
            options.drain_only = Some(true);
        }

        if let Keys::Shared {
            max_writes_per_key,
            max_txn_length,
        } = self.hints().keys
        {
            options.key_count = Some(pick(rng, load.keys));
            if !max_writes_per_key.is_empty() {
                options.max_writes_per_key = Some(pick(rng, max_writes_per_key));
            }
            if !max_txn_length.is_empty() {
                options.max_txn_length = Some(pick(rng, max_txn_length));
            }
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
