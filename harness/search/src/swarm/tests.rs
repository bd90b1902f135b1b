use std::collections::BTreeSet;

use itertools::Itertools as _;
use swelkie_faults::format::NameList;
use swelkie_faults::{Action, ProcessFault};
use swelkie_protocol::CrashPoint;

use super::*;
use crate::profile::{Cost, MessageRole};
use crate::testing::Plan;

fn program(workload: &str) -> swelkie_spec::RunSpecBuilder {
    RunSpec::builder(workload).bin("/bin/cat").sim(true)
}

fn profile(millis: u64) -> Profile {
    Profile {
        time_scale: Duration::from_millis(millis),
        message_scale: Duration::from_millis(millis),
        has_failover: true,
        roles: [
            ("vote".into(), MessageRole::Response),
            ("append".into(), MessageRole::Request),
            ("ack".into(), MessageRole::Response),
        ]
        .into(),
        peer_messages: [
            ("vote".into(), 2),
            ("append".into(), 400),
            ("ack".into(), 400),
        ]
        .into(),
        replies: [("write_ok".into(), 30)].into(),
        has_peer_traffic: true,
        ..Profile::default()
    }
}

fn swarm<'a>(given: &'a RunSpec, profile: &'a Profile) -> Swarm<'a> {
    Swarm {
        given,
        profile,
        disabled: &[],
    }
}

/// Plans the swarm runs of the first `seeds` seeds, for a node with a time scale of `millis`.
fn plans_of(given: &RunSpec, millis: u64, seeds: u64) -> Vec<Plan> {
    let profile = &profile(millis);
    let swarm = swarm(given, profile);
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
fn seed_determines_the_run() {
    for (first, second) in plans(200, 20).iter().zip(plans(200, 20)) {
        assert_eq!(first.spec(), second.spec());
        assert_eq!(first.schedule_toml(), second.schedule_toml());
    }
}

#[test]
fn some_runs_of_a_queue_dequeue_only_in_the_drain() {
    let plans = plans_of(&program("queue").build(), 200, 20);
    let drain_only = count(&plans, |plan| plan.spec().drain_only == Some(true));
    assert!((1..20).contains(&drain_only), "{drain_only}");
}

#[test]
fn every_kind_is_reachable_but_some_only_by_name() {
    let profile = &Profile {
        actions: vec![Request::named("compact").unwrap()],
        has_connections: true,
        has_datagrams: true,
        ..profile(200)
    };
    let given = &program("lin-kv").build();
    let draws = (0..300).map(|seed| swarm(given, profile).draw(Stage::Swarm, seed));
    let drawn: BTreeSet<_> = draws.flat_map(|draw| draw.kinds).collect();
    let expected = FaultKind::ALL.into_iter().filter(|&kind| !is_opt_in(kind));
    assert_eq!(drawn, expected.collect());

    for kind in FaultKind::ALL {
        let given = &program("lin-kv").nemesis([kind]).build();
        for seed in 0..10 {
            assert_eq!(swarm(given, profile).draw(Stage::Swarm, seed).kinds, [kind]);
        }
    }
}

#[test]
fn hunt_starts_with_a_random_run_of_each_basic_or_named_kind() {
    let named = [FaultKind::Loss, FaultKind::Latency];
    for (given, expected) in [
        (program("lin-kv").build(), &BASIC_KINDS[..]),
        (program("lin-kv").nemesis(named).build(), &named),
    ] {
        let profile = profile(200);
        let swarm = swarm(&given, &profile);
        let stages = swarm
            .stages()
            .into_iter()
            .filter(|&each| each != Stage::Swarm);
        let specs = stages.map(|stage| swarm.draw(stage, 1).spec);
        let kinds = specs.flat_map(|spec| spec.nemesis().to_vec()).collect_vec();
        assert_eq!(kinds, expected);
    }
}

#[test]
fn any_few_seeds_have_a_random_run_and_the_control_has_nothing_else() {
    let given = &program("lin-kv").build();
    let profile = &profile(200);
    let is_random = |spec: &RunSpec| spec.faults.is_none() && !spec.nemesis().is_empty();
    for window in specs(given, profile).windows(RANDOM_PERIOD as usize) {
        assert!(window.iter().any(is_random));
    }

    let control = Swarm {
        disabled: &[ALL_PATTERNS.to_owned()],
        ..swarm(given, profile)
    };
    assert!((0..20).all(|seed| is_random(&control.draw(Stage::Swarm, seed).spec)));
}

#[test]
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
            if let Action::Process { fault, .. } = &fault.action
                && let ProcessFault::Clock { drift, .. } = fault
            {
                total_drift += drift.abs() * reactive.times() as f64;
            }
        }
        assert!(total_drift <= 0.05, "{}", plan.schedule_toml());
    }
}

