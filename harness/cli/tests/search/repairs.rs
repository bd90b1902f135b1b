//! Checks that a correct node which passes a test also passes the regression test that is shrunk
//! from it, and that the broken node fails both.
//!
//! The tests print the result for each pair of nodes. Pass `--nocapture` to see that.

use swelkie_nodes::registry::{Guarantees, builtins};

use crate::common::buggy_raft::{BUGS, CORRECT, PROGRAM};
use crate::common::project::Project;
use crate::common::{quote, quoted_node};

/// A test that a built-in node fails.
struct Case {
    workload: &'static str,
    broken: &'static str,
    /// The flags that replace or add to [`LOAD`].
    flags: &'static str,
    schedule: &'static str,
}

const LOAD: [(&str, &str); 4] = [
    ("--node-count", "3"),
    ("--time-limit", "3"),
    ("--rate", "20"),
    ("--latency", "20"),
];

/// Limits that suit the original load, but not a run with a single operation.
const LIMITS: &str = "--assert net.servers.msgs-per-op<20 --availability 0.5";

const PARTITION: &str = "fault = [{ kind = 'partition', targets = 'n0', at = '1s', for = '1s' }]";
const KILL: &str = "fault = [{ kind = 'kill', targets = 'n1', at = '1s', for = '500ms' }]";
const KILL_UNTIL_EVENT: &str = "fault = [
    { kind = 'kill', targets = 'n1', at = '1s', until = { sent = {}, from = 'n0', skip = 2 } },
]";
const ISOLATED_LEADER: &str =
    "fault = [{ kind = 'partition', targets = 'busiest', at = '2s', for = '3s' }]";
const TWO_CANDIDATES: &str = "fault = [
    { kind = 'partition', between = ['n0', 'n1'] },
    { kind = 'restart', targets = 'n2', every = '100ms' },
]";

const fn case(workload: &'static str, broken: &'static str) -> Case {
    Case {
        workload,
        broken,
        flags: "",
        schedule: "",
    }
}

impl Case {
    const fn flags(self, flags: &'static str) -> Case {
        Case { flags, ..self }
    }

    const fn schedule(self, schedule: &'static str) -> Case {
        Case { schedule, ..self }
    }

    /// Checks the case against every built-in node of its workload that tolerates all faults.
    fn check(&self) -> Vec<Pair> {
        let mut flags = format!("-w {} {}", self.workload, self.flags);
        for (flag, value) in LOAD {
            if !self.flags.contains(flag) {
                flags = format!("{flags} {flag} {value}");
            }
        }

        let correct: Vec<String> = builtins()
            .filter(|entry| entry.workloads.contains(&self.workload) && !entry.process_only)
            .filter(|entry| entry.guarantees == Some(Guarantees::ALL) || entry.name == "echo")
            .map(|entry| format!("--builtin {}", entry.name))
            .collect();
        let broken = format!("--builtin {}", self.broken);
        check_repairs(&flags, self.schedule, &broken, &correct)
    }
}

const CASES: [Case; 25] = [
    case("broadcast", "flood").schedule(PARTITION).flags(LIMITS),
    case("broadcast", "broken-forgets-on-kill").schedule(KILL_UNTIL_EVENT),
    case("broadcast", "flood").schedule(PARTITION),
    case("broadcast", "flood").flags("--loss 0.3"),
    case("broadcast", "hub").schedule(PARTITION).flags(LIMITS),
    case("broadcast", "sample:fanout=1").flags(LIMITS),
    case("broadcast", "broken-forgets-on-kill").schedule(KILL),
    case("broadcast", "broken-never-gossip"),
    case("broadcast", "broken-skips-n0"),
    case("broadcast", "broken-duplicate-reads"),
    case("broadcast", "broken-drops-every-7th"),
    case("broadcast", "broken-invents-value"),
    case("broadcast", "broken-forgets-in-reads"),
    case("broadcast", "broken-leaks").flags("--node-count 6 --sensitivities team"),
    case("broadcast", "broken-skips-n1"),
    case("echo", "broken-echo-garbles"),
    case("unique-ids", "broken-id-reuse"),
    case("g-counter", "broken-counter-loses-add").flags(LIMITS),
    case("lin-kv", "broken-raft-stale-reads")
        .schedule(ISOLATED_LEADER)
        .flags("--time-limit 6"),
    case("lin-kv", "broken-raft-forgets-vote")
        .schedule(TWO_CANDIDATES)
        .flags("--time-limit 10 --rate 50 --latency 70"),
    case("kafka", "broken-kafka-reuses-offsets").flags(LIMITS),
    case("txn-list-append", "broken-lost-update"),
    case("txn-rw-register", "txn:isolation=read-committed"),
    case("bank", "bank:isolation=read-committed"),
    case("queue", "queue:isolation=read-committed"),
];

