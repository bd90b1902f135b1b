//! Measures the user's program for `swelkie lab threshold --bin`, by simulating runs of the
//! `broadcast` workload. The conditions of a run, such as the number of nodes and the latency, come
//! from a `Cell`. The load is the period in which values are broadcast.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::path::Path;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Result;
use itertools::Itertools as _;
use swelkie::internal::{Plan, postpone_html};
use swelkie::{
    Concurrency, ExitStatus, Harness, InputFile, Keep, LatencyDistribution, LatencyShape, Rate,
    Report, RunError, RunSpec, Seed, TopologyChoice, UsageError, Validity,
};
use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::set::ACKNOWLEDGED_LOST;
use swelkie_faults::ScheduleSpec;
use swelkie_faults::format::{Document, OperationTable};
use swelkie_lab::cell::{Cell, CellTopology};
use swelkie_lab::curve::{MetFaults, Program, ProgramError, ProgramRun, Rematch, VALUES_PER_RUN};
use swelkie_lab::estimate::format_significant;
use swelkie_lab::threshold::placeholder;
use swelkie_protocol::units::{HumanDuration, exact_duration};
use swelkie_report::shell::quote;
use swelkie_report::summary::{Detail, safe, wrapped_summary};
use swelkie_store::Watcher;
use swelkie_store::report::WarningKind;

use super::faults::{self, StoppedNodes};
use crate::error::bail_usage;
use crate::{environment, print, terminal, test};

const WORKLOAD: &str = "broadcast";

/// The time from the last broadcast to the end of the load. It is a short constant, and not one
/// more interval between broadcasts. At a low rate, such an interval would give the values much
/// more time to spread before the final reads.
const LOAD_SLACK: Duration = Duration::from_millis(10);

/// The minimum number of clients per node in a run with faults. If a cluster is small, each node
/// gets more clients: two for each value that clients send to the average node.
const CLIENTS_PER_NODE: usize = 16;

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
        let program = NodeProgram {
            template,
            rate,
            interval: Duration::from_secs_f64(1.0 / rate),
            parameter: parameter.to_owned(),
            harness: harness.clone(),
            warning: Once::new(),
        };
        if program.with_value("") == program.template {
            let placeholder = placeholder(parameter);
            bail_usage!(
                "no argument or variable of the program contains `{placeholder}`\n\
                 help: end the command with `-- {placeholder}`, or add `--env NAME={placeholder}`"
            );
        }
        Ok(program)
    }

    /// Returns the template with `value` in place of the placeholder.
    fn with_value(&self, value: &str) -> RunSpec {
        let placeholder = placeholder(&self.parameter);
        let mut spec = self.template.clone();
        let arguments = spec.args.iter_mut().flatten();
        let variables = spec.env.iter_mut().flatten();
        for word in arguments.chain(variables.filter_map(|variable| variable.value.as_mut())) {
            if let Some(text) = word.to_str() {
                *word = text.replace(&placeholder, value).into();
            }
        }
        spec
    }

    /// Returns the time from the first broadcast to the end of the load.
    fn load(&self) -> Duration {
        self.interval * (VALUES_PER_RUN as u32 - 1) + LOAD_SLACK
    }

    /// Returns the specification of a run under the conditions of `cell`, without its broadcasts.
    fn conditions(&self, value: &str, cell: &Cell) -> Result<RunSpec, UsageError> {
        let topology = match &cell.topology {
            CellTopology::Shape(shape) => TopologyChoice::Shape(*shape),
            CellTopology::File { name, .. } => TopologyChoice::File(InputFile::new(name)),
        };
        let mut spec = RunSpec {
            workload: Some(WORKLOAD.to_owned()),
            sim: Some(true),
            node_count: Some(cell.nodes as usize),
            topology: Some(topology),
            time_limit: Some(self.load()),
            // Wait a fixed time before the final reads. Most of these runs lose values, and Swelkie
            // would otherwise repeat the reads again and again.
            recovery_fixed: Some(true),
            run_to_end: Some(true),
            ..self.with_value(value)
        };
        spec.set_latency(cell.latency);

        // Keep the faults active while the nodes resend lost values after the last broadcast. All
        // faults are healed at the time limit, so extend the time limit to cover the wait for the
        // final reads. Shorten the recovery phase, which follows the heal, as far as planning
        // allows.
        if let Some(file) = &cell.faults
            && faults::has_faults(file.spec.document())
        {
            let wait = spec.recovery().timeout;
            spec.recovery = Some(Duration::ZERO);
            spec.faults = Some(ScheduleSpec::clone(&file.spec).into());
            let after_heal = Plan::with_harness(&spec, &self.harness)?.recovery();
            spec.time_limit = Some(self.load() + wait.saturating_sub(after_heal));
        }
        Ok(spec)
    }

    /// Checks that the schedule of `cell` fits its cluster. Returns the warnings about the schedule.
    pub(super) fn check_schedule(&self, cell: &Cell) -> Result<Vec<String>> {
        let Some(file) = &cell.faults else {
            return Ok(Vec::new());
        };
        if let Some(period) = file.first_random_period()
            && self.load() < period.end
        {
            // Suggest about three times the minimum, so that a run has several faults.
            let rate = VALUES_PER_RUN as f64 / (3.0 * period.end.as_secs_f64());
            bail_usage!(
                "to measure the random faults of {}, the broadcasts must span at least {}\n\
                 help: spread the {VALUES_PER_RUN} values of a run over more time with `--rate {}`",
                file.name,
                exact_duration(period.end),
                format_significant(rate, 1)
            );
        }

        // Plan with the user's original schedule, so that errors can point into its file. The
        // schedules of the actual runs are generated, and have no file.
        let spec = RunSpec {
            faults: Some(ScheduleSpec::clone(&file.spec).into()),
            ..self.conditions("", cell)?
        };
        let plan = Plan::with_harness(&spec, &self.harness)?;
        let warnings = plan.warnings().iter();
        let about_schedule = warnings.filter(|warning| warning.kind == WarningKind::Schedule);
        Ok(about_schedule.map(ToString::to_string).collect())
    }

    /// Returns the schedule that [`NodeProgram::compare_command`] needs, if it needs one.
    pub(super) fn comparison_schedule(
        &self,
        cell: &Cell,
    ) -> Result<Option<ScheduleSpec>, UsageError> {
        let mut document = faults::document(cell, self.load());
        // Without a schedule from the user, the command needs only `--loss`.
        if cell.faults.is_none() || document == Document::default() {
            return Ok(None);
        }
        if faults::has_faults(&document) {
            document.operations_until = Some(HumanDuration(self.load()).into());
        }
        ScheduleSpec::new(document)
            .map(Some)
            .map_err(UsageError::Schedule)
    }

    /// Returns the `compare` command that runs two contenders under the conditions of `cell`: the
    /// program with its parameter at `rematch.setting`, and the built-in strategy
    /// `rematch.baseline`. `schedule` is the file that has the
    /// [`NodeProgram::comparison_schedule`].
    pub(super) fn compare_command(
        &self,
        rematch: &Rematch,
        cell: &Cell,
        schedule: Option<&Path>,
    ) -> Result<String, UsageError> {
        let run = self.conditions(&rematch.setting, cell)?;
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
            loss: (schedule.is_none() && cell.loss > 0.0).then_some(cell.loss),
            // Double the rate, because half of the operations in a comparison are reads.
            rate: Some(Rate::PerSecond(2.0 * self.rate)),
            time_limit: run.time_limit,
            recovery: run.recovery,
            faults: schedule.map(|path| InputFile::new(path).into()),
            ..RunSpec::default()
        };
        Ok(format!(
            "{} compare --contender {} --builtin {} {} --stress-count {COMPARISON_RUNS}",
            self.harness.program_name(),
            quote(format!("mine={contender}")),
            quote(&rematch.baseline),
            options.to_arguments().iter().map(quote).join(" ")
        ))
    }
}

