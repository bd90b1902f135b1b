//! End-to-end runs of real processes, mostly node programs like those that users write.

use std::time::Duration;

use swelkie::{Concurrency, RunSpec, TopologyChoice};
use swelkie_checkers::{Anomaly, Validity};
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::files::{CONTROL, RunFiles};
use crate::common::{
    PATIENCE, Run, binary, command, nodes_directory, quote, redact, report_json, split_words, text,
    with_enough_time,
};

/// Returns a live run of a program in `tests/nodes`: 2 s at 20 operations per second.
fn script(workload: &str, script: &str) -> Run {
    Run::script(workload, script, &[]).with(default_options)
}

/// Returns a live run of a built-in node.
fn builtin(workload: &str, spec: &str) -> Run {
    Run::builtin(workload, spec).with(default_options)
}

fn default_options(options: &mut RunSpec) {
    options.seed = Some(Seed(3));
    options.time_limit = Some(Duration::from_secs(2));
    options.rate = Some(Rate::PerSecond(20.0));
    options.latency = Some(Duration::from_millis(5));
    options.init_timeout = Some(PATIENCE);
    // Recovery ends as soon as the nodes have converged.
    options.recovery = Some(PATIENCE);
}

fn with_nemesis(run: Run, kinds: &[&str], time_limit: Duration) -> Run {
    run.with(|options| {
        options.time_limit = Some(time_limit);
        options.nemesis = Some(crate::common::fault_kinds(kinds));
        options.nemesis_interval = Some(time_limit / 8);
    })
}

fn execute(run: &Run) -> (Report, RunFiles) {
    (run.report(), run.files())
}

/// Executes `run` and asserts that it is valid.
fn assert_valid(run: &Run) -> (Report, RunFiles) {
    let (report, files) = execute(run);
    assert_passed(&report);
    (report, files)
}

#[track_caller]
fn assert_passed(report: &Report) {
    assert_eq!(
        (report.validity, report.exit_status.code()),
        (Validity::Valid, 0),
        "{}",
        report_json(report)
    );
}

/// Asserts that a run from `new_run` is valid although faults of all `kinds` have had an effect.
fn assert_survives(new_run: impl Fn() -> Run, kinds: &[&str]) -> RunFiles {
    let has_effects = |report: &Report| {
        kinds.iter().all(|kind| {
            let mut faults = report.faults.iter();
            faults.any(|fault| fault.name.contains(kind) && fault.affected > 0)
        })
    };
    let (report, files) = with_enough_time(
        Duration::from_millis(1500),
        |time_limit| execute(&with_nemesis(new_run(), kinds, time_limit)),
        |(report, _)| match report.validity {
            Validity::Valid => has_effects(report),
            Validity::Invalid => true,
            Validity::Unknown => false,
        },
    );
    assert_passed(&report);
    assert!(has_effects(&report), "{:?}", report.faults);
    files
}

/// Returns the startup record that each incarnation of `persistent.py` on n0 wrote to stderr.
fn incarnations(run: &Run) -> Vec<serde_json::Value> {
    let log = String::from_utf8(run.bytes("nodes/n0.stderr.log")).expect("UTF-8");
    let records = log
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok());
    records.collect()
}

#[test]
fn short_run_takes_little_wall_time() {
    // The final reads must agree for 2 s, and everything else should take a fraction of a second.
    const LIMIT: Duration = Duration::from_secs(7);
    // A busy machine can slow down any one run, but a needless wait slows down all of them.
    const ATTEMPTS: usize = 5;

    let mut durations = Vec::new();
    for _ in 0..ATTEMPTS {
        let run = Run::builtin("broadcast", "flood").nodes(2).with(|options| {
            options.seed = Some(Seed(3));
            options.time_limit = Some(Duration::from_millis(500));
            options.rate = Some(Rate::PerSecond(40.0));
        });
        let report = run.report_unchecked();
        let duration = Duration::from_secs_f64(report.run.wall_s);
        if report.validity == Validity::Valid && duration < LIMIT {
            return;
        }
        durations.push((report.validity, duration));
    }
    panic!("no run was valid within {LIMIT:?}: {durations:?}");
}

