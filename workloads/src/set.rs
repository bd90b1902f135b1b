//! The shared implementation of `broadcast` and `g-set`.
//!
//! Clients add the values 0, 1, 2, … at random nodes, and read the set that each node holds:
//!
//! ```text
//!   n0  |--add 0--|ok     |--read--|ok [0]
//!   n1       |--add 1--|ok            |--read--|ok [0,1]   (0 has propagated to n1)
//! ```
//!
//! This module generates the operations, encodes their requests and parses the replies. It leaves
//! the verdict to the module `set` of `swelkie_checkers`.
//!
//! If the test uses [labels], a value is not a number but a JSON object, which can name the nodes
//! that must receive it.

use std::borrow::Cow;
use std::collections::BTreeSet;

use bytes::Bytes;
use rand::RngExt;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::set::{self, Audiences, Duplicates, Rules};
use swelkie_checkers::{
    CaveatKind, History, Operation, Outcome, ReadTracker, Value, ValueId, ValueTable, Verdict,
    stats,
};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, all_counted, fresh_reads, plural};
use crate::imported::ImportedHistory;
use crate::labels::{self, Labels};
use crate::options::Options;
use crate::progress::{Probe, ProbeKind};
use crate::properties::{FinalState, Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, natural, require_null};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

/// The names and reply formats in which the two set workloads differ.
pub(crate) struct SetProtocol {
    /// The workload's name.
    pub name: &'static str,
    /// `true` if nodes receive a `topology` request.
    pub uses_topology: bool,
    /// The field of an add request that holds the value.
    pub value_field: &'static str,
    /// A noun phrase for an add, such as `a broadcast`.
    pub add_description: &'static str,
    /// The reply to an add.
    pub add_reply: ReplyFormat,
    /// The reply to a read.
    pub read_reply: ReplyFormat,
}

/// A workload that adds values to a grow-only set and reads the set.
pub(crate) struct SetWorkload {
    protocol: &'static SetProtocol,
    rules: Rules,
    /// `true` if no read may be stale.
    fresh_reads: bool,
    labels: Option<Labels>,
    audiences: Audiences,
    next_id: u64,
    reads: ReadTracker,
}

impl SetWorkload {
    pub(crate) fn new(
        protocol: &'static SetProtocol,
        rules: Rules,
        options: &Options,
    ) -> SetWorkload {
        SetWorkload {
            protocol,
            rules: rules.with_duplicates(options.duplicates.unwrap_or(Duplicates::Forbid)),
            fresh_reads: options.fresh_reads,
            labels: options.labels.clone(),
            audiences: Audiences::default(),
            next_id: 0,
            reads: ReadTracker::default(),
        }
    }

    fn add(&mut self, cx: &mut GeneratorContext) -> Invocation {
        let value = match &self.labels {
            None => cx.values.intern_int(self.next_id),
            Some(labels) => labels.generate_value(self.next_id, cx, &mut self.audiences),
        };
        self.next_id += 1;
        Invocation {
            f: self.rules.add,
            input: Value::Interned(value),
        }
    }

    fn check_final_reads(&self, history: &History, audiences: &Audiences) -> Verdict {
        let verdict = set::check_with_audiences(history, &self.rules, audiences);
        if self.fresh_reads {
            return verdict.merge(set::check_fresh(history, &self.rules, audiences));
        }
        verdict
    }

    fn read(&self) -> Invocation {
        Invocation {
            f: self.rules.read,
            input: Value::Nothing,
        }
    }
}

