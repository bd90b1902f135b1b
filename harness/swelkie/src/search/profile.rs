//! The profile of a node: its timers, message types, disk use and speed of recovery.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use swelkie_faults::format::{Document, FaultTable, Selection};
use swelkie_faults::{FaultKind, ScheduleSpec};
use swelkie_protocol::Header;
use swelkie_spec::{Keep, RunSpec};
use swelkie_store::journal::{Event, InFlight, Lines, Record, SentMessage};
use swelkie_store::{ExitStatus, regular_file};

use super::trial::run_trial;
use crate::error::RunError;
use crate::harness::Harness;
use crate::plan::Plan;
use crate::run::Watcher;

/// The maximum number of message types in a profile.
const MAX_TYPES: usize = 64;
/// The maximum length of a message type in a profile, in bytes.
const MAX_TYPE_LENGTH: usize = 64;
/// The factor by which a rare type of message is less frequent than the most common type.
const RARITY: u64 = 25;

/// The factor by which the time limit grows when an undecided run is repeated.
const RETRY_TIME_FACTOR: u32 = 6;
/// The factor by which the run that measures recovery is shorter than the fault-free run.
const RECOVERY_RUN_TIME_DIVISOR: u32 = 4;

/// The longest recovery that a profile waits for, in time scales.
const MAX_RECOVERY_SCALES: u32 = 600;
/// The longest recovery that a profile waits for in a live run, whatever the time scale.
pub(super) const MAX_LIVE_RECOVERY: Duration = Duration::from_secs(120);

/// The nanoseconds after a delivery within which a send counts as a reaction to the delivery.
const REACTION_TIME: u64 = 2_000_000;
/// The reaction time in a live run, in which computing and syncing take time.
const LIVE_REACTION_TIME: u64 = 30_000_000;

const MIN_TIME_SCALE: Duration = Duration::from_millis(50);
/// The operating system delays live processes by more than a shorter time scale allows for.
const MIN_LIVE_TIME_SCALE: Duration = Duration::from_millis(200);
const MAX_TIME_SCALE: Duration = Duration::from_secs(10);

/// The properties of a node to which a hunt adapts its faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Profile {
    /// The period of the node's timers, such as an election timeout or a gossip interval.
    pub time_scale: Duration,
    /// The time that the nodes took to agree after a partition, or zero if they did not. This
    /// reveals retry timers, which a fault-free run does not.
    pub recovery_time: Duration,
    /// The number of messages of each type that nodes sent to other nodes or services.
    pub peer_messages: BTreeMap<String, u64>,
    /// The number of messages of each type that nodes sent to clients, except during startup.
    pub replies: BTreeMap<String, u64>,
    /// The names of the services that nodes have used.
    pub services: BTreeSet<String>,
    /// `true` if any node sent a message to another node.
    pub has_peer_traffic: bool,
    /// `true` if the nodes are programs, and left their data directories empty.
    pub is_diskless: bool,
}

/// The profile of a node that has shown no timers and no messages.
impl Default for Profile {
    fn default() -> Profile {
        Profile {
            time_scale: Profile::DEFAULT_TIME_SCALE,
            recovery_time: Duration::ZERO,
            peer_messages: BTreeMap::new(),
            replies: BTreeMap::new(),
            services: BTreeSet::new(),
            has_peer_traffic: false,
            is_diskless: false,
        }
    }
}

impl Profile {
    /// The time scale of a node whose timers send nothing in a fault-free run.
    pub(super) const DEFAULT_TIME_SCALE: Duration = Duration::from_millis(200);

    /// Executes a run of `spec`, but without faults, and returns the profile of its nodes.
    ///
    /// If the run is undecided, for example because no leader was elected in time, it is repeated
    /// once with a longer time limit. If `needs_recovery_time` is set, a further run measures the
    /// recovery time. For live nodes that never recover, that run takes [`MAX_LIVE_RECOVERY`].
    ///
    /// # Errors
    /// Returns an error if the run cannot be started or its journal cannot be read.
    pub(super) fn measure(
        original: &RunSpec,
        harness: &Harness,
        needs_recovery_time: bool,
        watcher: &mut dyn Watcher,
    ) -> Result<Profile, RunError> {
        let store = tempfile::tempdir()?;
        let mut spec = fault_free_spec(original, store.path());
        let mut report = Plan::with_harness(&spec, harness)?.run(watcher)?;
        // More time for operations cannot help a run that ended before its final heal.
        if report.exit_status == ExitStatus::Inconclusive && report.milestones.healed.is_some() {
            spec.time_limit = Some(spec.time_limit() * RETRY_TIME_FACTOR);
            report = Plan::with_harness(&spec, harness)?.run(watcher)?;
        }

        let directory = report.run.directory.as_deref().unwrap_or(store.path());
        let mut profile = Profile::read(&spec, directory)?;

        let is_valid = report.exit_status == ExitStatus::Success;
        if needs_recovery_time && profile.has_peer_traffic && is_valid {
            profile.recovery_time = measure_recovery(spec, harness, profile.time_scale, watcher)?;
        }
        Ok(profile)
    }

