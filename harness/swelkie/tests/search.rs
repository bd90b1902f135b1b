//! Uses the search as a library, without the binary.

use std::time::Duration;

use swelkie::search::{self, HuntOptions, SearchOptions, ShrinkError};
use swelkie::{ExitStatus, FaultKind, Harness, RunSpec, RunSpecBuilder};
use swelkie_store::archive::Archive;

/// Limits the hunt by seeds, so that the result does not depend on the speed of the machine.
fn few_seeds() -> HuntOptions {
    let mut options = HuntOptions::default();
    options.search.budget = Some(Duration::from_secs(600));
    options.stress.count = Some(2);
    options
}

fn broadcast(node: &str, store: &tempfile::TempDir) -> RunSpecBuilder {
    RunSpec::builder("broadcast")
        .builtin(node)
        .store(store.path())
        .seed(1)
}

#[test]
fn hunt_finds_a_bug_and_returns_a_regression_test() {
    let store = tempfile::tempdir().unwrap();
    let spec = broadcast("flood", &store)
        .nemesis([FaultKind::Partition])
        .build();
    let hunt = search::hunt(&spec, few_seeds()).unwrap();
    assert_eq!(hunt.exit_status(), ExitStatus::Failure);
    let [finding] = &hunt.findings[..] else {
        panic!("expected one finding, found {}", hunt.findings.len());
    };
    assert_eq!(finding.cause(), "lost/not-retried");

    assert!(finding.regression_test.is_file());

    let mut minimized = finding.report.spec.clone();
    assert_eq!(
        swelkie::run(&minimized).unwrap().causes[0].key,
        "lost/not-retried"
    );
    minimized.builtin = Some("flood-retry".to_owned());
    swelkie::run(&minimized).unwrap().assert_valid();
}

#[test]
fn hunt_passes_a_correct_node() {
    let store = tempfile::tempdir().unwrap();
    let spec = broadcast("flood-retry", &store)
        .nemesis([FaultKind::Partition])
        .build();
    let hunt = search::hunt(&spec, few_seeds()).unwrap();
    hunt.assert_passed();
    assert!(hunt.coverage.faults[&FaultKind::Partition] > 0);
}

#[test]
fn run_with_a_schedule_value_can_be_shrunk() {
    let schedule = r#"fault = [
        { kind = "pause", at = "1s", for = "1s", targets = "n3" },
        { kind = "partition", at = "3s", for = "3s", targets = "n0" },
    ]"#;
    let store = tempfile::tempdir().unwrap();
    let spec = broadcast("flood", &store)
        .sim(true)
        .time_limit(Duration::from_secs(8))
        .faults(swelkie::faults::parse("inline", schedule).unwrap())
        .build();
    let report = swelkie::run(&spec).unwrap();
    assert!(
        report.command().contains("/faults.toml "),
        "{}",
        report.command()
    );

    let stored = Archive::open(report.directory().unwrap()).unwrap();
    let shrunk = search::shrink(&stored, &Harness::default(), &few_seeds().search, &()).unwrap();
    assert!(shrunk.is_complete);
    let minimized = swelkie::run(&shrunk.spec).unwrap();
    assert_eq!(minimized.causes[0].key, report.causes[0].key);
    assert_eq!((minimized.faults.len(), minimized.nodes().len()), (1, 2));
}

#[test]
fn valid_run_is_not_shrunk() {
    let store = tempfile::tempdir().unwrap();
    let spec = broadcast("flood", &store)
        .sim(true)
        .time_limit(Duration::from_secs(2))
        .build();
    let directory = swelkie::run(&spec).unwrap().run.directory.unwrap();
    let result = search::shrink(
        &Archive::open(&directory).unwrap(),
        &Harness::default(),
        &SearchOptions::default(),
        &(),
    );
    assert!(matches!(result, Err(ShrinkError::NotInvalid(_))));
}
