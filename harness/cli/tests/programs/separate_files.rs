//! The warning for nodes that expect to share their working directory, as they do in Maelstrom.

use std::fs;
use std::time::Duration;

use swelkie::{Concurrency, Keep, NodePath};
use swelkie_checkers::Validity::{self, Invalid, Valid};
use swelkie_engine::Rate;
use swelkie_protocol::Seed;

use crate::common::{Run, report_json, warning_text};

fn live(workload: &str, script: &str, args: &[&str]) -> Run {
    Run::script(workload, script, args)
        .nodes(2)
        .with(|options| {
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(50.0));
            options.recovery = options.has_final_reads().then_some(Duration::from_secs(1));
        })
}

/// Creates a live run of `broadcast` whose 20 operations are all invoked at the same time.
fn burst(script: &str, args: &[&str]) -> Run {
    let run = live("broadcast", script, args).operations(20).patient();
    run.with(|options| {
        options.concurrency = Some(Concurrency::Clients(20));
        options.rate = Some(Rate::Max);
        options.recovery = Some(Duration::from_millis(200));
    })
}

fn simulated(workload: &str, args: &[&str]) -> Run {
    live(workload, "one_file.py", args).with(|options| options.sim = Some(true))
}

#[track_caller]
fn assert_warns(run: &Run, file: &str) {
    let warnings = warning_text(&run.report_unchecked());
    let copies = format!("separate copies of `{file}`:");
    assert!(warnings.contains(&copies), "{warnings}");
    assert!(warnings.contains("$SWELKIE_SHARED"), "{warnings}");
}

#[track_caller]
fn assert_no_warning(run: &Run, validity: Validity) {
    let report = run.report();
    assert_eq!(report.validity, validity, "{}", report_json(&report));
    let warnings = warning_text(&report);
    assert!(!warnings.contains("separate copies"), "{warnings}");
}

#[test]
fn live_run_names_the_file_even_if_its_records_are_discarded() {
    let run = burst("one_file.py", &["values.txt"]).with(|options| options.keep = Some(Keep::None));
    assert_warns(&run, "values.txt");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn simulation_names_the_file() {
    assert_warns(&simulated("broadcast", &["db/values"]), "db/values");
    assert_warns(&simulated("unique-ids", &["counter"]), "counter");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn both_remedies_work() {
    assert_no_warning(&simulated("broadcast", &["$SWELKIE_SHARED/values"]), Valid);

    let directory = tempfile::tempdir().unwrap();
    let run = simulated("broadcast", &["values"])
        .with(|options| options.cwd = Some(directory.path().to_owned()));
    assert_no_warning(&run, Valid);
}

#[test]
#[ignore = "slow"]
fn other_failures_get_no_warning() {
    // The names differ.
    assert_no_warning(&simulated("broadcast", &["$SWELKIE_NODE.txt"]), Invalid);
    // The nodes use a service.
    assert_no_warning(&simulated("broadcast", &["values", "lin-kv"]), Invalid);
    // Sharing the file would not help.
    assert_no_warning(&simulated("echo", &["log"]), Invalid);

    // A fault may have set a counter back.
    let restart = "[[fault]]\nkind = 'restart'\ntargets = ['n0']\nat = '500ms'\n";
    let run = simulated("unique-ids", &["counter"]).schedule(restart);
    assert_no_warning(&run, Invalid);

    // The nodes already have a common working directory.
    let directory = tempfile::tempdir().unwrap();
    let run = simulated("broadcast", &["$SWELKIE_DATA/values"])
        .with(|options| options.cwd = Some(directory.path().to_owned()));
    assert_no_warning(&run, Invalid);
}

#[test]
fn initial_data_does_not_count_as_written() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("settings"), "the same for all").unwrap();
    let run = burst("local_set.py", &[]).with(|options| {
        options.initial_data = Some(vec![NodePath::new(directory.path())]);
    });
    assert_no_warning(&run, Invalid);
}
