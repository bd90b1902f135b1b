//! Why an element is not where it should be, in words: its path, what was dropped on the
//! way, who could have told, which faults acted.

use swelkie_checkers::{Anomaly, Nanos};
use swelkie_engine::FaultRecord;
use swelkie_protocol::text::{excerpt, list, short};
use swelkie_protocol::units::moment;
use swelkie_protocol::{NodeId, Time};

use super::path::{Arrival, Path, Presence};
use super::trace::Dropped;
use super::{Propagation, is_about_spread};

/// Steps shown at either end of a long path.
const ENDS: usize = 4;
/// Names, moments and faults shown in a list, and other places where it was stopped.
const NAMES: usize = 4;
const FEW: usize = 3;

impl Propagation {
    /// What messages and faults say about an anomaly of the kinds lost, partial and
    /// vanished, in a few lines; `healed` is when the last fault ended. None if the element was
    /// not followed.
    #[must_use]
    pub fn explain(
        &self,
        anomaly: &Anomaly,
        faults: &[FaultRecord],
        healed: Option<Time>,
    ) -> Option<String> {
        let text = anomaly
            .element
            .as_deref()
            .filter(|_| is_about_spread(anomaly))?;
        let element = self.known.find(text)?;
        let (path, node) = (self.path(element)?, anomaly.node?);
        let asked = self.known.asked(element)?;
        let place = path.places.get(node).filter(|place| !place.service)?;
        let text = self.describe(&path, node);
        if place.has_it() {
            return Some(format!("{text}. The network did its part."));
        }
        let concerned: Vec<&FaultRecord> = (faults.iter())
            .filter(|fault| is_concerned(fault, &path, place))
            .collect();
        let since = asked.acked.unwrap_or(asked.invoked);
        let until = healed.map_or(Nanos::MAX, Time::nanos);
        let acted = |fault: &&FaultRecord| fault.touched > 0 && lasted(fault, since, until);
        let behind = match concerned.as_slice() {
            [] => match faults.iter().filter(acted).collect::<Vec<_>>().as_slice() {
                [] => "No fault acted after that".to_owned(),
                acted => format!("Faults that acted after that: {}", tell(acted)),
            },
            concerned => format!("Behind it: {}", tell(concerned)),
        };
        Some(format!("{text}. {behind}."))
    }

    /// Who could have told a node, its neighbours in the topology and whoever sent it any
    /// message, and when the element came to them.
    #[must_use]
    pub fn tellers(&self, path: &Path, node: usize) -> Vec<(NodeId, Option<Nanos>)> {
        let tellers = self.map.tellers(node as u32).map(|teller| {
            let first = path.first(teller as usize);
            let had_it = first.map(|arrival| path.arrivals[arrival].at_ns);
            (self.map.names[teller as usize].clone(), had_it)
        });
        tellers.collect()
    }

    /// How far an element got towards a node, in a line or two.
    #[must_use]
    pub fn describe(&self, path: &Path, node: usize) -> String {
        let element = short(&path.element);
        let Some(last) = self.nearest(path, node) else {
            let stopped: Vec<String> = stopped(path).map(towards).collect();
            let none = "no request with it was sent".to_owned();
            let stopped = if stopped.is_empty() {
                none
            } else {
                stopped.join("; ")
            };
            return format!("{element} came to no node; {stopped}");
        };
        let place = &path.places[node];
        let mut text = format!("{element}: {}", chain(&path.chain(last)));
        if place.latest.is_none() {
            text += &format!("; {}{}", towards(place), self.neighbours(path, node));
            if !place.is_under_way() {
                for place in stopped(path).take(FEW) {
                    text += &format!("; {}", towards(place));
                }
            }
            let nodes = path.places.iter().filter(|place| !place.service);
            let reached = nodes.clone().filter(|place| place.latest.is_some()).count();
            text += &format!("; it came to {reached} of {} nodes", nodes.count());
        } else if !place.has_it() {
            let again: Vec<String> = place.restarts_ns.iter().copied().map(moment).collect();
            let (name, again) = (place.name.as_str(), list(&again, FEW));
            text += &format!("; {name} was started again at {again}; {}", towards(place));
        }
        if !path.exact {
            text += " (a guess at what these messages carry)";
        }
        text
    }

    /// The arrival at the node, or else the last one among those who could have told it, or any.
    fn nearest(&self, path: &Path, node: usize) -> Option<usize> {
        let tellers = self.map.tellers(node as u32);
        let could = tellers.filter_map(|teller| path.first(teller as usize));
        let all = (0..path.places.len()).filter_map(|place| path.first(place));
        let latest = path.places[node].latest;
        latest.or_else(|| could.max()).or_else(|| all.max())
    }

    /// `; n4's neighbours n1 and n3 had it`
    fn neighbours(&self, path: &Path, node: usize) -> String {
        let name = path.places[node].name.as_str();
        let all = self.tellers(path, node);
        let had = all.iter().filter(|(_, had_it)| had_it.is_some());
        let names = |(name, _): &(NodeId, _)| name.as_str().to_owned();
        let had: Vec<String> = had.map(names).collect();
        let all: Vec<String> = all.iter().map(names).collect();
        match (had.len(), all.len()) {
            (_, 0) => String::new(),
            (0, 1) => format!("; {name}'s only neighbour {} did not have it", all[0]),
            (0, _) => format!("; of {name}'s neighbours {} none had it", list(&all, NAMES)),
            (1, 1) => format!("; {name}'s only neighbour {} had it", had[0]),
            (some, many) if some == many => {
                format!("; {name}'s neighbours {} had it", list(&had, NAMES))
            }
            (_, _) => format!(
                "; of {name}'s neighbours {} only {} had it",
                list(&all, NAMES),
                list(&had, NAMES)
            ),
        }
    }
}

