//! The measurements of an ordinary program: simulated runs of `broadcast`.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Result;
use itertools::Itertools as _;
use rand::RngExt as _;
use swelkie::internal::Plan;
use swelkie::{
    ExitStatus, Harness, InputFile, Keep, Report, RunError, RunSpec, Seed, TopologyChoice, Validity,
};
use swelkie_analysis::warnings::Warnings;
use swelkie_checkers::AnomalyKind;
use swelkie_checkers::set::ACKNOWLEDGED_LOST;
use swelkie_faults::ScheduleSpec;
use swelkie_faults::format::{Document, NetworkTable, OperationTable};
use swelkie_lab::cell::{Cell, CellTopology};
use swelkie_lab::curve::{Program, ProgramError, ProgramRun, VALUES_PER_RUN};
use swelkie_lab::threshold::placeholder;
use swelkie_protocol::units::{HumanDuration, Percentage};
use swelkie_report::summary::{Detail, safe, wrapped_summary};
use swelkie_store::Watcher;

use crate::error::bail_usage;
use crate::{environment, print, terminal, test};

const WORKLOAD: &str = "broadcast";

/// The time from the last broadcast to the end of the load. A whole interval would lengthen the wait
/// at a low rate.
const LOAD_SLACK: Duration = Duration::from_millis(10);

/// A program whose arguments or variables contain the placeholder of a parameter.
#[derive(Debug)]
pub(super) struct NodeProgram {
    /// The program, its arguments and variables, and the wait.
    template: RunSpec,
    /// The time between two broadcasts.
    interval: Duration,
    parameter: String,
    harness: Harness,
    /// Protocol violations that a test only warns about would be the same in every run.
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

    /// Returns the specification of one run, as a user could pass it to `swelkie test`.
    fn spec(&self, value: &str, cell: &Cell, seed: Seed) -> RunSpec {
        let topology = match &cell.topology {
            CellTopology::Shape(shape) => TopologyChoice::Shape(*shape),
            CellTopology::File { name, .. } => TopologyChoice::File(InputFile::new(name)),
        };
        let mut spec = RunSpec {
            workload: Some(WORKLOAD.to_owned()),
            sim: Some(true),
            node_count: Some(cell.nodes as usize),
            topology: Some(topology),
            time_limit: Some(self.interval * (VALUES_PER_RUN as u32 - 1) + LOAD_SLACK),
            // Most runs lose values, and would be read again and again.
            recovery_fixed: Some(true),
            run_to_end: Some(true),
            seed: Some(seed),
            ..self.with_value(value)
        };
        spec.set_latency(cell.latency);
        spec.faults = Some(schedule(&spec, self.interval, cell.loss, seed).into());
        spec
    }
}

/// Returns a schedule that broadcasts each value at a random node. The only reads are the final ones.
fn schedule(spec: &RunSpec, interval: Duration, loss: f64, seed: Seed) -> ScheduleSpec {
    let nodes = spec.nodes();
    let mut origins = seed.fork("origins");
    let operation = (0..VALUES_PER_RUN as u32)
        .map(|value| OperationTable {
            at: HumanDuration(interval * value).into(),
            node: nodes[origins.random_range(0..nodes.len())].clone().into(),
            f: "broadcast".to_owned(),
            value: Some(value.to_string()),
        })
        .collect();
    let network = (loss > 0.0).then(|| NetworkTable {
        loss: Some(Percentage(loss)),
        ..NetworkTable::default()
    });

    let document = Document {
        network,
        operation,
        ..Document::default()
    };
    ScheduleSpec::new(document).expect("the schedule is valid")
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
        let spec = self.spec(value, cell, seed);
        // The times of values are read from the journal, which needs a store.
        let scratch = swelkie_drivers::scratch::create_in_memory()?;
        let discarded = RunSpec {
            store: Some(scratch.path().to_owned()),
            keep: Some(Keep::None),
            ..spec.clone()
        };
        let plan = Plan::with_harness(&discarded, &self.harness).map_err(RunError::from)?;
        environment::warn_about_dropped([&spec], &self.harness);

        let wait = plan.recovery();
        let report = plan.run(&mut StopFlag(stop))?;
        if report.exit_status.is_interrupted() {
            return Ok(None);
        }
        let Some(run) = measure(&report, wait) else {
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

/// Returns the measurements of a run, or `None` if anything went wrong apart from lost values.
fn measure(report: &Report, wait: Duration) -> Option<ProgramRun> {
    let only_loses_values = report
        .anomalies
        .iter()
        .all(|anomaly| matches!(anomaly.kind, AnomalyKind::Lost | AnomalyKind::Partial));
    if !only_loses_values || report.validity == Validity::Unknown {
        return None;
    }

    // The number of lost values is unknown unless every node has answered its final read.
    let metrics = &report.metrics;
    let lost = metrics.get(&format!("{WORKLOAD}.{ACKNOWLEDGED_LOST}"))?;
    let acknowledged = metrics.count_of(&format!("{WORKLOAD}.acknowledged-count"));
    // A refused value counts as lost. Otherwise a node could reach any target by refusing most.
    let reached_all = acknowledged - lost.as_f64() as u64;

    // A node with a slow timer is silent at most instants, so the whole second half of the wait counts.
    let midpoint = report.milestones.settled? + wait / 2;
    let is_late = |nanos: Option<u64>| nanos.is_some_and(|nanos| nanos > midpoint.0);
    let is_sending =
        is_late(report.last_gossip.sent) || metrics.count_of("net.in-flight-at-end") > 0;

    (acknowledged > 0).then(|| ProgramRun {
        acknowledged,
        reached_all,
        messages: (!is_sending).then(|| metrics.count_of("net.servers.msgs")),
        median_time: report.time_to_all("p50"),
        is_spreading: reached_all < acknowledged && is_late(report.last_gossip.learned),
        wait,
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
        // The search has no answer, even if a program that is not deterministic passes this time.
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
