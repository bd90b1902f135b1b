//! Measures how often `swelkie hunt` finds seeded bugs, and how far their runs shrink.
//!
//! ```text
//! cargo build --release --examples -p swelkie-nodes
//! cargo bench -p swelkie-cli --bench hunt
//! cargo bench -p swelkie-cli --bench hunt -- --shrink 30 --seeds 1 'paxos|figure-8'
//! cargo bench -p swelkie-cli --bench hunt -- --without patterns
//! SWELKIE_BIN=/path/to/older/swelkie cargo bench -p swelkie-cli --bench hunt
//! ```
//!
//! Each hunt has default flags, runs on one core, and ends at its first finding. Budgets are CPU
//! time, which hardly depends on the load of the machine. Measuring it needs Linux. With `--runs`,
//! the results do not depend on the machine's speed either.
//!
//! The benchmark prints each hunt to stderr, and Markdown tables to stdout: the finds for each
//! case, and the cost and the failing runs of each pattern and background.
//!
//! # Results
//! A model wrote the three nodes in `nodes/examples` and their bugs. Three more bugs of the Raft
//! node are left out, because they need other flags than the defaults. Clients can observe every
//! bug except `stale-count`, which shows only in an assertion at EOF. These are the totals with
//! `--seeds 3 --runs 40`:
//!
//! | node | protocol | bugs | hunts that found their bug |
//! |---|---|---|---|
//! | `buggy_raft` | Raft, with its log on disk | 27 | 65 of 81 |
//! | `buggy_paxos` | Paxos without a leader, run separately for each key | 7 | 18 of 21 |
//! | `buggy_log` | a log that one node copies to the others, as in Kafka | 8 | 16 of 24 |
//!
//! The patterns were tuned on these same nodes, though with other seeds. Other seeds can change the
//! totals by several hunts, so the nightly job fails only if fewer than 91 of the 126 hunts find
//! their bug. To test the nodes without their bugs, pass `--correct --budget 600`.
//!
//! The patterns account for many of the finds. With `--seeds 1 --budget 10` on an AMD EPYC core,
//! hunts find 34 to 36 of the 41 bugs that clients can observe. With only random faults
//! (`--without patterns`), they find 20.
//!
//! To see what individual patterns contribute, switch them off by name, as in
//! `--without bridge,churn`. For the published bugs of `nodes/libraries/bugs.py`, put the same list
//! in the environment variable `SWELKIE_HUNT_WITHOUT`.

mod measure;
mod patterns;
mod protocols;

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::Parser;
use itertools::Itertools as _;
use regex_lite::Regex;

use crate::measure::{Hunt, Size};
use crate::protocols::{PROTOCOLS, Protocol};

const BUILT_SWELKIE: &str = env!("CARGO_BIN_EXE_swelkie");
/// The distance between the seeds of two hunts. The runs of a hunt have consecutive seeds, and must
/// not overlap with those of the next hunt.
const SEED_SPACING: u64 = 10_000;

/// Measure how often `swelkie hunt` finds seeded bugs
#[derive(Parser)]
struct Options {
    /// Select the cases whose names match, such as `buggy_raft/figure-8`
    #[arg(default_value = "")]
    filter: Regex,
    /// Measure this binary
    #[arg(long, env = "SWELKIE_BIN", default_value = BUILT_SWELKIE)]
    swelkie: PathBuf,
    /// Find the nodes in this directory [default: the examples of this build]
    #[arg(long, value_name = "DIRECTORY")]
    examples: Option<PathBuf>,
    /// Hunt this many times for each case
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,
    /// Skip this many seeds, to continue an earlier measurement
    #[arg(long, default_value_t = 0)]
    skip_seeds: u64,
    /// Give up on a hunt after this much CPU time
    #[arg(long, value_name = "SECONDS", default_value_t = 15.0)]
    budget: f64,
    /// Give up after this many runs instead, so that the speed of the machine does not matter
    #[arg(long, conflicts_with = "budget")]
    runs: Option<usize>,
    /// Fail if fewer than this many hunts find their bug
    #[arg(long, value_name = "HUNTS", default_value_t = 0)]
    min_found: usize,
    /// Shrink each finding for at most this much CPU time
    #[arg(long, value_name = "SECONDS")]
    shrink: Option<f64>,
    /// Multiply the timers of the nodes by this factor
    #[arg(long, value_name = "FACTOR", default_value_t = 1.0)]
    timer_scale: f64,
    /// Switch off these rows of the generator. Without `patterns`, only random runs remain: the control
    #[arg(long, value_name = "ROWS", value_delimiter = ',')]
    without: Vec<String>,
    /// Use the whole budget, to count the failing runs of each pattern
    #[arg(long)]
    keep_going: bool,
    /// Hunt in the correct variants instead of the bugs
    #[arg(long)]
    correct: bool,
    /// Ignored, but passed by `cargo bench`
    #[arg(long, hide = true)]
    bench: bool,
}

