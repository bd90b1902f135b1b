//! Measures live runs: message throughput compared with a bare relay, and echo throughput.
//!
//!     cargo bench -p swelkie-cli --bench live
//!
//! To compensate for noise, samples of the harness alternate with samples of the relay, and the
//! result is a ratio of medians. CPU time is that of this process (harness or relay), excluding the
//! nodes.
//!
//! The relay forwards chunks of complete lines from each node to the next, without parsing, latency
//! or a journal. It is an upper bound on the throughput of any harness.
//!
//! This benchmark does not use divan, which times a fixed amount of work: a live run lasts for a
//! fixed time, and its results are the work done and the CPU time used.
//!
//! # Results
//! The times are medians from a virtual machine with two AMD EPYC cores, on which single runs vary
//! by up to 50%.
//!
//! | benchmark | throughput | CPU time of the harness |
//! |---|---|---|
//! | 5 nodes that pass 320 messages around a ring | 1.1 M messages/s | 0.76 µs per message |
//! | `echo` on one node, 1 client | 45,000 operations/s | 21 µs per operation |
//! | `echo` on one node, 10 clients | 240,000 operations/s | 4.1 µs per operation |
//! | `echo` on one node, 50 clients | 230,000 operations/s | 3.5 µs per operation |
//!
//! In the first row, the harness writes its journal, and reaches 75% of the relay's throughput.
//! With a single client, the limit is the time that the operating system takes to wake the node up.
#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
#![allow(missing_docs)]

use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use itertools::Itertools as _;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::time::{ClockId, clock_gettime};
use swelkie::{Concurrency, RunSpec};
use swelkie_engine::Rate;
use swelkie_network::node_names;

const NODES: usize = 5;
const SAMPLES: usize = 5;
const RUN_DURATION: Duration = Duration::from_secs(2);

/// Returns the CPU time of this process in seconds.
fn cpu_seconds() -> f64 {
    let now = clock_gettime(ClockId::ProcessCPUTime);
    now.tv_sec as f64 + now.tv_nsec as f64 / 1e9
}

/// The result of one measurement.
#[derive(Clone, Copy)]
struct Sample {
    per_second: f64,
    cpu_us: f64,
}

impl Sample {
    /// Returns the median of each field.
    fn median(samples: &[Sample]) -> Sample {
        Sample {
            per_second: median(samples, |sample| sample.per_second),
            cpu_us: median(samples, |sample| sample.cpu_us),
        }
    }
}

/// Creates a sample from `count` events in the given seconds of wall time and CPU time.
fn new_sample(count: f64, wall: f64, cpu: f64) -> Sample {
    Sample {
        per_second: count / wall,
        cpu_us: cpu * 1e6 / count,
    }
}

