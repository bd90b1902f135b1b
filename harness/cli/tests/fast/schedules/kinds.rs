//! Injects one fault of each kind from 2 s to 6 s and checks its effect on the run's files.
//!
//! The network crate tests the effect of network faults on individual messages.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::FaultRecord;
use swelkie_engine::Rate;
use swelkie_faults::FaultKind;
use swelkie_store::report::Report;

use super::{LATENCY, execute, simulated};
use crate::common::files::{CONTROL, Message, RunFiles};
use crate::common::report_json;

const START: Duration = Duration::from_secs(2);
const END: Duration = Duration::from_secs(6);

/// Returns the schedule keys that set the targets and intensity of a fault of this kind.
fn keys(kind: FaultKind) -> &'static str {
    match kind {
        FaultKind::Partition | FaultKind::Hold | FaultKind::Reset => r#"targets = ["n0"]"#,
        FaultKind::OneWay => "from = \"n0\"\nto = [\"n1\", \"n2\"]",
        FaultKind::Loss | FaultKind::Duplicate => r#"probability = "30%""#,
        FaultKind::Reorder => "probability = \"30%\"\ndelay = \"100ms\"",
        FaultKind::Latency => r#"latency = "200ms""#,
        FaultKind::Slow => "targets = [\"n0\"]\ndelay = \"100ms\"",
        FaultKind::Bandwidth => r#"bandwidth = "1kB/s""#,
        FaultKind::Kill
        | FaultKind::Stop
        | FaultKind::Pause
        | FaultKind::Restart
        | FaultKind::Power
        | FaultKind::DiskError
        | FaultKind::Corrupt
        | FaultKind::Operator => r#"targets = ["n1"]"#,
        FaultKind::Clock => "targets = [\"n1\"]\nahead = \"5s\"",
    }
}

#[test]
#[ignore = "slow"]
fn every_fault_kind_runs_on_schedule() {
    // The remaining kinds apply only to external programs in simulation, or to nodes with actions.
    for kind in FaultKind::ALL
        .into_iter()
        .filter(|kind| !kind.requires_simulation() && *kind != FaultKind::Operator)
    {
        FaultRun::new(kind);
    }
}

/// A completed run with a single fault.
struct FaultRun {
    report: Report,
    files: RunFiles,
    fault: FaultRecord,
    start: u64,
    end: u64,
}

impl FaultRun {
    fn new(kind: FaultKind) -> FaultRun {
        let extra_keys = keys(kind);
        let duration = if kind == FaultKind::Restart {
            ""
        } else {
            "for = \"4s\""
        };
        let schedule =
            format!("[[fault]]\nkind = \"{kind}\"\nat = \"2s\"\n{duration}\n{extra_keys}\n");
        let run = simulated("flood-retry")
            .schedule(&schedule)
            .with(|options| options.rate = Some(Rate::PerSecond(20.0)));
        let (report, files) = execute(&run);
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{kind}: {}",
            report_json(&report)
        );
        let fault = report.faults[0].clone();
        assert!(fault.affected > 0, "{fault:?}");
        assert!(report.warnings.is_empty(), "{kind}: {:?}", report.warnings);
        let start = files.timestamp(START);
        let end = files.timestamp(END);
        let expected_end = if kind == FaultKind::Restart {
            start
        } else {
            end
        };
        let times = (
            fault.start.map(|time| time.nanos()),
            fault.end.map(|time| time.nanos()),
        );
        assert_eq!(times, (Some(start), Some(expected_end)), "{fault:?}");
        FaultRun {
            report,
            files,
            fault,
            start,
            end,
        }
    }

    fn metric(&self, name: &str) -> u64 {
        self.files.metric(name) as u64
    }

    /// Returns the messages between nodes that are due for delivery while the fault is active.
    fn due(&self) -> Vec<&Message> {
        let due =
            |message: &&Message| (self.start..self.end).contains(&(message.sent_at + LATENCY));
        self.files.gossip().filter(due).collect()
    }
}