impl Options {
    fn cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for protocol in PROTOCOLS {
            let variants = if self.correct {
                protocol.correct
            } else {
                protocol.bugs
            };
            cases.extend(variants.iter().map(|variant| Case { protocol, variant }));
        }
        cases.retain(|case| self.filter.is_match(&case.name()));
        cases
    }

    /// Returns the absolute path of the node for `protocol`.
    fn program(&self, protocol: &Protocol) -> Result<PathBuf> {
        let built = Path::new(BUILT_SWELKIE).with_file_name("examples");
        let directory = self.examples.as_ref().unwrap_or(&built);
        let program = std::path::absolute(directory.join(protocol.example))?;
        ensure!(
            program.is_file(),
            "{} is missing\nhelp: run `cargo build --release --examples -p swelkie-nodes`",
            program.display()
        );
        Ok(program)
    }
}

/// A variant of a protocol.
struct Case {
    protocol: &'static Protocol,
    variant: &'static str,
}

impl Case {
    fn name(&self) -> String {
        format!("{}/{}", self.protocol.example, self.variant)
    }
}

fn main() -> Result<()> {
    let options = Options::parse();
    let cases = options.cases();
    ensure!(!cases.is_empty(), "no case matches `{}`", options.filter);

    println!("| Case | Found | Median CPU time | Median minimized run | Found by |");
    println!("|---|---|---|---|---|");

    let mut all_hunts = Vec::new();
    let mut patterns = patterns::Table::default();
    for case in cases {
        let mut hunts = Vec::new();
        for index in 1..=options.seeds {
            let seed = (options.skip_seeds + index) * SEED_SPACING;
            let hunt = measure::hunt(&case, seed, &options)?;
            eprintln!("{}, seed {seed}: {hunt}", case.name());
            patterns.add(case.variant, &hunt.runs);
            hunts.push(hunt);
        }
        print_row(&case.name(), &hunts);
        all_hunts.extend(hunts);
    }
    print_row("total", &all_hunts);
    patterns.print();

    let found = all_hunts.iter().filter(|hunt| hunt.cause.is_some()).count();
    ensure!(
        found >= options.min_found,
        "{found} hunts found their bug, expected at least {}",
        options.min_found
    );
    Ok(())
}

fn print_row(name: &str, hunts: &[Hunt]) {
    let found = hunts.iter().filter(|hunt| hunt.cause.is_some()).count();
    let time = median_time(hunts).map_or(String::new(), |seconds| format!("{seconds:.1} s"));
    let size = median_size(hunts).map_or(String::new(), |size| size.to_string());
    let patterns = hunts
        .iter()
        .filter_map(|hunt| hunt.pattern.as_ref())
        .sorted()
        .dedup_with_count()
        .map(|(count, pattern)| format!("{count} {pattern}"))
        .join(", ");
    println!(
        "| {name} | {found} of {} | {time} | {size} | {patterns} |",
        hunts.len()
    );
}

/// Returns the median CPU seconds until a finding, or `None` if that hunt missed the bug. A miss
/// ranks above every find.
fn median_time(hunts: &[Hunt]) -> Option<f64> {
    let finds = hunts.iter().filter(|hunt| hunt.cause.is_some());
    finds
        .map(|hunt| hunt.cpu_seconds)
        .sorted_by(f64::total_cmp)
        .nth(hunts.len() / 2)
}

/// Returns the median faults and the median operations of the minimized runs, if there are any.
fn median_size(hunts: &[Hunt]) -> Option<Size> {
    let sizes: Vec<Size> = hunts.iter().filter_map(|hunt| hunt.minimized).collect();
    Some(Size {
        faults: median(sizes.iter().map(|size| size.faults))?,
        operations: median(sizes.iter().map(|size| size.operations))?,
    })
}

fn median(values: impl ExactSizeIterator<Item = u64>) -> Option<u64> {
    let middle = values.len() / 2;
    values.sorted().nth(middle)
}
