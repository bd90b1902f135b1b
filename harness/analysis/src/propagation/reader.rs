//! The streaming passes over the journal.

use std::io::{self, BufRead};

use swelkie_checkers::{Nanos, Value, ValueId};
use swelkie_engine::Omitted;
use swelkie_protocol::NodeId;
use swelkie_protocol::text::counted;

use super::arrivals::{Arrivals, MAX_CELLS};
use super::bodies::{self, RequestKind};
use super::breakdown::MessageCounts;
use super::endpoints::Endpoints;
use super::inference::{self, CandidateValues, Candidates, Carriers, Fields, Learner};
use super::manifest::Manifest;
use super::trace::{Leg, Loss, ValueTrace};
use super::values::AddedValues;
use super::{MAX_TRACES, Propagation, Query, Selection, is_missing_value};
use swelkie_store::journal::{Event, InFlight, Lines, Record, SentMessage};

/// An in-flight message that matters to the analysis.
struct PendingMessage<T> {
    /// The sending endpoint, or `None` for a client.
    src: Option<u32>,
    /// The receiving endpoint.
    dest: u32,
    contents: T,
}

/// The relevant contents of an in-flight message.
enum Contents {
    /// An `init` request, which starts an incarnation.
    Init,
    /// The send time, the values, and one leg for each value that is traced.
    Values(Nanos, Box<[ValueId]>, Vec<Leg>),
}

/// The maximum total number of individual drops to record.
const MAX_LOSSES: usize = 2_000_000;

/// The trace index of a value that is not traced.
pub(super) const NONE: u32 = u32::MAX;

/// Returns the values to trace, possibly with duplicates.
fn select_values(selection: Selection, added: &AddedValues, endpoints: usize) -> Vec<ValueId> {
    match selection {
        Selection::Missing(verdict) => {
            let listed = verdict
                .anomalies
                .iter()
                .filter(|anomaly| is_missing_value(anomaly));
            let listed = listed.filter_map(|anomaly| added.find(anomaly.value.as_deref()?));
            let missing = verdict.missing.iter().map(|missing| missing.value);
            listed
                .chain(missing)
                .take(MAX_TRACES / endpoints.max(1))
                .collect()
        }
        Selection::Values(texts) | Selection::Detailed(texts) => {
            texts.iter().filter_map(|text| added.find(text)).collect()
        }
        Selection::All => {
            let all = 0..added.id_bound() as ValueId;
            all.filter(|&value| added.add_times(value).is_some())
                .collect()
        }
    }
}

/// The state of a propagation analysis while the journal is read.
pub(super) struct PropagationReader<'a> {
    query: Query<'a>,
    added: AddedValues,
    endpoints: Endpoints,
    /// The inferred carriers, or `None` for built-in nodes.
    carriers: Option<Carriers>,
    in_flight: InFlight<PendingMessage<Contents>>,
    arrivals: Arrivals,
    message_counts: MessageCounts,
    traces: Vec<ValueTrace>,
    /// For each value, its index in `traces`, or [`NONE`].
    trace_index: Vec<u32>,
    /// The contents of each message, if details were requested.
    manifest: Option<Manifest>,
    /// The number of further drops that may be recorded.
    losses_left: usize,
    all_losses: bool,
    found: Vec<ValueId>,
    /// The last built-in body that was parsed. Nodes often send one body to many peers in a row.
    last_body: Vec<u8>,
    too_many_cells: bool,
    too_long: bool,
    bodies_missing: bool,
    /// The data that the journal omits at the current position.
    omitted: Option<Omitted>,
    malformed_lines: u64,
    malformed_bodies: u64,
}

