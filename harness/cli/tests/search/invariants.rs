//! Property test that simulates random clusters under random faults. The output files of every
//! run must satisfy the shared invariants, and the same seed must produce identical files.

use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::{TestCaseError, TestRunner};
use swelkie::Concurrency;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_faults::FaultKind;
use swelkie_network::{Latency, LatencyShape};
use swelkie_nodes::registry::{self, Registry};
use swelkie_protocol::Seed;
use swelkie_testing::test_size;

use crate::common::{Run, invariants, report_json};

/// The parameters of one generated run.
#[derive(Clone, Debug)]
struct Case {
    workload: &'static str,
    node: &'static str,
    nodes: usize,
    seed: u64,
    rate: u32,
    per_node: usize,
    latency_ms: u64,
    exponential: bool,
    client_latency_ms: u64,
    seconds: u64,
    nemesis: Vec<&'static str>,
    interval_ms: u64,
    rpc_timeout_ms: u64,
    wipe: bool,
    schedule: Vec<Entry>,
}

/// A fault in a schedule file. It may overlap other faults and affect clients.
#[derive(Clone, Debug)]
struct Entry {
    kind: FaultKind,
    at_ms: u64,
    for_ms: Option<u64>,
    targets_all: bool,
    affects_clients: bool,
}

impl Entry {
    fn toml(&self) -> String {
        let mut text = format!(
            "[[fault]]\nkind = \"{}\"\nat = \"{}ms\"\n",
            self.kind, self.at_ms
        );
        if let Some(duration) = self.for_ms
            && self.kind != FaultKind::Restart
        {
            text += &format!("for = \"{duration}ms\"\n");
        }
        text += match self.kind {
            FaultKind::Loss | FaultKind::Duplicate => "probability = \"40%\"\n",
            FaultKind::Reorder => "probability = \"40%\"\ndelay = \"90ms\"\n",
            FaultKind::Latency => "latency = \"60ms uniform\"\n",
            FaultKind::Slow => "delay = \"60ms\"\n",
            FaultKind::Bandwidth => "bandwidth = \"5kB/s\"\n",
            _ => "",
        };
        text += match (
            self.kind,
            self.kind.targets_processes(),
            self.affects_clients,
        ) {
            (_, true, _) if self.targets_all => "targets = \"all\"\n",
            (_, true, _) => "targets = \"one\"\n",
            (FaultKind::OneWay, _, true) => "from = \"nodes\"\nto = \"clients\"\n",
            (FaultKind::OneWay, _, false) => "from = \"n0\"\n",
            (_, false, true) => "between = [\"nodes\", \"clients\"]\n",
            (FaultKind::Partition | FaultKind::Hold, false, false) => "targets = \"one\"\n",
            _ => "",
        };
        text
    }
}

impl Case {
    fn run(&self) -> Run {
        let run = if self.schedule.is_empty() {
            self.base()
        } else {
            self.base().schedule(&self.toml())
        };
        run.with(|options| options.init_timeout = Some(Duration::from_secs(3)))
    }

    fn toml(&self) -> String {
        self.schedule.iter().map(Entry::toml).collect()
    }

    fn base(&self) -> Run {
        Run::sim(self.workload, self.node)
            .nodes(self.nodes)
            .with(|options| {
                let millis = Duration::from_millis;
                options.seed = Some(Seed(self.seed));
                options.rate = Some(Rate::PerSecond(f64::from(self.rate)));
                options.concurrency = Some(Concurrency::PerNode(self.per_node));
                options.set_latency(Latency {
                    mean: millis(self.latency_ms),
                    shape: if self.exponential {
                        LatencyShape::Exponential
                    } else {
                        LatencyShape::Constant
                    },
                });
                options.client_latency = Some(Latency::constant(millis(self.client_latency_ms)));
                options.time_limit = Some(Duration::from_secs(self.seconds));
                options.nemesis = Some(crate::common::fault_kinds(&self.nemesis));
                options.nemesis_interval = Some(millis(self.interval_ms));
                options.rpc_timeout = Some(millis(self.rpc_timeout_ms));
                options.wipe = Some(self.wipe);
            })
    }

    /// Returns the command that reproduces this case.
    fn command(&self) -> String {
        let distribution = if self.exponential {
            "exponential"
        } else {
            "constant"
        };
        let mut command = format!(
            "swelkie test --init-timeout 3 --sim -w {} --builtin {} --node-count {} --seed {} --rate {} --concurrency {}n --latency {} --latency-dist {distribution} --client-latency {} --time-limit {} --rpc-timeout {}ms",
            self.workload,
            self.node,
            self.nodes,
            self.seed,
            self.rate,
            self.per_node,
            self.latency_ms,
            self.client_latency_ms,
            self.seconds,
            self.rpc_timeout_ms,
        );
        if !self.nemesis.is_empty() {
            command += &format!(
                " --nemesis {} --nemesis-interval {}ms",
                self.nemesis.join(","),
                self.interval_ms
            );
        }
        if self.wipe {
            command += " --wipe";
        }
        if !self.schedule.is_empty() {
            command += &format!(
                " --faults faults.toml, where faults.toml is\n{}",
                self.toml()
            );
        }
        command
    }