fn median(samples: &[Sample], field: impl Fn(&Sample) -> f64) -> f64 {
    let mut values: Vec<f64> = samples.iter().map(field).collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// A node that is connected directly to the relay.
struct RelayNode {
    child: Child,
    stdin: ChildStdin,
    stdout: ChildStdout,
    /// The buffered incomplete line.
    partial_line: Vec<u8>,
}

impl RelayNode {
    fn start(index: usize) -> RelayNode {
        let mut child = Command::new(env!("CARGO_BIN_EXE_swelkie"))
            .args(["node", "circulate:window=64"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("the built-in node starts");
        let mut stdin = child.stdin.take().expect("piped");
        let names: Vec<String> = node_names(NODES)
            .iter()
            .map(|name| format!("\"{name}\""))
            .collect();
        let names = names.join(",");
        writeln!(
            stdin,
            r#"{{"id":0,"src":"c0","dest":"n{index}","body":{{"type":"init","msg_id":1,"node_id":"n{index}","node_ids":[{names}]}}}}"#
        )
        .expect("init is written");
        RelayNode {
            stdout: child.stdout.take().expect("piped"),
            stdin,
            child,
            partial_line: Vec::new(),
        }
    }

    /// Reads once from the node, using `buffer`. Returns the lines that are now complete.
    fn read_lines(&mut self, buffer: &mut [u8]) -> io::Result<Vec<u8>> {
        let length = self.stdout.read(buffer)?;
        let mut lines = std::mem::take(&mut self.partial_line);
        lines.extend_from_slice(&buffer[..length]);

        let end = memchr::memrchr(b'\n', &lines).map_or(0, |newline| newline + 1);
        self.partial_line = lines.split_off(end);
        Ok(lines)
    }

    /// Discards the `init_ok` reply, so that only the circulating messages remain.
    fn skip_init_ok(&mut self) {
        let mut byte = [0];
        while byte[0] != b'\n' {
            self.stdout.read_exact(&mut byte).expect("init_ok");
        }
    }
}

/// Forwards chunks around the ring of nodes, and counts the lines.
fn measure_relay() -> io::Result<Sample> {
    let mut nodes: Vec<RelayNode> = (0..NODES).map(RelayNode::start).collect();
    for node in &mut nodes {
        node.skip_init_ok();
    }

    let start = Instant::now();
    let cpu_before = cpu_seconds();
    let mut line_count = 0;
    let mut buffer = vec![0; 1 << 18];
    while start.elapsed() < RUN_DURATION {
        for index in wait_for_output(&nodes)? {
            let lines = nodes[index].read_lines(&mut buffer)?;
            line_count += memchr::memchr_iter(b'\n', &lines).count();
            nodes[(index + 1) % NODES].stdin.write_all(&lines)?;
        }
    }
    let wall = start.elapsed().as_secs_f64();
    let cpu = cpu_seconds() - cpu_before;

    for node in &mut nodes {
        node.child.kill()?;
        node.child.wait()?;
    }
    Ok(new_sample(line_count as f64, wall, cpu))
}

/// Blocks until a node has output. Returns the indices of all nodes that do.
fn wait_for_output(nodes: &[RelayNode]) -> io::Result<Vec<usize>> {
    let mut fds: Vec<PollFd> = nodes
        .iter()
        .map(|node| PollFd::from_borrowed_fd(node.stdout.as_fd(), PollFlags::IN))
        .collect();
    poll(&mut fds, None)?;
    Ok(fds
        .iter()
        .positions(|fd| fd.revents().contains(PollFlags::IN))
        .collect())
}

/// Performs a live run, and measures the rate of the given counter metric.
fn measure_harness(options: &RunSpec, metric: &str) -> Sample {
    let before = cpu_seconds();
    let report = swelkie::run(options).expect("the run completes");
    assert_eq!(report.exit_status.code(), 0, "{:?}", report.anomalies);
    let cpu = cpu_seconds() - before;
    let milestones = report.milestones;
    let start_ns = milestones.zero.expect("the workload started").nanos();
    let wall = (milestones.end.nanos() - start_ns) as f64 / 1e9;
    // Delete the journal to free its page cache for the next sample.
    let directory = report.run.directory.as_ref().expect("the run was stored");
    std::fs::remove_dir_all(directory).expect("the run directory is removed");
    let count = report
        .metrics
        .get(metric)
        .expect("the metric exists")
        .as_f64();
    new_sample(count, wall, cpu)
}

fn options(spec: &str, nodes: usize, store: &std::path::Path) -> RunSpec {
    let mut options = RunSpec::builder("echo").builtin(spec).build();
    options.no_report = Some(true);
    options.node_count = Some(nodes);
    options.time_limit = Some(RUN_DURATION);
    options.store = Some(store.to_owned());
    options
}

fn throughput(store: &std::path::Path) {
    let mut options = options("circulate:window=64", NODES, store);
    options.rate = Some(Rate::PerSecond(5.0));
    let mut relays = Vec::new();
    let mut harnesses = Vec::new();
    for _ in 0..SAMPLES {
        relays.push(measure_relay().expect("the relay runs"));
        harnesses.push(measure_harness(&options, "net.all.msgs"));
    }

    let relay = Sample::median(&relays);
    let harness = Sample::median(&harnesses);
    println!("messages circulating between {NODES} nodes, journal on ({SAMPLES} samples, medians)");
    for (name, sample) in [("bare relay", relay), ("swelkie", harness)] {
        println!(
            "  {name:<12} {:>9.0} msgs/s   {:.2} us CPU per message",
            sample.per_second, sample.cpu_us
        );
    }
    println!(
        "  ratio        {:>9.2}            {:.2}",
        harness.per_second / relay.per_second,
        harness.cpu_us / relay.cpu_us
    );
}

fn echo(store: &std::path::Path) {
    for clients in [1, 10, 50] {
        let mut options = options("echo", 1, store);
        options.rate = Some(Rate::Max);
        options.concurrency = Some(Concurrency::Clients(clients));
        let samples: Vec<Sample> = (0..SAMPLES)
            .map(|_| measure_harness(&options, "ops.ok"))
            .collect();
        println!(
            "echo, one node, {clients:>2} clients: {:>8.0} ops/s   {:.2} us CPU per operation",
            median(&samples, |sample| sample.per_second),
            median(&samples, |sample| sample.cpu_us),
        );
    }
}

fn main() {
    let store = tempfile::tempdir().expect("a temporary directory");
    throughput(store.path());
    echo(store.path());
}
