//! Tests of the suite files that `hunt` and `shrink` write, and of what keeps them effective.

use std::fs;

use serde_json::Value;

use crate::common::project::Project;
use crate::common::{quote, redact};

/// A test of `flood` without faults, to which a test appends keys.
const FLOOD_TEST: &str = "
[[test]]
name = 'a'
workload = 'broadcast'
builtin = 'flood'
sim = true
node-count = 2
";

#[test]
#[ignore = "slow"]
fn finding_fails_until_the_node_is_fixed() {
    let project = Project::new();
    let hunt = project.run(
        "hunt -w broadcast --builtin flood --nemesis partition --node-count 3 --seed 1 --stress-count 1",
    );
    let file = hunt.fact("regression").rsplit(' ').next().unwrap();
    let suite = project.read(file);
    insta::assert_snapshot!(suite);

    let checkout = Project::new();
    checkout.write("tests/retry.toml", &suite);
    for flags in ["", "--seed 12345", "--stress-count 1"] {
        let buggy = checkout.run(&format!("suite tests/retry.toml {flags}"));
        assert_eq!(buggy.status, 1, "{buggy}");
    }
    let fixed = checkout.run("suite tests/retry.toml --builtin flood-retry");
    assert_eq!(fixed.status, 0, "{fixed}");
    assert!(fixed.stdout.contains("6 of 6 runs"), "{fixed}");
    assert!(!fixed.stdout.contains("warning"), "{fixed}");

    // This repair sends nothing until its next round of gossip.
    let periodic = checkout.run("suite tests/retry.toml --builtin g-set");
    assert_eq!(periodic.status, 0, "{periodic}");

    // The node now resends so late that the bug is back.
    let relapsed = checkout.run("suite tests/retry.toml --builtin flood-retry:retry=1h");
    assert_eq!(relapsed.status, 1, "{relapsed}");
}

