//! Measures the time needed to build a run's HTML report, and the report's size.
//!
//!     cargo bench -p swelkie-cli --bench report
//!
//! The runs are simulated floods of about 10⁴, 10⁵ and 10⁶ messages among 25 nodes, with
//! partitions. Set `SWELKIE_KEEP_REPORTS` to a directory to keep the reports. The time needed to
//! open them is measured in a browser: see harness/report/tests/browser.

mod notes;

use std::path::Path;
use std::time::Duration;

use divan::Bencher;
use swelkie::FaultKind;
use swelkie::{RunSpec, TopologyChoice};
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_report::html::{self, HtmlOptions};
use swelkie_store::archive::Archive;
use swelkie_workloads::topology::Shape;

/// Records a run of about `messages` messages.
fn record(store: &Path, messages: f64) {
    let mut options = RunSpec::builder("broadcast").builtin("flood").build();
    options.sim = Some(true);
    options.node_count = Some(25);
    options.topology = Some(TopologyChoice::Shape(Shape::Total));
    options.latency = Some(Duration::from_millis(20));
    options.time_limit = Some(Duration::from_secs(10));
    // Each value is sent between all pairs of nodes, and half of the operations are reads.
    options.rate = Some(Rate::PerSecond(messages / 10.0 / 290.0));
    options.nemesis = Some(vec![FaultKind::Partition]);
    options.nemesis_interval = Some(Duration::from_secs(2));
    options.seed = Some(Seed(3));
    options.no_report = Some(true);
    options.store = Some(store.to_owned());
    swelkie::run(&options).expect("the run completes");
}

fn main() {
    divan::main();
    notes::print();
}

#[divan::bench(args = [10_000, 100_000, 1_000_000], sample_count = 5, sample_size = 1)]
fn build_and_write(bencher: Bencher, messages: u32) {
    let store = tempfile::tempdir().expect("a temporary directory");
    record(store.path(), messages.into());
    let archive = Archive::open(&store.path().join("latest")).expect("the run was stored");
    let directory = std::env::var_os("SWELKIE_KEEP_REPORTS").unwrap_or(store.path().into());
    let path = Path::new(&directory).join(format!("{messages}.html"));
    let build = || {
        let report = html::render(&archive, &HtmlOptions::default());
        swelkie_store::regular_file::write(&path, &report.html).expect("the report is written");
        report
    };
    bencher.bench_local(build);

    let report = build();
    let megabytes = report.html.len() as f64 / 1e6;
    notes::add(format!("{} messages: {megabytes:.2} MB", report.messages));
    for omission in &report.omissions {
        notes::add(format!("    {omission}"));
    }
}
