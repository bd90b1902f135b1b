//! Tests of what remains of a run after shrinking: single messages and single operations.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use serde_json::Value;

use crate::common::project::Project;
use crate::common::{quote, runtimes, with_enough_time};

/// Returns the schedule of the run to which `test --shrink` minimizes the run with `flags`.
fn minimized_schedule(project: &Project, flags: &str) -> Value {
    let shrunk = project.run(&format!("test --sim --seed 1 --shrink {flags}"));
    assert_eq!(shrunk.status, 1, "{shrunk}");

    let text = project.read("store/latest/faults.toml");
    let schedule = swelkie::faults::parse("faults.toml", &text).unwrap();
    serde_json::to_value(schedule).unwrap()
}

/// Returns the only fault of `schedule`, which must affect a single message.
fn single_message(schedule: &Value) -> &Value {
    let faults = schedule["fault"].as_array().expect("some faults");
    assert_eq!(faults.len(), 1, "{schedule:#}");
    assert_eq!(faults[0]["count"], 1, "{schedule:#}");
    &faults[0]
}

/// Compiles `fragile.c`, and returns the flags that run it.
fn fragile_node(project: &Project) -> String {
    let program = runtimes::prepare("fragile.c", project.root());
    format!("-w none --node-count 2 --bin {}", program[0])
}

#[test]
fn missed_limit_keeps_its_operations() {
    for limit in ["--availability 0.9", "--assert ops.fail<1"] {
        let project = Project::new();
        let faults = "fault = [{ kind = 'kill', targets = ['n0'], at = '0s', for = '1s' }, \
                      { kind = 'slow', delay = '1ms' }]";
        project.write("outage.toml", faults);
        let flags = format!(
            "-w echo --builtin echo --node-count 2 --time-limit 2 --rate 20 --faults outage.toml {limit}"
        );
        let schedule = minimized_schedule(&project, &flags);
        assert_eq!(
            schedule["fault"].as_array().unwrap().len(),
            1,
            "{schedule:#}"
        );

        let results: Value =
            serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
        let operations = results["metrics"]["ops.count"].as_u64().unwrap();
        assert!(operations > 25, "{limit}: {operations}");
    }
}

