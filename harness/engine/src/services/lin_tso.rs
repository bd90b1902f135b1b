//! `lin-tso`: a linearizable timestamp oracle. Timestamps start at 0 and strictly increase.

use swelkie_network::Endpoint;
use swelkie_protocol::{Body, Rng};

use super::Service;
use super::request::{ServiceReply, respond, unsupported};

/// The timestamp oracle.
#[derive(Default)]
pub struct LinTso {
    next: u64,
}

impl Service for LinTso {
    fn name(&self) -> &'static str {
        "lin-tso"
    }

    fn request_types(&self) -> &'static [&'static str] {
        &["ts"]
    }

    fn handle(&mut self, _client: Endpoint, body: &Body, _rng: &mut Rng) -> Body {
        respond(body, |request| {
            let kind = request.kind()?;
            if kind != "ts" {
                return Err(unsupported("lin-tso", "ts", &kind));
            }
            let timestamp = self.next;
            self.next += 1;
            Ok(request.reply(&ServiceReply::Timestamp(timestamp)))
        })
    }
}
