//! The profile of a node: its timers, message types, disk use and speed of recovery.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use swelkie_engine::Recovery;
use swelkie_protocol::Header;
use swelkie_store::ExitStatus;
use swelkie_store::journal::{Event, InFlight, Lines};
use swelkie_store::regular_file;
use swelkie_workloads::registry as workloads;

use crate::options::{Keep, Options, Target};
use crate::run::{RunError, Watcher};
use crate::shrink::run_trial;

/// The maximum number of message types in a profile.
const MAX_TYPES: usize = 64;
/// The longest recovery that a profile waits for, in time scales.
const MAX_RECOVERY_SCALES: u32 = 600;
/// The same for a live run, whatever the time scale.
pub const MAX_LIVE_RECOVERY: Duration = Duration::from_secs(120);
/// The nanoseconds after a delivery within which a send counts as a reaction to the delivery.
const REACTION_TIME: u64 = 2_000_000;
/// The same for a live run, in which computing and syncing take time.
const LIVE_REACTION_TIME: u64 = 30_000_000;

/// The properties of a node to which a hunt adapts its faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Profile {
    /// The period of the node's timers, such as an election timeout or a gossip interval.
    pub time_scale: Duration,
    /// The time that the nodes took to agree after a partition, or zero if they did not. This
    /// reveals retry timers, which a fault-free run does not.
    pub recovery_time: Duration,
    /// The number of messages of each type that nodes sent to other nodes or services.
    pub peer_messages: BTreeMap<String, u64>,
    /// The number of messages of each type that nodes sent to clients, except during startup.
    pub replies: BTreeMap<String, u64>,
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
            has_peer_traffic: false,
            is_diskless: false,
        }
    }
}

impl Profile {
    /// The time scale of a node whose timers send nothing in a fault-free run.
    pub const DEFAULT_TIME_SCALE: Duration = Duration::from_millis(200);

    /// Executes a run with `options`, but without faults, and returns the profile of its nodes.
    ///
    /// If the run is undecided, for example because no leader was elected in time, it is repeated
    /// once with a longer time limit. If `needs_recovery_time` is set, a further run measures the
    /// recovery time. For live nodes that never recover, that run takes two minutes.
    ///
    /// # Errors
    /// Returns an error if the run cannot be started or its journal cannot be read.
    pub fn measure(
        mut options: Options,
        needs_recovery_time: bool,
        watcher: &mut dyn Watcher,
    ) -> Result<Profile, RunError> {
        let scratch = tempfile::tempdir()?;
        let is_program = matches!(options.target, Target::Binary(_));
        options.store = scratch.path().to_owned();
        (options.keep, options.report, options.journal_messages) = (Keep::All, false, true);
        (options.faults, options.nemesis, options.checker) = (None, Vec::new(), None);
        // A send that waits for the disk would look like the work of a timer.
        options.disk_latency = (is_program && options.sim).then_some(Duration::ZERO);
        options.explore = false;
        let mut report = options.plan()?.run(watcher)?;
        if report.exit_status == ExitStatus::Inconclusive && report.milestones.healed.is_some() {
            options.time_limit *= 6;
            report = options.plan()?.run(watcher)?;
        }
        let directory = report.run.directory.as_deref().unwrap_or(scratch.path());
        let mut profile = match regular_file::open(&directory.join("messages.jsonl")) {
            Ok(journal) => Profile::read(BufReader::new(journal), &options)?,
            // The run recorded no messages, or a node or checker has replaced the journal.
            Err(_) => Profile::default(),
        };
        let has_data = |node| has_entries(&directory.join("nodes").join(node).join("data"));
        profile.is_diskless = is_program && !options.nodes.iter().any(has_data);
        if needs_recovery_time
            && profile.has_peer_traffic
            && report.exit_status == ExitStatus::Success
        {
            profile.recovery_time = measure_recovery(options, profile.time_scale, watcher)?;
        }
        Ok(profile)
    }

    /// Returns the types that are at least 25 times rarer than the most common one. Such messages
    /// usually change the state of the cluster, as a vote does.
    #[must_use]
    pub fn rare_messages(&self) -> Vec<&String> {
        let most_common = self.peer_messages.values().copied().max().unwrap_or(0);
        let types = self.peer_messages.iter();
        let rare = types.filter(|(_, count)| **count * 25 <= most_common);
        rare.map(|(kind, _)| kind).collect()
    }

