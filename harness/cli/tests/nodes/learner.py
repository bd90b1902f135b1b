#!/usr/bin/env python3
"""Solves the Gossip Glomers challenges with the Python template, apart from one typical mistake.

The first argument is the number of the challenge, and the optional second one names the mistake,
or an unusual design that is correct.
"""

import asyncio
import itertools
import os
import sys
import time

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(__file__), "../../templates/python"))
from runtime import KV, Node, RPCError

challenge = sys.argv[1]
mistake = sys.argv[2] if len(sys.argv) > 2 else None
node = Node()
counter = itertools.count(1)


def echo():
    @node.on("echo")
    async def echo(request):
        return {"echo": request.body if mistake == "echoes-the-body" else request.body["echo"]}


def unique_ids():
    @node.on("generate")
    async def generate(request):
        if mistake == "omits-the-node":
            return {"id": next(counter)}
        if mistake == "only-microseconds":
            return {"id": time.time_ns() // 1_000}
        if mistake == "only-nanoseconds":
            return {"id": str(time.time_ns())}
        if mistake == "counts-milliseconds":
            return {"id": f"{node.id}-{time.time_ns() // 1_000_000}"}
        if mistake == "reads-then-writes":
            kv = KV(node, "lin-kv")
            last = await kv.read("last", default=0)
            await kv.write("last", last + 1)
            return {"id": last + 1}
        return {"id": f"{node.id}-{next(counter)}"}


def broadcast():
    values, backlogs, tries = set(), {}, {}

    @node.on("topology")
    async def topology(request):
        backlogs.update({neighbor: set() for neighbor in request.body["topology"][node.id]})

    def learn(received, source):
        news = received - values
        values.update(received)
        for neighbor, backlog in backlogs.items():
            if news and neighbor != source:
                backlog.update(news)
                node.spawn(send(neighbor, list(news)))

    async def send(neighbor, batch):
        tries[neighbor] = tries.get(neighbor, 0) + 1
        await node.rpc(neighbor, {"type": "gossip", "values": batch})
        tries[neighbor] = 0
        backlogs[neighbor].difference_update(batch)

    @node.on("broadcast")
    async def broadcast(request):
        learn({request.body["message"]}, request.src)

    @node.on("gossip")
    async def gossip(request):
        if mistake == "never-relays":
            values.update(request.body["values"])
        else:
            learn(set(request.body["values"]), request.src)

    @node.every(0.5)
    async def retry():
        for neighbor, backlog in backlogs.items():
            has_given_up = mistake == "gives-up" and tries.get(neighbor, 0) > 50
            if backlog and mistake != "never-retries" and not has_given_up:
                node.spawn(send(neighbor, list(backlog)))

    @node.on("read")
    async def read(request):
        return {"messages": list(values)}


def through_a_leader():
    """Solves challenges 3 and 4 with a leader, which replies only once all nodes have an update."""
    leader = sys.argv[3]
    updates = {}

    async def deliver(peer, body):
        for attempt in itertools.count():
            try:
                return await node.rpc(peer, body)
            except RPCError:
                await asyncio.sleep(0.1 * 2**attempt)

    @node.on("topology")
    async def topology(request):
        pass

    async def write(request):
        value = request.body.get("message", request.body.get("delta"))
        await deliver(leader, {"type": "submit", "id": f"{node.id}-{next(counter)}", "value": value})

    node.on("broadcast")(write)
    node.on("add")(write)

    @node.on("submit")
    async def submit(request):
        name = next(counter) if mistake == "leader-repeats" else request.body["id"]
        update = {"type": "update", "id": name, "value": request.body["value"]}
        await asyncio.gather(*(deliver(peer, update) for peer in node.node_ids))

    @node.on("update")
    async def update(request):
        updates[request.body["id"]] = request.body["value"]

    @node.on("read")
    async def read(request):
        values = list(updates.values())
        return {"messages": values} if challenge == "3" else {"value": sum(values)}


async def increase(kv, key, delta):
    """Adds `delta` to the value of `key`, and returns the previous value."""
    while True:
        old = await kv.read(key, default=0)
        if mistake == "reads-then-writes":
            await kv.write(key, old + delta)
            return old
        if await kv.cas(key, old, old + delta) or mistake == "ignores-failed-cas":
            return old


def grow_only_counter():
    kv = KV(node, "seq-kv")
    polled = [0]

    @node.every(15)
    async def poll():
        if mistake == "polls-rarely":
            polled.append(await kv.read("total", default=0))

    async def catch_up():
        """Writes a new value, which brings this node's view of seq-kv up to date."""
        if mistake == "repeats-its-barrier":
            await kv.write(f"barrier-{node.id}", 0)
        elif mistake != "trusts-stale-reads":
            await kv.write(f"barrier-{node.id}", next(counter))

    @node.on("add")
    async def add(request):
        await catch_up()
        await increase(kv, "total", request.body["delta"])

    @node.on("read")
    async def read(request):
        if mistake == "polls-rarely":
            return {"value": polled[-1]}
        await catch_up()
        return {"value": await kv.read("total", default=0)}


def kafka():
    kv = KV(node, "lin-kv")

    def name(*parts):
        return "/".join(map(str, [node.id, *parts] if mistake == "keeps-own-logs" else parts))

    @node.on("send")
    async def send(request):
        key = request.body["key"]
        offset = await increase(kv, name("length", key), 1)
        await kv.write(name("entry", key, offset), request.body["msg"])
        return {"offset": offset}

    async def entries(key, start):
        found = []
        if mistake == "polls-only-on-n0" and node.id != "n0":
            return found
        first = start + 1 if mistake == "polls-after-the-offset" else start
        for offset in range(first, await kv.read(name("length", key), default=0)):
            message = await kv.read(name("entry", key, offset))
            if message is None and mistake == "skips-unfilled-offsets":
                continue
            if message is None:
                break
            found.append([offset, message])
        return found

    @node.on("poll")
    async def poll(request):
        offsets = request.body["offsets"]
        return {"msgs": {key: await entries(key, start) for key, start in offsets.items()}}

    @node.on("commit_offsets")
    async def commit_offsets(request):
        for key, offset in request.body["offsets"].items():
            if mistake == "discards-commits" or (mistake == "commits-odd-keys" and int(key) % 2 == 0):
                continue
            if mistake == "commits-the-next-offset":
                offset += 1
            while (old := await kv.read(name("committed", key), default=-1)) < offset:
                if await kv.cas(name("committed", key), old, offset):
                    break

    @node.on("list_committed_offsets")
    async def list_committed_offsets(request):
        offsets = {key: await kv.read(name("committed", key)) for key in request.body["keys"]}
        return {"offsets": {key: offset for key, offset in offsets.items() if offset is not None}}


def transactions():
    store = {}

    async def replicate(writes):
        for peer in node.peers:
            body = {"type": "replicate", "writes": writes}
            if mistake in ("awaits-each-write", "awaits-its-peers"):
                await node.rpc(peer, body)
            else:
                node.send(peer, body)

    @node.on("txn")
    async def txn(request):
        results, writes = [], []
        view = dict(store) if mistake == "misses-its-own-writes" else store
        for f, key, value in request.body["txn"]:
            if f == "r":
                value = view.get(key)
            else:
                store[key] = value
                if mistake in ("awaits-each-write", "sends-each-write"):
                    await replicate([[key, value]])
                else:
                    writes.append([key, value])
            results.append([f, key, value])
        if writes:
            await replicate(writes)
        return {"txn": results}

    @node.on("replicate")
    async def apply(request):
        store.update(request.body["writes"])


if mistake in ("leader", "leader-repeats"):
    through_a_leader()
else:
    [echo, unique_ids, broadcast, grow_only_counter, kafka, transactions][int(challenge) - 1]()
node.run()
