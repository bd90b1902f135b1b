//! Draws the parameters that are specific to a kind of fault.

use std::ops::Range;
use std::time::Duration;

use swelkie_faults::FaultKind;
use swelkie_faults::format::FaultTable;
use swelkie_network::Latency;
use swelkie_protocol::units::{ByteRate, HumanDuration, Percentage};

use super::{MAX_CLOCK_STEP, ScheduleBuilder};
use crate::swarm::random::{log_uniform, pick, round_time};

// The ranges of the faults' parameters. A name ends with the unit, where a scale is a time scale.
const LOSS_PERCENT: Range<f64> = 12.0..60.0;
const DUPLICATE_PERCENT: Range<f64> = 30.0..100.0;
const REORDER_PERCENT: Range<f64> = 5.0..70.0;
const REORDER_DELAY_SCALES: Range<f64> = 0.2..6.0;
const SLOW_DELAY_SCALES: Range<f64> = 0.6..6.0;
const LATENCY_SCALES: Range<f64> = 0.1..1.0;
const CLOCK_STEP_SCALES: Range<f64> = 2.0..MAX_CLOCK_STEP;
const BANDWIDTH_KB_PER_SECOND: Range<f64> = 1.0..100.0;

impl ScheduleBuilder<'_> {
    /// Draws the parameters that are specific to `kind`.
    pub(super) fn draw_parameters(&mut self, kind: FaultKind, fault: &mut FaultTable) {
        match kind {
            FaultKind::Loss => fault.probability = Some(self.percentage(LOSS_PERCENT)),
            FaultKind::Duplicate => fault.probability = Some(self.percentage(DUPLICATE_PERCENT)),
            FaultKind::Reorder => {
                fault.probability = Some(self.percentage(REORDER_PERCENT));
                fault.delay = Some(Latency::exponential(self.duration(REORDER_DELAY_SCALES)));
            }
            FaultKind::Slow => {
                fault.delay = Some(Latency::constant(self.duration(SLOW_DELAY_SCALES)));
            }
            FaultKind::Latency => {
                fault.latency = Some(Latency::constant(self.duration(LATENCY_SCALES)));
            }
            FaultKind::Bandwidth => fault.bandwidth = Some(self.bandwidth()),
            FaultKind::Clock => self.draw_clock_step(fault),
            FaultKind::Partition
            | FaultKind::OneWay
            | FaultKind::Hold
            | FaultKind::Reset
            | FaultKind::Kill
            | FaultKind::Stop
            | FaultKind::Pause
            | FaultKind::Restart
            | FaultKind::Power
            | FaultKind::DiskError
            | FaultKind::Corrupt
            | FaultKind::Operator => {}
        }
    }

    /// Draws the direction and the size of the step of a clock fault.
    fn draw_clock_step(&mut self, fault: &mut FaultTable) {
        let is_ahead = pick(self.rng, &[true, false]);
        let step = HumanDuration(self.duration(CLOCK_STEP_SCALES));
        if is_ahead {
            fault.ahead = Some(step);
        } else {
            fault.behind = Some(step);
        }
    }

    /// Draws a whole number of kilobytes per second.
    fn bandwidth(&mut self) -> ByteRate {
        let Range { start, end } = BANDWIDTH_KB_PER_SECOND;
        let kilobytes = log_uniform(self.rng, start, end).round_ties_even();
        ByteRate(kilobytes * 1000.0)
    }

    /// Draws a whole percentage.
    fn percentage(&mut self, percent: Range<f64>) -> Percentage {
        Percentage(log_uniform(self.rng, percent.start, percent.end).round_ties_even() / 100.0)
    }

    fn duration(&mut self, scales: Range<f64>) -> Duration {
        round_time(self.time(scales))
    }
}
