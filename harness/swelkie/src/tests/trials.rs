//! Tests of the reports on which a hunt bases its decision to repeat a run.

use std::time::Duration;

use swelkie_checkers::Class;
use swelkie_search::{Rules, Runner};

use crate::{ExitStatus, Harness, Report, RunSpec, RunSpecBuilder};

fn trial(run: RunSpecBuilder, max_events: u64) -> Report {
    let spec = run.sim(true).no_store().seed(7).build();
    let rules = Rules {
        max_events: Some(max_events),
        ..Rules::default()
    };
    Runner::run(&Harness::default(), &spec, rules, &mut ()).unwrap()
}

#[test]
fn run_with_too_many_events_is_undecided() {
    // This run would lose values if it reached its end.
    let run = RunSpec::builder("broadcast").builtin("broken-never-gossip");
    let report = trial(run, 100);
    assert_eq!(report.exit_status, ExitStatus::Inconclusive);
    assert_eq!(report.run.events.exceeded_limit, Some(100));
    assert_eq!(report.run.events.total, 101);
}

#[test]
fn run_whose_faults_leave_no_time_for_operations_is_unexercised_until_it_is_longer() {
    let run = |seconds| {
        let schedule = "fault = [{ kind = 'kill', targets = 'all', at = '0s', for = '3s' }]";
        RunSpec::builder("echo")
            .builtin("echo")
            .time_limit(Duration::from_secs(seconds))
            .faults(swelkie_faults::parse("faults", schedule).unwrap())
    };

    let short = trial(run(3), 100_000);
    assert_eq!(short.exit_status, ExitStatus::Inconclusive);
    assert!(
        short
            .anomalies
            .iter()
            .all(|each| each.kind.is_unexercised())
    );
    assert_eq!(trial(run(6), 100_000).exit_status, ExitStatus::Success);
}

/// A node that bounces a message off its peer forever, and asserts as it exits that it has
/// converged, which it never has.
const BOUNCER: &str = r#"
    $| = 1;
    while (<STDIN>) {
        my ($me, $from, $id) = (/"dest":"(\w+)"/, /"src":"(\w+)"/, /"msg_id":(\d+)/);
        my $peer = $me eq "n0" ? "n1" : "n0";
        print qq({"src":"$me","dest":"$from","body":{"type":"init_ok","in_reply_to":$id}}\n) if /init/;
        print qq({"src":"$me","dest":"$peer","body":{"type":"ball"}}\n);
    }
    print STDERR qq({"assert":"always","name":"converged","ok":false}\n);
"#;

#[test]
#[ignore = "needs Perl"]
fn assertion_at_the_end_of_a_storm_is_excused() {
    if !swelkie_drivers::traced::is_available() {
        return;
    }
    let run = RunSpec::builder("none")
        .bin("perl")
        .args(["-e", BOUNCER])
        .node_count(2)
        .latency(swelkie_network::Latency::constant(Duration::from_millis(1)))
        .time_limit(Duration::from_secs(1))
        .recovery(Duration::from_secs(100));

    let report = trial(run, 8000);
    assert_eq!(report.exit_status, ExitStatus::Inconclusive);
    assert!(report.milestones.settled.is_some());
    let excused = &report.excused[0];
    assert_eq!(excused.assertion.as_deref(), Some("converged"));
    assert_eq!(excused.class, Class::Convergence);
}