#[test]
fn times_follow_the_time_scale() {
    for (fast, slow) in plans(200, 20).iter().zip(plans(2000, 20)) {
        let ratio = slow
            .spec()
            .time_limit()
            .div_duration_f64(fast.spec().time_limit());
        assert!((9.9..10.1).contains(&ratio), "{ratio}");
        assert_eq!(slow.schedule().faults.len(), fast.schedule().faults.len());
        assert!(slow.spec().rpc_timeout >= Some(Duration::from_secs(10)));
    }
}

#[test]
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
fn operators_need_actions_and_client_resets_need_adapters() {
    assert_eq!(
        count(&plans(200, 40), |plan| kinds(plan)
            .contains(&FaultKind::Operator)
            || kinds(plan).contains(&FaultKind::Reset)),
        0
    );

    let profile = &Profile {
        actions: ["add-node", "remove-node"]
            .map(|name| swelkie_faults::Request::named(name).unwrap())
            .to_vec(),
        ..profile(200)
    };
    for node_count in [None, Some(1), Some(3)] {
        let given = &RunSpec {
            server: Some(vec![swelkie_spec::NodePath::new("/bin/cat")]),
            node_count,
            ..program("lin-kv").build()
        };
        let plans: Vec<Plan> = (0..40)
            .map(|seed| Plan::new(&swarm(given, profile).draw(Stage::Swarm, seed).spec).unwrap())
            .collect();

        assert!(count(&plans, |plan| kinds(plan).contains(&FaultKind::Operator)) > 0);
        assert!(count(&plans, |plan| kinds(plan).contains(&FaultKind::Reset)) > 0);
        assert_eq!(
            count(&plans, |plan| plan.spec().spares.is_some()) > 0,
            node_count != Some(1)
        );
    }
}

