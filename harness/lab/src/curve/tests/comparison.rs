//! Comparisons with sampling, in which a built-in strategy stands in for the program.

use swelkie_testing::test_size;

use super::*;
use crate::curve::comparison::{CONFIDENCE, Winner, compared, winner};
use crate::estimate::Estimate;
use crate::interval::{Interval, Proportion};
use crate::measure::Detail;
use crate::{Cluster, Milestone};

/// A program that behaves like a strategy in whose spec `{}` stands for the setting.
struct Imitation {
    spec: &'static str,
    /// The factor by which the program sends more messages than the strategy.
    overhead: f64,
}

const EXACT_COPY: Imitation = Imitation {
    spec: "sample:back=no,probability={}",
    overhead: 1.0,
};

impl Program for Imitation {
    fn run(
        &self,
        value: &str,
        cell: &Cell,
        seed: Seed,
        stop: &AtomicBool,
    ) -> Result<Option<ProgramRun>, ProgramError> {
        let spec = self.spec.replace("{}", value);
        let conditions = cell.conditions(seed, Detail::Basic)?;
        let mut cluster = Cluster::new(&cell.registry, &spec, &conditions)?;

        let mut reached_all = 0;
        let mut messages = 0;
        for number in 0..VALUES_PER_RUN {
            let trial = cluster.run(seed.child(&number.to_string()));
            reached_all += u64::from(trial.rumors[0].time_to(Milestone::P100).is_some());
            messages += trial.traffic.sent;
        }
        Ok(model(|_| 1.0)
            .run("0", cell, seed, stop)?
            .map(|run| ProgramRun {
                reached_all,
                messages: Some((messages as f64 * self.overhead) as u64),
                ..run
            }))
    }
}

/// Returns an empty curve for a target of 90%. `conditions` are those of an experiment file.
fn question(bounds: &str, conditions: &str) -> Curve {
    let text = format!(
        "[[threshold]]\nparameter = 'probability'\ntarget = 0.9\n\
         conditions = {{ strategy = 'sample:back=no,probability={{probability}}', {conditions} }}"
    );
    let mut experiment = Experiment::parse("test", &text, &Registry::new()).unwrap();
    Curve::new(Question {
        sampling: experiment.searches.remove(0),
        ..curve(bounds).question
    })
}

fn finish(mut curve: Curve, program: &dyn Program, seed: u64) -> Curve {
    while !curve.is_finished {
        curve.advance(program, Seed(seed), CONTROL).unwrap();
    }
    curve
}

fn winner_of(curve: &Curve) -> Option<Winner> {
    let program = curve.performance(compared(&curve.rows()).unwrap());
    curve.baselines.as_ref().unwrap().winner(&program)
}

/// Returns the performance of a setting that has lost this many of its values.
fn measured(cost: f64, lost: u64, trials: u64) -> Performance {
    let successes = trials - lost;
    let reliability = Estimate::proportion(Proportion { successes, trials }, CONFIDENCE);
    let cost = Estimate {
        value: cost,
        interval: Interval {
            low: cost - 0.1,
            high: cost + 0.1,
        },
        trials,
    };
    Performance {
        reliability,
        cost: Some(cost),
    }
}

#[test]
fn winner_must_be_clearly_cheaper_and_no_less_reliable() {
    let sampling = [
        (10.0, 1000),
        (12.0, 400),
        (15.0, 100),
        (20.0, 10),
        (30.0, 0),
    ]
    .map(|(cost, lost)| measured(cost, lost, 10_000));
    for (cost, lost, expected) in [
        // On the curve of sampling, far above a target of 90%.
        (15.0, 10, None),
        (11.0, 10, Some(Winner::Program)),
        (21.0, 10, Some(Winner::Sampling)),
        // Cheap, but only because it loses values.
        (9.0, 200, None),
        // Without a loss, the program may be as reliable as flooding.
        (25.0, 0, None),
        (30.0, 0, None),
        (31.0, 0, Some(Winner::Sampling)),
        (14.0, 0, Some(Winner::Program)),
    ] {
        let program = measured(cost, lost, 1000);
        assert_eq!(winner(&program, &sampling, &[]), expected, "{cost}, {lost}");
    }
}

