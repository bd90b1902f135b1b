//! Measures the time needed to find each of twelve seeded bugs, and how far the failing runs
//! shrink.
//!
//!     cargo bench -p swelkie --bench hunt
//!
//! Each sample uses a different seed and times out after a minute. Takes about 15 minutes in total.

mod notes;
#[path = "../tests/common/runtimes.rs"]
#[expect(dead_code, reason = "this benchmark uses its own list of nodes")]
mod runtimes;

use std::cell::Cell;
use std::fmt;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use divan::Bencher;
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
            .arg(env!("CARGO_BIN_EXE_swelkie"))
            .args(arguments.split(' '))
            .args(["-w", self.bug.workload])
            .args((self.bug.argument == Some("race")).then_some("--node-count=1"))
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
