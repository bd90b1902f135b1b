//! The [`Workload`] trait and its argument types.

use std::borrow::Cow;

use swelkie_checkers::catalog::MetricCatalog;
use swelkie_checkers::coverage::{Requests, Role};
use swelkie_checkers::logs::LaggingNode;
use swelkie_checkers::set::Audiences;
use swelkie_checkers::{History, Operation, Value, ValueTable, Verdict};
use swelkie_protocol::{Body, Rng};

use crate::headline::FinalReads;
use crate::imported::ImportedHistory;
use crate::progress::{Probe, ProbeKind};
use crate::properties::Properties;
use crate::recorded::Schema;
use crate::reply::{MalformedReply, ReplyFields, ReplyValue};
use crate::script::AdoptError;

/// An operation that a client is about to invoke.
#[derive(Clone, Debug, PartialEq)]
pub struct Invocation {
    /// The name of the operation in histories, such as `broadcast`, `read` or `add`.
    pub f: &'static str,
    /// The argument of the operation.
    pub input: Value,
}

impl Invocation {
    /// Returns the argument as JSON text, as it appears in `history.jsonl`.
    #[must_use]
    pub fn json<'a>(&'a self, values: &'a ValueTable) -> Cow<'a, str> {
        match &self.input {
            Value::Nothing | Value::ReadDiff(_) => "null".into(),
            Value::Int(number) => number.to_string().into(),
            Value::Interned(id) => values.text(*id).into(),
            Value::Json(text) => text.as_str().into(),
        }
    }
}

/// The context in which a workload generates an operation for an idle process.
pub struct GeneratorContext<'a> {
    /// The idle process.
    pub process: u64,
    /// The client slot of the process, in `0..slots`. A slot runs one process at a time, and gets a
    /// new one after an operation completes as `info`. It stays with the same node, unless the
    /// membership of the cluster changes.
    pub slot: usize,
    /// The index of the node that the slot is bound to.
    pub node: usize,
    /// The indices of the nodes that receive operations. The slots are bound to them in turn.
    pub frontends: &'a [usize],
    /// The number of client slots.
    pub slots: usize,
    /// The interned values of the run.
    pub values: &'a mut ValueTable,
    /// The workload's random number generator.
    pub rng: &'a mut Rng,
}

/// A reply for a workload to interpret. Its `type` is never `error`, because the engine handles
/// errors for all workloads.
///
/// `'b` is the lifetime of the body alone, so that a [`ReplyValue`] can borrow from the body while
/// the history grows.
pub struct Reply<'a, 'b> {
    /// The index of the node that the request was sent to.
    pub node: usize,
    /// The operation that the reply belongs to.
    pub invocation: &'a Invocation,
    /// The fields of the reply.
    pub body: &'a ReplyFields<'b>,
    /// The interned values of the run.
    pub values: &'a mut ValueTable,
}

/// A claim in a reply that cannot be true.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inconsistency {
    /// The index of the operation in the history.
    pub operation: usize,
    /// A description of the claim, as a phrase that follows the node's name.
    pub claim: String,
}

/// A generator of client operations, with the protocol and the checker for them.
///
/// See the [crate documentation](crate) for the order in which the engine calls these methods.
pub trait Workload: Send {
    /// Returns the name of the workload on the command line.
    fn name(&self) -> &'static str;

    /// Returns the properties that planning, the engine, the analysis and hunts depend on.
    fn properties(&self) -> Properties;

    /// Returns the next operation for an idle process, or `None` if it has nothing to do now.
    fn generate(&mut self, cx: &mut GeneratorContext) -> Option<Invocation>;

    /// Returns the operation `f` with the argument `value`, which a schedule lists in place of a
    /// generated one. `value` is [canonical](swelkie_checkers::canonical) JSON, as in a history.
    ///
    /// The final reads and the probes then take the operation into account as if it had been
    /// generated.
    ///
    /// # Errors
    /// Returns an error if the operation is malformed, or if the checker could misjudge it after
    /// the operations adopted so far, for example because it repeats a value that must be unique.
    fn adopt(
        &mut self,
        f: &str,
        value: &str,
        cx: &mut GeneratorContext,
    ) -> Result<Invocation, AdoptError> {
        let _ = (f, value, cx);
        Err(AdoptError::Unsupported)
    }

    /// Returns the audience and the priority of each value so far, if the workload spreads values.
    fn audiences(&self) -> Option<&Audiences> {
        None
    }

    /// Notifies the workload that a round of final reads has ended, and that another one follows.
    fn repeat_final_reads(&mut self) {}

    /// Returns operation number `step` of the final phase on `node`, or `None` if there are no
    /// more.
    ///
    /// Each step is invoked after the previous one completes. The sequence must be finite, even if
    /// the node never returns the expected data. If step 0 is `None`, there is no final phase.
    fn final_invocation(&self, node: usize, step: usize) -> Option<Invocation> {
        let _ = (node, step);
        None
    }

    /// Returns the operations that show that the cluster works after `history`, in the order in
    /// which to try them. Without any, there is no [progress phase](crate::progress).
    fn probes(&self, history: &History) -> Vec<Probe>;

