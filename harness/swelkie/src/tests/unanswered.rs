//! Tests of the warning and the metric for requests that never get a reply.

use std::time::Duration;

use swelkie_analysis::check::{JournalAnalysis, OwnChecks, Requirements, check_run};
use swelkie_checkers::Validity;
use swelkie_engine::EndReason;
use swelkie_store::NEVER_ANSWERING;
use swelkie_store::report::WarningKind;

use super::answering::{
    Checked, MODES, Mode, REQUESTS, Reaction, Request, busy_spec, ignore_if, run, run_members,
    spec, with_fault,
};
use crate::RunSpecBuilder;

impl Checked {
    fn warning(&self) -> Option<&str> {
        let mut warnings = self.result.warnings.iter();
        let warning = warnings.find(|warning| warning.kind == WarningKind::Unanswered)?;
        Some(&warning.text)
    }

    fn never_answering(&self) -> u64 {
        self.result.verdict.metrics.count_of(NEVER_ANSWERING)
    }

    #[track_caller]
    fn assert_warns(&self, parts: &[&str]) {
        let text = self.warning().expect("the run should have the warning");
        for part in parts {
            assert!(text.contains(part), "{part}: {text}");
        }
    }

    #[track_caller]
    fn assert_no_evidence(&self) {
        assert!(!self.run.timed_out.is_empty(), "no request timed out");
        assert_eq!((self.warning(), self.never_answering()), (None, 0));
    }
}

/// Returns a run that is long enough for each client to time out several times.
fn long_spec(workload: &str) -> RunSpecBuilder {
    let spec = spec(workload).rate(if workload == "kafka" { 40.0 } else { 10.0 });
    spec.time_limit(Duration::from_secs(25))
}

fn n1_ignores_adds(request: &Request) -> Reaction {
    ignore_if(request.node == 1 && request.kind == "add")
}

