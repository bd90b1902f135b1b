//! Measures the CPU time, memory and disk space of a broadcast test that lasts five minutes.
//!
//!     cargo bench -p swelkie-cli --bench long_run
//!
//! Each read returns all values, so the history grows quadratically. The benchmark alternates runs
//! with and without the HTML report. It needs Linux and GNU time.
//!
//! # Results
//! Five processes of `flood` are simulated at 100 operations per second. The figures are the
//! medians of three runs on a busy 2 GHz Xeon.
//!
//! | flags | CPU time | peak memory | on disk |
//! |---|--:|--:|--:|
//! | `--no-report` | 42 s | 45 MiB | 601 MiB |
//! | none | 50 s | 106 MiB | 608 MiB |

use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use itertools::Itertools as _;

const SWELKIE: &str = env!("CARGO_BIN_EXE_swelkie");
const TEST: &str = "test -w broadcast --sim --seed 1 --rate 100 --time-limit 5m";
const ROUNDS: usize = 3;

fn main() -> Result<()> {
    println!("| Flags | CPU time | Peak memory | On disk |");
    println!("|---|--:|--:|--:|");
    for flag in [Some("--no-report"), None].repeat(ROUNDS) {
        let directory = tempfile::tempdir()?;
        let status = Command::new("time")
            .args(["--output=usage", "--format=%U %S %M", SWELKIE])
            .args(TEST.split(' ').chain(flag))
            .args(["--bin", SWELKIE, "--", "node", "flood"])
            .current_dir(&directory)
            .stdout(Stdio::null())
            .status()
            .context("cannot start GNU time")?;
        ensure!(status.success(), "the test ended with {status}");

        let usage = std::fs::read_to_string(directory.path().join("usage"))?;
        let numbers = usage.split_whitespace().flat_map(str::parse::<f64>);
        let [user, system, peak_kib] = numbers.collect_array().context("expected three numbers")?;

        let mut disk_bytes = 0;
        for entry in directory.path().join("store/latest").read_dir()? {
            disk_bytes += entry?.metadata()?.len();
        }
        println!(
            "| {} | {:.1} s | {:.0} MiB | {} MiB |",
            flag.unwrap_or("none"),
            user + system,
            peak_kib / 1024.0,
            disk_bytes >> 20
        );
    }
    Ok(())
}
