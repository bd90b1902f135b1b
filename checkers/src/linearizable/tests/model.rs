//! Compares the register checker with the generic search, on histories too long for brute force.

use proptest::prelude::*;
use serde::Deserialize;

use super::config;
use super::histories::history;
use super::searches::Workload;
use crate::kinds::CauseKind;
use crate::linearizable::keys;
use crate::model::{self, Completion, Model};
use crate::verdict::Validity;

type Value = Option<u32>;

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Input {
    Read((u32, ())),
    Write((u32, Value)),
    Cas((u32, (Value, Value))),
}

struct Registers;

impl Model for Registers {
    type State = Value;
    type Input = Input;
    type Output = Option<(u32, Value)>;

    fn initial(&self) -> Value {
        None
    }

    fn step(
        &self,
        &value: &Value,
        input: &Input,
        completion: &Completion<Self::Output>,
    ) -> impl IntoIterator<Item = Value> {
        match (input, completion) {
            (&Input::Read((key, ())), _) => completion.allows(&Some((key, value))).then_some(value),
            (&Input::Write((_, new)), _) => Some(new),
            (&Input::Cas((_, (from, _))), Completion::Fail(_)) => (from != value).then_some(value),
            (&Input::Cas((_, (from, to))), _) => (from == value).then_some(to),
        }
    }

    fn key(&self, input: &Input) -> Option<String> {
        let (Input::Read((key, ())) | Input::Write((key, _)) | Input::Cas((key, _))) = input;
        Some(key.to_string())
    }

    fn checks_error(&self, error: &CauseKind) -> bool {
        *error == CauseKind::PreconditionFailed
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn generic_search_matches_register_checker(
        calls in proptest::option::of(2..6_u32).prop_flat_map(|values| {
            let workload = Workload { operations: 80, clients: 5, values, timeouts: 10 };
            let correct = any::<u64>().prop_map(move |seed| workload.run(seed));
            prop_oneof![correct, workload.corrupted()]
        }),
    ) {
        let history = history(&calls, |_| 0);
        let expected = keys::check(&history).validity;
        prop_assert_ne!(expected, Validity::Unknown);
        prop_assert_eq!(model::check(&Registers, &history).validity, expected);
    }
}