/// Where it was sent and never came.
fn stopped(path: &Path) -> impl Iterator<Item = &Presence> {
    let places = path.places.iter();
    places.filter(|place| place.latest.is_none() && place.is_under_way())
}

fn lasted(fault: &FaultRecord, since: Nanos, until: Nanos) -> bool {
    let began = fault.began.is_some_and(|began| began.nanos() <= until);
    began && fault.ended.is_none_or(|ended| ended.nanos() >= since)
}

/// Whether a fault dropped messages with the element where it matters, or took the node down
/// when it had it or should have got it.
pub(crate) fn is_concerned(fault: &FaultRecord, path: &Path, place: &Presence) -> bool {
    let is_untold = place.latest.is_none() && !place.is_under_way();
    let elsewhere = stopped(path).take(FEW).filter(|_| is_untold);
    let dropped = elsewhere.chain([place]).flat_map(|place| &place.dropped);
    if dropped
        .into_iter()
        .any(|drops| drops.fault.as_ref() == Some(&fault.name))
    {
        return true;
    }
    let down = place
        .dropped
        .iter()
        .filter(|drops| drops.why == "node-down");
    let down = down.map(|drops| (drops.times_ns[0], drops.last_ns));
    let had_it = place.latest.map(|arrival| path.arrivals[arrival].at_ns);
    let forgotten = had_it.zip(place.restarts_ns.last().copied());
    fault.scope.ends(place.name.as_str())
        && down
            .chain(forgotten)
            .any(|(since, until)| lasted(fault, since, until))
}

/// `partition-1 (cut n0 | n1 n2, 1.250 s to 3.000 s, touched 40)`, …
pub(crate) fn tell(faults: &[&FaultRecord]) -> String {
    let tell = |fault: &&FaultRecord| {
        let (name, summary) = (safe(&fault.name), safe(&fault.summary));
        let began = fault.began.map_or(0, Time::nanos);
        let ended = fault.ended.map(Time::nanos);
        let ended = ended.map_or_else(|| "the end".to_owned(), moment);
        let (began, touched) = (moment(began), fault.touched);
        format!("{name} ({summary}, {began} to {ended}, touched {touched})")
    };
    list(&faults.iter().map(tell).collect::<Vec<_>>(), FEW)
}

/// Text that may act on a terminal, so that it does not.
fn safe(text: &str) -> String {
    excerpt(text.as_bytes(), 80)
}

/// `c3 → n0 at 1.200 s → n1 at 1.301 s`
fn chain(steps: &[&Arrival]) -> String {
    let mut text = steps[0].from.as_str().to_owned();
    let hidden = steps.len().saturating_sub(2 * ENDS);
    for (index, step) in steps.iter().enumerate() {
        if hidden == 0 || !(ENDS..ENDS + hidden).contains(&index) {
            text += &format!(" → {} at {}", step.to.as_str(), moment(step.at_ns));
        } else if index == ENDS {
            text += &format!(" → … {hidden} more …");
        }
    }
    text
}

/// What became of messages that carried the element to a place, since it came there last.
fn towards(place: &Presence) -> String {
    let (name, drops) = (place.name.as_str(), &place.dropped);
    let (since, again) = match place.latest {
        Some(_) => (" since it had it", " again"),
        None => ("", ""),
    };
    let reasons = drops.iter().map(|one| reason(one, name, drops.len() > 1));
    let reasons = reasons.collect::<Vec<_>>().join("; ");
    let dropped = match drops.iter().map(|drops| drops.count).sum::<u64>() {
        0 => String::new(),
        1 => format!("1 message that carried it was dropped ({reasons})"),
        many => format!("{many} messages that carried it were dropped ({reasons})"),
    };
    let what = match (dropped.is_empty(), place.in_flight) {
        (true, 0) => format!("no message that carried it was sent{again}"),
        (true, 1) => "1 message that carried it is still in flight".to_owned(),
        (true, flying) => format!("{flying} messages that carried it are still in flight"),
        (false, 0) => dropped,
        (false, flying) => format!("{dropped}, {flying} still in flight"),
    };
    format!("towards {name}{since}: {what}")
}

/// `cut by partition-1 at 1.310 s and 1.412 s`
fn reason(drops: &Dropped, node: &str, counted: bool) -> String {
    let fault = match drops.fault.as_deref() {
        Some("network") | None => "the network".to_owned(),
        Some(name) => safe(name),
    };
    let why = match drops.why.as_str() {
        "cut" => format!("cut by {fault}"),
        "loss" => format!("lost by {fault}"),
        "node-down" => format!("{node} was down"),
        other => safe(other),
    };
    let times = &drops.times_ns;
    let when = if drops.count as usize > times.len() {
        format!("between {} and {}", moment(times[0]), moment(drops.last_ns))
    } else {
        let mut times: Vec<String> = times.iter().copied().map(moment).collect();
        times.dedup();
        format!("at {}", list(&times, times.len()))
    };
    match counted {
        true => format!("{}: {why} {when}", drops.count),
        false => format!("{why} {when}"),
    }
}
