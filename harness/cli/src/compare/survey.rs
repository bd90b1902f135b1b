//! The contenders of `swelkie compare --all`.

use swelkie::internal::{Plan, sampling_fanout};
use swelkie::{Harness, RunSpec};
use swelkie_nodes::registry::{NodeEntry, with_parameter};

use super::CompareArguments;

impl CompareArguments {
    /// Returns the strategies of a survey with the `shared` options, as values of `--builtin`.
    pub(super) fn survey_strategies(&self, shared: &RunSpec, harness: &Harness) -> Vec<String> {
        // Leave out the strategies that exist to demonstrate a message storm. They would take most
        // of the time, only to fail.
        let entries = harness.registry.entries();
        entries
            .filter(|entry| entry.is_strategy() && !entry.causes_storm)
            .map(|entry| {
                self.with_sampling_fanout(entry, shared, harness)
                    .unwrap_or_else(|| entry.name.to_owned())
            })
            .collect()
    }

    /// Returns the strategy with a lower fanout, if its default would pick all peers and so make its
    /// row another flood.
    fn with_sampling_fanout(
        &self,
        entry: &NodeEntry,
        shared: &RunSpec,
        harness: &Harness,
    ) -> Option<String> {
        // A promise to reach all nodes holds only for the default parameters.
        if entry.guarantees?.reaches_all {
            return None;
        }

        let registry = &harness.registry;
        let node = match shared.topology() {
            Some(_) => registry.for_named_topology(entry.name),
            None => entry.name.to_owned(),
        };
        // An error appears again when the contender itself is planned.
        let plan = Plan::with_harness(&self.builtin(node, shared, registry).spec, harness).ok()?;
        let fanout = sampling_fanout(plan.spec(), registry)?;
        let strategy = with_parameter(entry.name, "fanout", &fanout.to_string());

        // The user may have added this very contender, and no two rows may be the same.
        let mut added = self.test.flags.builtins.iter();
        let planned = registry.for_named_topology(&strategy);
        let is_taken = added.any(|node| registry.for_named_topology(node) == planned);
        (!is_taken).then_some(strategy)
    }
}