#[test]
fn python_gossip_survives_partitions() {
    let files = assert_survives(|| script("broadcast", "gossip.py"), &["partition"]);
    assert!(files.metric("net.dropped.partition") > 0.0);
}

#[test]
#[ignore = "needs Node.js"]
fn javascript_seq_kv_counter_is_valid() {
    let (report, _) = assert_valid(&script("g-counter", "counter.js").nodes(3));
    assert!(report.violations.is_empty(), "{:?}", report.violations);
}

/// Executes a few operations on a node that repeats its messages after a second. The final reads go
/// on for long enough to see the repetitions.
fn run_until_retries_arrive(workload: &str, program: &str) -> Report {
    let attempt = |recovery| {
        let run = script(workload, program).nodes(3).operations(10).patient();
        let run = run.with(|options| {
            options.rate = Some(Rate::PerSecond(40.0));
            // The first attempt tests the default, which is also 2 s.
            options.agreement = (recovery > Duration::from_secs(2)).then_some(recovery);
            options.recovery = Some(recovery);
        });
        let report = run.report();

        // A busy machine can delay the repetitions, but cannot make the final reads end before they
        // are due. The next attempt would hide such a bug in the default.
        if report.validity == Validity::Valid {
            let start = report.milestones.settled.expect("recovery started");
            let waited = report.milestones.end - start;
            assert!(waited > Duration::from_secs(1), "{waited:?}");
        }
        report
    };
    with_enough_time(Duration::from_secs(2), attempt, |report| {
        let mut anomalies = report.anomalies.iter();
        report.validity != Validity::Valid && anomalies.all(|anomaly| anomaly.kind != "lost")
    })
}

#[test]
#[ignore = "needs Perl"]
fn double_counted_retry_is_invalid() {
    let report = run_until_retries_arrive("g-counter", "double_count.pl");
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    let is_wrong_sum = |anomaly: &Anomaly| anomaly.kind == "wrong-sum";
    assert!(
        report.anomalies.iter().any(is_wrong_sum),
        "{}",
        report_json(&report)
    );

    // Depending on the timing, other reads are too high as well.
    let mut kinds = report.anomalies.iter().map(|anomaly| &anomaly.kind);
    assert!(
        kinds.all(|kind| *kind == "wrong-sum" || *kind == "impossible-read"),
        "{}",
        report_json(&report)
    );
}

#[test]
fn duplicated_retry_is_invalid() {
    let report = run_until_retries_arrive("broadcast", "duplicate_values.py");
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    let is_duplicate = |anomaly: &Anomaly| anomaly.kind == "duplicate";
    assert!(
        report.anomalies.iter().all(is_duplicate),
        "{}",
        report_json(&report)
    );
}

/// Asserts that the run is invalid and returns its first `lost` anomaly.
fn first_lost(report: &Report) -> &Anomaly {
    assert_eq!(
        (report.validity, report.exit_status.code()),
        (Validity::Invalid, 1),
        "{}",
        report_json(report)
    );
    let mut lost = report
        .anomalies
        .iter()
        .filter(|anomaly| anomaly.kind == "lost");
    lost.next()
        .unwrap_or_else(|| panic!("{}", report_json(report)))
}

#[test]
#[ignore = "needs Perl"]
fn lost_value_names_the_partition() {
    let schedule = "[[fault]]\nname = \"isolate-n0\"\nkind = \"partition\"\nat = \"300ms\"\nfor = \"1.2s\"\ntargets = \"n0\"\n";
    let run = script("broadcast", "flood.pl")
        .schedule(schedule)
        .with(|options| options.recovery = Some(Duration::from_millis(500)));
    let (report, _) = execute(&run);
    let lost = first_lost(&report);
    assert!(lost.text.contains("isolate-n0"), "{}", lost.text);
}

