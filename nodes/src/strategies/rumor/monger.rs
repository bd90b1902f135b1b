//! Rumor mongering with all the variants of Demers et al.
//!
//! ```text
//!             cycle 6            │ cycle 7            │ cycle 8
//!   n1 hot ───call [r]──┐        ├──call [r]──┐       │ k = 1: the call was unnecessary,
//!                       ▼        │            ▼    ▲  │ so n1 stops spreading r
//!   n2 ──────────── learns r,    ├─call n9    knew r, │
//!                   replies      │            replies │
//!                   "needed"     │      "unnecessary" ┘
//! ```
//!
//! A rumor becomes hot at a node when the node learns it. In each cycle, a node calls one random
//! peer and sends its hot rumors (push), requests the peer's (pull), or both. Such a contact is
//! *unnecessary* if the recipient already knew the rumor. By default, unnecessary contacts make a
//! node lose interest in the rumor, which is then no longer hot. A rumor learned in one cycle is
//! spread from the next cycle on, and all hot rumors share one message.
//!
//! # Parameters
//! - `direction` (`push`): `push`, `pull` or `push-pull`.
//! - `interest` (`feedback`): with `feedback`, a cycle counts against a rumor if all contacts were
//!   with nodes that knew the rumor when their cycle started. With `blind`, any cycle with a
//!   contact counts.
//! - `loss` (`counter`): with `counter`, interest is lost after `k` such cycles, which must be
//!   consecutive if there is feedback. With `coin`, it is lost with probability 1/`k` in each.
//! - `k` (4): the parameter of the counter or coin. If 0, interest is never lost.
//! - `interval` (100ms): the length of a cycle.
//! - `among`: call any of the `others`, or only the topology's `neighbors`. The default is
//!   `neighbors` if the user names a topology.
//! - `limit` (0): the number of calls that a node accepts per cycle, or 0 for no limit.
//! - `hunt` (0): the number of other peers to try in the same cycle if a call is rejected.
//!
//! # Cost
//! The *residue* is the fraction of nodes that a rumor never reaches. With any push variant, the
//! residue is e^(−m) if each node sends the rumor m times on average. Pull leaves less. Push with
//! k = 4 has m = 5.6 and a residue of 0.0036, and pull with k = 2 has m = 4.5 and a residue of
//! 6e-4. Spreading takes about ln n + log2 n cycles. Feedback adds one message without rumors per
//! contact. Push sends nothing while no rumor is hot, but pull always sends one message per node
//! and cycle.
//!
//! # Fault tolerance
//! Repetition masks message loss and dead peers, but there are no guarantees. A node that is
//! partitioned until the others lose interest misses the rumor, and the nodes in the residue miss
//! it even without faults. The paper therefore backs rumor mongering with anti-entropy. With k = 0,
//! the protocol is the susceptible-infected (SI) epidemic, which reaches every node and never
//! stops.
//!
//! # References
//! Demers et al., CSL-89-1, section 1.4, for the variants and their residues (tables 1–3),
//! connection limits and hunting.

use super::config::{Config, PARAMETERS};
use super::hot::{ContactOutcome, HotList};
use super::message::{Contact, Feedback};
use crate::parameters::{ConfigError, Guarantees, Settings, TopologyUse};
use crate::strategy::{Context, NoRecord, Peer, Rumor, Strategy, StrategyInfo, Tag};

/// The `rumor` strategy. See the [module documentation](self).
#[derive(Debug, Default)]
pub(crate) struct Monger {
    hot: HotList,
    /// `true` if the timer for the next cycle is pending.
    timer_armed: bool,
    /// The number of rejected calls that may still be replaced in this cycle.
    hunts_left: u32,
    /// The cycle of the latest incoming call.
    last_call_cycle: u64,
    /// The number of calls received in `last_call_cycle`.
    calls_received: u32,
}

const CYCLE: Tag = Tag(0);

impl Strategy for Monger {
    const INFO: StrategyInfo = StrategyInfo {
        summary: "rumor mongering: shares hot rumors with one peer per cycle until losing interest",
        parameters: PARAMETERS,
        topology: TopologyUse::WhenNamed,
        guarantees: Some(Guarantees::NONE),
    };

    type Config = Config;
    type Message = Contact;
    type Record = NoRecord;

    fn configure(settings: &Settings) -> Result<Config, ConfigError> {
        let config = Config::from_settings(settings);
        if config.hunt > 0 && config.limit.is_none() {
            return Err(ConfigError::HuntWithoutLimit);
        }
        Ok(config)
    }

