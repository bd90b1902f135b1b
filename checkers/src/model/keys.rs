//! Splits a history by key, and searches each key for a linearization within a shared budget.

use rustc_hash::FxHashMap;
use swelkie_protocol::text::{counted, excerpt};

use super::search::{Call, Conclusion, Search};
use super::{OperationText, Specification, evidence};
use crate::history::{History, Outcome};
use crate::kinds::{AnomalyKind, CauseKind, CaveatKind};
use crate::verdict::{Anomaly, Validity, Verdict};

/// The steps per operation that a key gets in the first round.
const FIRST_ROUND_STEPS: u64 = 64;
/// The factor by which the steps grow from round to round. The search of a key starts over in each
/// round instead of resuming, so that only one search is in memory at a time.
const ROUND_FACTOR: u64 = 16;

/// The operations of one key, in invocation order.
pub(super) struct Key<Operation> {
    /// The JSON of the key, or `None` if neither the model nor the history has keys.
    pub name: Option<String>,
    pub calls: Vec<Call<Operation>>,
}

/// Checks every key of `history`, within a total of `budget` steps.
pub(super) fn check<S: Specification>(
    specification: &mut S,
    history: &History,
    budget: u64,
) -> Result<Verdict, S::Error> {
    // If any operation is unreadable, give up on the whole history. Without that operation, the
    // others might seem to contradict each other.
    let keys = match partition(specification, history) {
        Ok(keys) => keys,
        Err(anomaly) => {
            let mut verdict = Verdict::valid();
            verdict.add_anomaly(Validity::Unknown, *anomaly);
            return Ok(verdict);
        }
    };

    let mut verdict = search_keys(specification, history, &keys, budget)?;
    let mut operations = history.operations.iter();
    let has_succeeded = operations.any(|operation| operation.outcome == Outcome::Ok);
    if !has_succeeded && verdict.validity != Validity::Invalid {
        let text = "no operation is ok, so the history tests nothing";
        return Ok(Verdict::unknown(AnomalyKind::NoOperations, text));
    }

    if verdict.validity == Validity::Valid {
        verdict.remark = Some(describe_valid(&keys));
        warn_about_unchecked_errors(specification, history, &mut verdict);
    }
    Ok(verdict)
}

/// Groups the operations that the model must see by key, in order of appearance.
fn partition<S: Specification>(
    specification: &mut S,
    history: &History,
) -> Result<Vec<Key<S::Operation>>, Box<Anomaly>> {
    let completion_ranks = history.completion_ranks();
    let mut keys: Vec<Key<S::Operation>> = Vec::new();
    let mut key_indices: FxHashMap<Option<String>, usize> = FxHashMap::default();
    // The last indeterminate call with each key, function and input.
    let mut last_twins = FxHashMap::default();
    // For the first operation, whether the history gives it a key, and whether the model does. All
    // later operations must agree.
    let mut key_sources = None;

    for (index, operation) in history.operations.iter().enumerate() {
        let error = operation.cause_kind();
        let is_checked_error = error.is_some_and(|error| specification.checks_error(error));
        if operation.outcome == Outcome::Fail && !is_checked_error {
            continue;
        }

        let Some(text) = OperationText::new(history, operation) else {
            return Err(unreadable(history, index, "its result is not JSON"));
        };
        let (parsed, name) = specification
            .parse(&text)
            .map_err(|problem| unreadable(history, index, &problem))?;
        let stated = history.keys.get(&index);
        let sources = (stated.is_some(), name.is_some());
        if *key_sources.get_or_insert(sources) != sources {
            let problem = "either every operation must have a key, or none";
            return Err(unreadable(history, index, problem));
        }

        // If both the history and the model give a key, each pair of keys is checked separately.
        let name = match (stated, name) {
            (Some(outer), Some(inner)) => Some(format!("[{outer},{inner}]")),
            (stated, name) => name.or_else(|| stated.cloned()),
        };

        let key = *key_indices.entry(name).or_insert_with_key(|name| {
            keys.push(Key {
                name: name.clone(),
                calls: Vec::new(),
            });
            keys.len() - 1
        });
        let calls = &mut keys[key].calls;

        let mut call = Call {
            operation: parsed,
            index,
            prior_completions: operation.prior_completions,
            completion: None,
            twin: None,
        };
        match operation.outcome {
            Outcome::Ok | Outcome::Fail => {
                call.completion = completion_ranks[index].map(|rank| rank.get());
            }
            Outcome::Info | Outcome::Pending => {
                call.twin = last_twins.insert((key, text.f, text.input), calls.len());
            }
        }
        calls.push(call);
    }
    Ok(keys)
}

