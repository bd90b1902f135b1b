//! Compares the algorithms with a brute-force search over all orders of small histories.

mod claims;
mod histories;
mod model;
mod searches;

use proptest::prelude::*;
use swelkie_testing::test_size;

use super::chains::{Chains, ZoneResult, is_sequentially_consistent};
use super::register::{Access, Call, INITIAL, Value};
use super::search::{SearchResult, interleave};
use super::{breadth_first, session_guarantees};

/// Returns the configuration of each property. The tests have also been run once with over
/// 1,000,000 cases.
fn config() -> ProptestConfig {
    ProptestConfig::with_cases(test_size(200, 3_000))
}

/// Returns the value after `access`, or `None` if its result is impossible. This is the oracle's
/// own specification of a register.
fn step(current: Value, access: Access) -> Option<Value> {
    match access {
        Access::Read(value) if value == current => Some(current),
        Access::Write(value) => Some(value),
        Access::Cas(from, to) if from == current => Some(to),
        Access::FailedCas(value) if value != current => Some(current),
        _ => None,
    }
}

/// Returns `true` if `calls` are linearizable, by trying every order.
fn brute_force(calls: &[Call]) -> bool {
    brute_force_from(INITIAL, calls)
}

fn brute_force_from(initial: Value, calls: &[Call]) -> bool {
    brute_force_order(initial, calls, |earlier, later| {
        calls[earlier]
            .end
            .is_some_and(|end| end <= calls[later].begin)
    })
}

/// Returns `true` if some valid order respects `precedes`, by trying every order. Indeterminate
/// calls may be left out.
fn brute_force_order(
    initial: Value,
    calls: &[Call],
    precedes: impl Fn(usize, usize) -> bool,
) -> bool {
    // Sets of calls have one bit per call.
    fn extend(calls: &[Call], predecessors: &[u32], remaining: u32, value: Value) -> bool {
        let mut indices = (0..calls.len()).filter(|index| remaining >> index & 1 == 1);
        if indices.clone().all(|index| calls[index].end.is_none()) {
            return true;
        }

        indices.any(|index| {
            predecessors[index] & remaining == 0
                && step(value, calls[index].operation).is_some_and(|next| {
                    extend(calls, predecessors, remaining & !(1 << index), next)
                })
        })
    }

    let predecessors: Vec<u32> = (0..calls.len())
        .map(|later| {
            (0..calls.len())
                .filter(|&earlier| precedes(earlier, later))
                .map(|earlier| 1 << earlier)
                .sum()
        })
        .collect();
    extend(calls, &predecessors, (1 << calls.len()) - 1, initial)
}

/// Runs only the breadth-first search.
fn search(calls: &[Call], budget: &mut u64) -> SearchResult {
    interleave(breadth_first::start(INITIAL, calls), budget)
}

fn is_linearizable_by_search(calls: &[Call]) -> bool {
    search(calls, &mut { u64::MAX }) == SearchResult::Linearizable
}

/// Returns the history up to `prefix_end`. Calls that are open there become indeterminate.
fn prefix(calls: &[Call], prefix_end: u32) -> Vec<Call> {
    calls
        .iter()
        .filter(|call| call.begin < prefix_end)
        .map(|call| Call {
            end: call.end.filter(|&end| end <= prefix_end),
            ..*call
        })
        .collect()
}

/// Returns calls that do not overlap. Those marked `false` are indeterminate.
fn sequence(accesses: &[(Access, bool)]) -> Vec<Call> {
    let call = |(index, &(operation, completes)): (u32, &(Access, bool))| Call {
        operation,
        begin: 2 * index,
        end: completes.then_some(2 * index + 1),
    };
    (1..).zip(accesses).map(call).collect()
}

