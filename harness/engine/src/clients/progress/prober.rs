//! Decides when, and through which node, the [progress phase](super) retries its probes.
//!
//! One operation is in flight at a time, so contention cannot make a probe fail. A *sweep* tries
//! one probe through each node in turn, starting with the node that succeeded last. A probe whose
//! sweep fails goes to the back of the queue.
//!
//! ```text
//!   read key 0: n0 fails, n1 ok ─► read key 1: n1, n2, n0 fail ─ backoff ─► write: n1 ok ─► …
//! ```
//!
//! The timeout counts from the latest success, so that a slow cluster can work through many keys.

use std::collections::VecDeque;
use std::time::Duration;

use swelkie_checkers::MAX_EXAMPLES;
use swelkie_protocol::Time;
use swelkie_workloads::progress::{Probe, ProbeKind};

/// The shortest pause after a failed sweep, until the timeout expires. There are no pauses after
/// that.
const MIN_BACKOFF: Duration = Duration::from_millis(5);
/// The pause after a failed sweep is the time since the latest success, divided by this number.
const BACKOFF_DIVISOR: u32 = 4;

/// The rule for when a [`Prober`] gives up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Persistence {
    /// Give up at the first failure after the timeout. This keeps live runs short.
    UntilTimeout,
    /// Give up once the remaining probes have failed through every node after the timeout, and this
    /// many sweeps have failed in a row. If more than `MAX_EXAMPLES` probes remain, only that many
    /// must have failed.
    Sweeps(u32),
}

impl Persistence {
    /// Requires ten failed sweeps. If each attempt takes long to time out, the timeout alone would
    /// give a cluster that works intermittently only a few chances.
    pub(super) const THOROUGH: Persistence = Persistence::Sweeps(10);
}

/// The next step of the progress phase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Make the next attempt at this time.
    AttemptAt(Time),
    /// Every probe has succeeded.
    Done,
    /// These probes have failed until the timeout.
    GiveUp(Vec<Probe>),
}

/// The probes that have yet to succeed, and the node through which to try the next one.
#[derive(Debug)]
pub(super) struct Prober {
    /// The first probe is the current one.
    pending: VecDeque<Probe>,
    /// The first node is the current one.
    nodes: VecDeque<usize>,
    timeout: Duration,
    persistence: Persistence,
    /// The time of the latest success, or else the start of the phase.
    last_success: Time,
    sweep_start: Time,
    /// The number of attempts that have failed in the current sweep.
    failed_attempts: usize,
    /// The number of sweeps that have failed since the latest success.
    failed_sweeps: u32,
    /// The probes that have failed a sweep that began after the timeout.
    overdue: Vec<Probe>,
}

impl Prober {
    /// Creates a prober that starts at `now`. Neither `probes` nor `nodes` may be empty.
    pub(super) fn new(
        now: Time,
        probes: Vec<Probe>,
        nodes: Vec<usize>,
        timeout: Duration,
        persistence: Persistence,
    ) -> Prober {
        Prober {
            pending: probes.into(),
            nodes: nodes.into(),
            timeout,
            persistence,
            last_success: now,
            sweep_start: now,
            failed_attempts: 0,
            failed_sweeps: 0,
            overdue: Vec::new(),
        }
    }

    /// Returns the probe of the current attempt.
    pub(super) fn probe(&self) -> Probe {
        self.pending[0]
    }

    /// Returns the probes that have not succeeded.
    pub(super) fn pending(&self) -> Vec<Probe> {
        self.pending.iter().copied().collect()
    }

    /// Returns the node of the current attempt.
    pub(super) fn node(&self) -> usize {
        self.nodes[0]
    }

    /// Returns the time at which the timeout expires, unless a probe succeeds before.
    pub(super) fn deadline(&self) -> Time {
        self.last_success + self.timeout
    }

    /// Returns `true` if the latest attempt has completed a sweep that failed.
    pub(super) fn has_just_failed_sweep(&self) -> bool {
        self.failed_sweeps > 0 && self.failed_attempts == 0
    }

    /// Records that the current attempt has succeeded.
    pub(super) fn on_success(&mut self, now: Time) -> Step {
        self.pending.pop_front();
        self.start_over(now)
    }

    /// Records that all probes except for those in `pending` have succeeded in another way.
    pub(super) fn continue_with(&mut self, now: Time, pending: &[Probe]) -> Step {
        self.pending = pending.iter().copied().collect();
        self.start_over(now)
    }

    /// Restarts the timeout after a success.
    fn start_over(&mut self, now: Time) -> Step {
        self.last_success = now;
        self.sweep_start = now;
        self.failed_attempts = 0;
        self.failed_sweeps = 0;
        self.overdue.clear();

        if self.pending.is_empty() {
            Step::Done
        } else {
            Step::AttemptAt(now)
        }
    }

    /// Records that the current attempt has failed, and returns when to try again, or the probes to
    /// report if the prober gives up.
    pub(super) fn on_failure(&mut self, now: Time) -> Step {
        let deadline = self.deadline();
        if self.persistence == Persistence::UntilTimeout && now >= deadline {
            return Step::GiveUp(vec![self.probe()]);
        }

        // Continue the sweep with the next node.
        self.nodes.rotate_left(1);
        self.failed_attempts += 1;
        if self.failed_attempts < self.nodes.len() {
            return Step::AttemptAt(now);
        }

        self.on_failed_sweep(now, deadline)
    }

