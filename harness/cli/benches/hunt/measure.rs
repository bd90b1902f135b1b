//! Runs `swelkie hunt` and `swelkie shrink` within budgets of CPU time.
//!
//! Swelkie's own budgets are wall time. The benchmark therefore lifts them, and sends SIGTERM when
//! the CPU time is used up. Both commands then store what they have found so far.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;
use std::{fmt, thread};

use anyhow::{Context as _, Result, bail};
use procfs_core::FromRead as _;
use procfs_core::process::Stat;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use crate::patterns::Run;
use crate::{Case, Options};

const NO_WALL_BUDGET: &str = "--budget=24h";
/// Selects the line that a hunt logs after each run.
const RUN_LOG: &str = "swelkie::search=info,swelkie_search=info";
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The result of one hunt.
#[derive(Default)]
pub(crate) struct Hunt {
    /// The key of the first finding, or `None` after a miss.
    pub(crate) cause: Option<String>,
    /// The pattern of the run with that finding.
    pub(crate) pattern: Option<String>,
    /// The CPU time of Swelkie and the nodes, until the finding or the end of the budget.
    pub(crate) cpu_seconds: f64,
    /// The size of the finding after shrinking, if shrinking was requested.
    pub(crate) minimized: Option<Size>,
    pub(crate) runs: Vec<Run>,
}

impl fmt::Display for Hunt {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let cause = self.cause.as_deref().unwrap_or("nothing");
        write!(
            f,
            "{cause} after {:.2} s and {} runs",
            self.cpu_seconds,
            self.runs.len()
        )?;
        if let Some(size) = self.minimized {
            write!(f, "; {size}")?;
        }
        Ok(())
    }
}

/// The size of a run.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    /// The number of faults in the schedule.
    pub(crate) faults: u64,
    pub(crate) operations: u64,
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(
            f,
            "faults: {}, operations: {}",
            self.faults, self.operations
        )
    }
}

/// Hunts in `case` until the first finding or the end of the budget.
pub(crate) fn hunt(case: &Case, seed: u64, options: &Options) -> Result<Hunt> {
    let sandbox = Sandbox {
        swelkie: std::path::absolute(&options.swelkie)?,
        directory: tempfile::tempdir()?,
    };

    let mut command = sandbox.command("hunt")?;
    command
        .args([NO_WALL_BUDGET, "--jobs=1", "--json"])
        .env("RUST_LOG", RUN_LOG)
        .env("SWELKIE_HUNT_WITHOUT", options.without.join(","))
        .args(["--seed", &seed.to_string()])
        .args(["-w", case.protocol.workload])
        .arg("--bin")
        .arg(options.program(case.protocol)?)
        .args(["--", case.variant, &options.timer_scale.to_string()]);
    let mut child = command.spawn().context("cannot start swelkie")?;

    let mut hunt = Hunt::default();
    let mut log = BufReader::new(File::open(sandbox.directory.path().join("stderr"))?);
    let mut line = String::new();
    // The CPU time that earlier runs, or profiling, account for.
    let mut charged = 0.0;
    loop {
        thread::sleep(POLL_INTERVAL);
        if let Some(status) = child.try_wait()? {
            bail!("the hunt ended with {status}:\n{}", sandbox.read("stderr")?);
        }

        let used = cpu_seconds(&child)?;
        if hunt.cause.is_none() {
            hunt.cpu_seconds = used;
        }
        let known_runs = hunt.runs.len();
        while log.read_line(&mut line)? > 0 && line.ends_with('\n') {
            hunt.runs.extend(Run::parse(&line));
            // A fast machine may have finished further runs since the last poll.
            if options.runs.is_none_or(|limit| hunt.runs.len() <= limit) {
                hunt.cause = hunt.cause.or_else(|| cause(&line));
            }
            if line.contains("profiling finished") {
                charged = used;
            }
            line.clear();
        }

        // The runs that have finished since the last poll share the time.
        let finished = &mut hunt.runs[known_runs..];
        if !finished.is_empty() {
            let each = (used - charged) / finished.len() as f64;
            for run in finished {
                run.cpu_seconds = each;
            }
            charged = used;
        }

        let is_spent = match options.runs {
            Some(limit) => hunt.runs.len() > limit,
            None => used >= options.budget,
        };
        if is_spent || (hunt.cause.is_some() && !options.keep_going) {
            break;
        }
    }
    terminate(child)?;
    if hunt.cause.is_none() {
        return Ok(hunt);
    }

    hunt.pattern = Some(sandbox.printed("/findings/0/pattern")?);
    if let Some(budget) = options.shrink {
        let run = sandbox.printed_path("/findings/0/run/directory")?;
        let minimized = sandbox.shrink(run, budget)?;
        hunt.minimized = Some(read_size(&minimized)?);
    }
    Ok(hunt)
}

