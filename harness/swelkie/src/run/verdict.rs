//! Gathers what is needed to check a finished run, and passes it to [`check_run`].
//!
//! The check itself performs no I/O, so the steps that need I/O are here. They run the programs
//! that the user gave with `--model` and `--checker`, and read the stored journal to find out which
//! messages carried each value.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{self, BufRead, Read as _};

use swelkie_analysis::causes::requests::RequestAnalysis;
use swelkie_analysis::check::{CheckResult, JournalAnalysis, OwnChecks, check_run};
use swelkie_analysis::histories::read_for_model;
use swelkie_analysis::propagation::{MAX_JOURNAL_BYTES, Propagation, Query, Selection};
use swelkie_checkers::Verdict;
use swelkie_drivers::checker::Checker;
use swelkie_engine::{EndReason, FaultRecord, FinishedRun};
use swelkie_protocol::NodeId;
use swelkie_store::Watcher;
use swelkie_store::checker::{CheckerOutput, ModelOutput};
use swelkie_store::report::{Warning, WarningKind};
use swelkie_store::store::Store;

use super::drive::UncheckedRun;
use super::timed;
use crate::plan::Resolved;

/// Returns the verdict of a run. `schedule` is the final content of `faults.toml`.
pub(super) fn check(
    resolved: &Resolved,
    execution: &mut UncheckedRun,
    store: &Store,
    schedule: &str,
    watcher: &mut dyn Watcher,
) -> CheckResult {
    let panics = std::mem::take(&mut execution.driver.panics);
    let stacks = execution.driver.stacks.clone();
    let crash_logs = std::mem::take(&mut execution.driver.crash_logs);
    let unread_input = std::mem::take(&mut execution.driver.unread_input);
    let virtual_time = execution.driver.virtual_time.as_ref();
    let paused_threads = virtual_time.is_some_and(|time| time.paused_threads);
    let outcome = &execution.outcome;

    let mut own_checks = OwnChecks::default();
    // Run the model even if the run ended early, unless it was interrupted. A model describes
    // correct behavior step by step, so it can judge a partial history, and what it finds may
    // explain the early end.
    if let Some(model) = &resolved.model
        && outcome.milestones.zero.is_some()
        && !matches!(outcome.end_reason, EndReason::Interrupted { .. })
    {
        let output = timed("model program", || {
            run_model(model, outcome, store, watcher)
        });
        own_checks.model = Some(output);
    }
    // Run the checker only on a complete run, because a checker cannot tell that a run ended early.
    // Skipping it is safe, since an incomplete run is never valid.
    if let Some(checker) = &resolved.checker
        && outcome.end_reason == EndReason::Complete
        && own_checks.interruption().is_none()
    {
        own_checks.checker = Some(timed("checker program", || {
            run_checker(checker, outcome, store, schedule, watcher)
        }));
    }

    timed("check", || {
        let requirements = &resolved.requirements;
        check_run(outcome, requirements, &own_checks, |verdict| {
            let analysis = timed("journal analysis", || {
                analyze_journal(resolved, outcome, verdict, store)
            });
            JournalAnalysis {
                panics,
                stacks,
                crash_logs,
                unread_input,
                paused_threads,
                ..analysis
            }
        })
    })
}

/// Completes the run's directory with the final `schedule`, and runs the user's checker on it.
fn run_checker(
    checker: &Checker,
    outcome: &FinishedRun,
    store: &Store,
    schedule: &str,
    watcher: &mut dyn Watcher,
) -> CheckerOutput {
    let write_error = store.write_faults(schedule).err();
    if let Some(reason) = incomplete_records(outcome, store.write_error().or(write_error.as_ref()))
    {
        return CheckerOutput::not_run(&checker.name, reason);
    }

    let directory = store.directory().expect("a checked run has a directory");
    checker.run(directory, &mut || watcher.stop())
}

/// Checks the history with the user's model. Reads the history from the store, because the copy in
/// memory lacks the requests and replies of client programs.
fn run_model(
    model: &Checker,
    outcome: &FinishedRun,
    store: &Store,
    watcher: &mut dyn Watcher,
) -> ModelOutput {
    if let Some(reason) = incomplete_records(outcome, store.write_error()) {
        return ModelOutput::not_run(&model.name, reason);
    }

    let nodes: Vec<String> = outcome.nodes.iter().map(NodeId::to_string).collect();
    let file = store.history().map_err(Into::into);
    match file.and_then(|mut file| read_for_model(&mut file, &nodes)) {
        Ok(history) => model.run_model(&history, &mut || watcher.stop()),
        Err(error) => ModelOutput::not_run(&model.name, format!("history.jsonl: {error}")),
    }
}

