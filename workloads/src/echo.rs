//! The `echo` workload: a node must return the payload that it receives.
//!
//! `echo {echo: any}` → `echo_ok {echo: same}`.

use bytes::Bytes;
use rand::RngExt;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{History, Operation, Value, ValueTable, Verdict, echo, stats};
use swelkie_protocol::Body;

use crate::progress::{Probe, ProbeKind};
use crate::recorded::Schema;
use crate::reply::ReplyFormat;
use crate::workload::{GeneratorContext, Invocation, MalformedReply, Reply, ReplyValue, Workload};

const ECHO_OK: ReplyFormat = ReplyFormat {
    kind: "echo_ok",
    field: Some("echo"),
    description: "an `echo_ok` with `echo`",
};

/// A workload that sends `echo` requests.
pub(crate) struct Echo;

fn random_echo(cx: &mut GeneratorContext) -> Invocation {
    let number = cx.rng.random_range(0..128);
    Invocation {
        f: "echo",
        input: Value::Json(format!(r#""Please echo {number}""#).into()),
    }
}

impl Workload for Echo {
    fn name(&self) -> &'static str {
        "echo"
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        Some(random_echo(cx))
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![Probe::write("echo", "an echo")]
    }

    fn probe(&mut self, _kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        random_echo(cx)
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        let text = invocation.json(values);
        Some(Body::from_json(Bytes::from(format!(
            r#"{{"type":"echo","echo":{text}}}"#
        ))))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let text = ECHO_OK.canonical_field(reply.body)?;
        Ok(ReplyValue {
            value: Value::Json(text.as_ref().into()),
            json: text,
        })
    }

    fn result_field(&self, _f: &str) -> Option<&'static str> {
        ECHO_OK.field
    }

    /// An echo has no side effects, so an unanswered one can be treated as failed.
    fn is_read_only(&self, _invocation: &Invocation) -> bool {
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

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &["echo"]);
        echo::register_metrics(catalog);
    }
}
