//! Misbehaving node processes. Each must produce one clear diagnostic, and the run must end in
//! bounded time, write its results and leave no process behind.

use std::time::Duration;

use insta::assert_snapshot;
use regex_lite::Regex;
use swelkie_checkers::Validity;
use swelkie_drivers::traced;
use swelkie_store::report::Report;

use crate::common::{Run, redact, report_json};

/// Compares the results of [`diagnose`] with a snapshot, if they come from simulations.
macro_rules! assert_simulated {
    ($text:expr) => {{
        let text = $text;
        if traced::is_available() {
            assert_snapshot!(text);
        }
    }};
}

fn echo(mode: &str) -> Run {
    Run::script("echo", "bad.py", &[mode])
        .nodes(1)
        .with(|options| {
            options.rate = Some(swelkie_engine::Rate::PerSecond(20.0));
            options.init_timeout = Some(Duration::from_secs(5));
            options.rpc_timeout = Some(Duration::from_millis(500));
        })
}

/// Like [`echo`], for a node that writes megabytes before it replies. A busy machine must not turn
/// that into a timeout.
fn slow_echo(mode: &str) -> Run {
    echo(mode).with(|options| {
        options.rpc_timeout = Some(Duration::from_secs(60));
        options.recovery = Some(Duration::from_secs(60));
    })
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
    diagnose_with(echo, mode, validity, kind, excerpts)
}

/// Like [`diagnose`], with the runs that `new_run` creates for the mode.
fn diagnose_with(
    new_run: fn(&str) -> Run,
    mode: &str,
    validity: Validity,
    kind: &str,
    excerpts: &[&str],
) -> String {
    let run = |sim| {
        let report = new_run(mode)
            .with(|options| options.sim = Some(sim))
            .report();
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
    assert_simulated!(diagnose_with(
        slow_echo,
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
    // Leave Python enough time to start and write the stderr line that the diagnostic quotes.
    let run =
        echo("ignore-init").with(|options| options.init_timeout = Some(Duration::from_secs(3)));
    let report = run.report();
    assert_eq!(
        (report.validity, report.exit_status.code()),
        (Validity::Invalid, 1)
    );
    assert_snapshot!(description(&report, "init-timeout"));
}

#[test]
fn wrong_init_replies_are_quoted() {
    let rejected =
        |mode, excerpts: &[&str]| diagnose(mode, Validity::Invalid, "init-rejected", excerpts);
    let mut output = rejected("wrong-init", &["hello_ok", "init_ok"]);
    output += &rejected("error-init", &["no disk"]);
    output += &rejected("unrelated-init", &["n0", "in_reply_to"]);
    let run = echo("dict-init").with(|options| options.init_timeout = Some(Duration::from_secs(2)));
    output += &format!("dict-init: {}", description(&run.report(), "init-timeout"));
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
    let run = echo("no-newline-after-init");
    let run = run.with(|options| options.init_timeout = Some(Duration::from_secs(2)));
    let text = description(&run.report(), "init-timeout");
    assert!(text.contains("newline") && text.contains(reply), "{text}");

    let run = echo("no-newline").with(|options| options.time_limit = Some(Duration::from_secs(2)));
    let text = description(&run.report(), "incomplete-line");
    assert!(text.contains("newline") && text.contains(reply), "{text}");
    let mut errors = run
        .files()
        .history
        .into_iter()
        .filter_map(|entry| entry.error);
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
fn invalid_utf8_and_nul_are_escaped() {
    assert_simulated!(
        diagnose("invalid-utf8", Validity::Valid, "not-json", &["\u{fffd}"])
            + &diagnose("nul", Validity::Valid, "not-json", &["\\u{0}"])
    );
}

#[test]
fn oversized_line_is_dropped() {
    let report = slow_echo("long-line").report();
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
    let report = echo("forged-src").nodes(3).report();
    // Any of the nodes may be the first to be reported.
    let node = Regex::new(r"\bn\d\b").unwrap();
    assert_snapshot!(node.replace_all(&description(&report, "forged-src"), "[node]"));
    let delivered = report.metrics.get("net.servers.delivered");
    assert_eq!(delivered.map(swelkie_checkers::Metric::as_f64), Some(3.0));
}

#[test]
fn duplicate_and_misdirected_replies_are_reported() {
    assert_simulated!(
        diagnose("twice", Validity::Valid, "late-reply", &[])
            + &diagnose(
                "wrong-client",
                Validity::Invalid,
                "unexpected-reply",
                &["c0", "in_reply_to"]
            )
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
fn bad_replies_state_what_was_expected() {
    let cases: [(&str, &str, &[&str]); 4] = [
        ("wrong-type", "malformed-reply", &["echo_ok", "ehco_ok"]),
        ("missing-field", "malformed-reply", &["echo"]),
        ("no-reply-to", "unexpected-reply", &["in_reply_to"]),
        ("wrong-echo", "mismatch", &["something else"]),
    ];
    let output =
        cases.map(|(mode, kind, excerpts)| diagnose(mode, Validity::Invalid, kind, excerpts));
    assert_simulated!(output.concat());
}

/// Returns the description of an unresponsive node without its stacks, which only Linux provides.
fn stall_description(report: &Report) -> String {
    let text = description(report, "unresponsive");
    text.lines().next().unwrap().to_owned()
}

/// Creates a run in which many requests can time out after the second echo.
fn short_timeout(mode: &str) -> Run {
    echo(mode).with(|options| {
        options.rpc_timeout = Some(Duration::from_millis(200));
        options.time_limit = Some(Duration::from_secs(2));
    })
}

#[test]
fn hang_or_closed_stdout_is_unresponsive() {
    let mut output = String::new();
    for mode in ["hang", "close-stdout"] {
        let report = short_timeout(mode).report();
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
    let report = run.with(|options| options.sim = Some(true)).report();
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
    let paused = |mode| {
        let run = short_timeout(mode)
            .schedule("[[fault]]\nkind = \"pause\"\ntargets = \"all\"\nat = \"0s\"\n");
        run.with(|options| options.time_limit = Some(Duration::from_secs(1)))
            .report()
    };
    let report = paused("hang");
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert_snapshot!(redact_timing(&stall_description(&report)));
    let report = paused("none");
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
    let pause = "[[fault]]\nkind = \"pause\"\ntargets = \"all\"\nat = \"0s\"\n";
    let run = short_timeout("hang").schedule(pause).with(|options| {
        options.sim = Some(true);
        options.time_limit = Some(Duration::from_secs(1));
    });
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
fn stderr_flood_is_drained_to_the_log() {
    let run = slow_echo("stderr-flood");
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(run.bytes("nodes/n0.stderr.log").len(), 6_000_000);
}

#[test]
fn flooding_peers_reports_overload() {
    let run = echo("flood-peers").nodes(2).with(|options| {
        options.queue_limit = Some(20 << 20);
        options.time_limit = Some(Duration::from_secs(20));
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
    let run = run.with(|options| {
        options.strict = Some(true);
        // Seven interpreters start at once, perhaps on a busy machine.
        options.init_timeout = Some(Duration::from_secs(120));
    });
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
        run.options.init_timeout = Some(Duration::from_millis(200));
        assert_eq!(
            run.report_unchecked().headline,
            "init-timeout ×20",
            "{program}"
        );
    }
}
