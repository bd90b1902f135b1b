//! Theoretical thresholds for one broadcast on a complete graph, where each node forwards once.
//!
//! The probability of reaching all nodes is computed exactly for up to [`MAX_EXACT_NODES`] nodes.
//! Larger clusters use the limit exp(−(n−1)(1−p)ⁿ⁻¹), because the number of nodes that receive
//! nothing is asymptotically Poisson (Erdős and Rényi 1959; for gossip, theorem 1 of Kermarrec,
//! Massoulié and Ganesh, IEEE TPDS 14 (2003)).

/// The largest cluster for which probabilities are computed exactly.
const MAX_EXACT_NODES: u32 = 1000;

/// Returns the smallest fanout that reaches all nodes with probability `target`, or `None` if even
/// sending to all nodes does not.
#[must_use]
pub(crate) fn min_fanout(nodes: u32, target: f64, loss: f64) -> Option<u32> {
    let others = nodes - 1;
    let arriving = |fanout: u32| f64::from(fanout) / f64::from(others) * (1.0 - loss);
    let reaches = |fanout: u32| match nodes <= MAX_EXACT_NODES {
        true => p_reach_all_by_fanout(nodes as usize, fanout as usize, loss) >= target,
        false => p_reach_all_asymptotic(nodes, arriving(fanout)) >= target,
    };
    // The asymptotic estimate is off by at most one. Refine it with exact values.
    let mut fanout =
        (1..others).find(|&fanout| p_reach_all_asymptotic(nodes, arriving(fanout)) >= target);
    let fanout = fanout.get_or_insert(others);
    while *fanout > 1 && reaches(*fanout - 1) {
        *fanout -= 1;
    }
    (*fanout..=others).find(|&fanout| reaches(fanout))
}

/// Returns the smallest per-peer forwarding probability that reaches all nodes with probability
/// `target`, or `None` if it would exceed 1.
#[must_use]
pub(crate) fn min_share(nodes: u32, target: f64, loss: f64) -> Option<f64> {
    let p_reach_all = |share: f64| match nodes <= MAX_EXACT_NODES {
        true => p_reach_all_by_share(nodes as usize, share),
        false => p_reach_all_asymptotic(nodes, share),
    };
    let (mut low, mut high) = (0.0, 1.0);
    for _ in 0..30 {
        let middle = f64::midpoint(low, high);
        if p_reach_all(middle) < target {
            low = middle;
        } else {
            high = middle;
        }
    }
    // A lost message is equivalent to one that was not sent.
    Some(high / (1.0 - loss)).filter(|share| *share <= 1.0)
}

fn p_reach_all_asymptotic(nodes: u32, share: f64) -> f64 {
    let others = f64::from(nodes - 1);
    (-others * (1.0 - share).powf(others)).exp()
}

/// Returns ln k! for each k in `0..=max`.
fn ln_factorials(max: usize) -> Vec<f64> {
    let mut sum = 0.0;
    let ln = |k: usize| {
        sum += (k.max(1) as f64).ln();
        sum
    };
    (0..=max).map(ln).collect()
}

/// Returns the probability of reaching all nodes if each node forwards to each peer with
/// probability `share`. This equals the probability that the random graph G(n, p) is connected
/// (Gilbert, Ann. Math. Statist. 30 (1959), p. 1141).
fn p_reach_all_by_share(nodes: usize, share: f64) -> f64 {
    let ln = ln_factorials(nodes);
    let ln_missed = (1.0 - share).ln();
    let mut connected = vec![0.0, 1.0];
    for n in 2..=nodes {
        // The first node's component has k nodes, and no link to the other n − k.
        let disconnected = (1..n).map(|k| {
            let ln_ways = ln[n - 1] - ln[k - 1] - ln[n - k];
            connected[k] * (ln_ways + (k * (n - k)) as f64 * ln_missed).exp()
        });
        connected.push(1.0 - disconnected.sum::<f64>());
    }
    connected[nodes]
}