#[test]
#[ignore = "slow"]
fn shrunk_run_finds_its_program_in_another_checkout() {
    let project = Project::new();
    project.write_node("bin/node", "broken-never-gossip");
    project.write("pair.json", r#"{"n0": ["n1"], "n1": ["n0"]}"#);
    let shrink = project.run(&format!(
        "test -w broadcast --bin {} --node-count 2 --topology pair.json --seed 1 --time-limit 100ms \
         --rate 100 --recovery 100ms --shrink",
        quote(project.path("bin/node"))
    ));
    let file = shrink.fact("regression").rsplit(' ').next().unwrap();
    let suite = project.read(file);
    drop(project);

    let checkout = Project::new();
    checkout.write("tests/regressions/gossip.toml", &suite);
    checkout.write_node("bin/node", "broken-never-gossip");
    let buggy = checkout.run("suite tests/regressions/gossip.toml --fail-fast");
    assert_eq!(buggy.status, 1, "{suite}\n{buggy}");

    // The file finds the root of its project from any directory.
    let file = checkout.path("tests/regressions/gossip.toml");
    let elsewhere = Project::new();
    let plan = elsewhere.run(&format!("suite {} --dry-run", quote(&file)));
    assert_eq!(plan.status, 0, "{plan}");

    // A file outside the project refers to the current directory.
    let outside = elsewhere.path("gossip.toml");
    fs::rename(file, &outside).unwrap();
    let plan = checkout.run(&format!("suite {} --dry-run", quote(&outside)));
    assert_eq!(plan.status, 0, "{plan}");
}

/// Runs [`FLOOD_TEST`] with further `keys` and `flags`. Returns its seeds.
fn seeds_that_run(keys: &str, flags: &str) -> Vec<u64> {
    let project = Project::new();
    project.write("ci.toml", &format!("{FLOOD_TEST}time-limit = 1\n{keys}"));
    let json = project
        .run(&format!("suite ci.toml --json --no-store {flags}"))
        .json();
    let runs = json["tests"][0]["runs"].as_array().unwrap();
    runs.iter()
        .map(|run| &run["seed"])
        .filter_map(Value::as_u64)
        .collect()
}

#[test]
fn seeds_that_a_test_sets_always_run() {
    assert_eq!(seeds_that_run("seed = 2", "--seed 50"), [2]);
    assert_eq!(seeds_that_run("seed = 2\nseeds = 2", "--seed 50"), [2, 3]);
    assert_eq!(seeds_that_run("seeds = '4..=5'", "--seed 50"), [4, 5]);
    assert_eq!(seeds_that_run("[defaults]\nseed = 2", "--seed 50"), [2]);
    assert_eq!(
        seeds_that_run("seed = 2\n[defaults]\nseeds = [7, 8]", ""),
        [2]
    );

    assert_eq!(seeds_that_run("seeds = [7, 3]", "--stress-count 1"), [7, 3]);
    assert_eq!(
        seeds_that_run("seeds = [7, 3]", "--stress-count 4"),
        [7, 3, 8, 9]
    );
    assert_eq!(
        seeds_that_run("seeds = [7, 3]", "--stress-duration 1us --jobs 1"),
        [7, 3]
    );
}

#[test]
fn seed_flag_sets_the_base_seed() {
    assert_eq!(
        seeds_that_run("seeds = 2\n[suite]\nseed = 1", "--seed 50"),
        [50, 51]
    );

    let project = Project::new();
    project.write("ci.toml", &format!("{FLOOD_TEST}seeds = [1]"));
    let plan = project.run("suite ci.toml --seed 50 --dry-run");
    assert!(plan.stderr.contains("--seed does not change"), "{plan}");
}

#[test]
fn unfired_faults_are_a_warning_but_make_a_regression_test_incomplete() {
    const WARNING: &str = "none of the test's faults fired in 2 runs";

    for (fault, is_fired) in [
        (
            "kind = 'pause', targets = 'n0', on = { sent = { type = 'renamed' } }",
            false,
        ),
        (
            "kind = 'loss', probability = '100%', match = { type = 'renamed' }",
            false,
        ),
        (
            "kind = 'loss', match = { type = 'renamed' }, on = { sent = {}, times = 3 }",
            false,
        ),
        (
            "kind = 'pause', targets = 'n0', on = { sent = { type = 'broadcast_ok' } }",
            true,
        ),
    ] {
        let project = Project::new();
        let faults = format!(
            "faults = {{ fault = [{{ {fault}, at = '0s', for = '1s', optional = true }}] }}"
        );
        project.write(
            "ci.toml",
            &format!("{FLOOD_TEST}time-limit = 3\nseeds = [1, 2]\n{faults}"),
        );

        let suite = project.run("suite ci.toml --junit junit.xml");
        assert_eq!(suite.status, 0, "{suite}");
        assert_eq!(suite.stdout.contains(WARNING), !is_fired, "{suite}");
        assert_eq!(
            project.read("junit.xml").contains("faults fired"),
            !is_fired
        );

        let test = project.read("ci.toml");
        project.write("ci.toml", &format!("{test}\nexpect = 'valid-or-vacuous'"));
        let suite = project.run("suite ci.toml --junit junit.xml");
        assert_eq!(suite.status, if is_fired { 0 } else { 2 }, "{suite}");
        assert_eq!(suite.stdout.contains("help: "), !is_fired, "{suite}");
        assert_eq!(project.read("junit.xml").contains("<error"), !is_fired);
    }
}

#[test]
fn each_required_fault_must_fire_in_some_run() {
    // With `to = 'one'`, the fault sees the client's request only if it has chosen n0.
    for (keys, status, passes_every_run) in [
        ("match = { type = 'renamed' }", 2, false),
        ("match = { type = 'renamed' }, optional = true", 0, true),
        ("from = 'clients', to = 'one'", 0, false),
    ] {
        let project = Project::new();
        let test = format!(
            "{FLOOD_TEST}time-limit = 1\nseeds = [1, 2, 3, 4]\n\
             faults.operation = [{{ at = '10ms', node = 'n0', f = 'broadcast', value = '1' }}]\n\
             faults.fault = [\n\
               {{ name = 'late', kind = 'slow', delay = '1ms', count = 1, {keys} }},\n\
               {{ kind = 'pause', targets = 'n0', at = '500ms', for = '1ms' }},\n\
             ]\n"
        );
        project.write("ci.toml", &test);
        let strict = project.run("suite ci.toml --no-store");
        assert_eq!(strict.status == 0, passes_every_run, "{strict}");

        project.write("ci.toml", &format!("{test}expect = 'valid-or-vacuous'"));
        let suite = project.run("suite ci.toml --no-store");
        assert_eq!(suite.status, status, "{suite}");
        let names_fault = suite.stdout.contains("`late` did not fire in any run");
        assert_eq!(names_fault, status == 2, "{suite}");
    }
}

#[test]
fn only_vacuous_runs_may_lack_a_verdict() {
    let project = Project::new();
    let vacuous = format!("{FLOOD_TEST}seed = 1\ntime-limit = 0\n");
    project.write("ci.toml", &vacuous);
    assert_eq!(project.run("suite ci.toml").status, 2);

    project.write("ci.toml", &format!("{vacuous}expect = 'valid-or-vacuous'"));
    let allowed = project.run("suite ci.toml --junit junit.xml");
    assert_eq!(allowed.status, 0, "{allowed}");
    assert!(
        allowed.stdout.contains("too little for a verdict"),
        "{allowed}"
    );
    assert!(!project.read("junit.xml").contains("<error"));

    project.write_script("undecided", "exit 2");
    let undecided = project.run("suite ci.toml --checker ./undecided");
    assert_eq!(undecided.status, 2, "{undecided}");
}

#[test]
fn node_that_rejects_every_request_does_not_pass_as_vacuous() {
    let project = Project::new();
    let node = r#"
import json, sys
for line in sys.stdin:
    request = json.loads(line)
    body = {"type": "error", "code": 11, "in_reply_to": request["body"]["msg_id"]}
    if request["body"]["type"] == "init":
        body = {"type": "init_ok", "in_reply_to": request["body"]["msg_id"]}
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"#;
    project.write("node.py", node);
    let suite = "
        [[test]]
        name = 'a'
        workload = 'echo'
        node-count = 1
        rate = 100
        time-limit = '200ms'
        recovery = '100ms'
        expect = 'valid-or-vacuous'
    ";
    project.write("ci.toml", suite);

    let run = project.run("suite ci.toml --junit junit.xml --bin python3 -- node.py");
    assert_eq!(run.status, 2, "{run}");
    assert!(
        run.stdout
            .contains("no `echo` request succeeded in any run"),
        "{run}"
    );
    assert!(project.read("junit.xml").contains("<error"));
}

#[test]
fn only_faults_of_the_schedule_make_a_regression_test_complete() {
    for keys in [
        "faults.network.link = [{ from = 'nodes', loss = '50%' }]",
        "faults.fault = [{ kind = 'loss', match = { type = 'x' } }]\navailability = 'majority'",
    ] {
        let project = Project::new();
        let test = format!(
            "[[test]]\nname = 'a'\nworkload = 'echo'\nbuiltin = 'echo'\nsim = true\n\
             time-limit = 1\nexpect = 'valid-or-vacuous'\n{keys}"
        );
        project.write("ci.toml", &test);
        let suite = project.run("suite ci.toml --seed 1 --no-store");
        assert!(suite.stdout.contains("faults fired in any run"), "{suite}");
    }
}

#[test]
fn correct_error_counts_as_served() {
    let project = Project::new();
    let suite = "
        [[test]]
        name = 'a'
        workload = 'lin-kv'
        builtin = 'lin-kv-proxy'
        sim = true
        time-limit = 1
        expect = 'valid-or-vacuous'
        faults.operation = [{ at = '0s', node = 'n0', f = 'read', value = '[1,null]' }]
    ";
    project.write("ci.toml", suite);
    let run = project.run("suite ci.toml");
    assert_eq!(run.status, 0, "{run}");
}

#[test]
fn each_kind_of_request_must_be_served_by_the_end_of_the_progress_phase() {
    let project = Project::new();
    let node = r#"
import json, sys
refusals = int(sys.argv[1])
for line in sys.stdin:
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok"}
    if body["type"] == "read_ok":
        body["messages"] = []
    elif body["type"] == "broadcast_ok" and refusals:
        refusals -= 1
        body = {"type": "error", "code": 11}
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"#;
    project.write("node.py", node);
    let suite = "
        [[test]]
        name = 'a'
        workload = 'broadcast'
        node-count = 1
        time-limit = '200ms'
        recovery = '100ms'
        expect = 'valid-or-vacuous'
        faults.operation = [{ at = '0s', node = 'n0', f = 'broadcast', value = '1' }]
    ";
    project.write("ci.toml", suite);

    let late = project.run("suite ci.toml --bin python3 -- node.py 1");
    assert_eq!(late.status, 0, "{late}");

    let never = project.run("suite ci.toml --json --bin python3 -- node.py 9999");
    assert_eq!(never.status, 2, "{never}");
    assert_eq!(
        never.json()["tests"][0]["incomplete"],
        "no `broadcast` request succeeded in any run"
    );
}

#[test]
fn missed_availability_keeps_its_limit_and_a_single_seed() {
    let project = Project::new();
    project.write("faults.toml", "fault = [{ kind = 'kill', targets = 'n0' }]");
    let shrink = project.run(
        "test -w echo --builtin echo --sim --seed 1 --node-count 2 --time-limit 1 --rate 20 \
         --no-report --faults faults.toml --availability total --shrink",
    );
    let test = project.read(shrink.fact("regression").rsplit(' ').next().unwrap());
    assert!(test.contains("availability = "), "{test}");
    assert!(test.contains("seeds = [1]\n"), "{test}");
}

#[test]
#[ignore = "slow"]
fn hunt_saves_its_run_without_the_duplicates_that_the_failure_does_not_need() {
    let project = Project::new();
    project.write(
        "faults.toml",
        "fault = [
            { kind = 'duplicate', probability = '50%' },
            { kind = 'one-way', from = 'n0', to = 'n1', at = '200ms', for = '500ms' },
        ]",
    );
    let hunt = project.run(
        "hunt -w broadcast --builtin flood --node-count 2 --time-limit 1 --rate 50 --recovery 1 \
         --faults faults.toml --nemesis slow --seed 1 --fail-fast",
    );
    let file = hunt.fact("regression").rsplit(' ').next().unwrap();
    let test = project.read(file);
    assert!(!test.contains("duplicate"), "{test}");
    assert!(test.contains("from = [\"n0\"]\nto = [\"n1\"]\n"), "{test}");

    let suite = project.run(&format!("suite {file} --fail-fast"));
    assert_eq!(suite.status, 1, "{suite}");
}