fn unreadable(history: &History, index: usize, problem: &str) -> Box<Anomaly> {
    let text = format!(
        "the model cannot read {}, {}: {}",
        history.cite(index),
        evidence::label(history, index),
        excerpt(problem, 200)
    );
    Box::new(Anomaly::new(AnomalyKind::Unreadable, text).with_operations([index]))
}

/// Searches the keys in rounds with ever more steps, so that a hard key cannot hide a violation in
/// an easy one. Stops after the first round that finds a violation.
fn search_keys<S: Specification>(
    specification: &mut S,
    history: &History,
    keys: &[Key<S::Operation>],
    mut budget: u64,
) -> Result<Verdict, S::Error> {
    let mut violations = Vec::new();
    let mut undecided = Vec::new();
    let mut has_refused = false;

    // Each key that needs more steps, with the most calls that an attempt has linearized.
    let mut remaining: Vec<_> = keys.iter().map(|key| (key, 0)).collect();
    let mut steps_per_call = FIRST_ROUND_STEPS;
    while violations.is_empty() && !remaining.is_empty() {
        for (key, progress) in std::mem::take(&mut remaining) {
            let limit = budget.min(steps_per_call.saturating_mul(key.calls.len() as u64));
            let mut search = Search::new(specification, &key.calls);
            let conclusion = search.run(limit)?;
            budget = budget.saturating_sub(search.steps());

            let progress = progress.max(search.linearized());
            match conclusion {
                Conclusion::Linearizable => has_refused = has_refused || search.can_refuse()?,
                Conclusion::NotLinearizable => {
                    violations.push(evidence::violation(history, key, &search.dead_end()));
                }
                Conclusion::OutOfSteps if budget > 0 => remaining.push((key, progress)),
                Conclusion::OutOfSteps => {
                    undecided.push(evidence::undecided(
                        key,
                        progress,
                        Some(specification.more_steps()),
                    ));
                }
                Conclusion::OutOfMemory => undecided.push(evidence::undecided(key, progress, None)),
            }
        }
        steps_per_call = steps_per_call.saturating_mul(ROUND_FACTOR);
    }

    let mut verdict = Verdict::valid();
    verdict.is_out_of_budget = !undecided.is_empty();
    for (validity, anomalies) in [
        (Validity::Invalid, violations),
        (Validity::Unknown, undecided),
    ] {
        let omitted = anomalies.len().saturating_sub(history.max_examples());
        for anomaly in anomalies.into_iter().take(history.max_examples()) {
            verdict.add_anomaly(validity, anomaly);
        }
        verdict.add_omitted_without_metric(omitted);
    }

    if verdict.validity == Validity::Valid && !has_refused {
        let text = "the model allowed every completed operation in every state that was tried, so \
                    it ruled nothing out\nhelp: the history needs an operation that changes the \
                    state, and one whose result the model compares with the state";
        return Ok(Verdict::unknown(AnomalyKind::NothingChecked, text));
    }
    Ok(verdict)
}

fn describe_valid<Operation>(keys: &[Key<Operation>]) -> String {
    let calls = keys.iter().flat_map(|key| &key.calls);
    let completed = calls.filter(|call| call.completion.is_some()).count();
    let mut text = counted(completed as u64, "operation", "operations");
    if keys.iter().any(|key| key.name.is_some()) {
        text = format!("{text} on {}", counted(keys.len() as u64, "key", "keys"));
    }
    let verb = if completed == 1 { "is" } else { "are" };
    format!("{text} {verb} linearizable")
}

/// Warns about the standard errors that make a claim about the state, if the model ignores them.
/// Otherwise, a store that has lost all of its data and returns only such errors would pass
/// unnoticed.
fn warn_about_unchecked_errors(
    specification: &impl Specification,
    history: &History,
    verdict: &mut Verdict,
) {
    for error in [
        CauseKind::KeyDoesNotExist,
        CauseKind::KeyAlreadyExists,
        CauseKind::PreconditionFailed,
    ] {
        let operations = history.operations.iter();
        let count = operations
            .filter(|operation| operation.outcome == Outcome::Fail)
            .filter(|operation| operation.cause_kind() == Some(&error))
            .count();
        if count > 0 && !specification.checks_error(&error) {
            let text = format!(
                "{} failed with {}, which is not among the errors that the model checks",
                counted(count as u64, "operation", "operations"),
                error
            );
            verdict.warn(CaveatKind::UncheckedErrors, text);
        }
    }
}
