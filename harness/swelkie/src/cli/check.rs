//! `swelkie check`: judges a history that anything wrote.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::PathBuf;

use clap::Args;
use swelkie_checkers::transactions::Model;
use swelkie_checkers::{Validity, coverage, stats};
use swelkie_record::histories;
use swelkie_views::summary;
use swelkie_workloads::Workload;
use swelkie_workloads::registry::{self, Options};

use super::values::{self, Word};
use super::{Failure, lists, print, screen};

/// Shown under `swelkie check --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie check -w lin-kv history.jsonl                      a file of JSON lines, or Jepsen's history.edn
  swelkie check -w kafka store/latest/history.jsonl          a run's own history once more
  zcat history.jsonl.gz | swelkie check -w txn-list-append - from a pipe

A line is an event: {\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":[7,null]}, then ok, fail or info.";

/// Everything after `swelkie check`.
#[derive(Args, Clone, Debug)]
pub struct CheckArguments {
    /// Which promises were made
    #[arg(short = 'w', long, value_name = "NAME", value_parser = Word { known: lists::workload_words, check: lists::check_workload })]
    workload: String,
    /// The history; - for stdin
    file: PathBuf,
    /// What transactions promise: serializable, snapshot-isolation, read-committed, …
    #[arg(long, value_name = "MODELS", value_delimiter = ',', default_value = Model::STRICT_SERIALIZABLE.name(), value_parser = values::model)]
    consistency_models: Vec<Model>,
    /// Prints the verdict as JSON
    #[arg(long)]
    json: bool,
}

/// Judges; returns the exit status: 0 valid, 1 invalid, 2 unknown.
pub fn run(arguments: &CheckArguments) -> Result<u8, Failure> {
    let mut options = Options::default();
    (options.transactions.models).clone_from(&arguments.consistency_models);
    let workload = registry::build(&arguments.workload, &options);
    let workload = workload.map_err(|error| Failure::Usage(error.to_string()))?;
    if workload.recordable().is_empty() {
        return Err(Failure::Usage(not_recordable(&*workload)));
    }
    let name = screen::name(&arguments.file.to_string_lossy());
    let wrong = |error: String| Failure::Usage(format!("{name}: error: {error}"));
    let mut input: Box<dyn BufRead> = match arguments.file.to_str() {
        Some("-") => Box::new(io::stdin().lock()),
        _ => {
            let file = File::open(&arguments.file).map_err(|error| wrong(error.to_string()))?;
            Box::new(BufReader::with_capacity(1 << 20, file))
        }
    };
    let history =
        histories::read(&mut *input, &*workload).map_err(|error| wrong(error.to_string()))?;
    let coverage = coverage::check(&history, |operation| workload.role(operation));
    let mut verdict = workload.check(&history).merge(coverage);
    verdict.figures.0.extend(stats::figures(&history).0);
    // The process ends now; to take a million operations apart would take a while.
    std::mem::forget(history);
    let text = match arguments.json {
        true => serde_json::to_string_pretty(&verdict).expect("a verdict is JSON") + "\n",
        false => {
            let width = screen::width_of_stdout().unwrap_or(100);
            summary::of_history(workload.name(), &verdict, screen::color_on_stdout(), width)
        }
    };
    print(&text)?;
    Ok(match verdict.validity {
        Validity::Valid => 0,
        Validity::Invalid => 1,
        Validity::Unknown => 2,
    })
}

fn not_recordable(workload: &dyn Workload) -> String {
    let others = registry::WORKLOADS.iter().filter(|entry| {
        registry::build(entry.name, &Options::default())
            .is_ok_and(|one| !one.recordable().is_empty())
    });
    let others: Vec<&str> = others.map(|entry| entry.name).collect();
    format!(
        "a history alone does not decide {}: restarts and final reads count too; \
         `swelkie show` has the verdict of a run (expected {})",
        workload.name(),
        others.join(", ")
    )
}