/// Returns the cause in a line of progress such as `found a failure after 1.50 s: lost`.
fn cause(line: &str) -> Option<String> {
    let rest = line.trim_end().strip_prefix("found a failure after ")?;
    let (_time, cause) = rest.split_once(": ")?;
    Some(cause.to_owned())
}

/// A temporary directory for the store of Swelkie, and for the output of its latest command.
struct Sandbox {
    swelkie: PathBuf,
    directory: TempDir,
}

impl Sandbox {
    fn command(&self, subcommand: &str) -> Result<Command> {
        let directory = self.directory.path();
        let mut command = Command::new(&self.swelkie);
        command
            .arg(subcommand)
            .current_dir(directory)
            .stdout(File::create(directory.join("stdout"))?)
            .stderr(File::create(directory.join("stderr"))?);
        Ok(command)
    }

    fn read(&self, name: &str) -> Result<String> {
        Ok(fs::read_to_string(self.directory.path().join(name))?)
    }

    /// Returns the string at `pointer` in the JSON that the latest command printed.
    fn printed(&self, pointer: &str) -> Result<String> {
        let json: Value = serde_json::from_str(&self.read("stdout")?).unwrap_or_default();
        match json.pointer(pointer).and_then(Value::as_str) {
            Some(text) => Ok(text.to_owned()),
            None => bail!("swelkie printed no {pointer}:\n{}", self.read("stderr")?),
        }
    }

    fn printed_path(&self, pointer: &str) -> Result<PathBuf> {
        Ok(self.directory.path().join(self.printed(pointer)?))
    }

    /// Shrinks the stored `run` for at most `budget` CPU seconds. Returns the directory of the
    /// smallest run.
    fn shrink(&self, run: PathBuf, budget: f64) -> Result<PathBuf> {
        let mut command = self.command("shrink")?;
        let mut child = command.arg(&run).arg(NO_WALL_BUDGET).spawn()?;
        while child.try_wait()?.is_none() {
            if cpu_seconds(&child)? >= budget {
                terminate(child)?;
                break;
            }
            thread::sleep(POLL_INTERVAL);
        }

        // An interrupted `shrink` does not store its result as a run, so execute the command for it.
        let stdout = self.read("stdout")?;
        let Some(reproduce) = stdout
            .lines()
            .find_map(|line| line.strip_prefix("reproduce "))
        else {
            eprintln!("warning: not shrunk: {}", self.read("stderr")?);
            return Ok(run);
        };
        let directory = self.directory.path();
        let mut shell = Command::new("sh");
        shell
            .args(["-c", reproduce])
            .current_dir(directory)
            .output()?;
        Ok(directory.join("store/latest"))
    }
}

fn read_size(run: &Path) -> Result<Size> {
    let results: Value = serde_json::from_slice(&fs::read(run.join("results.json"))?)?;
    let faults = results["planned_faults"].as_u64();
    let operations = results["metrics"]["ops.count"].as_u64();
    Ok(Size {
        faults: faults.context("results.json has no `planned_faults`")?,
        operations: operations.context("results.json has no `ops.count`")?,
    })
}

fn terminate(mut child: Child) -> Result<()> {
    kill_process(Pid::from_child(&child), Signal::TERM)?;
    child.wait()?;
    Ok(())
}

/// Returns the user and system time of a process and of the descendants that it has reaped.
fn cpu_seconds(child: &Child) -> Result<f64> {
    const TICKS_PER_SECOND: f64 = 100.0;

    let stat = Stat::from_file(format!("/proc/{}/stat", child.id()))?;
    let ticks = (stat.utime + stat.stime) as f64 + (stat.cutime + stat.cstime) as f64;
    Ok(ticks / TICKS_PER_SECOND)
}