    /// Derives the time scale and the message types from a journal.
    ///
    /// A send that does not directly follow a delivery is attributed to a timer. The time scale is
    /// the time from a node's `init_ok` to the first such send, or the median interval between
    /// those of one node, whichever is longer.
    fn read(journal: impl BufRead, options: &Options) -> io::Result<Profile> {
        let nodes = &options.nodes;
        let (reaction_time, min_millis) = match options.sim {
            true => (REACTION_TIME, 50),
            // The operating system delays processes by more than a short time scale allows for.
            false => (LIVE_REACTION_TIME, 200),
        };
        let index = |name: &str| nodes.iter().position(|node| node == name);
        let mut profile = Profile::default();
        let mut recipients = InFlight::default();
        let mut last_activity = vec![0; nodes.len()];
        let mut first_send = vec![None; nodes.len()];
        let mut last_timer = vec![None; nodes.len()];
        let (mut first_timer, mut intervals) = (None, Vec::new());
        let mut lines = Lines::new(journal);
        while let Some(line) = lines.read()? {
            let Some(record) = line.record() else {
                continue;
            };
            match (&record.event, recipients.update(&record).copied()) {
                (Event::Deliver(_), Some(node)) => last_activity[node] = record.time,
                (Event::Send(message), _) => {
                    if let Some(node) = index(&message.dest) {
                        recipients.send(record.id, node);
                    }
                    let Some(node) = index(&message.src) else {
                        continue;
                    };
                    let started = *first_send[node].get_or_insert(record.time);
                    let body = message.body.unwrap_or_default();
                    if index(&message.dest).is_none() && is_client(&message.dest) {
                        count_type(&mut profile.replies, body);
                        continue;
                    }
                    count_type(&mut profile.peer_messages, body);
                    profile.has_peer_traffic |= index(&message.dest).is_some_and(|to| to != node);
                    if record.time > last_activity[node].max(started) + reaction_time {
                        first_timer.get_or_insert(record.time - started);
                        let previous = last_timer[node].replace(record.time);
                        intervals.extend(previous.map(|previous| record.time - previous));
                    }
                    last_activity[node] = record.time;
                }
                _ => {}
            }
        }
        (profile.replies).retain(|kind, _| !matches!(&**kind, "init_ok" | "topology_ok"));
        intervals.sort_unstable();
        if let Some(nanos) = first_timer.max(intervals.get(intervals.len() / 2).copied()) {
            profile.time_scale =
                Duration::from_millis((nanos / 1_000_000).clamp(min_millis, 10_000));
        }
        Ok(profile)
    }
}

/// Isolates one node during all operations, and returns the time until the final reads agree.
fn measure_recovery(
    mut options: Options,
    time_scale: Duration,
    watcher: &mut dyn Watcher,
) -> Result<Duration, RunError> {
    let workload = workloads::build(&options.workload, &workloads::Options::default());
    if !workload.is_ok_and(|workload| workload.final_invocation(0, 0).is_some()) {
        return Ok(Duration::ZERO);
    }
    options.time_limit /= 4;
    options.recovery = Recovery {
        timeout: match options.sim {
            true => time_scale * MAX_RECOVERY_SCALES,
            false => MAX_LIVE_RECOVERY,
        },
        fixed: false,
    };
    let schedule = r#"fault = [{ kind = "partition", targets = "one" }]"#;
    let milestones = run_trial(options, Some(schedule), watcher)?.milestones;
    let times = milestones.recovered.zip(milestones.healed);
    Ok(times.map_or(Duration::ZERO, |(recovered, healed)| {
        recovered.since(healed)
    }))
}

fn is_client(name: &str) -> bool {
    let number = name.strip_prefix('c');
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

fn has_entries(directory: &Path) -> bool {
    fs::read_dir(directory).is_ok_and(|mut entries| entries.next().is_some())
}

/// Counts the type of a message, unless the type would need escaping in a schedule.
fn count_type(counts: &mut BTreeMap<String, u64>, body: &[u8]) {
    let Ok(Header { kind, .. }) = serde_json::from_slice(body) else {
        return;
    };
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\\');
    let has_room = counts.len() < MAX_TYPES || counts.contains_key(&*kind);
    if has_room && (1..=64).contains(&kind.len()) && kind.bytes().all(is_plain) {
        *counts.entry(kind.into_owned()).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use swelkie_engine::Rate;

    use super::*;

    fn profile(workload: &str, node: &str) -> Profile {
        let mut options = Options::new(workload, Target::Builtin(node.to_owned()));
        (options.sim, options.time_limit) = (true, Duration::from_secs(10));
        Profile::measure(options, false, &mut ()).unwrap()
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
        let node = Target::Builtin("flood-retry:retry=1s".to_owned());
        let mut options = Options::new("broadcast", node);
        (options.time_limit, options.rate) = (Duration::from_secs(1), Rate::PerSecond(100.0));
        options.agreement = Some(Duration::ZERO);
        let profile = Profile::measure(options, true, &mut ()).unwrap();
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
