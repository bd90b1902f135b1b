//! `lww-kv`: an eventually consistent key-value store with two replicas that merge at random.
//!
//! Before each request, one replica may merge the other's state. A random replica then serves the
//! request, so a client may not see its own writes.
//!
//! ```text
//!   replica 0   x = 1 at clock 0 ·······►·  merge: the higher clock wins
//!   replica 1          x = 2 at clock 0     equal clocks: the greater text wins
//! ```
//!
//! Each replica has a Lamport clock that ticks once per write and takes the maximum on a merge. The
//! "last" write is defined by these clocks, not by the order of requests.

use std::collections::BTreeSet;

use rand::RngExt;
use rustc_hash::FxHashMap;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Rng};

use super::Service;
use super::kv::{KeyAction, KeyOperation, REQUEST_TYPES};
use super::request::respond;

/// The last-write-wins key-value store.
#[derive(Default)]
pub struct LwwKv {
    replicas: [Replica; 2],
}

#[derive(Default)]
struct Replica {
    clock: u64,
    values: FxHashMap<String, Stamped>,
    /// The keys written since the other replica last merged from this one.
    dirty: BTreeSet<String>,
}

/// A value and its Lamport timestamp. The greater of two wins a merge.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Stamped {
    clock: u64,
    value: Box<str>,
}

impl Service for LwwKv {
    fn name(&self) -> &'static str {
        "lww-kv"
    }

    fn request_types(&self) -> &'static [&'static str] {
        REQUEST_TYPES
    }

    fn handle(&mut self, _client: Endpoint, body: &Body, rng: &mut Rng) -> Body {
        self.merge_at_random(rng);

        let serving: usize = rng.random_range(0..self.replicas.len());
        let replica = &mut self.replicas[serving];
        respond(body, |request| {
            let KeyOperation { key, mut action } = KeyOperation::parse("lww-kv", request)?;

            // Unlike the other stores, `lww-kv` ignores `create_if_not_exists`.
            if let KeyAction::Cas { create, .. } = &mut action {
                *create = false;
            }

            let current = replica.values.get(&key).map(|stamped| &*stamped.value);
            let effect = action.apply(current);
            let reply = request.reply(&effect.reply);
            if let Some(value) = effect.value.map(Box::from) {
                replica.write(key, value);
            }
            Ok(reply)
        })
    }
}

impl LwwKv {
    /// Merges a random replica into the other one, with a probability of one half.
    fn merge_at_random(&mut self, rng: &mut Rng) {
        let from = rng.random_range(0..2);
        let to = rng.random_range(0..2);
        if from != to {
            self.merge(from);
        }
    }

    /// Merges replica `from` into the other replica.
    fn merge(&mut self, from: usize) {
        let [first, second] = &mut self.replicas;
        match from {
            0 => second.merge_from(first),
            _ => first.merge_from(second),
        }
    }
}

impl Replica {
    fn write(&mut self, key: String, value: Box<str>) {
        let clock = self.clock;
        self.clock += 1;
        self.dirty.insert(key.clone());
        self.values.insert(key, Stamped { clock, value });
    }

    fn merge_from(&mut self, other: &mut Replica) {
        self.clock = self.clock.max(other.clock);
        for key in std::mem::take(&mut other.dirty) {
            let remote = &other.values[&key];
            if self.values.get(&key).is_none_or(|local| local < remote) {
                self.values.insert(key, remote.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use swelkie_protocol::Seed;

    use super::super::tests::{call, field};
    use super::*;

    const READ: &str = r#"{"type":"read","key":"x"}"#;

    #[test]
    fn client_may_miss_its_own_write() {
        let missed = (0..100).filter(|&seed| {
            let mut service = LwwKv::default();
            let mut rng = Seed(seed).fork("services");
            call(
                &mut service,
                0,
                r#"{"type":"write","key":"x","value":1}"#,
                &mut rng,
            );
            let read = call(&mut service, 0, READ, &mut rng);
            field(&read, "code").as_deref() == Some("20")
        });
        // The write is missed if the other replica serves the read (1/2) without merging first
        // (3/4).
        let missed = missed.count();
        assert!(
            (20..55).contains(&missed),
            "expected about 38 of 100 misses, found {missed}"
        );
    }

    #[test]
    fn cas_never_creates_a_key() {
        let mut service = LwwKv::default();
        let mut rng = Seed(7).fork("services");
        let cas = r#"{"type":"cas","key":"x","from":0,"to":1,"create_if_not_exists":true}"#;
        let reply = call(&mut service, 0, cas, &mut rng);
        assert_eq!(field(&reply, "code").as_deref(), Some("20"), "{reply}");
    }

    #[test]
    fn rewritten_value_wins_with_new_clock() {
        let mut service = LwwKv::default();
        let [first, second] = &mut service.replicas;
        first.write("x".to_owned(), "1".into());
        second.write("x".to_owned(), "2".into());
        first.write("x".to_owned(), "1".into());
        service.merge(1);
        service.merge(0);
        for replica in &service.replicas {
            assert_eq!(&*replica.values["x"].value, "1");
        }
    }

    proptest! {
        #[test]
        fn reads_return_written_values_and_replicas_converge(
            steps in prop::collection::vec((0..3usize, any::<bool>()), 0..100),
            seed: u64,
        ) {
            let mut service = LwwKv::default();
            let mut rng = Seed(seed).fork("services");
            let mut written = vec![BTreeSet::new(); 3];
            for (number, (key, write)) in steps.into_iter().enumerate() {
                let body = if write { format!(r#"{{"type":"write","key":{key},"value":{number}}}"#) } else { format!(r#"{{"type":"read","key":{key}}}"#) };
                let reply = call(&mut service, 0, &body, &mut rng);
                if write {
                    written[key].insert(number.to_string());
                } else if let Some(value) = field(&reply, "value") {
                    prop_assert!(written[key].contains(&value), "{}", reply);
                }
            }
            service.merge(0);
            service.merge(1);
            let [first, second] = &service.replicas;
            prop_assert!(first.values == second.values);
            for (key, written) in written.iter().enumerate() {
                prop_assert_eq!(first.values.contains_key(&key.to_string()), !written.is_empty());
            }
        }
    }
}
