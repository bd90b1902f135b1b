//! Misbehaving node processes. Each must produce one clear diagnostic, and the run must end in
//! bounded time, write its results and leave no process behind.

use std::time::Duration;

use insta::assert_snapshot;
use regex_lite::Regex;
use swelkie_checkers::Validity;
use swelkie_drivers::traced;
use swelkie_protocol::units::exact_duration;
use swelkie_store::report::Report;

use crate::common::{PATIENCE, Run, redact, report_json, with_enough_time};

/// Compares the results of [`diagnose`] with a snapshot, if they come from simulations.
macro_rules! assert_simulated {
    ($text:expr) => {{
        let text = $text;
        if traced::is_available() {
            assert_snapshot!(text);
        }
    }};
}

/// The first duration to try for a timeout that has to expire.
const SHORT: Duration = Duration::from_millis(200);

/// Creates a run of a few requests to a node that replies to each of them, or else exits.
fn echo(mode: &str) -> Run {
    Run::script("echo", "bad.py", &[mode])
        .nodes(1)
        .operations(3)
        .patient()
        .with(|options| {
            options.rate = Some(swelkie_engine::Rate::PerSecond(20.0));
            options.recovery = Some(SHORT);
        })
}

/// Like [`echo`], for a node that leaves requests unanswered until their `timeout`.
fn unanswered(mode: &str, timeout: Duration) -> Run {
    echo(mode).with(|options| options.rpc_timeout = Some(timeout))
}

/// Returns the description of the `init-timeout` of a live node that has had the time to write
/// `excerpt`, with a placeholder for the timeout.
fn init_timeout_description(mode: &str, excerpt: &str) -> String {
    let attempt = |timeout| {
        let run = echo(mode).with(|options| options.init_timeout = Some(timeout));
        let report = run.report();
        assert_eq!(
            (report.validity, report.exit_status.code()),
            (Validity::Invalid, 1)
        );
        description(&report, "init-timeout").replace(&exact_duration(timeout), "[timeout]")
    };
    with_enough_time(SHORT, attempt, |text| text.contains(excerpt))
}

fn has_violation(report: &Report, kind: &str) -> bool {
    let mut violations = report.violations.iter();
    violations.any(|violation| violation.kind.as_str() == kind)
}

/// Returns the description of the first anomaly or protocol violation of `kind`.
/// Panics if there is none.
fn description(report: &Report, kind: &str) -> String {
    let anomalies = report
        .anomalies
        .iter()
        .map(|anomaly| (anomaly.kind.as_str(), &anomaly.text));
    let violations = report
        .violations
        .iter()
        .map(|violation| (violation.kind.as_str(), &violation.description));
    match anomalies
        .chain(violations)
        .find(|(found, _)| *found == kind)
    {
        Some((_, text)) => text.clone(),
        None => panic!("{kind} was not reported: {}", report_json(report)),
    }
}

/// Redacts times and counts that depend on the machine or its Python interpreter.
fn redact_timing(text: &str) -> String {
    let timing = Regex::new(r"\d+\.\d+ (µs|ms|s)\b").unwrap();
    let count = Regex::new(r"\d+ requests").unwrap();
    let text = redact(text);
    let text = timing.replace_all(&text, "[time]");
    count.replace_all(&text, "[count] requests").into_owned()
}

/// Runs `bad.py MODE` both simulated and live, and returns the simulation's description of `kind`.
///
/// Asserts that both runs have `validity` and that both descriptions contain `excerpts`.
/// Without the tracer, runs only live and returns that description.
fn diagnose(mode: &str, validity: Validity, kind: &str, excerpts: &[&str]) -> String {
    let run = |sim| echo(mode).with(|options| options.sim = Some(sim)).report();
    diagnose_with(run, mode, validity, kind, excerpts)
}

/// Like [`diagnose`], for a node whose replies are `unexpected-reply`, so that its requests time out.
fn diagnose_unexpected_reply(mode: &str, excerpts: &[&str]) -> String {
    let kind = "unexpected-reply";
    let run = |sim| {
        let attempt = |timeout| {
            let run = unanswered(mode, timeout);
            run.with(|options| options.sim = Some(sim)).report()
        };
        with_enough_time(SHORT, attempt, |report| has_violation(report, kind))
    };
    diagnose_with(run, mode, Validity::Invalid, kind, excerpts)
}

