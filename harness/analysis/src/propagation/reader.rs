//! The main pass over the journal, which records where values went.

use std::collections::BTreeSet;
use std::io::{self, BufRead};

use swelkie_checkers::{Nanos, ValueId};
use swelkie_engine::{DropReason, Omitted};
use swelkie_protocol::NodeId;
use swelkie_protocol::text::counted;
use swelkie_store::journal::{self, Observer, SentMessage, Stamp};
use swelkie_store::report::{RouteDoubt, ValueSource};

use super::arrivals::{Arrivals, Delivery, MAX_CELLS, MessageCounts};
use super::bodies::{self, RequestKind};
use super::deliveries::{Evidence, Mention};
use super::endpoints::Endpoints;
use super::inference::{self, Carriers, MessageType};
use super::manifest::Manifest;
use super::reads::Appearances;
use super::trace::{Leg, Loss, Traces};
use super::values::AddedValues;
use super::{Propagation, Query, Selection, is_missing_value};

/// The limit on values × endpoints when missing values are traced.
const MAX_TRACES: usize = 1 << 18;

/// The maximum total number of individual drops to record.
const MAX_LOSSES: usize = 2_000_000;

/// The fields that contain values in the messages of built-in nodes.
const BUILTIN_CARRIERS: [&str; 2] = ["broadcast.message", "gossip.messages[]"];

/// An in-flight message that matters to the analysis.
enum PendingMessage {
    /// An `init` request, which starts an incarnation of the node `dest`.
    Init { dest: u32 },
    /// A client's request to read the node `dest`.
    Read { dest: u32, sent: Nanos },
    /// A message that contains values.
    Values(ValueMessage),
    /// A message that is on no path, but may deliver values all the same.
    Mentions { dest: u32, mentions: Mentions },
}

/// The values that a message lists, if any field of the run may be a digest.
type Mentions = Box<[(ValueId, Evidence)]>;

struct ValueMessage {
    /// The sending endpoint, or `None` for a client.
    src: Option<u32>,
    sender: NodeId,
    dest: u32,
    sent: Nanos,
    /// `true` once a copy of the message has been dropped.
    was_dropped: bool,
    values: Box<[ValueId]>,
    mentions: Mentions,
    /// One [`Leg`] for each traced value in the message.
    legs: Vec<Leg>,
}

/// The defects of a journal that limit or prevent the analysis.
#[derive(Default)]
struct Defects {
    /// `true` if a message that may have delivered a new value has no body.
    bodies_missing: bool,
    /// The data that the journal omits at the current position.
    omitted: Option<Omitted>,
    /// `true` if the nodes talk over sockets, which may carry any value unseen.
    has_segments: bool,
    malformed_lines: u64,
    malformed_bodies: u64,
}

/// Analyzes the journal that `open` returns. See [`Propagation::read`].
pub(super) fn read<'a>(
    query: &Query,
    open: &dyn Fn() -> io::Result<Box<dyn BufRead + 'a>>,
) -> io::Result<Propagation> {
    let added = AddedValues::from_history(query.history);
    let endpoints = Endpoints::new(query.history, query.services);
    if endpoints.names.len().saturating_mul(added.id_bound()) > MAX_CELLS {
        let reason = "the run has too many values for its number of nodes";
        return Ok(skipped(query, reason));
    }

    let mut reader = PropagationReader::new(query, added, endpoints);
    read_journal(&mut reader, query, open)?;

    let doubt = reader.arrivals.audit(&reader.added);
    if let Some(reason) = reader.reason_to_skip(doubt) {
        return Ok(skipped(query, &reason));
    }

    let is_undecided = reader
        .carriers
        .as_ref()
        .is_some_and(|each| each.is_undecided);
    Ok(
        match doubt.or(is_undecided.then_some(RouteDoubt::TooFewReads)) {
            None => reader.finish(),
            // The messages do not show which way the values took, but they still bound the times.
            Some(doubt @ (RouteDoubt::Delayed | RouteDoubt::TooFewReads)) => {
                let Propagation {
                    source, arrivals, ..
                } = reader.finish();
                Propagation {
                    source,
                    arrivals,
                    ..doubted(query, doubt)
                }
            }
            Some(doubt) => doubted(query, doubt),
        },
    )
}

