//! Selects and formats the metrics that the summary of a run shows. `results.json` has all metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use itertools::Itertools as _;
use swelkie_analysis::warnings::Coverage;
use swelkie_checkers::availability::Availability;
use swelkie_checkers::catalog::{MEDIAN, TIME_TO_REPLY, as_time_to_all};
use swelkie_checkers::node_assertions::EVALUATED;
use swelkie_checkers::stats;
use swelkie_checkers::{Metric, Metrics, Validity};
use swelkie_engine::{FaultRecord, Rate};
use swelkie_protocol::Priority;
use swelkie_protocol::text::{counted, grouped, quantity};
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::report::{RangeCause, Report};

use super::safe;

/// A labeled line of the summary: the label and its text.
pub(crate) type SummaryLine = (&'static str, String);

/// The outcomes of an operation: the word that summaries show, and the one in the names of metrics.
const OUTCOMES: [(&str, &str); 3] = [("ok", "ok"), ("fail", "fail"), ("indeterminate", "info")];
const PENDING: (&str, &str) = ("pending", "pending");

const PRIORITIES: [Priority; 3] = [Priority::Urgent, Priority::Normal, Priority::Bulk];

/// Returns the table of operation outcomes and latencies: a header row, then one row per function.
/// The table is empty if there were no operations.
pub(crate) fn operations(metrics: &Metrics) -> Vec<Vec<String>> {
    let kinds = stats::functions(metrics);
    if kinds.is_empty() {
        return Vec::new();
    }

    let has_pending = kinds
        .iter()
        .any(|kind| metrics.count_of(&format!("ops.{kind}.pending")) > 0);
    // Each column has a heading, and the end of the name of its metric.
    let mut columns = OUTCOMES.to_vec();
    if has_pending {
        columns.push(PENDING);
    }
    let [median, p99] =
        [MEDIAN, "p99"].map(|each| TIME_TO_REPLY.label_of(each).unwrap_or_default());
    columns.extend([(&*median, "latency.p50"), (&*p99, "latency.p99")]);

    let mut headings = vec!["operations".to_owned()];
    headings.extend(columns.iter().map(|(heading, _)| heading.to_string()));

    let mut rows = vec![headings];
    for kind in kinds {
        let mut row = vec![kind.to_owned()];
        for (_, suffix) in &columns {
            let metric = metrics.get(&format!("ops.{kind}.{suffix}"));
            row.push(metric.map_or_else(|| "–".to_owned(), |metric| metric.to_string()));
        }
        rows.push(row);
    }
    rows
}

/// Returns the lines about an early stop, assertions, errors, traffic, propagation, recovery,
/// harness lateness and unexpected exits.
pub(crate) fn facts(report: &Report) -> Vec<SummaryLine> {
    let metrics = &report.metrics;
    let mut facts = Vec::from_iter(early_stop(report));
    add_assertions(&mut facts, report);
    add_errors(&mut facts, metrics);
    add_network(&mut facts, report);
    add_spreading(&mut facts, report, &describe_paths(report));
    if let Some(doubt) = report.route_doubt {
        facts.push(("routes", format!("not shown, because {doubt}")));
    }
    add_recovery(&mut facts, report);
    add_lateness(&mut facts, report);
    add_exits(&mut facts, metrics);
    facts
}

/// Returns the lines of a brief summary. Those about performance are included only if the run is
/// valid, or if they may explain its timeouts.
pub(crate) fn brief_facts(report: &Report) -> Vec<SummaryLine> {
    let metrics = &report.metrics;
    let mut facts = Vec::from_iter(early_stop(report));
    add_outcomes(&mut facts, report);
    add_assertions(&mut facts, report);

    // Too many messages are a common reason for timeouts.
    if report.validity == Validity::Valid || has_timeouts(metrics) {
        facts.extend(messages_per_operation(report).map(|text| ("network", text)));
    }
    if report.validity == Validity::Valid {
        let mut convergence = Vec::new();
        let suffix = format!(" to reach {}", report.describe_recipients());
        add_spreading(&mut convergence, report, &suffix);
        if convergence.is_empty() {
            add_recovery(&mut convergence, report);
        }
        facts.extend(convergence);
    }
    add_fault_counts(&mut facts, &report.faults);
    add_exits(&mut facts, metrics);
    facts
}

fn has_timeouts(metrics: &Metrics) -> bool {
    metrics.count_of("ops.fail.timeout") + metrics.count_of("ops.info.timeout") > 0
}

/// Returns the line that says that a violation has cut the run short, if one has.
pub(crate) fn early_stop(report: &Report) -> Option<SummaryLine> {
    if !report.run.ended_at_violation {
        return None;
    }
    // Do not suggest `--run-to-end` if it is already set. `swelkie hunt` and `swelkie shrink` can
    // stop their runs early despite that option.
    let text = if report.spec.run_to_end() {
        "early, because the run had failed"
    } else {
        "early, because the run had failed (pass --run-to-end to keep going)"
    };
    Some(("stopped", text.to_owned()))
}

/// Adds the number of operations with each outcome, such as `98 ok, 6 fail (node-down 6)`.
fn add_outcomes(facts: &mut Vec<SummaryLine>, report: &Report) {
    let metrics = &report.metrics;
    let mut parts = Vec::new();
    for (word, outcome) in OUTCOMES.into_iter().chain([PENDING]) {
        let count = metrics.count_of(&format!("ops.{outcome}"));
        if count == 0 {
            continue;
        }
        let mut part = format!("{} {word}", grouped(count));
        let errors = largest_first(metrics, &format!("ops.{outcome}."));
        if !errors.is_empty() {
            let _ = write!(part, " ({errors})");
        }
        if outcome == "ok" {
            part += &stats::follow_up_caveat(metrics.count_of(stats::FOLLOW_UP_TIMEOUTS));
        }
        parts.push(part);
    }
    if parts.is_empty() {
        return;
    }

    // With no limit on the rate, add the throughput, which is then what the user wants to know.
    let period = match (report.milestones.zero, report.milestones.operations_until) {
        (Some(zero), Some(until)) => until - zero,
        _ => report.spec.time_limit(),
    };
    let seconds = period.as_secs_f64();
    if report.spec.rate() == Rate::Max && report.validity == Validity::Valid && seconds > 0.0 {
        let throughput = metrics.count_of("ops.ok") as f64 / seconds;
        parts.push(format!("about {} per second", grouped(throughput as u64)));
    }
    facts.push(("operations", parts.join(", ")));
}

/// Adds the number of started faults of each kind, such as `1 kill, 2 partition (1 without effect)`.
fn add_fault_counts(facts: &mut Vec<SummaryLine>, faults: &[FaultRecord]) {
    let mut by_kind: BTreeMap<&str, Vec<&FaultRecord>> = BTreeMap::new();
    for fault in faults.iter().filter(|fault| fault.start.is_some()) {
        by_kind
            .entry(fault.scope.action.name())
            .or_default()
            .push(fault);
    }

    let mut parts = Vec::new();
    for (kind, faults) in by_kind {
        let mut part = format!("{} {kind}", faults.len());
        let ineffective = faults.iter().filter(|fault| fault.affected == 0).count();
        let mut answers = BTreeMap::new();
        for answer in faults.iter().filter_map(|fault| fault.answer()) {
            *answers.entry(answer).or_insert(0) += 1;
        }

        if !answers.is_empty() {
            let counts: Vec<String> = answers
                .iter()
                .rev()
                .map(|(answer, count)| format!("{count} {answer}"))
                .collect();
            let _ = write!(part, " ({})", counts.join(", "));
        } else if ineffective > 0 {
            let _ = write!(part, " ({ineffective} without effect)");
        }
        parts.push(part);
    }
    if !parts.is_empty() {
        facts.push(("faults", parts.join(", ")));
    }
}

/// Adds the number of times that nodes exited by themselves under `--restart`.
fn add_exits(facts: &mut Vec<SummaryLine>, metrics: &Metrics) {
    let exits = metrics.count_of("nodes.exits");
    if exits > 0 {
        let text = format!(
            "{} that no fault asked for",
            counted(exits, "exit", "exits")
        );
        facts.push(("supervisor", text));
    }
}

/// Adds the delay with which the harness handled its deadlines in a live run.
fn add_lateness(facts: &mut Vec<SummaryLine>, report: &Report) {
    if !report.spec.sim()
        && let Some(lateness) = report.metrics.get("harness.lateness.p99")
        && lateness.as_f64() > 0.0
    {
        let text = format!("{lateness} p99 scheduling delay in Swelkie itself");
        facts.push(("lateness", text));
    }
}

/// Adds the number of node assertions, and the names of those that the run did not cover.
fn add_assertions(facts: &mut Vec<SummaryLine>, report: &Report) {
    if report.assertions.is_empty() {
        return;
    }
    let (invariants, goals): (Vec<_>, Vec<_>) = report
        .assertions
        .iter()
        .partition(|assertion| assertion.kind.is_invariant());

    let failed = invariants
        .iter()
        .filter(|invariant| invariant.failed > 0)
        .count();
    // An invariant that never passed or failed is counted in neither number.
    let held = invariants
        .iter()
        .filter(|invariant| invariant.failed == 0 && invariant.passed > 0)
        .count();
    let evaluations = counted(
        report.metrics.count_of(EVALUATED),
        "evaluation",
        "evaluations",
    );
    let mut text = format!("{held} held and {failed} failed in {evaluations}");

    if !goals.is_empty() {
        let covered = goals.iter().filter(|goal| goal.passed > 0).count();
        let _ = write!(text, "; {covered} of {} `sometimes` covered", goals.len());
    }

    facts.push(("assertions", text));
    facts.extend(Coverage::from_report(report).gaps());
}

/// Adds the error counts of failed and indeterminate operations.
fn add_errors(facts: &mut Vec<SummaryLine>, metrics: &Metrics) {
    for (label, prefix) in [
        ("errors", "ops.fail."),
        ("indeterminate", "ops.info."),
        ("commit errors", "ops.follow-up."),
    ] {
        let errors = largest_first(metrics, prefix);
        if !errors.is_empty() {
            facts.push((label, errors));
        }
    }
}

/// Adds the numbers of sent, dropped and duplicated messages, unless none were sent.
fn add_network(facts: &mut Vec<SummaryLine>, report: &Report) {
    let metrics = &report.metrics;
    let servers = metrics.count_of("net.servers.msgs");
    let clients = metrics.count_of("net.clients.msgs");
    if servers + clients == 0 {
        return;
    }

    let mut text = format!(
        "{} between nodes, {} with clients",
        counted(servers, "message", "messages"),
        grouped(clients)
    );
    if let Some(ratio) = messages_per_operation(report) {
        let _ = write!(text, "; {ratio}");
    }
    facts.push(("network", text));
    facts.extend(busiest_node(report).map(|text| ("busiest node", text)));

    let dropped = largest_first(metrics, "net.dropped.");
    if !dropped.is_empty() {
        facts.push(("dropped", dropped));
    }

    let duplicates = metrics.count_of("net.duplicates");
    if duplicates > 0 {
        facts.push(("duplicated", counted(duplicates, "message", "messages")));
    }
}

/// Names the node that sent the most messages, and the one that sent the most bytes if that is
/// another. Returns `None` if no node sent any.
fn busiest_node(report: &Report) -> Option<String> {
    let nodes: BTreeSet<&String> = report.nodes().iter().collect();
    let mut sent: BTreeMap<&str, (u64, u64)> = BTreeMap::new();
    for link in report.links.iter().filter(|link| nodes.contains(&link.src)) {
        let (messages, bytes) = sent.entry(&link.src).or_default();
        *messages += link.messages;
        *bytes += link.bytes;
    }

    let (node, &(messages, bytes)) = sent.iter().max_by_key(|&(_, &totals)| totals)?;
    let (other, &(_, most_bytes)) = sent.iter().max_by_key(|&(_, &(_, bytes))| bytes)?;
    let messages = counted(messages, "message", "messages");
    let mut text = format!("{} sent {messages} ({} bytes)", safe(node), grouped(bytes));
    if most_bytes > bytes {
        let _ = write!(
            text,
            "; {} sent the most bytes ({})",
            safe(other),
            grouped(most_bytes)
        );
    }
    Some(text)
}

/// Describes the messages between nodes per operation. Returns `None` if there were no such
/// messages, or no operations.
fn messages_per_operation(report: &Report) -> Option<String> {
    let metrics = &report.metrics;
    let messages = metrics.count_of("net.servers.msgs");
    let operations = metrics.count_of("ops.count");
    if messages == 0 || operations == 0 {
        return None;
    }

    // A run that was cut short has no such metric, so show what it had sent until then.
    let measured = metrics.get(MESSAGES_PER_OPERATION);
    let ratio = measured.map_or(messages as f64 / operations as f64, Metric::as_f64);
    let text = format!(
        "{} between nodes per operation",
        quantity(ratio, "message", "messages")
    );
    if measured.is_none() {
        return has_timeouts(metrics).then(|| format!("{text}, until the run was stopped"));
    }
    if report.still_sending {
        return Some(format!(
            "at least {text} (pass --recovery-fixed to count all)"
        ));
    }
    Some(text)
}

/// Adds the time from a client's request until all nodes had its value, overall and by priority. The
/// overall line ends with `suffix`.
fn add_spreading(facts: &mut Vec<SummaryLine>, report: &Report, suffix: &str) {
    let metrics = &report.metrics;
    let name = format!("{}.propagation.time-to-all", report.spec.workload());
    if let Some(overall) = quantiles(metrics, &name) {
        facts.push(("propagation", format!("{overall}{suffix}")));
    }
    for priority in PRIORITIES.map(Priority::as_str) {
        if let Some(text) = quantiles(metrics, &format!("{name}.{priority}")) {
            facts.push((priority, text));
        }
    }
    let mut shown = ["p50", "max"]
        .into_iter()
        .filter_map(|quantile| metrics.get(&format!("{name}.{quantile}")));
    if shown.any(|time| matches!(time, Metric::Range { .. }))
        && let Some(causes) = RangeCause::describe(&report.range_causes)
    {
        facts.push(("not exact", format!("because {causes}")));
    }
    facts.extend(stable_latency(report).map(|text| ("stable after", text)));
}

/// Describes the stable latency, if the run has a limit on it or has Maelstrom's timing.
fn stable_latency(report: &Report) -> Option<String> {
    let spec = &report.spec;
    let mut limits = spec.assertions().iter();
    let is_wanted = spec.maelstrom_timing == Some(true)
        || limits.any(|limit| as_time_to_all(limit.name()).is_some());

    // Omit the stable latency if a value was lost. As in Maelstrom, the metric does not distinguish
    // the nodes that were read. A value that one node never received can therefore count as stable,
    // with a latency that only reflects when that node was last read.
    let workload = spec.workload();
    let lost = format!("{workload}.anomalies.lost");
    if !is_wanted || report.metrics.count_of(&lost) > 0 {
        return None;
    }
    quantiles(&report.metrics, &format!("{workload}.stable-latency"))
}

/// Describes the hops and the redundancy with which values spread, as in `, at most 3 hops`.
fn describe_paths(report: &Report) -> String {
    let metrics = &report.metrics;
    let prefix = format!("{}.propagation", report.spec.workload());

    let mut text = String::new();
    if let Some(max_hops) = metrics.get(&format!("{prefix}.hops.max")) {
        let hops = counted(max_hops.as_f64() as u64, "hop", "hops");
        let _ = write!(text, ", at most {hops}");
    }
    if let Some(redundant) = metrics.get(&format!("{prefix}.redundant-deliveries")) {
        let deliveries = quantity(
            redundant.as_f64(),
            "redundant delivery",
            "redundant deliveries",
        );
        let _ = write!(text, ", {deliveries} per value");
    }
    text
}

/// Adds the longest time that the nodes took to catch up.
fn add_recovery(facts: &mut Vec<SummaryLine>, report: &Report) {
    let round_count = report.metrics.count_of("recovery.rounds");
    // Transactions have final reads too, but nothing requires those to agree.
    let is_checked = report.spec.workload_properties().final_state.is_some();
    if round_count == 0 || !is_checked || report.spec.recovery().is_fixed() {
        return;
    }

    let start = if report.faults.is_empty() {
        "the operations ended"
    } else if report.spec.availability().contains(&Availability::Majority) {
        "the end of the majority phase"
    } else {
        "the time limit"
    };

    let text = match report.metrics.get("time.recovery").and_then(Metric::range) {
        Some(time) => match FaultRecord::slowest(&report.faults, time) {
            Some(fault) => format!("{time} after {} ended", safe(&fault.name)),
            None if time.upper() > 0 => format!("{time} after {start}"),
            None if report.faults.is_empty() => format!("as soon as {start}"),
            None => format!("no later than {start}"),
        },
        // Say nothing if the run is valid although its reads never converged. The checker has then
        // accepted that some replica still lacked data at the end, so "not within" would wrongly
        // suggest a failure.
        None if report.validity == Validity::Valid => return,
        // Likewise if no node is behind, and the reads were wrong only in returning too much.
        None if report.values.is_complete() => return,
        None => format!(
            "not within {} of reads",
            counted(round_count, "round", "rounds")
        ),
    };
    facts.push(("caught up", text));
}

/// Formats the quantiles of a distribution, such as
/// `81.2 ms (median), 402 ms (99th percentile), 1.40 s (max)`.
fn quantiles(metrics: &Metrics, name: &str) -> Option<String> {
    // Give one figure if the distribution shows no time that is above zero for certain.
    let max = metrics.get(&format!("{name}.max"))?;
    if max.range()?.at_least == 0 && metrics.get(&format!("{name}.{MEDIAN}")) == Some(max) {
        return Some(max.to_string());
    }

    let mut parts = Vec::new();
    for (quantile, label) in [
        ("p50", "median"),
        ("p99", "99th percentile"),
        ("max", "max"),
    ] {
        // Three ranges would not fit on one line.
        if quantile == "p99" && matches!(max, Metric::Range { .. }) {
            continue;
        }
        let metric = metrics.get(&format!("{name}.{quantile}"))?;
        parts.push(format!("{metric} ({label})"));
    }
    Some(parts.join(", "))
}

/// Formats the nonzero counts directly under `prefix` in descending order, such as
/// `partition 10, node-down 3`.
fn largest_first(metrics: &Metrics, prefix: &str) -> String {
    metrics
        .0
        .iter()
        .filter_map(|(name, metric)| Some((metric.as_f64() as u64, name.strip_prefix(prefix)?)))
        .filter(|(count, name)| *count > 0 && !name.contains('.'))
        .sorted_by_key(|&(count, name)| (std::cmp::Reverse(count), name))
        .map(|(count, name)| format!("{name} {}", grouped(count)))
        .join(", ")
}
