use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use serde_json::{Value as Json, json};

use super::*;
use crate::history::Value;
use crate::testing::{Span, Story, fail, info, ok};

/// What a process did and what came of it.
struct Done {
    process: u64,
    f: &'static str,
    input: Json,
    span: Span,
    output: Json,
}

/// One operation after another, by processes that each keep their number.
#[derive(Default)]
struct Log(Vec<Done>);

impl Log {
    fn push(&mut self, process: u64, f: &'static str, input: Json, outcome: Outcome, output: Json) {
        let at = self.0.len() as u64 * 10;
        let span = match outcome {
            Outcome::Ok => ok(at, at + 5),
            Outcome::Fail => fail(at, at + 5),
            _ => info(at, at + 5),
        };
        self.0.push(Done {
            process,
            f,
            input,
            span,
            output,
        });
    }

    fn send(&mut self, process: u64, key: &str, message: u64, offset: i64) {
        let output = json!([["send", key, [offset, message]]]);
        let input = json!([["send", key, message]]);
        self.push(process, "send", input, Outcome::Ok, output);
    }

    fn poll(&mut self, process: u64, shown: &Json) {
        let output = json!([["poll", shown]]);
        self.push(process, "poll", json!([["poll"]]), Outcome::Ok, output);
    }

    fn assign(&mut self, process: u64, keys: &[&str]) {
        self.push(process, "assign", json!(keys), Outcome::Ok, json!(keys));
    }

    fn kinds(&self) -> BTreeSet<String> {
        self.found().into_iter().collect()
    }

    /// The kind of each finding.
    fn found(&self) -> Vec<String> {
        let mut story = Story::new(1);
        for done in &self.0 {
            let [input, output] =
                [&done.input, &done.output].map(|json| Value::Json(json.to_string().into()));
            story.operation(0, done.f, input, done.span, output);
        }
        let mut history = story.history();
        for (operation, done) in history.operations.iter_mut().zip(&self.0) {
            operation.process = done.process;
        }
        let kinds = check(&history).anomalies.into_iter();
        kinds.map(|one| one.kind.into_owned()).collect()
    }
}

fn kinds<const N: usize>(kinds: [&str; N]) -> BTreeSet<String> {
    kinds.into_iter().map(str::to_owned).collect()
}

#[test]
fn a_log_that_shows_everything_once_and_in_order_is_valid_gaps_included() {
    let mut log = Log::default();
    log.assign(1, &["9"]);
    for (message, offset) in [(1, 0), (2, 4), (3, 5)] {
        log.send(0, "9", message, offset);
    }
    log.poll(1, &json!({"9": [[0, 1], [4, 2]]}));
    log.poll(1, &json!({}));
    log.poll(1, &json!({"9": [[5, 3]]}));
    assert_eq!(log.kinds(), kinds([]));
}

#[test]
fn a_message_at_three_offsets_is_one_duplicate() {
    let mut log = Log::default();
    log.send(0, "9", 1, 0);
    log.poll(1, &json!({"9": [[0, 1], [1, 1], [2, 1]]}));
    let duplicates = log.found().into_iter().filter(|kind| kind == "duplicate");
    assert_eq!(duplicates.count(), 1);
}

#[test]
fn what_nobody_polled_for_is_unknown_and_what_one_polled_for_in_vain_is_unseen() {
    let mut log = Log::default();
    log.assign(1, &["9"]);
    log.send(0, "9", 1, 0);
    assert_eq!(log.kinds(), kinds(["not-polled"]));
    log.poll(2, &json!({}));
    assert_eq!(log.kinds(), kinds(["not-polled"]), "process 2 has no keys");
    log.poll(1, &json!({"9": []}));
    assert_eq!(log.kinds(), kinds(["unseen"]));
}

#[test]
fn a_message_that_was_refused_or_never_sent_may_not_be_shown() {
    let mut log = Log::default();
    let send = |message: u64| json!([["send", "9", message]]);
    log.push(0, "send", send(1), Outcome::Fail, Json::Null);
    log.push(0, "send", send(2), Outcome::Info, Json::Null);
    log.poll(1, &json!({"9": [[0, 1], [1, 2], [2, 3]]}));
    assert_eq!(log.kinds(), kinds(["G1a", "phantom"]));
}

#[test]
fn a_process_may_read_anew_only_what_it_assigned_anew() {
    let mut log = Log::default();
    for (message, offset) in [(1, 0), (2, 1)] {
        log.send(0, "9", message, offset);
    }
    let all = json!({"9": [[0, 1], [1, 2]]});
    log.assign(1, &["9"]);
    log.poll(1, &all);
    log.push(1, "assign", json!({"9": 0}), Outcome::Ok, Json::Null);
    log.poll(1, &all);
    assert_eq!(log.kinds(), kinds([]));
    log.assign(1, &["9", "8"]);
    log.poll(1, &all);
    assert_eq!(log.kinds(), kinds(["nonmonotonic-poll"]));
}

