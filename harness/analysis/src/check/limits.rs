//! Checks the user's limits on metrics (`--assert`), and shows what is behind a measured value.

use std::fmt::Write as _;

use swelkie_checkers::assertion::{Assertion, Operand};
use swelkie_checkers::catalog::{self, Direction, Source, TIME_TO_ALL};
use swelkie_checkers::set_full::{Resolution, workload_of_latency};
use swelkie_checkers::{Anomaly, History, Metric, Metrics, Nanos, StaleRead, Validity, Verdict};
use swelkie_engine::{FaultRecord, FinishedRun};
use swelkie_protocol::text::short;
use swelkie_store::MESSAGES_PER_OPERATION;

use super::metrics::RECOVERY_TIME;
use super::{JournalAnalysis, Requirements, circumstances};

const MORE_CLIENTS: &str = "raise --concurrency to 1n, which gives each node a client";

/// Evaluates `assertion` on the metrics of `found`.
///
/// # Errors
/// Returns the anomaly and its validity, unless the assertion is shown to hold.
#[expect(clippy::result_large_err, reason = "a run has few limits")]
pub(super) fn check(
    run: &FinishedRun,
    requirements: &Requirements,
    assertion: &Assertion,
    found: &Verdict,
    journal: &JournalAnalysis,
) -> Result<(), (Validity, Anomaly)> {
    let Err((validity, mut anomaly)) = assertion.evaluate(&found.metrics) else {
        if assertion.name() == RECOVERY_TIME {
            return check_recovery_was_observed(run, requirements, assertion, &found.metrics);
        }
        if requirements.has_node_without_client
            && workload_of_latency(assertion.name()).is_some()
            && assertion.direction() != Some(Direction::Higher)
        {
            return Err(assertion.undecided(format!(
                "only reads show this latency, and some nodes have no client; {MORE_CLIENTS}"
            )));
        }
        return Ok(());
    };
    anomaly.scope.period = circumstances::until(run, run.milestones.end);
    if validity == Validity::Unknown {
        return Err((validity, anomaly));
    }

    // The text ends with the measured value. Append the same unit that the results table of a suite
    // shows for this metric.
    if let Some(label) = catalog::label(assertion.name()) {
        let _ = write!(anomaly.text, " {label}");
    }

    let history = &run.history;
    let propagation = journal.propagation.as_ref();
    let is_upper_bound = assertion.metric().source == Source::Paths
        && propagation.is_some_and(|paths| paths.source().upper_bounds);
    if is_upper_bound {
        return Err(assertion.undecided(
            "several message fields list the values, and too few reads show which delivers them; \
             try a higher --rate or --latency",
        ));
    }

    let mut sentences = Vec::new();
    if let Some(example) = found
        .examples
        .iter()
        .find(|each| each.metric == assertion.name())
    {
        sentences.push(format!("For example, {}", example.text));
    } else if let Some(stale) = found.stale_reads.get(assertion.name()) {
        anomaly.value = Some(history.values.text(stale.value).to_owned());
        sentences.push(describe_stale_read(history, stale));
        sentences.extend(propagation.and_then(|paths| paths.describe_delay(history, stale)));
    } else if *assertion.metric() == TIME_TO_ALL
        && let Some(Metric::Duration(time)) = found.metrics.get(assertion.name())
        && let Some(value) =
            propagation.and_then(|paths| paths.value_that_took(time, &found.whereabouts))
    {
        let value = history.values.text(value);
        anomaly.value = Some(value.to_owned());
        sentences.push(format!("Value {} took that long", short(value)));
    } else if assertion.name() == RECOVERY_TIME {
        sentences.extend(describe_recovery(run, &found.metrics));
    } else if assertion.name() == MESSAGES_PER_OPERATION {
        sentences.extend(propagation.and_then(|paths| paths.describe_messages(&found.metrics)));
    }
    for sentence in sentences {
        let _ = write!(anomaly.text, ". {sentence}");
    }
    Err((validity, anomaly))
}

/// Checks that the reads could have noticed a catch-up that breaks a limit on `time.recovery`.
///
/// After a fault that ends early, only the workload's reads show whether a node is behind. If the
/// node is not read in time, the measured time is zero.
#[expect(clippy::result_large_err, reason = "a run has few limits")]
fn check_recovery_was_observed(
    run: &FinishedRun,
    requirements: &Requirements,
    assertion: &Assertion,
    metrics: &Metrics,
) -> Result<(), (Validity, Anomaly)> {
    let Some((limit, fault)) = assertion.limit().zip(FaultRecord::last_ended(&run.faults)) else {
        return Ok(());
    };
    let (Some(catch_up), Operand::Time(bound)) = (fault.catch_up, limit.operand()) else {
        return Ok(());
    };
    let longest = Metric::Duration(catch_up.at_most.unwrap_or(Nanos::MAX));
    if fault.end >= run.milestones.healed || limit.holds_for(longest) {
        return Ok(());
    }

    // The resolution is the time between the reads of any nodes, but a single node may be behind.
    let resolution = Resolution::of_workload(run.workload.name(), metrics);
    let advice = if run.operations_until.is_some() {
        "let the operations continue after the fault"
    } else if requirements.has_node_without_client {
        MORE_CLIENTS
    } else if !resolution.resolves(bound as Nanos / run.frontends.len() as Nanos) {
        "try a higher --rate"
    } else {
        return Ok(());
    };
    Err(assertion.undecided(format!(
        "too few reads show when the nodes caught up after {} ({catch_up}); {advice}",
        short(&fault.name)
    )))
}

/// Names the fault from whose end `time.recovery` counts, unless it counts from the final heal.
fn describe_recovery(run: &FinishedRun, metrics: &Metrics) -> Option<String> {
    let fault = FaultRecord::last_ended(&run.faults)?;
    let since_fault = fault.catch_up?.at_least;
    let is_measured = metrics.get(RECOVERY_TIME) == Some(Metric::Duration(since_fault));
    (is_measured && since_fault > 0).then(|| {
        format!(
            "That long after {} ended, a read still lacked a value that had been acknowledged by then",
            short(&fault.name)
        )
    })
}

/// Describes the stale read behind a stable latency, which is the time until every read returns a
/// value. The sentence comes right after the measured latency, and refers to it as "that long".
fn describe_stale_read(history: &History, stale: &StaleRead) -> String {
    let known = if stale.was_acknowledged {
        "was acknowledged"
    } else {
        "was first read"
    };
    format!(
        "That long after value {} {known}, a read on {} still lacked it",
        short(history.values.text(stale.value)),
        history.nodes[history.operations[stale.read].node].name,
    )
}
