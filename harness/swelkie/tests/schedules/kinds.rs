//! Every kind acts: one fault of it from 2 s to 6 s, and what shows in the files. What faults
//! between nodes do to a message is proved where the network is.

use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::FaultRecord;
use swelkie_network::faults::FaultKind;
use swelkie_store::report::Report;

use super::{LATENCY, carry_out, simulated};
use crate::common::files::{CONTROL, Files, Message};
use crate::common::story;

const BEGIN: Duration = Duration::from_secs(2);
const END: Duration = Duration::from_secs(6);

/// Where a fault of each kind acts here, and how much.
fn keys(kind: FaultKind) -> &'static str {
    match kind {
        FaultKind::Partition | FaultKind::Hold => r#"targets = ["n0"]"#,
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
        | FaultKind::Power => r#"targets = ["n1"]"#,
        FaultKind::Clock => "targets = [\"n1\"]\nahead = \"5s\"",
    }
}

#[test]
fn every_kind_of_fault_acts_begins_and_ends_as_planned() {
    // The others are for programs.
    for kind in FaultKind::ALL
        .into_iter()
        .filter(|kind| !kind.requires_simulation())
    {
        Acted::new(kind);
    }
}

/// A run with one fault.
struct Acted {
    report: Report,
    files: Files,
    fault: FaultRecord,
    begin: u64,
    end: u64,
}

impl Acted {
    fn new(kind: FaultKind) -> Acted {
        let more = keys(kind);
        let lasts = if kind == FaultKind::Restart {
            ""
        } else {
            "for = \"4s\""
        };
        let schedule = format!("[[fault]]\nkind = \"{kind}\"\nat = \"2s\"\n{lasts}\n{more}\n");
        let run = simulated("flood-retry").schedule(&schedule);
        let (report, files) = carry_out(&run);
        assert_eq!(
            report.validity,
            Validity::Valid,
            "{kind}: {}",
            story(&report)
        );
        let fault = report.faults[0].clone();
        assert!(fault.affected > 0, "{fault:?}");
        assert!(report.warnings.is_empty(), "{kind}: {:?}", report.warnings);
        let (begin, end) = (files.at(BEGIN), files.at(END));
        let ended = if kind == FaultKind::Restart {
            begin
        } else {
            end
        };
        let times = (
            fault.start.map(|at| at.nanos()),
            fault.end.map(|at| at.nanos()),
        );
        assert_eq!(times, (Some(begin), Some(ended)), "{fault:?}");
        Acted {
            report,
            files,
            fault,
            begin,
            end,
        }
    }

    fn figure(&self, name: &str) -> u64 {
        self.files.figure(name) as u64
    }

    /// Messages between nodes that are due while it lasts, 20 ms after they were sent.
    fn due(&self) -> Vec<&Message> {
        let due = |message: &&Message| (self.begin..self.end).contains(&(message.at + LATENCY));
        self.files.gossip().filter(due).collect()
    }
}

#[test]
fn a_killed_or_stopped_node_is_down_until_the_end_and_then_starts_again() {
    for kind in [FaultKind::Kill, FaultKind::Stop] {
        let acted = Acted::new(kind);
        assert_eq!(
            (acted.fault.affected, acted.figure("nodes.restarts")),
            (1, 1)
        );
        let heard = acted.files.delivered_to("n1");
        let next = heard
            .iter()
            .find(|(at, _)| *at > acted.begin)
            .map(|(at, message)| (*at, &*message.kind));
        assert_eq!(next, Some((acted.end, "init")), "{kind}");
        let missed = acted
            .due()
            .into_iter()
            .filter(|message| message.dest == "n1")
            .collect::<Vec<_>>();
        assert!(
            missed.len() > 20 && missed.iter().all(|message| message.drops("node-down") == 1),
            "{kind}"
        );
        assert_eq!(
            acted.figure("net.dropped.node-down"),
            missed.len() as u64,
            "{kind}"
        );
        let meanwhile = |time: u64| (acted.begin..acted.end).contains(&time);
        let asked = acted.files.lines.iter().filter(|line| {
            line.node.as_deref() == Some("n1") && meanwhile(line.time) && line.kind != "invoke"
        });
        let ends: Vec<_> = asked
            .map(|line| line.error.as_ref().map(|error| &*error.0))
            .collect();
        assert!(
            ends.len() > 10 && ends.iter().all(|error| *error == Some("node-down")),
            "{kind}: {ends:?}"
        );
    }
}

