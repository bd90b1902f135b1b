//! Makes a failing run small: fewer faults, nodes and operations, shorter and without latency,
//! as long as it fails in the same way.
//!
//! ```text
//!   run ─► smaller ones, the smallest first ─► one that fails likewise ─┐
//!    ▲                                                                  │
//!    └──────────────────────── until none does ─────────────────────────┘
//! ```
//!
//! In virtual time a run is tried with some other seeds as well, since fewer operations are
//! others; a live one is tried again, since it may fail only now and then.

mod smaller;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use swelkie_engine::Rate;
use swelkie_network::faults::{self, Participants, to_toml};
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_store::report::Report;

use crate::input::InputFile;
use crate::options::{Keep, Options, UsageError};
use crate::plan::Plan;
use crate::run::{RunError, Watcher};
use crate::suite::lock;

/// How often a smaller run is tried before it counts as one that does not fail.
const TRIES: u64 = 3;

/// A run that fails, or one that is tried: all that can be made smaller of it.
#[derive(Clone)]
pub struct Setup {
    /// Its options but for faults.
    pub options: Options,
    faults: faults::Plan,
    cluster: Participants,
}

/// A setup that fails.
#[derive(Clone)]
pub struct Failing {
    /// What is run.
    pub setup: Setup,
    /// How it ended.
    pub report: Report,
}

/// How a search goes on.
#[derive(Clone, Copy)]
pub struct ShrinkLimits<'a> {
    /// How many simulations at once.
    pub jobs: usize,
    /// How long it may take.
    pub budget: Duration,
    /// Whether somebody wants it to end; asked at least every 100 ms.
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

/// A search for the smallest run that fails in one way.
pub struct Shrinker<'a> {
    limits: ShrinkLimits<'a>,
    start: Instant,
    /// What it comes down to in each of them.
    reason: String,
    runs: AtomicU64,
    /// The simulations that did not fail in this way.
    harmless: Mutex<BTreeSet<String>>,
}

impl Setup {
    /// What a plan comes to, with nothing left to chance.
    #[must_use]
    pub fn of(plan: &Plan) -> Setup {
        Setup {
            options: plan.options.clone(),
            faults: plan.resolution.clone(),
            cluster: plan.cluster.clone(),
        }
    }

    /// Whether anything goes wrong in it, or takes time.
    #[must_use]
    pub fn needs_schedule(&self) -> bool {
        let network = &self.faults.network;
        let mut latencies = network.latency.iter().chain(&network.client_latency);
        !self.faults.schedule.faults.is_empty()
            || !network.standing.is_empty()
            || latencies.any(|latency| !latency.mean.is_zero())
    }

    /// Its faults and latency as a file for `--faults`.
    #[must_use]
    pub fn schedule(&self, header: &str) -> String {
        let (schedule, network) = (&self.faults.schedule, &self.faults.network);
        to_toml(schedule, network, &self.cluster, header, |_| None)
    }

    /// All that makes it different from others.
    fn name(&self) -> String {
        let Options {
            nodes,
            time_limit,
            rate,
            seed,
            ..
        } = &self.options;
        let schedule = self.schedule("");
        format!("{nodes:?} {time_limit:?} {rate:?} {seed:?} {schedule}")
    }
}

/// `7 faults, 5 nodes, 200 operations`
impl fmt::Display for Failing {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let faults = &self.setup.faults.schedule.faults;
        let operations = self.report.figures.get("ops.count");
        let operations = operations.map_or(0, |count| count.as_f64() as u64);
        match faults.as_slice() {
            [] => f.write_str("no fault")?,
            [one] => {
                f.write_str(&one.summary)?;
                if let Some(lasts) = one.lasts {
                    write!(f, " for {}", exact_duration(lasts))?;
                }
            }
            several => write!(f, "{} faults", several.len())?,
        }
        let nodes = self.setup.options.nodes.len() as u64;
        write!(
            f,
            ", {}, {}",
            counted(nodes, "node", "nodes"),
            counted(operations, "operation", "operations")
        )
    }
}

/// What made a run fail, first things first: keys that all runs share which fail alike.
pub fn reasons(report: &Report) -> impl Iterator<Item = &str> {
    let causes = report.causes.iter().filter(|_| report.exit_status == 1);
    causes.map(|cause| &*cause.key)
}

