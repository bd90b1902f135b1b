//! Minimizes a failing run while it keeps failing with the same cause.
//!
//! Shrinking reduces faults, nodes, operations, duration and latency:
//!
//! ```text
//!   run ─► candidates, smallest first ─► first that fails with the same cause ─┐
//!    ▲                                                                         │
//!    └────────────────────────── until none fails ─────────────────────────────┘
//! ```
//!
//! A simulated candidate is also tried with other seeds, because a smaller run draws different
//! operations. A live candidate is retried, because it may fail only intermittently.

mod reduce;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use swelkie_engine::Rate;
use swelkie_faults::{self as faults, FaultKind, Participants, to_toml};
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_store::report::Report;

use crate::input::InputFile;
use crate::options::{Keep, Options};
use crate::plan::Plan;
use crate::run::{RunError, Watcher};
use crate::suite::lock;

/// The number of attempts after which a candidate counts as not failing.
const ATTEMPTS: u64 = 3;

/// The inputs of a run that shrinking can reduce.
#[derive(Clone)]
pub struct Setup {
    /// The options of the run. Its resolved faults are stored separately.
    pub options: Options,
    faults: faults::Plan,
    cluster: Participants,
}

/// A setup that fails, with the report of its run.
#[derive(Clone)]
pub struct FailingRun {
    /// The inputs of the run.
    pub setup: Setup,
    /// The report of the run.
    pub report: Report,
}

/// Resource limits for shrinking.
#[derive(Clone, Copy)]
pub struct ShrinkLimits<'a> {
    /// The number of runs to execute in parallel.
    pub jobs: usize,
    /// The wall-time limit.
    pub budget: Duration,
    /// A callback that returns `true` to cancel. Polled at least every 100 ms.
    pub stop: &'a (dyn Fn() -> bool + Sync),
}

/// A search for the smallest run that fails with a given cause.
pub struct Shrinker<'a> {
    limits: ShrinkLimits<'a>,
    start: Instant,
    /// The key of the cause that every candidate must show.
    reason: String,
    runs: AtomicU64,
    /// The cache keys of the candidates that did not fail with this cause.
    passing: Mutex<BTreeSet<String>>,
}

impl Setup {
    /// Creates a setup from a plan, whose random faults are already resolved.
    #[must_use]
    pub fn from_plan(plan: &Plan) -> Setup {
        Setup {
            options: plan.options.clone(),
            faults: plan.fault_plan.clone(),
            cluster: plan.cluster.clone(),
        }
    }

    /// Returns `true` if the setup has any faults or latency.
    #[must_use]
    pub fn needs_schedule(&self) -> bool {
        let network = &self.faults.network;
        let mut latencies = network.latency.iter().chain(&network.client_latency);
        !self.faults.schedule.faults.is_empty()
            || !network.permanent.is_empty()
            || latencies.any(|latency| !latency.mean.is_zero())
    }

    /// Returns the faults and latency as a file for `--faults`, with `header` as its comment.
    #[must_use]
    pub fn schedule(&self, header: &str) -> String {
        let (schedule, network) = (&self.faults.schedule, &self.faults.network);
        to_toml(schedule, network, &self.cluster, header, |_| None)
    }

