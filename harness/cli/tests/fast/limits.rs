//! Runs that hit a resource limit. Each must terminate and report which limit it hit.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use swelkie::FaultKind;
use swelkie_checkers::Validity;
use swelkie_engine::{Progress, Rate};
use swelkie_protocol::Seed;
use swelkie_store::Watcher;
use swelkie_store::report::Report;

use crate::common::project::Project;
use crate::common::{Run, plain_command, report_json, split_words, text};

/// `ulimit` arguments that cap files at 100 or 200 kB, depending on the shell's block size.
const SMALL_DISK: &str = "-f 200";

/// Runs `swelkie test` under `ulimit {limit}`.
fn run_with_ulimit(directory: &Path, limit: &str, line: &str) -> Output {
    swelkie_with_ulimit(
        directory,
        limit,
        &format!("test -w broadcast --no-report {line}"),
    )
}

/// Runs `swelkie {line}` under `ulimit {limit}`.
fn swelkie_with_ulimit(directory: &Path, limit: &str, line: &str) -> Output {
    let script = format!("ulimit {limit}; trap '' XFSZ; exec \"$0\" $*");
    let mut command = plain_command(Path::new("sh"));
    command.args(["-c", &script, env!("CARGO_BIN_EXE_swelkie")]);
    command.args(split_words(line)).current_dir(directory);
    command.env("TMPDIR", directory);
    command.output().expect("spawn swelkie")
}

fn last_line(path: &Path) -> String {
    let text = std::fs::read_to_string(path).expect("read the file");
    text.lines().last().unwrap_or_default().to_owned()
}

#[test]
fn live_run_survives_full_disk() {
    let directory = tempfile::tempdir().expect("a directory");

    // A busy machine completes fewer operations per second, and takes longer to fill the disk.
    let fills_disk = [1, 4, 16].into_iter().any(|seconds| {
        let line = format!(
            "--builtin flood-retry --rate 400 --time-limit {seconds} --recovery 60 --seed 1"
        );
        let output = run_with_ulimit(directory.path(), SMALL_DISK, &line);
        let printed = text(&[output.stdout, output.stderr].concat());
        assert_eq!(output.status.code(), Some(0), "{printed}");
        printed.contains("the stored records end at")
    });
    assert!(fills_disk, "no run warned about its records");

    let latest = directory.path().join("store/latest");
    let results = std::fs::read(latest.join("results.json")).expect("read results.json");
    let report = Report::from_json(&results).expect("a report");
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    let last = last_line(&latest.join("messages.jsonl"));
    assert!(last.contains("\"what\":\"everything\""), "{last}");
}

#[test]
fn simulation_fails_on_full_disk() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = run_with_ulimit(
        directory.path(),
        SMALL_DISK,
        "--builtin flood-retry --sim --rate 100 --time-limit 40000 --seed 1",
    );
    let printed = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(255), "{printed}");
    assert!(
        printed.contains("cannot write") && printed.contains(".jsonl"),
        "{printed}"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn hunt_blames_no_node_on_a_full_disk() {
    let directory = tempfile::tempdir().expect("a directory");
    let node = "yes $(seq 100) | head -n 1000 >&2; exit 1";
    std::fs::write(directory.path().join("node.sh"), node).expect("write the node");

    let line = "hunt -w echo --node-count 1 --seed 1 --stress-count 1 --bin sh -- node.sh";
    let output = swelkie_with_ulimit(directory.path(), SMALL_DISK, line);

    let printed = text(&[output.stdout, output.stderr].concat());
    assert_eq!(output.status.code(), Some(255), "{printed}");
    assert!(!printed.contains("crashed"), "{printed}");
}

#[test]
fn descriptor_exhaustion_leaves_no_temporary_files() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = run_with_ulimit(directory.path(), "-n 9", "--builtin flood --no-store");
    let printed = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(254), "{printed}");
    assert!(printed.contains("Too many open files"), "{printed}");
    let leftover_files = std::fs::read_dir(directory.path())
        .expect("list the directory")
        .count();
    assert_eq!(leftover_files, 0, "{printed}");
}

/// A watcher that requests termination (SIGTERM) at the first poll.
#[derive(Default)]
struct StopImmediately {
    updates: Vec<Progress>,
}

impl Watcher for StopImmediately {
    fn progress(&mut self, progress: &Progress) {
        self.updates.push(progress.clone());
    }

    fn stop(&mut self) -> Option<i32> {
        Some(15)
    }
}

#[test]
fn large_simulation_is_interruptible_during_startup() {
    let run = Run::sim("broadcast", "flood").nodes(10_000);
    let mut watcher = StopImmediately::default();
    let plan = swelkie::internal::Plan::new(&run.options).expect("a plan");
    let report = plan.run(&mut watcher).expect("the run finishes");
    assert_eq!(report.exit_status.code(), 143);
    assert!(watcher.updates[0].up < 10_000, "{:?}", watcher.updates[0]);
}