    /// Derives a profile from the files of the fault-free run in `directory`.
    fn read(spec: &RunSpec, directory: &Path) -> io::Result<Profile> {
        let mut profile = match regular_file::open(&directory.join("messages.jsonl")) {
            Ok(journal) => JournalReader::new(spec).read(BufReader::new(journal))?,
            // The run recorded no messages, or a node has replaced the journal.
            Err(_) => Profile::default(),
        };

        let uses_disk = spec.nodes().iter().any(|node| has_data(directory, node));
        profile.is_diskless = !spec.bin().is_empty() && !uses_disk;
        Ok(profile)
    }

    /// Returns the types that are much rarer than the most common one. Such messages usually change
    /// the state of the cluster, as a vote does.
    pub(super) fn rare_messages(&self) -> Vec<&String> {
        let most_common = self.peer_messages.values().copied().max().unwrap_or(0);
        self.peer_messages
            .iter()
            .filter(|(_, count)| **count * RARITY <= most_common)
            .map(|(kind, _)| kind)
            .collect()
    }
}

/// Returns the specification of a run without faults whose journal is kept in `store`.
fn fault_free_spec(original: &RunSpec, store: &Path) -> RunSpec {
    RunSpec {
        store: Some(store.to_owned()),
        keep: Some(Keep::All),
        no_report: Some(true),
        no_messages: None,
        faults: None,
        nemesis: None,
        checker: None,
        explore: None,
        // A send that waits for the disk would look like the work of a timer.
        disk_latency: original.simulates_programs().then_some(Duration::ZERO),
        ..original.clone()
    }
}

/// Isolates one node during all operations, and returns the time until the final reads agree.
///
/// Returns zero if there is no recovery time for faults to adapt to: the workload has no final
/// reads, or the nodes never agree.
fn measure_recovery(
    mut spec: RunSpec,
    harness: &Harness,
    time_scale: Duration,
    watcher: &mut dyn Watcher,
) -> Result<Duration, RunError> {
    if !spec.has_final_reads() {
        return Ok(Duration::ZERO);
    }

    let partition = FaultTable::new(
        FaultKind::Partition,
        Duration::ZERO,
        Selection::targets("one"),
    );
    let schedule = ScheduleSpec::new(Document {
        fault: vec![partition],
        ..Document::default()
    });

    spec.faults = Some(schedule.expect("the partition is valid").into());
    spec.time_limit = Some(spec.time_limit() / RECOVERY_RUN_TIME_DIVISOR);
    // A fixed recovery phase would read only at its end, and hide when the nodes agreed.
    spec.recovery_fixed = None;
    spec.recovery = Some(if spec.sim() {
        time_scale * MAX_RECOVERY_SCALES
    } else {
        MAX_LIVE_RECOVERY
    });

    let milestones = run_trial(spec, harness, watcher)?.milestones;
    Ok(match (milestones.healed, milestones.recovered) {
        (Some(healed), Some(recovered)) => recovered.since(healed),
        _ => Duration::ZERO,
    })
}

/// Derives the time scale and the message types from a journal.
///
/// A send that does not directly follow a delivery is attributed to a timer. The time scale is the
/// time from a node's `init_ok` to the first such send, or the median interval between those of one
/// node, whichever is longer. Times are in nanoseconds.
struct JournalReader {
    profile: Profile,
    names: Vec<String>,
    nodes: Vec<NodeActivity>,
    /// The index of the node to which each message is on its way.
    recipients: InFlight<usize>,
    reaction_time: u64,
    min_time_scale: Duration,
    /// The time from a node's start to the first timer of any node.
    first_timer: Option<u64>,
    timer_intervals: Vec<u64>,
}

/// The times at which a node was last active, in nanoseconds since the start of the run.
#[derive(Clone, Default)]
struct NodeActivity {
    /// The time of the first send, which is the reply to `init`.
    started: Option<u64>,
    /// The time of the last delivery, or of the last send to a node or service.
    last_event: u64,
    last_timer: Option<u64>,
}

impl JournalReader {
    fn new(spec: &RunSpec) -> JournalReader {
        let names = spec.nodes();
        JournalReader {
            profile: Profile::default(),
            nodes: vec![NodeActivity::default(); names.len()],
            names,
            recipients: InFlight::default(),
            reaction_time: if spec.sim() {
                REACTION_TIME
            } else {
                LIVE_REACTION_TIME
            },
            min_time_scale: if spec.sim() {
                MIN_TIME_SCALE
            } else {
                MIN_LIVE_TIME_SCALE
            },
            first_timer: None,
            timer_intervals: Vec::new(),
        }
    }

    fn read(mut self, journal: impl BufRead) -> io::Result<Profile> {
        let mut lines = Lines::new(journal);
        while let Some(line) = lines.read()? {
            let Some(record) = line.record() else {
                continue;
            };
            let recipient = self.recipients.update(&record).copied();
            match (&record.event, recipient) {
                (Event::Deliver(_), Some(node)) => self.nodes[node].last_event = record.time,
                (Event::Send(message), _) => self.on_send(&record, message),
                _ => {}
            }
        }
        Ok(self.finish())
    }

