use std::collections::BTreeSet;

use clap::Parser as _;
use swelkie_faults::{Action, ProcessFault};

use super::*;
use crate::{Cli, Command};
use swelkie::plan::Plan;

const PROGRAM: &str = "-w lin-kv --bin /bin/cat";

/// Ends the test on platforms that cannot plan the simulation of a program.
macro_rules! require_tracer {
    () => {
        if !swelkie_drivers::traced::is_available() {
            return;
        }
    };
}

fn flags(line: &str) -> TestOptions {
    match Cli::parse_from(format!("swelkie test {line}").split(' ')).command {
        Command::Test(test) => test.options,
        _ => unreachable!(),
    }
}

fn profile(millis: u64) -> Profile {
    Profile {
        time_scale: Duration::from_millis(millis),
        peer_messages: [("vote".into(), 2), ("append".into(), 400)].into(),
        replies: [("write_ok".into(), 30)].into(),
        has_peer_traffic: true,
        ..Profile::default()
    }
}

/// Plans the swarm runs of the first `seeds` seeds.
fn plans(line: &str, millis: u64, seeds: u64) -> Vec<Plan> {
    let plan = |seed| {
        let drawn = draw(Stage::Swarm, seed, &profile(millis), &flags(line));
        let plan = drawn.resolve(seed).unwrap().plan();
        plan.unwrap_or_else(|error| panic!("{line}: {error}\n{:?}", drawn.schedule))
    };
    (0..seeds).map(plan).collect()
}

fn kinds(plan: &Plan) -> BTreeSet<String> {
    let faults = plan.fault_plan.schedule.faults.iter();
    faults.map(|fault| fault.scope.action.to_string()).collect()
}

#[test]
fn seed_determines_the_run() {
    require_tracer!();
    let schedules = || {
        plans(PROGRAM, 200, 20)
            .into_iter()
            .map(|plan| plan.schedule_toml)
    };
    assert!(schedules().eq(schedules()));
}

#[test]
fn runs_vary_and_cover_every_kind() {
    require_tracer!();
    let plans = plans(PROGRAM, 200, 150);
    let subsets: BTreeSet<_> = plans.iter().map(kinds).collect();
    assert!(subsets.len() > 50, "{subsets:?}");
    // One-way partitions count as partitions.
    let covered: BTreeSet<_> = subsets.iter().flatten().collect();
    assert_eq!(
        covered.len(),
        FaultKind::ALL.len() - OPT_IN_KINDS.len() - 1,
        "{covered:?}"
    );
    let count = |test: fn(&Plan) -> bool| plans.iter().filter(|plan| test(plan)).count();
    assert!((110..150).contains(&count(|plan| plan.options.nodes.len() == 3)));
    assert!((1..40).contains(&count(|plan| plan.options.explore)));
    assert!((90..140).contains(&count(|plan| plan.schedule_toml.contains("\"vote\""))));
    let faults = plans
        .iter()
        .flat_map(|plan| &plan.fault_plan.schedule.faults);
    assert!(faults.filter_map(|fault| fault.duration).max() > Some(Duration::from_secs(15)));
}

#[test]
fn runs_stay_within_what_nodes_may_assume() {
    require_tracer!();
    for plan in plans(PROGRAM, 200, 150) {
        let (options, mut total_drift) = (&plan.options, 0.0);
        assert!(options.latency.mean <= Duration::from_millis(25));
        assert!(options.recovery.timeout > 2 * options.time_limit);
        assert!(!options.engine.wipe && !plan.schedule_toml.contains("wipe"));
        for fault in &plan.fault_plan.schedule.faults {
            let reactive = &fault.reactive;
            assert!(reactive.optional || reactive.on.is_none(), "{fault:?}");
            if let Action::Process { fault, .. } = fault.action
                && let ProcessFault::Clock { drift, .. } = fault
            {
                total_drift += drift.abs() * reactive.times() as f64;
            }
        }
        assert!(total_drift <= 0.05, "{}", plan.schedule_toml);
    }
}

#[test]
fn times_follow_the_time_scale() {
    require_tracer!();
    for (fast, slow) in plans(PROGRAM, 200, 20).iter().zip(plans(PROGRAM, 2000, 20)) {
        let ratio = (slow.options.time_limit).div_duration_f64(fast.options.time_limit);
        assert!((9.9..10.1).contains(&ratio), "{ratio}");
        assert_eq!(slow.summary.faults, fast.summary.faults);
        assert_eq!(slow.options.rpc_timeout, Some(Duration::from_secs(10)));
    }
}

#[test]
fn given_flags_are_kept() {
    require_tracer!();
    let line = format!("{PROGRAM} --nodes a,b,c,d --time-limit 7 --rate 3 --nemesis pause,hold");
    for plan in plans(&line, 200, 30) {
        let summary = &plan.summary;
        assert_eq!(summary.nodes, ["a", "b", "c", "d"]);
        assert_eq!((summary.time_limit_s, summary.rate), (7.0, Some(3.0)));
        assert!(kinds(&plan).is_subset(&["pause".into(), "hold".into()].into()));
        assert!(summary.faults > 0);
    }
}

#[test]
fn every_draw_can_be_planned() {
    require_tracer!();
    let every_kind = FaultKind::ALL.map(FaultKind::name).join(",");
    for line in [
        "-w broadcast --builtin flood",
        "-w broadcast --bin /bin/cat --node-count 1",
        "-w kafka --bin /bin/cat --node-count 2",
        "-w echo --bin /bin/cat --time-limit 0 --rate 0",
        &format!("{PROGRAM} --nemesis {every_kind}"),
    ] {
        plans(line, 50, 100);
    }
}
