//! `lin-kv`: stores that strangers would write, as real processes; our own in virtual time, right
//! under every fault, and wrong where something was taken out of them.

use std::time::Duration;

use swelkie::options::{Binary, Options, Target};
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, story, swelkie, text};

fn kinds(report: &Report) -> Vec<&str> {
    report.anomalies.iter().map(|one| &*one.kind).collect()
}

/// A store in Python; two seconds of it.
fn script(program: &str, arguments: &[&str], nodes: usize) -> Report {
    let run = Run::script("lin-kv", program, arguments).nodes(nodes);
    let run = run.with(|options| {
        options.time_limit = Duration::from_secs(2);
        options.rate = Rate::PerSecond(200.0);
        options.seed = Seed(5);
    });
    run.report()
}

#[test]
fn a_store_in_the_memory_of_one_process_is_valid_and_several_of_them_are_not() {
    let report = script("store.py", &[], 1);
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    let report = script("store.py", &[], 3);
    assert_eq!(report.validity, Validity::Invalid, "{}", story(&report));
    assert!(
        kinds(&report).contains(&"not-linearizable"),
        "{}",
        story(&report)
    );
}

#[test]
fn a_store_that_sometimes_shows_an_old_value_is_invalid_and_the_evidence_says_which() {
    let report = script("store.py", &["stale"], 1);
    assert_eq!(report.validity, Validity::Invalid, "{}", story(&report));
    let evidence = &report.anomalies[0].text;
    assert!(
        evidence.contains("answered a read of key 0 with"),
        "{evidence}"
    );
}

#[test]
fn a_proxy_is_as_good_as_the_service_it_asks() {
    let report = script("proxy.py", &[], 5);
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    let report = script("proxy.py", &["lww-kv"], 5);
    assert_eq!(report.validity, Validity::Invalid, "{}", story(&report));
}

#[test]
fn the_command_line_tells_the_story_and_draws_it() {
    let directory = tempfile::tempdir().unwrap();
    let store = crate::common::nodes_directory().join("store.py");
    let line =
        "test -w lin-kv --node-count 1 --time-limit 2 --rate 200 --seed 5 --unique-values --bin";
    let mut arguments: Vec<&str> = line.split(' ').collect();
    arguments.extend([store.to_str().unwrap(), "--", "stale"]);
    let output = swelkie(directory.path(), &arguments);
    let said = text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(1),
        "{said}{}",
        text(&output.stderr)
    );
    assert!(
        said.contains("not-linearizable: n0 answered a read of key 0 with"),
        "{said}"
    );
    assert!(said.contains("|--|"), "{said}");
}

/// Half a minute of a built-in node in virtual time, with faults all the time.
fn simulated(spec: &str, seed: u64, nemesis: &[&str], change: impl FnOnce(&mut Options)) -> Report {
    let run = Run::sim("lin-kv", spec).with(|options| {
        options.time_limit = Duration::from_secs(30);
        options.rate = Rate::PerSecond(50.0);
        options.latency = Latency::constant(Duration::from_millis(10));
        options.seed = Seed(seed);
        options.nemesis = nemesis.iter().map(|&kind| kind.to_owned()).collect();
        options.nemesis_interval = Duration::from_secs(3);
        change(options);
    });
    run.report()
}

/// Two as a rule; more with `SWELKIE_SEEDS`.
fn seeds() -> std::ops::Range<u64> {
    let seeds = std::env::var("SWELKIE_SEEDS").ok();
    0..seeds.and_then(|seeds| seeds.parse().ok()).unwrap_or(2)
}

#[test]
fn raft_is_linearizable_whatever_is_cut_killed_or_paused() {
    for seed in seeds() {
        for nemesis in [&["partition", "kill", "pause"][..], &["partition"]] {
            for unique in [false, true] {
                let report = simulated("raft", seed, nemesis, |options| {
                    options.unique_values = unique
                });
                let what = format!("seed {seed}, {nemesis:?}, {unique}");
                assert_eq!(
                    report.validity,
                    Validity::Valid,
                    "{what}: {}",
                    story(&report)
                );
            }
        }
    }
}

/// As programs in virtual time: only there the power can fail.
#[test]
fn what_raft_has_acknowledged_survives_when_all_nodes_lose_power() {
    let binary = Binary {
        program: env!("CARGO_BIN_EXE_swelkie").into(),
        args: ["node", "raft"].map(Into::into).into(),
        ..Binary::default()
    };
    let schedule = "[[fault]]\nkind = \"power\"\ntargets = \"nodes\"\nat = \"2s\"\nfor = \"200ms\"\nevery = \"2s\"\n";
    let run = Run::new("lin-kv", Target::Binary(binary))
        .nodes(3)
        .schedule(schedule);
    let run = run.with(|options| {
        options.sim = true;
        options.time_limit = Duration::from_secs(8);
        options.rate = Rate::PerSecond(50.0);
        options.latency = Latency::constant(Duration::from_millis(10));
    });
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
}

#[test]
fn the_history_of_a_run_is_judged_as_the_run_was() {
    for seed in 1..5 {
        let run = Run::sim("lin-kv", "raft").nodes(3).with(|options| {
            options.rate = Rate::PerSecond(50.0);
            options.latency = Latency::constant(Duration::from_millis(10));
            options.seed = Seed(seed);
            options.nemesis = vec!["partition".to_owned()];
            options.nemesis_interval = Duration::from_secs(3);
        });
        assert_eq!(run.report().validity, Validity::Valid);
        let history = run.file("history.jsonl");
        let arguments = ["check", "-w", "lin-kv", history.to_str().unwrap()];
        let output = swelkie(run.directory(), &arguments);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output.stdout));
    }
}

/// The first of twenty seeds with which a node is found out.
fn caught(run: impl Fn(u64) -> Report) -> Option<u64> {
    (0..20).find(|&seed| kinds(&run(seed)).contains(&"not-linearizable"))
}

#[test]
fn a_raft_whose_leaders_answer_reads_alone_is_caught_by_partitions() {
    let run = |seed| simulated("broken-raft-stale-reads", seed, &["partition"], |_| {});
    assert!(caught(run).is_some(), "it was valid twenty times");
}

/// Two nodes that do not hear each other ask a third one for its vote, which is started again and
/// again in between.
const TWO_CANDIDATES: &str = r#"
[[fault]]
kind = "partition"
between = ["n0", "n1"]
at = "0s"

[[fault]]
kind = "restart"
targets = ["n2"]
at = "0s"
every = "100ms"
"#;

#[test]
fn a_raft_that_forgets_its_vote_is_caught_when_it_is_asked_twice_and_one_that_does_not_is_valid() {
    let run = |spec: &str, seed| {
        let run = Run::sim("lin-kv", spec).nodes(3).schedule(TWO_CANDIDATES);
        let run = run.with(|options| {
            options.time_limit = Duration::from_secs(10);
            options.rate = Rate::PerSecond(50.0);
            options.latency = Latency::constant(Duration::from_millis(70));
            options.seed = Seed(seed);
        });
        run.report()
    };
    let seed = caught(|seed| run("broken-raft-forgets-vote", seed));
    let seed = seed.expect("it was valid twenty times");
    let sound = run("raft", seed);
    assert_eq!(sound.validity, Validity::Valid, "{}", story(&sound));
}
