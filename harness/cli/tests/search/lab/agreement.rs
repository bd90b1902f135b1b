//! Checks that a fault schedule means the same in the lab as in `swelkie test`: the share of the
//! values that reach all nodes may differ only by chance.

use std::fmt::Write as _;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use rand::RngExt as _;
use swelkie::{Concurrency, FaultKind, Rate, Registry, Seed, Shape, TopologyChoice};
use swelkie_checkers::set::ACKNOWLEDGED_LOST;
use swelkie_lab::experiment::Experiment;
use swelkie_lab::interval::Confidence;
use swelkie_lab::measure::Metric;
use swelkie_lab::runner::{self, Control};
use swelkie_protocol::diagnostic::Diagnostic;

use crate::common::Run;

const NODES: usize = 5;
const VALUES: u32 = 16;
const EVERY: Duration = Duration::from_millis(200);
const LATENCY: Duration = Duration::from_millis(30);

/// The largest difference that chance explains, in standard errors. The nightly test makes hundreds
/// of comparisons.
const MAX_STANDARD_ERRORS: f64 = 4.5;

/// The lab is much faster than a test, so it gets this many trials for each run.
const TRIALS_PER_RUN: u64 = 10;

/// Returns the kinds of fault that a test can inject into a built-in strategy.
fn kinds() -> impl Iterator<Item = FaultKind> {
    let all = FaultKind::ALL.into_iter();
    all.filter(|&kind| !kind.requires_simulation() && kind != FaultKind::Operator)
}

/// Returns a schedule with one fault of this `kind`, in the middle of the broadcasts.
fn fixed(kind: FaultKind) -> String {
    let keys = match kind {
        FaultKind::OneWay => "from = 'n1'",
        FaultKind::Loss | FaultKind::Duplicate => "probability = '50%'",
        FaultKind::Reorder => "probability = '50%'\ndelay = '300ms'",
        FaultKind::Latency => "latency = '300ms exponential'",
        FaultKind::Slow => "delay = '300ms'",
        FaultKind::Bandwidth => "bandwidth = '200B/s'",
        _ => "targets = 'minority'",
    };
    let duration = if kind.is_instantaneous() {
        ""
    } else {
        "for = '700ms'"
    };
    format!("[[fault]]\nkind = '{kind}'\nat = '650ms'\n{duration}\n{keys}\n")
}

/// Returns a schedule whose last repeat ends before the last broadcast.
fn repeating(kind: FaultKind) -> String {
    fixed(kind) + "every = '1.3s'\n"
}

fn random(kind: FaultKind) -> String {
    format!("[random]\nkinds = ['{kind}']\ninterval = '1s'\n")
}

fn experiment(strategy: &str, schedule: &str) -> Result<Experiment, Diagnostic> {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("faults.toml"), schedule).unwrap();
    let text = format!(
        "[defaults]\nstrategy = '{strategy}'\nnodes = {NODES}\ntopology = 'grid'\n\
         latency = '{LATENCY:?}'\nbroadcasts = {VALUES}\nevery = '{EVERY:?}'\n\
         horizon = '15s'\nfaults = 'faults.toml'"
    );
    Experiment::parse(directory.path().join("lab.toml"), &text, &Registry::new())
}

/// The share of the values that reached all nodes.
#[derive(Debug)]
struct Share {
    mean: f64,
    /// The standard deviation between runs or trials.
    deviation: f64,
}