/// Returns an empty result, with a warning that describes `doubt`.
pub(super) fn doubted(query: &Query, doubt: RouteDoubt) -> Propagation {
    Propagation {
        doubt: Some(doubt),
        ..skipped(query, &doubt.to_string())
    }
}

/// Feeds the journal to `reader`, and records the journal's defects there.
fn read_journal<'a>(
    reader: &mut PropagationReader,
    query: &Query,
    open: &dyn Fn() -> io::Result<Box<dyn BufRead + 'a>>,
) -> io::Result<()> {
    // Unless the nodes are built in, a first pass must find the message fields that contain values.
    if !query.builtin {
        let carriers = match query.source {
            Some(source) => Carriers::restore(source, &reader.endpoints),
            None => inference::infer_carriers(
                open()?,
                &reader.added,
                &reader.endpoints,
                &reader.arrivals.reads,
            )?,
        };
        reader.arrivals.is_in_doubt = carriers.is_in_doubt();
        reader.carriers = Some(carriers);
    }

    let pass = journal::read(open()?, reader)?;
    reader.defects.malformed_lines = pass.malformed_lines;
    Ok(())
}

/// Returns an empty result, with a warning that gives the reason.
pub(super) fn skipped(query: &Query, reason: &str) -> Propagation {
    let added = AddedValues::from_history(query.history);
    let endpoints = Endpoints::new(query.history, query.services);
    Propagation {
        source: value_source(query, None, false),
        warnings: vec![format!("the paths of values are unknown: {reason}")],
        skipped: true,
        doubt: None,
        added,
        arrivals: Arrivals::new(&endpoints, 0, Appearances::default()),
        message_counts: MessageCounts::default(),
        traces: Traces::default(),
        endpoints,
        manifest: None,
        all_losses: true,
        longest_hold: None,
    }
}

fn value_source(query: &Query, inferred: Option<&Carriers>, corrected: bool) -> ValueSource {
    ValueSource {
        exact: query.builtin,
        carriers: match inferred {
            Some(carriers) => carriers.labels(),
            None if query.builtin => BUILTIN_CARRIERS.map(str::to_owned).into(),
            None => Vec::new(),
        },
        fields: inferred.map(Carriers::fields).unwrap_or_default(),
        ambiguous: inferred.is_some_and(Carriers::is_ambiguous),
        corrected,
        upper_bounds: inferred.is_some_and(|carriers| carriers.has_suspects),
    }
}

/// Returns the values to trace, possibly with duplicates.
fn select_values(selection: Selection, added: &AddedValues, endpoints: usize) -> Vec<ValueId> {
    match selection {
        Selection::Missing(verdict) => {
            let listed = verdict
                .anomalies
                .iter()
                .filter(|anomaly| is_missing_value(anomaly))
                .filter_map(|anomaly| added.find(anomaly.value.as_deref()?));
            let missing = verdict.missing.iter().map(|missing| missing.value);
            listed
                .chain(missing)
                .take(MAX_TRACES / endpoints.max(1))
                .collect()
        }
        Selection::Values(texts) | Selection::Detailed(texts) => {
            texts.iter().filter_map(|text| added.find(text)).collect()
        }
        Selection::All => (0..added.id_bound() as ValueId)
            .filter(|&value| added.add_times(value).is_some())
            .collect(),
    }
}

/// The state of a propagation analysis while the journal is read.
struct PropagationReader<'a> {
    query: Query<'a>,
    added: AddedValues,
    endpoints: Endpoints,
    /// The message fields that were inferred to carry values, or `None` for built-in nodes.
    carriers: Option<Carriers>,
    arrivals: Arrivals,
    message_counts: MessageCounts,
    traces: Traces,
    /// The contents of each message, if details were requested.
    manifest: Option<Manifest>,
    /// The number of drops of traced values, if details were requested.
    losses: usize,
    /// See [`Propagation::longest_hold`].
    longest_hold: Option<Nanos>,
    /// The values in the last message that was parsed.
    parsed_values: Vec<ValueId>,
    /// The sender of that message, if it is a node or service and the body is well formed.
    last_sender: Option<u32>,
    last_body: Vec<u8>,
    /// The types of the replies that have contained a value that their recipient lacked.
    delivering_replies: BTreeSet<MessageType>,
    defects: Defects,
}

