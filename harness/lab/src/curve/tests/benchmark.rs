//! Judges the planner by many searches on synthetic programs. To print the whole table:
//!
//! ```sh
//! SEEDS=200 cargo test -p swelkie-lab --lib benchmark -- --ignored --nocapture
//! ```

use std::env;

use super::*;

/// The name, bounds and shape of each curve.
const CURVES: [(&str, &str, Shape); 4] = [
    ("steep", "1..24", fanout),
    ("shallow", "0..1", |p| 1.0 - 0.7 * libm::pow(1.0 - p, 2.0)),
    ("falling", "100..8000", |period| {
        1.0 - libm::pow((period - 1200.0).max(0.0) / 5000.0, 2.0)
    }),
    ("humped", "0..1", |x| {
        1.0 - libm::pow((x - 0.41) / 0.33, 4.0)
    }),
];

/// Returns the chance that each of 25 nodes is among the `k` random peers of some other node.
pub(super) fn fanout(k: f64) -> f64 {
    libm::exp(-25.0 * libm::pow(1.0 - k / 24.0, 24.0))
}

/// The results of one search per seed.
#[derive(Debug, Default)]
struct Score {
    /// The number of searches with any wrong verdict.
    wrong: u64,
    /// The number of searches that found no setting to be enough.
    unanswered: u64,
    undecided: Vec<usize>,
    runs: Vec<usize>,
}

fn score(bounds: &str, shape: Shape, target: f64, together: u64, seeds: u64) -> Score {
    let mut empty = curve(bounds);
    empty.question.sampling.target = target;
    let model = Model {
        together,
        ..model(shape)
    };

    let mut score = Score::default();
    for seed in 0..seeds {
        let found = search(empty.clone(), &model, seed);
        score.wrong += u64::from(has_wrong_verdict(&found, shape));
        score.unanswered += u64::from(cheapest(&found.rows()).is_none());
        score.undecided.push(undecided_settings(&found));
        score.runs.push(total_runs(&found));
    }
    score
}

/// Counts the candidates that neither have a verdict, nor lie between two rows with the same one.
fn undecided_settings(curve: &Curve) -> usize {
    let decided: usize = curve
        .rows()
        .chunk_by(|left, right| left.verdict == right.verdict)
        .filter(|stretch| stretch[0].verdict.is_some())
        .map(|stretch| stretch[stretch.len() - 1].candidate - stretch[0].candidate + 1)
        .sum();
    curve.question.candidates.len() - decided
}

fn percentile(values: &[usize], percent: usize) -> usize {
    let rank = (values.len() * percent).div_ceil(100);
    *values.iter().sorted().nth(rank - 1).unwrap()
}

#[test]
#[ignore = "slow"]
fn wrong_verdicts_are_rare_on_all_curves() {
    let seeds = env::var("SEEDS").map_or(20, |seeds| seeds.parse().unwrap());
    let mut wrong = 0;
    let mut unanswered = 0;
    let mut searches = 0;

    println!("curve    target  together  wrong  unanswered  undecided p50   p95  runs p50   p95");
    for ((name, bounds, shape), target, together) in
        itertools::iproduct!(CURVES, [0.9, 0.99], [1, 5, VALUES_PER_RUN])
    {
        let score = score(bounds, shape, target, together, seeds);
        println!(
            "{name:8} {target:6} {together:9} {:6} {:11} {:14} {:5} {:9} {:5}",
            score.wrong,
            score.unanswered,
            percentile(&score.undecided, 50),
            percentile(&score.undecided, 95),
            percentile(&score.runs, 50),
            percentile(&score.runs, 95),
        );
        wrong += score.wrong;
        unanswered += score.unanswered;
        searches += seeds;
    }
    assert!(wrong * 100 <= searches, "{wrong} of {searches}");
    // A planner that decides nothing is never wrong.
    assert!(unanswered * 10 <= searches, "{unanswered} of {searches}");
}

#[test]
fn values_that_are_lost_in_batches_take_few_runs() {
    let score = score("1..24", fanout, 0.99, 5, 20);
    assert!(score.wrong <= 1 && score.unanswered == 0, "{score:?}");
    assert!(percentile(&score.runs, 90) <= 100, "{score:?}");
    assert!(percentile(&score.undecided, 50) <= 2, "{score:?}");
}
