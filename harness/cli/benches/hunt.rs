//! Measures the time needed to find seeded bugs, and how far the failing runs shrink.
//!
//!     cargo bench -p swelkie-cli --bench hunt -- --skip durable_raft
//!     cargo build --release --example buggy_raft
//!     cargo bench -p swelkie-cli --bench hunt -- durable_raft
//!     cargo bench -p swelkie-cli --bench hunt -- 'durable_raft::(figure-8|stale-vote)/x1$'
//!
//! The first command takes about 15 minutes. It runs twelve simple bugs, with a different seed and
//! a timeout of one minute for each sample. The second runs each variant of the `buggy_raft`
//! example at two timer scales, and takes about an hour.
//!
//! | Variable | Meaning | Default |
//! |---|---|---|
//! | `SWELKIE_BIN` | Absolute path of the binary to measure | The binary of this build |
//! | `SWELKIE_BUDGET` | Budget of each `durable_raft` hunt, in CPU seconds | 60 |
//! | `SWELKIE_SEEDS` | Number of hunts for each `durable_raft` case | 5 |

#[path = "../tests/common/buggy_raft.rs"]
mod buggy_raft;
mod notes;
#[path = "../tests/common/runtimes.rs"]
#[expect(dead_code, reason = "this benchmark uses its own list of nodes")]
mod runtimes;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, fmt, thread};

use divan::Bencher;
use itertools::Itertools;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

const TIMEOUT_SECONDS: &str = "60";

/// A node with a seeded bug.
#[derive(Clone, Copy)]
struct Bug {
    workload: &'static str,
    /// A program under `tests/nodes`, or a built-in node.
    node: &'static str,
    /// The argument that enables the bug in a program. A built-in node has none.
    argument: Option<&'static str>,
}

const BUGS: [Bug; 12] = [
    Bug::program("broadcast", "buggy/broadcast.py", "no-retry"),
    Bug::program("broadcast", "buggy/broadcast.py", "dropped-batch"),
    Bug::program("broadcast", "buggy/broadcast.py", "ack-before-store"),
    Bug::program("broadcast", "buggy/broadcast.py", "ack-before-fsync"),
    Bug::program("broadcast", "beginner.py", "waits"),
    Bug::program("unique-ids", "buggy/ids.py", "duplicate-id"),
    Bug::program("unique-ids", "buggy/ids.py", "trusted-clock"),
    Bug::program("g-counter", "buggy/counter.py", "wrong-merge"),
    Bug::program("lin-kv", "buggy/cache.py", "stale-cache"),
    Bug::builtin("lin-kv", "broken-raft-stale-reads"),
    Bug::builtin("txn-list-append", "broken-lost-update"),
    Bug::program("broadcast", "racing/race.c", "race"),
];

impl Bug {
    const fn program(workload: &'static str, node: &'static str, argument: &'static str) -> Bug {
        Bug {
            workload,
            node,
            argument: Some(argument),
        }
    }

    const fn builtin(workload: &'static str, node: &'static str) -> Bug {
        Bug {
            workload,
            node,
            argument: None,
        }
    }

    /// Returns `true` if the node persists nothing. A kill would expose that instead of the bug.
    fn is_volatile(self) -> bool {
        matches!(self.argument, Some("race" | "waits"))
    }
}

impl fmt::Display for Bug {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(self.argument.unwrap_or(self.node))
    }
}

/// A node that is ready to be tested in a temporary directory.
struct Fixture {
    bug: Bug,
    directory: TempDir,
    /// The arguments that select the node.
    target: Vec<String>,
}

impl Fixture {
    fn new(bug: Bug) -> Fixture {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let target = match bug.argument {
            Some(argument) => {
                let program = runtimes::prepare(bug.node, directory.path())
                    .expect("the node's runtime is installed");
                [vec!["--bin".to_owned()], program, vec![argument.to_owned()]].concat()
            }
            None => vec!["--builtin".to_owned(), bug.node.to_owned()],
        };
        Fixture {
            bug,
            directory,
            target,
        }
    }

    fn swelkie(&self, arguments: &str) -> Command {
        let mut command = Command::new("timeout");
        command
            .args(["--foreground", "--signal=KILL", TIMEOUT_SECONDS])
            .arg(binary())
            .args(arguments.split(' '))
            .args(["-w", self.bug.workload]);
        // The race is between the threads of one node.
        if self.bug.argument == Some("race") {
            command.arg("--node-count=1");
        }
        command
            .args(&self.target)
            .current_dir(self.directory.path())
            .env("TMPDIR", self.directory.path());
        command
    }

