//! Combines the outcomes of a hunt's shards.

use std::collections::BTreeSet;

use super::failure::Failure;
use super::groups::{self, Group, RunId};
use super::{Finding, HuntOutcome, is_enough};

impl HuntOutcome {
    /// Combines the outcomes of disjoint shards of one hunt. Findings are combined by the rules that
    /// apply within a single hunt.
    #[must_use]
    pub fn merge(shards: Vec<HuntOutcome>) -> HuntOutcome {
        let mut merged = HuntOutcome::default();
        for shard in shards {
            merged.coverage.merge(&shard.coverage);
            merged.is_budget_too_short |= shard.is_budget_too_short;
            merged.error = merged.error.or(shard.error);
            merged.findings.extend(shard.findings);
            merged.unconfirmed.extend(shard.unconfirmed);
        }

        // The budget was long enough if the shards together finished enough runs.
        merged.is_budget_too_short &= merged.findings.is_empty() && !is_enough(&merged.coverage);
        merged.findings = groups::merge(merged.findings);
        merged.remove_confirmed();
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

        let mut symptoms = other.symptoms;
        if let Some(directory) = other.report.run.directory {
            symptoms.entry(other.failure.key).or_insert(directory);
        }
        symptoms.remove(&self.failure.key);
        self.symptoms.extend(symptoms);
    }
}
