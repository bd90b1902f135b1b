use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use crate::estimate::Agreement;
use crate::runner::Control;
use crate::threshold::{Ladder, Threshold};
use swelkie_protocol::Seed;

use super::*;

const SEED: Seed = Seed(7);

fn searches(text: &str) -> Vec<Search> {
    let experiment = Experiment::parse("test", text);
    experiment.expect("an experiment").searches
}

fn search(seek: &str, nodes: u32, target: &str, more: &str) -> Search {
    let strategy = format!("sample:{seek}={{{seek}}}");
    let text = format!(
        "[[threshold]]\nseek = \"{seek}\"\nof = {{ strategy = \"{strategy}\", nodes = {nodes} }}\n\
         target = {target}\n{more}"
    );
    searches(&text).remove(0)
}

fn threshold(search: &Search) -> Threshold {
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let threshold = search.run(SEED, control).expect("played");
    threshold.expect("not stopped")
}

#[test]
fn the_fan_outs_that_theory_asks_for_are_found() {
    for (nodes, target, fanout) in [(5, "0.99", 4.0), (5, "0.9", 3.0), (10, "0.99", 5.0)] {
        let search = search("fanout", nodes, target, "trials = 60_000");
        assert_eq!(search.theory(), Some(fanout));
        let threshold = threshold(&search);
        assert_eq!(threshold.values(), [Some(fanout); 2], "{threshold:?}");
        assert_eq!(threshold.to_string(), fanout.to_string());
        let there = threshold.there().expect("it was tried");
        assert!(there.interval.low > search.target);
    }
}

#[test]
fn shares_close_in_on_what_theory_asks_for() {
    let search = search("share", 5, "0.9", "trials = 5_000");
    let theory = search.theory().expect("theory applies");
    let threshold = threshold(&search);
    let [low, high] = threshold.values().map(|value| value.expect("a share"));
    assert!(
        low - 0.001 <= theory && theory <= high,
        "{theory} {threshold}"
    );
    assert!(high - low < 0.05, "{threshold}");
}

#[test]
fn what_no_parameter_reaches_is_said() {
    let mut lossy = search("fanout", 3, "0.999", "");
    lossy.cell.loss = 0.5;
    assert_eq!(lossy.theory(), None);
    let threshold = threshold(&lossy);
    assert_eq!(threshold.to_string(), "none");
    assert_eq!(threshold.values(), [None, None]);
}

#[test]
fn theory_speaks_only_of_what_it_is_about() {
    let about = |strategy: &str, more: &str| {
        let text = format!(
            "[[threshold]]\nseek = \"fanout\"\nof = {{ strategy = \"{strategy}\", nodes = 5{more} }}\n\
             target = 0.9"
        );
        searches(&text)[0].theory().is_some()
    };
    assert!(about("sample:fanout={fanout}", ", loss = \"1%\""));
    assert!(!about("sample:among=neighbours,fanout={fanout}", ""));
    assert!(!about("sample:back=no,fanout={fanout}", ""));
    assert!(!about("sample:share=0.3,fanout={fanout}", ""));
    assert!(!about("sample:fanout={fanout}", ", broadcasts = 2"));
    assert!(!about("sample-rounds:fanout={fanout}", ""));
}

#[test]
fn a_printed_answer_agrees_with_a_range_that_contains_it_and_is_narrow() {
    let judged = |range: [usize; 2], printed: &str| {
        let search = search("fanout", 25, "0.99", &format!("expect = \"{printed}\""));
        let threshold = Threshold::new(&search, SEED, range, &BTreeMap::new());
        threshold.judge().expect("an answer was expected")
    };
    let agrees = |shown: &str| Agreement::Agrees(shown.to_owned());
    assert_eq!(judged([6, 6], "7"), agrees("exactly"));
    assert_eq!(judged([6, 7], "7"), agrees("within 7…8"));
    let missed = Agreement::Misses("8 is ruled out: 7".to_owned());
    assert_eq!(judged([6, 6], "8"), missed);
    assert!(matches!(judged([2, 9], "7"), Agreement::Undecided(_)));
}

#[test]
fn invalid_searches() {
    let block = |seek: &str, strategy: &str, rest: &str| {
        format!(
            "[[threshold]]\nseek = '{seek}'\nof = {{ strategy = '{strategy}', nodes = 5 }}\n{rest}"
        )
    };
    let fanout = |rest: &str| block("fanout", "sample:fanout={fanout}", rest);
    let share = |rest: &str| block("share", "sample:share={share}", rest);
    assert_snapshot!(errors(&[
        fanout("target = 1.5"),
        fanout("target = 0"),
        fanout(""),
        block("share", "sample", "target = 0.9"),
        block("among", "sample:among={among}", "target = 0.9"),
        fanout("target = 0.9\ntrials = 50"),
        fanout("target = 0.9\nresolution = 0.1"),
        share("target = 0.9\nresolution = 0.0"),
        share("target = [0.9, 0.99]\nexpect = ['.7', '.8', '.9']"),
        share("target = 0.9\nexpect = 'x'"),
        share("target = 0.9\nwidth = 3"),
    ]));
}

#[test]
fn shares_are_written_with_as_many_digits_as_their_step() {
    let text = |step: f64, candidate| Ladder::Shares(step).text(candidate);
    assert_eq!(text(0.001, 277), "0.278");
    assert_eq!(text(0.0025, 1), "0.0050");
    assert_eq!(text(0.5, 1), "1.0");
    assert_eq!(Ladder::Shares(0.001).len(), 1000);
    assert_eq!(Ladder::Counts(24).text(23), "24");
    let found = |nodes| search("share", nodes, "0.9", "").ladder;
    assert_eq!(found(100), Ladder::Shares(1e-3));
    assert_eq!(found(1000), Ladder::Shares(1e-4));
}