/// Like [`diagnose`], with the reports that `execute` returns for each value of `RunSpec::sim`.
fn diagnose_with(
    execute: impl Fn(bool) -> Report,
    mode: &str,
    validity: Validity,
    kind: &str,
    excerpts: &[&str],
) -> String {
    let run = |sim| {
        let report = execute(sim);
        assert_eq!(
            report.validity,
            validity,
            "{mode}: {}",
            report_json(&report)
        );
        assert_eq!(
            report.exit_status.code(),
            u8::from(validity == Validity::Invalid),
            "{mode}"
        );
        let text = description(&report, kind);
        for excerpt in excerpts {
            assert!(
                text.contains(excerpt),
                "{mode}: `{excerpt}` not found in: {text}"
            );
        }
        text
    };
    let live = run(false);
    let text = if traced::is_available() {
        run(true)
    } else {
        live
    };
    format!("{mode}: {}\n", redact_timing(&text))
}

#[test]
fn immediate_exit_reports_status_and_stderr() {
    let excerpts = ["n0", "status 7", "no such option: --frobnicate"];
    assert_simulated!(diagnose(
        "exit-at-once",
        Validity::Invalid,
        "crashed",
        &excerpts
    ));
}

#[test]
#[ignore = "slow"]
fn crash_reason_survives_long_stack_trace() {
    let excerpts = [
        "n0",
        "status 3",
        // Color codes are stripped. The sequence that sets the terminal's title is escaped.
        "Traceback: boom\\u{1b}]0;title",
        "goroutine 19999",
    ];
    assert_simulated!(diagnose(
        "long-crash",
        Validity::Invalid,
        "crashed",
        &excerpts
    ));
}