impl<'a> PropagationReader<'a> {
    pub(super) fn new(query: &Query<'a>) -> PropagationReader<'a> {
        let history = query.history;
        let added = AddedValues::from_history(history);
        let endpoint_table = Endpoints::new(history, query.services);
        let endpoint_count = endpoint_table.names.len();
        let too_many_cells = endpoint_count.saturating_mul(added.id_bound()) > MAX_CELLS;
        let rows = if too_many_cells { 0 } else { added.id_bound() };
        let selected = if too_many_cells {
            Vec::new()
        } else {
            select_values(query.selection, &added, endpoint_count)
        };
        let mut trace_index = vec![NONE; rows];
        let mut traces: Vec<ValueTrace> = Vec::new();
        for value in selected {
            let slot = &mut trace_index[value as usize];
            if *slot == NONE {
                *slot = traces.len() as u32;
                let text = history.values.text(value);
                traces.push(ValueTrace::new(value, text, endpoint_count));
            }
        }
        PropagationReader {
            query: *query,
            arrivals: Arrivals::new(endpoint_table.nodes, endpoint_count, rows),
            message_counts: MessageCounts::default(),
            endpoints: endpoint_table,
            added,
            carriers: None,
            in_flight: InFlight::default(),
            traces,
            trace_index,
            manifest: matches!(query.selection, Selection::Detailed(_)).then(Manifest::new),
            losses_left: MAX_LOSSES,
            all_losses: true,
            found: Vec::new(),
            last_body: Vec::new(),
            too_many_cells,
            too_long: false,
            bodies_missing: false,
            omitted: None,
            malformed_lines: 0,
            malformed_bodies: 0,
        }
    }

    /// Returns `true` if the matrix of first arrivals would exceed its memory limit.
    pub(crate) fn is_too_large(&self) -> bool {
        self.too_many_cells
    }

    /// Runs the inference pass, which finds the message fields that contain values.
    pub(crate) fn infer_carriers(&mut self, source: impl BufRead) -> io::Result<()> {
        let mut learner = Learner::new(self.endpoints.names.len(), self.added.id_bound());
        let mut paths = Fields::new(self.endpoints.names.iter().map(NodeId::as_str));
        let mut in_flight: InFlight<PendingMessage<InferenceContents>> = InFlight::default();
        let mut found = Candidates::default();
        let (added, endpoints, values) = (&self.added, &self.endpoints, &mut self.found);
        let pass = for_each_record(source, self.query.limit, |record| {
            if let Event::Send(message) = &record.event {
                let (Some(dest), Some(body)) = (endpoints.index_of(&message.dest), message.body)
                else {
                    return;
                };
                let src = endpoints.index_of(&message.src);
                let contents = if let Some(src) = src {
                    if !inference::scan(
                        body,
                        endpoints.is_service(src),
                        added,
                        &mut paths,
                        &mut found,
                    ) {
                        return;
                    }
                    InferenceContents::Message(learner.on_send(src, &mut found))
                } else {
                    values.clear();
                    bodies::parse_request(body, added, values);
                    InferenceContents::Request(values.as_slice().into())
                };
                if !contents.is_empty() {
                    in_flight.send(
                        record.id,
                        PendingMessage {
                            src,
                            dest,
                            contents,
                        },
                    );
                }
                return;
            }
            let pending = in_flight.update(record);
            let arrived = pending.filter(|_| matches!(record.event, Event::Deliver(_)));
            match arrived.map(|pending| (pending.dest, &pending.contents)) {
                Some((dest, InferenceContents::Message(message))) => {
                    learner.on_deliver(dest, message)
                }
                Some((dest, InferenceContents::Request(values))) => {
                    values
                        .iter()
                        .for_each(|&value| learner.on_request(dest, value));
                }
                None => {}
            }
        })?;
        self.too_long = pass.too_long;
        self.carriers = Some(learner.carriers(paths));
        Ok(())
    }

    /// Runs the main pass, which records where values went.
    pub(crate) fn trace_values(&mut self, source: impl BufRead) -> io::Result<()> {
        if self.too_long {
            return Ok(());
        }
        let pass = for_each_record(source, self.query.limit, |record| {
            self.handle_record(record)
        })?;
        self.too_long = pass.too_long;
        self.malformed_lines = pass.malformed_lines;
        Ok(())
    }

    fn handle_record(&mut self, record: &Record) {
        match &record.event {
            Event::Send(message) => {
                // A journal at its size limit records new values on delivery instead of on send.
                self.on_send(record, message, self.omitted.is_none());
            }
            Event::Omit(omitted) => self.omitted = Some(*omitted),
            Event::Duplicate => {
                if let Some(pending) = self.in_flight.update(record)
                    && let Contents::Values(_, _, legs) = &pending.contents
                {
                    for leg in legs {
                        self.traces[leg.trace].on_send(pending.dest);
                    }
                }
            }
            Event::Deliver(message) => {
                if let Some(message) = message {
                    self.on_send(record, message, true);
                }
                self.on_deliver(record);
            }
            Event::Drop { reason, fault } => self.on_drop(record, reason, fault.as_deref()),
        }
    }

    fn on_drop(&mut self, record: &Record, reason: &str, fault: Option<&str>) {
        let Some(pending) = self.in_flight.update(record) else {
            return;
        };
        let Contents::Values(_, _, legs) = &mut pending.contents else {
            return;
        };
        let endpoint = pending.dest;
        for leg in legs {
            let trace = &mut self.traces[leg.trace];
            trace.on_drop(record.time, endpoint, reason, fault, leg);
            if self.manifest.is_some() {
                self.all_losses &= self.losses_left > 0;
                if self.losses_left > 0 {
                    self.losses_left -= 1;
                    let message = record.id;
                    trace.losses.push(Loss { message, endpoint });
                }
            }
        }
    }

    /// Extracts the values of a message. If `needs_body` is set, a missing body fails the analysis.
    fn on_send(&mut self, record: &Record, message: &SentMessage, needs_body: bool) {
        let id = record.id;
        let Some(dest) = self.endpoints.index_of(&message.dest) else {
            return;
        };
        let Some(body) = message.body else {
            self.bodies_missing |= needs_body;
            return;
        };
        let from = self.endpoints.index_of(&message.src);
        let is_repeat = from.is_some() && self.last_body == body;
        if !is_repeat {
            self.found.clear();
            self.last_body.clear();
        }
        let parsed = match from {
            None => match bodies::parse_request(body, &self.added, &mut self.found) {
                Some(RequestKind::Init) => {
                    let (src, contents) = (None, Contents::Init);
                    self.in_flight.send(
                        id,
                        PendingMessage {
                            src,
                            dest,
                            contents,
                        },
                    );
                    true
                }
                Some(RequestKind::Topology(topology)) => {
                    self.endpoints.record_topology(topology);
                    true
                }
                Some(RequestKind::Other) => true,
                None => false,
            },
            Some(from) => {
                self.endpoints.record_link(from, dest);
                match &mut self.carriers {
                    None if is_repeat => true,
                    None => {
                        let parsed = bodies::parse_builtin(body, &self.added, &mut self.found);
                        if parsed {
                            self.last_body.extend_from_slice(body);
                        }
                        parsed
                    }
                    Some(carriers) => {
                        let service = self.endpoints.is_service(from);
                        carriers.extract(body, service, &self.added, &mut self.found)
                    }
                }
            }
        };
        self.malformed_bodies += u64::from(!parsed);
        if self.found.is_empty() {
            return;
        }
        self.found.sort_unstable();
        self.found.dedup();
        if let Some(manifest) = &mut self.manifest {
            manifest.add(id, &self.found);
        }
        let legs = if self.traces.is_empty() {
            Vec::new()
        } else {
            self.legs(record.time, &message.src, from, dest)
        };
        let contents = Contents::Values(record.time, self.found.as_slice().into(), legs);
        self.message_counts.with_values += u64::from(from.is_some());
        let src = from;
        self.in_flight.send(
            id,
            PendingMessage {
                src,
                dest,
                contents,
            },
        );
    }

    /// Returns one leg for each traced value in the current message.
    fn legs(&mut self, sent: Nanos, src: &str, from: Option<u32>, dest: u32) -> Vec<Leg> {
        let mut legs = Vec::new();
        for value in &self.found {
            let trace = self.trace_index[*value as usize];
            if trace == NONE {
                continue;
            }
            let trace = trace as usize;
            let leg = Leg {
                trace,
                from: src.into(),
                parent: from.and_then(|from| self.traces[trace].latest[from as usize]),
                sent: Some(sent),
            };
            self.traces[trace].on_send(dest);
            legs.push(leg);
        }
        legs
    }

    fn on_deliver(&mut self, record: &Record) {
        let Some(pending) = self.in_flight.update(record) else {
            return;
        };
        match &pending.contents {
            Contents::Init => self.endpoints.incarnations[pending.dest as usize].push(record.time),
            Contents::Values(sent, values, legs) => {
                let mut is_new = false;
                for &value in values {
                    let times = [*sent, record.time];
                    is_new |= (self.arrivals).record(times, pending.src, pending.dest, value);
                }
                self.message_counts.with_new_values += u64::from(is_new && pending.src.is_some());
                for leg in legs {
                    let incarnation =
                        self.endpoints.incarnations[pending.dest as usize].len() as u32;
                    let trace = &mut self.traces[leg.trace];
                    trace.on_deliver(record.time, record.id, (pending.dest, incarnation), leg);
                }
            }
        }
    }

    /// Completes the analysis.
    pub(super) fn finish(mut self) -> Propagation {
        if self.too_long {
            let reason = format!("the journal has more than {} bytes", self.query.limit);
            return self.skip(&reason);
        }
        // A partial journal shows neither complete paths nor that a value was never sent.
        let needs_paths = !matches!(self.query.selection, Selection::Missing(_));
        let is_truncated = self.omitted == Some(Omitted::Everything);
        if self.bodies_missing || is_truncated || needs_paths && self.omitted.is_some() {
            return self.skip("the journal exceeded its size limit and omits message bodies");
        }
        if self
            .carriers
            .as_ref()
            .is_some_and(Carriers::inference_failed)
        {
            return self.skip("no field of the messages between nodes appears to contain values");
        }
        let mut warnings = Vec::new();
        if self.omitted.is_some() {
            warnings.push(
                "value paths and redundant deliveries are unavailable: the journal exceeded its \
                 size limit and records only first arrivals"
                    .to_owned(),
            );
            self.traces.clear();
            self.arrivals.discard_redundant_counts();
            self.message_counts = MessageCounts::default();
        }
        if !needs_paths {
            warnings.extend(self.discard_contradicted_traces());
        }
        if self.malformed_lines > 0 {
            warnings.push(format!(
                "ignored {} of messages.jsonl",
                counted(self.malformed_lines, "malformed line", "malformed lines")
            ));
        }
        if self.malformed_bodies > 0 {
            warnings.push(format!(
                "cannot extract values from {} (nested too deeply, or a duplicate field)",
                counted(self.malformed_bodies, "message body", "message bodies")
            ));
        }
        let labels = self
            .carriers
            .as_ref()
            .map_or_else(Vec::new, Carriers::labels);
        self.into_propagation(labels, warnings, false)
    }

    /// Discards the trace of each value that a node returned although the trace never reaches that
    /// node. Such a value travels in a form that was not recognized, so its trace cannot show that
    /// it was never sent. Returns a warning if there are any.
    fn discard_contradicted_traces(&mut self) -> Option<String> {
        if self.traces.is_empty() {
            return None;
        }
        let mut discarded = 0;
        for read in &self.query.history.operations {
            let Value::ReadDiff(diff) = &read.output else {
                continue;
            };
            for &value in &diff.added {
                if let Some(index) = self.trace_index.get_mut(value as usize)
                    && let Some(trace) = self.traces.get(*index as usize)
                    && trace.latest[read.node].is_none()
                {
                    *index = NONE;
                    discarded += 1;
                }
            }
        }

        (discarded > 0).then(|| {
            format!(
                "cannot trace {}: a node returned what no message to it appears to contain",
                counted(discarded, "missing value", "missing values")
            )
        })
    }

    /// Returns an empty result with a warning that gives the reason.
    pub(super) fn skip(self, reason: &str) -> Propagation {
        let warning = format!("skipped the propagation analysis: {reason}");
        self.into_propagation(Vec::new(), vec![warning], true)
    }

    fn into_propagation(
        self,
        carriers: Vec<String>,
        warnings: Vec<String>,
        skipped: bool,
    ) -> Propagation {
        let exact_carriers = ["broadcast.message", "gossip.messages[]"].map(str::to_owned);
        let exact = self.query.builtin;
        Propagation {
            exact,
            carriers: if exact {
                exact_carriers.into()
            } else {
                carriers
            },
            warnings,
            skipped,
            added: self.added,
            arrivals: self.arrivals,
            message_counts: self.message_counts,
            traces: self.traces,
            trace_index: self.trace_index,
            endpoints: self.endpoints,
            manifest: self.manifest,
            all_losses: self.all_losses,
        }
    }
}

enum InferenceContents {
    Request(Box<[ValueId]>),
    Message(CandidateValues),
}

impl InferenceContents {
    fn is_empty(&self) -> bool {
        match self {
            InferenceContents::Request(values) => values.is_empty(),
            InferenceContents::Message(message) => message.is_empty(),
        }
    }
}

/// A summary of one pass over the journal.
struct PassSummary {
    too_long: bool,
    malformed_lines: u64,
}

/// Calls `visit` for each record in order, stopping after `limit` bytes.
fn for_each_record(
    source: impl BufRead,
    limit: u64,
    mut visit: impl FnMut(&Record),
) -> io::Result<PassSummary> {
    let mut pass = PassSummary {
        too_long: false,
        malformed_lines: 0,
    };
    let mut lines = Lines::new(source);
    while let Some(line) = lines.read()? {
        if line.offset + line.text.len() as u64 > limit {
            pass.too_long = true;
            break;
        }
        match line.record() {
            Some(record) => visit(&record),
            None => pass.malformed_lines += u64::from(!line.is_truncated()),
        }
    }
    Ok(pass)
}
