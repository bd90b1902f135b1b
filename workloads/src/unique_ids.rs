//! The `unique-ids` workload: no two requests may return the same id.
//!
//! `generate` → `generate_ok {id: any}`. Any JSON value is an id.

use std::borrow::Cow;

use bytes::Bytes;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{History, Operation, Value, ValueTable, Verdict, stats, unique_ids};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, plural};
use crate::progress::{Probe, ProbeKind};
use crate::properties::{Independence, Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, require_null};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

const GENERATE: Invocation = Invocation {
    f: "generate",
    input: Value::Nothing,
};
const GENERATE_OK: ReplyFormat = ReplyFormat {
    kind: "generate_ok",
    field: Some("id"),
    description: "a `generate_ok` with `id`",
};

/// A workload that sends `generate` requests.
pub(crate) struct UniqueIds;

impl Workload for UniqueIds {
    fn name(&self) -> &'static str {
        "unique-ids"
    }

    fn properties(&self) -> Properties {
        Properties {
            independence: Some(Independence::Local),
            search: SearchHints {
                orders_operations: false,
                max_operations: 4000,
                keys: Keys::Fixed,
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, _cx: &mut GeneratorContext) -> Option<Invocation> {
        Some(GENERATE)
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        _cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        if f != GENERATE.f {
            return Err(AdoptError::UnknownFunction(self.schema().operations()));
        }
        require_null(value)?;
        Ok(GENERATE)
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![Probe::write(GENERATE.f, "a request for an ID")]
    }

    fn probe(&mut self, _kind: ProbeKind, _cx: &mut GeneratorContext) -> Invocation {
        GENERATE
    }

    fn request(&self, _invocation: &Invocation, _values: &ValueTable) -> Option<Body> {
        Some(Body::from_json(Bytes::from_static(
            br#"{"type":"generate"}"#,
        )))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        let text = GENERATE_OK.field(reply.body)?;
        Ok(ReplyValue {
            value: Value::Interned(GENERATE_OK.intern(text, reply.values)?),
            json: Cow::Borrowed(text.get()),
        })
    }

    fn result_field(&self, _f: &str) -> Option<&'static str> {
        GENERATE_OK.field
    }

    /// Returns `false`, because a request that timed out may have consumed an id.
    fn is_read_only(&self, _invocation: &Invocation) -> bool {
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

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        let count = verdict.metrics.count_of("unique-ids.acknowledged-count");
        let ids = plural(count, "generated ID");
        (count > 0).then(|| format!("found no duplicates among {ids}"))
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &["generate"]);
        unique_ids::register_metrics(catalog);
    }
}
