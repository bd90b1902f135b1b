//! `unique-ids`: no two requests ever get the same id.
//!
//! `generate` → `generate_ok {id: any}`. Any JSON value is an id.

use std::borrow::Cow;

use bytes::Bytes;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Elements, History, Operation, Value, Verdict, stats, unique_ids};
use swelkie_protocol::Body;

use crate::recorded::Schema;
use crate::reply::Form;
use crate::workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};

const GENERATED: Form = Form {
    kind: "generate_ok",
    field: Some("id"),
    phrase: "a `generate_ok` with `id`",
};

/// A workload that asks for ids.
pub(crate) struct UniqueIds;

impl Workload for UniqueIds {
    fn name(&self) -> &'static str {
        "unique-ids"
    }

    fn generate(&mut self, _turn: &mut Turn) -> Option<Invocation> {
        Some(Invocation {
            f: "generate",
            input: Value::Nothing,
        })
    }

    fn request(&self, _invocation: &Invocation, _elements: &Elements) -> Option<Body> {
        Some(Body::from_json(Bytes::from_static(
            br#"{"type":"generate"}"#,
        )))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed> {
        let text = GENERATED.field(reply.body)?;
        Ok(ReplyValue {
            value: Value::Element(GENERATED.element(text, reply.elements)?),
            json: Cow::Borrowed(text.get()),
        })
    }

    fn answer(&self, _f: &str) -> Option<&'static str> {
        GENERATED.field
    }

    /// A request that failed may have used up an id.
    fn only_reads(&self, _invocation: &Invocation) -> bool {
        false
    }

    fn role(&self, _operation: &Operation) -> Role {
        Role::ReadWrite
    }

    fn schema(&self) -> Schema {
        Schema::UniqueIds
    }

    fn check(&self, history: &History) -> Verdict {
        unique_ids::check(history)
    }

    fn figures(&self, catalogue: &mut Catalogue) {
        stats::names(catalogue, &["generate"]);
        unique_ids::names(catalogue);
    }
}
