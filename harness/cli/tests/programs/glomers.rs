//! The built-in suite of Gossip Glomers challenges.

use std::path::Path;

use crate::common::project::Project;
use crate::common::{nodes_directory, swelkie, text};

/// The challenges, as (test name prefix, suitable built-in node, official command line without the
/// node program).
const CHALLENGES: [(&str, &str, &str); 15] = [
    ("1", "echo", "echo --node-count 1 --time-limit 10"),
    (
        "2",
        "unique-ids",
        "unique-ids --time-limit 30 --rate 1000 --node-count 3 --availability total --nemesis partition",
    ),
    (
        "3a",
        "flood",
        "broadcast --node-count 1 --time-limit 20 --rate 10",
    ),
    (
        "3b",
        "flood",
        "broadcast --node-count 5 --time-limit 20 --rate 10",
    ),
    (
        "3c",
        "flood",
        "broadcast --node-count 5 --time-limit 20 --rate 10 --nemesis partition",
    ),
    (
        "3d efficient",
        "flood",
        "broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
    ),
    (
        "3e more",
        "flood",
        "broadcast --node-count 25 --time-limit 20 --rate 100 --latency 100",
    ),
    (
        "4",
        "g-counter",
        "g-counter --node-count 3 --rate 100 --time-limit 20 --nemesis partition",
    ),
    (
        "5a",
        "kafka",
        "kafka --node-count 1 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    (
        "5b",
        "kafka",
        "kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    (
        "5c",
        "kafka",
        "kafka --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
    ),
    (
        "6a",
        "txn",
        "txn-rw-register --node-count 1 --time-limit 20 --rate 1000 --concurrency 2n --consistency-models read-uncommitted --availability total",
    ),
    (
        "6b read",
        "txn",
        "txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --consistency-models read-uncommitted",
    ),
    (
        "6b under",
        "txn",
        "txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --consistency-models read-uncommitted --availability total --nemesis partition",
    ),
    (
        "6c",
        "txn",
        "txn-rw-register --node-count 2 --concurrency 2n --time-limit 20 --rate 1000 --consistency-models read-committed --availability total --nemesis partition",
    ),
];

/// Runs `swelkie` with `|`-separated arguments and returns its stdout and stderr.
fn run_swelkie(arguments: &str) -> String {
    let output = swelkie(Path::new("/"), &arguments.split('|').collect::<Vec<_>>());
    text(&output.stdout) + &text(&output.stderr)
}

#[test]
#[ignore = "slow"]
fn tests_match_official_challenge_commands() {
    for (challenge, node, command) in CHALLENGES {
        let suite = run_swelkie(&format!(
            "suite|glomers/{challenge}|--builtin|{node}|--seed|7|--dry-run"
        ));
        let command = command.replace(' ', "|");
        let test = run_swelkie(&format!(
            "test|-w|{command}|--builtin|{node}|--seed|7|--dry-run"
        ));
        let (title, plan) = suite.split_once('\n').expect(&suite);
        assert!(title.ends_with(": expected valid, seeds 7"), "{suite}");
        let plan: Vec<&str> = plan.lines().map(str::trim).collect();
        let test: Vec<&str> = test.lines().map(str::trim).collect();
        assert!(test.len() > 5, "{test:?}");
        assert_eq!(plan[..test.len()], test[..], "{challenge}");
    }
}

#[test]
fn tests_that_challenges_share_run_once() {
    let names = |challenge: &str, node: &str| -> Vec<String> {
        let plans = run_swelkie(&format!(
            "suite|glomers/{challenge}|--builtin|{node}|--dry-run"
        ));
        let names = plans
            .lines()
            .filter_map(|line| line.split_once(": expected valid"));
        names.map(|(name, _)| name.to_owned()).collect()
    };
    assert_eq!(
        names("3", "flood")[8..],
        [
            "3d efficient",
            "3d+3e long partition",
            "3d+3e burst",
            "3d+3e contention",
            "3e more efficient"
        ]
    );
    assert_eq!(
        names("3e", "flood"),
        [
            "3e more efficient",
            "3e long partition",
            "3e burst",
            "3e contention"
        ]
    );
    assert_eq!(
        names("5", "kafka")[4..],
        [
            "5b+5c log on two nodes",
            "5b+5c consumers",
            "5b+5c uneven latency",
            "5b+5c burst",
            "5b+5c contention"
        ]
    );
}

