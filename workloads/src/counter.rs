//! The `g-counter` and `pn-counter` workloads: an eventually consistent counter.
//!
//! `add {delta: int}` → `add_ok`; `read` → `read_ok {value: int}`. Half of the operations are adds,
//! and the others are reads. Deltas are in `0..=4` for `g-counter` and `-5..=4` for `pn-counter`.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use bytes::Bytes;
use rand::RngExt;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{
    AnomalyKind, CaveatKind, History, Operation, Outcome, Phase, TieRule, Value, ValueTable,
    Verdict, counter, stats,
};
use swelkie_protocol::Body;

use crate::headline::{FinalReads, fresh_reads, plural};
use crate::imported::ImportedHistory;
use crate::options::Options;
use crate::progress::{Probe, ProbeKind};
use crate::properties::{FinalState, Independence, Keys, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, require_null};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

const ADD_OK: ReplyFormat = ReplyFormat {
    kind: "add_ok",
    field: None,
    description: "an `add_ok`",
};
const READ_OK: ReplyFormat = ReplyFormat {
    kind: "read_ok",
    field: Some("value"),
    description: "a `read_ok` with an integer in `value`",
};
const ADD: &str = "add";
const READ: Invocation = Invocation {
    f: "read",
    input: Value::Nothing,
};

/// A workload that adds to a counter and reads it.
pub(crate) struct Counter {
    name: &'static str,
    deltas: RangeInclusive<i64>,
    /// `true` if no read may be stale.
    fresh_reads: bool,
}

/// Creates the `g-counter` workload, which only increments.
pub(crate) fn grow_only(options: &Options) -> Counter {
    Counter {
        name: "g-counter",
        deltas: 0..=4,
        fresh_reads: options.fresh_reads,
    }
}

/// Creates the `pn-counter` workload, which increments and decrements.
pub(crate) fn positive_negative(options: &Options) -> Counter {
    Counter {
        name: "pn-counter",
        deltas: -5..=4,
        fresh_reads: options.fresh_reads,
    }
}

fn add(delta: i64) -> Invocation {
    Invocation {
        f: ADD,
        input: Value::Int(delta),
    }
}

