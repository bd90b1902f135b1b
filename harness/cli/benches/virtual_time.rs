//! Measures traced programs in simulation: the duration of the whole command, and its CPU time
//! relative to a live run.
//!
//!     cargo bench -p swelkie-cli --bench virtual_time [-- node.go]
//!
//! A runtime that is not installed is an error, so name the programs to measure.
//!
//! With the argument `scaling`, the benchmark uses many files, threads and sockets instead.

mod notes;
#[path = "../tests/common/runtimes.rs"]
mod runtimes;

use std::process::Command;

use divan::Bencher;
use procfs_core::FromRead as _;
use procfs_core::process::Stat;
use runtimes::{TICKING, prepare};
use tempfile::TempDir;

const RUN: &str = "--time-limit 20 --rate 50";
const SWEEP: &str =
    "--sim --time-limit 10 --nemesis partition --nemesis-interval 2 --stress-count 100 --jobs 1";
/// Numbers of ptrace stops. The cost of one stop is the difference in time, divided by 50,000.
const STOPS: [u32; 2] = [0, 50_000];

fn test(options: &str, node: &[String]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_swelkie"));
    let line =
        format!("test -w echo --latency 10 --seed 7 --no-store --no-messages {options} --bin");
    command
        .args(line.split(' '))
        .arg(&node[0])
        .arg("--")
        .args(&node[1..]);
    command
}

fn run(command: &mut Command) {
    let output = command.output().expect("the command starts");
    assert!(output.status.success(), "{output:?}");
}

/// Returns the CPU time of a command and its descendants, in clock ticks.
fn cpu_ticks(command: &mut Command) -> f64 {
    let before = reaped_children_ticks();
    run(command);
    reaped_children_ticks() - before
}

/// Returns the CPU time of the children that this process has reaped, in clock ticks.
fn reaped_children_ticks() -> f64 {
    let stat = Stat::from_file("/proc/self/stat").expect("procfs");
    (stat.cutime + stat.cstime) as f64
}

/// Builds a program under `tests/nodes`. Returns its directory and command line.
fn build(source: &str) -> (TempDir, Vec<String>) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let program = prepare(source, directory.path());
    (directory, program)
}

fn main() {
    divan::main();
    notes::print();
}

/// Measures five nodes that send a message every 100 ms and serve 50 requests a second, for 20
/// virtual seconds. That makes about 2,000 messages.
#[divan::bench(args = TICKING, sample_count = 10, sample_size = 1)]
fn runtime(bencher: Bencher, name: &str) {
    let (_directory, node) = build(&format!("ticking/{name}"));
    let mut simulated = test(&format!("--sim {RUN}"), &node);
    bencher.bench_local(|| run(&mut simulated));
    let ratio = cpu_ticks(&mut simulated) / cpu_ticks(&mut test(RUN, &node));
    notes::add(format!(
        "{name}: {ratio:.2} times the CPU time of a live run"
    ));
}

/// Measures a node that first makes system calls that the tracer intercepts.
#[divan::bench(args = STOPS, sample_count = 10, sample_size = 1)]
fn intercepted_calls(bencher: Bencher, count: u32) {
    let (_stops_directory, stops) = build("ptrace_stops.c");
    let (_node_directory, node) = build("ticking/node.c");
    let program = [stops, vec![count.to_string()], node].concat();
    let mut command = test("--sim --node-count 1 --time-limit 1", &program);
    bencher.bench_local(|| run(&mut command));
}

/// Measures the baseline for [`intercepted_calls`]: ptrace stops at which the tracer does nothing.
#[divan::bench(args = STOPS, sample_count = 10, sample_size = 1)]
fn plain_ptrace_stops(bencher: Bencher, count: u32) {
    let (_directory, stops) = build("ptrace_stops.c");
    bencher.bench_local(|| run(Command::new(&stops[0]).arg(count.to_string())));
}

/// Measures the cost of each file, thread, socket and burst of computation, with a power failure in
/// the schedule. The time should grow no faster than `COUNT`.
#[divan::bench(args = ["files", "threads", "sockets", "bursts"], consts = [250, 1000], sample_count = 3, sample_size = 1)]
fn scaling<const COUNT: u32>(bencher: Bencher, resource: &str) {
    let (_scaling_directory, scaling) = build("scaling.c");
    let (_node_directory, node) = build("ticking/node.c");
    let program = [scaling, vec![resource.to_owned(), COUNT.to_string()], node].concat();
    let options = "--sim --node-count 1 --time-limit 1 --nemesis power --nemesis-interval 0.4";
    let mut command = test(options, &program);
    bencher.bench_local(|| run(&mut command));
}

/// Measures 100 runs of Go nodes under partitions, on one core.
#[divan::bench(sample_count = 1, sample_size = 1)]
fn go_sweep(bencher: Bencher) {
    let (_directory, node) = build("ticking/node.go");
    bencher.bench_local(|| run(&mut test(SWEEP, &node)));
}