#[test]
fn program_must_beat_the_fixed_fanouts_too() {
    let sampling = [measured(20.0, 2000, 10_000), measured(30.0, 0, 10_000)];
    let fanouts = [measured(10.0, 500, 10_000), measured(15.0, 10, 10_000)];
    for (cost, lost, expected) in [
        (10.0, 50, None),
        (9.0, 50, Some(Winner::Program)),
        (10.0, 5, Some(Winner::Program)),
        (16.0, 50, Some(Winner::Sampling)),
    ] {
        let program = measured(cost, lost, 1000);
        assert_eq!(
            winner(&program, &sampling, &fanouts),
            expected,
            "{cost}, {lost}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn exact_copy_of_a_fixed_fanout_neither_wins_nor_loses() {
    let program = Imitation {
        spec: "sample:among=neighbors,fanout={}",
        overhead: 1.0,
    };
    for seed in 0..test_size(1, 5) {
        let found = finish(
            question("1..3", "nodes = 9, topology = 'grid'"),
            &program,
            seed,
        );
        let text = found.comparison().unwrap();
        assert!(
            text.starts_with("Neither") && text.contains("With a fanout of 2"),
            "{seed}: {text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn exact_copy_of_sampling_neither_wins_nor_loses() {
    // A coarse step overshoots the target. The last setting is flooding, which loses no value. On
    // a line, no fixed fanout can do better than a probability.
    for (step, seed) in [0.25, 0.5]
        .into_iter()
        .cartesian_product(0..test_size(1, 5))
    {
        let mut curve = question("0..1", "nodes = 3, topology = 'line'");
        curve.question.sampling.target = 0.4;
        curve.question.candidates = curve.question.candidates.with_step(step, "x").unwrap();
        let program = Imitation {
            spec: "sample:among=neighbors,probability={}",
            ..EXACT_COPY
        };
        let found = finish(curve, &program, seed);

        let text = found.comparison().unwrap();
        assert!(
            text.starts_with("Neither") && !text.ends_with("is cheaper."),
            "{seed}: {text}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn clear_difference_in_cost_names_the_winner() {
    for (overhead, expected, start) in [
        (0.7, Winner::Program, "Your node beats `sample`"),
        (1.3, Winner::Sampling, "`sample` beats your node"),
    ] {
        let program = Imitation {
            overhead,
            ..EXACT_COPY
        };
        let found = finish(question("0..1", "nodes = 5"), &program, 0);
        let text = found.comparison().unwrap();
        assert_eq!(winner_of(&found), Some(expected), "{text}");
        assert!(text.starts_with(start), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn sampling_is_tuned_to_the_program_and_agrees_with_theory() {
    // On a line of three nodes, sampling reaches all with p², and sends (4p + 2p²) / 3 messages.
    let found = search_with_baselines(curve("1..2"), &model(|_| 0.96), 0);
    let share = compared(&found.rows()).unwrap().share();
    let Baselines {
        flooding, tuned, ..
    } = found.baselines.unwrap();
    let tuned = tuned.unwrap().figures;
    assert!((tuned.share() - share).abs() < 0.008, "{tuned:?}");
    let cost = (4.0 * share.sqrt() + 2.0 * share) / 3.0;
    assert!((tuned.cost.unwrap() - cost).abs() < 0.015, "{tuned:?}");

    // Two of the three origins are two hops from the other end.
    assert_eq!(flooding.time, Some(Duration::from_millis(2)));
    assert_eq!(flooding.cost, Some(2.0));
}

#[test]
#[ignore = "slow"]
fn program_without_a_loss_is_credited_with_the_lower_end_of_its_interval() {
    // The model sends as many messages as its setting says, and flooding sends 2.
    for (bounds, expected) in [
        ("1..2", Some(Winner::Program)),
        ("2..3", None),
        ("3..4", Some(Winner::Sampling)),
    ] {
        let mut curve = curve(bounds);
        curve.question.trials = Some(1200);
        let found = search_with_baselines(curve, &model(|_| 1.0), 0);
        let text = found.comparison().unwrap();
        assert_eq!(winner_of(&found), expected, "{text}");
        assert!(text.contains("at least 99.75%"), "{text}");

        // The model takes 5 ms, and sampling 2 ms. That is mentioned only if the model wins.
        let is_winner = expected == Some(Winner::Program);
        assert_eq!(text.contains("is slower"), is_winner, "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn program_can_be_more_reliable_than_any_sampling() {
    // With this loss, flooding reaches all nodes with 64% of the values, at 1.73 messages each.
    for (bounds, start) in [
        ("1..2", "Your node beats `sample`: it is both"),
        ("3..4", "Your node is more reliable than `sample` can be."),
    ] {
        let curve = question(bounds, "nodes = 3, topology = 'line', loss = '20%'");
        let text = finish(curve, &model(|_| 1.0), 0).comparison().unwrap();
        assert!(text.starts_with(start), "{text}");
        assert!(text.contains("forwards to every neighbor"), "{text}");
    }
}

#[test]
fn search_that_was_cut_short_has_a_chart_but_no_winner() {
    let model = Model {
        runs_left: AtomicU64::new(14),
        ..model(|x| x / 20.0)
    };
    let found = search_with_baselines(curve("1..24"), &model, 0);
    assert!(!found.is_finished() && found.comparison().is_none());
    assert!(found.cost_curves().is_some());
}

#[test]
#[ignore = "slow"]
fn page_begins_with_the_comparison_and_its_chart() {
    let found = search_with_baselines(curve("1..4"), &model(|x| 0.88 + x / 40.0), 0);
    let page = crate::experiment::html::render_curves(&[found]).into_string();
    let (start, _) = page.split_once("</figure>").unwrap();
    for part in [
        "beats your node",
        "messages per value",
        ">sample, from",
        ">your node",
        ">flood<",
    ] {
        assert!(start.contains(part), "{part}");
    }
}

/// A program whose cost grows with its setting. From the setting 2 on, it is hardly any more reliable.
struct Saturating;

impl Program for Saturating {
    fn run(
        &self,
        value: &str,
        cell: &Cell,
        seed: Seed,
        stop: &AtomicBool,
    ) -> Result<Option<ProgramRun>, ProgramError> {
        let setting: u64 = value.parse()?;
        let run = model(|_| 1.0).run("0", cell, seed, stop)?;
        Ok(run.map(|run| ProgramRun {
            reached_all: if setting == 1 { 10 } else { 48 + setting },
            messages: Some(setting * VALUES_PER_RUN),
            ..run
        }))
    }
}

#[test]
fn setting_that_is_barely_more_reliable_does_not_stand_for_the_program() {
    let found = finish(curve("1..3"), &Saturating, 0);
    let rows = found.rows();
    assert_eq!(compared(&rows).unwrap().figures.cost, Some(2.0));
}
