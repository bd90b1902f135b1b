//! Brings the results of an earlier release into today's form.

use swelkie_checkers::catalog::{RECOVERY_TIME, STABLE_LATENCY, describe};
use swelkie_checkers::set_full::read_gap;
use swelkie_checkers::{Metric, Metrics, Nanos, TimeRange};

use crate::report::Report;

/// Turns the times that metrics of version 0 only bounded into ranges. Each keeps its number.
pub(crate) fn add_ranges(report: &mut Report) {
    if report.metrics_version > 0 {
        return;
    }
    if let Some(source) = &report.propagation {
        source.mark_upper_bounds(&mut report.metrics);
    }

    add_stable_ranges(report.spec.workload(), &mut report.metrics);

    let catch_ups = || report.faults.iter().filter_map(|fault| fault.catch_up);
    for (name, metric) in &mut report.metrics.0 {
        if let Metric::Duration(number) = *metric
            && *describe(name) == RECOVERY_TIME
        {
            // The number was either the lower end of a fault's catch-up, or an upper bound.
            let catch_up = catch_ups().find(|time| time.at_least == number && number > 0);
            *metric = Metric::with_number(catch_up.unwrap_or(TimeRange::new(0, number)), number);
        }
    }
}

/// Turns each stable latency of version 0 that is shorter than the time between reads into a range.
pub fn add_stable_ranges(workload: &str, metrics: &mut Metrics) {
    let gap = read_gap(workload, metrics).unwrap_or(Nanos::MAX);
    for (name, metric) in &mut metrics.0 {
        if let Metric::Duration(number) = *metric
            && *describe(name) == STABLE_LATENCY
        {
            *metric = Metric::with_number(TimeRange::new(number, gap), number);
        }
    }
}
