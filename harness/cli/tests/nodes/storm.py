#!/usr/bin/env python3
"""A broadcast node or counter that forwards every message, without deduplication.

The first argument is the processing time per message in milliseconds. With the further argument
`skip-sender`, a value is not sent back to the node from which it came.
"""
import json
import sys
import time

delay = float(sys.argv[1]) / 1000
skips_sender = "skip-sender" in sys.argv
node_id, neighbors, seen = None, [], []


def send(dest, body):
    sys.stdout.write(json.dumps({"src": node_id, "dest": dest, "body": body}) + "\n")


for line in sys.stdin:
    message = json.loads(line)
    src, body = message["src"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    if body["type"] == "init":
        node_id = body["node_id"]
        peers = [peer for peer in body["node_ids"] if peer != node_id]
    elif body["type"] == "topology":
        neighbors = body["topology"][node_id]
    elif body["type"] == "broadcast":
        time.sleep(delay)
        if body["message"] not in seen:
            seen.append(body["message"])
        for neighbor in neighbors:
            if skips_sender and neighbor == src:
                continue
            send(neighbor, {"type": "broadcast", "message": body["message"]})
    elif body["type"] == "add":
        for peer in peers:
            send(peer, {"type": "add", "delta": body["delta"]})
    elif body["type"] == "read":
        reply.update({"messages": seen} if neighbors else {"value": 0})
    if "msg_id" in body:
        send(src, reply)
    sys.stdout.flush()
