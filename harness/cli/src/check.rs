//! `swelkie check`: checks a history recorded by Swelkie or by another tool.

use std::fs::File;
use std::io::{self, Read};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{ArgGroup, Args, ValueEnum};
use swelkie::{ExitStatus, Harness, ModelName, RunSpec};
use swelkie_analysis::histories::{self, InitialValue};
use swelkie_checkers::Verdict;
use swelkie_checkers::bank::NegativeBalances;
use swelkie_checkers::set::Duplicates;
use swelkie_protocol::text::list;
use swelkie_report::{html, summary};
use swelkie_spec::parse;
use swelkie_store::archive::Archive;
use swelkie_store::output::OutputKind;
use swelkie_store::report::Report;
use swelkie_workloads::registry::{self, Options};

use super::error::{bail_usage, usage_error};
use super::flags::workload_parser;
use super::{output, print, terminal};

/// The text at the end of `swelkie check --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie check -w lin-kv history.jsonl                      read JSON lines, a JSON array or EDN
  swelkie check -w kafka store/latest/history.jsonl          recheck a stored run
  swelkie check -w lin-kv history.edn --report report.html   draw the counterexamples
  swelkie check --model ./queue.py history.jsonl             check any API against your model
  zcat history.jsonl.gz | swelkie check -w txn-list-append - read from stdin

Each line is an event, such as {\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":[7,null]}.
An invoke is followed by an ok, fail or info event of the same process.";

/// The arguments of `swelkie check`.
#[derive(Args, Clone, Debug)]
#[command(group = ArgGroup::new("specification").args(["workload", "model"]).required(true))]
pub(crate) struct CheckArguments {
    /// Check the history against this workload
    #[arg(short = 'w', long, value_name = "NAME", value_parser = workload_parser())]
    workload: Option<String>,
    /// Check that the history is linearizable, using this program as the model of a correct system
    #[arg(long, value_name = "PROGRAM")]
    #[arg(conflicts_with_all = ["duplicates", "negative_balances", "initial_value"])]
    model: Option<PathBuf>,
    /// Wait this long for each answer of --model [default: 1m]
    #[arg(long, value_name = "TIME", conflicts_with = "workload", value_parser = parse::positive_seconds)]
    checker_timeout: Option<Duration>,
    /// The history file, or - for stdin
    file: PathBuf,
    /// Check transactions against these models, such as serializable or read-committed. For
    /// counters and sets, pass linearizable to forbid stale reads [default: as in the stored run,
    /// or strict-serializable]
    #[arg(long, value_name = "MODELS", value_delimiter = ',', value_parser = parse::model)]
    consistency_models: Vec<ModelName>,
    /// Forbid or allow a value that one read lists twice, or that is dequeued twice [default: as in
    /// the stored run, or forbid; queue: allow]
    #[arg(long, value_name = "RULE")]
    duplicates: Option<Rule>,
    /// Forbid or allow a balance below zero in bank [default: as in the stored run, or forbid]
    #[arg(long, value_name = "RULE")]
    negative_balances: Option<Rule>,
    /// Assume that every key starts with this JSON or EDN value instead of null. For the bank
    /// workload, give the starting balances
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    initial_value: Option<InitialValue>,
    /// Write an HTML report with the counterexamples to this file
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Print the verdict as JSON
    #[arg(long)]
    json: bool,
}

/// The treatment of a result that only some systems rule out.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Rule {
    /// Report it as an anomaly
    Forbid,
    /// Accept it
    Allow,
}

impl CheckArguments {
    /// Returns the report of the run whose history is being checked, if there is such a run.
    fn stored_run(&self) -> Option<Report> {
        if !self.file.ends_with("history.jsonl") {
            return None;
        }
        let directory = self.file.with_file_name(".");
        let report = Archive::open(&directory).ok()?.report;
        let workload = self.workload.as_deref();
        workload
            .is_none_or(|name| name == report.spec.workload())
            .then_some(report)
    }

    /// Returns the workload's options. Flags take precedence over a stored run's options.
    fn options(&self, workload: &str, run: Option<&Report>) -> Result<Options> {
        swelkie::internal::check_models(&self.consistency_models, workload)?;
        let mut spec = RunSpec {
            workload: Some(workload.to_owned()),
            ..RunSpec::default()
        };
        if !self.consistency_models.is_empty() {
            spec.consistency_models = Some(self.consistency_models.clone());
        }
        spec.duplicates = self.duplicates.map(|rule| match rule {
            Rule::Forbid => Duplicates::Forbid,
            Rule::Allow => Duplicates::Allow,
        });
        spec.negative_balances = self.negative_balances.map(|rule| match rule {
            Rule::Forbid => NegativeBalances::Forbid,
            Rule::Allow => NegativeBalances::Allow,
        });
        for (key, reason) in spec.unused_options() {
            terminal::warn(&format!("{key} has no effect, because {reason}"));
        }

        if let Some(run) = run {
            spec = spec.or(&RunSpec {
                consistency_models: run.spec.consistency_models.clone(),
                duplicates: run.spec.duplicates,
                negative_balances: run.spec.negative_balances,
                ..RunSpec::default()
            });
        }
        Ok(spec.workload_options())
    }

