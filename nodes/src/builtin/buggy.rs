//! Nodes with one deliberate bug each, which the checkers must detect. Do not use them as examples.
//!
//! Each one wraps a correct node, and intercepts its input or filters its effects:
//!
//! ```text
//!   message ──► intercept (drop or reply) ──► correct node ──► filter effects
//! ```

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::{Body, Message, NodeId};

use super::counter::Counter;
use super::echo::Echo;
use super::raft::{HardState, Raft};
use super::unique_ids::UniqueIds;
use crate::node::{Context, Effect, Node, Timer};
use crate::requests;
use crate::strategies::flood;
use crate::strategies::hierarchy::Leader;
use crate::strategy::StrategyNode;
use crate::values::Values;

/// The correct node that most of the bugs wrap.
type Flood = StrategyNode<flood::Flood>;

/// A correct node that stores its values.
type Retry = StrategyNode<flood::Retry>;

#[derive(Deserialize)]
struct Request<'a> {
    #[serde(rename = "type", borrow, default)]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    msg_id: Option<&'a RawValue>,
    #[serde(borrow, default, deserialize_with = "requests::present")]
    message: Option<&'a RawValue>,
}

/// Implements `init` and `timeout` by delegating to the node in the given field.
macro_rules! delegate_init_and_timeout {
    ($inner:tt) => {
        fn init(&mut self, members: &[NodeId], cx: &mut Context) {
            self.$inner.init(members, cx);
        }

        fn timeout(&mut self, timer: Timer, cx: &mut Context) {
            self.$inner.timeout(timer, cx);
        }
    };
}

/// Discards the queued messages to the member at `index`, if the cluster has such a member.
fn discard_messages_to(index: usize, cx: &mut Context) {
    let Some(member) = cx.members.names().get(index) else {
        return;
    };
    cx.effects
        .retain(|effect| destination(effect) != Some(member));
}

/// Returns the recipient if `effect` sends a message.
fn destination(effect: &Effect) -> Option<&NodeId> {
    match effect {
        Effect::Send { dest, .. } => Some(dest),
        Effect::SetTimer { .. } | Effect::Store(_) | Effect::Sync => None,
    }
}

/// Passes a message to `inner`, except that `alter` modifies the values that a read returns.
fn receive_altering_reads(
    inner: &mut Flood,
    message: &Message,
    cx: &mut Context,
    alter: impl FnOnce(&mut Vec<&str>),
) {
    match message.body.parse::<Request>() {
        Ok(request) if request.kind == "read" => {
            let mut values = inner.values().texts().collect();
            alter(&mut values);

            let field = inner.read_field();
            requests::reply_list(cx, message, request.msg_id, field, &values.join(","));
        }
        _ => inner.receive(message, cx),
    }
}

/// A node that acknowledges broadcasts but never forwards them.
#[derive(Debug, Default)]
pub(crate) struct NeverGossip(Flood);

impl Node for NeverGossip {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.receive(message, cx);

        let members = cx.members.names();
        cx.effects
            .retain(|effect| destination(effect).is_none_or(|dest| !members.contains(dest)));
    }
}

/// A node that never sends to the first node of the cluster, usually `n0`.
#[derive(Debug, Default)]
pub(crate) struct SkipsFirst(Flood);

impl Node for SkipsFirst {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.receive(message, cx);
        discard_messages_to(0, cx);
    }
}

/// A node that sends every client's value to all nodes, even if the value's `sensitivity` restricts
/// it to a part of the cluster.
#[derive(Debug)]
pub(crate) struct Leaks(pub StrategyNode<Leader>);

impl Node for Leaks {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.receive(message, cx);

        let is_from_client = !cx.members().contains(&message.src);
        if is_from_client
            && let Ok(request) = message.body.parse::<Request>()
            && let Some(value) = request.message
        {
            let text = format!(r#"{{"type":"gossip","messages":[{value}]}}"#);
            let body = Body::from_json(text.into());
            for other in cx.members().to_vec() {
                cx.send_body(&other, body.clone());
            }
        }
    }
}

