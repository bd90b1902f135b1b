//! Measures the share of the requests that the nodes answer with an error.

use std::collections::BTreeMap;

use swelkie_checkers::{CauseKind, Metric, MetricExample, Phase, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::{grouped, short};
use swelkie_store::REFUSED;
use swelkie_workloads::progress::is_success;

use super::unanswered::error;

/// The requests of one type.
#[derive(Default)]
struct Tally<'a> {
    total: u64,
    /// The error of each request that was refused.
    errors: Vec<&'a CauseKind>,
}

impl Tally<'_> {
    fn share(&self) -> f64 {
        self.errors.len() as f64 / self.total as f64
    }
}

/// Sets the metric [`REFUSED`] of `verdict`, with an example unless it is 0.
pub(in crate::check) fn set_metric(run: &FinishedRun, verdict: &mut Verdict) {
    let mut tallies: BTreeMap<&str, Tally> = BTreeMap::new();
    for (index, operation) in run.history.completed() {
        if operation.phase != Phase::Main {
            continue;
        }

        let tally = tallies.entry(operation.f).or_default();
        tally.total += 1;
        if !is_success(operation, &*run.workload) && !run.timed_out.contains_key(&index) {
            tally.errors.extend(error(operation));
        }
    }

    let worst = tallies
        .iter()
        .max_by(|a, b| a.1.share().total_cmp(&b.1.share()));
    let share = worst.map_or(0.0, |(_, tally)| tally.share());
    verdict.metrics.set(REFUSED, Metric::Number(share));

    if let Some((kind, Tally { total, errors })) = worst
        && let Some(error) = errors.first()
    {
        verdict.examples.push(MetricExample {
            metric: REFUSED,
            text: format!(
                "the nodes answered {} of {} `{}` requests with an error such as `{}`",
                grouped(errors.len() as u64),
                grouped(*total),
                short(kind),
                short(error.as_str())
            ),
            warning: None,
            violation: None,
        });
    }
}
