//! The key metrics of the summary. `results.json` has all metrics.

use std::fmt::Write as _;

use swelkie_checkers::node_assertions::EVALUATED;
use swelkie_checkers::{Metric, Metrics};
use swelkie_protocol::Priority;
use swelkie_protocol::text::counted;
use swelkie_store::report::Report;

use super::format_metric;
use crate::warnings::Coverage;

/// A labeled line of the summary: the label and its text.
pub(crate) type Fact = (&'static str, String);

/// Returns the table of operation outcomes and latencies: a header row, then one row per function.
/// The table is empty if there were no operations.
pub(crate) fn operations(metrics: &Metrics) -> Vec<Vec<String>> {
    let kinds: Vec<&str> = metrics
        .0
        .keys()
        .filter_map(|name| name.strip_prefix("ops.")?.strip_suffix(".count"))
        .filter(|kind| !kind.contains('.'))
        .collect();
    if kinds.is_empty() {
        return Vec::new();
    }
    let pending = kinds
        .iter()
        .any(|kind| count(metrics, &format!("ops.{kind}.pending")) > 0);
    let mut heading = vec!["operations", "ok", "fail", "info"];
    heading.extend(pending.then_some("pending"));
    heading.extend(["p50", "p99"]);
    let mut rows = vec![heading.into_iter().map(str::to_owned).collect()];
    for kind in kinds {
        let metric = |name: &str| metrics.get(&format!("ops.{kind}.{name}"));
        let cell = |name: &str| metric(name).map_or_else(|| "–".to_owned(), format_metric);
        let mut row = vec![kind.to_owned(), cell("ok"), cell("fail"), cell("info")];
        row.extend(pending.then(|| cell("pending")));
        row.extend([cell("latency.p50"), cell("latency.p99")]);
        rows.push(row);
    }
    rows
}

/// Returns the lines about assertions, errors, traffic, propagation, recovery and harness lateness.
pub(crate) fn facts(report: &Report) -> Vec<Fact> {
    let metrics = &report.metrics;
    let mut facts = Vec::new();
    add_assertions(&mut facts, report);
    add_errors(&mut facts, metrics);
    add_network(&mut facts, metrics);
    add_propagation(&mut facts, metrics, &report.plan.workload);
    facts.extend(recovery(report));
    let late = metrics.get("harness.lateness.p99");
    let late = late.filter(|late| report.plan.mode == "live" && late.as_f64() > 0.0);
    facts.extend(late.map(|late| {
        let text = format!(
            "{} p99 scheduling delay in Swelkie itself",
            format_metric(late)
        );
        ("lateness", text)
    }));
    facts
}

/// Adds the number of node assertions, and the names of those that the run did not cover.
fn add_assertions(facts: &mut Vec<Fact>, report: &Report) {
    if report.assertions.is_empty() {
        return;
    }
    let (mut held, mut failed, mut covered) = (0, 0, 0);
    for assertion in &report.assertions {
        match (
            assertion.kind.is_invariant(),
            assertion.passed,
            assertion.failed,
        ) {
            (true, _, 1..) => failed += 1,
            (true, 1.., 0) => held += 1,
            (false, 1.., _) => covered += 1,
            _ => {}
        }
    }
    let evaluations = counted(
        count(&report.metrics, EVALUATED),
        "evaluation",
        "evaluations",
    );
    let mut text = format!("{held} held and {failed} failed in {evaluations}");
    let all = report.assertions.iter();
    let goals = all
        .filter(|assertion| !assertion.kind.is_invariant())
        .count();
    if goals > 0 {
        let _ = write!(text, "; {covered} of {goals} `sometimes` covered");
    }
    facts.push(("assertions", text));
    facts.extend(Coverage::from_report(report).gaps());
}

/// Adds the error counts of failed and indeterminate operations.
fn add_errors(facts: &mut Vec<Fact>, metrics: &Metrics) {
    for (label, prefix) in [("errors", "ops.fail."), ("indeterminate", "ops.info.")] {
        let errors = largest_first(metrics, prefix);
        if !errors.is_empty() {
            facts.push((label, errors));
        }
    }
}

fn add_network(facts: &mut Vec<Fact>, metrics: &Metrics) {
    let servers = count(metrics, "net.servers.msgs");
    let clients = count(metrics, "net.clients.msgs");
    if servers + clients == 0 {
        return;
    }
    let per_op = metrics
        .get("net.until-recovery.msgs-per-op")
        .filter(|_| servers > 0 && count(metrics, "ops.count") > 0);
    let per_op = per_op
        .map(|per_op| format!(" ({} per operation)", format_metric(per_op)))
        .unwrap_or_default();
    let between = counted(servers, "message", "messages");
    let clients = format_metric(Metric::Count(clients));
    facts.push((
        "network",
        format!("{between} between nodes{per_op}, {clients} with clients"),
    ));
    let dropped = largest_first(metrics, "net.dropped.");
    if !dropped.is_empty() {
        facts.push(("dropped", dropped));
    }
    let duplicates = count(metrics, "net.duplicates");
    if duplicates > 0 {
        facts.push(("duplicated", counted(duplicates, "message", "messages")));
    }
}

/// Adds the time until values became stable, and the time until they reached all nodes.
fn add_propagation(facts: &mut Vec<Fact>, metrics: &Metrics, workload: &str) {
    // Maelstrom's definition of stable latency pools all nodes, so it misleads if a value was lost.
    let lost = count(metrics, &format!("{workload}.anomalies.lost"));
    let stable = quantiles(metrics, &format!("{workload}.stable-latency"));
    if let Some(text) = stable.filter(|_| lost == 0) {
        facts.push(("stable after", text));
        for priority in [Priority::Urgent, Priority::Normal, Priority::Bulk] {
            let name = priority.as_str();
            if let Some(text) = quantiles(metrics, &format!("{workload}.stable-latency.{name}")) {
                facts.push((name, text));
            }
        }
    }
    let propagation = |name: &str| metrics.get(&format!("{workload}.propagation.{name}"));
    let Some(mut text) = quantiles(metrics, &format!("{workload}.propagation.time-to-all")) else {
        return;
    };
    if let Some(hops) = propagation("hops.max") {
        let _ = write!(
            text,
            ", at most {}",
            counted(hops.as_f64() as u64, "hop", "hops")
        );
    }
    if let Some(redundant) = propagation("redundant-deliveries") {
        let _ = write!(
            text,
            ", {} redundant deliveries per value",
            format_metric(redundant)
        );
    }
    facts.push(("propagation", text));
}

fn recovery(report: &Report) -> Option<Fact> {
    let rounds = count(&report.metrics, "recovery.rounds");
    if rounds == 0 {
        return None;
    }
    let rounds = counted(rounds, "read round", "read rounds");
    let text = match report.metrics.get("time.recovery") {
        Some(Metric::Duration(0)) => format!("immediate, {rounds}"),
        Some(duration) if report.faults.is_empty() => {
            format!(
                "{} after the last operation, {rounds}",
                format_metric(duration)
            )
        }
        Some(duration) => format!("{} after the last fault, {rounds}", format_metric(duration)),
        None => format!("no convergence after {rounds}"),
    };
    Some(("recovery", text))
}

/// Formats the quantiles of a distribution, such as `81.2 ms p50, 402 ms p99, 1.40 s max`.
fn quantiles(metrics: &Metrics, name: &str) -> Option<String> {
    if metrics.get(&format!("{name}.max"))? == Metric::Duration(0) {
        return Some("0 s".to_owned());
    }
    let parts = ["p50", "p99", "max"].map(|q| {
        Some(format!(
            "{} {q}",
            format_metric(metrics.get(&format!("{name}.{q}"))?)
        ))
    });
    let parts: Option<Vec<String>> = parts.into_iter().collect();
    parts.map(|parts| parts.join(", "))
}

/// Formats the nonzero counts directly under `prefix` in descending order, such as
/// `partition 10, node-down 3`.
fn largest_first(metrics: &Metrics, prefix: &str) -> String {
    let mut counts: Vec<(u64, &str)> = metrics
        .0
        .iter()
        .filter_map(|(name, metric)| Some((metric.as_f64() as u64, name.strip_prefix(prefix)?)))
        .filter(|(count, name)| *count > 0 && !name.contains('.'))
        .collect();
    counts.sort_by_key(|&(count, name)| (std::cmp::Reverse(count), name));
    let entries: Vec<String> = counts
        .into_iter()
        .map(|(count, name)| format!("{name} {}", format_metric(Metric::Count(count))))
        .collect();
    entries.join(", ")
}

fn count(metrics: &Metrics, name: &str) -> u64 {
    metrics.get(name).map_or(0, |metric| metric.as_f64() as u64)
}