/// Returns the probability of reaching all nodes if each node forwards to `fanout` distinct peers.
///
/// The order of forwarding does not affect which nodes are reached. Nodes can therefore forward one
/// at a time, which gives a Markov chain whose state is the number of infected nodes.
fn p_reach_all_by_fanout(nodes: usize, fanout: usize, loss: f64) -> f64 {
    let others = nodes - 1;
    let ln = ln_factorials(nodes);
    let choose = |n: usize, k: usize| ln[n] - ln[k] - ln[n - k];
    // The distribution of the number of a node's messages that are not lost.
    let arriving: Vec<f64> = (0..=fanout)
        .map(|k| {
            let chance = (1.0 - loss).powi(k as i32) * loss.powi((fanout - k) as i32);
            choose(fanout, k).exp() * chance
        })
        .collect();
    // The probability that one node's messages infect exactly `gain` more nodes.
    let p_gain = |infected: usize, gain: usize| -> f64 {
        let (susceptible, infected_peers) = (nodes - infected, infected - 1);
        let possible = (gain..=fanout)
            .filter(|&received| gain <= susceptible && received - gain <= infected_peers);
        let terms = possible
            .filter(|&received| arriving[received] > 0.0)
            .map(|received| {
                let ln_ways = choose(susceptible, gain) + choose(infected_peers, received - gain)
                    - choose(others, received);
                arriving[received] * ln_ways.exp()
            });
        terms.sum()
    };
    let gains: Vec<Vec<f64>> = (1..=nodes)
        .map(|infected| (0..=fanout).map(|gain| p_gain(infected, gain)).collect())
        .collect();
    let mut distribution = vec![0.0; nodes + 1];
    distribution[1] = 1.0;
    for forwarded in 0..nodes {
        // The epidemic dies out once every infected node has forwarded.
        distribution[forwarded] = 0.0;
        let mut next = vec![0.0; nodes + 1];
        for (infected, p) in distribution.iter().enumerate().filter(|(_, p)| **p > 1e-20) {
            for (gain, q) in gains[infected - 1]
                .iter()
                .enumerate()
                .filter(|(_, q)| **q > 0.0)
            {
                next[infected + gain] += p * q;
            }
        }
        distribution = next;
    }
    distribution[nodes]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_clusters_match_closed_forms() {
        // The three recipients each miss the remaining node with probability 1/4.
        assert!((p_reach_all_by_fanout(5, 3, 0.0) - 63.0 / 64.0).abs() < 1e-12);
        // Three nodes are connected if at least two of their three links exist.
        let [p, q] = [0.3, 0.7_f64];
        assert!((p_reach_all_by_share(3, p) - (p * p * p + 3.0 * p * p * q)).abs() < 1e-12);
        // With two nodes, the broadcast succeeds unless its only message is lost.
        assert!((p_reach_all_by_fanout(2, 1, 0.25) - 0.75).abs() < 1e-12);
    }

    #[test]
    fn thresholds_match_known_values() {
        for (nodes, fanouts, shares) in [
            (5, [4, 4], [0.7908, 0.8817]),
            (10, [5, 6], [0.5359, 0.6407]),
            (25, [7, 9], [0.2781, 0.3442]),
            (100, [9, 11], [0.0888, 0.1098]),
        ] {
            let found = [0.99, 0.999].map(|target| min_fanout(nodes, target, 0.0));
            assert_eq!(found, fanouts.map(Some), "{nodes} nodes");
            for (target, share) in [0.99, 0.999].into_iter().zip(shares) {
                let found = min_share(nodes, target, 0.0).expect("the target is reachable");
                assert!((found - share).abs() < 0.000_05, "{nodes} nodes: {found}");
            }
        }
        assert_eq!(min_fanout(10_000, 0.99, 0.0), Some(14));
        assert_eq!(min_fanout(3, 0.999, 0.5), None);
        assert_eq!(min_share(3, 0.999, 0.5), None);
    }
}
