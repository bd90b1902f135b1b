//! Pairs the events of a history into operations.

use std::collections::BTreeMap;
use std::io::Read;

use rustc_hash::FxHashMap;
use swelkie_checkers::{
    History, NodeRecord, Numbering, Operation, Outcome, Phase, Value, intern_name,
};
use swelkie_protocol::text::{alternatives, short};
use swelkie_workloads::recorded::{DecodeError, Decoder, Schema};
use swelkie_workloads::{Workload, progress};

use super::error::{Error, EventError, unexpected};
use super::event::{Event, flag, name};
use super::initial::InitialValue;
use super::sequence::{Place, Sequence, Stamp, Survey};
use super::source::decode;

/// Reads the part of a history that `workload` checks.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn read(input: &mut dyn Read, workload: &dyn Workload) -> Result<History, Error> {
    let mut history = Recording::read(input, workload, None, &[])?.history;
    progress::split_off_probes(workload, &mut history);
    Ok(history)
}

/// A history, and what its events stated or left out.
#[derive(Default)]
pub(super) struct Recording {
    pub history: History,
    /// The index of each node that an event names.
    pub nodes: BTreeMap<String, usize>,
    /// The placeholder node of each process whose events name no node.
    pub placeholders: BTreeMap<u64, usize>,
    /// The operations marked `recovery`.
    pub recovery: Vec<usize>,
    /// The incarnation of each operation, where the history states it.
    pub incarnations: Vec<Option<u32>>,
    /// The number of completions before the first nemesis event.
    pub first_fault: Option<usize>,
    pub survey: Survey,
}

impl Recording {
    /// Reads a stored history of `workload` whose registers start with `initial`.
    ///
    /// The `known_nodes` get the first indices. Other nodes follow in order of appearance.
    pub(super) fn read(
        input: &mut dyn Read,
        workload: &dyn Workload,
        initial: Option<&InitialValue>,
        known_nodes: &[String],
    ) -> Result<Recording, Error> {
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes)?;
        let text = decode(&bytes)?;

        let mut recording =
            Recording::parse(Sequence::File(&text), workload, initial, known_nodes)?;

        // A stored run refers to its operations by their indices, whatever its history looks like.
        recording.history.numbering = Numbering::Operation;
        recording.history.numbers.clear();
        Ok(recording)
    }

    /// Like [`Recording::read`], for any history in memory.
    pub(super) fn parse(
        sequence: Sequence,
        workload: &dyn Workload,
        initial: Option<&InitialValue>,
        known_nodes: &[String],
    ) -> Result<Recording, Error> {
        let mut reader = Reader::new(workload, initial);
        for name in known_nodes {
            reader.recording.node(name);
        }
        let survey = sequence.read(|event, stamp| reader.on_event(&event, stamp))?;
        Ok(reader.finish(survey))
    }

    /// Returns `true` if the events of `operation` name no node.
    pub(super) fn is_anonymous(&self, operation: &Operation) -> bool {
        self.placeholders.get(&operation.process) == Some(&operation.node)
    }

    /// Returns the index of the node called `name`, which is added if it is new.
    fn node(&mut self, name: &str) -> usize {
        if let Some(&node) = self.nodes.get(name) {
            return node;
        }
        let node = add_node(&mut self.history, short(name));
        self.nodes.insert(name.to_owned(), node);
        node
    }

    /// Returns the index of the node that stands in for the unnamed nodes of `process`.
    fn placeholder(&mut self, process: u64) -> usize {
        *self
            .placeholders
            .entry(process)
            .or_insert_with(|| add_node(&mut self.history, format!("process {process}")))
    }

    /// Sets the phase of the operation at `index` from the fields `recovery`, `final` and
    /// `progress` of `event`.
    fn mark_phase(&mut self, index: usize, event: &Event) -> Result<(), EventError> {
        let phase = &mut self.history.operations[index].phase;
        let recovery = flag("recovery", event.recovery)?;
        if recovery && *phase == Phase::Main {
            self.recovery.push(index);
        }
        if recovery || flag("final", event.is_final)? {
            *phase = Phase::Final;
        }
        if flag("progress", event.progress)? {
            *phase = Phase::Progress;
        }
        Ok(())
    }
}

fn add_node(history: &mut History, name: String) -> usize {
    history.nodes.push(NodeRecord {
        name,
        checked: false,
        last_served: 0,
    });
    history.nodes.len() - 1
}

