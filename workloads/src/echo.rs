//! The `echo` workload: a node must return the payload that it receives.
//!
//! `echo {echo: any}` → `echo_ok {echo: same}`.

use rand::RngExt;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{History, Operation, Value, ValueTable, Verdict, echo, stats};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, all_counted};
use crate::progress::{Probe, ProbeKind};
use crate::properties::{Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::AdoptError;
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

const ECHO_OK: ReplyFormat = ReplyFormat {
    kind: "echo_ok",
    field: Some("echo"),
    description: "an `echo_ok` with `echo`",
};

/// The number of distinct payloads.
const PAYLOAD_COUNT: i32 = 128;

/// A workload that sends `echo` requests.
pub(crate) struct Echo;

fn random_echo(cx: &mut GeneratorContext) -> Invocation {
    let number = cx.rng.random_range(0..PAYLOAD_COUNT);
    Invocation {
        f: "echo",
        input: Value::Json(format!(r#""Please echo {number}""#).into()),
    }
}

impl Workload for Echo {
    fn name(&self) -> &'static str {
        "echo"
    }

    fn properties(&self) -> Properties {
        Properties {
            search: SearchHints {
                orders_operations: false,
                max_operations: 4000,
                keys: Keys::Fixed,
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        Some(random_echo(cx))
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        _cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        if f != "echo" {
            return Err(AdoptError::UnknownFunction(self.schema().operations()));
        }
        Ok(Invocation {
            f: "echo",
            input: Value::Json(value.into()),
        })
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![Probe::write("echo", "an echo")]
    }

    fn probe(&mut self, _kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        random_echo(cx)
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        let payload = invocation.json(values);
        let json = format!(r#"{{"type":"echo","echo":{payload}}}"#);
        Some(Body::from_json(json.into()))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let payload = ECHO_OK.canonical_field(reply.body)?;
        Ok(ReplyValue::from_json(payload))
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

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        let count = verdict.metrics.count_of("echo.count");
        let operations = all_counted(count, "successful operation");
        (count > 0).then(|| format!("the reply matched the request in {operations}"))
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &["echo"]);
        echo::register_metrics(catalog);
    }
}
