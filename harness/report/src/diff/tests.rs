//! Comparisons of reports made by hand.

use swelkie_checkers::Anomaly;
use swelkie_store::report::{PlanSummary, RunInfo};

use super::*;
use crate::show::Screen;

/// A valid run whose reads took `latency` µs and needed so many messages each.
fn report(target: &str, latency: u64, messages: f64) -> Report {
    let plan = PlanSummary {
        workload: "broadcast".into(),
        target: target.into(),
        builtin: true,
        checker: Default::default(),
        mode: "live".into(),
        nodes: vec!["n0".into(), "n1".into()],
        seed: 7,
        time_limit_s: 20.0,
        rate: Some(5.0),
        concurrency: 2,
        latency: "0s".into(),
        topology: None,
        labels: None,
        faults: 0,
    };
    let mut report = Report::begun(plan, RunInfo::default());
    report.validity = Validity::Valid;
    report.exit_status = 0;
    report.headline = "every promise was kept".into();
    let figures = &mut report.figures;
    figures.quantiles("ops.read.latency", vec![latency * 1_000; 60]);
    figures.set("net.servers.msgs-per-op", Figure::Number(messages));
    figures.set("availability", Figure::Number(1.0));
    figures.count("net.dropped", 0);
    report
}

fn compared(first: &Report, second: &Report) -> RunDiff {
    compare(("old", first), ("new", second), 0.1)
}

fn worse(comparison: &RunDiff, name: &str) -> Option<bool> {
    let row = comparison.figures.iter().find(|row| row.name == name);
    row.expect("there is such a figure").worse
}

#[test]
fn a_figure_is_worse_or_better_from_the_threshold_on() {
    let (old, new) = (report("old", 10_000, 10.0), report("new", 8_000, 10.9));
    let comparison = compared(&old, &new);
    assert_eq!(worse(&comparison, "ops.read.latency.p50"), Some(false));
    assert_eq!(worse(&comparison, "ops.read.latency.max"), None, "chance");
    assert_eq!(worse(&comparison, "net.servers.msgs-per-op"), None, "9 %");
    assert!(!comparison.regression);
    let stricter = compare(("old", &old), ("new", &new), 0.05);
    assert_eq!(worse(&stricter, "net.servers.msgs-per-op"), Some(true));
    assert_eq!(stricter.figures[0].name, "net.servers.msgs-per-op");
    assert!(stricter.regression);
}

#[test]
fn more_is_worse_than_nothing_and_less_availability_than_all() {
    let old = report("old", 0, 0.0);
    let mut new = report("new", 1, 0.0);
    new.figures.set("availability", Figure::Number(0.8));
    let comparison = compared(&old, &new);
    assert_eq!(worse(&comparison, "ops.read.latency.p50"), Some(true));
    assert_eq!(worse(&comparison, "availability"), Some(true));
    assert_eq!(worse(&comparison, "net.servers.msgs-per-op"), None);
    assert!(!compared(&new, &old).regression);
}

#[test]
fn a_worse_verdict_is_a_regression_and_unknown_is_better_than_invalid() {
    let valid = report("old", 10, 1.0);
    let [mut unknown, mut invalid] = [valid.clone(), valid.clone()];
    unknown.validity = Validity::Unknown;
    invalid.validity = Validity::Invalid;
    assert!(compared(&valid, &unknown).regression && compared(&unknown, &invalid).regression);
    assert!(!compared(&invalid, &unknown).regression && !compared(&valid, &valid).regression);
    let costly = report("new", 10, 2.0);
    assert!(compared(&valid, &costly).regression && !compared(&invalid, &costly).regression);
}

#[test]
fn a_figure_of_one_run_only_has_not_changed() {
    let (old, mut new) = (report("old", 10, 1.0), report("new", 30, 1.0));
    new.figures.0.remove("ops.read.latency.p50");
    let comparison = compared(&old, &new);
    assert_eq!(worse(&comparison, "ops.read.latency.p50"), None);
    assert!(!comparison.regression);
}

#[test]
fn a_comparison_fits_on_a_screen() {
    let (old, mut new) = (report("old", 10_300, 13.5), report("new", 12_300, 10.0));
    new.plan.seed = 8;
    new.run.command = "swelkie test --strict --seed 8".into();
    new.anomalies = vec![Anomaly::new("lost", "")];
    new.figures.count("net.dropped", 3);
    new.validity = Validity::Invalid;
    new.headline = "lost".into();
    let screen = Screen {
        width: 100,
        color: false,
        ascii: false,
    };
    let text = page(&compared(&old, &new), &screen, false);
    let text: Vec<&str> = text.lines().map(str::trim_end).collect();
    let expected = "\
first         old
              Valid: every promise was kept
second        new
              INVALID: lost

what was run  first  second
seed          7      8
target        old    new
options       –      --strict

evidence  first                 second
lost          0  1  only in the second

figure                     first   second  change
ops.read.latency.p50     10.3 ms  12.3 ms  +19.4%   worse
net.dropped                    0        3  from 0
net.servers.msgs-per-op     13.5       10  −25.9%  better
ops.read.latency.p99     10.3 ms  12.3 ms  +19.4%
5 figures more with --all: less than 10% apart, or much like another

The second run is worse.";
    assert_eq!(text.join("\n"), expected, "\n{}", text.join("\n"));
}
