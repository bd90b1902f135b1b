//! Measures the user's program for `swelkie lab threshold --bin`, by simulating runs of the
//! `broadcast` workload. The conditions of a run, such as the number of nodes and the latency, come
//! from a `Cell`. The load is the period in which values are broadcast.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Result;
use itertools::Itertools as _;
use rand::RngExt as _;
use swelkie::internal::{Plan, postpone_html};
use swelkie::{
    Concurrency, ExitStatus, Harness, InputFile, Keep, LatencyDistribution, LatencyShape, Rate,
    Report, RunError, RunSpec, Seed, TopologyChoice, UsageError, Validity,
};
use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::set::{ACKNOWLEDGED_LOST, Presence};
use swelkie_engine::Progress;
use swelkie_faults::ScheduleSpec;
use swelkie_faults::format::{Document, OperationTable};
use swelkie_lab::cell::{Cell, CellTopology};
use swelkie_lab::curve::{Program, ProgramError, ProgramRun, Rematch, VALUES_PER_RUN};
use swelkie_protocol::units::HumanDuration;
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_store::Watcher;

use super::progress::ExperimentProgress;
use crate::error::bail_usage;
use crate::{environment, placeholders, print, terminal, test};

const WORKLOAD: &str = "broadcast";

/// The time from the last broadcast to the end of the load. It is a short constant, and not one
/// more interval between broadcasts. At a low rate, such an interval would give the values much
/// more time to spread before the final reads.
const LOAD_SLACK: Duration = Duration::from_millis(10);

/// The number of runs per contender in the suggested `swelkie compare` command. With this many, a
/// loss of 1% shows as about ten lost values.
const COMPARISON_RUNS: u64 = 10;

/// A program whose arguments or variables contain the placeholder of a parameter.
#[derive(Debug)]
pub(super) struct NodeProgram {
    /// The options that name the program, its arguments and variables, and the time for recovery.
    template: RunSpec,
    /// The number of broadcasts per second.
    rate: f64,
    /// The time between two broadcasts.
    interval: Duration,
    parameter: String,
    harness: Harness,
    /// Ensures that warnings about protocol violations are printed only once, because they would be
    /// the same in every run.
    warning: Once,
}

impl NodeProgram {
    /// Creates the program of `template`, which gets `rate` values per second.
    ///
    /// # Errors
    /// Returns a usage error if nothing passes `parameter` to the program.
    pub(super) fn new(
        template: RunSpec,
        parameter: &str,
        rate: f64,
        harness: &Harness,
    ) -> Result<Self> {
        if !placeholders::is_used(&template, parameter) {
            bail_usage!("{}", placeholders::describe_unused(parameter));
        }
        placeholders::check_filled(&placeholders::fill(&template, parameter, "0"))?;
        Ok(NodeProgram {
            template,
            rate,
            interval: Duration::from_secs_f64(1.0 / rate),
            parameter: parameter.to_owned(),
            harness: harness.clone(),
            warning: Once::new(),
        })
    }

    /// Returns the time from the first broadcast to the end of the load.
    fn load(&self) -> Duration {
        self.interval * (VALUES_PER_RUN as u32 - 1) + LOAD_SLACK
    }

    /// Returns the specification of a run under the conditions of `cell`, without its broadcasts.
    fn conditions(&self, value: &str, cell: &Cell) -> RunSpec {
        let topology = match &cell.topology {
            CellTopology::Shape(shape) => TopologyChoice::Shape(*shape),
            CellTopology::File { name, .. } => TopologyChoice::File(InputFile::new(name)),
        };
        let mut spec = RunSpec {
            workload: Some(WORKLOAD.to_owned()),
            sim: Some(true),
            node_count: Some(cell.nodes as usize),
            topology: Some(topology),
            loss: (cell.loss > 0.0).then_some(cell.loss),
            time_limit: Some(self.load()),
            // Wait a fixed time before the final reads. Most of these runs lose values, and Swelkie
            // would otherwise repeat the reads again and again.
            recovery_fixed: Some(true),
            run_to_end: Some(true),
            ..placeholders::fill(&self.template, &self.parameter, value)
        };
        spec.set_latency(cell.latency);
        spec
    }