/// A node that never sends to the second node of the cluster, usually `n1`.
#[derive(Debug)]
pub(crate) struct SkipsSecond(pub StrategyNode<Leader>);

impl Node for SkipsSecond {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        self.0.init(members, cx);
        discard_messages_to(1, cx);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.receive(message, cx);
        discard_messages_to(1, cx);
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        self.0.timeout(timer, cx);
        discard_messages_to(1, cx);
    }
}

/// A node that acknowledges values without storing them, so that a kill loses them.
#[derive(Debug, Default)]
pub(crate) struct ForgetsOnKill(Retry);

impl Node for ForgetsOnKill {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.receive(message, cx);
        cx.effects
            .retain(|effect| !matches!(effect, Effect::Store(_)));
    }
}

/// A node whose reads list every value twice.
#[derive(Debug, Default)]
pub(crate) struct DuplicateReads(Flood);

impl Node for DuplicateReads {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        receive_altering_reads(&mut self.0, message, cx, |values| {
            values.extend_from_within(..);
        });
    }
}

/// A node that ignores every seventh new value from its peers, even if the value is resent.
#[derive(Debug, Default)]
pub(crate) struct DropsEvery7th {
    flood: Flood,
    received: u64,
    ignored: Values,
}

impl DropsEvery7th {
    /// Counts a value from a peer if it is new, and returns `true` if the node ignores it.
    fn ignores(&mut self, value: &str) -> bool {
        if self.flood.values().find(value).is_some() {
            return false;
        }
        if self.ignored.find(value).is_some() {
            return true;
        }

        self.received += 1;
        let is_seventh = self.received.is_multiple_of(7);
        if is_seventh {
            self.ignored.insert(value);
        }
        is_seventh
    }
}

impl Node for DropsEvery7th {
    delegate_init_and_timeout!(flood);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        // Unlike a client, a peer sends `broadcast` without a `msg_id`.
        if let Ok(request) = message.body.parse::<Request>()
            && request.kind == "broadcast"
            && request.msg_id.is_none()
            && let Some(value) = request.message
            && self.ignores(value.get())
        {
            return;
        }
        self.flood.receive(message, cx);
    }
}

/// A node whose reads return a value that no client sent.
#[derive(Debug, Default)]
pub(crate) struct InventsValue(Flood);

impl Node for InventsValue {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        receive_altering_reads(&mut self.0, message, cx, |values| values.push("987654321"));
    }
}

/// A node that omits the first value from every third read.
#[derive(Debug, Default)]
pub(crate) struct ForgetsInReads {
    flood: Flood,
    reads: u64,
}

impl Node for ForgetsInReads {
    delegate_init_and_timeout!(flood);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        receive_altering_reads(&mut self.flood, message, cx, |values| {
            self.reads += 1;
            if self.reads.is_multiple_of(3) && !values.is_empty() {
                values.remove(0);
            }
        });
    }
}

/// A node that answers every tenth `generate` with the previous ID.
#[derive(Debug, Default)]
pub(crate) struct ReusesIds {
    ids: UniqueIds,
    requests: u64,
    last: String,
}

#[derive(Deserialize)]
struct Generated {
    id: String,
}

impl Node for ReusesIds {
    delegate_init_and_timeout!(ids);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if let Ok(request) = message.body.parse::<Request>()
            && request.kind == "generate"
        {
            self.requests += 1;
            if self.requests.is_multiple_of(10) {
                let id = ("id", &self.last);
                return requests::reply(cx, message, request.msg_id, "generate_ok", id);
            }
        }

        // Take the ID from the reply that the correct node queues.
        self.ids.receive(message, cx);
        if let Some(Effect::Send { body, .. }) = cx.effects.last()
            && let Ok(generated) = body.parse::<Generated>()
        {
            self.last = generated.id;
        }
    }
}

/// A counter that acknowledges every fifth add without applying it.
#[derive(Debug)]
pub(crate) struct LosesAdd {
    counter: Counter,
    adds: u64,
}

