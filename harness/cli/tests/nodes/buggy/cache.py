#!/usr/bin/env python3
"""A lin-kv node that proxies requests to the lin-kv service.

With the argument `stale-cache`, it caches reads and invalidates them only on its own writes.
"""
import json, sys

bug = sys.argv[1] if len(sys.argv) > 1 else None
next_id, pending, cache = 0, {}, {}


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    node_id, src, body = message["dest"], message["src"], message["body"]
    if body["type"] == "init":
        send(src, {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif "in_reply_to" in body:
        client, msg_id, key = pending.pop(body["in_reply_to"])
        if body["type"] == "read_ok":
            cache[key] = body["value"]
        send(client, {**body, "in_reply_to": msg_id})
    elif bug == "stale-cache" and body["type"] == "read" and body["key"] in cache:
        send(src, {"type": "read_ok", "value": cache[body["key"]], "in_reply_to": body["msg_id"]})
    else:
        if body["type"] != "read":
            cache.pop(body["key"], None)
        next_id += 1
        pending[next_id] = (src, body["msg_id"], body["key"])
        send("lin-kv", {**body, "msg_id": next_id})
