//! Searches on synthetic curves, whose truth is known.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use insta::assert_snapshot;
use itertools::Itertools as _;
use rand::RngExt as _;
use swelkie_nodes::Registry;

use super::rows::{Side, borders, cheapest};
use super::*;
use crate::cell::Cell;
use crate::experiment::Experiment;

mod benchmark;
mod references;

const TARGET: f64 = 0.9;

static NEVER_STOP: AtomicBool = AtomicBool::new(false);
static CONTROL: Control = Control {
    jobs: 1,
    stop: &NEVER_STOP,
    progress: &|_| {},
};

/// The probability that a value reaches all nodes, as a function of the setting.
type Shape = fn(f64) -> f64;

/// A program that sends as many messages per value as its setting says.
struct Model {
    shape: Shape,
    /// The number of consecutive values that succeed or fail together.
    together: u64,
    is_periodic: bool,
    work: u64,
    /// The number of runs after which all are canceled.
    runs_left: AtomicU64,
}

fn model(shape: Shape) -> Model {
    Model {
        shape,
        together: 1,
        is_periodic: false,
        work: steps::BUDGET / 500,
        runs_left: AtomicU64::new(u64::MAX),
    }
}

impl Program for Model {
    fn run(
        &self,
        value: &str,
        _: &Cell,
        seed: Seed,
        _: &AtomicBool,
    ) -> Result<Option<ProgramRun>, ProgramError> {
        if self.runs_left.load(Ordering::Relaxed) == 0 {
            return Ok(None);
        }
        self.runs_left.fetch_sub(1, Ordering::Relaxed);

        let setting: f64 = value.parse()?;
        let probability = (self.shape)(setting).clamp(0.0, 1.0);
        let mut rng = seed.rng();
        let groups = (0..VALUES_PER_RUN / self.together).filter(|_| rng.random_bool(probability));
        let reached_all = groups.count() as u64 * self.together;
        Ok(Some(ProgramRun {
            reached_all,
            messages: (!self.is_periodic).then_some((setting * VALUES_PER_RUN as f64) as u64),
            median_time: Some(Duration::from_millis(5)),
            is_spreading: self.is_periodic && reached_all < VALUES_PER_RUN,
            left_topology: false,
            wait: Duration::from_secs(10),
            is_overdue: false,
            work: self.work,
        }))
    }
}

/// Returns an empty curve on a line of three nodes.
fn curve(bounds: &str) -> Curve {
    let text = "[[threshold]]\nparameter = 'probability'\ntarget = 0.9\n\
                conditions = { strategy = 'sample:probability={probability}', nodes = 3, topology = 'line' }";
    let mut experiment = Experiment::parse("test", text, &Registry::new()).unwrap();
    Curve::new(Question {
        parameter: "x".to_owned(),
        candidates: bounds.parse().unwrap(),
        rate: 100.0,
        recovery: Duration::from_secs(10),
        trials: None,
        sampling: experiment.searches.remove(0),
    })
}

/// Runs a search without references, which would take most of the time.
fn search(mut curve: Curve, model: &Model, seed: u64) -> Curve {
    while model.runs_left.load(Ordering::Relaxed) > 0 {
        let Some(step) = steps::next(&curve) else {
            curve.is_finished = true;
            break;
        };
        curve.run_step(step, model, Seed(seed), CONTROL).unwrap();
    }
    curve
}

fn search_with_references(mut curve: Curve, model: &Model, seed: u64) -> Curve {
    while !curve.is_finished && model.runs_left.load(Ordering::Relaxed) > 0 {
        curve.advance(model, Seed(seed), CONTROL).unwrap();
    }
    curve
}

impl Curve {
    fn sentences(&self) -> Vec<String> {
        [vec![self.answer()], self.remarks()].concat()
    }
}

fn total_runs(curve: &Curve) -> usize {
    curve.runs.values().map(Vec::len).sum()
}

