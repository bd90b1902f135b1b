//! The rounds and exchanges that all anti-entropy strategies share.
//!
//! ```text
//!   push       A ──────── ask ────────► B     pull    A ───── A's digest ──────► B
//!              A ◄──── B's digest ───── B             A ◄─ rumors that A lacks ─ B
//!              A ─ rumors that B lacks ► B
//!
//!   push-pull  A ────────────── A's digest ──────────────► B
//!              A ◄─ rumors that A lacks, keys that B lacks B
//!              A ────────── rumors that B lacks ─────────► B
//! ```
//!
//! A *key* is a 64-bit hash of a rumor's value, and a *digest* is a description of a node's set of
//! rumors. Some strategies compare a hash of the whole set before they send a digest. They start
//! every exchange with `ask`, regardless of the direction, and the peer does not reply if the
//! hashes are equal.
//!
//! A message carries at most `batch` rumors. If more are missing, a random subset is sent and the
//! rest follow in later rounds. A digest that is too large for one message is split, and each part
//! is answered independently. Nodes keep no per-exchange state, so a lost message only delays
//! convergence until the next round. If the network latency exceeds the interval, rounds overlap
//! and the same rumors are sent twice.

use std::fmt;
use std::time::Duration;

use rand::RngExt as _;

use super::{Flow, Message, Summary};
use crate::parameters::{ConfigError, Settings};
use crate::strategy::{Among, Context, Peer, Rumor, Strategy, StrategyInfo, Tag, Wire};

/// The tag of the timer that starts each round.
const ROUND: Tag = Tag(0);

/// A compact description of a node's set of rumors, which peers compare to find differences.
pub(crate) trait Digest: Sized + Send {
    /// The metadata of the strategy that uses this digest.
    const INFO: StrategyInfo;

    /// `true` if every round starts with [`Message::Ask`], even when the node pulls. Comparing
    /// equal sets then costs only a hash, regardless of the size of the digest.
    const ASK_FIRST: bool = false;

    /// `true` if [`Message::Ask`] includes the hash of the set.
    const ASK_WITH_HASH: bool = true;

    /// The digest's own parameters.
    type Config: Clone + fmt::Debug + Send + Sync;

    /// The wire representation of the digest.
    type Message: Wire + fmt::Debug + Send;

    /// The record that the digest stores in addition to the rumors.
    type Record: Wire + fmt::Debug + Send;

    /// Builds the digest's configuration from the parameters of a node spec.
    ///
    /// # Errors
    /// Returns an error if the parameters contradict each other.
    fn configure(settings: &Settings) -> Result<Self::Config, ConfigError>;

    /// Creates the digest of the empty set.
    fn new(config: &Self::Config) -> Self;

    /// Restores a record that an earlier incarnation stored.
    fn on_record(&mut self, record: Self::Record, cx: &mut Context<AntiEntropy<Self>>) {
        let _ = (record, cx);
    }

    /// Starts an incarnation, after all restored rumors have been inserted.
    fn start(&mut self, cx: &mut Context<AntiEntropy<Self>>) {
        let _ = cx;
    }

    /// Handles a new rumor from a client, after it has been inserted.
    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<AntiEntropy<Self>>) {
        let _ = (rumor, cx);
    }

    /// Adds `rumor` to the digest. `summary` already includes the rumor.
    fn insert(&mut self, rumor: Rumor, summary: Summary, cx: &mut Context<AntiEntropy<Self>>) {
        let _ = (rumor, summary, cx);
    }

    /// Appends this node's digest to `out`. `flow` is from this node's point of view.
    fn describe(
        &mut self,
        flow: Flow,
        summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Self::Message>,
    );

    /// Compares this node's set with a peer's digest, and appends the differences to `out`.
    ///
    /// `flow` is from the peer's point of view. If the peer pulls, the reply has the rumors that
    /// the peer lacks. If the peer pushes, the reply requests the rumors that this node lacks.
    fn compare(
        &mut self,
        flow: Flow,
        remote: &Self::Message,
        summary: Summary,
        cx: &mut Context<AntiEntropy<Self>>,
        out: &mut DigestReply<Self::Message>,
    );
}

/// The output of a [`Digest`]: rumors to deliver locally, and data to send to the peer.
#[derive(Debug)]
pub(crate) struct DigestReply<M> {
    /// Rumors that arrived inside the digest message, to be delivered.
    pub received: Vec<Rumor>,
    /// Rumors that the peer lacks.
    pub missing: Vec<Rumor>,
    /// The keys of rumors that this node lacks.
    pub wanted: Vec<u64>,
    /// Digests to send, each in its own message.
    pub digests: Vec<(Flow, M)>,
}

impl<M> Default for DigestReply<M> {
    fn default() -> Self {
        DigestReply {
            received: Vec::new(),
            missing: Vec::new(),
            wanted: Vec::new(),
            digests: Vec::new(),
        }
    }
}

/// The anti-entropy strategy with digest `D`. See the [module documentation](self).
#[derive(Debug)]
pub(crate) struct AntiEntropy<D> {
    digest: D,
    summary: Summary,
    /// The index of the next round-robin peer, or `None` before the first round.
    next: Option<u32>,
}

/// The parameters of an anti-entropy strategy.
#[derive(Clone, Debug)]
pub(crate) struct Config<C> {
    interval: Duration,
    flow: Flow,
    round_robin: bool,
    among: Among,
    /// The maximum number of rumors, or 64-bit words of a digest, in one message.
    pub batch: usize,
    /// The digest's own parameters.
    pub digest: C,
}

