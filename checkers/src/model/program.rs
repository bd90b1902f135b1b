//! A model that is a program in any language, which exchanges JSON lines with the checker.
//!
//! ```text
//!   ◄── {"initial": 0, "key": "name", "errors": ["precondition-failed"]}
//!   ──► {"id": 1, "state": 0, "f": "add", "input": {"name": "x", "delta": 2}, "outcome": "ok", "output": 2}
//!   ◄── {"id": 1, "states": [2]}
//! ```
//!
//! The lines correspond to the methods of [`Model`](super::Model). This module has the protocol and
//! the cache of answers, and the caller supplies the [`Connection`].

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::rc::Rc;

use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde_json::value::RawValue;
use swelkie_protocol::text::excerpt;

use super::{Completion, OperationText, Specification, default_budget, keys, quoted};
use crate::canonical::canonicalize;
use crate::history::History;
use crate::kinds::CauseKind;
use crate::verdict::Verdict;

/// The cost of an answer that is not cached, in steps, apart from its length.
const STEPS_PER_REQUEST: u64 = 200;
/// The factor by which the suggested budget exceeds one that was exhausted.
const BUDGET_GROWTH: u64 = 4;
/// The maximum length of a quoted line, in characters.
const MAX_QUOTED_CHARS: usize = 300;

const GREETING: &str = r#"{"initial": STATE}, optionally with "key", "errors" and "budget""#;

/// The standard streams of a running program.
pub trait Connection {
    /// Writes `request` as a line, if there is one, and returns the program's next line. Returns
    /// `None` if the program has ended or does not answer.
    fn exchange(&mut self, request: Option<&str>) -> Option<Vec<u8>>;
}

/// A failure of a program to follow the protocol. The texts are escaped for display.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProtocolError {
    /// The request that the program had to answer, or `None` if its first line was due.
    pub request: Option<String>,
    /// The line that the program wrote and what was expected, or `None` if it wrote no line.
    pub malformed: Option<String>,
}

impl ProtocolError {
    fn silent(request: Option<&str>) -> ProtocolError {
        ProtocolError {
            request: request.map(|request| excerpt(request, MAX_QUOTED_CHARS)),
            malformed: None,
        }
    }

    fn malformed(request: Option<&str>, line: &[u8], expected: &str) -> ProtocolError {
        let line = excerpt(line, MAX_QUOTED_CHARS);
        ProtocolError {
            malformed: Some(format!("wrote `{line}` instead of {expected}")),
            ..ProtocolError::silent(request)
        }
    }
}

/// Like [`model::check`](super::check), with the model at the other end of `connection`.
///
/// # Errors
/// Returns an error if the program does not answer, or writes anything but an answer.
pub fn check(connection: &mut dyn Connection, history: &History) -> Result<Verdict, ProtocolError> {
    check_with_budget(connection, history, default_budget(history))
}

/// Like [`check`], with a budget of `budget` steps. The program's first line can multiply it.
pub(super) fn check_with_budget(
    connection: &mut dyn Connection,
    history: &History,
    budget: u64,
) -> Result<Verdict, ProtocolError> {
    let line = connection
        .exchange(None)
        .ok_or_else(|| ProtocolError::silent(None))?;
    let malformed = || ProtocolError::malformed(None, &line, GREETING);
    let greeting: Greeting = parse_object(&line).ok_or_else(malformed)?;

    let budget_factor = greeting.budget.map_or(1, |factor| factor.get().into());

    let mut program = Program {
        connection,
        budget_factor,
        initial: to_state(greeting.initial).ok_or_else(malformed)?,
        key: greeting.key,
        errors: greeting.errors,
        operations: FxHashMap::default(),
        answers: FxHashMap::default(),
    };
    let budget = budget.saturating_mul(budget_factor);
    keys::check(&mut program, history, budget)
}

/// The first line of a program.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Greeting<'a> {
    #[serde(borrow)]
    initial: &'a RawValue,
    key: Option<KeyPath>,
    #[serde(default)]
    errors: Vec<CauseKind>,
    /// The budget of the search, as a multiple of the default.
    budget: Option<NonZeroU32>,
}

/// The place of the key within an input.
#[derive(Deserialize)]
#[serde(untagged)]
enum KeyPath {
    Field(String),
    Element(usize),
}

