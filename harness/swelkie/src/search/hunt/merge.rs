//! Combines the reports of a hunt's shards.

use std::collections::BTreeSet;

use super::failure::Failure;
use super::leads::{self, Group, RunId};
use super::{Finding, HuntReport, is_enough};

impl HuntReport {
    /// Combines the reports of disjoint shards of one hunt. Findings are combined by the rules that
    /// apply within a single hunt.
    pub(crate) fn merge(shards: Vec<HuntReport>) -> HuntReport {
        let mut merged = HuntReport::default();
        for shard in shards {
            merged.coverage.merge(&shard.coverage);
            merged.is_budget_too_short |= shard.is_budget_too_short;
            merged.error = merged.error.or(shard.error);
            merged.findings.extend(shard.findings);
            merged.unconfirmed.extend(shard.unconfirmed);
            merged.runs.extend(shard.runs);
        }

        // The budget was long enough if the shards together finished enough runs.
        merged.is_budget_too_short &= merged.findings.is_empty() && !is_enough(&merged.coverage);
        merged.findings = leads::merge(merged.findings);
        merged.remove_confirmed();
        merged.runs.sort_by_key(|run| (run.test, run.seed));
        merged
    }
}

impl Group for Finding {
    fn failure(&self) -> &Failure {
        &self.failure
    }

    fn first_run(&self) -> RunId {
        self.first_run
    }

    fn runs(&self) -> &BTreeSet<RunId> {
        &self.runs
    }

    fn absorb(&mut self, other: Finding) {
        self.runs.extend(other.runs);
        self.found_after = self.found_after.min(other.found_after);

        self.symptoms.extend(other.symptoms);
        self.symptoms.insert(other.failure.key);
        self.symptoms.remove(&self.failure.key);
    }
}
