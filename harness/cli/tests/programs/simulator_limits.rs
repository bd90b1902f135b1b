//! A simulated run either agrees with a live run or reports a simulator limit.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;

use swelkie_checkers::Validity;
use swelkie_protocol::Seed;
use swelkie_store::archive::Archive;
use swelkie_store::report::Report;

use crate::common::runtimes::prepare;
use crate::common::{Run, report_json, split_words, swelkie, text};

/// Simulates `waiting.c` with the given flags and mode, and checks the verdict.
fn assert_verdict(arguments: &str, validity: Validity, kinds: &[&str]) -> Report {
    let directory = tempfile::tempdir().unwrap();
    prepare("waiting.c", directory.path());
    let pause = "[[fault]]\nkind = \"pause\"\ntargets = \"all\"\nat = \"2s\"\nfor = \"100ms\"\n";
    std::fs::write(directory.path().join("pause.toml"), pause).unwrap();
    let line = format!(
        "test -w echo --sim --node-count 1 --time-limit 3 --seed 1 --no-report --bin ./node {arguments}"
    );
    swelkie(directory.path(), &split_words(&line));
    let report = Archive::open(&directory.path().join("store/latest"))
        .unwrap()
        .report;
    let found: Vec<&str> = report
        .anomalies
        .iter()
        .map(|anomaly| anomaly.kind.as_str())
        .collect();
    assert_eq!(
        (report.validity, &*found),
        (validity, kinds),
        "{}",
        report_json(&report)
    );
    report
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn output_is_charged_per_line() {
    let [bytewise, buffered] = ["1", "4096"].map(|size| {
        let run = Run::script("echo", "chunked.py", &[size])
            .nodes(1)
            .with(|options| {
                options.sim = Some(true);
                options.seed = Some(Seed(1));
            });
        assert_eq!(run.report().validity, Validity::Valid);
        run.bytes("messages.jsonl")
    });
    assert!(bytewise == buffered);
}

#[test]
#[ignore = "slow"]
fn endless_line_advances_time() {
    let excused = ["unresponsive", "no-progress"];
    assert_verdict("-- no-newline", Validity::Unknown, &excused);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn nodes_see_several_cpus() {
    assert_verdict("-- second-cpu", Validity::Valid, &[]);
}

#[test]
#[ignore = "slow"]
fn spin_loops_are_released() {
    for mode in ["counter", "syscall", "stat", "alarm", "exchange"] {
        assert_verdict(&format!("-- {mode}"), Validity::Valid, &[]);
    }
}

#[test]
#[ignore = "slow"]
fn only_busy_waits_limit_the_preemptions() {
    assert_verdict("-- polling", Validity::Unknown, &["simulator-limit"]);
    assert_verdict("-- computing", Validity::Valid, &[]);
}

#[test]
#[ignore = "slow"]
fn opaque_busy_wait_is_unknown() {
    for mode in ["counting", "ioctl", "backoff"] {
        let report = assert_verdict(
            &format!("-- {mode}"),
            Validity::Unknown,
            &["simulator-limit"],
        );
        assert!(report_json(&report).contains("stopped after a period of real time"));
    }
}

#[test]
#[ignore = "slow"]
fn wait_for_a_thread_that_the_explorer_has_suspended_is_no_limit() {
    for (mode, gives_up) in [("spin-lock", false), ("counting-lock", true)] {
        let report = assert_verdict(&format!("--explore -- {mode}"), Validity::Valid, &[]);
        assert_eq!(report_json(&report).contains("--explore gave up"), gives_up);
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unmodeled_call_is_unknown() {
    let report = assert_verdict(
        "--nemesis clock -- fifo",
        Validity::Unknown,
        &["simulator-limit"],
    );
    let cause = &report.anomalies[0].text;
    assert!(cause.contains("`openat`"), "{cause}");
    // The blocked call does not use up the time to exit, which would take minutes of real time.
    assert!(!report_json(&report).contains("raise --shutdown-timeout"));

    let live = report.run.live_command.as_ref().unwrap();
    assert!(swelkie_report::summary::summary(&report, false).contains(live));
    assert!(
        live.contains("--bin ./node") && !live.contains("--sim") && !live.contains("clock"),
        "{live}"
    );
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unmodeled_call_that_ends_is_not_interrupted() {
    assert_verdict("-- semaphore", Validity::Valid, &[]);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn foreign_program_is_a_usage_error() {
    const RISC_V_HEADER: &[u8] = b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x02\0\xf3\0";

    let directory = tempfile::tempdir().unwrap();
    let foreign = directory.path().join("foreign");
    std::fs::write(&foreign, RISC_V_HEADER).unwrap();
    std::fs::set_permissions(&foreign, Permissions::from_mode(0o755)).unwrap();
    let emulator = directory.path().join("qemu-riscv64");
    std::os::unix::fs::symlink("/bin/sh", &emulator).unwrap();

    let run = |script: String| {
        let line = "test -w none --sim --node-count 1 --time-limit 1 --no-store --bin sh -- -c";
        let arguments: Vec<&str> = line.split(' ').chain([script.as_str()]).collect();
        swelkie(directory.path(), &arguments)
    };
    for launcher in ["env".to_owned(), format!("{emulator:?} -e")] {
        let output = run(format!("sleep 0.1; {launcher} {foreign:?}"));
        let error = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{error}");
        assert!(error.contains("foreign\" is built for another"), "{error}");
    }

    // A native program may read the file.
    let output = run(format!("wc {foreign:?} >&2"));
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn wakeup_reduces_the_timeout() {
    assert_verdict("-- remaining", Validity::Valid, &[]);
}

#[test]
#[ignore = "slow"]
fn sigstop_lasts_until_sigcont() {
    assert_verdict("-- stop", Validity::Invalid, &["unresponsive"]);
    assert_verdict("--faults pause.toml -- stop", Validity::Valid, &[]);
    assert_verdict("-- stop-child", Validity::Valid, &[]);
    assert_verdict("-- stop-spawner", Validity::Valid, &[]);
    assert_verdict("--explore -- stop-spawner", Validity::Valid, &[]);
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow"]
fn node_may_damage_its_data_directory() {
    use std::os::unix::process::CommandExt as _;

    const CAP_DAC_OVERRIDE: libc::c_ulong = 1;
    const CAP_DAC_READ_SEARCH: libc::c_ulong = 2;
    let build = tempfile::tempdir().unwrap();
    let node = prepare("waiting.c", build.path());
    for damage in [
        r#"rmdir "$PWD""#,
        r#"rmdir "$PWD"; touch "$PWD""#,
        "mkdir d; touch d/x; chmod 0 d/x; chmod 500 d . ..",
        "touch x; chmod 0 .",
    ] {
        for fault in ["power", "kill"] {
            let directory = tempfile::tempdir().unwrap();
            let schedule = format!(
                "[[fault]]\nkind = \"{fault}\"\ntargets = \"all\"\nat = \"1s\"\nfor = \"100ms\"\n"
            );
            std::fs::write(directory.path().join("faults.toml"), schedule).unwrap();
            let line = "test -w echo --sim --node-count 1 --time-limit 3 --seed 1 --keep none --faults faults.toml --bin sh -- -c";
            let mut command = crate::common::command(directory.path(), &split_words(line));
            command
                .arg(format!(r#"{damage}; sync; exec "$0" plain"#))
                .arg(&node[0]);
            // Makes permissions apply to root too. The calls fail harmlessly for other users.
            // SAFETY: prctl(2) is async-signal-safe and takes only integers here.
            unsafe {
                command.pre_exec(|| {
                    libc::prctl(libc::PR_CAPBSET_DROP, CAP_DAC_OVERRIDE);
                    libc::prctl(libc::PR_CAPBSET_DROP, CAP_DAC_READ_SEARCH);
                    Ok(())
                });
            }
            let output = command.output().unwrap();
            assert!(output.status.success(), "{damage}, {fault}: {output:?}");
        }
    }
}
