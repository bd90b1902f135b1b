//! Hides the memory, CPU time and disk space that processes really use, which differ between runs.
//! Servers report such figures to their peers, and base decisions on them. See proc(5).

use std::fs;
use std::mem::offset_of;
use std::path::Path;

use crate::CPU_COUNT;
use crate::system::calls::call::field;
use crate::system::kernel::proc;
use crate::system::kernel::sys::{Tid, page_size};

/// The virtual and the resident size of every process in bytes.
const VIRTUAL_SIZE: u64 = 1 << 30;
const RESIDENT_SIZE: u64 = 64 << 20;
/// The total and the free space of every file system in bytes.
const TOTAL_SPACE: u64 = 256 << 30;
const FREE_SPACE: u64 = 192 << 30;
const BYTES_PER_INODE: u64 = 16 << 10;

/// If `path` is a file in procfs that describes the resource usage of a process, returns its
/// contents with fixed figures in place of the real ones. The thread `tid` of `process` is opening
/// the file.
pub(crate) fn emulated_file(path: &str, process: Tid, tid: Tid) -> Option<String> {
    let (directory, name) = path.strip_prefix("/proc/")?.rsplit_once('/')?;
    let hide: fn(&str) -> String = match name {
        "stat" => hide_in_stat,
        "statm" => |_| statm(),
        "schedstat" => |_| "0 0 0\n".to_owned(),
        "status" | "smaps" | "smaps_rollup" | "io" => hide_in_fields,
        _ => return None,
    };

    // Read the file from the procfs that the thread sees. `self` must be resolved by hand, because
    // it would refer to the tracer. If that link leads nowhere, the procfs belongs to the nodes'
    // own PID namespace, and uses the IDs of that namespace.
    let root = proc::rooted(tid, Path::new("/proc"));
    let is_hosts = root.join("self").exists();
    let visible = |id| {
        if is_hosts {
            id
        } else {
            proc::namespace_tid(id)
        }
    };
    let (owner, rest) = directory.split_once('/').unwrap_or((directory, ""));
    let owner = match owner {
        "self" => visible(process).to_string(),
        "thread-self" => format!("{}/task/{}", visible(process), visible(tid)),
        pid => pid.parse::<u32>().ok()?.to_string(),
    };

    let text = fs::read(root.join(owner).join(rest).join(name)).ok()?;
    Some(hide(&String::from_utf8_lossy(&text)))
}

fn hide_in_stat(line: &str) -> String {
    /// The number that proc(5) gives the field after the name of the program.
    const FIRST_FIELD: usize = 3;

    // The name is in parentheses, and may contain anything.
    let (start, rest) = line.rsplit_once(") ").unwrap_or((line, ""));
    let fields: Vec<String> = (FIRST_FIELD..)
        .zip(rest.split_whitespace())
        .map(|(number, value)| match number {
            3 if value == "t" => "R".to_owned(),
            // The priority and the nice value.
            18 => "20".to_owned(),
            19 => "0".to_owned(),
            23 => VIRTUAL_SIZE.to_string(),
            24 => (RESIDENT_SIZE / page_size()).to_string(),
            // Page faults and CPU times, the start time, the last CPU, and I/O and guest times.
            10..=17 | 22 | 39 | 42..=44 => "0".to_owned(),
            _ => value.to_owned(),
        })
        .collect();
    format!("{start}) {}\n", fields.join(" "))
}

fn statm() -> String {
    let resident = RESIDENT_SIZE / page_size();
    format!(
        "{} {resident} 0 0 0 {resident} 0\n",
        VIRTUAL_SIZE / page_size()
    )
}

/// Replaces the usage in lines of the form `name: value`.
fn hide_in_fields(text: &str) -> String {
    let mut result = String::new();
    for line in text.lines() {
        let (name, value) = line.split_once(':').unwrap_or((line, ""));
        match hidden_value(name, value) {
            Some(value) => result.push_str(&format!("{name}:\t{value}")),
            None => result.push_str(line),
        }
        result.push('\n');
    }
    result
}

fn hidden_value(name: &str, value: &str) -> Option<String> {
    let bytes = match name {
        "VmPeak" | "VmSize" => VIRTUAL_SIZE,
        "VmHWM" | "VmRSS" | "RssAnon" | "VmData" => RESIDENT_SIZE,
        // The real values name the core to which the tracer is pinned.
        "Cpus_allowed" => return Some(format!("{:x}", (1_u32 << CPU_COUNT) - 1)),
        "Cpus_allowed_list" => return Some(format!("0-{}", CPU_COUNT - 1)),
        // These describe the layout of a mapping.
        "Size" | "KernelPageSize" | "MMUPageSize" => return None,
        _ if value.ends_with(" kB") => 0,
        "rchar" | "wchar" | "syscr" | "syscw" => return Some("0".to_owned()),
        _ if name.ends_with("_bytes") || name.ends_with("_switches") => {
            return Some("0".to_owned());
        }
        _ => return None,
    };
    Some(format!("{:8} kB", bytes >> 10))
}

/// Replaces the usage in the bytes of a `struct statfs`, unless the file system has no storage.
pub(crate) fn hide_in_statfs(statfs: &mut [u8]) {
    let block_size = u64::from_ne_bytes(field(statfs, offset_of!(libc::statfs, f_bsize)));
    let blocks = u64::from_ne_bytes(field(statfs, offset_of!(libc::statfs, f_blocks)));
    if block_size == 0 || blocks == 0 {
        return;
    }

    for (offset, value) in [
        (offset_of!(libc::statfs, f_blocks), TOTAL_SPACE / block_size),
        (offset_of!(libc::statfs, f_bfree), FREE_SPACE / block_size),
        (offset_of!(libc::statfs, f_bavail), FREE_SPACE / block_size),
        (
            offset_of!(libc::statfs, f_files),
            TOTAL_SPACE / BYTES_PER_INODE,
        ),
        (
            offset_of!(libc::statfs, f_ffree),
            FREE_SPACE / BYTES_PER_INODE,
        ),
        (offset_of!(libc::statfs, f_fsid), 0),
    ] {
        statfs[offset..offset + size_of::<u64>()].copy_from_slice(&value.to_ne_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_keeps_everything_but_usage() {
        let line = "7 (a) b) t 1 7 7 0 -1 64 10 11 12 13 14 15 16 17 20 0 3 0 22 23 24 25\n";
        let pages = (64 << 20) / page_size();
        assert_eq!(
            hide_in_stat(line),
            format!("7 (a) b) R 1 7 7 0 -1 64 0 0 0 0 0 0 0 0 20 0 3 0 0 1073741824 {pages} 25\n")
        );
    }

    #[test]
    fn status_allows_all_simulated_cpus() {
        assert_eq!(
            hide_in_fields("Cpus_allowed:\t2\nCpus_allowed_list:\t1\n"),
            "Cpus_allowed:\tf\nCpus_allowed_list:\t0-3\n"
        );
    }

    #[test]
    fn fields_keep_everything_but_usage() {
        let text = "00-10 r-xp 0 fe:00 1 /a\nSize: 8 kB\nRss: 4 kB\nVmRSS: 9 kB\nThreads:\t2\n\
                    voluntary_ctxt_switches:\t5\n";
        assert_eq!(
            hide_in_fields(text),
            "00-10 r-xp 0 fe:00 1 /a\nSize: 8 kB\nRss:\t       0 kB\nVmRSS:\t   65536 kB\n\
             Threads:\t2\nvoluntary_ctxt_switches:\t0\n"
        );
    }
}
