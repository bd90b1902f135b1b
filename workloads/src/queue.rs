//! The `queue` workload: every item that is enqueued must be dequeued.
//!
//! `enqueue {item}` → `enqueue_ok`; `dequeue` → `dequeue_ok {item}`, where null means empty.
//!
//! At the end of a run, clients *drain* the queue with ordinary dequeues, on each node until it is
//! empty. The drain is not a single request for all items, because that would have to finish within
//! one timeout, and the loss of its reply would excuse every missing item. The engine repeats the
//! drain while items are missing, which gives a broker time to redeliver them.

use std::borrow::Cow;
use std::fmt::Write as _;

use rand::RngExt;
use rustc_hash::FxHashMap;
use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::queue::{self, DRAIN, ENQUEUE};
use swelkie_checkers::set::Duplicates;
use swelkie_checkers::{History, Operation, Outcome, Phase, Value, ValueTable, Verdict, stats};
use swelkie_protocol::Body;
use swelkie_protocol::text::grouped;

use crate::headline::{FinalReads, all_counted, plural};
use crate::imported::ImportedHistory;
use crate::options::Options;
use crate::progress::{Probe, ProbeKind};
use crate::properties::{FinalState, Properties, SearchHints};
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFormat, ReplyValue};
use crate::script::{AdoptError, natural, require_null};
use crate::workload::{GeneratorContext, Invocation, Reply, Workload};

/// The share of operations that are enqueues. It is above one half so that the queue holds items
/// when a fault strikes.
const ENQUEUE_SHARE: f64 = 0.6;
/// Limits the drain of a node that returns duplicates forever. Once a node has returned more than
/// this many items per enqueue, it gets only one dequeue in each round of the drain.
const MAX_DRAINED_PER_ENQUEUE: usize = 4;

const ENQUEUE_OK: ReplyFormat = ReplyFormat {
    kind: "enqueue_ok",
    field: None,
    description: "an `enqueue_ok`",
};
const DEQUEUE_OK: ReplyFormat = ReplyFormat {
    kind: "dequeue_ok",
    field: Some("item"),
    description: "a `dequeue_ok` with an item or null in `item`",
};
const DEQUEUE: Invocation = Invocation {
    f: queue::DEQUEUE,
    input: Value::Nothing,
};

/// The progress of the final drain on one node.
#[derive(Default)]
struct Drain {
    /// The number of items returned, in all rounds.
    items: usize,
    /// `true` if the last dequeue returned an item.
    is_progressing: bool,
}

/// A workload that enqueues unique items and dequeues them.
pub(crate) struct Queue {
    duplicates: Duplicates,
    /// `true` if the generator leaves all dequeues to the final drain.
    drain_only: bool,
    next_item: u64,
    /// The number of enqueues so far. This can differ from `next_item`, because the items that a
    /// schedule lists need not be consecutive.
    enqueues: usize,
    /// The drain of each node.
    drains: FxHashMap<usize, Drain>,
}

impl Queue {
    pub(crate) fn new(options: &Options) -> Queue {
        Queue {
            duplicates: options.duplicates.unwrap_or(Duplicates::Allow),
            drain_only: options.drain_only,
            next_item: 0,
            enqueues: 0,
            drains: FxHashMap::default(),
        }
    }

    fn enqueue(&mut self, item: u64, cx: &mut GeneratorContext) -> Invocation {
        self.next_item = item + 1;
        self.enqueues += 1;
        Invocation {
            f: ENQUEUE,
            input: Value::Interned(cx.values.intern_int(item)),
        }
    }
}