#[test]
fn shrunk_fault_does_not_wait_for_an_event_that_cannot_happen() {
    let project = Project::new();
    project.write(
        "faults.toml",
        "fault = [{ kind = 'kill', targets = 'n1', at = '500ms', until = { sent = {}, from = 'n0' } }]",
    );
    let shrink = project.run(
        "test -w broadcast --builtin broken-forgets-on-kill --sim --node-count 2 --time-limit 1 \
         --rate 20 --recovery 1 --seed 1 --no-report --faults faults.toml",
    );
    assert_eq!(shrink.status, 1, "{shrink}");
    let shrink = project.run("shrink");
    let command = shrink.fact("reproduce");
    let repaired = project.run_printed(&command.replace("broken-forgets-on-kill", "flood-retry"));
    assert_eq!(repaired.status, 0, "{repaired}");
}

#[test]
fn failed_test_is_shown_as_a_single_run_is() {
    let project = Project::new();
    project.write("ci.toml", &format!("{FLOOD_TEST}seed = 1\ntime-limit = 2"));
    let suite = project.run(
        "suite ci.toml --builtin broken-never-gossip --assert ops.ok<1 --assert ops.ok<2 --assert ops.ok<3",
    );
    assert_eq!(suite.stdout.matches("does not hold").count(), 3, "{suite}");
    assert_eq!(suite.stdout.matches("not met").count(), 3, "{suite}");

    // The run gets the same name in a new store.
    fs::remove_dir_all(project.path("store")).unwrap();
    let single = project.run_printed(suite.fact("reproduce"));
    assert!(single.stdout.contains("never reached"), "{single}");
    assert!(
        redact(&suite.stdout).contains(&redact(&single.stdout)),
        "{suite}\n{single}"
    );
}

#[test]
fn error_from_a_flag_names_the_flag() {
    let project = Project::new();
    project.write("ci.toml", &format!("{FLOOD_TEST}nemesis = 'kill'"));
    for flag in ["--bin ./missing", "--nemesis power", "--assert nonsense<1"] {
        let suite = project.run(&format!("suite ci.toml {flag}"));
        assert_eq!(suite.status, 254, "{suite}");

        let name = flag.split(' ').next().unwrap();
        let expected = format!("the error is in {name} on the command line");
        assert!(suite.stderr.contains(&expected), "{suite}");
        assert!(!suite.stderr.contains("ci.toml:"), "{suite}");
    }
}