#[test]
fn early_successful_exit_is_a_crash() {
    assert_simulated!(diagnose(
        "exit-zero",
        Validity::Invalid,
        "crashed",
        &["n0", "status 0"]
    ));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn crashes_are_in_order_and_the_same_despite_their_times_in_simulation() {
    let run = echo("exit-zero").nodes(4).with(|options| {
        options.sim = Some(true);
        options.seed = Some(swelkie_protocol::Seed(1));
        options.time_limit = Some(Duration::from_secs(10));
    });
    let report = run.report();
    let json = report_json(&report);

    let crashes = report.anomalies.iter().filter(|it| it.kind == "crashed");
    assert!(crashes.clone().is_sorted_by_key(|it| it.time), "{json}");
    assert!(!crashes.is_sorted_by_key(|it| &it.node_name), "{json}");

    assert_eq!(report.causes.len(), 1, "{json}");
    let text = report.causes[0].description(&report.anomalies);
    assert!(text.contains("the same happened on"), "{text}");
}

#[test]
fn segfault_reports_signal_name() {
    assert_simulated!(diagnose(
        "segfault",
        Validity::Invalid,
        "crashed",
        &["SIGSEGV"]
    ));
}

#[test]
fn unanswered_init_times_out() {
    assert_snapshot!(init_timeout_description(
        "ignore-init",
        "waiting for nothing"
    ));
}

#[test]
#[ignore = "slow"]
fn wrong_init_replies_are_quoted() {
    let rejected =
        |mode, excerpts: &[&str]| diagnose(mode, Validity::Invalid, "init-rejected", excerpts);
    let mut output = rejected("wrong-init", &["hello_ok", "init_ok"]);
    output += &rejected("error-init", &["no disk"]);
    output += &rejected("unrelated-init", &["n0", "in_reply_to"]);
    output += &format!(
        "dict-init: {}",
        init_timeout_description("dict-init", "Python dict")
    );
    assert_simulated!(output);
}

#[test]
fn text_on_stdout_is_not_fatal() {
    assert_simulated!(diagnose(
        "text",
        Validity::Valid,
        "not-json",
        &["debug: got an echo", "stderr"]
    ));
}

#[test]
fn text_on_stdout_fails_strict_runs() {
    let report = echo("text")
        .with(|options| options.strict = Some(true))
        .report();
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
}

#[test]
fn blank_line_is_not_fatal() {
    assert_simulated!(diagnose("blank", Validity::Valid, "blank-line", &[]));
}

#[test]
fn incomplete_line_before_exit_is_quoted() {
    let diagnose =
        |kind, excerpts: &[&str]| diagnose("incomplete-line", Validity::Invalid, kind, excerpts);
    assert_simulated!(
        diagnose("incomplete-line", &["\"src\": \"n0\", \"de"]) + &diagnose("crashed", &[])
    );
}

#[test]
fn missing_newline_explains_the_timeout() {
    let reply = "`{\"src\"";
    let text = init_timeout_description("no-newline-after-init", reply);
    assert!(text.contains("newline") && text.contains(reply), "{text}");

    let attempt = |timeout| {
        // A line is reported once it has been incomplete for a second.
        let recovery = Duration::from_secs(1) + timeout;
        let run =
            unanswered("no-newline", timeout).with(|options| options.recovery = Some(recovery));
        (run.report(), run.files())
    };
    let (report, files) = with_enough_time(SHORT, attempt, |(report, _)| {
        has_violation(report, "incomplete-line")
    });
    let text = description(&report, "incomplete-line");
    assert!(text.contains("newline") && text.contains(reply), "{text}");
    let mut errors = files.history.into_iter().filter_map(|entry| entry.error);
    assert!(errors.any(|(kind, text)| kind == "timeout" && text.contains(reply)));
}

#[test]
fn several_objects_per_line_are_diagnosed() {
    assert_simulated!(diagnose(
        "two-objects",
        Validity::Valid,
        "several-objects-on-a-line",
        &[]
    ));
}

#[test]
#[ignore = "slow"]
fn invalid_utf8_and_nul_are_escaped() {
    assert_simulated!(
        diagnose("invalid-utf8", Validity::Valid, "not-json", &["\u{fffd}"])
            + &diagnose("nul", Validity::Valid, "not-json", &["\\u{0}"])
    );
}

#[test]
fn oversized_line_is_dropped() {
    let report = echo("long-line").report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_snapshot!(description(&report, "line-too-long"));
}

#[test]
#[ignore = "slow"]
fn deeply_nested_json_is_a_malformed_reply() {
    description(&echo("deep").report(), "malformed-reply");
}

#[test]
fn unknown_destination_is_escaped() {
    let kind = "unknown-destination";
    assert_simulated!(diagnose(
        kind,
        Validity::Valid,
        kind,
        &["n99\\u{1b}[31m", "node_ids"]
    ));
}

#[test]
fn forged_source_is_reported_but_delivered() {
    let report = echo("forged-src")
        .nodes(3)
        .one_operation_per_node()
        .report();
    // Any of the nodes may be the first to be reported.
    let node = Regex::new(r"\bn\d\b").unwrap();
    assert_snapshot!(node.replace_all(&description(&report, "forged-src"), "[node]"));
    let delivered = report.metrics.get("net.servers.delivered");
    assert_eq!(delivered.map(swelkie_checkers::Metric::as_f64), Some(3.0));
}

#[test]
#[ignore = "slow"]
fn duplicate_and_misdirected_replies_are_reported() {
    assert_simulated!(
        diagnose("twice", Validity::Valid, "late-reply", &[])
            + &diagnose_unexpected_reply("wrong-client", &["c0", "in_reply_to"])
    );
}

#[test]
fn second_init_ok_is_tolerated_unlike_in_maelstrom() {
    let report = echo("init-twice").report();
    assert_eq!(report.validity, Validity::Valid);
    let summary = swelkie_report::summary::summary(&report, false);
    for expected in [
        "n0 sent a second `init_ok`",
        "Maelstrom may reject this: duplicate-init-ok",
    ] {
        assert!(summary.contains(expected), "{summary}");
    }
}

#[test]
#[ignore = "slow"]
fn bad_replies_state_what_was_expected() {
    let invalid = |mode, kind, excerpts: &[&str]| diagnose(mode, Validity::Invalid, kind, excerpts);
    let output = [
        invalid("wrong-type", "malformed-reply", &["echo_ok", "ehco_ok"]),
        invalid("missing-field", "malformed-reply", &["echo"]),
        diagnose_unexpected_reply("no-reply-to", &["in_reply_to"]),
        invalid("wrong-echo", "mismatch", &["something else"]),
    ];
    assert_simulated!(output.concat());
}

/// Returns the description of an unresponsive node without its stacks, which only Linux provides.
fn stall_description(report: &Report) -> String {
    let text = description(report, "unresponsive");
    text.lines().next().unwrap().to_owned()
}

/// Creates a run whose node is paused from the start until its fifth request times out.
fn paused(mode: &str) -> Run {
    let pause = "[[fault]]\nkind = \"pause\"\ntargets = \"all\"\nat = \"0s\"\n";
    Run::script("echo", "bad.py", &[mode])
        .nodes(1)
        .patient()
        .schedule(pause)
        .with(|options| {
            options.rate = Some(swelkie_engine::Rate::PerSecond(20.0));
            options.rpc_timeout = Some(SHORT);
            options.time_limit = Some(5 * SHORT);
            options.recovery = Some(SHORT);
        })
}

#[test]
fn hang_or_closed_stdout_is_unresponsive() {
    let mut output = String::new();
    for mode in ["hang", "close-stdout"] {
        // The node must answer its first request in time.
        let attempt = |timeout| unanswered(mode, timeout).report();
        let report = with_enough_time(SHORT, attempt, |report| {
            report.metrics.count_of("ops.ok") > 0
                && (mode == "hang" || has_violation(report, "stdout-closed"))
        });
        assert_eq!(
            report.validity,
            Validity::Invalid,
            "{}",
            report_json(&report)
        );
        output += &format!("{mode}: {}\n", stall_description(&report));
        if mode == "close-stdout" {
            output += &description(&report, "stdout-closed");
        }
    }
    assert_snapshot!(redact_timing(&output));
}

/// A partition cannot affect nodes that talk only to a service, as most counters do.
#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn ineffective_partition_excuses_no_failure() {
    let partition = "[[fault]]\nkind = \"partition\"\ntargets = [\"n0\"]\nat = \"0s\"\n";
    let run = echo("wrong-type").nodes(2).schedule(partition);
    let report = run
        .with(|options| {
            options.sim = Some(true);
            options.recovery = Some(Duration::from_secs(3));
        })
        .report();
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert_snapshot!(redact_timing(&description(&report, "never-succeeded")));
}

