use swelkie::Harness;

use super::*;

fn profile(workload: &str, node: &str) -> Profile {
    let given = RunSpec::builder(workload).builtin(node).sim(true).build();
    let first_run = RunSpec {
        node_count: Some(3),
        time_limit: Some(Duration::from_secs(10)),
        latency: Some(millis(10)),
        ..given.clone()
    };
    Profile::measure(&given, &first_run, &Harness::default(), &mut ()).unwrap()
}

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn time_scale_follows_the_election_timeout() {
    for timeout in [200, 2000, 12_000].map(millis) {
        let profile = profile(
            "lin-kv",
            &format!("raft:election={}ms", timeout.as_millis()),
        );
        let ratio = profile.time_scale.div_duration_f64(timeout);
        assert!((0.8..2.0).contains(&ratio), "{timeout:?}: {profile:?}");
        assert!(profile.has_failover, "{timeout:?}: {profile:?}");
        assert!(profile.startup_time >= timeout, "{profile:?}");

        assert!(profile.rare_messages().contains(&&"vote".into()));
        assert_eq!(profile.roles[&"vote".into()], MessageRole::Response);
        assert_eq!(profile.roles[&"candidacy".into()], MessageRole::Request);
    }
}

#[test]
#[ignore = "slow"]
fn messages_that_carry_the_whole_database_grow() {
    assert!(profile("txn-list-append", "txn").has_growing_messages);
    // The final reads of this node are repeated, because appends are missing.
    assert!(profile("txn-list-append", "broken-lost-update").has_growing_messages);
    assert!(!profile("lin-kv", "raft").has_growing_messages);
}

#[test]
fn failover_that_outlasts_the_first_pauses_is_measured() {
    let given = RunSpec::builder("lin-kv")
        .builtin("raft:election=2s")
        .sim(true)
        .node_count(3)
        .build();
    let harness = Harness::default();
    let mut watcher = ();
    let mut calibration = Calibration::new(&given, &given, &harness, &mut watcher).unwrap();
    let baseline = calibration.run_baseline().unwrap();

    let losses = calibration.run_losses(&baseline, millis(1500)).unwrap();
    assert_eq!(losses.traffic.len(), 2);
    assert!(
        losses.failover > Some(millis(1500)),
        "{:?}",
        losses.failover
    );
}

#[test]
fn profile_includes_the_delays_of_the_users_schedule_but_not_its_faults() {
    let schedule = r#"
        network.latency = "300ms"
        network.loss = "100%"
        network.link = [{ from = "n0", slow = "100ms" }, { from = "n1", loss = "100%" }]
        fault = [{ kind = "partition", targets = "n2" }]
    "#;
    let mut spec = RunSpec::builder("broadcast")
        .builtin("flood-retry")
        .sim(true)
        .node_count(3)
        .build();
    spec.faults = Some(swelkie_faults::parse("faults", schedule).unwrap().into());

    let profile = Profile::measure(&spec, &spec, &Harness::default(), &mut ()).unwrap();
    assert_eq!(profile.scheduled_latency, millis(400));
    assert!(profile.recovery_time >= millis(300), "{profile:?}");
}

#[test]
fn node_without_timers_has_the_default_scale() {
    let profile = profile("broadcast", "flood");
    assert_eq!(profile.time_scale, Profile::DEFAULT_TIME_SCALE);
    assert_eq!(profile.startup_time, Duration::ZERO);
    assert!(!profile.has_failover);
    assert!(
        profile
            .replies
            .keys()
            .eq(&["broadcast_ok", "read_ok"].map(MessageKind::from))
    );
}

#[test]
fn failover_sets_the_time_scale_unless_a_timer_explains_it() {
    for (election, time_scale) in [(None, 2800), (Some(100), 2800), (Some(3000), 3000)] {
        let timing = Timing {
            period: Some(millis(100)),
            election: election.map(millis),
            failover: Some(millis(4000)),
            ..Timing::default()
        };
        assert_eq!(timing.time_scale(), millis(time_scale));
        assert_eq!(timing.message_scale(), millis(400));
    }
}

#[test]
fn slow_operations_do_not_raise_the_message_scale() {
    let timing = Timing {
        period: Some(millis(100)),
        response: millis(4000),
        ..Timing::default()
    };
    assert_eq!(timing.time_scale(), millis(4000));
    assert_eq!(timing.message_scale(), millis(400));
}

#[test]
fn timer_that_rarely_sends_is_measured_under_faults() {
    let mut timing = Timing {
        period: Some(millis(1200)),
        ..Timing::default()
    };
    let mut traffic = Traffic::default();
    traffic.timer_intervals = vec![millis(300); 20];
    timing.add_retry_timers(&traffic);
    assert_eq!(timing.time_scale(), millis(300));
}

#[test]
fn timer_that_always_sends_is_not_replaced_by_a_faster_one() {
    let mut timing = Timing {
        period: Some(millis(1000)),
        is_regular: true,
        ..Timing::default()
    };
    let mut traffic = Traffic::default();
    traffic.timer_intervals = vec![millis(200); 20];
    timing.add_retry_timers(&traffic);
    assert_eq!(timing.time_scale(), millis(1000));
}

#[test]
fn messages_that_need_faults_are_rare() {
    let mut profile = Profile::default();
    let mut traffic = Traffic::default();
    traffic.peer_messages.insert("prepare".into(), 20);
    profile.add_usual_traffic(&traffic);

    traffic.peer_messages.insert("inquire".into(), 500);
    profile.add_fault_traffic(&traffic);
    assert_eq!(profile.rare_messages(), [&MessageKind::from("inquire")]);
}

#[test]
fn live_profile_measures_the_recovery_time() {
    let mut spec = RunSpec::builder("broadcast")
        .builtin("flood-retry:retry=1s")
        .node_count(2)
        .time_limit(millis(500))
        .rate(200.0)
        .build();
    spec.agreement = Some(Duration::ZERO);
    let profile = Profile::measure(&spec, &spec, &Harness::default(), &mut ()).unwrap();
    assert!(!profile.recovery_time.is_zero(), "{profile:?}");
}