/// Describes the gaps in the stored files, if there are any. The user's programs read only those
/// files, so they must not judge such a run.
fn incomplete_records(outcome: &FinishedRun, write_error: Option<&io::Error>) -> Option<String> {
    let problem = match write_error {
        Some(error) => error.to_string(),
        None if outcome.omitted > 0 => "they exceeded --journal-limit".to_owned(),
        None => return None,
    };
    Some(format!("the run's records are incomplete: {problem}"))
}

/// Analyzes the message journal for unanswered requests and the propagation of values.
fn analyze_journal(
    resolved: &Resolved,
    outcome: &FinishedRun,
    verdict: &Verdict,
    store: &Store,
) -> JournalAnalysis {
    let mut analysis = JournalAnalysis::default();
    // An incomplete journal would give misleading evidence.
    if store.write_error().is_some() {
        return analysis;
    }
    // Skip the analysis after an interrupt. Reading a large journal takes seconds, and a run that
    // does not stop quickly is abandoned without its warnings.
    if matches!(outcome.end_reason, EndReason::Interrupted { .. }) {
        return analysis;
    }
    let nodes: BTreeSet<&str> = outcome.nodes.iter().map(NodeId::as_str).collect();

    let spec = &resolved.spec;
    let has_started_operations = outcome.milestones.zero.is_some();
    if !has_started_operations || spec.no_messages() {
        return analysis;
    }

    let cluster = &resolved.faults.cluster;
    let services: Vec<&str> = cluster.services.iter().map(NodeId::as_str).collect();
    let requests = RequestAnalysis::read(
        verdict,
        &|name| nodes.contains(name),
        &|name| services.contains(&name),
        || messages_before_probes(outcome, store),
    );
    // Requests only help to explain anomalies, so a read error is not reported here.
    analysis.requests = requests.unwrap_or_default();

    // Do not follow values if the nodes talk over sockets, whose data has no known format.
    if outcome.workload.properties().propagates && !outcome.sockets.is_between_nodes {
        match read_propagation(resolved, outcome, verdict, &services, store) {
            Ok(propagation) => analysis.propagation = Some(propagation),
            Err(error) => {
                let text = format!("cannot analyze propagation: messages.jsonl: {error}");
                let warning = Warning::new(WarningKind::Propagation, text);
                analysis.warnings.push(warning);
            }
        }
    }
    analysis
}

/// Traces the values that `verdict` reports as missing through the message journal.
fn read_propagation(
    resolved: &Resolved,
    outcome: &FinishedRun,
    verdict: &Verdict,
    services: &[&str],
    store: &Store,
) -> io::Result<Propagation> {
    let spec = &resolved.spec;
    let query = Query {
        history: &outcome.history,
        services,
        builtin: spec.builtin.is_some() && !resolved.harness.tests_custom_node(spec),
        selection: Selection::Missing(verdict),
        source: None,
    };
    if outcome.journal_bytes > MAX_JOURNAL_BYTES {
        return Ok(Propagation::too_large(&query, MAX_JOURNAL_BYTES));
    }
    Propagation::read(&query, &|| messages_before_probes(outcome, store))
}

/// Opens the part of the message journal that precedes the progress phase. Later messages are left
/// out, because they may have delivered a value after the final reads.
fn messages_before_probes<'a>(
    outcome: &FinishedRun,
    store: &'a Store,
) -> io::Result<Box<dyn BufRead + 'a>> {
    let size = outcome.milestones.journal_size_before_probes();
    Ok(Box::new(store.messages()?.take(size)))
}

/// Returns the content of `faults.toml`, with a comment on what each fault did.
pub(super) fn annotated_schedule(resolved: &Resolved, outcome: &FinishedRun) -> String {
    let planned = &resolved.faults.plan.schedule.faults;
    let mut comments = vec![String::new(); planned.len()];
    for record in &outcome.faults {
        // Skip the fault that `--availability majority` injects, which is not part of the schedule.
        if let Some(fault) = planned.get(record.index) {
            comments[record.index] += &describe(record, &fault.summary);
        }
    }
    resolved.schedule_toml(|index| Some(comments[index].clone()))
}

/// Describes one activation of the fault with the summary `planned`, as a line of a comment.
fn describe(record: &FaultRecord, planned: &str) -> String {
    let mut text = match record.start {
        Some(start) => format!(
            "started at {start}, affected {}",
            record.describe_affected()
        ),
        None if record.notes.is_empty() => "not started: the run ended first".to_owned(),
        None => "not started".to_owned(),
    };
    // Add the summary if it has changed. A fault that reacts to the run chooses its targets only
    // when it starts.
    if record.summary != planned {
        text = format!("{}: {text}", record.summary);
    }
    for note in &record.notes {
        let _ = write!(text, "; {note}");
    }
    text + "\n"
}
