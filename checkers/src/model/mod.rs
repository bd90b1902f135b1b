//! Checks that a history is linearizable with respect to a sequential specification of any API.
//!
//! The specification is a [`Model`], as in Knossos and Porcupine.
//! For registers, [`linearizable`](crate::linearizable) is faster and explains more.
//!
//! # Examples
//! ```
//! use swelkie_checkers::model::{self, Completion, Model};
//! use swelkie_checkers::{History, Validity};
//!
//! #[derive(serde::Deserialize)]
//! #[serde(rename_all = "lowercase")]
//! enum Input {
//!     Push(u32),
//!     Pop,
//! }
//!
//! struct Stack;
//!
//! impl Model for Stack {
//!     type State = Vec<u32>;
//!     type Input = Input;
//!     type Output = Option<u32>;
//!
//!     fn initial(&self) -> Vec<u32> {
//!         Vec::new()
//!     }
//!
//!     fn step(
//!         &self,
//!         state: &Vec<u32>,
//!         input: &Input,
//!         completion: &Completion<Option<u32>>,
//!     ) -> impl IntoIterator<Item = Vec<u32>> {
//!         let mut next = state.clone();
//!         match *input {
//!             Input::Push(item) => next.push(item),
//!             Input::Pop if completion.allows(&next.pop()) => {}
//!             Input::Pop => return None,
//!         }
//!         Some(next)
//!     }
//! }
//!
//! let mut history = History::builder();
//! history.invoke(0, "push", 1).invoke(1, "push", 2).ok(0, ()).ok(1, ());
//! history.invoke(0, "pop", ()).ok(0, 1);
//! assert_eq!(model::check(&Stack, &history.build()).validity, Validity::Valid);
//!
//! history.invoke(1, "pop", ()).ok(1, 1);
//! assert_eq!(model::check(&Stack, &history.build()).validity, Validity::Invalid);
//! ```

mod evidence;
mod keys;
#[doc(hidden)]
pub mod program;
mod search;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::convert::Infallible;
use std::fmt::Debug;
use std::hash::Hash;

use serde::de::DeserializeOwned;

use crate::history::{History, Operation, Outcome, Value};
use crate::kinds::CauseKind;
use crate::verdict::Verdict;

/// The search steps available to a history of any length.
const BUDGET: u64 = 100_000_000;
/// Additional steps per operation, so that length alone does not exhaust the budget.
const BUDGET_PER_OPERATION: u64 = 2_000;

/// A sequential specification: the behavior of an object that runs one operation at a time.
///
/// The methods must be pure functions. The search also tries orders that never happened, so `step`
/// can get any operation of the history in any reachable state.
pub trait Model {
    /// The state of the object or, if the model has [keys](Model::key), of one key.
    type State: Clone + Eq + Hash + Debug;
    /// An invocation, deserialized from `{f: input}`: an enum with a variant for each function.
    type Input: DeserializeOwned;
    /// The result of an `ok` operation.
    type Output: DeserializeOwned;

    /// Returns the state before the first operation.
    fn initial(&self) -> Self::State;

    /// Returns the states that can follow if an operation takes effect in `state`. Returns no state
    /// if the operation cannot have this `completion` there.
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        completion: &Completion<Self::Output>,
    ) -> impl IntoIterator<Item = Self::State>;

    /// Returns the key of an operation, if the object consists of independent parts. Each key starts
    /// in the initial state and is searched alone, which is exponentially faster.
    ///
    /// Either every operation has a key, or none does.
    fn key(&self, _input: &Self::Input) -> Option<String> {
        None
    }

    /// Returns `true` if `error` makes a claim about the state, as `key-does-not-exist` does.
    /// [`Model::step`] gets the operations that failed with such an error, and no other failures.
    fn checks_error(&self, _error: &CauseKind) -> bool {
        false
    }
}

/// The way in which an operation ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Completion<Output> {
    /// The operation took effect, and returned this result.
    Ok(Output),
    /// The operation failed with an error that the model [checks](Model::checks_error).
    Fail(CauseKind),
    /// The operation is indeterminate, so it may have had any result. The search, and not the model,
    /// considers that it may never have taken effect.
    Info,
}

impl<Output> Completion<Output> {
    /// Returns `true` if the operation returned `output`, or is indeterminate.
    pub fn allows<T: ?Sized>(&self, output: &T) -> bool
    where
        Output: PartialEq<T>,
    {
        match self {
            Completion::Ok(actual) => actual == output,
            Completion::Fail(_) => false,
            Completion::Info => true,
        }
    }
}

