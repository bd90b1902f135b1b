//! Reads and checks histories for a user's model (`--model`). Their operations may have any names
//! and values.

use std::io::Read;

use swelkie_checkers::{History, Verdict};
use swelkie_store::checker::ModelOutput;
use swelkie_workloads::Workload;
use swelkie_workloads::registry::{self, Options};

use super::error::Error;
use super::order;
use super::reader::Recording;
use super::source::decode;
use super::verdict::add_facts;
use crate::check::external::model_verdict;

/// Reads the history of a run with these `nodes`, for a model.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn read_for_model(input: &mut dyn Read, nodes: &[String]) -> Result<History, Error> {
    Ok(Recording::read(input, &*any_operations(), None, nodes)?.history)
}

/// Reads a history, and returns the verdict of the model program that `run_model` runs on it.
///
/// # Errors
/// Returns an error for the first event that is malformed or does not fit the earlier ones.
pub fn check_with_model(
    input: &mut dyn Read,
    mut run_model: impl FnMut(&History) -> ModelOutput,
) -> Result<Verdict, Error> {
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    let text = decode(&bytes)?;

    let workload = any_operations();
    order::check(&text, false, |sequence, order| {
        let mut recording = Recording::parse(sequence, &*workload, None, &[])?;
        order.apply(&mut recording.history);

        let mut verdict = model_verdict(&run_model(&recording.history));
        add_facts(&recording, &mut verdict);
        Ok((verdict, recording.survey))
    })
}

/// Returns a workload that accepts operations with any names and values.
fn any_operations() -> Box<dyn Workload> {
    registry::build("none", &Options::default()).expect("`none` has no options")
}
