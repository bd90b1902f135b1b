//! Checks that Swelkie agrees with Maelstrom's verdicts on histories that Maelstrom recorded.

mod registers;
mod transactions;

use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use flate2::read::GzDecoder;
use swelkie_analysis::histories;
use swelkie_checkers::History;
use swelkie_workloads::registry::{self, Options};

/// Returns the directory that contains the histories of `workload`.
fn fixture_dir(workload: &str) -> PathBuf {
    let tests = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests");
    tests.join("histories").join(workload)
}

fn history(workload: &str, file: &str) -> History {
    let file = File::open(fixture_dir(workload).join(format!("{file}.gz"))).unwrap();
    let workload = registry::build(workload, &Options::default()).unwrap();
    histories::read(&mut BufReader::new(GzDecoder::new(file)), &*workload).unwrap()
}
