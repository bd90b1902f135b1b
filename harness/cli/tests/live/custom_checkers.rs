//! Tests of `--checker` and of the `none` workload.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use swelkie::Keep;
use swelkie_checkers::Validity::{Invalid, Unknown, Valid};
use swelkie_engine::Rate;
use swelkie_store::report::Report;

use crate::common::{
    Run, assert_exited, command, eventually, swelkie, text, with_sessions_if_hardened,
};

const KILL: &str = "[[fault]]\nkind = 'kill'\ntargets = 'n0'\nat = '100ms'";

/// Writes an executable shell script named `check` to `directory`.
fn write_checker(directory: &Path, body: &str) -> PathBuf {
    let path = directory.join("check");
    fs::write(&path, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    path
}

fn checked_by(mut run: Run, body: &str) -> Run {
    run.options.checker = Some(write_checker(run.directory(), body));
    run
}

fn echo() -> Run {
    Run::sim("echo", "echo").with(|options| options.time_limit = Some(Duration::from_secs(2)))
}

fn keys(report: &Report) -> Vec<&str> {
    report.causes.iter().map(|cause| &*cause.key).collect()
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn read_pid(file: &Path) -> i32 {
    fs::read_to_string(file).unwrap().trim().parse().unwrap()
}

#[test]
fn exit_status_decides_verdict() {
    for (body, validity, key) in [
        ("echo fine; cat", Valid, None),
        (
            "echo 'two holders: n1'; exit 1",
            Invalid,
            Some("two-holders"),
        ),
        ("echo '!'; exit 1", Invalid, Some("checker-rejected")),
        ("echo too short; exit 2", Unknown, Some("too-short")),
        ("exit 2", Unknown, Some("checker-undecided")),
        ("echo; exit 1", Unknown, Some("checker-failed")),
        ("echo lost; exit 3", Unknown, Some("checker-failed")),
        (
            "echo lost; echo 'error: 3 values' >&2; exit 1",
            Invalid,
            Some("lost"),
        ),
        (
            "python3 -c 'print(1); {}[1]'",
            Unknown,
            Some("checker-failed"),
        ),
        ("kill -9 $$", Unknown, Some("checker-failed")),
    ] {
        let report = checked_by(echo(), body).report();
        assert_eq!(report.validity, validity, "{body}");
        assert_eq!(keys(&report), Vec::from_iter(key), "{body}");
    }
}

#[test]
fn kind_is_not_repeated() {
    for (output, expected) in [
        ("two-holders", " rejected the run"),
        ("two holders: n1", " rejected the run: n1"),
        ("two-holders\\nc1", " rejected the run:\n  c1"),
        ("n1 overlaps", " reports: n1 overlaps"),
    ] {
        let report = checked_by(echo(), &format!("printf '{output}'; exit 1")).report();
        let text = &report.anomalies[0].text;
        assert!(text.ends_with(expected), "{text}");
    }
}

#[test]
fn evidence_is_escaped_and_bounded() {
    let body = r"printf 'bad\n\033]0;title\n'; echo oops >&2; seq 1000000; exit 1";
    let report = checked_by(echo(), body).report();
    let text = &report.anomalies[0].text;
    assert!(
        text.contains("title\n  1\n  2\n") && text.ends_with("oops"),
        "{text}"
    );
    assert!(!text.contains('\x1b') && text.len() < 2_000, "{text}");
}

#[test]
fn checker_cannot_improve_verdict() {
    let idle = || echo().with(|options| options.rate = Some(Rate::PerSecond(0.0)));
    assert_eq!(checked_by(idle(), "exit 0").report().validity, Unknown);
    let rejected = checked_by(idle(), "echo bad; exit 1").report();
    assert_eq!(keys(&rejected), ["bad"]);

    let failing = echo().with(|options| options.assert = Some(vec!["ops.count < 1".into()]));
    assert_eq!(checked_by(failing, "exit 0").report().validity, Invalid);
}

#[test]
fn builtin_anomaly_names_are_not_special() {
    for name in ["lost", "stale-read"] {
        let run = Run::sim("broadcast", "flood");
        let report = checked_by(run, &format!("echo {name}; exit 1")).report();
        assert_eq!(report.headline, name);
        assert_eq!(
            swelkie_report::advice::for_cause(&report, &report.causes[0]),
            None
        );
    }
}

#[test]
fn run_directory_is_complete() {
    let records = r#"echo "$1" > "$0.argument"; cd "$1" &&
        grep -q '"ok"' history.jsonl && grep -q init_ok messages.jsonl &&
        grep -q 'started at' faults.toml && test -s results.json"#;
    let node_files = r#"cd "$1/nodes" && test -f n0.stderr.log && test -d n0/data"#;
    for (no_store, keep) in [(true, Keep::All), (false, Keep::None)] {
        let live = Run::script("none", "store.py", &[])
            .nodes(2)
            .with(|options| {
                options.time_limit = Some(Duration::from_millis(200));
            });
        let live = checked_by(live, node_files);
        for mut run in [checked_by(echo().schedule(KILL), records), live] {
            run.options.no_store = Some(no_store);
            run.options.keep = Some(keep);
            let report = swelkie::run(&run.options).unwrap();
            report.assert_valid();
            assert_eq!(report.run.directory.is_none(), no_store);
            assert_eq!(run.options.store().exists(), !no_store);
            if let Ok(argument) = fs::read_to_string(run.directory().join("check.argument")) {
                assert_eq!(Path::new(argument.trim()).exists(), !no_store);
            }
        }
    }
}

#[test]
fn incomplete_records_are_unknown() {
    let run = checked_by(echo(), "exit 0").with(|options| options.journal_limit = Some(100));
    assert_eq!(keys(&run.report_unchecked()), ["checker-failed"]);
}

#[test]
fn endless_checker_times_out() {
    let run = checked_by(echo(), "yes");
    let run = run.with(|options| options.checker_timeout = Some(Duration::from_millis(200)));
    let report = run.report();
    assert_eq!(report.validity, Unknown);
    assert!(report.anomalies[0].text.contains("--checker-timeout"));
}

#[test]
fn descendants_are_killed() {
    let script = with_sessions_if_hardened(r#"setsid sleep 300 & echo $! > "$0.pid""#);
    let run = checked_by(echo(), &script);
    run.report().assert_valid();
    assert_exited(&[read_pid(&run.directory().join("check.pid"))]);
}

#[test]
fn interrupt_stops_checker() {
    let directory = tempfile::tempdir().unwrap();
    write_checker(
        directory.path(),
        "sleep 300 & echo $! > tmp; mv tmp pid; wait",
    );
    let arguments = words("test -w none --builtin echo --sim --checker ./check");
    let mut command = command(directory.path(), &arguments);
    let child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let pid = directory.path().join("pid");
    eventually("the checker to start", || pid.exists());
    // SAFETY: kill(2) takes integers and accesses no memory.
    unsafe { libc::kill(child.id().cast_signed(), libc::SIGINT) };
    assert_eq!(child.wait_with_output().unwrap().status.code(), Some(130));
    assert_exited(&[read_pid(&pid)]);
}

#[test]
fn unusable_checker_is_usage_error() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("plain"), "#!/bin/sh\n").unwrap();
    for checker in ["./missing", "./plain", "sh plain"] {
        let mut arguments = words("test -w echo --builtin echo --checker");
        arguments.push(checker);
        let output = swelkie(directory.path(), &arguments);
        assert_eq!(output.status.code(), Some(254), "{checker}");
        assert!(text(&output.stderr).contains("--checker"), "{checker}");
        assert!(!directory.path().join("store").exists());
    }
}

#[test]
#[ignore = "slow"]
fn suite_path_is_relative_and_shrinks() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    let suite = directory.path().join("suite");
    fs::create_dir(&suite).unwrap();
    let body = r#"grep -q kill "$1/history.jsonl" || exit 0; echo "killed $$"; exit 1"#;
    write_checker(&suite, body);
    let test = "[[test]]\nname = 't'\nworkload = 'none'\nbuiltin = 'echo'\nsim = true\n\
                nemesis = 'kill'\nseeds = [1]\nchecker = './check'";
    fs::write(suite.join("suite.toml"), test).unwrap();
    for arguments in ["suite suite/suite.toml", "shrink"] {
        let output = swelkie(root, &words(arguments));
        assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    }
    let report = fs::read(root.join("store/latest/results.json")).unwrap();
    let report = Report::from_json(&report).unwrap();
    assert_eq!((keys(&report), report.faults.len()), (vec!["killed"], 1));
    assert!(report.run.command.contains("--checker suite/check"));
}

#[test]
fn none_needs_a_check() {
    let run = || Run::sim("none", "echo").schedule(KILL);
    assert_eq!(keys(&run().report()), ["nothing-checked"]);

    let report = run()
        .with(|options| options.checker = Some("true".into()))
        .report();
    assert_eq!(
        report.headline,
        "no node crashed; the checker true accepted the run"
    );
    assert_eq!(report.warnings, []);
    let metric = |name| report.metrics.get(name).unwrap().as_f64();
    assert_eq!((metric("ops.count"), metric("nodes.restarts")), (0.0, 1.0));

    // A simulation waits for the 10 s of recovery after its time limit.
    let duration = report.milestones.end - report.milestones.zero.unwrap();
    assert_eq!(duration, Duration::from_secs(30));
}

#[test]
fn none_waits_for_fixed_recovery() {
    let run = Run::sim("none", "echo").with(|options| options.recovery_fixed = Some(true));
    let milestones = run.report().milestones;
    assert_eq!(
        milestones.end - milestones.healed.unwrap(),
        run.options.recovery().timeout
    );
}
