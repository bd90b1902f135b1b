use std::sync::atomic::AtomicBool;

use crate::estimate::Agreement;
use crate::runner::Control;
use crate::threshold::{Candidates, Observations, Threshold};
use swelkie_nodes::Registry;
use swelkie_protocol::Seed;

use super::*;

const SEED: Seed = Seed(7);

fn searches(text: &str) -> Vec<Search> {
    let experiment = Experiment::parse("test", text, &Registry::new());
    experiment.expect("the experiment is valid").searches
}

fn search(parameter: &str, nodes: u32, target: &str, extra: &str) -> Search {
    let strategy = format!("sample:{parameter}={{{parameter}}}");
    let text = format!(
        "[[threshold]]\nparameter = \"{parameter}\"\nconditions = {{ strategy = \"{strategy}\", nodes = {nodes} }}\n\
         target = {target}\n{extra}"
    );
    searches(&text).remove(0)
}

fn threshold(search: &Search) -> Threshold {
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let threshold = search.run(SEED, control).expect("the search runs");
    threshold.expect("the search was not interrupted")
}

#[test]
fn fanout_thresholds_match_theory() {
    for (nodes, target, fanout) in [(5, "0.99", 4.0), (5, "0.9", 3.0), (10, "0.99", 5.0)] {
        let search = search("fanout", nodes, target, "trials = 60_000");
        assert_eq!(search.theory(), Some(fanout));
        let threshold = threshold(&search);
        assert_eq!(threshold.values(), [Some(fanout); 2], "{threshold:?}");
        assert_eq!(threshold.to_string(), fanout.to_string());
        let estimate = threshold
            .upper_bound_estimate()
            .expect("the threshold was measured");
        assert!(estimate.interval.low > search.target);
    }
}

#[test]
fn fraction_range_contains_theory() {
    let search = search("probability", 5, "0.9", "trials = 5_000");
    let theory = search.theory().expect("theory applies");
    let threshold = threshold(&search);
    let [low, high] = threshold
        .values()
        .map(|value| value.expect("a threshold was found"));
    assert!(
        low - 0.001 <= theory && theory <= high,
        "{theory} {threshold}"
    );
    assert!(high - low < 0.05, "{threshold}");
}

#[test]
fn unreachable_target_reports_none() {
    let mut lossy = search("fanout", 3, "0.999", "");
    lossy.cell.loss = 0.5;
    assert_eq!(lossy.theory(), None);
    let threshold = threshold(&lossy);
    assert_eq!(threshold.to_string(), "none");
    assert_eq!(threshold.values(), [None, None]);
}

#[test]
fn theory_applies_only_to_plain_sampling() {
    let has_theory = |strategy: &str, extra: &str| {
        let text = format!(
            "[[threshold]]\nparameter = \"fanout\"\nconditions = {{ strategy = \"{strategy}\", nodes = 5{extra} }}\n\
             target = 0.9"
        );
        searches(&text)[0].theory().is_some()
    };
    assert!(has_theory("sample:fanout={fanout}", ", loss = \"1%\""));
    let grid = ", topology = 'grid'";
    assert!(!has_theory("sample:fanout={fanout}", grid));
    assert!(has_theory("sample:among=others,fanout={fanout}", grid));
    assert!(has_theory("sample:fanout={fanout}", ", topology = 'total'"));
    assert!(!has_theory("sample:fanout={fanout}", ", horizon = '2ms'"));
    assert!(!has_theory("sample:among=neighbors,fanout={fanout}", ""));
    assert!(!has_theory("sample:back=no,fanout={fanout}", ""));
    assert!(!has_theory("sample:fanout={fanout}", ", broadcasts = 2"));
    assert!(!has_theory("sample-rounds:fanout={fanout}", ""));
}

#[test]
fn narrow_range_containing_expected_value_agrees() {
    let check = |range: [usize; 2], expected: &str| {
        let search = search("fanout", 25, "0.99", &format!("expect = \"{expected}\""));
        let threshold = Threshold::new(&search, SEED, range, Observations::default());
        threshold.check().expect("the search has an expected value")
    };
    let agrees = |precision: &str| Agreement::Agrees(precision.to_owned());
    assert_eq!(check([6, 6], "7"), agrees("exactly"));
    assert_eq!(check([6, 7], "7"), agrees("within 7–8"));
    let disagrees = Agreement::Disagrees("8 is ruled out: 7".to_owned());
    assert_eq!(check([6, 6], "8"), disagrees);
    assert!(matches!(check([2, 9], "7"), Agreement::Inconclusive(_)));
}

#[test]
fn invalid_searches() {
    let block = |parameter: &str, strategy: &str, rest: &str| {
        format!(
            "[[threshold]]\nparameter = '{parameter}'\nconditions = {{ strategy = '{strategy}', nodes = 5 }}\n{rest}"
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
fn fractions_use_precision_of_step() {
    let text = |step: f64, candidate| Candidates::Fractions(step).format(candidate);
    assert_eq!(text(0.001, 277), "0.278");
    assert_eq!(text(0.0025, 1), "0.0050");
    assert_eq!(text(0.5, 1), "1.0");
    assert_eq!(Candidates::Fractions(0.001).len(), 1000);
    assert_eq!(Candidates::Counts(24).format(23), "24");
    let candidates = |nodes| search("share", nodes, "0.9", "").candidates;
    assert_eq!(candidates(100), Candidates::Fractions(1e-3));
    assert_eq!(candidates(1000), Candidates::Fractions(1e-4));
}