impl Workload for SetWorkload {
    fn name(&self) -> &'static str {
        self.protocol.name
    }

    fn properties(&self) -> Properties {
        Properties {
            uses_topology: self.protocol.uses_topology,
            propagates: true,
            final_state: Some(FinalState::PerNode),
            may_diverge_after_recovery: self.rules.duplicates == Duplicates::Forbid,
            search: SearchHints {
                orders_operations: false,
                // The limit is low because every read returns all values.
                max_operations: 2000,
                keys: Keys::Fixed,
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        if cx.rng.random_bool(0.5) {
            return Some(self.read());
        }
        Some(self.add(cx))
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        if self.labels.is_some() {
            return Err(AdoptError::Unsupported);
        }
        if f == self.rules.read {
            require_null(value)?;
            return Ok(self.read());
        }
        if f != self.rules.add {
            return Err(AdoptError::UnknownFunction(self.schema().operations()));
        }

        let Some(id) = natural(value).filter(|&id| id >= self.next_id) else {
            let expected = "a natural number above those of the earlier operations";
            return Err(AdoptError::invalid_value(value, expected));
        };
        self.next_id = id;
        Ok(self.add(cx))
    }

    fn audiences(&self) -> Option<&Audiences> {
        Some(&self.audiences)
    }

    fn final_invocation(&self, _node: usize, step: usize) -> Option<Invocation> {
        (step == 0).then(|| self.read())
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![
            Probe::write(self.rules.add, self.protocol.add_description),
            Probe::read(self.rules.read, "a read"),
        ]
    }

    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        if kind.writes() {
            self.add(cx)
        } else {
            self.read()
        }
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        let text = if invocation.f == self.rules.read {
            format!(r#"{{"type":"{}"}}"#, self.rules.read)
        } else {
            let value = invocation.json(values);
            format!(
                r#"{{"type":"{}","{}":{value}}}"#,
                self.rules.add, self.protocol.value_field
            )
        };
        Some(Body::from_json(Bytes::from(text)))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        if reply.invocation.f != self.rules.read {
            return self.protocol.add_reply.acknowledgment(reply.body);
        }
        let text = self.protocol.read_reply.field(reply.body)?;
        let list = self.protocol.read_reply.list(text, reply.values)?;
        Ok(ReplyValue {
            value: Value::ReadDiff(self.reads.observe(reply.node, &list)),
            json: Cow::Borrowed(text.get()),
        })
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        if f == self.rules.read {
            self.protocol.read_reply.field
        } else {
            None
        }
    }

    fn is_read_only(&self, invocation: &Invocation) -> bool {
        invocation.f == self.rules.read
    }

    fn recovered(&self, history: &History) -> bool {
        set::has_converged_with_audiences(history, &self.rules, &self.audiences)
    }

    fn role(&self, operation: &Operation) -> Role {
        if operation.f == self.rules.read {
            Role::Read
        } else {
            Role::Write
        }
    }

    fn schema(&self) -> Schema {
        Schema::Set(self.rules)
    }

    fn check(&self, history: &History) -> Verdict {
        self.check_final_reads(history, &self.audiences)
    }

    /// Checks the final reads. If there are none, applies Maelstrom's rule, under which only the
    /// last read of the whole history must contain every known value.
    fn check_imported(&self, imported: &mut ImportedHistory) -> Verdict {
        let audiences = stated_audiences(imported);
        if audiences.any_restricted() && imported.nodes.is_empty() {
            return Verdict::unknown(
                "no-nodes",
                "values have an `audience`, but no event names its `node`",
            );
        }

        let mut verdict = Verdict::valid();
        let has_final_reads = imported.select_final_reads(&mut verdict);
        let history = &*imported.history;
        if has_final_reads {
            return verdict.merge(self.check_final_reads(history, &audiences));
        }

        imported.is_pooled = true;
        let pooled = set::check_pooled(history, &self.rules, &audiences);
        if self.fresh_reads {
            let fresh = set::check_fresh(history, &self.rules, &audiences);
            return verdict.merge(pooled).merge(fresh);
        }
        verdict.warn(
            CaveatKind::PooledReads,
            "the history marks no final reads, so Maelstrom's pooled rule was applied: only the \
             last read in the history must be complete",
        );
        verdict.merge(pooled)
    }

    fn describe_valid(
        &self,
        history: &History,
        verdict: &Verdict,
        reads: FinalReads,
    ) -> Option<String> {
        // The verdict's metrics cannot replace the history here: they say nothing about audiences,
        // and the pooled checker reports no `acknowledged-count`.
        let acknowledged = acknowledged_values(history, &self.rules);
        if acknowledged.is_empty() {
            return None;
        }

        let has_audiences = acknowledged
            .iter()
            .any(|&value| labels::audience_of(history.values.text(value)).is_some());
        let count = acknowledged.len() as u64;
        let values = all_counted(count, "acknowledged value");
        let checked = reads.describe_checked();
        let claim = match reads {
            FinalReads::LastRead if self.fresh_reads => return Some(fresh_reads(verdict)),
            FinalReads::LastRead => format!(
                "the last read returned every value{} that was acknowledged before it began \
                 ({} acknowledged in total)",
                if has_audiences { " for its node" } else { "" },
                plural(count, "value"),
            ),
            FinalReads::Anonymous(_) if has_audiences => {
                format!(
                    "{checked} returned every acknowledged value addressed to the node that was \
                     read"
                )
            }
            FinalReads::Anonymous(_) => format!("{checked} returned {values}"),
            FinalReads::Run { .. } | FinalReads::NamedNodes { .. } if has_audiences => {
                format!("{values} reached the intended recipients among {checked}")
            }
            FinalReads::Run { .. } | FinalReads::NamedNodes { .. } => {
                format!("{values} reached {checked}")
            }
        };
        let claim = claim + &reads.describe_unchecked();
        if self.fresh_reads {
            return Some(format!("{claim}, and {}", fresh_reads(verdict)));
        }
        Some(claim)
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[self.rules.add, self.rules.read]);
        set::register_metrics(catalog, &self.rules);
        if let Some(labels) = &self.labels {
            set::register_audience_metrics(catalog, &self.rules, &labels.classes());
            for class in labels.classes() {
                let name = format!("{}.propagation.time-to-all.{class}", self.protocol.name);
                catalog.add_quantiles(&name);
            }
        }
    }
}

/// Returns the audiences that the labeled values of a history specify.
fn stated_audiences(imported: &ImportedHistory) -> Audiences {
    let history = &imported.history;
    let mut audiences = Audiences::default();
    for operation in &history.operations {
        if let Value::Interned(value) = operation.input
            && let Some(names) = labels::audience_of(history.values.text(value))
        {
            let nodes = names.iter().filter_map(|name| imported.nodes.get(name));
            audiences.restrict(value, nodes.copied());
        }
    }
    audiences
}

/// Returns the distinct values whose add succeeded.
fn acknowledged_values(history: &History, rules: &Rules) -> BTreeSet<ValueId> {
    history
        .operations
        .iter()
        .filter(|operation| operation.f == rules.add && operation.outcome == Outcome::Ok)
        .filter_map(|operation| match operation.input {
            Value::Interned(value) => Some(value),
            _ => None,
        })
        .collect()
}
