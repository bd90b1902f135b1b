//! Measures how a cluster behaves before a hunt: its timing, message types, disk use and speed of
//! recovery. The hunt adapts its runs to the result, which is called the *profile*.
//!
//! ```text
//!   run without faults ───────► timers, messages, startup time, disk use ─┐
//!   run that pauses each node ─► failover time, retry timers, messages ───┼─► Profile
//!   run that builds a backlog ─► recovery time ───────────────────────────┘
//! ```
//!
//! These calibration runs have a fixed seed, and the profile never changes afterwards. Learning
//! from the runs of the search would make the meaning of a seed depend on `--jobs` and `--shard`.

mod calibration;
mod delays;
mod journal;
mod kinds;
mod logs;
mod outage;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use swelkie_faults::Request;
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::{ExitStatus, RunError, Watcher};
use tracing::info;

use self::calibration::{Baseline, Calibration, PauseResults};
use self::delays::Delays;
use self::journal::{Traffic, regular_period};
use self::kinds::TagOffsets;
use crate::runner::Runner;

pub(super) use calibration::{BACKLOG_OPERATIONS, FailedRun, MAX_LIVE_RECOVERY};
pub(super) use kinds::MessageKind;

/// A type of message is rare if the most common type is at least this many times as frequent.
const RARITY: u64 = 25;

const MIN_TIME_SCALE: Duration = Duration::from_millis(50);
/// The minimum time scale of live nodes. With a shorter one, the delays of the operating system's
/// scheduler would disturb the runs.
const MIN_LIVE_TIME_SCALE: Duration = Duration::from_millis(200);
const MAX_TIME_SCALE: Duration = Duration::from_secs(10);

/// The number of heartbeats that a timeout typically spans.
const PERIODS_PER_TIMEOUT: u32 = 4;
/// The typical share of a failover that passes until the failure is detected.
const DETECTION_SHARE: f64 = 0.7;
/// The first timer is taken for the election timeout only if it is within this factor of the
/// measured failover time.
const ELECTION_TOLERANCE: u32 = 3;
/// The number of intervals that it takes to tell a timer from coincidences.
const MIN_TIMER_INTERVALS: usize = 8;

/// The properties of a node to which a hunt adapts its runs.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Profile {
    /// The time in which the cluster reacts to a fault, such as an election timeout or a gossip
    /// interval.
    pub time_scale: Duration,
    /// The time within which nodes may expect to hear from each other, estimated as a few periods
    /// of their timers. It is shorter than the time scale if a failover takes many heartbeats.
    pub message_scale: Duration,
    /// The median time of an operation, but at most the time scale.
    pub response_time: Duration,
    /// The mean latency of the calibration runs, or `None` if the user's schedule sets the latency.
    pub latency: Option<Duration>,
    /// The period of the slowest timer that sends regularly, or zero. Timeouts may be multiples of it.
    pub longest_period: Duration,
    /// The mean latency of the slowest link in the user's schedule, or zero if it sets none.
    pub scheduled_latency: Duration,
    /// The latest start of a required fault in the user's schedule, or zero.
    pub last_scheduled_fault: Duration,
    /// `true` if the user's schedule overrides `--latency`.
    pub overrides_latency: bool,
    /// The time from the first operation until the cluster serves its clients.
    pub startup_time: Duration,
    /// `true` if the loss of a node interrupts the service for a while, as that of a leader does.
    pub has_failover: bool,
    /// `true` if many requests are refused without any fault, as followers refuse them.
    pub rejects_requests: bool,
    /// `true` if messages grow with the number of operations, so that a run's cost is quadratic.
    pub has_growing_messages: bool,
    /// The time that the nodes took to agree after an outage that lasted for
    /// [`BACKLOG_OPERATIONS`] operations, or zero if they did not agree or it was not measured.
    /// This reveals slow retries and small batches.
    pub recovery_time: Duration,
    /// The number of messages of each type that nodes sent to other nodes or services in a run
    /// without faults. It is zero for a type that appeared only under faults.
    pub peer_messages: BTreeMap<MessageKind, u64>,
    /// The role of each type of message that a node sent to another node.
    pub roles: BTreeMap<MessageKind, MessageRole>,
    /// The number of messages of each type that nodes sent to clients, except during startup.
    pub replies: BTreeMap<MessageKind, u64>,
    /// The names of the services that nodes have used.
    pub services: BTreeSet<String>,
    /// `true` if any node sent a message to another node.
    pub has_peer_traffic: bool,
    /// `true` if the nodes have TCP connections to each other.
    pub has_connections: bool,
    /// `true` if the nodes exchange JSON messages or UDP datagrams, which can arrive twice.
    pub has_datagrams: bool,
    /// `true` if the nodes are programs, and left their data directories empty.
    pub is_diskless: bool,
    /// The operator actions that the nodes list.
    pub actions: Vec<Request>,
    /// `true` if the nodes send each other data through sockets.
    pub uses_sockets: bool,
    /// A regular expression for each kind of line that the nodes log rarely.
    pub rare_logs: Vec<String>,
    pub cost: Cost,
    /// `true` if the run without faults was valid.
    pub is_valid: bool,
    /// The first calibration run that has violated safety.
    pub failed_run: Option<FailedRun>,
}

