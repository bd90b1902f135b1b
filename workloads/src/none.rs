//! The `none` workload: nodes run and faults are injected, but there are no client operations.
//!
//! A run with client programs also uses this workload. The engine handles their operations.

use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{History, Operation, ValueTable, Verdict, node_assertions, stats};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, all_counted};
use crate::progress::{Probe, ProbeKind};
use crate::properties::Properties;
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyValue};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

/// A workload without operations.
pub(crate) struct NoOperations;

impl Workload for NoOperations {
    fn name(&self) -> &'static str {
        "none"
    }

    fn properties(&self) -> Properties {
        Properties::default()
    }

    fn generate(&mut self, _cx: &mut GeneratorContext) -> Option<Invocation> {
        None
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        Vec::new()
    }

    fn probe(&mut self, _kind: ProbeKind, _cx: &mut GeneratorContext) -> Invocation {
        unreachable!("the workload has no probes")
    }

    fn request(&self, _invocation: &Invocation, _values: &ValueTable) -> Option<Body> {
        None
    }

    fn interpret<'b>(&mut self, _reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        unreachable!("the workload sends no requests")
    }

    fn result_field(&self, _f: &str) -> Option<&'static str> {
        None
    }

    fn is_read_only(&self, _invocation: &Invocation) -> bool {
        false
    }

    fn role(&self, _operation: &Operation) -> Role {
        Role::Local
    }

    fn schema(&self) -> Schema {
        Schema::Unchecked
    }

    fn check(&self, _history: &History) -> Verdict {
        Verdict::valid()
    }

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        Some(match verdict.metrics.count_of(node_assertions::EVALUATED) {
            0 => "no node crashed".to_owned(),
            count => format!("{} held", all_counted(count, "evaluated assertion")),
        })
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        // Client programs choose the names of their operations.
        stats::register_metrics(catalog, &["*"]);
    }
}
