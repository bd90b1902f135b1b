//! Measures the share of the requests that the nodes answer with an error, or ignore.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_checkers::{CauseKind, Metric, MetricExample, Phase, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::{grouped, short};
use swelkie_store::REFUSED;
use swelkie_workloads::progress::is_success;

use super::unanswered::{Ignored, error};

/// The requests of one type.
#[derive(Default)]
struct Tally<'a> {
    total: u64,
    /// The error of each request that was refused.
    errors: Vec<&'a CauseKind>,
    /// The number of requests that never got a reply, although nothing was lost.
    ignored: u64,
}

impl Tally<'_> {
    fn share(&self) -> f64 {
        (self.errors.len() as u64 + self.ignored) as f64 / self.total as f64
    }

    /// Says what the nodes did with these requests, which have the type `kind`. Returns `None` if
    /// the nodes neither refused nor ignored any.
    fn describe(&self, kind: &str) -> Option<String> {
        let requests = format!("of {} `{}` requests", grouped(self.total), short(kind));
        let refused = grouped(self.errors.len() as u64);
        let ignored = grouped(self.ignored);
        let error = self.errors.first().map(|error| short(error.as_str()));

        Some(match (error, self.ignored) {
            (None, 0) => return None,
            (None, _) => format!("the nodes never answered {ignored} {requests}"),
            (Some(error), 0) => {
                format!("the nodes answered {refused} {requests} with an error such as `{error}`")
            }
            (Some(error), _) => format!(
                "the nodes never answered {ignored} {requests}, and answered {refused} more with an \
                 error such as `{error}`"
            ),
        })
    }
}

/// Sets the metric [`REFUSED`] of `verdict`, with an example unless it is 0.
pub(in crate::check) fn set_metric(run: &FinishedRun, ignored: &[Ignored], verdict: &mut Verdict) {
    let ignored: BTreeSet<&usize> = ignored.iter().flat_map(|each| &each.operations).collect();

    let mut tallies: BTreeMap<&str, Tally> = BTreeMap::new();
    for (index, operation) in run.history.completed() {
        if operation.phase != Phase::Main {
            continue;
        }

        let mut tally = tallies.entry(operation.f).or_default();
        tally.total += 1;
        if !is_success(operation, &*run.workload) && !run.timed_out.contains_key(&index) {
            tally.errors.extend(error(operation));
        }

        // Only the last request of an operation can have gone unanswered.
        if let Some(follow_up) = run.workload.requests(operation).follow_up {
            tally = tallies.entry(follow_up).or_default();
            tally.total += 1;
        }
        tally.ignored += u64::from(ignored.contains(&index));
    }

    let worst = tallies
        .iter()
        .max_by(|a, b| a.1.share().total_cmp(&b.1.share()));
    let share = worst.map_or(0.0, |(_, tally)| tally.share());
    verdict.metrics.set(REFUSED, Metric::Number(share));

    if let Some(text) = worst.and_then(|(kind, tally)| tally.describe(kind)) {
        verdict.examples.push(MetricExample {
            metric: REFUSED,
            text,
            warning: None,
            violation: None,
        });
    }
}