#[test]
fn links_between_roles_are_cut_during_calls() {
    let mut given = program("lin-kv").build();
    given.set_nodes(["db", "web1", "web2"].map(String::from).to_vec());
    let cuts_a_call = |plan: &Plan| {
        let schedule = plan.schedule_toml();
        schedule.contains(r#"between = [["web1", "web2"], ["db"]]"#)
            && schedule.contains("delivered")
    };
    assert_eq!(count(&plans_of(&given, 200, 40), cuts_a_call), 0);

    given.frontends = Some(vec!["web1".into(), "web2".into()]);
    assert!(count(&plans_of(&given, 200, 40), cuts_a_call) > 2);
}

#[test]
fn fifo_rules_out_duplication_and_reordering() {
    let given = &program("lin-kv").fifo().build();
    let profile = &profile(200);
    for seed in 0..50 {
        let draw = swarm(given, profile).draw(Stage::Swarm, seed);
        assert!(draw.spec.fifo());
        assert!(!draw.kinds.contains(&FaultKind::Duplicate));
        assert!(!draw.kinds.contains(&FaultKind::Reorder));
    }
}

#[test]
fn tcp_rules_out_duplication() {
    let given = &program("lin-kv").build();
    for has_datagrams in [false, true] {
        let profile = &Profile {
            has_connections: true,
            has_datagrams,
            ..profile(200)
        };
        let mut draws = (0..100).map(|seed| swarm(given, profile).draw(Stage::Swarm, seed));
        let has_duplicates = draws.any(|draw| draw.kinds.contains(&FaultKind::Duplicate));
        assert_eq!(has_duplicates, has_datagrams);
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
            let draw = swarm(given, profile).draw(Stage::Swarm, seed);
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

/// Draws the swarm runs of the first 200 seeds, without planning them.
fn specs(given: &RunSpec, profile: &Profile) -> Vec<RunSpec> {
    let swarm = swarm(given, profile);
    let draws = (0..200).map(|seed| swarm.draw(Stage::Swarm, seed));
    draws.map(|draw| draw.spec).collect()
}

fn operations_in(spec: &RunSpec, time: Duration) -> f64 {
    let Rate::PerSecond(rate) = spec.rate() else {
        panic!("a drawn rate is finite");
    };
    rate * time.as_secs_f64()
}

#[test]
fn thirty_seeds_cover_every_size_of_cluster() {
    let specs = specs(&program("lin-kv").build(), &profile(200));
    let sizes: BTreeSet<usize> = specs[..30].iter().map(|spec| spec.nodes().len()).collect();
    assert!(sizes.is_superset(&[2, 3, 4, 7].into()), "{sizes:?}");
}

#[test]
fn corruption_and_majorities_get_at_least_three_nodes() {
    let corruption = program("lin-kv").nemesis([FaultKind::Corrupt]).build();
    let majority = RunSpec {
        availability: Some(vec![Availability::Majority]),
        ..program("lin-kv").build()
    };
    for given in [corruption, majority] {
        let specs = specs(&given, &profile(200));
        assert!(specs.iter().all(|spec| spec.nodes().len() >= 3));
    }
}

#[test]
fn sticky_clients_do_not_improve_what_the_user_measures() {
    let given = RunSpec {
        availability: Some(vec![Availability::AtLeast(0.6)]),
        ..program("lin-kv").build()
    };
    let profile = Profile {
        rejects_requests: true,
        ..profile(200)
    };
    let specs = specs(&given, &profile);
    assert!(specs.iter().all(|spec| spec.sticky_clients.is_none()));
}

#[test]
fn clients_are_sticky_only_if_followers_refuse() {
    for rejects_requests in [false, true] {
        let profile = Profile {
            rejects_requests,
            ..profile(200)
        };
        let specs = specs(&program("lin-kv").build(), &profile);
        let is_ever_sticky = specs.iter().any(|spec| spec.sticky_clients.is_some());
        assert_eq!(is_ever_sticky, rejects_requests);
    }
}

#[test]
fn every_hunt_starts_with_contention_and_transactions_return_to_it() {
    let profile = &Profile {
        is_valid: true,
        ..profile(200)
    };
    for (workload, operations, returns) in
        [("lin-kv", 400.0, false), ("txn-list-append", 2000.0, true)]
    {
        let given = &RunSpec {
            server: Some(vec![swelkie_spec::NodePath::new("/bin/cat")]),
            ..program(workload).build()
        };
        let first = swarm(given, profile).draw(Stage::FaultFree, 1).spec;
        assert!(first.faults.is_none() && first.client_latency.is_some());
        assert!(operations_in(&first, first.time_limit()) >= operations);

        let specs = specs(given, profile);
        let is_fault_free = |spec: &RunSpec| spec.faults.is_none() && spec.nemesis.is_none();
        assert_eq!(specs.iter().any(is_fault_free), returns);
    }
}

#[test]
fn contention_is_brief_if_messages_grow() {
    let given = &program("txn-list-append").build();
    let profile = &Profile {
        is_valid: true,
        has_growing_messages: true,
        ..profile(200)
    };
    let first = swarm(given, profile).draw(Stage::FaultFree, 1).spec;
    assert!((300.0..500.0).contains(&operations_in(&first, first.time_limit())));
}

#[test]
fn only_an_expensive_startup_lengthens_runs() {
    let [usual, idle, busy, expensive] =
        [(0, 100), (3000, 100), (50_000, 100_000), (50_000, 10_000)].map(
            |(startup, per_second)| {
                let profile = Profile {
                    cost: Cost {
                        total: 0,
                        startup,
                        per_second,
                    },
                    ..profile(200)
                };
                let specs = specs(&program("lin-kv").build(), &profile);
                specs.iter().map(RunSpec::time_limit).sum::<Duration>()
            },
        );
    assert_eq!([idle, busy], [usual; 2]);
    assert!(expensive > 2 * usual, "{expensive:?}, {usual:?}");
}

#[test]
fn some_runs_react_to_rare_log_lines() {
    let profile = Profile {
        rare_logs: vec!["became.*leader".to_owned()],
        ..Profile::default()
    };
    let given = RunSpec::builder("lin-kv").builtin("raft").sim(true).build();
    assert!(specs(&given, &profile).iter().any(|spec| {
        let schedule = Plan::new(spec).unwrap().schedule_toml();
        schedule.contains(r#"log = "became.*leader""#)
    }));
}

#[test]
fn runs_leave_time_for_a_slow_start_and_failovers_but_no_more() {
    let profile = Profile {
        message_scale: Duration::from_millis(200),
        startup_time: Duration::from_secs(5),
        ..profile(3000)
    };
    let specs = specs(&program("g-set").build(), &profile);
    let mut limits = Vec::from_iter(specs.iter().map(RunSpec::time_limit));
    limits.sort();
    assert!(limits[0] >= Duration::from_secs(5 + 8 * 3), "{limits:?}");
    assert!(limits[100] < Duration::from_secs(40), "{limits:?}");
    assert!(
        specs
            .iter()
            .all(|spec| spec.latency().mean <= Duration::from_millis(25))
    );
}

#[test]
fn recovery_allows_for_the_backlog_of_a_large_run() {
    let profile = Profile {
        recovery_time: Duration::from_secs(20),
        ..profile(200)
    };
    for spec in specs(&program("broadcast").build(), &profile) {
        let backlogs = operations_in(&spec, spec.time_limit()) / BACKLOG_OPERATIONS;
        assert!(spec.recovery().timeout > profile.recovery_time.mul_f64(2.0 * backlogs));
    }
}

/// Draws runs of a `pattern`. All other rows are switched off, so that their weights do not matter.
fn draws_of(pattern: &str, given: &RunSpec, profile: &Profile) -> Vec<Draw> {
    let names = PATTERNS
        .iter()
        .map(|row| row.name)
        .chain(BACKGROUNDS.iter().map(|row| row.name));
    let disabled = &names
        .filter(|&name| name != pattern)
        .map(str::to_owned)
        .collect_vec();
    let swarm = Swarm {
        given,
        profile,
        disabled,
    };
    let draws = (0..40).map(|seed| swarm.draw(Stage::Swarm, seed));
    let draws = draws.filter(|draw| draw.pattern == pattern).collect_vec();
    assert!(!draws.is_empty(), "{pattern}");
    draws
}

fn fault_tables(draw: &Draw) -> &[FaultTable] {
    match &draw.spec.faults {
        Some(swelkie_spec::Faults::Schedule(schedule)) => &schedule.document().fault,
        _ => &[],
    }
}

fn has_kind(fault: &FaultTable, kind: FaultKind) -> bool {
    *fault.kind.get_ref() == kind
}

#[test]
fn removing_a_row_changes_only_the_runs_that_had_it() {
    let given = &program("lin-kv").build();
    let profile = &profile(200);
    let draws = |disabled: &[String]| {
        let swarm = Swarm {
            given,
            profile,
            disabled,
        };
        Vec::from_iter((0..40).map(|seed| swarm.draw(Stage::Swarm, seed)))
    };
    let all = draws(&[]);

    // A row's name selects its random streams.
    let patterns = PATTERNS.iter().map(|row| row.name);
    let backgrounds = BACKGROUNDS.iter().map(|row| row.name);
    assert!(patterns.chain(backgrounds).all_unique());

    for pattern in all.iter().map(|draw| draw.pattern).unique() {
        for (before, after) in all.iter().zip(draws(&[pattern.to_owned()])) {
            assert_ne!(after.pattern, pattern);
            assert!(
                before.pattern == pattern || before.spec == after.spec,
                "{pattern}"
            );
        }
    }

    let mut removed = 0;
    for row in BACKGROUNDS {
        for (before, after) in all.iter().zip(draws(&[row.name.to_owned()])) {
            let (before, after) = (fault_tables(before), fault_tables(&after));
            assert!(
                after.iter().all(|fault| before.contains(fault)),
                "{}",
                row.name
            );
            removed += before.len() - after.len();
        }
    }
    assert!(removed > 0);
}

/// A hunt omits runs by their kinds, for example to spare a node that stores nothing.
#[test]
fn runs_inject_exactly_the_kinds_that_they_declare() {
    let given = &program("lin-kv").build();
    for seed in 0..200 {
        let draw = swarm(given, &profile(200)).draw(Stage::Swarm, seed);
        let injected = kinds(&Plan::new(&draw.spec).unwrap());
        assert!(!injected.is_empty());
        assert_eq!(injected, BTreeSet::from_iter(draw.kinds), "{seed}");
    }
}

#[test]
fn bridge_splits_one_group_and_crashes_only_the_node_that_both_sides_reach() {
    let mut given = program("lin-kv").build();
    let nodes = ["db1", "db2", "db3", "web1", "web2"].map(String::from);
    given.set_nodes(nodes.to_vec());
    given.frontends = Some(nodes[3..].to_vec());

    let mut crashes = 0;
    for draw in draws_of("bridge", &given, &profile(200)) {
        let faults = fault_tables(&draw);
        let sides = faults[0].between.as_ref().unwrap().get_ref();
        let mut middle = Vec::from_iter(nodes[..3].iter().map(|db| NameList::from([db]).into()));
        middle.retain(|node| !sides.contains(node));
        assert_eq!(middle.len(), 1);

        for fault in faults
            .iter()
            .filter(|fault| fault.kind.get_ref().terminates())
        {
            assert_eq!(fault.targets.as_ref(), middle.first());
            crashes += 1;
        }
    }
    assert!(crashes > 0);
}

#[test]
fn other_nodes_crash_as_the_isolated_leader_returns() {
    let mut sides = BTreeSet::new();
    for draw in draws_of("leader-returns", &program("lin-kv").build(), &profile(200)) {
        let faults = fault_tables(&draw);
        for crash in faults
            .iter()
            .filter(|fault| fault.kind.get_ref().terminates())
        {
            let is_target = |name: &String| crash.targets == Some(NameList::from([name]).into());
            let mut named = faults.iter().filter(|fault| fault.name.is_some());
            let outage = named.find(|fault| is_target(fault.name.as_ref().unwrap().get_ref()));
            let outage = outage.unwrap();
            assert_eq!(
                outage.sides.as_ref().unwrap().get_ref()[1][0].get_ref(),
                "busiest"
            );

            let [at, start, duration] = [&crash.at, &outage.at, &outage.duration].map(|time| {
                time.as_ref()
                    .map_or(Duration::ZERO, |time| time.get_ref().0)
            });
            let is_after = crash.after == outage.name;
            let distance = if is_after {
                at
            } else {
                at.abs_diff(start + duration)
            };
            assert!(distance < Duration::from_millis(200), "{crash:?}");
            sides.insert(is_after);
        }
    }
    assert_eq!(sides.len(), 2);
}

#[test]
fn blackout_cuts_the_power_of_all_nodes_that_store_data() {
    let given = &program("lin-kv").build();
    let diskless = Profile {
        is_diskless: true,
        ..profile(200)
    };
    assert!(!swarm(given, &diskless).needs_blackout());

    let profile = &profile(200);
    let partitions = &program("lin-kv").nemesis([FaultKind::Partition]).build();
    assert!(
        !swarm(partitions, profile)
            .stages()
            .contains(&Stage::Blackout)
    );

    let swarm = swarm(given, profile);
    assert!(swarm.needs_blackout() && swarm.stages().contains(&Stage::Blackout));
    let draw = swarm.draw(Stage::Blackout, 1);
    let [fault] = fault_tables(&draw) else {
        panic!("the run has one fault");
    };
    assert_eq!(fault.unsynced, Some(Unsynced::Lost));
    assert_eq!(fault.targets, Some(NameList::from(["nodes"]).into()));
}

#[test]
fn outages_around_corruptions_hit_only_the_peers_of_the_likely_victim() {
    let mut given = program("lin-kv")
        .nemesis([FaultKind::Corrupt, FaultKind::Kill])
        .build();
    let nodes = ["db1", "db2", "db3", "web"].map(String::from);
    given.set_nodes(nodes.to_vec());
    given.frontends = Some(nodes[3..].to_vec());
    let profile = &profile(200);
    let row = BACKGROUNDS
        .iter()
        .find(|row| row.name == "corruption")
        .unwrap();

    let mut outages = 0;
    for seed in (0..20).map(Seed) {
        let cluster = swarm(&given, profile).cluster(seed, &nodes, None);
        let run = RunContext {
            cluster,
            scale: 0.2,
            time_limit: 11.0,
            end: 10.0,
        };
        let mut faults = Faults::default();
        run.add_row(row.name, row.series, &mut faults);

        let first = nodes[..3]
            .iter()
            .min_by_key(|node| swelkie_faults::victim_rank(seed, node));
        for fault in faults.tables {
            let is_corruption = has_kind(&fault, FaultKind::Corrupt);
            let is_only = |name: &str| fault.targets == Some(NameList::from([name]).into());
            assert_eq!(is_only("corruption-victim"), is_corruption);
            assert!(!is_only(first.unwrap()) && !is_only("web"));
            outages += usize::from(!is_corruption);
        }
    }
    assert!(outages > 0);
}

#[test]
fn crashes_cover_both_phases_of_each_maintenance_call() {
    let draws = draws_of("bulk", &program("lin-kv").build(), &profile(200));
    let triggers = draws
        .iter()
        .flat_map(fault_tables)
        .filter_map(|fault| fault.on.as_ref());
    let points = triggers
        .map(|on| (on.get_ref().disk, on.get_ref().completed.is_some()))
        .collect_vec();
    for call in [
        CrashPoint::Create,
        CrashPoint::Rename,
        CrashPoint::Truncate,
        CrashPoint::Remove,
    ] {
        assert!(points.contains(&(Some(call), false)) && points.contains(&(Some(call), true)));
    }
}

#[test]
fn long_outage_spans_many_periods_of_the_slowest_timer() {
    let profile = Profile {
        longest_period: Duration::from_secs(10),
        ..profile(200)
    };
    for draw in draws_of("long-outage", &program("lin-kv").build(), &profile) {
        let duration = fault_tables(&draw)[0]
            .duration
            .as_ref()
            .unwrap()
            .get_ref()
            .0;
        assert!(duration > 5 * profile.longest_period, "{duration:?}");
    }
}

#[test]
fn users_time_between_faults_rules_out_focused_patterns() {
    let mut given = program("lin-kv").build();
    given.nemesis_interval = Some(Duration::from_secs(2));
    let profile = &profile(200);
    let mut patterns =
        (0..100).filter_map(|seed| swarm(&given, profile).choose_pattern(Seed(seed)));
    assert!(patterns.all(|pattern| !pattern.is_focused));
}

/// A drawn schedule is stored as a file, which must reproduce the run.
#[test]
fn drawn_schedules_equal_their_files() {
    let given = &program("lin-kv").nemesis(FaultKind::ALL).build();
    let profile = &profile(200);
    for seed in 0..50 {
        let spec = swarm(given, profile).draw(Stage::Swarm, seed).spec;
        let Some(swelkie_spec::Faults::Schedule(schedule)) = spec.faults else {
            continue;
        };
        assert_eq!(
            swelkie_faults::parse("faults.toml", &schedule.text()).unwrap(),
            *schedule
        );
    }
}