impl<D: Digest> AntiEntropy<D> {
    /// Returns the digest.
    #[cfg(test)]
    pub(super) fn digest(&self) -> &D {
        &self.digest
    }

    /// Chooses the peer for the next round.
    fn choose_peer(&mut self, cx: &mut Context<Self>) -> Option<Peer> {
        let config = cx.config();
        let among = config.among.peers(cx);
        if !config.round_robin {
            return cx.pick(among);
        }
        if among.is_empty() {
            return None;
        }

        let next = match self.next {
            Some(next) => next,
            // Start at a random index. Otherwise all nodes would contact the same peer.
            None => cx.rng().random_range(0..among.len()),
        };
        let index = next % among.len();
        self.next = Some(index + 1);
        Some(among.get(index))
    }

    /// Starts an exchange with `peer`.
    fn start_exchange(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let flow = cx.config().flow;
        let only_pushes = !flow.pull;
        if only_pushes && self.summary.count == 0 {
            return;
        }

        // To push, this node needs the peer's digest. To pull, it can send its own.
        if D::ASK_FIRST || only_pushes {
            let hash = D::ASK_WITH_HASH.then_some(self.summary.hash);
            cx.send(peer, Message::Ask { flow, hash });
        } else {
            let mut reply = DigestReply::default();
            self.digest.describe(flow, self.summary, cx, &mut reply);
            self.send_reply(peer, reply, cx);
        }
    }

    /// Delivers the rumors that a digest received, and sends the rest of its output to `peer`.
    fn send_reply(&mut self, peer: Peer, reply: DigestReply<D::Message>, cx: &mut Context<Self>) {
        for rumor in reply.received {
            self.deliver(rumor, cx);
        }

        let batch = cx.config().batch;
        let rumors = truncate_randomly(reply.missing, batch, cx);
        let wants = truncate_randomly(reply.wanted, batch, cx);
        if !rumors.is_empty() || !wants.is_empty() {
            cx.send(peer, Message::Rumors { rumors, wants });
        }

        for (flow, digest) in reply.digests {
            cx.send(peer, Message::Digest { flow, digest });
        }
    }

    fn deliver(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        if cx.deliver(rumor) {
            self.insert(rumor, cx);
        }
    }

    fn insert(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.summary.insert(cx.key(rumor));
        self.digest.insert(rumor, self.summary, cx);
    }
}

/// Keeps at most `bound` of the `items`, starting at a random offset. Peers that answer the same
/// request then send different items.
fn truncate_randomly<D: Digest, T>(
    mut items: Vec<T>,
    bound: usize,
    cx: &mut Context<AntiEntropy<D>>,
) -> Vec<T> {
    if items.len() > bound {
        let first = cx.rng().random_range(0..items.len());
        items.rotate_left(first);
        items.truncate(bound);
    }
    items
}

impl<D: Digest> Strategy for AntiEntropy<D> {
    const INFO: StrategyInfo = D::INFO;
    const DURABLE: bool = true;

    type Config = Config<D::Config>;
    type Message = Message<D::Message>;
    type Record = D::Record;

    fn configure(settings: &Settings) -> Result<Self::Config, ConfigError> {
        Ok(Config {
            interval: settings.duration("interval"),
            flow: match settings.choice("flow") {
                "push" => Flow::PUSH,
                "pull" => Flow::PULL,
                _ => Flow::PUSH_PULL,
            },
            round_robin: settings.choice("peer") == "round-robin",
            among: Among::from_settings(settings),
            batch: settings.number("batch"),
            digest: D::configure(settings)?,
        })
    }

    fn new(config: &Self::Config) -> Self {
        AntiEntropy {
            digest: D::new(&config.digest),
            summary: Summary::default(),
            next: None,
        }
    }

    fn on_record(&mut self, record: D::Record, cx: &mut Context<Self>) {
        self.digest.on_record(record, cx);
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        let known: Vec<Rumor> = cx.known().collect();
        for rumor in known {
            self.insert(rumor, cx);
        }
        self.digest.start(cx);
        cx.set_cycle_timer(cx.config().interval, ROUND);
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        self.insert(rumor, cx);
        self.digest.on_broadcast(rumor, cx);
    }

    fn on_receive(&mut self, from: Peer, message: &Self::Message, cx: &mut Context<Self>) {
        let mut reply = DigestReply::default();
        match message {
            // The sets are equal.
            Message::Ask { hash, .. } if *hash == Some(self.summary.hash) => {}
            Message::Ask { flow, .. } => {
                let flow = flow.reversed();
                self.digest.describe(flow, self.summary, cx, &mut reply);
            }
            Message::Digest { flow, digest } => {
                self.digest
                    .compare(*flow, digest, self.summary, cx, &mut reply);
            }
            Message::Rumors { rumors, wants } => {
                for &rumor in rumors {
                    self.deliver(rumor, cx);
                }
                reply.missing = cx.find_known(wants);
            }
        }
        self.send_reply(from, reply, cx);
    }

    fn on_timer(&mut self, _round: Tag, cx: &mut Context<Self>) {
        if let Some(peer) = self.choose_peer(cx) {
            self.start_exchange(peer, cx);
        }
        cx.set_cycle_timer(cx.config().interval, ROUND);
    }
}