impl KeyPath {
    /// Returns the JSON of the key in `input`. An error states what was expected.
    fn find(&self, input: &str) -> Result<String, String> {
        let key = match self {
            KeyPath::Field(name) => serde_json::from_str::<BTreeMap<String, &RawValue>>(input)
                .ok()
                .and_then(|mut fields| fields.remove(name))
                .ok_or_else(|| format!("expected its key in the field `{name}` of its input")),
            KeyPath::Element(index) => serde_json::from_str::<Vec<&RawValue>>(input)
                .ok()
                .and_then(|elements| elements.get(*index).copied())
                .ok_or_else(|| format!("expected its key as element {index} of its input")),
        };
        key.map(|key| key.get().to_owned())
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Answer<'a> {
    /// The id of the request. It is checked because one stray line would otherwise shift all later
    /// answers without being noticed.
    id: usize,
    #[serde(borrow)]
    states: Vec<&'a RawValue>,
}

/// A state, as canonical JSON.
type State = Rc<str>;

/// The fields of a request that describe an operation, and a number that equal operations share.
struct Request {
    number: usize,
    fields: Rc<str>,
}

struct Program<'a> {
    connection: &'a mut dyn Connection,
    budget_factor: u64,
    initial: State,
    key: Option<KeyPath>,
    errors: Vec<CauseKind>,
    /// The number of each distinct operation, by its fields.
    operations: FxHashMap<Rc<str>, usize>,
    /// The cached next states, by state and by `Request::number`.
    answers: FxHashMap<(State, usize), Vec<State>>,
}

impl Specification for Program<'_> {
    type State = State;
    type Operation = Request;
    type Error = ProtocolError;

    fn initial(&self) -> State {
        Rc::clone(&self.initial)
    }

    fn checks_error(&self, error: &CauseKind) -> bool {
        self.errors.contains(error)
    }

    fn parse(&mut self, text: &OperationText) -> Result<(Request, Option<String>), String> {
        let key = self.key.as_ref().map(|path| path.find(&text.input));

        // Omit `output` for an indeterminate operation, instead of sending null, which is a
        // possible result. A model that overlooks this case then tends to crash, instead of
        // refusing a correct history.
        let completion = match &text.completion {
            Completion::Ok(output) => format!(r#""ok","output":{output}"#),
            Completion::Fail(error) => format!(r#""fail","error":{}"#, quoted(error.as_str())),
            Completion::Info => r#""info""#.to_owned(),
        };
        let (f, input) = (quoted(text.f), &text.input);
        let fields: Rc<str> = format!(r#""f":{f},"input":{input},"outcome":{completion}"#).into();

        let count = self.operations.len();
        let number = *self.operations.entry(Rc::clone(&fields)).or_insert(count);
        Ok((Request { number, fields }, key.transpose()?))
    }

    fn step(
        &mut self,
        state: &State,
        operation: &Request,
        next: &mut Vec<State>,
    ) -> Result<u64, ProtocolError> {
        let question = (Rc::clone(state), operation.number);
        if let Some(states) = self.answers.get(&question) {
            next.extend_from_slice(states);
            return Ok(1);
        }

        let id = self.answers.len() + 1;
        let request = format!(r#"{{"id":{id},"state":{state},{}}}"#, operation.fields);
        let line = self
            .connection
            .exchange(Some(&request))
            .ok_or_else(|| ProtocolError::silent(Some(&request)))?;

        let states = parse_answer(&line, id).ok_or_else(|| {
            let expected = format!(r#"{{"id": {id}, "states": [STATE, …]}}"#);
            ProtocolError::malformed(Some(&request), &line, &expected)
        })?;
        next.extend_from_slice(&states);
        self.answers.insert(question, states);

        // Charging for each byte also bounds the memory of the cache.
        Ok(STEPS_PER_REQUEST + (request.len() + line.len()) as u64 / 4)
    }

    fn describe(&self, state: &State) -> String {
        state.to_string()
    }

    fn more_steps(&self) -> String {
        let factor = self.budget_factor * BUDGET_GROWTH;
        format!(r#"set "budget": {factor} in the model's first line"#)
    }
}

/// Returns the states in `line`, or `None` if it is not an answer to the request `id`.
fn parse_answer(line: &[u8], id: usize) -> Option<Vec<State>> {
    let answer: Answer = parse_object(line)?;
    if answer.id != id {
        return None;
    }
    answer.states.into_iter().map(to_state).collect()
}

/// Parses a JSON object. Serde alone would also accept an array with the values of the fields.
fn parse_object<'a, T: Deserialize<'a>>(line: &'a [u8]) -> Option<T> {
    if !line.trim_ascii_start().starts_with(b"{") {
        return None;
    }
    serde_json::from_slice(line).ok()
}

fn to_state(json: &RawValue) -> Option<State> {
    canonicalize(json.get()).ok().map(Into::into)
}
