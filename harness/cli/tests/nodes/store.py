#!/usr/bin/env python3
"""An in-memory lin-kv store without replication, so it is correct only in a cluster of one.

With the argument `stale`, every tenth read returns the key's previous value.
"""
import json
import sys

node_id = None
store, previous = {}, {}
reads = 0


def reply(request, body):
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({"src": node_id, "dest": request["src"], "body": body}), flush=True)


def put(key, value):
    previous[key] = store.get(key)
    store[key] = value


for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    kind, key = body["type"], body.get("key")
    if kind == "init":
        node_id = body["node_id"]
        reply(request, {"type": "init_ok"})
    elif kind == "write":
        put(key, body["value"])
        reply(request, {"type": "write_ok"})
    elif key not in store:
        reply(request, {"type": "error", "code": 20, "text": "not found"})
    elif kind == "read":
        reads += 1
        stale = "stale" in sys.argv and reads % 10 == 0 and previous[key] is not None
        reply(request, {"type": "read_ok", "value": previous[key] if stale else store[key]})
    elif store[key] != body["from"]:
        text = f"expected {body['from']}, had {store[key]}"
        reply(request, {"type": "error", "code": 22, "text": text})
    else:
        put(key, body["to"])
        reply(request, {"type": "cas_ok"})
