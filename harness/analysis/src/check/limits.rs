//! Checks the user's limits on metrics (`--assert`), and shows what is behind a measured value.

use std::fmt::Write as _;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::{Anomaly, History, Metric, StaleRead, Validity, Verdict};
use swelkie_engine::FinishedRun;
use swelkie_protocol::text::short;
use swelkie_store::{KeyMetric, is_propagation_metric};

use super::{JournalAnalysis, circumstances};

/// Evaluates `assertion` on the metrics of `found`.
///
/// # Errors
/// Returns the anomaly and its validity, unless the assertion is shown to hold.
#[expect(clippy::result_large_err, reason = "a run has few limits")]
pub(super) fn check(
    run: &FinishedRun,
    assertion: &Assertion,
    found: &Verdict,
    journal: &JournalAnalysis,
) -> Result<(), (Validity, Anomaly)> {
    let Err((validity, mut anomaly)) = assertion.evaluate(&found.metrics) else {
        return Ok(());
    };
    anomaly.scope.period = circumstances::until(run, run.milestones.end);
    if validity == Validity::Unknown {
        return Err((validity, anomaly));
    }

    // The text ends with the measured value. Append the same unit that the results table of a suite
    // shows for this metric.
    let metric = KeyMetric::find(assertion.name(), run.workload.name());
    if let Some(metric) = metric {
        let _ = write!(anomaly.text, " {metric}");
    }

    let history = &run.history;
    let propagation = journal.propagation.as_ref();
    let is_upper_bound = is_propagation_metric(assertion.name())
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
    } else if let Some(KeyMetric::TimeToAll(_)) = metric
        && let Some(Metric::Duration(time)) = found.metrics.get(assertion.name())
        && let Some(value) =
            propagation.and_then(|paths| paths.value_that_took(time, &found.whereabouts))
    {
        let value = history.values.text(value);
        anomaly.value = Some(value.to_owned());
        sentences.push(format!("Value {} took that long", short(value)));
    } else if metric == Some(KeyMetric::MessagesPerOperation) {
        sentences.extend(propagation.and_then(|paths| paths.describe_messages(&found.metrics)));
    }
    for sentence in sentences {
        let _ = write!(anomaly.text, ". {sentence}");
    }
    Err((validity, anomaly))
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
