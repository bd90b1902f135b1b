//! Tests that the simulator does not blame a node for what it does not model, and that it excuses
//! nothing else.

use std::time::{Duration, SystemTime};

use swelkie_checkers::Validity;
use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, report_json, swelkie, text};
use crate::common::{split_words, warning_text};

const POWER_FAILURES: &str =
    "[[fault]]\nkind = 'power'\ntargets = 'all'\nat = '500ms'\nfor = '100ms'\nevery = '500ms'\n";
const RESTART: &str = "[[fault]]\nkind = 'restart'\ntargets = 'all'\nat = '1s'\n";

fn simulated(workload: &str, script: &str, args: &[&str]) -> Run {
    Run::script(workload, script, args)
        .nodes(1)
        .with(|options| {
            options.sim = Some(true);
            options.seed = Some(Seed(1));
            options.rate = Some(Rate::PerSecond(20.0));
            options.time_limit = Some(Duration::from_secs(2));
        })
}

fn echo(args: &[&str]) -> Run {
    simulated("echo", "unmodeled.py", args)
}

fn on_host_network(args: &[&str]) -> Run {
    echo(args).with(|options| options.host_network = Some(true))
}

fn with_power_failures(args: &[&str]) -> Report {
    let run = simulated("g-set", "mechanisms.py", args);
    run.schedule(POWER_FAILURES).report()
}

#[track_caller]
pub(super) fn assert_valid(report: &Report) {
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(report));
}

#[track_caller]
pub(super) fn assert_invalid(report: &Report, kind: &str) {
    let has_kind = report.anomalies.iter().any(|anomaly| anomaly.kind == kind);
    let is_invalid = report.validity == Validity::Invalid;
    assert!(is_invalid && has_kind, "{}", report_json(report));
}

#[track_caller]
pub(super) fn assert_limit(report: &Report, reason: &str) {
    let has_limit = report
        .anomalies
        .iter()
        .any(|anomaly| anomaly.kind == "simulator-limit" && anomaly.text.contains(reason));
    let is_unknown = report.validity == Validity::Unknown;
    assert!(is_unknown && has_limit, "{}", report_json(report));
}

/// Asserts that the run is unknown, because its first anomaly has this `kind` and `excuse`.
#[track_caller]
pub(super) fn assert_excused(report: &Report, kind: &str, excuse: CircumstanceKind) {
    let first = report.anomalies.first();
    assert_eq!(
        (
            report.validity,
            first.map(|anomaly| (anomaly.kind.as_str(), anomaly.excuse))
        ),
        (Validity::Unknown, Some((kind, Some(excuse)))),
        "{}",
        report_json(report)
    );
}

fn assert_survives_only_if_synced(mechanism: &str) {
    let report = with_power_failures(&[mechanism]);
    assert_valid(&report);
    assert!(!warning_text(&report).contains("did not test"));

    assert_invalid(&with_power_failures(&[mechanism, "nosync"]), "lost");
}

#[test]
#[ignore = "slow"]
fn metadata_survives_only_if_synced() {
    assert_survives_only_if_synced("Mtime");
    assert_survives_only_if_synced("Fifo");
}

#[test]
#[ignore = "needs extended attributes in the temporary directory"]
fn extended_attributes_survive_only_if_synced() {
    assert_survives_only_if_synced("Xattr");
    assert_survives_only_if_synced("DirectoryXattr");
}

