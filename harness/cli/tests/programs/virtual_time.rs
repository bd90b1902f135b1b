//! Tests of external programs in simulation (`--sim --bin`).

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_store::archive::Archive;
use swelkie_store::report::{Determinism, WarningKind};

use super::exactness::FAST_TICKS;
use crate::common::project::Project;
use crate::common::runtimes::{TICKING, prepare};
use crate::common::{
    Run, binary, eventually, nodes_directory, plain_command, program, quote, report_json,
    split_words, swelkie, text,
};

/// Simulates `node` for 3 s under faults, and returns the history, message journal and schedule.
fn simulate(node: &[String], store: &Path, has_fast_ticks: bool) -> Vec<Vec<u8>> {
    let mut command = program();
    if has_fast_ticks {
        command.env(FAST_TICKS, "1");
    }
    let run = "test -w echo --sim --node-count 3 --time-limit 3 --rate 20 --latency 10 --seed 7 \
               --nemesis partition,kill,pause --nemesis-interval 0.7 --no-report";
    command.args(split_words(run)).arg("--store").arg(store);
    command
        .arg("--bin")
        .arg(&node[0])
        .arg("--")
        .args(&node[1..]);
    let output = command.output().expect("swelkie should start");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "{node:?}: {text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    assert!(
        !text.contains("may not be reproducible"),
        "{node:?}: {text}"
    );
    let file = |name| std::fs::read(store.join("latest").join(name)).expect("a file of the run");
    ["history.jsonl", "messages.jsonl", "faults.toml"]
        .map(file)
        .into()
}

/// Asserts that `runs` simulations of the node in `ticking/{source}` are identical, however often
/// the watchdog ticks.
fn assert_deterministic(source: &str, runs: usize) {
    let directory = tempfile::tempdir().unwrap();
    let node = prepare(&format!("ticking/{source}"), directory.path());
    let simulate = |index: usize| {
        simulate(
            &node,
            &directory.path().join(index.to_string()),
            index % 2 == 1,
        )
    };
    let first = simulate(0);
    assert!(
        (1..runs).all(|index| simulate(index) == first),
        "{node:?} differs from run to run"
    );
    let ticks = text(&first[1]).matches("\"tick\"").count();
    assert!(ticks > 20, "{node:?}: {ticks} ticks");
}

/// Checks all sources concurrently, so that each runs on a loaded machine.
fn assert_all_deterministic(sources: &[&str], runs: usize) {
    std::thread::scope(|scope| {
        for source in sources {
            scope.spawn(move || assert_deterministic(source, runs));
        }
    });
}

#[test]
#[ignore = "slow"]
fn runtimes_are_deterministic_under_faults() {
    assert_all_deterministic(&["node.c", "threads.py"], 2);
}

#[test]
#[ignore = "needs Perl and Node.js"]
fn more_runtimes_are_deterministic_under_faults() {
    assert_all_deterministic(&["node.rs", "tasks.py", "node.pl", "node.js"], 2);
}