    /// Records that the current probe has failed through every node, and backs off or gives up.
    fn on_failed_sweep(&mut self, now: Time, deadline: Time) -> Step {
        self.failed_attempts = 0;
        self.failed_sweeps += 1;

        // Each probe that is reported must have failed a whole sweep after the deadline.
        if let Persistence::Sweeps(min_sweeps) = self.persistence
            && self.sweep_start >= deadline
            && self.failed_sweeps >= min_sweeps
        {
            self.overdue.push(self.probe());
            let probes_to_report = self.pending.len().min(MAX_EXAMPLES);
            if self.overdue.len() >= probes_to_report {
                return Step::GiveUp(std::mem::take(&mut self.overdue));
            }
        }
        self.requeue_current_probe();

        // Back off, but not beyond the deadline.
        let backoff = (now.since(self.last_success) / BACKOFF_DIVISOR).max(MIN_BACKOFF);
        self.sweep_start = (now + backoff).min(deadline).max(now);
        Step::AttemptAt(self.sweep_start)
    }

    /// Moves the current probe to the back of the queue.
    ///
    /// If the probe is not a write, a pending write also moves to the front of the queue. Some
    /// systems serve reads only after a write, such as a Raft leader that has yet to commit an
    /// entry of its term.
    fn requeue_current_probe(&mut self) {
        let failed = self.probe();
        self.pending.rotate_left(1);

        if let Some(position) = self
            .pending
            .iter()
            .position(|probe| probe.kind == ProbeKind::Write)
            && failed.kind != ProbeKind::Write
            && !self.overdue.contains(&self.pending[position])
            && let Some(write) = self.pending.remove(position)
        {
            self.pending.push_front(write);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(100);

    fn probe(kind: ProbeKind) -> Probe {
        Probe {
            f: "txn",
            kind,
            description: "a transaction",
        }
    }

    /// Probes `keys` keys and a write on three nodes, each attempt taking `latency`. Returns the
    /// last step and its time.
    fn run(
        keys: u64,
        latency: Duration,
        persistence: Persistence,
        mut works: impl FnMut(Time, ProbeKind, usize) -> bool,
    ) -> (Step, Time) {
        let kinds = (0..keys).map(ProbeKind::ReadKey).chain([ProbeKind::Write]);
        let probes = kinds.map(probe).collect();
        let mut prober = Prober::new(Time::ZERO, probes, vec![0, 1, 2], TIMEOUT, persistence);

        let mut start = Time::ZERO;
        loop {
            let end = start + latency;
            let step = if works(start, prober.probe().kind, prober.node()) {
                prober.on_success(end)
            } else {
                prober.on_failure(end)
            };
            match step {
                Step::AttemptAt(time) => start = time,
                last => return (last, end),
            }
        }
    }

    #[test]
    fn stays_with_the_node_that_works() {
        let latency = Duration::from_secs(1);
        let (step, end) = run(500, latency, Persistence::THOROUGH, |_, _, node| node == 2);
        assert_eq!(step, Step::Done);
        assert_eq!(end, Time::ZERO + latency * 503);
    }

    #[test]
    fn tries_every_node_once_more_at_the_timeout() {
        let deadline = Time::ZERO + TIMEOUT;
        let (step, _) = run(0, Duration::ZERO, Persistence::THOROUGH, |now, _, node| {
            now >= deadline && node == 2
        });
        assert_eq!(step, Step::Done);
    }

    #[test]
    fn reports_only_the_stuck_keys() {
        let stuck = [ProbeKind::ReadKey(3), ProbeKind::ReadKey(7)];
        let (step, end) = run(20, Duration::ZERO, Persistence::THOROUGH, |_, kind, _| {
            !stuck.contains(&kind)
        });

        let Step::GiveUp(failed) = step else {
            panic!("expected a failure, found {step:?}");
        };
        assert_eq!(failed.len(), 2);
        assert!(failed.iter().all(|probe| stuck.contains(&probe.kind)));
        assert!(end >= Time::ZERO + TIMEOUT);
    }

    #[test]
    fn reports_each_probe_of_a_dead_cluster_once() {
        for keys in 0..12 {
            let (step, _) = run(keys, Duration::ZERO, Persistence::THOROUGH, |_, _, _| false);
            let Step::GiveUp(failed) = step else {
                panic!("expected a failure, found {step:?}");
            };
            assert_eq!(failed.len(), (keys as usize + 1).min(MAX_EXAMPLES));
            for (index, probe) in failed.iter().enumerate() {
                assert!(!failed[..index].contains(probe), "{failed:?}");
            }
        }
    }

    #[test]
    fn write_does_not_wait_behind_the_reads_that_need_it() {
        let mut has_written = false;
        let latency = Duration::from_secs(5);
        let (step, _) = run(1000, latency, Persistence::THOROUGH, |_, kind, _| {
            has_written |= kind == ProbeKind::Write;
            has_written
        });
        assert_eq!(step, Step::Done);
    }

    #[test]
    fn live_prober_stops_at_the_timeout() {
        let latency = Duration::from_secs(60);
        let (step, end) = run(5, latency, Persistence::UntilTimeout, |_, _, _| false);
        assert!(matches!(step, Step::GiveUp(_)));
        assert_eq!(end, Time::ZERO + latency * 2);
    }
}
