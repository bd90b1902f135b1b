//! `echo`: the simplest workload, for the first node one writes.
//!
//! `echo {echo: any}` → `echo_ok {echo: same}`.

use bytes::Bytes;
use rand::RngExt;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Elements, History, Operation, Value, Verdict, echo, stats};
use swelkie_protocol::Body;

use crate::recorded::Schema;
use crate::reply::Form;
use crate::workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};

const ECHOED: Form = Form {
    kind: "echo_ok",
    field: Some("echo"),
    phrase: "an `echo_ok` with `echo`",
};

/// A workload that asks for an echo.
pub(crate) struct Echo;

impl Workload for Echo {
    fn name(&self) -> &'static str {
        "echo"
    }

    fn generate(&mut self, turn: &mut Turn) -> Option<Invocation> {
        let number = turn.rng.random_range(0..128);
        Some(Invocation {
            f: "echo",
            input: Value::Json(format!(r#""Please echo {number}""#).into()),
        })
    }

    fn request(&self, invocation: &Invocation, elements: &Elements) -> Option<Body> {
        let text = invocation.json(elements);
        Some(Body::from_json(Bytes::from(format!(
            r#"{{"type":"echo","echo":{text}}}"#
        ))))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed> {
        let text = ECHOED.canonical_field(reply.body)?;
        Ok(ReplyValue {
            value: Value::Json(text.as_ref().into()),
            json: text,
        })
    }

    fn answer(&self, _f: &str) -> Option<&'static str> {
        ECHOED.field
    }

    /// An echo leaves nothing behind: one that failed did not happen.
    fn only_reads(&self, _invocation: &Invocation) -> bool {
        true
    }

    fn role(&self, _operation: &Operation) -> Role {
        Role::ReadWrite
    }

    fn schema(&self) -> Schema {
        Schema::Echo
    }

    fn check(&self, history: &History) -> Verdict {
        echo::check(history)
    }

    fn figures(&self, catalogue: &mut Catalogue) {
        stats::names(catalogue, &["echo"]);
        echo::names(catalogue);
    }
}
