use swelkie_protocol::Seed;

use super::*;
use crate::testing::Bench;

fn node() -> Raft {
    Raft::new(Duration::from_millis(500))
}

fn candidacy(term: u64, last_term: u64, last: usize) -> String {
    format!(r#"{{"type":"candidacy","term":{term},"last_term":{last_term},"last":{last}}}"#)
}

/// Entries of term 1 that follow the first `after`, each a write of its own place.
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

fn votes(sent: &[String]) -> bool {
    sent.iter().any(|line| line.contains(r#""type":"vote""#))
}

#[test]
fn a_node_votes_once_in_a_term_even_if_it_is_killed_in_between() {
    let mut bench = Bench::new(node());
    let sent = bench.receive("n2", &candidacy(5, 0, 0));
    assert!(votes(&sent[sent.len() - 1..]), "stored first: {sent:?}");
    assert!(!votes(&bench.receive("n3", &candidacy(5, 0, 0))));
    let members = ["n1", "n2", "n3"];
    let mut bench = Bench::start(node(), "n1", &members, Seed(2), bench.stored);
    assert!(!votes(&bench.receive("n3", &candidacy(5, 0, 0))));
    assert!(votes(&bench.receive("n2", &candidacy(5, 0, 0))));
    assert!(votes(&bench.receive("n3", &candidacy(6, 0, 0))));
}

#[test]
fn a_candidate_that_lacks_an_entry_gets_no_vote() {
    let mut bench = Bench::new(node());
    bench.receive("n2", &append(1, 0, 2, 0));
    assert!(!votes(&bench.receive("n3", &candidacy(2, 1, 1))));
    assert!(!votes(&bench.receive("n3", &candidacy(3, 0, 9))));
    assert!(votes(&bench.receive("n3", &candidacy(4, 1, 2))));
}

#[test]
fn an_old_message_does_not_undo_what_a_newer_one_brought() {
    let mut bench = Bench::new(node());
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
    // The third entry is still there for a fourth to follow it.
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
fn a_leader_answers_when_a_majority_has_stored_the_request_and_not_before() {
    let mut bench = Bench::new(node());
    let mut sent = Vec::new();
    while !sent.iter().any(|line: &String| line.contains("candidacy")) {
        sent = bench.wait();
    }
    let early = bench.receive("c1", r#"{"type":"read","msg_id":1,"key":0}"#);
    assert!(early[0].contains(r#""code":11"#), "{early:?}");
    bench.receive("n2", r#"{"type":"vote","term":1}"#);
    let asked = bench.receive("c1", r#"{"type":"write","msg_id":2,"key":0,"value":7}"#);
    assert!(
        asked[0].starts_with("store") && asked.len() == 3,
        "{asked:?}"
    );
    let appended = r#"{"type":"appended","term":1,"stored":2,"refused":false}"#;
    assert_eq!(
        bench.receive("n3", appended),
        [r#"c1 {"type":"write_ok","in_reply_to":2}"#]
    );
    assert!(bench.receive("n2", appended).is_empty());
}