/// The result of a regression test for a correct node that has passed the original test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pair {
    Passed,
    /// The node does not do what a fault waits for, such as to send a message on a certain link.
    Inapplicable,
}

/// Shrinks a test that the `broken` node fails, and runs the regression test with that node and
/// with the `correct` nodes that pass the original. A node is given as the flags that select it.
fn check_repairs(flags: &str, schedule: &str, broken: &str, correct: &[String]) -> Vec<Pair> {
    let project = Project::new();
    project.write("faults.toml", schedule);
    let original = (1..=40)
        .map(|seed| format!("test --sim --no-report --faults faults.toml --seed {seed} {flags}"))
        .find(|test| project.run(&format!("{test} {broken}")).status == 1)
        .unwrap_or_else(|| panic!("{broken} passes {flags}"));

    // Stay within the five minutes that a test gives each command. Only the largest runs of Raft use
    // up this budget, and a run that is shrunk only in part must give a fair test too.
    let shrink = project.run("shrink --budget 3m");
    let file = shrink.fact("regression").rsplit(' ').next().unwrap();
    let context = format!("{original} {broken}\n{}", project.read(file));
    let relapse = project.run(&format!("suite {file} --no-store --fail-fast"));
    assert_eq!(relapse.status, 1, "{context}\n{relapse}");

    let mut pairs = Vec::new();
    for node in correct {
        if project.run(&format!("{original} --no-store {node}")).status != 0 {
            continue;
        }
        let suite = project.run(&format!("suite {file} --no-store {node}"));
        let pair = match suite.status {
            0 => Pair::Passed,
            2 if suite.stdout.contains("what the faults wait for") => Pair::Inapplicable,
            _ => panic!("{node} passes only the original test: {context}\n{suite}"),
        };
        println!("{pair:?}: {node} after {flags} {broken}");
        pairs.push(pair);
    }

    // A test that applies to no correct node is of no use.
    assert!(pairs.contains(&Pair::Passed), "{pairs:?}: {context}");
    pairs
}

#[test]
fn every_buggy_builtin_node_has_a_case() {
    for entry in builtins().filter(|entry| entry.name.starts_with("broken-")) {
        let has_case = CASES.iter().any(|case| case.broken == entry.name);
        assert!(has_case, "{}", entry.name);
    }
}

#[test]
#[ignore = "slow"]
fn correct_nodes_pass_after_a_test_with_limits() {
    CASES[0].check();
}

#[test]
#[ignore = "slow"]
fn correct_node_passes_although_a_fault_makes_its_request_time_out() {
    let node = |argument| format!("--bin {} -- {argument}", quoted_node("relay.py"));

    // The long timeout keeps the client busy for a while after the fault has ended.
    check_repairs(
        "-w kafka --node-count 2 --time-limit 1 --rate 20 --recovery 1 --rpc-timeout 15",
        "fault = [{ kind = 'pause', targets = 'n0', at = '300ms' }]",
        &node("retries"),
        &[node("gives-up")],
    );
}

#[test]
fn correct_node_passes_after_a_missed_assertion() {
    // `flood-retry` misses the first limit without the partition, and the second with other seeds.
    for (limit, schedule) in [
        ("2", "fault = [{ kind = 'partition', targets = 'n2' }]"),
        ("2.3", ""),
    ] {
        let flags = format!(
            "-w broadcast --node-count 3 --time-limit 3 --rate 10 \
             --assert net.servers.msgs-per-op<{limit}"
        );
        let correct = ["--builtin flood-retry".to_owned()];
        check_repairs(&flags, schedule, "--builtin full-set", &correct);
    }
}

#[test]
#[ignore = "slow"]
fn correct_node_passes_after_a_failed_request_under_total_availability() {
    // The node that waits for a majority cannot serve a cluster of two across a partition.
    let node = |argument| format!("--bin {} -- {argument}", quoted_node("whole_set.py"));
    check_repairs(
        "-w broadcast --node-count 3 --frontends n0,n1 --time-limit 2 --rate 5 --recovery 1 \
         --rpc-timeout 500ms --availability total",
        "fault = [{ kind = 'partition', targets = 'n2' }]",
        &node("all"),
        &[node("majority")],
    );
}

