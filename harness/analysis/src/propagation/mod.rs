//! Reconstructs how values propagated from the contents of messages.
//!
//! This module finds the messages that delivered each value. When a node *had* the value is decided
//! in `check::times`, from these deliveries and from the reads. The journal is streamed after the
//! run. Memory use is linear in the number of messages in flight and in values × nodes.
//!
//! ```text
//!   messages.jsonl ─► bodies ─► values ─┬─► first deliveries ─► hops
//!                                       └─► traces of selected values ─► Path
//! ```
//!
//! The result is exact for built-in nodes, whose message formats are known. For other programs, an
//! extra pass infers from causality which fields contain values (see `inference`), and the
//! result is marked as inexact. A message is attributed to its actual sender, regardless of its
//! `src` field.
//!
//! The checker decides which nodes have a value, and the reads overrule the messages. If a node lost
//! a value and got it again, the metrics count the later delivery, and a [`Path`] shows one for each
//! incarnation. If the reads do not fit the messages, the result has a [`RouteDoubt`], and neither
//! hops nor paths. It still has bounds on the deliveries, unless values also travel unseen.

mod archive;
mod arrivals;
mod bodies;
mod breakdown;
mod deliveries;
mod endpoints;
mod inference;
mod manifest;
mod path;
mod reader;
pub(crate) mod reads;
#[cfg(test)]
mod tests;
mod trace;
mod values;

use std::borrow::Cow;
use std::io::{self, BufRead};

use swelkie_checkers::set::{Presence, Whereabouts};
use swelkie_checkers::{Anomaly, AnomalyKind, History, Metrics, Nanos, ValueId, Verdict};
use swelkie_protocol::NodeId;
use swelkie_store::report::{RouteDoubt, ValueSource};

pub(crate) use arrivals::MAX_HANDLING_TIME;
use arrivals::{Arrivals, MessageCounts};
pub(crate) use deliveries::Window;
use endpoints::Endpoints;
pub(crate) use endpoints::Links;
use trace::Traces;

pub use archive::StoredValues;
pub use manifest::Manifest;
pub use path::{Arrival, EndpointState, Hop, Path};
pub use trace::{Attempts, DropGroup, Loss};
pub use values::{AddTimes, AddedValues};

/// The parameters of a propagation analysis.
#[derive(Clone, Copy, Debug)]
pub struct Query<'a> {
    /// The client history, which provides the nodes, the added values and the reads.
    pub history: &'a History,
    /// The names of the services that were available to nodes.
    pub services: &'a [&'a str],
    /// `true` if every node is built in, so that the message formats are known.
    pub builtin: bool,
    /// The values whose paths are traced.
    pub selection: Selection<'a>,
    /// The result of an earlier analysis of the same journal, which saves the inference.
    pub source: Option<&'a ValueSource>,
}

/// The values to trace for [`Propagation::paths`] and for explanations.
#[derive(Clone, Copy, Debug)]
pub enum Selection<'a> {
    /// The values that the verdict reports as missing, up to a memory limit.
    Missing(&'a Verdict),
    /// The given values, as JSON text.
    Values(&'a [&'a str]),
    /// All values. This takes a few hundred bytes per value and node.
    All,
    /// The given values, as JSON text. Also records each of their drops ([`Path::losses`]) and the
    /// contents of every message ([`Propagation::manifest`]).
    Detailed(&'a [&'a str]),
}

/// The size of the largest journal that is analyzed while the user waits for a run, in bytes.
pub const MAX_JOURNAL_BYTES: u64 = 256 << 20;

/// The remark that ends a statement about message contents, if their inference was ambiguous.
pub(crate) const INFERRED_CAVEAT: &str = " (message contents are inferred)";

/// The result of a propagation analysis.
pub struct Propagation {
    source: ValueSource,
    warnings: Vec<String>,
    skipped: bool,
    doubt: Option<RouteDoubt>,
    added: AddedValues,
    arrivals: Arrivals,
    message_counts: MessageCounts,
    traces: Traces,
    endpoints: Endpoints,
    manifest: Option<Manifest>,
    all_losses: bool,
    longest_hold: Option<Nanos>,
}

