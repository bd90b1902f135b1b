//! A command runs every suite and checks every limit that it was given, or says why it cannot.

use serde_json::Value;

use crate::common::project::Project;

const DEFAULTS: &str = "[defaults]\nworkload = 'broadcast'\nbuiltin = 'flood'\nsim = true\ntime-limit = 1\nrate = 20\n";

/// Returns `"NAME OUTCOME"` for the first run of each test.
fn outcomes(results: &Value) -> Vec<String> {
    let tests = results["tests"].as_array().unwrap().iter();
    tests
        .map(|test| format!("{} {}", test["name"], test["runs"][0]["outcome"]).replace('"', ""))
        .collect()
}

#[test]
fn several_suites_keep_their_own_paths_and_dependencies() {
    let project = Project::new();
    let suite = format!(
        "{DEFAULTS}faults = 'faults.toml'\n[[test]]\nname = 'a'\n[[test]]\nname = 'b'\nneeds = 'a'"
    );
    for (name, loss) in [("calm", 0), ("lossy", 99)] {
        project.write(&format!("tests/{name}/ci.toml"), &suite);
        project.write(
            &format!("tests/{name}/faults.toml"),
            &format!("network.loss = '{loss}%'"),
        );
    }
    let line = "suite tests/calm/ci.toml tests/lossy/ci.toml --seed 1 --no-report --json";

    let all = project.run(&format!("{line} --junit all.xml"));
    assert_eq!(all.status, 1, "{all}");
    assert_eq!(
        outcomes(&all.json()),
        [
            "calm/ci.toml: a passed",
            "calm/ci.toml: b passed",
            "lossy/ci.toml: a failed",
            "lossy/ci.toml: b skipped"
        ]
    );
    assert_eq!(project.read("all.xml").matches("<testsuite ").count(), 4);

    for (name, count) in [("a", 2), ("calm/ci.toml: b", 1)] {
        let selected = project.run(&format!("{line} --only '{name}'"));
        assert_eq!(outcomes(&selected.json()).len(), count, "{name}");
    }

    project.write(
        "typo.toml",
        "[[test]]\nname = 'a'\nworkload = 'echo'\nbin = './missing'",
    );
    assert_eq!(
        project
            .run(&format!("{line} --store unused typo.toml"))
            .status,
        254
    );
    assert!(!project.path("unused").exists());
}

#[test]
fn budget_stops_only_its_own_suite_but_fail_fast_stops_all() {
    let project = Project::new();
    let suite = format!("{DEFAULTS}[[test]]\nname = 'a'\n");
    project.write("plain.toml", &suite);
    project.write("late.toml", &format!("{suite}[suite]\nbudget = '1ns'"));
    project.write(
        "bad.toml",
        &format!("{suite}assert = 'ops.ok < 1'\n[suite]\nbudget = '1h'"),
    );

    for (first, expected) in [
        (
            "late.toml",
            ["late.toml: a skipped", "plain.toml: a passed"],
        ),
        ("bad.toml", ["bad.toml: a failed", "plain.toml: a skipped"]),
    ] {
        let run = project.run(&format!(
            "suite {first} plain.toml --fail-fast --seed 1 --no-store --json"
        ));
        assert_eq!(outcomes(&run.json()), expected);
    }
}

#[test]
fn challenges_run_a_shared_test_once() {
    let plan = Project::new().run("suite glomers/3d glomers/3e --builtin hub --dry-run");
    for name in [
        "3d efficient:",
        "3e more efficient:",
        "long partition: expected",
    ] {
        assert_eq!(plan.stdout.matches(name).count(), 1, "{name}: {plan}");
    }
}

#[test]
fn stray_word_that_is_read_as_a_suite_gets_advice() {
    let project = Project::new();
    project.write("node.py", "import sys\n");
    for command in ["suite glomers/1", "hunt -w echo"] {
        for (flags, word) in [("--bin python3", "node.py"), ("--nemesis kill", "pause")] {
            let run = project.run(&format!("{command} {flags} {word}"));
            assert_eq!(run.status, 254, "{run}");
            assert!(run.stderr.contains(&format!("`-- {word}`")), "{run}");
        }
    }
}

#[test]
fn limits_and_variables_add_up() {
    let project = Project::new();
    project.write(
        "ci.toml",
        "[suite]\nbudget = '1ns'\n\
         [defaults]\nworkload = 'echo'\nbin = 'false'\nenv = ['A=1', 'B=1']\n\
         availability = 'total'\nassert = ['ops.ok>1', 'ops.info<1', 'ops.latency.p50<1s']\n\
         [[test]]\nname = 'more'\nenv = ['B=2']\nassert = ['ops.ok>2', 'ops.info>=0']\n\
         [[test]]\nname = 'none'\nenv = []\nassert = []",
    );
    let line = "suite ci.toml --json --assert ops.latency.median<2s --availability majority";
    let results = project.run(line).json();

    let more = results["tests"][0]["runs"][0]["command"].as_str().unwrap();
    let expected = "--env A=1 --env B=2 --availability total --availability majority \
                    --assert 'ops.info<1' --assert 'ops.ok>2' --assert 'ops.info>=0' \
                    --assert 'ops.latency.median<2s' --seed";
    assert!(more.contains(expected), "{more}");
    let none = results["tests"][1]["runs"][0]["command"].as_str().unwrap();
    assert!(
        !none.contains("--env") && !none.contains("ops.ok"),
        "{none}"
    );
}

