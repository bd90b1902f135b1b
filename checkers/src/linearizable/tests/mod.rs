//! Against all orders of small histories.

mod histories;
mod searches;

use proptest::prelude::*;

use super::chains::{Chains, Finding, Promise};
use super::models::{
    Access, Counter, Counting, Locking, Membership, Mutex, Queue, Queueing, Register, Set,
};
use super::{Answer, Call, Model, search};

/// More than 1,000,000 were tried once.
const CASES: u32 = 3_000;

/// Whether there is an order, by trying all of them.
fn brute_force<M: Model>(model: &M, calls: &[Call<M::Operation>]) -> bool {
    fn go<M: Model>(model: &M, calls: &[Call<M::Operation>], left: u32, state: &M::State) -> bool {
        let open = |index: &usize| left >> index & 1 == 1;
        let indices = || (0..calls.len()).filter(open);
        if indices().all(|index| calls[index].end.is_none()) {
            return true;
        }
        let earliest = indices().filter_map(|index| calls[index].end).min();
        indices().any(|index| {
            let first = earliest.is_none_or(|end| calls[index].begin < end);
            let next = first
                .then(|| model.step(state, &calls[index].operation))
                .flatten();
            next.is_some_and(|state| go(model, calls, left & !(1 << index), &state))
        })
    }
    go(model, calls, (1 << calls.len()) - 1, &model.init())
}

/// Returns the history up to the event `at`. Calls that are open there become indeterminate.
fn prefix(calls: &[Call<Access>], at: u32) -> Vec<Call<Access>> {
    let invoked = calls.iter().filter(|call| call.begin < at);
    let cut = |call: &Call<Access>| Call {
        end: call.end.filter(|&end| end <= at),
        ..*call
    };
    invoked.map(cut).collect()
}

/// Returns calls that do not overlap. Those marked `false` are indeterminate.
fn sequence(accesses: &[(Access, bool)]) -> Vec<Call<Access>> {
    let call = |(index, &(operation, completes)): (u32, &(Access, bool))| Call {
        operation,
        begin: 2 * index,
        end: completes.then_some(2 * index + 1),
    };
    (1..).zip(accesses).map(call).collect()
}

/// Calls whose begins and ends are all at different places, in the order of invocation.
fn calls<O: Clone + std::fmt::Debug>(
    operation: impl Strategy<Value = O>,
    most: usize,
) -> impl Strategy<Value = Vec<Call<O>>> {
    let one = (operation, 0..40_u32, 1..16_u32, 0..4_u8);
    proptest::collection::vec(one, 0..=most).prop_map(|drawn| {
        let mut events = Vec::new();
        for (index, (_, begin, length, answered)) in drawn.iter().enumerate() {
            events.push((*begin, index, false));
            if *answered > 0 {
                events.push((begin + length, index, true));
            }
        }
        events.sort_unstable();
        let mut calls: Vec<Call<O>> = Vec::new();
        let mut place_of = vec![0; drawn.len()];
        for (place, (_, index, ends)) in (1..).zip(events) {
            if ends {
                calls[place_of[index]].end = Some(place);
            } else {
                place_of[index] = calls.len();
                let operation = drawn[index].0.clone();
                calls.push(Call {
                    operation,
                    begin: place,
                    end: None,
                });
            }
        }
        calls
    })
}

fn agrees<M: Model>(model: &M, calls: &[Call<M::Operation>]) -> Result<(), TestCaseError>
where
    M::Operation: std::fmt::Debug,
    M::State: std::fmt::Debug,
{
    let answer = search(model, calls, &mut u64::MAX.clone());
    // A set is the sets of its elements.
    let part = |call: &Call<M::Operation>| model.partition(&call.operation);
    let expected = calls.iter().map(part).all(|one| {
        let of_part = calls.iter().filter(|call| part(call) == one);
        brute_force(model, &of_part.cloned().collect::<Vec<_>>())
    });
    prop_assert_eq!(
        answer == Answer::Linearizable,
        expected,
        "{:?} of {:#?}",
        answer,
        calls
    );
    Ok(())
}

fn access(values: u32) -> impl Strategy<Value = Access> {
    let value = || 0..values;
    prop_oneof![
        3 => value().prop_map(Access::Read),
        2 => value().prop_map(Access::Write),
        2 => (value(), value()).prop_map(|(from, to)| Access::Cas(from, to)),
        1 => value().prop_map(Access::Not),
    ]
}

/// Gives every write a value of its own; what was drawn decides what is read.
fn with_unique_values(calls: &mut [Call<Access>]) -> usize {
    let mut last = 0;
    for call in calls.iter_mut() {
        if let Access::Write(value) | Access::Cas(_, value) = &mut call.operation {
            last += 1;
            *value = last;
        }
    }
    for call in calls.iter_mut() {
        if let Access::Read(value) | Access::Not(value) | Access::Cas(value, _) =
            &mut call.operation
        {
            *value %= last + 1;
        }
    }
    last as usize + 1
}

