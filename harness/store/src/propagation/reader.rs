//! The pass over the journal.

use std::io::{self, BufRead};

use swelkie_checkers::{Element, Nanos};
use swelkie_engine::Omitted;
use swelkie_protocol::NodeId;

use super::arrivals::{Arrivals, MAX_CELLS};
use super::bodies::{self, RequestKind};
use super::cost::Usage;
use super::elements::AddedElements;
use super::guess::{self, Candidates, Carriers, Fields, Learner, MayCarry};
use super::manifest::Manifest;
use super::map::Map;
use super::trace::{ElementTrace, Leg, Loss};
use super::{Follow, MAX_TRACES, Propagation, Question, is_about_spread};
use crate::journal::{Event, InFlight, Lines, Record, SentMessage};

/// A message on its way that carries something.
struct CarrierInFlight<T> {
    /// Who wrote it: a place, or none for a client.
    src: Option<u32>,
    /// The place it is for.
    dest: u32,
    cargo: T,
}

/// What a message on its way carries.
enum Contents {
    /// A node's new life.
    Init,
    /// When it was sent, elements, and a leg for each of them that is traced.
    Elements(Nanos, Box<[Element]>, Vec<Leg>),
}

/// Drops of elements that are kept, in all.
const MAX_LOSSES: usize = 2_000_000;

/// The trace of an element that is not followed.
pub(super) const NONE: u32 = u32::MAX;

/// The elements to follow, some perhaps more than once.
fn followed(follow: Follow, known: &AddedElements, places: usize) -> Vec<Element> {
    match follow {
        Follow::Astray(verdict) => {
            let told = verdict.anomalies.iter().filter(|one| is_about_spread(one));
            let told = told.filter_map(|anomaly| known.find(anomaly.element.as_deref()?));
            let missing = verdict.missing.iter().map(|missing| missing.element);
            told.chain(missing)
                .take(MAX_TRACES / places.max(1))
                .collect()
        }
        Follow::Elements(texts) | Follow::Closely(texts) => {
            texts.iter().filter_map(|text| known.find(text)).collect()
        }
        Follow::All => {
            let all = 0..known.bound() as Element;
            all.filter(|&element| known.asked(element).is_some())
                .collect()
        }
    }
}

/// Reads a journal and collects what it says.
pub(super) struct PropagationReader<'a> {
    question: Question<'a>,
    known: AddedElements,
    map: Map,
    /// None for built-in nodes.
    carriers: Option<Carriers>,
    in_flight: InFlight<CarrierInFlight<Contents>>,
    arrivals: Arrivals,
    usage: Usage,
    traces: Vec<ElementTrace>,
    /// By element: its trace, or [`NONE`].
    trace_of: Vec<u32>,
    /// What each message carried, if elements are followed closely.
    manifest: Option<Manifest>,
    /// How many more drops are kept.
    losses_left: usize,
    all_losses: bool,
    found: Vec<Element>,
    /// The body of a built-in node in which they were found: most go to many, one after the other.
    found_in: Vec<u8>,
    too_many_cells: bool,
    too_long: bool,
    bodies_missing: bool,
    /// What the journal leaves out by now.
    omitted: Option<Omitted>,
    unread_lines: u64,
    unread_bodies: u64,
}

