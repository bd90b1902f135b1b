//! The ways in which a setup can be smaller: each gives setups to try, the smallest first.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::coverage::NEVER_SUCCEEDED;
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_network::faults::{Fault, Participants, Schedule};

use super::{Failing, Setup, operations};
use crate::options::Options;

type Reduction = fn(&Failing) -> Vec<Setup>;

/// What is most worth to get rid of comes first: it makes all other tries faster.
pub fn ways(reason: &str) -> Vec<Reduction> {
    let mut ways: Vec<Reduction> = vec![faults, nodes, time, operation_rate, durations, latencies];
    if reason == NEVER_SUCCEEDED {
        // Nothing succeeds in no time.
        ways.remove(2);
    }
    ways
}

/// Fewer faults: none, those that had a hand in it, some.
fn faults(Failing { setup, report }: &Failing) -> Vec<Setup> {
    let all = &setup.faults.schedule.faults;
    let to_blame: BTreeSet<&String> = report.causes.iter().flat_map(|one| &one.faults).collect();
    let to_blame = all.iter().filter(|fault| to_blame.contains(&fault.name));
    let guesses = [Vec::new(), to_blame.cloned().collect()];
    let smaller = |faults: &Vec<Fault>| faults.len() < all.len();
    let with = |faults| {
        let mut setup = setup.clone();
        setup.faults.schedule = Schedule { faults };
        setup
    };
    let fewer = guesses.into_iter().filter(smaller).chain(fewer(all));
    fewer.map(with).collect()
}

/// Fewer nodes.
fn nodes(Failing { setup, .. }: &Failing) -> Vec<Setup> {
    let with = |nodes: Vec<String>| {
        let mut options = setup.options.clone();
        options.nodes = nodes;
        carried(setup, options)
    };
    fewer(&setup.options.nodes).into_iter().map(with).collect()
}

/// Everything faster: the faults come sooner and last shorter, and there are fewer operations;
/// or what comes late is left out.
fn time(Failing { setup, .. }: &Failing) -> Vec<Setup> {
    /// No run need be shorter.
    const LEAST: Duration = Duration::from_millis(100);
    let limit = setup.options.time_limit;
    let ending = |setup: &Setup, time_limit: Duration| {
        let options = setup.options.clone();
        let ended = carried(
            setup,
            Options {
                time_limit,
                ..options
            },
        );
        (LEAST..limit).contains(&time_limit).then_some(ended)
    };
    let faster = [16, 8, 4, 2].map(|by| {
        let mut faster = setup.clone();
        for fault in &mut faster.faults.schedule.faults {
            fault.at = rounded(fault.at / by);
            fault.lasts = fault.lasts.map(|lasts| rounded(lasts / by));
        }
        ending(&faster, rounded(limit / by))
    });
    let ended = [4, 2].map(|by| ending(setup, rounded(limit / by)));
    faster.into_iter().chain(ended).flatten().collect()
}

fn operation_rate(Failing { setup, .. }: &Failing) -> Vec<Setup> {
    let Rate::PerSecond(rate) = setup.options.rate else {
        return Vec::new();
    };
    let slower = [16.0, 8.0, 4.0, 2.0].map(|by| {
        let mut slower = setup.clone();
        slower.options.rate = Rate::PerSecond(two_digits(rate / by));
        slower
    });
    let enough = |setup: &Setup| operations(&setup.options) >= 1.0;
    slower.into_iter().filter(enough).collect()
}

/// Shorter faults.
fn durations(Failing { setup, .. }: &Failing) -> Vec<Setup> {
    let lasting = |setup: &Setup| {
        let faults = setup.faults.schedule.faults.iter();
        faults.filter_map(|fault| fault.lasts).sum::<Duration>()
    };
    let before = lasting(setup);
    let shorter = [16, 4, 2].map(|by| {
        let mut setup = setup.clone();
        for fault in &mut setup.faults.schedule.faults {
            fault.lasts = fault.lasts.map(|lasts| rounded(lasts / by));
        }
        setup
    });
    let is_shorter = |setup: &Setup| lasting(setup) < before;
    shorter.into_iter().filter(is_shorter).collect()
}

/// An instant network.
fn latencies(Failing { setup, .. }: &Failing) -> Vec<Setup> {
    let instant = Latency::constant(Duration::ZERO);
    let mut quick = setup.clone();
    let network = &mut quick.faults.network;
    for latency in [&mut network.latency, &mut network.client_latency] {
        *latency = Some(instant);
    }
    let before = &setup.faults.network;
    let is_instant = |latency: &Option<Latency>| latency.is_none_or(|one| one.mean.is_zero());
    match is_instant(&before.latency) && is_instant(&before.client_latency) {
        true => Vec::new(),
        false => vec![quick],
    }
}

/// The setup with other nodes or less time, its faults among them.
fn carried(setup: &Setup, options: Options) -> Setup {
    let cluster = Participants {
        nodes: options
            .nodes
            .iter()
            .map(|name| name.as_str().into())
            .collect(),
        services: setup.cluster.services.clone(),
        time_limit: options.time_limit,
    };
    Setup {
        faults: setup.faults.carried(&setup.cluster, &cluster),
        options,
        cluster,
    }
}

/// Some of these: each part alone, then all but each part, with ever smaller parts (after
/// Zeller and Hildebrandt). Not none, and not all.
fn fewer<T: Clone>(all: &[T]) -> Vec<Vec<T>> {
    /// More than this many parts are not tried one by one.
    const PARTS: usize = 16;
    let least = all.len().div_ceil(PARTS).max(1);
    let sizes = || std::iter::successors(Some(least), |size| Some(size * 2));
    let sizes: Vec<usize> = sizes().take_while(|size| size * 2 <= all.len()).collect();
    let alone = sizes
        .iter()
        .flat_map(|&size| all.chunks(size).map(<[T]>::to_vec));
    let without = sizes.iter().rev().flat_map(|&size| {
        (0..all.len()).step_by(size).map(move |from| {
            let to = (from + size).min(all.len());
            [&all[..from], &all[to..]].concat()
        })
    });
    alone.chain(without).collect()
}

/// Up to the next 10 ms: nobody reads more digits.
fn rounded(time: Duration) -> Duration {
    let units = time.as_nanos().div_ceil(10_000_000);
    Duration::from_millis(10).saturating_mul(u32::try_from(units).unwrap_or(u32::MAX))
}

/// Two digits.
fn two_digits(rate: f64) -> f64 {
    let digit = 10f64.powf(rate.log10().floor() - 1.0);
    (rate / digit).round() * digit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_tried_alone_then_left_out_the_smallest_results_first() {
        let tried = fewer(&['a', 'b', 'c', 'd']);
        let tried: Vec<String> = tried.iter().map(|some| some.iter().collect()).collect();
        assert_eq!(tried.join(" "), "a b c d ab cd cd ab bcd acd abd abc");
        assert!(fewer(&['a']).is_empty());
    }
}