impl Propagation {
    /// Analyzes a journal.
    ///
    /// `open` must return the journal from its start. It is called twice if fields are inferred.
    /// A truncated last line is ignored, and other malformed lines produce a warning.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be opened or read.
    pub fn read<'a>(
        query: &Query,
        open: &dyn Fn() -> io::Result<Box<dyn BufRead + 'a>>,
    ) -> io::Result<Propagation> {
        reader::read(query, open)
    }

    /// Returns the result for a journal that is not analyzed, because it has more than `limit` bytes
    /// apart from the replies to clients.
    #[must_use]
    pub fn too_large(query: &Query, limit: u64) -> Propagation {
        let reason = format!(
            "the messages take more than {} MiB; try a lower --time-limit or --rate",
            limit >> 20
        );
        reader::skipped(query, &reason)
    }

    /// Returns the message fields that values were extracted from.
    #[must_use]
    pub fn source(&self) -> ValueSource {
        self.source.clone()
    }

    /// Returns `true` if the journal could not be analyzed, in which case there are no metrics or
    /// paths. [`Propagation::warnings`] gives the reason.
    #[must_use]
    pub fn is_skipped(&self) -> bool {
        self.skipped
    }

    /// Returns `true` if the inference may have mistaken a field for a carrier of values, or missed one.
    #[must_use]
    pub fn is_ambiguous(&self) -> bool {
        self.source.ambiguous
    }

    /// Returns the reason why the reads rule out the analysis, which then counts as skipped.
    #[must_use]
    pub fn doubt(&self) -> Option<RouteDoubt> {
        self.doubt
    }

    /// Returns the time from the invocation of its add until messages had delivered `value` to all
    /// recipients. Returns `None` unless the checker found it present on all of them.
    #[must_use]
    pub fn time_to_deliver(&self, value: ValueId, whereabouts: &Whereabouts) -> Option<Nanos> {
        let mut last = None;
        for node in whereabouts.recipients(value) {
            if whereabouts.get(value, node) != Presence::Present {
                return None;
            }
            last = last.max(Some(self.first_arrival(value, node)?));
        }
        Some(last?.saturating_sub(self.added.add_times(value)?.invoked))
    }

    /// Returns caveats about the analysis.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Sets the metrics of the paths, under `<workload>.propagation`.
    ///
    /// - `redundant-deliveries` is the mean number of deliveries per value to a node that already
    ///   had it.
    /// - `hops` is the length of the path to a node, which is 0 if a client sent the value there.
    ///
    /// A value has reached a node only if it is present there according to `whereabouts`.
    pub(crate) fn set_metrics(
        &self,
        whereabouts: &Whereabouts,
        workload: &str,
        metrics: &mut Metrics,
    ) {
        if !self.skipped {
            self.arrivals
                .set_metrics(whereabouts, &self.added, workload, metrics);
        }
    }

    /// Returns `true` if [`Propagation::windows`] is available.
    pub(crate) fn has_deliveries(&self) -> bool {
        !self.arrivals.is_empty()
    }

    /// Returns `true` if no message can have brought a value to a node unnoticed.
    pub(crate) fn has_all_deliveries(&self) -> bool {
        self.arrivals.has_redundant_deliveries()
    }

    /// Returns a window for each process of `node` to which a message may have delivered `value`.
    pub(crate) fn windows(&self, value: ValueId, node: usize) -> Cow<'_, [Window]> {
        self.arrivals.windows(value, node)
    }

    /// Returns `true` unless [`Path::losses`] was truncated because there were too many drops.
    #[must_use]
    pub fn has_all_losses(&self) -> bool {
        self.all_losses
    }

    /// Returns the contents of each message, if [`Selection::Detailed`] was requested.
    #[must_use]
    pub fn manifest(&self) -> Option<&Manifest> {
        self.manifest.as_ref()
    }

    /// Returns the nodes followed by the services. [`Path::endpoints`] has the same order.
    #[must_use]
    pub fn endpoints(&self) -> &[NodeId] {
        &self.endpoints.names
    }

    /// Returns the start time of each incarnation of an endpoint.
    pub(crate) fn incarnations(&self, endpoint: usize) -> &[Nanos] {
        &self.endpoints.incarnations[endpoint]
    }

    /// Returns the endpoints from which one of `links` leads to `endpoint`.
    pub(crate) fn upstream(&self, endpoint: usize, links: Links) -> impl Iterator<Item = usize> {
        self.endpoints
            .upstream(endpoint as u32, links)
            .map(|peer| peer as usize)
    }

    /// Returns the longest time from the arrival of a value at an endpoint until that endpoint sent
    /// the value to one that lacked it. Returns `None` if no value was ever passed on.
    pub(crate) fn longest_hold(&self) -> Option<Nanos> {
        self.longest_hold
    }

    /// Returns the latest time at which any value first reached any node or service.
    pub(crate) fn last_arrival(&self) -> Option<Nanos> {
        self.arrivals.last_arrival()
    }

    /// Returns the time at which a value first reached a node, if it did.
    #[must_use]
    pub fn first_arrival(&self, value: ValueId, node: usize) -> Option<Nanos> {
        if self.skipped || value as usize >= self.added.id_bound() {
            return None;
        }
        self.arrivals.first_arrival(value, node)
    }
}

/// Returns `true` if the anomaly reports a value that is missing on a node.
pub(crate) fn is_missing_value(anomaly: &Anomaly) -> bool {
    matches!(
        anomaly.kind,
        AnomalyKind::Lost | AnomalyKind::Partial | AnomalyKind::Vanished
    )
}
