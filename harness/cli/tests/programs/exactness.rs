//! A simulation either repeats exactly or says why it may not, whatever happens in real time and
//! whoever starts it.

use std::fs;
use std::path::Path;
use std::process::Command;

use swelkie_store::archive::Archive;
use tempfile::TempDir;

use crate::common::runtimes::prepare;
use crate::common::{program, split_words, warning_text};

/// The environment variable that makes the watchdog of a debug build tick every 200 µs.
pub(super) const FAST_TICKS: &str = "SWELKIE_TEST_FAST_TICKS";

/// What a run has recorded.
#[derive(PartialEq)]
struct Records {
    history: String,
    messages: String,
    /// The stderr of n0.
    log: String,
    warnings: String,
}

/// Compiles `observant.c` in a new directory.
fn build_node() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    prepare("observant.c", directory.path());
    directory
}

/// Simulates the node in `directory`, and asserts that the run is valid.
fn simulate(swelkie: &mut Command, directory: &Path, arguments: &str) -> Records {
    let line = format!(
        "test -w echo --sim --time-limit 1 --rate 8 --seed 1 --no-report --bin ./node {arguments}"
    );
    let output = swelkie
        .current_dir(directory)
        .args(split_words(&line))
        .output()
        .unwrap();
    assert!(output.status.success(), "{arguments}: {output:?}");

    let run = directory.join("store/latest");
    Records {
        history: fs::read_to_string(run.join("history.jsonl")).unwrap(),
        messages: fs::read_to_string(run.join("messages.jsonl")).unwrap(),
        log: fs::read_to_string(run.join("nodes/n0.stderr.log")).unwrap(),
        warnings: warning_text(&Archive::open(&run).unwrap().report),
    }
}