/// Returns `true` if a verdict contradicts `shape`. A setting on the target may have either.
fn has_wrong_verdict(curve: &Curve, shape: Shape) -> bool {
    curve.rows().iter().any(|row| {
        let truth = shape(curve.question.candidates.value(row.candidate));
        match row.verdict {
            Some(Side::Enough) => truth < curve.target() - 1e-9,
            Some(Side::Short) => truth > curve.target() + 1e-9,
            None => false,
        }
    })
}

#[test]
fn finds_every_crossing_in_either_direction() {
    let shapes: [(&str, Shape, &[f64]); 6] = [
        ("rising", |x| x, &[0.9]),
        ("falling", |x| 1.0 - x, &[0.1]),
        ("hump", |x| 1.2 - 4.0 * (x - 0.45).abs(), &[0.375, 0.525]),
        (
            "hump beside the sweep",
            |x| 1.1 - 6.0 * (x - 0.35).abs(),
            &[0.317, 0.383],
        ),
        (
            "hidden hump",
            |x| f64::from((x - 0.6).abs() < 0.045),
            &[0.555, 0.645],
        ),
        ("valley", |x| 3.0 * (x - 0.5).abs(), &[0.2, 0.8]),
    ];
    for ((name, shape, crossings), seed) in shapes.into_iter().cartesian_product(0..5) {
        let found = search(curve("0..1"), &model(shape), seed);
        let context = format!("{name}, seed {seed}: {:?}", found.sentences());
        assert!(!has_wrong_verdict(&found, shape), "{context}");
        assert!(total_runs(&found) <= 100, "{context}");

        let rows = found.rows();
        for side in [Side::Enough, Side::Short] {
            let borders = borders(&rows, side);
            assert_eq!(borders.len(), crossings.len(), "{context}");
            for (row, crossing) in borders.iter().zip(crossings) {
                let setting = found.question.candidates.value(row.candidate);
                assert!((setting - crossing).abs() < 0.1, "{context}");
            }
        }
    }
}

#[test]
fn begins_with_a_coarse_sweep() {
    let mut curve = curve("0..1");
    for setting in ["x=0.00", "x=0.25", "x=0.50", "x=0.75", "x=1.00"] {
        let line = curve.advance(&model(|_| 1.0), Seed(0), CONTROL).unwrap();
        assert!(line.unwrap().starts_with(setting));
    }
    assert_eq!(total_runs(&curve), 10);
    assert_eq!(curve.next_runs().unwrap(), "x=0.00, runs 3 to 4");
}

#[test]
fn stops_early_if_the_curve_never_crosses() {
    let shapes: [(Shape, Side); 4] = [
        (|_| 1.0, Side::Enough),
        (|x| 0.96 + (x - 0.5).abs(), Side::Enough),
        (|_| 0.0, Side::Short),
        (|x| x / 2.0, Side::Short),
    ];
    for (shape, side) in shapes {
        let found = search(curve("0..1"), &model(shape), 0);
        let rows = found.rows();
        assert!(rows.iter().all(|row| row.verdict == Some(side)), "{rows:?}");
        assert!(total_runs(&found) <= 60, "{rows:?}");

        let closest = rows
            .iter()
            .min_set_by_key(|row| ((row.share() - TARGET).abs() * 1e6) as u64);
        assert!(closest.iter().any(|row| row.is_confirmed), "{rows:?}");
    }
}

#[test]
fn verdicts_hold_even_if_the_values_of_a_run_fail_together() {
    for together in [10, 100] {
        let model = Model {
            together,
            ..model(|x| x / 10.0 + 0.05)
        };
        let mut wrong = 0;
        for seed in 0..20 {
            let found = search(curve("1..12"), &model, seed);
            assert!(cheapest(&found.rows()).is_some(), "{seed}");
            wrong += usize::from(has_wrong_verdict(&found, model.shape));
        }
        assert!(wrong <= 1, "{together}: {wrong}");
    }
}