#[test]
#[ignore = "slow"]
fn failure_of_only_an_added_test_is_explained() {
    // On a single node, the original test has nothing to lose. The added tests keep five.
    let line = "suite|glomers/3c|--builtin|flood|--sim|--seed|1|--no-store";
    let output = run_swelkie(&format!("{line}|--node-count|1"));
    assert!(
        output.contains("added tests (*) keep their own values of --node-count"),
        "{output}"
    );
    let (_, after_verdict) = output.split_once('\n').expect(&output);
    let (overview, evidence) = after_verdict.split_once("\n\nINVALID").expect(&output);
    insta::assert_snapshot!(overview);
    let (_, mistakes) = evidence.split_once("These mistakes").expect(&output);
    assert!(mistakes.contains("`in_reply_to`"), "{output}");

    // The original test fails too, or does not run.
    for flags in ["--nemesis-interval|2", "--only|3c long partition,3c burst"] {
        let output = run_swelkie(&format!("{line}|{flags}"));
        assert!(output.starts_with("FAILED"), "{output}");
        assert!(!output.contains("Every original"), "{output}");
    }
}

#[test]
#[ignore = "slow"]
fn missing_replies_fail_an_added_test_and_are_a_warning_in_the_original() {
    let node = nodes_directory().join("forgetful_proxy.py");
    let output = run_swelkie(&format!(
        "suite|glomers/5b|--only|5b log on two nodes,5b consumers|--rate|20|--time-limit|8|--sim\
         |--seed|1|--no-store|--bin|{}|--|commit_offsets",
        node.display()
    ));
    let output = output.split_whitespace().collect::<Vec<_>>().join(" ");

    for expected in [
        "passed 5b log on two nodes",
        "but the commit timed out in",
        "warning: 5b log on two nodes: n1 never answered",
        "FAILED 5b consumers",
        "it requires each node to serve",
        "For example, n1 never answered",
    ] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
}

#[test]
fn scorecard_of_one_passed_test_has_its_limits() {
    let line = "suite|glomers/3e more|--builtin|hub|--sim|--seed|1|--time-limit|2|--no-store";
    let output = run_swelkie(line);
    let (_, scorecard) = output.split_once("\n\n").expect(&output);
    let (scorecard, _) = scorecard.split_once("\n\n").expect(&output);
    insta::assert_snapshot!(scorecard);
}

