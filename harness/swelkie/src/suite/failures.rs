//! The sections about the tests that failed, had no verdict or were skipped.

use std::collections::BTreeSet;
use std::path::Path;

use itertools::Itertools as _;
use maud::html;
use swelkie_checkers::{AnomalyKind, Validity, ViolationKind};
use swelkie_lab::interval::Confidence;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::percent;
use swelkie_report::parts::{Block, Cell, Fact, Mark, Section};
use swelkie_report::shell;
use swelkie_report::show::timeline;
use swelkie_report::summary::baseline::describe_limits;
use swelkie_store::report::Report;
use swelkie_store::{NEVER_ANSWERING, REFUSED};

use super::page::run_list;
use super::{RunOutcome, RunResult, RunStatus, TestResults, group_anomalies};

/// Returns the section that says why runs of `test` did not pass, if any did not. It shows the first
/// of them as `swelkie test` does.
///
/// For a page, pass its `store`. A terminal leaves out the further runs, and has only two lines for a
/// failure that repeats that of an `earlier` test.
pub(super) fn failure_section<'a>(
    test: &TestResults<'a>,
    earlier: &[TestResults],
    store: Option<&Path>,
) -> Option<Section<'a>> {
    let run = test.first_failure()?;
    let name = &test.test.name;
    let mut section = Section {
        name: name.clone(),
        label: verdict_label(run),
        title: format!("{name}: {}", describe_failures(test)),
        blocks: Vec::new(),
    };

    let original = earlier.iter().find(|other| repeats(test, other));
    if let (Some(original), None) = (original, store) {
        if let [_] = test.runs {
            section.title = format!("{name}, {}: {}", run.name(), run.description());
        }
        section.title += &format!(", as in {}", original.test.name);
        section.blocks.push(Block::Facts(vec![next_command(run)]));
        return Some(section);
    }

    // Use a short heading for a single run that should have been valid, because the run's summary
    // says the rest.
    let mut facts = describe_addition(test);
    let should_be_valid = test.test.expect.validity == Validity::Valid;
    if test.runs.len() == 1 && should_be_valid && run.report().is_some() {
        section.title = format!("{name}, {}", run.name());
    } else {
        let label = if run.is_undecided() {
            "no verdict"
        } else {
            "first failure"
        };
        facts.push(Fact::new(
            label,
            format!("{}: {}", run.name(), run.description()),
        ));
    }
    if store.is_some() {
        facts.extend(failure_rate(test));
    }
    section.blocks.extend([Block::Facts(facts), evidence(run)]);
    section
        .blocks
        .extend(typical_mistakes(test, earlier).map(Block::Paragraphs));

    let further = test
        .runs
        .iter()
        .filter(|other| other.failed() && !std::ptr::eq(*other, run));
    let further: Vec<&RunResult> = further.collect();
    if let Some(store) = store
        && !further.is_empty()
    {
        let list = run_list(html! { "Further runs that did not pass" }, &further, store);
        section.blocks.push(Block::Html(list));
    }
    Some(section)
}

/// Returns the section of a test whose runs have passed, if their mean has missed a limit that refers
/// to the baseline.
pub(super) fn mean_section<'a>(test: &TestResults<'a>) -> Option<Section<'a>> {
    if !test.has_failed() {
        return None;
    }

    let changes = test.changes.as_ref()?;
    let mut blocks = vec![Block::Text(describe_limits(changes).join(" "))];
    for run in test.worst_runs() {
        blocks.push(Block::Facts(worst_run(test, run)));
        blocks.extend(run.report().map(Block::Summary));
    }

    let link = test.worst_runs().next().and_then(RunResult::link);
    Some(Section {
        name: test.test.name.clone(),
        label: Cell::marked("FAILED", Mark::Failed).linked(link),
        title: test.test.name.clone(),
        blocks,
    })
}

/// Says where to find a `run` that did most to break a limit of `test` that refers to the baseline.
pub(super) fn worst_run(test: &TestResults, run: &RunResult) -> Vec<Fact> {
    let name = format!("{}, {}", test.test.name, run.name());
    [vec![Fact::new("worst run", name)], command_and_files(run)].concat()
}