    fn hunt(&self, arguments: &str) -> Command {
        let faults = if self.bug.is_volatile() {
            " --nemesis partition"
        } else {
            ""
        };
        self.swelkie(&format!("hunt {arguments}{faults}"))
    }
}

/// Returns a generator of seeds whose sweeps do not overlap.
fn seeds() -> impl Fn() -> u64 {
    let next = Cell::new(10_000);
    move || next.replace(next.get() + 10_000)
}

/// Returns the path of the `swelkie` binary to measure.
fn binary() -> OsString {
    env::var_os("SWELKIE_BIN").unwrap_or_else(|| env!("CARGO_BIN_EXE_swelkie").into())
}

/// Returns the positive integer in the environment variable `name`, or `default` if it is unset.
fn setting(name: &str, default: usize) -> usize {
    let Ok(text) = env::var(name) else {
        return default;
    };
    match text.parse() {
        Ok(value) if value > 0 => value,
        _ => panic!("invalid {name}: expected a positive integer, found `{text}`"),
    }
}

fn main() {
    divan::main();
    notes::print();
}

/// Measures `swelkie hunt` until its first finding.
#[divan::bench(args = BUGS, sample_count = 8, sample_size = 1)]
fn hunt(bencher: Bencher, bug: Bug) {
    let fixture = Fixture::new(bug);
    bencher.with_inputs(seeds()).bench_local_values(|seed| {
        let mut hunt = fixture
            .hunt(&format!("--seed {seed}"))
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("swelkie starts");
        // The first line is the first finding. SIGALRM makes `timeout` kill the command.
        BufReader::new(hunt.stderr.as_mut().expect("piped"))
            .lines()
            .next();
        kill_process(Pid::from_child(&hunt), Signal::ALARM).expect("the process exists");
        hunt.wait().expect("the process exits");
    });
}

/// Measures the baseline: a plain sweep with random faults, until its first invalid run.
#[divan::bench(args = BUGS, sample_count = 8, sample_size = 1)]
fn sweep(bencher: Bencher, bug: Bug) {
    let fixture = Fixture::new(bug);
    let faults = match bug.argument {
        None => "partition,kill,pause",
        Some(_) if bug.is_volatile() => "partition --explore",
        Some(_) => "partition,kill,pause,power,clock",
    };
    bencher.with_inputs(seeds()).bench_local_values(|seed| {
        let arguments = format!(
            "test --sim --test-count 1000000 --time-limit 10 --rate 20 --latency 10 \
             --nemesis-interval 1 --seed {seed} -q --no-store --nemesis {faults}"
        );
        fixture
            .swelkie(&arguments)
            .output()
            .expect("swelkie starts")
    });
}

/// Runs a complete hunt with a budget of 15 s. The notes show each cause and its minimized run.
#[divan::bench(args = BUGS, sample_count = 1, sample_size = 1)]
fn shrink(bencher: Bencher, bug: Bug) {
    let fixture = Fixture::new(bug);
    bencher.bench_local(|| {
        let output = fixture
            .hunt("--budget 15 --seed 1 -q")
            .output()
            .expect("swelkie starts");
        let stdout = String::from_utf8_lossy(&output.stdout);
        notes::add(bug.to_string());
        for cause in stdout
            .split("\n\n")
            .filter(|part| part.contains("\nminimized "))
        {
            let minimized = cause.lines().filter(|line| line.starts_with("minimized "));
            for line in cause.lines().take(2).chain(minimized) {
                notes::add(format!("    {line}"));
            }
        }
    });
}

/// A variant of the `buggy_raft` example, and the factor by which its timers are slowed.
#[derive(Clone, Copy)]
struct RaftCase {
    variant: &'static str,
    timer_scale: u32,
}

/// The result of one hunt on a [`RaftCase`].
struct RaftHunt {
    /// Whether the hunt found a safety violation. Other findings do not identify the bug.
    found: bool,
    /// The CPU time of Swelkie and the nodes, until the violation or the end of the hunt.
    cpu_seconds: f64,
    /// The other causes that the hunt reported.
    other_causes: Vec<String>,
}

impl RaftHunt {
    /// Formats the CPU seconds. The time of a miss is a lower bound.
    fn format_time(&self) -> String {
        let bound = if self.found { "" } else { ">" };
        format!("{bound}{:.1}", self.cpu_seconds)
    }
}