/// What a server is asked, and what it does wrong now and then.
#[derive(Clone, Debug)]
enum Step {
    Send {
        process: u64,
        key: u8,
        twice: bool,
        back: bool,
    },
    Poll {
        process: u64,
        leave_out: u8,
        again: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let rarely = || prop::bool::weighted(0.2);
    let send = (0..3_u64, 0..2_u8, rarely(), rarely());
    let send = send.prop_map(|(process, key, twice, back)| Step::Send {
        process,
        key,
        twice,
        back,
    });
    let poll = (0..3_u64, 0..12_u8, rarely());
    let poll = poll.prop_map(|(process, leave_out, again)| Step::Poll {
        process,
        leave_out,
        again,
    });
    prop_oneof![send, poll]
}

fn play(steps: &[Step]) -> Log {
    let mut log = Log::default();
    let mut stored: [Vec<(i64, u64)>; 2] = Default::default();
    for process in 0..3 {
        log.assign(process, &["0", "1"]);
    }
    let mut next = [[0_i64; 2]; 3];
    for (message, step) in (1..).zip(steps) {
        match *step {
            Step::Send {
                process,
                key,
                twice,
                back,
            } => {
                let entries = &mut stored[key as usize];
                let end = entries.len() as i64;
                let offset = if back { end / 2 } else { end };
                entries.push((offset, message));
                entries.extend(twice.then_some((end + 1, message)));
                log.send(process, &key.to_string(), message, offset);
            }
            Step::Poll {
                process,
                leave_out,
                again,
            } => {
                let mut shown = serde_json::Map::new();
                for (key, entries) in stored.iter().enumerate() {
                    let next = &mut next[process as usize][key];
                    let start = if again { 0 } else { *next };
                    let fits = |one: &&(i64, u64)| one.0 >= start && one.0 != i64::from(leave_out);
                    let list: Vec<_> = entries.iter().filter(fits).copied().collect();
                    let end = list.iter().map(|one| one.0 + 1).max();
                    *next = end.unwrap_or(0).max(*next);
                    shown.insert(key.to_string(), json!(list));
                }
                log.poll(process, &shown.into());
            }
        }
    }
    log
}

/// A key, an offset, a message.
type Seen = (String, i64, u64);

/// The entries that an operation of this kind got to know, with its process.
fn known(log: &Log, f: &str) -> Vec<(u64, Vec<Seen>)> {
    let entries = |output: &Json| -> Vec<Seen> {
        let (step, mut seen) = (&output[0], Vec::new());
        let mut add = |key: &str, pair: &Json| {
            let (offset, message) = (pair[0].as_i64().unwrap(), pair[1].as_u64().unwrap());
            seen.push((key.to_owned(), offset, message));
        };
        match step[1].as_object() {
            None => add(step[1].as_str().unwrap(), &step[2]),
            Some(keys) => {
                for (key, list) in keys {
                    list.as_array()
                        .unwrap()
                        .iter()
                        .for_each(|pair| add(key, pair));
                }
            }
        }
        seen
    };
    let done = log.0.iter().filter(|done| done.f == f);
    done.map(|done| (done.process, entries(&done.output)))
        .collect()
}

/// The anomalies by the words of the module's table, one pair of entries after another.
fn by_the_words(log: &Log) -> BTreeSet<String> {
    let (sends, polls) = (known(log, "send"), known(log, "poll"));
    let shown: BTreeSet<&Seen> = polls.iter().flat_map(|one| &one.1).collect();
    let sent = || sends.iter().flat_map(|one| &one.1);
    let all: BTreeSet<&Seen> = sent().chain(shown.iter().copied()).collect();
    let mut found = BTreeSet::new();
    for one in &all {
        for other in all.iter().filter(|other| other.0 == one.0 && *other != one) {
            if one.1 == other.1 {
                found.insert("inconsistent-offsets");
            }
            if one.2 == other.2 {
                found.insert("duplicate");
            }
        }
    }
    let same = |one: &Seen, other: &Seen| (&one.0, one.2) == (&other.0, other.2);
    for sent in sent().filter(|sent| !shown.iter().any(|one| same(one, sent))) {
        if shown.iter().any(|one| one.0 == sent.0 && one.1 >= sent.1) {
            found.insert("lost-write");
        }
    }
    // Steps between the last places of two messages.
    let steps = |from: &Seen, to: &Seen| {
        let rank = |of: &Seen| {
            let last = all
                .iter()
                .filter(|one| same(one, of))
                .map(|one| one.1)
                .max();
            let before = all.iter().filter(|one| one.0 == of.0 && Some(one.1) < last);
            before.map(|one| one.1).collect::<BTreeSet<_>>().len() as i64
        };
        rank(to) - rank(from)
    };
    let mut last: BTreeMap<(u64, &str), &Seen> = BTreeMap::new();
    for (process, list) in &polls {
        let mut before: Option<&Seen> = None;
        for one in list {
            let within = before.filter(|before| before.0 == one.0);
            let earlier = last.insert((*process, &one.0), one);
            let (from, kinds) = match within {
                Some(from) => (Some(from), ["int-nonmonotonic-poll", "int-poll-skip"]),
                None => (earlier, ["nonmonotonic-poll", "poll-skip"]),
            };
            if let Some(steps) = from
                .map(|from| steps(from, one))
                .filter(|&steps| steps != 1)
            {
                found.insert(kinds[usize::from(steps > 1)]);
            }
            before = Some(one);
        }
    }
    let mut last: BTreeMap<(u64, &str), &Seen> = BTreeMap::new();
    for (process, list) in &sends {
        let earlier = last.insert((*process, &list[0].0), &list[0]);
        if earlier.is_some_and(|earlier| steps(earlier, &list[0]) < 1) {
            found.insert("nonmonotonic-send");
        }
    }
    found.into_iter().map(str::to_owned).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn servers_that_are_wrong_now_and_then_are_judged_by_the_words_of_the_table(
        steps in prop::collection::vec(step(), 1..14)
    ) {
        let log = play(&steps);
        let mut found = log.kinds();
        found.retain(|kind| kind != "unseen" && kind != "not-polled");
        prop_assert_eq!(found, by_the_words(&log));
    }
}