/// The cost of a run without faults, in [events](swelkie_engine::EventCount).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Cost {
    pub total: u64,
    pub startup: u64,
    /// The number of events in each second after the startup.
    pub per_second: u64,
}

/// The part that a type of message plays in an exchange between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum MessageRole {
    /// Any message that is not a response.
    Request,
    /// An immediate answer to the recipient, such as a vote or an acknowledgment.
    Response,
}

/// The profile of a node that has shown no timers and no messages.
impl Default for Profile {
    fn default() -> Profile {
        Profile {
            time_scale: Profile::DEFAULT_TIME_SCALE,
            message_scale: Profile::DEFAULT_TIME_SCALE,
            response_time: Duration::ZERO,
            latency: None,
            longest_period: Duration::ZERO,
            scheduled_latency: Duration::ZERO,
            last_scheduled_fault: Duration::ZERO,
            overrides_latency: false,
            startup_time: Duration::ZERO,
            has_failover: false,
            rejects_requests: false,
            has_growing_messages: false,
            recovery_time: Duration::ZERO,
            peer_messages: BTreeMap::new(),
            roles: BTreeMap::new(),
            replies: BTreeMap::new(),
            services: BTreeSet::new(),
            has_peer_traffic: false,
            has_connections: false,
            has_datagrams: false,
            is_diskless: false,
            actions: Vec::new(),
            uses_sockets: false,
            rare_logs: Vec::new(),
            cost: Cost::default(),
            is_valid: false,
            failed_run: None,
        }
    }
}

impl Profile {
    /// Returns `true` if a crash loses all that a node knows, as it has no state in a service either.
    pub(super) fn stores_nothing(&self) -> bool {
        self.is_diskless && self.services.is_empty()
    }

    /// Returns the unit in which the clients' waits are measured: the message scale or the response
    /// time, whichever is longer. The message scale itself leaves out the response time, because
    /// slow operations say nothing about the latency that nodes tolerate.
    pub(super) fn operation_scale(&self) -> Duration {
        self.message_scale.max(self.response_time)
    }

    /// The time scale of a node that shows no timers and no failover.
    pub(super) const DEFAULT_TIME_SCALE: Duration = Duration::from_millis(200);

    /// Returns the profile that is known before any run, from the user's options in `given`.
    ///
    /// # Errors
    /// Returns an error if the user's schedule cannot be read.
    pub(super) fn unmeasured(given: &RunSpec) -> Result<Profile, UsageError> {
        let delays = Delays::read(given)?;
        Ok(Profile {
            last_scheduled_fault: given.read_schedule()?.last_start(),
            scheduled_latency: delays.longest_latency(),
            overrides_latency: delays.overrides_latency(),
            ..Profile::default()
        })
    }

