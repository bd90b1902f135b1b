//! Runs that want more than there is: of the disk, of the memory, of time. Each ends, and
//! says what it lacks.

use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use swelkie::run::Watcher;
use swelkie_checkers::Validity;
use swelkie_engine::{Progress, Rate};
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, story};

/// Files cannot grow beyond 100 or 200 kB.
const SMALL_DISK: &str = "-f 200";

/// Runs a test under a limit of the system's; status 124 if it does not end.
fn limited(directory: &Path, limit: &str, line: &str) -> Output {
    let script =
        format!("ulimit {limit}; trap '' XFSZ; exec \"$0\" test -w broadcast --no-report $*");
    let mut command = Command::new("timeout");
    command.args(["100", "sh", "-c", &script, env!("CARGO_BIN_EXE_swelkie")]);
    command.args(line.split(' ')).current_dir(directory);
    command.env("TMPDIR", directory);
    command.output().expect("it starts")
}

fn last_line(path: &Path) -> String {
    let text = std::fs::read_to_string(path).expect("there");
    text.lines().last().unwrap_or_default().to_owned()
}

#[test]
fn a_live_run_that_fills_the_disk_gives_its_verdict_and_says_what_is_missing() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = limited(
        directory.path(),
        SMALL_DISK,
        "--builtin flood-retry --rate 400 --time-limit 1 --seed 1",
    );
    let told = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(0), "{told}");
    assert!(told.contains("the records of this run end at"), "{told}");
    let latest = directory.path().join("store/latest");
    let results = std::fs::read(latest.join("results.json")).expect("written");
    let report = Report::from_json(&results).expect("a report");
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    let last = last_line(&latest.join("messages.jsonl"));
    assert!(last.contains("\"what\":\"everything\""), "{last}");
}

#[test]
fn a_simulation_that_fills_the_disk_ends_and_says_so() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = limited(
        directory.path(),
        SMALL_DISK,
        "--builtin flood-retry --sim --rate 100 --time-limit 40000 --seed 1",
    );
    let told = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(255), "{told}");
    assert!(
        told.contains("cannot write") && told.contains(".jsonl"),
        "{told}"
    );
}

#[test]
fn a_run_that_cannot_start_for_want_of_descriptors_leaves_nothing_in_the_temporary_directory() {
    let directory = tempfile::tempdir().expect("a directory");
    let output = limited(directory.path(), "-n 9", "--builtin flood --no-store");
    let told = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(255), "{told}");
    assert!(told.contains("Too many open files"), "{told}");
    let left = std::fs::read_dir(directory.path()).expect("there").count();
    assert_eq!(left, 0, "{told}");
}

/// Has a run end as soon as it is asked how that stands.
#[derive(Default)]
struct Impatient {
    seen: Vec<Progress>,
}

impl Watcher for Impatient {
    fn progress(&mut self, progress: &Progress) {
        self.seen.push(progress.clone());
    }

    fn stop(&mut self) -> Option<i32> {
        Some(15)
    }
}

#[test]
fn a_simulation_of_thousands_of_nodes_can_be_ended_while_they_start() {
    let run = Run::sim("broadcast", "flood").nodes(20_000);
    let mut watcher = Impatient::default();
    let plan = run.options.plan().expect("a plan");
    let report = plan.run(&mut watcher).expect("it ends");
    assert_eq!(report.exit_status, 143);
    assert!(watcher.seen[0].up < 20_000, "{:?}", watcher.seen[0]);
}

#[test]
fn a_run_that_has_all_the_operations_it_can_hold_ends_before_its_time() {
    let run = Run::sim("echo", "echo").with(|options| {
        options.sim = false;
        options.rate = Rate::Max;
        options.engine.max_operations = 200;
        options.time_limit = Duration::from_secs(1000);
    });
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", story(&report));
    let told = report.warnings.iter();
    let told = told.filter(|text| text.contains("no more operations were invoked"));
    assert_eq!(told.count(), 1, "{:?}", report.warnings);
}

#[test]
fn a_full_journal_still_tells_first_arrivals_and_what_faults_dropped() {
    let simulate = |limit| {
        let run = Run::sim("broadcast", "flood-retry").with(|options| {
            options.seed = Seed(3);
            options.rate = Rate::PerSecond(50.0);
            options.nemesis = vec!["partition".to_owned()];
            options.nemesis_interval = Duration::from_secs(2);
            options.journal_limit = limit;
        });
        let report = run.unchecked();
        let journal = String::from_utf8(run.bytes("messages.jsonl")).expect("text");
        (report, journal)
    };
    let (whole, all) = simulate(1 << 30);
    let (report, part) = simulate(50_000);
    assert!(
        part.len() < all.len() / 3,
        "{} of {}",
        part.len(),
        all.len()
    );
    let drops = |journal: &str| journal.matches("\"reason\":\"partition\"").count();
    assert_eq!(drops(&part), drops(&all));
    assert!(part.contains("\"what\":\"messages\""));
    // What is left is right.
    let (mut missing, mut different) = (Vec::new(), Vec::new());
    for (name, figure) in &whole.metrics.0 {
        match report.metrics.0.get(name) {
            None => missing.push(name.to_string()),
            Some(other) if other != figure => different.push(name.to_string()),
            Some(_) => {}
        }
    }
    assert_eq!(missing, ["broadcast.propagation.redundant-deliveries"]);
    assert_eq!(different, [""; 0]);
}