impl<'a> PropagationReader<'a> {
    fn new(query: &Query<'a>, added: AddedValues, endpoints: Endpoints) -> PropagationReader<'a> {
        let endpoint_count = endpoints.names.len();
        let selected = select_values(query.selection, &added, endpoint_count);
        let is_detailed = matches!(query.selection, Selection::Detailed(_));
        PropagationReader {
            query: *query,
            arrivals: Arrivals::new(
                &endpoints,
                added.id_bound(),
                Appearances::new(query.history),
            ),
            message_counts: MessageCounts::default(),
            traces: Traces::new(&selected, &query.history.values, &endpoints),
            endpoints,
            added,
            carriers: None,
            manifest: is_detailed.then(Manifest::new),
            losses: 0,
            longest_hold: None,
            parsed_values: Vec::new(),
            last_sender: None,
            last_body: Vec::new(),
            delivering_replies: BTreeSet::new(),
            defects: Defects::default(),
        }
    }

    /// Returns the state of the message that was parsed last. `src` is `None` if `sender` is a client.
    fn track(&mut self, at: Stamp, sender: &str, src: Option<u32>, dest: u32) -> ValueMessage {
        self.parsed_values.sort_unstable();
        self.parsed_values.dedup();
        if let Some(manifest) = &mut self.manifest {
            manifest.add(at.id, &self.parsed_values);
        }
        if let Some(src) = src {
            self.message_counts.with_values += 1;
            self.record_supply(at.time, src, dest);
        }

        let mentions = if src.is_none() && self.arrivals.is_in_doubt {
            let values = self.parsed_values.iter();
            values.map(|&value| (value, Evidence::Proven)).collect()
        } else {
            self.peer_mentions()
        };
        ValueMessage {
            mentions,
            src,
            dest,
            sent: at.time,
            values: self.parsed_values.as_slice().into(),
            sender: sender.into(),
            was_dropped: false,
            legs: self.traces.on_send(at.time, &self.parsed_values, src, dest),
        }
    }

    /// Records the `mentions` of a message that `dest` gets at this `time`.
    fn record_mentions(&mut self, time: Nanos, dest: u32, mentions: &Mentions) {
        let started = self.endpoints.last_restart(dest);
        for &(value, evidence) in mentions {
            self.arrivals.record_mention(&Mention {
                value,
                evidence,
                node: dest,
                time,
                started,
            });
        }
    }

    /// Returns the mentions in the last message from a node or service.
    fn peer_mentions(&self) -> Mentions {
        self.carriers.iter().flat_map(Carriers::mentions).collect()
    }

    /// Records the link of the message that was parsed last, and how long `src` had held its values.
    /// Ignores the values that `dest` already has, so that an acknowledgment does not count.
    fn record_supply(&mut self, sent: Nanos, src: u32, dest: u32) {
        for &value in &self.parsed_values {
            if self.arrivals.first_arrival(value, dest as usize).is_none() {
                self.endpoints.record_supplier(src, dest);
                let received = self.arrivals.first_arrival(value, src as usize);
                let hold = received.map(|received| sent.saturating_sub(received));
                self.longest_hold = self.longest_hold.max(hold);
            }
        }
    }

    /// Finds the values in a message from a node or service. Returns `false` if the body is
    /// malformed.
    fn parse_peer_message(&mut self, src: u32, dest: u32, body: &[u8]) -> bool {
        self.endpoints.record_link(src, dest);
        // Nodes often send the same body to many peers in a row. In that case, reuse the values
        // that were parsed last time.
        if self.last_sender == Some(src) && self.last_body == body {
            return true;
        }

        self.parsed_values.clear();
        let is_well_formed = match &mut self.carriers {
            Some(carriers) => {
                let sender = self.endpoints.kind(src);
                carriers.extract(body, sender, &self.added, &mut self.parsed_values)
            }
            None => bodies::parse_builtin(body, &self.added, &mut self.parsed_values),
        };
        self.last_sender = is_well_formed.then_some(src);
        body.clone_into(&mut self.last_body);
        is_well_formed
    }

    /// Returns `true` if the message that was parsed last only acknowledges its values to `dest`.
    /// That is assumed of each type of a program's replies until one of them has a value that is new.
    fn is_acknowledgment(&mut self, dest: usize) -> bool {
        let Some(reply) = self.carriers.as_ref().and_then(Carriers::last_reply) else {
            return false;
        };
        let mut values = self.parsed_values.iter();
        if values.any(|&value| self.arrivals.first_arrival(value, dest).is_none()) {
            self.delivering_replies.insert(reply);
        }

        // After a restart, a reply may bring back a value that the node has lost.
        !self.delivering_replies.contains(&reply) && self.endpoints.incarnations[dest].len() <= 1
    }

    /// Returns `true` if the analysis serves a verdict, and not a query for particular values. For
    /// a verdict, metrics such as the arrival times of values are useful even if the analysis
    /// cannot trace the path that each value took from node to node.
    fn explains_verdict(&self) -> bool {
        matches!(self.query.selection, Selection::Missing(_))
    }

    /// Returns the reason to skip the analysis, or `None` if the journal supports a result.
    fn reason_to_skip(&self, doubt: Option<RouteDoubt>) -> Option<String> {
        if self.defects.has_segments {
            return Some("the nodes talk over sockets, whose data has no known format".to_owned());
        }

        // A journal that keeps only first deliveries yields metrics, but no paths. Metrics alone are
        // useful for a verdict, but not for a query that asks for the paths of particular values.
        let omits_too_much = match self.defects.omitted {
            Some(Omitted::Everything) => true,
            Some(Omitted::Bodies | Omitted::Messages) => !self.explains_verdict(),
            None => false,
        };
        if self.defects.bodies_missing || omits_too_much {
            return Some("the journal exceeded its size limit and omits message bodies".to_owned());
        }

        // If the reads show that values have spread nevertheless, the doubt explains more.
        if let Some(carriers) = &self.carriers
            && carriers.inference_failed()
            && doubt.is_none()
        {
            let reason = "no read shows that any value ever left the node that first received it";
            return Some(reason.to_owned());
        }
        None
    }

    /// Builds the result, without the parts that the journal cannot support.
    fn finish(mut self) -> Propagation {
        let mut warnings = Vec::new();
        if self.defects.omitted.is_some() {
            warnings.push(
                "value paths and redundant deliveries are unavailable: the journal exceeded its \
                 size limit and records only first arrivals"
                    .to_owned(),
            );
            self.traces = Traces::default();
            self.arrivals.discard_redundant_counts();
            self.message_counts = MessageCounts::default();
        }

        warnings.extend(self.defects.warnings());

        Propagation {
            source: value_source(
                &self.query,
                self.carriers.as_ref(),
                self.arrivals.is_corrected,
            ),
            warnings,
            skipped: false,
            doubt: None,
            added: self.added,
            arrivals: self.arrivals,
            message_counts: self.message_counts,
            traces: self.traces,
            endpoints: self.endpoints,
            manifest: self.manifest,
            longest_hold: self.longest_hold,
            all_losses: self.losses <= MAX_LOSSES,
        }
    }
}

impl Observer for PropagationReader<'_> {
    type Message = PendingMessage;

