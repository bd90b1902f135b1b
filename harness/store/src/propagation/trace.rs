//! Everything that happened to one element on its way, as it is read.
//!
//! A node may lose its memory: each life that an element reaches has an arrival
//! of its own, and what a life passes on descends from what that life got (or,
//! if it got nothing, restored: from what an earlier life got).
//!
//! ```text
//!   n1  life 1  ◄─ n0 ────► n2              arrivals: c3→n0, n0→n1 (life 1), n1→n2,
//!       killed, memory lost                           n2→n1 (life 2), n1→n3
//!       life 2  ◄─ n2 ────► n3              n3's path: c3 → n0 → n1 → n2 → n1 → n3
//! ```

use serde::Serialize;
use swelkie_checkers::{Element, Nanos};
use swelkie_protocol::NodeId;

/// An element came to a life of a place that did not have it.
pub(super) struct Arrived {
    pub at: Nanos,
    pub from: NodeId,
    pub place: u32,
    /// 1 for the first, 0 if the journal does not tell.
    pub life: u32,
    pub message: u64,
    /// The arrival of this element that the sender had it from.
    pub parent: Option<usize>,
    /// What was dropped on the way to the place before.
    pub before: Vec<Dropped>,
}

/// A message that carried an element was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Its number in the journal.
    pub message: u64,
    /// Whom it was for, an index into the path's places.
    pub place: u32,
}

/// Messages to one place that carried the element and were dropped for one reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Dropped {
    /// `cut`, `loss`, `node-down`.
    pub why: String,
    /// The fault that did it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// How many.
    pub count: u64,
    /// When the first few were dropped.
    pub times_ns: Vec<Nanos>,
    /// When the last was dropped.
    pub last_ns: Nanos,
    /// Who wrote the first of them.
    pub from: NodeId,
}

/// What was under way to one place.
#[derive(Clone, Default)]
pub(super) struct Inbound {
    pub in_flight: u64,
    /// Since the last arrival.
    pub drops: Vec<Dropped>,
    /// Deliveries to a life that had it already.
    pub copies: u64,
}

/// Times of drops that are kept, per reason.
const TIMES: usize = 3;

/// One element's way.
pub(super) struct ElementTrace {
    pub element: Element,
    /// Its JSON text.
    pub text: String,
    pub arrivals: Vec<Arrived>,
    /// By place: the arrival in the last life that had one.
    pub latest: Vec<Option<usize>>,
    /// By place.
    pub towards: Vec<Inbound>,
    /// Every drop, if it is followed closely.
    pub losses: Vec<Loss>,
}

/// A message on its way that carries a traced element.
pub(super) struct Leg {
    /// Which trace.
    pub trace: usize,
    pub from: NodeId,
    pub parent: Option<usize>,
}

impl ElementTrace {
    pub fn new(element: Element, text: &str, places: usize) -> ElementTrace {
        ElementTrace {
            element,
            text: text.to_owned(),
            arrivals: Vec::new(),
            latest: vec![None; places],
            towards: vec![Inbound::default(); places],
            losses: Vec::new(),
        }
    }

    /// A message that carries it is on its way to `dest`.
    pub fn sent(&mut self, dest: u32) {
        self.towards[dest as usize].in_flight += 1;
    }

    /// A message brought it to a life of a place.
    pub fn arrived(&mut self, at: Nanos, message: u64, (place, life): (u32, u32), leg: &Leg) {
        let towards = &mut self.towards[place as usize];
        towards.in_flight -= 1;
        let before = std::mem::take(&mut towards.drops);
        let latest = &mut self.latest[place as usize];
        if latest.is_some_and(|arrival| self.arrivals[arrival].life == life) {
            towards.copies += 1;
            return;
        }
        *latest = Some(self.arrivals.len());
        self.arrivals.push(Arrived {
            at,
            from: leg.from.clone(),
            place,
            life,
            message,
            parent: leg.parent,
            before,
        });
    }

    /// A message that carried it was dropped.
    pub fn dropped(&mut self, at: Nanos, place: u32, why: &str, fault: Option<&str>, leg: &Leg) {
        let towards = &mut self.towards[place as usize];
        towards.in_flight -= 1;
        let same = |drops: &&mut Dropped| drops.why == why && drops.fault.as_deref() == fault;
        if let Some(drops) = towards.drops.iter_mut().find(same) {
            drops.count += 1;
            drops.last_ns = at;
            if drops.times_ns.len() < TIMES {
                drops.times_ns.push(at);
            }
            return;
        }
        towards.drops.push(Dropped {
            why: why.to_owned(),
            fault: fault.map(str::to_owned),
            count: 1,
            times_ns: vec![at],
            last_ns: at,
            from: leg.from.clone(),
        });
    }
}