impl Workload for Queue {
    fn name(&self) -> &'static str {
        "queue"
    }

    fn properties(&self) -> Properties {
        Properties {
            final_state: Some(FinalState::Shared),
            may_diverge_after_recovery: self.duplicates == Duplicates::Forbid,
            search: SearchHints {
                has_destructive_reads: true,
                ..SearchHints::default()
            },
            ..Properties::default()
        }
    }

    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation> {
        if self.drain_only || cx.rng.random_bool(ENQUEUE_SHARE) {
            Some(self.enqueue(self.next_item, cx))
        } else {
            Some(DEQUEUE)
        }
    }

    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        match f {
            queue::DEQUEUE => require_null(value).map(|()| DEQUEUE),
            ENQUEUE => match natural(value) {
                Some(item) if item >= self.next_item => Ok(self.enqueue(item, cx)),
                _ => Err(AdoptError::invalid_value(
                    value,
                    "a natural number above those of the earlier operations",
                )),
            },
            _ => Err(AdoptError::UnknownFunction(vec![ENQUEUE, DEQUEUE.f])),
        }
    }

    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        if step == 0 {
            return Some(DEQUEUE);
        }
        let drain = self.drains.get(&node)?;
        let is_within_limit = drain.items <= self.enqueues * MAX_DRAINED_PER_ENQUEUE;
        (drain.is_progressing && is_within_limit).then_some(DEQUEUE)
    }

    fn probes(&self, _history: &History) -> Vec<Probe> {
        vec![
            Probe::write(ENQUEUE, "an enqueue"),
            Probe::read(DEQUEUE.f, "a dequeue"),
        ]
    }

    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        if kind.writes() {
            self.enqueue(self.next_item, cx)
        } else {
            DEQUEUE
        }
    }

    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body> {
        if invocation.f == DEQUEUE.f {
            return Some(Body::concat(&[r#"{"type":"dequeue"}"#]));
        }
        let item = invocation.json(values);
        Some(Body::concat(&[r#"{"type":"enqueue","item":"#, &item, "}"]))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply> {
        if reply.invocation.f == ENQUEUE {
            return ENQUEUE_OK.acknowledgment(reply.body);
        }
        let item = DEQUEUE_OK.field(reply.body)?;
        let value = match item.get() {
            "null" => Value::Nothing,
            _ => Value::Interned(DEQUEUE_OK.intern(item, reply.values)?),
        };
        Ok(ReplyValue {
            value,
            json: Cow::Borrowed(item.get()),
        })
    }

    fn completed(&mut self, operation: &Operation) {
        if operation.phase == Phase::Final {
            let drain = self.drains.entry(operation.node).or_default();
            drain.is_progressing = operation.output != Value::Nothing;
            drain.items += usize::from(drain.is_progressing);
        }
    }

    fn result_field(&self, f: &str) -> Option<&'static str> {
        if f == DEQUEUE.f {
            DEQUEUE_OK.field
        } else {
            None
        }
    }

    fn role(&self, operation: &Operation) -> Role {
        if operation.f == ENQUEUE {
            Role::Write
        } else {
            Role::Read
        }
    }

    fn is_read_only(&self, _invocation: &Invocation) -> bool {
        false
    }

    fn recovered(&self, history: &History) -> bool {
        let anomalies = self.check(history).anomalies;
        !anomalies.iter().any(|anomaly| anomaly.class.is_liveness())
    }

    fn schema(&self) -> Schema {
        Schema::Queue
    }

    fn check(&self, history: &History) -> Verdict {
        queue::check(history, self.duplicates)
    }

    /// Checks the nodes that have a successful `drain` or a final dequeue after all enqueues.
    fn check_imported(&self, imported: &mut ImportedHistory) -> Verdict {
        let after_enqueues = imported.after_writes();
        let history = &mut *imported.history;
        for index in after_enqueues {
            let operation = &history.operations[index];
            history.nodes[operation.node].checked |= match operation.f {
                DRAIN => operation.outcome == Outcome::Ok,
                _ => operation.phase == Phase::Final,
            };
        }
        self.check(history)
    }

    fn describe_valid(
        &self,
        _history: &History,
        verdict: &Verdict,
        _reads: FinalReads,
    ) -> Option<String> {
        let acknowledged = verdict.metrics.count_of("queue.acknowledged-count");
        let mut text = match verdict.metrics.count_of("queue.missing-count") {
            0 => format!(
                "dequeued {}",
                all_counted(acknowledged, "acknowledged item")
            ),
            missing => format!(
                "dequeued {} of {}, and indeterminate dequeues may have removed the rest",
                grouped(acknowledged - missing),
                plural(acknowledged, "acknowledged item"),
            ),
        };

        let duplicated = verdict.metrics.count_of("queue.duplicated-count");
        if duplicated > 0 {
            let _ = write!(text, "; {} came more than once", plural(duplicated, "item"));
        }
        Some(text)
    }

    fn register_metrics(&self, catalog: &mut MetricCatalog) {
        stats::register_metrics(catalog, &[ENQUEUE, DEQUEUE.f]);
        queue::register_metrics(catalog);
    }
}