    /// Extracts the values of a message, and tracks the message if it matters to the analysis.
    fn on_send(&mut self, at: Stamp, message: &SentMessage) -> Option<PendingMessage> {
        if message.is_segment {
            self.defects.has_segments = true;
            return None;
        }
        let dest = self.endpoints.index_of(&message.dest)?;
        let Some(body) = message.body else {
            // A missing body is a defect unless the journal has reached its size limit. From then
            // on, it records a body only when the message delivers a new value.
            self.defects.bodies_missing |= self.defects.omitted.is_none();
            return None;
        };

        let src = self.endpoints.index_of(&message.src);
        if let Some(src) = src {
            self.defects.malformed_bodies += u64::from(!self.parse_peer_message(src, dest, body));
            if self.is_acknowledgment(dest as usize) || self.parsed_values.is_empty() {
                let mentions = self.peer_mentions();
                return (!mentions.is_empty())
                    .then_some(PendingMessage::Mentions { dest, mentions });
            }
        } else {
            self.parsed_values.clear();
            self.last_sender = None;
            match bodies::parse_request(body, &self.added, &mut self.parsed_values) {
                Some(RequestKind::Init) => return Some(PendingMessage::Init { dest }),
                Some(RequestKind::Read) => {
                    return Some(PendingMessage::Read {
                        dest,
                        sent: at.time,
                    });
                }
                Some(RequestKind::Topology(topology)) => self.endpoints.record_topology(topology),
                Some(RequestKind::Other) => {}
                None => self.defects.malformed_bodies += 1,
            }
        }
        if self.parsed_values.is_empty() {
            return None;
        }
        Some(PendingMessage::Values(self.track(
            at,
            &message.src,
            src,
            dest,
        )))
    }

