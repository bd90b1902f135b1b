//! Stores the outcome of the limits that refer to a baseline with the runs that they judged.
//!
//! Which seed is the worst is known only after a test's last run. Until then, every run
//! [keeps its records](crate::Harness::postpones_discard).

use std::io;
use std::path::Path;

use swelkie_checkers::{Anomaly, AnomalyKind, Validity};
use swelkie_report::render::REPORT;
use swelkie_report::shell::quote;
use swelkie_report::summary::baseline::{describe_limits, undecided_headline};
use swelkie_spec::Keep;
use swelkie_store::ExitStatus;
use swelkie_store::archive::Archive;
use swelkie_store::baseline::TestChanges;
use swelkie_store::report::Report;
use swelkie_store::store::{Store, remove_records};

use super::changes::{compare_test, summarize};
use crate::run::postpone_html;
use crate::suite::figures::RunFigures;
use crate::suite::{RunResult, RunSummary, TestCase, TestResults};

/// Compares the `report` of the only run of `test` with its baseline, if the test has one. The run
/// is the whole test, so its verdict includes the limits that refer to the baseline. The caller
/// must store the report again.
///
/// # Errors
/// Returns an error if records that are no longer needed cannot be removed.
pub fn judge_only_run(test: &TestCase, report: &mut Report) -> io::Result<()> {
    if report.exit_status.is_interrupted() {
        return Ok(());
    }
    let summary = RunSummary::new(report.clone(), test, false);
    let run = RunFigures::of_summary(report.spec.seed().0, 1, &summary);
    let Some(changes) = compare_test(test, vec![run]) else {
        return Ok(());
    };

    let validity = changes.validity();
    let status = ExitStatus::from(validity);
    if status > report.exit_status {
        let text = describe_limits(&changes).join(" ");
        report.validity = validity;
        report.exit_status = status;
        report.headline = match undecided_headline(&changes) {
            Some(headline) if validity == Validity::Unknown => headline,
            _ => "a limit that refers to the baseline is not met".to_owned(),
        };
        report
            .anomalies
            .push(Anomaly::new(AnomalyKind::Assertion, text));
        keep_records(test, report);

        // The run alone is valid, so its failure needs the baseline to be reproduced.
        let mut spec = report.spec.clone();
        spec.assert.clone_from(&test.spec.assert);
        let source = test.baseline_source.iter();
        let flags = source.map(|path| format!("--baseline {}", quote(path)));
        report.run.command = test.harness.format_command_with(&spec, flags.collect());
    }
    report.baseline = Some(summarize(test, vec![changes]));
    discard_records(report)
}

/// Stores the comparison with the baseline in the worst run of each limit that `results` has not
/// met, and discards the records of the other runs. Ignores errors, which do not affect the verdict.
pub(in crate::suite) fn settle_records(results: &TestResults) {
    let Some(changes) = &results.changes else {
        return;
    };
    for run in results.runs {
        if let Some(directory) = run.directory() {
            _ = settle_run(
                results.test,
                directory,
                is_worst(run, changes).then_some(changes),
            );
        }
    }
}

/// Returns `true` if `run` has the worst seed for some limit of `changes`.
pub(in crate::suite) fn is_worst(run: &RunResult, changes: &TestChanges) -> bool {
    let mut limits = changes.unmet_limits();
    limits.any(|limit| limit.worst_seed == Some(run.seed))
}

fn settle_run(test: &TestCase, directory: &Path, unmet: Option<&TestChanges>) -> io::Result<()> {
    let Archive { mut report, .. } = Archive::open(directory).map_err(io::Error::other)?;
    report.run.directory = Some(directory.to_owned());
    let Some(changes) = unmet else {
        return discard_records(&report);
    };

    report.baseline = Some(summarize(test, vec![changes.clone()]));
    keep_records(test, &mut report);
    Store::reopen(Some(directory.to_owned())).write_results(&report)?;
    postpone_html(report, &test.harness);
    Ok(())
}

/// Marks the records of `report` as kept, unless the user has asked to keep none.
fn keep_records(test: &TestCase, report: &mut Report) {
    if let Some(directory) = &report.run.directory
        && test.spec.keep() != Keep::None
    {
        report.run.report = (!test.spec.no_report()).then(|| directory.join(REPORT));
        report.run.records_discarded = false;
    }
}

/// Removes the records of a run whose `report` says that they are not kept.
pub(in crate::suite) fn discard_records(report: &Report) -> io::Result<()> {
    match &report.run.directory {
        Some(directory) if report.run.records_discarded => remove_records(directory),
        _ => Ok(()),
    }
}
