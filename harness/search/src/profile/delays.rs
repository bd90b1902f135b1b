//! Extracts the network delays from the user's schedule, so that the runs that profile the nodes
//! can have the same delays. These delays override `--latency`.

use std::time::Duration;

use swelkie_faults::ScheduleSpec;
use swelkie_faults::format::{Document, FaultTable, LinkTable, NetworkTable, Spanned};
use swelkie_spec::{Faults, RunSpec, UsageError};

/// The latencies and bandwidths in the `[network]` table of a schedule, without any of its faults.
///
/// Delays last for a whole run, so they are part of the timing that a profile measures. Message
/// loss is left out, because it would look like an outage.
pub(super) struct Delays(Document);

impl Delays {
    /// Reads the delays in the schedule of `spec`, if it has one.
    pub(super) fn read(spec: &RunSpec) -> Result<Delays, UsageError> {
        let schedule = spec.read_schedule()?;
        let document = schedule.document();
        let Some(network) = &document.network else {
            return Ok(Delays(Document::default()));
        };

        let network = NetworkTable {
            loss: None,
            duplicate: None,
            reorder: None,
            link: network.link.iter().filter_map(link_delays).collect(),
            ..network.clone()
        };
        Ok(Delays(Document {
            network: Some(network),
            groups: document.groups.clone(),
            ..Document::default()
        }))
    }

    /// Returns `true` if the schedule sets the latency of all links between nodes.
    pub(super) fn overrides_latency(&self) -> bool {
        let network = self.0.network.as_ref();
        network.is_some_and(|network| network.latency.is_some())
    }

    /// Returns the mean latency of the slowest link between nodes, or zero if none is set.
    pub(super) fn longest_latency(&self) -> Duration {
        let Some(network) = &self.0.network else {
            return Duration::ZERO;
        };

        let usual = network.latency.map(|usual| usual.mean).unwrap_or_default();
        let mut longest = usual;
        for link in network.link.iter().map(Spanned::get_ref) {
            let latency = link.latency.map_or(usual, |latency| latency.mean);
            let added = link.slow.map(|slow| slow.mean).unwrap_or_default();
            longest = longest.max(latency.saturating_add(added));
        }
        longest
    }

    /// Returns a schedule with the delays and `faults`, or `None` if there are neither.
    pub(super) fn schedule(&self, faults: Vec<FaultTable>) -> Option<Faults> {
        if faults.is_empty() && self.0.network.is_none() {
            return None;
        }

        let document = Document {
            fault: faults,
            ..self.0.clone()
        };
        let schedule = ScheduleSpec::new(document).expect("the faults of a calibration are valid");
        Some(schedule.into())
    }
}

/// Returns the part of a `[[network.link]]` table that delays messages, if there is any.
fn link_delays(link: &Spanned<LinkTable>) -> Option<Spanned<LinkTable>> {
    let link = LinkTable {
        loss: None,
        duplicate: None,
        reorder: None,
        ..link.get_ref().clone()
    };
    let has_delay = link.latency.is_some() || link.slow.is_some() || link.bandwidth.is_some();
    has_delay.then(|| link.into())
}
