//! Runs that exercise less than was requested emit a warning in every output format.

use std::fs;
use std::time::Duration;

use swelkie::FaultKind;
use swelkie::Seed;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;

use crate::common::{Run, command, report_json, split_words, swelkie, text};

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn rejected_operations() {
    for (request, code, expected) in [
        ("none", "0", Validity::Valid),
        ("cas", "11", Validity::Unknown),
        ("write", "20", Validity::Unknown),
        ("read", "22", Validity::Unknown),
        ("cas", "10", Validity::Invalid),
    ] {
        let mut run = Run::script("lin-kv", "errors.py", &[request, code]).nodes(1);
        run.options.sim = Some(true);
        run.options.rate = Some(Rate::PerSecond(50.0));
        let report = run.report();
        assert_eq!(report.validity, expected, "{}", report_json(&report));
    }
}

#[test]
fn short_runs_inject_faults_or_warn() {
    for (rate, warnings) in [(5.0, 0), (1.0, 0), (0.001, 1)] {
        for seed in 0..10 {
            let run = Run::sim("echo", "echo").with(|options| {
                options.nemesis = Some(vec![FaultKind::Kill]);
                options.time_limit = Some(Duration::from_secs(5));
                options.rate = Some(Rate::PerSecond(rate));
                options.seed = Some(Seed(seed));
            });
            let report = run.report_unchecked();
            assert!(report.faults.iter().any(|fault| fault.affected > 0));
            assert_eq!(report.warnings.len(), warnings, "{}", report_json(&report));
        }
    }
}

const WARNING: &str = "cannot generate a random partition with 1 node";
const OPTIONS: &str =
    "-w echo --builtin echo --sim --node-count 1 --time-limit 1 --nemesis partition";

#[test]
#[ignore = "slow"]
fn every_command_warns_once() {
    let directory = tempfile::tempdir().unwrap();
    let suite = "[[test]]\nname = 'a'\nnode-count = 1\nnemesis = 'partition'\nseeds = 3\n";
    fs::write(directory.path().join("suite.toml"), suite).unwrap();
    let commands = [
        format!("test {OPTIONS}"),
        format!("test {OPTIONS} --test-count 3"),
        format!("compare {OPTIONS} --stress-count 3"),
        format!("hunt {OPTIONS} --stress-count 2"),
        "suite suite.toml -w echo --builtin echo --sim".to_owned(),
    ];
    let formats = |line: String| ["", "-q", "--json"].map(|flag| format!("{line} {flag}"));
    for line in commands.into_iter().flat_map(formats) {
        let output = swelkie(directory.path(), &split_words(&line));
        let printed = text(&output.stdout) + &text(&output.stderr);
        // A hunt that could not test a named kind is incomplete.
        let status = if line.starts_with("hunt") { 2 } else { 0 };
        assert_eq!(output.status.code(), Some(status), "{line}: {printed}");
        assert_eq!(printed.matches(WARNING).count(), 1, "{line}: {printed}");
    }
}

#[test]
fn ci_outputs_warn() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!("test {OPTIONS} -q --seed 4 --test-count 3 --ci github --junit junit.xml");
    let output = command(directory.path(), &split_words(&line))
        .env("GITHUB_STEP_SUMMARY", "summary.md")
        .output()
        .unwrap();
    insta::assert_snapshot!(text(&output.stdout));
    for (file, count) in [("summary.md", 1), ("junit.xml", 3)] {
        let contents = fs::read_to_string(directory.path().join(file)).unwrap();
        assert_eq!(contents.matches(WARNING).count(), count, "{contents}");
    }
}

#[test]
fn empty_schedule_warns() {
    for (schedule, warnings) in [
        ("# nothing\n", 1),
        ("[network]\nclient-latency = '0ms'", 1),
        ("[network]\nlatency = '0ms'", 0),
        ("[network]\nlatency = '5ms'", 0),
        ("[network]\nloss = '5%'", 0),
    ] {
        let plan =
            swelkie::internal::Plan::new(&Run::sim("echo", "echo").schedule(schedule).options);
        assert_eq!(plan.unwrap().warnings().len(), warnings, "{schedule}");
    }
}

#[test]
fn schedule_warning_has_no_source_excerpt() {
    let run =
        Run::sim("echo", "echo").schedule("[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '1h'");
    let plan = swelkie::internal::Plan::new(&run.options).unwrap();
    let warning = &plan.warnings()[0];
    insta::assert_snapshot!(crate::common::redact(&warning.text));
}