/// Asserts that the node behaves the same with normal and with fast ticks. Returns its log.
fn assert_ticks_have_no_effect(mode: &str) -> String {
    let directory = build_node();
    let arguments = format!("--node-count 1 -- {mode}");
    let normal = simulate(&mut program(), directory.path(), &arguments);
    let fast = simulate(program().env(FAST_TICKS, "1"), directory.path(), &arguments);
    assert!(normal == fast, "{mode} differs: {}", fast.warnings);
    normal.log
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn ticks_do_not_drain_or_fill_pipes() {
    assert_ticks_have_no_effect("fanout");
    assert_ticks_have_no_effect("backlog");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn output_may_be_larger_than_its_pipe() {
    for (mode, label, length) in [
        ("large", "written", 1_100_000),
        ("sendfile", "sent", 100_000),
    ] {
        let log = assert_ticks_have_no_effect(mode);
        assert!(log.contains(&format!("x\n{label} {length} ")), "{mode}");
        assert_eq!(log.lines().map(str::len).max(), Some(length));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn ticks_do_not_affect_a_thread_that_has_spun() {
    assert!(assert_ticks_have_no_effect("poll").contains("failures 0 "));
}

#[test]
#[ignore = "slow"]
fn loop_that_reads_the_clock_is_not_parked() {
    assert_ticks_have_no_effect("clock");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn killed_children_are_reported_in_the_order_of_their_creation() {
    for mode in ["group", "own-group", "namespace"] {
        let log = assert_ticks_have_no_effect(mode);
        assert!(log.contains("first 0 "), "{mode}: {log}");
        assert_eq!(
            log.matches("first").count(),
            log.matches("first 0 ").count(),
            "{mode}: {log}"
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn ticks_do_not_end_a_node_that_is_exiting() {
    assert!(assert_ticks_have_no_effect("slow-exit").contains("saved 100 "));
}

#[test]
#[ignore = "slow"]
fn preemption_is_reported_even_if_the_thread_never_runs_again() {
    let directory = build_node();
    let records = simulate(
        &mut program(),
        directory.path(),
        "--node-count 1 -- abandoned",
    );
    assert!(records.warnings.contains("without a system call"));
}

/// Returns the logs of the first `count` nodes of the latest run in `directory`.
fn logs(directory: &Path, count: usize) -> Vec<String> {
    (0..count)
        .map(|node| directory.join(format!("store/latest/nodes/n{node}.stderr.log")))
        .map(|path| fs::read_to_string(path).unwrap())
        .collect()
}

/// Returns the number of `logs` whose node has read the end of its input.
fn count_eofs(logs: &[String]) -> usize {
    logs.iter().filter(|log| log.contains("read 0 ")).count()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn loop_after_eof_is_cut_short_and_leaves_the_run_exact() {
    let build = build_node();
    let directory = build.path();
    let exiting = simulate(&mut program(), directory, "--node-count 5 -- exit");

    for mode in ["reread", "complain", "spin", "assert-early"] {
        let arguments = format!("--node-count 5 --shutdown-timeout 200ms -- {mode}");
        let normal = simulate(&mut program(), directory, &arguments);
        let (slow_exit, others): (Vec<_>, Vec<_>) = normal
            .warnings
            .lines()
            .partition(|line| line.contains("n0 kept working"));
        assert!(slow_exit[0].contains("--shutdown-timeout"), "{mode}");
        assert_eq!(others, Vec::from_iter(exiting.warnings.lines()), "{mode}");
        assert!(normal.log.lines().count() < 4_100, "{mode}");
        assert_eq!(count_eofs(&logs(directory, 5)), 1, "{mode}");

        let fast = simulate(program().env(FAST_TICKS, "1"), directory, &arguments);
        assert!(normal == fast, "{mode}");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn tick_at_the_deadline_is_not_a_loop_after_eof() {
    let build = build_node();
    let records = simulate(
        &mut program(),
        build.path(),
        "--node-count 2 --shutdown-timeout 200ms -- assert-tick",
    );
    assert!(records.log.contains("tick 1\n") && !records.log.contains("tick 400"));
    assert!(
        !records.warnings.contains("kept working"),
        "{}",
        records.warnings
    );
    assert_eq!(count_eofs(&logs(build.path(), 2)), 2);
}

#[test]
#[ignore = "slow"]
fn longer_shutdown_timeout_lets_real_work_finish() {
    let build = build_node();
    let directory = build.path();

    for mode in ["save-in-thread", "save-and-wait"] {
        let arguments = format!("--node-count 2 --shutdown-timeout 5 -- {mode}");
        let warnings = simulate(&mut program(), directory, &arguments).warnings;
        assert!(!warnings.contains("kept working"), "{warnings}");
        for log in logs(directory, 2) {
            assert!(log.contains("saved 5000"), "{mode}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn shutdown_waits_for_only_one_endless_computation() {
    let build = build_node();
    for (mode, has_written) in [("silent-no-exit", false), ("no-exit", true)] {
        let warnings = simulate(&mut program(), build.path(), &format!("-- {mode}")).warnings;
        assert!(warnings.contains("n0 kept working"), "{warnings}");
        assert!(warnings.contains("may not be reproducible"), "{warnings}");
        assert_eq!(count_eofs(&logs(build.path(), 5)), usize::from(has_written));
    }
}

#[test]
#[ignore = "slow"]
fn run_is_unknown_if_nodes_with_assertions_never_get_their_eof() {
    let build = build_node();
    for mode in ["assert", "assert-no-exit"] {
        let line = "test -w echo --sim --time-limit 1 --seed 1 --no-store --bin ./node --";
        let output = program()
            .current_dir(&build)
            .args(line.split(' '))
            .arg(mode)
            .output()
            .unwrap();
        assert!(
            output
                .stdout
                .starts_with(b"UNKNOWN: unchecked-node-assertions"),
            "{output:?}"
        );
    }
}

/// Returns a command that runs the copy of Swelkie in `directory` as an ordinary user. The user has
/// Linux's default limits on open files, and `free_mebibytes` left of the quota for pipes.
#[cfg(target_os = "linux")]
fn as_ordinary_user(directory: &Path, free_mebibytes: usize) -> Command {
    use std::os::unix::process::CommandExt as _;

    const UNUSED_ID: u32 = 54_322;
    const OPEN_FILES: libc::rlimit = libc::rlimit {
        rlim_cur: 1_024,
        rlim_max: 4_096,
    };

    std::os::unix::fs::chown(directory, Some(UNUSED_ID), None).unwrap();
    let mut command = crate::common::plain_command(&directory.join("swelkie"));
    command
        .uid(UNUSED_ID)
        .gid(UNUSED_ID)
        .env("TMPDIR", directory);

    // Use up the quota with pipes that Swelkie inherits, and then close the first few again. This
    // works with any size of the quota, and changes no setting of the kernel.
    let mut spare = vec![-1; free_mebibytes];
    // SAFETY: the calls are async-signal-safe, and their pointers refer to live values.
    unsafe {
        command.pre_exec(move || {
            let mut slots = spare.iter_mut();
            let mut ends = [0; 2];
            for size in [1 << 20, 64 << 10] {
                while libc::pipe(ends.as_mut_ptr()) == 0
                    && libc::fcntl(ends[0], libc::F_SETPIPE_SZ, size) > 0
                {
                    libc::close(ends[1]);
                    if let Some(slot) = slots.next() {
                        *slot = ends[0];
                    }
                }
            }
            for &fd in &spare {
                libc::close(fd);
            }
            libc::setrlimit(libc::RLIMIT_NOFILE, &OPEN_FILES);
            Ok(())
        });
    }
    command
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs root"]
fn as_root_an_ordinary_user_gets_the_usual_pipes_or_a_warning() {
    let build = build_node();
    let directory = build.path();
    // The user may be unable to reach the original. If this process wrote the copy itself, a child
    // of another test could keep the file open, and executing it would fail.
    let mut copy = Command::new("cp");
    copy.arg(crate::common::binary()).arg(directory);
    assert!(copy.status().unwrap().success());

    let schedule = r#"fault = [{ kind = "kill", targets = "all", at = "300ms", for = "100ms" }]"#;
    fs::write(directory.join("kill.toml"), schedule).unwrap();
    let arguments = "--node-count 25 --faults kill.toml -- capacity";

    // 4 MiB is the share of one of 16 jobs. It has no room for the pipes of the killed nodes.
    let [alone, crowded, exhausted] = [64, 4, 0]
        .map(|free| simulate(&mut as_ordinary_user(directory, free), directory, arguments));
    assert!(alone.log.contains("capacity 65536 "), "{}", alone.log);
    assert!(!alone.warnings.contains("pipes"), "{}", alone.warnings);
    assert!(alone == crowded, "{}", crowded.warnings);
    assert!(
        exhausted.warnings.contains("smaller pipes"),
        "{}",
        exhausted.warnings
    );

    let doctor = as_ordinary_user(directory, 0)
        .arg("doctor")
        .output()
        .unwrap();
    let advice = String::from_utf8_lossy(&doctor.stdout);
    assert!(advice.contains("allows you for pipes"), "{doctor:?}");
}
