//! Brings the results of an earlier release into today's form.

use swelkie_checkers::catalog::{RECOVERY_TIME, STABLE_LATENCY, describe};
use swelkie_checkers::set_full::read_gap;
use swelkie_checkers::{Metric, Nanos, TimeRange};

use crate::report::Report;

/// Turns the times that metrics of version 0 only bounded into ranges. Each keeps its number.
pub(crate) fn add_ranges(report: &mut Report) {
    if report.metrics_version > 0 {
        return;
    }
    if let Some(source) = &report.propagation {
        source.mark_upper_bounds(&mut report.metrics);
    }

    let gap = read_gap(report.spec.workload(), &report.metrics).unwrap_or(Nanos::MAX);
    let catch_ups = || report.faults.iter().filter_map(|fault| fault.catch_up);
    for (name, metric) in &mut report.metrics.0 {
        let Metric::Duration(number) = *metric else {
            continue;
        };
        let range = match *describe(name) {
            STABLE_LATENCY => TimeRange::new(number, gap),
            // The number was either the lower end of a fault's catch-up, or an upper bound.
            RECOVERY_TIME => catch_ups()
                .find(|time| time.at_least == number && number > 0)
                .unwrap_or(TimeRange::new(0, number)),
            _ => continue,
        };
        *metric = Metric::with_number(range, number);
    }
}