#[test]
fn expensive_program_gets_an_answer_within_the_budget() {
    let model = Model {
        work: steps::BUDGET / 50,
        ..model(|x| x)
    };
    let found = search(curve("0..1"), &model, 0);
    assert!(cheapest(&found.rows()).is_some());
    // The work of a new setting is not known in advance.
    assert!(total_runs(&found) <= 52, "{}", total_runs(&found));
}

#[test]
fn lucky_runs_confirm_nothing_once_whole_runs_have_failed() {
    let model = Model {
        together: VALUES_PER_RUN,
        work: steps::BUDGET / 50,
        ..model(benchmark::fanout)
    };
    for seed in 0..10 {
        let mut curve = curve("1..24");
        curve.question.sampling.target = 0.99;
        let found = search(curve, &model, seed);
        let text = [found.sentences(), found.details()].concat().join(" ");
        assert!(
            text.contains("do not show which x") && text.contains("no value was lost in"),
            "{text}"
        );
        assert!(total_runs(&found) <= 110, "{}", total_runs(&found));
    }
}

#[test]
fn many_runs_go_to_a_setting_that_is_clear_of_the_losses() {
    let model = Model {
        together: VALUES_PER_RUN,
        ..model(|x| 1.0 - libm::pow((x - 1200.0).max(0.0) / 5000.0, 2.0))
    };
    for seed in 0..5 {
        let mut curve = curve("100..8000");
        curve.question.sampling.target = 0.99;
        let found = search(curve, &model, seed);
        let text = found.sentences().join(" ");
        let rows = found.rows();
        let row = rows::best(&rows).unwrap();
        let setting = found.question.candidates.value(row.candidate);
        assert!(setting < 1700.0 && row.figures.runs > 100, "{text}");
        // The untested settings next to a sufficient one are undecided too.
        let undecided = if row.is_confirmed {
            setting + 1.0
        } else {
            100.0
        };
        assert!(
            text.contains(&format!("The settings x={undecided} to")),
            "{text}"
        );
        assert!(total_runs(&found) <= 500, "{}", total_runs(&found));
    }
}

