//! Draws the parameters that are specific to a kind of fault.

use std::time::Duration;

use itertools::Itertools as _;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_faults::format::{Drift, FaultTable};
use swelkie_faults::{FaultKind, Request};
use swelkie_network::Latency;
use swelkie_protocol::units::{HumanDuration, Percentage};
use swelkie_protocol::{FallibleCall, Synced};

use super::{Cluster, Generator, SeriesDraws, Slot};
use crate::swarm::pattern::{Period, Series, Target};
use crate::swarm::random::{log_uniform, pick, round_time};

/// The largest step of a wall clock, in time scales.
pub(in crate::swarm) const MAX_CLOCK_STEP: f64 = 100.0;
/// The longest delay on the links of services. It is below the default `--init-timeout`, because a
/// restarted node may wait for a service before it answers `init`. Ending the fault does not speed
/// up a message that is already in flight.
const MAX_SERVICE_DELAY: Duration = Duration::from_secs(8);
/// The probability that a fault on all links affects only one type of message.
const ONE_TYPE_CHANCE: f64 = 0.3;

impl<'a> Cluster<'a> {
    /// Returns the request for the change of a `series`, if the series asks for a change of
    /// membership and the nodes list an operator action for it.
    pub(super) fn request(self, series: &Series) -> Option<&'a Request> {
        let change = series.change?;
        let mut actions = self.swarm.profile.actions.iter();
        actions.find(|action| action.change() == Some(change))
    }
}

impl Generator<'_> {
    /// Draws the parameters that all faults of a series share.
    pub(super) fn draw_series_parameters(&mut self, shared: &SeriesDraws, fault: &mut FaultTable) {
        let cluster = self.run.cluster;
        let rng = &mut self.rng;
        let percent = log_uniform(rng, &shared.series.percent).round_ties_even();
        let probability = Some(Percentage(percent / 100.0));
        let delay = round_time(self.run.scale * log_uniform(rng, &shared.series.delay));

        match shared.kind {
            FaultKind::Loss | FaultKind::Duplicate => fault.probability = probability,
            FaultKind::Reorder => {
                fault.probability = probability;
                fault.delay = Some(if shared.target == Target::Services {
                    Latency::constant(delay.min(MAX_SERVICE_DELAY))
                } else {
                    Latency::exponential(delay)
                });
            }
            FaultKind::Slow => fault.delay = Some(Latency::constant(delay)),
            FaultKind::DiskError => {
                let call = pick(rng, &[FallibleCall::Write, FallibleCall::Sync]);
                fault.call = Some(call);
                fault.error = Some(pick(rng, call.errors()));
                fault.probability = probability;
            }
            FaultKind::Corrupt => fault.synced = Some(Synced::Preferred.into()),
            FaultKind::Operator => fault.request = cluster.request(shared.series).cloned(),
            FaultKind::Partition
            | FaultKind::OneWay
            | FaultKind::Hold
            | FaultKind::Reset
            | FaultKind::Kill
            | FaultKind::Stop
            | FaultKind::Pause
            | FaultKind::Restart
            | FaultKind::Power
            | FaultKind::Clock => {}
            FaultKind::Latency | FaultKind::Bandwidth => {
                unreachable!("only random runs have these")
            }
        }
    }

    /// Draws the parameters in which the faults of a series differ.
    pub(super) fn draw_fault_parameters(
        &mut self,
        shared: &SeriesDraws,
        slot: Slot,
        fault: &mut FaultTable,
    ) {
        let rng = &mut self.rng;
        let is_condition = matches!(shared.series.period, Period::Throughout);
        match shared.kind {
            // Use drift only for a fault that lasts for the whole run, because the drifts of
            // repeated faults could overlap and add up.
            FaultKind::Clock if is_condition => {
                fault.drift = Some(Drift(pick(rng, &[-0.05, -0.02, 0.02, 0.05])));
            }
            FaultKind::Clock => {
                let step = round_time(self.run.scale * log_uniform(rng, &(2.0..MAX_CLOCK_STEP)));
                if rng.random() {
                    fault.ahead = Some(HumanDuration(step));
                } else {
                    fault.behind = Some(HumanDuration(step));
                }
            }
            // Delay the messages until about the end of the fault, so that they arrive when the
            // other nodes have moved on.
            FaultKind::Slow if !is_condition => {
                let delay = slot.duration * rng.random_range(0.55..1.0);
                fault.delay = Some(Latency::constant(round_time(delay.max(0.001))));
            }
            _ => {}
        }

        let has_one_type = match shared.target {
            Target::Stream => true,
            Target::Cluster => is_condition && rng.random_bool(ONE_TYPE_CHANCE),
            _ => false,
        };
        if has_one_type {
            let messages = self.run.cluster.swarm.profile.roles.keys().collect_vec();
            fault.pattern = messages.choose(rng).map(|message| message.pattern());
        }
    }
}
