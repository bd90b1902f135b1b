//! Compares each register algorithm with brute force and with the other algorithms.

use proptest::prelude::*;
use swelkie_testing::test_size;

use super::{
    access, brute_force, calls, config, is_linearizable_by_search, prefix, search, sequence, step,
};
use crate::linearizable::decide::check_register;
use crate::linearizable::depth_first::{self, Obligation};
use crate::linearizable::register::{Access, Call};
use crate::linearizable::search::{SearchResult, interleave};
use crate::linearizable::{excerpt, search_register, stale};

/// A simulated workload against a correct register.
#[derive(Clone, Copy, Debug)]
pub(super) struct Workload {
    pub operations: usize,
    pub clients: u32,
    /// The number of distinct values, or `None` if each write has its own.
    pub values: Option<u32>,
    /// The percentage of operations that time out. Half of them take effect.
    pub timeouts: u32,
}

impl Workload {
    /// Returns a workload that is small enough for brute force.
    pub(super) fn small(values: Option<u32>) -> Workload {
        Workload {
            operations: 12,
            clients: 3,
            values,
            timeouts: 30,
        }
    }

    /// Returns a linearizable history.
    pub(super) fn run(self, seed: u64) -> Vec<Call> {
        let mut state = seed;
        let mut below = |bound: u32| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (state >> 33) as u32 % bound
        };
        let mut calls: Vec<Call> = Vec::new();
        // For each client, its open call and `true` if that call has been applied.
        let mut open = vec![None; self.clients as usize];
        let mut value = 0;
        let mut position = 0;
        while calls.len() < self.operations || open.iter().any(Option::is_some) {
            let client = &mut open[below(self.clients) as usize];
            match client.take() {
                None if calls.len() == self.operations => {}
                None => {
                    let (from, to) = match self.values {
                        Some(values) => (1 + below(values), 1 + below(values)),
                        None => (value, 1 + calls.len() as u32),
                    };
                    let choices = [Access::Read(0), Access::Write(to), Access::Cas(from, to)];
                    *client = Some((calls.len(), false));
                    position += 1;
                    calls.push(Call {
                        operation: choices[below(3) as usize],
                        begin: position,
                        end: None,
                    });
                }
                Some((index, false)) => {
                    let replied = below(100) >= self.timeouts;
                    let operation = &mut calls[index].operation;
                    match (*operation, step(value, *operation)) {
                        (Access::Read(_), _) => *operation = Access::Read(value),
                        (Access::Cas(from, _), None) if replied => {
                            *operation = Access::FailedCas(from);
                        }
                        (_, Some(next)) if replied || below(2) == 0 => value = next,
                        _ => {}
                    }
                    *client = replied.then_some((index, true));
                }
                Some((index, true)) => {
                    position += 1;
                    calls[index].end = Some(position);
                }
            }
        }
        calls
    }

    /// Generates histories in which up to three operations saw the value of an earlier operation.
    /// Unlike random histories, these are close to the boundary between valid and invalid.
    pub(crate) fn corrupted(self) -> impl Strategy<Value = Vec<Call>> {
        let changes = proptest::collection::vec((0..self.operations, 0..6_usize), 0..=3);
        (any::<u64>(), changes).prop_map(move |(seed, changes)| {
            let mut calls = self.run(seed);
            for (index, distance) in changes {
                let earlier = calls[index.saturating_sub(distance)].operation.result();
                if let Access::Read(seen) | Access::FailedCas(seen) | Access::Cas(seen, _) =
                    &mut calls[index].operation
                {
                    *seen = earlier.unwrap_or(0);
                }
            }
            calls
        })
    }
}

fn depth_first(calls: &[Call], optional: impl Fn(usize) -> bool) -> SearchResult {
    let calls = calls.iter().enumerate().map(|(index, &call)| {
        let effect = if optional(index) {
            Obligation::Optional
        } else {
            Obligation::Required
        };
        (call, effect)
    });
    let search = depth_first::start(0, calls);
    interleave(search, &mut { u64::MAX })
}