/// Generates up to `max_len` calls in invocation order. All events have distinct positions.
fn calls(
    operation: impl Strategy<Value = Access>,
    max_len: usize,
) -> impl Strategy<Value = Vec<Call>> {
    let call_spec = (operation, 0..40_u32, 1..16_u32, 0..4_u8);
    proptest::collection::vec(call_spec, 0..=max_len).prop_map(|specs| {
        let mut events = Vec::new();
        for (index, (_, begin, length, completes)) in specs.iter().enumerate() {
            events.push((*begin, index, false));
            if *completes > 0 {
                events.push((begin + length, index, true));
            }
        }
        events.sort_unstable();
        let mut calls: Vec<Call> = Vec::new();
        let mut call_index = vec![0; specs.len()];
        for (position, (_, index, ends)) in (1..).zip(events) {
            if ends {
                calls[call_index[index]].end = Some(position);
            } else {
                call_index[index] = calls.len();
                let operation = specs[index].0;
                calls.push(Call {
                    operation,
                    begin: position,
                    end: None,
                });
            }
        }
        calls
    })
}

fn access(values: u32) -> impl Strategy<Value = Access> {
    let value = || 0..values;
    prop_oneof![
        3 => value().prop_map(Access::Read),
        2 => value().prop_map(Access::Write),
        2 => (value(), value()).prop_map(|(from, to)| Access::Cas(from, to)),
        1 => value().prop_map(Access::FailedCas),
    ]
}

/// Gives every write a unique value, and maps the expected values into the same range. Returns the
/// number of values.
fn with_unique_values(calls: &mut [Call]) -> usize {
    let mut last = 0;
    for call in calls.iter_mut() {
        if let Access::Write(value) | Access::Cas(_, value) = &mut call.operation {
            last += 1;
            *value = last;
        }
    }
    for call in calls.iter_mut() {
        if let Access::Read(value) | Access::FailedCas(value) | Access::Cas(value, _) =
            &mut call.operation
        {
            *value %= last + 1;
        }
    }
    last as usize + 1
}

/// Asserts that the result of [`Chains`] agrees with `oracle`. `calls` must have unique values.
fn assert_chains_match(
    calls: &[Call],
    values: usize,
    oracle: &dyn Fn(&[Call]) -> bool,
) -> Result<(), TestCaseError> {
    let chains = Chains::new(calls, values).expect("values are unique");
    let rejected = |call: &Call| matches!(call.operation, Access::FailedCas(_));
    let mut base = calls.to_vec();
    base.retain(|call| !rejected(call));
    match chains.check(&mut { u64::MAX }) {
        ZoneResult::Linearizable => prop_assert!(oracle(calls), "{:#?}", calls),
        ZoneResult::NotLinearizable => {
            let prefix_end = Chains::locate_conflict(calls, values);
            prop_assert!(!oracle(calls), "{:#?}", calls);
            prop_assert!(
                !oracle(&prefix(calls, prefix_end)),
                "{} {:#?}",
                prefix_end,
                calls
            );
        }
        ZoneResult::Inconclusive => prop_assert!(oracle(&base)),
    }
    Ok(())
}

