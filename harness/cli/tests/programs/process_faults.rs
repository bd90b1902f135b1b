//! Tests of per-fault `wipe`, of clocks that are behind or slow, and of the timing of kills.

use std::time::Duration;

use serde_json::Value;
use swelkie_checkers::Validity::{Invalid, Valid};

use crate::common::Run;

const KILL_ON_SEND: &str = "[[fault]]\nkind = 'kill'\ntargets = 'sender'\nfor = '1s'\n";

#[test]
fn wipe_applies_to_one_fault() {
    let fault = |kind: &str, at: u32, keys: &str| {
        let duration = if kind == "restart" { "" } else { "for = '1s'" };
        format!("[[fault]]\nkind = '{kind}'\ntargets = 'n0'\nat = '{at}s'\n{duration}\n{keys}\n")
    };
    let wipe_then_kill = fault("kill", 0, "wipe = true") + &fault("kill", 10, "");
    for (schedule, flag, validity) in [
        (fault("kill", 10, ""), false, Valid),
        (fault("kill", 10, ""), true, Invalid),
        (fault("kill", 10, "wipe = false"), true, Valid),
        (fault("kill", 10, "wipe = true"), false, Invalid),
        (fault("stop", 10, "wipe = true"), false, Invalid),
        (fault("restart", 10, "wipe = true"), false, Invalid),
        (wipe_then_kill, false, Valid),
    ] {
        let run = || {
            let run = Run::sim("g-counter", "g-counter").nodes(1);
            run.with(|options| options.wipe = Some(flag))
        };
        let original = run().schedule(&schedule);
        assert_eq!(original.report().validity, validity, "{schedule}");
        let recorded = String::from_utf8(original.bytes("faults.toml")).unwrap();
        assert_eq!(run().schedule(&recorded).report().validity, validity);
    }
}

#[test]
fn builtin_node_dies_between_two_messages() {
    let schedule = format!("{KILL_ON_SEND}on = {{ sent = {{}}, from = 'nodes', to = 'nodes' }}");
    let run = Run::sim("broadcast", "flood")
        .nodes(4)
        .schedule(&schedule)
        // The whole flood then has the time of the fault.
        .with(|options| options.latency = Some(Duration::ZERO));
    let start = run.report().faults[0].start.unwrap();
    let journal = String::from_utf8(run.bytes("messages.jsonl")).unwrap();
    let is_node = |name: &Value| name.as_str().is_some_and(|name| name.starts_with('n'));
    let senders: Vec<Value> = (journal.lines())
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter(|record| record["time"] == start.nanos())
        .filter(|record| is_node(&record["src"]) && is_node(&record["dest"]))
        .map(|record| record["src"].clone())
        .collect();
    // The first sender has at least two neighbors, and the neighbor that it reached forwards.
    assert!(
        senders.len() > 1 && !senders[1..].contains(&senders[0]),
        "{senders:?}"
    );
}

mod traced {
    use super::*;

    #[test]
    #[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
    fn init_timeout_waits_for_a_fault_between_the_node_and_its_service() {
        let schedule = "fault = [
            { kind = 'hold', from = 'lin-kv', at = '0s', for = '3s' },
            { kind = 'restart', targets = 'n0', at = '100ms' },
        ]";
        let run = Run::script("unique-ids", "id_blocks.py", &[]).with(|options| {
            options.sim = Some(true);
            options.time_limit = Some(Duration::from_secs(5));
            options.init_timeout = Some(Duration::from_secs(1));
        });
        run.nodes(1).schedule(schedule).report().assert_valid();
    }

    fn simulated(workload: &str, script: &str, args: &[&str]) -> Run {
        Run::script(workload, script, args)
            .nodes(1)
            .with(|options| {
                options.sim = Some(true);
                options.time_limit = Some(Duration::from_secs(8));
            })
    }

    #[test]
    #[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
    fn kill_precedes_next_system_call() {
        let schedule = format!("{KILL_ON_SEND}on = {{ sent = {{ type = 'add_ok' }} }}");
        for argument in ["stdout", "dup"] {
            let report = simulated("g-set", "late_store.py", &[argument])
                .schedule(&schedule)
                .report();
            assert_eq!(report.headline, "lost", "{argument}");
        }
    }

    /// Returns the seconds that passed on the wall and monotonic clocks during each sleep.
    fn sleeps(keys: &str) -> Vec<[f64; 2]> {
        let fault = "[[fault]]\nkind = 'clock'\ntargets = 'n0'\nat = '1500ms'\nfor = '4s'";
        let run = simulated("none", "clocks.py", &[]).schedule(&format!("{fault}\n{keys}"));
        let run = run.with(|options| {
            options.time_limit = Some(Duration::from_millis(7_500));
            options.shutdown_timeout = Some(Duration::from_millis(200));
            options.recovery = Some(Duration::ZERO);
        });
        run.report();
        let log = String::from_utf8(run.bytes("nodes/n0.stderr.log")).unwrap();
        let times: Vec<f64> = log
            .split_whitespace()
            .map(|time| time.parse().unwrap())
            .collect();
        let steps = times.windows(4).step_by(2);
        steps
            .map(|times| [times[2] - times[0], times[3] - times[1]].map(f64::round))
            .collect()
    }

    #[test]
    #[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
    fn behind_steps_only_the_wall_clock() {
        // After the time limit, the run waits for twice the step.
        let mut expected = [[1.0, 1.0]; 17];
        expected[1] = [-4.0, 1.0];
        expected[5] = [6.0, 1.0];
        assert_eq!(sleeps("behind = '5s'"), expected);
    }

    #[test]
    #[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
    fn slow_clock_delays_timers() {
        assert_eq!(sleeps("drift = '-50%'"), [[1.0, 1.0]; 5]);
    }

    #[test]
    #[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
    fn clock_keeps_its_drift_across_a_restart() {
        // The node last logs at 1 s, and restarts at 6 s. Its clocks drift for 4 s in between.
        let kill = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '1600ms'\nfor = '4400ms'";
        for (drift, gap) in [("50%", 7.0), ("-50%", 3.0)] {
            let steps = sleeps(&format!("drift = '{drift}'\n{kill}"));
            assert_eq!(steps[..3], [[1.0; 2], [gap; 2], [1.0; 2]], "{drift}");
        }
    }
}