impl<'a> PropagationReader<'a> {
    pub fn new(question: &Question<'a>) -> PropagationReader<'a> {
        let history = question.history;
        let known = AddedElements::of(history);
        let map = Map::new(history, question.services);
        let places = map.names.len();
        let too_many_cells = places.saturating_mul(known.bound()) > MAX_CELLS;
        let rows = if too_many_cells { 0 } else { known.bound() };
        let followed = if too_many_cells {
            Vec::new()
        } else {
            followed(question.follow, &known, places)
        };
        let mut trace_of = vec![NONE; rows];
        let mut traces: Vec<ElementTrace> = Vec::new();
        for element in followed {
            let slot = &mut trace_of[element as usize];
            if *slot == NONE {
                *slot = traces.len() as u32;
                let text = history.elements.text(element);
                traces.push(ElementTrace::new(element, text, places));
            }
        }
        PropagationReader {
            question: *question,
            arrivals: Arrivals::new(map.nodes, places, rows),
            usage: Usage::default(),
            map,
            known,
            carriers: None,
            in_flight: InFlight::default(),
            traces,
            trace_of,
            manifest: matches!(question.follow, Follow::Closely(_)).then(Manifest::new),
            losses_left: MAX_LOSSES,
            all_losses: true,
            found: Vec::new(),
            found_in: Vec::new(),
            too_many_cells,
            too_long: false,
            bodies_missing: false,
            omitted: None,
            unread_lines: 0,
            unread_bodies: 0,
        }
    }

    /// Whether the first arrivals would not fit into memory.
    pub fn is_too_large(&self) -> bool {
        self.too_many_cells
    }

    /// First pass: which fields of strangers' messages carry elements.
    pub fn learn(&mut self, source: impl BufRead) -> io::Result<()> {
        let mut lessons = Learner::new(self.map.names.len(), self.known.bound());
        let mut paths = Fields::new(self.map.names.iter().map(NodeId::as_str));
        let mut in_flight: InFlight<CarrierInFlight<LearnedCargo>> = InFlight::default();
        let mut found = Candidates::default();
        let (known, map, elements) = (&self.known, &self.map, &mut self.found);
        let tail = records(source, self.question.limit, |record| {
            if let Event::Send(message) = &record.event {
                let (Some(dest), Some(body)) = (map.place(&message.dest), message.body) else {
                    return;
                };
                let src = map.place(&message.src);
                let cargo = if let Some(src) = src {
                    if !guess::look(body, map.is_service(src), known, &mut paths, &mut found) {
                        return;
                    }
                    LearnedCargo::Message(lessons.sent(src, &mut found))
                } else {
                    elements.clear();
                    bodies::request(body, known, elements);
                    LearnedCargo::Request(elements.as_slice().into())
                };
                if !cargo.is_empty() {
                    in_flight.send(record.id, CarrierInFlight { src, dest, cargo });
                }
                return;
            }
            let flight = in_flight.follow(record);
            let arrived = flight.filter(|_| matches!(record.event, Event::Deliver(_)));
            match arrived.map(|flight| (flight.dest, &flight.cargo)) {
                Some((dest, LearnedCargo::Message(message))) => lessons.arrived(dest, message),
                Some((dest, LearnedCargo::Request(elements))) => {
                    elements
                        .iter()
                        .for_each(|&element| lessons.requested(dest, element));
                }
                None => {}
            }
        })?;
        self.too_long = tail.too_long;
        self.carriers = Some(lessons.carriers(paths));
        Ok(())
    }

    /// Last pass: where elements went.
    pub fn follow(&mut self, source: impl BufRead) -> io::Result<()> {
        if self.too_long {
            return Ok(());
        }
        let tail = records(source, self.question.limit, |record| self.take(record))?;
        self.too_long = tail.too_long;
        self.unread_lines = tail.unread;
        Ok(())
    }

    fn take(&mut self, record: &Record) {
        match &record.event {
            Event::Send(message) => {
                // What brings something new has its body where it arrives.
                self.sent(record, message, self.omitted.is_none());
            }
            Event::Omit(what) => self.omitted = Some(*what),
            Event::Duplicate => {
                if let Some(flight) = self.in_flight.follow(record)
                    && let Contents::Elements(_, _, legs) = &flight.cargo
                {
                    for leg in legs {
                        self.traces[leg.trace].sent(flight.dest);
                    }
                }
            }
            Event::Deliver(message) => {
                if let Some(message) = message {
                    self.sent(record, message, true);
                }
                self.delivered(record);
            }
            Event::Drop { why, fault } => self.dropped(record, why, fault.as_deref()),
        }
    }

    fn dropped(&mut self, record: &Record, why: &str, fault: Option<&str>) {
        let Some(flight) = self.in_flight.follow(record) else {
            return;
        };
        let Contents::Elements(_, _, legs) = &flight.cargo else {
            return;
        };
        let place = flight.dest;
        for leg in legs {
            let trace = &mut self.traces[leg.trace];
            trace.dropped(record.at, place, why, fault, leg);
            if self.manifest.is_some() {
                self.all_losses &= self.losses_left > 0;
                if self.losses_left > 0 {
                    self.losses_left -= 1;
                    let message = record.id;
                    trace.losses.push(Loss { message, place });
                }
            }
        }
    }

    /// Reads what a message carries; `needed` says whether its body has to be there.
    fn sent(&mut self, record: &Record, message: &SentMessage, needed: bool) {
        let id = record.id;
        let Some(dest) = self.map.place(&message.dest) else {
            return;
        };
        let Some(body) = message.body else {
            self.bodies_missing |= needed;
            return;
        };
        let from = self.map.place(&message.src);
        let again = from.is_some() && self.found_in == body;
        if !again {
            self.found.clear();
            self.found_in.clear();
        }
        let read = match from {
            None => match bodies::request(body, &self.known, &mut self.found) {
                Some(RequestKind::Init) => {
                    let (src, cargo) = (None, Contents::Init);
                    self.in_flight
                        .send(id, CarrierInFlight { src, dest, cargo });
                    true
                }
                Some(RequestKind::Topology(topology)) => {
                    self.map.learn_topology(topology);
                    true
                }
                Some(RequestKind::Other) => true,
                None => false,
            },
            Some(from) => {
                self.map.note_link(from, dest);
                match &mut self.carriers {
                    None if again => true,
                    None => {
                        let read = bodies::builtin(body, &self.known, &mut self.found);
                        if read {
                            self.found_in.extend_from_slice(body);
                        }
                        read
                    }
                    Some(carriers) => {
                        let service = self.map.is_service(from);
                        carriers.read(body, service, &self.known, &mut self.found)
                    }
                }
            }
        };
        self.unread_bodies += u64::from(!read);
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
            self.legs(&message.src, from, dest)
        };
        let cargo = Contents::Elements(record.at, self.found.as_slice().into(), legs);
        self.usage.carrying += u64::from(from.is_some());
        let src = from;
        self.in_flight
            .send(id, CarrierInFlight { src, dest, cargo });
    }