impl LosesAdd {
    /// Wraps `counter` with the bug.
    #[must_use]
    pub(crate) fn new(counter: Counter) -> LosesAdd {
        LosesAdd { counter, adds: 0 }
    }
}

impl Node for LosesAdd {
    delegate_init_and_timeout!(counter);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if let Ok(request) = message.body.parse::<Request>()
            && request.kind == "add"
        {
            self.adds += 1;
            if self.adds.is_multiple_of(5) {
                return requests::ok(cx, message, request.msg_id, "add_ok");
            }
        }
        self.counter.receive(message, cx);
    }
}

/// A node that answers every fifth `echo` with the wrong payload.
#[derive(Debug, Default)]
pub(crate) struct GarblesEcho {
    echo: Echo,
    requests: u64,
}

impl Node for GarblesEcho {
    delegate_init_and_timeout!(echo);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.requests += 1;
        if self.requests.is_multiple_of(5)
            && let Ok(request) = message.body.parse::<Request>()
            && request.kind == "echo"
        {
            return requests::reply(cx, message, request.msg_id, "echo_ok", ("echo", "?"));
        }
        self.echo.receive(message, cx);
    }
}

/// A Raft node that does not persist its term and vote. After a restart, it can vote for a second
/// leader in the same term.
pub(crate) struct ForgetsVote(pub Raft);

impl ForgetsVote {
    /// Discards the queued records of the term and vote.
    fn forget(cx: &mut Context) {
        cx.effects.retain(|effect| match effect {
            Effect::Store(record) => serde_json::from_slice::<HardState>(record).is_err(),
            _ => true,
        });
    }
}

impl Node for ForgetsVote {
    fn init(&mut self, members: &[NodeId], cx: &mut Context) {
        self.0.init(members, cx);
        ForgetsVote::forget(cx);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        self.0.receive(message, cx);
        ForgetsVote::forget(cx);
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        self.0.timeout(timer, cx);
        ForgetsVote::forget(cx);
    }
}

/// A Raft node that serves reads from local state while it believes that it is the leader. If it is
/// partitioned away and a new leader is elected, its reads are stale.
pub(crate) struct StaleReads(pub Raft);

impl Node for StaleReads {
    delegate_init_and_timeout!(0);

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        if let Ok(request) = message.body.parse::<Request>()
            && request.kind == "read"
            && let Some(msg_id) = request.msg_id
            && let Some(reply) = self.0.read_locally(&message.body)
        {
            let reply = reply.with_field("in_reply_to", msg_id.get());
            return cx.send_body(&message.src, reply);
        }
        self.0.receive(message, cx);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::time::Duration;

    use super::*;
    use crate::builtin::counter::DeltaSign;
    use crate::testing::{Cluster, TestBench, line};

    fn broadcasts(nodes: usize, make: impl Fn() -> Box<dyn Node> + 'static) -> Cluster {
        let mut cluster = Cluster::new(1, nodes, make);
        cluster.topology(&line(nodes));
        for value in 0..30 {
            cluster.broadcast(value % nodes, value);
            cluster.run_for(Duration::from_millis(10));
        }
        cluster
    }

    #[test]
    fn never_gossip_sends_nothing() {
        let mut cluster = broadcasts(3, || Box::new(NeverGossip::default()));
        assert_eq!(cluster.sent(), 0);
        assert_eq!(cluster.read(1, "messages").len(), 10);
    }

    #[test]
    fn skips_first_starves_only_n0() {
        let mut cluster = broadcasts(3, || Box::new(SkipsFirst::default()));
        assert_eq!(cluster.read(0, "messages").len(), 10);
        assert_eq!(cluster.read(1, "messages").len(), 30);
        assert_eq!(cluster.read(2, "messages").len(), 30);
    }

    fn leader() -> StrategyNode<Leader> {
        let settings = crate::Registry::new().parse("leader").unwrap().settings;
        StrategyNode::new(<Leader as crate::strategy::Strategy>::configure(&settings).unwrap())
    }