#[test]
fn node_that_never_answers_one_kind_is_valid_with_a_warning() {
    for (workload, kind) in REQUESTS {
        let checked = run(long_spec(workload), Mode::Simulated, move |request| {
            ignore_if(request.node == 1 && request.kind == kind)
        });
        checked.assert_valid();

        let count = checked.run.timed_out.len();
        checked.assert_warns(&[
            &format!("n1 never answered {count} of its {count} `{kind}` request"),
            "although no message was lost",
            &format!(r#""type":"{kind}""#),
        ]);
        assert_eq!(checked.never_answering(), u64::from(count >= 3), "{kind}");
    }
}

#[test]
fn warning_shows_a_request_that_was_ignored_among_answered_ones() {
    for mode in MODES {
        let checked = run(long_spec("g-counter"), mode, |request| {
            ignore_if(request.body["delta"] == 0)
        });
        checked.assert_valid();
        checked.assert_warns(&[r#""delta":0"#, "also left `add` unanswered"]);
        assert_eq!(checked.never_answering(), 0);
    }
}

#[test]
fn commits_that_time_out_are_counted() {
    let checked = run(busy_spec("kafka"), Mode::Simulated, |request| {
        ignore_if(request.node == 1 && request.kind == "commit_offsets")
    });
    let metrics = &checked.result.verdict.metrics;
    assert_eq!(metrics.count_of("ops.ok"), metrics.count_of("ops.count"));
    assert!(metrics.count_of("ops.follow-up.timeout") > 0);
}

#[test]
fn limit_on_the_metric_replaces_the_warning() {
    let mut spec = long_spec("g-counter").build();
    spec.assert = Some(vec![format!("{NEVER_ANSWERING} == 0").into()]);
    let checked = run_members(&spec, Mode::Simulated, n1_ignores_adds);

    checked.assert_finds(Validity::Invalid, "assertion");
    assert!(
        checked.text().contains("n1 never answered"),
        "{}",
        checked.text()
    );
    assert_eq!(checked.warning(), None);
}

#[test]
fn two_ignored_requests_do_not_count_for_the_metric() {
    for (count, expected) in [(2, 0), (3, 1)] {
        let adds = "{ at = '0s', node = 'n1', f = 'add', value = '1' },".repeat(count);
        let schedule =
            format!("operation = [{adds} {{ at = '0s', node = 'n0', f = 'add', value = '1' }}]");
        let faults = swelkie_faults::parse("faults", &schedule).unwrap();
        let spec = spec("g-counter").time_limit(Duration::from_secs(20));
        let checked = run(spec.faults(faults), Mode::Simulated, n1_ignores_adds);
        assert_eq!(checked.run.timed_out.len(), count);
        assert_eq!(checked.never_answering(), expected);
    }
}

#[test]
fn only_timeouts_before_the_first_possible_loss_are_evidence() {
    for fault in [
        "kind = 'partition', targets = 'n0'",
        "kind = 'loss', probability = '100%'",
        "kind = 'pause', targets = 'n2'",
        "kind = 'kill', targets = 'n2'",
    ] {
        let run_with_fault_at = |start: &str| {
            let fault = format!("{fault}, at = '{start}', for = '2s'");
            let spec = with_fault(long_spec("g-counter"), &fault);
            run(spec, Mode::Simulated, n1_ignores_adds)
        };
        run_with_fault_at("4s").assert_no_evidence();
        run_with_fault_at("15s").assert_warns(&["`add` requests that it got before 15."]);
    }

    let lossy = swelkie_faults::parse("faults", "network.loss = '1%'").unwrap();
    let spec = long_spec("g-counter").faults(lossy);
    run(spec, Mode::Simulated, n1_ignores_adds).assert_no_evidence();
}

#[test]
fn holding_and_reordering_lose_nothing() {
    for fault in [
        "kind = 'hold', from = 'clients', to = 'nodes', for = '99ms', every = '100ms'",
        "kind = 'reorder', probability = '50%', delay = '20ms', at = '0s'",
        // The nodes first ping each other after a second.
        "kind = 'partition', targets = 'n0', at = '100ms', for = '100ms'",
    ] {
        let spec = with_fault(long_spec("g-counter"), fault);
        let checked = run(spec, Mode::Simulated, n1_ignores_adds);
        checked.assert_warns(&["although no message was lost"]);
        assert_eq!(checked.never_answering(), 1, "{fault}");
    }
}

#[test]
fn long_hold_may_cost_a_few_requests_but_not_all() {
    let spec = || {
        with_fault(
            long_spec("g-counter"),
            "kind = 'hold', targets = 'n0', at = '3s', for = '4s'",
        )
    };
    let checked = run(spec(), Mode::Simulated, |request| {
        ignore_if(request.node == 1 && (3.0..9.0).contains(&request.time))
    });
    checked.assert_no_evidence();

    run(spec(), Mode::Simulated, n1_ignores_adds).assert_warns(&["n1 never answered"]);
}

#[test]
fn late_replies_are_answers_even_if_the_run_ends_before_the_last() {
    for (workload, kind) in [("g-counter", "add"), ("kafka", "commit_offsets")] {
        for delay in [7.0, 12.0, 20.0] {
            let checked = run(long_spec(workload), Mode::Simulated, move |request| {
                if request.node == 1 && request.kind == kind {
                    Reaction::Delay(delay)
                } else {
                    Reaction::Serve
                }
            });
            checked.assert_no_evidence();
        }
    }
}

#[test]
fn backlog_excuses_a_kind_of_request_that_has_not_had_its_turn() {
    // Each write takes n1 twelve seconds, and its cas requests wait until no write is left.
    let mut busy_until: f64 = 0.0;
    let spec = long_spec("lin-kv").time_limit(Duration::from_secs(60));
    let checked = run(spec, Mode::Simulated, move |request| match request.kind {
        "write" if request.node == 1 => {
            busy_until = busy_until.max(request.time) + 12.0;
            Reaction::Delay(busy_until - request.time)
        }
        "cas" if request.node == 1 => Reaction::Delay(1000.0),
        _ => Reaction::Serve,
    });
    checked.assert_no_evidence();
}

#[test]
fn one_early_late_reply_is_no_backlog() {
    let checked = run(long_spec("g-counter"), Mode::Simulated, |request| {
        if request.node == 1 && request.kind == "read" && request.earlier == 0 {
            Reaction::Delay(5.5)
        } else {
            n1_ignores_adds(request)
        }
    });
    checked.assert_warns(&["n1 never answered"]);
}

#[test]
fn requests_may_be_dropped_before_the_first_election() {
    for serves_reads in [false, true] {
        let checked = run(long_spec("lin-kv"), Mode::Simulated, move |request| {
            ignore_if(request.time < 7.0 && (request.is_register_update() || !serves_reads))
        });
        checked.assert_no_evidence();
    }
}

#[test]
fn warning_does_not_repeat_an_anomaly() {
    let stuck = run(long_spec("g-counter"), Mode::Simulated, |request| {
        ignore_if(request.is_fourth_or_later("add"))
    });
    stuck.assert_finds(Validity::Invalid, "stopped-answering n1");
    stuck.assert_no_evidence();
}

#[test]
fn run_that_was_cut_short_proves_nothing() {
    let Checked { mut run, .. } = run(long_spec("g-counter"), Mode::Simulated, n1_ignores_adds);
    run.end_reason = EndReason::Interrupted { signal: 2 };

    let requirements = Requirements::default();
    let result = check_run(&run, &requirements, &OwnChecks::default(), |_| {
        JournalAnalysis::default()
    });
    Checked { run, result }.assert_no_evidence();
}

/// Returns the behavior of a cluster in which n1 rejects the requests of one `kind` for `seconds`.
fn n1_rejects(kind: &'static str, seconds: f64) -> impl Fn(&Request) -> Reaction {
    move |request| {
        if request.node == 1 && request.kind == kind && request.time < seconds {
            Reaction::Refuse
        } else {
            Reaction::Serve
        }
    }
}

#[test]
fn node_that_rejects_every_update_of_its_own_copy_counts_for_the_metric() {
    for (workload, kind) in [("g-counter", "add"), ("broadcast", "broadcast")] {
        let mut spec = long_spec(workload).build();
        run_members(&spec, Mode::Simulated, n1_rejects(kind, f64::MAX)).assert_valid();

        spec.assert = Some(vec![format!("{NEVER_ANSWERING} == 0").into()]);
        let checked = run_members(&spec, Mode::Simulated, n1_rejects(kind, f64::MAX));
        checked.assert_finds(Validity::Invalid, "assertion");
        for part in ["n1 replied to", "`temporarily-unavailable`"] {
            assert!(checked.text().contains(part), "{}", checked.text());
        }
    }
}

#[test]
fn errors_that_a_correct_node_may_return_do_not_count() {
    let partition = "kind = 'partition', targets = 'n1', at = '0s'";
    let partitioned = with_fault(long_spec("g-counter"), partition);
    for (reason, spec, behavior) in [
        (
            "serves later",
            long_spec("g-counter"),
            n1_rejects("add", 20.0),
        ),
        ("cut off", partitioned, n1_rejects("add", f64::MAX)),
        (
            "follower",
            long_spec("lin-kv"),
            n1_rejects("write", f64::MAX),
        ),
        (
            "owns no log",
            long_spec("kafka"),
            n1_rejects("send", f64::MAX),
        ),
    ] {
        let checked = run(spec, Mode::Simulated, behavior);
        assert!(
            checked.result.verdict.metrics.count_of("ops.fail") >= 3,
            "{reason}"
        );
        assert_eq!(checked.never_answering(), 0, "{reason}");
    }
}

#[test]
fn late_reply_among_errors_may_have_been_a_success() {
    let checked = run(long_spec("g-counter"), Mode::Simulated, |request| {
        match (request.node, request.kind, request.earlier) {
            (1, "add", 0) => Reaction::Delay(6.0),
            (1, "add", _) => Reaction::Refuse,
            _ => Reaction::Serve,
        }
    });
    checked.assert_no_evidence();
}

#[test]
fn short_run_waits_for_a_node_that_is_not_ready() {
    for mode in MODES {
        for (ready_at, expected) in [(9.0, 0), (f64::MAX, 1)] {
            let short = spec("g-counter")
                .rate(100.0)
                .time_limit(Duration::from_secs(2));
            let checked = run(short, mode, n1_rejects("add", ready_at));
            checked.assert_valid();
            assert_eq!(checked.never_answering(), expected, "{ready_at}");
        }
    }
}

#[test]
fn node_that_alternates_between_errors_and_silence_counts_too() {
    let short = spec("g-counter")
        .rate(100.0)
        .time_limit(Duration::from_secs(2));
    let checked = run(short, Mode::Simulated, |request| {
        match (request.node, request.kind, request.earlier % 2) {
            (1, "add", 0) => Reaction::Refuse,
            (1, "add", _) => Reaction::Ignore,
            _ => Reaction::Serve,
        }
    });
    assert_eq!(checked.never_answering(), 1);
}