impl RaftCase {
    fn all() -> impl Iterator<Item = RaftCase> {
        let variants = buggy_raft::CORRECT
            .into_iter()
            .chain(buggy_raft::BUGS.map(|(bug, _)| bug));
        variants
            .cartesian_product([1, 10])
            .map(|(variant, timer_scale)| RaftCase {
                variant,
                timer_scale,
            })
    }

    /// Runs `swelkie hunt` on one core until it finds a safety violation or has used `budget` CPU
    /// seconds. Unlike wall time, CPU time hardly depends on the load of the machine.
    fn hunt(self, seed: u64, budget: f64) -> RaftHunt {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let log = directory.path().join("stderr");
        let arguments = format!(
            "hunt -w lin-kv --jobs 1 --budget 24h --seed {seed} {} {} --bin",
            self.variant, self.timer_scale
        );
        let mut hunt = Command::new(binary())
            .args(arguments.split(' '))
            .arg(&*buggy_raft::PROGRAM)
            .current_dir(directory.path())
            .stdout(Stdio::null())
            .stderr(File::create(&log).expect("the directory is writable"))
            .spawn()
            .expect("swelkie starts");

        loop {
            thread::sleep(Duration::from_millis(50));
            let stderr = fs::read_to_string(&log).expect("the log is text");
            let status = hunt.try_wait().expect("the process exists");
            assert!(status.is_none(), "swelkie exited: {stderr}");

            // The hunt reports each new cause as `TIME: CAUSE`.
            let (violations, other_causes): (Vec<_>, _) = stderr
                .lines()
                .filter_map(|line| line.split_once(": "))
                .map(|(_, cause)| cause.to_owned())
                .partition(|cause| buggy_raft::SAFETY_VIOLATIONS.contains(&cause.as_str()));
            let found = !violations.is_empty();
            let cpu_seconds = cpu_seconds(hunt.id());

            if found || cpu_seconds >= budget {
                kill_process(Pid::from_child(&hunt), Signal::TERM).expect("the process exists");
                hunt.wait().expect("the process exits");
                return RaftHunt {
                    found,
                    cpu_seconds,
                    other_causes,
                };
            }
        }
    }
}

impl fmt::Display for RaftCase {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{}/x{}", self.variant, self.timer_scale)
    }
}

/// Returns the user and system time of a process and of the descendants that it has reaped.
fn cpu_seconds(pid: u32) -> f64 {
    const TICKS_PER_SECOND: f64 = 100.0;
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).expect("the process exists");
    let (_, fields) = stat.rsplit_once(") ").expect("a command name");
    // These are `utime`, `stime`, `cutime` and `cstime` in proc_pid_stat(5).
    let ticks = fields.split(' ').skip(11).take(4);
    let ticks = ticks.map(|field| field.parse::<f64>().expect("a number"));
    ticks.sum::<f64>() / TICKS_PER_SECOND
}

/// Hunts for one Raft bug with several seeds. The notes show the find rate and the CPU times.
///
/// A miss ranks above every find, and its time is a lower bound, marked with `>`. The correct
/// variants must have no finds and no other findings.
#[divan::bench(args = RaftCase::all(), sample_count = 1, sample_size = 1)]
fn durable_raft(bencher: Bencher, case: RaftCase) {
    let count = setting("SWELKIE_SEEDS", 5);
    let budget = setting("SWELKIE_BUDGET", 60) as f64;
    // Build the program before the measurement starts.
    LazyLock::force(&buggy_raft::PROGRAM);

    bencher.bench_local(|| {
        let next_seed = seeds();
        let hunts = (0..count).map(|_| case.hunt(next_seed(), budget)).collect();
        notes::add(format_hunts(case, hunts));
    });
}

fn format_hunts(case: RaftCase, mut hunts: Vec<RaftHunt>) -> String {
    hunts.sort_by(|a, b| {
        let finds_first = b.found.cmp(&a.found);
        finds_first.then(a.cpu_seconds.total_cmp(&b.cpu_seconds))
    });

    let mut note = format!(
        "{:<22}found {}/{}  median {:>6} CPU s  ({})",
        case.to_string(),
        hunts.iter().filter(|hunt| hunt.found).count(),
        hunts.len(),
        hunts[hunts.len() / 2].format_time(),
        hunts.iter().map(RaftHunt::format_time).join(" "),
    );
    let others: BTreeSet<_> = hunts.iter().flat_map(|hunt| &hunt.other_causes).collect();
    if !others.is_empty() {
        note += &format!("  other findings: {}", others.iter().join(", "));
    }
    note
}