#[test]
fn lost_value_names_the_nodes() {
    let run = script("broadcast", "local_set.py")
        .nodes(3)
        .operations(10)
        .patient()
        .with(|options| options.recovery = Some(Duration::from_millis(300)));
    let (report, files) = execute(&run);
    let lost = first_lost(&report);
    let lost_value = lost.value.as_deref().expect("the lost value");
    let value: serde_json::Value = serde_json::from_str(lost_value).expect("JSON");
    let acknowledgment = files
        .history
        .iter()
        .find(|line| line.kind == "ok" && line.f == "broadcast" && line.value == value);
    let origin = acknowledgment
        .and_then(|line| line.node.as_deref())
        .expect("the value was acknowledged");
    let missing_on = lost.node_name.as_deref().expect("a node");
    assert_ne!(missing_on, origin, "{}", lost.text);
    for word in [lost_value, missing_on, origin] {
        assert!(
            lost.text.contains(word),
            "`{word}` is not in: {}",
            lost.text
        );
    }
    assert_eq!(files.metric("net.servers.msgs"), 0.0);
}

#[test]
fn flood_retry_survives_live_faults() {
    let kinds = ["kill", "partition", "pause"];
    let files = assert_survives(|| builtin("broadcast", "flood-retry"), &kinds);
    assert!(files.metric("nodes.restarts") > 0.0);
}

#[test]
fn services_are_available_during_init() {
    let run = script("unique-ids", "id_blocks.py").nodes(3);
    let (_, files) = assert_valid(&run.one_operation_per_node().patient());
    for node in &files.nodes {
        let sent = files
            .messages
            .values()
            .filter(|message| message.src == *node);
        let before: Vec<&str> = sent
            .take_while(|message| message.dest != CONTROL)
            .map(|message| &*message.dest)
            .collect();
        assert!(
            before.len() >= 5 && before.ends_with(&["seq-kv", "seq-kv", "lin-tso"]),
            "{node}: {before:?}"
        );
    }
    // Each node claims its own block of one million IDs.
    let ids = files
        .history
        .iter()
        .filter(|line| line.kind == "ok")
        .filter_map(|line| line.value.as_u64());
    let blocks: std::collections::BTreeSet<u64> = ids.map(|id| id / 1_000_000).collect();
    assert_eq!(blocks, [0, 1, 2].into());
}

/// Returns a run of `persistent.py`, which is killed as soon as it has acknowledged a value.
fn killed_once() -> Run {
    let kill = r#"
        [[fault]]
        kind = "kill"
        targets = "n0"
        on = { sent = { type = "broadcast_ok" } }
        for = "50ms"
    "#;
    script("broadcast", "persistent.py")
        .nodes(1)
        .operations(10)
        .patient()
        .schedule(kill)
}

#[test]
fn data_directory_survives_restart() {
    let run = killed_once();
    assert_valid(&run);
    let records = incarnations(&run);
    assert_eq!(records.len(), 2, "{records:?}");
    assert_eq!(records[0]["found"], 0);
    assert!(records[1]["found"].as_u64() > Some(0), "{records:?}");
    assert!(run.file("nodes/n0/data/values.jsonl").exists());
}

#[test]
fn wipe_loses_acknowledged_values() {
    let run = killed_once().with(|options| {
        options.wipe = Some(true);
        options.recovery = Some(Duration::from_millis(300));
    });
    let (report, _) = execute(&run);
    let records = incarnations(&run);
    assert_eq!(
        (records.len(), &records[1]["found"]),
        (2, &0.into()),
        "{records:?}"
    );
    assert_eq!(
        report.validity,
        Validity::Invalid,
        "{}",
        report_json(&report)
    );
    assert!(
        report
            .anomalies
            .iter()
            .any(|anomaly| anomaly.kind == "lost"),
        "{}",
        report_json(&report)
    );
}