    /// Counts the type of a message that a node sent, and records whether a timer caused the send.
    fn on_send(&mut self, record: &Record, message: &SentMessage) {
        let recipient = self.index_of(&message.dest);
        if let Some(recipient) = recipient {
            self.recipients.send(record.id, recipient);
        }

        let Some(sender) = self.index_of(&message.src) else {
            if !is_client(&message.src) {
                self.profile.services.insert(message.src.to_string());
            }
            return;
        };
        let started = *self.nodes[sender].started.get_or_insert(record.time);

        let body = message.body.unwrap_or_default();
        if recipient.is_none() && is_client(&message.dest) {
            count_type(&mut self.profile.replies, body);
            return;
        }

        count_type(&mut self.profile.peer_messages, body);
        self.profile.has_peer_traffic |= recipient.is_some_and(|recipient| recipient != sender);
        self.detect_timer(sender, started, record.time);
    }

    /// Attributes a send at time `now` to a timer, unless `sender` has just been active.
    fn detect_timer(&mut self, sender: usize, started: u64, now: u64) {
        let node = &mut self.nodes[sender];

        // Each send updates `last_event`, so a burst of sends counts as at most one timer.
        let is_timer = now > node.last_event.max(started) + self.reaction_time;
        if is_timer {
            self.first_timer.get_or_insert(now - started);
            if let Some(previous) = node.last_timer.replace(now) {
                self.timer_intervals.push(now - previous);
            }
        }
        node.last_event = now;
    }

    fn index_of(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|node| node == name)
    }

    fn finish(mut self) -> Profile {
        self.profile.replies.remove("init_ok");
        self.profile.replies.remove("topology_ok");

        self.timer_intervals.sort_unstable();
        let median = self.timer_intervals.get(self.timer_intervals.len() / 2);
        if let Some(nanos) = self.first_timer.max(median.copied()) {
            let whole_millis = Duration::from_millis(nanos / 1_000_000);
            self.profile.time_scale = whole_millis.clamp(self.min_time_scale, MAX_TIME_SCALE);
        }
        self.profile
    }
}

fn is_client(name: &str) -> bool {
    name.strip_prefix('c')
        .is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Returns `true` if `node` left anything in its data directory in the run at `directory`.
fn has_data(directory: &Path, node: &str) -> bool {
    let data = directory.join("nodes").join(node).join("data");
    fs::read_dir(data).is_ok_and(|mut entries| entries.next().is_some())
}

/// Counts the type of a message, unless the type would need escaping in a schedule.
fn count_type(counts: &mut BTreeMap<String, u64>, body: &[u8]) {
    let Ok(Header { kind, .. }) = serde_json::from_slice(body) else {
        return;
    };
    let is_plain = (1..=MAX_TYPE_LENGTH).contains(&kind.len())
        && kind
            .bytes()
            .all(|byte| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\'));
    let has_room = counts.len() < MAX_TYPES || counts.contains_key(&*kind);
    if is_plain && has_room {
        *counts.entry(kind.into_owned()).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(workload: &str, node: &str) -> Profile {
        let spec = RunSpec::builder(workload)
            .builtin(node)
            .sim(true)
            .time_limit(Duration::from_secs(10))
            .build();
        Profile::measure(&spec, &Harness::default(), false, &mut ()).unwrap()
    }

    #[test]
    fn time_scale_follows_the_election_timeout() {
        for millis in [200, 2000, 12_000] {
            let profile = profile("lin-kv", &format!("raft:election={millis}ms"));
            let ratio = profile.time_scale.as_millis() as f64 / f64::from(millis);
            assert!((0.8..2.0).contains(&ratio), "{millis} ms: {profile:?}");
            assert!(profile.rare_messages().iter().any(|kind| *kind == "vote"));
        }
    }

    #[test]
    fn node_without_timers_has_the_default_scale() {
        let profile = profile("broadcast", "flood");
        assert_eq!(profile.time_scale, Profile::DEFAULT_TIME_SCALE);
        assert!(profile.replies.keys().eq(["broadcast_ok", "read_ok"]));
    }

    #[test]
    fn live_profile_measures_the_recovery_time() {
        let mut spec = RunSpec::builder("broadcast")
            .builtin("flood-retry:retry=1s")
            .time_limit(Duration::from_secs(1))
            .rate(100.0)
            .build();
        spec.agreement = Some(Duration::ZERO);
        let profile = Profile::measure(&spec, &Harness::default(), true, &mut ()).unwrap();
        assert!(!profile.recovery_time.is_zero(), "{profile:?}");
    }

    #[test]
    fn types_that_need_escaping_are_ignored() {
        let mut counts = BTreeMap::new();
        for kind in ["vote", r#"a\"b"#, r"\u001b", ""] {
            count_type(&mut counts, format!(r#"{{"type":"{kind}"}}"#).as_bytes());
        }
        assert!(counts.keys().eq(["vote"]));
    }
}
