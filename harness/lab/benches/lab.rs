//! The laboratory's speed and size: one broadcast by random sampling, every delivery an event.
//!
//!     cargo bench -p swelkie-lab --bench lab [-- quick]
//!
//! Each measurement is a process of its own, whose processor time and peak memory are printed:
//! the median of three. `quick` leaves out a million nodes.
#![allow(missing_docs)]

use std::process::Command;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use swelkie_lab::{Cluster, Conditions};
use swelkie_network::Latency;
use swelkie_protocol::Seed;

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    if let [first, latency, nodes, fanout, trials, turn] = arguments.as_slice()
        && first == "measure"
    {
        let number = |text: &String| text.parse::<u64>().expect("a number");
        let [nodes, trials, turn] = [nodes, trials, turn].map(number);
        return measure(latency, nodes as u32, fanout, trials, turn);
    }
    let quick = arguments.iter().any(|argument| argument == "quick");
    println!("| nodes, fan-out, latency | trials/s | ns per message | peak MB |");
    println!("|---|---|---|---|");
    for (nodes, fanout, trials) in [
        (25, 7, 100_000),
        (1000, 20, 500),
        (100_000, 17, 5),
        (1_000_000, 20, 1),
    ] {
        if quick && nodes > 100_000 {
            continue;
        }
        for latency in ["100ms", "100ms exponential"] {
            let mut turns = [0, 1, 2].map(|turn| in_child(latency, [nodes, fanout, trials, turn]));
            turns.sort_by(|a, b| a[0].total_cmp(&b[0]));
            let [seconds, messages, kilobytes] = turns[1];
            println!(
                "| {nodes}, {fanout}, {latency} | {:.1} | {:.1} | {:.0} |",
                trials as f64 / seconds,
                seconds * 1e9 / messages,
                kilobytes / 1e3,
            );
        }
    }
}

/// Starts this program again to measure one thing: seconds, messages, kilobytes.
fn in_child(latency: &str, numbers: [u64; 4]) -> [f64; 3] {
    let program = std::env::current_exe().expect("it is running");
    let output = Command::new(program)
        .args(["measure", latency])
        .args(numbers.map(|number| number.to_string()))
        .output();
    let text = String::from_utf8(output.expect("it starts again").stdout).expect("text");
    let numbers = text
        .split_whitespace()
        .map(|word| word.parse().expect("a number"));
    numbers
        .collect::<Vec<f64>>()
        .try_into()
        .expect("three of them")
}

/// In the child: measures and prints.
fn measure(latency: &str, nodes: u32, fanout: &str, trials: u64, turn: u64) {
    let latency = Latency::parse(latency, None).expect("a latency");
    let conditions = Conditions::new(nodes, latency);
    let cluster = Cluster::new(&format!("sample:fanout={fanout}"), &conditions);
    let mut cluster = cluster.expect("there is such a strategy");
    let mut play = |trial| cluster.run(Seed(turn << 32 | trial)).traffic.received;
    // The first trials of many find out how much memory they take.
    let warm: u64 = (0..trials / 100).map(&mut play).sum();
    let start = cpu();
    let messages: u64 = (0..trials).map(play).sum();
    let seconds = (cpu() - start).as_secs_f64();
    let status = std::fs::read_to_string("/proc/self/status").expect("Linux");
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = peak.expect("Linux tells it").trim().trim_end_matches(" kB");
    assert!(warm <= messages, "as many messages in each trial");
    println!("{seconds} {messages} {peak}");
}

/// Processor time of this process so far.
fn cpu() -> Duration {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}
