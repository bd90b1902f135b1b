//! Decides during shutdown whether a node is slowly exiting, and deserves more time, or will never
//! exit.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use swelkie_engine::IncarnationId;
use swelkie_protocol::Time;

use super::process::LiveNode;
use crate::linux::ProcessEntry;
use crate::platform;

/// The number of levels of subdirectories that count toward the size of a data directory.
const MAX_DEPTH: u32 = 3;

/// The observations of one node during shutdown.
pub(super) struct ExitWatch {
    pub(super) id: IncarnationId,
    /// The ID of the node's process group.
    group: i32,
    /// The members of the group before the shutdown. Empty if processes cannot be listed, which
    /// only works on Linux.
    initial_members: BTreeSet<i32>,
    /// The size of the data directory in bytes, when it was last observed.
    data_size: u64,
}

impl ExitWatch {
    /// Starts to watch a node, if it has a process. `table` lists all processes of the system.
    pub(super) fn start(node: &LiveNode, table: &[ProcessEntry]) -> Option<ExitWatch> {
        let process = node.process.as_ref()?;
        let group = process.pid?;
        Some(ExitWatch {
            id: process.incarnation_id,
            group,
            initial_members: members(table, group),
            data_size: directory_size(&node.files.data_dir, MAX_DEPTH),
        })
    }

    /// Returns `true` until the node's whole process group has exited. A wrapper script may die
    /// before the program that it has started.
    pub(super) fn is_running(&self) -> bool {
        platform::group_exists(self.group)
    }

    /// Returns `true` if the node shows signs of exiting. It must have sent no message after
    /// `quiet_since`. In addition, its data directory must have changed size since the previous
    /// call, or it must be a wrapper script whose program has exited.
    pub(super) fn is_exiting(
        &mut self,
        node: &LiveNode,
        table: &[ProcessEntry],
        quiet_since: Time,
    ) -> bool {
        let data_size = directory_size(&node.files.data_dir, MAX_DEPTH);
        let has_written = data_size != self.data_size;
        self.data_size = data_size;

        // Require that no new process has appeared. A script that keeps starting processes is not
        // winding down.
        let members = members(table, self.group);
        let has_shrunk =
            members.len() < self.initial_members.len() && members.is_subset(&self.initial_members);
        let has_outlived_program = has_shrunk && node.is_running();

        let is_quiet = node.last_output <= quiet_since;
        self.is_running() && is_quiet && (has_written || has_outlived_program)
    }
}

fn members(table: &[ProcessEntry], group: i32) -> BTreeSet<i32> {
    table
        .iter()
        .filter(|entry| entry.group == group && entry.is_alive())
        .map(|entry| entry.pid)
        .collect()
}

/// Returns the total size in bytes of the readable entries, down to `depth` subdirectories.
fn directory_size(directory: &Path, depth: u32) -> u64 {
    let Ok(entries) = fs::read_dir(directory) else {
        return 0;
    };

    let mut total: u64 = 0;
    for entry in entries.flatten() {
        let size = match entry.metadata() {
            Ok(metadata) if metadata.is_dir() && depth > 0 => {
                directory_size(&entry.path(), depth - 1)
            }
            Ok(metadata) => metadata.len(),
            Err(_) => 0,
        };
        total = total.saturating_add(size);
    }
    total
}
