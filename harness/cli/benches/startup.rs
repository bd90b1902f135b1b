//! Measures the whole `swelkie test` command from start to exit, with one node and no operations.
//!
//!     cargo bench -p swelkie-cli --bench startup
//!
//! # Results
//! The median is 18 ms, including the HTML report, on a virtual machine with two AMD EPYC cores.

use std::process::Command;

use divan::Bencher;

fn main() {
    divan::main();
}

#[divan::bench(sample_count = 20, sample_size = 1)]
fn start_to_exit(bencher: Bencher) {
    let store = tempfile::tempdir().expect("a temporary directory");
    let mut command = Command::new(env!("CARGO_BIN_EXE_swelkie"));
    command
        .args("test -w echo --builtin echo --node-count 1 --time-limit 0 --store".split(' '))
        .arg(store.path());
    bencher.bench_local(|| {
        let output = command.output().expect("swelkie starts");
        // A run without operations is UNKNOWN.
        assert_eq!(output.status.code(), Some(2), "{output:?}");
    });
}