#[test]
#[ignore = "slow; needs additional compilers"]
fn nightly_all_runtimes_are_deterministic_over_ten_runs() {
    assert_all_deterministic(&TICKING, 10);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn run_directory_may_be_in_shared_memory() {
    let directory = tempfile::tempdir().unwrap();
    let shared = tempfile::tempdir_in("/dev/shm").unwrap();
    let line = "test -w echo --sim --node-count 1 --time-limit 1 --no-store --bin";
    let mut command = program();
    command.current_dir(&directory).env("TMPDIR", shared.path());
    command.args(line.split(' '));
    command.args([env!("CARGO_BIN_EXE_swelkie"), "--", "node", "echo"]);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(shared.path().read_dir().unwrap().count(), 0);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn programs_see_a_fixed_machine() {
    let directory = tempfile::tempdir().unwrap();
    prepare("host_info.c", directory.path());
    let run = |seed| {
        let line =
            format!("test -w echo --sim --node-count 1 --no-report --seed {seed} --bin ./node");
        let output = swelkie(directory.path(), &split_words(&line));
        let latest = directory.path().join("store/latest");
        let archive = Archive::open(&latest).unwrap_or_else(|error| panic!("{error}: {output:?}"));
        let log = std::fs::read_to_string(latest.join("nodes/n0.stderr.log")).expect("a log");
        (archive.report, log)
    };
    let (report, log) = run(1);
    assert!(
        log.contains("n0, 4 processors\nMemTotal: 8388608 kB\n0.00 "),
        "{log}"
    );
    assert!(log == run(1).1 && log != run(2).1, "{log}");
    if cfg!(target_arch = "aarch64") {
        assert!(log.contains("ID registers 0, rng 0"), "{log}");
    }

    let expected = if report.has_warning(WarningKind::RestrictedMachine) {
        Determinism::BestEffort
    } else if log.contains("model 306c3, rdrand 0") {
        // Only some x86-64 hosts can intercept CPUID.
        Determinism::Exact
    } else {
        Determinism::SameMachine
    };
    let virtual_time = report.run.virtual_time.expect("a simulation");
    assert_eq!(virtual_time.determinism, expected);
}

#[test]
#[ignore = "slow"]
fn traced_node_matches_builtin_at_any_job_count() {
    let [built_in, serial, parallel] = ["--builtin flood", "--jobs 1 --bin ./s -- node flood", "--jobs 3 --bin ./s -- node flood"].map(|flags| {
        let directory = tempfile::tempdir().unwrap();
        std::os::unix::fs::symlink(binary(), directory.path().join("s")).unwrap();
        let line = format!("test -w broadcast --sim --time-limit 3 --latency 20 --no-report --keep all --seed 1 --stress-count 3 {flags}");
        let output = swelkie(directory.path(), &split_words(&line));
        assert!(output.status.success(), "{output:?}");
        let runs = directory.path().join("store/broadcast").read_dir().expect("runs").flatten();
        let runs = runs.map(|run| {
            let report = Archive::open(&run.path()).expect("a run").report;
            let metrics = ["ops.ok", "net.servers.msgs", "net.servers.bytes", "broadcast.stable-count"];
            let metrics = metrics.map(|name| report.metrics.get(name).expect(name).as_f64());
            let messages = std::fs::read(run.path().join("messages.jsonl")).expect("messages");
            (report.spec.seed().0, (metrics, messages))
        });
        runs.collect::<std::collections::BTreeMap<_, _>>()
    });
    assert!(serial.len() == 3 && serial == parallel);
    for (seed, (metrics, _)) in serial {
        assert_eq!(metrics, built_in[&seed].0, "seed {seed}");
    }
}

/// Returns a 10 s simulation of one node that runs a script from `tests/nodes`.
fn simulated(workload: &str, script: &str, arguments: &[&str]) -> Run {
    Run::script(workload, script, arguments)
        .nodes(1)
        .with(|options| {
            options.sim = Some(true);
            options.time_limit = Some(Duration::from_secs(10));
            options.seed = Some(swelkie_protocol::Seed(1));
        })
}

/// Runs a node that repeats `activity` forever, and asserts that an anomaly of `kind` names it.
///
/// Returns the message journal.
fn assert_endless_activity_fails(
    activity: &str,
    kind: &str,
    excuse: Option<CircumstanceKind>,
) -> Vec<u8> {
    let run = simulated("echo", "runaway.pl", &[activity])
        .with(|options| options.time_limit = Some(Duration::from_secs(2)));
    let report = run.report();
    // A throttled node might have finished in time.
    let expected = if excuse.is_some() {
        Validity::Unknown
    } else {
        Validity::Invalid
    };
    assert_eq!(report.validity, expected, "{activity}");
    let first = &report.anomalies[0];
    assert!(
        first.kind == kind && first.excuse == excuse && first.text.starts_with("n0 "),
        "{activity}{}",
        report_json(&report)
    );
    run.bytes("messages.jsonl")
}

#[test]
#[ignore = "needs Perl"]
fn endless_activity_fails_the_run() {
    assert_endless_activity_fails("computes", "overload", None);
    assert_endless_activity_fails("polls", "unresponsive", None);
    assert_endless_activity_fails("reads", "unresponsive", Some(CircumstanceKind::Throttled));
    let [first, second] = [0, 1].map(|_| {
        assert_endless_activity_fails("writes", "unresponsive", Some(CircumstanceKind::Throttled))
    });
    assert!(first == second, "the two runs differ");
}

#[test]
#[ignore = "takes minutes"]
fn nightly_slow_endless_activity_fails_the_run() {
    assert_endless_activity_fails("logs", "unresponsive", Some(CircumstanceKind::Throttled));
    assert_endless_activity_fails("forks", "unresponsive", None);
    assert_endless_activity_fails("allocates", "overload", None);
}

#[test]
#[ignore = "slow"]
fn finite_work_is_not_throttled() {
    let report = simulated("echo", "own_host.py", &["read-much"])
        .with(|options| options.init_timeout = Some(Duration::from_secs(1)))
        .report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
    assert_eq!(report.warnings.len(), 0, "{}", report_json(&report));
}

/// Both loops end long before the amount of work alone would throttle them.
#[test]
#[ignore = "needs Perl"]
fn only_a_loop_that_changes_nothing_is_throttled_early() {
    for (activity, is_throttled) in [("rereads", true), ("scans", false)] {
        let report = simulated("echo", "runaway.pl", &[activity]).report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));

        let mut kinds = report.warnings.iter().map(|warning| warning.kind);
        assert_eq!(
            kinds.any(|kind| kind == WarningKind::Throttled),
            is_throttled,
            "{activity}"
        );
    }
}