pub(super) struct Reader<'a> {
    workload: &'a dyn Workload,
    /// The names of the workload's operations. A workload without any accepts every name.
    functions: Vec<&'static str>,
    /// `true` for the transactional workloads. Elle's histories of transactions may omit `f`, and
    /// its sequential histories may also omit `process`.
    is_transactional: bool,
    decoder: Decoder,
    /// The pending operation of each process.
    pending: FxHashMap<u64, usize>,
    /// `true` if events have a `process`. The first event decides.
    has_processes: Option<bool>,
    /// `true` if the history consists only of completions, as Elle allows. The first event decides.
    lacks_invocations: bool,
    /// The place of the last event of each operation.
    places: Vec<Place>,
    recording: Recording,
}

impl<'a> Reader<'a> {
    pub(super) fn new(workload: &'a dyn Workload, initial: Option<&InitialValue>) -> Reader<'a> {
        Reader {
            workload,
            functions: workload.schema().operations(),
            is_transactional: workload.schema().is_transactional(),
            decoder: Decoder::new(workload.schema(), initial.map(InitialValue::json)),
            pending: FxHashMap::default(),
            has_processes: None,
            lacks_invocations: false,
            places: Vec::new(),
            recording: Recording::default(),
        }
    }

    pub(super) fn finish(self, survey: Survey) -> Recording {
        let mut recording = self.recording;
        recording.survey = survey;

        let history = &mut recording.history;
        history.untimed = !survey.clock.is_real() || self.lacks_invocations;
        history.is_order_unconfirmed = !survey.clock.confirms_order() || self.lacks_invocations;
        history.numbering = survey.numbering;
        if !survey.numbering.is_own() {
            let places = self.places.iter();
            history.numbers = places.map(|place| place.number(survey.numbering)).collect();
        }
        recording
    }

    /// Applies an invocation, a completion or a nemesis event to the recording.
    pub(super) fn on_event(&mut self, event: &Event, stamp: Stamp) -> Result<(), EventError> {
        let Ok(process) = event.process.map(str::parse).transpose() else {
            return self.on_nemesis_event(event);
        };
        let schema = self.workload.schema();
        if name(event.f).is_some_and(|f| schema.ignores(&f)) {
            return Ok(());
        }
        let mut process = self.resolve_process(process, event)?;
        let f = self.function(event)?;

        let outcome = match name(event.kind).as_deref() {
            Some("invoke") if self.lacks_invocations => {
                return Err(EventError::UnexpectedInvocation { process });
            }
            Some("invoke") => return self.invoke(process, f, event, stamp),
            Some("ok")
                if event
                    .value
                    .is_some_and(|value| schema.lacks_result(f, value)) =>
            {
                Outcome::Info
            }
            Some("ok") => Outcome::Ok,
            Some("fail") => Outcome::Fail,
            // Jepsen records a deliberate client crash as `info`.
            Some("info") if self.workload.resets_client(f) => Outcome::Ok,
            Some("info") => Outcome::Info,
            other => return Err(unexpected("type", other, "invoke, ok, fail or info")),
        };

        let is_first = self.recording.history.operations.is_empty();
        self.lacks_invocations |= is_first && self.is_transactional;
        if self.lacks_invocations {
            if self.has_processes == Some(false) {
                // Give each transaction a process of its own, because the order of the lines means
                // nothing here.
                process = self.recording.history.operations.len() as u64;
            }
            self.invoke_implicitly(process, f, event, stamp)?;
        }
        self.complete(process, f, outcome, event, stamp)
    }

    /// Adds the invocation of a transaction of which the history has only the `completion`.
    fn invoke_implicitly(
        &mut self,
        process: u64,
        f: &'static str,
        completion: &Event,
        stamp: Stamp,
    ) -> Result<(), EventError> {
        if let Some(model) = self.workload.real_time_model() {
            return Err(EventError::NeedsInvocations { model });
        }
        if self.has_processes == Some(false)
            && let Some(model) = self.workload.session_model()
        {
            return Err(EventError::NeedsProcesses { model });
        }
        self.invoke(process, f, completion, stamp)?;

        // The transaction may have begun at any time, so it follows no other one in real time.
        let operations = &mut self.recording.history.operations;
        let invoked = operations.last_mut().expect("an operation was just added");
        invoked.prior_completions = 0;
        Ok(())
    }

    /// Handles an event whose process is not a number.
    fn on_nemesis_event(&mut self, event: &Event) -> Result<(), EventError> {
        // Some tests give their nemesis another name, so also accept any `info` event that is not
        // an operation of the workload.
        let is_operation = !self.functions.is_empty() && self.function(event).is_ok();
        let is_nemesis = name(event.process).as_deref() == Some("nemesis")
            || (name(event.kind).as_deref() == Some("info") && !is_operation);
        if !is_nemesis {
            let expected = "a non-negative integer or \"nemesis\"";
            return Err(unexpected("process", event.process, expected));
        }

        self.note_fault();
        Ok(())
    }

    /// Records that the nemesis has acted.
    pub(super) fn note_fault(&mut self) {
        let completions = self.recording.history.completions.len();
        self.recording.first_fault.get_or_insert(completions);
    }

    /// Returns the process of an event, which is 0 in a history without processes.
    fn resolve_process(&mut self, process: Option<u64>, event: &Event) -> Result<u64, EventError> {
        let is_required = *self
            .has_processes
            .get_or_insert(process.is_some() || !self.is_transactional);
        if process.is_some() != is_required {
            return Err(unexpected(
                "process",
                event.process,
                "a process on every event",
            ));
        }
        Ok(process.unwrap_or(0))
    }

    /// Returns the workload's operation that the event's `f` names.
    fn function(&self, event: &Event) -> Result<&'static str, EventError> {
        let stated = name(event.f);
        let f = match stated.as_deref() {
            None if self.is_transactional => Some("txn"),
            f => f,
        };
        if self.functions.is_empty() {
            // Accept only plain ASCII, because the name becomes part of the names of metrics, which
            // are displayed unescaped.
            let is_plain =
                |f: &&str| !f.is_empty() && f.bytes().all(|byte| byte.is_ascii_graphic());
            let plain = f.filter(is_plain).map(intern_name);
            return plain.ok_or_else(|| unexpected("f", f, "a name in ASCII, without spaces"));
        }

        let functions = self.functions.iter().copied();
        functions
            .clone()
            .find(|&known| f == Some(known))
            .ok_or_else(|| unexpected("f", f, &alternatives(functions, "")))
    }

