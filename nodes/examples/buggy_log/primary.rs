//! The primary's view of its backups: what to send them, what is committed, and who is in sync.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use crate::coordinator::Coordinator;
use crate::message::{Config, Message};
use crate::state::State;
use crate::storage::Log;
use crate::variant::Variant;

/// The progress of one backup.
pub(crate) struct Backup {
    /// The index after which the next request starts.
    next: usize,
    /// The index at which the latest request ended, or `None` if the backup rejected a request.
    sent: Option<usize>,
    /// The highest index that the backup has acknowledged in this epoch.
    matched: usize,
    /// Whether the backup has replied in this epoch.
    has_replied: bool,
    /// The time from which the backup counts as failed, unless it replies.
    failure_deadline: Instant,
}

impl Backup {
    /// Records any reply, which postpones the backup's failure until `failure_deadline`.
    pub(crate) fn on_reply(&mut self, failure_deadline: Instant) {
        self.has_replied = true;
        self.failure_deadline = failure_deadline;
    }

    pub(crate) fn on_append_ok(&mut self, index: usize) {
        self.matched = self.matched.max(index);
        self.next = self.next.max(index);
    }

    pub(crate) fn on_append_rejected(&mut self, commit: usize) {
        self.next = commit;
        self.sent = None;
    }

    /// Returns `true` if a request is due before the next heartbeat. New entries wait until the
    /// previous request is acknowledged.
    fn is_ready(&self, log: &Log) -> bool {
        self.sent
            .is_none_or(|sent| self.matched >= sent && sent < log.end())
    }

    fn has_failed(&self, now: Instant) -> bool {
        now >= self.failure_deadline
    }
}

/// The state of a node while it leads an epoch.
pub(crate) struct Primary {
    variant: Variant,
    /// The end of the log at the takeover. Earlier primaries may have committed up to this index.
    inherited: usize,
    pub(crate) backups: BTreeMap<String, Backup>,
}

impl Primary {
    /// Assumes that each of `peers` has the whole `log`, until it rejects a request.
    pub(crate) fn new(
        variant: Variant,
        peers: &[String],
        log: &Log,
        failure_deadline: Instant,
    ) -> Primary {
        let mut backups = BTreeMap::new();
        for peer in peers {
            let backup = Backup {
                next: log.end(),
                sent: None,
                matched: 0,
                has_replied: false,
                failure_deadline,
            };
            backups.insert(peer.clone(), backup);
        }
        Primary {
            variant,
            inherited: log.end(),
            backups,
        }
    }

    /// Returns the highest index that every node has stored that could take over.
    pub(crate) fn commit_index(&self, coordinator: &Coordinator, log: &Log) -> usize {
        // A pending proposal may or may not take effect, so the members of both sets count.
        let current = &coordinator.config.in_sync;
        let required = match &coordinator.proposed {
            Some(proposed) if self.variant == Variant::EarlyShrink => proposed.in_sync.clone(),
            Some(proposed) => current | &proposed.in_sync,
            None => current.clone(),
        };

        let backups = required.iter().filter_map(|node| self.backups.get(node));
        backups
            .map(|backup| backup.matched)
            .fold(log.end(), usize::min)
    }

    /// Returns the in-sync set of `config` without the failed backups, and with those that have
    /// caught up with `commit`.
    pub(crate) fn in_sync(&self, config: &Config, commit: usize, now: Instant) -> BTreeSet<String> {
        let needed = commit.max(self.inherited);

        let mut in_sync = config.in_sync.clone();
        for (node, backup) in &self.backups {
            let has_caught_up = match self.variant {
                Variant::EarlyRejoin => backup.has_replied,
                _ => backup.has_replied && backup.matched >= needed,
            };
            if backup.has_failed(now) {
                in_sync.remove(node);
            } else if has_caught_up {
                in_sync.insert(node.clone());
            }
        }
        in_sync
    }

    /// Returns the requests that are due, with their recipients. At a heartbeat, all are due.
    pub(crate) fn requests(
        &mut self,
        config: &Config,
        log: &Log,
        state: &State,
        heartbeat: Option<Instant>,
    ) -> Vec<(String, Message)> {
        let mut requests = Vec::new();
        for (node, backup) in &mut self.backups {
            match heartbeat {
                // Probe a failed backup with an empty request, instead of everything that it lacks.
                Some(now) if backup.has_failed(now) => backup.next = log.end(),
                None if !backup.is_ready(log) => continue,
                _ => {}
            }

            let config = config.clone();
            let request = match log.position(backup.next.min(log.end())) {
                Some(previous) => {
                    backup.sent = Some(log.end());
                    Message::Append {
                        config,
                        previous,
                        entries: log.after(previous.index).to_vec(),
                        commit: state.applied.index,
                    }
                }
                None => {
                    backup.sent = Some(state.applied.index);
                    let state = state.snapshot(self.variant);
                    Message::Snapshot { config, state }
                }
            };
            requests.push((node.clone(), request));
        }
        requests
    }
}
