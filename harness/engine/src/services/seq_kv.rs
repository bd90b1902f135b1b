//! `seq-kv`: a sequentially consistent key-value store that deliberately serves stale reads.
//!
//! A client's view never goes backward and includes its own writes. A client may miss the writes of
//! others for a while, but eventually reaches the newest state if it keeps reading.
//!
//! ```text
//!   state      0 ──────── 1 ──────── 2 ──────── 3       (one per change)
//!            empty      x = 1      y = 1      x = 2
//!   client a              └─ last saw 1; picks from 1…3 ─┘ reading x in state 2 returns 1
//!   client b  last saw 0; its cas x 1→5 fails if state 0 is picked (error 20). It would
//!             modify state 1, so in that case it is applied to state 3 instead (error 22)
//! ```
//!
//! As in Maelstrom, a request is served from a state chosen uniformly between the client's last
//! state and the newest one, inclusive.
//!
//! Old states are stored as the superseded values of each key, for as long as some client can still
//! observe them. If they exceed a size limit, the oldest states are discarded, and clients that are
//! that far behind skip forward.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use rand::RngExt;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Rng};

use super::Service;
use super::kv::{KeyAction, KeyOperation, REQUEST_TYPES, Transition, json_equal};
use super::request::respond;

/// A state of the store, identified by the number of changes that led to it.
type State = u64;

/// The maximum total size of superseded keys and values, in bytes.
const HISTORY_LIMIT: usize = 64 << 20;

/// The approximate memory overhead of a superseded value, in bytes.
const OVERHEAD: usize = 64;

/// The sequentially consistent key-value store.
pub struct SeqKv {
    /// The values of each key, oldest first, each with the state that introduced it.
    values: BTreeMap<Arc<str>, VecDeque<(State, Box<str>)>>,
    /// The keys of the changes after `oldest`, in order.
    changes: VecDeque<Arc<str>>,
    /// The oldest retained state. The empty state 0 is always available as well.
    oldest: State,
    /// The last state that each client observed.
    seen: BTreeMap<Endpoint, State>,
    /// The total size of superseded keys and values, in bytes.
    superseded: usize,
    limit: usize,
}

impl Default for SeqKv {
    fn default() -> SeqKv {
        SeqKv::with_limit(HISTORY_LIMIT)
    }
}

impl Service for SeqKv {
    fn name(&self) -> &'static str {
        SeqKv::NAME
    }

    fn request_types(&self) -> &'static [&'static str] {
        REQUEST_TYPES
    }

    fn handle(&mut self, client: Endpoint, body: &Body, rng: &mut Rng) -> Body {
        respond(body, |request| {
            let KeyOperation { key, action } = KeyOperation::parse(SeqKv::NAME, request)?;

            // A request that changes nothing can be served from a stale state.
            let picked = self.pick_state(client, rng);
            if let Some(effect) = self.apply_read_only(&key, &action, picked) {
                let reply = request.reply(&effect.reply);
                self.seen.insert(client, picked);
                return Ok(reply);
            }

            // The request would modify the picked state, so it is applied to the newest state
            // instead. It creates a new state only if it changes the value there.
            let newest = self.newest();
            let current = self.value(&key, newest);
            let effect = action.apply(current);
            let reply = request.reply(&effect.reply);
            if let Some(value) = changed_value(&effect, current).map(Box::<str>::from) {
                self.append(key, value);
            }

            self.seen.insert(client, self.newest());
            self.compact();
            Ok(reply)
        })
    }
}

/// Returns the value that `effect` writes, unless it equals the `current` value.
fn changed_value<'v>(effect: &Transition<'v>, current: Option<&str>) -> Option<&'v str> {
    let written = effect.value?;
    let is_same = current.is_some_and(|current| json_equal(written, current));
    (!is_same).then_some(written)
}

impl SeqKv {
    /// The id to which nodes send their requests.
    pub const NAME: &str = "seq-kv";

    fn with_limit(limit: usize) -> SeqKv {
        SeqKv {
            values: BTreeMap::new(),
            changes: VecDeque::new(),
            oldest: 0,
            seen: BTreeMap::new(),
            superseded: 0,
            limit,
        }
    }

    fn newest(&self) -> State {
        self.oldest + self.changes.len() as State
    }

    /// Picks a random state that the client is allowed to observe.
    fn pick_state(&self, client: Endpoint, rng: &mut Rng) -> State {
        let seen = self.seen.get(&client).copied().unwrap_or(0);
        match rng.random_range(seen..=self.newest()) {
            0 => 0,
            picked => picked.max(self.oldest),
        }
    }

