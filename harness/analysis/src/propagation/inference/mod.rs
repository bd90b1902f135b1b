//! Infers which fields of a user-written node's messages contain values.
//!
//! Values are usually small integers, and so are hop counts, rounds, terms and sizes. Causality
//! distinguishes them: a node cannot forward a value that it has not received, whereas a counter
//! is independent of what the node has received.
//!
//! ```text
//!   c1 ─ broadcast 0 ─► n0 ─ {"type":"sync","seen":[0],"round":1} ─► n1
//!                                            ▲          ▲
//!                          n0 has 0: possible┘          └ n0 lacks 1: `sync.round` is ruled out
//! ```
//!
//! A field is a message type and a key path, such as `sync.log.*.seen[]`. All positions of an
//! array share one path, as do all keys that are numbers or node names. Strings and keys that
//! consist of digits are treated as integers, because Go encodes sets as `{"3":{}}`. The keys
//! `type`, `msg_id`, `in_reply_to`, `id`, `offset`, `src`, `dest`, `time`, `timestamp` and `ts`
//! are skipped.
//!
//! A [labeled value](swelkie_workloads::labels) is recognized by the number in its field `id`, so
//! that key is not skipped in a run with labels. It then makes no difference whether a node sends
//! the object, as in `sync.seen[].id`, or sends the number and the labels separately.
//!
//! A field is a *carrier* of values if all of these hold:
//!
//! 1. It never held a value that its sender could not yet have received, either from a client or
//!    through a field that had not been ruled out.
//! 2. At most 5 % of its contents are not values.
//! 3. It does not hold only the oldest values, as a slow counter would. With the `k` values so far
//!    ranked by arrival, the mean rank in the field is at least `k / 4`. This is measured once
//!    `k` reaches 8.
//! 4. The reads of its recipients neither show nor suggest that it is a digest (see `digests`).
//!
//! Rules 2 and 3 are heuristics. The inference is *ambiguous* if it has relied on them.
//!
//! An acknowledgment that repeats values counts as a carrier, and is left out by the main pass.
//! Values that are embedded in longer strings are not found.

mod digests;
mod fields;
mod scanner;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead};

use swelkie_checkers::ValueId;
use swelkie_store::journal::{self, Observer, SentMessage, Stamp};
use swelkie_store::report::ValueSource;

use super::bodies::{self, RequestKind};
use super::deliveries::Evidence;
use super::endpoints::{EndpointKind, Endpoints};
use super::reads::Appearances;
use super::values::AddedValues;
use digests::{Direction, Mentions};
use fields::{Field, Fields};
use scanner::{Candidates, Scalar, scan};

pub(super) use fields::MessageType;

/// A carrier has at most one scalar in this many that is not a value (rule 2).
const SCALARS_PER_NON_VALUE: u64 = 20;
/// The lowest mean rank of the values in a carrier, relative to the number of values (rule 3).
const MIN_MEAN_RANK: f64 = 0.25;
/// Rule 3 applies only once this many values have arrived.
const MIN_VALUES_FOR_RANK_TEST: u32 = 8;

/// Reads a journal to find the fields that contain values.
pub(super) fn infer_carriers(
    journal: impl BufRead,
    added: &AddedValues,
    endpoints: &Endpoints,
    reads: &Appearances,
) -> io::Result<Carriers> {
    let mut pass = InferencePass {
        added,
        endpoints,
        learner: Learner::new(endpoints.names.len(), added.id_bound()),
        mentions: Mentions::new(endpoints.names.len(), added.id_bound()),
        fields: Fields::new(&endpoints.names),
        candidates: Candidates::default(),
    };
    journal::read(journal, &mut pass)?;

    let plausible = pass.learner.carriers();
    let digests = pass.mentions.digests(&plausible, reads);
    let unrefuted = &plausible - &digests;
    let suspects = pass.mentions.suspects(&unrefuted, reads);
    let is_undecided = suspects.is_none();
    let suspects = suspects.unwrap_or_default();

    // A field that never came first, such as an acknowledgment, matters only after a restart.
    let has_restarts = pass.mentions.starts.iter().any(|times| times.len() > 1);
    let mut evidence = BTreeMap::new();
    if is_undecided || !suspects.is_empty() || has_restarts {
        let proven = pass.mentions.proven(&unrefuted, reads);
        let doubtful = unrefuted.difference(&proven).zip(0..);
        evidence.extend(doubtful.map(|(&field, number)| (field, Evidence::Doubtful(number))));
        if !evidence.is_empty() {
            evidence.extend(proven.into_iter().map(|field| (field, Evidence::Proven)));
        }
    }

    Ok(Carriers {
        carriers: &unrefuted - &suspects,
        evidence,
        has_suspects: !suspects.is_empty(),
        is_undecided,
        is_ambiguous: pass.learner.is_ambiguous(),
        fields: pass.fields,
        candidates: pass.candidates,
        saw_data: pass.learner.saw_data,
    })
}

/// The state of the pass over the journal.
struct InferencePass<'a> {
    added: &'a AddedValues,
    endpoints: &'a Endpoints,
    learner: Learner,
    mentions: Mentions,
    fields: Fields,
    /// The scalars of the last message. The buffer is reused.
    candidates: Candidates,
}

