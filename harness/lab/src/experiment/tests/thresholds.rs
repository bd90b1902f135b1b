use std::sync::atomic::{AtomicBool, Ordering};

use crate::estimate::Agreement;
use crate::interval::{Confidence, Proportion};
use crate::runner::Control;
use crate::threshold::{Candidates, Observations, Outcome, Tally, Threshold};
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
    let threshold = search.run(SEED, control, &|_| {}).expect("the search runs");
    threshold
        .finished()
        .expect("the search was not interrupted")
}

#[test]
fn fanout_thresholds_match_theory() {
    for (nodes, target, fanout) in [(5, "0.99", 4.0), (5, "0.9", 3.0), (10, "0.99", 5.0)] {
        let search = search("fanout", nodes, target, "trials = 60_000");
        assert_eq!(search.theory(), Some(fanout));
        let threshold = threshold(&search);
        assert_eq!(threshold.values(), [Some(fanout); 2], "{threshold:?}");
        assert_eq!(threshold.to_string(), fanout.to_string());
        let sufficient = threshold.sufficient().expect("the threshold was measured");
        assert!(sufficient.reached_all.interval(Confidence::P999).low > search.target);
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
    assert_eq!(threshold.to_string(), "none found");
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
        let threshold = Threshold {
            range,
            ..Threshold::new(&search, SEED, Observations::default())
        };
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
fn bounds_keep_to_the_values_that_a_strategy_can_use() {
    let registry = swelkie_nodes::registry::Registry::new();
    let within = |strategy: &str, parameter: &str, bounds: &str| {
        let entry = registry.get(strategy).unwrap();
        let found = Candidates::of_parameter(entry, parameter, 10, bounds.parse().ok(), None);
        found.map_or_else(|error| error.to_string(), |found| found.to_string())
    };
    // A `k` of 0 means that a rumor never stops.
    assert_eq!(within("rumor", "k", "0..200"), "1..200");
    assert_eq!(within("sample", "fanout", "5..20"), "5..9");
    assert_eq!(within("sample", "share", "0..1"), "0.01..1 by 0.01");
    for bounds in ["15..20", "0..1"] {
        assert_eq!(
            within("sample", "fanout", bounds),
            "`fanout` needs bounds within 1..9"
        );
    }
}

#[test]
fn bounds_are_fractions_or_whole_numbers() {
    let ends = |text: &str| {
        let candidates: Candidates = text.parse().ok()?;
        let indices = [0, 1, candidates.len() - 1];
        Some(indices.map(|index| candidates.format(index)).join(" "))
    };
    assert_eq!(ends("0..1").unwrap(), "0.00 0.01 1.00");
    assert_eq!(ends("10.0..14.0").unwrap(), "10.00 10.01 14.00");
    assert_eq!(ends("90%..100%").unwrap(), "0.900 0.901 1.000");
    assert_eq!(ends("0.125..0.7").unwrap(), "0.125 0.135 0.695");
    assert_eq!(ends("0..24").unwrap(), "0 1 24");
    for invalid in ["1", "1..0", "5..5", "0.5..inf", "-1..3", "a..b"] {
        assert_eq!(ends(invalid), None, "{invalid}");
    }

    let smallest = |nodes| search("share", nodes, "0.9", "").candidates.format(0);
    assert_eq!(smallest(100), "0.001");
    assert_eq!(smallest(1000), "0.0001");
}

#[test]
fn only_a_count_of_peers_ends_at_the_size_of_the_cluster() {
    assert_eq!(search("fanout", 3, "0.9", "").candidates.len(), 2);

    let text = "[[threshold]]\nparameter = 'k'\ntarget = 0.9\n\
                conditions = { strategy = 'rumor:k={k}', nodes = 2 }";
    assert!(searches(text)[0].candidates.len() > 50);
}

#[test]
fn smaller_budget_widens_the_range() {
    let [small, large] = [60_000, 400_000].map(|budget| {
        let found = threshold(&Search {
            budget: Some(budget),
            ..search("probability", 2, "0.9", "")
        });
        found.range[1] - found.range[0]
    });
    assert!(large < small, "{large} {small}");
}

#[test]
fn sentences_claim_only_what_was_tried() {
    let sentences = |successes: [u64; 3], is_cut_off| {
        let search = search("fanout", 4, "0.9", "");
        let tallies = successes.map(|successes| Tally {
            reached_all: Proportion {
                successes,
                trials: 1000,
            },
            messages: 7000,
            is_cut_off,
            ..Tally::default()
        });
        let observed = Observations {
            candidates: tallies.into_iter().enumerate().collect(),
            ..Observations::default()
        };
        let found = [Threshold::new(&search, SEED, observed)];
        [
            conclusion::of_thresholds(&[search], &found),
            table::notes(&[], &[], &found),
        ]
        .concat()
        .join(" ")
    };
    let texts = [
        sentences([100, 1000, 100], false),
        sentences([100, 700, 100], false),
        sentences([100, 900, 900], false),
        sentences([100, 1000, 1000], true),
        sentences([1000, 1000, 100], false),
        sentences([1000, 900, 100], false),
        sentences([1000, 1000, 1000], false),
    ];
    assert_snapshot!(texts.join("\n"));
}

#[test]
fn parameter_that_does_not_matter_is_recognized_without_long_trials() {
    let mut search = searches(
        "[[threshold]]\nparameter = 'bits'\ntarget = 0.5\n\
         conditions = { strategy = 'bloom:bits={bits}', nodes = 3, horizon = '20s' }",
    )
    .remove(0);
    search.candidates = Candidates::Counts { min: 1, max: 3 };
    let found = [threshold(&search)];

    let text = conclusion::of_thresholds(&[search], &found).join(" ");
    assert!(
        text.contains("no sign that `bits` decides whether values arrive"),
        "{text}"
    );
    // Until the horizon, the nodes would exchange hundreds of messages.
    let tally = found[0].sufficient().unwrap();
    assert!(tally.messages < 30 * tally.reached_all.trials, "{tally:?}");
    assert_eq!(found[0].messages_per_value(), None);
}

#[test]
fn canceled_search_has_the_range_so_far() {
    let stop = AtomicBool::new(false);
    let control = Control {
        jobs: 1,
        stop: &stop,
        progress: &|_| {},
    };
    let stop_at_first_answer = |so_far: &Threshold| {
        stop.store(so_far.values()[1].is_some(), Ordering::Relaxed);
    };
    let search = search("probability", 2, "0.9", "");
    let Ok(Outcome::Canceled(so_far)) = search.run(SEED, control, &stop_at_first_answer) else {
        panic!("the search was not canceled");
    };
    let [low, high] = so_far.values().map(Option::unwrap);
    assert!(low <= 0.9 && 0.9 < high, "{so_far}");
}