#[test]
#[ignore = "slow"]
fn node_that_keeps_its_copies_in_memory_passes_after_kills() {
    let node = |argument| format!("--bin {} -- {argument}", quoted_node("replicas.py"));
    let kill = |node, keys| format!("[[fault]]\nkind = 'kill'\ntargets = '{node}'\n{keys}\n");
    let in_turn = "operation = [{ at = '0s', node = 'n0', f = 'broadcast', value = '1' }]\n"
        .to_owned()
        + &kill("n0", "at = '2s'\nfor = '10ms'")
        + &kill("n1", "at = '3s'\nfor = '10ms'")
        + &kill("n2", "at = '4s'\nfor = '10ms'");

    for (broken, flags, schedule) in [
        (
            "early",
            "--time-limit 1 --rate 20",
            kill("n1", "at = '450ms'\nfor = '100ms'"),
        ),
        (
            "early",
            "--time-limit 1 --rate 20",
            kill("n1", "at = '450ms'\nforever = true"),
        ),
        ("once", "--time-limit 5", in_turn),
    ] {
        let flags = format!("-w broadcast --node-count 3 --latency 50 --recovery 2 {flags}");
        check_repairs(&flags, &schedule, &node(broken), &[node("majority")]);
    }
}

#[test]
#[ignore = "slow"]
fn node_that_resends_values_only_with_new_ones_still_fails() {
    let project = Project::new();
    project.write("faults.toml", PARTITION);
    let shrink = project.run(
        "test -w broadcast --builtin flood --sim --node-count 2 --time-limit 2 --rate 10 \
         --recovery 1 --faults faults.toml --seed 1 --no-report --shrink",
    );
    let file = shrink.fact("regression").rsplit(' ').next().unwrap();

    let node = quoted_node("whole_set.py");
    let suite = project.run(&format!("suite {file} --fail-fast --bin {node} -- once"));
    assert_eq!(suite.status, 1, "{}\n{suite}", project.read(file));
    assert!(suite.stdout.contains("never reached"), "{suite}");
}

#[test]
#[ignore = "slow"]
fn refused_request_does_not_let_a_later_write_hide_a_lost_value() {
    let project = Project::new();
    project.write(
        "faults.toml",
        "fault = [{ kind = 'partition', targets = 'n0' }]
         operation = [
             { at = '10ms', node = 'n0', f = 'broadcast', value = '1' },
             { at = '20ms', node = 'n0', f = 'broadcast', value = '2' },
         ]",
    );
    let node = quoted_node("whole_set.py");
    project.run(&format!(
        "test -w broadcast --sim --node-count 2 --time-limit 1 --recovery 1 \
         --faults faults.toml --seed 1 --no-report --bin {node} -- latest cold"
    ));
    let shrink = project.run("shrink --budget 1h");
    let file = shrink.fact("regression").rsplit(' ').next().unwrap();

    let suite = project.run(&format!(
        "suite {file} --fail-fast --bin {node} -- once cold"
    ));
    assert_eq!(suite.status, 1, "{}\n{suite}", project.read(file));
    assert!(suite.stdout.contains("never reached"), "{suite}");
}

#[test]
#[ignore = "takes minutes"]
fn nightly_correct_nodes_pass_after_every_builtin_bug() {
    let pairs: Vec<Pair> = CASES.iter().flat_map(Case::check).collect();
    let passed = pairs.iter().filter(|&&pair| pair == Pair::Passed).count();
    println!("{passed} of {} pairs pass", pairs.len());
}

#[test]
#[ignore = "takes minutes"]
fn nightly_correct_nodes_pass_after_every_raft_bug() {
    let node = |variant| format!("--bin {} -- {variant}", quote(&*PROGRAM));
    for (bug, schedule) in BUGS {
        let Some(schedule) = schedule else { continue };
        let nodes = if bug == "duplicate-votes" { 5 } else { 3 };
        let flags = format!(
            "-w lin-kv --node-count {nodes} --time-limit 4 --rate 50 --latency 5 \
             --concurrency 16n --unique-values --rpc-timeout 3"
        );
        let path = format!("tests/raft_schedules/{schedule}.toml");
        let schedule = std::fs::read_to_string(path).unwrap();
        check_repairs(&flags, &schedule, &node(bug), &CORRECT.map(node));
    }
}