/// Java seeds every program's generator from the clock, as does `srand(time())`. If all nodes saw
/// the same start time, they would generate the same IDs and election timeouts on every seed.
#[test]
#[ignore = "slow"]
fn time_seeded_rngs_differ_between_nodes() {
    let histories = [1, 2].map(|seed| {
        let run = simulated("unique-ids", "random_ids.py", &[])
            .nodes(5)
            .with(|options| options.seed = Some(swelkie_protocol::Seed(seed)));
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
        run.bytes("history.jsonl")
    });
    let ids = histories.map(|history| {
        let lines = String::from_utf8(history).expect("UTF-8");
        let operations = lines
            .lines()
            .map(|line| serde_json::from_str(line).expect("JSON"));
        let ids = operations.filter_map(|operation: serde_json::Value| operation["value"].as_u64());
        ids.collect::<std::collections::BTreeSet<_>>()
    });
    assert!(!ids[0].is_empty() && ids[0].is_disjoint(&ids[1]));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn time_seeded_rngs_differ_between_nodes_that_restart_during_a_pause() {
    let run = simulated("unique-ids", "random_ids.py", &[]).schedule(
        r#"fault = [
            { kind = "pause", targets = "all", at = "100ms", for = "400ms" },
            { kind = "kill", targets = "all", at = "200ms", for = "100ms" },
        ]"#,
    );
    let report = run.nodes(2).report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
}

#[test]
#[ignore = "slow"]
fn only_power_failure_loses_unsynced_writes() {
    for (fault, arguments, valid) in [
        ("kind = \"kill\"", &[][..], true),
        ("kind = \"power\"", &[][..], false),
        ("kind = \"power\"", &["sync"][..], true),
        ("kind = \"power\"", &["O_SYNC"][..], true),
        // `O_SYNC` applies to a descriptor, not to the file.
        ("kind = \"power\"", &["once"][..], false),
    ] {
        let schedule = format!("[[fault]]\n{fault}\ntargets = \"n0\"\nat = \"5s\"\nfor = \"1s\"\n");
        // A power failure may also keep all unsynced writes.
        let reports = (1..=3).map(|seed| {
            let run = simulated("broadcast", "persistent.py", arguments).schedule(&schedule);
            run.with(|options| options.seed = Some(swelkie_protocol::Seed(seed)))
                .report()
        });
        let report = reports.max_by_key(|report| report.validity != Validity::Valid);
        let report = report.expect("there are seeds");
        let expected = if valid {
            Validity::Valid
        } else {
            Validity::Invalid
        };
        assert_eq!(
            report.validity,
            expected,
            "{schedule}{}",
            report_json(&report)
        );
    }
}

