use super::*;

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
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