    /// Returns the value of a key in a retained state.
    fn value(&self, key: &str, state: State) -> Option<&str> {
        let values = self.values.get(key)?;
        let until = values.partition_point(|&(since, _)| since <= state);
        let (_, value) = values.get(until.checked_sub(1)?)?;
        Some(value)
    }

    /// Applies `action` to `state`, or returns `None` if it would modify that state.
    fn apply_read_only<'v>(
        &'v self,
        key: &str,
        action: &KeyAction<'v>,
        state: State,
    ) -> Option<Transition<'v>> {
        let current = self.value(key, state);
        let effect = action.apply(current);
        let unchanged = changed_value(&effect, current).is_none();
        unchanged.then_some(effect)
    }

    fn append(&mut self, key: String, value: Box<str>) {
        let key: Arc<str> = key.into();
        let state = self.newest() + 1;
        let values = self.values.entry(Arc::clone(&key)).or_default();
        if let Some((_, last)) = values.back() {
            self.superseded += key.len() + last.len() + OVERHEAD;
        }
        values.push_back((state, value));
        self.changes.push_back(key);
    }

    /// Discards the states that all clients have passed, and more if the size limit is exceeded.
    fn compact(&mut self) {
        /// The number of changes between two searches for the slowest client. Searching after every
        /// change would cost more than it saves.
        const SCAN_INTERVAL: State = 256;
        let slowest = match self.newest() % SCAN_INTERVAL {
            0 => self.seen.values().min().copied().unwrap_or(0),
            _ => 0,
        };
        while self.oldest < slowest || (self.superseded > self.limit && !self.changes.is_empty()) {
            self.discard_oldest();
        }
    }

    fn discard_oldest(&mut self) {
        let key = self
            .changes
            .pop_front()
            .expect("there should be a change after the oldest state");
        self.oldest += 1;

        let values = self
            .values
            .get_mut(&key)
            .expect("a changed key should have values");
        // The change that led to the new oldest state supersedes the key's previous value.
        if values
            .get(1)
            .is_some_and(|&(since, _)| since == self.oldest)
        {
            let (_, value) = values.pop_front().expect("the key should have two values");
            self.superseded -= key.len() + value.len() + OVERHEAD;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use swelkie_protocol::Seed;

    use super::super::tests::{call, field};
    use super::*;

    /// A model of all states of the store.
    #[derive(Default)]
    struct Timeline {
        /// The key and value of each change. The n-th change produces state n.
        changes: Vec<(usize, u64)>,
    }

    impl Timeline {
        /// Returns the first state at or after `from` in which `key` has `value` (`None`: absent).
        fn first_state(&self, from: usize, key: usize, value: Option<u64>) -> Option<usize> {
            let value_at = |state: usize| {
                let changes = self.changes[..state].iter().rev();
                changes
                    .copied()
                    .find(|change| change.0 == key)
                    .map(|change| change.1)
            };
            (from..=self.changes.len()).find(|&state| value_at(state) == value)
        }
    }

    /// Runs requests from several clients, and asserts that each reply matches a state no older
    /// than that client's last.
    fn assert_monotonic_views(limit: usize, steps: &[(u32, usize, bool)], seed: u64) {
        let mut service = SeqKv::with_limit(limit);
        let mut rng = Seed(seed).fork("services");
        let mut timeline = Timeline::default();
        let mut seen = [0; 4];
        for (number, &(client, key, write)) in (0..).zip(steps) {
            let view = &mut seen[client as usize];
            if write {
                let body = format!(r#"{{"type":"write","key":{key},"value":{number}}}"#);
                assert_eq!(
                    call(&mut service, client, &body, &mut rng),
                    r#"{"type":"write_ok","in_reply_to":null}"#
                );
                timeline.changes.push((key, number));
                *view = timeline.changes.len();
                continue;
            }
            let body = format!(r#"{{"type":"read","key":{key}}}"#);
            let reply = call(&mut service, client, &body, &mut rng);
            let value = field(&reply, "value").map(|value| value.parse().unwrap());
            let state = timeline.first_state(*view, key, value);
            *view = state.unwrap_or_else(|| {
                panic!("step {number}: client {client} saw state {view} and then {reply}")
            });
        }
    }

    proptest! {
        #[test]
        fn client_views_are_monotonic(
            steps in prop::collection::vec((0..4u32, 0..3usize, any::<bool>()), 0..200),
            seed: u64,
        ) {
            assert_monotonic_views(HISTORY_LIMIT, &steps, seed);
        }

        #[test]
        fn client_views_are_monotonic_after_compaction(
            steps in prop::collection::vec((0..4u32, 0..3usize, any::<bool>()), 0..200),
            limit in 0..2000usize,
            seed: u64,
        ) {
            assert_monotonic_views(limit, &steps, seed);
        }
    }

    #[test]
    fn writer_sees_own_writes_and_reader_catches_up() {
        let mut service = SeqKv::default();
        let mut rng = Seed(7).fork("services");
        for value in 1..=100 {
            let write = format!(r#"{{"type":"write","key":"x","value":{value}}}"#);
            call(&mut service, 0, &write, &mut rng);
            let read = call(&mut service, 0, r#"{"type":"read","key":"x"}"#, &mut rng);
            assert_eq!(field(&read, "value"), Some(value.to_string()));
        }
        let mut last = 0;
        for _ in 0..1000 {
            let read = call(&mut service, 1, r#"{"type":"read","key":"x"}"#, &mut rng);
            let value = field(&read, "value").map_or(0, |value| value.parse().unwrap());
            assert!((last..=100).contains(&value), "{value} after {last}");
            last = value;
        }
        assert_eq!(last, 100, "the reader should reach the newest state");
    }

    #[test]
    fn states_are_picked_uniformly() {
        let mut outcomes = BTreeMap::new();
        for seed in 0..400 {
            let mut service = SeqKv::default();
            let mut rng = Seed(seed).fork("services");
            for value in [1, 2, 3] {
                let write = format!(r#"{{"type":"write","key":"x","value":{value}}}"#);
                call(&mut service, 0, &write, &mut rng);
            }
            let cas = r#"{"type":"cas","key":"x","from":3,"to":4}"#;
            let reply = call(&mut service, 1, cas, &mut rng);
            let outcome = field(&reply, "code").unwrap_or_else(|| "ok".to_owned());
            *outcomes.entry(outcome).or_insert(0) += 1;
        }
        // The states are: empty (error 20), two with other values (error 22), and the newest (ok).
        for (outcome, expected) in [("20", 100), ("22", 200), ("ok", 100)] {
            let count = outcomes.get(outcome).copied().unwrap_or(0);
            assert!(
                (expected - 40..expected + 40).contains(&count),
                "{outcomes:?}"
            );
        }
    }

    #[test]
    fn writes_apply_to_the_newest_state() {
        let mut service = SeqKv::default();
        let mut rng = Seed(7).fork("services");
        call(
            &mut service,
            0,
            r#"{"type":"write","key":"x","value":1}"#,
            &mut rng,
        );
        call(
            &mut service,
            0,
            r#"{"type":"write","key":"x","value":2}"#,
            &mut rng,
        );
        // The cas would succeed in state 0 or 1, but a write must be applied to the newest state.
        let cas = r#"{"type":"cas","key":"x","from":1,"to":9,"create_if_not_exists":true}"#;
        let reply = call(&mut service, 1, cas, &mut rng);
        assert_eq!(field(&reply, "code").as_deref(), Some("22"), "{reply}");
        let read = call(&mut service, 1, r#"{"type":"read","key":"x"}"#, &mut rng);
        assert_eq!(field(&read, "value").as_deref(), Some("2"));
    }

    #[test]
    fn discards_unobservable_states() {
        let mut rng = Seed(7).fork("services");
        let mut change = |service: &mut SeqKv, client, number: usize| {
            let key = number % 10;
            let body = format!(r#"{{"type":"write","key":{key},"value":{number}}}"#);
            call(service, client, &body, &mut rng);
        };
        let mut in_step = SeqKv::default();
        (0..5000).for_each(|number| change(&mut in_step, number as u32 % 5, number));
        assert!(
            in_step.changes.len() < 300,
            "{} changes kept",
            in_step.changes.len()
        );

        let mut lagging = SeqKv::with_limit(10_000);
        change(&mut lagging, 1, 0);
        (0..5000).for_each(|number| change(&mut lagging, 0, number));
        assert!(lagging.superseded <= 10_000);
        let kept: usize = lagging.values.values().map(VecDeque::len).sum();
        assert!(kept <= 10_000 / OVERHEAD + 10, "{kept} values kept");
    }
}