    fn reads_stdin(&self) -> bool {
        self.file.as_os_str() == "-"
    }

    /// Returns the name of the history for messages and reports.
    fn history_name(&self) -> String {
        if self.reads_stdin() {
            "<stdin>".to_owned()
        } else {
            terminal::display_name(&self.file.to_string_lossy())
        }
    }

    fn open_history(&self) -> Result<Box<dyn Read>> {
        if self.reads_stdin() {
            return Ok(Box::new(io::stdin().lock()));
        }
        let file = File::open(&self.file)
            .with_context(|| format!("cannot read {}", self.history_name()))
            .map_err(usage_error)?;
        Ok(Box::new(file))
    }
}

/// Checks the history and returns the exit status: 0 valid, 1 invalid, 2 unknown.
pub(crate) fn run(arguments: &CheckArguments, harness: &Harness) -> Result<ExitStatus> {
    let report_file = match &arguments.report {
        Some(path) => Some(output::named("--report", path, OutputKind::Page)?),
        None => None,
    };

    let stored_run = arguments.stored_run();
    let (subject, verdict) = match arguments.workload.as_deref() {
        Some(workload) => (
            workload,
            check_workload(arguments, workload, stored_run.as_ref())?,
        ),
        None => ("model", check_model(arguments, harness)?),
    };

    let text = if arguments.json {
        serde_json::to_string_pretty(&verdict)? + "\n"
    } else {
        let width = terminal::stdout_width().unwrap_or(terminal::DEFAULT_WIDTH);
        let color = terminal::color_on_stdout();
        summary::history_summary(subject, &verdict, color, width)
    };
    print(&text)?;

    if let Some(file) = report_file {
        let report = html::render_history(
            subject,
            &arguments.history_name(),
            &verdict,
            stored_run.as_ref(),
        );
        file.write(report).map_err(usage_error)?;
    }
    Ok(verdict.validity.into())
}

fn check_workload(
    arguments: &CheckArguments,
    name: &str,
    stored_run: Option<&Report>,
) -> Result<Verdict> {
    let options = arguments.options(name, stored_run).map_err(usage_error)?;
    let workload = registry::build(name, &options).map_err(usage_error)?;
    if !workload.schema().is_checked() {
        bail_usage!(
            "the workload {} has no history checker\nhelp: pass --model instead",
            workload.name()
        );
    }
    let initial_value = arguments.initial_value.as_ref();
    if initial_value.is_some() && !workload.schema().has_initial_value() {
        let names: Vec<_> =
            registry::names_where(|other| other.schema().has_initial_value()).collect();
        bail_usage!(
            "--initial-value applies to {}, not to {}",
            list(&names, names.len()),
            workload.name()
        );
    }
    if let Some(value) = initial_value
        && let Err(shape) = workload.schema().validate_initial_value(value.json())
    {
        bail_usage!("invalid --initial-value: expected {shape}");
    }

    let mut history = arguments.open_history()?;
    let checked = histories::check_from(&mut *history, &*workload, initial_value);
    checked
        .with_context(|| arguments.history_name())
        .map_err(usage_error)
}

/// Returns the workload that a user means by `--model name`, with the options that make its check as
/// strict as the original. elle-cli selects its checkers that way.
fn workload_for_model(name: &str) -> Option<&'static str> {
    match name {
        "list-append" | "elle-list-append" => Some("txn-list-append"),
        "rw-register" | "elle-rw-register" => Some("txn-rw-register"),
        "cas-register" | "knossos-cas-register" => Some("lin-kv"),
        // Jepsen's counter must not return a stale sum.
        "counter" | "jepsen-counter" => Some("g-counter --consistency-models linearizable"),
        "set" | "set-full" | "jepsen-set" | "jepsen-set-full" => Some("g-set"),
        "jepsen-bank" => Some("bank"),
        _ => registry::checked_names().find(|&workload| workload == name),
    }
}

fn check_model(arguments: &CheckArguments, harness: &Harness) -> Result<Verdict> {
    let spec = RunSpec {
        model: arguments.model.clone(),
        checker_timeout: arguments.checker_timeout,
        ..RunSpec::default()
    };
    let model = swelkie::internal::model_program(&spec, harness);
    if model.is_err()
        && let Some(name) = arguments.model.as_deref().filter(|name| !name.is_file())
        && let Some(workload) = name.to_str().and_then(workload_for_model)
    {
        bail_usage!(
            "--model takes a program of your own, and there is none called {}\n\
             help: to use the built-in checker, pass `-w {workload}` instead",
            name.display()
        );
    }
    let model = model.map_err(usage_error)?;
    let model = model.expect("--model is required without --workload");

    // Report this conflict only now, because the users of elle-cli pass both options, and need the
    // help above.
    if !arguments.consistency_models.is_empty() {
        bail_usage!(
            "--consistency-models cannot be used with --model, which always checks that the \
             history is linearizable"
        );
    }

    // The model needs no stop signal. A signal ends this process, and the supervisor process then
    // kills the model.
    let mut history = arguments.open_history()?;
    histories::check_with_model(&mut *history, |history| {
        model.run_model(history, &mut || None)
    })
    .with_context(|| arguments.history_name())
    .map_err(usage_error)
}