#[test]
fn suggested_trials_confirm_a_flawless_setting_although_whole_runs_fail() {
    let model = Model {
        together: VALUES_PER_RUN,
        ..model(|x| x / 4.0)
    };
    for (trials, expected) in [
        (5000, "--trials 30000, which allows 300 runs"),
        (30_000, "x=4 is enough"),
    ] {
        let mut curve = curve("1..5");
        curve.question.sampling.target = 0.99;
        curve.question.trials = Some(trials);
        let text = search(curve, &model, 0).sentences().join(" ");
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn notes_explain_the_wait() {
    let mut found = search(curve("1..2"), &model(|_| 0.0), 0);
    found.question.recovery = Duration::from_secs(1);
    for run in found.runs.values_mut().flatten() {
        run.messages = None;
    }
    let notes = found.notes().join(" ");
    assert!(
        notes.contains("With a longer --recovery, more values may arrive"),
        "{notes}"
    );
    assert!(notes.contains("10 s (longer than --recovery"), "{notes}");
}

#[test]
fn longer_wait_removes_the_deadline_only_from_a_positive_answer() {
    for (program, has_deadline) in [(model(|_| 0.0), true), (model(|_| 1.0), false)] {
        let mut found = search(curve("1..2"), &program, 0);
        for run in found.runs.values_mut().flatten() {
            run.is_overdue = true;
        }
        let answer = found.answer();
        assert_eq!(answer.contains("within 10 s"), has_deadline, "{answer}");
    }
}

#[test]
fn answer_names_every_sufficient_setting_if_the_results_change_twice() {
    let hump = model(|x| f64::from((2.0..=4.0).contains(&x)));
    let answer = search(curve("1..5"), &hump, 0).answer();
    assert!(answer.contains(" x=2, x=3 and x=4 are enough"), "{answer}");
}

#[test]
fn answer_is_a_range_if_the_settings_before_the_sufficient_one_are_undecided() {
    // The settings from 9 to 12 are exactly on the target.
    let rising: Shape = |x| [0.5, TARGET, 1.0][usize::from(x > 8.0) + usize::from(x > 12.0)];
    let falling: Shape = |x| [1.0, TARGET, 0.5][usize::from(x > 8.0) + usize::from(x > 12.0)];
    for (shape, expected) in [
        (rising, ["the smallest x that", "is 9–13. x=13 is known"]),
        (falling, ["the largest x that", "is 8–12. x=8 is known"]),
    ] {
        let answer = search(curve("1..24"), &model(shape), 0).answer();
        for part in expected.into_iter().chain(["x=9 to 12 are undecided"]) {
            assert!(answer.contains(part), "{answer}");
        }
    }
}

#[test]
fn page_shows_code_without_backticks() {
    let found = search(curve("1..2"), &model(|_| 1.0), 0);
    let page = crate::experiment::html::render_curves(&[found])
        .0
        .into_string();
    assert!(page.contains("<code>x</code>") && !page.contains('`'));
}

#[test]
fn page_shades_the_undecided_settings_and_leaves_the_answer_to_its_headline() {
    // The search does not try every setting between the last bad one and the first good one.
    let found = search(curve("0..1"), &model(|x| f64::from(x > 0.8)), 0);
    let [undecided] = &found.undecided()[..] else {
        panic!("{:?}", found.undecided());
    };
    assert!(undecided.contains(&80) || undecided.contains(&81));

    let name = found.format_range(undecided);
    let page = crate::experiment::html::render_curves(std::slice::from_ref(&found))
        .0
        .into_string();
    assert!(page.contains(&format!(">undecided: {name}<")));
    assert!(!page.contains(&found.answer()));
}

#[test]
fn program_that_leaves_the_topology_is_not_compared_silently() {
    let mut found = search(curve("1..2"), &model(|_| 1.0), 0);
    found.references = References::measure(&found.question.sampling, Seed(0), CONTROL).unwrap();
    let warns = |curve: &Curve| curve.sentences().join(" ").contains("--topology total");
    assert!(!warns(&found));

    found.runs.get_mut(&1).unwrap()[0].left_topology = true;
    assert!(warns(&found));
}

#[test]
fn recommended_setting_gets_all_requested_trials() {
    let mut curve = curve("1..4");
    curve.question.trials = Some(5000);
    let rows = search(curve, &model(|x| x - 1.0), 0).rows();
    assert_eq!(cheapest(&rows).unwrap().figures.runs, 50);
}

#[test]
fn sentences_summarize_the_table() {
    let interrupted = |runs| Model {
        runs_left: AtomicU64::new(runs),
        ..model(|x| x / 20.0)
    };
    let models = [
        ("steep", model(|x| x / 4.0)),
        ("narrow hump", model(|x| 1.0 - (x - 10.0).abs() / 6.0)),
        ("shallow", model(|x| x / 20.0)),
        ("always enough", model(|_| 1.0)),
        ("low hump", model(|x| 0.7 - (x - 10.0).abs() / 14.0)),
        ("on the target", model(|x| (x / 10.0).min(TARGET))),
        (
            "timer",
            Model {
                is_periodic: true,
                ..model(|x| 2.0 - x / 6.0)
            },
        ),
        ("interrupted in the sweep", interrupted(3)),
        ("interrupted later", interrupted(40)),
    ];
    let texts = models.map(|(name, model)| {
        let found = search(curve("1..24"), &model, 0);
        let mut lines = vec![format!("# {name}")];
        lines.extend(found.sentences());
        lines.extend(found.details());
        lines.push(found.table().render(None));
        if model.is_periodic {
            lines.extend(found.notes());
        }
        lines.join("\n")
    });
    assert_snapshot!(texts.join("\n\n"));
}
