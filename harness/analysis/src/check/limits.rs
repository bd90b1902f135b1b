//! Checks the user's limits on metrics (`--assert`), and shows what is behind a measured value.

use std::fmt::Write as _;

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::{
    self, Description, FIRST_SUCCESS, RECOVERY_TIME, Source, TIME_TO_ALL,
};
use swelkie_checkers::{Anomaly, History, Metric, StaleRead, TimeRange, Validity, Verdict};
use swelkie_engine::{FinishedRun, RecoveryKind};
use swelkie_protocol::text::short;
use swelkie_store::MESSAGES_PER_OPERATION;
use swelkie_store::report::RangeCause;

use super::times::{TimeToAll, Times};
use super::{JournalAnalysis, Requirements, circumstances};
use crate::propagation::Propagation;

const FIXED_RECOVERY: &str = "the clients do not read during a fixed recovery; check this limit \
    with --recovery-frequent, and with neither a limit on messages nor --recovery-fixed";
const UNANSWERED_READS: &str = "a node refused reads or let them time out, and may have lacked \
    values then; let it answer every read";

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
        if assertion.metric().source == Source::Arrivals
            && found.metrics.get(assertion.name()).is_some()
            && let Some(causes) = RangeCause::describe(&times.range_causes)
        {
            let _ = write!(anomaly.text, ", because {causes}");
        }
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
    let metric = assertion.metric();
    match found.metrics.get(assertion.name()) {
        Some(_) => {}
        None if *metric == RECOVERY_TIME && run.workload.properties().final_state.is_none() => {
            return vec![
                "to check how soon requests succeed again, limit time.first-success".into(),
            ];
        }
        None if *metric == RECOVERY_TIME && found.whereabouts.is_empty() => {
            let is_fixed = run.recovery_kind == RecoveryKind::Fixed;
            return Vec::from_iter(is_fixed.then(|| FIXED_RECOVERY.to_owned()));
        }
        None => return Vec::new(),
    }

    let time_to_all = catalog::as_time_to_all(assertion.name());
    let is_stable_latency = time_to_all.is_some();
    let mut advice = Vec::new();
    if let Some(name) = time_to_all
        && let Some(time @ Metric::Duration(_)) = found.metrics.get(&name)
    {
        advice.push(format!("limit {name} instead, which is exactly {time}"));
    } else if is_stable_latency && requirements.has_maelstrom_timing {
        advice.push(UNANSWERED_READS.to_owned());
    } else {
        advice.extend(
            narrow(run, requirements, metric, times)
                .into_iter()
                .map(str::to_owned),
        );
    }
    if is_stable_latency && !requirements.has_maelstrom_timing && !times.has_unanswered_reads {
        advice.push("to measure as Maelstrom does, pass --maelstrom-timing".to_owned());
    }
    advice
}

/// Returns everything that can narrow a range of `metric`. Several reasons often add up, so naming
/// only the likeliest would send the user into a dead end.
fn narrow(
    run: &FinishedRun,
    requirements: &Requirements,
    metric: &Description,
    times: &Times,
) -> Vec<&'static str> {
    let mut advice = Vec::new();
    if metric.source == Source::Replies {
        advice.push("some requests timed out; to wait for their replies, raise --rpc-timeout");
    } else if *metric == FIRST_SUCCESS {
        let fallback = "the limit lies between two requests; choose a limit outside this range";
        advice.push(advise_on_recovery(run).unwrap_or(fallback));
    } else {
        if requirements.omits_messages && run.workload.properties().propagates {
            advice.push("to time the values by their messages, omit --no-messages");
        }
        if times.has_unanswered_reads {
            advice.push(UNANSWERED_READS);
        }
        advice.push(if requirements.has_node_without_client {
            "some nodes have no client; to give each one, raise --concurrency to 1n"
        } else {
            "for more reads, raise --rate, and also --concurrency if your nodes reply slowly"
        });
        advice.extend(advise_on_recovery(run));
    }
    advice
}

/// Says why the clients read too rarely after the load, and what would help, if anything does.
fn advise_on_recovery(run: &FinishedRun) -> Option<&'static str> {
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

    Some(if run.operations_until.is_some() {
        "the schedule stops the reads early; let the operations continue until the time limit"
    } else if run.recovery_kind == RecoveryKind::Fixed && run.rounds > 0 {
        FIXED_RECOVERY
    } else if run.recovery_kind == RecoveryKind::Default && run.rounds > 1 {
        "for more reads after the time limit, pass --recovery-frequent"
    } else if has_paused {
        "the clients stopped reading before the nodes had caught up; raise --recovery"
    } else if has_waited {
        "the clients were waiting for a request to time out; lower --rpc-timeout"
    } else {
        return None;
    })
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