#[test]
#[ignore = "slow"]
fn clock_fault_expires_lease_temporarily() {
    let ok_count = |schedule: &str| {
        let run = simulated("echo", "lease.py", &[]).schedule(schedule);
        run.report()
            .metrics
            .get("ops.ok")
            .map_or(0.0, swelkie_checkers::Metric::as_f64)
    };
    let baseline = ok_count("");
    let fault =
        "[[fault]]\nkind = \"clock\"\ntargets = \"n0\"\nat = \"2s\"\nfor = \"3s\"\nahead = ";
    // The 8 s lease appears expired from 2 s to 5 s.
    let ahead = ok_count(&format!("{fault}\"7s\""));
    let ratio = ahead / baseline;
    assert!((0.5..0.75).contains(&ratio), "{ahead} of {baseline}");
    // At double speed, the 8 s lease expires at 5 s.
    let fast = ok_count(&format!("{fault}\"0s\"\ndrift = \"100%\""));
    let ratio = fast / baseline;
    assert!((0.5..0.75).contains(&ratio), "{fast} of {baseline}");
}

#[test]
#[ignore = "slow"]
fn explore_finds_reproducible_race() {
    find_race("racing/race.c");
}

#[test]
#[ignore = "slow; needs additional compilers"]
fn nightly_races_are_found_in_cpp_go_and_java_too() {
    for source in ["racing/race.cpp", "racing/race.go", "racing/Node.java"] {
        println!("{source}: seed {}", find_race(source));
    }
}

/// Returns the first seed that exposes a node's race.
fn find_race(source: &str) -> u64 {
    let directory = tempfile::tempdir().unwrap();
    let node = prepare(source, directory.path());
    let is_invalid = |seed: u64, explore: bool| {
        let run = Run::program("broadcast", &node[0], &node[1..])
            .nodes(1)
            .with(|options| {
                options.sim = Some(true);
                options.explore = Some(explore);
                options.time_limit = Some(Duration::from_secs(5));
                options.rate = Some(swelkie_engine::Rate::PerSecond(100.0));
                options.concurrency = Some(swelkie::Concurrency::Clients(10));
                options.seed = Some(swelkie_protocol::Seed(seed));
            });
        run.report().validity == Validity::Invalid
    };
    let found = (1..100)
        .find(|&seed| is_invalid(seed, true))
        .expect("the race should be found within 100 seeds");
    assert!(is_invalid(found, true) && !is_invalid(found, false));
    found
}

/// A thread that spins on memory occupies a CPU in a live run, but is still correct.
#[test]
#[ignore = "slow"]
fn spinning_thread_does_not_block_simulation() {
    let directory = tempfile::tempdir().unwrap();
    let node = prepare("racing/polling.c", directory.path());
    let stores = ["one", "other"].map(|store| directory.path().join(store));
    let [first, second] = stores.map(|store| simulate(&node, &store, false));
    assert!(first == second, "the two runs differ");
}

#[test]
fn tracer_features_require_sim_and_bin() {
    let mut errors = Vec::new();
    for line in [
        "--builtin flood --sim --nemesis power",
        "--bin true --nemesis clock",
        "--bin true --explore",
    ] {
        let output = program()
            .args(["test", "-w", "broadcast"])
            .args(split_words(line))
            .output();
        let output = output.expect("swelkie should start");
        assert_eq!(output.status.code(), Some(254), "{line}: {output:?}");
        errors.push(text(&output.stderr));
    }
    insta::assert_snapshot!(errors.join("\n"));
}

