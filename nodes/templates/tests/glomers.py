#!/usr/bin/env python3
"""Solves Gossip Glomers with the Python template."""

import uuid

from runtime import KV, Node, RPCError

node = Node()
kv = KV(node, "seq-kv")
logs = KV(node, "lin-kv")
committed = {}  # key -> offset
registers = {}
values = set()
unacknowledged = {}  # neighbor -> values that the neighbor may lack
is_broadcast = False  # Only the broadcast workload sends a topology.


@node.on("echo")
async def echo(request):
    return {"echo": request.body["echo"]}


@node.on("generate")
async def generate(request):
    return {"id": str(uuid.uuid4())}


@node.on("topology")
async def topology(request):
    global is_broadcast
    is_broadcast = True
    hub = node.node_ids[0]
    for neighbor in node.peers if node.id == hub else [hub]:
        unacknowledged[neighbor] = set()


def learn(received, source):
    for neighbor, backlog in unacknowledged.items():
        if neighbor != source:
            backlog.update(received - values)
    values.update(received)


@node.on("broadcast")
async def broadcast(request):
    learn({request.body["message"]}, request.src)


@node.on("gossip")
async def gossip(request):
    learn(set(request.body["values"]), request.src)


@node.every(0.1)
async def send_backlogs():
    for neighbor, backlog in unacknowledged.items():
        if backlog:
            node.spawn(send_batch(neighbor, list(backlog)))


async def send_batch(neighbor, batch):
    await node.rpc(neighbor, {"type": "gossip", "values": batch})
    unacknowledged[neighbor].difference_update(batch)


@node.on("add")
async def add(request):
    while True:
        total = await kv.read("total", default=0)
        if await kv.cas("total", total, total + request.body["delta"]):
            return


@node.on("read")
async def read(request):
    if is_broadcast:
        return {"messages": list(values)}

    # Writing a new value brings this node's view of seq-kv up to date.
    await kv.write("barrier", str(uuid.uuid4()))
    return {"value": await kv.read("total", default=0)}


@node.on("send")
async def send(request):
    key = request.body["key"]
    while True:
        log = await logs.read(key, default=[])
        if await logs.cas(key, log, log + [request.body["msg"]]):
            return {"offset": len(log)}


@node.on("poll")
async def poll(request):
    messages = {}
    for key, start in request.body["offsets"].items():
        messages[key] = list(enumerate(await logs.read(key, default=[])))[start:]
    return {"msgs": messages}


@node.on("commit_offsets")
async def commit_offsets(request):
    committed.update(request.body["offsets"])


@node.on("list_committed_offsets")
async def list_committed_offsets(request):
    return {"offsets": {key: committed[key] for key in request.body["keys"] if key in committed}}


def execute(txn):
    results = []
    for kind, key, value in txn:
        if kind == "w":
            registers[key] = value
        results.append([kind, key, registers.get(key)])
    return results


@node.on("txn")
async def txn(request):
    results = execute(request.body["txn"])
    for peer in node.peers:
        node.spawn(replicate(peer, results))
    return {"txn": results}


async def replicate(peer, txn):
    while True:
        try:
            return await node.rpc(peer, {"type": "replicate", "txn": txn})
        except RPCError:
            pass  # The peer is unreachable. Try again.


@node.on("replicate")
async def apply_replicated(request):
    execute(request.body["txn"])


node.run()
