//! Theoretical thresholds for one broadcast on a complete graph, where each node forwards once.
//!
//! The probability of reaching all nodes is computed exactly for up to [`MAX_EXACT_NODES`] nodes.
//! Larger clusters use the limit exp(−(n−1)(1−p)ⁿ⁻¹), because the number of nodes that receive
//! nothing is asymptotically Poisson (Erdős and Rényi 1959; for gossip, theorem 1 of Kermarrec,
//! Massoulié and Ganesh, IEEE TPDS 14 (2003)).

/// The largest cluster for which probabilities are computed exactly.
const MAX_EXACT_NODES: u32 = 1000;

/// The number of halvings in the search for a probability, which gives about nine decimal places.
const BISECTION_STEPS: u32 = 30;

/// States of the Markov chain with at most this probability are skipped.
const NEGLIGIBLE: f64 = 1e-20;

/// Returns the smallest fanout that reaches all nodes with probability `target`, or `None` if even
/// sending to all nodes does not.
#[must_use]
pub(crate) fn min_fanout(nodes: u32, target: f64, loss: f64) -> Option<u32> {
    let others = nodes - 1;
    let estimate = (1..others).find(|&fanout| {
        p_reach_all_asymptotic(nodes, arrival_probability(nodes, fanout, loss)) >= target
    });

    // The asymptotic estimate is off by at most one. Refine it with exact values.
    let mut lowest = estimate.unwrap_or(others);
    while lowest > 1 && p_reach_all_by_fanout(nodes, lowest - 1, loss) >= target {
        lowest -= 1;
    }
    (lowest..=others).find(|&fanout| p_reach_all_by_fanout(nodes, fanout, loss) >= target)
}

/// Returns the smallest per-peer forwarding probability that reaches all nodes with probability
/// `target`, or `None` if it would exceed 1.
#[must_use]
pub(crate) fn min_probability(nodes: u32, target: f64, loss: f64) -> Option<f64> {
    let mut low = 0.0;
    let mut high = 1.0;
    for _ in 0..BISECTION_STEPS {
        let middle = f64::midpoint(low, high);
        if p_reach_all_by_probability(nodes, middle) < target {
            low = middle;
        } else {
            high = middle;
        }
    }

    // A lost message is equivalent to one that was not sent.
    let probability = high / (1.0 - loss);
    (probability <= 1.0).then_some(probability)
}

/// Returns the probability that a given peer receives one of a node's `fanout` messages.
fn arrival_probability(nodes: u32, fanout: u32, loss: f64) -> f64 {
    f64::from(fanout) / f64::from(nodes - 1) * (1.0 - loss)
}

fn p_reach_all_asymptotic(nodes: u32, probability: f64) -> f64 {
    let others = f64::from(nodes - 1);
    libm::exp(-others * libm::pow(1.0 - probability, others))
}

/// A table of ln k!, for binomial coefficients that would overflow a float.
struct LnFactorials(Vec<f64>);

impl LnFactorials {
    fn up_to(max: usize) -> LnFactorials {
        let mut table = vec![0.0];
        for k in 1..=max {
            table.push(table[k - 1] + libm::log(k as f64));
        }
        LnFactorials(table)
    }

    /// Returns the logarithm of the binomial coefficient "n choose k".
    fn ln_choose(&self, n: usize, k: usize) -> f64 {
        self.0[n] - self.0[k] - self.0[n - k]
    }
}

/// Returns the probability of reaching all nodes if each node forwards to each peer with
/// the given `probability`. This equals the probability that the random graph G(n, p) is connected
/// (Gilbert, Ann. Math. Statist. 30 (1959), p. 1141).
fn p_reach_all_by_probability(nodes: u32, probability: f64) -> f64 {
    if nodes > MAX_EXACT_NODES {
        return p_reach_all_asymptotic(nodes, probability);
    }
    let nodes = nodes as usize;
    let factorials = LnFactorials::up_to(nodes);
    let ln_missed = libm::log(1.0 - probability);

    // The probability that the graph is connected, by number of nodes.
    let mut connected = vec![0.0, 1.0];
    for n in 2..=nodes {
        // The first node's component has k nodes, and no link to the other n − k.
        let disconnected = (1..n).map(|k| {
            let ln_ways = factorials.ln_choose(n - 1, k - 1);
            connected[k] * libm::exp(ln_ways + (k * (n - k)) as f64 * ln_missed)
        });
        connected.push(1.0 - disconnected.sum::<f64>());
    }
    connected[nodes]
}