/// The system calls that the tracer would use, but that Docker denies.
pub(super) const DOCKER: &str = "unshare mount pidfd_getfd process_vm_readv process_vm_writev";

/// Returns a command that runs `swelkie` with the named system calls denied.
pub(super) fn with_denied_syscalls(calls: &str, directory: &Path) -> Command {
    let wrapper = prepare("deny_syscalls.c", directory);
    let mut command = plain_command(Path::new(&wrapper[0]));
    command
        .args(split_words(calls))
        .args(["--", env!("CARGO_BIN_EXE_swelkie")]);
    command.current_dir(directory);
    command
}

#[test]
#[ignore = "needs Perl"]
fn restricted_container_is_deterministic_without_a_guarantee() {
    let directory = tempfile::tempdir().unwrap();
    let node = nodes_directory().join("ticking/node.pl");
    let run =
        "test -w echo --sim --node-count 3 --time-limit 3 --latency 10 --seed 7 --no-report --bin";
    let simulate = |store: &str| {
        let mut command = with_denied_syscalls(DOCKER, directory.path());
        let output = command
            .args(split_words(run))
            .arg(&node)
            .args(["--store", store])
            .output();
        let output = output.expect("swelkie should start");
        let printed =
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(
            output.status.success() && printed.contains("not guaranteed"),
            "{printed}"
        );
        std::fs::read(directory.path().join(store).join("latest/messages.jsonl")).expect("messages")
    };
    assert!(simulate("one") == simulate("other"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn restrictions_of_the_machine_are_stored_but_not_shown_as_warnings() {
    let project = Project::new();
    project.write_node("echo-node", "echo");
    let restricted = |line: &str| {
        let mut command = with_denied_syscalls("unshare personality", project.root());
        let output = command.args(split_words(line)).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        text(&output.stdout) + &text(&output.stderr)
    };
    let test = "test -w echo --sim --node-count 1 --time-limit 1 --seed 1 --bin ./echo-node";

    let summary = restricted(test);
    assert!(
        summary.contains("not guaranteed: another run may differ (see `swelkie doctor`)\n"),
        "{summary}"
    );
    let stored = project.read("store/latest/results.json");
    assert!(stored.contains("host's PIDs") && stored.contains("randomization"));

    let page = project.read("store/latest/report.html");
    let series = restricted(&format!(
        "{test} --test-count 2 --no-report --junit junit.xml"
    ));
    for shown in [summary, page, series, project.read("junit.xml")] {
        assert!(!shown.contains("may not be reproducible"), "{shown}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn doctor_fails_if_its_node_does_not_start() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = with_denied_syscalls("pidfd_open", directory.path());
    let output = command.arg("doctor").output().unwrap();

    let printed = text(&output.stdout);
    assert_eq!(output.status.code(), Some(255), "{printed}");
    assert!(printed.starts_with("Simulation does not work"), "{printed}");
    assert!(printed.contains("n0 could not be started"), "{printed}");
}

#[test]
#[ignore = "slow"]
fn doctor_reports_restrictions_and_fixes() {
    let directory = tempfile::tempdir().unwrap();
    // Namespaces need `unshare` and `mount`, and fixed addresses need `personality`.
    for (calls, status, expected) in [
        ("", 0, "is deterministic for a given seed"),
        // The first suggestion follows a blank line.
        ("unshare", 1, "\n\n  sudo sysctl --write kernel.apparmor"),
        ("unshare", 1, "seccomp=unconfined"),
        ("mount", 1, "systempaths=unconfined"),
        ("personality", 1, "determinism: not guaranteed"),
        ("ptrace", 255, "--cap-add SYS_PTRACE"),
        ("ptrace", 255, "sysctl --write kernel.yama.ptrace_scope=1"),
    ] {
        let output = with_denied_syscalls(calls, directory.path())
            .arg("doctor")
            .output()
            .expect("swelkie should start");
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(
            output.status.code() == Some(status) && printed.contains(expected),
            "{calls}: {printed}"
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn doctor_does_not_blame_ptrace_for_the_temporary_directory() {
    let output = program()
        .arg("doctor")
        .env("TMPDIR", "/dev/null/tmp")
        .output()
        .unwrap();
    assert!(text(&output.stderr).contains("/dev/null/tmp"), "{output:?}");
    assert_eq!(text(&output.stdout), "");
}

/// Some runtimes connect to a server on their own, for example to check for updates.
#[test]
#[ignore = "needs Perl"]
fn external_connection_warns_of_nondeterminism() {
    let script = "IO::Socket::INET->new('127.0.0.1:9')";
    let run = [
        "test",
        "-w",
        "echo",
        "--sim",
        "--host-network",
        "--no-store",
        "--node-count",
        "1",
    ];
    let output = program()
        .args(run)
        .args(["--bin", "perl", "--", "-MIO::Socket::INET", "-e", script])
        .output()
        .expect("swelkie should start");
    let printed = String::from_utf8_lossy(&output.stdout);
    let expected =
        "may not be reproducible from its seed: a program connected to 127.0.0.1:9 (1 time)";
    assert!(printed.contains(expected), "{printed}");
}

#[test]
#[ignore = "slow"]
fn audit_finds_state_shared_between_runs() {
    let directory = tempfile::tempdir().unwrap();
    let cache = directory.path().join("cache");
    let script = format!(
        "sleep 0.1; test -e {0} && cat {0}; echo known > {0}; cat",
        quote(&cache)
    );
    let audit = |script: &str| {
        let run = [
            "doctor",
            "audit",
            "-w",
            "echo",
            "--node-count",
            "1",
            "--time-limit",
            "1",
            // `cat` sends `init` back to itself again and again, until this timeout.
            "--init-timeout",
            "0.2",
            "--bin",
            "sh",
            "--",
            "-c",
            script,
        ];
        let output = program().args(run).output().expect("swelkie should start");
        (
            output.status.code(),
            String::from_utf8_lossy(&output.stdout).into_owned(),
        )
    };
    let (status, printed) = audit(&script);
    let file = cache.to_str().expect("UTF-8");
    assert!(
        status == Some(1) && printed.contains("diverges at system call") && printed.contains(file),
        "{printed}"
    );
    // The contents have the same length in both runs, so the system calls are identical.
    let (status, printed) = audit(&format!(
        r#"read -r old < {file}; echo newer > {file}; echo '{{"src":"n0","dest":"n0","body":{{"type":"'$old'"}}}}'; sleep 99"#
    ));
    assert!(
        status == Some(1) && printed.contains("a message differs") && printed.contains("newer"),
        "{printed}"
    );
    let (status, printed) = audit("cat");
    assert!(
        status == Some(2) && printed.contains("identical, but the nodes failed to start"),
        "{printed}"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn killed_harness_leaves_no_tracees() {
    let directory = tempfile::tempdir().unwrap();
    let marker = directory.path().to_str().expect("UTF-8");
    let process_count = || {
        let table = std::fs::read_dir("/proc")
            .expect("a process table")
            .flatten();
        let lines = table.filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok());
        lines
            .filter(|line| String::from_utf8_lossy(line).contains(marker))
            .count()
    };
    let mut command = program();
    let run = "test -w echo --sim --node-count 3 --time-limit 1000000 --bin python3 --";
    command
        .args(split_words(run))
        .arg(nodes_directory().join("ticking/threads.py"))
        .arg(marker);
    let command = command
        .current_dir(directory.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let mut harness = command.spawn().expect("swelkie should start");
    // The harness also has the marker in its arguments.
    eventually("the nodes start", || process_count() >= 4);
    harness.kill().unwrap();
    harness.wait().expect("swelkie should exit");
    eventually("all processes exit", || process_count() == 0);
}