    /// Returns a string that identifies this setup among the candidates.
    fn cache_key(&self) -> String {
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

impl FailingRun {
    /// Returns the setup without its faults of these `kinds`, or `None` if it has no such fault.
    pub fn without(&self, kinds: &[FaultKind]) -> Option<Setup> {
        let all = &self.setup.faults.schedule.faults;
        let mut kept = all.clone();
        kept.retain(|fault| !kinds.contains(&fault.scope.action));
        (kept.len() < all.len()).then(|| reduce::with_faults(self, kept))
    }
}

/// Formats the size of the run, such as `7 faults, 5 nodes, 200 operations, 10ms latency`.
impl fmt::Display for FailingRun {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let faults = &self.setup.faults.schedule.faults;
        let operations = self.report.metrics.get("ops.count");
        let operations = operations.map_or(0, |count| count.as_f64() as u64);
        match faults.as_slice() {
            [] => f.write_str("no faults")?,
            [fault] => {
                f.write_str(&fault.summary)?;
                if let Some(duration) = fault.duration {
                    write!(f, " for {}", exact_duration(duration))?;
                }
            }
            faults => write!(f, "{} faults", faults.len())?,
        }
        let nodes = self.setup.options.nodes.len() as u64;
        write!(
            f,
            ", {}, {}",
            counted(nodes, "node", "nodes"),
            counted(operations, "operation", "operations")
        )?;
        let network = &self.setup.faults.network;
        for (latency, name) in [
            (network.latency, "latency"),
            (network.client_latency, "client latency"),
        ] {
            if let Some(latency) = latency.filter(|latency| !latency.mean.is_zero()) {
                write!(f, ", {} {name}", exact_duration(latency.mean))?;
            }
        }
        network
            .permanent
            .iter()
            .try_for_each(|fault| write!(f, ", {}", fault.summary))
    }
}

/// Returns `true` if so many operations succeeded that the run would probably be valid, rather than
/// undecided, once the node is fixed.
///
/// Every kind of operation must have succeeded either always or at least twice. A rejected
/// precondition counts as a success, as it does for the verdict.
fn exercises_workload(report: &Report) -> bool {
    let count = |name: &str| report.metrics.get(name).map_or(0.0, |count| count.as_f64());
    let names = report.metrics.0.keys();
    let mut kinds = names.filter_map(|name| name.strip_prefix("ops.")?.strip_suffix(".count"));
    count("ops.ok") > 0.0
        && kinds.all(|kind| {
            let answered = count(&format!("ops.{kind}.ok"))
                + count(&format!("ops.{kind}.fail.precondition-failed"))
                + count(&format!("ops.{kind}.fail.key-does-not-exist"));
            answered >= count(&format!("ops.{kind}.count")).min(2.0)
        })
}

/// Returns the keys of the causes of an invalid run, most important first. Runs that fail in the
/// same way have the same keys.
pub fn cause_keys(report: &Report) -> impl Iterator<Item = &str> {
    report.invalidating_causes().map(|cause| &*cause.key)
}

/// Returns `true` if a run is invalid, and has the cause with the key `reason`.
pub fn shows_cause(report: &Report, reason: &str) -> bool {
    report
        .invalidating_causes()
        .any(|cause| cause.matches(reason))
}

impl<'a> Shrinker<'a> {
    /// Creates a search for runs that fail with the cause `reason`, and starts its clock.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
    pub fn new(reason: &str, limits: ShrinkLimits<'a>) -> Shrinker<'a> {
        Shrinker {
            limits,
            start: Instant::now(),
            reason: reason.to_owned(),
            runs: AtomicU64::new(0),
            passing: Mutex::default(),
        }
    }

    /// Reruns `setup` to confirm the failure, preferring simulation if the failure occurs there.
    ///
    /// Returns `None` if no attempt fails with the same cause.
    ///
    /// # Errors
    /// Returns an error if the setup cannot be run.
    pub fn reproduce(&self, setup: &Setup) -> Result<Option<FailingRun>, RunError> {
        let mut setup = setup.clone();
        let sim = std::mem::replace(&mut setup.options.sim, true);
        if !sim && let Some(failing) = self.first_failing(vec![setup.clone()], false) {
            return Ok(Some(failing));
        }
        setup.options.sim = sim;
        // `first_failing` discards errors, so run once directly to report them.
        let report = self.run(&setup)?;
        if shows_cause(&report, &self.reason) {
            return Ok(Some(FailingRun { setup, report }));
        }
        Ok(self.first_failing(vec![setup], false))
    }

    /// Returns the key of the cause that every candidate must show.
    #[must_use]
    pub fn reason(&self) -> &str {
        &self.reason
    }

    /// Returns the number of runs executed so far.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.runs.load(Ordering::Relaxed)
    }

    /// Returns `true` if the search was canceled or its budget is exhausted.
    #[must_use]
    pub fn should_stop(&self) -> bool {
        (self.limits.stop)() || self.start.elapsed() >= self.limits.budget
    }