#[test]
fn paused_node_is_probed_after_the_run() {
    let report = paused("hang").report();
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert_snapshot!(redact_timing(&stall_description(&report)));

    // Recovery ends as soon as the node has answered a request in time.
    let healthy = paused("none").with(|options| options.recovery = Some(PATIENCE));
    let report = healthy.report();
    assert_ne!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert!(
        report
            .anomalies
            .iter()
            .all(|anomaly| anomaly.kind != "unresponsive")
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn late_reply_does_not_mask_a_hang() {
    // The pause ends at the fifth timeout, so the late reply coincides with the next request.
    let run = paused("hang").with(|options| options.sim = Some(true));
    assert_snapshot!(redact_timing(&stall_description(&run.report())));
}

#[test]
fn inherited_pipe_does_not_block_shutdown() {
    assert_simulated!(diagnose(
        "child-holds-pipe",
        Validity::Invalid,
        "crashed",
        &["status 1"]
    ));
}

#[test]
fn nodes_ignoring_eof_and_sigterm_are_killed() {
    let report = echo("ignore-sigterm").report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
}

#[test]
#[ignore = "slow"]
fn stderr_flood_is_drained_to_the_log() {
    let run = echo("stderr-flood");
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(run.bytes("nodes/n0.stderr.log").len(), 6_000_000);
}

#[test]
#[ignore = "slow"]
fn flooding_peers_reports_overload() {
    let run = echo("flood-peers").nodes(2).with(|options| {
        options.queue_limit = Some(20 << 20);
        options.latency = Some(Duration::from_secs(60));
    });
    let report = run.report();
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    let text = description(&report, "overload");
    assert!(text.contains("n0") || text.contains("n1"), "{text}");
}

#[test]
fn slow_reader_gets_a_definite_verdict() {
    let report = echo("slow-reader").report();
    assert_ne!(
        report.validity,
        Validity::Unknown,
        "{}",
        report_json(&report)
    );
}

#[test]
#[ignore = "needs Node.js"]
fn maelstrom_incompatibilities_fail_strict_runs() {
    let run = Run::script("broadcast", "extra_fields.js", &[]).nodes(7);
    let run = run.patient().with(|options| options.strict = Some(true));
    let report = run.report();
    let mut found: Vec<(&str, &str)> = report
        .anomalies
        .iter()
        .map(|anomaly| {
            (
                anomaly.node_name.as_deref().unwrap_or("?"),
                anomaly.kind.as_str(),
            )
        })
        .collect();
    found.sort_unstable();
    let expected = [
        ("n0", "extra-field"),
        ("n1", "invalid-id"),
        ("n2", "invalid-id"),
        ("n3", "extra-field"),
        ("n4", "invalid-id"),
        ("n5", "forged-src"),
        ("n6", "unknown-src"),
    ];
    assert_eq!(found, expected, "{}", report_json(&report));
    let summary = swelkie_report::summary::summary(&report, false);
    assert_snapshot!(
        summary
            .lines()
            .find(|line| line.starts_with("Maelstrom"))
            .expect(&summary)
    );
}

#[test]
fn every_init_timeout_is_reported() {
    // `cat` echoes the request; `sleep` writes nothing at all.
    for (program, args) in [("cat", vec![]), ("sleep", vec!["60"])] {
        let mut run = Run::program("echo", program, args).nodes(20);
        run.options.init_timeout = Some(SHORT);
        assert_eq!(
            run.report_unchecked().headline,
            "init-timeout ×20",
            "{program}"
        );
    }
}