    #[test]
    fn leaks_sends_team_value_to_other_teams() {
        for (leaky, expected) in [(false, 0), (true, 1)] {
            let mut cluster = Cluster::new(1, 5, move || {
                if leaky {
                    Box::new(Leaks(leader()))
                } else {
                    Box::new(leader())
                }
            });
            let value = r#"{"id":0,"sensitivity":"team"}"#;
            cluster.broadcast(0, value);
            cluster.run_for(Duration::from_secs(5));
            let list = |value: serde_json::Value| value.as_array().unwrap().len();
            assert_eq!(list(cluster.read_value(2, "value")), 1);
            assert_eq!(list(cluster.read_value(4, "value")), expected);
        }
    }

    #[test]
    fn skips_second_starves_only_n1() {
        let mut cluster = broadcasts(5, || Box::new(SkipsSecond(leader())));
        cluster.run_for(Duration::from_secs(5));
        assert_eq!(cluster.read(1, "messages").len(), 6);
        assert_eq!(cluster.read(4, "messages").len(), 30);
    }

    #[test]
    fn forgets_on_kill_is_correct_until_killed() {
        let mut cluster = broadcasts(3, || Box::new(ForgetsOnKill::default()));
        cluster.run_for(Duration::from_secs(10));
        assert_eq!(cluster.read(2, "messages").len(), 30);
        cluster.restart(2);
        assert_eq!(cluster.read(2, "messages").len(), 0);
    }

    #[test]
    fn duplicate_reads_lists_values_twice() {
        let mut cluster = broadcasts(2, || Box::new(DuplicateReads::default()));
        assert_eq!(cluster.read(1, "messages").len(), 60);
    }

    #[test]
    fn drops_every_7th_loses_values() {
        let mut cluster = broadcasts(2, || Box::new(DropsEvery7th::default()));
        // Each node receives 15 values from the other, and drops the 7th and the 14th.
        assert_eq!(cluster.read(0, "messages").len(), 28);
        assert_eq!(cluster.read(1, "messages").len(), 28);
    }

    #[test]
    fn invents_value_returns_unsent_value() {
        let mut cluster = broadcasts(2, || Box::new(InventsValue::default()));
        assert!(cluster.read(1, "messages").contains(&987_654_321));
    }

    #[test]
    fn forgets_in_reads_omits_a_value() {
        let mut cluster = broadcasts(2, || Box::new(ForgetsInReads::default()));
        let lengths: Vec<usize> = (0..6).map(|_| cluster.read(1, "messages").len()).collect();
        assert_eq!(lengths, [30, 30, 29, 30, 30, 29]);
    }

    #[test]
    fn reuses_ids_returns_duplicates() {
        let mut node = TestBench::new(ReusesIds::default());
        let generate = r#"{"type":"generate","msg_id":1}"#;
        let ids: BTreeSet<String> = (0..30)
            .map(|_| node.receive("c1", generate).remove(0))
            .collect();
        assert_eq!(ids.len(), 27);
    }

    #[test]
    fn loses_add_counts_four_of_five() {
        let counter = Counter::new(DeltaSign::Any, Duration::from_millis(100));
        let mut node = TestBench::new(LosesAdd::new(counter));
        for _ in 0..10 {
            let sent = node.receive("c1", r#"{"type":"add","delta":1,"msg_id":1}"#);
            assert!(sent.last().unwrap().contains("add_ok"));
        }
        let read = node.receive("c1", r#"{"type":"read","msg_id":1}"#);
        assert!(read[0].contains(r#""value":8"#), "{read:?}");
    }

    #[test]
    fn garbles_echo_corrupts_every_fifth_reply() {
        let mut node = TestBench::new(GarblesEcho::default());
        let echo = r#"{"type":"echo","echo":"hi","msg_id":1}"#;
        let wrong = (0..10)
            .filter(|_| node.receive("c1", echo)[0].contains(r#""echo":"?""#))
            .count();
        assert_eq!(wrong, 2);
    }
}