    /// Executes the calibration runs, and returns the profile of their nodes.
    ///
    /// `given` has the user's options, and `first_run` is a fault-free run with a light load, which
    /// adds drawn options to them. If `given` does not set `recovery`, this function waits up to
    /// [`MAX_LIVE_RECOVERY`] for live nodes to recover.
    ///
    /// # Errors
    /// Returns an error if a run cannot be started or its records cannot be read.
    pub(super) fn measure(
        given: &RunSpec,
        first_run: &RunSpec,
        runner: &dyn Runner,
        watcher: &mut dyn Watcher,
    ) -> Result<Profile, RunError> {
        let mut calibration = Calibration::new(given, first_run, runner, watcher)?;
        let mut baseline = calibration.run_baseline()?;
        let mut timing = Timing::new(&baseline);
        let mut profile = Profile {
            startup_time: baseline.startup_time,
            is_diskless: baseline.is_diskless,
            rejects_requests: baseline.rejects_requests,
            cost: baseline.cost,
            latency: first_run.latency,
            is_valid: baseline.exit_status == ExitStatus::Success,
            ..Profile::unmeasured(given)?
        };

        // Live runs cost real time, so skip the run with pauses for live nodes that have sent each
        // other nothing.
        let is_cluster = first_run.nodes().len() > 1;
        let may_cooperate = first_run.sim() || baseline.traffic.has_peer_traffic;
        let mut pause_results = PauseResults::default();
        if is_cluster && may_cooperate && baseline.is_working {
            pause_results =
                calibration.run_pauses(&baseline, timing.longest_expected_failover())?;
            if let Some(traffic) = pause_results.traffic.last() {
                timing.add_retry_timers(traffic);
            }
            timing.failover = pause_results.failover;
        }

        // Infer where socket data has its type (its tag) from the run that pauses each node,
        // because that run has the most kinds of traffic.
        let varied = pause_results.traffic.first().unwrap_or(&baseline.traffic);
        let offsets = TagOffsets::infer(varied.segments.iter());
        profile.uses_sockets = !varied.segments.is_empty();
        baseline.traffic.classify(&offsets);
        profile.add_usual_traffic(&baseline.traffic);
        for traffic in &mut pause_results.traffic {
            traffic.classify(&offsets);
            profile.add_fault_traffic(traffic);
        }
        profile.rare_logs = Vec::from_iter(pause_results.rare_logs);

        let min_scale = if first_run.sim() {
            MIN_TIME_SCALE
        } else {
            MIN_LIVE_TIME_SCALE
        };
        profile.time_scale = whole_millis(timing.time_scale()).clamp(min_scale, MAX_TIME_SCALE);
        profile.message_scale =
            whole_millis(timing.message_scale()).clamp(min_scale, profile.time_scale);
        profile.response_time = whole_millis(timing.response).min(profile.time_scale);
        profile.has_failover = timing.failover.is_some();

        let shares_state = profile.has_peer_traffic || !profile.peer_messages.is_empty();
        if given.recovery.is_none() && is_cluster && shares_state && profile.is_valid {
            profile.recovery_time = calibration.measure_recovery(&profile)?;
        }

        info!(?profile, "profiling finished");
        profile.failed_run = calibration.failed_run;
        Ok(profile)
    }

    /// Adds the messages of a run without faults.
    fn add_usual_traffic(&mut self, traffic: &Traffic) {
        self.peer_messages.clone_from(&traffic.peer_messages);
        self.replies.clone_from(&traffic.replies);
        self.services.clone_from(&traffic.services);
        self.actions.clone_from(&traffic.actions);
        self.roles = traffic.roles();
        self.longest_period = traffic.longest_period();
        self.has_growing_messages = traffic.has_growing_messages();
        self.has_peer_traffic = traffic.has_peer_traffic;
        self.has_connections = traffic.has_connections;
        self.has_datagrams = traffic.has_datagrams;
    }

    /// Adds the types of message that only a run with faults has shown.
    fn add_fault_traffic(&mut self, traffic: &Traffic) {
        for kind in traffic.peer_messages.keys() {
            self.peer_messages.entry(kind.clone()).or_default();
        }
        for (kind, role) in traffic.roles() {
            self.roles.entry(kind).or_insert(role);
        }
        self.services.extend(traffic.services.iter().cloned());
        self.has_peer_traffic |= traffic.has_peer_traffic;
        self.has_connections |= traffic.has_connections;
        self.has_datagrams |= traffic.has_datagrams;
    }

    /// Returns the types that are much rarer than the most common one, or that appear only under
    /// faults. Such messages usually change the state of the cluster, as a vote does.
    pub(super) fn rare_messages(&self) -> Vec<&MessageKind> {
        let most_common = self.peer_messages.values().copied().max().unwrap_or(0);
        self.peer_messages
            .iter()
            .filter(|(_, count)| **count * RARITY <= most_common)
            .map(|(kind, _)| kind)
            .collect()
    }