    /// Shrinks `failing` until no reduction fails or the budget is exhausted.
    ///
    /// `on_step` is called with each smaller failing run.
    pub fn shrink(
        &self,
        mut failing: FailingRun,
        on_step: &mut dyn FnMut(&FailingRun),
    ) -> FailingRun {
        loop {
            let mut made_progress = false;
            for reduction in reduce::reductions(&self.reason) {
                while let Some(reduced) =
                    self.first_failing(reduction(&failing), exercises_workload(&failing.report))
                {
                    failing = reduced;
                    made_progress = true;
                    on_step(&failing);
                }
            }
            if !made_progress {
                return failing;
            }
        }
    }

    /// Returns the first of `setups` that fails with the same cause and, if `must_exercise` is
    /// set, also [exercises the workload](exercises_workload).
    fn first_failing(&self, setups: Vec<Setup>, must_exercise: bool) -> Option<FailingRun> {
        let attempts =
            (0..ATTEMPTS).flat_map(|attempt| setups.iter().map(move |setup| (setup, attempt)));
        let fails = |(setup, attempt): (&Setup, u64)| {
            if self.should_stop() {
                return None;
            }
            let mut setup = setup.clone();
            let seed = &mut setup.options.seed.0;
            *seed = seed.wrapping_add(if setup.options.sim { attempt } else { 0 });
            let is_known = || lock(&self.passing).contains(&setup.cache_key());
            if setup.options.sim && is_known() {
                return None;
            }
            // A candidate may be invalid, for example if an option names a removed node. Skip it.
            let report = self.run(&setup).ok()?;
            if shows_cause(&report, &self.reason) && (!must_exercise || exercises_workload(&report))
            {
                return Some(FailingRun { setup, report });
            }
            lock(&self.passing).insert(setup.cache_key());
            None
        };
        let attempts: Vec<_> = attempts.collect();
        let failed = Mutex::new(BTreeMap::new());
        run_parallel(self.limits.jobs, &|index| {
            let failing = attempts.get(index).and_then(|&attempt| fails(attempt));
            let mut failed = lock(&failed);
            failed.extend(failing.map(|failing| (index, failing)));
            failed.is_empty() && index < attempts.len()
        });
        lock(&failed).pop_first().map(|(_, failing)| failing)
    }

    fn run(&self, setup: &Setup) -> Result<Report, RunError> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        run_trial(
            setup.options.clone(),
            Some(&setup.schedule("")),
            &mut StopWatcher(self),
        )
    }
}

/// Executes a run and keeps only its report. `schedule`, if given, replaces the faults.
pub(crate) fn run_trial(
    mut options: Options,
    schedule: Option<&str>,
    watcher: &mut dyn Watcher,
) -> Result<Report, RunError> {
    let scratch = if options.sim {
        crate::scratch::create()?
    } else {
        tempfile::tempdir()?
    };
    options.store = scratch.path().to_owned();
    (options.keep, options.report) = (Keep::None, false);
    if let Some(schedule) = schedule {
        options.faults = Some(InputFile::from_text("faults.toml", schedule));
        options.nemesis.clear();
    }
    options.plan()?.run(watcher)
}

/// Calls `work` with 0, 1, 2, … on `jobs` threads. A thread stops when `work` returns `false`.
pub fn run_parallel(jobs: usize, work: &(dyn Fn(usize) -> bool + Sync)) {
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| while work(next.fetch_add(1, Ordering::Relaxed)) {});
        }
    });
}

/// A watcher that interrupts a run when the search is over.
struct StopWatcher<'a>(&'a Shrinker<'a>);

impl Watcher for StopWatcher<'_> {
    fn stop(&mut self) -> Option<i32> {
        self.0.should_stop().then_some(libc::SIGTERM)
    }
}

/// Returns the approximate number of operations that a run invokes.
fn expected_operations(options: &Options) -> f64 {
    match options.rate {
        Rate::PerSecond(rate) => rate * options.time_limit.as_secs_f64(),
        Rate::Max => f64::INFINITY,
    }
}

/// Rounds a positive number to two significant digits, so that it prints without noise.
pub fn two_digits(number: f64) -> f64 {
    format!("{number:.1e}").parse().expect("a number")
}
