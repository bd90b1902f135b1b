//! Brings the results of an earlier release into today's form.

use swelkie_checkers::catalog::{RECOVERY_TIME, STABLE_LATENCY, Source, describe};
use swelkie_checkers::{Metric, Nanos, TimeRange};

use crate::report::Report;

/// Turns the times that metrics of version 0 only bounded into ranges. Each keeps its number.
pub(crate) fn add_ranges(report: &mut Report) {
    if report.metrics_version > 0 {
        return;
    }

    let has_digests = report
        .propagation
        .as_ref()
        .is_some_and(|source| source.upper_bounds);
    let gap = report
        .metrics
        .get(&format!("{}.read-gap", report.spec.workload()));
    let gap = gap
        .and_then(Metric::range)
        .map_or(Nanos::MAX, TimeRange::upper);
    let catch_ups = || report.faults.iter().filter_map(|fault| fault.catch_up);
    for (name, metric) in &mut report.metrics.0 {
        let Metric::Duration(number) = *metric else {
            continue;
        };
        let description = describe(name);
        let range = if *description == STABLE_LATENCY {
            // The reads cannot have noticed a latency that is shorter than the time between them.
            TimeRange::new(number, gap)
        } else if *description == RECOVERY_TIME {
            // The number was either the lower end of a fault's catch-up, or an upper bound.
            let catch_up = catch_ups().find(|time| time.at_least == number && number > 0);
            catch_up.unwrap_or(TimeRange::new(0, number))
        } else if description.source == Source::Arrivals && has_digests {
            TimeRange::new(0, number)
        } else {
            continue;
        };
        *metric = Metric::with_number(range, number);
    }
}