#[test]
#[ignore = "slow"]
fn efficient_broadcast_must_survive_partitions() {
    let directory = tempfile::tempdir().unwrap();
    for challenge in ["glomers/3d long", "glomers/3e long"] {
        for (node, status) in [("hub", 1), ("hub-acked", 0)] {
            let mut arguments = vec!["suite", challenge, "--builtin", node];
            arguments.extend("--sim --seed 1 --no-store".split(' '));
            let output = swelkie(directory.path(), &arguments);
            assert_eq!(
                output.status.code(),
                Some(status),
                "{}",
                text(&output.stdout)
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn intended_solutions_need_no_messages_between_nodes() {
    let directory = tempfile::tempdir().unwrap();
    let counter = nodes_directory().join("service_counter.py");
    for (challenge, flag, node) in [
        ("glomers/2", "--builtin", "unique-ids"),
        ("glomers/4 counter", "--bin", counter.to_str().unwrap()),
    ] {
        let mut arguments = vec!["suite", challenge, flag, node];
        arguments.extend("--sim --seed 1 --rate 5 --no-store".split(' '));
        let stdout = text(&swelkie(directory.path(), &arguments).stdout);
        assert!(stdout.starts_with("Passed"), "{stdout}");
        assert!(!stdout.contains("tested nothing"), "{stdout}");
    }
}

#[test]
#[ignore = "slow"]
fn transactions_on_several_nodes_must_be_replicated() {
    let line = "suite|glomers/6|--builtin|txn|--sim|--seed|1|--rate|20|--time-limit|2|--no-store";
    let output = run_swelkie(line);
    assert!(output.contains("Passed"), "{output}");
    assert_eq!(output.matches("txn.replicated").count(), 3, "{output}");
}

#[test]
fn unknown_suite_lists_alternatives() {
    let errors = ["glomers/7", "glomer/3d", "ci.toml"].map(|suite| {
        let error = run_swelkie(&format!("suite|{suite}|--builtin|flood"));
        format!("$ suite {suite}\n{error}\n")
    });
    insta::assert_snapshot!(errors.concat());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn passing_runs_report_maelstrom_incompatibilities() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("bad.py");
    let node = node.to_str().unwrap();
    for (bug, is_rejected) in [("text", true), ("none", false)] {
        let arguments = ["suite", "glomers/1", "--sim", "--bin", node, "--", bug];
        let stdout = text(&swelkie(directory.path(), &arguments).stdout);
        assert!(stdout.starts_with("Passed"), "{stdout}");
        let is_reported = stdout.contains("\nMaelstrom may reject 1 echo: not-json\n");
        assert_eq!(is_reported, is_rejected, "{stdout}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn only_an_added_test_explores_thread_races() {
    let directory = tempfile::tempdir().unwrap();
    // The node fails immediately, and its reproduce command shows the flags that were used.
    for (test, mode, explored) in [
        ("glomers/6c contention", "--sim", true),
        ("glomers/6c contention", "--quiet", false),
        ("glomers/6c read", "--sim", false),
        ("glomers/5b log", "--sim", false),
    ] {
        let arguments = ["suite", test, "--no-store", mode, "--bin", "false"];
        let stdout = text(&swelkie(directory.path(), &arguments).stdout);
        assert!(stdout.contains("crashed"), "{stdout}");
        assert_eq!(stdout.contains(" --explore "), explored, "{stdout}");
    }
}

#[test]
fn crash_gets_no_advice_about_locks() {
    let project = Project::new();
    project.write_script(
        "node",
        r#"read line; echo '{"src":"n0","dest":"c0","body":{"type":"init_ok","in_reply_to":1}}'
           read line; echo '{"src":"n0","dest":"c0","body":{"type":"topology_ok","in_reply_to":2}}'
           read line; exit 3"#,
    );
    let run = project.run("suite 'glomers/3a burst' --bin ./node --sim --seed 1 --no-store");
    assert!(
        run.stdout.contains("delivered to it was `broadcast`"),
        "{run}"
    );
    assert!(!run.stdout.contains("These mistakes"), "{run}");
}

#[test]
fn one_bug_is_explained_once() {
    let project = Project::new();
    let run = project.run(
        "suite glomers/3a glomers/3b --only '3a one node,3b burst,3b contention' \
         --builtin broken-duplicate-reads --sim --seed 1 --no-report --junit junit.xml",
    );
    assert_eq!(run.stdout.matches("INVALID").count(), 1, "{run}");
    assert_eq!(
        run.stdout.matches(", as in 3a one node\ndetails").count(),
        2,
        "{run}"
    );
    assert!(!run.stdout.contains("These mistakes"), "{run}");

    let explanation = "A value is stored twice if";
    let details = project.run_printed(run.fact("details"));
    assert!(details.stdout.contains(explanation), "{details}");
    let junit = project.read("junit.xml");
    let failures = junit
        .split("<failure")
        .filter(|text| text.contains(explanation));
    assert_eq!(failures.count(), 3, "{junit}");
}

#[test]
fn failed_original_test_skips_only_the_added_tests_of_its_challenge() {
    let project = Project::new();
    let run = project.run(
        "suite glomers/3a glomers/3b --only '3a one node,3a burst,3b several nodes,3b burst' \
         --builtin broken-never-gossip --sim --seed 1 --no-report",
    );
    assert_eq!(run.status, 1, "{run}");
    assert!(run.stderr.contains("passed  3a burst"), "{run}");
    let skipped = "\nSKIPPED  3b burst: the original test `3b several nodes` failed\n";
    assert!(run.stdout.contains(skipped), "{run}");
}

#[test]
fn latest_run_of_a_suite_is_its_first_failure() {
    let project = Project::new();
    let run = project.run(
        "suite glomers/3c --only '3c long partition,3c contention' --builtin flood --sim --seed 1 \
         --jobs 1 --no-report",
    );
    assert!(run.stderr.contains("passed  3c contention"), "{run}");

    let shown = project.run("show");
    assert!(shown.stdout.starts_with("INVALID: lost"), "{shown}");
}

#[test]
fn new_symptom_is_explained_and_gets_advice_only_on_its_own() {
    let project = Project::new();
    project.write(
        "suite.toml",
        r#"
        defaults = { workload = "echo", builtin = "echo", sim = true, time-limit = "2s" }
        test = [
            { name = "a", assert = ["ops.ok < 1"] },
            { name = "b", assert = ["ops.count < 1"], added = "Does b.\nAdvice b." },
            { name = "c", assert = ["ops.ok < 1", "ops.fail > 1"], added = "Does c.\nAdvice c." },
            { name = "d", assert = ["ops.fail > 1"], added = "Does d.\nAdvice d." },
        ]
        "#,
    );
    let run = project.run("suite suite.toml --seed 1 --no-store");
    assert_eq!(run.stdout.matches("INVALID").count(), 3, "{run}");
    assert_eq!(run.stdout.matches("Advice").count(), 1, "{run}");
    assert!(run.stdout.contains("Advice b."), "{run}");
    assert!(run.stdout.contains(", as in c\nreproduce"), "{run}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn refused_or_ignored_broadcasts_fail_an_added_test() {
    let project = Project::new();
    project.write("picky.py", include_str!("../nodes/picky.py"));
    for (mode, example) in [
        ("", "the nodes answered"),
        ("silently", "the nodes never answered"),
    ] {
        let run = project.run(&format!(
            "suite glomers/3b --only '3b burst' --sim --seed 1 --no-store --bin python3 -- picky.py {mode}",
        ));
        assert_eq!(run.status, 1, "{run}");
        assert!(run.stdout.contains("ops.refused"), "{run}");
        assert!(run.stdout.contains(example), "{run}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn table_shows_that_a_passed_test_served_little() {
    let project = Project::new();
    project.write("picky.py", include_str!("../nodes/picky.py"));
    let suite = "suite glomers/3b --only '3b several nodes' --sim --seed 1 --no-store";
    for (node, is_shown) in [
        ("--bin python3 -- picky.py", true),
        ("--builtin flood", false),
    ] {
        let run = project.run(&format!("{suite} {node}"));
        assert_eq!(run.status, 0, "{run}");
        assert_eq!(run.stdout.contains("served operations"), is_shown, "{run}");
    }
}

#[test]
#[ignore = "slow"]
fn log_must_catch_up_after_uneven_latency() {
    let node = nodes_directory().join("reserving_log.py");
    for challenge in ["5b", "5c"] {
        let line = format!(
            "suite|glomers/{challenge}|--only|{challenge} uneven latency|--sim|--seed|1|--no-store\
             |--bin|{}",
            node.display()
        );
        let correct = run_swelkie(&line);
        assert!(correct.starts_with("Passed"), "{correct}");
        let stuck = run_swelkie(&format!("{line}|--|stuck"));
        assert!(
            stuck.starts_with("FAILED") && stuck.contains("kafka.lagging-nodes"),
            "{stuck}"
        );
    }
}

#[test]
fn idle_readers_are_repeated_only_in_simulation() {
    let line = "suite|glomers/4|--only|4 idle readers|--builtin|g-counter|--seed|1|--dry-run";
    for (flags, seeds) in [("", "seeds 1"), ("|--sim", "seeds 1…12")] {
        let plan = run_swelkie(&format!("{line}{flags}"));
        assert!(plan.lines().next().unwrap().ends_with(seeds), "{plan}");
    }
}
