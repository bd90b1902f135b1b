//! Applies a steady load to a cluster that seems stuck, as a last attempt before the
//! [progress phase](super) gives up.
//!
//! The progress phase normally sends one request at a time, with long pauses. That can itself cause
//! a stall, because a node may elect a leader, repair a follower or flush a batch only while it is
//! busy. The load uses about as many clients as the main phase, and has a similar rate and length.

use std::time::Duration;

use rand::RngExt as _;
use swelkie_protocol::{Rng, Seed, Time};
use swelkie_workloads::progress::Probe;

use crate::clients::operations::{Operations, ProbedKey};
use crate::cluster::Cluster;
use crate::config::{Config, Rate};
use crate::context::Context;

/// The lowest rate, in operations per second. The rate of the load follows that of the main phase,
/// which `swelkie shrink` reduces when it minimizes a failing run. Without this minimum, the load
/// could become so light that a correct cluster stalls.
const MIN_RATE: f64 = 10.0;
/// The highest rate, and the maximum number of operations in a row without a success. These limits
/// bound the cost of simulating a cluster that is really stuck.
const MAX_RATE: f64 = 1000.0;
const MAX_OPERATIONS: f64 = 10_000.0;

/// The settings of the load.
#[derive(Clone, Copy, Debug)]
pub(super) struct LoadConfig {
    rate: Rate,
    /// The load ends if no pending probe has succeeded for this long.
    duration: Duration,
    seed: Seed,
}

impl LoadConfig {
    pub(super) fn new(config: &Config) -> LoadConfig {
        let rate = match config.rate {
            Rate::PerSecond(rate) => rate.clamp(MIN_RATE, MAX_RATE),
            Rate::Max => MAX_RATE,
        };
        let duration = config
            .time_limit
            .max(config.recovery.timeout)
            .min(config.options.max_progress_wait);
        LoadConfig {
            rate: Rate::PerSecond(rate),
            duration: duration.min(Duration::from_secs_f64(MAX_OPERATIONS / rate)),
            seed: config.seed,
        }
    }
}

/// The state of the load.
pub(super) struct Load {
    config: LoadConfig,
    rng: Rng,
    /// The probes that have yet to succeed.
    pending: Vec<Probe>,
    /// A write that stays part of the load even after it has succeeded, because a cluster may serve
    /// reads only after new writes.
    write: Option<Probe>,
    free_slots: Vec<usize>,
    in_flight: Vec<Attempt>,
    next_invocation: Time,
    end: Time,
}

struct Attempt {
    slot: usize,
    op: usize,
    probe: Probe,
}

impl Load {
    /// Starts to attempt the `pending` probes and the `write` through new clients of `nodes`.
    pub(super) fn start(
        now: Time,
        config: LoadConfig,
        pending: Vec<Probe>,
        write: Option<Probe>,
        nodes: &[usize],
        operations: &mut Operations,
        cx: &mut Context,
    ) -> Load {
        let mut free_slots = Vec::new();
        while free_slots.len() < operations.slots().concurrency().max(1) {
            let slots = operations.add_clients(cx);
            free_slots.extend(nodes.iter().map(|&node| slots[node]));
        }

        Load {
            config,
            rng: config.seed.fork("load"),
            pending,
            write,
            free_slots,
            in_flight: Vec::new(),
            next_invocation: now,
            end: now + config.duration,
        }
    }

    /// Returns the probes that have not succeeded.
    pub(super) fn pending(&self) -> &[Probe] {
        &self.pending
    }

    /// Returns the time of the next invocation, or [`Time::MAX`] if there is none.
    pub(super) fn next_deadline(&self) -> Time {
        if self.pending.is_empty() || self.next_invocation > self.end {
            Time::MAX
        } else {
            self.next_invocation
        }
    }

    /// Invokes a random probe through a random client, unless all clients are busy.
    pub(super) fn on_deadline(
        &mut self,
        now: Time,
        operations: &mut Operations,
        cluster: &Cluster,
        cx: &mut Context,
    ) {
        self.next_invocation = now + self.config.rate.interval(self.rng.random());
        if self.free_slots.is_empty() {
            return;
        }

        let position = self.rng.random_range(0..self.free_slots.len());
        let slot = self.free_slots.swap_remove(position);
        let probe = match self.write {
            Some(write) if self.rng.random_bool(0.5) => write,
            _ => self.pending[self.rng.random_range(0..self.pending.len())],
        };

        let op = operations.invoke_probe(now, slot, probe.kind, ProbedKey::Usual, cluster, cx);
        self.in_flight.push(Attempt { slot, op, probe });
    }

    /// Evaluates the attempts that have completed. Returns `true` if the load is over.
    ///
    /// `has_passed` takes the index of an attempt and its probe, and tells whether the attempt
    /// counts as a success.
    pub(super) fn advance(
        &mut self,
        now: Time,
        operations: &Operations,
        has_passed: impl Fn(usize, &Probe) -> bool,
    ) -> bool {
        let history = &operations.history().operations;
        let completed = self
            .in_flight
            .extract_if(.., |attempt| history[attempt.op].completed.is_some());
        for Attempt { slot, op, probe } in completed {
            self.free_slots.push(slot);
            if self.pending.contains(&probe) && has_passed(op, &probe) {
                self.pending.retain(|&other| other != probe);
                self.next_invocation = self.next_invocation.max(now);
                self.end = now + self.config.duration;
            }
        }
        self.in_flight.is_empty() && self.next_deadline() == Time::MAX
    }
}
