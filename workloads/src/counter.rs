//! `g-counter` and `pn-counter`: a number that clients add to, the same
//! everywhere in the end.
//!
//! `add {delta: int}` → `add_ok`; `read` → `read_ok {value: int}`. Half of the
//! operations add, 0…4 to a g-counter and −5…4 to a pn-counter, half read.

use std::borrow::Cow;
use std::ops::RangeInclusive;

use bytes::Bytes;
use rand::RngExt;
use swelkie_checkers::catalogue::Catalogue;
use swelkie_checkers::coverage::Role;
use swelkie_checkers::{Elements, History, Operation, Value, Verdict, counter, stats};
use swelkie_protocol::Body;

use crate::recorded::Schema;
use crate::reply::Form;
use crate::workload::{Invocation, Malformed, Reply, ReplyValue, Turn, Workload};

const ADDED: Form = Form {
    kind: "add_ok",
    field: None,
    phrase: "an `add_ok`",
};
const SHOWN: Form = Form {
    kind: "read_ok",
    field: Some("value"),
    phrase: "a `read_ok` with `value`, an integer",
};
const READ: Invocation = Invocation {
    f: "read",
    input: Value::Nothing,
};

/// A workload that adds to a counter and reads it.
pub(crate) struct Counter {
    name: &'static str,
    deltas: RangeInclusive<i64>,
}

/// The counter that only grows.
pub(crate) fn grow_only() -> Counter {
    Counter {
        name: "g-counter",
        deltas: 0..=4,
    }
}

/// The counter that goes up and down.
pub(crate) fn positive_negative() -> Counter {
    Counter {
        name: "pn-counter",
        deltas: -5..=4,
    }
}

impl Workload for Counter {
    fn name(&self) -> &'static str {
        self.name
    }

    fn generate(&mut self, turn: &mut Turn) -> Option<Invocation> {
        if turn.rng.random_bool(0.5) {
            return Some(READ);
        }
        let delta = turn.rng.random_range(self.deltas.clone());
        Some(Invocation {
            f: "add",
            input: Value::Int(delta),
        })
    }

    fn final_invocation(&self, _node: usize, step: usize) -> Option<Invocation> {
        (step == 0).then_some(READ)
    }

    fn request(&self, invocation: &Invocation, elements: &Elements) -> Option<Body> {
        if invocation.f == READ.f {
            return Some(Body::from_json(Bytes::from_static(br#"{"type":"read"}"#)));
        }
        let delta = invocation.json(elements);
        Some(Body::from_json(Bytes::from(format!(
            r#"{{"type":"add","delta":{delta}}}"#
        ))))
    }

    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, Malformed> {
        if reply.invocation.f != READ.f {
            return ADDED.acknowledgement(reply.body);
        }
        let text = SHOWN.field(reply.body)?;
        Ok(ReplyValue {
            value: Value::Int(SHOWN.integer(text)?),
            json: Cow::Borrowed(text.get()),
        })
    }

    fn answer(&self, f: &str) -> Option<&'static str> {
        SHOWN.field.filter(|_| f == READ.f)
    }

    fn only_reads(&self, invocation: &Invocation) -> bool {
        invocation.f == READ.f
    }

    fn recovered(&self, history: &History) -> bool {
        counter::settled(history)
    }

    fn may_fall_out_of_agreement(&self) -> bool {
        true
    }

    fn role(&self, operation: &Operation) -> Role {
        match operation.f == READ.f {
            true => Role::Read,
            false => Role::Write,
        }
    }

    fn schema(&self) -> Schema {
        Schema::Counter
    }

    fn check(&self, history: &History) -> Verdict {
        counter::check(history, self.name)
    }

    fn figures(&self, catalogue: &mut Catalogue) {
        stats::names(catalogue, &["add", READ.f]);
        counter::names(catalogue, self.name);
    }
}
