#!/usr/bin/env python3
"""A broadcast node that floods values, using the same peer protocol as flood.pl."""
import json
import sys

node_id = None
neighbors = []
seen = []


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    msg = json.loads(line)
    src, body = msg["src"], msg["body"]
    kind = body["type"]
    reply = {"type": kind + "_ok"}
    if kind == "init":
        node_id = body["node_id"]
    elif kind == "topology":
        neighbors = body["topology"][node_id]
    elif kind == "read":
        reply["messages"] = seen
    elif kind == "broadcast" and body["message"] not in seen:
        seen.append(body["message"])
        for peer in neighbors:
            if peer != src:
                send(peer, {"type": "broadcast", "message": body["message"]})
    if "msg_id" in body:
        reply["in_reply_to"] = body["msg_id"]
        send(src, reply)