    /// Returns the types of the requests between nodes. The list is empty if the nodes send each
    /// other no responses at all.
    pub(super) fn requests(&self) -> Vec<&MessageKind> {
        if !self
            .roles
            .values()
            .any(|role| *role == MessageRole::Response)
        {
            return Vec::new();
        }
        let requests = self
            .roles
            .iter()
            .filter(|(_, role)| **role == MessageRole::Request);
        requests.map(|(kind, _)| kind).collect()
    }

    /// Returns `true` if a node answers most requests without sending any other message.
    pub(super) fn has_local_operations(&self) -> bool {
        let messages: u64 = self.peer_messages.values().sum();
        let replies: u64 = self.replies.values().sum();
        !self.has_peer_traffic && !self.has_failover && 2 * messages < replies
    }
}

/// The observed times from which the scales of a profile follow.
#[derive(Debug, Default)]
struct Timing {
    /// The period of the timers that send messages.
    period: Option<Duration>,
    /// `true` if those timers send regularly without faults.
    is_regular: bool,
    /// The time until the first timer fired, if the cluster did not serve its clients at once. This
    /// is usually an election timeout.
    election: Option<Duration>,
    startup: Duration,
    /// The median time of an operation.
    response: Duration,
    /// The time for which the loss of a node interrupts the service.
    failover: Option<Duration>,
}

impl Timing {
    fn new(baseline: &Baseline) -> Timing {
        let traffic = &baseline.traffic;
        let has_waited = !baseline.startup_time.is_zero() || baseline.response_times.is_empty();
        Timing {
            period: median(&traffic.timer_intervals).or(traffic.first_timer),
            is_regular: regular_period(&traffic.timer_intervals).is_some(),
            election: traffic.first_timer.filter(|_| has_waited),
            startup: baseline.startup_time,
            response: median(&baseline.response_times).unwrap_or_default(),
            failover: None,
        }
    }

    /// Returns the time within which a cluster with these timers usually fails over.
    fn longest_expected_failover(&self) -> Duration {
        let period = self.period.unwrap_or_default();
        let period = period.clamp(Profile::DEFAULT_TIME_SCALE, MAX_TIME_SCALE);
        let startup = self.startup.max(self.election.unwrap_or_default());
        (period * 15).max(startup * 4)
    }

    /// Corrects the period with the timers of a run in which messages went unanswered.
    ///
    /// Without faults, a retry timer rarely has anything to send, so its period seems much too
    /// long. With faults, a node that has one timer per message seems to have a much too short
    /// period, so the corrected period has a lower limit.
    fn add_retry_timers(&mut self, traffic: &Traffic) {
        if !self.is_regular
            && traffic.timer_intervals.len() >= MIN_TIMER_INTERVALS
            && let Some(interval) = median(&traffic.timer_intervals)
        {
            let retry = interval.max(Profile::DEFAULT_TIME_SCALE);
            self.period = Some(self.period.map_or(retry, |period| period.min(retry)));
        }
    }

    /// Returns the time that the nodes take to notice a failure, if there is any evidence of it.
    fn detection_time(&self) -> Option<Duration> {
        let Some(failover) = self.failover else {
            return self.election;
        };

        // Prefer the first timer, which is more precise than the outage that clients see, but only
        // if it is close to the measured failover time.
        let plausible = failover / ELECTION_TOLERANCE..failover * ELECTION_TOLERANCE;
        let election = self.election.filter(|time| plausible.contains(time));
        Some(election.unwrap_or(failover.mul_f64(DETECTION_SHARE)))
    }

    fn time_scale(&self) -> Duration {
        let timers = self.period.max(self.detection_time());
        timers
            .unwrap_or(Profile::DEFAULT_TIME_SCALE)
            .max(self.response)
    }

    /// Returns the message scale, before it is limited to the time scale.
    fn message_scale(&self) -> Duration {
        let timeout = self.period.unwrap_or_default() * PERIODS_PER_TIMEOUT;
        timeout.max(Profile::DEFAULT_TIME_SCALE)
    }
}

/// Returns the middle of `times`, or the shorter of the two in the middle.
fn median(times: &[Duration]) -> Option<Duration> {
    let mut sorted = times.to_vec();
    sorted.sort_unstable();
    sorted.get(times.len().checked_sub(1)? / 2).copied()
}

fn whole_millis(time: Duration) -> Duration {
    Duration::new(time.as_secs(), time.subsec_millis() * 1_000_000)
}
