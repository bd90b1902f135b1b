//! Combines the reports of a hunt's shards.

use super::leads::{precedence, report_order};
use super::{Finding, HuntReport};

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
            merged.runs.extend(shard.runs);
        }

        // The budget was long enough if any shard finished a run with faults.
        merged.is_budget_too_short &= merged.coverage.runs_with_faults == 0;
        merged.findings = combine_equal(merged.findings);
        merged.runs.sort_by_key(|run| (run.test, run.seed));
        merged
    }
}

/// Keeps one finding per bug. Returns them in the order of the report.
fn combine_equal(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| precedence(&finding.failure, finding.first_run));

    let mut combined: Vec<Finding> = Vec::new();
    for finding in findings {
        match combined.iter_mut().find(|known| known.covers(&finding)) {
            Some(known) => known.absorb(finding),
            None => combined.push(finding),
        }
    }

    combined.sort_by_key(|finding| report_order(&finding.failure, finding.first_run));
    combined
}

impl Finding {
    /// Returns `true` if `other` is similar anomalies, not reported separately, and describes it no better.
    fn covers(&self, other: &Finding) -> bool {
        other.failure.is_same_finding(&self.failure) || other.failure.is_symptom_of(&self.failure)
    }

    fn absorb(&mut self, other: Finding) {
        self.runs.extend(other.runs);
        self.found_after = self.found_after.min(other.found_after);

        self.symptoms.extend(other.symptoms);
        if !other.failure.is_same_finding(&self.failure) {
            self.symptoms.insert(other.failure.key);
        }
        self.symptoms.remove(&self.failure.key);
    }
}