/// Returns the word for a `run` that did not pass, with a link to its report.
pub(super) fn verdict_label(run: &RunResult) -> Cell {
    let word = if run.is_undecided() {
        "UNKNOWN"
    } else {
        "FAILED"
    };
    Cell::marked(word, run.mark()).linked(run.link())
}

/// Returns the failure rate with its confidence interval, or `None` for fewer than two verdicts.
pub(super) fn failure_rate(test: &TestResults) -> Option<Fact> {
    let rate = test.failure_rate();
    if rate.trials < 2 {
        return None;
    }
    let interval = rate.interval(Confidence::P95);
    let text = format!(
        "{} (95% confidence interval: {} to {})",
        percent(rate.estimate()?),
        percent(interval.low),
        percent(interval.high)
    );
    Some(Fact::new("failure rate", text))
}

/// The parts of an anomaly that stay the same when one bug fails several tests.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Symptom<'a> {
    kind: &'a AnomalyKind,
    metric: Option<&'a str>,
    assertion: Option<&'a str>,
    /// The key of the cause of a crash or a data race, which includes its place in the code.
    crash: Option<&'a str>,
}

fn symptoms(report: &Report) -> BTreeSet<Symptom<'_>> {
    let mut symptoms = BTreeSet::new();
    for (index, anomaly) in report.anomalies.iter().enumerate() {
        if anomaly.omitted.is_some() {
            continue;
        }
        let mut causes = report.causes.iter();
        let cause = causes.find(|cause| cause.anomalies.contains(&index));
        symptoms.insert(Symptom {
            kind: &anomaly.kind,
            metric: anomaly.metric.as_deref(),
            assertion: anomaly.assertion.as_deref(),
            crash: match (&anomaly.crash, cause) {
                (Some(_), Some(cause)) => Some(&cause.key),
                _ => None,
            },
        });
    }
    symptoms
}

fn failed_report<'a>(test: &TestResults<'a>) -> Option<&'a Report> {
    test.first_failure()?.report()
}

/// Returns `true` if two runs have exercised the same code. The workload does not matter if both
/// ended before their first operation.
fn ran_same_code(first: &Report, second: &Report) -> bool {
    let never_started = first.milestones.zero.is_none() && second.milestones.zero.is_none();
    first.spec.target() == second.spec.target()
        && first.spec.args == second.spec.args
        && first.spec.env == second.spec.env
        && (never_started || first.spec.workload() == second.spec.workload())
}

/// Returns `true` if the failed runs of `test` have no symptom that the first failure of `other`
/// lacks.
pub(super) fn repeats(test: &TestResults, other: &TestResults) -> bool {
    let Some(original) = failed_report(other) else {
        return false;
    };
    let known = symptoms(original);

    let mut failed = test.runs.iter().filter(|run| run.failed());
    test.test.expect.validity == Validity::Valid
        && failed.all(|run| {
            run.report().is_some_and(|report| {
                ran_same_code(report, original)
                    && report.validity == original.validity
                    && symptoms(report).is_subset(&known)
                    && (!report.anomalies.is_empty() || report.headline == original.headline)
            })
        })
}

/// Returns the command that explains what went wrong in `run`.
pub(super) fn next_command(run: &RunResult) -> Fact {
    if let Some(report) = run.report()
        && let Some(directory) = &report.run.directory
    {
        Fact::command("details", shell::for_run(&report.run, "show", directory))
    } else {
        Fact::command("reproduce", &run.command)
    }
}

fn evidence(run: &RunResult) -> Block<'_> {
    match run.report() {
        Some(report) => Block::Summary(report),
        None => Block::Facts(command_and_files(run)),
    }
}

/// Describes the runs of a test that did not pass, such as `2 of 5 runs: lost in 2 runs (seeds 1, 4)`.
pub(super) fn describe_failures(test: &TestResults) -> String {
    let (undecided, failed): (Vec<&RunResult>, Vec<&RunResult>) = test
        .runs
        .iter()
        .filter(|run| run.failed())
        .partition(|run| run.is_undecided());
    let describe = |runs: &[&RunResult]| group_anomalies(runs.iter().copied()).iter().join(", ");

    let worst = if failed.is_empty() {
        &undecided
    } else {
        &failed
    };
    let total = counted(test.counts().completed(), "run", "runs");
    let mut text = format!(
        "{} of {total}: {}",
        grouped(worst.len() as u64),
        describe(worst)
    );
    if !failed.is_empty() && !undecided.is_empty() {
        text += &format!("; without a verdict: {}", describe(&undecided));
    }
    text
}

