//! Finds the supervisor's descendants and attributes each one to a node.
//!
//! ```text
//!   supervisor ─┬─ n0 ── helper                    attributed by ancestry
//!               ├─ helper (setsid, forked twice)   by process group, or else by environment
//!               └─ n1 (zombie)
//! ```
//!
//! On Linux, the supervisor is a subreaper, so orphans are reparented to it. Every process that a
//! node starts therefore remains a descendant of the supervisor. On other systems, the process
//! table is empty, and only process groups can be signaled.

use std::io;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use rustc_hash::FxHashMap;
use rustix::event::{PollFd, PollFlags};
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, wait};
use swelkie_engine::IncarnationId;

use crate::linux::{self, ProcessEntry};
use crate::platform;

/// The interval at which SIGKILL is repeated while any process survives. Each repetition is called
/// a *sweep*.
pub(super) const SWEEP_INTERVAL: Duration = Duration::from_millis(5);
/// The number of sweeps (about 10 s) after which the remaining processes are considered unkillable.
/// They may belong to another user, or be in uninterruptible sleep.
const MAX_SWEEPS: usize = 2_000;
/// The number of sweeps (about 1 s) after which a process group is assumed to hold only zombies.
/// Without a subreaper, the init process reaps orphans, and may never do so in a container.
const MAX_GROUP_SWEEPS: usize = 200;

/// A descendant of the supervisor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Descendant {
    pub(super) entry: ProcessEntry,
    /// The incarnation that the process belongs to, if known.
    pub(super) incarnation_id: Option<IncarnationId>,
}

/// Returns all descendants of `root` in `table`, with their owners.
///
/// `main_processes` maps the PIDs of the nodes' main processes to their incarnations.
/// `owner_from_environment` is the fallback for orphans that have left their process group.
pub(super) fn descendants(
    table: &[ProcessEntry],
    root: i32,
    main_processes: &FxHashMap<i32, IncarnationId>,
    owner_from_environment: impl Fn(i32) -> Option<IncarnationId>,
) -> Vec<Descendant> {
    let mut children: FxHashMap<i32, Vec<ProcessEntry>> = FxHashMap::default();
    for &entry in table {
        children.entry(entry.parent).or_default().push(entry);
    }

    // Search depth first, so that each process can inherit the owner of its parent.
    let mut found = Vec::new();
    let mut stack: Vec<(i32, Option<IncarnationId>)> = vec![(root, None)];
    while let Some((parent, owner)) = stack.pop() {
        for entry in children.remove(&parent).unwrap_or_default() {
            let incarnation_id = owner
                .or_else(|| main_processes.get(&entry.pid).copied())
                .or_else(|| main_processes.get(&entry.group).copied())
                .or_else(|| owner_from_environment(entry.pid));
            stack.push((entry.pid, incarnation_id));
            found.push(Descendant {
                entry,
                incarnation_id,
            });
        }
    }
    found
}

/// Makes this process a session leader and, on Linux, a subreaper.
pub(super) fn become_subreaper() -> io::Result<()> {
    // `setsid` fails if this process is already a leader, which is harmless.
    let _ = rustix::process::setsid();
    linux::become_subreaper()
}

fn current_descendants(root: i32) -> io::Result<Vec<Descendant>> {
    let table = linux::processes()?;
    Ok(descendants(&table, root, &FxHashMap::default(), |_| None))
}

/// Sends SIGKILL to all current descendants of `root`.
pub(super) fn kill_descendants(root: i32) -> io::Result<()> {
    for process in current_descendants(root)?
        .iter()
        .filter(|process| process.entry.is_alive())
    {
        if let Some(pid) = Pid::from_raw(process.entry.pid) {
            let _ = kill_process(pid, Signal::KILL);
        }
    }
    Ok(())
}

/// Kills the process `groups`, and kills and reaps the descendants of this process, until none
/// remain. `sigchld` must become readable whenever a child exits.
pub(super) fn kill_and_reap_all(sigchld: &UnixStream, mut groups: Vec<Pid>) -> io::Result<()> {
    let own_pid = getpid().as_raw_nonzero().get();
    for sweep in 0..MAX_SWEEPS {
        let has_children = reap_children();
        // The error is `ESRCH` for an empty group. macOS returns `EPERM` for a group of zombies.
        groups.retain(|&group| kill_process_group(group, Signal::KILL).is_ok());

        // A group that outlasts this many sweeps is assumed to hold only unreaped zombies.
        let are_groups_dead = groups.is_empty() || sweep >= MAX_GROUP_SWEEPS;
        if !has_children && are_groups_dead {
            return Ok(());
        }

        kill_descendants(own_pid)?;
        let mut fds = [PollFd::new(sigchld, PollFlags::IN)];
        let _ = platform::poll(&mut fds, Some(SWEEP_INTERVAL));
        platform::drain_signals(sigchld)?;
    }

    let survivors: String = current_descendants(own_pid)?
        .iter()
        .map(|process| format!(" {}", process.entry.pid))
        .collect();
    Err(io::Error::other(format!(
        "processes{survivors} are still running after SIGKILL"
    )))
}

/// Reaps the children that have exited. Returns `true` if any others remain.
fn reap_children() -> bool {
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some(_)) => {}
            Ok(None) => return true,
            Err(_no_child_left) => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use swelkie_engine::ProcessId;

    use super::*;

    fn entry(pid: i32, parent: i32, group: i32) -> ProcessEntry {
        let state = 'S';
        ProcessEntry {
            pid,
            parent,
            group,
            state,
        }
    }

    #[test]
    fn attributes_descendants_to_their_nodes() {
        let [n0, n1] = [0, 1].map(|index| IncarnationId {
            process: ProcessId(index),
            incarnation: 0,
        });
        let table = [
            entry(1, 0, 1),
            entry(10, 1, 10),  // the supervisor
            entry(20, 10, 20), // n0
            entry(21, 20, 21), // child of n0, in its own process group
            entry(22, 21, 22),
            entry(30, 10, 31), // orphan in n1's group; n1's main process (31) has exited
            entry(40, 10, 40), // orphan with n0's environment
            entry(41, 40, 40),
            entry(50, 10, 50), // orphan with a cleared environment
            entry(99, 1, 99),  // not a descendant
        ];
        let main_processes = FxHashMap::from_iter([(20, n0), (31, n1)]);
        let owner_from_environment = |pid| (pid == 40).then_some(n0);
        let mut owners: Vec<_> = descendants(&table, 10, &main_processes, owner_from_environment)
            .into_iter()
            .map(|descendant| (descendant.entry.pid, descendant.incarnation_id))
            .collect();
        owners.sort_unstable();
        let expected = [
            (20, Some(n0)),
            (21, Some(n0)),
            (22, Some(n0)),
            (30, Some(n1)),
            (40, Some(n0)),
            (41, Some(n0)),
            (50, None),
        ];
        assert_eq!(owners, expected);
    }
}