    /// Returns `true` if the node guarantees a valid run under this case's faults.
    fn expects_valid(&self) -> bool {
        let entry = Registry::new()
            .resolve(self.node)
            .expect("the node is registered");
        let guarantees = entry
            .guarantees
            .expect("a built-in node states its guarantees");
        // These nodes make several round trips per request, so latency can exceed the RPC timeout.
        let latency_bound =
            ["txn", "raft", "lin-kv-proxy"].contains(&self.node) && self.latency_ms > 1;
        let guarantees_apply = self.schedule.is_empty() && !self.wipe && !latency_bound;
        let fault_free = self.nemesis.is_empty() && guarantees.reaches_all;
        guarantees_apply && (fault_free || (guarantees.survives_kill && guarantees.tolerates_loss))
    }
}

/// Returns each correct built-in node with each workload that it supports, except for the
/// process-only nodes that benchmarks use.
fn correct_nodes() -> Vec<(&'static str, &'static str)> {
    let correct = registry::builtins().filter(|entry| !entry.hidden && !entry.process_only);
    correct
        .flat_map(|entry| {
            entry
                .workloads
                .iter()
                .map(|&workload| (workload, entry.name))
        })
        .collect()
}

fn case() -> impl Strategy<Value = Case> {
    let kinds: Vec<_> = kinds().into_iter().map(FaultKind::name).collect();
    let cluster = (
        prop::sample::select(correct_nodes()),
        1..6usize,
        any::<u32>(),
        5..60u32,
        1..4usize,
    );
    let network = (
        prop::sample::select(vec![0, 1, 20, 150]),
        any::<bool>(),
        prop::sample::select(vec![0, 0, 7, 120]),
    );
    let faults = (
        prop::sample::subsequence(kinds, 0..=5),
        200..2500u64,
        any::<bool>(),
    );
    let times = (2..6u64, prop::sample::select(vec![50, 400, 5000]));
    let schedule = prop_oneof![Just(Vec::new()), prop::collection::vec(entry(), 1..7)];
    (cluster, network, faults, times, schedule).prop_map(
        |(cluster, network, faults, times, schedule)| {
            let ((workload, node), nodes, seed, rate, per_node) = cluster;
            Case {
                workload,
                node,
                nodes,
                seed: seed.into(),
                rate,
                per_node,
                latency_ms: network.0,
                exponential: network.1,
                client_latency_ms: network.2,
                seconds: times.0,
                nemesis: faults.0,
                interval_ms: faults.1,
                // An RPC timeout shorter than a client's round trip is rejected.
                rpc_timeout_ms: times.1.max(2 * network.2 + 1),
                wipe: faults.2,
                // With one node, only process faults and faults that involve clients apply.
                schedule: schedule
                    .into_iter()
                    .filter(|entry: &Entry| {
                        nodes > 1 || entry.affects_clients || entry.kind.targets_processes()
                    })
                    .collect(),
            }
        },
    )
}

/// Returns the fault kinds that apply to both simulated built-in nodes and real processes.
fn kinds() -> Vec<FaultKind> {
    let kinds = FaultKind::ALL.into_iter();
    kinds
        .filter(|kind| !kind.requires_simulation() && *kind != FaultKind::Operator)
        .collect()
}

fn entry() -> impl Strategy<Value = Entry> {
    let duration = prop::option::weighted(0.8, 1..3000u64);
    let entry = (
        prop::sample::select(kinds()),
        0..5000u64,
        duration,
        any::<bool>(),
        any::<bool>(),
    );
    entry.prop_map(
        |(kind, at_ms, for_ms, targets_all, affects_clients)| Entry {
            kind,
            at_ms,
            for_ms,
            targets_all,
            affects_clients,
        },
    )
}

/// Runs `case` twice and checks the invariants, the node's guarantees and determinism.
fn check_case(case: &Case) -> Result<(), String> {
    let run = case.run();
    let report = run.report_unchecked();
    invariants::check(&run.files())?;
    if case.expects_valid() && report.validity == Validity::Invalid {
        return Err(format!(
            "{} should tolerate these faults, but the run is invalid: {}",
            case.node,
            report_json(&report)
        ));
    }
    let second_run = case.run();
    second_run.report_unchecked();
    for name in ["messages.jsonl", "history.jsonl", "faults.toml"] {
        if run.bytes(name) != second_run.bytes(name) {
            return Err(format!(
                "{name} differs between two runs with the same seed"
            ));
        }
    }
    Ok(())
}

#[test]
fn random_runs_are_consistent_and_deterministic() {
    let config = ProptestConfig {
        cases: test_size(10, 200),
        failure_persistence: None,
        max_shrink_iters: 60,
        ..ProptestConfig::default()
    };
    let mut runner = TestRunner::new(config);
    let outcome = runner.run(&case(), |case| {
        check_case(&case).map_err(|failure| {
            TestCaseError::fail(format!("{failure}\nreproduce: {}", case.command()))
        })
    });
    if let Err(error) = outcome {
        panic!("{error}");
    }
}