/// Returns the specification that the minimized run of a failing `test --shrink` has stored.
fn minimized_spec(flags: &str) -> Value {
    let project = Project::new();
    let shrunk = project.run(&format!("test --seed 1 --shrink {flags}"));
    assert_eq!(shrunk.status, 1, "{shrunk}");

    let results: Value = serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
    results["spec"].clone()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn removed_latency_does_not_return_as_the_default() {
    let spec = minimized_spec("-w echo --bin false --sim --time-limit 1 --latency 5");
    assert!(spec["faults"].is_null(), "{spec:#}");
    assert_eq!(spec["latency"], "0s");
}

#[test]
#[ignore = "slow"]
fn live_race_is_minimized_in_simulation() {
    let attempt = |time_limit: Duration| {
        let project = Project::new();
        let shrunk = project.run(&format!(
            "test --seed 1 --shrink -w txn-list-append --builtin broken-lost-update --node-count 2 \
             --concurrency 4n --rate 2000 --time-limit {} --recovery 0.5",
            time_limit.as_secs_f64()
        ));
        let results: Value =
            serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
        (shrunk, results)
    };

    // A busy machine may complete too few transactions to lose an update.
    let (shrunk, results) = with_enough_time(Duration::from_millis(200), attempt, |(shrunk, _)| {
        shrunk.status == 1
    });
    assert_eq!(shrunk.status, 1, "{shrunk}");
    assert_eq!(results["spec"]["sim"], true);
}

#[test]
#[ignore = "slow"]
fn random_loss_becomes_one_lost_message() {
    for faults in [
        "fault = [{ kind = 'loss', probability = '30%' }]",
        "network = { loss = '30%' }",
        "fault = [{ kind = 'loss', count = 2, on = { sent = {}, times = 30 } }]",
    ] {
        let project = Project::new();
        project.write("loss.toml", faults);
        let flags = "-w broadcast --builtin flood --node-count 3 --time-limit 3 --rate 20 \
                     --faults loss.toml";
        let schedule = minimized_schedule(&project, flags);

        assert_eq!(single_message(&schedule)["kind"], "loss");
        assert!(schedule["network"]["loss"].is_null(), "{schedule:#}");
        assert_eq!(
            schedule["operation"].as_array().unwrap().len(),
            1,
            "{schedule:#}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn reordering_becomes_one_late_message() {
    let project = Project::new();
    let node = fragile_node(&project);
    project.write(
        "reorder.toml",
        "fault = [{ kind = 'reorder', probability = '10%', delay = '100ms exponential' }]",
    );

    for cause in [
        "--faults reorder.toml --time-limit 1 --recovery 1",
        "--latency 30 --latency-dist exponential --time-limit 0.5 --recovery 0",
    ] {
        let flags = format!("{node} {cause} -- order");
        let schedule = minimized_schedule(&project, &flags);

        let fault = single_message(&schedule);
        assert_eq!(fault["kind"], "latency");
        assert_eq!(fault["match"]["type"], "tick");
        assert_eq!(schedule["network"]["latency"], "0s");
    }
}

#[test]
#[ignore = "slow"]
fn lost_update_needs_few_transactions() {
    let flags = "-w txn-list-append --builtin broken-lost-update --time-limit 3 --rate 100 \
                 --latency 10";
    let schedule = minimized_schedule(&Project::new(), flags);
    let operations = schedule["operation"].as_array().unwrap();
    assert!(operations.len() <= 4, "{schedule:#}");
}

#[test]
fn reused_offset_needs_few_operations() {
    let flags = "-w kafka --builtin broken-kafka-reuses-offsets --node-count 2 --time-limit 3 \
                 --rate 50 --latency 10";
    let schedule = minimized_schedule(&Project::new(), flags);
    let operations = schedule["operation"].as_array().unwrap();
    assert!(operations.len() <= 5, "{schedule:#}");
}

#[test]
#[ignore = "slow"]
fn result_does_not_depend_on_jobs() {
    let project = Project::new();
    project.run(
        "test -w broadcast --builtin flood --sim --seed 2 --time-limit 3 --rate 20 --latency 20 \
         --latency-dist exponential --nemesis loss,partition --nemesis-interval 1",
    );
    let run = project.path("store/latest").canonicalize().unwrap();

    let results = [1, 4].map(|jobs| {
        let shrunk = project.run(&format!("shrink {} --jobs {jobs}", quote(&run)));
        let sizes = shrunk.stdout.lines().next().unwrap().to_owned();
        let schedule = project.read("store/latest/faults.toml");
        (
            sizes,
            swelkie::faults::parse("faults.toml", &schedule).unwrap(),
        )
    });
    assert_eq!(results[0], results[1]);
}

#[test]
#[ignore = "slow"]
fn two_assertions_are_two_findings() {
    let project = Project::new();
    let node = fragile_node(&project);
    project.write(
        "loss.toml",
        "fault = [{ kind = 'loss', probability = '50%' }]",
    );
    let hunt = project.run(&format!(
        "hunt {node} --json --seed 1 --budget 10m --stress-count 8 --time-limit 1 --latency 0 \
         --recovery 1 --faults loss.toml --nemesis clock -- gaps"
    ));

    let results = hunt.json();
    let findings = results["findings"].as_array().unwrap().iter();
    let mut causes: Vec<&str> = findings
        .filter_map(|finding| finding["cause"].as_str())
        .collect();
    causes.sort_unstable();
    assert_eq!(
        causes,
        ["crashed/assert@fragile.c:20", "crashed/assert@fragile.c:21"]
    );
}

#[test]
#[ignore = "slow"]
fn note_on_reordering_needs_a_decided_rerun() {
    let project = Project::new();
    let node = fragile_node(&project);
    project.write(
        "late.toml",
        "fault = [{ kind = 'slow', delay = '80ms', from = 'n0', to = 'n1', count = 1 }]",
    );
    let undecided = project.path("undecided");
    project.write("undecided", "#!/bin/sh\nexit 2\n");
    fs::set_permissions(undecided, fs::Permissions::from_mode(0o755)).unwrap();

    for (checker, has_note) in [("", true), ("--checker ./undecided ", false)] {
        let hunt = project.run(&format!(
            "hunt {node} --json --seed 1 --budget 10m --stress-count 1 --time-limit 200ms \
             --latency 0 --recovery 1 --faults late.toml --nemesis clock {checker}-- order"
        ));
        let finding = &hunt.json()["findings"][0];
        assert_eq!(finding["cause"], "crashed/assert@fragile.c:18", "{hunt}");
        let notes = finding["notes"].to_string();
        assert_eq!(notes.contains("--fifo"), has_note, "{hunt}");
    }
}

#[test]
#[ignore = "slow"]
fn failure_that_also_occurs_in_order_has_no_note_on_reordering() {
    let project = Project::new();
    let node = fragile_node(&project);
    // Either fault leaves a gap, but the late message comes first and survives shrinking.
    project.write(
        "gaps.toml",
        "fault = [
            { kind = 'slow', delay = '80ms', from = 'n0', to = 'n1', count = 1 },
            { kind = 'loss', at = '500ms', from = 'n0', to = 'n1', count = 1 },
        ]",
    );

    let hunt = project.run(&format!(
        "hunt {node} --json --seed 1 --budget 10m --stress-count 1 --time-limit 1 --latency 0 \
         --recovery 1 --faults gaps.toml --nemesis clock -- gaps"
    ));
    let finding = &hunt.json()["findings"][0];
    assert_eq!(finding["cause"], "crashed/assert@fragile.c:21", "{hunt}");
    assert!(!finding["minimized"].to_string().contains("loss"), "{hunt}");
    assert!(!finding["notes"].to_string().contains("--fifo"), "{hunt}");
}