    /// The legs of the traced elements in a message.
    fn legs(&mut self, src: &str, from: Option<u32>, dest: u32) -> Vec<Leg> {
        let mut legs = Vec::new();
        for element in &self.found {
            let trace = self.trace_of[*element as usize];
            if trace == NONE {
                continue;
            }
            let trace = trace as usize;
            let leg = Leg {
                trace,
                from: src.into(),
                parent: from.and_then(|from| self.traces[trace].latest[from as usize]),
            };
            self.traces[trace].sent(dest);
            legs.push(leg);
        }
        legs
    }

    fn delivered(&mut self, record: &Record) {
        let Some(flight) = self.in_flight.follow(record) else {
            return;
        };
        match &flight.cargo {
            Contents::Init => self.map.lives[flight.dest as usize].push(record.at),
            Contents::Elements(sent, elements, legs) => {
                let mut new = false;
                for &element in elements {
                    let times = [*sent, record.at];
                    new |= (self.arrivals).carried(times, flight.src, flight.dest, element);
                }
                self.usage.new += u64::from(new && flight.src.is_some());
                for leg in legs {
                    let life = self.map.lives[flight.dest as usize].len() as u32;
                    let trace = &mut self.traces[leg.trace];
                    trace.arrived(record.at, record.id, (flight.dest, life), leg);
                }
            }
        }
    }

    /// What was found.
    pub fn finish(mut self) -> Propagation {
        if self.too_long {
            let why = format!("the journal has more than {} bytes", self.question.limit);
            return self.leave_out(&why);
        }
        // A part of the messages does not tell a way, nor who was never told.
        let wants_ways = !matches!(self.question.follow, Follow::Astray(_));
        let ends = self.omitted == Some(Omitted::Everything);
        if self.bodies_missing || ends || wants_ways && self.omitted.is_some() {
            return self.leave_out("past its size bound the journal holds no bodies");
        }
        if self.carriers.as_ref().is_some_and(Carriers::is_blind) {
            return self.leave_out(
                "no field of the nodes' messages to each other behaves like a carrier of elements",
            );
        }
        let mut warnings = Vec::new();
        if self.omitted.is_some() {
            warnings.push("the paths of elements and the number of their copies are left out: past its size bound the journal tells first arrivals alone".to_owned());
            self.traces.clear();
            self.arrivals.forget_copies();
            self.usage = Usage::default();
        }
        if self.unread_lines > 0 {
            warnings.push(format!(
                "{} lines of messages.jsonl are no records and were ignored",
                self.unread_lines
            ));
        }
        if self.unread_bodies > 0 {
            warnings.push(format!(
                "{} bodies could not be read for what they carried (nested too deep, or a field twice)",
                self.unread_bodies
            ));
        }
        let labels = self
            .carriers
            .as_ref()
            .map_or_else(Vec::new, Carriers::labels);
        self.into_propagation(labels, warnings, false)
    }

    /// Nothing was found, and why.
    pub fn leave_out(self, why: &str) -> Propagation {
        let warning = format!("what messages carried (`carried`) is left out: {why}");
        self.into_propagation(Vec::new(), vec![warning], true)
    }

    fn into_propagation(
        self,
        carriers: Vec<String>,
        warnings: Vec<String>,
        left_out: bool,
    ) -> Propagation {
        let exact_carriers = ["broadcast.message", "gossip.messages[]"].map(str::to_owned);
        let exact = self.question.builtin;
        Propagation {
            exact,
            carriers: if exact {
                exact_carriers.into()
            } else {
                carriers
            },
            warnings,
            left_out,
            known: self.known,
            arrivals: self.arrivals,
            usage: self.usage,
            traces: self.traces,
            trace_of: self.trace_of,
            map: self.map,
            manifest: self.manifest,
            all_losses: self.all_losses,
        }
    }
}

enum LearnedCargo {
    Request(Box<[Element]>),
    Message(MayCarry),
}

impl LearnedCargo {
    fn is_empty(&self) -> bool {
        match self {
            LearnedCargo::Request(elements) => elements.is_empty(),
            LearnedCargo::Message(message) => message.is_empty(),
        }
    }
}

/// How reading ended.
struct JournalEnd {
    too_long: bool,
    unread: u64,
}

/// Hands over every record in order.
fn records(
    source: impl BufRead,
    limit: u64,
    mut each: impl FnMut(&Record),
) -> io::Result<JournalEnd> {
    let mut tail = JournalEnd {
        too_long: false,
        unread: 0,
    };
    let mut lines = Lines::new(source);
    while let Some(line) = lines.read()? {
        if line.begin + line.text.len() as u64 > limit {
            tail.too_long = true;
            break;
        }
        match line.record() {
            Some(record) => each(&record),
            None => tail.unread += u64::from(!line.is_torn()),
        }
    }
    Ok(tail)
}
