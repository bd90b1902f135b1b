//! Checks the user's limits on metrics (`--assert`), and shows what is behind a measured value.

use std::fmt::Write as _;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::{self, FIRST_SUCCESS, RECOVERY_TIME, Source, TIME_TO_ALL};
use swelkie_checkers::{Anomaly, History, Metric, StaleRead, TimeRange, Validity, Verdict};
use swelkie_engine::{FinishedRun, RecoveryKind};
use swelkie_protocol::text::short;
use swelkie_store::MESSAGES_PER_OPERATION;

use super::times::{Blur, TimeToAll, Times};
use super::{JournalAnalysis, Requirements, circumstances};
use crate::propagation::Propagation;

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
        for advice in advise(run, requirements, assertion, found, times) {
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
        && let Some(time) = found.metrics.get(assertion.name()).and_then(Metric::range)
        && let Some(example) = times
            .values
            .iter()
            .find(|each| each.time.at_least == time.at_least)
    {
        anomaly.value = Some(history.values.text(example.value).to_owned());
        sentences.extend(describe_slow_value(history, example, time, propagation));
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

/// Returns the ways to decide an `assertion` that the run has left undecided.
fn advise(
    run: &FinishedRun,
    requirements: &Requirements,
    assertion: &Assertion,
    found: &Verdict,
    times: &Times,
) -> Vec<String> {
    let narrowing = narrow(run, requirements, assertion, found, times).map(str::to_owned);
    let Some(name) = catalog::as_time_to_all(assertion.name()) else {
        return Vec::from_iter(narrowing);
    };

    let mut advice = match found.metrics.get(&name) {
        Some(time @ Metric::Duration(_)) => {
            vec![format!("limit {name} instead, which is exactly {time}")]
        }
        _ => Vec::from_iter(narrowing),
    };
    if !advice.is_empty() && !requirements.has_maelstrom_timing {
        advice.push("to measure as Maelstrom does, pass --maelstrom-timing".to_owned());
    }
    advice
}

/// Says what would narrow the range that left `assertion` undecided. Returns `None` if the metric
/// has no range, and the run could not have measured it either.
fn narrow(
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

    let blur = match metric.source {
        Source::Replies => {
            return Some("some requests timed out; to wait for their replies, raise --rpc-timeout");
        }
        _ if *metric == FIRST_SUCCESS => Blur::AfterLoad,
        Source::Reads | Source::Arrivals if requirements.has_node_without_client => {
            return Some("some nodes have no client; to give each one, raise --concurrency to 1n");
        }
        _ if *metric == RECOVERY_TIME => times.recovery_blur,
        Source::Reads | Source::Arrivals => {
            // Go by the value that is closest to the upper end, because the reason differs between
            // a typical value and the slowest one.
            let values = times.values.iter();
            let closest = values.min_by_key(|each| each.time.upper().abs_diff(range.upper()));
            closest.map_or(Blur::RareReads, |value| value.blur)
        }
        Source::Paths | Source::Traffic | Source::Other => Blur::RareReads,
    };
    Some(match blur {
        Blur::RareReads => "the clients' requests were too rare to tell; raise --rate",
        Blur::AfterLoad => advise_on_recovery(run),
        Blur::Unanswered => {
            "a node refused reads or let them time out, and may have lacked values in that time"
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
    } else if run.recovery_kind == RecoveryKind::Default {
        "the clients read only rarely after the time limit; pass --recovery-frequent"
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

/// Describes the value behind a time to all nodes. The sentences come right after the `measured` time.
fn describe_slow_value(
    history: &History,
    example: &TimeToAll,
    measured: TimeRange,
    propagation: Option<&Propagation>,
) -> Vec<String> {
    let text = short(history.values.text(example.value));
    if !measured.is_exact() || !example.time.is_exact() {
        return vec![format!("Value {text} took {}", example.time)];
    }

    let node = &history.nodes[example.slowest].name;
    let mut sentences = vec![format!("Value {text} took that long to reach {node}")];
    sentences
        .extend(propagation.and_then(|paths| paths.describe_route(example.value, example.slowest)));
    sentences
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