#[test]
fn limit_also_replaces_that_of_a_test_added_to_a_challenge() {
    let limit = "kafka.lagging-nodes<7";
    let run = Project::new().run(&format!(
        "suite glomers/5a --bin false --no-store --json --assert {limit}"
    ));
    for test in run.json()["tests"].as_array().unwrap() {
        let command = test["runs"][0]["command"].as_str().unwrap();
        assert!(command.contains(limit), "{command}");
    }
    assert!(!run.stderr.contains("keep their own"), "{run}");
}

#[test]
fn limits_choose_the_kind_of_recovery_and_the_run_records_it() {
    let project = Project::new();
    let (fixed, frequent) = ("recovery-fixed", "recovery-frequent");
    for (flags, expected) in [
        ("--assert ops.count>0", None),
        ("--assert time.recovery<3s", Some(frequent)),
        ("--assert time.first-success<1h", Some(frequent)),
        (
            "--assert time.recovery<=baseline --baseline none",
            Some(frequent),
        ),
        (
            "--assert time.recovery<3s --assert net.servers.msgs<9999",
            Some(fixed),
        ),
        ("--assert time.recovery<3s --recovery-fixed", Some(fixed)),
    ] {
        let run = project.run(&format!(
            "test -w broadcast --builtin flood --sim --seed 1 --time-limit 3 --no-store --json {flags}"
        ));
        assert_eq!(run.status, 0, "{run}");

        let results = run.json();
        let command = results["run"]["command"].as_str().unwrap();
        for kind in [fixed, frequent] {
            assert_eq!(
                results["spec"][kind] == true,
                expected == Some(kind),
                "{flags}"
            );
            assert_eq!(command.contains(kind), expected == Some(kind), "{command}");
        }
    }
}

#[test]
fn own_limit_must_hold_although_the_test_expects_an_anomaly() {
    let project = Project::new();
    let limit = "assert = ['broadcast.acknowledged-count < 2']";
    let loose = "assert = ['broadcast.acknowledged-count < 999']";
    for (inherited, own, kinds, status) in [
        ("", limit, "'lost'", 1),
        ("", loose, "'lost'", 0),
        ("", limit, "['lost', 'assertion']", 0),
        (limit, "", "'lost'", 0),
    ] {
        let suite = format!(
            "[defaults]\n{inherited}\n[[test]]\nname = 'a'\nworkload = 'broadcast'\nsim = true\n\
             builtin = 'broken-never-gossip'\ntime-limit = 3\nseed = 1\n{own}\n\
             expect = {{ validity = 'invalid', kind = {kinds} }}"
        );
        project.write("ci.toml", &suite);
        let run = project.run("suite ci.toml --no-store");
        assert_eq!(run.status, status, "{suite}\n{run}");
    }
}

#[test]
fn junit_does_not_replace_another_kind_of_file() {
    let project = Project::new();
    project.write("ci.toml", DEFAULTS);
    for command in ["hunt", "suite other.toml", "merge"] {
        let run = project.run(&format!("{command} --junit ci.toml"));
        assert!(run.stderr.contains("ci.toml: the file exists"), "{run}");
        assert_eq!(project.read("ci.toml"), DEFAULTS);
    }

    let run = project.run("suite --junit glomers/3c glomers/1 --builtin echo");
    assert!(run.stderr.contains("--junit names glomers/3c"), "{run}");

    project.write("empty", "");
    project.run("hunt --junit empty");
    assert!(project.read("empty").starts_with("<?xml"));
}

#[test]
fn hunt_names_the_workload_and_the_node() {
    let project = Project::new();
    project.write(
        "ci.toml",
        "[[test]]\nname = 'a'\nworkload = 'echo'\nbuiltin = 'echo'",
    );
    let run = project.run("hunt ci.toml --seed 1 --stress-count 1 --shard 99/99");
    assert!(
        run.stderr
            .starts_with("echo on clusters of echo, simulated, seed 1\n"),
        "{run}"
    );
}

#[test]
fn hunt_says_that_it_leaves_out_the_limits_of_a_file() {
    let project = Project::new();
    project.write(
        "ci.toml",
        &format!("{DEFAULTS}[[test]]\nname = 'a'\n[[test]]\nname = 'b'\nassert = 'ops.ok < 1'"),
    );
    let run = project.run("hunt ci.toml --seed 1 --stress-count 1 --shard 99/99");
    assert!(run.stderr.contains("not the limits in the file"), "{run}");
}

#[test]
#[ignore = "needs namespaces and fixed addresses, without which the system calls of two runs differ"]
fn audit_passes_only_if_the_requested_workload_ran() {
    assert_audit_statuses(&[("-w echo", 0), ("-w none", 0), ("-w unique-ids", 2)]);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn audit_needs_a_workload_and_rejects_options_that_it_would_ignore() {
    assert_audit_statuses(&[
        ("", 254),
        ("-w echo --junit junit.xml", 254),
        ("-w echo --no-store", 254),
        ("-w echo --availability total", 254),
    ]);
}

/// Audits an echo node with each set of flags, and asserts the exit status that belongs to it.
fn assert_audit_statuses(cases: &[(&str, i32)]) {
    let project = Project::new();
    project.write_node("node", "echo");
    for &(flags, status) in cases {
        let run = project.run(&format!(
            "doctor audit --bin ./node --node-count 1 --time-limit 1 {flags}"
        ));
        assert_eq!(run.status, status, "{flags}: {run}");
    }
}
