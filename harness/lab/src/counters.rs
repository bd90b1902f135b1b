//! Counting while a trial goes on.
//!
//! What every message costs is kept small: a message is counted when it is sent, with
//! all others of its multicast at once; a rumor when somebody learns it, which is rare
//! among deliveries. Only the load of the nodes is counted at each delivery, by code
//! that is not there unless it was asked for.

use std::time::Duration;

use swelkie_nodes::strategy::Rumor;
use swelkie_protocol::{Peer, Seed, Time};

use super::conditions::Conditions;
use super::trial::{End, Reach, SHARES, Trial, TrialTraffic};

/// What happens in a trial, counted.
#[derive(Clone, Debug)]
pub struct Counters {
    pub trial: Trial,
    /// Set once everybody knows everything, if that ends the trial, or it is a storm.
    pub over: bool,
    /// When a rumor was broadcast or carried last.
    pub news: Time,
    /// So many messages and timers are not a storm yet.
    events: u64,
    /// Nor are so many messages on their way.
    underway: u64,
    /// Who is not among everybody any more; empty if all are.
    stopped: Vec<bool>,
    until_everybody: bool,
    rumors: Vec<Spreading>,
    /// How many rumors somebody does not know yet, those to come included.
    missing: u32,
    /// By rumor, then node; what nobody learned is not reset.
    hops: Vec<u16>,
    load: Vec<Load>,
    /// Nanoseconds; 0 if neither load nor hops are counted.
    stretch: u64,
}

/// A message to some nodes.
#[derive(Clone, Copy, Debug)]
pub struct Multicast {
    /// Its number.
    pub message: u32,
    /// How many of the destinations it is for.
    pub count: u32,
    /// How many rumors it carries.
    pub carried: u32,
    /// Its size as JSON; 0 if that is not measured.
    pub bytes: u32,
}

/// A rumor on its way.
#[derive(Clone, Copy, Debug)]
struct Spreading {
    reached: u32,
    /// How many have to know it for the next mark to be set.
    goal: u32,
    /// Which mark that is.
    mark: u8,
    last_hop: u16,
    last: Time,
}

/// What a node received in the stretch it received something in last.
#[derive(Clone, Copy, Debug, Default)]
struct Load {
    stretch: u32,
    messages: u32,
}

impl Counters {
    pub fn new(conditions: &Conditions) -> Counters {
        let Conditions { closely, nodes, .. } = conditions;
        let rumors = conditions.broadcasts.len();
        let nodes = *nodes as usize;
        Counters {
            trial: Trial {
                seed: Seed(0),
                nodes: conditions.nodes,
                audience: conditions.nodes,
                rumors: Vec::with_capacity(rumors),
                traffic: TrialTraffic::default(),
                peak_load: 0,
                end: End::Quiet,
                ended: Time::ZERO,
            },
            over: false,
            news: Time::ZERO,
            events: conditions.events,
            underway: conditions.underway,
            stopped: Vec::new(),
            until_everybody: conditions.until_everybody,
            rumors: Vec::with_capacity(rumors),
            missing: 0,
            hops: vec![0; if closely.is_some() { nodes * rumors } else { 0 }],
            load: vec![Load::default(); if closely.is_some() { nodes } else { 0 }],
            stretch: closely.map_or(0, |span| nanos(span).max(1)),
        }
    }

    /// A new trial of so many rumors begins.
    pub fn reset(&mut self, seed: Seed, rumors: usize) {
        let trial = &mut self.trial;
        trial.seed = seed;
        trial.audience = trial.nodes;
        trial.rumors.clear();
        trial.rumors.resize(rumors, Reach::default());
        trial.traffic = TrialTraffic::default();
        trial.peak_load = 0;
        self.stopped.clear();
        self.over = false;
        self.news = Time::ZERO;
        self.rumors.clear();
        self.missing = rumors as u32;
        self.load.fill(Load::default());
    }

    /// A client broadcasts the next rumor.
    pub fn begin(&mut self, now: Time) -> Rumor {
        self.news = now;
        let rumor = Rumor(self.rumors.len() as u32);
        self.rumors.push(Spreading {
            reached: 0,
            goal: goal(self.trial.audience, 0),
            mark: 0,
            last_hop: 0,
            last: now,
        });
        self.trial.rumors[rumor.index()].began = now;
        rumor
    }

    /// The node is down, or killed before it took the rumor from the client: nobody will
    /// ever hear of it, or need be waited for.
    pub fn refuse(&mut self) {
        self.complete();
    }

    /// A node took a rumor from the client.
    pub fn accepted(&mut self, now: Time, node: Peer, rumor: Rumor) {
        self.trial.rumors[rumor.index()].origin = Some(node);
        self.learn(now, node, rumor, 0);
    }

    /// A node learned a rumor from another one.
    pub fn delivered(&mut self, now: Time, node: Peer, from: Peer, rumor: Rumor) {
        self.trial.traffic.learned += 1;
        let hop = if self.stretch > 0 {
            self.hops[self.cell(from, rumor)].saturating_add(1)
        } else {
            0
        };
        self.learn(now, node, rumor, hop);
    }

    fn learn(&mut self, now: Time, node: Peer, rumor: Rumor, hop: u16) {
        if self.stretch > 0 {
            let cell = self.cell(node, rumor);
            self.hops[cell] = hop;
        }
        let spreading = &mut self.rumors[rumor.index()];
        spreading.reached += 1;
        spreading.last_hop = spreading.last_hop.max(hop);
        spreading.last = now;
        if spreading.reached >= spreading.goal {
            self.mark(now, rumor);
        }
    }

