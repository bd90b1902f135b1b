//! What the process table tells of a thread.

use std::fs;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::PathBuf;

use crate::system::sys::Tid;

/// R runs or could, S waits, D waits for a disk, Z is dead; X if nothing is known.
pub(crate) fn state(tid: Tid) -> char {
    let line = fs::read_to_string(format!("/proc/{tid}/stat")).unwrap_or_default();
    let rest = line.rsplit_once(") ").map_or("X", |(_, rest)| rest);
    rest.chars().next().unwrap_or('X')
}

/// The processor time it has used, in nanoseconds.
pub(crate) fn processor_time(tid: Tid) -> u64 {
    let line = fs::read_to_string(format!("/proc/{tid}/schedstat")).unwrap_or_default();
    line.split(' ')
        .next()
        .and_then(|word| word.parse().ok())
        .unwrap_or(0)
}

/// The memory that its process has, in bytes.
pub(crate) fn memory(tid: Tid) -> u64 {
    const PAGE: u64 = 4096;
    let line = fs::read_to_string(format!("/proc/{tid}/statm")).unwrap_or_default();
    let resident = line.split(' ').nth(1).and_then(|word| word.parse().ok());
    resident.unwrap_or(0) * PAGE
}

/// The number of a process, as it is called here.
pub(crate) fn number(handle: &OwnedFd) -> io::Result<Tid> {
    let text = fs::read_to_string(format!("/proc/self/fdinfo/{}", handle.as_raw_fd()))?;
    let line = text.lines().find_map(|line| line.strip_prefix("Pid:"));
    let number = line
        .and_then(|word| word.trim().parse().ok())
        .filter(|&number| number > 0);
    number.ok_or_else(|| io::Error::other("the process has ended"))
}

/// Which signals would interrupt a thread that waits.
pub(crate) struct Signals {
    /// Sent to the thread.
    pub(crate) own: u64,
    /// Sent to its process; any of its threads may take them.
    pub(crate) shared: u64,
    /// Those that its process has handlers for, sent or not.
    pub(crate) caught: u64,
    /// Whether SIGCONT is pending.
    pub(crate) continued: bool,
}

/// Signals end a process unless it catches them, but for these: CHLD, CONT, URG and WINCH.
const HARMLESS: u64 = 1 << 16 | 1 << 17 | 1 << 22 | 1 << 27;

pub(crate) fn signals(tid: Tid, also_allowed: Option<u64>) -> Signals {
    let text = fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default();
    let mask = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name));
        line.and_then(|word| u64::from_str_radix(word.trim(), 16).ok())
            .unwrap_or(0)
    };
    let blocked = also_allowed.unwrap_or_else(|| mask("SigBlk:"));
    let heard = !blocked & !mask("SigIgn:") & (mask("SigCgt:") | !HARMLESS);
    Signals {
        caught: mask("SigCgt:"),
        continued: (mask("SigPnd:") | mask("ShdPnd:")) & 1 << (libc::SIGCONT - 1) != 0,
        own: mask("SigPnd:") & heard,
        shared: mask("ShdPnd:") & heard,
    }
}

/// A thread's number as it sees it itself.
pub(crate) fn own_number(tid: Tid) -> Tid {
    let text = fs::read_to_string(format!("/proc/{tid}/status")).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix("NSpid:"));
    let innermost = line.and_then(|line| line.split_whitespace().last());
    innermost.and_then(|word| word.parse().ok()).unwrap_or(tid)
}

/// Whether the kernel lays out a process's memory in another way each time.
pub(crate) fn has_random_addresses(process: Tid) -> bool {
    let text = fs::read_to_string(format!("/proc/{process}/personality")).unwrap_or_default();
    i32::from_str_radix(text.trim(), 16).is_ok_and(|flags| flags & libc::ADDR_NO_RANDOMIZE == 0)
}

/// The file that is mapped at an address, as a path that leads to it from here.
pub(crate) fn mapped_file(tid: Tid, address: u64) -> Option<PathBuf> {
    let text = fs::read_to_string(format!("/proc/{tid}/maps")).unwrap_or_default();
    text.lines().find_map(|line| {
        let range = line.split(' ').next()?;
        let (begin, end) = range.split_once('-')?;
        let [begin, end] = [begin, end].map(|word| u64::from_str_radix(word, 16).unwrap_or(0));
        // Only root may follow the links of `map_files`.
        let path = format!("/proc/{tid}/root{}", &line[line.find('/')?..]);
        (begin..end).contains(&address).then(|| path.into())
    })
}

/// Where a library begins whose code is mapped, and its file. Its path has this in it.
pub(crate) fn library(tid: Tid, name: &str) -> Option<(u64, PathBuf)> {
    let text = fs::read_to_string(format!("/proc/{tid}/maps")).unwrap_or_default();
    let mut lines = text.lines().filter(|line| line.contains(name));
    let first = lines.next()?;
    lines.find(|line| line.contains(" r-xp "))?;
    let (begin, _) = first.split_once('-')?;
    let path = first.find('/').map(|at| PathBuf::from(&first[at..]))?;
    Some((u64::from_str_radix(begin, 16).ok()?, path))
}

/// Which file is mapped at an address for others to see, and the place in it.
pub(crate) fn shared_file(tid: Tid, address: u64) -> Option<(u64, u64)> {
    let text = fs::read_to_string(format!("/proc/{tid}/maps")).unwrap_or_default();
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        let (range, rights, offset) = (words.next()?, words.next()?, words.next()?);
        let (_device, inode) = (words.next()?, words.next()?);
        let (begin, end) = range.split_once('-')?;
        let [begin, end, offset] =
            [begin, end, offset].map(|word| u64::from_str_radix(word, 16).unwrap_or(0));
        let shared = (begin..end).contains(&address) && rights.ends_with('s');
        shared.then(|| (inode.parse().unwrap_or(0), offset + address - begin))
    })
}

/// What the kernel tells of a descriptor, under this name.
fn about_descriptor(process: Tid, fd: i32, name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/{process}/fdinfo/{fd}")).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim().to_owned())
}

/// The clock of a timer's descriptor.
pub(crate) fn timer_clock(process: Tid, fd: i32) -> i32 {
    let clock = about_descriptor(process, fd, "clockid:");
    clock
        .and_then(|clock| clock.parse().ok())
        .unwrap_or(libc::CLOCK_MONOTONIC)
}

/// Whether a descriptor has a flag of `open`.
pub(crate) fn has_flag(process: Tid, fd: i32, flag: i32) -> bool {
    let flags = about_descriptor(process, fd, "flags:");
    let flags = flags.and_then(|flags| i32::from_str_radix(&flags, 8).ok());
    flags.is_some_and(|flags| flags & flag != 0)
}

/// A path that leads from here to what a thread has open.
pub(crate) fn descriptor(tid: Tid, fd: i32) -> PathBuf {
    format!("/proc/{tid}/fd/{fd}").into()
}

pub(crate) fn file(tid: Tid, fd: i32) -> Option<fs::Metadata> {
    fs::metadata(descriptor(tid, fd)).ok()
}

/// Whether a descriptor is /dev/random or /dev/urandom.
pub(crate) fn is_randomness(process: Tid, fd: i32) -> bool {
    let devices = [8, 9].map(|minor| libc::makedev(1, minor));
    file(process, fd).is_some_and(|file| devices.contains(&file.rdev()))
}

/// Whether a descriptor is a pipe or a socket: something with another end that makes room.
pub(crate) fn is_stream(process: Tid, fd: i32) -> bool {
    file(process, fd).is_some_and(|file| file.file_type().is_fifo() || file.file_type().is_socket())
}