    /// Adds a pending operation for `process`, which must not have one already.
    fn invoke(
        &mut self,
        process: u64,
        f: &'static str,
        event: &Event,
        stamp: Stamp,
    ) -> Result<(), EventError> {
        let recording = &mut self.recording;
        let index = recording.history.operations.len();
        if let Some(earlier) = self.pending.insert(process, index) {
            let earlier = recording.history.operations[earlier].f;
            return Err(EventError::AlreadyPending {
                process,
                f,
                earlier,
            });
        }

        let input = event.decode(f, |fields| {
            if let (Schema::Unchecked, Some(key)) = (self.workload.schema(), fields.key) {
                recording.history.keys.insert(index, key.to_owned());
            }
            self.decoder.input(f, fields, &mut recording.history.values)
        })?;
        recording.incarnations.push(event.incarnation()?);
        let node = match name(event.node) {
            Some(name) => recording.node(&name),
            None => recording.placeholder(process),
        };

        self.places.push(stamp.place);
        recording.history.operations.push(Operation {
            process,
            client: event.client().unwrap_or(process as u32),
            node,
            // If the check needs incarnations, it assigns them once the history is complete.
            incarnation: 0,
            phase: Phase::Main,
            f,
            input,
            invoked: stamp.time,
            prior_completions: recording.history.completions.len(),
            completed: None,
            outcome: Outcome::Pending,
            output: Value::Nothing,
            cause: None,
        });
        recording.mark_phase(index, event)
    }

    /// Completes the pending operation of `process`.
    ///
    /// Fails if no operation is pending, or if its invocation named a function other than `f`.
    fn complete(
        &mut self,
        process: u64,
        f: &'static str,
        outcome: Outcome,
        event: &Event,
        stamp: Stamp,
    ) -> Result<(), EventError> {
        let Some(index) = self.pending.remove(&process) else {
            return Err(EventError::NotInvoked { process, f });
        };

        // A Jepsen client cannot add fields to an invocation, so the node and the phase markers
        // may appear only on the completion.
        let recording = &mut self.recording;
        if let Some(node_name) = name(event.node) {
            recording.history.operations[index].node = recording.node(&node_name);
        }
        recording.mark_phase(index, event)?;

        let history = &mut recording.history;
        let operation = &mut history.operations[index];
        if operation.f != f {
            let invoked = operation.f;
            return Err(EventError::WrongOperation {
                process,
                f,
                invoked,
            });
        }

        self.places[index] = stamp.place;
        operation.outcome = outcome;
        operation.completed = Some(stamp.time);
        if outcome == Outcome::Ok {
            operation.output = event.decode(f, |fields| {
                if let (Some(invoked), Some(found)) = (history.keys.get(&index), fields.key)
                    && invoked != found
                {
                    return Err(DecodeError::KeyMismatch {
                        found: short(found),
                        expected: short(invoked),
                    });
                }
                self.decoder.output(operation, fields, &mut history.values)
            })?;
            let node = &mut history.nodes[operation.node];
            node.last_served = node.last_served.max(operation.invoked);
        } else {
            operation.cause = Some(Box::new(event.cause()));
        }
        history.completions.push(index);
        Ok(())
    }
}