/// An in-flight message that may deliver values to the endpoint `dest`.
enum PendingMessage {
    Request { dest: u32, values: Vec<ValueId> },
    FromPeer { dest: u32, candidates: Candidates },
}

impl Observer for InferencePass<'_> {
    type Message = PendingMessage;

    fn on_deliver(&mut self, at: Stamp, message: &mut PendingMessage) {
        match message {
            PendingMessage::Request { dest, values } => {
                self.learner.on_request(*dest, values);
                self.mentions.on_request(*dest, values);
            }
            PendingMessage::FromPeer { dest, candidates } => {
                self.learner.on_deliver(*dest, candidates);
                self.mentions
                    .record(*dest, Direction::Received, at.time, candidates);
            }
        }
    }

    fn on_send(&mut self, at: Stamp, message: &SentMessage) -> Option<PendingMessage> {
        let dest = self.endpoints.index_of(&message.dest)?;
        let body = message.body?;

        // A sender that is not an endpoint is a client, whose requests have a known format.
        let Some(src) = self.endpoints.index_of(&message.src) else {
            let mut values = Vec::new();
            if let Some(RequestKind::Init) = bodies::parse_request(body, self.added, &mut values) {
                self.mentions.starts[dest as usize].push(at.time);
            }
            return (!values.is_empty()).then_some(PendingMessage::Request { dest, values });
        };

        let sender = self.endpoints.kind(src);
        let is_well_formed = scan(
            body,
            sender,
            self.added,
            &mut self.fields,
            &mut self.candidates,
        );
        if !is_well_formed {
            return None;
        }

        self.learner.on_send(src, &self.candidates);
        let candidates = self.candidates.distinct_values()?;
        self.mentions
            .record(src, Direction::Sent, at.time, &candidates);
        Some(PendingMessage::FromPeer { dest, candidates })
    }
}

/// Statistics on the contents of one field.
#[derive(Clone, Copy, Default)]
struct FieldCounts {
    /// The number of values that the sender could have received.
    possible: u64,
    /// The number of values that the sender could not have received.
    impossible: u64,
    /// The number of scalars that are not added values.
    others: u64,
    /// The number of possible values that were included in the rank test.
    ranked: u64,
    /// The sum of their relative ranks: rank by arrival, divided by the number of values so far.
    rank_sum: f64,
}

impl FieldCounts {
    fn is_causal(&self) -> bool {
        self.impossible == 0 && self.possible > 0
    }

    fn is_carrier(&self) -> bool {
        let is_mostly_values = self.others * SCALARS_PER_NON_VALUE <= self.possible + self.others;
        let has_recent_values = self.rank_sum >= MIN_MEAN_RANK * self.ranked as f64;
        self.is_causal() && is_mostly_values && has_recent_values
    }
}

/// A bit set of values.
#[derive(Clone)]
struct ValueSet(Vec<u64>);

impl ValueSet {
    fn new(values: usize) -> ValueSet {
        ValueSet(vec![0; values.div_ceil(64)])
    }

    fn insert(&mut self, value: ValueId) {
        self.0[value as usize / 64] |= 1 << (value % 64);
    }

    fn contains(&self, value: ValueId) -> bool {
        self.0[value as usize / 64] & (1 << (value % 64)) != 0
    }
}

/// The evidence for and against each field. Events must be reported in journal order.
struct Learner {
    counts: BTreeMap<Field, FieldCounts>,
    /// For each endpoint, the values that it could have received.
    may_know: Vec<ValueSet>,
    /// For each value, its rank by arrival starting at 1, or 0 if it has not arrived.
    ranks: Vec<u32>,
    arrived_count: u32,
    /// `true` if a message between nodes and services contained any scalar.
    saw_data: bool,
}

impl Learner {
    fn new(endpoints: usize, values: usize) -> Learner {
        Learner {
            counts: BTreeMap::new(),
            may_know: vec![ValueSet::new(values); endpoints],
            ranks: vec![0; values],
            arrived_count: 0,
            saw_data: false,
        }
    }

    /// Records that a client request delivered `values` to `dest`.
    fn on_request(&mut self, dest: u32, values: &[ValueId]) {
        for &value in values {
            let rank = &mut self.ranks[value as usize];
            if *rank == 0 {
                self.arrived_count += 1;
                *rank = self.arrived_count;
            }
            self.may_know[dest as usize].insert(value);
        }
    }

    /// Records a message that a node or service sent.
    fn on_send(&mut self, src: u32, candidates: &Candidates) {
        let known = &self.may_know[src as usize];
        for (field, scalars) in candidates.by_field() {
            self.saw_data = true;
            let counts = self.counts.entry(field).or_default();
            for scalar in scalars {
                match scalar.value {
                    None => counts.others += 1,
                    Some(value) if !known.contains(value) => counts.impossible += 1,
                    Some(value) => {
                        counts.possible += 1;
                        if self.arrived_count >= MIN_VALUES_FOR_RANK_TEST {
                            let rank = self.ranks[value as usize];
                            counts.ranked += 1;
                            counts.rank_sum += f64::from(rank) / f64::from(self.arrived_count);
                        }
                    }
                }
            }
        }
    }

