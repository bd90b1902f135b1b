//! Checks the user's limits on metrics (`--assert`), and shows what is behind a measured value.

use std::fmt::Write as _;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::{self, FIRST_SUCCESS, RECOVERY_TIME, Source, TIME_TO_ALL};
use swelkie_checkers::set_full::read_gap;
use swelkie_checkers::{Anomaly, History, Metric, StaleRead, TimeRange, Validity, Verdict};
use swelkie_engine::{FinishedRun, RecoveryKind};
use swelkie_protocol::text::short;
use swelkie_store::MESSAGES_PER_OPERATION;

use super::times::{Blur, Times};
use super::{JournalAnalysis, Requirements, circumstances};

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
    times: &Times,
) -> Result<(), (Validity, Anomaly)> {
    let Err((validity, mut anomaly)) = assertion.evaluate(&found.metrics) else {
        return Ok(());
    };
    anomaly.scope.period = circumstances::until(run, run.milestones.end);
    if validity == Validity::Unknown {
        if let Some(advice) = advise(run, requirements, assertion, found, times) {
            let _ = write!(anomaly.text, "\nhelp: {advice}");
        }
        return Err((validity, anomaly));
    }

    // The text ends with the measured value. Append the same unit that the results table of a suite
    // shows for this metric.
    if let Some(label) = catalog::label(assertion.name()) {
        let _ = write!(anomaly.text, " {label}");
    }

    let history = &run.history;
    let propagation = journal.propagation.as_ref();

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
    } else if *assertion.metric() == RECOVERY_TIME
        && let Some(recovery) = found.metrics.get(assertion.name()).and_then(Metric::range)
    {
        sentences.extend(describe_recovery(run, recovery, times));
    } else if assertion.name() == MESSAGES_PER_OPERATION {
        sentences.extend(propagation.and_then(|paths| paths.describe_messages(&found.metrics)));
    }
    for sentence in sentences {
        let _ = write!(anomaly.text, ". {sentence}");
    }
    Err((validity, anomaly))
}

/// Says what would narrow the range that left `assertion` undecided. Returns `None` if the metric
/// has no range, and the run could not have measured it either.
fn advise(
    run: &FinishedRun,
    requirements: &Requirements,
    assertion: &Assertion,
    found: &Verdict,
    times: &Times,
) -> Option<&'static str> {
    let metric = assertion.metric();
    let range = match found.metrics.get(assertion.name()) {
        Some(Metric::Range { range, .. }) => range,
        None if *metric == RECOVERY_TIME && run.workload.properties().final_state.is_none() => {
            return Some("to check how soon requests succeed again, limit time.first-success");
        }
        None if *metric == RECOVERY_TIME && run.recovery_kind == RecoveryKind::Fixed => {
            return found
                .whereabouts
                .is_empty()
                .then(|| advise_on_recovery(run));
        }
        _ => return None,
    };

    let gap = read_gap(run.workload.name(), &found.metrics);
    let blur = match metric.source {
        Source::Replies => {
            return Some("some requests timed out; to wait for their replies, raise --rpc-timeout");
        }
        Source::Paths => {
            return Some(
                "too few reads show which messages deliver the values; raise --rate or --latency",
            );
        }
        _ if *metric == FIRST_SUCCESS => Blur::AfterLoad,
        Source::Reads if requirements.has_node_without_client => {
            return Some("some nodes have no client; to give each one, raise --concurrency to 1n");
        }
        _ if *metric == RECOVERY_TIME => times.recovery_blur,
        Source::Reads if gap.is_some_and(|gap| range.upper() > gap) => times.latency_blur,
        Source::Reads | Source::Traffic | Source::Other => Blur::RareReads,
    };
    Some(match blur {
        Blur::RareReads => "the clients' requests were too rare to tell; raise --rate",
        Blur::AfterLoad => advise_on_recovery(run),
        Blur::Unanswered => {
            "a node answered reads late or not at all, and may have lacked values in that time"
        }
    })
}

/// Says why the requests after the load measured a time too coarsely, and what would help.
fn advise_on_recovery(run: &FinishedRun) -> &'static str {
    let milestones = &run.milestones;
    let settled = milestones.settled.unwrap_or(milestones.end);
    let has_paused = milestones
        .recovered
        .is_some_and(|time| time.since(settled) > run.recovery_timeout);
    let has_waited = run.timed_out.values().any(|request| {
        milestones
            .healed
            .is_some_and(|healed| request.timed_out > healed)
    });

    if run.operations_until.is_some() {
        "the schedule stops the reads early; let the operations continue until the time limit"
    } else if run.recovery_kind == RecoveryKind::Fixed && run.rounds > 0 {
        "the clients do not read during a fixed recovery; check this limit with \
         --recovery-frequent, and with neither a limit on messages nor --recovery-fixed"
    } else if has_paused {
        "the clients stopped reading before the nodes had caught up; raise --recovery"
    } else if has_waited {
        "the clients were waiting for a request to time out; lower --rpc-timeout"
    } else {
        "the limit lies between two of the clients' requests; choose one outside this range"
    }
}

/// Names the fault from whose end `time.recovery` counts, unless it counts from the final heal.
fn describe_recovery(run: &FinishedRun, recovery: TimeRange, times: &Times) -> Option<String> {
    let mut catch_ups = times.catch_ups.iter();
    let &(fault, _) = catch_ups.find(|(_, time)| time.at_least == recovery.at_least.max(1))?;
    let name = short(&run.faults[fault].name);
    Some(format!(
        "The nodes took that long to catch up after {name} ended"
    ))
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