    /// Returns a new attempt at one of the workload's [probes](Workload::probes).
    ///
    /// Unless the workload [has a final state](Properties::final_state), the attempt is checked
    /// with the rest of the history. The attempt must then not be able to hide an earlier anomaly,
    /// as a write could by supplying a value that an earlier read returned.
    fn probe(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation;

    /// Like [`Workload::probe`], but avoids the keys of earlier attempts where the workload has
    /// keys. A node that fails such attempts too is not merely blocked on one key.
    fn probe_other_key(&mut self, kind: ProbeKind, cx: &mut GeneratorContext) -> Invocation {
        self.probe(kind, cx)
    }

    /// Returns the keys that an operation accesses, if the workload has probes for single keys.
    fn keys(&self, operation: &Operation) -> Vec<u64> {
        let _ = operation;
        Vec::new()
    }

    /// Returns `true` if an operation is a successful read of a [key](Workload::keys) that had no
    /// value.
    fn reads_missing_key(&self, operation: &Operation) -> bool {
        let _ = operation;
        false
    }

    /// Returns the request body, with `type` but without `msg_id`.
    ///
    /// Returns `None` for an operation that is local to the client, which completes `ok` at once.
    fn request(&self, invocation: &Invocation, values: &ValueTable) -> Option<Body>;

    /// Returns `true` if an operation named `f` makes the client discard its state and continue as
    /// a new client with a new id.
    fn resets_client(&self, f: &str) -> bool {
        let _ = f;
        false
    }

    /// Returns a second request to send after a successful reply, such as a consumer's offset
    /// commit.
    ///
    /// The operation completes `ok` regardless of the outcome of that request.
    fn follow_up(&mut self, invocation: &Invocation, output: &ReplyValue) -> Option<Body> {
        let _ = (invocation, output);
        None
    }

    /// Validates the reply to a [follow-up request](Workload::follow_up).
    ///
    /// # Errors
    /// Returns an error if the reply has the wrong type.
    fn validate_follow_up(&self, body: &ReplyFields) -> Result<(), MalformedReply> {
        let _ = body;
        Ok(())
    }

    /// Parses the result of an operation from its reply. Extra fields are ignored, and null is
    /// accepted as an empty list.
    ///
    /// # Errors
    /// Returns an error if the reply has the wrong type, or if a field is missing or malformed.
    fn interpret<'b>(&mut self, reply: Reply<'_, 'b>) -> Result<ReplyValue<'b>, MalformedReply>;

    /// Returns the well-formed replies that claim something that cannot be true, in completion
    /// order. Each is a protocol violation, although its operation has succeeded.
    fn inconsistencies(&self, history: &History) -> Vec<Inconsistency> {
        let _ = history;
        Vec::new()
    }

    /// Notifies the workload that an operation has completed, so that the generator can adapt.
    fn completed(&mut self, operation: &Operation) {
        let _ = operation;
    }

    /// Returns the field that holds the result in a successful reply to an operation named `f`, or
    /// `None` if the reply is a plain acknowledgment.
    fn result_field(&self, f: &str) -> Option<&'static str>;

    /// Classifies a completed operation for [`coverage`](swelkie_checkers::coverage).
    fn role(&self, operation: &Operation) -> Role;

    /// Names the requests that a completed operation has sent. Each kind must succeed at least once.
    fn requests(&self, operation: &Operation) -> Requests {
        Requests::single(operation)
    }

    /// Returns `true` if the operation has no side effects. It then completes `fail`, never `info`.
    fn is_read_only(&self, invocation: &Invocation) -> bool;

    /// Returns `true` if the operations of [`Phase::Final`](swelkie_checkers::Phase::Final) show
    /// that the cluster has converged, so that there is no need to wait and read again.
    fn recovered(&self, history: &History) -> bool {
        let _ = history;
        true
    }

    /// Returns `false` if the final reads must be repeated although the cluster has
    /// [recovered](Workload::recovered), because a replica still lacks data and may yet catch up.
    /// Maelstrom does not wait for that.
    fn has_caught_up(&self, history: &History) -> bool {
        let _ = history;
        true
    }

    /// Returns `true` if only further reads can tell whether a replica has not
    /// [caught up](Workload::has_caught_up), or has merely returned stale results.
    fn needs_more_reads(&self, history: &History) -> bool {
        let _ = history;
        false
    }

    /// Returns the nodes that answered reads until the end of recovery, but still lacked data that
    /// other reads had returned in an earlier round. The workload's checker accepts such nodes.
    fn lagging_nodes(&self, history: &History) -> Vec<LaggingNode> {
        let _ = history;
        Vec::new()
    }

    /// Returns the schema of the workload's operations in a recorded history.
    fn schema(&self) -> Schema;

    /// Returns the name of a required model of transactions that depends on real time, if there is
    /// one. Without such a model, a recorded history of transactions may omit the invocation
    /// events, and list only the completions.
    fn real_time_model(&self) -> Option<&'static str> {
        None
    }

    /// Returns the name of a required model of transactions that depends on the order within each
    /// process, if there is one.
    fn session_model(&self) -> Option<&'static str> {
        None
    }

    /// Checks the history for anomalies. The caller checks that it exercised the workload.
    fn check(&self, history: &History) -> Verdict;

    /// Returns `true` if a final read provably lacks a write that an earlier read reflected.
    /// [`check`](Workload::check) does not detect this if the write was never acknowledged.
    fn has_regressed(&self, history: &History) -> bool {
        let _ = history;
        false
    }

    /// Checks a history that was read from a file, and may lack facts that a run knows.
    fn check_imported(&self, imported: &mut ImportedHistory) -> Verdict {
        self.check(imported.history)
    }

    /// States the property that a valid history has, such as `found no duplicates among 12
    /// generated IDs`. Returns `None` if the property holds only vacuously.
    fn describe_valid(
        &self,
        history: &History,
        verdict: &Verdict,
        reads: FinalReads,
    ) -> Option<String>;

    /// Registers the metrics that [`check`](Workload::check) and the operation statistics can set,
    /// so that an assertion on an unknown metric is rejected before any node starts.
    fn register_metrics(&self, catalog: &mut MetricCatalog);
}