impl Workload for Counter {
    fn name(&self) -> &'static str {
        self.name
    }

    fn properties(&self) -> Properties {
        Properties {
            final_state: Some(FinalState::PerNode),
            may_diverge_after_recovery: true,
            independence: Some(Independence::Service),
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
        if cx.rng.random_bool(0.5) {
            return Some(READ);
        }
        let delta = cx.rng.random_range(self.deltas.clone());
        Some(add(delta))
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        _cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        if f == READ.f {
            require_null(value)?;
            return Ok(READ);
        }
        if f != ADD {
            return Err(AdoptError::UnknownFunction(self.schema().operations()));
        }

        let can_decrease = *self.deltas.start() < 0;
        match value.parse::<i32>() {
            Ok(delta) if delta >= 0 || can_decrease => Ok(add(delta.into())),
            Ok(_) => Err(AdoptError::invalid_value(value, "no negative number")),
            Err(_) => Err(AdoptError::invalid_value(value, "a 32-bit integer")),
        }
    }

    fn final_invocation(&self, _node: usize, step: usize) -> Option<Invocation> {
        (step == 0).then_some(READ)
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![Probe::write(ADD, "an add"), Probe::read(READ.f, "a read")]
    }

    fn probe(&mut self, kind: ProbeKind, _cx: &mut GeneratorContext) -> Invocation {
        if kind.writes() { add(1) } else { READ }
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        if invocation.f == READ.f {
            return Some(Body::from_json(Bytes::from_static(br#"{"type":"read"}"#)));
        }
        let delta = invocation.json(values);
        let json = format!(r#"{{"type":"add","delta":{delta}}}"#);
        Some(Body::from_json(json.into()))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        if reply.invocation.f != READ.f {
            return ADD_OK.acknowledgment(reply.body);
        }
        let text = READ_OK.field(reply.body)?;
        Ok(ReplyValue {
            value: Value::Int(READ_OK.integer(text)?),
            json: Cow::Borrowed(text.get()),
        })
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        if f == READ.f { READ_OK.field } else { None }
    }

    fn is_read_only(&self, invocation: &Invocation) -> bool {
        invocation.f == READ.f
    }

    fn recovered(&self, history: &History) -> bool {
        counter::has_converged(history)
    }

    fn has_caught_up(&self, history: &History) -> bool {
        counter::final_reads_agree(history)
    }

    fn needs_more_reads(&self, history: &History) -> bool {
        let warnings = counter::check(history, self.name).warnings;
        warnings
            .iter()
            .any(|warning| warning.kind == CaveatKind::DifferentSums)
    }

    fn role(&self, operation: &Operation) -> Role {
        if operation.f == READ.f {
            Role::Read
        } else {
            Role::Write
        }
    }

    fn schema(&self) -> Schema {
        Schema::Counter
    }

    fn check(&self, history: &History) -> Verdict {
        let verdict = counter::check(history, self.name);
        if self.fresh_reads {
            return verdict.merge(counter::check_fresh(history, self.name));
        }
        verdict
    }

    fn has_regressed(&self, history: &History) -> bool {
        counter::has_regressed(history)
    }

    /// Checks the final reads or, if there are none, the last successful read after all adds. With
    /// `fresh_reads`, every read is checked, so the history needs neither.
    fn check_imported(&self, imported: &mut ImportedHistory) -> Verdict {
        let mut verdict = Verdict::valid();
        let has_final_reads = imported.select_final_reads(&mut verdict);
        if has_final_reads {
            return verdict.merge(self.check(imported.history));
        }

        if self.fresh_reads {
            // Do not count a read that is simultaneous with an add as final. `fresh_reads` checks
            // every read anyway.
            imported.history.tie_rule = TieRule::Ordered;
        }
        let after_writes = imported.after_writes();
        let history = &mut *imported.history;
        imported.is_pooled = true;
        let reads = after_writes
            .into_iter()
            .filter(|&read| history.operations[read].outcome == Outcome::Ok);
        let Some(last) = history.last_read(reads, |read| counter::returns_final_sum(history, read))
        else {
            let verdict = verdict.merge(counter::check_unfinished(history, self.name));
            if self.fresh_reads {
                return verdict.merge(counter::check_fresh(history, self.name));
            }
            return verdict.merge(Verdict::unknown(
                AnomalyKind::NoFinalRead,
                "no successful read follows the last add\nhelp: if no read may be stale, as in \
                 Jepsen's counter, pass --consistency-models linearizable",
            ));
        };
        let last = &mut history.operations[last];
        last.phase = Phase::Final;
        history.nodes[last.node].checked = true;

        if !self.fresh_reads {
            verdict.warn(
                CaveatKind::PooledReads,
                "the history marks no final reads, so reads were pooled, as Maelstrom does for \
                 sets: only the last read in the history must return the sum",
            );
        }
        verdict.merge(self.check(history))
    }

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        reads: FinalReads,
    ) -> Option<String> {
        if self.fresh_reads && matches!(reads, FinalReads::LastRead) {
            return Some(fresh_reads(verdict));
        }

        let count = |kind| {
            verdict
                .metrics
                .count_of(&format!("{}.{kind}-count", self.name))
        };
        let adds = plural(count("acknowledged"), "acknowledged add");
        let sum = match count("indeterminate") {
            0 => format!("the sum of {adds}"),
            indeterminate => format!(
                "a sum consistent with {adds} and {}",
                plural(indeterminate, "indeterminate add")
            ),
        };
        let claim = format!(
            "{} returned {sum}{}",
            reads.describe_checked(),
            reads.describe_unchecked()
        );
        if self.fresh_reads {
            return Some(format!("{claim}, and {}", fresh_reads(verdict)));
        }
        Some(claim)
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[ADD, READ.f]);
        counter::register_metrics(catalog, self.name);
    }
}