    /// Records the delivery of a message from a node or service. Its recipient may learn the values
    /// in every field that has not been ruled out.
    fn on_deliver(&mut self, dest: u32, candidates: &Candidates) {
        for (field, scalars) in candidates.by_field() {
            let counts = self.counts.get(&field);
            if counts.is_some_and(|counts| counts.impossible == 0) {
                for value in values_of(scalars) {
                    self.may_know[dest as usize].insert(value);
                }
            }
        }
    }

    /// Returns `true` if the choice of carriers has relied on the heuristic rules 2 and 3, and not
    /// only on causality.
    fn is_ambiguous(&self) -> bool {
        let fields = self.counts.values();
        let candidates: Vec<&FieldCounts> = fields.filter(|counts| counts.is_causal()).collect();
        candidates.iter().any(|counts| {
            // If too few values have arrived for rule 3, a counter cannot be told from the real
            // carrier. That matters only if several fields are candidates.
            let is_untested = counts.ranked == 0 && candidates.len() > 1;
            !counts.is_carrier() || counts.others > 0 || is_untested
        })
    }

    fn carriers(&self) -> BTreeSet<Field> {
        self.counts
            .iter()
            .filter(|(_, counts)| counts.is_carrier())
            .map(|(&field, _)| field)
            .collect()
    }
}

fn values_of(scalars: &[Scalar]) -> impl Iterator<Item = ValueId> {
    scalars.iter().filter_map(|scalar| scalar.value)
}

/// The fields that were inferred to contain values.
pub(super) struct Carriers {
    carriers: BTreeSet<Field>,
    /// All fields that may deliver values, or none if no field is in doubt.
    evidence: BTreeMap<Field, Evidence>,
    /// `true` if a field was left out because it may be a digest. If it does deliver, values have
    /// arrived earlier than the carriers show.
    pub has_suspects: bool,
    /// `true` if every field that brought some value may be a digest.
    pub is_undecided: bool,
    is_ambiguous: bool,
    fields: Fields,
    /// The scalars of the last message. The buffer is reused.
    candidates: Candidates,
    saw_data: bool,
}

impl Carriers {
    /// Returns the carriers that an earlier analysis of the same journal has inferred.
    pub(super) fn restore(source: &ValueSource, endpoints: &Endpoints) -> Carriers {
        Carriers {
            carriers: source.fields.iter().copied().collect(),
            evidence: BTreeMap::new(),
            has_suspects: source.upper_bounds,
            is_undecided: false,
            is_ambiguous: source.ambiguous,
            fields: Fields::new(&endpoints.names),
            candidates: Candidates::default(),
            saw_data: false,
        }
    }

    pub(super) fn fields(&self) -> Vec<Field> {
        self.carriers.iter().copied().collect()
    }

    /// Appends the values in the carriers of `body` to `found`. Returns `false` if it is malformed.
    pub(super) fn extract(
        &mut self,
        body: &[u8],
        sender: EndpointKind,
        added: &AddedValues,
        found: &mut Vec<ValueId>,
    ) -> bool {
        let is_well_formed = scan(body, sender, added, &mut self.fields, &mut self.candidates);
        for (field, scalars) in self.candidates.by_field() {
            if self.carriers.contains(&field) {
                found.extend(values_of(scalars));
            }
        }
        is_well_formed
    }

    /// Returns `true` if a field that may be a digest bears on the times of the values.
    pub(super) fn is_in_doubt(&self) -> bool {
        !self.evidence.is_empty()
    }

    /// Iterates over the mentions in the body that was last passed to [`Carriers::extract`]. There
    /// are none unless a field [is in doubt](Carriers::is_in_doubt).
    pub(super) fn mentions(&self) -> impl Iterator<Item = (ValueId, Evidence)> {
        let fields = self.candidates.by_field();
        fields
            .filter_map(|(field, scalars)| Some((*self.evidence.get(&field)?, scalars)))
            .flat_map(|(evidence, scalars)| values_of(scalars).map(move |value| (value, evidence)))
    }

    /// Returns the type of the body that was last passed to [`Carriers::extract`], if it is a reply.
    pub(super) fn last_reply(&self) -> Option<MessageType> {
        let message_type = self.candidates.message_type;
        self.fields.is_reply(message_type).then_some(message_type)
    }

    /// Returns the carriers' names, such as `gossip.messages[]`.
    pub(super) fn labels(&self) -> Vec<String> {
        let mut labels: Vec<String> = self
            .carriers
            .iter()
            .filter_map(|&field| self.fields.label(field))
            .collect();
        labels.dedup();
        labels
    }

    /// Returns `true` if a field may have been mistaken for a carrier, or a carrier for another field.
    pub(super) fn is_ambiguous(&self) -> bool {
        self.is_ambiguous || self.has_suspects
    }

    /// Returns `true` if messages contained data, but no field qualified as a carrier.
    pub(super) fn inference_failed(&self) -> bool {
        self.saw_data && self.carriers.is_empty()
    }
}
