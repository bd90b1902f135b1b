//! Measures how much slower than ordinary hardware this machine is.
//!
//! The [watchdog](crate::system::scheduler::watchdog) decides that a thread is stuck from the real
//! time that it takes. In a system emulator such as QEMU, healthy programs take many times as long,
//! so all of the watchdog's times are multiplied by the slowdown. Ordinary hardware has a slowdown
//! of 1.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::LazyLock;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The CPU time that [`time_probe`] reports on a fast machine.
const REFERENCE_TIME: Duration = Duration::from_nanos(2_500);
/// The smallest slowdown that is applied. The watchdog's limits have enough margin for smaller
/// ones.
const MIN_SLOWDOWN: u64 = 6;
/// The number of measurements. Only the fastest counts, because the others may have been disturbed
/// or have run with cold caches.
const PROBE_COUNT: usize = 16;
/// The largest slowdown that is applied. It bounds the time until a hang is detected, whatever the
/// measurement says.
const MAX_SLOWDOWN: u64 = 30;

/// Returns the factor by which this machine is slower than ordinary hardware, which is at least 1.
pub(crate) fn factor() -> u64 {
    static FACTOR: LazyLock<u64> = LazyLock::new(|| {
        let Ok(file) = File::open("/proc/thread-self/stat") else {
            return 1;
        };
        factor_from_probes((0..PROBE_COUNT).map(|_| time_probe(&file)))
    });
    *FACTOR
}

fn factor_from_probes(times: impl Iterator<Item = Duration>) -> u64 {
    let fastest = times.min().unwrap_or_default();
    match fastest.div_duration_f64(REFERENCE_TIME) as u64 {
        ..MIN_SLOWDOWN => 1,
        slowdown => slowdown.min(MAX_SLOWDOWN),
    }
}

/// Returns the CPU time that the kernel takes to format a `file` in procfs. This work is a good
/// benchmark, because it depends neither on how this crate was compiled nor on the load of the
/// machine.
fn time_probe(file: &File) -> Duration {
    let start = clock_gettime(ClockId::ThreadCPUTime);
    _ = file.read_at(&mut [0; 64], 0);
    let elapsed = clock_gettime(ClockId::ThreadCPUTime) - start;
    elapsed.try_into().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn factor_from_micros(times: &[u64]) -> u64 {
        factor_from_probes(times.iter().copied().map(Duration::from_micros))
    }

    #[test]
    fn only_a_consistently_slow_machine_gets_more_time() {
        assert_eq!(factor_from_micros(&[900, 12, 400]), 1);
        assert_eq!(factor_from_micros(&[900, 60, 400]), 24);
        assert_eq!(factor_from_micros(&[90_000]), MAX_SLOWDOWN);
    }
}