/// Returns the probability of reaching all nodes if each node forwards to `fanout` distinct peers.
///
/// The order of forwarding does not affect which nodes are reached. Nodes can therefore forward one
/// at a time, which gives a Markov chain whose state is the number of infected nodes.
fn p_reach_all_by_fanout(nodes: u32, fanout: u32, loss: f64) -> f64 {
    if nodes > MAX_EXACT_NODES {
        return p_reach_all_asymptotic(nodes, arrival_probability(nodes, fanout, loss));
    }
    let nodes = nodes as usize;
    let transitions = transition_table(nodes, fanout as usize, loss);

    // The probability of each number of infected nodes. At first, only the origin is infected.
    let mut distribution = vec![0.0; nodes + 1];
    distribution[1] = 1.0;
    for forwarded in 0..nodes {
        // The epidemic dies out once every infected node has forwarded.
        distribution[forwarded] = 0.0;
        distribution = forward_once(&distribution, &transitions);
    }
    distribution[nodes]
}

/// Returns the transition probabilities of the chain. Entry `[infected - 1][gain]` is the
/// probability that a node's messages infect `gain` more nodes.
fn transition_table(nodes: usize, fanout: usize, loss: f64) -> Vec<Vec<f64>> {
    let forwarding = Forwarding::new(nodes, fanout, loss);
    let mut table = Vec::new();
    for infected in 1..=nodes {
        let row = (0..=fanout).map(|gain| forwarding.p_gain(infected, gain));
        table.push(row.collect());
    }
    table
}

/// Returns the distribution of the number of infected nodes after one more node has forwarded.
fn forward_once(distribution: &[f64], transitions: &[Vec<f64>]) -> Vec<f64> {
    let mut next = vec![0.0; distribution.len()];
    for (infected, &p_state) in distribution.iter().enumerate() {
        if p_state <= NEGLIGIBLE {
            continue;
        }
        for (gain, &p_gain) in transitions[infected - 1].iter().enumerate() {
            if p_gain > 0.0 {
                next[infected + gain] += p_state * p_gain;
            }
        }
    }
    next
}

/// One node's forwarding of a rumor to a fixed number of distinct random peers.
struct Forwarding {
    nodes: usize,
    factorials: LnFactorials,
    /// The binomial distribution of the number of messages that are not lost.
    arriving: Vec<f64>,
}

impl Forwarding {
    fn new(nodes: usize, fanout: usize, loss: f64) -> Forwarding {
        let factorials = LnFactorials::up_to(nodes);
        let arriving = (0..=fanout)
            .map(|k| {
                let chance = libm::pow(1.0 - loss, k as f64) * libm::pow(loss, (fanout - k) as f64);
                libm::exp(factorials.ln_choose(fanout, k)) * chance
            })
            .collect();
        Forwarding {
            nodes,
            factorials,
            arriving,
        }
    }

    /// Returns the probability of infecting exactly `gain` more nodes when `infected` are infected.
    fn p_gain(&self, infected: usize, gain: usize) -> f64 {
        let susceptible = self.nodes - infected;
        let infected_peers = infected - 1;
        if gain > susceptible {
            return 0.0;
        }

        // For a given number of arriving messages, the gain is hypergeometric.
        let mut probability = 0.0;
        for (received, &p_received) in self.arriving.iter().enumerate().skip(gain) {
            let redundant = received - gain;
            if redundant <= infected_peers && p_received > 0.0 {
                let ln_ways = self.factorials.ln_choose(susceptible, gain)
                    + self.factorials.ln_choose(infected_peers, redundant)
                    - self.factorials.ln_choose(self.nodes - 1, received);
                probability += p_received * libm::exp(ln_ways);
            }
        }
        probability
    }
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
        assert!((p_reach_all_by_probability(3, p) - (p * p * p + 3.0 * p * p * q)).abs() < 1e-12);
        // With two nodes, the broadcast succeeds unless its only message is lost.
        assert!((p_reach_all_by_fanout(2, 1, 0.25) - 0.75).abs() < 1e-12);
    }

    #[test]
    fn thresholds_match_known_values() {
        for (nodes, fanouts, probabilities) in [
            (5, [4, 4], [0.7908, 0.8817]),
            (10, [5, 6], [0.5359, 0.6407]),
            (25, [7, 9], [0.2781, 0.3442]),
            (100, [9, 11], [0.0888, 0.1098]),
        ] {
            let found = [0.99, 0.999].map(|target| min_fanout(nodes, target, 0.0));
            assert_eq!(found, fanouts.map(Some), "{nodes} nodes");
            for (target, probability) in [0.99, 0.999].into_iter().zip(probabilities) {
                let found = min_probability(nodes, target, 0.0).expect("the target is reachable");
                assert!(
                    (found - probability).abs() < 0.000_05,
                    "{nodes} nodes: {found}"
                );
            }
        }
        assert_eq!(min_fanout(10_000, 0.99, 0.0), Some(14));
        assert_eq!(min_fanout(3, 0.999, 0.5), None);
        assert_eq!(min_probability(3, 0.999, 0.5), None);
    }
}
