//! Tests of the virtual times, inode numbers and order of the files that nodes create.

use std::time::Duration;

use swelkie_engine::Rate;
use swelkie_protocol::Seed;

use super::unmodeled::assert_valid;
use crate::common::{Run, text};

fn in_directory(directory: &str) -> Run {
    simulated("file_metadata.py", &[directory]).nodes(1)
}

fn simulated(script: &str, arguments: &[&str]) -> Run {
    Run::script("echo", script, arguments).with(|options| {
        options.sim = Some(true);
        options.seed = Some(Seed(1));
        options.rate = Some(Rate::PerSecond(5.0));
        options.time_limit = Some(Duration::from_secs(2));
    })
}

/// Executes `run`, and returns the lines of its log that start with `label`.
fn logged(run: &Run, label: &str) -> Vec<String> {
    assert_valid(&run.report());
    let log = text(&run.bytes("nodes/n0.stderr.log"));
    let lines = log.lines().filter(|line| line.starts_with(label));
    lines.map(str::to_owned).collect()
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn files_age_in_virtual_time_in_any_directory() {
    let outside = tempfile::tempdir().unwrap();
    for directory in [".", outside.path().to_str().unwrap()] {
        let lines = logged(&in_directory(directory), "");
        let expected = [
            "ages [6, 5, 4, 3, 2, 1] 1",
            "ages [0, 0, 0, 3] 0",
            "chosen 5.0 7.0",
            "order ceabfg",
        ];
        assert_eq!(lines[..4], expected, "{directory}");
    }
}

#[test]
#[ignore = "slow"]
fn metadata_is_reproducible_and_survives_a_power_failure() {
    let schedule = "[[fault]]\nkind = 'power'\ntargets = 'all'\nat = '500ms'\nfor = '100ms'\n";
    let run = in_directory(".").schedule(schedule);
    let statuses = logged(&run, "status");
    assert_eq!(statuses[0], statuses[1]);
    assert_eq!(logged(&run, "status"), statuses);
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn a_file_that_nodes_share_keeps_its_inode_number() {
    let outside = tempfile::tempdir().unwrap();
    let path = outside.path().join("shared");
    let run = simulated("shared_file.py", &[path.to_str().unwrap()]).nodes(2);
    assert_valid(&run.report());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn a_runnable_process_sees_the_virtual_number_of_the_first_file() {
    assert_valid(&simulated("first_file.py", &[]).nodes(1).report());
}