#[test]
fn a_paused_node_hears_and_says_nothing_and_then_everything_in_order() {
    let acted = Acted::new(FaultKind::Pause);
    assert_eq!(
        (
            acted.fault.affected,
            acted.figure("nodes.restarts"),
            acted.figure("net.dropped")
        ),
        (1, 0, 0)
    );
    let waited: Vec<u64> = acted
        .due()
        .iter()
        .filter(|message| message.dest == "n1")
        .map(|message| message.id)
        .collect();
    let heard = acted.files.delivered_to("n1");
    let heard: Vec<u64> = heard
        .iter()
        .filter(|(at, message)| *at == acted.end && message.between_nodes())
        .map(|(_, message)| message.id)
        .collect();
    assert_eq!(heard, waited);
    assert!(waited.len() > 20, "{}", waited.len());
    // A client of a paused node waits for its time-out, longer than the pause.
    let answered = acted.files.lines.iter().any(|line| {
        line.node.as_deref() == Some("n1") && line.kind == "ok" && line.time == acted.end
    });
    assert!(answered, "who waited is answered when it resumes");
}

#[test]
fn a_restarted_node_is_up_again_at_once() {
    let acted = Acted::new(FaultKind::Restart);
    assert_eq!(
        (acted.fault.affected, acted.figure("nodes.restarts")),
        (1, 1)
    );
    let inits = acted
        .files
        .delivered_to("n1")
        .iter()
        .filter(|(_, message)| message.kind == "init")
        .map(|(at, _)| *at)
        .collect::<Vec<_>>();
    assert_eq!(inits, [0, acted.begin]);
    assert_eq!(acted.report.metrics.get("net.dropped.node-down"), None);
}

#[test]
fn what_the_network_is_like_all_the_time_holds_until_the_last_read_and_runs_again() {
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
    let (report, files) = carry_out(&run);
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    let slow = files.at(BEGIN)..files.at(END);
    for message in files.messages.values() {
        let ends = [&*message.src, &*message.dest];
        let usual = match ends {
            ["n0", "n1"] | ["n1", "n0"] => 70,
            _ if message.between_nodes() => 30,
            // The harness itself speaks to nodes at once, whatever clients meet.
            [CONTROL, _] | [_, CONTROL] => 0,
            ["n2", _] => 7,
            _ => 2,
        };
        let late = message.between_nodes() && ends.contains(&"n1") && slow.contains(&message.at);
        let expected = usual + if late { 100 } else { 0 };
        for at in message.deliveries() {
            assert_eq!((at - message.at) / 1_000_000, expected, "{message:?}");
        }
    }
    let sent: Vec<&Message> = files.gossip().collect();
    let lost = sent.iter().filter(|message| message.drops("loss") == 1);
    let share = lost.count() as f64 / sent.len() as f64;
    assert!((0.05..0.15).contains(&share), "{share} of {}", sent.len());
    let after = |message: &&Message| message.at > files.at(Duration::from_secs(10));
    assert!(
        files.messages.values().filter(after).count() > 10,
        "final reads are among them"
    );
    let happened = String::from_utf8(run.bytes("faults.toml")).expect("text");
    let again = simulated("flood-retry").schedule(&happened);
    again.report();
    assert!(
        run.bytes("messages.jsonl") == again.bytes("messages.jsonl"),
        "{happened}"
    );
}