impl<'a> Shrinker<'a> {
    /// A search for runs that fail for this reason.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn new(reason: &str, limits: ShrinkLimits<'a>) -> Shrinker<'a> {
        Shrinker {
            limits,
            start: Instant::now(),
            reason: reason.to_owned(),
            runs: AtomicU64::new(0),
            harmless: Mutex::default(),
        }
    }

    /// Runs it once more, in virtual time if it fails there, too.
    ///
    /// # Errors
    /// If it cannot be run, or does not fail for this reason any more.
    pub fn again(&self, setup: &Setup) -> Result<Failing, RunError> {
        let mut setup = setup.clone();
        let sim = std::mem::replace(&mut setup.options.sim, true);
        if !sim && let Some(failing) = self.first(vec![setup.clone()]) {
            return Ok(failing);
        }
        setup.options.sim = sim;
        // What cannot be run says why.
        self.run(&setup)?;
        self.first(vec![setup]).ok_or_else(|| {
            let (reason, runs) = (&self.reason, self.runs());
            RunError::Usage(UsageError(format!(
                "it does not fail with {reason} again: {runs} runs did not; `swelkie doctor audit` says whether the program does something else each time"
            )))
        })
    }

    /// What all runs have in common that it looks for.
    #[must_use]
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// How many runs there were.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Whether there is time for more.
    fn is_over(&self) -> bool {
        (self.limits.stop)() || self.start.elapsed() >= self.limits.budget
    }

    /// Makes it smaller until that does not work any more, or time is up. `told` hears of each
    /// step.
    pub fn shrink(&self, mut failing: Failing, told: &mut dyn FnMut(&Failing)) -> Failing {
        loop {
            let mut got_smaller = false;
            for way in smaller::ways(&self.reason) {
                while let Some(smaller) = self.first(way(&failing)) {
                    failing = smaller;
                    got_smaller = true;
                    told(&failing);
                }
            }
            if !got_smaller {
                return failing;
            }
        }
    }

    /// The first of these that fails in the same way.
    fn first(&self, setups: Vec<Setup>) -> Option<Failing> {
        let tries = (0..TRIES).flat_map(|turn| setups.iter().map(move |setup| (setup, turn)));
        let fails = |(setup, turn): (&Setup, u64)| {
            if self.is_over() {
                return None;
            }
            let mut setup = setup.clone();
            let seed = &mut setup.options.seed.0;
            *seed = seed.wrapping_add(if setup.options.sim { turn } else { 0 });
            let is_known = || lock(&self.harmless).contains(&setup.name());
            if setup.options.sim && is_known() {
                return None;
            }
            // What cannot be run, because a node is gone that somebody names, is not smaller.
            let report = self.run(&setup).ok()?;
            if report.exit_status == 1 && report.causes.iter().any(|cause| cause.is(&self.reason)) {
                return Some(Failing { setup, report });
            }
            lock(&self.harmless).insert(setup.name());
            None
        };
        let tries: Vec<_> = tries.collect();
        let jobs = if setups.first()?.options.sim {
            self.limits.jobs
        } else {
            1
        };
        let failed = Mutex::new(BTreeMap::new());
        in_turn(jobs, &|index| {
            let failing = tries.get(index).and_then(|&one| fails(one));
            let mut failed = lock(&failed);
            failed.extend(failing.map(|failing| (index, failing)));
            failed.is_empty() && index < tries.len()
        });
        lock(&failed).pop_first().map(|(_, failing)| failing)
    }

    fn run(&self, setup: &Setup) -> Result<Report, RunError> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        trial(
            setup.options.clone(),
            Some(&setup.schedule("")),
            &mut Stop(self),
        )
    }
}

/// Plays a run of which nothing but the report is kept; under this schedule, if there is one.
pub(crate) fn trial(
    mut options: Options,
    schedule: Option<&str>,
    watcher: &mut dyn Watcher,
) -> Result<Report, RunError> {
    let scratch = tempfile::tempdir()?;
    options.store = scratch.path().to_owned();
    (options.keep, options.report) = (Keep::None, false);
    if let Some(schedule) = schedule {
        options.faults = Some(InputFile::from_text("faults.toml", schedule));
        options.nemesis.clear();
    }
    options.plan().map_err(RunError::Usage)?.run(watcher)
}

/// Hands 0, 1, 2, … to so many threads; each goes on as long as `work` says so.
fn in_turn(jobs: usize, work: &(dyn Fn(usize) -> bool + Sync)) {
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| while work(next.fetch_add(1, Ordering::Relaxed)) {});
        }
    });
}

/// Ends a run when nobody waits for it any more.
struct Stop<'a>(&'a Shrinker<'a>);

impl Watcher for Stop<'_> {
    fn stop(&mut self) -> Option<i32> {
        self.0.is_over().then_some(libc::SIGTERM)
    }
}

/// How many operations a run invokes, about.
fn operations(options: &Options) -> f64 {
    match options.rate {
        Rate::PerSecond(rate) => rate * options.time_limit.as_secs_f64(),
        Rate::Max => f64::INFINITY,
    }
}
