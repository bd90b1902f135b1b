use std::collections::BTreeSet;

use swelkie_faults::{Action, ProcessFault};

use super::*;
use crate::plan::Plan;

fn program(workload: &str) -> swelkie_spec::RunSpecBuilder {
    RunSpec::builder(workload).bin("/bin/cat").sim(true)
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

/// Plans the swarm runs of the first `seeds` seeds, for a node with a time scale of `millis`.
fn plans_of(given: &RunSpec, millis: u64, seeds: u64) -> Vec<Plan> {
    let profile = &profile(millis);
    let swarm = Swarm { given, profile };
    (0..seeds)
        .map(|seed| swarm.draw(Stage::Swarm, seed).spec)
        .map(|spec| Plan::new(&spec).unwrap_or_else(|error| panic!("{error}\n{spec:?}")))
        .collect()
}

fn plans(millis: u64, seeds: u64) -> Vec<Plan> {
    plans_of(&program("lin-kv").build(), millis, seeds)
}

fn kinds(plan: &Plan) -> BTreeSet<FaultKind> {
    let faults = plan.schedule().faults.iter();
    faults.map(|fault| fault.scope.action).collect()
}

fn count(plans: &[Plan], predicate: fn(&Plan) -> bool) -> usize {
    plans.iter().filter(|plan| predicate(plan)).count()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn seed_determines_the_run() {
    for (first, second) in plans(200, 20).iter().zip(plans(200, 20)) {
        assert_eq!(first.spec(), second.spec());
        assert_eq!(first.schedule_toml(), second.schedule_toml());
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn runs_vary_and_cover_every_kind() {
    let plans = plans(200, 150);
    let subsets: BTreeSet<_> = plans.iter().map(kinds).collect();
    assert!(subsets.len() > 50, "{subsets:?}");
    let covered: BTreeSet<_> = subsets.iter().flatten().collect();
    assert_eq!(
        covered.len(),
        FaultKind::ALL
            .into_iter()
            .filter(|kind| !is_opt_in(*kind))
            .count(),
        "{covered:?}"
    );

    assert!((110..150).contains(&count(&plans, |plan| plan.spec().nodes().len() == 3)));
    assert!((1..40).contains(&count(&plans, |plan| plan.spec().explore())));
    let react_to_votes = count(&plans, |plan| plan.schedule_toml().contains("\"vote\""));
    assert!((90..140).contains(&react_to_votes));

    let faults = plans.iter().flat_map(|plan| &plan.schedule().faults);
    assert!(faults.filter_map(|fault| fault.duration).max() > Some(Duration::from_secs(15)));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn runs_stay_within_what_nodes_may_assume() {
    for plan in plans(200, 150) {
        let spec = plan.spec();
        assert!(spec.latency().mean <= Duration::from_millis(25));
        assert!(spec.recovery().timeout > 2 * spec.time_limit());
        assert!(spec.wipe.is_none() && !plan.schedule_toml().contains("wipe"));

        let mut total_drift = 0.0;
        for fault in &plan.schedule().faults {
            let reactive = &fault.reactive;
            assert!(reactive.optional || reactive.on.is_none(), "{fault:?}");
            if let Action::Process { fault, .. } = fault.action
                && let ProcessFault::Clock { drift, .. } = fault
            {
                total_drift += drift.abs() * reactive.times() as f64;
            }
        }
        assert!(total_drift <= 0.05, "{}", plan.schedule_toml());
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn times_follow_the_time_scale() {
    for (fast, slow) in plans(200, 20).iter().zip(plans(2000, 20)) {
        let ratio = slow
            .spec()
            .time_limit()
            .div_duration_f64(fast.spec().time_limit());
        assert!((9.9..10.1).contains(&ratio), "{ratio}");
        assert_eq!(slow.schedule().faults.len(), fast.schedule().faults.len());
        assert_eq!(slow.spec().rpc_timeout, Some(Duration::from_secs(10)));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn given_options_are_kept() {
    let allowed = [FaultKind::Pause, FaultKind::Hold];
    let time_limit = Duration::from_secs(7);
    let mut given = program("lin-kv")
        .time_limit(time_limit)
        .rate(3.0)
        .nemesis(allowed)
        .build();
    given.set_nodes(["a", "b", "c", "d"].map(String::from).to_vec());

    for plan in plans_of(&given, 200, 30) {
        let spec = plan.spec();
        assert_eq!(spec.nodes(), ["a", "b", "c", "d"]);
        assert_eq!(spec.time_limit(), time_limit);
        assert_eq!(spec.rate(), Rate::PerSecond(3.0));
        assert!(kinds(&plan).is_subset(&allowed.into()));
        assert!(!plan.schedule().faults.is_empty());
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn every_draw_can_be_planned() {
    for given in [
        RunSpec::builder("broadcast").builtin("flood").sim(true),
        program("broadcast").node_count(1),
        program("kafka").node_count(2),
        program("echo").time_limit(Duration::ZERO).rate(0.0),
        program("lin-kv").nemesis(FaultKind::ALL),
    ] {
        plans_of(&given.build(), 50, 100);
    }
}

#[test]
fn fifo_rules_out_duplication_and_reordering() {
    let given = &program("lin-kv").fifo().build();
    let profile = &profile(200);
    for seed in 0..50 {
        let draw = Swarm { given, profile }.draw(Stage::Swarm, seed);
        assert!(draw.spec.fifo());
        assert!(!draw.kinds.contains(&FaultKind::Duplicate));
        assert!(!draw.kinds.contains(&FaultKind::Reorder));
    }
}

#[test]
fn services_get_faults_only_if_they_are_used_and_the_kinds_allow_it() {
    let builtin = || RunSpec::builder("lin-kv").builtin("lin-kv-proxy").sim(true);
    for (given, services, is_expected) in [
        (builtin(), vec!["lin-kv"], true),
        (builtin().node_count(1), vec!["lin-kv", "lin-tso"], true),
        (builtin().nemesis([FaultKind::Loss]), vec!["lin-kv"], true),
        (
            builtin().nemesis([FaultKind::Partition]),
            vec!["lin-kv"],
            false,
        ),
        (builtin(), vec![], false),
    ] {
        let given = &given.build();
        let profile = &Profile {
            services: services.into_iter().map(String::from).collect(),
            ..profile(200)
        };

        let mut count = 0;
        for seed in 0..20 {
            let draw = Swarm { given, profile }.draw(Stage::Swarm, seed);
            let schedule = Plan::new(&draw.spec).unwrap().schedule_toml();
            assert_eq!(
                schedule.contains("\"lin-kv\""),
                draw.has_service_fault,
                "{schedule}"
            );
            count += usize::from(draw.has_service_fault);
        }
        assert_eq!(count > 0, is_expected, "{given:?}");
        assert!(count < 20);
    }
}

/// A drawn schedule is stored as a file, which must reproduce the run.
#[test]
fn drawn_schedules_equal_their_files() {
    let given = &program("lin-kv").nemesis(FaultKind::ALL).build();
    let profile = &profile(200);
    for seed in 0..50 {
        let spec = Swarm { given, profile }.draw(Stage::Swarm, seed).spec;
        let Some(swelkie_spec::Faults::Schedule(schedule)) = spec.faults else {
            panic!("seed {seed} has no schedule");
        };
        assert_eq!(
            swelkie_faults::parse("faults.toml", &schedule.text()).unwrap(),
            *schedule
        );
    }
}
