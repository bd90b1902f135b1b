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
#![expect(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
#![allow(missing_docs)]

use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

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
    nodes.iter_mut().for_each(RelayNode::skip_init_ok);
    let (start, before) = (Instant::now(), cpu_seconds());
    let mut lines = 0;
    let mut chunk = vec![0; 1 << 18];
    while start.elapsed() < RUN_DURATION {
        let mut fds: Vec<PollFd> = nodes
            .iter()
            .map(|node| PollFd::from_borrowed_fd(node.stdout.as_fd(), PollFlags::IN))
            .collect();
        poll(&mut fds, None)?;
        let ready: Vec<bool> = fds
            .iter()
            .map(|fd| fd.revents().contains(PollFlags::IN))
            .collect();
        drop(fds);
        for index in (0..NODES).filter(|&index| ready[index]) {
            let node = &mut nodes[index];
            let length = node.stdout.read(&mut chunk)?;
            let mut complete = std::mem::take(&mut node.partial_line);
            complete.extend_from_slice(&chunk[..length]);
            let end = memchr::memrchr(b'\n', &complete).map_or(0, |end| end + 1);
            node.partial_line = complete.split_off(end);
            lines += memchr::memchr_iter(b'\n', &complete).count();
            nodes[(index + 1) % NODES].stdin.write_all(&complete)?;
        }
    }
    let result = new_sample(
        lines as f64,
        start.elapsed().as_secs_f64(),
        cpu_seconds() - before,
    );
    for node in &mut nodes {
        node.child.kill()?;
        node.child.wait()?;
    }
    Ok(result)
}

/// Performs a live run, and measures the rate of the given counter metric.
fn measure_harness(options: &RunSpec, metric: &str) -> Sample {
    let before = cpu_seconds();
    let report = swelkie::run(&options).expect("the run completes");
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
    let (mut relays, mut harnesses) = (Vec::new(), Vec::new());
    for _ in 0..SAMPLES {
        relays.push(measure_relay().expect("the relay runs"));
        harnesses.push(measure_harness(&options, "net.all.msgs"));
    }
    let rate = |samples: &[Sample]| median(samples, |sample| sample.per_second);
    let cpu_per_message = |samples: &[Sample]| median(samples, |sample| sample.cpu_us);
    println!("messages circulating between {NODES} nodes, journal on ({SAMPLES} samples, medians)");
    println!(
        "  bare relay   {:>9.0} msgs/s   {:.2} us CPU per message",
        rate(&relays),
        cpu_per_message(&relays)
    );
    println!(
        "  swelkie      {:>9.0} msgs/s   {:.2} us CPU per message",
        rate(&harnesses),
        cpu_per_message(&harnesses)
    );
    println!(
        "  ratio        {:>9.2}            {:.2}",
        rate(&harnesses) / rate(&relays),
        cpu_per_message(&harnesses) / cpu_per_message(&relays)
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
