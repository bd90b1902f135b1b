//! A node that depends on its peers when it starts and when it stops.

use std::time::Duration;

use swelkie_checkers::Validity;

use crate::common::{Run, report_json};

fn simulation(argument: &str, seconds: u64) -> Run {
    Run::script("g-set", "cooperative.py", &[argument])
        .nodes(2)
        .with(|options| {
            options.sim = Some(true);
            options.rate = Some(swelkie_engine::Rate::PerSecond(5.0));
            options.time_limit = Some(Duration::from_secs(seconds));
            options.init_timeout = Some(Duration::from_secs(2));
        })
}

#[test]
#[ignore = "slow"]
fn init_times_out_only_while_the_peers_can_be_reached() {
    let partition = "kind = 'partition', for = '6s'";
    let permanent_kill = "kind = 'kill', forever = true";
    for (argument, fault, validity) in [
        ("wait", partition, Validity::Valid),
        ("hang", partition, Validity::Invalid),
        ("wait", permanent_kill, Validity::Unknown),
    ] {
        let schedule = format!(
            "fault = [
                {{ {fault}, targets = 'n1', at = '0s' }},
                {{ kind = 'kill', targets = 'n0', at = '0s', for = '1s' }},
            ]"
        );
        let report = simulation(argument, 8).schedule(&schedule).report();
        assert_eq!(report.validity, validity, "{}", report_json(&report));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn assertion_at_eof_fails_the_run_and_mentions_the_last_write() {
    let report = simulation("agree", 3).report();
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert!(report.anomalies[0].text.contains("Swelkie's last `add`"));

    assert_eq!(
        simulation("versioned", 3).report().validity,
        Validity::Valid
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn assertion_at_the_last_instant_of_a_run_is_not_one_at_eof() {
    let run = simulation("late-read", 3).with(|options| options.recovery_fixed = Some(true));
    let report = run.report();
    assert_eq!(report.validity, Validity::Invalid);
    assert_eq!(
        report.anomalies[0].time,
        Some(report.milestones.end.nanos())
    );
    assert!(!report.anomalies[0].text.contains("stdin"));
}
