#!/usr/bin/env python3
"""Nodes whose different bugs have the same symptoms. The argument selects the bug.

Counters in seq-kv:
  shared-key     adds to one key with a read and a write
  own-key        does the same with a key for each node, on which its own requests race
  stale          adds with cas, but may read a stale sum
  confirms       like stale, but reads until a cas from the sum to itself succeeds
  ignores-cas    like stale, but ignores a failed cas. Also counts requests with a read and a write
  from-memory    writes its subtotal from memory, and may read stale subtotals
Counters that gossip only after an add:
  sends-state    sends its subtotal
  sends-delta    sends the delta
  skips-adds     sends its subtotal, but ignores its first ten adds
Logs in lin-kv, whose commits race harmlessly:
  shared-offset  allocates an offset with a read and a write
  ignored-offset allocates an offset with cas, but ignores a failure
Broadcast:
  hangs          asks for acknowledgments without waiting. n0 hangs after its tenth value
"""
import inspect
import itertools
import json
import sys
import time

BUG = sys.argv[1]
SERVICE = "lin-kv" if "offset" in BUG else "seq-kv"
GOSSIPS = BUG in ("sends-state", "sends-delta", "skips-adds")

msg_ids, add_numbers = itertools.count(1), itertools.count(1)
me, nodes, waiting, subtotals, values, own_values = None, [], {}, {}, set(), []


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def tell_peers(**body):
    for node in nodes:
        if node != me:
            send(node, **body, msg_id=next(msg_ids))


def get(key, default=0):
    reply = yield {"type": "read", "key": key}
    return reply.get("value", default)


def put(key, value):
    yield {"type": "write", "key": key, "value": value}


def increment(key, delta, method):
    """Returns the previous value."""
    while True:
        old = yield from get(key)
        if method == "write":
            yield from put(key, old + delta)
            return old
        change = {"from": old, "to": old + delta, "create_if_not_exists": True}
        reply = yield {"type": "cas", "key": key, **change}
        if reply["type"] == "cas_ok" or method == "cas-once":
            return old


def on_init(body):
    global me, nodes
    me, nodes = body["node_id"], body["node_ids"]


def on_add(body):
    delta = body["delta"]
    if BUG == "skips-adds" and next(add_numbers) <= 10:
        return
    subtotals[me] = subtotals.get(me, 0) + delta
    if BUG == "sends-delta":
        tell_peers(type="gossip", node=me, delta=delta)
    elif GOSSIPS:
        tell_peers(type="gossip", node=me, subtotal=subtotals[me])
    elif BUG == "from-memory":
        yield from put(me, subtotals[me])
    elif BUG == "ignores-cas":
        yield from increment("requests", 1, "write")
        yield from increment("sum", delta, "cas-once")
    else:
        key = me if BUG == "own-key" else "sum"
        yield from increment(key, delta, "cas" if BUG in ("stale", "confirms") else "write")


def on_gossip(body):
    if "value" in body:
        values.add(body["value"])
    elif "delta" in body:
        subtotals[body["node"]] = subtotals.get(body["node"], 0) + body["delta"]
    else:
        subtotals[body["node"]] = body["subtotal"]


def on_read(_):
    if BUG == "hangs":
        return {"messages": sorted(values)}
    if GOSSIPS:
        return {"value": sum(subtotals.values())}
    if BUG == "confirms":
        return {"value": (yield from increment("sum", 0, "cas"))}
    total = 0
    for key in nodes if BUG in ("own-key", "from-memory") else ["sum"]:
        total += yield from get(key)
    return {"value": total}


def on_broadcast(body):
    values.add(body["message"])
    own_values.append(body["message"])
    tell_peers(type="gossip", value=body["message"])
    if me == "n0" and len(own_values) == 10:
        time.sleep(3600)


def on_send(body):
    method = "write" if BUG == "shared-offset" else "cas-once"
    offset = yield from increment(["next", body["key"]], 1, method)
    yield from put([body["key"], offset], body["msg"])
    return {"offset": offset}


def on_poll(body):
    logs = {key: [] for key in body["offsets"]}
    for key, start in body["offsets"].items():
        for offset in itertools.count(start):
            message = yield from get([key, offset], None)
            if message is None:
                break
            logs[key].append([offset, message])
    return {"msgs": logs}


def on_commit_offsets(body):
    for key, offset in body["offsets"].items():
        if offset > (yield from get(["committed", key], -1)):
            yield from put(["committed", key], offset)


def on_list_committed_offsets(_):
    return {"offsets": {}}


def serve(request):
    """Handles a request, and yields its own requests to the service."""
    body = request["body"]
    result = globals().get("on_" + body["type"], lambda _: None)(body)
    if inspect.isgenerator(result):
        result = yield from result
    send(request["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **(result or {}))


def resume(task, reply):
    try:
        request = task.send(reply)
    except StopIteration:
        return
    msg_id = next(msg_ids)
    waiting[msg_id] = task
    send(SERVICE, **request, msg_id=msg_id)


for line in sys.stdin:
    message = json.loads(line)
    answered = message["body"].get("in_reply_to")
    if answered is None:
        resume(serve(message), None)
    elif answered in waiting:
        resume(waiting.pop(answered), message["body"])