#[test]
#[ignore = "slow"]
fn indirectly_opened_files_survive_only_if_synced() {
    for mechanism in ["Tmpfile", "Reopened", "LinkedIn"] {
        assert_survives_only_if_synced(mechanism);
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn rename_survives_in_a_directory_that_moves_meanwhile() {
    assert_valid(&with_power_failures(&["MovingDirectory"]));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn unmodeled_storage_is_unknown() {
    assert_limit(&with_power_failures(&["UncheckedAio"]), "`io_submit`");
    assert_limit(&with_power_failures(&["LinkedOut"]), "hard link outside");
}

#[test]
#[ignore = "needs inode flags in the temporary directory"]
fn synchronous_inode_flag_is_unknown() {
    assert_limit(&with_power_failures(&["SyncFlag"]), "inode flags");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn power_failure_warns_about_files_outside_the_data_directory() {
    let report = with_power_failures(&["Outside", "nosync"]);
    assert_valid(&report);
    let warnings = warning_text(&report);
    assert!(warnings.contains("n0/state, which n0 opened"), "{warnings}");
}

#[test]
#[cfg(target_os = "linux")]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn exit_after_a_refused_call_is_unknown() {
    for (number, name) in [
        (libc::SYS_io_setup, "`io_setup`"),
        (libc::SYS_rseq, "`rseq`"),
        (libc::SYS_futex_waitv, "`futex_waitv`"),
    ] {
        assert_limit(&echo(&["require", &number.to_string()]).report(), name);
    }
}

#[test]
#[ignore = "needs a machine that allows io_uring, which Docker denies before the tracer sees it"]
fn exit_without_io_uring_is_unknown() {
    assert_limit(&echo(&["require", "425"]).report(), "`io_uring_setup`");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn reporting_a_refused_call_is_no_fallback() {
    let wrapped = echo(&["require", "449"]).with(|options| {
        // `env` makes the shell start a process, instead of using its built-in `true`.
        let wrapper = ["/bin/sh", "-c", r#""$@"; env true; exit 1"#, "sh"];
        options.wrap = Some(wrapper.map(Into::into).into());
    });
    for run in [
        echo(&["fatal", "stdout"]),
        echo(&["fatal", "helper"]),
        wrapped,
    ] {
        assert_limit(&run.report(), "`futex_waitv`");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn crash_after_a_fallback_is_invalid() {
    for run in [
        echo(&["crash"]),
        echo(&["probe", "init"]),
        echo(&["probe", "echo"]),
        echo(&["probe", "restart"]).schedule(RESTART),
    ] {
        assert_invalid(&run.report(), "crashed");
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn file_size_limit_does_not_affect_the_tracer() {
    let run = echo(&["date"]).with(|options| {
        let wrapper = ["/bin/sh", "-c", r#"ulimit -f 0; exec "$@""#, "sh"];
        options.wrap = Some(wrapper.map(Into::into).into());
    });
    assert_valid(&run.report());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn stalled_tcp_connection_on_the_host_network_is_unknown() {
    assert_limit(
        &on_host_network(&["tcp", "TCP_CORK"]).report(),
        "loopback TCP",
    );

    // On a slow machine, the acknowledgment for which Nagle's algorithm waits may arrive in time.
    let report = on_host_network(&["tcp", "TCP_NAGLE"]).report();
    assert_ne!(report.validity, Validity::Invalid);
}

#[test]
#[ignore = "needs `pidfd_getfd`, which Docker denies"]
fn tcp_on_the_host_network_works_without_a_stall() {
    assert_valid(&on_host_network(&["tcp", "TCP_NODELAY"]).report());
    assert_valid(&on_host_network(&["peers"]).nodes(2).report());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn clock_starts_in_2035_or_at_the_given_date() {
    const JANUARY_2035: std::ops::Range<u64> = 2_051_222_400..2_053_900_800;
    let logged_date = |start_date| -> u64 {
        let run = echo(&["date"]).with(|options| options.start_date = start_date);
        assert_valid(&run.report());
        let log = text(&run.bytes("nodes/n0.stderr.log"));
        log.trim().parse().unwrap()
    };

    assert!(JANUARY_2035.contains(&logged_date(None)));
    for seconds in [31_536_000, 7_000_000_000] {
        let date = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        assert_eq!(logged_date(Some(date)), seconds);
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn start_date_is_a_suite_key_and_is_reproduced() {
    let directory = tempfile::tempdir().unwrap();
    let suite = "[[test]]\nname = 'a'\nworkload = 'echo'\nsim = true\nbin = 'false'\n\
                 start-date = 2040-02-29\n";
    std::fs::write(directory.path().join("suite.toml"), suite).unwrap();

    let stdout = text(&swelkie(directory.path(), &["suite", "suite.toml"]).stdout);
    assert!(stdout.contains("--start-date 2040-02-29"), "{stdout}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn bad_start_date_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    for (flags, expected) in [
        (
            "--bin cat --sim --start-date 2040-13-01",
            "expected a UTC date",
        ),
        ("--bin cat --sim --start-date 2200-01-01", "1971 to 2199"),
        (
            "--bin cat --start-date 2040-01-01",
            "requires --sim and --bin",
        ),
        (
            "--builtin echo --sim --start-date 2040-01-01",
            "requires --sim and --bin",
        ),
    ] {
        let line = format!("test -w echo {flags}");
        let output = swelkie(directory.path(), &split_words(&line));
        assert_eq!(output.status.code(), Some(254), "{flags}");
        assert!(text(&output.stderr).contains(expected), "{output:?}");
    }
}
