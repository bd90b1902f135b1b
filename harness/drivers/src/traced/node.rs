//! The state of a traced node and of its current process.

use swelkie_engine::IncarnationId;
use swelkie_protocol::{Rng, Seed, Time};
use swelkie_tracer::ClosedStreams;

use super::input::InputLog;
use crate::programs::{LineReader, NodeFiles};

/// The state of a node across all of its incarnations.
pub(super) struct TracedNode {
    pub(super) files: NodeFiles,
    /// The number of the current or most recent incarnation.
    pub(super) incarnation: u32,
    pub(super) process: Option<TracedProcess>,
    pub(super) paused: bool,
    pub(super) clock_skew: ClockSkew,
    /// The number of power failures so far.
    pub(super) power_failures: u32,
    /// The random number generator that decides what survives a power failure.
    pub(super) power_rng: Rng,
    /// The random number generator that decides whether the writes that a failed sync should have
    /// made durable are lost.
    pub(super) failed_sync_rng: Rng,
    /// The largest number of refused system calls that an incarnation has coped with.
    pub(super) tolerated_refusals: u64,
}

impl TracedNode {
    pub(super) fn new(files: NodeFiles, run_seed: Seed) -> TracedNode {
        TracedNode {
            power_rng: run_seed.child("power").fork(files.name.as_str()),
            failed_sync_rng: run_seed.child("failed-sync").fork(files.name.as_str()),
            files,
            incarnation: 0,
            process: None,
            paused: false,
            clock_skew: ClockSkew::default(),
            power_failures: 0,
            tolerated_refusals: 0,
        }
    }

    /// Returns the node's process, unless the node is down or paused.
    pub(super) fn active_process(&self) -> Option<&TracedProcess> {
        if self.paused {
            return None;
        }
        self.process.as_ref()
    }
}

/// The combined effect of the clock faults on a node. It outlives the node's processes.
#[derive(Clone, Copy, Default)]
pub(super) struct ClockSkew {
    /// The time by which the wall clock is ahead.
    pub(super) offset_ns: i128,
    /// The amount by which all clocks run fast, in parts per million.
    pub(super) drift_ppm: i64,
    /// The time of the run at which this skew began, in nanoseconds.
    pub(super) since: u64,
    /// The nanoseconds that had passed on the node's clocks by then.
    pub(super) elapsed: u64,
}

impl ClockSkew {
    /// Returns the nanoseconds that have passed on the node's clocks from the start until `now`.
    pub(super) fn elapsed_at(self, now: Time) -> u64 {
        let duration = now.0.saturating_sub(self.since);
        let gain = i128::from(duration) * i128::from(self.drift_ppm) / 1_000_000;
        self.elapsed + duration.saturating_add_signed(gain as i64)
    }
}

/// One incarnation of a node.
pub(super) struct TracedProcess {
    pub(super) id: IncarnationId,
    /// The index that the tracer has assigned to this incarnation.
    pub(super) tracer_index: usize,
    pub(super) input: InputLog,
    pub(super) lines: LineReader,
    pub(super) incomplete_line: IncompleteLine,
    /// The closed streams that were last reported to the engine.
    pub(super) reported_closed: ClosedStreams,
    /// `true` if the process has received input or a signal since it last ran.
    pub(super) woken: bool,
    /// `true` if the harness has sent SIGTERM or SIGKILL. An incomplete line is then not an
    /// anomaly.
    pub(super) signaled: bool,
    /// `true` if the harness has closed stdin, which asks the process to exit.
    pub(super) is_dismissed: bool,
}

impl TracedProcess {
    pub(super) fn new(id: IncarnationId, tracer_index: usize, line_limit: usize) -> TracedProcess {
        TracedProcess {
            id,
            tracer_index,
            input: InputLog::default(),
            lines: LineReader::for_stdout(line_limit),
            incomplete_line: IncompleteLine::None,
            reported_closed: ClosedStreams::default(),
            woken: true,
            signaled: false,
            is_dismissed: false,
        }
    }

    /// Returns the time at which an incomplete line must be reported.
    pub(super) fn incomplete_line_deadline(&self) -> Option<Time> {
        match self.incomplete_line {
            IncompleteLine::DueAt(deadline) => Some(deadline),
            IncompleteLine::None | IncompleteLine::Reported => None,
        }
    }
}

/// The state of a line on stdout that the process has stopped writing.
#[derive(Clone, Copy)]
pub(super) enum IncompleteLine {
    None,
    /// The line is reported at this time, unless the process writes more.
    DueAt(Time),
    Reported,
}
