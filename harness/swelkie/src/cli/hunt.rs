//! `swelkie hunt`: looks for ways to make a program fail, and makes each of them small.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use swelkie_protocol::Seed;
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::hunt::{HuntFinding, Overview};
use swelkie_report::summary::{SummaryWriter, safe};

use super::progress::ProgressLine;
use super::shrink::{Smallest, play};
use super::signals::Signals;
use super::suite::{OptionKeys, Setting, merged, without_default};
use super::test::drawn_seed;
use super::{Failure, arguments, cores, print, screen, values};
use crate::hunt::{Hunt, hunt};
use crate::options::Options;
use crate::run::RunError;
use crate::shrink::{Failing, Setup, ShrinkLimits, Shrinker};
use crate::suite::{self, Seeds, file};

/// Shown under `swelkie hunt --help`.
pub const EXAMPLES: &str = "\
Examples:
  swelkie hunt -w broadcast --bin ./my-node
  swelkie hunt -w lin-kv --bin ./my_node.py --budget 5m --nemesis partition

It plays runs in virtual time with ever other seeds and faults, simple ones first. What the
command line says holds for all of them.

Exit status: 0 if nothing was found, 1 if something was, 2 if no run could be judged,
130 and 143 interrupted.";

/// Everything after `swelkie hunt`.
#[derive(Args, Clone, Debug)]
#[command(mut_args(|argument| without_default(argument, ladder())))]
pub struct HuntArguments {
    /// How long it may take; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = values::positive_seconds)]
    budget: Duration,
    /// How many simulations run at once [default: one per core]
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = values::count)]
    jobs: Option<usize>,
    /// Where the smallest runs are kept, and their schedules in a directory `hunt`
    #[arg(long, value_name = "DIR", default_value = arguments::store())]
    store: PathBuf,
    /// No progress
    #[arg(short, long)]
    quiet: bool,
    #[command(flatten)]
    tested: arguments::TargetFlags,
    #[command(flatten)]
    cluster: arguments::ClusterArguments,
    #[command(flatten)]
    operations: arguments::Operations,
    #[command(flatten)]
    network: arguments::NetworkArguments,
    #[command(flatten)]
    faults: arguments::Faults,
    #[command(flatten)]
    judging: arguments::VerdictFlags,
    #[command(flatten)]
    limits: arguments::LimitArguments,
}

/// Hunts; returns the exit status.
#[expect(clippy::disallowed_methods, reason = "budgets are wall time")]
pub fn run(arguments: &HuntArguments, command: &[OsString]) -> Result<u8, Failure> {
    let start = Instant::now();
    let keys = OptionKeys::new(Path::new(""));
    let (settings, rungs): (Vec<_>, Vec<_>) = rungs(&keys, command)?.into_iter().unzip();
    let seed = arguments.faults.seed.unwrap_or_else(drawn_seed);
    let signals = Signals::install()?;
    let limits = ShrinkLimits {
        jobs: arguments.jobs.unwrap_or_else(cores),
        budget: arguments.budget,
        stop: &|| signals.came().is_some(),
    };
    let line = ProgressLine::new(arguments.quiet);
    let hunt = hunt(&rungs, seed, &limits, &|hunt, new| {
        for finding in new {
            let after = short_duration(finding.time);
            line.say(&format!("{after}: {}", safe(&finding.reason)));
        }
        line.stands(|| headline(hunt));
    });
    line.clear();
    let hunt = hunt?;
    let mut directory = PathBuf::new();
    if !hunt.findings.is_empty() {
        directory = new_directory(&arguments.store, seed)?;
    }
    let mut causes = Vec::new();
    for (index, finding) in hunt.findings.iter().enumerate() {
        let mut options = rungs[finding.rung].clone();
        options.seed = Seed(finding.report.plan.seed);
        let first = Failing {
            setup: Setup::of(&options.plan().map_err(RunError::Usage)?),
            report: finding.report.clone(),
        };
        let others = u32::try_from(hunt.findings.len() - index).unwrap_or(1);
        let budget = arguments.budget.saturating_sub(start.elapsed()) / others;
        let search = Shrinker::new(&finding.reason, ShrinkLimits { budget, ..limits });
        let small = Smallest::find(first, &search, &ProgressLine::new(arguments.quiet));
        let schedule = directory.join(format!("{}.toml", finding.reason.replace('/', "-")));
        let again = small.command(
            &keys,
            &command[0],
            settings[finding.rung].clone(),
            &schedule,
        )?;
        causes.push(HuntFinding {
            key: finding.reason.clone(),
            after: finding.time,
            runs: finding.runs,
            sizes: [&small.first, &small.smallest].map(Failing::to_string),
            report: play(&again, small.smallest.setup.options.seed)?,
        });
    }
    let overview = Overview {
        headline: headline(&hunt) + signals.came().map_or("", |_| " (interrupted)"),
        warnings: hunt.warnings.lines(),
        seen: seen(&hunt),
        seed,
        causes,
    };
    let width = screen::width_of_stdout().unwrap_or(usize::MAX);
    let mut page = SummaryWriter::new(screen::color_on_stdout()).of_width(width);
    overview.tell(&mut page);
    if !hunt.findings.is_empty() {
        let file = directory.join("hunt.html");
        fs::write(&file, overview.html(&arguments.store))?;
        page.quote("page", &safe(&file.display().to_string()));
    }
    print(&page.text())?;
    // A hunt that was interrupted, or decided nothing, has not shown that there is nothing.
    Ok(match (signals.exit_status(), &hunt.undecided) {
        (Some(status), _) => status,
        (_, Some((runs, _))) if *runs == hunt.runs => 2,
        _ => u8::from(!hunt.findings.is_empty()),
    })
}