    /// Gives `spec` its broadcasts, each at a random node. The only reads are then the final ones.
    fn add_broadcasts(&self, spec: &mut RunSpec, seed: Seed) -> Result<(), UsageError> {
        let nodes = spec.nodes();
        let mut origins = seed.fork("origins");
        let mut values_per_node = vec![0; nodes.len()];
        let mut document = Document::default();
        for value in 0..VALUES_PER_RUN as u32 {
            let origin = origins.random_range(0..nodes.len());
            values_per_node[origin] += 1;
            document.operation.push(OperationTable {
                at: HumanDuration(self.interval * value).into(),
                node: nodes[origin].clone().into(),
                f: "broadcast".to_owned(),
                value: Some(value.to_string()),
            });
        }

        // Provide a client for every value of the busiest node. If a node is slow to answer, a
        // broadcast could otherwise find all its clients busy, and would never be sent.
        spec.concurrency = values_per_node.into_iter().max().map(Concurrency::PerNode);

        let schedule = ScheduleSpec::new(document).map_err(UsageError::Schedule)?;
        spec.faults = Some(schedule.into());
        Ok(())
    }

    /// Returns the `compare` command that runs two contenders under the conditions of `cell`: the
    /// program with its parameter at `rematch.setting`, and the built-in strategy
    /// `rematch.strategy`.
    pub(super) fn compare_command(&self, rematch: &Rematch, cell: &Cell) -> String {
        let run = self.conditions(&rematch.setting, cell);
        let program = run.bin().iter().map(|bin| quote(bin.to_argument()));
        let contender = program.chain(run.args().iter().map(quote)).join(" ");

        let shape = cell.latency.shape;
        let options = RunSpec {
            sim: Some(true),
            env: run.env,
            node_count: run.node_count,
            topology: run.topology,
            latency: run.latency,
            latency_dist: (shape != LatencyShape::Constant)
                .then_some(LatencyDistribution::Exact(shape)),
            loss: run.loss,
            // Double the rate, because half of the operations in a comparison are reads.
            rate: Some(Rate::PerSecond(2.0 * self.rate)),
            time_limit: run.time_limit,
            recovery: run.recovery,
            ..RunSpec::default()
        };
        format!(
            "{} compare --contender {} --builtin {} {} --stress-count {COMPARISON_RUNS}",
            self.harness.program_name(),
            quote(format!("mine={contender}")),
            quote(&rematch.strategy),
            options.to_arguments().iter().map(quote).join(" ")
        )
    }
}

/// Formats the command as in a shell, such as `FANOUT={k} ./node.py --quiet`.
impl fmt::Display for NodeProgram {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let mut words: Vec<OsString> = Vec::new();
        for variable in self.template.env.iter().flatten() {
            if let Some(value) = &variable.value {
                words.push([variable.name.as_os_str(), value].join(OsStr::new("=")));
            }
        }
        words.extend(self.template.bin().iter().map(|bin| bin.to_argument()));
        words.extend_from_slice(self.template.args());
        f.write_str(&words.iter().map(|word| word.display()).join(" "))
    }
}

/// A program whose runs report to the progress display of a search.
pub(super) struct WatchedProgram<'a> {
    pub program: &'a NodeProgram,
    pub progress: &'a ExperimentProgress,
}

impl Program for WatchedProgram<'_> {
    fn run(
        &self,
        value: &str,
        cell: &Cell,
        seed: Seed,
        stop: &AtomicBool,
    ) -> Result<Option<ProgramRun>, ProgramError> {
        let WatchedProgram { program, progress } = *self;
        let harness = &program.harness;
        harness.build.check()?;

        let mut spec = program.conditions(value, cell);
        spec.seed = Some(seed);
        spec.shorten_shutdown();
        program
            .add_broadcasts(&mut spec, seed)
            .map_err(RunError::from)?;

        // Use a temporary store, because the arrival times of values are read from the stored
        // journal.
        let scratch = swelkie_drivers::scratch::create_in_memory()?;
        let discarded = RunSpec {
            store: Some(scratch.path().to_owned()),
            keep: Some(Keep::None),
            ..spec.clone()
        };
        let plan = Plan::with_harness(&discarded, harness).map_err(RunError::from)?;
        environment::warn_about_dropped([&spec], harness);

        let wait = plan.recovery();
        let assignment = format!("{}={value}", program.parameter);
        let report = plan.run(&mut RunWatcher {
            assignment: &assignment,
            progress,
            stop,
        })?;
        if report.exit_status.is_interrupted() {
            return Ok(None);
        }
        let Some(run) = measure(&report, wait) else {
            return Err(Box::new(FailedRun { assignment, spec }));
        };

        if !report.violations.is_empty() {
            program
                .warning
                .call_once(|| terminal::warn_all(&Warnings::from_report(&report).lines()));
        }
        Ok(Some(run))
    }
}