/// What chains find of calls with different values is what `ordered` says.
fn chains_agree(
    calls: &[Call<Access>],
    values: usize,
    ordered: &dyn Fn(&[Call<Access>]) -> bool,
) -> Result<(), TestCaseError> {
    let Some(chains) = Chains::new(calls, values) else {
        // A cas to the value it replaces.
        return Ok(());
    };
    let refused = |call: &Call<Access>| matches!(call.operation, Access::Not(_));
    let mut base = calls.to_vec();
    base.retain(|call| !refused(call));
    match chains.check(&mut { u64::MAX }) {
        Finding::Linearizable => prop_assert!(ordered(calls), "{:#?}", calls),
        Finding::Not => {
            let at = Chains::locate_conflict(calls, values);
            prop_assert!(!ordered(calls), "{:#?}", calls);
            prop_assert!(!ordered(&prefix(calls, at)), "{} {:#?}", at, calls);
        }
        Finding::Open => prop_assert!(ordered(&base)),
    }
    Ok(())
}

/// What clients hear from a register. A client asks, is served and gets its answer, a step each, or is
/// served and gets none.
fn served(steps: &[(usize, u32)]) -> (Vec<Call<Access>>, usize) {
    let mut calls: Vec<Call<Access>> = Vec::new();
    let (mut now, mut last) = (0, 0);
    // By client: its open call, and whether it was served.
    let mut open = [None; 4];
    for (place, &(client, dice)) in (1..).zip(steps) {
        let Some((index, served)) = open[client] else {
            last += 1;
            let operation = match dice % 8 {
                0..2 => Access::Read(0),
                2..4 => Access::Write(last),
                _ => Access::Cas((last - 1_u32).saturating_sub(dice / 8), last),
            };
            open[client] = Some((calls.len(), false));
            calls.push(Call {
                operation,
                begin: place,
                end: None,
            });
            continue;
        };
        let call: &mut Call<Access> = &mut calls[index];
        if served {
            call.end = Some(place);
            open[client] = None;
            continue;
        }
        let answered = dice % 4 > 0;
        open[client] = answered.then_some((index, true));
        let happens = answered || dice < 32;
        match call.operation {
            Access::Read(_) => call.operation = Access::Read(now),
            Access::Cas(from, _) if from != now || dice > 61 => {
                let refused = Access::Not(from);
                call.operation = if answered { refused } else { call.operation };
            }
            Access::Write(to) | Access::Cas(_, to) if happens => now = to,
            _ => {}
        }
    }
    // Whoever did not hear what was read, or refused, knows nothing.
    calls.retain(|call| {
        call.end.is_some() || matches!(call.operation, Access::Write(_) | Access::Cas(..))
    });
    (calls, last as usize + 1)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: CASES, ..ProptestConfig::default() })]

    #[test]
    fn the_search_agrees_with_trying_all_orders_of_a_register(calls in calls(access(3), 7)) {
        agrees(&Register { initial: 0 }, &calls)?;
    }

    #[test]
    fn chains_and_the_search_agree_with_trying_all_orders_of_different_values(
        mut calls in calls(access(7), 7),
    ) {
        let values = with_unique_values(&mut calls);
        let register = Register { initial: 0 };
        agrees(&register, &calls)?;
        chains_agree(&calls, values, &|calls| brute_force(&register, calls))?;
    }

    #[test]
    fn chains_agree_with_the_search_on_what_a_register_says_that_sometimes_refuses_wrongly(
        steps in proptest::collection::vec((0..3_usize, 0..64_u32), 0..600),
    ) {
        let (calls, values) = served(&steps);
        let register = Register { initial: 0 };
        let ordered = |calls: &[_]| search(&register, calls, &mut u64::MAX.clone()) == Answer::Linearizable;
        chains_agree(&calls, values, &ordered)?;
    }

    #[test]
    fn the_search_agrees_with_trying_all_orders_of_other_objects(
        set in calls(prop_oneof![
            (0..2_u64).prop_map(Membership::Add),
            (0..2_u64).prop_map(Membership::Remove),
            (0..2_u64, any::<bool>()).prop_map(|(element, there)| Membership::Contains(element, there)),
        ], 6),
        queue in calls(prop_oneof![
            (0..3_u64).prop_map(Queueing::Enqueue),
            proptest::option::of(0..3_u64).prop_map(Queueing::Dequeue),
            Just(Queueing::Lose),
        ], 6),
        counter in calls(prop_oneof![
            (-1..3_i64).prop_map(Counting::Add),
            (0..4_i64).prop_map(Counting::Read),
        ], 6),
        mutex in calls(prop_oneof![
            (0..2_u64).prop_map(Locking::Acquire),
            (0..2_u64).prop_map(Locking::Release),
        ], 6),
    ) {
        agrees(&Set, &set)?;
        agrees(&Queue, &queue)?;
        agrees(&Counter, &counter)?;
        agrees(&Mutex, &mutex)?;
    }
}