    /// A rumor reached another share of everybody, or several.
    #[cold]
    fn mark(&mut self, now: Time, rumor: Rumor) {
        let spreading = &mut self.rumors[rumor.index()];
        let reach = &mut self.trial.rumors[rumor.index()];
        while spreading.reached >= spreading.goal {
            reach.times[usize::from(spreading.mark)] = Some(now.since(reach.began));
            spreading.mark += 1;
            if usize::from(spreading.mark) == SHARES.len() {
                spreading.goal = u32::MAX;
                self.complete();
                return;
            }
            spreading.goal = goal(self.trial.audience, usize::from(spreading.mark));
        }
    }

    fn complete(&mut self) {
        self.missing -= 1;
        self.over |= self.missing == 0 && self.until_everybody;
    }

    /// Whether a node is among everybody; any is if nobody is.
    pub fn counts(&self, node: Peer) -> bool {
        self.stopped.get(node.index()) != Some(&true) || self.trial.audience == 0
    }

    /// A node forgot a rumor.
    pub fn forgot(&mut self, node: Peer, rumor: Rumor) {
        if self.stopped.get(node.index()) != Some(&true) {
            self.rumors[rumor.index()].reached -= 1;
            self.mark_again(rumor);
        }
    }

    /// A node is stopped for good and not among everybody any more; these are the rumors it knew.
    pub fn leave(&mut self, node: Peer, known: impl Iterator<Item = Rumor>) {
        self.stopped.resize(self.trial.nodes as usize, false);
        if std::mem::replace(&mut self.stopped[node.index()], true) {
            return;
        }
        self.trial.audience -= 1;
        known.for_each(|rumor| self.rumors[rumor.index()].reached -= 1);
        for rumor in 0..self.rumors.len() as u32 {
            self.mark_again(Rumor(rumor));
        }
    }

    /// Finds anew which shares of everybody know a rumor. Those that do because somebody left
    /// who did not have known it since the last of the others learned it.
    fn mark_again(&mut self, rumor: Rumor) {
        let audience = self.trial.audience;
        let spreading = &mut self.rumors[rumor.index()];
        let reach = &mut self.trial.rumors[rumor.index()];
        let before = usize::from(spreading.mark);
        let marks = 0..SHARES.len();
        let now = marks.filter(|&mark| goal(audience, mark) <= spreading.reached);
        let now = now.count();
        reach.times[now..].fill(None);
        reach.times[before.min(now)..now].fill(Some(spreading.last.since(reach.began)));
        spreading.mark = now as u8;
        let complete = |marks| marks == SHARES.len();
        spreading.goal = match complete(now) {
            true => u32::MAX,
            false => goal(audience, now),
        };
        match (complete(before), complete(now)) {
            (true, false) => self.missing += 1,
            (false, true) => self.complete(),
            _ => {}
        }
    }

    /// A message is sent.
    pub fn sent(&mut self, now: Time, multicast: &Multicast) {
        let (count, carried) = (u64::from(multicast.count), multicast.carried);
        let traffic = &mut self.trial.traffic;
        traffic.sent += count;
        traffic.copies += u64::from(carried) * count;
        traffic.bytes += u64::from(multicast.bytes) * count;
        let settled = traffic.received + traffic.dropped;
        self.over |= traffic.sent > self.events;
        self.over |= traffic.sent.saturating_sub(settled) > self.underway;
        if carried > 0 {
            traffic.carrying += count;
            self.news = now;
        }
    }

    /// These nodes receive a message.
    pub fn received(&mut self, now: Time, nodes: &[Peer]) {
        self.trial.traffic.received += nodes.len() as u64;
        if self.stretch > 0 {
            self.load(now, nodes);
        }
    }

    fn load(&mut self, now: Time, nodes: &[Peer]) {
        let stretch = (now.0 / self.stretch) as u32;
        let peak = &mut self.trial.peak_load;
        for node in nodes {
            let load = &mut self.load[node.index()];
            if load.stretch != stretch {
                *load = Load {
                    stretch,
                    messages: 0,
                };
            }
            load.messages += 1;
            *peak = load.messages.max(*peak);
        }
    }

    /// A timer fires.
    pub fn fired(&mut self) {
        self.trial.traffic.timers += 1;
        self.over |= self.trial.traffic.timers > self.events;
    }

    /// Why the trial is over.
    pub fn why(&self) -> End {
        if self.until_everybody && self.missing == 0 {
            End::Everybody
        } else {
            End::Storm
        }
    }

    /// The trial is over.
    pub fn finish(&mut self, now: Time, end: End) {
        self.trial.end = end;
        self.trial.ended = now;
        for (reach, spreading) in self.trial.rumors.iter_mut().zip(&self.rumors) {
            reach.reached = spreading.reached;
            reach.last = spreading.last.since(reach.began);
            reach.last_hop = spreading.last_hop;
        }
    }

    fn cell(&self, node: Peer, rumor: Rumor) -> usize {
        rumor.index() * self.trial.nodes as usize + node.index()
    }
}

/// How many of `nodes` make up share number `mark`; of nobody, more than there are.
fn goal(nodes: u32, mark: usize) -> u32 {
    let share = (u64::from(nodes) * u64::from(SHARES[mark])).div_ceil(100);
    share.max(1) as u32
}

fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}
