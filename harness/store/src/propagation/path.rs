//! The path of an element through the cluster, in names: for evidence, pages and exports.

use serde::Serialize;
use swelkie_checkers::{Element, Nanos};
use swelkie_protocol::NodeId;

use super::Propagation;
use super::trace::{Dropped, ElementTrace, Loss};

/// Where an element came, and for each node and service what became of the messages that
/// should have brought it there.
#[derive(Clone, Debug, Serialize)]
pub struct Path {
    /// The element, JSON text.
    pub element: String,
    /// Its number in the history.
    #[serde(skip)]
    pub number: Element,
    /// False if what messages carried is a guess.
    pub exact: bool,
    /// In the order of time.
    pub arrivals: Vec<Arrival>,
    /// The nodes, then the services.
    pub places: Vec<Presence>,
    /// Every message that carried it and was dropped, if that was asked for.
    #[serde(skip)]
    pub losses: Vec<Loss>,
}

/// The element came to a life of a place that did not have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Arrival {
    /// Who wrote the message, whatever sender it named.
    pub from: NodeId,
    /// Who got it.
    pub to: NodeId,
    /// Which of the path's places that is.
    pub place: usize,
    /// When.
    pub at_ns: Nanos,
    /// The message's number in the journal.
    pub message: u64,
    /// Which life of the place, counted from 1; 0 for one whose start was not seen.
    pub life: usize,
    /// How many nodes and services it had come by: 0 where a client brought it.
    pub hops: usize,
    /// The arrival that the sender had it from; none where a client brought it.
    pub parent: Option<usize>,
    /// Messages with it to this place that were dropped since it had come there before,
    /// if ever.
    pub dropped_before: Vec<Dropped>,
}

/// How the element stands at a node or a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Presence {
    /// Its name.
    pub name: NodeId,
    /// Whether it is a service.
    pub service: bool,
    /// The latest arrival there.
    pub latest: Option<usize>,
    /// When it was started again since.
    pub restarts_ns: Vec<Nanos>,
    /// Deliveries to a life that had it already.
    pub copies: u64,
    /// Messages with it to this place that were dropped since it came there last.
    pub dropped: Vec<Dropped>,
    /// Messages with it on their way to this place when the recording ended.
    pub in_flight: u64,
}

impl Presence {
    /// Whether the last life has it.
    #[must_use]
    pub fn has_it(&self) -> bool {
        self.latest.is_some() && self.restarts_ns.is_empty()
    }

    /// Whether messages with it are on their way there, or were dropped.
    #[must_use]
    pub fn is_under_way(&self) -> bool {
        self.in_flight > 0 || !self.dropped.is_empty()
    }
}

impl Path {
    /// An arrival and those that it descends from, the first one first.
    #[must_use]
    pub fn chain(&self, last: usize) -> Vec<&Arrival> {
        let parents = |&arrival: &usize| self.arrivals[arrival].parent;
        let chain = std::iter::successors(Some(last), parents);
        let mut chain: Vec<&Arrival> = chain.map(|arrival| &self.arrivals[arrival]).collect();
        chain.reverse();
        chain
    }

    /// The first arrival at a place.
    #[must_use]
    pub fn first(&self, place: usize) -> Option<usize> {
        let mut arrivals = self.arrivals.iter();
        arrivals.position(|arrival| arrival.place == place)
    }
}

impl Propagation {
    /// The paths of the elements that were followed, in the order of the question. None if
    /// the journal could not be used.
    pub fn paths(&self) -> impl Iterator<Item = Path> {
        let traces = self.traces.iter().filter(|_| !self.left_out);
        traces.map(|trace| self.path_of(trace))
    }

    /// The path of an element, if it was followed.
    #[must_use]
    pub fn path(&self, element: Element) -> Option<Path> {
        let &trace = self.trace_of.get(element as usize)?;
        let trace = self.traces.get(trace as usize)?;
        (!self.left_out).then(|| self.path_of(trace))
    }

    fn path_of(&self, trace: &ElementTrace) -> Path {
        let map = &self.map;
        let mut arrivals: Vec<Arrival> = Vec::with_capacity(trace.arrivals.len());
        for arrival in &trace.arrivals {
            let before = arrival.parent.map_or(0, |parent| arrivals[parent].hops);
            // A sender that never got it counts as its origin.
            let is_client = map.place(arrival.from.as_str()).is_none();
            arrivals.push(Arrival {
                from: arrival.from.clone(),
                to: map.names[arrival.place as usize].clone(),
                place: arrival.place as usize,
                at_ns: arrival.at,
                message: arrival.message,
                life: arrival.life as usize,
                hops: if is_client { 0 } else { before + 1 },
                parent: arrival.parent,
                dropped_before: arrival.before.clone(),
            });
        }
        let places = trace.towards.iter().enumerate().map(|(place, towards)| {
            let latest = trace.latest[place];
            let life = latest.map(|arrival| trace.arrivals[arrival].life as usize);
            Presence {
                name: map.names[place].clone(),
                service: place >= map.nodes,
                latest,
                restarts_ns: life.map_or_else(Vec::new, |life| map.lives[place][life..].to_vec()),
                copies: towards.copies,
                dropped: towards.drops.clone(),
                in_flight: towards.in_flight,
            }
        });
        Path {
            element: trace.text.clone(),
            number: trace.element,
            exact: self.exact,
            places: places.collect(),
            arrivals,
            losses: trace.losses.clone(),
        }
    }
}