/// `store/hunt/7-1`: the commands that earlier hunts printed need their schedules.
fn new_directory(store: &Path, seed: u64) -> io::Result<PathBuf> {
    let mut names = (1..).map(|turn| store.join(format!("hunt/{seed}-{turn}")));
    let free = names.find(|path| !path.exists()).expect("endless");
    fs::create_dir_all(&free)?;
    Ok(free)
}

/// The suite that is played.
fn ladder() -> &'static str {
    let (suite, _) = suite::shipped("hunt").expect("a suite of this name");
    suite
}

/// The rungs that this program can be played on, each with its settings.
fn rungs(keys: &OptionKeys, command: &[OsString]) -> Result<Vec<(Vec<Setting>, Options)>, Failure> {
    let given = keys.given(command);
    let (file, _) = file::parse("", ladder());
    let mut mistakes = Vec::new();
    let defaults = keys.read(&file.defaults.options, "", &mut mistakes);
    let mut rungs = Vec::new();
    for block in &file.rungs {
        let own = keys.read(&block.options, "", &mut mistakes);
        let own: Vec<Setting> = merged(&own, &given).into_iter().cloned().collect();
        let settings = merged(&defaults, &own);
        let made = keys.rung(block.called(), &settings, &command[0], |_| {
            Seeds::List(vec![0])
        });
        match made {
            Ok((rung, _)) => rungs.push((settings.into_iter().cloned().collect(), rung.options)),
            // The first has nothing that not every program could have.
            Err(wrong) if rungs.is_empty() => return Err(Failure::Usage(wrong)),
            Err(_) => {}
        }
    }
    Ok(rungs)
}

/// `3 causes of failure in 412 runs`
fn headline(hunt: &Hunt) -> String {
    let runs = counted(hunt.runs, "run", "runs");
    let undecided = hunt.undecided.as_ref();
    let undecided =
        undecided.map(|(runs, why)| format!("; {} undecided ({})", grouped(*runs), safe(why)));
    let found = match hunt.findings.len() as u64 {
        0 => "No failure".to_owned(),
        causes => counted(causes, "cause", "causes") + " of failure",
    };
    format!("{found} in {runs}{}", undecided.unwrap_or_default())
}

/// How much there is left to see.
fn seen(hunt: &Hunt) -> String {
    let novel = percent(hunt.novel as f64 / hunt.runs.max(1) as f64);
    let (chance, about) = hunt.chance_of_more();
    if chance >= 1.0 {
        return "too few runs to say how much; give it a larger --budget".to_owned();
    }
    let than = if about { "about" } else { "less than" };
    let chance = percent(chance);
    format!(
        "{novel} of the runs had a new order of events; one more shows something new with a chance of {than} {chance}"
    )
}