/// Asserts that every algorithm agrees with `oracle`, also about the prefix that it blames.
fn assert_agreement(calls: &[Call], oracle: impl Fn(&[Call]) -> bool) {
    const VALUES: usize = 64;
    let results = [
        ("depth-first", depth_first(calls, |_| false)),
        ("breadth-first", search(calls, &mut { u64::MAX })),
        ("interleaved", search_register(0, calls, &mut { u64::MAX })),
        ("all", check_register(calls, VALUES, &mut { u64::MAX })),
    ];
    let scan = stale::first_stale_read(calls, VALUES)
        .map(|prefix_end| ("scan", SearchResult::NotLinearizable { prefix_end }));
    let ends = calls
        .iter()
        .filter_map(|call| call.end)
        .rev()
        .step_by(4)
        .take(3);
    let local = ends.filter_map(|end| excerpt::refute_locally(calls, end, &mut { u64::MAX }));
    let local = local.map(|prefix_end| ("local", SearchResult::NotLinearizable { prefix_end }));
    let valid = oracle(calls);
    for (name, result) in results.into_iter().chain(scan).chain(local) {
        let correct = match result {
            SearchResult::Linearizable => valid,
            SearchResult::NotLinearizable { prefix_end } => {
                !valid && !oracle(&prefix(calls, prefix_end))
            }
            SearchResult::Unknown { .. } => false,
        };
        assert!(correct, "{name}: {result:?} for {calls:#?}");
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn algorithms_match_brute_force(
        random in calls(access(3), 9),
        repeated in Workload::small(Some(3)).corrupted(),
        concurrent in Workload { clients: 6, timeouts: 10, ..Workload::small(Some(4)) }.corrupted(),
        unique in Workload::small(None).corrupted(),
    ) {
        for calls in [random, repeated, concurrent, unique] {
            assert_agreement(&calls, brute_force);
        }
    }

    #[test]
    fn algorithms_agree_on_longer_histories(
        calls in (1..6_u32, 2..7_u32, 0..30_u32).prop_flat_map(|(clients, values, timeouts)| {
            Workload { operations: 50, clients, values: Some(values), timeouts }.corrupted()
        }),
    ) {
        assert_agreement(&calls, is_linearizable_by_search);
    }

    /// Every read needs indeterminate calls, so a wrong choice among them shows only later.
    #[test]
    fn scarce_indeterminate_calls_match_brute_force(
        scarce in proptest::collection::vec((0..5_u32, 0..4_u32), 4..9),
        observers in proptest::collection::vec((0..4_u32, 0..5_u8), 2..6),
    ) {
        let scarce = scarce.into_iter().map(|(from, to)| match from {
            4 => (Access::Write(to), false),
            _ => (Access::Cas(from, to), false),
        });
        let observers = observers.into_iter().map(|(value, kind)| match kind {
            0 => (Access::FailedCas(value), true),
            1 => (Access::Write(value), true),
            _ => (Access::Read(value), true),
        });
        let calls = sequence(&scarce.chain(observers).collect::<Vec<_>>());
        assert_agreement(&calls, brute_force);
    }

    #[test]
    fn optional_calls_match_brute_force(
        calls in prop_oneof![calls(access(3), 9), Workload::small(Some(3)).corrupted()],
        optional in proptest::collection::btree_set(0..12_usize, 0..5),
    ) {
        let valid = (0..1_u32 << optional.len()).any(|subset| {
            let omitted = |index| optional.iter().zip(0..).any(|(&i, bit)| i == index && subset >> bit & 1 == 1);
            let kept = (0..calls.len()).filter(|&index| !omitted(index));
            brute_force(&kept.map(|index| calls[index]).collect::<Vec<_>>())
        });
        let result = depth_first(&calls, |index| optional.contains(&index));
        prop_assert_eq!(result == SearchResult::Linearizable, valid);
    }
}

#[test]
fn searches_handle_hundreds_of_open_calls() {
    for count in [100, 600] {
        for (last, valid) in [(Access::Read(1), true), (Access::Read(0), false)] {
            let call = |operation, begin, end| Call {
                operation,
                begin,
                end: Some(end),
            };
            let reads = (1..count).map(|begin| call(Access::Read(1), begin, 2_000 + begin));
            let rest = [
                call(Access::Write(1), 1_000, 1_001),
                call(last, 1_002, 1_003),
            ];
            let calls: Vec<_> = reads.chain(rest).collect();
            assert_agreement(&calls, |_| valid);
        }
    }
}

#[test]
fn dominance_scans_are_charged() {
    // Each rejection needs one of the indeterminate writes, and no choice of half of them dominates
    // another. The search makes few moves, but compares each result with very many others.
    let (rounds, min_steps) = test_size((5, 1_000_000), (7, 20_000_000));
    let writes = (0..2 * rounds).map(|index| (Access::Write(2 + index), false));
    let rejections =
        [(Access::Write(1), true), (Access::FailedCas(1), true)].repeat(rounds as usize);
    let calls = sequence(&writes.chain(rejections).collect::<Vec<_>>());

    let mut budget = u64::MAX;
    assert_eq!(search(&calls, &mut budget), SearchResult::Linearizable);
    let steps = u64::MAX - budget;
    assert!(steps > min_steps, "{steps}");
}

#[test]
fn backtracks_when_indeterminate_calls_run_out() {
    let mut calls = sequence(&[
        (Access::Write(1), false),
        (Access::Write(1), false),
        (Access::Write(2), true),
        (Access::Write(1), true),
        (Access::Read(1), true),
        (Access::Write(3), true),
        (Access::Read(1), true),
        (Access::Write(3), true),
        (Access::Read(1), true),
    ]);
    // The search first orders these two writes so that the first read wastes an indeterminate one.
    (calls[2].end, calls[3].begin) = (Some(8), 7);
    assert_agreement(&calls, brute_force);
}

#[test]
fn stale_reads_need_no_search() {
    for value in [0, 1, 3] {
        let accesses = [1, 1, 2].map(|value| (Access::Write(value), true));
        let calls = sequence(&[&accesses[..], &[(Access::Read(value), true)]].concat());
        assert_eq!(
            check_register(&calls, 4, &mut 0),
            SearchResult::NotLinearizable { prefix_end: 9 }
        );
    }
}
