//! Checks that the broadcasts of a trial overlap with its faults. Otherwise, a strategy could look
//! reliable under faults that hardly any of its values have met.

use std::time::Duration;

use crate::cell::{Cell, CellError, ScheduleFile};

/// At least one in this many broadcasts must come at or after the start of each fault.
const ONE_IN: u32 = 10;

/// The number of broadcasts to suggest, and how many of them cover the schedule. The others show
/// what happens after the faults.
pub(crate) const SUGGESTED_BROADCASTS: u32 = 60;
const COVERING_BROADCASTS: u32 = 50;

/// The time that a fault takes up, including its repeats, or that the random faults do.
struct Window {
    start: Duration,
    /// `None` if the fault never ends, or recurs until the last broadcast.
    end: Option<Duration>,
}

impl ScheduleFile {
    /// Returns the windows as they are written. A resolved schedule would lack the faults that start
    /// too late to happen.
    fn windows(&self) -> Vec<Window> {
        let document = self.spec.document();
        let mut windows = Vec::new();
        for table in &document.fault {
            let start = table
                .at
                .as_ref()
                .map_or(Duration::ZERO, |at| at.get_ref().0);
            let last_start = match (&table.every, &table.times) {
                (None, _) => Some(start),
                (Some(every), Some(times)) => {
                    let span = every.get_ref().0.checked_mul(times.get_ref().get() - 1);
                    span.and_then(|span| start.checked_add(span))
                }
                (Some(_), None) => None,
            };
            let duration = if table.kind.get_ref().is_instantaneous() {
                Some(Duration::ZERO)
            } else {
                table.duration.as_ref().map(|time| time.get_ref().0)
            };
            let end = last_start
                .zip(duration)
                .and_then(|(last_start, duration)| last_start.checked_add(duration));
            windows.push(Window { start, end });
        }

        if let Some(random) = &document.random {
            windows.push(Window {
                start: random.at.unwrap_or_default().0,
                end: random.until.as_ref().map(|time| time.get_ref().0),
            });
        }
        windows
    }
}

impl Cell {
    /// Checks that no fault is over before the first broadcast, and that a tenth of the broadcasts
    /// come at or after the start of each fault.
    pub(crate) fn check_overlap(&self) -> Result<(), CellError> {
        let Some(file) = &self.faults else {
            return Ok(());
        };
        let first = self.start;
        let last = first + self.every * (self.broadcasts - 1);
        // The broadcasts come at random times. On average, a tenth of them fall in this much time.
        let tail = self.every * self.broadcasts / ONE_IN;

        for Window { start, end } in file.windows() {
            let file = file.name.clone();
            if start > first && start + tail > last {
                return Err(CellError::FaultTooLate { file, start, last });
            }
            if let Some(end) = end
                && start < first
                && end <= first
            {
                return Err(CellError::FaultTooEarly { file, end, first });
            }
        }
        Ok(())
    }

    /// Returns an `every` with which [`SUGGESTED_BROADCASTS`], from time zero on, cover all faults.
    pub(crate) fn suggested_interval(&self) -> Duration {
        let mut span = Duration::ZERO;
        if let Some(file) = &self.faults {
            for Window { start, end } in file.windows() {
                // A fault that outlasts the trial has no end to cover. It gets half of the values.
                let end = end.filter(|&end| end < self.horizon).unwrap_or_default();
                span = span.max(end).max(2 * start);
            }
            // Cover about three periods of a fault that recurs, so that a trial has several of them.
            for period in file.first_periods() {
                span = span.max(period.end * 5 / 2);
            }
        }
        let millis = (span / COVERING_BROADCASTS).as_nanos().div_ceil(1_000_000);
        Duration::from_millis(millis.max(1) as u64)
    }
}
