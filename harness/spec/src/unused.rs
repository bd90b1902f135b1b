//! Finds the options that are set, but that have no effect because of the other options.

use swelkie_network::LatencyShape;
use swelkie_protocol::Sensitivity;
use swelkie_workloads::Keys;
use swelkie_workloads::recorded::Schema;
use swelkie_workloads::registry;

use crate::options::{Key, RunSpec};
use crate::values::ModelName;

#[doc(hidden)]
impl RunSpec {
    /// Returns the options that are set but have no effect, each with the reason.
    ///
    /// Combinations that make no sense at all are not among them, because planning rejects those.
    #[must_use]
    pub fn unused_options(&self) -> Vec<(Key, &'static str)> {
        let Ok(workload) = registry::build(self.workload(), &registry::Options::default()) else {
            return Vec::new();
        };
        Key::ALL
            .iter()
            .filter(|&&key| self.is_set(key))
            .filter_map(|&key| Some((key, self.why_unused(key, workload.schema())?)))
            .collect()
    }

    /// Unsets the [unused](RunSpec::unused_options) options for which `is_default` returns `true`.
    /// A default, such as that of a suite, is meant for many runs, so it is no mistake if it does
    /// not apply to this one.
    pub fn drop_unused(&mut self, is_default: impl Fn(Key) -> bool) {
        for (key, _) in self.unused_options() {
            if is_default(key) {
                self.unset(key);
            }
        }
    }

    /// Returns `true` if some sensitivity restricts values to a group of nodes at `level` of the
    /// hierarchy or above it. Level 1 is a team, and level 2 a department. Also returns `true` if
    /// there are no sensitivities, because planning reports that mistake as an error.
    fn restricts_audience_from_level(&self, level: u8) -> bool {
        let sensitivities = self.sensitivities.as_deref().unwrap_or_default();
        let restricted = level..Sensitivity::Everyone.level();
        sensitivities.is_empty()
            || sensitivities
                .iter()
                .any(|sensitivity| restricted.contains(&sensitivity.level()))
    }

    /// Returns the reason why the option `key`, which is set, has no effect.
    fn why_unused(&self, key: Key, schema: Schema) -> Option<&'static str> {
        let properties = self.workload_properties();
        let (has_effect, reason) = match key {
            Key::Topology => (properties.uses_topology, "the workload sends no topology"),
            Key::TeamSize => (
                self.restricts_audience_from_level(1),
                "every value is meant for everyone",
            ),
            Key::Branching => (
                self.restricts_audience_from_level(2),
                "no value is restricted to a unit above the team",
            ),
            Key::KeyCount | Key::MaxWritesPerKey => (
                matches!(properties.search.keys, Keys::Shared { .. }),
                "the workload has no pool of keys",
            ),
            Key::MaxTxnLength => (schema.is_transactional(), NO_TRANSACTIONS),
            Key::ConsistencyModels => {
                let mut models = self.consistency_models.iter().flatten();
                let is_implied = models.all(|model| *model == ModelName::Linearizable);
                (schema.is_transactional() || is_implied, NO_TRANSACTIONS)
            }
            Key::UniqueValues | Key::NoCas => {
                let is_on = [self.unique_values, self.no_cas].contains(&Some(true));
                (
                    matches!(schema, Schema::Registers) || !is_on,
                    "the workload is not a key-value store with compare-and-set",
                )
            }
            Key::Duplicates => (
                matches!(schema, Schema::Set(_) | Schema::Queue),
                "the workload has neither a set nor a queue",
            ),
            Key::DrainOnly => (
                matches!(schema, Schema::Queue) || self.drain_only != Some(true),
                "the workload has no queue",
            ),
            Key::NegativeBalances => (matches!(schema, Schema::Bank), "the workload is not a bank"),
            Key::Agreement if self.recovery_fixed == Some(true) => {
                (false, "--recovery-fixed reads only once")
            }
            Key::Agreement => (self.has_final_reads(), "the workload has no final reads"),
            Key::RecoveryFrequent if self.recovery_frequent == Some(false) => return None,
            Key::RecoveryFrequent if self.recovery().is_fixed() => {
                (false, "--recovery-fixed reads only once")
            }
            Key::RecoveryFrequent => (self.has_final_reads(), "the workload has no final reads"),
            Key::Rate | Key::Concurrency | Key::ClientLatency => {
                (self.has_operations(), "the run has no clients")
            }
            Key::StickyClients => (
                self.has_workload() || self.sticky_clients != Some(true),
                "no workload chooses the nodes",
            ),
            Key::Restart => (
                self.builtin.is_none() || !self.sim(),
                "a simulated built-in node never exits",
            ),
            Key::LatencyDist => {
                let latency = self.latency();
                let scales_with_mean = matches!(
                    latency.shape,
                    LatencyShape::Uniform | LatencyShape::Exponential | LatencyShape::Pareto { .. }
                );
                (
                    !(scales_with_mean && latency.mean.is_zero()),
                    "--latency is zero",
                )
            }
            Key::NemesisInterval => (!self.nemesis().is_empty(), "--nemesis names no faults"),
            Key::CheckerTimeout => (self.has_own_checks(), "there is no --checker or --model"),
            Key::Store => (!self.no_store(), "--no-store keeps no files"),
            _ => return None,
        };
        (!has_effect).then_some(reason)
    }
}

const NO_TRANSACTIONS: &str = "the workload has no transactions";