/// Whether there is an order that keeps `precedes`, by trying all of them; real time does not count.
fn brute_force_order(calls: &[Call<Access>], precedes: impl Fn(usize, usize) -> bool) -> bool {
    fn go(calls: &[Call<Access>], after: &[u32], left: u32, state: u32) -> bool {
        let indices = || (0..calls.len()).filter(|index| left >> index & 1 == 1);
        if indices().all(|index| calls[index].end.is_none()) {
            return true;
        }
        indices().any(|index| {
            let free = after[index] & left == 0;
            let operation = &calls[index].operation;
            let next = free
                .then(|| Register { initial: 0 }.step(&state, operation))
                .flatten();
            next.is_some_and(|state| go(calls, after, left & !(1 << index), state))
        })
    }
    let all = 0..calls.len();
    let before = |index| {
        all.clone()
            .filter(|&one| precedes(one, index))
            .map(|one| 1 << one)
            .sum()
    };
    let after: Vec<u32> = all.clone().map(before).collect();
    go(calls, &after, (1 << calls.len()) - 1, 0)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: CASES, ..ProptestConfig::default() })]

    #[test]
    fn weaker_promises_are_kept_as_trying_all_orders_says(
        mut calls in calls(access(7), 7),
        drawn in proptest::collection::vec(0..3_u64, 7),
    ) {
        let values = with_unique_values(&mut calls);
        calls.retain(|call| !matches!(call.operation, Access::Not(_)));
        // After an operation without an answer a client goes on as another process.
        let mut lives = [0; 3];
        let mut processes = Vec::new();
        for (call, client) in calls.iter().zip(drawn) {
            processes.push(client + 3 * lives[client as usize]);
            lives[client as usize] += u64::from(call.end.is_none());
        }
        let reads = |index: usize| matches!(calls[index].operation, Access::Read(_));
        for promise in Promise::ALL {
            let precedes = |one: usize, other: usize| {
                let concerned = match promise {
                    Promise::Sequential => true,
                    Promise::MonotonicReads => reads(one) == reads(other),
                    Promise::ReadYourWrites => !reads(one),
                };
                one < other && processes[one] == processes[other] && concerned
            };
            if let Some(holds) = promise.holds(&calls, &processes, values) {
                let expected = brute_force_order(&calls, precedes);
                prop_assert_eq!(holds, expected, "{:?} {:?} {:#?}", promise, processes, calls);
            }
        }
    }
}

#[test]
fn all_refusals_of_a_long_history_with_lost_answers_are_explained() {
    let mut dice = 7_u64;
    let mut throw = |bound| {
        dice = dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (dice >> 33) as u32 % bound
    };
    let steps: Vec<_> = (0..200_000)
        .map(|_| (throw(4) as usize, throw(60)))
        .collect();
    let (calls, values) = served(&steps);
    let finding = Chains::new(&calls, values)
        .expect("different values")
        .check(&mut { u64::MAX });
    assert!(finding == Finding::Linearizable);
}

/// What Herlihy and Wing's paper says about a queue that two clients use.
#[test]
fn the_queues_of_herlihy_and_wing_are_judged_as_they_say() {
    use Queueing::{Dequeue, Enqueue};
    let call = |operation, begin, end| Call {
        operation,
        begin,
        end,
    };
    for (calls, expected) in [
        (
            vec![
                call(Enqueue(1), 1, Some(4)),
                call(Enqueue(2), 2, Some(3)),
                call(Dequeue(Some(1)), 5, Some(6)),
                call(Dequeue(Some(2)), 7, Some(8)),
                call(Enqueue(3), 9, None),
            ],
            true,
        ),
        (
            vec![
                call(Enqueue(1), 1, Some(2)),
                call(Enqueue(2), 3, Some(4)),
                call(Dequeue(Some(2)), 5, Some(6)),
            ],
            false,
        ),
        (
            vec![
                call(Enqueue(1), 1, None),
                call(Dequeue(Some(1)), 2, Some(3)),
            ],
            true,
        ),
        (
            vec![
                call(Enqueue(1), 1, Some(4)),
                call(Enqueue(2), 2, Some(3)),
                call(Dequeue(Some(2)), 5, Some(7)),
                call(Dequeue(Some(2)), 6, Some(8)),
            ],
            false,
        ),
    ] {
        let answer = search(&Queue, &calls, &mut 1_000);
        assert_eq!(answer == Answer::Linearizable, expected, "{calls:#?}");
    }
}

#[test]
fn what_cannot_be_decided_within_the_budget_is_unknown() {
    let open = |value| Call {
        operation: Access::Write(value),
        begin: value,
        end: Some(100 + value),
    };
    let calls: Vec<Call<Access>> = (1..40).map(open).collect();
    let answer = search(&Register { initial: 0 }, &calls, &mut 10_000);
    assert!(matches!(answer, Answer::Unknown { .. }), "{answer:?}");
}