/// Gives `spec` the faults of `cell`, and these `broadcasts`. The only reads are then the final ones.
fn set_schedule(
    spec: &mut RunSpec,
    cell: &Cell,
    load: Duration,
    broadcasts: Vec<OperationTable>,
) -> Result<(), UsageError> {
    let document = Document {
        operation: broadcasts,
        ..faults::document(cell, load)
    };
    spec.faults = Some(
        ScheduleSpec::new(document)
            .map_err(UsageError::Schedule)?
            .into(),
    );
    Ok(())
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

impl Program for NodeProgram {
    fn run(
        &self,
        value: &str,
        cell: &Cell,
        seed: Seed,
        stop: &AtomicBool,
    ) -> Result<Option<ProgramRun>, ProgramError> {
        self.harness.build.check()?;
        let mut spec = self.conditions(value, cell).map_err(RunError::from)?;
        spec.seed = Some(seed);
        let nodes = spec.nodes();
        let times = cell.broadcast_times(VALUES_PER_RUN as u32, self.interval, seed);

        let mut stopped = StoppedNodes::default();
        if cell.faults.is_some() {
            // Add clients, because a broadcast to a paused node keeps its client busy, and that
            // must not delay the other broadcasts.
            spec.concurrency = Some(Concurrency::PerNode(
                CLIENTS_PER_NODE.max(2 * VALUES_PER_RUN as usize / nodes.len()),
            ));
            set_schedule(&mut spec, cell, self.load(), Vec::new()).map_err(RunError::from)?;
            let plan = Plan::with_harness(&spec, &self.harness).map_err(RunError::from)?;
            stopped = StoppedNodes::planned(plan.schedule());
        }

        // Some faults choose their targets during the run, so they may stop a node that was due to
        // receive later broadcasts. In that case, repeat the run, and send those broadcasts to
        // other nodes. The repeated run is identical up to the time of the stop.
        let (report, schedule, after_heal, excused) = loop {
            let broadcasts = stopped.broadcasts(&nodes, &times, seed);
            set_schedule(&mut spec, cell, self.load(), broadcasts.clone())
                .map_err(RunError::from)?;

            // Use a temporary store, because the arrival times of values are read from the stored
            // journal.
            let scratch = swelkie_drivers::scratch::create_in_memory()?;
            let discarded = RunSpec {
                store: Some(scratch.path().to_owned()),
                keep: Some(Keep::None),
                ..spec.clone()
            };
            let plan = Plan::with_harness(&discarded, &self.harness).map_err(RunError::from)?;
            environment::warn_about_dropped([&spec], &self.harness);

            let after_heal = plan.recovery();
            let timeout = plan.rpc_timeout();
            let schedule = plan.schedule().clone();
            let report = plan.run(&mut StopFlag(stop))?;
            if report.exit_status.is_interrupted() {
                return Ok(None);
            }

            stopped.add_observed(&schedule, &report);
            if stopped.broadcasts(&nodes, &times, seed) == broadcasts {
                let excused = faults::excused_broadcasts(&report, &broadcasts, timeout);
                break (report, schedule, after_heal, excused);
            }
        };

        let wait = Wait {
            before_heal: spec.time_limit() - self.load(),
            after_heal,
        };
        let met_faults = faults::met_faults(cell, &schedule, &report, self.load());
        let Some(run) = measure(&report, wait, met_faults, &stopped, excused) else {
            let assignment = format!("{}={value}", self.parameter);
            return Err(Box::new(FailedRun { assignment, spec }));
        };

        if !report.violations.is_empty() {
            self.warning
                .call_once(|| terminal::warn_all(&Warnings::from_report(&report).lines()));
        }
        Ok(Some(run))
    }
}

/// The time from the end of the load to the final reads.
#[derive(Clone, Copy)]
struct Wait {
    /// The part in which the faults continue.
    before_heal: Duration,
    after_heal: Duration,
}

/// Returns the measurements of a run, or `None` if anything went wrong apart from lost values.
/// `excused` is the number of values that a fault kept the nodes from accepting.
fn measure(
    report: &Report,
    wait: Wait,
    met_faults: MetFaults,
    stopped: &StoppedNodes,
    excused: u64,
) -> Option<ProgramRun> {
    if report.validity != Validity::Valid && !report.only_lost_values() {
        return None;
    }

    // The number of lost values is unknown unless every node has answered its final read.
    let metrics = &report.metrics;
    let lost = metrics.get(&format!("{WORKLOAD}.{ACKNOWLEDGED_LOST}"))?;
    let acknowledged = metrics.count_of(&format!("{WORKLOAD}.acknowledged-count"));
    let reached_all = acknowledged - lost.as_f64() as u64;

    // A value that is refused without an excuse counts as lost. Otherwise, a node could meet any
    // target by refusing.
    let required = VALUES_PER_RUN.saturating_sub(excused).max(acknowledged);

    // The nodes count as still sending if they sent anything in the second half of the wait.
    // Looking only at the last instant would miss a node with a slow timer.
    let total_wait = wait.before_heal + wait.after_heal;
    let end = report.milestones.settled? + wait.after_heal;
    let midpoint = end.0.saturating_sub(total_wait.as_nanos() as u64 / 2);
    let is_late = |nanos: Option<u64>| nanos.is_some_and(|nanos| nanos > midpoint);
    let is_sending =
        is_late(report.last_gossip.sent) || metrics.count_of("net.in-flight-at-end") > 0;

    // Allow a hundredth of the wait for the replies to the last broadcast and to the reads.
    let planned_end = report.milestones.zero? + report.spec.time_limit() + wait.after_heal;
    let is_overdue = report.milestones.end_of_recovery().since(planned_end) > total_wait / 100;

    (acknowledged > 0).then(|| ProgramRun {
        acknowledged,
        required,
        reached_all,
        messages: (!is_sending).then(|| metrics.count_of("net.servers.msgs")),
        median_time: report.time_to_all(None, "p50"),
        is_spreading: reached_all < acknowledged && is_late(report.last_gossip.learned),
        left_topology: report.run.left_topology,
        met_faults,
        has_stopped_nodes: !stopped.is_empty(),
        wait: total_wait,
        is_overdue,
        work: report.run.events.total,
    })
}

/// A watcher that interrupts a run once the flag is set.
struct StopFlag<'a>(&'a AtomicBool);

impl Watcher for StopFlag<'_> {
    fn stop(&mut self) -> Option<i32> {
        self.0.load(Ordering::Relaxed).then_some(libc::SIGINT)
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

        let color = terminal::color_on_stdout();
        let width = terminal::stdout_width().unwrap_or(usize::MAX);
        eprintln!("{}:", safe(&self.to_string()));
        print(&wrapped_summary(&report, color, width, Detail::Brief))?;
        postpone_html(report.clone(), harness);

        // Never report success, even if a nondeterministic program passes this time, because the
        // search has ended without an answer.
        Ok(report.exit_status.max(ExitStatus::Inconclusive))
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
