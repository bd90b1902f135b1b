//! Emulated files in `/proc` and `/sys`, which describe the same machine regardless of the host and
//! its load. Runtimes size their heaps and thread pools from these files.

pub(crate) mod limits;
pub(crate) mod usage;

use std::fmt::Write as _;
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;

use crate::system::arch::cpu::DESCRIPTION;
use crate::system::kernel::proc;
use crate::system::time::clock::{Clock, SECOND};
use crate::{CPU_COUNT, RandomSource};

/// The hostname of a node that has none of its own. It resolves without the network.
pub(crate) const HOSTNAME: &str = "localhost";
/// The total and free memory in bytes.
pub(crate) const TOTAL_MEMORY: u64 = 8 << 30;
pub(crate) const FREE_MEMORY: u64 = 6 << 30;
/// The length of a clock tick (`1 / USER_HZ`) in nanoseconds.
pub(crate) const CLOCK_TICK: u64 = 10_000_000;

/// The contents of `/proc/self/mountinfo`, in which runtimes look for cgroups. The real file has the
/// path of the run's directory, and mount IDs that depend on the other processes of the host.
const MOUNTS: &str = "\
    2 1 8:1 / / rw,relatime - ext4 /dev/sda1 rw\n\
    3 2 0:3 / /proc rw,relatime - proc proc rw\n\
    4 2 0:4 / /sys rw,relatime - sysfs sysfs rw";

/// Returns `true` if `path` should appear not to exist, unless [`emulated_file`] provides it. This
/// hides the details of the host's cgroups and CPUs, and the devices that tell the real time, return
/// real random numbers or reboot the host.
pub(crate) fn is_hidden(path: &str) -> bool {
    const PREFIXES: [&str; 7] = [
        "/dev/hwrng",
        "/dev/ptp",
        "/dev/rtc",
        "/dev/watchdog",
        "/proc/cgroups",
        "/sys/fs/cgroup",
        "/sys/devices/system/cpu",
    ];
    PREFIXES.iter().any(|prefix| path.starts_with(prefix))
}

/// Returns `true` if writing to `path` could change the host. This applies to block devices, to
/// files in `/sys`, and to files in `/proc` outside the directories of processes. Dropping
/// capabilities does not protect them, because root can write to most of them without any.
pub(crate) fn is_part_of_host(path: &Path) -> bool {
    if path
        .metadata()
        .is_ok_and(|file| file.file_type().is_block_device())
    {
        return true;
    }

    let Some(canonical) = proc::canonical_path(path) else {
        return false;
    };
    match canonical.strip_prefix("/proc") {
        Ok(rest) => rest
            .iter()
            .next()
            .is_some_and(|name| !name.as_encoded_bytes()[0].is_ascii_digit()),
        Err(_) => canonical.starts_with("/sys"),
    }
}

/// Returns the contents of `path` at the current time of `clock`, if the file is emulated.
pub(crate) fn emulated_file(
    path: &str,
    clock: &Clock,
    random: &mut RandomSource,
) -> Option<String> {
    let text = match path {
        "/proc/meminfo" => meminfo(),
        "/proc/cpuinfo" => cpuinfo(),
        "/proc/stat" => stat(clock),
        "/proc/loadavg" => "0.00 0.00 0.00 1/100 100".to_owned(),
        "/proc/uptime" => {
            let centiseconds = clock.now() / CLOCK_TICK;
            format!("{}.{:02} 0.00", centiseconds / 100, centiseconds % 100)
        }
        "/proc/self/mountinfo" => MOUNTS.to_owned(),
        "/proc/sys/kernel/hostname" => HOSTNAME.to_owned(),
        "/proc/sys/kernel/random/boot_id" => uuid([0; 16]),
        "/proc/sys/kernel/random/uuid" => {
            let mut bytes = [0; 16];
            random(&mut bytes);
            uuid(bytes)
        }
        "/sys/devices/system/cpu/online"
        | "/sys/devices/system/cpu/possible"
        | "/sys/devices/system/cpu/present" => format!("0-{}", CPU_COUNT - 1),
        // Describe a cgroup without limits. Hiding these files would not work, because programs
        // check that they exist and then rely on being able to open them.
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

fn meminfo() -> String {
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
    let lines = sizes.map(|(name, bytes)| format!("{name}: {} kB", bytes >> 10));
    lines.join("\n")
}

fn cpuinfo() -> String {
    let entries: Vec<String> = (0..CPU_COUNT)
        .map(|cpu| format!("processor\t: {cpu}\n{DESCRIPTION}"))
        .collect();
    entries.join("\n")
}

/// Describes CPUs that have been idle since boot.
fn stat(clock: &Clock) -> String {
    let times = format!("0 0 0 {} 0 0 0 0 0 0", clock.now() / CLOCK_TICK);
    let mut text = format!("cpu  {times}\n");
    for cpu in 0..CPU_COUNT {
        let _ = writeln!(text, "cpu{cpu} {times}");
    }
    let _ = write!(text, "ctxt 0\nbtime {}", clock.wall_offset / SECOND);
    text
}

/// Formats a version 4 UUID. Two digits are replaced by the version and the variant.
fn uuid(bytes: [u8; 16]) -> String {
    let digits = format!("{:032x}", u128::from_le_bytes(bytes));
    format!(
        "{}-{}-4{}-8{}-{}",
        &digits[..8],
        &digits[8..12],
        &digits[13..16],
        &digits[17..20],
        &digits[20..]
    )
}