    fn new(_config: &Config) -> Monger {
        Monger::default()
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        if cx.config().pull {
            self.arm_timer(cx);
        }
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.hot.add(rumor, Self::cycle(cx));
        self.arm_timer(cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Contact, cx: &mut Context<Self>) {
        match message {
            Contact::Call { rumors, pull } => self.on_call(from, rumors, *pull, cx),
            Contact::Answer { rumors, feedback } => {
                self.apply_feedback(feedback, cx);
                // Pulled rumors need feedback too. That reply has no rumors, so it ends the
                // exchange.
                let own_feedback = self.deliver_rumors(rumors, cx);
                Self::send_answer(from, Vec::new(), own_feedback, cx);
            }
            Contact::Busy => {
                self.hot.cancel_call();
                if self.hunts_left > 0 {
                    self.hunts_left -= 1;
                    self.call(cx);
                }
            }
        }
    }

    fn on_timer(&mut self, _tag: Tag, cx: &mut Context<Self>) {
        self.timer_armed = false;
        let config = cx.config();
        self.hot.end_cycle(config, cx.rng());

        self.hunts_left = config.hunt;
        self.call(cx);

        // A node that pulls must call in every cycle, because it cannot know whether it lacks a
        // rumor.
        if config.pull || !self.hot.is_empty() {
            self.arm_timer(cx);
        }
    }
}

impl Monger {
    fn cycle(cx: &Context<Self>) -> u64 {
        cx.cycle(cx.config().interval)
    }

    fn arm_timer(&mut self, cx: &mut Context<Self>) {
        if !self.timer_armed {
            self.timer_armed = true;
            cx.set_cycle_timer(cx.config().interval, CYCLE);
        }
    }

    /// Calls a random peer, at the start of a cycle or after a rejection.
    fn call(&mut self, cx: &mut Context<Self>) {
        let Config {
            push, pull, among, ..
        } = *cx.config();
        let rumors = if push {
            self.hot.call(Self::cycle(cx))
        } else {
            Vec::new()
        };
        if rumors.is_empty() && !pull {
            return;
        }

        if let Some(peer) = cx.pick(among.peers(cx)) {
            cx.send(peer, Contact::Call { rumors, pull });
        }
    }

    fn on_call(&mut self, from: Peer, rumors: &[Rumor], pull: bool, cx: &mut Context<Self>) {
        if !self.admit_call(cx) {
            return cx.send(from, Contact::Busy);
        }

        let feedback = self.deliver_rumors(rumors, cx);
        let hot = if pull {
            self.hot.answer(Self::cycle(cx), rumors)
        } else {
            Vec::new()
        };
        Self::send_answer(from, hot, feedback, cx);
    }

    /// Counts an incoming call, and returns `true` if it is within the connection limit.
    fn admit_call(&mut self, cx: &Context<Self>) -> bool {
        let Some(limit) = cx.config().limit else {
            return true;
        };

        let cycle = Self::cycle(cx);
        if self.last_call_cycle != cycle {
            self.last_call_cycle = cycle;
            self.calls_received = 0;
        }
        self.calls_received = self.calls_received.saturating_add(1);
        self.calls_received <= limit
    }

    /// Delivers `rumors`, and returns the feedback for their sender.
    fn deliver_rumors(&mut self, rumors: &[Rumor], cx: &mut Context<Self>) -> Feedback {
        let mut feedback = Feedback::default();
        if rumors.is_empty() {
            return feedback;
        }
        let needs_feedback = cx.config().needs_feedback();
        let cycle = Self::cycle(cx);

        for &rumor in rumors {
            let is_first_copy = cx.deliver(rumor);
            if is_first_copy {
                self.hot.add(rumor, cycle);
                self.arm_timer(cx);
            }
            if !needs_feedback {
                continue;
            }

            // The contacts of one cycle count as simultaneous. If this node has learned the rumor
            // in this cycle, it therefore tells every sender that its contact was needed.
            let is_learned_this_cycle = is_first_copy || self.hot.is_new(rumor, cycle);
            if is_learned_this_cycle {
                feedback.needed.push(cx.key(rumor));
            } else {
                feedback.unnecessary.push(cx.key(rumor));
            }
        }
        feedback
    }

    /// Applies a peer's feedback to the hot rumors.
    fn apply_feedback(&mut self, feedback: &Feedback, cx: &Context<Self>) {
        let outcomes = [
            (&feedback.needed, ContactOutcome::Needed),
            (&feedback.unnecessary, ContactOutcome::Unnecessary),
        ];
        for (keys, outcome) in outcomes {
            for rumor in keys.iter().filter_map(|&key| cx.find(key)) {
                self.hot.record_feedback(rumor, outcome);
            }
        }
    }

    fn send_answer(to: Peer, rumors: Vec<Rumor>, feedback: Feedback, cx: &mut Context<Self>) {
        if !rumors.is_empty() || !feedback.is_empty() {
            cx.send(to, Contact::Answer { rumors, feedback });
        }
    }
}