#[test]
fn node_receives_environment_and_arguments() {
    let run = killed_once().with(|options| {
        options.env = Some(vec![swelkie::Variable::new("COLOR", "blue ü")]);
        options.args = Some(vec!["--verbose".into(), "two words".into()]);
        options.home = Some(true);
    });
    assert_valid(&run);
    let data = std::fs::canonicalize(run.file("nodes/n0/data")).expect("a directory");
    let records = incarnations(&run);
    assert_eq!(records.len(), 2);
    for record in &records {
        for name in ["cwd", "SWELKIE_DATA", "HOME"] {
            let path = std::fs::canonicalize(record[name].as_str().expect(name)).expect(name);
            assert_eq!(path, data, "{name}");
        }
        assert_eq!(
            (&record["COLOR"], &record["args"]),
            (
                &"blue ü".into(),
                &serde_json::json!(["--verbose", "two words"])
            )
        );
        assert!(
            record["SWELKIE_SEED"]
                .as_str()
                .is_some_and(|seed| seed.parse::<u64>().is_ok()),
            "{record}"
        );
    }
    assert_ne!(records[0]["SWELKIE_SEED"], records[1]["SWELKIE_SEED"]);
}

#[test]
#[ignore = "needs Perl"]
fn cluster_can_mix_programs() {
    let run = script("broadcast", "flood.py").nodes(4).with(|options| {
        for node in ["n1", "n3"] {
            options.bin.get_or_insert_default().push(swelkie::NodePath {
                nodes: vec![node.to_owned()],
                path: nodes_directory().join("flood.pl"),
            });
        }
    });
    let (_, files) = assert_valid(&run);
    for record in files.records.iter().filter(|record| record.event == "send") {
        let node = record.src.as_deref().expect("a sender");
        let body = record.body.as_ref().expect("a body").get();
        // The Python node writes the type first, and the Perl node sorts its fields.
        let starts_with_type = body.starts_with(r#"{"type":"#);
        match node {
            "n0" | "n2" => assert!(starts_with_type, "{node} runs flood.py: {body}"),
            "n1" | "n3" => assert!(!starts_with_type, "{node} runs flood.pl: {body}"),
            _ => {}
        }
    }
}

/// Returns the description of the `init-timeout` of a node that never flushes its stdout.
fn diagnose_unflushed_stdout(sim: bool, timeout: Duration) -> String {
    let run = script("echo", "buffered.py").nodes(2).with(|options| {
        options.init_timeout = Some(timeout);
        options.sim = Some(sim);
    });
    let mut report = run.report();
    assert_eq!(report.exit_status.code(), 1, "{}", report_json(&report));
    assert_eq!(report.anomalies[0].kind, "init-timeout");
    report.anomalies.remove(0).text
}

#[test]
fn diagnoses_unflushed_stdout() {
    let is_diagnosed = |text: &String| text.contains("its stdout is buffered");
    let attempt = |timeout| diagnose_unflushed_stdout(false, timeout);
    let text = with_enough_time(Duration::from_millis(200), attempt, is_diagnosed);
    assert!(is_diagnosed(&text), "{text}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn diagnoses_unflushed_stdout_in_simulation() {
    let text = diagnose_unflushed_stdout(true, Duration::from_secs(2));
    insta::assert_snapshot!("diagnoses_unflushed_stdout", text);
}

#[test]
#[ignore = "slow"]
fn hundred_processes_flood_random_regular_graph() {
    let run = builtin("broadcast", "flood").nodes(100).with(|options| {
        let shape = "random-regular(4)".parse().expect("a shape");
        options.topology = Some(TopologyChoice::Shape(shape));
        // High enough that every node's client gets an operation.
        options.rate = Some(Rate::PerSecond(50.0));
    });
    let (report, files) = assert_valid(&run);
    assert_eq!(files.nodes.len(), 100);
    assert!(report.violations.is_empty(), "{:?}", report.violations);
    // Each node forwards a value to its 4 neighbors, except for the one that sent it.
    let broadcasts = files
        .history
        .iter()
        .filter(|line| line.kind == "ok" && line.f == "broadcast")
        .count() as f64;
    assert_eq!(
        files.metric("net.servers.msgs"),
        broadcasts * (100.0 * 3.0 + 1.0)
    );
}

#[test]
#[ignore = "slow"]
fn valid_run_ends_soon_after_time_limit() {
    let runs = [
        script("broadcast", "gossip.py").nodes(3),
        builtin("broadcast", "flood"),
        builtin("g-counter", "g-counter"),
        builtin("echo", "echo"),
    ];
    for run in runs {
        let run = run.patient().with(|options| {
            options.time_limit = Some(Duration::from_millis(500));
            // No operation has to wait for a free client.
            options.concurrency = Some(Concurrency::PerNode(10));
        });
        let (report, _) = assert_valid(&run);
        assert!(report.violations.is_empty(), "{:?}", report.violations);
        let start = report.milestones.zero.expect("operations started");
        let elapsed = report.milestones.end - start;
        let limit = run.options.time_limit();
        assert!(
            limit <= elapsed && elapsed < limit + PATIENCE / 2,
            "{:?} took {elapsed:?} of {limit:?}",
            run.options.target()
        );
    }
}

#[test]
fn ignored_sigterm_does_not_hang_run() {
    let schedule = "[[fault]]\nkind = \"stop\"\nat = \"300ms\"\nforever = true\ntargets = \"n0\"\n";
    let run = Run::script("echo", "bad.py", &["ignore-sigterm"])
        .nodes(2)
        .with(default_options)
        .schedule(schedule);
    let (report, _) = assert_valid(&run);
    assert_eq!(report.faults[0].affected, 1);
}

#[test]
fn kill_terminates_node_that_ignores_sigterm() {
    let schedule = r#"
        [[fault]]
        kind = "stop"
        at = "300ms"
        for = "300ms"
        targets = "n0"

        [[fault]]
        kind = "kill"
        at = "400ms"
        for = "400ms"
        targets = "n0"
    "#;
    let run = Run::script("echo", "bad.py", &["ignore-sigterm"])
        .nodes(2)
        .with(default_options)
        .schedule(schedule);
    let (report, files) = assert_valid(&run);
    let affected: Vec<u64> = report.faults.iter().map(|fault| fault.affected).collect();
    assert_eq!(affected, [1, 1], "{:?}", report.faults);
    assert_eq!(files.metric("nodes.restarts"), 1.0);
}

#[test]
fn missing_tracer_suggests_live_command() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(
        directory.path().join("suite.toml"),
        "[[test]]\nname = 'a'\nworkload = 'echo'\nbin = 'cat'\nsim = true\nseed = 1\n",
    )
    .unwrap();
    let transcript = [
        "test -w echo --bin cat --sim --explore --nemesis kill,power --seed 1 -- -u",
        "test -w echo --bin cat --sim --stress-count 5 --junit junit.xml",
        "suite suite.toml",
        "doctor",
    ]
    .map(|line| {
        let mut command = command(directory.path(), &split_words(line));
        let output = command.env("SWELKIE_PORTABLE", "1").output().unwrap();
        let printed = text(&[output.stdout, output.stderr].concat());
        format!("$ swelkie {line}\n{printed}{}\n", output.status)
    });
    insta::assert_snapshot!(redact(&transcript.join("\n")));
    assert!(!directory.path().join("store").exists());
}

#[test]
fn launcher_without_a_shebang_line_runs_through_the_shell() {
    let project = crate::common::project::Project::new();
    let swelkie = quote(binary());
    project.write_script("launcher", "");
    project.write(
        "launcher",
        &format!("exec {swelkie} node \"$1\"\nPK\x03\x04\0"),
    );

    let run = project
        .run("test -w echo --bin launcher --node-count 1 --time-limit 300ms --rate 100 -- echo");
    assert_eq!(run.status, 0, "{run}");
}