fn measure_in_lab(strategy: &str, schedule: &str, trials: u64) -> Share {
    let control = Control {
        jobs: 1,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let cell = &experiment(strategy, schedule).unwrap().cells[0];
    let result = runner::run_cell(cell, Seed(1), trials, control)
        .unwrap()
        .unwrap();
    let share = result
        .measurements
        .observed(Metric::ValuesReachedAll, result.scale, Confidence::P95)
        .unwrap();

    // A 95% interval extends about two standard errors to each side, but not beyond 0 or 1.
    let margin = (share.value - share.interval.low).max(share.interval.high - share.value);
    Share {
        mean: share.value,
        deviation: margin / 2.0 * (trials as f64).sqrt(),
    }
}

/// Runs a test with as many broadcasts as a trial. Returns the number of acknowledged values that
/// reached all nodes, and the number of all acknowledged values.
fn run_test(strategy: &str, schedule: &str, seed: Seed) -> (f64, f64) {
    let mut schedule = schedule.to_owned();
    let mut rng = seed.fork("broadcasts");
    for value in 0..VALUES {
        // As in the load of an ordinary test, all times are equally likely. Each interval gets
        // exactly one value, so that fewer runs are needed.
        let lead = rng.random_range(0..EVERY.as_millis());
        let at = (EVERY * value).as_millis().saturating_sub(lead);
        let node = rng.random_range(0..NODES);
        let _ = write!(
            schedule,
            "\n[[operation]]\nat = '{at}ms'\nnode = 'n{node}'\nf = 'broadcast'\nvalue = '{value}'"
        );
    }

    let run = Run::sim("broadcast", strategy)
        .nodes(NODES)
        .with(|options| {
            options.seed = Some(seed);
            options.topology = Some(TopologyChoice::Shape(Shape::Grid));
            options.latency = Some(LATENCY);
            options.time_limit = Some(EVERY * (VALUES - 1) + Duration::from_millis(1));
            // Random faults depend on the longest gap between operations, twice the mean.
            options.rate = Some(Rate::PerSecond(2.0 / EVERY.as_secs_f64()));
            // A client that waits for a paused node must not delay the other broadcasts.
            options.concurrency = Some(Concurrency::PerNode(VALUES as usize / 2));
            options.no_messages = Some(true);
        });
    let metrics = run.schedule(&schedule).report().metrics;
    let acknowledged = metrics.count_of("broadcast.acknowledged-count") as f64;
    let lost = metrics.get(&format!("broadcast.{ACKNOWLEDGED_LOST}"));
    (acknowledged - lost.expect(&schedule).as_f64(), acknowledged)
}

/// Pools the values of all runs, as `swelkie compare` does.
fn measure_in_tests(strategy: &str, schedule: &str, runs: u64) -> Share {
    let counts: Vec<(f64, f64)> = (0..runs)
        .map(|seed| run_test(strategy, schedule, Seed(seed)))
        .collect();
    let reached: f64 = counts.iter().map(|(reached, _)| reached).sum();
    let acknowledged: f64 = counts.iter().map(|(_, acknowledged)| acknowledged).sum();
    let mean = reached / acknowledged;

    let residuals = counts.iter().map(|(reached, all)| reached - mean * all);
    let variance = residuals.map(|residual| residual * residual).sum::<f64>() / runs as f64;
    Share {
        mean,
        deviation: variance.sqrt() / (acknowledged / runs as f64),
    }
}

fn assert_agreement(strategies: &[&str], schedules: impl Iterator<Item = String>, runs: u64) {
    let trials = runs * TRIALS_PER_RUN;
    let mut disagreements = Vec::new();
    for schedule in schedules {
        for strategy in strategies {
            let lab = measure_in_lab(strategy, &schedule, trials);
            let test = measure_in_tests(strategy, &schedule, runs);

            // Take the larger deviation, because either side may have missed a rare outcome.
            let deviation = lab.deviation.max(test.deviation);
            let standard_error = deviation * (1.0 / runs as f64 + 1.0 / trials as f64).sqrt();
            if (lab.mean - test.mean).abs() > MAX_STANDARD_ERRORS * standard_error + 1e-6 {
                disagreements.push(format!(
                    "{strategy}\nlab: {lab:?}\ntest: {test:?}\n{schedule}"
                ));
            }
        }
    }
    assert!(disagreements.is_empty(), "{}", disagreements.join("\n"));
}

#[test]
fn lab_refuses_the_kinds_that_are_not_compared() {
    for kind in FaultKind::ALL {
        let is_supported = experiment("flood", &random(kind)).is_ok();
        assert_eq!(is_supported, kinds().any(|other| other == kind), "{kind}");
    }
}

#[test]
fn fixed_faults_agree() {
    assert_agreement(&["flood"], kinds().map(fixed), 2);
}

#[test]
fn fault_that_repeats_at_the_rate_of_the_broadcasts_agrees() {
    // Evenly spaced values would all spread in the gaps between these outages.
    let outages = format!(
        "[[fault]]\nkind = 'loss'\nprobability = '100%'\nat = '100ms'\nfor = '90ms'\n\
         every = '{EVERY:?}'\n"
    );
    assert_agreement(&["flood"], [outages].into_iter(), 4);
}

#[test]
fn random_faults_agree() {
    let schedules = [FaultKind::Partition, FaultKind::Kill].map(random);
    assert_agreement(&["flood", "flood-retry"], schedules.into_iter(), 4);

    // So few runs would not reveal a small loss, but this strategy must lose nothing at all.
    let kills = random(FaultKind::Kill);
    assert_eq!(measure_in_lab("flood-retry", &kills, 40).mean, 1.0);
}

#[test]
#[ignore = "nightly"]
fn nightly_all_faults_agree() {
    let strategies = [
        "flood",
        "own-file",
        "sample:fanout=2",
        "expiring",
        "hub",
        "flood-retry",
        "shared-with",
        "bloom",
    ];
    let others = [
        // The kill is at the start, because the lab then gives the values to the other nodes.
        "[network]\nloss = '10%'\n[[fault]]\nkind = 'kill'\ntargets = 'n0'\nforever = true\n",
        "[[fault]]\nkind = 'restart'\ntargets = 'one'\nat = '650ms'\nwipe = true\n",
        "[random]\nkinds = ['partition', 'kill', 'pause', 'slow']\ninterval = '500ms'\n",
        "[random]\nkinds = ['kill']\ninterval = '500ms'\nat = '1s'\nuntil = '2s'\n",
        "[network]\nlatency = '50ms exponential'\nloss = '10%'\nfifo = true\n",
    ];
    let schedules = kinds()
        .flat_map(|kind| [fixed(kind), repeating(kind), random(kind)])
        .chain(others.map(str::to_owned));
    assert_agreement(&strategies, schedules, 100);
}