#[test]
fn killed_node_restarts_when_fault_ends() {
    for kind in [FaultKind::Kill, FaultKind::Stop] {
        let run = FaultRun::new(kind);
        assert_eq!((run.fault.affected, run.metric("nodes.restarts")), (1, 1));
        let delivered = run.files.delivered_to("n1");
        let next = delivered
            .iter()
            .find(|(time, _)| *time > run.start)
            .map(|(time, message)| (*time, &*message.kind));
        assert_eq!(next, Some((run.end, "init")), "{kind}");
        let missed = run
            .due()
            .into_iter()
            .filter(|message| message.dest == "n1")
            .collect::<Vec<_>>();
        assert!(
            missed.len() > 20 && missed.iter().all(|message| message.drops("node-down") == 1),
            "{kind}"
        );
        assert_eq!(
            run.metric("net.dropped.node-down"),
            missed.len() as u64,
            "{kind}"
        );
        let during_fault = |time: u64| (run.start..run.end).contains(&time);
        let completions = run.files.history.iter().filter(|line| {
            line.node.as_deref() == Some("n1") && during_fault(line.time) && line.kind != "invoke"
        });
        let errors: Vec<_> = completions
            .map(|line| line.error.as_ref().map(|error| &*error.0))
            .collect();
        assert!(
            errors.len() > 10 && errors.iter().all(|error| *error == Some("node-down")),
            "{kind}: {errors:?}"
        );
    }
}

#[test]
fn resumed_node_receives_backlog_in_order() {
    let run = FaultRun::new(FaultKind::Pause);
    assert_eq!(
        (
            run.fault.affected,
            run.metric("nodes.restarts"),
            run.metric("net.dropped")
        ),
        (1, 0, 0)
    );
    let backlog: Vec<u64> = run
        .due()
        .iter()
        .filter(|message| message.dest == "n1")
        .map(|message| message.id)
        .collect();
    let delivered = run.files.delivered_to("n1");
    let delivered: Vec<u64> = delivered
        .iter()
        .filter(|(time, message)| *time == run.end && message.between_nodes())
        .map(|(_, message)| message.id)
        .collect();
    assert_eq!(delivered, backlog);
    assert!(backlog.len() > 20, "{}", backlog.len());
    // The client timeout is longer than the pause, so the client is still waiting.
    let answered = run.files.history.iter().any(|line| {
        line.node.as_deref() == Some("n1") && line.kind == "ok" && line.time == run.end
    });
    assert!(
        answered,
        "n1 should reply to waiting clients when it resumes"
    );
}

#[test]
fn restart_has_no_downtime() {
    let run = FaultRun::new(FaultKind::Restart);
    assert_eq!((run.fault.affected, run.metric("nodes.restarts")), (1, 1));
    let inits = run
        .files
        .delivered_to("n1")
        .iter()
        .filter(|(_, message)| message.kind == "init")
        .map(|(time, _)| *time)
        .collect::<Vec<_>>();
    assert_eq!(inits, [0, run.start]);
    assert_eq!(run.report.metrics.count_of("net.dropped.node-down"), 0);
}

#[test]
fn network_settings_persist_and_replay() {
    let schedule = r#"
        [network]
        latency = "30ms"
        client-latency = "2ms"
        loss = "10%"

        [[network.link]]
        between = ["n0", "n1"]
        latency = "70ms"

        [[network.link]]
        from = "n2"
        to = "clients"
        slow = "5ms"

        [[fault]]
        kind = "slow"
        at = "2s"
        for = "4s"
        targets = "n1"
        delay = "100ms"
    "#;
    let run = simulated("flood-retry").schedule(schedule);
    let (report, files) = execute(&run);
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    let slow = files.timestamp(START)..files.timestamp(END);
    for message in files.messages.values() {
        let endpoints = [&*message.src, &*message.dest];
        let base_latency = match endpoints {
            ["n0", "n1"] | ["n1", "n0"] => 70,
            _ if message.between_nodes() => 30,
            // Control messages from the harness are not subject to client latency.
            [CONTROL, _] | [_, CONTROL] => 0,
            ["n2", _] => 7,
            _ => 2,
        };
        let is_slowed =
            message.between_nodes() && endpoints.contains(&"n1") && slow.contains(&message.sent_at);
        let expected = base_latency + if is_slowed { 100 } else { 0 };
        for time in message.deliveries() {
            assert_eq!(
                (time - message.sent_at) / 1_000_000,
                expected,
                "{message:?}"
            );
        }
    }
    let sent: Vec<&Message> = files.gossip().collect();
    let lost = sent.iter().filter(|message| message.drops("loss") == 1);
    let loss_rate = lost.count() as f64 / sent.len() as f64;
    assert!(
        (0.05..0.15).contains(&loss_rate),
        "{loss_rate} of {}",
        sent.len()
    );
    let after = |message: &&Message| message.sent_at > files.timestamp(Duration::from_secs(10));
    assert!(
        files.messages.values().filter(after).count() > 10,
        "the checked messages should include the final reads"
    );
    let recorded = String::from_utf8(run.bytes("faults.toml")).expect("UTF-8");
    let replay = simulated("flood-retry").schedule(&recorded);
    replay.report();
    assert!(
        run.bytes("messages.jsonl") == replay.bytes("messages.jsonl"),
        "{recorded}"
    );
}
