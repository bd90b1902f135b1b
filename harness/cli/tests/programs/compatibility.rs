//! Nodes that rely on behavior of Maelstrom that its documentation does not mention.

use std::os::unix::fs::symlink;
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::{Rate, ViolationKind};
use swelkie_protocol::Seed;
use swelkie_spec::Concurrency;
use swelkie_store::report::Report;

use crate::common::project::Project;
use crate::common::{Run, report_json, warning_text};

/// Returns a short simulation of two nodes that have this `habit`.
fn simulation(workload: &str, habit: &str) -> Run {
    Run::script(workload, "maelstrom_habits.py", &[habit])
        .nodes(2)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(20.0));
            options.time_limit = Some(Duration::from_secs(2));
            options.init_timeout = Some(Duration::from_secs(10));
        })
}

#[track_caller]
fn assert_verdict(run: &Run, validity: Validity) -> Report {
    // The invariants of the files assume that only nodes reply to clients.
    let report = run.report_unchecked();
    assert_eq!(report.validity, validity, "{}", report_json(&report));
    report
}

fn violation_kinds(report: &Report) -> Vec<ViolationKind> {
    let mut kinds: Vec<_> = report.violations.iter().map(|each| each.kind).collect();
    kinds.dedup();
    kinds
}

#[test]
#[ignore = "slow"]
fn nodes_can_talk_to_each_other_during_init() {
    for habit in ["greets-itself", "greets-leader", "awaits-leader"] {
        assert_verdict(&simulation("echo", habit), Validity::Valid);
    }

    let restart = r#"fault = [{ kind = "restart", targets = ["n0"], at = "1s" }]"#;
    let run = simulation("echo", "greets-leader").schedule(restart);
    assert_verdict(&run, Validity::Valid);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn nodes_can_wait_in_init_for_a_node_beyond_the_spawn_limit() {
    let run = simulation("echo", "awaits-leader")
        .nodes(3)
        .with(|options| options.spawn_limit = Some(1));
    assert_verdict(&run, Validity::Valid);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_that_has_written_something_is_not_told_to_flush() {
    let report = assert_verdict(&simulation("echo", "ignores-init"), Validity::Invalid);
    let text = &report.anomalies[0].text;
    assert!(text.starts_with("n1 did not reply to init"), "{text}");
    assert!(!text.contains("buffered"), "{text}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_can_call_a_service_between_init_and_its_first_request() {
    let report = assert_verdict(&simulation("echo", "loads-after-init"), Validity::Valid);
    assert_eq!(violation_kinds(&report), []);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn msg_ids_repeat_only_if_a_node_has_several_clients() {
    let run = || {
        simulation("unique-ids", "none")
            .with(|options| options.rpc_timeout = Some(Duration::from_millis(100)))
    };
    assert_verdict(&run(), Validity::Valid);

    let crowded = run().with(|options| options.concurrency = Some(Concurrency::PerNode(2)));
    assert_verdict(&crowded, Validity::Invalid);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn poll_may_return_logs_that_it_did_not_ask_for() {
    let run = |habit| {
        simulation("kafka", habit)
            .nodes(1)
            .with(|options| options.rate = Some(Rate::PerSecond(100.0)))
    };
    assert_verdict(&run("none"), Validity::Valid);
    assert_verdict(&run("ignores-offsets"), Validity::Invalid);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn messages_are_passed_on_in_compact_form() {
    let report = assert_verdict(&simulation("broadcast", "repeats-fields"), Validity::Valid);
    assert_eq!(violation_kinds(&report), []);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn defect_that_maelstrom_overlooks_is_only_reported() {
    let report = assert_verdict(&simulation("broadcast", "trailing-nul"), Validity::Valid);
    assert_eq!(violation_kinds(&report), [ViolationKind::MalformedMessage]);
    assert!(!report.violations[0].fails_in_maelstrom);
}

#[test]
#[ignore = "slow"]
fn service_answers_the_client_whose_request_was_forwarded() {
    let report = assert_verdict(
        &simulation("lin-kv", "forwards-to-service"),
        Validity::Valid,
    );
    assert_eq!(violation_kinds(&report), [ViolationKind::ForgedSource]);

    // The nodes are responsible for what the service tells the control client and the other clients.
    for workload in ["broadcast", "g-counter"] {
        let report = assert_verdict(
            &simulation(workload, "forwards-to-service"),
            Validity::Invalid,
        );
        assert!(violation_kinds(&report).contains(&ViolationKind::NotARequest));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn service_does_not_answer_a_reply() {
    let report = assert_verdict(
        &simulation("echo", "acknowledges-everything"),
        Validity::Valid,
    );
    assert_eq!(violation_kinds(&report), [ViolationKind::NotARequest]);

    // Each `echo` leads to one request, its error, and the node's acknowledgment of that error.
    let operations = report.metrics.count_of("ops.count");
    let messages = report.metrics.count_of("net.servers.msgs");
    assert!(messages > 0 && messages <= 3 * operations, "{messages}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn failed_run_shows_a_message_that_was_held_back_or_dropped() {
    let held = "held back 1 message because the recipient had not answered init";
    let dropped = "dropped 1 message because the recipient was not running";

    // n0 sends a message to n1 after 0.2 s. Each row says what n1 and n2 do in the meantime.
    for (others, expected) in [
        ("n1) sleep 0.5; exit 1;;", held),
        ("n1) sleep 0.5; init_ok;;", held),
        ("n2) sleep 0.5; exit 1;;", held),
        ("n1) init_ok; sleep 0.1; exit 1;; n2) init_ok;;", dropped),
    ] {
        let project = Project::new();
        let script = format!(
            r#"init_ok() {{ echo '{{"src":"'$SWELKIE_NODE'","dest":"c0","body":{{"type":"init_ok","in_reply_to":1}}}}'; }}
            read -r init
            if [ $SWELKIE_NODE = n0 ]; then
                init_ok; sleep 0.2; echo '{{"src":"n0","dest":"n1","body":{{"type":"early"}}}}'
            fi
            case $SWELKIE_NODE in {others} esac
            sleep 600"#
        );
        project.write_script("node", &script);

        let run =
            project.run("test -w echo --bin ./node --node-count 3 --time-limit 1 --sim --seed 1");
        let output = run.stdout.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(output.contains(expected), "{others}: {run}");
        assert!(
            output.contains(r#"n1 did not get this from n0: `{"type":"early"}`"#),
            "{run}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn messages_that_a_fault_has_dropped_get_no_warning() {
    let run = Run::sim("broadcast", "flood")
        .with(|options| options.rate = Some(Rate::PerSecond(100.0)))
        .schedule(r#"fault = [{ kind = "kill", targets = ["n1"], at = "100ms", for = "200ms" }]"#);
    let report = run.report();
    assert_ne!(report.validity, Validity::Valid);
    assert!(
        !warning_text(&report).contains("Swelkie dropped"),
        "{}",
        warning_text(&report)
    );
}

/// Returns a project with an `echo` node in `real/`, which a script starts from its own directory.
fn project_with_launcher() -> Project {
    let project = Project::new();
    project.write_node("real/node", "echo");
    project.write_script("real/launch", r#"exec "$(dirname "$0")/node""#);
    project
}

const SHORT_ECHO: &str =
    "test -w echo --node-count 1 --time-limit 0.2 --init-timeout 60 --rpc-timeout 60";

fn check_symbolic_links(flags: &str) {
    let project = project_with_launcher();
    symlink("real/launch", project.path("link")).unwrap();
    let run = project.run(&format!("{SHORT_ECHO} {flags} --bin ./link"));
    assert_eq!(run.status, 0, "{run}");

    // Without a script, `$0` is the shell's `argv[0]`.
    symlink("/bin/sh", project.path("sh")).unwrap();
    let script = r#"exec "$(dirname "$0")/real/node""#;
    let run = project.run(&format!("{SHORT_ECHO} {flags} --bin ./sh -- -c '{script}'"));
    assert_eq!(run.status, 0, "{run}");
}

#[test]
fn symbolic_link_is_followed_but_remains_the_name_of_the_program() {
    check_symbolic_links("");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn symbolic_link_is_followed_in_simulation() {
    check_symbolic_links("--sim");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn relative_paths_work_in_simulation() {
    let project = project_with_launcher();
    project.write_script("real/relative", "exec ./node");
    let run = project.run(&format!(
        "{SHORT_ECHO} --sim --bin real/relative --cwd real"
    ));
    assert_eq!(run.status, 0, "{run}");

    // In a suite file, each path is relative to that file.
    project.write_script("real/wrapper", r#"exec "$@""#);
    project.write(
        "real/suite.toml",
        r#"
        [[test]]
        name = "paths"
        workload = "echo"
        sim = true
        node-count = 1
        time-limit = "200ms"
        cwd = "."
        wrap = "./wrapper"
        bin = "relative"

        [[test]]
        name = "arguments"
        workload = "echo"
        sim = true
        node-count = 1
        time-limit = "200ms"
        bin = "sh"
        args = ["./launch"]
        "#,
    );
    let run = project.run("suite real/suite.toml");
    assert_eq!(run.status, 0, "{run}");
}

#[test]
fn working_directory_must_be_a_directory() {
    let project = project_with_launcher();
    for path in ["tmp", "real/node"] {
        let run = project.run(&format!("{SHORT_ECHO} --bin real/node --cwd {path}"));
        assert_eq!(run.status, 254, "{run}");
        assert!(run.stderr.contains("--cwd"), "{run}");
    }
}
