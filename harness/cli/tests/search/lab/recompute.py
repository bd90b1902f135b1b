#!/usr/bin/env python3
"""Computes exact values of lab metrics, independently of the lab's code.

    recompute.py FUNCTION < parameters.json

Calls one of the functions below with the parameters on stdin and prints the metrics as a JSON
object. Where the lab samples randomly, this script enumerates every case. It uses only the
standard library.
"""

import heapq
import itertools
import json
import math
import sys


def flood(params, killed, partitioned):
    """Returns the time at which each node learns a rumor that is flooded from node 0.

    Each node forwards the rumor once, to every neighbor except the sender. During the fault, the
    nodes in `killed` are down and lose their state, and those in `partitioned` are separated
    from the rest.
    """
    links, latency = params["links"], params["latency"]
    start, end = params["from"], params["until"] or math.inf
    is_down = lambda node, time: node in killed and start <= time < end
    learned, queue = {}, [(params["start"], 0, None)]
    while queue:
        time, node, sender = heapq.heappop(queue)
        lost_state = node in killed and learned.get(node, time) < start <= time
        if is_down(node, time) or node in learned and not lost_state:
            continue
        learned[node] = time
        for peer in set(links[node]) - {sender}:
            arrival = time + latency
            if (node in partitioned) == (peer in partitioned) or not start <= arrival < end:
                heapq.heappush(queue, (arrival, peer, node))
    return {node: time for node, time in learned.items() if node not in killed or time >= start}


def flood_with_fault(params):
    """Averages the metrics of one broadcast over every set of nodes that the fault can affect."""
    nodes = range(len(params["links"]))
    cases = list(itertools.combinations(nodes, params["affected"]))
    sums = {"reached-all": 0, "rejected": 0, "coverage": 0}
    times = []
    for affected in map(set, cases):
        kill = params["kind"] == "kill"
        learned = flood(params, affected if kill else set(), set() if kill else affected)
        audience = [n for n in nodes if not kill or params["until"] or n not in affected]
        reached = [learned[n] for n in audience if n in learned]
        sums["reached-all"] += len(reached) == len(audience)
        sums["coverage"] += len(reached) / len(audience)
        sums["rejected"] += kill and 0 in affected and params["from"] <= params["start"] and (
            not params["until"] or params["start"] < params["until"])
        if len(reached) == len(audience):
            times.append(max(reached) - params["start"])
    metrics = {name: total / len(cases) for name, total in sums.items()}
    # A rejected value does not have to reach any node.
    for name in ["reached-all", "coverage"]:
        metrics[name] /= 1 - metrics["rejected"]
    if times:
        metrics["time-100"] = sum(times) / len(times)
    return metrics


def fixed_fanout(params):
    """Returns the probability of reaching all nodes if each forwards to `fanout` random peers.

    Informed nodes send one at a time. `informed` is the distribution of their number.
    """
    n, fanout = params["nodes"], params["fanout"]
    informed, reached_all = {1: 1.0}, 0.0
    for senders in range(1, n + 1):
        after = {}
        for k, p in informed.items():
            for new in range(min(fanout, n - k) + 1):
                ways = math.comb(n - k, new) * math.comb(k - 1, fanout - new)
                after[k + new] = after.get(k + new, 0) + p * ways / math.comb(n - 1, fanout)
        # The rumor dies out once every informed node has sent.
        died_out = after.pop(senders, 0)
        informed, reached_all = after, reached_all + (died_out if senders == n else 0)
    return {"reached-all": reached_all}


def link_probability(params):
    """Returns the probability of reaching all nodes if each link is used with `probability`.

    This equals the probability that a random graph is connected (Gilbert 1959).
    """
    q, connected = 1 - params["probability"], [0.0]
    for n in range(1, params["nodes"] + 1):
        terms = (math.comb(n - 1, k - 1) * connected[k] * q ** (k * (n - k)) for k in range(1, n))
        connected.append(1 - sum(terms))
    return {"reached-all": connected[-1]}


def node_probability(params):
    """Returns the metrics if each node other than the origin forwards with `probability`."""
    links, probability = params["links"], params["probability"]
    metrics = {"reached-all": 0.0, "coverage": 0.0, "reached-50": 0.0, "reached-90": 0.0}
    for forwards in itertools.product([False, True], repeat=len(links) - 1):
        weight = math.prod(probability if forward else 1 - probability for forward in forwards)
        informed, senders = {0}, [0]
        while senders:
            new = set(links[senders.pop()]) - informed
            informed |= new
            senders += [node for node in new if forwards[node - 1]]
        metrics["reached-all"] += weight * (len(informed) == len(links))
        metrics["coverage"] += weight * len(informed) / len(links)
        metrics["reached-50"] += weight * (2 * len(informed) >= len(links))
        metrics["reached-90"] += weight * (10 * len(informed) >= 9 * len(links))
    return metrics


def rounds(params):
    """Returns the mean time to cross a line of nodes that gossip in unsynchronized rounds.

    At each hop, the rumor waits half an interval on average for the next round.
    """
    hop = params["interval"] / 2 + params["latency"]
    return {"time-100": params["hops"] * hop}


if __name__ == "__main__":
    json.dump(globals()[sys.argv[1]](json.load(sys.stdin)), sys.stdout)