/// Simulates clients of a register, and returns their calls and the number of values.
///
/// Each step is a client and a random number below 64. It invokes, applies or completes that
/// client's operation. Some replies are lost. Numbers above 61 make the register wrongly reject a
/// cas.
fn simulate_register(steps: &[(usize, u32)]) -> (Vec<Call>, usize) {
    let mut calls: Vec<Call> = Vec::new();
    let mut current = 0;
    let mut last = 0;
    // For each client, its open call and `true` if that call has been applied.
    let mut open = [None; 4];
    for (position, &(client, roll)) in (1..).zip(steps) {
        let Some((index, applied)) = open[client] else {
            last += 1;
            let operation = match roll % 8 {
                0..2 => Access::Read(0),
                2..4 => Access::Write(last),
                _ => Access::Cas((last - 1_u32).saturating_sub(roll / 8), last),
            };
            open[client] = Some((calls.len(), false));
            calls.push(Call {
                operation,
                begin: position,
                end: None,
            });
            continue;
        };
        let call: &mut Call = &mut calls[index];
        if applied {
            call.end = Some(position);
            open[client] = None;
            continue;
        }
        let replied = roll % 4 > 0;
        open[client] = replied.then_some((index, true));
        let takes_effect = replied || roll < 32;
        match call.operation {
            Access::Read(_) => call.operation = Access::Read(current),
            Access::Cas(from, _) if from != current || roll > 61 => {
                let rejected = Access::FailedCas(from);
                call.operation = if replied { rejected } else { call.operation };
            }
            Access::Write(to) | Access::Cas(_, to) if takes_effect => current = to,
            _ => {}
        }
    }
    // A read or rejected cas whose reply was lost reveals nothing.
    calls.retain(|call| {
        call.end.is_some() || matches!(call.operation, Access::Write(_) | Access::Cas(..))
    });
    (calls, last as usize + 1)
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn register_search_matches_brute_force(calls in calls(access(3), 7)) {
        prop_assert_eq!(is_linearizable_by_search(&calls), brute_force(&calls));
    }

    #[test]
    fn unique_values_match_brute_force(
        mut calls in calls(access(7), 7),
    ) {
        let values = with_unique_values(&mut calls);
        prop_assert_eq!(is_linearizable_by_search(&calls), brute_force(&calls));
        assert_chains_match(&calls, values, &brute_force)?;
    }

    #[test]
    fn chains_match_search_with_wrong_rejections(
        steps in proptest::collection::vec((0..3_usize, 0..64_u32), 0..600),
    ) {
        let (calls, values) = simulate_register(&steps);
        assert_chains_match(&calls, values, &is_linearizable_by_search)?;
    }

    #[test]
    fn weaker_guarantees_match_brute_force(
        mut calls in calls(access(7), 7),
        clients in proptest::collection::vec(0..3_u64, 7),
    ) {
        let values = with_unique_values(&mut calls);
        calls.retain(|call| !matches!(call.operation, Access::FailedCas(_)));
        // After an indeterminate operation, a client continues as a new process.
        let mut generations = [0; 3];
        let mut processes = Vec::new();
        for (call, client) in calls.iter().zip(clients) {
            processes.push(client + 3 * generations[client as usize]);
            generations[client as usize] += u64::from(call.end.is_none());
        }
        let reads = |index: usize| matches!(calls[index].operation, Access::Read(_));
        let in_session = |earlier: usize, later: usize| {
            earlier < later && processes[earlier] == processes[later]
        };
        let is_consistent = is_sequentially_consistent(&calls, &processes, values);
        let is_consistent = is_consistent.expect("values are unique");
        let context = format!("{processes:?} {calls:#?}");
        prop_assert_eq!(is_consistent, brute_force_order(INITIAL, &calls, in_session), "{}", context);

        let violations = session_guarantees::find_violations(&calls, &processes);
        let monotonic_reads = brute_force_order(INITIAL, &calls, |earlier, later| {
            in_session(earlier, later) && reads(earlier) == reads(later)
        });
        prop_assert!(violations.monotonic_reads.is_none() || !monotonic_reads, "{}", context);
        let read_your_writes = brute_force_order(INITIAL, &calls, |earlier, later| {
            in_session(earlier, later) && !reads(earlier)
        });
        prop_assert!(violations.read_your_writes.is_none() || !read_your_writes, "{}", context);
    }
}

#[test]
fn rejections_fit_in_long_lossy_history() {
    let mut state = 7_u64;
    let mut random_below = |bound| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (state >> 33) as u32 % bound
    };
    let steps: Vec<_> = (0..test_size(20_000, 200_000))
        .map(|_| (random_below(4) as usize, random_below(60)))
        .collect();
    let (calls, values) = simulate_register(&steps);
    let result = Chains::new(&calls, values)
        .expect("values are unique")
        .check(&mut { u64::MAX });
    assert!(result == ZoneResult::Linearizable);
}

#[test]
fn search_is_unknown_when_budget_runs_out() {
    let open = |value| Call {
        operation: Access::Write(value),
        begin: value,
        end: Some(100 + value),
    };
    let calls: Vec<Call> = (1..40).map(open).collect();
    let result = search(&calls, &mut 10_000);
    assert!(matches!(result, SearchResult::Unknown { .. }), "{result:?}");
}
