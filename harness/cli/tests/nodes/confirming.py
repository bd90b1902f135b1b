#!/usr/bin/env python3
"""A correct broadcast node that answers a client only once all its peers have confirmed the value."""
import json
import sys

values = set()
peers = []
# For each value, the client's request and the peers that have yet to confirm.
pending = {}


def send(src, dest, body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def reply(request, **fields):
    body = request["body"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields}
    send(request["dest"], request["src"], answer)


for line in sys.stdin:
    message = json.loads(line)
    node, body = message["dest"], message["body"]
    value = body.get("message")

    if body["type"] == "init":
        peers = [peer for peer in body["node_ids"] if peer != node]
        reply(message)
    elif body["type"] == "topology":
        reply(message)
    elif body["type"] == "read":
        reply(message, messages=list(values))
    elif body["type"] == "broadcast":
        values.add(value)
        pending[value] = (message, set(peers))
        for peer in peers:
            send(node, peer, {"type": "gossip", "message": value})
    elif body["type"] == "gossip":
        values.add(value)
        send(node, message["src"], {"type": "confirm", "message": value})
    elif body["type"] == "confirm":
        request, missing = pending[value]
        missing.remove(message["src"])
        if not missing:
            reply(request)