/// Returns the measurements of a run, or `None` if anything went wrong apart from lost values.
/// `wait` is the planned time from the end of the load to the final reads.
fn measure(report: &Report, wait: Duration) -> Option<ProgramRun> {
    if report.validity != Validity::Valid && !report.only_lost_values() {
        return None;
    }

    // The number of lost values is unknown unless every node has answered its final read.
    let metrics = &report.metrics;
    metrics.get(&format!("{WORKLOAD}.{ACKNOWLEDGED_LOST}"))?;
    if metrics.count_of(&format!("{WORKLOAD}.acknowledged-count")) == 0 {
        return None;
    }

    // Count a value whether or not it was acknowledged. A node may answer its client only once its
    // peers have the value, and the client may have given up by then.
    let values = &report.values;
    let reached_all = (0..VALUES_PER_RUN as u32)
        .filter(|&value| {
            (0..values.nodes.len()).all(|node| values.get(value, node) == Presence::Present)
        })
        .count() as u64;

    // The nodes count as still sending if they sent anything in the second half of the wait.
    // Looking only at the last instant would miss a node with a slow timer.
    let end = report.milestones.settled? + wait;
    let midpoint = end.0.saturating_sub(wait.as_nanos() as u64 / 2);
    let is_late = |nanos: Option<u64>| nanos.is_some_and(|nanos| nanos > midpoint);
    let is_sending =
        is_late(report.last_gossip.sent) || metrics.count_of("net.in-flight-at-end") > 0;

    // Allow a hundredth of the wait for the replies to the last broadcast and to the reads.
    let planned_end = report.milestones.zero? + report.spec.time_limit() + wait;
    let is_overdue = report.milestones.end_of_recovery().since(planned_end) > wait / 100;

    Some(ProgramRun {
        reached_all,
        messages: (!is_sending).then(|| metrics.count_of("net.servers.msgs")),
        median_time: report
            .time_to_all("p50")
            .filter(|time| time.is_exact())
            .map(|time| Duration::from_nanos(time.at_least)),
        is_spreading: !values.is_complete() && is_late(report.last_gossip.learned),
        left_topology: report.run.left_topology,
        wait,
        is_overdue,
        work: report.run.events.total,
    })
}

/// A watcher that shows the progress of a run, and interrupts the run once `stop` is set.
struct RunWatcher<'a> {
    /// The parameter and its value, such as `p=0.5`.
    assignment: &'a str,
    progress: &'a ExperimentProgress,
    stop: &'a AtomicBool,
}

impl Watcher for RunWatcher<'_> {
    fn progress(&mut self, run: &Progress) {
        self.progress.show_run(self.assignment, run);
    }

    fn stop(&mut self) -> Option<i32> {
        self.stop.load(Ordering::Relaxed).then_some(libc::SIGINT)
    }
}

/// A run in which the program did not behave well enough to be measured.
#[derive(Debug, thiserror::Error)]
#[error("the search ended at {assignment}, because this run could not be measured")]
pub(super) struct FailedRun {
    /// The parameter and its value, such as `p=0.5`.
    assignment: String,
    spec: RunSpec,
}

impl FailedRun {
    /// Repeats the run with its records, and prints its summary. Returns the exit status.
    pub(super) fn report(&self, harness: &Harness) -> Result<ExitStatus> {
        let quiet = true;
        let report = test::execute(&self.spec, harness, quiet)?;

        eprintln!("{}:", safe(&self.to_string()));
        print(&test::format_summary(&report))?;
        let status = report.exit_status;
        postpone_html(report, harness);

        // Never report success, even if a nondeterministic program passes this time, because the
        // search has ended without an answer.
        Ok(status.max(ExitStatus::Inconclusive))
    }
}

/// Restores the type of an error of [`NodeProgram`], on which its exit status depends.
pub(super) fn unbox(error: ProgramError) -> anyhow::Error {
    match error.downcast::<FailedRun>() {
        Ok(run) => (*run).into(),
        Err(error) => match error.downcast::<RunError>() {
            Ok(error) => (*error).into(),
            Err(error) => anyhow::Error::from_boxed(error),
        },
    }
}