/// For a test that Swelkie has added to a Gossip Glomers challenge, says what the test does. The
/// text of the challenge does not explain such a test.
fn describe_addition(test: &TestResults) -> Vec<Fact> {
    let added = test.test.added.as_deref().unwrap_or_default();
    let Some(description) = added.lines().next() else {
        return Vec::new();
    };

    let mut facts = vec![Fact::new("added test", description)];
    if failed_report(test).is_some_and(only_lacks_answers) {
        let text = "Like every added test, it requires each node to serve its clients.";
        facts.push(Fact::new("", text));
    }
    facts
}

/// Returns `true` if a run failed only because its nodes ignored or refused requests.
fn only_lacks_answers(report: &Report) -> bool {
    let mut metrics = report.anomalies.iter().map(|each| each.metric.as_deref());
    !report.anomalies.is_empty()
        && metrics.all(|each| matches!(each, Some(NEVER_ANSWERING | REFUSED)))
}

/// Returns the mistakes that an added test is meant to catch. Leaves them out if an `earlier` test
/// had one of the same symptoms, because the bug then does not depend on what this test adds. A crash
/// has its own explanation.
fn typical_mistakes<'a>(test: &TestResults<'a>, earlier: &[TestResults]) -> Option<&'a str> {
    let (_, mistakes) = test.test.added.as_deref()?.split_once('\n')?;
    let report = failed_report(test)?;

    let own = symptoms(report);
    let is_known = earlier
        .iter()
        .filter_map(failed_report)
        .any(|other| ran_same_code(report, other) && !own.is_disjoint(&symptoms(other)));
    let never_started = report.milestones.zero.is_none();
    let crashed = AnomalyKind::Violation(ViolationKind::Crashed);
    let has_crashed = report.anomalies.iter().any(|each| each.kind == crashed);
    if is_known
        || never_started
        || has_crashed
        || only_lacks_answers(report)
        || report.has_heavy_traffic()
    {
        return None;
    }
    Some(mistakes)
}

fn command_and_files(run: &RunResult) -> Vec<Fact> {
    let mut facts = vec![Fact::command("reproduce", &run.command)];
    if let Some(command) = run.report().and_then(timeline::command) {
        facts.push(Fact::command("timeline", command));
    }
    facts.extend(files(run));
    facts
}

fn files(run: &RunResult) -> Option<Fact> {
    Some(Fact::command("files", run.directory()?.display()))
}

/// Returns the sections that say why runs of `tests` were canceled or skipped. Consecutive tests that
/// were skipped entirely share one if they have the same reason.
pub(super) fn skipped_sections<'a>(
    tests: impl IntoIterator<Item = &'a TestResults<'a>>,
) -> Vec<Section<'a>> {
    let section = |title: String, facts: Vec<Fact>| Section {
        label: Cell::marked("SKIPPED", Mark::Undecided),
        title,
        blocks: vec![Block::Facts(facts)],
        ..Section::default()
    };

    let mut sections = Vec::new();
    let mut skipped = Vec::new();
    for test in tests {
        let name = &test.test.name;
        let runs = test
            .runs
            .iter()
            .filter(|run| run.status() == RunStatus::Skipped);
        if let Some(RunOutcome::Skipped(reason)) = test.runs.first().map(|run| &run.outcome) {
            skipped.push((reason, name));
        } else if let Some(first) = runs.clone().next() {
            let count = counted(test.counts().skipped, "run", "runs");
            let title = format!("{name}: {count}: {}", first.description());
            sections.push(section(title, runs.filter_map(files).collect()));
        }
    }

    for group in skipped.chunk_by(|first, second| first.0 == second.0) {
        let (reason, first) = group[0];
        let names = match group.len() as u64 - 1 {
            0 => first.clone(),
            others => format!(
                "{first} and {}",
                counted(others, "other test", "other tests")
            ),
        };
        sections.push(section(format!("{names}: {reason}"), Vec::new()));
    }
    sections
}