#[test]
fn counts_beyond_their_limits_are_refused() {
    let project = Project::new();
    let names: String = (0..10_001).map(|node| format!("n{node}\n")).collect();
    project.write("nodes.txt", &names);
    project.write("suite.toml", "[[test]]\nname = 'a'\nrepeat = 4000000000\n");
    let values = format!("{:?}", Vec::from_iter(1..=100));
    project.write(
        "lab.toml",
        &format!(
            "[[cells]]\nstrategy = 'flood'\nnodes = {values}\nlatency = {values}\n\
             payload = {values}\nbroadcasts = {values}\n"
        ),
    );
    project.write(
        "dense.toml",
        "[[cells]]\nstrategy = 'flood'\nnodes = 1000000\ntopology = 'random-regular(1000)'\n",
    );

    let txn = "test -w txn-list-append --builtin txn --sim";
    let flood = "test -w broadcast --builtin flood --sim";
    for (command, arguments, limit) in [
        (txn, "--key-count 1000000000", "at most 100000"),
        (txn, "--max-txn-length 4000000000", "at most 10000"),
        (flood, "--node-count 10001", "1 to 10000"),
        (flood, "--nodes-file nodes.txt", "at most 10000"),
        (
            flood,
            "--node-count 9000 --topology total",
            "limit is 500000",
        ),
        (flood, "--concurrency 4000000000", "at most 1000000"),
        (flood, "--stress-count 2 --jobs 4000000000", "at most 4096"),
        ("lab run", "sparse --jobs 4000000000", "1 to 4096"),
        ("suite", "suite.toml", "1 to 100000"),
        ("lab run", "lab.toml", "more than 100000"),
        ("lab run", "dense.toml", "limit is 30000000"),
    ] {
        let run = project.run(&format!("{command} {arguments}"));
        assert_eq!(run.status, 254, "{run}");
        assert!(run.stderr.contains(limit), "{run}");
    }
}

#[test]
fn dry_run_says_that_it_has_not_listed_all_seeds() {
    let line = "test -w echo --builtin echo --sim --seed 1 --test-count 5000 --dry-run";
    let run = Project::new().run(line);
    assert!(run.stdout.contains("seeds 1…1000 and so on"), "{run}");
}

#[test]
fn stored_options_are_read_although_they_are_beyond_the_limits() {
    let stored = r#"{"node-count": 20000, "key-count": 1000000, "loss": "100%"}"#;
    let spec: swelkie::RunSpec = serde_json::from_str(stored).unwrap();
    assert_eq!(spec.node_count, Some(20_000));
    assert_eq!(spec.key_count, Some(1_000_000));
    assert_eq!(spec.loss, Some(1.0));
}

#[test]
fn operation_limit_ends_run_early() {
    let mut run = Run::builtin("echo", "echo").with(|options| {
        options.rate = Some(Rate::Max);
        options.time_limit = Some(Duration::from_secs(1000));
    });
    run.harness.max_operations = 200;
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    // The run is live, so the time in the warning varies.
    let warnings = report
        .warnings
        .iter()
        .filter(|warning| warning.text.contains("at most 200 operations"));
    assert_eq!(warnings.count(), 1, "{:?}", report.warnings);
}

#[test]
fn full_journal_keeps_first_arrivals_and_drops() {
    let simulate = |limit| {
        let run = Run::sim("broadcast", "flood-retry").with(|options| {
            options.seed = Some(Seed(3));
            options.rate = Some(Rate::PerSecond(50.0));
            options.nemesis = Some(vec![FaultKind::Partition]);
            options.nemesis_interval = Some(Duration::from_secs(2));
            options.journal_limit = Some(limit);
        });
        let report = run.report_unchecked();
        let journal = String::from_utf8(run.bytes("messages.jsonl")).expect("UTF-8");
        (report, journal)
    };
    let (full_report, full_journal) = simulate(1 << 30);
    let (report, truncated_journal) = simulate(50_000);
    assert!(
        truncated_journal.len() < full_journal.len() / 3,
        "{} of {}",
        truncated_journal.len(),
        full_journal.len()
    );
    let drops = |journal: &str| journal.matches("\"reason\":\"partition\"").count();
    assert_eq!(drops(&truncated_journal), drops(&full_journal));
    assert!(truncated_journal.contains("\"what\":\"messages\""));
    // Every metric that can still be computed is unchanged.
    let mut missing = Vec::new();
    let mut different = Vec::new();
    for (name, metric) in &full_report.metrics.0 {
        match report.metrics.0.get(name) {
            None => missing.push(name.to_string()),
            Some(other) if other != metric => different.push(name.to_string()),
            Some(_) => {}
        }
    }
    assert_eq!(missing, ["broadcast.propagation.redundant-deliveries"]);
    assert!(different.is_empty(), "{different:?}");
}

#[test]
#[cfg(has_tracer)]
#[ignore = "slow"]
fn as_root_log_of_a_node_leaves_room_on_the_disk() {
    // The node logs more than the disk holds, and then needs some room for itself.
    let script = r#"mkdir small && mount -t tmpfs -o size=2m none small &&
        exec "$0" test -w echo --node-count 1 --time-limit 1 --rate 50 \
        --init-timeout 60 --store small --bin /bin/sh -- \
        -c 'head -c 4M /dev/zero >&2; head -c 8k /dev/zero > state && exec "$0" node echo' "$0""#;
    let directory = tempfile::tempdir().unwrap();
    let mut command = plain_command(Path::new("unshare"));
    command.args(["-m", "sh", "-c", script, env!("CARGO_BIN_EXE_swelkie")]);
    let output = command.current_dir(&directory).output().unwrap();

    let printed = text(&[output.stdout, output.stderr].concat());
    assert!(
        printed.contains("the disk is full") && !printed.contains("INVALID"),
        "{printed}"
    );
}
