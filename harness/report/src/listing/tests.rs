use std::time::{Duration, SystemTime};

use swelkie_checkers::Validity;
use swelkie_store::ExitStatus;
use swelkie_store::archive::{Archive, ErrorKind};
use swelkie_store::report::{Report, RunInfo};

use super::*;

fn report(change: impl FnOnce(&mut Report)) -> Report {
    let spec = swelkie_spec::RunSpec::builder("broadcast")
        .bin("/home/me/my-\u{1b}[31mnode")
        .seed(7)
        .build();
    let run = RunInfo {
        started: "2026-11-22T12:18:54Z".into(),
        ..RunInfo::default()
    };
    let mut report = Report::in_progress(spec, run);
    change(&mut report);
    report
}

fn entry(name: &str, report: Report, state: RunState) -> StoredRun {
    let archive = Archive {
        directory: "store".into(),
        report,
        state,
    };
    StoredRun {
        name: format!("broadcast/{name}"),
        directory: "store".into(),
        archive: Ok(archive),
    }
}

/// Returns a time 90 seconds after the start of the sample runs.
fn now() -> SystemTime {
    humantime::parse_rfc3339("2026-11-22T12:20:24Z").expect("a valid timestamp")
}

fn sample_rows() -> Vec<Row> {
    let invalid = report(|report| {
        report.validity = Validity::Invalid;
        report.exit_status = ExitStatus::Failure;
        report.in_progress = false;
        report.run.wall_s = 20.6;
        report.metrics.count("ops.ok", 1234);
        report.metrics.count("ops.count", 1300);
    });
    [
        entry("a", report(|_| ()), RunState::InProgress),
        entry("b", report(|_| ()), RunState::Killed),
        entry("c", invalid, RunState::Invalid),
        StoredRun {
            name: "broadcast/d".into(),
            directory: "store".into(),
            archive: Err(swelkie_store::archive::Error {
                path: "d/results.json".into(),
                reason: ErrorKind::Resolve(std::io::Error::other("\u{1b}torn").into()),
            }),
        },
    ]
    .map(|entry| Row::Run(Box::new(RunRow::new(&entry, now()))))
    .into()
}

#[test]
fn table_lists_unfinished_and_unreadable_runs() {
    let expected = "\
run          verdict      when      start (UTC)          workload   target             mode  faults  seed              ok  msgs/op           took
─────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────────
broadcast/a  in progress  90 s ago  2026-11-22 12:18:54  broadcast  my-\\u{1b}[31mnode  live             7                           90.0 s so far
broadcast/b  killed       90 s ago  2026-11-22 12:18:54  broadcast  my-\\u{1b}[31mnode  live             7
broadcast/c  INVALID      90 s ago  2026-11-22 12:18:54  broadcast  my-\\u{1b}[31mnode  live  none       7  1,234 of 1,300                  20.6 s
broadcast/d  unreadable

unreadable: d/results.json: \\u{1b}torn
";
    let table = table(&sample_rows(), None, false);
    assert_eq!(table, expected);
}

#[test]
fn skipped_run_keeps_its_verdict() {
    let skipped = report(|report| report.run.skipped = Some("an earlier run failed".into()));
    let row = RunRow::new(&entry("a", skipped, RunState::Invalid), now());
    assert_eq!(
        Column::Verdict.cell(&Row::Run(Box::new(row))),
        "INVALID (skipped)"
    );
}

#[test]
fn narrow_table_keeps_essential_columns() {
    let narrow = table(&sample_rows(), Some(60), false);
    assert!(
        narrow
            .lines()
            .take(6)
            .all(|line| line.chars().count() <= 60),
        "{narrow}"
    );
    for text in [
        "broadcast/a",
        "in progress",
        "killed",
        "INVALID",
        "unreadable",
        "90 s ago",
    ] {
        assert!(narrow.contains(text), "{text} in {narrow}");
    }
    let colored = table(&sample_rows(), Some(60), true);
    assert!(colored.contains("\u{1b}["));
    let plain = anstream::adapter::strip_str(&colored).to_string();
    let trimmed = |text: &str| -> Vec<String> {
        text.lines()
            .map(|line| line.trim_end().to_owned())
            .collect()
    };
    assert_eq!(trimmed(&plain), trimmed(&narrow));
}

#[test]
fn json_has_one_object_per_run() {
    let rows = sample_rows();
    let json =
        serde_json::to_value(Vec::from_iter(rows.iter().map(Row::run))).expect("rows serialize");
    assert_eq!(json[0]["verdict"], "in-progress");
    assert_eq!(
        (
            json[0]["duration_s"].as_f64(),
            json[1]["duration_s"].as_f64()
        ),
        (Some(90.0), None)
    );
    assert_eq!(json[2]["seed"], 7);
    assert_eq!(
        (json[2]["ok"].as_u64(), json[2]["exit_status"].as_u64()),
        (Some(1234), Some(1))
    );
    assert_eq!(json[3]["verdict"], "unreadable");
}

#[test]
fn age_uses_a_suitable_unit() {
    for (seconds, text) in [
        (0.4, "just now"),
        (59.0, "59 s ago"),
        (150.0, "2 min ago"),
        (7_200.0, "2 h ago"),
        (200_000.0, "2 days ago"),
    ] {
        assert_eq!(format_age(seconds), text);
    }
    let from_the_future = RunRow::new(
        &entry("a", report(|_| ()), RunState::Killed),
        now() - Duration::from_secs(3600),
    );
    assert_eq!(from_the_future.age_s, None);
}