    fn on_description(
        &mut self,
        at: Stamp,
        described: &SentMessage,
        _: Option<&PendingMessage>,
    ) -> Option<PendingMessage> {
        self.on_send(at, described)
    }

    fn on_duplicate(&mut self, _: Stamp, message: &mut PendingMessage, _: Option<&str>) {
        if let PendingMessage::Values(message) = message {
            for leg in &message.legs {
                self.traces.inbound_mut(leg, message.dest).in_flight += 1;
            }
        }
    }

    /// Records the start of an incarnation or of a read, or else the arrival of the values.
    fn on_deliver(&mut self, at: Stamp, message: &mut PendingMessage) {
        let message = match message {
            PendingMessage::Values(message) => message,
            PendingMessage::Mentions { dest, mentions } => {
                self.record_mentions(at.time, *dest, mentions);
                return;
            }
            PendingMessage::Read { dest, sent } => {
                self.arrivals.record_read(*dest, *sent, at.time);
                return;
            }
            PendingMessage::Init { dest } => {
                self.endpoints.incarnations[*dest as usize].push(at.time);
                return;
            }
        };
        let delivery = Delivery {
            message: at.id,
            src: message.src,
            dest: message.dest,
            sent: message.sent,
            delivered: at.time,
            started: self.endpoints.last_restart(message.dest),
        };
        self.record_mentions(at.time, message.dest, &message.mentions);

        let incarnations = &self.endpoints.incarnations[message.dest as usize];
        let mut has_new_value = false;
        for &value in &message.values {
            has_new_value |= self.arrivals.record(&delivery, value);
        }
        if has_new_value && message.src.is_some() {
            self.message_counts.with_new_values += 1;
        }

        for leg in &message.legs {
            self.traces
                .on_deliver(leg, &message.sender, &delivery, incarnations.len());
        }
    }

    fn on_drop(
        &mut self,
        at: Stamp,
        message: &mut PendingMessage,
        reason: DropReason,
        fault: Option<&str>,
    ) {
        let PendingMessage::Values(message) = message else {
            return;
        };
        // The duplicates of a message count as one attempt.
        let is_new_attempt = !std::mem::replace(&mut message.was_dropped, true);
        for leg in &message.legs {
            let inbound = self.traces.inbound_mut(leg, message.dest);
            inbound.in_flight -= 1;
            let dropped = inbound.dropped.get_or_insert_default();
            if is_new_attempt {
                dropped.add_attempt(&message.sender, message.sent);
            }
            dropped.add_drop(&message.sender, at.time, reason, fault);

            // There is a manifest only if details were requested.
            if self.manifest.is_some() {
                self.losses += 1;
                if self.losses <= MAX_LOSSES {
                    self.traces.of_leg(leg).losses.push(Loss {
                        message: at.id,
                        endpoint: message.dest,
                    });
                }
            }
        }
    }

    fn on_omit(&mut self, _: Nanos, omitted: Omitted) {
        self.defects.omitted = Some(omitted);
    }
}

impl Defects {
    /// Returns warnings about the parts of the journal that were ignored.
    fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.malformed_lines > 0 {
            let lines = counted(self.malformed_lines, "malformed line", "malformed lines");
            warnings.push(format!("ignored {lines} of messages.jsonl"));
        }
        if self.malformed_bodies > 0 {
            let bodies = counted(self.malformed_bodies, "message body", "message bodies");
            warnings.push(format!(
                "cannot extract values from {bodies} (nested too deeply, or a duplicate field)"
            ));
        }
        warnings
    }
}
