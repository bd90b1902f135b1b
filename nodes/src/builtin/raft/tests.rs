use swelkie_protocol::Seed;

use super::*;
use crate::testing::TestBench;

fn node() -> Raft {
    Raft::new(Duration::from_millis(500))
}

fn request_vote(term: u64, last_term: u64, last: usize) -> String {
    format!(r#"{{"type":"candidacy","term":{term},"last_term":{last_term},"last":{last}}}"#)
}

/// Returns an `append` with `count` entries of term 1 after `after`. Each writes its own index.
fn append(term: u64, after: usize, count: usize, committed: usize) -> String {
    let entry = |index: usize| {
        let request = format!(r#"{{"type":"write","msg_id":{index},"key":0,"value":{index}}}"#);
        format!(r#"{{"term":1,"client":"c1","node":"n2","request":{request}}}"#)
    };
    let entries: Vec<String> = (after + 1..=after + count).map(entry).collect();
    format!(
        r#"{{"type":"append","term":{term},"after":{after},"after_term":{},"entries":[{}],"committed":{committed}}}"#,
        after.min(1),
        entries.join(","),
    )
}

fn grants_vote(sent: &[String]) -> bool {
    sent.iter().any(|line| line.contains(r#""type":"vote""#))
}

#[test]
fn votes_once_per_term_across_restarts() {
    let mut bench = TestBench::new(node());
    let sent = bench.receive("n2", &request_vote(5, 0, 0));
    assert!(
        grants_vote(&sent[sent.len() - 1..]),
        "the vote is stored before it is sent: {sent:?}"
    );
    assert!(!grants_vote(&bench.receive("n3", &request_vote(5, 0, 0))));
    let members = ["n1", "n2", "n3"];
    let mut bench = TestBench::start(node(), "n1", &members, Seed(2), bench.stored);
    assert!(!grants_vote(&bench.receive("n3", &request_vote(5, 0, 0))));
    assert!(grants_vote(&bench.receive("n2", &request_vote(5, 0, 0))));
    assert!(grants_vote(&bench.receive("n3", &request_vote(6, 0, 0))));
}

#[test]
fn rejects_candidate_with_outdated_log() {
    let mut bench = TestBench::new(node());
    bench.receive("n2", &append(1, 0, 2, 0));
    assert!(!grants_vote(&bench.receive("n3", &request_vote(2, 1, 1))));
    assert!(!grants_vote(&bench.receive("n3", &request_vote(3, 0, 9))));
    assert!(grants_vote(&bench.receive("n3", &request_vote(4, 1, 2))));
}

#[test]
fn stale_append_does_not_truncate_log() {
    let mut bench = TestBench::new(node());
    let stored = |sent: &[String]| {
        sent.last()
            .unwrap()
            .split_once("stored")
            .unwrap()
            .1
            .to_owned()
    };
    assert_eq!(
        stored(&bench.receive("n2", &append(1, 0, 3, 0))),
        r#"":3,"refused":false}"#
    );
    assert_eq!(
        stored(&bench.receive("n2", &append(1, 0, 1, 0))),
        r#"":1,"refused":false}"#
    );
    // The third entry was kept, so a fourth can follow it.
    assert_eq!(
        stored(&bench.receive("n2", &append(1, 3, 1, 0))),
        r#"":4,"refused":false}"#
    );
    assert_eq!(
        stored(&bench.receive("n2", &append(1, 6, 1, 0))),
        r#"":4,"refused":true}"#
    );
}

#[test]
fn leader_replies_only_after_majority_commit() {
    let mut bench = TestBench::new(node());
    let mut sent = Vec::new();
    while !sent.iter().any(|line: &String| line.contains("candidacy")) {
        sent = bench.wait();
    }
    let early = bench.receive("c1", r#"{"type":"read","msg_id":1,"key":0}"#);
    assert!(early[0].contains(r#""code":11"#), "{early:?}");
    bench.receive("n2", r#"{"type":"vote","term":1}"#);
    let effects = bench.receive("c1", r#"{"type":"write","msg_id":2,"key":0,"value":7}"#);
    assert!(
        effects[0].starts_with("store") && effects.len() == 3,
        "{effects:?}"
    );
    let appended = r#"{"type":"appended","term":1,"stored":2,"refused":false}"#;
    assert_eq!(
        bench.receive("n3", appended),
        [r#"c1 {"type":"write_ok","in_reply_to":2}"#]
    );
    assert!(bench.receive("n2", appended).is_empty());
}
