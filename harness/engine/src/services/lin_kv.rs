//! `lin-kv`: a linearizable key-value store. Requests take effect in arrival order.

use rustc_hash::FxHashMap;
use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Rng};

use super::Service;
use super::kv::{KeyOperation, REQUEST_TYPES};
use super::request::respond;

/// The linearizable key-value store.
#[derive(Default)]
pub struct LinKv {
    /// The values exactly as written, by canonical key.
    values: FxHashMap<String, Box<str>>,
}

impl Service for LinKv {
    fn name(&self) -> &'static str {
        "lin-kv"
    }

    fn request_types(&self) -> &'static [&'static str] {
        REQUEST_TYPES
    }

    fn handle(&mut self, _client: Endpoint, body: &Body, _rng: &mut Rng) -> Body {
        respond(body, |request| {
            let KeyOperation { key, action } = KeyOperation::parse("lin-kv", request)?;
            let effect = action.apply(self.values.get(&key).map(|value| &**value));
            let reply = request.reply(&effect.reply);
            if let Some(value) = effect.value.map(Box::from) {
                self.values.insert(key, value);
            }
            Ok(reply)
        })
    }
}
