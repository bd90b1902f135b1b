//! Emulated files in `/proc` and `/sys`, which describe the same machine regardless of the host and
//! its load. Runtimes size their heaps and thread pools from these files.

use crate::RandomSource;
use crate::system::clock::Clock;

/// The hostname. Every resolver can resolve it without the network.
pub(crate) const HOSTNAME: &str = "localhost";
/// The total and free memory in bytes.
pub(crate) const TOTAL_MEMORY: u64 = 8 << 30;
pub(crate) const FREE_MEMORY: u64 = 6 << 30;

/// Returns `true` if `path` should appear not to exist, unless [`emulated_file`] provides it. This
/// hides the details of the host's cgroups and CPUs.
pub(crate) fn is_hidden(path: &str) -> bool {
    const PREFIXES: [&str; 3] = ["/proc/cgroups", "/sys/fs/cgroup", "/sys/devices/system/cpu"];
    PREFIXES.iter().any(|prefix| path.starts_with(prefix))
}

/// Returns the contents of `path` at the current time of `clock`, if the file is emulated.
pub(crate) fn emulated_file(
    path: &str,
    clock: &Clock,
    random: &mut RandomSource,
) -> Option<String> {
    let uptime = clock.now();
    let cpus = 0..crate::CPU_COUNT;
    let text = match path {
        "/proc/meminfo" => {
            let sizes = [
                ("MemTotal", TOTAL_MEMORY),
                ("MemFree", FREE_MEMORY),
                ("MemAvailable", FREE_MEMORY),
                ("Buffers", 0),
                ("Cached", 0),
                ("Active", TOTAL_MEMORY - FREE_MEMORY),
                ("Inactive", 0),
                ("Shmem", 0),
                ("SwapTotal", 0),
                ("SwapFree", 0),
            ];
            let line = |(name, bytes): (&str, u64)| format!("{name}: {} kB", bytes >> 10);
            sizes.map(line).join("\n")
        }
        "/proc/cpuinfo" => {
            const CPU_DETAILS: &str = "vendor_id\t: GenuineIntel\nmodel name\t: Swelkie\ncpu MHz\t\t: 2000.000\n\
                                physical id\t: 0\ncpu cores\t: 4\nflags\t\t: fpu sse sse2\n";
            let entries = cpus.map(|number| format!("processor\t: {number}\n{CPU_DETAILS}"));
            entries.collect::<Vec<_>>().join("\n")
        }
        "/proc/stat" => {
            let names = cpus.map(|number| number.to_string());
            let suffixes = std::iter::once(" ".to_owned()).chain(names);
            let lines = suffixes
                .map(|name| format!("cpu{name} 0 0 0 {} 0 0 0 0 0 0\n", uptime / CLOCK_TICK));
            let boot_time = clock.wall_offset / 1_000_000_000;
            format!("{}ctxt 0\nbtime {boot_time}", lines.collect::<String>())
        }
        "/proc/loadavg" => "0.00 0.00 0.00 1/100 100".to_owned(),
        "/proc/uptime" => format!(
            "{}.{:02} 0.00",
            uptime / CLOCK_TICK / 100,
            uptime / CLOCK_TICK % 100
        ),
        "/proc/sys/kernel/hostname" => HOSTNAME.to_owned(),
        "/proc/sys/kernel/random/boot_id" => uuid([0; 16]),
        "/proc/sys/kernel/random/uuid" => {
            let mut bytes = [0; 16];
            random(&mut bytes);
            uuid(bytes)
        }
        "/sys/devices/system/cpu/online"
        | "/sys/devices/system/cpu/possible"
        | "/sys/devices/system/cpu/present" => format!("0-{}", cpus.end - 1),
        // No limits. These files cannot be hidden: programs check that they exist, and then rely on
        // that.
        "/proc/self/cgroup" => "0::/".to_owned(),
        "/sys/fs/cgroup/cpu.max" => "max 100000".to_owned(),
        "/sys/fs/cgroup/memory.max" => "max".to_owned(),
        "/sys/fs/cgroup/cpu/cpu.cfs_quota_us" => "-1".to_owned(),
        "/sys/fs/cgroup/cpu/cpu.cfs_period_us" => "100000".to_owned(),
        "/sys/fs/cgroup/memory/memory.limit_in_bytes" => TOTAL_MEMORY.to_string(),
        _ => return None,
    };
    Some(text + "\n")
}

/// The length of a clock tick (`1 / USER_HZ`) in nanoseconds.
pub(crate) const CLOCK_TICK: u64 = 10_000_000;

fn uuid(bytes: [u8; 16]) -> String {
    let digits = format!("{:032x}", u128::from_le_bytes(bytes));
    let [a, b, c, d, e] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|part| &digits[part]);
    format!("{a}-{b}-4{c}-8{d}-{e}")
}
