//! Tests of how reads overrule messages.

use swelkie_checkers::{Operation, ReadTracker, Value, ValueId};
use swelkie_store::report::RouteDoubt;

use super::{Run, ms};

const HAVE: &str = r#"{"type":"pull","have":[0,1]}"#;
const SYNC: &str = r#"{"type":"sync","values":[0,1]}"#;

/// Returns a run in which n0 gets the values 0 and 1, and n1 gets one message at 100 ms and one at
/// 200 ms. Each of the `reads` of n1 starts at the given time, and takes 10 ms.
fn run([first, second]: [&str; 2], reads: &[(u64, &[ValueId])]) -> Run {
    let events = format!(
        r#"
        0 send 1 c1 n0 {{"type":"broadcast","message":0}}
        0 deliver 1
        0 send 2 c1 n0 {{"type":"broadcast","message":1}}
        0 deliver 2
        95 send 9 c2 n1 {{"type":"read"}}
        95 deliver 9
        99 send 3 n0 n1 {first}
        100 deliver 3
        199 send 4 n0 n1 {second}
        200 deliver 4
        "#
    );
    let mut run = Run::new(2, &events)
        .external()
        .with_add(0, "0", 0)
        .with_add(0, "1", 0);

    let history = &mut run.history;
    let mut tracker = ReadTracker::default();
    for &(time, values) in reads {
        history.completions.push(history.operations.len());
        history.operations.push(Operation {
            node: 1,
            f: "read",
            input: Value::Nothing,
            invoked: ms(time),
            completed: Some(ms(time + 10)),
            output: Value::ReadDiff(tracker.observe(1, values)),
            ..history.operations[0].clone()
        });
    }
    run
}

/// Returns the ends of the windows of `value` on n1, in milliseconds.
fn windows(run: &Run, value: ValueId) -> Vec<[u64; 2]> {
    let windows = run.analyze().windows(value, 1).into_owned();
    Vec::from_iter(
        windows
            .iter()
            .map(|each| [each.first / ms(1), each.last / ms(1)]),
    )
}

#[test]
fn fields_that_may_be_digests_bound_the_time() {
    let crossed = [
        r#"{"type":"sync","a":[0],"b":[1]}"#,
        r#"{"type":"sync","a":[1],"b":[0]}"#,
    ];
    for messages in [[HAVE, SYNC], crossed] {
        let run = run(messages, &[(50, &[]), (250, &[0, 1])]);
        assert_eq!(windows(&run, 0), [[100, 200]]);
    }
}

#[test]
fn digest_does_not_deliver() {
    let run = run([HAVE, SYNC], &[(150, &[]), (250, &[0, 1])]);
    assert_eq!(run.analyze().source().carriers, ["sync.values[]"]);
    assert_eq!(run.first_arrivals("1"), [Some(0), Some(200)]);
}

#[test]
fn later_field_counts_if_no_read_tells_which_one_delivers() {
    let run = run([HAVE, SYNC], &[(50, &[]), (250, &[0])]);
    assert_eq!(run.first_arrivals("0"), [Some(0), Some(200)]);
    assert!(run.analyze().source().upper_bounds);
    assert!(run.explain("1", 1, &[]).starts_with("n1 received value 1"));
}

#[test]
fn node_that_drops_a_value_has_still_received_it() {
    let run = run([SYNC, HAVE], &[(150, &[0]), (250, &[0])]);
    assert!(run.explain("1", 1, &[]).starts_with("n1 received value 1"));
}

#[test]
fn forgotten_value_is_timed_by_the_delivery_that_brought_it_back() {
    let run = run([SYNC, SYNC], &[(110, &[0, 1]), (150, &[0]), (250, &[0, 1])]);
    let times = [0, 1].map(|value| run.analyze().time_to_deliver(value, &run.all_present()));
    assert_eq!(times, [Some(ms(100)), Some(ms(200))]);
    assert!(run.analyze().source().corrected);
}

#[test]
fn read_that_overtakes_a_delivery_shows_no_loss() {
    let mut run = run([SYNC, SYNC], &[(105, &[]), (250, &[0, 1])]);
    assert_eq!(windows(&run, 0), [[100, 100]]);

    // After a longer time, the second message counts for the path. The first remains a lower end.
    run.history.operations[2].invoked = ms(150);
    assert_eq!(run.first_arrivals("0"), [Some(0), Some(200)]);
    assert_eq!(windows(&run, 0), [[100, 100]]);
}

#[test]
fn routes_that_do_not_fit_the_reads_are_withheld() {
    let partial = r#"{"type":"sync","values":[0]}"#;
    let crossed = [
        r#"{"type":"sync","a":[0],"b":[1]}"#,
        r#"{"type":"sync","a":[1],"b":[0]}"#,
    ];
    let text = r#"{"type":"sync","values":"0-1"}"#;
    for (messages, lacked, asked, doubt) in [
        (crossed, 50, 250, RouteDoubt::TooFewReads),
        ([text, text], 50, 150, RouteDoubt::Unreadable),
        ([partial, partial], 50, 150, RouteDoubt::Unreadable),
        ([partial, SYNC], 50, 150, RouteDoubt::Unreadable),
        ([SYNC, SYNC], 50, 95, RouteDoubt::OnDemand),
        ([SYNC, SYNC], 250, 300, RouteDoubt::Delayed),
    ] {
        let run = run(messages, &[(lacked, &[]), (asked, &[0, 1])]);
        assert_eq!(run.analyze().doubt(), Some(doubt));
        assert_eq!(run.first_arrivals("0"), [None, None]);
        assert_eq!(run.explain("0", 1, &[]), "");
    }
}

#[test]
fn read_that_is_delayed_on_its_way_does_not_fetch_values() {
    let mut run = run([SYNC, SYNC], &[(195, &[0, 1])]);
    run.history.operations[2].invoked = ms(96);
    assert_eq!(run.analyze().doubt(), None);
}
