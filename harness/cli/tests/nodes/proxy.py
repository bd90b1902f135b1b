#!/usr/bin/env python3
"""A lin-kv node that proxies every request to the service named by its argument, or lin-kv."""
import json
import sys

service = sys.argv[1] if len(sys.argv) > 1 else "lin-kv"
node_id = None
next_id = 0
pending = {}


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        node_id = body["node_id"]
        send(message["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
    elif "in_reply_to" in body:
        client, msg_id = pending.pop(body["in_reply_to"])
        send(client, {**body, "in_reply_to": msg_id})
    else:
        next_id += 1
        pending[next_id] = (message["src"], body["msg_id"])
        send(service, {**body, "msg_id": next_id})
