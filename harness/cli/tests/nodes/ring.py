#!/usr/bin/env python3
"""Forwards a new value to the next node in a ring, and to as many random others as its argument says.

This is the example node of the guide's page about the gossip lab.
"""
import json, random, sys

extra, values = int(sys.argv[1]), set()

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

for line in sys.stdin:
    message = json.loads(line)
    me, src, body = message["dest"], message["src"], message["body"]
    if body["type"] == "init":
        nodes = body["node_ids"]
        successor = nodes[(nodes.index(me) + 1) % len(nodes)]
    if body["type"] == "broadcast" and body["message"] not in values:
        values.add(body["message"])
        others = [node for node in nodes if node not in (me, src, successor)]
        for peer in [successor] + random.sample(others, min(extra, len(others))):
            send(peer, type="broadcast", message=body["message"])
    if "msg_id" in body:
        read = {"messages": list(values)} if body["type"] == "read" else {}
        send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **read)