/// Checks that `history` is linearizable with respect to `model`.
///
/// Indeterminate operations may take effect at any point after their invocation, or never. The
/// verdict is [unknown](crate::Validity::Unknown) if the search exhausts its deterministic budget
/// or its memory limit, if an operation cannot be deserialized, or if the model rules nothing out.
/// The [remark](Verdict::remark) of a valid verdict states what was checked.
///
/// Uses the search of Wing and Gong (1993) with Lowe's memoization (2017).
#[must_use]
pub fn check(model: &impl Model, history: &History) -> Verdict {
    check_with_budget(model, history, default_budget(history))
}

/// Like [`check`], with a budget of `budget` steps. A step is about one call of [`Model::step`].
#[must_use]
pub fn check_with_budget(model: &impl Model, history: &History, budget: u64) -> Verdict {
    let mut specification = Typed {
        model,
        buffer: String::new(),
    };
    let Ok(verdict) = keys::check(&mut specification, history, budget);
    verdict
}

fn default_budget(history: &History) -> u64 {
    BUDGET + BUDGET_PER_OPERATION * history.operations.len() as u64
}

/// A model as the search sees it. Unlike a [`Model`], it can fail and can keep a cache.
trait Specification {
    type State: Clone + Eq + Hash;
    /// An operation in the form that `step` needs.
    type Operation;
    type Error;

    fn initial(&self) -> Self::State;

    fn checks_error(&self, error: &CauseKind) -> bool;

    /// Converts an operation, and returns it with the JSON of its key. An error describes what is
    /// wrong with the operation.
    fn parse(&mut self, text: &OperationText) -> Result<(Self::Operation, Option<String>), String>;

    /// Appends the possible next states to `next`. Returns the cost in steps.
    fn step(
        &mut self,
        state: &Self::State,
        operation: &Self::Operation,
        next: &mut Vec<Self::State>,
    ) -> Result<u64, Self::Error>;

    /// Formats a state for display, without escaping.
    fn describe(&self, state: &Self::State) -> String;

    /// Tells the user how to raise the budget, as an imperative clause.
    fn more_steps(&self) -> String;
}

/// An operation whose values are canonical JSON.
struct OperationText<'a> {
    f: &'static str,
    input: Cow<'a, str>,
    completion: Completion<Cow<'a, str>>,
}

impl<'a> OperationText<'a> {
    /// Returns `None` if the history does not have the operation's values in full.
    fn new(history: &'a History, operation: &'a Operation) -> Option<OperationText<'a>> {
        let json = |value: &'a Value| match value {
            Value::Nothing => Some("null".into()),
            Value::Int(integer) => Some(integer.to_string().into()),
            Value::Interned(id) => Some(history.values.text(*id).into()),
            Value::Json(text) => Some(text.as_str().into()),
            Value::ReadDiff(_) => None,
        };
        let completion = match operation.outcome {
            Outcome::Ok => Completion::Ok(json(&operation.output)?),
            Outcome::Fail => Completion::Fail(operation.cause_kind()?.clone()),
            Outcome::Info | Outcome::Pending => Completion::Info,
        };
        Some(OperationText {
            f: operation.f,
            input: json(&operation.input)?,
            completion,
        })
    }
}

/// The specification that a [`Model`] gives.
struct Typed<'a, M> {
    model: &'a M,
    /// The text from which an input is deserialized.
    buffer: String,
}

impl<M: Model> Specification for Typed<'_, M> {
    type State = M::State;
    type Operation = (M::Input, Completion<M::Output>);
    type Error = Infallible;

    fn initial(&self) -> M::State {
        self.model.initial()
    }

    fn checks_error(&self, error: &CauseKind) -> bool {
        self.model.checks_error(error)
    }

    fn parse(&mut self, text: &OperationText) -> Result<(Self::Operation, Option<String>), String> {
        self.buffer.clear();
        self.buffer
            .extend(["{", &quoted(text.f), ":", &text.input, "}"]);
        let input =
            serde_json::from_str(&self.buffer).map_err(|error| format!("its input: {error}"))?;

        let completion = match &text.completion {
            Completion::Ok(json) => Completion::Ok(
                serde_json::from_str(json).map_err(|error| format!("its output: {error}"))?,
            ),
            Completion::Fail(error) => Completion::Fail(error.clone()),
            Completion::Info => Completion::Info,
        };
        let key = self.model.key(&input).map(|key| quoted(&key));
        Ok(((input, completion), key))
    }

    fn step(
        &mut self,
        state: &M::State,
        (input, completion): &Self::Operation,
        next: &mut Vec<M::State>,
    ) -> Result<u64, Infallible> {
        next.extend(self.model.step(state, input, completion));
        Ok(1)
    }

    fn describe(&self, state: &M::State) -> String {
        format!("{state:?}")
    }

    fn more_steps(&self) -> String {
        "pass a larger budget to `model::check_with_budget`".to_owned()
    }
}

/// Returns `text` as a JSON string.
fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("a string is JSON")
}
